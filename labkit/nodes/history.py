"""``History`` and its operations, each with an invocation and possibly a response.

A history is the only input of the checkers in ``labkit.consistency``. Events are ordered by their position in
the history, never by timestamp. As a result, even two events at the same virtual time have an order.

An operation has one of three outcomes, named as in Jepsen:

- ``ok``: it took effect, and the client received ``result``.
- ``fail``: it did not take effect, and never will.
- ``info``: the outcome is unknown. The operation may have taken effect, or may take effect later or never.
"""

import json
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, fields, replace
from enum import Enum
from typing import Any, Literal

from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.plain_data.plain_text import counted, words
from labkit.support.interpreter.fast_init import fast_init
from labkit.support.interpreter.frozen_dict import FrozenDict

Outcome = Literal["ok", "fail", "info"]
SHOWN_MAX = 10
"""The number of operations that a notebook lists when it displays a history."""


@fast_init
@dataclass(frozen=True, slots=True)
class Operation:
    """One client operation, from its invocation to its response, if it had one.

    ``invoked`` and ``returned`` are positions in the history, not times; ``returned`` is None if there
    was no response. ``invoked_us`` and ``returned_us`` are times in microseconds, which are only used
    for figures and latency. So is ``arrived_us``, which is set if the request had to wait for its client.
    """

    id: int
    client: str
    process: Any  # the client's name, with a suffix such as "/2" after it has given up on an operation
    f: str  # the function, such as "read"
    key: Any = None
    value: Any = None
    result: Any = None
    outcome: Outcome = "info"
    invoked: int = 0
    returned: int | None = None
    invoked_us: int | None = None
    returned_us: int | None = None
    arrived_us: int | None = field(default=None, repr=False, compare=False)

    @property
    def requested_us(self) -> int | None:
        """The time from which latency counts: the arrival if the request waited, or else the invocation."""
        return self.invoked_us if self.arrived_us is None else self.arrived_us

    @property
    def latency_us(self) -> int | None:
        """The time from the request to the operation's end, or None if it has not ended."""
        start_us = self.requested_us
        return None if start_us is None or self.returned_us is None else self.returned_us - start_us

    def __str__(self) -> str:
        call = f"{self.process}: {call_text(self)}"
        if self.outcome == "ok":
            return f"{call} -> {self.result!r}"
        if self.outcome == "fail":
            return f"{call} failed"
        return f"{call} (unknown)"

    def short_form(self) -> str:
        """Describe the operation as part of a client's state, where it is in flight rather than unknown."""
        return f"{self.process}: {call_text(self)}" if self.outcome == "info" else str(self)


def call_text(operation: Operation) -> str:
    """Format an operation as a call, such as ``write('x', 1)``, without its process and outcome."""
    arguments = [repr(part) for part in (operation.key, operation.value) if part is not None]
    return f"{operation.f}({', '.join(arguments)})"


@dataclass(frozen=True, slots=True)
class Annotation:
    """A time interval to shade in figures, such as a partition. Times are in microseconds."""

    start_us: int
    end_us: int | None
    text: str
    nodes: tuple[str, ...] = ()


