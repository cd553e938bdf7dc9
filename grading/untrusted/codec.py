"""The msgpack codec for plain data sent between a node and the judge, the process that runs the checks.

A message becomes a msgpack extension value. Encoding and decoding are both cached, so a message is encoded
and validated only once, even if it is broadcast, forwarded or saved repeatedly. ``unpack`` builds only the
classes that it is given; it never imports or executes anything.

*Plain data* is immutable: scalars, Enum members, and tuples, frozensets and messages of plain data.
This code runs for every event, so it avoids calls and allocations where a helper would read better.
"""

from __future__ import annotations

import gc
import math
from collections.abc import Mapping, Sequence
from enum import Enum
from functools import cache, partial
from typing import Any

import msgpack

from grading.untrusted.stand_ins import StandInEnumType, add_member, describe_member
from labkit.nodes.classes import name_of
from labkit.nodes.message import NotPlainData, member_key, member_of
from labkit.nodes.message_class import Message, restore_unchecked
from labkit.nodes.plain import DECODED_NESTING_MAX, INT_BITS_MAX, refusal

# The codes of the msgpack extension types. An extension's data is an encoded array of *parts*:
MESSAGE = 1  # the name of the class, then the values of the fields
ENUM = 2  # the name of the class, then the member's name or its description (``describe_member``)
SET = 3  # the elements
BIG_INT = 4  # an integer beyond 64 bits, as a hexadecimal string

_HEX_LENGTH_MAX = INT_BITS_MAX // 4 + len("-0x")
CACHE_BYTES_MAX = 4 << 20
_ENTRY_BYTES = 100
"""The assumed overhead of a cache entry, so that the size limit also bounds the number of tiny entries."""
_SHORT_REQUEST_BYTES = 128
_LEAVES = frozenset({type(None), bool, int, str, bytes})
"""The types whose values need no validation. A float does, because it may be infinite or NaN."""
_TUPLES_AND_LEAVES = _LEAVES | {tuple}
_NATIVE = (int, float, str, bytes, bytearray, tuple, list, dict)
"""Unless it is strict, msgpack encodes an instance of a subclass of these types like one of the base."""
_SURROGATES = "surrogatepass"
"""The error handler that lets strings with lone surrogates through."""
_extension = partial(tuple.__new__, msgpack.ExtType)
"""Makes an ``ExtType`` from (code, data), without the argument checks of its constructor."""


