"""Read events from EDN, the format of Jepsen's and Maelstrom's history.edn and of Porcupine's logs.

EDN is Clojure's data notation, as in ``{:process 1, :type :ok, :value #{2 3}}``. A *form* is the text of one
value. Commas count as white space, and a semicolon starts a comment.

>>> parse("{:process 1, :type :ok, :value #{3 2}}")
{'process': 1, 'type': 'ok', 'value': [2, 3]}

Values become JSON values: a keyword or symbol becomes a string, a set becomes a sorted list, and tags are
dropped. The `edn_format` package can parse any value, but takes about a millisecond per call. The faster
`parse_simple` therefore handles the few constructs that make up almost every history. Tests check that the
two parsers agree.
"""

import json
import math
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from numbers import Number
from typing import Any

from labkit.consistency.formats.event_fields import NEW_LENGTH, BadInput, Entry
from labkit.consistency.formats.json_events import MAX_DEPTH, STRING, TOO_DEEP, unique_keys

# Patterns for splitting a file into events. An atomic group, (?>...), prevents slow backtracking.
TAG = r"(?<![^\s,\[({])#[a-zA-Z][\w.\-/$]*"
"""A tag before a value, such as #inst or #jepsen.history.Op."""
CLOJURE_PREFIX = "#'|#(?=\")"
"""The prefix of a Clojure var or regex. Neither is EDN, but Jepsen prints them inside exceptions."""
BETWEEN_EVENTS = re.compile(rf"(?>(?:[\s,]+|;.*|{TAG})*)")
"""Any amount of white space, comments and tags."""
FLAT_MAP = re.compile(r'\{(?>(?:[^{}"\\;]+|"[^"\\]*+")*)\}')
"""A map without nested maps or sets, escapes or comments, whose end is therefore easy to find."""
STRUCTURE = re.compile(rf'{STRING.pattern}|\\.|;.*|{TAG}|{CLOJURE_PREFIX}|[\[\](){{}}"]')
"""A bracket, a tag, a stray quote, or text that may hide one: a string, character literal or comment."""

# The tokens that `parse_simple` understands.
SIMPLE_TOKEN = re.compile(r'"[^"\\]*"|#?\{|[\[\]}()]|[^\s,\[\]{}()"]+|"')
"""A string without escapes, a bracket, a bare word, or a stray quote."""
SIMPLE_ATOM = re.compile(r":[a-zA-Z][\w?-]*|-?(?:0|[1-9][0-9]{0,99})")
"""A keyword or an integer."""
SIMPLE_FLOAT = re.compile(r"-?(?:0|[1-9][0-9]{0,99})\.[0-9]+")
CONSTANTS = {"nil": None, "true": True, "false": False}
CLOSING = {"[": "]", "(": ")", "{": "}", "#{": "}"}

NON_FINITE = re.compile(rf"{STRING.pattern}|##(?:-?Inf|NaN)\b")
"""Infinity or NaN. Strings match too, so that the text inside them can be left alone."""
USED_FIELDS = ("process", "type", "f", "key", "value", "time", NEW_LENGTH)
"""The fields of an event that the checkers read."""
NOT_SIMPLE: Any = object()
"""The result of `parse_simple` for a form that it cannot parse. None would not do: it is the value of nil."""


def edn_events(text: str) -> Iterator[tuple[int, Entry]]:
    """Yield (starting line number, event) for each EDN map. The maps may be inside a vector or a list."""
    position = 0
    line = 1
    lines_counted_to = 0
    closing = ""  # inside a vector or list of events: the bracket that will end it
    while True:
        if skipped := BETWEEN_EVENTS.match(text, position):
            position = skipped.end()
        if position >= len(text):
            break
        line += text.count("\n", lines_counted_to, position)
        lines_counted_to = position

        character = text[position]
        if character == closing:
            closing = ""
            position += 1
            continue
        if not closing and character in "[(":
            closing = CLOSING[character]
            position += 1
            continue

        try:
            if character != "{":
                raise BadInput("expected an EDN map such as {:process 1, :type :ok, :f :read, :value 3}")
            end = _end_of_map(text, position)
            event = _parse_event(text[position:end])
        except BadInput as error:
            raise BadInput(f"line {line}: {error}") from None
        yield line, event
        position = end

    if closing:
        raise BadInput(f"line {line}: the file ends before the closing {closing}; it may have been cut off")


def _end_of_map(text: str, start: int) -> int:
    """Return the index just past the map that opens at index `start`."""
    if flat := FLAT_MAP.match(text, start):
        return flat.end()
    depth = 0
    for token in STRUCTURE.finditer(text, start):
        depth += _depth_change(token[0])
        if depth == 0:
            return token.end()
    raise BadInput("this EDN map is never closed; the file may have been cut off")


def _depth_change(token: str) -> int:
    if token in "[({":
        return 1
    if token in "])}":
        return -1
    return 0


def _parse_event(form: str) -> Entry:
    """Parse one event, tolerating values that cannot be parsed where the checkers do not need them."""
    try:
        event: Entry = parse(form)
    except BadInput:
        without_strings = STRING.sub("", form)
        if re.search(r"[{\s,]:process\s+:nemesis\b", without_strings):
            # Jepsen's fault injector may log Java objects that are not EDN. Its events are ignored anyway.
            return {"process": "nemesis", "type": "info", "f": None}
        # ##Inf and ##NaN are allowed in fields that the checkers ignore. Parse once with 0 and once with 1 in
        # their place. If USED_FIELDS are equal in both results, those fields contain only finite numbers.
        fields = _used_fields(form, for_non_finite="0")
        if fields != _used_fields(form, for_non_finite="1"):
            raise
        return fields
    return event


