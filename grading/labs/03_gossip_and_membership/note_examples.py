"""The worked examples in the notes for lab 03."""

from __future__ import annotations

from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.figures import FAINT, HIGHLIGHT, INK, NODE_COLOURS, PAPER, VIOLATION, WASH
from labkit.testing import LocalProgram


def anti_entropy(program: LocalProgram) -> Picture:
    """One push-pull exchange repairs both nodes."""
    run = ScriptedRun(
        program,
        {"n1": "AntiEntropy", "n2": "AntiEntropy", "c1": "Watcher"},
        clients="c1",
        labels={"Digest": _digest, "News": lambda news: _updates(news.sightings)},
    )

    def note_updates(id: str) -> None:
        run.note(id, f"has {_updates(run.state(id)['book'])}")

    for origin in ("n1", "n2", "n2"):
        run.invoke("c1", "post", origin, "smoke")
        run.round_trip("Request", "Reply", "c1", origin)
    run.start_picture("n1 n2")
    run.fire("n1", "compare")
    note_updates("n1")
    run.deliver("Digest", "n1", "n2")
    note_updates("n2")
    run.deliver("News", "n2", "n1")
    note_updates("n1")
    run.round_trip("Digest", "News", "n2", "n1")
    note_updates("n2")
    assert run.state("n1")["book"] == run.state("n2")["book"]
    return run.picture(
        "One exchange repairs both nodes",
        "n1 sends its digest. n2 returns two updates and its own digest, and n1 sends the update that n2 lacks.",
    )


def indirect_probe(program: LocalProgram) -> Picture:
    """A ping is lost, and a third member reaches its target."""
    labels = {"Ping": "ping", "PingReply": "ack", "PingRequest": "please\nping {0.target}"}
    run = ScriptedRun(program, dict.fromkeys(("n1", "n2", "n3"), "Swim"), labels=labels)
    run.fire("n1", "period")
    target = run.nodes["n1"].attributes()["target"]
    (helper,) = {"n2", "n3"} - {target}
    run.lose("Ping", "n1", target)
    run.wait()
    run.fire("n1", "no reply")
    run.note("n1", "no ack in time")
    run.deliver("PingRequest", "n1", helper)
    run.round_trip("Ping", "PingReply", helper, target)
    run.deliver("PingReply", helper, "n1")
    run.fire("n1", "period")
    assert dict(run.nodes["n1"].attributes()["table"])[target].status.name == "ALIVE"
    run.note("n1", f"the period ends:\n{target} is not suspected")
    return run.picture(
        "An indirect probe avoids a bad link",
        f"The ping from n1 to {target} is lost. {helper} pings {target}, and relays its acknowledgement.",
    )


def refutation(program: LocalProgram) -> str:
    """A member refutes a false suspicion, and later crashes."""
    n1 = node_harness(program, "Swim", "n1", peers=["n2"])
    n2 = node_harness(program, "Swim", "n2", peers=["n1"])
    rows = []

    def record(event: str) -> None:
        entry = dict(n1.attributes()["table"])["n2"]
        rows.append((event, f"{entry.status.name.lower()}, {entry.incarnation}", n2.storage["incarnation"]))

    n1.fire("period")
    record("n1 pings n2, and the ping is lost")
    (ping,) = n1.fire("period")
    record("the period ends")
    (acknowledgement,) = n2.deliver("n1", ping)
    record("the next ping tells n2 of the suspicion")
    n1.deliver("n2", acknowledgement)
    record("the acknowledgement carries the refutation")
    n1.fire(("suspect", "n2"))
    record("the suspicion timer fires")
    assert "n2" in n1.observe()["members"]
    n1.fire("period")
    n1.fire("period")
    record("n2 crashes, and a probe fails")
    n1.fire(("suspect", "n2"))
    record("the new suspicion timer fires")
    assert "n2" not in n1.observe()["members"]
    return table(["event", "n1's entry for n2", "n2's incarnation"], rows)


def _updates(updates: Any) -> str:
    return ", ".join(f"{origin}#{number}" for origin, number, _ in sorted(updates))


def _digest(digest: Any) -> str:
    return "digest\n" + " ".join(f"{origin}:{number}" for origin, number in digest.have)
