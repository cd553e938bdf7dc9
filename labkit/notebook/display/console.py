"""Terminal output: ASCII fallbacks for the symbols that the kit prints, and handling of a closed pipe."""

from __future__ import annotations

import codecs
import io
import os
import sys
from collections.abc import Callable

NEAREST = {"→": "->", "…": "...", **dict(zip("✓✗○●×·─┄│┊├┬└▶◀", "+xo*x.--||+++><", strict=True))}


def print_anything() -> None:
    """Make stdout and stderr replace unencodable characters instead of raising UnicodeEncodeError."""
    codecs.register_error("nearest", _nearest)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="nearest")


def until_pipe_closes(command: Callable[[], int]) -> int:
    """Run a command and return its exit status, or 141 if the reader of its output exits, as `head` does."""
    try:
        try:
            return command()
        finally:
            if sys.stdout is not None:
                sys.stdout.flush()
    except BrokenPipeError:
        for stream in (sys.stdout, sys.stderr):  # Python flushes them again at exit
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
        return 141


def _nearest(error: UnicodeError) -> tuple[str | bytes, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    text = error.object[error.start : error.end]
    return "".join(NEAREST.get(c) or c.encode("ascii", "backslashreplace").decode() for c in text), error.end
