"""Estimate the side effects of one statement from its syntax: which variables it mutates, and what it calls.

The loader uses this to tell whether a statement in a notebook matters to the learner's program.

>>> statement = ast.parse("for row in grid: row.append(1)").body[0]
>>> sorted(effects_of(statement).changed)
['grid', 'row']

An effect is attributed to the root of an expression. Calls are only listed here. ``mutations`` follows them
into the called functions.
"""

import ast
from collections.abc import Iterable, Iterator
from typing import NamedTuple
from weakref import WeakKeyDictionary

from labkit.loading.analysis.exercise_markers import marked_exercise
from labkit.loading.analysis.roots import possible_roots, root_of
from labkit.loading.analysis.statement_kinds import DEFINITIONS
from labkit.loading.analysis.syntax import last_name, names_in
from labkit.support.interpreter.standard_builtins import BUILTIN_NAMES

ANSWER = "@exercise"
"""A pseudo-variable that counts as mutated when an answer is defined."""
ANY_NAME = "*"
"""A pseudo-variable for effects that no one name describes, as of ``import *`` or of configuring logging."""
MUTATING_METHODS = frozenset({
    "add", "append", "appendleft", "clear", "difference_update", "discard", "extend", "extendleft", "insert",
    "intersection_update", "move_to_end", "pop", "popitem", "popleft", "register", "remove", "reverse",
    "rotate", "setdefault", "sort", "subtract", "symmetric_difference_update", "update", "__setitem__",
})  # fmt: skip
READING_METHODS = frozenset({"copy", "count", "get", "index", "items", "keys", "most_common", "values"})
MUTATING_FUNCTIONS = frozenset({
    "delattr", "delitem", "heapify", "heappop", "heappush", "heappushpop", "heapreplace", "insort",
    "insort_left", "insort_right", "setattr", "setitem", "shuffle",
    "heapify_max", "heappop_max", "heappush_max", "heappushpop_max", "heapreplace_max",
})  # fmt: skip
"""Functions that mutate their first argument."""
LOGGING_SETUP = frozenset({"addHandler", "basicConfig", "dictConfig", "setFormatter", "setLevel"})
"""Calls that configure logging."""
CONTAINER_TYPES = frozenset({"OrderedDict", "defaultdict", "deque", "dict", "list", "set"})
_NO_ROOT = ""
"""The result of ``root_of`` for an expression that does not start with a variable."""


class NamedCall(NamedTuple):
    """A call of a global name: ``f(a, b[0])`` has the function "f" and the arguments {"a", "b"}."""

    function: str
    arguments: set[str]


class Effects(NamedTuple):
    """The effects of running some code, apart from the names that it assigns."""

    changed: set[str]
    """The variables whose objects are mutated: ``rows`` in ``rows.clear()`` or ``rows[0] = 1``."""
    filled: set[str]
    """The variables that accumulate results: ``rows`` in ``rows.append(1)`` or ``rows += [1]``."""
    receivers: set[str]
    """The variables that a method with unknown effects is called on: ``log`` in ``log.compact()``."""
    calls: list[NamedCall]


class _AliasBinding(NamedTuple):
    """Variables that may refer to (parts of) other variables' objects.

    ``for row in grid`` and ``row = grid[0]`` both have the names {"row"} and the origins {"grid"}.
    """

    names: set[str]
    origins: set[str]


_effects: WeakKeyDictionary[ast.stmt, Effects] = WeakKeyDictionary()


def effects_of(statement: ast.stmt) -> Effects:
    """Return a statement's effects, without following calls. The result is cached, so do not mutate it."""
    if statement not in _effects:
        _effects[statement] = effects_of_nodes(executed_nodes(statement))
    return _effects[statement]


