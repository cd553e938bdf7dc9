"""The controller's specification: what each command does to a configuration, and linearizability."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from given import SHARDS, Config, GroupId, Join, Leave, Move, Query

from labkit import NodeId

Members = tuple[GroupId, ...]
Change = Join | Leave | Move
Flaw = tuple[str, str]
"""A requirement, and how it was violated."""

LINEARIZABLE = "the controller is linearizable"


def members_after(members: Members, command: Change) -> Members | None:
    """Return the members after `command`, or None if it is invalid."""
    if isinstance(command, Move):
        return members if 0 <= command.shard < SHARDS and command.group in members else None
    named = set(command.groups)
    if not named or len(named) < len(command.groups):
        return None
    if isinstance(command, Join):
        return None if named & set(members) else tuple(sorted(named.union(members)))
    return tuple(sorted(set(members) - named)) if named < set(members) else None


def describe(command: Change | Query) -> str:
    """Return a command as in "c1#3 Move(2, 'g1')"."""
    if isinstance(command, Query):
        arguments = "" if command.number is None else str(command.number)
    else:
        arguments = (
            f"{command.shard}, {command.group}" if isinstance(command, Move) else ", ".join(command.groups)
        )
    return f"{command.client}#{command.sequence} {type(command).__name__}({arguments})"


def fewest_moves(shards: Sequence[GroupId | None], members: Members) -> int:
    """Return how many shards must change their owner to balance them over `members`."""
    share, extra = divmod(SHARDS, len(members))
    counts = [shards.count(group) for group in members]
    return SHARDS - sum(min(count, share) for count in counts) - min(extra, sum(n > share for n in counts))


def flaw_of(before: Config, command: Change, after: Config) -> Flaw | None:
    """Judge a change of configuration."""
    members = members_after(before.groups, command)
    change = f"{describe(command)} turned {before.short_form()} into {after.short_form()}"
    if members is None:
        return (
            "an invalid command changes nothing",
            f"{change}, but it is invalid with members {before.groups}",
        )
    if after.groups != members:
        what = f"{change}, whose groups are {after.groups} instead of {members}"
        return "Config.groups lists the members in sorted order", what
    if isinstance(command, Move):
        wanted = (*before.shards[: command.shard], command.group, *before.shards[command.shard + 1 :])
        return None if after.shards == wanted else ("a Move assigns that shard and changes no other", change)
    counts = {group: after.shards.count(group) for group in members}
    if sum(counts.values()) < SHARDS:
        return "balance", f"{change}, in which a shard does not belong to one of the members {members}"
    if max(counts.values()) - min(counts.values()) > 1:
        return "balance", f"{change}, in which the shard counts differ by more than one: {counts}"
    moved = sum(old != new for old, new in zip(before.shards, after.shards, strict=True))
    if moved > (fewest := fewest_moves(before.shards, members)):
        return "minimal movement", f"{change}, which moves {moved} shards where {fewest} would do"
    return None


class ControllerHistory:
    """Judges the controller's answers as they are sent.

    Configuration numbers order the commands, so linearizability needs no search: a command must take effect
    in a configuration that was the latest at some time between its first request and its answer.
    """

    def __init__(self) -> None:
        self.configs = [Config()]
        """The configurations that the controller has told clients, up to the first gap."""
        self.unanswered: set[Change] = set()
        self._told: dict[int, tuple[NodeId, Config]] = {0: ("", Config())}
        self._causes: dict[int, Change] = {}
        self._latest = 0
        self._earliest: dict[Change | Query, int] = {}  # the latest configuration at the first request
        self._refusals: list[tuple[NodeId, Change, int]] = []  # with the last configuration that may exist

    def on_request(self, command: Change | Query) -> None:
        if command not in self._earliest:
            self._earliest[command] = self._latest
            if not isinstance(command, Query):
                self.unanswered.add(command)

    def on_reply(self, server: NodeId, command: Change | Query, result: Any) -> Flaw | None:
        if not isinstance(command, Query):
            self.unanswered.discard(command)
            if result is None:
                self._refusals.append((server, command, len(self._causes) + len(self.unanswered)))
                return self._judge_refusals()
        if not isinstance(result, Config) or len(result.shards) != SHARDS or result.number < 0:
            what = f"{server} answered {describe(command)} with {result!r:.200}"
            return f"the controller returns a Config with {SHARDS} shards", what
        return (
            self._judge_order(server, command, result)
            or self._record(server, result)
            or self._judge_refusals()
        )

    def _judge_order(self, server: NodeId, command: Change | Query, config: Config) -> Flaw | None:
        number, earliest = config.number, self._earliest[command]
        answer = f"{server} answered {describe(command)} with configuration {number}"
        if isinstance(command, Query):
            wanted = command.number
            if wanted is not None and wanted >= 0 and (wanted < number or number < wanted <= earliest):
                return (
                    "a Query returns the configuration that it names",
                    f"{answer}, although {wanted} exists",
                )
            is_stale = number != wanted and number < earliest
        else:
            if (cause := self._causes.setdefault(number, command)) != command:
                return (
                    "each valid command creates a configuration",
                    f"{answer}, which {describe(cause)} created",
                )
            is_stale = number <= earliest
        if is_stale:
            return (
                LINEARIZABLE,
                f"{answer}, but configuration {earliest} existed before that command was sent",
            )
        self._latest = max(self._latest, number)
        if self._latest > (count := len(self._causes) + len(self.unanswered)):
            what = f"{answer}, but clients have sent at most {count} valid commands"
            return "exactly once: a command creates at most one configuration", what
        return None

    def _record(self, server: NodeId, config: Config) -> Flaw | None:
        other, first = self._told.setdefault(config.number, (server, config))
        if first != config:
            what = f"{server} returned {config}, but {f'{other} returned' if other else 'that is'} {first}"
            return "a configuration never changes", what
        while len(self.configs) in self._told:
            self.configs.append(self._told[len(self.configs)][1])
        for number in config.number, config.number + 1:
            cause, before = self._causes.get(number), self._told.get(number - 1)
            if cause and before and (flaw := flaw_of(before[1], cause, self._told[number][1])):
                return flaw
        return None

    def _judge_refusals(self) -> Flaw | None:
        """Once all configurations are known, find one in which each refused command was invalid."""
        if self._latest > (count := len(self._causes) + len(self.unanswered)):
            what = f"configuration {self._latest} exists, but at most {count} commands returned a new one"
            return "exactly once: a retry gets the original result", what
        while self._refusals and not self.unanswered:
            server, command, last = self._refusals.pop()
            configs = self.configs[self._earliest[command] : last + 1]
            if all(members_after(config.groups, command) is not None for config in configs):
                members = " and ".join(dict.fromkeys(f"({', '.join(one.groups)})" for one in configs))
                what = (
                    f"{server} answered {describe(command)} with None, but it is valid with members {members}"
                )
                return f"{LINEARIZABLE}, and refuses only invalid commands", what
        return None
