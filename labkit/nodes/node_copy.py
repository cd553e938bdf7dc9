"""Copy a node and its values, so that a test can read them without changing the node.

Unlike a view, a copy has the type of its original. A value that Python cannot copy, such as a generator,
is shared.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from contextlib import suppress
from copy import deepcopy
from typing import Any

from labkit.nodes.history import Operation
from labkit.nodes.node import Node, NodeRandom, Storage, own_attributes, set_own_attributes
from labkit.nodes.plain_data.plain import surely_plain

Memo = dict[int, Any]
"""The copies made so far, by the id of the original, as for ``copy.deepcopy``."""

SHARED_TYPES = frozenset({type(None), bool, int, float, str, bytes, Operation, object})
"""The types whose values need no copy. A bare ``object`` is a sentinel, which must keep its identity."""
_DICTS = frozenset({dict, defaultdict, Counter, OrderedDict})
_COLLECTIONS = frozenset({list, set, deque})
_PEERS_SLOT = vars(Node)["peers"]
"""A subclass may compute ``peers`` in a property, which copying must not call."""

_SPARE_RANDOM = NodeRandom("copy")
"""The generator of all copies. A model checker keeps many copies, and a generator takes 2.5 kB."""


def copy_of_node(node: Node) -> Node:
    """Return a node with copies of the attributes and storage of `node`. Its effects are never applied."""
    twin = object.__new__(type(node))
    twin.id = node.id
    with suppress(AttributeError):  # the slot is empty if a property keeps the peers elsewhere
        peers = _PEERS_SLOT.__get__(node)
        _PEERS_SLOT.__set__(twin, peers if type(peers) is tuple else copy_of(peers, {}))
    twin.random = _SPARE_RANDOM
    twin._system = node._system
    twin._now_us = node._now_us
    twin._handler_args = ()
    twin._effects = []
    storage = node.storage  # like `peers`, it may have been replaced by the node's own code
    twin.storage = Storage(storage._fields, []) if type(storage) is Storage else copy_of(storage, {})

    memo = memo_for(node, twin)
    attributes = {
        name: value if type(value) in SHARED_TYPES else copy_of(value, memo)
        for name, value in own_attributes(node).items()
    }
    set_own_attributes(twin, attributes)
    return twin


def memo_for(node: Node, twin: Node) -> Memo:
    """Return a memo that redirects a helper object's references from `node` to `twin`."""
    return {id(node): twin, id(node.storage): twin.storage, id(node.random): twin.random}


def copy_of(value: Any, memo: Memo) -> Any:
    """Return a deep copy of `value`."""
    try:
        return _copy(value, memo)
    except Exception:  # a learner's class decides how it is copied, so it may raise anything
        return value


def _copy(value: Any, memo: Memo) -> Any:
    """Do the work of ``deepcopy``, which is too slow for a condition that runs after every event."""
    kind = type(value)
    if id(value) in memo:
        return memo[id(value)]
    if kind in _COLLECTIONS and _need_no_copy(value):
        memo[id(value)] = copy = value.copy()
    elif kind in _DICTS and _need_no_copy(value):
        memo[id(value)] = copy = value.copy()
        if not _need_no_copy(value.values()):
            for key, item in value.items():
                copy[key] = copy_of(item, memo)
    elif kind is list:
        memo[id(value)] = copy = []
        copy += [copy_of(item, memo) for item in value]
    elif kind in SHARED_TYPES or surely_plain((value,)):
        copy = value
    else:
        copy = deepcopy(value, memo)
    return copy


def _need_no_copy(values: Any) -> bool:
    return SHARED_TYPES.issuperset(map(type, values)) or surely_plain(values)
