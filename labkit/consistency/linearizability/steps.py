"""A memoized transition table for one object, with states and calls interned as small integers.

A search visits the same few states repeatedly. Integers use less memory and compare faster, and the model's
states do not have to be hashable.
"""

from __future__ import annotations

from typing import Any

from labkit.consistency.models import ANYTHING, ILLEGAL, Model, canonical
from labkit.nodes.history import Operation

NOT_LEGAL = -1
_OPEN_ENDED = ("any result",)


class Steps:
    """A transition table in which ``rows[state][call]`` is the next state's id or `NOT_LEGAL`.

    State 0 is the initial state.
    """

    def __init__(self, model: Model, initial: Any) -> None:
        self.model = model
        self.states: list[Any] = []
        self.rows: list[_Row] = []
        self._state_ids: dict[Any, int] = {}
        self._calls: list[tuple[Operation, Any, bool]] = []
        self._call_ids: dict[Any, int] = {}
        self._matters: dict[tuple[int, int], bool] = {}
        self.state_id(initial)

    def state_id(self, state: Any) -> int:
        """Return the id of `state`, assigning a new one if necessary."""
        key = canonical(state)
        found = self._state_ids.get(key)
        if found is None:
            found = self._state_ids[key] = len(self.states)
            self.states.append(state)
            self.rows.append(_Row(self, state))
        return found

    def call_id(self, operation: Operation) -> int:
        """Return an id for the operation's call and result.

        Operations with the same id behave identically in every state.
        """
        read = self.model.is_read(operation)
        result = _OPEN_ENDED
        if operation.outcome == "ok":
            result = canonical(self.model.seen(operation.f, operation.result))
        key = (operation.f, canonical(operation.value), result)
        found = self._call_ids.get(key)
        if found is None:
            found = self._call_ids[key] = len(self._calls)
            self._calls.append((operation, result, read))
        return found

    def step(self, state: Any, call: int) -> int:
        """Return the next state's id, or `NOT_LEGAL` if the model rejects `call` or its recorded result."""
        operation, recorded, read = self._calls[call]
        outcome = self.model.apply(state, operation.f, operation.value)
        if outcome is ILLEGAL:
            return NOT_LEGAL
        after, result = outcome
        free = result is ANYTHING or recorded is _OPEN_ENDED
        if not free and canonical(result) != recorded:
            return NOT_LEGAL
        if read and canonical(after) != canonical(state):
            raise ValueError(
                f"{type(self.model).__name__} lists {operation.f!r} as a read, but it changed the state "
                f"from {state!r} to {after!r}; remove it from `reads`"
            )
        return self.state_id(after)

    def matters(self, state: int, call: int) -> bool:
        """Whether applying `call` in `state` could help to explain any call in the history.

        This is true if `call` makes some next call legal, or changes the state that a legal next call leads
        to. Otherwise, a search can skip `call` when the outcome of `call` is unknown.
        """
        found = self._matters.get((state, call))
        if found is None:
            found = self._matters[state, call] = self._distinguished(state, call)
        return found

    def _distinguished(self, state: int, call: int) -> bool:
        after = self.rows[state][call]
        if after in (NOT_LEGAL, state):
            return False
        here, there = self.rows[state], self.rows[after]
        return any(
            there[c] not in (NOT_LEGAL, here[c]) and (there[c], here[c]) != (after, state)
            for c in range(len(self._calls))
        )


class _Row(dict[int, int]):
    """The transitions from one state, computed on first use."""

    def __init__(self, steps: Steps, state: Any) -> None:
        super().__init__()
        self._steps = steps
        self._state = state

    def __missing__(self, call: int) -> int:
        after = self[call] = self._steps.step(self._state, call)
        return after
