"""Encode values with msgpack for the socket between a student's node and the judge.

Only plain data may be sent. The judge does not trust the sender, so it decodes a value and then validates it:

>>> codec = Codec(classes={})
>>> data = codec.pack(("votes", frozenset({1})))
>>> codec.checked(codec.unpack(data))
('votes', frozenset({1}))

``BaseCodec`` defines the format, in which messages, sets and Enum members are msgpack *extension values*.
Decoding builds only the classes that the codec was given; it never imports or executes anything.

Validation also limits a value's *depth*, its levels of nesting. A tuple adds one level, so ``(1, (2,))`` has
depth 2. An extension value adds two (``TAGGED_LEVELS``), like its JSON form, ``{tag: [parts]}``.
"""

import gc
import math
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from typing import Any

import msgpack

from grading.untrusted.base_codec import CACHE_BYTES_MAX, CACHE_ENTRY_BYTES, MESSAGE, BaseCodec
from labkit.nodes.plain_data.message_class import restore_unchecked
from labkit.nodes.plain_data.plain import DECODED_NESTING_MAX, TAGGED_LEVELS, size_estimate
from labkit.support.interpreter.frozen_dict import IS_BUILT_IN, from_keys_and_values

_OPEN_EXTENSIONS_MAX = DECODED_NESTING_MAX // TAGGED_LEVELS
"""How many extension values may be inside each other.

It is checked before decoding further, because each nested call takes tens of kilobytes of the C stack.
"""
_SHORT_REQUEST_BYTES = 128
_MSGPACK_TYPES = (int, float, str, bytes, bytearray, tuple, list, dict)

ALWAYS_VALID = frozenset({type(None), bool, int, str, bytes})
"""The types whose values need no validation. A float does, because it may be infinite or NaN."""
_TUPLE_OR_ALWAYS_VALID = ALWAYS_VALID | {tuple}


class Codec(BaseCodec):
    """The judge's codec. ``unpack`` validates extension values, and ``checked`` the values around them."""

    def __init__(self, classes: Mapping[str, type]) -> None:
        super().__init__(classes)
        self._open_extensions = 0  # the number of nested ``_decode_extension`` calls in progress
        self._depths: dict[int, int] = {}  # the nesting depth of each decoded extension value, by id()
        self._maps: list[Any] = []  # the frozendicts in ``_depths``, whose ids must not be reused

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
        # ``validated_depth`` takes a sequence of values, and the number of levels that enclose them.
        if type(value) is tuple:  # only a shortcut: start at the tuple's items, one level down
            validated_depth(value, self._depths, level=1)
        elif type(value) not in ALWAYS_VALID:
            validated_depth((value,), self._depths, level=0)
        return value

    def checked_view(self, value: Any) -> Any:
        """Like ``checked``, for a *view* of a node's state or a function's result. It may hold infinity."""
        if type(value) not in ALWAYS_VALID:
            validated_depth((value,), self._depths, level=0, allows_infinity=True)
        return value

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

    def _decode_map(self, pairs: Iterable[tuple[Any, Any]]) -> Any:
        """Validate and build a frozendict."""
        if not IS_BUILT_IN:
            raise _not_plain_data({})
        parts = tuple(chain.from_iterable(pairs))
        depth = validated_depth(parts, self._depths, level=TAGGED_LEVELS)
        value = from_keys_and_values(parts)
        self._depths[id(value)] = depth
        self._maps.append(value)
        self._cached_bytes += size_estimate(parts) + CACHE_ENTRY_BYTES
        return value

    def _clear_caches(self) -> None:
        super()._clear_caches()
        self._depths = {}
        self._maps = []


class NodeCodec(BaseCodec):
    """The codec in a node's process, which validates nothing. The judge must never use it.

    labkit has already validated the values that a node sends, and the judge those that the node receives.
    """

    def __init__(self, classes: Mapping[str, type]) -> None:
        # msgpack's ``strict_types`` option is slow. Only subclasses of its own types need it: without it,
        # an IntEnum member would be sent as an int.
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
            self._cached_bytes += len(data) + CACHE_ENTRY_BYTES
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


def validated_depth(
    values: Sequence[Any], known_depths: Mapping[int, int], level: int, allows_infinity: bool = False
) -> int:
    """Return the deepest nesting level that is reached from `values`, which are themselves at `level`.

    >>> validated_depth(["a", (1, (2.5,))], known_depths={}, level=0)
    2

    The codec validates each message, set and Enum member when it builds it. `known_depths` has their depths,
    which are never 0, by ``id``. Raises ValueError if a value is not plain data, or is nested too deeply.

    This runs for every event, so it avoids function calls by using a breadth-first form of this recursion::

        def depth(value):
            if is_valid_scalar(value):
                return 0
            if type(value) is tuple:
                return 1 + max(map(depth, value), default=0)
            if id(value) in known_depths:
                return known_depths[id(value)]
            raise ValueError
    """
    deepest = 0
    # Each round validates one level, until only simple scalars remain. In the example, `values` is first
    # ["a", (1, (2.5,))], then [1, (2.5,)], then [2.5].
    while not ALWAYS_VALID.issuperset(map(type, values)):
        if _TUPLE_OR_ALWAYS_VALID.issuperset(map(type, values)):
            parents = values  # the fast path: nothing at this level needs validation
        else:
            tuples = []
            for value in values:
                kind = type(value)
                if kind in ALWAYS_VALID:
                    continue
                if kind is tuple:
                    tuples.append(value)
                elif known_depth := known_depths.get(id(value)):
                    if level + known_depth > deepest:
                        deepest = level + known_depth
                else:
                    is_valid_float = kind is float and (
                        math.isfinite(value) or (allows_infinity and math.isinf(value))
                    )
                    if not is_valid_float:
                        raise _not_plain_data(value)
            if not tuples:
                break
            parents = tuples

        # A fast, unordered form of [item for parent in parents if type(parent) is tuple for item in parent]
        values = gc.get_referents(*parents)
        level += 1

    if level > deepest:
        deepest = level
    if deepest > DECODED_NESTING_MAX:
        raise ValueError("a value is nested too deeply")
    return deepest


def _not_plain_data(value: Any) -> ValueError:
    if type(value) is float:
        return ValueError(f"the float {value} is not plain data; use a finite number")
    return ValueError(f"a {type(value).__name__} is not plain data")
