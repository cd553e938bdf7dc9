"""The guided tour of lab 01: retries, duplicates and crash recovery on real processes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Link, System, Tour
from labkit.notebook.tour import Run, counted, duration, listed
from labkit.state.declaration import Show

TABLE, OTHER_TABLE = "table 4", "table 5"
SLOW_MOTION = 8
"""Timers and delays take eight times as long, so that each retry can be seen."""


def session(cluster: Any) -> dict[str, dict[str, Any]]:
    """Return the client's counters, and the server's tabs and replies: those on its disk if it is down."""
    states = cluster.observations("n1", "c1")
    server = states["n1"] or cluster.storage("n1")
    return {
        "n1": {name: dict(server.get(name, ())) for name in ("tabs", "answered")},
        "c1": {name: states["c1"].get(name) for name in ("number", "tries")},
    }


def show_session(id: str, _state: Mapping[str, Any], show: Show) -> None:
    """Label the fields of `session`."""
    if id == "c1":
        show.field("number", "latest request")
        show.field("tries", "attempts")
    else:
        show.table("tabs")
        show.table("answered", "latest reply")


retries = Tour(
    "retries_tour",
    "Retries and a crash on real processes",
    "The server n1 and the client c1 run as two processes, at an eighth of their usual speed. "
    "You will drop replies and kill the server, and no order may reach the tab twice.",
    System.of(1, "DurableServer", client="RetryingClient", workload={"c1": []}),
    needs=("1.3", "1.4", "1.5", "1.6", "1.8", "1.9"),
    link=Link(delay_ms=(1, 3)),
    time_scale=SLOW_MOTION,
    seed=1,
    shown=("n1", "c1"),
    monitor=session,
    display=show_session,
    example=("append", TABLE, "bun;"),
)


async def tab_of(run: Run, table: str = TABLE) -> str:
    """Return a table's tab on the server."""
    state = await run.until(lambda: run.cluster.observe("n1"), "the server to start")
    return str(dict(state["tabs"]).get(table, ""))


async def expect_tab(run: Run, expected: str) -> None:
    """End the tour unless the server has the `expected` tab."""
    tab = await tab_of(run)
    run.expect(tab == expected, f"The tab should be {expected!r}, with each order once, but it is {tab!r}.")


def requests(run: Run) -> int:
    """Count the requests that the server has received in this step."""
    return sum(event.node == "n1" for event in run.events("deliver"))


@retries.step("Order a tea")
async def order(run: Run) -> str:
    before = await tab_of(run)
    tea = await run.call("c1", "append", TABLE, "tea;")
    run.expect(tea.outcome == "ok", "No message was lost, but the client did not complete its order.")
    await expect_tab(run, before + "tea;")
    return (
        f"The client got its reply after {duration(run.latency_ms(tea))}. The server has added 'tea;' to the "
        "tab, and keeps the reply in case the same request arrives again."
    )


@retries.step("Drop every reply")
async def drop_replies(run: Run) -> str:
    before = await tab_of(run)
    run.cluster.cut("n1", "c1")
    jam = await run.call("c1", "append", TABLE, "jam;")
    await run.until(lambda: requests(run) >= len(run.sent("Request")), "the requests to arrive")
    await expect_tab(run, before + "jam;")
    run.expect(jam.outcome == "info", "The client got no reply, but did not report an unknown outcome.")
    return (
        f"The server received the order 'jam;' {counted(requests(run), 'time')}, and executed it once. "
        f"No reply arrived, so after {duration(run.latency_ms(jam))} the client gave up: "
        "it cannot know that the jam is on the tab."
    )


@retries.step("Kill the server during an order")
async def kill(run: Run) -> str:
    before = await tab_of(run)
    run.submit("c1", [("append", TABLE, "pie;")])
    await run.until(
        lambda: any(str(event.data.result).endswith("pie;") for event in run.sent("Reply")),
        "the server to reply",
    )
    run.cluster.pause("c1")  # so that it does not use up its attempts before the next click
    run.cluster.crash("n1")
    saved = dict(run.cluster.storage("n1").get("tabs", ())).get(TABLE, "")
    run.expect(
        saved == before + "pie;", f"The server replied to 'pie;', but the tab on its disk is {saved!r}."
    )
    return (
        f"The server executed 'pie;', its reply was dropped, and you killed it (process {run.pid('n1')}). "
        "Only its disk is left, and the tour has paused the client until the next step."
    )


@retries.step("Restart the server")
async def restart(run: Run) -> str:
    saved = dict(run.cluster.storage("n1")["tabs"])[TABLE]
    run.cluster.restart("n1")
    run.cluster.heal()
    await expect_tab(run, saved)
    run.cluster.resume("c1")
    await run.until(lambda: all(one.returned_us for one in run.cluster.history), "the client to finish")
    pie = [one for one in run.cluster.history if one.value == "pie;"][-1]
    tab = await tab_of(run)
    run.expect(tab.count("pie;") == saved.count("pie;"), f"The retry was executed again: the tab is {tab!r}.")
    fate = (
        "The client's retry got the saved reply" if pie.outcome == "ok" else "The client gave up on its order"
    )
    return (
        f"The server restarted as process {run.pid('n1')}, and recovered the tab and the latest reply from "
        f"its disk. {fate}, and 'pie;' was not added again."
    )


@retries.step("Check six orders on a lossy link")
async def check_orders(run: Run) -> str:
    before = await tab_of(run, OTHER_TABLE)
    run.cluster.set_link(loss=0.3, duplication=0.3)
    orders = await run.finish(run.submit("c1", [("append", OTHER_TABLE, f"{n};") for n in range(1, 7)]))
    run.cluster.set_link(loss=0, duplication=0)
    added = (await tab_of(run, OTHER_TABLE)).removeprefix(before)
    acknowledged = [one.value for one in orders if one.outcome == "ok"]
    twice = [repr(one.value) for one in orders if added.count(one.value) > 1]
    lost = [repr(value) for value in acknowledged if value not in added]
    run.expect(not twice, f"The server executed {listed(twice)} more than once.")
    run.expect(not lost, f"The server acknowledged {listed(lost)}, but the tab is {added!r}.")
    return (
        f"With 30% loss and 30% duplication, the client sent {len(run.sent('Request'))} requests for 6 orders "
        f"at {OTHER_TABLE}, and completed {len(acknowledged)} of the orders. "
        "Every acknowledged order is on the tab, and no order is there twice."
    )
