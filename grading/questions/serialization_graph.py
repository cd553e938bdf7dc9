"""Build the dependency graph of three transactions, and classify its cycles (Adya, 1999).

The exam questions in ``isolation`` get their answers from this graph.

In a lost update, T1 reads version 0 of x, T2 overwrites it, and then T1 writes too:

>>> steps = [("T1", "read", "x", 0), ("T2", "write", "x", 1), ("T1", "write", "x", 2)]
>>> graph = dependency_graph([KeyAccess(*step) for step in steps])
>>> graph["T1", "T2"]
{'rw': 'T1 reads x0 and T2 writes x1'}
>>> cycles_by_anomaly(graph)
{'G-single': 'T1 → T2 (rw) and T2 → T1 (ww)'}
"""

from itertools import pairwise, permutations, product
from typing import NamedTuple

from grading.questions.drafting import listing

TRANSACTIONS = ["T1", "T2", "T3"]
Graph = dict[tuple[str, str], dict[str, str]]
"""A dependency graph: {(from transaction, to transaction): {"ww", "wr" or "rw": reason for the edge}}."""


class KeyAccess(NamedTuple):
    """One step of a schedule: a transaction reads or writes a version of a key."""

    transaction: str
    action: str
    key: str
    version: int

    def describe(self) -> str:
        return f"{self.transaction} {self.action}s {self.key}{self.version}"

    def table_row(self) -> list[str]:
        """Return a cell for each transaction, of which only this one's is filled."""
        text = f"{self.action} {self.key}{self.version}"
        return [text if column == self.transaction else "" for column in TRANSACTIONS]


def dependency_graph(steps: list[KeyAccess]) -> Graph:
    """Return the direct dependencies between the steps' transactions."""
    graph: Graph = {}
    for first, second in permutations(steps, 2):
        if edge_type := _edge_type(first, second):
            reasons = graph.setdefault((first.transaction, second.transaction), {})
            reasons.setdefault(edge_type, f"{first.describe()} and {second.describe()}")
    return dict(sorted(graph.items()))


def _edge_type(first: KeyAccess, second: KeyAccess) -> str | None:
    """Return "ww", "wr" or "rw" if the second step depends directly on the first.

    The letters are the steps' actions: "rw" means that `first` reads a version and `second` overwrites it.
    """
    if first.transaction == second.transaction or first.key != second.key:
        return None
    if second.action == "write" and second.version == first.version + 1:
        return "ww" if first.action == "write" else "rw"
    if first.action == "write" and second.action == "read" and second.version == first.version:
        return "wr"
    return None


def cycles_by_anomaly(graph: Graph) -> dict[str, str]:
    """Return {anomaly: description of one cycle that shows it} for the anomalies in the graph."""
    cycles: dict[str, str] = {}
    for nodes in [*permutations(TRANSACTIONS, 2), *permutations(TRANSACTIONS, 3)]:
        pairs = list(pairwise([*nodes, nodes[0]]))
        # A pair may have edges of several types. If it has none, the product is empty.
        for edge_types in product(*(graph.get(pair, {}) for pair in pairs)):
            edges = zip(pairs, edge_types, strict=True)
            description = listing(f"{source} → {target} ({label})" for (source, target), label in edges)
            cycles.setdefault(_anomaly(edge_types), description)
    return cycles


def _anomaly(edge_types: tuple[str, ...]) -> str:
    """Classify a cycle. It has at most three edges, so any two of them are consecutive."""
    if edge_types.count("rw") > 1:
        return "G2"
    if "rw" in edge_types:
        return "G-single"
    return "G1c" if "wr" in edge_types else "G0"


def serial_order(acyclic: Graph) -> tuple[str, ...]:
    """Return an order of the transactions in which every edge points forward."""

    def respects_edges(order: tuple[str, ...]) -> bool:
        return all(order.index(source) < order.index(target) for source, target in acyclic)

    return next(filter(respects_edges, permutations(TRANSACTIONS)))
