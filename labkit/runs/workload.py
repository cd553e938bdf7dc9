"""Workload generators in which every written value is unique.

Unique values identify the write that each read observed, which lets history checkers run in near-linear time.
"""

from __future__ import annotations

from collections.abc import Sequence

from labkit.nodes.message import NodeId
from labkit.nodes.system import Call
from labkit.runs.network import Stream

Workload = dict[NodeId, list[Call]]


def writes(clients: int, each: int, *, f: str = "append", key: object = None) -> Workload:
    """Generate `each` writes per client. In ``writes(2, 3)``, c1 writes "c1-1", "c1-2" and "c1-3"."""
    return {
        f"c{client}": [(f, key, f"c{client}-{number}") for number in range(1, each + 1)]
        for client in range(1, clients + 1)
    }


def reads_and_writes(
    clients: int,
    each: int,
    *,
    keys: Sequence[object] = ("x",),
    reads: float = 0.5,
    read: str = "read",
    write: str = "write",
    seed: object = 0,
) -> Workload:
    """Generate `each` random operations per client on `keys`. `reads` is the probability of a read."""
    rng = Stream(seed, "workload")
    work: Workload = {}
    for id, calls in writes(clients, each, f=write).items():
        work[id] = [
            (read, rng.choice(keys), None) if rng.chance(reads) else (f, rng.choice(keys), value)
            for f, _, value in calls
        ]
    return work
