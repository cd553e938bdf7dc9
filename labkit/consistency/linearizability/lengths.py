"""A shortcut for a key with unique puts and appends, whose appends return lengths.

The plain search would try every order of the concurrent writes. But the reads reveal the order of the writes
that they contain, and of any other write, only the length matters. `_ReadOrder` allows only such orders. It
guesses how to split the reads, so only its success is conclusive.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.chains import NotApplicable
from labkit.consistency.models import ANYTHING, ILLEGAL, Model
from labkit.nodes.history import Operation


def finds_linearization(operations: Sequence[Operation], budget: int) -> bool:
    """Whether the shortcut proves that the operations on an initially missing key are linearizable."""
    if not {"put", "append"} <= {op.f for op in operations} <= {"get", "put", "append"}:
        return False
    try:
        model = _ReadOrder(operations)
    except NotApplicable:
        return False
    return bool(find_order(list(map(model.simplified, operations)), model, model.initial, budget).legal)


class _ReadOrder(Model):
    """A state is (last written string, length of the value, reads that must still see it).

    A string that no read contains is replaced by its length.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        writes = [op for op in operations if op.f != "get"]
        self._writes = {op.value: op.f for op in writes if isinstance(op.value, str) and op.value}
        if len(self._writes) < len(writes):
            raise NotApplicable
        self._sizes = sorted(set(map(len, self._writes)), reverse=True)
        self._previous: dict[str, str | None] = {}
        self._last_seen = {op.id: self._split(op.result) for op in operations if op.f == "get"}
        self._read_counts = Counter(self._last_seen.values())
        self._next = {
            before: part for part, before in self._previous.items() if self._writes[part] == "append"
        }
        self.initial = None, 0, self._read_counts[None]

    def _split(self, text: Any) -> str | None:
        """Record the order of the written strings in `text`, preferring long ones. Return the last."""
        if text is not None and not (isinstance(text, str) and text):
            raise NotApplicable
        last = None
        while text:
            part = next((text[:size] for size in self._sizes if text[:size] in self._writes), None)
            if part is None or self._previous.setdefault(part, last) != last:
                raise NotApplicable
            if last is not None and self._writes[part] == "put":
                raise NotApplicable
            last, text = part, text[len(part) :]
        return last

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
