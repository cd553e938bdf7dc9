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

from labkit.consistency.linearizability.steps import NOT_LEGAL, Steps
from labkit.consistency.linearizability.window import Window
from labkit.nodes.history import Operation

PATIENCE = 50  # the number of search nodes without progress before an indeterminate write is tried
COMPARISONS = 16  # the number of comparisons with cached configurations that count as one search node

Trail = Any  # placed operations as a linked list: (earlier trail, operation index) or None
# A search node: (index of the next return, bit mask of the open operations that are placed, id of the
# object's state, indexes of the spent writes, trail).
Point = tuple[int, int, int, frozenset[int], Trail]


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
        self.seen: dict[tuple[int, int, int], list[frozenset[int]]] = {}
        # The moves to try, as (node, j). A move places the completed operation window.done[j] or, if j is
        # negative, the indeterminate write window.maybe[~j].
        self.stack: list[tuple[Point, int]] = []
        # A heap of the nodes at which a write could still be spent, with the furthest node first.
        self.saved: list[tuple[int, int, int, Point]] = []
        # For each state, the indeterminate operations with an observable effect.
        self.useful: dict[int, list[int]] = {}
        self.nodes = 0
        self.patience = PATIENCE
        self.furthest: tuple[int, Trail] = (-1, None)

    def run(self, budget: int) -> Outcome:
        """Search for a linearization, visiting at most `budget` nodes."""
        if not self.window.done or self._enter(0, 0, 0, frozenset(), None, self.window.reads[0]):
            return self._found()
        while self.stack or self.saved:
            if self.nodes >= budget:
                return Outcome(None, self.nodes)
            if not self.stack or (self.saved and self.nodes > self.patience):
                self.patience = self.nodes + PATIENCE
                node = heappop(self.saved)[-1]
                self.stack += [(node, ~k) for k in self._spendable(node)]
            elif self._follow(*self.stack.pop()):
                return self._found()
        return self._stuck()

    def _follow(self, node: Point, j: int) -> bool:
        """Place operation `j` at `node`. Return True if that completes the linearization."""
        i, mask, state, spent, trail = node
        if j < 0:
            after = self.steps.rows[state][self.window.maybe_calls[~j]]
            spent = spent if self.generous else spent | {~j}
            return self._enter(i, mask, after, spent, (trail, j), self.window.reads[i])
        after = self.steps.rows[state][self.window.calls[j]]
        return self._enter(i, mask | self.window.bits[j], after, spent, (trail, j), self.window.reads[i])

    def _enter(
        self, i: int, mask: int, state: int, spent: frozenset[int], trail: Trail, reads: list[int]
    ) -> bool:
        """Place the legal reads and advance past the returns of placed operations.

        Return True if the linearization is complete.
        """
        bits, calls, row = self.window.bits, self.window.calls, self.steps.rows[state]
        while True:
            for j in reads:
                if not mask & bits[j] and row[calls[j]] == state:
                    mask |= bits[j]
                    trail = (trail, j)
            if not mask & bits[i]:
                break
            mask ^= bits[i]
            i += 1
            if i == len(bits):
                self.furthest = i, trail
                return True
            reads = self.window.new_reads[i]
        self._remember((i, mask, state, spent, trail))
        return False

    def _remember(self, node: Point) -> None:
        """Cache the node and push its moves, unless an earlier visit already covers it."""
        i, mask, state, spent, trail = node
        before = self.seen.setdefault((i, mask, state), [])
        if before and (self.hasty or any(fewer <= spent for fewer in before)):
            return
        before.append(spent)
        self.nodes += 1 + len(before) // COMPARISONS
        if i > self.furthest[0]:
            self.furthest = i, trail
            self.patience = self.nodes + PATIENCE
        self.stack += [(node, j) for j in self._placeable(i, mask, state)]
        if self.window.ready[i] > len(spent):
            heappush(self.saved, (-i, len(spent), self.nodes, node))

    def _placeable(self, i: int, mask: int, state: int) -> list[int]:
        """Return the open writes that can be placed next, one per distinct call, most promising last.

        A write is promising if the operation that returns next is legal after that write. Ties go to the
        earliest return.
        """
        bits, calls, rows = self.window.bits, self.window.calls, self.steps.rows
        first: dict[int, int] = {}
        for j in self.window.writers[i]:
            if not mask & bits[j]:
                first.setdefault(calls[j], j)
        after = {j: rows[state][call] for call, j in first.items()}
        legal = [j for j in first.values() if after[j] != NOT_LEGAL][::-1]
        return sorted(legal, key=lambda j: rows[after[j]][calls[i]] != NOT_LEGAL)

    def _spendable(self, node: Point) -> Iterator[int]:
        """Per distinct call, yield the index of the oldest unspent indeterminate write invoked so far."""
        i, _, state, spent, _ = node
        if state not in self.useful:
            calls = enumerate(self.window.maybe_calls)
            self.useful[state] = [k for k, call in calls if self.steps.matters(state, call)]
        tried = set()
        for k in self.useful[state]:
            if k >= self.window.ready[i]:
                return
            call = self.window.maybe_calls[k]
            if k not in spent and call not in tried:
                tried.add(call)
                yield k

    def _found(self) -> Outcome:
        return Outcome(True, self.nodes, self._order())

    def _stuck(self) -> Outcome:
        last = self.furthest[0]
        states = dict.fromkeys(state for i, _, state in self.seen if i == last)
        values = [self.steps.states[state] for state in states]
        return Outcome(False, self.nodes, self._order(), self.window.done[last], values)

    def _order(self) -> list[Operation]:
        order, trail = [], self.furthest[1]
        while trail is not None:
            trail, j = trail
            order.append(self.window.done[j] if j >= 0 else self.window.maybe[~j])
        return order[::-1]
