"""Reads from a trace which time limits of the specification applied, and when they expired.

Progress is guaranteed per operation: one may have to complete while most groups are down, and the next may
wait forever. A check consults this module only when it is about to report missing progress.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from itertools import combinations, permutations
from operator import itemgetter
from typing import NamedTuple

from given import CONTROLLER, ClientReply, ClientRequest, Config, GroupId, command_for, group_of, shard_of

from checks.limits import (
    ADMIN_OPERATIONS,
    CONTENTION_MS,
    HEALTHY,
    PROGRESS_MS,
    SETTLING_MS_PER_CONFIG,
    kind_of,
)
from labkit import NodeId, Operation, Simulation
from labkit.testing import Uptime


class Period:
    """The part of a run after `start_ms`, up to but not including `end_ms`, by default until now."""

    def __init__(self, run: Simulation, start_ms: float, end_ms: float | None = None) -> None:
        rows, time_us = run.trace.rows, itemgetter(0)
        start = bisect_right(rows, round(start_ms * 1000), key=time_us)
        end = None if end_ms is None else bisect_left(rows, round(end_ms * 1000), key=time_us)
        self.uptime = Uptime(run, start, HEALTHY.delay_ms[1], end=end)
        self._rows, self._servers = rows[start:end], run.system.node_ids

    def are_available(self, groups: Iterable[GroupId], clients: Sequence[NodeId] = ()) -> bool:
        """Whether a majority of each group could reach the other majorities and `clients` throughout.

        Other clients do not matter, because any client may stop.
        """
        majorities = [self._majority(group) for group in dict.fromkeys(groups)]
        return all(majorities) and self.are_connected([*clients, *(id for ids in majorities for id in ids)])

    def are_connected(self, ids: Sequence[NodeId]) -> bool:
        """Whether all of these nodes were running, with healthy links between them."""
        is_running = (self.uptime.stopped | self.uptime.inaccurate).isdisjoint(ids)
        return is_running and self.uptime.faulty.isdisjoint(permutations(ids, 2))

    def groups_asked_by(self, client: NodeId) -> set[GroupId]:
        """Return the shard groups to which a client sent requests. They show whether it knew the owner."""
        return {
            group_of(peer)
            for _, kind, node, peer, data, _ in self._rows
            if kind == "send" and node == client and type(data) is ClientRequest
        } - {CONTROLLER}

    def _majority(self, group: GroupId) -> Sequence[NodeId]:
        """Return a connected majority of a group whose other replicas were down or cut off from it, or ()."""
        replicas = [id for id in self._servers if group_of(id) == group]
        for size in range(len(replicas), len(replicas) // 2, -1):
            for ids in combinations(replicas, size):
                crossings = [(a, b) for a, b in permutations(replicas, 2) if (a in ids) != (b in ids)]
                if self.are_connected(ids) and self.uptime.used.isdisjoint(crossings):
                    return ids
        return ()


class Settling(NamedTuple):
    """A scenario waited for configuration `number` to settle. Whether it did depends on the trace."""

    number: int
    start_ms: float
    end_ms: float


class Guarantees:
    """The deadlines that the specification sets if nothing has been repaired since `start_ms`.

    Each public method returns a deadline in virtual milliseconds, or None if faults have suspended the limit.
    """

    def __init__(
        self, run: Simulation, configs: Sequence[Config], settlings: Iterable[Settling], start_ms: float
    ) -> None:
        self._run, self._configs, self._history = run, configs, list(run.history)
        changes = [one for one in self._history if kind_of(one.f) in ("join", "leave", "move")]
        unanswered = [one for one in changes if one.returned_us is None]
        created = [one for one in changes if one.result is not None]
        self._start_ms = max([start_ms, *map(_invoked_ms, unanswered), *map(_returned_ms, created)])
        self._latest = len(configs) - 1 + len(unanswered)  # an unanswered command may have taken effect
        self._is_known = not unanswered
        self._settled: int | None = None
        for number, *times_ms in settlings:
            is_long_enough = times_ms[1] - times_ms[0] > self._settling_ms(number) - 0.001
            if is_long_enough and Period(run, *times_ms).are_available(self._needed_for_health(number)):
                self._settled = number

    def settlement(self) -> float | None:
        """Every shard is in its owner's store (26.3.4 and 26.5.5)."""
        if not Period(self._run, self._start_ms).are_available(self._needed_for_health(self._latest)):
            return None
        return self._start_ms + self._settling_ms(self._latest)

    def deletion(self) -> float | None:
        """No server has a shard that has moved away. A lagging replica has more time (26.4.3)."""
        is_complete = Period(self._run, self._start_ms).are_connected(self._run.system.node_ids)
        return self.settlement() if is_complete else None

    def completion(self, clients: Iterable[NodeId]) -> float | None:
        """One of these clients completes the operation that it is waiting for."""
        pending = [one for one in self._history if one.returned_us is None and one.client in clients]
        deadlines = [self._deadline(one) for one in pending]
        return min((deadline for deadline in deadlines if deadline is not None), default=None)

    def _deadline(self, operation: Operation) -> float | None:
        start_ms = max(self._start_ms, _invoked_ms(operation))
        if kind_of(operation.f) in ADMIN_OPERATIONS:  # 26.1.6
            is_available = Period(self._run, start_ms).are_available([CONTROLLER], [operation.client])
            return start_ms + PROGRESS_MS if is_available else None
        if not self._latest:
            return None  # no shard has an owner
        if any(kind_of(one.f) == "txn" for one in self._history):
            return self._deadline_among_transactions(operation, start_ms)
        limit_ms = self._limit_of_command(operation, Period(self._run, start_ms))
        return None if limit_ms is None else start_ms + limit_ms

    def _limit_of_command(self, operation: Operation, period: Period) -> int | None:
        """Return the limit for a get, put or append in a run without transactions."""
        client = [operation.client]
        if self._settled is not None and self._is_known:
            (shard,) = _shards(operation)
            owners = [str(config.shards[shard]) for config in self._configs[self._settled :]]
            if len(set(owners)) == 1 and self._reaches_owners(operation, period):
                return PROGRESS_MS  # 26.2.4, 26.3.4 and 26.4.1
            if len(owners) == 2 and period.are_available([CONTROLLER, *owners], client):
                return self._settling_ms(self._latest)  # 26.4.2
        if period.are_available(self._needed_for_health(self._latest), client):
            return self._settling_ms(self._latest)  # 26.2.3 and 26.3.3
        return None

    def _deadline_among_transactions(self, operation: Operation, start_ms: float) -> float | None:
        """Return the deadline of 26.5.3, 26.5.4 or 26.5.6. Under contention, any completion resets it."""
        others = [
            one for one in self._history if one is not operation and kind_of(one.f) not in ADMIN_OPERATIONS
        ]
        is_alone = all(one.returned_us is not None for one in others)
        start_ms = max([start_ms, *map(_returned_ms, others)])
        period, is_settled = Period(self._run, start_ms), self._settled == self._latest
        is_independent = (
            is_settled
            and self._reaches_owners(operation, period)
            and _shards(operation).isdisjoint(self._blocked_shards(operation, period))
        )
        if not (
            is_independent or period.are_available(self._needed_for_health(self._latest), [operation.client])
        ):
            return None
        if is_alone and kind_of(operation.f) != "txn":
            return start_ms + self._settling_ms(self._latest)
        limit_ms = PROGRESS_MS if is_alone else CONTENTION_MS
        return start_ms + limit_ms + (0 if is_settled else self._settling_ms(self._latest))

    def _reaches_owners(self, operation: Operation, period: Period) -> bool:
        """Whether the owners were available, and the client knew where to go or could ask the controller."""
        first = command_for(operation.client, 0, operation).keys[0]
        client, owner = operation.client, self._configs[-1].shards[shard_of(first)]
        is_informed = period.groups_asked_by(client) <= {owner} and self._knows_a_configuration(client)
        needed = self._owners(operation) | (set() if is_informed else {CONTROLLER})
        return period.are_available(needed, [client])

    def _knows_a_configuration(self, client: NodeId) -> bool:
        """Whether the client has received one with owners. Until then, it asks only the controller."""
        return any(
            isinstance(data.result, Config) and data.result.number > 0
            for _, kind, node, _, data, _ in self._run.trace.rows
            if kind == "deliver" and node == client and type(data) is ClientReply
        )

    def _blocked_shards(self, operation: Operation, period: Period) -> set[int]:
        """Return the shards that transactions with unavailable groups may have blocked (26.5.6)."""
        transactions = [one for one in self._history if kind_of(one.f) == "txn"]
        blocked: set[int] = set()
        for one in sorted(transactions, key=lambda one: -(one.returned_us or float("inf"))):
            if not period.are_available(self._owners(one) | self._owners(operation)):
                if self._has_aged(one):
                    break  # so have all that completed before it
                blocked |= _shards(one)
        waiting = [_shards(one) for one in transactions if one.returned_us is None]
        for _ in waiting:
            blocked = blocked.union(*(shards for shards in waiting if shards & blocked))
        return blocked

    def _has_aged(self, transaction: Operation) -> bool:
        """Whether the system was healthy for 5 s after a transaction completed."""
        end_ms = _returned_ms(transaction) + PROGRESS_MS
        if transaction.returned_us is None or end_ms > self._run.now_ms:
            return False
        period = Period(self._run, _returned_ms(transaction), end_ms)
        return period.are_available(self._needed_for_health(self._latest))

    def _owners(self, operation: Operation) -> set[GroupId]:
        return {str(self._configs[-1].shards[shard]) for shard in _shards(operation)}

    def _needed_for_health(self, number: int) -> set[GroupId]:
        """Return all groups, except those that may be shut down by configuration `number` (26.3.4)."""
        if self._settled is None or number >= len(self._configs):
            return set(map(group_of, self._run.system.node_ids))
        configs = self._configs[self._settled : number + 1]
        return {CONTROLLER}.union(*(config.groups for config in configs))

    def _settling_ms(self, number: int) -> int:
        return PROGRESS_MS + SETTLING_MS_PER_CONFIG * (number - (self._settled or 0))


def _shards(operation: Operation) -> set[int]:
    return set(map(shard_of, command_for(operation.client, 0, operation).keys))


def _invoked_ms(operation: Operation) -> float:
    return (operation.invoked_us or 0) / 1000


def _returned_ms(operation: Operation) -> float:
    return (operation.returned_us or 0) / 1000
