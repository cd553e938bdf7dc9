"""Execution traces: the event log of one run, in the same format for every runtime.

A trace is a flat list. Handlers are atomic, so an event that starts a handler (``start``, ``deliver``,
``timer``, ``invoke``) is followed by that handler's effects, in program order. The cause of an effect is
therefore the most recent handler event on the same node.

=============  =========================================  ==================  ===========
kind           what happened at ``node``                  ``data``            ``peer``
=============  =========================================  ==================  ===========
start          it booted; ``id`` is its incarnation
deliver        message ``id`` arrived                     the message         its source
timer          a timer fired                              its name
invoke         a client invoked operation ``id``          (f, key, value)
send           it sent a message, numbered ``id``         the message         destination
save           it saved to storage                        {name: value}
sync           it flushed its storage to disk
set_timer      it set a timer                             (name, min, max)
cancel_timer   it cancelled a timer                       its name
ok fail info   operation ``id`` ended                     its result
fact           it asserted a fact                         (key, value)
print          it printed                                 the text
error          a handler raised; nothing after it ran     the text
drop           message ``id`` was lost on its way here    the message         its source
crash          it crashed                                 None or "within"
pause resume   it was paused or resumed
net            links changed; ``node`` is ""              a NetworkChange
note           any other event                            the text
=============  =========================================  ==================  ===========

Times are virtual or measured microseconds, or None in an untimed run. Incarnations count from 1.
A crash "within" a handler happened after ``id`` of that handler's effects.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

from labkit.nodes.legacy_text import read_network_change
from labkit.nodes.message import NodeId, canonical, decode, encode
from labkit.nodes.network_change import NetworkChange
from labkit.nodes.plain import counted, words

HANDLERS = ("start", "deliver", "timer", "invoke")
"""The kinds of event that run a handler."""
ENDS = ("ok", "fail", "info")
"""The kinds of event that end a client's operation."""
KINDS = (
    *HANDLERS, "send", "save", "sync", "set_timer", "cancel_timer", *ENDS, "fact", "print",
    "error", "drop", "crash", "pause", "resume", "net", "note",
)  # fmt: skip


class Event(NamedTuple):
    """One trace event: a named tuple of ``time_us``, ``kind``, ``node``, ``peer``, ``data`` and ``id``.

    The module's docstring lists the kinds.
    """

    time_us: int | None
    kind: str
    node: NodeId
    peer: NodeId | None = None
    data: Any = None
    id: int = 0

    def __str__(self) -> str:
        when = "" if self.time_us is None else f"{self.time_us / 1000:10.3f} ms  "
        return f"{when}{_SENTENCES.get(self.kind, _plainly)(self)}"


TIME, KIND, NODE, PEER, DATA, ID = range(6)
"""The positions of an ``Event``'s fields in a trace *row*, which is a plain tuple because that is faster."""

event_of: Callable[[tuple[Any, ...]], Event] = partial(tuple.__new__, Event)
"""Convert a trace row to an Event. Four times as fast as ``Event._make``, which checks the length."""


