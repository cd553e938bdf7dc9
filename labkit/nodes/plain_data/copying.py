"""Copy plain data, as sending it to another process does.

In the grader and in a real cluster, a node decodes its inputs from bytes. A node in this process gets copies
instead, so that a mistaken ``reply.session is self.id`` is false everywhere.

>>> key = ("orders", 1000)
>>> copied(key) == key, copied(key) is key, copied(key)[0] is key[0]
(True, False, False)
"""

from __future__ import annotations

from typing import Any

from labkit.nodes.plain_data.message_class import Message, restore_unchecked


def copied(value: Any) -> Any:
    """Return an equal value that shares only singletons with `value`: None, Enum members, small ints, etc.

    The ``copy`` module would not do, because it returns immutable values as they are.
    """
    kind = type(value)
    if kind is int:
        return value + 0
    if kind is str or kind is bytes:
        return value[:1] + value[1:]
    if kind is tuple:
        return tuple(map(copied, value))
    if issubclass(kind, Message):
        return restore_unchecked(kind, [copied(getattr(value, name)) for name in kind.__message_fields__])
    if kind is frozenset:
        return frozenset(map(copied, value))
    if kind is float:
        return value * 1.0
    return value


def unchanged(value: Any) -> Any:
    """Return `value` itself. This replaces ``copied`` in a process that decodes its inputs."""
    return value
