"""Sort a node's state into scalars and collections, so that replicas can be compared field by field.

State arrives as live values, as the debugger's snapshots, or from ``Handle.attributes``, where a dict is a
tuple of pairs and an object is its ``repr``. That text may come from a sandbox, so it is never evaluated.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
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
_COMPACTED = re.compile(
    r"snap|compact|checkpoint|offset|(?<![a-z])base|(first|start)_?(index|idx)|log_?(start|first)"
    r"|last_?included|trimmed|discarded"
)
_BALLOT = re.compile(r"ballot|promised")
_FIELDLESS = frozenset({type(None), bool, int, float, tuple, list, dict, set, frozenset})
_SETTING = re.compile(r"threshold|every|interval|timeout|_ms|_max|limit")


class Items(NamedTuple):
    """The entries of a sequence or a dict, by index or key.

    `keys` is "index" (real indexes), "key", "position" (counted from the start of the sequence), or
    "unknown" (positions in a log that may have been compacted). If `has_terms`, each entry is a plain tuple
    that starts with its term. A tuple of pairs may be a dict or a sequence, so `as_sequence` holds the
    second reading.
    """

    entries: Mapping[Any, Any]
    keys: str
    has_terms: bool = False
    as_sequence: Any = None


def fields_of(value: Any) -> Mapping[str, Any]:
    """Return the fields of a message or an object. A value of any other type has none."""
    if type(value) in _FIELDLESS:
        return {}
    if is_message(value):
        return {name: getattr(value, name) for name in value.__message_fields__}
    if hasattr(value, "class_name") and isinstance(value, dict):  # the debugger's snapshot of an object
        return value
    record = parse(value) if isinstance(value := as_source(value), Source) else value
    parts = record.parts if isinstance(record, Record) else {}
    return {name.lstrip("."): _parsed(part) for name, part in parts.items()}


def entry_fields(entry: Any, *, has_term: bool = False) -> Mapping[str, Any]:
    """Like ``fields_of``, but a log entry may also be a dict, a named tuple, or a tuple that `has_term`."""
    if type(entry) is dict and any(name in entry for name in (*ERAS, *INDEXES)):
        return entry
    if fields := fields_of(entry):
        return fields
    if isinstance(entry, tuple) and hasattr(entry, "_fields"):
        return dict(zip(entry._fields, entry, strict=True))
    return {"term": entry[0], "command": tuple(entry[1:])} if has_term and entry else {}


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
    """Return the fields of `state`, with each collection as ``Items``.

    `context` is the rest of the node's state, which may say where its logs begin.
    """
    fields = dict(_flattened(state))
    whole = {**context, **fields}
    return {name: _items(name, value, whole) for name, value in fields.items()}


def resolve_pairs(states: Sequence[dict[str, Any]]) -> None:
    """Read a tuple of pairs as a sequence if the same field of another of the `states` is not a dict."""
    fields = [(state, name, one) for state in states for name, one in state.items() if isinstance(one, Items)]
    sequences = {name for _, name, items in fields if items.entries and items.keys != "key"}
    for state, name, items in fields:
        if items.as_sequence and name in sequences:
            state[name] = items.as_sequence


def _flattened(state: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield the attributes. Replace an object, but not a message, with its fields."""
    for name, value in state.items():
        if LOG.search(name) and _is_offset_and_entries(value):
            yield from ((f"{name}.offset", value[0]), (f"{name}.entries", value[1]))
            continue
        fields = {} if is_message(value) else fields_of(value)
        if not fields:
            yield name, value
        for field, part in fields.items():
            is_shown = not field.startswith("_") or (len(fields) <= WRAPPER_FIELDS and not fields_of(part))
            if is_shown:
                yield f"{name}.{field.lstrip('_')}".rstrip("."), part


def _is_offset_and_entries(value: Any) -> bool:
    return type(value) is tuple and tuple(map(type, value)) == (int, tuple)


def is_placeholder(value: Any) -> bool:
    """Whether a snapshot has only the name of this value, such as a function or the node itself."""
    return isinstance(value, str) and bool(re.fullmatch(r"<[\w. ]+>", value))


