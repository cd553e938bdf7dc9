"""The symbol table of a learner's program, for the analyses that decide which statements are loaded.

>>> from labkit.loading.analysis.statements import statements_in
>>> symbols = GlobalSymbols(statements_in(["from log import Log", "log = Log()", "last = log[-1]"]))
>>> symbols.imported, symbols.constructors, symbols.aliases
({'Log': 'log.Log'}, {'log': 'Log'}, {'last': {'log'}})

``possible_roots`` treats a function's result as a variable, so ``f(1)[0]`` has the root "f()".
"""

import ast
from collections.abc import Iterable

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import executed_nodes
from labkit.loading.analysis.exercise_markers import marked_exercise
from labkit.loading.analysis.roots import possible_roots
from labkit.loading.analysis.statement_kinds import DEFINITIONS, IMPORTS, imported_names
from labkit.loading.analysis.syntax import find_nodes, package_of


class GlobalSymbols:
    """The kind and origin of each global name, according to a program's top-level statements."""

    def __init__(self, statements: Iterable[TopLevelStatement]) -> None:
        self.definitions: dict[str, TopLevelStatement] = {}
        """The statement that defines each function, class and named lambda."""
        self.imported: dict[str, str] = {}
        """Each import's origin: ``from a import b`` gives {"b": "a.b"}.

        A plain import records only the top-level package: ``import a.b as c`` gives {"c": "a"}.
        """
        self.wildcard_modules: list[str] = []
        """The modules in ``from module import *``."""
        self.variables: set[str] = set()
        """The names that are assigned, as opposed to imported or defined with ``def`` or ``class``."""
        self.mutable_variables: set[str] = set()
        """The variables that may hold a mutable object, unlike ``SIZE = 3``."""
        self.aliases: dict[str, set[str]] = {}
        """The roots of each variable's value: ``row = grid[0]`` gives {"row": {"grid"}}."""
        self._returned_roots: dict[str, set[str]] = {}
        """The roots of each function's result: ``def f(): return grid`` gives {"f": {"grid"}}."""
        self._contents: dict[str, set[str]] = {}
        """The mutable variables in each container: ``both = [a, b]`` gives {"both": {"a", "b"}}."""
        self.constructors: dict[str, str] = {}
        """The class or function that created each value: ``log = Log()`` gives {"log": "Log"}."""

        for top_level in statements:
            self._add_statement(top_level)

    def own_names(self) -> set[str]:
        """Return the program's definitions and variables. They may shadow a builtin or an import."""
        return self.definitions.keys() | self.variables

    def is_module(self, name: str) -> bool:
        """Whether the program has ``import name``."""
        return self.imported.get(name) == name

    def is_own_instance(self, name: str) -> bool:
        """Whether a variable's value was created by one of the program's classes or functions."""
        return self.constructors.get(name) in self.definitions

    def original_name(self, name: str) -> str:
        """Return "heappush" for "push" after ``from heapq import heappush as push``; "" if not imported."""
        return self.imported.get(name, "").rpartition(".")[2]

    def referents(self, root: str, *, include_contents: bool) -> set[str]:
        """Return the roots that `root` refers to directly. It is a variable, or a call such as "f()"."""
        if root.endswith("()"):
            return self._returned_roots.get(root.removesuffix("()"), set())
        if include_contents and root in self._contents:
            return self._contents[root]
        return self.aliases.get(root, set())

    def reachable_definitions(self, names: Iterable[str]) -> list[TopLevelStatement]:
        """Return the definitions of `names`, and those that they refer to, transitively.

        References inside a definition marked ``@exercise`` are not followed.
        """
        visited: dict[str, TopLevelStatement] = {}
        waiting = sorted(names)
        while waiting:
            name = waiting.pop()
            if name in self.definitions and name not in visited:
                visited[name] = self.definitions[name]
                if not marked_exercise(visited[name].statement):
                    waiting += sorted(visited[name].read)
        return list(visited.values())

    def _add_statement(self, top_level: TopLevelStatement) -> None:
        statement = top_level.statement
        if isinstance(statement, DEFINITIONS):
            self.definitions[statement.name] = top_level
            returned = (node.value for node in find_nodes(ast.Return, statement))
            self._returned_roots[statement.name] = possible_roots(*returned) & top_level.read
        elif isinstance(statement, ast.Assign | ast.AnnAssign):
            self.variables |= top_level.defined_names
            self._add_assignment(top_level, statement.value)
        elif isinstance(statement, IMPORTS):
            self.imported |= _import_origins(statement)
            if "*" in top_level.defined_names:
                self.wildcard_modules += imported_names(statement)
        elif top_level.defined_names:
            self._add_nested(top_level)

    def _add_assignment(self, top_level: TopLevelStatement, value: ast.expr | None) -> None:
        # ``log = None`` is no constant: it may be a placeholder for an object that is assigned later.
        is_constant = isinstance(value, ast.Constant) and value.value is not None
        if not is_constant:
            self.mutable_variables.update(top_level.defined_names)

        if isinstance(value, ast.Lambda):
            self.definitions |= dict.fromkeys(top_level.defined_names, top_level)
        elif isinstance(value, ast.Call) and isinstance(value.func, ast.Name):
            self.constructors |= dict.fromkeys(top_level.defined_names, value.func.id)
        elif isinstance(value, ast.Dict | ast.List | ast.Tuple):
            contents = possible_roots(value) & (self.mutable_variables - top_level.defined_names)
            self._contents |= dict.fromkeys(top_level.defined_names, contents)
        elif roots := possible_roots(value):
            self.aliases |= dict.fromkeys(top_level.defined_names, roots)

    def _add_nested(self, top_level: TopLevelStatement) -> None:
        """Index the names that a compound statement, such as an ``if`` or a loop, defines."""
        for node in executed_nodes(top_level.statement):
            if isinstance(node, IMPORTS):
                self.imported |= _import_origins(node)
            elif isinstance(node, DEFINITIONS):
                self.definitions[node.name] = top_level._replace(statement=node)
        variables = top_level.defined_names - self.imported.keys() - self.definitions.keys()
        self.variables |= variables
        self.mutable_variables |= variables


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
