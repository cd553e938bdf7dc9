"""Shrink a linearizability violation to a minimal counterexample, and explain it, for `check_linearizable`.

For example, a long history with one stale read may shrink to three consecutive operations: write(1), write(2)
and read() = 1. These three are the core. The read is the culprit: the history is linearizable until just
before its response. In a minimal core, the culprit is the operation that returns last.

`shrinking` finds the core. It weakens the other writes by removing their responses. `CoreExplainer` selects
the *supporting* writes among them, which are needed to understand the core:

    |-- write(1) --|  |-- read() = 2 --|  |-- read() = 1 --|      the core
    |----------------------- write(2) ---------------------|      a supporting write

No matter when write(2) took effect, one of the reads is wrong, so the proof does not need that write. But if
it were not shown, the first read would seem to be the culprit. With it, the culprit is the last read, as it
should be.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.consistency.linearizability.appends import find_prefix
from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.judgement import Contradiction, described, shortened
from labkit.consistency.linearizability.lengths import find_order_by_reads
from labkit.consistency.linearizability.search import SearchOutcome
from labkit.consistency.linearizability.shrinking import ViolationShrinker, ViolationTest, return_position
from labkit.consistency.linearizability.unread import merging_unread
from labkit.consistency.models import GrowSet, KeyValue, KeyValueWithLengths, Lock, Log, Model, canonical
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted

MAX_STATES_LISTED = 4

# Limits on explaining the core. Reaching one makes the explanation less precise.
CULPRIT_BUDGET = 20_000  # search nodes for ordering the core
MAX_WEAKENED = 60  # weakened operations that are tested individually for relevance
RELEVANCE_BUDGET = 1_000  # search nodes for each of those tests
MAX_APPENDS = 15  # distinct weakened appends: any more have more subsets than CULPRIT_BUDGET


def build_counterexample(
    operations: Sequence[Operation],
    suspects: Sequence[Operation],
    model: Model,
    key: Any,
    is_violation: ViolationTest,
) -> Contradiction:
    """Build a counterexample from one object's operations, which are known not to be linearizable.

    `suspects` is a first guess at the core: the operations that the checker found in conflict, or could not
    order. `is_violation` tests whether a shrunk history is still not linearizable.
    """
    shrinker = ViolationShrinker(operations, model, is_violation)
    core = shrinker.find_core(suspects)
    explainer = CoreExplainer(core, model, key=shrinker.completed[0].key)

    # Try to order the core and its supporting writes. The attempt gets as far as `dead_end.order`. There,
    # the object has one of the values in `dead_end.states`, and the culprit cannot come next.
    supporting_writes, dead_end = explainer.supporting_writes(shrinker.weakened_outside(core))
    culprit = dead_end.stuck  # its type allows None, but the explainer always names an operation
    explanation = reason(culprit, core, operations, model) if culprit else ""
    if culprit and (repeated := _repeated_append(culprit, operations, model)):
        # A history cannot prove the cause: the store may also have copied the string.
        cause = f"{described(repeated)} by {repeated.process} ran more than once"
        explanation = f"it repeats {shortened(repeated.value)}, as if {cause}"
        if all(op.id != repeated.id for op in (*core, *supporting_writes)):
            supporting_writes.append(repeated)
    return Contradiction(
        sentence=_sentence(key, culprit, dead_end.states, core, explanation),
        core=core,
        possible=supporting_writes,  # shown as writes that possibly took effect
        order=dead_end.order,
        stuck=culprit,
        states=dead_end.states,
        key=key,
        judged=len(operations),  # so that the report can count the operations that it omits
        remark=_possible_values(dead_end.states),
    )


def _sentence(
    key: Any, culprit: Operation | None, states: Sequence[Any], core: Sequence[Operation], explanation: str
) -> str:
    where = "" if key is None else f"key {shortened(key)}: "
    if culprit is None:
        return f"not linearizable: {where}there is no valid order for {counted(len(core), 'operation')}"

    headline = f"not linearizable: {where}{described(culprit)} by {culprit.process} cannot be ordered"
    if explanation:
        return f"{headline}; {explanation}"
    # A culprit that is alone in the core, such as a read of a value that nobody wrote, is wrong whatever the
    # writes did. `states` ignores most of those writes, so listing it would mislead.
    if len(core) == 1 or not states:
        return f"{headline}; no order of the other operations explains it"
    return headline + _possible_values(states)


def _possible_values(states: Sequence[Any]) -> str:
    values = " or ".join(shortened(state) for state in states[:MAX_STATES_LISTED])
    unlisted = len(states) - MAX_STATES_LISTED
    if unlisted > 0:
        values += f" or one of {unlisted} others"
    return f"; in the minimal counterexample, the value would be {values}"


# -- Choosing the supporting writes ----------------------------------------------------------------


@dataclass(frozen=True)
class CoreExplainer:
    """Explains `core`, whose operations are on the object `key`."""

    core: Sequence[Operation]
    model: Model
    key: Any

    def supporting_writes(self, weakened: Sequence[Operation]) -> tuple[list[Operation], SearchOutcome]:
        """Return the weakened writes worth showing, and the failed search for an order of them and the core.

        A write is worth showing if it helps to explain the core, for example because a read saw its value.
        In the search's outcome, `stuck` is the culprit, `order` is the longest legal order, and `states`
        lists the object's possible values at that point. If there are too many writes to show, or the search
        runs out of budget, only the culprit is reported.
        """
        culprit = max(self.core, key=return_position)
        culprit_only = SearchOutcome(legal=False, nodes=0, stuck=culprit)

        # 1. Start with the writes whose values occur in the core.
        candidates = _sharing_values_with(self.core, weakened)
        if len(candidates) > MAX_WEAKENED:
            return [], culprit_only

        # 2. If the search fails before `culprit`, add the writes that let it get further.
        stuck = self._search(candidates).stuck
        if stuck is not culprit:
            if self._has_too_many_orders(weakened, before=stuck or culprit):
                return [], culprit_only
            furthest = self._search(weakened)
            if furthest.legal is None:  # out of budget
                return [], culprit_only
            needed_ids = {op.id for op in (*candidates, *furthest.order)}
            candidates = [op for op in weakened if op.id in needed_ids]

        # 3. Drop the writes that make no difference.
        relevant = self._without_irrelevant(candidates)
        outcome = self._search(relevant)
        if outcome.stuck is None:
            return [], culprit_only
        return relevant, outcome

    def _has_too_many_orders(self, weakened: Sequence[Operation], before: Operation) -> bool:
        """Whether a search that gets as far as `before` would spend its budget on the orders of appends."""
        appends = (op for op in weakened if op.f == "append" and op.invoked < return_position(before))
        return isinstance(self.model, KeyValue) and len({canonical(op.value) for op in appends}) > MAX_APPENDS

    def _without_irrelevant(self, relevant: list[Operation]) -> list[Operation]:
        """Drop each write without which the search still reaches the same dead end."""
        culprit, states = self._dead_end(relevant)
        if culprit is None:
            return relevant
        for op in relevant[:MAX_WEAKENED]:
            fewer = [other for other in relevant if other is not op]
            if self._dead_end(fewer) == (culprit, states):
                relevant = fewer
        return relevant

    def _dead_end(self, relevant: Sequence[Operation]) -> tuple[Operation | None, set[Any]]:
        """Return the operation that cannot be linearized, and the states possible at that point."""
        outcome = self._search(relevant, RELEVANCE_BUDGET)
        return outcome.stuck, {canonical(state) for state in outcome.states}

    def _search(self, writes: Sequence[Operation], budget: int = CULPRIT_BUDGET) -> SearchOutcome:
        """Search for an order of the core together with `writes`."""
        return find_order([*self.core, *writes], self.model, self.model.initial_for(self.key), budget)


def _sharing_values_with(core: Sequence[Operation], writes: Sequence[Operation]) -> list[Operation]:
    """Return the `writes` whose values occur in the arguments or results of `core`."""
    mentioned = {value for op in core for value in _mentioned_values(op)}
    return [op for op in writes if op.value is not None and not mentioned.isdisjoint(_mentioned_values(op))]


def _mentioned_values(operation: Operation) -> Iterator[Any]:
    """Yield the operation's argument and result, and their elements if they are collections."""
    for value in (operation.value, operation.result):
        if value is not None:
            yield canonical(value)
        if isinstance(value, list | tuple | set | frozenset):
            yield from map(canonical, value)


