"""Questions for lab 07: the strongest consistency model that a history satisfies."""

from __future__ import annotations

from collections import deque
from functools import partial
from itertools import pairwise, permutations
from typing import Any

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, Rule, choice
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question

MODELS = ["linearizable", "sequential", "causal", "none of these"]
PAIRS = {
    "a stale read, and clients that disagree on the order of writes": ("sequential", "causal"),
    "a stale read, and a violation of causality": ("sequential", "none of these"),
    "overlapping operations, and clients that disagree on the order of writes": ("linearizable", "causal"),
    "overlapping operations, and a violation of causality": ("linearizable", "none of these"),
}
"""The strongest models of the two histories in each case."""
MISTAKEN = {
    "operations take effect when they start": ("linearizable", "sequential"),
    "sequential consistency respects real time": ("sequential", "causal"),
    "causal consistency needs one order for all clients": ("causal", "none of these"),
    "causality does not pass from one client to another": ("none of these", "causal"),
}
"""For each misconception, the model that it fails to recognize and the model that it answers instead."""
CLIENTS = (0, 1, 2)
Edges = dict[tuple[int, int], str]
"""Ordering constraints: {(index of the earlier operation, index of the later one): reason}."""


def _path(edges: Edges, start: int, goal: int) -> list[int]:
    """Return a shortest path from `start` to `goal` with at least one edge, or [] if there is none."""
    queue, seen = deque([[start]]), set()
    while queue:
        path = queue.popleft()
        for a, b in edges:
            if a == path[-1] and b not in seen:
                if b == goal:
                    return [*path, b]
                seen.add(b)
                queue.append([*path, b])
    return []


class Analysis:
    """The orderings that the consistency models impose on one history."""

    def __init__(self, ops: list[dict[str, Any]]) -> None:
        self.ops = ops
        self.names = [f"c{op['client'] + 1}'s {op['f']} {op['key']}={op['value']}" for op in ops]
        self.causal: Edges = {}
        self.real_time: Edges = {}
        self.source: dict[int, int] = {}
        for (i, a), (j, b) in permutations(enumerate(ops), 2):
            if (a["f"], b["f"], a["key"], a["value"]) == ("write", "read", b["key"], b["value"]):
                self.source[j] = i
                self.causal[i, j] = "the read returns that value"
            elif a["end"] < b["start"] and a["client"] == b["client"]:
                self.causal[i, j] = "the client issued them in that order"
            elif a["end"] < b["start"]:
                self.real_time[i, j] = "the first ends before the second starts"
        self.rivals = [
            (read, write)
            for (read, a), (write, b) in permutations(enumerate(ops), 2)
            if (a["f"], b["f"], a["key"]) == ("read", "write", b["key"]) and a["value"] != b["value"]
        ]

    def order(
        self, edges: Edges, done: tuple[int, ...] = (), readers: tuple[int, ...] = CLIENTS
    ) -> tuple[int, ...]:
        """Search for a total order of the operations that respects `edges`. Return () if there is none.

        Every read by a client in `readers` must return the latest write. `done` is the prefix chosen so far.
        """
        if len(done) == len(self.ops):
            return done
        values = {self.ops[i]["key"]: self.ops[i]["value"] for i in done if self.ops[i]["f"] == "write"}
        blocked = {b for a, b in edges if a not in done}.union(done)
        for i, op in enumerate(self.ops):
            is_checked = op["f"] == "read" and op["client"] in readers
            if i in blocked or (is_checked and op["value"] != values.get(op["key"], 0)):
                continue
            if found := self.order(edges, (*done, i), readers):
                return found
        return ()

    def overwritten(self, edges: Edges) -> list[tuple[int, int]]:
        """Return each (read, write) pair where `edges` forces the write to overwrite the read's value."""
        return [(r, w) for r, w in self.rivals if r not in self.source or _path(edges, self.source[r], w)]

    def contradiction(self, edges: Edges) -> list[str]:
        """Explain why no valid total order respects `edges`, with a sentence for each edge of a cycle.

        A single pass first adds an edge from each read to every write that overwrites the value read. Return
        [] if the resulting graph has no cycle.
        """
        forced = dict(edges)
        for read, write in self.overwritten(edges):
            old = self.names[self.source[read]] if read in self.source else "the initial value"
            forced.setdefault((read, write), f"that write comes after {old} and would overwrite it")
        cycles = filter(None, (_path(forced, i, i) for i in range(len(self.ops))))
        cycle = min(cycles, key=len, default=list[int]())
        return [
            f"{self.names[a]} must precede {self.names[b]}, because {forced[a, b]}."
            for a, b in pairwise(cycle)
        ]

    def is_causal_memory(self) -> bool:
        """Whether the history satisfies causal memory (Ahamad et al., 1995).

        This is stricter than the question's definition of causal consistency: each client needs one total
        order that explains all of its reads.
        """
        return all(self.order(self.causal, readers=(client,)) for client in CLIENTS)

    def classify(self) -> tuple[str, tuple[int, ...]]:
        """Return the strongest model that the history satisfies, and a witness.

        For "linearizable" and "sequential", the witness is a valid total order. For "causal", it is (). If no
        model holds, it is a (read, write) pair that violates causality.
        """
        if order := self.order(self.real_time | self.causal):
            return "linearizable", order
        if order := self.order(self.causal):
            return "sequential", order
        stale = [(r, w) for r, w in self.overwritten(self.causal) if _path(self.causal, w, r)]
        return ("none of these", stale[0]) if stale else ("causal", ())

    def explain(self, model: str, witness: tuple[int, ...]) -> list[str]:
        """Return the worked answer, or [] if the history is too easy or has no short proof."""
        order = "; ".join(self.names[i] for i in witness)
        if model == "linearizable":
            is_obvious = list(witness) == sorted(witness, key=lambda i: self.ops[i]["start"])
            return [] if is_obvious else [f"This order respects real time and explains every read: {order}."]
        if model == "none of these":
            read, write = witness
            start = _path(self.causal, self.source[read], write)[:-1] if read in self.source else []
            chain = " → ".join(self.names[i] for i in start + _path(self.causal, write, read))
            steps = [
                f"The history has this causal chain: {chain}.",
                f"So the last read returns a value that {self.names[write]} has overwritten in its causal "
                "past.",
                "The history is not causal, and therefore neither sequential nor linearizable.",
            ]
            return [] if self.ops[read]["client"] == self.ops[write]["client"] else steps
        if model == "sequential":
            cycle = self.contradiction(self.real_time | self.causal)
            holds = (
                f"It is sequential, since this order explains every read and keeps program order: {order}."
            )
            return cycle and [
                "It is not linearizable, because these requirements form a cycle:",
                *cycle,
                holds,
            ]
        cycle = self.contradiction(self.causal) if self.is_causal_memory() else []
        holds = "It is causal, because no read has a write in its causal past that overwrites the value read."
        return cycle and ["It is not sequential, because these requirements form a cycle:", *cycle, holds]


