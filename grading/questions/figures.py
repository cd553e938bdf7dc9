"""SVG figures for questions. They are black on opaque white, to be legible in print and in dark themes."""

import math
from html import escape
from typing import Any

from labkit.course.study.question_format import Figure

# All lengths are in pixels.
_FULL_WIDTH = 620
_HEADER_Y = 14
_BASELINE_OFFSET = 5
_BOX_HEIGHT = 24
_EVENT_RADIUS = 11
_ARROWHEAD_LENGTH = 11
_ARROWHEAD_HALF_WIDTH = 4


def _figure(width: int, height: int, shapes: list[str], description: str) -> Figure:
    return Figure(
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="14" text-anchor="middle">'
        f'<rect width="{width}" height="{height}" fill="white"/>{"".join(shapes)}</svg>',
        description,
    )


def _round(value: float) -> int:
    """Round a coordinate in two steps, so that floating-point differences between platforms vanish."""
    return round(round(value, 4))


def _text(x: float, y: float, text: object) -> str:
    return f'<text x="{_round(x)}" y="{_round(y) + _BASELINE_OFFSET}">{escape(str(text))}</text>'


def _line(x1: float, y1: float, x2: float, y2: float, colour: str = "black") -> str:
    return f'<path d="M{_round(x1)} {_round(y1)}L{_round(x2)} {_round(y2)}" stroke="{colour}"/>'


def _box(x: float, y: float, width: int, height: int) -> str:
    corner = f'x="{_round(x)}" y="{_round(y)}"'
    return f'<rect {corner} width="{width}" height="{height}" fill="white" stroke="black"/>'


def _labelled_box(left: int, middle_y: int, width: int, label: object) -> str:
    box = _box(left, middle_y - _BOX_HEIGHT / 2, width, _BOX_HEIGHT)
    return box + _text(left + width / 2, middle_y, label)


def _circle(x: float, y: float, radius: int, fill: str = "white") -> str:
    return f'<circle cx="{_round(x)}" cy="{_round(y)}" r="{radius}" fill="{fill}" stroke="black"/>'


def _arrow(x1: float, y1: float, x2: float, y2: float, gap: int = 0) -> str:
    """Draw an arrow whose tip stops `gap` pixels before (x2, y2)."""
    length = math.hypot(x2 - x1, y2 - y1)
    dx = (x2 - x1) / length
    dy = (y2 - y1) / length
    tip_x = x2 - gap * dx
    tip_y = y2 - gap * dy
    base_x = tip_x - _ARROWHEAD_LENGTH * dx
    base_y = tip_y - _ARROWHEAD_LENGTH * dy
    head = [
        (tip_x, tip_y),
        (base_x - _ARROWHEAD_HALF_WIDTH * dy, base_y + _ARROWHEAD_HALF_WIDTH * dx),
        (base_x + _ARROWHEAD_HALF_WIDTH * dy, base_y - _ARROWHEAD_HALF_WIDTH * dx),
    ]
    points = " ".join(f"{_round(x)},{_round(y)}" for x, y in head)
    return _line(x1, y1, tip_x, tip_y) + f'<polygon points="{points}"/>'


def space_time(processes: dict[str, list[str]], order: list[str], messages: list[list[str]]) -> Figure:
    """Draw a space-time diagram: one line per process, with the events from left to right in `order`.

    `processes` has the names of each process's events. A message is [send event, receive event].
    """
    row_height = 66
    event_spacing = 50

    centres: dict[str, tuple[int, int]] = {}
    shapes = []
    for row, (process, events) in enumerate(processes.items()):
        y = 22 + row_height * row
        for event in events:
            centres[event] = (72 + event_spacing * order.index(event), y)
        shapes += [_text(20, y, process), _line(40, y, 610, y, "gray")]
    for send, receive in messages:
        shapes.append(_arrow(*centres[send], *centres[receive], gap=_EVENT_RADIUS))
    for event, (x, y) in centres.items():
        shapes += [_circle(x, y, _EVENT_RADIUS), _text(x, y, event)]

    lines = (f"{process} has the events {', '.join(events)}." for process, events in processes.items())
    return _figure(
        width=_FULL_WIDTH, height=176, shapes=shapes, description="A space-time diagram. " + " ".join(lines)
    )


