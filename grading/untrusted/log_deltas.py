"""Send only the new entries when a student's node saves a log, which here means any long tuple.

A node reports each save to the judge as the effect ``("save", fields)``. It saves its whole log after each
append, so sending every save in full would take quadratic time. The node therefore sends
``("append", fields, prefix_lengths)``:

>>> old_log = ("old",) * 20
>>> compressed({"log": (*old_log, "new")}, logs={"log": old_log})
['append', [['log', ('new',)]], [['log', 20]]]

In ``expanded``, the judge takes the first 20 entries from its own copy of the log.
"""

from collections.abc import Mapping, Sequence
from operator import is_
from typing import Any, Literal

from grading.untrusted.wire import LINE_BYTES_MAX
from labkit.nodes.events import Effect
from labkit.nodes.node import LOG_MIN

Logs = dict[str, tuple[Any, ...]]
"""The last value of each log that a node has sent since it started. Both sides keep such a table."""
AppendEffect = tuple[Literal["append"], dict[str, Any], dict[str, Any]]
"""An append as the judge receives it. Its prefix lengths are not validated yet."""


def compressed(fields: Mapping[str, Any], logs: Logs) -> list[Any]:
    """Return the wire form of a save, and update `logs`."""
    pairs = []
    prefix_lengths = []
    for field, value in fields.items():
        name = str.__str__(field)  # an exact str, even for a member of a StrEnum
        is_log = type(value) is tuple and len(value) >= LOG_MIN
        if not is_log:
            pairs.append([name, value])
            continue

        previous = logs.get(name, ())
        logs[name] = value
        # Compare by identity, because equal values can differ, as 1 and True do.
        shares_prefix = value is previous or all(map(is_, previous, value))
        prefix_length = min(len(previous), len(value)) if shares_prefix else 0
        prefix_lengths.append([name, prefix_length])
        pairs.append([name, value[prefix_length:]])

    if prefix_lengths:
        return ["append", pairs, prefix_lengths]
    return ["save", pairs]


def expanded(effects: Sequence[Effect | AppendEffect], logs: Logs) -> list[Effect]:
    """Replace each append in one reply with the full save, and update `logs`. Raises ValueError."""
    full_effects: list[Effect] = []
    copied_entries = 0
    for effect in effects:
        if effect[0] != "append":
            full_effects.append(effect)
            continue

        _, fields, prefix_lengths = effect
        for name, length in prefix_lengths.items():
            previous = logs.get(name, ())
            new_entries = fields.get(name)
            is_valid_length = type(length) is int and 0 <= length <= len(previous)
            if not is_valid_length or type(new_entries) is not tuple:
                raise ValueError("answered with a save that does not continue its log")
            copied_entries += length
            if copied_entries > LINE_BYTES_MAX:  # no uncompressed reply could hold more
                raise ValueError(f"saved more than {LINE_BYTES_MAX:,} log entries in one call of a handler")
            fields[name] = logs[name] = previous[:length] + new_entries
        full_effects.append(("save", fields))
    return full_effects
