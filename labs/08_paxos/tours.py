"""The guided tour of lab 08b: a new Multi-Paxos leader recovers a command that its predecessor proposed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import KeyValue, Link, System, Tour, check_linearizable
from labkit.figures import counted, duration, listed
from labkit.testing import Mark, Run, Show, one_per_link

State = Mapping[str, Any]
NODES = ("n1", "n2", "n3", "n4", "n5")
TRIPLE_SPEED_PPM = 2_000_000
"""With this clock drift, a replica's election timeout expires before those of the others."""


def summary(state: State) -> State:
    """Shorten a replica's attributes, or its disk, to the values that the tour shows."""
    ballot, leader = state.get("promised", (0, ""))
    applied = state.get("applied", 0)
    by_slot = {vote.slot: {"ballot": vote.ballot, "command": label(vote.command)} for vote in votes(state)}
    return {
        "role": state["role"].value if "role" in state else "down",
        "ballot": ballot,
        "promised": (ballot, leader),
        "votes": by_slot,
        "slots": by_slot | dict.fromkeys(range(1, applied + 1), "applied"),
        "applied": applied,
        "sold": dict(state.get("data", ())).get("sold", "").strip(),
    }


def votes(state: State) -> list[Any]:
    """Return a replica's votes. Its attribute maps slots to them, and its disk lists them."""
    accepted = state.get("accepted", ())
    return list(dict(accepted).values() if "role" in state else accepted)


def label(command: Any) -> str:
    return str(command.value or command.f).strip()


def monitor(cluster: Any) -> dict[str, State]:
    seen = cluster.observations(*NODES)
    return {id: summary(seen.get(id) or cluster.storage(id)) for id in NODES}


def display(id: str, state: State, show: Show) -> None:
    if id not in NODES:
        return
    if state["slots"]:
        show.log(
            "slots",
            "votes by slot",
            first_index=None,
            term="ballot",
            commit_index=state["applied"],
            agrees=False,
        )
    show.field("sold", agrees=True)
    show.leads(state["role"] == "leader")


def card(_id: str, state: State) -> dict[str, str]:
    return {"role": state["role"], "ballot": f"ballot {state['ballot']}"}


def request(operation: Any) -> tuple[str, str]:
    if operation.f == "get":
        return f"get {operation.key}", f"got {operation.result}"
    return f"{operation.f} {operation.value}", "done"


recovery = Tour(
    "recovery_tour",
    "Leader recovery on real processes",
    "Five processes run Multi-Paxos, with their timers five times slower. "
    "You will kill the leader in the middle of a sale.",
    System.of(NODES, "Replica", client="LogClient", workload={"c1": [], "c2": []}),
    needs=("8.6", "8.7", "8.8", "8.9", "8.10"),
    link=Link(delay_ms=(1, 3)),
    time_scale=5,
    shown=(*NODES, "c1"),
    monitor=monitor,
    monitor_reads_disks=True,
    display=display,
    card=card,
    request=request,
    example=("append", "sold", "Dee "),
    operations={"get": (str, None), "put": (str, str), "append": (str, str)},
)


def agreed_leader(run: Run) -> str | None:
    """Return the leader whose ballot all running replicas have promised, or None."""
    states = run.states()
    leaders = [id for id, state in states.items() if state["role"] == "leader"]
    is_agreed = len({state["promised"] for state in states.values()}) == 1
    return leaders[0] if leaders and is_agreed else None


def all_discarded(run: Run, guest: str) -> State | None:
    """Return a replica's state once all five have applied the same slots and discarded their votes."""
    states = run.states()
    is_level = len(states) == len(NODES) and len({state["applied"] for state in states.values()}) == 1
    is_done = all(guest in state["sold"] and not state["votes"] for state in states.values())
    return states["n1"] if is_level and is_done else None


