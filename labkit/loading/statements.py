"""Def-use analysis of a notebook cell: the names that each top-level statement defines and reads.

The loader uses this to separate a learner's program from the experiments around it.

>>> cell = parsed("def wait(ms=DEFAULT): return ms * FACTOR\\nprint(wait())")
>>> use = cell.statements[0]
>>> sorted(use.defined_names), sorted(use.read), sorted(use.read_immediately)
(['wait'], ['DEFAULT', 'FACTOR'], ['DEFAULT'])
>>> cell.always_loaded == (use,)
True

Imports, definitions and assignments are loaded by default. ``selection`` decides on the other statements.
"""

from __future__ import annotations
import __future__

import ast
import builtins
import dis
import inspect
import types
from collections.abc import Container, Iterable, Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple, TypeVar

from labkit.loading.cell_text import as_python
from labkit.loading.syntax import find_nodes, last_name, names_in

ASSIGNMENTS = (ast.Assign, ast.AnnAssign, ast.AugAssign)
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
IMPORTS = (ast.Import, ast.ImportFrom)
LOADED_BY_DEFAULT = (*ASSIGNMENTS, *IMPORTS, *DEFINITIONS)
"""The types of statement that are loaded by default."""

NOTEBOOK_API = {
    "check", "debug", "hand_in", "hint", "panel", "predict", "progress", "replay", "show_source",
    "simulate", "solution", "spacetime", "start_cluster", "use_answers", "check_project", "load_project",
}  # fmt: skip
"""labkit's interactive functions. A statement that calls one of these is not part of a program."""

ANNOTATION_GLOBALS = frozenset({"__annotations__", "__annotate__", "__conditional_annotations__"})
"""Names that Python creates implicitly for annotations (the last two from 3.14). They are no dependencies."""
GLOBAL_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
"""The instructions that read a global. From Python 3.14, the annotations in a class use the last one."""
COMPREHENSIONS = ("<listcomp>", "<setcomp>", "<dictcomp>", "<genexpr>")
Located = TypeVar("Located", bound=ast.stmt | ast.expr)


class Uses(NamedTuple):
    """A top-level statement, with the global names that it defines and reads."""

    statement: ast.stmt
    defined_names: frozenset[str]
    """The names that the statement assigns, defines or imports. "*" stands for a wildcard import."""
    read: frozenset[str]
    """All names that the statement reads, including those in the bodies of its functions."""
    read_immediately: frozenset[str]
    """The names that are read when the statement itself runs, not later when its functions are called."""


class Parsed(NamedTuple):
    """An analysed cell or file."""

    text: str
    """The source as plain Python, without IPython syntax."""
    statements: tuple[Uses, ...]
    """All top-level statements, in order."""
    always_loaded: tuple[Uses, ...]
    """The imports, definitions and assignments that satisfy ``is_always_loaded``."""


def statements(source: str) -> ast.Module:
    """Return a cell's definitions, imports and assignments. Drop IPython magics and all other statements.

    Raise SyntaxError, with the line number, if the cell is not valid Python.
    """
    _, tree = as_python(source)
    return ast.Module([statement for statement in tree.body if is_always_loaded(statement)], type_ignores=[])


@lru_cache(maxsize=1024)
def parsed(source: str) -> Parsed:
    """Parse and analyze a cell. The result has no statements if the cell is not valid Python."""
    try:
        text, tree = as_python(source)
        analysed = tuple(filter(None, map(_uses_of, tree.body)))
    except Exception:  # invalid syntax or excessive nesting, which is reported when the cell loads
        return Parsed(source, statements=(), always_loaded=())
    return Parsed(text, analysed, tuple(use for use in analysed if is_always_loaded(use.statement)))


def uses(source: str) -> tuple[Uses, ...]:
    """The imports, definitions and assignments of a cell, with the names that they define and read."""
    return parsed(source).always_loaded


def statements_in(sources: Iterable[str]) -> list[Uses]:
    """Return all top-level statements of several cells or files, in order."""
    return [use for source in sources for use in parsed(source).statements]


def names_defined_by(code: Iterable[Uses]) -> set[str]:
    """Return the global names that any of these statements defines."""
    return {name for use in code for name in use.defined_names}


