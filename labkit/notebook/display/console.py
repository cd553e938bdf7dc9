"""ASCII fallbacks for terminals that cannot encode the symbols that the kit prints."""

from __future__ import annotations

import codecs
import io
import sys

NEAREST = {"→": "->", "…": "...", **dict(zip("✓✗○●×·─┄│┊├┬└▶◀", "+xo*x.--||+++><", strict=True))}


def print_anything() -> None:
    """Make stdout and stderr replace unencodable characters instead of raising UnicodeEncodeError."""
    codecs.register_error("nearest", _nearest)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="nearest")


def _nearest(error: UnicodeError) -> tuple[str | bytes, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    text = error.object[error.start : error.end]
    return "".join(NEAREST.get(c) or c.encode("ascii", "backslashreplace").decode() for c in text), error.end
