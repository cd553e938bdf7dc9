"""End a command on Ctrl-C: finish the file that it is writing, clean up, and show no traceback."""

import atexit
import shutil
import signal
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from types import FrameType

from labkit.support.interpreter.interrupts import Interrupt, interrupt_later

INTERRUPTED = 130
"""The exit status that shells use for a command that SIGINT has ended."""
WRITERS = (Path.write_text.__code__, Path.write_bytes.__code__, shutil.copyfile.__code__)
"""The functions that write a whole file. The first Ctrl-C waits for them."""


def until_interrupted(command: Callable[[], int]) -> int:
    """Run a command and return its exit status, or ``INTERRUPTED``.

    The command should import its modules itself, so that Ctrl-C during those imports is handled too.
    """
    if threading.current_thread() is not threading.main_thread():  # only that thread receives signals
        return command()

    was_pressed = False
    previous_handler = signal.getsignal(signal.SIGINT)
    previous_hook = sys.unraisablehook

    def on_sigint(_signal: int, frame: FrameType | None) -> None:
        """Interrupt now or, on the first Ctrl-C while a file is being written, once it is complete."""
        nonlocal was_pressed
        caller = None if was_pressed else _caller_of_writer(frame)
        was_pressed = True
        if caller is None:
            raise Interrupt
        interrupt_later(caller)

    def on_unraisable(unraisable: sys.UnraisableHookArgs) -> None:
        if unraisable.exc_type is Interrupt:  # it arrived in a callback whose exceptions Python ignores
            interrupt_later(sys._getframe(1))
        else:
            previous_hook(unraisable)

    try:
        if previous_handler is not signal.SIG_IGN:  # a background job ignores Ctrl-C
            signal.signal(signal.SIGINT, on_sigint)
        sys.unraisablehook = on_unraisable
        return command()
    except BaseException as error:
        # Code that is interrupted may raise another exception, as the import of a compiled module does.
        was_interrupted = was_pressed or isinstance(error, KeyboardInterrupt)
        if not was_interrupted:
            raise
        print("\nInterrupted.", file=sys.stderr)
        return INTERRUPTED
    finally:
        atexit.unregister(_ignore_sigint)
        atexit.register(_ignore_sigint)  # it runs first, and lets the other exit handlers finish
        signal.signal(signal.SIGINT, previous_handler)
        sys.unraisablehook = previous_hook


def _ignore_sigint() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)


def _caller_of_writer(frame: FrameType | None) -> FrameType | None:
    """Return the frame that called one of the ``WRITERS``, or None if none of them is on the stack."""
    while frame is not None and frame.f_code not in WRITERS:
        frame = frame.f_back
    return frame.f_back if frame else None
