"""Infer anomalies and dependencies from a history of list-append transactions.

A transaction appends to lists and reads whole lists, and no value is appended to a list twice. A read
therefore reveals which appends preceded it, and their version order (Kingsbury and Alvaro 2020, "Elle",
section 3). Transactions are named T1, T2 and so on, in order of invocation.

The dependencies are Adya's: a transaction overwrote (``ww``) or read (``wr``) another transaction's append,
or read a version that lacks that append (``rw``). An *unread* append is a committed append that no other
transaction read. It comes after the longest version that was read, but its order among the key's other unread
appends is unknown.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import count, pairwise
from typing import Any, NamedTuple

from labkit.consistency.cycles import Dependency, UnreadAppend
from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.reads_from import Anomaly, CannotJudge
from labkit.consistency.transaction_steps import steps_of
from labkit.nodes.history import Operation

List = tuple[Any, ...]
"""One version of a list."""


class Read(NamedTuple):
    """One read: transaction `by` read `key` and got the list `whole`.

    `own` is the number of values that the transaction had itself appended to the key before this read. `seen`
    is `whole` with these values removed from its end. If `whole` does not end with them, `seen` equals
    `whole`.
    """

    by: Operation
    key: Any
    seen: List
    whole: List
    own: int

    def __str__(self) -> str:
        return f"T{self.by.id + 1} read {shortened(list(self.whole))} in {self.key}"


class Transactions:
    """The transactions of a history, and each list's version order as far as reads reveal it."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._writers: dict[tuple[Any, Any], Operation] = {}
        self._operations = operations
        self._appended: dict[tuple[int, Any], list[Any]] = defaultdict(list)
        self._reads: list[Read] = []
        for operation in operations:
            self._take(operation)
        self._longest: dict[Any, Read] = {}
        for read in self._reads:
            if read.key not in self._longest or len(read.seen) > len(self._longest[read.key].seen):
                self._longest[read.key] = read
        known = {
            self._writers[read.key, value].id
            for read in self._longest.values()
            for value in read.seen
            if (read.key, value) in self._writers
        }
        self.committed = {
            op.id + 1: op
            for op in operations
            if op.outcome == "ok" or (op.outcome == "info" and op.id in known)
        }

    def _take(self, operation: Operation) -> None:
        is_done = operation.outcome == "ok"
        for f, key, value in steps_of(operation):
            own = self._appended[operation.id, key]
            if f == "append":
                if (key, value) in self._writers:
                    raise CannotJudge(f"{value!r} is appended to {key} twice; appended values must be unique")
                self._writers[key, value] = operation
                own.append(value)
            elif is_done:
                self._reads.append(_read(operation, key, tuple(value or ()), own))

    # -- anomalies that need no cycle -------------------------------------------------------------

    def impossible_reads(self) -> Iterator[Anomaly]:
        """Yield an anomaly for each read that every isolation level forbids, even read uncommitted."""
        for read in self._reads:
            is_own = bool(self._appended[read.by.id, read.key])
            if is_own or read is self._longest[read.key] or not self._is_prefix(read):
                yield from self._impossible(read)

    def _impossible(self, read: Read) -> Iterator[Anomaly]:
        if len(set(read.whole)) < len(read.whole):
            yield Anomaly(f"duplicate element: {read}", read.by)
            return
        counts = Counter[int]()
        for value in read.whole:
            writer = self._writers.get((read.key, value))
            if writer is None:
                yield Anomaly(f"garbage read: {read}, but no transaction appended {value!r}", read.by)
                return
            appended = self._appended[writer.id, read.key]
            if writer is read.by and counts[writer.id] == read.own:
                yield Anomaly(f"internal: {read} before it appended {value!r}", read.by)
                return
            if value != appended[counts[writer.id]]:
                what = f"T{writer.id + 1} appended {shortened(appended)} in that order"
                yield Anomaly(f"internal: {read}, but {what}", read.by)
                return
            counts[writer.id] += 1
        if counts[read.by.id] < read.own:
            yield self._internal(read)

    def _internal(self, read: Read) -> Anomaly:
        own = self._appended[read.by.id, read.key][: read.own]
        return Anomaly(f"internal: {read}, after it had itself appended {shortened(own)}", read.by)

    def _is_prefix(self, read: Read) -> bool:
        return read.seen == self._longest[read.key].seen[: len(read.seen)]

    def incompatible_orders(self) -> Iterator[Anomaly]:
        """Yield an anomaly for each read that is not a prefix of the longest read of its key."""
        for read in self._reads:
            if not self._is_prefix(read):
                longest = self._longest[read.key]
                yield Anomaly(f"incompatible order: {read}, but {longest}", read.by, longest.by)

    def anomalies(self) -> Iterator[Anomaly]:
        """Yield the anomalies that no serialization order can explain, named as in Adya and Elle."""
        yield from self.impossible_reads()
        yield from self.incompatible_orders()
        for read in self._reads:
            if len(read.seen) + read.own > len(read.whole):
                yield self._internal(read)
            for value in read.seen if read is self._longest[read.key] else read.seen[-1:]:
                yield from self._dirty(read, value)

    def _dirty(self, read: Read, value: Any) -> Iterator[Anomaly]:
        writer = self._writers.get((read.key, value))
        if writer is None or writer is read.by:
            return
        last = self._appended[writer.id, read.key][-1]
        if writer.outcome == "fail":
            what = f"T{writer.id + 1}, which appended {value!r}, aborted"
            name = "G1a" if value == read.seen[-1] else "dirty update"
            yield Anomaly(f"{name}: {read}, but {what}", read.by, writer)
        elif value == read.seen[-1] != last:
            what = f"an intermediate state: T{writer.id + 1} went on to append {last!r}"
            yield Anomaly(f"G1b: {read}, {what}", read.by, writer)

    def without_dirty_reads(self) -> Transactions:
        """Return the acknowledged transactions, with unacknowledged appends removed from their reads.

        Where dirty reads are allowed, reading a value does not prove that its writer committed.
        """

        def clean(f: str, key: Any, value: Any) -> List:
            if f == "r":
                value = tuple(one for one in value or () if self._writers[key, one].outcome == "ok")
            return f, key, value

        done = [op for op in self._operations if op.outcome == "ok"]
        if len(done) == len(self._operations):
            return self
        return Transactions([replace(op, result=[clean(*step) for step in op.result]) for op in done])

    # -- dependencies ----------------------------------------------------------------------------

    def dependencies(self) -> list[Dependency]:
        """Return every dependency between two transactions that the reads imply.

        The result's size can be quadratic in the history's length; `compact_dependencies` is linear.
        """
        edges, unread = list(self._between_versions()), self.unread_appends()
        for reader, key in self._latest_reads():
            edges += [Dependency(reader, to, "rw", key, value) for to, value in unread[key].items()]
        return [edge for edge in edges if edge.before != edge.after]

    def compact_dependencies(self) -> list[Dependency]:
        """Return the dependencies in a form whose size is linear in the history's length.

        Every reader of a key's latest version has an ``rw`` dependency on every unread append to that key.
        Instead of one edge per pair, these dependencies pass through a *hub*, an extra node with a negative
        number.

        A reader that made one of the unread appends gets direct edges, because the hub would create a false
        cycle from that reader to itself. Only the first such reader of each key gets these edges. If there is
        a second such reader, the two transactions form a lost update, which `lost_updates` reports.
        """
        edges, unread = list(self._between_versions()), self.unread_appends()
        hubs = {key: -number for number, key in enumerate(unread, 1)}
        for key, hub in hubs.items():
            edges += [Dependency(hub, to, "via", key, value) for to, value in unread[key].items()]
        bypassed = set()
        for reader, key in self._latest_reads():
            if reader in unread[key] and key not in bypassed:
                bypassed.add(key)
                edges += [Dependency(reader, to, "rw", key, value) for to, value in unread[key].items()]
            elif reader not in unread[key] and unread[key]:
                edges.append(Dependency(reader, hubs[key], "rw", key))
        return [edge for edge in edges if edge.before != edge.after]

    def lost_updates(self) -> Iterator[tuple[Dependency, Dependency]]:
        """Yield a two-edge cycle for transactions that both read a key's latest version and append to it."""
        unread, first = self.unread_appends(), dict[Any, int]()
        for two, key in self._latest_reads():
            if two in (values := unread[key]) and (one := first.setdefault(key, two)) != two:
                yield (
                    Dependency(one, two, "rw", key, values[two]),
                    Dependency(two, one, "rw", key, values[one]),
                )

    def _latest_reads(self) -> dict[tuple[int, Any], None]:
        """Return the (transaction number, key) of each read of a key's longest known version."""
        latest = (read for read in self._reads if len(read.seen) == len(self._longest[read.key].seen))
        return dict.fromkeys((read.by.id + 1, read.key) for read in latest)

    def _between_versions(self) -> Iterator[Dependency]:
        return (e for e in self._neighbours() if e.before in self.committed and e.after in self.committed)

    def _neighbours(self) -> Iterator[Dependency]:
        unread = self.unread_appends()
        for key, longest in self._longest.items():
            whole = longest.seen
            for one, two in pairwise(whole):
                yield Dependency(self._number(key, one), self._number(key, two), "ww", key, two)
            for after, value in unread[key].items() if whole else ():
                yield UnreadAppend(self._number(key, whole[-1]), after, "ww", key, value)
        for by, key, seen, *_ in self._reads:
            reader, whole = by.id + 1, self._longest[key].seen
            if seen:
                yield Dependency(self._number(key, seen[-1]), reader, "wr", key, seen[-1])
            if len(seen) < len(whole):
                value = whole[len(seen)]
                yield Dependency(reader, self._number(key, value), "rw", key, value)

    def _number(self, key: Any, value: Any) -> int:
        """Return the number of the transaction that appended `value`, or 0 if none did."""
        writer = self._writers.get((key, value))
        return writer.id + 1 if writer else 0

    def unread_appends(self) -> dict[Any, dict[int, Any]]:
        """Map each key to {committed transaction: its first append that no other transaction read}."""
        found = defaultdict[Any, dict[int, Any]](dict)
        read = {(key, value) for key, longest in self._longest.items() for value in longest.seen}
        for (key, value), writer in self._writers.items():
            if (key, value) not in read and writer.id + 1 in self.committed:
                found[key].setdefault(writer.id + 1, value)
        return found

    def in_time(self) -> Iterator[Dependency]:
        """Yield the real-time order of the transactions, without the edges that follow by transitivity."""
        answered: list[Operation] = []
        ends = [(op.returned, op) for op in self.committed.values() if op.outcome == "ok"]
        begins = [(op.invoked, op) for op in self.committed.values()]
        for at, op in sorted([*begins, *ends], key=lambda event: event[0] or 0):
            if at == op.invoked:
                yield from (Dependency(known.id + 1, op.id + 1, "time") for known in answered)
            else:
                answered = [known for known in answered if (known.returned or 0) > op.invoked] + [op]

    def compact_in_time(self) -> Iterator[Dependency]:
        """Yield a linear number of edges that represent the real-time order of the transactions.

        Each response gets a hub (an extra node), and the hubs are linked in time order. A transaction has an
        edge to the hub of its response, and an edge from the last hub before its invocation.
        """
        hubs = count(-len(self._writers) - 1, -1)  # avoids the hub numbers of `compact_dependencies`
        ends = [
            (op.returned or 0, True, number) for number, op in self.committed.items() if op.outcome == "ok"
        ]
        begins = [(op.invoked, False, number) for number, op in self.committed.items()]
        hub = 0
        for _, is_end, number in sorted([*begins, *ends]):
            target = next(hubs) if is_end else number
            if hub:
                yield Dependency(hub, target, "via")
            if is_end:
                yield Dependency(number, target, "time")
                hub = target


def _read(by: Operation, key: Any, whole: List, own: list[Any]) -> Read:
    others = len(whole) - len(own)
    is_at_end = others >= 0 and whole[others:] == tuple(own)
    return Read(by, key, whole[:others] if is_at_end else whole, whole, len(own))
