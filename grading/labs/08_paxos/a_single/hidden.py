"""Hidden checks for lab 08a: the same requirements as the public checks, on more inputs.

Ids, values, ballots and faults are derived from the trial's seed, so results cannot be hard-coded.
"""

from __future__ import annotations

from operator import itemgetter

from checks import (
    INVARIANTS,
    SAFETY,
    ballot_of,
    ballots_to,
    chosen_values,
    desks,
    expect_all_decide,
    office,
    proposals,
    proposer_of,
)
from given import BACKOFF_MS, DOUBLINGS_MAX, NO_BALLOT, Accept, Accepted, Nack, Prepare, Promise, majority

from labkit import (
    Bounds,
    Link,
    Walk,
    checks,
    expect,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Stream, trial


def some_ballot(draw, most=12):
    return draw.randint(1, most), draw.choice(("p1", "p2", "p3", "p10"))


def play_acceptor(draw, kinds, steps=150):
    """Requests of these kinds, and for each the answer that the rules demand."""
    promised, accepted = NO_BALLOT, (NO_BALLOT, None)
    for step in range(steps):
        ballot, state = some_ballot(draw, 3 + step // 6), f"a2 should have promised {promised} and accepted {accepted}"
        request = Prepare(ballot) if draw.choice(kinds) == "prepare" else Accept(ballot, f"by {ballot}")
        if ballot < promised:
            wanted = Nack(ballot, promised)
        elif isinstance(request, Prepare):
            promised, wanted = ballot, Promise(ballot, *accepted)
        else:
            promised, accepted, wanted = ballot, (ballot, request.value), Accepted(ballot, request.value)
        yield request, wanted, state


def expect_rules(program, kinds):
    draw = seeded_random()
    for _ in range(3):
        node = node_harness(program, "Acceptor", "a2", peers=("a1", "a3"), clients=("p1", "p2", "p3", "p10"))
        for request, wanted, said in play_acceptor(draw, kinds):
            before, source = len(node.sent), request.ballot[1]
            node.deliver(source, request)
            sent = node.sent[before:]
            expect(
                sent == [(source, wanted)], f"{said}; it replied to {request} with {sent}, expected {wanted}"
            )
            if draw.random() < 0.15:
                node.restart()


@checks("8.1", "the acceptor handles random Prepares, duplicates and crashes", points=2)
def promises_by_the_rule(program):
    expect_rules(program, ("prepare",))


@checks("8.2", "the acceptor handles random requests of both phases, duplicates and crashes", points=3)
def accepts_by_the_rule(program):
    expect_rules(program, ("prepare", "accept", "accept"))


@checks("8.3", "with random promises, each ballot has one proposal with the correct value", points=3)
def proposes_by_the_rule(program):
    draw = seeded_random()
    for count in (1, 2, 3, 4, 5, 7):
        for turn in range(12):
            if turn % 3 == 0:
                node, last = proposer_of(program, count, value="mine"), {}
                for _ in range(12):  # a promise can report only lower ballots
                    node.fire("retry")
            node.fire("retry")
            heard, told = {}, {}
            for _ in range(3 * count):
                acceptor, old = draw.choice(desks(count)), draw.random() < 0.25
                one, other = some_ballot(draw), some_ballot(draw)
                accepted = draw.choice(((NO_BALLOT, None), (one, f"by {one}"), (other, f"by {other}")))
                if not old:  # a copy says the same, and what was accepted is given up for a higher ballot only
                    accepted = told.setdefault(acceptor, max(accepted, last.get(acceptor, accepted), key=itemgetter(0)))
                ballot = (ballot_of(node)[0] - 1, "p1") if old else ballot_of(node)
                node.deliver(acceptor, Promise(ballot, *accepted))
                if not old and len(heard) < majority(count):
                    heard[acceptor] = accepted
                expect_value(node, count, heard)
            last |= told


def expect_value(node, count, heard):
    """Nothing before a majority; then the value of the highest ballot among the first promises."""
    got = {acceptor: [m.value for m in sent] for acceptor, sent in proposals(node, count).items()}
    if len(heard) < majority(count):
        expect(
            not got,
            f"p1 proposed {got} after only {len(heard)} of {count} acceptors had promised {ballot_of(node)}",
        )
        return
    wanted = max(heard.values())[1] if max(heard.values(), key=lambda told: told[0])[1] else "mine"
    expect(
        got == {acceptor: [wanted] for acceptor in desks(count)},
        f"the first majority of promises reported {heard}; p1 proposed {got}, expected {wanted!r} "
        "once to every acceptor",
    )


@checks("8.4", "with random Accepted messages, the proposer decides when one ballot has a majority", points=3)
def learns_by_the_rule(program):
    draw = seeded_random()
    for count in (1, 3, 4, 5, 7):
        for _ in range(6):
            node, who = proposer_of(program, count, value="mine"), {}
            ballots = [ballot_of(node)]
            for _ in range(4):
                node.fire("retry")
                ballots.append(ballot_of(node))
            chosen = None
            while chosen is None:
                ballot, acceptor = draw.choice(ballots), draw.choice(desks(count))
                expect(
                    node.outcome(node.operation) is None,
                    f"p1 decided without a majority of {count} in any ballot; the acceptances were {who}",
                )
                node.deliver(acceptor, Accepted(ballot, "theirs"))
                who.setdefault(ballot, set()).add(acceptor)
                chosen = "theirs" if len(who[ballot]) == majority(count) else None
            got = node.outcome(node.operation)
            expect(
                got == ("ok", chosen),
                f"one ballot has a majority of {count} in {who}; p1's operation is "
                f"{got or 'pending'}, expected {('ok', chosen)}",
            )


@checks("8.5", "the proposer handles random Nacks for current and old ballots", points=3)
def refused_by_the_rule(program):
    draw = seeded_random()
    for _ in range(8):
        node, highest, turns = proposer_of(program, 5), 0, 0
        for _ in range(DOUBLINGS_MAX + 2):
            old, first = (ballot_of(node)[0] - 1, "p1"), True
            for _ in range(draw.randint(1, 6)):
                number = draw.randint(1, 40)
                present = draw.random() < 0.7
                node.deliver(draw.choice(desks(5)), Nack(ballot_of(node) if present else old, (number, "p2")))
                highest = max(highest, number)
                timers = [effect for effect in node.effects if effect[0] == "set_timer"]
                expect(
                    bool(timers) == (present and first),
                    f"after {'the first' if first else 'a later'} Nack for "
                    f"{'the current' if present else 'an old'} ballot, p1 set {timers or 'no timer'}; "
                    "only the first Nack for the current ballot must set one",
                )
                if present and first:
                    first, turns = False, turns + 1
                    most = BACKOFF_MS * 2 ** min(turns, DOUBLINGS_MAX)
                    least_us, most_us = node.timers["retry"]
                    expect(
                        BACKOFF_MS * 1000 <= least_us <= most_us <= most * 1000,
                        f"after rejection number {turns}, p1's wait has the bounds {node.timers['retry']} "
                        f"µs, expected {BACKOFF_MS} to {most} ms",
                    )
            node.fire("retry")
            expect(
                ballot_of(node)[0] > highest,
                f"p1 had seen ballot number {highest} and started {ballot_of(node)}, expected a higher one",
            )


# -- the part --------------------------------------------------------------------------------------


@checks(
    "8.S",
    "agreement holds with one, two, four and five acceptors, in random schedules with crashes",
    points=2,
    invariants=INVARIANTS,
)
def many_sizes(program):
    rough = Walk(steps_max=120, timers=10, restarts=3, cuts=3, duplicates=True)
    for acceptors in (1, 2, 4, 5):
        walks(program, office(acceptors, "x y", "y", "z"), count=80, limits=rough, **SAFETY)
        walks(program, office(acceptors, "x", "y"), count=40, limits=Walk(steps_max=120, timers=10, demotions=8), **SAFETY)
    whole = Bounds(restarts=1, cuts=True, states_max=trial().count(100_000), within=ballots_to(1))
    model_check(program, office(2, "x", "y"), whole, "two acceptors", derive=[chosen_values])


@checks(
    "8.S",
    "proposers agree and decide when all acceptors repeatedly crash at once",
    points=2,
    invariants=INVARIANTS,
)
def power_cuts(program):
    system = office(3, "x", "y", "z")

    def play(run):
        chance = Stream(run.seed, "power")
        for number in range(8):
            at_ms = 8 + 60 * number + chance.below(30)
            for acceptor in system.node_ids:
                run.at(at_ms, run.crash_within, acceptor, chance.below(3)).at(at_ms + 12, run.crash, acceptor)
                run.at(at_ms + 20, run.restart, acceptor)
        run.run(600)
        expect_all_decide(run, "the faults ended and all acceptors were running")

    needs = ("crash", "crash within a handler", "restart")
    link = Link(delay_ms=(1, 15), duplication=0.1, tail=0.1, tail_ms=200)
    scenarios(program, system, play, runs=30, link=link, needs=needs, **SAFETY)


@checks("8.S", "proposers decide even if a minority of acceptors fails permanently", points=2, invariants=INVARIANTS)
def any_minority(program):
    def play(run):
        chance, ids = Stream(run.seed, "minority"), list(run.system.node_ids)
        for _ in range((len(ids) - 1) // 2):
            gone = ids.pop(chance.below(len(ids)))
            run.at(chance.below(60), chance.choice((run.crash, run.pause)), gone)
        run.run(8_000)
        open_ones = [op for op in run.history if op.outcome != "ok"]
        expect(
            not open_ones,
            "a majority was up, but this operation did not complete: "
            f"{open_ones[0] if open_ones else 'none'}",
        )

    for acceptors in (3, 4, 7):
        scenarios(program, office(acceptors, "x", "y", "z"), play, runs=10, link=Link(delay_ms=(1, 20), duplication=0.1), **SAFETY)
