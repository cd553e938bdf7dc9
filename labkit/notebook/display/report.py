"""Format the verdicts of a check as a report, in text and in HTML with a space-time diagram.

The first counterexample is shown with its last steps. For other failures, the steps are omitted. An exception
in the learner's code is reported only once, even if it stops several checks.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from labkit.judging.evidence import Cause, Outcome
from labkit.judging.explanation import broken_rule, look_at, reference
from labkit.judging.goals import MISSED
from labkit.judging.verdict import Verdict
from labkit.loading.cell_loading import Omission
from labkit.nodes.counterexample import (
    DETAILS_MAX,
    FAULTS,
    FINAL_STATE,
    LAST_PROGRESS,
    MINIMIZED,
    Counterexample,
)
from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.formatting import cut
from labkit.nodes.handle import origin
from labkit.nodes.plain import counted
from labkit.nodes.printing import SAMPLE_STEPS_MAX
from labkit.notebook.display.layout import Field, Folded, Line, Row, Steps, as_html
from labkit.runs.search import COMPLETE, INCOMPLETE

MARKS = {"passed": "✓", "failed": "✗", "unwritten": "○", "waits": "○", "not exercised": "?", "unknown": "?"}
BEFORE_STEPS, AFTER_STEPS = (MINIMIZED, FAULTS), (LAST_PROGRESS, FINAL_STATE)
COVERAGE = {
    Outcome.SEARCH_COMPLETE: COMPLETE,
    Outcome.SEARCH_INCOMPLETE: INCOMPLETE,
    Outcome.GOALS_MISSED: MISSED,
}
"""The outcomes that a passing check always shows, even if its evidence is collapsed."""
NOT_STARTED = ("unwritten", "waits")
"""The statuses of a check that is blocked by an unwritten exercise."""
HEADLINE_MAX = 160
WHAT_MAX = 600
"""The maximum length of a failure message, which can be very long if it compares two node states."""
PRINTING_STEPS = 5
"""If no counterexample shows printed output, a report lists the output of at most this many steps."""
LINES_MAX, PASSED_MAX = 60, 110
"""A report longer than LINES_MAX lines omits details and steps.

