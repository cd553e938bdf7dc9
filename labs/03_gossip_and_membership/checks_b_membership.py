"""Lab 03b, public checks. The grader runs them with other seeds, and adds hidden checks."""

from __future__ import annotations

import math
import statistics
from contextlib import suppress
from itertools import pairwise, permutations, product
from random import Random

from given import (
    HELPERS,
    PHI_MAX,
    SIGMA_MIN_MS,
    SUSPECT_MS,
    TIMEOUT_MS,
    TRY_DEAD_EVERY,
    WINDOW,
    Heartbeat,
    PatientHeartbeats,
    Ping,
    PingReply,
    PingRequest,
    Status,
    Update,
    by_number,
    chance_of_later,
    messages_between_nodes,
)

from labkit import (
    Link,
    Requirement,
    System,
    calm,
    checks,
    expect,
    expect_equal,
    node_harness,
    scenarios,
    swarm,
)
from labkit.testing import LINKS, NODES, Stream, Unwritten, counted

SWIM = "Das, Gupta & Motivala 2002"
PHI = "Hayashibara et al. 2004"
ALIVE, SUSPECT, DEAD = Status.ALIVE, Status.SUSPECT, Status.DEAD


# -- 3.6 Heartbeats ----------------------------------------------------------------------------------


def watching(program, role="Heartbeats"):
    return node_harness(program, role, "n1", peers=("n2", "n3", "n4"))


def suspects(node):
    """Whom the node suspects, when it looks."""
    node.fire("beat")
    found = node.observe()["suspected"]
    expect(
        isinstance(found, frozenset),
        "self.suspected is not a set",
        rule=Requirement("self.suspected is a set"),
    )
    return set(found)


@checks("3.6", "a peer is suspected exactly when it has been silent for more than self.limit_ms", points=2)
def silence_is_suspected(program):
    node = watching(program)
    expect(
        suspects(node) == set(),
        "n1 suspects a peer immediately after starting, before any timeout has expired",
    )
    node.pass_ms(200)
    node.deliver("n2", Heartbeat())
    node.pass_ms(TIMEOUT_MS - 200)
    got = suspects(node)
    expect(
        not got,
        f"n3 and n4 have been silent for exactly the timeout, {TIMEOUT_MS} ms, and n2 for {TIMEOUT_MS - 200} ms; n1 "
        f"suspects {sorted(got)}, expected nobody",
        look_at="how you compute a peer's silence" if "n2" in got else "the comparison with self.limit_ms",
    )
    node.pass_ms(1)
    got = suspects(node)
    expect(
        got == {"n3", "n4"},
        f"n3 and n4 have been silent for {TIMEOUT_MS + 1} ms, n2 for 151, and self.limit_ms is {TIMEOUT_MS}; "
        f"n1 suspects {sorted(got) or 'nobody'}, expected n3 and n4",
        look_at="" if got else "the condition for a timeout, and whether look assigns the result to self.suspected",
    )
    node.pass_ms(200)
    got = suspects(node)
    expect(
        got == {"n2", "n3", "n4"},
        f"all peers have been silent for more than {TIMEOUT_MS} ms; n1 suspects {sorted(got)}, "
        "expected n2, n3 and n4",
    )
    node, limit_ms = watching(program, "PatientHeartbeats"), PatientHeartbeats.limit_ms
    for silence_ms, wanted in ((limit_ms - 10, set()), (limit_ms + 10, {"n2", "n3", "n4"})):
        node.pass_ms(silence_ms - node.now_us / 1000)
        got = suspects(node)
        expect(
            got == wanted,
            f"self.limit_ms is {limit_ms} and all peers have been silent for {silence_ms} ms; n1 "
            f"suspects {sorted(got)}, expected {sorted(wanted)}",
            look_at="the timeout that you compare with: it differs between detectors",
        )


@checks("3.6", "a heartbeat clears the suspicion", points=2)
def trust_returns(program):
    node = watching(program)
    for turn in range(1, 4):
        node.pass_ms(TIMEOUT_MS + 50)
        expect(
            suspects(node) == {"n2", "n3", "n4"},
            f"all peers have timed out (round {turn}); n1 suspects "
            f"{sorted(node.observe()['suspected'])}, expected n2, n3 and n4",
            rule=silence_is_suspected,
        )
        node.deliver("n3", Heartbeat())
        got = suspects(node)
        expect(
            got == {"n2", "n4"},
            f"after a new heartbeat from n3, n1 suspects {sorted(got)}, expected n2 and n4",
            look_at="whether peers are ever removed from the set" if "n3" in got else "",
            rule=None if "n3" in got else silence_is_suspected,
        )
        for peer in ("n2", "n4"):
            node.deliver(peer, Heartbeat())
        got = suspects(node)
        expect(not got, f"every peer has just sent a heartbeat, but n1 suspects {sorted(got)}, expected nobody")
    for role, limit_ms, peers in (
        ("Heartbeats", TIMEOUT_MS, ("n1",)),
        ("Heartbeats", TIMEOUT_MS, ("n1", "n10")),
        ("PatientHeartbeats", PatientHeartbeats.limit_ms, ("n1", "n10", "n3", "n4", "n5")),
    ):
        node = node_harness(program, role, "n2", peers=peers)
        for _ in ("first start", "restart"):
            silent = dict.fromkeys(peers, 0)
            for peer, other in pairwise(peers * 2):
                # In the third step, `other` recovers just as `peer` times out.
                for wait_ms, senders in ((0, [peer]), (limit_ms, []), (0.5, [other]), (20 * limit_ms, [])):
                    node.pass_ms(wait_ms)
                    silent = {id: time_ms + wait_ms for id, time_ms in silent.items()}
                    for id in senders:
                        node.deliver(id, Heartbeat())
                        silent[id] = 0
                    got, wanted = suspects(node), {id for id in peers if silent[id] > limit_ms}
                    expect(
                        got == wanted,
                        f"the peers have been silent for {silent} ms and the timeout is {limit_ms} ms; n2 "
                        f"suspects {sorted(got)}, expected {sorted(wanted)}",
                        rule=silence_is_suspected,
                    )
            node.restart()


