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

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from labkit.consistency.cycle_search import find_cycle
from labkit.consistency.cycles import Dependency, EdgePath
from labkit.consistency.dependency_graph import Graph, start_commit_graph, transaction_graph
from labkit.consistency.step_budget import StepBudget

Appends = dict[int, dict[Any, Any]]
"""Maps each transaction to {key: value}: its first append to that key that no other transaction read."""


class UnavoidableCycle(NamedTuple):
    """Every order of the unread appends to `keys` gives a forbidden cycle, such as `example`."""

    example: EdgePath
    keys: list[Any]


def unavoidable_cycle(
    edges: Sequence[Dependency], unread: Mapping[Any, Mapping[int, Any]], budget: StepBudget
) -> UnavoidableCycle | None:
    """Return None if some order of the `unread` appends satisfies snapshot isolation.

    `unread` maps each key to its writers and their values. `edges` alone must contain no forbidden cycle.
    """
    has_competing_writers = any(len(writers) > 1 for writers in unread.values())
    if not has_competing_writers:
        return None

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
        if found := _search(edges_by_component[component], appends, budget):
            return found
    return None


def _search(edges: list[Dependency], appends: Appends, budget: StepBudget) -> UnavoidableCycle | None:
    """Search one component: whenever two writers conflict in `LockingSchedule`, try both of their orders."""
    first_cycle: EdgePath = ()
    keys: dict[Any, None] = {}  # an ordered set of the keys whose orders were tried
    stack: list[EdgePath] = [()]  # each entry holds the ww edges that one branch of the search assumes
    while stack:
        assumed = stack.pop()
        budget.spend(len(edges) + len(assumed))
        graph = start_commit_graph([*edges, *assumed])

        if assumed and not is_acyclic(graph):
            first_cycle = first_cycle or find_cycle(graph)
            continue

        schedule = LockingSchedule(graph, appends, budget)
        if schedule.run():
            return None

        key, holder, waiter = schedule.conflict()
        keys[key] = None
        for before, after in ((holder, waiter), (waiter, holder)):
            stack.append((*assumed, Dependency(before, after, "ww", key, appends[after][key])))
    return UnavoidableCycle(first_cycle, list(keys))


class LockingSchedule:
    """A greedy topological sort of starts and commits. Writers lock their keys from start to commit.

    In `graph`, node 2T is the start of transaction T, and node 2T + 1 is its commit. An edge leads from a
    node to one that must come later.

    For example, T1 and T2 both append to x, and the graph says that T2
    starts before T1 commits. If T1 starts first, it locks x. T2 then cannot start, so T1 cannot commit: `run`
    returns False, and `conflict` returns ("x", 1, 2). The search may retry with T2 before T1.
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


def components(graph: Graph) -> dict[int, int]:
    """Map each node to a representative of its strongly connected component (Kosaraju's algorithm).

    Every cycle lies within one component. A graph maps each node to its edges, as (successor, dependency).
    """
    predecessors = defaultdict[int, list[int]](list)
    for node, edges in graph.items():
        for successor, _ in edges:
            predecessors[successor].append(node)

    component: dict[int, int] = {}
    for root in reversed(list(_postorder(graph))):
        stack = [root]
        while stack:
            node = stack.pop()
            if node not in component:
                component[node] = root
                stack += predecessors[node]
    return component


def _postorder(graph: Graph) -> Iterator[int]:
    seen: set[int] = set()
    # Each entry is (node, whether its successors have been visited).
    stack = [(node, False) for node in graph]
    while stack:
        node, is_finished = stack.pop()
        if is_finished:
            yield node
        elif node not in seen:
            seen.add(node)
            stack.append((node, True))
            stack += [(successor, False) for successor, _ in graph[node]]
