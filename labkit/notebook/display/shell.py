"""Information about the running notebook: its IPython shell, current cell, file and lab folder.

Executed cells are recorded by ``labkit.notebook.program.exercise``.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path, PureWindowsPath
from typing import Any

from labkit.nodes.tracebacks import is_given
from labkit.notebook.course.cell_kinds import RELEASED_ID
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.lab import lab_containing
from labkit.notebook.course.location import course_root, is_in_package

PATH_KEY = "labkit_notebook"
"""The key of the notebook's path in a request's metadata. Unlike Jupyter's variable, it follows a rename."""


def notebook_shell() -> Any:
    """Return the IPython shell, or None outside a notebook or IPython console."""
    if "IPython" not in sys.modules:
        return None
    from IPython import get_ipython

    return get_ipython()


def request_metadata(shell: Any) -> dict[str, Any]:
    """Return what the front end sent with the executing cell."""
    return shell.get_parent().get("metadata", {}) if hasattr(shell, "get_parent") else {}


def cell_id(shell: Any) -> str:
    """Return the id of the executing cell, or "" if the front end does not send cell ids."""
    return request_metadata(shell).get("cellId") or ""


def notebook_file(shell: Any) -> Path | None:
    """Return the notebook's path as reported by Jupyter or VS Code, or None if unknown or missing."""
    name = _reported_path(shell)
    return Path(name) if name.endswith(".ipynb") and Path(name).exists() else None


def _reported_path(shell: Any) -> str:
    """Return the notebook's path, or "". With a remote kernel, it is a path on the editor's machine."""
    if path := request_metadata(shell).get(PATH_KEY):
        return os.path.expanduser(path)
    return shell.user_ns.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME", "")


def in_vs_code() -> bool:
    """Return whether this code runs in a notebook or a terminal of VS Code."""
    shell = notebook_shell()
    if shell is None:
        return os.environ.get("TERM_PROGRAM") == "vscode"
    return cell_id(shell).startswith("vscode-notebook-cell:") or "__vsc_ipynb_file__" in shell.user_ns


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
    lab = _lab_number(cell_id(shell), _reported_path(shell))

    missing = f"There is no {name}.py in {Path.cwd()}"
    try:
        enclosing_lab = lab_containing(lab, file) if file else None
        labs = course_root() / "labs"
    except CourseError as error:
        return f"{missing}, and {error}"
    has_only_packaged_course = enclosing_lab is None and is_in_package(labs)
    if has_only_packaged_course:
        return f"{missing}. Move this notebook into its lab's folder, which labkit lab --copy-only creates."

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