@dataclass(slots=True)
class History:
    """The client operations of one run, in order of invocation.

    An operation ends as ``ok``, ``fail`` or ``info`` (outcome unknown), as in Jepsen. A process has one
    operation in flight at a time. An ``info`` operation stays open forever, so its client continues
    as a new process.
    """

    operations: list[Operation] = field(default_factory=list)
    annotations: list[Annotation] = field(default_factory=list)
    _position: int = 0  # of the latest invocation or response
    _incarnations: dict[str, int] = field(default_factory=dict)  # each client's current process number
    _given_up: set[int] = field(default_factory=set)  # ids ended by `info()`; those in flight are "info" too
    unwritten: str = field(default="", repr=False)
    """The unwritten exercise that stopped the run, if any. If set, consistency checkers give no verdict."""
    is_cut_off: bool = field(default=False, repr=False, compare=False)
    """Whether the run stopped at its limit of events. If so, figures say that it is incomplete."""
    stopped: str = field(default="", repr=False, compare=False)
    """The failure that ended the run early, outside a check. If set, checkers do not report a pass."""
    _queues: dict[str, deque[Operation]] = field(default_factory=dict, repr=False, compare=False)

    @property
    def waiting(self) -> list[Operation]:
        """The requests that have arrived but not started. Charts count them, and checkers never see them."""
        requests = (request for queue in self._queues.values() for request in queue)
        return sorted(requests, key=lambda request: request.arrived_us or 0)

    def arrive(self, client: str, f: str, key: Any = None, value: Any = None, *, time_us: int) -> None:
        """Record a request that waits for its client, until `invoke` is called with `has_arrived`."""
        request = Operation(-1, client, client, f, key, value, arrived_us=time_us)
        self._queues.setdefault(client, deque()).append(request)

    def dequeue(self, client: str) -> Operation:
        """Remove and return the oldest request that waits for `client`."""
        return self._queues[client].popleft()

    def invoke(
        self,
        client: str,
        f: str,
        key: Any = None,
        value: Any = None,
        *,
        process: Any = None,
        time_us: int | None = None,
        has_arrived: bool = False,
    ) -> Operation:
        """Record an invocation. Pass the returned operation's ``id`` to `ok`, `fail` or `info`."""
        if process is None:
            incarnation = self._incarnations.get(client, 1)
            process = client if incarnation == 1 else f"{client}/{incarnation}"

        position = self._next_position()
        arrived_us = self.dequeue(client).arrived_us if has_arrived else None
        operation = Operation(
            len(self.operations), client, process, f, key, value,
            invoked=position, invoked_us=time_us, arrived_us=None if arrived_us == time_us else arrived_us,
        )  # fmt: skip
        self.operations.append(operation)
        return operation

    def ok(self, id: int, result: Any = None, *, time_us: int | None = None) -> None:
        """Record that the operation took effect and returned `result`."""
        self._respond(id, "ok", result, time_us)

    def fail(self, id: int, *, time_us: int | None = None) -> None:
        """Record that the operation did not take effect."""
        self._respond(id, "fail", result=None, time_us=time_us)

    def info(self, id: int, *, time_us: int | None = None) -> None:
        """Record that the outcome is unknown. The client's next operation belongs to a new process."""
        operation = self._in_flight(id)
        self._given_up.add(id)
        self.operations[id] = replace(operation, returned_us=time_us)
        self._incarnations[operation.client] = self._incarnations.get(operation.client, 1) + 1

    def annotate(self, start_us: int, end_us: int | None, text: str, nodes: Iterable[str] = ()) -> None:
        """Mark an interval, such as a partition, for figures to shade."""
        self.annotations.append(Annotation(start_us, end_us, text, tuple(nodes)))

    def by_key(self) -> dict[Any, list[Operation]]:
        """Return the operations grouped by key. Keys appear in order of first use."""
        return _grouped(self.operations, lambda operation: operation.key)

    def by_process(self) -> dict[Any, list[Operation]]:
        """Return the operations grouped by process. Processes appear in order of first invocation."""
        return _grouped(self.operations, lambda operation: operation.process)

    def __iter__(self) -> Iterator[Operation]:
        return iter(self.operations)

    def __len__(self) -> int:
        return len(self.operations)

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        lines = [f"A history of {counted(len(self), 'operation')}", *map(str, self.operations[:SHOWN_MAX])]
        if len(self) > SHOWN_MAX:
            lines.append("... to_frame() lists them all")
        if self.stopped:
            lines.append(f"✗ Its run stopped early: {self.stopped}")
        printer.text("\n".join(lines))

    def to_frame(self) -> Any:
        """Return a pandas DataFrame with one row per request. Successful ones have a ``latency_ms``.

        Latency counts from ``arrived_ms``. A request that never started has the outcome "waiting".
        """
        import pandas

        requests = [*self.operations, *self.waiting]

        def column(attribute: str, dtype: type | None = None) -> Any:
            return pandas.Series([getattr(request, attribute) for request in requests], dtype=dtype)

        frame = pandas.DataFrame({name: column(name) for name in ("client", "process", "f")})
        for name in ("key", "value", "result"):
            frame[name] = column(name, object)  # next to None, pandas would round integers to floats
        frame["outcome"] = column("outcome").where(frame.index < len(self), "waiting")
        return frame.assign(
            arrived_ms=column("requested_us", float) / 1000,
            invoked_ms=column("invoked_us", float) / 1000,
            returned_ms=column("returned_us", float) / 1000,
            latency_ms=column("latency_us", float).where(frame.outcome == "ok") / 1000,
        )

    def to_lines(self) -> str:
        """Return the history as JSON Lines, with one event per line, for ``labkit check-history``."""
        events = sorted(self._events(), key=lambda numbered: numbered[0])
        return "".join(json.dumps(_as_json(event)) + "\n" for _, event in events)

    def _events(self) -> Iterator[tuple[int, dict[str, Any]]]:
        """Yield (position, JSON object) for each invocation and response."""
        for op in self.operations:
            common = {"process": op.process, "f": op.f, "key": op.key}
            yield op.invoked, {**common, "type": "invoke", "value": op.value, "time": op.invoked_us}
            if op.returned is not None:
                yield (
                    op.returned,
                    {**common, "type": op.outcome, "value": _response_value(op), "time": op.returned_us},
                )

    def _respond(self, id: int, outcome: Outcome, result: Any, time_us: int | None) -> None:
        op = self._in_flight(id)
        position = self._next_position()
        # Positional arguments are much faster than `dataclasses.replace`.
        self.operations[id] = Operation(
            id, op.client, op.process, op.f, op.key, op.value, result, outcome,
            op.invoked, position, op.invoked_us, time_us, op.arrived_us,
        )  # fmt: skip

    def _in_flight(self, id: int) -> Operation:
        """Return the operation with this id. Raise ValueError unless it is still in flight."""
        if not 0 <= id < len(self.operations):
            raise ValueError(f"operation {id} was never invoked; its response cannot be recorded")
        operation = self.operations[id]
        if operation.outcome != "info" or id in self._given_up:
            raise ValueError(f"operation {operation} has already ended; end each operation only once")
        return operation

    def _next_position(self) -> int:
        self._position += 1
        return self._position