def _operations(draw: Draw) -> list[dict[str, Any]]:
    """Generate three writes and three reads. Start times are even and end times are odd, to avoid ties."""
    free = [2 * draw.between(0, 2) for _ in range(3)]
    clients = draw.pick([[0, 0, 1, 1, 2, 2], [0, 1, 2, *draw.sample([0, 0, 1, 1, 2, 2], 3)]])
    ops: list[dict[str, Any]] = []
    for client, f in zip(clients, draw.shuffled(["write", "read"] * 3), strict=True):
        start, end = free[client], free[client] + draw.pick([3, 3, 5])
        free[client] = end + draw.pick([1, 1, 3])
        ops.append({"client": client, "f": f, "key": draw.pick("xxy"), "start": start, "end": end})
    ops.sort(key=lambda op: (op["start"], op["client"]))
    writes = [op for op in ops if op["f"] == "write"]
    for value, op in enumerate(writes, 1):
        op["value"] = value
    for op in ops:
        # A write is visible only if it starts before the read ends. This rule also prevents causal cycles.
        if op["f"] == "read":
            visible = [w["value"] for w in writes if w["key"] == op["key"] and w["start"] < op["end"]]
            op["value"] = draw.pick([0, *visible])
    return ops


def _history(draw: Draw, model: str) -> tuple[list[dict[str, Any]], list[str]]:
    while True:
        ops = _operations(draw)
        written = {op["key"] for op in ops if op["f"] == "write"}
        reads = [op for op in ops if op["f"] == "read"]
        if max(op["end"] for op in ops) > 21 or any(op["key"] not in written for op in reads):
            continue
        analysis = Analysis(ops)
        found, witness = analysis.classify()
        if found == model and any(op["value"] for op in reads) and analysis.explain(found, witness):
            break
    clients, values = draw.order(CLIENTS), [0, *draw.order([1, 2, 3])]
    keys = dict(zip("xy", draw.order("xy"), strict=True))
    ops = [
        op | {"client": clients[op["client"]], "key": keys[op["key"]], "value": values[op["value"]]}
        for op in ops
    ]
    return ops, Analysis(ops).explain(found, witness)


def consistency_models(draw: Draw) -> Draft:
    first, second = draw.shuffled(PAIRS[draw.case_name]) if draw.case_name else map(draw.pick, [MODELS] * 2)
    models = dict(zip(draw.order(["H1", "H2"]), [first, second], strict=True))
    found = dict(sorted((name, _history(draw, model)) for name, model in models.items()))
    return Draft(
        [
            "H1 and H2 are separate histories of the clients c1, c2 and c3 on the registers x and y, which "
            "start at 0. Each bar spans an operation from its start to its end. A read shows the value "
            "that it returned.",
            *(figures.history(name, ops) for name, (ops, _) in found.items()),
            Rule(
                "A history is sequential (sequentially consistent) if some total order of its operations "
                "keeps each client's program order, and every read returns the latest write to its register "
                "in that order. It is linearizable if some such order also puts each operation before all "
                "those that start after it ends."
            ),
            Rule(
                "The causal order is the transitive closure of program order and of the order from a write "
                "to each read that returns its value. The initial values count as writes that precede "
                "everything. A history is causal (causally consistent) unless some read returns the value of "
                "a write w1, although another write w2 to the same register comes after w1 and before the "
                "read in the causal order."
            ),
        ],
        [
            choice(f"What is the strongest model that {name} satisfies?", MODELS, models[name], steps, 2)
            for name, (_, steps) in found.items()
        ],
        {name: ops for name, (ops, _) in found.items()},
    )


def _mistaking(right: str, wrong: str, question: Question) -> dict[str, Any]:
    return {letter: wrong for letter, part in zip("ab", question.parts, strict=True) if part.answer == right}


KINDS = (
    Kind(
        "07",
        consistency_models,
        "Consistency models",
        minutes=8,
        points=4,
        misconceptions={name: partial(_mistaking, *models) for name, models in MISTAKEN.items()},
        cases=tuple(
            Case(
                name,
                tuple(2 * (model in pair) for model, _ in MISTAKEN.values()),
                hard=pair != ("linearizable", "none of these"),
            )
            for name, pair in PAIRS.items()
        ),
    ),
)
