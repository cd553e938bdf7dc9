"""The chart of a replicated service under load: roles, throughput and latency on one time axis."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from labkit.figures.charts import instead
from labkit.figures.theme import BAND, INK, NODE_COLOURS
from labkit.figures.vega import WIDTH, enable, finished, tooltip
from labkit.nodes.history import Operation

Rows = list[dict[str, Any]]
"""The records of a chart."""
ROLE_COLOURS = (NODE_COLOURS[0], NODE_COLOURS[1], BAND, INK)


def load_chart(
    history: Iterable[Operation],
    periods: Iterable[Mapping[str, Any]],
    roles: tuple[str, str, str, str],
    *,
    start_ms: float = 0,
    end_ms: float | None = None,
    bin_ms: int = 100,
) -> Any:
    """Chart the servers' roles, and the throughput and latency of operations invoked from `start_ms` on.

    Each period has a "server", a "role", a "start_ms" and an "end_ms"; other keys appear in its tooltip.
    `roles` lists the protocol's names for its leader, secondary, passive and crashed roles, in that order. A
    role's position determines its colour. Only successful operations count. The chart ends at `end_ms` or
    after the last response, whichever is later.
    """
    latencies = [
        {"time_ms": end / 1000 - start_ms, "latency_ms": max(end - start, 1) / 1000}
        for start, end in ((op.invoked_us, op.returned_us) for op in history if op.outcome == "ok")
        if start is not None and end is not None and start / 1000 >= start_ms
    ]
    if not latencies:
        return instead("Roles, throughput and latency", "No operation completed in this run.")
    counts = Counter(int(row["time_ms"] // bin_ms) for row in latencies)
    bins = max(max(counts) + 1, int(((end_ms or 0) - start_ms) // bin_ms))
    rates = [
        {"time_ms": at * bin_ms, "end_ms": (at + 1) * bin_ms, "per_second": counts[at] * 1000 / bin_ms}
        for at in range(bins)
    ]
    bars = [
        {key: value for key, value in period.items() if key != "start_ms"}
        | {
            "time_ms": max(0, math.floor(period["start_ms"] - start_ms)),
            "end_ms": math.ceil(min(bins * bin_ms, period["end_ms"] - start_ms)),
        }
        for period in periods
        if start_ms < period["end_ms"] and period["start_ms"] < start_ms + bins * bin_ms
    ]
    return _draw(bars, roles, rates, latencies)


def _draw(bars: Rows, roles: tuple[str, ...], rates: Rows, latencies: Rows) -> Any:
    alt = enable()
    x = alt.X("time_ms:Q", title="time (ms)", scale=alt.Scale(domain=[0, rates[-1]["end_ms"]], nice=False))

    def chart(rows: Rows) -> Any:
        return alt.Chart(alt.Data(values=rows)).encode(x=x, tooltip=tooltip(rows))

    colours = alt.Scale(domain=list(roles), range=list(ROLE_COLOURS))
    role_bars = chart(bars).mark_bar(stroke="white", strokeWidth=0.5)
    role_bars = role_bars.encode(
        x2="end_ms:Q",
        y=alt.Y("server:N", title=None),
        color=alt.Color("role:N", scale=colours, title=None, legend=alt.Legend(orient="top")),
    )
    throughput = chart(rates).mark_rect(color=NODE_COLOURS[2])
    throughput = throughput.encode(
        x2="end_ms:Q", y=alt.Y("per_second:Q", title="operations per second"), y2=alt.datum(0)
    )
    axis = alt.Axis(values=[10**power for power in range(6)], title="ms (log scale)")
    latency = chart(latencies).mark_circle(color=NODE_COLOURS[2], size=20)
    latency = latency.encode(y=alt.Y("latency_ms:Q", axis=axis, scale=alt.Scale(type="log")))
    return alt.vconcat(
        finished(role_bars, bars, "Roles", width=WIDTH, height=22 * len({bar["server"] for bar in bars})),
        finished(throughput, rates, "Throughput", width=WIDTH, height=120),
        finished(latency, latencies, "Latency of each operation, when it completed", width=WIDTH, height=120),
    ).resolve_legend(color="independent")
