"""pytest hooks that let a learner's tests import from their project's folder, wherever pytest is started.

To *enter* a project is to put its folder first on ``sys.path``.

Every lab has modules with the same names, such as ``given``. So while a project's tests are collected or run,
the modules of the other projects are set aside. Tests outside a project's folder are not affected.
"""

import os
import sys
from collections.abc import Iterable
from pathlib import Path
from types import ModuleType
from typing import Protocol

_current_project: Path | None = None
_set_aside: dict[Path, dict[str, ModuleType]] = {}
"""The modules that were taken out of ``sys.modules``, by their project's folder."""


class _PytestNode(Protocol):
    """A pytest collector or test item."""

    path: Path


def enter_first_project(arguments: Iterable[str]) -> None:
    """Enter the first path's project, whose ``conftest.py`` pytest imports before it collects.

    `arguments` also has the values of options that a ``conftest.py`` defines, which can be any text.
    """
    paths = (argument.partition("::")[0] for argument in arguments)
    first_existing = next(filter(os.path.exists, paths), os.curdir)
    path = Path(os.path.abspath(first_existing))
    # pytest also imports the conftest.py of each test* subfolder at startup.
    for folder in (*path.parents, path, *path.glob("test*")):
        _enter_for_conftest(folder)


def pytest_collectstart(collector: _PytestNode) -> None:
    """Switch projects before a test file, or a folder's ``conftest.py``, is imported."""
    _enter(collector.path)
    _enter_for_conftest(collector.path)


def pytest_runtest_setup(item: _PytestNode) -> None:
    """Switch projects before a test runs."""
    _enter(item.path)


def _enter_for_conftest(folder: Path) -> None:
    conftest = folder / "conftest.py"
    if os.path.isfile(conftest):
        _enter(conftest)


def _enter(file: Path) -> None:
    """If `file` is a Python file in a project, make imports find that project's modules."""
    global _current_project
    if file.suffix != ".py":
        return
    folder = next(filter(_is_project, file.parents), None)
    if folder is None or folder == _current_project:
        return

    if _current_project is not None:
        _leave(_current_project)
    sys.modules.update(_set_aside.pop(folder, {}))
    sys.path.insert(0, str(folder))
    _current_project = folder


def _leave(folder: Path) -> None:
    """Set a project's modules aside, and take its folder off the import path."""
    names = [name for name, module in list(sys.modules.items()) if _is_from(module, folder)]
    _set_aside[folder] = {name: sys.modules.pop(name) for name in names}
    sys.path[:] = [entry for entry in sys.path if Path(entry) != folder]


def _is_project(folder: Path) -> bool:
    """Whether this is a project's folder, which a team may copy out of the course under any name."""
    return all(os.path.isfile(folder / name) for name in ("project.json", "given.py"))


def _is_from(module: object, folder: Path) -> bool:
    """Whether a module was loaded from `folder`. A virtual environment in that folder does not count."""
    file = getattr(module, "__dict__", {}).get("__file__")
    return isinstance(file, str) and Path(file).is_relative_to(folder) and "site-packages" not in file
