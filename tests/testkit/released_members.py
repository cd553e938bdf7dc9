"""Find the members of the objects that public functions return, from annotations and source code.

An object is identified by the path that leads to it, so its class may be renamed or moved. For example,
``labkit simulate.history`` is the ``history`` of the object that ``labkit.simulate`` returns.

To record a release's ``members.txt`` from the ``names.txt`` in the same folder, run:

    PYTHONPATH=CHECKOUT python tests/testkit/released_members.py CHECKOUT tests/data/released/COMMIT
"""

from __future__ import annotations

import ast
import importlib
import inspect
import sys
import textwrap
from collections import deque
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any, get_args, get_origin

PACKAGES = ("labkit", "grading")
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


def is_ours(value: Any) -> bool:
    """Whether the kit or the grader defines a function or class."""
    return (getattr(value, "__module__", None) or "").partition(".")[0] in PACKAGES


def returned_classes(value: Any, callers: tuple[Any, ...] = ()) -> set[type]:
    """Return the classes that a call of `value` can return, also inside containers.

    If the annotation is ``Any``, follow the calls whose results the function returns.
    """
    if not is_ours(value) or value in callers:
        return set()
    if inspect.isclass(value):
        return {value}
    if not inspect.isroutine(value):
        return {type(value)}
    annotation = value.__annotations__.get("return", "None")
    if annotation != "Any":
        return _classes_in(ast.parse(annotation), value.__module__)
    called = [_look_up(node, value.__module__) for node in _returned_calls(value)]
    return {cls for one in called for cls in returned_classes(one, (*callers, value))}


def _returned_calls(function: Any) -> list[ast.AST]:
    """Return each ``f`` in a function's ``return f(...)``, through local variables and conditionals."""
    nodes = list(ast.walk(ast.parse(textwrap.dedent(inspect.getsource(function)))))
    variables = {ast.unparse(node.targets[0]): node.value for node in nodes if isinstance(node, ast.Assign)}
    pending = [node.value for node in nodes if isinstance(node, ast.Return)]
    called = []
    while pending:
        match pending.pop():
            case ast.Call(func=inner) | ast.Await(value=inner):
                pending.append(inner)
            case ast.IfExp(body=first, orelse=second):
                pending += [first, second]
            case ast.Name(id=name) if name in variables:
                pending.append(variables.pop(name))
            case other:
                called.append(other)
    return called


def members_of(cls: type) -> dict[str, set[type]]:
    """Map each public member of a class to the classes that it holds or returns."""
    found: dict[str, set[type]] = {}
    for base in filter(is_ours, cls.__mro__):
        for name, results in _own_members(base).items():
            if not name.startswith("_"):
                found.setdefault(name, set()).update(results)
    return found


def describe_members(public: dict[str, Any]) -> Iterator[str]:
    """Yield a line ``path: member member ...`` for each class that the public names lead to.

    The search is breadth-first, so a member's own result is listed once, under its shortest path.
    """
    queue = deque((name, returned_classes(value)) for name, value in public.items())
    seen = {cls for _, classes in queue for cls in classes}
    while queue:
        path, classes = queue.popleft()
        for cls in sorted(classes, key=repr):
            members = members_of(cls)
            if members:
                yield f"{path}: {' '.join(sorted(members))}"
            for name in sorted(members):
                queue.append((f"{path}.{name}", members[name] - seen))
                seen |= members[name]


def missing_members(line: str) -> list[str]:
    """Return the members in a line of ``describe_members`` that the current code lacks.

    If the path leads to several classes, one of them must have all the members.
    """
    path, _, listed = line.partition(": ")
    module, _, attributes = path.partition(" ")
    first, *rest = attributes.split(".")
    classes = _with_tuple_items(returned_classes(getattr(importlib.import_module(module), first)))
    for name in rest:
        classes = _with_tuple_items({result for cls in classes for result in members_of(cls).get(name, ())})

    expected = set(listed.split())
    missing = min((expected - members_of(cls).keys() for cls in classes), key=len, default=expected)
    return [f"{path}.{name}" for name in sorted(missing)]


