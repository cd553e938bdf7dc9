"""The live view of the CAP explorer, as HTML. A control sends the command in its ``data-command``."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any

from labkit.figures import clean, rect, tag

from . import arrows, captions, drawing
from .availability import DEFINITION
from .drawing import STRIPS_HEIGHT, WIDTH
from .geometry import MAP_HEIGHT
from .maps import draw_map
from .metrics import DEFINITIONS, Report, strip
from .picture import LEGEND, MARKER_LEGEND
from .regions import ASIA, NAMES, components
from .replay import Replay
from .session import READ_EVERY_MS, Session, Side
from .tour import INTRODUCTION as INTRODUCTION

BACKGROUND_READS = (
    f"The strips and figures also count background reads: for a second after each action, "
    f"every region reads every {READ_EVERY_MS} ms."
)
STATIC_NOTE = "<p><i>This is a static picture of a simulated run.</i></p>"
REPLAY = '<button type="button" class="cx-replay">Replay</button>'
"""explorer.js handles this button without the kernel."""


def element(name: str, content: Iterable[str] | str = "", /, **attributes: Any) -> str:
    """An HTML element. Unlike in SVG, an empty one needs its closing tag."""
    return tag(name, "".join(content) or " ", **attributes)


def render(session: Session, guide: str, stage: str = "", *, commands: int, is_busy: bool) -> str:
    """The whole view: the markup of the `guide`, and then a `stage` of the tour, or else everything.

    The number of `commands` so far makes every answer to a click differ, which ends the view's busy state.
    """
    replay = Replay(side.scene for side in session.sides)
    parts = [
        tag("svg", drawing.patterns(), class_="cx-patterns", aria_hidden="true"),
        guide,
        stage or _free_play(session, replay),
    ]
    state = {"data_commands": commands, "data_closed": session.is_closed or None}
    look = {"class_": "cx-tour" if stage else "cx-free", "style": f"--end:{replay.end_ms}ms"}
    return element("div", parts, aria_busy=str(is_busy).lower(), **state, **look)


def _free_play(session: Session, replay: Replay) -> str:
    measured = [results(session), columns(map(_measurements, session.sides))]
    parts = [
        maps(session, replay, is_free_play=True),
        "" if session.is_closed else _controls(session),
        element("div", measured, class_="cx-conclusion"),
        element("div", f"{DEFINITION} {BACKGROUND_READS}", class_="cx-note-reads lk-caption"),
        strip_legend(),
        _definitions(session),
    ]
    return "".join(parts)


def columns(parts: Iterable[str]) -> str:
    """Two parts side by side."""
    return element("div", parts, class_="cx-columns")


def maps(session: Session, replay: Replay, *, is_free_play: bool = False) -> str:
    """Both maps. Only in free play do the links show their latencies and take clicks."""
    both = [
        _map(session, side, replay, -index if is_free_play else None)
        for index, side in enumerate(session.sides)
    ]
    is_partitioned = len(components(session.cuts)) > 1
    network = element(
        "div", clean(session.describe_network()), class_="cx-network", data_partitioned=is_partitioned
    )
    return columns(both) + element("div", [network, _arrow_legend(replay)], class_="cx-below-maps")


def results(session: Session) -> str:
    """Both stores' verdicts, availability and strips."""
    return columns(_results(session, side) for side in session.sides)


def heading(side: Side) -> str:
    """A store's name and description."""
    return element(
        "div", [element("b", clean(side.name)), element("span", clean(side.description))], class_="cx-heading"
    )


def button(text: str, *command: str, **attributes: Any) -> str:
    """A button that sends `command` to the kernel."""
    return element("button", clean(text), type="button", data_command=json.dumps(command), **attributes)


def _controls(session: Session) -> str:
    def row(name: str, buttons: Iterable[str]) -> str:
        return element("div", [element("span", clean(name)), *buttons], class_="cx-row", role="group")

    def per_region(command: str, name: str) -> list[str]:
        return [button(region, command, region, aria_label=f"{name} {region}") for region in NAMES]

    network = [button("Cut off Asia", "cut", *ASIA), button("Heal", "heal"), button("Reset", "reset")]
    if session.on != "simulator":
        network.append(button("Stop processes", "close"))
    rows = [
        row(f"Write {session.next_value} in", per_region("write", "Write in")),
        row("Read in", per_region("read", "Read in")),
        row("Isolate", per_region("cut", "Isolate")),
    ]
    parts = [
        element("legend", "These buttons act on both stores"),
        element("div", rows, class_="cx-rows"),
        element("div", network, class_="cx-network-buttons"),
    ]
    return element("fieldset", parts, class_="cx-controls")


