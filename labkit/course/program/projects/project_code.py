"""``ProjectCode``: the result of looking for a student's program in a project lab. There are three cases::

    ProjectCode(cells)                                        # the program can run
    ProjectCode(starter_cells, unwritten="not written yet")   # the student has not started
    ProjectCode(problem="raft.py, line 3: invalid syntax")    # the program cannot run

A main file counts as one cell. The last cell is generated, and marks the student's node classes as answers.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from labkit.course.files.cell_kinds import Cell
from labkit.course.files.cells import program_cells
from labkit.course.program.projects.project_source import in_dependency_order
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.errors import CourseError
from labkit.support.interpreter.standard_builtins import BUILTIN_NAMES
from labkit.testing.display.report import Report
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.explanation import headline


class ProjectError(CourseError):
    """A project's program cannot be run. A notebook shows the message without a traceback."""


@dataclass(frozen=True, slots=True)
class ProjectCode:
    """A student's project code. `cells` is empty if its files are unusable or conflict with a cell."""

    cells: Sequence[Cell] = ()
    file_text: str = ""
    """The text of the student's file, or "" if the program is not in a file."""
    problem: str = ""
    """Why the program cannot be run, and what to do about it."""
    unwritten: str = ""
    """The message to show if the student has not started. In that case, `cells` holds the starter code."""
    modules: tuple[Section, ...] = ()
    """The student's other files that the program imports."""
    import_errors: tuple[str, ...] = ()
    """A message for each import of a module that cannot be handed in."""
    omissions: tuple[str, ...] = ()
    """The statements of cells that are left out but may change a module. A failing report names them."""

    def bundle(self, given: str, bases: tuple[tuple[str, Bundle], ...] = ()) -> Bundle:
        """Bundle the program with the lab's `given` code. Raises ProjectError if the program cannot run.

        `bases` has (lab number, program) for each earlier lab that the given code builds on.
        """
        if self.problem:
            raise ProjectError(self.problem)
        return Bundle(given, tuple(program_cells(self.cells)), bases, self.modules)

    def ordered(self, given: Collection[str]) -> Sequence[Cell]:
        """Return the cells in dependency order. `given` holds the names that the lab provides.

        Students can run cells in any order, so a cell may depend on one below it. The generated cell that
        marks the answers stays last.
        """
        return [*in_dependency_order(self.cells[:-1], {*given, *BUILTIN_NAMES}), *self.cells[-1:]]

    def report(self, milestone: str) -> Report | None:
        """Return a report that explains why the program is missing or cannot run, or None if it can run."""
        # A report consists of the verdicts of checks, so make up a check that does nothing.
        check = Check(milestone, f"the program cannot be loaded: {headline(self.problem)}", lambda _: None)
        if self.problem:
            causes = {Cause.NOT_LOADED: self.problem}
            return Report(milestone, (Verdict(check, "failed", self.problem, causes=causes),))
        return Report(milestone, (Verdict(check, "unwritten", self.unwritten),)) if self.unwritten else None
