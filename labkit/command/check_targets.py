"""Resolve the arguments of ``labkit check`` to *targets*: exercises, parts or milestones in saved work."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from labkit.command.hand_in_notebooks import LabNotebooks
from labkit.command.saved import SavedNotebook, asked_in
from labkit.command.work_folder import NoWork, WorkFolder, lab_of_notebook, work_folder
from labkit.judging.verdict import Check
from labkit.notebook.checking.runner import Executor
from labkit.notebook.course.cells import Cell, MergeConflict, read_notebook
from labkit.notebook.course.folder import lab_folders
from labkit.notebook.course.lab import (
    CourseError,
    Lab,
    current_lab_id,
    installed_course,
    lab_around,
    load_lab,
)
from labkit.notebook.display.report import Report
from labkit.notebook.program.earlier import with_earlier, with_unsaved_answers
from labkit.notebook.program.project import project_of
from labkit.notebook.program.project_file import saved_code
from labkit.notebook.program.warnings import LOCAL_MODULE, local_imports

ID = re.compile(r"(?:lab)?(\d{1,2})(?:\.(\d+|[A-Za-z]))?")
"""A lab's number, optionally followed by that of an exercise or milestone, or by the letter of a part."""


@dataclass(frozen=True)
class Target:
    """An exercise, part or milestone in a saved notebook or program, with the checks to run."""

    lab: Lab
    notebook: SavedNotebook
    exercise: str
    checks: Sequence[Check]
    should_fail: bool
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

    Unless `needs_work` is true, the installed labs are used if the student has no folder here, and a lab's
    optional notebooks are included.
    """
    ids = [found for argument in arguments if (found := ID.fullmatch(argument))]
    paths = [Path(argument) for argument in arguments if not ID.fullmatch(argument)]
    work = _folder(_only_lab([found[1].zfill(2) for found in ids], paths), paths, needs_work=needs_work)
    wanted = [f"{int(found[1])}.{found[2].upper()}" for found in ids if found[2]]
    targets = _targets_at(work, paths, with_optional=bool(wanted) or not needs_work)
    return _only_exercises(targets, wanted) if wanted else targets


def _targets_at(work: WorkFolder, paths: Sequence[Path], *, with_optional: bool) -> list[Target]:
    """Return the targets in the files among `paths`, or else those of the whole lab."""
    if files := [path for path in paths if not path.is_dir()]:
        return [target for path in files for target in _targets_of_file(work.lab, path)]
    notebooks = LabNotebooks(*work)
    targets = _targets_of_lab(work, notebooks, list(map(str, paths)))
    return targets if with_optional else _required(targets, notebooks.settings.optional_questions)


def _required(targets: list[Target], optional: Collection[str]) -> list[Target]:
    """Leave out the `optional` questions and say so, unless there are no others."""
    required = [target for target in targets if target.exercise not in optional]
    skipped = [target for target in targets if target.exercise in optional]
    if not (required and skipped):
        return targets
    names = ", ".join(target.exercise for target in skipped)
    command = shlex.join(["labkit", "check", *skipped[0].arguments])
    note = f"Optional, so not checked: {names}. To check one, name it: {command}"
    return [replace(target, warnings=(*target.warnings, note)) for target in required]


def _folder(id: str, paths: Sequence[Path], *, needs_work: bool) -> WorkFolder:
    try:
        return work_folder(id, paths)
    except NoWork:
        if needs_work:
            raise
        lab = load_lab(id)
        return WorkFolder(lab, lab.folder)


def _only_exercises(targets: Sequence[Target], wanted: Sequence[str]) -> list[Target]:
    """Select the `wanted` exercises. Raise CourseError if one is missing, which a warning may explain."""
    available = [target.exercise for target in targets]
    if unknown := [exercise for exercise in wanted if exercise not in available]:
        choose = f"There is no check {unknown[0]} here. Choose from {', '.join(available)}."
        raise CourseError("\n".join([choose, *(f"! {warning}" for warning in targets[0].warnings)]))
    return [target for target in targets if target.exercise in wanted]


def _targets_of_lab(work: WorkFolder, notebooks: LabNotebooks, arguments: Sequence[str]) -> list[Target]:
    """Return the targets in the notebooks that ``labkit hand-in`` would choose, or in a project's file."""
    lab = work.lab
    project = project_of(lab)
    found: list[Target] = []
    if copies := notebooks.choose([], None):
        for copy in copies:
            earlier = copy.cells_before(copies)
            found += _targets_in(lab, copy.path, copy.cells, arguments, only_asked=True, earlier=earlier)
    elif project and (work.folder / project.file).exists():
        found += _targets_in(lab, work.folder / project.file, [], arguments)
    else:
        raise CourseError("\n".join([*notebooks.warnings, f"No notebook in {work.folder} can be checked."]))
    if not found:
        raise CourseError(
            f"The notebooks in {work.folder} have no check cells. To restore them, {lab.remedy}."
        )
    warnings = [*notebooks.warnings, *(() if arguments else work.other_work())]
    return [replace(target, warnings=(*target.warnings, *warnings)) for target in found]


