"""Message and enum classes for the tests of the sandbox's codec."""

from enum import IntEnum, StrEnum
from typing import Any

from labkit.nodes.message import message


@message
class Box:
    content: Any


@message
class Count:
    value: int


class Role(StrEnum):
    LEADER = "leader"


class Level(IntEnum):
    LOW = 1


CLASSES = {cls.__name__: cls for cls in (Box, Count, Role, Level)}
