"""Decide what a report says, and in which order. ``layout`` formats that as text, and ``card`` as HTML.

A report gives its result, and then explains one failure: the broken rule, what happened, where to look, and
how to debug it. Further failures usually have the same cause, so they are only listed:

    ✗ Exercise 9.8: 3 of 5 checks passed                   ``mark`` and ``result``
      broken rule     at most one leader per term          ``explanation``, of the ``first`` failure
      what happened   n1 and n2 both lead term 3
      debug           debug("9.8", ...)                    ``commands``
      ✗ committed entries survive                          ``further``

A *verdict* is the result of one check, and its ``what`` is the message. A *counterexample* lists the steps
(handler calls) that lead to a failure. An exercise is *unwritten* while it raises NotImplementedError.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from labkit.judging.evidence import Cause, EvidenceOutcome
from labkit.judging.goals import MISSED
from labkit.judging.verdict import Verdict, main_cause
from labkit.loading.cell_loading import Omission
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.handle import origin
from labkit.nodes.plain import counted
from labkit.nodes.printing import SAMPLE_STEPS_MAX
from labkit.notebook.display.verdict_fields import (
    ReportField,
    explanation_of,
)
from labkit.notebook.display.verdict_fields import command as command
from labkit.runs.search import COMPLETE, INCOMPLETE

MARKS = {"passed": "✓", "failed": "✗", "unwritten": "○", "waits": "○", "not exercised": "?", "unknown": "?"}
"""The sign for each status of a verdict. A question mark means that the check was inconclusive."""
NOT_STARTED = ("unwritten", "waits")
"""The statuses of a check whose own exercise is unwritten, or that waits for another unwritten one."""
COVERAGE = {
    EvidenceOutcome.SEARCH_COMPLETE: COMPLETE,
    EvidenceOutcome.SEARCH_INCOMPLETE: INCOMPLETE,
    EvidenceOutcome.GOALS_MISSED: MISSED,
}
"""The outcomes that even a one-line pass shows, because they limit what it proves."""


PRINTING_STEPS = 5
"""If no counterexample shows printed output, a report lists the output of at most this many steps."""


class Printed(NamedTuple):
    """The output of a learner's handlers: a heading, and the printed lines of each step."""

    heading: str
    steps: tuple[tuple[str, tuple[str, ...]], ...]


