"""``Series``: numbered scenarios that ``drive`` runs once each, such as the cases of a ``Sweep``.

A scenario's *context* describes the run's faults:

    class CrashEachServer(Series):
        def numbers(self):
            yield from range(3)

        def run(self, driver, number):
            driver.crash(driver.servers[number])
            driver.call("put", "x", 1)

        def context(self, run):
            return "One server was down"
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from labkit.nodes.facts import RAISED, STORM, UNWRITTEN, Violation
from labkit.runs.runtime import Runtime
from labkit.testing.verdicts.check_types import CheckViolation


class Series(ABC):
    """Scenarios that are told apart by a number, and that add their context to a failure's message."""

    @abstractmethod
    def numbers(self) -> Iterator[int]:
        """Yield the numbers to run. Each run ends before the next number is asked for."""

    @abstractmethod
    def run(self, driver: Any, number: int) -> None:
        """Run one scenario. It must depend only on `number` and the run, so that it can be replayed."""

    @abstractmethod
    def context(self, run: Runtime) -> str:
        """Return a sentence to add to the message of a failure in `run`, or ""."""

    def play(self, driver: Any, number: int) -> None:
        """Like ``run``, but add the context to a failed assertion or a violated invariant."""
        simulation = driver.run
        try:
            self.run(driver, number)
        except CheckViolation as failure:
            violation = simulation.violation
            if violation is None:
                self._explain_assertion(failure, simulation)
            elif violation.rule not in (RAISED, STORM, UNWRITTEN):  # an invariant is violated
                simulation.violation = self.explained(violation, simulation)
            raise

    def _explain_assertion(self, failure: CheckViolation, simulation: Runtime) -> None:
        """Add the context to a failed assertion, through ``explained``, which a subclass may override."""
        explained = self.explained(Violation(rule="", what=failure.what), simulation)
        failure.what = explained.what
        failure.remarks = explained.remarks
        failure.args = (failure.what,)

    def explained(self, violation: Violation, run: Runtime) -> Violation:
        """Return `violation` with the context in its message."""
        context = self.context(run)
        if not context:
            return violation
        first_line, newline, rest = violation.what.partition("\n")
        remark = f". {context}"
        message = f"{first_line.removesuffix('.')}{remark}{newline}{rest}"
        return replace(violation, what=message, remarks=(*violation.remarks, remark))
