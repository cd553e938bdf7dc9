"""Run a node's ``__display__`` method, which declares the fields that reports and the debugger show first.

The method makes its declarations on a ``Show`` object, and the result is a ``Display``. Looking at a node
must not change the run. *Given* code, which a lab provides, is trusted with the real node. A learner's own
method gets a proxy that hands out copies.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from functools import cached_property, lru_cache
from inspect import getattr_static
from traceback import format_exception_only
from types import FunctionType
from typing import Any

from labkit.nodes.given_code import is_given_code
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.node import Node, make_node, own_attributes
from labkit.nodes.plain import surely_plain
from labkit.state.declaration import Display, Show

_METHODS = (FunctionType, property, cached_property)


def display_of(node: Any) -> Display:
    """Run a node's ``__display__``. If it raises, keep what it has declared up to that point."""
    show = Show()
    try:
        target = node if _is_trusted(type(node).__display__) else _CopyingProxy(node)
        target.__display__(show)
    except (Exception, SystemExit) as error:  # for example, on_start did not finish
        return show.display(error=format_exception_only(error)[-1].strip())
    return show.display()


@lru_cache(maxsize=256)
def _is_trusted(hook: FunctionType) -> bool:
    return hook is Node.__display__ or is_given_code(hook.__code__)


class _CopyingProxy:
    """Takes a node's place in a learner's ``__display__``, which must not be able to change a run.

    Even reading a ``defaultdict`` changes it. So the node's methods run on copies of the attributes they use.
    """

    def __init__(self, node: Node) -> None:
        self.__node = node
        self.__copies: dict[int, Any] = {id(node): self}  # the memo of `deepcopy`

    def __getattribute__(self, name: str) -> Any:
        """Pass for an instance of the node's class, which ``super()`` requires."""
        return type(self.__node) if name == "__class__" else object.__getattribute__(self, name)

    def __getattr__(self, name: str) -> Any:
        member = getattr_static(type(self.__node), name, None)
        if isinstance(member, _METHODS) and name not in own_attributes(self.__node):
            return member.__get__(self)  # bound to this proxy, so that it sees only copies too

        value = getattr(self.__node, name)
        # A long log of immutable entries needs no deep copy, so put a shallow one in the memo.
        value_attributes = getattr(value, "__dict__", {})
        for part in (value, *value_attributes.values()):
            if type(part) in (list, tuple) and surely_plain(part):
                self.__copies.setdefault(id(part), part[:])
        return value if surely_plain((value,)) else deepcopy(value, self.__copies)


def display_from_values(
    role: type[Node],
    node_id: NodeId,
    nodes: tuple[NodeId, ...],
    values: Mapping[str, Any],
    classes: Mapping[str, type],
) -> Display:
    """Run ``__display__`` for a node of class `role`, of which only these attribute `values` are known.

    Its other attributes are None. That may make the method raise, so an error is not reported.
    """

    def look_up(_node: Node, name: str) -> Any:
        # The round trip rebuilds messages and Enum members from the `classes` that `role` compares them with.
        return decode(encode(values.get(name)), classes)

    stand_in = type(role.__name__, (role,), {"__getattr__": look_up})
    display = display_of(make_node(stand_in, node_id, nodes, system=nodes, storage=values, seed=""))
    return display._replace(error="")
