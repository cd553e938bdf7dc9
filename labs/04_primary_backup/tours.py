"""The guided tour of lab 04: failover and fencing (part b) on real processes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from labkit import Link, System, Tour, check_linearizable
from labkit.consistency.models import KeyValue
from labkit.notebook.tour import Run, counted, duration
from labkit.state.declaration import Show

SERVERS = ("n1", "n2", "n3")
SLOW_MOTION = 4
"""Timers and delays take four times as long, so that a busy machine causes no failovers of its own."""


def show_view(id: str, state: Mapping[str, Any], show: Show) -> None:
    """Declare the view that a node knows, and a server's data."""
    show.field("view.number", "view", agrees=True)
    show.field("view.primary", "primary")
    show.field("view.backup", "backup")
    if id in SERVERS:
        show.table("data", "store", agrees=True)
        show.leads(state["view"].primary == state["me"])


failover = Tour(
    "failover_tour",
    "Failover on real processes",
    "The view service (vs) and three servers run as processes, at a quarter of their usual speed. "
    "You will kill one primary, and cut off the next.",
    System.of(
        {"vs": "ViewService"} | dict.fromkeys(SERVERS, "Store"),
        client="StoreClient",
        workload={"ann": [], "bob": []},
    ),
    needs=tuple(f"4.{number}" for number in range(2, 11)),
    link=Link(delay_ms=(1, 4)),
    time_scale=SLOW_MOTION,
    display=show_view,
    example=("get", "tab", None),
)


class Replicated(NamedTuple):
    """An acknowledged view whose primary and backup store the same `tab`."""

    number: int
    primary: str
    backup: str
    tab: str


async def replicated(run: Run, without: str = "") -> Replicated:
    """Wait until the current view is replicated, and does not include the server `without`."""

    def look() -> Replicated | None:
        states = run.states()
        view = states["vs"]["view"] if "vs" in states else None
        if not (view and view.primary and view.backup) or states["vs"]["acknowledged"] != view.number:
            return None
        pair = [view.primary[0], view.backup[0]]
        if without in pair or any(id not in states or states[id]["view"] != view for id in pair):
            return None
        first, second = (dict(states[id]["data"]).get("tab", "") for id in pair)
        return Replicated(view.number, pair[0], pair[1], first) if first == second else None

    return await run.until(look, "an acknowledged view whose primary and backup have the same data")


async def complete(run: Run, client: str, f: str, value: str | None = None) -> Any:
    """Run an operation on the tab, which must succeed."""
    operation = await run.call(client, f, "tab", value)
    run.expect(operation.outcome == "ok", f"The client {client} got no reply to its {f}, and gave up.")
    return operation


@failover.step("Order a tea")
async def order(run: Run) -> str:
    await replicated(run)
    tea = await complete(run, "ann", "append", "tea;")
    view = await replicated(run)
    return (
        f"Ann's order was acknowledged after {duration(run.latency_ms(tea))}. In view {view.number}, "
        f"the primary {view.primary} and the backup {view.backup} both store {view.tab!r}."
    )


@failover.step("Kill the primary during an order")
async def kill(run: Run) -> str:
    before = (await replicated(run)).tab

    def copies() -> int:
        tabs = [dict(state["data"]).get("tab", "") for state in run.states(*SERVERS).values()]
        return sum(one.startswith(tab) for one in tabs)

    for server in SERVERS:
        run.cluster.cut(server, "ann")
    jam, tab = run.submit("ann", [("append", "tab", "jam;")]), before + "jam;"
    await run.until(lambda: copies() >= 2, f"the primary and the backup to store {tab!r}")
    old = (await replicated(run)).primary
    run.cluster.crash(old)
    killed_ms = run.elapsed_ms
    await replicated(run, without=old)
    failover_ms = run.elapsed_ms - killed_ms
    run.cluster.heal()
    (retried,) = await run.finish(jam)
    new = await replicated(run, without=old)
    run.expect(new.tab == tab, f"Ann ordered 'jam;' once, but after the failover the tab is {new.tab!r}.")
    fate = "answered her retry" if retried.outcome == "ok" else "was too late for her last retry"
    return (
        f"Ann ordered 'jam;', the reply was lost, and you killed {old} (process {run.pid(old)}). "
        f"After {duration(failover_ms)}, {new.primary} had taken over and copied its state to {new.backup}; "
        f"it {fate}, and did not add 'jam;' again."
    )


@failover.step("Restart the killed server")
async def restart(run: Run) -> str:
    (killed,) = [id for id in SERVERS if not run.cluster.is_up(id)]
    run.cluster.restart(killed)
    await run.until(
        lambda: any(state["view"].number for state in run.states(killed).values()),
        f"{killed} to learn the current view",
    )
    view = await replicated(run)
    is_spare = killed not in (view.primary, view.backup)
    role = "no role, so it gets no data" if is_spare else "a role, so it got a state transfer"
    return (
        f"{killed} restarted with empty memory, as process {run.pid(killed)} and incarnation "
        f"{run.states(killed)[killed]['life']}. In view {view.number} it has {role}."
    )


@failover.step("Cut the primary off from vs")
async def depose(run: Run) -> str:
    await complete(run, "ann", "get")  # her client now knows the primary
    old = await replicated(run)
    run.cluster.partition((old.primary,), ("vs", "bob"))
    run.cluster.partition(("ann",), ("vs", *(id for id in SERVERS if id != old.primary)))
    await replicated(run, without=old.primary)
    await complete(run, "bob", "append", "pie;")
    new = await replicated(run, without=old.primary)

    def forwards() -> int:
        arrived = [event for event in run.events("deliver") if event.peer == old.primary]
        return sum(type(event.data).__name__ == "Forward" for event in arrived)

    earlier, read = forwards(), run.submit("ann", [("get", "tab")])
    await run.until(lambda: read.is_done or forwards() >= earlier + 5, f"{old.primary} to forward Ann's read")
    run.expect(
        not read.acknowledged,
        f"The deposed primary {old.primary} answered Ann's read, although Bob's 'pie;' is only on "
        f"{new.primary} and {new.backup}. Fencing should have prevented this stale read.",
    )
    return (
        f"Two servers now act as primary: {new.primary} added Bob's 'pie;' in view {new.number}, while "
        f"{old.primary} is still in view {old.number}. {old.primary} keeps forwarding a read from Ann, "
        f"but {old.backup} fences it off, so she never gets the stale {old.tab!r}."
    )


@failover.step("Heal and check the history")
async def check_history(run: Run) -> str:
    run.cluster.heal()
    read = await complete(run, "ann", "get")
    await run.until(lambda: len(run.leaders()) == 1, "the deposed primary to learn the current view")
    history = run.cluster.history
    run.expect(
        check_linearizable(history, KeyValue()),
        f"The history is not linearizable. Ann's last read returned {read.result!r}.",
    )
    return (
        "The deposed primary stepped down, and nobody reads its outdated copy: "
        f"Ann got {read.result!r}. The history of {counted(len(history), 'operation')} is linearizable, "
        "so no order was lost or executed twice."
    )
