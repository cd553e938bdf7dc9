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

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from labkit.consistency.components import components
from labkit.consistency.cycle_search import find_cycle
from labkit.consistency.cycles import Dependency, EdgePath
from labkit.consistency.dependency_graph import start_commit_graph, transaction_graph
from labkit.consistency.locking_schedule import Appends, LockingSchedule, is_acyclic
from labkit.consistency.step_budget import StepBudget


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
