"""pytest hooks that let a learner's tests import from their project's folder, wherever pytest is started.

Every lab has modules with the same names, such as ``given``. So while a project's tests are collected or run,
the modules of the other projects are set aside. Tests outside a project's folder are not affected.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from types import ModuleType
from typing import Any

_current: Path | None = None
_set_aside: dict[Path, dict[str, ModuleType]] = {}


def pytest_load_initial_conftests(early_config: Any) -> None:
    """Enter the first argument's project, whose ``conftest.py`` pytest imports before it collects."""
    first = next(iter(early_config.known_args_namespace.file_or_dir), "")
    path = Path(os.path.abspath(first.partition("::")[0]))
    for folder in (*path.parents, path, *path.glob("test*")):
        _enter_for_conftest(folder)


def pytest_collectstart(collector: Any) -> None:
    """Switch projects before a test file, or a folder's ``conftest.py``, is imported."""
    _enter(collector.path)
    _enter_for_conftest(collector.path)


def pytest_runtest_setup(item: Any) -> None:
    """Switch projects before a test runs."""
    _enter(item.path)


def _enter_for_conftest(folder: Path) -> None:
    if os.path.isfile(conftest := folder / "conftest.py"):
        _enter(conftest)


def _enter(file: Path) -> None:
    global _current
    labs = (folder for folder in file.parents if folder.parent.name == "labs")
    folder = next((folder for folder in labs if (folder / "project.json").is_file()), None)
    if file.suffix != ".py" or folder is None or folder == _current:
        return
    if _current is not None:
        names = [name for name, module in list(sys.modules.items()) if _is_from(module, _current)]
        _set_aside[_current] = {name: sys.modules.pop(name) for name in names}
        sys.path[:] = [entry for entry in sys.path if Path(entry) != _current]
    sys.modules.update(_set_aside.pop(folder, {}))
    sys.path.insert(0, str(folder))
    _current = folder


def _is_from(module: object, folder: Path) -> bool:
    """Whether a module was loaded from `folder`. A virtual environment in that folder does not count."""
    file = getattr(module, "__dict__", {}).get("__file__")
    return isinstance(file, str) and Path(file).is_relative_to(folder) and "site-packages" not in file
