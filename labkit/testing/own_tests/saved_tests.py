"""Save the failing run of a learner's own test, and load its program again for the debugger.

When ``verify(test, Server)`` fails, it calls ``save``. Later, perhaps in another process, ``debug(file=...)``
calls ``load``. The file is a counterexample that repeats the run without the test's code.

The *parts* of the program are the classes and modules that were passed to ``verify``. Their code is not
in the file, which only says where to import each part::

    "sources": [["Server", "store", "/home/ada/store.py"]]
"""

import json
from collections import deque
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample_file import read_counterexample
from labkit.support.errors import CourseError
from labkit.support.interpreter.atomic_file import write_gitignore
from labkit.support.shell import notebook_shell
from labkit.testing.own_tests.caller import calling_files
from labkit.testing.own_tests.import_source import (
    ClassOrModule,
    ImportSource,
    NotSaved,
    ProjectLoader,
    import_parts,
    source_of,
)
from labkit.testing.own_tests.reported_run import ReportedRun

SOURCES_KEY = "sources"
"""The key of the sources in ``Counterexample.setup``."""
RECENT_MAX = 20
"""The number of saved runs whose code and conditions a process keeps."""

_recent: deque[tuple[bytes, ReportedRun]] = deque(maxlen=RECENT_MAX)  # by the file's contents, newest first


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


def save(reported: ReportedRun, parts: Sequence[ClassOrModule]) -> Path:
    """Save the failing run of the program that is made of `parts`, and return its path."""
    example = reported.example
    setup = {**example.setup, SOURCES_KEY: [list(source_of(part)) for part in parts]}
    try:
        path = replace(example, setup=setup).save(_folder())
        _recent.appendleft((path.read_bytes(), reported))
    except OSError as error:
        raise NotSaved(f"it cannot be written: {error}") from error
    return path


def _folder() -> Path:
    """Create the folder for counterexamples, beside the notebook or the test's file."""
    test_file = None if notebook_shell() else next(calling_files(), None)
    folder = (test_file.resolve().parent if test_file else Path.cwd()) / ".labkit"
    folder.mkdir(exist_ok=True)
    write_gitignore(folder)
    return folder / "counterexamples"


def load(path: Path, load_project: ProjectLoader) -> ReportedRun:
    """Read a file that ``save`` wrote. Use the current code, unless this process has kept the old one."""
    sources = _read_sources(path)
    contents = path.read_bytes()
    for saved_contents, reported in _recent:
        if saved_contents == contents:
            return reported
    program = program_of(import_parts(sources, load_project))
    return ReportedRun(read_counterexample(path, program), program)


def _read_sources(path: Path) -> list[ImportSource]:
    try:
        sources = json.loads(path.read_text(encoding="utf-8"))["setup"][SOURCES_KEY]
        return [ImportSource(str(name), str(module), str(location)) for name, module, location in sources]
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}; run the test again") from None
    except ValueError, KeyError, TypeError:
        raise CourseError(
            f"{path.name} is not the saved run of a test. For the failure of a check, also pass its "
            'exercise, as in debug("9.1", file=...)'
        ) from None
