"""Prepare a record for student feedback: decode its counterexamples and remove private details.

A record is one student's result for one lab, as JSON. A counterexample is the sequence of steps that made a
check fail. A flag is a message that asks the instructor to review the record.
"""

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
    if warnings := "; ".join(Origin(**record.get("origin", {})).doubts):
        shortened = [flag.removeprefix(warnings).removeprefix("; ") for flag in flags]
        flags = [flag for flag in shortened if flag]

    result = record.copy()
    result["flags"] = _without_paths(flags)
    result["questions"] = _without_paths(record["questions"])
    return result


def counterexample_of(check: CheckResult) -> Counterexample | None:
    """Decode a check's counterexample. Return None if it is missing or invalid.

    A stored message has only its class name and its values, as in ``{"message": ["Vote", 3]}``. The real
    class may be the student's, whose code must not run here, so a placeholder class is generated instead.
    """
    if "counterexample" not in check:
        return None
    shapes = _class_shapes(check["counterexample"]["steps"])
    try:
        classes = read_classes(shapes, known={})
        example = Counterexample.from_encoded(check["counterexample"], classes)
    except ValueError:
        return None

    # A placeholder would print its invented field names, as in Vote(field0=3). Give it a ``short_form``
    # method that returns the text stored during grading, or "Vote(3)" if an older record has none.
    texts: dict[Any, str] = dict(zip(messages_of(example), check.get("messages", ()), strict=False))

    def short_form(message: Any) -> str:
        if text := texts.get(message):
            return text
        values = [getattr(message, name) for name in message.__message_fields__]
        without_brackets = readable(values, MESSAGE_MAX)[1:-1]
        return f"{type(message).__name__}({without_brackets})"

    for name, (kind, _) in shapes.items():
        if kind == "message":
            classes[name].short_form = short_form  # type: ignore[attr-defined]
            setattr(classes[name], UNNAMED, True)  # always display it with ``short_form``
    return example


def messages_of(example: Counterexample) -> list[Any]:
    """Return the distinct messages that a counterexample's steps deliver or pass to an operation."""
    messages: list[Any] = []
    for step in example.schedule:
        values = step.data if step.kind == "invoke" else [step.data]
        messages.extend(filter(is_message, values))
    return list(dict.fromkeys(messages))


def _class_shapes(steps: Any) -> dict[str, Any]:
    """Describe the classes in encoded steps as ``read_classes`` expects: {name: [kind, members]}.

    >>> _class_shapes([{"message": ["Vote", 3, {"enum": ["Role", "LEADER"]}]}])
    {'Vote': ['message', ['field0', 'field1']], 'Role': ['enum', [['LEADER', 'LEADER']]]}
    """
    shapes: dict[str, Any] = {}
    for kind, name, members in _classes_in(steps):
        _, known_members = shapes.get(name, [kind, []])
        new_members = [member for member in members if member not in known_members]
        shapes[name] = [kind, known_members + new_members]
    return shapes


def _classes_in(value: Any) -> Iterator[tuple[str, str, list[Any]]]:
    """Yield (kind, class name, members) for each enum value and message in encoded data, at any depth.

    An enum's member is a [name, value] pair. A message's members are invented names for its fields.
    """
    if isinstance(value, dict):
        if "enum" in value:
            name, member = value["enum"]
            yield "enum", name, [[member, member]]
        elif "message" in value:
            name, *fields = value["message"]
            yield "message", name, [f"field{number}" for number in range(len(fields))]
        for item in value.values():
            yield from _classes_in(item)
    elif isinstance(value, list):
        for item in value:
            yield from _classes_in(item)


def _without_paths(value: Any) -> Any:
    if isinstance(value, str):
        return _local_folders().sub("", value) if "/" in value else value
    if isinstance(value, dict):
        return {key: _without_paths(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_without_paths(item) for item in value]
    return value


@cache
def _local_folders() -> re.Pattern[str]:
    """Return a regex that matches the directory part of file paths in a message.

    It matches paths of Python files, and paths below known folders such as the home directory. Other strings
    with slashes, such as the key "/a/b" of a key-value store, do not match.
    """
    places = (Path(labkit.__file__).parents[1], sys.prefix, sys.base_prefix, Path.home(), Path.cwd())
    roots = {str(place) for place in (*places, tempfile.gettempdir())} - {"/"}
    any_root = "|".join(re.escape(root) for root in sorted(roots, key=len, reverse=True))

    path_start = r"(?<![\w./])"
    folders = r"(?:[^\s/'\"]+/)*"
    below_root = rf"(?:{any_root})(?:/{folders}|(?![\w-]))"  # "/tmp/run/" in "/tmp/run/data.txt"
    before_python_file = rf"/{folders}(?=[\w.-]+\.pyc?\b)"  # "/srv/lib/" in "/srv/lib/node.py"
    return re.compile(f"{path_start}(?:{below_root}|{before_python_file})")
