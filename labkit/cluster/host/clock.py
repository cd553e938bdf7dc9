"""The clock that timestamps the events of a cluster, so that the logs of its processes can be merged."""

import time

from labkit.cluster.host.windows import IS_WINDOWS

monotonic_ns = time.perf_counter_ns if IS_WINDOWS else time.monotonic_ns
"""A monotonic clock shared by all processes. On Windows, ``time.monotonic`` is too coarse (16 ms)."""


class Clock:
    """A hybrid logical clock, in microseconds since `epoch_us`.

    It is never behind the machine's monotonic clock, and runs ahead only as far as causality requires. See
    Kulkarni et al., "Logical Physical Clocks" (2014); here the physical and logical parts share one integer.
    """

    __slots__ = ("_last_us", "epoch_us", "physical_us")

    def __init__(self, epoch_us: int) -> None:
        self.epoch_us = epoch_us
        self.physical_us = 0  # the physical time at the last tick
        self._last_us = -1  # the timestamp of the last tick

    def now_us(self) -> int:
        """Return the physical time since the epoch."""
        return monotonic_ns() // 1000 - self.epoch_us

    def tick(self, sent_us: int = 0) -> int:
        """Timestamp a new event. The result is later than that of the previous event.

        For the arrival of a message, pass the sender's timestamp as `sent_us`. If this machine's clock reads
        100 and the message was sent at 105, the result is at least 106, so the arrival sorts after the send.
        """
        # The result is max(now_us(), _last_us + 1, sent_us + 1). This runs for every event, so it is inlined.
        now_us = monotonic_ns() // 1000 - self.epoch_us
        self.physical_us = now_us
        predecessor_us = self._last_us if self._last_us > sent_us else sent_us
        self._last_us = now_us if now_us > predecessor_us else predecessor_us + 1
        return self._last_us
