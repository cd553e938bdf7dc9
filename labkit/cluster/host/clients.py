"""A client's workload: invoke its operations one at a time, and timestamp them for the history.

Timestamps come from the machine's monotonic clock. An operation's start time is read before the invoking
handler runs, and its end time after the completing handler returns. The recorded interval therefore contains
the real interval. If the history says that one operation finished before another began, it really did. All
clients of a cluster run on one machine, so they share this clock.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from labkit.cluster.host.clock import monotonic_ns
from labkit.nodes.history import History, Operation
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call


class Calls:
    """One client's queue of calls. A call is (function name, key, value), and becomes an operation.

    Operations get the ids `first`, `first` + `step`, and so on. With a different `first` for each client and
    the number of clients as `step`, ids are unique in the cluster.
    """

    def __init__(self, client: NodeId, calls: tuple[Call, ...], first: int, step: int) -> None:
        self._client = client
        self._calls = calls
        self._first_id = first
        self._id_step = step

        self._history = History()  # this client's operations, with the local ids 0, 1, 2, ...
        self._arrivals_us: dict[int, int] = {}  # by index, for the calls that were added later
        self._next_call = 0
        self._last_end_ns = 0
        self._is_busy = False

    @property
    def has_next(self) -> bool:
        """Whether any calls are still waiting to be invoked."""
        return self._next_call < len(self._calls)

    @property
    def is_idle(self) -> bool:
        """Whether no operation is in progress or waiting."""
        return not self.has_next and not self._is_busy

    def add(self, call: Call, arrived_us: int) -> None:
        """Append a call to the queue."""
        self._arrivals_us[len(self._calls)] = arrived_us
        self._calls = (*self._calls, call)

    def begin(self, invoke: Callable[[Operation, int, int | None], None]) -> None:
        """Call `invoke` with the next operation, its start time in nanoseconds, and any arrival time."""
        function_name, key, value = self._calls[self._next_call]
        arrived_us = self._arrivals_us.pop(self._next_call, None)
        self._next_call += 1
        self._is_busy = True

        local_operation = self._history.invoke(self._client, function_name, key, value)
        operation = replace(local_operation, id=self._first_id + local_operation.id * self._id_step)

        # Wait for a clock tick, so that this operation starts strictly after the previous one ends.
        now_ns = monotonic_ns()
        while now_ns <= self._last_end_ns:
            now_ns = monotonic_ns()
        invoke(operation, now_ns, arrived_us)

    def end(self, outcome: str, operation_id: int, result: Any = None) -> int:
        """Complete operation `operation_id`, and return its end time. Raises ValueError if it already ended.

        `outcome` is "ok", "fail", or "info" for an unknown outcome.
        """
        self._last_end_ns = monotonic_ns()
        self._is_busy = False

        local_id = (operation_id - self._first_id) // self._id_step
        if outcome == "ok":
            self._history.ok(local_id, result)
        else:
            getattr(self._history, outcome)(local_id)
        return self._last_end_ns
