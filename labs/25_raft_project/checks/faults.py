"""Random faults that follow the protocol: each round disturbs the cluster, and waits for it to react.

Each run uses a random subset of the faults (swarm testing), and ends by requiring progress.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from given import AppendEntries, ClientReply, ClientRequest, RequestVote, RequestVoteReply

from checks.driver import Driver
from checks.election_invariants import FROM_LEADER, TO_LEADER
from labkit import NodeId

SELECTIONS: tuple[Any, ...] = (FROM_LEADER, TO_LEADER, RequestVote, RequestVoteReply, ClientReply, object)


class Faults:
    """Injects the faults of one run. With `restarts`, they include crashes."""

    def __init__(self, driver: Driver, *, restarts: bool) -> None:
        self.driver, self.run, self.random = driver, driver.run, driver.random
        self._rules: list[tuple[int, Any]] = []
        self._round = 0
        self.run.is_directed = False
        network = [self.cut_off_leader, self.partition, self.cut_one_way, self.delay, self.pause, self.hurry]
        crashes = [self.crash_leader, self.crash_some, self.crash_after_send, self.crash_in_handler]
        self.kinds: list[Callable[[], None]] = [self.cut_off_leader, *self.random.some(network)]
        if restarts:
            self.kinds += self.random.some(crashes) * 2
        self.run.set_link(
            loss=self.random.choice((0, 0.05, 0.2)),
            duplication=self.random.choice((0, 0.1)),
            tail=self.random.choice((0, 0.05, 0.2)),
            tail_ms=self.random.choice((60, 600)),
        )

    def play(self, rounds: int, load: Callable[[], None]) -> None:
        """Run `rounds` rounds. `load` queues client operations."""
        driver, leaders = self.driver, self.driver.monitor.leaders
        for self._round in range(rounds):
            self._keep_duplicates()
            load()
            driver.wait(self.random.between(0, 25))
            known = len(leaders)
            self.random.choice(self.kinds)()
            load()
            driver.until(lambda: len(leaders) > known, self.random.choice((60, 600, 600)))  # noqa: B023
            driver.wait(self.random.choice((0, 10, 60)))
            self._repair_some()

    def end(self) -> None:
        """Repair everything, and deliver the messages that are still held back."""
        self.run.set_link(loss=0, duplication=0, tail=0)
        self.run.heal()
        for id in self.driver.servers:
            self._revive(id)
        for _, rule in self._rules:
            rule.release()

    def _repair_some(self) -> None:
        if self.random.chance(0.6):
            self.run.heal()
        for id in self.driver.servers:
            if self.random.chance(0.75):
                self._revive(id)
        for last_round, rule in self._rules:
            rule.lift()
            if last_round == self._round:
                rule.release()

    def _revive(self, id: NodeId) -> None:
        self.run.crash_within(id, None)
        self.run.resume(id)
        self.run.restart(id)
        self.driver.set_clock_rate(id, 1)

    def keep(self, rule: Any) -> None:
        """Apply a rule in this round, and deliver what it holds at the end of this round or a later one."""
        self._rules.append((self._round + self.random.below(4), rule))

    def _keep_duplicates(self) -> None:
        self.keep(self.run.hold(lambda *_: self.random.chance(0.08), "random messages", copy=True))

    def leader(self) -> NodeId:
        leaders = self.driver.monitor.leaders
        return str(leaders[max(leaders)]) if leaders else self.anyone()

    def anyone(self) -> NodeId:
        return self.random.choice(self.driver.servers)

    def cut_off_leader(self) -> None:
        leader = self.leader()
        others, kept = self.driver.others(leader), self.random.below(max(1, len(self.driver.servers) // 2))
        self.driver.connect([leader, *others[:kept]], others[kept:] or [leader])

    def partition(self) -> None:
        """Keep only a random bare majority connected."""
        self.driver.connect(self.driver.others()[: self.driver.monitor.majority])

    def cut_one_way(self) -> None:
        leader, outwards = self.leader(), self.random.chance(0.5)
        for other in self.driver.others(leader)[self.random.below(2) :]:
            self.run.cut(*((leader, other) if outwards else (other, leader)))

    def delay(self) -> None:
        receiver = self.random.choice((None, self.leader(), self.anyone()))
        kinds = self.random.choice(SELECTIONS)
        self.keep(self.driver.hold(to=receiver or (self.anyone() if kinds is object else None), kinds=kinds))

    def pause(self) -> None:
        self.run.pause(self.leader())

    def hurry(self) -> None:
        """Make two servers time out early, which causes competing elections."""
        for id in self.driver.others(self.leader())[:2]:
            self.driver.set_clock_rate(id, 4)
        self.run.pause(self.leader())

    def crash_leader(self) -> None:
        self.run.crash(self.leader())

    def crash_some(self) -> None:
        self.driver.reboot(*self.random.some(self.driver.servers))

    def crash_after_send(self) -> None:
        kinds: Any = self.random.choice(
            (TO_LEADER, RequestVote, RequestVoteReply, AppendEntries, ClientReply)
        )
        for _ in range(self.driver.monitor.majority):
            self.keep(self.run.crash_after_sending(None, lambda _s, _d, message: isinstance(message, kinds)))
        if kinds in (RequestVote, RequestVoteReply):
            self.cut_off_leader()

    def crash_in_handler(self) -> None:
        self.keep(self.run.crash_between_saves(None, self.random.choice((1, 1, 2, 3))))
        self.run.crash_within(self.anyone(), self.random.below(5))


def random_faults(driver: Driver, rounds: int, *, restarts: bool, operations: Sequence[str] = ()) -> None:
    """Run `rounds` rounds of random faults while clients invoke `operations`, then require recovery."""
    clients = [id for id in driver.run.system.client_ids if id[0] == "c"]
    pinned = [id for id in driver.run.system.client_ids if id[0] != "c"]

    def load() -> None:
        for client in clients:
            for _ in range(2 - driver.pending(client)):
                driver.invoke(client, driver.random.choice(operations), driver.random.choice("xxy"))
        for client in pinned:  # these reach a leader even after it has been deposed
            for _ in range(
                0 if driver.pending(client) else driver.random.below(4 if client[0] == "o" else 2)
            ):
                f, key = (driver.random.choice(operations), "x") if client[0] == "p" else ("put", "unread")
                driver.invoke(client, f"{f}@{faults.leader()}", key)

    if clients:
        driver.call()
    faults = Faults(driver, restarts=restarts)
    late = driver.hold(kinds=ClientRequest, copy=True)
    faults.keep(late)
    faults.play(rounds, load)
    faults.end()
    if clients:
        driver.require_progress(when="after the last fault")
    else:
        driver.require_leader(after="the last fault")
