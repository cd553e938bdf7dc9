"""Follow the values that a failure is about through the steps (handler calls) of a run.

Such a *subject value* *moves* when it enters or leaves a server's attribute, or when a client submits or
receives it. A lost write may have three moves: c1 submits it, n1 adds it to ``self.log``, and n1 restarts
without it. A failure report shows those steps.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice

from labkit.diagnosis.run_step import RunStep, interleaved
from labkit.diagnosis.subjects import NO_VALUES, Subjects
from labkit.nodes.trace import Event
from labkit.runs.scripted import ScriptedSimulation

FREQUENT_FACTOR = 3
"""A value that moves more than this many times as often as the rarest one does not point to the failure."""
CLIENT_EVENTS = ("invoke", "ok")
MESSAGE_EVENTS = ("deliver", "send")


class SubjectMoves:
    """The ``steps`` that move a subject value. Values that move too often are removed from `subjects`."""

    def __init__(
        self,
        run: ScriptedSimulation,
        all_steps: Sequence[RunStep],
        servers: frozenset[str],
        subjects: Subjects,
    ) -> None:
        self._run = run
        self._all_steps = all_steps
        self._servers = servers
        self._subjects = subjects
        self.steps: list[RunStep] = []
        if subjects.values:
            values_by_step = self._find_moves()
            rare_values = _rare_values(values_by_step.values())
            subjects.restrict_to(rare_values)
            self.steps = [step for step, values in values_by_step.items() if values & rare_values]

    def _find_moves(self) -> dict[RunStep, frozenset[object]]:
        """Map each step that moves subject values to those values."""
        has_states = any(step.attributes_after for step in self._all_steps)
        values_by_step = {}
        for step in self._all_steps:
            if values := self._moved_by(step, has_states):
                values_by_step[step] = values
        return values_by_step

    def _moved_by(self, step: RunStep, has_states: bool) -> frozenset[object]:
        """Return the values that `step` moves. If no states were recorded, messages count instead."""
        is_client = step.node not in self._servers
        if is_client or not has_states:
            kinds = CLIENT_EVENTS if has_states else CLIENT_EVENTS + MESSAGE_EVENTS
            return self.carried_by(event for event in (step.event, *step.effects) if event.kind in kinds)
        if step.keeps_state:
            return NO_VALUES

        before = self._subjects.held_in(step.attributes_before)
        after = self._subjects.held_in(step.attributes_after)
        moved = NO_VALUES
        for attribute in before | after:
            moved |= before.get(attribute, NO_VALUES) ^ after.get(attribute, NO_VALUES)
        return moved

    def carried_by(self, events: Iterable[Event]) -> frozenset[object]:
        """Return the subject values that occur in the data of `events`."""
        return NO_VALUES.union(*(self._subjects.within(event.data) for event in events))

    def dropped_by(self, step: RunStep) -> list[object]:
        """Return the subject values that a server held before this step, and no longer holds."""
        if step.node not in self._servers:
            return []

        subjects = self._subjects
        before = NO_VALUES.union(*subjects.held_in(step.attributes_before).values())
        after = NO_VALUES.union(*subjects.held_in(step.attributes_after).values())
        dropped = before - after
        if dropped and not step.is_restart:
            # A value that is in storage at the end was only moved there, as into a snapshot.
            final_storage = tuple(self._run.storage(step.node).items())
            dropped -= subjects.within(final_storage)
        return [value for value in subjects.values if value in dropped]

    def is_relevant(self, step: RunStep) -> bool:
        """Whether `step` involves a subject value. If no value moves, every step is relevant."""
        if not self.steps or step in self.steps:
            return True
        return bool(self.carried_by([step.visible_event, *step.effects]))

    def by_relevance(self, last_fault: RunStep | None) -> Iterator[RunStep]:
        """Yield the turning points in the history of the subject values, and then their other moves.

        `last_fault` is a step that the run's last fault affected. A step may be yielded more than once.
        """
        moves = [step for step in self.steps if not step.is_first_boot] or self.steps
        if not moves:
            return
        server_moves = [step for step in moves if step.node in self._servers]
        removals = list(filter(self.dropped_by, server_moves))

        yield from removals[-1:]  # where a value last disappeared from a server
        yield from server_moves[:1]  # where one first reached a server
        yield from self._crashes_among(server_moves)
        yield from self._losses()[-1:]  # where the network last lost one
        if last_fault:
            after_fault = [step for step in server_moves if step.number > last_fault.number]
            yield from after_fault[:1]
        yield from islice(self._other_receipts(server_moves), 1)
        last_move = moves[-1]
        if last_move.node not in self._servers and last_move.cause:
            yield last_move.cause  # the step that gave the value to a client

        # All other moves, from both ends of the run.
        yield from interleaved([reversed(server_moves), server_moves, removals])
        yield from reversed(moves)

    def _other_receipts(self, server_moves: Sequence[RunStep]) -> Iterator[RunStep]:
        """Yield the steps in which a server receives a subject value and changes state, but moves none."""
        for step in self._all_steps:
            acts_on_value = step.changes_state and self.carried_by([step.visible_event])
            if acts_on_value and step.node in self._servers and step not in server_moves:
                yield step

    def _crashes_among(self, steps: Iterable[RunStep]) -> list[RunStep]:
        """Return the last two crashes or restarts among `steps`, preferring nodes that the failure names."""
        crashes = [step for step in steps if step.crashes or step.is_restart]
        crashes.sort(key=lambda step: step.node in self._subjects.nodes)
        chosen = crashes[-2:]

        preceding = chosen[0].previous if chosen else None
        if preceding and preceding.crashes:
            chosen.insert(0, preceding)  # show the crash as well as the restart
        return chosen

    def _losses(self) -> list[RunStep]:
        """Return the steps that sent a subject value in a lost message, to a named node if there are any."""
        losses = [step for step in self._all_steps if step.lost and self.carried_by(step.lost)]
        return list(filter(self._loses_message_to_named_node, losses)) or losses

    def _loses_message_to_named_node(self, step: RunStep) -> bool:
        return any(drop.node in self._subjects.nodes for drop in step.lost)


def _rare_values(moves: Iterable[frozenset[object]]) -> set[object]:
    """Return the values that occur in few enough `moves` to point to the failure."""
    counts = Counter(chain.from_iterable(moves))
    limit = FREQUENT_FACTOR * min(counts.values(), default=0)
    return {value for value, count in counts.items() if count <= limit}
