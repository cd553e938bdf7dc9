"""Diagrams, tables and charts for lab 18."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import pandas
from given import Region
from given_b_gateway import CLOUD, MINUTE_MS, Ack, Batch, Reading, Record, RoofCommand
from given_b_scenarios import Metrics, readings_in_cloud
from given_c_model import INITIAL_MODEL
from given_c_rounds import AGGREGATOR, ModelUpdate, Report, Train

from labkit import dataset
from labkit.figures import INK, LINES, NODE_COLOURS, chart_of, enable, finished, tooltip
from labkit.testing import Event, Trace, scripted

Row = Mapping[str, Any]
WORLD, EUROPE = ((-135, 195), (-45, 75)), ((-10, 28), (42, 63))
LANDMARKS = ("Richmond", "Tokyo", "Sydney", "Sao Paulo", "Johannesburg", "Pune", "Singapore")


def latency_map(latency_ms: Mapping[Region, float], leader: Region, replicas: Sequence[Region]) -> Any:
    """Plot each region at its coordinates, coloured by its clients' latency, and mark the replicas."""
    alt = enable()
    cities = dataset("region_round_trips").drop_duplicates("source_city")
    rows = [
        {
            "region": city.source_city,
            "longitude": city.source_lon,
            "latitude": city.source_lat,
            "latency_ms": latency_ms[city.source_city],
            "role": "leader" if city.source_city == leader else "follower" * (city.source_city in replicas),
        }
        for city in cities.itertuples()
    ]
    (west, east), (south, north) = EUROPE
    inside = [row for row in rows if west < row["longitude"] < east and south < row["latitude"] < north]
    outside = [row["region"] for row in rows if row not in inside]
    named = [region for region in outside if region in LANDMARKS or region in replicas]
    corners = {"longitude": west, "east": east, "latitude": south, "north": north}
    frame = chart_of([corners]).mark_rect(filled=False, stroke=INK, strokeWidth=0.7)
    frame = frame.encode(x="longitude:Q", x2="east:Q", y="latitude:Q", y2="north:Q")
    world = (_map_panel(rows, WORLD, named) + frame).properties(width=480, height=210)
    europe = _map_panel(inside, EUROPE, [row["region"] for row in inside])
    europe = europe.properties(width=480, height=230, title="Europe, enlarged")
    followers = " and ".join(region for region in replicas if region != leader)
    title = f"Latency by client region (leader {leader}; followers {followers})"
    return finished(alt.vconcat(world, europe), rows, title)


def _map_panel(rows: Sequence[Row], bounds: Sequence[tuple[int, int]], named: Sequence[Region]) -> Any:
    """Draw the regions within these longitudes and latitudes. Only `named` ones show their name and role."""
    alt = enable()
    across, up = (alt.Scale(domain=list(bound), nice=False) for bound in bounds)
    x = alt.X("longitude:Q", title="longitude (degrees east)", scale=across)
    y = alt.Y("latitude:Q", title="latitude (degrees north)", scale=up)
    base = chart_of(rows).encode(x=x, y=y, tooltip=tooltip(rows))
    colour = alt.Color("latency_ms:Q", title="commit latency (ms)", scale=alt.Scale(scheme="viridis"))
    points = base.mark_circle(size=70, opacity=1).encode(color=colour)
    chosen = base.transform_filter(alt.FieldOneOfPredicate(field="region", oneOf=list(named)))
    shapes = alt.Scale(domain=["leader", "follower"], range=["square", "circle"])
    roles = chosen.transform_filter("datum.role != ''").mark_point(
        size=300, color=INK, filled=False, opacity=1
    )
    names = chosen.mark_text(color=INK, align="left", dx=12).encode(text="region:N")
    return alt.layer(points, roles.encode(shape=alt.Shape("role:N", title=None, scale=shapes)), names)


