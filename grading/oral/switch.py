"""Build a program in which a change can be switched off in the middle of a run.

This shows what the submitted code would have done in the changed program's state. The program can also report
each step in which the change takes effect, and the values that a changed condition reads.

A *mutant* is a small change to the source. In outline, ``switched`` turns a changed condition into
``new if is_on else old``, and ``announcing`` adds prints. The program runs in a sandbox, which returns its
output. The added code is inline, with lambdas and ``__import__``, so that it adds no names to the program.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator, Mapping, Sequence

from grading.authoring.mutants import Kind, Mutant, Span
from labkit.nodes.trace import Event
from labkit.state.text import readable

TAKES_EFFECT = "labkit-change"
"""The output of a changed program each time that the change takes effect."""
EVALUATES = "labkit-condition"
"""The output before a changed condition is evaluated."""
READS = "labkit-value "
"""The start of the output for each operand of that condition."""
ENTERS = "labkit-function"
"""The output when the changed function is called."""
RECEIVES = "labkit-argument "
"""The start of the output for each argument of that function."""

# The most characters for a printed operand, for a printed argument, and for the text that identifies a call.
VALUE_MAX = 70
RECEIVED_MAX = 160
ARGUMENTS_MAX = 2_000

Limits = Mapping[str, tuple[int, Sequence[str]]]
"""For each node, the last time on its clock at which the change is on, and the calls at that time for which
it is off, each as its ``arguments_text``. The change is off at all other nodes."""

# Source code for the node whose handler is running, and for the function ``readable``.
_NODE = "__import__('labkit.nodes.running', fromlist=['node']).node"
_READABLE = "__import__('labkit.state.text', fromlist=['readable']).readable"


def switched(source: str, mutant: Mutant, limits: Limits) -> str:
    """Return a program that behaves like the mutant within `limits`, and like `source` otherwise."""
    arguments = f"{_READABLE}(node._handler_args, {ARGUMENTS_MAX}, is_exact=True)"
    is_within = f"lambda now, last, off: now < last or now == last and {arguments} not in off"
    node_limit = f"{dict(limits)!r}.get(node.id, (-1e18, ()))"  # by default, off since long ago
    is_on = f"(lambda node: node and ({is_within})(node._now_us or 0, *{node_limit}))({_NODE})"
    return _rewritten(source, mutant, _parsed(is_on), compares=False)


def arguments_text(event: Event) -> str:
    """Format the arguments of the handler that an event runs, as a switched program does."""
    arguments: tuple[object, ...] = ()
    if event.kind == "deliver":
        arguments = (event.peer, event.data)
    elif event.kind == "timer":
        arguments = (event.data,)
    return readable(arguments, ARGUMENTS_MAX, is_exact=True)


def announcing(source: str, mutant: Mutant, *, compares: bool = True) -> str:
    """Return a mutant of `source` that prints TAKES_EFFECT whenever it departs from the original code.

    With `compares`, a changed condition is evaluated in both forms. If it has side effects, the result can
    therefore behave differently from the plain mutant, and the caller has to test for that. Otherwise every
    evaluation is reported.
    """
    return _rewritten(source, mutant, is_on=None, compares=compares)


def _rewritten(source: str, mutant: Mutant, is_on: ast.expr | None, *, compares: bool) -> str:
    """Apply the change whenever `is_on` holds. Without `is_on`, always apply it, and report that."""
    tree = ast.parse(source)
    function = _function_around(tree, mutant.span)
    if mutant.trigger.is_statement:
        _replace_statements(tree, mutant, is_on)
    elif compares:
        _ExpressionSwitch(mutant, test=None).visit(tree)
    else:
        always_on_and_reporting = _parsed(f"not print({TAKES_EFFECT!r})")
        _ExpressionSwitch(mutant, test=is_on or always_on_and_reporting).visit(tree)
    if compares and function:
        _report_arguments(function)
    return ast.unparse(ast.fix_missing_locations(tree))


def _function_around(tree: ast.Module, span: Span) -> ast.FunctionDef | None:
    """Return the innermost function in which `span` starts."""
    functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    for function in reversed(functions):
        extent = Span.of(function)
        if _start(extent) <= _start(span) <= _end(extent):
            return function
    return None


def _contains(outer: Span, inner: Span) -> bool:
    return _start(outer) <= _start(inner) and _end(inner) <= _end(outer)


def _start(span: Span) -> tuple[int, int]:
    return span.line, span.column


def _end(span: Span) -> tuple[int, int]:
    return span.end_line, span.end_column


def _report_arguments(function: ast.FunctionDef) -> None:
    """Make a function begin by printing ENTERS and its arguments."""
    reports = [f"print({ENTERS!r})"]
    for argument in (*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs):
        if argument.arg != "self":
            label = f"{RECEIVES}{argument.arg} ="
            reports.append(f"print({label!r}, {_READABLE}({argument.arg}, {RECEIVED_MAX}))")
    function.body[:0] = [ast.Expr(_parsed(report)) for report in reports]


def _replace_statements(tree: ast.Module, mutant: Mutant, is_on: ast.expr | None) -> None:
    for block in _blocks(tree):
        old = [statement for statement in block if _contains(mutant.span, Span.of(statement))]
        if old:
            first = block.index(old[0])
            block[first : first + len(old)] = _replacement(old, mutant, is_on)
            return


def _blocks(tree: ast.Module) -> Iterator[list[ast.stmt]]:
    """Yield every list of statements, with the outer ones first."""
    for node in ast.walk(tree):
        for name in ("body", "orelse", "finalbody"):
            block = getattr(node, name, None)
            if isinstance(block, list):
                yield block


def _replacement(old: list[ast.stmt], mutant: Mutant, is_on: ast.expr | None) -> list[ast.stmt]:
    if mutant.kind == Kind.SAVE_DELAYED:
        save, *following = old
        new = [*following, save]
    else:
        new = ast.parse(mutant.after).body

    if is_on:
        return [ast.If(test=is_on, body=new, orelse=old)]
    return [_report(old[0]), *new]


def _report(changed: ast.stmt) -> ast.stmt:
    """Report a change in the statement's old place, because a crash after a send cuts off later output."""
    report = ast.Expr(_parsed(f"print({TAKES_EFFECT!r})"))
    return ast.If(changed.test, [report], []) if isinstance(changed, ast.If) else report


