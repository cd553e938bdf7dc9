"""Convert a trace to a ``Scene``, the data that a space-time diagram draws.

A *top-level* event, such as a timer or a delivery, begins a moment. The events that its handler causes are
that moment's effects::

    timer at n1      begins moment 0
    save at n1       adds a disk-write marker to moment 0
    send to n2       begins an ``Arrow`` at moment 0
    deliver at n2    begins moment 1, and ends the arrow there
    crash of n2      begins moment 2, and a ``Span`` that lasts until n2 restarts

Counterexamples are passed on to step_scene.py.
"""

from collections.abc import Callable, Iterable, Mapping
from itertools import pairwise
from typing import Any

from labkit.figures.diagrams.causes import with_handlers
from labkit.figures.diagrams.scene import (
    NETWORK,
    NO_MOMENT,
    TEXT_MAX,
    Arrow,
    Labels,
    MarkerCode,
    Omitted,
    Scene,
    SceneEvent,
    Span,
    arrow_type,
    label_of,
)
from labkit.figures.diagrams.step_labels import step_labels
from labkit.figures.diagrams.step_scene import scene_of_steps
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import Annotation
from labkit.nodes.text.network_change import NetworkChange, read_network_change
from labkit.nodes.text.wording import Wording
from labkit.nodes.trace import ENDS, HANDLERS, KIND, NODE, TIME, Event, Trace
from labkit.reports.counterexample import Counterexample
from labkit.support.state.text import cut, readable

LONG_FROM = 2_000
"""A trace of at least this many events is long."""
TEXT_MAX_LONG = 140
"""In a long trace, text is truncated to this many characters instead of TEXT_MAX."""

Notes = Callable[[Event], str | None]
"""Returns the text to write beside an event of a trace, if any."""
Selection = Callable[[Event], object]
"""Returns whether to draw the message of a "send" event."""
CAPTION_MAX = 20
"""The caption of an operation leaves out arguments or a result of more characters than this."""


def scene_of(
    source: Any,
    title: str | None = None,
    last: int | None = None,
    notes: Notes | None = None,
    *,
    show: Selection | None = None,
    timers: Notes | None = None,
    labels: Labels | None = None,
) -> Scene:
    """Build the scene of a counterexample, a trace, or an object with a ``trace`` (such as a run).

    ``spacetime`` describes the arguments. Raises TypeError for any other `source`.
    """
    if isinstance(source, Counterexample):
        scene = scene_of_steps(source, title, last or len(source.steps))
        steps = [formatted.step for _, formatted in source.numbered(last or len(source.steps))]
        _apply_options(scene, steps, notes, show, labels)
        return scene
    trace = source if isinstance(source, Trace) else getattr(source, "trace", None)
    if not isinstance(trace, Trace):
        raise TypeError(
            f"{type(source).__name__} has no trace to draw. Pass a run, a trace or a counterexample."
        )

    annotations = getattr(getattr(source, "history", None), "annotations", ())
    violation = getattr(source, "violation", None)
    reader = _TraceReader(trace, notes, show, timers, labels)
    reader.read(violated_at=getattr(violation, "at", None) if violation else None)
    if title is None:
        title = getattr(violation, "what", None) or "Space-time diagram"
    return reader.finish(title, annotations, getattr(source, "now_us", None))


def _apply_options(
    scene: Scene,
    steps: list[ScheduleStep],
    notes: Notes | None,
    show: Selection | None,
    labels: Labels | None,
) -> None:
    """Label, select and annotate a counterexample's scene, which has a moment for each of the `steps`."""
    for label in step_labels(scene):
        scene.moments[label.moment_index].caption = "\n".join(label.versions[0])
    for index, arrow in enumerate(scene.arrows):
        step = steps[arrow.end]
        is_selected = not show or bool(show(Event(None, "send", step.source or "", step.node, step.data)))
        scene.arrows[index] = arrow._replace(label=label_of(step.data, labels), is_selected=is_selected)
    if notes:
        for moment, step in zip(scene.moments, steps, strict=True):
            _annotate(moment, notes(Event(None, step.kind, step.node, step.source, step.data)))


def _annotate(moment: SceneEvent, note: str | None) -> None:
    if note:
        moment.note = str(note)
    elif note == "":
        moment.caption = ""


