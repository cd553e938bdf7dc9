"""The guided tour of lab 04: failover and fencing (part b) on real processes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from labkit import KeyValue, Link, System, Tour, check_linearizable
from labkit.figures import counted, duration
from labkit.testing import Event, Mark, Run, Show, StepFailed, one_per_link

SERVERS = ("n1", "n2", "n3")
MEMBERS = ("vs", *SERVERS, "ann", "bob")
FORWARDS = 5
"""The tour watches the deposed primary forward a read this many times."""
SLOW_MOTION = 4
"""Timers and delays take four times as long, so that a busy machine causes no failovers of its own."""


def summary(id: str, state: Mapping[str, Any]) -> dict[str, Any]:
    """Add the displayed values to a member's attributes."""
    view = state["view"]
    primary, backup = (server[0] if server else "none" for server in (view.primary, view.backup))
    found = {**state, "view_number": view.number, "primary": primary, "backup": backup}
    if id in SERVERS:
        found["tab"] = dict(state["data"]).get("tab", "")
    return found


def monitor(cluster: Any) -> dict[str, dict[str, Any]]:
    return {id: summary(id, state) for id, state in cluster.observations(*MEMBERS).items() if state}


def show_view(id: str, state: Mapping[str, Any], show: Show) -> None:
    """Declare the view that a member knows, and a server's tab."""
    show.field("view_number", "view")
    show.field("primary")
    show.field("backup")
    if id in SERVERS:
        show.field("tab")
        show.leads(state["view"].primary == state["me"])


def card(id: str, state: Mapping[str, Any]) -> dict[str, str]:
    view = f"view {state['view_number']}"
    if id == "vs":
        return {"primary": f"primary {state['primary']}", "view_number": view}
    if id not in SERVERS:
        return {}
    role = {state["view"].primary: "primary", state["view"].backup: "backup"}.get(state["me"], "idle")
    return {"tab": state["tab"] or "empty tab", "role": f"{role}, {view}"}


def request(operation: Any) -> tuple[str, str]:
    result = f"got {operation.result}" if operation.f == "get" else "done"
    return f"{operation.f} {operation.value or operation.key}", result


failover = Tour(
    "failover_tour",
    "Failover on real processes",
    "The view service (vs) and three servers run as processes, at a quarter of their usual speed. "
    "You will kill a primary and a backup, and then cut off the next primary.",
    System.of(
        {"vs": "ViewService"} | dict.fromkeys(SERVERS, "Store"),
        client="StoreClient",
        workload={"ann": [], "bob": []},
    ),
    needs=tuple(f"4.{number}" for number in range(2, 11)),
    link=Link(delay_ms=(1, 4)),
    time_scale=SLOW_MOTION,
    shown=MEMBERS,
    monitor=monitor,
    display=show_view,
    card=card,
    request=request,
    heading="View service, servers and clients",
    example=("get", "tab", None),
    operations={"get": (str, None), "put": (str, str), "append": (str, str)},
)


class Replicated(NamedTuple):
    """An acknowledged view whose primary and backup store the same `tab`."""

    number: int
    primary: str
    backup: str
    tab: str


def expect_backed_up(run: Run, primary: str, backup: str) -> None:
    """End the tour if the primary of an acknowledged view has executed more than its backup."""
    at_primary = run.states(primary)[primary]
    at_backup = run.states(backup)[backup]  # read second, so a correct backup cannot seem to be behind
    view = at_primary["view"]
    has_same_roles = at_primary["primary"] == primary and at_primary["backup"] == backup
    is_current = has_same_roles and view == at_backup["view"]
    run.expect(
        not is_current or at_backup["executed"] >= at_primary["executed"],
        f"The primary {primary} has acknowledged view {view.number}, but its backup {backup} lacks requests "
        f"that {primary} has executed. A failover would lose them.",
        marks=[Mark(backup, "tab")],
    )


def delivered(run: Run, name: str) -> list[Event]:
    """Return this step's deliveries of the message class with this name."""
    return [event for event in run.events("deliver") if type(event.data).__name__ == name]


def sent(run: Run, name: str, source: str, destination: str) -> list[Event]:
    """Return this step's messages of one class on one link."""
    return [send for send in run.sent(name) if (send.node, send.peer) == (source, destination)]


def draw_new_view(run: Run, view: Replicated, note: str) -> None:
    """Draw how the primary learns a view, and transfers its state to the backup."""
    announcements = sent(run, "ViewReply", "vs", view.primary)
    run.draw([send for send in announcements if send.data.view.number == view.number][:1])
    transfers = [send for send in run.sent("State") if send.data.view == view.number]
    run.draw(transfers[-1:])  # the backup ignores them until it knows the view
    run.note(next(iter(transfers), None), note)


