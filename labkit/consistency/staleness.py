"""The checker for bounded staleness, which limits how stale a read may be, in versions or milliseconds.

Suppose that a read returned the value of write W. The read has certainly missed every write that was invoked
after W completed, and that completed before the read was invoked. The read's staleness in versions is the
number of these missed writes. Its staleness in time runs from the first completion of a missed write to the
read's invocation.

Concurrent writes are not counted, so both measures are lower bounds, and every reported violation is real.
(Compare Golab, Li and Shah, "Analyzing consistency properties for fun and profit", 2011.)
"""

from bisect import bisect_right
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.models import canonical
from labkit.consistency.order import describe_with_process
from labkit.consistency.reads_from import READS, Anomaly, CannotJudge, reads_from
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted


@dataclass(frozen=True, slots=True)
class Staleness:
    """The staleness of one read.

    `newer` holds the writes that the read missed. `ms` is None if the necessary timestamps are missing.
    """

    read: Operation
    versions: int
    ms: float | None
    newer: tuple[Operation, ...] = ()


def staleness(history: Iterable[Operation], *, initial: Any = None) -> list[Staleness]:
    """Return the staleness of every successful read of a history or a run, in order of invocation."""
    relation = reads_from(getattr(history, "history", history), initial)
    writes: dict[Any, list[Operation]] = {}
    for op in sorted(relation.operations, key=lambda op: op.invoked):
        if op.f not in READS:
            writes.setdefault(canonical(op.key), []).append(op)

    reads = sorted((op for op in relation.operations if op.f in READS), key=lambda op: op.invoked)
    return [_measure(op, relation.writer[op.id], writes.get(canonical(op.key), [])) for op in reads]


@needs_complete_run
def check_bounded_staleness(
    history: Iterable[Operation],
    *,
    versions: int | None = None,
    ms: float | None = None,
    initial: Any = None,
) -> Judgement:
    """Check that no read was provably stale by more than `versions` versions or `ms` milliseconds."""
    operations = list(history)
    try:
        measurements = staleness(operations, initial=initial)
        for measurement in measurements:
            _check_bounds(measurement, versions, ms)
    except CannotJudge as error:
        return Judgement("unknown", f"cannot check this history: {error}")
    except Anomaly as anomaly:
        return anomaly.judgement("within the staleness bound", operations)

    worst = max((measurement.versions for measurement in measurements), default=0)
    reads = counted(len(measurements), "read")
    behind = counted(worst, "version")
    return Judgement("ok", f"within the staleness bound: {reads}, at most {behind} behind")


def _measure(read: Operation, observed: Operation | None, writes: list[Operation]) -> Staleness:
    """Measure a read that returned the write `observed`, or the initial value if that is None.

    `writes` lists all writes to the key, in order of invocation.
    """
    # `invoked` and `returned` are positions in the history. The initial value precedes position 0.
    completed_at = -1 if observed is None else observed.returned
    if completed_at is None:  # no write is certainly newer than a write without a response
        return Staleness(read, versions=0, ms=0.0)

    first_newer = bisect_right(writes, completed_at, key=lambda op: op.invoked)
    missed = []
    for write in writes[first_newer:]:
        if write.invoked > read.invoked:
            break
        if write.returned is not None and write.returned < read.invoked:
            missed.append(write)
    return Staleness(read, len(missed), _age_ms(read, missed), tuple(missed))


def _age_ms(read: Operation, missed: list[Operation]) -> float | None:
    """Return the time from the first completion of a missed write to the read, or None if it is unknown."""
    completions_us = [op.returned_us for op in missed if op.returned_us is not None]
    if not missed:
        return 0.0
    if not completions_us or read.invoked_us is None:
        return None
    return (read.invoked_us - min(completions_us)) / 1000


def _check_bounds(measurement: Staleness, versions: int | None, ms: float | None) -> None:
    if versions is not None and measurement.versions > versions:
        behind = counted(measurement.versions, "version")
        raise Anomaly(
            f"{describe_with_process(measurement.read)} was {behind} behind; the bound is {versions}",
            *measurement.newer[-1:],
            measurement.read,
        )

    if ms is None:
        return
    if measurement.ms is None:
        raise CannotJudge(
            f"{describe_with_process(measurement.read)} has no timestamps; record the history with time_us"
        )
    if measurement.ms > ms:
        timed_writes = [write for write in measurement.newer if write.returned_us is not None]
        by_completion = sorted(timed_writes, key=lambda write: write.returned_us or 0)
        raise Anomaly(
            f"{describe_with_process(measurement.read)} was stale by {measurement.ms:g} ms; "
            f"the bound is {ms:g} ms",
            *by_completion[:1],
            measurement.read,
        )
