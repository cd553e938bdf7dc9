"""The ``@message`` decorator, and the canonical serialization of plain data.

``encode`` converts plain data to tagged JSON values, and ``decode`` converts them back. Traces, replays,
storage, the grader and the network all use this format. ``decode`` only instantiates classes that the caller
supplies, so untrusted input cannot run arbitrary code.

>>> encode((1, "a", frozenset({2}), 0.5))
[1, 'a', {'set': [2]}, {'float': '0.5'}]
"""

import base64
import binascii
import json
import math
from collections.abc import Callable, Mapping
from dataclasses import field
from enum import Enum
from typing import Any, dataclass_transform, overload

from labkit.nodes.plain_data.classes import is_value_class, name_of
from labkit.nodes.plain_data.message_class import message_class
from labkit.nodes.plain_data.plain import (
    DECODED_NESTING_MAX,
    INT_BITS_MAX,
    NotPlainData,
    check_plain,
    refusal,
)
from labkit.nodes.plain_data.plain import is_message as is_message
from labkit.nodes.plain_data.plain import plain as plain
from labkit.support.interpreter.frozen_dict import FrozenDict, from_keys_and_values, keys_and_values

NodeId = str
"""The id of a node or client, such as ``"n1"``."""

JSON_INT_LIMIT = 1 << 53
"""Every JSON reader represents an int of a smaller magnitude exactly. Other ints are encoded in hex."""


@overload
def message[T](cls: type[T], **options: bool) -> type[T]: ...
@overload
def message[T](**options: bool) -> Callable[[type[T]], type[T]]: ...
@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def message(cls: Any = None, **options: bool) -> Any:
    """Class decorator that defines a message: an immutable, hashable dataclass, compared by value.

    Fields must hold plain data (None, bool, int, float, str, bytes, Enum, tuple, frozenset, frozendict or
    other messages) and match their annotations. Both are checked when a message is created, so a type error
    shows up at the sender: NotPlainData names the field and suggests a replacement.
    An alias from a ``type`` statement accepts any plain data, so write ``Term = int`` to have it checked.

    Everything else works as with ``@dataclass(frozen=True)``, including its `options`, such as
    ``@message(order=True)``. Only ``frozen=False`` and ``eq=False`` are refused.

    Reports abbreviate large messages. To customize the text, define ``short_form()`` to return a string.
    A diagram writes the class's name on an arrow, or its ``__label__``: a format string such as
    ``"term {0.term}"``, or a method that returns a string.
    """
    if cls is None:
        return lambda cls: message_class(cls, options)
    return message_class(cls, options)


def encode(value: Any) -> Any:
    """Return the canonical JSON form of plain data. A value has the same JSON in every process."""
    kind = type(value)
    if kind is str or kind is bool or value is None:
        return value
    if kind is int:
        if abs(value) < JSON_INT_LIMIT:
            return value
        return {"int": hex(check_plain(value, "this number", depth=0))}
    if kind is float:
        return _encode_float(value)
    if kind is bytes:
        return {"bytes": base64.b64encode(value).decode()}
    if kind is tuple:
        return [encode(item) for item in value]
    if kind is frozenset:
        return {"set": sorted((encode(item) for item in value), key=canonical)}
    if isinstance(value, Enum):
        return {"enum": [name_of(kind), member_key(value)]}
    if is_message(value):
        names = kind.__message_fields__
        return {"message": [name_of(kind), *(encode(getattr(value, name)) for name in names)]}
    if kind is FrozenDict:  # unlike a set's, its order is the same in every process, and a handler may use it
        return {"dict": [encode(part) for part in keys_and_values(value)]}
    raise NotPlainData(refusal(value, "this value"))


def _encode_float(value: float) -> dict[str, str]:
    """Encode a float, but refuse NaN. Infinity is not plain data either, but views of state contain it."""
    if math.isinf(value):
        return {"infinite": repr(value)}
    check_plain(value, "this number", depth=0)
    return {"float": repr(value)}


def member_key(member: Enum) -> str | int:
    """Identify an Enum member by its name, or by its value if it is a combined or empty flag."""
    name = member._name_
    key: str | int = name if type(member)._member_map_.get(name) is member else member._value_
    return key


def member_of(cls: type[Enum], key: Any) -> Enum:
    """Return the member of `cls` with this ``member_key``."""
    return cls(key) if type(key) is int else cls[key]


canonical = json.JSONEncoder(sort_keys=True, separators=(",", ":"), allow_nan=False).encode
"""Serialize an encoded value to its unique JSON string, for hashing, comparing and sorting."""


def decode(encoded: Any, classes: Mapping[str, type]) -> Any:
    """Rebuild a value from the output of ``encode``. Message and enum classes are looked up in `classes`.

    Raises ValueError if `encoded` is malformed, or names an unknown class.
    """
    try:
        return _decode(encoded, classes, depth=0)
    except (KeyError, TypeError, IndexError, OverflowError, binascii.Error) as error:
        raise ValueError(f"not an encoded value: {error}") from error


def classes_of(namespace: Mapping[str, Any]) -> dict[str, type]:
    """Return the message and Enum classes that are values of `namespace`, by name.

    To decode a program's values, use ``classes.program_classes``, which also finds nested classes.
    """
    return {value.__name__: value for value in namespace.values() if is_value_class(value)}


def _decode(encoded: Any, classes: Mapping[str, type], depth: int) -> Any:
    if depth > DECODED_NESTING_MAX:
        raise ValueError("nested too deeply")
    if encoded is None or type(encoded) in (bool, int, str):
        return check_plain(encoded, "a decoded value", depth=0)
    if type(encoded) is list:
        return tuple(_decode(item, classes, depth + 1) for item in encoded)
    if type(encoded) is not dict or len(encoded) != 1:
        raise ValueError(f"{type(encoded).__name__} is not an encoded value")
    ((tag, body),) = encoded.items()
    return _DECODERS[tag](body, classes, depth + 1)


def _decode_message(body: Any, classes: Mapping[str, type], depth: int) -> Any:
    name, *values = body
    cls: Any = classes.get(name)
    if cls is None or not hasattr(cls, "__message_checks__"):
        raise ValueError(f"no message class is named {name!r}")
    return cls.__message_restore__(*(_decode(value, classes, depth) for value in values))


def _decode_enum(body: Any, classes: Mapping[str, type], _depth: int) -> Any:
    name, member = body
    cls = classes.get(name)
    if cls is None or not issubclass(cls, Enum):
        raise ValueError(f"no Enum is named {name!r}")
    return member_of(cls, member)


def _decode_float(body: Any, _classes: Mapping[str, type], _depth: int) -> float:
    return float(check_plain(float(body), "a decoded value", depth=0))


def _decode_int(body: Any, _classes: Mapping[str, type], _depth: int) -> int:
    if len(body) > INT_BITS_MAX // 4 + len("-0x"):  # a hex digit has 4 bits
        raise ValueError(f"an encoded int exceeds the limit of {INT_BITS_MAX} bits")
    return int(body, 16)


_DECODERS: dict[str, Callable[[Any, Mapping[str, type], int], Any]] = {
    "float": _decode_float,
    "infinite": lambda body, _classes, _depth: {"inf": math.inf, "-inf": -math.inf}[body],
    "int": _decode_int,
    "bytes": lambda body, _classes, _depth: base64.b64decode(body, validate=True),
    "set": lambda body, classes, depth: frozenset(_decode(item, classes, depth) for item in body),
    "dict": lambda body, classes, depth: from_keys_and_values(_decode(part, classes, depth) for part in body),
    "enum": _decode_enum,
    "message": _decode_message,
}
