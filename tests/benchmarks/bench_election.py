"""Benchmark leader failover time in lab 09's Raft, on real processes, over fifty crashes.

Five nodes on Ray run the reference solution while two clients send requests. The leader is killed with
SIGKILL, and the next one must be elected within twice the lab's maximum election timeout. If a node's event
loop ran over 50 ms late, the machine was overloaded, so the run is counted as such and repeated. At the
end, every acknowledged operation must be at its index in every log.
"""

import asyncio
import os
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from grading.content.course import open_lab
from labkit.cluster import Cluster
from labkit.nodes.system import System
from labkit.nodes.trace import Trace
from labkit.runs.network import Link

RUNS, KILLS = 50, 10
LAG_MAX_MS = 50
SALES = {f"till{t}": [("submit", None, f"{t}.{n}") for n in range(400)] for t in (1, 2)}


def start() -> Cluster:
    """Start a cluster of five nodes and two clients."""
    lab = open_lab("09")
    system = System.of(5, "DurableRaft", client="ShopClient", workload=SALES, gap_ms=300)
    return Cluster(lab.program(lab.submitted(), []), system, link=Link(delay_ms=(1, 5)))


def followed(cluster: Cluster) -> str:
    """Return the id of the leader that all five nodes follow, or "" if they do not agree on one."""
    seen = cluster.observations(*cluster.system.node_ids).values()
    leaders = {one.get("leader_id") for one in seen}
    return leaders.pop() or "" if len(leaders) == 1 else ""


async def kill_leaders(cluster: Cluster, count: int) -> None:
    """Repeatedly kill the leader, and restart it once another node has been elected."""
    for _ in range(count):
        await cluster.until(lambda: followed(cluster), 60)
        victim, terms = followed(cluster), leading_terms(cluster)
        cluster.crash(victim)
        await cluster.until(lambda terms=terms: leading_terms(cluster) > terms, 60)
        cluster.restart(victim)
    await cluster.until(lambda: followed(cluster), 60)


def leading_terms(cluster: Cluster) -> int:
    """How many terms have had a leader."""
    return sum(what[0] == "leader of term" for what, _ in cluster.facts.items())


def waits(trace: Trace) -> Iterator[tuple[float, float]]:
    """For each crash, yield the failover time and the longest event loop lag during it, both in ms.

    Failover is timed from the last event of the killed leader, because the crash is recorded later.
    A leader that was replaced before it crashed is skipped.
    """
    won = [event for event in trace.of_kind("fact") if event.data[0][0] == "leader of term"]
    for death in trace.of_kind("crash"):
        did = (e.time_us for e in trace if e.node == death.node and e.kind != "crash")
        last_us = max(time_us for time_us in did if time_us <= death.time_us)
        led = max(event.data[0][1] for event in won if event.node == death.node and event.time_us <= last_us)
        next_us = min(event.time_us for event in won if event.data[0][1] > led)
        if next_us < last_us:
            continue
        late = (e.id for e in trace.of_kind("note") if e.time_us > last_us and e.time_us - e.id < next_us)
        yield (next_us - last_us) / 1000, max(late, default=0) / 1000


async def lost(cluster: Cluster) -> list[str]:
    """Return the acknowledged operations that are missing from their index in some node's log."""
    sold = {op.result: op for op in cluster.history if op.outcome == "ok"}

    def books() -> list[tuple[str, ...]]:
        return [one.get("book", ()) for one in cluster.observations(*cluster.system.node_ids).values()]

    await cluster.until(lambda: min(map(len, books())) >= max(sold), 60)
    return [str(op) for place, op in sold.items() if {book[place - 1] for book in books()} != {op.value}]


async def one_cluster() -> list[tuple[float, float]]:
    """Measure `KILLS` failovers. Raises AssertionError on an invariant violation or a lost write."""
    with start() as cluster:
        await kill_leaders(cluster, KILLS)
        missing = await lost(cluster)
        cluster.close()
        assert cluster.violation is None, cluster.violation.what
        assert missing == [], f"an acknowledged write is missing from a log: {missing[0]}"
        return list(waits(cluster.trace))


def main() -> None:
    """Print each cluster's failover times, and how many of the fifty met the target."""
    limit_ms = 2 * open_lab("09").given.ELECTION_MS[1]
    good: list[float] = []
    starved = 0
    while len(good) < RUNS:
        found = asyncio.run(one_cluster())
        good += [wait for wait, late in found if late <= LAG_MAX_MS]
        starved += sum(late > LAG_MAX_MS for _, late in found)
        print(*(f"{wait:.0f}{'*' if late > LAG_MAX_MS else ''}" for wait, late in found), "ms", flush=True)
    good = good[:RUNS]
    print(f"load {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores; no acknowledged write was lost")
    print(f"a new leader within {limit_ms} ms: {sum(wait <= limit_ms for wait in good)} of {RUNS} runs")
    print(f"median {statistics.median(good):.0f} ms, worst {max(good):.0f} ms")
    print(f"runs repeated (*) because event loop lag exceeded {LAG_MAX_MS} ms: {starved}")


if __name__ == "__main__":
    main()
