"""Questions for lab 12: dependency graphs and isolation anomalies (Adya, 1999).

If T1 reads x0, T2 writes x1 and T1 writes x2, the edges are T1 to T2 (rw) and T2 to T1 (ww). They form a
cycle with one rw edge, so the anomaly is G-single.
"""

from collections.abc import Callable
from itertools import combinations, permutations, product

from grading.questions.drafting import Draft, Draw, RuleParagraph, choice, numbered, subset
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.serialization_graph import (
    TRANSACTIONS,
    Graph,
    KeyAccess,
    cycles_by_anomaly,
    dependency_graph,
    serial_order,
)
from labkit.course.study.question_format import Part, Question

ANOMALIES = {
    "G0": "It has only ww edges, so the anomaly is G0 (dirty write).",
    "G1c": "It has a wr edge and no rw edge, so the anomaly is G1c (circular information flow).",
    "G-single": "It has exactly one rw edge, so the anomaly is G-single, which snapshot isolation forbids.",
    "G2": "It has consecutive rw edges, so the anomaly is G2, the class of write skew.",
    "no anomaly": "",
}
"""The possible answers, each with the sentence that the answer key says about its cycle."""


def isolation_anomalies(draw: Draw) -> Draft | None:
    """Ask for a schedule's dependency graph, and for its anomaly, of which it has at most one."""
    steps = _draw_schedule(draw)
    graph = dependency_graph(steps)
    edge_count = len(graph)
    if not 3 <= edge_count <= 4:
        return None

    anomaly = draw.target(list(ANOMALIES))
    cycles = cycles_by_anomaly(graph)
    anomalies_present = list(cycles) or ["no anomaly"]
    if anomalies_present != [anomaly]:
        return None

    if cycles:
        verdict = [f"These edges form a cycle: {cycles[anomaly]}.", ANOMALIES[anomaly]]
    else:
        order = ", ".join(serial_order(graph))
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


def _draw_schedule(draw: Draw) -> list[KeyAccess]:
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
        steps.append(KeyAccess(name, action, key, versions[key]))
    return steps


def _edges_part(graph: Graph) -> Part:
    notes = []
    for (source, target), reasons in graph.items():
        for edge_type, reason in reasons.items():
            notes.append(f"{source} to {target} ({edge_type}): {reason}.")
    options = [f"{source} to {target}" for source, target in permutations(TRANSACTIONS, 2)]
    answer = [f"{source} to {target}" for source, target in graph]
    return subset("Which edges, of any type, does the dependency graph have?", options, answer, notes)


# Each misconception returns the answers of a student who holds it, such as {"b": "G0"} for part (b).


def _steps_of(question: Question) -> list[KeyAccess]:
    return [KeyAccess(*step) for step in question.data["steps"]]


def _without_rw_edges(question: Question) -> AnswersByPart:
    graph = dependency_graph(_steps_of(question))
    for reasons in graph.values():
        reasons.pop("rw", None)
    edges = [f"{source} to {target}" for (source, target), reasons in graph.items() if reasons]
    return {"a": edges, "b": next(iter(cycles_by_anomaly(graph)), "no anomaly")}


def _every_conflict_is_an_edge(question: Question) -> AnswersByPart:
    edges = []
    for first, second in combinations(_steps_of(question), 2):
        if first.key == second.key and "write" in (first.action, second.action):
            edges.append(f"{first.transaction} to {second.transaction}")
    return {"a": edges}


def _has_anomaly(*anomalies: str) -> Callable[[Question], bool]:
    """Return a test of whether the answer to part (b) is one of these anomalies."""
    return lambda question: question.parts[1].answer in anomalies


ISOLATION_ANOMALIES = Kind(
    lab="12",
    sample=isolation_anomalies,
    title="Isolation anomalies",
    minutes=7,
    points=4,
    misconceptions={
        "a read does not constrain a later write": _without_rw_edges,
        "every conflict is a direct dependency": _every_conflict_is_an_edge,
    },
    # A scenario belongs to a case only if each misconception would cost exactly these points.
    cases=(
        QuestionCase(
            "write skew",
            points_lost_by={_without_rw_edges: 4, _every_conflict_is_an_edge: 0},
            fits=_has_anomaly("G2"),
            hard=True,
        ),
        QuestionCase(
            "a cycle with one rw edge",
            points_lost_by={_without_rw_edges: 3, _every_conflict_is_an_edge: 1},
            fits=_has_anomaly("G-single"),
            hard=True,
        ),
        QuestionCase(
            "rw edges but no cycle",
            points_lost_by={_without_rw_edges: 1, _every_conflict_is_an_edge: 0},
            fits=_has_anomaly("no anomaly"),
            hard=True,
        ),
        QuestionCase(
            "a cycle without an rw edge",
            points_lost_by={_without_rw_edges: 0, _every_conflict_is_an_edge: 1},
            fits=_has_anomaly("G0", "G1c"),
        ),
    ),
)
KINDS = (ISOLATION_ANOMALIES,)
