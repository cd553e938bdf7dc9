"""Questions for lab 07: the strongest consistency model that a history satisfies.

A generator draws a random scenario and returns its question. `draw.order` varies only the names and values
between the versions of an exam.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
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
_LATEST_END = 21
"""The latest time that fits into the figure of a history."""

Op = dict[str, Any]
"""An operation: its "client", its function "f" ("read" or "write"), "key", "value", "start" and "end"."""
Edges = dict[tuple[int, int], str]
"""Ordering constraints: {(index of the earlier operation, index of the later one): reason}."""


def _path(edges: Edges, start: int, goal: int) -> list[int]:
    """Return a shortest path from `start` to `goal` with at least one edge, or [] if there is none."""
    queue = deque([[start]])
    seen = set()
    while queue:
        path = queue.popleft()
        for source, target in edges:
            if source != path[-1] or target in seen:
                continue
            if target == goal:
                return [*path, target]
            seen.add(target)
            queue.append([*path, target])
    return []


class Analysis:
    """The orderings that the consistency models impose on one history. Operations are known by their index.

    - `causal` has the edges of program order, and those from a write to each read of its value.
    - `real_time` has the other edges from an operation to those that start after it ends.
    - `source` maps each read to the write whose value it returns. A read of the initial value has none.
    - `rivals` has a (read, write) pair for every other write to a read's key.
    """

    def __init__(self, ops: list[Op]) -> None:
        self.ops = ops
        self.names = [f"c{op['client'] + 1}'s {op['f']} {op['key']}={op['value']}" for op in ops]
        self.causal: Edges = {}
        self.real_time: Edges = {}
        self.source: dict[int, int] = {}
        self.rivals: list[tuple[int, int]] = []
        for (i, first), (j, second) in permutations(enumerate(ops), 2):
            functions = (first["f"], second["f"])
            same_key = first["key"] == second["key"]
            same_value = first["value"] == second["value"]
            precedes = first["end"] < second["start"]

            if functions == ("write", "read") and same_key and same_value:
                self.source[j] = i
                self.causal[i, j] = "the read returns that value"
            elif precedes and first["client"] == second["client"]:
                self.causal[i, j] = "the client issued them in that order"
            elif precedes:
                self.real_time[i, j] = "the first ends before the second starts"

            if functions == ("read", "write") and same_key and not same_value:
                self.rivals.append((i, j))

    def order(
        self, edges: Edges, done: tuple[int, ...] = (), readers: tuple[int, ...] = CLIENTS
    ) -> tuple[int, ...]:
        """Search for a total order of the operations that respects `edges`. Return () if there is none.

        Every read by a client in `readers` must return the latest write. `done` is the prefix chosen so far.
        """
        if len(done) == len(self.ops):
            return done
        for index in self._possible_next(edges, done, readers):
            if total_order := self.order(edges, (*done, index), readers):
                return total_order
        return ()

    def _possible_next(self, edges: Edges, done: tuple[int, ...], readers: tuple[int, ...]) -> Iterator[int]:
        """Yield the operations that can follow the prefix `done`."""
        registers = {self.ops[i]["key"]: self.ops[i]["value"] for i in done if self.ops[i]["f"] == "write"}
        waiting = {later for earlier, later in edges if earlier not in done}
        for index, op in enumerate(self.ops):
            if index in done or index in waiting:
                continue
            is_checked = op["f"] == "read" and op["client"] in readers
            if not is_checked or op["value"] == registers.get(op["key"], 0):
                yield index

    def overwritten(self, edges: Edges) -> list[tuple[int, int]]:
        """Return each (read, write) pair where `edges` forces the write to overwrite the read's value."""
        return [
            (read, write)
            for read, write in self.rivals
            if read not in self.source or _path(edges, self.source[read], write)
        ]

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
            f"{self.names[earlier]} must precede {self.names[later]}, because {forced[earlier, later]}."
            for earlier, later in pairwise(cycle)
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
        for read, write in self.overwritten(self.causal):
            if _path(self.causal, write, read):
                return "none of these", (read, write)
        return "causal", ()

    def explain(self, model: str, witness: tuple[int, ...]) -> list[str]:
        """Return the worked answer, or [] if the history is too easy or has no short proof."""
        if model == "linearizable":
            return self._explain_linearizable(witness)
        if model == "sequential":
            return self._explain_sequential(witness)
        if model == "none of these":
            read, write = witness
            return self._explain_causality_violation(read, write)
        return self._explain_causal()

    def _explain_linearizable(self, witness: tuple[int, ...]) -> list[str]:
        if list(witness) == sorted(witness, key=lambda i: self.ops[i]["start"]):
            return []  # the obvious order works
        order = "; ".join(self.names[i] for i in witness)
        return [f"This order respects real time and explains every read: {order}."]

    def _explain_sequential(self, witness: tuple[int, ...]) -> list[str]:
        cycle = self.contradiction(self.real_time | self.causal)
        if not cycle:
            return []
        order = "; ".join(self.names[i] for i in witness)
        return [
            "It is not linearizable, because these requirements form a cycle:",
            *cycle,
            f"It is sequential, since this order explains every read and keeps program order: {order}.",
        ]

    def _explain_causal(self) -> list[str]:
        if not self.is_causal_memory():
            return []  # the answer would depend on the definition of causal consistency
        cycle = self.contradiction(self.causal)
        if not cycle:
            return []
        return [
            "It is not sequential, because these requirements form a cycle:",
            *cycle,
            "It is causal, because no read has a write in its causal past that overwrites the value read.",
        ]

    def _explain_causality_violation(self, read: int, write: int) -> list[str]:
        if self.ops[read]["client"] == self.ops[write]["client"]:
            return []  # a client that misses its own write is too easy to spot
        path = _path(self.causal, write, read)
        if read in self.source:
            path = _path(self.causal, self.source[read], write)[:-1] + path
        chain = " → ".join(self.names[i] for i in path)
        return [
            f"The history has this causal chain: {chain}.",
            f"So the last read returns a value that {self.names[write]} has overwritten in its causal past.",
            "The history is not causal, and therefore neither sequential nor linearizable.",
        ]


