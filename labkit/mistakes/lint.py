"""Static analysis of node classes for nondeterminism and shared state.

Two runs with the same seed can differ if a node uses real clocks, unseeded randomness, threads, sockets or
set iteration. Globals and mutable class attributes let simulated nodes share memory, unlike real nodes. Only
definite problems are reported. The model checker (``runs.states``) finds others by running transitions twice.
"""

from __future__ import annotations

import ast
import builtins
import dis
import inspect
import linecache
import sys
import textwrap
import tokenize
import types
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from labkit.nodes.namespaces import file_of, namespaces_of

# What to use instead of randomness, of the wall clock, and of concurrency or networking.
DICE = "a timer range, or self.random"
CLOCK = "timers, or self.now_ms"
ELSEWHERE = "messages and timers; the runtime does the rest"

MODULES = {
    "time": CLOCK, "datetime": CLOCK, "random": DICE, "secrets": DICE, "uuid": "self.id and a counter",
    "threading": ELSEWHERE, "_thread": ELSEWHERE, "asyncio": ELSEWHERE, "concurrent": ELSEWHERE,
    "multiprocessing": ELSEWHERE, "subprocess": ELSEWHERE, "socket": ELSEWHERE,
    "os": "self.storage", "pathlib": "self.storage", "io": "self.storage", "tempfile": "self.storage",
}  # fmt: skip
"""The modules that a node must not use, each with its alternative."""
BUILTINS = {
    "id": "an explicit identifier: id() differs between processes",
    "hash": "hashlib: hash() differs between processes",
    "open": "self.storage",
    "input": "a message",
}
"""The built-in functions that a node must not call, each with its alternative."""
MUTABLE = (list, dict, set, bytearray)
CHANGING = {"append", "extend", "insert", "add", "update", "setdefault", "pop", "remove", "discard", "clear"}
"""The methods that modify a collection in place."""


@dataclass(frozen=True, slots=True)
class Finding:
    """A lint finding: its location, the problem, and a suggested alternative."""

    where: str
    line: int
    what: str
    instead: str
    file: str = ""
    """The file that contains `line`, if the program has several."""

    @property
    def is_observable(self) -> bool:
        """Whether a check notices this problem when the code runs: the clock, randomness or shared state."""
        return self.instead in (CLOCK, DICE, "self") or self.instead.endswith("in on_start")

    def __str__(self) -> str:
        place = f"{self.file}, line" if self.file else "line"
        return f"{self.where} {self.what} ({place} {self.line}). Use {self.instead}."


def findings_in(cls: type) -> list[Finding]:
    """Lint the methods of `cls` and the functions that they call by name."""
    findings = [*_shared_attributes(cls)]
    seen: set[types.CodeType] = set()
    for owner in cls.__mro__:
        if _top_package(owner.__module__) not in ("labkit", "builtins") or _is_learners(owner):
            for name, function in _methods(owner):
                findings += _in_code(f"{cls.__name__}.{name}", function.__code__, function.__globals__, seen)
    return findings


def _top_package(module: str) -> str:
    return module.partition(".")[0]


def _is_learners(owner: type) -> bool:
    """Whether the class is from a loaded program, whose modules have names like ``labkit_program_3``."""
    return owner.__module__.startswith("labkit_")


def _methods(owner: type) -> Iterator[tuple[str, types.FunctionType]]:
    """Yield (name, function) for a class's own methods, including property getters and static methods."""
    for name, value in vars(owner).items():
        function = getattr(value, "fget", None) or getattr(value, "__func__", value)
        if isinstance(function, types.FunctionType):
            yield name, function


def _shared_attributes(cls: type) -> Iterator[Finding]:
    """Find mutable class attributes that a method modifies. Read-only tables are fine."""
    shared = {name: value for name, value in vars(cls).items() if isinstance(value, MUTABLE)}
    file = file_of(getattr(sys.modules.get(cls.__module__), "__dict__", {}))
    if not shared:
        return
    for name, line in _in_place_updates(cls):
        if name in shared:
            collection = shared.pop(name)  # each attribute is reported once
            problem = f"is one {type(collection).__name__} that all nodes would share"
            yield Finding(f"{cls.__name__}.{name}", line, problem, f"self.{name} = ... in on_start", file)


def _in_place_updates(cls: type) -> Iterator[tuple[str, int]]:
    """Yield (attribute, line) for in-place updates such as ``self.log.append(x)`` or ``self.log[1] = x``."""
    for _, function in _methods(cls):
        tree, first_line = syntax_tree(function.__code__)
        for node in ast.walk(tree):
            by_call = isinstance(node, ast.Attribute) and node.attr in CHANGING
            by_index = isinstance(node, ast.Subscript) and not isinstance(node.ctx, ast.Load)
            target = getattr(node, "value", None) if by_call or by_index else None
            if isinstance(target, ast.Attribute):
                yield target.attr, first_line + target.lineno - 1


