"""Read the contents of a student's object, whichever way its class stores them."""

from __future__ import annotations

from collections import OrderedDict, defaultdict
from functools import lru_cache
from types import MemberDescriptorType
from typing import Any


def attributes_of(value: Any) -> dict[str, Any]:
    """Return the attributes in an object's ``__slots__`` and ``__dict__``."""
    kind: type = type(value)
    slots = {name: getattr(value, name) for name in _slots(kind) if hasattr(value, name)}
    fields: dict[str, Any] = slots | getattr(value, "__dict__", {})
    fields.pop("__orig_class__", None)  # set by a call such as Counter[str]()
    return fields


@lru_cache(maxsize=256)
def _slots(kind: type) -> tuple[str, ...]:
    """Return the names in the ``__slots__`` of a class and of its bases."""
    names = []
    for base in kind.__mro__:
        if base is defaultdict:  # its default_factory is not state
            continue
        for name, attribute in vars(base).items():
            if isinstance(attribute, MemberDescriptorType) and not name.startswith("__"):
                names.append(name)
    return tuple(names)


def is_frozen(value: Any) -> bool:
    """Whether `value` is an instance of a frozen dataclass."""
    parameters = getattr(type(value), "__dataclass_params__", None)
    return getattr(parameters, "frozen", False)


def plain_dict(value: dict[Any, Any]) -> dict[Any, Any]:
    """Copy a dict without calling the methods of a subclass. Reading a cache, for example, may change it."""
    if isinstance(value, OrderedDict):
        return {key: dict.__getitem__(value, key) for key in OrderedDict.__iter__(value)}
    return dict(value if type(value) is dict else dict.items(value))
