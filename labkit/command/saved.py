"""Run the public checks on the answers in a saved notebook, for ``labkit check`` and ``labkit hand-in``."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from labkit.loading.bundle import Bundle
from labkit.notebook.checking.runner import Executor, in_process, run_job
from labkit.notebook.checking.suite import Job
from labkit.notebook.course.cells import Cell, program_cells
from labkit.notebook.course.lab import Lab
from labkit.notebook.display.report import Report
from labkit.notebook.program.answers import bases
from labkit.notebook.program.earlier import with_earlier
from labkit.notebook.program.portability import portability_warnings
from labkit.notebook.program.project import Code, project_of
from labkit.notebook.program.run_order import RunOrder, without_scratch_code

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

        Up to three versions of the program are tried. The first ignores changes made by cells below the check
        cell, the second includes those changes, and the third omits the student's top-level experiments. A
        report from the second or third version includes a warning.
        """
        if self._code and (report := self._code.report(question)):
            return report

        def run(bundle: Bundle) -> Report:
            return run_job(Job(self._lab, bundle, question, budget, seed, names), executor)

        order = self._order
        report = run(self.program_for(question))
        if report.passed:
            return report
        warnings = [*order.replaced_helpers(question), *order.misplaced()]
        warnings += self._code.omissions if self._code else ()
        if order.later_changes(question):  # the student may have run the cells in another order
            whole = run(self._bundle(order.cells))
            if _points(whole) > _points(report):
                report, warnings = whole, [order.relies_on_later_change(question)]
        project_hangs = self._code is not None and report.never_returned  # do not wait for it a second time
        if not (report.passed or project_hangs) and (
            found := without_scratch_code(self._bundle(order.cells))
        ):
            plain = run(found[0])
            if plain.passed:
                report, warnings = plain, [found[1]]
        return replace(report, warnings=(*report.warnings, *warnings))

    def program_for(self, question: str) -> Bundle:
        """Return the program as it is when the check cell of `question` runs."""
        return self._bundle(self._order.as_checked(question))

    def portability_warnings(self) -> list[str]:
        """Return warnings about code that a grader with another Python or other packages cannot run."""
        return portability_warnings(self._bundle(self._order.cells), self._lab.root)

    def _bundle(self, cells: Sequence[Cell]) -> Bundle:
        sections, modules = program_cells(self._complete(cells)), self._code.modules if self._code else ()
        return Bundle(self._lab.given_source, tuple(sections), self._bases, modules)


def asked_in(cells: Iterable[Cell]) -> dict[str, bool]:
    """Map each id in a ``check`` or ``@exercise`` call to whether its check has ``should="fail"``.

    >>> asked_in([Cell("", '@exercise("1.3")'), Cell("", 'check("0.C", should="fail")')])
    {'1.3': False, '0.C': True}
    """
    texts = (cell.source for cell in cells if cell.cell_type == "code")
    return {exercise: bool(should_fail) for text in texts for exercise, should_fail in ASKED.findall(text)}


def _points(report: Report) -> float:
    return sum(verdict.check.points for verdict in report.verdicts if verdict.passed)
