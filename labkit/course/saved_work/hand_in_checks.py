"""Run the public checks on the notebooks of a submission, for ``hand_in()``.

Each question gets one line::

    ✓ 9.1
    ◐ 9.2: correct so far
    ✗ 9.3: fails 1 of 4 checks
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import nullcontext, redirect_stdout
from io import StringIO
from textwrap import indent
from typing import Any, NamedTuple

from labkit.course.checking import workers
from labkit.course.checking.runner import every_check
from labkit.course.program import progress_file
from labkit.course.program.hand_in_file import Results
from labkit.course.program.notebook_program import should_fail_by_question
from labkit.course.saved_work.hand_in_notebooks import LabNotebooks
from labkit.course.saved_work.notebook_file import NotebookFile
from labkit.course.saved_work.saved import SavedNotebook
from labkit.course.study.home_page import update_after_check
from labkit.loading.renamed import with_current_imports
from labkit.nodes.plain_data.plain_text import counted
from labkit.testing.display.report import Report, skipped_milestones
from labkit.testing.verdicts.causes import main_cause


class _CheckedQuestion(NamedTuple):
    """The outcome of one question's checks."""

    file: NotebookFile
    question: str
    report: Report
    should_fail: bool
    """Whether the question checks a system that is wrong on purpose."""

    @property
    def counts_as_pass(self) -> bool:
        return self.report.has_failed if self.should_fail else self.report.passed

    @property
    def statuses(self) -> dict[str, str]:
        return {verdict.check.name: verdict.status for verdict in self.report.verdicts}

    @property
    def line(self) -> str:
        if not self.counts_as_pass:
            return _failure_line(self.report)
        return f"✓ {self.question}" if self.should_fail else self.report.summary


class HandInChecker:
    """Checks the `submitted` files of a lab's `notebooks`, and prints one line for each question."""

    def __init__(self, notebooks: LabNotebooks, submitted: Sequence[NotebookFile], budget: str) -> None:
        self._lab = notebooks.lab
        self._notebooks = notebooks
        self._submitted = submitted
        self._budget = budget
        self._checked: list[_CheckedQuestion] = []
        self.warnings: list[str] = []
        """The warnings that have been printed so far."""

    @property
    def passed(self) -> int:
        """The number of questions that have passed so far."""
        return sum(checked.counts_as_pass for checked in self._checked)

    @property
    def provisional(self) -> int:
        """The number of questions that are only correct so far."""
        return sum(checked.report.is_provisional for checked in self._checked)

    @property
    def has_finished_notebooks(self) -> bool:
        """Whether the lab is finished up to the last notebook that the student has started."""
        names = list(self._notebooks.questions)
        started = list(filter(self._is_started, names))
        required = names[: names.index(started[-1]) + 1] if started else names
        finished = {one.question for one in self._checked if one.counts_as_pass or one.report.is_deferred}
        return all(finished.issuperset(self._notebooks.graded(name)) for name in required)

    def _is_started(self, name: str) -> bool:
        file = next((file for file in self._submitted if file.name == name), None)
        if file is None:
            return (self._notebooks.folder / name).exists()  # it cannot be read
        checked = (one for one in self._checked if one.file is file and not one.should_fail)
        return any(file.answers or one.report.has_failed for one in checked)

    @property
    def results(self) -> Mapping[str, Results]:
        """The results so far, such as ``{"09a.ipynb": {"9.1": {"one_leader": "passed"}}}``."""
        return {file.name: self._results_of(file) for file in self._submitted}

    def _results_of(self, file: NotebookFile) -> Results:
        return {checked.question: checked.statuses for checked in self._checked if checked.file is file}

    def run(self) -> None:
        """Check each required notebook, and print its results and warnings."""
        for file in self._submitted:
            print(self._heading(file.name), flush=True)
            if file.name in self._notebooks.settings.optional:
                continue
            notebooks = [other.cells for other in self._submitted]
            notebook = SavedNotebook(self._lab, file.cells, notebooks, file.program)
            milestones = dict.fromkeys(self._notebooks.graded(file.name), ())
            with workers.shared(milestones, stops_at_failure=False) if file.program else nullcontext():
                warnings = self._check_notebook(file, notebook)
            print_warnings(warnings)
            self.warnings.extend(dict.fromkeys(warnings))

    def _heading(self, name: str) -> str:
        """Return the heading of a notebook's results, which says if questions are not graded."""
        if name in self._notebooks.settings.optional:
            return f"{name} (optional, so not checked or graded)"
        if not self._notebooks.questions[name]:
            return f"{name} (nothing to check)"
        graded = self._notebooks.graded(name)
        ungraded = [question for question in self._notebooks.questions[name] if question not in graded]
        if ungraded:
            return f"{name} (worth 0 points, so not checked: {', '.join(ungraded)})"
        return name

    def _check_notebook(self, file: NotebookFile, notebook: SavedNotebook) -> list[str]:
        """Check the graded questions of one notebook, and return the warnings."""
        questions = self._notebooks.graded(file.name)
        should_fail = should_fail_by_question(file.cells)
        stored_answers = progress_file.kept(self._lab)["answers"]
        is_project = bool(file.program)
        warnings = [file.program.problem] if file.program and file.program.problem else []

        for index, question in enumerate(questions):
            with redirect_stdout(StringIO()):  # discard the output of the student's code
                report = notebook.report(question, self._budget, every_check)
            checked = _CheckedQuestion(file, question, report, should_fail.get(question, False))
            self._checked.append(checked)
            notebook.record_progress(report, should_fail=checked.should_fail)
            print(f"  {checked.line}", flush=True)
            warnings += _question_warnings(checked, stored_answers)

            remaining = questions[index + 1 :]
            if report.never_returned and is_project and remaining:  # milestones share the hanging program
                print(indent(skipped_milestones(remaining, report), "  "))
                warnings.append("The skipped milestones are in the file, and the grader will check them.")
                break
        return warnings

    def update_home_page(self) -> None:
        """Show the results so far on the home page, which continues at the first failure or the last pass."""
        passed = [
            checked.question
            for checked in self._checked
            if checked.counts_as_pass or checked.report.is_correct
        ]
        failed = [
            checked.question
            for checked in self._checked
            if checked.report.has_failed and not checked.should_fail
        ]
        if candidates := failed or passed[-1:] or [checked.question for checked in self._checked]:
            update_after_check(self._lab, candidates[0])


