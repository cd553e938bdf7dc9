"""Find the top-level statements that change a module which the learner wrote for a project lab.

Suppose that a cell calls ``handlers.install()``, which fills a table in the learner's ``handlers.py``. The
loader analyses only cells, sees no effect, and leaves the call out. The table is then full in the notebook
but empty in a check. ``left_out_calls`` warns about such a statement.

A ``Section`` is the name and source of one cell or file. A ``use`` is one of its top-level statements,
with the global names that the statement defines and reads.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping, Sequence

from labkit.loading.cell_loading import Omission, left_out
from labkit.loading.effects import READING_METHODS, effects_of
from labkit.loading.load_safety import EXPERIMENT_API
from labkit.loading.mutations import globals_changed_by
from labkit.loading.sections import Section
from labkit.loading.selection import select
from labkit.loading.statements import DEFINITIONS, first_line, names_defined_by, parsed, statements_in
from labkit.loading.symbols import GlobalSymbols
from labkit.loading.syntax import find_nodes, names_in

SUBCLASS_HOOKS = re.compile("__init_subclass__|__subclasses__|metaclass")
"""Matches source code with which a base class can keep track of its subclasses."""
REASON = (
    "a cell's top-level code does not run in a node if it only changes one of your modules. "
    "If your nodes need it, move it to the top level of that module"
)


def left_out_calls(cells: Sequence[Section], modules: Sequence[Section]) -> Iterator[Omission]:
    """Yield a warning for each statement of `cells` that is left out, although it may change `modules`."""
    module_sources = sources_by_module(modules)
    cell_sources = tuple(section.source for section in cells)
    symbols = GlobalSymbols(statements_in(cell_sources))

    for section, choices in zip(cells, select(cell_sources).choices, strict=True):
        cell = parsed(section.source)
        for index, use in enumerate(cell.statements):
            is_handled_by_loader = use in cell.always_loaded or index in choices
            if is_handled_by_loader:
                continue
            starts_experiment = bool(use.read_immediately & EXPERIMENT_API)
            if starts_experiment:
                continue
            if _ModuleChangeSearch(module_sources).statement_changes_module(use.statement, symbols):
                yield left_out(section.name, section.source, first_line(use.statement), REASON)


def changes_on_import(module: Section, others: Sequence[Section]) -> bool:
    """Whether the top-level code of `module` may change one of the `others`."""
    search = _ModuleChangeSearch(sources_by_module(others))
    statements = parsed(module.source).statements
    symbols = GlobalSymbols(statements)

    def changes_module(statement: ast.stmt) -> bool:
        if isinstance(statement, DEFINITIONS):
            return search.definition_is_registered(statement, symbols)
        return search.statement_changes_module(statement, symbols)

    return any(changes_module(use.statement) for use in statements)


def sources_by_module(files: Sequence[Section]) -> dict[str, str]:
    """Map the name by which each file is imported to its source."""
    return {file.name.removesuffix(".py"): file.source for file in files}


class _ModuleChangeSearch:
    """Follows calls into the learner's modules, whose `sources` are keyed by module name.

    Each method takes the `symbols` of the cells or file that the code is in, to resolve its imports. The
    search visits each member of a module only once, so an instance is spent once it has found a change.
    """

    def __init__(self, sources: Mapping[str, str]) -> None:
        self._sources = sources
        self._visited: set[tuple[str, str]] = set()

    def statement_changes_module(self, statement: ast.stmt, symbols: GlobalSymbols) -> bool:
        """Whether a cell's statement, or a function of the cells that it calls, may change a module."""
        effects = effects_of(statement)
        called = [call.function for call in effects.calls]
        helpers = [use.statement for use in symbols.reachable_definitions(called)]
        functions = [helper for helper in helpers if not isinstance(helper, ast.ClassDef)]
        changed = effects.changed.union(*map(globals_changed_by, functions))
        if any(self._is_from_own_module(name, symbols) for name in changed):
            return True
        return any(self._calls_change_module(code, symbols) for code in (statement, *functions))

    def definition_is_registered(self, definition: ast.stmt, symbols: GlobalSymbols) -> bool:
        """Whether a module may register a function or class, through a decorator or a base class."""
        registrars = list(getattr(definition, "decorator_list", ()))
        tracks_subclasses = any(SUBCLASS_HOOKS.search(source) for source in self._sources.values())
        if tracks_subclasses and isinstance(definition, ast.ClassDef):
            registrars += definition.bases
        return any(self._is_from_own_module(name, symbols) for name in names_in(*registrars))

    def _calls_change_module(self, code: ast.stmt, symbols: GlobalSymbols) -> bool:
        for call in find_nodes(ast.Call, code):
            name, *attributes = ast.unparse(call.func).split(".")
            origin = self._import_path(name, symbols)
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
        symbols = GlobalSymbols(parsed(self._sources[module]).statements)
        match self._import_path(name, symbols):
            case [other_module, member, *_]:  # `module` has only imported it
                return self._member_changes_module(other_module, member)
        if name not in symbols.definitions:
            return name in symbols.variables
        definitions = [use.statement for use in symbols.reachable_definitions({name})]
        return any(
            globals_changed_by(code) or self._calls_change_module(code, symbols) for code in definitions
        )

    def _is_from_own_module(self, name: str, symbols: GlobalSymbols) -> bool:
        return bool(self._import_path(name, symbols))

    def _import_path(self, name: str, symbols: GlobalSymbols) -> list[str]:
        """Return ["log", "Log"] after ``from log import Log``, or [] if no learner's module has `name`."""
        path = symbols.imported.get(name, "").split(".")
        if path[0] in self._sources:
            return path
        for module in symbols.wildcard_modules:
            if module in self._sources and name in names_defined_by(parsed(self._sources[module]).statements):
                return [module, name]
        return []
