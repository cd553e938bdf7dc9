"""The msgpack format that a student's node and the judge share. ``codec.py`` has a subclass for each side.

A type that msgpack lacks travels as an *extension value*: a type code, and an encoded array of *parts*::

    Vote(term=3)        ExtType(MESSAGE, pack(["Vote", 3]))
    Role.LEADER         ExtType(ENUM, pack(["Role", "LEADER"]))
    frozenset({1, 2})   ExtType(SET, pack([1, 2]))
    2**64               ExtType(BIG_INT, pack(["0x10000000000000000"]))

``_to_extension`` converts from left to right, and ``_build`` from right to left. Both directions are cached,
because one message is often broadcast, forwarded or saved many times.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from enum import Enum
from functools import cache, partial
from typing import Any

import msgpack

from grading.untrusted.class_descriptions import describe_member
from grading.untrusted.enum_stand_ins import StandInEnumType, add_member
from labkit.nodes.message import member_key, member_of
from labkit.nodes.plain_data.classes import name_of
from labkit.nodes.plain_data.message_class import Message
from labkit.nodes.plain_data.plain import INT_BITS_MAX, NotPlainData, refusal
from labkit.support.interpreter.frozen_dict import FrozenDict

MESSAGE = 1  # the name of the class, then the values of the fields
ENUM = 2  # the name of the class, then the member's name or its description (``describe_member``)
SET = 3  # the elements
BIG_INT = 4  # an integer beyond 64 bits, as a hexadecimal string
_HEX_LENGTH_MAX = INT_BITS_MAX // 4 + len("-0x")  # a hexadecimal digit has 4 bits
CACHE_BYTES_MAX = 4 << 20
"""The size above which a codec empties its caches."""
CACHE_ENTRY_BYTES = 100
"""The assumed overhead of a cache entry, so that the size limit also bounds the number of tiny entries."""
_SURROGATES = "surrogatepass"
"""The error handler that lets strings with lone surrogates through."""
_new_extension = partial(tuple.__new__, msgpack.ExtType)
"""Makes an ``ExtType`` from (code, data), without the argument checks of its constructor."""


class BaseCodec(ABC):
    """Encodes and decodes the values of one program, whose message and Enum classes are `classes`."""

    is_strict = True
    """msgpack's ``strict_types``. It is slower, but without it an IntEnum member would be sent as an int."""

    def __init__(self, classes: Mapping[str, type]) -> None:
        self._classes = classes
        self._message_classes: dict[str, Any] = {
            name: cls for name, cls in classes.items() if issubclass(cls, Message)
        }
        self._packer = self._new_packer()
        self._spare_packers: list[msgpack.Packer] = []  # for nested values, because a packer is not reentrant

        # The caches, which are always emptied together.
        self._decode_cached = cache(self._decode_extension)
        # The encodings are keyed by id(); storing the value prevents its id from being reused.
        self._encodings: dict[int, tuple[msgpack.ExtType, Any]] = {}
        self._cached_bytes = 0

    def pack(self, value: Any) -> bytes:
        """Encode plain data, or a list that contains plain data. Raises NotPlainData otherwise."""
        if self._cached_bytes > CACHE_BYTES_MAX:
            self._clear_caches()
        packed: bytes = self._packer.pack(value)
        return packed

    def _unpack(self, data: bytes) -> Any:
        return msgpack.unpackb(
            data,
            use_list=False,
            ext_hook=self._decode_cached,
            object_pairs_hook=self._decode_map,
            strict_map_key=False,
            unicode_errors=_SURROGATES,
        )

    def _decode_map(self, pairs: Iterable[tuple[Any, Any]]) -> Any:
        """Build a frozendict, which msgpack sends as a map."""
        return FrozenDict(pairs)

    @abstractmethod
    def _decode_extension(self, code: int, data: bytes) -> Any:
        """Decode an extension value, using ``_build``. This is the unpacker's ``ext_hook``."""

    def _build(self, code: int, parts: tuple[Any, ...]) -> Any:
        """Create the value of an extension type from its parts. The codes above list the parts of each."""
        if code == SET:
            return frozenset(parts)
        if code == BIG_INT:
            hex_digits = parts[0]
            if len(hex_digits) <= _HEX_LENGTH_MAX:
                return int(hex_digits, 16)

        class_name = parts[0]
        arguments = parts[1:]
        if code == MESSAGE and class_name in self._message_classes:
            return self._message_classes[class_name].__message_restore__(*arguments)

        cls: Any = self._classes.get(class_name)
        if code == ENUM and cls is not None and issubclass(cls, Enum):
            # A stand-in is the judge's imitation of a student's Enum. It learns combined flags on arrival.
            has_description = len(arguments) > 1
            if type(cls) is StandInEnumType and has_description:
                return add_member(cls, description=arguments)
            return member_of(cls, key=arguments[0])
        raise ValueError(f"there is no message class or Enum named {str(class_name)[:100]!r}")

    def _to_extension(self, value: Any) -> Any:
        """Convert a value of a type that msgpack does not support. This is the packer's ``default`` hook."""
        kind = type(value)
        if kind is tuple:  # a strict packer takes only lists as arrays
            return list(value)
        if cached := self._encodings.get(id(value)):
            extension, _value = cached
            return extension

        parts: list[Any]
        if issubclass(kind, Message):
            code = MESSAGE
            parts = [name_of(kind)]
            for name in kind.__message_fields__:
                parts.append(getattr(value, name))
        elif isinstance(value, Enum):
            code = ENUM
            key = member_key(value)
            parts = [name_of(kind)]
            if isinstance(key, str):
                parts.append(key)
            else:  # a combination of flags, such as READ | WRITE, which the judge cannot look up by name
                parts += describe_member(value)
        elif kind is frozenset:
            code = SET
            parts = sorted(value, key=self._pack_nested)  # sorted for a deterministic encoding
        elif kind is int and value.bit_length() <= INT_BITS_MAX:
            code = BIG_INT
            parts = [hex(value)]
        else:
            raise NotPlainData(refusal(value, "this value"))
        return self._cache_encoding(value, code, self._pack_nested(parts))

    def _cache_encoding(self, value: Any, code: int, data: bytes) -> msgpack.ExtType:
        """Cache and return the extension value that encodes `value`."""
        encoded = _new_extension((code, data))
        self._encodings[id(value)] = encoded, value
        self._cached_bytes += len(data) + CACHE_ENTRY_BYTES
        return encoded

    def _pack_nested(self, value: Any) -> bytes:
        packer = self._spare_packers.pop() if self._spare_packers else self._new_packer()
        packed: bytes = packer.pack(value)
        self._spare_packers.append(packer)
        return packed

    def _new_packer(self) -> msgpack.Packer:
        return msgpack.Packer(
            default=self._to_extension, strict_types=self.is_strict, buf_size=1024, unicode_errors=_SURROGATES
        )

    def _clear_caches(self) -> None:
        self._decode_cached.cache_clear()
        self._encodings = {}
        self._spare_packers = []
        self._cached_bytes = 0
