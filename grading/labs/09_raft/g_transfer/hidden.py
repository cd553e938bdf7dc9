"""Lab 09, part `transfer`, hidden checks: any log, any wishes, other sizes and other faults."""

from __future__ import annotations

from checks import CALM, leader_in
from checks_b_log import INVARIANTS, LOSSY, agree, cut_off, expect_leader, follower_with, submit, tell
from checks_c_persistence import mend
from checks_g_transfer import (
    QUICK_MS,
    ROLE,
    SAFE,
    another,
    ask,
    close_offices,
    expect_end,
    expect_more,
    expect_told,
    expect_transfer,
    expect_unmoved,
    hands_over,
    leader,
    play_all,
    shop,
    timed,
    told,
)
from given import Role, TimeoutNow

from labkit import Walk, checks, expect, seeded_random, swarm, walks
from labkit.testing import LINKS, NODES, Stream


def terms_up_to(draw, term, length):
    return tuple(sorted(draw.randint(1, term) for _ in range(length)))


@checks(
    "9.20",
    "start_transfer follows its docstring for random requests in random order",
    points=2,
    source="section 3.10",
)
def any_wishes(program):
    draw = seeded_random()
    for _ in range(12):
        nodes = draw.choice((2, 3, 5))
        node, now = leader(program, 1, 1, nodes=nodes), None
        known = [f"n{n}" for n in range(2, nodes + 1)]
        for _ in range(8):
            wish = draw.choice((*known, *known, "n1", "n99", "timer"))
            story = (
                f"n1 leads {nodes} nodes with transfer_to={now}, and the next event is "
                f"{'its timer' if wish == 'timer' else 'a request for ' + wish}"
            )
            if wish == "timer" and now is not None:
                node.fire("transfer")
                now = None
            elif wish != "timer":
                new = wish in known and wish != now
                ask(node, wish)
                expect(
                    timed(node) == new or wish == "n1",  # after an abort, the timer has no effect
                    f"{story}; the timer was {'set' if timed(node) else 'not set'}, expected the opposite",
                )
                now = wish if new else None if wish == "n1" else now
            expect_transfer(node, now, story)


@checks("9.21", "hand_over follows its docstring for random logs and replies", points=2, source="section 3.10")
def any_answers_in_a_transfer(program):
    draw = seeded_random()
    for _ in range(15):
        nodes, length = draw.choice((2, 3, 5)), draw.randint(0, 5)
        node = leader(program, *terms_up_to(draw, 4, length), nodes=nodes)
        submit(node, *[f"sale {n}" for n in range(draw.randint(0 if length else 1, 4))])
        last = len(node.observe()["log"])
        peers = node.system[1:nodes]
        target, match, count = draw.choice(peers), dict.fromkeys(peers, 0), 0
        for turn in range(10):
            if turn == 3:
                ask(node, target)
                count += match[target] == last
            peer = draw.choice((target, *peers))
            match[peer] = max(match[peer], draw.randint(0, last))
            agree(node, **{peer: match[peer]})
            count += turn >= 3 and peer == target and match[target] == last
            expect_told(
                node,
                target,
                count,
                f"n1 has {last} entries and is transferring to {target if turn >= 3 else 'nobody'}, and the "
                f"match indexes are {match}",
            )
        expect(
            all(got == TimeoutNow(5, "n1") for got in told(node, target)),
            f"n1 leads term 5 and sent {told(node, target)}, expected TimeoutNow with term 5 and leader_id "
            "n1",
        )


@checks(
    "9.22",
    "a TimeoutNow starts an election unless its term is older, for random terms",
    points=1,
    source="section 3.10",
)
def any_term(program):
    draw = seeded_random()
    for _ in range(20):
        mine, length = draw.randint(2, 20), draw.randint(0, 4)
        node = follower_with(program, *terms_up_to(draw, mine, length), term=mine, nodes=draw.choice((2, 3, 5)), role=ROLE)
        theirs = max(1, mine + draw.choice((-3, -1, 0, 0, 1, 4)))
        if theirs < mine:
            expect_unmoved(node, f"n1 is in term {mine}", "n2", TimeoutNow(theirs, "n2"))
            continue
        tell(node, "n2", TimeoutNow(theirs, "n2"))
        seen = node.observe()
        got = seen["role"], seen["current_term"]
        expect(
            got == (Role.CANDIDATE, theirs + 1),
            f"n1 was in term {mine} and received TimeoutNow for term {theirs}; its role and term are {got}, "
            f"expected a candidate in term {theirs + 1}",
        )


@checks("9.T", "successive transfers with four and seven nodes", points=2, source="section 3.10", invariants=INVARIANTS)
def round_they_go(program):
    def play(run):
        close_offices(run)
        expect_leader(run, f"{len(run.system.node_ids)} nodes started")
        expect_more(run, 2, "all nodes started")
        for target in run.system.node_ids[:3]:
            hands_over(run, target, f"{leader_in(run)} was the leader", QUICK_MS)
            expect_more(run, 2, f"leadership was transferred to {target}")
        expect_end(run, "leadership was transferred three times in a row")

    for nodes in (4, 7):
        play_all(program, shop(nodes, 600, 600, gap_ms=10), play, runs=2, link=CALM)


@checks(
    "9.T",
    "transfers to lagging targets, with message loss and delays",
    points=2,
    source="section 3.10",
    invariants=INVARIANTS,
)
def away_on_bad_links(program):
    def play(run):
        run.is_directed = True
        close_offices(run)
        expect_leader(run, "five nodes started")
        gone = []
        for _ in range(3):
            away = another(run, *gone)
            gone.append(away)
            cut_off(run, away)
            expect_more(run, 5, f"{away} was partitioned")
            run.heal()
            close_offices(run)
            hands_over(run, away, f"{away} missed some commands and rejoined")
        expect_end(run, "three transfers completed")

    play_all(program, shop(5, 600, 600, gap_ms=10), play, runs=4, link=LOSSY, needs=("loss", "partition"))


@checks("9.T", "transfers under random faults", points=3, source="Figure 3", invariants=INVARIANTS)
def whatever_happens_meanwhile(program):
    def play(run):
        swarm(run, 2_500, kinds=LINKS + NODES, target=leader_in)
        run.run(2_500)
        chance = Stream(run.seed, "end")
        for id in run.system.node_ids:
            run.resume(id)
        mend(run)
        run.run(run.now_ms + chance.between(10, 300))
        close_offices(run)
        expect_end(run, "all faults ended")

    many = {f"o{n}": [f"n{1 + (n * m) % 5}" for m in range(1, 40)] for n in (1, 2)}
    play_all(program, shop(5, 600, 600, offices=many, gap_ms=40), play, runs=10)


@checks("9.T", "random schedules with two and five nodes", points=2, source="Figure 3", invariants=INVARIANTS)
def other_sizes_hand_over(program):
    for nodes, count in ((2, 40), (5, 25)):
        wanted = {"o1": ["n1", "n2"], "o2": ["n2", "n1"]}
        limits = Walk(steps_max=140, restarts=1, duplicates=True, timers=12)
        walks(program, shop(nodes, 2, 2, offices=wanted), count=count, limits=limits, **SAFE)
