"""List the faults of a failed simulation for its report. ``fault_lines`` returns lines such as:

    30 ms: crash of n3 with disk loss, until 40 ms
    55 ms: partition n2 | n1 n3, until 90 ms

Each fault is an ``Injected`` record, whose ``row`` is the index of its event in the trace. The exception is a
*direct cut*: a partition that a scenario made through ``run.network``, for which the trace has no event.
An *interception* is a rule that drops or delays selected messages.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from labkit.diagnosis.excerpt import Excerpt
from labkit.nodes.facts import STORM
from labkit.nodes.formatting import brief
from labkit.nodes.formatting import cut as truncate
from labkit.nodes.network_change import Ends, NetworkChange
from labkit.nodes.trace import ID, KIND, NODE, TIME, Event
from labkit.runs.fault_names import fault_counts
from labkit.runs.interception import INTERCEPTION, Rule
from labkit.runs.scripted import FAULTS, MESSAGE_FAULTS, Injected, ScriptedSimulation
from labkit.runs.simulation import LATE_COPY
from labkit.state.text import listed
from labkit.state.values import Text

LINES_MAX = 6
# The numbers of characters for a fault's description, and for its parts.
DESCRIPTION_MAX = 170
NETWORK_CHANGE_MAX = 90
MESSAGE_MAX = 48
AFFECTED_MAX = 50

UNGROUPED_KINDS = (*MESSAGE_FAULTS, INTERCEPTION, "clock")
"""Simultaneous faults of these kinds get separate lines, unless they affect the same event."""
# The wording for what a crash did to the node's storage.
DAMAGE = {"wiped": " with disk loss", "lost": " with loss of unsynced saves", "torn": " with a torn write"}
NO_FAULTS = "no crash, partition or lost message"
FATES = {"loss": "lost", "duplication": "duplicated", "late": "delayed", "corruption": "corrupted"}


def fault_lines(run: ScriptedSimulation, excerpt: Excerpt) -> list[str]:
    """Return one line per group of simultaneous faults.

    If there are more than LINES_MAX groups, list those nearest to the steps that the report shows
    (`excerpt`), and give only a count of the other faults.
    """
    direct_cuts = dict(_direct_cuts(run))
    groups = _grouped(run.injected_of(FAULTS)) + [[fault] for fault in direct_cuts]
    groups = _nearest_first(groups, run, excerpt, direct_cuts)
    listed_count = LINES_MAX if len(groups) <= LINES_MAX else LINES_MAX - 1  # one line counts the rest

    lines = []
    for group in sorted(groups[:listed_count], key=lambda group: group[0].row):
        first = group[0]
        if first in direct_cuts:
            text = _describe_direct_cut(run, first, direct_cuts[first])
        else:
            text = _describe_group(run, group)
        lines.append(f"{milliseconds(first.time_us)}: {truncate(text, DESCRIPTION_MAX)}")

    if unlisted := groups[listed_count:]:
        lines.append(_unlisted_line(chain.from_iterable(unlisted)))
    return lines or [NO_FAULTS]


def _grouped(faults: Iterable[Injected]) -> list[list[Injected]]:
    """Group the faults that share a line."""
    groups: dict[object, list[Injected]] = {}
    for fault in faults:
        key = fault.row if fault.kind in UNGROUPED_KINDS else (fault.kind, fault.time_us)
        groups.setdefault(key, []).append(fault)
    return list(groups.values())


def _nearest_first(
    groups: list[list[Injected]],
    run: ScriptedSimulation,
    excerpt: Excerpt,
    direct_cuts: dict[Injected, frozenset[Ends]],
) -> list[list[Injected]]:
    """Sort groups of faults by their distance from the steps that the report shows."""
    shown_nodes = {step.node for step in excerpt.steps} | {""}  # a network change has the node ""
    shown_rows = [step.row for step in excerpt.steps] or [0]

    def distance(group: list[Injected]) -> tuple[bool, bool, int]:
        first = group[0]
        if first in direct_cuts:
            is_on_other_nodes = not any(shown_nodes.issuperset(link) for link in direct_cuts[first])
        else:
            is_on_other_nodes = all(run.trace[fault.row].node not in shown_nodes for fault in group)
        is_in_unshown_step = first.kind in MESSAGE_FAULTS and excerpt.step_at(first.row) not in excerpt.steps
        is_repair = first.kind == "clock" and run.trace[first.row].data.action == "normal clock"
        rows_away = min(abs(first.row - row) for row in shown_rows)
        return is_in_unshown_step or is_repair, is_on_other_nodes, rows_away

    return sorted(groups, key=distance)


def _unlisted_line(faults: Iterable[Injected]) -> str:
    counts = Counter(fault.kind for fault in faults)
    if INTERCEPTION in counts:
        # A rule may affect many messages. Rename the key, so that the number of rules is not reported as
        # "intercepted messages".
        counts["message rule"] = counts.pop(INTERCEPTION)
    return f"not listed: {fault_counts(counts)}"


def milliseconds(time_us: int | None) -> str:
    """Format a time in microseconds as milliseconds."""
    return f"{round((time_us or 0) / 1000, 1):g} ms"


def _until(end_us: int | None) -> str:
    return "" if end_us is None else f", until {milliseconds(end_us)}"


def _describe_group(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    first = group[0]
    if first.kind in MESSAGE_FAULTS:
        return _message_fault(run, group)
    if first.kind == LATE_COPY:
        event = run.trace[first.row]
        return f"a late copy of {event.peer} → {event.node} {brief(event.data, MESSAGE_MAX)} arrives"
    if first.kind in ("crash", "pause"):
        return _node_fault(run, group)
    return _network_fault(run, group)


def _message_fault(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    """Describe the faults that affected one message, and say when it arrived."""
    send = run.trace[group[0].row]
    fates = " and ".join(dict.fromkeys(FATES[fault.kind] for fault in group))
    text = f"{send.node} → {send.peer} {brief(send.data, MESSAGE_MAX)} is {fates}"

    later_rows = islice(run.trace.rows, group[0].row + 1, None)
    deliveries = (row for row in later_rows if row[KIND] == "deliver" and row[ID] == send.id)
    times = " and ".join(milliseconds(row[TIME]) for row in deliveries)
    return f"{text} (arrives at {times})" if times else text


def _node_fault(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    """Describe simultaneous crashes or pauses. Nodes with the same outage are named together."""
    nodes_by_outage: dict[str, list[str]] = {}
    for fault in group:
        nodes_by_outage.setdefault(_outage(run, fault), []).append(run.trace[fault.row].node)
    kind = group[0].kind
    return "; ".join(f"{kind} of {', '.join(nodes)}{outage}" for outage, nodes in nodes_by_outage.items())


def _network_fault(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    """Describe a change to links, message rules or clocks. The trace has its text as the event's data."""
    kind = group[0].kind
    row = group[0].row
    text = truncate(", ".join(run.trace[fault.row].data for fault in group), NETWORK_CHANGE_MAX)
    if kind == "clock":
        return text
    if kind == INTERCEPTION:
        return text + _intercepted_messages(run.rules_at[row]) + _until(_lift_time(run, row))
    if kind == "partition":
        text = f"partition {text}"
    return text + _until(_heal_time(run, group))


