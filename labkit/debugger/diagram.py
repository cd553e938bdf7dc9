"""The space-time diagram of the steps around the debugger's position.

Each step has a column, and each node has a horizontal *lane*. The *window* is the range of steps that are
drawn. Horizontal positions are step indexes, and may lie between two columns.

This module builds a ``Scene``: a ``SceneEvent`` for each step, an ``Arrow`` for each message, and a ``Span``
for each outage or period as leader. The base class ``MessageDiagram`` draws it as SVG.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby

from labkit.debugger.steps import Step
from labkit.debugger.timeline import Timeline
from labkit.figures.diagrams.message_diagram import NOTE_MARGIN, Frame, MessageDiagram
from labkit.figures.diagrams.picture_geometry import WIDTH
from labkit.figures.diagrams.reading import CAPTION_MAX, operation_caption
from labkit.figures.diagrams.scene import NO_MOMENT, Arrow, Scene, SceneEvent, Span, arrow_type, label_of
from labkit.figures.svg import rect
from labkit.figures.theme import HIGHLIGHT
from labkit.nodes.message import NodeId
from labkit.nodes.trace import ENDS, Event
from labkit.support.state.text import brief

TOP = 70
HEADROOM = 42
"""The y coordinate of the first lane, and the room for labels above it, in pixels."""
COLUMNS = 12
MAX_LANES = 9
EVENT_MARKS = {"timer": "t", "crash": "C", "save": "s", "error": "E"}
"""The code of the marker that is drawn for each kind of event."""
NO_LANE = -1
HALF_COLUMN = 0.5
EDGE_OFFSET = 0.6
"""Arrows and spans are clipped this far before the window's ``start`` and ``stop``."""


