"""Find the reads of list-append transactions that are wrong in any order of the transactions.

A list-append transaction appends unique values to lists and reads whole lists. An `AppendIndex` holds a
history's reads, the writer of each (key, value), and the values appended by each (transaction id, key).

`Transactions` offers these checks to the isolation checker. The anomalies have the names that Adya (1999) and
the Elle checker use. Suppose that T1 appends 1 and then 2 to an empty list:

- duplicate element: a read returns [1, 1].
- garbage read: a read returns [9], which nobody appended.
- internal: a read contradicts the steps of a single transaction. For example:
    - A read returns [2, 1], although T1 appended 1 first.
    - T1 itself then reads [1], which lacks one of its own appends.
    - T1 itself then reads [1, 2, 3], so T2's append of 3 intruded on T1. Read uncommitted allows this.
- G1a (aborted read): T2 reads [1, 2], but T1 aborted.
- dirty update: T1 aborted, but a later append built on its values, and T2 reads [1, 2, 3].
- G1b (intermediate read): T2 reads [1], which is only half of T1's work.
- incompatible order: two reads return [1, 2, 3] and [3, 1, 2], so neither is a prefix of the other.

A read's `result` is the whole list. Its `external` part omits the `own_count` values at the end that the
reader itself had appended. In messages, the transaction with operation id 0 is T1.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Any

from labkit.consistency.append_index import AppendIndex, Read
from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.reads_from import Anomaly


def anomalies(index: AppendIndex) -> Iterator[Anomaly]:
    """Yield the anomalies that no serialization order can explain, named as in Adya and Elle."""
    yield from impossible_reads(index)
    yield from incompatible_orders(index)
    for read in index.reads:
        # Stricter than `impossible_reads`: the reader's own appends must not only be present, but come last.
        if not read.ends_with_own_appends:
            yield _own_appends_anomaly(index, read)

        # Shorter reads repeat the values of the longest, so it suffices to search that one for aborted
        # appends. G1a and G1b depend on where a read ends, so every read's last value is checked too.
        is_longest = read is index.longest_read[read.key]
        values = read.external if is_longest else read.external[-1:]
        for value in values:
            yield from _dirty_read_anomalies(index, read, value)


def impossible_reads(index: AppendIndex) -> Iterator[Anomaly]:
    """Yield an anomaly for each read that every isolation level forbids, even read uncommitted."""
    for read in index.reads:
        reader_appends_to_key = bool(index.appended[read.reader.id, read.key])
        # Checking the longest read covers its prefixes, except for their readers' own appends.
        if reader_appends_to_key or read is index.longest_read[read.key] or not index.is_prefix(read):
            yield from _element_anomalies(index, read)


def incompatible_orders(index: AppendIndex) -> Iterator[Anomaly]:
    """Yield an anomaly for each read that is not a prefix of the longest read of its key."""
    for read in index.reads:
        if not index.is_prefix(read):
            longest = index.longest_read[read.key]
            yield Anomaly(f"incompatible order: {read}, but {longest}", read.reader, longest.reader)


def _element_anomalies(index: AppendIndex, read: Read) -> Iterator[Anomaly]:
    """Yield the first anomaly in a read: a duplicate, unwritten, misordered or missing element."""
    if len(set(read.result)) < len(read.result):
        yield Anomaly(f"duplicate element: {read}", read.reader)
        return

    # Each writer's values must appear in the order in which it appended them, without gaps.
    seen_per_writer = Counter[int]()
    for value in read.result:
        writer = index.writers.get((read.key, value))
        if writer is None:
            yield Anomaly(f"garbage read: {read}, but no transaction appended {value!r}", read.reader)
            return

        appended = index.appended[writer.id, read.key]
        if writer is read.reader and seen_per_writer[writer.id] == read.own_count:
            yield Anomaly(f"internal: {read} before it appended {value!r}", read.reader)
            return
        if value != appended[seen_per_writer[writer.id]]:
            problem = f"T{writer.id + 1} appended {shortened(appended)} in that order"
            yield Anomaly(f"internal: {read}, but {problem}", read.reader)
            return
        seen_per_writer[writer.id] += 1

    lacks_own_append = seen_per_writer[read.reader.id] < read.own_count
    if lacks_own_append:
        yield _own_appends_anomaly(index, read)


def _own_appends_anomaly(index: AppendIndex, read: Read) -> Anomaly:
    own_appends = index.appended[read.reader.id, read.key][: read.own_count]
    return Anomaly(f"internal: {read}, after it had itself appended {shortened(own_appends)}", read.reader)


def _dirty_read_anomalies(index: AppendIndex, read: Read, value: Any) -> Iterator[Anomaly]:
    """Yield an anomaly if `value` is from an aborted transaction (G1a) or is intermediate (G1b)."""
    writer = index.writers.get((read.key, value))
    if writer is None or writer is read.reader:
        return

    final_append = index.appended[writer.id, read.key][-1]
    if writer.outcome == "fail":
        problem = f"T{writer.id + 1}, which appended {value!r}, aborted"
        name = "G1a" if value == read.external[-1] else "dirty update"
        yield Anomaly(f"{name}: {read}, but {problem}", read.reader, writer)
    elif value == read.external[-1] and value != final_append:
        problem = f"an intermediate state: T{writer.id + 1} went on to append {final_append!r}"
        yield Anomaly(f"G1b: {read}, {problem}", read.reader, writer)
