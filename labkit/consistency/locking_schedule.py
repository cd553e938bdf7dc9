"""Try to order the starts and commits of transactions so that no two writers of a key overlap.

Snapshot isolation requires such an order. For example, T1 and T2 both append to x, and the graph says that T2
starts before T1 commits. If T1 starts first, it locks x. T2 then cannot start, so T1 cannot commit: `run`
returns False, and `conflict` returns ("x", 1, 2). ``version_order`` may retry with T2 before T1.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Any

from labkit.consistency.dependency_graph import Graph
from labkit.consistency.step_budget import StepBudget

Appends = dict[int, dict[Any, Any]]
"""Maps each transaction to {key: value}: its first append to that key that no other transaction read."""


class LockingSchedule:
    """A greedy topological sort of starts and commits. Writers lock their keys from start to commit.

    In `graph`, node 2T is the start of transaction T, and node 2T + 1 is its commit. An edge leads from a
    node to one that must come later.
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
                if not self._lock_or_wait(start=node):
                    continue
            remaining -= 1

            for successor, _ in self._graph[node]:
                self._in_degree[successor] -= 1
                if self._in_degree[successor] == 0:
                    is_commit = successor % 2 == 1
                    ready = self._ready_commits if is_commit else self._ready_starts
                    ready.append(successor)
        return remaining == 0

    def _lock_or_wait(self, start: int) -> bool:
        """Lock all keys of the transaction that starts. If one is taken, wait for it and return False."""
        transaction = start // 2
        keys = self._appends.get(transaction, {})
        self._budget.spend(len(keys))
        for key in keys:
            if key in self._holders:
                self._waiters[key].append(start)
                return False
        self._holders.update(dict.fromkeys(keys, transaction))
        return True

    def conflict(self) -> tuple[Any, int, int]:
        """Return (key, lock holder, waiting writer), after `run` got stuck on an acyclic graph."""
        key, waiters = next(iter(self._waiters.items()))
        return key, self._holders[key], waiters[0] // 2


def is_acyclic(graph: Graph) -> bool:
    """Whether a graph of starts and commits has no cycle. Without locks, only a cycle stops a schedule."""
    return LockingSchedule(graph, appends={}, budget=StepBudget(0)).run()  # only locking costs steps
