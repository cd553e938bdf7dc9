"""Run the public checks on the notebooks of a submission, as the grader will see them.

The grader has only the submitted notebooks. It lacks the answers that labkit has stored on the student's
machine and, except in a project, the student's local modules. This module hides both from the checks.

A *question* is an exercise ("9.1"), a group of checks on the whole system ("9.E") or a project's milestone.
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterable, Sequence
from contextlib import redirect_stdout
from dataclasses import replace
from functools import partial
from io import StringIO
from textwrap import indent

from labkit.command.hand_in_notebooks import Copy, LabNotebooks
from labkit.command.saved import SavedNotebook, asked_in
from labkit.judging.verdict import main_cause
from labkit.loading.selection import select
from labkit.loading.statements import parsed, rewritten
from labkit.nodes.plain import counted
from labkit.notebook.course.cells import Cell, answered_in, is_in_program
from labkit.notebook.course.given_edits import clone_warnings
from labkit.notebook.course.lab import Lab
from labkit.notebook.display.report import Report, skipped_milestones
from labkit.notebook.program import answers
from labkit.notebook.program.earlier import with_earlier, with_unsaved_answers
from labkit.notebook.program.warnings import LOCAL_MODULE, local_imports


class HandInChecker:
    """Checks the submitted `copies` of a lab's `notebooks`, and prints one line for each question."""

    def __init__(self, notebooks: LabNotebooks, copies: Sequence[Copy], budget: str) -> None:
        self._lab = notebooks.lab
        self._notebooks = notebooks
        self._copies = copies
        self._budget = budget
        self._clone_warnings = list(clone_warnings(self._lab))
        self.passed = 0
        """The number of questions that have passed so far."""
        self.results: dict[str, dict[str, dict[str, str]]] = {copy.name: {} for copy in copies}
        """The status of each check so far, by notebook name, question and check name."""

    def run(self) -> None:
        """Check each required notebook. Its warnings are printed, and added to those of `notebooks`."""
        for copy in self._copies:
            print(self._heading(copy.name), flush=True)
            if copy.name in self._notebooks.settings.optional:
                continue
            notebook = _as_graded(self._lab, self._copies, copy)
            warnings = self._check_notebook(copy, notebook)
            warnings += self._clone_warnings
            warnings += notebook.portability_warnings()
            print_warnings(warnings)
            self._notebooks.warnings.extend(dict.fromkeys(warnings))

    def _heading(self, name: str) -> str:
        """Return the heading of a notebook's results, which says if questions are not graded."""
        if name in self._notebooks.settings.optional:
            return f"{name} (optional, so not checked or graded)"
        graded = self._notebooks.graded(name)
        ungraded = [question for question in self._notebooks.questions[name] if question not in graded]
        if ungraded:
            return f"{name} (worth 0 points, so not checked: {', '.join(ungraded)})"
        return name

    def _check_notebook(self, copy: Copy, notebook: SavedNotebook) -> list[str]:
        """Check the graded questions of one notebook, and return the warnings."""
        questions = self._notebooks.graded(copy.name)
        should_fail = asked_in(copy.cells)
        stored_answers = answers.kept(self._lab)["answers"]
        submitted_answers = copy.answers
        warnings = _program_warnings(copy)

        def other_answer_passed(question: str) -> bool:
            if question not in stored_answers or copy.program:
                return False
            stored_source: str = stored_answers[question]["source"]
            return stored_source.strip() != submitted_answers.get(question)

        for index, question in enumerate(questions):
            with redirect_stdout(StringIO()):  # discard the output of the student's code
                report = notebook.report(question, self._budget)
            statuses: dict[str, str] = {verdict.check.name: verdict.status for verdict in report.verdicts}
            self.results[copy.name][question] = statuses
            warnings += report.warnings

            counts_as_pass = report.passed != should_fail.get(question, False)
            if counts_as_pass:
                self.passed += 1
                print(f"  ✓ {question}", flush=True)
            else:
                print(f"  {_failure_line(report)}", flush=True)
                if other_answer_passed(question):
                    warnings.append(
                        f"A different answer to {question} passed earlier. Is {copy.path.name} saved?"
                    )

            remaining = questions[index + 1 :]
            if report.never_returned and copy.program and remaining:  # milestones share the hanging program
                print(indent(skipped_milestones(remaining, report), "  "))
                warnings.append("The skipped milestones are in the file, and the grader will check them.")
                break
        return warnings