def draw_fencing(run: Run, old: Replicated) -> None:
    """Draw the last read that the deposed primary forwarded to its former backup."""
    run.draw(labels={"Forward": lambda forward: f"forward {forward.requests[-1].f}\nview {forward.view}"})
    for arrival in [event for event in delivered(run, "Forward") if event.peer == old.primary][-1:]:
        run.draw(send for send in sent(run, "Forward", old.primary, old.backup) if send.id == arrival.id)
        run.note(arrival, f"view {old.number} is over:\nignores it")
        reads = sent(run, "Request", "ann", old.primary)
        run.draw([read for read in reads if read.data in arrival.data.requests][:1])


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
        expect_backed_up(run, *pair)
        first, second = (states[id]["tab"] for id in pair)
        return Replicated(view.number, pair[0], pair[1], first) if first == second else None

    return await run.until(look, "an acknowledged view whose primary and backup have the same data")


async def complete(run: Run, client: str, f: str, value: str | None = None) -> Any:
    """Run an operation on the tab, which must succeed."""
    operation = await run.call(client, f, "tab", value)
    run.expect(operation.outcome == "ok", f"The client {client} got no reply to its {f}, and gave up.")
    return operation


async def restart(run: Run, id: str) -> None:
    """Restart a server, and wait until the view service has told it a view."""
    run.cluster.restart(id)
    await run.until(
        lambda: any(state["view"].number for state in run.states(id).values()),
        f"{id} to learn the current view",
    )


async def expect_fencing(run: Run, old: Replicated, new: Replicated) -> None:
    """Let Ann read from the deposed primary, whose former backup must ignore the forwarded read."""

    def forwards() -> int:
        return sum(event.peer == old.primary for event in delivered(run, "Forward"))

    def acknowledgements() -> int:
        return sum(event.peer == old.primary for event in run.sent("ForwardReply"))

    def is_fenced() -> bool:
        return forwards() >= forwards_before + FORWARDS and acknowledgements() == acknowledgements_before

    forwards_before, acknowledgements_before = forwards(), acknowledgements()
    read = run.submit("ann", [("get", "tab")])
    await run.until(lambda: read.acknowledged or is_fenced(), f"{old.backup} to fence off Ann's read")
    if read.acknowledged:
        stale = [reply for reply in run.sent("Reply") if reply.peer == "ann"][-1]
        writes = [run.blame(reply, "acknowledges 'pie;'") for reply in sent(run, "Reply", new.primary, "bob")]
        raise StepFailed(
            f"The deposed primary {old.primary} answered Ann's read with {read.acknowledged[0].result!r}, "
            f"after Bob's 'pie;' had been acknowledged. To prevent this stale read, {old.primary} "
            f"must wait for {old.backup}, and {old.backup} must reject messages from view {old.number}.",
            marks=[Mark(old.primary, "tab"), *writes[:1], run.blame(stale, "answers without 'pie;'")],
            checks=["4.6", "4.10"],
        )


@failover.step("Order a tea")
async def order(run: Run) -> str:
    view = await replicated(run)
    tea = await complete(run, "ann", "append", "tea;")
    replied_ms = run.ms_until(run.sent("Reply")[0])
    run.expect(
        any(run.ms_until(event) <= replied_ms for event in delivered(run, "ForwardReply")),
        f"Ann's order was answered before the backup {view.backup} had acknowledged it to the primary. "
        "A client must not get its reply until the primary knows that both servers have the order.",
        marks=[run.blame(run.sent("Reply")[0], "replies too early")],
        checks=["4.6", "4.7"],
    )
    view = await replicated(run)
    sends = run.sent("Request", "Forward", "ForwardReply", "Reply")
    run.draw(one_per_link(sends), lanes=("ann", view.primary, view.backup))
    run.note(run.first("deliver", "ForwardReply"), "the backup has it:\nnow it can reply")
    return (
        f"Ann's order was acknowledged after {duration(run.latency_ms(tea))}. In view {view.number}, "
        f"the primary {view.primary} and the backup {view.backup} both store {view.tab!r}."
    )


@failover.step("Kill the primary during an order", checks=["4.3", "4.4", "4.7", "4.9"])
async def kill(run: Run) -> str:
    before = (await replicated(run)).tab

    def copies() -> int:
        tabs = [state["tab"] for state in run.states(*SERVERS).values()]
        return sum(one.startswith(tab) for one in tabs)

    for server in SERVERS:
        run.cluster.cut(server, "ann")
    jam, tab = run.submit("ann", [("append", "tab", "jam;")]), before + "jam;"
    await run.until(lambda: copies() >= 2, f"the primary and the backup to store {tab!r}")
    old = (await replicated(run)).primary
    run.cluster.crash(old)
    await replicated(run, without=old)
    run.cluster.heal()
    (retried,) = await run.finish(jam)
    new = await replicated(run, without=old)
    run.expect(
        new.tab == tab,
        f"Ann ordered 'jam;' once, but after her retries and the failover, the tab is {new.tab!r}.",
        marks=[Mark(new.primary, "tab"), Mark(new.backup, "tab")],
        checks=["4.5", "4.7"],
    )
    transfers = [event for event in delivered(run, "State") if event.node == new.backup]
    failover_ms = run.ms_until(transfers[0], since=run.events("crash")[0])
    fate = "answered her retry" if retried.outcome == "ok" else "was too late for her last retry"
    first_try = [send for send in run.sent("Request", "Forward", "Reply") if old in (send.node, send.peer)]
    run.draw(one_per_link(first_try), lanes=("ann", old, new.primary, new.backup, "vs"))
    run.draw(sent(run, "ForwardReply", new.primary, old)[:1])
    draw_new_view(run, new, "takes over")
    for reply in sent(run, "Reply", new.primary, "ann")[-1:]:
        retries = sent(run, "Request", "ann", new.primary)
        run.draw([reply, *[retry for retry in retries if run.ms_until(retry) < run.ms_until(reply)][-1:]])
        run.note(reply, "duplicate:\nnot executed")
    return (
        f"Ann ordered 'jam;', the reply was lost, and you killed {old}. "
        f"After {duration(failover_ms)}, {new.primary} had taken over and copied its state to {new.backup}; "
        f"it {fate}, and did not add 'jam;' again."
    )


