"""The guided tours of lab 09: leader election (part a) and log replication (part b) on real processes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import takewhile
from typing import Any

from tour_monitor import MAJORITY, Votes, votes_cast

from labkit import Link, Operation, System, Tour, Violation
from labkit.figures import counted, duration, listed
from labkit.testing import Batch, Event, Mark, Run, Show, StepFailed, one_per_link

NODES = ("n1", "n2", "n3", "n4", "n5")
ELECTION = ("9.1", "9.2", "9.3", "9.4")
REPLICATION = ("9.5", "9.6", "9.7", "9.8", "9.9")
LINK = Link(delay_ms=(1, 10))
SPLIT_DELAY_MS = 200
"""With this delay, other nodes time out before the first candidate's request reaches them."""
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


def vote_of(run: Run, id: str, term: int) -> Any:
    """Return the first candidate that a node voted for in a term, or None."""
    return run.cluster.facts.value(("vote", id, term))


def explain(run: Run, violation: Violation) -> StepFailed | None:
    if not violation.marks:
        return None
    first, second = violation.marks
    if first.fact == "vote":
        earlier = vote_of(run, first.node, first.key)
        return StepFailed(
            f"{first.node} voted for {earlier} in term {first.key}, and then for another candidate in the same "
            "term. If nodes vote twice, two candidates can each get a majority.",
            marks=[
                Mark(first.node, "voted_for"),
                Mark(first.node, row=first.row, claim=f"votes for {earlier}"),
                Mark(first.node, row=second.row, claim=f"votes again in term {first.key}"),
            ],
            checks=["9.1", "9.2", "9.4"],
        )
    if first.fact == "leader of term":
        return StepFailed(
            f"{first.node} and {second.node} both acted as the leader of term {first.key}, "
            "which violates Election Safety.",
            marks=violation.marks,
            checks=ELECTION,
        )
    return StepFailed(
        f"A committed write is lost: the {violation.what}. This violates State Machine Safety.",
        marks=violation.marks,
    )


# -- pictures --------------------------------------------------------------------------------------


def card(_id: str, state: Mapping[str, Any]) -> dict[str, str]:
    role = state["role"].value if "role" in state else ""  # a crashed node has only its disk
    return {"role": role, "current_term": f"term {state['current_term']}"}


def draw_timeout(run: Run, request: Event, events: Sequence[Event]) -> None:
    """Draw the timeout that made a candidate send this request for a vote."""
    before = takewhile(lambda event: event != request, events)
    for timeout in [event for event in before if (event.kind, event.node) == ("timer", request.node)][-1:]:
        run.timer(timeout, "election timeout")


def draw_campaign(run: Run, candidate: str, term: int, events: Sequence[Event] = ()) -> None:
    """Draw a candidate's timeout, its requests, the votes, and its first heartbeats if it won."""
    events = events or run.events("send", "timer", "fact")
    sends = [event for event in events if event.kind == "send" and getattr(event.data, "term", 0) == term]
    requests, replies, heartbeats = (
        [send for send in sends if type(send.data).__name__ == name]
        for name in ("RequestVote", "RequestVoteReply", "AppendEntries")
    )
    requests = one_per_link(send for send in requests if send.node == candidate)
    run.draw(requests)
    run.draw(one_per_link(send for send in replies if send.peer == candidate))
    run.draw(one_per_link(send for send in heartbeats if send.node == candidate))
    if requests:
        draw_timeout(run, requests[0], events)
    for won_term, winner, won in victories(events):
        if (winner, won_term) == (candidate, term):
            run.note(won, "a majority: leads")


def draw_commit(run: Run, operation: Operation) -> None:
    """Draw a command's way from its client to the followers, and back."""
    index = operation.result
    appends = [send for send in run.sent("AppendEntries") if send.data.prev_log_index < index]
    attempts = [send for send in appends if send.data.prev_log_index + len(send.data.entries) >= index]
    sends = {(send.node, send.id): send for send in run.sent("AppendEntriesReply")}
    by_arrival = [sends.get((arrival.peer or "", arrival.id)) for arrival in run.events("deliver")]
    replies = one_per_link(
        send for send in (*by_arrival, *sends.values()) if send and send.data.match_index >= index
    )
    run.draw(replies)  # the picture adds the append that each answers
    run.draw(one_per_link(send for send in attempts if send.peer not in {reply.node for reply in replies}))
    run.draw([send for send in run.sent("Submit") if send.data.command == operation.value][-1:])
    for reply in [send for send in run.sent("SubmitReply") if send.data.index == index][:1]:
        run.draw([reply])
        run.note(reply, "a majority has it: commits")


