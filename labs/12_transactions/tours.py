"""The guided tour of lab 12b: two-phase commit blocks while its coordinator is down, and then recovers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from labkit import Link, System, Tour, Violation
from labkit.figures import counted, duration
from labkit.testing import Mark, Run, Show, StepFailed, Text, one_per_link

State = Mapping[str, Any]
NODES = {"k1": "Coordinator", "s1": "Participant", "s2": "Participant"}
"""Ben's account is on s1, and Ana's is on s2."""
LANES = ("c1", *NODES)
LABELS = {
    "Submit": "transfer",
    "Prepare": "prepare",
    "Decision": lambda decision: "abort" if decision.time is None else "commit",
    "Ask": "decision?",
}
SLOW_CLOCK_PPM = -990_000
"""With this drift, the coordinator waits minutes for votes, so a busy machine or kernel causes no abort."""
FAST_CLOCK_PPM = 9_000_000
"""With this drift, a participant's timers expire ten times as often, as if the outage were longer."""
TIMEOUTS = 15
"""The participant in doubt must stay prepared through this many timeouts."""


def summary(id: str, state: State) -> State:
    """Shorten a node's attributes, or its disk, to the values that the tour shows."""
    decided, prepared = dict(state.get("decided", ())), dict(state.get("prepared", ()))
    outcomes = {name: "abort" if time is None else "commit" for name, time in decided.items()}
    if id == "k1":
        return {"outcomes": outcomes}
    saved_locks = {key: name for name, prepare in prepared.items() for key, _ in prepare.writes}
    versions = dict(sorted(dict(state.get("versions", ())).items()))
    balances = {key: sum(amount for _, amount in appends) for key, appends in versions.items()}
    locks = dict(state.get("locks", saved_locks))
    return {
        "outcomes": outcomes | dict.fromkeys(prepared, "in doubt"),
        "balances": balances,
        "locks": locks,
        "accounts": Text(", ".join(f"{key}: {amount}" for key, amount in balances.items()) or "0"),
        "locked": Text(", ".join(f"{key}, by {name}" for key, name in sorted(locks.items())) or "nothing"),
    }


def monitor(cluster: Any) -> dict[str, State]:
    seen = cluster.observations(*NODES)
    return {id: summary(id, seen.get(id) or cluster.storage(id)) for id in NODES}


def display(id: str, _state: State, show: Show) -> None:
    if id not in NODES:
        return
    show.table("outcomes", "transactions", agrees=True)
    if id != "k1":
        show.field("accounts", "balance in €")
        show.field("locked")


def card(id: str, state: State) -> dict[str, str]:
    """Show a shard's balance and lock, and what the node knows about its latest transaction."""
    outcomes = sorted((int(name.rpartition(".")[2]), outcome) for name, outcome in state["outcomes"].items())
    latest = "".join(f"#{number} {outcome}" for number, outcome in outcomes[-1:])
    if id == "k1":
        return {"outcomes": latest or "no decision"}
    account = "ben" if id == "s1" else "ana"
    return {
        "accounts": f"{account.title()}: {state['balances'].get(account, 0)}",
        "outcomes": latest,
        "locked": "locked" if state["locks"] else "",
    }


def outcome_marks(name: str, *ids: str) -> list[Mark]:
    return [Mark(id, "outcomes", name) for id in ids]


def explain(run: Run, violation: Violation) -> StepFailed | None:
    """Describe two decisions on one transaction that contradict each other."""
    if not violation.marks:
        return None
    first, second = violation.marks
    name, id = second.key, second.node
    marks = [mark._replace(claim=f"decides {name}") for mark in violation.marks]
    checks = ["12.5"] if id == "k1" else ["12.4", "12.6"]
    if first.node == id:
        text = f"{id} had already decided {name}, and then changed its decision, which must be final."
    elif outcome_at(run, id, name) == "abort":
        text = f"{id} aborted {name}, although {first.node} had committed it. The transfer is not atomic."
    else:
        text = f"{id} committed {name} with a timestamp that {first.node} had not decided."
    return StepFailed(text, marks=marks, checks=checks)


def outcome_at(run: Run, id: str, name: str) -> Any:
    """Return what a node, or else its disk, knows about a transaction. Without a record, return None."""
    return monitor(run.cluster)[id]["outcomes"].get(name)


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
    monitor_reads_disks=True,
    display=display,
    card=card,
    request=lambda operation: (f"pay Ben €{operation.value[-1][2]}", "committed"),
    shown=(*NODES, "c1"),
    heading="Coordinator and shards",
    explain=explain,
    example=transfer(5),
    operations={"txn": (None, [({"append"}, {"ana", "ben"}, int)])},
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


