"""Small experiments behind the figures and predictions of lab 13. Most run your own code."""

from __future__ import annotations

from itertools import combinations
from statistics import median
from typing import Any

from given import Consume, Consumed, Fetch, Record, TrustingBroker
from given_b_readers import On, Present, SmallCoordinator, Transaction, Turn, waiting_parcels
from given_c_windows import Listener, Pulled, Scan, Tally, TwoSaves, clock, result, windows_of

from labkit import Node, Simulation, node_harness, simulate
from labkit.testing import LocalProgram, Outcome, Trace, scripted
from labkit.testing import reveal_from as reveal_from


def normal_transaction() -> Trace:
    """A consumer gets its assignment, reads a batch, and commits its output with the offset."""
    batch = (Record(1, ("lima", 1, 0, "parcel 1")), Record(1, ("lima", 1, 1, "letter 2")))
    return scripted(
        ("b1", "accounts1", "accounts"),
        [
            (0, "accounts1", "accounts", Present(1)),
            (5, "accounts", "accounts1", Turn(1, 1, (("lima", 0),))),
            (10, "accounts1", "b1", On("lima", Consume(0))),
            (15, "b1", "accounts1", On("lima", Consumed(0, batch))),
            (20, "accounts1", "accounts", Transaction(1, "lima", 2, ("parcel 1",))),
            (25, "accounts", "accounts1", Turn(1, 1, (("lima", 2),))),
        ],
    )


def consumer_lag(coordinator: type[Node]) -> list[dict[str, Any]]:
    """Return each partition's lag over time, in a group that a third consumer joins at 1,000 ms."""

    def rejoin(run: Simulation) -> None:
        run.at(1, run.crash, "accounts1").at(1_000, run.restart, "accounts1")

    nodes = {"b1": "Belt", "accounts": coordinator.__name__}
    nodes |= {f"accounts{number}": "Member" for number in (1, 2, 3)}
    run = simulate(coordinator, nodes, script=rejoin, delay_ms=(1, 4), until_ms=900)
    return [
        {"time (ms)": row["time in ms"], "partition": row["town"], "lag (records)": row["parcels waiting"]}
        for row in waiting_parcels(run, 900, 1_700)
    ]


def median_of(rows: list[dict[str, Any]], column: str, where: dict[str, Any]) -> float:
    """Return the median of a column over the rows that have all the values in `where`."""
    return median(row[column] for row in rows if where.items() <= row.items())


def _node(role: type[Node], name: str, *peers: str, **storage: Any) -> Any:
    return node_harness(LocalProgram.of(role), role.__name__, name, peers=peers, storage=storage)


def _leader(records: int, **storage: Any) -> Any:
    log = tuple(Record(1, ("c1", 1, offset, f"parcel {offset}")) for offset in range(records))
    return _node(TrustingBroker, "b1", "b2", "b3", log=log, **storage)


def high_watermark() -> Outcome:
    """The log end offsets in the ISR are 9, 7 and 4."""
    leader = _leader(9)
    leader.deliver("b2", Fetch(1, 7, 1))
    leader.deliver("b3", Fetch(1, 4, 1))
    mark = leader.observe()["watermark"]
    return {9: "leader", 7: "majority"}.get(mark, "all"), f"Your broker's high watermark is {mark}."


def log_matching(run: Any) -> Outcome:
    """Compare all logs that were saved in a run, wherever two have the same epoch at an offset."""
    logs = dict.fromkeys(event.data["log"] for event in run.trace.of_kind("save") if "log" in event.data)
    same = [
        one[: offset + 1] == other[: offset + 1]
        for one, other in combinations(logs, 2)
        for offset in range(min(len(one), len(other)))
        if one[offset].term == other[offset].term
    ]
    detail = (
        f"In {len(same)} cases, two logs had the same epoch at the same offset. "
        f"In {sum(same)} of them, the logs were identical up to that offset."
    )
    return "identical" if all(same) else "may_differ", detail


def pending_shrink() -> Outcome:
    """The leader has proposed to remove b3 from the ISR, and has no response yet."""
    leader, marks = _leader(1, proposed=frozenset({"b1", "b2"})), []
    for follower in ("b2", "b3"):
        leader.deliver(follower, Fetch(1, 1, 1))
        marks.append(leader.observe()["watermark"])
    detail = f"The high watermark was {marks[0]} once b2 had the record, and {marks[1]} once b3 had it too."
    return "new" if marks[0] else "both", detail


def zombie_commit() -> Outcome:
    """A consumer is removed from its group, and then sends a transaction."""
    coordinator = _node(SmallCoordinator, "accounts", "accounts1", "accounts2")
    ((partition, zombie),) = coordinator.observe()["turns"].items()
    old = coordinator.observe()["generation"]
    coordinator.fire(("absent", zombie))
    coordinator.deliver(zombie, Transaction(old, partition, 1, ("parcel 1",)))
    view = coordinator.observe()
    accepted = dict(view["positions"])[partition] > 0
    verb = "accepted" if accepted else "rejected"
    detail = f"In generation {view['generation']}, your coordinator {verb} a transaction of generation {old}."
    return "nobody" if accepted else "coordinator", detail


def two_depots() -> Outcome:
    """The north has reported 8:40 and the south 8:10."""
    listener = _node(Listener, "t1", "north", "south")
    listener.deliver("north", Pulled(0, (Scan(100, 1),)))
    listener.deliver("south", Pulled(0, (Scan(70, 1),)))
    mark = listener.observe()["mark"]
    key = "before" if mark < 70 else "slowest" if mark == 70 else "mean" if mark < 95 else "fastest"
    return key, f"Your watermark is {clock(int(mark))}."


def idle_depot() -> Outcome:
    """The north is at 8:40. The south reports 8:10, becomes idle, and then reports 8:38."""
    listener = _node(Listener, "t1", "north", "south")
    listener.deliver("north", Pulled(0, (Scan(100, 1),)))
    listener.deliver("south", Pulled(0, (Scan(70, 1),)))
    listener.fire(("idle", "south"))
    while_idle = clock(int(listener.observe()["mark"]))
    listener.deliver("south", Pulled(1, (Scan(98, 1),)))
    mark = listener.observe()["mark"]
    key = "earlier" if mark < 95 else "same" if mark == 95 else "later"
    return key, f"Your watermark was {while_idle} while the south was idle, and is now {clock(int(mark))}."


def late_scan() -> Outcome:
    """A scan from 7:50 arrives when the watermark is 8:40."""
    tally = _node(Tally, "t1", "north")
    tally.deliver("north", Pulled(0, (Scan(100 + Tally.patience, 1),)))
    tally.deliver("north", Pulled(1, (Scan(50, 1),)))
    too_late = dict(tally.observe()["too_late"])
    missed = [clock(window) for window in windows_of(50) if too_late.get(window)]
    detail = f"Its windows end at 8:00 and 8:30. It was too late for {' and '.join(missed) or 'neither'}."
    return ("none", "one", "both")[len(missed)], detail


def offsets_first() -> Outcome:
    """TwoSaves crashes after saving its offsets, restarts, and is offered the same batch."""
    batch = Pulled(0, (Scan(10, 1),))
    tally = _node(TwoSaves, "t1", "north")
    tally.deliver("north", batch)
    first_save = next(effect[1] for effect in tally.effects if effect[0] == "save")
    restarted = _node(TwoSaves, "t1", "north", **first_save)
    restarted.deliver("north", batch)
    count = result(restarted.observe()).get(30, 0)
    return {0: "never", 1: "once"}.get(
        count, "twice"
    ), f"The batch had 1 parcel; the recovered total is {count}."
