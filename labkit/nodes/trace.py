"""``Trace`` and its events, which have the same format for every runtime.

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

Times are virtual or measured microseconds, or None in a run without a clock. The outcome "info" means
unknown. A crash "within" a handler happened after ``id`` of that handler's effects.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Final, NamedTuple, get_args

from labkit.nodes.events import Effect, EffectKind, EndKind, FaultKind, HandlerKind, Kind, Row, row_of
from labkit.nodes.message import NodeId, canonical, decode, encode
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.text.network_change import NetworkChange, read_network_change
from labkit.nodes.text.wording import log_line

HANDLERS: tuple[HandlerKind, ...] = get_args(HandlerKind)
"""The kinds of event that run a handler."""
ENDS: tuple[EndKind, ...] = get_args(EndKind)
"""The kinds of event that end a client's operation."""
EFFECTS: tuple[EffectKind, ...] = get_args(EffectKind)
FAULTS: tuple[FaultKind, ...] = get_args(FaultKind)
KINDS: tuple[Kind, ...] = get_args(Kind)


class Event(NamedTuple):
    """One trace event: a named tuple of ``time_us``, ``kind``, ``node``, ``peer``, ``data`` and ``id``.

    The module's docstring lists the kinds.
    """

    time_us: int | None
    kind: Kind
    node: NodeId
    peer: NodeId | None = None
    data: Any = None
    id: int = 0

    def __str__(self) -> str:
        when = "" if self.time_us is None else f"{self.time_us / 1000:10.3f} ms  "
        indent = "    " if self.kind in EFFECTS else ""
        return f"{when}{indent}{log_line(self)}"


TIME: Final = 0
KIND: Final = 1
NODE: Final = 2
PEER: Final = 3
DATA: Final = 4
ID: Final = 5
"""The positions of an ``Event``'s fields in a row."""

event_of: Callable[[Row], Event] = partial(tuple.__new__, Event)
"""Convert a trace row to an Event. Four times as fast as ``Event._make``, which checks the length."""


def events_of(effects: Iterable[Effect], node: NodeId) -> list[Event]:
    """Return the effects of a handler of `node` as events, without times or message ids."""
    return [event_of(row_of(effect, node)) for effect in effects]


class Trace:
    """The events of one run, in order. ``nodes`` lists the servers and then the clients.

    A call of a simulation's ``network.heal`` is not an event. Figures find it in ``unlogged_heals``, under
    the index of the next row. ``leadership`` lists (row, node, whether it leads from there on), if the run
    tracks its leaders.
    """

    __slots__ = ("leadership", "nodes", "rows", "unlogged_heals")

    def __init__(self, nodes: Iterable[NodeId], rows: list[Row] | None = None) -> None:
        self.nodes = tuple(nodes)
        self.rows: list[Row] = [] if rows is None else rows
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

        leads_at_start = {node: leads for row, node, leads in self.leadership if row <= skipped}
        tail.leadership = [(0, node, True) for node, leads in leads_at_start.items() if leads]
        tail.leadership += [
            (row - skipped, node, leads) for row, node, leads in self.leadership if row > skipped
        ]
        return tail

    def of_kind(self, *kinds: Kind) -> list[Event]:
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
        return [
            [event.time_us, event.kind, event.node, event.peer, encode(_storable(event.data)), event.id]
            for event in self
        ]

    @classmethod
    def from_encoded(cls, nodes: Iterable[NodeId], events: Any, classes: Mapping[str, type]) -> Trace:
        """Decode the output of ``encoded`` with the message `classes`. Raise ValueError if it is invalid."""
        try:
            return cls(nodes, [_row(*line, classes=classes) for line in events])
        except (KeyError, TypeError) as error:
            raise ValueError(f"not a trace: {error}") from error

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(f"A trace of {counted(len(self), 'event')}, which to_frame() lists. It ends with:\n")
        printer.text(self.text(last=10))

    def to_frame(self) -> Any:
        """A pandas DataFrame with one row per event. ``message`` is the name of a message's class."""
        import pandas

        rows = []
        for time_us, *other_fields in self:
            time_ms = None if time_us is None else time_us / 1000
            rows.append((time_ms, *other_fields))
        frame = pandas.DataFrame(rows, columns=["time_ms", *Event._fields[1:]])
        names = [type(event.data).__name__ if is_message(event.data) else None for event in self]
        return frame.assign(message=names)


def _row(
    time_us: Any, kind: Kind, node: str, peer: Any, data: Any, id: int, *, classes: Mapping[str, type]
) -> Row:
    """Decode one event of ``Trace.encoded``. This reverses ``_storable``."""
    value = decode(data, classes)
    if kind == "save":
        value = dict(value)
    elif kind == "net":
        value = read_network_change(value)
    return time_us, kind, node, peer, value, id


def _storable(data: Any) -> Any:
    """Convert an event's data to a value that ``encode`` accepts."""
    if isinstance(data, NetworkChange):
        return str(data)
    return tuple(sorted(data.items())) if isinstance(data, dict) else data
