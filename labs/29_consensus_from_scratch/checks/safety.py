"""The two safety properties, agreement and validity, as a monitor of a run's trace."""

from __future__ import annotations

from typing import NamedTuple

from given import Decided

from labkit import NodeId, Requirement, Violation
from labkit.testing import Mark, Runtime

AGREEMENT = Requirement("agreement: all Decided messages have the same value")
VALIDITY = Requirement("validity: the decided value was proposed")


class Decision(NamedTuple):
    """A `Decided` message that `server` sent, at the index `row` of the trace."""

    server: NodeId
    value: str
    row: int

    def __str__(self) -> str:
        return f"{self.server} sent Decided({self.value!r})"

    def mark(self) -> Mark:
        """Return the mark that makes this decision a key step of the report."""
        return Mark(self.server, row=self.row, claim=str(self))


class SafetyMonitor:
    """Reads a run's trace as it grows. A decision counts when it is sent, even if it never arrives."""

    def __init__(self, run: Runtime) -> None:
        self._rows = run.trace.rows
        self._rows_read = 0
        self._proposals: list[str] = []
        self._crashed: list[NodeId] = []
        self._first: Decision | None = None
        self._violation: Violation | None = None

    def scan(self) -> Violation | None:
        """Read the new events, and return the run's first violation, if any."""
        for row in range(self._rows_read, len(self._rows)):
            _, kind, node, _, data, _ = self._rows[row]
            if kind == "send" and isinstance(data, Decided):
                self._violation = self._violation or self._judge(Decision(node, data.value, row))
            elif kind == "invoke":
                _, _, value = data
                self._proposals.append(value)
            elif kind == "crash":
                self._crashed.append(node)
        self._rows_read = len(self._rows)
        return self._violation

    def _judge(self, decision: Decision) -> Violation | None:
        if decision.value not in self._proposals:
            what = f"{decision}, but the proposals so far were {self._proposals}"
            return violation_of(VALIDITY, what, decision)

        first = self._first = self._first or decision
        if decision.value == first.value:
            return None
        what = f"{first}, and later {decision}"
        if self._crashed:
            what += f", after {' and '.join(sorted(set(self._crashed)))} had crashed"
        return violation_of(AGREEMENT, what, first, decision)


def violation_of(rule: Requirement, what: str, *decisions: Decision) -> Violation:
    """Return the violation that the last of these decisions causes."""
    *others, last = decisions
    earlier = others[0].row if others else None
    marks = tuple(decision.mark() for decision in decisions)
    return Violation(rule.title, what, at=last.row, earlier=earlier, about=marks, safety=True, stated=rule)


def first_violation(run: Runtime) -> Violation | None:
    """Judge a finished run."""
    return SafetyMonitor(run).scan()
