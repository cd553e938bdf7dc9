"""Sequential specifications (models): how an object behaves when its operations run one at a time.

A specification is one pure function, ``apply(state, f, value) -> (state, result)``. The checkers use it to
decide which orders of concurrent operations are legal (Herlihy and Wing, "Linearizability", 1990). A new
model takes a few lines:

>>> class Maximum(Model):
...     initial = 0
...     reads = frozenset({"read"})
...     def apply(self, state, f, value):
...         return (state, state) if f == "read" else (max(state, value), ANYTHING)

As in Jepsen, ``f`` is the operation's name and ``value`` is its argument.

Nondeterministic objects are not supported.
"""

from collections.abc import Sequence
from typing import Any, Final

from labkit.nodes.history import Operation
from labkit.support.interpreter.frozen_dict import FrozenDict


class _Mark:
    """A sentinel value with a readable name."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __repr__(self) -> str:
        return self._name


ANYTHING: Final = _Mark("ANYTHING")
"""A result that matches any recorded response, for calls whose response carries no information."""
ILLEGAL: Final = _Mark("ILLEGAL")
"""Returned instead of (state, result) when the call cannot take effect in this state."""
_CLASS_DEFAULT: Final = _Mark("the class's own initial state")
_PLAIN_TYPES: Final = frozenset({str, int, type(None)})


def canonical(value: Any) -> Any:
    """Return a hashable key such that two values have equal keys if and only if they are equal as JSON.

    For example, True differs from 1, a list equals a tuple, and the order of a dict's keys is ignored.

    >>> canonical(True) == canonical(1), canonical([1, 2]) == canonical((1, 2))
    (False, True)
    >>> canonical(FrozenDict({"a": (1,)})) == canonical({"a": [1]})
    True
    """
    kind = type(value)
    if kind in _PLAIN_TYPES:
        return value
    if kind is bool:
        return ("bool", str(value))
    if kind is list or kind is tuple:
        if _PLAIN_TYPES.issuperset(map(type, value)):
            return ("list", *value)
        return ("list", *map(canonical, value))
    if kind is set or kind is frozenset:
        return ("set", frozenset(map(canonical, value)))
    if kind is dict or kind is FrozenDict:
        return ("dict", frozenset((canonical(k), canonical(v)) for k, v in value.items()))
    return value


def same(one: Any, other: Any) -> bool:
    """Whether two recorded values are the same value; see `canonical`."""
    return bool(canonical(one) == canonical(other))


class Model:
    """A sequential specification. States are immutable: `apply` returns a new state.

    ``reads`` names the operations that never change the state, which makes the search much faster. With
    ``per_key``, each key is a separate object, and a history is linearizable if and only if each key's
    subhistory is linearizable (locality: Herlihy and Wing, theorem 1).
    """

    initial: Any = None
    reads: frozenset[str] = frozenset()
    per_key = True

    def __init__(self, initial: Any = _CLASS_DEFAULT) -> None:
        if initial is not _CLASS_DEFAULT:
            self.initial = initial

    def apply(self, state: Any, f: str, value: Any) -> Any:
        """Return (next state, result) for the call, or `ILLEGAL`. Must not modify `state`."""
        raise NotImplementedError(f"{type(self).__name__} must define apply(state, f, value)")

    def initial_for(self, key: Any) -> Any:
        """Return the initial state of the object with this key."""
        return self.initial

    def is_read(self, operation: Operation) -> bool:
        """Whether this operation, given its recorded result, never changes the state."""
        return operation.f in self.reads

    def seen(self, f: str, result: Any) -> Any:
        """Normalize a recorded result to the form that `apply` returns."""
        return result

    def _unknown(self, f: str) -> ValueError:
        return ValueError(f"the history contains {f!r}, which {type(self).__name__} does not support")


class Register(Model):
    """A register with ``read``, ``write(v)`` and ``cas((expected, new))``, which returns True or False."""

    reads = frozenset({"read"})

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f:
            case "read":
                return state, state
            case "write":
                return value, ANYTHING
            case "cas":
                expected, new = value
                return (new, True) if same(state, expected) else (state, False)
        raise self._unknown(f)

    def is_read(self, operation: Operation) -> bool:
        is_failed_cas = operation.f == "cas" and operation.outcome == "ok" and operation.result is False
        return is_failed_cas or operation.f in self.reads


class KeyValue(Register):
    """A key-value store with ``get``, ``put(v)``, ``append(v)``, ``delete`` and ``cas((expected, new))``.

    A missing key reads as None. ``append`` concatenates to None, a string or a list, and is illegal on any
    other value. `initial` is the initial value of every key, or a dict with one value per key.
    """

    reads = frozenset({"get"})

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f:
            case "get":
                return state, state
            case "put":
                return value, ANYTHING
            case "delete":
                return None, ANYTHING
            case "append":
                return _appended(state, value)
            case "cas":
                return super().apply(state, f, value)
        raise self._unknown(f)

    def initial_for(self, key: Any) -> Any:
        if not isinstance(self.initial, dict):
            return self.initial
        return next((value for k, value in self.initial.items() if same(k, key)), None)


class KeyValueWithLengths(KeyValue):
    """A key-value store whose ``append`` returns the value's new length, as in Redis."""

    def apply(self, state: Any, f: str, value: Any) -> Any:
        outcome = super().apply(state, f, value)
        if f != "append" or outcome is ILLEGAL:
            return outcome
        appended, _ = outcome
        return appended, len(appended)