def expect_commit(run: Run, outcome: str) -> None:
    run.expect(outcome == "ok", "The transfer aborted, although no node failed and no other transfer ran.")


async def commit_without_s2(run: Run) -> str:
    """Run a transfer, and cut the link from k1 to s2 between its vote and the decision. Return its id."""
    known = run.states()["k1"]["outcomes"]
    run.cluster.cut("k1", "s1")  # s1 gets its Prepare only when the client retries
    batch = run.submit("c1", [transfer(50)])
    vote, *_ = await run.until(
        lambda: [vote for vote in votes_delivered(run) if vote.transaction not in known], "s2 to vote"
    )
    name = str(vote.transaction)
    run.expect(
        outcome_at(run, "k1", name) != "commit",
        f"k1 committed {name} before s1 had voted. A commit needs a yes vote from every participant.",
        marks=outcome_marks(name, "k1"),
        checks=["12.5"],
    )
    run.cluster.cut("k1", "s2")
    run.cluster.heal("s1")
    (operation,) = await run.finish(batch)
    expect_commit(run, operation.outcome)
    return name


def votes_delivered(run: Run) -> list[Any]:
    return [event.data for event in run.events("deliver") if type(event.data).__name__ == "Vote"]


def expect_blocked(run: Run) -> None:
    """End the tour unless s2 is in doubt, and holds its lock."""
    run.expect(
        run.transaction in in_doubt(run, "s2"),
        f"s2 is no longer prepared for {run.transaction}, although no decision has reached it.",
        marks=outcome_marks(run.transaction, "s2"),
        checks=["12.4", "12.6"],
    )
    run.expect(
        "ana" in run.states()["s2"]["locks"],
        "s2 is in doubt, but Ana's account is not locked. Another transaction could now change it.",
        marks=[Mark("s2", "locked")],
        checks=["12.4", "12.6"],
    )


def has_stayed_blocked(run: Run) -> bool:
    expect_blocked(run)
    return len(run.events("timer")) >= TIMEOUTS


def draw_commit(run: Run) -> None:
    """Draw both phases, with the first Prepare and Vote that arrived on each link."""
    arrived = {(event.peer, event.id) for event in run.events("deliver")}
    for name in ("Prepare", "Vote"):
        run.draw(one_per_link(sent for sent in run.sent(name) if (sent.node, sent.id) in arrived))
    run.draw(one_per_link(run.sent("Submit", "Decision")), lanes=LANES, labels=LABELS)
    run.draw(one_per_link(run.sent("Prepare")))  # even if it was lost
    run.note(run.first("send", "Decision"), "both voted yes:\ncommits")


@blocking.step("Transfer €100", checks=["12.4", "12.5"])
async def commit(run: Run) -> str:
    run.cluster.set_clock("k1", drift_ppm=SLOW_CLOCK_PPM)
    operation = await run.call("c1", *transfer(100))
    run.cluster.set_clock("k1", drift_ppm=0)
    expect_commit(run, operation.outcome)
    await settle(run)
    draw_commit(run)
    return (
        f"Both shards voted yes, and k1 (process {run.pid('k1')}) committed Ana's transfer to Ben in "
        f"{duration(run.latency_ms(operation))}. Ana's balance is {balance(run, 's2', 'ana')} and "
        f"Ben's is {balance(run, 's1', 'ben')}."
    )


@blocking.step("Transfer €50, and kill k1", checks=["12.4", "12.5"])
async def kill_coordinator(run: Run) -> str:
    await settle(run)
    run.cluster.set_clock("k1", drift_ppm=SLOW_CLOCK_PPM)
    name = run.transaction = await commit_without_s2(run)
    run.cluster.set_clock("k1", drift_ppm=0)
    await run.until(lambda: not in_doubt(run, "s1"), "s1 to learn the decision")
    run.cluster.crash("k1")
    expect_blocked(run)
    run.expect(
        outcome_at(run, "k1", name) == "commit",
        f"k1 told s1 and the client that {name} had committed, and then it was killed. "
        "The decision is not on its disk, and s2 has not received it.",
        marks=outcome_marks(name, "k1"),
        checks=["12.5"],
        continues=True,
    )
    draw_commit(run)
    run.note(run.first("send", "Vote", at="s2"), "in doubt from here on")
    return (
        f"k1 committed {name} and told s1 and the client, but its message to s2 was lost, "
        f"and then k1 was killed. The transfer is half done: Ben's balance is {balance(run, 's1', 'ben')}, "
        f"while s2 is in doubt and Ana's is {balance(run, 's2', 'ana')}."
    )


