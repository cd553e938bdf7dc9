"""Charts that compare stores: over time, by region, and on the PACELC plane."""

from __future__ import annotations

import statistics
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from explorer.availability import DEFINITION, LOWEST
from explorer.grids import BAD, GOOD, WARNING
from explorer.metrics import LONGEST_WAIT_MS, Request, strip

from experiments.drawing import Row, chart_of, heatmap, titled
from experiments.metrics import availability, during_partition, end_ms, finished, latency_ms, staleness_ms
from experiments.runs import Run, captions
from experiments.tables import measure, pacelc_table, summary_table
from labkit import Operation
from labkit.figures import BAND, INK, NODE_COLOURS, VIOLATION, charts, duration

AXES = {"availability": "availability (%)", "latency": "latency (ms)", "staleness": "staleness (s)"}
STRIP_COLOURS = {"fresh": GOOD, "stale": WARNING, "unavailable": BAD}
"""The colours of the CAP explorer's strips."""


def strips(runs: Mapping[str, Run]) -> Any:
    """The CAP explorer's strips: what each store's clients experienced, with the partition in grey."""
    alt = charts.enable()
    spans = {store: list(_spans(run)) for store, run in runs.items()}
    end_s = max(span["end"] for rows in spans.values() for span in rows)
    x = alt.X("start:Q", title="time (s)", scale=alt.Scale(domain=[0, end_s], nice=False))
    colours = alt.Scale(domain=list(STRIP_COLOURS), range=list(STRIP_COLOURS.values()))
    panels = []
    for place, (store, run) in enumerate(runs.items(), start=1):
        time = x if place == len(runs) else x.axis(None)
        start, end = (ms / 1000 for ms in run.scenario.partition_ms or (0, 0))
        band = chart_of([{"start": start, "end": end}]).mark_rect(color=BAND).encode(x=time, x2="end:Q")
        base = chart_of(spans[store]).encode(x=time, y=alt.Y("client:N", title=None))
        bars = base.mark_bar(size=17).encode(x2="end:Q", color=alt.Color("status:N", title=None, scale=colours))
        labels = base.mark_text(align="left", dx=4, color=INK).encode(text="label:N")
        heading = alt.Title(store, fontSize=12, offset=2, anchor="start")
        panels.append(alt.layer(band, bars, labels).properties(width=520, height=56, title=heading))
    title = "What the clients saw. The grey band is the partition."
    return titled(alt.vconcat(*panels, spacing=6), title, captions(runs.values()), repr(summary_table(runs)))


def _spans(run: Run) -> Iterator[Row]:
    stale, operations = staleness_ms(run), [op for op in finished(run) if end_ms(op) >= 0]
    last_ms = max(map(end_ms, operations))
    for client, name in run.scenario.clients.items():
        own = [op for op in operations if op.client == client]
        statuses = ["unavailable" if op.outcome != "ok" else "stale" if stale.get(op.id) else "fresh" for op in own]
        requests = [
            Request(name, op.f, None, status, _shown_from_ms(run, op), end_ms(op))
            for op, status in zip(own, statuses, strict=True)
        ]
        for start_ms, until_ms, status in strip(requests, name, last_ms):
            within = [op for op, one in zip(own, requests, strict=True) if start_ms <= one.start_ms < until_ms]
            label = _label(status, within, stale) if within and until_ms - start_ms > last_ms / 6 else ""
            times = {"start": round(start_ms / 1000, 3), "end": round(until_ms / 1000, 3)}
            yield {"client": f"{name} {own[0].f}s", "status": status, "label": label, **times}


def _shown_from_ms(run: Run, op: Operation) -> float:
    """A request's start, or else the cut that made it fail, or the healing that let it succeed."""
    start_ms = max(0, end_ms(op) - latency_ms(op))
    cut_ms, healed_ms = run.scenario.partition_ms or (0, 0)
    change_ms = healed_ms if op.outcome == "ok" else cut_ms
    return change_ms if start_ms < change_ms < end_ms(op) and latency_ms(op) < LONGEST_WAIT_MS else start_ms