class Counter(Model):
    """A counter with the operations ``add(n)`` and ``read``."""

    initial = 0
    reads = frozenset({"read"})

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f:
            case "read":
                return state, state
            case "add":
                return state + value, ANYTHING
        raise self._unknown(f)


class GrowSet(Model):
    """A grow-only set: ``add(v)``, and ``read``, which returns each member once, in any order."""

    initial = ()
    reads = frozenset({"read"})

    def initial_for(self, key: Any) -> Any:
        return frozenset(map(canonical, self.initial))

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f:
            case "read":
                return state, state
            case "add":
                return state | {canonical(value)}, ANYTHING
        raise self._unknown(f)

    def seen(self, f: str, result: Any) -> Any:
        if f != "read" or not isinstance(result, Sequence | set | frozenset):
            return result
        members = frozenset(map(canonical, result))
        if len(members) != len(result):
            return ("a member twice", result)  # equals no state, so the read is never legal
        return members


class Queue(Model):
    """A FIFO queue: ``enqueue(v)``, and ``dequeue``, which returns the head, or None or "" if empty."""

    initial = ()

    def initial_for(self, key: Any) -> Any:
        return tuple(self.initial)

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f:
            case "enqueue":
                if value is None or value == "":
                    raise ValueError(
                        f"{value!r} was enqueued, but that is what an empty queue returns; "
                        "enqueue a different value"
                    )
                return (*state, value), ANYTHING
            case "dequeue":
                return (state[1:], state[0]) if state else (state, None)
        raise self._unknown(f)

    def is_read(self, operation: Operation) -> bool:
        empty = operation.result is None or operation.result == ""
        return operation.f == "dequeue" and operation.outcome == "ok" and empty

    def seen(self, f: str, result: Any) -> Any:
        return None if f == "dequeue" and result == "" else result


class Log(Model):
    """An append-only list with ``append(v)`` and ``read``, which returns all entries, oldest first."""

    initial = ()
    reads = frozenset({"read"})

    def initial_for(self, key: Any) -> Any:
        return tuple(self.initial)

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f:
            case "read":
                return state, state
            case "append":
                return (*state, value), ANYTHING
        raise self._unknown(f)


class Lock(Model):
    """A lock. ``acquire`` is legal only while the lock is free, and ``release`` only while it is held."""

    initial = False

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f:
            case "acquire":
                return ILLEGAL if state else (True, ANYTHING)
            case "release":
                return (False, ANYTHING) if state else ILLEGAL
        raise self._unknown(f)


def _appended(state: Any, value: Any) -> Any:
    """Apply `KeyValue`'s append: return (next state, result), or `ILLEGAL` if the types do not match."""
    if state is None:
        return value, ANYTHING
    if isinstance(state, str) and isinstance(value, str):
        return state + value, ANYTHING
    if isinstance(state, list | tuple) and isinstance(value, list | tuple):
        return (*state, *value), ANYTHING
    return ILLEGAL
