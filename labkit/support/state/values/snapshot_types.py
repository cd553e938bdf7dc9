"""The types in a snapshot, all of which reports can display safely.

Dicts, lists, tuples, sets and immutable values keep their types. Other values are replaced:

    in the node                        in the snapshot
    an object, Lock(owner="c1")        Instance({"owner": "c1"}, "Lock")
    a list subclass with an offset     an Extended list, with the offset in its ``attributes``
    anything else, such as a function  Text("<retry>")
"""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")
"""Matches the memory address in a ``repr`` such as "<Lock object at 0x7f3a>"."""


class Text(str):
    """A value that is known only as text, such as a function. It is displayed without quotes."""

    def __repr__(self) -> str:
        return str(self)


def as_text(value: Any) -> Text:
    """Return an object's ``repr`` without memory addresses, or its class name if it has no usable one."""
    if isinstance(value, type):  # its repr names its module, whose name differs each time that it loads
        return Text(value.__name__)
    repr_method: object = type(value).__repr__
    try:
        if repr_method is not object.__repr__:
            return Text(_ADDRESS.sub("", repr(value)))
    except Exception as error:
        return Text(f"<{type(value).__name__}: repr raised {type(error).__name__}>")
    return Text(f"<{type(value).__name__}>")


class _Missing:
    def __repr__(self) -> str:
        return "(not set)"


MISSING: Any = _Missing()
"""Stands for a field, key or index that does not exist."""
OMITTED = Text("…")
"""Stands for a value that is nested too deeply, or that contains itself."""


class Instance(dict[str, Any]):
    """A snapshot of an object: its fields by name.

    `private` names the fields that are internal to code that the lab provides. They are copied, but hidden.
    """

    def __init__(self, fields: Any = (), class_name: str = "", private: frozenset[str] = frozenset()) -> None:
        super().__init__(fields)
        self.class_name = class_name
        self.private = private

    @property
    def is_supplied_by_lab(self) -> bool:
        """Whether the object has fields that are internal to code that the lab provides."""
        return bool(self.private)

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in public(self).items())
        return f"{self.class_name}({fields})"


def public(fields: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the fields of an ``Instance`` without the private ones, and any other mapping unchanged."""
    if isinstance(fields, Instance) and fields.private:
        return {name: value for name, value in fields.items() if name not in fields.private}
    return fields


class LastChange(NamedTuple):
    """A node's latest change to a class attribute, such as a list, that all nodes share.

    `number` counts that node's changes to it. ``nodes.capture.node_state`` creates this, and ``diff`` reads
    it.
    """

    number: int
    before: Any
    after: Any


class Extended:
    """A snapshot of a container that also has `attributes`, such as a list subclass with an offset."""

    attributes: Instance


class _ExtendedList(Extended, list[Any]):
    pass


class _ExtendedDict(Extended, dict[Any, Any]):
    pass


class _ExtendedSet(Extended, set[Any]):
    pass


_EXTENDED: dict[type, type] = {list: _ExtendedList, dict: _ExtendedDict, set: _ExtendedSet}


def extended(items: Any, attributes: Instance) -> Any:
    """Return a copy of a list, a dict or a set that also has `attributes`."""
    container = _EXTENDED[type(items)](items)
    container.attributes = attributes
    return container


def contents(container: Extended) -> Any:
    """Return a container without its attributes."""
    return next(kind(container) for kind in _EXTENDED if isinstance(container, kind))
