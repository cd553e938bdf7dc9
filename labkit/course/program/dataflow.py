"""Approximate dataflow analysis: find the variables that a cell takes as input and those that it assigns.

``pending`` uses this to trace, from cell to cell, the results that depend on an unwritten exercise.
"""

import ast
from collections.abc import Iterator

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
SCOPES = (ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp, ast.Lambda, *FUNCTIONS)


class Dataflow:
    """The variables that a cell reads and assigns. A cell that is not valid Python has none.

    `inputs` lists the variables that are read before the cell assigns them. `assigned` maps each assigned
    variable to True if its value is computed, or to False for a constant, a definition or an import.

    >>> flow = Dataflow("seeds = [1, 2]\\nfor s in seeds: run = play(s, size)\\n[n for n in run.nodes]")
    >>> flow.inputs, flow.assigned
    (['play', 'size'], {'seeds': False, 's': True, 'run': True})
    """

    def __init__(self, source: str) -> None:
        self.inputs: list[str] = []
        self.assigned: dict[str, bool] = {}
        try:
            statements = ast.parse(source).body
        except SyntaxError, ValueError:
            return
        for statement in statements:
            self._visit(statement, is_computed=True)

    def _visit(self, node: ast.AST, *, is_computed: bool) -> None:
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            self.assigned[node.id] = is_computed
        elif isinstance(node, ast.Name):
            self._read(node.id)
        elif isinstance(node, ast.alias):
            self.assigned[(node.asname or node.name).partition(".")[0]] = False
        elif isinstance(node, (*SCOPES, ast.ClassDef)):
            for name in _free_names(node):
                self._read(name)
            if isinstance(node, (*FUNCTIONS, ast.ClassDef)):
                self.assigned[node.name] = False
        else:
            self._visit_parts(node, is_computed)

    def _visit_parts(self, node: ast.AST, is_computed: bool) -> None:
        if isinstance(node, ast.AugAssign) and isinstance(node.target, ast.Name):
            self._read(node.target.id)
        if isinstance(node, ast.Assign):
            is_computed = _is_computed(node.value)
        for child in _children_in_evaluation_order(node):
            self._visit(child, is_computed=is_computed)

    def _read(self, name: str) -> None:
        if name not in self.assigned and name not in self.inputs:
            self.inputs.append(name)


def _children_in_evaluation_order(node: ast.AST) -> list[ast.AST]:
    """Return a node's children. Python evaluates a value before it assigns it, so values precede targets."""
    children = list(ast.iter_child_nodes(node))
    targets = list(getattr(node, "targets", ()))
    if hasattr(node, "target"):
        targets.append(node.target)
    if not targets:
        return children

    values = [getattr(node, field) for field in ("value", "iter") if getattr(node, field, None)]
    others = [child for child in children if child not in values and child not in targets]
    return [*values, *targets, *others]


def _is_computed(value: ast.expr) -> bool:
    """Whether an expression contains a variable, or an empty list or dict that may be filled later."""
    parts = list(ast.walk(value))
    containers = (part for part in parts if isinstance(part, ast.List | ast.Dict))
    has_empty_container = any(ast.unparse(container) in ("[]", "{}") for container in containers)
    return has_empty_container or any(isinstance(part, ast.Name) for part in parts)


def _free_names(scope: ast.AST) -> Iterator[str]:
    """Return the names that a function, class or comprehension reads from the code around it."""
    names = [node for node in ast.walk(scope) if isinstance(node, ast.Name)]
    local = {name.id for name in names if isinstance(name.ctx, ast.Store)}
    local |= {node.arg for node in ast.walk(scope) if isinstance(node, ast.arg)}
    return (name.id for name in names if name.id not in local)
