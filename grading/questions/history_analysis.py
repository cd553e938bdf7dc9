"""Find the strongest consistency model that a small history satisfies, and explain it for an answer key.

``random_history.py`` calls this on histories of reads and writes. Registers start at 0, and each write has
its own value. Here a read misses a finished write, so the only valid order contradicts real time:

>>> write = {"client": 0, "f": "write", "key": "x", "value": 1, "start": 0, "end": 3}
>>> read = {"client": 1, "f": "read", "key": "x", "value": 0, "start": 4, "end": 7}
>>> Analysis([write, read]).classify()
('sequential', (1, 0))
"""

from collections import deque
from collections.abc import Iterator
from itertools import pairwise, permutations
from typing import Any

CLIENTS = (0, 1, 2)

Op = dict[str, Any]
"""An operation: its "client", its function "f" ("read" or "write"), "key", "value", "start" and "end"."""
Edges = dict[tuple[int, int], str]
"""Ordering constraints: {(index of the earlier operation, index of the later one): reason}."""


def _shortest_path(edges: Edges, start: int, goal: int) -> list[int]:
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
    - `reads_from` maps each read to the write whose value it returns. A read of the initial value has none.
    - `other_writes` has a (read, write) pair for every other write to a read's key.
    """

    def __init__(self, ops: list[Op]) -> None:
        self.ops = ops
        self.names = [f"c{op['client'] + 1}'s {op['f']} {op['key']}={op['value']}" for op in ops]
        self.causal: Edges = {}
        self.real_time: Edges = {}
        self.reads_from: dict[int, int] = {}
        self.other_writes: list[tuple[int, int]] = []
        for (i, first), (j, second) in permutations(enumerate(ops), 2):
            functions = (first["f"], second["f"])
            same_key = first["key"] == second["key"]
            same_value = first["value"] == second["value"]
            precedes = first["end"] < second["start"]

            if functions == ("write", "read") and same_key and same_value:
                self.reads_from[j] = i
                self.causal[i, j] = "the read returns that value"
            elif precedes and first["client"] == second["client"]:
                self.causal[i, j] = "the client issued them in that order"
            elif precedes:
                self.real_time[i, j] = "the first ends before the second starts"

            if functions == ("read", "write") and same_key and not same_value:
                self.other_writes.append((i, j))

    def find_total_order(
        self, edges: Edges, prefix: tuple[int, ...] = (), readers: tuple[int, ...] = CLIENTS
    ) -> tuple[int, ...]:
        """Search for a total order of the operations that respects `edges`. Return () if there is none.

        Every read by a client in `readers` must return the latest write. `prefix` is the order so far.
        """
        if len(prefix) == len(self.ops):
            return prefix
        for index in self._possible_next(edges, prefix, readers):
            if total_order := self.find_total_order(edges, (*prefix, index), readers):
                return total_order
        return ()

    def _possible_next(
        self, edges: Edges, prefix: tuple[int, ...], readers: tuple[int, ...]
    ) -> Iterator[int]:
        """Yield the operations that can follow `prefix`."""
        registers = {self.ops[i]["key"]: self.ops[i]["value"] for i in prefix if self.ops[i]["f"] == "write"}
        waiting = {later for earlier, later in edges if earlier not in prefix}
        for index, op in enumerate(self.ops):
            if index in prefix or index in waiting:
                continue
            is_checked = op["f"] == "read" and op["client"] in readers
            if not is_checked or op["value"] == registers.get(op["key"], 0):
                yield index

    def overwritten(self, edges: Edges) -> list[tuple[int, int]]:
        """Return each (read, write) pair where `edges` forces the write to overwrite the read's value.

        That is so if the read returns the initial value, or the value of a write that must precede this one.
        """
        return [
            (read, write)
            for read, write in self.other_writes
            if read not in self.reads_from or _shortest_path(edges, self.reads_from[read], write)
        ]

    def explain_cycle(self, edges: Edges) -> list[str]:
        """Explain why no valid total order respects `edges`, with a sentence for each edge of a cycle.

        A single pass first adds an edge from each read to every write that overwrites the value read. Return
        [] if the resulting graph has no cycle.
        """
        forced = dict(edges)
        for read, write in self.overwritten(edges):
            old = self.names[self.reads_from[read]] if read in self.reads_from else "the initial value"
            forced.setdefault((read, write), f"that write comes after {old} and would overwrite it")
        round_trips = [_shortest_path(forced, index, index) for index in range(len(self.ops))]
        cycles = [path for path in round_trips if path]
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
        return all(self.find_total_order(self.causal, readers=(client,)) for client in CLIENTS)

    def classify(self) -> tuple[str, tuple[int, ...]]:
        """Return the strongest model that the history satisfies, and the operations that prove it.

        For "linearizable" and "sequential", the proof is a valid total order. For "causal", it is (). If no
        model holds, it is a (read, write) pair that violates causality.
        """
        if order := self.find_total_order(self.real_time | self.causal):
            return "linearizable", order
        if order := self.find_total_order(self.causal):
            return "sequential", order
        for read, write in self.overwritten(self.causal):
            if _shortest_path(self.causal, write, read):
                return "none of these", (read, write)
        return "causal", ()

    def explain(self, model: str, proof_indexes: tuple[int, ...]) -> list[str]:
        """Return the worked answer, or [] if the history is too easy or has no short proof."""
        if model == "linearizable":
            return self._explain_linearizable(proof_indexes)
        if model == "sequential":
            return self._explain_sequential(proof_indexes)
        if model == "none of these":
            read, write = proof_indexes
            return self._explain_causality_violation(read, write)
        return self._explain_causal()

    def _explain_linearizable(self, proof_indexes: tuple[int, ...]) -> list[str]:
        if list(proof_indexes) == sorted(proof_indexes, key=lambda i: self.ops[i]["start"]):
            return []  # the obvious order works
        order = "; ".join(self.names[i] for i in proof_indexes)
        return [f"This order respects real time and explains every read: {order}."]

    def _explain_sequential(self, proof_indexes: tuple[int, ...]) -> list[str]:
        cycle = self.explain_cycle(self.real_time | self.causal)
        if not cycle:
            return []
        order = "; ".join(self.names[i] for i in proof_indexes)
        return [
            "It is not linearizable, because these requirements form a cycle:",
            *cycle,
            f"It is sequential, since this order explains every read and keeps program order: {order}.",
        ]

    def _explain_causal(self) -> list[str]:
        if not self.is_causal_memory():
            return []  # the answer would depend on the definition of causal consistency
        cycle = self.explain_cycle(self.causal)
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
        path = _shortest_path(self.causal, write, read)
        if read in self.reads_from:
            path = _shortest_path(self.causal, self.reads_from[read], write)[:-1] + path
        chain = " → ".join(self.names[i] for i in path)
        return [
            f"The history has this causal chain: {chain}.",
            f"So the last read returns a value that {self.names[write]} has overwritten in its causal past.",
            "The history is not causal, and therefore neither sequential nor linearizable.",
        ]
