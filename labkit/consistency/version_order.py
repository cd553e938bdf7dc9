"""Search for a version order of unread appends that satisfies snapshot isolation.

Transactions append to lists, and reads normally reveal the order of the appends to a list (its version
order). For appends that nobody read, the order is unknown. Snapshot isolation still requires an order: if two
transactions append to the same key, one must commit before the other starts. A history is therefore valid
only if some order of these appends avoids the dependency cycles that snapshot isolation forbids.

For example, if T1 and T2 both appended to x and nobody read x, then either T1 committed before T2 started, or
the reverse. If each also missed the other's append to another key, they overlapped, and neither order works.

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

from labkit.consistency.cycles import Dependency, EdgePath
from labkit.consistency.dependency_graph import Graph, components, event_graph, find_cycle, transaction_graph

Appends = dict[int, dict[Any, Any]]
"""Maps each transaction to {key: value}: its first append to that key that no other transaction read."""


class BudgetExceeded(Exception):
    """Raised when a check exceeds its step budget."""


class StepBudget:
    """Counts the steps of a check."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.spent = 0

    def spend(self, steps: int) -> None:
        self.spent += steps
        if self.spent > self.limit:
            raise BudgetExceeded


def unavoidable_cycle(
    edges: Sequence[Dependency], unread: Mapping[Any, Mapping[int, Any]], budget: StepBudget
) -> tuple[EdgePath, list[Any]]:
    """Return ((), []) if some order of the `unread` appends satisfies snapshot isolation.

    Otherwise return an example of a forbidden cycle, and the keys whose orders were tried. `edges` alone must
    contain no forbidden cycle. `unread` maps each key to its writers and their values.
    """
    has_competing_writers = any(len(writers) > 1 for writers in unread.values())
    if not has_competing_writers:
        return (), []

    component_of = components(transaction_graph(edges))
    edges_by_component = defaultdict[int, list[Dependency]](list)
    for edge in edges:
        if component_of[edge.before] == component_of[edge.after]:
            edges_by_component[component_of[edge.before]].append(edge)

    appends_by_component = defaultdict[int, Appends](dict)
    for key, writers in unread.items():
        for writer, value in writers.items():
            is_on_cycle = component_of.get(writer) in edges_by_component
            if is_on_cycle:
                appends = appends_by_component[component_of[writer]]
                appends.setdefault(writer, {})[key] = value

    for component, appends in appends_by_component.items():
        cycle, keys = _search(edges_by_component[component], appends, budget)
        if cycle:
            return cycle, keys
    return (), []


def _search(edges: list[Dependency], appends: Appends, budget: StepBudget) -> tuple[EdgePath, list[Any]]:
    """Search one component: whenever two writers conflict in `_Schedule`, try both of their orders."""
    first_cycle: EdgePath = ()
    keys: dict[Any, None] = {}  # an ordered set of the keys whose orders were tried
    stack: list[EdgePath] = [()]  # each entry holds the ww edges that one branch of the search assumes
    while stack:
        assumed = stack.pop()
        budget.spend(len(edges) + len(assumed))
        graph = event_graph([*edges, *assumed])

        # A schedule without locks gets stuck only if the assumed edges have closed a cycle.
        if assumed and not _Schedule(graph, appends={}, budget=budget).run():
            first_cycle = first_cycle or find_cycle(graph)
            continue

        schedule = _Schedule(graph, appends, budget)
        if schedule.run():
            return (), []

        key, holder, waiter = schedule.conflict()
        keys[key] = None
        for before, after in ((holder, waiter), (waiter, holder)):
            stack.append((*assumed, Dependency(before, after, "ww", key, appends[after][key])))
    return first_cycle, list(keys)


class _Schedule:
    """A greedy topological sort of starts and commits. Writers lock their keys from start to commit.

    In `graph`, node 2T is the start of transaction T, and node 2T + 1 is its commit.
    """

    def __init__(self, graph: Graph, appends: Appends, budget: StepBudget) -> None:
        self._graph = graph
        self._appends = appends
        self._budget = budget
        self._holders: dict[Any, int] = {}  # by key: the transaction that holds the lock
        self._waiters = defaultdict[Any, list[int]](list)  # by key: the start nodes that wait for the lock
        self._in_degree = Counter(successor for edges in graph.values() for successor, _ in edges)
        self._ready_starts = [node for node in graph if self._in_degree[node] == 0]
        self._ready_commits: list[int] = []

    def run(self) -> bool:
        """Schedule as many starts and commits as possible, and return whether all were scheduled."""
        remaining = len(self._graph)
        while self._ready_commits or self._ready_starts:
            if self._ready_commits:  # commits go first, because they release locks
                node = self._ready_commits.pop()
                transaction = node // 2
                for key in self._appends.get(transaction, ()):
                    del self._holders[key]
                    self._ready_starts += self._waiters.pop(key, ())
            else:
                node = self._ready_starts.pop()
                if not self._lock_or_wait(transaction=node // 2):
                    continue
            remaining -= 1

            for successor, _ in self._graph[node]:
                self._in_degree[successor] -= 1
                if self._in_degree[successor] == 0:
                    is_commit = successor % 2 == 1
                    ready = self._ready_commits if is_commit else self._ready_starts
                    ready.append(successor)
        return remaining == 0

    def _lock_or_wait(self, transaction: int) -> bool:
        """Lock all of the transaction's keys. If one is taken, wait for it instead and return False."""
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
