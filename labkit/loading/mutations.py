"""Approximate side-effect analysis: find the globals that a top-level statement mutates or calls.

``selection`` uses this to find the notebook statements that the learner's *answers* depend on. An answer is a
function or class marked ``@exercise``.
"""

from __future__ import annotations

import ast
import builtins
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.statements import (
    DEFINITIONS,
    IMPORTS,
    NOTEBOOK_API,
    Uses,
    imported_names,
    marked_exercise,
)

ANSWER = "@exercise"
"""A pseudo-variable that each answer's definition mutates. It forces every answer to be loaded."""
ARGUMENT = "*argument"
"""A pseudo-name for any object that is passed to a function."""
MUTATING_METHODS = frozenset({
    "add", "append", "appendleft", "clear", "difference_update", "discard", "extend", "extendleft", "insert",
    "intersection_update", "move_to_end", "pop", "popitem", "popleft", "register", "remove", "reverse",
    "rotate", "setdefault", "sort", "subtract", "symmetric_difference_update", "update", "__setitem__",
})  # fmt: skip
READING_METHODS = frozenset({"copy", "count", "get", "index", "items", "keys", "most_common", "values"})
MUTATING_FUNCTIONS = frozenset({
    "delattr", "delitem", "heapify", "heappop", "heappush", "heappushpop", "heapreplace", "insort",
    "insort_left", "insort_right", "setattr", "setitem", "shuffle",
})  # fmt: skip
"""Functions that mutate their first argument."""
LOGGING_SETUP = frozenset({"addHandler", "basicConfig", "dictConfig", "setFormatter", "setLevel"})
"""Calls that configure logging. They count as changing "*", a name that every program needs."""
CONTAINER_TYPES = frozenset({"OrderedDict", "defaultdict", "deque", "dict", "list", "set"})


class Effects(NamedTuple):
    """The effects of running some code, apart from the names that it assigns."""

    changed: set[str]
    """The names whose objects the code mutates."""
    filled: set[str]
    """Names whose new value builds on the old one, as with ``append`` or ``+=``."""
    receivers: set[str]
    """The names of objects that may be mutated, because the code calls an unknown method on them."""
    calls: list[tuple[str, set[str]]]
    """Each name that the code calls, with the names in that call's arguments."""


