"""The tour's last step: a write and the read that follows it, drawn to scale on a time axis."""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from labkit.figures import line, rect, tag

from .arrows import price_tag, straight
from .captions import result_of
from .drawing import TONES, color, label
from .geometry import Point
from .maps import SYMBOLS
from .messages import Message, carrier_of, handlers_since
from .metrics import Request
from .scene import Hop, Scene
from .session import Side

WRITER, READER = "São Paulo", "Singapore"
"""The two regions that are farthest apart, so that the read can also win on real processes."""

LANES: dict[str, float] = {WRITER: 30, "Virginia": 54, "Amsterdam": 74, "Tokyo": 94, READER: 118}
WIDTH, HEIGHT, LEFT, RIGHT = 820, 146, 84, 800


class Race(NamedTuple):
    """Times count from the start of the step. `update` brought the new price to the reader's replica."""

    write: Request
    read: Request
    waited_for: list[Hop]
    update: Message | None

    @property
    def has_overtaken(self) -> bool:
        """Did the read return before the update arrived?"""
        return self.update is not None and self.read.end_ms < self.update.arrived_ms

    @property
    def end_ms(self) -> float:
        """The time of the last event in the picture."""
        return max(self.write.end_ms, self.read.end_ms, self.update.arrived_ms if self.update else 0)


def race_of(side: Side) -> Race | None:
    """The latest action's write and read; None if a client was too busy to start one of them."""
    write, read = side.user_requests[-2:]
    if write is None or read is None:
        return None
    hops, requests = [], []
    for request in (write, read):
        operation, scene = side.operation_of(request), Scene(side.scene.after, side.scene.after)
        scene.trace_request(operation, side.deployment, side.store, side.began_us)
        replies = [hop for hop in scene.hops if not hop.is_late and hop.end_ms <= scene.end_ms]
        senders = {request.region, *(hop.route[0] for hop in replies)}
        hops += [hop for hop in replies if hop.route[1] in senders]
        start_ms = ((operation.invoked_us or 0) - side.began_us) / 1000
        requests.append(replace(request, start_ms=start_ms, end_ms=start_ms + request.latency_ms))
    handlers = handlers_since(side.deployment.run.trace, side.began_us)
    is_applied = write.value in side.deployment.replicas[READER] or not side.deployment.shows_values
    update = carrier_of(write.value or "", READER, handlers) if is_applied else None
    return Race(requests[0], requests[1], hops, update)


def draw_race(race: Race, window_ms: float) -> str:
    """One lane for each region, with the two requests as bars."""

    def at(time_ms: float, region: str) -> Point:
        return Point(LEFT + time_ms / window_ms * (RIGHT - LEFT), LANES[region])

    lanes, events = [label(WIDTH, HEIGHT - 6, "time →", 12, "soft", text_anchor="end")], []
    for region, y in LANES.items():
        tone = "ink" if region in (WRITER, READER) else "soft"
        lanes += [
            label(LEFT - 10, y + 4, region, 12, tone, text_anchor="end"),
            line(LEFT, y, WIDTH, y, color("edge")),
        ]
    for hop in race.waited_for:
        events.append(
            line(*at(hop.start_ms, hop.route[0]), *at(hop.end_ms, hop.route[1]), color("accent"), 1.2)
        )
    outcomes = []
    for request, offset in ((race.write, -13), (race.read, 22)):
        (left, y), (right, _) = at(request.start_ms, request.region), at(request.end_ms, request.region)
        tone = TONES[request.status]
        events.append(rect(left, y - 7, max(3, right - left), 14, color(tone)))
        x = min(left, RIGHT - 270)
        outcomes.append(
            label(x, y + offset, _outcome(request), 14, tone, text_anchor="start", font_weight=700)
        )
    if update := race.update:
        start, end = at(update.sent_ms, update.route[0]), at(update.arrived_ms, READER)
        events.append(straight("message", start, end))
        events.append(price_tag(end.towards(start, 44), race.write.value or ""))
    return "".join(lanes) + tag("g", events, class_="cx-wipe") + tag("g", outcomes, class_="cx-conclusion")


def _outcome(request: Request) -> str:
    asked = f"Write {request.value}" if request.kind == "write" else "Read"
    return f"{SYMBOLS[request.status]} {asked}: {result_of(request)}"
