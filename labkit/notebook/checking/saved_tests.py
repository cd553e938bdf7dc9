"""Save the failing run of a learner's own test, and load its program again for the debugger.

When ``verify(test, Server)`` fails, it calls ``save``. Later, perhaps in another process, ``debug(file=...)``
calls ``load``. The file is a counterexample that repeats the run without the test's code.

The *parts* of the program are the classes and modules that were passed to ``verify``. Their code is not
saved, because the debugger should run the current version. The file only says where to import each part::

    "sources": [["Server", "store", "/home/ada/store.py"]]
"""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from dataclasses import replace
from functools import cache
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from labkit.judging.reproduce import reproduce
from labkit.judging.verdict import Check
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.node import Node
from labkit.nodes.plain import NotPlainData
from labkit.nodes.program import LocalProgram
from labkit.notebook.checking import failures
from labkit.notebook.checking.project_module import (
    LAB_ATTRIBUTE,
    calling_files,
    is_in_notebook,
    project_module,
)
from labkit.notebook.course.lab import CourseError, lab_around
from labkit.runs.scripted import ScriptedSimulation

ClassOrModule = type[Node] | ModuleType
"""A node class, or a module that defines node classes."""

SOURCES_KEY = "sources"
"""The key of the sources in ``Counterexample.setup``."""
PROJECT_MODULE = "<project>"
"""The module name that stands for a program from ``load_project()``."""


class _ImportSource(NamedTuple):
    """Where a part of the program comes from. It is saved as a list."""

    class_name: str
    """The name of the class, or "" for the whole module."""
    module_name: str
    location: str
    """The module's file, the lab's folder for a project, or "" for a notebook."""


class NotSaved(Exception):
    """Raised if a failing run cannot be saved. The message gives the reason."""


def program_of(parts: Sequence[ClassOrModule]) -> LocalProgram:
    """Build a program from modules and classes. A class replaces a module's class of the same name."""
    namespace: dict[str, Any] = {}
    for part in parts:
        if isinstance(part, ModuleType):
            namespace |= vars(part)
    classes = [part for part in parts if isinstance(part, type)]
    classes_by_name = {cls.__name__: cls for cls in classes}
    return LocalProgram({**LocalProgram.of(*classes).namespace, **namespace, **classes_by_name})


def save(example: Counterexample, check: Check, parts: Sequence[ClassOrModule]) -> Path:
    """Save a counterexample that `check` found in the program made of `parts`, and return its path."""
    is_single_node_test = example.setup.get("kind") == "by hand"
    if is_single_node_test:
        raise NotSaved("a test of a single node has only the steps above")
    setup = {**example.setup, SOURCES_KEY: [list(_source_of(part)) for part in parts]}
    is_simulation = setup["kind"] == "run"
    if is_simulation and "script" not in setup:  # a check omits the script of a very long run
        setup["script"] = _record_script(example, check, program_of(parts))
    try:
        return replace(example, setup=setup).save(_folder())
    except OSError as error:
        raise NotSaved(f"it cannot be written: {error}") from error


def _record_script(example: Counterexample, check: Check, program: LocalProgram) -> dict[str, Any]:
    """Repeat a simulation, and return its *script*: the data that replays it without the test's code."""
    try:
        rerun = reproduce(check, program, example).rerun
        run = rerun(program) if rerun else None
        if isinstance(run, ScriptedSimulation):
            return run.script()
    except (NotPlainData, ValueError) as error:
        raise NotSaved(str(error)) from error
    raise NotSaved("it cannot be repeated")


def _folder() -> Path:
    """Return the course's folder for counterexamples or, outside a course, one beside the test's file."""
    test_file = None if is_in_notebook() else next(calling_files(), None)
    test_folder = test_file.resolve().parent if test_file else Path.cwd()
    lab = lab_around(test_folder)
    return failures.folder(lab) if lab else test_folder / ".labkit" / "counterexamples"


