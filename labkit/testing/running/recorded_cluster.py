"""``Recorded``: the substitute for a cluster that ``start_cluster`` returns if it cannot start processes.

It lets the notebook's later cells run unchanged: ``cluster.crash("n1")`` does nothing, and
``cluster.observe("n1")`` returns n1's state at the end of a run that the lab's author has recorded.
"""

from collections.abc import Callable
from typing import Any

from labkit.cluster.waiting import waiting
from labkit.runs.network import Network

_IGNORED_COMMANDS = {
    "close",
    "crash",
    "crash_within",
    "cut",
    "heal",
    "invoke",
    "isolate",
    "partition",
    "pause",
    "restart",
    "resume",
    "save_recording",
    "set_clock",
    "set_link",
    "slow",
}


class Recorded:
    """A recording with the interface of a ``Cluster``. It can be inspected, and ignores all commands."""

    def __init__(self, recording: Any) -> None:
        self._recording = recording
        self.system = recording.system
        self.trace = recording.trace
        self.history = recording.history
        self.violation = recording.violation
        self.now_us = recording.now_us
        self.finished = True

        # The control panel reads these.
        self.now_ms = 0.0
        self.network = Network("recorded")
        self.lag_ms = 0.0
        self.is_closed = True
        self.is_on_ray = False
        self.link_changes: list[Any] = []

    @waiting
    async def until(self, _condition: Callable[[], Any], timeout_s: float = 30) -> bool:
        """Return True immediately, since the run is over."""
        return True

    @waiting
    async def run(self, _until_ms: float) -> Recorded:
        """Return immediately, since the run is over."""
        return self

    def at(self, _time_ms: float, _action: Callable[..., Any], *_given: Any) -> Recorded:
        """Ignore the action, since the run is over."""
        return self

    def observe(self, id: str) -> dict[str, Any]:
        """Return a node's final observable state."""
        state: dict[str, Any] = self._recording.observations.get(id, {})
        return state

    def observations(self, *ids: str) -> dict[str, dict[str, Any]]:
        """Return the final observable state for each of `ids` (by default, every node and client)."""
        return {node_id: self.observe(node_id) for node_id in ids or self._recording.observations}

    def storage(self, id: str) -> dict[str, Any]:
        """Return a node's final storage. It is empty in the recordings of projects."""
        return dict(self._recording.storage(id))

    def recording(self) -> Any:
        return self._recording

    def unread_events(self, positions: dict[str, int]) -> list[Any]:
        """Return the events that the caller has not read yet, and advance its read `positions` past them."""
        # A recording is a single stream, so it keeps one read position, under the key "".
        events = list(self.trace)[positions.get("", 0) :]
        positions[""] = len(self.trace)
        return events

    def events_since(self, time_ms: float) -> list[Any]:
        """Return the recorded events from `time_ms` on."""
        return [event for event in self.trace if event.time_us >= time_ms * 1000]

    def pid_of(self, _id: str) -> None:
        """Return None, since a recording has no processes."""

    def host_of(self, _id: str) -> str:
        """Return the loopback address, since recordings are made on one machine."""
        return "127.0.0.1"

    def is_paused(self, _id: str) -> bool:
        """Return False: no node is paused once the run is over."""
        return False

    def is_up(self, id: str) -> bool:
        """Whether the node was running at the end of the recording."""
        return bool(self._recording.observations.get(id))

    def __getattr__(self, name: str) -> Any:
        if name in _IGNORED_COMMANDS:
            return lambda *_, **__: None
        raise AttributeError(name)
