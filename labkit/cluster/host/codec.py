"""Serialize a node's messages and saved values with msgpack, for its log and its TCP connections.

>>> unpack(pack(("x", 1, frozenset({2}))), classes={})
('x', 1, frozenset({2}))

Only plain data is supported. A frozendict is a map, and a type that msgpack lacks becomes a map with one
special key: the message ``Vote(term=3)`` becomes ``{TAGGED: ["message", "Vote", 3]}``. Unlike with pickle,
the bytes cannot name an arbitrary class to create.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from math import inf
from threading import get_ident
from typing import Any

from labkit.nodes.message import canonical, decode, encode
from labkit.nodes.plain_data.classes import name_of
from labkit.nodes.plain_data.plain import is_message
from labkit.support.interpreter.class_caches import class_cache
from labkit.support.interpreter.frozen_dict import FrozenDict

UNICODE_ERROR_HANDLER = "surrogatepass"
"""The error handler that lets strings with lone surrogates through."""
TAGGED = inf
"""The key of a tagged value. It is not plain data, so no frozendict has it."""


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
            data,
            use_list=False,
            object_hook=hook,
            strict_map_key=False,
            max_ext_len=0,
            unicode_errors=UNICODE_ERROR_HANDLER,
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
    if value.__class__ is FrozenDict:
        return dict(value)
    if value.__class__ is frozenset:
        return {TAGGED: ["set", *sorted(value, key=lambda item: canonical(encode(item)))]}
    ((tag, body),) = encode(value).items()  # an Enum member or a big int
    return {TAGGED: [tag, body]}


@class_cache
def _message_encoder(cls: Any) -> Callable[[Any], Any]:
    """Compile a function that encodes a message, which is faster than looping over its field names.

    For ``Vote(term)``, it is ``lambda message: {TAGGED: ['message', 'Vote', message.term]}``.
    """
    values = "".join(f", message.{name}" for name in cls.__message_fields__)
    source = f"lambda message: {{TAGGED: ['message', {name_of(cls)!r}{values}]}}"
    encoder: Callable[[Any], Any] = eval(source)
    return encoder


def _from_msgpack(classes: Mapping[str, type], mapping: dict[Any, Any]) -> Any:
    """Rebuild a frozendict, or a tagged value of ``_to_msgpack``. Nested values are already decoded."""
    if TAGGED not in mapping:
        return FrozenDict(mapping)
    (tagged,) = mapping.values()
    tag = tagged[0]
    if tag != "message":
        return frozenset(tagged[1:]) if tag == "set" else decode({tag: tagged[1]}, classes)

    class_name = tagged[1]
    cls: Any = classes[class_name]
    is_message_class = hasattr(cls, "__message_checks__")
    if not is_message_class:
        raise ValueError(f"{class_name} is not a message class")
    field_values = tagged[2:]
    return cls.__message_restore__(*field_values)  # every message class has this constructor
