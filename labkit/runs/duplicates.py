"""Count the messages that a run duplicated, so that shrinking and replay do not duplicate any others.

*Shrinking* deletes steps from a failing run, and replays the rest to see whether it still fails.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.trace import Trace

Duplicates = tuple[tuple[NodeId, NodeId, str, int], ...]
"""Rows of source, destination, message type, and the number of duplicate deliveries."""


def duplicates_of(trace: Trace) -> Duplicates:
    """Count the deliveries of messages that had already been delivered. A retry is not a duplicate."""
    delivered: set[tuple[Any, ...]] = set()
    counts = Counter[tuple[Any, NodeId, str]]()
    for _, kind, destination, source, message, message_id in trace.rows:
        if kind == "deliver":
            if (source, destination, message_id) in delivered:
                counts[source, destination, type(message).__name__] += 1
            delivered.add((source, destination, message_id))
    return tuple((*key, count) for key, count in sorted(counts.items()))


def saved_duplicates(setup: Mapping[str, Any]) -> Duplicates | None:
    """Read the duplicate counts from a saved counterexample's `setup`.

    Return None for older files, which do not record them. A replay may then duplicate any message.
    """
    rows = setup.get("duplicates")
    if rows is None:
        return None
    return tuple((source, destination, type_name, count) for source, destination, type_name, count in rows)
