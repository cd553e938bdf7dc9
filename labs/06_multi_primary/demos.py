"""Helpers for the figures and experiments in the notebooks of lab 06. No exercise needs them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from given import (
    DEPTH,
    Answer,
    Ask,
    Cell,
    Counter,
    Hashes,
    Items,
    MerkleStore,
    State,
    Text,
    as_pairs,
    bucket_of,
)

from labkit import node_harness, simulate
from labkit import your_code as your_code
from labkit.testing import LocalProgram, Scripted, Step


def _counter_script() -> Iterator[Step]:
    for client, replica, peer, amount in (("c1", "n1", "n2", 3), ("c2", "n2", "n1", 4)):
        add, done, read = Ask(1, "add", None, amount), Answer(1, None), Ask(2, "read", None, None)
        yield Step(client, None, (replica,), add)
        yield Step(replica, (client, add), (peer,), State(Counter(((replica, amount),))))
        yield Step(replica, (client, add), (client,), done)
        yield Step(client, (replica, done), (replica,), read)
        yield Step(replica, (client, read), (client,), Answer(2, 7))


def _repair_script() -> Iterator[Step]:
    bucket = bucket_of("tea")
    messages: list[Any] = [Hashes(0, ((0, "…"),))]
    for level in range(1, DEPTH + 1):
        left = bucket >> (DEPTH - level) & ~1
        messages.append(Hashes(level, ((left, "…"), (left + 1, "…"))))
    messages += [Items((bucket,), (("tea", 1),), True), Items((bucket,), (("tea", 2),), False)]
    sender, receiver, trigger = "n1", "n2", None
    for message in messages:
        yield Step(sender, trigger, (receiver,), message)
        sender, receiver, trigger = receiver, sender, (sender, message)


class ScriptedCounter(Scripted):
    script = tuple(_counter_script())


class ScriptedRepair(Scripted):
    script = tuple(_repair_script())


def scripted_counter() -> Any:
    """Two clients add 3 and 4 to a counter at different replicas, and then both read it."""
    nodes = dict.fromkeys(("c1", "n1", "n2", "c2"), "ScriptedCounter")
    return simulate(ScriptedCounter, nodes, delay_ms=(5, 5))


def scripted_repair() -> Any:
    """One anti-entropy exchange: n1 has version 2 of "tea", and n2 has version 1. Hashes are elided."""
    return simulate(ScriptedRepair, 2, delay_ms=(5, 5))


def local_text(state: Any) -> Text:
    """Convert a Text that was observed in another process to this notebook's own classes."""
    return Text(frozenset(Cell(cell.id, cell.after, cell.character) for cell in state.cells), state.deleted)


def exchange(items_of_n1: dict[str, int], items_of_n2: dict[str, int]) -> list[Any]:
    """Run one anti-entropy exchange between two MerkleStores, and return its first 100 messages."""
    program = LocalProgram.of(MerkleStore)
    nodes = {
        id: node_harness(program, "MerkleStore", id, peers=[peer], storage={"items": as_pairs(items)})
        for id, peer, items in (("n1", "n2", items_of_n1), ("n2", "n1", items_of_n2))
    }
    in_flight = [("n1", "n2", message) for message in nodes["n1"].fire("repair")]
    sent: list[Any] = []
    while in_flight and len(sent) < 100:
        sender, receiver, message = in_flight.pop(0)
        sent.append(message)
        in_flight += [(receiver, sender, reply) for reply in nodes[receiver].deliver(sender, message)]
    return sent