def executed_nodes(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the AST nodes of a statement, excluding the bodies of any functions that it defines."""
    yield node
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        children: Iterable[ast.AST] = node.decorator_list
    else:
        children = () if isinstance(node, ast.Lambda) else ast.iter_child_nodes(node)
    for child in children:
        yield from executed_nodes(child)


def effects_of_nodes(nodes: Iterable[ast.AST]) -> Effects:
    """Return the combined effects of `nodes`. The caller walks the syntax tree, and passes every node."""
    effects = Effects(changed=set(), filled=set(), receivers=set(), calls=[])
    aliases: list[_AliasBinding] = []
    for node in nodes:
        if isinstance(node, ast.Call):
            _add_call(node, effects)
        elif isinstance(node, DEFINITIONS):
            if marked_exercise(node):
                effects.changed.add(ANSWER)
            effects.calls.extend(
                NamedCall(root_of(decorator), arguments=set()) for decorator in node.decorator_list
            )
        else:
            _add_write(node, effects)
            aliases += _aliases_bound_by(node)

    _follow_aliases(aliases, effects)
    effects.changed.discard(_NO_ROOT)
    return effects


def _add_write(node: ast.AST, effects: Effects) -> None:
    """Add the effects of `node` if it is an assignment, a deletion, or the target of one."""
    if isinstance(node, ast.Attribute | ast.Subscript) and not isinstance(node.ctx, ast.Load):
        effects.changed.update(possible_roots(node))
        # In a loop, ``table[key] = ...`` adds entries, whereas ``table["size"] = ...`` overwrites one.
        if isinstance(node, ast.Subscript) and not isinstance(node.slice, ast.Constant):
            effects.filled.add(root_of(node))
    elif isinstance(node, ast.AugAssign):
        effects.filled.add(root_of(node.target))
    elif isinstance(node, ast.Assign):
        targets = set(map(root_of, node.targets))
        effects.filled.update(names_in(node.value) & targets)  # as in ``total = total + 1``
    elif isinstance(node, ast.Delete):  # deleting a variable matters only if it hides a builtin
        deleted = {target.id for target in node.targets if isinstance(target, ast.Name)}
        effects.changed.update(deleted & BUILTIN_NAMES)


def _aliases_bound_by(node: ast.AST) -> list[_AliasBinding]:
    if isinstance(node, ast.Assign):
        variables = [target.id for target in node.targets if isinstance(target, ast.Name)]
        return [_AliasBinding({variable}, {root_of(node.value)}) for variable in variables]
    if isinstance(node, ast.For | ast.comprehension):
        return [_AliasBinding(names_in(node.target), names_in(node.iter) - BUILTIN_NAMES)]
    return []


def _follow_aliases(aliases: list[_AliasBinding], effects: Effects) -> None:
    """Extend each effect on an alias to the variables that the alias refers to."""
    for names in (effects.changed, effects.filled, effects.receivers):
        for alias in reversed(aliases):  # last first, so that a chain of aliases leads back to its start
            if alias.names & names:
                names.update(alias.origins - {_NO_ROOT})

    called = {call.function for call in effects.calls}
    for alias in aliases:
        if alias.names & called:  # as in ``for step in (first, second): step()``
            effects.calls.extend(NamedCall(name, arguments=set()) for name in alias.origins)


def _add_call(call: ast.Call, effects: Effects) -> None:
    name = last_name(call.func)
    if name in LOGGING_SETUP or (name == "disable" and root_of(call.func) == "logging"):
        effects.changed.add(ANY_NAME)
    effects.changed.update(_mutated_by_callbacks(call))

    if _mutates_first_argument(call):
        effects.changed.add(root_of(call.args[0]))
    elif isinstance(call.func, ast.Name):
        _add_function_call(call, effects)
    elif isinstance(call.func, ast.Call) and root_of(call.func.func) == "exercise":
        effects.changed.add(ANSWER)  # the decorator is called directly: ``exercise("1.1")(f)``
    else:
        _add_method_call(call, effects)


def _mutated_by_callbacks(call: ast.Call) -> set[str]:
    """Return the owners of mutating methods that are passed along, as in ``map(table.append, values)``."""
    attributes = (argument for argument in call.args if isinstance(argument, ast.Attribute))
    return {root_of(attribute) for attribute in attributes if attribute.attr in MUTATING_METHODS}


def _mutates_first_argument(call: ast.Call) -> bool:
    """Whether this is a call such as ``heappush(queue, x)`` or ``list.append(queue, x)``."""
    name = last_name(call.func)
    is_unbound_method = name in MUTATING_METHODS and root_of(call.func) in CONTAINER_TYPES
    return bool(call.args) and (name in MUTATING_FUNCTIONS or is_unbound_method)


def _add_function_call(call: ast.Call, effects: Effects) -> None:
    function = last_name(call.func)
    arguments = call.args + [keyword.value for keyword in call.keywords]
    effects.calls.append(NamedCall(function, possible_roots(*arguments)))
    if function == "map" and call.args:
        effects.calls.append(NamedCall(root_of(call.args[0]), arguments=set()))


def _add_method_call(call: ast.Call, effects: Effects) -> None:
    method = last_name(call.func)
    if method in MUTATING_METHODS:
        effects.changed.update(possible_roots(call.func))
        if method != "clear":
            effects.filled.add(root_of(call.func))
    elif method not in READING_METHODS:
        effects.receivers.add(root_of(call.func))
