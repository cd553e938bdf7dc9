"""Given code for lab 22b: a simulated model of Redis replication, so that the checks need no server."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from given import Op
from given_b_faults import (
    REDIS_CLIENTS,
    REQUEST_TIMEOUT_MS,
    SETTINGS,
    WAIT_TIMEOUT_MS,
    WRITE_INTERVAL_MS,
    Failover,
    Fault,
    duration_ms,
    schedule_error,
)

from labkit import Client, Link, Node, NodeId, Operation, Simulation, System, message
from labkit.testing import LocalProgram

FSYNC_MS = 2
REPLICA_PING_MS = 100
MAX_LAG_MS = 1_000
"""Redis's min-replicas-max-lag: a replica that is silent for longer no longer counts."""


@message
class RedisWrite:
    key: str


@message
class RedisResult:
    key: str
    outcome: str


@message
class ReplicationStream:
    """The primary's writes from position `offset` on."""

    offset: int
    keys: tuple[str, ...]


@message
class ReplicationAck:
    """The replica has `offset` writes. A periodic ping also asks for those that it has missed."""

    offset: int
    is_ping: bool


@message
class ChangeRole:
    is_primary: bool


class RedisServer(Node):
    """A primary that replicates asynchronously, or its replica."""

    setting: str | None = None

    def on_start(self) -> None:
        self.is_primary = self.id == "r1"
        self.keys: list[str] = []
        self.last_ack_ms: float | None = 0
        self.waiting: dict[str, tuple[NodeId, int]] = {}
        self.set_timer("ping", 0)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case RedisWrite(key):
                self.on_write(source, key)
            case ReplicationStream(offset, keys) if not self.is_primary and offset <= len(self.keys):
                self.keys[offset : offset + len(keys)] = keys
                self.send(source, ReplicationAck(len(self.keys), is_ping=False))
            case ReplicationAck(offset, is_ping) if self.is_primary:
                self.last_ack_ms = self.now_ms
                for key in [key for key, (_, needed) in self.waiting.items() if needed <= offset]:
                    self.respond(key, "ok")
                if is_ping and offset < len(self.keys):
                    self.send(source, ReplicationStream(offset, tuple(self.keys[offset:])))
            case ChangeRole(is_primary):
                self.is_primary, self.last_ack_ms = is_primary, None
                if not is_primary:
                    self.keys = []  # a full resynchronization replaces everything

    def on_write(self, client: NodeId, key: str) -> None:
        has_replica = self.last_ack_ms is not None and self.now_ms - self.last_ack_ms <= MAX_LAG_MS
        if not self.is_primary or (self.setting == "min-replicas-to-write 1" and not has_replica):
            self.send(client, RedisResult(key, "fail"))
            return
        self.broadcast(ReplicationStream(len(self.keys), (key,)))
        self.keys.append(key)
        if self.setting == "WAIT 1":
            self.waiting[key] = client, len(self.keys)
            self.set_timer(("wait", key), WAIT_TIMEOUT_MS)
        else:
            self.set_timer(("reply", key, client), FSYNC_MS if self.setting == "appendfsync always" else 0)

    def on_timer(self, name: Any) -> None:
        match name:
            case "ping":
                if not self.is_primary:
                    self.broadcast(ReplicationAck(len(self.keys), is_ping=True))
                self.set_timer("ping", REPLICA_PING_MS)
            case "wait", key if key in self.waiting:
                self.respond(key, "info")
            case "reply", key, client:
                self.send(client, RedisResult(key, "ok"))

    def respond(self, key: str, outcome: str) -> None:
        self.send(self.waiting.pop(key)[0], RedisResult(key, outcome))


class RedisWriter(Client):
    """Sends each write once, to the server that the operation names as its value."""

    def on_start(self) -> None:
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        if operation.f == "put":
            self.pending = operation
            self.send(operation.value, RedisWrite(operation.key))
            self.set_timer("timeout", REQUEST_TIMEOUT_MS)
        else:
            self.send(operation.value, ChangeRole(operation.f == "promote"))
            self.complete(operation)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.pending is not None and message.key == self.pending.key:
            self.finish(self.pending, message.outcome)

    def on_timer(self, name: str) -> None:
        if self.pending is not None:
            self.finish(self.pending, "info")

    def finish(self, operation: Operation, outcome: str) -> None:
        self.pending = None
        if outcome == "ok":
            self.complete(operation)
        elif outcome == "fail":
            self.fail(operation)
        else:
            self.give_up(operation)


class _SimulatedPair:
    def __init__(self, setting: str | None) -> None:
        server = type("RedisServer", (RedisServer,), {"setting": setting})
        workload = dict.fromkeys((*REDIS_CLIENTS, "operator"), ())
        system = System.of(("r1", "r2"), "server", client="client", workload=workload, gap_ms=0)
        program = LocalProgram({"server": server, "client": RedisWriter})
        self.run = Simulation(program, system, link=Link(delay_ms=(1, 1)))

    def perform(self, action: str, node: str) -> None:
        if action == "partition":
            self.run.partition(["r1"], ["r2"])
        elif action == "heal":
            self.run.heal()
        elif action in ("promote", "demote"):
            self.run.invoke("operator", action, None, node or "r2")
        else:
            {"kill": self.run.crash, "pause": self.run.pause, "resume": self.run.resume}[action](node)


def simulate_redis(schedule: Sequence[Fault], setting: str | None = None) -> list[Op]:
    """Return the history of a simulated run: writes of new keys, then one read of each at the final primary.

    `setting` is one of SETTINGS, or None for the defaults. Raises ValueError for an invalid argument.
    """
    if error := schedule_error(schedule):
        raise ValueError(error)
    if setting not in (None, *SETTINGS):
        raise ValueError(f"unknown setting {setting!r}; use one of {SETTINGS}")
    pair = _SimulatedPair(setting)
    run, failover, end_ms = pair.run, Failover(pair.perform), duration_ms(schedule)

    def write(client: str, key: str) -> None:
        previous = next((op for op in reversed(run.history.operations) if op.client == client), None)
        if previous is None or previous.returned_us is not None:
            run.invoke(client, "put", key, failover.server_for(client))

    run.run(0)
    for fault in schedule:
        run.at(fault.at_ms, failover.apply, fault)
    for n, at_ms in enumerate(range(5, int(end_ms), WRITE_INTERVAL_MS // len(REDIS_CLIENTS))):
        run.at(at_ms, write, REDIS_CLIENTS[n % len(REDIS_CLIENTS)], f"order:{n}")
    run.at(end_ms, failover.repair)
    now_ms = run.run(end_ms + REQUEST_TIMEOUT_MS).now_ms
    times = {
        op: ((op.invoked_us or 0) / 1000, (op.returned_us or 0) / 1000) for op in run.history if op.f == "put"
    }
    stored = set(run.observe(failover.primary)["keys"])
    writes = [Op(op.client, "", "put", op.key, "v", None, op.outcome, *span) for op, span in times.items()]
    reads = [
        Op(
            "auditor",
            "",
            "get",
            op.key,
            None,
            "v" if op.key in stored else None,
            "ok",
            now_ms + n,
            now_ms + n + 0.5,
        )
        for n, op in enumerate(writes)
    ]
    return writes + reads
