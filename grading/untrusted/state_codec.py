"""Encode a snapshot of a student's node, so that it can leave the sandbox and appear in a failure report.

Only plain data can be sent, so ``{"n1": [7]}`` travels as ``("dict", "n1", ("list", 7))``. No grade depends
on a snapshot, so the receiver replaces a malformed or oversized one with an empty one.

Scalars and messages are sent as they are. Other values become tuples that start with a tag::

    ("list", item, ...)                  and likewise "tuple", "set" and "frozenset"
    ("dict", key, value, ...)
    ("object", class name, private names, name, value, ...)
    ("extended", container, object)      a list, dict or set that also has attributes
    ("text", text)                       a value that can only be shown as text
"""

from collections.abc import Iterable, Mapping
from itertools import chain, islice
from typing import Any

from labkit.nodes.inspection.views import view
from labkit.support.state.declaration import FIELDS_MAX, NAME_MAX, Field, Show, Snapshot
from labkit.support.state.text import cut, printable, readable
from labkit.support.state.values import DEPTH_MAX, Extended, Instance, Text, contents, extended, fields_of

VALUES_MAX = 100_000
"""The maximum number of values in a snapshot."""
TEXT_MAX = 2_000
"""The maximum length of a value that is sent as text."""
_NESTING_MAX = DEPTH_MAX + 2
"""A snapshot already has placeholders for the values below ``DEPTH_MAX``. The margin leaves room for them."""
_DECLARATION_KEY = ""
TOO_LARGE = ("text", "(too large to show)")


class _TooLarge(ValueError):
    """Raised when a snapshot has too many values, or too many levels."""


class _Budget:
    """Counts the values that may still be encoded or decoded."""

    def __init__(self) -> None:
        self.remaining = VALUES_MAX

    def spend(self, depth: int) -> None:
        """Count one value at this nesting depth. Raises _TooLarge."""
        self.remaining -= 1
        if self.remaining < 0 or depth > _NESTING_MAX:
            raise _TooLarge


def encoded(state: Snapshot) -> dict[str, Any]:
    """Return a snapshot as named values. The declaration goes under ``_DECLARATION_KEY``."""
    attributes, declaration = state
    private = tuple(sorted(getattr(attributes, "private", ())))
    values: dict[str, Any] = {}
    budget = _Budget()
    for name, value in attributes.items():
        remaining_before = budget.remaining
        try:
            values[name] = _encoded(value, budget, depth=0)
        except _TooLarge:
            values[name] = TOO_LARGE
            # Leave some budget for the other attributes, but only half, to bound the total work.
            budget.remaining = remaining_before // 2

    fields = tuple(tuple(field) for field in declaration.fields.values())
    is_leader = declaration.leads
    values[_DECLARATION_KEY] = (private, fields, is_leader)
    return values


def _encoded(value: Any, budget: _Budget, depth: int) -> Any:
    budget.spend(depth)

    def encode_all(items: Iterable[Any]) -> list[Any]:
        return [_encoded(item, budget, depth + 1) for item in items]

    if isinstance(value, Extended):
        return "extended", _encoded(contents(value), budget, depth), _encoded(value.attributes, budget, depth)
    if isinstance(value, Instance):
        private = tuple(sorted(value.private))
        return "object", value.class_name, private, *encode_all(chain.from_iterable(value.items()))
    if isinstance(value, tuple) and (fields := fields_of(value)):  # a named tuple
        return "object", type(value).__name__, (), *encode_all(chain.from_iterable(fields.items()))
    if isinstance(value, dict):
        return "dict", *encode_all(chain.from_iterable(value.items()))
    for kind in (list, tuple, set, frozenset):
        if isinstance(value, kind):
            return kind.__name__, *encode_all(value)
    is_plain_data = view(value) is value  # ``view`` converts anything else
    return value if is_plain_data else ("text", readable(value, TEXT_MAX))


def decoded(values: Mapping[str, Any]) -> Snapshot:
    """Rebuild a snapshot from untrusted plain data. Return an empty one if the data is malformed."""
    budget = _Budget()
    declaration_builder = Show()
    try:
        private, fields, is_leader = values[_DECLARATION_KEY]
        for raw_field in islice(fields, FIELDS_MAX):
            field = Field(*raw_field)
            declaration_builder.add(field._replace(facts=tuple(field.facts)))
        declaration_builder.leads(is_leader)

        attributes = {
            _name(name): _decoded(value, budget, depth=0)
            for name, value in values.items()
            if name != _DECLARATION_KEY
        }
        private_names = frozenset(map(_name, private))
        return Snapshot(Instance(attributes, private=private_names), declaration_builder.display())
    except KeyError, TypeError, ValueError:
        return Snapshot()


def _decoded(raw: Any, budget: _Budget, depth: int) -> Any:
    budget.spend(depth)
    if type(raw) is not tuple:
        return raw

    def decode_all(items: Iterable[Any]) -> list[Any]:
        return [_decoded(item, budget, depth + 1) for item in items]

    match raw:
        case "text", str(text):
            return Text(printable(cut(text, TEXT_MAX)))
        case "object", class_name, tuple(private), *items:
            fields = zip(map(_name, items[::2]), decode_all(items[1::2]), strict=True)
            return Instance(fields, _name(class_name), frozenset(map(_name, private)))
        case "extended", ("list" | "dict" | "set", *_) as container, ("object", *_) as attributes:
            return extended(_decoded(container, budget, depth), _decoded(attributes, budget, depth))
        case "dict", *items:
            keys = map(_hashable, decode_all(items[::2]))
            return dict(zip(keys, decode_all(items[1::2]), strict=True))
        case "list", *items:
            return decode_all(items)
        case "tuple", *items:
            return tuple(decode_all(items))
        case "set", *items:
            return set(map(_hashable, decode_all(items)))
        case "frozenset", *items:
            return frozenset(map(_hashable, decode_all(items)))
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
