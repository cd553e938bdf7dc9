"""Detect Jepsen's independent-keys format, in which each event's value is a ``[key, value]`` pair."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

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
    invocations = [
        event for event in events if _name(event, "type") == "invoke" and _name(event, "process") != "nemesis"
    ]
    if model == "transactions" or not all(
        is_pair(e.get("value")) and e.get("key") is None for e in invocations
    ):
        return False
    return model == "counter" or any(_needs_key(_name(e, "f"), *e["value"]) for e in invocations)


def _name(event: dict[str, Any], field: str) -> str:
    return str(event.get(field)).lstrip(":").lower()


def _needs_key(f: str, first: Any, second: Any) -> bool:
    if f == "cas":
        return not isinstance(first, list) and isinstance(second, list) and len(second) == 2
    return second is None and f in ("read", "get", "dequeue", "delete", "acquire", "release")
