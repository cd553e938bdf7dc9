"""Search one submission for changes, and describe the result as plain JSON that can be saved and resumed."""

from __future__ import annotations

import sys
import traceback
from dataclasses import dataclass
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
from grading.oral.runs import Budget, OutOfTime
from grading.oral.search import SEARCH_SHARE, WANTED, Finding, Search
from grading.untrusted import sandbox
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import judging
from labkit.nodes.formatting import cut
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError
from labkit.state.text import brief

OMITTED_AT_EACH_END = 2
PROBLEM_MAX = 200


class ChangeQuestion(TypedDict):
    """A change and its answer. `invariant` is "" if only the failure message names the property.

    The change takes effect in the counterexample's steps at `positions`, counted from 1. If the
    counterexample is an excerpt, it may skip `omitted_count` other such steps, and `omitted` describes
    the first and last few.
    """

    place: str
    function: str
    kind: str
    diff: list[DiffLine]
    invariant: str
    property: str
    milestone: str
    check: CheckResult
    positions: list[int]
    omitted: list[str]
    omitted_count: int


class Prepared(TypedDict):
    """The result of a search. `shortfall` says why there are too few changes, if so."""

    inputs: str
    changes: list[ChangeQuestion]
    shortfall: str
    tried: int
    events: int


@dataclass(frozen=True, slots=True)
class Task:
    """A graded submission. `digest` identifies its code, and `inputs` everything that affects the search."""

    location: Location
    digest: str
    passed_checks: tuple[str, ...]
    problem: str
    """The message of the first public check that did not pass."""
    inputs: str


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
            return Prepared(inputs=task.inputs, changes=[], shortfall=shortfall, tried=0, events=0)
        submission = read_submission(task.location, lab, self.settings.timezone)
        if answers_digest(submission) != task.digest:
            raise CourseError("the submitted code differs from the code that was graded. Run grade again.")
        program = work_of(submission, lab).program(checks[-1].exercise)
        seed, budget = (
            partial(self.settings.seed, "oral", lab.id, submission.student),
            Budget(self.bank.budget),
        )
        with judging(lab, "sandbox", self.settings.limits) as judge:
            search = Search(judge, program, checks, seed, budget, self.bank.synonyms)
            try:
                search.run()
                shortfall = _shortfall(search)
            except OutOfTime:
                shortfall = "the search reached the CPU time limit for a submission"
        found = sorted(search.found, key=lambda one: one.verdict.check.exercise)
        changes, tried = list(map(_question, found)), len(search.tried)
        return Prepared(
            inputs=task.inputs, changes=changes, shortfall=shortfall, tried=tried, events=budget.spent
        )


def _shortfall(search: Search) -> str:
    if len(search.found) == WANTED:
        return ""
    tried = counted(len(search.tried), "candidate")
    if search.budget.spent > SEARCH_SHARE * search.budget.events:
        return f"the search used up its budget after {tried}"
    return f"the search tried {tried}, and the checks that the program passes exercise no others"


def _question(finding: Finding) -> ChangeQuestion:
    candidate, check = finding.failure.candidate, finding.failure.outcome.scenario.check
    example = finding.counterexample
    file = f"{example.name}.json"
    result: CheckResult = {
        "name": check.name, "title": check.title, "public": True, "status": "failed",
        "what": finding.verdict.what, "source": check.source, "points": 0.0, "max": 0.0,
        "counterexample": example.encoded(), "messages": [brief(one) for one in messages_of(example)],
        "file": file, "replay": f'replay("{check.exercise}", file="{file}")',
    }  # fmt: skip
    lines = list(map(str, finding.omitted))
    if len(lines) > 2 * OMITTED_AT_EACH_END + 1:
        lines[OMITTED_AT_EACH_END:-OMITTED_AT_EACH_END] = ["…"]
    return ChangeQuestion(
        place=candidate.section.name,
        function=candidate.mutant.function,
        kind=candidate.mutant.kind,
        diff=candidate.diff(),
        invariant="" if example.rule == check.title else example.rule,
        property=finding.failure.property,
        milestone=check.exercise,
        check=result,
        positions=finding.positions,
        omitted=lines,
        omitted_count=len(finding.omitted),
    )
