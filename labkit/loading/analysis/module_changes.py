"""Estimate whether a statement changes the globals of a module that the learner wrote.

The loader may leave such a statement out of the program, so ``module_calls`` warns about it.

>>> modules = {"handlers": "TABLE = []\\ndef install(): TABLE.append(1)"}
>>> cell = parsed("import handlers; handlers.install()").statements
>>> changes_module(cell[1].statement, ImportScope(cell, modules))
True

The search resolves the call to the member ``install`` of ``handlers``, and finds that it mutates a global.
Otherwise it would continue with the members of other modules that ``install`` calls.
"""

import ast
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from labkit.loading.analysis.call_effects import effects_of_call, has_side_effects
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import READING_METHODS, effects_of
from labkit.loading.analysis.statements import names_defined_by, parsed
from labkit.loading.analysis.symbols import GlobalSymbols
from labkit.loading.analysis.syntax import find_nodes, names_in

SUBCLASS_HOOKS = re.compile("__init_subclass__|__subclasses__|metaclass")
"""Matches source code with which a base class can keep track of its subclasses."""


class ModuleMember(NamedTuple):
    """A function, class or variable of one of the learner's modules."""

    module: str
    name: str


class ImportScope:
    """The globals of one file or notebook. `sources` has the learner's modules, by module name."""

    def __init__(self, statements: Iterable[TopLevelStatement], sources: Mapping[str, str]) -> None:
        self.symbols = GlobalSymbols(statements)
        self.sources = sources

    def resolve(self, name: str) -> list[str]:
        """Return ["log", "Log"] after ``from log import Log``, or [] if no learner's module has `name`."""
        path = self.symbols.imported.get(name, "").split(".")
        if path[0] in self.sources:
            return path
        for module in self.symbols.wildcard_modules:
            if module in self.sources and name in names_defined_by(parsed(self.sources[module]).statements):
                return [module, name]
        return []

    def members_called_by(self, *code: ast.stmt) -> Iterator[ModuleMember]:
        """Yield the imported members that `code` calls, or on which it calls a method that may mutate."""
        for call in find_nodes(ast.Call, *code):
            name, *attributes = ast.unparse(call.func).split(".")
            if origin := self.resolve(name):
                module, *members = origin + attributes
                if members and members[-1] not in READING_METHODS:
                    yield ModuleMember(module, members[0])


def changes_module(statement: ast.stmt, scope: ImportScope) -> bool:
    """Whether a statement, or a function that it calls, may change one of the learner's modules."""
    effects = effects_of(statement)
    helpers = scope.symbols.reachable_definitions(call.function for call in effects.calls)
    functions = [helper.statement for helper in helpers if not isinstance(helper.statement, ast.ClassDef)]

    changed = set(effects.changed)
    for function in functions:
        changed |= effects_of_call(function).changed.globals
    if any(map(scope.resolve, changed)):  # as in ``handlers.TABLE[0] = 1``
        return True
    return _any_call_mutates(scope.members_called_by(statement, *functions), scope.sources)


def _any_call_mutates(called: Iterable[ModuleMember], sources: Mapping[str, str]) -> bool:
    """Follow calls from module to module, until one has a side effect."""
    waiting = list(called)
    visited = set()
    while waiting:
        member = waiting.pop()
        if member in visited:
            continue
        visited.add(member)

        scope = ImportScope(parsed(sources[member.module]).statements, sources)
        origin = scope.resolve(member.name)
        if len(origin) > 1:  # the module has only imported it
            waiting.append(ModuleMember(module=origin[0], name=origin[1]))
        elif member.name in scope.symbols.definitions:
            code = [helper.statement for helper in scope.symbols.reachable_definitions({member.name})]
            if any(map(has_side_effects, code)):
                return True
            waiting += scope.members_called_by(*code)
        elif member.name in scope.symbols.variables:  # as in ``handlers.registry.reset()``
            return True
    return False


def is_registered_by_module(definition: ast.stmt, scope: ImportScope) -> bool:
    """Whether a learner's module may register a function or class, through a decorator or a base class."""
    registrars = list(getattr(definition, "decorator_list", ()))
    tracks_subclasses = any(SUBCLASS_HOOKS.search(source) for source in scope.sources.values())
    if tracks_subclasses and isinstance(definition, ast.ClassDef):
        registrars += definition.bases
    return any(map(scope.resolve, names_in(*registrars)))
