"""Measure how lost messages and competing clients delay a decision, and plot the result."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from typing import Any

from checks.timed_scenarios import NAMES
from given import Asker

from labkit import Node, Simulation, simulate
from labkit.figures import enable, finished

SERVERS = 5
RUNS = 15
LIMIT_MS = 3_000
LOSS_PERCENTAGES = (0, 10, 20, 30)


def measure_costs(server: type[Node]) -> list[dict[str, Any]]:
    """Return the median costs for one client and for five, at each loss rate."""
    rows = []
    for clients in 1, SERVERS:
        for loss in LOSS_PERCENTAGES:
            times, counts = zip(
                *(costs_of_run(server, clients, loss, seed) for seed in range(RUNS)), strict=True
            )
            rows.append(
                {"clients": clients, "loss": loss, "time_ms": median(times), "messages": median(counts)}
            )
    return rows


def costs_of_run(server: type[Node], clients: int, loss_percentage: int, seed: int) -> tuple[float, int]:
    """Return the time and the number of messages until all clients have a decision, or until the limit."""
    workload = {
        f"c{number}": [("propose", None, name)] if number <= clients else []
        for number, name in enumerate(NAMES[:SERVERS], 1)
    }
    run: Simulation = simulate(
        server, SERVERS, client=Asker, workload=workload, loss=loss_percentage / 100, seed=seed, until_ms=0
    )
    run.run_until(lambda: sum(operation.outcome == "ok" for operation in run.history) == clients, LIMIT_MS)
    return LIMIT_MS if run.violation else run.now_ms, len(run.trace.of_kind("send"))


def cost_chart(rows: Sequence[dict[str, Any]]) -> Any:
    """Plot the result of `measure_costs`: the time on the left, and the messages on the right."""
    alt = enable()
    lines = (
        alt.Chart(alt.Data(values=rows))
        .mark_line(point=True)
        .encode(
            x=alt.X("loss:Q", title="messages lost (%)"),
            color=alt.Color("clients:N", title="clients"),
            strokeDash=alt.StrokeDash("clients:N", title="clients"),
        )
    )
    time = lines.encode(y=alt.Y("time_ms:Q", title="median time (ms)"))
    messages = lines.encode(y=alt.Y("messages:Q", title="median messages sent"))
    size = {"width": 260, "height": 200}
    return finished(time, rows, "Time until all clients are answered", **size) | finished(
        messages, rows, "Messages", **size
    )