def slot_of(run: Run, guest: str, ids: Sequence[str]) -> int | None:
    """Return the first slot in which all of `ids` have voted for the sale to `guest`, or None."""
    slots = [
        {slot for slot, vote in state["votes"].items() if vote["command"] == guest}
        for state in run.states(*ids).values()
    ]
    return min(set.intersection(*slots), default=None)


def dead(run: Run) -> list[str]:
    return [id for id in NODES if not run.cluster.is_up(id)]


def sent_by(run: Run, id: str, name: str) -> list[Any]:
    """Return the messages of one class that a replica has sent in this step."""
    return [event.data for event in run.sent(name) if event.node == id]


def draw_last_command(run: Run) -> None:
    """Draw phase 2 of the last command that a leader proposed, between its request and its reply."""
    for accept in run.sent("AcceptSlot")[-1:]:
        leader, slot = accept.node, accept.data.slot
        phase_2 = [send for send in run.sent("AcceptSlot", "AcceptedSlot") if send.data.slot == slot]
        requests = [send for send in run.sent("Request") if send.data.command == accept.data.command]
        run.draw(one_per_link(phase_2 + requests), lanes=("c1", leader, *NODES))
        for reply in run.sent("Reply")[-1:]:
            run.draw([reply])
            run.note(reply, "3 of 5 votes: chosen")


def promise_label(promise: Any) -> str:
    reported = [f"{label(vote.command)} in slot {vote.slot}" for vote in promise.votes]
    return "\n".join(["promise", *(reported or ["no votes"])])


async def elect(run: Run, new: str, helper: str) -> None:
    """Restart two replicas, so that only `new` can reach a majority, and only with the witness."""
    run.cluster.partition((run.witness,), (helper,))
    run.cluster.set_clock(new, drift_ppm=TRIPLE_SPEED_PPM)
    run.cluster.restart(helper)
    run.cluster.restart(new)
    await run.until(lambda: sent_by(run, new, "Heartbeat"), f"{new} to complete phase 1")


@recovery.step("Sell two tickets")
async def sell(run: Run) -> str:
    await run.until(lambda: agreed_leader(run), "a leader to complete phase 1")
    done = await run.finish(run.submit("c1", [("append", "sold", "Ana "), ("append", "sold", "Ben ")]))
    state = await run.until(lambda: all_discarded(run, "Ben"), "all replicas to apply and discard the sales")
    leader = await run.until(lambda: agreed_leader(run), "the replicas to agree on a leader")
    draw_last_command(run)
    return (
        f"{leader} leads ballot {run.states()[leader]['ballot']}, and Ana and Ben "
        f"each got a ticket within {duration(max(map(run.latency_ms, done)))}. All five replicas have applied "
        f"{counted(state['applied'], 'slot')}, so they have already discarded their votes."
    )


@recovery.step("Kill three followers, and sell", checks=["8.8"])
async def strand(run: Run) -> str:
    leader = await run.until(lambda: agreed_leader(run), "the replicas to agree on a leader")
    witness, *victims = (id for id in NODES if id != leader)
    for id in victims:
        run.cluster.crash(id)
    sale = run.submit("c1", [("append", "sold", "Cem ")])
    slot = await run.until(
        lambda: slot_of(run, "Cem", (leader, witness)), f"{leader} and {witness} to vote for Cem's sale"
    )
    run.cluster.pause("c1")
    await run.until(lambda: run.first("deliver", "AcceptedSlot"), f"{witness}'s vote to arrive")
    run.expect(not sale.acknowledged, "Cem got his ticket, although only two of five replicas voted for it.")
    run.old, run.witness, run.slot = leader, witness, slot
    draw_last_command(run)
    run.note(run.first("deliver", "AcceptedSlot"), "2 of 5 votes: not chosen")
    return (
        f"With {listed(victims)} dead, only {leader} and {witness} voted for Cem in slot {slot}, and two "
        "votes do not choose a command. The tour then paused the client c1, so that it cannot retry."
    )


