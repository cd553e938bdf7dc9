"""The data model of a space-time diagram: events, messages (arrows) and faults (spans).

In a scene of a trace, times are in milliseconds; in a scene of a counterexample, they are step numbers. The
static image, the text form and the interactive view are all rendered from the ``Scene`` alone.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.message_labels import message_label

Change = tuple[str, str, str]
"""A change to a node's state, formatted for display: (variable name, old value, new value)."""
Labels = Mapping[str, str | Callable[[Any], str]]
"""Labels by message type: a format string, such as "vote {0.term}", or a function of the message."""
NETWORK = -1
"""The node index of an event or a fault that belongs to no node."""
NO_MOMENT = -1
"""The moment index of a send or a delivery that is not in the scene."""
TEXT_MAX = 400
"""The maximum length of a message's or a value's text in a scene."""


class MarkerCode:
    """The letter for each kind of marker at an event. The JavaScript view uses the same letters."""

    CRASH = "C"
    RESTART = "R"
    ERROR = "E"
    VIOLATION = "V"  # of an invariant

    # Client operations.
    INVOKED = "i"
    SUCCEEDED = "o"
    FAILED = "x"
    OUTCOME_UNKNOWN = "u"

    DISK_WRITE = "s"
    STATE_CHANGE = "d"
    TIMER = "t"
    FACT = "f"  # the node recorded a fact for the invariants to check
    PRINT = "p"
    NOTE = "n"
    CONFLICT = "k"  # only in a tour: one of several events that cannot all be right
    GAP = "g"  # only in a message diagram: see gaps.py


@dataclass(slots=True)
class SceneEvent:
    """An event, such as a delivery, together with the effects of its handler."""

    at: float  # the time, in ``Scene.unit``
    node: int  # an index into ``Scene.nodes``, or NETWORK
    kind: str  # such as "deliver", "timer" or "crash"
    text: str  # a sentence that describes the event
    marks: str = ""  # a ``MarkerCode`` for each marker: "ts" is a timer and a disk write
    changes: list[Change] = field(default_factory=list)
    effects: list[str] = field(default_factory=list)  # descriptions of the other effects
    label: str = ""  # names the event in a diagram of steps, unless an arrow already does
    note: str = ""  # the text that a lab's author has attached to the event
    sent: list[Change] = field(default_factory=list)  # messages without an arrow, as ("→", "", text)
    caption: str = ""  # a message diagram writes this beside an event without a note: a call or a result
    gap: str = ""  # and this beside an event that follows messages which it leaves out


class Arrow(NamedTuple):
    """A message.

    ``start`` and ``end`` are the indexes of its send and delivery events in ``Scene.moments``, or NO_MOMENT.
    ``source`` and ``destination`` are indexes into ``Scene.nodes``. ``sent`` and ``received`` are times.

    ``fate`` is "arrived", "again" (a duplicate arrived), "lost" or "open" (still in flight).
    ``in_columns`` changes "open" to "unknown" if the sender or the receiver has been down since the send.
    """

    start: int
    end: int
    source: int
    destination: int
    sent: float
    received: float
    type: str
    text: str
    fate: str
    label: str = ""  # a message diagram writes this on the arrow, or else its type
    is_selected: bool = True  # whether a message diagram draws it
    repeats: int = 1  # the number of messages that it stands for


def label_of(message: object, overrides: Labels | None = None) -> str:
    """Return the label that `overrides` or the class's own ``__label__`` gives a message, or else ""."""
    return message_label(message, (overrides or {}).get(arrow_type(message)))


def arrow_type(message: object) -> str:
    """Return the ``Arrow.type`` of something that a node sent."""
    return type(message).__name__ if is_message(message) else "message"


class Span(NamedTuple):
    """An interval in which a node is "down", "paused", "leads" or "waits", or links are "cut" (node NETWORK).

    Several events may have the same time, so ``extent`` gives the ends as indexes into ``Scene.moments``, if
    they are known. The index 2.5 is between the moments 2 and 3.
    """

    kind: str
    node: int
    start: float
    end: float
    text: str
    extent: tuple[float, float] | None = None
    links: tuple[tuple[str, str], ...] = ()  # the (source, destination) of each link that is cut