def _source_of(part: ClassOrModule) -> _ImportSource:
    """Return where `part` can be imported from. Raise NotSaved if it cannot, as for a local class."""
    class_name = part.__name__ if isinstance(part, type) else ""
    for project in _loaded_projects():
        if project is part or vars(project).get(class_name) is part:
            lab = vars(project)[LAB_ATTRIBUTE]
            return _ImportSource(class_name, PROJECT_MODULE, str(lab.folder.resolve()))

    module = sys.modules.get(part.__module__) if isinstance(part, type) else part
    if module is None or (class_name and vars(module).get(class_name) is not part):
        raise NotSaved(
            f"the debugger can only load classes from the top level of a file; move {class_name} there"
        )
    return _ImportSource(class_name, module.__name__, _file_of(module))


def _loaded_projects() -> list[ModuleType]:
    """Return the modules that ``load_project()`` has created."""
    programs = [module for name, module in list(sys.modules.items()) if name.startswith("labkit_program_")]
    return [module for module in programs if LAB_ATTRIBUTE in vars(module)]


def load(path: Path) -> tuple[Counterexample, LocalProgram]:
    """Read a file that ``save`` wrote, and load the current code of its program."""
    import_once = cache(_import_from)  # so that a project is loaded only once for all of its classes
    parts: list[ClassOrModule] = []
    for source in _read_sources(path):
        module = import_once(source.module_name, source.location)
        if not source.class_name:
            parts.append(module)
        elif source.class_name in vars(module):
            parts.append(vars(module)[source.class_name])
        else:
            location = source.location or "this session"
            raise CourseError(f"{location} no longer defines {source.class_name}; run the test again")

    program = program_of(parts)
    return failures.read_counterexample(path, program), program


def _read_sources(path: Path) -> list[_ImportSource]:
    try:
        sources = json.loads(path.read_text(encoding="utf-8"))["setup"][SOURCES_KEY]
        return [_ImportSource(str(name), str(module), str(location)) for name, module, location in sources]
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}; run the test again") from None
    except (ValueError, KeyError, TypeError):
        raise CourseError(
            f"{path.name} is not the saved run of a test. For the failure of a check, also pass its "
            'exercise, as in debug("9.1", file=...)'
        ) from None


def _import_from(name: str, location: str) -> ModuleType:
    """Import the module `name`, whose file was `location` when the test ran. A notebook has no file."""
    path = Path(location)
    if not path.exists():
        raise CourseError(f"{location} no longer exists; run the test again")
    if name == PROJECT_MODULE:
        lab = lab_around(path)
        if lab is None:
            raise CourseError(f"{location} is no longer the folder of a lab; run the test again")
        return project_module(lab)
    if name in sys.modules and _file_of(sys.modules[name]) == location:
        return sys.modules[name]
    if not location:
        raise CourseError("the classes of this run were defined in a notebook; open it there")
    return _import_file(name, location)


def _import_file(name: str, location: str) -> ModuleType:
    """Import the module `name`, and make sure that it comes from the file at `location`."""
    path = Path(location)
    if name == "__main__":  # the test ran as a script
        name = path.stem
    _make_importable(name, path)
    try:
        module = import_module(name)
    except Exception as error:
        first_line = str(error).partition("\n")[0]
        raise CourseError(
            f"importing {location} raised {type(error).__name__}: {first_line}. If the file runs its test, "
            'put that call under if __name__ == "__main__":'
        ) from None
    if _file_of(module) != location:
        raise CourseError(f"another module called {name} is in use; start Python in {path.parent}")
    return module


def _make_importable(name: str, file: Path) -> None:
    """Add the folder to ``sys.path`` from which ``import name`` finds `file`."""
    package_depth = name.count(".")
    if file.stem == "__init__":
        package_depth += 1
    root = str(file.parents[package_depth])
    if root not in sys.path:
        sys.path.insert(0, root)


def _file_of(module: ModuleType) -> str:
    """Return the absolute path of a module's file, or "" if it has none."""
    file = vars(module).get("__file__")
    return str(Path(file).resolve()) if file else ""
