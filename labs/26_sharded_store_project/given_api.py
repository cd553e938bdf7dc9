"""Groups, shards, configurations, commands and the messages of clients."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeAlias

from labkit import Node, NodeId, message

SHARDS = 10
CONTROLLER = "ctl"
"""The id of the group that runs the shard controller."""

GroupId: TypeAlias = str


# -- groups and shards -----------------------------------------------------------------------------


def group_of(server: NodeId) -> GroupId:
    """Return the group of a server. A server's id is its group's id and one letter: g1a, g1b, ctla."""
    return server[:-1]


def replicas_of(node: Node, group: GroupId) -> tuple[NodeId, ...]:
    """Return the servers of `group` in `node`'s system, sorted. The result is empty if there are none."""
    servers = node.peers if node.id[-1].isdigit() else sorted((*node.peers, node.id))
    return tuple(server for server in servers if server[:-1] == group)


def shard_of(key: str) -> int:
    """Return the shard of a key. It depends on the last character, so that "x3" is in shard 3."""
    return (ord(key[-1]) - ord("0")) % SHARDS if key else 0


@message
class Config:
    """Configuration `number`: `shards[s]` is the owner of shard s, and `groups` are the members, sorted.

    `Config()` is configuration 0, which has no groups.
    """

    number: int = 0
    shards: tuple[str | None, ...] = (None,) * SHARDS
    groups: tuple[str, ...] = ()

    __label__ = "Config {0.number}"

    def short_form(self) -> str:
        return f"Config({self.number}: {' '.join(owner or '-' for owner in self.shards)})"


# -- commands for the controller -------------------------------------------------------------------


@message
class Join:
    """Add `groups` and rebalance. The result is the new Config, or None if the command is invalid."""

    client: NodeId
    sequence: int
    groups: tuple[str, ...]


@message
class Leave:
    """Remove `groups` and rebalance. The result is the new Config, or None if the command is invalid."""

    client: NodeId
    sequence: int
    groups: tuple[str, ...]


@message
class Move:
    """Assign `shard` to `group`. The result is the new Config, or None if the command is invalid."""

    client: NodeId
    sequence: int
    shard: int
    group: str


@message
class Query:
    """The result is configuration `number`, or the latest one if `number` is None or does not exist."""

    client: NodeId
    sequence: int
    number: int | None = None


# -- commands for the shard groups -----------------------------------------------------------------


@message
class Command:
    """A single-key operation. `f` is "get", "put" or "append"; a get has no `value`."""

    client: NodeId
    sequence: int
    f: str
    key: str
    value: str | None = None

    @property
    def keys(self) -> tuple[str, ...]:
        return (self.key,)

    def short_form(self) -> str:
        return f"{self.client}#{self.sequence} {self.f} {self.key}"


@message
class Step:
    """A get, put or append within a transaction."""

    f: str
    key: str
    value: str | None = None


@message
class Transfer:
    """A step that moves `amount` from the balance in key `source` to that in `target`, if it is covered."""

    source: str
    target: str
    amount: int


@message
class Transaction:
    """One or more steps that take effect atomically. The result is a tuple with each step's result."""

    client: NodeId
    sequence: int
    steps: tuple[Step | Transfer, ...]

    @property
    def keys(self) -> tuple[str, ...]:
        """Every key that the transaction may read or write, once, in order of first use."""
        used = [(step.key,) if isinstance(step, Step) else (step.source, step.target) for step in self.steps]
        return tuple(dict.fromkeys(key for keys in used for key in keys))

    def short_form(self) -> str:
        return f"{self.client}#{self.sequence} txn {' '.join(self.keys)}"


def evaluate(command: Command | Transaction, values: Mapping[str, str | None]) -> tuple[Any, dict[str, str]]:
    """Return the result of `command` and its writes, as {key: new value}. This changes nothing.

    `values` has the current value of each of `command.keys`, with None for a key that has none. A get
    returns the value, a put None, an append the new length, and a transfer whether it moved the amount.
    """
    current = {key: values[key] for key in command.keys}
    writes: dict[str, str] = {}
    results = []
    for step in command.steps if isinstance(command, Transaction) else (command,):
        result, written = _transfer(step, current) if isinstance(step, Transfer) else _access(step, current)
        results.append(result)
        current.update(written)
        writes.update(written)
    return tuple(results) if isinstance(command, Transaction) else results[0], writes


def _access(step: Command | Step, values: Mapping[str, str | None]) -> tuple[Any, dict[str, str]]:
    match step.f:
        case "get":
            return values[step.key], {}
        case "put":
            return None, {step.key: step.value or ""}
        case "append":
            appended = (values[step.key] or "") + (step.value or "")
            return len(appended), {step.key: appended}
    raise ValueError(f'unknown operation {step.f!r}; use "get", "put" or "append"')


def _transfer(step: Transfer, values: Mapping[str, str | None]) -> tuple[Any, dict[str, str]]:
    """A balance is a decimal string, and a key without a value has balance 0."""
    source, target = values[step.source] or "0", values[step.target] or "0"
    is_valid = source.isdecimal() and target.isdecimal() and step.source != step.target
    if not is_valid or not 0 <= step.amount <= int(source):
        return False, {}
    return True, {step.source: str(int(source) - step.amount), step.target: str(int(target) + step.amount)}


# -- messages between clients and servers ----------------------------------------------------------


@message
class ClientRequest:
    """A client asks a server to execute `command`. A retry carries the same command."""

    command: Command | Transaction | Join | Leave | Move | Query

    def __label__(self) -> str:
        match self.command:
            case Command(f=f, key=key):
                return f"{f} {key}"
            case Transaction(steps=(Transfer(source, target, amount),)):
                return f"transfer {amount}\n{source} to {target}"
            case Transaction(keys=keys):
                return "transaction\n" + (" ".join(keys) if len(keys) <= 4 else f"of {len(keys)} keys")
            case Join(groups=groups) | Leave(groups=groups):
                return f"{type(self.command).__name__} {' '.join(groups)}"
        return type(self.command).__name__


@message
class ClientReply:
    """The receiver's command number `sequence` took effect and returned `result`."""

    sequence: int
    result: Any = None

    def __label__(self) -> str:
        if isinstance(self.result, Config):
            return f"Config {self.result.number}"
        return "done" if self.result is None else f"result\n{self.result!r}"


@message
class NotLeader:
    """The client should retry command number `sequence` in the same group, at `leader_id` if known."""

    sequence: int
    leader_id: NodeId | None = None


@message
class WrongGroup:
    """This group cannot serve the command now. The client refreshes its configuration and retries it."""

    sequence: int


@message
class Aborted:
    """Transaction number `sequence` has not taken effect and never will. The client starts a new attempt."""

    sequence: int