def print_warnings(warnings: Iterable[str]) -> None:
    """Print each distinct warning once."""
    for warning in dict.fromkeys(warnings):
        print(f"! {warning}")


def _program_warnings(copy: Copy) -> list[str]:
    warnings = [LOCAL_MODULE.format(module) for module in _local_imports(copy)]
    if copy.program and copy.program.problem:
        warnings.append(copy.program.problem)
    return warnings


def _failure_line(report: Report) -> str:
    """Say in one line why a question does not count as passed."""
    failed = [verdict for verdict in report.verdicts if not verdict.passed]
    if not failed:
        return f"○ {report.exercise}: passes, but it should fail"
    if all(verdict.status in ("unwritten", "waits") for verdict in report.verdicts):
        return f"○ {report.exercise}: {failed[0].what}"
    if report.never_returned:
        skipped = f", so {counted(report.left, 'more check')} did not run" if report.left else ""
        return f"✗ {report.exercise}: your code does not return{skipped}"
    for verdict in failed:
        if cause := main_cause(verdict):  # the problem is in the use of Python, and not in the protocol
            first_line = verdict.causes[cause].splitlines()[0]
            return f"✗ {report.exercise}: {first_line}"
    return f"✗ {report.exercise}: fails {len(failed)} of {counted(len(report.verdicts), 'check')}"


def _local_imports(copy: Copy) -> dict[str, list[ast.stmt]]:
    """Map each module that the grader will lack to the statements that import it."""
    if copy.program:  # a project's modules are handed in
        return {}
    return local_imports(copy.cells, copy.path.parent)


def _as_graded(lab: Lab, copies: Sequence[Copy], copy: Copy) -> SavedNotebook:
    """Return `copy` as the grader sees it: without local modules, and with the earlier notebooks' answers."""
    imports: set[ast.stmt] = set()
    for statements in _local_imports(copy).values():
        imports.update(statements)
    cells = [_without_statements(cell, imports) for cell in copy.cells]
    add_earlier_answers = partial(_with_earlier_answers, lab, copy.cells_before(copies))
    return SavedNotebook(lab, cells, add_earlier_answers, copy.program)


def _with_earlier_answers(lab: Lab, earlier: Sequence[Cell], cells: Sequence[Cell]) -> list[Cell]:
    """Return `cells` plus the answers that their ``use_answers`` calls load from earlier notebooks.

    labkit stores each passing answer together with its helper functions. The grader sees only the submitted
    notebooks, so two corrections are needed to match its result. First, `cells` may need a stored helper that
    no submitted notebook defines. That helper is removed. Second, an answer that was never stored may appear
    in `earlier`, the cells of the preceding notebooks. In that case, `earlier` is prepended.
    """
    program = [cell for cell in cells if is_in_program(cell)]
    needed_names = select(tuple(cell.source for cell in program)).needed
    missing_names = needed_names - _names_defined_in([*earlier, *program])

    completed = []
    for cell in with_earlier(cells, lab.root):
        if cell in cells or answered_in(cell.source):
            completed.append(cell)
        else:  # a cell of stored helpers
            completed.append(_without_definitions(cell, missing_names))
    return with_unsaved_answers(earlier, completed)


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
    """Return `cell` with each of `statements` replaced by ``pass``."""
    replacements = {}
    if statements:
        for top_level in parsed(cell.source).statements:
            for node in ast.walk(top_level.statement):
                if isinstance(node, ast.stmt) and node in statements:
                    replacements[node] = "pass"
    return replace(cell, source=rewritten(cell.source, replacements))
