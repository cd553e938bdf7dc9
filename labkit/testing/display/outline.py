"""Decide what a report says, and in which order. ``layout`` formats that as text, and ``card`` as HTML.

A report gives its result, and then explains one failure: the broken rule, what happened, where to look, and
how to debug it. Further failures usually have the same cause, so they are only listed:

    ✗ Exercise 9.8: 3 of 5 checks passed                   ``mark`` and ``result``
      broken rule     at most one leader per term          ``explanation``, of the ``first`` failure
      what happened   n1 and n2 both lead term 3
      debug           debug("9.8", ...)                    ``commands``
      ✗ n3 lacks the committed entry 2                     ``further``

The names on the right are properties of ``Outline``. ``verdict.what`` is the message of a verdict.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from labkit.loading.cell_loading import Omission
from labkit.nodes.capture.printing import SAMPLE_STEPS_MAX
from labkit.nodes.inspection.tracebacks import origin
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.text.phrases import COMPLETE, INCOMPLETE
from labkit.reports.counterexample import Counterexample
from labkit.reports.counterexample_summary import SHOWN
from labkit.testing.display.verdict_fields import (
    ReportField,
    command,
    explanation_of,
    listed_as,
)
from labkit.testing.verdicts.broken_rule import BrokenRule
from labkit.testing.verdicts.causes import main_cause
from labkit.testing.verdicts.check_types import CLUSTER_TEST_NAME, Verdict
from labkit.testing.verdicts.evidence import Cause, EvidenceOutcome
from labkit.testing.verdicts.explanation import broken_rule, problem
from labkit.testing.verdicts.goals import MISSED

MARKS = {
    "passed": "✓",
    "failed": "✗",
    "unwritten": "○",  # the check's exercise still raises NotImplementedError
    "waits": "○",  # the check needs another exercise, which is unwritten
    "not exercised": "?",
    "unknown": "?",
}
"""The mark for each status of a verdict. A check with "?" is *inconclusive*, and is listed as a failure."""
PROVISIONAL_MARK = "◐"
PROVISIONAL = "correct so far"
"""The result of checks that found no mistake, but skipped the cases that need an unwritten exercise."""
NOT_STARTED = ("unwritten", "waits")
"""The statuses of a check that is blocked by an unwritten exercise."""
COVERAGE = {
    EvidenceOutcome.SEARCH_COMPLETE: COMPLETE,
    EvidenceOutcome.SEARCH_INCOMPLETE: INCOMPLETE,
    EvidenceOutcome.GOALS_MISSED: MISSED,
}
"""Notes on how much a pass proves, as in "all 3 checks passed · search incomplete in 1 check"."""
SEARCH_SKIPPED = "search skipped"
PRINTING_STEPS = 5
"""If no counterexample shows printed output, a report lists the output of at most this many steps."""


class Printed(NamedTuple):
    """The output of a learner's handlers."""

    heading: str
    steps: tuple[tuple[str, tuple[str, ...]], ...]
    """A (description of the step, printed lines) pair for each step."""


