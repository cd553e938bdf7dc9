"""Workload generators in which every written value is unique.

Unique values identify the write that each read observed, which lets history checkers run in near-linear time.
"""

from collections.abc import Sequence

from labkit.nodes.message import NodeId
from labkit.nodes.system import Call
from labkit.runs.random_stream import Stream

Workload = dict[NodeId, list[Call]]


def writes(clients: int, each: int, *, f: str = "append", key: object = None) -> Workload:
    """Generate `each` writes per client. In ``writes(2, 3)``, c1 writes "c1-1", "c1-2" and "c1-3".

    Each operation is a tuple of `f` (its name), `key` and the value.
    """
    workload: Workload = {}
    for client_number in range(1, clients + 1):
        client = f"c{client_number}"
        workload[client] = [(f, key, f"{client}-{number}") for number in range(1, each + 1)]
    return workload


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
    workload: Workload = {}
    for client, calls in writes(clients, each).items():
        workload[client] = []
        for _, _, value in calls:
            if rng.chance(reads):
                workload[client].append((read, rng.choice(keys), None))
            else:
                workload[client].append((write, rng.choice(keys), value))
    return workload
