"""The guided tour of lab 10a: client sessions execute a retried command once, even under a new leader."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from labkit import KeyValue, Link, Operation, System, Tour, Violation, check_linearizable
from labkit.figures import counted, duration, listed
from labkit.testing import Batch, Mark, Run, Show, StepFailed, one_per_link

State = Mapping[str, Any]
NODES = ("n1", "n2", "n3")
RAFT = tuple(f"9.{number}" for number in range(1, 12))
STORE = ("10.1", "10.2", "10.3")


def summary(state: State) -> State:
    """Shorten a replica's attributes, or its disk, to the values that the tour shows."""
    log = tuple({"term": entry.term, "request": label(entry.command)} for entry in state.get("log", ()))
    saved = {"current_term": state.get("current_term", 0), "log": log}
    if "role" not in state:
        return saved
    return saved | {
        "role": state["role"].value,
        "last_applied": state["last_applied"],
        "cart": dict(state["data"]).get("cart", "").strip(),
        "sessions": " ".join(
            f"{client}#{number}" for client, (number, _) in sorted(state["sessions"].items())
        ),
    }


def label(command: Any) -> str:
    client, number, f, _key, value = command
    return f"{client}#{number} {value or f}".strip()


def monitor(cluster: Any) -> dict[str, State]:
    seen = cluster.observations(*NODES)
    return {id: summary(seen.get(id) or cluster.storage(id)) for id in NODES}


def display(id: str, state: State, show: Show) -> None:
    if id not in NODES:
        return
    show.log("log", commit_index=state.get("last_applied"))
    show.field("cart", agrees=True)
    show.field("sessions", agrees=True)
    show.leads(state.get("role") == "leader")


def card(_id: str, state: State) -> dict[str, str]:
    return {"cart": f"cart: {state['cart'] or 'empty'}"}


def request_card(operation: Operation) -> tuple[str, str]:
    if operation.f == "get":
        return "get cart", f"got {operation.result}".strip()
    return f"order {operation.value}".strip(), "done"


def explain(_run: Run, violation: Violation) -> StepFailed | None:
    if not any(mark.fact == "data after entry" for mark in violation.marks):
        return None
    first, second = violation.marks
    return StepFailed(
        f"After log entry {first.key}, {second.node} had a different cart than {first.node} had at that entry. "
        "Every replica must skip the same duplicates, whatever its role, and also when it replays its log.",
        marks=[mark._replace(claim=f"applies entry {mark.key}") for mark in violation.marks],
        checks=["10.1"],
    )


sessions = Tour(
    "sessions_tour",
    "Client sessions on real processes",
    "Three processes run the store, with their timers at half speed. "
    "The client c1 fills a shopping cart, and you will drop the replies to its requests.",
    System.of(NODES, "Store", client="Clerk", workload={"c1": [], "c2": []}),
    needs=(*RAFT, *STORE),
    link=Link(delay_ms=(1, 10)),
    time_scale=2,
    shown=(*NODES, "c1", "c2"),
    explain=explain,
    monitor=monitor,
    monitor_reads_disks=True,
    display=display,
    card=card,
    request=request_card,
    example=("append", "cart", "fig "),
    operations={"get": (str, None), "put": (str, str), "append": (str, str), "cas": (str, (str, str))},
)


def order(run: Run, item: str) -> Batch:
    return run.submit("c1", [("append", "cart", f"{item} ")])


def drop_replies(run: Run, client: str = "c1") -> None:
    for id in NODES:
        run.cluster.cut(id, client)


def copies(run: Run, item: str) -> dict[int, int]:
    """Map the index of each entry for `item` that all running replicas have applied to the entry's term."""
    states = run.states().values()
    applied = min(state.get("last_applied", 0) for state in states)
    entries = enumerate(next(iter(states))["log"][:applied], 1)
    return {index: entry["term"] for index, entry in entries if entry["request"].endswith(f" {item}")}


def is_level(run: Run, item: str) -> bool:
    """Return whether the running replicas have applied the same entries, including one for `item`."""
    return len({state.get("last_applied") for state in run.states().values()}) == 1 and bool(
        copies(run, item)
    )


def expect_no_giving_up(run: Run, batch: Batch) -> None:
    if batch.is_done and not batch.acknowledged:
        run.reveal("unknown_outcomes", "few")
        raise StepFailed(
            f"The client {batch.client} gave up, and does not know whether its request took effect.",
            checks=["10.2", "10.3"],
        )


