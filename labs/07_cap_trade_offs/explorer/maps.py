"""One store on its map, as SVG: the replicas, the links, and what the latest action did."""

from __future__ import annotations

import json

from labkit.figures import circle, clean, clip, line, rect, tag

from .arrows import draw_messages
from .captions import Caption, caption, waiting
from .drawing import TONES, WIDTH, color, label
from .geometry import BOX_HEIGHT, BOX_WIDTH, POSITIONS, Point, Wall, label_point, wall
from .quorum import Phase
from .regions import LINKS, NAMES, Link, components, delays_ms
from .replay import Replay
from .scene import Held, Scene
from .session import Session, Side

LAND = (
    "M8 70 40 52 96 50 122 66 104 88 108 112 84 140 74 172 90 200 62 190 36 158 14 120Z",
    "M84 204 116 204 152 236 140 272 108 308 96 270 78 232Z",
    "M168 96 178 62 214 48 290 50 376 56 390 80 362 112 346 170 322 200 312 246 292 204 272 196 "
    "262 222 246 180 222 150 216 122Z",
    "M166 140 204 134 226 176 240 196 218 238 200 268 186 222 180 192 156 176Z",
    "M334 286 366 268 392 284 384 308 342 306Z",
)
"""Rough outlines of the continents: the map is schematic."""

SYMBOLS = {"fresh": "✓", "acknowledged": "✓", "stale": "⚠", "unavailable": "✕", "lost": "✕", "pending": "…"}


def draw_map(
    session: Session, side: Side, replay: Replay, tab_index: int | None = None, *, has_latencies: bool = True
) -> str:
    """One store on the map, below the outcome of the latest action. With `tab_index`, links are buttons."""
    scene, result = side.scene, caption(session, side)
    asked = session.last_request[0] if session.last_request else None
    minority = [region for group in components(session.cuts) if len(group) < 3 for region in group]
    parts = [_wall(wall(session.cuts)), draw_messages(scene, session.cuts, replay)]
    for region in NAMES:
        parts.append(_replica(region, scene, replay))
        if region == asked:
            parts.append(_request(region, scene, TONES[result.status], replay))
        if region in minority and not (region == asked and scene.phases):
            x, y = _badge_position(region)
            parts.append(label(x, y + 4, "minority", 11.5, "bad"))
    parts.append(replay.during(0, scene.end_ms, _banner(waiting(session, side), is_final=False)))
    parts.append(replay.after(scene.end_ms, _banner(result, is_final=True)))
    return _land() + _links(session, scene, tab_index, has_latencies) + tag("g", parts, pointer_events="none")


def draw_regions(session: Session, prices: dict[str, str]) -> str:
    """A map with nothing but the links and these prices."""
    boxes = [_box(region, Held(price, False), "", is_final=True) for region, price in prices.items()]
    return _land() + _links(session, Scene({}, {}), None, False) + _wall(wall(session.cuts)) + "".join(boxes)


def _land() -> str:
    land = {"fill": color("band"), "stroke": color("band"), "stroke_width": 10, "stroke_linejoin": "round"}
    return tag("path", d="".join(LAND), transform="translate(0 14) scale(1 0.84)", opacity=0.6, **land)


def _banner(words: Caption, is_final: bool) -> str:
    tone = TONES.get(words.status, "soft")
    outcome = f"{SYMBOLS.get(words.status, '')} {clip(words.outcome, 46)}".strip()
    parts = [
        rect(
            1, 1, WIDTH - 2, 41, color(f"{tone}-fill"), rx=6, stroke=color(tone if words.status else "edge")
        ),
        label(
            WIDTH / 2,
            18 if words.cause else 26,
            outcome,
            13.5,
            font_weight=600,
            class_="cx-outcome" if is_final else None,
        ),
    ]
    if words.cause:
        parts.append(label(WIDTH / 2, 35, clip(words.cause, 66), 11.5, class_="cx-cause"))
    return "".join(parts)


def _links(session: Session, scene: Scene, tab_index: int | None, has_latencies: bool) -> str:
    """Links fade behind an action's messages. A cut link needs no label if a wall or a lost message marks it."""
    is_faint = bool(session.last_request or scene.hops)
    barrier, used = wall(session.cuts), [set(hop.route) for hop in scene.hops]
    wires, labels = [], []
    for link in LINKS:
        is_cut = link in session.cuts
        is_walled = barrier is not None and link in barrier.links
        is_marked = is_walled or set(link) in used
        (x1, y1), (x2, y2) = (POSITIONS[end] for end in link)
        if is_cut:
            paint = color("wire" if is_walled else "bad")
            wires.append(line(x1, y1, x2, y2, paint, stroke_dasharray="2 5", opacity=0.5 if is_walled else 1))
        else:
            wires.append(line(x1, y1, x2, y2, color("wire"), 1.6, opacity=0.3 if is_faint else 1))
        has_label = not is_marked if is_cut else has_latencies and not is_faint
        labels.append(_link(link, is_cut, has_label, tab_index))
    return "".join(wires + labels)


