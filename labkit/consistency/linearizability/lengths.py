"""A shortcut for a key with unique puts and appends, whose appends return lengths.

The plain search would try every order of the concurrent writes. But the reads reveal the order of the writes
that they contain, and of any other write, only the length matters. `_ReadOrder` allows only such orders. If
one written string is a prefix of another, it guesses how to split the reads, so only success is conclusive.

`has_impossible_length` needs no search, and no unique values. Shrinking uses it.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

from labkit.consistency.linearizability.appends import find_prefix
from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.chains import NotApplicable
from labkit.consistency.linearizability.search import SearchOutcome
from labkit.consistency.linearizability.shrinking import return_position
from labkit.consistency.models import ANYTHING, ILLEGAL, KeyValueWithLengths, Model
from labkit.nodes.history import Operation


def find_order_by_reads(
    operations: Sequence[Operation], model: Model, initial: Any, budget: int
) -> SearchOutcome:
    """Like `find_order`, but without `states`. `legal` is also None if the shortcut cannot decide."""
    undecided = SearchOutcome(legal=None, nodes=0)
    applies = type(model) is KeyValueWithLengths and initial is None
    if not (applies and {"append"} <= {op.f for op in operations} <= {"get", "put", "append"}):
        return undecided
    try:
        read_order = _ReadOrder(operations)
    except NotApplicable:
        return undecided

    outcome = find_order(list(map(read_order.simplified, operations)), read_order, read_order.initial, budget)
    if not outcome.legal and not read_order.is_exact:
        return replace(undecided, nodes=outcome.nodes)
    by_id = {op.id: op for op in operations}
    stuck = by_id[outcome.stuck.id] if outcome.stuck else None
    return SearchOutcome(outcome.legal, outcome.nodes, [by_id[op.id] for op in outcome.order], stuck)


def has_impossible_length(operations: Sequence[Operation], initial: Any) -> bool:
    """Whether the lengths alone prove a violation, however many writes lack a response."""
    writes = [op for op in operations if op.f != "get"]
    texts = [initial, *(op.value for op in writes)]
    appends = [op for op in writes if op.f == "append" and op.outcome == "ok" and op.value]
    if not all(isinstance(text, str | None) for text in texts):
        return False
    total = sum(len(text or "") for text in texts)
    if any(
        not isinstance(op.result, int | float) or not len(op.value) <= op.result <= total for op in appends
    ):
        return True

    # After the last put or delete, the value only grows, so the lengths give the order of the appends.
    last_reset = max((return_position(op) for op in writes if op.f != "append"), default=-1)
    growing = sorted((op for op in appends if op.invoked > last_reset), key=lambda op: op.result)
    shortest = min((len(text) for text in texts if text), default=0)
    for first, second in pairwise(growing):
        gap = second.result - len(second.value) - first.result  # other appends must fill it
        if (gap != 0 and gap < shortest) or return_position(second) < first.invoked:
            return True
    return False


class _ReadOrder(Model):
    """A state is (last written string, length of the value, reads that must still see it).

    A string that no read contains is replaced by its length.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        writes = [op for op in operations if op.f != "get"]
        self._writes = {op.value: op for op in writes if isinstance(op.value, str) and op.value}
        if len(self._writes) < len(writes):
            raise NotApplicable
        self.is_exact = find_prefix(self._writes) is None
        self._sizes = sorted(set(map(len, self._writes)), reverse=True)
        self._previous: dict[str, str | None] = {}
        self._latest_split: tuple[str, str | None] = "", None  # a value, and its last written string
        reads = sorted((op for op in operations if op.f == "get"), key=lambda op: str(op.result))
        self._last_seen = {op.id: self._split(op) for op in reads}
        self._read_counts = Counter(self._last_seen.values())
        self._next = {
            before: part for part, before in self._previous.items() if self._writes[part].f == "append"
        }
        self.initial = None, 0, self._read_counts[None]

    def _split(self, read: Operation) -> str | None:
        """Record the order of the written strings in the value that was read. Return the last."""
        text = read.result
        if text is None:
            return None
        if not (isinstance(text, str) and text):
            raise NotApplicable

        # Continue where the previous read ended, unless it is short enough to be a prefix by accident.
        known, last = self._latest_split
        position = len(known)
        if position <= self._sizes[0] or not text.startswith(known):
            last, position = None, 0
        while position < len(text):
            part = self._written_at(position, read)
            if self._previous.setdefault(part, last) != last:
                raise NotApplicable
            if last is not None and self._writes[part].f == "put":
                raise NotApplicable
            last, position = part, position + len(part)
        self._latest_split = text, last
        return last

    def _written_at(self, position: int, read: Operation) -> str:
        """Return a written string that the read has at `position`: if possible, the longest that fits."""
        prefixes = (read.result[position : position + size] for size in self._sizes)
        writes = [self._writes[prefix] for prefix in prefixes if prefix in self._writes]
        if not writes:
            raise NotApplicable

        def fits(write: Operation) -> bool:
            if write.invoked > (read.returned or 0):
                return False
            if write.f == "put":
                return position == 0
            return write.outcome != "ok" or write.result == position + len(write.value)

        part: str = next(filter(fits, writes), writes[0]).value
        return part

    def simplified(self, op: Operation) -> Operation:
        if op.f == "get":
            return replace(op, value=self._last_seen[op.id])
        return op if op.value in self._previous else replace(op, value=len(op.value))

    def apply(self, state: Any, f: str, value: Any) -> Any:
        last, length, reads_left = state
        if f == "get":
            return ((last, length, reads_left - 1), ANYTHING) if value == last and reads_left else ILLEGAL
        if reads_left or self._next.get(last, value) != value:
            return ILLEGAL

        size = value if isinstance(value, int) else len(value)
        if f == "put":
            return (value, size, self._read_counts[value]), ANYTHING
        if self._previous.get(value, last) != last:
            return ILLEGAL
        return (value, length + size, self._read_counts[value]), length + size
