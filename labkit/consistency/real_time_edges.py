"""The real-time order of transactions as edges of a dependency graph, for strict serializability.

If T1 returned before T2 was invoked, the edges lead from T1 to T2. `committed` has the committed transactions
by *number*, which is the operation id plus one. A transaction whose outcome is unknown may count as committed
too, but it has no response, so it precedes no other transaction.

``op.invoked`` and ``op.returned`` are positions in the history. ``returned`` is always set if the outcome is
"ok", so ``returned or 0`` only satisfies the type checker.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import count

from labkit.consistency.cycles import Dependency
from labkit.nodes.history import Operation


def real_time_edges(committed: Mapping[int, Operation]) -> Iterator[Dependency]:
    """Yield the real-time order of the transactions, without the edges that follow by transitivity."""
    events = [(op.invoked, op) for op in committed.values()]
    events += [(op.returned or 0, op) for op in committed.values() if op.outcome == "ok"]
    events.sort(key=lambda event: event[0])

    frontier: list[Operation] = []  # the completed transactions that precede no other completed one
    for position, op in events:
        is_invocation = position == op.invoked
        if is_invocation:
            for earlier in frontier:
                yield Dependency(earlier.id + 1, op.id + 1, "time")
        else:
            frontier = [other for other in frontier if (other.returned or 0) > op.invoked]
            frontier.append(op)


def compact_real_time_edges(committed: Mapping[int, Operation], first_hub: int) -> Iterator[Dependency]:
    """Yield a linear number of edges that represent the real-time order of the transactions.

    Each response gets a hub (an extra node), and the hubs are linked in time order. A transaction has an
    edge to the hub of its response, and an edge from the last hub before its invocation. The hubs are
    numbered downwards from `first_hub`, which is negative, so that no hub has a transaction's number. An edge
    that leaves a hub has the kind "via". If T1 returned before T2 was invoked::

        T1 -time-> hub -via-> T2
    """
    events = []  # (position in the history, whether it is a response, transaction number)
    for number, op in committed.items():
        events.append((op.invoked, False, number))
        if op.outcome == "ok":
            events.append((op.returned or 0, True, number))

    hubs = count(start=first_hub, step=-1)
    last_hub = None
    for _, is_response, number in sorted(events):
        target = next(hubs) if is_response else number
        if last_hub is not None:
            yield Dependency(last_hub, target, "via")
        if is_response:
            yield Dependency(number, target, "time")
            last_hub = target