def history(name: str, operations: list[dict[str, Any]]) -> Figure:
    """Draw each operation as a bar from its "start" time to its "end" time, in the row of its "client".

    The label, such as "write x=1", consists of the operation's function "f", its "key" and its "value".
    """
    label_x = 24
    origin_x = 52
    tick_width = 26
    client_y = [45, 79, 113]

    shapes = [_text(label_x, _HEADER_Y, name)]
    for time in range(max(op["end"] for op in operations) + 1):
        x = origin_x + tick_width * time
        shapes += [_line(x, 26, x, 132, "silver"), _text(x, _HEADER_Y, time)]
    for number, y in enumerate(client_y, 1):
        shapes.append(_text(label_x, y, f"c{number}"))

    alt_text = []
    for op in operations:
        x = origin_x + tick_width * op["start"]
        width = tick_width * (op["end"] - op["start"])
        label = f"{op['f']} {op['key']}={op['value']}"
        shapes.append(_labelled_box(x, client_y[op["client"]], width, label))
        alt_text.append(f"c{op['client'] + 1}: {label} from time {op['start']} to {op['end']}.")
    return _figure(
        width=_FULL_WIDTH, height=138, shapes=shapes, description=f"History {name}. " + " ".join(alt_text)
    )


def raft_logs(logs: dict[str, list[int]]) -> Figure:
    """Draw each server's Raft log as a row of boxes. Each box shows the term of an entry."""
    longest = max(map(len, logs.values()))
    label_x = 30
    origin_x = 60
    entry_width = 36
    row_height = 31

    shapes = [_text(label_x, _HEADER_Y, "index")]
    for column in range(longest):
        shapes.append(_text(origin_x + entry_width * (column + 0.5), _HEADER_Y, column + 1))
    for row, (server, log) in enumerate(logs.items()):
        y = 42 + row_height * row
        shapes.append(_text(label_x, y, server))
        for column, term in enumerate(log):
            shapes.append(_labelled_box(origin_x + entry_width * column, y, entry_width, term))

    alt_text = " ".join(f"{server}: {', '.join(map(str, log))}." for server, log in logs.items())
    return _figure(
        width=72 + entry_width * longest,
        height=188,
        shapes=shapes,
        description=f"The terms of the log entries, from index 1. {alt_text}",
    )


def ring(tokens: dict[int, str], keys: dict[str, int]) -> Figure:
    """Draw a consistent-hashing ring of 100 positions, with servers labelled outside and keys inside."""

    centre_x = 170
    centre_y = 150
    radius = 116

    def point(position: int, outward: int = 0) -> tuple[float, float]:
        """Return the coordinates of a position, moved `outward` pixels away from the centre."""
        angle = position * math.tau / 100
        distance = radius + outward
        return centre_x + distance * math.sin(angle), centre_y - distance * math.cos(angle)

    shapes = [
        _circle(centre_x, centre_y, radius),
        _line(*point(0, outward=-8), *point(0, outward=8)),
        _text(*point(0, outward=20), "0"),
        _text(centre_x, centre_y - 9, "positions increase"),
        _text(centre_x, centre_y + 9, "clockwise"),
    ]
    for position, server in tokens.items():
        x, y = point(position)
        shapes.append(_box(x - 5, y - 5, width=10, height=10))
        shapes.append(_text(*point(position, outward=19), server))
    for key, position in keys.items():
        shapes.append(_circle(*point(position), radius=4, fill="black"))
        shapes.append(_text(*point(position, outward=-18), key))
    return _figure(
        width=340,
        height=300,
        shapes=shapes,
        description="The ring, with the tokens as squares and the keys as dots.",
    )
