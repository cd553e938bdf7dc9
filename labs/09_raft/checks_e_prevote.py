"""Lab 09e, public checks: Pre-Vote.

Quotations are from section 9.6 of Ongaro's dissertation (2014). Check 9.V repeats the election
scenarios of part a, and verifies from the messages that every election follows a successful pre-vote.
"""

from __future__ import annotations

from itertools import product

from checks import (
    CALM,
    ELECTION_INVARIANTS,
    HOSTILE,
    ONE_REPLY,
    TIMEOUT_MS,
    calm_down,
    elected_properly,
    expect_broadcast,
    expect_no_effects,
    expect_settled,
    expect_state,
    hurt_the_leader,
    leader_in,
    leaders_and_votes,
)
from given import (
    ELECTION_MS,
    AppendEntries,
    LogEntry,
    PreVote,
    PreVoteReply,
    RequestVote,
    RequestVoteReply,
    Role,
)

from labkit import Requirement, System, Violation, Walk, checks, expect, node_harness, scenarios, walks
from labkit.testing import counted

ROLE = "PreVoteRaft"
MAY_BECOME = {"role": (Role.FOLLOWER,), "leader_id": (None,), "hears_leader": (False,)}
"""After an election timeout, a node may forget its leader and abandon its last election."""

PRE_VOTE_RULE = (
    'dissertation, section 9.6: "a candidate only increments its term if it first learns from a majority of the '
    "cluster that they would be willing to grant the candidate their votes (if the candidate's log is sufficiently "
    "up-to-date, and the voters have not received heartbeats from a valid leader for at least a baseline election "
    'timeout)"'
)
ASKS_ONLY = Requirement(
    "ask_first keeps the term and the vote, starts no election, and saves nothing",
    source=PRE_VOTE_RULE,
)
OWN_PRE_VOTE = Requirement("a round starts with the node's own pre-vote, and no other", look_at="self.willing")
PRE_VOTE_FIELDS = Requirement(
    "a PreVote carries the next term, the node's id, and the index and term of its last entry",
)
RETRIES = Requirement("a Pre-Vote round resets the election timer, and changes no other timer")
GRANTS_PRE_VOTE = Requirement(
    "a node without a working leader grants a pre-vote for a later term to an up-to-date candidate",
    source=PRE_VOTE_RULE,
)


# -- one node in the hand ------------------------------------------------------------------------


def node_in(program, term, *, voted_for=None, terms_of_log=(), nodes=3):
    """n1 of so many nodes, booted from such a disk; it has heard of no leader."""
    log = tuple(LogEntry(t, f"command {n}") for n, t in enumerate(terms_of_log, 1))
    disk = {"current_term": term, "voted_for": voted_for, "log": log}
    return node_harness(program, ROLE, "n1", peers=[f"n{n}" for n in range(2, nodes + 1)], storage=disk)


def willing(node, *voters, next_term):
    """Each of `voters` answers that it would vote for n1."""
    for voter in voters:
        node.deliver(voter, PreVoteReply(next_term - 1, next_term, True))


def asks(node, candidate, next_term, log=(0, 0)):
    """`candidate` asks n1 whether it would vote, with a log of (last term, last index); the answer."""
    before = len(node.all_sent_to(candidate, PreVoteReply))
    node.deliver(candidate, PreVote(next_term, candidate, log[1], log[0]))
    replies = node.all_sent_to(candidate, PreVoteReply)[before:]
    expect(
        len(replies) == 1,
        f"{candidate} sent n1 one PreVote and got {len(replies)} replies, expected 1",
        rule=ONE_REPLY,
    )
    return replies[0].vote_granted


# -- 9.15 Ask first --------------------------------------------------------------------------------


def pre_vote_rounds(program):
    """Nodes in different states run three rounds. Yield (node, its initial state, story) after each round."""
    for term, voted_for in ((0, None), (4, "n3"), (4, "n1")):
        node = node_in(program, term, voted_for=voted_for)
        if voted_for == "n3":
            node.deliver("n3", AppendEntries(term, "n3"))
        before = node.observe()
        for turn in (1, 2, 3):
            if "election" not in node.timers:
                break  # asks_again reports this
            node.fire("election")
            yield node, before, f"in Pre-Vote round {turn} of term {term}"