class Omitted(NamedTuple):
    """The parts of a run that a message diagram leaves out.

    >>> print(Omitted(messages=3, events=1, nodes=("n4",)))
    Not shown: 3 messages, 1 other event, node n4.
    """

    messages: int = 0
    events: int = 0
    nodes: tuple[str, ...] = ()
    steps: int = 0  # of a counterexample

    def __str__(self) -> str:
        counts = (self.steps, "step"), (self.messages, "message"), (self.events, "other event")
        parts = [counted(count, noun) for count, noun in counts if count]
        if self.nodes:
            parts.append(f"node {self.nodes[0]}" if len(self.nodes) == 1 else f"{len(self.nodes)} nodes")
        return f"Not shown: {', '.join(parts)}." if parts else ""


@dataclass(slots=True)
class Scene:
    """The contents of a space-time diagram, in chronological order.

    ``unit`` is the unit of all its times: "ms", "step" or, in a result of ``in_columns``, "hop".
    """

    title: str
    unit: str
    nodes: tuple[str, ...]
    moments: list[SceneEvent] = field(default_factory=list)
    arrows: list[Arrow] = field(default_factory=list)
    spans: list[Span] = field(default_factory=list)  # the faults: "down", "paused" and "cut"
    leaders: list[Span] = field(default_factory=list)  # the spans of kind "leads"
    # An excerpt's steps are drawn at the times 1, 2, 3 and so on. This maps those times to their numbers.
    step_numbers: dict[float, int] = field(default_factory=dict)
    timers: list[Span] = field(default_factory=list)  # the spans of kind "waits", which end in a timeout
    omitted: Omitted = field(default_factory=Omitted)
    faults_end: float = 0  # when the last fault ends. One that silences the nodes outlasts their last event.

    # Only ``in_columns`` sets these.
    ticks: list[tuple[float, str]] = field(default_factory=list)  # (column, its true time or step)
    axis_caption: str = "time"
    last_sends: dict[int, str] = field(default_factory=dict)  # of folds, by index in `arrows`: "400 ms"

    @property
    def ends(self) -> tuple[float, float]:
        """The scene's start and end times."""
        times = [moment.at for moment in self.moments] or [0.0]
        arrivals = [arrow.received for arrow in self.arrows]
        return min(times), max([*times, *arrivals, self.faults_end])

    @property
    def types(self) -> list[str]:
        """The message types, in order of first use."""
        return list(dict.fromkeys(arrow.type for arrow in self.arrows))

    def summary(self) -> str:
        """Return a one-line summary: the numbers of nodes, messages and faults, and the duration."""
        parts = [counted(len(self.nodes), "node"), counted(len(self.arrows), "message")]
        if lost := sum(arrow.fate == "lost" for arrow in self.arrows):
            parts.append(f"{lost} lost")
        if crashes := sum(MarkerCode.CRASH in moment.marks for moment in self.moments):
            parts.append(counted(crashes, "crash"))

        if self.unit == "step":
            parts.append(counted(len(self.moments), "step"))
        elif self.unit == "ms":
            first, last = self.ends
            parts.append(f"{first:.1f} to {last:.1f} ms")
        return ", ".join(parts)

    def between(self, first: int, last: int) -> Scene:
        """Return a scene of ``moments[first:last]``, the messages they send and the spans they overlap.

        A message that is delivered later has an ``end`` beyond the new scene's moments, instead of NO_MOMENT.
        """
        part = Scene(self.title, self.unit, self.nodes, self.moments[first:last])
        if not part.moments:
            return part

        for arrow in self.arrows:
            if first <= arrow.start < last:
                end = arrow.end - first if arrow.end >= 0 else NO_MOMENT
                part.arrows.append(arrow._replace(start=arrow.start - first, end=end))

        start_time = part.moments[0].at
        end_time = part.moments[-1].at
        part.spans = _overlapping(self.spans, start_time, end_time)
        part.leaders = _overlapping(self.leaders, start_time, end_time)
        return part


def _overlapping(spans: list[Span], start: float, end: float) -> list[Span]:
    return [span._replace(extent=None) for span in spans if span.end >= start and span.start <= end]
