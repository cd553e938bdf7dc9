"""Tell where an imported module comes from, without importing it.

Only the student's own modules are handed in with a program::

    import log       # the student's: log.py is next to the notebook
    import given     # given: the lab provides it
    import json      # standard: part of Python or labkit
    import altair    # third party: installed on this machine
"""

import sys
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path

from labkit.course.program.projects.import_statements import Import
from labkit.nodes.inspection.tracebacks import is_given

ReadModule = Callable[[str], str | None]
"""Returns the source of the student's module with the given name, or None if there is no such module.

Raises ValueError if the module cannot be part of a program. The message completes "raft.py imports log, ...".
"""


def student_source(import_: Import, read: ReadModule) -> str | None:
    """Return the source of an imported module, or None if it is not the student's.

    Raises ValueError if the import would fail in the grader, with a message like those of ``ReadModule``.
    """
    name, dot, _ = import_.name.partition(".")
    if not name:
        raise ValueError(
            "but relative imports are not supported. Import the module by its name, without a dot"
        )
    if (source := read(name)) is not None:
        if dot:
            raise ValueError(f"but {name}.py is a module, not a package")
        if import_.is_call:
            raise ValueError(f"but with a function call, which fails in the grader. Write: import {name}")
        return source
    if is_standard(name) or is_given(name):
        return None
    location = location_of(name)
    is_library = bool(location and {"site-packages", "dist-packages"} & {*location.parts})
    # A conditional import of an absent module may be harmless. If it fails, the traceback names it.
    if not is_library and (import_.must_exist or location):
        raise ValueError(
            f"which is not an installed library, and there is no {name}.py next to the notebook. "
            "Files in other folders are not handed in"
        )
    return None


def is_student_module(name: str, read: ReadModule) -> bool:
    """Whether `name` is a module of the student's that can be part of a program."""
    try:
        return name.isidentifier() and read(name) is not None
    except ValueError:
        return False


def is_standard(name: str) -> bool:
    """Whether `name` belongs to Python's standard library or to labkit."""
    package = name.partition(".")[0]
    return package in sys.stdlib_module_names or package == "labkit"


def is_third_party(name: str) -> bool:
    return not is_standard(name) and not is_given(name) and location_of(name) is not None


def location_of(name: str) -> Path | None:
    """Return the path from which this process would import a top-level module, without importing it."""
    try:
        spec = find_spec(name)
    except ImportError, ValueError:
        return None
    paths = [spec.origin, *(spec.submodule_search_locations or ())] if spec else []
    return next(map(Path, filter(None, paths)), None)
