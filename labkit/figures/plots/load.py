"""The chart of a replicated service under load: roles, throughput and latency on one time axis."""

import math
from collections.abc import Iterable, Mapping
from typing import Any

from labkit.figures.plots.chart_parts import chart_title, instead
from labkit.figures.plots.measurement import (
    LATENCY_MIN_MS,
    Interval,
    measured_interval,
    requested_ms,
    requests_of,
    returned_ms,
    waited_ms,
)
from labkit.figures.theme import BAND, INK, NODE_COLOURS
from labkit.figures.vega import WIDTH, enable, finished, themed, tooltip
from labkit.nodes.history import History

Rows = list[dict[str, Any]]
"""The records of a chart."""
ROLE_COLOURS = (NODE_COLOURS[0], NODE_COLOURS[1], BAND, INK)


def load_chart(
    history: Any,
    periods: Iterable[Mapping[str, Any]],
    roles: tuple[str, str, str, str],
    *,
    start_ms: float = 0,
    end_ms: float | None = None,
    bin_ms: int = 100,
) -> Any:
    """Chart the servers' roles, and the throughput and latency of a run or its operations from `start_ms` on.

    Each period has a "server", a "role", a "start_ms" and an "end_ms"; other keys appear in its tooltip.
    `roles` lists the protocol's names for its leader, secondary, passive and crashed roles, in that order. A
    role's position determines its colour. Only successful operations count. The chart ends as
    ``charts.throughput`` does, or at `end_ms` if that is later.
    """
    is_operations = isinstance(history, Iterable) and not isinstance(history, History)
    source = History(list(history)) if is_operations else history
    interval = Interval(start_ms, max(measured_interval(source).end_ms, end_ms or 0))
    successes = interval.successes(requests_of(source))
    if not successes:  # show a message in place of the chart
        return instead("Roles, throughput and latency", "No operation completed in this run.")
    duration_ms = interval.end_ms - start_ms
    rates = Interval(0, duration_ms).rates((returned_ms(op) - start_ms for op in successes), bin_ms)
    latencies = [
        {"time_ms": returned_ms(op) - start_ms, "latency_ms": max(waited_ms(op), LATENCY_MIN_MS)}
        for op in successes
        if requested_ms(op) >= start_ms
    ]
    bars = _role_bars(periods, start_ms, duration_ms)
    return _draw(bars, roles, rates, latencies, duration_ms, chart_title("Roles", source))


def _role_bars(periods: Iterable[Mapping[str, Any]], start_ms: float, duration_ms: float) -> Rows:
    """Clip the periods to the chart, and make their times relative to `start_ms`."""
    bars = []
    for period in periods:
        is_visible = start_ms < period["end_ms"] and period["start_ms"] < start_ms + duration_ms
        if not is_visible:
            continue
        bar = {key: value for key, value in period.items() if key != "start_ms"}
        bar["time_ms"] = max(0, math.floor(period["start_ms"] - start_ms))
        bar["end_ms"] = math.ceil(min(duration_ms, period["end_ms"] - start_ms))
        bars.append(bar)
    return bars


def _draw(bars: Rows, roles: tuple[str, ...], rates: Rows, latencies: Rows, end_ms: float, title: str) -> Any:
    alt = enable()
    x = alt.X("time_ms:Q", title="time (ms)", scale=alt.Scale(domain=[0, end_ms], nice=False))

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

    panels = alt.vconcat(
        finished(role_bars, bars, title, width=WIDTH, height=22 * len({bar["server"] for bar in bars})),
        finished(throughput, rates, "Throughput", width=WIDTH, height=120),
        finished(latency, latencies, "Latency of each operation, when it completed", width=WIDTH, height=120),
    )
    return themed(panels).resolve_legend(color="independent")
