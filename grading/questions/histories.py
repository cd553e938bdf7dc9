"""Questions for lab 07: the strongest consistency model that a history satisfies.

A *history* lists the clients' reads and writes, with their start and end times.

For exams and practice, ``catalog.py`` calls the generator `consistency_models`. It picks a random scenario,
and returns a question with parts (a), (b), ... and their worked answers. A `RuleParagraph` is a paragraph
that an exam may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario.
"""

from __future__ import annotations

from functools import partial
from typing import Any

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, RuleParagraph, choice
from grading.questions.history_analysis import CLIENTS, Analysis, Op
from grading.questions.history_analysis import Edges as Edges
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Question

MODELS = ["linearizable", "sequential", "causal", "none of these"]
MODELS_BY_CASE = {
    "a stale read, and clients that disagree on the order of writes": ("sequential", "causal"),
    "a stale read, and a violation of causality": ("sequential", "none of these"),
    "overlapping operations, and clients that disagree on the order of writes": ("linearizable", "causal"),
    "overlapping operations, and a violation of causality": ("linearizable", "none of these"),
}
"""Each situation that an exam can ask for (`draw.case_name`), and the strongest models of its histories."""
MISCONCEPTIONS = {
    "operations take effect when they start": ("linearizable", "sequential"),
    "sequential consistency respects real time": ("sequential", "causal"),
    "causal consistency needs one order for all clients": ("causal", "none of these"),
    "causality does not pass from one client to another": ("none of these", "causal"),
}
"""For each misconception, the model that it fails to recognize and the model that it answers instead."""
_LATEST_END = 21
"""The latest time that fits into the figure of a history."""


def _random_operations(draw: Draw) -> list[Op]:
    """Generate three writes and three reads. Start times are even and end times are odd, to avoid ties."""
    next_start = [2 * draw.between(0, 2) for _ in CLIENTS]
    two_each = [0, 0, 1, 1, 2, 2]
    at_least_one_each = [*CLIENTS, *draw.sample(two_each, 3)]
    clients = draw.pick([two_each, at_least_one_each])

    ops: list[Op] = []
    for client, function in zip(clients, draw.shuffled(["write", "read"] * 3), strict=True):
        start = next_start[client]
        end = start + draw.pick([3, 3, 5])
        next_start[client] = end + draw.pick([1, 1, 3])
        key = draw.pick("xxy")  # x is twice as likely as y
        ops.append({"client": client, "f": function, "key": key, "start": start, "end": end})
    ops.sort(key=lambda op: (op["start"], op["client"]))
    _assign_values(draw, ops)
    return ops


def _assign_values(draw: Draw, ops: list[Op]) -> None:
    """Give each write its own value, and each read the initial value or that of a visible write."""
    writes = [op for op in ops if op["f"] == "write"]
    for value, op in enumerate(writes, 1):
        op["value"] = value
    for op in ops:
        # A write is visible only if it starts before the read ends. This rule also prevents causal cycles.
        if op["f"] == "read":
            visible = [
                write["value"] for write in writes if write["key"] == op["key"] and write["start"] < op["end"]
            ]
            op["value"] = draw.pick([0, *visible])


def _is_usable(ops: list[Op]) -> bool:
    """Whether a history fits the figure, reads only keys that it writes, and reads some written value."""
    written_keys = {op["key"] for op in ops if op["f"] == "write"}
    reads = [op for op in ops if op["f"] == "read"]
    return (
        max(op["end"] for op in ops) <= _LATEST_END
        and all(read["key"] in written_keys for read in reads)
        and any(read["value"] for read in reads)
    )


def _random_history(draw: Draw, model: str) -> tuple[list[Op], list[str]]:
    """Sample until a history's strongest model is `model`. Return it with its worked answer."""
    while True:
        ops = _random_operations(draw)
        if not _is_usable(ops):
            continue
        analysis = Analysis(ops)
        strongest, proof_indexes = analysis.classify()
        # The explanation is empty if the history is too easy or has no short proof.
        if strongest == model and analysis.explain(model, proof_indexes):
            break

    # Rename the clients, values and keys for this version of the exam.
    clients = draw.variant_order(CLIENTS)
    values = [0, *draw.variant_order([1, 2, 3])]
    keys = dict(zip("xy", draw.variant_order("xy"), strict=True))
    ops = [
        op | {"client": clients[op["client"]], "key": keys[op["key"]], "value": values[op["value"]]}
        for op in ops
    ]
    return ops, Analysis(ops).explain(model, proof_indexes)


def consistency_models(draw: Draw) -> Draft:
    """Ask for the strongest model of each of two histories."""
    if draw.case_name:
        answers = draw.shuffled(MODELS_BY_CASE[draw.case_name])
    else:
        answers = [draw.pick(MODELS), draw.pick(MODELS)]

    names = ["H1", "H2"]
    histories = {}
    parts = {}
    for name, model in zip(draw.variant_order(names), answers, strict=True):
        histories[name], notes = _random_history(draw, model)
        parts[name] = choice(
            f"What is the strongest model that {name} satisfies?", MODELS, model, notes, points=2
        )

    return Draft(
        body=[
            "H1 and H2 are separate histories of the clients c1, c2 and c3 on the registers x and y, which "
            "start at 0. Each bar spans an operation from its start to its end. A read shows the value "
            "that it returned.",
            *(figures.history(name, histories[name]) for name in names),
            RuleParagraph(
                "A history is sequential (sequentially consistent) if some total order of its operations "
                "keeps each client's program order, and every read returns the latest write to its register "
                "in that order. It is linearizable if some such order also puts each operation before all "
                "those that start after it ends."
            ),
            RuleParagraph(
                "The causal order is the transitive closure of program order and of the order from a write "
                "to each read that returns its value. The initial values count as writes that precede "
                "everything. A history is causal (causally consistent) unless some read returns the value of "
                "a write w1, although another write w2 to the same register comes after w1 and before the "
                "read in the causal order."
            ),
        ],
        parts=[parts[name] for name in names],
        data={name: histories[name] for name in names},
    )


def _answers_with_wrong_model(right: str, wrong: str, question: Question) -> dict[str, Any]:
    """Answer `wrong` in each part, (a) or (b), whose correct answer is `right`."""
    return {letter: wrong for letter, part in zip("ab", question.parts, strict=True) if part.answer == right}


def _case(name: str, models: tuple[str, str]) -> QuestionCase:
    """A misconception loses the 2 points of the history whose model it fails to recognize."""
    losses = tuple(2 if unrecognized in models else 0 for unrecognized, _ in MISCONCEPTIONS.values())
    return QuestionCase(name, losses=losses, hard=models != ("linearizable", "none of these"))


# The catalog's entries. ``kind.py`` explains how cases keep the versions of an exam equally hard.
KINDS = (
    Kind(
        lab="07",
        sample=consistency_models,
        title="Consistency models",
        minutes=8,
        points=4,
        misconceptions={
            name: partial(_answers_with_wrong_model, *models) for name, models in MISCONCEPTIONS.items()
        },
        cases=tuple(_case(name, models) for name, models in MODELS_BY_CASE.items()),
    ),
)
