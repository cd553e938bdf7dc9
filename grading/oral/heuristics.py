"""Propose events that help to explain a failed run. ``relevance`` merges the proposals for an examiner.

The run is that of a student's program with one small change, and a *step* is one handler call. Its timeline
already has an *outline*: the *decisive* step, in which the change causes the failure, and the steps that show
the failure. Each public function here answers one further question. For example, if a node wrongly grants a
vote, ``sending_steps`` finds the step that requested the vote, and ``consequences`` the step that counts it.

Lists start with the best proposal. In projects that build on a replicated log, a step's input can be a log
*entry* instead of a message: one step submits the entry, and each replica applies it in a later one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import islice

from grading.oral.faults import FaultGroup, fault_groups
from grading.oral.results import changes_to_write
from grading.oral.timeline import FailureTimeline, application_of, changed_attributes, descendants
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.formatting import state_changes

RARE_CHANGES_MAX = 3
"""An attribute that changes at most this often between the cause and the failure marks a turning point."""

HOPS_MAX = 2
"""How far a chain of messages is followed back from a step of the outline."""

# The most proposals of each kind. A sheet has only about ten rows.
SENDERS_MAX = 3
LOSSES_MAX = 2
GAINS_MAX = 3
TURNING_POINTS_MAX = 8
EARLIER_FAULTS_MAX = 3


def earlier_arrivals(timeline: FailureTimeline, step: RunStep) -> list[RunStep]:
    """If a step's entry or message is a repetition, return the steps that had it first."""
    applies_entries = bool(step.applied)
    if applies_entries:
        return [applied.earlier for applied in timeline.entries_of(step) if applied.earlier]
    if step.event.kind != "deliver":
        return []
    if timeline.is_stalled and not step.is_duplicate:  # a client that gets no reply keeps retrying
        return []
    for earlier in timeline.steps_before(step):
        if earlier.node == step.node and earlier.event.data == step.event.data:
            return [earlier]
    return []


def first_execution(timeline: FailureTimeline, step: RunStep) -> RunStep | None:
    """If a step changes state and repeats a reply to a client, return the step that first sent it."""
    if not changed_attributes(step):
        return None
    replies = _replies(timeline, step)
    for earlier in timeline.steps_before(step):
        if any(reply in replies for reply in _replies(timeline, earlier)):
            return earlier
    return None


def _replies(timeline: FailureTimeline, step: RunStep) -> list[tuple[str | None, object]]:
    """Return a step's messages to clients, as (client, message)."""
    sends = (effect for effect in step.effects if effect.kind == "send")
    return [(send.peer, send.data) for send in sends if send.peer not in timeline.servers]


def sending_steps(timeline: FailureTimeline) -> list[RunStep]:
    """Return the servers' steps that sent the messages on which the outline's steps act."""
    outline = timeline.outline
    decisive, *others = outline
    senders: list[RunStep] = []
    for step in (*others, decisive):
        senders += islice(_chain_of_senders(timeline, step), HOPS_MAX)
    senders = [step for step in senders if step not in outline and step.event.kind != "start"]
    senders.sort(key=lambda step: step.node != decisive.node)
    return senders[:SENDERS_MAX]


def _chain_of_senders(timeline: FailureTimeline, step: RunStep) -> Iterator[RunStep]:
    """Yield the server's step that sent a step's message or entry, then its sender, and so on."""
    entries = timeline.entries_of(step)
    # For a log entry, continue from the step that submitted it. A step's ``cause`` sent its input.
    arrival = entries[-1].submitted if entries else step
    if arrival is None or arrival.cause is None:
        return
    if arrival.visible_event.kind == "deliver" and arrival.event.peer in timeline.servers:
        yield arrival.cause
        yield from _chain_of_senders(timeline, arrival.cause)


def consequences(timeline: FailureTimeline) -> list[RunStep]:
    """Return the steps that the decisive step's messages lead to, and its node's next update."""
    direct = _affected_deliveries(timeline)
    reached = []
    for step in (*direct, *descendants(direct)):
        is_in_scope = step.node in timeline.servers and step.number <= timeline.last.number
        if is_in_scope and (step in direct or changed_attributes(step)):
            reached.append(step)

    # A broadcast reaches many steps, which must not crowd out the other proposals.
    nearest = reached[:2]
    further = reached[2:4]
    return [*nearest, *_next_update(timeline), *timeline.stalled_attempts(), *further]


