"""Compile a learner's code so that no annotation can raise an exception, as on Python 3.14 (PEP 649).

Earlier versions evaluate an annotation when its definition runs. Here, one that raises becomes a string, as
if it were in quotes. The others keep their values. ``from __future__ import annotations`` would turn all of
them into strings, which breaks code that reads annotations or that names a local class in one.

For example, ``leader: Peer = None`` is compiled as::

    try:
        __annotation_0__ = Peer
    except Exception:
        __annotation_0__ = "Peer"
    leader: __annotation_0__ = None
    del __annotation_0__
"""

from __future__ import annotations

import ast
import copy
import sys
from collections.abc import Sequence
from types import CodeType
from typing import Any

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
BLOCKS = ("body", "orelse", "finalbody", "handlers", "cases")
"""The fields of a syntax node that hold statements, or clauses that have statements."""


def compile_statements(body: Sequence[ast.stmt], name: str) -> CodeType:
    """Compile the statements of a learner's cell or file. `name` is the file name in tracebacks."""
    module = ast.Module(with_safe_annotations(body), type_ignores=[])
    return compile(module, name, "exec", dont_inherit=True)


def with_safe_annotations(body: Sequence[ast.stmt]) -> list[ast.stmt]:
    """Return the statements with their annotations guarded. The syntax trees in `body` are not modified."""
    if sys.version_info >= (3, 14) or any(map(_postpones_annotations, body)):
        return list(body)
    return _guarded_block(body, in_function=False)


def _postpones_annotations(statement: ast.stmt) -> bool:
    if not (isinstance(statement, ast.ImportFrom) and statement.module == "__future__"):
        return False
    return any(alias.name == "annotations" for alias in statement.names)


def _guarded_block(block: Sequence[Any], *, in_function: bool) -> list[Any]:
    return [guarded for node in block for guarded in _guarded(copy.copy(node), in_function=in_function)]


def _guarded(node: Any, *, in_function: bool) -> list[Any]:
    """Evaluate a statement's annotations before it, each into a temporary variable of the same scope."""
    body_in_function = isinstance(node, FUNCTIONS) or (in_function and not isinstance(node, ast.ClassDef))
    for field in BLOCKS:
        if hasattr(node, field):
            setattr(node, field, _guarded_block(getattr(node, field), in_function=body_in_function))

    annotation_fields: list[tuple[ast.AST, str]] = []  # (owner, field) for each place that may have one
    if isinstance(node, FUNCTIONS):
        node.args = _copy_signature(node.args)
        annotation_fields = [(parameter, "annotation") for parameter in ast.iter_child_nodes(node.args)]
        annotation_fields.append((node, "returns"))
    elif isinstance(node, ast.AnnAssign) and not in_function:  # a function never evaluates these
        annotation_fields = [(node, "annotation")]

    before: list[ast.stmt] = []
    after: list[ast.stmt] = []
    for number, (owner, field) in enumerate(annotation_fields):
        annotation = getattr(owner, field, None)
        if annotation is not None and not isinstance(annotation, ast.Starred):  # `*Ts` is not a value
            name = f"__annotation_{number}__"  # an Enum would take any other form of name for a member
            setattr(owner, field, ast.copy_location(ast.Name(name, ast.Load()), annotation))
            before.append(_located(_evaluation(annotation, name), annotation))
            after.append(_located(ast.Delete([ast.Name(name, ast.Del())]), annotation))
    return [*before, node, *after]


def _copy_signature(arguments: ast.arguments) -> ast.arguments:
    """Copy a signature and its parameters. ``copy.deepcopy`` would be much slower."""
    copied = copy.copy(arguments)
    for field, value in ast.iter_fields(arguments):
        setattr(copied, field, list(map(copy.copy, value)) if isinstance(value, list) else copy.copy(value))
    return copied


def _evaluation(annotation: ast.expr, name: str) -> ast.Try:
    """Return a statement that assigns the annotation's value to `name` or, if that raises, its text."""
    target: list[ast.expr] = [ast.Name(name, ast.Store())]
    as_text = ast.Assign(target, ast.Constant(ast.unparse(annotation)))
    handler = ast.ExceptHandler(ast.Name("Exception", ast.Load()), name=None, body=[as_text])
    return ast.Try(body=[ast.Assign(target, annotation)], handlers=[handler], orelse=[], finalbody=[])


def _located(statement: ast.stmt, annotation: ast.expr) -> ast.stmt:
    return ast.fix_missing_locations(ast.copy_location(statement, annotation))
