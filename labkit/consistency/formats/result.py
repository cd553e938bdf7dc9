"""The result of ``check-history``, as text for people and as JSON for programs."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement
from labkit.consistency.order import by
from labkit.nodes.history import History, Operation

ANSWERS = {"ok": (0, "yes"), "violation": (1, "no"), "unknown": (2, "unknown")}
"""The exit status and the first word of the output, by verdict."""


@dataclass(frozen=True, slots=True)
class Result:
    """The result of checking a history file.

    `lines` contains the line numbers of each operation's invocation and response.
    """

    judgement: Judgement
    history: History
    lines: list[tuple[int, int | None]]
    notes: tuple[str, ...] = ()

    @property
    def counterexample(self) -> list[Operation]:
        """The operations that show the violation, in order of invocation."""
        violation = self.judgement.violation
        ids = {op.id for op in (*violation.core, *violation.possible)} if violation else set()
        return [self.history.operations[id] for id in sorted(ids)]

    def text(self) -> str:
        """Format the verdict, its explanation, the line numbers of the operations shown, and the notes."""
        violation = self.judgement.violation
        shown = {op.id for op in violation.shown} if violation else set()
        located = [self._located(op) for op in self.counterexample if op.id in shown]
        return "\n".join([f"{ANSWERS[self.judgement.verdict][1]}: {self.judgement}", *located, *self.notes])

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

    def _located(self, operation: Operation) -> str:
        start, end = self.lines[operation.id]
        where = f"line {start}" if end in (None, start) else f"lines {start} and {end}"
        what = f"T{operation.id + 1} by {operation.process}" if operation.f == "txn" else by(operation)
        return f"{where}: {what}"

    def _fields(self, operation: Operation) -> dict[str, Any]:
        recorded = self.history.operations[operation.id]
        fields = {
            name: getattr(recorded, name) for name in ("process", "f", "key", "value", "result", "outcome")
        }
        return fields | dict(zip(("line", "response_line"), self.lines[operation.id], strict=True))
