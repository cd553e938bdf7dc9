"""Merge the nodes' logs into one trace and one history, and save and load them as a recording.

Rows are merged by hybrid logical time, which preserves causality and each node's own order. The history
orders client events by the monotonic clock that all clients share, so one operation precedes another only if
it did in real time (see ``host.clients``). The rows up to any time T form a consistent cut, because a send is
logged before its message leaves.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.cluster.host.record import EFFECT_COUNT, MACHINE_NS, Row, unpack
from labkit.loading.bundle import Bundle
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN, FactBook, Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.network_change import NetworkChange
from labkit.nodes.program import LocalProgram
from labkit.nodes.system import System
from labkit.nodes.trace import ID, KIND, TIME, Event, Trace
from labkit.runs.runtime import Derive

BROKEN = {"error": RAISED, "unwritten": UNWRITTEN, "storm": STORM}
"""Maps each kind of log row that reports a failure to the name of the violated invariant."""

ENDS = ("ok", "fail", "info")
ClientEvent = list[Any]
"""A client event.

Either ``["invoke", client, f, key, value, time_us]`` or ``[outcome, operation, result, time_us]``.
"""


class Decoder:
    """A memoized ``unpack``. Most payloads occur twice, once when sent and once when delivered."""

    def __init__(self, classes: Mapping[str, type]) -> None:
        self.classes = classes
        self._known: dict[bytes, Any] = {}

    def __call__(self, data: bytes) -> Any:
        if data not in self._known:
            self._known[data] = unpack(data, self.classes)
        return self._known[data]


def merged(logs: Iterable[list[Row]], until_us: float) -> list[Row]:
    """Return all rows up to `until_us`, in an order consistent with causality and with each log."""
    rows = [row for log in logs for row in log if row[TIME] <= until_us]
    rows.sort(key=lambda row: row[TIME])  # the sort is stable, so rows with equal times keep their order
    return rows


def trace_of(nodes: Iterable[NodeId], rows: list[Row], decoded: Decoder) -> Trace:
    """Convert merged rows to a trace. Operations get the same ids as in the history."""
    numbers = {row[ID]: number for number, row in enumerate(_invocations(rows))}
    return Trace(nodes, [event_of(row, decoded, numbers) for row in rows])


def client_events_in(rows: list[Row], decoded: Decoder) -> list[ClientEvent]:
    """Return the client events in real-time order.

    An invocation sorts before a response with the same timestamp, so the two operations count as concurrent.
    """
    numbers = {row[ID]: number for number, row in enumerate(_invocations(rows))}
    events: list[ClientEvent] = []
    ended: set[int] = set()
    for row in sorted(
        filter(_is_client_event, rows), key=lambda row: (row[MACHINE_NS], row[KIND] != "invoke")
    ):
        time_us, kind, node, _, data, id = row[:EFFECT_COUNT]
        if kind == "invoke":
            events.append([kind, node, *decoded(data), time_us])
        elif id in numbers and id not in ended:
            ended.add(id)
            events.append([kind, numbers[id], decoded(data), time_us])
    return events


def history_of(events: Iterable[ClientEvent], unwritten: str = "") -> History:
    """Build a history from client events."""
    history = History(unwritten=unwritten)
    for kind, *given, time_us in events:
        if kind == "invoke":
            history.invoke(*given, time_us=time_us)
        elif kind == "ok":
            history.ok(*given, time_us=time_us)
        else:
            getattr(history, kind)(given[0], time_us=time_us)
    return history


def judged(trace: Iterable[Event], derive: Iterable[Derive] = ()) -> tuple[FactBook, Violation | None]:
    """Check a trace's invariants. Return its facts (see ``nodes.facts``) and the first violation, if any."""
    book = FactBook()
    found = [v for at, event in enumerate(trace) for v in violations(book, event, at, derive)]
    return book, found[0] if found else None


def violations(book: FactBook, event: Event, at: int, derive: Iterable[Derive]) -> Iterator[Violation]:
    """Add the facts of `event` to `book`, and yield the violations that the event causes."""
    if event.kind == "error":
        yield Violation(list(BROKEN.values())[event.id], event.data, at)
    stated = [event.data] if event.kind == "fact" else []
    for key, value in [*stated, *(fact for d in derive for fact in d(event))]:
        violation = book.state(key, value, event.node, at)
        if violation:
            yield violation


