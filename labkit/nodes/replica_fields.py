"""Sort a node's state into scalars and collections, so that replicas can be compared field by field.

State arrives as live values, as the debugger's snapshots, or from ``Handle.attributes``, where a dict is a
tuple of pairs and an object is its ``repr``. That text may come from a sandbox, so it is never evaluated.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from labkit.nodes.formatting import as_map
from labkit.nodes.message import is_message
from labkit.nodes.reprs import Record, Source, as_source, parse

LOG = re.compile(r"(?<![a-z])(log|entries)(?![a-z])")
"""Matches the name of a log."""
ERAS = ("term", "view", "ballot", "epoch")
"""The fields that give an entry its colour."""
INDEXES = ("index", "slot")
"""The fields with which an entry states its own position."""
WRAPPER_FIELDS = 4
"""An object with at most this many fields is a wrapper around its data, so its private fields count too."""
_COMPACTED = re.compile(r"snap|compact|checkpoint|offset|base|(first|start)_index|log_start|last_included")
_SETTING = re.compile(r"threshold|every|interval|timeout|_ms|_max|limit")


class Items(NamedTuple):
    """The entries of a sequence or a dict, by index or key.

    `keys` is "index" (real indexes), "key", "position" (counted from the start of the sequence), or
    "unknown" (positions in a log that may have been compacted).
    """

    entries: Mapping[Any, Any]
    keys: str


def fields_of(value: Any) -> Mapping[str, Any]:
    """Return the fields of a message or an object. A value of any other type has none."""
    if is_message(value):
        return {name: getattr(value, name) for name in value.__message_fields__}
    if hasattr(value, "class_name") and isinstance(value, dict):  # the debugger's snapshot of an object
        return value
    record = parse(value) if isinstance(value := as_source(value), Source) else value
    parts = record.parts if isinstance(record, Record) else {}
    return {name.lstrip("."): _parsed(part) for name, part in parts.items()}


def _parsed(text: Any) -> Any:
    """Convert the ``repr`` of a number, a simple string or a collection back to a value."""
    if isinstance(text, dict):
        return {_parsed(key): _parsed(item) for key, item in text.items()}
    if type(text) is tuple:
        return tuple(map(_parsed, text))
    if not isinstance(text, Source):
        return text
    if re.fullmatch(r"-?\d{1,18}", text):
        return int(text)
    if re.fullmatch(r"'[^'\\]*'", text):
        return text[1:-1]
    parts = parse(text) if text[:1] in ("(", "[", "{") else text
    return _parsed(parts) if type(parts) in (dict, tuple) else text


def sorted_fields(state: Mapping[str, Any], context: Mapping[str, Any]) -> dict[str, Any]:
    """Return the public fields of `state`, with each collection as ``Items``.

    `context` is the node's whole state, which says where its logs begin.
    """
    return {name: _items(name, value, context) for name, value in _flattened(state)}


def _flattened(state: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield the public attributes. Replace an object, but not a message, with its fields."""
    for name, value in state.items():
        if name.startswith("_") or _is_placeholder(value):
            continue
        fields = {} if is_message(value) else fields_of(value)
        if not fields:
            yield name, value
        for field, part in fields.items():
            is_shown = not field.startswith("_") or (len(fields) <= WRAPPER_FIELDS and not fields_of(part))
            if is_shown and not _is_placeholder(part):
                yield f"{name}.{field.lstrip('_')}".rstrip("."), part


def _is_placeholder(value: Any) -> bool:
    """Whether a snapshot has only the name of this value, such as a function or the node itself."""
    return isinstance(value, str) and bool(re.fullmatch(r"<[\w. ]+>", value))


def _items(name: str, value: Any, context: Mapping[str, Any]) -> Any:
    if isinstance(value, dict) and not fields_of(value):
        return Items(value, "key")
    if not isinstance(value, list | tuple) or isinstance(value, Record):
        return value
    is_log = bool(LOG.search(name))
    if value and (pairs := as_map(value)) and not (is_log and _are_terms(pairs, context)):
        return Items(pairs, "key")
    if not is_log and len(value) <= 3 and len(set(map(type, value))) > 1 and not any(map(fields_of, value)):
        return value  # a record, such as a ballot
    if indexed := _by_own_index(value):
        return Items(indexed, "key")
    if (first := _first_index(name, context)) is not None:
        return Items(dict(enumerate(value, first)), "index")
    if is_log and _may_be_compacted(len(value), context):
        return Items(dict(enumerate(value, 1)), "unknown")
    has_sentinel = is_log and value and (value[0] is None or fields_of(value[0]).get("term") == 0)
    return Items(dict(enumerate(value, 0 if has_sentinel else 1)), "position")


def _are_terms(pairs: Mapping[Any, Any], context: Mapping[str, Any]) -> bool:
    """Whether a log of pairs holds (term, command) entries, and is not a dict from indexes to entries."""
    terms = [value for name, value in context.items() if name.endswith("term") and type(value) is int]
    return bool(terms) and all(type(key) is int and key <= max(terms) for key in pairs)


def _by_own_index(entries: Any) -> dict[int, Any]:
    """Return the entries by their index fields, or {} unless each has a different index."""
    field = next((name for name in INDEXES if entries and name in fields_of(entries[0])), "")
    indexed = {fields_of(entry).get(field): entry for entry in entries} if field else {}
    is_valid = len(indexed) == len(entries) and all(type(index) is int for index in indexed)
    return indexed if is_valid else {}  # type: ignore[return-value]


def _first_index(name: str, context: Mapping[str, Any]) -> int | None:
    """Look up ``<name>_first_index`` in the state, and then on its messages, such as a snapshot."""
    hook = f"{name}_first_index"
    found = [context.get(hook), *(getattr(one, hook, None) for one in context.values() if is_message(one))]
    return next((index for index in found if type(index) is int), None)


def _may_be_compacted(length: int, context: Mapping[str, Any]) -> bool:
    """Whether the node has a snapshot or an offset, or has committed more entries than its log holds."""
    named = (
        value for name, value in context.items() if _COMPACTED.search(name) and not _SETTING.search(name)
    )
    return any(map(_is_set, named)) or (commit_index(context) or 0) > length


def _is_set(value: Any) -> bool:
    parts = value if isinstance(value, tuple) else fields_of(value).values()
    return any(map(_is_set, parts)) if parts else bool(value) and value != "None"


def commit_index(state: Mapping[str, Any]) -> int | None:
    """Return the node's commit index, if it has an attribute with one of the usual names."""
    found = (state.get(name) for name in ("commit_index", "commitIndex", "commit", "committed"))
    return next((index for index in found if type(index) is int), None)
