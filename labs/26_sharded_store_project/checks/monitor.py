"""The invariants of every run, checked on the clients' messages and the reports of the given log."""

from __future__ import annotations

from collections import defaultdict, deque
from typing import Any, NamedTuple, NoReturn

from given import (
    CONTROLLER,
    SHARDS,
    Aborted,
    ApplyReport,
    ClientReply,
    ClientRequest,
    Command,
    Config,
    GroupId,
    Join,
    Leave,
    LogSnapshot,
    Move,
    Query,
    Step,
    StoreChange,
    Transaction,
    VRCommit,
    VRPrepare,
    VRStartView,
    group_of,
    shard_of,
)

from checks.configs import ControllerHistory, describe
from checks.limits import text_of
from labkit import NodeId, Violation
from labkit.testing import Mark, Runtime, words

AGREEMENT = "replicas agree"
AGREEMENT_ADVICE = (
    "Either apply() depends on something other than the entry and the replicated state, replicated state "
    "changes outside apply(), or snapshot() omits replicated state or includes other state"
)


class Claim(NamedTuple):
    """A server acted as the owner of a shard, at this row of the trace."""

    row: int
    server: NodeId
    shard: int
    action: str
    is_write: bool = False


class Violated(Exception):
    """Ends a scan at the first violation."""


