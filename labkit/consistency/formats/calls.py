"""The signatures of each model's operations in a history file: valid arguments and results."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from labkit.consistency.models import Counter, GrowSet, KeyValue, Lock, Log, Model, Queue, Register


def _anything(_: Any) -> bool:
    return True


def _is_list(value: Any) -> bool:
    return isinstance(value, list)


def _is_pair(value: Any) -> bool:
    return isinstance(value, list) and len(value) == 2


def is_number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def _is_text(value: Any) -> bool:
    return isinstance(value, str)


def _not_empty(value: Any) -> bool:
    return value is not None and value != ""


@dataclass(frozen=True, slots=True)
class Signature:
    """The validators of an operation's argument (`takes`) and result (`gives`).

    `takes` is None if the operation has no argument, and `gives` is None if it has no result. `words`
    describes a valid value in error messages.
    """

    takes: Callable[[Any], bool] | None = None
    gives: Callable[[Any], bool] | None = None
    words: str = "a value"


def _is_transaction(value: Any) -> bool:
    return isinstance(value, list) and all(map(_is_access, value))


def _is_access(value: Any) -> bool:
    """Whether `value` is a valid transaction step, such as ``["append", "x", 1]`` or ``["r", "x", [1]]``.

    Keys and list elements must be strings or numbers.
    """
    if not (_is_list(value) and len(value) == 3 and value[0] in ("append", "r")):
        return False
    f, key, what = value
    values = [what] if f == "append" else [] if what is None else what
    return _is_list(values) and all(_is_text(one) or is_number(one) for one in [key, *values])


ACCESSES = 'a list of ["append", "x", 1] and ["r", "x", null] (in a response: ["r", "x", [1]])'
WRITE = Signature(takes=_anything)
CAS = Signature(takes=_is_pair, words="[expected, new]")
# For each --model name: its sequential specification, and the signature of each operation.
CALLS: dict[str, tuple[type[Model] | None, dict[str, Signature]]] = {
    "register": (Register, {"read": Signature(gives=_anything), "write": WRITE, "cas": CAS}),
    "kv": (
        KeyValue,
        {
            "get": Signature(gives=_anything),
            "put": WRITE,
            "append": Signature(takes=_is_text, words="a string"),
            "delete": Signature(),
            "cas": CAS,
        },
    ),
    "counter": (
        Counter,
        {
            "add": Signature(takes=is_number, words="a number"),
            "read": Signature(gives=is_number, words="a number"),
        },
    ),
    "set": (GrowSet, {"add": WRITE, "read": Signature(gives=_is_list, words="a list")}),
    "queue": (
        Queue,
        {
            "enqueue": Signature(takes=_not_empty, words='a value other than null and "" (those mean empty)'),
            "dequeue": Signature(gives=_anything),
        },
    ),
    "log": (Log, {"append": WRITE, "read": Signature(gives=_is_list, words="a list")}),
    "lock": (Lock, {"acquire": Signature(), "release": Signature()}),
    "transactions": (None, {"txn": Signature(_is_transaction, _is_transaction, ACCESSES)}),
}
# For the models that restrict their initial state: a validator, and a description for error messages.
INITIAL: dict[str, tuple[Callable[[Any], bool], str]] = {
    "counter": (is_number, "a number"),
    "set": (_is_list, "a list"),
    "queue": (
        lambda value: _is_list(value) and all(map(_not_empty, value)),
        'a list without null and ""',
    ),
    "log": (_is_list, "a list"),
    "lock": (lambda value: isinstance(value, bool), "true (held) or false (free)"),
}
