"""Prepare a history for the sequential consistency search, which works on small integers for speed.

Processes, keys and each key's values (its *states*) are numbered from 0. So are each key's *calls*, the
distinct combinations of an operation's name, argument and result. A *session* is one process's completed
operations, in program order.

For example, A writes x = 7 and B reads x = 7 twice. A's write is session 0, and B's reads are session 1.
The key x is key 0, its initial value is state 0, and 7 is state 1. The write is call 0, and both reads are
call 1.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import chain
from typing import Any, NamedTuple

from labkit.consistency.linearizability.steps import INITIAL_STATE, TransitionTable
from labkit.consistency.models import KeyValue, Model, Register, canonical
from labkit.consistency.reads_from import READS, WRITES
from labkit.nodes.history import Operation

KeyState = tuple[int, int]
"""One value of one key: (key number, state id)."""


class _IndeterminateWrite(NamedTuple):
    """A write without a response. It can take effect after the first `position` operations of `session`."""

    operation: Operation
    session: int
    position: int


class IndexedHistory:
    """The lookup tables for one history, which must not contain failed operations."""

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