class _EventTexts:
    """Formats the values, messages and events of a trace, truncated according to the trace's length."""

    def __init__(self, trace: Trace) -> None:
        self._limit = TEXT_MAX if len(trace) < LONG_FROM else TEXT_MAX_LONG
        self._wording = Wording(message=self.message, value=self.value)
        self._messages: dict[int, str] = {}  # cached by id(), since a broadcast sends one message many times

    def value(self, value: Any) -> str:
        return readable(value, self._limit)

    def message(self, message: Any) -> str:
        if id(message) not in self._messages:
            self._messages[id(message)] = readable(message, self._limit, is_exact=True)
        return self._messages[id(message)]

    def sentence(self, event: Event) -> str:
        return cut(self._wording.sentence(event), 2 * self._limit)


def operation_caption(event: Event, text_of: Callable[[Any], str]) -> str:
    """Describe the invocation or the end of an operation in a few words. `text_of` formats a value."""
    if event.kind == "invoke":
        call = Wording(message=text_of, value=text_of).call(event.data)
        return call if len(call) <= CAPTION_MAX else f"{event.data[0]}(…)"
    if event.kind != "ok":
        return "fails" if event.kind == "fail" else "outcome unknown"
    result = text_of(event.data)
    return f"returns\n{result}" if len(result) <= CAPTION_MAX else "returns …"


