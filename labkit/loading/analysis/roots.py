"""Find the root of an expression.

The side-effect analysis tracks objects by variable name, so ``table[key].append(1)`` mutates ``table``.
"""

import ast


def root_of(node: ast.AST) -> str:
    """Return the name at the start of a chain, such as ``table`` in ``table[key].append``, or ""."""
    return getattr(_chain_start(node), "id", "")


def possible_roots(*nodes: ast.AST | None) -> set[str]:
    """Return the variables whose objects these expressions may refer to or contain.

    The result of calling a function ``f`` is treated as a variable named "f()".

    >>> sorted(possible_roots(ast.parse("[a.x, b if ready else f(1)]", mode="eval").body))
    ['a', 'b', 'f()']
    """
    roots: set[str] = set()
    for start in map(_chain_start, filter(None, nodes)):
        match start:
            case ast.Name(id=name):
                roots.add(name)
            case ast.Call(func=ast.Name(id=name)):
                roots.add(name + "()")
            case ast.IfExp():
                roots |= possible_roots(start.body, start.orelse)
            case ast.Dict(values=parts) | ast.List(elts=parts) | ast.Tuple(elts=parts):
                roots |= possible_roots(*parts)
    return roots


def _chain_start(node: ast.AST) -> ast.AST:
    """Strip attributes, subscripts and the method calls between them: ``a.get(k).b[0]`` gives ``a``."""
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            node = node.func
    return node
