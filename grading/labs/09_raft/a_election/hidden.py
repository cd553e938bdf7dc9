"""Lab 09, hidden checks: the same rules as the public ones, over more of what may happen.

Terms, logs, sizes and schedules are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

import random

from checks import ELECTION_INVARIANTS, STABLE_LEADER, Terms
from given import (
    ELECTION_MS,
    AppendEntries,
    AppendEntriesReply,
    LogEntry,
    RequestVote,
    RequestVoteReply,
    Role,
)

from labkit import (
    Link,
    System,
    Violation,
    Walk,
    checks,
    expect,
    model_based_test,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)

TIMEOUT_MS = ELECTION_MS[1]
REST_MS = 1_000


def others_of(nodes):
    return [f"n{number}" for number in range(2, nodes + 1)]


def node_in(program, term, *, voted_for=None, terms_of_log=(), nodes=3):
    """n1 of so many nodes, booted from a disk that says `term`, `voted_for`, and a log with these terms."""
    node = node_harness(program, "Raft", "n1", peers=others_of(nodes))
    log = tuple(LogEntry(term, f"command {number}") for number, term in enumerate(terms_of_log, 1))
    node.storage.update(current_term=term, voted_for=voted_for, log=log)
    node.restart()
    return node


# -- 9.1 to 9.4, one node in the hand ----------------------------------------------------------------


@checks(
    "9.1",
    "grants_vote follows its docstring for random voters and requests",
    points=2,
    source="Figure 2, RequestVote",
)
def any_vote(program):
    draw = seeded_random()
    for _ in range(120):
        term, voted_for = draw.randint(1, 9), draw.choice((None, None, "n2", "n3"))
        terms = sorted(draw.randint(1, term) for _ in range(draw.randint(0, 4)))
        node = node_in(program, term, voted_for=voted_for, terms_of_log=terms)
        asked = draw.choice((term, term, term, draw.randint(0, term)))
        last = draw.randint(0, asked)
        request = RequestVote(
            asked, draw.choice(("n2", "n3")), draw.randint(1, 5) if last else 0, last
        )
        node.deliver(request.candidate_id, request)
        newer = (last, request.last_log_index) >= (terms[-1] if terms else 0, len(terms))
        wanted = asked == term and voted_for in (None, request.candidate_id) and newer
        got = node.sent_to(request.candidate_id, RequestVoteReply).vote_granted
        expect(
            got == wanted or (asked == term and voted_for == request.candidate_id and not newer),
            f"n1 is in term {term} with voted_for={voted_for} and log terms {terms}; for {request} it "
            f"returned {got}, expected {wanted}",
        )


@checks(
    "9.2",
    "an election starts as specified, for random terms, logs and cluster sizes",
    points=1,
    source="section 5.2",
)
def any_candidate(program):
    draw = seeded_random()
    for _ in range(40):
        term, nodes = draw.randint(0, 50), draw.randint(2, 9)
        terms = sorted(draw.randint(1, term) for _ in range(draw.randint(0, 5))) if term else []
        node = node_in(
            program, term, voted_for=draw.choice((None, "n2")), terms_of_log=terms, nodes=nodes
        )
        for _ in range(draw.randint(1, 3)):
            if term and draw.random() < 0.5:
                node.deliver("n2", AppendEntries(term, "n2"))
            elif nodes > 3 and node.observe()["role"] is Role.CANDIDATE:
                node.deliver("n3", RequestVoteReply(term, True))
            term += 1
            node.sent.clear()
            node.fire("election")
            seen = node.observe()
            expect(
                (seen["leader_id"], set(seen["votes"])) == (None, {"n1"}),
                f"n1 started an election for term {term}; its leader_id is {seen['leader_id']} and its "
                f"votes are {sorted(seen['votes'])}, expected None and ['n1']",
            )
            wanted = RequestVote(term, "n1", len(terms), terms[-1] if terms else 0)
            asked = sorted(node.sent, key=str)
            expect(
                asked == sorted(((peer, wanted) for peer in others_of(nodes)), key=str),
                f"in a cluster of {nodes}, n1 started an election for term {term} and sent {asked}, "
                f"expected {wanted} to every peer",
            )
            expect(
                (node.storage["current_term"], node.storage["voted_for"]) == (term, "n1"),
                f"n1 started an election for term {term}, but its disk has "
                f"current_term={node.storage['current_term']} and voted_for={node.storage['voted_for']}",
            )
            if draw.random() < 0.3:
                node.restart()


@checks(
    "9.3",
    "a candidate wins exactly with a majority, for random replies in random order",
    points=2,
    source="section 5.2",
)
def any_answers(program):
    draw = seeded_random()
    for _ in range(60):
        nodes, term = draw.randint(2, 9), draw.randint(2, 6)
        node = node_in(program, term - 2, nodes=nodes)
        node.fire("election")
        for voter in draw.sample(others_of(nodes), (nodes - 1) // 2):
            if draw.random() < 0.5 and 2 * (len(node.observe()["votes"]) + 1) <= nodes:
                node.deliver(voter, RequestVoteReply(term - 1, True))
        node.fire("election")
        yes = {"n1"}
        for _ in range(3 * nodes):
            voter, granted = draw.choice(others_of(nodes)), draw.random() < 0.6
            of_term = draw.choice((term, term, term - 1))
            if granted and of_term == term:
                yes.add(voter)
            node.deliver(voter, RequestVoteReply(of_term, granted))
            leads = node.observe()["role"] is Role.LEADER
            wins = 2 * len(yes) > nodes
            expect(
                leads == wins,
                f"in a cluster of {nodes}, {', '.join(sorted(yes))} voted for n1 in term {term}, but it is "
                f"{'the' if leads else 'not the'} leader",
            )
            if wins:
                break


# -- 9.E ----------------------------------------------------------------------------------------------


@checks("9.E", "one node under random messages, elections and crashes", points=3, source="Figure 2")
def by_the_book(program):
    model_based_test(program, Terms, nodes=16, longest=80)


def leaders_and_votes(event):
    """What a node's messages say: who leads a term, and whom it votes for in a term."""
    if event.kind != "send":
        return
    message = event.data
    if isinstance(message, AppendEntries):
        yield ("leader of term", message.term), event.node
    elif isinstance(message, RequestVote):
        yield ("vote", f"of {event.node} in term", message.term), event.node
    elif isinstance(message, RequestVoteReply) and message.vote_granted:
        yield ("vote", f"of {event.node} in term", message.term), event.peer


