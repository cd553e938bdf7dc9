"""A cheap test of whether anything has been assigned to some objects or collections.

Checks and the grader use it to notice that a student's program has changed its global state.
"""

import gc
import operator
from collections.abc import Iterable
from itertools import chain
from typing import Any


class References:
    """Detects assignments: it records what `objects` refer to directly, and the items of `collections`.

    For example, ``References([], [table.values()])`` notices ``table["x"] = []``, but not
    ``table["x"].append(1)``. It is much cheaper to compare than snapshots, because no loop runs in Python.
    """

    def __init__(self, objects: Iterable[Any], collections: Iterable[Iterable[Any]]) -> None:
        # All references go into one flat list. Without a separator, [a, b], [] would look like [a], [b].
        separator = (object(),)
        self._objects = _each_followed_by(separator, objects)
        self._collections = _each_followed_by(separator, collections)
        self._before = self._current()

    def are_unchanged(self) -> bool:
        """Whether every reference still leads to the same object."""
        now = self._current()
        return len(now) == len(self._before) and all(map(operator.is_, now, self._before))

    def _current(self) -> list[Any]:
        return [*gc.get_referents(*self._objects), *chain.from_iterable(self._collections)]


def _each_followed_by(separator: object, items: Iterable[Any]) -> list[Any]:
    separated = []
    for item in items:
        separated += [item, separator]
    return separated
