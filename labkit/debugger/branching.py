"""List and execute the debugger's what-if actions, such as dropping a message or crashing a node.

An action starts or extends a branch. A ``Timeline`` holds the steps so far, and a ``Stepper`` executes new
ones.

An event's ``node`` is where it happens, and its ``peer`` is the message's other end: the destination of a
"send", or the source of a "deliver" or "drop". Its ``id`` is the message's number.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple, cast, get_args

from labkit.debugger.stepper import Stepper
from labkit.debugger.steps import DebuggerError, NodeState, Step
from labkit.debugger.timeline import Timeline
from labkit.nodes.events import Kind
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.runs.disk import Damage
from labkit.support.state.text import brief, text

MAX_RUN_STEPS = 30_000
REQUIRED_STATUSES = {"crash": ("up", "paused"), "restart": ("down",), "resume": ("paused",)}
"""The statuses in which a node allows each action. For all other actions, it must be up."""
HOW_TO_BRING_UP = {"down": "restart it first", "paused": "resume it first"}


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
    return name if type(name) is str else text(name, limit=1_000)


def possible_actions(timeline: Timeline, index: int) -> Iterator[Action]:
    """Yield the what-if actions that are possible after the step at `index`."""
    has_failed = timeline.failed_at is not None and index >= timeline.failed_at
    if timeline.setup is None or has_failed:  # without a setup, the run is read-only
        return
    states = {node: timeline.state(node, index) for node in timeline.nodes}
    if any(state.status == "not started" for state in states.values()):
        return
    yield from _message_actions(timeline, index, states, is_fifo=timeline.setup.system.fifo)
    yield from _node_actions(states, timeline.setup.system.node_ids)
    if timeline.cuts(index):
        yield Action("heal", subject="cut links")


def _message_actions(
    timeline: Timeline, index: int, states: dict[NodeId, NodeState], *, is_fifo: bool
) -> Iterator[Action]:
    busy_links = set()
    for sent in timeline.in_flight(index):
        subject = _describe(sent)
        link = (sent.node, sent.peer)
        is_behind_another = is_fifo and link in busy_links
        if states[sent.peer or ""].status == "up" and not is_behind_another:
            yield Action("deliver", (sent.id,), subject)
        busy_links.add(link)
        yield Action("drop", (sent.id,), subject)

    # A message that was lost in the current step can be delivered after all.
    for event in timeline.steps[index].events:
        if event.kind == "drop" and states[event.node].status == "up" and not is_fifo:
            sent = timeline.sends[event.peer, event.id].event
            yield Action("deliver", (event.id,), f"{_describe(sent)} (lost)")


def _node_actions(states: dict[NodeId, NodeState], servers: tuple[NodeId, ...]) -> Iterator[Action]:
    for node, state in states.items():
        if state.status == "up":
            yield from _handler_actions(node, state)

    for server in servers:
        status = states[server].status
        if status == "paused":
            yield Action("resume", (server,), server)
        yield Action("restart" if status == "down" else "crash", (server,), server)


def _handler_actions(node: NodeId, state: NodeState) -> Iterator[Action]:
    """Yield the actions that fire a running node's timers, or invoke its next operation."""
    for name, due_us in state.timers.items():
        due = "" if due_us is None else f", due at {due_us / 1000:,.1f} ms"
        yield Action("fire", (node, timer_argument(name)), f"{node}'s timer {text(name)}{due}")

    if state.next_call:
        function, *values = state.next_call
        arguments = ", ".join(text(value, limit=40) for value in values if value is not None)
        yield Action("invoke", (node,), f"{node}: {function}({arguments})")


def _describe(sent: Event) -> str:
    return f"#{sent.id} {sent.node} → {sent.peer} {brief(sent.data)}"


def perform(stepper: Stepper, action: Action) -> list[Step]:
    """Execute `action`, and return the resulting steps.

    If the action is impossible, raise DebuggerError and leave `stepper` unchanged.
    """
    if stepper.runtime.violation:
        raise DebuggerError("the run has already violated an invariant here; go back a step, then branch")
    if action.method == "run":
        return _run(stepper, *action.arguments)
    if action.method in ("deliver", "drop"):
        return [_deliver_or_drop(stepper, action.method, *action.arguments)]
    if action.method == "heal":
        if not stepper.runtime.cut_links:
            raise DebuggerError("no link is cut at this step")
        return [stepper.take("net")]
    return _act_on_node(stepper, action.method, *action.arguments)


