"""Build a schedule of a protocol model step by step, as a branch in the debugger.

The student chooses each step, to solve a puzzle. To *fire* an event is to run a handler that needs no
message, such as a timeout.
"""

from typing import Any

from labkit.course.study.practice_model import RESTART, ProtocolModel
from labkit.debugger.branching import Action
from labkit.debugger.recording import record
from labkit.debugger.session import Session
from labkit.debugger.steps import Step
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.support.state.text import text

Move = tuple[Any, ...]
"""One step: ("fire", node, event), ("deliver", message number) or ("drop", message number)."""


class Schedule:
    """The steps taken so far, from the model's initial state."""

    def __init__(self, model: ProtocolModel) -> None:
        self.model = model
        self.moves: list[Move] = []
        # The debugger's session executes and records the steps. Its position is the current step's index.
        self._session = Session(record(model.experiment().world()))
        self._start = self._session.position

    def take(self, method: str, *arguments: Any) -> None:
        """Take one step. If it is not possible, raise ValueError and change nothing."""
        move = (method, *arguments)
        if move not in list(self.options()):  # a list, since a mistaken argument may be unhashable
            raise ValueError("that step is not possible now")
        self._session.act(Action(method, arguments))
        self.moves.append(move)

    def undo(self) -> None:
        """Take back the latest step."""
        if not self.moves:
            raise ValueError("there is no step to undo")
        self.moves.pop()
        self._session.position -= 1

    @property
    def states(self) -> dict[NodeId, dict[str, Any]]:
        """Each node's variables."""
        return {node_id: self._session.state(node_id) for node_id in self.model.roles}

    @property
    def violated(self) -> list[str]:
        """The names of the properties that are false now."""
        return self.model.violated(self.states)

    @property
    def messages(self) -> list[Event]:
        """The ``send`` event of every message so far."""
        sends: list[Event] = []
        for step in self._steps():
            sends += step.sent
        return sends

    def options(self) -> dict[Move, str]:
        """Return the possible steps, each with the node or message that it concerns.

        A delivered message can be delivered again, as a duplicate. A dropped one is gone.
        """
        subjects: dict[Move, str] = {}
        for action in self._session.options():
            if action.method == "fire":
                node = action.arguments[0]
                subjects[("fire", *action.arguments)] = node

        for sent in self.messages:
            deliver = ("deliver", sent.id)
            drop = ("drop", sent.id)
            if drop in self.moves:
                continue
            subject = f"#{sent.id} {sent.node} → {sent.peer}: {sent.data}"
            subjects[deliver] = subject
            if deliver not in self.moves:
                subjects[drop] = subject
        return subjects

    def lines(self) -> list[str]:
        """Describe each step and its effects in a numbered line."""
        lines = []
        for index, step in enumerate(self._steps()):
            is_repeated = self.moves[index] in self.moves[:index]
            description = _describe(step, is_repeated=is_repeated)
            lines.append(f"{index + 1}. {description}")
        return lines

    def _steps(self) -> list[Step]:
        return self._session.timeline.steps[self._start + 1 : self._session.position + 1]


def _describe(step: Step, *, is_repeated: bool) -> str:
    event = step.event
    if event.kind == "drop":
        return f"{event.data} from {event.peer} to {event.node} is lost."

    if event.kind == "deliver":
        title = f"{event.node} receives {event.data} from {event.peer}"
        if is_repeated:
            title += " again"
    elif event.data == RESTART:
        title = f"{event.node} crashes and restarts"
    else:
        title = f"{event.node} runs {event.data}"

    effects = "; ".join(_describe_changes(step) + _describe_sends(step)) or "no effect"
    return f"{title}: {effects}."


def _describe_changes(step: Step) -> list[str]:
    before = step.before.attributes or {}
    after = step.after.attributes or {}
    return [f"{name} = {text(value)}" for name, value in after.items() if value != before[name]]


def _describe_sends(step: Step) -> list[str]:
    """Describe each distinct message that the step sends, with all of its receivers."""
    receivers: dict[str, list[str]] = {}
    for sent in step.sent:
        receivers.setdefault(str(sent.data), []).append(sent.peer or "")
    return [f"sends {packet} to {', '.join(ids)}" for packet, ids in receivers.items()]