A passing check's summary of what it tested is collapsed if the line would exceed PASSED_MAX characters.
"""
WHOLE_DETAILS_MAX = 100
"""The number of lines for the results of one step, in a report that shows every step."""


@dataclass(frozen=True)
class Report:
    """The verdicts from one ``check(...)`` call. It displays as text, or as HTML with a diagram.

    ``left`` counts the checks that are still to run, or were skipped after a failure. If ``whole`` is true,
    the report shows every step of the counterexample instead of only the last ones. The failures of the
    checks that are named in ``collapsed`` take one line each.
    """

    exercise: str
    verdicts: tuple[Verdict, ...]
    warnings: tuple[str, ...] = ()
    left: int = 0
    whole: bool = False
    collapsed: frozenset[str] = frozenset()

    @property
    def passed(self) -> bool:
        """Whether every check passed."""
        return bool(self.verdicts) and not self.left and all(v.passed for v in self.verdicts)

    @property
    def only_waits(self) -> bool:
        """Whether some checks are waiting for another exercise to be written, and all the rest passed."""
        return {verdict.status for verdict in self.verdicts} - {"passed"} == {"waits"}

    @property
    def has_failed(self) -> bool:
        """Whether any check failed or was inconclusive. Checks blocked by unwritten code do not count."""
        return any(verdict.status not in ("passed", *NOT_STARTED) for verdict in self.verdicts)

    @property
    def never_returned(self) -> bool:
        """Whether a check failed because a call into the learner's code did not return."""
        return any(Cause.NEVER_RETURNED in verdict.causes for verdict in self.verdicts)

    @property
    def summary(self) -> str:
        """A one-line summary. It describes the first check that did not pass, if any."""
        first = next((verdict for verdict in self.verdicts if not verdict.passed), None)
        if first is None:
            return f"✓ {self.exercise}"
        reason = first.what if first.status in NOT_STARTED else broken_rule(first)
        return f"{MARKS[first.status]} {self.exercise}: {reason}"

    def __str__(self) -> str:
        """Format the report as text. If it is too long, drop the details of steps, and then whole steps."""
        above, below = self._halves()
        found = None if self.whole else self._counterexample
        above += _replica_lines(self._counterexample, brief=bool(found and len(found.ranking) > SHOWN))
        # Any step of an excerpt may be the cause, so show as many of them as fit.
        more_steps = [(last, DETAILS_MAX) for last in range(len(found.ranking) if found else 0, SHOWN, -1)]
        most = WHOLE_DETAILS_MAX if self.whole else DETAILS_MAX
        fewer_details = [(self._last, details) for details in range(most, 0, -1)]
        fewer_steps = [(last, 1) for last in range(SHOWN - 1, 2, -1)]
        for last, details in [*more_steps, *fewer_details, *fewer_steps]:
            text = "\n".join(
                str(replace(row, last=last, details=details) if isinstance(row, Steps) else row)
                for row in (*above, *below)
            )
            if self.whole or text.count("\n") < LINES_MAX:
                break
        return text

    def _repr_mimebundle_(self, **_: Any) -> dict[str, str]:
        above, below = self._halves()
        shown = "".join([as_html(above), self._replicas(), self._picture(), as_html(below), self._folded()])
        return {"text/plain": str(self), "text/html": shown}

    @property
    def _first(self) -> Verdict | None:
        """The verdict that gets advice: the first failure or, without one, the first inconclusive check."""
        started = [verdict for verdict in self._expanded if verdict.status not in ("passed", *NOT_STARTED)]
        return min(started, key=lambda verdict: verdict.status != "failed", default=None)

    @property
    def _drawn(self) -> Verdict | None:
        """The verdict whose steps are shown: the first one with a counterexample."""
        return next((verdict for verdict in self._expanded if verdict.counterexample is not None), None)

    @property
    def _expanded(self) -> list[Verdict]:
        return [verdict for verdict in self.verdicts if verdict.check.name not in self.collapsed]

    @property
    def _counterexample(self) -> Counterexample | None:
        return self._drawn.counterexample if self._drawn else None

    @property
    def _last(self) -> int | None:
        """How many of the counterexample's last steps are shown, or None for all."""
        return None if self.whole else SHOWN

    @property
    def _omissions(self) -> list[str]:
        return [warning for warning in self.warnings if isinstance(warning, Omission)]

    @property
    def _first_warnings(self) -> list[str]:
        """The warnings that precede the verdicts: a statement that was left out may explain every failure."""
        return self._omissions if self.has_failed else []

    def _halves(self) -> tuple[list[Row], list[Row]]:
        """Return the rows above the diagram and the rows below it."""
        if all(verdict.status in NOT_STARTED for verdict in self.verdicts):
            return [Line(f"○ {name_of(self.exercise)}: {self.verdicts[0].what}")], _marked(self._omissions)
        rows = _marked(self._first_warnings)
        diagram_at, stopped = None, 0
        for verdict, is_repeat in _with_repeats(self.verdicts):
            if is_repeat and origin(verdict.what):
                stopped += 1
            elif verdict.check.name in self.collapsed:
                rows.append(Line(f"{_title(verdict)}  (-k {verdict.check.name})"))
            elif is_repeat:
                rows.append(Line(f"{_title(verdict)}: same failure as above"))
            elif verdict is self._drawn:
                rows += [*self._heading(verdict), *_summary(verdict, BEFORE_STEPS)]
                diagram_at = len(rows)
                rows += [*_steps(verdict, self._last), *_summary(verdict, AFTER_STEPS)]
                rows += _advice(verdict, is_first=verdict is self._first)
            else:
                rows += [*self._heading(verdict), *_advice(verdict, is_first=verdict is self._first)]
        rows += [*self._rest(stopped), *self._printed()]
        return (rows, []) if diagram_at is None else (rows[:diagram_at], rows[diagram_at:])

    def _heading(self, verdict: Verdict) -> Iterable[Row]:
        """Return a verdict's title, with the failure message or with the evidence for a pass."""
        if verdict.passed and not self.whole:
            return [_passed(verdict)]
        return _head(verdict, is_first=verdict is self._first, whole=self.whole)

    def _printed(self) -> Iterator[Row]:
        """Yield the first lines that handlers printed, unless the displayed steps already include output."""
        found = self._counterexample
        if found and any(formatted.printed for _, formatted in found.numbered(self._last)):
            return
        failed_first = sorted(self._expanded, key=lambda verdict: verdict.passed)
        if verdict := next((verdict for verdict in failed_first if verdict.printed), None):
            limit = SAMPLE_STEPS_MAX if self.whole else PRINTING_STEPS
            some = f" (first {limit} steps that printed)" if len(verdict.printed) > limit else ""
            yield Line(f'Output of your handlers during "{verdict.check.title}"{some}')
            for step, lines in verdict.printed[:limit]:
                yield from (Line(step, 2), *(Line(f"printed: {line}", 4) for line in lines))

    def _rest(self, stopped: int) -> Iterator[Row]:
        """Yield the footer. `stopped` is the number of checks stopped by an already reported exception."""
        if stopped:
            yield Line(f"{counted(stopped, 'more check')} stopped at the same exception", 2)
        if self.left and self.never_returned:
            yield Line(f"{counted(self.left, 'more check')} skipped, because your code does not return", 2)
        elif self.left:
            has_failed = any(verdict.status == "failed" for verdict in self.verdicts)
            end = "skipped: fix this failure first" if has_failed else "to run"
            yield Line(f"{counted(self.left, 'more check')} {end}", 2)
        yield from _marked(warning for warning in self.warnings if warning not in self._first_warnings)

    def _folded(self) -> str:
        """Return a collapsed HTML section with all steps, if the report shows only the last ones."""
        found = self._counterexample
        if found is None or self.whole or len(found.steps) <= SHOWN:
            return ""
        return f"<details><summary>All {len(found.steps)} steps</summary>{as_html([Steps(found)])}</details>"

    def _replicas(self) -> str:
        found = self._counterexample
        if found is None or found.replicas is None:
            return ""
        from labkit.figures.replicas import Replicas  # imported late, like the diagram

        return Replicas(found.replicas)._repr_html_() or ""

    def _picture(self) -> str:
        found = self._counterexample
        if found is None or (origin(found.what) and len(found.steps) == 1):
            return ""  # there is nothing to draw if the first step raised an exception
        from labkit.figures import spacetime  # imported late: most reports have no diagram

        figure = spacetime(found, last=self._last)
        return str(figure._repr_mimebundle_().get("text/html", ""))