# -- 3.7 Phi -----------------------------------------------------------------------------------------


def beaten(program, intervals, peer="n2", *, alone=False):
    """A detector that has heard `peer` after each of these intervals; enough of them fill the window.

    Its other peers stay silent, so their φ reaches the cap. With `alone`, it has no other peers.
    """
    node = node_harness(program, "PhiDetector", "n1", peers=(peer,)) if alone else watching(program, "PhiDetector")
    for interval in intervals:
        node.pass_ms(interval)
        node.deliver(peer, Heartbeat())
    return node


def level(node, silence_ms, peer="n2"):
    """φ after so much more silence, as the node says it."""
    node.pass_ms(silence_ms)
    node.fire("beat")
    return dict(node.observe()["levels"])[peer]


def by_hand_phi(intervals, silence_ms):
    """The way to phi, step by step, for whoever compares it with the own one."""
    mean, sigma = statistics.fmean(intervals), max(SIGMA_MIN_MS, statistics.pstdev(intervals))
    chance = chance_of_later(silence_ms, mean, sigma)
    return (
        f"a mean of {mean:.1f}, a standard deviation of {sigma:.1f}, a probability of {chance:.2g} and φ = "
        f"{-math.log10(chance):.3f}"
    )


def mistaken(intervals, silence_ms, phi):
    """What to look at, if `phi` is what a usual mistake gives."""
    mean, sigma = statistics.fmean(intervals), max(SIGMA_MIN_MS, statistics.pstdev(intervals))
    planned = "the mean: your φ assumes the nominal 100 ms, not the mean of the observed intervals"
    others = (
        (mean, statistics.stdev(intervals), "sigma: the divisor in the variance must be that of a whole population"),
        (mean, sigma**2, f"sigma: your φ uses the variance, {sigma**2:.0f}, instead of its square root"),
        (100, sigma, planned),
        (100, statistics.pstdev(intervals, 100), planned),
    )
    correct = expected_phi(intervals, silence_ms)
    if abs(phi - correct * math.log(10)) < 0.001:
        return "the base of the logarithm"
    if abs(phi + correct) < 0.001:
        return "the sign of the logarithm"
    found = (what for *given, what in others if abs(phi + math.log10(chance_of_later(silence_ms, *given) or 1)) < 0.001)
    return next(found, "")


def expected_phi(intervals, silence_ms):
    sigma = max(SIGMA_MIN_MS, statistics.pstdev(intervals))
    return -math.log10(chance_of_later(silence_ms, statistics.fmean(intervals), sigma))


STUTTER = [60.0, 140.0, 80.0, 120.0, 100.0] * 40
STEADY = [98.0, 102.0] * 100
WORSE = [90.0] * 150 + [190.0] * 50
"""A line that has got worse: mean, median and the last few intervals differ."""


@checks(
    "3.7",
    "phi is -log10 of the probability, given the mean and the population standard deviation",
    points=3,
    source=f"{PHI}, section 4",
)
def phi_is_the_formula(program):
    got, wanted = level(beaten(program, [], alone=True), 150), expected_phi([75, 125], 150)
    expect(
        abs(got - wanted) < 0.02,
        f"with only the initial intervals of 75 and 125 ms and a silence of 150 ms, φ is {got:.3f}; "
        f"expected {by_hand_phi([75, 125], 150)}",
        look_at=mistaken([75, 125], 150, got),
    )
    for intervals in (STUTTER, WORSE, [90.0, 110.0] * 100):
        node, silence = beaten(program, intervals, alone=True), 0
        for share in (0, 0.5, 1.0, 1.3, 1.8):
            before, silence = silence, share * statistics.fmean(intervals)
            got, wanted = level(node, silence - before), expected_phi(intervals, silence)
            expect(
                isinstance(got, float | int) and abs(got - wanted) < 0.02 + 0.03 * wanted,
                f"with {len(intervals)} intervals of {min(intervals):g} to {max(intervals):g} ms and a "
                f"silence of {silence:g} ms, φ is {got:.3f}; expected {by_hand_phi(intervals, silence)}",
                look_at=mistaken(intervals, silence, got),
            )


@checks("3.7", "sigma is at least SIGMA_MIN_MS", points=1)
def sigma_has_a_floor(program):
    for intervals in (STEADY, [100.0] * 200):
        got, wanted = level(beaten(program, intervals, alone=True), 120), expected_phi(intervals, 120)
        expect(
            abs(got - wanted) < 0.02 + 0.03 * wanted,
            f"the intervals are {min(intervals):g} to {max(intervals):g} ms, and after a silence of 120 ms φ is "
            f"{got}; expected "
            f"{wanted:.2f}, using a sigma of {SIGMA_MIN_MS} ms",
        )


@checks("3.7", "phi is capped at PHI_MAX, and reaches it only if -log10(p) does or p is 0", points=1)
def phi_has_a_limit(program):
    for silence in (250, 1_000, 1_000_000):
        got = level(beaten(program, STEADY), silence)
        expect(
            got == PHI_MAX,
            f"after a silence of {silence} ms, φ is {got}, expected PHI_MAX ({PHI_MAX})",
            look_at="whether you also apply the cap when the probability is not 0"
            if got > PHI_MAX
            else "what you return for a probability that is tiny or 0",
        )
    expect_levels(
        program,
        [(wait_ms, None) for wait_ms in (250, 50, 50, 100, 150, 25, 10, 400, 5_000)]  # up to the cap
        + [(0, "n2"), (100, "n2"), (100, "n10"), (3_000, None), (90_000, None), (0, "n2"), (50, "n10")],
    )


