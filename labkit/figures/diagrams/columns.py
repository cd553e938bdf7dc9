"""Reduce a scene to what a message diagram draws, and give each event a column.

A message takes at least one column, a *hop*, and waiting takes almost no room. The layout stays truthful:

- No event is drawn to the left of an earlier one. Only events of different nodes may share a column, and
  only if they are simultaneous or are the deliveries of one hop, less than a hop late.
- An operation that began after another had returned is drawn strictly after it.
- Every message is drawn, folded into an equal one (see repeats.py), or counted in ``Scene.omitted``.

A *landmark* is an event that is drawn even without a message, such as a crash or one with a callout.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from labkit.figures.diagrams.axis import number, round_ticks
from labkit.figures.diagrams.causes import ends_of, outage_of
from labkit.figures.diagrams.gaps import find_gaps
from labkit.figures.diagrams.partitions import grouped_by_side
from labkit.figures.diagrams.repeats import find_repeats
from labkit.figures.diagrams.scene import (
    NETWORK,
    NO_MOMENT,
    Arrow,
    MarkerCode,
    Omitted,
    Scene,
    SceneEvent,
    Span,
)

SHORT_ARROWS_MAX = 48
SHORT_COLUMNS_MAX = 20
SHORT_LANES_MAX = 10
IDLE_LANES_UP_TO = 5
"""A run of more nodes than this, or with a selection of messages, has no lanes for its idle nodes."""

# Distances, in hops.
LOCAL_STEP = 0.35
"""Between two events of a node, and before an event that no message causes."""
NEXT_REPLY = 0.1
"""Between two deliveries to a node, if the first has no visible effect."""
NEXT_OPERATION = 0.6
CLEARANCE = 0.2
"""After the cross of a lost message, and after a change of the network."""
LOST_HOP = 0.7
GAP_ROOM = 0.5
TIMER_BAR = 1.5

_ALWAYS_DRAWN = {MarkerCode.CRASH, MarkerCode.RESTART, MarkerCode.ERROR, MarkerCode.VIOLATION}
_RETURNS = {MarkerCode.SUCCEEDED, MarkerCode.FAILED, MarkerCode.OUTCOME_UNKNOWN}


def in_columns(scene: Scene, nodes: Sequence[str] | None = None, *, to_scale: bool = False) -> Scene:
    """Return the scene's selected messages and its landmarks, with columns in place of times.

    `nodes` are the lanes, from top to bottom. With `to_scale`, columns are proportional to time, and
    repeats are not folded. Raises ValueError if a node is unknown.
    """
    check_lanes(scene, nodes)
    return _Layout(scene, nodes, to_scale).result()


def check_lanes(scene: Scene, nodes: Sequence[str] | None) -> None:
    """Raise ValueError if the scene lacks one of these nodes."""
    if unknown := [name for name in nodes or () if name not in scene.nodes]:
        raise ValueError(f"this run has no node {unknown[0]!r}; its nodes are {', '.join(scene.nodes)}")


def is_short(columns: Scene) -> bool:
    """Whether a result of ``in_columns`` is small enough to read as a message diagram."""
    return (
        len(columns.arrows) <= SHORT_ARROWS_MAX
        and columns.ends[1] <= SHORT_COLUMNS_MAX
        and 0 < len(columns.nodes) <= SHORT_LANES_MAX
    )


class _Cursor:
    """Puts each stop in turn as far left as the rules allow. `setters` has the start of each timer's bar."""

    def __init__(self, arrows: Sequence[Arrow], setters: dict[float, float]) -> None:
        self.columns: dict[float, float] = {}
        self._setters = setters
        self._incoming = {arrow.end: arrow for arrow in arrows}
        self._senders = {arrow.start for arrow in arrows}
        self._losses = {arrow.start for arrow in arrows if arrow.fate == "lost"}
        self._free_from: defaultdict[int, float] = defaultdict(float)  # for each node's next event
        self._departures: defaultdict[float, list[float]] = defaultdict(list)  # of each column's messages
        self._column = self._after_losses = self._after_returns = 0.0
        self._latest_event = self._latest_change = -1.0
        self._time: float | None = None

    def add_network_change(self, stop: float) -> None:
        self._column = max(self._column, self._latest_event + LOCAL_STEP, self._after_losses)
        self.columns[stop] = self._latest_change = self._column

    def add_event(self, index: int, moment: SceneEvent) -> None:
        arrow = self._incoming.get(index)
        departure = self.columns.get(arrow.start, max(self._latest_event, 0)) if arrow else math.inf
        earliest = self._arrival(moment, departure) if arrow else self._local_step(moment)
        column = round(max(self._column, earliest, *self._clearances(index, moment)), 3)
        self.columns[index] = self._latest_event = self._column = column

        self._time = moment.at
        self._departures[column].append(departure)
        has_effect = index in self._senders or moment.note or moment.caption or moment.marks
        self._free_from[moment.node] = column + (LOCAL_STEP if has_effect else NEXT_REPLY)
        if index in self._losses:
            self._after_losses = column + LOST_HOP + CLEARANCE
        if _RETURNS.intersection(moment.marks):
            self._after_returns = column + NEXT_OPERATION

    def _arrival(self, moment: SceneEvent, departure: float) -> float:
        is_same_hop = all(round(abs(departure - other), 3) < 1 for other in self._departures[self._column])
        is_overtaken = round(self._column - departure, 3) >= 2
        if moment.at == self._time or (is_same_hop and not is_overtaken):
            return departure + 1
        return max(departure + 1, self._column + LOCAL_STEP)

    def _local_step(self, moment: SceneEvent) -> float:
        if moment.at == self._time:
            return self._column
        return max(self._latest_event + LOCAL_STEP, 0 if moment.kind == "crash" else self._after_losses)

    def _clearances(self, index: int, moment: SceneEvent) -> Iterator[float]:
        yield self._latest_change + CLEARANCE
        yield self._free_from[moment.node] + (GAP_ROOM if moment.gap else 0)
        if MarkerCode.INVOKED in moment.marks:
            yield self._after_returns
        if MarkerCode.RESTART in moment.marks:
            yield self._after_losses
        if index in self._setters:
            yield self.columns.get(self._setters[index], 0) + TIMER_BAR


