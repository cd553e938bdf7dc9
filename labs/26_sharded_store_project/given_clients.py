"""The client of the sharded store: it routes commands by configuration, and retries them."""

from __future__ import annotations

from typing import Any, ClassVar

from given_api import (
    CONTROLLER,
    Aborted,
    ClientReply,
    ClientRequest,
    Command,
    Config,
    GroupId,
    Join,
    Leave,
    Move,
    NotLeader,
    Query,
    Step,
    Transaction,
    Transfer,
    WrongGroup,
    group_of,
    replicas_of,
    shard_of,
)

from labkit import Client, NodeId, Operation


class StoreClient(Client):
    """Runs one operation at a time, and retries it until it completes. Its id ends in a digit, as in c1.

    The operations, as (f, key, value):

    - ("get", key), ("put", key, value) and ("append", key, value)
    - ("txn", None, steps), where a step is one of those three or ("transfer", source, (target, amount))
    - ("join", None, groups), ("leave", None, groups), ("move", shard, group) and ("query", None, number)

    A suffix, as in "get@g2b", names the server that gets the first request, whichever group it is in.

    The client has two conversations, "store" and "controller". Each has its own sequence numbers, at most
    one outstanding command, and a retry timer of the same name.
    """

    retry_ms: ClassVar[float] = 100
    pause_ms: ClassVar[tuple[float, float]] = (20, 160)
    """The pause after a refusal doubles from the first value to the second."""
    backoff_ms: ClassVar[tuple[float, float]] = (20, 1_280)
    """The pause after an abort is random, up to a limit that doubles from the first value to the second."""

    def on_start(self) -> None:
        self.config = Config()
        self.operation: Operation | None = None
        self._sequences = {"store": 0, "controller": 0}
        self._commands: dict[str, Any] = {}
        self._asked: dict[str, NodeId] = {}
        self._may_redirect: dict[str, bool] = {}
        self._leaders: dict[GroupId, NodeId] = {}
        self._turns: dict[GroupId, int] = {}
        self._tries = self._aborts = 0

    def on_invoke(self, operation: Operation) -> None:
        self.operation, self._aborts = operation, 0
        self._start_attempt(operation, operation.f.partition("@")[2])

    def on_message(self, source: NodeId, message: Any) -> None:
        if not isinstance(message, ClientReply | NotLeader | WrongGroup | Aborted):
            raise TypeError(
                f"{source} sent {message} to a client. "
                "Send only ClientReply, NotLeader, WrongGroup or Aborted."
            )
        service = "controller" if group_of(source) == CONTROLLER else "store"
        command = self._commands.get(service)
        if command is None or message.sequence != command.sequence:
            return
        if isinstance(message, ClientReply):
            self._leaders[group_of(source)] = source
            self._on_result(service, source, message.result)
        elif isinstance(message, Aborted):
            self._on_abort(source, command)
        elif source == self._asked.get(service):
            self._on_refusal(service, source, message)

    def on_timer(self, name: str) -> None:
        if name == "backoff" and self.operation is not None:
            self._start_attempt(self.operation)
        elif name in self._commands:
            self._tries += 1
            if name == "store" and (self._tries > 1 or not self.config.number):
                self._refresh_config()
            self._send(name, self._next_server(self._group_for(name)))

    def _start_attempt(self, operation: Operation, server: NodeId = "") -> None:
        f = operation.f.partition("@")[0]
        service = "controller" if f in ("join", "leave", "move", "query") else "store"
        self._sequences[service] += 1
        self._commands[service] = command_for(self.id, self._sequences[service], operation)
        self._tries = 0
        if service == "store" and not self.config.number:
            self._refresh_config()
        self._send(service, server or self._likely_leader(self._group_for(service)))

    def _refresh_config(self) -> None:
        if "controller" not in self._commands:
            self._sequences["controller"] += 1
            self._commands["controller"] = Query(self.id, self._sequences["controller"])
            self._send("controller", self._likely_leader(CONTROLLER))

    def _on_result(self, service: str, source: NodeId, result: Any) -> None:
        if service == "store" or self._is_admin():
            if service == "controller" and isinstance(result, Config) and result.number > self.config.number:
                self.config = result
            self._end_attempt()
            if self.operation is not None:
                self.complete(self.operation, result)
            self.operation = None
            return
        if not isinstance(result, Config) or len(result.shards) != len(self.config.shards):
            raise TypeError(f"{source} answered a Query with {result!r}. Reply with a Config of all shards.")
        del self._commands["controller"]
        self.cancel_timer("controller")
        if result.number > self.config.number:
            before, self.config = self._group_for("store"), result
            if self._group_for("store") != before:
                self._send("store", self._likely_leader(self._group_for("store")))

    def _on_abort(self, source: NodeId, command: Any) -> None:
        if not isinstance(command, Transaction):
            raise TypeError(f"{source} sent Aborted for {command}. Only a Transaction can be aborted.")
        self._end_attempt()
        self.set_timer("backoff", 1, _doubled(self.backoff_ms, self._aborts))
        self._aborts += 1

    def _on_refusal(self, service: str, source: NodeId, refusal: NotLeader | WrongGroup) -> None:
        hint = refusal.leader_id if isinstance(refusal, NotLeader) else None
        if hint in replicas_of(self, group_of(source)) and self._may_redirect[service]:
            self._send(service, hint, may_redirect=False)
            return
        del self._asked[service]
        self.set_timer(service, _doubled(self.pause_ms, self._tries))
        if isinstance(refusal, WrongGroup) and service == "store":
            self._refresh_config()

    def _end_attempt(self) -> None:
        for service in self._commands:
            self.cancel_timer(service)
        self._commands, self._asked = {}, {}

    def _is_admin(self) -> bool:
        return "store" not in self._commands

    def _group_for(self, service: str) -> GroupId | None:
        if service == "controller":
            return CONTROLLER
        return self.config.shards[shard_of(self._commands["store"].keys[0])]

    def _likely_leader(self, group: GroupId | None) -> NodeId | None:
        return self._leaders.get(group or "") or next(iter(replicas_of(self, group or "")), None)

    def _next_server(self, group: GroupId | None) -> NodeId | None:
        servers = replicas_of(self, group or "")
        if group is None or not servers:
            return None
        self._turns[group] = self._turns.get(group, 0) + 1
        return servers[self._turns[group] % len(servers)]

    def _send(self, service: str, server: NodeId | None, *, may_redirect: bool = True) -> None:
        if server is not None:
            self._asked[service], self._may_redirect[service] = server, may_redirect
            self.send(server, ClientRequest(self._commands[service]))
        self.set_timer(service, self.retry_ms)


