"""Resolve the arguments of ``labkit check`` to *targets*: exercises, parts or milestones in saved work."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from labkit.command.hand_in_notebooks import LabNotebooks
from labkit.command.saved import SavedNotebook, asked_in
from labkit.judging.verdict import Check
from labkit.notebook.checking.runner import Executor
from labkit.notebook.course.cells import read_notebook
from labkit.notebook.course.lab import CourseError, Lab, course_root, load_lab
from labkit.notebook.display.report import Report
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


def targets_of(arguments: Sequence[str]) -> list[Target]:
    """Return the targets that labs, exercise ids and files name. Raise CourseError if there are none."""
    ids = [found for argument in arguments if (found := ID.fullmatch(argument))]
    paths = [Path(argument) for argument in arguments if not ID.fullmatch(argument)]
    labs = [_lab_of(path) for path in paths]
    labs += [load_lab(found[1], labs[0].root if labs else None) for found in ids]
    lab = labs[0] if labs else _current_lab()
    if other := next((one for one in labs if one.id != lab.id), None):
        raise CourseError(f"Check one lab at a time. You named labs {lab.id} and {other.id}.")

    files = [path for path in paths if not path.is_dir()]
    targets = [one for path in files for one in _targets_in(lab, path, [str(path)])]
    targets = targets or _targets_of_lab(lab, [str(path) for path in paths])
    wanted = [f"{int(found[1])}.{found[2].upper()}" for found in ids if found[2]]
    available = [target.exercise for target in targets]
    if unknown := [exercise for exercise in wanted if exercise not in available]:
        raise CourseError(f"There is no check {unknown[0]} here. Choose from {', '.join(available)}.")
    return [target for target in targets if not wanted or target.exercise in wanted]


def _targets_of_lab(lab: Lab, arguments: Sequence[str]) -> list[Target]:
    """Return the targets in the notebooks that ``labkit hand-in`` would choose, or in a project's file."""
    notebooks, project = LabNotebooks(lab), project_of(lab)
    paths = [copy.path for copy in notebooks.choose([], None)]
    if not paths and project and (lab.folder / project.file).exists():
        paths = [lab.folder / project.file]
    if not paths:
        raise CourseError("\n".join([f"{lab.folder} has no notebook to check.", *notebooks.warnings]))
    found = [target for path in paths for target in _targets_in(lab, path, arguments, only_asked=True)]
    if not found:
        raise CourseError(
            f"The notebooks in {lab.folder} have no check cells. Run labkit lab to restore them."
        )
    return [replace(target, warnings=(*target.warnings, *notebooks.warnings)) for target in found]


def _targets_in(
    lab: Lab, path: Path, arguments: Sequence[str], *, only_asked: bool = False
) -> Iterator[Target]:
    """Yield a target for each check cell of a notebook, or for each milestone of a project.

    A notebook without check cells gets all of the lab's checks, unless `only_asked` is true.
    """
    cells, project = [] if path.suffix == ".py" else read_notebook(path), project_of(lab)
    if not cells and not (project and path.name == project.file and path.exists()):
        file = f", or its file {project.file}" if project else ""
        raise CourseError(f"{path} cannot be checked. Name the lab's notebook{file}.")
    code = saved_code(project, cells, path.parent, lab.folder) if project else None
    notebook = SavedNotebook(lab, cells, code=code)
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


def _lab_of(path: Path) -> Lab:
    """Return the lab identified by the two-digit prefix of the file's name or its folder's name."""
    place = path.resolve() if path.is_dir() else path.resolve().parent
    for part in (path.stem, place.name):
        if part[:2].isdigit():
            return load_lab(part[:2], course_root(place))
    raise CourseError(
        f"Cannot tell which lab {path} belongs to. The file or its folder must start with the lab's "
        "two-digit number."
    )


def _current_lab() -> Lab:
    for folder in (Path.cwd(), *Path.cwd().parents):
        if folder.parent.name == "labs" and folder.name[:2].isdigit():
            return _lab_of(folder)
    raise CourseError("Name the lab to check, as in: labkit check 25. Or change to the lab's folder.")
