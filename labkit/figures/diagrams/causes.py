"""Find the handler that sent a message, and the messages that a client's requests caused."""

from collections.abc import Callable, Collection, Iterable, Iterator

from labkit.figures.diagrams.scene import Arrow, Scene, Span
from labkit.nodes.trace import ENDS, HANDLERS, Event


def with_handlers(trace: Iterable[Event]) -> Iterator[tuple[Event, Event | None]]:
    """Pair each event with the one that started its node's latest handler, if the trace has that.

    For a send, this is the message's *trigger*: a delivery, a timer, an invocation or the node's start.
    """
    handlers: dict[str, Event] = {}
    for event in trace:
        if event.kind in HANDLERS:
            handlers[event.node] = event
        yield event, handlers.get(event.node)


def ends_of(arrows: Iterable[Arrow]) -> set[int]:
    """Return the moments that send or receive these messages."""
    return {end for arrow in arrows for end in (arrow.start, arrow.end)}


def outage_of(scene: Scene, arrow: Arrow) -> Span | None:
    """Return an outage of a message's sender or receiver since its send. It may lose the message unlogged."""
    for span in scene.spans:
        outlasts_send = span.extent[1] > arrow.start if span.extent else span.end > arrow.sent
        if span.kind == "down" and span.node in (arrow.source, arrow.destination) and outlasts_send:
            return span
    return None


def caused_by(trace: Iterable[Event], requests: Collection[Event]) -> Callable[[Event], bool]:
    """Return a `show` function for the messages that follow from `requests`, which are "invoke" events.

    These are the messages to and from a client while its request is pending, and those that a node sends on
    receiving one of them, and so on. A server's timers are not followed, which leaves out heartbeats.
    """
    caused: set[tuple[str | None, int]] = set()  # (sender, message id)
    pending: set[tuple[str, int]] = set()  # (client, operation id)
    is_reacting: dict[str, bool] = {}
    for event, handler in with_handlers(trace):
        if event.kind == "invoke" and event in requests:
            pending.add((event.node, event.id))
        clients = {client for client, _ in pending}
        if event is handler:
            is_caused = event.kind == "deliver" and (event.peer, event.id) in caused
            is_reacting[event.node] = is_caused or event.node in clients
        elif event.kind in ENDS:
            pending.discard((event.node, event.id))
        elif event.kind == "send" and (is_reacting.get(event.node) or event.peer in clients):
            caused.add((event.node, event.id))
    return lambda send: (send.node, send.id) in caused
