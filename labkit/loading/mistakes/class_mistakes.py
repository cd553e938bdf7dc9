"""Find mistakes in a learner's node classes that make a correct protocol misbehave.

They are name clashes with the kit or the lab, and methods whose bodies never run. A program may work in spite
of them, so they explain a failure, but never cause one. ``Node.__init_subclass__`` refuses the mistakes that
cannot work.

``testing.verdicts.inspector`` reports the first one after a check has failed, as in:

    Raft.send replaces the kit's method send (raft.py, line 40). Give your method another name.
"""

import ast
import inspect
from collections.abc import Iterator, Mapping
from types import FunctionType, MemberDescriptorType
from typing import Any, NamedTuple

from labkit.nodes.inspection.lint import syntax_tree
from labkit.nodes.node import Client, Node
from labkit.nodes.node_class_rules import why_it_never_runs
from labkit.support.interpreter.frozen_dataclass import functions_in
from labkit.support.interpreter.namespaces import is_learners, namespaces_of
from labkit.support.interpreter.source_files import label_of

ACTIONS = ("send", "broadcast", "set_timer", "cancel_timer", "complete", "fail", "give_up")
"""The kit's methods that a node calls."""
QUERIES = ("observe", "facts")
"""The methods that a node may override, and that the kit calls without arguments."""

_Assignment = ast.Assign | ast.AnnAssign | ast.AugAssign


class _MethodMistake(NamedTuple):
    """A mistake in one method. `line` counts from 1 at the start of the method's source."""

    line: int
    problem: str
    advice: str


def class_mistakes(namespace: Mapping[str, Any]) -> Iterator[str]:
    """Yield a message for each mistake in the node classes of a loaded program."""
    for cls in _node_classes(namespace):
        for name, function in _learners_methods(cls):
            tree, first_line = syntax_tree(function.__code__)
            for mistake in _method_mistakes(cls, name, function, tree):
                file = label_of(function.__code__.co_filename)
                line = first_line + mistake.line - 1
                yield f"{cls.__name__}.{name} {mistake.problem} ({file}, line {line}). {mistake.advice}"


def _node_classes(namespace: Mapping[str, Any]) -> list[type[Node]]:
    """Return the distinct node classes in all modules of a program."""
    classes = []
    for module_globals in namespaces_of(namespace):
        for value in module_globals.values():
            if isinstance(value, type) and issubclass(value, Node) and value not in classes:
                classes.append(value)
    return classes


def _learners_methods(cls: type) -> Iterator[tuple[str, FunctionType]]:
    """Yield (name, function) for each method of `cls` and its bases that the learner wrote."""
    for owner in cls.__mro__:
        for name, member in vars(owner).items():
            for function in functions_in(member):
                if is_learners(function.__globals__):
                    yield name, function


def _method_mistakes(
    cls: type, name: str, function: FunctionType, tree: ast.Module
) -> Iterator[_MethodMistake]:
    if not tree.body:  # the source is unavailable
        return
    if inspect.iscoroutinefunction(function) and "asyncio" not in function.__globals__:
        yield _MethodMistake(
            line=1, problem="is async, so its body never runs", advice="Remove async and await."
        )
    if _replaces_kit_method(cls, name, function, tree):
        yield _MethodMistake(
            line=1, problem=f"replaces the kit's method {name}", advice="Give your method another name."
        )

    is_handler = name.startswith("on_")  # nothing uses the value that a handler returns
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr) or (isinstance(node, ast.Return) and is_handler):
            yield from _discarded_call_mistakes(cls, function, node)
        elif isinstance(node, _Assignment):
            yield from _assignment_mistakes(cls, node)


def _discarded_call_mistakes(
    cls: type, caller: FunctionType, statement: ast.Expr | ast.Return
) -> Iterator[_MethodMistake]:
    """Report a call that only creates a coroutine or a generator, which is then discarded."""
    callee = _callee(cls, caller, statement.value)
    if explanation := why_it_never_runs(callee):
        reason, advice = explanation
        problem = f"calls {callee.__name__}, which {reason}, so its body never runs"
        yield _MethodMistake(statement.lineno, problem, advice)


