"""Find the top-level statements of a project that change one of the learner's modules.

``selection`` reads only the cells, so it leaves out a call such as ``handlers.install()`` as an experiment.

In a *project* lab, the learner's cells may import modules that the learner wrote. Below, a `scope` is the
analysis of the cells or the module that some code is in, which tells where its names were imported from.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping, Sequence

from labkit.loading.cell_loading import Omission, left_out
from labkit.loading.mutations import READING_METHODS, Mutations, effects_of, globals_changed_by
from labkit.loading.sections import Section
from labkit.loading.selection import EXPERIMENTS, select
from labkit.loading.statements import DEFINITIONS, first_line, names_defined_by, parsed, statements_in
from labkit.loading.syntax import find_nodes, names_in

SUBCLASS_HOOKS = re.compile("__init_subclass__|__subclasses__|metaclass")
REASON = (
    "a cell's top-level code does not run in a node if it only changes one of your modules. "
    "If your nodes need it, move it to the top level of that module"
)


def left_out_calls(cells: Sequence[Section], modules: Sequence[Section]) -> Iterator[Omission]:
    """Yield a warning for each statement of `cells` that is left out, although it may change `modules`."""
    module_sources = sources_by_module(modules)
    cell_sources = tuple(section.source for section in cells)
    scope = Mutations(statements_in(cell_sources))

    for section, choices in zip(cells, select(cell_sources).choices, strict=True):
        cell = parsed(section.source)
        for index, use in enumerate(cell.statements):
            is_handled_by_loader = use in cell.always_loaded or index in choices
            if is_handled_by_loader or use.read_immediately & EXPERIMENTS:
                continue
            if _Effects(module_sources).statement_changes_module(use.statement, scope):
                yield left_out(section.name, section.source, first_line(use.statement), REASON)


def changes_on_import(module: Section, others: Sequence[Section]) -> bool:
    """Whether the top-level code of `module` may change one of the `others`."""
    effects = _Effects(sources_by_module(others))
    statements = parsed(module.source).statements
    scope = Mutations(statements)

    def changes_module(statement: ast.stmt) -> bool:
        if isinstance(statement, DEFINITIONS):
            return effects.definition_is_registered(statement, scope)
        return effects.statement_changes_module(statement, scope)

    return any(changes_module(use.statement) for use in statements)


def sources_by_module(files: Sequence[Section]) -> dict[str, str]:
    """Map the name by which each file is imported to its source."""
    return {file.name.removesuffix(".py"): file.source for file in files}


class _Effects:
    """Follows calls into the learner's modules, whose `sources` are keyed by module name."""

    def __init__(self, sources: Mapping[str, str]) -> None:
        self._sources = sources
        self._visited: set[tuple[str, str]] = set()

    def statement_changes_module(self, statement: ast.stmt, scope: Mutations) -> bool:
        """Whether a cell's statement, or a function of the cells that it calls, may change a module."""
        effects = effects_of(statement)
        called = [name for name, _ in effects.calls]
        helpers = [use.statement for use in scope.reached(called)]
        functions = [helper for helper in helpers if not isinstance(helper, ast.ClassDef)]
        changed = effects.changed.union(*map(globals_changed_by, functions))
        if any(self._origin(name, scope) for name in changed):
            return True
        return any(self._calls_change_module(code, scope) for code in (statement, *functions))

    def definition_is_registered(self, definition: ast.stmt, scope: Mutations) -> bool:
        """Whether a module may register a function or class, through a decorator or a base class."""
        registrars = list(getattr(definition, "decorator_list", ()))
        tracks_subclasses = any(SUBCLASS_HOOKS.search(source) for source in self._sources.values())
        if tracks_subclasses and isinstance(definition, ast.ClassDef):
            registrars += definition.bases
        return any(self._origin(name, scope) for name in names_in(*registrars))

    def _calls_change_module(self, code: ast.stmt, scope: Mutations) -> bool:
        for call in find_nodes(ast.Call, code):
            name, *attributes = ast.unparse(call.func).split(".")
            origin = self._origin(name, scope)
            if not origin:
                continue
            module, *members = origin + attributes
            may_mutate = members and members[-1] not in READING_METHODS
            if may_mutate and self._member_changes_module(module, members[0]):
                return True
        return False

    def _member_changes_module(self, module: str, name: str) -> bool:
        """Whether calling a module's function, or a method of one of its variables, may change a module."""
        if (module, name) in self._visited:
            return False
        self._visited.add((module, name))
        scope = Mutations(parsed(self._sources[module]).statements)
        match self._origin(name, scope):
            case [other_module, member, *_]:  # `module` has only imported it
                return self._member_changes_module(other_module, member)
        if name not in scope.definitions:
            return name in scope.variables
        definitions = [use.statement for use in scope.reached({name})]
        return any(globals_changed_by(code) or self._calls_change_module(code, scope) for code in definitions)

    def _origin(self, name: str, scope: Mutations) -> list[str]:
        """Return ["log", "Log"] after ``from log import Log``, or [] if `name` is not from their modules."""
        path = scope.imported.get(name, "").split(".")
        if path[0] in self._sources:
            return path
        for module in scope.starred:
            if module in self._sources and name in names_defined_by(parsed(self._sources[module]).statements):
                return [module, name]
        return []
