"""The chart of a migration under load: each shard's owner, throughput and latency on one time axis."""

from __future__ import annotations

from typing import Any

from given import CONTROLLER, group_of

from labkit.figures import (
    BAND,
    INK,
    NODE_COLOURS,
    WIDTH,
    enable,
    finished,
    instead,
    measured_interval,
    tooltip,
)
from support.traces import configurations, handoffs, time_ms, view_starts
from support.under_load import CLIENTS

Rows = list[dict[str, Any]]
OWNER_COLOURS = {"g1": NODE_COLOURS[0], "g2": NODE_COLOURS[1], "g3": NODE_COLOURS[2], "in transit": BAND}
CLIENT_COLOURS = (NODE_COLOURS[3], NODE_COLOURS[7], NODE_COLOURS[4])
BIN_MS = 200
LABEL_HEIGHT = 13


def timeline(run: Any) -> Any:
    """Chart a run of `join_and_kill_leader`, from its first request for a key to the end of its load."""
    done = [one for one in run.history if one.client in CLIENTS and one.outcome == "ok"]
    if not done:
        return instead("Owners, throughput and latency", "No operation completed in this run.")
    start_ms = min(one.invoked_us for one in done) / 1000
    latencies = [
        {
            "time_ms": round(one.returned_us / 1000 - start_ms),
            "latency_ms": max(one.returned_us - one.invoked_us, 1) / 1000,
            "client": _label(run, one.client),
        }
        for one in done
    ]
    interval = measured_interval(run, start_ms)
    rates = []
    for client in sorted({one.client for one in done}):
        bins = interval.rates((one.returned_us / 1000 for one in done if one.client == client), BIN_MS)
        steps = [(row["time_ms"], row["per_second"]) for row in bins]
        steps.append((bins[-1]["end_ms"], bins[-1]["per_second"]))  # the extra point ends the last step
        rates += [
            {"time_ms": round(at_ms - start_ms), "per_second": rate, "client": _label(run, client)}
            for at_ms, rate in steps
        ]
    length_ms = round(interval.end_ms - start_ms)
    return _draw(_owners(run, start_ms, length_ms), rates, latencies, _events(run, start_ms), length_ms)


def _label(run: Any, client: str) -> str:
    has_transactions = client != "c3" or any(one.f == "txn" for one in run.history)
    return f"{client}: {CLIENTS[client] if has_transactions else 'all shards'}"


def _owners(run: Any, start_ms: float, length_ms: float) -> Rows:
    moves = {move.shard: move for move in handoffs(run)}
    rows = []
    for shard, first in enumerate(configurations(run)[0][1].shards):
        changes = [(first, 0)]
        if move := moves.get(shard):
            changes.append(("in transit", round(move.start_ms - start_ms)))
            changes += [(move.destination, round(move.end_ms - start_ms))] if move.end_ms else []
        ends = [*(at_ms for _, at_ms in changes[1:]), length_ms]
        rows += [
            {"shard": shard, "owner": owner, "time_ms": at_ms, "end_ms": end_ms}
            for (owner, at_ms), end_ms in zip(changes, ends, strict=True)
        ]
    return rows


def _events(run: Any, start_ms: float) -> Rows:
    """Return the join, the crashes, and the first new leader of each shard group that had a crash."""
    events = [(at_ms, f"{config.groups[-1]} joins") for at_ms, config in configurations(run)[1:]]
    for crash in run.trace.of_kind("crash"):
        events.append((time_ms(crash), f"{crash.node} is killed"))
        events += [
            (time_ms(send), f"{send.node} leads")
            for send in view_starts(run)
            if group_of(send.node) == group_of(crash.node) != CONTROLLER and time_ms(send) > time_ms(crash)
        ][:1]
    return [
        {"time_ms": round(at_ms - start_ms), "event": text, "y": LABEL_HEIGHT * (row - len(events))}
        for row, (at_ms, text) in enumerate(sorted(events))
    ]


def _draw(owners: Rows, rates: Rows, latencies: Rows, events: Rows, length_ms: int) -> Any:
    alt = enable()
    x = alt.X("time_ms:Q", title="time (ms)", scale=alt.Scale(domain=[0, length_ms], nice=False))

    def marks(rows: Rows) -> Any:
        return alt.Chart(alt.Data(values=rows)).encode(x=x, tooltip=tooltip(rows))

    def colour(field: str, names: Any, colours: Any) -> Any:
        return alt.Color(f"{field}:N", title=None, scale=alt.Scale(domain=list(names), range=list(colours)))

    by_client = colour("client", sorted({row["client"] for row in rates}), CLIENT_COLOURS)
    bars = marks(owners).mark_bar()
    bars = bars.encode(
        x2="end_ms:Q", y="shard:O", color=colour("owner", OWNER_COLOURS, OWNER_COLOURS.values())
    )
    steps = marks(rates).mark_area(interpolate="step-after")
    steps = steps.encode(
        y=alt.Y("per_second:Q", title="operations per second", stack="zero"), color=by_client
    )
    axis = alt.Axis(values=[10**power for power in range(6)], title="ms (log scale)")
    dots = marks(latencies).mark_circle(size=24, opacity=0.9)
    dots = dots.encode(y=alt.Y("latency_ms:Q", axis=axis, scale=alt.Scale(type="log")), color=by_client)
    for event in events:
        rule = marks([event]).mark_rule(color=INK, strokeDash=[3, 3])
        label = marks([event]).mark_text(align="left", baseline="top", dx=4, fontSize=11, color=INK)
        bars += rule.encode(y=alt.value(event["y"]), y2=alt.value("height"))
        bars += label.encode(y=alt.value(event["y"]), text="event:N")
        steps, dots = steps + rule, dots + rule
    return alt.vconcat(
        finished(bars, owners, "Owner of each shard", width=WIDTH, height=150),
        finished(steps, rates, "Throughput, stacked by client", width=WIDTH, height=100),
        finished(dots, latencies, "Latency of each operation, when it completed", width=WIDTH, height=130),
    ).resolve_scale(color="independent")
