"""The figures of lab 27a."""

from __future__ import annotations

from typing import Any

from given_a_api import ZOOKEEPER

from labkit import Operation, Simulation, spacetime
from labkit.figures import enable, finished, sweep
from support.diagram_notes import recipe


def requests(run: Simulation, title: str) -> Any:
    """Draw the requests, replies and watch events of a run, with the service between its clients."""
    first, *others = run.trace.nodes[1:]
    return spacetime(
        run,
        title=title,
        nodes=(first, ZOOKEEPER, *others),
        notes=recipe,
        timers=lambda timer: "request timeout" if timer.data == "connection loss" else None,
    )


def _label(operation: Operation, tokens: bool) -> str:
    if operation.f == "acquire":
        return f"acquires\ntoken {operation.result}" if tokens else "acquires\nthe lock"
    if operation.f == "write":
        return f"writes {operation.value}:\n{operation.result}"
    if isinstance(operation.result, tuple):
        return f"reads\n[{', '.join(operation.result)}]"
    return f"reads:\n{operation.result}"


def timeline(run: Simulation, title: str, *, tokens: bool = True) -> Any:
    """Draw the workers' results, c1's pause and the expiry of its session."""
    alt = enable()
    events = [(op.returned_us, op.client, _label(op, tokens)) for op in run.history if op.outcome == "ok"]
    for event in run.trace.of_kind("timer"):
        if event.node == ZOOKEEPER:
            client = event.data.removeprefix("expire ").partition(".")[0]
            events.append((event.time_us, ZOOKEEPER, f"{client}'s session\nexpires"))
    rows = [{"ms": (us or 0) // 1000, "node": node, "event": text} for us, node, text in sorted(events)]
    pause = [{"ms": (e.time_us or 0) // 1000, "node": e.node} for e in run.trace.of_kind("pause", "resume")]
    x = alt.X("ms:Q", title="time (ms)", scale={"domain": [-60, 1320], "nice": False}, axis={"grid": False})
    y = alt.Y("node:N", title=None, scale={"domain": ["c1", ZOOKEEPER, "c2"]}, axis={"grid": True})
    paused, results = (alt.Chart(alt.Data(values=data)).encode(x=x, y=y) for data in (pause, rows))
    chart = alt.layer(
        paused.mark_line(strokeWidth=16, color="#d9d9d9", strokeCap="butt"),
        paused.transform_aggregate(ms="mean(ms)", groupby=["node"]).mark_text(text="paused", fontSize=12),
        results.mark_point(filled=True, size=70, opacity=1),
        results.mark_text(dy=-29, lineBreak="\n", fontSize=12).encode(text="event:N"),
    )
    table = [{**row, "event": str(row["event"]).replace("\n", " ")} for row in rows]
    return finished(chart, table, title, width=620, height=230)


def herd_chart(costs: list[dict[str, Any]]) -> Any:
    """Plot the messages per release against the number of waiters."""
    return sweep(costs, "waiters", "messages per release", by="lock", title="The cost of one release")
