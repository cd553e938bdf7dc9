"""Decide whether a sequence of steps without times could have occurred in a simulation with a clock.

``shrink`` uses this to reject impossible counterexamples. Suppose that a node sends a request and sets a
150 ms timer. If messages take at most 10 ms, the timer cannot fire before the request is delivered.
``pace_of`` measures such bounds in the original run, and ``fits`` tests a shortened run against them.

Each message must arrive within the timed run's delay bounds, each timer must fire within its delay range,
and a pending timer must not be overdue when its node takes a step. These are difference constraints of the
form t(b) >= t(a) + w. They are unsatisfiable if and only if their graph has a cycle of positive weight, which
Bellman-Ford detects (Cormen et al., "Difference constraints and shortest paths").

Steps are numbered from 1, and all initial boots together are step 0.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from labkit.nodes.events import Row
from labkit.nodes.trace import ENDS, ID, KIND, Trace
from labkit.runs.network import Channel

Constraint = tuple[int, int, int]
"""(a, b, w) means t(b) >= t(a) + w for steps a and b, in microseconds. w may be negative."""

StepRows = list[tuple[int, Row]]
"""The rows (events) of a trace, each with the number of the step that it belongs to.

A send and its delivery have the same id.
"""

DelayRanges = dict[tuple[str, str], tuple[int, int]]
"""The (min, max) delay in microseconds of each link (source, destination)."""


class Pace(NamedTuple):
    """The timing bounds of a run: its range of message delays, and how early or late its timers fired.

    ``gap_us`` is the shortest time between the end of a client's operation and the start of its next
    operation. ``links`` contains (source, destination, min, max) for each link that was used. Each range
    covers both configured and observed delays. If the run was ``lossless``, a schedule must end before any
    undelivered message exceeds its maximum delay.
    """

    least_us: int
    most_us: int
    early_us: int
    late_us: int
    gap_us: int = 0
    links: tuple[tuple[str, str, int, int], ...] = ()
    lossless: bool = False


def pace_of(trace: Trace, channels: Mapping[tuple[str, str], Channel] | None = None) -> Pace:
    """Measure a run's timing bounds. They can be widened by slow links, clock drift and pauses."""
    observed = _observed_delays(trace)
    early_us, late_us = _timer_errors(trace)
    return Pace(
        least_us=min(map(min, observed.values()), default=0),
        most_us=max(map(max, observed.values()), default=0),
        early_us=early_us,
        late_us=late_us,
        gap_us=_shortest_gap_us(trace),
        links=_link_ranges(channels, observed) if channels else (),
        # A pause counts as loss here, because it can leave messages undelivered beyond their maximum delay.
        lossless=not any(row[KIND] in ("drop", "pause") for row in trace.rows),
    )


def _observed_delays(trace: Trace) -> DelayRanges:
    sent_us: dict[tuple[str, int], int] = {}
    delays: dict[tuple[str, str], list[int]] = {}
    for now_us, kind, node, peer, _, message_id in trace.rows:
        if kind == "send":
            sent_us[node, message_id] = now_us
        elif kind == "deliver" and (peer, message_id) in sent_us:
            delays.setdefault((peer, node), []).append(now_us - sent_us[peer, message_id])
    return {ends: (min(link_delays), max(link_delays)) for ends, link_delays in delays.items()}


def _link_ranges(
    channels: Mapping[tuple[str, str], Channel], observed: DelayRanges
) -> tuple[tuple[str, str, int, int], ...]:
    """Widen each link's configured range of delays to cover the observed ones, for ``Pace.links``."""
    ranges = dict(observed)
    for ends, channel in channels.items():
        has_tail_latency = bool(channel.tail_threshold)
        most_us = channel.tail_us if has_tail_latency else channel.most_us
        limits = (channel.least_us, most_us, *observed.get(ends, ()))
        ranges[ends] = (min(limits), max(limits))
    return tuple((*ends, *ranges[ends]) for ends in sorted(ranges))


def _timer_errors(trace: Trace) -> tuple[int, int]:
    """Return the most microseconds by which any timer fired early, and by which any fired late."""
    windows: dict[tuple[str, Any], tuple[int, int]] = {}
    early_us = 0
    late_us = 0
    for now_us, kind, node, _, data, _ in trace.rows:
        if kind == "set_timer":
            name, least_us, most_us = data
            windows[node, name] = (now_us + least_us, now_us + most_us)
        elif kind == "timer" and (node, data) in windows:
            earliest_us, latest_us = windows[node, data]
            early_us = max(early_us, earliest_us - now_us)
            late_us = max(late_us, now_us - latest_us)
    return early_us, late_us


def _shortest_gap_us(trace: Trace) -> int:
    """Measure ``Pace.gap_us``. ENDS holds the kinds of row that end a client's operation."""
    ended_us: dict[str, int] = {}
    gaps: list[int] = []
    for now_us, kind, client, _, _, _ in trace.rows:
        if kind in ENDS:
            ended_us[client] = now_us
        elif kind == "invoke" and client in ended_us:
            gaps.append(now_us - ended_us[client])
    return min(gaps, default=0)


def fits(trace: Trace, pace: Pace) -> bool:
    """Return whether the steps of an untimed trace can be given times that satisfy `pace`."""
    rows = _with_steps(trace)
    constraints = [
        *_step_order(rows),
        *_message_delays(rows, pace),
        *_timer_delays(rows, pace),
        *_gaps(rows, pace),
        *_in_flight(rows, pace),
    ]
    constraints.sort()  # in the order of the steps, one pass carries a delay to the end of the schedule
    return _is_satisfiable(constraints)


