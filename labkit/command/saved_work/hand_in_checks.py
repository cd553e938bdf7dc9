"""Run the public checks on the notebooks of a submission, for ``hand_in()``.

Each question gets one line::

    ✓ 9.1
    ✗ 9.2: fails 1 of 4 checks

The checks see only the code that the grader will have. On the student's machine, a notebook can depend on two
things that are not submitted:

- Local modules. A statement such as ``import my_helpers`` is replaced by ``pass``. Project labs are the
  exception, because their modules are handed in.
- Stored code. When an answer passes, labkit stores it with its helper functions, and a later notebook loads
  it with ``use_answers``. A helper that the student has since deleted from the notebooks is removed.

For example, an answer in notebook 09a passes, and is stored with its helper ``majority``. The student then
deletes the helper, but calls it in notebook 09b. That works at home, through the stored code, and fails in
the grader. ``as_graded`` removes the stored ``majority``, so that the hand-in's checks fail too.
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import nullcontext, redirect_stdout
from dataclasses import replace
from io import StringIO
from textwrap import indent
from typing import Any, NamedTuple

from labkit.command.saved_work.hand_in_notebooks import LabNotebooks
from labkit.command.saved_work.notebook_file import NotebookFile
from labkit.command.saved_work.saved import SavedNotebook, should_fail_by_question
from labkit.judging.verdicts.causes import main_cause
from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statements import parsed, rewritten
from labkit.loading.renamed import with_current_imports
from labkit.nodes.plain_data.plain_text import counted
from labkit.notebook.checking import workers
from labkit.notebook.checking.runner import every_check
from labkit.notebook.course.cell_answers import answered_in
from labkit.notebook.course.cell_kinds import Cell
from labkit.notebook.course.cells import is_in_program
from labkit.notebook.course.given_edits import clone_warnings
from labkit.notebook.course.lab_contents import Lab
from labkit.notebook.display.report import Report, skipped_milestones
from labkit.notebook.program import progress_file
from labkit.notebook.program.answer_copies import copy_warnings
from labkit.notebook.program.earlier_cells import with_earlier, with_unsaved_answers
from labkit.notebook.program.hand_in_file import Results
from labkit.notebook.program.projects.project import project_of
from labkit.notebook.program.python_versions.local_files import LOCAL_MODULE, local_imports
from labkit.notebook.study.home_page import update_after_check


class _CheckedQuestion(NamedTuple):
    """The outcome of one question's checks."""

    file: NotebookFile
    question: str
    report: Report
    should_fail: bool
    """Whether the question checks a system that is wrong on purpose."""

    @property
    def counts_as_pass(self) -> bool:
        return self.report.is_as_expected(should_fail=self.should_fail)

    @property
    def statuses(self) -> dict[str, str]:
        return {verdict.check.name: verdict.status for verdict in self.report.verdicts}

    @property
    def line(self) -> str:
        return f"✓ {self.question}" if self.counts_as_pass else _failure_line(self.report)


class HandInChecker:
    """Checks the `submitted` files of a lab's `notebooks`, and prints one line for each question."""

    def __init__(self, notebooks: LabNotebooks, submitted: Sequence[NotebookFile], budget: str) -> None:
        self._lab = notebooks.lab
        self._notebooks = notebooks
        self._submitted = submitted
        self._budget = budget
        self._edited_lab_warnings = list(clone_warnings(self._lab))
        """Warnings about edits to the code that the lab provides, if the student works in a Git clone."""
        self._checked: list[_CheckedQuestion] = []
        self.warnings: list[str] = []
        """The warnings that have been printed so far."""

    @property
    def passed(self) -> int:
        """The number of questions that have passed so far."""
        return sum(checked.counts_as_pass for checked in self._checked)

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
            notebook = as_graded(self._lab, self._submitted, file)
            milestones = dict.fromkeys(self._notebooks.graded(file.name), ())
            with workers.shared(milestones, stops_at_failure=False) if file.program else nullcontext():
                warnings = self._check_notebook(file, notebook)
            warnings += self._edited_lab_warnings
            warnings += notebook.portability_warnings()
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
        warnings = _program_warnings(self._lab, file)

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
        passed = [checked.question for checked in self._checked if checked.counts_as_pass]
        failed = [
            checked.question
            for checked in self._checked
            if checked.report.has_failed and not checked.should_fail
        ]
        if failed or passed:
            update_after_check(self._lab, failed[0] if failed else passed[-1])


def print_warnings(warnings: Iterable[str]) -> None:
    """Print each distinct warning once."""
    for warning in dict.fromkeys(warnings):
        print(f"! {warning}")


