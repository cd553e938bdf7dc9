"""Find the top-level statements of a project that change one of the learner's modules.

``selection`` reads only the cells, so it leaves out a call such as ``handlers.install()`` as an experiment.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Mapping, Sequence

from labkit.loading.cell_loading import Omission, left_out
from labkit.loading.mutations import READING_METHODS, Mutations, effects_of, globals_changed_by
from labkit.loading.sections import Section
from labkit.loading.selection import EXPERIMENTS, select
from labkit.loading.statements import DEFINITIONS, first_line, parsed

SUBCLASS_HOOKS = re.compile("__init_subclass__|__subclasses__|metaclass")
REASON = (
    "a cell's top-level code does not run in a node if it only changes one of your modules. "
    "If your nodes need it, move it to the top level of that module"
)


def left_out_calls(cells: Sequence[Section], modules: Sequence[Section]) -> Iterator[Omission]:
    """Yield a warning for each statement of `cells` that is left out, although it may change `modules`."""
    sources = {one.name.removesuffix(".py"): one.source for one in modules}
    scope = Mutations(use for one in cells for use in parsed(one.source).every)
    selection = select(tuple(one.source for one in cells))
    for section, choices in zip(cells, selection.choices, strict=True):
        cell = parsed(section.source)
        for index, use in enumerate(cell.every):
            if use in cell.kept or index in choices or use.needed & EXPERIMENTS:
                continue
            if _Effects(sources).of_statement(use.statement, scope):
                yield left_out(section.name, section.source, first_line(use.statement), REASON)


def changes_on_import(module: Section, others: Sequence[Section]) -> bool:
    """Whether the top-level code of `module` may change one of the `others`."""
    effects = _Effects({one.name.removesuffix(".py"): one.source for one in others})
    every = parsed(module.source).every
    scope = Mutations(every)
    return any(
        effects.of_definition(statement, scope)
        if isinstance(statement, DEFINITIONS)
        else effects.of_statement(statement, scope)
        for statement in (use.statement for use in every)
    )


class _Effects:
    """Follows calls into the learner's modules, whose `sources` are keyed by module name."""

    def __init__(self, sources: Mapping[str, str]) -> None:
        self._sources = sources
        self._visited: set[tuple[str, str]] = set()

    def of_statement(self, statement: ast.stmt, scope: Mutations) -> bool:
        """Whether a cell's statement, or a function of the cells that it calls, may change a module."""
        effects = effects_of(statement)
        helpers = [use.statement for use in scope.reached(name for name, _ in effects.calls)]
        functions = [one for one in helpers if not isinstance(one, ast.ClassDef)]
        changed = effects.changed.union(*map(globals_changed_by, functions))
        if any(self._origin(name, scope) for name in changed):
            return True
        return any(self._of_calls_in(code, scope) for code in (statement, *functions))

    def of_definition(self, definition: ast.stmt, scope: Mutations) -> bool:
        """Whether a module may register a function or class, through a decorator or a base class."""
        tracks_subclasses = any(SUBCLASS_HOOKS.search(source) for source in self._sources.values())
        bases = getattr(definition, "bases", ()) if tracks_subclasses else ()
        nodes = (
            node for one in (*getattr(definition, "decorator_list", ()), *bases) for node in ast.walk(one)
        )
        return any(isinstance(node, ast.Name) and self._origin(node.id, scope) for node in nodes)

    def _of_calls_in(self, code: ast.stmt, scope: Mutations) -> bool:
        for call in (node for node in ast.walk(code) if isinstance(node, ast.Call)):
            first, *rest = ast.unparse(call.func).split(".")
            path = [*origin, *rest] if (origin := self._origin(first, scope)) else []
            if len(path) > 1 and path[-1] not in READING_METHODS and self._of_member(path[0], path[1]):
                return True
        return False

    def _of_member(self, module: str, name: str) -> bool:
        """Whether calling a module's function, or a method of one of its variables, may change a module."""
        if (module, name) in self._visited:
            return False
        self._visited.add((module, name))
        scope = Mutations(parsed(self._sources[module]).every)
        if len(origin := self._origin(name, scope)) > 1:
            return self._of_member(origin[0], origin[1])
        if name not in scope.definitions:
            return name in scope.variables
        definitions = [use.statement for use in scope.reached({name})]
        return any(globals_changed_by(one) or self._of_calls_in(one, scope) for one in definitions)

    def _origin(self, name: str, scope: Mutations) -> list[str]:
        """Return ["log", "Log"] after ``from log import Log``, or [] if `name` is not from their modules."""
        path = scope.imported.get(name, "").split(".")
        if path[0] in self._sources:
            return path
        starred = [module for module in scope.starred if module in self._sources]
        defining = (
            one for one in starred if any(name in use.made for use in parsed(self._sources[one]).every)
        )
        return next(([module, name] for module in defining), [])
