"""Static analysis of a learner's node classes for nondeterminism and shared state.

Two runs with the same seed can differ if a node uses unseeded randomness, threads, sockets or set
iteration. Globals and mutable class attributes let simulated nodes share memory, unlike real nodes.

Checks call ``findings_in`` on a class, and the notebook calls ``advice_on`` on an exercise's answer. If a
handler calls ``random.random()``, the finding reads:

    Raft.on_timer uses random (line 12). Use a timer range, or self.random.

The analysis is incomplete. The model checker finds other problems by running transitions twice.
"""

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

from labkit.support.interpreter.namespaces import file_of, namespaces_of

RANDOM_MODULES = ("random", "secrets")
CONCURRENCY_MODULES = (
    "threading",
    "_thread",
    "asyncio",
    "concurrent",
    "multiprocessing",
    "subprocess",
    "socket",
)
FILE_MODULES = ("os", "pathlib", "io", "tempfile")

FORBIDDEN_MODULES = {
    **dict.fromkeys(RANDOM_MODULES, "a timer range, or self.random"),
    **dict.fromkeys(CONCURRENCY_MODULES, "messages and timers; the runtime does the rest"),
    **dict.fromkeys(FILE_MODULES, "self.storage"),
    "uuid": "self.id and a counter",
}
"""The modules that a node must not use, each with its alternative."""
FORBIDDEN_BUILTINS = {
    "id": "an explicit identifier: id() differs between processes",
    "hash": "hashlib: hash() differs between processes",
    "open": "self.storage",
    "input": "a message",
}
"""The built-in functions that a node must not call, each with its alternative."""
MUTABLE_TYPES = (list, dict, set, bytearray)
MUTATING_METHODS = {
    "append",
    "extend",
    "insert",
    "add",
    "update",
    "setdefault",
    "pop",
    "remove",
    "discard",
    "clear",
}
"""The methods that modify a collection in place."""


@dataclass(frozen=True, slots=True)
class LintFinding:
    """A lint finding: its location, the problem, and a suggested alternative."""

    where: str  # such as "Raft.on_timer"
    line: int
    what: str  # such as "uses random"
    instead: str
    file: str = ""
    """The file that contains `line`, if the program has several."""
    is_observable: bool = False
    """Whether a check also notices the problem when the code runs: randomness or shared state."""

    def __str__(self) -> str:
        place = f"{self.file}, line" if self.file else "line"
        return f"{self.where} {self.what} ({place} {self.line}). Use {self.instead}."


def findings_in(cls: type) -> list[LintFinding]:
    """Lint the methods of `cls` and the functions that they call by name."""
    findings = list(_lint_class_attributes(cls))
    linter = _BytecodeLinter()
    for owner in cls.__mro__:
        if _top_package(owner.__module__) in ("labkit", "builtins"):  # such as ``Node`` and ``object``
            continue
        for name, function in _methods(owner):
            findings += linter.lint(f"{cls.__name__}.{name}", function.__code__, function.__globals__)
    return findings


def _top_package(module: str) -> str:
    return module.partition(".")[0]


def _methods(owner: type) -> Iterator[tuple[str, types.FunctionType]]:
    """Yield (name, function) for a class's own methods, including property getters and static methods."""
    for name, value in vars(owner).items():
        function = getattr(value, "fget", None) or getattr(value, "__func__", value)
        if isinstance(function, types.FunctionType):
            yield name, function


def _lint_class_attributes(cls: type) -> Iterator[LintFinding]:
    """Find mutable class attributes that a method modifies. Read-only tables are fine."""
    shared = {name: value for name, value in vars(cls).items() if isinstance(value, MUTABLE_TYPES)}
    file = file_of(getattr(sys.modules.get(cls.__module__), "__dict__", {}))
    if not shared:
        return
    for name, line in _in_place_updates(cls):
        if name in shared:
            collection = shared.pop(name)  # each attribute is reported once
            problem = f"is one {type(collection).__name__} that all nodes would share"
            instead = f"self.{name} = ... in on_start"
            yield LintFinding(f"{cls.__name__}.{name}", line, problem, instead, file, is_observable=True)


def _in_place_updates(cls: type) -> Iterator[tuple[str, int]]:
    """Yield (attribute, line) for in-place updates such as ``self.log.append(x)`` or ``self.log[1] = x``.

    Attributes that ``on_start`` assigns are skipped, because each node has its own.
    """
    per_node = set(_assigned_in_on_start(cls))
    for _, function in _methods(cls):
        tree, first_line = syntax_tree(function.__code__)
        for node in ast.walk(tree):
            target = _modified_collection(node)
            if isinstance(target, ast.Attribute) and ast.unparse(target) not in per_node:
                yield target.attr, first_line + target.lineno - 1


def _assigned_in_on_start(cls: type) -> Iterator[str]:
    """Yield the attributes of ``self`` that ``on_start`` assigns, as source text such as "self.log"."""
    on_start = getattr(cls, "on_start", None)
    if not isinstance(on_start, types.FunctionType):
        return
    tree, _ = syntax_tree(on_start.__code__)
    # ``self.log += [x]`` modifies the shared list instead of replacing it.
    augmented = [node.target for node in ast.walk(tree) if isinstance(node, ast.AugAssign)]
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store()) if node not in augmented:
                yield ast.unparse(node)


