"""What a snapshot of a node (``Handle.attributes``) omits, but a report needs in order to display it.

A snapshot holds a dict as a tuple of pairs, and does not say who defined a field. Checks measure and compare
snapshots, so their form is fixed. A report asks the node for its *layout* instead, and only after a failure.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from itertools import islice
from types import CodeType, FunctionType
from typing import Any

from labkit.nodes.handle import is_given
from labkit.nodes.node import Node, Storage
from labkit.nodes.plain import is_message
from labkit.nodes.reprs import Record, Source, as_source, parse
from labkit.nodes.source_files import label_of

DEPTH_MAX, SAMPLE, PATHS_MAX = 6, 4, 500
"""A layout covers this many levels, this many items at the end of a container, and this many paths."""
LENGTH_MAX = 200
"""The maximum length of a path."""


@dataclass(frozen=True)
class StateLayout:
    """The paths of a node's dicts, and of the private fields that a lab's given code assigns.

    In a path, such as ``.progress[].acked``, the brackets stand for any key or index.
    """

    dicts: frozenset[str] = frozenset()
    private: frozenset[str] = frozenset()

    def __or__(self, other: StateLayout) -> StateLayout:
        return StateLayout(self.dicts | other.dicts, self.private | other.private)

    def displayed(self, state: Mapping[str, Any]) -> dict[str, Any]:
        """Return a snapshot with real dicts, and without the private fields.

        >>> layout = StateLayout(dicts=frozenset({".votes"}), private=frozenset({"._id"}))
        >>> layout.displayed({"votes": (("n1", 2),), "_id": 7})
        {'votes': {'n1': 2}}
        """
        return {
            name: self._restored(value, f".{name}")
            for name, value in state.items()
            if f".{name}" not in self.private
        }

    def _restored(self, value: Any, path: str) -> Any:
        below = (f"{path}.", f"{path}[")
        if path not in self.dicts and not any(one.startswith(below) for one in self.dicts | self.private):
            return as_source(value)
        opened = _opened(value)
        if isinstance(opened, Record):
            parts = ((key, part) for key, part in opened.parts.items() if path + key not in self.private)
            return Record(opened.name, {key: self._restored(part, path + key) for key, part in parts})
        if type(opened) is tuple and path in self.dicts:
            pairs = list(map(_opened, opened))
            if all(type(pair) is tuple and len(pair) == 2 for pair in pairs):
                opened = dict(pairs) if len(dict(pairs)) == len(pairs) else opened
        if isinstance(opened, dict):
            return {key: self._restored(item, f"{path}[]") for key, item in opened.items()}
        return tuple(self._restored(item, f"{path}[]") for item in opened) if type(opened) is tuple else value


def _opened(value: Any) -> Any:
    value = as_source(value)
    return parse(value) if isinstance(value, Source) else value


def layout_of(handle: Any) -> StateLayout:
    """Return the layout of the node behind a handle. It is empty if the handle cannot tell."""
    node = getattr(handle, "node", None)
    found = paths_of(node) if isinstance(node, Node) else getattr(handle, "layout", dict)()
    lists = (found.get(kind) for kind in ("dicts", "private"))  # these may come from a sandboxed process
    valid = (paths[:PATHS_MAX] if type(paths) is tuple else () for paths in lists)
    return StateLayout(*(frozenset(filter(_is_path, paths)) for paths in valid))


def _is_path(path: Any) -> bool:
    return type(path) is str and len(path) <= LENGTH_MAX


def paths_of(node: Node) -> dict[str, tuple[str, ...]]:
    """Return a node's layout as plain data."""
    found: dict[str, set[str]] = {"dicts": set(), "private": set()}
    with suppress(Exception):  # a learner's container may raise, which must not change a verdict
        for kind, path in _walk_fields(node, "", (id(node),)):
            found[kind].add(path)
    return {kind: tuple(sorted(paths)[:PATHS_MAX]) for kind, paths in found.items()}


def _walk(value: Any, path: str, parents: tuple[int, ...]) -> Iterator[tuple[str, str]]:
    is_opaque = is_message(value) or callable(value) or isinstance(value, Node | Storage | Enum)
    if is_opaque or id(value) in parents or len(parents) > DEPTH_MAX:
        return
    parents = (*parents, id(value))
    if isinstance(value, dict):
        yield "dicts", path
    if isinstance(value, dict | list | tuple):
        for item in islice(reversed(value.values() if isinstance(value, dict) else value), SAMPLE):
            yield from _walk(item, f"{path}[]", parents)
    else:
        yield from _walk_fields(value, path, parents)


def _walk_fields(value: Any, path: str, parents: tuple[int, ...]) -> Iterator[tuple[str, str]]:
    kind: type = type(value)
    slots = (name for base in kind.__mro__ for name in vars(base).get("__slots__", ()))
    for name in [*getattr(value, "__dict__", ()), *(() if isinstance(value, Node) else slots)]:
        if name in private_names(kind):
            yield "private", f"{path}.{name}"
        elif not name.startswith("__"):
            yield from _walk(getattr(value, name, None), f"{path}.{name}", parents)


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
