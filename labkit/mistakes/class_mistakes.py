"""Find mistakes in a learner's node classes that make a correct protocol misbehave.

They are name clashes with the kit or the lab, and methods whose bodies never run. A program may work in spite
of them, so they explain a failure, but never cause one. ``Node.__init_subclass__`` refuses the mistakes that
cannot work.
"""

from __future__ import annotations

import ast
import inspect
from collections.abc import Iterator, Mapping
from types import FunctionType, MemberDescriptorType
from typing import Any

from labkit.mistakes.lint import syntax_tree
from labkit.nodes.frozen_dataclass import functions_in
from labkit.nodes.namespaces import is_learners, namespaces_of
from labkit.nodes.node import Client, Node, why_it_never_runs
from labkit.nodes.source_files import label_of

ACTIONS = ("send", "broadcast", "set_timer", "cancel_timer", "complete", "fail", "give_up")
QUERIES = ("observe", "facts")


def class_mistakes(namespace: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each mistake in the node classes of a loaded program."""
    values = (value for names in namespaces_of(namespace) for value in names.values())
    for cls in dict.fromkeys(one for one in values if isinstance(one, type) and issubclass(one, Node)):
        for name, member in ((name, member) for owner in cls.__mro__ for name, member in vars(owner).items()):
            for function in (one for one in functions_in(member) if is_learners(one.__globals__)):
                tree, first = syntax_tree(function.__code__)
                for line, what, advice in _in_method(cls, name, function, tree):
                    place = f"{label_of(function.__code__.co_filename)}, line {first + line - 1}"
                    yield f"{cls.__name__}.{name} {what} ({place}). {advice}"


def _in_method(
    cls: type, name: str, function: FunctionType, tree: ast.Module
) -> Iterator[tuple[int, str, str]]:
    """Yield (line in `tree`, problem, advice) for one method."""
    if not tree.body:
        return
    if inspect.iscoroutinefunction(function) and "asyncio" not in function.__globals__:
        yield 1, "is async, so its body never runs", "Remove async and await."
    if _replaces_kit_method(cls, name, function, tree):
        yield 1, f"replaces the kit's method {name}", "Give your method another name."
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr) or (isinstance(node, ast.Return) and name.startswith("on_")):
            called = _called(cls, function, node.value)
            if reason := why_it_never_runs(called):
                what = f"calls {called.__name__}, which {reason[0]}, so its body never runs"
                yield node.lineno, what, reason[1]
        elif isinstance(node, ast.Assign | ast.AnnAssign | ast.AugAssign):
            for attribute in _assigned(node):
                if owner := _overwritten(cls, attribute, node):
                    what = f"overwrites self.{attribute}, which belongs to {owner}"
                    yield node.lineno, what, "Give your attribute another name."


def _called(cls: type, caller: FunctionType, call: ast.expr | None) -> Any:
    """Return the method or global function that an expression calls, or None."""
    match call:
        case ast.Call(func=ast.Attribute(value=ast.Name(id="self"), attr=name)):
            return getattr(cls, name, None)
        case ast.Call(func=ast.Name(id=name)):
            return caller.__globals__.get(name)
    return None


def _replaces_kit_method(cls: type, name: str, function: FunctionType, tree: ast.Module) -> bool:
    """Whether a method has the name of one of the kit's, but neither extends nor reimplements it."""
    if not hasattr(Client if issubclass(cls, Client) else Node, name) or _is_exercise(tree):
        return False
    if name in QUERIES:
        return function.__code__.co_argcount - len(function.__defaults__ or ()) > 1
    uses = [ast.unparse(one.value) for one in ast.walk(tree) if getattr(one, "attr", "") == name]  # type: ignore[attr-defined]
    if name == "broadcast":  # a loop over self.send is a complete implementation
        return bool(uses) and set(uses) == {"self"}
    return name in ACTIONS and set(uses) <= {"self"}


def _is_exercise(tree: ast.Module) -> bool:
    """Whether the function is the answer to an exercise, which has chosen its name."""
    decorators = getattr(tree.body[0], "decorator_list", ())
    return any(ast.unparse(decorator).startswith("exercise(") for decorator in decorators)


def _assigned(statement: ast.stmt) -> Iterator[str]:
    """Yield the names of the attributes of ``self`` that a statement assigns."""
    for node in ast.walk(statement):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store()):
                yield node.attr


def _overwritten(cls: type, name: str, statement: ast.Assign | ast.AnnAssign | ast.AugAssign) -> str:
    """Return who defines the attribute `name` if assigning to it is a clash, or else ""."""
    member = inspect.getattr_static(cls, name, None)
    value = ast.unparse(statement.value) if statement.value else f"self.{name}"
    if isinstance(member, MemberDescriptorType) and member.__objclass__ is Node:
        keeps_meaning = {
            "peers": "self.peers" in value and "self.id]" not in value,
            "random": "Random(" in value,
        }
        return "" if keeps_meaning.get(name) else "the kit"
    is_fixed = isinstance(member, FunctionType) or (isinstance(member, property) and member.fset is None)
    definition = next(functions_in(member), None) if is_fixed else None
    if definition is None or is_learners(definition.__globals__):
        return ""
    return "the kit" if hasattr(Client, name) else "the given code"
