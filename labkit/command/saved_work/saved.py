"""Run the public checks on the answers in a saved notebook, for ``labkit check`` and ``labkit hand-in``.

No kernel is involved. For example, this checks exercise 9.1::

    report = SavedNotebook(lab, read_notebook(path)).report("9.1", budget="public")

The checks run on a ``Bundle`` of the student's program and the lab's ``given.py``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from copy import copy
from dataclasses import replace

from labkit.loading.bundle import Bundle
from labkit.notebook.checking.runner import Executor, in_process, run_job
from labkit.notebook.checking.suite import Job
from labkit.notebook.course.cell_kinds import Cell
from labkit.notebook.course.cells import program_cells
from labkit.notebook.course.lab_contents import Lab
from labkit.notebook.display.report import Report
from labkit.notebook.program import check_history, progress_file
from labkit.notebook.program.answers import bases
from labkit.notebook.program.earlier_cells import with_earlier
from labkit.notebook.program.projects.project import project_of
from labkit.notebook.program.projects.project_code import ProjectCode, ProjectError
from labkit.notebook.program.python_versions.portability import portability_warnings
from labkit.notebook.program.run_order import RunOrder
from labkit.notebook.program.scratch_code import without_scratch_code

QUESTION_CALL = re.compile(r"""(?m)^[^#\n]*\b(?:check|exercise)\(["'](\d{1,2}\.\w+)["'](.*should="fail")?""")
"""A ``check("9.1")`` or ``exercise("9.1")`` call outside a comment, with its optional ``should="fail"``."""

AddEarlierAnswers = Callable[[Sequence[Cell]], Sequence[Cell]]
"""A function that adds the answers from earlier notebooks to a notebook's cells."""


class SavedNotebook:
    """Runs checks on a saved notebook's `cells`, in the same order of cells as the grader.

    In a project lab, which asks for one whole program, pass that as `code`; it is used instead of `cells`.
    By default, the answers from earlier notebooks are those that labkit stored when they passed.
    """

    def __init__(
        self,
        lab: Lab,
        cells: Sequence[Cell],
        add_earlier_answers: AddEarlierAnswers | None = None,
        code: ProjectCode | None = None,
    ) -> None:
        self._lab = lab
        self._bases = bases(lab.given_source, lab.root)
        """The programs of the earlier labs that the given code builds on."""
        self._project_code = code
        self._extra_given = ""
        self._add_earlier_answers = add_earlier_answers or (lambda cells: with_earlier(cells, lab.root))
        self.given = Bundle(lab.given_source, (), self._bases).load_given().given
        """The module with the lab's given code, if there is any."""

        given_names = vars(self.given) if self.given else ()
        project = project_of(lab)
        milestones = project.milestones if project else ()
        if code:
            cells = code.ordered(given_names)
        self._order = RunOrder(cells, given_names, milestones)

    def report(
        self,
        question: str,
        budget: str,
        executor: Executor = in_process,
        *,
        seed: str = "public",
        names: tuple[str, ...] = (),
    ) -> Report:
        """Run the checks of `question`, such as "9.1" or "9.E", and return the report.

        The student may have run the cells in any order, so up to three versions of the program are tried:

        1. The program without the changes that cells below the question's check cell make.
        2. The program with those changes. Its report is used, with a warning, if it earns more points.
        3. The program without top-level scratch code. Its report is used, with a warning, if it passes.

        `budget` ("small" or "public") sets how thorough the checks are. If `names` is not empty, only the
        checks with those names run.
        """
        if self._project_code and (report := self._project_code.report(question)) is not None:
            return report  # the project is unwritten or cannot run

        def run(bundle: Bundle) -> Report:
            return run_job(Job(self._lab, bundle, question, budget, seed, names), executor)

        report = run(self.program_for(question))
        if report.passed:
            return report
        warnings = self._possible_causes(question)

        if self._order.later_changes(question):  # the student may have run the cells in another order
            with_later_changes = run(self._whole_program())
            if _points(with_later_changes) > _points(report):
                report = with_later_changes
                warnings = [self._order.later_change_warning(question)]

        # Do not wait for a hanging project a second time.
        project_hangs = self._project_code is not None and report.never_returned
        if report.passed or project_hangs:
            return _with_warnings(report, warnings)

        if cleaned := without_scratch_code(self._whole_program()):
            cleaned_program, warning = cleaned
            cleaned_report = run(cleaned_program)
            if cleaned_report.passed:
                return _with_warnings(cleaned_report, [warning])
        return _with_warnings(report, warnings)

    def record_progress(self, report: Report, *, should_fail: bool) -> None:
        """Store a result with the student's progress, which the course's home page shows."""
        question = report.exercise
        if report.has_failed:
            check_history.record_failure(self._lab, question, report.first)
            if should_fail:  # the system is wrong on purpose, so this failure completes the exercise
                progress_file.remember(self._lab, "passed", question, self.program_for(question).digest)
        elif report.passed:
            check_history.record_pass(self._lab, self.program_for(question), question, report.skipped_for)

    def program_for(self, question: str) -> Bundle:
        """Return the program as it is when the check cell of `question` runs."""
        return self._bundle(self._order.as_checked(question))

    def require_program(self) -> None:
        """Raise ProjectError if a project's program is unwritten or cannot run."""
        code = self._project_code
        if code and (problem := code.problem or code.unwritten):
            raise ProjectError(f"Your program for lab {self._lab.id} cannot run: {problem}")

    def with_given_file(self, name: str, source: str) -> SavedNotebook:
        """Return a copy whose given code ends with one more file."""
        extended = copy(self)
        extended._extra_given += f"\f# {name}\n{source}"
        return extended

    def portability_warnings(self) -> list[str]:
        """Return warnings about code that a grader with another Python or other packages cannot run."""
        return portability_warnings(self._whole_program(), self._lab.root)

    def _possible_causes(self, question: str) -> list[str]:
        """Return warnings about replaced, misplaced or omitted code, which may explain a failure."""
        warnings = [*self._order.replaced_helpers(question), *self._order.ungraded_definition_warnings()]
        if self._project_code:
            warnings.extend(self._project_code.omissions)
        return warnings

    def _whole_program(self) -> Bundle:
        return self._bundle(self._order.cells)

    def _bundle(self, cells: Sequence[Cell]) -> Bundle:
        sections = program_cells(self._add_earlier_answers(cells))
        modules = self._project_code.modules if self._project_code else ()
        return Bundle(self._lab.given_source + self._extra_given, tuple(sections), self._bases, modules)


def should_fail_by_question(cells: Iterable[Cell]) -> dict[str, bool]:
    """Map each id in a ``check`` or ``@exercise`` call to whether its check has ``should="fail"``.

    >>> should_fail_by_question([Cell("", '@exercise("1.3")'), Cell("", 'check("0.C", should="fail")')])
    {'1.3': False, '0.C': True}
    """
    expectations = {}
    for cell in cells:
        if cell.cell_type == "code":
            for question, should_fail in QUESTION_CALL.findall(cell.source):
                expectations[question] = bool(should_fail)
    return expectations


def _with_warnings(report: Report, warnings: Sequence[str]) -> Report:
    return replace(report, warnings=(*report.warnings, *warnings))


def _points(report: Report) -> float:
    return sum(verdict.check.points for verdict in report.verdicts if verdict.passed)
