"""The backtracking search for a legal interleaving of the processes, which `check_sequential` runs.

The search repeatedly chooses a session and *places* its next operation at the end of the order. It backtracks
when no session's next operation is legal. For example:

    session 0: write(1), read() = 2
    session 1: write(2)

After write(1), the read is not legal yet. The search places write(2), and can then place the read.

An indeterminate write is not part of a session. It may be placed at any point after its process's earlier
operations, or never. Trying all of these is expensive, so each node has two rounds of moves:

1. `_likely_moves`: the sessions' next writes, and the indeterminate writes whose values were read.
2. `_fallback_writes`: any indeterminate write that could help, once all likely moves have failed.

For speed, `IndexedHistory` numbers the sessions, the keys, and each key's values (its *states*) and *calls*
(an operation's name, argument and result). Its ``tables[key].rows[state][call]`` is the key's next state, or
`NOT_LEGAL`.
"""

from collections import Counter
from collections.abc import Sequence
from itertools import chain
from typing import Any, NamedTuple

from labkit.consistency.linearizability.steps import INITIAL_STATE, NOT_LEGAL, TransitionTable
from labkit.consistency.linearizability.trail import Trail, trail_to_list
from labkit.consistency.models import KeyValue, Model, Register, canonical
from labkit.consistency.reads_from import READS, WRITES
from labkit.nodes.history import Operation

# The search creates the following in its inner loop, so they are plain tuples.
Positions = tuple[int, ...]
"""For each session, the number of its operations that are placed."""
States = tuple[int, ...]
"""For each key, the id of its current state."""
SearchNode = tuple[Positions, States, frozenset[int], Trail]
"""A point in the search: (positions, states, used, trail).

- used: the operation ids of the indeterminate writes that are placed.
- trail: all placed operations, as a linked list of (earlier trail, last operation).
"""
Move = tuple[SearchNode, Operation, int | None]
"""A write to try at a node: (node, write, the session that it advances or None if it is indeterminate)."""

KeyState = tuple[int, int]
"""One value of one key: (key number, state id)."""


