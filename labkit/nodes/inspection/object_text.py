"""Describe an arbitrary object in a node's state, for ``views``. The text is the same in every process.

>>> stable_repr(object())
'<object object>'

A learner's object with only that default ``repr`` can be *opened* instead: shown as "Lock(owner='c1')".
"""

import re
from collections.abc import Iterable
from types import MemberDescriptorType
from typing import Any

from labkit.nodes.node import Node, Storage
from labkit.nodes.plain_data.plain_text import words

_ADDRESS = re.compile(r" (?:at|@) 0x[0-9a-fA-F]+(?=[>;,]| \()")
"""Matches the memory address in a repr. Removing addresses makes a counterexample's hash reproducible."""
_LOADED_MODULE = re.compile(r"\blabkit_(?:program_(\w+)|(program|given))_\d+\b(\.?)")
"""Matches the unique name under which a module is loaded, and any dot, as in "labkit_program_log_3."."""


def stable_repr(value: Any) -> str:
    """Return ``repr(value)`` without memory addresses and module numbers, or a placeholder if it raises."""
    try:
        return without_module_numbers(_ADDRESS.sub("", repr(value)))
    except Exception:
        return placeholder_for(value)


def without_module_numbers(text: str) -> str:
    """Replace the unique names of loaded modules in `text`, which change on every load, with real names."""

    def real_name(match: re.Match[str]) -> str:
        file_stem, generic_name, dot = match.groups()
        if file_stem:  # "labkit_program_log_3.Entry" becomes "log.Entry"
            return file_stem + dot
        if dot:  # "labkit_program_3.Entry" becomes "Entry"
            return ""
        return generic_name

    return _LOADED_MODULE.sub(real_name, text)


def placeholder_for(value: Any) -> str:
    return f"<{type(value).__name__} that cannot be shown>"


def is_openable(value: Any) -> bool:
    """Whether `value` has only the default ``repr``, and is not a bare object, a node or its storage."""
    kind: type[object] = type(value)
    return kind.__repr__ is object.__repr__ and kind is not object and not issubclass(kind, (Node, Storage))


def attribute_pairs(value: Any) -> Iterable[tuple[str, Any]]:
    """Return an object's attributes as (name, value) pairs, from both its ``__dict__`` and its slots."""
    names = list(getattr(value, "__dict__", ()))
    for cls in type(value).__mro__:
        names += [name for name, member in vars(cls).items() if isinstance(member, MemberDescriptorType)]
    return [(name, getattr(value, name)) for name in names if hasattr(value, name)]


def attribute_text(item: Any, shown: Any) -> str:
    """Format `shown`, the immutable copy of the value `item`. It gets quotes only if `item` is a string."""
    is_description = isinstance(shown, str) and not isinstance(item, str)
    return shown if is_description else words(shown)