class Mutations:
    """Side-effect analysis of a whole program. It follows calls into functions that the program defines."""

    def __init__(self, every: Iterable[Uses]) -> None:
        self.definitions: dict[str, Uses] = {}
        self.imported: dict[str, str] = {}
        self.starred: list[str] = []  # the modules in ``from module import *``
        self.variables: set[str] = set()
        self._aliases: dict[str, set[str]] = {}
        self._contents: dict[str, set[str]] = {}
        self._constructors: dict[str, str] = {}
        self._objects: set[str] = set()  # variables that may hold a mutable object
        for use in every:
            statement = use.statement
            if isinstance(statement, DEFINITIONS):
                self.definitions[statement.name] = use
                returned = (node.value for node in ast.walk(statement) if isinstance(node, ast.Return))
                self._aliases[statement.name + "()"] = _roots(*returned) & use.read
            elif isinstance(statement, ast.Assign | ast.AnnAssign):
                self.variables |= use.made
                self._add_assignment(use, statement.value)
            elif isinstance(statement, IMPORTS):
                self.imported |= _origins(statement)
                self.starred += imported_names(statement) if "*" in use.made else ()
            elif use.made:
                self._add_nested(use)

    def _add_assignment(self, use: Uses, value: ast.expr | None) -> None:
        self._objects.update(() if isinstance(value, ast.Constant) and value.value is not None else use.made)
        if isinstance(value, ast.Lambda):
            self.definitions |= dict.fromkeys(use.made, use)
        elif isinstance(value, ast.Call) and isinstance(value.func, ast.Name):
            self._constructors |= dict.fromkeys(use.made, value.func.id)
        elif isinstance(value, ast.Dict | ast.List | ast.Tuple):
            self._contents |= dict.fromkeys(use.made, _roots(value) & self._objects - use.made)
        elif roots := _roots(value):
            self._aliases |= dict.fromkeys(use.made, roots)

    def _add_nested(self, use: Uses) -> None:
        for node in _executed(use.statement):
            if isinstance(node, IMPORTS):
                self.imported |= _origins(node)
            elif isinstance(node, DEFINITIONS):
                self.definitions[node.name] = use._replace(statement=node)
        variables = use.made - self.imported.keys() - self.definitions.keys()
        self.variables |= variables
        self._objects |= variables

    def changed(self, use: Uses) -> set[str]:
        """The names that a statement changes without assigning to them at the top level."""
        effects = effects_of(use.statement)
        names = effects.changed | (effects.receivers & self._objects)
        # Include calls through an alias, such as ``add(x)`` after ``add = table.append``.
        names |= {name for name, _ in effects.calls if name in self._aliases}
        for name, arguments in effects.calls:
            if self.imported.get(name, "").rpartition(".")[2] in MUTATING_FUNCTIONS:  # imported with ``as``
                names |= arguments & self._objects
        for name, arguments in self._own_calls(effects):
            for helper in self.reached({name}):
                if not marked_exercise(helper.statement):  # ignore the effects of calling an answer
                    names |= self._changed_by_call(helper.statement, arguments)
        # Ignore mutations of imported modules, such as sys.path.append(...).
        names -= {name for name in names if self.imported.get(name) == name}
        # Assume that mutating a container also mutates its contents, unless the statement calls the
        # notebook API (NOTEBOOK_API), as in ``runs[n] = simulate(...)``.
        aliases = self._aliases | ({} if use.needed & NOTEBOOK_API else self._contents)
        while more := {root for name in names for root in aliases.get(name, ())} - names:
            names |= more
        return names

    def _changed_by_call(self, definition: ast.stmt, arguments: set[str]) -> set[str]:
        changed, receivers = _effects_of_call(definition)
        instances = {name for name, cls in self._constructors.items() if cls in self.definitions}
        names = {*changed, *(arguments & self.variables if ARGUMENT in changed else ())}
        names |= {*receivers, *(arguments if ARGUMENT in receivers else ())} & instances
        return names - {ARGUMENT}

    def reached(self, names: Iterable[str]) -> list[Uses]:
        """Return the definitions reachable from `names`. References inside an answer are not followed."""
        found: dict[str, Uses] = {}
        waiting = sorted(names)
        while waiting:
            name = waiting.pop()
            if name in self.definitions and name not in found:
                found[name] = self.definitions[name]
                waiting += [] if marked_exercise(found[name].statement) else sorted(found[name].read)
        return list(found.values())

    def _own_calls(self, effects: Effects) -> Iterator[tuple[str, set[str]]]:
        """Yield (name, argument names) for each function or class of the program that may be called."""
        yield from ((name, arguments) for name, arguments in effects.calls if name in self.definitions)
        classes = (self._constructors.get(name, "") for name in effects.receivers | effects.changed)
        yield from ((name, set()) for name in {*effects.receivers, *classes} & self.definitions.keys())


@lru_cache(maxsize=1024)
def effects_of(statement: ast.stmt) -> Effects:
    """Return a statement's effects, without following calls. The result is cached, so do not mutate it."""
    return _effects(_executed(statement))


def globals_changed_by(definition: ast.stmt) -> frozenset[str]:
    """Return the globals that calling a definition may mutate. A function's arguments count as ARGUMENT."""
    changed = _effects_of_call(definition)[0]
    return changed - {ARGUMENT} if isinstance(definition, ast.ClassDef) else changed


@lru_cache(maxsize=256)
def _effects_of_call(definition: ast.stmt) -> tuple[frozenset[str], frozenset[str]]:
    """Return the globals that a definition mutates, and those on which it calls an unknown method."""
    nodes = list(ast.walk(definition))
    declared = {name for node in nodes if isinstance(node, ast.Global) for name in node.names}
    parameters = {node.arg for node in nodes if isinstance(node, ast.arg)}
    assigned = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    signatures = (node for node in nodes if isinstance(node, ast.arguments))
    passed = _roots(*(value for one in signatures for value in (*one.defaults, *one.kw_defaults))) | {
        ARGUMENT
    }

    def outside(names: set[str]) -> frozenset[str]:
        arguments = passed if names & parameters - {"self", "cls"} else ()
        return frozenset({*(names - parameters - assigned), *(names & declared), *arguments})

    effects = _effects(nodes)
    own_class = {getattr(definition, "name", "")} if "cls" in effects.changed else set()
    return outside(effects.changed) | (declared & assigned) | own_class, outside(effects.receivers)


