"""Split a container or a record into the brackets, labels and items that display it.

>>> group_of({"n1": 3}, sort_set=sorted)
ItemGroup(opening='{', items=[3], closing='}', labels=['n1'], is_record=False)
"""

from collections.abc import Callable, Sequence
from dataclasses import fields
from typing import Any, NamedTuple

from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.values import Extended, Instance, contents, fields_of, is_message, is_named_tuple

POSITIONAL_MAX = 2
"""A message with at most this many fields is shown without their names."""


class ItemGroup(NamedTuple):
    """A value split for formatting: ``[1, 2]`` has the opening "[", the items 1 and 2, and the closing "]".

    A *record* is a message, a named tuple or an object. Its `labels` are texts such as "term=", one for each
    item. The labels of a dict are its keys.
    """

    opening: str
    items: Sequence[Any]
    closing: str
    labels: Sequence[Any] = ()
    is_record: bool = False

    @property
    def elided(self) -> str:
        """The brackets without the items, as in "[…]"."""
        return f"{self.opening}…{self.closing[-1]}"


def group_of(value: Any, sort_set: Callable[[Any], list[Any]], *, is_exact: bool = False) -> ItemGroup | None:
    """Split a value into its parts, or return None if it has none. For `is_exact`, see ``shown_fields``."""
    if is_message(value):
        return _record(type(value).__name__, shown_fields(value, is_exact))
    if isinstance(value, Instance):  # the snapshot of an object
        return _record(value.class_name, _labelled(value))
    if isinstance(value, Extended):  # the snapshot of a container that also has attributes
        return _record(value.attributes.class_name, [("", contents(value)), *_labelled(value.attributes)])
    if is_named_tuple(value):
        return _record(type(value).__name__, _labelled(value))
    return _container(value, sort_set)


def _labelled(record: Any) -> list[tuple[str, Any]]:
    return [(f"{name}=", part) for name, part in fields_of(record).items()]


def _container(value: Any, sort_set: Callable[[Any], list[Any]]) -> ItemGroup | None:
    if isinstance(value, tuple):
        return ItemGroup("(", value, ",)" if len(value) == 1 else ")")
    if isinstance(value, list):
        return ItemGroup("[", value, "]")
    if isinstance(value, dict | FrozenDict):
        return ItemGroup("{", list(value.values()), "}", list(value))
    if isinstance(value, set | frozenset):
        return ItemGroup("{", sort_set(value), "}") if value else ItemGroup("set(", (), ")")
    return None


def _record(name: str, parts: Sequence[tuple[str, Any]]) -> ItemGroup:
    return ItemGroup(
        f"{name}(", [part for _, part in parts], ")", [label for label, _ in parts], is_record=True
    )


def shown_fields(message: Any, is_exact: bool) -> list[tuple[str, Any]]:
    """Return a (label, value) pair for each displayed field of a message. A label is ``"term="``, or "".

    If `is_exact`, all fields are shown and named. Otherwise, those that have their defaults are omitted.
    """
    values = [(field, getattr(message, field.name)) for field in fields(message)]
    if is_exact:
        return [(f"{field.name}=", value) for field, value in values]
    if len(values) > POSITIONAL_MAX:
        return [(f"{field.name}=", value) for field, value in values if not _is_default(value, field.default)]

    # Without names, only the defaults at the end can be omitted.
    while values:
        field, value = values[-1]
        if not _is_default(value, field.default):
            break
        values.pop()
    return [("", value) for _, value in values]


def _is_default(value: Any, default: Any) -> bool:
    return type(value) is type(default) and value == default  # False does not stand for a default of 0