def _as_json(value: Any) -> Any:
    """Convert `value` for ``json``. That would take a frozendict for an object, whose keys must be text."""
    if isinstance(value, str | int | float | None):
        return value
    if isinstance(value, dict):
        return {key: _as_json(item) for key, item in value.items()}
    return [_as_json(item) for item in (value if isinstance(value, tuple | list) else _as_array(value))]


def _as_array(value: Any) -> list[Any]:
    """Convert plain data that has no JSON type: bytes, an enum member, a message, a frozendict or a set."""
    if isinstance(value, bytes):
        return list(value)
    if isinstance(value, Enum):
        return [type(value).__name__, value.value]
    if is_message(value):
        return [type(value).__name__, *(getattr(value, member.name) for member in fields(value))]
    items = value.items() if type(value) is FrozenDict else value
    try:
        return sorted(items)
    except TypeError:  # they cannot be compared
        return sorted(items, key=words)


def _response_value(operation: Operation) -> Any:
    """Return an exported response's ``value``: the result on success, otherwise the operation's argument.

    A compare-and-set always exports its arguments, followed by False if the comparison failed.
    """
    if operation.f == "cas":
        refused = operation.outcome == "ok" and operation.result is False
        return [*operation.value, False] if refused else operation.value
    return operation.result if operation.outcome == "ok" else operation.value


def _grouped(
    operations: Iterable[Operation], group_of: Callable[[Operation], Any]
) -> dict[Any, list[Operation]]:
    groups: dict[Any, list[Operation]] = {}
    for operation in operations:
        groups.setdefault(group_of(operation), []).append(operation)
    return groups


judges_first_steps = ContextVar("judges_first_steps", default=False)


@contextmanager
def judging_first_steps() -> Iterator[None]:
    """Accept histories without a successful operation, for a caller that also judges the start of a run.

    That caller must require successful operations of its runs as a whole.
    """
    token = judges_first_steps.set(True)
    try:
        yield
    finally:
        judges_first_steps.reset(token)