def _assignment_mistakes(cls: type, statement: _Assignment) -> Iterator[_MethodMistake]:
    for attribute in _assigned_attributes(statement):
        if owner := _owner_if_clash(cls, attribute, statement):
            problem = f"overwrites self.{attribute}, which belongs to {owner}"
            yield _MethodMistake(statement.lineno, problem, "Give your attribute another name.")


def _callee(cls: type, caller: FunctionType, call: ast.expr | None) -> Any:
    """Return the method or global function that an expression calls, or None."""
    match call:
        case ast.Call(func=ast.Attribute(value=ast.Name(id="self"), attr=name)):
            return getattr(cls, name, None)
        case ast.Call(func=ast.Name(id=name)):
            return caller.__globals__.get(name)
    return None


def _replaces_kit_method(cls: type, name: str, function: FunctionType, tree: ast.Module) -> bool:
    """Whether a method has the name of one of the kit's, but neither extends nor reimplements it."""
    kit_class = Client if issubclass(cls, Client) else Node
    if not hasattr(kit_class, name) or _is_exercise(tree):
        return False
    if name in QUERIES:
        required_arguments = function.__code__.co_argcount - len(function.__defaults__ or ())
        return required_arguments > 1  # more than self

    # A method that extends the kit's calls it on something other than self, as in ``super().send(...)``.
    receivers = _receivers(tree, name)
    if name == "broadcast":  # a loop over self.send is a complete implementation, so only recursion is wrong
        return receivers == {"self"}
    return name in ACTIONS and receivers <= {"self"}


def _receivers(tree: ast.Module, name: str) -> set[str]:
    """Return the source text of each ``x`` for which `tree` contains ``x.name``."""
    attributes = (node for node in ast.walk(tree) if isinstance(node, ast.Attribute))
    return {ast.unparse(attribute.value) for attribute in attributes if attribute.attr == name}


def _is_exercise(tree: ast.Module) -> bool:
    """Whether the function is the answer to an exercise, which has chosen its name."""
    decorators = getattr(tree.body[0], "decorator_list", ())
    return any(ast.unparse(decorator).startswith("exercise(") for decorator in decorators)


def _assigned_attributes(statement: ast.stmt) -> Iterator[str]:
    """Yield the names of the attributes of ``self`` that a statement assigns."""
    for node in ast.walk(statement):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store()):
                yield node.attr


def _owner_if_clash(cls: type, name: str, statement: _Assignment) -> str:
    """Return who defines the attribute `name` if assigning to it is a clash, or else ""."""
    member = inspect.getattr_static(cls, name, None)
    is_slot_of_node = isinstance(member, MemberDescriptorType) and member.__objclass__ is Node
    if is_slot_of_node:  # such as self.id or self.peers
        return "" if _keeps_meaning(name, statement) else "the kit"

    is_read_only_property = isinstance(member, property) and member.fset is None
    if not isinstance(member, FunctionType) and not is_read_only_property:
        return ""
    definition = next(functions_in(member), None)
    if definition is None or is_learners(definition.__globals__):
        return ""
    is_kit_member = hasattr(Client, name)  # Client also inherits all members of Node
    return "the kit" if is_kit_member else "the given code"


def _keeps_meaning(name: str, statement: _Assignment) -> bool:
    """Whether assigning an attribute of ``Node`` is harmless, as ``self.peers = list(self.peers)`` is."""
    value = ast.unparse(statement.value) if statement.value else f"self.{name}"
    if name == "peers":
        return "self.peers" in value and not _adds_own_id(statement)
    return name == "random" and "Random(" in value


def _adds_own_id(node: ast.AST) -> bool:
    """Whether code adds ``self.id`` to a collection, as ``[*self.peers, self.id]`` does."""
    match node:
        case ast.Compare() | ast.Lambda():  # a filter or a sort key
            return False
        case ast.BinOp(op=ast.Sub()) | ast.Call(func=ast.Attribute(attr="difference")):  # may remove it again
            return False
        case ast.comprehension(ifs=conditions) if conditions:  # may filter it out again
            return False
        case ast.List(items) | ast.Tuple(items) | ast.Set(items) if "self.id" in map(ast.unparse, items):
            return True
    return any(map(_adds_own_id, ast.iter_child_nodes(node)))
