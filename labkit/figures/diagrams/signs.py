"""Event markers for space-time diagrams: their shapes and legend labels.

Markers are distinguished by shape, not colour. Red is reserved for invariant violations.
"""

from collections.abc import Callable

from labkit.figures.diagrams.scene import MarkerCode
from labkit.figures.svg import circle, path, text_at
from labkit.figures.theme import INK, PAPER, VIOLATION

DrawSign = Callable[[float, float], str]
"""Returns the SVG of a marker that is centred on (x, y)."""


def _shape(form: str, width: float = 0.0) -> DrawSign:
    """Return a function that draws the SVG path `form` at (x, y): stroked, or filled if `width` is 0."""
    fill = "none" if width else INK
    return lambda x, y: path(f"M{x:.1f} {y:.1f}{form}", width, fill=fill)


def _letter(letter: str) -> DrawSign:
    return lambda x, y: text_at(x, y + 4, letter, "middle", font_weight="bold", font_size=13)


SIGN_NAMES = {
    MarkerCode.VIOLATION: "violation",
    MarkerCode.CONFLICT: "part of a conflict",
    MarkerCode.CRASH: "crash",
    MarkerCode.RESTART: "restart",
    MarkerCode.STATE_CHANGE: "state change",
    MarkerCode.ERROR: "error",
    MarkerCode.INVOKED: "operation invoked",
    MarkerCode.TIMER: "timer",
    MarkerCode.DISK_WRITE: "disk write",
    MarkerCode.SUCCEEDED: "operation succeeded",
    MarkerCode.FAILED: "operation failed",
    MarkerCode.OUTCOME_UNKNOWN: "outcome unknown",
    MarkerCode.FACT: "fact recorded",
    MarkerCode.GAP: "after omitted messages",
}
"""The legend's label for each kind of marker that is drawn."""

SIGNS: dict[str, DrawSign] = {
    MarkerCode.VIOLATION: lambda x, y: circle(x, y, 9, "none", stroke=VIOLATION, stroke_width=3),
    MarkerCode.CONFLICT: _shape("m0 -9l9 9l-9 9l-9 -9z", width=2),  # a large hollow diamond
    MarkerCode.CRASH: _shape("m-5 -5l10 10m0 -10l-10 10", width=2.8),  # a large cross
    MarkerCode.RESTART: _shape("m-4 5l9 -5l-9 -5z"),  # a triangle that points right
    MarkerCode.STATE_CHANGE: _shape("m0 -4.5l4.5 4.5l-4.5 4.5l-4.5 -4.5z"),  # a diamond
    MarkerCode.ERROR: _letter("!"),
    MarkerCode.INVOKED: _shape("m-4 -3h8l-4 7z"),  # a triangle that points down
    MarkerCode.TIMER: _shape("m-4 -4h8l-8 8h8z", width=1.2),  # an hourglass
    MarkerCode.DISK_WRITE: _shape("m-3.5 -3.5h7v7h-7z"),  # a square
    MarkerCode.SUCCEEDED: _shape("m-4 0l3 4l6 -8", width=1.8),  # a tick
    MarkerCode.FAILED: _shape("m-3 -3l6 6m0 -6l-6 6", width=1.8),  # a small cross
    MarkerCode.OUTCOME_UNKNOWN: _letter("?"),
    MarkerCode.FACT: _shape("m-3 5v-10l8 3l-8 3", width=1.0),  # a flag
    MarkerCode.GAP: lambda x, y: circle(x, y, 4.5, PAPER, stroke=INK, stroke_width=1.5),
}
"""The shape for each of those markers, in the legend's order."""

ON_LANE = (
    MarkerCode.VIOLATION,
    MarkerCode.CONFLICT,
    MarkerCode.CRASH,
    MarkerCode.RESTART,
    MarkerCode.STATE_CHANGE,
    MarkerCode.GAP,
)
"""The markers that are drawn on the node's line, not beside it."""
ROUTINE = (MarkerCode.TIMER, MarkerCode.INVOKED, MarkerCode.SUCCEEDED, MarkerCode.DISK_WRITE)
"""The markers that a dense diagram omits."""
