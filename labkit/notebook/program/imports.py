"""Find the student's own modules that a project's program imports. The code is parsed, never run."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import Section
from labkit.loading.selection import select
from labkit.loading.statements import IMPORTS, answers_within, imported_names, parsed
from labkit.nodes.handle import is_given

PROGRAM_BYTES_MAX = 200_000
"""The limit on the total size of a program's files."""
MODULES_MAX = 20
"""The maximum number of modules in a program, not counting its main file."""
MAIN_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")
IMPORT_FUNCTIONS = ("importlib.import_module", "import_module", "__import__")

ReadModule = Callable[[str], str | None]
"""Returns the source of the student's module with the given name, or None if there is no such module.

Raises ValueError if the module cannot be part of a program. The message completes "raft.py imports log, ...".
"""


class Import(NamedTuple):
    """An import of the module `name`."""

    name: str
    place: str
    must_exist: bool
    """True for a top-level statement, and in code that uses ``sys.path`` to reach other folders."""
    is_call: bool = False
    """True for a call such as ``importlib.import_module("log")``, as opposed to a statement."""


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
            source = None if file in files and not one.is_call else _source(one, read)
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
    every = [use.statement for use in parsed(source).every]
    uses_path = "sys.path" in source and any(_uses_search_path(one) for one in every if not _is_main(one))
    for statement in every if statements is None else statements:
        parts = getattr(statement, "orelse", ()) if _is_main(statement) else [statement]
        for node in (node for part in parts for node in ast.walk(part)):
            if isinstance(node, IMPORTS):
                for module in imported_names(node):
                    yield Import(module, f"{name}, line {node.lineno},", uses_path or node is statement)
            elif isinstance(node, ast.Call) and (module := _imported_by(node)):
                yield Import(module, f"{name}, line {node.lineno},", uses_path, is_call=True)


def needed_imports(sections: Sequence[Section], read: ReadModule) -> Iterator[Import]:
    """Yield the imports that the answers in cells depend on. Cells also import for tests and charts."""
    needed = select(tuple(one.source for one in sections)).needed
    for one in sections:
        used = (use.statement for use in parsed(one.source).every if use.made & needed or answers_within(use))
        for found in imports_in(one.name, one.source, used):
            # A setup cell imports the lab's own modules, but students add their imports to it too.
            if not one.name.startswith("setup") or _is_students(found.name, read):
                yield found


def _is_students(name: str, read: ReadModule) -> bool:
    try:
        return read(name) is not None
    except ValueError:
        return False


def _is_main(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.If) and ast.unparse(statement.test) in MAIN_GUARDS


def _uses_search_path(statement: ast.stmt) -> bool:
    attributes = (node for node in ast.walk(statement) if isinstance(node, ast.Attribute))
    return any(node.attr == "path" and getattr(node.value, "id", "") == "sys" for node in attributes)


def _imported_by(call: ast.Call) -> str:
    """Return the module that a call such as ``import_module("log")`` names, or "" for any other call."""
    name = call.args[0].value if call.args and isinstance(call.args[0], ast.Constant) else None
    return name if isinstance(name, str) and ast.unparse(call.func) in IMPORT_FUNCTIONS else ""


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
        if one.is_call:
            raise ValueError(f"but with a function call, which fails in the grader. Write: import {name}")
        return source
    if is_standard(name) or is_given(name):
        return None
    location = location_of(name)
    is_library = bool(location and {"site-packages", "dist-packages"} & {*location.parts})
    # A conditional import of an absent module may be harmless. If it fails, the traceback names it.
    if not is_library and (one.must_exist or location):
        raise ValueError(
            f"which is not an installed library, and there is no {name}.py next to the notebook. "
            "Files in other folders are not handed in"
        )
    return None


def location_of(name: str) -> Path | None:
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
