"""Choose the keys of a long log or dict that get a column in a table of replicas.

If replicas with 20 log entries begin to differ at index 8, the important keys are 8 and the last index.
Their neighbours get the remaining columns:

>>> keys = range(1, 21)
>>> shown = with_neighbours(keys, important=[8, 20], limit=5)
>>> ["gap" if key is MISSING else key for key in with_gaps(keys, shown)]
['gap', 7, 8, 9, 'gap', 19, 20]
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from itertools import groupby
from typing import Any

from labkit.state.cells import ReplicaRow
from labkit.state.state_change import changed_keys
from labkit.state.text import brief
from labkit.state.values import MISSING

DIGITS_MAX = 20
"""For sorting, the numbers in a key are padded to this length."""


def important_keys(
    rows: Sequence[ReplicaRow], keys: Sequence[Any], differing: Sequence[Any], mentioned: Collection[str]
) -> list[Any]:
    """Return the keys that should get a column, the most important first.

    The replicas disagree at the `differing` keys. `mentioned` has the words of the failure's description.
    A row's ``conflicts`` are its entries that violate an invariant.
    """
    conflicts: list[Any] = []
    changed: list[Any] = []
    for row in rows:
        conflicts += row.conflicts
        changed += changed_keys(row.old_entries, row.entries)
    named = [key for key in keys if type(key) in (int, str) and brief(key).strip("'") in mentioned]

    return [
        *conflicts,
        *differing[:1],  # where the replicas begin to differ
        *changed[:1],  # the first change of the current step
        *named[-3:],  # the last keys that the failure's description mentions
        *_extreme_indexes(rows),
        *differing[1:3],  # the next two differences
    ]


def _extreme_indexes(rows: Sequence[ReplicaRow]) -> list[int]:
    """Return the highest commit index and last index among the nodes, and then the lowest of each."""
    commit_indexes = [row.field.commit_index for row in rows if row.field.commit_index]
    last_indexes = [max(row.entries) for row in rows if set(map(type, row.entries)) == {int}]
    groups = [indexes for indexes in (commit_indexes, last_indexes) if indexes]
    return [*map(max, groups), *map(min, groups)]


def nearest_key(keys: Sequence[Any], around: Any) -> Any:
    """Return the index closest to `around`, or else `around` itself."""
    indexes = [key for key in keys if type(key) is type(around) is int]
    return min(indexes, key=lambda index: abs(index - around), default=around)


def with_neighbours(keys: Sequence[Any], important: Sequence[Any], limit: int) -> list[Any]:
    """Choose up to `limit` keys: the `important` ones (or else the first), and then those beside them."""
    index_of = {key: index for index, key in enumerate(keys)}
    centres = [index_of[key] for key in important if key in index_of] or [0]

    nearby = []
    for distance in range(limit):
        for centre in centres:
            nearby += [centre - distance, centre + distance]
    chosen = [keys[index] for index in dict.fromkeys(nearby) if 0 <= index < len(keys)]
    return chosen[:limit]


def with_gaps(keys: Sequence[Any], shown: Collection[Any]) -> list[Any]:
    """Replace each run of keys that are not shown with one MISSING."""
    masked = [key if key in shown else MISSING for key in keys]
    return [key for key, _ in groupby(masked)]


def sorted_keys(keys: Iterable[Any]) -> list[Any]:
    """Remove duplicates, and sort in natural order, which puts "k2" before "k10"."""

    def natural(key: Any) -> list[str]:
        parts = re.split(r"(\d+)", brief(key))  # "k10" becomes ["k", "10", ""]
        return [part.zfill(DIGITS_MAX) if part.isdecimal() else part for part in parts]

    unique = list(dict.fromkeys(keys))
    if all(type(key) is int for key in unique):
        return sorted(unique)
    return sorted(unique, key=natural)
