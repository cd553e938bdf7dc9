"""Format values, counts and differences for failure messages."""

from collections.abc import Collection, Iterable
from enum import Enum
from typing import Any

from labkit.support.interpreter.frozen_dict import FrozenDict

_ALWAYS_REPR = frozenset({type(None), bool, str, bytes})


def words(value: Any) -> str:
    """Format a value deterministically. ``repr`` would order a set's items by the process's hash seed."""
    kind = type(value)
    if kind is int or kind in _ALWAYS_REPR:
        return repr(value)
    if kind is not tuple and isinstance(value, Enum):
        if isinstance(value._value_, str):
            return value._value_
        return value._name_ or str(value._value_)  # an empty flag has no name
    if isinstance(value, (frozenset, set)):
        return "{" + ", ".join(sorted(map(words, value))) + "}"
    if isinstance(value, tuple):
        items = ", ".join(map(words, value))
        return f"({items},)" if len(value) == 1 else f"({items})"
    if kind is FrozenDict:
        return "{" + ", ".join(f"{words(key)}: {words(item)}" for key, item in value.items()) + "}"
    return repr(value)


def counted(number: int, noun: str, plural: str = "") -> str:
    """Format a count with its noun. By default, the plural adds "s", or "es" as in "crashes" and "batches".

    >>> counted(1, "vote"), counted(1200, "crash"), counted(2, "entry", "entries")
    ('1 vote', '1,200 crashes', '2 entries')
    >>> counted(2, "path"), counted(2, "epoch"), counted(2, "batch"), counted(2, "branch")
    ('2 paths', '2 epochs', '2 batches', '2 branches')
    """
    if number == 1:
        return f"{number} {noun}"
    is_sibilant = noun.endswith(("s", "sh", "ch")) and not noun.endswith("epoch")
    ending = "es" if is_sibilant else "s"
    return f"{number:,} {plural or noun + ending}"


def differences(got: Collection[object], wanted: Collection[object]) -> str:
    """Describe the missing and extra items of a collection, for a failure message.

    >>> differences([1, 2, 5], [1, 2, 3]), differences([1, 2], [2, 1])
    ('is missing 3, and should not contain 5', 'is in the wrong order, or has duplicates')
    """
    missing = ", ".join(str(item) for item in wanted if item not in got)
    extra = ", ".join(str(item) for item in got if item not in wanted)

    problems = []
    if missing:
        problems.append(f"is missing {missing}")
    if extra:
        problems.append(f"should not contain {extra}")
    return ", and ".join(problems) or "is in the wrong order, or has duplicates"


def listed(items: Iterable[object]) -> str:
    """Join items for a sentence.

    >>> listed(["n1", "n2", "n3"]), listed(["n1"]), listed([])
    ('n1, n2 and n3', 'n1', 'none')
    """
    *others, last = [*map(str, items)] or ["none"]
    return f"{', '.join(others)} and {last}" if others else last