async def retried(run: Run, batch: Batch, is_committed: Callable[[], bool]) -> None:
    """Wait until a retry `is_committed`, and then let the replies through."""

    def has_retried() -> bool:
        expect_no_giving_up(run, batch)
        return is_committed()

    await run.until(has_retried, f"the retry of {batch.client} to be committed")
    run.cluster.heal()


def blame_retry(run: Run, item: str) -> list[Mark]:
    """Point at the replies that confirmed this step's order: the first three, and the last."""
    replies = [sent for sent in run.sent("Reply") if sent.peer == "c1" and sent.data.done]
    if len(replies) < 2:
        return []
    between = [run.blame(reply, "confirms a retry") for reply in replies[1:-1][:2]]
    return [
        run.blame(replies[0], f"adds {item}"),
        *between,
        run.blame(replies[-1], f"has added {item} again"),
    ]


def expect_executed_once(run: Run, item: str) -> None:
    ordered = sum(operation.value == f"{item} " for operation in run.cluster.history)
    states = run.states()
    for id, state in states.items():
        count = state["cart"].split().count(item)
        requests = {entry["request"] for entry in state["log"] if entry["request"].endswith(f" {item}")}
        blamed = blame_retry(run, item) if count > ordered else []
        run.expect(
            count,
            f"The order of {item} was acknowledged, but {id} did not execute it.",
            marks=[Mark(id, "cart")],
        )
        run.expect(
            len(requests) <= ordered,
            f"c1 retried its order of {item} under a new sequence number, so it does not look like a duplicate. "
            f"The cart on {id} is {state['cart']!r}.",
            marks=[Mark(id, "log", index) for index in list(copies(run, item))[1:]] + blamed,
            checks=["10.3"],
            continues=True,
        )
        run.expect(
            count <= ordered,
            f"The cart on {id} is {state['cart']!r}: a retry of the request for {item} was executed again.",
            marks=[Mark(other, "cart") for other in states if states[other]["cart"] == state["cart"]]
            + blamed,
            checks=["10.1"],
            continues=True,
        )


async def complete(run: Run, batch: Batch, item: str) -> Operation:
    """Wait until the order is acknowledged and applied, and require that it took effect once."""
    (operation,) = await run.finish(batch)
    expect_no_giving_up(run, batch)
    await run.until(lambda: is_level(run, item), f"the running replicas to apply the order of {item}")
    expect_executed_once(run, item)
    return operation


def indexes(run: Run, item: str) -> str:
    return listed([str(index) for index in copies(run, item)])


def draw_attempts(run: Run, client: str, first_note: str, retry_note: str = "") -> None:
    """Draw the first and the last attempt that a leader answered, and the replication of the first."""
    replies = [sent for sent in run.sent("Reply") if sent.peer == client and sent.data.done]
    if not replies:
        return
    first, last = replies[0], replies[-1]
    for reply, text in ((last, f"copy {len(replies)}: {retry_note}"), (first, first_note)):
        run.draw([reply])  # the picture adds the request that it answers
        run.note(reply, text)
    appends = one_per_link(
        sent
        for sent in run.sent("AppendEntries")
        if sent.node == first.node
        if any(entry.command[:2] == (client, first.data.number) for entry in sent.data.entries)
    )
    for append in appends:
        index = append.data.prev_log_index + len(append.data.entries)
        answers = [sent for sent in run.sent("AppendEntriesReply") if sent.data.match_index >= index]
        run.draw([sent for sent in answers if sent.node == append.peer][:1] or [append])
    run.draw(
        lanes=(client, first.node, last.node, *NODES),
        labels={
            "Request": lambda request: f"#{request.number} {request.value or request.f}",
            "AppendEntries": lambda append: f"append\n{label(append.entries[-1].command)}",
        },
    )


@sessions.step("Order tea")
async def order_tea(run: Run) -> str:
    await run.until(run.leaders, "the replicas to elect a leader")
    operation = await complete(run, order(run, "tea"), "tea")
    request = run.states()["n1"]["log"][min(copies(run, "tea")) - 1]["request"].split()[0]
    lacking = [id for id, state in run.states().items() if request not in state["sessions"].split()]
    run.expect(
        not lacking,
        f"The request {request} was executed, but it is not in the session table of {listed(lacking)}.",
        marks=[Mark(id, "sessions") for id in lacking],
        checks=["10.1"],
        continues=True,
    )
    draw_attempts(run, "c1", f"adds tea, and\nremembers {request}")
    return (
        f"The order was acknowledged after {duration(run.latency_ms(operation))}, and all three replicas have "
        f"applied it. Its log entry names the client and the sequence number, {request}, and so does each "
        "session table."
    )


