"""Search one submission for changes, and describe the result as plain JSON that can be saved and resumed.

A *change* is a small edit that makes the student's program fail. An oral check asks the student how. The
*decisive* step is the handler call in which the change causes that failure.
"""

from __future__ import annotations

import re
import sys
import traceback
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from typing import TypedDict

from grading.classroom.explanation import messages_of
from grading.classroom.grade import answers_digest, work_of
from grading.classroom.record import CheckResult
from grading.classroom.settings import Settings
from grading.classroom.submissions import Location, read_submission
from grading.content.course import CourseLab, open_lab
from grading.oral.bank import Bank
from grading.oral.candidates import DiffLine, FunctionLine
from grading.oral.effect_contrast import Contrast
from grading.oral.metering import SearchTimeout
from grading.oral.runs import EventBudget, ScenarioResult
from grading.oral.search import WANTED, Finding, MutantSearch
from grading.oral.story import TimelineRow
from grading.untrusted import sandbox
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import judging
from labkit.judging.verdict import Check
from labkit.loading.bundle import Bundle
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError
from labkit.state.text import brief, cut

PROBLEM_MAX = 200
"""The most characters to quote from the message of a failed check."""


class ChangeQuestion(TypedDict):
    """A change and its answer."""

    place: str
    """The name of the changed cell or file."""
    function: str
    kind: str
    """The kind of change, a value of ``mutants.MutationKind``."""
    diff: list[DiffLine]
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
    contrast: Contrast
    """What the code does in the decisive step, with and without the change."""
    values: list[str]
    """The values that the changed code reads in that step."""
    is_first: bool
    """Whether the change first takes effect in that step."""
    is_decisive: bool
    """Whether the run passes if the change is switched off from that step on."""
    violates_at_once: bool
    """Whether that step itself violates the invariant."""
    is_about_history: bool
    """Whether the check's own verdict was already about the clients' results."""
    report: str
    """The check's message without its remarks, which could suggest a wrong cause."""


class Prepared(TypedDict):
    """The result of a search. `shortfall` says why there are too few changes, if so."""

    inputs: str
    """A copy of ``Task.inputs``, which tells whether a saved result is still valid."""
    changes: list[ChangeQuestion]
    shortfall: str
    tried: int
    """The number of changes that were run."""
    events: int
    """The cost of the search, in simulated events."""
    sources: list[tuple[str, str]]
    """The name and the text of each of the program's cells or files."""


@dataclass(frozen=True, slots=True)
class Task:
    """A graded submission. `digest` identifies its code, and `inputs` everything that affects the search."""

    location: Location
    digest: str
    passed_checks: tuple[str, ...]
    problem: str
    """The message of the first public check that did not pass."""
    inputs: str
    attempt: int = 1
    avoided: tuple[FunctionLine, ...] = ()
    """The lines that earlier attempts changed, each with the name of its function."""


@dataclass
class Preparer:
    """The state of a process that prepares questions. `private` paths are hidden from submitted code."""

    root: Path
    lab_id: str
    bank: Bank
    """The project's ``oral.toml``, which has the settings for the search."""
    settings: Settings
    private: tuple[Path, ...]

    @cached_property
    def _lab(self) -> CourseLab:
        return open_lab(self.lab_id, self.root)

    def prepare(self, task: Task) -> tuple[Task, Prepared | str]:
        """Return the task with its result, or with an error message so that the other tasks can continue."""
        try:
            with sandbox.hiding(*self.private):
                return task, self._prepared(task)
        except CourseError as error:
            return task, str(error)
        except (Exception, HostFailed) as error:
            traceback.print_exc(file=sys.stderr)
            return task, f"the grader failed ({error!r}). Run the command again to retry."

    def _prepared(self, task: Task) -> Prepared:
        lab = self._lab
        bank = self.bank
        checks = self._usable_checks(task)
        if not checks:
            return _without_checks(task)

        submission = read_submission(task.location, lab, self.settings.timezone)
        if answers_digest(submission) != task.digest:
            raise CourseError("the submitted code differs from the code that was graded. Run grade again.")
        last_milestone = checks[-1].exercise
        program = work_of(submission, lab).program(last_milestone)

        seed = partial(self.settings.seed, "oral", lab.id, submission.student, *attempt_names(task.attempt))
        with judging(lab, "sandbox", self.settings.limits) as judge:
            search = MutantSearch(
                judge,
                program,
                checks,
                seed,
                EventBudget(bank.budget),
                bank.synonyms,
                bank.clients,
                task.avoided,
            )
            return run_search(search, task.inputs)

    def _usable_checks(self, task: Task) -> list[Check]:
        """Return the public checks that the program passed and the bank does not skip, by milestone."""
        names = (self._lab.public & set(task.passed_checks)) - set(self.bank.skipped_checks)
        checks = [check for check in self._lab.checks if check.name in names]
        return sorted(checks, key=lambda check: check.exercise)