def _with_tuple_items(classes: set[type]) -> set[type]:
    """Add the items of named tuples, because a named tuple may replace a plain one."""
    tuples = [cls for cls in classes if issubclass(cls, tuple)]
    items = [members_of(cls)[name] for cls in tuples for name in getattr(cls, "_fields", ())]
    return classes.union(*items)


@cache
def _own_members(cls: type) -> dict[str, set[type]]:
    found: dict[str, set[type]] = {name: set() for name in vars(cls)}
    for definition in _tree(sys.modules[cls.__module__]).body:
        if isinstance(definition, ast.ClassDef) and definition.name == cls.__name__:
            for name, annotation in _declarations(definition):
                found.setdefault(name, set()).update(_classes_in(annotation, cls.__module__))
    return found


def _declarations(definition: ast.ClassDef) -> Iterator[tuple[str, ast.AST | None]]:
    """Yield each field, method and instance attribute, with the annotation of its value or result."""
    for statement in definition.body:
        if isinstance(statement, ast.AnnAssign):
            yield ast.unparse(statement.target), statement.annotation
        elif isinstance(statement, FUNCTIONS):
            yield statement.name, statement.returns
            for node in ast.walk(statement):
                if _sets_attribute(node):
                    yield node.attr, None
                elif isinstance(node, ast.AnnAssign) and _sets_attribute(node.target):
                    yield node.target.attr, node.annotation


def _sets_attribute(node: ast.AST) -> bool:
    is_assigned = isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
    return is_assigned and ast.unparse(node.value) == "self"


def _classes_in(annotation: ast.AST | None, module: str) -> set[type]:
    nodes = ast.walk(annotation) if annotation else ()
    return {cls for node in nodes for cls in _classes_of(_look_up(node, module))}


def _classes_of(hint: Any) -> Iterator[type]:
    """Yield a class, or the classes in a type alias."""
    origin = get_origin(hint) or hint
    if inspect.isclass(origin) and is_ours(origin):
        yield origin
    for argument in get_args(hint):
        yield from _classes_of(argument)


def _look_up(node: ast.AST, module: str) -> Any:
    """Return the value of a name in a module, even if it is imported only for type checkers."""
    if isinstance(node, ast.Attribute):
        return getattr(_look_up(node.value, module), node.attr, None)
    if not isinstance(node, ast.Name):
        return None
    return vars(sys.modules[module]).get(node.id, _conditional_imports(module).get(node.id))


@cache
def _conditional_imports(module: str) -> dict[str, Any]:
    blocks = [node for node in _tree(sys.modules[module]).body if isinstance(node, ast.If)]
    imports = [node for block in blocks for node in block.body if isinstance(node, ast.ImportFrom)]
    return {
        alias.asname or alias.name: getattr(importlib.import_module(node.module), alias.name, None)
        for node in imports
        if node.module.partition(".")[0] in PACKAGES
        for alias in node.names
    }


@cache
def _tree(module: ModuleType) -> ast.Module:
    return ast.parse(inspect.getsource(module))


if __name__ == "__main__":
    from released_interface import resolve  # the file beside this one, and not the checkout's

    checkout, out = (Path(argument).resolve() for argument in sys.argv[1:])
    if not Path(resolve("labkit __file__")).is_relative_to(checkout):
        sys.exit(f"labkit was not imported from {checkout}. Put that folder on PYTHONPATH.")
    names = [line.partition("(")[0] for line in (out / "names.txt").read_text(encoding="utf-8").splitlines()]
    top_level = {name: resolve(name) for name in names if name.partition(" ")[2].isidentifier()}
    lines = "".join(f"{line}\n" for line in sorted(describe_members(top_level)))
    (out / "members.txt").write_text(lines, encoding="utf-8")
