"""Python 3.15's ``frozendict``, under a name that also exists in 3.14."""

import builtins
from collections.abc import Iterable, Iterator, Mapping
from itertools import batched, chain
from typing import Any


class frozendict(Mapping[Any, Any]):  # noqa: N801 - shown by this name
    """In Python 3.14, this stands for a ``frozendict`` of a file that was written with 3.15."""

    def __init__(self, pairs: Iterable[tuple[Any, Any]] = ()) -> None:
        self._items = dict(pairs)

    def __getitem__(self, key: Any) -> Any:
        return self._items[key]

    def __iter__(self) -> Iterator[Any]:
        return iter(self._items)

    def __len__(self) -> int:
        return len(self._items)

    def __hash__(self) -> int:
        return hash(frozenset(self._items.items()))

    def __repr__(self) -> str:
        return f"frozendict({self._items})"


FrozenDict: Any = getattr(builtins, "frozendict", frozendict)
IS_BUILT_IN = FrozenDict is not frozendict


def keys_and_values(mapping: Mapping[Any, Any]) -> tuple[Any, ...]:
    """Return the first key, its value, the second key and so on.

    >>> keys_and_values({"b": 1, "a": 2})
    ('b', 1, 'a', 2)
    """
    return tuple(chain.from_iterable(mapping.items()))


def from_keys_and_values(parts: Iterable[Any]) -> Any:
    """Invert ``keys_and_values``. Raises ValueError if a key has no value."""
    return FrozenDict(batched(parts, 2, strict=True))
