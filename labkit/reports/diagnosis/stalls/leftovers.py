"""Find the unfinished work that is left in the servers' state when a run stops making progress.

Suppose that entries usually leave ``self.locks`` within 10 ms, but one has been there for 800 ms. That is a
leftover, which the report on the stalled run may show:

    n1: locks['b'] = 'c1', since step 9

An entry's *pattern* is its container's path with the keys ignored, so the entries of n1's ``shards[1].locks``
and n2's ``shards[7].locks`` have one pattern. An entry's age is compared with the lifetimes of the removed
entries of its pattern.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.nodes.message import NodeId
from labkit.reports.diagnosis.stalls.state_entries import PathPattern, StateEntry, state_entries
from labkit.reports.recording.linking import median
from labkit.reports.recording.run_step import RunStep
from labkit.support.state.values import is_unchanged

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
    """Whether the program normally removes entries of this pattern, which makes this one suspicious."""

    @property
    def node(self) -> NodeId:
        """The server that holds the entry."""
        return self.added_in.node

    def __str__(self) -> str:
        return f"{self.node}: {self.entry}, since step {self.last_changed_in.number}"


def leftovers_in(steps: Sequence[RunStep], end_us: int) -> list[Leftover]:
    """Return the leftovers of a run that ended at time `end_us`, given its servers' steps in order."""
    tracker = _EntryTracker()
    for step in steps:
        changes_state = not step.keeps_attributes
        if changes_state:
            tracker.update(step)
    return list(tracker.leftovers(end_us))


@dataclass
class _Removals:
    """Statistics on the removed entries of one pattern, across all servers."""

    lifetimes_us: list[int] = field(default_factory=list)
    """How long each removed entry had stayed."""
    was_emptied: bool = False
    """Whether a server has ever removed its last entry of this pattern."""

    def is_stale(self, age_us: int) -> bool:
        """Whether an entry has stayed too long. If none was ever removed, any age above 0 counts."""
        typical_lifetime_us = median(self.lifetimes_us) if self.lifetimes_us else 0
        return age_us > STALE_FACTOR * typical_lifetime_us

    def are_normal(self, remaining_count: int) -> bool:
        """Guess whether removal is normal: ``was_emptied``, and at least a third of all entries are gone."""
        removed_count = len(self.lifetimes_us)
        return self.was_emptied and 3 * removed_count >= removed_count + remaining_count


class _EntryTracker:
    """Tracks the servers' entries from step to step, and how long the removed entries had stayed."""

    def __init__(self) -> None:
        self._held: dict[NodeId, dict[Any, HeldEntry]] = defaultdict(dict)
        """Each server's current entries, by identity: the container's path and the key, ("locks", "b")."""
        self._removals: dict[PathPattern, _Removals] = defaultdict(_Removals)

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
        if not step.is_restart:  # entries that were lost in a crash do not count as removed
            self._record_removals(before, after, step.time_us)

    def _record_removals(
        self, before: dict[Any, HeldEntry], after: dict[Any, HeldEntry], now_us: int
    ) -> None:
        remaining_patterns = {held.entry.pattern for held in after.values()}
        for identity in before.keys() - after.keys():
            gone = before[identity]
            removals = self._removals[gone.entry.pattern]
            removals.lifetimes_us.append(now_us - gone.added_in.time_us)
            if gone.entry.pattern not in remaining_patterns:
                removals.was_emptied = True

    def leftovers(self, end_us: int) -> Iterator[Leftover]:
        """Yield the entries that have stayed too long by the end of the run."""
        remaining = [held for entries in self._held.values() for held in entries.values()]
        remaining_counts = Counter(held.entry.pattern for held in remaining)
        for held in remaining:
            removals = self._removals[held.entry.pattern]
            if removals.is_stale(end_us - held.added_in.time_us) and not _is_initial(held, removals):
                is_unusual = removals.are_normal(remaining_counts[held.entry.pattern])
                yield Leftover(held.entry, held.added_in, held.last_changed_in, is_unusual)


def _is_initial(held: HeldEntry, removals: _Removals) -> bool:
    """Whether the entry is part of the server's initial state, rather than unfinished work."""
    if held.added_in.is_first_boot:
        return True
    # Of the entries that a restart sets, only constants count: attributes that no server ever cleared.
    was_set_by_restart = held.added_in.visible_event.kind == "start"
    was_ever_cleared = bool(removals.lifetimes_us)
    return was_set_by_restart and held.entry.is_attribute and not was_ever_cleared
