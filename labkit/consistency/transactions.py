"""Infer anomalies and dependencies from a history of list-append transactions.

A transaction appends to lists and reads whole lists, and no value is appended to a list twice. A read
therefore reveals which appends preceded it, and their version order (Kingsbury and Alvaro 2020, "Elle",
section 3). Transactions are named T1, T2 and so on, in order of invocation: a transaction's *number* is its
operation id plus one.

The dependencies are Adya's: a transaction overwrote (``ww``) or read (``wr``) another transaction's append,
or read a version that lacks that append (``rw``). An *unread* append is a committed append that no other
transaction read. It comes after the longest version that was read, but its order among the key's other unread
appends is unknown.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain, count, pairwise
from typing import Any, NamedTuple

from labkit.consistency.cycles import Dependency, UnreadAppend
from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.reads_from import Anomaly, CannotJudge
from labkit.consistency.transaction_steps import steps_of
from labkit.nodes.history import Operation

Version = tuple[Any, ...]
"""One version of a list."""


class Read(NamedTuple):
    """One read: the transaction `reader` read `key` and got the list `result`."""

    reader: Operation
    key: Any
    external: Version
    """`result` without the reader's own appends at its end. If it does not end with them, all of `result`."""
    result: Version
    own_count: int
    """The number of values that the reader had itself appended to the key before this read."""

    def __str__(self) -> str:
        return f"T{self.reader.id + 1} read {shortened(list(self.result))} in {self.key}"


