"""The checker for the four session guarantees.

They come from Terry et al., "Session guarantees for weakly consistent replicated data" (1994), as formulated
by Viotti and Vukolic (2016). They hold if there is one order of all writes that satisfies:

- read your writes: a read returns nothing older than its session's earlier writes to the key;
- monotonic reads: a read returns nothing older than its session's earlier reads of the key;
- monotonic writes: a session's writes are in program order;
- writes follow reads: a write comes after every write that its session had read.

Each guarantee contributes edges between writes, and the order exists if and only if the graph is acyclic. A
key's initial value is older than every write to it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.models import canonical
from labkit.consistency.order import Order, by
from labkit.consistency.reads_from import READS, Anomaly, CannotJudge, ReadsFrom, reads_from
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted

GUARANTEES = {
    "RYW": "read your writes",
    "MR": "monotonic reads",
    "MW": "monotonic writes",
    "WFR": "writes follow reads",
}
# An edge: (older write, newer write or None for the initial value, guarantee, operation that requires it).
Precedence = tuple[Operation, Operation | None, str, Operation]


@needs_complete_run
def check_sessions(
    history: Iterable[Operation],
    guarantees: Iterable[str] = tuple(GUARANTEES),
    *,
    initial: Any = None,
) -> Judgement:
    """Check that a single write order satisfies `guarantees` (RYW, MR, MW, WFR) for every session."""
    operations, asked = list(history), tuple(guarantees)
    if unknown := [name for name in asked if name not in GUARANTEES]:
        raise ValueError(f"unknown session guarantee {unknown[0]!r}; choose from {', '.join(GUARANTEES)}")
    try:
        found = reads_from(operations, initial)
        _check(found, asked)
    except CannotJudge as error:
        return Judgement("unknown", f"cannot check this history: {error}")
    except Anomaly as broken:
        return broken.judgement(f"session consistent ({', '.join(asked)})", operations)
    count = counted(len(found.operations), "operation")
    return Judgement("ok", f"session consistent ({', '.join(asked)}): {count}")


def _check(found: ReadsFrom, guarantees: tuple[str, ...]) -> None:
    writes = [[op] for op in found.operations if op.f not in READS]
    order = Order(ReadsFrom(sessions=writes))
    reasons: dict[tuple[str, int], str] = {}
    for session in _full_sessions(found):
        for older, newer, guarantee, reader in _edges(session, found, "MW" in guarantees):
            if guarantee not in guarantees:
                continue
            if newer is None:
                raise Anomaly(
                    f"{GUARANTEES[guarantee]}: {by(reader)} returned the initial value after {by(older)}",
                    older,
                    reader,
                )
            if older is newer and guarantee == "WFR":
                raise Anomaly(f"{by(older)} was read by the same process before it was issued", older)
            if older is not newer:
                if (guarantee, reader.id) not in reasons:
                    reasons[guarantee, reader.id] = f"{GUARANTEES[guarantee]}, {by(reader)}"
                order.add(older, newer, reasons[guarantee, reader.id])
    order.sorted()


def _full_sessions(found: ReadsFrom) -> Iterator[list[Operation]]:
    """Yield the sequences of operations that the guarantees apply to, one per session.

    In `found`, a write without a response is alone in a separate session. The guarantees still relate such a
    write to the earlier operations of its process, so those operations are prepended to its session.
    """
    ends = {op.id: session for session in found.sessions for op in session}
    for session in found.sessions:
        before = found.after.get(session[0].id) if session else None
        if before is None:
            yield session
        else:
            earlier = ends[before.id]
            yield [*earlier[: earlier.index(before) + 1], *session]


def _edges(session: list[Operation], found: ReadsFrom, chained: bool) -> Iterator[Precedence]:
    """Yield the edges that the guarantees require between the writes that one session made or read.

    `chained` means that the monotonic writes guarantee already orders the session's writes, so edges that
    follow by transitivity are omitted.
    """
    wrote: dict[Any, list[Operation]] = {}
    read: dict[Any, Operation] = {}
    last_write: Operation | None = None
    seen: list[Operation] = []
    for op in session:
        own = wrote.setdefault(canonical(op.key), [])
        if op.f in READS:
            write = found.writer[op.id]
            for older in own[-1:] if chained else own:
                yield older, write, "RYW", op
            if canonical(op.key) in read:
                yield read[canonical(op.key)], write, "MR", op
            if write is not None:
                read[canonical(op.key)] = write
                seen.append(write)
        else:
            if last_write is not None:
                yield last_write, op, "MW", op
            for write in seen:
                yield write, op, "WFR", op
            seen = [] if chained else seen
            last_write = op
            own.append(op)