def _link(link: Link, is_cut: bool, has_label: bool, tab_index: int | None) -> str:
    """The label in the middle of a link, and the area that takes clicks."""
    (x1, y1), (x2, y2) = (POSITIONS[end] for end in link)
    (x, y), round_trip = label_point(link), f"{2 * delays_ms()[link]:.0f} ms"
    width, tone = (32, "bad") if is_cut else (46, "soft")
    pill = rect(x - width / 2, y - 8, width, 16, color("paper"), rx=8, stroke=color(tone), class_="cx-pill")
    pill += label(x, y + 4, "cut" if is_cut else round_trip, 11, tone)
    if tab_index is None:
        return pill if has_label else ""
    hint = tag("title", clean(f"{link[0]} to {link[1]}: {round_trip} round trip. Click to cut or restore."))
    target = line(x1, y1, x2, y2, "transparent", 12, class_="cx-target")
    return tag(
        "g",
        [hint, target, tag("g", pill, class_="cx-link-label", opacity=None if has_label else 0)],
        role="button",
        tabindex=tab_index,
        aria_label=f"Cut the link between {link[0]} and {link[1]}",
        aria_pressed=str(is_cut).lower(),
        data_command=json.dumps(["toggle", *link]),
    )


def _wall(barrier: Wall | None) -> str:
    if barrier is None:
        return ""
    (x1, y1), (x2, y2) = barrier.start.towards(barrier.end, -30), barrier.end.towards(barrier.start, -30)
    band = line(x1, y1, x2, y2, color("bad"), 11, opacity=0.2, stroke_linecap="round")
    return band + line(x1, y1, x2, y2, color("bad"), 1.6, stroke_dasharray="6 4")


def _replica(region: str, scene: Scene, replay: Replay) -> str:
    before, after = scene.before[region], scene.after[region]
    changed_ms = 0 if before == after else scene.changed_ms.get(region, scene.end_ms)
    lost = before.value if before.value in scene.lost else ""
    earlier = replay.during(0, changed_ms, _box(region, before, "", is_final=False))
    return tag(
        "g", [earlier, replay.after(changed_ms, _box(region, after, lost, is_final=True))], data_region=region
    )


def _box(region: str, held: Held, lost: str, is_final: bool) -> str:
    """A replica's value. A `lost` write that it held until now is struck out beside it."""
    x, y = POSITIONS[region]
    fill, edge, shift, note = "paper", "ink", 0, ""
    if lost:
        fill, edge, shift = "bad-fill", "bad", 19
        note = label(x - 19, y + 14, lost, 15, "bad", font_weight=600, class_="cx-lost")
        note += line(x - 33, y + 13, x - 5, y + 4, color("bad"), 1.5)
    elif held.is_stale:
        fill, edge, shift = "warn-fill", "warn", -19
        note = label(x + 19, y + 13, "stale", 11.5, "warn", font_weight=600)
    size = 18 if len(held.value) < 3 else 15
    value = label(
        x + shift, y + 14, clip(held.value, 7), size, font_weight=700, class_="cx-value" if is_final else None
    )
    return _frame(region, color(fill), edge, 1.2) + label(x, y - 6, region, 12) + value + note


def _frame(region: str, fill: str, tone: str, width: float) -> str:
    x, y = POSITIONS[region]
    left, top = x - BOX_WIDTH / 2, y - BOX_HEIGHT / 2
    return rect(left, top, BOX_WIDTH, BOX_HEIGHT, fill, rx=8, stroke=color(tone), stroke_width=width)


def _request(region: str, scene: Scene, tone: str, replay: Replay) -> str:
    """Mark the region that was asked, and count its replies as they arrive."""
    counts = [
        (time_ms, phase, count)
        for phase in scene.phases
        for count, time_ms in enumerate([phase.start_ms, *phase.replies.values()])
    ]
    ends = [*(time_ms for time_ms, _, _ in counts[1:]), scene.end_ms]
    parts = [replay.during(0, scene.end_ms, _frame(region, "none", "accent", 3))]
    for (start_ms, phase, count), end_ms in zip(counts, ends, strict=False):
        parts.append(replay.during(start_ms, end_ms, _tally(region, phase, count, "accent")))
    final = _frame(region, "none", tone, 3)
    if scene.phases:
        last = scene.phases[-1]
        final += tag("g", _tally(region, last, len(last.replies), tone), class_="cx-tally")
    return "".join(parts) + replay.after(scene.end_ms, final)


def _tally(region: str, phase: Phase, count: int, tone: str) -> str:
    """A circle for each reply that is needed, filled if it has arrived."""
    (x, y), width = _badge_position(region), 54 + 13 * phase.needed
    left = min(max(0, x - width / 2), WIDTH - width)
    parts = [rect(left, y - 10, width, 20, color(tone), rx=10)]
    for index in range(phase.needed):
        fill = color("paper") if index < count else "none"
        parts.append(circle(left + 12 + 13 * index, y, 4.3, fill, stroke=color("paper"), stroke_width=1.4))
    parts.append(label(left + width - 26, y + 4, f"{count} of {phase.needed}", 12, "paper", font_weight=700))
    return "".join(parts)


def _badge_position(region: str) -> Point:
    x, y = POSITIONS[region]
    return Point(x, y + 29 if region in ("São Paulo", "Singapore") else y - 29)