def expect_levels(program, steps, *, skip=0):
    """Run `steps`, each (time to wait in ms, sender of a heartbeat or None), and compare φ with a model.

    φ is compared before and after each heartbeat, except during the first `skip` steps.
    """
    node = node_harness(program, "PhiDetector", "n1", peers=("n10", "n2"))
    intervals, silent = {"n10": [75, 125], "n2": [75, 125]}, {"n10": 0, "n2": 0}

    def compare():
        node.fire("beat")
        for peer, got in dict(node.observe()["levels"]).items():
            recent = intervals[peer][-WINDOW:]
            mean, sigma = statistics.fmean(recent), max(SIGMA_MIN_MS, statistics.pstdev(recent))
            chance = chance_of_later(silent[peer], mean, sigma)
            wanted = min(PHI_MAX, -math.log10(chance)) if chance else PHI_MAX
            expect(
                isinstance(got, float | int) and abs(got - wanted) < 0.02 + 0.002 * wanted,
                f"{peer}'s last {len(recent)} intervals give a mean of {mean:.1f} and a sigma of "
                f"{sigma:.1f}; after a silence of {silent[peer]:g} ms, φ is {got}, expected {abs(wanted):.3f}",
                rule=phi_has_a_limit if isinstance(got, float | int) and got >= PHI_MAX else lines_differ,
            )

    for number, (wait_ms, sender) in enumerate(steps):
        node.pass_ms(wait_ms)
        silent = {peer: time_ms + wait_ms for peer, time_ms in silent.items()}
        if number >= skip:
            compare()
        if sender:
            node.deliver(sender, Heartbeat())
            intervals[sender].append(silent[sender])
            silent[sender] = 0
            if number >= skip:
                compare()


@checks(
    "3.7",
    "each call computes phi from that peer's own current intervals and silence, and changes neither",
    points=1,
)
def lines_differ(program):
    node = beaten(program, [])
    for interval in STUTTER:
        node.pass_ms(interval)
        node.deliver("n3", Heartbeat())
    for _ in range(2 * len(STEADY)):
        node.pass_ms(100)
        node.deliver("n2", Heartbeat())
    node.deliver("n3", Heartbeat())
    wanted = expected_phi([100.0], 130)
    got = {peer: level(node, 130 if peer == "n2" else 0, peer) for peer in ("n2", "n3")}
    expect(
        abs(got["n2"] - wanted) < 0.05 * wanted and got["n3"] < 1,
        "n2's heartbeats came every 100 ms, and n3's were irregular with one long gap; after a "
        f"silence of 130 ms, φ is {got}, expected {wanted:.2f} for n2 and less than 1 for n3",
    )
    node = beaten(program, [])
    for interval in (100.0, 400.0, 500.0, 300.0, 400.0):  # a line that gets slower while it is watched
        level(node, interval)
        node.deliver("n2", Heartbeat())
    got, wanted = level(node, 400), expected_phi([75, 125, 100, 400, 500, 300, 400], 400)
    expect(
        abs(got - wanted) < 0.02 + 0.03 * wanted,
        f"the heartbeat interval grew from 100 to about 400 ms; after a silence of 400 ms, φ is {got}, "
        f"expected {wanted:.3f}",
    )
    # The window is full, and its oldest intervals, which are the longest, drop out one by one.
    waits = [900.0, 700.0, 500.0, *[96.0, 104.0] * 99, 130.0, 0.0, 140.5, 125.0, 2_000.0, 300.0]
    expect_levels(program, [(wait_ms, "n2") for wait_ms in waits], skip=WINDOW - 2)


# -- 3.8 Indirect pings ------------------------------------------------------------------------------

CANDIDATES = Requirement(
    "of the peers that are neither DEAD nor the target, as many as possible are asked, up to HELPERS"
)
SUSPECTS_HELP = Requirement("every peer that is not DEAD is a candidate, even a suspected one")
PIGGYBACKED = Requirement("each request carries self.updates_for(helper)")


def member_of(program, count=8, id="n1"):
    ids = [f"n{number}" for number in range(1, count + 1)]
    return node_harness(program, "Swim", id, peers=tuple(i for i in ids if i != id), clients=("c1",))


def unanswered(node):
    """A period begins, and its ping is not answered: (target, number, who was asked what)."""
    node.fire("period")
    ping = next(((to, m) for to, m in reversed(node.sent) if isinstance(m, Ping)), None)
    before = len(node.sent)
    node.fire("no reply")
    asked = node.sent[before:]
    return ping[0], ping[1].number, asked


def answer_it(node, target, number):
    node.deliver(target, PingReply(number, node.id))


@checks("3.8", "HELPERS distinct peers other than the target are asked to ping it", points=2)
def helpers_are_asked(program):
    node = member_of(program)
    for _ in range(30):
        target, number, asked = unanswered(node)
        others = [to for to, _ in asked]
        expect(
            len(asked) == HELPERS == len(set(others)) and target not in others and "c1" not in others,
            f"{target} did not reply, and n1 asked {others or 'nobody'}; expected {HELPERS} distinct peers other "
            "than the target",
        )
        odd = next(
            (
                m
                for _, m in asked
                if not isinstance(m, PingRequest) or (m.number, m.target) != (number, target)
            ),
            None,
        )
        expect(
            odd is None,
            f"probe {number} of {target} timed out, and n1 sent {odd}; expected a PingRequest with that "
            "number and target",
            rule=Requirement("each helper gets a PingRequest with the probe's number and the target"),
        )
        expect(
            number > 1 or all(m.updates == (Update("n1", ALIVE, 0),) for _, m in asked),
            "n1 has just started and should piggyback that it is alive, but its requests carry "
            f"{[m.updates for _, m in asked]}",
            rule=PIGGYBACKED,
        )
        answer_it(node, target, number)


