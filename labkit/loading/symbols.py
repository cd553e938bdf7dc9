"""The symbol table of a learner's program, for the analyses that decide which statements are loaded.

>>> from labkit.loading.statements import statements_in
>>> symbols = GlobalSymbols(statements_in(["from log import Log", "log = Log()", "last = log[-1]"]))
>>> symbols.imported, symbols.constructors, symbols.aliases
({'Log': 'log.Log'}, {'log': 'Log'}, {'last': {'log'}})

A ``Uses`` is a top-level statement, with the global names that it defines and reads. The *roots* of an
expression are the variables whose objects it may refer to: ``log`` for ``log[-1]``.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable

from labkit.loading.effects import (
    executed_nodes,
)
from labkit.loading.roots import possible_roots
from labkit.loading.statements import (
    DEFINITIONS,
    IMPORTS,
    Uses,
    imported_names,
    marked_exercise,
)
from labkit.loading.syntax import find_nodes, package_of


class GlobalSymbols:
    """What the top-level statements of a program say about each global name."""

    def __init__(self, statements: Iterable[Uses]) -> None:
        self.definitions: dict[str, Uses] = {}
        """The statement that defines each function, class and named lambda."""
        self.imported: dict[str, str] = {}
        """Each import's origin: ``from a import b`` gives {"b": "a.b"}, ``import a.b`` gives {"a": "a"}."""
        self.wildcard_modules: list[str] = []
        """The modules in ``from module import *``."""
        self.variables: set[str] = set()
        """The names that are assigned, as opposed to imported or defined with ``def`` or ``class``."""
        self.mutable_variables: set[str] = set()
        """The variables that may hold a mutable object, unlike ``SIZE = 3``."""
        self.aliases: dict[str, set[str]] = {}
        """``row = grid[0]`` gives {"row": {"grid"}}, and ``def f(): return grid`` gives {"f()": {"grid"}}."""
        self.contents: dict[str, set[str]] = {}
        """The mutable variables in each container: ``both = [a, b]`` gives {"both": {"a", "b"}}."""
        self.constructors: dict[str, str] = {}
        """The class or function that created each value: ``log = Log()`` gives {"log": "Log"}."""

        for use in statements:
            self._add_statement(use)

    def _add_statement(self, use: Uses) -> None:
        statement = use.statement
        if isinstance(statement, DEFINITIONS):
            self.definitions[statement.name] = use
            returned = (node.value for node in find_nodes(ast.Return, statement))
            self.aliases[statement.name + "()"] = possible_roots(*returned) & use.read
        elif isinstance(statement, ast.Assign | ast.AnnAssign):
            self.variables |= use.defined_names
            self._add_assignment(use, statement.value)
        elif isinstance(statement, IMPORTS):
            self.imported |= _import_origins(statement)
            if "*" in use.defined_names:
                self.wildcard_modules += imported_names(statement)
        elif use.defined_names:
            self._add_nested(use)

    def _add_assignment(self, use: Uses, value: ast.expr | None) -> None:
        is_constant = isinstance(value, ast.Constant) and value.value is not None
        if not is_constant:
            self.mutable_variables.update(use.defined_names)

        if isinstance(value, ast.Lambda):
            self.definitions |= dict.fromkeys(use.defined_names, use)
        elif isinstance(value, ast.Call) and isinstance(value.func, ast.Name):
            self.constructors |= dict.fromkeys(use.defined_names, value.func.id)
        elif isinstance(value, ast.Dict | ast.List | ast.Tuple):
            contents = possible_roots(value) & (self.mutable_variables - use.defined_names)
            self.contents |= dict.fromkeys(use.defined_names, contents)
        elif roots := possible_roots(value):
            self.aliases |= dict.fromkeys(use.defined_names, roots)

    def _add_nested(self, use: Uses) -> None:
        """Index the names that a compound statement, such as an ``if`` or a loop, defines."""
        for node in executed_nodes(use.statement):
            if isinstance(node, IMPORTS):
                self.imported |= _import_origins(node)
            elif isinstance(node, DEFINITIONS):
                self.definitions[node.name] = use._replace(statement=node)
        variables = use.defined_names - self.imported.keys() - self.definitions.keys()
        self.variables |= variables
        self.mutable_variables |= variables

    def reachable_definitions(self, names: Iterable[str]) -> list[Uses]:
        """Return the definitions of `names`, and those that they refer to, transitively.

        References inside a definition marked ``@exercise`` are not followed.
        """
        visited: dict[str, Uses] = {}
        waiting = sorted(names)
        while waiting:
            name = waiting.pop()
            if name in self.definitions and name not in visited:
                visited[name] = self.definitions[name]
                if not marked_exercise(visited[name].statement):
                    waiting += sorted(visited[name].read)
        return list(visited.values())

    def own_names(self) -> set[str]:
        """Return the program's definitions and variables. They may shadow a builtin or an import."""
        return self.definitions.keys() | self.variables


def _import_origins(statement: ast.Import | ast.ImportFrom) -> dict[str, str]:
    """Map each name that an import defines to its source: "module.name", or the top-level package."""
    origins = {}
    for alias in statement.names:
        if isinstance(statement, ast.ImportFrom):
            origins[alias.asname or alias.name] = f"{statement.module}.{alias.name}"
        else:
            package = package_of(alias.name)
            origins[alias.asname or package] = package
    return origins
