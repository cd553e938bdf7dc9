"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from typing import Any

from labkit import History
from labkit.testing import Event


def views(event: Event) -> str | None:
    """Name each view that the view service installs, with its primary and its backup."""
    match event.kind, event.data:
        case "fact", (("view", number), (primary, backup)) if primary:
            return f"view {number}: {primary[0]}" + (f", {backup[0]}" if backup else "")
    return None


def roles(event: Event) -> str | None:
    """Like `views`, but spell out the roles."""
    match event.kind, event.data:
        case "fact", (("view", number), (primary, backup)) if primary:
            return f"view {number}: primary {primary[0]}" + (f",\nbackup {backup[0]}" if backup else "")
    return None


def executions(event: Event) -> str | None:
    """Mark where the backup and the primary execute the scripted write."""
    notes = {("n1", "ann"): "pending", ("n2", "n1"): "backup executes", ("n1", "n2"): "primary executes"}
    return notes.get((event.node, event.peer or "")) if event.kind == "deliver" else None


def missed_entries(history: History, verdict: Any) -> dict[int, str]:
    """For `history_figure`, label each read in the violation with the completed appends that it lacks."""
    done = [op for op in history if op.outcome == "ok"]
    labels = {}
    for read in (op for op in getattr(verdict.violation, "core", ()) if op.f == "get"):
        earlier = [op for op in done if op.f == "append" and (op.returned or 0) < read.invoked]
        missing = [entry for op in earlier if (entry := op.value.strip()) not in (read.result or "").split()]
        if missing:
            labels[read.id] = f"get lacks {missing[0]}" + (
                f" and {len(missing) - 1} more" if missing[1:] else ""
            )
    return labels
