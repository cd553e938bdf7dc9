"""Validate the delay that a node passes to ``set_timer``, and convert it to microseconds.

>>> delay_range_us(150, or_up_to_ms=300)
(150000, 300000)
"""

from __future__ import annotations

from functools import lru_cache
from typing import Any

from labkit.nodes.message import NodeId

TIMER_MS_MAX = 10_000_000


@lru_cache(maxsize=1024)
def delay_range_us(after_ms: float, or_up_to_ms: float | None) -> tuple[int, int]:
    """Convert a timer's delay range to microseconds. Cached, since nodes keep setting the same timers."""
    most_ms = after_ms if or_up_to_ms is None else or_up_to_ms
    if not 0 <= after_ms <= most_ms <= TIMER_MS_MAX:
        raise ValueError  # ``set_timer`` catches this, and gets the message from ``delay_error``
    return round(after_ms * 1000), round(most_ms * 1000)


def delay_error(node_id: NodeId, name: Any, after_ms: Any, or_up_to_ms: Any) -> str:
    """Return the error message for an invalid timer delay."""
    most_ms = after_ms if or_up_to_ms is None else or_up_to_ms
    for limit in (after_ms, most_ms):
        if not isinstance(limit, (int, float)) or not 0 <= limit <= TIMER_MS_MAX:
            return (
                f"{node_id} set timer {name!r} to {limit!r} ms, which is not a valid delay. "
                f"Use a number from 0 to {TIMER_MS_MAX}."
            )
    return f"{node_id} set timer {name!r} to between {after_ms} and {or_up_to_ms} ms. Put the smaller first."
