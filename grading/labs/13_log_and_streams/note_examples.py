"""The worked examples in the notes for lab 13."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.testing import LocalProgram, NodeHarness


def _listed(values: Iterable[object]) -> str:
    return ", ".join(map(str, values)) or "none"


def _broker(program: LocalProgram, id: str, peer: str, epochs: list[int]) -> NodeHarness:
    """Start a broker in b1's epoch 3, with a record for each of these epochs."""
    record = program.namespace["Record"]
    log = tuple(record(epoch, ("c1", epoch, offset, "parcel")) for offset, epoch in enumerate(epochs))
    disk = {"log": log, "epoch": 3, "leader": "b1", "watermark": 1}
    return node_harness(program, "Broker", id, peers=[peer], storage=disk)


def _response_text(response: Any) -> str:
    if response.parting is None:
        return f"{len(response.records)} records"
    return f"truncate to {response.parting}"


def reconciliation(program: LocalProgram) -> str:
    """A follower truncates, fetches, and acknowledges with its next fetch."""
    leader = _broker(program, "b1", "b2", [1, 3, 3])
    follower = _broker(program, "b2", "b1", [1, 2, 2])
    rows = []
    for _ in range(3):
        fetch = follower.sent_to("b1")
        (response,) = leader.deliver("b2", fetch)
        follower.deliver("b1", response)
        epochs = _listed(record.term for record in follower.observe()["log"])
        request = f"offset {fetch.offset}, last epoch {fetch.last}"
        rows.append([request, _response_text(response), epochs, leader.observe()["watermark"]])
    assert [row[-1] for row in rows] == [1, 1, 3]
    assert follower.observe()["log"] == leader.observe()["log"]
    return table(["fetch", "response", "follower's epochs afterwards", "leader's high watermark"], rows)


def _fetched_label(response: Any) -> str:
    if response.parting is not None:
        return f"truncate\nto {response.parting}"
    return "".join(f"{record.command[3]}, " for record in response.records) + f"HW {response.watermark}"


def _one_record(program: LocalProgram) -> ScriptedRun:
    """Commit and acknowledge x, in an ISR of two brokers."""
    run = ScriptedRun(
        program,
        {"c1": "Producer", "b1": "Broker", "b2": "Broker", "ctrl": "Controller"},
        clients="c1",
        labels={
            "Produce": "produce {0.value}",
            "Produced": "ack",
            "Fetch": "Fetch {0.offset}",
            "Fetched": _fetched_label,
        },
    )
    run.start_picture("c1 b1 b2")
    produce = run.invoke("c1", "produce", "all", "x")
    run.deliver("Produce", "c1", "b1")
    run.note("b1", "appends x")
    run.fire("b2")
    run.round_trip("Fetch", "Fetched", "b2", "b1")
    run.note("b2", "appends x")
    run.deliver("Fetch", "b2", "b1")
    run.note("b1", "the ISR has x:\nHW = 1")
    run.deliver("Produced", "b1", "c1")
    assert run.nodes["c1"].outcome(produce) == ("ok", 0)
    assert [run.state(id)["watermark"] for id in ("b1", "b2")] == [1, 0]
    return run


def commit_by_fetch(program: LocalProgram) -> Picture:
    """A follower's second fetch commits a record."""
    run = _one_record(program)
    run.deliver("Fetched", "b1", "b2")
    assert run.state("b2")["watermark"] == 1
    run.note("b2", "learns that x\nis committed")
    return run.picture(
        "Kafka: the next fetch is the acknowledgement (HW is the high watermark)",
        "The leader b1 appends x. b2 fetches from offset 0 and gets x. Its fetch from offset 1 lets b1 raise "
        "the high watermark and acknowledge x. b2 learns the new high watermark from the response.",
    )


def truncation_loses_a_record(program: Reference) -> Picture:
    """A follower that truncates to its own high watermark at a restart loses a committed record."""
    loads_watermark = 'self.watermark: int = get("watermark", 0)'
    truncates = f"{loads_watermark}; self.log = self.log[: self.watermark]"
    run = _one_record(program.edited(loads_watermark, truncates))
    run.lose("Fetched", "b1", "b2")
    run.crash("b2")
    run.restart("b2")
    run.note("b2", "its HW is still 0:\ndeletes x")
    run.crash("b1")
    run.fire("ctrl", ("silence", "b1"))
    run.wait()
    run.deliver("Lead", "ctrl", "b2")
    assert (run.state("b2")["leader"], run.state("b2")["log"]) == ("b2", ())
    run.note("b2", "is elected,\nwithout x", is_violation=True)
    return run.picture(
        "If a follower truncates to its high watermark, an acknowledged record is lost",
        "b1 commits and acknowledges x. b2 restarts before it learns this, and truncates x. "
        "b1 crashes, and b2 becomes the leader with an empty log.",
    )


def fencing(program: LocalProgram) -> Picture:
    """The coordinator ignores a zombie's transaction."""
    run = ScriptedRun(
        program,
        {"accounts1": "Member", "accounts": "SmallCoordinator", "accounts2": "Member", "b1": "Shelf"},
        labels={
            "Turn": "generation {0.generation}:\nread from {0.positions[0][1]}",
            "Transaction": "generation {0.generation}:\noutput, offset {0.position}",
        },
    )
    run.start_picture("accounts1 accounts accounts2")

    def process_a_batch(consumer: str) -> None:
        run.deliver("Turn", "accounts", consumer)
        run.fire(consumer, ("read", "lima"), has_icon=False)
        run.round_trip("On", "On", consumer, "b1")
        run.note(consumer, "processes record 0")

    run.note("accounts", "coordinator")
    process_a_batch("accounts1")
    run.fire("accounts", ("absent", "accounts1"))
    run.note("accounts", "no heartbeat:\nrebalances")
    process_a_batch("accounts2")
    run.deliver("Transaction", "accounts1", "accounts")
    assert dict(run.state("accounts")["bill"])["lima"] == ()
    run.note("accounts", "stale:\nignored")
    run.wait(width=1)
    run.deliver("Transaction", "accounts2", "accounts")
    assert dict(run.state("accounts")["bill"])["lima"] == ("parcel 1",)
    run.note("accounts", "commits output\nand offset")
    return run.picture(
        "A record is processed twice, but its output is committed once",
        "The consumer accounts1 processes record 0, but times out. The coordinator gives the partition to "
        "accounts2 in generation 2. It ignores the late transaction of generation 1, and commits the other.",
    )


def late_events(program: LocalProgram) -> str:
    """The window that ends at 8:00 is published, corrected and closed."""
    names = program.namespace
    clock, window = names["clock"], 60
    processor = node_harness(program, "SafeTally", "t1", peers=["north"])
    rows = []
    for offset, minute in enumerate([40, 62, 58, 66, 50, 90, 55]):
        processor.deliver("north", names["Pulled"](offset, (names["Scan"](minute, 1),)))
        state = processor.observe()
        results = _listed(dict(state["published"]).get(window, ()))
        too_late = dict(state["too_late"]).get(window, 0)
        rows.append([clock(minute), clock(state["mark"]), dict(state["windows"])[window], results, too_late])
    assert [row[3] for row in rows[2:5]] == ["none", "2", "2, 3"]
    assert rows[-1][2:] == [3, "2, 3", 1]
    return table(["event time", "watermark afterwards", "total", "published results", "too late"], rows)