def print_warnings(warnings: Iterable[str]) -> None:
    """Print each distinct warning once."""
    for warning in dict.fromkeys(warnings):
        print(f"! {warning}")


def _question_warnings(checked: _CheckedQuestion, stored_answers: Mapping[str, Any]) -> list[str]:
    """Return the report's warnings, and one more if labkit has stored a different answer that passed."""
    file = checked.file
    question = checked.question
    warnings = list(checked.report.warnings)
    is_project = bool(file.program)
    if checked.counts_as_pass or checked.report.is_correct or is_project or question not in stored_answers:
        return warnings
    if stored_answers[question]["source"].strip() != with_current_imports(file.answers.get(question, "")):
        warnings.append(f"{file.path.name} has another answer to {question} than the one that passed.")
    return warnings


def _failure_line(report: Report) -> str:
    """Say in one line why a question does not count as passed."""
    if report.is_provisional:
        return report.summary
    failed = [verdict for verdict in report.verdicts if not verdict.passed]
    if not failed:
        return f"○ {report.exercise}: passes, but it should fail"
    is_not_started = all(verdict.status in ("unwritten", "waits") for verdict in failed)
    if is_not_started:
        return f"○ {report.exercise}: {failed[0].what}"
    if report.never_returned:
        skipped = f", so {counted(report.left, 'more check')} did not run" if report.left else ""
        return f"✗ {report.exercise}: your code does not return{skipped}"
    for verdict in failed:
        if cause := main_cause(verdict):  # the problem is in the use of Python, and not in the protocol
            first_line = verdict.causes[cause].splitlines()[0]
            return f"✗ {report.exercise}: {first_line}"
    return f"✗ {report.exercise}: fails {len(failed)} of {counted(len(report.verdicts), 'check')}"
