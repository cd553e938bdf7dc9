"""Build the targets of ``labkit check`` for one saved file.

A notebook with the cells ``check("9.1")`` and ``check("9.E")`` gives two targets. A project's notebook or
main Python file gives a target for every milestone.

In this module, `file_arguments` are the command-line arguments that select the file.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from labkit.course.checking.runner import Executor
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.lab_contents import Lab
from labkit.course.program.check_history import Standing, standing
from labkit.course.program.earlier_cells import notebooks_in
from labkit.course.program.notebook_program import should_fail_by_question
from labkit.course.program.projects.project import project_of
from labkit.course.program.projects.project_file import saved_code
from labkit.course.saved_work.saved import SavedNotebook
from labkit.loading.loaded import Loaded
from labkit.nodes.handles.program import LocalProgram, ProgramError
from labkit.nodes.inspection.tracebacks import explain
from labkit.support.errors import CourseError
from labkit.support.interpreter.alarms import SignalAlarm
from labkit.testing.display.report import Report
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.watchdog import NeverReturned

LOAD_S = 20


@dataclass(frozen=True)
class Target:
    """An exercise, part or milestone in a saved notebook or program, with the checks to run."""

    lab: Lab
    notebook: SavedNotebook
    exercise: str
    checks: Sequence[Check]
    should_fail: bool
    """Whether the checked system is wrong on purpose, so that a failure counts as a pass."""
    arguments: Sequence[str]
    """The command-line arguments that select this target."""
    warnings: Sequence[str] = ()
    names: tuple[str, ...] = ()
    """The names of the selected checks, if they are only some of the exercise's checks."""

    @property
    def has_all_checks(self) -> bool:
        """Whether the checks have not been narrowed down with ``only``."""
        return not self.names

    def has_passed(self) -> bool:
        """Whether the recorded result is a pass, and the program has not changed since."""
        return standing(self.lab, self.notebook.program_for(self.exercise), self.exercise) is Standing.PASSED

    def load(self, *class_names: str) -> LocalProgram:
        """Load the program. Raise CourseError if that fails, or if it lacks one of these node classes."""
        self.notebook.require_program()
        loaded = self._load_in_time()
        program = LocalProgram(loaded.namespace)
        problems = list(loaded.problems)
        try:
            for name in class_names:
                program.role(name)
        except ProgramError as error:
            problems.append(str(error))
        if problems:
            raise CourseError(f"Your program for lab {self.lab.id} cannot be loaded: {problems[0]}")
        return program

    def _load_in_time(self) -> Loaded:
        def interrupt(*_: object) -> None:
            raise NeverReturned

        bundle = self.notebook.program_for(self.exercise)
        alarm = SignalAlarm(interrupt, LOAD_S)
        is_started = alarm.start()
        try:
            return bundle.pruned().load()
        except NeverReturned as stuck:
            _, _, lines = explain(stuck).partition("\n")
            raise CourseError(
                f"Your program for lab {self.lab.id} is still loading after {LOAD_S} s. "
                f"Look for code outside the handlers that loops or waits.\n{lines}"
            ) from None
        finally:
            if is_started:
                alarm.stop()

    def only(self, selected: Collection[Check]) -> Target:
        """Return the target with only those of its checks that are in `selected`."""
        checks = [check for check in self.checks if check in selected]
        return replace(self, checks=checks, names=tuple(check.name for check in checks))

    def report(self, budget: str, executor: Executor, seed: str = "public") -> Report:
        """Run the checks with `executor`."""
        return self.notebook.report(self.exercise, budget, executor, seed=seed, names=self.names)


def notebook_targets(
    lab: Lab, path: Path, cells: Sequence[Cell], file_arguments: Sequence[str]
) -> list[Target]:
    """Return the targets of a notebook."""
    every_exercise = _all_targets(lab, path, cells, file_arguments)
    return _select_by_check_cells(lab, every_exercise, cells)


def named_notebook_targets(lab: Lab, path: Path, cells: Sequence[Cell]) -> list[Target]:
    """Return the targets of a notebook that the student named. Without check cells, it gets all checks."""
    every_exercise = _all_targets(lab, path, cells, file_arguments=[str(path)])
    return _select_by_check_cells(lab, every_exercise, cells) or every_exercise


def main_file_targets(lab: Lab, path: Path, file_arguments: Sequence[str]) -> list[Target]:
    """Return the targets of a project's main Python file. Raise CourseError for any other file."""
    project = project_of(lab)
    if project and path.name == project.file and path.exists():
        return _all_targets(lab, path, cells=[], file_arguments=file_arguments)
    alternative = f", or its file {project.file}" if project else ""
    raise CourseError(f"{path} cannot be checked. Name the lab's notebook{alternative}.")


def _select_by_check_cells(lab: Lab, targets: list[Target], cells: Sequence[Cell]) -> list[Target]:
    """Keep the targets that `cells` mention, in the order of the cells. A project keeps all milestones."""
    if project_of(lab):
        return targets
    by_exercise = {target.exercise: target for target in targets}
    mentioned = should_fail_by_question(cells).keys()  # every id in a ``check`` or ``@exercise`` call
    return [by_exercise[exercise] for exercise in mentioned if exercise in by_exercise]


def _all_targets(lab: Lab, path: Path, cells: Sequence[Cell], file_arguments: Sequence[str]) -> list[Target]:
    """Load the program in a file, and return a target for every exercise of the lab."""
    project = project_of(lab)
    project_code = saved_code(project, cells, path.parent, lab.folder) if project else None
    notebook = SavedNotebook(lab, cells, notebooks_in(lab, path.parent, lab.folder), project_code)
    checks = lab.load_checks(notebook.given)
    if not checks:
        raise CourseError(
            f"{path.name} was not checked: {lab.folder} has no checks. If this is a course folder, "
            "run labkit lab to restore them."
        )

    should_fail = should_fail_by_question(cells)
    return [
        Target(
            lab,
            notebook,
            exercise,
            checks=[check for check in checks if check.exercise == exercise],
            should_fail=should_fail.get(exercise, False),
            arguments=[*file_arguments, exercise],
        )
        for exercise in dict.fromkeys(check.exercise for check in checks)
    ]
