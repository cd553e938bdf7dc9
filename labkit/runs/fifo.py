"""The model checker's state space for a system with FIFO links, where each link is a queue.

In ``states.Space``, a global state is a tuple of the nodes' local states, plus a bit set that includes every
message ever sent. Here the messages are in queues instead, which form one more element of that tuple. The bit
set holds only the asserted facts (see ``nodes.facts``) and the remaining restarts.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from labkit.nodes.counterexample import Step
from labkit.nodes.facts import Violation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.runs.runtime import Ends, is_disconnected
from labkit.runs.states import Edge, Global, Local, Space

Queues = tuple[tuple[Ends, tuple[Any, ...]], ...]
"""The messages in flight on each non-empty link, sorted by link."""


class Move(NamedTuple):
    """A transition of one node, and the messages that it sends, in order."""

    edge: Edge
    sent: list[tuple[Ends, Any]]


class FifoSpace(Space):
    """A ``Space`` whose transitions also record the order of their sends. Transitions are memoized."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._moves: dict[tuple[Local, NodeId | None, Any], list[Move]] = {}
        """By (local state, source, message). The last two are None for the moves that need no message."""
        self._new_moves: list[Move] = []  # the list in ``_moves`` that ``_store`` is filling
        self._sent: list[tuple[Ends, Any]] = []  # the sends of the transition that is being computed

    def start(self) -> tuple[Global, Violation | None]:
        """Boot all nodes. Return the initial state, with their first messages queued, and any violation."""
        (local_states, emitted), violation = super().start()
        queues: Any = after((), Step("start", ""), self._take_sent())
        return ((*local_states, queues), emitted), violation

    def moves(self, place: int, local: Local, queues: Queues) -> Iterator[Move]:
        """Yield the enabled transitions of the node or client at index `place`, whose state is `local`.

        A transition fires a timer, invokes an operation, restarts the node, or delivers the head of a queue.
        """
        member_id = self.members[place].id
        heads = [
            (source, messages[0]) for (source, destination), messages in queues if destination == member_id
        ]
        for source, message in [(None, None), *heads]:
            if (local, source, message) not in self._moves:
                self._new_moves = self._moves[local, source, message] = []
                if source is None:
                    self._add_spontaneous_steps(place, local)
                else:
                    self._add_step(place, local, Step("deliver", member_id, source, message))
            yield from self._moves[local, source, message]

    def _store(self, local: Local, edge: Edge) -> None:
        self._new_moves.append(Move(edge, self._take_sent()))

    def _take_sent(self) -> list[tuple[Ends, Any]]:
        sent = self._sent
        self._sent = []
        return sent

    def _all_emitted(self, member_id: NodeId, step: Step, effects: list[Effect]) -> int:
        """Collect a step's messages in ``_sent``, and return the bit set of its facts alone."""
        for index, effect in enumerate(effects):
            if effect[0] != "send":
                continue
            _, destination, message = effect
            is_before_crash = step.cut is not None and index < step.cut
            if is_before_crash and destination == member_id:
                continue  # the crash loses the node's messages to itself
            self._sent.append(((member_id, destination), message))
        return super()._all_emitted(member_id, step, effects) & self.facts


def after(queues: Queues, step: Step, sent: list[tuple[Ends, Any]]) -> Queues:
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

    for ends, message in sent:
        links[ends] = (*links.get(ends, ()), message)
    return tuple((ends, links[ends]) for ends in sorted(links) if links[ends])
