"""Scripted runs that show each protocol before its exercises. They need no solved exercise.

The module also has helpers that prepare a run for drawing.
"""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

from given import Forward, ForwardReply, Obedient, Reply, Request, Seating, View

from labkit import History, Node, NodeId, Simulation, history_figure, simulate
from labkit.testing import Event

N1, N2 = ("n1", 1), ("n2", 1)
VIEWS = {0: View(1, N1, None), 30: View(2, N1, N2), 300: View(3, N2, None)}
"""Each view, by the time in ms from which the scripted service announces it."""

ORDER = Request("ann", 1, "append", "orders", "coffee")
WRITE: list[tuple[NodeId, Any]] = [
    ("n1", ORDER),
    ("n2", Forward(2, 0, (ORDER,))),
    ("n1", ForwardReply(2, 1)),
    ("ann", Reply("ann", 1, None)),
]
"""The recipient and message of each step. Each recipient sends the next message."""


class ScriptedService(Seating):
    """A view service that follows the timetable in VIEWS."""

    def reconsider(self) -> None:
        self.install(VIEWS[max(at_ms for at_ms in VIEWS if at_ms <= self.now_ms)])


class Server(Obedient):
    """A server that pings. n2 starts later than n1, so that their arrows do not overlap."""

    def on_start(self) -> None:
        self.life, self.settled = 1, 0
        self.set_timer("ping", 1 if self.id == "n1" else 26)

    def __display__(self, show: Any) -> None:
        latest = [view for view in VIEWS.values() if view.number == self.settled]
        show.leads(any(view.primary == (self.id, self.life) for view in latest))


class Relay(Node):
    """A node that plays its part in WRITE."""

    def on_start(self) -> None:
        if self.id == "ann":
            self.send(*WRITE[0])

    def on_message(self, source: NodeId, message: Any) -> None:
        step = WRITE.index((self.id, message)) + 1
        if step < len(WRITE):
            self.send(*WRITE[step])


def view_change() -> Simulation:
    """Two servers join, the primary crashes, and the backup is promoted."""

    def crash(run: Simulation) -> None:
        run.at(140, run.crash, "n1")

    nodes = {"vs": "ScriptedService", "n1": "Server", "n2": "Server"}
    return simulate(Server, nodes=nodes, script=crash, delay_ms=(10, 10), until_ms=400)


def is_key_message(event: Event) -> bool:
    """Leave out the backup's routine pings in `view_change`, and their replies."""
    second_ping_ms = 76
    time_ms = (event.time_us or 0) / 1000
    return not ("n2" in (event.node, event.peer) and second_ping_ms <= time_ms < max(VIEWS))


def replicated_write() -> Simulation:
    """One write travels from the client through the primary to the backup, and back."""
    return simulate(Relay, nodes=dict.fromkeys(("ann", "n1", "n2"), "Relay"), delay_ms=(10, 10), until_ms=45)


def waiting_figure(run: Simulation, verdict: Any) -> Any:
    """Draw a history to scale, with each request that is still waiting extended to the end of the run."""
    end_us = round(run.now_ms * 1000)
    waiting = {op.id: "still waiting when the run ends" for op in run.history if op.returned_us is None}
    history = History([replace(op, returned_us=end_us) if op.id in waiting else op for op in run.history])
    source = SimpleNamespace(history=history, trace=run.trace)
    return history_figure(source, verdict, to_scale=True, highlight=waiting)