@blocking.step("Kill and restart s2", checks=["12.6"])
async def restart_participant(run: Run) -> str:
    expect_blocked(run)
    run.cluster.crash("s2")
    run.cluster.restart("s2")
    if run.transaction not in in_doubt(run, "s2"):
        blamed = [run.blame(start, "restarts without\nits yes vote") for start in run.events("start")[:1]]
        raise StepFailed(
            f"s2 restarted, and forgot that it had voted yes on {run.transaction}. The vote was not on its disk.",
            marks=[*outcome_marks(run.transaction, "s2"), *blamed],
            checks=["12.4"],
            continues=True,
        )
    run.cluster.set_clock("s2", drift_ppm=FAST_CLOCK_PPM)
    await run.until(lambda: has_stayed_blocked(run), "s2 to keep asking for the decision")
    run.cluster.set_clock("s2", drift_ppm=0)
    asks = run.sent("Ask")
    run.expect(asks, "s2 is in doubt, but it does not ask k1 for the decision.")
    run.draw(asks, lanes=("s1", "k1", "s2"), labels=LABELS)
    run.note(run.first("start", at="s2"), "restarts, and finds\nits yes vote on disk")
    run.note(asks[-1], "no answer:\nstays blocked")
    return (
        f"s2 is now process {run.pid('s2')}, and it found its yes vote on its disk, so Ana's account is still "
        f"locked. With its timers sped up, it asked for the decision {counted(len(asks), 'time')}, and it is "
        "blocked for as long as k1 is down."
    )


@blocking.step("Restart the coordinator")
async def restart_coordinator(run: Run) -> str:
    name = run.transaction
    run.cluster.heal()
    run.cluster.restart("k1")
    await settle(run)
    run.expect(
        outcome_at(run, "k1", name) == "commit",
        f"k1 forgot that it had committed {name}. s1 has credited Ben, but s2 will never debit Ana.",
        marks=outcome_marks(name, "k1", "s2"),
        checks=["12.5"],
        continues=True,
    )
    run.expect(
        outcome_at(run, "s2", name) == "commit",
        f"k1 is back, and both k1 and s1 have committed {name}, but s2 has not.",
        marks=outcome_marks(name, "s2"),
        checks=["12.4"],
        continues=True,
    )
    run.expect(
        not run.states()["s2"]["locks"],
        "s2 has learned the decision, but Ana's account is still locked.",
        marks=[Mark("s2", "locked")],
        checks=["12.4"],
    )
    run.draw(run.sent("Ask", "Decision"), lanes=("s1", "k1", "s2"), labels=LABELS)
    run.note(run.first("start", at="k1"), "restarts, and finds\nits decision on disk")
    run.note(run.first("deliver", "Decision", at="s2"), "commits and unlocks")
    return (
        f"k1 is now process {run.pid('k1')}, and it answered s2 with the decision from its disk. "
        f"s2 committed {name} and released the lock, and Ana's balance is {balance(run, 's2', 'ana')}."
    )


@blocking.step("Check the accounts", checks=["12.4", "12.5"], shows=["tables"])
async def check_accounts(run: Run) -> str:
    await settle(run)
    committed = [one for one in run.cluster.history if one.outcome == "ok"]
    expected: Counter[str] = Counter()
    for _, account, amount in (write for one in committed for write in one.value):
        expected[account] += amount
    actual = run.states()["s1"]["balances"] | run.states()["s2"]["balances"]
    run.expect(
        actual == dict(expected),
        f"After the acknowledged transfers, Ana's balance should be {expected['ana']} and Ben's "
        f"{expected['ben']}. They are {balance(run, 's2', 'ana')} and {balance(run, 's1', 'ben')}, and all "
        f"balances sum to {sum(actual.values())}.",
        marks=[
            Mark(id, "accounts")
            for id, name in (("s1", "ben"), ("s2", "ana"))
            if actual.get(name) != expected[name]
        ],
    )
    return (
        f"The client was told of {counted(len(committed), 'commit')}, and each took effect exactly once on "
        f"every shard that it wrote to. The balances sum to {sum(actual.values())}, and no shard is in doubt."
    )
