"""Terminal output: ASCII fallbacks for the symbols that the kit prints, and handling of a closed pipe."""

import codecs
import io
import os
import sys
from collections.abc import Callable

NEAREST = {"→": "->", "…": "...", **dict(zip("✓✗○◐●×·─┄│┊├┬└▶◀", "+xo~*x.--||+++><", strict=True))}
"""The ASCII text that looks most like each symbol."""
BROKEN_PIPE_STATUS = 141
"""The exit status that a shell reports for a process that SIGPIPE has killed."""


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
        return BROKEN_PIPE_STATUS


def _nearest(error: UnicodeError) -> tuple[str | bytes, int]:
    """The codec's error handler: return the replacement, and the position at which encoding continues."""
    if not isinstance(error, UnicodeEncodeError):
        raise error
    text = error.object[error.start : error.end]
    return "".join(map(_as_ascii, text)), error.end


def _as_ascii(character: str) -> str:
    return NEAREST.get(character) or character.encode("ascii", "backslashreplace").decode()
