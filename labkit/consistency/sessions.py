"""The checker for the four session guarantees.

They come from Terry et al., "Session guarantees for weakly consistent replicated data" (1994), as formulated
by Viotti and Vukolic (2016). They hold if there is one order of all writes that satisfies:

- read your writes: a read returns nothing older than its session's earlier writes to the key;
- monotonic reads: a read returns nothing older than its session's earlier reads of the key;
- monotonic writes: a session's writes are in program order;
- writes follow reads: a write comes after every write that its session had read.

Each guarantee contributes edges between writes, and the order exists if and only if the graph is acyclic. A
key's initial value is older than every write to it.

For example, a process writes x = 1, writes x = 2, and reads x = 1. Monotonic writes puts the write of 1
first, and read your writes puts it last. The two edges form a cycle, so the guarantees cannot both hold.
"""

from collections.abc import Iterable, Iterator
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.models import canonical
from labkit.consistency.order import Order, describe_with_process
from labkit.consistency.reads_from import READS, Anomaly, CannotJudge, ReadsFrom, reads_from
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted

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
    operations = list(history)
    requested = tuple(guarantees)
    for name in requested:
        if name not in GUARANTEES:
            raise ValueError(f"unknown session guarantee {name!r}; choose from {', '.join(GUARANTEES)}")
    level = f"session consistent ({', '.join(requested)})"

    try:
        relation = reads_from(operations, initial)
        _write_order(relation, requested).sorted()  # raises Anomaly if there is a cycle
    except CannotJudge as error:
        return Judgement("unknown", f"cannot check this history: {error}")
    except Anomaly as anomaly:
        return anomaly.judgement(level, operations)
    count = counted(len(relation.operations), "operation")
    return Judgement("ok", f"{level}: {count}")


def _write_order(relation: ReadsFrom, guarantees: tuple[str, ...]) -> Order:
    """Build the graph of writes that `guarantees` require. Raise `Anomaly` if an edge is impossible."""
    order = Order.without_edges([op for op in relation.operations if op.f not in READS])
    reasons: dict[tuple[str, int], str] = {}  # cached, because one operation may require many edges

    for older, newer, guarantee, op in _required_edges(relation, guarantees):
        if newer is None:
            read_text = describe_with_process(op)
            problem = f"{read_text} returned the initial value after {describe_with_process(older)}"
            raise Anomaly(f"{GUARANTEES[guarantee]}: {problem}", older, op)

        if older is not newer:
            if (guarantee, op.id) not in reasons:
                reasons[guarantee, op.id] = f"{GUARANTEES[guarantee]}, {describe_with_process(op)}"
            order.add(older, newer, reasons[guarantee, op.id])
        elif guarantee == "WFR":  # the write would have to follow itself
            raise Anomaly(
                f"{describe_with_process(older)} was read by the same process before it was issued", older
            )
    return order


def _required_edges(relation: ReadsFrom, guarantees: tuple[str, ...]) -> Iterator[Precedence]:
    """Yield (older write, newer write or None for the initial value, guarantee, operation that needs it)."""
    for session in _full_sessions(relation):
        tracker = SessionEdges(writes_are_ordered="MW" in guarantees)
        for op in session:
            edges = tracker.of_read(op, relation.writer[op.id]) if op.f in READS else tracker.of_write(op)
            for edge in edges:
                _, _, guarantee, _ = edge
                if guarantee in guarantees:
                    yield edge


def _full_sessions(relation: ReadsFrom) -> Iterator[list[Operation]]:
    """Yield the sequences of operations that the guarantees apply to, one per session.

    In `relation`, a write without a response is alone in a separate session. The guarantees still relate it
    to the earlier operations of its process, so those operations are prepended to its session.
    """
    session_of = {op.id: session for session in relation.sessions for op in session}
    for session in relation.sessions:
        previous = relation.before_indeterminate.get(session[0].id) if session else None
        if previous is None:
            yield session
        else:
            process_session = session_of[previous.id]
            yield [*process_session[: process_session.index(previous) + 1], *session]


class SessionEdges:
    """Follows one session. Call `of_read` or `of_write` for each of its operations, in order.

    If `writes_are_ordered` (by monotonic writes), the edges that follow by transitivity are omitted.

    For example, a session writes x = 1, and then reads x = 2.
    "Read your writes" (RYW) requires that the write of 1 is older than the write of 2, which gives the edge
    ``(write of 1, write of 2, "RYW", the read)``.
    """

    def __init__(self, *, writes_are_ordered: bool) -> None:
        self._writes_are_ordered = writes_are_ordered
        self._writes_by_key: dict[Any, list[Operation]] = {}  # for read your writes (RYW)
        self._last_observed_by_key: dict[Any, Operation] = {}  # for monotonic reads (MR)
        self._last_write: Operation | None = None  # for monotonic writes (MW)
        self._observed_writes: list[Operation] = []  # for writes follow reads (WFR)

    def of_read(self, read: Operation, observed: Operation | None) -> list[Precedence]:
        """Return the edges for a read that returned the write `observed`, or the initial value (None)."""
        key = canonical(read.key)
        edges: list[Precedence] = [(own, observed, "RYW", read) for own in self._writes_by_key.get(key, ())]
        if key in self._last_observed_by_key:
            edges.append((self._last_observed_by_key[key], observed, "MR", read))

        if observed is not None:
            self._last_observed_by_key[key] = observed
            self._observed_writes.append(observed)
        return edges

    def of_write(self, write: Operation) -> list[Precedence]:
        """Return the edges that put a write after the writes that the session has made or read."""
        edges: list[Precedence] = []
        if self._last_write is not None:
            edges.append((self._last_write, write, "MW", write))
        for observed in self._observed_writes:
            edges.append((observed, write, "WFR", write))

        writes_to_key = self._writes_by_key.setdefault(canonical(write.key), [])
        if self._writes_are_ordered:
            self._observed_writes.clear()
            writes_to_key.clear()
        self._last_write = write
        writes_to_key.append(write)
        return edges
