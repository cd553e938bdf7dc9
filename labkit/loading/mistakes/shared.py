"""Detect mutable state that simulated nodes share by accident.

Simulated nodes are objects in one process, so they share default arguments, globals, closure variables and
class attributes. In a real cluster, each node has its own copy. A program must therefore leave all of these
unchanged during a check. A pure function's cache may fill up, but its results must not be modified: if a
function under ``lru_cache`` returns a list, every node gets the same list.

``Inspector`` uses it like this:

    shared = SharedState(program_globals)
    ...                     # a check runs, and a node appends to the class attribute Raft.votes
    shared.take_modified()  # "Raft.votes"
    shared.take_modified()  # "", since nothing has changed since the last call
"""

import ast
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum, EnumType
from functools import partial
from itertools import chain
from types import CellType, FunctionType, ModuleType
from typing import Any, NamedTuple

from labkit.loading.mistakes.references import References
from labkit.loading.mistakes.snapshots import SCALARS, CachedFunction, is_in_program, snapshot
from labkit.nodes.inspection.lint import syntax_tree
from labkit.nodes.inspection.node_code import ProgramVariable, defaults_and_closure
from labkit.nodes.plain_data.plain import surely_plain
from labkit.support.interpreter.code_objects import names_in
from labkit.support.interpreter.frozen_dataclass import functions_in
from labkit.support.interpreter.lazy_imports import PLACEHOLDER, resolved
from labkit.support.interpreter.namespaces import FILES, file_of, is_learners, namespaces_of

_ATOMIC = frozenset({*SCALARS, FunctionType, ModuleType, EnumType, type, property})
"""The types whose instances need no snapshot. The scan finds the variables inside them separately."""


class SharedState:
    """Tracks a program's global, class and function attributes, and their contents."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        self._namespace = namespace
        self._last_scan = _Scan(namespace)
        if any(type(variable.value) is PLACEHOLDER for variable in self._last_scan.variables.values()):
            for function in self._last_scan.functions:  # otherwise a first use would look like an assignment
                for scope in namespaces_of(function.__globals__):
                    for name in names_in(function.__code__):
                        resolved(scope, name)
            self._last_scan = _Scan(namespace)

    def take_modified(self) -> str:
        """Describe a variable that has changed since the last call, or return "" if none has."""
        if self._last_scan.is_current():
            return ""
        before = self._last_scan
        now = _Scan(self._namespace)
        self._last_scan = now

        # A ``CachedFunction`` compares its cached results with their snapshots, and then takes new ones.
        # Ask them all, or the next call would report an old modification.
        modified_results = [name for name, function in now.lru_functions.items() if function.take_modified()]
        differences = chain(_added_or_changed(before, now), modified_results, _deleted(before, now))
        return next(differences, "")


def _added_or_changed(before: _Scan, now: _Scan) -> Iterator[str]:
    for description, variable in now.variables.items():
        if description not in before.snapshots:
            yield description
            continue
        has_changed = now.snapshots[description] != before.snapshots[description]
        if has_changed and not now.is_memo_table(variable):
            yield description


def _deleted(before: _Scan, now: _Scan) -> list[str]:
    return sorted(before.snapshots.keys() - now.snapshots.keys())


class _Scan:
    """All the variables of a program at one moment, with a snapshot of each."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        found = ProgramVariables(namespace)
        self.variables = found.variables
        self.functions = found.functions
        self.lru_functions = found.lru_functions

        self.snapshots: dict[str, list[Any]] = {}
        self._compound: dict[str, Any] = {}  # the values that can change without an assignment
        for description, variable in self.variables.items():
            if type(variable.value) in _ATOMIC:
                self.snapshots[description] = [variable.value]
            else:
                self.snapshots[description] = snapshot(variable.value)
                self._compound[description] = variable.value
        namespaces = found.tables  # the ``__dict__`` of each module, class and function
        self._references = self._record_references(namespaces)

    def _record_references(self, namespaces: Iterable[Mapping[str, Any]]) -> References:
        """Record which object each variable refers to, so that an assignment is cheap to detect."""
        tables = list(namespaces)
        cells: list[CellType] = []
        for function in self.functions:
            cells.extend(function.__closure__ or ())
            if function.__kwdefaults__:
                tables.append(function.__kwdefaults__)
        views: list[Iterable[Any]] = []
        for table in tables:
            views += [table.keys(), table.values()]
        return References([*self.functions, *cells], views)

    def is_memo_table(self, variable: ProgramVariable) -> bool:
        """Whether the variable only memoizes a pure function."""
        functions_with_access = variable.users or self.functions  # ``users`` is empty if all have access
        return is_memo(variable.value, variable.name, functions_with_access)

    def is_current(self) -> bool:
        """Whether it is certain that nothing has changed, so that no new scan is needed."""
        return (
            not self.lru_functions  # results held by ``lru_cache`` have no snapshots here
            and self._references.are_unchanged()
            and all(snapshot(value) == self.snapshots[name] for name, value in self._compound.items())
        )


