"""The signatures of each model's operations in a history file: valid arguments and results.

``labkit check-history --model`` chooses the model. The file's reader uses these tables to reject a malformed
event, such as adding "x" to a counter, before any checker runs.
"""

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
    """The validators of an operation's argument (`takes`) and result (`returns`).

    `takes` is None if the operation has no argument, and `returns` is None if it has no result. `expected`
    describes a valid value in error messages.
    """

    takes: Callable[[Any], bool] | None = None
    returns: Callable[[Any], bool] | None = None
    expected: str = "a value"


def _is_transaction(value: Any) -> bool:
    return isinstance(value, list) and all(map(_is_step, value))


def _is_step(value: Any) -> bool:
    """Whether `value` is a valid transaction step, such as ``["append", "x", 1]`` or ``["r", "x", [1]]``.

    Keys and list elements must be strings or numbers.
    """
    if not (_is_list(value) and len(value) == 3 and value[0] in ("append", "r")):
        return False
    action, key, operand = value
    if not _is_scalar(key):
        return False
    if action == "append":
        return _is_scalar(operand)
    return operand is None or (_is_list(operand) and all(map(_is_scalar, operand)))


def _is_scalar(value: Any) -> bool:
    return _is_text(value) or is_number(value)


VALID_STEPS = 'a list of ["append", "x", 1] and ["r", "x", null] (in a response: ["r", "x", [1]])'
WRITE = Signature(takes=_anything)
CAS = Signature(takes=_is_pair, expected="[expected, new]")  # compare-and-set
# For each --model name: its sequential specification, and the signature of each operation.
# Transactions have no specification, because the isolation checker needs none.
CALLS: dict[str, tuple[type[Model] | None, dict[str, Signature]]] = {
    "register": (Register, {"read": Signature(returns=_anything), "write": WRITE, "cas": CAS}),
    "kv": (
        KeyValue,
        {
            "get": Signature(returns=_anything),
            "put": WRITE,
            "append": Signature(takes=_is_text, expected="a string"),
            "delete": Signature(),
            "cas": CAS,
        },
    ),
    "counter": (
        Counter,
        {
            "add": Signature(takes=is_number, expected="a number"),
            "read": Signature(returns=is_number, expected="a number"),
        },
    ),
    "set": (GrowSet, {"add": WRITE, "read": Signature(returns=_is_list, expected="a list")}),
    "queue": (
        Queue,
        {
            "enqueue": Signature(
                takes=_not_empty, expected='a value other than null and "" (those mean empty)'
            ),
            "dequeue": Signature(returns=_anything),
        },
    ),
    "log": (Log, {"append": WRITE, "read": Signature(returns=_is_list, expected="a list")}),
    "lock": (Lock, {"acquire": Signature(), "release": Signature()}),
    "transactions": (
        None,
        {"txn": Signature(takes=_is_transaction, returns=_is_transaction, expected=VALID_STEPS)},
    ),
}
# For the models that restrict their initial state: a validator, and a description for error messages.
INITIAL_STATE_VALIDATORS: dict[str, tuple[Callable[[Any], bool], str]] = {
    "counter": (is_number, "a number"),
    "set": (_is_list, "a list"),
    "queue": (
        lambda value: _is_list(value) and all(map(_not_empty, value)),
        'a list without null and ""',
    ),
    "log": (_is_list, "a list"),
    "lock": (lambda value: isinstance(value, bool), "true (held) or false (free)"),
}