def normal_upload() -> Trace:
    """Script an alarm: the roof closes at once, and the upload follows."""
    alarm = Reading("hail", 0, 6.0, True)
    return scripted(
        ("greenhouse", "gateway", CLOUD),
        [
            (0, "greenhouse", "gateway", alarm),
            (5, "gateway", "greenhouse", RoofCommand(False)),
            (15, "gateway", CLOUD, Batch((Record(1, alarm),))),
            (20, CLOUD, "gateway", Ack((1,))),
        ],
    )


def stored_readings(
    trace: Trace, readings: Sequence[Reading], sensor: str, title: str, outage: tuple[int, int] | None = None
) -> Any:
    """Plot one sensor's signal as a line, and the readings that reached the cloud as points.

    `outage` has the first and last minute of a period to shade.
    """
    alt = enable()

    def rows_of(chosen: Sequence[Reading]) -> list[Row]:
        return [{"minute": r.time_ms / MINUTE_MS, "value": r.value} for r in chosen if r.sensor == sensor]

    stored = rows_of(readings_in_cloud(trace))
    unit = {"hail": "impacts", "temperature": "°C", "wind": "m/s"}[sensor]
    y = alt.Y("value:Q", title=f"{sensor} ({unit})", scale=alt.Scale(zero=False))
    axes = {"x": alt.X("minute:Q", title="time (min)"), "y": y}
    signal = chart_of(rows_of(readings)).mark_line(color=INK, strokeWidth=1, opacity=0.4).encode(**axes)
    points = chart_of(stored).mark_circle(size=40, opacity=1, color=NODE_COLOURS[0]).encode(**axes)
    layers = [signal, points]
    if outage:
        period = chart_of([{"minute": outage[0], "end": outage[1]}]).encode(x=axes["x"])
        band = period.mark_rect(color=INK, opacity=0.08).encode(x2="end:Q")
        label = period.mark_text(text="link down", align="left", dx=5, color=INK).encode(y=alt.value(10))
        layers = [band, label, *layers]
    return finished(alt.layer(*layers), stored, title)


def metrics_table(results: Mapping[str, Metrics]) -> Any:
    """Return a table with one row for each design."""
    columns = ["missed deadlines", "roof open (%)", "WAN traffic (kB)", "coverage (%)"]
    return pandas.DataFrame([tuple(row) for row in results.values()], index=list(results), columns=columns)


def design_chart(results: Mapping[str, Metrics], title: str) -> Any:
    """Plot each design's traffic against its missed deadlines, labelled with its coverage."""
    alt = enable()
    rows = [
        {"design": name, "label": f"{name}: {metrics.coverage_percent:.0f}% coverage", **metrics._asdict()}
        for name, metrics in results.items()
    ]
    right = 1.45 * max(1, *(metrics.wan_kb for metrics in results.values()))
    top = 3 + max(6, *(metrics.missed_deadlines for metrics in results.values()))
    x = alt.X("wan_kb:Q", title="WAN traffic sent (kB)", scale=alt.Scale(domain=[0, right]))
    y = alt.Y("missed_deadlines:Q", title="missed deadlines", scale=alt.Scale(domain=[0, top]))
    base = chart_of(rows).encode(x=x, y=y, tooltip=tooltip(rows))
    colour = alt.Color("design:N", legend=None)
    points = base.mark_point(size=140, filled=True, opacity=1).encode(color=colour)
    names = base.mark_text(align="left", angle=340, dx=10, dy=-6, color=INK).encode(text="label:N")
    return finished(alt.layer(points, names), rows, title)


