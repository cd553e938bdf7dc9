"""Send a node's snapshot (``labkit.state``) from the sandbox to the judge, as tagged plain data.

A container is a tuple whose first item names its type. The judge only displays a snapshot, so it replaces a
malformed or oversized one with an empty one.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import chain, islice
from typing import Any

from labkit.nodes.views import view
from labkit.state.declaration import FIELDS_MAX, NAME_MAX, Field, Show, Snapshot
from labkit.state.text import cut, printable, readable
from labkit.state.values import DEPTH_MAX, Extended, Instance, Text, contents, extended, fields_of

VALUES_MAX, TEXT_MAX = 100_000, 2_000
"""The maximum number of values in a snapshot, and the maximum length of a value that is sent as text."""
TOO_LARGE = ("text", "(too large to show)")


class _TooLarge(ValueError):
    """Raised when a snapshot has too many values, or too many levels."""


class _Budget:
    def __init__(self) -> None:
        self.left = VALUES_MAX

    def spend(self, depth: int) -> None:
        self.left -= 1
        if self.left < 0 or depth > DEPTH_MAX + 2:
            raise _TooLarge


def encoded(state: Snapshot) -> dict[str, Any]:
    """Return a snapshot as named values. The key "" holds the declaration, and the others attributes."""
    attributes, display = state
    private = tuple(sorted(getattr(attributes, "private", ())))
    values: dict[str, Any] = {}
    budget = _Budget()
    for name, value in attributes.items():
        left = budget.left
        try:
            values[name] = _encoded(value, budget, 0)
        except _TooLarge:
            values[name], budget.left = TOO_LARGE, left // 2  # the attempt took time, too
    return values | {"": (private, tuple(map(tuple, display.fields.values())), display.leads)}


def _encoded(value: Any, budget: _Budget, depth: int) -> Any:
    budget.spend(depth)

    def parts(items: Iterable[Any]) -> list[Any]:
        return [_encoded(item, budget, depth + 1) for item in items]

    if isinstance(value, Extended):
        return "extended", _encoded(contents(value), budget, depth), _encoded(value.attributes, budget, depth)
    if isinstance(value, Instance):
        names = (value.class_name, tuple(sorted(value.private)))
        return "object", *names, *parts(chain.from_iterable(value.items()))
    if isinstance(value, tuple) and (fields := fields_of(value)):
        return "object", type(value).__name__, (), *parts(chain.from_iterable(fields.items()))
    if isinstance(value, dict):
        return "dict", *parts(chain.from_iterable(value.items()))
    for kind in (list, tuple, set, frozenset):
        if isinstance(value, kind):
            return kind.__name__, *parts(value)
    plain = view(value)
    return plain if plain is value else ("text", readable(value, TEXT_MAX))


def decoded(values: Mapping[str, Any]) -> Snapshot:
    """Rebuild a snapshot from untrusted plain data. Return an empty one if the data is malformed."""
    budget, show = _Budget(), Show()
    try:
        private, fields, leads = values[""]
        for field in islice(fields, FIELDS_MAX):
            *parts, facts = Field(*field)
            show.add(Field._make([*parts, tuple(facts)]))
        show.leads(leads)
        attributes = {_name(name): _decoded(value, budget, 0) for name, value in values.items() if name}
        return Snapshot(Instance(attributes, "", frozenset(map(_name, private))), show.display())
    except (KeyError, TypeError, ValueError):
        return Snapshot()


def _decoded(raw: Any, budget: _Budget, depth: int) -> Any:
    budget.spend(depth)
    if type(raw) is not tuple:
        return raw

    def parts(items: Iterable[Any]) -> list[Any]:
        return [_decoded(item, budget, depth + 1) for item in items]

    match raw:
        case "text", str(text):
            return Text(printable(cut(text, TEXT_MAX)))
        case "object", class_name, tuple(private), *items:
            fields = zip(map(_name, items[::2]), parts(items[1::2]), strict=True)
            return Instance(fields, _name(class_name), frozenset(map(_name, private)))
        case "extended", ("list" | "dict" | "set", *_) as container, ("object", *_) as attributes:
            return extended(_decoded(container, budget, depth), _decoded(attributes, budget, depth))
        case "dict", *items:
            return dict(zip(map(_hashable, parts(items[::2])), parts(items[1::2]), strict=True))
        case "list" | "tuple" as kind, *items:
            return parts(items) if kind == "list" else tuple(parts(items))
        case "set" | "frozenset" as kind, *items:
            return (set if kind == "set" else frozenset)(map(_hashable, parts(items)))
    raise ValueError("a value has no valid tag")


def _hashable(value: Any) -> Any:
    """Replace an object that serves as a key, such as a named tuple, with its text."""
    if isinstance(value, tuple):
        return tuple(map(_hashable, value))
    return Text(readable(value, TEXT_MAX)) if isinstance(value, Instance) else value


def _name(raw: Any) -> str:
    if type(raw) is not str:
        raise TypeError("a name must be a string")
    return printable(cut(raw, NAME_MAX))
