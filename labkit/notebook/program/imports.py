"""Find the student's own modules that a project's program imports. The code is parsed, never run."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Iterable, Iterator
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import Section
from labkit.loading.statements import IMPORTS, imported_names, parsed
from labkit.nodes.handle import is_given

PROGRAM_BYTES_MAX = 200_000
"""The limit on the total size of a program's files."""
MODULES_MAX = 20
"""The maximum number of modules in a program, not counting its main file."""
MAIN_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")

ReadModule = Callable[[str], str | None]
"""Returns the source of the student's module with the given name, or None if there is no such module.

Raises ValueError if the module cannot be part of a program. The message completes "raft.py imports log, ...".
"""


class Import(NamedTuple):
    """An import of the module `name`. It is *unconditional* if it is a top-level statement."""

    name: str
    place: str
    is_unconditional: bool


class Found(NamedTuple):
    """A program's modules, and a message for each import that cannot work in the grader."""

    modules: tuple[Section, ...] = ()
    errors: tuple[str, ...] = ()
    over_limit: str = ""
    """The limit that the program exceeds, if any. The search stops at the module that exceeds it."""


def find_modules(imports: Iterable[Import], read: ReadModule, main: Section | None = None) -> Found:
    """Follow `imports` transitively. `main` is the program's main file, or None if it is in cells."""
    waiting, errors = list(imports), dict[str, str]()
    files = {main.name: main.source} if main else {}
    over_limit = ""
    while waiting and not over_limit:
        one = waiting.pop(0)
        file = f"{one.name}.py"
        try:
            source = None if file in files else _source(one, read)
        except ValueError as error:
            errors.setdefault(one.name, f"{one.place} imports {one.name}, {error}.")
            continue
        if source is not None:
            files[file] = source
            over_limit = _exceeded_limit(files, len(files) - bool(main))
            waiting += () if over_limit else imports_in(file, source)
    modules = (Section(*one) for one in sorted(files.items()) if not (main and one[0] == main.name))
    return Found(tuple(modules), tuple(errors.values()), over_limit)


def imports_in(name: str, source: str, statements: Iterable[ast.stmt] | None = None) -> Iterator[Import]:
    """Yield the imports at any depth of a file or cell, or of some of its top-level `statements`."""
    for statement in (use.statement for use in parsed(source).every) if statements is None else statements:
        is_main = isinstance(statement, ast.If) and ast.unparse(statement.test) in MAIN_GUARDS
        parts = getattr(statement, "orelse", ()) if is_main else [statement]
        for node in (node for part in parts for node in ast.walk(part) if isinstance(node, IMPORTS)):
            for module in imported_names(node):
                yield Import(module, f"{name}, line {node.lineno},", node is statement)


def is_standard(name: str) -> bool:
    """Whether `name` belongs to Python's standard library or to labkit."""
    package = name.partition(".")[0]
    return package in sys.stdlib_module_names or package == "labkit"


def _source(one: Import, read: ReadModule) -> str | None:
    """Return the source of an imported module, or None if it is not the student's. May raise ValueError."""
    name, dot, _ = one.name.partition(".")
    if not name:
        raise ValueError(
            "but relative imports are not supported. Import the module by its name, without a dot"
        )
    if (source := read(name)) is not None:
        if dot:
            raise ValueError(f"but {name}.py is a module, not a package")
        return source
    if is_standard(name) or is_given(name):
        return None
    location = _location(name)
    is_library = bool(location and {"site-packages", "dist-packages"} & {*location.parts})
    # A conditional import of an absent module may be harmless. If it fails, the traceback names it.
    if not is_library and (one.is_unconditional or location):
        raise ValueError(
            f"which is not an installed library, and there is no {name}.py next to the notebook. "
            "Files in other folders are not handed in"
        )
    return None


def _location(name: str) -> Path | None:
    """Return the path from which this process would import a top-level module, without importing it."""
    try:
        spec = find_spec(name)
    except (ImportError, ValueError):
        return None
    paths = [spec.origin, *(spec.submodule_search_locations or ())] if spec else []
    return next(map(Path, filter(None, paths)), None)


def _exceeded_limit(files: dict[str, str], modules: int) -> str:
    if modules > MODULES_MAX:
        return (
            f"your program imports more than {MODULES_MAX} of your modules, which is the limit. Merge some."
        )
    if sum(len(source.encode(errors="replace")) for source in files.values()) > PROGRAM_BYTES_MAX:
        return f"{', '.join(files)} are too large: the limit is {PROGRAM_BYTES_MAX:,} bytes in total."
    return ""