class Codec:
    """Encodes and decodes the values of one program, whose message and Enum classes are `classes`."""

    is_strict = True
    """Whether msgpack requires exact types. It then calls back into Python for every tuple."""

    def __init__(self, classes: Mapping[str, type]) -> None:
        self._classes = classes
        self._message_classes: dict[str, Any] = {
            name: cls for name, cls in classes.items() if issubclass(cls, Message)
        }
        self._packer = self._new_packer()
        self._spare_packers: list[msgpack.Packer] = []  # for nested values, because a packer is not reentrant
        self._decode_cached = cache(self._decode)
        # The encodings are keyed by id(); storing the value prevents its id from being reused.
        self._encodings: dict[int, tuple[msgpack.ExtType, Any]] = {}
        self._depths: dict[int, int] = {}  # the nesting depth of each decoded extension value, by id()
        self._cached_bytes = 0
        self._extension_depth = 0  # the number of nested ``_decode`` calls in progress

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
        self._extension_depth = 0
        try:
            return self._unpack(data)
        except (KeyError, TypeError, IndexError, OverflowError, msgpack.UnpackException) as error:
            raise ValueError(f"not an encoded value: {error}") from error

    def checked(self, value: Any) -> Any:
        """Validate and return a value from the last ``unpack``. Raises ValueError unless it is plain data."""
        if type(value) is tuple:
            self._validated_depth(value, 1)
        elif type(value) not in _LEAVES:
            self._validated_depth((value,), 0)
        return value

    def checked_view(self, value: Any) -> Any:
        """Like ``checked``, but for a view (``labkit.nodes.views``), in which a float may be infinite."""
        if type(value) not in _LEAVES:
            self._validated_depth((value,), 0, allows_infinity=True)
        return value

    def _unpack(self, data: bytes) -> Any:
        return msgpack.unpackb(
            data, use_list=False, ext_hook=self._decode_cached, max_map_len=0, unicode_errors=_SURROGATES
        )

    def _validated_depth(self, values: Sequence[Any], above: int, allows_infinity: bool = False) -> int:
        """Return the greatest nesting depth of `values` plus `above`, the number of levels that enclose them.

        Raises ValueError if a value is nested too deeply or is not plain data. The search is breadth-first,
        so that a level of tuples and scalars needs no loop in Python.
        """
        deepest = 0
        while not _LEAVES.issuperset(map(type, values)):
            if not _TUPLES_AND_LEAVES.issuperset(map(type, values)):
                tuples = []
                for value in values:
                    kind = type(value)
                    if kind in _LEAVES:
                        continue
                    if kind is tuple:
                        tuples.append(value)
                    elif known_depth := self._depths.get(id(value)):  # it was validated when it was decoded
                        if above + known_depth > deepest:
                            deepest = above + known_depth
                    elif (
                        kind is not float or math.isnan(value) or (math.isinf(value) and not allows_infinity)
                    ):
                        raise ValueError(f"a {kind.__name__} is not plain data")
                if not tuples:
                    break
                values = tuples
            values = gc.get_referents(*values)  # the items of all the tuples
            above += 1

        if above > deepest:
            deepest = above
        if deepest > DECODED_NESTING_MAX:
            raise ValueError("a value is nested too deeply")
        return deepest

    def _decode(self, code: int, data: bytes) -> Any:
        """Decode and validate an extension value. This is the unpacker's ``ext_hook``."""
        self._extension_depth += 1
        if (
            self._extension_depth > DECODED_NESTING_MAX // 2
        ):  # each level takes tens of kilobytes of the C stack
            raise ValueError("a value is nested too deeply")
        parts = self._unpack(data)
        self._extension_depth -= 1

        if type(parts) is not tuple:
            raise ValueError("an extension value is malformed")
        depth = self._validated_depth(parts, 2)  # validate first: building a set or message hashes the parts
        value = self._build(code, parts)
        self._depths[id(value)] = depth
        self._remember(value, code, data)
        return value

    def _build(self, code: int, parts: tuple[Any, ...]) -> Any:
        """Create the value of an extension type from its parts. The codes above list the parts of each."""
        if code == MESSAGE and parts[0] in self._message_classes:
            return self._message_classes[parts[0]].__message_restore__(*parts[1:])
        if code == SET:
            return frozenset(parts)
        if code == BIG_INT and len(parts[0]) <= _HEX_LENGTH_MAX:
            return int(parts[0], 16)

        cls: Any = self._classes.get(parts[0])
        if code == ENUM and cls is not None and issubclass(cls, Enum):
            has_description = len(parts) > 2
            if type(cls) is StandInEnumType and has_description:
                return add_member(cls, parts[1:])
            return member_of(cls, parts[1])
        raise ValueError(f"there is no message class or Enum named {str(parts[0])[:100]!r}")

    def _to_extension(self, value: Any) -> Any:
        """Convert a value of a type that msgpack does not support. This is the packer's ``default`` hook."""
        kind = type(value)
        if kind is tuple:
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
            else:  # a class's description lists only named members, so combined flags describe themselves
                parts += describe_member(value)
        elif kind is frozenset:
            code = SET
            parts = sorted(value, key=self._pack_nested)  # sorted for a deterministic encoding
        elif kind is int and value.bit_length() <= INT_BITS_MAX:
            code = BIG_INT
            parts = [hex(value)]
        else:
            raise NotPlainData(refusal(value, "this value"))
        return self._remember(value, code, self._pack_nested(parts))

    def _remember(self, value: Any, code: int, data: bytes) -> msgpack.ExtType:
        """Cache and return the extension value that encodes `value`."""
        encoded = _extension((code, data))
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

    The kit has already validated the values that a node sends, and the judge those that it receives.
    """

    def __init__(self, classes: Mapping[str, type]) -> None:
        self.is_strict = any(issubclass(cls, _NATIVE) for cls in classes.values())  # such as an IntEnum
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

    def _decode(self, code: int, data: bytes) -> Any:
        parts = self._unpack(data)
        cls = self._message_classes.get(parts[0]) if code == MESSAGE else None
        value = self._build(code, parts) if cls is None else restore_unchecked(cls, parts[1:])
        self._remember(value, code, data)
        return value

    def _clear_caches(self) -> None:
        super()._clear_caches()
        self._requests = {}