@checks("3.8", "the helpers are chosen at random, afresh for each probe", points=1)
def helpers_are_random(program):
    node, groups, asked_ever = member_of(program), set(), set()
    choices = []
    for _ in range(80):
        target, number, asked = unanswered(node)
        choices.append({to for to, _ in asked})
        groups.add((target, *by_number(to for to, _ in asked)))
        asked_ever |= {to for to, _ in asked}
        answer_it(node, target, number)
    expect(
        len(asked_ever) == 7, f"in 80 probes n1 asked {by_number(asked_ever)} for help, expected its 7 peers"
    )
    expect(
        len(groups) > 20,
        f"in 80 probes n1 asked only {len(groups)} different groups; choose at random each time",
    )
    repeats = sum(bool(one & other) for one, other in pairwise(choices))
    expect(
        repeats >= 52,  # more than five standard deviations below the mean of independent choices
        f"in 80 probes, {repeats} had a helper in common with the probe before, expected about 70; each "
        "choice must be independent of the earlier ones",
    )
    one, other = ([to for to, _ in unanswered(member_of(program, 40))[2]] for _ in range(2))
    expect(
        sorted(one) == sorted(other),
        f"in two runs with the same seed, n1 asked {one} and {other}, expected the same helpers",
        look_at="whether you use self.random, which is seeded, rather than the random module",
        rule=Requirement("random choices come from self.random, so that a run can be replayed"),
    )


@checks(
    "3.8",
    "in a small group, every available helper is asked",
    points=1,
    look_at="the case of fewer than HELPERS candidates",
)
def few_helpers(program):
    for count in (2, 3, 4):
        node = member_of(program, count)
        for _ in range(6):
            target, number, asked = unanswered(node)
            others = by_number(to for to, _ in asked)
            wanted = [f"n{i}" for i in range(2, count + 1) if f"n{i}" != target]
            expect(
                others == wanted,
                f"in a group of {count}, {target} did not reply, and n1 asked {others}, expected {wanted}",
            )
            answer_it(node, target, number)
    for peers in (("n1", "n10", "n11"), ("n1", "n10", "n3", "n4"), tuple(f"n{n}" for n in range(3, 23))):
        node = node_harness(program, "Swim", "n2", peers=peers, clients=("c1",))
        for _ in range(8):
            target, number, asked = unanswered(node)
            others, able = [to for to, _ in asked], by_number(set(peers) - {target})
            expect(
                len(others) == len(set(others)) == min(HELPERS, len(able)) and set(others) <= set(able),
                f"{target} did not reply, and n2 asked {others}; expected "
                f"{counted(min(HELPERS, len(able)), 'distinct helper')} out of {able}",
                rule=CANDIDATES,
            )
            answer_it(node, target, number)
    with suppress(Unwritten):  # without exercise 3.10, every member stays alive
        for count in (3, 5, 7):
            expect_helpers_follow_table(member_of(program, count), count, Random(count))
        node, asked_ever = member_of(program, 6), set()
        hear(node, Update("n4", SUSPECT, 0))
        for _ in range(40):
            target, number, asked = unanswered(node)
            asked_ever |= {to for to, _ in asked}
            answer_it(node, target, number)
        expect(
            "n4" in asked_ever or "n4" not in node.observe()["suspects"],
            "n1 suspects n4, but has not declared it dead; in 40 probes, it never asked n4 for help",
            rule=SUSPECTS_HELP,
        )


def expect_helpers_follow_table(node, count, random):
    """Members are suspected, die and rejoin, also during a probe; the helpers must follow the node's list."""
    peers = [f"n{number}" for number in range(2, count + 1)]
    for turn in range(1, 31):
        probes = [message for message in node.fire("period") if isinstance(message, Ping)]
        target = node.sent[-1][0] if probes else None
        changed = random.sample(peers, random.choice((0, 1, 2)))
        hear(node, *(Update(id, random.choice((ALIVE, SUSPECT, DEAD)), turn) for id in changed))
        if not probes:
            continue
        seen, before = node.observe(), len(node.sent)
        node.fire("no reply")
        asked, able = node.sent[before:], [id for id in seen["members"] if id not in (node.id, target)]
        others, dead = [to for to, _ in asked], [id for id in peers if id not in seen["members"]]
        expect(
            len(others) == len(set(others)) == min(HELPERS, len(able)) and set(others) <= set(able),
            f"n1 considers {dead or 'nobody'} DEAD and suspects {list(seen['suspects']) or 'nobody'}; {target} did not "
            f"reply, and n1 asked {others or 'nobody'}; "
            f"expected {counted(min(HELPERS, len(able)), 'distinct helper')} out of {able}",
            look_at="how you find the candidates in the current self.table",
            rule=CANDIDATES,
        )
        for to, request in asked:
            expect(
                to not in seen["suspects"] or any(update.member == to for update in request.updates),
                f"n1 suspects {to}, but its request to {to} carries {request.updates}; expected it to "
                "include that suspicion",
                look_at="the argument that you pass to self.updates_for",
                rule=PIGGYBACKED,
            )
        answer_it(node, target, probes[0].number)


# -- 3.9 Refuting ------------------------------------------------------------------------------------


def hear(node, *updates, source="n2"):
    """A ping with these updates arrives; the updates that come back with the reply."""
    node.deliver(source, Ping(7, source, tuple(updates)))
    return node.sent_to(source, PingReply).updates


def tire(node):
    """Let the node talk until it has nothing new to tell."""
    for _ in range(60):
        hear(node, source="n4")


def incarnation(node):
    return node.observe()["incarnation"]


@checks(
    "3.9",
    "a member refutes an accusation that is not stale by moving to that update's incarnation plus one",
    points=2,
    source=f"{SWIM}, section 4.2",
)
def rumours_are_refuted(program):
    node = member_of(program)
    for status, said, now in (
        (SUSPECT, 0, 1),
        (DEAD, 1, 2),
        (SUSPECT, 4, 5),
        (DEAD, 9, 10),
        (SUSPECT, 10, 11),
    ):
        tire(node)
        before = incarnation(node)
        hear(node, Update("n1", status, said))
        told = hear(node, source="n5")
        expect(
            incarnation(node) == now,
            f"in incarnation {before}, n1 heard that it is {status.name} in incarnation {said}; its "
            f"incarnation is now {incarnation(node)}, expected {now}",
            look_at="which updates you refute, and the value that you assign to self.incarnation"
            if incarnation(node) == before
            else "the number from which you compute the new incarnation",
        )
        expect(
            Update("n1", ALIVE, now) in told,
            f"n1 heard that it is {status.name} in incarnation {said}; its next message carries "
            f"{told}, expected ALIVE with incarnation {now}",
            look_at="the call to self.spread, and its argument",
            rule=Requirement("a refutation is announced with self.spread(self.id)"),
        )


