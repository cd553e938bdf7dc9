"""Model checking for a system with FIFO links, where each link is a queue.

``Space`` computes the edges of each node's local states, and ``Search`` combines them into global states.
Both treat the network as a set. Their subclasses here keep messages in order instead:

    Space:      ((n1's state, n2's state),                         bit set of restarts, facts and messages)
    FifoSpace:  ((n1's state, n2's state, n1's inbox, n2's inbox), bit set of restarts and facts)

The inboxes go with the local states because ``Search`` merges two states only if those parts are equal.
Together they are a *configuration*, which determines all steps but restarts.

A delivery removes the oldest message of a link. A crash breaks the node's links, which loses their messages.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any

from labkit.nodes.events import Effect
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.runs.crashes import is_disconnected
from labkit.runs.model_checker.breadth_first import Search, StatePredicate
from labkit.runs.model_checker.inboxes import Batch, Inbox, Inboxes, Queue
from labkit.runs.model_checker.member_graph import BitSet, Edge, LocalState
from labkit.runs.model_checker.states import GlobalState, Space

Configuration = tuple[Any, ...]
"""Each member's ``LocalState``, then the history if the search keeps one, then each member's ``Inbox``."""

Move = tuple[Edge, Inbox]
"""An enabled edge, and its member's inbox without the message that the edge delivers."""


