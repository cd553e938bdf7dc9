"""Approximate side-effect analysis: find the globals that a top-level statement mutates or calls.

``selection`` uses this to find the notebook statements that the learner's *answers* depend on. An answer is a
function or class marked ``@exercise``.

Objects are tracked by variable name. The *root* of ``table[key].append`` is ``table``, and an *alias* is a
variable that may refer to another variable's object or to a part of it, like ``row`` in ``for row in grid``.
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
from labkit.loading.syntax import assigned_names, find_nodes, last_name, names_in, package_of, parameter_names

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


class _CallEffects(NamedTuple):
    """The effects of calling a function or class. The fields mean the same as in ``Effects``."""

    changed: frozenset[str]
    receivers: frozenset[str]


class _AliasBinding(NamedTuple):
    """An assignment or loop that makes `names` aliases of the variables in `origins`."""

    names: set[str]
    origins: set[str]


class Mutations:
    """Side-effect analysis of a whole program. It follows calls into functions that the program defines."""

    def __init__(self, every: Iterable[Uses]) -> None:
        """Index `every` top-level statement of the program."""
        self.definitions: dict[str, Uses] = {}  # functions, classes and named lambdas
        self.imported: dict[str, str] = {}  # name -> "module.name", or the top-level package
        self.starred: list[str] = []  # the modules in ``from module import *``
        self.variables: set[str] = set()
        self._aliases: dict[str, set[str]] = {}  # variable or "f()" -> the variables that it may refer to
        self._contents: dict[str, set[str]] = {}  # container -> the variables whose objects it holds
        self._constructors: dict[str, str] = {}  # variable -> the class or function that created its value
        self._mutable_variables: set[str] = set()  # variables that may hold a mutable object
        for use in every:
            self._add_statement(use)

    def _add_statement(self, use: Uses) -> None:
        statement = use.statement
        if isinstance(statement, DEFINITIONS):
            self.definitions[statement.name] = use
            returned = (node.value for node in find_nodes(ast.Return, statement))
            self._aliases[statement.name + "()"] = _roots(*returned) & use.read
        elif isinstance(statement, ast.Assign | ast.AnnAssign):
            self.variables |= use.defined_names
            self._add_assignment(use, statement.value)
        elif isinstance(statement, IMPORTS):
            self.imported |= _origins(statement)
            if "*" in use.defined_names:
                self.starred += imported_names(statement)
        elif use.defined_names:
            self._add_nested(use)

    def _add_assignment(self, use: Uses, value: ast.expr | None) -> None:
        is_constant = isinstance(value, ast.Constant) and value.value is not None
        if not is_constant:
            self._mutable_variables.update(use.defined_names)

        if isinstance(value, ast.Lambda):
            self.definitions |= dict.fromkeys(use.defined_names, use)
        elif isinstance(value, ast.Call) and isinstance(value.func, ast.Name):
            self._constructors |= dict.fromkeys(use.defined_names, value.func.id)
        elif isinstance(value, ast.Dict | ast.List | ast.Tuple):
            contents = _roots(value) & (self._mutable_variables - use.defined_names)
            self._contents |= dict.fromkeys(use.defined_names, contents)
        elif roots := _roots(value):
            self._aliases |= dict.fromkeys(use.defined_names, roots)

    def _add_nested(self, use: Uses) -> None:
        """Index the names that a compound statement, such as an ``if`` or a loop, defines."""
        for node in _executed(use.statement):
            if isinstance(node, IMPORTS):
                self.imported |= _origins(node)
            elif isinstance(node, DEFINITIONS):
                self.definitions[node.name] = use._replace(statement=node)
        variables = use.defined_names - self.imported.keys() - self.definitions.keys()
        self.variables |= variables
        self._mutable_variables |= variables

    def changed(self, use: Uses) -> set[str]:
        """The names that a statement changes without assigning to them at the top level."""
        effects = effects_of(use.statement)
        names = effects.changed | (effects.receivers & self._mutable_variables)
        names |= self._changed_by_calls(effects)
        # Ignore mutations of imported modules, such as sys.path.append(...).
        names -= {name for name in names if self.imported.get(name) == name}

        # Assume that mutating a container also mutates its contents, unless the statement calls the
        # notebook API (NOTEBOOK_API), as in ``runs[n] = simulate(...)``.
        aliases = self._aliases
        if not use.read_immediately & NOTEBOOK_API:
            aliases = aliases | self._contents

        waiting = list(names)
        while waiting:
            origins = aliases.get(waiting.pop(), set()) - names
            names |= origins
            waiting += origins
        return names

    def _changed_by_calls(self, effects: Effects) -> set[str]:
        names: set[str] = set()
        for name, arguments in effects.calls:
            if name in self._aliases:  # such as ``add(x)`` after ``add = table.append``
                names.add(name)
            _, _, original_name = self.imported.get(name, "").rpartition(".")
            if original_name in MUTATING_FUNCTIONS:  # imported with ``as``
                names |= arguments & self._mutable_variables

        for name, arguments in self._calls_into_program(effects):
            for helper in self.reached({name}):
                if not marked_exercise(helper.statement):  # ignore the effects of calling an answer
                    names |= self._changed_by_call(helper.statement, arguments)
        return names

    def _changed_by_call(self, definition: ast.stmt, arguments: set[str]) -> set[str]:
        effects = _effects_of_call(definition)
        changed = set(effects.changed)
        if ARGUMENT in changed:
            changed |= arguments & self.variables
        receivers = set(effects.receivers)
        if ARGUMENT in receivers:
            receivers |= arguments

        # Here, an unknown method counts as a mutation only on an instance of one of the program's classes.
        instances = {name for name, cls in self._constructors.items() if cls in self.definitions}
        changed |= receivers & instances
        return changed - {ARGUMENT}

    def reached(self, names: Iterable[str]) -> list[Uses]:
        """Return the definitions reachable from `names`. References inside an answer are not followed."""
        visited: dict[str, Uses] = {}
        waiting = sorted(names)
        while waiting:
            name = waiting.pop()
            if name in self.definitions and name not in visited:
                visited[name] = self.definitions[name]
                if not marked_exercise(visited[name].statement):
                    waiting += sorted(visited[name].read)
        return list(visited.values())

    def _calls_into_program(self, effects: Effects) -> Iterator[tuple[str, set[str]]]:
        """Yield (name, argument names) for each function or class of the program that may be called."""
        for name, arguments in effects.calls:
            if name in self.definitions:
                yield name, arguments

        classes = {self._constructors.get(name, "") for name in effects.receivers | effects.changed}
        for name in effects.receivers | classes:
            if name in self.definitions:
                yield name, set()


@lru_cache(maxsize=1024)
def effects_of(statement: ast.stmt) -> Effects:
    """Return a statement's effects, without following calls. The result is cached, so do not mutate it."""
    return _effects(_executed(statement))


