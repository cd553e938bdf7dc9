"""Explain a failed import of a lab's ``given.py``, as in a notebook that was moved out of its folder."""

from pathlib import Path, PureWindowsPath
from typing import Any

from labkit.course.files.cell_kinds import RELEASED_ID
from labkit.course.files.lab import lab_containing
from labkit.course.files.location import course_root, is_in_package
from labkit.nodes.inspection.tracebacks import is_given
from labkit.support.errors import CourseError
from labkit.support.shell import cell_id, notebook_file, notebook_shell, reported_path


class GivenFinder:
    """Explains a failed import of ``given.py`` by saying where that file is.

    It is the last finder on ``sys.meta_path``, so Python asks it only after all others have failed.
    """

    def find_spec(self, name: str, *_: Any) -> None:
        """Raise a helpful ModuleNotFoundError for a lab's ``given`` modules, and ignore all others."""
        if is_given(name):
            raise ModuleNotFoundError(_where_given_is(name), name=name)


def _lab_number(cell: str, notebook: str) -> str:
    """Read the lab's two digits from the id of a course cell, such as "ex-09-1", or the notebook's name."""
    if match := RELEASED_ID.fullmatch(cell):
        _kind, lab, _name = match.groups()
        return lab
    digits = PureWindowsPath(notebook).name[:2]  # it splits at either kind of slash
    return digits if digits.isdecimal() else "no lab"  # a placeholder that matches no lab's folder


def _where_given_is(name: str) -> str:
    """Explain where the module `name`, which a lab supplies, is and how to make it importable."""
    shell = notebook_shell()
    file = notebook_file(shell)
    lab = _lab_number(cell_id(shell), reported_path(shell))

    missing = f"There is no {name}.py in {Path.cwd()}"
    try:
        enclosing_lab = lab_containing(lab, file) if file else None
        labs = course_root() / "labs"
    except CourseError as error:
        return f"{missing}, and {error}"
    has_only_packaged_course = enclosing_lab is None and is_in_package(labs)
    if has_only_packaged_course:
        return f"{missing}. Move this notebook into its lab's folder, which labkit lab --copy-only creates."

    if enclosing_lab and not (enclosing_lab.folder / f"{name}.py").exists():
        return f"There is no {name}.py in {enclosing_lab.folder}. To restore it, {enclosing_lab.remedy}."

    folders_with_module = (
        folder for folder in sorted(labs.glob(f"{lab}_*")) if (folder / f"{name}.py").exists()
    )
    folder = enclosing_lab.folder if enclosing_lab else next(folders_with_module, None)
    if folder is None:
        return (
            f"{missing}. Choose this notebook's lab among the folders in {labs}. "
            "Change to that folder with %cd in a new cell, then rerun this cell."
        )
    command = f"import os; os.chdir({str(folder)!r})"
    return f"{missing}; it is in {folder}. Run this in a new cell, then rerun this cell: {command}"
