"""Choose which writes the linearizability search tries next, and in which order.

The search appends (*places*) one operation at a time, and is held up by the operation that returns next. For
example, if that is read() = 2, and write(1) and write(2) are both *open* (in progress), it should try
write(2) first. An *indeterminate* write has no response, so it stays open forever.

For speed, everything is a number:

- `next_return` and the completed writes are indexes into ``window.completed``.
- `placed` is a bit mask of the open operations that are placed, and ``window.bits`` has each one's bit.
- A *call* is an operation's name, argument and result. ``transitions.rows[state][call]`` is the next state.
"""

from __future__ import annotations

from collections.abc import Iterator

from labkit.consistency.linearizability.steps import NOT_LEGAL, TransitionTable
from labkit.consistency.linearizability.window import OpenOperations


class WriteCandidates:
    """Proposes the writes to try, for one object's operations."""

    def __init__(self, transitions: TransitionTable, window: OpenOperations) -> None:
        self.transitions = transitions
        self.window = window
        self.observable_by_state: dict[int, list[int]] = {}  # a cache for `indeterminate`

    def completed(self, next_return: int, placed: int, state: int) -> list[int]:
        """Return the indexes of the open writes to try next, with the best last, for the top of the stack.

        Prefer a write after which the operation that returns next is legal. Ties go to the earliest return.
        """
        bits = self.window.bits
        calls = self.window.calls
        rows = self.transitions.rows

        # Of several writes with the same call, try only the one that returns first. They can be swapped in
        # any linearization that has them the other way around.
        first_by_call: dict[int, int] = {}
        for write in self.window.open_writes[next_return]:
            if not placed & bits[write]:
                first_by_call.setdefault(calls[write], write)

        state_after = {write: rows[state][call] for call, write in first_by_call.items()}
        # The writes are in order of return, and the sort is stable: reversing puts the earliest last.
        legal = [write for write in reversed(state_after) if state_after[write] != NOT_LEGAL]
        returning_call = calls[next_return]
        return sorted(legal, key=lambda write: rows[state_after[write]][returning_call] != NOT_LEGAL)

    def indeterminate(self, next_return: int, state: int, used: frozenset[int]) -> Iterator[int]:
        """Yield the writes to try, as indexes into ``window.indeterminate``. Those in `used` are placed.

        A write qualifies if it has been invoked, is unused, and has an effect that some operation could
        observe. Of several writes with the same call, only the oldest is tried.
        """
        if state not in self.observable_by_state:
            calls = enumerate(self.window.indeterminate_calls)
            self.observable_by_state[state] = [
                index for index, call in calls if self.transitions.matters(state, call)
            ]

        tried_calls = set()
        for index in self.observable_by_state[state]:
            if index >= self.window.indeterminate_invoked[next_return]:
                return  # this write and all later ones have not been invoked yet
            call = self.window.indeterminate_calls[index]
            if index not in used and call not in tried_calls:
                tried_calls.add(call)
                yield index
