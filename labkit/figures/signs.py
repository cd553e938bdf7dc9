"""Event markers for space-time diagrams: their shapes and legend labels.

Markers are distinguished by shape, not colour. Red is reserved for invariant violations.
"""

from __future__ import annotations

from typing import Any

from labkit.figures.svg import circle, path, text_at
from labkit.figures.theme import INK, VIOLATION


def _shape(form: str, width: float = 0.0) -> Any:
    """Return a function that draws the SVG path `form` at (x, y): stroked, or filled if `width` is 0."""
    fill = "none" if width else INK
    return lambda x, y: path(f"M{x:.1f} {y:.1f}{form}", width, fill=fill)


def _letter(letter: str) -> Any:
    return lambda x, y: text_at(x, y + 4, letter, "middle", font_weight="bold", font_size=13)


SIGNS: dict[str, Any] = {
    "V": lambda x, y: circle(x, y, 9, "none", stroke=VIOLATION, stroke_width=3),
    "C": _shape("m-5 -5l10 10m0 -10l-10 10", 2.8),
    "R": _shape("m-4 5l9 -5l-9 -5z"),
    "d": _shape("m0 -4.5l4.5 4.5l-4.5 4.5l-4.5 -4.5z"),
    "E": _letter("!"),
    "i": _shape("m-4 -3h8l-4 7z"),
    "t": _shape("m-4 -4h8l-8 8h8z", 1.2),
    "s": _shape("m-3.5 -3.5h7v7h-7z"),
    "o": _shape("m-4 0l3 4l6 -8", 1.8),
    "x": _shape("m-3 -3l6 6m0 -6l-6 6", 1.8),
    "u": _letter("?"),
    "f": _shape("m-3 5v-10l8 3l-8 3", 1.0),
}
ON_LANE, ROUTINE = "VCRd", "tios"
"""ON_LANE markers are drawn on the node's line, not beside it. A dense diagram omits ROUTINE markers."""
NAMES = ("violation", "crash", "restart", "state change", "error", "operation invoked", "timer", "disk write")
OUTCOMES = ("operation succeeded", "operation failed", "outcome unknown")
SIGN_NAMES = dict(zip(SIGNS, (*NAMES, *OUTCOMES, "fact recorded"), strict=True))