def _is_satisfiable(constraints: list[Constraint]) -> bool:
    """Run Bellman-Ford: postpone steps until all constraints hold, or steps postpone each other forever."""
    earliest_us: dict[int, int] = {}
    for source, target, _ in constraints:
        earliest_us[source] = 0
        earliest_us[target] = 0

    predecessor: dict[int, int] = {}  # for each step, the step that last postponed it
    is_settled = False
    while not is_settled:
        is_settled = True
        for source, target, weight in constraints:
            if earliest_us[source] + weight > earliest_us[target]:
                earliest_us[target] = earliest_us[source] + weight
                predecessor[target] = source
                is_settled = False
        if _has_cycle(predecessor):
            return False
    return True


def _has_cycle(predecessor: dict[int, int]) -> bool:
    """Return whether the predecessor graph has a cycle."""
    checked: set[int] = set()
    for step in predecessor:
        path: set[int] = set()
        current: int | None = step
        while current is not None and current not in checked:
            if current in path:
                return True
            path.add(current)
            current = predecessor.get(current)
        checked |= path
    return False


# -- constraints --------------------------------------------------------------------------------


def _at_least(delay_us: int, earlier: int, later: int) -> Constraint:
    """Require at least `delay_us` between two steps."""
    return earlier, later, delay_us


def _at_most(delay_us: int, earlier: int, later: int) -> Constraint:
    """Allow at most `delay_us` between two steps."""
    return later, earlier, -delay_us


def _with_steps(trace: Trace) -> StepRows:
    rows = []
    step = 0
    for row in trace.rows:
        is_restart = row[KIND] == "start" and row[ID] > 1  # the id of a start is the incarnation
        if is_restart or row[KIND] in ("deliver", "timer", "invoke"):
            step += 1
        rows.append((step, row))
    return rows


def _step_order(rows: StepRows) -> Iterator[Constraint]:
    """Yield the constraints that keep the steps in their order."""
    for step in range(_last_step(rows)):
        yield _at_least(0, step, step + 1)


def _last_step(rows: StepRows) -> int:
    if not rows:
        return 0
    step, _ = rows[-1]
    return step


def _gaps(rows: StepRows, pace: Pace) -> Iterator[Constraint]:
    """Yield constraints for the minimum gap between a client's operations."""
    ended: dict[str, int] = {}  # the step that ended each client's latest operation
    for step, (_, kind, client, _, _, _) in rows:
        if kind in ENDS:
            ended[client] = step
        elif kind == "invoke" and client in ended:
            yield _at_least(pace.gap_us, ended[client], step)


def _in_flight(rows: StepRows, pace: Pace) -> Iterator[Constraint]:
    """For a lossless run, yield constraints ensuring that no in-flight message is overdue at the end."""
    if not pace.lossless:
        return
    slowest_us = {(source, destination): most_us for source, destination, _, most_us in pace.links}
    last_step = _last_step(rows)

    undelivered: dict[int, Constraint] = {}
    for step, (_, kind, node, peer, _, message_id) in rows:
        if kind == "send":
            most_us = slowest_us.get((node, peer or ""), pace.most_us)
            undelivered[message_id] = _at_most(most_us, step, last_step)
        elif kind == "deliver":
            undelivered.pop(message_id, None)
    yield from undelivered.values()


def _message_delays(rows: StepRows, pace: Pace) -> Iterator[Constraint]:
    """Yield the constraints that keep each delivery within its link's range of delays."""
    ranges = {(source, destination): (least, most) for source, destination, least, most in pace.links}
    sending_step: dict[int, int] = {}  # by message id
    latest_send: dict[tuple[str, str, Any], int] = {}  # by (source, destination, message)
    for step, (_, kind, node, peer, message, message_id) in rows:
        if kind == "send":
            sending_step[message_id] = step
            latest_send[node, peer, message] = step
        elif kind == "deliver":
            least_us, most_us = ranges.get((peer or "", node), (pace.least_us, pace.most_us))
            yield _at_least(least_us, sending_step[message_id], step)
            # Identical messages are interchangeable, so the maximum delay is measured from the latest send.
            yield _at_most(most_us, latest_send[peer, node, message], step)


class _TimerSetting(NamedTuple):
    """The step that set a timer, and the range of delays after which the timer may fire."""

    step: int
    least_us: int
    most_us: int


def _timer_delays(rows: StepRows, pace: Pace) -> Iterator[Constraint]:
    """Yield the constraints that no timer fires early, and that none stays pending when it is overdue.

    A node may have crashed right after its last step, so its timers constrain only the steps up to that one.
    """
    pending: dict[str, dict[Any, _TimerSetting]] = defaultdict(dict)  # by node and name
    latest_step: dict[str, int] = defaultdict(int)  # by node
    previous_step = 0
    for step, (_, kind, node, _, data, _) in rows:
        if step != previous_step:  # a step's first row names the node that takes it
            latest_step[node] = step
            previous_step = step

        timers = pending[node]
        if kind == "timer":
            timer = timers.pop(data)
            yield _at_least(timer.least_us, timer.step, step)
            yield _not_overdue(timer, step)
        elif kind == "cancel_timer" and data in timers:
            yield _not_overdue(timers.pop(data), step)
        elif kind == "set_timer":
            name, least_us, most_us = data
            if name in timers:
                yield _not_overdue(timers[name], step)
            timers[name] = _TimerSetting(step, least_us - pace.early_us, most_us + pace.late_us)
        elif kind == "crash":
            for timer in timers.values():
                yield _not_overdue(timer, latest_step[node])
            timers.clear()

    for node, timers in pending.items():
        for timer in timers.values():
            yield _not_overdue(timer, latest_step[node])


def _not_overdue(timer: _TimerSetting, step: int) -> Constraint:
    return _at_most(timer.most_us, timer.step, step)
