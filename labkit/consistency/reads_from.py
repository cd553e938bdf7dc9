"""The reads-from relation and the sessions of a history: the input of the weak consistency checkers.

The history must contain only reads and writes (``read``/``write`` or ``get``/``put``), with unique values per
key, so that each read identifies its write.

An indeterminate write is dropped if it was never read. If it was read, it took effect after its process's
earlier operations, but not necessarily before the later ones. It is therefore put in a separate session,
which is ordered only after the earlier operations.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from labkit.consistency.linearizability.judgement import Contradiction, Judgement, described
from labkit.consistency.models import canonical
from labkit.nodes.history import Operation

READS = frozenset({"read", "get"})
WRITES = frozenset({"write", "put"})


class CannotJudge(ValueError):
    """The checker does not support this history, so the verdict is "unknown"."""


class Anomaly(Exception):
    """A violation. The message explains it, and `operations` is the counterexample."""

    def __init__(self, sentence: str, *operations: Operation) -> None:
        super().__init__(sentence)
        self.operations = operations

    def judgement(self, level: str, history: Iterable[Operation]) -> Judgement:
        """Return the verdict that `history` is not `level`, such as "causally consistent"."""
        sentence = f"not {level}: {self}"
        judged = sum(op.outcome != "fail" for op in history)
        return Judgement("violation", sentence, Contradiction(sentence, self.operations, judged=judged))


@dataclass(slots=True)
class ReadsFrom:
    """The operations of a history grouped by session, and the write that each read observed.

    ``writer`` maps a read's id to that write, or to None if the read returned the initial value.
    ``before_indeterminate`` maps an indeterminate write's id to the previous operation of the same process.
    """

    sessions: list[list[Operation]] = field(default_factory=list)
    before_indeterminate: dict[int, Operation] = field(default_factory=dict)
    writer: dict[int, Operation | None] = field(default_factory=dict)

    @property
    def operations(self) -> list[Operation]:
        return [op for session in self.sessions for op in session]


def reads_from(history: Iterable[Operation], initial: Any = None) -> ReadsFrom:
    """Match each read to the write whose value it returned.

    Raise `CannotJudge` if the history is unsupported, or `Anomaly` if a read returned a value that was never
    written.
    """
    operations = sorted((op for op in history if op.outcome != "fail"), key=lambda op: op.invoked)
    writes = _index_writes(operations, initial)

    relation = ReadsFrom()
    for op in operations:
        if op.f in READS and op.outcome == "ok":
            relation.writer[op.id] = _writer_of(op, writes, initial)
    _add_sessions(relation, operations)
    return relation


def _add_sessions(relation: ReadsFrom, operations: list[Operation]) -> None:
    """Add a session for each indeterminate write that was read, and then one for each process."""
    observed_ids = {write.id for write in relation.writer.values() if write is not None}
    by_process: dict[Any, list[Operation]] = {}
    for op in operations:
        session = by_process.setdefault(canonical(op.process), [])
        if op.outcome == "ok":
            session.append(op)
        elif op.id in observed_ids:
            relation.sessions.append([op])
            if session:
                relation.before_indeterminate[op.id] = session[-1]
    relation.sessions += by_process.values()


def _index_writes(operations: list[Operation], initial: Any) -> Mapping[Any, Operation]:
    """Map each (key, value) to its write. Raise `CannotJudge` if the history is unsupported."""
    writes: dict[Any, Operation] = {}
    for op in operations:
        if op.f in WRITES:
            key = canonical(op.key)
            value = canonical(op.value)
            if (key, value) in writes or value == canonical(initial):
                raise CannotJudge(
                    f"{described(op)} by {op.process} writes a value that key {op.key!r} already had; "
                    "give every write a unique value"
                )
            writes[key, value] = op
        elif op.f not in READS:
            raise CannotJudge(f"{described(op)} by {op.process} is neither a read nor a write")
    return writes


def _writer_of(read: Operation, writes: Mapping[Any, Operation], initial: Any) -> Operation | None:
    value = canonical(read.result)
    write = writes.get((canonical(read.key), value))
    if write is None and value != canonical(initial):
        raise Anomaly(f"{described(read)} by {read.process} returned a value that was never written", read)
    return write
