"""The proof of the CAP theorem: two runs that Singapore cannot tell apart.

The argument holds for every store, so the runs always use the same one, in the simulator. With R = W = 2,
both sides are available, and Singapore has a message to compare.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import NamedTuple

from labkit.figures import (
    Frame,
    MessageDiagram,
    Scene,
    SceneEvent,
    in_columns,
    picture,
    rect,
    scene_of,
    tag,
    text_at,
)
from labkit.testing import Event, Trace

from .deployment import Deployment
from .regions import ASIA, REGIONS
from .stores import TIMEOUT_MS, Result, Submit, tunable_store

LANES = ("n2", "n1", "n5", "n4")
FRAME = Frame(width=410, left=84, right=10, top=52, lane_spacing=62)
WIDTH, HEIGHT = 2 * FRAME.width + 10, 326
SAME = "#0072B2"
STEP_MS = 250
TITLE = "Singapore cannot tell the two worlds apart"
DESCRIPTION = (
    "Two runs during a partition. Amsterdam writes €4 only in world 2, and its updates to Asia are lost. "
    "In both, Singapore asks every region, hears only €3 from Tokyo, and answers €3."
)


class World(NamedTuple):
    """A run from the partition on. `price` is that of the latest acknowledged write."""

    title: str
    price: str
    trace: Trace


@cache
def two_worlds() -> tuple[World, World]:
    """The run without Amsterdam's write, and the run with it."""
    return _run("World 1: nobody writes", None), _run("World 2: Amsterdam writes €4", "€4")


def _run(title: str, value: str | None) -> World:
    store = Deployment("The store", tunable_store(2, 2, TIMEOUT_MS, two_phase=False))
    store.initialize()
    trace, first = store.run.trace, len(store.run.trace)
    west = [id for region, ids in store.members.items() if region not in ASIA for id in ids]
    store.run.partition(west, [id for region in ASIA for id in store.members[region]])
    if value:
        store.submit("Amsterdam", value)
    store.advance(STEP_MS)
    store.submit("Singapore")
    store.advance(STEP_MS)
    written = [op.value for op in store.operations if op.f == "write" and op.outcome == "ok"]
    return World(title, written[-1], Trace(trace.nodes, trace.rows[first:]))


@cache
def svg() -> str:
    """Both worlds side by side, with Singapore's read at the same place in each."""
    quiet, written = map(_scene, two_worlds())
    _shift(quiet, written.ends[1] - quiet.ends[1])
    quiet.moments.insert(0, SceneEvent(written.ends[0], LANES.index("n1"), "note", "", note="no write"))
    footer = (
        "Time runs to the right. ✕: two messages lost in the partition. "
        "Not shown: clients, São Paulo, repeated updates."
    )
    parts = [
        tag("g", _panel(quiet)),
        tag("g", _panel(written), transform=f"translate({WIDTH - FRAME.width})"),
        text_at(WIDTH / 2, HEIGHT - 5, footer, "middle", fill_opacity=0.8),
    ]
    return picture(parts, WIDTH, HEIGHT, TITLE, DESCRIPTION)


def _scene(world: World) -> Scene:
    scene = scene_of(
        world.trace, world.title, notes=_callout, show=lambda send: getattr(send.data, "round", 0) > 0
    )
    return in_columns(scene, LANES)


def _callout(event: Event) -> str | None:
    if event.kind == "deliver" and isinstance(event.data, Submit):
        return "write" if event.data.value else "read"
    if event.kind == "send" and isinstance(event.data, Result):
        return f"answers {event.data.value}" if REGIONS[event.node] in ASIA else "acknowledged"
    return None


def _shift(scene: Scene, columns: float) -> None:
    scene.moments = [replace(each, at=each.at + columns) for each in scene.moments]
    scene.arrows = [
        each._replace(sent=each.sent + columns, received=each.received + columns) for each in scene.arrows
    ]
    scene.spans = [each._replace(end=each.end + columns) for each in scene.spans]


def _panel(scene: Scene) -> list[str]:
    diagram = MessageDiagram(scene, FRAME)
    ys = [diagram.geometry.y(lane) for lane in range(len(LANES))]
    top, bottom = ys[2] - 31, ys[3] + 34
    return [
        text_at(FRAME.width / 2, 20, scene.title, "middle", font_size=15, font_weight="bold"),
        rect(
            3, top, FRAME.width - 6, bottom - top, SAME, fill_opacity="0.1", stroke=SAME, stroke_width=2, rx=8
        ),
        text_at(
            FRAME.width / 2,
            bottom - 9,
            "identical in both worlds",
            "middle",
            font_size=13,
            font_weight="bold",
        ),
        *(
            text_at(FRAME.left - 3, y + 4, REGIONS[id], "end", font_size=12)
            for id, y in zip(LANES, ys, strict=True)
        ),
        *diagram.parts(),
    ]
