"""Serialize a node's messages and saved values with msgpack, for its log and its TCP connections.

>>> unpack(pack(("x", 1, frozenset({2}))), classes={})
('x', 1, frozenset({2}))

Only plain data is supported. A type that msgpack lacks becomes a map with one entry, ``{tag: body}``. For
example, the message ``Vote(term=3)`` becomes ``{"message": ["Vote", 3]}``. Unlike with pickle, the bytes
cannot name an arbitrary class to create.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from threading import get_ident
from typing import Any

from labkit.interpreter.class_caches import class_cache
from labkit.nodes.message import decode, encode
from labkit.nodes.plain_data.classes import name_of
from labkit.nodes.plain_data.plain import is_message

UNICODE_ERROR_HANDLER = "surrogatepass"
"""The error handler that lets strings with lone surrogates through."""


def pack(value: Any) -> bytes:
    """Serialize a message or other immutable data. A top-level dict becomes sorted (key, value) pairs."""
    if isinstance(value, dict):
        plain_keys = map(str.__str__, value)  # a key may be an instance of a subclass of str
        value = tuple(sorted(zip(plain_keys, value.values(), strict=True)))
    pack_in_this_thread = _packer(get_ident())
    packed: bytes = pack_in_this_thread(value)
    return packed


def unpack(data: bytes, classes: Mapping[str, type]) -> Any:
    """Deserialize the output of ``pack``. Raises ValueError for malformed data.

    `classes` has the program's message and enum classes, by name.
    """
    import msgpack

    try:
        hook = partial(_from_msgpack, classes)
        return msgpack.unpackb(
            data, use_list=False, object_hook=hook, max_ext_len=0, unicode_errors=UNICODE_ERROR_HANDLER
        )
    except (ValueError, TypeError, LookupError) as error:
        raise ValueError(f"not packed plain data: {error}") from error


def saved_names(data: bytes) -> Iterator[str]:
    """Yield the keys of a packed dict, such as one that a node has saved, without decoding its values."""
    import msgpack

    unpacker = msgpack.Unpacker(max_buffer_size=0)
    unpacker.feed(data)
    for _ in range(unpacker.read_array_header()):
        unpacker.read_array_header()  # a (name, value) pair
        yield unpacker.unpack()
        unpacker.skip()


@cache
def _packer(_thread_id: int) -> Any:
    """Return this thread's pack function. Sharing one is unsafe: threads can switch in ``_to_msgpack``."""
    import msgpack

    return msgpack.Packer(strict_types=True, default=_to_msgpack, unicode_errors=UNICODE_ERROR_HANDLER).pack


def _to_msgpack(value: Any) -> Any:
    """Convert the outermost level of an unsupported value to types that msgpack can serialize."""
    if value.__class__ is tuple:
        return [*value]
    if is_message(value):
        encode_message = _message_encoder(value.__class__)
        return encode_message(value)
    return encode(value)


@class_cache
def _message_encoder(cls: Any) -> Callable[[Any], Any]:
    """Compile a function that encodes a message, which is faster than looping over its field names.

    For a class ``Vote`` with a field ``term``, it is ``lambda message: {'message': ['Vote', message.term]}``.
    """
    values = "".join(f", message.{name}" for name in cls.__message_fields__)
    encoder: Callable[[Any], Any] = eval(f"lambda message: {{'message': [{name_of(cls)!r}{values}]}}")
    return encoder


def _from_msgpack(classes: Mapping[str, type], tagged: dict[str, Any]) -> Any:
    """Rebuild a value from the ``{tag: body}`` of ``_to_msgpack``. Nested values are already decoded."""
    ((tag, body),) = tagged.items()
    if tag != "message":
        return frozenset(body) if tag == "set" else decode(tagged, classes)

    class_name = body[0]
    cls: Any = classes[class_name]
    is_message_class = hasattr(cls, "__message_checks__")
    if not is_message_class:
        raise ValueError(f"{class_name} is not a message class")
    field_values = body[1:]
    return cls.__message_restore__(*field_values)  # every message class has this constructor