def _effects(nodes: Iterable[ast.AST]) -> Effects:
    effects, aliases = Effects(set(), set(), set(), []), list[tuple[set[str], set[str]]]()
    for node in nodes:
        if isinstance(node, ast.Call):
            _add_call(node, effects)
        elif isinstance(node, ast.Attribute | ast.Subscript) and not isinstance(node.ctx, ast.Load):
            effects.changed.update(_roots(node))
            if isinstance(node, ast.Subscript) and not isinstance(node.slice, ast.Constant):
                effects.filled.add(_root(node))
        elif isinstance(node, ast.AugAssign):
            effects.filled.add(_root(node.target))
        elif isinstance(node, ast.Assign):
            effects.filled.update(_names(node.value) & set(map(_root, node.targets)))
            aliases += [
                (_names(one), {_root(node.value)}) for one in node.targets if isinstance(one, ast.Name)
            ]
        elif isinstance(node, ast.Delete):  # deleting a variable matters only if it hides a builtin
            effects.changed.update({getattr(one, "id", "") for one in node.targets} & vars(builtins).keys())
        elif isinstance(node, ast.For | ast.comprehension):
            aliases.append((_names(node.target), _names(node.iter) - vars(builtins).keys()))
        elif isinstance(node, DEFINITIONS):
            effects.changed.update([ANSWER] if marked_exercise(node) else [])
            effects.calls.extend((_root(mark), set()) for mark in node.decorator_list)
    for names in (effects.changed, effects.filled, effects.receivers):
        _add_aliased(aliases, names)
    # Follow calls through aliases, as in ``for step in (first, second): step()``.
    called = {name for name, _ in effects.calls}
    effects.calls.extend((name, set()) for alias, origins in aliases if alias & called for name in origins)
    effects.changed.discard("")
    return effects


def _add_aliased(aliases: list[tuple[set[str], set[str]]], names: set[str]) -> None:
    """Add the source of each alias in `names`. In ``for row in grid``, the source of ``row`` is ``grid``."""
    for alias, origins in reversed(aliases):
        if alias & names:
            names.update(origins - {""})


def _add_call(call: ast.Call, effects: Effects) -> None:
    name = getattr(call.func, "id", getattr(call.func, "attr", ""))
    if name in LOGGING_SETUP or (name, _root(call.func)) == ("disable", "logging"):
        effects.changed.add("*")
    is_unbound = name in MUTATING_METHODS and _root(call.func) in CONTAINER_TYPES
    methods = (one for one in call.args if isinstance(one, ast.Attribute) and one.attr in MUTATING_METHODS)
    effects.changed.update(map(_root, methods))  # passed as a callback: ``map(table.append, values)``
    if (name in MUTATING_FUNCTIONS or is_unbound) and call.args:
        effects.changed.add(_root(call.args[0]))
    elif isinstance(call.func, ast.Name):
        values = [*call.args, *(word.value for word in call.keywords)]
        effects.calls.append((name, _roots(*values)))
        effects.calls.extend((_root(one), set()) for one in call.args[:1] if name == "map")
    elif name in MUTATING_METHODS:
        effects.changed.update(_roots(call.func))
        effects.filled.update([] if name == "clear" else [_root(call.func)])
    # the decorator is called directly: ``exercise("1.1")(f)``
    elif isinstance(call.func, ast.Call) and _root(call.func.func) == "exercise":
        effects.changed.add(ANSWER)
    elif name not in READING_METHODS:
        effects.receivers.add(_root(call.func))


def _executed(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the AST nodes of a statement, excluding the bodies of any functions that it defines."""
    yield node
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        children: Iterable[ast.AST] = node.decorator_list
    else:
        children = () if isinstance(node, ast.Lambda) else ast.iter_child_nodes(node)
    for child in children:
        yield from _executed(child)


def _root(node: ast.AST) -> str:
    """Return the name at the start of a chain, such as ``table`` in ``table[key].append``, or ""."""
    return getattr(_chain_start(node), "id", "")


def _roots(*nodes: ast.AST | None) -> set[str]:
    """Return the variables that these expressions may alias or contain. "f()" denotes the result of ``f``."""
    found: set[str] = set()
    for start in map(_chain_start, filter(None, nodes)):
        match start:
            case ast.Name(id=name):
                found.add(name)
            case ast.Call(func=ast.Name(id=name)):
                found.add(name + "()")
            case ast.IfExp():
                found |= _roots(start.body, start.orelse)
            case ast.Dict(values=parts) | ast.List(elts=parts) | ast.Tuple(elts=parts):
                found |= _roots(*parts)
    return found


def _chain_start(node: ast.AST) -> ast.AST:
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            node = node.func
    return node


def _names(node: ast.AST) -> set[str]:
    return {one.id for one in ast.walk(node) if isinstance(one, ast.Name)}


def _origins(statement: ast.Import | ast.ImportFrom) -> dict[str, str]:
    """Map each name that an import defines to its source: "module.name", or the top-level package."""
    if isinstance(statement, ast.ImportFrom):
        return {one.asname or one.name: f"{statement.module}.{one.name}" for one in statement.names}
    packages = ((one.asname, one.name.partition(".")[0]) for one in statement.names)
    return {alias or package: package for alias, package in packages}