def _intercepted_messages(rule: Rule) -> str:
    """Name the classes of the messages that a rule has selected."""
    counts = Counter(type(message).__name__ for _, _, message in rule.messages)
    named = [Text(f"{count} {name}") for name, count in counts.items()]
    return f" ({listed(named, AFFECTED_MAX)})" if named else ""


def _direct_cuts(run: ScriptedSimulation) -> Iterator[tuple[Injected, frozenset[Ends]]]:
    """Yield each partition that was made through ``run.network``, with the links that it newly cut."""
    already_cut = frozenset[Ends]()
    for time_us, cut_links in run.cuts_at.items():
        if time_us in run.direct_cuts and (newly_cut := cut_links - already_cut):
            yield run.direct_cuts[time_us], newly_cut
        already_cut = cut_links


def _describe_direct_cut(run: ScriptedSimulation, fault: Injected, links: frozenset[Ends]) -> str:
    healed = (time for time, cuts in run.cuts_at.items() if time > fault.time_us and links.isdisjoint(cuts))
    end_us = next(healed, None)
    text = truncate(", ".join(_describe_links(links)), NETWORK_CHANGE_MAX)
    return f"partition {text}{_until(end_us)}"


def _describe_links(links: Iterable[Ends]) -> Iterator[str]:
    """Describe cut links briefly, starting with the node that has lost the most links in both directions.

    >>> list(_describe_links([("n1", "n2"), ("n2", "n1"), ("n2", "n3"), ("n3", "n2"), ("n1", "n3")]))
    ['n2 | n1 n3', 'n1 ✗ n3']
    """
    links = set(links)
    both_ways = {(source, target) for source, target in links if (target, source) in links}
    one_way = sorted(links - both_ways)
    while both_ways:
        cut_counts = Counter(source for source, _ in sorted(both_ways))
        node, _ = cut_counts.most_common(1)[0]
        peers = sorted(target for source, target in both_ways if source == node)
        yield f"{node} | {' '.join(peers)}"
        both_ways = {ends for ends in both_ways if node not in ends}
    yield from (f"{source} ✗ {target}" for source, target in one_way)


