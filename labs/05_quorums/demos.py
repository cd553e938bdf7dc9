"""Measurements behind the charts and predictions of lab 05. No exercise needs them."""

from __future__ import annotations

from statistics import median

from given import REGIONS, Replica, Shelf, StandIn, across, cut_off

from labkit import Client, History, Operation, Simulation, simulate
from labkit.consistency import staleness


def reads_after(client: str, history: History, reader: str) -> list[str | None]:
    """Return the results of the reads that `reader` started after `client`'s first operation returned."""
    first = next(op for op in history if op.client == client)
    later = (op for op in history if (op.invoked_us or 0) > (first.returned_us or 0))
    return [op.result for op in later if op.client == reader and op.outcome == "ok"]


def freshness(values: list[str | None], new: str) -> str:
    """Return "new" if all values are the new one, "old" if none is, and "either" otherwise."""
    if new not in values:
        return "old"
    return "new" if set(values) == {new} else "either"


def prices(client: type[Client], *, isolated: str | None = None) -> History:
    """Return the history of two seconds in which Amsterdam keeps writing and Tokyo keeps reading."""

    def script(run: Simulation) -> None:
        across({**REGIONS, "box": "West Europe", "kim": "Japan East"})(run)
        if isolated:
            run.isolate(isolated)

    count = 400  # more than even the fastest client can complete
    work = {"box": [("write", None, f"price {n}") for n in range(count)], "kim": [("read",)] * count}
    run = simulate(Shelf, client=client, workload=work, script=script, delay_ms=(0.5, 0.5), until_ms=2_000)
    return run.history


def trade_offs(client: type[Client]) -> dict[str, float]:
    """Measure staleness and latency without faults, and availability with Tokyo's replica isolated."""
    normal, faulty = prices(client), prices(client, isolated="n3")
    row = {"stale %": 100 * _share([read.versions > 0 for read in staleness(normal)])}
    for f in ("read", "write"):
        latencies_us = [(op.returned_us or 0) - (op.invoked_us or 0) for op in _ended(normal, f)]
        row[f"{f} ms"] = median(latencies_us or [0]) / 1000
        row[f"{f}s completed %"] = 100 * _share([op.outcome == "ok" for op in _ended(faulty, f)])
        row[f"{f}s timed out %"] = 100 * _share([op.outcome != "ok" for op in _ended(faulty, f)])
    return row


def _ended(history: History, f: str) -> list[Operation]:
    """Return the reads or the writes that have completed or timed out."""
    return [op for op in history if op.f == f and op.returned_us is not None]


def _share(outcomes: list[bool]) -> float:
    return sum(outcomes) / max(1, len(outcomes))


def median_ms(client: type[Client], slow: int) -> dict[str, float]:
    """Return the median latency of reads and of writes when `slow` of five replicas are slow."""

    def slow_down(run: Simulation) -> None:
        for replica in run.system.node_ids[:slow]:
            run.slow(replica, (80, 80))

    work = {"c1": [("write", None, f"value {n}") if n % 2 else ("read",) for n in range(200)]}
    run = simulate(
        Replica, nodes=5, client=client, workload=work, script=slow_down, delay_ms=(2, 6), until_ms=90_000
    )
    frame = run.history.to_frame()
    return (frame.returned_ms - frame.invoked_ms).groupby(frame.f).median().to_dict()


def compare(quorums: str, client: type[Client], homes: int) -> dict[str, object]:
    """Measure availability and freshness while the reader is cut off with n6 and `homes` home replicas.

    All three shares count the operations that start and end during the partition, including timeouts.
    """
    cut_ms, heal_ms = 100, 1_100
    writes = [("write", None, f"c1.{n}") for n in range(60)]
    script = cut_off(cut_ms, heal_ms, "c2", "n6", *("n1", "n2")[:homes])
    run = simulate(
        StandIn,
        nodes=6,
        client=client,
        workload={"c1": writes, "c2": [("read",)] * 120},
        script=script,
        delay_ms=(2, 6),
        until_ms=heal_ms,
    )
    during = {
        f: [op for op in _ended(run.history, f) if (op.invoked_us or 0) >= cut_ms * 1000]
        for f in ("read", "write")
    }
    fresh = {found.read.id for found in staleness(run.history) if found.versions == 0}
    return {
        "quorums": quorums,
        "homes": homes,
        "fresh reads": _share([op.id in fresh for op in during["read"]]),
        "completed reads": _share([op.outcome == "ok" for op in during["read"]]),
        "completed writes": _share([op.outcome == "ok" for op in during["write"]]),
    }