@dataclass(frozen=True)
class Outline:
    """The verdicts from one ``check(...)`` call, with the parts of their report.

    The properties are read by ``layout`` and ``card``.
    """

    exercise: str
    verdicts: tuple[Verdict, ...]
    warnings: tuple[str, ...] = ()
    left: int = 0
    """The number of checks that are still to run, or were skipped after a failure."""
    whole: bool = False
    """Whether to show every step of the counterexample."""
    collapsed: frozenset[str] = frozenset()
    """The names of the checks whose failures are only listed, never explained."""

    # -- the verdicts ----------------------------------------------------------------------------

    @property
    def passed(self) -> bool:
        """Whether every check passed."""
        return bool(self.verdicts) and not self.left and all(verdict.passed for verdict in self.verdicts)

    @property
    def has_failed(self) -> bool:
        """Whether any check failed or was inconclusive. Checks blocked by unwritten code do not count."""
        return bool(self.failures)

    def is_as_expected(self, *, should_fail: bool) -> bool:
        """Return whether the checks passed or, for a system that is wrong on purpose, failed."""
        return self.has_failed if should_fail else self.passed

    @property
    def never_returned(self) -> bool:
        """Whether a check failed because a call into the learner's code did not return."""
        return any(Cause.NEVER_RETURNED in verdict.causes for verdict in self.verdicts)

    @property
    def is_unwritten(self) -> bool:
        """Whether every check is blocked by an unwritten exercise."""
        return bool(self.verdicts) and all(verdict.status in NOT_STARTED for verdict in self.verdicts)

    @property
    def passes(self) -> list[Verdict]:
        """The verdicts of the checks that passed."""
        return [verdict for verdict in self.verdicts if verdict.passed]

    @cached_property
    def failures(self) -> list[Verdict]:
        """The verdicts of the failed checks, followed by those of the inconclusive ones."""
        others = (verdict for verdict in self.verdicts if verdict.status not in ("passed", *NOT_STARTED))
        return sorted(others, key=lambda verdict: verdict.status != "failed")

    # -- the first lines -------------------------------------------------------------------------

    @property
    def first_warnings(self) -> list[str]:
        """The warnings that precede the result, because they may explain every failure.

        Each is an ``Omission``: a statement that the answer needs was skipped when its cell was loaded.
        """
        return [warning for warning in self.warnings if isinstance(warning, Omission) and self.has_failed]

    @property
    def mark(self) -> str:
        """The sign of the overall result."""
        if self.failures:
            return MARKS[self.failures[0].status]
        return MARKS["passed" if self.passed else "waits"]

    @property
    def result(self) -> str:
        """The overall result, such as "Exercise 9.8: 2 of 5 checks passed"."""
        return f"{name_of(self.exercise)}: {self._outcome()}"

    def _outcome(self) -> str:
        total = len(self.verdicts) + self.left
        if self.is_unwritten:
            return self.verdicts[0].what
        # A "main cause" is a general problem, such as code that does not load. The failures that it caused
        # were merged into one verdict, whose title names the problem.
        if self.first and main_cause(self.first):
            return self.first.check.title
        if self.passed:
            count = "the check" if total == 1 else f"all {total} checks"
            return " · ".join([f"{count} passed", *self._coverage_notes()])
        if total == 1 and self.failures:
            return "the check failed" if self.mark == MARKS["failed"] else "the check was inconclusive"
        return f"{len(self.passes)} of {counted(total, 'check')} passed"

    def _coverage_notes(self) -> Iterator[str]:
        for outcome, text in COVERAGE.items():
            if count := sum(outcome in verdict.outcomes for verdict in self.verdicts):
                yield text if count == len(self.verdicts) else f"{text} in {counted(count, 'check')}"

    # -- the failure that is explained -----------------------------------------------------------

    @property
    def first(self) -> Verdict | None:
        """The failure that the report explains."""
        return next(self._uncollapsed_failures(), None)

    def _uncollapsed_failures(self) -> Iterator[Verdict]:
        return (verdict for verdict in self.failures if verdict.check.name not in self.collapsed)

    @property
    def explanation(self) -> list[ReportField]:
        """The broken rule, what happened, where to look, and the rule's source."""
        return explanation_of(self.first) if self.first else []

    @property
    def commands(self) -> list[ReportField]:
        """The calls that open the first failure in the debugger, and replay it."""
        if self.first is None or self.example is None:
            return []
        functions = []
        if self.first.check.runtime == "simulation":
            functions.append("debug")
        if not self.whole:
            functions.append("replay")
        return [ReportField(function, command(function, self.first)) for function in functions]

    @property
    def example(self) -> Counterexample | None:
        """The counterexample of the failure that the report explains."""
        return self.first.counterexample if self.first else None

    @property
    def last(self) -> int | None:
        """How many of the counterexample's steps are shown, or None for all."""
        return None if self.whole else SHOWN

    @property
    def steps_have_output(self) -> bool:
        """Whether a handler printed something in a step that the report shows."""
        return bool(self.example and any(step.printed for _, step in self.example.numbered(self.last)))

    # -- the closing notes -----------------------------------------------------------------------

    @property
    def further(self) -> list[Verdict]:
        """The failures that are only listed, except those that stopped at the first one's exception."""
        others = (verdict for verdict in self.failures if verdict is not self.first)
        return [verdict for verdict in others if not self._repeats_exception(verdict)]

    def _repeats_exception(self, verdict: Verdict) -> bool:
        """Whether another check raised the same type of exception, on the same line, as the first failure."""
        if self.first is None or verdict is self.first:
            return False
        type_and_line = origin(self.first.what)  # "" if the failure was not an exception
        return bool(type_and_line) and origin(verdict.what) == type_and_line

    @property
    def footnotes(self) -> Iterator[str]:
        """Yield a line for each group of checks that got no verdict of its own."""
        if stopped := sum(map(self._repeats_exception, self.failures)):
            yield f"{counted(stopped, 'more check')} stopped at the same exception"
        if not self.is_unwritten:
            blocked = Counter(verdict.what for verdict in self.verdicts if verdict.status in NOT_STARTED)
            for reason, count in blocked.items():
                yield f"{counted(count, 'check')} did not finish: {reason}"
        if self.left:
            yield f"{counted(self.left, 'more check')} {self._why_not_run()}"

    def _why_not_run(self) -> str:
        if self.never_returned:
            return "skipped, because your code does not return"
        return "skipped: fix this failure first" if self.mark == MARKS["failed"] else "to run"

    @property
    def other_warnings(self) -> list[str]:
        """The remaining warnings. An exercise that seems unwritten gets only omissions, which may be why."""
        if self.is_unwritten:
            return [warning for warning in self.warnings if isinstance(warning, Omission)]
        return [warning for warning in self.warnings if warning not in self.first_warnings]

    @property
    def printed(self) -> Printed | None:
        """The first lines that handlers printed, unless the report's steps already include output."""
        verdict = self._first_with_output()
        if verdict is None or self.steps_have_output or self.is_unwritten:
            return None
        limit = SAMPLE_STEPS_MAX if self.whole else PRINTING_STEPS
        truncation_note = f" (first {limit} steps that printed)" if len(verdict.printed) > limit else ""
        heading = f'Output of your handlers during "{verdict.check.title}"{truncation_note}'
        return Printed(heading, verdict.printed[:limit])

    def _first_with_output(self) -> Verdict | None:
        """Return a check in which a handler printed something, preferably a failed one."""
        others = [verdict for verdict in self.verdicts if verdict.status in ("passed", *NOT_STARTED)]
        candidates = [*self._uncollapsed_failures(), *others]
        return next((verdict for verdict in candidates if verdict.printed), None)


def name_of(exercise: str) -> str:
    """Return a display name, such as "Exercise 9.1" or "Part 9.E"."""
    kind = "Exercise" if exercise[-1].isdigit() else "Part"
    return f"{kind} {exercise}"