def _operations(draw: Draw) -> list[Op]:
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
        ops.append({"client": client, "f": function, "key": draw.pick("xxy"), "start": start, "end": end})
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


def _history(draw: Draw, model: str) -> tuple[list[Op], list[str]]:
    """Sample until a history's strongest model is `model`. Return it with its worked answer."""
    while True:
        ops = _operations(draw)
        if not _is_usable(ops):
            continue
        analysis = Analysis(ops)
        strongest, witness = analysis.classify()
        if strongest == model and analysis.explain(model, witness):
            break

    # Rename the clients, values and keys for this version of the exam.
    clients = draw.order(CLIENTS)
    values = [0, *draw.order([1, 2, 3])]
    keys = dict(zip("xy", draw.order("xy"), strict=True))
    ops = [
        op | {"client": clients[op["client"]], "key": keys[op["key"]], "value": values[op["value"]]}
        for op in ops
    ]
    return ops, Analysis(ops).explain(model, witness)


def consistency_models(draw: Draw) -> Draft:
    """Ask for the strongest model of each of two histories."""
    if draw.case_name:
        answers = draw.shuffled(PAIRS[draw.case_name])
    else:
        answers = [draw.pick(MODELS), draw.pick(MODELS)]

    names = ["H1", "H2"]
    histories = {}
    parts = {}
    for name, model in zip(draw.order(names), answers, strict=True):
        histories[name], notes = _history(draw, model)
        parts[name] = choice(
            f"What is the strongest model that {name} satisfies?", MODELS, model, notes, points=2
        )

    return Draft(
        body=[
            "H1 and H2 are separate histories of the clients c1, c2 and c3 on the registers x and y, which "
            "start at 0. Each bar spans an operation from its start to its end. A read shows the value "
            "that it returned.",
            *(figures.history(name, histories[name]) for name in names),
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
        parts=[parts[name] for name in names],
        data={name: histories[name] for name in names},
    )


def _mistaking(right: str, wrong: str, question: Question) -> dict[str, Any]:
    """Answer `wrong` in each part, (a) or (b), whose correct answer is `right`."""
    return {letter: wrong for letter, part in zip("ab", question.parts, strict=True) if part.answer == right}


def _case(name: str, models: tuple[str, str]) -> Case:
    """A misconception loses the 2 points of the history whose model it fails to recognize."""
    losses = tuple(2 if unrecognized in models else 0 for unrecognized, _ in MISTAKEN.values())
    return Case(name, losses=losses, hard=models != ("linearizable", "none of these"))


# A case is a situation that an exam can ask for. Its `losses` are the points that each misconception loses.
KINDS = (
    Kind(
        lab="07",
        sample=consistency_models,
        title="Consistency models",
        minutes=8,
        points=4,
        misconceptions={name: partial(_mistaking, *models) for name, models in MISTAKEN.items()},
        cases=tuple(_case(name, models) for name, models in PAIRS.items()),
    ),
)
