"""The result of ``check-history``, as text for people and as JSON for programs."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from labkit.consistency.formats.event_fields import Entry
from labkit.consistency.linearizability.judgement import MAX_LISTED, Judgement
from labkit.consistency.order import describe_with_process
from labkit.nodes.history import History, Operation
from labkit.nodes.plain_data.plain_text import counted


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
    `servers` has the server that answered each, or None. `faults` has the nemesis's events, with their lines.
    """

    judgement: Judgement
    history: History
    lines: list[tuple[int, int | None]]
    notes: tuple[str, ...] = ()
    servers: Sequence[Any] = ()
    faults: Sequence[tuple[int, Entry]] = ()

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
        located = self._located([op for op in self.counterexample if op.id in shown_ids])
        answer = ANSWERS[self.judgement.verdict]
        judgement = replace(self.judgement, remark="")  # scripts may compare the command's first line
        return "\n".join([f"{answer.word}: {judgement}", *located, *self.notes])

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

    def _located(self, operations: list[Operation]) -> list[str]:
        """List the operations with their line numbers, among the latest faults before their end."""
        listed = [(self.lines[op.id][0], self._with_line_numbers(op)) for op in operations]
        end = max((line or 0 for op in operations for line in self.lines[op.id]), default=0)
        faults = [(line, event) for line, event in self.faults if line < end and event.get("f")]
        if not faults:
            return [text for _, text in listed]

        listed += [(line, f"line {line}: {_fault_text(event)}") for line, event in faults[-MAX_LISTED:]]
        omitted = len(faults[:-MAX_LISTED])
        omission = [f"Not shown: {counted(omitted, 'earlier fault')}."] if omitted else []
        return [text for _, text in sorted(listed)] + omission

    def _with_line_numbers(self, operation: Operation) -> str:
        start, end = self.lines[operation.id]
        location = f"line {start}" if end in (None, start) else f"lines {start} and {end}"
        if operation.f == "txn":  # messages number transactions from T1
            return f"{location}: T{operation.id + 1} by {operation.process}"
        server = self.servers[operation.id] if self.servers else None
        answer = f", answered by {server}" if isinstance(server, str) else ""
        return f"{location}: {describe_with_process(operation)}{answer}"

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


def _fault_text(event: Entry) -> str:
    """Format a fault, such as "fault: crash n1". Only a value that is a single word is shown."""
    target = event.get("value")
    is_name = isinstance(target, str) and target.isidentifier()
    return f"fault: {event['f']} {target}" if is_name else f"fault: {event['f']}"
