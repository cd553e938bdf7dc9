"""The workloads and partitions of the notebooks, as plain values.

To try a variant on a store that you have built: ``dataclasses.replace(ONE_WRITER, isolated=("n5",))``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import combinations

from given import CLIENTS, KEYS, REGIONS

from labkit import reads_and_writes

Call = tuple[object, ...]
"""("read", key) or ("write", key, value)."""

AMSTERDAM, VIRGINIA, SAO_PAULO, TOKYO, SINGAPORE = CLIENTS
"""The client in each region."""

READ: Call = ("read", "tea")


@dataclass(frozen=True)
class Scenario:
    """What the clients do in one run, and what happens to the network."""

    workload: Mapping[str, Sequence[Call]] = field(default_factory=dict)
    """Each client's operations, issued one after another with `gap_ms` in between."""
    schedule: Sequence[tuple[float, str, Call]] = ()
    """(time in ms, client, operation) for operations that start at a fixed time."""
    partition_ms: tuple[float, float] | None = None
    isolated: tuple[str, ...] = ("n4", "n5")
    """The replicas that the partition cuts off, together with their clients."""
    unaffected: tuple[str, ...] = ()
    """Clients that still reach both sides during the partition."""
    moves: Sequence[tuple[float, str, str]] = ()
    """(time in ms, client, replica): from then on, the client connects from that replica's region."""
    gap_ms: float = 200
    until_ms: float = 8_000
    names: Mapping[str, str] = field(default_factory=dict)
    """Labels for clients that are not named after their region."""

    def __post_init__(self) -> None:
        if not set() < set(self.isolated) < set(REGIONS):
            raise ValueError(
                f"isolated={self.isolated!r} must name some, but not all, of {', '.join(REGIONS)}."
            )

    @property
    def clients(self) -> dict[str, str]:
        """The label of each client that takes part."""
        ids = sorted({*self.workload, *(client for _, client, _ in self.schedule)})
        return {id: self.names.get(id, REGIONS.get("n" + id[1:], id)) for id in ids}

    @property
    def isolated_members(self) -> tuple[str, ...]:
        """The isolated replicas and the clients in their regions."""
        return (*self.isolated, *("c" + id[1:] for id in self.isolated))

    @property
    def cut_off(self) -> str:
        """The isolated regions in words, such as "Tokyo and Singapore"."""
        return " and ".join(REGIONS[id] for id in self.isolated)


def write(price: int) -> Call:
    """Set the price of tea."""
    return ("write", "tea", f"€{price}")


def writes(count: int) -> list[Call]:
    """Writes of €1, €2, and so on."""
    return [write(price) for price in range(1, count + 1)]


# -- part a -----------------------------------------------------------------------------------------

TAKING_TURNS = Scenario(
    schedule=[
        *((1_000 * n, AMSTERDAM, write(n + 1)) for n in range(6)),
        *((1_000 * n + 500, SINGAPORE, READ) for n in range(6)),
    ],
    partition_ms=(1_950, 4_950),
    until_ms=6_000,
)
"""Amsterdam writes a new price every second, and Singapore reads it half a second later."""

ONE_WRITER = Scenario({AMSTERDAM: writes(40), SINGAPORE: [READ] * 40}, partition_ms=(2_000, 6_000))
"""Amsterdam writes and Singapore reads, before, during and after a partition of four seconds."""

EVERY_PARTITION = [
    Scenario(
        {AMSTERDAM: writes(20), **{client: [READ] * 20 for client in CLIENTS[1:]}},
        partition_ms=(1_000, 4_000),
        isolated=isolated,
        until_ms=4_000,
    )
    for size in (1, 2)
    for isolated in combinations(REGIONS, size)
]
"""One writer and four readers, for each of the 15 ways to split five regions into two sides."""

MIXED = Scenario(
    reads_and_writes(5, 80, keys=KEYS, seed=1), partition_ms=(1_000, 3_500), gap_ms=50, until_ms=40_000
)
"""All five clients read and write two keys, and the replicas have time to converge afterwards."""

MIXED_NO_PARTITION = replace(MIXED, partition_ms=None)

# -- part b -----------------------------------------------------------------------------------------

PARTIAL_WRITE = Scenario(
    schedule=[
        (0, AMSTERDAM, write(3)),
        (500, AMSTERDAM, write(4)),
        (800, VIRGINIA, READ),
        (1_150, TOKYO, READ),
    ],
    partition_ms=(700, 1_800),
    isolated=("n1", "n2"),
    unaffected=(VIRGINIA,),
    until_ms=1_800,
    names={AMSTERDAM: "Writer", VIRGINIA: "Ana", TOKYO: "Ben"},
)
"""A partition starts between the two phases of a write, so the value reaches only two replicas."""

READS_DURING_WRITE = Scenario(
    schedule=[
        (0, AMSTERDAM, write(3)),
        (500, AMSTERDAM, write(4)),
        (735, VIRGINIA, READ),
        (785, TOKYO, READ),
    ],
    until_ms=1_200,
)
"""No partition: Virginia and then Tokyo read while a write from Amsterdam is in flight."""

SWITCHING_REPLICAS = Scenario(
    schedule=[(0, TOKYO, write(3)), (200, TOKYO, write(4)), (240, TOKYO, READ)],
    moves=[(220, TOKYO, "n1")],
    until_ms=600,
    names={TOKYO: "Kim"},
)
"""Kim writes through Tokyo, and her next request is routed through Amsterdam."""