def _label(status: str, operations: Sequence[Any], stale: Mapping[int, float]) -> str:
    if status == "stale":
        return f"stale by up to {duration(max(stale.get(op.id, 0) for op in operations))}"
    return status if status == "unavailable" else duration(statistics.median(map(latency_ms, operations)))


def timelines(runs: Mapping[str, Run]) -> Any:
    """One row per store with availability, latency and staleness; each point is one operation."""
    alt = charts.enable()
    points = {store: list(_points(run)) for store, run in runs.items()}
    everything = [point for rows in points.values() for point in rows]
    tops = {field: max([1, *(point[field] or 0 for point in everything)]) for field in AXES}
    end_s = max(point["time"] for point in everything)
    rows = []
    for store, run in runs.items():
        panels = [_panel(run, points[store], field, tops[field], end_s) for field in AXES]
        rows.append(alt.hconcat(*panels, spacing=14, title=alt.Title(store, fontSize=12, offset=2)))
    title = "Each point is one operation, drawn when it ends. The grey band is the partition."
    return titled(alt.vconcat(*rows, spacing=8), title, captions(runs.values()), repr(summary_table(runs)))


def _points(run: Run) -> Iterator[Row]:
    stale, names = staleness_ms(run), run.scenario.clients
    after_warm_up = [op for op in finished(run) if end_ms(op) >= 0]
    for op in sorted(after_warm_up, key=lambda op: names[op.client]):  # the smaller marks go on top
        yield {
            "client": f"{names[op.client]} {op.f}s",
            "time": round(end_ms(op) / 1000, 3),
            "availability": 100 * (op.outcome == "ok"),
            "latency": round(latency_ms(op), 1) if op.outcome == "ok" else None,
            "staleness": round(stale[op.id] / 1000, 3) if op.id in stale else None,
        }


def _panel(run: Run, points: Sequence[Row], field: str, top: float, end_s: float) -> Any:
    alt = charts.enable()
    time = alt.Scale(domain=[0, end_s], nice=False)
    start, end = (ms / 1000 for ms in run.scenario.partition_ms or (0, 0))
    band = chart_of([{"time": start, "end": end}]).mark_rect(color=BAND)
    x = alt.X("time:Q", title="time (s)", scale=time, axis=alt.Axis(grid=False, tickCount=5))
    y = alt.Y(
        f"{field}:Q",
        title=AXES[field],
        scale=alt.Scale(domain=[0, top], padding=6, nice=False),
        axis=alt.Axis(tickCount=3, minExtent=24),
    )
    clients = sorted({point["client"] for point in points})
    colours = alt.Scale(domain=clients, range=[NODE_COLOURS[0], NODE_COLOURS[3], *NODE_COLOURS[4:]])
    shapes = alt.Scale(domain=clients, range=["square", "circle", "triangle", "diamond", "cross"])
    marks = chart_of(points).mark_point(filled=True, opacity=1)
    marks = marks.encode(
        x=x,
        y=y,
        color=alt.Color("client:N", title=None, scale=colours),
        shape=alt.Shape("client:N", title=None, scale=shapes),
        size=alt.condition(alt.datum.client == clients[0], alt.value(44), alt.value(20)),  # both stay visible
        tooltip=["client:N", "time:Q", f"{field}:Q"],
    )
    return alt.layer(band.encode(x=x, x2="end:Q"), marks).properties(width=190, height=85)


