"""The building blocks of the migration scenarios: probes, lost replies, and a shard that moves to and fro."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from given import CONTROLLER, SHARDS, GroupId, group_of

from checks.driver import ADMIN, PROGRESS, Driver
from checks.guarantees import Guarantees
from labkit import NodeId, Requirement, expect
from labkit.testing import Rule

OLD, NEW = "g1", "g2"
"""The old and the new owner in a `Handover`."""
CLIENTS = "c1 c2 c3 c4 c5 c6"
"""In a `Handover`, c1 loses a reply, c2 runs ordinary operations, and the others send probes."""
COMMIT_MS = 40
"""Enough time for a request to be committed and answered."""
SNAPSHOT_WAIT_MS = 550


def write_at_owner(driver: Driver, key: str, client: NodeId = "c1", when: str = "") -> None:
    """Require an append from a client that knows the latest configuration.

    Without the query, an old owner that has yet to learn of the change could execute it.
    """
    driver.call("query", client=client, when=when)
    driver.call("append", key, client=client, when=when)


def read_at_owners(driver: Driver, client: NodeId = "c1", when: str = "") -> None:
    driver.call("query", client=client, when=when)
    driver.read_back(client, when)


def write_every_shard(driver: Driver, when: str = "") -> None:
    driver.call("query", when=when)
    for shard in range(SHARDS):
        driver.invoke("c1", "append", f"x{shard}")
    driver.finish("c1", when=when)


def require_arrival(driver: Driver, when: str = "") -> None:
    """Require that every shard is in its owner's store within the settling time."""
    driver.finish(ADMIN, when=when)
    start_ms = driver.run.now_ms
    driver.until(lambda: _missing_shard(driver) is None, driver.settling_ms)
    expect_arrived(driver, f"{driver.settling_ms:,} ms {when or 'after the last change'}", start_ms)


def expect_arrived(driver: Driver, when: str, start_ms: float | None = None) -> None:
    """Require that the shards have arrived, after a wait since `start_ms`, by default in `settle`."""
    start_ms = driver.settlings[-1].start_ms if start_ms is None else start_ms
    driver.is_overdue(lambda: _missing_shard(driver) is None, Guarantees.settlement, start_ms)
    if (shard := _missing_shard(driver)) is not None:
        owner = driver.config.shards[shard]
        holders = [group for group in driver.groups if shard in driver.monitor.holdings[group]]
        expect(
            False,
            f"property 26.3.4 (shards really move): {when}, shard {shard} is not in the store of {owner}, "
            f"its owner in configuration {driver.config.number}. "
            f"It is stored at {' and '.join(holders) or 'no group'}",
            "what the groups are waiting for, who sends it again, and when the old owner deletes its copy",
            rule=Requirement("progress: in a healthy system, every shard reaches its owner"),
            about=[driver.leader(group) for group in (str(owner), *holders)],
        )


def _missing_shard(driver: Driver) -> int | None:
    holdings = driver.monitor.holdings
    for shard, owner in enumerate(driver.config.shards):
        if owner is not None and shard not in holdings[owner]:
            return shard
    return None


def lose_reply(driver: Driver, client: NodeId, f: str, key: str) -> None:
    """Require that a healthy system executes a write, lose its reply, and pause the client until `retry`."""
    lost, start_ms = driver.drop_replies(client), driver.run.now_ms
    driver.invoke(client, f, key)

    def is_answered() -> bool:
        return bool(lost.messages) or not driver.pending(client)  # a repair lifts the rule

    expect(
        driver.until(is_answered, driver.settling_ms) or not driver.is_stuck(is_answered, [client], start_ms),
        f"progress: {f}({key!r}) got no reply within {driver.settling_ms:,} ms in a healthy system",
        "whether the owner is stuck in an earlier migration",
        rule=PROGRESS,
        about=driver.operations(client)[-1:],
    )
    driver.run.pause(client)
    lost.lift()


def retry(driver: Driver, client: NodeId) -> None:
    """Resume a client, and lose the replies that arrived while it was paused."""
    lost = driver.drop(driver.groups, client)
    driver.run.resume(client)
    lost.lift()


def probe(driver: Driver, key: str, *servers: NodeId) -> None:
    """Send an append and then a get straight to each server, as far as the clients from c3 on are idle.

    This requires no answer. It exposes a server that serves a shard too early or for too long.
    """
    for f in "append", "get":
        idle = [client for client in driver.clients[2:] if not driver.pending(client)]
        for client, server in zip(idle, servers, strict=False):
            driver.invoke(client, f"{f}@{server}", key)
        driver.wait(COMMIT_MS)


