"""``ScheduleStep``: a step in the form in which a replay can repeat it.

>>> print(ScheduleStep("timer", "n1", data="election", cut=1))
n1's timer 'election' fires, crashes after 1 effect and restarts
"""

from dataclasses import dataclass
from typing import Any

from labkit.nodes.events import Kind
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import words
from labkit.nodes.text import wording
from labkit.nodes.text.wording import Wording
from labkit.nodes.trace import Event
from labkit.support.interpreter.fast_init import fast_init
from labkit.support.state.text import MESSAGE_MAX, brief, short_form_of
from labkit.support.state.text import cut as truncate

ARGUMENT_MAX = 100
INPUT = Wording(
    message=brief, value=lambda value: truncate(short_form_of(value) or words(value), ARGUMENT_MAX)
)
"""Formats a step's input: its message, timer or operation."""


@fast_init
@dataclass(frozen=True, slots=True)
class ScheduleStep:
    """One handler call at `node`.

    If `cut` is set, the node crashes after the handler's first `cut` effects, such as sends and saves.
    """

    kind: Kind
    node: NodeId
    source: NodeId | None = None
    data: Any = None
    """The message, the timer's name, or the operation's (function, key, value).

    For a first start, the (name, value) pairs in the node's storage. For a restart, None.
    """
    cut: int | None = None

    def __str__(self) -> str:
        return self.text()

    def text(self, *, is_timed: bool = False, message: str = "") -> str:
        """Describe the step. Unless the run has a clock (`is_timed`), a crashed node restarts at once.

        `message` replaces the text of a delivered message.
        """
        if self.kind == "start":
            text = self._start_text(is_timed)
        elif self.kind == "deliver":
            text = wording.delivery(self.source, self.node, message or brief(self.data))
        elif self.kind == "invoke":
            text = f"{self.node} {INPUT.call(self.data)}"
        else:
            text = self.sentence
        if self.cut is None:
            return text
        text += f", {wording.crashes_after(self.cut)}"
        return text if is_timed else f"{text} and restarts"

    @property
    def sentence(self) -> str:
        """The description of a delivery, a timeout or an invocation in a whole sentence."""
        event = Event(time_us=None, kind=self.kind, node=self.node, peer=self.source, data=self.data)
        return INPUT.sentence(event)

    @property
    def message(self) -> Any:
        """The delivered message, or None."""
        return self.data if self.kind == "deliver" else None

    @property
    def is_first_start(self) -> bool:
        """Whether the step boots a node for the first time."""
        return self.kind == "start" and self.data is not None

    @property
    def stored_values(self) -> list[str]:
        """The values in a node's storage when a unit test starts it."""
        if self.kind != "start" or not self.data:
            return []
        return [f"{name} = {brief(value, MESSAGE_MAX)}" for name, value in self.data]

    def _start_text(self, is_timed: bool) -> str:
        if self.is_first_start:
            return wording.starts(self.node, self.stored_values)
        return f"{self.node} restarts" if is_timed else f"{self.node} {wording.CRASHES_AND_RESTARTS}"
