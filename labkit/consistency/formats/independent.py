"""Detect Jepsen's independent-keys format, in which each event's value is a ``[key, value]`` pair.

The Jepsen test framework uses this format to record many objects in one history: a write of ``["x", 3]``
writes 3 to the register x. A file does not declare the format, so ``check-history`` infers it.
"""

from collections.abc import Iterable
from typing import Any

OPERATIONS_WITHOUT_ARGUMENT = ("read", "get", "dequeue", "delete", "acquire", "release")
SAMPLE_SIZE = 1000
"""The number of events at the start of a file that are examined to detect independent keys."""


def is_pair(value: Any) -> bool:
    """Whether `value` has the form of a ``[key, value]`` pair."""
    return isinstance(value, list) and len(value) == 2 and value[0] is not None


def has_independent_keys(events: Iterable[dict[str, Any]], model: str) -> bool:
    """Whether all invocation values are pairs, and at least one is unambiguously ``[key, value]``.

    A write of ``[1, 2]`` is ambiguous, since it may write a list. A read invoked with ``[1, null]`` is
    unambiguous.
    """
    # The process "nemesis" is Jepsen's fault injector, not a client.
    invocations = [
        event
        for event in events
        if _keyword(event, "type") == "invoke" and _keyword(event, "process") != "nemesis"
    ]
    if model == "transactions":
        return False
    for event in invocations:
        if not is_pair(event.get("value")) or event.get("key") is not None:
            return False
    if model == "counter":  # a counter's own values are never lists
        return True
    return any(_is_certainly_keyed(_keyword(event, "f"), *event["value"]) for event in invocations)


def _keyword(event: dict[str, Any], field: str) -> str:
    """Return a field of the event in normal form, so that both ":ok" and "OK" become "ok"."""
    return str(event.get(field)).lstrip(":").lower()


def _is_certainly_keyed(f: str, first: Any, second: Any) -> bool:
    """Whether ``[first, second]`` must be ``[key, value]``, since it is no argument for the operation `f`."""
    if f == "cas":  # a compare-and-set with a key has the value [key, [expected, new]]
        return not isinstance(first, list) and isinstance(second, list) and len(second) == 2
    return second is None and f in OPERATIONS_WITHOUT_ARGUMENT