@dataclass(frozen=True)
class Outline:
    """The verdicts from one ``check(...)`` call, with the parts of their report.

    The properties are read by ``layout`` and ``card``.
    """

    exercise: str
    verdicts: tuple[Verdict, ...]
    warnings: tuple[str, ...] = ()
    """Some are an ``Omission``, a ``str`` which says that the loader skipped a statement an answer needs."""
    left: int = 0
    """The number of checks that are still to run, or were skipped after a failure."""
    whole: bool = False
    """Whether to show every step of the counterexample."""
    collapsed: frozenset[str] = frozenset()
    """The names of the checks whose failures are only listed, never explained."""
    broken_rules: tuple[BrokenRule, ...] = ()
    """The findings of the lab's explainer. They precede the first failure, which is then shortened."""
    provisional_note: str = ""
    """The line that names the exercises for which cases were skipped, if the pass is provisional."""
    is_deferred: bool = False
    """Whether the pass is provisional only because a later notebook is not solved yet."""
    closing_note: str = ""
    """A last line, such as the offer of a test on real processes."""
    retried: str = ""
    """The name of the check that ran ahead of its turn, because it failed last time."""

    # -- the verdicts ----------------------------------------------------------------------------

    @property
    def passed(self) -> bool:
        """Whether every check passed, and not just provisionally."""
        return self.is_correct and not self.is_provisional

    @property
    def is_provisional(self) -> bool:
        """Whether the answer is only *correct so far*, because some cases cannot run yet."""
        return bool(self.provisional_note)

    @property
    def is_correct(self) -> bool:
        """Whether every check passed the cases that it could run."""
        return bool(self.verdicts) and not self.left and all(verdict.passed for verdict in self.verdicts)

    @property
    def skipped_for(self) -> set[str]:
        """The unwritten exercises for which checks skipped cases."""
        return {exercise for verdict in self.verdicts for exercise in verdict.skipped_for}

    @property
    def has_failed(self) -> bool:
        """Whether any check failed or was inconclusive. Checks blocked by unwritten code do not count."""
        return bool(self.failures)

    def is_as_expected(self, *, should_fail: bool) -> bool:
        """Return whether the answer is correct or, for a system that is wrong on purpose, failed."""
        return self.has_failed if should_fail else self.is_correct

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
        failures = (verdict for verdict in self.verdicts if _is_failure(verdict))
        return sorted(failures, key=lambda verdict: verdict.status != "failed")

    # -- the first lines -------------------------------------------------------------------------

    @property
    def first_warnings(self) -> list[str]:
        """The omissions, if a check failed. They precede the result, since they may explain the failure."""
        return [warning for warning in self.warnings if isinstance(warning, Omission) and self.has_failed]

    @property
    def mark(self) -> str:
        """The mark of the overall result."""
        if self.failures:
            return MARKS[self.failures[0].status]
        if self.is_provisional:
            return PROVISIONAL_MARK
        return MARKS["passed" if self.passed else "waits"]

    @property
    def result(self) -> str:
        """The overall result, such as "Exercise 9.8: 2 of 5 checks passed"."""
        return f"{name_of(self.exercise)}: {self._result_summary()}"

    def _result_summary(self) -> str:
        total = len(self.verdicts) + self.left
        if self.is_unwritten:
            return _why_blocked(self.verdicts[0])
        # If one problem breaks many checks, such as code that does not load, their failures arrive merged
        # into one verdict. It has a ``main_cause``, and its title names the problem.
        if self.first and main_cause(self.first):
            return self.first.check.title
        if self.is_provisional:
            return PROVISIONAL
        if self.passed and EvidenceOutcome.NO_LONGER_FAILS in self.verdicts[0].outcomes:
            return "the replayed run passed; run the check again for its other runs"
        if self.passed and self.verdicts[0].check.name == CLUSTER_TEST_NAME:
            return "the optional test on real processes passed"
        if self.passed:
            subject = "the check" if total == 1 else f"all {total} checks"
            return " · ".join([f"{subject} passed", *self._coverage_notes()])
        if total == 1 and self.failures:
            return "the check failed" if self.mark == MARKS["failed"] else "the check was inconclusive"
        if self.left and self.first and self.first.check.name == self.retried and not self.passes:
            # A count of 0 would suggest that the checks before it no longer pass.
            return "the check that failed last time ran first, and still does not pass"
        return f"{len(self.passes)} of {counted(total, 'check')} passed"

    def _coverage_notes(self) -> Iterator[str]:
        counts = {
            text: sum(outcome in verdict.outcomes for verdict in self.verdicts)
            for outcome, text in COVERAGE.items()
        }
        counts[SEARCH_SKIPPED] = sum(bool(verdict.skipped_searches) for verdict in self.verdicts)
        for text, count in counts.items():
            if count:
                yield text if count == len(self.verdicts) else f"{text} in {counted(count, 'check')}"

    # -- the failure that is explained -----------------------------------------------------------

    @property
    def first(self) -> Verdict | None:
        """The first failure that is not ``collapsed``, if any. The report explains only this one."""
        return next(self._explainable_failures(), None)

    def _explainable_failures(self) -> Iterator[Verdict]:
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
        functions = ["debug"] if self.whole else ["debug", "replay"]
        return [ReportField(function, command(function, self.first)) for function in functions]

    @property
    def example(self) -> Counterexample | None:
        """The counterexample of the failure that the report explains."""
        return self.first.counterexample if self.first else None

    @property
    def last(self) -> int | None:
        """The most steps to show, or None for all: the `last` argument of ``Counterexample.numbered``."""
        return None if self.whole else SHOWN

    @property
    def may_scroll(self) -> bool:
        """Whether the card may be taller than the screen, so that it omits no step."""
        return False

    @property
    def steps_have_output(self) -> bool:
        """Whether a handler printed something in a step that the report shows."""
        return bool(self.example and any(step.printed for _, step in self.example.numbered(self.last)))

    # -- the closing notes -----------------------------------------------------------------------

    @cached_property
    def further(self) -> list[Verdict]:
        """The other failures, which are only listed. Repeats are counted in ``footnotes``."""
        shown = [self.first] if self.first else []
        for verdict in self.failures:
            is_repeat = self._repeats_exception(verdict) or any(_is_alike(verdict, one) for one in shown)
            if not is_repeat:
                shown.append(verdict)
        return [verdict for verdict in shown if verdict is not self.first]

    def _repeats_exception(self, verdict: Verdict) -> bool:
        """Whether another check raised the same type of exception, on the same line, as the first failure."""
        if self.first is None or verdict is self.first:
            return False
        type_and_line = origin(self.first.what)  # "" if the failure was not an exception
        return bool(type_and_line) and origin(verdict.what) == type_and_line

    @property
    def footnotes(self) -> Iterator[str]:
        """Yield a line for each group of checks that the report counts instead of listing."""
        if stopped := sum(map(self._repeats_exception, self.failures)):
            yield f"{counted(stopped, 'more check')} stopped at the same exception"
        if repeats := len(self.failures) - bool(self.first) - len(self.further) - stopped:
            yield f"{counted(repeats, 'more check')} failed in a similar way"
        if not self.is_unwritten:
            blocked = Counter(
                _why_blocked(verdict) for verdict in self.verdicts if verdict.status in NOT_STARTED
            )
            for reason, count in blocked.items():
                yield f"{counted(count, 'check')} did not finish: {reason}"
        if self.left:
            yield f"{counted(self.left, 'more check')} {self._why_not_run()}"
        if self.provisional_note:
            yield self.provisional_note
        if self.closing_note:
            yield self.closing_note

    def _why_not_run(self) -> str:
        if self.never_returned:
            return "skipped, because your code does not return"
        return "skipped: fix this failure first" if self.mark == MARKS["failed"] else "to run"

    @property
    def other_warnings(self) -> list[str]:
        """The warnings at the end of the report."""
        if self.is_unwritten:  # only omissions matter: skipped code can make an exercise seem unwritten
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
        others = [verdict for verdict in self.verdicts if not _is_failure(verdict)]
        candidates = [*self._explainable_failures(), *others]
        return next((verdict for verdict in candidates if verdict.printed), None)


def _why_blocked(verdict: Verdict) -> str:
    return f"{verdict.what}: {verdict.added_advice}" if verdict.added_advice else verdict.what


def _is_failure(verdict: Verdict) -> bool:
    """Whether the check failed or was inconclusive."""
    return verdict.status not in ("passed", *NOT_STARTED)


def _is_alike(one: Verdict, other: Verdict) -> bool:
    """Whether two checks failed with the same message, or found the same rule broken."""
    if not one.status == other.status == "failed":
        return False
    is_same_rule = not problem(one) and broken_rule(one) == broken_rule(other)
    return is_same_rule or listed_as(one) == listed_as(other)


def name_of(exercise: str) -> str:
    """Return a display name, such as "Exercise 9.1" or "Part 9.E"."""
    kind = "Exercise" if exercise[-1].isdigit() else "Part"
    return f"{kind} {exercise}"