def buffer_chart(trace: Trace, time_scale: float) -> Any:
    """Plot the number of records on each gateway's disk over scenario time."""
    alt = enable()
    start_us = min((event.time_us or 0 for event in trace.of_kind("invoke")), default=0)
    rows = [
        {
            "minute": round(((event.time_us or 0) - start_us) / 1000 / time_scale / MINUTE_MS, 2),
            "records": len(event.data["buffer"]),
            "gateway": event.node,
        }
        for event in trace.of_kind("save")
        if "buffer" in event.data
    ]
    look = {"title": None, "legend": LINES}
    lines = chart_of(rows).mark_line(interpolate="step-after")
    lines = lines.encode(
        x=alt.X("minute:Q", title="scenario time (min)"),
        y=alt.Y("records:Q", title="buffered records"),
        color=alt.Color("gateway:N", **look),
        strokeDash=alt.StrokeDash("gateway:N", **look),
    )
    return finished(lines, rows, "Records waiting for an acknowledgement")


def normal_round() -> Trace:
    """Script a round with three greenhouses and a goal count of two. The third is a straggler."""
    names = ("g01", "g02", "g03")
    report = Report(1, ModelUpdate((-0.8, 0.0, 0.1, 0.5, 0.2), 84))
    return scripted(
        (AGGREGATOR, *names),
        [
            *((0, AGGREGATOR, name, Train(1, INITIAL_MODEL)) for name in names),
            *((at_ms, name, AGGREGATOR, report) for at_ms, name in zip((7, 11, 19), names, strict=True)),
            *((16, AGGREGATOR, name, Train(2, report.update.weights)) for name in names),
        ],
    )


def round_notes(event: Event) -> str | None:
    """Mark the straggler of `normal_round`, and say what the aggregator does with the last two reports."""
    match event.kind, event.peer:
        case "send", _ if event.node == "g03":
            return "finishes\ntraining late"
        case "deliver", "g02":
            return "two updates:\nstarts round 2"
        case "deliver", "g03":
            return "stale: for round 1"
    return None


def rounds_chart(rounds: Mapping[tuple[int, float], int | None]) -> Any:
    """Plot the rounds that training needs, for each (local steps, learning rate). None means never."""
    alt = enable()
    rows = [
        {"algorithm": "FedSGD" if steps == 1 else f"FedAvg, {steps} steps", "rate": rate, "rounds": count}
        for (steps, rate), count in rounds.items()
    ]
    x = alt.X("rate:O", title="learning rate", axis=alt.Axis(labelAngle=0))
    base = chart_of(rows).encode(x=x, xOffset=alt.XOffset("algorithm:N", sort=None), y="rounds:Q")
    bars = base.mark_bar().encode(color=alt.Color("algorithm:N", title=None, sort=None))
    labelled = base.transform_calculate(label="datum.rounds || 'not reached'", top="datum.rounds || 0")
    counts = labelled.mark_text(dy=-7, color=INK).encode(y=alt.Y("top:Q", title="rounds"), text="label:N")
    return finished(bars + counts, rows, "Rounds to reach an excess loss of 0.01", width=420)


def _loss_lines(rows: Sequence[Row], x: Any, series: str) -> Any:
    """Draw the excess loss on a logarithmic axis. Values below 0.0001 are drawn at 0.0001."""
    alt = enable()
    drawn = [{**row, "excess loss": max(row["excess loss"], 1e-4)} for row in rows]
    y = alt.Y("excess loss:Q", scale=alt.Scale(type="log", domain=[1e-4, 1]), axis=alt.Axis(tickCount=4))
    colour = alt.Color(f"{series}:N", legend=LINES)
    dash = alt.StrokeDash(f"{series}:N", legend=LINES)
    return chart_of(drawn).mark_line(clip=True).encode(x=x, y=y, color=colour, strokeDash=dash)


def drift_chart(rows: Sequence[Row]) -> Any:
    """Plot the excess loss by round, with one panel for each way of splitting the data."""
    alt = enable()
    splits = list(dict.fromkeys(row["split"] for row in rows))
    lines = _loss_lines(rows, alt.X("round:Q"), "local steps").properties(width=170, height=190)
    panels = lines.facet(alt.Column("split:N", title=None, sort=splits))
    return finished(panels, rows, "Convergence of FedAvg")