def name_of(exercise: str) -> str:
    """Return a display name, such as "Exercise 9.1" or "Part 9.E"."""
    return f"{'Exercise' if exercise[-1].isdigit() else 'Part'} {exercise}"


def headline(message: str) -> str:
    """Return the first sentence of the message about a cause, as the title of a report."""
    return cut(re.split(r"\. |; |\n", message)[0].removesuffix("."), HEADLINE_MAX)


def skipped_milestones(milestones: Sequence[str], stuck: Report) -> str:
    """Return a line for each milestone that was not checked because the program hung during `stuck`."""
    reason = f"skipped, because your code does not return in {stuck.exercise}"
    return "\n".join(f"○ {milestone}: {reason}" for milestone in milestones)


def say(verdict: Verdict) -> str:
    """Format one verdict as text, with all its steps."""
    steps = [*_summary(verdict, BEFORE_STEPS), *_steps(verdict, None), *_summary(verdict, AFTER_STEPS)]
    return "\n".join(
        map(str, [*_head(verdict), *_replica_lines(verdict.counterexample), *steps, *_advice(verdict)])
    )


def _marked(warnings: Iterable[str]) -> list[Row]:
    return [Line(f"! {warning}") for warning in warnings]


def _with_repeats(verdicts: Iterable[Verdict]) -> Iterator[tuple[Verdict, bool]]:
    """Yield each verdict, and whether an earlier one has the same exception or the same failure message."""
    seen: set[str] = set()
    for verdict in verdicts:
        failure = origin(verdict.what) or (verdict.what if verdict.status == "failed" else "")
        yield verdict, bool(failure) and failure in seen
        seen.add(failure)


