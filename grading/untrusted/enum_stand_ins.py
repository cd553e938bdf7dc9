"""Imitate a student's Enum from an untrusted description, without running any of the student's code.

The judge uses these stand-ins in a student's messages.

>>> Role = empty_enum_class({"mixin": "int"})  # like an IntEnum
>>> leader = add_member(Role, ["LEADER", 1, "LEADER", "<Role.LEADER: 1>", "leader"])
>>> leader, str(leader), leader == 1
(<Role.LEADER: 1>, 'leader', True)
"""

from collections.abc import Mapping
from enum import Enum, EnumType
from typing import Any, NamedTuple, cast

from grading.untrusted.class_descriptions import INVALID_DESCRIPTION, MIXINS
from labkit.nodes.plain_data.plain import INT_BITS_MAX


class _MemberDescription(NamedTuple):
    key: str | int
    """The member's name, or the value of a combination of flags such as ``READ | WRITE``."""
    value: str | int
    name: str | None
    as_repr: str
    as_str: str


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


def empty_enum_class(details: Mapping[str, Any]) -> type:
    mixin = MIXINS.get(details.get("mixin", ""))
    bases = (mixin, _StandInEnum) if mixin else (_StandInEnum,)
    body = StandInEnumType.__prepare__("StandIn", bases)
    body["__module__"] = __name__
    body["__repr__"] = _StandInEnum.__repr__
    body["__str__"] = _StandInEnum.__str__
    return StandInEnumType("StandIn", bases, body)


def add_member(cls: Any, description: Any) -> Enum:
    """Return the member of a stand-in Enum that `description` identifies. Create the member if it is new.

    `description` is the untrusted result of ``describe_member``, or just [name, value].
    """
    described = _parse_member(cls.__name__, description)
    if isinstance(described.value, int) and described.value.bit_length() > INT_BITS_MAX:
        raise ValueError(INVALID_DESCRIPTION)

    # Enum has no public way to add a member, so use its tables: by name, or by value for combined flags.
    members = cls._member_map_ if isinstance(described.key, str) else cls._value2member_map_
    if described.key not in members:
        members[described.key] = _new_member(cls, described)
    return cast(Enum, members[described.key])


def _parse_member(class_name: str, description: Any) -> _MemberDescription:
    match description:
        case [str(name), int() | str() as value]:
            full_name = f"{class_name}.{name}"
            return _MemberDescription(name, value, name, f"<{full_name}: {value!r}>", full_name)
        case [str() | int(), int() | str(), str() | None, str(), str()]:
            return _MemberDescription(*description)
    raise ValueError(INVALID_DESCRIPTION)


def _new_member(cls: Any, described: _MemberDescription) -> Any:
    mixin = cls._member_type_
    member = object.__new__(cls) if mixin is object else mixin.__new__(cls, described.value)
    is_flag_combination = not isinstance(described.key, str)
    if mixin is float:
        member._value_ = float(described.value)
    else:
        member._value_ = described.key if is_flag_combination else described.value
    member._name_ = described.name if is_flag_combination else described.key
    member._texts = printable(described.as_repr), printable(described.as_str)
    return member


def printable(text: str) -> str:
    """Escape the control characters in `text`, except for line breaks."""
    return "".join(char if char.isprintable() or char == "\n" else repr(char)[1:-1] for char in text)