# -- Dicts that only memoize a pure function -----------------------------------------------------------------


class _DictLookup(NamedTuple):
    """An `expression` that reads, writes or tests the entry for `key` in `table`."""

    expression: ast.expr
    table: ast.expr
    key: ast.expr


def is_memo(value: Any, name: str, functions: Iterable[FunctionType]) -> bool:
    """Whether `value` is a dict of immutable results that one of `functions` uses as its cache, `name`.

    Nodes cannot communicate through the cache of a pure function, so this pattern is allowed:

        def position(key):
            if key not in cache:
                cache[key] = expensive_hash(key)
            return cache[key]

    The analysis reads the function's syntax tree, and compares expressions by their source text.
    """
    if type(value) is not dict or not surely_plain(value.values()):
        return False

    definitions = []  # of the functions that mention the cache
    for code in dict.fromkeys(function.__code__ for function in functions):
        tree, _ = syntax_tree(code)
        if _mentions(tree, name):
            definitions.append(tree.body[0])
    if len(definitions) != 1:
        return False
    return isinstance(definitions[0], ast.FunctionDef) and _memoizes(definitions[0], name)


def _mentions(tree: ast.AST, name: str) -> list[ast.AST]:
    """Return the variables and attributes in `tree` that are called `name`."""
    return [node for node in ast.walk(tree) if name in (getattr(node, "id", ""), getattr(node, "attr", ""))]


def _memoizes(function: ast.FunctionDef, cache_name: str) -> bool:
    """Whether the function has one key for all of its inputs, and returns the value under that key."""
    mentions = _mentions(function, cache_name)
    lookups = [lookup for lookup in _lookups(function) if lookup.table in mentions]
    if len(lookups) != len(mentions):  # the cache has another use, such as len(cache)
        return False

    distinct_keys = {ast.unparse(lookup.key) for lookup in lookups}
    if len(distinct_keys) != 1:
        return False

    key_parts = _key_parts(function, lookups[0].key)
    if not _inputs(function, cache_name).issubset(key_parts):
        return False

    first_lookup_line = min(lookup.expression.lineno for lookup in lookups)
    results = _results_from_line(function, first_lookup_line)
    allowed_results = _cached_values(function, lookups) | key_parts
    return bool(results) and results.issubset(allowed_results)


def _key_parts(function: ast.FunctionDef, key: ast.expr) -> set[str]:
    """Return the expressions that make up a key. After ``key = a, b``, the parts of ``key`` are a and b."""
    for assignment in _assignments(function):
        if ast.unparse(assignment.targets[0]) == ast.unparse(key):
            key = assignment.value
            break
    parts = key.elts if isinstance(key, ast.Tuple) else [key]
    return {ast.unparse(part) for part in parts}


def _inputs(function: ast.FunctionDef, cache_name: str) -> set[str]:
    """Return the parameters that the function uses, other than to reach its cache as in ``self.cache``."""
    cache_owners = [node.value for node in _mentions(function, cache_name) if isinstance(node, ast.Attribute)]
    used_names = {
        node.id for node in ast.walk(function) if isinstance(node, ast.Name) and node not in cache_owners
    }
    parameters = {node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)}
    return (parameters & used_names) - {cache_name}


def _cached_values(function: ast.FunctionDef, lookups: list[_DictLookup]) -> set[str]:
    """Return the expressions that stand for the cached value."""
    expressions = [lookup.expression for lookup in lookups]
    values = {ast.unparse(node) for node in expressions if not isinstance(node, ast.Compare)}

    # The value may also be in a variable, as in ``result = cache[key] = ...``.
    for assignment in _assignments(function):
        sides = [*assignment.targets, assignment.value]
        if any(side in expressions for side in sides):
            values.update(side.id for side in sides if isinstance(side, ast.Name))
    return values


def _results_from_line(function: ast.FunctionDef, first_line: int) -> set[str]:
    """Return the expressions that the function returns from `first_line` on. A bare ``return`` gives ""."""
    results = set()
    for node in ast.walk(function):
        if isinstance(node, ast.Return) and node.lineno >= first_line:
            results.add(ast.unparse(node.value) if node.value else "")
    return results


