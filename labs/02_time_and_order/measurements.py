"""Measurements for the experiments of lab 02. No exercise needs them."""

from __future__ import annotations

from labkit import Simulation

FAST_NODES = ("n1", "n2", "n3")


def skewed(run: Simulation, skew_ms: float) -> None:
    """Spread the nodes' clocks evenly, from correct to `skew_ms` fast."""
    ids = run.system.node_ids
    for number, id in enumerate(ids):
        run.set_clock(id, skew_ms=skew_ms * number / (len(ids) - 1))


def slow_node(run: Simulation, delay_ms: float) -> None:
    """Slow down every link to and from n4."""
    run.slow("n4", (delay_ms, delay_ms))


def slow_link(run: Simulation, delay_ms: float) -> None:
    """Slow down only the messages from n4 to n3."""
    run.network.set_link("n4", "n3", delay_ms=(delay_ms, delay_ms))


def mean_latency_ms(run: Simulation) -> float:
    """Return the mean time from a post by a fast node to its delivery at another fast node.

    A post that is never delivered counts as waiting until the end of the run.
    """
    delivered_us = {(event.node, event.data[1]): event.time_us or 0 for event in run.trace.of_kind("fact")}
    posts = [event for event in run.trace.of_kind("timer") if event.node in FAST_NODES]
    latencies_us = [
        delivered_us.get((reader, post.data), run.now_ms * 1000) - (post.time_us or 0)
        for post in posts
        for reader in FAST_NODES
        if reader != post.node
    ]
    return sum(latencies_us) / max(1, len(latencies_us)) / 1000
