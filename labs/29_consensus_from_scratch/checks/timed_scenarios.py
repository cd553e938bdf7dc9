"""Runs with a clock. Each injects faults, ends them, and then requires termination.

A scenario may wait for a number of events, but never for a particular message.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import inf
from random import Random
from typing import Any

from checks.stalls import describe_stall
from labkit import Driver, NodeId, Simulation, expect

NAMES = ("Ana", "Ben", "Cem", "Dai", "Eva", "Finn", "Gus", "Hana", "Ivo", "Jo")
ERA_EVENTS_MAX = 3_000
"""An era's length is counted in events, so a design that backs off is cut off for longer."""
ERA_MS_MAX = 3_600_000
CLIENT_PAUSES_AFTER_MS = 1_000


class ConsensusDriver(Driver):
    """A driver that names each client by its server, and gives it one value."""

    def __init__(self, run: Simulation, monitor: Any = None) -> None:
        super().__init__(run, monitor)
        self.rng = Random(f"{run.seed}/faults")
        self.shuffled = self.rng.sample(self.servers, len(self.servers))
        self.majority_size = len(self.servers) // 2 + 1
        self._values = dict(zip(self.servers, self.rng.sample(NAMES, len(self.servers)), strict=True))
        self._proposing: list[NodeId] = []

    def propose(self, *servers: NodeId) -> None:
        """Let the clients of these servers propose, unless they already have."""
        for server in servers:
            if server not in self._proposing:
                self._proposing.append(server)
                self.invoke(client_of(server), "propose", None, self._values[server])

    def expect_decisions(self, servers: Sequence[NodeId], when: str) -> None:
        """Require a decision for the waiting clients of these servers, and then for the others in turn."""
        if waiting := [client_of(server) for server in servers if server in self._proposing]:
            self.finish(*waiting, when=when)
        for server in servers:
            self.propose(server)
            self.finish(client_of(server), when=when)

    def expect_answered(self, clients: Sequence[NodeId]) -> None:
        """Fail if one of these clients is still waiting, now that its time has run out."""
        for client in clients:
            if self.in_flight(client):
                self._fail_stuck(client, self.progress_ms, "after the faults had ended")

    def cut_off(self, servers: Sequence[NodeId]) -> None:
        """Partition these servers and their clients from all others."""
        if servers:
            self.partition([*servers, *map(client_of, servers)])

    def some_servers(self, at_least: int = 1) -> list[NodeId]:
        return self.rng.sample(self.servers, self.rng.randint(at_least, len(self.servers)))

    def messages_sent_by(self, server: NodeId) -> int:
        return sum(kind == "send" and node == server for _, kind, node, *_ in self.run.trace.rows)

    def _fail_stuck(self, client: NodeId, limit_ms: float, when: str) -> None:
        operation = self.operations(client)[-1]
        headline = f"{client}: propose({operation.value!r}) did not complete within {limit_ms:,.0f} ms {when}"
        lines = describe_stall(self.run, server_of(client), since_ms=self.run.now_ms - limit_ms)
        expect(False, "\n  ".join([headline, *lines]), about=[operation])


def client_of(server: NodeId) -> NodeId:
    return f"c{server[1:]}"


def server_of(client: NodeId) -> NodeId:
    return f"n{client[1:]}"


def without(servers: Sequence[NodeId], state: str) -> str:
    """Describe the servers that are still unavailable, for a failure message."""
    return f", with {' and '.join(sorted(servers))} {state}"


# -- Without faults -------------------------------------------------------------------------------


def one_client_at_a_time(driver: ConsensusDriver) -> None:
    driver.expect_decisions(driver.shuffled, "without any fault")


def competing_clients(driver: ConsensusDriver) -> None:
    for server in driver.some_servers(at_least=2):
        driver.propose(server)
        driver.wait(driver.rng.choice((0, 0, driver.rng.uniform(0, 30))))
    driver.expect_decisions(driver.shuffled, "without any fault")


