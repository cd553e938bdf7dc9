"""Instrument a program, so that a run reports which changes could have affected it.

A change can only matter in a run that reaches it with the right values. For example, replacing ``<`` by
``<=`` matters only if the operands are ever equal. One run of the instrumented program answers this for all
changes at once, as in weak mutation testing (Howden 1982). A probe reports through ``print``, whose output
leaves the sandbox as an effect of the handler. The reports only decide which runs are worth trying.
"""

import ast
from collections import defaultdict
from collections.abc import Mapping

from grading.authoring.mutant_records import Trigger, When
from grading.authoring.source_spans import SourceSpan

MARK = "labkit-probe-"
"""The start of a probe's output. The probe's name follows."""

# The source of each trigger's condition, about an expression's value or about a comparison's operands. It
# avoids built-in names, which a program may shadow: ``(0).__class__`` is ``int``.
ON_VALUE = {When.TRUE: "value", When.FALSE: "not value", When.EXECUTED: "True"}
ON_OPERANDS = {
    When.EQUAL: "left == right",
    When.LESS: "left.__class__ is right.__class__ is (0).__class__ and left < right",
    When.GREATER: "left.__class__ is right.__class__ is (0).__class__ and left > right",
}

Reports = dict[When, str]
"""The probes at one place in the code: the source of a print for each condition."""


def instrumented(source: str, probes: Mapping[Trigger, str]) -> str:
    """Return a program that behaves like `source`, and prints a probe's name whenever its trigger occurs.

    `probes` maps each trigger, such as "the operands of this ``a < b`` are equal", to the name to print.
    """
    return ast.unparse(_Instrumenter(probes).generic_visit(ast.parse(source)))


class _Instrumenter(ast.NodeTransformer):
    """Puts prints before the probed statements, and wraps the probed expressions."""

    def __init__(self, probes: Mapping[Trigger, str]) -> None:
        self._at_statement: defaultdict[SourceSpan, Reports] = defaultdict(dict)
        self._at_expression: defaultdict[SourceSpan, Reports] = defaultdict(dict)
        for trigger, name in probes.items():
            reports_at = self._at_statement if trigger.is_statement else self._at_expression
            reports_at[trigger.span][trigger.when] = f"print({MARK + name!r})"

    def visit(self, node: ast.AST) -> ast.AST | list[ast.stmt]:
        node = self.generic_visit(node)
        if isinstance(node, ast.stmt):
            reports = self._at_statement.pop(SourceSpan.of(node), {})
            prints = [ast.parse(report).body[0] for report in reports.values()]
            return [*prints, node]
        if isinstance(node, ast.expr):
            return _wrapped(node, self._at_expression.pop(SourceSpan.of(node), {}))
        return node


def _wrapped(node: ast.expr, reports: Reports) -> ast.expr:
    """Return an expression that evaluates each part of `node` once, reports, and has the same value.

    For example, ``a < b`` may become::

        (lambda left, right: (left == right and print(...), left < right)[-1])(a, b)
    """
    operand_reports = _conditional_reports(ON_OPERANDS, reports)
    if operand_reports and isinstance(node, ast.Compare):
        comparison = ast.unparse(ast.Compare(ast.Name("left"), node.ops, [ast.Name("right")]))
        function = f"lambda left, right: ({operand_reports}, {comparison})[-1]"
        node = _call(function, node.left, *node.comparators)

    value_reports = _conditional_reports(ON_VALUE, reports)
    if value_reports:
        node = _call(f"lambda value: ({value_reports}, value)[-1]", node)
    return node


def _conditional_reports(conditions: Mapping[When, str], reports: Reports) -> str:
    """Return the source "CONDITION and print(...), ..." for those `conditions` that have a report."""
    return ", ".join(f"{test} and {reports[when]}" for when, test in conditions.items() if when in reports)


def _call(function: str, *arguments: ast.expr) -> ast.expr:
    return ast.Call(ast.parse(function, mode="eval").body, list(arguments), [])
