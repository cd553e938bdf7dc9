"""The general linearizability search, which works for any sequential specification.

This is Wing and Gong's backtracking search ("Testing and verifying concurrent objects", 1993) with Lowe's
cache of visited configurations ("Testing for linearizability", 2017).

The search builds a linearization from left to right; to *place* an operation is to append it. The search goes
through the history's returns in time order, and can pass an operation's return only once that operation is
placed. Until then, the search tries to place one of the *open* operations, those that were invoked but have
not yet returned. If the specification allows none of them, the search backtracks. Four optimizations reduce
the search space:

- A cached *configuration* is just (next return, open operations already placed, object state). It need not
  list the operations that returned earlier, because they are all placed.
- A legal read is placed immediately. It changes no state, so moving it here from a later position keeps a
  linearization valid.
- Of several open operations with the same call and result, the one that returns first is placed first. They
  can be swapped in any linearization that has them the other way around.
- An *indeterminate* write, one without a response, may be placed once or never. It is placed (*spent*) only
  when the search stops making progress, and only if some operation could observe its effect. A configuration
  is skipped if it was reached before by spending a subset of the same writes, since that earlier visit had at
  least the same options.

If the search fails, it blames the operation whose return it never passed. That return ends the shortest
prefix of the history that is not linearizable, so the blame does not depend on the search order.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from typing import Any

from labkit.consistency.linearizability.steps import INITIAL_STATE, NOT_LEGAL, Steps
from labkit.consistency.linearizability.window import Window
from labkit.nodes.history import Operation

STALL_NODES = 50  # the number of search nodes without progress before an indeterminate write is tried
COMPARISONS_PER_NODE = (
    16  # the number of comparisons with cached configurations that count as one search node
)

# The search creates the following in its inner loop, so they are plain tuples. In them, an operation is an
# index into `Window.completed`. The negative number ~k stands for ``Window.indeterminate[k]``.
Trail = tuple["Trail", int] | None
"""The placed operations as a linked list: (earlier trail, last operation)."""
SearchNode = tuple[int, int, int, frozenset[int], Trail]
"""(next_return, placed, state, spent, trail)

- next_return: the operation whose return the search must pass next.
- placed: a bit mask of the open operations that are placed.
- state: the id of the object's state in the transition table `Steps`.
- spent: the indexes in `Window.indeterminate` of the writes that are placed.
"""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of a search that visited `nodes` search nodes.

    `legal` says whether a linearization exists, and is None if the budget ran out. On success, `order` is the
    linearization. On failure, `order` is the partial linearization that got furthest, `stuck` is the
    operation that could not be placed, and `states` lists the object's possible states at that point.
    """

    legal: bool | None
    nodes: int
    order: Sequence[Operation] = ()
    stuck: Operation | None = None
    states: Sequence[Any] = ()


