"""Build one operation of a history file from its two events, and validate its argument and result.

``{"type": "invoke", "f": "read"}`` creates a `Call`, and ``{"type": "ok", "f": "read", "value": 3}`` sets its
outcome and result. ``f`` names the operation.

The operation's `Signature` has two predicates: `takes` for its argument and `returns` for its result. Each is
None if the operation has no such value. Two signatures get special treatment: `WRITE`, which takes any value
and has no result, and `CAS` (compare-and-set), whose response repeats its arguments.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from labkit.consistency.formats.calls import CAS, WRITE, Signature
from labkit.consistency.formats.event_fields import (
    BadInput,
    Entry,
    keyword,
    required_field,
    short_json,
)
from labkit.consistency.formats.independent import is_pair
from labkit.consistency.models import canonical
from labkit.consistency.transaction_steps import mismatch
from labkit.nodes.history import Outcome


@dataclass(slots=True)
class Call:
    """An operation that is being parsed. `start` and `end` index its invocation and response events."""

    process: Any
    f: str
    key: Any
    value: Any
    start: int
    end: int | None = None
    outcome: Outcome = "info"
    result: Any = None
    echo: Any = None
    """The value in the response to a write. `warnings.hints` uses it to spot recording mistakes."""


def invoked_call(process: Any, f: str, signature: Signature, event: Entry, index: int) -> Call:
    """Return the call that starts with the invocation `event`, which is the file's event number `index`."""
    key = event.get("key")
    value = None
    if signature.takes is not None:
        value = required_field(event, "value")
        if not signature.takes(value):
            raise BadInput(f"the value is {short_json(value)}, but {f} takes {signature.expected}")
    elif key is None and is_pair(event.get("value")) and event["value"][1] is None:
        pair = event["value"]
        raise BadInput(
            f"{f} is invoked with {short_json(pair)}, which looks like Jepsen's independent keys, but "
            "other values do not; if every value is a [key, value] pair, pass --independent-keys"
        )

    return Call(process, f, key, value, start=index)


def matching_call(call: Call | None, process: Any, kind: str, f: str, event: Entry) -> Call:
    """Return `call` after checking that the response matches it."""
    if call is None:
        raise BadInput(f"process {short_json(process)} completes {f} with {kind}, but never invoked it")
    if call.f != f:
        raise BadInput(f"process {short_json(process)} completes {f}, but invoked {call.f}")
    key = event.get("key")
    if key is not None and key is not call.key and canonical(key) != canonical(call.key):
        raise BadInput(f"{f} was invoked on key {short_json(call.key)}, but completes on {short_json(key)}")
    return call


def record_response(call: Call, outcome: Outcome, signature: Signature, event: Entry, index: int) -> None:
    """Record the response `event`, which is the file's event number `index`, in `call`."""
    call.end = index
    call.outcome = outcome
    if outcome != "ok":
        return
    if signature is not WRITE:
        call.result = _result(call, signature, event)
        return

    call.echo = event.get("value")
    if call.value is None and not _is_acknowledgement(call.echo):
        call.value = call.echo  # the client learned the value only with the response


def _is_acknowledgement(value: Any) -> bool:
    """Whether a write's response is a mere status, such as true or "ok", rather than the written value."""
    return isinstance(value, bool) or keyword(value) == "ok"


def _result(call: Call, signature: Signature, event: Entry) -> Any:
    """Return the operation's result: the value read, or whether a cas succeeded."""
    if signature is CAS:
        return _cas_result(call, required_field(event, "value"))
    if signature.returns is None:
        return None
    value = required_field(event, "value")
    if not signature.returns(value):
        raise BadInput(f"{call.f} returned {short_json(value)}, but it must return {signature.expected}")
    if call.f == "txn" and (problem := mismatch(call.value, value)):
        raise BadInput(problem)
    return value


def _cas_result(call: Call, value: Any) -> bool:
    """Return whether a compare-and-set succeeded.

    The response to cas [1, 2] is [1, 2] or [1, 2, true] on success, and [1, 2, false] otherwise.
    """
    arguments = list(call.value)
    for response, succeeded in (
        (arguments, True),
        ([*arguments, True], True),
        ([*arguments, False], False),
    ):
        if canonical(value) == canonical(response):
            return succeeded
    raise BadInput(
        f"cas of {short_json(arguments)} returned {short_json(value)}, but it must return "
        f"{short_json(arguments)}, or {short_json([*arguments, False])} if the comparison failed"
    )


def split_key(event: Entry, signature: Signature, call: Call | None) -> Entry:
    """Return the event with its ``[key, value]`` pair split into the fields "key" and "value".

    For a response, `call` is the pending operation. If `call` has no key yet, it gets the key of the
    response.
    """
    value = event.get("value")
    if not is_pair(value):
        is_invocation = call is None
        if is_invocation:
            needs_value = signature.takes is not None
        else:
            needs_value = signature.returns is not None or signature is CAS
        if needs_value:
            raise BadInput(f"the value is {short_json(value)}, but independent keys need a [key, value] pair")
        return event

    key, value = event["value"]
    if call is not None and call.key is None:
        call.key = key
    return {**event, "key": key, "value": value}
