"""Split a dependency graph into strongly connected components. Every cycle lies within one of them.

A graph maps each node to its edges, as (successor, dependency).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from labkit.consistency.dependency_graph import Graph


def components(graph: Graph) -> dict[int, int]:
    """Map each node to a representative of its strongly connected component (Kosaraju's algorithm)."""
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
