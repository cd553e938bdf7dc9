"""Group a trace's events into steps. Reports, the debugger and oral sheets all start from this grouping.

Here, a fault or the loss of a message in flight (a "drop") also counts as a step. ``labkit.nodes.trace``
lists the fields of each kind of event.
"""

from dataclasses import dataclass, field

from labkit.nodes.message import NodeId
from labkit.nodes.trace import FAULTS, HANDLERS, Event, Trace


@dataclass(slots=True)
class TraceStep:
    """An `event`, and the `effects` that follow from it, in order. `rows` has all their trace indexes.

    The effects include a crash inside the handler, and the messages that are lost at the same instant.
    """

    event: Event
    rows: list[int]
    effects: list[Event] = field(default_factory=list)

    @property
    def row(self) -> int:
        """The event's index in the trace."""
        return self.rows[0]

    @property
    def runs_handler(self) -> bool:
        """Whether the step is a handler call."""
        return self.event.kind in HANDLERS

    @property
    def cut(self) -> int | None:
        """If the node crashed inside the handler, the number of effects that took place: the crash's id."""
        return next((effect.id for effect in self.effects if effect.kind == "crash"), None)


def steps_in(trace: Trace) -> list[TraceStep]:
    """Return the steps of `trace`. Each event belongs to exactly one of them."""
    steps: list[TraceStep] = []
    latest_step_of: dict[NodeId, TraceStep] = {}  # a real cluster interleaves the events of its nodes
    for row, event in enumerate(trace):
        if event.kind == "drop":
            owner = steps[-1] if steps and _is_lost_in(steps[-1], event) else None
        elif _begins_step(event):
            owner = None
        else:
            owner = latest_step_of.get(event.node)

        if owner:
            owner.effects.append(event)
            owner.rows.append(row)
            continue
        steps.append(TraceStep(event, [row]))
        if event.kind != "drop":
            latest_step_of[event.node] = steps[-1]
    return steps


def _begins_step(event: Event) -> bool:
    if event.kind == "crash":
        return bool(event.data != "within")  # a crash within a handler belongs to that handler's step
    return event.kind in HANDLERS or event.kind in FAULTS


def _is_lost_in(step: TraceStep, drop: Event) -> bool:
    """Whether `step` has just sent the lost message, or has just crashed one end of its link."""
    last = step.effects[-1] if step.effects else step.event
    sender = drop.peer
    recipient = drop.node
    if last.kind == "send" and last.node == sender and last.id == drop.id:
        return True
    crashes = step.event.kind == "crash" or step.cut is not None
    is_on_link = step.event.node in (recipient, sender)
    return crashes and is_on_link and step.event.time_us == drop.time_us