def _title(verdict: Verdict) -> str:
    return f"{MARKS[verdict.status]} {name_of(verdict.check.exercise)}: {broken_rule(verdict)}"


def _passed(verdict: Verdict) -> Row:
    """Return the row for a passed check. Its evidence (what was tested) is collapsed if it is too long."""
    title, evidence, not_shown = _title(verdict), verdict.evidence, verdict.check.not_shown
    if evidence and len(title) + len(evidence) + 3 <= PASSED_MAX:
        title, evidence = f"{title} · {evidence}", ""
    elif outcomes := [text for outcome, text in COVERAGE.items() if outcome in verdict.outcomes]:
        title = f"{title} · {'; '.join(outcomes)}"
    details = tuple(filter(None, [evidence, not_shown and f"This check does not show: {not_shown}"]))
    return Folded(title, details) if details else Line(title)


def _summary(verdict: Verdict, labels: tuple[str, ...]) -> Iterator[Row]:
    rows = verdict.counterexample.summary if verdict.counterexample else []
    yield from (Field(label, text, label in (FAULTS, FINAL_STATE)) for label, text in rows if label in labels)


def _replica_lines(found: Counterexample | None, *, brief: bool = False) -> Iterator[Row]:
    """Yield the text form of the replica comparison. `brief` leaves more lines for a long excerpt."""
    if found and found.replicas and (essentials := found.replicas.essentials()):
        yield from (Line(f"  {line}") for line in essentials.text(brief=brief).splitlines())


def _head(verdict: Verdict, *, is_first: bool = True, whole: bool = False) -> Iterator[Row]:
    check = verdict.check
    if verdict.status in NOT_STARTED:
        yield Line(f"{_title(verdict)}: {verdict.what}")
        return
    yield Line(_title(verdict))
    if verdict.status == "passed":
        known = verdict.evidence, check.not_shown and f"This check does not show: {check.not_shown}"
        yield from (Line(line, 2) for line in known if line)
        return
    what = verdict.what if whole else cut(verdict.what, WHAT_MAX)
    yield Field("what happened", what, whole="" if what == verdict.what else cut(verdict.what, 50 * WHAT_MAX))
    if is_first and (source := reference(verdict)):
        yield Field("reference", source)


def _steps(verdict: Verdict, last: int | None) -> Iterator[Row]:
    if verdict.counterexample is not None:
        yield Steps(verdict.counterexample, last)


def _advice(verdict: Verdict, *, is_first: bool = True) -> Iterator[Row]:
    """Yield the advice on where to look, and the ``replay`` and ``debug`` commands.

    The advice is omitted after the first failure, because later failures usually have the same cause.
    """
    check = verdict.check
    if is_first and verdict.status not in ("passed", *NOT_STARTED) and (advice := look_at(verdict)):
        yield Field("look at", advice)
    if verdict.counterexample is not None:
        yield Field("replay", f'replay("{check.exercise}", "{verdict.counterexample.name}")')
        if is_first and check.runtime == "simulation":
            yield Field("debug", f'debug("{check.exercise}", "{verdict.counterexample.name}")')
