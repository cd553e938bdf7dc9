"""``Member``: the machine that a simulated node or client runs on, with its disk, timers and clock."""

from collections.abc import Callable
from math import inf
from typing import Any

from labkit.nodes.handles.handle import Handle
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call
from labkit.runs.disk import Disk
from labkit.support.interpreter.simulated_time import JumpedTime

MILLION = 1_000_000
"""Clock drift is measured in parts per million (ppm)."""


class Member:
    """The runtime's state for one member."""

    __slots__ = (
        "backlog", "busy", "calls", "crash_after", "disk", "drift_ppm", "first_arrival", "handle", "id",
        "incarnation", "is_on_time", "jumps_us", "observation", "paused", "queued_timers", "skew_us",
        "timer_bits", "timer_serial", "timers", "up", "waiting",
    )  # fmt: skip

    def __init__(self, id: NodeId, handle: Handle, calls: tuple[Call, ...]) -> None:
        self.id = id
        self.handle = handle  # it calls the node's handlers, possibly in another process
        self.disk = Disk()
        self.observation: dict[str, Any] | None = None  # its observable state, cached until its next step

        # Crashes and pauses
        self.incarnation = 0  # the number of times that it has started
        self.up = False
        self.crash_after: int | None = None  # it crashes after this many effects of its next handler
        self.paused = False
        self.backlog: list[tuple[Any, ...]] = []  # the events that came due while it was paused

        self.timers: dict[Any, Any] = {}  # the pending timers by name; each runtime chooses the values

        # How ``Simulation`` schedules the timers
        self.queued_timers: dict[Any, tuple[int, int]] = {}  # the deadline of each timer's entry in its heap
        self.timer_bits: Callable[[int], int]  # random bits for timer delays
        self.timer_serial = 0  # the number of times that it has set a timer

        # The local clock
        self.skew_us = 0
        self.drift_ppm = 0
        self.jumps_us = 0  # the sum of its jumps, which a monotonic clock leaves out
        self.is_on_time = True  # it has no skew, drift or jumps

        # A client's workload
        self.calls = list(calls)
        self.waiting = 0  # the index in ``calls`` of the next operation
        self.first_arrival = inf  # the calls from this index on were added by ``Simulation.invoke``
        self.busy = False  # an operation is in flight

    def clock_us(self, now_us: int) -> int:
        """Convert virtual time to this node's local time, with its skew and drift."""
        return JumpedTime.of(now_us + self.skew_us + now_us * self.drift_ppm // MILLION, self.jumps_us)

    def set_clock(self, now_us: int, skew_us: int, drift_ppm: int) -> None:
        """Change the local clock at the virtual time `now_us`.

        A skew at time 0 is the machine's initial offset. It also moves the monotonic clock, though only
        forward, so that a node cannot use that clock as one that all machines share.
        """
        before_us = self.clock_us(now_us)
        self.skew_us = skew_us
        self.drift_ppm = drift_ppm
        jump_us = self.clock_us(now_us) - before_us
        self.jumps_us += jump_us if now_us else jump_us - abs(jump_us)
        self.is_on_time = not (skew_us or drift_ppm or self.jumps_us)
