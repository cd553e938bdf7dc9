"""Take the snapshot of a node that reports and the debugger display (see ``labkit.state``).

A snapshot holds a copy of the node's attributes, and its *display*: the fields that the node's
``__display__`` method declares to be the most important. *Given* code is the code that a lab provides. Unlike
a learner's code, it is trusted not to change a node while displaying it.
"""

from __future__ import annotations

import io
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import redirect_stdout, suppress
from copy import deepcopy
from functools import cached_property, lru_cache
from inspect import getattr_static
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
        current = Snapshot(snapshot(live, previous.attributes, RULES), display_of(node))
    else:  # a node in another process
        current = handle.snapshot() if hasattr(handle, "snapshot") else Snapshot(handle.attributes())
        current = current._replace(attributes=snapshot(current.attributes, previous.attributes))

    if current.display == previous.display:
        return current._replace(display=previous.display)
    return current


def _class_changes(cls: type, previous: Mapping[str, Any]) -> dict[str, LastChange]:
    """Return a node's latest change to each container of its class, under a name such as "Server.log".

    All nodes share these, so each is compared with the latest snapshot of any node. A node's first snapshot
    reports no change, which may stem from an earlier run. A constant never changes, and so never appears.
    """
    changes = {name: last for name, last in previous.items() if isinstance(last, LastChange)}
    is_first_snapshot = not getattr(previous, "class_name", "")
    for owner, name, value in _class_containers(cls):
        seen = _last_seen(owner)
        before = seen.get(name, MISSING)
        seen[name] = snapshot(value, before, RULES)
        if not (is_first_snapshot or before is MISSING or is_unchanged(seen[name], before)):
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
    show = Show()
    try:
        target = node if _is_trusted(type(node).__display__) else _StandIn(node)
        target.__display__(show)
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
        self.__copies: dict[int, Any] = {id(node): self}  # the memo of `deepcopy`

    def __getattribute__(self, name: str) -> Any:
        """Pass for an instance of the node's class, which ``super()`` requires."""
        return type(self.__node) if name == "__class__" else object.__getattribute__(self, name)

    def __getattr__(self, name: str) -> Any:
        member = getattr_static(type(self.__node), name, None)
        if isinstance(member, _METHODS) and name not in own_attributes(self.__node):
            return member.__get__(self)
        value = getattr(self.__node, name)
        # A long log of immutable entries needs no deep copy, so put a shallow one in the memo.
        value_attributes = getattr(value, "__dict__", {})
        for part in (value, *value_attributes.values()):
            if type(part) in (list, tuple) and surely_plain(part):
                self.__copies.setdefault(id(part), part[:])
        return value if surely_plain((value,)) else deepcopy(value, self.__copies)


def observed_snapshot(
    source: Any, id: NodeId, observed: Mapping[str, Any], storage: Mapping[str, Any]
) -> Snapshot:
    """Return the state of a node in a cluster or a recording, from its `observed` values and `storage`.

    An observation holds a dict as a tuple of pairs. Those that the node declares become dicts again.
    """
    display = Display()
    attributes = dict(observed)
    with suppress(Exception):  # the source may have no program, or one that no longer loads
        program = _program_of(source)
        class_name = dict(source.system.members)[id]
        role = program.role(class_name)
        display = _display_from(role, id, source.system.node_ids, {**storage, **observed}, program.classes)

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


def _display_from(
    role: type[Node],
    node_id: NodeId,
    nodes: tuple[NodeId, ...],
    values: Mapping[str, Any],
    classes: Mapping[str, type],
) -> Display:
    """Run ``__display__`` on a stand-in that has these `values`. Its other attributes are None."""

    def look_up(_node: Node, name: str) -> Any:
        return decode(encode(values.get(name)), classes)  # an Enum member must be the one that `role` knows

    stand_in = type(role.__name__, (role,), {"__getattr__": look_up})
    display = display_of(make_node(stand_in, node_id, nodes, system=nodes, storage=values, seed=""))
    return display._replace(error="")


@lru_cache(maxsize=256)
def private_names(cls: type) -> frozenset[str]:
    """Return the attribute names with a leading underscore that the given methods of `cls` use.

    A learner's own ``self._count`` is not among them, even in a subclass of a given class. Nor is a field
    that the class shows in its ``repr``, such as the contents of a store.
    """
    used_by_given: set[str] = set()
    shown_in_repr: set[str] = set()
    for code in _method_codes(cls.__mro__):
        if _is_given(code):
            used_by_given.update(name for name in code.co_names if name[0] == "_")
        if code.co_name == "__repr__":
            shown_in_repr.update(code.co_names)
    return frozenset(used_by_given - shown_in_repr)


def is_given_class(cls: type[Node]) -> bool:
    """Whether a lab provides all methods of a node's class, beyond those of the kit."""
    bases = [base for base in cls.__mro__ if not base.__module__.startswith("labkit.")]
    return all(_is_given(code) for code in _method_codes(bases))


def _method_codes(classes: Iterable[type]) -> Iterator[CodeType]:
    """Yield the code object of each ordinary method that these classes define."""
    for cls in classes:
        for member in vars(cls).values():
            if isinstance(member, FunctionType):
                yield member.__code__


def _is_given(code: CodeType) -> bool:
    path = label_of(code.co_filename).replace("\\", "/")
    file_name = path.rpartition("/")[2]
    module_name = file_name.partition(".py")[0]
    return is_given(module_name)


RULES = Rules(
    opaque=(Node, Storage), immutable=(Operation,), private_names=private_names, member_text=readable
)
"""How ``snapshot`` treats the kit's own classes when it finds them among a node's attributes."""
