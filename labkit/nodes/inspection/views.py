"""Convert any value, such as a node's attribute, to a *view*: an immutable copy that can be serialized.

In grading, a learner's code runs in another process than the check that inspects it. Checks therefore always
get views, and see the same values wherever the code runs.

>>> view({"votes": {"n1"}, "log": [1, 2], "lock": object()})
(('lock', '<object object>'), ('log', (1, 2)), ('votes', frozenset({'n1'})))

A view consists of plain data. Unlike a message, it may also hold an infinite float, except in a set.

``within_size_limit`` truncates the views of a node's attributes, so that they can be sent to a check.
"""

import math
from collections.abc import Mapping
from enum import Enum
from json.encoder import encode_basestring_ascii
from typing import Any

from labkit.nodes.history import Operation
from labkit.nodes.inspection.object_text import (
    attribute_pairs,
    attribute_text,
    is_openable,
    placeholder_for,
    stable_repr,
)
from labkit.nodes.message import JSON_INT_LIMIT, canonical, encode
from labkit.nodes.plain_data.plain import (
    ALWAYS_PLAIN,
    BYTES_MAX,
    INT_BITS_MAX,
    NESTING_MAX,
    SHALLOW,
    is_viewable,
    nesting,
    size_estimate,
    surely_plain,
)
from labkit.nodes.plain_data.plain_text import words
from labkit.support.interpreter.frozen_dict import FrozenDict

RECURSION_MAX = 120
"""Anything deeper than this becomes "...". Python's own limit would make a view depend on the free stack."""

_COLLECTIONS = (tuple, list, dict, FrozenDict, set, frozenset)

TRUNCATED_TEXT_MAX = 1 << 18
"""The length to which an oversized value is truncated. That still exceeds the labs' memory limits."""
_TRUNCATED_TOTAL_MAX = BYTES_MAX // 8
"""The total length of truncated values. It leaves a wide margin, as a character can take several bytes."""


def view(value: Any, opened: set[int] | None = None) -> Any:
    """Return an immutable snapshot of `value`.

    Lists become tuples, dicts become sorted (key, value) pairs, and unknown objects become strings.

    By default, an object without its own ``__repr__`` shows only its class. Pass ``opened=set()`` to
    *open* such objects, which shows their attributes: "Lock(owner='c1')". The set collects their ids, so
    calls that share it open each object only once.
    """
    # ``surely_plain(values)`` quickly tests that all `values` are plain data. It may miss deeply nested ones.
    if surely_plain((value,)):
        return value
    may_open = opened is not None
    viewer = _Viewer(set() if opened is None else opened)
    try:
        shown = viewer.view(value, may_open=may_open)
    except Exception:  # for example, from a subclass of a collection
        return placeholder_for(value)

    # A view deeper than NESTING_MAX cannot be sent, so ``words``, a deterministic ``repr``, makes it text.
    # Measuring with ``nesting`` is slow, and unnecessary for up to SHALLOW levels of collections.
    is_too_deep = viewer.collection_depth > SHALLOW and nesting(shown) > NESTING_MAX
    return words(shown) if is_too_deep else shown


