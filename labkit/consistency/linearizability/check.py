"""The entry point of the linearizability checker: split a history by key, and pick each key's algorithm.

A specialized, near-linear algorithm decides a key where one applies, for example on a register whose written
values are unique. The other keys go to a backtracking search. A violation is then shrunk to a small
counterexample. A linearizable history gets a `Witness`, which computes a linearization lazily.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, overload

from labkit.consistency.linearizability import appends, chains, counters, lengths, queues, sets
from labkit.consistency.linearizability.advice import advice_for
from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.chains import NotApplicable
from labkit.consistency.linearizability.explanation import build_counterexample
from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.linearizability.search import SearchOutcome
from labkit.consistency.linearizability.unread import merging_unread
from labkit.consistency.models import (
    Counter,
    GrowSet,
    KeyValue,
    KeyValueWithLengths,
    Log,
    Model,
    Queue,
    Register,
    canonical,
)
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted

BUDGET = 1_000_000
"""The default limit on the search, after which the verdict is "unknown"."""
WITNESS_BUDGET = 20_000  # search nodes allowed for finding a linearization of one key to show to the user
# Keys are searched in rounds, so that one expensive key cannot exhaust the budget and hide a violation on
# another key. Each key gets about FIRST_LIMIT search nodes in the first round, and GROWTH times as many in
# each subsequent round.
FIRST_LIMIT = 1_000
GROWTH = 8
SHRINKING_BUDGET = 2_000  # search nodes allowed for each check while shrinking a counterexample
# Which appends without a response add up to a returned length? That is a subset-sum problem, and shrinking
# poses it with most candidates. So these searches have a budget of their own.
LENGTHS_BUDGET = 40_000  # search nodes for all candidates together
NODES_PER_OPERATION = 8  # added to that, and to each candidate's limit, for the sake of long histories
WRITES_PER_NODE = 16  # a search node is charged once more for this many writes without a response
SHORT_HISTORY = 100  # up to this many operations, nodes are cheap: each is charged once, to SHORT_BUDGET
SHORT_BUDGET = 100_000

Linearize = Callable[[], Sequence[Operation] | None]
"""A function that returns a linearization of one object's operations, or None if its budget runs out."""
LinearizationPoint = tuple[int, int]
"""(event, rank): just after that event of the history. The rank orders the points that share an event."""


@needs_complete_run
def check_linearizable(history: Iterable[Operation], model: Model, budget: int = BUDGET) -> Judgement:
    """Check that every operation appears to take effect at one instant between its request and response.

    `history` may also be a run or a cluster. It never passes if a failure has stopped it early, or if it
    has no faults and an operation never ends. While the nodes are busy, that takes a wait of a second.
    `model` is the sequential specification, such as `Register()`. The result's `verdict` is "ok",
    "violation" or "unknown", and the result is truthy only for "ok". The verdict is "unknown" if the
    search would need more than `budget` states for the whole history. With `KeyValueWithLengths`, a
    specialized search runs first, and may use `budget` states for each key.
    """
    subhistories = [_Subhistory(operations, model) for operations in _by_key(history, model)]
    operation_count = sum(len(subhistory.operations) for subhistory in subhistories)

    undecided: list[_Subhistory] = []
    for subhistory in subhistories:
        conflicting = subhistory.fast_conflict(subhistory.operations)
        if conflicting:
            return subhistory.violation(conflicting, nodes=0)
        if conflicting is None:  # no specialized algorithm applies
            outcome = lengths.find_order_by_reads(subhistory.operations, model, subhistory.initial, budget)
            if outcome.stuck is not None:
                return subhistory.violation([outcome.stuck], outcome.nodes)
            if not outcome.legal:
                undecided.append(subhistory)

    judgement = _search_all(undecided, operation_count, budget)
    if judgement.verdict != "ok":
        return judgement

    # The witness is an example of a linearization. It is computed only if the caller looks at it.
    witness = Witness(subhistory.linearization for subhistory in subhistories)
    return replace(judgement, witness=witness, checked=operation_count)


