"""Read the annotations of a message class, and find the fields that may hold values of any depth.

``tuple[int, ...]`` is *bounded*: its values are one level deep. ``tuple``, ``Any`` and a message class that
contains itself are not, so the depth of their values must be measured before they are sent.
"""

import types
import typing
from enum import Enum
from typing import Any

from labkit.nodes.plain_data.classes import SCALARS, is_value_class
from labkit.support.interpreter.class_caches import class_cache
from labkit.support.interpreter.frozen_dict import FrozenDict

UNIONS = (typing.Union, types.UnionType)


def field_types(cls: Any) -> dict[str, Any]:
    """Return the annotation of each field of a message class. One that cannot be resolved counts as Any."""
    try:
        hints = typing.get_type_hints(cls)
    except Exception:  # an annotation can be any expression, or any text
        hints = {}
    return {name: hints.get(name, Any) for name in cls.__message_fields__}


def has_item_types(annotation: Any) -> bool:
    """Whether a generic annotation has a type for each item, unlike ``Tuple`` and ``tuple[int, *Rest]``."""
    return hasattr(annotation, "__args__") and not any(map(_is_starred, typing.get_args(annotation)))


def _is_starred(annotation: Any) -> bool:
    origin: Any = typing.get_origin(annotation)
    return origin is typing.Unpack or getattr(annotation, "__unpacked__", False)


@class_cache
def unbounded_fields(cls: Any) -> tuple[str, ...]:
    """Return the fields of a message class that can hold values of any depth."""
    hints = field_types(cls)
    return tuple(name for name in cls.__message_fields__ if not _is_bounded(hints[name], enclosing=(cls,)))


def _is_bounded(annotation: Any, enclosing: tuple[type, ...]) -> bool:
    """Whether an annotation limits the depth of its values. It is in a field of the `enclosing` classes."""
    origin = typing.get_origin(annotation)
    if origin is typing.Literal or annotation is Ellipsis or annotation is None:
        return True
    if origin in (*UNIONS, tuple, frozenset, FrozenDict):
        arguments = typing.get_args(annotation)
        return has_item_types(annotation) and all(_is_bounded(argument, enclosing) for argument in arguments)
    if is_value_class(annotation):
        return _is_bounded_class(annotation, enclosing)
    return isinstance(annotation, type) and annotation in SCALARS


def _is_bounded_class(cls: type, enclosing: tuple[type, ...]) -> bool:
    """Like ``_is_bounded``, for a message or Enum class."""
    if issubclass(cls, Enum):
        return True
    if cls in enclosing or cls.__subclasses__():  # a subclass can add any fields
        return False
    return all(_is_bounded(hint, (*enclosing, cls)) for hint in field_types(cls).values())
