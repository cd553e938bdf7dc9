"""Turn a change to a student's program into an oral exam question with its answer, as plain JSON.

The question shows the change's diff. The answer names the violated invariant, the harm ("a lost write"), and
the decisive step.

The input is a ``Finding``::

    finding.failure.candidate    the change
    finding.failure.outcome      the result of the scenario that the change breaks
    finding.cause                the decisive step, and the run that contains it
    finding.story                the steps and faults that were chosen to explain the failure
"""

from dataclasses import replace
from typing import TypedDict

from grading.classroom.records.record import CheckResult
from grading.classroom.records.stored_counterexamples import messages_of
from grading.oral.changes.runs import ScenarioResult
from grading.oral.changes.source_diff import DiffLine
from grading.oral.explaining.contrast import Contrast
from grading.oral.explaining.story_rows import TimelineRow
from grading.oral.findings import Finding
from labkit.support.state.text import brief


class ChangeQuestion(TypedDict):
    """A change and its answer."""

    # The change
    place: str
    """The name of the changed cell or file."""
    function: str
    """The name of the changed function."""
    kind: str
    """The kind of change, a value of ``mutants.MutationKind``."""
    diff: list[DiffLine]

    # The failure
    invariant: str
    """The violated invariant, or "" if only the failure message names the property."""
    milestone: str
    """The id of the project's exercise that `check` belongs to."""
    check: CheckResult
    """The check that the changed program fails."""
    harm: str
    """The kind of harm that a client saw, such as "a lost write", or ""."""
    harm_text: str
    """That harm in full sentences, or "" if no client saw any."""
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
    """Whether a rerun confirms that step: it passes if the original code takes over from that step on."""
    violates_at_once: bool
    """Whether that step itself violates the invariant."""


def question_about(finding: Finding) -> ChangeQuestion:
    """Convert a finding to the form that is saved and printed."""
    failure = finding.failure
    decisive_step = finding.cause
    decisive_index = decisive_step.place  # among the run's handler calls
    story = finding.story
    change = failure.candidate
    check = failure.outcome.scenario.check
    harm = decisive_step.run.harm
    violation = failure.outcome.violation
    # ``rule`` is the invariant's name. For a plain assertion in a scenario, it is only the check's title.
    named_violation = violation if violation and violation.rule != check.title else None
    # ``at`` is the violating event's index in the trace, or 0 if no single event is the violation.
    is_about_history = named_violation is not None and not named_violation.at
    return ChangeQuestion(
        place=change.section.name,
        function=change.mutant.function,
        kind=change.mutant.kind,
        diff=change.diff(),
        invariant=named_violation.rule if named_violation else "",
        milestone=check.exercise,
        check=_check_result(finding),
        harm=harm.kind if harm else "",
        harm_text=_harm_text(finding),
        rows=story.rows(),
        rows_min=story.rows_min,
        contrast=decisive_step.contrast,
        values=decisive_step.values,
        is_first=decisive_index == decisive_step.first_affected_index,
        is_decisive=decisive_step.is_decisive,
        violates_at_once=story.violates_at_once,
        is_about_history=is_about_history,
        report=_failure_message(failure.outcome),
    )


def _harm_text(finding: Finding) -> str:
    harm = finding.cause.run.harm
    if harm is None:
        return ""
    sentences = [harm.text, finding.story.describe_final_state(), finding.story.describe_servers()]
    return " ".join(sentence for sentence in sentences if sentence)


def _failure_message(outcome: ScenarioResult) -> str:
    if outcome.violation:
        return outcome.violation.claim  # the message's first line, without the hints
    return outcome.verdict.what if outcome.verdict else ""


def _check_result(finding: Finding) -> CheckResult:
    """Describe the failure in the format of a graded check, but without points.

    If the scenario can be replayed, include a counterexample that displays the story's steps.
    """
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
        # With "broke" false, a diagram does not mark the last step as the violation.
        setup={"name": check.name, "broke": False, **replay.setup},
    )
    result["counterexample"] = counterexample.encoded()
    result["messages"] = [brief(message) for message in messages_of(counterexample)]
    result["file"] = f"{counterexample.name}.json"
    result["replay"] = f'replay("{check.exercise}", file="{counterexample.name}.json")'
    return result
