"""Idle timeouts for clusters: ``when_idle`` stops an unused demo, and ``IdleTimer`` an unused Ray."""

import asyncio
import math
import threading
import time
from collections.abc import Callable
from queue import Empty, SimpleQueue

TOUR_IDLE_S: float = 600
"""A tour (a guided demo on a cluster) that is not used for this long stops its processes."""

LONGEST_WAIT_S = 3600
"""The limit on a single wait of the timer's thread, because a timeout cannot be infinite."""


def when_idle(used_at: Callable[[], float], expire: Callable[[str], None]) -> None:
    """Call `expire` with an explanation once the monotonic time ``used_at()`` is TOUR_IDLE_S in the past.

    Unlike ``IdleTimer``, this uses the running event loop, so `expire` cannot race with a cell or a click.
    """
    remaining_s = used_at() + TOUR_IDLE_S - time.monotonic()
    if remaining_s > 0:
        asyncio.get_running_loop().call_later(remaining_s, when_idle, used_at, expire)
    else:
        expire(f"The tour was not used for {TOUR_IDLE_S / 60:g} minutes.")


class IdleTimer:
    """Calls `expire` once a resource has been unused for the timeout passed to ``hold``.

    `expire` runs in a background thread, with ``lock`` held. To use the resource without racing against
    `expire`, acquire ``lock`` and call ``cancel``.
    """

    def __init__(self, expire: Callable[[], None]) -> None:
        self.lock = threading.RLock()
        self._expire = expire
        self._users: set[object] = set()
        self._deadline = math.inf
        self._wakeups: SimpleQueue[None] = SimpleQueue()
        self._thread: threading.Thread | None = None

    def cancel(self) -> None:
        """Cancel the countdown. It starts again when a user releases its ``hold``."""
        self._deadline = math.inf

    def expire_early(self) -> None:
        """If the countdown is running, call `expire` now, in this thread."""
        with self.lock:
            if self._remaining_s() < math.inf:
                self.cancel()
                self._expire()

    def hold(self, timeout_s: float) -> Callable[[], None]:
        """Mark the resource as in use. Return a function that releases this hold and restarts the timer."""
        user = object()
        with self.lock:
            self._users.add(user)
            if self._thread is None:
                self._thread = threading.Thread(target=self._run, name="labkit idle timer", daemon=True)
                self._thread.start()

        def release() -> None:  # takes no lock, because the garbage collector may call it from any thread
            self._deadline = time.monotonic() + timeout_s
            self._users.discard(user)
            self._wakeups.put(None)

        return release

    def _remaining_s(self) -> float:
        return math.inf if self._users else self._deadline - time.monotonic()

    def _run(self) -> None:
        """Sleep until the deadline, and then expire. Each release wakes the thread to read the new one."""
        while True:
            remaining_s = max(0, self._remaining_s())
            try:
                self._wakeups.get(timeout=min(remaining_s, LONGEST_WAIT_S))
            except Empty:
                with self.lock:
                    if self._remaining_s() <= 0:
                        self._thread = None
                        self.cancel()
                        self._expire()
                        return
