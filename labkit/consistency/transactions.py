"""Infer the dependencies between list-append transactions, in which the isolation checker looks for cycles.

A transaction appends to lists and reads whole lists, and no value is appended to a list twice. A read
therefore reveals the order of the appends (Kingsbury and Alvaro 2020, "Elle", section 3). Suppose that T1
appends 1 to x, T2 appends 2, T3 reads [1], and T4 reads [1, 2]. Adya's three kinds of dependency are then:

- ``ww``: T1 precedes T2, which appended after it.
- ``wr``: T1 precedes T3, and T2 precedes T4, which read their appends.
- ``rw``: T3 precedes T2, whose append it did not see.

The longest list that was read, here [1, 2], is the key's *latest version*. Only a read's `external` part
counts, which omits the reader's own appends. A committed append that no other transaction read is *unread*.
It comes after the latest version, but its order among the key's other unread appends is unknown.

A transaction's *number*, as in T1, is its operation id plus one.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain, count, pairwise
from typing import Any

from labkit.consistency import read_anomalies
from labkit.consistency.append_index import AppendIndex, Read, Version
from labkit.consistency.cycles import Dependency, UnreadAppend
from labkit.consistency.reads_from import Anomaly
from labkit.nodes.history import Operation

__all__ = ["Read", "Transactions", "Version"]


class Transactions:
    """The transactions of a history, and each list's version order as far as reads reveal it."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._index = AppendIndex(operations)
        self.committed = self._find_committed()

    def _find_committed(self) -> dict[int, Operation]:
        """Return the committed transactions by number.

        A transaction without a response (outcome "info") counts if another one read its append.
        """
        observed_ids = set()
        for key, read in self._index.longest_read.items():
            for value in read.external:
                if writer := self._index.writers.get((key, value)):
                    observed_ids.add(writer.id)

        committed = {}
        for op in self._operations:
            if op.outcome == "ok" or (op.outcome == "info" and op.id in observed_ids):
                committed[op.id + 1] = op
        return committed

    # -- anomalies that need no cycle -------------------------------------------------------------

    def impossible_reads(self) -> Iterator[Anomaly]:
        """Yield an anomaly for each read that every isolation level forbids, even read uncommitted."""
        return read_anomalies.impossible_reads(self._index)

    def incompatible_orders(self) -> Iterator[Anomaly]:
        """Yield an anomaly for each read that is not a prefix of the longest read of its key."""
        return read_anomalies.incompatible_orders(self._index)

    def anomalies(self) -> Iterator[Anomaly]:
        """Yield the anomalies that no serialization order can explain, named as in Adya and Elle."""
        return read_anomalies.anomalies(self._index)

    def without_dirty_reads(self) -> Transactions:
        """Return the acknowledged transactions, with unacknowledged appends removed from their reads.

        Where dirty reads are allowed, reading a value does not prove that its writer committed.
        """
        acknowledged = [op for op in self._operations if op.outcome == "ok"]
        if len(acknowledged) == len(self._operations):
            return self
        return Transactions([self._without_dirty_values(op) for op in acknowledged])

    def _without_dirty_values(self, transaction: Operation) -> Operation:
        steps = []
        for action, key, value in transaction.result:
            if action == "r":
                elements = value or ()
                value = tuple(
                    element for element in elements if self._index.writers[key, element].outcome == "ok"
                )
            steps.append((action, key, value))
        return replace(transaction, result=steps)

    # -- dependencies ----------------------------------------------------------------------------

    def dependencies(self) -> list[Dependency]:
        """Return every dependency between two transactions that the reads imply.

        The result's size can be quadratic in the history's length; `compact_dependencies` is linear.
        """
        edges = list(self._committed_dependencies())
        unread = self.unread_appends()
        for reader, key in self._latest_reads():
            edges += _edges_to_writers(reader, "rw", key, unread[key])
        return [edge for edge in edges if edge.before != edge.after]

    def compact_dependencies(self) -> list[Dependency]:
        """Return the dependencies in a form whose size is linear in the history's length.

        Every reader of a key's latest version has an ``rw`` dependency on every unread append to that key.
        Instead of one edge per pair, these dependencies pass through a *hub*, an extra node with a negative
        number: ``reader -rw-> hub -via-> writer``.

        A reader that made one of the unread appends gets direct edges, because the hub would create a false
        cycle from that reader to itself. Only the first such reader of each key gets these edges. If there is
        a second such reader, the two transactions form a lost update, which `lost_updates` reports.
        """
        edges = list(self._committed_dependencies())
        unread = self.unread_appends()

        hubs = {key: -number for number, key in enumerate(unread, start=1)}
        for key, hub in hubs.items():
            edges += _edges_to_writers(hub, "via", key, unread[key])

        keys_with_direct_edges = set()
        for reader, key in self._latest_reads():
            if reader in unread[key] and key not in keys_with_direct_edges:
                keys_with_direct_edges.add(key)
                edges += _edges_to_writers(reader, "rw", key, unread[key])
            elif reader not in unread[key] and unread[key]:
                edges.append(Dependency(reader, hubs[key], "rw", key))
        return [edge for edge in edges if edge.before != edge.after]

    def lost_updates(self) -> Iterator[tuple[Dependency, Dependency]]:
        """Yield a two-edge cycle for transactions that both read a key's latest version and append to it."""
        unread = self.unread_appends()
        first_updaters: dict[Any, int] = {}
        for reader, key in self._latest_reads():
            value_by_writer = unread[key]
            if reader not in value_by_writer:
                continue
            first = first_updaters.setdefault(key, reader)
            if first != reader:
                yield (
                    Dependency(first, reader, "rw", key, value_by_writer[reader]),
                    Dependency(reader, first, "rw", key, value_by_writer[first]),
                )

    def _latest_reads(self) -> dict[tuple[int, Any], None]:
        """Return an ordered set of (transaction number, key) for the reads of a key's latest version."""
        latest = (
            read
            for read in self._index.reads
            if len(read.external) == len(self._index.longest_read[read.key].external)
        )
        return dict.fromkeys((read.reader.id + 1, read.key) for read in latest)

    def _committed_dependencies(self) -> Iterator[Dependency]:
        """Yield the dependencies between committed transactions, except ``rw`` edges to unread appends."""
        for edge in chain(self._write_dependencies(), self._read_dependencies()):
            if edge.before in self.committed and edge.after in self.committed:
                yield edge

    def _write_dependencies(self) -> Iterator[Dependency]:
        """Yield ``ww`` edges along each key's latest version, and from its end to each unread append."""
        unread = self.unread_appends()
        for key, read in self._index.longest_read.items():
            latest_version = read.external
            for previous, value in pairwise(latest_version):
                previous_writer = self._writer_number(key, previous)
                yield Dependency(previous_writer, self._writer_number(key, value), "ww", key, value)
            if latest_version:
                last_writer = self._writer_number(key, latest_version[-1])
                for writer, value in unread[key].items():
                    yield UnreadAppend(last_writer, writer, "ww", key, value)

    def _read_dependencies(self) -> Iterator[Dependency]:
        """Order each reader after the last append that it saw (``wr``), and before the next one (``rw``)."""
        for read in self._index.reads:
            reader = read.reader.id + 1
            key = read.key
            if read.external:
                last_seen = read.external[-1]
                yield Dependency(self._writer_number(key, last_seen), reader, "wr", key, last_seen)

            latest_version = self._index.longest_read[key].external
            if len(read.external) < len(latest_version):
                first_missed = latest_version[len(read.external)]
                yield Dependency(reader, self._writer_number(key, first_missed), "rw", key, first_missed)

    def _writer_number(self, key: Any, value: Any) -> int:
        """Return the number of the transaction that appended `value`, or 0 if none did.

        No transaction has the number 0, so `_committed_dependencies` discards its edges.
        """
        writer = self._index.writers.get((key, value))
        return writer.id + 1 if writer else 0

    def unread_appends(self) -> dict[Any, dict[int, Any]]:
        """Map each key to {committed transaction: its first append that no other transaction read}."""
        unread = defaultdict[Any, dict[int, Any]](dict)
        observed = {(key, value) for key, read in self._index.longest_read.items() for value in read.external}
        for (key, value), writer in self._index.writers.items():
            if (key, value) not in observed and writer.id + 1 in self.committed:
                unread[key].setdefault(writer.id + 1, value)
        return unread

    def in_time(self) -> Iterator[Dependency]:
        """Yield the real-time order of the transactions, without the edges that follow by transitivity."""
        events = [(op.invoked, op) for op in self.committed.values()]
        events += [(op.returned or 0, op) for op in self.committed.values() if op.outcome == "ok"]
        events.sort(key=lambda event: event[0])

        frontier: list[Operation] = []  # the completed transactions that precede no other completed one
        for position, op in events:
            is_invocation = position == op.invoked
            if is_invocation:
                for earlier in frontier:
                    yield Dependency(earlier.id + 1, op.id + 1, "time")
            else:
                frontier = [other for other in frontier if (other.returned or 0) > op.invoked]
                frontier.append(op)

    def compact_in_time(self) -> Iterator[Dependency]:
        """Yield a linear number of edges that represent the real-time order of the transactions.

        Each response gets a hub (an extra node), and the hubs are linked in time order. A transaction has an
        edge to the hub of its response, and an edge from the last hub before its invocation.
        """
        events = []  # (position in the history, whether it is a response, transaction number)
        for number, op in self.committed.items():
            events.append((op.invoked, False, number))
            if op.outcome == "ok":
                events.append((op.returned or 0, True, number))

        # `compact_dependencies` numbers its hubs -1, -2 and so on, and has at most one per append.
        hubs = count(start=-len(self._index.writers) - 1, step=-1)
        last_hub = None
        for _, is_response, number in sorted(events):
            target = next(hubs) if is_response else number
            if last_hub is not None:
                yield Dependency(last_hub, target, "via")
            if is_response:
                yield Dependency(number, target, "time")
                last_hub = target


def _edges_to_writers(source: int, kind: str, key: Any, value_by_writer: dict[int, Any]) -> list[Dependency]:
    return [Dependency(source, writer, kind, key, value) for writer, value in value_by_writer.items()]
