"""Read events from EDN, the format of Jepsen's and Maelstrom's history.edn and of Porcupine's logs.

Values become JSON values: a keyword or symbol becomes a string, a set becomes a sorted list, and tags are
dropped. The `edn_format` package can parse any value, but takes about a millisecond per call. The faster
`parse_simple` therefore handles the few constructs that make up almost every history. Tests check that the
two parsers agree.
"""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from numbers import Number
from typing import Any

from labkit.consistency.formats.json_events import MAX_DEPTH, STRING, TOO_DEEP, unique_keys
from labkit.consistency.formats.recording import BadInput, Entry

TAG = r"(?<![^\s,\[({])#[a-zA-Z][\w.\-/$]*"
CLOJURE_PREFIX = "#'|#(?=\")"
"""The prefix of a Clojure var or regex. Neither is EDN, but Jepsen prints them inside exceptions."""
BETWEEN_EVENTS = re.compile(rf"(?>(?:[\s,]+|;.*|{TAG})*)")
FLAT_MAP = re.compile(r'\{(?>(?:[^{}"\\;]+|"[^"\\]*+")*)\}')
STRUCTURE = re.compile(rf'{STRING.pattern}|\\.|;.*|{TAG}|{CLOJURE_PREFIX}|[\[\](){{}}"]')
SIMPLE_TOKEN = re.compile(r'"[^"\\]*"|#?\{|[\[\]}()]|[^\s,\[\]{}()"]+|"')
SIMPLE_ATOM = re.compile(r":[a-zA-Z][\w?-]*|-?(?:0|[1-9][0-9]{0,99})")
SIMPLE_FLOAT = re.compile(r"-?(?:0|[1-9][0-9]{0,99})\.[0-9]+")
CONSTANTS = {"nil": None, "true": True, "false": False}
CLOSING = {"[": "]", "(": ")", "{": "}", "#{": "}"}
NON_FINITE = re.compile(rf"{STRING.pattern}|##(?:-?Inf|NaN)\b")
USED_FIELDS = ("process", "type", "f", "key", "value", "time")
NOT_SIMPLE: Any = object()


def edn_events(text: str) -> Iterator[tuple[int, Entry]]:
    """Yield (starting line number, event) for each EDN map. The maps may be inside a vector or a list."""
    line, counted, position, closing = 1, 0, 0, ""
    while (position := BETWEEN_EVENTS.match(text, position).end()) < len(text):  # type: ignore[union-attr]
        line += text.count("\n", counted, position)
        counted, first = position, text[position]
        if first == closing or (not closing and first in "[("):
            position, closing = position + 1, "" if closing else CLOSING[first]
            continue
        try:
            if first != "{":
                raise BadInput("expected an EDN map such as {:process 1, :type :ok, :f :read, :value 3}")
            start, position = position, _end_of_map(text, position)
            event = _event(text[start:position])
        except BadInput as error:
            raise BadInput(f"line {line}: {error}") from None
        yield line, event
    if closing:
        raise BadInput(f"line {line}: the file ends before the closing {closing}; it may have been cut off")


def _end_of_map(text: str, start: int) -> int:
    if flat := FLAT_MAP.match(text, start):
        return flat.end()
    depth = 0
    for token in STRUCTURE.finditer(text, start):
        depth += _nesting(token[0])
        if not depth:
            return token.end()
    raise BadInput("this EDN map is never closed; the file may have been cut off")


def _nesting(token: str) -> int:
    return (token in "[({") - (token in "])}")


def _event(form: str) -> Entry:
    try:
        event: Entry = parse(form)
    except BadInput:
        if re.search(r"[{\s,]:process\s+:nemesis\b", STRING.sub("", form)):
            # Jepsen's fault injector may log Java objects that are not EDN. Its events are ignored anyway.
            return {"process": "nemesis", "type": "info", "f": None}
        # ##Inf and ##NaN are allowed in fields that the checkers ignore. Parse once with 0 and once with 1 in
        # their place. If USED_FIELDS are equal in both results, those fields contain only finite numbers.
        one, other = (_used_fields(form, number) for number in ("0", "1"))
        if one != other:
            raise
        return one
    return event