class InterleavingSearch:
    """One run of the search. After `run`, three attributes describe how far it got:

    - `nodes`: the number of search nodes visited.
    - `longest_order`: the complete order on success, and otherwise the partial order that got furthest.
    - `next_operations`: the next operation of each session that `longest_order` leaves unfinished.
    """

    def __init__(self, operations: Sequence[Operation], model: Model) -> None:
        self.nodes = 0
        self.next_operations: list[Operation] = []
        self._history = IndexedHistory(operations, model)
        self._most_completed = 0  # indeterminate writes do not count as progress
        self._longest_trail: Trail = None

        # For each combination of positions and states, the sets of used writes with which it was reached.
        self._visits: dict[tuple[Positions, States], list[frozenset[int]]] = {}
        self._moves: list[Move] = []  # a stack
        # When no move is left, these nodes are revisited to try their indeterminate writes.
        self._to_revisit: list[SearchNode] = []

    @property
    def longest_order(self) -> list[Operation]:
        return trail_to_list(self._longest_trail)

    def run(self, budget: int) -> bool | None:
        """Return whether a legal order exists, or None if `budget` nodes were not enough."""
        positions = (0,) * len(self._history.sessions)
        states = (INITIAL_STATE,) * len(self._history.tables)
        if self._visit(positions, states, used=frozenset(), trail=None):
            return True

        while self._moves or self._to_revisit:
            if self.nodes >= budget:
                return None
            if not self._moves:
                node = self._to_revisit.pop()
                self._moves += [(node, write, None) for write in self._fallback_writes(node)]
            elif self._try_move(self._moves.pop()):
                return True
        return False

    def _try_move(self, move: Move) -> bool:
        """Place the move's operation if that is allowed. Return True if the order is then complete."""
        node, op, session = move
        positions, states, used, trail = node
        key, call = self._history.key_and_call[op.id]
        state = states[key]
        next_state = self._history.tables[key].rows[state][call]
        if next_state == NOT_LEGAL:
            return False
        # A value that is written only once cannot come back, so all its reads must precede its overwriting.
        if next_state != state and self._has_pending_reads(key, state, positions):
            return False

        states = (*states[:key], next_state, *states[key + 1 :])
        if session is None:
            used |= {op.id}
        else:
            positions = _advanced(positions, session)
        return self._visit(positions, states, used, (trail, op))

    def _has_pending_reads(self, key: int, state: int, positions: Positions) -> bool:
        """Whether `state` is written to `key` only once, and some session has yet to read it."""
        last_reads = self._history.last_reads.get((key, state), {})
        return any(positions[session] <= last_read for session, last_read in last_reads.items())

    def _visit(self, positions: Positions, states: States, used: frozenset[int], trail: Trail) -> bool:
        """Place all legal reads, then record and expand the node. Return True if all sessions are done."""
        positions, trail = self._place_reads(positions, states, trail)
        sessions = self._history.sessions
        unfinished = [index for index, session in enumerate(sessions) if positions[index] < len(session)]

        # An earlier visit that had used a subset of these writes had at least the same options.
        visits = self._visits.setdefault((positions, states), [])
        if unfinished and any(used_earlier <= used for used_earlier in visits):
            return False
        visits.append(used)
        self.nodes += 1

        if not unfinished or sum(positions) >= self._most_completed:
            self._most_completed = sum(positions)
            self._longest_trail = trail
            self.next_operations = [sessions[index][positions[index]] for index in unfinished]

        node = positions, states, used, trail
        self._moves += self._likely_moves(node, unfinished)
        self._to_revisit.append(node)
        return not unfinished

    def _likely_moves(self, node: SearchNode, unfinished: list[int]) -> list[Move]:
        """Return the writes to try first: each session's next one, and indeterminate writes that were read.

        The write that was invoked first comes last, so that it ends up on top of the stack.
        """
        positions, _, used, _ = node
        moves: list[Move] = []
        for session in unfinished:
            is_read, _, _ = self._history.encoded_sessions[session][positions[session]]
            if not is_read:
                next_write = self._history.sessions[session][positions[session]]
                moves.append((node, next_write, session))
        for index in self._history.observed_writes:
            write = self._history.indeterminate[index]
            if write.operation.id not in used and positions[write.session] >= write.position:
                moves.append((node, write.operation, None))
        moves.sort(key=_invocation_position, reverse=True)
        return moves

    def _place_reads(self, positions: Positions, states: States, trail: Trail) -> tuple[Positions, Trail]:
        """Advance each session past its legal reads. A read changes nothing, so delaying it cannot help."""
        history = self._history
        advanced = list(positions)
        for session, encoded_session in enumerate(history.encoded_sessions):
            for position in range(positions[session], len(encoded_session)):
                is_read, key, call = encoded_session[position]
                state = states[key]
                if not is_read or history.tables[key].rows[state][call] != state:
                    break
                trail = trail, history.sessions[session][position]
                advanced[session] += 1
        return tuple(advanced), trail

    def _fallback_writes(self, node: SearchNode) -> list[Operation]:
        """Return the indeterminate writes to try at `node`.

        Skip writes that cannot help to make another operation legal. If several writes have the same key,
        function and value, return only the first.
        """
        history = self._history
        positions, states, used, _ = node
        first_by_call: dict[tuple[int, int], Operation] = {}
        for write in history.indeterminate:
            if write.operation.id in used or positions[write.session] < write.position:
                continue
            key, call = history.key_and_call[write.operation.id]
            if history.tables[key].matters(states[key], call):
                first_by_call.setdefault((key, call), write.operation)
        return list(first_by_call.values())


def _advanced(positions: Positions, session: int) -> Positions:
    return (*positions[:session], positions[session] + 1, *positions[session + 1 :])


def _invocation_position(move: Move) -> int:
    _, write, _ = move
    return write.invoked


# -- Indexing the history --------------------------------------------------------------------------


class _IndeterminateWrite(NamedTuple):
    """A write without a response. It can take effect after the first `position` operations of `session`."""

    operation: Operation
    session: int
    position: int


