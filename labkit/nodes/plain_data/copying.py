"""Copy plain data, as sending it to another process does.

In the grader and in a real cluster, a node decodes its inputs from bytes. A node in this process gets copies
instead, so that a mistaken ``reply.session is self.id`` is false everywhere.

>>> key = ("orders", 1000)
>>> copied(key) == key, copied(key) is key, copied(key)[0] is key[0]
(True, False, False)
"""

from typing import Any

from labkit.nodes.plain_data.message_class import Message, replace_attributes
from labkit.support.interpreter.frozen_dict import FrozenDict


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
        return tuple(map(copied, value)) if value else value
    if issubclass(kind, Message):
        return _copied_message(value, kind)
    if kind is frozenset:
        copy = frozenset(map(copied, value))
        # Rebuilding a set can change its order of iteration, which would change a seeded run.
        return copy if list(copy) == list(value) else value
    if kind is float:
        return value * 1.0
    if kind is FrozenDict:
        return FrozenDict(map(copied, value.items()))
    return value


def _copied_message(message: Any, cls: Any) -> Any:
    has_custom_constructor = cls.__message_restore__ is not cls or cls.__new__ is not object.__new__
    if has_custom_constructor:
        return cls.__message_restore__(*(copied(getattr(message, name)) for name in cls.__message_fields__))

    # This runs for every delivery, so it skips the constructor's checks, and the call for an int.
    originals = message.__dict__
    fields = {}
    for name in cls.__message_fields__:
        field = originals[name]
        fields[name] = field + 0 if type(field) is int else copied(field)
    copy = object.__new__(cls)
    replace_attributes(copy, fields)
    return copy


def unchanged(value: Any) -> Any:
    """Return `value` itself. This replaces ``copied`` in a process that decodes its inputs."""
    return value