# -- Explanations for locks, sets, logs and appends ------------------------------------------------


def reason(culprit: Operation, core: Sequence[Operation], history: Sequence[Operation], model: Model) -> str:
    """Explain why `culprit` cannot be linearized in its model's terms. Return "" if no explanation fits.

    `core` is the minimal counterexample, and `history` holds all operations on the object.
    """
    if type(model) is Lock and len(core) > 1:
        return "the lock is already held" if culprit.f == "acquire" else "the lock is not held"
    if type(model) in (GrowSet, Log) and culprit.f == "read" and isinstance(culprit.result, list | tuple):
        return _describe_missing_element(culprit, core) or _describe_extra_element(culprit, history, model)
    if type(model) is KeyValueWithLengths and culprit.f == "append":
        return _describe_length(culprit, history, model)
    return ""


def _describe_length(append: Operation, history: Sequence[Operation], model: Model) -> str:
    """Give the length that `append` would return at the end of the longest valid order of `history`."""
    state = model.initial_for(append.key)
    budget = CULPRIT_BUDGET + len(history)
    outcome = find_order_by_reads(history, model, state, budget)
    if outcome.legal is None:
        outcome = find_order(history, merging_unread(model, history, state), state, budget)
    if outcome.stuck is not append:
        return ""

    for op in outcome.order:
        state, _ = model.apply(state, op.f, op.value)
    if not isinstance(state, str | None) or not isinstance(append.value, str):
        return ""
    length = len(state or "") + len(append.value)
    if length == append.result:  # the append conflicts with a read, whatever it returned
        return ""
    before = "missing" if state is None else shortened(state)
    return f"the earlier operations can leave the value {before}, and then the length would be {length}"


