"""Rank the messages of a step for its picture, without knowing the protocol.

Two messages have the same *signature* if they agree in their link, label and fate, in the message that caused
them, and in the messages that they cause. A message is *routine* if no request caused it, and its signature
also occurred shortly before the step, as a heartbeat's does.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from labkit.course.tour.run import EventKey, event_key
from labkit.figures.diagrams.causes import with_handlers
from labkit.figures.diagrams.scene import arrow_type, label_of
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import ENDS, Event


@dataclass(eq=False)
class Message:
    """A message, with its cause and its consequences."""

    send: Event
    label: str
    handler: Event | None  # the event whose handler sent it
    cause: Message | None  # the message whose handler sent this one
    request: int | None  # the id of the operation that led to it
    answers: Sequence[Message] = ()  # of a reply: its request, or the attempts of which it answers one
    attempts: Sequence[Message] = ()  # to a client: those for its operation that had reached the sender
    fate: str = ""  # "deliver" or "drop", or "" while it is in flight
    ended_us: int | None = None
    consequences: set[str] = field(default_factory=set)
    is_decisive: bool = False  # it led to the result of an operation
    is_guilty: bool = False  # it led to the violation

    @property
    def link(self) -> LinkEnds:
        """The sender and the receiver."""
        return self.send.node, self.send.peer or ""

    @property
    def last_ms(self) -> float:
        """When it arrived or was lost or, if it is in flight, when it was sent."""
        return (self.ended_us or self.send.time_us or 0) / 1000

    @property
    def broadcast(self) -> Hashable:
        """What this message shares with its copies to other nodes."""
        return self.send.node, self.handler.time_us if self.handler else None, self.label

    @property
    def signature(self) -> Hashable:
        """What this message shares with its repeats."""
        cause = self.cause.label if self.cause else None
        return self.link, self.label, self.fate, self.request, cause, frozenset(self.consequences)

    def overtook(self, other: Message) -> bool:
        """Whether `other` is a slower copy of this delivered message, and not one of its consequences."""
        is_copy = other.label == self.label and (other.link, other.send.data) == (self.link, self.send.data)
        is_slower = is_copy and (not other.fate or other.last_ms > self.last_ms)
        return is_slower and self not in _chain(other)


def messages_in(
    events: Iterable[Event], culprits: Collection[EventKey], clients: Collection[NodeId]
) -> list[Message]:
    """Return the messages that were sent in `events`, among which the `culprits` made the step fail."""
    reader = _MessageReader(clients)
    for event, handler in with_handlers(events):
        latest = reader.read(event, handler)
        if event_key(event) in culprits:
            for message in _chain(latest):
                message.is_guilty = True
    _unlink_broadcasts([message for message in reader.messages.values() if message.send.peer not in clients])
    return list(reader.messages.values())


class _MessageReader:
    def __init__(self, clients: Collection[NodeId]) -> None:
        self.messages: dict[tuple[NodeId | None, int], Message] = {}
        self._clients = clients
        self._pending: dict[NodeId, int] = {}  # the open operation of each client
        self._attempts: defaultdict[NodeId | None, list[Message]] = defaultdict(list)  # for that operation

    def read(self, event: Event, handler: Event | None) -> Message | None:
        """Return the message that the event sends, or else the one that triggered it."""
        cause = self.messages.get((handler.peer, handler.id)) if handler else None
        if event.kind == "send":
            return self._send(event, handler, cause)
        if event.kind == "invoke":
            self._pending[event.node] = event.id
            self._attempts[event.node] = []
        elif event.kind in ENDS:
            self._end_operation(event, cause)
        elif event.kind in ("deliver", "drop") and (message := self.messages.get((event.peer, event.id))):
            message.fate, message.ended_us = event.kind, event.time_us
        return cause

    def _send(self, event: Event, handler: Event | None, cause: Message | None) -> Message:
        label = label_of(event.data) or arrow_type(event.data)
        request = self._pending.get(event.node, cause.request if cause else None)
        sent = self.messages[event.node, event.id] = Message(event, label, handler, cause, request)
        if event.node in self._clients:
            self._attempts[event.node].append(sent)
        else:
            _find_request(sent, self._attempts[event.peer])
        if cause:
            cause.consequences.add(label)
        return sent

    def _end_operation(self, event: Event, reply: Message | None) -> None:
        self._pending.pop(event.node, None)
        if reply:  # a timer may have sent it, or the operation began before the first event
            reply.request = event.id
            reply.answers = reply.answers or reply.attempts
        for message in _chain(reply):
            message.is_decisive = True


def _unlink_broadcasts(messages: Sequence[Message]) -> None:
    """A broadcast is no reply, even if one of its receivers triggered it."""
    receivers = Counter(broadcast for broadcast, _ in {(one.broadcast, one.link) for one in messages})
    for message in messages:
        if receivers[message.broadcast] > 1:
            message.answers = ()


def _find_request(reply: Message, attempts: Sequence[Message]) -> None:
    """Link a message to its receiver's request: its trigger, or a cause among a client's `attempts`."""
    if reply.cause and reply.cause.send.node == reply.send.peer:
        reply.answers = [reply.cause]
    elif attempts:
        reply.answers = [message for message in _chain(reply) if message in attempts][:1]
        reply.attempts = [
            one for one in attempts if (one.send.peer, one.fate) == (reply.send.node, "deliver")
        ]


def with_requests(selection: Sequence[Message], drawable: Sequence[Message]) -> list[Message]:
    """Add the request of each selected reply, if it is `drawable`. Another reply's request does not count.

    Also add a trigger that overtook a drawn copy, or its receiver would seem to act before it arrived.
    """
    kept: set[Message] = set()

    def keep(messages: Sequence[Message]) -> None:
        kept.update(messages)
        answered = {reply.answers[0] for reply in kept if len(reply.answers) == 1}
        for reply in messages:
            if kept.isdisjoint(set(reply.answers) - answered):
                kept.update(reply.answers[-1:])

    keep(selection)
    triggers = {message.cause for message in kept} - kept
    keep([one for one in drawable if one in triggers and any(map(one.overtook, kept))])
    return [message for message in drawable if message in kept]


def _chain(message: Message | None) -> Iterator[Message]:
    while message:
        yield message
        message = message.cause


def without_routine(messages: Sequence[Message], earlier: Iterable[Message]) -> list[Message]:
    """Leave out the routine messages, and those still in flight. If no others remain, keep one of each."""
    routine = {message.signature for message in earlier if message.request is None}
    ended = [message for message in messages if message.fate or message.is_guilty]
    notable = [one for one in ended if one.signature not in routine or one.is_decisive or one.is_guilty]
    return notable or without_repeats(ended)


def without_repeats(messages: Sequence[Message]) -> list[Message]:
    """Keep the first broadcast with each signature, and those that led to a result or the violation."""
    first = {message.signature: message for message in reversed(messages)}
    kept = {
        one.broadcast for one in messages if first[one.signature] is one or one.is_decisive or one.is_guilty
    }
    return [message for message in messages if message.broadcast in kept]


def ranked(
    messages: Sequence[Message], suspects: Collection[NodeId], *, has_failed: bool
) -> list[list[Message]]:
    """Group the messages of each broadcast, and put the groups that matter most first.

    These are the causes of results, then the other messages of requests. In a failed step, which has
    `suspects`, they are the causes of the violation, their replies, and then the suspects' latest messages.
    """
    guilty = {message.broadcast for message in messages if message.is_guilty}
    if suspects:
        involved = [
            one
            for one in messages
            if one.is_guilty or one.is_decisive or one.send.node in suspects or one.send.peer in suspects
        ]
        messages = involved or messages
    broadcasts: dict[Hashable, list[Message]] = {}
    for message in messages:
        broadcasts.setdefault(message.broadcast, []).append(message)

    def importance(group: list[Message]) -> tuple[bool, ...]:
        if not has_failed:
            return any(one.is_decisive for one in group), any(one.request is not None for one in group)
        answers_guilty = any(one.cause and one.cause.broadcast in guilty for one in group)
        return any(one.is_guilty for one in group), answers_guilty

    groups = list(broadcasts.values())
    return sorted(groups[::-1] if has_failed else groups, key=importance, reverse=True)