# -- part a: election ------------------------------------------------------------------------------

election = Tour(
    "election_tour",
    "Leader election on real processes",
    "Five processes run Raft. Each box shows a node's role and term. A leader gets a thick border.",
    System.of(NODES, "Raft"),
    needs=ELECTION,
    derive=[votes_cast],
    link=LINK,
    explain=explain,
    card=card,
)


def victories(events: Sequence[Event]) -> list[tuple[int, str, Event]]:
    """Return the (term, leader, event) of each election that was won in these events."""
    facts = [event for event in events if event.kind == "fact"]
    return [(event.data[0][1], event.node, event) for event in facts if event.data[0][0] == "leader of term"]


def term_of(run: Run, id: str) -> Any:
    return run.states(id)[id]["current_term"]


async def elected(run: Run, ids: Sequence[str] = NODES) -> str:
    """Wait until all of `ids` follow one leader, and check the votes meanwhile."""

    def leader() -> str | None:
        found = agreed_leader(run, ids)
        run.votes.update()
        return found

    return await run.until(leader, f"{listed(ids)} to follow one leader")


@election.step("Find the leader")
async def find(run: Run) -> str:
    run.votes = Votes(run)
    await elected(run)
    term, leader, _ = victories(run.cluster.trace)[-1]
    voters = run.votes.voters(leader, term)
    draw_campaign(run, leader, term, run.cluster.trace)
    return (
        f"{leader} (process {run.pid(leader)}) won term {term} with the votes of {listed(voters)}. "
        "Its heartbeats keep resetting the election timers of the other four."
    )


@election.step("Kill the leader")
async def kill_leader(run: Run) -> str:
    run.old = await elected(run)
    run.old_pid, run.old_term = run.pid(run.old), term_of(run, run.old)
    killed_ms = run.cluster.now_ms  # the crash event is logged later, once the process is gone
    run.cluster.crash(run.old)
    await elected(run, others(run.old))
    term, winner, won = victories(run.events("fact"))[0]
    draw_campaign(run, winner, term)
    for request in [send for send in run.sent("RequestVote") if run.old_term < send.data.term < term][:1]:
        run.note(request, f"term {request.data.term}: no winner")
    rest = [id for id in others(run.old) if id != winner]
    run.draw(lanes=(run.old, rest[0], winner, *rest[1:]))
    failover_ms = max(0, (won.time_us or 0) / 1000 - killed_ms)
    run.reveal("failover_time", "fast" if failover_ms < 50 else "timeout" if failover_ms < 1_000 else "slow")
    return (
        f"Process {run.old_pid} was killed, so the heartbeats of {run.old} stopped. "
        f"An election timer expired, and {winner} won term {term}, {duration(failover_ms)} after the crash."
    )


@election.step("Restart the old leader", checks=["9.2", "9.4"])
async def restart(run: Run) -> str:
    disk = run.cluster.storage(run.old)
    saved_term = disk.get("current_term", 0)
    run.expect(
        saved_term >= run.old_term,
        f"{run.old} forgot its term in the crash: it led term {run.old_term}, but its disk has {saved_term}.",
        marks=[Mark(run.old, "current_term")],
    )
    run.expect(
        saved_term > run.old_term or disk.get("voted_for") == run.old,
        f"{run.old} forgot in the crash that it had voted for itself in term {saved_term}, so it could vote again.",
        marks=[Mark(run.old, "voted_for")],
    )
    run.cluster.restart(run.old)
    leader = await elected(run)
    if heartbeat := run.first("deliver", "AppendEntries", at=run.old):
        run.draw(send for send in run.sent() if (send.node, send.id) == (heartbeat.peer, heartbeat.id))
        run.draw(one_per_link(send for send in run.sent() if send.node == run.old))
        run.note(heartbeat, f"follows {heartbeat.peer} in term {heartbeat.data.term}")
    outcome = "won another election" if leader == run.old else f"learned from a heartbeat that {leader} leads"
    return (
        f"{run.old} is now process {run.pid(run.old)}, and it started as a follower with term {saved_term} from "
        f"its disk. It then {outcome}, so all five nodes are in term {term_of(run, leader)}."
    )


