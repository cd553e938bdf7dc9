"""Merge the nodes' logs into one trace and one history, and save and load them as a recording.

A log has one *row* for each event of its node (see ``host.record``). The *trace* lists the events of all
nodes, and the *history* lists the clients' operations.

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

from labkit.cluster.host.record import MACHINE_NS, TRACE_FIELDS, Row, unpack
from labkit.loading.bundle import Bundle
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN, FactBook, Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.network_change import NetworkChange
from labkit.nodes.program import LocalProgram
from labkit.nodes.system import System
from labkit.nodes.trace import ID, KIND, TIME, Event, Trace
from labkit.runs.runtime import Derive

FAILURE_KINDS = {"error": RAISED, "unwritten": UNWRITTEN, "storm": STORM}
"""Maps each kind of log row that reports a failure to the name of the violated invariant.

In a trace, all of these become "error" events, whose ``id`` is the position of their kind in this dict.
"""

ENDS = ("ok", "fail", "info")
"""The outcomes that end a client operation, as in Jepsen: it succeeded, it failed, or it is unknown."""

ClientEvent = list[Any]
"""The invocation or the completion of a client operation, in the form that recordings store as JSON.

Either ``["invoke", client, f, key, value, time_us]`` or ``[outcome, operation, result, time_us]``.
"""


class Decoder:
    """A memoized ``unpack``. Most payloads occur twice, once when sent and once when delivered."""

    def __init__(self, classes: Mapping[str, type]) -> None:
        self.classes = classes
        self._cache: dict[bytes, Any] = {}

    def __call__(self, data: bytes) -> Any:
        if data not in self._cache:
            self._cache[data] = unpack(data, self.classes)
        return self._cache[data]


def merged(logs: Iterable[list[Row]], until_us: float) -> list[Row]:
    """Return all rows up to `until_us`, in an order consistent with causality and with each log."""
    rows: list[Row] = []
    for log in logs:
        rows += [row for row in log if row[TIME] <= until_us]
    rows.sort(key=lambda row: row[TIME])  # the sort is stable, so rows with equal times keep their order
    return rows


def trace_of(nodes: Iterable[NodeId], rows: list[Row], decoder: Decoder) -> Trace:
    """Convert merged rows to a trace. Operations get the same ids as in the history."""
    operation_ids = _operation_ids(rows)
    return Trace(nodes, [event_of(row, decoder, operation_ids) for row in rows])


def client_events_in(rows: list[Row], decoded: Decoder) -> list[ClientEvent]:
    """Return the client events in real-time order.

    An invocation sorts before a response with the same timestamp, so the two operations count as concurrent.
    """
    operation_ids = _operation_ids(rows)
    client_rows = [row for row in rows if _is_client_event(row)]
    client_rows.sort(key=lambda row: (row[MACHINE_NS], row[KIND] != "invoke"))

    events: list[ClientEvent] = []
    completed: set[int] = set()
    for row in client_rows:
        time_us, kind, node, _, data, logged_id = row[:TRACE_FIELDS]
        if kind == "invoke":
            events.append([kind, node, *decoded(data), time_us])
        elif logged_id in operation_ids and logged_id not in completed:
            completed.add(logged_id)
            events.append([kind, operation_ids[logged_id], decoded(data), time_us])
    return events


def history_of(events: Iterable[ClientEvent], unwritten: str = "") -> History:
    """Build a history from client events. `unwritten` names an unwritten exercise that stopped the run."""
    history = History(unwritten=unwritten)
    for kind, *fields, time_us in events:
        if kind == "invoke":
            history.invoke(*fields, time_us=time_us)
        elif kind == "ok":
            history.ok(*fields, time_us=time_us)
        else:  # "fail" and "info" have no result
            operation_id = fields[0]
            getattr(history, kind)(operation_id, time_us=time_us)
    return history


def judged(trace: Iterable[Event], derive: Iterable[Derive] = ()) -> tuple[FactBook, Violation | None]:
    """Check a trace's invariants. Return its facts and the first violation, if any.

    A *fact* is a (key, value) claim, and two values for one key are a violation (see ``nodes.facts``). Nodes
    state facts themselves, and the `derive` functions extract more from events.
    """
    facts = FactBook()
    all_violations: list[Violation] = []
    for index, event in enumerate(trace):
        all_violations.extend(violations(facts, event, index, derive))

    first_violation = all_violations[0] if all_violations else None
    return facts, first_violation


def violations(facts: FactBook, event: Event, index: int, derive: Iterable[Derive]) -> Iterator[Violation]:
    """Add to `facts` those of the trace's event number `index`, and yield the violations that it causes."""
    if event.kind == "error":
        invariant = list(FAILURE_KINDS.values())[event.id]
        yield Violation(invariant, event.data, index)

    new_facts = [event.data] if event.kind == "fact" else []
    for derive_facts in derive:
        new_facts.extend(derive_facts(event))

    for key, value in new_facts:
        violation = facts.state(key, value, event.node, index)
        if violation:
            yield violation


