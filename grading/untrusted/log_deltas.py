"""Delta encoding for saved logs. Here, a *log* is any long tuple in a node's storage.

A node saves its whole log after each append, so sending every save in full would take quadratic time. The
effect ``("append", fields, kept)`` is a save in which a log holds only its new entries. `kept` gives the
number of entries that come from the log's previous value. The judge takes those from its own copy.
"""

from __future__ import annotations

from collections.abc import Mapping
from operator import is_
from typing import Any

from grading.untrusted.wire import LINE_BYTES_MAX
from labkit.nodes.node import LOG_MIN, Effect

Logs = dict[str, tuple[Any, ...]]
"""The last value that one incarnation of a node has sent for each log. Both sides keep such a table."""


def compressed(fields: Mapping[str, Any], logs: Logs) -> list[Any]:
    """Return the wire form of a save, and update `logs`."""
    pairs, kept = [], []
    for field, value in fields.items():
        name = str.__str__(field)  # it may be a member of a StrEnum
        if type(value) is tuple and len(value) >= LOG_MIN:
            old, logs[name] = logs.get(name, ()), value
            # Compare by identity, because equal values can differ, as 1 and True do.
            count = min(len(old), len(value)) if value is old or all(map(is_, old, value)) else 0
            kept.append([name, count])
            pairs.append([name, value[count:]])
        else:
            pairs.append([name, value])
    return ["append", pairs, kept] if kept else ["save", pairs]


def expanded(effects: list[Effect], logs: Logs) -> list[Effect]:
    """Replace each append in one reply with the full save, and update `logs`. Raises ValueError."""
    found, entries = [], 0
    for effect in effects:
        if effect[0] != "append":
            found.append(effect)
            continue
        _, fields, kept = effect
        for name, count in kept.items():
            old, new = logs.get(name, ()), fields.get(name)
            if type(count) is not int or not 0 <= count <= len(old) or type(new) is not tuple:
                raise ValueError("answered with a save that does not continue its log")
            entries += count
            if entries > LINE_BYTES_MAX:  # no uncompressed reply could hold more
                raise ValueError(f"saved more than {LINE_BYTES_MAX:,} log entries in one call of a handler")
            fields[name] = logs[name] = old[:count] + new
        found.append(("save", fields))
    return found
