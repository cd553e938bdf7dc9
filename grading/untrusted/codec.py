"""Encode values with msgpack for the socket between a student's node and the judge, which runs the checks.

Only immutable values, called *plain data*, may be sent: scalars, Enum members, and tuples, frozensets and
messages of plain data. The judge does not trust the sender, so it decodes a value and then validates it:

>>> codec = Codec(classes={})
>>> data = codec.pack(("votes", frozenset({1})))
>>> codec.checked(codec.unpack(data))
('votes', frozenset({1}))

Types that msgpack lacks travel as *extension values*: a type code and some bytes. These are cached in both
directions, because one message is often broadcast, forwarded or saved many times. ``unpack`` builds only
the classes that it is given; it never imports or executes anything.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from functools import cache, partial
from typing import Any

import msgpack

from grading.untrusted.codec_validation import ALWAYS_VALID, validated_depth
from grading.untrusted.stand_ins import StandInEnumType, add_member, describe_member
from labkit.nodes.classes import name_of
from labkit.nodes.message import NotPlainData, member_key, member_of
from labkit.nodes.message_class import Message, restore_unchecked
from labkit.nodes.plain import DECODED_NESTING_MAX, INT_BITS_MAX, TAGGED_LEVELS, refusal

# The codes of the msgpack extension types. An extension's data is an encoded array of *parts*:
MESSAGE = 1  # the name of the class, then the values of the fields
ENUM = 2  # the name of the class, then the member's name or its description (``describe_member``)
SET = 3  # the elements
BIG_INT = 4  # an integer beyond 64 bits, as a hexadecimal string

_HEX_LENGTH_MAX = INT_BITS_MAX // 4 + len("-0x")  # a hexadecimal digit has 4 bits
_OPEN_EXTENSIONS_MAX = DECODED_NESTING_MAX // TAGGED_LEVELS
"""How deeply extension values may nest. Each counts as ``TAGGED_LEVELS`` levels: its type and its parts.

It is checked before decoding further, because each nested call takes tens of kilobytes of the C stack.
"""
CACHE_BYTES_MAX = 4 << 20
"""The size above which a codec empties its caches."""
_ENTRY_BYTES = 100
"""The assumed overhead of a cache entry, so that the size limit also bounds the number of tiny entries."""
_SHORT_REQUEST_BYTES = 128
_MSGPACK_TYPES = (int, float, str, bytes, bytearray, tuple, list, dict)
_SURROGATES = "surrogatepass"
"""The error handler that lets strings with lone surrogates through."""
_new_extension = partial(tuple.__new__, msgpack.ExtType)
"""Makes an ``ExtType`` from (code, data), without the argument checks of its constructor."""


class Codec:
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
        self._open_extensions = 0  # the number of nested ``_decode_extension`` calls in progress

        # The caches, which are always emptied together.
        self._decode_cached = cache(self._decode_extension)
        # The encodings are keyed by id(); storing the value prevents its id from being reused.
        self._encodings: dict[int, tuple[msgpack.ExtType, Any]] = {}
        self._depths: dict[int, int] = {}  # the nesting depth of each decoded extension value, by id()
        self._cached_bytes = 0

    def pack(self, value: Any) -> bytes:
        """Encode plain data, or a list that contains plain data. Raises NotPlainData otherwise."""
        if self._cached_bytes > CACHE_BYTES_MAX:
            self._clear_caches()
        packed: bytes = self._packer.pack(value)
        return packed

    def unpack(self, data: bytes) -> Any:
        """Decode the output of ``pack``. Lists become tuples. Raises ValueError for malformed data."""
        if self._cached_bytes > CACHE_BYTES_MAX:
            self._clear_caches()
        self._open_extensions = 0
        try:
            return self._unpack(data)
        except (KeyError, TypeError, IndexError, OverflowError, msgpack.UnpackException) as error:
            raise ValueError(f"not an encoded value: {error}") from error

    def checked(self, value: Any) -> Any:
        """Validate and return a value from the last ``unpack``. Raises ValueError unless it is plain data."""
        if type(value) is tuple:
            validated_depth(value, self._depths, level=1)
        elif type(value) not in ALWAYS_VALID:
            validated_depth((value,), self._depths, level=0)
        return value

    def checked_view(self, value: Any) -> Any:
        """Like ``checked``, but allow infinite floats, as in a node's state or a function's result."""
        if type(value) not in ALWAYS_VALID:
            validated_depth((value,), self._depths, level=0, allows_infinity=True)
        return value

    # -- decoding -------------------------------------------------------------------------------

    def _unpack(self, data: bytes) -> Any:
        return msgpack.unpackb(
            data,
            use_list=False,
            ext_hook=self._decode_cached,
            max_map_len=0,  # a dict is not plain data
            unicode_errors=_SURROGATES,
        )

    def _decode_extension(self, code: int, data: bytes) -> Any:
        """Decode and validate an extension value. This is the unpacker's ``ext_hook``."""
        self._open_extensions += 1
        if self._open_extensions > _OPEN_EXTENSIONS_MAX:
            raise ValueError("a value is nested too deeply")
        parts = self._unpack(data)
        self._open_extensions -= 1

        if type(parts) is not tuple:
            raise ValueError("an extension value is malformed")
        # Validate first, because building a set or a message hashes its parts.
        depth = validated_depth(parts, self._depths, level=TAGGED_LEVELS)
        value = self._build(code, parts)
        self._depths[id(value)] = depth
        self._cache_encoding(value, code, data)
        return value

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

    # -- encoding -------------------------------------------------------------------------------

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
        self._cached_bytes += len(data) + _ENTRY_BYTES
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
        self._depths = {}
        self._spare_packers = []
        self._cached_bytes = 0


class NodeCodec(Codec):
    """The codec in a node's process, which validates nothing. The judge must never use it.

    labkit has already validated the values that a node sends, and the judge those that the node receives.
    """

    def __init__(self, classes: Mapping[str, type]) -> None:
        # Only a class that extends one of msgpack's own types, as an IntEnum does, needs the slower mode.
        self.is_strict = any(issubclass(cls, _MSGPACK_TYPES) for cls in classes.values())
        super().__init__(classes)
        self._requests: dict[bytes, Any] = {}

    def unpack(self, data: bytes) -> Any:
        """Decode a request. Short ones are cached, because timers and heartbeats repeat."""
        if len(data) > _SHORT_REQUEST_BYTES:
            return self._unpack(data)
        request = self._requests.get(data)
        if request is None:
            request = self._requests[data] = self._unpack(data)
            self._cached_bytes += len(data) + _ENTRY_BYTES
        return request

    def _decode_extension(self, code: int, data: bytes) -> Any:
        parts = self._unpack(data)
        message_class = self._message_classes.get(parts[0]) if code == MESSAGE else None
        if message_class is None:
            value = self._build(code, parts)
        else:
            field_values = parts[1:]
            value = restore_unchecked(message_class, field_values)
        self._cache_encoding(value, code, data)
        return value

    def _clear_caches(self) -> None:
        super()._clear_caches()
        self._requests = {}
