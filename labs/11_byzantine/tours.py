"""The guided tour of lab 11b: a view change replaces a faulty primary, and keeps what it had committed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Link, System, Tour, Violation
from labkit.figures import counted, duration, listed
from labkit.testing import Mark, Run, Show, StepFailed, one_per_link

State = Mapping[str, Any]
NODES = ("n1", "n2", "n3", "n4")
NORMAL_CASE = ("11.1", "11.2", "11.3", "11.4")
VIEW_CHANGE = ("11.5", "11.6", "11.7")


def primary_of(view: int) -> str:
    return NODES[view % len(NODES)]


def summary(id: str, state: State) -> State:
    """Shorten a replica's attributes to the values that the tour shows."""
    role = "primary" if id == primary_of(state["view"]) else "backup"
    return {
        "role": role if state["is_active"] else "changing",
        "view": state["view"],
        "book": tuple(request.text for request in state["book"]),
        "prepared": {
            number: {"view": certificate.view, "request": certificate.request.text or "null"}
            for number, certificate in dict(state["prepared"]).items()
        },
    }


def monitor(cluster: Any) -> dict[str, State]:
    return {id: summary(id, state) for id, state in cluster.observations(*NODES).items() if state}


def display(id: str, state: State, show: Show) -> None:
    if id not in NODES:
        return
    show.leads(state["role"] == "primary")
    show.log("book", "executed log")
    show.log("prepared", "prepared certificates", first_index=None, term="view", agrees=False)


def explain(_run: Run, violation: Violation) -> StepFailed | None:
    if not violation.marks:
        return None
    first, second = violation.marks
    return StepFailed(
        f"{second.node} executed a request at position {first.key}, where {first.node} had executed another.",
        marks=[mark._replace(claim=f"executes position {mark.key}") for mark in violation.marks],
    )


failover = Tour(
    "view_change_tour",
    "A view change on real processes",
    "Four processes run PBFT, with their timers ten times slower. "
    "You will make the primary faulty: first it ignores one backup, and then it falls silent.",
    System.of(NODES, "Replica", client="Asker", workload={"c1": []}),
    needs=(*NORMAL_CASE, *VIEW_CHANGE),
    link=Link(delay_ms=(1, 2)),
    time_scale=10,
    shown=(*NODES, "c1"),
    explain=explain,
    monitor=monitor,
    display=display,
    card=lambda _id, state: {"role": state["role"], "view": f"view {state['view']}"},
    request=lambda operation: (f"submit {operation.value}", f"done, position {operation.result}"),
    example=("write", None, "w"),
    operations={"write": (None, str)},
)


def common_view(run: Run, ids: Sequence[str] = NODES) -> State | None:
    """Return the state of one of `ids` if all of them are working in the same view, or None."""
    states = list(run.states(*ids).values())
    is_active = len(states) == len(ids) and all(state["role"] != "changing" for state in states)
    return states[0] if is_active and len({state["view"] for state in states}) == 1 else None


async def executed(run: Run, text: str, ids: Sequence[str] = NODES) -> State:
    """Wait until all of `ids` have executed `text` and are in one view. Return the state of one of them."""
    await run.until(
        lambda: all(text in run.states().get(id, {}).get("book", ()) for id in ids),
        f"{listed(ids)} to execute {text}",
    )
    return await run.until(lambda: common_view(run, ids), f"{listed(ids)} to be in one view")


def others(id: str) -> list[str]:
    return [other for other in NODES if other != id]


def draw_to(run: Run, receiver: str, *names: str) -> None:
    """Draw each sender's first message of each of these classes to `receiver`."""
    for name in names:
        run.draw(one_per_link(sent for sent in run.sent(name) if sent.peer == receiver))


def draw_request(run: Run, primary: str) -> None:
    """Draw a request, its pre-prepares and the replies, without the votes between them."""
    draw_to(run, primary, "Request")
    run.draw(one_per_link(run.sent("PrePrepare")), lanes=("c1", *NODES))
    draw_to(run, "c1", "Reply")


def texts(items: Sequence[Any]) -> str:
    """List the requests of these certificates or pre-prepares."""
    return ", ".join(item.request.text or "null" for item in items) or "nothing"


@failover.step("Submit request x", checks=NORMAL_CASE)
async def normal_case(run: Run) -> str:
    request = await run.call("c1", "write", None, "x")
    view = (await executed(run, "x"))["view"]
    backup = primary_of(view + 2)
    draw_request(run, primary_of(view))
    draw_to(run, backup, "Prepare", "Commit")
    run.note(run.first("send", "Commit", at=backup), "prepared: broadcasts\nits commit")
    run.note(run.first("send", "Reply", at=backup), "a quorum of commits:\nexecutes x")
    return (
        f"{primary_of(view)} (process {run.pid(primary_of(view))}) is the primary of view {view}, and all four "
        f"replicas have prepared and executed x. The client accepted its position, {request.result}, after "
        f"{duration(run.latency_ms(request))}. The picture has only the votes that {backup} receives."
    )