def _program_warnings(lab: Lab, file: NotebookFile) -> list[str]:
    warnings = [LOCAL_MODULE.format(module) for module in unavailable_imports(file)]
    project = project_of(lab)
    is_in_file = file.program and file.program.file_text
    if not is_in_file:
        warnings += copy_warnings(file.cells, project.classes if project else ())
    if file.program and file.program.problem:
        warnings.append(file.program.problem)
    return warnings


def _question_warnings(checked: _CheckedQuestion, stored_answers: Mapping[str, Any]) -> list[str]:
    """Return the report's warnings, and one more if labkit has stored a different answer that passed."""
    file = checked.file
    question = checked.question
    warnings = list(checked.report.warnings)
    is_project = bool(file.program)
    if checked.counts_as_pass or is_project or question not in stored_answers:
        return warnings
    if stored_answers[question]["source"].strip() != with_current_imports(file.answers.get(question, "")):
        warnings.append(f"A different answer to {question} passed earlier. Is {file.path.name} saved?")
    return warnings


def _failure_line(report: Report) -> str:
    """Say in one line why a question does not count as passed."""
    failed = [verdict for verdict in report.verdicts if not verdict.passed]
    if not failed:
        return f"○ {report.exercise}: passes, but it should fail"
    is_not_started = all(verdict.status in ("unwritten", "waits") for verdict in report.verdicts)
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


# -- Reducing a notebook to the code that the grader will have -------------------------------------


def as_graded(lab: Lab, submitted: Sequence[NotebookFile], file: NotebookFile) -> SavedNotebook:
    """Return `file` as the grader sees it: without local modules, and with the earlier notebooks' answers."""
    cells = _without_local_imports(file)
    earlier_notebooks = file.cells_before(submitted)

    def add_earlier_answers(own_cells: Sequence[Cell]) -> list[Cell]:
        unsubmitted_names = _undefined_names(own_cells, earlier_notebooks)
        with_stored_code = _add_stored_code(lab, own_cells, omitted_helpers=unsubmitted_names)
        # An answer that was never stored is taken from the earlier notebooks themselves.
        return with_unsaved_answers(earlier_notebooks, with_stored_code)

    return SavedNotebook(lab, cells, add_earlier_answers, file.program)


def unavailable_imports(file: NotebookFile) -> dict[str, list[ast.stmt]]:
    """Map each module that the grader will lack to the statements that import it."""
    if file.program:  # a project's modules are handed in
        return {}
    return local_imports(file.cells, file.path.parent)


def _without_local_imports(file: NotebookFile) -> list[Cell]:
    imports: set[ast.stmt] = set()
    for statements in unavailable_imports(file).values():
        imports.update(statements)
    return [_without_statements(cell, imports) for cell in file.cells]


def _undefined_names(own_cells: Sequence[Cell], earlier_notebooks: Sequence[Cell]) -> frozenset[str]:
    """Return the names that a notebook needs, but that neither it nor an earlier notebook defines."""
    program = [cell for cell in own_cells if is_in_program(cell)]
    needed_names = select(tuple(cell.source for cell in program)).needed
    return needed_names - _names_defined_in([*earlier_notebooks, *program])


def _add_stored_code(lab: Lab, own_cells: Sequence[Cell], omitted_helpers: frozenset[str]) -> list[Cell]:
    """Return a notebook's cells, plus the stored answers and helpers that ``use_answers`` loads."""
    cells = []
    for cell in with_earlier(own_cells, lab.root):
        is_stored_code = cell not in own_cells
        if is_stored_code and not answered_in(cell.source):
            cells.append(_without_definitions(cell, omitted_helpers))
        else:
            cells.append(cell)
    return cells


def _names_defined_in(cells: Iterable[Cell]) -> set[str]:
    names: set[str] = set()
    for cell in cells:
        for top_level in parsed(cell.source).statements:
            names |= top_level.defined_names
    return names


def _without_definitions(cell: Cell, names: frozenset[str]) -> Cell:
    """Return `cell` without the top-level statements that define any of `names`."""
    definitions = [
        top_level.statement for top_level in parsed(cell.source).statements if top_level.defined_names & names
    ]
    return _without_statements(cell, definitions)


def _without_statements(cell: Cell, statements: Collection[ast.stmt]) -> Cell:
    """Return `cell` with each of `statements` replaced by ``pass``.

    Statements are compared by identity, which works because ``parsed`` caches its syntax trees.
    """
    replacements = {}
    if statements:
        for top_level in parsed(cell.source).statements:
            for node in ast.walk(top_level.statement):
                if isinstance(node, ast.stmt) and node in statements:
                    replacements[node] = "pass"
    return replace(cell, source=rewritten(cell.source, replacements))
