"""Find the student's own modules that a project's program imports, so that they are handed in with it.

In a *project* lab, the student writes a whole program, in notebook cells or in a main file. If ``raft.py``
imports ``json`` and ``log``, and ``log.py`` imports ``entries``, then ``find_modules`` returns ``entries.py``
and ``log.py``, each as a ``Section`` (a name and its source). The code is parsed, never run.

A module must be a plain file next to the notebook. Libraries and the *given* code, which the lab provides,
are not handed in. Other imports, such as a relative one, get an error message.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Iterable, Sequence
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import Section
from labkit.loading.load_safety import EXPERIMENT_API
from labkit.loading.module_calls import changes_on_import
from labkit.loading.statements import names_defined_by, names_read_by, parsed
from labkit.nodes.handle import is_given
from labkit.notebook.program.import_statements import (
    Import,
    attributes_used,
)
from labkit.notebook.program.import_statements import imports_in as imports_in
from labkit.notebook.program.project_source import file_syntax_error
from labkit.notebook.program.unused_functions import (
    is_main_block,
    used_functions,
)

PROGRAM_BYTES_MAX = 200_000
"""The limit on the total size of a program's files."""
MODULES_MAX = 20
"""The maximum number of modules in a program, not counting its main file."""
SPLIT_ADVICE = "If your nodes need a part of it, move that part to a module of its own"
FILE_ACCESS = frozenset({"__file__", "open"})

ReadModule = Callable[[str], str | None]
"""Returns the source of the student's module with the given name, or None if there is no such module.

Raises ValueError if the module cannot be part of a program. The message completes "raft.py imports log, ...".
"""


class ImportedModules(NamedTuple):
    """A program's modules, and a message for each import that cannot work in the grader."""

    modules: tuple[Section, ...] = ()
    errors: tuple[str, ...] = ()
    over_limit: str = ""
    """The limit that the program exceeds, if any. The search stops at the module that exceeds it."""


def find_modules(
    imports: Iterable[Import], read: ReadModule, main: Section | None = None, cells: Sequence[Section] = ()
) -> ImportedModules:
    """Follow `imports` transitively. The program is in the file `main` or else in `cells`.

    An import in a function that appears unused, such as a test, is *optional*: it never causes an error. Its
    module is still included if that is safe, because code can call a function without naming it.
    """
    imports = list(imports)
    program, unused = _follow(imports, read, main, cells)
    candidates = {import_.name: import_ for import_ in unused if is_students(import_.name, read)}
    for candidate in candidates.values():
        extended_imports = [*imports, candidate._replace(scope=None)]  # without a scope, it is followed
        extended, _ = _follow(extended_imports, read, main, cells)
        if why_unsafe(extended, program):
            continue
        if any(changes_on_import(module, program.modules) for module in added_modules(extended, program)):
            continue
        imports = extended_imports
        program = extended
    return program


def added_modules(extended: ImportedModules, program: ImportedModules) -> list[Section]:
    """Return the modules of `extended` that `program` lacks."""
    return [module for module in extended.modules if module not in program.modules]


def _follow(
    imports: Sequence[Import], read: ReadModule, main: Section | None, cells: Sequence[Section]
) -> tuple[ImportedModules, list[Import]]:
    """Follow the imports in the code that the program uses. Also return the imports in its other code."""
    search = _ModuleSearch(imports, read, main)
    while not search.over_limit:
        reachable = search.take_reachable(cells)
        if not reachable:
            break
        for import_ in reachable:
            search.follow(import_)
    return search.result(), search.waiting


