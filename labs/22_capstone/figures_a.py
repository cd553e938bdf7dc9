"""Figures and tables for lab 22a."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pandas
from checks_a_scorecard import indicators
from given import CLIENT_REGIONS, CONTINENT_OF, SLO, Op, percentile
from given_a_store import GIVE_UP_MS, Reply, Request, lab10
from given_a_world import Report, round_trips_ms

from labkit import spacetime
from labkit.figures import INK, chart_of, charts, finished
from labkit.testing import Event, scripted


def _latencies(report: Report) -> list[tuple[Op, float]]:
    """Pair each operation that has ended or is overdue with its latency: GIVE_UP_MS unless it succeeded."""
    return [
        (op, op.end_ms - op.start_ms if op.end_ms is not None and op.outcome == "ok" else GIVE_UP_MS)
        for op in report.history
        if op.end_ms is not None or report.now_ms - op.start_ms > SLO.deadline_ms
    ]


def order_latency_by_leader(report: Report, title: str) -> Any:
    """Plot each region's median order latency under each leader."""
    alt = charts.enable()
    samples: dict[tuple[str, str], list[float]] = {}
    for op, latency_ms in _latencies(report):
        leaders = [leader for elected_ms, leader in report.leaders if elected_ms <= op.start_ms]
        if leaders and op.key.startswith("order:"):
            samples.setdefault((op.region, leaders[-1]), []).append(latency_ms)
    rows = [
        {"region": region, "leader": leader, "p50": round(percentile(latencies, 50))}
        for (region, leader), latencies in samples.items()
    ]
    if not rows:
        return charts.instead(title, "No order has ended.")
    in_order = list(dict.fromkeys(leader for _, leader in report.leaders))
    y = alt.Y("p50:Q", title="order p50 (ms); dashed: the SLO")
    bars = chart_of(rows).mark_bar()
    bars = bars.encode(
        x=alt.X("region:N", title="client region", sort=list(CLIENT_REGIONS), axis=alt.Axis(labelAngle=0)),
        xOffset=alt.XOffset("leader:N", scale={"domain": in_order}),
        y=y,
        color=alt.Color("leader:N", scale={"domain": in_order}),
    )
    limit = chart_of([{"p50": SLO.order_p50_ms}]).mark_rule(strokeDash=[4, 4], color=INK).encode(y=y)
    return finished(bars + limit, rows, title, width=480)


def latency_timeline(report: Report, title: str) -> Any:
    """Plot the latency of each operation, with menu reads in their own panel and the incidents shaded."""
    alt = charts.enable()
    rows: list[dict[str, Any]] = [
        {
            "time": round(op.start_ms / 1000, 2),
            "latency": round(latency_ms),
            "region": op.region,
            "is_menu_read": op.f == "get" and op.key.startswith("menu:"),
        }
        for op, latency_ms in _latencies(report)
    ]
    if not rows:
        return charts.instead(title, "No operation has ended.")
    spans = [
        {"time": one.start_ms / 1000, "end": one.end_ms / 1000, "text": one.description}
        for one in report.incidents
    ]
    x = alt.X("time:Q", title="start time (s)")
    scale = alt.Scale(type="log", domain=[1, 30_000])
    y = alt.Y(
        "latency:Q",
        title="latency (ms)",
        scale=scale,
        axis=alt.Axis(values=[1, 10, 100, 1_000]),
    )
    incidents = alt.Chart(alt.Data(values=spans)).encode(x=x)
    shading = (
        incidents.mark_rect(color="#e4e4e4").encode(x2="end:Q"),
        incidents.mark_text(align="left", baseline="top", dx=3, dy=3).encode(y=alt.value(0), text="text:N"),
    )
    layers = (
        *(shading if spans else ()),  # a chart with an empty layer is not interactive
        alt.Chart(alt.Data(values=[{"latency": SLO.deadline_ms}])).mark_rule(strokeDash=[4, 4]).encode(y=y),
    )
    panels = []
    for is_menu_read, name in ((False, "orders and menu writes"), (True, "menu reads")):
        points = chart_of(row for row in rows if row["is_menu_read"] == is_menu_read).mark_point(size=18)
        points = points.encode(x=x, y=y, color="region:N", shape="region:N")
        heading = alt.Title(f"{name} (dashed: the deadline)", fontSize=12, fontWeight="normal")
        panels.append(alt.layer(*layers, points, title=heading, width=520, height=170))
    late = sum(row["latency"] > SLO.deadline_ms for row in rows)
    description = f"{title}\n{late} of {len(rows)} operations missed the deadline."
    return alt.vconcat(*panels, title=title, description=description).resolve_scale(x="shared")


def scorecard(report: Report) -> Any:
    """Tabulate each performance SLI in its worst region."""
    rows = [
        {"SLI": one.name, "value": round(one.value, 1), "limit": one.limit, "worst region": one.region}
        for one in indicators(report)
    ]
    return pandas.DataFrame(rows).set_index("SLI")


def round_trip_table(regions: Sequence[str], to: Sequence[str] = CLIENT_REGIONS) -> Any:
    """Tabulate the round-trip times from `regions` to the regions `to`, in ms."""
    trips = round_trips_ms((*regions, *to))
    rows = [
        {"continent": CONTINENT_OF[here], **{there: int(trips[here, there]) for there in to}}
        for here in regions
    ]
    return pandas.DataFrame(rows, index=list(regions))


def normal_case() -> Any:
    """Draw an order, which needs the leader and a majority, and a menu read, which needs neither."""
    append = lab10.AppendEntries(1, "leader", entries=(lab10.lab09.LogEntry(1, "order:7"),))
    appended = lab10.AppendEntriesReply(1, True, 1)
    messages = [
        (0, "client", "leader", Request(1, "put", "order:7", "tea")),
        (5, "leader", "follower 1", append),
        (5, "leader", "follower 2", append),
        (10, "follower 1", "leader", appended),
        (10, "follower 2", "leader", appended),
        (15, "leader", "client", Reply(1, True)),
        (25, "client", "follower 1", Request(2, "get", "menu:today")),
        (30, "follower 1", "client", Reply(2, True, "soup")),
    ]
    trace = scripted(("client", "follower 1", "leader", "follower 2"), messages)
    title = "An order and a menu read (scripted; two of the four followers)"
    return spacetime(trace, title=title, notes=_reason_for_reply)


def _reason_for_reply(event: Event) -> str | None:
    if event.kind != "send" or not isinstance(event.data, Reply):
        return None
    return (
        "3 of 5 have it:\ncommits" if event.node == "leader" else "nearest to the client:\nreads its own copy"
    )