@checks("3.9", "stale suspicions and ALIVE updates are ignored", points=2)
def old_rumours_are_ignored(program):
    node = member_of(program)
    hear(node, Update("n1", SUSPECT, 2))
    before = incarnation(node)
    tire(node)
    for update in (
        Update("n1", SUSPECT, 2),
        Update("n1", DEAD, 2),
        Update("n1", DEAD, 0),
        Update("n1", ALIVE, 3),
        Update("n1", ALIVE, 1),
        Update("n1", ALIVE, 8),
    ):
        hear(node, update)
        expect(
            incarnation(node) == before,
            f"in incarnation {before}, n1 received {update} and moved to incarnation "
            f"{incarnation(node)}, expected no change",
            look_at="which updates need to be refuted",
        )
        told = hear(node, source="n5")
        expect(
            not told,
            f"in incarnation {before}, n1 received {update}, which needs no refutation, but then sent "
            f"{told} to n5",
            look_at="which updates lead to a call to self.spread",
        )
    disk = node.storage.get("incarnation", "nothing")
    node.restart()
    reached, before = before, incarnation(node)
    expect(
        before > reached,
        f"n1 crashed in incarnation {reached} with {disk} on disk, and restarted in incarnation {before}, "
        "expected a higher one",
        look_at="what you save when you refute, and under which name",
        rule=incarnations_survive,
    )
    hear(node, Update("n1", DEAD, 1))
    got = incarnation(node)
    expect(
        got == before,
        f"n1 restarted in incarnation {before} and received a stale DEAD update for incarnation 1; its "
        f"incarnation is {got}, expected {before}",
    )


@checks("3.9", "each new incarnation is saved under the name 'incarnation', so that it survives a crash", points=2)
def incarnations_survive(program):
    for *heard, last in ((SUSPECT, DEAD), (DEAD, SUSPECT), (SUSPECT,)):
        node = member_of(program)
        for number, status in enumerate((*heard, last)):
            hear(node, Update("n1", status, number))
        reached = incarnation(node)
        node.restart()
        expect(
            incarnation(node) > reached,
            f"n1 crashed in incarnation {reached} and restarted in incarnation {incarnation(node)}, "
            "expected a higher one; otherwise its updates look stale",
            look_at="whether every refutation saves the new incarnation",
        )
    node, current = node_harness(program, "Swim", "n10", peers=("n1", "n2", "n3"), storage={"incarnation": 7}), 8
    for status, said in (
        (SUSPECT, 7),
        (DEAD, 8),
        (SUSPECT, 9),  # while the last refutation is still being disseminated
        (DEAD, 9),
        (ALIVE, 50),
        (SUSPECT, 12),
        (SUSPECT, 13),
        ("restart", None),
        (DEAD, 14),
        (SUSPECT, 15),
        (DEAD, 1_000),
        (DEAD, 1_001),
    ):
        if status == "restart":
            node.restart()
            current += 1
            continue
        update, is_due = Update("n10", status, said), status is not ALIVE and said >= current
        what = f"in incarnation {current}, n10 received {update}"
        current = said + 1 if is_due else current
        expect_spread(node, update, is_due, what)
        got, saved = incarnation(node), node.storage.get("incarnation")
        expect(
            got == current,
            f"{what}; its incarnation is now {got}, expected {current}",
            rule=rumours_are_refuted if is_due else old_rumours_are_ignored,
        )
        expect(saved == current, f"{what}; its incarnation is now {got}, but {saved} is on disk")


def expect_spread(node, update, is_due, what):
    """Deliver `update`: its member's dissemination must start again if `is_due`, and otherwise not."""
    source = node.system[1]
    for _ in range(2):
        hear(node, source=source)
    before = dict(node.attributes()["news"]).get(update.member)
    hear(node, update, source=source)
    sent = dict(node.attributes()["news"]).get(update.member)  # how often it has been piggybacked
    has_started = sent is not None and (before is None or sent <= min(before, 1))
    expect(
        has_started == is_due,
        f"{what} and {'called' if has_started else 'did not call'} self.spread({update.member!r}), "
        f"expected {'a' if is_due else 'no'} call",
        look_at="when you call self.spread: an earlier update that is still spreading makes no difference"
        if is_due and before is not None
        else "",
        rule=Requirement("self.spread is called for exactly the updates that are refuted or accepted"),
    )


# -- 3.10 Precedence ---------------------------------------------------------------------------------


def table_of(node):
    return dict(node.attributes()["table"])


def wins(update, known):
    return (update.incarnation, update.status.value) > (known.incarnation, known.status.value)


EVERY = [Update("n3", status, number) for number, status in product((0, 1, 2), (ALIVE, SUSPECT, DEAD))]


@checks("3.10", "a higher incarnation wins, and a worse status breaks ties", points=3)
def precedence_is_kept(program):
    for known, update in product(EVERY, EVERY):
        node = member_of(program)
        _expect_entry(node, Update("n3", ALIVE, 0), known)
        _expect_entry(node, known, update)
        others = {
            peer: u for peer, u in table_of(node).items() if peer != "n3" and u != Update(peer, ALIVE, 0)
        }
        expect(
            not others,
            f"updates about n3 changed n1's entries for other members: {others}",
            rule=Requirement("an update changes only its own member's entry"),
        )


