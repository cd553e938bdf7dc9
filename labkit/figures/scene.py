"""The data model of a space-time diagram: events (moments), messages (arrows) and faults (spans).

Handlers are atomic, so an event and its effects form one ``Moment``. Moments from a trace have times in
milliseconds; those from a counterexample have only step numbers. The static image, the text form and the
interactive view are all rendered from the ``Scene`` alone.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from labkit.nodes.plain import counted

Change = tuple[str, str, str]
"""A change to a node's state, formatted for display: (variable name, old value, new value)."""


@dataclass(slots=True)
class Moment:
    """An event and its effects at `node` (an index into ``Scene.nodes``, or -1 for the network).

    ``marks`` contains one letter for each marker to draw at the event:

    - Failures: C crash, R restart, E error, V invariant violation.
    - Client operations: i invoked, o succeeded, x failed, u unknown outcome.
    - Others: s disk write, d state change, t timer, f fact recorded for invariants, p printed output, n note.

    ``label`` names the event in a diagram of steps, unless an arrow already does. ``note`` is the author's
    own text for the event. ``sent`` has the labels of the messages that are not drawn as arrows.
    """

    at: float
    node: int
    kind: str
    text: str
    marks: str = ""
    changes: list[Change] = field(default_factory=list)
    effects: list[str] = field(default_factory=list)
    label: str = ""
    note: str = ""
    sent: list[Change] = field(default_factory=list)


class Arrow(NamedTuple):
    """A message.

    ``start`` and ``end`` are the indexes of its send and delivery events in ``Scene.moments``. An index is -1
    if the scene has no such event.

    ``fate`` is "arrived", "again" (a duplicate arrived), "lost" or "open" (still in flight).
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


class Span(NamedTuple):
    """An interval in which a node is "down" or "paused" or "leads", or links are "cut" (node -1)."""

    kind: str
    node: int
    start: float
    end: float
    text: str


@dataclass(slots=True)
class Scene:
    """The contents of a space-time diagram, in chronological order. ``spans`` holds only the faults."""

    title: str
    unit: str
    nodes: tuple[str, ...]
    moments: list[Moment] = field(default_factory=list)
    arrows: list[Arrow] = field(default_factory=list)
    spans: list[Span] = field(default_factory=list)
    leaders: list[Span] = field(default_factory=list)

    @property
    def ends(self) -> tuple[float, float]:
        """The scene's start and end times."""
        times = [moment.at for moment in self.moments] or [0.0]
        return min(times), max(*times, *(arrow.received for arrow in self.arrows), times[0])

    @property
    def types(self) -> list[str]:
        """The message types, in order of first use."""
        return list(dict.fromkeys(arrow.type for arrow in self.arrows))

    def summary(self) -> str:
        """Return a one-line summary: the numbers of nodes, messages and faults, and the duration."""
        first, last = self.ends
        lost = sum(arrow.fate == "lost" for arrow in self.arrows)
        crashes = sum("C" in moment.marks for moment in self.moments)
        steps, stretch = counted(len(self.moments), "step"), f"{first:.1f} to {last:.1f} ms"
        parts = [counted(len(self.nodes), "node"), counted(len(self.arrows), "message")]
        parts += [f"{lost} lost"] * (lost > 0) + [counted(crashes, "crash")] * (crashes > 0)
        return ", ".join([*parts, steps if self.unit == "step" else stretch])

    def between(self, first: int, last: int) -> Scene:
        """Return a scene of ``moments[first:last]``, the messages they send and the spans they overlap."""
        part = Scene(self.title, self.unit, self.nodes, self.moments[first:last])
        if not part.moments:
            return part
        opens, closes = part.moments[0].at, part.moments[-1].at
        part.arrows = [
            arrow._replace(start=arrow.start - first, end=arrow.end - first if arrow.end >= 0 else -1)
            for arrow in self.arrows
            if first <= arrow.start < last
        ]
        part.spans = [span for span in self.spans if span.end >= opens and span.start <= closes]
        part.leaders = [span for span in self.leaders if span.end >= opens and span.start <= closes]
        return part
