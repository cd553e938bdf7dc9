"""Def-use analysis of a notebook cell: the names that each top-level statement defines and reads.

Imports, definitions and assignments are always part of a program, unless they call the notebook API or read
an undefined name. The ``selection`` module decides which other statements to include.
"""

from __future__ import annotations
import __future__

import ast
import builtins
import dis
import inspect
import types
from collections.abc import Container, Iterator, Mapping
from functools import lru_cache
from typing import NamedTuple, TypeVar

from labkit.loading.cell_text import as_python

ASSIGNMENTS = (ast.Assign, ast.AnnAssign, ast.AugAssign)
DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
IMPORTS = (ast.Import, ast.ImportFrom)
KEPT = (*ASSIGNMENTS, *IMPORTS, *DEFINITIONS)

NOTEBOOK_API = {
    "check", "debug", "hand_in", "hint", "panel", "predict", "progress", "replay", "show_source",
    "simulate", "solution", "spacetime", "start_cluster", "use_answers", "check_project", "load_project",
}  # fmt: skip
"""The notebook API. A statement that calls one of these is not part of a program."""

FOR_ANNOTATIONS = frozenset({"__annotations__", "__annotate__", "__conditional_annotations__"})
"""Names that Python creates implicitly for annotations (the last two from 3.14). They are no dependencies."""
GLOBAL_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
"""The instructions that read a global. From Python 3.14, the annotations in a class use the last one."""
COMPREHENSIONS = ("<listcomp>", "<setcomp>", "<dictcomp>", "<genexpr>")
Located = TypeVar("Located", bound=ast.stmt | ast.expr)


class Uses(NamedTuple):
    """A statement with the global names that it defines (``made``) and reads (``read``).

    ``read`` includes names in function bodies. ``needed`` contains only the names that are read when the
    statement itself runs.
    """

    statement: ast.stmt
    made: frozenset[str]
    read: frozenset[str]
    needed: frozenset[str]


class Parsed(NamedTuple):
    """A cell as plain Python: all its statements, and those that are always loaded."""

    text: str
    every: tuple[Uses, ...]
    kept: tuple[Uses, ...]


def statements(source: str) -> ast.Module:
    """Return a cell's definitions, imports and assignments. Drop IPython magics and all other statements.

    Raise SyntaxError, with the line number, if the cell is not valid Python.
    """
    return ast.Module(list(filter(is_always_loaded, as_python(source)[1].body)), [])


@lru_cache(maxsize=1024)
def parsed(source: str) -> Parsed:
    """Parse and analyze a cell. The result has no statements if the cell is not valid Python."""
    try:
        text, tree = as_python(source)
        every = tuple(filter(None, map(_uses_of, tree.body)))
    except Exception:  # invalid syntax or excessive nesting, which is reported when the cell loads
        return Parsed(source, (), ())
    return Parsed(text, every, tuple(use for use in every if is_always_loaded(use.statement)))


def uses(source: str) -> tuple[Uses, ...]:
    """The imports, definitions and assignments of a cell, with the names that they define and read."""
    return parsed(source).kept


def is_always_loaded(statement: ast.stmt) -> bool:
    """Whether this is an import, a definition, or an assignment without ``await`` or notebook API calls."""
    if not isinstance(statement, ASSIGNMENTS):
        return isinstance(statement, KEPT)
    return not any(
        isinstance(node, ast.Await)
        or (isinstance(node, ast.Call) and getattr(node.func, "id", "") in NOTEBOOK_API)
        for node in ast.walk(statement)
    )


def reachable(source: str, names: Container[str]) -> tuple[str, dict[str, str]]:
    """Return a cell's text without the assignments that would raise NameError, given the globals `names`.

    Also return a dict that maps the targets of each removed assignment to a missing name that the assignment
    reads.
    """
    defined, skipped, missed = set[str](), list[ast.stmt](), dict[str, str]()
    for use in uses(source):
        if (missing := missing_input(use, names, defined)) and "*" not in defined:
            skipped.append(use.statement)
            missed |= dict.fromkeys(use.made, missing)
        else:
            defined |= use.made
    return rewritten(source, dict.fromkeys(skipped, "pass")), missed


def missing_input(use: Uses, names: Container[str], more: Container[str] = ()) -> str:
    """Return the alphabetically first undefined name that an assignment reads, or "" if there is none."""
    needed = use.needed if isinstance(use.statement, ASSIGNMENTS) else ()
    return min(
        (n for n in needed if n not in names and n not in more and n not in vars(builtins)), default=""
    )


def global_names(code: types.CodeType, *, later: bool = True) -> Iterator[str]:
    """Yield the global names that `code` reads. If `later` is true, include those in nested functions."""
    yield from (i.argval for i in dis.get_instructions(code) if i.opname in GLOBAL_LOADS)
    for inner in (constant for constant in code.co_consts if isinstance(constant, types.CodeType)):
        if later or inner.co_name in COMPREHENSIONS or not inner.co_flags & inspect.CO_OPTIMIZED:
            yield from global_names(inner, later=later)