class _ModuleSearch:
    """The files that have been found so far, and the imports that are `waiting` to be followed."""

    def __init__(self, imports: Sequence[Import], read: ReadModule, main: Section | None) -> None:
        self.waiting = list(imports)
        self.over_limit = ""
        self._read = read
        self._main_name = main.name if main else None
        self._files = {main.name: main.source} if main else {}
        self._errors: dict[str, str] = {}  # the first error for each module name

    def take_reachable(self, cells: Sequence[Section]) -> list[Import]:
        """Remove and return the waiting imports that are in a cell, or in code that the program uses."""
        sources = self._files | {cell.name: cell.source for cell in cells}
        used_scopes = {None, *used_functions(sources)}
        reachable = [import_ for import_ in self.waiting if import_.scope in used_scopes]
        self.waiting = [import_ for import_ in self.waiting if import_.scope not in used_scopes]
        return reachable

    def follow(self, import_: Import) -> None:
        """Add an imported module if it is the student's, and queue its imports."""
        file = f"{import_.name}.py"
        if self.over_limit or (file in self._files and not import_.is_call):
            return
        try:
            source = _student_source(import_, self._read)
        except ValueError as error:
            self._errors.setdefault(import_.name, f"{import_.place} imports {import_.name}, {error}.")
            return
        if source is None:
            return

        self._files[file] = source
        self.over_limit = _exceeded_limit(self._files, len(self._module_files()))
        if not self.over_limit:
            self.waiting += imports_in(file, source)

    def result(self) -> ImportedModules:
        modules = tuple(Section(file, self._files[file]) for file in self._module_files())
        return ImportedModules(modules, tuple(self._errors.values()), self.over_limit)

    def _module_files(self) -> list[str]:
        return sorted(file for file in self._files if file != self._main_name)


def why_unsafe(extended: ImportedModules, program: ImportedModules) -> str:
    """Return the reason not to add optional modules to `program`, or "". `extended` includes them.

    They must not break a limit or add an error. Nor may they be *experiments*: code that tests or plots the
    program, and that must not run inside a node.
    """
    if extended.over_limit:
        return extended.over_limit.removesuffix(".")
    for error in extended.errors:
        if error not in program.errors:
            return error.removesuffix(".")

    for module in added_modules(extended, program):
        if error := file_syntax_error(module.source):
            return f"{module.name}, {error}"
        if module.name.startswith("test_") or module.name.endswith("_test.py"):
            return f"{module.name} is named like a test. {SPLIT_ADVICE}"
        if name := _experiment_in(module, extended.modules):
            return f"{module.name} uses {name}, so it counts as an experiment. {SPLIT_ADVICE}"
    return ""


def _experiment_in(module: Section, modules: Sequence[Section]) -> str:
    """Return a name such as ``simulate`` or ``open``, or a third-party library, that a module uses, or ""."""
    if names := _external_names(module) & (EXPERIMENT_API | FILE_ACCESS):
        return min(names)
    imported = {import_.name for import_ in imports_in(module.name, module.source) if import_.must_exist}
    imported -= {other.name.removesuffix(".py") for other in modules}
    return min(filter(_is_third_party, imported), default="")


def _external_names(module: Section) -> set[str]:
    """Return the names that a module takes from labkit or does not define, outside its main block."""
    code = [use for use in parsed(module.source).statements if not is_main_block(use.statement)]
    defined = names_defined_by(use for use in code if not _is_from_labkit(use.statement))
    names = names_read_by(code) - defined
    for use in code:
        names |= attributes_used("labkit", use.statement)
    return names


def _is_third_party(name: str) -> bool:
    return not is_standard(name) and not is_given(name) and location_of(name) is not None


def _is_from_labkit(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.ImportFrom) and (statement.module or "").partition(".")[0] == "labkit"


def is_students(name: str, read: ReadModule) -> bool:
    """Whether `name` is a module of the student's that can be part of a program."""
    try:
        return name.isidentifier() and read(name) is not None
    except ValueError:
        return False


def is_standard(name: str) -> bool:
    """Whether `name` belongs to Python's standard library or to labkit."""
    package = name.partition(".")[0]
    return package in sys.stdlib_module_names or package == "labkit"


def _student_source(import_: Import, read: ReadModule) -> str | None:
    """Return the source of an imported module, or None if it is not the student's. May raise ValueError."""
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