class FifoSpace(Space):
    """A ``Space`` whose edges (transitions) list their messages in order, in ``Edge.queued``.

    A step that sends on a link which already has `queue_max` messages is out of bounds.
    """

    def __init__(self, *arguments: Any, queue_max: int, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._inboxes = Inboxes(queue_max)
        self._first_slot = len(self.members) + bool(self._histories)  # the position of the first inbox
        self._slots = {member.id: slot for slot, member in enumerate(self.members, self._first_slot)}
        self._empty_inboxes = (self._inboxes.empty,) * len(self.members)

        self._edges_without_message: dict[LocalState, list[Edge]] = {}
        # The key is (the receiver's state, source, the id of the message).
        self._delivery_edges: dict[tuple[LocalState, NodeId, int], list[Edge]] = {}
        self._moves: dict[LocalState, dict[Inbox, list[Move]]] = defaultdict(dict)

    def successors(
        self, configuration: Configuration, member_indexes: Iterable[int], *, may_restart: bool
    ) -> Iterator[tuple[Edge, Configuration | None]]:
        """Yield each enabled edge of these members with its result, which is None if it is out of bounds.

        An edge fires a timer, invokes an operation, restarts the node, or delivers the head of a queue.
        This is the inner loop of a search, so it reads the caches itself.
        """
        for member_index in member_indexes:
            slot = self._first_slot + member_index
            local, inbox = configuration[member_index], configuration[slot]
            moves = self._moves[local].get(inbox)
            if moves is None:
                moves = self._moves[local][inbox] = self._find_moves(member_index, local, inbox)

            for edge, remaining in moves:
                draft = [*configuration]
                draft[member_index] = edge.after
                draft[slot] = remaining
                if edge.restarts_used:
                    if not may_restart:
                        continue
                    self._disconnect(draft, edge.step)

                is_in_bounds = edge.after.is_in_bounds
                for batch in edge.queued:
                    before = draft[batch.slot]
                    draft[batch.slot] = batch.inboxes.get(before) or self._inboxes.appended(before, batch)
                    if draft[batch.slot] is None:
                        is_in_bounds = False

                if not is_in_bounds:
                    yield edge, None
                elif edge.client_events:
                    yield edge, self.with_history(tuple(draft), edge)
                else:
                    yield edge, tuple(draft)

    def _find_moves(self, member_index: int, local: LocalState, inbox: Inbox) -> list[Move]:
        if local not in self._edges_without_message:
            self._edges_without_message[local] = self._spontaneous_edges(member_index, local)
        moves = [(edge, inbox) for edge in self._edges_without_message[local]]

        for queue in inbox.queues:
            key = local, queue.source, id(queue.messages[0])
            edges = self._delivery_edges.get(key)
            if edges is None:
                delivery = ScheduleStep(
                    "deliver", self.members[member_index].id, queue.source, queue.messages[0]
                )
                edges = self._delivery_edges[key] = self._edges_for(member_index, local, delivery)
            remaining = self._inboxes.without_oldest(inbox, queue)
            for edge in edges:
                moves.append((edge, remaining))
        return moves

    def _disconnect(self, draft: list[Any], crash: ScheduleStep) -> None:
        """Remove the messages that a crash loses from the inboxes in `draft`."""
        # A crash inside a handler spares the outgoing messages, to expose a reply sent before its save.
        keeps_outgoing = crash.cut is not None
        for destination, slot in self._slots.items():
            if draft[slot].queues:
                draft[slot] = self._inboxes.of(
                    queue
                    for queue in draft[slot].queues
                    if not is_disconnected(
                        (queue.source, destination), crash.node, keeps_outgoing=keeps_outgoing
                    )
                )

    def _state_after(self, boots: list[Edge]) -> GlobalState:
        """Return the initial state. `boots` has each node's start-up edge, whose messages are queued."""
        local_states, emitted = super()._state_after(boots)
        queues: dict[int, list[Queue]] = {slot: [] for slot in self._slots.values()}
        for edge in boots:
            for batch in edge.queued:
                queues[batch.slot].append(self._inboxes.queue(batch.source, batch.messages))
        inboxes: Any = map(self._inboxes.of, queues.values())
        return (*local_states, *inboxes), emitted

    def _is_at_rest(self, local_states: Configuration) -> bool:
        if local_states[self._first_slot :] != self._empty_inboxes:
            return False
        snapshots = (local.key for local in local_states[: len(self.members)])
        return not any(snapshot.timers or snapshot.can_invoke for snapshot in snapshots)

    def _emit(
        self, member_id: NodeId, step: ScheduleStep, effects: list[Effect]
    ) -> tuple[BitSet, tuple[Batch, ...]]:
        """Return the bit set of a step's facts, and its messages on each link.

        `effects` are the handler's actions: tuples that begin with their kind. If ``step.cut`` is set, the
        node crashed after that many of them, and the others come from its restart.
        """
        sent: dict[NodeId, list[Any]] = defaultdict(list)
        for index, effect in enumerate(effects):
            if effect[0] != "send":
                continue
            _, destination, message = effect
            is_before_crash = step.cut is not None and index < step.cut
            if is_before_crash and destination == member_id:
                continue  # the crash loses the node's messages to itself
            sent[destination].append(message)
        messages_and_facts = self._encoder.encode(member_id, step, effects)  # as a bit set
        batches = (self._inboxes.batch(member_id, self._slots[to], tuple(sent[to])) for to in sent)
        return messages_and_facts & self.bits.fact_mask, tuple(batches)


class FifoSearch(Search):
    """The search for FIFO links."""

    space: FifoSpace

    def __init__(self, space: FifoSpace, start: GlobalState, path: tuple[ScheduleStep, ...] = ()) -> None:
        super().__init__(space, start, path)
        self.first_indexes: dict[Configuration, int] = {}
        """The index in ``states`` at which a step first led to each configuration."""

    def _expand(
        self, index: int, state: GlobalState, active_members: list[int], goal: StatePredicate | None
    ) -> bool:
        """Add the successors of `state`. Return True if one is a violation or a goal.

        `active_members` has the indexes of the nodes and clients that may take steps: by default, all.
        """
        configuration, emitted = state
        restarts = emitted & self.space.restart_mask  # the lowest bits: 0b111 if three restarts remain
        after_restart = (emitted ^ restarts) | (restarts >> 1)  # one bit fewer: 0b111 becomes 0b011
        states = self.states

        for edge, after in self.space.successors(configuration, active_members, may_restart=restarts > 0):
            if after is None:
                self.edges_out_of_bounds += 1
                continue
            emitted_after = edge.emitted | (after_restart if edge.restarts_used else emitted)
            next_index = len(states)
            first = self.first_indexes.setdefault(after, next_index)
            if first != next_index and not edge.violation:
                _, first_emitted = states[first]
                if emitted_after == first_emitted or not self._register_variant(first, emitted_after):
                    continue
            should_stop = self._add_successor(index, edge, (after, emitted_after), goal)
            if should_stop:
                return True
        return False

    def _register_variant(self, first: int, emitted: BitSet) -> bool:
        """Register the configuration of ``states[first]`` with another bit set, unless that is subsumed.

        Most configurations occur with only one bit set. To save memory, those have no ``SeenSets``.
        """
        configuration, first_emitted = self.states[first]
        seen = self._seen_by_locals[configuration]
        if not seen:
            seen[first_emitted] = first
        return self._register_unless_subsumed(seen, emitted)