class Transactions:
    """The transactions of a history, and each list's version order as far as reads reveal it."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._writers: dict[tuple[Any, Any], Operation] = {}  # by (key, appended value)
        self._appended: dict[tuple[int, Any], list[Any]] = defaultdict(list)  # by (operation id, key)
        self._reads: list[Read] = []
        for operation in operations:
            self._record_steps(operation)

        self._longest_read: dict[Any, Read] = {}  # by key
        for read in self._reads:
            longest = self._longest_read.get(read.key)
            if longest is None or len(read.external) > len(longest.external):
                self._longest_read[read.key] = read

        self.committed = self._find_committed()

    def _find_committed(self) -> dict[int, Operation]:
        """Return the committed transactions by number. One without a response counts if it was read from."""
        observed_ids = set()
        for key, read in self._longest_read.items():
            for value in read.external:
                if writer := self._writers.get((key, value)):
                    observed_ids.add(writer.id)

        committed = {}
        for op in self._operations:
            if op.outcome == "ok" or (op.outcome == "info" and op.id in observed_ids):
                committed[op.id + 1] = op
        return committed

    def _record_steps(self, operation: Operation) -> None:
        is_acknowledged = operation.outcome == "ok"
        for action, key, value in steps_of(operation):
            own_appends = self._appended[operation.id, key]
            if action == "append":
                if (key, value) in self._writers:
                    raise CannotJudge(f"{value!r} is appended to {key} twice; appended values must be unique")
                self._writers[key, value] = operation
                own_appends.append(value)
            elif is_acknowledged:
                self._reads.append(_make_read(operation, key, tuple(value or ()), own_appends))

    # -- anomalies that need no cycle -------------------------------------------------------------

    def impossible_reads(self) -> Iterator[Anomaly]:
        """Yield an anomaly for each read that every isolation level forbids, even read uncommitted."""
        for read in self._reads:
            reader_appends_to_key = bool(self._appended[read.reader.id, read.key])
            # Checking the longest read covers its prefixes, except for their readers' own appends.
            if reader_appends_to_key or read is self._longest_read[read.key] or not self._is_prefix(read):
                yield from self._check_elements(read)

    def _check_elements(self, read: Read) -> Iterator[Anomaly]:
        """Yield the first anomaly in a read: a duplicate, unwritten, misordered or missing element."""
        if len(set(read.result)) < len(read.result):
            yield Anomaly(f"duplicate element: {read}", read.reader)
            return

        seen_per_writer = Counter[int]()
        for value in read.result:
            writer = self._writers.get((read.key, value))
            if writer is None:
                yield Anomaly(f"garbage read: {read}, but no transaction appended {value!r}", read.reader)
                return

            appended = self._appended[writer.id, read.key]
            if writer is read.reader and seen_per_writer[writer.id] == read.own_count:
                yield Anomaly(f"internal: {read} before it appended {value!r}", read.reader)
                return
            if value != appended[seen_per_writer[writer.id]]:
                problem = f"T{writer.id + 1} appended {shortened(appended)} in that order"
                yield Anomaly(f"internal: {read}, but {problem}", read.reader)
                return
            seen_per_writer[writer.id] += 1

        if seen_per_writer[read.reader.id] < read.own_count:
            yield self._own_appends_anomaly(read)

    def _own_appends_anomaly(self, read: Read) -> Anomaly:
        own_appends = self._appended[read.reader.id, read.key][: read.own_count]
        return Anomaly(
            f"internal: {read}, after it had itself appended {shortened(own_appends)}", read.reader
        )

    def _is_prefix(self, read: Read) -> bool:
        return read.external == self._longest_read[read.key].external[: len(read.external)]

    def incompatible_orders(self) -> Iterator[Anomaly]:
        """Yield an anomaly for each read that is not a prefix of the longest read of its key."""
        for read in self._reads:
            if not self._is_prefix(read):
                longest = self._longest_read[read.key]
                yield Anomaly(f"incompatible order: {read}, but {longest}", read.reader, longest.reader)

    def anomalies(self) -> Iterator[Anomaly]:
        """Yield the anomalies that no serialization order can explain, named as in Adya and Elle."""
        yield from self.impossible_reads()
        yield from self.incompatible_orders()
        for read in self._reads:
            ends_with_own_appends = len(read.external) + read.own_count <= len(read.result)
            if not ends_with_own_appends:
                yield self._own_appends_anomaly(read)

            # The longest read covers every value. In a shorter read, only the last value can reveal more.
            is_longest = read is self._longest_read[read.key]
            values = read.external if is_longest else read.external[-1:]
            for value in values:
                yield from self._check_dirty_read(read, value)

    def _check_dirty_read(self, read: Read, value: Any) -> Iterator[Anomaly]:
        """Yield an anomaly if `value` is from an aborted transaction (G1a) or is intermediate (G1b)."""
        writer = self._writers.get((read.key, value))
        if writer is None or writer is read.reader:
            return

        final_append = self._appended[writer.id, read.key][-1]
        if writer.outcome == "fail":
            problem = f"T{writer.id + 1}, which appended {value!r}, aborted"
            name = "G1a" if value == read.external[-1] else "dirty update"
            yield Anomaly(f"{name}: {read}, but {problem}", read.reader, writer)
        elif value == read.external[-1] and value != final_append:
            problem = f"an intermediate state: T{writer.id + 1} went on to append {final_append!r}"
            yield Anomaly(f"G1b: {read}, {problem}", read.reader, writer)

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
                value = tuple(element for element in elements if self._writers[key, element].outcome == "ok")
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
        number.

        A reader that made one of the unread appends gets direct edges, because the hub would create a false
        cycle from that reader to itself. Only the first such reader of each key gets these edges. If there is
        a second such reader, the two transactions form a lost update, which `lost_updates` reports.
        """
        edges = list(self._committed_dependencies())
        unread = self.unread_appends()

        hubs = {key: -number for number, key in enumerate(unread, 1)}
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
        """Return the (transaction number, key) of each read of a key's longest known version."""
        latest = (
            read for read in self._reads if len(read.external) == len(self._longest_read[read.key].external)
        )
        return dict.fromkeys((read.reader.id + 1, read.key) for read in latest)

    def _committed_dependencies(self) -> Iterator[Dependency]:
        """Yield the dependencies between committed transactions, except ``rw`` edges to unread appends."""
        for edge in chain(self._write_dependencies(), self._read_dependencies()):
            if edge.before in self.committed and edge.after in self.committed:
                yield edge

    def _write_dependencies(self) -> Iterator[Dependency]:
        """Yield ``ww`` edges along each key's longest version, and from its end to each unread append."""
        unread = self.unread_appends()
        for key, read in self._longest_read.items():
            longest = read.external
            for previous, value in pairwise(longest):
                previous_writer = self._writer_number(key, previous)
                yield Dependency(previous_writer, self._writer_number(key, value), "ww", key, value)
            if longest:
                last_writer = self._writer_number(key, longest[-1])
                for writer, value in unread[key].items():
                    yield UnreadAppend(last_writer, writer, "ww", key, value)

    def _read_dependencies(self) -> Iterator[Dependency]:
        """Order each reader after the last append that it saw (``wr``), and before the next one (``rw``)."""
        for read in self._reads:
            reader = read.reader.id + 1
            key = read.key
            if read.external:
                last_seen = read.external[-1]
                yield Dependency(self._writer_number(key, last_seen), reader, "wr", key, last_seen)

            longest = self._longest_read[key].external
            if len(read.external) < len(longest):
                first_missed = longest[len(read.external)]
                yield Dependency(reader, self._writer_number(key, first_missed), "rw", key, first_missed)

    def _writer_number(self, key: Any, value: Any) -> int:
        """Return the number of the transaction that appended `value`, or 0 if none did."""
        writer = self._writers.get((key, value))
        return writer.id + 1 if writer else 0

    def unread_appends(self) -> dict[Any, dict[int, Any]]:
        """Map each key to {committed transaction: its first append that no other transaction read}."""
        unread = defaultdict[Any, dict[int, Any]](dict)
        observed = {(key, value) for key, read in self._longest_read.items() for value in read.external}
        for (key, value), writer in self._writers.items():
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
            if position == op.invoked:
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

        hubs = count(-len(self._writers) - 1, -1)  # avoids the hub numbers of `compact_dependencies`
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


def _make_read(reader: Operation, key: Any, result: Version, own_appends: list[Any]) -> Read:
    external_count = len(result) - len(own_appends)
    ends_with_own_appends = external_count >= 0 and result[external_count:] == tuple(own_appends)
    external = result[:external_count] if ends_with_own_appends else result
    return Read(reader, key, external, result, len(own_appends))
