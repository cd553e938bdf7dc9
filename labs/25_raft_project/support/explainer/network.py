"""A clock and a network for servers in a `NodeHarness`. A message is lost unless `on_send` handles it."""

from __future__ import annotations

import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from given import Applied

from labkit import NodeId, node_harness
from labkit.testing import Effect, NodeHarness, Program, RunStep, trial

from .scenario import assume

CLIENTS = ("c1", "c2", "c3")
LINK_MS = 2
STEPS_MAX = 12_000
OUTPUTS_MAX = 2_000
"""A scenario that exceeds one of these limits has no result."""


@dataclass(frozen=True)
class Output:
    """A message that a server sent, or a report of its state machine, which has no `destination`."""

    step: int
    position: int
    node: NodeId
    destination: NodeId | None
    value: Any


class Network:
    """Runs some servers of a cluster. In every method, `since` is an earlier value of `mark`."""

    def __init__(self, program: Program, deadline_s: float) -> None:
        self.program = program
        self.deadline_s = deadline_s
        self.size = 3
        self.servers: dict[NodeId, NodeHarness] = {}
        self.steps: list[RunStep] = []
        self.outputs: list[Output] = []
        self.on_send: Callable[[NodeId, NodeId, Any], None] | None = None
        self._now_us = 0
        self._pending: dict[tuple[NodeId | None, object], tuple[int, Callable[[], None]]] = {}
        """The time and action of each timer, by (server, name), and of each message in flight."""
        self._random = random.Random(0)

    @property
    def ids(self) -> list[NodeId]:
        return [f"n{number}" for number in range(1, self.size + 1)]

    @property
    def now_ms(self) -> float:
        return self._now_us / 1000

    @property
    def mark(self) -> int:
        return len(self.outputs)

    def is_quiet(self) -> bool:
        """Whether no message is in flight."""
        return all(node for node, _ in self._pending)

    def boot(self, node: NodeId) -> None:
        """Start a server. Its own clock starts at 0, as in the checks."""

        def start() -> None:
            peers = [peer for peer in self.ids if peer != node]
            self.servers[node] = node_harness(self.program, "Raft", node, peers=peers, clients=CLIENTS)

        self._step(node, start)

    def deliver(self, source: NodeId, message: Any, node: NodeId = "n1") -> None:
        self._step(node, partial(self.servers[node].deliver, source, message))

    def post(self, source: NodeId, node: NodeId, message: Any, delay_ms: int = LINK_MS) -> None:
        """Deliver a message after a delay."""
        self._pending[None, object()] = (
            self._now_us + delay_ms * 1000,
            partial(self.deliver, source, message, node),
        )

    def restart(self, after: Any = None) -> None:
        """Crash n1 and restart it. If its last step sent the message `after`, it crashes right there."""
        step, server = self.steps[-1], self.servers["n1"]
        send = next((output for output in self.outputs if output.value is after), None)
        if send and send.step == len(self.steps) - 1:
            step.crash_after_effects = send.position + 1
            server.storage = step.storage_after
        self._pending.clear()
        self.on_send = None
        self._step("n1", server.restart)

    def wait(self, ms: float, until: Callable[[], Any] = lambda: None) -> Any:
        """Run for `ms`, or until `until` returns a true value. Return its last value."""
        end_us = self._now_us + round(ms * 1000)
        while not (result := until()):
            key = min(self._pending, key=lambda key: self._pending[key][0], default=None)
            if key is None or self._pending[key][0] > end_us:
                self._advance_to(end_us)
                break
            due_us, action = self._pending.pop(key)
            self._advance_to(due_us)
            action()
        return result

    def sent(self, kind: Any, since: int = 0, *, to: NodeId | None = None, node: NodeId = "n1") -> list[Any]:
        """Return a server's outputs of one class."""
        return [
            output.value
            for output in self.outputs[since:]
            if isinstance(output.value, kind) and output.node == node and to in (None, output.destination)
        ]

    def applied(self, since: int = 0, node: NodeId = "n1") -> dict[int, Applied]:
        """Return the reports of a server's state machine, by index."""
        return {report.index: report for report in self.sent(Applied, since, node=node)}

    def _advance_to(self, time_us: int) -> None:
        for server in self.servers.values():
            server.now_us += time_us - self._now_us
        self._now_us = time_us

    def _step(self, node: NodeId, handler: Callable[[], object]) -> None:
        assume(len(self.steps) < STEPS_MAX and len(self.outputs) + len(self._pending) < OUTPUTS_MAX)
        assume(time.process_time() < self.deadline_s)
        calls = trial().taken
        count = len(calls)
        try:
            handler()
        finally:  # a step that raises is listed too
            for _, step in calls[count:]:
                step.event = step.event._replace(time_us=self._now_us)  # the servers' own clocks differ
                self.steps.append(step)
        for position, effect in enumerate(self.steps[-1].counted_effects):
            self._apply(node, position, effect)

    def _apply(self, node: NodeId, position: int, effect: Effect) -> None:
        output = partial(Output, len(self.steps) - 1, position, node)
        match effect:
            case "set_timer", name, least_us, most_us:
                due_us = self._now_us + self._random.randint(least_us, most_us)
                self._pending[node, name] = (
                    due_us,
                    partial(self._step, node, partial(self.servers[node].fire, name)),
                )
            case "cancel_timer", name:
                self._pending.pop((node, name), None)
            case "fact", _, Applied() as report:
                self.outputs.append(output(None, report))
            case "send", destination, message if destination == node:
                self.post(node, node, message)
            case "send", destination, message:
                self.outputs.append(output(destination, message))
                if self.on_send:
                    self.on_send(node, destination, message)
