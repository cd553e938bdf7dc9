"""Lab 00b, given code: two ticket offices that get their ticket numbers from an allocator."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from labkit import Node, NodeId, Simulation, System, message
from labkit.testing import LocalProgram

BLOCK_SIZE = 10
REORDER_LEVEL = 25
MS_PER_SALE = {"n2": 20, "n3": 35}


@message
class Order:
    """A request for a block of ticket numbers."""

    __label__ = "order a block"


@message
class Block:
    """The BLOCK_SIZE ticket numbers that begin with `first`."""

    first: int

    __label__ = "block from {0.first}"


class Office(Node):
    """Sells the tickets in `self.stock` one by one, and orders more from n1 well before it runs out."""

    def on_start(self) -> None:
        self.stock: list[int] = []
        self.last_sold: int | None = None
        self.set_timer("sale", MS_PER_SALE[self.id])

    def on_timer(self, name: str) -> None:
        if self.stock:
            self.last_sold = self.stock.pop(0)
        if len(self.stock) < REORDER_LEVEL:
            self.send("n1", Order())
        self.set_timer("sale", MS_PER_SALE[self.id])

    def on_message(self, source: NodeId, message: Block) -> None:
        self.stock += range(message.first, message.first + BLOCK_SIZE)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """The invariant: every ticket has only one seller."""
        return [] if self.last_sold is None else [(("seller of ticket", self.last_sold), self.id)]


def sell_tickets(allocator: type[Node]) -> Simulation:
    """Simulate ten seconds with `allocator` as n1. It is cut off once, and crashes once."""
    system = System.of({"n1": allocator.__name__, "n2": "Office", "n3": "Office"})
    run = Simulation(LocalProgram.of(allocator, Office), system)
    run.at(1_000, run.isolate, "n1").at(1_200, run.heal)
    run.at(3_000, run.crash, "n1").at(3_050, run.restart, "n1")
    return run.run(10_000)