def _network_changes(run: ScriptedSimulation, first_row: int) -> Iterator[tuple[int, Event]]:
    """Yield the ``net`` events from `first_row` on, each with its index in the trace."""
    events = islice(enumerate(run.trace), first_row, None)
    return ((row, event) for row, event in events if event.kind == "net")


def _lift_time(run: ScriptedSimulation, row: int) -> int | None:
    """Return the time at which the message rule that was added at `row` is lifted, or None."""
    rule_text = run.trace[row].data
    for _, event in _network_changes(run, row):
        lifted_rule = event.data.rule
        if lifted_rule == rule_text:
            return event.time_us
    return None


def _heal_time(run: ScriptedSimulation, group: Sequence[Injected]) -> int | None:
    """Return the time at which the last link affected by the faults in `group` is healed, or None."""
    rows = {fault.row for fault in group}
    remaining: list[NetworkChange] = []
    for row, event in _network_changes(run, min(rows)):
        if row in rows:
            remaining.append(event.data)
        # ``after`` returns the part of a fault that outlasts this change, or None if it is fully healed.
        after_change = (fault.after(event.data) for fault in remaining)
        remaining = [fault for fault in after_change if fault is not None]
        if not remaining and row > max(rows):
            return event.time_us
    return None


def _outage(run: ScriptedSimulation, fault: Injected) -> str:
    """Describe a crash or pause: how the node failed, and when it recovered."""
    event = run.trace[fault.row]
    recovery_kind = "start" if fault.kind == "crash" else "resume"
    later_rows = islice(run.trace.rows, fault.row + 1, None)
    recoveries = (row[TIME] for row in later_rows if row[KIND] == recovery_kind and row[NODE] == event.node)
    recovery_us = next(recoveries, None)

    if event.kind in ("crash", "pause"):
        circumstances = DAMAGE.get(run.fault_details.get(fault.row, ""), "")
    else:  # the node crashed inside a handler, and `event` is that handler's input
        circumstances = f" while handling {_describe_input(event)}"
    if recovery_us is not None:
        return circumstances + _until(recovery_us)
    is_storm = run.violation and run.violation.rule == STORM  # the report omits the rest of a storm
    return circumstances if is_storm else f"{circumstances}, permanently"


def _describe_input(event: Event) -> str:
    if event.kind == "deliver":
        return type(event.data).__name__
    return "an operation" if event.kind == "invoke" else f"a {event.kind}"