def _run(stepper: Stepper, count: int) -> list[Step]:
    if type(count) is not int or not 1 <= count <= MAX_RUN_STEPS:
        raise DebuggerError(f"cannot run {count!r} steps; pass a whole number from 1 to {MAX_RUN_STEPS:,}")

    steps: list[Step] = []
    while len(steps) < count and not stepper.runtime.violation:
        step = stepper.take_next()
        if step is None:
            break
        steps.append(step)
    if not steps:
        raise DebuggerError("nothing can happen: no running node has a pending message, timer or operation")
    return steps


def _deliver_or_drop(stepper: Stepper, kind: str, number: int) -> Step:
    sent = stepper.runtime.messages.get(number) if type(number) is int else None
    if sent is None:
        raise DebuggerError(f"no message #{number} has been sent yet; options() lists the messages in flight")
    if number not in stepper.runtime.in_flight and (kind == "drop" or stepper.setup.system.fifo):
        raise DebuggerError(f"message #{number} is no longer in flight; go back to a step at which it is")
    if kind == "drop":
        return stepper.take("drop", data=number)

    _expect_status(stepper, sent.peer or "", "up")
    if stepper.setup.system.fifo:
        _expect_oldest_on_link(stepper, sent)
    return stepper.take("deliver", data=number)


def _expect_oldest_on_link(stepper: Stepper, sent: Event) -> None:
    link = (sent.node, sent.peer)
    oldest = next(other for other in stepper.runtime.in_flight.values() if (other.node, other.peer) == link)
    if oldest.id != sent.id:
        raise DebuggerError(f"this link is FIFO: deliver or drop message #{oldest.id} first")


def _act_on_node(stepper: Stepper, method: str, node: NodeId, argument: Any = None) -> list[Step]:
    """Execute an action on `node`. `argument` is the timer for "fire", or the disk damage for "crash"."""
    _expect_status(stepper, node, *REQUIRED_STATUSES.get(method, ("up",)))
    if method == "fire":
        return [_fire(stepper, node, argument)]
    if method == "restart":
        return _restart(stepper, node)

    if method == "invoke" and stepper.states[node].next_call is None:
        raise DebuggerError(
            f"{node} cannot invoke an operation: its previous one has not completed, or it has none left; "
            "options() lists the possible actions"
        )
    if method == "crash" and argument not in (None, *get_args(Damage)):
        raise DebuggerError(f"disk={argument!r} is not valid; use one of {', '.join(get_args(Damage))}")

    return [stepper.take(cast(Kind, method), node, argument)]


def _fire(stepper: Stepper, node: NodeId, timer: str) -> Step:
    timers = {timer_argument(name): name for name in stepper.states[node].timers}
    if timer not in timers:
        pending = ", ".join(timers) or "none"
        raise DebuggerError(f"{node} has no timer {timer!r} at this step; pending timers: {pending}")
    return stepper.take("timer", node, timers[timer])


def _restart(stepper: Stepper, node: NodeId) -> list[Step]:
    steps = []
    if stepper.setup.system.fifo:  # a FIFO link loses the messages sent to the node while it was down
        lost = [number for number, sent in stepper.runtime.in_flight.items() if sent.peer == node]
        for number in lost:
            steps.append(stepper.take("drop", data=number))
    steps.append(stepper.take("start", node))
    return steps


def _expect_status(stepper: Stepper, node: NodeId, *allowed: str) -> None:
    if node not in stepper.states:
        raise DebuggerError(f"there is no node {node!r}; the nodes are {', '.join(stepper.states)}")
    status = stepper.states[node].status
    if status not in allowed:
        message = f"{node} is {status} at this step"
        if "up" in allowed and status in HOW_TO_BRING_UP:
            message += f"; {HOW_TO_BRING_UP[status]}"
        raise DebuggerError(message)
