"""Find a learner's answers in a syntax tree, by their ``@exercise`` decorators."""

import ast
from collections.abc import Iterator

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.syntax import last_name


def marked_exercise(definition: ast.AST) -> str:
    """The exercise number in the ``@exercise`` decorator of a function or class; "" if there is none."""
    for decorator in getattr(definition, "decorator_list", ()):
        if not (isinstance(decorator, ast.Call) and last_name(decorator.func) == "exercise"):
            continue
        by_keyword = [keyword.value for keyword in decorator.keywords if keyword.arg == "id"]
        for value in decorator.args[:1] + by_keyword:
            if isinstance(value, ast.Constant) and isinstance(value.value, str):
                return value.value
    return ""


def answers_within(use: TopLevelStatement) -> list[ast.FunctionDef | ast.ClassDef]:
    """Return the definitions marked ``@exercise`` anywhere in a statement, except under ``if False``."""
    return list(_find_answers(use.statement))


def _find_answers(node: ast.AST) -> Iterator[ast.FunctionDef | ast.ClassDef]:
    if isinstance(node, ast.FunctionDef | ast.ClassDef) and marked_exercise(node):
        yield node
    elif isinstance(node, ast.If) and isinstance(node.test, ast.Constant):
        taken_branch = node.body if node.test.value else node.orelse
        for inner in taken_branch:
            yield from _find_answers(inner)
    elif not isinstance(node, ast.expr):
        for child in ast.iter_child_nodes(node):
            yield from _find_answers(child)