class Monitor:
    """Follows a run's trace. Call `scan` to catch up with it; `Driver` does so after every event."""

    def __init__(self, run: Runtime, given_log: bool = True) -> None:
        self.rows, self.row = run.trace.rows, -1
        self._expects_reports = given_log
        self.violation: Violation | None = None
        self._controller = ControllerHistory()
        self.configs = self._controller.configs
        """The configurations that the controller has told clients, up to the first gap."""
        self.reports: dict[GroupId, dict[int, ApplyReport]] = defaultdict(dict)
        """Each group's applied log entries by index, with the changes that they made to the store."""
        self.changes: list[tuple[GroupId, StoreChange]] = []
        """All changes to the groups' stores, each once, in the order in which they first happened."""
        self.holdings: dict[GroupId, set[int]] = defaultdict(set)
        """The shards in each group's store, according to its most advanced replica."""
        self.storage: dict[NodeId, dict[str, Any]] = defaultdict(dict)
        self.leaders: dict[GroupId, tuple[int, NodeId]] = {}
        """The highest view in which a replica has acted as primary, and that replica."""
        self.answers: list[tuple[NodeId, Any, ClientReply | Aborted]] = []
        """(server, command, answer) for each answer that was sent while its command was outstanding."""

        self._clients = frozenset(run.system.client_ids)
        self._outstanding: dict[tuple[NodeId, bool], Any] = {}  # by client, and whether for the controller
        # The last item of each of these values is a row of the trace.
        self._first_answers: dict[Any, tuple[NodeId, Any, int]] = {}
        self._reporters: dict[tuple[GroupId, int], tuple[NodeId, int]] = {}
        self._snapshots: dict[tuple[GroupId, int], tuple[NodeId, Any, int]] = {}
        self._writes: dict[int, tuple[int, NodeId, int]] = {}
        self._turn_began: dict[int, int] = {}  # by shard, the row of the first write in its current turn
        self._claims: deque[Claim] = deque()
        self._turns = [0] * SHARDS  # the earliest configuration in which each shard's last write fits

    def scan(self) -> Violation | None:
        """Check the events since the last call, and return the first violation of the run, if any."""
        rows = self.rows
        try:
            while self.violation is None and self.row + 1 < len(rows):
                self.row += 1
                _, kind, node, peer, data, _ = rows[self.row]
                if kind == "send":
                    self._on_send(node, peer, data)
                elif kind == "save":
                    self._on_save(node, data)
                elif kind == "fact" and type(data[1]) is ApplyReport:
                    self._on_report(node, data[1])
                elif kind == "ok":
                    self._outstanding.pop((node, True), None)
                    self._outstanding.pop((node, False), None)
                    self._check_claims()
        except Violated:
            pass
        return self.violation

    def fail(self, rule: str, what: str, *about: Any, row: int | None = None) -> NoReturn:
        self.violation = Violation(rule, what, self.row if row is None else row, about=about, safety=True)
        raise Violated

    def step(self, row: int, action: str) -> Mark:
        """Name the step at a row of the trace, so that a report shows it first, with its node's `action`."""
        node = self.rows[row][2]
        return Mark(node, row=row, claim=f"{node} {action}")

    # -- messages ----------------------------------------------------------------------------------

    def command_of(self, server: NodeId, client: NodeId, answer: ClientReply | Aborted) -> Any:
        """Return the command that a message answers, or None if the client is no longer waiting for it."""
        command = self._outstanding.get((client, group_of(server) == CONTROLLER))
        return command if command is not None and command.sequence == answer.sequence else None

    def _on_send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        kind = type(message)
        if source in self._clients:
            if kind is ClientRequest:
                is_admin = not isinstance(message.command, Command | Transaction)
                self._outstanding[source, is_admin] = message.command
                if is_admin:
                    self._controller.on_request(message.command)
        elif destination in self._clients:
            if kind in (ClientReply, Aborted) and (command := self.command_of(source, destination, message)):
                self._on_answer(source, command, message)
        elif kind is VRPrepare or kind is VRCommit or kind is VRStartView:
            group = group_of(source)
            self.leaders[group] = max(self.leaders.get(group, (-1, "")), (message.view, source))

    def _on_answer(self, server: NodeId, command: Any, answer: ClientReply | Aborted) -> None:
        self.answers.append((server, command, answer))
        other, first, row = self._first_answers.setdefault(command, (server, answer, self.row))
        if first != answer and not (type(first) is type(answer) and _only_reads(command)):
            what = (
                f"{other} answered {_brief(command)} with {_brief(first)}, "
                f"and later {server} with {_brief(answer)}"
            )
            original = self.step(row, f"answered with {_brief(first)}")
            self.fail(
                "exactly once: a retry gets the original result", what, server, command.client, original
            )
        if not isinstance(answer, ClientReply):
            return
        if isinstance(command, Command):
            self._claim(Claim(self.row, server, shard_of(command.key), f"answered {command.short_form()} in"))
        elif not isinstance(command, Transaction):
            if flaw := self._controller.on_reply(server, command, answer.result):
                self.fail(*flaw, server, command.client)
        elif type(answer.result) is not tuple or len(answer.result) != len(command.steps):
            what = f"{server} answered {_brief(command)} with {_brief(answer)}"
            self.fail("a transaction's result is a tuple with each step's result", what, server)
        is_write = isinstance(command, Command | Transaction) and not _only_reads(command)
        if is_write and self._expects_reports and not self.changes:
            what = (
                f"{server} answered {_brief(command)}, but no ShardStore has had a shard yet. Submit "
                "commands to the given ReplicatedLog, and execute them on the given ShardStore in apply()"
            )
            self.fail("all keys and values are in the given store", what, server)

    # -- ownership ---------------------------------------------------------------------------------

    def _claim(self, claim: Claim) -> None:
        self._claims.append(claim)
        self._check_claims()

    def _check_claims(self) -> None:
        """Match claims with configurations. A claim waits while a command may have created a new one."""
        while self._claims:
            row, server, shard, action, is_write = self._claims[0]
            group, first = group_of(server), self._turns[shard] if is_write else 0
            turn = next((one.number for one in self.configs[first:] if one.shards[shard] == group), None)
            if turn is None:
                if self._controller.unanswered:
                    return
                owners = ", ".join(str(config.shards[shard]) for config in self.configs[1:]) or "none"
                what = f"{server} {action} shard {shard}, whose owners from configuration 1 on are: {owners}"
                if any(config.shards[shard] == group for config in self.configs):
                    what += f". The owner in configuration {first} had already written to it"
                    write = self.step(self._turn_began[shard], f"wrote to shard {shard}")
                    self.fail("one owner at a time", what, server, write, row=row)
                self.fail("a group uses only the shards that it was assigned", what, server, row=row)
            if is_write and turn != first:
                self._turns[shard], self._turn_began[shard] = turn, row
            self._claims.popleft()

    def _on_change(self, server: NodeId, change: StoreChange) -> None:
        group, shard = group_of(server), change.shard
        self.changes.append((group, change))
        if change.kind == "delete":
            self.holdings[group].discard(shard)
        elif change.kind != "write":
            self.holdings[group].add(shard)
            self._claim(Claim(self.row, server, shard, "created" if change.kind == "create" else "installed"))
        else:
            self._claim(Claim(self.row, server, shard, f"wrote {change.key!r} in", True))
            version, writer, row = self._writes.get(shard, (0, "", self.row))
            if change.version <= version:
                what = (
                    f"{server} wrote {change.key!r} to a copy of shard {shard} that has {change.version - 1} "
                    f"of the {version} writes so far; the last of them was by {writer}"
                )
                about = server, writer, self.step(row, f"made write {version} to shard {shard}")
                self.fail("one owner at a time: no copy that is written lacks a write", what, *about)
            self._writes[shard] = change.version, server, self.row

    # -- replicas ----------------------------------------------------------------------------------

    def _on_report(self, server: NodeId, report: ApplyReport) -> None:
        group, index = group_of(server), report.index
        first = self.reports[group].get(index)
        if first is None:
            self.reports[group][index], self._reporters[group, index] = report, (server, self.row)
            for change in report.changes:
                self._on_change(server, change)
        elif first != report:
            reporter, row = self._reporters[group, index]
            other = _other(reporter, server)
            theirs = "" if first.entry == report.entry else f"applied {_brief(first.entry)} and "
            what = (
                f"at index {index}, {server} applied {_brief(report.entry)} and {_effect(report)}, "
                f"but {other} {theirs}{_effect(first)}"
            )
            self.fail(
                AGREEMENT, f"{what}. {AGREEMENT_ADVICE}", server, self.step(row, f"applied index {index}")
            )

    def _on_save(self, server: NodeId, fields: dict[str, Any]) -> None:
        self.storage[server].update(fields)
        snapshot = fields.get("vr_snapshot")
        if type(snapshot) is LogSnapshot:
            key = group_of(server), snapshot.index
            other, first, row = self._snapshots.setdefault(key, (server, snapshot.state, self.row))
            if first != snapshot.state:
                mine, theirs = _difference(snapshot.state, first)
                what = (
                    f"after index {snapshot.index}, the snapshot of {server} has {mine} where that of "
                    f"{_other(other, server)} has {theirs}"
                )
                saved = self.step(row, f"saved its snapshot of index {snapshot.index}")
                self.fail(AGREEMENT, f"{what}. {AGREEMENT_ADVICE}", server, saved)


