"""Instrument a program, so that a run reports which changes could have affected it.

A change can only matter in a run that reaches it with the right values. For example, replacing ``<`` by
``<=`` matters only if the operands are ever equal. One run of the instrumented program answers this for all
changes at once, as in weak mutation testing (Howden 1982). A probe reports through ``print``, whose output
leaves the sandbox as an effect of the handler. The reports only decide which runs are worth trying.
"""

from __future__ import annotations

import ast
from collections import defaultdict
from collections.abc import Mapping

from grading.authoring.mutants import Span, Trigger, When

MARK = "labkit-probe-"
"""The start of a probe's output. The probe's name follows."""

ON_VALUE = {When.TRUE: "value", When.FALSE: "not value", When.EXECUTED: "True"}
ON_OPERANDS = {
    When.EQUAL: "left == right",
    When.LESS: "left.__class__ is right.__class__ is (0).__class__ and left < right",
    When.GREATER: "left.__class__ is right.__class__ is (0).__class__ and left > right",
}
"""The source of each condition. It avoids built-in names such as ``type``, which a program may shadow."""


def instrumented(source: str, probes: Mapping[Trigger, str]) -> str:
    """Return a program that behaves like `source`, and prints a probe's name whenever its trigger occurs."""
    return ast.unparse(_Instrumenter(probes).generic_visit(ast.parse(source)))


class _Instrumenter(ast.NodeTransformer):
    def __init__(self, probes: Mapping[Trigger, str]) -> None:
        self._reports: defaultdict[tuple[Span, bool], dict[When, str]] = defaultdict(dict)
        for trigger, name in probes.items():
            self._reports[trigger.span, trigger.is_statement][trigger.when] = f"print({MARK + name!r})"

    def visit(self, node: ast.AST) -> ast.AST | list[ast.stmt]:
        node = self.generic_visit(node)
        if isinstance(node, ast.stmt):
            reports = self._reports.pop((Span.of(node), True), {})
            return [*(ast.parse(report).body[0] for report in reports.values()), node]
        if isinstance(node, ast.expr):
            return _wrapped(node, self._reports.pop((Span.of(node), False), {}))
        return node


def _wrapped(node: ast.expr, reports: Mapping[When, str]) -> ast.expr:
    """Return an expression that evaluates each part of `node` once, reports, and has the same value."""

    def tests(conditions: Mapping[When, str]) -> str:
        return ", ".join(
            f"{test} and {reports[when]}" for when, test in conditions.items() if when in reports
        )

    if isinstance(node, ast.Compare) and tests(ON_OPERANDS):
        comparison = ast.unparse(ast.Compare(ast.Name("left"), node.ops, [ast.Name("right")]))
        node = _call(
            f"lambda left, right: ({tests(ON_OPERANDS)}, {comparison})[-1]", node.left, *node.comparators
        )
    return _call(f"lambda value: ({tests(ON_VALUE)}, value)[-1]", node) if tests(ON_VALUE) else node


def _call(function: str, *arguments: ast.expr) -> ast.expr:
    return ast.Call(ast.parse(function, mode="eval").body, list(arguments), [])