class _TraceReader:
    """Builds a scene in one pass over a trace, tracking each node's stored values and the messages sent."""

    def __init__(
        self,
        trace: Trace,
        notes: Notes | None,
        show: Selection | None,
        timers: Notes | None,
        labels: Labels | None,
    ) -> None:
        self.trace = trace
        self.notes = notes
        self._show = show
        self._timers = timers
        self._labels = labels
        self._is_scripted = all(row[KIND] in ("send", "deliver", "drop", "crash") for row in trace.rows)
        # On a real cluster, a handler takes time, and other nodes' events come between its effects.
        self._has_instant_handlers = any(
            row[KIND] in HANDLERS
            and (row[TIME], row[NODE]) == (effect[TIME], effect[NODE])
            and effect[KIND] == "send"
            for row, effect in pairwise(trace.rows)
        )
        self._texts = _EventTexts(trace)
        self._node_indexes = {name: index for index, name in enumerate(trace.nodes)}

        # The scene so far.
        self.moments: list[SceneEvent] = []
        self.arrows: list[Arrow] = []
        self.spans = SpanCollector(self._node_indexes, self.moments)
        self._waits: list[Span] = []
        self._sent_earlier = 0  # the number of messages that were sent before the trace begins
        self._network = NetworkSpans(self.spans)

        self._now = 0.0
        self._latest_moment: dict[str, int] = {}  # an index into `moments`, by node
        self._handler_moments: dict[int, int] = {}  # the same, by the id() of a handler's event
        self._arrow_indexes: dict[tuple[str | None, int], int] = {}  # by (sender, message id)
        self._stored: dict[str, dict[str, str]] = {}  # the text of each value on disk, by node and name
        self._timer_setters: dict[tuple[str, Any], int] = {}  # an index into `moments`, by (node, timer)

    def read(self, violated_at: int | None) -> None:
        """Read all events. `violated_at` is the index of the event that violated an invariant, if any."""
        leader_changes: dict[int, list[tuple[str, bool]]] = {}
        for event_index, node, leads in self.trace.leadership:
            leader_changes.setdefault(event_index, []).append((node, leads))

        for index, (event, handler) in enumerate(with_handlers(self.trace)):
            self._apply_unlogged_heals(index)
            self._advance_clock(event)
            moment = self._add_event(event, handler)
            if moment and self.notes:
                _annotate(moment, self.notes(event))
            for node, leads in leader_changes.get(index, ()):
                self._set_leading(node, leads)
            if index == violated_at and self.moments:
                violating = moment if moment and event.kind != "drop" else self.moments[-1]
                violating.marks += MarkerCode.VIOLATION
        self._apply_unlogged_heals(len(self.trace))

    def finish(self, title: str, annotations: Iterable[Annotation], end_us: int | None) -> Scene:
        """Return the scene. The history's own fault intervals, `annotations`, replace the network's spans.

        Open spans last until the run's end, `end_us`, which may be long after its last event.
        """
        self._now = max(self._now, (end_us or 0) / 1000)
        self.spans.end_all(self._now)
        leaders = [span for span in self.spans.finished if span.kind == "leads"]
        faults = [span for span in self.spans.finished if span.kind != "leads"]
        annotated = [self._span_of(annotation, faults) for annotation in annotations]
        if annotated:
            faults = [span for span in faults if span.node != NETWORK] + annotated
        scene = Scene(title, "ms", self.trace.nodes, self.moments, self.arrows, faults, leaders)
        scene.timers = self._waits
        scene.faults_end = min(self._now, max((fault.end for fault in faults), default=0))
        scene.omitted = Omitted(messages=self._sent_earlier)
        return scene

    def _span_of(self, annotation: Annotation, traced: list[Span]) -> Span:
        """Return an annotation's span. It has the links of a `traced` fault with the same interval."""
        end = self._now if annotation.end_us is None else annotation.end_us / 1000
        span = Span("cut", NETWORK, annotation.start_us / 1000, end, annotation.text)
        if same := next((fault for fault in traced if fault[:4] == span[:4]), None):
            return same._replace(text=annotation.text)
        if annotation.end_us is None:
            earlier = sum(moment.at < span.start for moment in self.moments)
            return span._replace(extent=(earlier - 0.5, len(self.moments)))
        return span

    def _advance_clock(self, event: Event) -> None:
        """Move to the event's time. In a trace without timestamps, the clock counts moments."""
        if event.time_us is not None:
            self._now = event.time_us / 1000
        elif event.kind in _TOP_LEVEL:
            self._now = float(len(self.moments))

    def _add_event(self, event: Event, handler: Event | None) -> SceneEvent | None:
        """Return the moment that the event begins or belongs to. For a drop, that is its node's latest."""
        if event is handler:
            self._handler_moments[id(handler)] = len(self.moments)
        index = self._latest_moment.get(event.node)
        if event.kind in _TOP_LEVEL:
            _TOP_LEVEL[event.kind](self, event)
            index = self._latest_moment.get(event.node)
        elif event.kind == "send":
            index = self._cause_of(event, self._handler_moments.get(id(handler)), index)
            self._begin_arrow(event, index)
        else:
            index = self._cause_of(event, index)
            self._add_effect(event, self.moments[index])
        return None if index is None else self.moments[index]

    def _cause_of(self, effect: Event, *candidates: int | None) -> int:
        """Return the first moment that can have this effect. If the trace leaves it out, begin one."""
        is_instant = effect.kind == "send" and (self._is_scripted or self._has_instant_handlers)
        for index in candidates:
            if index is not None and (not is_instant or self._now - self.moments[index].at < 1):
                return index
        self._begin_moment(effect)
        return len(self.moments) - 1

    def _begin_moment(self, event: Event, marks: str = "") -> None:
        node_index = self._node_indexes.get(event.node, NETWORK)
        self._latest_moment[event.node] = len(self.moments)
        self.moments.append(SceneEvent(self._now, node_index, event.kind, self._texts.sentence(event), marks))

    def _add_effect(self, event: Event, moment: SceneEvent) -> None:
        moment.marks += _EFFECT_MARKS.get(event.kind, "")
        if event.kind in ENDS:
            moment.caption = f"{moment.caption}\n{operation_caption(event, self._texts.value)}".lstrip()
        if event.kind == "save":
            stored = self._stored.setdefault(event.node, {})
            for name, value in event.data.items():
                text = self._texts.value(value)
                moment.changes.append((name, stored.get(name, "∅"), text))
                stored[name] = text
        elif event.kind == "set_timer":
            self._timer_setters[event.node, event.data[0]] = self._latest_moment[event.node]
        elif event.kind != "cancel_timer":
            moment.effects.append(self._texts.sentence(event))

    def _begin_arrow(self, event: Event, start: int) -> None:
        self._arrow_indexes[event.node, event.id] = len(self.arrows)
        arrow = Arrow(
            start=start,
            end=NO_MOMENT,
            source=self._node_indexes.get(event.node, NETWORK),
            destination=self._node_indexes.get(event.peer or "", NETWORK),
            sent=self._now,
            received=self._now,
            type=arrow_type(event.data),
            text=self._texts.message(event.data),
            fate="open",
            label=label_of(event.data, self._labels),
            is_selected=not self._show or bool(self._show(event)),
        )
        self.arrows.append(arrow)

    def _on_deliver(self, event: Event) -> None:
        self._begin_moment(event)
        self._end_arrow(event, end=len(self.moments) - 1, fate="arrived")

    def _on_drop(self, event: Event) -> None:
        self._end_arrow(event, end=NO_MOMENT, fate="lost")

    def _end_arrow(self, event: Event, end: int, fate: str) -> None:
        """End the arrow of a delivered or dropped message at the moment with the index `end`."""
        index = self._arrow_indexes.get((event.peer, event.id))
        if index is None:
            self._sent_earlier += 1
            return
        arrow = self.arrows[index]
        if arrow.fate == "open":  # still in flight
            self.arrows[index] = arrow._replace(end=end, received=self._now, fate=fate)
        else:  # the network duplicated the message, and the duplicate gets its own arrow
            duplicate_fate = "again" if fate == "arrived" else fate
            self.arrows.append(arrow._replace(end=end, received=self._now, fate=duplicate_fate))

    def _on_invoke(self, event: Event) -> None:
        self._begin_moment(event, MarkerCode.INVOKED)
        self.moments[-1].caption = operation_caption(event, self._texts.value)

    def _on_timer(self, event: Event) -> None:
        self._begin_moment(event, MarkerCode.TIMER)
        if self._timers and (text := self._timers(event)):
            setter = self._timer_setters.get((event.node, event.data))
            extent = -0.5 if setter is None else setter, len(self.moments) - 1
            start = self.moments[setter or 0].at
            self._waits.append(Span("waits", self.moments[-1].node, start, self._now, str(text), extent))

    def _on_start(self, event: Event) -> None:
        is_restart = event.id > 1  # a start's id is the node's incarnation
        self._begin_moment(event, MarkerCode.RESTART if is_restart else "")
        self.spans.end("down", event.node, self._now)
        self.spans.end("paused", event.node, self._now)

    def _on_crash(self, event: Event) -> None:
        self._begin_moment(event, MarkerCode.CRASH)
        self.spans.end("paused", event.node, self._now)
        self.spans.end("leads", event.node, self._now)
        self.spans.begin("down", event.node, self._now)

    def _on_pause(self, event: Event) -> None:
        self._begin_moment(event, MarkerCode.NOTE)
        self.spans.begin("paused", event.node, self._now)

    def _on_resume(self, event: Event) -> None:
        self._begin_moment(event, MarkerCode.NOTE)
        self.spans.end("paused", event.node, self._now)

    def _set_leading(self, node: str, leads: bool) -> None:
        if leads:
            self.spans.begin("leads", node, self._now)
        else:
            self.spans.end("leads", node, self._now)

    def _on_network_change(self, event: Event) -> None:
        self._begin_moment(event, MarkerCode.NOTE)
        is_typed = isinstance(event.data, NetworkChange)  # a trace written by hand has plain text
        change = event.data if is_typed else read_network_change(str(event.data))
        self._network.apply(change, self._now)

    def _apply_unlogged_heals(self, index: int) -> None:
        """Apply the calls of ``network.heal`` before event `index`. A trace keeps them outside its events."""
        for event in self.trace.unlogged_heals.get(index, ()):
            self._now = (event.time_us or 0) / 1000
            self._network.apply(event.data, self._now)


