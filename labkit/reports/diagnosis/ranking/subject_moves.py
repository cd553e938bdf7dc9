"""Follow a failure's subject values through the steps of a run.

A lost write may have three moves: c1 submits it, n1 adds it to ``self.log``, and n1 restarts without it. The
last move is the failure's symptom.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from itertools import chain

from labkit.reports.diagnosis.ranking.subjects import NO_VALUES, Subjects
from labkit.reports.recording.run_step import RunStep
from labkit.runs.simulator.simulation import Simulation

FREQUENT_FACTOR = 3
"""A value that moves more than this many times as often as the rarest one does not point to the failure."""
CLIENT_EVENTS = ("invoke", "ok")
MESSAGE_EVENTS = ("deliver", "send")


def find_rare_moves(
    steps: Sequence[RunStep], servers: frozenset[str], subjects: Subjects
) -> tuple[set[object], list[RunStep]]:
    """Return the subject values that move rarely enough to be a clue, and the steps that move them."""
    if not subjects.values:
        return set(), []

    has_states = any(step.attributes_after for step in steps)
    moved = {}
    for step in steps:
        if not has_states:  # no attributes were recorded, so messages count instead
            moved[step] = _moved_by_events(step, CLIENT_EVENTS + MESSAGE_EVENTS, subjects)
        elif step.node in servers:
            moved[step] = _moved_in_attributes(step, subjects)
        else:
            moved[step] = _moved_by_events(step, CLIENT_EVENTS, subjects)

    rare_values = _rare_values(moved.values())
    return rare_values, [step for step in steps if moved[step] & rare_values]


def _moved_by_events(step: RunStep, kinds: Sequence[str], subjects: Subjects) -> frozenset[object]:
    events = (event for event in (step.event, *step.effects) if event.kind in kinds)
    return NO_VALUES.union(*(subjects.within(event.data) for event in events))


def _moved_in_attributes(step: RunStep, subjects: Subjects) -> frozenset[object]:
    if step.keeps_attributes:
        return NO_VALUES

    before = subjects.held_in(step.attributes_before)
    after = subjects.held_in(step.attributes_after)
    moved = NO_VALUES
    for attribute in before | after:
        moved |= before.get(attribute, NO_VALUES) ^ after.get(attribute, NO_VALUES)
    return moved


def _rare_values(moves: Iterable[frozenset[object]]) -> set[object]:
    """Return the values that occur in few enough `moves` to point to the failure."""
    counts = Counter(chain.from_iterable(moves))
    limit = FREQUENT_FACTOR * min(counts.values(), default=0)
    return {value for value, count in counts.items() if count <= limit}


class SubjectMoves:
    """The `steps` that move a subject value."""

    def __init__(
        self, run: Simulation, steps: list[RunStep], servers: frozenset[str], subjects: Subjects
    ) -> None:
        self.steps = steps
        self._run = run
        self._servers = servers
        self._subjects = subjects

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
