"""The guided tours of lab 09: leader election (part a) and log replication (part b) on real processes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import Link, Operation, System, Tour
from labkit.nodes.trace import Event
from labkit.notebook.tour import Batch, Run, counted, duration, listed
from labkit.state.declaration import Show

NODES = ("n1", "n2", "n3", "n4", "n5")
ELECTION = ("9.1", "9.2", "9.3", "9.4")
SLOW_MOTION = 2
"""Timers and delays take twice as long, so that a busy machine causes fewer elections of its own."""


def agreed_leader(run: Run, ids: Sequence[str] = NODES) -> str | None:
    """Return the leader that all of `ids` follow in one term, or None."""
    states = run.states(*ids)
    views = {(state["leader_id"], state["current_term"]) for state in states.values()}
    if len(states) < len(ids) or len(views) > 1:
        return None
    leader, _ = views.pop()
    return leader if leader in ids and states[leader]["role"].value == "leader" else None


def others(id: str) -> list[str]:
    return [other for other in NODES if other != id]


# -- part a: election ------------------------------------------------------------------------------

election = Tour(
    "election_tour",
    "Leader election on real processes",
    "Five processes run Raft. Each circle shows a node's role and term, and the leader has a thick border.",
    System.of(NODES, "Raft"),
    needs=ELECTION,
    link=Link(delay_ms=(1, 10)),
)


def victories(events: Sequence[Event]) -> list[tuple[int, str, Event]]:
    """Return the (term, leader, event) of each election that was won in these events."""
    facts = [event for event in events if event.kind == "fact"]
    return [(event.data[0][1], event.node, event) for event in facts if event.data[0][0] == "leader of term"]


def term_of(run: Run, id: str) -> Any:
    return run.states(id)[id]["current_term"]


@election.step("Find the leader")
async def find(run: Run) -> str:
    leader = await run.until(lambda: agreed_leader(run), "all five nodes to follow one leader")
    voters = [id for id, state in run.states().items() if state["voted_for"] == leader]
    return (
        f"{leader} (process {run.pid(leader)}) won term {term_of(run, leader)} with the votes of {listed(voters)}. "
        "Its heartbeats keep resetting the election timers of the other four."
    )


@election.step("Kill the leader")
async def kill_leader(run: Run) -> str:
    run.old = await run.until(lambda: agreed_leader(run), "all five nodes to follow one leader")
    run.old_pid, run.old_term = run.pid(run.old), term_of(run, run.old)
    killed_ms = run.cluster.now_ms  # the crash event is logged later, once the process is gone
    run.cluster.crash(run.old)
    await run.until(lambda: agreed_leader(run, others(run.old)), "the other four nodes to elect a leader")
    term, winner, won = victories(run.events("fact"))[-1]
    failover_ms = max(0, (won.time_us or 0) / 1000 - killed_ms)
    run.reveal("failover_time", "fast" if failover_ms < 50 else "timeout" if failover_ms < 1_000 else "slow")
    return (
        f"Process {run.old_pid} was killed, so the heartbeats of {run.old} stopped. "
        f"An election timer expired, and {winner} won term {term}, {duration(failover_ms)} after the crash."
    )


@election.step("Restart the old leader")
async def restart(run: Run) -> str:
    saved_term = run.cluster.storage(run.old).get("current_term", 0)
    run.expect(
        saved_term >= run.old_term, f"{run.old} led term {run.old_term}, but its disk has term {saved_term}."
    )
    run.cluster.restart(run.old)
    leader = await run.until(lambda: agreed_leader(run), "all five nodes to follow one leader")
    outcome = "won another election" if leader == run.old else f"learned from a heartbeat that {leader} leads"
    return (
        f"{run.old} is now process {run.pid(run.old)}, and it started as a follower with term {saved_term} from "
        f"its disk. It then {outcome}, so all five nodes are in term {term_of(run, leader)}."
    )


@election.step("Kill a majority")
async def kill_majority(run: Run) -> str:
    def failed_terms() -> Any:
        for id in run.leaders():
            is_new = term_of(run, id) > first_term
            run.expect(not is_new, f"{id} became the leader with only two of the five nodes running.")
            run.cluster.crash(id)  # on a busy machine, it won just before the others were killed
            run.cluster.restart(id)
        terms = max(state["current_term"] for state in run.states().values()) - first_term
        return terms if terms >= 3 else None

    leader = await run.until(lambda: agreed_leader(run), "all five nodes to follow one leader")
    run.killed, survivors = sorted([leader, *others(leader)[:2]]), others(leader)[2:]
    for id in run.killed:
        run.cluster.crash(id)
    first_term = max(run.cluster.storage(id).get("current_term", 0) for id in NODES)
    terms = await run.until(failed_terms, "the two survivors to start three elections")
    return (
        f"{listed(run.killed)} are dead, and {listed(survivors)} went through {terms} terms in "
        f"{duration(run.elapsed_ms)} without electing a leader. Two votes are not a majority of five, "
        "so their terms keep rising."
    )


@election.step("Restart all, and check")
async def check_election_safety(run: Run) -> str:
    for id in run.killed:
        run.cluster.restart(id)
    leader = await run.until(lambda: agreed_leader(run), "all five nodes to follow one leader")
    won = {(term, winner) for term, winner, _ in victories(run.cluster.trace)}
    run.expect(len(won) == len(dict(won)), "Two nodes won the same term, which violates Election Safety.")
    return (
        f"With a majority back, {leader} leads term {term_of(run, leader)}. "
        f"In the whole run, {counted(len(won), 'term')} had a leader, and none had two: Election Safety held."
    )


# -- part b: replication ---------------------------------------------------------------------------


def show_log(_id: str, state: Mapping[str, Any], show: Show) -> None:
    show.log("log", commit_index=state["commit_index"])
    show.field("commit_index", "commit index")
    show.leads(state["role"].value == "leader")


replication = Tour(
    "replication_tour",
    "Log replication on real processes",
    "Five processes run Raft, with their timers at half speed. "
    "You will make their logs diverge, and watch Raft repair them.",
    System.of(NODES, "LogRaft", client="ShopClient", workload={"tea": [], "jam": []}),
    needs=(*ELECTION, "9.5", "9.6", "9.7", "9.8", "9.9"),
    link=Link(delay_ms=(1, 10)),
    time_scale=SLOW_MOTION,
    display=show_log,
    example=("submit", None, "scone"),
)


def order(run: Run, client: str, *numbers: int, first: str | None = None) -> Batch:
    """Let a client submit numbered commands. It tries the node `first` first."""
    return run.submit(client, [("submit", first, f"{client} {number}") for number in numbers])


def common_log(run: Run, ids: Sequence[str] = NODES) -> Any:
    """Return the log that all of `ids` store and have applied in full, or None."""
    states = run.states(*ids)
    logs = {state["log"] for state in states.values()}
    is_applied = all(state["last_applied"] == len(state["log"]) for state in states.values())
    return logs.pop() if len(states) == len(ids) and len(logs) == 1 and is_applied else None


async def acknowledged(run: Run, *batches: Batch) -> list[Operation]:
    """Wait until the clients have their acknowledgements, and return the operations."""
    done = await run.finish(*batches)
    abandoned = [repr(one.value) for one in done if one.outcome != "ok"]
    run.expect(not abandoned, f"No leader acknowledged {listed(abandoned)} before the client gave up.")
    return done


def commands_of(run: Run, id: str) -> list[Any]:
    return [entry.command for entry in run.states(id)[id]["log"]]


def expect_stranded(run: Run) -> None:
    """End the tour unless 'tea 2' is unacknowledged, and only in the old leader's log."""
    holders = [id for id in NODES if "tea 2" in commands_of(run, id)]
    run.expect(
        holders == [run.old],
        f"Only {run.old} should have 'tea 2', but these nodes have it: {listed(holders)}.",
    )
    run.expect(not run.stranded.acknowledged, f"{run.old} acknowledged 'tea 2', which no other node has.")


