"""Callouts and labels for this lab's message diagrams."""

from __future__ import annotations

from collections.abc import Callable

from given import Block

from labkit import Simulation
from labkit.testing import Event


def mined_blocks(run: Simulation) -> Callable[[Event], str | None]:
    """Name each block and its parent where the block is first sent."""
    names: dict[str, str] = {}
    notes: dict[int, str] = {}
    for send in run.trace.of_kind("send"):
        if isinstance(send.data, Block) and send.data.hash not in names:
            header = send.data.header
            names[send.data.hash] = f"{header.miner}'s block {header.height}"
            notes[send.id] = f"finds block {header.height}\non {names.get(header.parent_hash, 'genesis')}"
    return lambda event: notes.get(event.id) if event.kind == "send" else None