def _targets_of_file(lab: Lab, path: Path) -> list[Target]:
    """Return the targets in a named notebook or main file."""
    try:
        cells = [] if path.suffix == ".py" else read_notebook(path)
    except MergeConflict as conflict:
        project = project_of(lab)
        if not (project and path.with_name(project.file).exists()):
            raise
        targets = _targets_of_file(lab, path.with_name(project.file))
        return [replace(target, warnings=(*target.warnings, str(conflict))) for target in targets]
    return list(_targets_in(lab, path, cells, [str(path)]))


def _lab_in_file(path: Path) -> str:
    return lab_of_notebook(path) if path.is_file() and path.suffix != ".py" else ""


def _targets_in(
    lab: Lab,
    path: Path,
    cells: Sequence[Cell],
    arguments: Sequence[str],
    *,
    only_asked: bool = False,
    earlier: Sequence[Cell] = (),
) -> Iterator[Target]:
    """Yield a target for each check cell among a file's `cells`, or for each milestone of a project.

    A notebook without check cells gets all of the lab's checks, unless `only_asked` is true. `earlier` holds
    the cells of the lab's preceding notebooks.
    """

    def complete(cells: Sequence[Cell]) -> list[Cell]:
        return with_unsaved_answers(earlier, with_earlier(cells, lab.root))

    project = project_of(lab)
    if not cells and not (project and path.name == project.file and path.exists()):
        file = f", or its file {project.file}" if project else ""
        raise CourseError(f"{path} cannot be checked. Name the lab's notebook{file}.")
    code = saved_code(project, cells, path.parent, lab.folder) if project else None
    notebook = SavedNotebook(lab, cells, complete, code)
    checks = lab.load_checks(notebook.given)
    if not checks:
        raise CourseError(
            f"{path.name} was not checked: {lab.folder} has no checks. If this is a course folder, "
            "run labkit lab to restore them."
        )
    everything = dict.fromkeys((check.exercise for check in checks), False)
    asked = {
        exercise: should_fail for exercise, should_fail in asked_in(cells).items() if exercise in everything
    }
    if project or not (asked or only_asked):
        asked = everything | asked
    warnings = [LOCAL_MODULE.format(module) for module in (() if code else local_imports(cells, path.parent))]
    warnings += notebook.portability_warnings()
    for exercise, should_fail in asked.items():
        own = [check for check in checks if check.exercise == exercise]
        yield Target(lab, notebook, exercise, own, should_fail, [*arguments, exercise], warnings)


def _only_lab(ids: Sequence[str], paths: Sequence[Path]) -> str:
    """Return the number of the lab that the `ids` and `paths` belong to, or else of the working directory."""
    labs = list(dict.fromkeys(filter(None, [*map(_lab_of, paths), *ids])))
    if len(labs) > 1:
        raise CourseError(f"Check one lab at a time. You named labs {labs[0]} and {labs[1]}.")
    if paths and not labs:
        example = _lab_in_file(paths[0]) or "25"
        raise CourseError(
            f"Cannot tell from its name which lab {paths[0]} belongs to. Give the lab's number too, as in: "
            f"labkit check {example} {shlex.quote(str(paths[0]))}"
        )
    if not (id := labs[0] if labs else current_lab_id()):
        raise CourseError("Name the lab to check, as in: labkit check 25. Or change to the lab's folder.")
    return id


def _lab_of(path: Path) -> str:
    """Return the number of a path's lab, from its folder or its name, or "" if it is unknown."""
    if lab := lab_around(path):
        return lab.id
    for folder in lab_folders(installed_course()):
        if (project := project_of(Lab(folder.name[:2], folder))) and project.file == path.name:
            return folder.name[:2]
    place = path.resolve() if path.is_dir() else path.resolve().parent
    named = next((name[:2] for name in (path.stem, place.name) if name[:2].isdecimal()), "")
    return (named and _lab_in_file(path)) or named  # the digits may be a date
