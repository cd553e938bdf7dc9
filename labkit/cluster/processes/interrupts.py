"""Control when Jupyter's Stop button (SIGINT) takes effect while a cluster starts."""

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext


@contextmanager
def interruptible() -> Iterator[None]:
    """Let Stop interrupt the blocking code in this block, even in a cell that has ``await``.

    In such a cell, ipykernel's SIGINT handler only schedules a cancellation, which blocking code never sees.
    """
    handler = signal.getsignal(signal.SIGINT)
    is_deferred = getattr(handler, "__module__", "").startswith("ipykernel.")
    with _handled_by(signal.default_int_handler) if is_deferred else nullcontext():
        yield


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Delay Stop until the end of a short block that must not be left half done."""
    received: list[int] = []
    with _handled_by(lambda number, _frame: received.append(number)):
        yield
    if received:
        signal.raise_signal(signal.SIGINT)


@contextmanager
def _handled_by(handler: Callable[..., object]) -> Iterator[None]:
    if threading.current_thread() is not threading.main_thread():  # only the main thread gets signals
        yield
        return
    previous = signal.signal(signal.SIGINT, handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)
