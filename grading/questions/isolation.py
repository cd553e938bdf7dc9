"""Questions for lab 12: dependency graphs and isolation anomalies (Adya, 1999)."""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations, permutations, product
from typing import Any

from grading.questions.drafting import Draft, Draw, Rule, choice, listing, numbered, subset
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question

TRANSACTIONS = ["T1", "T2", "T3"]
ANOMALIES = {
    "G0": "It has only ww edges, so the anomaly is G0 (dirty write).",
    "G1c": "It has a wr edge and no rw edge, so the anomaly is G1c (circular information flow).",
    "G-single": "It has exactly one rw edge, so the anomaly is G-single, which snapshot isolation forbids.",
    "G2": "It has consecutive rw edges, so the anomaly is G2, the class of write skew.",
    "no anomaly": "",
}
Graph = dict[tuple[str, str], dict[str, str]]
"""A dependency graph: {(from transaction, to transaction): {"ww", "wr" or "rw": reason for the edge}}."""


def _schedule(draw: Draw) -> list[list]:
    """Generate a random eight-step schedule without concurrency control.

    Each step is [transaction, "read" or "write", key, version].
    """
    versions = dict.fromkeys("xyz", 0)
    allowed = {name: list(product(["read", "write"], draw.order("xyz"))) for name in TRANSACTIONS}
    steps: list[list] = []
    for name in draw.sample(draw.order(TRANSACTIONS) * 3, 8):
        f, key = draw.pick(allowed[name])
        allowed[name] = [op for op in allowed[name] if op not in ((f, key), ("read", key))]
        versions[key] += f == "write"
        steps.append([name, f, key, versions[key]])
    return steps


def _graph(steps: list[list]) -> Graph:
    graph: Graph = {}
    types = {("write", "write", 1): "ww", ("write", "read", 0): "wr", ("read", "write", 1): "rw"}
    for (a, f, key, old), (b, g, other, new) in permutations(steps, 2):
        if a != b and key == other and (edge := types.get((f, g, new - old))):
            graph.setdefault((a, b), {}).setdefault(edge, f"{a} {f}s {key}{old} and {b} {g}s {key}{new}")
    return dict(sorted(graph.items()))


def _cycles(graph: Graph) -> dict[str, str]:
    """Return {anomaly: description of one cycle that shows it} for the anomalies in the graph."""
    found: dict[str, str] = {}
    for nodes in [*permutations(TRANSACTIONS, 2), *permutations(TRANSACTIONS)]:
        pairs = list(zip(nodes, nodes[1:] + nodes[:1], strict=True))
        for edges in product(*(graph.get(pair, {}) for pair in pairs)):
            anomaly = ["G1c" if "wr" in edges else "G0", "G-single", "G2", "G2"][edges.count("rw")]
            found.setdefault(
                anomaly, listing(f"{a} → {b} ({e})" for (a, b), e in zip(pairs, edges, strict=True))
            )
    return found


def isolation_anomalies(draw: Draw) -> Draft | None:
    steps = _schedule(draw)
    graph = _graph(steps)
    if not 3 <= len(graph) <= 4:
        return None
    cycles, anomaly = _cycles(graph), list(ANOMALIES)[draw.case % 5]
    if (list(cycles) or ["no anomaly"]) != [anomaly]:
        return None
    if cycles:
        verdict = [f"These edges form a cycle: {cycles[anomaly]}.", ANOMALIES[anomaly]]
    else:
        order = next(o for o in permutations(TRANSACTIONS) if all(o.index(a) < o.index(b) for a, b in graph))
        verdict = [
            f"The graph has no cycle. The schedule is equivalent to the serial order {', '.join(order)}."
        ]
    rows = [[f"{f} {key}{version}" * (name == t) for t in TRANSACTIONS] for name, f, key, version in steps]
    return Draft(
        [
            "Three transactions run on a store without concurrency control, and all commit after step 8. "
            "The keys x, y and z have numbered versions: x0 is the initial version of x, x1 is the next "
            "one, and so on. Use Adya's graph of direct dependencies, and name the most specific anomaly.",
            numbered(["step", *TRANSACTIONS], rows),
            Rule(
                "The dependency graph has an edge from transaction A to another transaction B in three "
                "cases. ww: B writes the version that directly follows one that A wrote. wr: B reads a "
                "version that A wrote. rw: B writes the version that directly follows one that A read."
            ),
            Rule(
                "A cycle is G0 if it has only ww edges, G1c if it has a wr edge and no rw edge, G-single if "
                "it has exactly one rw edge, and G2 (write skew) if it has two consecutive rw edges."
            ),
        ],
        [
            subset(
                "Which edges, of any type, does the dependency graph have?",
                [f"{a} to {b}" for a, b in permutations(TRANSACTIONS, 2)],
                [f"{a} to {b}" for a, b in graph],
                [
                    f"{a} to {b} ({edge}): {why}."
                    for (a, b), edges in graph.items()
                    for edge, why in edges.items()
                ],
            ),
            choice("Which of these anomalies occurred, if any?", ANOMALIES, anomaly, verdict, 2),
        ],
        {"steps": steps},
    )


def _without_rw_edges(question: Question) -> dict[str, Any]:
    graph = {
        pair: {edge: why for edge, why in edges.items() if edge != "rw"}
        for pair, edges in _graph(question.data["steps"]).items()
    }
    edges = [f"{a} to {b}" for a, b in graph if graph[a, b]]
    return {"a": edges, "b": next(iter(_cycles(graph)), "no anomaly")}


def _every_conflict_is_an_edge(question: Question) -> dict[str, Any]:
    pairs = combinations(question.data["steps"], 2)
    return {
        "a": [
            f"{a} to {b}" for (a, f, key, _), (b, g, other, _) in pairs if key == other and "write" in (f, g)
        ]
    }


def _shows(*anomalies: str) -> Callable[[Question], bool]:
    return lambda question: question.parts[1].answer in anomalies


KINDS = (
    Kind(
        "12",
        isolation_anomalies,
        "Isolation anomalies",
        minutes=7,
        points=4,
        misconceptions={
            "a read does not constrain a later write": _without_rw_edges,
            "every conflict is a direct dependency": _every_conflict_is_an_edge,
        },
        cases=(
            Case("write skew", (4, 0), _shows("G2"), hard=True),
            Case("a cycle with one rw edge", (3, 1), _shows("G-single"), hard=True),
            Case("rw edges but no cycle", (1, 0), _shows("no anomaly"), hard=True),
            Case("a cycle without an rw edge", (0, 1), _shows("G0", "G1c")),
        ),
    ),
)
