"""Walk through a large structure one level at a time, without a loop in Python over its objects."""

from collections.abc import Iterator, Set
from itertools import chain, compress, repeat
from operator import is_
from typing import Any


def by_type(objects: list[Any], without: Set[type] = frozenset()) -> dict[type, list[Any]]:
    """Group objects by their exact type, in order. Leave out the types in `without`.

    >>> by_type([1, "a", 2])
    {<class 'int'>: [1, 2], <class 'str'>: ['a']}
    """
    kinds = list(map(type, objects))
    distinct = dict.fromkeys(kinds)
    return {
        kind: objects if len(distinct) == 1 else list(compress(objects, map(is_, kinds, repeat(kind))))
        for kind in distinct
        if kind not in without
    }


class Visited:
    """A set of objects, compared by identity."""

    def __init__(self) -> None:
        self._ids: set[int] = set()
        self._kept: list[list[Any]] = []  # holding an object keeps its id unique

    def __iter__(self) -> Iterator[Any]:
        return chain.from_iterable(self._kept)

    def add_new(self, objects: list[Any], ids: list[int]) -> list[Any]:
        """Add `objects`, which have these `ids`. Return those that were not in the set, once each."""
        distinct = set(ids)
        if len(distinct) < len(ids) or not distinct.isdisjoint(self._ids):
            by_id = dict(zip(ids, objects, strict=True))
            objects = [item for key, item in by_id.items() if key not in self._ids]
        self._ids |= distinct
        self._kept.append(objects)
        return objects
