"""The state graph of one member, as far as the model checker has discovered it.

A ``LocalState`` is a vertex, and an ``Edge`` leads to the next one::

    follower that has not voted  --(requires RequestVote, emits Vote)-->  follower that voted for n1

A search allows each run a fixed budget of node restarts. A member's *inputs* are a bit set of the messages
sent to it, plus RESTART_BIT while that budget is not used up.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.nodes.facts import FactBook, Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.runs.model_checker.actor import ActorState
from labkit.runs.model_checker.equal_values import KindFinder
from labkit.runs.model_checker.histories import ClientEvents
from labkit.runs.model_checker.inboxes import Batch

BitSet = int
"""A set of messages, facts and remaining restarts."""

RESTART_BIT = 1
"""The lowest bit of a bit set. If restarts are allowed, it is set as long as any remain."""


@dataclass(eq=False, slots=True)
class Edge:
    """A transition of one member from one local state to another."""

    required: BitSet
    """The inputs that it needs: the message that it receives, and RESTART_BIT if the member restarts."""
    after: LocalState
    """The member's new local state."""
    emitted: BitSet
    """The bits of the messages that it sends and the facts that it states."""
    facts: BitSet
    """The bits of the facts alone."""
    restarts_used: int
    """1 if the member crashes and restarts in this step, and otherwise 0."""
    step: ScheduleStep
    """The event that calls the handler."""
    effect_count: int
    """The number of the handler's effects."""
    queued: tuple[Batch, ...]
    """The messages that it appends to FIFO links. Only ``FifoSpace`` has any."""
    violation: Violation | None = None
    """Set if the handler raised an exception or was nondeterministic."""
    client_events: ClientEvents = ()
    """Its invocation and responses, if the search judges histories."""


EdgesAndLoops = tuple[list[Edge], list[Edge]]


class LocalState:
    """One local state of one member, with the transitions that have been computed for it."""

    __slots__ = (
        "_edges",
        "_loops",
        "enabled_by_inputs",
        "is_expanded",
        "is_in_bounds",
        "key",
        "relevant",
        "tried",
        "view",
    )

    def __init__(self, key: ActorState, view: Any, is_in_bounds: bool) -> None:
        self.key = key  # the snapshot from which the member can be restored
        self.view = view  # its observable state, as its handle returned it
        self.is_in_bounds = is_in_bounds  # whether it is within the search's limits, such as a maximum term

        self.is_expanded = False  # whether the edges that need no message have been added
        self.tried: BitSet = 0  # the messages whose edges have been added
        self.relevant: BitSet = 0  # the inputs that at least one edge or loop requires
        self.enabled_by_inputs: dict[BitSet, EdgesAndLoops] = {}  # a cache; see ``find_enabled``
        self._loops: list[Edge] = []
        self._edges: list[Edge] = []  # all other transitions

    def add(self, edges: list[Edge]) -> None:
        """Add transitions from this state, except those that have no effect."""
        for edge in edges:
            # The search always takes a loop, without trying alternatives, because a loop costs nothing.
            # A restart costs budget, so it is never treated as a loop.
            changes_state = edge.after is not self or edge.client_events
            if changes_state or edge.violation or (edge.restarts_used and edge.emitted):
                self._edges.append(edge)
            elif edge.emitted:
                self._loops.append(edge)
            else:
                continue
            self.relevant |= edge.required

    def find_enabled(self, inputs: BitSet) -> EdgesAndLoops:
        """Return and cache the transitions that `inputs`, a subset of ``relevant``, enables.

        The caller, ``Space.enabled_edges``, looks in the cache first, and calls this only on a miss.
        A loop is omitted if earlier loops already produce all of its messages and facts.
        """
        missing = self.relevant ^ inputs
        loops = []
        emitted = 0
        for edge in self._loops:
            if edge.required & missing:
                continue
            emits_more = (edge.emitted | emitted) != emitted
            if emits_more:
                loops.append(edge)
                emitted |= edge.emitted
        edges = [edge for edge in self._edges if not edge.required & missing]
        enabled = (edges, loops)
        self.enabled_by_inputs[inputs] = enabled
        return enabled

    def clear(self) -> None:
        """Delete all transitions. The state cannot be explored afterwards."""
        self._edges.clear()
        self._loops.clear()
        self.enabled_by_inputs.clear()


# -- The bits of messages, facts and restarts ----------------------------------------------------------------


class _StatedFact(NamedTuple):
    """A fact, and the first node that stated it."""

    key: Any
    value: Any
    node: NodeId


class BitTable:
    """The meaning of each bit in one search. `member_ids` lists the nodes and clients.

    The lowest bits are reserved for the restarts. A message or fact gets the next free bit when it is first
    seen:

    >>> table = BitTable(["n1", "n2"], restarts=2)
    >>> bin(table.restart_mask)
    '0b11'
    >>> bin(table.add_message("n1", "n2", "ping")), bin(table.add_fact("leader", "n1", "n2"))
    ('0b100', '0b1000')

    So 0b0101 means that the ping was sent, that no leader was claimed, and that one restart remains.
    """

    def __init__(self, member_ids: Sequence[NodeId], restarts: int) -> None:
        self._member_indexes = {member_id: index for index, member_id in enumerate(member_ids)}

        self._finder = KindFinder()
        self._next_position = restarts
        self._bits: dict[tuple[Any, ...], int] = {}  # by a message's envelope, or a fact's (key, value)
        self._delivery_at: dict[int, ScheduleStep] = {}  # by bit position
        self._fact_at: dict[int, _StatedFact] = {}  # by bit position

        # Masks: ``bit_set & self.fact_mask``, for example, selects the facts in a bit set.
        self.restart_mask = (1 << restarts) - 1
        self.fact_mask = 0
        self._facts_by_key: dict[Any, int] = {}
        restart_input = RESTART_BIT if restarts else 0
        self.input_masks = [restart_input] * len(member_ids)  # by member: a restart, and its messages

    def add_message(self, source: NodeId, destination: NodeId, message: Any) -> int:
        """Return a message's bit, which is assigned on first use."""
        envelope = source, destination, message, self._finder.kind_of(message)
        bit = self._bits.get(envelope)
        if bit is None:
            bit = self._bits[envelope] = 1 << self._next_position
            self._delivery_at[self._next_position] = ScheduleStep("deliver", destination, source, message)
            self._next_position += 1
            self.input_masks[self._member_indexes[destination]] |= bit
        return bit

    def add_fact(self, key: Any, value: Any, node: NodeId) -> int:
        """Return the bit of a fact that `node` states. It is assigned on first use."""
        bit = self._bits.get((key, value))
        if bit is None:
            bit = self._bits[key, value] = 1 << self._next_position
            self._fact_at[self._next_position] = _StatedFact(key, value, node)
            self._next_position += 1
            self._facts_by_key[key] = self._facts_by_key.get(key, 0) | bit
            self.fact_mask |= bit
        return bit

    def deliveries(self, bit_set: BitSet) -> Iterator[tuple[int, ScheduleStep]]:
        """Yield the bit of each message in a `bit_set` without facts, and the step that delivers it."""
        messages = bit_set & ~self.restart_mask
        while messages:
            lowest_bit = messages & -messages
            messages ^= lowest_bit
            yield lowest_bit, self._delivery_at[lowest_bit.bit_length() - 1]

    def contradiction(self, new_facts: BitSet, bit_set: BitSet) -> Violation | None:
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
