"""The worked examples in the notes for lab 12."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import History, Link, Simulation, System, check_isolation
from labkit.figures import INK, NODE_COLOURS, PAPER, circle, heading, path, picture, text_at
from labkit.testing import LocalProgram

OUTCOMES = {"ok": "commits", "fail": "aborts"}
RING_TOKENS = 2
RING_RADIUS = 105
RING_SERVERS = ("A", "B", "C")
RING_COLOURS = dict(zip(RING_SERVERS, NODE_COLOURS, strict=False))
RING_KEYS = ("egg", "pie", "jam", "tea", "yam")


def _ring(program: LocalProgram, servers: tuple[str, ...], centre_x: int) -> Iterator[str]:
    """Draw each token with the arc that it owns, and the keys with their owners."""

    def angle_of(text: str) -> float:
        return float(math.tau * program.call("place", text) / 2**32)

    def point(angle: float, radius: float = RING_RADIUS) -> tuple[float, float]:
        return centre_x + radius * math.sin(angle), 180 - radius * math.cos(angle)

    tokens = sorted((angle_of(f"{id} {number}"), id) for id in servers for number in range(RING_TOKENS))
    for index, (end, server) in enumerate(tokens):
        start, _ = tokens[index - 1]
        (x1, y1), (x2, y2) = point(start), point(end)
        is_long = (end - start) % math.tau > math.pi
        arc = f"M{x1:.1f} {y1:.1f}A{RING_RADIUS} {RING_RADIUS} 0 {is_long:d} 1 {x2:.1f} {y2:.1f}"
        yield path(arc, 6, stroke=RING_COLOURS[server])
    for angle, server in tokens:
        x, y = point(angle)
        yield circle(x, y, 12, PAPER, stroke=RING_COLOURS[server], stroke_width=3)
        yield text_at(x, y + 4, server, "middle", font_weight="bold")
    for key in RING_KEYS:
        x, y = point(angle_of(key), RING_RADIUS + 18)
        label = f"{key} → {program.call('owner', key, servers)}"
        yield circle(*point(angle_of(key)), 5, INK, stroke=PAPER)
        yield text_at(x, y + 4, label, "start" if x > centre_x else "end", font_size=12)


def hash_ring(program: Reference) -> Picture:
    """Draw a ring with few tokens, before and after a server joins."""
    program = program.edited("TOKENS = 64", f"TOKENS = {RING_TOKENS}")
    before, newcomer = RING_SERVERS[:-1], RING_SERVERS[-1]
    owners = {key: program.call("owner", key, RING_SERVERS) for key in RING_KEYS}
    moved = [key for key in RING_KEYS if owners[key] != program.call("owner", key, before)]
    assert {owners[key] for key in moved} == {newcomer}
    title = "Consistent hashing: a key belongs to the next token clockwise"
    outcome = f"only {' and '.join(moved)} move"
    parts = [
        heading(title, 760),
        *_ring(program, before, 190),
        *_ring(program, RING_SERVERS, 570),
        text_at(190, 184, "two servers", "middle", font_size=13),
        text_at(570, 176, f"{newcomer} joins:", "middle", font_size=13),
        text_at(570, 193, outcome, "middle", font_size=13),
    ]
    about = f"{title}. When {newcomer} adds its two tokens to the ring, {outcome}, both to {newcomer}."
    return Picture(picture(parts, 760, 325, title, about), about)


def handoff(program: LocalProgram) -> Picture:
    """Move shard 0, and lose the first acknowledgement."""
    run = ScriptedRun(
        program,
        {"controller": "Registrar", "s1": "ShardServer", "s2": "ShardServer"},
        clients="controller",
        labels={"Plan": "configuration {0.number}", "Shard": "shard,\nlabel {0.plan}", "Confirmed": "ack"},
    )
    run.invoke("controller", "plan", None, ("s2", "s1", "s1", "s1", "s1", "s1"))
    run.deliver("Plan", "controller", "s1")
    assert 0 not in dict(run.state("s1")["home"])
    run.note("s1", "stops serving,\nbut keeps a copy")
    run.deliver("Shard", "s1", "s2")
    assert 0 in dict(run.state("s2")["home"])
    run.note("s2", "installs the shard,\nand serves it")
    run.lose("Confirmed", "s2", "s1")
    run.wait(width=1)
    run.fire("s1", "push")
    run.round_trip("Shard", "Confirmed", "s1", "s2")
    assert not run.state("s1")["leaving"]
    run.note("s2", "has seen label 2:\ndoes not install it")
    run.note("s1", "deletes its copy")
    return run.picture(
        "Shard handoff: the old owner stops before the new one starts",
        "s1 stops serving a shard and sends it to s2, which installs it. The acknowledgement is lost, so s1 "
        "sends it again. s2 only acknowledges the duplicate, and s1 deletes its copy.",
    )


def _decision_label(decision: Any) -> str:
    return "abort" if decision.time is None else "commit"


def _up_to_commit_point(program: LocalProgram) -> ScriptedRun:
    run = ScriptedRun(
        program,
        {"c1": "Payer", "k1": "Coordinator", "s1": "Participant", "s2": "Participant"},
        clients="c1",
        labels={
            "Submit": "transfer",
            "Prepare": "prepare",
            "Vote": lambda vote: "yes" if vote.is_yes else "no",
            "Decision": _decision_label,
        },
    )
    run.invoke("c1", "txn", None, (("append", "ana", -100), ("append", "ben", 100)))
    run.deliver("Submit", "c1", "k1")
    run.round_trip("Prepare", "Vote", "k1", "s1 s2")
    run.note("k1", "persists the decision:\nthe commit point")
    return run


def two_phase_commit(program: LocalProgram) -> Picture:
    """Commit a transfer between two shards."""
    run = _up_to_commit_point(program)
    assert run.state("s2")["locks"]
    run.note("s2", "each locks its key,\nand persists the write")
    run.deliver("Decision", "k1", "s1 s2")
    run.deliver("Decision", "k1", "c1")
    assert run.state("s2")["versions"]
    assert not run.state("s2")["locks"]
    run.note("s2", "each applies the write,\nand unlocks")
    return run.picture(
        "Two-phase commit: collect the votes, then announce the decision",
        "The coordinator k1 sends a prepare to s1 and s2. Both vote yes. k1 persists the commit, and then "
        "tells both participants and the client.",
    )


def abort_on_timeout(program: Reference) -> Picture:
    """A participant that aborts while it is in doubt breaks atomicity."""
    aborts = "self.on_decision(self.id, Decision(transaction, None))"
    run = _up_to_commit_point(program.edited("self.in_doubt(transaction)", aborts))
    run.deliver("Decision", "k1", "s1")
    run.lose("Decision", "k1", "s2")
    run.note("s1", "commits its half")
    run.crash("k1")
    run.wait(width=1)
    run.fire("s2")
    assert run.state("s1")["versions"]
    assert [time for _, time in run.state("s2")["decided"]] == [None]
    run.note("s2", "stops waiting,\nand aborts its half", is_violation=True)
    return run.picture(
        "If a prepared participant aborts on a timeout, half a transfer commits",
        "Both participants vote yes. The commit reaches only s1, and the coordinator crashes. "
        "s2 times out and aborts.",
    )


def write_skew(program: LocalProgram) -> Picture:
    """Two transactions each read the key that the other writes."""
    run = ScriptedRun(
        program,
        {"c1": "Clerk", "k1": "Coordinator", "s1": "SnapshotShard", "c2": "Clerk"},
        clients="c1 c2",
        labels={
            "Read": "read\n{0.key}",
            "Value": lambda reply: f"{reply.key}\n{'has left' if reply.value else 'on call'}",
            "Submit": "{0.writes[0][0]}\nleaves",
            "Prepare": "prepare",
            "Vote": lambda vote: "yes" if vote.is_yes else "no",
            "Decision": _decision_label,
        },
    )
    for client, doctor, colleague in (("c1", "Ana", "Ben"), ("c2", "Ben", "Ana")):
        run.invoke(client, "txn", None, (("r", colleague, None), ("append", doctor, 1)))
        run.round_trip("Begin", "Began", client, "k1")
    run.start_picture("c1 s1 k1 c2")
    run.note("c1", "Ana's transaction")
    run.note("c2", "Ben's transaction")
    run.round_trip("Read", "Value", "c1 c2", "s1")
    for client in ("c1", "c2"):
        run.deliver("Submit", client, "k1")
        run.round_trip("Prepare", "Vote", "k1", "s1")
        if client == "c2":
            run.note("s1", "checks only the\nwritten key, Ben")
        run.deliver("Decision", "k1", "s1")
    assert dict(run.state("s1")["versions"]).keys() == {"Ana", "Ben"}
    run.note("s1", "nobody is\non call", is_violation=True)
    return run.picture(
        "Write skew: snapshot isolation does not check what a transaction has read",
        "Ana and Ben each read that the other is on call, and then leave. They write different keys, so "
        "the shard votes yes twice, and nobody is on call.",
    )


def read_only_anomaly(program: LocalProgram) -> str:
    """Run the same three transactions on both kinds of shard."""
    snapshot = _late_commit(program, "SnapshotShard")
    validated = _late_commit(program, "SerializableShard")
    assert check_isolation(snapshot, "snapshot isolation")
    assert check_isolation(snapshot, "serializable").verdict == "violation"
    assert [transaction.outcome for transaction in validated] == ["fail", "ok", "ok"]
    rows = []
    for weak, strong in zip(snapshot, validated, strict=True):
        reads = ", ".join(f"{key} = {list(value)}" for f, key, value in weak.result if f == "r")
        writes = ", ".join(f"{value} to {key}" for f, key, value in weak.result if f == "append")
        rows.append((f"T{weak.id + 1}", reads, writes, OUTCOMES[weak.outcome], OUTCOMES[strong.outcome]))
    return table(("transaction", "reads", "appends", "snapshot isolation", "with validation"), rows)


def _late_commit(program: LocalProgram, shard: str) -> History:
    run = _start(program, {"k1": "Coordinator", "s1": shard}, "Clerk")
    read_both = (("r", "x", None), ("r", "y", None))
    run.invoke("c1", "txn", None, (*read_both, ("append", "x", 1)))
    run.at(18, run.pause, "c1").at(100, run.resume, "c1")
    run.at(20, run.invoke, "c2", "txn", None, (("append", "y", 2),))
    run.at(60, run.invoke, "c3", "txn", None, read_both)
    return run.run(200).history


def _start(program: LocalProgram, nodes: dict[str, str], client: str) -> Simulation:
    system = System.of(nodes, client=client, workload={"c1": [], "c2": [], "c3": []})
    return Simulation(program, system, link=Link(delay_ms=(5, 5)))
