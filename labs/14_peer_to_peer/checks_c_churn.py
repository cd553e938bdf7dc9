"""Kademlia networks for the checks and charts of lab 14c: a static one, and one with churn.

The kit's simulator starts every node at time 0, so networks whose membership changes have their own
small event loop here. It runs the same handlers.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable
from heapq import heappop, heappush
from itertools import count
from random import Random
from typing import Any

from checks import raise_errors
from given import ID_BITS, RING_SIZE, identifier_of
from given_c_kademlia import K, by_distance

from labkit import CheckViolation, NodeId, Operation, Requirement
from labkit.testing import Handle, NodeHarness, Program

SECOND = 1_000_000
"""Times in this file are in microseconds."""
EVENTS_MAX = 300_000
SMALL = tuple(f"n{number}" for number in range(32))


def contacts_of(node: NodeHarness) -> list[NodeId]:
    return [contact for bucket in node.observe()["buckets"] for contact in bucket]


class StaticNetwork:
    """Nodes with random identifiers. Each bucket holds a random sample of the nodes in its range."""

    def __init__(self, draw: Random, size: int, k: int = K) -> None:
        self.identifiers = sorted(draw.sample(range(RING_SIZE), size))
        self.nodes = [f"n{identifier}" for identifier in self.identifiers]
        self.k, self._draw = k, draw
        self._contacts: dict[NodeId, tuple[NodeId, ...]] = {}

    def contacts(self, node: NodeId) -> tuple[NodeId, ...]:
        if node not in self._contacts:
            found: list[NodeId] = []
            for bit in range(ID_BITS):
                low = (identifier_of(node) >> bit ^ 1) << bit
                first, end = (bisect_left(self.identifiers, bound) for bound in (low, low + 2**bit))
                found += self._draw.sample(self.nodes[first:end], min(self.k, end - first))
            self._contacts[node] = tuple(found)
        return self._contacts[node]

    def closest(self, target: int, among: Iterable[NodeId] | None = None) -> tuple[NodeId, ...]:
        return tuple(by_distance(self.nodes if among is None else among, target)[: self.k])


class Churn:
    """A network of constant size: whenever a node fails, a new one with a new identifier joins.

    Lifetimes are exponentially distributed. Each value starts on the k nodes closest to its key.
    """

    def __init__(
        self, program: Program, role: str, draw: Random, *, size: int, keys: int, k: int, lifetime_s: float
    ) -> None:
        self._program, self._role, self._draw, self._lifetime_s = program, role, draw, lifetime_s
        self._network = network = StaticNetwork(draw, size, k)
        taken = set(network.identifiers)
        self._unused = [f"n{number}" for number in draw.sample(range(RING_SIZE), 1000) if number not in taken]
        self.values = {key: f"value {key}" for key in draw.sample(range(RING_SIZE), keys)}
        self.joins = self.events = self._now = 0
        self._names: tuple[NodeId, ...] = ()
        self._handles: dict[NodeId, Handle] = {}
        self._fails_at: dict[NodeId, int] = {}
        self._timers: dict[tuple[NodeId, Any], int] = {}
        self._heap: list[tuple[int, int, str, NodeId, Any]] = []
        self._serial = count()
        self._results: dict[int, Any] = {}

    def success_rate(self, duration_s: int) -> float:
        """Run the network, and return the fraction of gets in the second half that found their value."""
        network = self._network
        expected_joins = len(network.nodes) * (duration_s + 5) / self._lifetime_s
        needed = int(1.5 * expected_joins) + 30
        if needed > len(self._unused):  # otherwise, the churn would stop before the end of a long run
            taken = {*network.nodes, *self._unused}
            names = (f"n{number}" for number in self._draw.sample(range(RING_SIZE), RING_SIZE))
            self._unused += [name for name in names if name not in taken]
        del self._unused[needed:]
        self._names = (*network.nodes, *self._unused)
        try:
            for node in network.nodes:
                held = tuple(pair for pair in self.values.items() if node in network.closest(pair[0]))
                self._start(node, contacts=network.contacts(node), values=held)
            keys, wanted = list(self.values), {}
            for second in range(duration_s // 2, duration_s):
                self._run(second * SECOND)
                key = keys[second % len(keys)]
                wanted[self._invoke(self._staying_node(), "get", key)] = self.values[key]
            self._run((duration_s + 3) * SECOND)
        finally:
            for handle in self._handles.values():
                handle.close()
        return sum(self._results.get(number) == value for number, value in wanted.items()) / len(wanted)

    def _staying_node(self) -> NodeId:
        """Pick a node that will be up for long enough to finish a lookup."""
        staying = [node for node, time in self._fails_at.items() if time > self._now + 3 * SECOND]
        return self._draw.choice(staying or list(self._fails_at))

    def _schedule(self, delay: int, kind: str, node: NodeId, data: Any = None) -> int:
        serial = next(self._serial)
        heappush(self._heap, (self._now + delay, serial, kind, node, data))
        return serial

    def _start(self, node: NodeId, **storage: Any) -> None:
        lifetime = round(self._draw.expovariate(1 / self._lifetime_s) * 1000) * 1000
        self._fails_at[node] = self._now + lifetime
        self._schedule(lifetime, "fail", node)
        handle = self._handles[node] = self._program.handle(self._role, node, (), self._names, "churn")
        self._apply(node, handle.start({"k": self._network.k, **storage}, 1, self._now))

    def _invoke(self, node: NodeId, f: str, key: int) -> int:
        operation = Operation(next(self._serial), node, node, f, key, None)
        self._apply(node, self._handles[node].invoke(operation, self._now))
        return operation.id

    def _replace(self, node: NodeId) -> None:
        if not self._unused:
            return
        self._handles.pop(node).close()
        del self._fails_at[node]
        newcomer, self.joins = self._unused.pop(), self.joins + 1
        self._start(newcomer, contacts=(self._staying_node(),))
        self._invoke(newcomer, "find_node", identifier_of(newcomer))

    def _run(self, until: int) -> None:
        while self._heap and self._heap[0][0] <= until:
            self._now, serial, kind, node, data = heappop(self._heap)
            if (handle := self._handles.get(node)) is None:
                continue
            if kind == "deliver":
                self._apply(node, handle.deliver(data[0], data[1], self._now))
            elif kind == "fail":
                self._replace(node)
            elif self._timers.get((node, data)) == serial:
                del self._timers[node, data]
                self._apply(node, handle.fire(data, self._now))
        self._now = until

    def _apply(self, node: NodeId, effects: list[tuple[Any, ...]]) -> None:
        raise_errors(node, effects)
        self.events += 1
        if self.events > EVENTS_MAX:
            raise CheckViolation(
                f"the network is still busy after {EVENTS_MAX:,} events: probably a message storm",
                rule=Requirement("the nodes do not cause a message storm"),
            )
        for effect in effects:
            match effect:
                case ("send", peer, message):
                    self._schedule(10_000 + self._draw.getrandbits(15), "deliver", peer, (node, message))
                case ("set_timer", name, least, most):
                    delay = least if least == most else self._draw.randint(least, most)
                    self._timers[node, name] = self._schedule(delay, "timer", node, name)
                case ("cancel_timer", name):
                    self._timers.pop((node, name), None)
                case ("ok", number, result):
                    self._results[number] = result
