"""Rank the steps and faults of a failed run by how much they help to explain the failure.

A run has thousands of steps (handler calls), and an examiner's sheet has room for about ten. The timeline's
*outline* comes first: the *decisive* step, in which a change to the program causes the failure, and the steps
that show the failure. Each heuristic below proposes more steps, and ``EventRanking.ranked`` takes from them
in turns. A *given log* is a replicated log that the lab provides, whose entries the student's code applies.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice

from grading.oral.faults import FaultGroup, fault_groups
from grading.oral.results import moves_in
from grading.oral.timeline import FailureTimeline, application_of, changed_attributes, descendants
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.formatting import state_changes

RARE = 3
"""An attribute that changes at most this often between the cause and the failure marks a turning point."""

# The most that each heuristic proposes.
ANTECEDENTS_MAX = 3
LOSSES_MAX = 2
GAINS_MAX = 3
TURNING_POINTS_MAX = 8
EARLIER_FAULTS_MAX = 3

StepOrFaults = RunStep | FaultGroup
"""The subject of one row of a sheet."""


class EventRanking:
    """Chooses the steps and faults that explain the failure in a timeline."""

    def __init__(self, timeline: FailureTimeline) -> None:
        self._timeline = timeline
        self._outline_nodes = {step.node for step in timeline.outline}
        self.moves = self._moves_of_write()
        """The steps in which a server loses or gains the affected write, with the losses first."""
        self.faults = self._ranked_faults()
        """The groups of simultaneous faults, with the most relevant first."""

    def ranked(self, limit: int) -> list[StepOrFaults]:
        """Return up to `limit` steps and faults, with the most relevant first."""
        return list(islice(self._informative(self._by_relevance()), limit))

    def essential_count(self) -> int:
        """Return how many of the ranked items are indispensable: the essential steps, and one fault."""
        steps = list(self._informative(self._essential()))
        return len(steps) + min(1, len(self.faults))

    def _by_relevance(self) -> Iterator[StepOrFaults]:
        """Yield the best few proposals of each heuristic, then the rest. An item may occur twice."""
        timeline = self._timeline
        turning_points = self._turning_points()
        antecedents = self._antecedents()

        yield from self._essential()
        yield from self.faults[:1]

        yield from antecedents[:1]
        yield from self.faults[:2]
        if timeline.first_affected.previous:  # it is not just the node's first boot
            yield timeline.first_affected
        yield from self.moves[:2]
        yield from self.faults[2:4]
        yield from turning_points[:2]

        yield from antecedents
        yield from self._consequences()
        yield from self.faults[4:]
        yield from self.moves
        yield from turning_points
        if not timeline.simulation:  # a test of one node has few steps
            yield from timeline.after_decisive

    def _essential(self) -> Iterator[RunStep]:
        """Yield the steps that connect the change to the harm."""
        yield from self._timeline.outline
        yield from self._earlier_arrivals(self._timeline.decisive)[:1]
        for step in self.moves[:1] + self._consequences()[:1]:
            yield step
            if first_execution := self._first_execution(step):
                yield first_execution

    def _informative(self, items: Iterable[StepOrFaults]) -> Iterator[StepOrFaults]:
        """Leave out duplicates, a given log's internal steps, and replicas that only repeat a chosen step."""
        chosen: list[RunStep] = []
        for item in dict.fromkeys(items):
            if isinstance(item, RunStep):
                is_repeated = item not in self._timeline.outline and any(map(item.is_replica_of, chosen))
                if is_repeated or self._is_internal_to_log(item):
                    continue
                chosen.append(item)
            yield item

    def _is_internal_to_log(self, step: RunStep) -> bool:
        """Unlike ``RunStep.is_background``, this allows for states that were not recorded."""
        background = self._timeline.background
        if background is None or not background.owns(step.input):
            return False
        return not (step is self._timeline.decisive or step.effects or changed_attributes(step))

    # -- repetitions ----------------------------------------------------------------------------

    def _earlier_arrivals(self, step: RunStep) -> list[RunStep]:
        """If a step's entry or message is a repetition, return the steps that had it first."""
        timeline = self._timeline
        if step.applied:
            return [applied.earlier for applied in timeline.entries_of(step) if applied.earlier]
        if step.event.kind != "deliver":
            return []
        if timeline.is_stalled and not step.is_duplicate:  # retries are normal in a stall
            return []
        for earlier in timeline.steps_before(step):
            if earlier.node == step.node and earlier.event.data == step.event.data:
                return [earlier]
        return []

    def _first_execution(self, step: RunStep) -> RunStep | None:
        """If a step changes state and repeats a reply to a client, return the step that first sent it."""
        if not changed_attributes(step):
            return None
        replies = self._replies(step)
        for earlier in self._timeline.steps_before(step):
            if any(reply in replies for reply in self._replies(earlier)):
                return earlier
        return None

    def _replies(self, step: RunStep) -> list[tuple[str | None, object]]:
        """Return a step's messages to clients, as (client, message)."""
        sends = (effect for effect in step.effects if effect.kind == "send")
        return [(send.peer, send.data) for send in sends if send.peer not in self._timeline.servers]

    # -- causes and consequences ----------------------------------------------------------------

    def _antecedents(self) -> list[RunStep]:
        """Return the servers' steps that sent the messages on which the outline's steps act."""
        outline = self._timeline.outline
        decisive, *others = outline
        senders: list[RunStep] = []
        for step in (*others, decisive):
            senders += islice(self._senders(step), 2)
        senders = [step for step in senders if step not in outline and step.event.kind != "start"]
        senders.sort(key=lambda step: step.node != decisive.node)
        return senders[:ANTECEDENTS_MAX]

    def _senders(self, step: RunStep) -> Iterator[RunStep]:
        """Yield the server's step that sent a step's message or entry, then its sender, and so on."""
        entries = self._timeline.entries_of(step)
        arrival = entries[-1].submitted if entries else step
        if arrival is None or arrival.cause is None:
            return
        if arrival.input.kind == "deliver" and arrival.event.peer in self._timeline.servers:
            yield arrival.cause
            yield from self._senders(arrival.cause)

    def _consequences(self) -> list[RunStep]:
        """Return the steps that the decisive step's messages lead to, and its node's next update."""
        timeline = self._timeline
        direct = self._affected_deliveries()
        reached = []
        for step in (*direct, *descendants(direct)):
            is_in_scope = step.node in timeline.servers and step.number <= timeline.last.number
            if is_in_scope and (step in direct or changed_attributes(step)):
                reached.append(step)
        return [*reached[:2], *self._next_update(), *timeline.stalled_attempts(), *reached[2:4]]

    def _affected_deliveries(self) -> list[RunStep]:
        """Return the deliveries of messages that are new, or that follow a missing save or a restart."""
        timeline = self._timeline
        deliveries = timeline.decisive.deliveries
        new_classes = timeline.cause.contrast["new_messages"]
        affected = [step for step in deliveries if type(step.event.data).__name__ in new_classes]
        if timeline.unsaved:
            affected += deliveries[:1]
        for step in timeline.outline:
            if step.is_restart:
                affected += step.deliveries[:1]
        return [application_of(step) for step in affected]

    def _next_update(self) -> list[RunStep]:
        """Return the next step, if any, that updates an attribute that the change affected."""
        affected = set(self._timeline.cause.contrast["attributes"])
        for step in self._timeline.later_steps_of_node():
            if changed_attributes(step) & affected and _has_visible_changes(step):
                return [step]
        return []

    # -- changes of state -----------------------------------------------------------------------

    def _moves_of_write(self) -> list[RunStep]:
        timeline = self._timeline
        key = timeline.harm.key if timeline.harm else ""
        losses = []
        gains = []
        under_key = set()  # the steps that store the value under the write's key, and not just in a queue
        for step in timeline.steps[: timeline.last.number]:
            if step.node not in timeline.servers:
                continue
            moves = moves_in(step, timeline.wording)
            moves_at_key = [move for move in moves if key in move.path]
            if moves_at_key:
                under_key.add(step)
            gained = sum(timeline.wording.copies_gained(move) for move in moves_at_key or moves)
            if gained > 0:
                gains.append(step)
            elif gained < 0:
                losses.append(step)

        gains.sort(key=lambda step: (step not in under_key, step.node != timeline.decisive.node))
        return losses[:LOSSES_MAX] + gains[:GAINS_MAX]

    def _turning_points(self) -> list[RunStep]:
        """Return the steps that change an attribute that rarely changes, such as a role or a view."""
        timeline = self._timeline
        steps = [
            step
            for step in timeline.after_decisive
            if step.node in timeline.servers and step.event.kind != "start"
        ]
        counts = Counter((step.node, name) for step in steps for name in changed_attributes(step))

        def rare_changes(step: RunStep) -> int:
            return sum(counts[step.node, name] <= RARE for name in changed_attributes(step))

        points = [step for step in steps if rare_changes(step) and _has_visible_changes(step)]
        points.sort(key=lambda step: (step.node not in self._outline_nodes, -rare_changes(step)))
        return points[:TURNING_POINTS_MAX]

    # -- faults ---------------------------------------------------------------------------------

    def _ranked_faults(self) -> list[FaultGroup]:
        decisive_row = self._timeline.decisive.row
        groups = self._faults_before_failure()
        earlier = [group for group in groups if group.row < decisive_row]
        later = groups[len(earlier) :]
        adjacent = earlier[-1:] + later[:1]

        def irrelevance(group: FaultGroup) -> tuple[int, ...]:
            is_related = group in adjacent or bool(group.outages & self._outline_nodes)
            distance = abs(group.row - decisive_row)
            return group.only_repairs, not is_related, not group.outages, distance

        return sorted(earlier[-EARLIER_FAULTS_MAX:] + later, key=irrelevance)

    def _faults_before_failure(self) -> list[FaultGroup]:
        """Return the faults in the order of the run, except a restart that the outline already shows."""
        timeline = self._timeline
        if timeline.simulation is None:
            return []
        trace = timeline.simulation.trace
        end = len(trace) if timeline.last is timeline.steps[-1] else timeline.last.row
        shown = {step.row for step in timeline.outline}
        events = {row: event for row, event in enumerate(trace) if row < end and row not in shown}
        return fault_groups(events, split_at=timeline.decisive.row)


def _has_visible_changes(step: RunStep) -> bool:
    return bool(changed_attributes(step) and state_changes(step.state_before, step.state).listed)
