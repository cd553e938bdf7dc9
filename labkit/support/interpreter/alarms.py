"""Periodic alarms that run a signal handler in the main thread: SIGALRM, or a thread on Windows.

The watchdog uses them to interrupt a learner's code that is stuck, as in an infinite loop.
"""

import _thread
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from types import FrameType

Handler = Callable[[int, FrameType | None], None]


class SignalAlarm:
    """An interval timer that calls `handler` every `period_s` seconds, even during a blocking call."""

    def __init__(self, handler: Handler, period_s: float) -> None:
        self._handler = handler
        self._period_s = period_s

    def start(self) -> bool:
        """Start the alarm.

        Return False if SIGALRM is unavailable or already in use, or if the caller is not the main thread.
        """
        try:
            if signal.getsignal(signal.SIGALRM) is not signal.SIG_DFL:
                return False
            signal.signal(signal.SIGALRM, self._handler)
            self.ring_in(self._period_s)
        except AttributeError, ValueError, OSError:
            return False
        return True

    def ring_in(self, seconds: float) -> None:
        """Reschedule the next alarm to fire in `seconds`."""
        signal.setitimer(signal.ITIMER_REAL, seconds, self._period_s)

    def stop(self) -> None:
        """Cancel the alarm, and release the signal."""
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, signal.SIG_DFL)


class ThreadAlarm:
    """A periodic alarm for Windows, which has no SIGALRM. A thread simulates the otherwise unused SIGTERM.

    A simulated signal does not interrupt a blocking call. The alarm therefore wakes the main thread
    explicitly if that thread is waiting on a condition variable and ``should_wake(frame)`` is true. Queues,
    events and futures all wait on condition variables.
    """

    def __init__(self, handler: Handler, period_s: float, should_wake: Callable[[FrameType], bool]) -> None:
        self._handler = handler
        self._period_s = period_s
        self._should_wake = should_wake
        self._next_s = period_s
        self._is_stopped = False
        # Releasing this lock wakes the thread. A signal handler could deadlock in ``threading.Event.set``.
        self._wakeup = _thread.allocate_lock()
        self._wakeup.acquire()
        self._thread = threading.Thread(target=self._run, name="labkit alarm", daemon=True)

    def start(self) -> bool:
        """Start the alarm. Return False if another alarm is running or the caller is not the main thread.

        Any existing SIGTERM handler is replaced until ``stop`` is called. This is safe because Windows would
        never call that handler.
        """
        self._previous_handler = signal.getsignal(signal.SIGTERM)  # None if C code installed it
        is_nested = any(thread.name == self._thread.name for thread in threading.enumerate())
        if is_nested or self._previous_handler is None:
            return False
        if threading.current_thread() is not threading.main_thread():
            return False
        self._main_thread_id = threading.get_ident()
        self._thread.start()
        signal.signal(signal.SIGTERM, self._handler)
        return True

    def ring_in(self, seconds: float) -> None:
        """Reschedule the next alarm to fire in `seconds`."""
        self._next_s = seconds
        _release(self._wakeup)

    def stop(self) -> None:
        """Cancel the alarm, and release the signal."""
        self._is_stopped = True
        _release(self._wakeup)
        self._thread.join()
        signal.signal(signal.SIGTERM, self._previous_handler)

    def _run(self) -> None:
        while not self._is_stopped:
            if self._wakeup.acquire(timeout=self._next_s):  # the alarm was rescheduled or stopped
                continue
            self._next_s = self._period_s

            frame = sys._current_frames()[self._main_thread_id]
            is_waiting = frame.f_code is threading.Condition.wait.__code__
            waiter = None
            if is_waiting and self._should_wake(frame):
                waiter = frame.f_locals.get("waiter")  # the lock on which ``Condition.wait`` blocks
            _thread.interrupt_main(signal.SIGTERM)
            if waiter is not None:
                _release(waiter)


def _release(lock: _thread.LockType) -> None:
    with suppress(RuntimeError):  # the lock has already been released
        lock.release()
