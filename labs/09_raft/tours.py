"""The guided tours of lab 09: leader election (part a) and log replication (part b) on real processes."""

from __future__ import annotations

from labkit import Link, System, Tour
from labkit.notebook.tour import counted, duration, listed

NODES = ("n1", "n2", "n3", "n4", "n5")
ELECTION = ("9.1", "9.2", "9.3", "9.4")
SLOW_MOTION = 2
"""Timers and delays take twice as long, so that a busy machine causes fewer elections of its own."""


def agreed_leader(run, ids=NODES):
    """Return the leader that all of `ids` follow in one term, or None."""
    states = run.states(*ids)
    views = {(state["leader_id"], state["current_term"]) for state in states.values()}
    if len(states) < len(ids) or len(views) > 1:
        return None
    leader, _ = views.pop()
    return leader if leader in ids and states[leader]["role"].value == "leader" else None


def others(id):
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


def victories(events):
    """Return the (term, leader, event) of each election that was won in these events."""
    facts = [event for event in events if event.kind == "fact"]
    return [(event.data[0][1], event.node, event) for event in facts if event.data[0][0] == "leader of term"]


def term_of(run, id):
    return run.states(id)[id]["current_term"]


@election.step("Find the leader")
async def find(run):
    leader = await run.until(lambda: agreed_leader(run), "all five nodes to follow one leader")
    voters = [id for id, state in run.states().items() if state["voted_for"] == leader]
    return (
        f"{leader} (process {run.pid(leader)}) won term {term_of(run, leader)} with the votes of {listed(voters)}. "
        "Its heartbeats keep resetting the election timers of the other four."
    )


@election.step("Kill the leader")
async def kill_leader(run):
    run.old = await run.until(lambda: agreed_leader(run), "all five nodes to follow one leader")
    run.old_pid, run.old_term = run.pid(run.old), term_of(run, run.old)
    run.cluster.crash(run.old)
    await run.until(lambda: agreed_leader(run, others(run.old)), "the other four nodes to elect a leader")
    killed, *_ = run.events("crash")
    term, winner, won = victories(run.events("fact"))[-1]
    failover_ms = max(0, won.time_us - killed.time_us) / 1000
    run.reveal("failover_time", "fast" if failover_ms < 50 else "timeout" if failover_ms < 1_000 else "slow")
    return (
        f"Process {run.old_pid} was killed, so the heartbeats of {run.old} stopped. "
        f"An election timer expired, and {winner} won term {term}, {duration(failover_ms)} after the crash."
    )


@election.step("Restart the old leader")
async def restart(run):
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
async def kill_majority(run):
    def failed_terms():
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
async def check_election_safety(run):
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


def show_log(_id, state, show):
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


def order(run, client, *numbers, first=None):
    """Let a client submit numbered commands. It tries the node `first` first."""
    return run.submit(client, [("submit", first, f"{client} {number}") for number in numbers])


def common_log(run, ids=NODES):
    """Return the log that all of `ids` store and have applied in full, or None."""
    states = run.states(*ids)
    logs = {state["log"] for state in states.values()}
    is_applied = all(state["last_applied"] == len(state["log"]) for state in states.values())
    return logs.pop() if len(states) == len(ids) and len(logs) == 1 and is_applied else None


@replication.step("Submit two commands")
async def submit(run):
    leader = await run.until(lambda: agreed_leader(run), "the nodes to elect a leader")
    done = await run.finish(order(run, "tea", 1, first=leader), order(run, "jam", 1, first=leader))
    log = await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    return (
        f"Both commands were acknowledged within {duration(max(map(run.latency_ms, done)))}. "
        f"All five logs hold the same {len(log)} entries, which are underlined because they are committed."
    )


@replication.step("Cut off the leader")
async def partition(run):
    def stranded():
        state = run.states(run.old)[run.old]
        return state if state["log"] and state["log"][-1].command == "tea 2" else None

    run.old = await run.until(lambda: agreed_leader(run), "the nodes to agree on a leader")
    run.cluster.partition((run.old, "tea"), (*others(run.old), "jam"))
    run.stranded = order(run, "tea", 2, first=run.old)
    state = await run.until(stranded, f"{run.old} to append 'tea 2'")
    run.index = 1 + [entry.command for entry in state["log"]].index("tea 2")
    new = await run.until(lambda: agreed_leader(run, others(run.old)), "the majority to elect a leader")
    run.expect(not run.stranded.acknowledged, f"{run.old} acknowledged 'tea 2', which no other node has.")
    return (
        f"{run.old} (process {run.pid(run.old)}) and the client tea are cut off, so {run.old} appended 'tea 2' "
        f"at index {run.index} but cannot commit it. After {duration(run.elapsed_ms)}, the other four "
        f"nodes had elected {new}, while {run.old} still considers itself the leader."
    )


@replication.step("Submit to the majority")
async def diverge(run):
    majority = others(run.old)
    leader = await run.until(lambda: agreed_leader(run, majority), "the majority to agree on a leader")
    done = await run.finish(order(run, "jam", 2, 3, first=leader))
    log = await run.until(lambda: common_log(run, majority), "the majority to apply the same log")
    run.expect(not run.stranded.acknowledged, f"{run.old} acknowledged 'tea 2', which no other node has.")
    return (
        f"The majority committed 'jam 2' and 'jam 3', each within {duration(max(map(run.latency_ms, done)))}, "
        f"while tea keeps retrying. The logs have diverged: at index {run.index}, {run.old} has 'tea 2' "
        f"and the others have {log[run.index - 1].command!r}."
    )


@replication.step("Heal the network")
async def heal(run):
    run.cluster.heal()
    (retried,) = await run.finish(run.stranded)
    log = await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    if retried.outcome != "ok":
        run.reveal("minority_client", "failed")
    run.expect(retried.outcome == "ok", "The client tea gave up on 'tea 2' before a leader committed it.")
    return (
        f"{run.old} saw a higher term and stepped down, and its entry at index {run.index} was overwritten with "
        f"{log[run.index - 1].command!r}. The client's retry committed 'tea 2' at index {retried.result}, "
        f"{duration(run.latency_ms(retried))} after its first attempt."
    )


@replication.step("Check the history")
async def check_history(run):
    await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    done = [operation for operation in run.cluster.history if operation.outcome == "ok"]
    await run.until(
        lambda: all(len(state["book"]) >= max(one.result for one in done) for state in run.states().values()),
        "all five nodes to apply every acknowledged command",
    )
    books = [state["book"] for state in run.states().values()]
    lost = [repr(one.value) for one in done if any(book[one.result - 1] != one.value for book in books)]
    run.reveal("minority_client", "diverged" if lost else "delayed")
    run.expect(not lost, f"Acknowledged, but not applied at that index on every node: {listed(lost)}.")
    twice = sorted({repr(command) for command in books[0] if books[0].count(command) > 1})
    return (
        f"The clients got {counted(len(done), 'acknowledgement')}, and all five nodes applied each of those "
        "commands at the index that its client was told. "
        + (
            f"A retry also appended {listed(twice)} again, which lab 10 prevents."
            if twice
            else "None was lost."
        )
    )
