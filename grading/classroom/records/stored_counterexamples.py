"""Decode a counterexample from a stored record."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from grading.classroom.records.record import CheckResult
from grading.untrusted.stand_ins import read_classes
from labkit.nodes.plain_data.plain import is_message
from labkit.reports.counterexample import Counterexample
from labkit.support.state.text import MESSAGE_MAX, UNNAMED, readable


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

    texts = dict(zip(messages_of(example), check.get("messages", ()), strict=False))
    message_classes = [classes[name] for name, (kind, _) in shapes.items() if kind == "message"]
    _display_as(texts, message_classes)
    return example


def _display_as(texts: Mapping[Any, str], placeholders: Iterable[type]) -> None:
    """Make each message display the text that was stored for it, or else only its values, as in "Vote(3)".

    A placeholder class would otherwise show its invented field names, as in "Vote(field0=3)".
    """

    def short_form(message: Any) -> str:
        if text := texts.get(message):
            return text
        values = [getattr(message, name) for name in message.__message_fields__]
        without_brackets = readable(values, MESSAGE_MAX)[1:-1]
        return f"{type(message).__name__}({without_brackets})"

    for placeholder in placeholders:
        placeholder.short_form = short_form  # type: ignore[attr-defined]
        setattr(placeholder, UNNAMED, True)  # always display it with ``short_form``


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
