"""Read the parts of a snapshot, whatever their types are.

>>> lock = Instance({"owner": "c1"}, "Lock")  # the snapshot of an object
>>> lookup({"locks": [lock]}, ("locks", 0, "owner"))
'c1'
>>> entries(["a", "b"], first=1)  # containers have entries
{1: 'a', 2: 'b'}
>>> fields_of(["a", "b"])  # but only records have fields
{}
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.values.snapshot_types import MISSING, Extended, Instance, public

Path = tuple[Any, ...]
"""A field name, followed by keys, positions or further field names."""


@dataclass(frozen=True)
class Attribute:
    """In a path, ``Attribute("offset")`` means ``log.offset`` rather than ``log["offset"]``.

    An ``Extended`` snapshot, such as that of a dict subclass, can have both items and attributes.
    """

    name: str


def is_message(value: object) -> bool:
    """Whether `value` is an instance of a class decorated with ``@message``."""
    return hasattr(type(value), "__message_fields__")


def is_named_tuple(value: object) -> bool:
    """Whether `value` is a tuple whose items have names."""
    return isinstance(value, tuple) and hasattr(value, "_fields")


def fields_of(value: Any) -> Mapping[str, Any]:
    """Return the fields of a message, a named tuple or an ``Instance``. Other values have none."""
    if isinstance(value, Instance):
        return public(value)
    if is_message(value):
        return {name: getattr(value, name) for name in value.__message_fields__}
    if is_named_tuple(value):
        return dict(zip(value._fields, value, strict=True))
    return {}


def entries(value: Any, first: int = 0) -> Mapping[Any, Any]:
    """Return the parts of a value by key, by field name, or by position, counted from `first`."""
    if isinstance(value, dict | FrozenDict):
        return value
    if isinstance(value, list | tuple):
        return dict(enumerate(value, first))
    return fields_of(value)


def parts_of(value: Any) -> Mapping[Any, Any]:
    """Like ``entries``, but include the attributes of a container."""
    if not isinstance(value, Extended):
        return entries(value)
    attributes = {Attribute(name): part for name, part in value.attributes.items()}
    return {**entries(value), **attributes}


def lookup(value: Any, path: Path) -> Any:
    """Return the part of `value` at `path`, or MISSING. Looking up a set's member returns that member."""
    for key in path:
        part = _part(value, key)
        if part is MISSING and isinstance(value, Extended):
            part = value.attributes.get(key.name if isinstance(key, Attribute) else key, MISSING)
        value = part
    return value


def _part(value: Any, key: Any) -> Any:
    if isinstance(value, list | tuple):
        if not isinstance(key, int):
            return fields_of(value).get(key, MISSING)
        return value[key] if -len(value) <= key < len(value) else MISSING
    if isinstance(value, set | frozenset):
        return key if key in value else MISSING
    return entries(value).get(key, MISSING)


def is_private(value: Any, path: Path) -> bool:
    """Whether `path` leads through a field that ``Instance.private`` lists."""
    for key in path:
        if isinstance(value, Instance) and key in value.private:
            return True
        value = lookup(value, (key,))
    return False
