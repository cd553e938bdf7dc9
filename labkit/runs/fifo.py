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
        self._found: list[Move] = []
        self._sent: list[tuple[Ends, Any]] = []

    def start(self) -> tuple[Global, Violation | None]:
        """Boot all nodes. Return the initial state, with their first messages queued, and any violation."""
        (locals_, emitted), broken = super().start()
        queues: Any = after((), Step("start", ""), self._take_sent())
        return ((*locals_, queues), emitted), broken

    def moves(self, place: int, local: Local, queues: Queues) -> Iterator[Move]:
        """Yield the enabled transitions of the node or client at index `place`, whose state is `local`.

        A transition fires a timer, invokes an operation, restarts the node, or delivers the head of a queue.
        """
        id = self.members[place].id
        heads = [(source, messages[0]) for (source, to), messages in queues if to == id]
        for source, message in [(None, None), *heads]:
            if (local, source, message) not in self._moves:
                self._found = self._moves[local, source, message] = []
                if source is None:
                    self._open(place, local)
                else:
                    self._add(place, local, Step("deliver", id, source, message), 0)
            yield from self._moves[local, source, message]

    def _keep(self, local: Local, edge: Edge) -> None:
        self._found.append(Move(edge, self._take_sent()))

    def _take_sent(self) -> list[tuple[Ends, Any]]:
        sent, self._sent = self._sent, []
        return sent

    def _all_emitted(self, id: NodeId, step: Step, effects: list[Effect]) -> int:
        for number, effect in enumerate(effects):
            is_before_crash = step.cut is not None and number < step.cut
            if effect[0] == "send" and not (is_before_crash and effect[1] == id):
                self._sent.append(((id, effect[1]), effect[2]))
        return super()._all_emitted(id, step, effects) & self.facts


def after(queues: Queues, step: Step, sent: list[tuple[Ends, Any]]) -> Queues:
    """Return the queues after `step`, which sends the messages in `sent`."""
    links = dict(queues)
    if step.kind == "deliver" and step.source is not None:
        links[step.source, step.node] = links[step.source, step.node][1:]
    if step.kind == "start" or step.cut is not None:
        is_within = step.kind != "start"
        links = {
            ends: q
            for ends, q in links.items()
            if not is_disconnected(ends, step.node, is_within_handler=is_within)
        }
    for ends, message in sent:
        links[ends] = (*links.get(ends, ()), message)
    return tuple((ends, links[ends]) for ends in sorted(links) if links[ends])
