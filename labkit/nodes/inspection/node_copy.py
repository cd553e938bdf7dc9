"""Copy a node and its values, so that a test can read them without changing the node.

Unlike a view, a copy has the type of its original. A value that Python cannot copy, such as a generator,
is shared. So is a sentinel, which a test may compare by identity.
"""

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Collection, Hashable
from copy import deepcopy
from types import FunctionType
from typing import Any

from labkit.nodes.history import Operation
from labkit.nodes.inspection.constants import Constants
from labkit.nodes.inspection.recipes import create, fill, recipe_for
from labkit.nodes.node import (
    PEERS_SLOT,
    Node,
    NodeRandom,
    Storage,
    assigned_peers,
    own_attributes,
    set_own_attributes,
)
from labkit.nodes.plain_data.plain import surely_plain

SHARED_TYPES = frozenset({type(None), bool, int, float, str, bytes, Operation, object, FunctionType})
"""The types whose values need no copy. A bare ``object`` is a sentinel, which must keep its identity."""
_DICTS = frozenset({dict, defaultdict, Counter, OrderedDict})
_COLLECTIONS = frozenset({list, set, deque})

_SPARE_RANDOM = NodeRandom("copy")
"""The generator of all copies. A model checker keeps many copies, and a generator takes 2.5 kB."""


def copy_of_node(node: Node, constants: Constants) -> Node:
    """Return a node with copies of the attributes and storage of `node`. Its effects are never applied."""
    twin = object.__new__(type(node))
    twin.id = node.id
    twin.random = _SPARE_RANDOM
    twin._system = node._system
    twin._now_us = node._now_us
    twin._handler_args = ()
    twin._effects = []

    copier = Copier(node, twin, constants)
    storage = node.storage  # like `peers`, it may have been replaced by the node's own code
    twin.storage = Storage(storage._fields, []) if type(storage) is Storage else copier.copy(storage)
    copier.substitute(storage, twin.storage)
    peers = assigned_peers(node)
    PEERS_SLOT.__set__(twin, peers if type(peers) is tuple else copier.copy(peers))
    attributes = {
        name: value if type(value) in SHARED_TYPES else copier.copy(value)
        for name, value in own_attributes(node).items()
    }
    set_own_attributes(twin, attributes)
    return twin


class Copier:
    """Makes deep copies of the values of `node`, in which a helper object refers to `twin` instead.

    ``deepcopy`` would copy the sentinels, and is too slow for a condition that runs after every event.
    """

    __slots__ = ("_constants", "_memo", "_originals", "_role")

    def __init__(self, node: Node, twin: Node, constants: Constants) -> None:
        self._role = type(node)
        self._constants = constants
        self._memo: dict[int, Any] = {id(node): twin, id(node.random): twin.random}  # by the original's id
        self._originals: list[Any] = []  # keeps the recipes' temporary objects alive, so that no id is reused

    def substitute(self, original: Any, copy: Any) -> None:
        """Use `copy` wherever a value refers to `original`."""
        self._memo[id(original)] = copy

    def copy(self, value: Any) -> Any:
        """Return a deep copy of `value`."""
        kind = type(value)
        memo = self._memo
        if kind in SHARED_TYPES:
            return value
        if id(value) in memo:
            return memo[id(value)]
        try:
            if kind in _COLLECTIONS and _need_no_copy(value):
                memo[id(value)] = copy = value.copy()
            elif kind in _DICTS and _need_no_copy(value):
                memo[id(value)] = copy = value.copy()
                if not _need_no_copy(value.values()):
                    for key, item in value.items():
                        copy[key] = self.copy(item)
            elif kind is list:
                memo[id(value)] = copy = []
                copy += map(self.copy, value)
            elif issubclass(kind, type) or surely_plain((value,)) or self._is_sentinel(value):
                copy = value
            else:
                copy = deepcopy(value, memo) if hasattr(kind, "__deepcopy__") else self._rebuilt(value)
        except Exception:  # a class decides how it is copied, so it may raise anything
            return value
        return copy

    def _is_sentinel(self, value: Any) -> bool:
        """Whether the node's code has a name for `value`. A mutable one must not be or hold a container."""
        if id(value) not in self._constants[self._role]:
            return False
        attributes = getattr(value, "__dict__", {}).values()
        return isinstance(value, Hashable) or (
            not isinstance(value, Collection) and _need_no_copy(attributes)
        )

    def _rebuilt(self, value: Any) -> Any:
        self._originals.append(recipe := recipe_for(value))
        base, arguments, contents = recipe
        arguments = tuple(map(self.copy, arguments))
        if id(value) not in self._memo:  # an argument may refer back to it
            self._memo[id(value)] = copy = create(base, arguments)
            fill(base, copy, tuple(map(self.copy, contents)))
        return self._memo[id(value)]


def _need_no_copy(values: Any) -> bool:
    return SHARED_TYPES.issuperset(map(type, values)) or surely_plain(values)