def _expect_entry(node, known, update):
    """Deliver `update` to a node whose entry for n3 is `known`, and check which of the two it keeps."""
    hear(node, update)
    got, wanted = table_of(node)["n3"], update if wins(update, known) else known
    expect(
        got == wanted,
        f"n1 had {_short(known)} for n3 and received {_short(update)}; it now has {_short(got)}, "
        f"expected {_short(wanted)}",
        look_at="how you compare two updates with the same incarnation, and what you store"
        if update.incarnation == known.incarnation
        else "how you compare two updates with different incarnations",
    )


def _short(update):
    return f"{update.status.name} (incarnation {update.incarnation})"


@checks("3.10", "the order of updates does not matter", points=1)
def order_does_not_matter(program):
    updates = (
        Update("n3", ALIVE, 1),
        Update("n3", DEAD, 0),
        Update("n3", SUSPECT, 1),
        Update("n3", ALIVE, 0),
    )
    beliefs = set()
    for order in permutations(updates):
        node = member_of(program)
        for update in (*order, *order[:2]):
            hear(node, update)
        beliefs.add(table_of(node)["n3"])
    expect(
        beliefs == {Update("n3", SUSPECT, 1)},
        f"different orders of the same four updates gave {sorted(map(_short, beliefs))}, expected only "
        "SUSPECT (incarnation 1)",
    )


@checks("3.10", "an update is disseminated exactly when it is accepted", points=2)
def beliefs_are_spread(program):
    node = member_of(program)
    for update, is_new in (
        (Update("n3", SUSPECT, 0), True),
        (Update("n3", SUSPECT, 0), False),
        (Update("n3", ALIVE, 1), True),
        (Update("n3", DEAD, 0), False),
        (Update("n3", DEAD, 1), True),
        (Update("n3", ALIVE, 1), False),
        (Update("n3", ALIVE, 2), True),
        (Update("n3", ALIVE, 3), True),
        (Update("n3", DEAD, 3), True),
        (Update("n3", SUSPECT, 4), True),
        (Update("n3", SUSPECT, 5), True),
        (Update("n3", DEAD, 5), True),
        (Update("n3", DEAD, 6), True),
    ):
        tire(node)
        before = table_of(node)["n3"]
        told = [u for u in hear(node, update, source="n5") if u.member == "n3"]
        higher = is_new and update.incarnation > before.incarnation
        expect(
            told == ([update] if is_new else []),
            f"n1 had {_short(before)} for n3 and received {_short(update)}, which is "
            f"{'a higher incarnation' if higher else 'a worse status' if is_new else 'not newer'}; its "
            f"next message carries {told or 'nothing about n3'}, expected {'that update' if is_new else 'nothing'}",
            look_at="an update with the same status but a higher incarnation, which is also new"
            if higher and update.status is before.status
            else "which updates lead to a call to self.spread, and its argument",
        )


@checks(
    "3.10",
    "every accepted SUSPECT update, and no other, sets the timer ('suspect', member) to SUSPECT_MS",
    points=2,
)
def suspicion_has_a_timer(program):
    node = member_of(program)
    hear(node, Update("n4", SUSPECT, 0))  # another one has its own clock
    for update, sets in (
        (Update("n3", SUSPECT, 0), True),
        (Update("n3", SUSPECT, 0), False),
        (Update("n3", ALIVE, 1), False),
        (Update("n3", SUSPECT, 0), False),
        (Update("n3", SUSPECT, 1), True),
        (Update("n3", SUSPECT, 2), True),
        (Update("n3", DEAD, 2), False),
        (Update("n3", SUSPECT, 3), True),
    ):
        before = table_of(node)["n3"]
        hear(node, update)
        clocks = [effect[1:] for effect in node.effects if effect[0] == "set_timer"]
        wanted = [(("suspect", "n3"), SUSPECT_MS * 1000, SUSPECT_MS * 1000)] if sets else []
        said, due = (", ".join(f"the timer {name!r} to {least / 1000:g} ms" for name, least, _ in some) or "no timer" for some in (clocks, wanted))
        expect(
            clocks == wanted,
            f"n1 had {_short(before)} for n3, received {_short(update)}, and set {said}, expected {due}",
            look_at="whether every accepted SUSPECT update starts the timer, whatever the previous status was"
            if sets and not clocks and before.status is not ALIVE
            else "",
        )
    node.fire(("suspect", "n3"))
    got = table_of(node)["n3"]
    expect(
        got == Update("n3", DEAD, 3),
        f"n3's suspicion timer expired, and n1 has {_short(got)} for it, expected DEAD (incarnation 3)",
        rule=precedence_is_kept,
    )
    peers = ("n1", "n10", "n3")
    node = node_harness(program, "Swim", "n2", peers=("n4", *peers), storage={"incarnation": 4})
    table = {peer: Update(peer, ALIVE, 0) for peer in ("n4", *peers)}
    for update in (
        Update("n10", SUSPECT, 9),
        Update("n1", SUSPECT, 0),  # each member has its own incarnation numbers and its own timer
        Update("n10", ALIVE, 9),
        Update("n10", DEAD, 8),
        Update("n1", ALIVE, 1),
        Update("n3", DEAD, 2),
        Update("n10", SUSPECT, 10),
        Update("n1", SUSPECT, 1),
        Update("n3", SUSPECT, 2),
        Update("n3", ALIVE, 1_000),
        Update("n3", DEAD, 999),
        Update("n1", DEAD, 1),
        Update("n1", DEAD, 1),
    ):
        known = table[update.member]
        what = f"n2 had {_short(known)} for {update.member}, received {_short(update)}"
        is_new = wins(update, known)
        table[update.member] = update if is_new else known
        expect_spread(node, update, is_new, what)
        got = table_of(node)
        odd = {id: got.get(id) for id in sorted({*got, *table}) if got.get(id) != table.get(id)}
        expect(
            not odd,
            f"{what}; its table now has {odd}, expected { {id: table.get(id) for id in odd} }",
            rule=precedence_is_kept,
        )
        started = [effect[1] for effect in node.effects if effect[0] == "set_timer"]
        wanted = [("suspect", update.member)] if is_new and update.status is SUSPECT else []
        expect(started == wanted, f"{what}, and set the timers {started}, expected {wanted}")
        lost = [id for id in peers if table[id].status is SUSPECT and ("suspect", id) not in node.timers]
        expect(
            not lost,
            f"{what}, and cancelled the suspicion timer of {lost}, which it still suspects",
            rule=Requirement("the timer of a suspected member keeps running until an update overrides the suspicion"),
        )