def second_request(run: Run) -> Event | None:
    """Return the delivery of a RequestVote that a follower refused, having voted for another node in that term."""
    replies = {(event.node, event.peer, event.data.term) for event in run.sent("RequestVoteReply")}
    run.votes.update()
    for event in run.events("deliver"):
        vote = vote_of(run, event.node, event.data.term)
        is_request = type(event.data).__name__ == "RequestVote"
        is_answered = (event.node, event.peer, event.data.term) in replies
        if is_request and is_answered and vote not in (None, event.node, event.peer):
            return event
    return None


def draw_missed_heartbeat(run: Run, leader: str, request: Event) -> None:
    """Draw the first heartbeat that had not reached a candidate when it sent this request for a vote."""
    before = list(takewhile(lambda event: event != request, run.events("send", "deliver")))
    arrived = {event.id for event in before if (event.kind, event.peer) == ("deliver", leader)}
    heartbeats = [
        send for send in run.sent("AppendEntries") if (send.node, send.peer) == (leader, request.node)
    ]
    if missed := [send for send in heartbeats if send in before and send.id not in arrived]:
        run.draw(missed[:1])
        run.note(missed[0], "does not arrive\nbefore the timeout")


@election.step("Let candidates compete")
async def compete(run: Run) -> str:
    old = await elected(run)
    run.cluster.set_link(delay_ms=(SPLIT_DELAY_MS, SPLIT_DELAY_MS))
    for id in others(old):
        run.cluster.cut(old, id)
    request = await run.until(lambda: second_request(run), "two candidates to ask for the same vote")
    voter, term = request.node, request.data.term
    await run.sleep(SPLIT_DELAY_MS + 50)  # the refusal is still in flight
    lanes = (vote_of(run, voter, term), voter, str(request.peer))
    votes = [send for send in run.sent("RequestVote", "RequestVoteReply") if send.data.term == term]
    run.draw((send for send in votes if voter in (send.node, send.peer)), lanes=(*lanes, old))
    for send in one_per_link(send for send in votes if send.node in lanes and send.peer == voter):
        draw_timeout(run, send, run.events("send", "timer"))
        draw_missed_heartbeat(run, old, send)
        for arrival in run.events("deliver"):
            if (arrival.peer, arrival.id) == (send.node, send.id):
                run.note(arrival, f"arrives after {duration(run.ms_until(arrival, since=send))}")
    run.note(request, f"has already voted for {lanes[0]}")
    return (
        f"Messages now take {SPLIT_DELAY_MS} ms, and then those from {old} are lost, so several nodes become "
        f"candidates at once. In term {term}, {voter} voted for {vote_of(run, voter, term)} and refused "
        f"{request.peer}, because a node has one vote per term."
    )


