"""Recognize the code with which a node saves to stable storage, sends a message, or updates its state.

Mutation testing (``mutants``) uses this to remove such a statement, or to move a save after a send.

>>> is_save(ast.parse("self.storage.save(term=3)").body[0])
True
"""

import ast
from collections.abc import Collection

SENDS = frozenset({"send", "broadcast"})
"""The methods with which a node sends a message."""


def is_save(node: ast.AST, savers: Collection[str] = ()) -> bool:
    """Whether this statement calls ``storage.save``, or one of the functions in `savers`."""
    if not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)):
        return False
    match node.value.func:
        case ast.Attribute(value=ast.Attribute(attr="storage") | ast.Name(id="storage"), attr="save"):
            return True
        case ast.Attribute(attr=name) | ast.Name(id=name):
            return name in savers
    return False


def only_saves(function: ast.FunctionDef) -> bool:
    """Whether a function is a helper such as ``persist``, which saves and has no other effect."""
    nodes = list(ast.walk(function))
    calls = [node for node in nodes if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)]
    return bool(calls) and all(map(is_save, calls)) and not updates_state(function)


def updates_state(node: ast.AST) -> bool:
    """Whether the code assigns to an attribute or an item."""
    parts = (part for part in ast.walk(node) if isinstance(part, ast.Attribute | ast.Subscript))
    return any(isinstance(part.ctx, ast.Store) for part in parts)


def sender_names(functions: Collection[ast.FunctionDef]) -> set[str]:
    """Return the names of the functions that send a message, directly or through other functions."""
    calls = [(function.name, _called_names(function)) for function in functions]
    senders = set(SENDS)
    while True:
        callers = {name for name, callees in calls if callees & senders}
        if callers <= senders:
            return senders
        senders |= callers


def calls_sender(statement: ast.stmt, senders: Collection[str]) -> bool:
    """Whether the statement calls one of the functions in `senders`."""
    return any(name in senders for name in _called_names(statement))


def _called_names(node: ast.AST) -> set[str]:
    """Return the names of the functions and methods that the code calls."""
    names = set()
    for part in ast.walk(node):
        match part:
            case ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name)):
                names.add(name)
    return names