def _map(session: Session, side: Side, replay: Replay, tab_index: int | None) -> str:
    """One store on its map. Both maps take clicks, but only the first is in the tab order."""
    drawn = draw_map(session, side, replay, tab_index, has_latencies=tab_index is not None)
    size, words = f"0 0 {WIDTH} {MAP_HEIGHT}", " ".join(captions.routes(side.scene))
    parts = [
        heading(side),
        tag("svg", drawn, viewBox=size, role="group", aria_label=words),
    ]
    return element("div", parts, class_="cx-store cx-map", role="group", aria_label=f"{side.name}: replicas")


def _arrow_legend(replay: Replay) -> str:
    """The kinds of arrow, once there is something to replay."""
    if not replay.has_motion:
        return ""
    samples = [
        element("span", [tag("svg", arrows.sample(kind), width=24, height=14), kind]) for kind in arrows.TONES
    ]
    return element("div", [*samples, REPLAY], class_="cx-legend")


def _results(session: Session, side: Side) -> str:
    """One store's verdicts, availability and strips."""
    name = f"{side.name}: what clients saw"
    verdicts = [
        element("div", [quality, banner(text, False if is_refuted else None)], data_property=quality)
        for quality, (text, is_refuted) in captions.verdicts(side).items()
    ]
    parts = [
        element("b", clean(name)),
        element("div", verdicts, class_="cx-verdicts"),
        _availability(side.report, has_cuts=bool(session.cuts)),
        strips(session, side),
    ]
    return element("div", parts, class_="cx-store cx-results", role="group", aria_label=name)


def strips(session: Session, side: Side) -> str:
    """The results that each region's clients got from one store over time."""
    size, words = f"0 0 {WIDTH} {STRIPS_HEIGHT}", _strips_in_words(session, side)
    return tag("svg", drawing.draw_strips(session, side), viewBox=size, role="img", aria_label=words)


def _availability(report: Report, *, has_cuts: bool) -> str:
    """Reads and writes for each side of the latest partition."""
    rows = [[element("th", text, scope="col") for text in (captions.AVAILABILITY_HEADING, "reads", "writes")]]
    for regions, *shares in report.sides:
        cells = [
            element(
                "td", captions.share_text(share), style=f"color:{drawing.color(drawing.share_tone(share))}"
            )
            for share in shares
        ]
        rows.append([element("th", ", ".join(regions), scope="row"), *cells])
    if not report.sides:
        reason = "All regions are still connected" if has_cuts else "No partition yet"
        rows.append([element("th", reason, scope="row"), element("td", "–"), element("td", "–")])
    return element("div", element("table", [element("tr", row) for row in rows]), class_="cx-availability")


def _measurements(side: Side) -> str:
    parts = [element("b", clean(side.name)), figures(side.report)]
    if pids := side.deployment.pids:
        text = ", ".join(f"{region} {pid}" for region, pid in pids.items())
        parts.append(element("div", clean(f"Process ids of the replicas: {text}"), class_="lk-caption"))
    return element("div", parts, class_="cx-store")


def figures(report: Report) -> str:
    """The numbers of a report, side by side."""
    cells = [
        element("div", [element("b", clean(value)), element("span", name)], data_figure=name)
        for name, value in captions.figures_of(report).items()
    ]
    return element("div", cells, class_="cx-figures")


def banner(text: str, verdict: bool | None) -> str:
    """A verdict: green for True, red for False, and neutral for None."""
    return element("div", clean(text), class_="cx-verdict", data_verdict=str(verdict))


def _strips_in_words(session: Session, side: Side) -> str:
    strips = {region: strip(side.requests, region, session.now_ms) for region in NAMES}
    told = (
        f"{at}: {', then '.join(span.status for span in spans[-4:])}."
        for at, spans in strips.items()
        if spans
    )
    return " ".join(told) or "No requests yet."


def strip_legend() -> str:
    """The fills and the markers of the strips."""
    swatches = [
        element("span", [tag("svg", rect(0, 0, 22, 13, drawing.fill(name)), width=22, height=13), name])
        for name in LEGEND
    ]
    return element("div", [*swatches, element("span", MARKER_LEGEND)], class_="cx-legend")


def _definitions(session: Session) -> str:
    where = "the simulator" if session.on == "simulator" else "real processes, with measured delays added"
    notes = {
        "Arrows": (
            "The messages of your request until its response or timeout, replayed in slow motion. "
            "After a change to the network, the messages that brought a replica a new value."
        ),
        "Strips": (
            "A region sends one request at a time, and its strip shows the outcome of the latest one. "
            "The clock stops between actions."
        ),
        "Links": "Each label is a measured round-trip time. A cut link drops all messages in both directions.",
        **DEFINITIONS,
    }
    entries = [element("div", [element("b", f"{term}. "), clean(text)]) for term, text in notes.items()]
    summary = element("summary", f"Definitions. Every number comes from nodes running in {where}.")
    return element("details", [summary, *entries])
