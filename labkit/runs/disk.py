"""A simulated disk with a write cache, and the disk faults that a crash can cause.

By default, every save survives a crash. A lab can model the write cache by choosing another ``Damage``: then
only saves before the last ``sync`` are durable, and later ones may be lost or torn.
"""

from typing import Any, Literal

from labkit.runs.random_stream import Stream

Damage = Literal["kept", "lost", "torn", "wiped"]
"""The effect of a crash on the disk.

``kept``: none. ``lost``: a suffix of the unsynced saves is lost. ``torn``: the same, but the first save of
that suffix is half written. ``wiped``: everything is lost.
"""


class Disk:
    """One node's stable storage. ``fields`` contains the current values, including unsynced writes."""

    __slots__ = ("_synced", "_unsynced", "fields")

    def __init__(self) -> None:
        self.fields: dict[str, Any] = {}
        self._synced: dict[str, Any] = {}
        self._unsynced: list[dict[str, Any]] = []

    def save(self, fields: dict[str, Any]) -> None:
        """Write `fields` to the cache."""
        self.fields.update(fields)
        self._unsynced.append(fields)

    def sync(self) -> None:
        """Flush the cache to the disk."""
        for fields in self._unsynced:
            self._synced.update(fields)
        self._unsynced.clear()

    def crash(self, damage: Damage, rng: Stream) -> str:
        """Apply `damage`. Return a description of the loss, or "" if nothing was lost."""
        unsynced = self._unsynced
        if damage == "wiped":
            self.fields = {}
            self._synced = {}
            unsynced.clear()
            return "its disk is wiped"
        if damage == "kept" or not unsynced:
            self.sync()  # the cache was flushed before the crash
            return ""

        surviving = rng.below(len(unsynced))
        first_lost = unsynced[surviving]
        lost_count = len(unsynced) - surviving
        del unsynced[surviving:]
        if damage == "torn":
            unsynced.append(_torn(first_lost))
        self.sync()
        self.fields = dict(self._synced)
        # These texts are part of a trace's digest. To reword them, change ``nodes.text.wording``.
        if lost_count == 1:
            return f"its last unsynced save is {damage}"
        return f"its last {lost_count} unsynced saves are {damage}"


def _torn(fields: dict[str, Any]) -> dict[str, Any]:
    """Simulate a torn write by keeping only the first half of the fields.

    A single field is truncated to half its length if it is a str, bytes or tuple, and is lost otherwise.
    """
    names = list(fields)
    if len(names) > 1:
        return {name: fields[name] for name in names[: len(names) // 2]}
    return {
        name: value[: len(value) // 2]
        for name, value in fields.items()
        if isinstance(value, str | bytes | tuple)
    }
