"""Altair grids with one cell for each choice of R and W, for the PACELC explorer and the sweep of part b.

Each function takes a chart without marks, whose rows have the fields `n`, `r` and `w`.
"""

from __future__ import annotations

from typing import Any

from labkit.figures import INK, enable

SIZE = 175
"""The width and height of a grid in pixels, without its axes."""

EDGE = 0.46
WHOLE, UPPER_HALF, LOWER_HALF = (-EDGE, EDGE), (0, EDGE), (-EDGE, 0)
"""The lower and upper edge of a box, measured in cells from the centre of its cell."""

GOOD, WARNING, BAD, NEUTRAL = "#8fd6c4", "#ffd469", "#f7b9b4", "#d8dee4"
PALE = "#fbe3e1"
SHARE_LEGEND = "Green with a word is 100%, and an empty red box is 0%."
OVERLAP_LEGEND = "Above the steps, R + W > N."
CAP_LEGEND = "In the dashed box, both sides read and write, so the CAP theorem rules out linearizability."
SHARES = ("west_reads", "west_writes", "asia_reads", "asia_writes")
"""The fields with each side's availability, in percent. The west is the side with Amsterdam."""


def availability_grid(base: Any, side: str, title: str, subtitle: str) -> Any:
    """Whether the clients on `side`, "west" or "asia", can read (upper half) and write (lower half)."""
    halves = []
    for kind, extent in (("read", UPPER_HALF), ("write", LOWER_HALF)):
        share = f"datum.{side}_{kind}s"
        colour = f"{share} == 100 ? '{GOOD}' : {share} == 0 ? '{PALE}' : {share} ? '{WARNING}' : '{NEUTRAL}'"
        text = f"{share} == 100 ? '{kind}' : {share} == 0 ? '' : {share} ? {share} + '%' : '–'"
        halves.append(cells(base, colour, text, extent))
    return grid(base, halves, title, subtitle)


def cells(base: Any, colour: str, text: str, extent: tuple[float, float] = WHOLE, size: int = 11) -> Any:
    """A labelled box in each cell. `colour` and `text` are Vega expressions."""
    alt = enable()
    lower, upper = extent
    boxes = _placed(
        base, f"datum.w - {EDGE}", f"datum.r + {lower}", f"datum.w + {EDGE}", f"datum.r + {upper}"
    )
    boxes = boxes.transform_calculate(colour=colour).mark_rect(aria=False)
    labels = base.transform_calculate(x="datum.w", y=f"datum.r + {(lower + upper) / 2}", text=text)
    return alt.layer(
        boxes.encode(color=alt.Color("colour:N", scale=None)),
        labels.mark_text(color=INK, fontSize=size, aria=False).encode(text="text:N"),
    )


def shade(share: str, hue: int) -> str:
    """An expression for a colour that darkens as `share` goes from 0 to 1, and keeps black text legible."""
    return f"'hsl({hue}, 75%, ' + round(96 - 34 * min(1, {share})) + '%)'"


def grid(base: Any, layers: list[Any], title: str, subtitle: str) -> Any:
    """Add the axes, the line between R + W = N and N + 1, and a box around the fully available choices."""
    alt = enable()
    left, bottom, right, top = "datum.w - 0.5", "datum.r - 0.5", "datum.w + 0.5", "datum.r + 0.5"
    diagonal = base.transform_filter("datum.r + datum.w == datum.n")
    line = diagonal.mark_rule(color=INK, strokeWidth=2.5, strokeCap="square", aria=False)
    steps = [_placed(line, left, top, right, top), _placed(line, right, bottom, right, top)]

    available = base.transform_filter(" && ".join(f"datum.{field} == 100" for field in SHARES))
    corner = available.transform_aggregate(r="max(r)", w="max(w)", groupby=["n"])
    box = _placed(corner, "0.5", "0.5", right, top)
    box = box.mark_rect(filled=False, stroke="#5b21b6", strokeWidth=3, strokeDash=[5, 3], aria=False)

    bounds = _placed(base, left, bottom, right, top).mark_rect(opacity=0, aria=False)
    scale = alt.Scale(zero=False, nice=False)
    axis = alt.Axis(values=[1, 2, 3, 4, 5], format="d", grid=False, domain=False, ticks=False, labelPadding=5)
    heading = alt.Title(
        title, subtitle=subtitle, fontSize=12, subtitleFontSize=11, subtitleColor=INK, offset=6
    )
    return (
        alt.layer(bounds, *layers, *steps, box)
        .encode(
            x=alt.X("x:Q", title="write quorum W", scale=scale, axis=axis),
            y=alt.Y("y:Q", title="read quorum R", scale=scale, axis=axis),
        )
        .properties(title=heading, width=SIZE, height=SIZE)
    )


def _placed(chart: Any, left: str, bottom: str, right: str, top: str) -> Any:
    return chart.transform_calculate(x=left, y=bottom, x2=right, y2=top).encode(x2="x2:Q", y2="y2:Q")
