"""Lab 09, part `prevote`, hidden checks: any node asked anything, other sizes, other faults."""

from __future__ import annotations

from checks import CALM, HOSTILE, calm_down, expect_settled, leader_in
from checks_e_prevote import (
    PEACE,
    PRE_VOTE_INVARIANTS,
    ROLE,
    a_follower,
    asks,
    expect_peace,
    node_in,
    play_all,
    term_of,
    willing,
)
from given import AppendEntries, PreVote, RequestVoteReply, Role

from labkit import System, Walk, checks, expect, seeded_random, walks
from labkit.testing import Stream


def terms_of(draw, term):
    return tuple(sorted(draw.randint(1, term) for _ in range(draw.randint(0, 5)))) if term else ()


@checks(
    "9.15",
    "a Pre-Vote round runs as specified, for random terms, logs and cluster sizes",
    points=2,
    source="section 9.6",
)
def any_asker(program):
    draw = seeded_random()
    for _ in range(40):
        term, nodes = draw.randint(0, 40), draw.randint(2, 9)
        terms = terms_of(draw, term)
        node = node_in(program, term, voted_for=draw.choice((None, "n1", "n2")), terms_of_log=terms, nodes=nodes)
        for turn in range(1, draw.randint(2, 4)):
            node.sent.clear()
            node.fire("election")
            wanted = PreVote(term + 1, "n1", len(terms), terms[-1] if terms else 0)
            got = sorted(node.sent, key=str)
            expect(
                got == [(f"n{n}", wanted) for n in range(2, nodes + 1)],
                f"in a cluster of {nodes}, n1 ran Pre-Vote round {turn} in term {term} and sent {got}, "
                f"expected {wanted} to every peer",
            )
        voters = draw.sample(range(2, nodes + 1), (nodes + 1) // 2 - 1)
        willing(node, *[f"n{n}" for n in voters], next_term=term + 1)
        more = draw.choice([n for n in range(2, nodes + 1) if n not in voters])
        if 2 * (len(voters) + 1) <= nodes:
            got = node.observe()["current_term"]
            expect(
                got == term,
                f"only {len(voters) + 1} of {nodes} nodes granted the pre-vote, but n1 moved from term "
                f"{term} to {got}",
            )
        willing(node, f"n{more}", next_term=term + 1)
        got = node.observe()["current_term"]
        expect(
            got == term + 1,
            f"a majority of {nodes} nodes granted the pre-vote; n1 is in term {got}, expected {term + 1}",
        )


@checks("9.16", "is_willing follows its docstring for random node states and requests", points=3, source="section 9.6")
def any_answer(program):
    draw = seeded_random()
    for _ in range(80):
        term = draw.randint(1, 9)
        terms = terms_of(draw, term)
        node = node_in(program, term, voted_for=draw.choice((None, "n1", "n2", "n3")), terms_of_log=terms)
        state = draw.choice(("new", "hears", "hears", "heard", "leads", "lost"))
        term = _bring(node, state, term)
        next_term, last = term + draw.choice((-1, 0, 1, 1, 1, 2)), draw.randint(0, term)
        length = draw.randint(1, 6) if last else 0
        up_to_date = (last, length) >= ((terms[-1], len(terms)) if terms else (0, 0))
        wanted = state not in ("hears", "leads") and next_term > term and up_to_date
        got = asks(node, "n2", next_term, (last, length))
        expect(
            got == wanted,
            f"n1 is in term {term}, in the state {state!r}, with log terms {terms}; for "
            f"next_term={next_term} and (last term, last index) = {(last, length)}, it returned {got}, "
            f"expected {wanted}",
        )


def _bring(node, state, term):
    """Bring the node into a state; its term then."""
    if state in ("hears", "heard"):
        node.deliver("n3", AppendEntries(term, "n3"))
        if state == "heard":
            node.fire("silence")
    if state in ("leads", "lost"):
        node.fire("election")
        willing(node, "n3", next_term=term + 1)
        node.deliver("n3", RequestVoteReply(term + 1, state == "leads"))
        role = node.observe()["role"]
        expect(
            (role is Role.LEADER) == (state == "leads"),
            f"n3 replied to n1's RequestVote, and n1 is unexpectedly a {role.value}",
        )
        return term + 1
    return term


@checks(
    "9.V",
    "random schedules with two, four and seven nodes",
    points=2,
    source="Figure 3; section 9.6",
    invariants=PRE_VOTE_INVARIANTS,
)
def prevote_in_other_sizes(program):
    for nodes, count in ((2, 80), (4, 80), (7, 30)):
        limits = Walk(steps_max=20 + 10 * nodes, restarts=3, cuts=3, duplicates=True, timers=16)
        walks(program, System.of(nodes, ROLE), count=count, limits=limits, **PEACE)


@checks("9.V", "flapping links cause no election", points=2, source="section 9.6", invariants=PRE_VOTE_INVARIANTS)
def flapping_cables(program):
    def play(run):
        run.is_directed = True
        expect_settled(run, run.system.node_ids, "seven nodes started")
        term, chance = term_of(run, "n1"), Stream(run.seed, "cables")
        for _ in range(8):
            far = [id for id in run.system.node_ids if id != leader_in(run)]
            for id in chance.some(far)[:2]:
                run.isolate(id) if chance.chance(0.5) else run.cut(leader_in(run), id)
            expect_peace(run, "one or two followers were partitioned", chance.between(100, 2_000), since=term)
            run.heal()
            expect_peace(run, "the links recovered", chance.between(0, 400), since=term)
        expect_settled(run, run.system.node_ids, "all faults ended")

    play_all(program, 7, play, runs=4, link=CALM, needs=("cut",))


@checks(
    "9.V",
    "a node that restarts several terms behind follows the leader",
    points=1,
    source="section 9.6",
    invariants=PRE_VOTE_INVARIANTS,
)
def comes_back_behind(program):
    def play(run):
        run.is_directed = True
        expect_settled(run, run.system.node_ids, "five nodes started")
        away = a_follower(run)
        run.crash(away)
        for _ in range(2):
            run.crash(leader_in(run))
            run.run(run.now_ms + 3_000)
            for id in run.system.node_ids:
                if id != away:
                    run.restart(id)
            expect_settled(
                run,
                [id for id in run.system.node_ids if id != away],
                f"{away} was down while a leader was replaced",
            )
        run.restart(away)
        expect_settled(run, run.system.node_ids, f"{away} restarted")

    play_all(program, 5, play, runs=4, needs=("crash", "restart"))


@checks(
    "9.V",
    "the cluster stabilizes after a period of loss and delay",
    points=1,
    source="section 5.2; section 9.6",
    invariants=PRE_VOTE_INVARIANTS,
)
def hostile_links(program):
    def play(run):
        run.run(4_000)
        calm_down(run)
        expect_settled(run, run.system.node_ids, "the network became reliable")
        expect_peace(run, "the network stayed reliable", 4_000)

    play_all(program, 7, play, runs=5, link=HOSTILE, needs=("late", "loss"))