async def expect_no_lost_write(run: Run) -> list[Operation]:
    """End the tour unless all nodes apply each acknowledged command at its index. Return those operations."""

    def caught_up() -> Any:
        books = {id: state["book"] for id, state in run.states().items()}
        return books if len(books) == len(NODES) and min(map(len, books.values())) >= last_index else None

    done = [operation for operation in run.cluster.history if operation.outcome == "ok"]
    last_index = max(one.result for one in done)
    books = await run.until(caught_up, "all five nodes to apply every acknowledged command")
    for one in done:
        for id, book in books.items():
            applied = book[one.result - 1]
            if applied != one.value and one.client == "tea":
                run.reveal("minority_client", "diverged")
            run.expect(
                applied == one.value,
                f"{one.value!r} was acknowledged at index {one.result}, but {id} applied {applied!r} there. "
                "The state machines have diverged, so an acknowledged write is lost.",
            )
    return done


@replication.step("Submit two commands")
async def submit(run: Run) -> str:
    leader = await run.until(lambda: agreed_leader(run), "the nodes to elect a leader")
    done = await acknowledged(run, order(run, "tea", 1, first=leader), order(run, "jam", 1, first=leader))
    log = await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    return (
        f"Both commands were acknowledged within {duration(max(map(run.latency_ms, done)))}. "
        f"All five logs hold the same {len(log)} entries, which are underlined because they are committed."
    )


