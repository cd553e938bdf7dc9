"""Stand-ins for a submission's message and Enum classes, because the judge must not load the real ones.

The student's process describes its classes as JSON (``class_descriptions.write_classes``). ``read_classes``
validates the description, and builds classes without any of the student's code. Their instances compare and
print like the originals, and have the same size:

>>> description = ["message", ["term"], {"name": "Vote", "bases": [], "uncompared": []}]
>>> stand_ins = read_classes({"Vote": description}, known={})
>>> stand_ins["Vote"](term=3)
Vote(term=3)

The `known` classes are those that the lab provides, which need no stand-in.
"""

import keyword
from collections.abc import Mapping
from dataclasses import field
from typing import Any

from grading.untrusted.class_descriptions import INVALID_DESCRIPTION
from grading.untrusted.enum_stand_ins import add_member, empty_enum_class, printable
from labkit.nodes.message import message
from labkit.nodes.plain_data.classes import CLASSES_MAX, FIELDS_MAX, NAME_MAX, set_name
from labkit.nodes.plain_data.plain import Validated


def read_classes(raw: Any, known: Mapping[str, type]) -> dict[str, type]:
    """Create a stand-in for each described class that is not `known`. Raises ValueError if one is invalid."""
    if type(raw) is not dict or len(raw) > CLASSES_MAX:
        raise ValueError("named its classes in an invalid form")
    try:
        return {name: _stand_in(name, body, known) for name, body in raw.items() if name not in known}
    except (TypeError, OverflowError) as error:
        raise ValueError(INVALID_DESCRIPTION) from error


def _stand_in(name: str, body: Any, known: Mapping[str, type]) -> type:
    """Validate the description `body` of one class (see ``write_classes``), and build its stand-in."""
    if not name.isidentifier() or len(name) > NAME_MAX:
        raise ValueError(f"named a class {name[:NAME_MAX]!r}, which is not an identifier")
    match body:
        case ["enum" | "message" as kind, list(members)]:
            details: dict[str, Any] = {}
        case ["enum" | "message" as kind, list(members), details] if type(details) is dict:
            pass
        case _:
            raise ValueError(INVALID_DESCRIPTION)

    cls = empty_enum_class(details) if kind == "enum" else _message_class(members, details, known)
    displayed_name = str(details.get("name", name))[:NAME_MAX]
    cls.__name__ = cls.__qualname__ = printable(displayed_name)
    set_name(cls, name)
    if kind == "enum":
        for member in members:
            add_member(cls, member)
    return cls


def _message_class(names: list[Any], details: Mapping[str, Any], known: Mapping[str, type]) -> type:
    """Return a message class. If it extends one of the lab's classes, it keeps that class's type checks."""
    if len(names) > FIELDS_MAX or not all(map(_is_field_name, names)) or len(set(names)) < len(names):
        raise ValueError("described a class with invalid fields")

    base = _known_base(details, known)
    inherited = list(getattr(base, "__message_fields__", ()))
    if names[: len(inherited)] != inherited:  # several bases contribute fields
        base = object
        inherited = []

    new_fields = names[len(inherited) :]
    # The codec validates every value that it decodes, so the new fields need no type check of their own.
    body: dict[str, Any] = {"__module__": __name__, "__annotations__": dict.fromkeys(new_fields, Validated)}
    uncompared = {*details.get("uncompared", ())}  # the fields that ``==`` ignores
    if inherited or uncompared:  # a field needs a default if an inherited field has one
        body |= {name: field(default=None, compare=name not in uncompared) for name in new_fields}
    return message(type("StandIn", (base,), body))


def _known_base(details: Mapping[str, Any], known: Mapping[str, type]) -> type:
    """Return the first of the described bases that is a message class of the lab, or else ``object``."""
    for name in details.get("bases", ()):
        base = known.get(name)
        if base and hasattr(base, "__message_checks__"):
            return base
    return object


def _is_field_name(name: Any) -> bool:
    is_identifier = type(name) is str and len(name) <= NAME_MAX and name.isidentifier()
    return is_identifier and not keyword.iskeyword(name) and not name.startswith("__")
