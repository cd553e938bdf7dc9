"""The guided tour of lab 08b: a new Multi-Paxos leader recovers a command that its predecessor proposed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Link, System, Tour, check_linearizable
from labkit.consistency.models import KeyValue
from labkit.notebook.tour import Run, counted, duration, listed
from labkit.state.declaration import Show

State = Mapping[str, Any]
NODES = ("n1", "n2", "n3", "n4", "n5")


def summary(state: State) -> State:
    """Shorten a replica's attributes, or its disk, to the values that the tour shows."""
    ballot, leader = state.get("promised", (0, ""))
    return {
        "role": state["role"].value if "role" in state else "down",
        "ballot": ballot,
        "promised": (ballot, leader),
        "votes": {
            vote.slot: {"ballot": vote.ballot, "command": label(vote.command)} for vote in votes(state)
        },
        "applied": state.get("applied", 0),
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


def display(_id: str, state: State, show: Show) -> None:
    show.log("votes", "votes by slot", first_index=None, term="ballot", commit_index=state["applied"])
    show.field("applied")
    show.field("sold", agrees=True)
    show.leads(state["role"] == "leader")


recovery = Tour(
    "recovery_tour",
    "Leader recovery on real processes",
    "Five processes run Multi-Paxos, with their timers five times slower. "
    "You will kill the leader in the middle of a sale.",
    System.of(NODES, "Replica", client="LogClient", workload={"c1": [], "c2": []}),
    needs=("8.6", "8.7", "8.8", "8.9", "8.10"),
    link=Link(delay_ms=(1, 3)),
    time_scale=5,
    monitor=monitor,
    display=display,
    example=("append", "sold", "Dee "),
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


@recovery.step("Sell two tickets")
async def sell(run: Run) -> str:
    await run.until(lambda: agreed_leader(run), "a leader to complete phase 1")
    done = await run.finish(run.submit("c1", [("append", "sold", "Ana "), ("append", "sold", "Ben ")]))
    state = await run.until(lambda: all_discarded(run, "Ben"), "all replicas to apply and discard the sales")
    leader = await run.until(lambda: agreed_leader(run), "the replicas to agree on a leader")
    return (
        f"{leader} (process {run.pid(leader)}) leads ballot {run.states()[leader]['ballot']}, and Ana and Ben "
        f"each got a ticket within {duration(max(map(run.latency_ms, done)))}. All five replicas have applied "
        f"{counted(state['applied'], 'slot')}, so they have already discarded their votes."
    )


@recovery.step("Kill three followers, and sell")
async def strand(run: Run) -> str:
    leader = await run.until(lambda: agreed_leader(run), "the replicas to agree on a leader")
    witness, *victims = (id for id in NODES if id != leader)
    for id in victims:
        run.cluster.crash(id)
    sale = run.submit("c1", [("append", "sold", "Cem ")])
    slot = await run.until(
        lambda: slot_of(run, "Cem", (leader, witness)), f"{leader} and {witness} to vote for Cem's sale"
    )
    run.cluster.isolate("c1")
    run.expect(not sale.acknowledged, "Cem got his ticket, although only two of five replicas voted for it.")
    return (
        f"With {listed(victims)} dead, only {leader} and {witness} voted for Cem in slot {slot}, and two "
        "votes do not choose a command. The tour then cut off the client c1, so its retries reach nobody."
    )


@recovery.step("Kill the leader, restart two")
async def recover(run: Run) -> str:
    survivors, returning = run.states(), dead(run)[:2]
    old, witness = sorted(survivors, key=lambda id: survivors[id]["role"] != "leader")
    slot = slot_of(run, "Cem", (witness,))
    run.cluster.crash(old)
    for id in returning:
        run.cluster.restart(id)
    await run.until(
        lambda: all("Cem" in state["sold"] for state in run.states().values()),
        f"a new leader to recover Cem's sale from the vote of {witness}",
    )
    new = await run.until(lambda: agreed_leader(run), "the three replicas to agree on a leader")
    return (
        f"After {old} was killed and {listed(returning)} restarted, phase 1 found the vote of {witness} for "
        f"Cem, and slot {slot} was chosen in a higher ballot, without the client. {new} now leads ballot "
        f"{run.states()[new]['ballot']}, and must keep that slot because two replicas have not applied it."
    )


@recovery.step("Restart the rest, reconnect c1")
async def catch_up(run: Run) -> str:
    returning = dead(run)
    for id in returning:
        run.cluster.restart(id)
    run.cluster.heal()
    await run.until(
        lambda: all(one.outcome == "ok" for one in run.cluster.history if one.client == "c1"),
        "the client c1 to get its reply",
    )
    state = await run.until(lambda: all_discarded(run, "Cem"), "all replicas to apply and discard the sales")
    return (
        f"{listed(returning)} restarted from their disks and caught up, and a retry by c1 got the cached "
        f"reply. All five replicas have applied {counted(state['applied'], 'slot')}, so the votes are "
        "discarded again."
    )


@recovery.step("Check the history")
async def check_history(run: Run) -> str:
    read = await run.call("c2", "get", "sold")
    sold = (read.result or "").strip()
    verdict = check_linearizable(run.cluster.history, KeyValue()).verdict
    run.expect(
        verdict == "ok", f"The client c2 read {sold!r}, and the linearizability verdict is {verdict!r}."
    )
    return (
        f"The client c2 read {sold!r}. The history of {counted(len(run.cluster.history), 'operation')} is "
        "linearizable: Cem's sale took effect once, although two leaders proposed it."
    )