def command_for(client: NodeId, sequence: int, operation: Operation) -> Any:
    """Return the command that a client sends for an operation of its workload."""
    f, key, value = operation.f.partition("@")[0], operation.key, operation.value
    match f:
        case "join" | "leave":
            groups = (value,) if isinstance(value, str) else value
            return Join(client, sequence, groups) if f == "join" else Leave(client, sequence, groups)
        case "move":
            return Move(client, sequence, key, value)
        case "query":
            return Query(client, sequence, value)
        case "txn" if value:
            return Transaction(client, sequence, tuple(_step_for(*step) for step in value))
        case "txn":
            raise ValueError('a transaction needs at least one step, as in ("txn", None, (("get", "x1"),))')
    step = _single_key_step(f, key, value)
    return Command(client, sequence, step.f, step.key, step.value)


def _step_for(f: str, key: str, value: Any = None) -> Step | Transfer:
    return Transfer(key, *value) if f == "transfer" else _single_key_step(f, key, value)


def _single_key_step(f: str, key: Any, value: Any) -> Step:
    f = {"read": "get", "write": "put"}.get(f, f)
    if f not in ("get", "put", "append"):
        raise ValueError(f"unknown operation {f!r}; the docstring of StoreClient lists the operations")
    return Step(f, str(key), None if value is None else str(value))


def _doubled(limits_ms: tuple[float, float], times: int) -> float:
    return min(limits_ms[0] * (1 << min(times, 10)), limits_ms[1])
