"""Benchmark figures: the CPU time to draw 5,000 events, and a live panel's overhead on a cluster.

    python tests/benchmarks/bench_figures.py

Drawing times are also given as ratios to the simulation's CPU time, for comparison across machines.
"""

import asyncio
import os
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from labkit.cluster import Cluster
from labkit.figures import history_figure, spacetime
from labkit.figures.cluster_panel.panel import Panel
from labkit.nodes.system import System
from tests.browser.elections import cluster as elections
from tests.testkit.cluster_programs import Asker, Counter  # noqa: F401

EVENTS = 5_000
TICKS = 200
CLIENTS, CALLS, WINDOWS, WINDOW_S = 8, 8_000, 8, 1.0


def cpu_s(act: Callable[[], Any]) -> float:
    """Return the lowest CPU time of three runs, in seconds."""
    turns = []
    for _ in range(3):
        start = time.process_time()
        act()
        turns.append(time.process_time() - start)
    return min(turns)


def run_of(events: int) -> Any:
    """Return a run whose trace has at least the given number of events."""
    run = elections()
    while len(run.trace) < events:
        run.run(run.now_ms + 500)
    return run


def main() -> None:
    base = cpu_s(lambda: run_of(EVENTS))
    run = run_of(EVENTS)
    figure = spacetime(run)
    print(f"simulate {len(run.trace)} events        {base:6.3f} CPU-s   1.0")
    rows = {
        "build space-time diagram": lambda: spacetime(run),
        "render as SVG": figure.svg,
        "render as text": figure.text,
        "render as interactive HTML": figure.html,
        "history diagram as SVG": lambda: history_figure(run).svg(),
    }
    for name, act in rows.items():
        cost = cpu_s(act)
        print(f"{name:<28}{cost:6.3f} CPU-s   {cost / base:.2f}")
    sizes = len(figure.html()), len(figure.svg())
    print(f"HTML {sizes[0] / 1024:.0f} KB, SVG {sizes[1] / 1024:.0f} KB")
    panel_share()
    panel_cost()


def panel_share() -> None:
    """Print the fraction of a core that five panel refreshes per second use, excluding the simulation."""
    panel = Panel(elections(), speed=0.3)
    looks = 0.0
    for _ in range(TICKS):
        panel.cluster.run(panel.cluster.now_ms + panel.tick_s * 1000 * panel.speed)
        start = time.process_time()
        panel.look()
        looks += time.process_time() - start
    share = looks / TICKS / panel.tick_s
    print(f"panel: {looks / TICKS * 1000:.2f} CPU-ms per refresh, {share:.1%} of a core")


def panel_cost() -> None:
    """Measure a busy cluster's throughput per CPU second, with and without a panel.

    The CPU time is that of the nodes and of this process, so other work on the machine hardly matters.
    """
    work = {f"c{client}": [("add",)] * CALLS for client in range(CLIENTS)}
    system = System.of(5, "Counter", client="Asker", workload=work, gap_ms=0)
    with Cluster(Counter, system, launcher="subprocess") as cluster:
        asyncio.run(cluster.until(lambda: cluster.observe("n2").get("total"), 30))
        panel = Panel(cluster)
        rates = [(rate(cluster, panel.look), rate(cluster, lambda: None)) for _ in range(WINDOWS)]
    share = statistics.median(watched / alone for watched, alone in rates)
    alone = statistics.median(alone for _, alone in rates)
    print(f"five-node throughput with a panel: {share:.1%} of the baseline's {alone:.0f} requests/CPU-s")


def rate(cluster: Any, look: Callable[[], Any]) -> float:
    """Measure requests per CPU second, while polling five times per second."""
    pids = [os.getpid(), *(member.pid for member in cluster._fleet.members.values())]
    look()  # process the backlog before timing starts
    end, used, before = time.perf_counter() + WINDOW_S, cpu_of(pids), calls_done(cluster)
    while time.perf_counter() < end:
        look()
        time.sleep(0.2)
    return (calls_done(cluster) - before) / (cpu_of(pids) - used)


def cpu_of(pids: list[int]) -> float:
    """User and system time of these processes so far, in seconds."""
    fields = [Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids]
    return sum(int(f[11]) + int(f[12]) for f in fields) / os.sysconf("SC_CLK_TCK")


def calls_done(cluster: Any) -> int:
    """Return the number of requests that the nodes have counted so far."""
    return sum(seen["total"] for seen in cluster.observations(*cluster.system.node_ids).values())


if __name__ == "__main__":
    main()