# -- With faults ----------------------------------------------------------------------------------


def eras(driver: ConsensusDriver, *, has_crashes: bool) -> None:
    """After a few *eras* with different faults, a bare majority must decide, and then the other servers.

    In each era, one client waits while its server reaches only itself, half of the servers, a bare majority,
    or all.
    """
    rng, servers = driver.rng, driver.servers
    server = rng.choice(servers)
    is_isolated = False
    for number in range(rng.choice((1, 2, 2, 2, 3, 3))):
        if number > 0 and rng.random() < (0.2 if is_isolated else 0.6):
            server = rng.choice(servers)
        is_isolated = rng.random() < (0.65 if number == 0 else 0.15)
        reachable = 1 if is_isolated else rng.choice((driver.majority_size,) * 3 + (len(servers),))
        start_faults(driver, server, reachable, has_crashes=has_crashes)
        run_era(driver, server, is_long=rng.random() < (0.85 if is_isolated else 0.25))
        driver.repair()
        if has_crashes and rng.random() < 0.5:
            driver.reboot(*driver.some_servers())

    order = list(driver.shuffled)
    if rng.random() < 0.6:  # the server that has done least asks first, and the last era's server stays away
        order.sort(key=lambda one: (one == server, driver.messages_sent_by(one)))
    majority, minority = order[: driver.majority_size], order[driver.majority_size :]
    if has_crashes:
        driver.crash(*minority)
    else:
        driver.cut_off(minority)
    state = "down" if has_crashes else "cut off"
    driver.expect_decisions(majority, f"after the faults had ended{without(minority, state)}")
    driver.repair()
    driver.expect_decisions(minority, "after all servers had returned")


def start_faults(driver: ConsensusDriver, server: NodeId, reachable: int, *, has_crashes: bool) -> None:
    """Let `server` reach only this many servers, including itself, and perhaps add other faults."""
    rng, run = driver.rng, driver.run
    others = [one for one in driver.servers if one != server]
    if len(driver.servers) % 2 == 0 and rng.random() < 0.3:  # two halves, neither of which is a majority
        half = rng.sample(others, len(driver.servers) // 2)
        driver.cut_off(half)
        driver.propose(half[0])
    else:
        for other in rng.sample(others, len(driver.servers) - reachable):
            driver.cut_off([other])
    match rng.choice(("none", "none", "none", "losses", "lost decision", "one-way links", "competitors")):
        case "losses":
            run.set_link(loss=rng.choice((0.2, 0.4, 0.7)), duplication=0.2, tail=0.1)
        case "lost decision":
            run.cut(server, client_of(server))
        case "one-way links":
            for other in rng.sample(others, rng.randint(1, len(others))):
                run.cut(other, server)
        case "competitors":
            driver.propose(*driver.some_servers())
    if has_crashes and rng.random() < 0.3:
        run.crash_within(rng.choice(driver.servers), rng.randint(1, 3))


def run_era(driver: ConsensusDriver, server: NodeId, *, is_long: bool) -> None:
    """Let the server's client propose. Run until it has the decision, or for a random number of events.

    A short era ends after a few messages between servers, so that it interrupts an attempt to decide.
    """
    rng, run, client = driver.rng, driver.run, client_of(server)
    driver.propose(server)
    end = run.events + ERA_EVENTS_MAX ** (rng.uniform(0.5, 1) if is_long else 0.5)
    messages_max = inf if is_long else (5 * len(driver.servers)) ** rng.random() - 1
    exchanged = driver.watch(driver.servers, driver.servers, where=lambda source, to, _: source != to)

    def has_ended() -> bool:
        return run.events >= end or len(exchanged.messages) > messages_max or not driver.pending(client)

    if is_long and rng.random() < 0.3:  # the client's timer is late, so its retries do not use up the events
        driver.until(has_ended, CLIENT_PAUSES_AFTER_MS)
        run.pause(client)
    driver.until(has_ended, ERA_MS_MAX)
    run.resume(client)
    exchanged.lift()
