"""Prepare one student's oral check: search the submission for changes, and return them as JSON values."""

import re
import sys
import traceback
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path
from typing import NamedTuple, TypedDict

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.grade import answers_digest, work_of
from grading.classroom.reading import fingerprints
from grading.classroom.reading.submissions import Location, read_submission
from grading.content.course import CourseLab, open_lab
from grading.oral.change_question import ChangeQuestion, question_about
from grading.oral.changes.bank import Bank
from grading.oral.changes.candidates import FunctionLine
from grading.oral.changes.metering import SearchTimeout
from grading.oral.changes.runs import EventBudget
from grading.oral.search import WANTED, MutantSearch
from grading.untrusted import sandbox
from grading.untrusted.channel import HostFailed
from grading.untrusted.judge import judging
from labkit.loading.bundle import Bundle
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError
from labkit.support.state.text import cut
from labkit.testing.verdicts.check_types import Check

PROBLEM_MAX = 200
"""The most characters to quote from the message of a failed check."""


class Prepared(TypedDict):
    """The result of a search. `shortfall` says why there are too few changes, if so."""

    inputs: str
    """A copy of ``Task.cache_key``, which tells whether a saved result is still valid."""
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
    """A graded submission to search."""

    location: Location
    digest: str
    """Identifies the graded code."""
    files_digest: str
    """Identifies the graded files. Unlike `digest`, it survives a change of the lab's setup cell."""
    passed_checks: tuple[str, ...]
    problem: str
    """The message of the first public check that did not pass."""
    cache_key: str
    """A digest of everything that affects the search."""
    attempt: int = 1
    avoided: tuple[FunctionLine, ...] = ()
    """The lines that earlier attempts changed, each with the name of its function."""


class SearchFailure(NamedTuple):
    """The reason why a submission could not be searched."""

    reason: str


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

    def prepare(self, task: Task) -> tuple[Task, Prepared | SearchFailure]:
        """Return the task with its result, or with an error message so that the other tasks can continue."""
        try:
            with sandbox.hiding(*self.private):
                return task, self._prepared(task)
        except CourseError as error:
            return task, SearchFailure(str(error))
        except (Exception, HostFailed) as error:
            traceback.print_exc(file=sys.stderr)
            return task, SearchFailure(f"the grader failed ({error!r}). Run the command again to retry.")

    def _prepared(self, task: Task) -> Prepared:
        lab = self._lab
        bank = self.bank
        checks = self._usable_checks(task)
        if not checks:
            return _without_checks(task)

        submission = read_submission(task.location, lab, self.settings.timezone)
        files_digest = fingerprints.of_files(task.location.folder, task.location.assignment)
        if files_digest != task.files_digest and answers_digest(submission) != task.digest:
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
            return run_search(search, task.cache_key)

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
    return Prepared(inputs=task.cache_key, changes=[], shortfall=shortfall, tried=0, events=0, sources=[])


def attempt_names(attempt: int) -> tuple[str, ...]:
    """Return the extra part of a repeated check's seeds and paths: ("attempt-2",), or () for the first."""
    return (f"attempt-{attempt}",) if attempt > 1 else ()


def run_search(search: MutantSearch, cache_key: str) -> Prepared:
    """Run a search, and describe its result."""
    try:
        search.run()
        shortfall = _shortfall(search)
    except SearchTimeout:
        shortfall = "the search reached the CPU time limit for a submission"
    findings = sorted(search.found, key=lambda finding: finding.failure.outcome.scenario.check.exercise)
    return Prepared(
        inputs=cache_key,
        changes=list(map(question_about, findings)),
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