def _search_all(subhistories: list[_Subhistory], operation_count: int, budget: int) -> Judgement:
    """Search the keys round-robin with a growing node limit, so that cheap keys are decided first."""
    nodes = 0
    limit = FIRST_LIMIT
    while subhistories:
        undecided = []
        for subhistory in subhistories:
            allowed = min(limit + len(subhistory.operations), budget - nodes)
            outcome = subhistory.general_search(subhistory.operations, allowed)
            nodes += outcome.nodes
            if outcome.legal is False and outcome.stuck is not None:
                return subhistory.violation([outcome.stuck], nodes)
            if outcome.legal is None:  # the search reached its limit
                undecided.append(subhistory)

        if undecided and nodes >= budget:
            reason = (
                f"the search ran out of budget after {nodes} states, with {counted(len(undecided), 'key')} "
                f"undecided. {advice_for(undecided[0].operations, undecided[0].model)}"
            )
            return Judgement("unknown", reason, nodes=nodes)
        subhistories = undecided
        limit *= GROWTH
    return Judgement("ok", f"linearizable: {counted(operation_count, 'operation')}", nodes=nodes)


def _by_key(history: Iterable[Operation], model: Model) -> Iterable[list[Operation]]:
    """Group the operations by key, omitting failed operations and reads without a response."""
    groups: dict[Any, list[Operation]] = {}
    for op in history:
        if op.outcome == "ok" or (op.outcome == "info" and not model.is_read(op)):
            key = canonical(op.key) if model.per_key else None
            groups.setdefault(key, []).append(op)
    return groups.values()


