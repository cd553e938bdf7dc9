"""The limits of the specification, and the two measures that the checks of lab 25 share."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Model, Operation
from labkit.testing import canonical, encode

PROGRESS_MS = 5_000
HEALTHY_DELAY_MS = 10
FAILOVER_MEDIAN_MS = 1_000
TIMEOUT_MS = (150, 500)
TIMEOUT_SLACK_MS = 50
"""A server that counts ticks, and sends on a tick, can be off by two of them."""
ELECTION_MESSAGES_PER_SERVER = 30
IDLE_MESSAGES_PER_FOLLOWER_S = 100
BACKTRACKING_STEPS = 10
LATENCY_MS = 30
MESSAGES_PER_FOLLOWER = 6
COPIES_PER_FOLLOWER = 2
STORAGE_BYTES = 20_000
ATTRIBUTE_BYTES = 40_000


def size_of(value: Any) -> int:
    """Return the size of plain data as JSON, in bytes. None counts as nothing."""
    return 0 if value is None else len(canonical(encode(value)))


def measure(fields: dict[str, Any]) -> tuple[int, str]:
    """Return the size of a server's attributes or saved values, and a description of the largest one."""
    sizes = [(size_of(value), name) for name, value in fields.items()]
    most, name = max(sizes, default=(0, ""))
    return sum(size for size, _ in sizes), f"`{name}` takes {most:,} bytes"


def main_class(messages: list[Any], cost: Callable[[Any], int] = lambda _: 1) -> str:
    """Name the class of the messages that cost the most together, by default the most frequent one."""
    costs: dict[str, list[int]] = {}
    for message in messages:
        costs.setdefault(type(message).__name__, []).append(cost(message))
    if not (total := sum(map(sum, costs.values()))):
        return ""
    name = max(costs, key=lambda name: sum(costs[name]))
    return f"{len(costs[name]):,} {name} messages make up {sum(costs[name]) / total:.0%} of that"


class KeyValueModel(Model):
    """The sequential specification of the service, for `check_linearizable`."""

    def apply(self, state: Any, f: str, value: Any) -> Any:
        match f.partition("@")[0]:
            case "get" | "read":
                return state, state
            case "put" | "write":
                return value, None
            case "append":
                appended = (state or "") + value
                return appended, len(appended)
        raise self._unknown(f)

    def is_read(self, operation: Operation) -> bool:
        return operation.f.partition("@")[0] in ("get", "read")
