"""Find in a trace the messages of one request, and the messages that spread a value."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from labkit import Operation
from labkit.testing import ENDS, HANDLERS, Event

from .deployment import prices_in
from .regions import REGIONS, region_of


@dataclass(eq=False)
class Handler:
    """One call of a node's handler. Its `cause` is the call that sent its message or set its timer."""

    event: Event
    time_ms: float
    cause: Handler | None = field(default=None, repr=False)
    received: Message | None = field(default=None, repr=False)
    sent: list[Message] = field(default_factory=list)
    ends_request: bool = False


@dataclass(eq=False)
class Message:
    """A message between two nodes. It never arrives if it is lost or still in flight."""

    source: str
    destination: str
    content: Any
    sent_ms: float
    arrived_ms: float = math.inf
    is_lost: bool = False

    @property
    def route(self) -> tuple[str, str]:
        """The regions of the source and the destination."""
        return region_of(self.source), region_of(self.destination)

    @property
    def is_remote(self) -> bool:
        """Does the message leave its region?"""
        return region_of(self.source) != region_of(self.destination)


def handlers_since(trace: Iterable[Event], since_us: float) -> list[Handler]:
    """The handler calls from `since_us` on, with times counted from then.

    A timer that was already running has no cause, even if it is set again: a request that postpones
    a heartbeat or an election does not cause it.
    """
    handlers: list[Handler] = []
    current: dict[str, Handler] = {}
    sends: dict[tuple[str | None, int], tuple[Handler, Message]] = {}
    setters: dict[tuple[str, Any], Handler] = {}
    already_running: set[tuple[str, Any]] = set()
    for event in trace:
        node, time_ms = event.node, ((event.time_us or 0) - since_us) / 1000
        if event.kind in HANDLERS and time_ms >= 0:
            handler = current[node] = Handler(event, time_ms)
            handlers.append(handler)
            if event.kind == "timer" and (node, event.data) not in already_running:
                handler.cause = setters.get((node, event.data))
            elif event.kind == "deliver" and (event.peer, event.id) in sends:
                handler.cause, handler.received = sends[event.peer, event.id]
                handler.received.arrived_ms = time_ms
        elif event.kind == "drop" and (event.peer, event.id) in sends:
            sends[event.peer, event.id][1].is_lost = True
        elif node not in current:
            if event.kind == "set_timer":
                already_running.add((node, event.data[0]))
            elif event.kind in ("timer", "cancel_timer"):
                already_running.discard((node, event.data))
        elif event.kind == "send":
            message = Message(node, event.peer or node, event.data, current[node].time_ms)
            current[node].sent.append(message)
            sends[node, event.id] = current[node], message
        elif event.kind == "set_timer":
            setters[node, event.data[0]] = current[node]
        elif event.kind in ENDS:
            current[node].ends_request = True
    return handlers


def caused_by(request: Operation, handlers: Iterable[Handler], other_clients: set[str]) -> list[Handler]:
    """The calls that follow from a request, from its invocation to its response or timeout."""
    caused: dict[Handler, None] = {}
    for handler in handlers:
        event = handler.event
        is_client = event.node == request.client
        if not caused:
            if is_client and event.kind == "invoke" and event.id == request.id:
                caused[handler] = None
        elif is_client or (handler.cause in caused and event.node not in other_clients):
            caused[handler] = None
        if caused and is_client and handler.ends_request:
            break
    return list(caused)


def messages_of(caused: list[Handler], handlers: list[Handler], other_clients: set[str]) -> list[Message]:
    """The messages that the `caused` calls sent, the response, and the round of replication behind it."""
    found = [message for handler in caused for message in handler.sent]
    if caused and caused[-1].ends_request:
        last = caused[-1]
        if last.received and last.cause:
            found += [last.received, *_round_before(last.cause, caused, handlers)]
    own = [each for each in dict.fromkeys(found) if not {each.source, each.destination} & other_clients]
    return sorted(own, key=lambda message: message.sent_ms)


def _round_before(response: Handler, caused: list[Handler], handlers: list[Handler]) -> list[Message]:
    """The round trips on which a server waited before its `response`.

    A server that batches, as Raft's leader may, forwards a request with its next message to each peer.
    The round trip that released the response shows which class of message that is.
    """
    server, peer = response.event.node, response.cause
    awaited = peer.received if peer and response.received else None
    receipt = next((handler for handler in caused if handler.event.node == server), None)
    if receipt is None or awaited is None or awaited.source != server:
        return []
    meanwhile = handlers[handlers.index(receipt) : handlers.index(response)]
    first_to: dict[str, Message] = {}
    for message in (message for handler in meanwhile for message in handler.sent):
        if message.source == server and type(message.content) is type(awaited.content):
            first_to.setdefault(message.destination, message)
    forwarded = [*first_to.values(), awaited]
    replies = [message for handler in meanwhile if handler.received in forwarded for message in handler.sent]
    return forwarded + [message for message in replies if message.destination == server]


def carrier_of(value: str, region: str, handlers: Iterable[Handler]) -> Message | None:
    """The message from another region that brought `value` to a replica, directly or through its client."""
    carrier = None
    for handler in handlers:
        message = handler.received
        if message and message.route[1] == region and value in prices_in(message.content):
            if message.is_remote:
                carrier = message
            if message.destination in REGIONS:
                return carrier
    return None
