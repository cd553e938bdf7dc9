"""A memoized transition table for one object, with states and calls interned as small integers.

The consistency checkers search for an order of operations that a model accepts. A search visits the same few
states repeatedly. Integers use less memory and compare faster, and the model's states do not have to be
hashable.

For example, a register that starts as None has state 0. If write(7) is call 0, then looking up ``rows[0][0]``
runs the model once, gives the value 7 the state id 1, and returns 1.
"""

from typing import Any

from labkit.consistency.models import ANYTHING, ILLEGAL, Model, canonical
from labkit.nodes.history import Operation

INITIAL_STATE = 0
NOT_LEGAL = -1
_ANY_RESULT = ("any result",)  # the recorded result of an operation without a response


class TransitionTable:
    """A transition table in which ``rows[state][call]`` is the next state's id or `NOT_LEGAL`.

    A *call* is an operation's name, argument and recorded result. ``states[state]`` is the model's value for
    a state id. The object starts in `INITIAL_STATE`.
    """

    def __init__(self, model: Model, initial: Any) -> None:
        self.model = model
        self.states: list[Any] = []
        self.rows: list[_Transitions] = []
        self._state_ids: dict[Any, int] = {}
        self._calls: list[tuple[Operation, Any, bool]] = []  # (operation, recorded result, is a read)
        self._call_ids: dict[Any, int] = {}
        self._matters: dict[tuple[int, int], bool] = {}
        self.state_id(initial)

    def state_id(self, state: Any) -> int:
        """Return the id of `state`, assigning a new one if necessary."""
        key = canonical(state)
        state_id = self._state_ids.get(key)
        if state_id is None:
            state_id = self._state_ids[key] = len(self.states)
            self.states.append(state)
            self.rows.append(_Transitions(self, state))
        return state_id

    def call_id(self, operation: Operation) -> int:
        """Return an id for the operation's call and result.

        Operations with the same id behave identically in every state.
        """
        is_read = self.model.is_read(operation)
        result = _ANY_RESULT
        if operation.outcome == "ok":
            result = canonical(self.model.seen(operation.f, operation.result))

        key = (operation.f, canonical(operation.value), result)
        call_id = self._call_ids.get(key)
        if call_id is None:
            call_id = self._call_ids[key] = len(self._calls)
            self._calls.append((operation, result, is_read))
        return call_id

    def step(self, state: Any, call: int) -> int:
        """Return the next state's id, or `NOT_LEGAL` if the model rejects `call` or its recorded result.

        Here `state` is the model's value, not an id.
        """
        operation, recorded, is_read = self._calls[call]
        outcome = self.model.apply(state, operation.f, operation.value)
        if outcome is ILLEGAL:
            return NOT_LEGAL

        next_state, result = outcome
        any_result_fits = result is ANYTHING or recorded is _ANY_RESULT
        if not any_result_fits and canonical(result) != recorded:
            return NOT_LEGAL
        if is_read and canonical(next_state) != canonical(state):
            raise ValueError(
                f"{type(self.model).__name__} lists {operation.f!r} as a read, but it changed the state "
                f"from {state!r} to {next_state!r}; remove it from `reads`"
            )
        return self.state_id(next_state)

    def matters(self, state: int, call: int) -> bool:
        """Whether applying `call` in `state` could help to explain any call in the history.

        This is true if `call` makes some next call legal, or changes the state that a legal next call leads
        to. Otherwise, a search can skip `call` when the outcome of `call` is unknown.
        """
        matters = self._matters.get((state, call))
        if matters is None:
            matters = self._matters[state, call] = self._has_observable_effect(state, call)
        return matters

    def _has_observable_effect(self, state: int, call: int) -> bool:
        next_state = self.rows[state][call]
        if next_state in (NOT_LEGAL, state):
            return False

        without_call = self.rows[state]
        with_call = self.rows[next_state]
        for next_call in reversed(range(len(self._calls))):  # the last calls accept any result
            state_with = with_call[next_call]
            state_without = without_call[next_call]
            if state_with in (NOT_LEGAL, state_without):
                continue  # after `call`, the next call is illegal or ends in the same state anyway
            is_no_op_in_both = state_with == next_state and state_without == state
            if not is_no_op_in_both:
                return True
        return False


class _Transitions(dict[int, int]):
    """The transitions from one state, computed on first use."""

    def __init__(self, steps: TransitionTable, state: Any) -> None:
        super().__init__()
        self._steps = steps
        self._state = state

    def __missing__(self, call: int) -> int:
        next_state = self[call] = self._steps.step(self._state, call)
        return next_state