class _Layout:
    """Identifies an event by its index in ``scene.moments``, and the end of a span as in ``Span.extent``."""

    def __init__(self, scene: Scene, nodes: Sequence[str] | None, to_scale: bool) -> None:
        self._scene = scene
        self._nodes = nodes
        self._times = [moment.at for moment in scene.moments]
        self._lanes = {index for index, name in enumerate(scene.nodes) if not nodes or name in nodes}
        self._extents = dict(self._span_extents())
        self._selected = {index: arrow for index, arrow in enumerate(scene.arrows) if self._is_shown(arrow)}
        self._selected_ends = ends_of(self._selected.values())
        self._omitted_messages = len(scene.arrows) - len(self._selected)

        landmarks = set(self._landmarks())
        self._folds = self._fold(landmarks, to_scale)
        self._arrows = [fold[0]._replace(repeats=len(fold)) for fold in self._folds]
        stops = landmarks | ends_of(self._arrows)
        self._stops = sorted(stop for stop in stops if 0 <= stop < len(scene.moments))
        self._drawn = self._moments_at(stops)
        self._columns = self._assign_columns()
        self._origin = min((moment.at for moment in self._drawn.values()), default=0)
        self._scale = self._columns_per_time() if to_scale else 0.0

    def _span_extents(self) -> Iterator[tuple[Span, tuple[float, float]]]:
        for span in (*self._scene.spans, *self._scene.leaders, *self._scene.timers):
            if span.node in (*self._lanes, NETWORK):
                yield span, span.extent or (self._index_at(span.start), self._index_at(span.end))

    def _is_shown(self, arrow: Arrow) -> bool:
        return arrow.is_selected and {arrow.source, arrow.destination} <= self._lanes

    def _fold(self, landmarks: set[float], to_scale: bool) -> list[list[Arrow]]:
        """Group each selected arrow with its repeats."""
        faults = {end for span in self._scene.spans for end in self._extents.get(span, ())}
        originals = {} if to_scale else find_repeats(self._scene, landmarks, faults)
        folds = {index: [arrow] for index, arrow in self._selected.items() if index not in originals}
        for index in sorted(self._selected.keys() & originals):
            folds[originals[index]].append(self._selected[index])
        return list(folds.values())

    def _moments_at(self, stops: set[float]) -> dict[int, SceneEvent]:
        drawn = {index: moment for index, moment in enumerate(self._scene.moments) if index in stops}
        for index, gap in find_gaps(self._scene, self._selected, drawn):
            drawn[index] = replace(drawn[index], marks=drawn[index].marks + MarkerCode.GAP, gap=gap)
        return drawn

    def _columns_per_time(self) -> float:
        duration = max((moment.at - self._origin for moment in self._drawn.values()), default=0)
        return max(*self._columns.values(), 8) / duration if duration else 0.0

    def _index_at(self, time: float) -> float:
        index = bisect_left(self._times, time)
        if index == len(self._times):
            return index
        moment = self._scene.moments[index]
        return index if moment.at == time and moment.node in (*self._lanes, NETWORK) else index - 0.5

    def _landmarks(self) -> Iterator[float]:
        for extent in self._extents.values():
            yield from extent
        operations: defaultdict[int, list[int]] = defaultdict(list)  # a client's events since it invoked one
        senders = {arrow.start for arrow in self._scene.arrows}
        for index, moment in enumerate(self._scene.moments):
            if moment.node not in self._lanes:
                continue
            if moment.note or _ALWAYS_DRAWN.intersection(moment.marks):
                yield index
            is_local_change = moment.changes and moment.kind not in ("deliver", "start")
            is_notable = moment.caption or MarkerCode.INVOKED in moment.marks or is_local_change
            if is_notable and (not self._omitted_messages or index in self._selected_ends):
                yield index

            # An operation's ends are left out only together with all its messages.
            if MarkerCode.INVOKED in moment.marks or moment.node in operations:
                operations[moment.node].append(index)
            events = operations.pop(moment.node, []) if _RETURNS.intersection(moment.marks) else []
            if events and (senders.isdisjoint(events) or not self._selected_ends.isdisjoint(events)):
                yield from (events[0], index)

    def _assign_columns(self) -> dict[float, float]:
        setters = {last: first for span, (first, last) in self._extents.items() if span.kind == "waits"}
        cursor = _Cursor(self._arrows, setters)
        for stop in self._stops:
            if stop in self._drawn:
                cursor.add_event(int(stop), self._drawn[int(stop)])
            else:
                cursor.add_network_change(stop)
        return cursor.columns

    def _column(self, index: float, time: float) -> float:
        """Return the column of the last stop up to `index`, or that of `time` if the axis is to scale."""
        if self._scale:
            return (time - self._origin) * self._scale
        place = bisect_right(self._stops, index)
        return self._columns[self._stops[place - 1]] if place else 0.0

    def result(self) -> Scene:
        scene = self._scene
        names = self._lane_names()
        lanes = {scene.nodes.index(name): lane for lane, name in enumerate(names)} | {NETWORK: NETWORK}
        result = Scene(scene.title, "hop", names, omitted=self._omitted(names))
        for index, moment in self._drawn.items():
            result.moments.append(replace(moment, at=self._column(index, moment.at), node=lanes[moment.node]))

        indexes = {old: new for new, old in enumerate(self._drawn)}
        for arrow in map(self._placed, self._arrows):
            start, end = indexes.get(arrow.start, NO_MOMENT), indexes.get(arrow.end, NO_MOMENT)
            source, destination = lanes[arrow.source], lanes[arrow.destination]
            result.arrows.append(arrow._replace(start=start, end=end, source=source, destination=destination))

        time_format = "step {}" if scene.unit == "step" else "{} ms"
        folded_deliveries = {arrow.end for arrow in result.arrows if arrow.repeats > 1}
        for index, arrow in enumerate(result.arrows):
            if arrow.repeats > 1 and arrow.start not in folded_deliveries:  # replies need no time
                result.last_sends[index] = time_format.format(self._tick(self._folds[index][-1].sent))

        right_edge = result.ends[1] + 1
        for span, (first, last) in self._extents.items():
            begins = -1.0 if first < 0 else self._column(first, span.start)
            ends = right_edge if last >= len(scene.moments) else self._column(last, span.end)
            if begins < ends:
                spans = {"leads": result.leaders, "waits": result.timers}.get(span.kind, result.spans)
                spans.append(Span(span.kind, lanes[span.node], begins, ends, span.text, links=span.links))
        result.ticks, result.axis_caption = self._axis()
        return result

    def _lane_names(self) -> tuple[str, ...]:
        if self._nodes:
            return tuple(dict.fromkeys(self._nodes))
        active = {moment.node for moment in self._drawn.values()} | {span.node for span in self._extents}
        active.update(end for arrow in self._arrows for end in (arrow.source, arrow.destination))
        keeps_idle = len(self._scene.nodes) <= IDLE_LANES_UP_TO and not self._omitted_messages
        names = [name for index, name in enumerate(self._scene.nodes) if keeps_idle or index in active]
        return grouped_by_side(names or self._scene.nodes, self._scene.spans)

    def _omitted(self, names: Sequence[str]) -> Omitted:
        """Count what is left out, except for the nodes' first starts and the network's initial settings."""
        events = 0
        band_edges = {
            edge
            for span, (first, last) in self._extents.items()
            if last >= len(self._times) or self._column(first, span.start) < self._column(last, span.end)
            for edge in (first, last)
        }
        for index, moment in enumerate(self._scene.moments):
            if moment.node == NETWORK:
                events += moment.at > self._times[0] and index + 0.5 not in band_edges
            elif index not in self._drawn and index not in self._selected_ends:
                events += (
                    moment.kind not in ("deliver", "send", "start") or MarkerCode.RESTART in moment.marks
                )
        nodes = tuple(name for name in self._scene.nodes if name not in names)
        if steps := self._scene.omitted.steps:  # the number of their messages is unknown
            hidden = set(range(len(self._times))) - self._drawn.keys() - self._selected_ends
            return Omitted(nodes=nodes, steps=steps + len(hidden))
        return Omitted(self._omitted_messages + self._scene.omitted.messages, events, nodes)

    def _placed(self, arrow: Arrow) -> Arrow:
        sent = self._column(arrow.start, arrow.sent)
        if arrow.end in self._drawn:
            received = self._column(arrow.end, arrow.received)
            if arrow.start not in self._drawn:  # its send is not shown, so it starts left of every event
                sent = min(self._column(index, moment.at) for index, moment in self._drawn.items()) - 0.9
            return arrow._replace(sent=sent, received=received)
        if arrow.fate == "lost":
            dropped = self._column(bisect_left(self._times, arrow.received) - 0.5, arrow.received)
            return arrow._replace(sent=sent, received=max(sent + LOST_HOP, dropped + NEXT_REPLY))
        if arrow.fate == "open" and (outage := outage_of(self._scene, arrow)):
            crashed = self._column(self._extents[outage][0], outage.start)
            return arrow._replace(sent=sent, received=max(sent + LOST_HOP, crashed), fate="unknown")
        last = max((self._column(index, moment.at) for index, moment in self._drawn.items()), default=sent)
        return arrow._replace(sent=sent, received=max(sent, last) + LOST_HOP, fate="open")

    def _tick(self, time: float) -> str:
        time = self._scene.step_numbers.get(time, time)
        return number(time if time < 10 else round(time))

    def _axis(self) -> tuple[list[tuple[float, str]], str]:
        """Return the ticks and the caption. A column that has several events is labelled with their range."""
        scene = self._scene
        caption = "step" if scene.unit == "step" else "time (ms)"
        if self._scale:
            ticks = round_ticks(self._origin, max(moment.at for moment in self._drawn.values()))
            return [(self._column(0, time), text) for time, text in ticks], caption

        texts: defaultdict[float, list[str]] = defaultdict(list)
        for index, moment in self._drawn.items():
            texts[self._columns[index]].append(self._tick(moment.at))
        ticks = [
            (column, "\N{EN DASH}".join(dict.fromkeys((each[0], each[-1])))) for column, each in texts.items()
        ]
        return ticks, caption if scene.unit == "step" else f"{caption}, not to scale"
