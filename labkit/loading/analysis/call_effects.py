"""Estimate the side effects of calling a function or class, from its own code alone.

The loader uses this to decide whether a top-level call in a notebook affects the learner's program.

>>> effects = effects_of_call(ast.parse("def add(row): table.append(row); row.compact()").body[0])
>>> effects.changed
Targets(globals=frozenset({'table'}), includes_arguments=False)
>>> effects.receivers.includes_arguments
True
"""

import ast
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.analysis.effects import effects_of_nodes
from labkit.loading.analysis.roots import possible_roots
from labkit.loading.analysis.syntax import assigned_names, parameter_names


class Targets(NamedTuple):
    """The objects outside a function that it acts on: some globals, and perhaps its arguments."""

    globals: frozenset[str]
    includes_arguments: bool

    def names(self, arguments: set[str]) -> frozenset[str]:
        """Return the variables that a call acts on, if it passes the variables `arguments`."""
        return self.globals | arguments if self.includes_arguments else self.globals


class CallEffects(NamedTuple):
    """The effects of a call that its caller can see."""

    changed: Targets
    """The objects that it mutates or reassigns."""
    receivers: Targets
    """The objects on which it calls a method with unknown effects."""


@lru_cache(maxsize=256)
def effects_of_call(definition: ast.stmt) -> CallEffects:
    """Return the effects of calling a function, or any method of a class."""
    nodes = list(ast.walk(definition))
    parameters = parameter_names(nodes)
    assigned = assigned_names(nodes)
    declared_global: set[str] = set()
    used_as_defaults: set[str] = set()
    for node in nodes:
        if isinstance(node, ast.Global):
            declared_global.update(node.names)
        elif isinstance(node, ast.arguments):
            used_as_defaults |= possible_roots(*node.defaults, *node.kw_defaults)

    def visible_to_caller(names: set[str]) -> Targets:
        """Drop local variables. A parameter refers to an argument or to its default value."""
        global_names = (names - parameters - assigned) | (names & declared_global)
        has_parameter = bool(names & (parameters - {"self", "cls"}))
        if has_parameter:
            global_names |= used_as_defaults
        return Targets(frozenset(global_names), includes_arguments=has_parameter)

    effects = effects_of_nodes(nodes)
    reassigned = declared_global & assigned
    changed = visible_to_caller(effects.changed)
    changed_globals = changed.globals | reassigned
    if "cls" in effects.changed:  # a class method mutates the class itself
        changed_globals |= {getattr(definition, "name", "")}
    return CallEffects(changed._replace(globals=changed_globals), visible_to_caller(effects.receivers))


def has_side_effects(definition: ast.stmt) -> bool:
    """Whether a call may mutate a global. For a function, unlike a class, an argument counts too."""
    changed = effects_of_call(definition).changed
    is_function = not isinstance(definition, ast.ClassDef)
    return bool(changed.globals) or (is_function and changed.includes_arguments)