@recovery.step("Kill the leader, restart two", checks=["8.6", "8.7", "8.9"])
async def recover(run: Run) -> str:
    new, helper, _ = dead(run)
    witness, slot = run.witness, run.slot
    run.expect(
        slot not in monitor(run.cluster)[new]["slots"],
        f"{new} already has slot {slot}, so it has nothing to recover from {witness}.",
    )
    run.cluster.crash(run.old)
    await elect(run, new, helper)
    proposals = {label(accept.command) for accept in sent_by(run, new, "AcceptSlot") if accept.slot == slot}
    run.expect(
        proposals == {"Cem"},
        f"{witness}'s promise reported a vote for Cem in slot {slot}, but the new leader {new} proposed "
        f"{listed(sorted(proposals) or ['nothing'])} there. {new} cannot tell whether the two dead replicas "
        "voted for Cem too, so it may have dropped a chosen command.",
        marks=[Mark(new, "slots", slot)],
        checks=["8.6"],
    )
    await run.until(
        lambda: all("Cem" in state["sold"] for state in run.states().values()),
        "the three replicas to apply Cem's sale",
    )
    run.cluster.set_clock(new, drift_ppm=0)
    run.draw(lanes=(witness, new, helper, run.old), labels={"PromiseAll": promise_label})
    for accept in [send for send in run.sent("AcceptSlot") if send.node == new][:1]:
        for name in ("PrepareAll", "PromiseAll", "AcceptSlot", "AcceptedSlot"):
            sends = [send for send in run.sent(name) if send.data.ballot == accept.data.ballot]
            run.draw(one_per_link(send for send in sends if send.peer != run.old))
        run.note(accept, "must propose Cem")
    run.note(run.first("send", "Chosen", at=new), "3 of 5: chosen")
    return (
        f"You killed {run.old} and restarted {new} and {helper}, with one link cut so that only {new} could "
        f"become leader. {new} had no vote in slot {slot}, but it found Cem's sale in {witness}'s promise, "
        "and got it chosen in a higher ballot, without the client."
    )


@recovery.step("Restart the rest, resume c1", checks=["8.7", "8.8", "8.10"])
async def catch_up(run: Run) -> str:
    returning = dead(run)
    run.cluster.heal()
    for id in returning:
        run.cluster.restart(id)
    run.cluster.resume("c1")
    await run.until(
        lambda: all(one.outcome == "ok" for one in run.cluster.history if one.client == "c1"),
        "the client c1 to get its reply",
    )
    state = await run.until(lambda: all_discarded(run, "Cem"), "all replicas to apply and discard the sales")
    run.draw(one_per_link(send for send in run.sent("Chosen") if send.peer in returning))
    replies = run.sent("Reply")[-1:]
    if not replies:
        run.note(run.first("ok", at="c1"), "reads the reply that was\nsent while it was paused")
    run.draw(replies, lanes=("c1", *(reply.node for reply in replies), *run.leaders(), *returning))
    for id in returning:
        run.note(run.first("deliver", "Chosen", at=id), "catches up")
    return (
        f"{listed(returning)} restarted from their disks and caught up, and c1 finally got its "
        f"reply. All five replicas have applied {counted(state['applied'], 'slot')}, so the votes are "
        "discarded again."
    )


@recovery.step("Check the history", checks=["8.L"])
async def check_history(run: Run) -> str:
    read = await run.call("c1", "get", "sold")
    sold = (read.result or "").strip()
    run.expect(
        check_linearizable(run.cluster.history, KeyValue()),
        f"Ana, Ben and Cem each got one ticket, but c1 read {sold!r}. The history is not linearizable.",
        marks=[Mark(id, "sold") for id in run.leaders()],
    )
    draw_last_command(run)
    return (
        f"The client c1 read {sold!r}. The history of {counted(len(run.cluster.history), 'operation')} is "
        "linearizable: Cem's sale took effect once, although two leaders proposed it."
    )
