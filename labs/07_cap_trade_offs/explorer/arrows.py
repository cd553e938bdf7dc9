"""The messages on a map: one arrow for each direction of a link that the action used."""

from __future__ import annotations

from labkit.figures import arrow_head, circle, line, rect, tag

from .drawing import color, label
from .geometry import Point, cut_point, lane
from .regions import Link
from .replay import Replay
from .scene import Hop, Scene

TONES = {"message": "accent", "reply": "good", "not waited for": "wire", "lost": "bad"}
"""The kinds of arrow, as the legend names them."""

MOST_DOTS = 12
"""How many messages travel along one arrow. A client that never gives up can send hundreds."""


def draw_messages(scene: Scene, cuts: frozenset[Link], replay: Replay) -> str:
    """All arrows of a scene. Retransmissions and later phases travel along the same arrow."""
    routes: dict[tuple[str, str], list[Hop]] = {}
    for hop in scene.hops:
        routes.setdefault(hop.route, []).append(hop)
    parts = []
    for (source, destination), hops in routes.items():
        opposite = routes.get((destination, source), [])
        kind = _kind(hops, opposite)
        start, end = lane(source, destination, 5 if opposite else 0)
        if kind == "lost":
            end = cut_point(source, destination, cuts)
        arrow = _arrow(hops, kind, start, end, replay)
        parts.append(tag("g", arrow, data_route=f"{source} to {destination}", data_kind=kind))
    parts += [replay.after(hop.end_ms, _price(hop)) for hop in scene.hops if hop.value]
    return "".join(parts)


def sample(kind: str) -> str:
    """A short arrow for the legend."""
    return straight(kind, Point(0, 7), Point(16 if kind == "lost" else 22, 7))


def straight(kind: str, start: Point, end: Point) -> str:
    """An arrow that does not move."""
    return _shaft(kind, start, end) + _tip(kind, start, end)


def _kind(hops: list[Hop], opposite: list[Hop]) -> str:
    first = hops[0]
    if first.is_lost:
        return "lost"
    if all(hop.is_late for hop in hops):
        return "not waited for"
    return "reply" if opposite and opposite[0].end_ms <= first.start_ms and not first.value else "message"


def _arrow(hops: list[Hop], kind: str, start: Point, end: Point, replay: Replay) -> list[str]:
    first, paint = hops[0], color(TONES[kind])
    dot = circle(start.x, start.y, 5.5, paint, stroke=color("paper"))
    return [
        replay.growing(first.start_ms, first.end_ms, _shaft(kind, start, end)),
        replay.after(first.end_ms, _tip(kind, start, end)),
        *(replay.moving(hop.start_ms, hop.end_ms, dot, start, end) for hop in hops[:MOST_DOTS]),
    ]


def _price(hop: Hop) -> str:
    start, end = lane(*hop.route, 0)
    return price_tag(end.towards(start, 30), hop.value)


def price_tag(at: Point, value: str) -> str:
    """The price that a message carries."""
    x, y = at
    pill = rect(x - 14, y - 8, 28, 16, color("accent"), rx=8, stroke=color("paper"))
    return pill + label(x, y + 4, value, 11, "paper", font_weight=700)


def _shaft(kind: str, start: Point, end: Point) -> str:
    short = end.towards(start, 4)
    width = 1.4 if kind == "not waited for" else 2.8
    return line(start.x, start.y, short.x, short.y, color(TONES[kind]), width, pathLength=1)


def _tip(kind: str, start: Point, end: Point) -> str:
    paint = color(TONES[kind])
    if kind == "lost":
        strokes = f"M{end.x - 3:.1f} {end.y - 3:.1f}l6 6m0 -6l-6 6"
        return circle(end.x, end.y, 7, paint) + tag(
            "path", d=strokes, stroke=color("paper"), stroke_width=1.8
        )
    head = arrow_head(start.x, start.y, end.x, end.y)
    return tag("path", d=head, fill=paint, stroke=paint, stroke_width=2, stroke_linejoin="round")