@election.step("Heal, and kill a majority", checks=["9.2", "9.3"])
async def kill_majority(run: Run) -> str:
    def failed_terms() -> Any:
        leaders = run.leaders()
        run.votes.update()
        for id in leaders:
            run.cluster.crash(id)  # on a busy machine, it won just before the others were killed
            run.cluster.restart(id)
        terms = max(state["current_term"] for state in run.states().values()) - first_term
        return terms if terms >= 3 else None

    run.cluster.heal()
    run.cluster.set_link(delay_ms=LINK.delay_ms)
    leader = await elected(run)
    run.killed, survivors = sorted([leader, *others(leader)[:2]]), others(leader)[2:]
    for id in run.killed:
        run.cluster.crash(id)
    first_term = max(run.cluster.storage(id).get("current_term", 0) for id in NODES)
    await run.until(failed_terms, "the two survivors to start three elections")
    votes = run.sent("RequestVote", "RequestVoteReply")
    run.draw(
        (send for send in votes if first_term < send.data.term <= first_term + 2),
        lanes=(*survivors, *run.killed),
    )
    for term, _, won in victories(run.events("fact"))[-1:]:
        run.note(won, f"wins term {term}")
    for reply in run.events("deliver"):
        if getattr(reply.data, "vote_granted", False) and reply.data.term == first_term + 2:
            run.note(reply, "2 of 5 votes: no majority")
    return (
        f"{listed(run.killed)} are dead, and {listed(survivors)} keep starting elections; the picture "
        f"shows terms {first_term + 1} and {first_term + 2}. Two votes are not a majority of five, "
        "so their terms keep rising."
    )


@election.step("Restart all, and check")
async def check_election_safety(run: Run) -> str:
    for id in run.killed:
        run.cluster.restart(id)
    leader = await elected(run)
    draw_campaign(run, leader, term_of(run, leader))
    won = {(term, winner) for term, winner, _ in victories(run.cluster.trace)}
    return (
        f"With a majority back, {leader} leads term {term_of(run, leader)}. "
        f"In the whole run, {counted(len(won), 'term')} had a leader, and none had two: Election Safety held."
    )


# -- part b: replication ---------------------------------------------------------------------------


def show_log(id: str, state: Mapping[str, Any], show: Show) -> None:
    if id not in NODES:
        return
    show.log("log", commit_index=state["commit_index"], facts=["command at index"])
    show.leads(state["role"].value == "leader")


replication = Tour(
    "replication_tour",
    "Log replication on real processes",
    "Five processes run Raft, with their timers at half speed. "
    "You will make their logs diverge, and watch Raft repair them.",
    System.of(NODES, "LogRaft", client="ShopClient", workload={"c1": [], "c2": []}),
    needs=(*ELECTION, *REPLICATION),
    link=LINK,
    explain=explain,
    time_scale=SLOW_MOTION,
    shown=(*NODES, "c1"),
    display=show_log,
    request=lambda operation: (f"submit {operation.value}", f"done, index {operation.result}"),
    card=card,
    example=("submit", None, "scone"),
    operations={"submit": ({None, *NODES}, str)},
    field_labels=("first node to ask", "command"),
)


ITEMS = {"c1": "tea", "c2": "jam"}
"""The item that each client orders."""


def order(run: Run, client: str, *numbers: int, first: str | None = None) -> Batch:
    """Let a client submit numbered commands. It tries the node `first` first."""
    return run.submit(client, [("submit", first, f"{ITEMS[client]} {number}") for number in numbers])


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
        marks=[Mark(id, "log", run.index) for id in holders if id != run.old],
    )
    run.expect(
        not run.stranded.acknowledged,
        f"{run.old} acknowledged 'tea 2', which no other node has.",
        marks=[Mark(run.old, "log", run.index)],
        checks=["9.8", "9.9"],
    )


def expect_majority_commits(run: Run) -> None:
    """Fail if a leader acknowledged a command in this step before it knew that a majority stored it."""
    confirmations: list[Event] = []
    for event in run.events("deliver", "send"):
        reply, leader = event.data, event.node
        match event.kind, type(reply).__name__:
            case "deliver", "AppendEntriesReply" if reply.success:
                confirmations.append(event)
            case "send", "SubmitReply" if reply.index and reply.leader_id == leader:
                own = [seen for seen in confirmations if seen.node == leader]
                followers = {seen.peer for seen in own if seen.data.match_index >= reply.index}
                run.expect(
                    1 + len(followers) >= MAJORITY,
                    f"{leader} acknowledged entry {reply.index} when {counted(len(followers), 'follower')} had "
                    "confirmed it. Until three of the five nodes store an entry, a new leader may overwrite it.",
                    marks=[Mark(leader, "log", reply.index)],
                    checks=["9.7", "9.8", "9.9"],
                )


