"""Checkers for causal consistency, causal convergence and PRAM.

Under causal memory (Ahamad, Neiger, Burns, Kohli and Hutto, 1995), each process sees all writes and its own
reads in some legal order that respects causal order: the transitive closure of program order and reads-from.
PRAM (Lipton and Sandberg, 1988) respects only program order. Processes may disagree on the order of
concurrent writes, unless convergence is also required.

The algorithm follows Bouajjani, Enea, Guerraoui and Hamza, "On verifying causal consistency" (2017). If a
read returns write w, and another write w' to the same key precedes the read, then w' must precede w. Apply
this rule to the reads of one process until it reaches a fixed point. That process has a legal order if and
only if there is no cycle, and no read of the initial value is preceded by a write to its key. For
convergence, the rule is applied once to the causal order, for the reads of all processes together.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.order import Order, by
from labkit.consistency.reads_from import READS, Anomaly, CannotJudge, ReadsFrom, reads_from
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted


@needs_complete_run
def check_causal(history: Iterable[Operation], *, initial: Any = None, converging: bool = False) -> Judgement:
    """Check causal consistency: every process sees causally related writes in order.

    With `converging`, all processes must also agree on one order of concurrent writes.
    """
    level = "causally convergent" if converging else "causally consistent"
    return _judged(list(history), initial, level, _check_converging if converging else _check_causal)


@needs_complete_run
def check_pram(history: Iterable[Operation], *, initial: Any = None) -> Judgement:
    """Check PRAM consistency: every process sees each process's writes in program order."""
    return _judged(list(history), initial, "PRAM consistent", _check_pram)


def _judged(history: Sequence[Operation], initial: Any, level: str, check: Any) -> Judgement:
    try:
        found = reads_from(history, initial)
        check(found)
    except CannotJudge as error:
        return Judgement("unknown", f"cannot check this history: {error}")
    except Anomaly as broken:
        return broken.judgement(level, history)
    return Judgement("ok", f"{level}: {counted(len(found.operations), 'operation')}")


def _causal_order(found: ReadsFrom) -> Order:
    order = Order(found)
    for op in found.operations:
        write = found.writer.get(op.id)
        if write is not None:
            order.add(write, op, "reads-from")
    order.settle()
    return order


def _check_causal(found: ReadsFrom) -> None:
    order = _causal_order(found)
    for session in found.sessions:
        reads = [op for op in session if op.f in READS]
        if reads:
            _saturate(order.copy(), reads, found)


def _check_pram(found: ReadsFrom) -> None:
    for session in found.sessions:
        reads = [op for op in session if op.f in READS]
        if reads:
            others = [[op for op in s if op.f not in READS or s is session] for s in found.sessions]
            _saturate(_causal_order(replace(found, sessions=others)), reads, found)


def _saturate(order: Order, reads: Sequence[Operation], found: ReadsFrom) -> None:
    """Add the edges that one process's reads imply, until a fixed point is reached."""
    while sum([_force(order, read, found) for read in reads]):
        order.settle()


def _check_converging(found: ReadsFrom) -> None:
    order = _causal_order(found)
    for op in found.operations:
        if op.f in READS:
            _force(order, op, found)
    order.sorted()


def _force(order: Order, read: Operation, found: ReadsFrom) -> int:
    """Order the write that `read` observed after all other same-key writes that precede `read`.

    Return the number of new edges.
    """
    write = found.writer[read.id]
    new = 0
    for known in order.last_writes(read):
        if write is None:
            raise Anomaly(f"{by(read)} returned the initial value, but {by(known)} precedes it", known, read)
        if known is not write and not order.is_before(known, write):
            new += order.add(known, write, f"{by(read)} follows both and returned the second")
    return new
