"""Timing feasibility: decide whether an untimed schedule could have occurred in a timed run.

Each message must arrive within the timed run's delay bounds, each timer must fire within its delay range,
and a pending timer must not be overdue when its node takes a step. These are difference constraints of the
form t(b) >= t(a) + w. They are unsatisfiable if and only if their graph has a cycle of positive weight, which
Bellman-Ford detects (Cormen et al., "Difference constraints and shortest paths").
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from labkit.nodes.trace import ENDS, KIND, Trace
from labkit.runs.network import Channel

Constraint = tuple[int, int, int]
"""(a, b, w) means t(b) >= t(a) + w for steps a and b, in microseconds. w may be negative."""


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
    configured = (channels or {}).items()
    links = {ends: (one.least_us, one.tail_us if one.tail else one.most_us) for ends, one in configured}
    sent: dict[tuple[Any, int], int] = {}
    due: dict[tuple[str, Any], tuple[int, int]] = {}
    delays, early, late = list[int](), 0, 0
    ended, gaps = dict[str, int](), list[int]()
    for now, kind, node, peer, data, number in trace.rows:
        if kind == "send":
            sent[node, number] = now
        elif kind == "deliver" and (peer, number) in sent:
            delays.append(took := now - sent[peer, number])
            least, most = links.get((peer, node), (took, took))
            links[peer, node] = min(least, took), max(most, took)
        elif kind in ENDS:
            ended[node] = now
        elif kind == "invoke" and node in ended:
            gaps.append(now - ended[node])
        elif kind == "set_timer":
            name, least, most = data
            due[node, name] = now + least, now + most
        elif kind == "timer" and (node, data) in due:
            least, most = due[node, data]
            early, late = max(early, least - now), max(late, now - most)
    ranges = tuple((*ends, *limits) for ends, limits in sorted(links.items())) if channels else ()
    # A pause counts as loss here, because it can leave messages undelivered beyond their maximum delay.
    lossless = not any(row[KIND] in ("drop", "pause") for row in trace.rows)
    least, most = min(delays, default=0), max(delays, default=0)
    return Pace(least, most, early, late, min(gaps, default=0), ranges, lossless)


def fits(trace: Trace, pace: Pace) -> bool:
    """Return whether the steps of an untimed trace can be given times that satisfy `pace`."""
    constraints = [*_constraints(trace, pace), *_gaps(trace, pace), *_in_flight(trace, pace)]
    earliest, cause = {0: 0}, dict[int, int]()
    for a, b, _ in constraints:
        earliest.setdefault(a, 0)
        earliest.setdefault(b, 0)
    is_settled = False
    while not is_settled:
        is_settled = True
        for a, b, after in constraints:
            if earliest[a] + after > earliest[b]:
                earliest[b], cause[b], is_settled = earliest[a] + after, a, False
        if _has_cycle(cause):
            return False
    return True


def _has_cycle(cause: dict[int, int]) -> bool:
    """Return whether the predecessor graph has a cycle."""
    checked: set[int] = set()
    for step in cause:
        path: set[int] = set()
        here: int | None = step
        while here is not None and here not in checked:
            if here in path:
                return True
            path.add(here)
            here = cause.get(here)
        checked |= path
    return False


def _is_step(kind: str, number: int) -> bool:
    return kind in ("deliver", "timer", "invoke") or (kind == "start" and number > 1)


def _gaps(trace: Trace, pace: Pace) -> Iterator[Constraint]:
    """Yield constraints for the minimum gap between a client's operations."""
    step, ended = 0, dict[str, int]()
    for _, kind, node, _, _, number in trace.rows:
        step += _is_step(kind, number)
        if kind in ENDS:
            ended[node] = step
        elif kind == "invoke" and node in ended:
            yield ended[node], step, pace.gap_us


def _in_flight(trace: Trace, pace: Pace) -> Iterator[Constraint]:
    """For a lossless run, yield constraints ensuring that no in-flight message is overdue at the end."""
    if not pace.lossless:
        return
    slowest = {(source, to): most for source, to, _, most in pace.links}
    step, undelivered = 0, dict[int, tuple[int, int]]()
    for _, kind, node, peer, _, number in trace.rows:
        step += _is_step(kind, number)
        if kind == "send":
            undelivered[number] = step, slowest.get((node, peer or ""), pace.most_us)
        elif kind == "deliver":
            undelivered.pop(number, None)
    for sent, most in undelivered.values():
        yield step, sent, -most


def _constraints(trace: Trace, pace: Pace) -> Iterator[Constraint]:
    """Yield the constraints for step order, message delays and timers. All initial boots are step 0.

    A node may have crashed right after its last step, so its timers constrain only the steps up to that one.
    """
    step, last = 0, dict[str, int]()
    sent, alike = dict[int, int](), dict[tuple[str, str | None, Any], int]()
    timers: dict[tuple[str, Any], tuple[int, int, int]] = {}
    links = {(source, to): (least, most) for source, to, least, most in pace.links}

    def not_due(keys: Iterable[tuple[str, Any]], at: int) -> Iterator[Constraint]:
        for key in keys:
            since, _, most = timers.pop(key, (at, 0, 0))
            yield at, since, -most - pace.late_us

    for _, kind, node, peer, data, number in trace.rows:
        if _is_step(kind, number):
            step += 1
            yield step - 1, step, 0
            last[node] = step
        if kind == "send":
            sent[number] = alike[node, peer, data] = step
        elif kind == "deliver":
            # Identical messages are interchangeable, so the maximum delay is measured from the latest send.
            least, most = links.get((peer or "", node), pace[:2])
            yield sent[number], step, least
            yield step, alike[peer, node, data], -most
        elif kind == "timer":
            since, least, most = timers.pop((node, data))
            yield since, step, least - pace.early_us
            yield step, since, -most - pace.late_us
        elif kind == "cancel_timer":
            yield from not_due([(node, data)], step)
        elif kind == "set_timer":
            yield from not_due([(node, data[0])], step)
            timers[node, data[0]] = step, *data[1:]
        elif kind == "crash":
            yield from not_due([key for key in timers if key[0] == node], last.get(node, 0))
    for key in list(timers):
        yield from not_due([key], last.get(key[0], 0))