def globals_changed_by(definition: ast.stmt) -> frozenset[str]:
    """Return the globals that calling a definition may mutate. A function's arguments count as ARGUMENT."""
    changed = _effects_of_call(definition).changed
    return changed - {ARGUMENT} if isinstance(definition, ast.ClassDef) else changed


@lru_cache(maxsize=256)
def _effects_of_call(definition: ast.stmt) -> _CallEffects:
    """Return the globals that a definition mutates, and those on which it calls an unknown method."""
    nodes = list(ast.walk(definition))
    parameters = parameter_names(nodes)
    assigned = assigned_names(nodes)
    declared_global: set[str] = set()
    passed_in = {ARGUMENT}  # a parameter refers to an argument or to its default value
    for node in nodes:
        if isinstance(node, ast.Global):
            declared_global.update(node.names)
        elif isinstance(node, ast.arguments):
            passed_in |= _roots(*node.defaults, *node.kw_defaults)

    def visible_to_caller(names: set[str]) -> frozenset[str]:
        visible = (names - parameters - assigned) | (names & declared_global)
        if names & (parameters - {"self", "cls"}):
            visible |= passed_in
        return frozenset(visible)

    effects = _effects(nodes)
    changed = visible_to_caller(effects.changed) | (declared_global & assigned)
    if "cls" in effects.changed:
        changed |= {getattr(definition, "name", "")}
    return _CallEffects(changed, visible_to_caller(effects.receivers))


def _effects(nodes: Iterable[ast.AST]) -> Effects:
    effects = Effects(changed=set(), filled=set(), receivers=set(), calls=[])
    aliases: list[_AliasBinding] = []
    for node in nodes:
        if isinstance(node, ast.Call):
            _add_call(node, effects)
        elif isinstance(node, DEFINITIONS):
            if marked_exercise(node):
                effects.changed.add(ANSWER)
            effects.calls.extend((_root(decorator), set()) for decorator in node.decorator_list)
        else:
            _add_write(node, effects)
            aliases += _aliases_bound_by(node)

    _follow_aliases(aliases, effects)
    effects.changed.discard("")
    return effects