def mentions(value: Any, marker: str) -> bool:
    """Whether plain data, such as a message or a log entry, contains `marker` in one of its strings."""
    return marker in text_of(value)


def _only_reads(command: Any) -> bool:
    steps = command.steps if isinstance(command, Transaction) else (command,)
    return isinstance(command, Query) or all(isinstance(s, Command | Step) and s.f == "get" for s in steps)


def _other(other: NodeId, server: NodeId) -> str:
    return f"{other} before its restart" if other == server else other


def _brief(value: Any) -> str:
    if isinstance(value, ClientReply):
        return _brief(value.result)
    if isinstance(value, Join | Leave | Move | Query):
        return describe(value)
    text = value.short_form() if isinstance(value, Command | Transaction | Config) else words(value)
    return text if len(text) <= 160 else f"{text[:157]}..."


def _effect(report: ApplyReport) -> str:
    done = [
        f"write {one.key!r} = {one.value!r:.40}" if one.kind == "write" else f"{one.kind} shard {one.shard}"
        for one in report.changes
    ]
    return f"changed the store ({', '.join(done)})" if done else "left the store unchanged"


def _difference(one: Any, other: Any) -> tuple[str, str]:
    """Describe the first corresponding parts in which two unequal values differ, with some context."""
    while type(one) is type(other) and max(len(words(one)), len(words(other))) > 100:
        names = getattr(one, "__message_fields__", ())
        left, right = (tuple(getattr(v, name) for name in names) if names else v for v in (one, other))
        if not isinstance(left, tuple):
            break
        pairs = [(a, b) for a, b in zip(left, right, strict=False) if a != b]
        if not pairs:
            extra = f"the further item {_brief(max(left, right, key=len)[min(len(left), len(right))])}"
            return (extra, "none") if len(left) > len(right) else ("no further item", extra)
        one, other = pairs[0]
    return _brief(one), _brief(other)
