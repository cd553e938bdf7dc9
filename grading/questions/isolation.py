"""Questions for lab 12: dependency graphs and isolation anomalies (Adya, 1999).

For exams and practice, ``catalog.py`` calls the generator `isolation_anomalies`. It draws a random scenario,
and returns a question with parts (a), (b), ... and their worked answers. If the scenario would make a poor
question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations, pairwise, permutations, product
from typing import Any, NamedTuple

from grading.questions.drafting import Draft, Draw, RuleParagraph, choice, listing, numbered, subset
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Part, Question

TRANSACTIONS = ["T1", "T2", "T3"]
ANOMALIES = {
    "G0": "It has only ww edges, so the anomaly is G0 (dirty write).",
    "G1c": "It has a wr edge and no rw edge, so the anomaly is G1c (circular information flow).",
    "G-single": "It has exactly one rw edge, so the anomaly is G-single, which snapshot isolation forbids.",
    "G2": "It has consecutive rw edges, so the anomaly is G2, the class of write skew.",
    "no anomaly": "",
}
"""The possible answers, each with the sentence that the answer key says about its cycle."""
Graph = dict[tuple[str, str], dict[str, str]]
"""A dependency graph: {(from transaction, to transaction): {"ww", "wr" or "rw": reason for the edge}}."""


class _KeyAccess(NamedTuple):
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


def _draw_schedule(draw: Draw) -> list[_KeyAccess]:
    """Generate a random eight-step schedule without concurrency control."""
    versions = dict.fromkeys("xyz", 0)
    allowed = {name: list(product(["read", "write"], draw.variant_order("xyz"))) for name in TRANSACTIONS}
    steps = []
    for name in draw.sample(draw.variant_order(TRANSACTIONS) * 3, 8):
        action, key = draw.pick(allowed[name])
        # A transaction repeats no operation, and does not read a key after writing it.
        allowed[name] = [op for op in allowed[name] if op not in ((action, key), ("read", key))]
        if action == "write":
            versions[key] += 1
        steps.append(_KeyAccess(name, action, key, versions[key]))
    return steps


def _edge_type(first: _KeyAccess, second: _KeyAccess) -> str | None:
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


def _dependency_graph(steps: list[_KeyAccess]) -> Graph:
    graph: Graph = {}
    for first, second in permutations(steps, 2):
        if edge_type := _edge_type(first, second):
            reasons = graph.setdefault((first.transaction, second.transaction), {})
            reasons.setdefault(edge_type, f"{first.describe()} and {second.describe()}")
    return dict(sorted(graph.items()))


def _anomaly(edge_types: tuple[str, ...]) -> str:
    """Classify a cycle. It has at most three edges, so any two of them are consecutive."""
    if edge_types.count("rw") > 1:
        return "G2"
    if "rw" in edge_types:
        return "G-single"
    return "G1c" if "wr" in edge_types else "G0"


def _cycles(graph: Graph) -> dict[str, str]:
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


def _serial_order(acyclic: Graph) -> tuple[str, ...]:
    def respects_edges(order: tuple[str, ...]) -> bool:
        return all(order.index(source) < order.index(target) for source, target in acyclic)

    return next(filter(respects_edges, permutations(TRANSACTIONS)))


def _edges_part(graph: Graph) -> Part:
    notes = []
    for (source, target), reasons in graph.items():
        for edge_type, reason in reasons.items():
            notes.append(f"{source} to {target} ({edge_type}): {reason}.")
    options = [f"{source} to {target}" for source, target in permutations(TRANSACTIONS, 2)]
    answer = [f"{source} to {target}" for source, target in graph]
    return subset("Which edges, of any type, does the dependency graph have?", options, answer, notes)


def isolation_anomalies(draw: Draw) -> Draft | None:
    """Ask for a schedule's dependency graph, and for its anomaly, of which it has at most one."""
    steps = _draw_schedule(draw)
    graph = _dependency_graph(steps)
    edge_count = len(graph)
    if not 3 <= edge_count <= 4:
        return None

    anomaly = list(ANOMALIES)[draw.answer_selector % len(ANOMALIES)]
    cycles = _cycles(graph)
    anomalies_present = list(cycles) or ["no anomaly"]
    if anomalies_present != [anomaly]:
        return None

    if cycles:
        verdict = [f"These edges form a cycle: {cycles[anomaly]}.", ANOMALIES[anomaly]]
    else:
        order = ", ".join(_serial_order(graph))
        verdict = [f"The graph has no cycle. The schedule is equivalent to the serial order {order}."]
    rows = [step.table_row() for step in steps]
    return Draft(
        body=[
            "Three transactions run on a store without concurrency control, and all commit after step 8. "
            "The keys x, y and z have numbered versions: x0 is the initial version of x, x1 is the next "
            "one, and so on. Use Adya's graph of direct dependencies, and name the most specific anomaly.",
            numbered(["step", *TRANSACTIONS], rows),
            RuleParagraph(
                "The dependency graph has an edge from transaction A to another transaction B in three "
                "cases. ww: B writes the version that directly follows one that A wrote. wr: B reads a "
                "version that A wrote. rw: B writes the version that directly follows one that A read."
            ),
            RuleParagraph(
                "A cycle is G0 if it has only ww edges, G1c if it has a wr edge and no rw edge, G-single if "
                "it has exactly one rw edge, and G2 (write skew) if it has two consecutive rw edges."
            ),
        ],
        parts=[
            _edges_part(graph),
            choice("Which of these anomalies occurred, if any?", ANOMALIES, anomaly, verdict, points=2),
        ],
        data={"steps": [list(step) for step in steps]},
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _steps_of(question: Question) -> list[_KeyAccess]:
    return [_KeyAccess(*step) for step in question.data["steps"]]


def _without_rw_edges(question: Question) -> dict[str, Any]:
    graph = _dependency_graph(_steps_of(question))
    for reasons in graph.values():
        reasons.pop("rw", None)
    edges = [f"{source} to {target}" for (source, target), reasons in graph.items() if reasons]
    return {"a": edges, "b": next(iter(_cycles(graph)), "no anomaly")}


def _every_conflict_is_an_edge(question: Question) -> dict[str, Any]:
    edges = []
    for first, second in combinations(_steps_of(question), 2):
        if first.key == second.key and "write" in (first.action, second.action):
            edges.append(f"{first.transaction} to {second.transaction}")
    return {"a": edges}


def _has_anomaly(*anomalies: str) -> Callable[[Question], bool]:
    """Return a test of whether the answer to part (b) is one of these anomalies."""
    return lambda question: question.parts[1].answer in anomalies


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="12",
        sample=isolation_anomalies,
        title="Isolation anomalies",
        minutes=7,
        points=4,
        misconceptions={
            "a read does not constrain a later write": _without_rw_edges,
            "every conflict is a direct dependency": _every_conflict_is_an_edge,
        },
        cases=(
            QuestionCase("write skew", losses=(4, 0), fits=_has_anomaly("G2"), hard=True),
            QuestionCase("a cycle with one rw edge", losses=(3, 1), fits=_has_anomaly("G-single"), hard=True),
            QuestionCase("rw edges but no cycle", losses=(1, 0), fits=_has_anomaly("no anomaly"), hard=True),
            QuestionCase("a cycle without an rw edge", losses=(0, 1), fits=_has_anomaly("G0", "G1c")),
        ),
    ),
)