# -- Part M: the group -------------------------------------------------------------------------------


REMOVED = Requirement("a member that has crashed or is unreachable is removed, and no other")


def group(count):
    return System.of(count, "Swim")


def lists(run):
    """What each living member has on its list."""
    return {id: tuple(run.observe(id).get("members", ())) for id in run.system.node_ids if run.is_up(id)}


def expect_lists(run, wanted, when, *, of=None):
    """Do the members `of` the group (all that live) list exactly `wanted`?"""
    if run.violation is None:
        wanted = tuple(by_number(wanted))
        found = {id: members for id, members in lists(run).items() if of is None or id in of}
        odd = next(((id, members) for id, members in found.items() if members != wanted), None)
        expect(odd is None, f"{when}, {odd and odd[0]} lists the members {odd and odd[1]}, expected {wanted}")


def watch(run, ids, until_ms, *, by=None, every_ms=100):
    """Note every moment at which one of `ids` is missing from the list of a member (one of `by`)."""
    missing = []

    def look():
        for id, members in lists(run).items() if run.violation is None else ():
            if by is None or id in by:
                missing.extend((run.now_ms, id, other) for other in ids if other not in members)

    for at_ms in range(every_ms, int(until_ms), every_ms):
        run.at(at_ms, look)
    return missing


@Requirement("a member that is running and reachable is not declared dead")
def expect_none_evicted(missing, why):
    at_ms, who, whom = missing[0] if missing else (0, "", "")
    expect(not missing, f"{why}, but {who} had declared {whom} dead by {at_ms:g} ms")


@checks("3.M", "the helpers are chosen from the peers that are neither DEAD nor the target", points=1)
def dead_do_not_help(program):
    node = member_of(program, 6)
    hear(node, Update("n3", DEAD, 0), Update("n5", DEAD, 0), Update("n4", SUSPECT, 0))
    for _ in range(20):
        target, number, asked = unanswered(node)
        wanted = [id for id in ("n2", "n4", "n6") if id != target][:HELPERS]
        got = by_number(to for to, _ in asked)
        expect(
            got == wanted, f"n3 and n5 are dead and {target} did not reply; n1 asked {got}, expected {wanted}"
        )
        answer_it(node, target, number)
    hear(node, Update("n3", ALIVE, 1), Update("n2", DEAD, 0))
    for _ in range(10):
        target, number, asked = unanswered(node)
        wanted = [id for id in ("n3", "n4", "n6") if id != target][:HELPERS]
        got = by_number(to for to, _ in asked)
        expect(
            got == wanted,
            f"n3 has rejoined, n2 and n5 are dead, and {target} did not reply; n1 asked {got}, expected "
            f"{wanted}",
        )
        answer_it(node, target, number)
    node = member_of(program, 4)
    for dead, able in ((("n2", "n3"), ["n4"]), (("n4",), [])):
        hear(node, *(Update(id, DEAD, 0) for id in dead))
        for _ in range(2 * TRY_DEAD_EVERY):
            before = len(node.sent)
            node.fire("period")
            if "no reply" in node.timers:
                target = node.sent[before][0]
                node.fire("no reply")
                got, wanted = [to for to, _ in node.sent[before + 1 :]], [id for id in able if id != target]
                expect(
                    got == wanted,
                    f"n1's live peers are {able}, and {target} did not reply; n1 asked {got}, "
                    f"expected {wanted}",
                )


@checks("3.M", "each helper gets the updates that concern it", points=1)
def helpers_hear_of_themselves(program):
    node, suspicion = member_of(program, 6), Update("n4", SUSPECT, 0)
    hear(node, suspicion)
    tire(node)
    asked_ever = set()
    for _ in range(40):
        target, number, asked = unanswered(node)
        for to, request in asked:
            asked_ever.add(to)
            wanted = (suspicion,) if to == "n4" else ()
            expect_equal(
                request.updates,
                wanted,
                f"n1 suspects n4 and has no other updates; its request to {to} carries the wrong updates",
            )
        answer_it(node, target, number)
    expect(
        "n4" in asked_ever,
        "a suspected member can still be a helper, but in 40 probes n1 never asked n4",
        rule=SUSPECTS_HELP,
    )


@checks("3.M", "every member detects a crash within 7 seconds", points=3)
def crashes_are_found(program):
    for count, dying in ((7, 1), (5, 2), (2, 1)):

        def play(run, count=count, dying=dying):
            run.is_directed = True
            ids = Stream(run.seed, "who dies").some(run.system.node_ids)[:dying]
            ids = ids if len(ids) < count else ids[:1]
            missing = watch(run, [i for i in run.system.node_ids if i not in ids], 9_000)
            for id in ids:
                run.at(2_000, run.crash, id)
            run.run(9_000)
            expect_none_evicted(missing, f"only {ids} crashed")
            expect_lists(run, [i for i in run.system.node_ids if i not in ids], f"7 s after {ids} crashed")

        scenarios(program, group(count), play, runs=6, needs=("crash",))


@checks("3.M", "a restarted member rejoins", points=2)
def restarts_are_seen(program):
    def play(run):
        run.is_directed = True
        id = Stream(run.seed, "who").choice(run.system.node_ids)
        run.at(1_000, run.crash, id).at(9_000, run.restart, id).run(8_900)
        with REMOVED:
            expect_lists(run, [i for i in run.system.node_ids if i != id], f"8 s after {id} crashed")
        run.run(15_000)
        expect_lists(run, run.system.node_ids, f"6 s after {id} restarted")

    scenarios(program, group(6), play, runs=8, needs=("crash", "restart"))


