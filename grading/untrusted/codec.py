"""The msgpack codec for plain data sent between a node and the judge, the process that runs the checks.

A message becomes a msgpack extension value. Encoding and decoding are both cached, so a message is encoded
and validated only once, even if it is broadcast, forwarded or saved repeatedly. ``unpack`` builds only the
classes that it is given; it never imports or executes anything.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from enum import Enum
from typing import Any

import msgpack

from labkit.nodes.message import NotPlainData
from labkit.nodes.plain import DEPTH_MAX, INT_BITS_MAX, is_message, refusal

MESSAGE, ENUM, SET, BIG_INT = 1, 2, 3, 4
CACHE_BYTES_MAX = 4 << 20
_ENTRY_BYTES = 100
"""The assumed overhead of a cache entry, so that the size limit also bounds the number of tiny entries."""
_LEAVES = frozenset({type(None), bool, int, str, bytes})


class Codec:
    """Encodes and decodes the values of one program, whose message and Enum classes are `classes`."""

    def __init__(self, classes: Mapping[str, type]) -> None:
        self._classes = classes
        self._packer = msgpack.Packer(default=self._extended, strict_types=True, buf_size=1024)
        self._decoded: dict[tuple[int, bytes], Any] = {}
        # Keyed by id(); storing the value prevents its id from being reused.
        self._encoded: dict[int, tuple[msgpack.ExtType, Any]] = {}
        self._depths: dict[int, int] = {}
        self._cached_bytes = self._unpacking = 0

    def pack(self, value: Any) -> bytes:
        """Encode plain data, or a list that contains plain data. Raises NotPlainData otherwise."""
        if self._cached_bytes > CACHE_BYTES_MAX:
            self._clear()
        packed: bytes = self._packer.pack(value)
        return packed

    def unpack(self, data: bytes) -> Any:
        """Decode the output of ``pack``. Lists become tuples. Raises ValueError for malformed data."""
        if self._cached_bytes > CACHE_BYTES_MAX:
            self._clear()
        try:
            return self._unpack(data)
        except (KeyError, TypeError, IndexError, msgpack.UnpackException) as error:
            raise ValueError(f"not an encoded value: {error}") from error

    def checked(self, value: Any) -> Any:
        """Validate and return a value from the last ``unpack``. Raises ValueError unless it is plain data."""
        if type(value) not in _LEAVES:
            self._depth(value, 0)
        return value

    def _unpack(self, data: bytes) -> Any:
        if self._unpacking > DEPTH_MAX:  # each level takes tens of kilobytes of the C stack
            raise ValueError("a value is nested too deeply")
        self._unpacking += 1
        try:
            return msgpack.unpackb(data, use_list=False, ext_hook=self._decode, max_map_len=0)
        finally:
            self._unpacking -= 1

    def _depth(self, value: Any, above: int) -> int:
        """Return the nesting depth of `value` plus `above`, the number of levels that enclose it.

        Raises ValueError if the value is nested too deeply or is not plain data.
        """
        kind = type(value)
        if kind is tuple and above <= 2 * DEPTH_MAX:
            depth = above + 1
            for item in value:
                if type(item) not in _LEAVES:
                    depth = max(depth, self._depth(item, above + 1))
        elif kind is float and math.isfinite(value):
            depth = above
        elif kind is tuple or id(value) in self._depths:
            depth = above + self._depths.get(id(value), 0)
        else:
            raise ValueError(f"a {kind.__name__} is not plain data")
        if depth > 2 * DEPTH_MAX:
            raise ValueError("a value is nested too deeply")
        return depth

    def _decode(self, code: int, data: bytes) -> Any:
        value = self._decoded.get((code, data))
        if value is None:
            parts = self._unpack(data)
            if type(parts) is not tuple:
                raise ValueError("an extension value is malformed")
            depth = self._depth(parts, 1)  # validate first: building a set or message hashes the parts
            value = self._decoded[code, data] = self._built(code, parts)
            self._depths[id(value)] = depth
            self._remember(value, msgpack.ExtType(code, data))
        return value

    def _built(self, code: int, parts: tuple[Any, ...]) -> Any:
        if code == SET:
            return frozenset(parts)
        if code == BIG_INT and len(parts[0]) <= INT_BITS_MAX // 4 + 3:
            return int(parts[0], 16)
        cls = self._classes.get(parts[0])
        if code == MESSAGE and cls is not None and hasattr(cls, "__message_checks__"):
            return cls.__message_restore__(*parts[1:])
        if code == ENUM and cls is not None and issubclass(cls, Enum):
            return cls[parts[1]]
        raise ValueError(f"there is no message class or Enum named {str(parts[0])[:100]!r}")

    def _extended(self, value: Any) -> Any:
        """Convert a value of a type that msgpack does not support. This is the packer's ``default`` hook."""
        kind = type(value)
        if kind is tuple:
            return list(value)
        if known := self._encoded.get(id(value)):
            return known[0]
        if is_message(value):
            code, parts = (
                MESSAGE,
                [kind.__name__, *[getattr(value, name) for name in kind.__message_fields__]],
            )
        elif isinstance(value, Enum):
            code, parts = ENUM, [kind.__name__, value.name]
        elif kind is frozenset:
            code, parts = SET, sorted(value, key=self._nested)  # sorted for a deterministic encoding
        elif kind is int and value.bit_length() <= INT_BITS_MAX:
            code, parts = BIG_INT, [hex(value)]
        else:
            raise NotPlainData(refusal(value, "this value"))
        return self._remember(value, msgpack.ExtType(code, self._nested(parts)))

    def _nested(self, value: Any) -> bytes:
        """Pack a nested value with a new packer, because packers are not reentrant."""
        packed: bytes = msgpack.Packer(default=self._extended, strict_types=True, buf_size=256).pack(value)
        return packed

    def _remember(self, value: Any, encoded: msgpack.ExtType) -> msgpack.ExtType:
        self._encoded[id(value)] = encoded, value
        self._cached_bytes += len(encoded.data) + _ENTRY_BYTES
        return encoded

    def _clear(self) -> None:
        self._decoded, self._encoded, self._depths, self._cached_bytes = {}, {}, {}, 0
