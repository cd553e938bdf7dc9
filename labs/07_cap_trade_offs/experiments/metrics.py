"""Availability, latency, staleness and linearizability of a run."""

from __future__ import annotations

import statistics
from collections.abc import Container
from dataclasses import replace

from explorer.availability import share
from explorer.metrics import request_of

from experiments.runs import Run
from labkit import Operation, Register, check_linearizable
from labkit.consistency import staleness


def finished(run: Run) -> list[Operation]:
    """The operations that succeeded, failed or timed out before the run ended."""
    return [op for op in run.history if op.returned_us is not None]


def end_ms(operation: Operation) -> float:
    """When a finished operation ended."""
    return (operation.returned_us or 0) / 1000


def latency_ms(operation: Operation) -> float:
    """How long a finished operation took."""
    return end_ms(operation) - (operation.invoked_us or 0) / 1000


def during_partition(run: Run) -> list[Operation]:
    """The operations that both started and ended during the partition."""
    first_ms, last_ms = _partition_ms(run)
    return [op for op in finished(run) if first_ms * 1000 <= (op.invoked_us or 0) and end_ms(op) <= last_ms]


def _partition_ms(run: Run) -> tuple[float, float]:
    if run.scenario.partition_ms is None:
        raise ValueError("This run has no partition. Use a scenario that sets partition_ms.")
    return run.scenario.partition_ms


def availability_by_kind(run: Run, clients: str | Container[str]) -> dict[str, int]:
    """These clients' availability in percent, for "read" and for "write" if any such request was counted."""
    clients = [clients] if isinstance(clients, str) else clients
    cut_ms, healed_ms = _partition_ms(run)
    requests = [request_of(op, (), healed_ms) for op in run.history if op.client in clients]
    shares = {
        kind: share([each for each in requests if each.kind == kind], cut_ms, healed_ms)
        for kind in ("read", "write")
    }
    return {kind: round(100 * value) for kind, value in shares.items() if value is not None}


def availability(run: Run, clients: str | Container[str]) -> int:
    """The lower of these clients' read and write availability, in percent; 0 if no request ended."""
    return min(availability_by_kind(run, clients).values(), default=0)


def median_latency_ms(run: Run, client: str | None = None) -> float | None:
    """The median latency of the successful operations, of one client or of all; None if there are none."""
    latencies = [latency_ms(op) for op in run.history if op.outcome == "ok" and client in (None, op.client)]
    return statistics.median(latencies) if latencies else None


def staleness_ms(run: Run) -> dict[int, float]:
    """For each successful read, by id: how long its value had been overwritten when it started, or 0."""
    # A store with a bug may report a write as failed and still apply it.
    history = [
        replace(op, outcome="info", returned=None) if op.outcome == "fail" else op for op in run.history
    ]
    return {found.read.id: found.ms or 0.0 for found in staleness(history)}


def linearizability(run: Run) -> str:
    """The checker's verdict in words."""
    verdict = check_linearizable(run.history, Register()).verdict
    return {"ok": "linearizable", "violation": "not linearizable", "unknown": "undecided"}[verdict]
