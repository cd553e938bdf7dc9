"""``labkit check-history``: check a recorded history for consistency, and optionally draw it.

``labkit.consistency.formats`` implements the command. This module supplies the drawing function for
``--picture``, because ``labkit.consistency`` is not allowed to import ``labkit.figures``.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from labkit.consistency import formats
from labkit.consistency.formats.result import Result
from labkit.consistency.models import same
from labkit.nodes.history import History, Operation

OPERATIONS_MAX = 60
"""The maximum number of operations to draw.

A longer history is reduced to its counterexample and nearby operations.
"""


def main(argv: list[str]) -> int:
    """Run the command, and return its exit status."""
    return formats.main(argv, draw=save_picture)


def save_picture(result: Result, path: Path) -> None:
    """Draw the history, or an excerpt if it is long. Timestamps are omitted, because their unit varies."""
    from labkit.figures import history_figure

    shown = [replace(operation, invoked_us=None, returned_us=None) for operation in _excerpt(result)]
    judgement, title = result.judgement, result.judgement.reason
    if len(shown) < len(result.history):
        judgement = replace(judgement, witness=None)
        title += f" (showing {len(shown)} of {len(result.history):,} operations)"
    notes = {op.id: f"line {result.lines[op.id][0]}" for op in result.counterexample}
    history_figure(History(_renumbered(shown)), judgement, title=title, highlight=notes).save(path)


def _excerpt(result: Result) -> list[Operation]:
    operations, core = result.history.operations, result.counterexample[-OPERATIONS_MAX:]
    if len(operations) <= OPERATIONS_MAX or not core:
        return operations[:OPERATIONS_MAX]
    keys, ids = [operation.key for operation in core], {operation.id for operation in core}
    others = (op for op in operations if op.id not in ids and any(same(op.key, key) for key in keys))
    nearest = sorted(others, key=lambda op: abs(op.invoked - core[-1].invoked))
    return sorted([*core, *nearest[: max(0, OPERATIONS_MAX // 4 - len(core))]], key=lambda op: op.invoked)


def _renumbered(operations: list[Operation]) -> list[Operation]:
    """Renumber the invoke and return events consecutively, so that omitted operations leave no gaps."""
    events = sorted(at for op in operations for at in (op.invoked, op.returned) if at is not None)
    position = {at: number for number, at in enumerate(events, 1)}
    return [
        replace(op, invoked=position[op.invoked], returned=position.get(op.returned or 0))
        for op in operations
    ]
