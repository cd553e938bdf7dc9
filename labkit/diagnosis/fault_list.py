"""Format the faults of a failed simulation, with timestamps, for the failure report."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from labkit.diagnosis.excerpt import Excerpt
from labkit.nodes.facts import STORM
from labkit.nodes.formatting import brief, cut
from labkit.nodes.network_change import Ends, NetworkChange
from labkit.nodes.trace import ID, KIND, NODE, TIME, Event
from labkit.runs.fault_names import fault_counts
from labkit.runs.interception import INTERCEPTION, Rule
from labkit.runs.scripted import FAULTS, MESSAGE_FAULTS, Injected, ScriptedSimulation
from labkit.runs.simulation import LATE_COPY
from labkit.state.text import listed
from labkit.state.values import Text

LINES_MAX = 6
AFFECTED_MAX = 50
DAMAGE = {"wiped": " with disk loss", "lost": " with loss of unsynced saves", "torn": " with a torn write"}
NO_FAULTS = "no crash, partition or lost message"
FATES = {"loss": "lost", "duplication": "duplicated", "late": "delayed", "corruption": "corrupted"}


def fault_lines(run: ScriptedSimulation, excerpt: Excerpt) -> list[str]:
    """Return one line per group of simultaneous faults.

    If there are more than LINES_MAX groups, list those nearest to the steps that the report shows
    (`excerpt`), and give only a count of the other faults.
    """
    groups: dict[tuple[object, ...], list[Injected]] = {}
    for one in run.injected_of(FAULTS):
        key = (one.row,) if one.kind in (*MESSAGE_FAULTS, INTERCEPTION, "clock") else (one.kind, one.time_us)
        groups.setdefault(key, []).append(one)
    direct = dict(_direct_cuts(run))
    groups |= {("direct", one): [one] for one in direct}
    nodes, rows = {"", *(step.node for step in excerpt.steps)}, [step.row for step in excerpt.steps] or [0]

    def distance(group: list[Injected]) -> tuple[bool, bool, int]:
        first = group[0]
        if first in direct:
            is_elsewhere = not any(nodes.issuperset(ends) for ends in direct[first])
        else:
            is_elsewhere = all(run.trace[one.row].node not in nodes for one in group)
        is_hidden = first.kind in MESSAGE_FAULTS and excerpt.step_at(first.row) not in excerpt.steps
        is_repair = first.kind == "clock" and run.trace[first.row].data.action == "normal clock"
        return is_hidden or is_repair, is_elsewhere, min(abs(first.row - row) for row in rows)

    def line(group: list[Injected]) -> str:
        first = group[0]
        text = _described_direct(run, first, direct[first]) if first in direct else _described(run, group)
        return f"{milliseconds(first.time_us)}: {cut(text, 170)}"

    ranked = sorted(groups.values(), key=distance)
    count = LINES_MAX - (len(ranked) > LINES_MAX)
    shown = sorted(ranked[:count], key=lambda group: group[0].row)
    lines = list(map(line, shown))
    if others := Counter(one.kind for group in ranked[count:] for one in group):
        # An INTERCEPTION fault is a rule that may affect many messages. Rename the key, so that the number
        # of rules is not reported as "intercepted messages".
        others["message rule"] = others.pop(INTERCEPTION, 0)
        lines.append(f"not listed: {fault_counts(+others)}")
    return lines or [NO_FAULTS]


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
    if kind == LATE_COPY:
        return f"a late copy of {event.peer} → {event.node} {brief(event.data, 48)} arrives"
    if kind in ("crash", "pause"):
        alike: dict[str, list[str]] = {}
        for one in group:
            alike.setdefault(_outage(run, one), []).append(run.trace[one.row].node)
        return "; ".join(f"{kind} of {', '.join(ids)}{how}" for how, ids in alike.items())
    return _network_fault(run, group)


def _network_fault(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    kind = group[0].kind
    row = group[0].row
    texts = cut(", ".join(run.trace[one.row].data for one in group), 90)
    if kind == "clock":
        return texts
    end_us = _lift_time(run, row) if kind == INTERCEPTION else _heal_time(run, group)
    until = "" if end_us is None else f", until {milliseconds(end_us)}"
    if kind == INTERCEPTION:
        return f"{texts}{_affected(run.rules_at[row])}{until}"
    return f"partition {texts}{until}" if kind == "partition" else f"{texts}{until}"


def _affected(rule: Rule) -> str:
    """Name the classes of the messages that a rule has selected."""
    counts = Counter(type(message).__name__ for _, _, message in rule.messages)
    named = [Text(f"{count} {name}") for name, count in counts.items()]
    return f" ({listed(named, AFFECTED_MAX)})" if named else ""


def _direct_cuts(run: ScriptedSimulation) -> Iterator[tuple[Injected, frozenset[Ends]]]:
    """Yield each partition that was made through ``run.network``, with the links that it newly cut."""
    before = frozenset[Ends]()
    for time_us, cuts in run.cuts_at.items():
        if time_us in run.direct_cuts and cuts - before:
            yield run.direct_cuts[time_us], cuts - before
        before = cuts


def _described_direct(run: ScriptedSimulation, fault: Injected, links: frozenset[Ends]) -> str:
    healed = (time for time, cuts in run.cuts_at.items() if time > fault.time_us and links.isdisjoint(cuts))
    end_us = next(healed, None)
    until = "" if end_us is None else f", until {milliseconds(end_us)}"
    return f"partition {cut(', '.join(_cuts(links)), 90)}{until}"


def _cuts(links: Iterable[Ends]) -> Iterator[str]:
    """Describe cut links briefly, starting with the node that has lost the most links in both directions.

    >>> list(_cuts([("n1", "n2"), ("n2", "n1"), ("n2", "n3"), ("n3", "n2"), ("n1", "n3")]))
    ['n2 | n1 n3', 'n1 ✗ n3']
    """
    links = set(links)
    both_ways = {(a, b) for a, b in links if (b, a) in links}
    one_way = sorted(links - both_ways)
    while both_ways:
        node = Counter(a for a, _ in sorted(both_ways)).most_common(1)[0][0]
        yield f"{node} | {' '.join(sorted(b for a, b in both_ways if a == node))}"
        both_ways = {ends for ends in both_ways if node not in ends}
    yield from (f"{a} ✗ {b}" for a, b in one_way)


def _network_changes(run: ScriptedSimulation, first_row: int) -> Iterator[tuple[int, Event]]:
    """Yield the ``net`` events from `first_row` on, each with its index in the trace."""
    events = islice(enumerate(run.trace), first_row, None)
    return ((row, event) for row, event in events if event.kind == "net")


def _lift_time(run: ScriptedSimulation, row: int) -> int | None:
    """Return the time at which the message rule that was added at `row` is lifted, or None."""
    rule = run.trace[row].data
    changes = (event for _, event in _network_changes(run, row))
    return next((e.time_us for e in changes if e.data.rule == rule), None)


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
        how = f" while handling {_input(event)}"
    if time_us is not None:
        return f"{how}, until {milliseconds(time_us)}"
    is_cut_short = run.violation and run.violation.rule == STORM  # the report omits the rest of a storm
    return how if is_cut_short else f"{how}, permanently"


def _input(event: Event) -> str:
    if event.kind == "deliver":
        return type(event.data).__name__
    return "an operation" if event.kind == "invoke" else f"a {event.kind}"
