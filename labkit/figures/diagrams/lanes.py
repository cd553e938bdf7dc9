"""The text form of a space-time diagram: one column per node, with time running downwards.

Each row has a time, a drawing across the lanes, and a description. A row shows a moment or an arrow.
"""

from collections import defaultdict

from labkit.figures.diagrams.causes import outage_of
from labkit.figures.diagrams.scene import NETWORK, Arrow, MarkerCode, Scene, SceneEvent
from labkit.figures.theme import clip
from labkit.reports.formatting import as_words
from labkit.support.state.text import cut

ROWS_MAX = 80
ALL_LANES_WIDTH = 92
"""The number of characters that the lanes share."""
SIGNS = {
    MarkerCode.CRASH: "✗",
    MarkerCode.RESTART: "▲",
    MarkerCode.ERROR: "!",
    MarkerCode.VIOLATION: "‼",
    MarkerCode.DISK_WRITE: "▪",
    MarkerCode.STATE_CHANGE: "◆",
    MarkerCode.TIMER: "⧖",
    MarkerCode.INVOKED: "▽",
    MarkerCode.SUCCEEDED: "✓",
    MarkerCode.FAILED: "✗",
    MarkerCode.OUTCOME_UNKNOWN: "?",
}
"""The symbol for each letter of ``SceneEvent.marks``."""


def as_text(scene: Scene) -> str:
    """Render the scene as a title, a summary, and one line per message or notable event."""
    lane_width = max(9, min(20, ALL_LANES_WIDTH // max(1, len(scene.nodes))))
    names = "".join(cut(name, lane_width - 1).center(lane_width) for name in scene.nodes)
    rows = _rows(scene, lane_width)
    shown = rows[:ROWS_MAX]
    if len(rows) > ROWS_MAX:
        shown.append(f"{'':>10}  ... and {len(rows) - ROWS_MAX} more lines")
    unit = "step" if scene.unit == "step" else "ms"
    header = f"{unit:>10}  {names}".rstrip()
    return "\n".join([scene.title, f"({scene.summary()})", header, *shown])


def _rows(scene: Scene, lane_width: int) -> list[str]:
    """Return, in time order, a row per message sent and per event that has markers or state changes."""
    rows_by_moment: defaultdict[int, list[str]] = defaultdict(list)
    for index, moment in enumerate(scene.moments):
        if moment.marks or moment.changes or moment.sent or moment.note:
            rows_by_moment[index].append(_moment_row(scene, moment, lane_width))
    for arrow in scene.arrows:  # a message follows the event that sent it
        rows_by_moment[arrow.start].append(_arrow_row(scene, arrow, lane_width))

    rows = []
    for index in sorted(rows_by_moment):
        rows += rows_by_moment[index]
    return rows


def _arrow_row(scene: Scene, arrow: Arrow, lane_width: int) -> str:
    lanes = "".join(sign.center(lane_width) for sign in _lane_signs(scene, arrow.sent))
    left_lane, right_lane = sorted((arrow.source, arrow.destination))
    start = left_lane * lane_width + lane_width // 2
    shaft = _shaft(arrow, length=max(1, (right_lane - left_lane) * lane_width))
    drawing = lanes[:start] + shaft + lanes[start + len(shaft) :]
    description = clip(arrow.text, 60) + _ending(scene, arrow)
    return f"{_when(scene, arrow.sent)}  {drawing.rstrip()}   {description}"


def _shaft(arrow: Arrow, length: int) -> str:
    """Draw an arrow such as ``●──Ping──▶``, whose ends are `length` columns apart."""
    name = clip(arrow.type, max(1, length - 5))
    if arrow.source == arrow.destination:
        return "↺"
    inner = name.center(length - 1, "─") if length > 4 else "─" * (length - 1)
    points_right = arrow.source < arrow.destination
    end = {"lost": "✗", "open": "┄"}.get(arrow.fate, "▶" if points_right else "◀")
    return f"●{inner}{end}" if points_right else f"{end}{inner}●"


def _ending(scene: Scene, arrow: Arrow) -> str:
    if arrow.fate == "lost":
        return "  lost"
    if arrow.fate == "open":
        return "  not delivered" if outage_of(scene, arrow) else "  in flight"
    arrival = _when(scene, arrow.received).strip()
    if arrow.fate == "again":
        return f"  duplicate arrives at {arrival}"
    return f"  arrives at {arrival}"


def _moment_row(scene: Scene, moment: SceneEvent, lane_width: int) -> str:
    cells = _lane_signs(scene, moment.at)
    if moment.node != NETWORK:
        cells[moment.node] = "".join(SIGNS.get(mark, "") for mark in dict.fromkeys(moment.marks)) or "·"
    changed = ", ".join(map(as_words, moment.changes))
    description = "; ".join(part for part in (moment.note, moment.text, changed, *moment.effects) if part)
    drawing = "".join(cell.center(lane_width) for cell in cells)
    return f"{_when(scene, moment.at)}  {drawing.rstrip()}   {clip(description, 110)}"


def _lane_signs(scene: Scene, time: float) -> list[str]:
    """Return each node's line at `time`: solid if it is up, dotted if paused, and blank if down."""
    signs = ["│"] * len(scene.nodes)
    for span in scene.spans:
        if span.node != NETWORK and span.start < time < span.end:
            signs[span.node] = " " if span.kind == "down" else "┊"
    return signs


def _when(scene: Scene, time: float) -> str:
    is_before_the_steps = scene.unit == "step" and time < scene.moments[0].at
    if scene.step_numbers or is_before_the_steps:  # a message may come from a step that is not shown
        return f"{scene.step_numbers.get(time, ''):>10}"
    return f"{time:>10.0f}" if scene.unit == "step" else f"{time:>10.1f}"