def availability_by_region(runs: Mapping[str, Mapping[str, Run]], *, cut_off: str) -> Any:
    """Availability and staleness in each region, with a menu of partitions that starts at `cut_off`."""
    alt = charts.enable()
    everything = [run for by_store in runs.values() for run in by_store.values()]
    rows = [row for run in everything for row in _regions(run)]
    options = list(runs)
    if cut_off not in options:
        raise ValueError(f"No run cuts off {cut_off!r}. Choose one of {options}.")
    chosen = alt.param("chosen", value=cut_off, bind=alt.binding_select(options=options, name="Cut off: "))
    regions = list(dict.fromkeys(row["region"] for row in rows))
    axis = alt.Axis(labelAngle=0, labelFontSize=10, labelExpr="split(datum.label, ', ')")
    x = alt.X("region:N", title=None, scale=alt.Scale(domain=regions), axis=axis)
    stores = alt.Scale(domain=list(runs[cut_off]))
    base = chart_of(rows).transform_filter(alt.datum.cut_off == chosen).properties(width=300, height=130)
    left = base.encode(x=x, y=alt.Y("store:N", title=None, scale=stores))
    right = base.encode(x=x, y=alt.Y("store:N", scale=stores, axis=None))
    top = max([1, *(row["staleness"] or 0 for row in rows)])
    grids = alt.hconcat(
        heatmap(left, "availability", top=100, scheme="blues", title="availability (%)"),
        heatmap(
            right, "staleness", top=top, scheme="oranges", title="maximum staleness (s)", empty="no reads"
        ),
    )
    shown = [row for row in rows if row["cut_off"] == cut_off]
    text = [f"{row['store']} in {row['region']}: {row['availability']}% available" for row in shown]
    notes = [DEFINITION, *captions(everything)]
    chart = grids.resolve_scale(color="independent").add_params(chosen)
    return titled(
        chart, "During the partition, by region", notes, "\n".join([f"Cut off: {cut_off}", *text, *notes])
    )


def _regions(run: Run) -> Iterator[Row]:
    stale, operations = staleness_ms(run), during_partition(run)
    for client, region in run.scenario.clients.items():
        reads = [stale[op.id] for op in operations if op.client == client and op.id in stale]
        kinds = sorted({f"{op.f}s" for op in run.history if op.client == client})
        yield {
            "cut_off": run.scenario.cut_off,
            "store": run.store,
            "region": ", ".join([region, *kinds]),
            "availability": availability(run, client),
            "staleness": round(max(reads) / 1000, 1) if reads else None,
        }


def pacelc_chart(connected: Mapping[str, Run], partitioned: Mapping[str, Run]) -> Any:
    """Latency without a partition against availability on the worse side of a partition."""
    alt = charts.enable()
    measurements = measure(connected, partitioned)
    points: dict[tuple[int, int, bool], list[str]] = {}
    for store, one in measurements.items():  # stores that would overlap share a point
        worse_side = min(percent for _, percent in one.answered)
        points.setdefault((one.latency_ms // 10, worse_side, one.cut_level == "linearizable"), []).append(
            store
        )
    rows = [
        {
            "store": ", ".join(stores),
            "latency": measurements[stores[0]].latency_ms,
            "availability": worse_side,
            "history": "no violation in this run" if is_linearizable else "not linearizable",
        }
        for (_, worse_side, is_linearizable), stores in points.items()
    ]
    round_trip = next(iter(measurements.values())).trip_ms
    right = 1.2 * max(2 * round_trip, *(one.latency_ms for one in measurements.values()))
    x = alt.X(
        "latency:Q",
        title="median latency without a partition (ms)",
        scale=alt.Scale(domain=[-10, right], nice=False),
    )
    y = alt.Y(
        "availability:Q",
        title=["availability (%)", LOWEST],
        scale=alt.Scale(domain=[0, 100], padding=24),
    )
    base = chart_of(rows).encode(x=x, y=y)
    verdicts = ["no violation in this run", "not linearizable"]
    marks = base.mark_point(size=140, filled=True, opacity=1).encode(
        color=alt.Color(
            "history:N", title=None, scale=alt.Scale(domain=verdicts, range=["#6B7785", VIOLATION])
        ),
        shape=alt.Shape(
            "history:N", title=None, scale=alt.Scale(domain=verdicts, range=["square", "triangle"])
        ),
    )
    names = base.mark_text(align="left", dx=4, dy=-13, fontSize=12, color=INK).encode(text="store:N")
    trips = chart_of(
        [{"latency": n * round_trip, "line": line} for n, line in ((1, "1 round trip"), (2, "2 round trips"))]
    )
    rules = trips.mark_rule(strokeDash=[4, 4], color=INK).encode(x=x)
    labels = trips.mark_text(align="left", dx=4, color=INK).encode(x=x, y=alt.value(100), text="line:N")
    notes = captions([*partitioned.values(), *connected.values()])
    chart = alt.layer(rules, labels, marks, names).properties(height=250)
    return titled(chart, "The stores on the PACELC plane", notes, repr(pacelc_table(connected, partitioned)))