@checks("3.M", "a slow member is not declared dead", points=3, source=f"{SWIM}, section 4.2: suspicion")
def slow_members_stay(program):
    def play(run):
        id = Stream(run.seed, "who").choice(run.system.node_ids)
        missing = watch(run, run.system.node_ids, 16_000)
        run.at(500, run.slow, id, (60, 250)).run(16_000)
        expect_none_evicted(missing, f"{id} is only slow")
        raised = run.observe(id).get("incarnation", 0)
        expect(
            raised > 0,
            f"{id} was slow for 15 s, but never refuted a suspicion",
            rule=Requirement("a slow member is suspected, and refutes the suspicion"),
        )

    scenarios(program, group(6), play, runs=4, needs=("slow",))


@checks("3.M", "no member is declared dead because of message loss", points=2)
def losses_strike_nobody_off(program):
    def play(run):
        missing = watch(run, run.system.node_ids, 15_000)
        run.run(15_000)
        expect_none_evicted(missing, "15% of messages are lost and no member has crashed")

    link = Link(delay_ms=(1, 15), loss=0.15, duplication=0.1)
    scenarios(program, group(7), play, runs=5, link=link, needs=("loss", "duplication"))


@checks("3.M", "one broken link causes no suspicion", points=2, source=f"{SWIM}, section 3.1")
def broken_pairs_stay(program):
    def play(run):
        run.is_directed = True
        one, two = Stream(run.seed, "pair").choice(run.system.node_ids[:3]), "n5"
        missing = watch(run, run.system.node_ids, 20_000)
        run.at(0, run.cut, one, two).at(0, run.cut, two, one).run(20_000)
        expect_none_evicted(missing, f"only the link between {one} and {two} is down")
        highest = max((run.observe(id).get("incarnation", 0) for id in run.system.node_ids), default=0)
        expect(
            highest == 0,
            f"only one link is down, but a member was suspected and reached incarnation {highest}",
        )

    scenarios(program, group(6), play, runs=4, link=Link(delay_ms=(1, 8)), needs=("cut",))


@checks("3.M", "the group reunites after a partition", points=3)
def partitions_heal_lists(program):
    def play(run):
        run.is_directed = True
        side = Stream(run.seed, "side").some(run.system.node_ids)[:3]
        rest = [id for id in run.system.node_ids if id not in side]
        run.at(500, run.partition, side, rest).run(12_000)
        with REMOVED:
            expect_lists(run, side, "11.5 s into the partition", of=side)
            expect_lists(run, rest, "11.5 s into the partition", of=rest)
        run.heal()
        run.run(22_000)
        expect_lists(run, run.system.node_ids, "10 s after the partition healed")
        raised = min((run.observe(id).get("incarnation", 0) for id in run.system.node_ids), default=0)
        expect(
            raised >= 1,
            "every member was declared dead by the other side, but one rejoined without a higher incarnation",
            rule=Requirement("a member that was declared dead rejoins only with a higher incarnation"),
        )

    scenarios(program, group(7), play, runs=4, needs=("partition", "cut"))


def deafened(program, what, cut):
    """One member cannot receive, or cannot send, for 10 s; then it can."""

    def play(run):
        id = Stream(run.seed, "who").choice(run.system.node_ids)
        others = [other for other in run.system.node_ids if other != id]
        for other in others:
            run.at(1_000, run.cut, *cut(id, other))
        run.run(11_000)
        for other in others if run.violation is None else ():
            expect(
                id not in run.observe(other)["members"],
                f"{id} could not {what} for 10 s, but {other} still lists it as a member",
            )
        run.heal()
        run.run(23_000)
        expect_lists(run, run.system.node_ids, f"12 s after {id} could {what} again")

    scenarios(program, group(6), play, runs=5, needs=("cut", "cut link"))


@checks("3.M", "a member that cannot send is removed and later rejoins", points=1)
def mute_members(program):
    deafened(program, "send", lambda id, other: (id, other))


@checks("3.M", "a member that cannot receive is removed and later rejoins", points=1)
def deaf_members(program):
    deafened(program, "receive", lambda id, other: (other, id))


@checks("3.M", "late joiners are added and departing members are removed", points=1)
def joining_and_leaving(program):
    system = System.of(6, "Swim", client="Keeper", workload={"c1": [("leave", "n2")]})

    def play(run):
        run.network.set_link("c1", "n2", delay_ms=(9_000, 9_000))
        run.at(0, run.crash, "n6").at(7_000, run.restart, "n6").run(8_900)
        expect_lists(run, run.system.node_ids, "2 s after n6 joined")
        run.run(11_000)
        stay = [id for id in run.system.node_ids if id != "n2"]
        expect_lists(run, stay, "2 s after n2 left", of=stay)

    scenarios(program, system, play, runs=5, needs=("crash", "restart"))


@checks("3.M", "the load per member does not grow with the group", points=1, source=f"{SWIM}, section 3")
def load_is_constant(program):
    for count in (8, 30):

        def play(run, count=count):
            run.is_directed = True
            run.run(4_000)
            each = messages_between_nodes(run) / count / 4
            expect(
                each < 13,
                f"in a healthy group of {count}, each member sends {each:.1f} messages per second, "
                "expected about 10",
            )
            run.at(4_000, run.crash, "n3").run(14_000)
            with REMOVED:
                rest = [id for id in run.system.node_ids if id != "n3"]
                expect_lists(run, rest, f"10 s after n3 crashed in a group of {count}")

        scenarios(program, group(count), play, runs=1, needs=("crash",))


@checks("3.M", "membership lists converge after random faults", points=2)
def peace_returns(program):
    def play(run):
        swarm(run, 6_000, kinds=LINKS + NODES)
        run.run(6_000)
        calm(run)
        run.run(24_000)
        expect_lists(run, run.system.node_ids, "18 s after the last fault")

    scenarios(program, group(6), play, runs=4)
