"""Measurements for the experiments of lab 13. No exercise needs them."""

from __future__ import annotations

from math import inf
from statistics import median

from labkit import Simulation


def median_latency_ms(run: Simulation) -> float:
    """Return the median latency of a run's requests. One that has no response counts as infinitely slow."""
    latencies_us = [
        inf if op.returned_us is None else op.returned_us - (op.invoked_us or 0) for op in run.history
    ]
    return median(latencies_us or [inf]) / 1000
