"""The worked examples in the notes for lab 05."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.figures import (
    FAINT,
    HIGHLIGHT,
    INK,
    NODE_COLOURS,
    PAPER,
    VIOLATION,
    WASH,
    circle,
    heading,
    picture,
    rect,
    text_at,
)
from labkit.testing import LocalProgram, NodeHarness

HOME_REPLICAS = ("n1", "n2", "n3")
CLIENTS = ("ana", "ben")


class Store:
    """Replicas and clients whose messages the example delivers."""

    def __init__(self, program: LocalProgram, replica: str, client: str, ids: tuple[str, ...]) -> None:
        self.replicas = {
            id: node_harness(program, replica, id, peers=sorted(set(ids) - {id}), clients=CLIENTS)
            for id in ids
        }
        self.clients = {id: node_harness(program, client, id, peers=ids) for id in CLIENTS}

    def round_trip(self, sender: NodeHarness, reached: Iterable[str]) -> None:
        """Deliver the sender's latest request to these replicas, and deliver their replies."""
        requests = {id: sender.sent_to(id) for id in reached}
        for id, request in requests.items():
            (reply,) = self.replicas[id].deliver(sender.id, request)
            sender.deliver(id, reply)

    def read(self, client: str, reached: Iterable[str]) -> str:
        """Run a read that reaches these replicas, and describe its result."""
        node = self.clients[client]
        operation = node.invoke("read")
        self.round_trip(node, reached)
        outcome = node.outcome(operation)
        assert outcome is not None
        return f"returns {outcome[1] or 'no value'}"

    def row(self, step: str, outcome: str) -> list[str]:
        """Return a table row with the current state of each replica."""
        return [step, *(_stored(node.observe()) for node in self.replicas.values()), outcome]


def _stored(state: Mapping[str, Any]) -> str:
    if state.get("hints"):
        return ", ".join(f"{value} for {owner}" for owner, (_, value) in state["hints"])
    if state["value"] is None:
        return "empty"
    number, writer = state["tag"]
    return f"{state['value']} ({number}, {writer})"


def overlap(_program: LocalProgram) -> Picture:
    """A write quorum and a read quorum, as far apart as they can be."""
    title = "A write has replaced A with B on W of five replicas, and a read asks R of them"
    description = "With R = W = 3, the two quorums share n3. With R = 2, the read can miss the write."
    parts = [heading(title, 760), *_quorums(24, r=3, w=3), *_quorums(410, r=2, w=3)]
    return Picture(picture(parts, 760, 210, title, description), f"{title}. {description}")


def _quorums(left: int, r: int, w: int) -> list[str]:
    """Draw five replicas, of which the first `w` are written and the last `r` are read."""
    pitch = 64
    right = left + 5 * pitch
    write_colour, read_colour = NODE_COLOURS[:2]
    look: dict[str, Any] = {"rx": 12, "fill_opacity": 0.15, "stroke_width": 2}
    parts = [
        rect(left + 2, 42, w * pitch - 4, 96, write_colour, stroke=write_colour, **look),
        rect(right - r * pitch + 2, 70, r * pitch - 4, 96, read_colour, stroke=read_colour, **look),
        text_at(left + 12, 61, f"write, W = {w}", font_size=13),
        text_at(right - 12, 157, f"read, R = {r}", "end", font_size=13),
    ]
    for index in range(5):
        x = left + (index + 0.5) * pitch
        parts += [
            circle(x, 104, 22, PAPER, stroke=INK),
            text_at(x, 99, f"n{index + 1}", "middle"),
            text_at(x, 116, "B" if index < w else "A", "middle", font_size=14, font_weight="bold"),
        ]
    verdict = "R + W > 5: every read finds B" if r + w > 5 else "R + W ≤ 5: a read can miss B"
    return [*parts, text_at(left, 192, verdict, font_size=13)]


def inversion(program: LocalProgram) -> Picture:
    """Quorum reads can disagree about a pending write."""
    run = _read_of_pending_write(program, "ManyR2W2")
    assert run.nodes["c2"].attributes()["pending"] is None
    run.note("c2", "returns B")
    read = run.invoke("c2", "read")
    run.round_trip("Query", "QueryReply", "c2", "n2 n3")
    assert run.nodes["c2"].outcome(read) == ("ok", "A")
    run.note("c2", "returns A", is_violation=True)
    return run.picture(
        "Overlapping quorums still allow a new-old inversion",
        "A write of B has reached only n1. c2 reads B from n1 and n2, and then the older A from n2 and n3.",
    )


def write_back(program: LocalProgram) -> Picture:
    """With ABD, the first reader of a pending write stores it on a majority."""
    run = _read_of_pending_write(program, "RegisterClient")
    run.round_trip("Update", "UpdateReply", "c2", "n1 n2")
    run.note("c2", "B is on a majority:\nreturns B")
    read = run.invoke("c2", "read")
    run.round_trip("Query", "QueryReply", "c2", "n2 n3")
    run.round_trip("Update", "UpdateReply", "c2", "n2 n3")
    assert run.nodes["c2"].outcome(read) == ("ok", "B")
    run.note("c2", "returns B")
    return run.picture(
        "ABD: a read writes its value back before it returns",
        "c2 finds B on n1, and writes it to n1 and n2. Its next read, from n2 and n3, returns B too.",
    )


def _read_of_pending_write(program: LocalProgram, client: str) -> ScriptedRun:
    """Let a write of B reach only n1, and then let a read query n1 and n2."""
    run = ScriptedRun(
        program,
        {"c1": client, **dict.fromkeys(HOME_REPLICAS, "Replica"), "c2": client},
        clients="c1 c2",
        storage={id: {"tag": (1, "c1"), "value": "A"} for id in HOME_REPLICAS},
        labels={
            "Query": "query",
            "QueryReply": "{0.value}",
            "Update": "update\n{0.value}",
            "UpdateReply": "ok",
        },
    )
    run.invoke("c1", "write", None, "B")
    run.round_trip("Query", "QueryReply", "c1", "n1 n2")
    run.start_picture("c1 n1 n2 n3 c2")
    run.note("c1", "its other updates\nare delayed")
    run.deliver("Update", "c1", "n1")
    run.invoke("c2", "read")
    replies = run.round_trip("Query", "QueryReply", "c2", "n1 n2")
    assert [reply.value for reply in replies] == ["B", "A"]
    return run


def hinted_handoff(program: LocalProgram) -> str:
    """A sloppy write completes, and a read misses it until the handoff."""
    store = Store(program, "StandIn", "SloppyStore", (*HOME_REPLICAS, "n4", "n5"))
    ana = store.clients["ana"]
    write = ana.invoke("write", None, "A")
    store.round_trip(ana, ["n3"])
    ana.fire("retry")
    store.round_trip(ana, ["n4"])
    store.round_trip(ana, ["n3", "n4", "n5"])
    assert ana.outcome(write) == ("ok", None)
    rows = [
        store.row("Ana writes A without n1 and n2", "completes"),
        store.row("Ben reads n1 and n2", store.read("ben", ["n1", "n2"])),
    ]
    for fallback, owner in ("n4", "n1"), ("n5", "n2"):
        store.replicas[fallback].fire("handoff")
        store.round_trip(store.replicas[fallback], [owner])
        rows.append(store.row(f"{fallback} hands off to {owner}", ""))
    rows.append(store.row("Ben reads n1 and n2", store.read("ben", ["n1", "n2"])))
    assert (rows[1][-1], rows[-1][-1]) == ("returns no value", "returns A")
    return table(["step", *store.replicas, "outcome"], rows)