def elected_properly(run):
    """No term goes back, and a leader has the votes of a majority."""
    term, votes = {}, {}
    for at, event in enumerate(run.trace):
        message = event.data
        if (
            event.kind == "deliver"
            and isinstance(message, RequestVoteReply)
            and message.vote_granted
        ):
            votes.setdefault((event.node, message.term), {event.node}).add(event.peer)
        if event.kind != "send":
            continue
        if message.term < term.setdefault(event.node, 0):
            return Violation(
                "a node's term never decreases",
                f"{event.node} was in term {term[event.node]}, and later sent a message with term "
                f"{message.term}",
                at,
            )
        term[event.node] = message.term
        have = votes.get((event.node, message.term), {event.node})
        if isinstance(message, AppendEntries) and 2 * len(have) <= len(run.system.node_ids):
            return Violation(
                "a leader has votes from a majority",
                f"{event.node} acts as leader of term {message.term} with votes from only "
                f"{', '.join(sorted(have))}",
                at,
            )
    return None


SAFETY = {"derive": [leaders_and_votes], "judge": elected_properly}


@checks(
    "9.E",
    "Election Safety with two, four and seven nodes",
    points=2,
    source="Figure 3, Election Safety",
    invariants=ELECTION_INVARIANTS,
)
def safety_of_other_sizes(program):
    for nodes, count in ((2, 80), (4, 120), (7, 40)):
        limits = Walk(steps_max=20 + 8 * nodes, restarts=3, cuts=3, duplicates=True)
        walks(program, System.of(nodes, "Raft"), count=count, limits=limits, **SAFETY)