@checks(
    "9.15",
    "a pre-vote changes neither the term nor the vote",
    points=3,
    source=PRE_VOTE_RULE,
)
def asking_changes_nothing(program):
    for node, before, story in pre_vote_rounds(program):
        seen = node.observe()
        for name in ("current_term", "voted_for", "role", "leader_id", "hears_leader"):
            expect(
                seen[name] in (before[name], *MAY_BECOME.get(name, ())),
                f"{story}, n1's {name} changed from {before[name]} to {seen[name]}",
                look_at=f"what changes self.{name}",
                rule=ASKS_ONLY,
            )
        saved = [effect for effect in node.effects if effect[0] == "save"]
        expect(not saved, f"ask_first wrote to disk: {saved}", rule=ASKS_ONLY)
    node = node_in(program, 6, nodes=5)
    node.fire("election")
    willing(node, "n2", "n3", next_term=7)
    node.deliver("n2", RequestVoteReply(7, True))
    with RETRIES:
        node.fire("election")
    votes = sorted(node.observe()["votes"])
    expect(
        set(votes) <= {"n1", "n2"},
        "n1 was a candidate in term 7 with n2's vote, and started a new Pre-Vote round; its votes are "
        f"{votes}, expected at most n1 and n2",
        look_at="self.votes, which must not include pre-votes",
        rule=Requirement("pre-votes do not count as votes"),
    )


@checks(
    "9.15",
    "every peer gets one PreVote for the next term",
    points=2,
)
def asks_everybody(program):
    for terms, leader in (((), None), ((1, 1, 6), None), ((), "n3")):
        node = node_in(program, 6, voted_for=leader, terms_of_log=terms, nodes=5)
        if leader:
            node.deliver(leader, AppendEntries(6, leader))
        before = len(node.sent)
        node.fire("election")
        wanted = PreVote(7, "n1", len(terms), terms[-1] if terms else 0)
        story = f"n1 is in term 6 with leader_id={leader} and log terms {terms}, and its election timer fired"
        expect_broadcast(node.sent[before:], node.system[1:], wanted, story, fields_rule=PRE_VOTE_FIELDS)
    node = node_in(program, 6, terms_of_log=(1, 1, 1, 2))
    for _ in range(2):  # the second round is a candidate's
        if "election" not in node.timers:
            return  # asks_again reports this
        seen, mark = node.observe(), len(node.sent)
        node.fire("election")
        term = seen["current_term"]
        story = f"n1 is a {seen['role'].value} in term {term} with log terms (1, 1, 1, 2), and its election timer fired"
        wanted = PreVote(term + 1, "n1", 4, 2)
        expect_broadcast(node.sent[mark:], node.system[1:], wanted, story, fields_rule=PRE_VOTE_FIELDS)
        willing(node, "n2", next_term=term + 1)


def starts_a_round(node, term, story):
    """The election timer fires on n1, whose last entry has index 4 and term 2."""
    before, timers, mark = node.observe(), dict(node.timers), len(node.sent)
    node.fire("election")
    story = f"{story}, and its election timer fired"
    got, wanted = node.sent[mark:], PreVote(term + 1, "n1", 4, 2)
    expect_broadcast(got, node.system[1:], wanted, story, rule=asks_everybody, fields_rule=PRE_VOTE_FIELDS)
    seen = node.observe()
    dropped = [name for name, values in MAY_BECOME.items() if seen[name] in values]
    if set(seen["votes"]) <= set(before["votes"]) | {"n1"}:
        dropped.append("votes")
    expect_state(
        node,
        before,
        story,
        except_for=("willing", *dropped),
        rule=Requirement("ask_first changes only what its docstring allows"),
    )
    expect_no_effects(node, story, ("save",), rule=ASKS_ONLY)
    granted = sorted(node.observe()["willing"])
    expect(granted == ["n1"], f"{story}; self.willing holds {granted}, expected ['n1']", rule=OWN_PRE_VOTE)
    expect(
        set(node.timers) == set(timers),
        f"{story}; its timers are {sorted(node.timers)}, expected {sorted(timers)}",
        rule=RETRIES,
    )