class IndexedHistory:
    """The lookup tables for one history, which must not contain failed operations.

    For example, A writes x = 7 and B reads x = 7 twice. A's write is session 0, and B's reads are session 1.
    The key x is key 0, its initial value is state 0, and 7 is state 1. The write is call 0, and both reads
    are call 1.
    """

    sessions: list[list[Operation]]
    """Each process's completed operations, in program order."""
    indeterminate: list[_IndeterminateWrite]
    """The writes without a response, in order of invocation."""
    tables: list[TransitionTable]
    """A transition table for each key: ``rows[state][call]`` is the next state."""
    key_and_call: dict[int, tuple[int, int]]
    """By operation id: its key, and its call in that key's table."""
    last_reads: dict[KeyState, dict[int, int]]
    """For each value that is written only once: {session: position of its last read of that value}."""
    observed_writes: list[int]
    """The indexes in `indeterminate` of the writes that must have happened, as their value was read."""
    encoded_sessions: list[list[tuple[bool, int, int]]]
    """`sessions` with each operation as (is_read, key, call), for the search's inner loop."""

    def __init__(self, operations: Sequence[Operation], model: Model) -> None:
        self.sessions = []
        self.indeterminate = []
        self.tables = []
        self.key_and_call = {}
        self._add_operations(sorted(operations, key=lambda op: op.invoked), model)

        # Only in these models is a write's argument known to be the state that a later read returns.
        self.last_reads = self._find_last_reads() if type(model) in (Register, KeyValue) else {}
        self.observed_writes = self._find_observed_writes() if self.last_reads else []

        self.encoded_sessions = []
        for session in self.sessions:
            self.encoded_sessions.append([(model.is_read(op), *self.key_and_call[op.id]) for op in session])

    def _add_operations(self, operations: Sequence[Operation], model: Model) -> None:
        key_numbers: dict[Any, int] = {}
        session_numbers: dict[Any, int] = {}
        for op in operations:
            key_name = canonical(op.key) if model.per_key else None
            if key_name not in key_numbers:
                key_numbers[key_name] = len(self.tables)
                self.tables.append(TransitionTable(model, model.initial_for(op.key)))
            key = key_numbers[key_name]
            self.key_and_call[op.id] = key, self.tables[key].call_id(op)

            process = canonical(op.process)
            if process not in session_numbers:
                session_numbers[process] = len(self.sessions)
                self.sessions.append([])
            session = session_numbers[process]

            if op.outcome == "ok":
                self.sessions[session].append(op)
            elif not model.is_read(op):
                self.indeterminate.append(_IndeterminateWrite(op, session, len(self.sessions[session])))

    def _find_last_reads(self) -> dict[KeyState, dict[int, int]]:
        """Map the (key, state) of each unique value to {session: position of its last read of that value}."""
        unique_values = self._unique_values()
        last_reads: dict[KeyState, dict[int, int]] = {}
        for session, operations in enumerate(self.sessions):
            for position, op in enumerate(operations):
                if op.f not in READS:
                    continue
                value = self._key_and_state(op, op.result)
                if value in unique_values:
                    last_reads.setdefault(value, {})[session] = position
        return last_reads

    def _unique_values(self) -> set[KeyState]:
        """Return the (key, state) of each value that is written once, and so cannot reappear if overwritten.

        Keys with operations other than reads and writes are omitted, because their values are not known in
        advance.
        """
        operations = list(chain.from_iterable(self.sessions))
        operations += [write.operation for write in self.indeterminate]

        written = [(key, INITIAL_STATE) for key in range(len(self.tables))]
        omitted_keys = set()
        for op in operations:
            if op.f in WRITES:
                written.append(self._key_and_state(op, op.value))
            elif op.f not in READS:
                key, _ = self.key_and_call[op.id]
                omitted_keys.add(key)

        written_once = [value for value, count in Counter(written).items() if count == 1]
        return {(key, state) for key, state in written_once if key not in omitted_keys}

    def _find_observed_writes(self) -> list[int]:
        observed_writes = []
        for index, write in enumerate(self.indeterminate):
            op = write.operation
            if op.f in WRITES and self._key_and_state(op, op.value) in self.last_reads:
                observed_writes.append(index)
        return observed_writes

    def _key_and_state(self, op: Operation, value: Any) -> KeyState:
        """Return the number of the operation's key, and the state id of `value` for that key."""
        key, _ = self.key_and_call[op.id]
        return key, self.tables[key].state_id(value)
