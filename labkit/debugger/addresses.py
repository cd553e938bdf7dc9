"""Notice when a node may depend on memory addresses, which differ in every replay.

An object's default hash and default ``repr`` come from its address, and so does its place in a set. A node
that pops from such a set can have the same effects in two replays, but different states.
"""

import gc
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from types import FunctionType, MethodType, SimpleNamespace
from typing import Any, cast

from labkit.nodes.inspection.tracebacks import is_library
from labkit.nodes.node import Node, own_attributes
from labkit.support.interpreter import running
from labkit.support.interpreter.class_caches import class_cache
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.values.copying import DEPTH_MAX, SCALARS, attributes_of, is_frozen

VALUES_PER_STEP = 20
"""The average number of values that a ``SetSearch`` visits for each step of a node."""


class _AddressUsed(BaseException):
    """Stops a handler that asks for an object's default hash or ``repr``."""


@contextmanager
def addresses_forbidden(classes: Iterable[type]) -> Iterator[list[type]]:
    """Stop any handler that uses the default hash or ``repr`` of `classes`. Yield a list of those it used."""
    used: list[type] = []

    def trap(cls: Any, name: str) -> Callable[[Any], Any]:
        def method(self: Any) -> Any:
            if running.node is None:
                return getattr(super(cls, self), name)()
            used.append(cls)
            raise _AddressUsed

        return method

    names = ("__hash__", "__repr__")
    defaults = [(cls, name) for cls in classes for name in names if _has_default(cls, name)]
    with ExitStack() as undo:
        for cls, name in defaults:
            if name in vars(cls):
                undo.callback(type.__setattr__, cls, name, vars(cls)[name])
            else:
                undo.callback(type.__delattr__, cls, name)
            type.__setattr__(cls, name, trap(cls, name))
        yield used


def _has_default(cls: type, method: str) -> bool:
    return getattr(cls, method) is getattr(object, method)


class SetSearch:
    """Searches nodes for a set that is ordered by address. A large state is searched only at some steps."""

    def __init__(self) -> None:
        self.found_in = ""
        """The id of the first node that had such a set."""
        self._credit = Counter[str]()  # the number of values that may be visited, by node

    def after_step(self, handle: Any) -> None:
        """Search the node behind `handle`, if that is due."""
        node = getattr(handle, "node", None)
        if self.found_in or not isinstance(node, Node):
            return
        self._credit[node.id] += VALUES_PER_STEP
        if self._credit[node.id] <= 0:
            return

        with suppress(Exception):  # a learner's class may override ``__len__``, ``__iter__`` or ``__class__``
            self._search(node)

    def _search(self, node: Node) -> None:
        visited: set[int] = set()
        values = list(own_attributes(node).values())
        while values:
            self._credit[node.id] -= len(values)
            unvisited = {
                id(value): value for value in filter(gc.is_tracked, values) if id(value) not in visited
            }
            visited.update(unvisited)
            data = [value for value in unvisited.values() if _is_data(cast(Any, type(value)))]
            sets = (value for value in data if issubclass(type(value), set | frozenset) and len(value) > 1)
            if any(_is_hashed_by_address(member) for members in sets for member in members):
                self.found_in = node.id
                return
            values = gc.get_referents(*data)


@class_cache
def _is_data(cls: type) -> bool:
    """Whether to search inside objects of this class. Those of a library, such as a logger, lead anywhere."""
    is_container = issubclass(cls, (dict, FrozenDict, list, tuple, set, frozenset, deque, SimpleNamespace))
    return is_container or not (issubclass(cls, type | Node) or is_library(cls.__module__))


def _is_hashed_by_address(value: Any, depth: int = 0) -> bool:
    if type(value) in SCALARS:
        return bool(value != value)  # NaN
    if _is_shared_by_replays(value) or depth > DEPTH_MAX:
        return False
    if isinstance(value, MethodType) or _has_default(type(value), "__hash__"):
        return True
    parts = attributes_of(value).values() if is_frozen(value) else ()
    if isinstance(value, tuple | frozenset):
        parts = tuple(value)
    return any(_is_hashed_by_address(part, depth + 1) for part in parts)


def _is_shared_by_replays(value: Any) -> bool:
    """Whether `value` is a class, or a function that loading created. Its address is then constant."""
    if not isinstance(value, FunctionType):
        return isinstance(value, type)
    is_global = value.__globals__.get(value.__name__) is value  # perhaps a decorator's local wrapper
    return is_global or "<locals>" not in value.__code__.co_qualname