# The handlers for top-level events. Any other event is an effect of its node's latest top-level event.
_TOP_LEVEL: Mapping[str, Callable[[_TraceReader, Event], None]] = {
    "start": _TraceReader._on_start,
    "deliver": _TraceReader._on_deliver,
    "drop": _TraceReader._on_drop,
    "crash": _TraceReader._on_crash,
    "pause": _TraceReader._on_pause,
    "resume": _TraceReader._on_resume,
    "net": _TraceReader._on_network_change,
    "timer": _TraceReader._on_timer,
    "invoke": _TraceReader._on_invoke,
    "note": lambda reader, event: reader._begin_moment(event, MarkerCode.NOTE),
}
_EFFECT_MARKS = {
    "save": MarkerCode.DISK_WRITE,
    "ok": MarkerCode.SUCCEEDED,
    "fail": MarkerCode.FAILED,
    "info": MarkerCode.OUTCOME_UNKNOWN,
    "fact": MarkerCode.FACT,
    "error": MarkerCode.ERROR,
    "print": MarkerCode.PRINT,
}


# -- Collecting spans ------------------------------------------------------------------------------


class SpanCollector:
    """Pairs the beginning and the end of each span, by its `kind` and `subject`.

    The subject of "down", "paused" and "leads" is a node. That of "cut" is the label of a network fault.
    `moments` is the scene's growing list, from which the spans get their extents.

    >>> spans = SpanCollector({"n1": 0}, moments=[])
    >>> spans.begin("down", "n1", 5.0)
    >>> spans.end("down", "n1", 8.0)
    >>> [(span.start, span.end, span.text) for span in spans.finished]
    [(5.0, 8.0, 'n1 is down')]
    """

    def __init__(self, node_indexes: Mapping[str, int], moments: list[SceneEvent]) -> None:
        self._node_indexes = node_indexes
        self._moments = moments
        self._open: dict[tuple[str, str], tuple[Span, float]] = {}  # with its first index, by (kind, subject)
        self.finished: list[Span] = []

    def begin(self, kind: str, subject: str, now: float, links: Iterable[tuple[str, str]] = ()) -> None:
        """Open a span, unless it is already open."""
        text = {"cut": subject, "leads": f"{subject} leads"}.get(kind, f"{subject} is {kind}")
        span = Span(
            kind, self._node_indexes.get(subject, NETWORK), now, now, text, links=tuple(sorted(links))
        )
        self._open.setdefault((kind, subject), (span, self._index(span)))

    def end(self, kind: str, subject: str, now: float) -> None:
        """Finish a span, if it is open."""
        if (kind, subject) in self._open:
            span, first = self._open.pop((kind, subject))
            self.finished.append(span._replace(end=now, extent=(first, self._index(span))))

    def end_all(self, now: float) -> None:
        """Finish all open spans. They extend beyond the last moment."""
        for span, first in self._open.values():
            self.finished.append(span._replace(end=now, extent=(first, len(self._moments))))
        self._open.clear()

    def discard_if_empty(self, kind: str, subject: str, now: float) -> None:
        """Forget an open span if it began just `now`."""
        if (kind, subject) in self._open and self._open[kind, subject][0].start == now:
            del self._open[kind, subject]

    def _index(self, span: Span) -> float:
        """Return the index of the latest moment if it is on the span's lane, or else the place after it."""
        is_on_lane = self._moments and self._moments[-1].node == span.node != NETWORK
        return len(self._moments) - (1 if is_on_lane else 0.5)


