"""Prepare a record for student feedback: decode its counterexamples and remove private details."""

from __future__ import annotations

import re
import sys
import tempfile
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import labkit
from grading.classroom.identity import Origin
from grading.classroom.record import CheckResult, Record, without_policy
from grading.untrusted.wire import read_classes
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.plain import is_message
from labkit.state.text import MESSAGE_MAX, UNNAMED, readable

GRADER_FAILED = "The grader could not finish this submission. Your instructor will grade it again."


def for_student(record: Record) -> Record:
    """Return a copy of `record` without grader errors, instructor-only flags or local directory names."""
    flags = [GRADER_FAILED] if record.get("failed") else without_policy(record)["flags"]
    # Remove the warnings from ``collect``, because they may name other students.
    if doubts := "; ".join(Origin(**record.get("origin", {})).doubts):
        flags = [rest for flag in flags if (rest := flag.removeprefix(doubts).removeprefix("; "))]
    return record | {"flags": _without_paths(flags), "questions": _without_paths(record["questions"])}


def counterexample_of(check: CheckResult) -> Counterexample | None:
    """Decode a check's counterexample. Return None if it is missing or invalid.

    The counterexample's messages and enums are decoded into placeholder classes, so that no student code has
    to run. A placeholder's ``short_form`` is the message's text in the record or, in an older
    record, its values without their names.
    """
    if "counterexample" not in check:
        return None
    shapes: dict[str, Any] = {}
    for kind, name, members in _classes_in(check["counterexample"]["steps"]):
        known = shapes.get(name, [kind, []])[1]
        shapes[name] = [kind, [*known, *(member for member in members if member not in known)]]
    try:
        classes = read_classes(shapes, {})
        example = Counterexample.from_encoded(check["counterexample"], classes)
    except ValueError:
        return None
    texts = dict(zip(messages_of(example), check.get("messages", ()), strict=False))

    def short_form(message: Any) -> str:
        values = [getattr(message, name) for name in message.__message_fields__]
        return texts.get(message) or f"{type(message).__name__}({readable(values, MESSAGE_MAX)[1:-1]})"

    for name in (name for name, (kind, _) in shapes.items() if kind == "message"):
        classes[name].short_form = short_form  # type: ignore[attr-defined]
        setattr(classes[name], UNNAMED, True)
    return example


def messages_of(example: Counterexample) -> list[Any]:
    """Return the distinct messages that a counterexample's steps deliver or pass to an operation."""
    given = (step.data if step.kind == "invoke" else [step.data] for step in example.schedule)
    return list(dict.fromkeys(value for values in given for value in values if is_message(value)))


def _classes_in(value: Any) -> Iterator[tuple[str, str, list[Any]]]:
    if isinstance(value, dict):
        if "enum" in value:
            name, member = value["enum"]
            yield "enum", name, [[member, member]]
        elif "message" in value:
            name, *fields = value["message"]
            yield "message", name, [f"field{number}" for number in range(len(fields))]
        value = list(value.values())
    for item in value if isinstance(value, list) else ():
        yield from _classes_in(item)


def _without_paths(value: Any) -> Any:
    if isinstance(value, str):
        return _local_folders().sub("", value) if "/" in value else value
    if isinstance(value, dict):
        return {key: _without_paths(item) for key, item in value.items()}
    return [_without_paths(item) for item in value] if isinstance(value, list) else value


@cache
def _local_folders() -> re.Pattern[str]:
    """Return a regex that matches the directory part of file paths in a message.

    It matches paths of Python files, and paths below known folders such as the home directory. Other strings
    with slashes, such as the key "/a/b" of a key-value store, do not match.
    """
    places = (Path(labkit.__file__).parents[1], sys.prefix, sys.base_prefix, Path.home(), Path.cwd())
    known = sorted({str(place) for place in (*places, tempfile.gettempdir())} - {"/"}, key=len, reverse=True)
    folders = r"(?:[^\s/'\"]+/)*"
    local = rf"(?:{'|'.join(map(re.escape, known))})(?:/{folders}|(?![\w-]))"
    return re.compile(rf"(?<![\w./])(?:{local}|/{folders}(?=[\w.-]+\.pyc?\b))")
