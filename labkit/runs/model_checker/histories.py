"""The clients' history as a part of the global state, so that a search can check linearizability.

Two histories count as equal if they have the same operations, outcomes and results, and if each operation
began after the same responses. Each distinct history is judged once.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from labkit.nodes.facts import RAISED, Violation
from labkit.nodes.history import History

ClientEvents = tuple[tuple[Any, ...], ...]
"""Rows of (client, kind, operation id, ...), such as ("c1", "invoke", 0, "read", "x", None)."""


@dataclass(eq=False, slots=True)
class HistoryState:
    """One history. A judge receives it in place of a run."""

    events: ClientEvents = ()
    history: History = field(default_factory=History)
    violation: Violation | None = None

    def __getattr__(self, name: str) -> Any:
        raise TypeError(
            f"a judge of model_check can read only run.history, not run.{name}. "
            "To read the nodes with run.observe(id), pass invariant= or at_rest="
        )


class Histories:
    """The distinct histories of one search."""

    def __init__(self, judge: Callable[[Any], Violation | None] | None) -> None:
        self._judge = judge
        self._successors: dict[tuple[HistoryState, ClientEvents], HistoryState] = {}
        self._distinct: dict[frozenset[Any], HistoryState] = {}

    def after(self, before: HistoryState, events: ClientEvents) -> HistoryState:
        """Return the history that `events` lead to."""
        if (before, events) not in self._successors:
            self._successors[before, events] = self._intern(before.events + events)
        return self._successors[before, events]

    def _intern(self, events: ClientEvents) -> HistoryState:
        state = HistoryState(events)
        ids_in_history = {}
        returned: frozenset[int] = frozenset()
        identity: set[Any] = set()
        for client, kind, operation_id, *data in events:
            if kind == "invoke":
                ids_in_history[operation_id] = state.history.invoke(client, *data).id
                identity.add((operation_id, returned))
                continue
            try:
                getattr(state.history, kind)(ids_in_history.get(operation_id, -1), *data)
            except ValueError as error:  # the operation is not in flight
                return HistoryState(violation=Violation(RAISED, f"{client}: {error}"))
            identity.add((operation_id, kind, *data))
            if kind != "info":
                returned |= {operation_id}

        known = self._distinct.setdefault(frozenset(identity), state)
        if known is state and self._judge:
            state.violation = self._judge(state)
        return known
