"""Given code for lab 23a: a ring election that is correct only on FIFO channels."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit import Client, NodeId, Operation, message


@message
class CirculatingId:
    node: NodeId

    __label__ = "{0.node}"


class FifoRingNode(Client):
    """Sends its ID around the ring, then elects the highest that it saw."""

    def on_start(self) -> None:
        self.operation: Operation | None = None
        self.highest = self.id
        self.outbox = [CirculatingId(self.id)]

    def on_invoke(self, operation: Operation) -> None:
        self.operation = operation
        self.flush()

    def on_message(self, source: NodeId, message: Any) -> None:
        self.highest = max(self.highest, message.node)
        if message.node != self.id:
            self.outbox.append(message)
            self.flush()
        elif self.operation:
            self.complete(self.operation, self.highest)

    def flush(self) -> None:
        while self.operation and self.outbox:
            self.send(self.operation.value, self.outbox.pop(0))


def ring_workload(ring: Sequence[NodeId]) -> dict[NodeId, list[tuple[str, None, NodeId]]]:
    """Return one `elect` operation for each node, with the next node of `ring` as its successor."""
    return {node: [("elect", None, ring[(index + 1) % len(ring)])] for index, node in enumerate(ring)}
