"""Compare the values in a node's state, even if a student's ``__eq__`` or ``__hash__`` raises.

``is_same`` tells whether two replicas agree. The stricter ``is_unchanged`` tells whether a step left a value
exactly as it was:

>>> is_same([1], [True])
True
>>> is_unchanged([1], [True])
False
"""

from collections.abc import Collection
from itertools import chain, compress
from operator import is_not
from typing import Any

from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.values.reading import fields_of, is_message, is_named_tuple
from labkit.support.state.values.snapshot_types import Extended, Instance

BATCH_MIN = 8
"""This many containers, such as a log's entries, are compared as one flat list, which is faster."""


def is_same(one: Any, other: Any) -> bool:
    """Like ``==``, but NaN equals NaN, and an ``__eq__`` that raises means "different"."""
    if one is other or (type(one) is type(other) is float and repr(one) == repr(other)):
        return True
    try:
        return (one == other) is True
    except Exception:
        return False


def is_unchanged(new: Any, old: Any) -> bool:
    """Like ``is_same``, but types count at every level (1 is not True), and so does the order of a dict."""
    try:
        return _is_unchanged(new, old)
    except Exception:  # a key's __hash__ may raise
        return False


def _is_unchanged(new: Any, old: Any) -> bool:
    if new is old:
        return True
    if not is_same_type(new, old):
        return False
    if isinstance(new, Extended) and not _is_unchanged(new.attributes, old.attributes):
        return False
    if isinstance(new, list | tuple):
        return _are_unchanged(new, old)
    if isinstance(new, dict | FrozenDict):
        return _has_same_items(new, old)
    if isinstance(new, set | frozenset):
        return _has_same_members(new, old)
    if is_message(new):
        return _are_unchanged(fields_of(new).values(), fields_of(old).values())
    return is_same(new, old)


def is_same_type(new: Any, old: Any) -> bool:
    """Whether two values have the same type. A named tuple's class may have been loaded twice."""
    if type(new) is type(old):
        return True
    return is_named_tuple(new) and is_named_tuple(old) and type(new).__name__ == type(old).__name__


def _are_unchanged(new: Collection[Any], old: Collection[Any]) -> bool:
    """Compare two collections item by item, in their order."""
    if len(new) != len(old):
        return False
    # Snapshots share most items. Drop the identical pairs, with built-ins because a Python loop is slower.
    is_distinct = list(map(is_not, new, old))
    if not any(is_distinct):
        return True
    new = list(compress(new, is_distinct))
    old = list(compress(old, is_distinct))

    if len(new) >= BATCH_MIN and _are_containers_of_one_type(new, old):
        have_same_lengths = list(map(len, new)) == list(map(len, old))
        return have_same_lengths and _are_unchanged(_flattened(new), _flattened(old))
    return all(map(_is_unchanged, new, old))


def _are_containers_of_one_type(new: Collection[Any], old: Collection[Any]) -> bool:
    types = {*map(type, new), *map(type, old)}
    return types in ({dict}, {list}, {tuple})


def _flattened(containers: list[Any]) -> list[Any]:
    """Return the items, or the keys and values, of containers that have the same type."""
    values = map(dict.values, containers) if type(containers[0]) is dict else ()
    return list(chain.from_iterable(chain(containers, values)))


def _has_same_items(new: dict[Any, Any], old: Any) -> bool:
    if isinstance(new, Instance):  # the order of attributes means nothing
        is_alike = new.class_name == old.class_name and new.keys() == old.keys()
        return is_alike and _are_unchanged(new.values(), [old[name] for name in new])
    return _are_unchanged(new, old) and _are_unchanged(new.values(), old.values())


def _has_same_members(new: Collection[Any], old: Collection[Any]) -> bool:
    if new != old:
        return False
    # Equal members may still differ in type, so compare each one with its counterpart.
    earlier = dict(zip(old, old, strict=True))
    return _are_unchanged(new, list(map(earlier.get, new)))