def _used_fields(form: str, for_non_finite: str) -> Entry:
    event = parse(NON_FINITE.sub(lambda token: token[0] if token[0][0] == '"' else for_non_finite, form))
    return {name: value for name, value in event.items() if name in USED_FIELDS}


def parse(form: str) -> Any:
    """Return the value of one EDN form."""
    value = parse_simple(form)
    return parse_with_library(form) if value is NOT_SIMPLE else value


def parse_simple(form: str) -> Any:
    """Parse a common EDN form quickly, or return NOT_SIMPLE if it needs the library.

    This handles keywords, plain numbers, constants, strings without escapes, and collections of these.
    """
    items: list[Any] = []
    outer: list[tuple[str, list[Any]]] = []
    for token in SIMPLE_TOKEN.findall(form):
        if SIMPLE_ATOM.fullmatch(token):
            items.append(token[1:] if token[0] == ":" else int(token))
        elif token in CONSTANTS:
            items.append(CONSTANTS[token])
        elif token[0] == '"' and len(token) > 1:
            items.append(token[1:-1])
        elif SIMPLE_FLOAT.fullmatch(token):
            items.append(float(token))
        elif token in CLOSING and len(outer) < MAX_DEPTH:
            outer.append((token, items))
            items = []
        elif outer and token == CLOSING[outer[-1][0]] and (outer[-1][0] != "{" or len(items) % 2 == 0):
            inner, (opening, items) = items, outer.pop()
            items.append(inner if opening in "[(" else _map(inner) if opening == "{" else _set(inner))
        else:
            return NOT_SIMPLE
    return items[0] if len(items) == 1 and not outer else NOT_SIMPLE


def parse_with_library(form: str) -> Any:
    """Parse any EDN form."""
    import edn_format

    depth = 0
    for token in STRUCTURE.finditer(form):
        if (depth := depth + _nesting(token[0])) > MAX_DEPTH:
            raise BadInput(TOO_DEEP)
        if token[0] == '"':
            raise BadInput(f"not EDN: a string is never closed in {form[:40]!r}")
    untagged = STRUCTURE.sub(lambda token: " " if token[0][0] == "#" else token[0], form)
    try:
        values = edn_format.loads_all(untagged, write_ply_tables=False)
    except RecursionError:
        raise BadInput(TOO_DEEP) from None
    except (ValueError, TypeError, ArithmeticError) as error:
        raise BadInput(f"not EDN: {str(error)[:80]}") from None
    if len(values) != 1:
        raise BadInput(f"expected one EDN value, but found {len(values)} in {form[:40]!r}")
    return _as_json(values[0], depth=1)


def _as_json(value: Any, depth: int) -> Any:
    if isinstance(value, str):
        return str(value)
    if value is None or isinstance(value, int):
        return value
    if isinstance(value, Number):
        return _finite(value)
    if not isinstance(value, Mapping | Sequence | frozenset):
        # a keyword or symbol has a name; anything else is a value wrapped in metadata
        return value.name if hasattr(value, "name") else _as_json(value.value, depth)
    if depth > MAX_DEPTH:
        raise BadInput(TOO_DEEP)
    if isinstance(value, Mapping):
        return _map([_as_json(part, depth + 1) for pair in value.items() for part in pair])
    items = [_as_json(item, depth + 1) for item in value]
    return _set(items) if isinstance(value, frozenset) else items


def _finite(number: Any) -> float:
    try:
        if math.isfinite(number):
            return float(number)
    except OverflowError:
        pass
    raise BadInput("numbers must be finite")


def _map(items: list[Any]) -> Entry:
    keys = [key if type(key) is str else json.dumps(key) for key in items[::2]]
    return unique_keys(list(zip(keys, items[1::2], strict=True)))


def _set(items: list[Any]) -> list[Any]:
    return sorted(items) if all(type(item) is int for item in items) else sorted(items, key=json.dumps)
