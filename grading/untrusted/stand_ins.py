"""Stand-ins for a submission's message and Enum classes, because the judge must not load the real ones.

The judge is the trusted process that runs the checks. The student's process describes its classes as JSON
(``write_classes``). The judge validates the description and builds classes without any of the student's code
(``read_classes``), whose instances compare, print and measure like the originals:

>>> Role = Enum("Role", ["LEADER"])
>>> stand_ins = read_classes(write_classes({"Role": Role}), known={})
>>> stand_ins["Role"].LEADER
<Role.LEADER: 1>

The `known` classes are those that the lab provides, which need no stand-in.
"""

from __future__ import annotations

import keyword
from collections.abc import Callable, Mapping
from dataclasses import field, fields
from enum import Enum, EnumType
from typing import Any, cast

from labkit.nodes.classes import CLASSES_MAX, FIELDS_MAX, NAME_MAX, is_value_class, name_of, set_name
from labkit.nodes.message import member_key, message
from labkit.nodes.plain import INT_BITS_MAX, Validated, is_sendable
from labkit.nodes.views import without_module_numbers

MIXINS: dict[str, type] = {"int": int, "str": str, "float": float}
"""The built-in types that an Enum's members can also be instances of, as those of an ``IntEnum`` are."""
_INVALID = "described a class in an invalid form"


# -- describing, on the student's side --------------------------------------------------------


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
        value = float.__repr__(member)  # a described value is an int or a str; ``_new_member`` parses it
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


# -- building, on the judge's side ------------------------------------------------------------


class StandInEnumType(EnumType):
    """The metaclass of stand-in Enums. Members never become attributes, so that any name is harmless."""

    def __getattr__(cls, name: str) -> Any:
        members = vars(cls).get("_member_map_", {})
        if name.startswith("_") or name not in members:
            raise AttributeError(name)
        return members[name]


class _StandInEnum(Enum, metaclass=StandInEnumType):
    _texts: tuple[str, str]
    """The ``repr`` and the ``str`` of the original member."""

    def __repr__(self) -> str:
        original_repr, _ = self._texts
        return original_repr

    def __str__(self) -> str:
        _, original_str = self._texts
        return original_str


def read_classes(raw: Any, known: Mapping[str, type]) -> dict[str, type]:
    """Create a stand-in for each described class that is not `known`. Raises ValueError if one is invalid."""
    if type(raw) is not dict or len(raw) > CLASSES_MAX:
        raise ValueError("named its classes in an invalid form")
    try:
        return {name: _stand_in(name, body, known) for name, body in raw.items() if name not in known}
    except (TypeError, OverflowError) as error:
        raise ValueError(_INVALID) from error


def add_member(cls: Any, description: Any) -> Enum:
    """Return the member of a stand-in Enum that `description` identifies. Create the member if it is new.

    `description` is the untrusted result of ``describe_member``, or just [name, value].
    """
    match description:
        case [str(name), int() | str() as value]:
            key: str | int = name
            texts = f"<{cls.__name__}.{name}: {value!r}>", f"{cls.__name__}.{name}"
        case [str() | int() as key, int() | str() as value, str() | None as name, str(as_repr), str(as_str)]:
            texts = as_repr, as_str
        case _:
            raise ValueError(_INVALID)
    if isinstance(value, int) and value.bit_length() > INT_BITS_MAX:
        raise ValueError(_INVALID)

    # Enum has no public way to add a member, so use its tables: by name, or by value for combined flags.
    members = cls._member_map_ if isinstance(key, str) else cls._value2member_map_
    if key not in members:
        member = _new_member(cls, key, value)
        member._name_ = key if isinstance(key, str) else name
        member._texts = tuple(map(printable, texts))
        members[key] = member
    return cast(Enum, members[key])


def _new_member(cls: Any, key: str | int, value: str | int) -> Any:
    """Create an instance of a stand-in Enum, with a value but no name yet."""
    mixin = cls._member_type_
    member = object.__new__(cls) if mixin is object else mixin.__new__(cls, value)
    if mixin is float:
        member._value_ = float(value)
    elif isinstance(key, str):
        member._value_ = value
    else:
        member._value_ = key
    return member


def printable(text: str) -> str:
    """Escape the control characters in `text`, except for line breaks."""
    return "".join(char if char.isprintable() or char == "\n" else repr(char)[1:-1] for char in text)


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
            raise ValueError(_INVALID)

    cls = _enum_class(details) if kind == "enum" else _message_class(members, details, known)
    displayed_name = str(details.get("name", name))[:NAME_MAX]
    cls.__name__ = cls.__qualname__ = printable(displayed_name)
    set_name(cls, name)
    if kind == "enum":
        for member in members:
            add_member(cls, member)
    return cls


def _enum_class(details: Mapping[str, Any]) -> type:
    """Return an Enum class without members."""
    mixin = MIXINS.get(details.get("mixin", ""))
    bases = (mixin, _StandInEnum) if mixin else (_StandInEnum,)
    body = StandInEnumType.__prepare__("StandIn", bases)
    body["__module__"] = __name__
    body["__repr__"] = _StandInEnum.__repr__
    body["__str__"] = _StandInEnum.__str__
    return StandInEnumType("StandIn", bases, body)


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
    uncompared = {*details.get("uncompared", ())}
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
