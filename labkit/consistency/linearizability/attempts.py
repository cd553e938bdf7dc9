"""Run the general linearizability search in up to three passes: two approximations, then the exact one.

`check_linearizable` uses this when no specialized algorithm applies.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability.search import OrderSearch, SearchOutcome
from labkit.consistency.linearizability.steps import TransitionTable
from labkit.consistency.linearizability.window import OpenOperations
from labkit.consistency.models import Model
from labkit.nodes.history import Operation

CHEAP_SEARCH_NODES = 200
"""The second approximation is skipped if the first visited at most this many search nodes."""


def find_order(operations: Sequence[Operation], model: Model, initial: Any, budget: int) -> SearchOutcome:
    """Search for a linearization of one object's operations, visiting at most `budget` search nodes.

    Indeterminate writes (those without a response) make the exact search expensive, because it must track
    which subset of them has taken effect. If the history has such writes, two cheaper approximations are
    tried first:

    - The *restricted* search never revisits a point of the search with a different subset. It can miss a
      linearization, so only its success is conclusive.
    - The *relaxed* search lets each indeterminate write take effect any number of times. It can accept an
      invalid history, so only its failure is conclusive.
    """
    steps = TransitionTable(model, initial)
    window = OpenOperations(operations, steps)
    if not window.indeterminate:  # the restricted search is then exact
        return OrderSearch(steps, window, visit_once=True).run(budget)

    restricted = OrderSearch(steps, window, visit_once=True).run(budget // 2)
    if restricted.legal:
        return restricted

    nodes = restricted.nodes
    if nodes > CHEAP_SEARCH_NODES:
        limit = min(budget - nodes, 2 * nodes)  # repeated writes can make the state space infinite
        relaxed = OrderSearch(steps, window, reuse_writes=True).run(limit)
        nodes += relaxed.nodes
        if relaxed.legal is False:  # None would mean that the search reached its limit
            return replace(relaxed, nodes=nodes)

    exact = OrderSearch(steps, window).run(budget - nodes)
    return replace(exact, nodes=nodes + exact.nodes)