@replication.step("Cut off the leader")
async def partition(run: Run) -> str:
    run.old = await run.until(lambda: agreed_leader(run), "the nodes to agree on a leader")
    run.cluster.partition((run.old, "tea"), (*others(run.old), "jam"))
    run.stranded = order(run, "tea", 2, first=run.old)
    await run.until(lambda: "tea 2" in commands_of(run, run.old), f"{run.old} to append 'tea 2'")
    run.index = 1 + commands_of(run, run.old).index("tea 2")
    new = await run.until(lambda: agreed_leader(run, others(run.old)), "the majority to elect a leader")
    expect_stranded(run)
    return (
        f"{run.old} (process {run.pid(run.old)}) and the client tea are cut off, so {run.old} appended 'tea 2' "
        f"at index {run.index}, as it will every retry, but cannot commit it. After {duration(run.elapsed_ms)}, "
        f"the other four nodes had elected {new}, which {run.old} does not know."
    )


@replication.step("Submit to the majority")
async def diverge(run: Run) -> str:
    majority = others(run.old)
    leader = await run.until(lambda: agreed_leader(run, majority), "the majority to agree on a leader")
    done = await acknowledged(run, order(run, "jam", 2, 3, first=leader))
    log = await run.until(lambda: common_log(run, majority), "the majority to apply the same log")
    expect_stranded(run)
    return (
        f"The majority committed 'jam 2' and 'jam 3', each within {duration(max(map(run.latency_ms, done)))}, "
        f"while 'tea 2' is still unacknowledged. The logs have diverged: at index {run.index}, {run.old} has 'tea 2' "
        f"and the others have {log[run.index - 1].command!r}."
    )


def refusals(run: Run) -> tuple[int, list[str]] | None:
    """Return a term and the nodes, two or more, that refused the old leader although they had not voted in it."""
    stood = {(event.node, event.data.term) for event in run.sent("RequestVote")}
    refused: dict[int, set[str]] = {}
    for event in run.sent("RequestVoteReply"):
        term = event.data.term
        had_vote = (run.old, term) in stood and (event.node, term) not in stood
        if event.peer == run.old and had_vote and not event.data.vote_granted:
            refused.setdefault(term, set()).add(event.node)
    return next(((term, sorted(ids)) for term, ids in refused.items() if len(ids) >= 2), None)


@replication.step("Let the stale node ask for votes")
async def stale_candidate(run: Run) -> str:
    def timed_out() -> list[str] | None:
        ids = sorted({event.node for event in run.sent("RequestVote")} - {run.old, *run.leaders()})
        return ids[:3] if len(ids) >= 3 else None

    def has_won() -> bool:
        return any(winner == run.old and term > old_term for term, winner, _ in victories(run.events("fact")))

    expect_stranded(run)
    old_term = term_of(run, run.old)
    await run.until(lambda: agreed_leader(run, others(run.old)), "the majority to agree on a leader")
    run.cluster.partition(*[(id,) for id in others(run.old)])
    voters = await run.until(timed_out, "three followers to time out")
    for id in voters:
        run.cluster.network.heal(run.old, id)
        run.cluster.network.heal(id, run.old)
    try:
        await run.until(lambda: has_won() or refusals(run), f"{run.old} to ask for votes")
    finally:  # this explains a violated invariant better than the invariant does
        run.expect(
            not has_won(),
            f"{run.old} won an election without 'jam 2' and 'jam 3' in its log, so it overwrites these acknowledged "
            "writes. A node must refuse a candidate whose log is less up-to-date than its own (exercise 9.1).",
        )
    term, refusers = await run.until(lambda: refusals(run), f"two nodes to refuse {run.old}")
    return (
        f"Now the only working links between nodes join {run.old} to {listed(voters)}, so only {run.old} can reach a "
        f"majority. It stepped down and asked for votes in term {term}, but {listed(refusers)} refused, because "
        "its log ends in an older term than theirs."
    )


@replication.step("Heal the network")
async def heal(run: Run) -> str:
    (first,) = run.stranded.operations
    has_given_up = run.stranded.is_done and not run.stranded.acknowledged  # after about eight minutes
    run.cluster.heal()
    (retried,) = await acknowledged(run, order(run, "tea", 2) if has_given_up else run.stranded)
    await expect_no_lost_write(run)
    log = await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    return (
        f"A node with an up-to-date log was elected, and {run.old} now has {log[run.index - 1].command!r} at index "
        f"{run.index}, like the others. The client's retry committed 'tea 2' at index {retried.result}, "
        f"{duration((retried.returned_us - first.invoked_us) / 1000)} after its first attempt."
    )


@replication.step("Check the history")
async def check_history(run: Run) -> str:
    done = await expect_no_lost_write(run)
    log = await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    run.reveal("minority_client", "delayed")
    commands, submitted = [entry.command for entry in log], [one.value for one in run.cluster.history]
    twice = sorted(
        {repr(command) for command in commands if commands.count(command) > submitted.count(command)}
    )
    return (
        f"The clients got {counted(len(done), 'acknowledgement')}, and all five nodes applied each of those "
        "commands at the index that its client was told. "
        + (
            f"A retry also appended {listed(twice)} again, which lab 10 prevents."
            if twice
            else "None was lost."
        )
    )
