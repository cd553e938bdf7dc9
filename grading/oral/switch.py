"""Build a program in which a change can be switched off in the middle of a run.

This shows what the submitted code would have done in the changed program's state. The program can also report
each step in which the change takes effect, and the values that a changed condition reads.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping, Sequence

from grading.authoring.mutants import Kind, Mutant, Span
from labkit.nodes.trace import Event
from labkit.state.text import readable

TAKES_EFFECT = "labkit-change"
"""The output of a changed program each time that the change takes effect."""
EVALUATES, READS = "labkit-condition", "labkit-value "
"""The output before a changed condition is evaluated, and the start of the output for each operand."""
ENTERS = "labkit-function"
RECEIVES = "labkit-argument "
"""The output when the changed function is called, and the start of the output for each of its arguments."""
VALUE_MAX, ARGUMENTS_MAX = 70, 2_000
RECEIVED_MAX = 160

Limits = Mapping[str, tuple[int, Sequence[str]]]
"""For each node, the last time on its clock at which the change is on, and the calls at that time for which
it is off, each as its ``arguments_text``. The change is off at all other nodes."""

_NODE = "__import__('labkit.nodes.running', fromlist=['node']).node"
_READABLE = "__import__('labkit.state.text', fromlist=['readable']).readable"


def switched(source: str, mutant: Mutant, limits: Limits) -> str:
    """Return a program that behaves like the mutant within `limits`, and like `source` otherwise."""
    arguments = f"{_READABLE}(node._handler_args, {ARGUMENTS_MAX}, is_exact=True)"
    compare = f"lambda now, last, off: now < last or now == last and {arguments} not in off"
    limit = f"{dict(limits)!r}.get(node.id, (-1e18, ()))"
    is_on = f"(lambda node: node and ({compare})(node._now_us or 0, *{limit}))({_NODE})"
    return _rewritten(source, mutant, _parsed(is_on), compares=False)


def arguments_text(event: Event) -> str:
    """Format the arguments of the handler that an event runs, as a switched program does."""
    arguments = {"deliver": (event.peer, event.data), "timer": (event.data,)}.get(event.kind, ())
    return readable(arguments, ARGUMENTS_MAX, is_exact=True)


def announcing(source: str, mutant: Mutant, *, compares: bool = True) -> str:
    """Return a mutant of `source` that prints TAKES_EFFECT whenever it departs from the original code.

    With `compares`, a changed condition is evaluated in both forms. If it has side effects, the result can
    therefore behave differently from the plain mutant, and the caller has to test for that. Otherwise every
    evaluation is reported.
    """
    return _rewritten(source, mutant, None, compares=compares)


def _rewritten(source: str, mutant: Mutant, is_on: ast.expr | None, *, compares: bool) -> str:
    tree = ast.parse(source)
    function = _function_around(tree, mutant.span)
    if mutant.trigger.is_statement:
        _replace_statements(tree, mutant, is_on)
    else:
        test = is_on or _parsed(f"not print({TAKES_EFFECT!r})")
        _ExpressionSwitch(mutant, None if compares else test).visit(tree)
    if compares and function:
        _report_arguments(function)
    return ast.unparse(ast.fix_missing_locations(tree))


def _function_around(tree: ast.Module, span: Span) -> ast.FunctionDef | None:
    functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    around = [node for node in functions if Span.of(node)[:2] <= span[:2] <= Span.of(node)[2:]]
    return around[-1] if around else None


def _report_arguments(function: ast.FunctionDef) -> None:
    reports = [f"print({ENTERS!r})"]
    for argument in (*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs):
        if argument.arg != "self":
            label = f"{RECEIVES}{argument.arg} ="
            reports.append(f"print({label!r}, {_READABLE}({argument.arg}, {RECEIVED_MAX}))")
    function.body[:0] = [ast.Expr(_parsed(report)) for report in reports]


def _replace_statements(tree: ast.Module, mutant: Mutant, is_on: ast.expr | None) -> None:
    start, end = mutant.span[:2], mutant.span[2:]
    for node in ast.walk(tree):
        for block in (getattr(node, name, None) for name in ("body", "orelse", "finalbody")):
            if not isinstance(block, list):
                continue
            old = [one for one in block if start <= Span.of(one)[:2] and Span.of(one)[2:] <= end]
            if old:
                is_moved = mutant.kind == Kind.SAVE_DELAYED
                new = [*old[1:], old[0]] if is_moved else ast.parse(mutant.after).body
                first = block.index(old[0])
                block[first : first + len(old)] = (
                    [ast.If(is_on, new, old)] if is_on else [_report(old[0]), *new]
                )
                return


def _report(changed: ast.stmt) -> ast.stmt:
    """Report a change in the statement's old place, because a crash after a send cuts off later output."""
    report = ast.Expr(_parsed(f"print({TAKES_EFFECT!r})"))
    return ast.If(changed.test, [report], []) if isinstance(changed, ast.If) else report


class _ExpressionSwitch(ast.NodeTransformer):
    """Lets `test` choose between the two forms of an expression. Without a `test`, it compares them."""

    def __init__(self, mutant: Mutant, test: ast.expr | None) -> None:
        self._mutant, self._test = mutant, test

    def visit(self, node: ast.AST) -> ast.AST:
        if not isinstance(node, ast.expr) or Span.of(node) != self._mutant.span:
            return self.generic_visit(node)
        new = _parsed(self._mutant.after)
        if self._test:
            return ast.IfExp(self._test, new, node)
        compare = f"lambda _, old, new: ((not new) == (not old) or print({TAKES_EFFECT!r}), new)[-1]"
        return ast.Call(_parsed(compare), [_parsed(f"print({EVALUATES!r})"), _with_operands(node), new], [])


def _with_operands(node: ast.expr) -> ast.expr:
    """Return a condition that prints each of its operands, unless short-circuiting skips that operand."""
    match node:
        case ast.BoolOp(op=operator, values=values):
            return ast.BoolOp(operator, [*map(_with_operands, values)])
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            return ast.UnaryOp(ast.Not(), _with_operands(operand))
        case ast.Compare(left=left, ops=operators, comparators=others):
            return ast.Compare(_with_operands(left), operators, [*map(_with_operands, others)])
    is_member = isinstance(node, ast.Attribute) and node.attr.isupper()  # such as Role.LEADER
    if is_member or not any(isinstance(part, ast.Name) for part in ast.walk(node)):
        return node
    label = f"{READS}{ast.unparse(node)} ="
    report = f"lambda value: (print({label!r}, {_READABLE}(value, {VALUE_MAX})), value)[-1]"
    return ast.Call(_parsed(report), [node], [])


def _parsed(expression: str) -> ast.expr:
    return ast.parse(f"({expression})", mode="eval").body