@sessions.step("Order jam, and drop the replies", checks=STORE)
async def drop_reply(run: Run) -> str:
    drop_replies(run)
    jam = order(run, "jam")
    await retried(run, jam, lambda: len(copies(run, "jam")) > 1)
    await complete(run, jam, "jam")
    draw_attempts(run, "c1", "adds jam", "a duplicate,\nadds nothing")
    return (
        "c1 retried until the tour let a reply through, so its "
        f"request is in the log at indexes {indexes(run, 'jam')}. Only the first copy added jam to the cart, "
        "because the replicas recognized the rest as duplicates."
    )


@sessions.step("Order rye, and kill the leader")
async def kill_leader(run: Run) -> str:
    drop_replies(run)
    rye = order(run, "rye")
    await run.until(lambda: copies(run, "rye"), "all replicas to apply the order of rye")
    old = max(await run.until(run.leaders, "a leader"), key=lambda id: run.states()[id]["current_term"])
    run.cluster.crash(old)
    term = run.cluster.storage(old)["current_term"]
    await retried(run, rye, lambda: max(copies(run, "rye").values()) > term)
    await complete(run, rye, "rye")
    draw_attempts(run, "c1", "adds rye", "the new leader sees\na duplicate, adds nothing")
    return (
        f"{old} (process {run.pid(old)}) executed the order and was killed before any reply reached c1, which "
        f"retried under a new leader: rye is at indexes {indexes(run, 'rye')}. It was still added only once, "
        "because every replica builds the session table from the log."
    )


@sessions.step("Restart the old leader")
async def restart(run: Run) -> str:
    (old,) = (id for id in NODES if not run.cluster.is_up(id))
    run.cluster.restart(old)
    await run.until(lambda: is_level(run, "rye"), f"{old} to apply the log")
    expect_executed_once(run, "rye")
    for append in [event for event in run.events("deliver") if event.node == old]:
        if getattr(append.data, "leader_commit", 0) >= min(copies(run, "rye"), default=1):
            run.draw(sent for sent in run.sent() if (sent.node, sent.id) == (append.peer, append.id))
            break
    run.note(run.first("start", at=old), "restarts with\nan empty cart")
    applied = [fact for fact in run.events("fact") if fact.node == old]
    run.note(applied[-1] if applied else None, "has replayed the log,\nand skipped duplicates")
    return (
        f"{old} is now process {run.pid(old)}, and it started with an empty cart and an empty session table. "
        f"It rebuilt both by applying {run.states()[old]['last_applied']} log entries, and skipped the same "
        "duplicates as the others."
    )


@sessions.step("Check the history", checks=STORE)
async def check_history(run: Run) -> str:
    earlier = len(copies(run, "get"))
    drop_replies(run, "c2")
    read = run.submit("c2", [("get", "cart")])
    await retried(run, read, lambda: len(copies(run, "get")) > earlier + 1)
    (operation,) = await run.finish(read)
    expect_no_giving_up(run, read)
    run.expect(
        operation.result,
        f"c2 retried a get whose reply was lost, and got {operation.result!r} although the cart is not empty. "
        "A duplicate must be answered with the result of its first copy.",
        marks=[Mark("c2")],
    )
    cart = operation.result.strip()
    history = run.cluster.history
    unknown = sum(one.outcome == "info" and one.returned_us is not None for one in history)
    run.reveal("unknown_outcomes", "many" if unknown > 4 else "few" if unknown else "none")
    verdict = check_linearizable(history, KeyValue()).verdict
    replies = [sent for sent in run.sent("Reply") if sent.peer == "c2" and sent.data.done]
    blamed = [run.blame(reply, "answers") for reply in replies[-1:] if verdict != "ok"]
    run.expect(
        verdict == "ok",
        f"c1 ordered tea, jam and rye once each, but c2 read {cart!r}. The history is not linearizable.",
        marks=[Mark("c2"), *blamed],
    )
    draw_attempts(run, "c2", "reads the cart", "a duplicate,\ngets the saved result")
    return (
        f"The first replies to c2's get were dropped too, and a retry returned {cart!r}. The history of "
        f"{counted(len(history), 'operation')} is linearizable: the duplicates are invisible to the clients."
    )
