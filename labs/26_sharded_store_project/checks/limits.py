"""The limits of the specification, and the measures that the checks of lab 26 share."""

from __future__ import annotations

from typing import Any

from labkit import Link
from labkit.testing import canonical, encode

PROGRESS_MS = 5_000
SETTLING_MS_PER_CONFIG = 1_000
CONTENTION_MS = 10_000
LATENCY_MS = 100
IDLE_MS = 2_000
STORAGE_GROWTH_BYTES = 1_000
ATTRIBUTE_GROWTH_BYTES = 2_000
IDLE_MESSAGES_PER_GROUP_S = 150
IDLE_ENTRIES_PER_GROUP_S = 30
IDLE_TIMERS_PER_SERVER_S = 100

HEALTHY = Link(delay_ms=(1, 5))
"""The network in which progress is required."""

ADMIN_OPERATIONS = ("join", "leave", "move", "query")


def text_of(value: Any) -> str:
    """Return plain data as JSON, to measure it or to search it for a marker string."""
    return canonical(encode(value))


def kind_of(f: str) -> str:
    """Return an operation's name without the server that it names: "get" for "get@g1a"."""
    return f.partition("@")[0]
