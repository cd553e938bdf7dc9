"""The guided tour of lab 01: retries, duplicates and crash recovery on real processes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Link, System, Tour
from labkit.figures import counted, duration, listed
from labkit.testing import Mark, Run, Show, StepFailed

TABLE, OTHER_TABLE = "table 4", "table 5"
SLOW_MOTION = 8
"""Timers and delays take eight times as long, so that each retry can be seen."""
ITEMS = ("pie;", "egg;", "fig;", "ham;")
"""If the kernel is too busy to interrupt one order in time, the script orders the next item."""
EARLY_ATTEMPTS = 3
"""A client that is paused after this many attempts can still retry twice."""


def session(cluster: Any) -> dict[str, dict[str, Any]]:
    """Return the client's counters, and the server's tabs and replies: those on its disk if it is down."""
    states = cluster.observations("n1", "c1")
    server = states["n1"] or cluster.storage("n1")
    reply = dict(server.get("answered", ())).get("c1")
    return {
        "n1": {
            "tabs": {TABLE: ""} | dict(server.get("tabs", ())),
            "number": getattr(reply, "number", "none"),
            "reply": getattr(reply, "result", "none"),
        },
        "c1": {name: states["c1"].get(name) for name in ("number", "tries")},
    }


def show_session(id: str, _state: Mapping[str, Any], show: Show) -> None:
    """Label the fields of `session`."""
    show.field("number", "latest sequence number")
    if id == "c1":
        show.field("tries", "attempts")
    else:
        show.field("reply", "stored reply")
        show.table("tabs")


def card(id: str, state: Mapping[str, Any]) -> dict[str, str]:
    if id == "c1":
        return {}
    tabs = {table: f"{table}: {tab or 'empty'}" for table, tab in state["tabs"].items()}
    has_reply = state["number"] != "none"
    return tabs | {"reply": f"stored reply #{state['number']}" if has_reply else "no stored reply"}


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
    monitor_reads_disks=True,
    display=show_session,
    card=card,
    request=lambda order: (f"{order.f} {order.value or order.key}", f"got {order.result}"),
    heading="Server and client",
    example=("append", TABLE, "bun;"),
    operations={"get": (str, None), "put": (str, str), "append": (str, str)},
)


async def tab_of(run: Run, table: str = TABLE) -> str:
    """Return a table's tab on the server."""
    state = await run.until(lambda: run.cluster.observe("n1"), "the server to start")
    return str(dict(state["tabs"]).get(table, ""))


async def expect_tab(run: Run, expected: str, story: str) -> None:
    """End the tour unless the server has the `expected` tab. The failure begins with the sentence `story`."""
    tab = await tab_of(run)
    run.expect(
        tab == expected,
        f"{story} The tab should be {expected!r}, with each order once, but it is {tab!r}.",
        marks=[Mark("n1", "tabs", TABLE)],
    )


def requests(run: Run) -> int:
    """Count the requests that the server has received in this step."""
    return sum(event.node == "n1" for event in run.events("deliver"))


def note_duplicate(run: Run) -> int | None:
    """Mark both arrivals of the first request that reached the server twice, and return its number."""
    first: dict[Any, Any] = {}
    for event in run.events("deliver"):
        if event.node == "n1" and first.setdefault(event.data, event) is not event:
            run.note(first[event.data], "executes it")
            run.note(event, "duplicate: not executed")
            return int(event.data.number)
    return None


async def interrupt_order(run: Run, item: str) -> bool:
    """Order an item, and pause the client once the server has replied. Return whether that was in time."""
    earlier = len(run.sent("Request"))
    run.item, run.tab = item, await tab_of(run) + item
    run.order = run.submit("c1", [("append", TABLE, item)])
    await run.until(
        lambda: any(str(event.data.result).endswith(item) for event in run.sent("Reply")),
        f"the server to reply to {item!r}",
    )
    run.cluster.observe("c1")  # the panel shows a paused process as it was last observed
    run.cluster.pause("c1")
    if len(run.sent("Request")) - earlier <= EARLY_ATTEMPTS:
        return True
    run.cluster.resume("c1")
    await run.finish(run.order)
    return False


@retries.step("Order a tea", checks=["1.3", "1.4", "1.6", "1.9"])
async def order(run: Run) -> str:
    before = await tab_of(run)
    tea = await run.call("c1", "append", TABLE, "tea;")
    run.expect(tea.outcome == "ok", "No message was lost, but the client did not complete its order.")
    await expect_tab(run, before + "tea;", "The server acknowledged 'tea;'.")
    run.expect(
        run.states()["n1"]["reply"] == tea.result,
        "The server added 'tea;' to the tab, but it has not stored the reply that c1 got. "
        "It needs that reply if the same request arrives again.",
        marks=[Mark("n1", "reply")],
        continues=True,
    )
    run.note(run.first("deliver", at="n1"), "executes it, and\nkeeps the reply")
    return (
        f"The client got its reply after {duration(run.latency_ms(tea))}. The server has added 'tea;' to the "
        "tab, and keeps the reply in case the same request arrives again."
    )


