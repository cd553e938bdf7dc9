"""Runs one handler of a Chord node whose state is plain data. You do not need to read this file.

The model checker uses it to return to earlier states, and the lookup checks use it to consult a
thousand nodes without keeping them all running. `NoRepairNode` is for the checks too.
"""

from __future__ import annotations

from typing import Any

from given import LookupNode
from given_b_stabilization import ChordNode

from labkit import Node, NodeId
from labkit.testing import LocalHandle, plain


class NoRepairNode(ChordNode):
    """Ignores timeouts, so that exercises 14.4 and 14.5 can be checked without exercise 14.6."""

    def on_timeout(self, peer: NodeId, purpose: str) -> None:
        pass


def to_plain(value: Any) -> Any:
    """Convert attributes to hashable plain data, tagging each container with its type."""
    match value:
        case dict():
            return "dict", tuple(to_plain(pair) for pair in value.items())
        case list() | tuple():
            return "list" if isinstance(value, list) else "tuple", tuple(map(to_plain, value))
        case set() | frozenset():
            return "set" if isinstance(value, set) else "frozenset", frozenset(map(to_plain, value))
    return plain(value, "an attribute of a model-checked node")


def from_plain(value: Any) -> Any:
    """The inverse of `to_plain`."""
    if not isinstance(value, tuple):
        return value
    containers: dict[str, Any] = {kind.__name__: kind for kind in (dict, list, tuple, set, frozenset)}
    return containers[value[0]](map(from_plain, value[1]))


def step_node(
    role: str | type[Node],
    node: NodeId,
    system: tuple[NodeId, ...],
    storage: tuple[tuple[str, Any], ...],
    state: Any,
    event: tuple[Any, ...],
) -> tuple[Any, tuple[Any, ...]]:
    """Give a node one event, and return its new state and the handler's effects.

    If `state` is None, the node boots from `storage` first. `event` is ("deliver", source, message),
    ("timer", name), or () for no event.
    """
    roles: dict[str, type[Node]] = {"LookupNode": LookupNode, "ChordNode": ChordNode}
    handle = LocalHandle(roles[role] if isinstance(role, str) else role, node, (), system, "step")
    effects = []
    if state is None:
        effects += handle.start(dict(storage), 1, 0)
    else:
        vars(handle.place(dict(storage), 1)).update(from_plain(state))
    match event:
        case ("deliver", source, message):
            effects += handle.deliver(source, message, 0)
        case ("timer", name):
            effects += handle.fire(name, 0)
    return to_plain(dict(sorted(vars(handle.node).items()))), tuple(effects)
