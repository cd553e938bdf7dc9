"""Read events from a sequence of JSON objects or arrays of objects, regardless of line breaks.

This is the JSON format of ``check-history``. Unlike `json.loads`, the parser rejects duplicate keys,
non-finite numbers and values nested more than `MAX_DEPTH` deep.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, NoReturn

from labkit.consistency.formats.event_fields import BadInput, Entry, short_json

MAX_DEPTH = 100
# The atomic group (?>...) prevents backtracking.
INSIDE_STRING = r'(?>(?:[^"\\]+|\\.)*)'
STRING = re.compile(rf'(?<!\\)"{INSIDE_STRING}"')
"""Matches a string literal. The lookbehind avoids quadratic time on an unclosed string with escaped quotes.
"""
SEPARATORS = re.compile(r"[\s,]+")
TOO_DEEP = f"nested deeper than {MAX_DEPTH} levels"


def json_events(text: str) -> Iterator[tuple[int, Entry]]:
    """Yield (starting line number, event) for each event in `text`."""
    position = 0
    line = 1
    lines_counted_to = 0
    is_in_array = False
    while position < len(text):
        character = text[position]
        if character != "{":
            if separators := SEPARATORS.match(text, position):
                position = separators.end()
                continue
            next_bracket = "]" if is_in_array else "["
            if character == next_bracket:
                position += 1
                is_in_array = not is_in_array
                continue

        line += text.count("\n", lines_counted_to, position)
        lines_counted_to = position
        try:
            event, position = decode(text, position)
            if type(event) is not dict:
                raise BadInput(f"{short_json(event)} is not an event; each event must be a JSON object")
        except BadInput as error:
            raise BadInput(f"line {line}: {error}") from None
        yield line, event
        if text.startswith("\n", position):  # a fast path for the usual separator
            position += 1

    if is_in_array:
        raise BadInput(f"line {line}: the file ends inside a JSON array; it may have been cut off")


def decode(text: str, start: int = 0) -> tuple[Any, int]:
    """Decode the JSON value at index `start`, and return the value and the index just past its end."""
    try:
        value, end = _DECODER.raw_decode(text, start)
    except RecursionError:
        raise BadInput(TOO_DEEP) from None
    except json.JSONDecodeError as error:
        raise BadInput(f"not JSON: {error.msg} (line {error.lineno}, character {error.colno})") from None
    except BadInput:
        raise
    except ValueError as error:  # an integer has too many digits; only the error message says how many
        match = re.search(r"has (\d+) digits", str(error))
        digits = match[1] if match else "so many"
        raise BadInput(f"a number of {digits} digits is too large") from None

    may_be_too_deep = end - start > 2 * MAX_DEPTH  # each level takes two brackets
    if may_be_too_deep and _is_too_deep(text[start:end]):
        raise BadInput(TOO_DEEP)
    return value, end


def _is_too_deep(text: str) -> bool:
    if text.count("[") + text.count("{") <= MAX_DEPTH:
        return False
    depth = 0
    for bracket in re.findall(r"[\[\]{}]", STRING.sub("", text)):
        depth += 1 if bracket in "[{" else -1
        if depth > MAX_DEPTH:
            return True
    return False


def unique_keys(pairs: list[tuple[str, Any]]) -> Entry:
    """Return the pairs as a dict. Raise `BadInput` if a key occurs twice."""
    fields = dict(pairs)
    if len(fields) < len(pairs):
        seen: set[str] = set()
        for name, _ in pairs:
            if name in seen:
                raise BadInput(f"the name {short_json(name)} appears twice in one object")
            seen.add(name)
    return fields


def _reject_constant(name: str) -> NoReturn:
    raise BadInput(f"{name} is not a JSON value; numbers must be finite")


def _finite_float(text: str) -> float:
    number = float(text)
    if number in (float("inf"), float("-inf")):
        raise BadInput(f"the number {text[:40]} is too large")
    return number


_DECODER = json.JSONDecoder(
    object_pairs_hook=unique_keys, parse_constant=_reject_constant, parse_float=_finite_float
)