class OrderSearch:
    """One run of the search, which is exact unless an approximation is chosen.

    With `hasty`, each configuration is visited at most once, regardless of which writes were spent. A
    linearization may therefore be missed. With `generous`, a write may be spent repeatedly, so an invalid
    history may be accepted.
    """

    def __init__(self, steps: Steps, window: Window, *, hasty: bool = False, generous: bool = False) -> None:
        self.steps = steps
        self.window = window
        self.hasty = hasty
        self.generous = generous

        # For each configuration, the sets of spent writes with which it was reached.
        self.visits: dict[tuple[int, int, int], list[frozenset[int]]] = {}
        # A stack of the moves to try, as (node, operation to place).
        self.moves: list[tuple[SearchNode, int]] = []
        # A heap of the nodes at which a write could still be spent. The first three fields are the priority:
        # the furthest node comes first, then the one with the fewest spent writes, then the oldest.
        self.to_revisit: list[tuple[int, int, int, SearchNode]] = []
        # For each state, the indeterminate operations with an observable effect.
        self.observable_writes: dict[int, list[int]] = {}

        self.nodes = 0
        self.stall_limit = STALL_NODES  # once `nodes` exceeds this, a write is spent
        self.furthest_return = -1
        self.furthest_trail: Trail = None

    def run(self, budget: int) -> Outcome:
        """Search for a linearization, visiting at most `budget` nodes."""
        if not self.window.completed:
            return self._success()
        if self._advance(next_return=0, placed=0, state=INITIAL_STATE, spent=frozenset(), trail=None):
            return self._success()

        while self.moves or self.to_revisit:
            if self.nodes >= budget:
                return Outcome(None, self.nodes)
            is_stalled = not self.moves or self.nodes > self.stall_limit
            if is_stalled and self.to_revisit:
                self.stall_limit = self.nodes + STALL_NODES
                _, _, _, node = heappop(self.to_revisit)
                self.moves += [(node, ~index) for index in self._spendable(node)]
            else:
                node, index = self.moves.pop()
                if self._place(node, index):
                    return self._success()
        return self._failure()

    def _place(self, node: SearchNode, index: int) -> bool:
        """Place operation `index` at `node`. Return True if that completes the linearization."""
        next_return, placed, state, spent, trail = node
        if index >= 0:
            call = self.window.calls[index]
            placed |= self.window.bits[index]
        else:
            call = self.window.indeterminate_calls[~index]
            if not self.generous:
                spent = spent | {~index}
        next_state = self.steps.rows[state][call]
        return self._advance(next_return, placed, next_state, spent, (trail, index))

    def _advance(
        self, next_return: int, placed: int, state: int, spent: frozenset[int], trail: Trail
    ) -> bool:
        """Place the legal reads and advance past the returns of placed operations.

        Return True if the linearization is complete.
        """
        bits = self.window.bits
        calls = self.window.calls
        transitions = self.steps.rows[state]
        reads = self.window.open_reads[next_return]
        while True:
            for read in reads:
                if not placed & bits[read] and transitions[calls[read]] == state:
                    placed |= bits[read]
                    trail = (trail, read)
            if not placed & bits[next_return]:
                break

            placed ^= bits[next_return]  # the operation is no longer open, which frees its bit
            next_return += 1
            if next_return == len(bits):
                self.furthest_trail = trail
                return True
            reads = self.window.new_reads[next_return]  # the other reads were already tried in this state

        self._expand((next_return, placed, state, spent, trail))
        return False

    def _expand(self, node: SearchNode) -> None:
        """Cache the node and push its moves, unless an earlier visit already covers it."""
        next_return, placed, state, spent, trail = node
        visits = self.visits.setdefault((next_return, placed, state), [])
        if visits and (self.hasty or any(spent_earlier <= spent for spent_earlier in visits)):
            return
        visits.append(spent)
        self.nodes += 1 + len(visits) // COMPARISONS_PER_NODE

        if next_return > self.furthest_return:
            self.furthest_return = next_return
            self.furthest_trail = trail
            self.stall_limit = self.nodes + STALL_NODES

        self.moves += [(node, index) for index in self._placeable(next_return, placed, state)]
        if self.window.indeterminate_invoked[next_return] > len(spent):
            heappush(self.to_revisit, (-next_return, len(spent), self.nodes, node))

    def _placeable(self, next_return: int, placed: int, state: int) -> list[int]:
        """Return the open writes that can be placed next, one per distinct call, most promising last.

        A write is promising if the operation that returns next is legal after that write. Ties go to the
        earliest return.
        """
        bits = self.window.bits
        calls = self.window.calls
        rows = self.steps.rows

        first_by_call: dict[int, int] = {}
        for write in self.window.open_writes[next_return]:
            if not placed & bits[write]:
                first_by_call.setdefault(calls[write], write)

        state_after = {write: rows[state][call] for call, write in first_by_call.items()}
        legal = [write for write in reversed(state_after) if state_after[write] != NOT_LEGAL]
        returning_call = calls[next_return]
        return sorted(legal, key=lambda write: rows[state_after[write]][returning_call] != NOT_LEGAL)

    def _spendable(self, node: SearchNode) -> Iterator[int]:
        """Per distinct call, yield the index of the oldest unspent indeterminate write invoked so far."""
        next_return, _, state, spent, _ = node
        if state not in self.observable_writes:
            calls = enumerate(self.window.indeterminate_calls)
            self.observable_writes[state] = [
                index for index, call in calls if self.steps.matters(state, call)
            ]

        tried_calls = set()
        for index in self.observable_writes[state]:
            if index >= self.window.indeterminate_invoked[next_return]:
                return
            call = self.window.indeterminate_calls[index]
            if index not in spent and call not in tried_calls:
                tried_calls.add(call)
                yield index

    def _success(self) -> Outcome:
        return Outcome(True, self.nodes, self._order())

    def _failure(self) -> Outcome:
        last = self.furthest_return
        states = dict.fromkeys(state for next_return, _, state in self.visits if next_return == last)
        values = [self.steps.states[state] for state in states]
        return Outcome(False, self.nodes, self._order(), self.window.completed[last], values)

    def _order(self) -> list[Operation]:
        order = []
        trail = self.furthest_trail
        while trail is not None:
            trail, index = trail
            order.append(self.window.completed[index] if index >= 0 else self.window.indeterminate[~index])
        return order[::-1]
