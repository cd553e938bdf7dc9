"""Run operations on the student's store, within the limits, and write their history."""

import asyncio
import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TextIO

from labkit.cluster.service import POOL_SIZE, ClientPool, Response
from labkit.consistency.formats.byte_strings import BYTES_DECLARATION
from labkit.consistency.formats.event_fields import NEW_LENGTH
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import counted

VALUE_BYTES_MAX = 16_384
KEYS_MAX = 2_000
DATA_BYTES_MAX = 500_000
"""The labs' stores put all their data into one snapshot, and often take one."""
OPERATIONS_MAX = 250_000
HISTORY_BYTES_MAX = 50_000_000
LIMITS = (
    f"{VALUE_BYTES_MAX:,} bytes per value, {KEYS_MAX:,} keys, {DATA_BYTES_MAX // 1000} kB of data, "
    f"{OPERATIONS_MAX:,} operations"
)
RECORDED = ("get", "put", "append")
REPAIRS = ("restart", "heal")

_to_json = json.JSONEncoder(separators=(",", ":"), default=repr).encode


@dataclass
class Route:
    """The path of one request from the prompt."""

    preset: Callable[[Any], None] | None = None
    """Is called with the client that will send the request, to choose the server that it asks first."""
    answered_by: NodeId | None = None


class RecordedStore:
    """The store behind `pool`. Its history goes to `history`, in the format of ``labkit check-history``."""

    def __init__(self, pool: ClientPool, history: TextIO) -> None:
        self.pool = pool
        self.operations = 0
        self.timeouts = 0
        self.invalid_result = ""
        """Describes the first result of an append that was not a length, and so is not in the history."""
        self._last_fault = ""
        self._operations_before_fault = 0
        self._has_succeeded_since_fault = False
        self._history = history
        self._history_bytes = 0
        self._free_clients = asyncio.Semaphore(POOL_SIZE)
        self._value_bytes: dict[str, int] = {}  # as if the writes took effect in order of invocation
        self._data_bytes = 0

    async def call(self, f: str, key: Any = None, value: Any = None, *, route: Route | None = None) -> Any:
        """Return an operation's result, or raise ValueError. If this is cancelled, the outcome is unknown."""
        self._require_room(f, key, value)  # a refusal need not wait for a client
        async with self._free_clients:
            value_bytes, self._data_bytes = self._require_room(f, key, value)
            if value_bytes is not None:
                self._value_bytes[key] = value_bytes
            with self.pool.client() as client:
                if route and route.preset:
                    route.preset(self.pool.handles[client].node)
                self.operations += 1
                response = await self._run(Operation(self.operations, client, client, f, key, value))

        if route:
            route.answered_by = response.server
        if response.outcome == "fail":
            raise ValueError("the lab's client reported that the operation failed")
        if response.outcome == "info":
            raise ValueError("the lab's client gave up, so the outcome is unknown")
        return response.result

    def record_fault(self, f: str, server: NodeId | None) -> None:
        """Add a fault, or one of the ``REPAIRS``, to the history."""
        self._write({"process": "nemesis", "type": "info", "f": f, "value": server})
        if f not in REPAIRS:
            self._last_fault = f"{f} {server}"
            self._operations_before_fault = self.operations
            self._has_succeeded_since_fault = False

    def availability(self) -> str:
        """Describe what linearizability does not show: whether the store kept answering."""
        text = f"{counted(self.timeouts, 'request')} timed out."
        if self._last_fault and not self._has_succeeded_since_fault:
            text += f" No request succeeded after the last fault ({self._last_fault})."
        return text

    async def _run(self, operation: Operation) -> Response:
        self._record(operation, "invoke", {"key": operation.key, "value": operation.value})
        response = Response("info")
        try:
            response = await self.pool.invoke(operation)
        finally:
            self._record_response(operation, response)
        return response

    def _record_response(self, operation: Operation, response: Response) -> None:
        outcome, result, server = response
        if operation.f == "append" and outcome == "ok" and type(result) is not int:
            outcome = "info"
            problem = f"{server} answered an append with {result!a} instead of the value's new length."
            self.invalid_result = self.invalid_result or problem
        if outcome == "ok" and operation.id > self._operations_before_fault:
            self._has_succeeded_since_fault = True
        result_field = NEW_LENGTH if operation.f == "append" else "value"
        self._record(operation, outcome, {result_field: result, "server": server})

    def _record(self, operation: Operation, kind: str, fields: dict[str, Any]) -> None:
        if operation.f in RECORDED:
            self._write({"process": operation.client, "type": kind, "f": operation.f, **fields})

    def _write(self, event: dict[str, Any]) -> None:
        event["time"] = self.pool.clock.tick()
        if not self._history_bytes:
            event |= BYTES_DECLARATION
        self._history_bytes += self._history.write(_to_json(event) + "\n")

    def _require_room(self, f: str, key: Any, value: Any) -> tuple[int | None, int]:
        """Return the new sizes of the written value, if any, and of all data. Raise ValueError at a limit."""
        if self.operations >= OPERATIONS_MAX or self._history_bytes >= HISTORY_BYTES_MAX:
            raise ValueError(
                f"the history has reached its limit of {OPERATIONS_MAX:,} operations or "
                f"{HISTORY_BYTES_MAX // 10**6} MB; use SHUTDOWN to check it"
            )
        old_size = self._value_bytes.get(key, 0)
        size = len(value or "") + (old_size if f == "append" else 0)
        if max(size, len(key or "")) > VALUE_BYTES_MAX:
            raise ValueError(f"the limit for a key or a value is {VALUE_BYTES_MAX:,} bytes")
        if f not in ("put", "append"):
            return None, self._data_bytes

        is_new = key not in self._value_bytes
        data_bytes = self._data_bytes + size - old_size + (len(key) if is_new else 0)
        if len(self._value_bytes) + is_new > KEYS_MAX or data_bytes > DATA_BYTES_MAX:
            raise ValueError(f"the store is full: its limit is {KEYS_MAX:,} keys or {DATA_BYTES_MAX:,} bytes")
        return size, data_bytes
