"""Turn a change to a student's program into an oral exam question with its answer, as plain JSON.

A *change* is a small edit that makes the student's program fail, such as a removed save. The question shows
its diff. The answer names the violated invariant, the harm ("a lost write"), and the *decisive* step: the
handler call in which the change causes the failure.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TypedDict

from grading.classroom.explanation import messages_of
from grading.classroom.record import CheckResult
from grading.oral.contrast import Contrast
from grading.oral.findings import Finding
from grading.oral.runs import ScenarioResult
from grading.oral.source_diff import DiffLine
from grading.oral.story_rows import TimelineRow
from labkit.state.text import brief


class ChangeQuestion(TypedDict):
    """A change and its answer."""

    # The change
    place: str
    """The name of the changed cell or file."""
    function: str
    kind: str
    """The kind of change, a value of ``mutants.MutationKind``."""
    diff: list[DiffLine]

    # The failure
    invariant: str
    """The violated invariant, or "" if only the failure message names the property."""
    milestone: str
    """The stage of the project that `check` tests. A ``Check`` calls it its ``exercise``."""
    check: CheckResult
    """The check that the changed program fails."""
    harm: str
    """The kind of harm that a client saw, such as "a lost write", or ""."""
    harm_text: str
    rows: list[TimelineRow]
    """The events that lead from the decisive step to the failure."""
    rows_min: int
    """The number of rows that must be printed."""
    is_about_history: bool
    """Whether `invariant` is about the clients' results as a whole, as linearizability is."""
    report: str
    """The check's failure message, without its hints about the cause, which could be wrong."""

    # The decisive step
    contrast: Contrast
    """The code's effects in the decisive step, with and without the change."""
    values: list[str]
    """The values that the changed code reads in that step."""
    is_first: bool
    """Whether the change first takes effect in that step."""
    is_decisive: bool
    """Whether the blame is confirmed: with the change off from there on, the run has no failure at all."""
    violates_at_once: bool
    """Whether that step itself violates the invariant."""


def question_about(finding: Finding) -> ChangeQuestion:
    """Convert a finding to the form that is saved and printed."""
    failure = finding.failure
    cause = finding.cause
    decisive_index = cause.place
    story = finding.story  # the events that were chosen to explain the failure
    candidate = failure.candidate
    check = failure.outcome.scenario.check
    harm = cause.run.harm
    violation = failure.outcome.violation
    # A scenario's own assertion has no name, so its violation carries the check's title.
    named_violation = violation if violation and violation.rule != check.title else None
    # ``at`` is the violating event's index in the trace, or 0 if no single event is the violation.
    is_about_history = named_violation is not None and not named_violation.at
    return ChangeQuestion(
        place=candidate.section.name,
        function=candidate.mutant.function,
        kind=candidate.mutant.kind,
        diff=candidate.diff(),
        invariant=named_violation.rule if named_violation else "",
        milestone=check.exercise,
        check=_check_result(finding),
        harm=harm.kind if harm else "",
        harm_text=_harm_text(finding),
        rows=story.rows(),
        rows_min=story.rows_min,
        contrast=cause.contrast,
        values=cause.values,
        is_first=decisive_index == cause.first_affected_index,
        is_decisive=cause.is_decisive,
        violates_at_once=story.violates_at_once,
        is_about_history=is_about_history,
        report=_report(failure.outcome),
    )


def _harm_text(finding: Finding) -> str:
    harm = finding.cause.run.harm
    if harm is None:
        return ""
    sentences = [harm.text, finding.story.describe_final_state(), finding.story.describe_servers()]
    return " ".join(sentence for sentence in sentences if sentence)


def _report(outcome: ScenarioResult) -> str:
    if outcome.violation:
        return outcome.violation.claim  # the message's first line, without the hints
    return outcome.verdict.what if outcome.verdict else ""


def _check_result(finding: Finding) -> CheckResult:
    """Describe the check's failure. Its counterexample shows the chosen steps, and replays the scenario."""
    outcome = finding.failure.outcome
    check = outcome.scenario.check
    explanation = outcome.verdict.what if outcome.verdict else ""
    result: CheckResult = {
        "name": check.name,
        "title": check.title,
        "public": True,
        "status": "failed",
        "what": explanation,
        "source": check.source,
        "points": 0.0,
        "max": 0.0,
    }
    replay = outcome.scenario.as_replay()
    if replay is None:
        return result

    counterexample = replace(
        replay,
        rule=outcome.violation.rule if outcome.violation else check.title,
        what=explanation,
        steps=finding.story.formatted_steps(),
        events=len(finding.cause.run.calls),
        setup={"name": check.name, "broke": False, **replay.setup},  # the last step is not the violation
    )
    result["counterexample"] = counterexample.encoded()
    result["messages"] = [brief(message) for message in messages_of(counterexample)]
    result["file"] = f"{counterexample.name}.json"
    result["replay"] = f'replay("{check.exercise}", file="{counterexample.name}.json")'
    return result
