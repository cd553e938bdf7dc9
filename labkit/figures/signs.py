"""Event markers for space-time diagrams: their shapes and legend labels.

Markers are distinguished by shape, not colour. Red is reserved for invariant violations.
"""

from __future__ import annotations

from collections.abc import Callable

from labkit.figures.svg import circle, path, text_at
from labkit.figures.theme import INK, VIOLATION

DrawSign = Callable[[float, float], str]
"""Returns the SVG of a marker that is centred on (x, y)."""


def _shape(form: str, width: float = 0.0) -> DrawSign:
    """Return a function that draws the SVG path `form` at (x, y): stroked, or filled if `width` is 0."""
    fill = "none" if width else INK
    return lambda x, y: path(f"M{x:.1f} {y:.1f}{form}", width, fill=fill)


def _letter(letter: str) -> DrawSign:
    return lambda x, y: text_at(x, y + 4, letter, "middle", font_weight="bold", font_size=13)


SIGN_NAMES = {
    "V": "violation",
    "C": "crash",
    "R": "restart",
    "d": "state change",
    "E": "error",
    "i": "operation invoked",
    "t": "timer",
    "s": "disk write",
    "o": "operation succeeded",
    "x": "operation failed",
    "u": "outcome unknown",
    "f": "fact recorded",
}
"""The legend's label for each letter of ``SceneEvent.marks`` that is drawn."""

SIGNS: dict[str, DrawSign] = {
    "V": lambda x, y: circle(x, y, 9, "none", stroke=VIOLATION, stroke_width=3),
    "C": _shape("m-5 -5l10 10m0 -10l-10 10", 2.8),  # a large cross
    "R": _shape("m-4 5l9 -5l-9 -5z"),  # a triangle that points right
    "d": _shape("m0 -4.5l4.5 4.5l-4.5 4.5l-4.5 -4.5z"),  # a diamond
    "E": _letter("!"),
    "i": _shape("m-4 -3h8l-4 7z"),  # a triangle that points down
    "t": _shape("m-4 -4h8l-8 8h8z", 1.2),  # an hourglass
    "s": _shape("m-3.5 -3.5h7v7h-7z"),  # a square
    "o": _shape("m-4 0l3 4l6 -8", 1.8),  # a tick
    "x": _shape("m-3 -3l6 6m0 -6l-6 6", 1.8),  # a small cross
    "u": _letter("?"),
    "f": _shape("m-3 5v-10l8 3l-8 3", 1.0),  # a flag
}
"""The shape for each of those letters, in the legend's order."""

ON_LANE = ("V", "C", "R", "d")
"""The markers that are drawn on the node's line, not beside it."""
ROUTINE = ("t", "i", "o", "s")
"""The markers that a dense diagram omits."""
