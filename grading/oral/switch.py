"""Rewrite a student's source, so that a small change to it (a *mutant*) can be watched or switched off.

``cause`` runs these versions to find the handler call in which the change causes a failure. For a mutant that
turns ``a > b`` into ``a >= b``:

- ``switched`` produces ``a >= b if IS_ON else a > b``, where IS_ON becomes false partway through the run.
  This shows what the original code would have done in the changed program's state.
- ``announcing`` produces code that acts like ``a >= b``, prints both operands, and prints TAKES_EFFECT if
  ``a > b`` disagrees. It prints because the program runs in a sandbox, which returns the output.

The added code must not add names to the program, so it consists of lambdas and ``__import__``. It uses
``(print(...), value)[-1]`` to print within an expression.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from grading.authoring.mutants import Mutant
from grading.oral.syntax_edits import (
    function_around,
    parse_expression,
    replace_expression,
    replace_statements,
)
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


# Source code for the node whose handler is running, and for the function ``readable``.
_NODE = "__import__('labkit.nodes.running', fromlist=['node']).node"
_READABLE = "__import__('labkit.state.text', fromlist=['readable']).readable"


class SwitchOff(NamedTuple):
    """The point at which one node returns to the original code."""

    last_us: int
    """The last time on the node's clock at which the change is on."""
    excluded_calls: Sequence[str]
    """The handler calls at exactly that time for which it is already off, each as its ``arguments_text``."""


def switched(source: str, mutant: Mutant, switch_offs: Mapping[str, SwitchOff]) -> str:
    """Return a program in which each node in `switch_offs` runs the mutant at first. The others never do."""
    is_on = _is_on_expression(switch_offs)
    tree = ast.parse(source)
    if mutant.trigger.is_statement:
        replace_statements(tree, mutant, lambda old, new: [ast.If(is_on, body=new, orelse=old)])
    else:
        replace_expression(tree, mutant, lambda old, new: ast.IfExp(is_on, body=new, orelse=old))
    return ast.unparse(ast.fix_missing_locations(tree))


def _is_on_expression(switch_offs: Mapping[str, SwitchOff]) -> ast.expr:
    """Build an expression that is true until the running node reaches its SwitchOff. It means::

        now = node._now_us or 0
        last, off = switch_offs[node.id]
        now < last or (now == last and ARGUMENTS not in off)

    Outside a handler there is no running node, and the change is off.
    """
    literals = {node: tuple(switch_off) for node, switch_off in switch_offs.items()}
    last_and_off = f"{literals!r}.get(node.id, (-1e18, ()))"  # by default, off since long ago
    arguments = f"{_READABLE}(node._handler_args, {ARGUMENTS_MAX}, is_exact=True)"
    test = f"lambda now, last, off: now < last or now == last and {arguments} not in off"
    return parse_expression(f"(lambda node: node and ({test})(node._now_us or 0, *{last_and_off}))({_NODE})")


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

    With `compares`, it also prints arguments and operands, and evaluates a changed condition in both forms.
    That repeats the condition's side effects, so the caller must test that the run stays the same. Without
    `compares`, only the new form is evaluated, and every evaluation prints TAKES_EFFECT.
    """
    tree = ast.parse(source)
    function = function_around(tree, mutant.span)
    if mutant.trigger.is_statement:
        replace_statements(tree, mutant, _announcing_statements)
    elif compares:
        replace_expression(tree, mutant, _announcing_disagreement)
    else:
        replace_expression(tree, mutant, _announcing_always)
    if compares and function:
        _insert_argument_prints(function)
    return ast.unparse(ast.fix_missing_locations(tree))


def _announcing_statements(old: list[ast.stmt], new: list[ast.stmt]) -> list[ast.stmt]:
    """Return `new` after a print. A print at the end would be lost if the node crashes partway through."""
    announcement: ast.stmt = ast.Expr(parse_expression(f"print({TAKES_EFFECT!r})"))
    if isinstance(old[0], ast.If):  # a change to ``if c: ...`` matters only when c holds
        announcement = ast.If(old[0].test, body=[announcement], orelse=[])
    return [announcement, *new]


def _announcing_always(old: ast.expr, new: ast.expr) -> ast.expr:
    """Return an expression that prints TAKES_EFFECT, and has the value of `new`."""
    always_true = parse_expression(f"not print({TAKES_EFFECT!r})")
    return ast.IfExp(always_true, body=new, orelse=old)


def _announcing_disagreement(old: ast.expr, new: ast.expr) -> ast.expr:
    """Return an expression that has the value of `new`, and prints TAKES_EFFECT if just one form is true."""
    compare = f"lambda _, old, new: ((not new) == (not old) or print({TAKES_EFFECT!r}), new)[-1]"
    # The header is the unused first argument, so that it prints before the operands.
    header = parse_expression(f"print({EVALUATES!r})")
    return ast.Call(parse_expression(compare), args=[header, _printing_operands(old), new], keywords=[])


def _printing_operands(node: ast.expr) -> ast.expr:
    """Return a condition that prints each of its operands, unless short-circuiting skips that operand."""
    match node:
        case ast.BoolOp(op=operator, values=values):
            return ast.BoolOp(operator, [*map(_printing_operands, values)])
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            return ast.UnaryOp(ast.Not(), _printing_operands(operand))
        case ast.Compare(left=left, ops=operators, comparators=others):
            return ast.Compare(_printing_operands(left), operators, [*map(_printing_operands, others)])

    is_enum_member = isinstance(node, ast.Attribute) and node.attr.isupper()  # such as Role.LEADER
    is_literal = not any(isinstance(part, ast.Name) for part in ast.walk(node))
    if is_enum_member or is_literal:
        return node
    label = f"{READS}{ast.unparse(node)} ="
    print_and_return = f"lambda value: (print({label!r}, {_READABLE}(value, {VALUE_MAX})), value)[-1]"
    return ast.Call(parse_expression(print_and_return), args=[node], keywords=[])


def _insert_argument_prints(function: ast.FunctionDef) -> None:
    """Make a function begin by printing ENTERS and its arguments."""
    prints = [f"print({ENTERS!r})"]
    for argument in (*function.args.posonlyargs, *function.args.args, *function.args.kwonlyargs):
        if argument.arg != "self":
            label = f"{RECEIVES}{argument.arg} ="
            prints.append(f"print({label!r}, {_READABLE}({argument.arg}, {RECEIVED_MAX}))")
    function.body[:0] = [ast.Expr(parse_expression(source)) for source in prints]
