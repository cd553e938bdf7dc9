"""The general linearizability search, which `attempts.find_order` runs for any sequential specification.

The search builds a linearization from left to right; to *place* an operation is to append it. It goes through
the history's returns in time order, and can pass an operation's return only once that operation is placed.
Until then, it tries the *open* operations, those that were invoked but have not yet returned. For example:

    |-- write(1) --|
      |-- write(2) --|
                       |-- read() = 1 --|

Both writes are open at the first return. The search places write(1) and write(2), and finds that the read is
then illegal. It backtracks, and succeeds with write(2), write(1), read:

    order so far          next return   open and placed   state
    (empty)               write(1)      none              initial
    write(1)              write(2)      none              1
    write(1), write(2)    read          none              2         a dead end
    write(2)              write(1)      write(2)          2
    write(2), write(1)    read          none              1         the read is legal

An indeterminate write may take effect once or never. Trying every subset of these writes is expensive, so the
search is depth-first over the completed writes, and sets aside each point at which it could also place an
indeterminate one. It revisits such a point only when it *stalls*: it has nothing else to try, or has got no
further for a while.

This is Wing and Gong's algorithm ("Testing and verifying concurrent objects", 1993) with Lowe's cache of
visited configurations ("Testing for linearizability", 2017).
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from typing import Any

from labkit.consistency.linearizability.steps import INITIAL_STATE, NOT_LEGAL, TransitionTable
from labkit.consistency.linearizability.trail import Trail, trail_to_list
from labkit.consistency.linearizability.window import OpenOperations
from labkit.nodes.history import Operation

STALL_NODES = 50  # the number of search nodes without progress before an indeterminate write is tried
# Cache lookups take time too, so this many comparisons with earlier visits are charged as one search node.
COMPARISONS_PER_NODE = 16

# The search creates the following in its inner loop, so they are plain tuples.
SearchNode = tuple[int, int, int, frozenset[int], Trail]
"""A point in the search: (next_return, placed, state, used, trail).

- next_return: the index in `window.completed` of the operation whose return the search must pass next.
- placed: a bit mask of the open operations that are placed. Those that returned earlier are all placed.
- state: the id of the object's state.
- used: the indexes in `window.indeterminate` of the indeterminate writes that are placed.
- trail: all placed operations, as a linked list of (earlier trail, last operation).
"""
Configuration = tuple[int, int, int]
"""The part of a node that is its cache key: (next_return, placed, state)."""
Move = tuple[SearchNode, int, bool]
"""A legal write to try at a node: (node, index, is_indeterminate).

