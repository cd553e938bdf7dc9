"""Find the student's own modules that a project's program imports. The code is parsed, never run."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import Section
from labkit.loading.module_calls import changes_on_import
from labkit.loading.selection import EXPERIMENTS
from labkit.loading.statements import IMPORTS, imported_names, parsed
from labkit.nodes.handle import is_given
from labkit.notebook.program.project_source import file_syntax_error
from labkit.notebook.program.unused_functions import MAIN_GUARDS as MAIN_GUARDS
from labkit.notebook.program.unused_functions import (
    TOP_LEVEL,
    function_name,
    is_main_block,
    is_test,
    used_functions,
)

PROGRAM_BYTES_MAX = 200_000
"""The limit on the total size of a program's files."""
MODULES_MAX = 20
"""The maximum number of modules in a program, not counting its main file."""
SPLIT = "If your nodes need a part of it, move that part to a module of its own"
FILE_ACCESS = frozenset({"__file__", "open"})
TYPE_GUARDS = ("TYPE_CHECKING", "typing.TYPE_CHECKING")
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
    scope: tuple[str, str] | None = None
    """The file and the function that contain the import, or None for an import in a cell."""


class Found(NamedTuple):
    """A program's modules, and a message for each import that cannot work in the grader."""

    modules: tuple[Section, ...] = ()
    errors: tuple[str, ...] = ()
    over_limit: str = ""
    """The limit that the program exceeds, if any. The search stops at the module that exceeds it."""


def find_modules(
    imports: Iterable[Import], read: ReadModule, main: Section | None = None, cells: Sequence[Section] = ()
) -> Found:
    """Follow `imports` transitively. The program is in the file `main` or else in `cells`.

    An import in a function that no node calls need not follow the rules. Its module is still included if that
    is safe, because code can call a function without naming it.
    """
    imports = list(imports)
    found, unused = _follow(imports, read, main, cells)
    for one in {one.name: one for one in unused if is_students(one.name, read)}.values():
        with_it = [*imports, one._replace(scope=None)]
        more = _follow(with_it, read, main, cells)[0]
        new = (module for module in more.modules if module not in found.modules)
        if not (why_unsafe(more, found) or any(changes_on_import(module, found.modules) for module in new)):
            imports, found = with_it, more
    return found


def _follow(
    imports: Sequence[Import], read: ReadModule, main: Section | None, cells: Sequence[Section]
) -> tuple[Found, list[Import]]:
    """Follow the imports in the code that the program uses. Also return the imports in its other code."""
    waiting, errors = list(imports), dict[str, str]()
    files = {main.name: main.source} if main else {}
    over_limit = ""
    while not over_limit:
        used = {None, *used_functions(files | {cell.name: cell.source for cell in cells})}
        ready = [one for one in waiting if one.scope in used]
        waiting = [one for one in waiting if one.scope not in used]
        if not ready:
            break
        for one in ready:
            file = f"{one.name}.py"
            try:
                source = None if over_limit or (file in files and not one.is_call) else _source(one, read)
            except ValueError as error:
                errors.setdefault(one.name, f"{one.place} imports {one.name}, {error}.")
                continue
            if source is not None:
                files[file] = source
                over_limit = _exceeded_limit(files, len(files) - bool(main))
                waiting += () if over_limit else imports_in(file, source)
    modules = (Section(*one) for one in sorted(files.items()) if not (main and one[0] == main.name))
    return Found(tuple(modules), tuple(errors.values()), over_limit), waiting


def why_unsafe(more: Found, found: Found) -> str:
    """Return the reason not to add optional modules to a program, or "". `more` is `found` with them."""
    for problem in (more.over_limit, *(error for error in more.errors if error not in found.errors)):
        if problem:
            return problem.removesuffix(".")
    for module in (one for one in more.modules if one not in found.modules):
        if error := file_syntax_error(module.source):
            return f"{module.name}, {error}"
        if module.name.startswith("test_") or module.name.endswith("_test.py"):
            return f"{module.name} is named like a test. {SPLIT}"
        if name := _experiment_in(module, more.modules):
            return f"{module.name} uses {name}, so it counts as an experiment. {SPLIT}"
    return ""


def _experiment_in(module: Section, modules: Sequence[Section]) -> str:
    """Return a name such as ``simulate`` or ``open``, or a third-party library, that a module uses, or ""."""
    code = [use for use in parsed(module.source).every if not is_main_block(use.statement)]
    own = {name for use in code if not _is_from_labkit(use.statement) for name in use.made}
    names = {name for use in code for name in use.read} - own
    nodes = (node for use in code for node in ast.walk(use.statement) if isinstance(node, ast.Attribute))
    names |= {node.attr for node in nodes if getattr(node.value, "id", "") == "labkit"}
    imported = {one.name for one in imports_in(module.name, module.source) if one.must_exist}
    imported -= {one.name.removesuffix(".py") for one in modules}
    libraries = {name for name in imported if not (is_standard(name) or is_given(name)) and location_of(name)}
    return min(names & (EXPERIMENTS | FILE_ACCESS) or libraries, default="")


def _is_from_labkit(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.ImportFrom) and (statement.module or "").partition(".")[0] == "labkit"


def imports_in(name: str, source: str, statements: Iterable[ast.stmt] | None = None) -> Iterator[Import]:
    """Yield the imports at any depth of a file, or of some of the top-level `statements` of a cell."""
    every = [use.statement for use in parsed(source).every]
    named = {name for use in parsed(source).every for name in use.read}
    uses_path = "sys.path" in source and any(
        _uses_search_path(one) for one in every if not is_main_block(one)
    )
    for statement in every if statements is None else statements:
        function = _function_of(statement)
        is_unnamed = not (is_test(function) or function in named)
        if is_unnamed and _imports_dynamically(statement):
            function = TOP_LEVEL  # such code probably calls its functions dynamically too
        scope = (name, function) if statements is None else None
        parts = getattr(statement, "orelse", ()) if is_main_block(statement) else [statement]
        for node in (node for part in parts for node in ast.walk(part)):
            if isinstance(node, IMPORTS):
                for module in imported_names(node):
                    must_exist = uses_path or node is statement
                    yield Import(module, f"{name}, line {node.lineno},", must_exist, scope=scope)
            elif isinstance(node, ast.Call) and (module := _imported_by(node)):
                yield Import(module, f"{name}, line {node.lineno},", uses_path, is_call=True, scope=scope)


def _function_of(statement: ast.stmt) -> str:
    """Return the name under which ``used_functions`` lists a top-level statement, if it is used."""
    if isinstance(statement, ast.If) and ast.unparse(statement.test) in TYPE_GUARDS and not statement.orelse:
        return "a block that never runs"
    return function_name(statement)


def _imports_dynamically(statement: ast.stmt) -> bool:
    calls = (node for node in ast.walk(statement) if isinstance(node, ast.Call))
    return _uses_search_path(statement) or any(map(_imported_by, calls))


def is_students(name: str, read: ReadModule) -> bool:
    """Whether `name` is a module of the student's that can be part of a program."""
    try:
        return name.isidentifier() and read(name) is not None
    except ValueError:
        return False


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