def _items(name: str, value: Any, context: Mapping[str, Any]) -> Any:
    if isinstance(value, dict) and not fields_of(value):
        return Items(value, "key")
    if not isinstance(value, list | tuple) or isinstance(value, Record):
        return value
    is_log = bool(LOG.search(name) or (value and "term" in entry_fields(value[-1])))
    has_terms = is_log and _starts_with_terms(value, context)
    if value and not has_terms and (pairs := as_map(value)):
        return Items(pairs, "key", as_sequence=_sequence(name, value, context, is_log, has_terms))
    if not is_log and _is_record(name, value):
        return value
    return _sequence(name, value, context, is_log, has_terms)


def _sequence(name: str, value: Any, context: Mapping[str, Any], is_log: bool, has_terms: bool) -> Items:
    if indexed := _by_own_index(value):
        return Items(indexed, "key")
    if (first := _first_index(name, context)) is not None:
        return Items(dict(enumerate(value, first)), "index", has_terms)
    if is_log and _may_be_compacted(len(value), context):
        return Items(dict(enumerate(value, 1)), "unknown", has_terms)
    head = value[0] if is_log and value else ()
    has_sentinel = head is None or entry_fields(head, has_term=has_terms).get("term") == 0
    return Items(dict(enumerate(value, 0 if has_sentinel else 1)), "position", has_terms)


def _is_record(name: str, items: Any) -> bool:
    """Whether a short sequence is a single value, such as a ballot."""
    if not 0 < len(items) <= 3 or any(map(fields_of, items)):
        return False
    return len(set(map(type, items))) > 1 or (type(items) is tuple and bool(_BALLOT.search(name)))


def _starts_with_terms(log: Any, context: Mapping[str, Any]) -> bool:
    """Whether a log holds tuples such as (term, command), and is not a dict from indexes to entries."""
    terms = [value for name, value in context.items() if name.endswith("term") and type(value) is int]
    latest = max(terms, default=-1)
    return bool(log) and all(
        type(entry) in (tuple, list) and len(entry) > 1 and type(entry[0]) is int and entry[0] <= latest
        for entry in log
    )


def _by_own_index(entries: Any) -> dict[int, Any]:
    """Return the entries by their index fields, or {} unless each has a different index."""
    field = next((name for name in INDEXES if entries and name in entry_fields(entries[0])), "")
    indexed = {entry_fields(entry).get(field): entry for entry in entries} if field else {}
    is_valid = len(indexed) == len(entries) and all(type(index) is int for index in indexed)
    return indexed if is_valid else {}  # type: ignore[return-value]


def _first_index(name: str, context: Mapping[str, Any]) -> int | None:
    """Look up ``<name>_first_index`` in the state, and then on its messages, such as a snapshot."""
    hook = f"{name.rpartition('.')[2].lstrip('_')}_first_index"
    messages = filter(is_message, context.values())
    found = [
        context.get(f"{name}_first_index"),
        context.get(hook),
        *(getattr(m, hook, None) for m in messages),
    ]
    return next((index for index in found if type(index) is int), None)


def _may_be_compacted(length: int, context: Mapping[str, Any]) -> bool:
    """Whether the node has a snapshot or an offset, or has committed more entries than its log holds."""
    lowered = ((name.lower(), value) for name, value in context.items())
    named = (value for name, value in lowered if _COMPACTED.search(name) and not _SETTING.search(name))
    return any(map(_is_set, named)) or (commit_index(context) or 0) > length


def _is_set(value: Any) -> bool:
    parts = value if isinstance(value, tuple) else fields_of(value).values()
    return any(map(_is_set, parts)) if parts else bool(value) and value != "None"


def commit_index(state: Mapping[str, Any]) -> int | None:
    """Return the node's commit index, if it has an attribute with one of the usual names."""
    names = ("commit_index", "commitIndex", "commit", "committed")
    found = (state.get(prefix + name) for prefix in ("", "_") for name in names)
    return next((index for index in found if type(index) is int), None)
