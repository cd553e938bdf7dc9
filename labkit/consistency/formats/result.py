"""The result of ``check-history``, as text for people and as JSON for programs."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.consistency.linearizability.judgement import Judgement
from labkit.consistency.order import describe_with_process
from labkit.nodes.history import History, Operation


class CommandAnswer(NamedTuple):
    """How the command reports a verdict: its exit status, and the first word of its output."""

    exit_status: int
    word: str


ANSWERS = {
    "ok": CommandAnswer(exit_status=0, word="yes"),
    "violation": CommandAnswer(exit_status=1, word="no"),
    "unknown": CommandAnswer(exit_status=2, word="unknown"),
}


@dataclass(frozen=True, slots=True)
class HistoryResult:
    """The result of checking a history file.

    `lines` contains the line numbers of each operation's invocation and response, indexed by operation id.
    """

    judgement: Judgement
    history: History
    lines: list[tuple[int, int | None]]
    notes: tuple[str, ...] = ()

    @property
    def counterexample(self) -> list[Operation]:
        """The operations that show the violation, in order of invocation.

        These are the ones that cannot be ordered (`core`), and the writes that they observed (`possible`).
        """
        violation = self.judgement.violation
        ids = {op.id for op in (*violation.core, *violation.possible)} if violation else set()
        return [self.history.operations[op_id] for op_id in sorted(ids)]

    def text(self) -> str:
        """Format the verdict, its explanation, the line numbers of the operations shown, and the notes."""
        violation = self.judgement.violation
        # Only part of a long counterexample is printed. ``data`` has all of it.
        shown_ids = {op.id for op in violation.shown} if violation else set()
        located = [self._with_line_numbers(op) for op in self.counterexample if op.id in shown_ids]
        answer = ANSWERS[self.judgement.verdict]
        return "\n".join([f"{answer.word}: {self.judgement}", *located, *self.notes])

    def data(self) -> dict[str, Any]:
        """Return the result as JSON values. docs/histories.md describes the fields."""
        culprit = self.judgement.violation.stuck if self.judgement.violation else None
        return {
            "verdict": self.judgement.verdict,
            "message": self.judgement.reason,
            "operations": len(self.history),
            "culprit": None if culprit is None else self._fields(culprit),
            "counterexample": [self._fields(operation) for operation in self.counterexample],
            "notes": list(self.notes),
        }

    def _with_line_numbers(self, operation: Operation) -> str:
        start, end = self.lines[operation.id]
        location = f"line {start}" if end in (None, start) else f"lines {start} and {end}"
        if operation.f == "txn":  # messages number transactions from T1
            return f"{location}: T{operation.id + 1} by {operation.process}"
        return f"{location}: {describe_with_process(operation)}"

    def _fields(self, operation: Operation) -> dict[str, Any]:
        # A counterexample may hold a copy of the operation without its response.
        recorded = self.history.operations[operation.id]
        line, response_line = self.lines[operation.id]
        return {
            "process": recorded.process,
            "f": recorded.f,
            "key": recorded.key,
            "value": recorded.value,
            "result": recorded.result,
            "outcome": recorded.outcome,
            "line": line,
            "response_line": response_line,
        }
