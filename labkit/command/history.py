"""``labkit check-history``: check a recorded history for consistency, and optionally draw it.

``labkit.consistency.formats`` implements the command. This module supplies the drawing function for
``--picture``, because ``labkit.consistency`` is not allowed to import ``labkit.figures``.
"""

from dataclasses import replace
from pathlib import Path

from labkit.consistency import formats
from labkit.consistency.formats.result import HistoryResult
from labkit.consistency.models import same
from labkit.nodes.history import History, Operation

OPERATIONS_MAX = 60
"""The maximum number of operations to draw.

A longer history is reduced to its counterexample and nearby operations.
"""
EXCERPT_OPERATIONS = OPERATIONS_MAX // 4
"""Nearby operations are added to a counterexample until the excerpt has this many."""


def main(argv: list[str]) -> int:
    """Run the command, and return its exit status."""
    return formats.main(argv, draw=save_picture)


def save_picture(result: HistoryResult, path: Path) -> None:
    """Draw the history, or an excerpt if it is long. Timestamps are omitted, because their unit varies."""
    from labkit.figures import history_figure

    shown = [replace(operation, invoked_us=None, returned_us=None) for operation in _excerpt(result)]
    judgement = result.judgement
    title = judgement.reason
    if len(shown) < len(result.history):
        judgement = replace(judgement, witness=None)  # the linearization is of the whole history
        title += f" (showing {len(shown)} of {len(result.history):,} operations)"

    notes = {}
    for operation in result.counterexample:
        invocation_line, _ = result.lines[operation.id]
        notes[operation.id] = f"line {invocation_line}"
    history_figure(History(_renumbered(shown)), judgement, title=title, highlight=notes).save(path)


def _excerpt(result: HistoryResult) -> list[Operation]:
    """Choose the operations to draw: in a long history, the counterexample and others on its keys."""
    operations = result.history.operations
    counterexample = result.counterexample[-OPERATIONS_MAX:]
    if len(operations) <= OPERATIONS_MAX or not counterexample:
        return operations[:OPERATIONS_MAX]

    keys = [operation.key for operation in counterexample]
    ids = {operation.id for operation in counterexample}

    def is_context(operation: Operation) -> bool:
        return operation.id not in ids and any(same(operation.key, key) for key in keys)

    def distance(operation: Operation) -> int:
        return abs(operation.invoked - counterexample[-1].invoked)

    nearest = sorted(filter(is_context, operations), key=distance)
    context_size = max(0, EXCERPT_OPERATIONS - len(counterexample))
    return sorted([*counterexample, *nearest[:context_size]], key=lambda operation: operation.invoked)


def _renumbered(operations: list[Operation]) -> list[Operation]:
    """Renumber the invoke and return events consecutively, so that omitted operations leave no gaps."""
    events = [operation.invoked for operation in operations]
    events += [operation.returned for operation in operations if operation.returned is not None]
    numbers = {event: number for number, event in enumerate(sorted(events), start=1)}
    return [
        replace(operation, invoked=numbers[operation.invoked], returned=numbers.get(operation.returned or 0))
        for operation in operations
    ]
