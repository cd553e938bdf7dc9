"""Give each message and fact a bit, so that the model checker (``states``) can store a set of them in an int.

A *fact* is a (key, value) claim by a node; two values for one key violate an invariant. The lowest bits are
reserved: they count the remaining restarts, one bit for each. Everything else gets the next free bit when it
is first seen:

>>> table = BitTable(["n1", "n2"], restarts=2)
>>> bin(table.restarts), bin(table.add_message("n1", "n2", "ping")), bin(table.add_fact("leader", "n1", "n2"))
('0b11', '0b100', '0b1000')

So 0b0101 means that the ping was sent, that no leader was claimed, and that one restart remains.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from labkit.nodes.counterexample import ScheduleStep
from labkit.nodes.events import Row, row_of
from labkit.nodes.facts import FactBook, Violation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.trace import ENDS, event_of
from labkit.runs.runtime import Derive, by_kind

RESTART_BIT = 1
"""The lowest bit of a bit set. If restarts are allowed, it is set as long as any remain."""


class _StatedFact(NamedTuple):
    """A fact, and the first node that stated it."""

    key: Any
    value: Any
    node: NodeId


class BitTable:
    """The meaning of each bit in one search. `member_ids` lists the nodes and clients.

    The `derive` functions infer further facts from events, such as a vote from the message that grants it.
    """

    def __init__(self, member_ids: Sequence[NodeId], restarts: int, derive: Iterable[Derive] = ()) -> None:
        self._member_indexes = {member_id: index for index, member_id in enumerate(member_ids)}
        self._derive = by_kind(derive)

        self._next_position = restarts
        self._bits: dict[tuple[Any, ...], int] = {}  # by (source, destination, message) or (key, value)
        self._delivery_at: dict[int, ScheduleStep] = {}  # by bit position
        self._fact_at: dict[int, _StatedFact] = {}  # by bit position

        # Masks: ``bit_set & self.facts``, for example, selects the facts in a bit set.
        self.restarts = (1 << restarts) - 1
        self.facts = 0
        self._facts_by_key: dict[Any, int] = {}
        restart_input = RESTART_BIT if restarts else 0
        self.inputs = [restart_input] * len(member_ids)  # for each member: a restart, and the messages to it

    def add_message(self, source: NodeId, destination: NodeId, message: Any) -> int:
        """Return a message's bit, which is assigned on first use."""
        envelope = source, destination, message
        bit = self._bits.get(envelope)
        if bit is None:
            bit = self._bits[envelope] = 1 << self._next_position
            self._delivery_at[self._next_position] = ScheduleStep("deliver", destination, source, message)
            self._next_position += 1
            self.inputs[self._member_indexes[destination]] |= bit
        return bit

    def add_fact(self, key: Any, value: Any, node: NodeId) -> int:
        """Return the bit of a fact that `node` states. It is assigned on first use."""
        bit = self._bits.get((key, value))
        if bit is None:
            bit = self._bits[key, value] = 1 << self._next_position
            self._fact_at[self._next_position] = _StatedFact(key, value, node)
            self._next_position += 1
            self._facts_by_key[key] = self._facts_by_key.get(key, 0) | bit
            self.facts |= bit
        return bit

    def add_step(self, member_id: NodeId, step: ScheduleStep, effects: list[Effect]) -> int:
        """Add the messages that a step sends, and the facts that it states or implies. Return their bits.

        `effects` are the handler's actions: tuples that begin with their kind. The kinds in ENDS end a
        client operation.
        """
        emitted = 0
        derive_by_kind = self._derive
        if step.kind in derive_by_kind:
            trace_row: Row = (None, step.kind, member_id, step.source, step.data, 0)  # no time and no id
            emitted = self._add_derived_facts(trace_row)
        for effect in effects:
            if effect[0] == "send":
                _, destination, message = effect
                emitted |= self.add_message(member_id, destination, message)
            elif effect[0] == "fact":
                _, key, value = effect
                emitted |= self.add_fact(key, value, member_id)
            if effect[0] in derive_by_kind and effect[0] in ("send", "save", *ENDS):
                emitted |= self._add_derived_facts(row_of(effect, member_id))
        return emitted

    def _add_derived_facts(self, row: Row) -> int:
        facts = 0
        event = event_of(row)
        for derive in self._derive[event.kind]:
            for key, value in derive(event):
                facts |= self.add_fact(key, value, event.node)
        return facts

    def deliveries(self, bit_set: int) -> Iterator[tuple[int, ScheduleStep]]:
        """Yield the bit of each message in a `bit_set` without facts, and the step that delivers it."""
        messages = bit_set & ~self.restarts
        while messages:
            lowest_bit = messages & -messages
            messages ^= lowest_bit
            yield lowest_bit, self._delivery_at[lowest_bit.bit_length() - 1]

    def contradiction(self, new_facts: int, bit_set: int) -> Violation | None:
        """Return a violation if one of `new_facts` has the same key as another fact in `bit_set`."""
        while new_facts:
            lowest_bit = new_facts & -new_facts
            new_facts ^= lowest_bit
            fact = self._fact_at[lowest_bit.bit_length() - 1]
            contradicting = bit_set & self._facts_by_key[fact.key] & ~lowest_bit
            if contradicting:
                return _violation(self._fact_at[contradicting.bit_length() - 1], fact)
        return None


def _violation(earlier: _StatedFact, later: _StatedFact) -> Violation | None:
    """Let a ``FactBook`` describe two contradicting facts, as it does in a simulation."""
    trace_index = 0  # a search has no trace
    book = FactBook()
    book.state(earlier.key, earlier.value, earlier.node, trace_index)
    return book.state(later.key, later.value, later.node, trace_index)
