"""Resolve the arguments of ``labkit check`` to targets.

For example, ``labkit check 9`` gives a target for each ``check(...)`` cell in the student's notebooks of lab
9: for exercises such as "9.1", and for parts such as "9.E". A project gives a target for each of its
milestones, such as "25.2".
"""

import re
import shlex
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from labkit.course.files.folder import lab_folders
from labkit.course.files.lab import current_lab_id, lab_around, load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.location import installed_course
from labkit.course.files.notebook_file import MergeConflict, read_notebook
from labkit.course.program.projects.project import project_of
from labkit.course.saved_work.file_targets import (
    Target,
    main_file_targets,
    named_notebook_targets,
    notebook_targets,
)
from labkit.course.saved_work.hand_in_notebooks import LabNotebooks
from labkit.course.saved_work.work_folder import NoWork, WorkFolder, lab_of_notebook, work_folder
from labkit.support.errors import CourseError

LAB_OR_EXERCISE = re.compile(r"(?:lab)?(?P<lab>\d{1,2})(?:\.(?P<exercise>\d+|[A-Za-z]))?")
"""Matches a lab ("9", "lab09"), or a group of checks in it ("9.1", "9.E")."""


def targets_of(arguments: Sequence[str], *, for_listing: bool = False) -> list[Target]:
    """Return the targets that labs, exercise ids and files name. Raise CourseError if there are none.

    `for_listing` is true for ``--list``, which runs no checks. Optional notebooks are then included, and the
    installed lab is used if the student has no folder here.
    """
    lab_id, exercises, paths = parse_arguments(arguments)
    work = _work_or_installed_lab(lab_id, paths) if for_listing else work_folder(lab_id, paths)

    if files := [path for path in paths if not path.is_dir()]:
        targets = [target for path in files for target in _targets_of_file(work.lab, path)]
    else:
        notebooks = LabNotebooks(work.lab, work.folder)
        targets = _targets_of_lab(work, notebooks, named_folders=list(map(str, paths)))
        if not exercises and not for_listing:
            targets = _without_optional(targets, notebooks.settings.optional_questions)
    return _only_exercises(targets, exercises) if exercises else targets


def _work_or_installed_lab(lab_id: str, paths: Sequence[Path]) -> WorkFolder:
    try:
        return work_folder(lab_id, paths)
    except NoWork:
        lab = load_lab(lab_id)
        return WorkFolder(lab, lab.folder)


def _targets_of_lab(work: WorkFolder, notebooks: LabNotebooks, named_folders: Sequence[str]) -> list[Target]:
    """Return the targets in the notebooks that ``labkit hand-in`` would choose, or in a project's file."""
    lab = work.lab
    project = project_of(lab)
    targets: list[Target] = []
    if files := notebooks.choose(named=[], current=None):
        for file in files:
            targets += notebook_targets(lab, file.path, file.cells, named_folders)
    elif project and (work.folder / project.file).exists():
        targets += main_file_targets(lab, work.folder / project.file, named_folders)
    if not targets:
        problem = f"No notebook in {work.folder} can be checked."
        if files and not notebooks.warnings:
            problem = f"The notebooks in {work.folder} have no check cells. To restore them, {lab.remedy}."
        raise CourseError("\n".join([*notebooks.warnings, problem]))

    warnings = list(notebooks.warnings)
    if not named_folders:  # the student may have meant another folder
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
    if cells:
        return named_notebook_targets(lab, path, cells)
    return main_file_targets(lab, path, [str(path)])


def _only_exercises(targets: Sequence[Target], wanted: Sequence[str]) -> list[Target]:
    """Select the `wanted` exercises. Raise CourseError if one is missing, which a warning may explain."""
    available = [target.exercise for target in targets]
    if unknown := [exercise for exercise in wanted if exercise not in available]:
        problem = f"There is no check {unknown[0]} here. Choose from {', '.join(available)}."
        warnings = [f"! {warning}" for warning in targets[0].warnings]
        raise CourseError("\n".join([problem, *warnings]))
    return [target for target in targets if target.exercise in wanted]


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


class CheckArguments(NamedTuple):
    """The lab to check, and any exercises, files and folders that the student named."""

    lab_id: str
    exercises: list[str]
    paths: list[Path]


def parse_arguments(arguments: Sequence[str]) -> CheckArguments:
    """Classify the arguments. Raise CourseError if the lab is unknown, or if they name several labs.

    >>> parse_arguments(["09.1", "9.e"])
    CheckArguments(lab_id='09', exercises=['9.1', '9.E'], paths=[])
    """
    lab_ids = []
    exercises = []
    paths = []
    for argument in arguments:
        if match := LAB_OR_EXERCISE.fullmatch(argument):
            lab_ids.append(match["lab"].zfill(2))
            if match["exercise"]:
                exercises.append(f"{int(match['lab'])}.{match['exercise'].upper()}")
        else:
            paths.append(Path(argument))
    return CheckArguments(_only_lab(lab_ids, paths), exercises, paths)


def _lab_from_content(path: Path) -> str:
    """Return the number of the lab that a notebook's cells belong to, or "" if it is unknown."""
    return lab_of_notebook(path) if path.is_file() and path.suffix != ".py" else ""


def _only_lab(ids: Sequence[str], paths: Sequence[Path]) -> str:
    """Return the number of the lab that the `ids` and `paths` belong to, or else of the working directory."""
    candidates = [*map(_lab_of, paths), *ids]
    labs = [lab_id for lab_id in dict.fromkeys(candidates) if lab_id]
    if len(labs) > 1:
        raise CourseError(f"Check one lab at a time. You named labs {labs[0]} and {labs[1]}.")
    if paths and not labs:
        example = _lab_from_content(paths[0]) or "25"
        raise CourseError(
            f"Cannot tell from its name which lab {paths[0]} belongs to. Give the lab's number too, as in: "
            f"labkit check {example} {shlex.quote(str(paths[0]))}"
        )

    lab_id = labs[0] if labs else current_lab_id()
    if not lab_id:
        raise CourseError("Name the lab to check, as in: labkit check 25. Or change to the lab's folder.")
    return lab_id


def _lab_of(path: Path) -> str:
    """Return the number of a path's lab, from its folder or its name, or "" if it is unknown."""
    if lab := lab_around(path):
        return lab.id

    for lab_folder in lab_folders(installed_course()):
        lab_id = lab_folder.name[:2]
        project = project_of(Lab(lab_id, lab_folder))
        if project and project.file == path.name:  # this lab asks for a Python file with that name
            return lab_id

    folder = path.resolve() if path.is_dir() else path.resolve().parent
    for name in (path.stem, folder.name):
        prefix = name[:2]
        if prefix.isdecimal():
            return _lab_from_content(path) or prefix  # the digits may be a date, so prefer the content
    return ""