def names_read_by(code: Iterable[Uses]) -> set[str]:
    """Return the global names that any of these statements reads, immediately or in a function."""
    return {name for use in code for name in use.read}


def is_always_loaded(statement: ast.stmt) -> bool:
    """Whether this is an import, a definition, or an assignment without ``await`` or notebook API calls."""
    if not isinstance(statement, ASSIGNMENTS):
        return isinstance(statement, LOADED_BY_DEFAULT)
    return not any(
        isinstance(node, ast.Await)
        or (isinstance(node, ast.Call) and getattr(node.func, "id", "") in NOTEBOOK_API)
        for node in ast.walk(statement)
    )


def without_unrunnable_assignments(source: str, names: Container[str]) -> tuple[str, dict[str, str]]:
    """Return a cell's text without the assignments that would raise NameError, given the globals `names`.

    Also return a dict that maps the targets of each removed assignment to a missing name that the assignment
    reads.
    """
    defined: set[str] = set()
    skipped: list[ast.stmt] = []
    missing_by_target: dict[str, str] = {}
    for use in uses(source):
        missing = missing_input(use, names, defined)
        has_wildcard_import = "*" in defined  # it may define the missing name
        if missing and not has_wildcard_import:
            skipped.append(use.statement)
            missing_by_target |= dict.fromkeys(use.defined_names, missing)
        else:
            defined |= use.defined_names
    return rewritten(source, dict.fromkeys(skipped, "pass")), missing_by_target


def missing_input(use: Uses, names: Container[str], also_defined: Container[str] = ()) -> str:
    """Return the alphabetically first undefined name that an assignment reads, or "" if there is none."""
    if not isinstance(use.statement, ASSIGNMENTS):
        return ""
    for name in sorted(use.read_immediately):
        if name not in names and name not in also_defined and name not in vars(builtins):
            return name
    return ""


def global_names(code: types.CodeType, *, include_functions: bool = True) -> Iterator[str]:
    """Yield the global names that `code` reads.

    Class bodies and comprehensions count as running immediately. Nested functions run only when they are
    called, so they count only with `include_functions`.
    """
    for instruction in dis.get_instructions(code):
        if instruction.opname in GLOBAL_LOADS:
            yield instruction.argval

    for inner in code.co_consts:
        if not isinstance(inner, types.CodeType):
            continue
        is_class_body = not inner.co_flags & inspect.CO_OPTIMIZED
        if include_functions or is_class_body or inner.co_name in COMPREHENSIONS:
            yield from global_names(inner, include_functions=include_functions)


def rewritten(source: str, replacements: Mapping[Located, str]) -> str:
    """Replace non-overlapping syntax nodes in `source` with one-line strings, preserving line numbers."""
    if not replacements:
        return source

    lines = [line.encode() for line in parsed(source).text.split("\n")]  # column offsets count bytes
    # Replace from the end, so that the offsets of the remaining nodes stay valid.
    for node in sorted(replacements, key=lambda node: (node.lineno, node.col_offset), reverse=True):
        first = first_line(node) - 1
        last = (node.end_lineno or node.lineno) - 1
        before = lines[first][: node.col_offset]
        after = lines[last][node.end_col_offset :]
        blank_lines = [b""] * (last - first)
        lines[first : last + 1] = [before + replacements[node].encode() + after, *blank_lines]
    return b"\n".join(lines).decode()


def first_line(statement: ast.stmt | ast.expr) -> int:
    """Return the number of a statement's first line, including its decorators."""
    decorators = statement.decorator_list if isinstance(statement, DEFINITIONS) else []
    return min([statement.lineno, *(decorator.lineno for decorator in decorators)])


def imported_names(statement: ast.Import | ast.ImportFrom) -> list[str]:
    """Return the full names of the modules that a statement imports. A relative name starts with a dot."""
    if isinstance(statement, ast.ImportFrom):
        return ["." * statement.level + (statement.module or "")]
    return [alias.name for alias in statement.names]