@failover.step("Restart it, and kill the backup", checks=["4.2", "4.3", "4.9"])
async def replace_backup(run: Run) -> str:
    (killed,) = [id for id in SERVERS if not run.cluster.is_up(id)]
    await restart(run, killed)
    incarnation = run.states(killed)[killed]["life"]
    old = await replicated(run)
    run.cluster.crash(old.backup)
    new = await replicated(run, without=old.backup)
    await restart(run, old.backup)
    run.draw(run.sent("StateReply")[-1:], lanes=("vs", new.primary, new.backup, old.backup))
    draw_new_view(run, new, f"new backup: {new.backup}")
    return (
        f"{killed} restarted with empty memory as incarnation {incarnation}, and you killed the backup "
        f"{old.backup}. The primary {new.primary} copied {new.tab!r} to its new backup {new.backup} in view "
        f"{new.number}, and then {old.backup} restarted too."
    )


@failover.step("Cut the primary off from vs", checks=["4.3", "4.6", "4.9", "4.10"])
async def depose(run: Run) -> str:
    await complete(run, "ann", "get")  # her client now knows the primary
    old = run.deposed = await replicated(run)
    run.cluster.partition((old.primary,), ("vs", "bob"))
    run.cluster.partition(("ann",), ("vs", *(id for id in SERVERS if id != old.primary)))
    await replicated(run, without=old.primary)
    await complete(run, "bob", "append", "pie;")
    new = await replicated(run, without=old.primary)
    await expect_fencing(run, old, new)
    run.draw(lanes=("ann", old.primary, old.backup, new.primary, "bob", "vs"))
    lost = {drop.id for drop in run.events("drop") if drop.peer == old.primary}
    run.draw([ping for ping in sent(run, "Ping", old.primary, "vs") if ping.id in lost][:1])
    run.draw(sent(run, "Request", "bob", new.primary)[:1] + sent(run, "Reply", new.primary, "bob")[:1])
    draw_new_view(run, new, "takes over")
    draw_fencing(run, old)
    return (
        f"Two servers now act as primary: {new.primary} added Bob's 'pie;' in view {new.number}, while "
        f"{old.primary} is still in view {old.number}. {old.primary} kept forwarding a read from Ann, "
        f"but {old.backup} fenced it off, so that read did not return the stale {old.tab!r}."
    )


@failover.step("Kill and restart the new primary", checks=["4.2", "4.3", "4.9", "4.10"])
async def rejoin(run: Run) -> str:
    old = run.deposed
    await replicated(run, without=old.primary)
    run.cluster.crash(old.backup)
    run.cluster.restart(old.backup)
    new = await replicated(run, without=old.primary)
    await expect_fencing(run, old, new)
    run.draw(lanes=("ann", old.primary, old.backup, new.primary, "vs"))
    draw_new_view(run, new, f"primary of view {new.number}")
    draw_fencing(run, old)
    return (
        f"{new.primary} is the primary of view {new.number}, and {old.backup} is a backup again, as "
        f"{old.primary} has believed all along. {old.backup} still rejects the reads that {old.primary} "
        f"forwards, because they carry the view number {old.number}."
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
        marks=[Mark(id, "tab") for id in run.leaders()],
    )
    old = run.deposed.primary
    others = [id for id in SERVERS if id != old]
    run.draw(sent(run, "ViewReply", "vs", old)[:1], lanes=("vs", old, "ann", *run.leaders(), *others))
    run.note(run.first("deliver", "ViewReply", at=old), "steps down")
    for name in ("Request", "Forward", "ForwardReply", "Reply"):
        run.draw(run.sent(name)[-1:])
    return (
        "The deposed primary stepped down, and nobody reads its outdated copy: "
        f"Ann got {read.result!r}. The history of {counted(len(history), 'operation')} is linearizable, "
        "so no order was lost or executed twice."
    )
