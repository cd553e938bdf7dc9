"""Format the faults of a failed simulation, with timestamps, for the failure report."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice

from labkit.nodes.formatting import brief, cut
from labkit.nodes.network_change import NetworkChange
from labkit.nodes.trace import ID, KIND, NODE, TIME, Event
from labkit.runs.excerpt import Excerpt
from labkit.runs.fault_names import fault_counts
from labkit.runs.interception import INTERCEPTION
from labkit.runs.scripted import FAULTS, MESSAGE_FAULTS, Injected, ScriptedSimulation

LINES_MAX = 6
DAMAGE = {"wiped": " with disk loss", "lost": " with loss of unsynced saves", "torn": " with a torn write"}
FATES = {"loss": "lost", "duplication": "duplicated", "late": "delayed", "corruption": "corrupted"}


def fault_lines(run: ScriptedSimulation, excerpt: Excerpt) -> list[str]:
    """Return one line per group of simultaneous faults.

    If there are more than LINES_MAX groups, list those nearest to the steps that the report shows
    (`excerpt`), and give only a count of the other faults.
    """
    groups: dict[tuple[object, ...], list[Injected]] = {}
    for one in run.injected_of(FAULTS):
        key = (one.row,) if one.kind in (*MESSAGE_FAULTS, INTERCEPTION) else (one.kind, one.time_us)
        groups.setdefault(key, []).append(one)
    nodes, rows = {"", *(step.node for step in excerpt.steps)}, [step.row for step in excerpt.steps] or [0]

    def distance(group: list[Injected]) -> tuple[bool, bool, int]:
        first = group[0]
        return (
            first.kind in MESSAGE_FAULTS and excerpt.step_at(first.row) not in excerpt.steps,
            all(run.trace[one.row].node not in nodes for one in group),
            min(abs(first.row - row) for row in rows),
        )

    ranked = sorted(groups.values(), key=distance)
    count = LINES_MAX - (len(ranked) > LINES_MAX)
    shown = sorted(ranked[:count], key=lambda group: group[0].row)
    lines = [f"{milliseconds(group[0].time_us)}: {cut(_described(run, group), 140)}" for group in shown]
    if others := Counter(one.kind for group in ranked[count:] for one in group):
        # An INTERCEPTION fault is a rule that may affect many messages. Rename the key, so that the number
        # of rules is not reported as "intercepted messages".
        others["message rule"] = others.pop(INTERCEPTION, 0)
        lines.append(f"not listed: {fault_counts(+others)}")
    return lines


def milliseconds(time_us: int | None) -> str:
    """Format a time in microseconds as milliseconds."""
    return f"{round((time_us or 0) / 1000, 1):g} ms"


def _described(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    kind, row = group[0].kind, group[0].row
    event, later = run.trace[row], islice(run.trace.rows, row + 1, None)
    if kind in MESSAGE_FAULTS:
        times = [milliseconds(one[TIME]) for one in later if one[KIND] == "deliver" and one[ID] == event.id]
        fates = " and ".join(dict.fromkeys(FATES[one.kind] for one in group))
        arrivals = f" (arrives at {' and '.join(times)})" if times else ""
        return f"{event.node} → {event.peer} {brief(event.data, 48)} is {fates}{arrivals}"
    if kind in ("crash", "pause"):
        alike: dict[str, list[str]] = {}
        for one in group:
            alike.setdefault(_outage(run, one), []).append(run.trace[one.row].node)
        return "; ".join(f"{kind} of {', '.join(ids)}{how}" for how, ids in alike.items())
    texts = cut(", ".join(run.trace[one.row].data for one in group), 90)
    if kind == "clock":
        return texts
    end_us = _lift_time(run, row) if kind == INTERCEPTION else _heal_time(run, group)
    until = "" if end_us is None else f", until {milliseconds(end_us)}"
    return f"{'partition ' * (kind == 'partition')}{texts}{until}"


def _network_changes(run: ScriptedSimulation, first_row: int) -> Iterator[tuple[int, Event]]:
    """Yield the ``net`` events from `first_row` on, each with its index in the trace."""
    events = islice(enumerate(run.trace), first_row, None)
    return ((row, event) for row, event in events if event.kind == "net")


def _lift_time(run: ScriptedSimulation, row: int) -> int | None:
    """Return the time at which the message rule that was added at `row` is lifted, or None."""
    rule = run.trace[row].data
    changes = (event for _, event in _network_changes(run, row))
    return next((e.time_us for e in changes if e.data.action == "lift" and e.data.rule == rule), None)


def _heal_time(run: ScriptedSimulation, group: Sequence[Injected]) -> int | None:
    """Return the time at which the last link affected by the faults in `group` is healed, or None."""
    rows = {fault.row for fault in group}
    remaining: list[NetworkChange] = []
    for row, event in _network_changes(run, min(rows)):
        if row in rows:
            remaining.append(event.data)
        remaining = [rest for fault in remaining if (rest := fault.after(event.data)) is not None]
        if not remaining and row > max(rows):
            return event.time_us
    return None


def _outage(run: ScriptedSimulation, fault: Injected) -> str:
    """Describe a crash or pause: how the node failed, and when it recovered."""
    event, ending = run.trace[fault.row], "start" if fault.kind == "crash" else "resume"
    later = islice(run.trace.rows, fault.row + 1, None)
    time_us = next((one[TIME] for one in later if one[KIND] == ending and one[NODE] == event.node), None)
    if event.kind in ("crash", "pause"):
        how = DAMAGE.get(run.fault_details.get(fault.row, ""), "")
    else:
        how = f" while handling {type(event.data).__name__ if event.kind == 'deliver' else 'a ' + event.kind}"
    return f"{how}, permanently" if time_us is None else f"{how}, until {milliseconds(time_us)}"
