"""Hints for violations that may be caused by a recording mistake rather than by the system under test.

For example, ``check-history`` points out that 1 was written but "1" was read. `recording` is the builder that
made `history` from a file, and still has its line numbers and options.
"""

import json
from collections.abc import Iterator
from typing import Any

from labkit.consistency.formats.calls import is_number
from labkit.consistency.formats.event_fields import short_json
from labkit.consistency.formats.independent import is_pair
from labkit.consistency.formats.recording import HistoryBuilder
from labkit.consistency.models import Model, Register, canonical, same
from labkit.nodes.history import History


def hints(recording: HistoryBuilder, history: History, model: Model | None) -> Iterator[str]:
    """Yield a hint for each recording mistake or missing option that could explain a violation."""
    if hint := type_hint(history):
        yield hint
    if _writes_only_pairs(history) and not recording.independent_keys:
        yield "Hint: every written value is a pair. If the pairs are [key, value], pass --independent-keys."
    if not isinstance(model, Register):
        return

    unwritten = _read_but_never_written(history, model)
    if hint := _changed_write_hint(recording, unwritten):
        yield hint
    for likely_initial in ("", 0):
        if likely_initial in unwritten and model.initial is None:
            text = short_json(likely_initial)
            yield f"Hint: {text} was read. If keys start with it, pass --initial '{text}'."


def _writes_only_pairs(history: History) -> bool:
    written = [op.value for op in history if op.f in ("write", "put", "add", "append", "enqueue")]
    return bool(written) and all(map(is_pair, written))


def _read_but_never_written(history: History, model: Model) -> set[Any]:
    read = {canonical(op.result) for op in history if op.outcome == "ok" and op.f in model.reads}
    written = {canonical(op.value) for op in history}
    return read - written - {canonical(model.initial)}


def _changed_write_hint(recording: HistoryBuilder, unwritten: set[Any]) -> str:
    """Return a hint if one of the `unwritten` values appears in the response to a write, or else ""."""
    for call in recording.calls:
        response = call.echo  # the "value" in a write's response event
        if response is not None and canonical(response) in unwritten and not same(response, call.value):
            return (
                f"Hint: the {call.f} on line {recording.lines[call.start]} was invoked with "
                f"{short_json(call.value)} but completed with {short_json(response)}. "
                "Only the invoked value counts."
            )
    return ""


def type_hint(history: History) -> str:
    """Return a hint if a value was written as a number but read as a string, or vice versa.

    Otherwise, return an empty string.
    """
    written = {value: None for op in history for value in _scalars(op.value)}  # an ordered set
    by_text = {_text(value): value for value in written}
    for result in (op.result for op in history if op.f != "append"):  # an append returns a length
        for value in _scalars(result):
            if value not in written and _text(value) in by_text:
                return (
                    f"Hint: {short_json(by_text[_text(value)])} was written, "
                    f"but {short_json(value)} was read. "
                    "A number and a string are different values; record both with the same type."
                )
    return ""


def _scalars(value: Any) -> list[Any]:
    """Return the strings and numbers in `value`, including those in nested lists."""
    if isinstance(value, list):
        return [scalar for part in value for scalar in _scalars(part)]
    return [value] if isinstance(value, str) or is_number(value) else []


def _text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value)
