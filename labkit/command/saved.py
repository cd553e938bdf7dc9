"""``labkit check NOTEBOOK``: run the public checks on the answers in a saved notebook."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from labkit.loading.bundle import Bundle
from labkit.notebook.checking.check import check_bundle
from labkit.notebook.course.cells import Cell, program_cells, read_notebook
from labkit.notebook.course.lab import CourseError, Lab, course_root, load_lab
from labkit.notebook.display.report import Report
from labkit.notebook.program.answers import bases
from labkit.notebook.program.earlier import with_earlier
from labkit.notebook.program.project import Code, project_of
from labkit.notebook.program.project_file import saved_code
from labkit.notebook.program.run_order import RunOrder, without_scratch_code
from labkit.notebook.program.warnings import LOCAL_MODULE, local_imports

ASKED = re.compile(r"""(?m)^[^#\n]*\b(?:check|exercise)\(["'](\d{1,2}\.\w+)["'](.*should="fail")?""")

Completion = Callable[[Sequence[Cell]], Sequence[Cell]]
"""A function that adds the answers from earlier notebooks to a notebook's cells."""


class SavedNotebook:
    """Runs checks on a saved notebook or a project's `code`. Cells run in the same order as in the grader."""

    def __init__(
        self, lab: Lab, cells: Sequence[Cell], complete: Completion | None = None, code: Code | None = None
    ) -> None:
        self._lab, self._bases, self._code = lab, bases(lab.given_source, lab.root), code
        self._complete = complete or (lambda cells: with_earlier(cells, lab.root))
        self.given = Bundle(lab.given_source, (), self._bases).load_given().given
        given, project = vars(self.given) if self.given else (), project_of(lab)
        cells = code.ordered(given) if code else cells
        self._order = RunOrder(cells, given, project.milestones if project else ())

    def report(self, question: str, budget: str) -> Report:
        """Run the checks of `question`, such as "9.1" or "9.E", and return the report.

        Up to three versions of the program are tried. The first ignores changes made by cells below the check
        cell, the second includes those changes, and the third omits the student's top-level experiments. A
        report from the second or third version includes a warning.
        """
        if self._code and (report := self._code.report(question)):
            return report
        order, run = self._order, partial(check_bundle, self._lab, exercise=question, budget=budget)
        report = run(self._bundle(order.as_checked(question)))
        if report.passed:
            return report
        warnings = [*order.replaced_helpers(question), *order.misplaced()]
        if order.later_changes(question):  # the student may have run the cells in another order
            whole = run(self._bundle(order.cells))
            if _points(whole) > _points(report):
                report, warnings = whole, [order.relies_on_later_change(question)]
        if not report.passed and (found := without_scratch_code(self._bundle(order.cells))):
            plain = run(found[0])
            if plain.passed:
                report, warnings = plain, [found[1]]
        return replace(report, warnings=(*report.warnings, *warnings))

    def _bundle(self, cells: Sequence[Cell]) -> Bundle:
        return Bundle(self._lab.given_source, tuple(program_cells(self._complete(cells))), self._bases)


def check_notebook(path: Path, budget: str) -> int:
    """Print a report for each check in a saved notebook. Return 0 if all of them pass, or else 1."""
    cells, lab = [] if path.suffix == ".py" else read_notebook(path), _lab_of(path)
    project = project_of(lab)
    if not cells and not (project and path.name == project.file and path.exists()):
        file = f", or its file {project.file}" if project else ""
        raise CourseError(f"{path} cannot be checked. Name the lab's notebook{file}.")
    code = saved_code(project, cells, path.parent, lab.folder) if project else None
    notebook = SavedNotebook(lab, cells, code=code)
    judged = {c.exercise: False for c in lab.load_checks(notebook.given)}
    if not judged:
        raise CourseError(
            f"{path.name} was not checked: {lab.folder} has no checks. If this is a course folder, "
            "run labkit lab to restore them."
        )
    asked = {exercise: should_fail for exercise, should_fail in asked_in(cells).items() if exercise in judged}
    passed = 0
    for exercise, should_fail in (asked or judged).items():
        report = notebook.report(exercise, budget)
        passed += report.passed != should_fail
        print(report, end="\n\n")
        if should_fail and not report.passed:
            print("This system is wrong on purpose, so the failure above counts as a pass.\n")
    for module in () if code else local_imports(cells, path.parent):
        print(f"! {LOCAL_MODULE.format(module)}")
    print(f"{passed} of {len(asked or judged)} passed")
    return 0 if passed == len(asked or judged) else 1


def asked_in(cells: Iterable[Cell]) -> dict[str, bool]:
    """Map each id in a ``check`` or ``@exercise`` call to whether its check has ``should="fail"``.

    >>> asked_in([Cell("", '@exercise("1.3")'), Cell("", 'check("0.C", should="fail")')])
    {'1.3': False, '0.C': True}
    """
    texts = (cell.source for cell in cells if cell.cell_type == "code")
    return {exercise: bool(should_fail) for text in texts for exercise, should_fail in ASKED.findall(text)}


def _points(report: Report) -> float:
    return sum(verdict.check.points for verdict in report.verdicts if verdict.passed)


def _lab_of(path: Path) -> Lab:
    """Return the lab identified by the two-digit prefix of the file's name or its folder's name."""
    place = path.resolve().parent
    for part in (path.stem, place.name):
        if part[:2].isdigit():
            return load_lab(part[:2], course_root(place))
    raise CourseError(
        f"Cannot tell which lab {path} belongs to. The file or its folder must start with the lab's "
        "two-digit number."
    )
