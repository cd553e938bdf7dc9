"""Checkers for causal consistency, causal convergence and PRAM.

For example, A writes x = 1. B reads x = 1 and then writes y = 2. C reads y = 2, and then reads the initial
value of x. This is not causally consistent, since C saw an effect without its cause. It is PRAM consistent,
since the two writes come from different processes.

Under causal memory (Ahamad, Neiger, Burns, Kohli and Hutto, 1995), each process sees all writes and its own
reads in some legal order that respects causal order: the transitive closure of program order and reads-from.
PRAM (Lipton and Sandberg, 1988) respects only program order. Processes may disagree on the order of
concurrent writes, unless convergence is also required.

The algorithm follows Bouajjani, Enea, Guerraoui and Hamza, "On verifying causal consistency" (2017). If a
read returns write w, and another write w' to the same key precedes the read, then w' must precede w. Apply
this rule to the reads of one process until it reaches a fixed point. That process has a legal order if and
only if there is no cycle, and no read of the initial value is preceded by a write to its key. For
convergence, the rule is applied once to the causal order, for the reads of all processes together.

The checks work on a `ReadsFrom`, which holds each process's session and each read's write.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.order import Order, describe_with_process
from labkit.consistency.reads_from import READS, Anomaly, CannotJudge, ReadsFrom, reads_from
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted


@needs_complete_run
def check_causal(history: Iterable[Operation], *, initial: Any = None, converging: bool = False) -> Judgement:
    """Check causal consistency: every process sees causally related writes in order.

    With `converging`, all processes must also agree on one order of concurrent writes.
    """
    if converging:
        return _run_checker(list(history), initial, "causally convergent", _check_converging)
    return _run_checker(list(history), initial, "causally consistent", _check_causal)


@needs_complete_run
def check_pram(history: Iterable[Operation], *, initial: Any = None) -> Judgement:
    """Check PRAM consistency: every process sees each process's writes in program order."""
    return _run_checker(list(history), initial, "PRAM consistent", _check_pram)


def _run_checker(
    history: Sequence[Operation], initial: Any, level: str, check: Callable[[ReadsFrom], None]
) -> Judgement:
    """Run `check`, which raises `Anomaly` for a violation, and turn the outcome into a verdict on `level`."""
    try:
        relation = reads_from(history, initial)
        check(relation)
    except CannotJudge as error:
        return Judgement("unknown", f"cannot check this history: {error}")
    except Anomaly as anomaly:
        return anomaly.judgement(level, history)
    return Judgement("ok", f"{level}: {counted(len(relation.operations), 'operation')}")


def _causal_order(relation: ReadsFrom) -> Order:
    """Return program order plus reads-from, with the vector clocks that `Order.is_before` compares."""
    order = Order(relation)
    for op in relation.operations:
        write = relation.writer.get(op.id)
        if write is not None:
            order.add(write, op, "reads-from")
    order.compute_clocks()
    return order


def _check_causal(relation: ReadsFrom) -> None:
    order = _causal_order(relation)
    for session in relation.sessions:
        reads = [op for op in session if op.f in READS]
        if reads:
            _saturate(order.copy(), reads, relation)


def _check_pram(relation: ReadsFrom) -> None:
    only_writes = _without_reads(relation)
    for index, session in enumerate(relation.sessions):
        reads = [op for op in session if op.f in READS]
        if reads:
            order = _causal_order(_view_of(index, relation, only_writes))
            _saturate(order, reads, relation)


def _without_reads(relation: ReadsFrom) -> ReadsFrom:
    """Remove all reads.

    ``before_indeterminate`` maps the id of a write with an unknown outcome to its process's previous
    operation. If that is a read, the last write before the read takes its place.
    """
    sessions = []
    latest_write: dict[int, Operation] = {}  # by id: the operation itself, or the last write before it
    for session in relation.sessions:
        writes = []
        for op in session:
            if op.f not in READS:
                writes.append(op)
            if writes:
                latest_write[op.id] = writes[-1]
        sessions.append(writes)

    previous = {}
    for write_id, op in relation.before_indeterminate.items():
        if op.id in latest_write:
            previous[write_id] = latest_write[op.id]
    return replace(relation, sessions=sessions, before_indeterminate=previous)


def _view_of(index: int, relation: ReadsFrom, only_writes: ReadsFrom) -> ReadsFrom:
    """Return what constrains the session at `index` under PRAM: everybody's writes, and its own reads."""
    sessions = list(only_writes.sessions)
    sessions[index] = relation.sessions[index]
    own_ids = {op.id for op in sessions[index]}
    own_previous = {
        write_id: op for write_id, op in relation.before_indeterminate.items() if op.id in own_ids
    }
    return replace(
        relation, sessions=sessions, before_indeterminate=only_writes.before_indeterminate | own_previous
    )


def _saturate(order: Order, reads: Sequence[Operation], relation: ReadsFrom) -> None:
    """Add the edges that one process's reads imply, until a fixed point is reached."""
    while True:
        new_edges = sum(_add_implied_edges(order, read, relation) for read in reads)
        if new_edges == 0:
            return
        order.compute_clocks()


def _check_converging(relation: ReadsFrom) -> None:
    order = _causal_order(relation)
    for op in relation.operations:
        if op.f in READS:
            _add_implied_edges(order, op, relation)
    order.sorted()  # raises Anomaly if there is a cycle


def _add_implied_edges(order: Order, read: Operation, relation: ReadsFrom) -> int:
    """Order the write that `read` observed after all other same-key writes that precede `read`.

    Return the number of new edges.
    """
    write = relation.writer[read.id]
    new_edges = 0
    for preceding in order.last_writes(read):
        if write is None:
            raise Anomaly(
                f"{describe_with_process(read)} returned the initial value, "
                f"but {describe_with_process(preceding)} precedes it",
                preceding,
                read,
            )
        if preceding is not write and not order.is_before(preceding, write):
            is_new = order.add(
                preceding, write, f"{describe_with_process(read)} follows both and returned the second"
            )
            if is_new:
                new_edges += 1
    return new_edges
