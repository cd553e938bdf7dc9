"""Merge the logs of a cluster's processes into one trace and one history.

``host.record`` describes the logs' format. A typical use, as in ``watch``::

    rows = merge_logs(logs, until_us)
    trace = trace_of(node_ids, rows, decoder)
    history = history_of(client_events_in(rows, decoder))

Rows are merged by hybrid logical time, which preserves causality and each node's own order. The history
orders client events by the monotonic clock that all clients share, so one operation precedes another only if
it did in real time (see ``host.clients``). The rows up to any time T form a consistent cut, because a send is
logged before its message leaves.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from labkit.cluster.host.codec import unpack
from labkit.cluster.host.record import ARRIVED_US, MACHINE_NS, TRACE_FIELDS, Row
from labkit.cluster.invariants import FAILURE_KINDS
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import NetworkChange
from labkit.nodes.trace import ID, KIND, NODE, TIME, Trace

ENDS = ("ok", "fail", "info")
"""The outcomes that end a client operation, as in Jepsen: it succeeded, it failed, or it is unknown."""

ClientEvent = list[Any]
"""The invocation or the completion of a client operation, in the form that recordings store as JSON.

Either ``["invoke", client, function, key, value, time_us]`` or ``[outcome, operation id, result, time_us]``.
An invocation from ``Cluster.invoke`` ends with the time of that call. If such a request never started, it is
``["waiting", client, function, key, value, time_us]``.
"""


class Arrival(NamedTuple):
    """A call of ``Cluster.invoke``. `call` is the packed (function, key, value)."""

    client: NodeId
    call: bytes
    time_us: int


class Decoder:
    """A memoized ``unpack``. Most payloads occur twice, once when sent and once when delivered."""

    def __init__(self, classes: Mapping[str, type]) -> None:
        self.classes = classes
        self._cache: dict[bytes, Any] = {}

    def __call__(self, data: bytes) -> Any:
        if data not in self._cache:
            self._cache[data] = unpack(data, self.classes)
        return self._cache[data]


def merge_logs(logs: Iterable[list[Row]], until_us: float) -> list[Row]:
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


def client_events_in(
    rows: list[Row], decoder: Decoder, arrivals: Iterable[Arrival] = ()
) -> list[ClientEvent]:
    """Return the client events in real-time order, and then the `arrivals` that have not started.

    An invocation sorts before a response with the same timestamp, so the two operations count as concurrent.
    """
    operation_ids = _operation_ids(rows)
    client_rows = [row for row in rows if _is_client_event(row)]
    # MACHINE_NS is the index of the monotonic time.
    client_rows.sort(key=lambda row: (row[MACHINE_NS], row[KIND] != "invoke"))

    events: list[ClientEvent] = []
    completed: set[int] = set()
    for row in client_rows:
        time_us, kind, node, _, data, logged_id = row[:TRACE_FIELDS]
        if kind == "invoke":
            events.append([kind, node, *decoder(data), time_us, *row[ARRIVED_US:]])
        elif logged_id in operation_ids and logged_id not in completed:
            completed.add(logged_id)
            events.append([kind, operation_ids[logged_id], decoder(data), time_us])

    started = {(row[NODE], row[ARRIVED_US]) for row in client_rows if len(row) > ARRIVED_US}
    for client, call, time_us in arrivals:
        if (client, time_us) not in started:
            events.append(["waiting", client, *decoder(call), time_us])
    return events


def history_of(events: Iterable[ClientEvent], unwritten: str = "") -> History:
    """Build a history from client events. `unwritten` names an unwritten exercise that stopped the run."""
    history = History(unwritten=unwritten)
    for event in events:
        match event:
            case ["invoke", client, function, key, value, time_us]:
                history.invoke(client, function, key, value, time_us=time_us)
            case ["invoke", client, function, key, value, time_us, arrived_us]:
                arrived_us = min(arrived_us, time_us)  # two machines' clocks may differ
                history.arrive(client, function, key, value, time_us=arrived_us)
                history.invoke(client, function, key, value, time_us=time_us, has_arrived=True)
            case ["waiting", client, function, key, value, time_us]:
                history.arrive(client, function, key, value, time_us=time_us)
            case ["ok", operation_id, result, time_us]:
                history.ok(operation_id, result, time_us=time_us)
            case [outcome, operation_id, *_, time_us]:  # "fail" and "info" have no result
                getattr(history, outcome)(operation_id, time_us=time_us)
            case _:
                raise ValueError(f"{event!r} is not a client event")
    return history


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
    elif kind in FAILURE_KINDS:  # "error", "unwritten" or "storm"; in a trace, the id tells them apart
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
    """Whether `row` starts or ends an operation, and has the monotonic time as an extra field."""
    return len(row) > MACHINE_NS and (row[KIND] == "invoke" or row[KIND] in ENDS)
