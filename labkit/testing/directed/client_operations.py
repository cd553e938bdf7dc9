"""Track which operations of a simulation's clients are queued, in flight or finished, for a ``Driver``.

A client runs its operations one at a time, and the run's history lists them once they have started.
"""

from collections import Counter
from typing import Any

from labkit.nodes.message import NodeId
from labkit.runs.simulator.simulation import Simulation


class ClientOperations:
    """An index of a run's history by client. It is cheap enough to consult after every event."""

    def __init__(self, run: Simulation) -> None:
        self._run = run
        self.clients = run.system.client_ids
        self._operation_ids: dict[NodeId, list[int]] = {client: [] for client in self.clients}
        self._operations_indexed = 0
        self._omitted = Counter[NodeId]()

    def invoke(self, client: NodeId, function: str, key: Any, value: Any) -> None:
        """Queue an operation.

        While a failure is minimized, the run may omit it. It then counts as waiting forever, so that the
        scenario cannot use its result.
        """
        self.started_by(client)  # raises if there is no such client
        queued_before = self._run.queued(client)
        self._run.invoke(client, function, key, value)
        if self._run.queued(client) == queued_before:
            self._omitted[client] += 1

    def waiting(self, client: NodeId) -> int:
        """Count the client's operations that have not started yet."""
        started = len(self.started_by(client))
        ever_queued = self._run.queued(client)
        return ever_queued + self._omitted[client] - started

    def started_by(self, client: NodeId) -> list[int]:
        """Return the history's ids of the operations that `client` has started."""
        if client not in self._operation_ids:
            clients = ", ".join(self._operation_ids)
            choices = f"the clients are {clients}" if self._operation_ids else "the system has none"
            raise ValueError(f"there is no client {client!r}; {choices}")

        operations = self._run.history.operations
        while self._operations_indexed < len(operations):
            operation_id = self._operations_indexed
            self._operation_ids[operations[operation_id].client].append(operation_id)
            self._operations_indexed += 1
        return self._operation_ids[client]
