"""The data that the cluster panel sends to its widget, and the part of it that comes from the trace."""

from collections.abc import Sequence
from typing import Any, TypedDict

from labkit.figures.html_tree import Element
from labkit.figures.theme import clip
from labkit.nodes.trace import Event
from labkit.support.state.text import readable
from labkit.support.state.values import Text

LINES_MAX = 30
"""The number of lines in the event log."""
FLIGHTS_MAX = 12
"""The maximum number of messages that one refresh animates."""
TEXT_MAX = 240
STATUS_AFTER = {"start": "up", "crash": "down", "pause": "paused", "resume": "up"}
"""A node's status after each kind of event that changes it."""

Flight = tuple[str, str, str, bool]
"""A message to animate: (source, destination, message type, whether it was lost)."""


class PanelState(TypedDict):
    """The state that js/panel.js receives at each refresh."""

    now: float  # the cluster's time in ms
    isOver: bool  # the cluster has been closed
    isSimulation: bool
    playing: bool  # a simulation advances at each refresh
    speed: float  # simulated seconds per real second
    nodes: list[dict[str, Any]]  # the ``node_summary`` and "pid" of each node
    ring: dict[str, Any]  # the drawing's "size", and the "places" of the nodes' centres
    presets: dict[str, str]  # the button caption of each preset partition
    replicas: Element | None  # the tables of the nodes' state
    clients: list[str]
    prefilled: dict[str, list[str]]  # each client's initial operation, key and value in the request form
    fieldLabels: list[str]  # the form's labels for the key and the value
    colours: list[str]  # one for each node
    cuts: list[tuple[str, str]]  # the (source, destination) links that drop all messages
    link: dict[str, float]  # the sliders' values: "delay_ms" and "loss"
    actions: list[str]  # the user's actions so far, as lines of Python
    flights: list[Flight]
    isBusy: bool  # a real cluster had at least FLIGHTS_MAX messages since the last refresh
    lines: list[str]  # the event log
    answers: list[str]  # the latest client operations, with their results
    violation: str  # the message of a violated invariant or a program error, or ""
    isUnwritten: bool  # the violation is only that an exercise has no answer yet


class RecentActivity:
    """Follows a trace, for the `status` of each of the `members`, the log's `lines` and the animations."""

    def __init__(self, members: Sequence[str]) -> None:
        self.status = dict.fromkeys(members, "up")
        self.lines: list[str] = []
        self._flights: list[Flight] = []

    def add(self, event: Event) -> None:
        """Process the trace's next event."""
        if event.kind in ("deliver", "drop") and event.peer:
            is_lost = event.kind == "drop"
            self._flights.append((event.peer, event.node, type(event.data).__name__, is_lost))
        if event.kind in STATUS_AFTER:
            self.status[event.node] = STATUS_AFTER[event.kind]
        if event.kind not in ("send", "set_timer", "cancel_timer"):
            self.lines = [*self.lines, _log_line(event)][-LINES_MAX:]

    def take_flights(self) -> list[Flight]:
        """Return the latest messages since the previous call."""
        flights = self._flights[-FLIGHTS_MAX:]
        self._flights = []
        return flights


def _log_line(event: Event) -> str:
    """Describe an event for the log, with its message formatted as in a report."""
    if event.kind in ("deliver", "drop"):
        event = event._replace(data=Text(readable(event.data, TEXT_MAX)))
    return clip(str(event), 2 * TEXT_MAX)
