"""List the imports in a student's file or cell, as the first step in finding the modules to hand in.

Each import names the function that contains it, so that the caller can ignore those in unused functions:

>>> for found in imports_in("raft.py", "def plot(): import altair"):
...     print(found.name, found.scope)
altair FileScope(file='raft.py', function='plot')

Imports in a *main block*, ``if __name__ == "__main__":``, are not listed, because a node never runs it.
"""

import ast
from collections.abc import Container, Iterable, Iterator
from typing import NamedTuple

from labkit.course.program.projects.unused_functions import (
    TOP_LEVEL,
    FileScope,
    is_main_block,
    is_test,
    scope_name,
)
from labkit.loading.analysis.statement_kinds import IMPORTS, imported_names
from labkit.loading.analysis.statements import names_read_by, parsed
from labkit.loading.analysis.syntax import find_nodes
from labkit.loading.sections import Section

TYPE_GUARDS = ("TYPE_CHECKING", "typing.TYPE_CHECKING")
IMPORT_FUNCTIONS = ("importlib.import_module", "import_module", "__import__")


class Import(NamedTuple):
    """An import of the module `name`."""

    name: str
    section: str
    """The name of the file or cell."""
    line: int
    must_exist: bool
    """Whether a missing module is an error. A nested import, as in a ``try``, may be optional.

    In code that uses ``sys.path``, none is optional: the module may be in a folder that is not handed in.
    """
    is_call: bool = False
    """True for a call such as ``importlib.import_module("log")``, as opposed to a statement."""
    scope: FileScope | None = None
    """The function, or the TOP_LEVEL of a file, that the program must use for the import to count.

    None if the import always counts, as in a cell.
    """
    is_for_types: bool = False
    """True under ``if TYPE_CHECKING`` in a file, where the import never runs."""

    def runs_in(self, used: Container[FileScope]) -> bool:
        """Whether a program that uses these functions may run the import."""
        return not self.is_for_types and (self.scope is None or self.scope in used)

    def unconditional(self) -> Import:
        """Return a copy that runs in every program."""
        return self._replace(scope=None, is_for_types=False)


def imports_in(name: str, source: str) -> Iterator[Import]:
    """Yield the imports at any depth of the file `name`, each with its scope."""
    code = parsed(source).statements
    names_read = names_read_by(code)
    uses_path = _source_uses_search_path(source)
    for top_level in code:
        statement = top_level.statement
        scope = FileScope(name, _effective_scope(statement, names_read))
        # Be cautious: a block that uses ``sys.path`` or ``import_module`` is treated as ordinary code.
        is_for_types = _is_type_checking_block(statement) and not _imports_dynamically(statement)
        for import_ in _imports_of(statement, name, uses_path=uses_path):
            yield import_._replace(scope=scope, is_for_types=is_for_types)


def imports_in_cell(cell: Section, statements: Iterable[ast.stmt]) -> Iterator[Import]:
    """Yield the imports at any depth of some of a cell's top-level `statements`. All of them count."""
    uses_path = _source_uses_search_path(cell.source)
    for statement in statements:
        yield from _imports_of(statement, cell.name, uses_path=uses_path)


def _imports_of(statement: ast.stmt, section: str, *, uses_path: bool) -> Iterator[Import]:
    """Yield the imports in a top-level statement. Of a main block, only the ``else`` branch counts."""
    parts = [statement]
    if isinstance(statement, ast.If) and is_main_block(statement):
        parts = statement.orelse

    for node in find_nodes(ast.AST, *parts):
        if isinstance(node, IMPORTS):
            must_exist = uses_path or node is statement
            for module in imported_names(node):
                yield Import(module, section, node.lineno, must_exist)
        elif isinstance(node, ast.Call) and (module := _imported_by(node)):
            yield Import(module, section, node.lineno, must_exist=uses_path, is_call=True)


def _effective_scope(statement: ast.stmt, names_read: set[str]) -> str:
    """Return the function that the program must use for a statement's imports to count, or TOP_LEVEL."""
    function = scope_name(statement)
    has_known_caller = is_test(function) or function in names_read
    if not has_known_caller and _imports_dynamically(statement):
        return TOP_LEVEL  # such code probably calls its functions dynamically too
    return function


def _is_type_checking_block(statement: ast.stmt) -> bool:
    return (
        isinstance(statement, ast.If) and ast.unparse(statement.test) in TYPE_GUARDS and not statement.orelse
    )


def _source_uses_search_path(source: str) -> bool:
    statements = [top_level.statement for top_level in parsed(source).statements]
    return "sys.path" in source and any(
        _uses_search_path(statement) for statement in statements if not is_main_block(statement)
    )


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
