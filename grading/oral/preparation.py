"""Search one submission for changes, and describe the result as plain JSON that can be saved and resumed."""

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
from grading.oral.candidates import DiffLine
from grading.oral.contrast import Contrast
from grading.oral.runs import Budget, Outcome, OutOfTime
from grading.oral.search import SEARCH_SHARE, WANTED, Finding, Search
from grading.oral.story import Row
from grading.untrusted import sandbox
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import judging
from labkit.loading.bundle import Bundle
from labkit.nodes.formatting import cut
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError
from labkit.state.text import brief

PROBLEM_MAX = 200


class ChangeQuestion(TypedDict):
    """A change and its answer. `invariant` is "" if only the failure message names the property.

    `harm` is the kind of harm that a client saw, or "". `rows` lead from the decisive step to the failure;
    see ``Cause`` for `contrast` and the three fields after it. `is_about_history` is true if the check's own
    verdict was already about the clients' results.
    """

    place: str
    function: str
    kind: str
    diff: list[DiffLine]
    invariant: str
    milestone: str
    check: CheckResult
    harm: str
    harm_text: str
    rows: list[Row]
    rows_min: int
    contrast: Contrast
    values: list[str]
    is_first: bool
    is_decisive: bool
    violates_at_once: bool
    is_about_history: bool
    report: str
    """The check's message without its remarks, which could suggest a wrong cause."""


class Prepared(TypedDict):
    """The result of a search. `shortfall` says why there are too few changes, if so."""

    inputs: str
    changes: list[ChangeQuestion]
    shortfall: str
    tried: int
    events: int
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
    avoided: tuple[tuple[str, str], ...] = ()
    """The lines that earlier attempts changed, each with the name of its function."""


@dataclass
class Preparer:
    """The state of a process that prepares questions. `private` paths are hidden from submitted code."""

    root: Path
    lab_id: str
    bank: Bank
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
        lab, wanted = self._lab, (self._lab.public & {*task.passed_checks}) - {*self.bank.skipped_checks}
        checks = sorted((one for one in lab.checks if one.name in wanted), key=lambda one: one.exercise)
        if not checks:
            cause = f" (the first one reports: {cut(' '.join(task.problem.split()), PROBLEM_MAX)})"
            shortfall = "the program passes no public check that could reveal a change" + cause * bool(
                task.problem
            )
            return Prepared(
                inputs=task.inputs, changes=[], shortfall=shortfall, tried=0, events=0, sources=[]
            )
        submission = read_submission(task.location, lab, self.settings.timezone)
        if answers_digest(submission) != task.digest:
            raise CourseError("the submitted code differs from the code that was graded. Run grade again.")
        program = work_of(submission, lab).program(checks[-1].exercise)
        seed = partial(self.settings.seed, "oral", lab.id, submission.student, *attempt_names(task.attempt))
        with judging(lab, "sandbox", self.settings.limits) as judge:
            bank = self.bank
            search = Search(
                judge, program, checks, seed, Budget(bank.budget), bank.synonyms, bank.clients, task.avoided
            )
            return searched(search, task.inputs)


def attempt_names(attempt: int) -> tuple[str, ...]:
    """Return what distinguishes an attempt's seeds and files from those of the first attempt."""
    return (f"attempt-{attempt}",) if attempt > 1 else ()


def searched(search: Search, inputs: str) -> Prepared:
    """Run a search, and describe its result."""
    try:
        search.run()
        shortfall = _shortfall(search)
    except OutOfTime:
        shortfall = "the search reached the CPU time limit for a submission"
    found = sorted(search.found, key=lambda one: one.failure.outcome.scenario.check.exercise)
    return Prepared(
        inputs=inputs,
        changes=list(map(_question, found)),
        shortfall=shortfall,
        tried=len(search.tried),
        events=search.budget.spent,
        sources=_sources(search.program),
    )


def _sources(program: Bundle) -> list[tuple[str, str]]:
    """Return the program's cells and files, without the lines that the kit adds to mark its classes."""
    sources = []
    for section in (*program.sections, *program.modules):
        lines = ("" if re.search(r"\b_labkit\b", line) else line for line in section.source.split("\n"))
        if text := "\n".join(lines).rstrip():
            sources.append((section.name, text))
    return sources


def _shortfall(search: Search) -> str:
    if len(search.found) == WANTED:
        return ""
    tried = counted(len(search.tried), "candidate")
    if search.budget.spent > SEARCH_SHARE * search.budget.events:
        return f"the search used up its budget after {tried}"
    return f"the search tried {tried}, and the checks that the program passes exercise no others"


def _question(finding: Finding) -> ChangeQuestion:
    failure, cause, story = finding.failure, finding.cause, finding.story
    candidate, check, harm = failure.candidate, failure.outcome.scenario.check, cause.run.harm
    violation = failure.outcome.violation
    return ChangeQuestion(
        place=candidate.section.name,
        function=candidate.mutant.function,
        kind=candidate.mutant.kind,
        diff=candidate.diff(),
        invariant=violation.rule if violation and violation.rule != check.title else "",
        milestone=check.exercise,
        check=_check_result(finding),
        harm=harm.kind if harm else "",
        harm_text=" ".join(filter(None, [harm.text, story.final_state(), story.cluster()])) if harm else "",
        rows=story.rows(),
        rows_min=story.rows_min,
        contrast=cause.contrast,
        values=cause.values,
        is_first=cause.place == cause.first_place,
        is_decisive=cause.is_decisive,
        violates_at_once=story.violates_at_once,
        is_about_history=violation is not None and not violation.at and violation.rule != check.title,
        report=_report(failure.outcome),
    )


def _report(outcome: Outcome) -> str:
    if outcome.violation:
        return outcome.violation.claim
    return outcome.verdict.what if outcome.verdict else ""


def _check_result(finding: Finding) -> CheckResult:
    """Describe the check's failure. Its counterexample shows the chosen steps, and replays the scenario."""
    outcome = finding.failure.outcome
    check, what = outcome.scenario.check, outcome.verdict.what if outcome.verdict else ""
    result: CheckResult = {
        "name": check.name, "title": check.title, "public": True, "status": "failed",
        "what": what, "source": check.source, "points": 0.0, "max": 0.0,
    }  # fmt: skip
    if (replay := outcome.scenario.as_replay()) is None:
        return result
    example = replace(
        replay,
        rule=outcome.violation.rule if outcome.violation else check.title,
        what=what,
        steps=finding.story.formatted_steps(),
        events=len(finding.cause.run.calls),
        setup={"name": check.name, "broke": False, **replay.setup},  # the last step is not the violation
    )
    result["counterexample"] = example.encoded()
    result["messages"] = [brief(one) for one in messages_of(example)]
    result["file"] = f"{example.name}.json"
    result["replay"] = f'replay("{check.exercise}", file="{example.name}.json")'
    return result
