"""The model checker's state space for a system with FIFO links, where each link is a queue.

In ``states.Space``, a global state is a tuple of the nodes' local states, plus a bit set that includes every
message ever sent. Here the messages are in queues instead, which form one more element of that tuple. The bit
set holds only the asserted facts (see ``nodes.facts``) and the remaining restarts.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from labkit.nodes.counterexample import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.runs.runtime import Ends, is_disconnected
from labkit.runs.states import Edge, Global, Local, SentMessages, Space

Queues = tuple[tuple[Ends, tuple[Any, ...]], ...]
"""The messages in flight on each non-empty link, sorted by link: ``((("n1", "n2"), (oldest, newest)),)``."""


class FifoSpace(Space):
    """A ``Space`` whose edges (transitions) list their messages in order, in ``Edge.queued``."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._edges: dict[tuple[Local, NodeId | None, Any], list[Edge]] = {}
        """A cache by (local state, source, message). The last two are None for edges that need no message."""

    def _state_after(self, boots: list[Edge]) -> Global:
        """Return the initial state, with the nodes' first messages queued."""
        local_states, emitted = super()._state_after(boots)
        first_messages = [sent for edge in boots for sent in edge.queued]
        queues: Any = _enqueue({}, first_messages)
        return (*local_states, queues), emitted

    def enabled_edges(self, member_index: int, local: Local, queues: Queues) -> Iterator[Edge]:
        """Yield the possible transitions of a node or client whose state is `local`.

        A transition fires a timer, invokes an operation, restarts the node, or delivers the head of a queue.
        """
        if (local, None, None) not in self._edges:
            self._edges[local, None, None] = self._spontaneous_edges(member_index, local)
        yield from self._edges[local, None, None]

        member_id = self.members[member_index].id
        for (source, destination), messages in queues:
            if destination != member_id:
                continue
            oldest = messages[0]
            if (local, source, oldest) not in self._edges:
                delivery = ScheduleStep("deliver", member_id, source, oldest)
                self._edges[local, source, oldest] = self._edges_for(member_index, local, delivery)
            yield from self._edges[local, source, oldest]

    def _emit(self, member_id: NodeId, step: ScheduleStep, effects: list[Effect]) -> tuple[int, SentMessages]:
        """Return the bit set of a step's facts, and its messages.

        `effects` are the handler's actions: tuples that begin with their kind. If ``step.cut`` is set, the
        node crashed after that many of them, and the others come from its restart.
        """
        sent = []
        for index, effect in enumerate(effects):
            if effect[0] != "send":
                continue
            _, destination, message = effect
            is_before_crash = step.cut is not None and index < step.cut
            if is_before_crash and destination == member_id:
                continue  # the crash loses the node's messages to itself
            sent.append(((member_id, destination), message))
        facts = self.bits.add_step(member_id, step, effects) & self.bits.facts
        return facts, sent


def queues_after(queues: Queues, step: ScheduleStep, sent: SentMessages) -> Queues:
    """Return the queues after `step`, which sends the messages in `sent`."""
    links = dict(queues)
    if step.kind == "deliver" and step.source is not None:
        links[step.source, step.node] = links[step.source, step.node][1:]

    crashes = step.kind == "start" or step.cut is not None
    if crashes:
        is_within_handler = step.kind != "start"
        links = {
            ends: queue
            for ends, queue in links.items()
            if not is_disconnected(ends, step.node, is_within_handler=is_within_handler)
        }

    return _enqueue(links, sent)


def _enqueue(links: dict[Ends, tuple[Any, ...]], sent: SentMessages) -> Queues:
    """Append `sent` to the queues in `links`, and return those in their hashable form."""
    for ends, message in sent:
        links[ends] = (*links.get(ends, ()), message)
    return tuple((ends, links[ends]) for ends in sorted(links) if links[ends])
