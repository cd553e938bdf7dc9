"""Take, read and compare snapshots.

Read ``snapshot_types`` first, then ``copying``, ``reading`` and ``equality``.

>>> state = {"log": ["a"]}
>>> before = snapshot(state)
>>> state["log"].append("b")
>>> lookup(before, ("log", -1))
'a'
>>> is_unchanged(snapshot(state), before)
False
"""

from labkit.support.state.values.copying import DEPTH_MAX, Rules, snapshot
from labkit.support.state.values.equality import is_same, is_same_type, is_unchanged
from labkit.support.state.values.reading import (
    Attribute,
    Path,
    entries,
    fields_of,
    is_message,
    is_named_tuple,
    is_private,
    lookup,
    parts_of,
)
from labkit.support.state.values.snapshot_types import (
    MISSING,
    Extended,
    Instance,
    LastChange,
    Text,
    as_text,
    contents,
    extended,
    public,
)

__all__ = [
    "DEPTH_MAX",
    "MISSING",
    "Attribute",
    "Extended",
    "Instance",
    "LastChange",
    "Path",
    "Rules",
    "Text",
    "as_text",
    "contents",
    "entries",
    "extended",
    "fields_of",
    "is_message",
    "is_named_tuple",
    "is_private",
    "is_same",
    "is_same_type",
    "is_unchanged",
    "lookup",
    "parts_of",
    "public",
    "snapshot",
]