def _add_write(node: ast.AST, effects: Effects) -> None:
    """Add the effects of `node` if it is an assignment, a deletion, or the target of one."""
    if isinstance(node, ast.Attribute | ast.Subscript) and not isinstance(node.ctx, ast.Load):
        effects.changed.update(_roots(node))
        if isinstance(node, ast.Subscript) and not isinstance(node.slice, ast.Constant):
            effects.filled.add(_root(node))
    elif isinstance(node, ast.AugAssign):
        effects.filled.add(_root(node.target))
    elif isinstance(node, ast.Assign):
        effects.filled.update(names_in(node.value) & set(map(_root, node.targets)))
    elif isinstance(node, ast.Delete):  # deleting a variable matters only if it hides a builtin
        deleted = {target.id for target in node.targets if isinstance(target, ast.Name)}
        effects.changed.update(deleted & vars(builtins).keys())


def _aliases_bound_by(node: ast.AST) -> list[_AliasBinding]:
    if isinstance(node, ast.Assign):
        variables = [target.id for target in node.targets if isinstance(target, ast.Name)]
        return [_AliasBinding({variable}, {_root(node.value)}) for variable in variables]
    if isinstance(node, ast.For | ast.comprehension):
        return [_AliasBinding(names_in(node.target), names_in(node.iter) - vars(builtins).keys())]
    return []


def _follow_aliases(aliases: list[_AliasBinding], effects: Effects) -> None:
    """Extend each effect on an alias to the variables that the alias refers to."""
    for names in (effects.changed, effects.filled, effects.receivers):
        for alias in reversed(aliases):
            if alias.names & names:
                names.update(alias.origins - {""})

    called = {name for name, _ in effects.calls}
    for alias in aliases:
        if alias.names & called:  # as in ``for step in (first, second): step()``
            effects.calls.extend((name, set()) for name in alias.origins)


def _add_call(call: ast.Call, effects: Effects) -> None:
    name = last_name(call.func)
    if name in LOGGING_SETUP or (name == "disable" and _root(call.func) == "logging"):
        effects.changed.add("*")
    effects.changed.update(_mutated_by_callbacks(call))

    if _mutates_first_argument(call):
        effects.changed.add(_root(call.args[0]))
    elif isinstance(call.func, ast.Name):
        _add_function_call(call, effects)
    elif isinstance(call.func, ast.Call) and _root(call.func.func) == "exercise":
        effects.changed.add(ANSWER)  # the decorator is called directly: ``exercise("1.1")(f)``
    else:
        _add_method_call(call, effects)


def _mutated_by_callbacks(call: ast.Call) -> set[str]:
    """Return the owners of mutating methods that are passed along, as in ``map(table.append, values)``."""
    attributes = (argument for argument in call.args if isinstance(argument, ast.Attribute))
    return {_root(attribute) for attribute in attributes if attribute.attr in MUTATING_METHODS}


def _mutates_first_argument(call: ast.Call) -> bool:
    """Whether this is a call such as ``heappush(queue, x)`` or ``list.append(queue, x)``."""
    name = last_name(call.func)
    is_unbound_method = name in MUTATING_METHODS and _root(call.func) in CONTAINER_TYPES
    return bool(call.args) and (name in MUTATING_FUNCTIONS or is_unbound_method)


def _add_function_call(call: ast.Call, effects: Effects) -> None:
    function = last_name(call.func)
    arguments = call.args + [keyword.value for keyword in call.keywords]
    effects.calls.append((function, _roots(*arguments)))
    if function == "map" and call.args:
        effects.calls.append((_root(call.args[0]), set()))


def _add_method_call(call: ast.Call, effects: Effects) -> None:
    method = last_name(call.func)
    if method in MUTATING_METHODS:
        effects.changed.update(_roots(call.func))
        if method != "clear":
            effects.filled.add(_root(call.func))
    elif method not in READING_METHODS:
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
    roots: set[str] = set()
    for start in map(_chain_start, filter(None, nodes)):
        match start:
            case ast.Name(id=name):
                roots.add(name)
            case ast.Call(func=ast.Name(id=name)):
                roots.add(name + "()")
            case ast.IfExp():
                roots |= _roots(start.body, start.orelse)
            case ast.Dict(values=parts) | ast.List(elts=parts) | ast.Tuple(elts=parts):
                roots |= _roots(*parts)
    return roots


def _chain_start(node: ast.AST) -> ast.AST:
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            node = node.func
    return node


def _origins(statement: ast.Import | ast.ImportFrom) -> dict[str, str]:
    """Map each name that an import defines to its source: "module.name", or the top-level package."""
    origins = {}
    for alias in statement.names:
        if isinstance(statement, ast.ImportFrom):
            origins[alias.asname or alias.name] = f"{statement.module}.{alias.name}"
        else:
            package = package_of(alias.name)
            origins[alias.asname or package] = package
    return origins
