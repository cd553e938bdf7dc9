"""The read anomalies, dependencies and real-time order of a history of list-append transactions.

A transaction's steps are (action, key, value):

    T1: [("append", "x", 1)]
    T2: [("r", "x", [1]), ("append", "x", 2)]

The main methods of `Transactions` are:

- `anomalies`: reads that are wrong in any order, such as a read of a value that nobody appended.
- `dependencies`: the order that the data implies. Above, T1 precedes T2, because T2 read T1's append.
- `in_time`: the order in real time. T1 precedes T2 if it returned before T2 was invoked.

Both orders are edges of a graph, in which a cycle is an anomaly too. Their *compact* forms use hubs.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count
from typing import Any

from labkit.consistency.append_index import AppendIndex, Read
from labkit.consistency.cycles import Dependency
from labkit.consistency.data_edges import DataEdges
from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.reads_from import Anomaly
from labkit.nodes.history import Operation


class Transactions:
    """The transactions of a history, and each list's version order as far as reads reveal it."""

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._index = AppendIndex(operations)
        self.committed = self._find_committed()
        self._edges = DataEdges(self._index, self.committed)

    def _find_committed(self) -> dict[int, Operation]:
        """Return the committed transactions by number.

        A transaction without a response (outcome "info") counts if another one read its append.
        """
        observed_ids = set()
        for key, read in self._index.longest_read.items():
            for value in read.external:  # the list that was read, without the reader's own appends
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
        return impossible_reads(self._index)

    def incompatible_orders(self) -> Iterator[Anomaly]:
        """Yield an anomaly for each read that is not a prefix of the longest read of its key."""
        return incompatible_orders(self._index)

    def anomalies(self) -> Iterator[Anomaly]:
        """Yield `impossible_reads`, `incompatible_orders` and the other wrong reads, such as dirty reads."""
        return anomalies(self._index)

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
        """Return every dependency between two transactions that the reads imply."""
        return self._edges.dependencies()

    def compact_dependencies(self) -> list[Dependency]:
        """Return the dependencies in a form whose size is linear in the history's length."""
        return self._edges.compact_dependencies()

    def lost_updates(self) -> Iterator[tuple[Dependency, Dependency]]:
        """Yield a two-edge cycle for transactions that both read a key's latest version and append to it."""
        return self._edges.lost_updates()

    def unread_appends(self) -> dict[Any, dict[int, Any]]:
        """Map each key to {committed transaction: its first append that no other transaction read}."""
        return self._edges.unread_appends()

    def in_time(self) -> Iterator[Dependency]:
        """Yield the real-time order of the transactions, without the edges that follow by transitivity."""
        return real_time_edges(self.committed)

    def compact_in_time(self) -> Iterator[Dependency]:
        """Yield a linear number of edges that represent the real-time order of the transactions."""
        # `compact_dependencies` numbers its hubs -1, -2 and so on, and has at most one per append.
        return compact_real_time_edges(self.committed, first_hub=-len(self._index.writers) - 1)


# -- Reads that are wrong in any order -------------------------------------------------------------


def anomalies(index: AppendIndex) -> Iterator[Anomaly]:
    """Yield the anomalies that no serialization order can explain, named as in Adya and Elle.

    Suppose that T1 appends 1 and then 2 to an empty list:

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
    reader itself had appended.
    """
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


# -- The real-time order, for strict serializability -----------------------------------------------


def real_time_edges(committed: Mapping[int, Operation]) -> Iterator[Dependency]:
    """Yield the real-time order of the transactions, without the edges that follow by transitivity.

    If T1 returned before T2 was invoked, the edges lead from T1 to T2. `committed` has the committed
    transactions by number. A transaction whose outcome is unknown may count as committed too, but it has no
    response, so it precedes no other transaction.

    ``op.invoked`` and ``op.returned`` are positions in the history. ``returned`` is always set if the outcome
    is "ok", so ``returned or 0`` only satisfies the type checker.
    """
    events = [(op.invoked, op) for op in committed.values()]
    events += [(op.returned or 0, op) for op in committed.values() if op.outcome == "ok"]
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


def compact_real_time_edges(committed: Mapping[int, Operation], first_hub: int) -> Iterator[Dependency]:
    """Yield a linear number of edges that represent the real-time order of the transactions.

    Each response gets a hub, and the hubs are linked in time order. A transaction has an
    edge to the hub of its response, and an edge from the last hub before its invocation. The hubs are
    numbered downwards from `first_hub`, which is negative, so that no hub has a transaction's number. An edge
    that leaves a hub has the kind "via". If T1 returned before T2 was invoked::

        T1 -time-> hub -via-> T2
    """
    events = []  # (position in the history, whether it is a response, transaction number)
    for number, op in committed.items():
        events.append((op.invoked, False, number))
        if op.outcome == "ok":
            events.append((op.returned or 0, True, number))

    hubs = count(start=first_hub, step=-1)
    last_hub = None
    for _, is_response, number in sorted(events):
        target = next(hubs) if is_response else number
        if last_hub is not None:
            yield Dependency(last_hub, target, "via")
        if is_response:
            yield Dependency(number, target, "time")
            last_hub = target