async def expect_no_lost_write(run: Run) -> list[Operation]:
    """End the tour unless all nodes apply each acknowledged command at its index. Return those operations."""

    def caught_up() -> Any:
        books = {id: state["book"] for id, state in run.states(*NODES).items()}
        return books if len(books) == len(NODES) and min(map(len, books.values())) >= last_index else None

    done = [operation for operation in run.cluster.history if operation.outcome == "ok"]
    last_index = max(one.result for one in done)
    books = await run.until(caught_up, "all five nodes to apply every acknowledged command")
    for one in done:
        for id, book in books.items():
            applied = book[one.result - 1]
            if applied != one.value and one.client == "c1":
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
    done = await acknowledged(run, order(run, "c1", 1, first=leader), order(run, "c2", 1, first=leader))
    log = await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    expect_majority_commits(run)
    draw_commit(run, done[0])
    run.draw(send for send in run.sent("SubmitReply") if send.data.index)
    run.draw(lanes=("c1", "c2", leader, *others(leader)))
    return (
        f"Both commands were acknowledged within {duration(max(map(run.latency_ms, done)))}. "
        f"All five logs hold the same {len(log)} entries, and all are committed."
    )


@replication.step("Cut off the leader")
async def partition(run: Run) -> str:
    run.old = await run.until(lambda: agreed_leader(run), "the nodes to agree on a leader")
    run.cluster.partition((run.old, "c1"), (*others(run.old), "c2"))
    run.stranded = order(run, "c1", 2, first=run.old)
    await run.until(lambda: "tea 2" in commands_of(run, run.old), f"{run.old} to append 'tea 2'")
    run.index = 1 + commands_of(run, run.old).index("tea 2")
    await run.until(lambda: agreed_leader(run, others(run.old)), "the majority to elect a leader")
    term, new, won = victories(run.events("fact"))[-1]
    expect_stranded(run)
    draw_campaign(run, new, term)
    appends = [send for send in run.sent("AppendEntries") if send.node == run.old and send.data.entries]
    followers = [id for id in others(run.old) if id != new]
    run.draw([*run.sent("Submit")[:1], *one_per_link(appends)], lanes=("c1", run.old, new, *followers))
    run.note(run.first("deliver", "Submit", at=run.old), "appends, but only 1 of 5 has it")
    return (
        f"{run.old} and the client c1 are cut off: {run.old} appended 'tea 2' "
        f"at index {run.index} and will append every retry, but cannot commit them. "
        f"After {duration(run.ms_until(won))}, the other four nodes had elected {new}, which {run.old} does not know."
    )


@replication.step("Submit to the majority", checks=REPLICATION)
async def diverge(run: Run) -> str:
    majority = others(run.old)
    leader = await run.until(lambda: agreed_leader(run, majority), "the majority to agree on a leader")
    done = await acknowledged(run, order(run, "c2", 2, 3, first=leader))
    log = await run.until(lambda: common_log(run, majority), "the majority to apply the same log")
    expect_stranded(run)
    draw_commit(run, done[-1])
    run.draw(lanes=("c2", leader, *(id for id in majority if id != leader), run.old))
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


