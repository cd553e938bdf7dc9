"""Space-time diagrams: nodes are horizontal lines, time runs to the right, and messages are arrows.

The layout is based on figure 1 of Lamport, "Time, clocks, and the ordering of events" (1978). A lost message
ends in a cross, a crash is a gap in the node's line, a pause is dotted, and a partition is a grey band. An
arrow's colour identifies the sender. A node's line is tinted while it leads.

``scene_of`` first reduces the run to a ``Scene``. A short run opens as a ``MessageDiagram``, with the
interactive player folded below it. A long run opens in the player, where dashes identify a message's type.
"""

from collections.abc import Sequence
from typing import Any

from labkit.figures.assets import DIAGRAM_SCRIPTS, image, themed_image
from labkit.figures.diagrams.axis import Axis
from labkit.figures.diagrams.columns import check_lanes, in_columns, is_short
from labkit.figures.diagrams.labels import notes_of
from labkit.figures.diagrams.lanes import as_text
from labkit.figures.diagrams.message_diagram import MessageDiagram
from labkit.figures.diagrams.picture import ScenePicture
from labkit.figures.diagrams.reading import Notes, Selection, scene_of
from labkit.figures.diagrams.scene import Arrow, Labels, MarkerCode, Scene, SceneEvent, Span
from labkit.figures.diagrams.step_labels import step_labels
from labkit.figures.display import Figure, nothing_yet
from labkit.figures.theme import message_lines, node_colours
from labkit.nodes.trace import Trace

ARROWS_MAX = 400
"""If a run contains more than ARROWS_MAX messages, the static image shows only part of the run.

That part has about ARROWS_MAX events. The same limit on events applies to compressing the interactive axis.
"""
FOLDED_MAX = 2_000
"""A run of more messages than this counts as long, without a search for repeats."""
EVENTS_AFTER_VIOLATION = 9
"""The static image of a long run includes this many events after a violation."""


class SpaceTime(Figure):
    """A space-time diagram of one run. ``str()`` returns its text form.

    `nothing` is a message to show instead of the diagram, if an unwritten exercise stopped the run.
    """

    scripts = DIAGRAM_SCRIPTS

    def __init__(
        self, scene: Scene, nothing: str = "", *, nodes: Sequence[str] | None = None, to_scale: bool = False
    ) -> None:
        self.scene = scene
        self.title = scene.title
        self.nothing = nothing
        check_lanes(scene, None if nothing else nodes)
        self._nodes = nodes
        self._to_scale = to_scale

    def _diagram(self) -> MessageDiagram | None:
        """Lay out the scene, which the caller may have changed. Return None if the run is too long."""
        may_be_short = sum(arrow.is_selected for arrow in self.scene.arrows) <= FOLDED_MAX or self._nodes
        if self.nothing or not may_be_short:
            return None
        columns = in_columns(self.scene, self._nodes, to_scale=self._to_scale)
        return MessageDiagram(columns) if is_short(columns) else None

    def text(self) -> str:
        return as_text(self.scene)

    def alt(self) -> str:
        return self._alt(self._diagram())

    def _alt(self, diagram: MessageDiagram | None) -> str:
        summary = f"{self.title}. Space-time diagram of {self.scene.summary()}."
        return f"{summary} {diagram.description()}".rstrip() if diagram else summary

    def still(self) -> str:
        if diagram := self._diagram():
            return themed_image(diagram.svg(), self._alt(diagram))
        return image(self._long_picture().svg(), self._alt(None))

    def svg(self) -> str:
        return (self._diagram() or self._long_picture()).svg()

    def _long_picture(self) -> ScenePicture:
        return ScenePicture(_part_that_fits(self.scene), self.scene)

    def data(self) -> dict[str, Any]:
        """Return the scene for the JavaScript view. ``Scene`` describes the keys that are its fields."""
        scene = self.scene
        types = self.scene.types
        has_few_events = len(scene.moments) <= ARROWS_MAX
        return {
            "title": scene.title,
            "summary": scene.summary(),
            "unit": scene.unit,
            "nodes": list(scene.nodes),
            "colours": node_colours(scene.nodes),
            "types": types,
            "lines": list(message_lines(types).values()),  # the arrow style of each message type
            "stepLabels": step_labels(scene),
            "stepNumbers": list(scene.step_numbers.values()),
            "notes": notes_of(scene),
            "ends": [round(end, 3) for end in scene.ends],
            # An axis that may compress idle periods.
            "even": Axis.of(scene).knots if has_few_events else None,
            "moments": [_moment_data(moment) for moment in scene.moments],
            "arrows": [_arrow_data(arrow, types) for arrow in scene.arrows],
            "spans": [[span.kind, span.node, *_interval(span), span.text] for span in scene.spans],
            "leaders": [[span.node, *_interval(span)] for span in scene.leaders],
        }


def _moment_data(moment: SceneEvent) -> list[object]:
    """Return an event's fields, in the order in which the interactive view unpacks them."""
    time = round(moment.at, 3)
    return [time, moment.node, moment.kind, moment.text, moment.marks, moment.changes, moment.effects]


def _arrow_data(arrow: Arrow, types: list[str]) -> list[object]:
    """Return a message's fields, in the order in which the interactive view unpacks them."""
    return [
        arrow.start,
        arrow.end,
        arrow.source,
        arrow.destination,
        round(arrow.sent, 3),
        round(arrow.received, 3),
        types.index(arrow.type),
        arrow.text,
        arrow.fate,
    ]


def _interval(span: Span) -> tuple[float, float]:
    return round(span.start, 3), round(span.end, 3)


def spacetime(
    source: Any,
    *,
    title: str | None = None,
    last: int | None = None,
    notes: Notes | None = None,
    show: Selection | None = None,
    timers: Notes | None = None,
    labels: Labels | None = None,
    nodes: Sequence[str] | None = None,
    to_scale: bool = False,
) -> SpaceTime:
    """Draw a space-time diagram of a run, a trace or a counterexample.

    Each node is a horizontal line, and each message is an arrow. For a counterexample, `last` limits
    the diagram to the final `last` steps. Raises TypeError if `source` is of an unsupported type.

    A short run gets a column for each hop, or a linear time axis if `to_scale` is true. `nodes` selects its
    lines and their order.

    - `notes(event)` returns the text of a callout at that event, or None. "" hides an operation's caption.
    - `show(event)` returns whether to draw the message of a "send" event. The others are counted.
    - `timers(event)` returns the text of a bar that ends at a "timer" event of a run, or None.
    - `labels` replaces the ``__label__`` of message classes, by name: ``{"Vote": "term {0.term}"}``.
    """
    scene = scene_of(source, title, last, notes, show=show, timers=timers, labels=labels)
    trace = getattr(source, "trace", source)
    if isinstance(trace, Trace) and all(event.time_us is None for event in trace):
        scene.unit = "step"
    return SpaceTime(scene, nothing_yet(source), nodes=nodes, to_scale=to_scale)


def _part_that_fits(scene: Scene) -> Scene:
    """Return the part of the scene to draw in the static image.

    A short run is returned in full. For a long run, return the events that lead up to the violation, or the
    first events if there is no violation.
    """
    if len(scene.arrows) <= ARROWS_MAX:
        return scene
    if violations := [at for at, moment in enumerate(scene.moments) if MarkerCode.VIOLATION in moment.marks]:
        violation = violations[-1]
        return scene.between(max(0, violation - ARROWS_MAX), violation + 1 + EVENTS_AFTER_VIOLATION)
    return scene.between(0, ARROWS_MAX)