def leader_in(run):
    """The last node that spoke as a leader, or n1 if nobody has."""
    sent = reversed(run.trace.of_kind("send"))
    return next((event.node for event in sent if isinstance(event.data, AppendEntries)), "n1")


def settled(run, nodes):
    """Is there one leader, whom all `nodes` follow, as the messages of the last second tell?"""
    since_us = (run.now_ms - REST_MS) * 1000
    sent = [
        event
        for event in run.trace.of_kind("send")
        if event.time_us >= since_us and event.node in nodes
    ]
    speak = {event.node for event in sent if isinstance(event.data, AppendEntries)}
    answer = {event.node for event in sent if isinstance(event.data, AppendEntriesReply)}
    return (
        len(speak) == 1
        and speak | answer == set(nodes)
        and len({event.data.term for event in sent}) == 1
    )


def expect_settled(run, nodes, story):
    run.run(run.now_ms + 20 * TIMEOUT_MS + REST_MS)
    expect(
        settled(run, nodes),
        f"{story}; 20 election timeouts later, there is still no stable leader",
        rule=STABLE_LEADER,
    )


@checks(
    "9.E",
    "nodes crash in the middle of an election",
    points=2,
    source="Figure 3, Election Safety",
    invariants=ELECTION_INVARIANTS,
)
def dies_while_elected(program):
    def play(run):
        draw = random.Random(f"{run.seed} faults")
        for turn in range(1, 13):
            node = draw.choice(run.system.node_ids)
            run.crash_within(node, draw.randint(0, 4))
            run.run(300 * turn + 150)
            for id in run.system.node_ids:
                run.restart(id)
            run.crash(leader_in(run))
            run.run(300 * turn + 200)
            run.restart(leader_in(run))

    link = Link(delay_ms=(1, 30), duplication=0.15, tail=0.15, tail_ms=700)
    needs = ("crash", "crash within a handler", "restart", "late", "duplication")
    scenarios(program, System.of(3, "Raft"), play, runs=20, link=link, needs=needs, **SAFETY)


# -- 9.L ----------------------------------------------------------------------------------------------


@checks(
    "9.L",
    "repeated elections with three of seven nodes isolated",
    points=2,
    source="section 5.2",
    invariants=ELECTION_INVARIANTS,
)
def many_elections(program):
    def play(run):
        run.is_directed = True
        draw, nodes = random.Random(f"{run.seed} faults"), run.system.node_ids
        for _ in range(4):
            away = [leader_in(run), *draw.sample([id for id in nodes if id != leader_in(run)], 2)]
            left = [id for id in nodes if id not in away]
            run.partition(left, *((id,) for id in away))
            expect_settled(run, left, f"{', '.join(sorted(away))} were each isolated")
            run.heal()
        expect_settled(run, nodes, "all seven nodes were reconnected")

    scenarios(
        program,
        System.of(7, "Raft"),
        play,
        runs=3,
        link=Link(delay_ms=(1, 12)),
        needs=("partition", "cut"),
    )


@checks(
    "9.L",
    "the cluster recovers after the leader cannot send, cannot receive or is paused",
    points=2,
    source="section 5.2",
    invariants=ELECTION_INVARIANTS,
)
def half_a_leader(program):
    def play(run):
        nodes = run.system.node_ids
        for how in ("mute", "deaf", "stopped"):
            run.run(run.now_ms + 600)
            leader = leader_in(run)
            for other in nodes:
                if other != leader and how != "stopped":
                    run.cut(*((leader, other) if how == "mute" else (other, leader)))
            if how == "stopped":
                run.pause(leader)
            run.run(run.now_ms + 900)
            run.heal()
            run.resume(leader)
            expect_settled(run, nodes, f"the leader {leader} was {how} for 900 ms and then recovered")

    scenarios(
        program,
        System.of(5, "Raft"),
        play,
        runs=6,
        link=Link(delay_ms=(1, 12)),
        needs=("cut link", "pause"),
    )
