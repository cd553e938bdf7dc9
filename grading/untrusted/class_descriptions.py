"""Describe a student's message and Enum classes as JSON. This runs in the student's process.

The judge must not load these classes. It builds imitations from the descriptions instead (``stand_ins``).

>>> write_classes({"Role": Enum("Role", ["LEADER"])})["Role"]
['enum', [['LEADER', 1, 'LEADER', '<Role.LEADER: 1>', 'Role.LEADER']], {'name': 'Role', 'mixin': ''}]
"""

from collections.abc import Callable, Mapping
from dataclasses import fields
from enum import Enum
from typing import Any, cast

from labkit.nodes.inspection.object_text import without_module_numbers
from labkit.nodes.message import member_key
from labkit.nodes.plain_data.classes import is_value_class, name_of
from labkit.nodes.plain_data.plain import is_sendable

MIXINS: dict[str, type] = {"int": int, "str": str, "float": float}
"""The built-in types that an Enum's members can also be instances of, as those of an ``IntEnum`` are."""
INVALID_DESCRIPTION = "described a class in an invalid form"


def write_classes(classes: Mapping[str, type]) -> dict[str, list[Any]]:
    """Describe each class, by name, in one of two forms.

    - ``["enum", members, {"name": ..., "mixin": ...}]``, where the mixin is a key of ``MIXINS`` or "".
    - ``["message", field names, {"name": ..., "bases": ..., "uncompared": ...}]``, where the last entry
      lists the fields that ``==`` ignores.
    """
    return {name: _description(cls) for name, cls in classes.items() if is_sendable(cls)}


def describe_member(member: Enum) -> list[Any]:
    """Describe an Enum member as [key, value, name, repr, str].

    The key identifies it: its name, or its value for a combination of flags such as ``READ | WRITE``.
    An unusual value, such as a tuple, is replaced by the name.
    """
    name = member._name_
    value = member._value_
    # Call the built-in type's method, because the student's class may override it.
    if isinstance(member, str):
        value = str.__str__(member)
    elif isinstance(member, int):
        value = int.__int__(member)
    elif isinstance(member, float):
        value = float.__repr__(member)  # a described value is an int or a str; the judge parses it
    elif type(value) not in (int, str):
        value = name
    parts = [member_key(member), value, name, _text(repr, member), _text(str, member)]
    return [_escaped(part) if isinstance(part, str) else part for part in parts]


def _description(cls: type) -> list[Any]:
    details: dict[str, Any] = {"name": _escaped(cls.__name__)}
    if issubclass(cls, Enum):
        details["mixin"] = next((name for name, mixin in MIXINS.items() if issubclass(cls, mixin)), "")
        return ["enum", [describe_member(member) for member in cls.__members__.values()], details]
    declared = fields(cast(Any, cls))
    details["bases"] = [name_of(base) for base in cls.__mro__[1:] if is_value_class(base)]
    details["uncompared"] = [attribute.name for attribute in declared if not attribute.compare]
    return ["message", [attribute.name for attribute in declared], details]


def _text(convert: Callable[[Any], str], member: Enum) -> str:
    try:
        return without_module_numbers(convert(member))
    except Exception:  # the student's own ``__repr__`` or ``__str__`` raised
        return f"{type(member).__name__}.{member._name_}"


def _escaped(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()
