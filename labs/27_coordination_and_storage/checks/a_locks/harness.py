"""The test harness of lab 27a: a check decides whose request ZooKeeper gets next, and what is lost."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from given_a_api import ZOOKEEPER, SessionExpired, WatchEvent, ZkPacket

from labkit import Operation, Requirement, expect, node_harness
from labkit.testing import Program

RECIPES = "Hunt et al., ZooKeeper (2010), sections 2.2 to 2.4"
DELIVERED, REQUEST_LOST, REPLY_LOST = "delivered", "request lost", "reply lost"
RANDOM_FATES = (DELIVERED, DELIVERED, DELIVERED, REQUEST_LOST, REPLY_LOST)
LOSSES = (
    (REPLY_LOST,),
    (REQUEST_LOST,),
    (REPLY_LOST, REQUEST_LOST),
    (REQUEST_LOST, REPLY_LOST),
    (REQUEST_LOST, DELIVERED, REPLY_LOST),
    (REQUEST_LOST,) * 12,
)
REQUESTS_MAX = 100
POSITIONS_MAX = 20
"""A fault is tried before each of this many requests. A recipe that polls never runs out of requests."""
TERMINATES = Requirement("a call that nothing interferes with finishes after a few requests")


class Schedule:
    """ZooKeeper and its clients. A subclass checks each result in `returned`."""

    def __init__(self, program: Program, role: str, ids: tuple[str, ...]) -> None:
        self.server = node_harness(program, "ZooKeeper", ZOOKEEPER, clients=ids)
        self.clients = {
            id: node_harness(program, role, id, peers=(ZOOKEEPER,), clients=[c for c in ids if c != id])
            for id in ids
        }
        self.calls: dict[str, Operation] = {}
        self.in_flight: dict[str, ZkPacket] = {}
        self.sessions: dict[str, str] = {}
        self.crashed_sessions: list[str] = []
        self.notified: set[tuple[str, str]] = set()  # (receiver of an event, whose request caused it)
        self.fates: dict[str, list[str]] = {id: [] for id in ids}  # of each client's next requests
        self.faults: list[str] = []

    def require(
        self, condition: object, what: str, rule: Requirement | None = None, look_at: str = ""
    ) -> None:
        """Like `expect`, but also name the latest faults."""
        if not condition:
            faults = "; ".join(list(dict.fromkeys(self.faults))[-3:])
            expect(False, f"{what} (earlier: {faults})" if faults else what, look_at, rule=rule)

    def returned(self, id: str, call: Operation, result: Any) -> None:
        raise NotImplementedError

    def start(self, id: str, recipe: str, path: str) -> None:
        known = len(self.clients[id].sent)
        self.calls[id] = self.clients[id].invoke(recipe, path)
        self._collect(id, [packet for _, packet in self.clients[id].sent[known:]])

    def step(self, id: str, fate: str = DELIVERED) -> None:
        """Deliver or lose the client's request, if it has one in flight."""
        if id not in self.in_flight:
            return
        packet, client = self.in_flight.pop(id), self.clients[id]
        sent = [] if fate == REQUEST_LOST else self.server.deliver(id, packet)
        self.sessions[id] = packet.session
        if fate == DELIVERED:
            self._collect(id, client.deliver(ZOOKEEPER, sent[-1]))
        else:
            lost = "the reply to " if fate == REPLY_LOST else ""
            self.faults.append(f"{lost}{id}'s {type(packet.body).__name__} was lost")
            self._collect(id, client.fire("connection loss"))
        self._notify(sent, id)

    def steps(self, id: str, fates: Iterable[str]) -> None:
        for fate in fates:
            self.step(id, fate)

    def run(self, *ids: str) -> None:
        """Let these clients take turns until each has returned or waits for an event."""
        for _ in range(REQUESTS_MAX):
            if not (busy := [id for id in ids if id in self.in_flight]):
                return
            for id in busy:
                self.step(id, self.fates[id].pop(0) if self.fates[id] else DELIVERED)
        what = f"{busy[0]} is still sending requests after {REQUESTS_MAX}: it loops or polls"
        self.require(False, what, self.looping_rule(busy[0]))

    def looping_rule(self, id: str) -> Requirement | None:
        """Return the rule that the client breaks by sending requests forever, or None for the check's own."""
        return None if self.faults else TERMINATES

    def abandon(self, id: str) -> None:
        """Forget the client's current call, because its session has ended."""
        self.calls.pop(id, None)
        self.in_flight.pop(id, None)

    def expire(self, id: str) -> None:
        if session := self.sessions.pop(id, None):
            self.faults.append(f"{id}'s session expired")
            self.abandon(id)
            self._time_out(session)
            self.clients[id].deliver(ZOOKEEPER, SessionExpired(session))

    def restart(self, id: str) -> None:
        """Crash and restart a client. Its old session lives until `expire_crashed`."""
        self.faults.append(f"{id} restarted")
        self.abandon(id)
        if session := self.sessions.pop(id, None):
            self.crashed_sessions.append(session)
        self.clients[id].restart()

    def expire_crashed(self) -> None:
        while self.crashed_sessions:
            self.expire_last_crashed()

    def expire_last_crashed(self) -> None:
        self._time_out(self.crashed_sessions.pop())

    def _time_out(self, session: str) -> None:
        if f"expire {session}" in self.server.timers:
            self._notify(self.server.fire(f"expire {session}"))

    def _notify(self, sent: list[Any], cause: str = ZOOKEEPER) -> None:
        owners = {session: id for id, session in self.sessions.items()}
        for event in sent:
            if isinstance(event, WatchEvent) and (id := owners.get(event.session)):
                self.notified.add((id, cause))
                self._collect(id, self.clients[id].deliver(ZOOKEEPER, event))

    def _collect(self, id: str, sent: list[Any]) -> None:
        if sent:
            self.in_flight[id] = sent[-1]
        if id in self.calls and (outcome := self.clients[id].outcome(self.calls[id])):
            self.returned(id, self.calls.pop(id), outcome[1])