def marked_exercise(definition: ast.AST) -> str:
    """The exercise number in the ``@exercise`` decorator of a function or class; "" if there is none."""
    for decorator in getattr(definition, "decorator_list", ()):
        if not (isinstance(decorator, ast.Call) and last_name(decorator.func) == "exercise"):
            continue
        by_keyword = [keyword.value for keyword in decorator.keywords if keyword.arg == "id"]
        for value in decorator.args[:1] + by_keyword:
            if isinstance(value, ast.Constant) and isinstance(value.value, str):
                return value.value
    return ""


def answers_within(use: Uses) -> list[ast.FunctionDef | ast.ClassDef]:
    """Return the definitions marked ``@exercise`` anywhere in a statement, except under ``if False``."""
    return _cached_answers(use.statement)


@lru_cache(maxsize=1024)
def _cached_answers(statement: ast.stmt) -> list[ast.FunctionDef | ast.ClassDef]:
    return list(_find_answers(statement))


def _find_answers(node: ast.AST) -> Iterator[ast.FunctionDef | ast.ClassDef]:
    if isinstance(node, ast.FunctionDef | ast.ClassDef) and marked_exercise(node):
        yield node
    elif isinstance(node, ast.If) and isinstance(node.test, ast.Constant):
        taken_branch = node.body if node.test.value else node.orelse
        for inner in taken_branch:
            yield from _find_answers(inner)
    elif not isinstance(node, ast.expr):
        for child in ast.iter_child_nodes(node):
            yield from _find_answers(child)


def _uses_of(statement: ast.stmt) -> Uses | None:
    """Analyse a statement by compiling it and reading its bytecode. Return None to ignore the statement."""
    module = ast.Module([statement], type_ignores=[])
    flags = 0 if is_always_loaded(statement) else ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
    try:
        code = compile(module, "a cell", "exec", flags, dont_inherit=True)
    except SyntaxError:  # a stray ``return``, for example, must not prevent the cell from loading
        if isinstance(statement, LOADED_BY_DEFAULT):
            raise
        return None

    instructions = list(dis.get_instructions(code))
    defined = _stored_names(statement, instructions) - ANNOTATION_GLOBALS
    ignored = _temporaries(statement, instructions) | ANNOTATION_GLOBALS
    read = frozenset(global_names(code))

    # The loader runs ``x: T = 1`` even if T is undefined, so recompile it without evaluating T.
    if isinstance(statement, ast.AnnAssign):
        flags |= __future__.annotations.compiler_flag
        code = compile(module, "a cell", "exec", flags, dont_inherit=True)
    read_immediately = frozenset(global_names(code, include_functions=False))
    return Uses(statement, frozenset(defined), read - ignored, read_immediately - ignored)


def _stored_names(statement: ast.stmt, instructions: list[dis.Instruction]) -> set[str]:
    """Return the globals that a statement stores or imports. "*" stands for any name."""
    names = {step.argval for step in instructions if step.opname in ("STORE_NAME", "STORE_GLOBAL")}
    if isinstance(statement, IMPORTS):
        names |= {alias.name for alias in statement.names}
    elif not isinstance(statement, LOADED_BY_DEFAULT):
        names |= {alias.name for alias in find_nodes(ast.alias, statement) if alias.name == "*"}
    return names


def _temporaries(statement: ast.stmt, instructions: list[dis.Instruction]) -> set[str]:
    """Return the names that a loop or ``with`` assigns before it reads them. They are not dependencies."""
    if isinstance(statement, LOADED_BY_DEFAULT):
        return set()

    first_access: dict[str, str] = {}
    for instruction in instructions:
        if instruction.opname in ("LOAD_NAME", "STORE_NAME"):
            first_access.setdefault(instruction.argval, instruction.opname)
    return {name for name in names_in(*_block_targets(statement)) if first_access.get(name) == "STORE_NAME"}


def _block_targets(statement: ast.stmt) -> Iterator[ast.expr]:
    """Yield the targets that each loop or ``with`` assigns, in its header or directly in its body."""
    for node in ast.walk(statement):
        if isinstance(node, ast.For):
            yield node.target
        if isinstance(node, ast.withitem) and node.optional_vars:
            yield node.optional_vars
        if isinstance(node, ast.For | ast.While | ast.With):
            for inner in node.body:
                if isinstance(inner, ast.Assign):
                    yield from inner.targets
