"""Resolve the arguments of ``labkit check`` to *targets*: groups of checks, with the code that they test.

For example, ``labkit check 9`` gives a target for each ``check(...)`` cell in the student's notebooks of lab
9: for *exercises* such as "9.1", and for *parts* such as "9.E", which test several exercises together.

A *project* is a lab in which the student writes one program, in a notebook or in Python files. It gives a
target for each of its *milestones*, such as "25.2".
"""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from labkit.command.check_arguments import parse_arguments
from labkit.command.hand_in_notebooks import LabNotebooks
from labkit.command.saved import SavedNotebook, should_fail_by_question
from labkit.command.work_folder import NoWork, WorkFolder, work_folder
from labkit.judging.verdict import Check
from labkit.notebook.checking.runner import Executor
from labkit.notebook.course.cells import Cell, MergeConflict, read_notebook
from labkit.notebook.course.lab import (
    CourseError,
    Lab,
    load_lab,
)
from labkit.notebook.display.report import Report
from labkit.notebook.program.earlier import with_earlier, with_unsaved_answers
from labkit.notebook.program.project import Project, project_of
from labkit.notebook.program.project_file import saved_code
from labkit.notebook.program.warnings import LOCAL_MODULE, local_imports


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

    def only(self, selected: Collection[Check]) -> Target:
        """Return the target with only those of its checks that are in `selected`."""
        checks = [check for check in self.checks if check in selected]
        return replace(self, checks=checks, names=tuple(check.name for check in checks))

    def report(self, budget: str, executor: Executor, seed: str = "public") -> Report:
        """Run the checks with `executor`."""
        return self.notebook.report(self.exercise, budget, executor, seed=seed, names=self.names)


def targets_of(arguments: Sequence[str], *, needs_work: bool = True) -> list[Target]:
    """Return the targets that labs, exercise ids and files name. Raise CourseError if there are none.

    `needs_work` is false for ``--list``, which runs no checks. Optional notebooks are then included, and the
    installed lab is used if the student has no folder here.
    """
    lab_id, exercises, paths = parse_arguments(arguments)
    work = _folder(lab_id, paths, needs_work=needs_work)
    is_only_listing = not needs_work
    targets = _targets_of_paths(work, paths, with_optional=bool(exercises) or is_only_listing)
    return _only_exercises(targets, exercises) if exercises else targets


def _targets_of_paths(work: WorkFolder, paths: Sequence[Path], *, with_optional: bool) -> list[Target]:
    """Return the targets in the files among `paths`, or else those of the whole lab."""
    if files := [path for path in paths if not path.is_dir()]:
        return [target for path in files for target in _targets_of_file(work.lab, path)]
    notebooks = LabNotebooks(work.lab, work.folder)
    targets = _targets_of_lab(work, notebooks, arguments=list(map(str, paths)))
    return targets if with_optional else _without_optional(targets, notebooks.settings.optional_questions)


def _without_optional(targets: list[Target], optional: Collection[str]) -> list[Target]:
    """Leave out the `optional` exercises and say so, unless there are no others."""
    required = [target for target in targets if target.exercise not in optional]
    skipped = [target for target in targets if target.exercise in optional]
    if not required or not skipped:
        return targets
    names = ", ".join(target.exercise for target in skipped)
    command = shlex.join(["labkit", "check", *skipped[0].arguments])
    note = f"Optional, so not checked: {names}. To check one, name it: {command}"
    return _with_warnings(required, [note])


def _with_warnings(targets: Sequence[Target], warnings: Sequence[str]) -> list[Target]:
    return [replace(target, warnings=(*target.warnings, *warnings)) for target in targets]


def _folder(lab_id: str, paths: Sequence[Path], *, needs_work: bool) -> WorkFolder:
    try:
        return work_folder(lab_id, paths)
    except NoWork:
        if needs_work:
            raise
        lab = load_lab(lab_id)
        return WorkFolder(lab, lab.folder)


def _only_exercises(targets: Sequence[Target], wanted: Sequence[str]) -> list[Target]:
    """Select the `wanted` exercises. Raise CourseError if one is missing, which a warning may explain."""
    available = [target.exercise for target in targets]
    if unknown := [exercise for exercise in wanted if exercise not in available]:
        problem = f"There is no check {unknown[0]} here. Choose from {', '.join(available)}."
        warnings = [f"! {warning}" for warning in targets[0].warnings]
        raise CourseError("\n".join([problem, *warnings]))
    return [target for target in targets if target.exercise in wanted]


