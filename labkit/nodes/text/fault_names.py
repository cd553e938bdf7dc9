"""Display names, singular and plural, for the kinds of fault that ``Simulation.faults`` counts."""

from collections.abc import Mapping

NAMES = {
    "clock": ("clock change", "clock changes"),
    "corruption": ("corrupted message", "corrupted messages"),
    "crash": ("crash", "crashes"),
    "crash within a handler": ("crash inside a handler", "crashes inside a handler"),
    "cut": ("message lost in a partition", "messages lost in a partition"),
    "cut link": ("one-way link failure", "one-way link failures"),
    "disk lost": ("loss of unsynced writes", "losses of unsynced writes"),
    "disk torn": ("torn write", "torn writes"),
    "disk wiped": ("lost disk", "lost disks"),
    "drop": ("undelivered message", "undelivered messages"),
    "duplication": ("duplicated message", "duplicated messages"),
    "interception": ("intercepted message", "intercepted messages"),
    "late": ("delayed message", "delayed messages"),
    "late copy": ("late copy of a message", "late copies of messages"),
    "link": ("link change", "link changes"),
    "loss": ("lost message", "lost messages"),
    "message rule": ("targeted message fault", "targeted message faults"),
    "partition": ("partition", "partitions"),
    "pause": ("pause", "pauses"),
    "restart": ("restart", "restarts"),
    "sent to a crashed node": ("message to a crashed node", "messages to a crashed node"),
    "slow": ("slow node", "slow nodes"),
}


def plural(kind: str) -> str:
    """Return the plural display name of a kind of fault, or `kind` itself for a lab-specific kind."""
    if kind not in NAMES:
        return kind
    _, plural_name = NAMES[kind]
    return plural_name


def fault_counts(faults: Mapping[str, int]) -> str:
    """Format the number of faults of each kind.

    >>> fault_counts({"late": 22, "crash": 1, "stale state": 2})
    '1 crash, 22 delayed messages, 2 × stale state'
    """
    return ", ".join(_fault_count(kind, count) for kind, count in sorted(faults.items()))


def _fault_count(kind: str, count: int) -> str:
    if kind not in NAMES:
        return f"{count:,} × {kind}"
    singular_name, plural_name = NAMES[kind]
    name = singular_name if count == 1 else plural_name
    return f"{count:,} {name}"
