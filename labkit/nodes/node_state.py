"""Take the snapshot of a node that reports and the debugger display (see ``labkit.state``)."""

from __future__ import annotations

import io
from collections.abc import Mapping
from contextlib import redirect_stdout, suppress
from functools import lru_cache
from types import CodeType, FunctionType
from typing import Any

from labkit.nodes.handle import is_given
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.node import Node, Storage, make_node, own_attributes
from labkit.nodes.program import LocalProgram
from labkit.nodes.source_files import label_of
from labkit.state.declaration import Display, Snapshot, display_of
from labkit.state.values import Instance, Rules, snapshot


def snapshot_of(handle: Any, previous: Snapshot | None = None) -> Snapshot:
    """Return the state of the node behind `handle`. It shares its unchanged parts with `previous`."""
    previous = previous or Snapshot()
    node = getattr(handle, "node", None)
    if isinstance(node, Node):
        attributes = {str(name): value for name, value in own_attributes(node).items()}
        live = Instance(attributes, type(node).__name__, private_names(type(node)))
        found = Snapshot(snapshot(live, previous.attributes, RULES), display_of(node))
    else:  # a node in another process
        found = handle.snapshot() if hasattr(handle, "snapshot") else Snapshot(handle.attributes())
        found = found._replace(attributes=snapshot(found.attributes, previous.attributes))
    return found._replace(display=previous.display) if found.display == previous.display else found


def observed_snapshot(
    source: Any, id: NodeId, observed: Mapping[str, Any], storage: Mapping[str, Any]
) -> Snapshot:
    """Return the state of a node in a cluster or a recording, from its `observed` values and `storage`.

    An observation holds a dict as a tuple of pairs. Those that the node declares become dicts again.
    """
    display, attributes = Display(), dict(observed)
    with suppress(Exception):  # the source may have no program, or one that no longer loads
        program = getattr(source, "program", None) or _loaded(
            getattr(source, "bundle", None) or source.recording().bundle
        )
        role = program.role(dict(source.system.members)[id])
        display = _display_from(role, id, source.system.node_ids, {**storage, **observed}, program.classes)
    for field in display.fields.values():
        if field.is_dict and field.name in attributes:
            with suppress(TypeError, ValueError):
                attributes[field.name] = dict(attributes[field.name])
    return Snapshot(attributes, display)


@lru_cache(maxsize=4)
def _loaded(bundle: Any) -> LocalProgram:
    with redirect_stdout(io.StringIO()):
        return LocalProgram(bundle.load().namespace)


def _display_from(
    role: type[Node],
    id: NodeId,
    nodes: tuple[NodeId, ...],
    values: Mapping[str, Any],
    classes: Mapping[str, type],
) -> Display:
    """Run ``__display__`` on a stand-in that has these `values`. Its other attributes are None."""

    def look_up(_node: Node, name: str) -> Any:
        return decode(encode(values.get(name)), classes)  # an Enum member must be the one that `role` knows

    stand_in = type(role.__name__, (role,), {"__getattr__": look_up})
    display = display_of(make_node(stand_in, id, nodes, system=nodes, storage=values, seed=""))
    return display._replace(error="")


def private_names(cls: type) -> frozenset[str]:
    """Return the attribute names with a leading underscore that the given methods of `cls` use.

    A learner's own ``self._count`` is not among them, even in a subclass of a given class. Nor is a field
    that the class shows in its ``repr``, such as the contents of a store.
    """
    return _private_names(cls)


@lru_cache(maxsize=256)
def _private_names(cls: type) -> frozenset[str]:
    members = (member for base in cls.__mro__ for member in vars(base).values())
    codes = [member.__code__ for member in members if isinstance(member, FunctionType)]
    used = {name for code in codes if _is_given(code) for name in code.co_names if name[0] == "_"}
    return frozenset(used.difference(*(code.co_names for code in codes if code.co_name == "__repr__")))


def _is_given(code: CodeType) -> bool:
    return is_given(label_of(code.co_filename).replace("\\", "/").rpartition("/")[2].partition(".py")[0])


RULES = Rules(opaque=(Node, Storage), immutable=(Operation,), private_names=private_names)
