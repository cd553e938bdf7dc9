"""Save the failing run of a learner's own test, and load its program again for the debugger.

When ``verify(test, Server)`` fails, it calls ``save``. Later, perhaps in another process, ``debug(file=...)``
calls ``load``. The file is a counterexample that repeats the run without the test's code.

The *parts* of the program are the classes and modules that were passed to ``verify``. Their code is not
saved, because the debugger should run the current version. The file only says where to import each part::

    "sources": [["Server", "store", "/home/ada/store.py"]]
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

from labkit.judging.reproduce import reproduce
from labkit.judging.verdicts.check_types import Check
from labkit.nodes.plain_data.plain import NotPlainData
from labkit.nodes.program import LocalProgram
from labkit.notebook.checking import failures
from labkit.notebook.checking.caller import calling_files, is_in_notebook
from labkit.notebook.checking.import_source import (
    ClassOrModule,
    ImportSource,
    NotSaved,
    import_parts,
    source_of,
)
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.lab import lab_around
from labkit.reports.counterexample import Counterexample
from labkit.runs.simulator.scripted import ScriptedSimulation

SOURCES_KEY = "sources"
"""The key of the sources in ``Counterexample.setup``."""


def program_of(parts: Sequence[ClassOrModule]) -> LocalProgram:
    """Build a program from modules and classes. A class replaces a module's class of the same name."""
    namespace: dict[str, Any] = {}
    for part in parts:
        if isinstance(part, ModuleType):
            namespace |= vars(part)
    classes = [part for part in parts if isinstance(part, type)]
    classes_by_name = {cls.__name__: cls for cls in classes}
    return LocalProgram(
        {**LocalProgram.of(*classes).namespace, **namespace, **classes_by_name}
    ).with_own_values()


def save(example: Counterexample, check: Check, parts: Sequence[ClassOrModule]) -> Path:
    """Save a counterexample that `check` found in the program made of `parts`, and return its path."""
    is_single_node_test = example.setup.get("kind") == "by hand"
    if is_single_node_test:
        raise NotSaved("a test of a single node has only the steps above")
    setup = {**example.setup, SOURCES_KEY: [list(source_of(part)) for part in parts]}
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


def load(path: Path) -> tuple[Counterexample, LocalProgram]:
    """Read a file that ``save`` wrote, and load the current code of its program."""
    program = program_of(import_parts(_read_sources(path)))
    return failures.read_counterexample(path, program), program


def _read_sources(path: Path) -> list[ImportSource]:
    try:
        sources = json.loads(path.read_text(encoding="utf-8"))["setup"][SOURCES_KEY]
        return [ImportSource(str(name), str(module), str(location)) for name, module, location in sources]
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}; run the test again") from None
    except (ValueError, KeyError, TypeError):
        raise CourseError(
            f"{path.name} is not the saved run of a test. For the failure of a check, also pass its "
            'exercise, as in debug("9.1", file=...)'
        ) from None
