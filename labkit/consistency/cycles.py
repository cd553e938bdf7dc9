"""Dependencies between transactions, and dependency cycles."""

from itertools import pairwise
from typing import Any, NamedTuple

DESCRIPTIONS = {
    "ww": "T{after} appended {value!r} to {key} after T{before}",
    "wr": "T{after} read T{before}'s {value!r} in {key}",
    "rw": "T{before} did not see T{after}'s {value!r} in {key}",
    "time": "T{before} completed before T{after} started",
}


class Dependency(NamedTuple):
    """An edge: transaction `before` must be ordered before `after`, because of `value` in the list `key`."""

    before: int
    after: int
    kind: str
    key: Any = None
    value: Any = None

    def __str__(self) -> str:
        return DESCRIPTIONS[self.kind].format(**self._asdict())


class UnreadAppend(Dependency):
    """A ``ww`` edge to an append that no read contains. Its place in the order is only inferred."""

    def __str__(self) -> str:
        missing = f"T{self.after}'s {self.value!r} is missing from a read of {self.key}"
        return f"{missing} that has T{self.before}'s append, so it came later or was lost"


EdgePath = tuple[Dependency, ...]  # a path or cycle, as its edges in order


def anomaly_of(cycle: EdgePath) -> str:
    """Return the cycle's anomaly name, as used by Adya and Elle. Real-time edges do not affect the name.

    G0 is a write cycle, and G1c is circular information flow. The others have anti-dependencies: read skew is
    an example of G-single, and write skew of G2.
    """
    kinds = [edge.kind for edge in cycle]
    if "rw" not in kinds:
        return "G1c" if "wr" in kinds else "G0"
    if kinds.count("rw") == 1:
        return "G-single"
    has_adjacent_rw = ("rw", "rw") in pairwise([*kinds, kinds[0]])
    return "G2" if has_adjacent_rw else "G-nonadjacent"