class NetworkSpans:
    """Adds a "cut" span to `spans` for each period in which the same network faults are in effect.

    If one link is cut and then another, the span "n1 ✗ n2" is followed by "n1 ✗ n2, n2 ✗ n3".
    A ``NetworkChange`` is a string, such as "n1 ✗ n2", that also has the affected ``links`` and ``nodes``.
    """

    def __init__(self, spans: SpanCollector) -> None:
        self._spans = spans
        self._faults: list[NetworkChange] = []  # the cuts and slowdowns that are in effect
        self._partly_healed: set[str] = set()

    def apply(self, change: NetworkChange, now: float) -> None:
        """Update the faults. If they change, end the current span and begin the next."""
        old_label, old_links = self._label(), self._links()
        if change.action == "heal":
            self._heal(change)
        elif change.links or change.nodes:
            self._faults.append(change)
            self._partly_healed.discard(change)
        new_label = self._label()
        if (new_label, self._links()) == (old_label, old_links):
            return

        if change.action == "heal":  # several heals may happen at one instant
            self._spans.discard_if_empty("cut", old_label, now)
        self._spans.end("cut", old_label, now)
        if new_label:
            self._spans.begin("cut", new_label, now, self._links())

    def _links(self) -> set[tuple[str, str]]:
        return {link for fault in self._faults for link in fault.links}

    def _label(self) -> str:
        return ", ".join(
            f"{fault} (partly healed)" if fault in self._partly_healed else fault for fault in self._faults
        )

    def _heal(self, heal: NetworkChange) -> None:
        remaining = []
        for fault in self._faults:
            unhealed_part = fault.after(heal)
            if unhealed_part is not None:
                remaining.append(unhealed_part)
                if unhealed_part.links != fault.links:
                    self._partly_healed.add(fault)
        self._faults = remaining
