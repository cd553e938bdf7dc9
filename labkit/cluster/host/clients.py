"""A client's workload: invoke its operations one at a time, and timestamp them for the history.

Timestamps come from the machine's monotonic clock. An operation's start time is read before the invoking
handler runs, and its end time after the completing handler returns. The recorded interval therefore contains
the real interval. If the history says that one operation finished before another began, it really did. All
clients of a cluster run on one machine, so they share this clock.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from labkit.cluster.host.record import monotonic_ns
from labkit.nodes.history import History, Operation
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call


class Calls:
    """One client's queue of calls. Operations get the ids `first`, `first` + `step`, and so on."""

    def __init__(self, client: NodeId, calls: tuple[Call, ...], first: int, step: int) -> None:
        self._client, self._calls, self._first, self._step = client, calls, first, step
        self._history, self._waiting, self._last_ns, self._busy = History(), 0, 0, False

    @property
    def left(self) -> bool:
        """Whether any calls are still waiting to be invoked."""
        return self._waiting < len(self._calls)

    def add(self, call: Call) -> bool:
        """Append a call. Return True if the client is idle and can invoke it immediately."""
        is_free = not self.left and not self._busy
        self._calls = (*self._calls, call)
        return is_free

    def begin(self, invoke: Callable[[Operation, int], None]) -> None:
        """Call `invoke` with the next operation and its start time in nanoseconds."""
        f, key, value = self._calls[self._waiting]
        self._waiting, self._busy = self._waiting + 1, True
        operation = self._history.invoke(self._client, f, key, value)
        numbered = replace(operation, id=self._first + operation.id * self._step)
        while (now_ns := monotonic_ns()) <= self._last_ns:
            pass  # wait for a clock tick, so this operation starts strictly after the previous one ends
        invoke(numbered, now_ns)

    def end(self, kind: str, id: int, result: Any = None) -> int:
        """Complete operation `id`, and return its end time. Raises ValueError if it already ended."""
        self._last_ns, self._busy = monotonic_ns(), False
        given = (result,) if kind == "ok" else ()
        getattr(self._history, kind)((id - self._first) // self._step, *given)
        return self._last_ns
