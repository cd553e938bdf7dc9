"""Given code for lab 15c: an autoscaler, a server with a request queue, a client and a load balancer."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Any

from labkit import Node, NodeId, message, unwritten
from labkit.testing import Trace

TOLERANCE = 0.1
STABILIZATION_WINDOW_MS = 300_000

ARRIVAL_MS = 12.5
"""The time between two requests: 80 per second."""
SERVICE_MS = 10
"""The time that a server needs for one request: 100 per second."""
TIMEOUT_MS = 200
MAX_ATTEMPTS = 3
RETRY_RATIO = 0.1
RETRY_ALLOWANCE = 10
RETRY_WINDOW_MS = 10_000

CONSECUTIVE_FAILURES = 5
BASE_EJECTION_MS = 1_000
MAX_EJECTION_PERCENT = 50


@message
class Metrics:
    """Each replica's requests per second, or None if it did not report."""

    loads: tuple[int | None, ...]


@message
class Scale:
    """The autoscaler's new replica count."""

    replicas: int


class Autoscaler(Node):
    """Turns each round of metrics into a replica count."""

    desired_replicas = unwritten("15.7")

    def on_start(self) -> None:
        self.target_load, self.min_replicas, self.max_replicas = self.storage.get("settings", (100, 1, 20))
        self.replicas = 0
        self.history: list[Any] = []

    def on_message(self, source: NodeId, message: Any) -> None:
        self.replicas = self.desired_replicas(message.loads)
        self.send(source, Scale(self.replicas))


class NaiveAutoscaler(Autoscaler):
    """Follows every change in load at once."""

    def desired_replicas(self, loads: tuple[int | None, ...]) -> int:
        total = sum(load or 0 for load in loads)
        return max(1, math.ceil(total / self.target_load))


@message
class Request:
    """One attempt at a request. The first attempt is number 1."""

    number: int
    attempt: int = 1


@message
class Response:
    """A server's reply to one attempt."""

    number: int
    attempt: int = 1
    ok: bool = True


class QueueingServer(Node):
    """Serves requests in order of arrival, one per SERVICE_MS."""

    def on_start(self) -> None:
        self._queue: list[tuple[NodeId, Request]] = []

    def on_message(self, source: NodeId, message: Any) -> None:
        self._queue.append((source, message))
        if len(self._queue) == 1:
            self.set_timer("served", SERVICE_MS)

    def on_timer(self, name: Any) -> None:
        source, request = self._queue.pop(0)
        self.send(source, Response(request.number, request.attempt))
        if self._queue:
            self.set_timer("served", SERVICE_MS)


class RetryingClient(Node):
    """Sends new requests at a fixed rate, and retries those that time out."""

    def on_start(self) -> None:
        self._next_number = 1
        self.init_budget()
        self.set_timer("arrival", ARRIVAL_MS)

    def on_timer(self, name: Any) -> None:
        if name == "arrival":
            self.set_timer("arrival", ARRIVAL_MS)
            self.on_request()
            self.send_attempt(Request(self._next_number))
            self._next_number += 1
        else:
            _, number, attempt = name
            if attempt < MAX_ATTEMPTS and self.may_retry():
                self.send_attempt(Request(number, attempt + 1))

    def send_attempt(self, request: Request) -> None:
        self.send("server", request)
        self.set_timer(("timeout", request.number, request.attempt), TIMEOUT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        self.cancel_timer(("timeout", message.number, message.attempt))

    def init_budget(self) -> None:
        """This client has no budget."""

    def on_request(self) -> None:
        """Called before the first attempt of each request."""

    def may_retry(self) -> bool:
        return True


class BudgetedClient(RetryingClient):
    """A client that retries only within its budget."""

    init_budget = unwritten("15.8")
    on_request = unwritten("15.8")
    may_retry = unwritten("15.8")


@dataclass
class Breaker:
    """The state of one replica's circuit breaker."""

    failures: int = 0
    ejections: int = 0
    ejected_until_ms: float | None = None  # None while it is in service
    trial_in_flight: bool = False


class RoundRobinBalancer(Node):
    """Forwards a steady stream of requests to its peers in turn, whatever their health."""

    def on_start(self) -> None:
        self.replicas = self.peers
        self.breakers = {replica: Breaker() for replica in self.replicas}
        self.request_count = 0
        self._in_flight: dict[int, NodeId] = {}
        self.set_timer("arrival", ARRIVAL_MS)

    def on_timer(self, name: Any) -> None:
        if name == "arrival":
            self.set_timer("arrival", ARRIVAL_MS)
            self.request_count += 1
            self._in_flight[self.request_count] = replica = self.pick_replica()
            self.send(replica, Request(self.request_count))
            self.set_timer(("timeout", self.request_count), TIMEOUT_MS)
        else:
            self.on_response(self._in_flight.pop(name[1]), False)

    def on_message(self, source: NodeId, message: Any) -> None:
        if message.number in self._in_flight:
            self.cancel_timer(("timeout", message.number))
            self.on_response(self._in_flight.pop(message.number), message.ok)

    def pick_replica(self) -> NodeId:
        return self.replicas[self.request_count % len(self.replicas)]

    def on_response(self, replica: NodeId, ok: bool) -> None:
        """Called once for each request. A timeout counts as a failure."""


class EjectingBalancer(RoundRobinBalancer):
    """A load balancer with outlier detection."""

    pick_replica = unwritten("15.9")
    on_response = unwritten("15.9")


def request_outcomes(trace: Trace) -> list[tuple[float, bool]]:
    """Return, for each request, when it was first sent and whether an attempt was answered in time."""
    sent_ms: dict[tuple[int, int], float] = {}
    succeeded = set()
    for event in trace.of_kind("send", "deliver"):
        time_ms, key = (event.time_us or 0) / 1000, (event.data.number, event.data.attempt)
        if event.kind == "send":
            sent_ms.setdefault(key, time_ms)
        elif isinstance(event.data, Response) and time_ms - sent_ms[key] < TIMEOUT_MS:
            succeeded.add(event.data.number)
    return [(time_ms, number in succeeded) for (number, attempt), time_ms in sent_ms.items() if attempt == 1]
