"""The messages in flight on FIFO links, grouped by their receiver.

Each distinct message, ``Queue`` and ``Inbox`` exists only once, so a global state is hashed and compared by
identity, without looking into a message.

>>> inboxes = Inboxes(queue_max=2)
>>> inbox = inboxes.appended(inboxes.empty, inboxes.batch("n1", 0, ("a", "b", "c")))
>>> [(queue.source, queue.messages) for queue in inbox.queues]
[('n1', ('a', 'b', 'c'))]

A link with `queue_max` messages or more is *full*, and takes no further ones:

>>> inboxes.appended(inbox, inboxes.batch("n1", 0, ("d",))) is None
True
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any

from labkit.nodes.message import NodeId
from labkit.runs.model_checker.equal_values import KindFinder

_source_of = attrgetter("source")


@dataclass(eq=False, slots=True)
class Queue:
    """The messages in flight from `source` to one member, oldest first. It is never empty."""

    source: NodeId
    messages: tuple[Any, ...]
    rest: Queue | None  # the same without the oldest message


@dataclass(eq=False, slots=True)
class Inbox:
    """The queues of one member, sorted by source."""

    queues: tuple[Queue, ...]


@dataclass(eq=False, slots=True)
class Batch:
    """The messages that one step sends on one link. `slot` is the position of their inbox in a state."""

    source: NodeId
    slot: int
    messages: tuple[Any, ...]
    # The known results of appending them to a queue, which may be missing, and to an inbox
    queues: dict[Queue | None, Queue] = field(default_factory=dict)
    inboxes: dict[Inbox, Inbox] = field(default_factory=dict)


class Inboxes:
    """The distinct queues, inboxes and batches of one search."""

    def __init__(self, queue_max: int) -> None:
        self._queue_max = queue_max
        self._finder = KindFinder()
        self._messages: dict[tuple[Any, Any], Any] = {}  # by value and kind
        self._queues: dict[tuple[Any, ...], Queue] = {}  # by source and the messages' ids
        self._inboxes: dict[tuple[Queue, ...], Inbox] = {}
        self._batches: dict[tuple[Any, ...], Batch] = {}  # by source, slot and the messages' ids
        self.empty = self.of(())

    def batch(self, source: NodeId, slot: int, messages: tuple[Any, ...]) -> Batch:
        """Return the batch with these fields."""
        kind_of = self._finder.kind_of
        messages = tuple([self._messages.setdefault((one, kind_of(one)), one) for one in messages])
        return self._batches.setdefault((source, slot, *map(id, messages)), Batch(source, slot, messages))

    def queue(self, source: NodeId, messages: tuple[Any, ...]) -> Queue:
        """Return the queue with these fields."""
        queue = self._queues.get((source, *map(id, messages)))
        if queue is None:
            for start in reversed(range(len(messages))):  # each suffix is the rest of the next longer one
                suffix = messages[start:]
                queue = self._queues.setdefault((source, *map(id, suffix)), Queue(source, suffix, rest=queue))
        assert queue is not None
        return queue

    def of(self, queues: Iterable[Queue]) -> Inbox:
        """Return the inbox with these queues."""
        key = tuple(sorted(queues, key=_source_of))
        return self._inboxes.get(key) or self._inboxes.setdefault(key, Inbox(key))

    def without_oldest(self, inbox: Inbox, queue: Queue) -> Inbox:
        """Return `inbox` without the oldest message of its `queue`."""
        return self._replaced(inbox, queue, queue.rest)

    def appended(self, inbox: Inbox, batch: Batch) -> Inbox | None:
        """Return `inbox` with the messages of `batch`, or None if their link is full."""
        before = None
        for queue in inbox.queues:
            if queue.source == batch.source:
                before = queue
        earlier = before.messages if before else ()
        if len(earlier) >= self._queue_max:
            return None
        if before not in batch.queues:
            batch.queues[before] = self.queue(batch.source, earlier + batch.messages)
        batch.inboxes[inbox] = self._replaced(inbox, before, batch.queues[before])
        return batch.inboxes[inbox]

    def _replaced(self, inbox: Inbox, old: Queue | None, new: Queue | None) -> Inbox:
        queues = [*inbox.queues]
        if old:
            queues.remove(old)
        if new:
            queues.append(new)
        return self.of(queues)
