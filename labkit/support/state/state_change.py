"""``StateChange``: one difference between a node's state before and after a step.

Either a value was replaced:

>>> print(StateChange(("term",), "term", old=2, new=3))
term: 2 → 3

Or a collection lost and gained items:

>>> print(StateChange.of_items(("votes",), "votes", removed=["n1"], added=["n2"]))
votes: removed 'n1'; added 'n2'
"""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from labkit.support.state.text import comma_separated, text
from labkit.support.state.values import MISSING, Path, is_unchanged


class StateChange(NamedTuple):
    """A difference between two snapshots at `path`, which is displayed as `name`.

    If `is_items` is true, `old` lists the removed items and `new` lists the added items.
    """

    path: Path
    name: str
    old: Any
    new: Any
    is_items: bool = False

    @classmethod
    def of_items(cls, path: Path, name: str, removed: Sequence[Any], added: Sequence[Any]) -> StateChange:
        """Return the change of a collection that lost or gained items."""
        return cls(path, name, removed, added, is_items=True)

    def describe(self, limit: int = 200) -> str:
        """Describe the change in one line, truncating each value to about `limit` characters."""
        if self.is_items:
            parts = []
            if self.old:
                parts.append(f"removed {comma_separated(self.old, limit)}")
            if self.new:
                parts.append(f"added {comma_separated(self.new, limit)}")
            return f"{self.name}: " + "; ".join(parts)
        if self.old is MISSING:
            return f"{self.name} = {text(self.new, limit)}"
        if self.new is MISSING:
            return f"{self.name}: removed (was {text(self.old, limit)})"
        return f"{self.name}: {text(self.old, limit)} → {text(self.new, limit)}"

    def __str__(self) -> str:
        return self.describe()


def changed_keys(old: Mapping[Any, Any], new: Mapping[Any, Any]) -> list[Any]:
    """Return the keys that were added, changed or removed."""
    if old is new:
        return []
    keys = {**new, **old}
    return [key for key in keys if not is_unchanged(old.get(key, MISSING), new.get(key, MISSING))]
