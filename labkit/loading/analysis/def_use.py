"""Def-use analysis: find the global names that one top-level statement defines and reads.

>>> wait = analyse(ast.parse("def wait(ms=DEFAULT): return ms * FACTOR").body[0])
>>> sorted(wait.defined_names), sorted(wait.read), sorted(wait.read_immediately)
(['wait'], ['DEFAULT', 'FACTOR'], ['DEFAULT'])

The analysis reads bytecode, in which the compiler has already told globals from local variables.

It distinguishes statements by how the loader, which extracts a program from a notebook, treats them:

                                        LOADED_BY_DEFAULT  is_always_loaded
    import, def, class, ``SIZE = 3``    yes                yes
    ``run = simulate(Server)``          yes                no (it calls labkit's notebook API, or awaits)
    loops, ``if``, ``with``, calls      no                 no
"""

import __future__

import ast
import dis
import inspect
import types
import warnings
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.analysis.statement_kinds import IMPORTS, LOADED_BY_DEFAULT, is_always_loaded
from labkit.loading.analysis.syntax import find_nodes, names_in

ANNOTATION_GLOBALS = frozenset({"__annotations__", "__annotate__", "__conditional_annotations__"})
"""Names that Python creates implicitly for annotations. They are ignored."""
GLOBAL_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
"""The instructions that read a global. The annotations in a class use the last one."""
IMMEDIATE_SCOPES = ("<genexpr>", "<generic parameters of ")
"""The start of the name of each function that Python generates and calls at once."""


class TopLevelStatement(NamedTuple):
    """A top-level statement, with the global names that it defines and reads."""

    statement: ast.stmt
    defined_names: frozenset[str]
    """The names that the statement assigns, defines or imports. "*" stands for a wildcard import."""
    read: frozenset[str]
    """All names that the statement reads, including those in the bodies of its functions."""
    read_immediately: frozenset[str]
    """The names that are read when the statement itself runs, not later when its functions are called."""


def analyse(statement: ast.stmt) -> TopLevelStatement | None:
    """Analyse a statement by compiling it and reading its bytecode. Return None to ignore the statement."""
    module = ast.Module([statement], type_ignores=[])
    flags = 0 if is_always_loaded(statement) else ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
    try:
        code = _compile_quietly(module, flags)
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
        code = _compile_quietly(module, flags)
    read_immediately = frozenset(global_names(code, include_functions=False))
    return TopLevelStatement(statement, frozenset(defined), read - ignored, read_immediately - ignored)


def _compile_quietly(module: ast.Module, flags: int) -> types.CodeType:
    with warnings.catch_warnings(action="ignore"):  # the loader gives the same warning, with the cell's name
        code: types.CodeType = compile(module, "a cell", "exec", flags, dont_inherit=True)
    return code


def global_names(
    code: types.CodeType, *, include_functions: bool = True, include_annotations: bool = True
) -> Iterator[str]:
    """Yield the global names that `code` reads.

    Class bodies and comprehensions count as running immediately. Nested functions run only when they are
    called, so they count only with `include_functions`.
    """
    yield from _loaded_globals(code)
    for inner in code.co_consts:
        if not isinstance(inner, types.CodeType):
            continue
        if inner.co_name == "__annotate__" and not include_annotations:
            continue
        is_class_body = not inner.co_flags & inspect.CO_OPTIMIZED
        if include_functions or is_class_body or inner.co_name.startswith(IMMEDIATE_SCOPES):
            yield from global_names(
                inner, include_functions=include_functions, include_annotations=include_annotations
            )


@lru_cache(maxsize=1024)  # every check asks about the same functions, and ``dis`` is slow
def _loaded_globals(code: types.CodeType) -> tuple[str, ...]:
    return tuple(step.argval for step in dis.get_instructions(code) if step.opname in GLOBAL_LOADS)


def _stored_names(statement: ast.stmt, instructions: list[dis.Instruction]) -> set[str]:
    """Return the globals that a statement stores or imports. "*" stands for any name."""
    names = {step.argval for step in instructions if step.opname in ("STORE_NAME", "STORE_GLOBAL")}
    if isinstance(statement, IMPORTS):
        # This adds the names that no instruction stores: "*", and also "numpy" for ``import numpy as np``.
        names |= {alias.name for alias in statement.names}
    elif not isinstance(statement, LOADED_BY_DEFAULT):  # a block such as ``try`` may contain ``import *``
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
