"""The key-value state machine of a shard server, and helpers that convert state to plain data."""

from __future__ import annotations

from typing import Any

from given_api import SHARDS, Command, Transaction, evaluate, shard_of
from given_log import ReplicatedLog

from labkit import message


@message
class ShardData:
    """The contents of a shard after `version` writes, as sorted (key, value) pairs."""

    shard: int
    version: int = 0
    items: tuple[tuple[str, str], ...] = ()

    __label__ = "ShardData\nshard {0.shard}"

    def short_form(self) -> str:
        return f"shard {self.shard} v{self.version}"


@message
class StoreChange:
    """A report to the checks. `kind` is "create", "install", "delete" or "write"."""

    kind: str
    shard: int
    version: int
    key: str | None = None
    value: str | None = None


class ShardStore:
    """The keys and values of the shards that a server holds. Create one in `on_start`: `ShardStore(log)`.

    It lives in memory and starts with no shards. It knows nothing about configurations, sessions or locks.
    Change it only in `apply` and `restore`. It reports every change to the checks.
    """

    def __init__(self, log: ReplicatedLog) -> None:
        self._log = log
        self._data: dict[int, dict[str, str]] = {}
        self._versions: dict[int, int] = {}

    @property
    def shards(self) -> tuple[int, ...]:
        """The shards that the store holds, sorted."""
        return tuple(sorted(self._data))

    def create(self, shard: int) -> None:
        """Add an empty shard, replacing any copy of it. Only a shard's first owner does this."""
        self._replace("create", ShardData(shard))

    def export(self, shard: int) -> ShardData:
        """Return a copy of a shard as plain data. The store keeps the shard."""
        items = tuple(sorted(self._contents(shard).items()))
        return ShardData(shard, self._versions[shard], items)

    def install(self, data: ShardData) -> None:
        """Add a shard that a store has exported, replacing any copy of it."""
        if not isinstance(data, ShardData):
            raise TypeError(f"install() takes the ShardData that export() returned, but got {data!r}.")
        self._replace("install", data)

    def delete(self, shard: int) -> None:
        """Remove a shard, if the store holds it."""
        if shard in self._data:
            self._log.record_change(StoreChange("delete", shard, self._versions[shard]))
            del self._data[shard], self._versions[shard]

    def read(self, key: str) -> str | None:
        """Return the value of `key`, or None if it has none."""
        return self._contents(shard_of(key)).get(key)

    def write(self, key: str, value: str | None) -> None:
        """Set the value of `key`. None removes the key."""
        shard = shard_of(key)
        contents = self._contents(shard)
        self._log.record_change(StoreChange("write", shard, self._versions[shard] + 1, key, value))
        self._versions[shard] += 1
        if value is None:
            contents.pop(key, None)
        else:
            contents[key] = value

    def execute(self, command: Command | Transaction) -> Any:
        """Execute a command whose keys are all in this store, and return its result."""
        result, writes = evaluate(command, {key: self.read(key) for key in command.keys})
        for key, value in writes.items():
            self.write(key, value)
        return result

    def snapshot(self) -> tuple[ShardData, ...]:
        """Return all shards as plain data, to be part of the server's snapshot."""
        return tuple(map(self.export, self.shards))

    def restore(self, state: tuple[ShardData, ...]) -> None:
        """Replace all shards with a result of `snapshot`."""
        self._data = {data.shard: dict(data.items) for data in state}
        self._versions = {data.shard: data.version for data in state}

    def __repr__(self) -> str:
        return f"ShardStore({dict(sorted(self._data.items()))})"

    def _replace(self, kind: str, data: ShardData) -> None:
        if not 0 <= data.shard < SHARDS:
            raise ValueError(f"there is no shard {data.shard}; the shards are 0 to {SHARDS - 1}")
        self._log.record_change(StoreChange(kind, data.shard, data.version))
        self._data[data.shard], self._versions[data.shard] = dict(data.items), data.version

    def _contents(self, shard: int) -> dict[str, str]:
        if shard not in self._data:
            raise ValueError(
                f"the store does not hold shard {shard}, only {list(self.shards)}. "
                "Create or install a shard before you use it, and include the store in your snapshot."
            )
        return self._data[shard]


@message
class FrozenCollection:
    """A dict, list or set as plain data. `kind` is the name of its type."""

    kind: str
    items: Any


def freeze(value: Any) -> Any:
    """Copy nested dicts, lists, sets and tuples of plain data into plain data. Dicts keep their order."""
    if isinstance(value, dict):
        return FrozenCollection("dict", tuple((key, freeze(item)) for key, item in value.items()))
    if isinstance(value, list):
        return FrozenCollection("list", tuple(map(freeze, value)))
    if isinstance(value, set):
        return FrozenCollection("set", frozenset(value))
    if isinstance(value, FrozenCollection):
        return FrozenCollection("frozen", value)
    return tuple(map(freeze, value)) if type(value) is tuple else value


def thaw(value: Any) -> Any:
    """The inverse of `freeze`. It returns new dicts, lists and sets, and leaves messages as they are."""
    if not isinstance(value, FrozenCollection):
        return tuple(map(thaw, value)) if type(value) is tuple else value
    match value.kind:
        case "dict":
            return {key: thaw(item) for key, item in value.items}
        case "list":
            return list(map(thaw, value.items))
        case "set":
            return set(value.items)
    return value.items