class _ExpressionSwitch(ast.NodeTransformer):
    """Lets `test` choose between the two forms of an expression. Without a `test`, it compares them."""

    def __init__(self, mutant: Mutant, test: ast.expr | None) -> None:
        self._mutant = mutant
        self._test = test

    def visit(self, node: ast.AST) -> ast.AST:
        if not isinstance(node, ast.expr) or Span.of(node) != self._mutant.span:
            return self.generic_visit(node)
        new = _parsed(self._mutant.after)
        if self._test:
            return ast.IfExp(self._test, new, node)

        # This has the new value, and prints TAKES_EFFECT if exactly one of the two values is true.
        compare = f"lambda _, old, new: ((not new) == (not old) or print({TAKES_EFFECT!r}), new)[-1]"
        announcement = _parsed(f"print({EVALUATES!r})")
        return ast.Call(_parsed(compare), args=[announcement, _with_operands(node), new], keywords=[])


def _with_operands(node: ast.expr) -> ast.expr:
    """Return a condition that prints each of its operands, unless short-circuiting skips that operand."""
    match node:
        case ast.BoolOp(op=operator, values=values):
            return ast.BoolOp(operator, [*map(_with_operands, values)])
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            return ast.UnaryOp(ast.Not(), _with_operands(operand))
        case ast.Compare(left=left, ops=operators, comparators=others):
            return ast.Compare(_with_operands(left), operators, [*map(_with_operands, others)])

    is_enum_member = isinstance(node, ast.Attribute) and node.attr.isupper()  # such as Role.LEADER
    is_literal = not any(isinstance(part, ast.Name) for part in ast.walk(node))
    if is_enum_member or is_literal:
        return node
    label = f"{READS}{ast.unparse(node)} ="
    report = f"lambda value: (print({label!r}, {_READABLE}(value, {VALUE_MAX})), value)[-1]"
    return ast.Call(_parsed(report), [node], [])


def _parsed(expression: str) -> ast.expr:
    return ast.parse(f"({expression})", mode="eval").body