@checks(
    "9.15",
    "an election starts exactly when a majority grants the pre-vote",
    points=2,
    source=PRE_VOTE_RULE,
)
def stands_if_it_can_win(program):
    for node, _, story in pre_vote_rounds(program):
        granted = sorted(node.attributes()["willing"])
        expect(
            granted == ["n1"],
            f"{story}, self.willing holds {', '.join(granted) or 'nobody'} before any reply, expected only n1",
            rule=OWN_PRE_VOTE,
        )
    for nodes in (3, 5, 4, 2):
        node, needed = node_in(program, 6, nodes=nodes), nodes // 2 + 1
        node.fire("election")
        for count in range(2, needed + 1):
            willing(node, f"n{count}", next_term=7)
            stood = node.observe()["current_term"] == 7
            expect(
                stood == (count == needed),
                f"{count} of {nodes} nodes granted n1's pre-vote, including n1, and it "
                f"{'started' if stood else 'did not start'} an election; it needs {needed}",
            )
        asked = node.all_sent_to("n2", RequestVote)
        expect(
            asked == [RequestVote(7, "n1", 0, 0)],
            f"n1 started an election for term 7 and sent n2 {asked}, expected one RequestVote",
            rule=Requirement("a successful pre-vote is followed by one RequestVote to every peer"),
        )


@checks(
    "9.15",
    "a failed round is retried after a random timeout within ELECTION_MS",
    points=1,
    source='section 5.2 of the paper: "election timeouts are chosen randomly from a fixed interval"',
)
def asks_again(program):
    node, waits = node_in(program, 6), set()
    for turn in range(1, 9):
        node.fire("election")
        expect(
            "election" in node.timers,
            f"n1 has no election timer after Pre-Vote round {turn}, so it would never retry",
            look_at="the election timer",
        )
        least, most = (limit / 1000 for limit in node.timers["election"])
        waits |= {least, most}
        within = ELECTION_MS[0] <= least <= most <= ELECTION_MS[1]
        expect(
            within,
            f"n1 retries after {least:g} to {most:g} ms, expected a value within {ELECTION_MS} ms",
            look_at="how you set the election timer",
        )
        asked = node.all_sent_to("n2", PreVote)
        expect(
            len(asked) == turn,
            f"n1's election timer fired {turn} times, but it sent {counted(len(asked), 'PreVote message')} to n2",
            rule=asks_everybody,
        )
        expect(
            asked[-1].next_term == 7,
            f"n1 is in term 6, and its PreVote in round {turn} has next_term={asked[-1].next_term}, "
            "expected 7",
            rule=PRE_VOTE_FIELDS,
        )
    expect(
        len(waits) > 1,
        f"n1 always retries after {least:g} ms; equal timeouts cause repeated split votes",
        look_at="how you set the election timer",
    )
    for node, _, story in pre_vote_rounds(program):
        expect(
            "election" in node.timers,
            f"{story}, n1 set no election timer, so it would never retry",
            look_at="the election timer",
        )


