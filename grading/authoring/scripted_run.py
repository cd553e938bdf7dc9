"""Run a lab's nodes one chosen step at a time, and draw the run for the lab's notes.

    run = ScriptedRun(program, {"p1": "Proposer", "a1": "Acceptor"}, clients="p1")
    run.invoke("p1", "propose", None, "Ana")
    run.deliver("Prepare", "p1", "a1")
    run.note("a1", "promises ballot 1")
    return run.picture("Phase 1", "p1 sends Prepare to a1, which promises ballot 1.")

Several node ids are given as one string, such as "a1 a2". The picture has only the messages that the script
delivers or loses. All others stay in flight.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, NamedTuple

from grading.authoring.notes import Picture
from labkit.figures.diagrams.message_diagram import MessageDiagram
from labkit.figures.diagrams.scene import (
    NETWORK,
    NO_MOMENT,
    Arrow,
    MarkerCode,
    Scene,
    SceneEvent,
    Span,
    arrow_type,
    label_of,
)
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.history import Operation
from labkit.testing.node_harness import node_harness

LOCAL_STEP = 0.5
"""The width of an event without a message. A delivery has width 1."""


class _InFlight(NamedTuple):
    source: str
    destination: str
    message: Any
    sent_at: float


class ScriptedRun:
    """A system whose network and timers are controlled by the caller.

    `roles` maps each node's id to its class, in the order of the picture's lines. A node's peers are the
    other nodes, except for `clients`. `storage` has the initial disks, by node. `labels` maps a message type
    to a format string, such as "Vote {0.term}", or to a function of the message. The default is the class's
    ``__label__``, or else its name.
    """

    def __init__(
        self,
        program: LocalProgram,
        roles: Mapping[str, str],
        *,
        clients: str = "",
        storage: Mapping[str, Mapping[str, Any]] | None = None,
        labels: Mapping[str, str | Callable[[Any], str]] | None = None,
    ) -> None:
        self.nodes = {}
        self._labels = labels or {}
        self._in_flight: list[_InFlight] = []
        for id, role in roles.items():
            peers = [other for other in roles if other != id and other not in clients.split()]
            other_clients = [other for other in clients.split() if other != id]
            disk = (storage or {}).get(id)
            self.nodes[id] = node_harness(program, role, id, peers=peers, clients=other_clients, storage=disk)
            self._in_flight += [_InFlight(id, *send, 0) for send in self.nodes[id].sent]
        self.start_picture(" ".join(roles))

    def start_picture(self, shown: str) -> None:
        """Draw only what happens from now on, among the nodes `shown`."""
        self._scene = Scene("", "step", tuple(shown.split()))
        self._now = 0.0
        self._cut: tuple[tuple[str, str], ...] = ()
        self._in_flight = [sent._replace(sent_at=0) for sent in self._in_flight]

    @contextmanager
    def hidden(self) -> Iterator[None]:
        """Leave the steps of a ``with`` block out of the picture."""
        scene, self._scene = self._scene, Scene("", "step", ())
        yield
        self._scene = scene

    def partition(self, side: str) -> None:
        """Draw a band between these nodes and the rest. The script must deliver nothing across it."""
        others = [id for id in self._scene.nodes if id not in side.split()]
        self._cut = tuple(link for a in side.split() for b in others for link in ((a, b), (b, a)))

    def state(self, id: str) -> dict[str, Any]:
        """Return a node's observable state."""
        return self.nodes[id].observe()

    def invoke(self, id: str, f: str, key: Any = None, value: Any = None) -> Operation:
        """Start an operation on a client."""
        operation = self.nodes[id].invoke(f, key, value)
        self._advance(id, LOCAL_STEP)
        self._record(id, "invoke")
        return operation

    def fire(self, ids: str, timer: Any = None, *, has_icon: bool = True) -> None:
        """Fire a timer on each of these nodes. One that is no part of the protocol needs no icon."""
        self._advance(ids, LOCAL_STEP)
        for id in ids.split():
            self.nodes[id].fire(timer)
            self._record(id, "timer", MarkerCode.TIMER if has_icon else "")

    def send(self, source: str, destinations: str, message: Any) -> None:
        """Send a message in a node's name, to play a client or a Byzantine node."""
        self._in_flight += [_InFlight(source, id, message, self._now) for id in destinations.split()]
        self._add_event(source, "send")

    def deliver(self, kind: str, sources: str, destinations: str, *, oldest: bool = False) -> list[Any]:
        """Deliver the newest message of this type from each source to each destination, and return them."""
        batch = self._take(kind, sources, destinations, oldest)
        self._advance(destinations, 1)
        for sent in batch:
            self.nodes[sent.destination].deliver(sent.source, sent.message)
            self._record(sent.destination, "deliver")
            self._add_arrow(sent, self._now, "arrived")
        return [sent.message for sent in batch]

    def round_trip(self, request: str, reply: str, source: str, destinations: str) -> list[Any]:
        """Deliver a node's requests and then their replies. Return the replies."""
        self.deliver(request, source, destinations)
        return self.deliver(reply, destinations, source)

    def lose(self, kind: str, sources: str, destinations: str) -> None:
        """Drop the messages that ``deliver`` would deliver."""
        for sent in self._take(kind, sources, destinations, oldest=False):
            self._add_arrow(sent, sent.sent_at + 1, "lost")

    def crash(self, id: str) -> None:
        """End a node's line. The script must give it no more steps until it restarts."""
        self._advance(id, LOCAL_STEP)
        self._add_event(id, "crash", MarkerCode.CRASH)

    def restart(self, id: str) -> None:
        """Restart a node from its disk."""
        self._advance(id, LOCAL_STEP)
        self.nodes[id].restart()
        self._record(id, "start", MarkerCode.RESTART)

    def wait(self, time_ms: float = 0, *, width: float = LOCAL_STEP) -> None:
        """Advance all clocks, and leave a gap in the picture."""
        self._now += width
        for node in self.nodes.values():
            node.pass_ms(time_ms)

    def note(self, id: str, text: str, *, is_violation: bool = False) -> None:
        """Write `text`, which may have several lines, beside the node's latest event."""
        lane = self._scene.nodes.index(id)
        if all(event.node != lane for event in self._scene.moments):
            self._add_event(id, "note")
        event = next(event for event in reversed(self._scene.moments) if event.node == lane)
        event.note = text
        if is_violation:
            event.marks += MarkerCode.VIOLATION

    @property
    def column(self) -> float:
        """The current place on the picture's time axis."""
        return self._now

    def interval(self, id: str, start: float, text: str) -> None:
        """Draw a labelled bar on a node's line, from an earlier ``column`` until now."""
        self._scene.timers.append(Span("waits", self._scene.nodes.index(id), start, self._now, text))

    def picture(self, title: str, description: str) -> Picture:
        """Draw the run. `description` tells it to a reader who cannot see the picture."""
        return Picture(self.diagram(title).svg(), f"{title}. {description}")

    def diagram(self, title: str) -> MessageDiagram:
        """Lay the run out. An event is drawn only if an arrow, an icon or a note explains it."""
        scene = self._scene
        scene.title = title
        scene.spans = [self._outage(event) for event in scene.moments if event.kind == "crash"]
        if self._cut:
            scene.spans.append(Span("cut", NETWORK, -1, self._now + 1, "partition", links=self._cut))
        ends = {(arrow.source, arrow.sent) for arrow in scene.arrows}
        ends |= {(arrow.destination, arrow.received) for arrow in scene.arrows if arrow.fate != "lost"}
        events = [one for one in scene.moments if one.note or one.marks or (one.node, one.at) in ends]
        return MessageDiagram(replace(scene, moments=events))

    def _outage(self, crash: SceneEvent) -> Span:
        later = (
            event.at for event in self._scene.moments if event.node == crash.node and event.at > crash.at
        )
        return Span("down", crash.node, crash.at, min(later, default=self._now), "")

    def _take(self, kind: str, sources: str, destinations: str, oldest: bool) -> list[_InFlight]:
        links = [(one, other) for one in sources.split() for other in destinations.split() if one != other]
        batch = []
        for link in links:
            on_link = [sent for sent in self._in_flight if (sent.source, sent.destination) == link]
            matching = [sent for sent in on_link if arrow_type(sent.message) == kind]
            if not matching:
                others = [sent.message for sent in on_link]
                raise LookupError(f"no {kind} is in flight from {link[0]} to {link[1]}, only {others}")
            batch.append(matching[0 if oldest else -1])
            self._in_flight.remove(batch[-1])
        return batch

    def _advance(self, ids: str, width: float) -> None:
        if any(id in self._scene.nodes for id in ids.split()):
            self._now += width

    def _record(self, id: str, kind: str, marks: str = "") -> None:
        """Add the node's last step to the picture, and its messages to the network."""
        for effect in self.nodes[id].effects:
            match effect:
                case "send", destination, message:
                    self._in_flight.append(_InFlight(id, destination, message, self._now))
        self._add_event(id, kind, marks)

    def _add_event(self, id: str, kind: str, marks: str = "") -> None:
        if id in self._scene.nodes:
            self._scene.moments.append(SceneEvent(self._now, self._scene.nodes.index(id), kind, "", marks))

    def _add_arrow(self, sent: _InFlight, end: float, fate: str) -> None:
        lanes = self._scene.nodes
        if sent.source not in lanes or sent.destination not in lanes:
            return
        kind = arrow_type(sent.message)
        label = self._labels.get(kind, label_of)
        text = label.format(sent.message) if isinstance(label, str) else label(sent.message)
        ends = lanes.index(sent.source), lanes.index(sent.destination)
        if kind in self._labels and not text:
            kind = ""  # an empty label leaves the arrow bare
        self._scene.arrows.append(
            Arrow(NO_MOMENT, NO_MOMENT, *ends, sent.sent_at, end, kind, text, fate, label=text)
        )