def _affected_deliveries(timeline: FailureTimeline) -> list[RunStep]:
    """Return the steps that receive a message on which the change has a bearing.

    Either only the changed code sends that message, or it is the first after a missing save or a restart.
    """
    deliveries = timeline.decisive.deliveries
    new_classes = timeline.cause.contrast["new_messages"]
    affected = [step for step in deliveries if type(step.event.data).__name__ in new_classes]
    skips_save = bool(timeline.unsaved)
    if skips_save:
        affected += deliveries[:1]
    for step in timeline.outline:
        if step.is_restart:
            affected += step.deliveries[:1]
    return [application_of(step) for step in affected]


def _next_update(timeline: FailureTimeline) -> list[RunStep]:
    """Return the next step, if any, that updates an attribute that the change affected."""
    affected = set(timeline.cause.contrast["attributes"])
    for step in timeline.later_steps_of_node():
        if changed_attributes(step) & affected and _has_visible_changes(step):
            return [step]
    return []


def losses_and_gains(timeline: FailureTimeline) -> list[RunStep]:
    """If a write is lost or repeated, return the steps in which a server loses or gains its value."""
    key = timeline.harm.key if timeline.harm else ""
    losses = []
    gains = []
    under_key = set()  # the steps that store the value under the write's key, and not just in a queue
    for step in timeline.steps[: timeline.last.number]:
        if step.node not in timeline.servers:
            continue
        changes = changes_to_write(step, timeline.wording)
        changes_at_key = [change for change in changes if key in change.path]
        if changes_at_key:
            under_key.add(step)
        gained = sum(timeline.wording.occurrences_gained(change) for change in changes_at_key or changes)
        if gained > 0:
            gains.append(step)
        elif gained < 0:
            losses.append(step)

    # Prefer gains under the key, and among those the ones at the decisive step's node.
    gains.sort(key=lambda step: (step not in under_key, step.node != timeline.decisive.node))
    return losses[:LOSSES_MAX] + gains[:GAINS_MAX]


def turning_points(timeline: FailureTimeline) -> list[RunStep]:
    """Return the steps that change an attribute that rarely changes, such as a role or a view."""
    steps = [
        step
        for step in timeline.after_decisive
        if step.node in timeline.servers and step.event.kind != "start"
    ]
    counts = Counter((step.node, name) for step in steps for name in changed_attributes(step))

    def rare_changes(step: RunStep) -> int:
        return sum(counts[step.node, name] <= RARE_CHANGES_MAX for name in changed_attributes(step))

    points = [step for step in steps if rare_changes(step) and _has_visible_changes(step)]
    points.sort(key=lambda step: (step.node not in timeline.outline_nodes, -rare_changes(step)))
    return points[:TURNING_POINTS_MAX]


def ranked_faults(timeline: FailureTimeline) -> list[FaultGroup]:
    """Return the groups of simultaneous faults. A ``row`` is an index in the run's trace.

    Crashes and restarts of the outline's nodes, and the faults just before and after the decisive step, come
    first. Repairs of the network come last.
    """
    decisive_row = timeline.decisive.row
    groups = _faults_before_failure(timeline)
    earlier = [group for group in groups if group.row < decisive_row]
    later = groups[len(earlier) :]
    adjacent = earlier[-1:] + later[:1]

    def irrelevance(group: FaultGroup) -> tuple[int, ...]:
        is_related = group in adjacent or bool(group.outages & timeline.outline_nodes)
        distance = abs(group.row - decisive_row)
        return group.only_repairs, not is_related, not group.outages, distance

    return sorted(earlier[-EARLIER_FAULTS_MAX:] + later, key=irrelevance)


def _faults_before_failure(timeline: FailureTimeline) -> list[FaultGroup]:
    """Return the faults in the order of the run, except a restart that the outline already shows."""
    if timeline.simulation is None:
        return []
    trace = timeline.simulation.trace
    explains_whole_run = timeline.last is timeline.steps[-1]
    end = len(trace) if explains_whole_run else timeline.last.row
    shown = {step.row for step in timeline.outline}
    events = {row: event for row, event in enumerate(trace) if row < end and row not in shown}
    return fault_groups(events, split_at=timeline.decisive.row)


def _has_visible_changes(step: RunStep) -> bool:
    return bool(changed_attributes(step) and state_changes(step.state_before, step.state_after).listed)
