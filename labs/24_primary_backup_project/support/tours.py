"""The guided tour of project 24: a failover, and a deposed primary that must not answer."""

from __future__ import annotations

from typing import Any

from given import VIEW_SERVICE, StoreModel, roles

from labkit import Link, System, Tour, check_linearizable
from labkit.notebook.tour import Run, StepFailed, counted, duration
from support.tour_monitor import display, monitor_of, states

SERVERS = ("n1", "n2", "n3")
KEY = "x"
SILENCE_MS = 1_500
"""How long the tour watches the deposed primary, in real time."""

failover = Tour(
    "failover_tour",
    "Primary-backup on real processes",
    "Three servers and the view service run with their timers at a third of normal speed, and two clients "
    "append letters to the key x. You will kill one primary, and cut off the next.",
    System.of(roles(len(SERVERS)), client="StoreClient", workload={"c1": [], "c2": []}),
    link=Link(delay_ms=(1, 5)),
    time_scale=3,
    monitor=states,
    display=display,
    example=("get", KEY, None),
)


async def settled_view(run: Run, without: str = "") -> Any:
    """Wait for an acknowledged view with a backup, which all servers but `without` know. Return it."""
    ids = [id for id in SERVERS if id != without]

    def settled() -> Any:
        monitor = monitor_of(run.cluster)
        is_known = all(monitor.told[id].number == monitor.view.number for id in ids)
        is_staffed = {"primary", "backup"} <= set(map(monitor.role, ids))
        return monitor.view if monitor.is_acknowledged and is_known and is_staffed else None

    return await run.until(settled, "the primary to acknowledge a view with a running backup")


@failover.step("Append a letter")
async def append(run: Run) -> str:
    await settled_view(run)
    operation = await run.call("c1", "append", KEY, "a")
    view = await settled_view(run)
    return (
        f"c1 appended 'a' in {duration(run.latency_ms(operation))}. The primary, {view.primary.id}, has "
        f"acknowledged view {view.number}, which promises that the backup, {view.backup.id}, can take over."
    )


@failover.step("Kill the primary")
async def kill(run: Run) -> str:
    run.killed = (await settled_view(run)).primary
    run.cluster.crash(run.killed.id)
    operation = await run.call("c1", "append", KEY, "b")
    view = await settled_view(run, without=run.killed.id)
    return (
        f"{run.killed.id} (process {run.pid(run.killed.id)}) was killed with SIGKILL, and c1's append of 'b' "
        f"waited {duration(run.latency_ms(operation))} for the failover. {view.primary.id} is the primary "
        f"of view {view.number}, and has acknowledged it with {view.backup.id} as its new backup."
    )


@failover.step("Restart the killed server")
async def restart(run: Run) -> str:
    id, before = run.killed.id, run.killed.incarnation
    run.cluster.restart(id)
    pings = await run.until(
        lambda: [send.data for send in run.sent("Ping") if send.node == id], f"{id} to ping the view service"
    )
    incarnation = pings[-1].incarnation
    run.expect(incarnation > before, f"{id} restarted, but its incarnation is not higher than {before}.")
    view = await settled_view(run)
    role = monitor_of(run.cluster).role(id)
    return (
        f"{id} restarted with empty memory as process {run.pid(id)}, and pings with incarnation "
        f"{incarnation} instead of {before}. It is {'' if role == 'idle' else 'the '}{role} in view "
        f"{view.number}."
    )


@failover.step("Cut off the primary")
async def partition(run: Run) -> str:
    before = await settled_view(run)
    old = run.old = before.primary.id
    run.cluster.partition((old, "c1"), (VIEW_SERVICE, "c2", *(id for id in SERVERS if id != old)))
    await run.call("c2", "append", KEY, "c")
    view = await settled_view(run, without=old)
    run.stranded = run.submit("c1", [("get", KEY)])
    await run.sleep(SILENCE_MS)
    expect_no_answer(run)
    return (
        f"{old} is cut off with c1, and last heard that it is the primary of view {before.number}, but "
        f"{view.primary.id} has taken over in view {view.number} and appended c2's 'c'. c1 keeps retrying a "
        f"get, and {old} is right not to answer: it cannot know the current value."
    )


@failover.step("Heal, and check the history")
async def check_history(run: Run) -> str:
    expect_no_answer(run)
    run.cluster.heal()
    (read,) = await run.finish(run.stranded)
    view = await settled_view(run)
    history = run.cluster.history
    run.expect(
        check_linearizable(history, StoreModel()),
        f"After two failovers, c1's get of x returned {read.result!r}. The history is not linearizable: "
        "no single copy of the store could have given the clients these results.",
    )
    return (
        f"{run.old} learned of view {view.number}, and c1's get returned {read.result!r}. The history "
        f"of {counted(len(history), 'operation')} is linearizable: no append was lost or executed twice."
    )


def expect_no_answer(run: Run) -> None:
    """End the tour if the deposed primary has answered c1's get."""
    if answered := run.stranded.acknowledged:
        raise StepFailed(
            f"{run.old} answered c1's get with {answered[0].result!r} while it was cut off. "
            "It cannot know whether it is still the primary, and it has missed c2's append of 'c'."
        )