class Diagram(MessageDiagram):
    """A diagram that highlights the step at `position`. ``window`` holds the indexes of the steps drawn."""

    def __init__(self, timeline: Timeline, position: int) -> None:
        first = max(0, min(position - COLUMNS // 2, len(timeline.steps) - COLUMNS))
        self.window = range(first, min(first + COLUMNS, len(timeline.steps)))
        self._position = position
        scene = _scene(timeline, self.window)
        # The columns and the axis stay in place from one step to the next, whatever arrows the window has.
        edges = self.window.start - HALF_COLUMN, self.window.stop - HALF_COLUMN
        frame = Frame.of(scene)._replace(width=WIDTH, top=TOP, headroom=HEADROOM, columns=edges)
        super().__init__(scene, frame)
        self.bottom = max(self.bottom, round(self._last_lane) + NOTE_MARGIN + 4)

    def columns(self) -> list[tuple[int, float, float]]:
        """Return (step index, left edge, width) per column, measured in fractions of the diagram's width."""
        return [(index, self._left_of(index) / WIDTH, self._column_width / WIDTH) for index in self.window]

    def parts(self) -> list[str]:
        """Put a band behind the current step and its number."""
        top = TOP - HEADROOM
        band = rect(self._left_of(self._position), top, self._column_width, self.bottom + 20 - top, HIGHLIGHT)
        parts = super().parts()
        parts.insert(len(self.geometry.bands), band)  # in front of the shadings of cut links
        return parts

    def _left_of(self, index: int) -> float:
        return self._x(index - HALF_COLUMN)

    @property
    def _column_width(self) -> float:
        return self._left_of(self.window.start + 1) - self._left_of(self.window.start)


def _scene(timeline: Timeline, window: range) -> Scene:
    steps = timeline.steps[window.start : window.stop]
    nodes = tuple(nodes_near(timeline, steps, MAX_LANES))
    lanes = {node: lane for lane, node in enumerate(nodes)}
    scene = Scene(f"Steps {steps[0].number} to {steps[-1].number}", "step", nodes or timeline.nodes[:1])
    for index, step in zip(window, steps, strict=True):
        lane = NO_LANE if step.event.kind == "drop" else lanes.get(step.node, NO_LANE)
        marks = _marks(step)
        if index == timeline.failed_at:
            marks += "V"  # a violation
        operations = (event for event in step.events if event.kind in ("invoke", *ENDS))
        caption = (
            "\n".join(operation_caption(event, brief) for event in operations) if lane != NO_LANE else ""
        )
        scene.moments.append(SceneEvent(index, lane, step.event.kind, text="", marks=marks, caption=caption))
        scene.ticks.append((index, str(step.number)))
    scene.axis_caption = "step"
    scene.arrows += _arrows(timeline, window, lanes)
    scene.spans += _spans(timeline, window, lanes)
    scene.leaders += _leaders(timeline, window, lanes)
    return scene


def _marks(step: Step) -> str:
    marks = "".join(EVENT_MARKS.get(event.kind, "") for event in step.events)
    if step.event.kind == "start":
        if step.is_restart:
            marks += "R"
    elif step.changes:
        marks += "d"  # a change of state
    return marks


def _arrows(timeline: Timeline, window: range, lanes: dict[str, int]) -> Iterator[Arrow]:
    """Yield an arrow per message that arrives or is lost in the window, or is sent and stays in flight."""

    def arrow(source: str | None, to: str | None, event: Event, sent: float, end: float, fate: str) -> Arrow:
        text = brief(event.data)
        return Arrow(
            start=NO_MOMENT if sent < window.start else int(sent) - window.start,
            end=NO_MOMENT,
            source=lanes.get(source or "", 0),
            destination=lanes.get(to or "", 0),
            sent=sent,
            received=end,
            type=arrow_type(event.data),
            text=text,
            label=label_of(event.data) or (text if len(text) <= CAPTION_MAX else ""),
            fate=fate,
        )

    for index in window:
        for event in timeline.steps[index].events:
            if event.kind in ("deliver", "drop"):
                send = timeline.sends.get((event.peer, event.id))
                sent = send.step_index if send else index - HALF_COLUMN
                fate = "arrived" if event.kind == "deliver" else "lost"
                clipped_start = max(sent, window.start - EDGE_OFFSET)
                end = index + HALF_COLUMN if sent == index else index  # it is lost as soon as it is sent
                yield arrow(event.peer, event.node, event, sent=clipped_start, end=end, fate=fate)
            elif event.kind == "send":
                arrivals = timeline.arrivals.get((event.node, event.id))
                if not arrivals or arrivals[0].step_index >= window.stop:
                    yield arrow(
                        event.node, event.peer, event, sent=index, end=index + HALF_COLUMN, fate="open"
                    )


def _spans(timeline: Timeline, window: range, lanes: dict[str, int]) -> Iterator[Span]:
    """Yield the intervals in which a node is down or paused, or links are cut."""
    for node, lane in lanes.items():
        statuses = [timeline.state(node, index).status for index in window]
        for status, start, end in _stretches(window, statuses):
            if status in ("down", "paused"):
                yield Span(status, lane, start, end, text="")

    labels = ["links are cut" if timeline.cuts(index) else "" for index in window]
    for label, start, end in _stretches(window, labels):
        if label:
            yield Span("cut", NO_LANE, start, end, label)


def _leaders(timeline: Timeline, window: range, lanes: dict[str, int]) -> Iterator[Span]:
    for node, lane in lanes.items():
        labels = [f"{node} leads" if timeline.state(node, index).leads else "" for index in window]
        for label, start, end in _stretches(window, labels):
            if label:
                yield Span("leads", lane, start, end, label)


def _stretches(window: range, values: list[str]) -> Iterator[tuple[str, float, float]]:
    """Yield (value, start, end) for each run of equal values. `values` has one for each step in `window`."""
    start = window.start
    for value, group in groupby(values):
        end = start + len(list(group))
        overhang = HALF_COLUMN if start == window.start else 0.0
        yield value, start - overhang, min(end, window.stop - EDGE_OFFSET)
        start = end


def nodes_near(timeline: Timeline, steps: Iterable[Step], limit: int) -> list[NodeId]:
    """Choose the nodes to display for `steps`.

    If the run has at most `limit` nodes, choose them all. Otherwise, choose the nodes involved in
    `steps`. If the run has at most `limit` servers, every server is included.
    """
    if len(timeline.nodes) <= limit:
        return list(timeline.nodes)

    shown: set[NodeId | None] = set()
    for step in steps:
        for event in step.events:
            shown.update((event.node, event.peer))
    if timeline.setup and len(timeline.servers) <= limit:
        shown.update(timeline.servers)
    return [node for node in timeline.nodes if node in shown]
