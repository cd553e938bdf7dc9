"""Take the snapshot of a node that reports and the debugger display (see ``labkit.state``)."""

from __future__ import annotations

import io
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import redirect_stdout, suppress
from copy import deepcopy
from functools import cached_property, lru_cache
from inspect import getattr_static
from itertools import chain
from traceback import format_exception_only
from types import CodeType, FunctionType
from typing import Any

from labkit.nodes.handle import is_given
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.node import Node, Storage, make_node, own_attributes
from labkit.nodes.plain import surely_plain
from labkit.nodes.program import LocalProgram
from labkit.nodes.source_files import label_of
from labkit.state.declaration import Display, Show, Snapshot
from labkit.state.text import readable
from labkit.state.values import MISSING, Instance, LastChange, Rules, is_unchanged, snapshot

_METHODS = (FunctionType, property, cached_property)
_MUTABLE = (list, dict, set, deque)


def snapshot_of(handle: Any, previous: Snapshot | None = None) -> Snapshot:
    """Return the state of the node behind `handle`. It shares its unchanged parts with `previous`."""
    previous = previous or Snapshot()
    node = getattr(handle, "node", None)
    if isinstance(node, Node):
        attributes = {str(name): value for name, value in own_attributes(node).items()}
        attributes |= _class_changes(type(node), previous.attributes)
        live = Instance(attributes, type(node).__name__, RULES.private_names(type(node)))
        found = Snapshot(snapshot(live, previous.attributes, RULES), display_of(node))
    else:  # a node in another process
        found = handle.snapshot() if hasattr(handle, "snapshot") else Snapshot(handle.attributes())
        found = found._replace(attributes=snapshot(found.attributes, previous.attributes))
    return found._replace(display=previous.display) if found.display == previous.display else found


def _class_changes(cls: type, previous: Mapping[str, Any]) -> dict[str, LastChange]:
    """Return a node's latest change to each container of its class, under a name such as "Server.log".

    All nodes share these, so each is compared with the latest snapshot of any node. A node's first snapshot
    reports no change, which may stem from an earlier run. A constant never changes, and so never appears.
    """
    changes = {name: last for name, last in previous.items() if isinstance(last, LastChange)}
    is_first = not getattr(previous, "class_name", "")
    for owner, name, value in _class_containers(cls):
        seen = _last_seen(owner)
        before = seen.get(name, MISSING)
        seen[name] = snapshot(value, before, RULES)
        if not (is_first or before is MISSING or is_unchanged(seen[name], before)):
            number = changes[name].number + 1 if name in changes else 1
            changes[name] = LastChange(number, before, seen[name])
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
def _last_seen(_owner: type) -> dict[str, Any]:
    """Return the dict that holds the latest snapshots of a class's containers."""
    return {}


def display_of(node: Any) -> Display:
    """Run a node's ``__display__``. If it raises, keep what it has declared up to that point."""
    show, kind = Show(), type(node)
    try:
        (node if _is_trusted(kind.__display__) else _StandIn(node)).__display__(show)
    except (Exception, SystemExit) as error:  # for example, on_start did not finish
        return show.display(format_exception_only(error)[-1].strip())
    return show.display()


@lru_cache(maxsize=256)
def _is_trusted(hook: FunctionType) -> bool:
    return hook is Node.__display__ or _is_given(hook.__code__)


class _StandIn:
    """Takes a node's place in a learner's ``__display__``, which must not be able to change a run.

    Even reading a ``defaultdict`` changes it. So the node's methods run on copies of the attributes they use.
    """

    def __init__(self, node: Node) -> None:
        self.__node = node
        self.__copies: dict[int, Any] = {id(node): self}

    def __getattribute__(self, name: str) -> Any:
        """Pass for an instance of the node's class, which ``super()`` requires."""
        return type(self.__node) if name == "__class__" else object.__getattribute__(self, name)

    def __getattr__(self, name: str) -> Any:
        member = getattr_static(type(self.__node), name, None)
        if isinstance(member, _METHODS) and name not in own_attributes(self.__node):
            return member.__get__(self)
        value = getattr(self.__node, name)
        for part in (value, *getattr(value, "__dict__", {}).values()):  # a long log needs no deep copy
            if type(part) in (list, tuple) and surely_plain(part):
                self.__copies.setdefault(id(part), part[:])
        return value if surely_plain((value,)) else deepcopy(value, self.__copies)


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


@lru_cache(maxsize=256)
def private_names(cls: type) -> frozenset[str]:
    """Return the attribute names with a leading underscore that the given methods of `cls` use.

    A learner's own ``self._count`` is not among them, even in a subclass of a given class. Nor is a field
    that the class shows in its ``repr``, such as the contents of a store.
    """
    members = (member for base in cls.__mro__ for member in vars(base).values())
    codes = [member.__code__ for member in members if isinstance(member, FunctionType)]
    used = {name for code in codes if _is_given(code) for name in code.co_names if name[0] == "_"}
    return frozenset(used.difference(*(code.co_names for code in codes if code.co_name == "__repr__")))


def is_given_class(cls: type[Node]) -> bool:
    """Whether a lab provides all methods of a node's class, beyond those of the kit."""
    bases = [base for base in cls.__mro__ if not base.__module__.startswith("labkit.")]
    members = chain.from_iterable(vars(base).values() for base in bases)
    return all(_is_given(member.__code__) for member in members if isinstance(member, FunctionType))


def _is_given(code: CodeType) -> bool:
    return is_given(label_of(code.co_filename).replace("\\", "/").rpartition("/")[2].partition(".py")[0])


RULES = Rules(
    opaque=(Node, Storage), immutable=(Operation,), private_names=private_names, member_text=readable
)