def _without_checks(task: Task) -> Prepared:
    shortfall = "the program passes no public check that could reveal a change"
    if task.problem:
        single_line = " ".join(task.problem.split())
        shortfall += f" (the first one reports: {cut(single_line, PROBLEM_MAX)})"
    return Prepared(inputs=task.inputs, changes=[], shortfall=shortfall, tried=0, events=0, sources=[])


def attempt_names(attempt: int) -> tuple[str, ...]:
    """Return the extra part of a repeated check's seeds and paths: ("attempt-2",), or () for the first."""
    return (f"attempt-{attempt}",) if attempt > 1 else ()


def run_search(search: MutantSearch, inputs: str) -> Prepared:
    """Run a search, and describe its result."""
    try:
        search.run()
        shortfall = _shortfall(search)
    except SearchTimeout:
        shortfall = "the search reached the CPU time limit for a submission"
    findings = sorted(search.found, key=lambda finding: finding.failure.outcome.scenario.check.exercise)
    return Prepared(
        inputs=inputs,
        changes=list(map(_question, findings)),
        shortfall=shortfall,
        tried=len(search.tried),
        events=search.budget.spent,
        sources=_sources(search.program),
    )


def _sources(program: Bundle) -> list[tuple[str, str]]:
    """Return the program's cells and files. Blank the lines that the kit adds, which use ``_labkit``."""
    sources = []
    for section in (*program.sections, *program.modules):
        lines = ("" if re.search(r"\b_labkit\b", line) else line for line in section.source.split("\n"))
        if text := "\n".join(lines).rstrip():
            sources.append((section.name, text))
    return sources


def _shortfall(search: MutantSearch) -> str:
    if len(search.found) == WANTED:
        return ""
    tried = counted(len(search.tried), "candidate")
    if search.is_out_of_budget:
        return f"the search used up its budget after {tried}"
    return f"the search tried {tried}, and the checks that the program passes exercise no others"


def _question(finding: Finding) -> ChangeQuestion:
    failure = finding.failure
    cause = finding.cause
    story = finding.story
    candidate = failure.candidate
    check = failure.outcome.scenario.check
    harm = cause.run.harm
    violation = failure.outcome.violation
    # A scenario's own assertion has no name, so its violation carries the check's title.
    named_violation = violation if violation and violation.rule != check.title else None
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
        is_first=cause.place == cause.first_place,
        is_decisive=cause.is_decisive,
        violates_at_once=story.violates_at_once,
        is_about_history=named_violation is not None and not named_violation.at,  # at no single event
        report=_report(failure.outcome),
    )


def _harm_text(finding: Finding) -> str:
    harm = finding.cause.run.harm
    if harm is None:
        return ""
    sentences = [harm.text, finding.story.final_state(), finding.story.cluster()]
    return " ".join(sentence for sentence in sentences if sentence)


def _report(outcome: ScenarioResult) -> str:
    if outcome.violation:
        return outcome.violation.claim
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
