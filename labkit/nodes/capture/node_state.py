"""Take snapshots of a node's state. Reports and the debugger compare them to show changes: ``term 1→2``.

Snapshots also reveal changes to a container that is defined in a node's class, and so is shared::

    class Server(Node):
        log = []

A node that appends to this list gets the extra attribute "Server.log" in its snapshots. To blame the right
node, this module remembers each container as it was in the latest snapshot of any node.
"""

import dis
from collections import deque
from collections.abc import Iterator, Mapping
from enum import Enum
from functools import lru_cache
from types import FunctionType, NoneType
from typing import Any

from labkit.nodes.capture.given_code import private_names
from labkit.nodes.capture.node_display import display_of
from labkit.nodes.history import Operation
from labkit.nodes.node import Node, Storage, own_attributes
from labkit.support.interpreter.class_caches import class_cache
from labkit.support.state.declaration import Snapshot
from labkit.support.state.text import readable
from labkit.support.state.values import MISSING, Instance, LastChange, Rules, is_unchanged, snapshot

RULES = Rules(
    opaque=(Node, Storage), immutable=(Operation,), private_names=private_names, member_text=readable
)
"""How ``snapshot`` treats the kit's own classes when it finds them among a node's attributes."""

_MUTABLE = (list, dict, set, deque)
_IMMUTABLE = (NoneType, int, float, str, bytes, tuple, frozenset, Enum)


def snapshot_of(handle: Any, previous: Snapshot | None = None) -> Snapshot:
    """Return the state of the node behind `handle`. It shares its unchanged parts with `previous`."""
    previous = previous or Snapshot()
    node = getattr(handle, "node", None)
    if isinstance(node, Node):
        current = _local_snapshot(node, previous)
    else:
        current = _remote_snapshot(handle, previous)

    if current.display == previous.display:
        return current._replace(display=previous.display)
    return current


def _local_snapshot(node: Node, previous: Snapshot) -> Snapshot:
    cls: type = type(node)
    attributes = {str(name): value for name, value in own_attributes(node).items()}
    attributes = _class_defaults(cls) | attributes
    # Add this node's changes to a list or dict that its class defines, under a name such as "Server.log".
    attributes |= track_class_containers(cls, previous.attributes, RULES)
    live = Instance(attributes, class_name=cls.__name__, private=RULES.private_names(cls))
    copied = snapshot(live, previous.attributes, RULES)
    return Snapshot(copied, display_of(node))


@class_cache
def _class_defaults(cls: type) -> dict[str, Any]:
    """Return the class attributes, such as ``value = None``, that a method assigns. Others are constants."""
    members: dict[str, Any] = {}
    for owner in reversed(cls.__mro__):
        if owner not in Node.__mro__:
            members |= vars(owner)
    defaults = {name: value for name, value in members.items() if isinstance(value, _IMMUTABLE)}
    defaults = {name: value for name, value in defaults.items() if not name.startswith("__")}
    codes = [member.__code__ for member in members.values() if isinstance(member, FunctionType)]
    steps = (step for code in codes if defaults.keys() & code.co_names for step in dis.get_instructions(code))
    assigned = {step.argval for step in steps if step.opname == "STORE_ATTR"}
    return {name: value for name, value in defaults.items() if name in assigned}


def _remote_snapshot(handle: Any, previous: Snapshot) -> Snapshot:
    """Ask a node in another process for its state. Some handles offer only attributes, without a display."""
    received: Snapshot = handle.snapshot() if hasattr(handle, "snapshot") else Snapshot(handle.attributes())
    return received._replace(attributes=snapshot(received.attributes, previous.attributes))


def track_class_containers(cls: type, previous: Mapping[str, Any], rules: Rules) -> dict[str, LastChange]:
    """Update the snapshots of a node's class-level containers, and return the node's latest change to each.

    `previous` has the attributes in this node's last snapshot. `rules` says how to copy a value.
    """
    changes = {name: last for name, last in previous.items() if isinstance(last, LastChange)}
    is_first_snapshot = not getattr(previous, "class_name", "")  # only an empty `Snapshot()` has none
    for owner, name, value in _class_containers(cls):
        latest = _latest_snapshots(owner)
        before = latest.get(name, MISSING)
        after = snapshot(value, before, rules)
        latest[name] = after

        if is_first_snapshot:  # a difference may stem from an earlier run
            continue
        if before is not MISSING and not is_unchanged(after, before):
            change_count = changes[name].number + 1 if name in changes else 1
            changes[name] = LastChange(change_count, before, after)
    return changes


def _class_containers(cls: type) -> Iterator[tuple[type, str, Any]]:
    """Yield (class, qualified name, value) for the mutable containers of a node's class and its bases."""
    for owner in cls.__mro__:
        if owner in Node.__mro__:
            continue
        for name, value in vars(owner).items():
            if isinstance(value, _MUTABLE) and not name.startswith("__"):
                yield owner, f"{owner.__name__}.{name}", value


@lru_cache(maxsize=64)
def _latest_snapshots(_owner: type) -> dict[str, Any]:
    """Return the latest snapshots of a class's containers. The cache keeps one mutable dict per class."""
    return {}
