"""The checker for bounded staleness, which limits how stale a read may be, in versions or milliseconds.

Suppose that a read returned the value of write W. The read has certainly missed every write that was invoked
after W completed, and that completed before the read was invoked. The read's staleness in versions is the
number of these missed writes. Its staleness in time runs from the first completion of a missed write to the
read's invocation.

Concurrent writes are not counted, so both measures are lower bounds, and every reported violation is real.
(Compare Golab, Li and Shah, "Analyzing consistency properties for fun and profit", 2011.)
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.models import canonical
from labkit.consistency.order import by
from labkit.consistency.reads_from import READS, Anomaly, CannotJudge, reads_from
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted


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
    """Return the staleness of every successful read, in order of invocation."""
    found = reads_from(history, initial)
    writes: dict[Any, list[Operation]] = {}
    for op in sorted(found.operations, key=lambda op: op.invoked):
        if op.f not in READS:
            writes.setdefault(canonical(op.key), []).append(op)
    reads = sorted((op for op in found.operations if op.f in READS), key=lambda op: op.invoked)
    return [_of(op, found.writer[op.id], writes.get(canonical(op.key), [])) for op in reads]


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
        measured = staleness(operations, initial=initial)
        for each in measured:
            _check(each, versions, ms)
    except CannotJudge as error:
        return Judgement("unknown", f"cannot check this history: {error}")
    except Anomaly as broken:
        return broken.judgement("within the staleness bound", operations)
    worst = max((each.versions for each in measured), default=0)
    reads, behind = counted(len(measured), "read"), counted(worst, "version")
    return Judgement("ok", f"within the staleness bound: {reads}, at most {behind} behind")


def _of(read: Operation, write: Operation | None, writes: list[Operation]) -> Staleness:
    ended = -1 if write is None else write.returned
    if ended is None:
        return Staleness(read, 0, 0.0)
    newer = []
    for op in writes[bisect_right(writes, ended, key=lambda op: op.invoked) :]:
        if op.invoked > read.invoked:
            break
        if op.returned is not None and op.returned < read.invoked:
            newer.append(op)
    return Staleness(read, len(newer), _age_ms(read, newer), tuple(newer))


def _age_ms(read: Operation, newer: list[Operation]) -> float | None:
    times = [op.returned_us for op in newer if op.returned_us is not None]
    if not newer:
        return 0.0
    if not times or read.invoked_us is None:
        return None
    return (read.invoked_us - min(times)) / 1000


def _check(each: Staleness, versions: int | None, ms: float | None) -> None:
    if versions is not None and each.versions > versions:
        raise Anomaly(
            f"{by(each.read)} was {counted(each.versions, 'version')} behind; the bound is {versions}",
            *each.newer[-1:],
            each.read,
        )
    if ms is not None and each.ms is None:
        raise CannotJudge(f"{by(each.read)} has no timestamps; record the history with time_us")
    if ms is not None and each.ms is not None and each.ms > ms:
        raise Anomaly(
            f"{by(each.read)} was stale by {each.ms:g} ms; the bound is {ms:g} ms",
            *each.newer[:1],
            each.read,
        )
