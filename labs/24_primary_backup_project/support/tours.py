"""The guided tour of project 24: a failover, and a deposed primary that must not answer."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from given import VIEW_SERVICE, StoreModel, roles

from labkit import Link, Operation, System, Tour, check_linearizable
from labkit.figures import counted, duration
from labkit.testing import Batch, Event, Mark, Run
from support import tour_pictures as pictures
from support.tour_monitor import display, monitor_of, states

SERVERS = ("n1", "n2", "n3")
KEY = "x"
ATTEMPTS = 8
"""The tour watches the deposed primary receive a get this many times."""

failover = Tour(
    "failover_tour",
    "Primary-backup on real processes",
    "Three servers and the view service run with their timers at a third of normal speed, and two clients "
    "append letters to the key x. You will kill one primary, and cut off the next.",
    System.of(roles(len(SERVERS)), client="StoreClient", workload={"c1": [], "c2": []}),
    link=Link(delay_ms=(1, 5)),
    time_scale=3,
    shown=(VIEW_SERVICE, *SERVERS, "c1", "c2"),
    heading="View service, servers and clients",
    monitor=states,
    display=display,
    card=pictures.card,
    request=pictures.request,
    example=("get", KEY, None),
    operations={"get": (str, None), "put": (str, str), "append": (str, str)},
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


def expect_linearizable(
    run: Run, read: Operation, story: str, checks: Sequence[str] = (), causes: Sequence[Mark] = ()
) -> None:
    """End the tour if the history is not linearizable. The failure begins with the sentence `story`."""
    replies = [
        send for send in run.sent("Reply") if (send.peer, send.data.result) == (read.client, read.result)
    ]
    run.expect(
        check_linearizable(run.cluster.history, StoreModel()),
        f"{story} Then {read.client}'s get of x returned {read.result!r}, and no single copy of the store "
        "could have given the clients their results.",
        marks=[
            Mark(read.client),
            *causes,
            *(run.blame(send, f"answers {read.result!r}") for send in replies[:1]),
        ],
        checks=checks,
    )


def expect_no_stale_read(run: Run) -> None:
    """End the tour if the deposed primary has answered c1's get with an outdated value."""
    for read in run.stranded.acknowledged:
        expect_linearizable(run, read, f"The deposed primary {run.old} missed c2's 'd', but kept answering.")


def arrivals(run: Run, source: str, destination: str) -> list[float]:
    """Return the times in this step at which messages arrived over one link."""
    events = [event for event in run.events("deliver") if (event.peer, event.node) == (source, destination)]
    return [run.ms_until(event) for event in events]


def replies_to(run: Run, client: str, letter: str) -> list[Event]:
    """Return the sends of all replies to a client's append of `letter`."""
    sequences = {send.data.sequence for send in run.sent("Request") if send.data.command.value == letter}
    return [send for send in run.sent("Reply") if send.peer == client and send.data.sequence in sequences]


async def append_and_drop_replies(run: Run, client: str, letter: str) -> Batch:
    """Let the primary execute an append. The client keeps retrying it until its links heal."""
    for id in SERVERS:
        run.cluster.cut(id, client)
    batch = run.submit(client, [("append", KEY, letter)])
    await run.until(
        lambda: replies_to(run, client, letter), f"the primary to reply to the append of {letter!r}"
    )
    return batch


def expect_replication(run: Run, primary: str, backup: str) -> None:
    """End the tour unless the backup heard from the primary between c1's request and its reply."""
    requested_ms = arrivals(run, "c1", primary)[0]
    replied_ms = run.ms_until(replies_to(run, "c1", "a")[0])
    run.expect(
        any(requested_ms <= ms <= replied_ms for ms in arrivals(run, primary, backup)),
        f"The primary {primary} acknowledged c1's append before its backup {backup} could have received it. "
        "A crash at that moment would have lost an acknowledged write.",
        marks=[run.blame(replies_to(run, "c1", "a")[0], "replies before the backup has it")],
        checks=["24.2"],
    )


@failover.step("Append a letter", checks=["24.1", "24.2"])
async def append(run: Run) -> str:
    before = await settled_view(run)
    operation = await run.call("c1", "append", KEY, "a")
    view = await settled_view(run)
    if view == before:  # a busy machine can cause a view change
        expect_replication(run, view.primary.id, view.backup.id)
    expect_linearizable(run, await run.call("c1", "get", KEY), "c1 appended 'a'.")
    run.draw(lanes=("c1", view.primary.id, view.backup.id))
    for reply in replies_to(run, "c1", "a")[:1]:
        arrival = pictures.draw_reply(run, reply, view.primary.id, view.backup.id)
        run.note(arrival, "hears from the primary\nbefore c1 gets a reply")
    return (
        f"c1 appended 'a' in {duration(run.latency_ms(operation))}. The primary, {view.primary.id}, has "
        f"acknowledged view {view.number}, which promises that the backup, {view.backup.id}, can take over."
    )


