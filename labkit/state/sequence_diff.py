"""Find the items that a step added to a node's list or replicated log, and those that it removed.

In each function, `path` leads from the node to the sequence, whose versions are `old` and `new`.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from typing import Any

from labkit.state.declaration import Field
from labkit.state.state_change import StateChange, changed_keys
from labkit.state.values import MISSING, Path, is_unchanged


def spliced_items(path: Path, name: str, old: Any, new: Any) -> StateChange:
    """Return the change between the common beginning and the common end of two sequences.

    >>> print(spliced_items(("queue",), "queue", ["a", "c"], ["a", "b", "c"]))
    queue[1:1]: added 'b'
    """
    prefix_length = _common_prefix(old, new)
    suffix_length = _common_prefix(old[prefix_length:][::-1], new[prefix_length:][::-1])
    removed = old[prefix_length : len(old) - suffix_length]
    added = new[prefix_length : len(new) - suffix_length]
    if added and suffix_length and not removed:  # name an insertion as a slice, unlike an append
        name += f"[{prefix_length}:{prefix_length}]"
    return StateChange.of_items(path, name, removed, added)


def _common_prefix(old: Any, new: Any) -> int:
    """Return the number of items at the start of two sequences that are unchanged."""
    shorter = min(len(old), len(new))
    if is_unchanged(old[:shorter], new[:shorter]):
        return shorter
    return next((index for index in range(shorter) if not is_unchanged(old[index], new[index])), shorter)


def log_changes(path: Path, old_log: Field, log: Field, old: Any, new: Any) -> Iterator[StateChange]:
    """Compare a log by index. Consecutive entries that were all added, or all removed, are one change.

    `old_log` and `log` give the index of the first entry before and after. Compaction raises it:

    >>> whole = Field("log", "log", first_index=1)
    >>> compacted = Field("log", "log", first_index=3)
    >>> for change in log_changes(("log",), whole, compacted, ["a", "b", "c"], ["c", "d"]):
    ...     print(change)
    log[1..2]: removed 'a', 'b'
    log[4] = 'd'
    """
    before = old_log.entries(old)
    after = log.entries(new)
    changed = sorted(changed_keys(before, after))
    for (was_there, is_there), run in groupby(changed, key=lambda index: (index in before, index in after)):
        indexes = list(run)
        range_name = f"{log.name}[{indexes[0]}..{indexes[-1]}]"
        if len(indexes) == 1 or (was_there and is_there):
            for index in indexes:
                position = index - (log.first_index or 0)
                entry_path = (*path, position) if is_there else path
                old_entry = before.get(index, MISSING)
                new_entry = after.get(index, MISSING)
                yield StateChange(entry_path, f"{log.name}[{index}]", old_entry, new_entry)
        elif was_there:
            removed = [before[index] for index in indexes]
            yield StateChange.of_items(path, range_name, removed, added=[])
        else:
            added = [after[index] for index in indexes]
            yield StateChange.of_items(path, range_name, removed=[], added=added)
