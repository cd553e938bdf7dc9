"""The PACELC chart: availability during a partition against latency without one."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from typing import Any, NamedTuple

from labkit.figures import INK, enable

from .availability import LOWEST
from .experiment import Measurement

GUARANTEED, UNREFUTED, VIOLATED = "linearizable", "no violation in these runs", "not linearizable"
"""The checker can only refute linearizability. A guarantee takes a proof, which ABD has."""

MARKS = {
    GUARANTEED: ("circle", "#0A8F78"),
    UNREFUTED: ("square", "#6B7785"),
    VIOLATED: ("triangle-up", "#C8402E"),
}


class Point(NamedTuple):
    """A measured store. `is_proven` says that its algorithm guarantees linearizability."""

    name: str
    report: Measurement
    is_proven: bool = False

    @property
    def consistency(self) -> str:
        """What is known about the store's linearizability."""
        if self.report.linearizable is False:
            return VIOLATED
        return GUARANTEED if self.is_proven else UNREFUTED


def specification(current: Point, trail: Sequence[Point], references: Sequence[Point]) -> dict[str, Any]:
    """The Vega-Lite specification of the chart, with `current` highlighted at the end of its `trail`."""
    roles = {"trail": [*trail, current], "reference": references, "current": [current]}
    rows: list[dict[str, Any]] = [
        {
            "role": role,
            "name": point.name,
            "latency_ms": point.report.mean_ms,
            "availability": point.report.availability or 0,
            "consistency": point.consistency,
        }
        for role, points in roles.items()
        for point in points
    ]
    widest = max(500, *(1.35 * row["latency_ms"] for row in rows))  # with room for a label
    _place_labels([row for row in rows if row["role"] == "reference"], widest)
    return _template() | {"datasets": {"points": rows}, "params": [{"name": "widest", "value": widest}]}


def _place_labels(rows: Sequence[dict[str, Any]], widest: float) -> None:
    """Move each label from its point towards the middle, and further if another label is in the way."""
    placed: list[tuple[float, float]] = []
    for row in rows:
        direction = -1 if row["availability"] > 0.5 else 1
        x, y = row["latency_ms"] / widest, row["availability"] + 0.12 * direction
        while any(abs(x - other_x) < 0.25 and abs(y - other_y) < 0.06 for other_x, other_y in placed):
            y += 0.07 * direction
        placed.append((x, y))
        row["label_y"] = y


@cache
def _template() -> dict[str, Any]:
    """The chart without its data. Altair builds and validates it once, which keeps a redraw fast."""
    alt = enable()
    base = alt.Chart(alt.NamedData("points")).encode(
        x=alt.X(
            "latency_ms:Q",
            title="Else: mean time to a response or timeout, without a partition (ms)",
            scale=alt.Scale(domain=alt.ExprRef("[-0.05 * widest, widest]"), nice=False),
            axis=alt.Axis(tickCount=6),
        ),
        y=alt.Y(
            "availability:Q",
            title=["Partition: availability", f"({LOWEST})"],
            scale=alt.Scale(domain=[0, 1], padding=26),
            axis=alt.Axis(format="%", values=[0, 0.2, 0.4, 0.6, 0.8, 1]),
        ),
    )
    trail, reference, current = (
        base.transform_filter(alt.datum.role == role) for role in ("trail", "reference", "current")
    )
    shapes, colors = zip(*MARKS.values(), strict=True)
    look = {"title": None, "legend": alt.Legend(columnPadding=36, symbolOpacity=1, labelFontSize=12)}
    marks = {
        "shape": alt.Shape("consistency:N", scale=alt.Scale(domain=list(MARKS), range=shapes), **look),
        "color": alt.Color("consistency:N", scale=alt.Scale(domain=list(MARKS), range=colors), **look),
    }
    label = {"align": "left", "fontSize": 12}
    chart = alt.layer(
        trail.mark_point(filled=True, size=45, opacity=0.5).encode(**marks),
        reference.mark_point(filled=False, strokeWidth=2, size=200, opacity=1).encode(**marks),
        reference.mark_text(dx=-8, color="#57606A", **label).encode(text="name:N", y="label_y:Q"),
        current.mark_point(size=900, color=INK, strokeWidth=2, opacity=1),
        current.mark_point(filled=True, size=240, opacity=1).encode(**marks),
        current.mark_text(dx=20, color=INK, fontWeight="bold", **label).encode(text="name:N"),
    )
    title = alt.Title(
        "PACELC: availability in a partition, latency otherwise",
        subtitle="By the CAP theorem, no store at 100% can guarantee linearizability.",
        subtitleColor=INK,
    )
    with alt.theme.enable("labkit"):
        spec: dict[str, Any] = chart.properties(title=title, width=600, height=290, padding=12).to_dict()
    return spec
