"""Node classes that adapt a Raft implementation to the five regions of lab 07's CAP explorer.

`support/cap.py` adds this file's text to the program, so it imports only `labkit` and `given`.
"""

from collections.abc import Mapping
from typing import Any

from given import KVClient, StateMachine

from labkit import Node


class WideAreaServer(Node):
    """A base class that slows down a server's clock, and shows the explorer its state machine's value.

    Round trips between the regions take longer than the shortest election timeouts of the specification.
    """

    _slowdown = 3

    def set_timer(self, name: Any, after_ms: float, or_up_to_ms: float | None = None) -> None:
        super().set_timer(name, after_ms * self._slowdown, or_up_to_ms and or_up_to_ms * self._slowdown)

    @property
    def now_ms(self) -> float:
        return super().now_ms / self._slowdown

    def observe(self) -> Mapping[str, Any]:
        """Look for the state machine among the attributes, and among those of helper objects."""
        own = list(vars(self).values())
        nested = [value for helper in own for value in getattr(helper, "__dict__", {}).values()]
        machine = next((value for value in own + nested if isinstance(value, StateMachine)), None)
        return {} if machine is None else {"value": machine.read("tea")}


class WideAreaClient(KVClient):
    """A client whose timeouts allow for a round trip to the leader, and the leader's to a majority."""

    retry_ms = 800
    give_up_ms = 3_000