def rewritten(source: str, replacements: Mapping[Located, str]) -> str:
    """Replace non-overlapping syntax nodes in `source` with one-line strings, preserving line numbers."""
    if not replacements:
        return source
    lines = [line.encode() for line in parsed(source).text.split("\n")]
    for one in sorted(replacements, key=lambda one: (one.lineno, one.col_offset), reverse=True):
        first, last = first_line(one) - 1, (one.end_lineno or one.lineno) - 1
        kept = lines[first][: one.col_offset] + replacements[one].encode() + lines[last][one.end_col_offset :]
        lines[first : last + 1] = [kept, *[b""] * (last - first)]
    return b"\n".join(lines).decode()


def first_line(statement: ast.stmt | ast.expr) -> int:
    """Return the number of a statement's first line, including its decorators."""
    return min(node.lineno for node in (statement, *getattr(statement, "decorator_list", ())))


def imported_names(statement: ast.Import | ast.ImportFrom) -> list[str]:
    """Return the full names of the modules that a statement imports. A relative name starts with a dot."""
    if isinstance(statement, ast.ImportFrom):
        return ["." * statement.level + (statement.module or "")]
    return [alias.name for alias in statement.names]


def marked_exercise(definition: ast.AST) -> str:
    """The exercise number in the ``@exercise`` decorator of a function or class; "" if there is none."""
    for mark in getattr(definition, "decorator_list", ()):
        function = getattr(mark, "func", None)
        if getattr(function, "id", getattr(function, "attr", "")) == "exercise":
            for value in [*mark.args[:1], *(word.value for word in mark.keywords if word.arg == "id")]:
                if isinstance(value, ast.Constant) and isinstance(value.value, str):
                    return value.value
    return ""


def answers_within(use: Uses) -> list[ast.FunctionDef | ast.ClassDef]:
    """Return the definitions marked ``@exercise`` anywhere in a statement, except under ``if False``."""
    return _answers_of(use.statement)


@lru_cache(maxsize=1024)
def _answers_of(statement: ast.stmt) -> list[ast.FunctionDef | ast.ClassDef]:
    return list(_answers(statement))


def _answers(node: ast.AST) -> Iterator[ast.FunctionDef | ast.ClassDef]:
    if isinstance(node, ast.FunctionDef | ast.ClassDef) and marked_exercise(node):
        yield node
    elif isinstance(node, ast.If) and isinstance(node.test, ast.Constant):
        for inner in node.body if node.test.value else node.orelse:
            yield from _answers(inner)
    elif not isinstance(node, ast.expr):
        for child in ast.iter_child_nodes(node):
            yield from _answers(child)


def _uses_of(statement: ast.stmt) -> Uses | None:
    try:
        flags = 0 if is_always_loaded(statement) else ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
        code = compile(ast.Module([statement], []), "a cell", "exec", flags, dont_inherit=True)
    except SyntaxError:  # a stray ``return``, for example, must not prevent the cell from loading
        if isinstance(statement, KEPT):
            raise
        return None
    steps = list(dis.get_instructions(code))
    made = {step.argval for step in steps if step.opname in ("STORE_NAME", "STORE_GLOBAL")}
    if isinstance(statement, IMPORTS):
        made |= {alias.name for alias in statement.names}  # "*" stands for any name
    elif not isinstance(statement, KEPT):
        made |= {"*" for node in ast.walk(statement) if isinstance(node, ast.alias) and node.name == "*"}
    read, own = frozenset(global_names(code)), _temporaries(statement, steps) | FOR_ANNOTATIONS
    if isinstance(statement, ast.AnnAssign):  # it runs even if a name in its annotation is undefined
        flags |= __future__.annotations.compiler_flag
        code = compile(ast.Module([statement], []), "a cell", "exec", flags, dont_inherit=True)
    needed = frozenset(global_names(code, later=False))
    return Uses(statement, frozenset(made - FOR_ANNOTATIONS), read - own, needed - own)


def _temporaries(statement: ast.stmt, steps: list[dis.Instruction]) -> set[str]:
    """Return the names that a loop or ``with`` assigns before it reads them. They are not dependencies."""
    targets: list[ast.expr] = []
    for node in () if isinstance(statement, KEPT) else ast.walk(statement):
        if isinstance(node, ast.For | ast.While | ast.With):
            targets += [one for inner in node.body if isinstance(inner, ast.Assign) for one in inner.targets]
            targets += [node.target] if isinstance(node, ast.For) else []
        elif isinstance(node, ast.withitem) and node.optional_vars:
            targets.append(node.optional_vars)
    first = {
        step.argval: step.opname for step in reversed(steps) if step.opname in ("LOAD_NAME", "STORE_NAME")
    }
    names = (node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name))
    return {name for name in names if first.get(name) == "STORE_NAME"}


FACE = NOTEBOOK_API  # the released name
