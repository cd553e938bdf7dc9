"""SVG figures for questions. They are black on opaque white, to be legible in print and in dark themes."""

from __future__ import annotations

import math
from html import escape
from typing import Any

from labkit.notebook.study.question_format import Figure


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
    return f'<text x="{_round(x)}" y="{_round(y) + 5}">{escape(str(text))}</text>'


def _line(x1: float, y1: float, x2: float, y2: float, colour: str = "black") -> str:
    return f'<path d="M{_round(x1)} {_round(y1)}L{_round(x2)} {_round(y2)}" stroke="{colour}"/>'


def _box(x: float, y: float, width: int, height: int) -> str:
    corner = f'x="{_round(x)}" y="{_round(y)}"'
    return f'<rect {corner} width="{width}" height="{height}" fill="white" stroke="black"/>'


def _circle(x: float, y: float, radius: int, fill: str = "white") -> str:
    return f'<circle cx="{_round(x)}" cy="{_round(y)}" r="{radius}" fill="{fill}" stroke="black"/>'


def _arrow(x1: float, y1: float, x2: float, y2: float, gap: int = 0) -> str:
    length = math.hypot(x2 - x1, y2 - y1)
    dx, dy = (x2 - x1) / length, (y2 - y1) / length
    x, y = x2 - gap * dx, y2 - gap * dy
    head = [
        (x, y),
        (x - 11 * dx - 4 * dy, y - 11 * dy + 4 * dx),
        (x - 11 * dx + 4 * dy, y - 11 * dy - 4 * dx),
    ]
    points = " ".join(f"{_round(a)},{_round(b)}" for a, b in head)
    return _line(x1, y1, x, y) + f'<polygon points="{points}"/>'


def space_time(processes: dict[str, list[str]], order: list[str], messages: list[list[str]]) -> Figure:
    """Draw a space-time diagram: one line per process, with the events from left to right in `order`."""
    at: dict[str, tuple[int, int]] = {}
    shapes = []
    for row, (process, events) in enumerate(processes.items()):
        y = 22 + 66 * row
        at |= {event: (72 + 50 * order.index(event), y) for event in events}
        shapes += [_text(20, y, process), _line(40, y, 610, y, "gray")]
    shapes += [_arrow(*at[send], *at[receive], gap=11) for send, receive in messages]
    shapes += [_circle(x, y, 11) + _text(x, y, event) for event, (x, y) in at.items()]
    lines = (f"{process} has the events {', '.join(events)}." for process, events in processes.items())
    return _figure(620, 176, shapes, "A space-time diagram. " + " ".join(lines))


def history(name: str, operations: list[dict[str, Any]]) -> Figure:
    """Draw each operation as a bar from its start time to its end time, with one row per client."""
    shapes = [_text(24, 14, name)]
    for time in range(max(op["end"] for op in operations) + 1):
        shapes += [_line(52 + 26 * time, 26, 52 + 26 * time, 132, "silver"), _text(52 + 26 * time, 14, time)]
    shapes += [_text(24, 45 + 34 * row, f"c{row + 1}") for row in range(3)]
    spoken = []
    for op in operations:
        x, y, width = 52 + 26 * op["start"], 45 + 34 * op["client"], 26 * (op["end"] - op["start"])
        label = f"{op['f']} {op['key']}={op['value']}"
        shapes += [_box(x, y - 12, width, 24), _text(x + width / 2, y, label)]
        spoken.append(f"c{op['client'] + 1}: {label} from time {op['start']} to {op['end']}.")
    return _figure(620, 138, shapes, f"History {name}. " + " ".join(spoken))


def raft_logs(logs: dict[str, list[int]]) -> Figure:
    """Draw each server's Raft log as a row of boxes. Each box shows the term of an entry."""
    longest = max(map(len, logs.values()))
    shapes = [_text(30, 14, "index"), *(_text(78 + 36 * i, 14, i + 1) for i in range(longest))]
    for row, (server, log) in enumerate(logs.items()):
        y = 42 + 31 * row
        shapes.append(_text(30, y, server))
        shapes += [_box(60 + 36 * i, y - 12, 36, 24) + _text(78 + 36 * i, y, t) for i, t in enumerate(log)]
    spoken = " ".join(f"{server}: {', '.join(map(str, log))}." for server, log in logs.items())
    return _figure(72 + 36 * longest, 188, shapes, f"The terms of the log entries, from index 1. {spoken}")


def ring(tokens: dict[int, str], keys: dict[str, int]) -> Figure:
    """Draw a consistent-hashing ring of 100 positions, with servers labelled outside and keys inside."""

    def at(position: int, radius: int) -> tuple[float, float]:
        angle = position * math.tau / 100
        return 170 + radius * math.sin(angle), 150 - radius * math.cos(angle)

    shapes = [_circle(170, 150, 116), _line(*at(0, 108), *at(0, 124)), _text(*at(0, 136), 0)]
    shapes += [_text(170, 141, "positions increase"), _text(170, 159, "clockwise")]
    for position, server in tokens.items():
        x, y = at(position, 116)
        shapes += [_box(x - 5, y - 5, 10, 10), _text(*at(position, 135), server)]
    for key, position in keys.items():
        shapes += [_circle(*at(position, 116), 4, "black"), _text(*at(position, 98), key)]
    return _figure(340, 300, shapes, "The ring, with the tokens as squares and the keys as dots.")
