"""Choose the writes to show beside the *core*, the few operations that prove a linearizability violation.

    |-- write(1) --|  |-- read() = 2 --|  |-- read() = 1 --|      the core
    |----------------------- write(2) ---------------------|      a supporting write

No matter when write(2) took effect, one of the reads is wrong, so the proof does not need that write. But if
it were not shown, the first read would seem to be the *culprit*, the operation that cannot be ordered. With
it, the culprit is the last read, as it should be.

The candidates are the *weakened* writes: those outside the core, with their responses removed.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.search import SearchOutcome
from labkit.consistency.linearizability.shrinking import return_position
from labkit.consistency.models import Model, canonical
from labkit.nodes.history import Operation

# Limits on explaining the core. Reaching one makes the explanation less precise.
CULPRIT_BUDGET = 20_000  # search nodes for ordering the core
MAX_WEAKENED = 60  # weakened operations that are tested individually for relevance
RELEVANCE_BUDGET = 1_000  # search nodes for each of those tests


@dataclass(frozen=True)
class CoreExplainer:
    """Explains `core`, whose operations are on the object `key`."""

    core: Sequence[Operation]
    model: Model
    key: Any

    def supporting_writes(self, weakened: Sequence[Operation]) -> tuple[list[Operation], SearchOutcome]:
        """Return the weakened writes worth showing, and the failed search for an order of them and the core.

        A write is worth showing if it helps to explain the core, for example because a read saw its value.
        In the search's outcome, `stuck` is the culprit, `order` is the longest legal order, and `states`
        lists the object's possible values at that point. If there are too many writes to show, or the search
        runs out of budget, only the culprit is reported.
        """
        culprit = max(self.core, key=return_position)
        culprit_only = SearchOutcome(legal=False, nodes=0, stuck=culprit)

        # 1. Start with the writes whose values occur in the core.
        candidates = _sharing_values_with(self.core, weakened)
        if len(candidates) > MAX_WEAKENED:
            return [], culprit_only

        # 2. If the search fails before `culprit`, add the writes that let it get further.
        if self._search(candidates).stuck is not culprit:
            furthest = self._search(weakened)
            if furthest.legal is None:  # out of budget
                return [], culprit_only
            needed_ids = {op.id for op in (*candidates, *furthest.order)}
            candidates = [op for op in weakened if op.id in needed_ids]

        # 3. Drop the writes that make no difference.
        relevant = self._without_irrelevant(candidates)
        outcome = self._search(relevant)
        if outcome.stuck is None:
            return [], culprit_only
        return relevant, outcome

    def _without_irrelevant(self, relevant: list[Operation]) -> list[Operation]:
        """Drop each write without which the search still reaches the same dead end."""
        culprit, states = self._dead_end(relevant)
        if culprit is None:
            return relevant
        for op in relevant[:MAX_WEAKENED]:
            fewer = [other for other in relevant if other is not op]
            if self._dead_end(fewer) == (culprit, states):
                relevant = fewer
        return relevant

    def _dead_end(self, relevant: Sequence[Operation]) -> tuple[Operation | None, set[Any]]:
        """Return the operation that cannot be linearized, and the states possible at that point."""
        outcome = self._search(relevant, RELEVANCE_BUDGET)
        return outcome.stuck, {canonical(state) for state in outcome.states}

    def _search(self, writes: Sequence[Operation], budget: int = CULPRIT_BUDGET) -> SearchOutcome:
        """Search for an order of the core together with `writes`."""
        return find_order([*self.core, *writes], self.model, self.model.initial_for(self.key), budget)


def _sharing_values_with(core: Sequence[Operation], writes: Sequence[Operation]) -> list[Operation]:
    """Return the `writes` whose values occur in the arguments or results of `core`."""
    mentioned = {value for op in core for value in _mentioned_values(op)}
    return [op for op in writes if op.value is not None and not mentioned.isdisjoint(_mentioned_values(op))]


def _mentioned_values(operation: Operation) -> Iterator[Any]:
    """Yield the operation's argument and result, and their elements if they are collections."""
    for value in (operation.value, operation.result):
        if value is not None:
            yield canonical(value)
        if isinstance(value, list | tuple | set | frozenset):
            yield from map(canonical, value)
