"""A shortcut for appends whose values may repeat: strings that no read starts with are one state.

Each order of some concurrent appends gives another string, and the plain search follows them all. But if no
read starts with a string, further appends cannot make it readable, so only its length can still matter.
Merging such strings changes no operation's result, so both success and failure are conclusive.
"""

from bisect import bisect_left
from collections.abc import Sequence
from typing import Any

from labkit.consistency.models import ANYTHING, KeyValue, KeyValueWithLengths, Model
from labkit.nodes.history import Operation


def merging_unread(model: Model, operations: Sequence[Operation], initial: Any) -> Model:
    """Return a model that allows the same orders of `operations`, with fewer states if possible."""
    appended = [op.value for op in operations if op.f == "append"]
    if type(model) not in (KeyValue, KeyValueWithLengths) or set(map(type, appended)) != {str}:
        return model

    compared = [value for op in operations if op.f == "cas" for value in op.value]
    observed = compared + [op.result for op in operations if op.f == "get"]
    stored = [initial, *(op.value for op in operations if op.f == "put")]
    if not all(isinstance(value, str | None) for value in observed + stored):
        return model
    return _MergedStrings(model, sorted(text for text in observed if text is not None))


class _MergedStrings(KeyValue):
    """An unread string's state is its length, or 0 if appends return no length."""

    def __init__(self, model: Model, sorted_reads: list[str]) -> None:
        self._model = model
        self._sorted_reads = sorted_reads

    def apply(self, state: Any, f: str, value: Any) -> Any:
        if f != "append":
            return self._model.apply(state, f, value)

        if isinstance(state, int):
            state = length = state + len(value)
        else:
            text = (state or "") + value
            length = len(text)
            state = text if self._starts_a_read(text) else length

        if type(self._model) is KeyValueWithLengths:
            return state, length
        return (0 if isinstance(state, int) else state), ANYTHING

    def _starts_a_read(self, text: str) -> bool:
        index = bisect_left(self._sorted_reads, text)
        return index < len(self._sorted_reads) and self._sorted_reads[index].startswith(text)
