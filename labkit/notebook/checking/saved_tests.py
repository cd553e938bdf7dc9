"""Save the failing run of a learner's own test, and load its program again for the debugger.

The file is a counterexample that belongs to no exercise. Like one from a hidden check, it repeats the run
without the test's code. It also lists the program's *sources*, each as (name, module, path): the class called
`name`, or the whole module if `name` is empty. For a project, `path` is the lab's folder.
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
from typing import Any

from labkit.judging.reproduce import reproduce
from labkit.judging.verdict import Check
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.node import Node
from labkit.nodes.plain import NotPlainData
from labkit.nodes.program import LocalProgram
from labkit.notebook.checking import failures
from labkit.notebook.checking.project_module import (
    LAB,
    calling_files,
    is_in_notebook,
    project_module,
)
from labkit.notebook.course.lab import CourseError, lab_around
from labkit.runs.scripted import ScriptedSimulation

Part = type[Node] | ModuleType
"""A node class, or a module that defines node classes."""

SOURCES, PROJECT = "sources", "<project>"
"""The key of the sources in ``Counterexample.setup``, and the module name that stands for a project."""


class NotSaved(Exception):
    """Raised if a failing run cannot be saved. The message gives the reason."""


def program_of(parts: Sequence[Part]) -> LocalProgram:
    """Build a program from modules and classes. A class replaces a module's class of the same name."""
    namespace: dict[str, Any] = {}
    for module in (part for part in parts if isinstance(part, ModuleType)):
        namespace |= vars(module)
    classes = [part for part in parts if isinstance(part, type)]
    own = {cls.__name__: cls for cls in classes}
    return LocalProgram({**LocalProgram.of(*classes).namespace, **namespace, **own})


def save(found: Counterexample, check: Check, parts: Sequence[Part]) -> Path:
    """Save a counterexample that `check` found in the program made of `parts`, and return its path."""
    if found.setup.get("kind") == "by hand":
        raise NotSaved("a test of a single node has only the steps above")
    setup = {**found.setup, SOURCES: list(map(_source_of, parts))}
    if setup["kind"] == "run" and "script" not in setup:  # a check omits the script of a very long run
        setup["script"] = _script(found, check, program_of(parts))
    try:
        return replace(found, setup=setup).save(_folder())
    except OSError as error:
        raise NotSaved(f"it cannot be written: {error}") from error


def _script(found: Counterexample, check: Check, program: LocalProgram) -> dict[str, Any]:
    try:
        rerun = reproduce(check, program, found).rerun
        run = rerun(program) if rerun else None
        if isinstance(run, ScriptedSimulation):
            return run.script()
    except (NotPlainData, ValueError) as error:
        raise NotSaved(str(error)) from error
    raise NotSaved("it cannot be repeated")


def _folder() -> Path:
    """Return the course's folder for counterexamples or, outside a course, one beside the test's file."""
    file = None if is_in_notebook() else next(calling_files(), None)
    place = file.resolve().parent if file else Path.cwd()
    lab = lab_around(place)
    return failures.folder(lab) if lab else place / ".labkit" / "counterexamples"


def _source_of(part: Part) -> list[str]:
    name = part.__name__ if isinstance(part, type) else ""
    programs = [module for key, module in list(sys.modules.items()) if key.startswith("labkit_program_")]
    for module in programs:
        if LAB in vars(module) and (module is part or vars(module).get(name) is part):
            return [name, PROJECT, str(vars(module)[LAB].folder.resolve())]
    home = sys.modules.get(part.__module__) if isinstance(part, type) else part
    if home is None or (name and vars(home).get(name) is not part):
        raise NotSaved(f"the debugger can only load classes from the top level of a file; move {name} there")
    file = vars(home).get("__file__")
    return [name, home.__name__, str(Path(file).resolve()) if file else ""]


def load(path: Path) -> tuple[Counterexample, LocalProgram]:
    """Read a file that ``save`` wrote, and load the current code of its program."""
    try:
        sources = json.loads(path.read_text(encoding="utf-8"))["setup"][SOURCES]
        sources = [(str(name), str(module), str(place)) for name, module, place in sources]
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}; run the test again") from None
    except (ValueError, KeyError, TypeError):
        raise CourseError(
            f"{path.name} is not the saved run of a test. For the failure of a check, also pass its "
            'exercise, as in debug("9.1", file=...)'
        ) from None
    module_at, parts = cache(_module_at), []
    for name, module, place in sources:
        home = module_at(module, place)
        if name and name not in vars(home):
            raise CourseError(f"{place or 'this session'} no longer defines {name}; run the test again")
        parts.append(vars(home)[name] if name else home)
    program = program_of(parts)
    return failures.read_counterexample(path, program), program


def _module_at(name: str, place: str) -> ModuleType:
    """Import the module `name`, whose file was `place` when the test ran. A notebook has no file."""
    path = Path(place)
    if not path.exists():
        raise CourseError(f"{place} no longer exists; run the test again")
    if name == PROJECT:
        if (lab := lab_around(path)) is None:
            raise CourseError(f"{place} is no longer the folder of a lab; run the test again")
        return project_module(lab)
    if name in sys.modules and _is_at(sys.modules[name], place):
        return sys.modules[name]
    if not place:
        raise CourseError("the classes of this run were defined in a notebook; open it there")
    name = path.stem if name == "__main__" else name
    root = str(path.parents[name.count(".") + (path.stem == "__init__")])
    if root not in sys.path:
        sys.path.insert(0, root)
    try:
        module = import_module(name)
    except Exception as error:
        first_line = str(error).partition("\n")[0]
        raise CourseError(
            f"importing {place} raised {type(error).__name__}: {first_line}. If the file runs its test, put "
            'that call under if __name__ == "__main__":'
        ) from None
    if not _is_at(module, place):
        raise CourseError(f"another module called {name} is in use; start Python in {path.parent}")
    return module


def _is_at(module: ModuleType, place: str) -> bool:
    file = vars(module).get("__file__")
    return (str(Path(file).resolve()) if file else "") == place
