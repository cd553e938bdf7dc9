"""Rewrite a student's source, so that a small change to it ends partway through a run.

An oral question asks why a mutant fails. Switching it off at different times finds the handler call to blame.
A mutant that turns ``a > b`` into ``a >= b`` becomes ``a >= b if IS_ON else a > b``, where IS_ON reads the
running node's clock.

The added code must not add names to the program, so it consists of lambdas and ``__import__``.
"""

import ast
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from grading.authoring.mutant_records import Mutant
from grading.oral.changes.syntax_edits import parse_expression, replace_expression, replace_statements
from labkit.nodes.trace import Event
from labkit.support.state.text import readable

ARGUMENTS_MAX = 2_000
"""The most characters for the text that identifies a handler call."""

# Source code for the node whose handler is running, and for the function ``readable``.
_NODE_SOURCE = "__import__('labkit.support.interpreter.running', fromlist=['node']).node"
READABLE_SOURCE = "__import__('labkit.support.state.text', fromlist=['readable']).readable"


class SwitchOff(NamedTuple):
    """The point at which one node returns to the original code."""

    last_us: int
    """The last time on the node's clock at which the change is on."""
    excluded_calls: Sequence[str]
    """The handler calls at exactly that time for which it is already off, each as its ``arguments_text``."""


def switched(source: str, mutant: Mutant, switch_offs: Mapping[str, SwitchOff]) -> str:
    """Return source in which only the nodes in `switch_offs` run the mutant, each until its SwitchOff."""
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
    arguments = f"{READABLE_SOURCE}(node._handler_args, {ARGUMENTS_MAX}, is_exact=True)"
    test = f"lambda now, last, off: now < last or now == last and {arguments} not in off"
    return parse_expression(
        f"(lambda node: node and ({test})(node._now_us or 0, *{last_and_off}))({_NODE_SOURCE})"
    )


def arguments_text(event: Event) -> str:
    """Format the arguments of the handler that an event runs, as a switched program does."""
    arguments: tuple[object, ...] = ()
    if event.kind == "deliver":
        arguments = (event.peer, event.data)
    elif event.kind == "timer":
        arguments = (event.data,)
    return readable(arguments, ARGUMENTS_MAX, is_exact=True)
