"""The PACELC explorer's overview: recorded measurements of every choice of R and W, as four grids."""

from __future__ import annotations

import json
from functools import cache
from itertools import product
from pathlib import Path
from typing import Any

from labkit.figures import enable, image, picture, rendered, tag

from . import grids
from .chart import GUARANTEED, UNREFUTED, VIOLATED, Point
from .experiment import measure
from .page import element
from .stores import REPLICAS

N = len(REPLICAS)
SIZES = range(1, N + 1)
RECORDING = Path(__file__).resolve().parent.parent / "recorded" / "simulated" / "pacelc.json"
SYMBOLS = {GUARANTEED: "✓", UNREFUTED: "?", VIOLATED: "✕"}
COLOURS = {GUARANTEED: grids.GOOD, UNREFUTED: grids.NEUTRAL, VIOLATED: grids.BAD}
PADDING = {"left": 32, "right": 5, "top": 40, "bottom": 37}
"""The space around each grid. It is fixed, so that the page can lay clickable cells over the picture."""
WIDTH = PADDING["left"] + grids.SIZE + PADDING["right"]
HEIGHT = PADDING["top"] + grids.SIZE + PADDING["bottom"]
SLOWEST_MS = 700


def point_of(name: str, r: int, w: int, write_back: bool, **timing: int) -> Point:
    """Measure the demonstration store. ABD with overlapping quorums is proven to be linearizable."""
    return Point(name, measure(r=r, w=w, write_back=write_back, **timing), write_back and r + w > N)


def measure_choices() -> list[dict[str, Any]]:
    """The rows that ``grading/labs/07_cap_trade_offs/record.py`` writes to RECORDING."""
    rows = []
    for write_back, r, w in product((False, True), SIZES, SIZES):
        point = point_of("", r, w, write_back)
        shares = [
            round(100 * (each or 0)) for side in point.report.sides for each in (side.reads, side.writes)
        ]
        rows.append(
            {
                "n": N,
                "r": r,
                "w": w,
                "write_back": write_back,
                **dict(zip(grids.SHARES, shares, strict=True)),
                "read_ms": round(point.report.read_ms or 0),
                "write_ms": round(point.report.write_ms or 0),
                "consistency": point.consistency,
            }
        )
    return rows


def recorded_choices(write_back: bool) -> list[dict[str, Any]]:
    """One row for each R and W, with or without ABD."""
    rows = json.loads(RECORDING.read_text(encoding="utf-8"))["rows"]
    return [row for row in rows if row["write_back"] == write_back]


@cache
def pictures(write_back: bool) -> list[tuple[str, str]]:
    """The SVG and the text alternative of each grid; empty where charts cannot be converted to SVG."""
    rows = recorded_choices(write_back)
    drawn = []
    for template, text in zip(_templates(), _in_words(rows), strict=True):
        if svg := rendered(template | {"datasets": {"choices": rows}})[0].get("image/svg+xml"):
            drawn.append((svg, text))
    return drawn


@cache
def _templates() -> list[dict[str, Any]]:
    """The Vega-Lite specification of each grid, without its data. Building them takes longer than drawing."""
    alt = enable()
    base = alt.Chart(alt.NamedData("choices"))
    verdicts = grids.cells(base, f"{COLOURS}[datum.consistency]", f"{SYMBOLS}[datum.consistency]", size=16)
    latencies = [
        grids.cells(base, grids.shade(f"{field} / {SLOWEST_MS}", hue=210), field, half)
        for field, half in (("datum.read_ms", grids.UPPER_HALF), ("datum.write_ms", grids.LOWER_HALF))
    ]
    charts = [
        grids.availability_grid(base, "west", "Partition: the majority side", "What can 3 replicas do?"),
        grids.availability_grid(base, "asia", "Partition: the minority side", "What can 2 replicas do?"),
        grids.grid(base, [verdicts], "Consistency: linearizable?", "✓ needs ABD; ? is no guarantee"),
        grids.grid(base, latencies, "Else: median latency (ms)", "read above, write below"),
    ]
    with alt.theme.enable("labkit"):
        return [chart.to_dict(validate=False) | {"autosize": "none", "padding": PADDING} for chart in charts]


def _in_words(rows: list[dict[str, Any]]) -> list[str]:
    verdicts = [row["consistency"] for row in rows]
    counts = "; ".join(f"{verdicts.count(each)} {each}" for each in SYMBOLS)
    times = [row[field] for row in rows for field in ("read_ms", "write_ms")]
    return [
        f"The majority side {_available_in_words(rows, 'west')}",
        f"The minority side {_available_in_words(rows, 'asia')}",
        f"Choices of R and W: {counts}.",
        f"Without a partition, median latencies range from {min(times)} to {max(times)} ms.",
    ]


def _available_in_words(rows: list[dict[str, Any]], side: str) -> str:
    def limits(kind: str) -> str:
        available = [row for row in rows if row[f"{side}_{kind}"] == 100]
        largest = {size: max(row[size.lower()] for row in available) for size in "RW"}
        return " and ".join(f"{size} ≤ {most}" for size, most in largest.items() if most < N)

    return f"reads if {limits('reads')}, and writes if {limits('writes')}."


def svg(write_back: bool) -> str:
    """The grids side by side in one picture, for exports that have no HTML."""
    drawn = pictures(write_back)
    parts = [tag("g", each, transform=f"translate({index * WIDTH})") for index, (each, _) in enumerate(drawn)]
    about = " ".join(text for _, text in drawn)
    return picture(parts, len(parts) * WIDTH, HEIGHT, "Every choice of R and W", about)


def html(r: int, w: int, write_back: bool) -> str:
    """The grids, with the chosen cell outlined. A click on a cell sends [R, W]; the keyboard has sliders."""
    cells = [
        element("span", data_command=json.dumps(choice), data_chosen=(choice == (r, w)) or None)
        for choice in product(reversed(SIZES), SIZES)
    ]
    lengths = {"top": HEIGHT, "right": WIDTH, "bottom": HEIGHT, "left": WIDTH}
    inset = " ".join(f"{PADDING[edge] / length:.2%}" for edge, length in lengths.items())
    overlay = element("div", cells, class_="cx-cells", style=f"inset: {inset}", aria_hidden="true")
    panels = [element("div", [image(svg, text), overlay]) for svg, text in pictures(write_back)]
    return element("div", panels, class_="cx-grids")
