"""Explain a linearizability violation in terms of the data type, such as "the lock is already held"."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any

from labkit.consistency.linearizability.judgement import described, shortened
from labkit.consistency.models import GrowSet, Lock, Log, Model, canonical
from labkit.nodes.history import Operation


def reason(culprit: Operation, core: Sequence[Operation], history: Sequence[Operation], model: Model) -> str:
    """Explain why `culprit` cannot be linearized in a lock, set or log. Return "" if no explanation fits.

    `core` is the minimal counterexample, and `history` holds all operations on the object.
    """
    if type(model) is Lock and len(core) > 1:
        return "the lock is already held" if culprit.f == "acquire" else "the lock is not held"
    if type(model) in (GrowSet, Log) and culprit.f == "read" and isinstance(culprit.result, list | tuple):
        return _describe_missing_element(culprit, core) or _describe_extra_element(culprit, history, model)
    return ""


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
