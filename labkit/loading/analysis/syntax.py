"""Small queries on Python syntax trees, shared by the modules that analyse a learner's code."""

import ast
from collections.abc import Iterable, Iterator


def find_nodes[SyntaxNode: ast.AST](kind: type[SyntaxNode], *trees: ast.AST) -> Iterator[SyntaxNode]:
    """Yield the nodes of the type `kind` at any depth of each tree, in the order of ``ast.walk``."""
    walk = _walk_outside_expressions if issubclass(kind, ast.stmt) else ast.walk
    for tree in trees:
        for node in walk(tree):
            if isinstance(node, kind):
                yield node


def _walk_outside_expressions(tree: ast.AST) -> list[ast.AST]:
    """Like ``ast.walk``, but skip expressions. They are most of a tree, and never contain a statement."""
    nodes = [tree]
    for node in nodes:
        nodes += [child for child in ast.iter_child_nodes(node) if not isinstance(child, ast.expr)]
    return nodes


def names_in(*trees: ast.AST) -> set[str]:
    """Return the variables that the trees read, assign or delete."""
    return {node.id for node in find_nodes(ast.Name, *trees)}


def assigned_names(nodes: Iterable[ast.AST]) -> set[str]:
    """Return the variables among `nodes` that are being assigned."""
    return {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def parameter_names(nodes: Iterable[ast.AST]) -> set[str]:
    """Return the names of the function parameters among `nodes`."""
    return {node.arg for node in nodes if isinstance(node, ast.arg)}


def last_name(expression: ast.expr) -> str:
    """Return "join" for both ``join`` and ``os.path.join``, and "" for any other kind of expression."""
    if isinstance(expression, ast.Name):
        return expression.id
    if isinstance(expression, ast.Attribute):
        return expression.attr
    return ""


def package_of(module: str) -> str:
    """Return the top-level package of a module's name: "os" for "os.path"."""
    return module.partition(".")[0]
