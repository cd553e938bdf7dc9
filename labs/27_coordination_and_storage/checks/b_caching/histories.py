"""Measures latency and staleness in the histories of lab 27b."""

from __future__ import annotations

from labkit import History, Operation
from labkit.testing import elapsed_ms


def latency_ms(operation: Operation) -> float:
    """Return how long an operation took, or infinity if it did not succeed."""
    if operation.outcome != "ok":
        return float("inf")
    return elapsed_ms(operation)


def stale_reads(history: History) -> list[tuple[Operation, float]]:
    """Return each stale read with its staleness in ms. Every put must have its own value, other than 0."""
    found = []
    for operations in history.by_key().values():
        puts = [op for op in operations if op.f == "put" and op.outcome == "ok"]
        written = {0: -1} | {put.value: put.returned or 0 for put in puts}
        for get in operations:
            if get.f == "get" and get.outcome == "ok" and get.result in written:
                overwritten_us = [
                    put.returned_us or 0
                    for put in puts
                    if written[get.result] < put.invoked and (put.returned or 0) < get.invoked
                ]
                if overwritten_us:
                    found.append((get, ((get.invoked_us or 0) - min(overwritten_us)) / 1000))
    return found