class _Subhistory:
    """The operations on one key, with the methods that check them."""

    def __init__(self, operations: list[Operation], model: Model) -> None:
        self.operations = operations
        self.model = model
        self.key = operations[0].key if model.per_key else None
        self.initial = model.initial_for(self.key)
        self.has_lengths = type(model) is KeyValueWithLengths and any(op.f == "append" for op in operations)
        self.is_short = len(operations) <= SHORT_HISTORY
        budget = SHORT_BUDGET if self.is_short else LENGTHS_BUDGET
        self.lengths_budget = budget + NODES_PER_OPERATION * len(operations)

    def fast_conflict(self, operations: Sequence[Operation]) -> list[Operation] | None:
        """Return conflicting operations, [] if linearizable, or None if no specialized algorithm applies."""
        algorithm = _fast_algorithm(self.model, operations)
        if algorithm is None:
            return None
        try:
            return algorithm(operations, self.initial)
        except NotApplicable:
            return None

    def search(self, operations: Sequence[Operation], budget: int) -> SearchOutcome:
        """Search for a linearization of `operations`, with the shortcut for lengths if that decides."""
        outcome = lengths.find_order_by_reads(operations, self.model, self.initial, budget)
        if outcome.legal is not None:
            return outcome
        general = self.general_search(operations, budget)
        return replace(general, nodes=outcome.nodes + general.nodes)

    def general_search(self, operations: Sequence[Operation], budget: int) -> SearchOutcome:
        """Search for a linearization of `operations`. The outcome's `states` may not be real values."""
        model = merging_unread(self.model, operations, self.initial)
        return find_order(operations, model, self.initial, budget)

    def test_candidate(self, operations: Sequence[Operation]) -> tuple[bool, int]:
        """Return (whether `operations` are certainly not linearizable, number of search nodes used)."""
        conflicting = self.fast_conflict(operations)
        if conflicting is not None:
            return bool(conflicting), 0
        if self.has_lengths:
            is_violation, nodes = self._test_values(operations) if self._has_wrong_value else (False, 0)
            return is_violation or self._test_lengths(operations), nodes
        outcome = self.search(operations, SHRINKING_BUDGET)
        return outcome.legal is False, outcome.nodes

    @cached_property
    def _has_wrong_value(self) -> bool:
        """Whether the history is a violation whatever lengths the appends returned."""
        return self._test_values(self.operations)[0]

    def _test_values(self, operations: Sequence[Operation]) -> tuple[bool, int]:
        """Test a candidate as if appends returned no lengths, which is much cheaper."""
        return _Subhistory(self.operations, KeyValue(self.model.initial)).test_candidate(operations)

    def _test_lengths(self, operations: Sequence[Operation]) -> bool:
        """Test a candidate whose appends return lengths. Search only while `lengths_budget` lasts."""
        if lengths.has_impossible_length(operations, self.initial):
            return True
        if self.lengths_budget <= 0:
            return False
        completed = sum(op.outcome == "ok" for op in operations)
        node_cost = 1 if self.is_short else 1 + (len(operations) - completed) // WRITES_PER_NODE
        allowed = SHRINKING_BUDGET + NODES_PER_OPERATION * completed
        outcome = self.search(operations, allowed // node_cost)
        self.lengths_budget -= len(operations) + outcome.nodes * node_cost
        return outcome.legal is False

    def linearization(self) -> Sequence[Operation] | None:
        """Return a linearization, or None if the search exceeds its budget."""
        outcome = self.search(self.operations, WITNESS_BUDGET)
        return outcome.order if outcome.legal else None

    def violation(self, suspects: Sequence[Operation], nodes: int) -> Judgement:
        """Report a violation, with a counterexample that is shrunk starting from `suspects`."""
        violation = build_counterexample(self.operations, suspects, self.model, self.key, self.test_candidate)
        return Judgement("violation", violation.sentence, violation, nodes=nodes)


FastAlgorithm = Callable[[Sequence[Operation], Any], list[Operation]]
"""Takes the operations and the initial state. Returns conflicting operations, or [] if there are none."""


def _fast_algorithm(model: Model, operations: Sequence[Operation]) -> FastAlgorithm | None:
    """Return the fast algorithm for `model`, or None if there is none.

    The model's type must match exactly, because a subclass may change the semantics of the operations.
    """
    algorithms: dict[type[Model], FastAlgorithm] = {
        Register: chains.conflict,
        KeyValue: chains.conflict,
        KeyValueWithLengths: chains.conflict,
        Log: appends.conflict_of_log,
        Queue: queues.conflict,
        GrowSet: sets.conflict,
        Counter: counters.conflict,
    }
    if type(model) in (KeyValue, KeyValueWithLengths) and any(op.f == "append" for op in operations):
        return appends.conflict_of_strings if type(model) is KeyValue else appends.conflict_with_lengths
    return algorithms.get(type(model))


class Witness(Sequence[Operation]):
    """A linearization of all operations. It is empty if the search exceeded its budget for any object.

    Linearizability is local (Herlihy and Wing, 1990, theorem 1). So each object is linearized separately,
    each operation gets its earliest possible linearization point, and the results are merged by those points.

    A point refers to the history's invocations and returns (its events), which are numbered in order.
    """

    def __init__(self, linearizers: Iterable[Linearize]) -> None:
        self._linearizers = list(linearizers)

    @cached_property
    def _order(self) -> list[Operation]:
        points: list[tuple[LinearizationPoint, Operation]] = []
        for linearize in self._linearizers:
            order = linearize()
            if order is None:
                return []
            points += earliest(order)
        return [operation for _, operation in sorted(points, key=lambda pair: pair[0])]

    @overload
    def __getitem__(self, index: int) -> Operation: ...
    @overload
    def __getitem__(self, index: slice) -> Sequence[Operation]: ...
    def __getitem__(self, index: int | slice) -> Operation | Sequence[Operation]:
        return self._order[index]

    def __len__(self) -> int:
        return len(self._order)


def earliest(order: Iterable[Operation]) -> list[tuple[LinearizationPoint, Operation]]:
    """Return (point, operation) pairs, with the earliest linearization points that respect `order`."""
    points = []
    event = -1
    rank = 0
    for operation in order:
        if operation.invoked > event:
            event = operation.invoked
            rank = 0
        else:
            rank += 1
        points.append(((event, rank), operation))
    return points