def lag_ms(trace: Iterable[Event]) -> float:
    """Return the longest scheduling delay that a node logged, ignoring delays caused by a pause.

    A node logs a delay as a "note" event, whose ``id`` is the delay in microseconds.
    """
    worst_us = 0
    recently_paused: set[NodeId] = set()
    for event in trace:
        if event.kind in ("pause", "resume"):
            recently_paused.add(event.node)
        elif event.kind == "note" and event.node in recently_paused:
            recently_paused.discard(event.node)
        elif event.kind == "note":
            worst_us = max(worst_us, event.id)
    return worst_us / 1000


def event_of(row: Row, decoder: Decoder, operation_ids: Mapping[int, int]) -> tuple[Any, ...]:
    """Convert a log row to the fields of a trace event.

    `operation_ids` maps operation ids in the log to those in the history.
    """
    time_us, kind, node, peer, data, event_id = row[:TRACE_FIELDS]
    value = decoder(data)
    if kind == "save":
        value = dict(value)
    elif kind == "net":
        value = NetworkChange(*value)
    elif kind in FAILURE_KINDS:
        event_id = list(FAILURE_KINDS).index(kind)
        kind = "error"
    elif kind == "invoke" or kind in ENDS:
        event_id = operation_ids.get(event_id, event_id)
    return time_us, kind, node, peer, value, event_id


def _operation_ids(rows: list[Row]) -> dict[int, int]:
    """Map each operation's id in the logs to its id in the history, which counts invocations in real time."""
    invocations = [row for row in rows if row[KIND] == "invoke"]
    invocations.sort(key=lambda row: row[MACHINE_NS])
    return {row[ID]: position for position, row in enumerate(invocations)}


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
        unwritten_exercise = self.violation.exercise if self.violation else ""
        self.history = history_of(self.said, unwritten_exercise)

    def observe(self, id: NodeId) -> dict[str, Any]:
        """Return a node's last known public state."""
        return self.observations[id]

    def storage(self, id: NodeId) -> dict[str, Any]:
        """Return the values that a node had saved when the recording ended."""
        values: dict[str, Any] = {}
        for event in self.trace.of_kind("save"):
            if event.node == id:
                values.update(event.data.items())
        return values

    def save(self, path: str | Path) -> None:
        """Save the recording, including its program, as one JSON file."""
        document = {
            "bundle": self.bundle.encoded(),
            "system": self.system.encoded(),
            "trace": self.trace.encoded(),
            "network_changes": [
                [index, event.data.encoded()] for index, event in enumerate(self.trace) if event.kind == "net"
            ],
            "said": [_encode_client_event(event) for event in self.said],
            "observations": {
                node_id: encode(tuple(state.items())) for node_id, state in self.observations.items()
            },
            "lag_ms": self.lag_ms,
        }
        if self.snapshots:
            document["snapshots"] = self.snapshots
        Path(path).write_text(json.dumps(document, separators=(",", ":")) + "\n", encoding="utf-8")


def load_recording(path: str | Path, classes: Mapping[str, type] | None = None) -> Recording:
    """Load a file written by ``Recording.save``.

    `classes` contains the message classes used for decoding. It defaults to the recorded program's classes.
    """
    document = json.loads(Path(path).read_text(encoding="utf-8"))
    bundle = Bundle.from_encoded(document["bundle"])
    if classes is None:
        classes = LocalProgram(bundle.load().namespace).classes
    system = System.from_encoded(document["system"], classes)

    member_ids = [member_id for member_id, _ in system.members]
    trace = Trace.from_encoded(member_ids, document["trace"], classes)
    for index, fields in document.get("network_changes", ()):  # older recordings have only the text
        trace.rows[index] = trace[index]._replace(data=NetworkChange(*fields))

    client_events = [_decode_client_event(event, classes) for event in document["said"]]
    observations = {
        node_id: dict(decode(state, classes)) for node_id, state in document["observations"].items()
    }
    return Recording(
        bundle,
        system,
        trace,
        client_events,
        observations,
        document["lag_ms"],
        snapshots=document.get("snapshots", []),
    )


def _encode_client_event(event: ClientEvent) -> list[Any]:
    return [encode(part) for part in event]


def _decode_client_event(encoded: list[Any], classes: Mapping[str, type]) -> ClientEvent:
    return [decode(part, classes) for part in encoded]


# Released names.
Said = ClientEvent