@contextmanager
def cut_off(driver: Driver, group: GroupId, *, may_send: bool = False) -> Iterator[None]:
    """Lose the messages between a group and all others. With `may_send`, lose only those to the group."""
    others = [other for other in (CONTROLLER, *driver.groups) if other != group]
    rules = [driver.drop(others, group), *([] if may_send else [driver.drop(group, others)])]
    yield
    for rule in rules:
        rule.lift()


@contextmanager
def no_transfers(driver: Driver) -> Iterator[None]:
    """Lose the messages between shard groups. They can still learn of configurations."""
    rule = driver.drop(driver.groups, driver.groups)
    yield
    rule.lift()


class Archive:
    """Keeps a copy of each distinct message between groups, to deliver them all again at any time."""

    QUOTA = 12
    CONTROLLER_QUOTA = 2
    """Messages per link, class and configuration. Without a limit, numbered polls would flood a replay."""

    def __init__(self, driver: Driver) -> None:
        self.driver = driver
        self._servers = frozenset(driver.servers)
        self._kept: set[Any] = set()
        self._counts = Counter[Any]()
        self._rule = self._record()

    def replay(self) -> None:
        recorded, self._rule = self._rule, self._record()
        recorded.release()
        self.driver.wait(0)

    def _record(self) -> Rule:
        copied: set[Any] = set()

        def selects(source: NodeId, destination: NodeId, message: Any) -> bool:
            ends, copy = (group_of(source), group_of(destination)), (source, destination, message)
            if ends[0] == ends[1] or not self._servers.issuperset(copy[:2]):
                return False
            copied.update(rule.messages[len(copied) :])  # it copies nothing that another rule drops
            if copy in copied:
                return False
            if copy not in self._kept:
                kind = source, destination, type(message).__name__, self.driver.config.number
                if self._counts[kind] >= (self.CONTROLLER_QUOTA if CONTROLLER in ends else self.QUOTA):
                    return False
                self._counts[kind] += 1
                self._kept.add(copy)
            return True

        rule = self.driver.run.hold(selects, "messages between groups", copy=True)
        return rule


class Handover:
    """Moves a shard from OLD to NEW and back, any number of times, so that a sweep can disturb each move.

    The change is a Move, or with `by_leave` a Leave of OLD. `on_complete` adds a requirement for each move,
    and gets the words that describe its fault.
    """

    def __init__(
        self, driver: Driver, *, by_leave: bool = False, on_complete: Callable[[str], None] | None = None
    ) -> None:
        self.driver, self.by_leave, self.on_complete = driver, by_leave, on_complete
        self.archive: Archive | None = None
        self.is_faulty = False
        """Whether a fault has left a replica down or disconnected."""
        if not driver.config.number:
            driver.join(*driver.groups)
        self.shard = driver.shards_of(OLD)[0]
        driver.call("append", self.key, client="c2")
        self._former_leader, self._changes = driver.leader(OLD), 0

    @property
    def key(self) -> str:
        return f"x{self.shard}"

    def start(self) -> None:
        """Request the move, after a write whose client will retry it at the new owner."""
        driver = self.driver
        self.shard = driver.shards_of(OLD)[0]
        lose_reply(driver, "c1", "append", self.key)
        self._former_leader, self._changes = driver.leader(OLD), len(driver.monitor.changes)
        driver.invoke(ADMIN, *(("leave", None, (OLD,)) if self.by_leave else ("move", self.shard, NEW)))

    def start_return(self) -> None:
        self._former_leader = self.driver.leader(NEW)
        self.driver.invoke(ADMIN, *(("join", None, (OLD,)) if self.by_leave else ("move", self.shard, OLD)))

    def is_installed(self) -> bool:
        """Whether NEW has installed the shard since `start`."""
        return any(
            (group, change.kind, change.shard) == (NEW, "install", self.shard)
            for group, change in self.driver.monitor.changes[self._changes :]
        )

    def probe(self) -> None:
        probe(self.driver, self.key, self.driver.leader(NEW), self.driver.leader(OLD))

    def complete(self, when: str) -> None:
        """Require that the shard arrives and is served, and then restart or reconnect any lost replica."""
        driver = self.driver
        require_arrival(driver, when)
        write_at_owner(driver, self.key, "c2", when)
        retry(driver, "c1")
        driver.finish(when=when)
        if self.archive is not None:
            self.archive.replay()
            driver.wait(COMMIT_MS)
        driver.call(f"get@{self._former_leader}", self.key, client="c2", when=when)
        if self.is_faulty:
            driver.repair()
            self.is_faulty = False
        if self.on_complete is not None:
            self.on_complete(when)

    def complete_and_return(self, when: str) -> None:
        """The return shows whether either group is stuck in the earlier move."""
        self.complete(when)
        self.start_return()
        self.complete(f"after the change that followed, {when}")
        self.driver.wait(2 * COMMIT_MS)
