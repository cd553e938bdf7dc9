"""List the imports in a student's file or cell, as the first step in finding the modules to hand in.

Each import names the function that contains it, so that the caller can ignore those in unused functions:

>>> [(found.name, found.scope) for found in imports_in("raft.py", "import log\\ndef plot(): import altair")]
[('log', ('raft.py', '')), ('altair', ('raft.py', 'plot'))]

Imports in a *main block*, ``if __name__ == "__main__":``, are not listed, because a node never runs it.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from labkit.loading.statements import IMPORTS, imported_names, names_read_by, parsed
from labkit.loading.syntax import find_nodes
from labkit.notebook.program.unused_functions import (
    TOP_LEVEL,
    function_name,
    is_main_block,
    is_test,
)

TYPE_GUARDS = ("TYPE_CHECKING", "typing.TYPE_CHECKING")
NEVER_RUNS = "a block that never runs"
"""The scope of imports under ``if TYPE_CHECKING``. No function has this name, so it never counts as used."""
IMPORT_FUNCTIONS = ("importlib.import_module", "import_module", "__import__")


class Import(NamedTuple):
    """An import of the module `name`."""

    name: str
    place: str
    """The start of a message about the import, such as "raft.py, line 3,"."""
    must_exist: bool
    """Whether a missing module is an error: in a top-level import, and in code that uses ``sys.path``."""
    is_call: bool = False
    """True for a call such as ``importlib.import_module("log")``, as opposed to a statement."""
    scope: tuple[str, str] | None = None
    """The file and the function that contain the import, or None for an import in a cell."""


def imports_in(name: str, source: str, statements: Iterable[ast.stmt] | None = None) -> Iterator[Import]:
    """Yield the imports at any depth of a file, or of some of the top-level `statements` of a cell."""
    code = parsed(source).statements
    names_read = names_read_by(code)
    uses_path = "sys.path" in source and any(
        _uses_search_path(use.statement) for use in code if not is_main_block(use.statement)
    )
    if statements is not None:
        for statement in statements:
            yield from _imports_of(statement, name, uses_path=uses_path)
        return

    for use in code:
        function = _effective_scope(use.statement, names_read)
        for import_ in _imports_of(use.statement, name, uses_path=uses_path):
            yield import_._replace(scope=(name, function))


def _imports_of(statement: ast.stmt, file: str, *, uses_path: bool) -> Iterator[Import]:
    """Yield the imports in a top-level statement. Of a main block, only the ``else`` branch counts."""
    parts = [statement]
    if isinstance(statement, ast.If) and is_main_block(statement):
        parts = statement.orelse

    for node in find_nodes(ast.AST, *parts):
        if isinstance(node, IMPORTS):
            must_exist = uses_path or node is statement
            for module in imported_names(node):
                yield Import(module, f"{file}, line {node.lineno},", must_exist)
        elif isinstance(node, ast.Call) and (module := _imported_by(node)):
            yield Import(module, f"{file}, line {node.lineno},", must_exist=uses_path, is_call=True)


def _effective_scope(statement: ast.stmt, names_read: set[str]) -> str:
    """Return the function that the program must use for a statement's imports to count, or TOP_LEVEL."""
    function = _lexical_scope(statement)
    has_known_caller = is_test(function) or function in names_read
    if not has_known_caller and _imports_dynamically(statement):
        return TOP_LEVEL  # such code probably calls its functions dynamically too
    return function


def _lexical_scope(statement: ast.stmt) -> str:
    """Return the name under which ``used_functions`` lists a top-level statement, if it is used."""
    if isinstance(statement, ast.If) and ast.unparse(statement.test) in TYPE_GUARDS and not statement.orelse:
        return NEVER_RUNS
    return function_name(statement)


def _imports_dynamically(statement: ast.stmt) -> bool:
    calls = (node for node in ast.walk(statement) if isinstance(node, ast.Call))
    return _uses_search_path(statement) or any(map(_imported_by, calls))


def _uses_search_path(statement: ast.stmt) -> bool:
    return "path" in attributes_used("sys", statement)


def attributes_used(owner: str, statement: ast.stmt) -> set[str]:
    """Return each ``name`` for which a statement contains ``owner.name``."""
    attributes = find_nodes(ast.Attribute, statement)
    return {node.attr for node in attributes if isinstance(node.value, ast.Name) and node.value.id == owner}


def _imported_by(call: ast.Call) -> str:
    """Return the module that a call such as ``import_module("log")`` names, or "" for any other call."""
    match call.args:
        case [ast.Constant(str(name)), *_] if ast.unparse(call.func) in IMPORT_FUNCTIONS:
            return name
    return ""