def _targets_of_lab(work: WorkFolder, notebooks: LabNotebooks, arguments: Sequence[str]) -> list[Target]:
    """Return the targets in the notebooks that ``labkit hand-in`` would choose, or in a project's file."""
    lab = work.lab
    project = project_of(lab)
    targets: list[Target] = []
    if files := notebooks.choose(named=[], current=None):
        for file in files:
            earlier = file.cells_before(files)
            targets += _build_targets(
                lab, file.path, file.cells, arguments, needs_check_cells=True, earlier=earlier
            )
    elif project and (work.folder / project.file).exists():
        targets += _build_targets(lab, work.folder / project.file, cells=[], arguments=arguments)
    else:
        raise CourseError("\n".join([*notebooks.warnings, f"No notebook in {work.folder} can be checked."]))
    if not targets:
        raise CourseError(
            f"The notebooks in {work.folder} have no check cells. To restore them, {lab.remedy}."
        )

    warnings = list(notebooks.warnings)
    if not arguments:  # the student named no folder, and may have meant another one
        warnings.extend(work.other_work())
    return _with_warnings(targets, warnings)


def _targets_of_file(lab: Lab, path: Path) -> list[Target]:
    """Return the targets in a named notebook or main file.

    If a project's notebook has a Git merge conflict, the main file beside it is checked instead.
    """
    try:
        cells = [] if path.suffix == ".py" else read_notebook(path)
    except MergeConflict as conflict:
        project = project_of(lab)
        if not (project and path.with_name(project.file).exists()):
            raise
        targets = _targets_of_file(lab, path.with_name(project.file))
        return _with_warnings(targets, [str(conflict)])
    return list(_build_targets(lab, path, cells, arguments=[str(path)]))


def _build_targets(
    lab: Lab,
    path: Path,
    cells: Sequence[Cell],
    arguments: Sequence[str],
    *,
    needs_check_cells: bool = False,
    earlier: Sequence[Cell] = (),
) -> Iterator[Target]:
    """Yield a target for each check cell among a file's `cells`, or for each milestone of a project.

    A notebook without check cells gets all of the lab's checks, unless `needs_check_cells` is true. `cells`
    is empty for a Python file. `earlier` holds the cells of the lab's preceding notebooks, and `arguments`
    the command-line arguments that select the file.
    """

    def with_earlier_answers(cells: Sequence[Cell]) -> list[Cell]:
        return with_unsaved_answers(earlier, with_earlier(cells, lab.root))

    project = project_of(lab)
    if not cells:
        _require_main_file(project, path)
    project_code = saved_code(project, cells, path.parent, lab.folder) if project else None
    notebook = SavedNotebook(lab, cells, with_earlier_answers, project_code)
    checks = lab.load_checks(notebook.given)
    if not checks:
        raise CourseError(
            f"{path.name} was not checked: {lab.folder} has no checks. If this is a course folder, "
            "run labkit lab to restore them."
        )
    exercises = _exercises_to_check(
        checks, cells, is_project=bool(project), needs_check_cells=needs_check_cells
    )

    warnings = []
    if not project_code:  # only a project's modules are handed in
        warnings += [LOCAL_MODULE.format(module) for module in local_imports(cells, path.parent)]
    warnings += notebook.portability_warnings()

    for exercise, should_fail in exercises.items():
        exercise_checks = [check for check in checks if check.exercise == exercise]
        yield Target(lab, notebook, exercise, exercise_checks, should_fail, [*arguments, exercise], warnings)


def _require_main_file(project: Project | None, path: Path) -> None:
    """Raise CourseError unless `path` is a project's main Python file."""
    if project and path.name == project.file and path.exists():
        return
    alternative = f", or its file {project.file}" if project else ""
    raise CourseError(f"{path} cannot be checked. Name the lab's notebook{alternative}.")


def _exercises_to_check(
    checks: Sequence[Check], cells: Sequence[Cell], *, is_project: bool, needs_check_cells: bool
) -> dict[str, bool]:
    """Map each exercise that becomes a target to whether it should fail."""
    in_lab = {check.exercise: False for check in checks}
    in_notebook = {
        exercise: should_fail
        for exercise, should_fail in should_fail_by_question(cells).items()
        if exercise in in_lab
    }
    if is_project:
        return in_lab | in_notebook
    if in_notebook or needs_check_cells:
        return in_notebook
    return in_lab
