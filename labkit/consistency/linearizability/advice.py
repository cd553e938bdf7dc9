"""Say what makes a key's operations hard to decide, after the search has run out of budget."""

from collections import Counter
from collections.abc import Sequence
from itertools import pairwise

from labkit.consistency.linearizability.appends import find_prefix
from labkit.consistency.linearizability.judgement import shortened
from labkit.consistency.models import GrowSet, KeyValue, Log, Model, Queue, Register, canonical
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted


def advice_for(operations: Sequence[Operation], model: Model) -> str:
    """Return the remedies that apply to these operations, as sentences."""
    advice = ["Raise the budget."]
    completed = sorted((op for op in operations if op.outcome == "ok"), key=lambda op: op.invoked)
    if any(later.invoked < (earlier.returned or 0) for earlier, later in pairwise(completed)):
        advice.append("Or use fewer concurrent clients per key.")
    if unknown := len(operations) - len(completed):
        advice.append(f"Or avoid timeouts: one key has {counted(unknown, 'write')} with an unknown outcome.")
    if isinstance(model, Register | Log | Queue | GrowSet):
        advice += _advice_on_values(operations, model)
    return " ".join(advice)


def _advice_on_values(operations: Sequence[Operation], model: Model) -> list[str]:
    written = [op.value for op in operations if op.f in ("write", "put", "append", "add", "enqueue")]
    counts = Counter(map(canonical, written))
    for value in written:
        if (count := counts[canonical(value)]) > 1:
            return [f"Or write unique values: {shortened(value)} is written {count} times."]

    joins_strings = isinstance(model, KeyValue) and any(op.f == "append" for op in operations)
    if joins_strings and (pair := find_prefix(value for value in written if isinstance(value, str))):
        example = " is a prefix of ".join(map(shortened, pair))
        return [f"Or end every value with a separator that it does not contain: {example}."]
    return []