class Trace:
    """The events of one run, in order. ``nodes`` lists the servers and then the clients.

    A call of a simulation's ``network.heal`` is not an event. Figures find it in ``unlogged_heals``, under
    the index of the next row. ``leadership`` lists (row, node, whether it leads from there on), if the run
    tracks its leaders.
    """

    __slots__ = ("leadership", "nodes", "rows", "unlogged_heals")

    def __init__(self, nodes: Iterable[NodeId], rows: list[tuple[Any, ...]] | None = None) -> None:
        self.nodes = tuple(nodes)
        self.rows: list[tuple[Any, ...]] = [] if rows is None else rows
        self.unlogged_heals: dict[int, list[Event]] = {}
        self.leadership: list[tuple[int, NodeId, bool]] = []

    def __iter__(self) -> Iterator[Event]:
        return map(event_of, self.rows)

    def __len__(self) -> int:
        return len(self.rows)

    def __getitem__(self, index: int) -> Event:
        return event_of(self.rows[index])

    def last(self, count: int) -> Trace:
        """Return a new trace that contains only the last `count` events."""
        tail = Trace(self.nodes, self.rows[-count:] if count else [])
        skipped = len(self) - len(tail)
        tail.unlogged_heals = {row - skipped: heals for row, heals in self.unlogged_heals.items()}
        earlier = {node: leads for row, node, leads in self.leadership if row <= skipped}
        tail.leadership = [(0, node, True) for node, leads in earlier.items() if leads]
        tail.leadership += [
            (row - skipped, node, leads) for row, node, leads in self.leadership if row > skipped
        ]
        return tail

    def of_kind(self, *kinds: str) -> list[Event]:
        """The events of these kinds, in order."""
        return [event_of(row) for row in self.rows if row[KIND] in kinds]

    def text(self, last: int | None = None) -> str:
        """Format the events, one per line. If `last` is given, include only that many events from the end."""
        rows = self.rows if last is None else self.last(last).rows
        return "\n".join(str(Event._make(row)) for row in rows)

    def digest(self) -> str:
        """A SHA-256 hash of all events. Identical runs have the same digest in any process."""
        lines = "\n".join(canonical(line) for line in self.encoded())
        return hashlib.sha256(lines.encode()).hexdigest()

    def encoded(self) -> list[list[Any]]:
        """The events as plain JSON values, in order."""
        return [[e.time_us, e.kind, e.node, e.peer, encode(_storable(e.data)), e.id] for e in self]

    @classmethod
    def from_encoded(cls, nodes: Iterable[NodeId], events: Any, classes: Mapping[str, type]) -> Trace:
        """Decode the output of ``encoded`` with the message `classes`. Raise ValueError if it is invalid."""
        try:
            return cls(nodes, [_row(*line, classes=classes) for line in events])
        except (KeyError, TypeError) as error:
            raise ValueError(f"not a trace: {error}") from error

    def to_frame(self) -> Any:
        """A pandas DataFrame with one row per event. Times are in milliseconds."""
        import pandas

        rows = [(None if e.time_us is None else e.time_us / 1000, *e[1:]) for e in self]
        return pandas.DataFrame(rows, columns=["time_ms", *Event._fields[1:]])


def _row(
    time_us: Any, kind: str, node: str, peer: Any, data: Any, id: int, *, classes: Any
) -> tuple[Any, ...]:
    value = decode(data, classes)
    if kind == "save":
        value = dict(value)
    elif kind == "net":
        value = read_network_change(value)
    return time_us, kind, node, peer, value, id


def _storable(data: Any) -> Any:
    if isinstance(data, NetworkChange):
        return str(data)
    return tuple(sorted(data.items())) if isinstance(data, dict) else data


def _plainly(event: Event) -> str:
    about = "" if event.data is None else f" {event.data}"
    return f"{event.node or 'network'} {event.kind}{about}"


_SENTENCES = {
    "start": lambda e: f"{e.node} {'boots' if e.id == 1 else 'restarts'}",
    "deliver": lambda e: f"{e.peer} → {e.node}  {e.data}",
    "send": lambda e: f"    {e.node} sends {e.peer} {e.data}",
    "drop": lambda e: f"{e.peer} ✗ {e.node}  {e.data} is lost",
    "timer": lambda e: f"{e.node} timer {e.data}",
    "save": lambda e: "    " + f"{e.node} saves " + ", ".join(f"{k}={words(v)}" for k, v in e.data.items()),
    "set_timer": lambda e: f"    {e.node} sets timer {e.data[0]}",
    "fact": lambda e: f"    {e.node} asserts {words(e.data[0])} = {words(e.data[1])}",
    "crash": lambda e: f"{e.node} crashes" + f" after {counted(e.id, 'effect')}" * (e.data == "within"),
    "invoke": lambda e: (
        f"{e.node} invokes {e.data[0]}({', '.join(repr(v) for v in e.data[1:] if v is not None)})"
    ),
    "ok": lambda e: f"    {e.node} completes with {words(e.data)}",
    "fail": lambda e: f"    {e.node} reports that its operation failed",
    "info": lambda e: f"    {e.node} gives up: outcome unknown",
    "cancel_timer": lambda e: f"    {e.node} cancels timer {e.data}",
    "sync": lambda e: f"    {e.node} syncs its disk",
    "print": lambda e: f"    {e.node} prints {e.data}",
    "pause": lambda e: f"{e.node} is paused",
    "resume": lambda e: f"{e.node} resumes",
    "net": lambda e: f"network: {e.data}",
}
