"""Search for a version order of unread appends that satisfies snapshot isolation.

Transactions append to lists, and reads normally reveal the order of the appends to a list (its version
order). For appends that nobody read, the order is unknown. Snapshot isolation still requires an order: if two
transactions append to the same key, one must commit before the other starts. A history is therefore valid
only if some order of these appends avoids the dependency cycles that snapshot isolation forbids.

The search tries to schedule all starts and commits in dependency order, with each writer locking its keys
from start to commit. If that deadlocks, it picks a lock holder and a writer that waits for it, and tries the
two transactions in both orders by adding a write-write (``ww``) edge. It backtracks when the added edges
close a cycle.

Each strongly connected component of the dependency graph is searched separately, because the components can
run one after another in topological order. Serializability needs no search at all: its graph must be acyclic,
and any topological order also orders the unread appends.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from labkit.consistency.cycles import Dependency, Way
from labkit.consistency.dependency_graph import Graph, components, event_graph, find_cycle, transaction_graph

Appends = dict[int, dict[Any, Any]]
"""Maps each transaction to {key: value}: its first append to that key that no other transaction read."""


class BudgetExceeded(Exception):
    """Raised when a check exceeds its step budget."""


class Budget:
    """Counts the steps of a check."""

    def __init__(self, limit: int) -> None:
        self.limit, self.spent = limit, 0

    def spend(self, steps: int) -> None:
        self.spent += steps
        if self.spent > self.limit:
            raise BudgetExceeded


def unavoidable_cycle(
    edges: Sequence[Dependency], unread: Mapping[Any, Mapping[int, Any]], budget: Budget
) -> tuple[Way, list[Any]]:
    """Return ((), []) if some order of the `unread` appends satisfies snapshot isolation.

    Otherwise return an example of a forbidden cycle, and the keys whose orders were tried. `edges` alone must
    contain no forbidden cycle. `unread` maps each key to its writers and their values.
    """
    if all(len(writers) < 2 for writers in unread.values()):
        return (), []
    component = components(transaction_graph(edges))
    inside = defaultdict[int, list[Dependency]](list)
    for edge in edges:
        if component[edge.before] == component[edge.after]:
            inside[component[edge.before]].append(edge)
    appends = defaultdict[int, Appends](dict)
    for key, writers in unread.items():
        for writer, value in writers.items():
            if component.get(writer) in inside:
                appends[component[writer]].setdefault(writer, {})[key] = value
    for root, contended in appends.items():
        cycle, keys = _search(inside[root], contended, budget)
        if cycle:
            return cycle, keys
    return (), []


def _search(edges: list[Dependency], appends: Appends, budget: Budget) -> tuple[Way, list[Any]]:
    """Search one component: whenever two writers conflict in `_Schedule`, try both of their orders."""
    example: Way = ()
    keys: dict[Any, None] = {}
    stack: list[Way] = [()]
    while stack:
        assumed = stack.pop()
        budget.spend(len(edges) + len(assumed))
        graph = event_graph([*edges, *assumed])
        # A schedule without locks gets stuck only if the assumed edges have closed a cycle.
        if assumed and _Schedule(graph, {}, budget).run():
            example = example or find_cycle(graph)
            continue
        schedule = _Schedule(graph, appends, budget)
        if not schedule.run():
            return (), []
        key, holder, waiter = schedule.conflict()
        keys[key] = None
        for before, after in ((holder, waiter), (waiter, holder)):
            stack.append((*assumed, Dependency(before, after, "ww", key, appends[after][key])))
    return example, list(keys)


class _Schedule:
    """A greedy topological sort of starts and commits. Writers lock their keys from start to commit.

    In `graph`, node 2T is the start of transaction T, and node 2T + 1 is its commit.
    """

    def __init__(self, graph: Graph, appends: Appends, budget: Budget) -> None:
        self._graph, self._appends, self._budget = graph, appends, budget
        self._holders: dict[Any, int] = {}
        self._waiters = defaultdict[Any, list[int]](list)

    def run(self) -> int:
        """Schedule as many events as possible, and return the number that remain."""
        missing = Counter(to for edges in self._graph.values() for to, _ in edges)
        starts = [node for node in self._graph if not missing[node]]
        commits: list[int] = []
        remaining = len(self._graph)
        while commits or starts:
            node = (commits or starts).pop()
            if node % 2:
                for key in self._appends.get(node // 2, ()):
                    del self._holders[key]
                    starts += self._waiters.pop(key, ())
            elif not self._lock(node // 2):
                continue
            remaining -= 1
            for to, _ in self._graph[node]:
                missing[to] -= 1
                if not missing[to]:
                    (commits if to % 2 else starts).append(to)
        return remaining

    def _lock(self, transaction: int) -> bool:
        keys = self._appends.get(transaction, {})
        self._budget.spend(len(keys))
        for key in keys:
            if key in self._holders:
                self._waiters[key].append(2 * transaction)
                return False
        self._holders.update(dict.fromkeys(keys, transaction))
        return True

    def conflict(self) -> tuple[Any, int, int]:
        """Return (key, lock holder, waiting writer), after `run` got stuck on an acyclic graph."""
        key, waiters = next(iter(self._waiters.items()))
        return key, self._holders[key], waiters[0] // 2