@retries.step("Drop every reply", checks=["1.4", "1.5", "1.9"])
async def drop_replies(run: Run) -> str:
    before = await tab_of(run)
    run.cluster.cut("n1", "c1")
    jam = await run.call("c1", "append", TABLE, "jam;")
    await run.until(lambda: requests(run) >= len(run.sent("Request")), "the requests to arrive")
    run.expect(
        requests(run) > 1,
        "The client got no reply to 'jam;', but it never retried.",
        marks=[Mark("c1", "tries")],
        checks=["1.5"],
    )
    await expect_tab(run, before + "jam;", f"The server received the order 'jam;' {requests(run)} times.")
    run.expect(
        jam.outcome == "info",
        "The client got no reply, but did not report an unknown outcome. It cannot know whether the jam is "
        "on the tab.",
        checks=["1.5"],
    )
    note_duplicate(run)
    return (
        f"The server received the order 'jam;' {counted(requests(run), 'time')}, and executed it once. "
        f"No reply arrived, so after {duration(run.latency_ms(jam))} the client gave up: "
        "it cannot know that the jam is on the tab."
    )


@retries.step("Kill the server during an order", checks=["1.9"])
async def kill(run: Run) -> str:
    for item in ITEMS:
        if await interrupt_order(run, item):
            break
    else:
        raise StepFailed("The client used up its attempts before the tour could pause it.", checks=["1.5"])
    run.cluster.crash("n1")
    disk = session(run.cluster)["n1"]
    run.expect(
        disk["tabs"][TABLE] == run.tab,
        f"The server replied to {item!r}, and you killed it. The tab on its disk is {disk['tabs'][TABLE]!r}.",
        marks=[Mark("n1", "tabs", TABLE)],
        continues=True,
    )
    run.expect(
        disk["reply"] == run.tab,
        f"The server executed {item!r}, and you killed it. Its disk has the new tab, but not the reply that "
        "it needs to answer a retry.",
        marks=[Mark("n1", "reply")],
        continues=True,
    )
    run.note(run.first("deliver", at="n1"), "executes it, and saves\nthe tab and the reply")
    return (
        f"The server executed {item!r}, its reply was dropped, and you killed it. "
        "Only its disk is left, and the tour has paused the client until the next step."
    )


@retries.step("Restart the server", checks=["1.8", "1.9"])
async def restart(run: Run) -> str:
    run.cluster.heal()
    run.cluster.restart("n1")
    await expect_tab(run, run.tab, "The server restarted, and did not recover its tab.")
    run.cluster.resume("c1")
    await run.finish(run.order)
    await run.until(lambda: requests(run), "the client's retry to arrive")
    await expect_tab(run, run.tab, f"The server restarted, and executed the retry of {run.item!r} again.")
    run.expect(
        run.tab in [event.data.result for event in run.sent("Reply")],
        f"The server restarted, but did not answer the retry of {run.item!r} with its original reply.",
        marks=[Mark("n1", "reply")],
    )
    run.note(run.first("start", at="n1"), "restarts from its disk")
    run.note(run.first("deliver", at="n1"), "duplicate: sends\nthe stored reply")
    return (
        "The server restarted, and recovered the tab and the latest reply from "
        f"its disk. It answered the client's retry with that reply, and did not add {run.item!r} again."
    )


@retries.step("Check six orders on a lossy link", checks=["1.6", "1.9"])
async def check_orders(run: Run) -> str:
    before = await tab_of(run, OTHER_TABLE)
    run.cluster.set_link(loss=0.3, duplication=0.3)
    orders = await run.finish(run.submit("c1", [("append", OTHER_TABLE, f"{n};") for n in range(1, 7)]))
    run.cluster.set_link(loss=0, duplication=0)
    added = (await tab_of(run, OTHER_TABLE)).removeprefix(before)
    acknowledged = [one.value for one in orders if one.outcome == "ok"]
    twice = [repr(one.value) for one in orders if added.count(one.value) > 1]
    lost = [repr(value) for value in acknowledged if value not in added]
    marks = [Mark("n1", "tabs", OTHER_TABLE)]
    run.expect(not twice, f"The server executed {listed(twice)} more than once.", marks=marks)
    run.expect(not lost, f"The client completed {listed(lost)}, but the tab is {added!r}.", marks=marks)
    if number := note_duplicate(run):
        run.draw(send for send in run.sent() if send.data.number == number)
    return (
        f"With 30% loss and 30% duplication, the client sent {len(run.sent('Request'))} requests for 6 orders "
        f"at {OTHER_TABLE}, and completed {len(acknowledged)} of the orders. "
        "Every acknowledged order is on the tab, and no order is there twice."
    )
