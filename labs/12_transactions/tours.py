"""The guided tour of lab 12b: two-phase commit blocks while its coordinator is down, and then recovers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from labkit import Link, System, Tour
from labkit.notebook.tour import Batch, Run, StepFailed, counted, duration
from labkit.state.declaration import Show

State = Mapping[str, Any]
NODES = {"k1": "Coordinator", "s1": "Participant", "s2": "Participant"}
"""Ben's account is on s1, and Ana's is on s2."""
ATTEMPTS = 3


def summary(id: str, state: State) -> State:
    """Shorten a node's attributes, or its disk, to the values that the tour shows."""
    decided, prepared = dict(state.get("decided", ())), dict(state.get("prepared", ()))
    outcomes = {name: "abort" if time is None else "commit" for name, time in decided.items()}
    if id == "k1":
        return {"outcomes": outcomes, "votes": dict(state.get("votes", ()))}
    saved_locks = {key: name for name, prepare in prepared.items() for key, _ in prepare.writes}
    versions = dict(state.get("versions", ()))
    return {
        "outcomes": outcomes | dict.fromkeys(prepared, "in doubt"),
        "balances": {key: sum(amount for _, amount in appends) for key, appends in versions.items()},
        "locks": dict(state.get("locks", saved_locks)),
    }


def monitor(cluster: Any) -> dict[str, State]:
    seen = cluster.observations(*NODES)
    return {id: summary(id, seen.get(id) or cluster.storage(id)) for id in NODES}


def display(id: str, _state: State, show: Show) -> None:
    show.table("outcomes", "transactions", agrees=True)
    if id != "k1":
        show.field("balances")
        show.field("locks")


def transfer(amount: int) -> tuple[str, None, Any]:
    return "txn", None, (("append", "ana", -amount), ("append", "ben", amount))


blocking = Tour(
    "blocking_tour",
    "Two-phase commit on real processes",
    "The coordinator k1 and two shards run with their timers twenty times slower. Ben's account is on s1 and "
    "Ana's on s2, and both start at 0. You will kill the coordinator just after a commit point.",
    System.of(NODES, client="Payer", workload={"c1": []}),
    needs=("12.4", "12.5", "12.6"),
    link=Link(delay_ms=(0.5, 1)),
    time_scale=20,
    monitor=monitor,
    display=display,
    example=transfer(5),
)


def in_doubt(run: Run, shard: str) -> list[str]:
    return [name for name, outcome in run.states()[shard]["outcomes"].items() if outcome == "in doubt"]


async def settle(run: Run) -> None:
    await run.until(
        lambda: all(one.returned_us is not None for one in run.cluster.history),
        "the client to get a decision",
    )
    await run.until(
        lambda: not in_doubt(run, "s1") + in_doubt(run, "s2"), "both shards to learn the decision"
    )


def balance(run: Run, shard: str, account: str) -> int:
    return int(run.states()[shard]["balances"].get(account, 0))


async def commit_without_s2(run: Run) -> Batch:
    """Run a transfer, and cut the link from k1 to s2 between the vote of s2 and the decision."""
    known = set(run.states()["k1"]["votes"])
    run.cluster.cut("k1", "s1")  # s1 gets its Prepare only when the client retries
    batch = run.submit("c1", [transfer(50)])
    await run.until(
        lambda: (
            batch.is_done
            or any(yes for name, yes in run.states()["k1"]["votes"].items() if name not in known)
        ),
        "k1 to count the vote of s2",
    )
    run.cluster.cut("k1", "s2")
    run.cluster.heal("s1")
    await run.finish(batch)
    return batch


@blocking.step("Transfer €100")
async def commit(run: Run) -> str:
    for _ in range(ATTEMPTS):  # on a very busy machine, the votes can time out
        operation = await run.call("c1", *transfer(100))
        await settle(run)
        if operation.outcome == "ok":
            return (
                f"Both shards voted yes, and k1 (process {run.pid('k1')}) committed Ana's transfer to Ben in "
                f"{duration(run.latency_ms(operation))}. Ana's balance is {balance(run, 's2', 'ana')} and "
                f"Ben's is {balance(run, 's1', 'ben')}."
            )
    raise StepFailed(f"The transfer aborted {ATTEMPTS} times, although every node was running.")


@blocking.step("Transfer €50, and kill k1")
async def kill_coordinator(run: Run) -> str:
    await settle(run)
    for _ in range(ATTEMPTS):
        if (await commit_without_s2(run)).acknowledged:
            break
        run.cluster.heal()
        await settle(run)
    else:
        raise StepFailed(f"The transfer aborted {ATTEMPTS} times, although every node was running.")
    await run.until(lambda: not in_doubt(run, "s1"), "s1 to learn the decision")
    run.cluster.crash("k1")
    run.expect(in_doubt(run, "s2"), "s2 is no longer prepared, although no decision has reached it.")
    return (
        f"k1 committed {in_doubt(run, 's2')[0]} and told s1 and the client, but its message to s2 was lost, "
        f"and then k1 was killed. The transfer is half done: Ben's balance is {balance(run, 's1', 'ben')}, "
        f"while s2 is in doubt and Ana's is {balance(run, 's2', 'ana')}."
    )


@blocking.step("Kill and restart s2")
async def restart_participant(run: Run) -> str:
    run.cluster.crash("s2")
    run.cluster.restart("s2")
    run.expect(in_doubt(run, "s2"), "After its restart, s2 is no longer in doubt, although k1 is down.")
    earlier = len(run.sent("Ask"))
    await run.until(lambda: len(run.sent("Ask")) >= earlier + 2, "s2 to keep asking for the decision")
    is_blocked = in_doubt(run, "s2") and "ana" in run.states()["s2"]["locks"]
    run.expect(is_blocked, "s2 has released Ana's account, although k1 is down.")
    return (
        f"s2 is now process {run.pid('s2')}, and it found its yes vote on its disk, so Ana's account is still "
        "locked. It keeps asking k1 for the decision, and it is blocked for as long as k1 is down."
    )


@blocking.step("Restart the coordinator")
async def restart_coordinator(run: Run) -> str:
    name, *_ = in_doubt(run, "s2") or [""]
    run.expect(name, "s2 is no longer in doubt, although k1 is down.")
    run.cluster.heal()
    run.cluster.restart("k1")
    await settle(run)
    state = run.states()["s2"]
    run.expect(state["outcomes"].get(name) == "commit", f"s1 committed {name}, but s2 did not.")
    run.expect(not state["locks"], "s2 has learned the decision, but Ana's account is still locked.")
    return (
        f"k1 is now process {run.pid('k1')}, and it answered s2 with the decision from its disk. "
        f"s2 committed {name} and released the lock, and Ana's balance is {balance(run, 's2', 'ana')}."
    )


@blocking.step("Check the accounts")
async def check_accounts(run: Run) -> str:
    await settle(run)
    committed = [one for one in run.cluster.history if one.outcome == "ok"]
    expected: Counter[str] = Counter()
    for _, account, amount in (write for one in committed for write in one.value):
        expected[account] += amount
    actual = run.states()["s1"]["balances"] | run.states()["s2"]["balances"]
    run.expect(
        actual == dict(expected),
        f"The committed transfers give {dict(expected)}, but the shards have {actual}.",
    )
    return (
        f"The client was told of {counted(len(committed), 'commit')}, and each took effect exactly once on "
        f"every shard that it wrote to. The balances sum to {sum(actual.values())}, and no shard is in doubt."
    )