class _Viewer:
    """Builds one view recursively, and guards against cycles and excessive depth."""

    def __init__(self, opened: set[int]) -> None:
        self._opened = opened  # the ids of the objects whose attributes are shown already

        # For cycles:
        self._enclosing_collections: set[int] = set()  # the ids of the collections around the current value
        self._has_cycle = False
        self._visited: dict[int, Any] = {}  # all collections so far; holding them keeps their ids unique

        # For depth:
        self._enclosing_objects = 0  # the number of opened objects around the current value
        self.collection_depth = 0  # the greatest depth of collections in the result

    def view(self, value: Any, *, may_open: bool = True) -> Any:
        """Return the view of `value`. Objects in a dict's key or a set's item are never opened."""
        kind = type(value)
        if kind in ALWAYS_PLAIN or is_viewable(kind):  # the latter: a message or Enum class
            return value
        if isinstance(value, Enum):
            return f"{kind.__name__}.{words(value)}"  # such as "HTTPStatus.OK"
        if isinstance(value, (str, bytes, int, float)):
            return _scalar(value)
        if len(self._enclosing_collections) + self._enclosing_objects >= RECURSION_MAX:
            return "..."
        if isinstance(value, _COLLECTIONS):
            return self._collection(value, may_open)
        return self._text(value, may_open)

    def _collection(self, value: Any, may_open: bool) -> Any:
        address = id(value)
        if address in self._enclosing_collections:  # it contains itself
            self._has_cycle = True
            return "..."
        # In a cyclic value, each collection is shown once. Following every path could take exponential time.
        if self._has_cycle and address in self._visited and value:
            return "..."

        self._enclosing_collections.add(address)
        self._visited[address] = value
        if not self._enclosing_objects:  # an opened object becomes one string, so its contents add no depth
            self.collection_depth = max(self.collection_depth, len(self._enclosing_collections))

        shown: Any
        if type(value) is FrozenDict and surely_plain((value,)):
            shown = value
        elif isinstance(value, (dict, FrozenDict)):
            shown = self._sorted_pairs(value, may_open)
        elif isinstance(value, (set, frozenset)):
            shown = frozenset(value if surely_plain(value) else map(self._set_item, value))
        elif surely_plain(value):
            shown = tuple(value)
        else:
            shown = tuple([self.view(item, may_open=may_open) for item in value])

        self._enclosing_collections.remove(address)
        return shown

    def _set_item(self, item: Any) -> Any:
        """Return the view of a set's item, as text if it may not be plain data: infinity becomes "inf"."""
        shown = self.view(item, may_open=False)
        return shown if surely_plain((shown,)) else words(shown)

    def _sorted_pairs(self, items: dict[Any, Any], may_open: bool) -> tuple[tuple[Any, Any], ...]:
        """Return a snapshot of a dict as (key, value) pairs, sorted by each key's canonical JSON."""
        pairs = list(items.items())
        has_plain_values_and_keys = surely_plain(items.values()) and surely_plain(items)
        if not has_plain_values_and_keys:
            pairs = [
                (self.view(key, may_open=False), self.view(item, may_open=may_open)) for key, item in pairs
            ]
        pairs.sort(key=lambda pair: _json_of(pair[0]))
        return tuple(pairs)

    def _text(self, value: Any, may_open: bool) -> str:
        """Describe an object that is neither plain data nor a collection."""
        if isinstance(value, Operation):
            return value.short_form()
        if isinstance(value, type):
            return value.__name__
        if may_open and id(value) not in self._opened and is_openable(value):
            self._opened.add(id(value))
            self._enclosing_objects += 1
            shown = [
                f"{name}={attribute_text(item, self.view(item))}" for name, item in attribute_pairs(value)
            ]
            self._enclosing_objects -= 1
            return f"{type(value).__name__}({', '.join(shown)})"
        return stable_repr(value)


def _scalar(value: str | bytes | int | float) -> Any:
    """Convert an instance of a subclass to the built-in type. NaN and oversized integers become text.

    This calls the built-in type's own method, because the subclass may override it.
    """
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, bytes):
        return bytes.__bytes__(value)
    if isinstance(value, int):
        return int.__int__(value) if value.bit_length() <= INT_BITS_MAX else hex(value)
    return "nan" if math.isnan(value) else float.__float__(value)


def _json_of(key: Any) -> str:
    """Return ``canonical(encode(key))``, with fast paths for common key types."""
    kind = type(key)
    if kind is str:
        return encode_basestring_ascii(key)
    if kind is tuple:
        return f"[{','.join(map(_json_of, key))}]"
    if kind is int and abs(key) < JSON_INT_LIMIT:
        return str(key)
    return canonical(encode(key))


def within_size_limit(views: Mapping[str, Any]) -> dict[str, Any]:
    """Return `views`, with the largest ones replaced by truncated text until all fit in ``BYTES_MAX``."""
    fitted = dict(views)
    sizes = {name: size_estimate(value) for name, value in views.items()}
    for name in sorted(sizes, key=sizes.__getitem__, reverse=True):
        if sum(sizes.values()) <= BYTES_MAX:
            break
        length = min(TRUNCATED_TEXT_MAX, _TRUNCATED_TOTAL_MAX // len(views))
        fitted[name] = words(views[name])[:length] + " ..."  # ``words`` is a deterministic ``repr``
        sizes[name] = size_estimate(fitted[name])
    return fitted