@checks(
    "9.15",
    "each Pre-Vote round starts a new count",
    points=2,
)
def counts_anew(program):
    node = node_in(program, 6, nodes=5)
    node.fire("election")
    willing(node, "n2", next_term=7)
    node.fire("election")
    asked = node.all_sent_to("n2", PreVote)
    expect(
        len(asked) == 2,
        f"n1 ran two Pre-Vote rounds and sent {counted(len(asked), 'PreVote message')} to n2, expected 2",
        rule=asks_everybody,
    )
    willing(node, "n3", next_term=7)
    expect(
        node.observe()["current_term"] == 6,
        "n2 granted a pre-vote in the first round and n3 in the second, so neither round had a majority "
        f"of five; n1's term is {node.observe()['current_term']}, expected it to remain 6",
        look_at="self.willing",
    )
    willing(node, "n2", next_term=7)
    expect(
        node.observe()["current_term"] == 7,
        f"three of five nodes granted n1's pre-vote; its term is {node.observe()['current_term']}, expected "
        "an election in term 7",
        rule=stands_if_it_can_win,
    )
    for nodes in (2, 4, 7, 11):
        node = node_in(program, 6, terms_of_log=(1, 1, 1, 2), nodes=nodes)
        starts_a_round(node, 6, f"n1 is one of {nodes} nodes, in term 6")
        willing(node, *node.system[1 : nodes // 2 + 1], next_term=7)
        starts_a_round(node, 7, f"n1 is one of {nodes} nodes, and a candidate in term 7")
        node.deliver("n2", AppendEntries(9, "n2"))
        starts_a_round(node, 9, f"n1 is one of {nodes} nodes, lost an election, and follows n2 in term 9")


# -- 9.16 Who is willing ---------------------------------------------------------------------------


@checks(
    "9.16",
    "a pre-vote is denied while a leader is active",
    points=3,
    look_at="what you take as evidence of a working leader",
    source=PRE_VOTE_RULE,
)
def unwilling_under_a_leader(program):
    node = node_in(program, 6)
    expect(
        asks(node, "n2", 7),
        "n1 is in term 6 and has not heard from a leader, but denied a pre-vote for term 7 to n2, whose log is "
        "up-to-date",
        rule=GRANTS_PRE_VOTE,
    )
    node = node_in(program, 6)
    node.deliver("n3", AppendEntries(6, "n3"))
    expect(not asks(node, "n2", 7), "n1 has just heard from the leader n3, but granted n2's pre-vote")
    expect(
        not asks(node, "n3", 7),
        "n1 has just heard from the leader n3, but granted n3's pre-vote for the next term",
    )
    expect(
        not asks(node, "n2", 9),
        "n1 has just heard from the leader n3, but granted n2's pre-vote for a much later term",
    )
    node.deliver("n2", RequestVote(7, "n2", 0, 0))
    expect(
        not asks(node, "n2", 8),
        "n1 has just heard from the leader of term 6 and then moved to term 7; hears_leader is still True, "
        "but n1 granted a pre-vote",
    )
    node = node_in(program, 6)
    node.deliver("n3", AppendEntries(6, "n3"))
    node.fire("silence")
    expect(
        asks(node, "n2", 7),
        f"n1 has not heard from a leader for {ELECTION_MS[0]} ms and n2's log is up-to-date, but n1 denied "
        "the pre-vote",
        look_at="what you take as evidence of a working leader",
        rule=GRANTS_PRE_VOTE,
    )


@checks(
    "9.16",
    "a leader denies pre-votes",
    points=1,
    look_at="self.role, since a leader does not receive its own heartbeats",
)
def unwilling_as_a_leader(program):
    node = node_in(program, 6)
    node.fire("election")
    willing(node, "n2", next_term=7)
    node.deliver("n2", RequestVoteReply(7, True))
    expect(
        node.observe()["role"] is Role.LEADER,
        "n2 granted n1 a pre-vote and a vote, but n1 is not the leader",
        rule=Requirement("a majority of pre-votes and then of votes elects a leader"),
    )
    for next_term in (8, 12):
        expect(
            not asks(node, "n3", next_term),
            f"n1 leads term 7, but granted n3's pre-vote for term {next_term}",
        )


@checks(
    "9.16",
    "a pre-vote is denied to a less up-to-date log",
    points=2,
    look_at="how you compare the logs",
    source=PRE_VOTE_RULE,
)
def unwilling_for_shorter_logs(program):
    for log, wanted in (((3, 3), True), ((3, 4), True), ((4, 1), True), ((3, 2), False), ((2, 9), False), ((0, 0), False)):
        node = node_in(program, 5, terms_of_log=(1, 1, 3))
        got = asks(node, "n2", 6, log)
        expect(
            got == wanted,
            f"n1's last entry has index 3 and term 3, and n2's has index {log[1]} and term {log[0]}; n1 "
            f"{'granted' if got else 'denied'} the pre-vote, expected the opposite",
            look_at="how you compare the logs",
            rule=GRANTS_PRE_VOTE if wanted else None,
        )


@checks(
    "9.16",
    "a pre-vote is granted only for a future term",
    points=1,
    look_at="request.next_term and self.current_term",
)
def unwilling_for_old_terms(program):
    for next_term, wanted in ((6, False), (5, False), (1, False), (7, True), (9, True)):
        node = node_in(program, 6)
        got = asks(node, "n2", next_term)
        expect(
            got == wanted,
            f"n1 is in term 6 and {'granted' if got else 'denied'} a pre-vote for term {next_term}, "
            "expected the opposite",
            look_at="request.next_term and self.current_term",
            rule=GRANTS_PRE_VOTE if wanted else None,
        )
    got = asks(node_in(program, 6), "n2", 12, (11, 4))
    expect(
        got,
        "n1 is in term 6, and denied a pre-vote for term 12 to n2, whose last entry has term 11",
        rule=GRANTS_PRE_VOTE,
    )


@checks(
    "9.16",
    "answering a pre-vote changes no state or timer",
    points=2,
)
def binds_nobody(program):
    for voted_for in (None, "n1", "n2", "n3"):
        node = node_in(program, 6, voted_for=voted_for)
        before = node.observe()
        for candidate, next_term in (("n2", 7), ("n3", 7), ("n2", 7), ("n3", 8), ("n2", 7)):
            expect(
                asks(node, candidate, next_term),
                f"n1 has voted_for={voted_for} in term 6, and denied {candidate}'s pre-vote for term {next_term}",
                look_at="self.voted_for" if voted_for else "any state that you keep about earlier pre-votes",
                rule=Requirement("earlier votes and pre-votes do not affect the answer to a pre-vote"),
            )
            story = f"n1 is in term 6, and granted {candidate}'s pre-vote for term {next_term}"
            expect_state(node, before, story)
            expect_no_effects(node, story)
    for next_term in (6, 5, 1, 7, 9):
        node = node_in(program, 6)
        asks(node, "n2", next_term)
        term = node.sent_to("n2", PreVoteReply).term
        expect(term == 6, f"n1 replied to a pre-vote for term {next_term} with term {term}, expected its own term, 6")


@checks(
    "9.16",
    "candidates and nodes in their own Pre-Vote round also grant pre-votes",
    points=1,
    look_at="any condition on self.role or self.willing",
)
def willing_as_a_candidate(program):
    node = node_in(program, 6)
    node.fire("election")
    expect(
        asks(node, "n3", 7),
        "n1 denied n3's pre-vote during its own Pre-Vote round; two such nodes would block each other "
        "forever",
    )
    willing(node, "n2", next_term=7)
    role = node.observe()["role"]
    expect(
        role is Role.CANDIDATE,
        f"n2 granted n1's pre-vote, and n1's role is {role}, expected Role.CANDIDATE",
        rule=stands_if_it_can_win,
    )
    expect(asks(node, "n3", 8), "n1 is a candidate in term 7, and denied n3's pre-vote for term 8")
    node = node_in(program, 6, voted_for="n3", terms_of_log=(1, 2, 2))
    for state, happens, term, is_led in (
        ("has just started", lambda: None, 6, False),
        ("has just heard from its leader", lambda: node.deliver("n3", AppendEntries(6, "n3")), 6, True),
        ("no longer hears from its leader", lambda: node.fire("silence"), 6, False),
        ("runs a Pre-Vote round", lambda: node.fire("election"), 6, False),
        ("is a candidate", lambda: willing(node, "n3", next_term=7), 7, False),
        ("is the leader", lambda: node.deliver("n3", RequestVoteReply(7, True)), 7, True),
        ("has just stepped down", lambda: node.deliver("n3", RequestVoteReply(8, False)), 8, False),
        ("has just heard from a new leader", lambda: node.deliver("n3", AppendEntries(8, "n3")), 8, True),
    ):
        happens()
        before = node.observe()
        for next_term, log in product((term + 3, term, term + 1), ((3, 1), (1, 9), (2, 3), (2, 2))):
            got, wanted = asks(node, "n2", next_term, log), not is_led and next_term > term and log >= (2, 3)
            story = (
                f"n1 {state} in term {term}, with log terms (1, 2, 2), and n2 requested a pre-vote for term "
                f"{next_term} with last_log_term={log[0]} and last_log_index={log[1]}"
            )
            expect(
                bool(got) == wanted,
                f"{story}; is_willing returned {got}, expected {wanted}",
                rule=Requirement("is_willing returns the answer that its docstring specifies", source=PRE_VOTE_RULE),
            )
            expect_no_effects(node, story, rule=binds_nobody)
        expect_state(node, before, f"n1 {state} in term {term}, and answered requests for pre-votes", rule=binds_nobody)


# -- Part V: the peace -----------------------------------------------------------------------------


def asked_properly(run):
    """The judge of a whole run: who stands in a term has been told before that a majority is willing."""
    said = {}
    for at, event in enumerate(run.trace):
        message = event.data
        if event.kind == "deliver" and isinstance(message, PreVoteReply) and message.vote_granted:
            said.setdefault((event.node, message.next_term), {event.node}).add(event.peer)
        if event.kind == "send" and isinstance(message, RequestVote):
            have = said.get((event.node, message.term), {event.node})
            if 2 * len(have) <= len(run.system.node_ids):
                what = (
                    f"{event.node} started an election for term {message.term} with pre-votes from only "
                    f"{', '.join(sorted(have))}"
                )
                return Violation("every election follows a successful pre-vote", what, at)
    return None


def keeps_the_peace(run):
    return elected_properly(run) or asked_properly(run)


PEACE = {"derive": [leaders_and_votes], "judge": keeps_the_peace}
PRE_VOTE_INVARIANTS = ELECTION_INVARIANTS | {
    "every election follows a successful pre-vote": Requirement(
        "every election follows a successful pre-vote", source=PRE_VOTE_RULE
    ),
}


def term_of(run, id):
    return run.observe(id).get("current_term", 0)


def expect_peace(run, story, for_ms, *, since=None):
    """Nobody stands for election, and the leader stays, for so long; the term is that of `since`, if given."""
    leader = leader_in(run)
    term = since or term_of(run, leader)
    run.run(run.now_ms + for_ms)
    if run.violation is None:
        highest = max(term_of(run, id) for id in run.system.node_ids if run.is_up(id))
        expect(
            highest == term and leader_in(run) == leader,
            f"{leader} led term {term}, and {story}; the highest term is now {highest} and the leader is "
            f"{leader_in(run)}, expected no new election",
            rule=Requirement("no election starts while a majority hears from the leader", source=PRE_VOTE_RULE),
        )


def play_all(program, nodes, play, *, runs, link=CALM, needs=()):
    scenarios(program, System.of(nodes, ROLE), play, runs=runs, link=link, needs=needs, **PEACE)


def a_follower(run):
    return next(id for id in reversed(run.system.node_ids) if id != leader_in(run))


@checks(
    "9.V",
    "Election Safety holds, and every election follows a successful pre-vote",
    points=3,
    source='Figure 3, Election Safety: "at most one leader can be elected in a given term"; section 9.6',
    not_shown="that a leader is ever elected",
    invariants=PRE_VOTE_INVARIANTS,
)
def safe_with_prevote(program):
    for nodes, steps, count in ((3, 60, 80), (5, 90, 40)):
        limits = Walk(steps_max=steps, restarts=2, cuts=2, duplicates=True, timers=14)
        walks(program, System.of(nodes, ROLE), count=count, limits=limits, **PEACE)


@checks(
    "9.V",
    "both invariants hold while leaders crash or are partitioned",
    points=1,
    source='Figure 3, Election Safety: "at most one leader can be elected in a given term"; section 9.6',
    invariants=PRE_VOTE_INVARIANTS,
)
def safe_with_faults(program):
    def play(run):
        for at_ms in range(400, 3_600, 400):
            run.run(at_ms)
            hurt_the_leader(run, at_ms // 400)
        run.run(4_000)

    needs = ("partition", "cut link", "crash", "restart", "late", "loss", "duplication")
    play_all(program, 5, play, runs=6, link=HOSTILE, needs=needs)


@checks(
    "9.V",
    "a follower rejoins without disrupting the leader (DisruptiveFollower)",
    points=3,
    invariants=PRE_VOTE_INVARIANTS,
)
def disruptive_follower(program):
    def play(run):
        run.is_directed = True
        expect_settled(run, run.system.node_ids, "the nodes started")
        for _ in range(3):
            away, term = a_follower(run), term_of(run, "n1")
            run.isolate(away)
            expect_peace(run, f"{away} was partitioned", 8 * TIMEOUT_MS)
            run.heal()
            expect_peace(run, f"{away} rejoined", 4 * TIMEOUT_MS, since=term)
        expect_settled(run, run.system.node_ids, "a follower was partitioned three times")

    for nodes in (3, 5):
        play_all(program, nodes, play, runs=4, needs=("partition",))


@checks(
    "9.V",
    "a follower that can send but not receive causes no disruption",
    points=2,
    invariants=PRE_VOTE_INVARIANTS,
)
def deaf_follower(program):
    def play(run):
        expect_settled(run, run.system.node_ids, "the nodes started")
        deaf, term = a_follower(run), term_of(run, "n1")
        for other in run.system.node_ids:
            if other != deaf:
                run.cut(other, deaf)
        expect_peace(run, f"{deaf} stopped receiving messages", 15 * TIMEOUT_MS)
        run.heal()
        expect_peace(run, f"{deaf} could receive messages again", 4 * TIMEOUT_MS, since=term)

    for nodes in (3, 5):
        play_all(program, nodes, play, runs=4, needs=("cut link",))


@checks(
    "9.V",
    "a follower that reaches every node but the leader causes no disruption",
    points=2,
    invariants=PRE_VOTE_INVARIANTS,
)
def cut_from_the_leader(program):
    def play(run):
        run.is_directed = True
        expect_settled(run, run.system.node_ids, "the nodes started")
        leader, far = leader_in(run), a_follower(run)
        run.cut(leader, far)
        expect_peace(run, f"its link to {far} failed", 10 * TIMEOUT_MS)
        run.cut(far, leader)
        expect_peace(run, f"its link to {far} failed in both directions", 10 * TIMEOUT_MS)

    for nodes in (3, 5):
        play_all(program, nodes, play, runs=4, needs=("cut link",))


@checks(
    "9.V",
    "a failed leader is always replaced",
    points=2,
    invariants=PRE_VOTE_INVARIANTS,
)
def replaces_the_leader(program):
    def play(run):
        nodes = run.system.node_ids
        expect_settled(run, nodes, "the nodes started")
        for how in ("crashed", "was partitioned", "was partitioned with one follower", "could not send"):
            old = leader_in(run)
            rest = [id for id in nodes if id != old]
            if how == "crashed":
                run.crash(old)
            elif how == "could not send":
                for other in rest:
                    run.cut(old, other)
            else:
                friends = rest[:1] if "follower" in how and len(nodes) > 3 else []
                rest = [id for id in rest if id not in friends]
                run.partition((old, *friends), rest)
            mark = len(run.trace)
            run.run(run.now_ms + 20 * TIMEOUT_MS)
            speak = {row[2] for row in run.trace.rows[mark:] if row[1] == "send" and isinstance(row[4], AppendEntries)}
            expect(
                speak & set(rest),
                f"the leader {old} {how}; 20 election timeouts later, no other node is the leader",
            )
            run.heal()
            run.restart(old)
            expect_settled(run, nodes, f"the leader {old} {how}, and then recovered")

    for nodes in (3, 5):
        play_all(program, nodes, play, runs=3, needs=("partition", "crash"))


@checks(
    "9.V",
    "a leader is elected within 20 election timeouts after faults end",
    points=2,
    invariants=PRE_VOTE_INVARIANTS,
)
def leader_after_faults_with_prevote(program):
    def play(run):
        for at_ms in range(400, 2_000, 400):
            run.run(at_ms)
            hurt_the_leader(run, at_ms // 400)
        run.run(2_000)
        calm_down(run)
        expect_settled(run, run.system.node_ids, "the network healed and all nodes were running")

    needs = ("partition", "cut link", "crash", "restart", "late", "loss", "duplication")
    play_all(program, 5, play, runs=5, link=HOSTILE, needs=needs)
