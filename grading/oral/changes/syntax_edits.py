"""Edit a syntax tree at the place that a mutant changes.

A mutant has the ``span`` of the old code, and the new code as the text ``after``. Callers use this module
to put a combination of both in that place, such as ``NEW if is_on else OLD``.
"""

import ast
from collections.abc import Callable, Iterator

from grading.authoring.mutant_records import Mutant, MutationKind
from grading.authoring.source_spans import SourceSpan

Block = list[ast.stmt]


def parse_expression(source: str) -> ast.expr:
    """Parse an expression, which may span several lines."""
    return ast.parse(f"({source})", mode="eval").body


def replace_expression(
    tree: ast.Module, mutant: Mutant, combine: Callable[[ast.expr, ast.expr], ast.expr]
) -> None:
    """Replace the expression that `mutant` changes by ``combine(old, new)``, in place."""

    class Replacer(ast.NodeTransformer):
        def visit(self, node: ast.AST) -> ast.AST:
            if isinstance(node, ast.expr) and SourceSpan.of(node) == mutant.span:
                return combine(node, parse_expression(mutant.after))
            return self.generic_visit(node)

    Replacer().visit(tree)


def replace_statements(tree: ast.Module, mutant: Mutant, combine: Callable[[Block, Block], Block]) -> None:
    """Replace the statements that `mutant` changes by ``combine(old, new)``, in place."""
    for block in _blocks(tree):
        old = [statement for statement in block if _contains(mutant.span, SourceSpan.of(statement))]
        if old:
            first = block.index(old[0])
            block[first : first + len(old)] = combine(old, _new_statements(old, mutant))
            return


def function_around(tree: ast.Module, span: SourceSpan) -> ast.FunctionDef | None:
    """Return the innermost function in which `span` starts."""
    functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    for function in reversed(functions):  # ``ast.walk`` yields outer functions first
        extent = SourceSpan.of(function)
        if _start(extent) <= _start(span) <= _end(extent):
            return function
    return None


def _new_statements(old: Block, mutant: Mutant) -> Block:
    if mutant.kind == MutationKind.SAVE_DELAYED:
        save, *following = old
        return [*following, save]
    return ast.parse(mutant.after).body


def _blocks(tree: ast.Module) -> Iterator[Block]:
    """Yield every list of statements, with the outer ones first."""
    for node in ast.walk(tree):
        for name in ("body", "orelse", "finalbody"):
            block = getattr(node, name, None)
            if isinstance(block, list):
                yield block


def _contains(outer: SourceSpan, inner: SourceSpan) -> bool:
    return _start(outer) <= _start(inner) and _end(inner) <= _end(outer)


def _start(span: SourceSpan) -> tuple[int, int]:
    return span.line, span.column


def _end(span: SourceSpan) -> tuple[int, int]:
    return span.end_line, span.end_column