def _assignments(function: ast.FunctionDef) -> list[ast.Assign]:
    return [node for node in ast.walk(function) if isinstance(node, ast.Assign)]


def _lookups(function: ast.FunctionDef) -> Iterator[_DictLookup]:
    """Yield each ``key in d``, ``d[key]``, ``d.get(key)`` and ``d.setdefault(key, ...)``."""
    for node in ast.walk(function):
        match node:
            case ast.Compare(left=key, ops=[ast.In() | ast.NotIn()], comparators=[table]):
                yield _DictLookup(node, table, key)
            case ast.Subscript(value=table, slice=key, ctx=ast.Load() | ast.Store()):
                yield _DictLookup(node, table, key)
            case ast.Call(func=ast.Attribute(value=table, attr="get" | "setdefault"), args=[key, *_]):
                yield _DictLookup(node, table, key)


# -- Finding a program's variables ---------------------------------------------------------------------------


class ProgramVariables:
    """Walks through a program's modules, classes and functions, and collects their variables.

    Nodes could share any variable that outlives a call. The comments show their descriptions::

        SEEN = set()                       # "SEEN"

        class Raft(Node):
            votes = []                     # "Raft.votes"

            def count(self, cache={}): ... # "the default argument cache of Raft.count"
    """

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        self.variables: dict[str, ProgramVariable] = {}  # by description
        self.functions: list[FunctionType] = []  # the learner's functions
        self.lru_functions: dict[str, CachedFunction] = {}  # those under ``lru_cache``, by description
        self.tables: list[Mapping[str, Any]] = []  # the dicts that hold the variables
        self._visited_ids: set[int] = set()
        self._visit_program(namespace)

    def _visit_program(self, namespace: Mapping[str, Any]) -> None:
        """Visit every module of the program whose main module has the globals `namespace`."""
        self.tables.append(namespace.get(FILES, {}))  # the program's modules, by file name
        main_module, *other_modules = namespaces_of(namespace)
        self._visited_ids.update(id(module) for module in (main_module, *other_modules))
        self._visit_namespace("", main_module)
        for module in other_modules:
            prefix = file_of(module).removesuffix("py")  # "log.py" gives "log."
            self._visit_namespace(prefix, module)

    def _add(self, variable: ProgramVariable) -> None:
        self.variables[variable.description] = variable

    def _visit_namespace(self, prefix: str, names: Mapping[str, Any]) -> None:
        """Add the attributes of a module, class or function, and the variables inside their values."""
        self.tables.append(names)
        for name, value in list(names.items()):
            is_dunder = name.startswith("__") and name.endswith("__")
            if not is_dunder:  # Python adds some of these itself
                self._add(ProgramVariable(prefix + name, name, value))
                self._visit_value(prefix + name, value)
            elif type(value) is FunctionType and name != "__annotate_func__":  # such as a helper's __init__
                self._visit_value(prefix + name, value)

    def _visit_value(self, name: str, value: Any) -> None:
        """If `value` is a class, a function or the module that the lab provides, add its variables."""
        if type(value) in SCALARS or id(value) in self._visited_ids:
            return
        self._visited_ids.add(id(value))
        if isinstance(value, type):
            if is_in_program(value) and not issubclass(value, Enum):
                self._visit_namespace(f"{name}.", vars(value))
        elif isinstance(value, ModuleType):
            if value.__name__.startswith("labkit_given"):
                self._visit_lab_module(name, value)
        elif type(value) is not FunctionType or is_learners(value.__globals__):
            self._visit_functions(name, value)  # another object, such as a property, may wrap functions

    def _visit_lab_module(self, module_name: str, module: ModuleType) -> None:
        """Add the globals of the code that the lab provides, without looking inside them."""
        self.tables.append(vars(module))
        for name, value in vars(module).items():
            if not name.startswith("__"):
                self._add(ProgramVariable(f"{module_name}.{name}", name, value))

    def _visit_functions(self, name: str, value: Any) -> None:
        """Add the variables of each of the learner's functions that `value` is or wraps."""
        inner = value.__func__ if isinstance(value, staticmethod | classmethod) else value
        wrapped = getattr(inner, "__dict__", {}).get("__wrapped__")
        if isinstance(wrapped, CachedFunction):
            self.lru_functions[f"a cached result of {name}"] = wrapped

        for function in functions_in(value.func if isinstance(value, partial) else value):
            if is_learners(function.__globals__) and function not in self.functions:
                self.functions.append(function)
                self._visit_namespace(f"{name}.", vars(function))
                for variable in defaults_and_closure(name, function):
                    self._add(variable)
                    self._visit_value(variable.description, variable.value)