def _used_fields(form: str, for_non_finite: str) -> Entry:
    """Parse an event with ##Inf and ##NaN replaced by `for_non_finite`, and return its `USED_FIELDS`."""

    def replace_unless_string(match: re.Match[str]) -> str:
        return match[0] if match[0].startswith('"') else for_non_finite

    event = parse(NON_FINITE.sub(replace_unless_string, form))
    return {name: value for name, value in event.items() if name in USED_FIELDS}


def parse(form: str) -> Any:
    """Return the value of one EDN form."""
    value = parse_simple(form)
    return parse_with_library(form) if value is NOT_SIMPLE else value


def parse_simple(form: str) -> Any:
    """Parse a common EDN form quickly, or return NOT_SIMPLE if it needs the library.

    This handles keywords, plain numbers, constants, strings without escapes, and collections of these.
    """
    items: list[Any] = []  # of the innermost open collection
    open_collections: list[tuple[str, list[Any]]] = []  # a stack of (opening bracket, parent's items)
    for token in SIMPLE_TOKEN.findall(form):
        if SIMPLE_ATOM.fullmatch(token):
            items.append(token[1:] if token[0] == ":" else int(token))
        elif token in CONSTANTS:
            items.append(CONSTANTS[token])
        elif token[0] == '"' and len(token) > 1:
            items.append(token[1:-1])
        elif SIMPLE_FLOAT.fullmatch(token):
            items.append(float(token))
        elif token in CLOSING and len(open_collections) < MAX_DEPTH:
            open_collections.append((token, items))
            items = []
        elif open_collections:  # the only valid token left is a closing bracket
            opening, parent_items = open_collections.pop()
            collection = _close_collection(opening, items, token)
            if collection is NOT_SIMPLE:
                return NOT_SIMPLE
            items = parent_items
            items.append(collection)
        else:
            return NOT_SIMPLE
    return items[0] if len(items) == 1 and not open_collections else NOT_SIMPLE


def _close_collection(opening: str, items: list[Any], closing: str) -> Any:
    """Return the collection of `items` between two tokens, or NOT_SIMPLE if they do not form one."""
    if closing != CLOSING[opening]:
        return NOT_SIMPLE
    if opening == "{":
        return _as_dict(items) if len(items) % 2 == 0 else NOT_SIMPLE
    if opening == "#{":
        return _as_sorted_list(items)
    return items


def parse_with_library(form: str) -> Any:
    """Parse any EDN form."""
    import edn_format

    depth = 0
    for token in STRUCTURE.finditer(form):
        depth += _depth_change(token[0])
        if depth > MAX_DEPTH:
            raise BadInput(TOO_DEEP)
        if token[0] == '"':
            raise BadInput(f"not EDN: a string is never closed in {form[:40]!r}")

    # The library rejects tags that it does not know.
    untagged = STRUCTURE.sub(lambda token: " " if token[0].startswith("#") else token[0], form)
    try:
        values = edn_format.loads_all(untagged)
    except RecursionError:
        raise BadInput(TOO_DEEP) from None
    except (ValueError, TypeError, ArithmeticError) as error:
        raise BadInput(f"not EDN: {str(error)[:80]}") from None
    if len(values) != 1:
        raise BadInput(f"expected one EDN value, but found {len(values)} in {form[:40]!r}")
    return _as_json(values[0], depth=1)


def _as_json(value: Any, depth: int) -> Any:
    """Convert a value from `edn_format`, found at nesting level `depth`, to a JSON value."""
    if isinstance(value, str):
        return str(value)
    if value is None or isinstance(value, int):
        return value
    if isinstance(value, Number):
        return _finite(value)
    if isinstance(value, Mapping | Sequence | frozenset):
        return _collection_as_json(value, depth)
    if hasattr(value, "name"):  # a keyword or symbol
        return value.name
    return _as_json(value.value, depth)  # a value wrapped in metadata


def _collection_as_json(value: Collection[Any], depth: int) -> Entry | list[Any]:
    if depth > MAX_DEPTH:
        raise BadInput(TOO_DEEP)
    if isinstance(value, Mapping):
        return _as_dict([_as_json(part, depth + 1) for pair in value.items() for part in pair])
    items = [_as_json(item, depth + 1) for item in value]
    return _as_sorted_list(items) if isinstance(value, frozenset) else items


def _finite(number: Any) -> float:
    try:
        if math.isfinite(number):
            return float(number)
    except OverflowError:
        pass
    raise BadInput("numbers must be finite")


def _as_dict(items: list[Any]) -> Entry:
    """Convert alternating keys and values to a dict. A key that is not a string becomes its JSON text."""
    keys = [key if type(key) is str else json.dumps(key) for key in items[::2]]
    return unique_keys(list(zip(keys, items[1::2], strict=True)))


def _as_sorted_list(items: list[Any]) -> list[Any]:
    return sorted(items) if all(type(item) is int for item in items) else sorted(items, key=json.dumps)
