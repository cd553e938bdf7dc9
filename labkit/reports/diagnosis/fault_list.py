"""List the faults of a failed simulation for its report. ``fault_lines`` returns lines such as:

    30 ms: crash of n3 with disk loss, until 40 ms
    55 ms: partition n2 | n1 n3, until 90 ms

Each fault is an ``Injected`` record, whose ``row`` is its position in the trace.
``MESSAGE_FAULTS`` are random faults of single messages, such as a loss.
An *interception* is a rule that drops or delays selected messages.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain, islice
from typing import NamedTuple

from labkit.nodes.facts import STORM
from labkit.nodes.text.fault_names import fault_counts
from labkit.nodes.text.network_change import LinkEnds, NetworkChange
from labkit.nodes.trace import ID, KIND, NODE, TIME, Event
from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.runs.simulator.injections import FAULTS, MESSAGE_FAULTS, Injected
from labkit.runs.simulator.interception import INTERCEPTION, Rule
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.runs.simulator.simulation import LATE_COPY
from labkit.support.state.text import brief, comma_separated
from labkit.support.state.text import cut as truncate
from labkit.support.state.values import Text

LINES_MAX = 6
DESCRIPTION_MAX = 170  # characters
UNGROUPED_KINDS = (*MESSAGE_FAULTS, INTERCEPTION, "clock")
"""Simultaneous faults of these kinds get separate lines, unless they affect the same event."""
NO_FAULTS = "no crash, partition or lost message"


class _FaultGroup(NamedTuple):
    """The faults that share a line."""

    faults: list[Injected]
    locations: Collection[tuple[str, ...]]
    """The affected nodes or links, each as a tuple of nodes."""
    describe: Callable[[], str]
    """Called only if the group is listed, because it searches the trace."""


def fault_lines(run: ScriptedSimulation, excerpt: Excerpt) -> list[str]:
    """Return one line per group of simultaneous faults.

    If there are more than LINES_MAX groups, list those nearest to the steps that the report shows
    (`excerpt`), and give only a count of the other faults.
    """
    groups = _nearest_first(_fault_groups(run), run, excerpt)
    listed_count = LINES_MAX if len(groups) <= LINES_MAX else LINES_MAX - 1  # one line counts the rest

    lines = []
    for group in sorted(groups[:listed_count], key=lambda group: group.faults[0].row):
        start = milliseconds(group.faults[0].time_us)
        lines.append(f"{start}: {truncate(group.describe(), DESCRIPTION_MAX)}")

    if unlisted := groups[listed_count:]:
        lines.append(_unlisted_line(chain.from_iterable(group.faults for group in unlisted)))
    return lines or [NO_FAULTS]


def _fault_groups(run: ScriptedSimulation) -> Iterator[_FaultGroup]:
    """Yield the faults in the trace, and then the partitions that were made directly on ``run.network``."""
    direct_cuts = dict(direct_cuts_in(run))
    for faults in _grouped(run.injected_of(FAULTS)) + [[fault] for fault in direct_cuts]:
        if links := direct_cuts.get(faults[0]):
            yield _FaultGroup(faults, links, partial(describe_direct_cut, run, faults[0], links))
        else:
            nodes = [(run.trace[fault.row].node,) for fault in faults]
            yield _FaultGroup(faults, nodes, partial(describe_faults, run, faults))


def _grouped(faults: Iterable[Injected]) -> list[list[Injected]]:
    """Group the faults that share a line."""
    groups: dict[object, list[Injected]] = {}
    for fault in faults:
        key = fault.row if fault.kind in UNGROUPED_KINDS else (fault.kind, fault.time_us)
        groups.setdefault(key, []).append(fault)
    return list(groups.values())


def _nearest_first(
    groups: Iterable[_FaultGroup], run: ScriptedSimulation, excerpt: Excerpt
) -> list[_FaultGroup]:
    """Sort groups of faults by their distance from the steps that the report shows."""
    shown_nodes = {step.node for step in excerpt.steps} | {""}  # a network change has the node ""
    shown_rows = [step.row for step in excerpt.steps] or [0]

    def distance(group: _FaultGroup) -> tuple[bool, bool, int]:
        first = group.faults[0]
        is_on_other_nodes = not any(map(shown_nodes.issuperset, group.locations))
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


# -- Partitions that have no event in the trace ----------------------------------------------------


def direct_cuts_in(run: ScriptedSimulation) -> Iterator[tuple[Injected, frozenset[LinkEnds]]]:
    """Yield each partition that was made through ``run.network``, with the links that it newly cut.

    Unlike other faults, these *direct cuts* have no event in the trace. They are reconstructed from
    ``run.cuts_at``, which maps a time to all links that are down from then on. A link is a (source, target)
    pair.
    """
    already_cut = frozenset[LinkEnds]()
    for time_us, cut_links in run.cuts_at.items():
        if time_us in run.direct_cuts and (newly_cut := cut_links - already_cut):
            yield run.direct_cuts[time_us], newly_cut
        already_cut = cut_links


def describe_direct_cut(run: ScriptedSimulation, fault: Injected, links: frozenset[LinkEnds]) -> str:
    """Return a text such as "partition n2 | n1 n3, until 90 ms"."""
    healed = (time for time, cuts in run.cuts_at.items() if time > fault.time_us and links.isdisjoint(cuts))
    end_us = next(healed, None)
    text = truncate(", ".join(_describe_links(links)), NETWORK_CHANGE_MAX)
    return f"partition {text}{until_text(end_us)}"


def _describe_links(links: Iterable[LinkEnds]) -> Iterator[str]:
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


# -- Describing a group of faults ------------------------------------------------------------------

# The numbers of characters for the parts of a description.
NETWORK_CHANGE_MAX = 90
MESSAGE_MAX = 48
AFFECTED_MAX = 50

# The wording for what a crash did to the node's storage.
DAMAGE = {"wiped": " with disk loss", "lost": " with loss of unsynced saves", "torn": " with a torn write"}
FATES = {"loss": "lost", "duplication": "duplicated", "late": "delayed", "corruption": "corrupted"}


def describe_faults(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    """Describe faults of one kind at one time, or all faults that affected one message."""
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

    times = " and ".join(map(milliseconds, arrival_times(run, group[0])))
    return f"{text} (arrives at {times})" if times else text


def _node_fault(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    """Describe simultaneous crashes or pauses. Nodes with the same outage are named together."""
    nodes_by_outage: dict[str, list[str]] = {}
    for fault in group:
        nodes_by_outage.setdefault(_outage(run, fault), []).append(run.trace[fault.row].node)
    kind = group[0].kind
    return "; ".join(f"{kind} of {', '.join(nodes)}{outage}" for outage, nodes in nodes_by_outage.items())


def _outage(run: ScriptedSimulation, fault: Injected) -> str:
    """Describe a crash or pause: how the node failed, and when it recovered."""
    event = run.trace[fault.row]
    recovery_us = recovery_time(run, fault)

    if event.kind in ("crash", "pause"):
        circumstances = DAMAGE.get(run.fault_details.get(fault.row, ""), "")
    else:  # the node crashed inside a handler, and `event` is that handler's input
        circumstances = f" while handling {_describe_input(event)}"
    if recovery_us is not None:
        return circumstances + until_text(recovery_us)
    # The report omits the rest of a message storm (messages that multiply without end).
    is_storm = run.violation and run.violation.rule == STORM
    return circumstances if is_storm else f"{circumstances}, permanently"


def _describe_input(event: Event) -> str:
    if event.kind == "deliver":
        return type(event.data).__name__
    return "an operation" if event.kind == "invoke" else f"a {event.kind}"


def _network_fault(run: ScriptedSimulation, group: Sequence[Injected]) -> str:
    """Describe a change to links, message rules or clocks. The trace has its text as the event's data."""
    kind = group[0].kind
    row = group[0].row
    text = truncate(", ".join(run.trace[fault.row].data for fault in group), NETWORK_CHANGE_MAX)
    if kind == "clock":
        return text
    if kind == INTERCEPTION:
        return text + _intercepted_messages(run.rules_at[row]) + until_text(lift_time(run, row))
    if kind == "partition":
        text = f"partition {text}"
    return text + until_text(heal_time(run, group))


