"""Infer the dependencies between list-append transactions, in which the isolation checker looks for cycles.

No value is appended to a list twice. A read therefore reveals the order of the appends (Kingsbury and Alvaro
2020, "Elle", section 3). Suppose that T1 appends 1 to x, T2 appends 2, T3 reads [1], and T4 reads [1, 2].
Adya's three kinds of dependency are then:

- ``ww``: T1 precedes T2, which appended after it.
- ``wr``: T1 precedes T3, and T2 precedes T4, which read their appends.
- ``rw``: T3 precedes T2, whose append it did not see.

The longest list that was read, here [1, 2], is the key's *latest version*. Only a read's `external` part
counts, which omits the reader's own appends. A committed append that no other transaction read is *unread*.
It comes after the latest version, but its order among the key's other unread appends is unknown. If T5
appends 3 and nobody reads it, then T2 precedes T5 (``ww``), and so does T4 (``rw``).
"""

from collections import defaultdict
from collections.abc import Container, Iterator
from itertools import chain, pairwise
from typing import Any

from labkit.consistency.append_index import AppendIndex
from labkit.consistency.cycles import Dependency, UnreadAppend

NO_TRANSACTION = 0


class DataEdges:
    """The dependencies that the reads in `index` imply between the transactions numbered in `committed`."""

    def __init__(self, index: AppendIndex, committed: Container[int]) -> None:
        self._index = index
        self.committed = committed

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
        Instead of one edge per pair, these dependencies pass through a hub:
        ``reader -rw-> hub -via-> writer``.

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

    def unread_appends(self) -> dict[Any, dict[int, Any]]:
        """Map each key to {committed transaction: its first append that no other transaction read}."""
        unread = defaultdict[Any, dict[int, Any]](dict)
        observed = {(key, value) for key, read in self._index.longest_read.items() for value in read.external}
        for (key, value), writer in self._index.writers.items():
            if (key, value) not in observed and writer.id + 1 in self.committed:
                unread[key].setdefault(writer.id + 1, value)
        return unread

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
        """Return the number of the transaction that appended `value`, or `NO_TRANSACTION`."""
        writer = self._index.writers.get((key, value))
        return writer.id + 1 if writer else NO_TRANSACTION


def _edges_to_writers(source: int, kind: str, key: Any, value_by_writer: dict[int, Any]) -> list[Dependency]:
    return [Dependency(source, writer, kind, key, value) for writer, value in value_by_writer.items()]
