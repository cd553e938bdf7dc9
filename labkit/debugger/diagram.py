"""The space-time diagram of the steps around the debugger's position, one column per step."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from labkit.debugger.steps import Step
from labkit.debugger.timeline import Timeline
from labkit.figures.picture import TOP, WIDTH, Picture
from labkit.figures.scene import Arrow, Moment, Scene, Span
from labkit.figures.svg import rect, text_at
from labkit.figures.theme import HIGHLIGHT
from labkit.nodes.formatting import brief
from labkit.nodes.trace import Event

COLUMNS, MAX_LANES = 12, 9
EVENT_MARKS = {"timer": "t", "invoke": "i", "crash": "C", "save": "s", "error": "E"}
EVENT_MARKS |= {"ok": "o", "fail": "x", "info": "u"}


class Diagram(Picture):
    """A diagram that highlights the step at `position`. ``window`` holds the indexes of the steps drawn."""

    def __init__(self, timeline: Timeline, position: int) -> None:
        first = max(0, min(position - COLUMNS // 2, len(timeline.steps) - COLUMNS))
        self.window = range(first, min(first + COLUMNS, len(timeline.steps)))
        self._steps, self._position = timeline.steps, position
        scene = _scene(timeline, self.window)
        super().__init__(scene, scene)

    def columns(self) -> list[tuple[int, float, float]]:
        """Return (step index, left edge, width) per column, measured in fractions of the diagram's width."""
        width = (self._x(1) - self._x(0)) / WIDTH
        return [(index, self._x(index - 0.5) / WIDTH, width) for index in self.window]

    def _axis(self) -> list[str]:
        left, width = self._x(self._position - 0.5), self._x(1) - self._x(0)
        band = rect(left, TOP - 4, width, self.bottom - TOP + 22, HIGHLIGHT)
        labels = [
            text_at(self._x(i), self.bottom + 13, str(self._steps[i].number), "middle") for i in self.window
        ]
        return [band, text_at(8, self.bottom + 13, "step"), *labels]


def _scene(timeline: Timeline, window: range) -> Scene:
    steps = timeline.steps[window.start : window.stop]
    nodes = tuple(timeline.nodes_near(steps, MAX_LANES))
    lanes = {id: lane for lane, id in enumerate(nodes)}
    scene = Scene(f"Steps {steps[0].number} to {steps[-1].number}", "step", nodes or timeline.nodes[:1])
    for index, step in zip(window, steps, strict=True):
        lane = -1 if step.event.kind == "drop" else lanes.get(step.node, -1)
        marks = _marks(step) + "V" * (index == timeline.failed_at)
        scene.moments.append(Moment(index, lane, step.event.kind, "", marks))
    scene.arrows += _arrows(timeline, window, lanes)
    scene.spans += _spans(timeline, window, lanes)
    scene.leaders += _leaders(timeline, window, lanes)
    return scene


def _marks(step: Step) -> str:
    marks = "".join(EVENT_MARKS.get(event.kind, "") for event in step.events)
    if step.event.kind == "start":
        return marks + "R" * (step.event.id > 1)
    return marks + "d" * bool(step.changes)


def _arrows(timeline: Timeline, window: range, lanes: dict[str, int]) -> Iterator[Arrow]:
    def arrow(source: str | None, to: str | None, event: Event, sent: float, end: float, fate: str) -> Arrow:
        ends = lanes.get(source or "", 0), lanes.get(to or "", 0)
        return Arrow(-1, -1, *ends, sent, end, type(event.data).__name__, brief(event.data), fate)

    for index in window:
        for event in timeline.steps[index].events:
            if event.kind in ("deliver", "drop"):
                sent = timeline.sends.get((event.peer, event.id), (index - 0.5,))[0]
                fate = "arrived" if event.kind == "deliver" else "lost"
                yield arrow(event.peer, event.node, event, max(sent, window.start - 0.6), index, fate)
            elif event.kind == "send":
                arrivals = timeline.arrivals.get((event.node, event.id))
                if not arrivals or arrivals[0][0] >= window.stop:
                    yield arrow(event.node, event.peer, event, index, index, "open")


def _spans(timeline: Timeline, window: range, lanes: dict[str, int]) -> Iterator[Span]:
    for id, lane in lanes.items():
        statuses = _stretches(window, [timeline.state(id, index).status for index in window])
        yield from (Span(kind, lane, a, b, "") for kind, a, b in statuses if kind in ("down", "paused"))
    for label, start, end in _stretches(
        window, ["links are cut" * bool(timeline.cuts(index)) for index in window]
    ):
        if label:
            yield Span("cut", -1, start, end, label)


def _leaders(timeline: Timeline, window: range, lanes: dict[str, int]) -> Iterator[Span]:
    for id, lane in lanes.items():
        labels = [f"{id} leads" if timeline.state(id, index).leads else "" for index in window]
        yield from (Span("leads", lane, a, b, label) for label, a, b in _stretches(window, labels) if label)


def _stretches(window: range, values: list[str]) -> Iterator[tuple[str, float, float]]:
    """Yield (value, start, end) for each run of equal values. `values` has one for each step in `window`."""
    start = window.start
    for value, group in groupby(values):
        end = start + len(list(group))
        yield value, start - 0.5 * (start == window.start), min(end, window.stop - 0.6)
        start = end
