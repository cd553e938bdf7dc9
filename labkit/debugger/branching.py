"""List and execute the debugger's what-if actions, such as dropping a message or crashing a node.

An action starts or extends a *branch*: an alternative continuation of the recorded run.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Any, NamedTuple, cast, get_args

from labkit.debugger.stepper import Stepper
from labkit.debugger.steps import DebuggerError, NodeState, Step
from labkit.debugger.timeline import Timeline
from labkit.nodes.events import Kind
from labkit.nodes.formatting import brief
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.runs.disk import Damage
from labkit.state.text import text

MAX_RUN_STEPS = 30_000


class Action(NamedTuple):
    """A call to a what-if method. `subject` describes the affected message, timer or node."""

    method: str
    arguments: tuple[Any, ...] = ()
    subject: str = ""

    @property
    def call(self) -> str:
        """The call as Python code."""
        return f"{self.method}({', '.join(map(repr, self.arguments))})"

    def __repr__(self) -> str:
        return f"{self.call:<24} {self.subject}".rstrip()


def timer_argument(name: Any) -> str:
    """Format a timer's name, which may be of any type, as the string that a user passes to ``fire``."""
    return name if type(name) is str else text(name, 1_000)


def possible_actions(timeline: Timeline, index: int) -> Iterator[Action]:
    """Yield the what-if actions that are possible after the step at `index`."""
    if timeline.setup is None or (timeline.failed_at is not None and index >= timeline.failed_at):
        return
    states = {id: timeline.state(id, index) for id in timeline.nodes}
    if any(state.status == "not started" for state in states.values()):
        return
    yield from _message_actions(timeline, index, states, is_fifo=timeline.setup.system.fifo)
    yield from _node_actions(states, timeline.setup.system.node_ids)
    if timeline.cuts(index):
        yield Action("heal", (), "cut links")


def _message_actions(
    timeline: Timeline, index: int, states: dict[NodeId, NodeState], *, is_fifo: bool
) -> Iterator[Action]:
    busy_links = set()
    for sent in timeline.in_flight(index):
        subject = _describe(sent)
        if states[sent.peer or ""].status == "up" and not (is_fifo and (sent.node, sent.peer) in busy_links):
            yield Action("deliver", (sent.id,), subject)
        busy_links.add((sent.node, sent.peer))
        yield Action("drop", (sent.id,), subject)
    for lost in timeline.steps[index].events:
        if lost.kind == "drop" and states[lost.node].status == "up" and not is_fifo:
            yield Action("deliver", (lost.id,), f"{_describe(timeline.sends[lost.peer, lost.id][1])} (lost)")


def _node_actions(states: dict[NodeId, NodeState], servers: tuple[NodeId, ...]) -> Iterator[Action]:
    for id, state in states.items():
        for name, due_us in state.timers.items() if state.status == "up" else ():
            due = "" if due_us is None else f", due at {due_us / 1000:,.1f} ms"
            yield Action("fire", (id, timer_argument(name)), f"{id}'s timer {text(name)}{due}")
        if state.next_call and state.status == "up":
            f, *given = state.next_call
            arguments = ", ".join(text(value, 40) for value in given if value is not None)
            yield Action("invoke", (id,), f"{id}: {f}({arguments})")
    for id in servers:
        if states[id].status == "paused":
            yield Action("resume", (id,), id)
        yield Action("restart" if states[id].status == "down" else "crash", (id,), id)


def _describe(sent: Event) -> str:
    return f"#{sent.id} {sent.node} → {sent.peer} {brief(sent.data)}"


def perform(stepper: Stepper, action: Action) -> list[Step]:
    """Execute `action`, and return the resulting steps.

    If the action is impossible, raise DebuggerError and leave `stepper` unchanged.
    """
    if stepper.violation:
        raise DebuggerError("the run has already violated an invariant here; go back a step, then branch")
    if action.method == "run":
        return _run(stepper, *action.arguments)
    if action.method in ("deliver", "drop"):
        return [_move_message(stepper, action.method, *action.arguments)]
    if action.method == "heal":
        if not stepper.has_cuts:
            raise DebuggerError("no link is cut at this step")
        return [stepper.take("net")]
    return _act_on_node(stepper, action.method, *action.arguments)


def _run(stepper: Stepper, count: int) -> list[Step]:
    if type(count) is not int or not 1 <= count <= MAX_RUN_STEPS:
        raise DebuggerError(f"cannot run {count!r} steps; pass a whole number from 1 to {MAX_RUN_STEPS:,}")
    steps = list(islice(iter(lambda: None if stepper.violation else stepper.take_next(), None), count))
    if not steps:
        raise DebuggerError("nothing can happen: no running node has a pending message, timer or operation")
    return [step for step in steps if step is not None]


def _move_message(stepper: Stepper, kind: str, number: int) -> Step:
    sent = stepper.messages.get(number) if type(number) is int else None
    if sent is None:
        raise DebuggerError(f"no message #{number} has been sent yet; options() lists the messages in flight")
    if number not in stepper.in_flight and (kind == "drop" or stepper.system.fifo):
        raise DebuggerError(f"message #{number} is no longer in flight; go back to a step at which it is")
    if kind == "deliver":
        _expect_status(stepper, sent.peer or "", "up")
        link = (other for other in stepper.in_flight.values() if other[2:4] == sent[2:4])
        if stepper.system.fifo and (oldest := next(link)).id != number:
            raise DebuggerError(f"this link is FIFO: deliver or drop message #{oldest.id} first")
    return stepper.take("deliver" if kind == "deliver" else "drop", data=number)


def _act_on_node(stepper: Stepper, method: str, node: NodeId, argument: Any = None) -> list[Step]:
    allowed = {"crash": ("up", "paused"), "restart": ("down",), "resume": ("paused",)}
    _expect_status(stepper, node, *allowed.get(method, ("up",)))
    state = stepper.states[node]
    if method == "fire":
        timers = {timer_argument(name): name for name in state.timers}
        if argument not in timers:
            pending = ", ".join(timers) or "none"
            raise DebuggerError(f"{node} has no timer {argument!r} at this step; pending timers: {pending}")
        return [stepper.take("timer", node, timers[argument])]
    if method == "invoke" and state.next_call is None:
        raise DebuggerError(
            f"{node} cannot invoke an operation: its previous one has not completed, or it has none left; "
            "options() lists the possible actions"
        )
    if method == "crash" and argument not in (None, *get_args(Damage)):
        raise DebuggerError(f"disk={argument!r} is not valid; use one of {', '.join(get_args(Damage))}")
    if method == "restart":  # a FIFO link loses the messages sent to the node while it was down
        lost = [n for n, sent in stepper.in_flight.items() if sent.peer == node and stepper.system.fifo]
        return [*(stepper.take("drop", data=number) for number in lost), stepper.take("start", node)]
    return [stepper.take(cast(Kind, method), node, argument)]


def _expect_status(stepper: Stepper, node: NodeId, *allowed: str) -> None:
    if node not in stepper.states:
        raise DebuggerError(f"there is no node {node!r}; the nodes are {', '.join(stepper.states)}")
    status = stepper.states[node].status
    if status not in allowed:
        advice = {"down": "; restart it first", "paused": "; resume it first"}.get(status, "")
        raise DebuggerError(f"{node} is {status} at this step{advice * ('up' in allowed)}")
