"""Take snapshots of a node's state. Reports and the debugger compare them to show changes: ``term 1→2``.

A ``Snapshot`` holds a copy of the node's attributes, and its *display*: the fields that the node's
``__display__`` method declares to be the most important. There are two entry points:

- ``snapshot_of`` is for a simulated node. It takes the node's *handle*, through which a runtime calls it.
- ``observed_snapshot`` is for a node of a real cluster, which reports the result of its ``observe`` method.
"""

from __future__ import annotations

import io
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import redirect_stdout, suppress
from functools import lru_cache
from typing import Any

from labkit.nodes.given_code import is_given_class as is_given_class
from labkit.nodes.given_code import private_names as private_names
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node, Storage, own_attributes
from labkit.nodes.node_display import display_from_values
from labkit.nodes.node_display import display_of as display_of
from labkit.nodes.program import LocalProgram
from labkit.state.declaration import Display, Snapshot
from labkit.state.text import readable
from labkit.state.values import MISSING, Instance, LastChange, Rules, is_unchanged, snapshot

_MUTABLE = (list, dict, set, deque)


def snapshot_of(handle: Any, previous: Snapshot | None = None) -> Snapshot:
    """Return the state of the node behind `handle`. It shares its unchanged parts with `previous`."""
    previous = previous or Snapshot()
    node = getattr(handle, "node", None)
    if isinstance(node, Node):
        attributes = {str(name): value for name, value in own_attributes(node).items()}
        attributes |= _track_class_containers(type(node), previous.attributes)
        live = Instance(attributes, class_name=type(node).__name__, private=RULES.private_names(type(node)))
        current = Snapshot(snapshot(live, previous.attributes, RULES), display_of(node))
    else:  # a node in another process
        current = handle.snapshot() if hasattr(handle, "snapshot") else Snapshot(handle.attributes())
        current = current._replace(attributes=snapshot(current.attributes, previous.attributes))

    if current.display == previous.display:
        return current._replace(display=previous.display)
    return current


def _track_class_containers(cls: type, previous: Mapping[str, Any]) -> dict[str, LastChange]:
    """Update the snapshots of a node's class-level containers, and return the node's latest change to each.

    A learner who writes ``log = []`` in the body of ``class Server`` shares that list among all nodes. To
    reveal this, a node that changes it gets the extra attribute "Server.log" in its snapshot. The change is
    relative to the latest snapshot of any node. `previous` has the attributes in this node's last snapshot.
    """
    changes = {name: last for name, last in previous.items() if isinstance(last, LastChange)}
    is_first_snapshot = not getattr(previous, "class_name", "")  # only an empty `Snapshot()` has none
    for owner, name, value in _class_containers(cls):
        latest = _latest_snapshots(owner)
        before = latest.get(name, MISSING)
        after = snapshot(value, before, RULES)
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


def observed_snapshot(
    source: Any, id: NodeId, observed: Mapping[str, Any], storage: Mapping[str, Any]
) -> Snapshot:
    """Return the state of node `id` in `source`, a cluster or its recording, from `observed` and `storage`.

    In `observed`, a dict has become a tuple of pairs. Those that the display declares become dicts again.
    """
    display = Display()
    attributes = dict(observed)
    with suppress(Exception):  # the source may have no program, or one that no longer loads
        program = _program_of(source)
        class_name = dict(source.system.members)[id]
        role = program.role(class_name)
        display = display_from_values(
            role, id, source.system.node_ids, {**storage, **observed}, program.classes
        )

    for field in display.fields.values():
        if field.is_dict and field.name in attributes:
            with suppress(TypeError, ValueError):
                attributes[field.name] = dict(attributes[field.name])
    return Snapshot(attributes, display)


def _program_of(source: Any) -> LocalProgram:
    """Return the program of a cluster or a recording. If it has only the source text (a bundle), load it."""
    program: LocalProgram | None = getattr(source, "program", None)
    if program:
        return program
    bundle = getattr(source, "bundle", None) or source.recording().bundle
    return _loaded(bundle)


@lru_cache(maxsize=4)
def _loaded(bundle: Any) -> LocalProgram:
    with redirect_stdout(io.StringIO()):
        return LocalProgram(bundle.load().namespace)


RULES = Rules(
    opaque=(Node, Storage), immutable=(Operation,), private_names=private_names, member_text=readable
)
"""How ``snapshot`` treats the kit's own classes when it finds them among a node's attributes."""
