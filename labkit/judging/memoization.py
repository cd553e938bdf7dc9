"""Recognize a dict that only memoizes a pure function. Nodes cannot communicate through such a cache."""

from __future__ import annotations

import ast
from collections.abc import Iterable
from types import FunctionType
from typing import Any

from labkit.mistakes.lint import syntax_tree
from labkit.nodes.plain import surely_plain


def is_memo(value: Any, name: str, functions: Iterable[FunctionType]) -> bool:
    """Whether `value` is a dict of immutable results that one of `functions` uses as its cache, `name`."""
    if type(value) is not dict or not surely_plain(value.values()):
        return False
    trees = (syntax_tree(code)[0] for code in {function.__code__ for function in functions})
    users = [tree.body[0] for tree in trees if _mentions(tree, name)]
    return len(users) == 1 and isinstance(users[0], ast.FunctionDef) and _memoizes(users[0], name)


def _mentions(tree: ast.AST, name: str) -> list[ast.AST]:
    return [node for node in ast.walk(tree) if name in (getattr(node, "id", ""), getattr(node, "attr", ""))]


def _memoizes(function: ast.FunctionDef, name: str) -> bool:
    """Whether the function has one key for all of its inputs, and returns the value under that key."""
    nodes, mentions = list(ast.walk(function)), _mentions(function, name)
    lookups = {node: found for node in nodes if (found := _lookup(node)) and found[0] in mentions}
    keys = {ast.unparse(key): key for _, key in lookups.values()}
    if len(lookups) != len(mentions) or len(keys) != 1:
        return False
    assignments = [node for node in nodes if isinstance(node, ast.Assign)]
    ((text, key),) = keys.items()
    key = next((one.value for one in assignments if ast.unparse(one.targets[0]) == text), key)
    in_key = set(map(ast.unparse, key.elts if isinstance(key, ast.Tuple) else [key]))
    owners = [getattr(one, "value", None) for one in mentions]  # as in ``self.cache``
    read = {node.id for node in nodes if isinstance(node, ast.Name) and node not in owners}
    inputs = {node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)} & read - {name}

    # The cached value may also be in a variable, as in ``result = cache[key] = ...``.
    entries = {ast.unparse(node) for node in lookups if not isinstance(node, ast.Compare)}
    for one in assignments:
        if not lookups.keys().isdisjoint(parts := [*one.targets, one.value]):
            entries |= {part.id for part in parts if isinstance(part, ast.Name)}
    start = min(node.lineno for node in lookups if isinstance(node, ast.expr))
    returned = [node.value for node in nodes if isinstance(node, ast.Return) and node.lineno >= start]
    results = {ast.unparse(value) if value else "" for value in returned}
    return inputs <= in_key and bool(results) and all(one in entries or one in in_key for one in results)


def _lookup(node: ast.AST) -> tuple[ast.expr, ast.expr] | None:
    """Return (dict, key) for ``key in d``, ``d[key]``, ``d.get(key)`` or ``d.setdefault(key, ...)``."""
    match node:
        case ast.Compare(left=key, ops=[ast.In() | ast.NotIn()], comparators=[table]):
            return table, key
        case ast.Subscript(value=table, slice=key, ctx=ast.Load() | ast.Store()):
            return table, key
        case ast.Call(func=ast.Attribute(value=table, attr="get" | "setdefault"), args=[key, *_]):
            return table, key
    return None