def _intercepted_messages(rule: Rule) -> str:
    """Name the classes of the messages that a rule has selected."""
    counts = Counter(type(message).__name__ for _, _, message in rule.messages)
    named = [Text(f"{count} {name}") for name, count in counts.items()]
    return f" ({comma_separated(named, AFFECTED_MAX)})" if named else ""


def milliseconds(time_us: int | None) -> str:
    """Format a time in microseconds as milliseconds."""
    return f"{round((time_us or 0) / 1000, 1):g} ms"


def until_text(end_us: int | None) -> str:
    """Return a suffix such as ", until 40 ms", or "" for a fault that never ends."""
    return "" if end_us is None else f", until {milliseconds(end_us)}"


# -- Finding when a fault ended (in microseconds; None means never) --------------------------------


def recovery_time(run: ScriptedSimulation, fault: Injected) -> int | None:
    """Return the time at which a crashed node restarts, or a paused node resumes."""
    node = run.trace[fault.row].node
    recovery_kind = "start" if fault.kind == "crash" else "resume"
    later = islice(run.trace.rows, fault.row + 1, None)
    return next(
        (event[TIME] for event in later if event[KIND] == recovery_kind and event[NODE] == node), None
    )


def arrival_times(run: ScriptedSimulation, fault: Injected) -> list[int | None]:
    """Return the time of each delivery of the message that `fault` affected."""
    message_id = run.trace[fault.row].id
    later = islice(run.trace.rows, fault.row + 1, None)
    return [event[TIME] for event in later if event[KIND] == "deliver" and event[ID] == message_id]


def lift_time(run: ScriptedSimulation, row: int) -> int | None:
    """Return the time at which the message rule that was added at `row` is lifted, or None."""
    rule_text = run.trace[row].data
    for _, event in _network_changes(run, row):
        lifted_rule = event.data.rule
        if lifted_rule == rule_text:
            return event.time_us
    return None


def heal_time(run: ScriptedSimulation, group: Sequence[Injected]) -> int | None:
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


def _network_changes(run: ScriptedSimulation, first_row: int) -> Iterator[tuple[int, Event]]:
    """Yield the ``net`` events from `first_row` on, each with its index in the trace.

    Their data is a ``NetworkChange``: a description that also says which links or rule it affects.
    """
    events = islice(enumerate(run.trace), first_row, None)
    return ((row, event) for row, event in events if event.kind == "net")