(node, 2, False) places ``window.completed[2]``, and (node, 2, True) places ``window.indeterminate[2]``.
"""


@dataclass(frozen=True, slots=True)
class SearchOutcome:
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
    """One run of the search over one object's operations.

    `window` indexes the operations. It lists the completed ones in order of return, and says which are open
    at each return. It gives each its bit in the mask, and its *call*: an id for its name, argument and
    result. `transitions` is the specification: ``rows[state][call]`` is the next state, or `NOT_LEGAL`.

    The search is exact unless one of two approximations is chosen:

    - `visit_once`: never revisit a configuration with other indeterminate writes. May miss a linearization.
    - `reuse_writes`: let an indeterminate write take effect repeatedly. May accept an invalid history.
    """

    def __init__(
        self,
        transitions: TransitionTable,
        window: OpenOperations,
        *,
        visit_once: bool = False,
        reuse_writes: bool = False,
    ) -> None:
        self.transitions = transitions
        self.window = window
        self.candidates = WriteCandidates(transitions, window)
        self.visit_once = visit_once
        self.reuse_writes = reuse_writes

        # The stack of the depth-first search.
        self.moves: list[Move] = []
        # A heap of the nodes that are set aside until a stall. Three sort keys precede each node.
        self.to_revisit: list[tuple[int, int, int, SearchNode]] = []

        self.visits: dict[Configuration, list[frozenset[int]]] = {}  # the `used` set of each visit

        # Progress.
        self.nodes_visited = 0
        self.stall_limit = STALL_NODES  # the search has stalled once `nodes_visited` exceeds this
        self.furthest_return = -1
        self.furthest_trail: Trail = None

    def run(self, budget: int) -> SearchOutcome:
        """Search for a linearization, visiting at most `budget` nodes."""
        if not self.window.completed:
            return SearchOutcome(legal=True, nodes=0, order=[])

        linearization = self._visit(
            next_return=0, placed=0, state=INITIAL_STATE, used=frozenset(), trail=None
        )
        while linearization is None:
            if not self.moves and not self.to_revisit:
                return self._failure()
            if self.nodes_visited >= budget:
                return SearchOutcome(legal=None, nodes=self.nodes_visited)

            is_stalled = not self.moves or self.nodes_visited > self.stall_limit
            if is_stalled and self.to_revisit:
                self._push_indeterminate_moves()
            else:
                linearization = self._make_move(self.moves.pop())
        return SearchOutcome(legal=True, nodes=self.nodes_visited, order=linearization)

    def _push_indeterminate_moves(self) -> None:
        """End a stall by trying the indeterminate writes of the most promising node."""
        self.stall_limit = self.nodes_visited + STALL_NODES
        _, _, _, node = heappop(self.to_revisit)
        next_return, _, state, used, _ = node
        writes = self.candidates.indeterminate(next_return, state, used)
        self.moves += [(node, index, True) for index in writes]

    def _make_move(self, move: Move) -> list[Operation] | None:
        """Place the move's write and visit the resulting node. Return the linearization if it is complete."""
        node, index, is_indeterminate = move
        next_return, placed, state, used, trail = node
        if is_indeterminate:
            write = self.window.indeterminate[index]
            call = self.window.indeterminate_calls[index]
            if not self.reuse_writes:
                used = used | {index}
        else:
            write = self.window.completed[index]
            call = self.window.calls[index]
            placed |= self.window.bits[index]

        next_state = self.transitions.rows[state][call]  # `candidates` proposes only legal writes
        return self._visit(next_return, placed, next_state, used, (trail, write))

    def _visit(
        self, next_return: int, placed: int, state: int, used: frozenset[int], trail: Trail
    ) -> list[Operation] | None:
        """Pass as many returns as possible without placing another write, then push the writes to try next.

        Return the linearization if all returns were passed.
        """
        completed = self.window.completed
        bits = self.window.bits
        calls = self.window.calls
        state_after = self.transitions.rows[state]

        reads = self.window.open_reads[next_return]
        while True:
            # Place every legal read at once. A read changes no state, so delaying it cannot help.
            for read in reads:
                if not placed & bits[read] and state_after[calls[read]] == state:
                    placed |= bits[read]
                    trail = (trail, completed[read])

            can_pass_return = placed & bits[next_return]
            if not can_pass_return:
                self._push_moves((next_return, placed, state, used, trail))
                return None

            placed ^= bits[next_return]  # clear its bit, which a later operation may reuse
            next_return += 1
            if next_return == len(completed):
                return trail_to_list(trail)
            reads = self.window.new_reads[next_return]  # the other reads were already tried in this state

    def _push_moves(self, node: SearchNode) -> None:
        """Cache the node and push its moves, unless an earlier visit already covers it."""
        next_return, placed, state, used, trail = node

        # An earlier visit that had used a subset of these indeterminate writes had at least the same options.
        visits = self.visits.setdefault((next_return, placed, state), [])
        if visits and (self.visit_once or any(used_earlier <= used for used_earlier in visits)):
            return
        visits.append(used)
        self.nodes_visited += 1 + len(visits) // COMPARISONS_PER_NODE

        if next_return > self.furthest_return:
            self.furthest_return = next_return
            self.furthest_trail = trail
            self.stall_limit = self.nodes_visited + STALL_NODES

        self.moves += [
            (node, index, False) for index in self.candidates.completed(next_return, placed, state)
        ]
        invoked_count = self.window.indeterminate_invoked[next_return]  # indeterminate writes invoked so far
        has_unused_writes = invoked_count > len(used)
        if has_unused_writes:
            # Revisit the furthest node first, then the one that used the fewest writes, then the oldest.
            heappush(self.to_revisit, (-next_return, len(used), self.nodes_visited, node))

    def _failure(self) -> SearchOutcome:
        """Blame the first operation whose return the search never passed.

        That return ends the shortest prefix of the history that is not linearizable, so the blame does not
        depend on the search order.
        """
        furthest = self.furthest_return
        states = dict.fromkeys(state for next_return, _, state in self.visits if next_return == furthest)
        return SearchOutcome(
            legal=False,
            nodes=self.nodes_visited,
            order=trail_to_list(self.furthest_trail),
            stuck=self.window.completed[furthest],
            states=[self.transitions.states[state] for state in states],
        )


class WriteCandidates:
    """Proposes the writes to try, for one object's operations.

    The search is held up by the operation that returns next. For example, if that is read() = 2, and write(1)
    and write(2) are both open, it should try write(2) first. An indeterminate write stays open forever.

    For speed, everything is a number:

    - `next_return` and the completed writes are indexes into ``window.completed``.
    - `placed` is a bit mask of the open operations that are placed, and ``window.bits`` has each one's bit.
    - ``transitions.rows[state][call]`` is the next state.
    """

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