def _repeated_append(read: Operation, history: Sequence[Operation], model: Model) -> Operation | None:
    """Return an append whose string had been written once, but is in the result of `read` twice."""
    is_string_read = type(model) in (KeyValue, KeyValueWithLengths) and isinstance(read.result, str)
    has_cas = any(op.f == "cas" for op in history)
    if not is_string_read or has_cas or model.initial_for(read.key):
        return None
    earlier = (op for op in history if op.invoked < return_position(read))
    writes = [op for op in earlier if isinstance(op.value, str) and op.value and op.value in read.result]
    written = Counter(op.value for op in writes)
    if not written or find_prefix(written):  # the result could be split in several ways
        return None

    parts = re.findall("|".join(map(re.escape, written)), read.result)
    seen = Counter(parts if "".join(parts) == read.result else ())
    unique_appends = (op for op in writes if op.f == "append" and written[op.value] == 1)
    return next((op for op in unique_appends if seen[op.value] > 1), None)


def _describe_missing_element(read: Operation, core: Sequence[Operation]) -> str:
    """Describe an element that the read lacks, although it was added or seen before the read began."""
    present = set(map(canonical, read.result))
    for earlier in core:
        if earlier.returned is not None and earlier.returned < read.invoked:
            for element in _elements(earlier):
                if canonical(element) not in present:
                    witness = f"{described(earlier)} by {earlier.process}"
                    return f"it lacks {shortened(element)}, although {witness} had already completed"
    return ""


def _describe_extra_element(read: Operation, history: Sequence[Operation], model: Model) -> str:
    """Describe an element that the read contains more often than it had been added."""
    writes = (op for op in history if op.f != "read" and op.invoked < (read.returned or 0))
    added = Counter(map(canonical, model.initial))
    added.update(canonical(op.value) for op in writes)

    seen: Counter[Any] = Counter()
    for element in read.result:
        canonical_element = canonical(element)
        seen[canonical_element] += 1
        if not added[canonical_element]:
            return f"it contains {shortened(element)}, which had not been added"
        allowed = 1 if type(model) is GrowSet else added[canonical_element]
        if seen[canonical_element] > allowed:
            return f"it contains {shortened(element)} too many times"
    return ""


def _elements(operation: Operation) -> Sequence[Any]:
    """Return the elements that the operation added or read."""
    if operation.f != "read":
        return [operation.value]
    return operation.result if isinstance(operation.result, list | tuple) else []