def advice_on(function: types.FunctionType) -> list[Finding]:
    """Lint a single method before it is added to a class, and also report its loops over sets.

    Such a loop is harmless if the order does not matter, so the finding is advisory and never fails a check.
    """
    name = function.__name__
    return [*_in_code(name, function.__code__, function.__globals__, set()), *_set_loops(name, function)]


def _in_code(
    where: str, code: types.CodeType, scope: dict[str, Any], seen: set[types.CodeType]
) -> Iterator[Finding]:
    """Lint a function's bytecode, unless it is in `seen`. `where` names it, and `scope` holds its globals."""
    if code in seen:
        return
    seen.add(code)
    for finding in _in_instructions(where, code, scope, seen):
        yield replace(finding, file=finding.file or file_of(scope))


def _in_instructions(
    where: str, code: types.CodeType, scope: dict[str, Any], seen: set[types.CodeType]
) -> Iterator[Finding]:
    previous_global = None  # the value of the global that the previous instruction read, if it read one
    for instruction in dis.get_instructions(code):
        line = _line_of(instruction)
        name = instruction.argval
        reads_global = instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME")
        if instruction.opname == "STORE_GLOBAL":
            yield Finding(where, line, f"changes the global {name!r}, which all nodes share", "self")
        elif instruction.opname == "IMPORT_NAME" and _top_package(name) in MODULES:
            yield Finding(where, line, f"imports {name}", MODULES[_top_package(name)])
        elif reads_global:
            yield from _in_global(where, name, line, scope, seen)
        elif _is_program_module_with(previous_global, name):  # as in ``log.trim()``
            yield from _in_global(where, name, line, vars(previous_global), seen)
        previous_global = scope.get(name) if reads_global else None

    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):  # a nested function, lambda or comprehension
            yield from _in_code(where, constant, scope, seen)


def _line_of(instruction: dis.Instruction) -> int:
    """Return the instruction's line number, or 0 if it has none."""
    if instruction.positions is None:
        return 0
    return instruction.positions.lineno or 0


def _is_program_module_with(value: object, name: str) -> bool:
    """Whether `value` is one of the learner's modules, and defines `name`."""
    return isinstance(value, types.ModuleType) and bool(file_of(vars(value))) and name in vars(value)


def _in_global(
    where: str, name: str, line: int, scope: dict[str, Any], seen: set[types.CodeType]
) -> Iterator[Finding]:
    """Lint one use of a global or built-in name. If it is a function of the program, lint that function."""
    if name not in scope:
        if name in BUILTINS and hasattr(builtins, name):
            yield Finding(where, line, f"calls {name}()", BUILTINS[name])
        return
    value = scope[name]
    module = value.__name__ if isinstance(value, types.ModuleType) else _defining_module(value)
    instead = MODULES.get(_top_package(module))
    if instead is not None:
        problem = f"uses {name}" if name == module else f"uses {name} of {module}"
        yield Finding(where, line, problem, instead)
    elif isinstance(value, types.FunctionType) and _is_in_same_program(value, scope):
        yield from _in_code(f"{where}, through {name},", value.__code__, value.__globals__, seen)


def _is_in_same_program(function: types.FunctionType, scope: dict[str, Any]) -> bool:
    return any(function.__globals__ is module_globals for module_globals in namespaces_of(scope))


def _defining_module(value: Any) -> str:
    """Return the name of the module that defines a function, method or class.

    A bound method is attributed to the module of its instance's class, such as "random" for a random.Random.
    """
    bound = getattr(value, "__self__", None)
    if bound is not None and not isinstance(bound, types.ModuleType):
        return type(bound).__module__
    if not callable(value):
        return ""
    return getattr(value, "__module__", None) or ""


def syntax_tree(code: types.CodeType) -> tuple[ast.Module, int]:
    """Return a function's syntax tree and first line number, or an empty tree if it cannot be parsed.

    Parsing fails if the source is unavailable, or if the function is a lambda inside a larger expression.
    """
    # inspect.getsourcelines would search all loaded modules for the file of a notebook's cell.
    lines = linecache.getlines(code.co_filename)[code.co_firstlineno - 1 :]
    try:
        source = textwrap.dedent("".join(inspect.getblock(lines)))
        return ast.parse(source), code.co_firstlineno
    except (SyntaxError, tokenize.TokenError):
        return ast.Module([], []), 0


def _set_loops(where: str, function: types.FunctionType) -> Iterator[Finding]:
    tree, first_line = syntax_tree(function.__code__)
    for node in ast.walk(tree):
        if isinstance(node, ast.For | ast.comprehension) and _is_set(node.iter):
            line = first_line + node.iter.lineno - 1
            yield Finding(where, line, "loops over a set, whose order is not fixed", "sorted(...)")


def _is_set(node: ast.expr) -> bool:
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
        return node.func.id in ("set", "frozenset")
    return isinstance(node, ast.Set | ast.SetComp)
