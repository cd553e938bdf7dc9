"""Describe a call of ``storage.save`` for a failure report, without repeating what the reader knows.

``fits(value, length)`` tests whether a value's text has at most that many characters.
"""

from collections.abc import Mapping
from typing import Any

from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.formatting import as_words, changes
from labkit.support.state.declaration import Snapshot
from labkit.support.state.replica_fields import is_saved
from labkit.support.state.text import (
    VALUE_MAX,
    comma_separated,
    fits,
    readable,
)
from labkit.support.state.values import MISSING, Text, is_unchanged

FIELDS_MAX = 4
"""How many fields of one save are listed."""
SAVED_MAX = 32
"""The length up to which a saved value is shown whole."""


def saved_fields(
    fields: Mapping[str, Any], storage: Mapping[str, Any], attributes: Mapping[str, Any]
) -> list[str]:
    """Describe the `fields` of one save. Those that `storage` already holds are only counted.

    `storage` has the stored values before the save, and `attributes` has the node's state in memory.

    >>> saved_fields({"term": 2, "log": ()}, {"term": 1, "log": ()}, {})
    ['term = 2', 'and 1 unchanged field']
    """
    changed = [name for name, value in fields.items() if not is_unchanged(storage.get(name, MISSING), value)]
    if fields and not changed:
        note = "unchanged" if len(fields) == 1 else "all unchanged"
        return [f"{comma_separated(map(Text, fields), VALUE_MAX)} ({note})"]

    shown = changed[:FIELDS_MAX]
    texts = [
        _saved_field(name, storage.get(name, MISSING), fields[name], attributes.get(name, MISSING))
        for name in shown
    ]
    if others := len(fields) - len(shown):
        noun = "unchanged field" if shown == changed else "more field"
        texts.append(f"and {counted(others, noun)}")
    return texts


def _saved_field(name: str, old: Any, new: Any, attribute: Any) -> str:
    """Describe one saved field: a short value in full, and a long value by its changes.

    Only the name is shown if the changes are long too, or if the node's `attribute` has the same value.
    """
    if fits(new, SAVED_MAX):
        return f"{name} = {readable(new)}"
    if is_saved(attribute, new):
        return name
    field_changes = changes(Snapshot({name: old}), Snapshot({name: new}))
    text = ", ".join(map(as_words, field_changes))
    return text if 0 < len(text) <= 2 * VALUE_MAX else name
