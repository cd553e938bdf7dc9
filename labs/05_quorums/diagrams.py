"""Scripted runs that show each protocol before its exercises. They need no solved exercise."""

from __future__ import annotations

from typing import Any

from given import Handoff, HandoffReply, HintedUpdate, Query, QueryReply, Update, UpdateReply

from labkit import Node, NodeId, Simulation, simulate
from labkit.testing import Trace

Script = list[tuple[float, NodeId, NodeId, Any]]
"""Messages as (time in ms, sender, recipient, message)."""


class Actor(Node):
    """A node that sends its messages in `script`, each at its time."""

    script: Script

    def on_start(self) -> None:
        self._unsent = [step for step in self.script if step[1] == self.id]
        self._advance()

    def on_message(self, source: NodeId, message: Any) -> None:
        self._advance()

    def on_timer(self, name: str) -> None:
        self._advance()

    def _advance(self) -> None:
        while self._unsent and self._unsent[0][0] <= self.now_ms:
            self.send(*self._unsent.pop(0)[2:])
        if self._unsent:
            self.set_timer("next", self._unsent[0][0] - self.now_ms + 0.01)
        else:
            self.cancel_timer("next")


def play(
    script: Script, delays_ms: dict[NodeId, float], outage: tuple[NodeId, float] | None = None
) -> Simulation:
    """Run a script between the client `ana` and replicas at these delays from her.

    `outage` names a replica that is isolated from the start, and the time in ms at which it is reconnected.
    """

    def set_up(run: Simulation) -> None:
        for replica, ms in delays_ms.items():
            run.set_link("ana", replica, delay_ms=(ms, ms))
            run.set_link(replica, "ana", delay_ms=(ms, ms))
        if outage:
            run.isolate(outage[0])
            run.at(outage[1], run.heal)

    actor = type("Actor", (Actor,), {"script": script})
    nodes = dict.fromkeys(("ana", *delays_ms), "Actor")
    return simulate(actor, nodes=nodes, script=set_up, delay_ms=(10, 10), until_ms=200)


def _phase(start_ms: float, delays_ms: dict[NodeId, float], request: Any, replies: list[Any]) -> Script:
    """Ana sends `request` to each replica, which replies as soon as it arrives."""
    script: Script = []
    for (replica, ms), reply in zip(delays_ms.items(), replies, strict=True):
        script += [(start_ms, "ana", replica, request), (start_ms + ms, replica, "ana", reply)]
    return script


def abd_read() -> Simulation:
    """A read finds a new value on n1 only, and writes it back."""
    delays_ms: dict[NodeId, float] = {"n1": 9, "n2": 10, "n3": 12}
    new, old = ((2, "box"), "platform 4"), ((1, "box"), "platform 9")
    query = _phase(0, delays_ms, Query(1), [QueryReply(1, *pair) for pair in (new, old, old)])
    return play(query + _phase(20, delays_ms, Update(2, *new), [UpdateReply(2)] * 3), delays_ms)


def hinted_handoff() -> Simulation:
    """The update phase of a write while n1 is unreachable, and the later handoff from n4."""
    delays_ms: dict[NodeId, float] = {"n1": 4, "n2": 6, "n3": 10, "n4": 14}
    write = (1, "ana"), "1 book"
    script = _phase(0, {"n2": 6, "n3": 10}, Update(2, *write), [UpdateReply(2)] * 2)
    script += _phase(0, {"n4": 14}, HintedUpdate(2, *write, "n1"), [UpdateReply(2)])
    script += [(60, "n4", "n1", Handoff(*write)), (70, "n1", "n4", HandoffReply(write[0]))]
    return play(script, delays_ms, outage=("n1", 45))


def last_operations(run: Simulation) -> Trace:
    """Return the run's trace without the events of each client before its last operation."""
    start_us: dict[NodeId | None, int] = {op.client: op.invoked_us or 0 for op in run.history}
    rows = [
        row
        for row, event in zip(run.trace.rows, run.trace, strict=True)
        if (event.time_us or 0) >= max(start_us.get(event.node, 0), start_us.get(event.peer, 0))
    ]
    return Trace(run.trace.nodes, rows)
