"""Find the unfinished work that is left in the servers' state when a run stops making progress.

Suppose that entries usually leave ``self.locks`` within 10 ms, but one has been there for 800 ms. That is a
*leftover*, which ``stall`` may report:

    n1: locks['b'] = 'c1', since step 9

A *container* of entries is a dict, set or list, or an attribute that is None when it is not in use.
Statistics are kept by ``PathPattern``, so n1's ``shards[1].locks`` and n2's ``shards[7].locks`` share theirs.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain
from statistics import median
from typing import Any

from labkit.diagnosis.run_step import RunStep
from labkit.diagnosis.state_entries import PathPattern, StateEntry, state_entries
from labkit.nodes.message import NodeId
from labkit.state.values import is_unchanged

STALE_FACTOR = 4
"""An entry is left over once it has stayed this many times as long as the median entry that was removed."""


@dataclass(frozen=True)
class HeldEntry:
    """An entry that is in a server's state."""

    entry: StateEntry
    added_in: RunStep
    last_changed_in: RunStep


@dataclass(frozen=True)
class Leftover(HeldEntry):
    """An entry that has been held for too long when the run ends."""

    is_unusual: bool
    """Whether the program has emptied such a container, and has removed at least a third of its entries."""

    @property
    def node(self) -> NodeId:
        """The server that holds the entry."""
        return self.added_in.node

    def __str__(self) -> str:
        return f"{self.node}: {self.entry}, since step {self.last_changed_in.number}"


def leftovers_in(steps: Sequence[RunStep], end_us: int) -> list[Leftover]:
    """Return the entries that are still there after these steps of the servers, and are not recent."""
    tracker = _EntryTracker()
    for step in steps:
        if not step.keeps_attributes:
            tracker.update(step)
    return list(tracker.leftovers(end_us))


@dataclass
class _ContainerStats:
    """The removals from the containers that share a ``PathPattern``."""

    lifetimes_us: list[int] = field(default_factory=list)
    """How long each removed entry had stayed."""
    was_emptied: bool = False
    """Whether a server has ever removed its last entry."""

    def is_stale(self, age_us: int) -> bool:
        return age_us > STALE_FACTOR * median(self.lifetimes_us or [0])

    def usually_removes(self, remaining_count: int) -> bool:
        removed_count = len(self.lifetimes_us)
        return self.was_emptied and 3 * removed_count >= removed_count + remaining_count


class _EntryTracker:
    """Tracks the servers' entries from step to step, and how long the removed entries had stayed."""

    def __init__(self) -> None:
        self._held: dict[NodeId, dict[Any, HeldEntry]] = defaultdict(dict)
        """Each server's current entries, by ``StateEntry.identity``."""
        self._stats: dict[PathPattern, _ContainerStats] = defaultdict(_ContainerStats)

    def update(self, step: RunStep) -> None:
        """Record the entries that `step` adds, changes and removes."""
        before = self._held[step.node]
        after = {}
        for entry in state_entries(step.attributes_after):
            held = before.get(entry.identity) or HeldEntry(entry, added_in=step, last_changed_in=step)
            is_same = is_unchanged(held.entry.value, entry.value)
            after[entry.identity] = (
                held if is_same else HeldEntry(entry, added_in=held.added_in, last_changed_in=step)
            )
        self._held[step.node] = after
        if step.is_restart:  # a crash removed what is missing now
            return
        in_use = {held.entry.pattern for held in after.values()}
        for identity in before.keys() - after.keys():
            gone = before[identity]
            stats = self._stats[gone.entry.pattern]
            stats.lifetimes_us.append(step.time_us - gone.added_in.time_us)
            if gone.entry.pattern not in in_use:
                stats.was_emptied = True

    def leftovers(self, end_us: int) -> Iterator[Leftover]:
        """Yield the entries that have stayed too long by the end of the run."""
        remaining = list(chain.from_iterable(held.values() for held in self._held.values()))
        remaining_counts = Counter(held.entry.pattern for held in remaining)
        for held in remaining:
            stats = self._stats[held.entry.pattern]
            if stats.is_stale(end_us - held.added_in.time_us) and not _is_initial(held, stats):
                is_usually_removed = stats.usually_removes(remaining_counts[held.entry.pattern])
                yield Leftover(held.entry, held.added_in, held.last_changed_in, is_usually_removed)


def _is_initial(held: HeldEntry, stats: _ContainerStats) -> bool:
    """Whether the entry dates from the first boot, or is a constant that a restart set."""
    if held.added_in.is_first_boot:
        return True
    was_ever_cleared = bool(stats.lifetimes_us)
    return held.added_in.visible_event.kind == "start" and held.entry.is_attribute and not was_ever_cleared
