"""The random operations of a run with an adversary: few keys, so that transactions contend."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from given import GroupId

from checks.driver import Driver
from checks.milestone5_steps import BALANCE, open_accounts, owner_of, reusing_keys

WORKERS = "c1", "c2", "c3"
"""The clients that run transactions, one after another."""
PROBERS = "c4", "c5"
"""The clients that use a key when its lock may have been released too early."""


class Request(NamedTuple):
    """An operation, and the group that its client asks first, if that is not the client's own choice."""

    f: str
    key: str | None
    value: Any
    group: GroupId | None = None


class Workload:
    """Chooses the keys, the workers and the style of one run. In a bank, transfers move whole balances."""

    def __init__(self, driver: Driver) -> None:
        self._driver = driver
        self._random = random = driver.random
        self.workers = WORKERS[: random.choice((1, 2, 2, 3))]
        self.pause_ms = random.choice((50, 150, 350))
        """The longest pause between a worker's operations."""
        self.keys = self._choose_keys()
        self._widths = random.choice(((2,), (2, 2, 3), (2, 3), (3,)))
        self._is_sorted = random.chance(0.3)
        self._read_rate = random.choice((0.1, 0.25, 0.5))
        self._any_owner_rate = random.choice((0, 0.7))
        self._is_bank = random.chance(0.25)
        if self._is_bank:
            open_accounts(driver, self.keys[: random.between(1, 2)])

    def next_request(self) -> Request:
        random = self._random
        keys = self._shuffled(self.keys)[: random.choice(self._widths)]
        if self._is_sorted:
            keys.sort()
        if random.chance(0.1):
            return self.command(keys[0])
        steps: list[tuple[str, str, Any]] = [("get", key, None) for key in keys]
        if not random.chance(self._read_rate):
            steps = self._writing_steps(keys)
        group = owner_of(self._driver, random.choice(keys)) if random.chance(self._any_owner_rate) else None
        return Request("txn", None, tuple(reusing_keys(self._driver, steps)), group)

    def command(self, key: str) -> Request:
        """Return a get or an append, addressed to the key's latest owner."""
        return Request(*self._step(key), owner_of(self._driver, key))

    def _writing_steps(self, keys: Sequence[str]) -> list[tuple[str, str, Any]]:
        if self._is_bank:
            return [("transfer", keys[0], (keys[1], BALANCE)), *map(self._step, keys[2:])]
        return [self._step(key) for key in keys]

    def _step(self, key: str) -> tuple[str, str, Any]:
        if self._is_bank or self._random.chance(0.25):
            return "get", key, None
        return "append", key, self._driver.token()

    def _choose_keys(self) -> list[str]:
        """Return two or three keys in at least two groups. A group with several replicas has one."""
        driver, random = self._driver, self._random
        owners = sorted(self._shuffled(driver.groups), key=lambda group: -len(driver.members(group)))
        owners = owners[: random.choice((2, 3, 3, 3))]
        if len(owners) == 2 and random.chance(0.5):
            owners.append(owners[0])
        shards = [random.choice(driver.shards_of(group)) for group in owners]
        return [f"{name}{shard}" for name, shard in zip("xyz", shards, strict=False)]

    def _shuffled(self, items: Sequence[str]) -> list[str]:
        rest = list(items)
        return [rest.pop(self._random.below(len(rest))) for _ in items]