@replication.step("Let the stale node ask for votes", checks=["9.1", "9.2", "9.4"])
async def stale_candidate(run: Run) -> str:
    def timed_out() -> list[str] | None:
        ids = sorted({event.node for event in run.sent("RequestVote")} - {run.old, *run.leaders()})
        return ids[:3] if len(ids) >= 3 else None

    def has_retried() -> bool:
        """Whether the stale log has a rival for each jam, so that comparing lengths is not enough."""
        return len(commands_of(run, run.old)) >= run.index + 1

    def wins() -> list[Event]:
        return [
            won
            for term, winner, won in victories(run.events("fact"))
            if winner == run.old and term > old_term
        ]

    expect_stranded(run)
    old_term = term_of(run, run.old)
    await run.until(has_retried, f"{run.old} to append a retry of 'tea 2'")
    leader = await run.until(lambda: agreed_leader(run, others(run.old)), "the majority to agree on a leader")
    run.cluster.partition(*[(id,) for id in others(run.old)])
    voters = await run.until(timed_out, "three followers to time out")
    timeouts = [send for send in run.sent("RequestVote") if send.node == voters[1]]
    run.note(timeouts[-1], f"also cut off from {leader}\n(its leader): times out")
    # Heal the outbound links first, so that the old leader can reach every voter before it hears from one.
    for id in voters:
        run.cluster.network.heal(run.old, id)
    for id in voters:
        run.cluster.network.heal(id, run.old)
    try:
        await run.until(lambda: wins() or refusals(run), f"{run.old} to ask for votes")
    finally:  # this explains a violated invariant better than the invariant does
        run.expect(
            not wins(),
            f"{run.old} won an election without 'jam 2' and 'jam 3' in its log, so it can overwrite these acknowledged "
            "writes. A node must refuse a candidate whose log is less up-to-date than its own.",
            marks=[
                Mark(run.old, "log", run.index),
                *(run.blame(won, "wins with a stale log") for won in wins()[:1]),
            ],
            checks=["9.1", "9.2", "9.3"],
            continues=True,
        )
    term, refusers = await run.until(lambda: refusals(run), f"two nodes to refuse {run.old}")
    await run.sleep(SLOW_MOTION * 2 * LINK.delay_ms[1])  # the refusals are still in flight
    draw_campaign(run, run.old, term)
    run.draw(lanes=(voters[0], run.old, *voters[1:]))
    arrivals = [event for event in run.events("deliver") if event.node == run.old]
    while_leading = takewhile(lambda event: getattr(event.data, "term", 0) <= old_term, arrivals)
    for retry in [event for event in while_leading if event.peer == "c1"][-1:]:
        run.note(retry, f"gets a retry\nof {retry.data.command}")
    campaign = next(
        send for send in run.sent("RequestVote") if (send.node, send.data.term) == (run.old, term)
    )
    for arrival in [event for event in arrivals if getattr(event.data, "term", 0) > old_term][:1]:
        run.note(campaign, f"had stepped down on\nhearing of term {arrival.data.term}")
    for reply in run.sent("RequestVoteReply"):
        if (reply.node, reply.peer, reply.data.term) == (refusers[0], run.old, term):
            run.note(reply, f"its log is newer than {run.old}'s")
    return (
        f"{listed(voters)} were cut off from their leader, and timed out. They now have links only to {run.old}, so only "
        f"{run.old} can reach a majority. It stepped down and asked for votes in term {term}, but {listed(refusers)} refused, because "
        "its log ends in an older term than theirs."
    )


def draw_repair(run: Run) -> None:
    """Draw the exchange in which a leader replaces the stale entries."""
    exchange = [
        send for send in run.sent("AppendEntries", "AppendEntriesReply") if run.old in (send.node, send.peer)
    ]
    for count, send in enumerate(exchange, 1):
        if send.node == run.old and getattr(send.data, "match_index", 0) >= run.index and send.data.success:
            run.draw(exchange[:count][-6:], lanes=("c1", str(send.peer), run.old))
            run.draw(reply for reply in run.sent("SubmitReply") if reply.data.index)
            run.note(send, "replaces its uncommitted entries")
            for term, _, won in victories(run.events("fact")):
                if term == send.data.term:
                    run.note(won, f"its links to the voters have\nhealed too: wins term {term}")
            return


@replication.step("Heal the network", checks=["9.1", "9.5", "9.7", "9.9"])
async def heal(run: Run) -> str:
    (first,) = run.stranded.operations
    has_given_up = run.stranded.is_done and not run.stranded.acknowledged  # after about eight minutes
    run.cluster.heal()
    (retried,) = await acknowledged(run, order(run, "c1", 2) if has_given_up else run.stranded)
    await expect_no_lost_write(run)
    log = await run.until(lambda: common_log(run), "all five nodes to apply the same log")
    draw_repair(run)
    return (
        f"The leader repaired the stale log, so {run.old} now has {log[run.index - 1].command!r} at index "
        f"{run.index}, like the others. The client's retry committed 'tea 2' at index {retried.result}, "
        f"{duration((retried.returned_us - first.invoked_us) / 1000)} after its first attempt."
    )


@replication.step("Check the history", shows=["tables"])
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