def _modified_collection(node: ast.AST) -> ast.expr | None:
    """Return the ``x`` of ``x.append``, ``x[1] = ...`` or ``del x[1]``, or None for any other node."""
    if isinstance(node, ast.Attribute) and node.attr in MUTATING_METHODS:
        return node.value
    if isinstance(node, ast.Subscript) and not isinstance(node.ctx, ast.Load):
        return node.value
    return None


def advice_on(function: types.FunctionType) -> list[LintFinding]:
    """Lint a single method before it is added to a class, and also report its loops over sets.

    Such a loop is harmless if the order does not matter, so the finding is advisory and never fails a check.
    """
    name = function.__name__
    findings = _BytecodeLinter().lint(name, function.__code__, function.__globals__)
    return [*findings, *_lint_set_loops(name, function)]


class _BytecodeLinter:
    """Finds forbidden modules, forbidden built-ins and assignments to globals in functions.

    It reads bytecode, which tells globals from local variables, and follows calls to the learner's other
    functions. In each method, `where` names the function in findings, and `scope` holds its globals.
    """

    def __init__(self) -> None:
        self._visited: set[types.CodeType] = set()

    def lint(self, where: str, code: types.CodeType, scope: dict[str, Any]) -> Iterator[LintFinding]:
        """Yield the findings in a function, unless this linter has already visited it."""
        if code in self._visited:
            return
        self._visited.add(code)

        for finding in self._lint_instructions(where, code, scope):
            yield replace(finding, file=finding.file or file_of(scope))
        for constant in code.co_consts:
            if isinstance(constant, types.CodeType):  # a nested function, lambda or comprehension
                yield from self.lint(where, constant, scope)

    def _lint_instructions(
        self, where: str, code: types.CodeType, scope: dict[str, Any]
    ) -> Iterator[LintFinding]:
        previous_global = None  # the value of the global that the previous instruction read, if it read one
        for instruction in dis.get_instructions(code):
            line = _line_of(instruction)
            name = instruction.argval
            reads_global = instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME")
            if instruction.opname == "STORE_GLOBAL":
                problem = f"changes the global {name!r}, which all nodes share"
                yield LintFinding(where, line, problem, instead="an attribute of self", is_observable=True)
            elif instruction.opname == "IMPORT_NAME" and _top_package(name) in FORBIDDEN_MODULES:
                yield _forbidden_module_finding(where, line, f"imports {name}", module=name)
            elif reads_global:
                yield from self._lint_global(where, name, line, scope)
            elif _is_program_module_with(previous_global, name):
                # ``log.trim()`` takes two instructions: one reads the module, and this one its attribute.
                yield from self._lint_global(where, name, line, vars(previous_global))
            previous_global = scope.get(name) if reads_global else None

    def _lint_global(self, where: str, name: str, line: int, scope: dict[str, Any]) -> Iterator[LintFinding]:
        """Lint one use of a global or built-in name. If it is a learner's function, lint that function."""
        if name not in scope:
            if name in FORBIDDEN_BUILTINS and hasattr(builtins, name):
                yield LintFinding(where, line, f"calls {name}()", instead=FORBIDDEN_BUILTINS[name])
            return

        value = scope[name]
        module = value.__name__ if isinstance(value, types.ModuleType) else _defining_module(value)
        if _top_package(module) in FORBIDDEN_MODULES:
            problem = f"uses {name}" if name == module else f"uses {name} of {module}"
            yield _forbidden_module_finding(where, line, problem, module)
        elif isinstance(value, types.FunctionType) and _is_in_same_program(value, scope):
            yield from self.lint(f"{where}, through {name},", value.__code__, value.__globals__)


def _forbidden_module_finding(where: str, line: int, problem: str, module: str) -> LintFinding:
    package = _top_package(module)
    is_observable = package in RANDOM_MODULES
    return LintFinding(where, line, problem, instead=FORBIDDEN_MODULES[package], is_observable=is_observable)


def _line_of(instruction: dis.Instruction) -> int:
    """Return the instruction's line number, or 0 if it has none."""
    if instruction.positions is None:
        return 0
    return instruction.positions.lineno or 0


def _is_program_module_with(value: object, name: str) -> bool:
    """Whether `value` is one of the learner's modules, and defines `name`."""
    return isinstance(value, types.ModuleType) and bool(file_of(vars(value))) and name in vars(value)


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
    except SyntaxError, tokenize.TokenError:
        return ast.Module(body=[], type_ignores=[]), 0


def _lint_set_loops(where: str, function: types.FunctionType) -> Iterator[LintFinding]:
    tree, first_line = syntax_tree(function.__code__)
    for node in ast.walk(tree):
        if isinstance(node, ast.For | ast.comprehension) and _is_set(node.iter):
            line = first_line + node.iter.lineno - 1
            yield LintFinding(where, line, "loops over a set, whose order is not fixed", "sorted(...)")


def _is_set(node: ast.expr) -> bool:
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
        return node.func.id in ("set", "frozenset")
    return isinstance(node, ast.Set | ast.SetComp)