@failover.step("Hide request y from a backup", checks=NORMAL_CASE)
async def exclude(run: Run) -> str:
    view = (await run.until(lambda: common_view(run), "all replicas to be in one view"))["view"]
    primary, victim = primary_of(view), primary_of(view + 1)
    run.cluster.cut(primary, victim)
    run.cluster.cut("c1", victim)  # a retry would start its view-change timer
    await run.call("c1", "write", None, "y")
    await executed(run, "y", others(victim))
    run.victim = victim
    run.position = run.states()[primary]["book"].index("y") + 1
    run.number = next(sent.data.number for sent in run.sent("PrePrepare") if sent.data.request.text == "y")
    run.expect(
        "y" not in run.states()[victim]["book"],
        f"{victim} executed y, although {primary} was cut off.",
        marks=[Mark(victim, "book", run.position)],
    )
    draw_request(run, primary)
    draw_to(run, primary_of(view + 2), "Commit")
    run.note(run.first("send", "Commit", at=primary_of(view + 2)), "prepared: broadcasts\nits commit")
    run.note(run.first("send", "Reply", at=primary_of(view + 2)), f"a quorum without {victim}:\nexecutes y")
    return (
        f"The pre-prepare for y never reached {victim}, but {listed(others(victim))} are a quorum, so they "
        f"executed y and the client has its result. {victim}, the next primary, has neither y nor a "
        "certificate for it."
    )


def has_y(run: Run, items: Sequence[Any]) -> bool:
    """Return whether these certificates or pre-prepares have y at its sequence number."""
    return any((item.number, item.request.text) == (run.number, "y") for item in items)


def expect_y_carried_over(run: Run) -> None:
    """Fail as soon as a message of the view change leaves out y."""
    holders = others(run.victim)
    for sent in run.sent("ViewChange"):
        if sent.node == run.victim or has_y(run, sent.data.prepared):
            continue
        raise StepFailed(
            f"{sent.node} has executed y, but its view-change message has no certificate for it. "
            f"Only these messages can tell {run.victim} that sequence number {run.number} is taken.",
            marks=[run.blame(sent, "leaves out y")],
            checks=["11.3", "11.5"],
        )
    for sent in run.sent("NewView"):
        if has_y(run, sent.data.orders):
            continue
        raise StepFailed(
            f"The view change lost y: {listed(holders)} executed it at sequence number {run.number}, "
            f"but {sent.node} started view {sent.data.view} without y at that number.",
            marks=[run.blame(sent, "leaves out y")],
            checks=["11.6"],
        )


def draw_view_change(run: Run, old: str, new: str) -> None:
    labels = {
        "ViewChange": lambda change: f"view-change\nprepared {texts(change.prepared)}",
        "NewView": lambda start: f"new-view {start.view}\nkeeps {texts(start.orders)}",
    }
    run.draw(one_per_link(run.sent("Request")), labels=labels)
    draw_to(run, new, "ViewChange")
    run.draw(one_per_link(sent for sent in run.sent("NewView") if sent.peer != old), lanes=("c1", *NODES))
    results = [sent for sent in run.sent("Reply") if sent.data.line > run.position]
    run.draw(one_per_link(results))
    run.note(run.first("send", "ViewChange"), f"times out:\n{old} is silent")
    run.note(run.first("send", "NewView", at=new), "the new primary takes\ny from the certificates")


@failover.step("Suspend the primary, submit z", checks=VIEW_CHANGE)
async def change_view(run: Run) -> str:
    def has_result() -> bool:
        is_done = batch.is_done
        expect_y_carried_over(run)
        return is_done

    before = await run.until(lambda: common_view(run), "all replicas to be in one view")
    old = primary_of(before["view"])
    run.cluster.pause(old)
    run.cluster.heal()
    batch = run.submit("c1", [("write", None, "z")])
    await run.until(has_result, "a new primary to order z")
    (request,) = batch.operations
    view = (await executed(run, "z", others(old)))["view"]
    draw_view_change(run, old, primary_of(view))
    return (
        f"{old} got SIGSTOP, so the backups timed out and moved to view {view} under {primary_of(view)}, and "
        f"z took {duration(run.latency_ms(request))}. Their certificates carried y into the new view, so "
        f"{run.victim} has now executed it too, at the same position, {run.position}."
    )


@failover.step("Resume the old primary", checks=VIEW_CHANGE)
async def resume(run: Run) -> str:
    (old,) = filter(run.cluster.is_paused, NODES)
    old_view = run.states()[old]["view"]
    run.cluster.resume(old)
    view = (await executed(run, "z"))["view"]
    run.draw(run.sent("Reply")[-1:], lanes=("c1", *NODES))
    run.note(run.first("deliver", "NewView", at=old), f"reads the waiting\nnew-view: joins view {view}")
    for reply in run.sent("Reply")[-1:]:
        run.note(reply, "has executed z: replies to\nthe request of step 3")
    return (
        f"Process {run.pid(old)} woke up as the primary of view {old_view}, which the others had left. "
        f"{old} then accepted the new-view message that was waiting for it, joined view {view}, and executed z."
    )


@failover.step("Check the history", shows=["tables"])
async def check_history(run: Run) -> str:
    done = [one for one in run.cluster.history if one.outcome == "ok"]
    books = {id: state["book"] for id, state in run.states().items()}
    for one in done:
        entries = {id: book[one.result - 1] for id, book in books.items() if len(book) >= one.result}
        run.expect(
            set(entries.values()) == {one.value},
            f"The client was told that {one.value} is at position {one.result}, but the logs disagree.",
            marks=[Mark(id, "book", one.result) for id, entry in entries.items() if entry != one.value],
            checks=["11.4"],
        )
    return (
        f"The client accepted {counted(len(done), 'result')}, and the logs have each request at the position "
        "that the client was told. No two replicas executed different requests at one position, in any view."
    )