@failover.step("Kill the primary", checks=["24.2", "24.3"])
async def kill(run: Run) -> str:
    batch = await append_and_drop_replies(run, "c1", "b")
    run.unanswered = await append_and_drop_replies(run, "c2", "c")
    run.killed = (await settled_view(run)).primary
    old = run.killed.id
    run.cluster.crash(old)
    run.cluster.heal("c1")
    (operation,) = await run.finish(batch)
    view = await settled_view(run, without=old)
    read = await run.call("c1", "get", KEY)
    story = f"The clients appended 'a', 'b' and 'c' once each, and retried after {old} was killed."
    replies = replies_to(run, "c1", "b")
    causes = [run.blame(replies[0], "has appended 'b'"), run.blame(replies[-1], "answers the retry")]
    expect_linearizable(run, read, story, checks=["24.1", "24.2", "24.3"], causes=causes)
    failover_ms = run.ms_until(operation, since=run.events("crash")[0])
    run.draw(lanes=("c1", old, view.primary.id, *pictures.repliers(run), VIEW_SERVICE))
    pictures.draw_reply(run, replies[0], old, view.primary.id)
    pictures.draw_view(run, view, view.primary.id, "takes over")
    pictures.draw_operation(run, operation, view.primary.id, "a retry: gets the\nreplicated result")
    return (
        f"c1 appended 'b' and c2 appended 'c', both replies were lost, and you killed {old} (process "
        f"{run.pid(old)}). {view.primary.id} took over and answered c1's retry {duration(failover_ms)} after "
        f"the crash, without appending again: x is {read.result!r}, while replies to c2 are still lost."
    )


@failover.step("Restart the killed server", checks=["24.3"])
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
    pictures.draw_view(run, view, id, f"its role is now: {role}")
    run.draw(
        [send for send in run.sent("Ping") if send.node == id][:1],
        lanes=(id, VIEW_SERVICE, *SERVERS),
        labels={"Ping": "ping\nincarnation {0.incarnation}"},
    )
    return (
        f"{id} restarted with empty memory as process {run.pid(id)}, and pings with incarnation "
        f"{incarnation} instead of {before}. It is {'' if role == 'idle' else 'the '}{role} in view "
        f"{view.number}."
    )


@failover.step("Cut off the primary", checks=["24.3", "24.4"])
async def partition(run: Run) -> str:
    await run.call("c1", "get", KEY)  # c1 now knows the primary
    old = run.old = (await settled_view(run)).primary.id
    run.cluster.partition((old,), (VIEW_SERVICE, "c2"))
    run.cluster.cut(VIEW_SERVICE, "c1")
    view = await settled_view(run, without=old)
    for server in (view.primary, view.backup):
        run.cluster.network.heal(server.id, "c2")
    (retry,) = await run.finish(run.unanswered)
    read = await run.call("c2", "get", KEY)
    story = (
        f"c2 appended 'c' once, and retried it at {view.primary.id}, which had joined by a state transfer."
    )
    expect_linearizable(run, read, story, checks=["24.3"])
    lost = {event.id for event in run.events("drop") if event.peer == old}
    pings = [send for send in run.sent("Ping") if send.node == old and send.id in lost]
    run.draw(pings[:1], lanes=(old, VIEW_SERVICE, view.primary.id, *pictures.repliers(run), "c2"))
    pictures.draw_view(run, view, view.primary.id, "takes over")
    pictures.draw_operation(run, retry, view.primary.id, "a retry from step 2:\ngets the replicated result")
    return (
        f"{old} and c1 no longer hear from vs, and {view.primary.id} has taken over in view {view.number}. "
        f"It had joined by a state transfer, and answered c2's retry of 'c' without appending again: "
        f"x is still {read.result!r}."
    )


@failover.step("Read from the deposed primary", checks=["24.4"])
async def read_from_deposed(run: Run) -> str:
    old = run.old
    write = await run.call("c2", "append", KEY, "d")
    earlier = len(arrivals(run, "c1", old))
    run.stranded = run.submit("c1", [("get", KEY)])
    await run.until(
        lambda: run.stranded.is_done or len(arrivals(run, "c1", old)) >= earlier + ATTEMPTS,
        f"c1 to retry its get at {old}",
    )
    expect_no_stale_read(run)
    primary = monitor_of(run.cluster).view.primary
    assert primary is not None  # only the initial view has none
    new = primary.id
    pictures.draw_operation(run, write, new, f"{old} misses this write")
    pictures.draw_stranded_get(run, old, new)
    return (
        f"c2 appended 'd' at the new primary, so {old}'s copy is out of date. c1 then sent a get to "
        f"{old}, which can still reach its former backup, and did not get a stale value."
    )


@failover.step("Heal, and check the history", checks=["24.4"])
async def check_history(run: Run) -> str:
    expect_no_stale_read(run)
    run.cluster.heal()
    (read,) = await run.finish(run.stranded)
    view = await settled_view(run)
    expect_linearizable(run, read, "The clients appended 'a' to 'd', and the partition healed.")
    operations = counted(len(run.cluster.history), "operation")
    run.draw(lanes=(run.old, VIEW_SERVICE, "c1", view.primary.id, *pictures.repliers(run)))
    pictures.draw_view(run, view, run.old, "learns that it is deposed")
    pictures.draw_view(run, view, "c1")
    pictures.draw_operation(run, read, view.primary.id, "the latest value")
    return (
        f"{run.old} learned of view {view.number}, and c1's get returned {read.result!r}. The history "
        f"of {operations} is linearizable: no append was lost or executed twice."
    )