def lag_ms(trace: Iterable[Event]) -> float:
    """Return the longest scheduling delay that a node logged, ignoring delays caused by a pause."""
    worst_us, excused = 0, set[NodeId]()
    for event in trace:
        if event.kind in ("pause", "resume"):
            excused.add(event.node)
        elif event.kind == "note" and event.node in excused:
            excused.discard(event.node)
        elif event.kind == "note":
            worst_us = max(worst_us, event.id)
    return worst_us / 1000


def event_of(row: Row, decoded: Decoder, numbers: Mapping[int, int]) -> tuple[Any, ...]:
    """Convert a log row to the fields of a trace event.

    `numbers` maps operation ids in the log to those in the history.
    """
    time_us, kind, node, peer, data, id = row[:EFFECT_COUNT]
    value = decoded(data)
    if kind == "save":
        value = dict(value)
    elif kind == "net":
        value = NetworkChange(*value)
    elif kind in BROKEN:
        kind, id = "error", list(BROKEN).index(kind)
    elif kind == "invoke" or kind in ENDS:
        id = numbers.get(id, id)
    return time_us, kind, node, peer, value, id


def _invocations(rows: list[Row]) -> list[Row]:
    return sorted((row for row in rows if row[KIND] == "invoke"), key=lambda row: row[MACHINE_NS])


def _is_client_event(row: Row) -> bool:
    return len(row) > MACHINE_NS and (row[KIND] == "invoke" or row[KIND] in ENDS)


@dataclass(slots=True)
class Recording:
    """The record of a run on real processes, which can be inspected, checked and replayed.

    ``said`` holds the client events, from which ``history`` is built.

    ``lag_ms`` is the longest scheduling delay of a node that was not paused. A timeout that is shorter than
    ``lag_ms`` may have expired because of machine load, rather than because of the program.

    ``snapshots`` holds what a tour displayed before its first step and after each step.
    """

    bundle: Bundle
    system: System
    trace: Trace
    said: list[ClientEvent]
    observations: dict[NodeId, dict[str, Any]]
    lag_ms: float = 0
    derive: tuple[Derive, ...] = ()
    snapshots: list[dict[str, Any]] = field(default_factory=list)
    history: History = field(init=False)
    facts: FactBook = field(init=False)
    violation: Violation | None = field(init=False)

    def __post_init__(self) -> None:
        self.facts, self.violation = judged(self.trace, self.derive)
        self.history = history_of(self.said, self.violation.exercise if self.violation else "")

    def observe(self, id: NodeId) -> dict[str, Any]:
        """Return a node's last known public state."""
        return self.observations[id]

    def storage(self, id: NodeId) -> dict[str, Any]:
        """Return the values that a node had saved when the recording ended."""
        saves = (event.data for event in self.trace.of_kind("save") if event.node == id)
        return {name: value for saved in saves for name, value in saved.items()}

    def save(self, path: str | Path) -> None:
        """Save the recording, including its program, as one JSON file."""
        raw = {
            "bundle": self.bundle.encoded(),
            "system": self.system.encoded(),
            "trace": self.trace.encoded(),
            "network_changes": [
                [row, event.data.encoded()] for row, event in enumerate(self.trace) if event.kind == "net"
            ],
            "said": [[encode(part) for part in event] for event in self.said],
            "observations": {id: encode(tuple(seen.items())) for id, seen in self.observations.items()},
            "lag_ms": self.lag_ms,
        } | ({"snapshots": self.snapshots} if self.snapshots else {})
        Path(path).write_text(json.dumps(raw, separators=(",", ":")) + "\n", encoding="utf-8")


def load_recording(path: str | Path, classes: Mapping[str, type] | None = None) -> Recording:
    """Load a file written by ``Recording.save``.

    `classes` contains the message classes used for decoding. It defaults to the recorded program's classes.
    """
    raw = json.loads(Path(path).read_text(encoding="utf-8"))
    bundle = Bundle.from_encoded(raw["bundle"])
    known = LocalProgram(bundle.load().namespace).classes if classes is None else classes
    system = System.from_encoded(raw["system"], known)
    trace = Trace.from_encoded([id for id, _ in system.members], raw["trace"], known)
    for row, fields in raw.get("network_changes", ()):  # older recordings have only the text
        trace.rows[row] = trace[row]._replace(data=NetworkChange(*fields))
    return Recording(
        bundle,
        system,
        trace,
        [[decode(part, known) for part in event] for event in raw["said"]],
        {id: dict(decode(seen, known)) for id, seen in raw["observations"].items()},
        raw["lag_ms"],
        snapshots=raw.get("snapshots", []),
    )


# Released names.
Said = ClientEvent
said_in = client_events_in
