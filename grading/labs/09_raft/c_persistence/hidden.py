"""Lab 09, part `persistence`, hidden checks: disks, crashes and faults that nobody has chosen."""

from __future__ import annotations

from checks import leader_in
from checks_b_log import (
    INVARIANTS,
    RULES,
    entries_of,
    expect_same_books,
    expect_sold,
    follower_with,
    leader_with,
    play_all,
    shop,
    sold,
    tell,
)
from checks_c_persistence import ROLE, booted, expect_new, mend, on_disk_when_sent
from given import AppendEntries, AppendEntriesReply, RequestVote, RequestVoteReply, Submit
from hidden_b_log import all_sell, terms_up_to

from labkit import Link, Walk, checks, expect, seeded_random, walks
from labkit.testing import LINKS, NODES, Liveness, Stream, portfolio


@checks("9.10", "on_start follows its docstring for random disk contents", points=2, source="Figure 2, state")
def any_disk(program):
    draw = seeded_random()
    for _ in range(30):
        term = draw.randint(0, 9)
        log = entries_of(*terms_up_to(draw, term, draw.randint(0, 6) if term else 0))
        vote = draw.choice((None, "n1", "n2", "n3"))
        node = booted(program, current_term=term, voted_for=vote, log=log)
        for _ in range(2):
            seen = node.observe()
            got = seen["current_term"], seen["voted_for"], tuple(seen["log"])
            expect(got == (term, vote, log), f"the disk holds {(term, vote, log)}, but n1 starts with {got}")
            expect_new(seen)
            node.restart()


@checks(
    "9.11",
    "persistent state survives random messages, commands and crashes",
    points=3,
    source="Figure 2, persistent state",
)
def any_mixture(program):
    draw = seeded_random()
    for _ in range(12):
        start = leader_with if draw.random() < 0.5 else follower_with
        node = start(program, *terms_up_to(draw, 3, draw.randint(1, 5)), term=5, nodes=5, role=ROLE)
        logs = {}
        for _ in range(25):
            one_step(node, draw, logs)


def one_step(node, draw, logs):
    """Something happens to the node; each message that leaves must be covered by its disk.

    `logs` has for each term the log of its leader, or None where that was n1.
    """
    before, seen = dict(node.storage), node.observe()
    if seen["role"].value == "leader":
        logs[seen["current_term"]] = None
    term = max(1, seen["current_term"] + draw.choice((0, 0, 0, 1, -1)))
    peer, last = draw.choice(("n2", "n3", "n4")), len(seen["log"])
    messages = {
        "reply": AppendEntriesReply(min(term, seen["current_term"]), True, draw.randint(0, last)),
        "ask": RequestVote(term, peer, last, term),
        "vote": RequestVoteReply(min(term, seen["current_term"]), True),
    }
    what = draw.choice(("append", *messages, "sale", "timer", "crash"))
    if what == "append":
        if logs.get(term, ()) is None:
            return  # a term has one leader
        peer = f"n{2 + term % 3}"
        messages[what] = news(peer, term, seen, draw, logs)
    if what in messages:
        tell(node, peer, messages[what])
    elif what == "sale":
        tell(node, "c1", Submit(draw.randint(1, 99), f"sale {draw.randint(1, 3)}"))
    elif what == "timer":
        node.fire(sorted(node.timers)[0])
    else:
        expect_kept(node, seen)
        return
    if any(effect[0] == "send" for effect in node.effects):
        on_disk_when_sent(node, node.effects, before, f"n1 handled an event of the kind {what!r}")


def news(leader, term, seen, draw, logs):
    """What the leader of `term` may send: it has all that is committed, and its log only grows (figure 3)."""
    log = logs.get(term, seen["log"][: draw.randint(seen["commit_index"], len(seen["log"]))])
    log += entries_of(*[term] * draw.randint(0, 2), first=len(log) + 1)
    logs[term] = log
    prev = draw.randint(0, len(log))
    entries = log[prev : prev + draw.randint(0, 3)]
    return AppendEntries(term, leader, prev, log[prev - 1].term if prev else 0, entries, draw.randint(0, prev))


def expect_kept(node, seen):
    """A crash between two handlers takes nothing that was told to anybody: here, nothing at all."""
    node.restart()
    now = node.observe()
    for name in ("current_term", "voted_for"):
        expect(now[name] == seen[name], f"n1 restarted with {name}={now[name]}, expected {seen[name]}")


@checks(
    "9.P",
    "random schedules with crashes, for two, four and seven nodes",
    points=2,
    source="Figure 3",
    invariants=INVARIANTS,
)
def other_sizes_crash(program):
    for nodes, count in ((2, 60), (4, 60), (7, 20)):
        limits = Walk(steps_max=50 + 15 * nodes, restarts=4, cuts=3, duplicates=True)
        walks(program, shop(ROLE, nodes, 2, 2), count=count, limits=limits, **RULES)


@checks(
    "9.P",
    "the cluster is safe under random node and network faults, and then recovers",
    points=3,
    source="Figure 3",
    invariants=INVARIANTS,
)
def whatever_happens(program):
    end = Liveness("all state machines are equal and hold every acknowledged command", all_sell, 8_000)
    portfolio(
        program,
        shop(ROLE, 5, 30, 30, gap_ms=30),
        liveness=end,
        kinds=LINKS + NODES,
        target=leader_in,
        until_ms=2_000,
        events=60_000,
        **RULES,
    )


@checks(
    "9.P",
    "all nodes repeatedly crash in the middle of a handler",
    points=2,
    source="Figure 3",
    invariants=INVARIANTS,
)
def all_crash_in_the_act(program):
    def play(run):
        chance, nodes = Stream(run.seed, "in the act"), run.system.node_ids
        for _ in range(10):
            run.run(run.now_ms + chance.between(100, 500))
            for id in nodes:
                run.crash_within(id, chance.below(5))
            run.run(run.now_ms + 60)
            for id in nodes:
                run.crash_within(id, None)
                run.restart(id)
        mend(run)
        expect_sold(run, len(sold(run)) + 1, "all faults ended")
        expect_same_books(run, nodes, "all faults ended")

    link = Link(delay_ms=(1, 20), duplication=0.1, tail=0.1, tail_ms=700)
    needs = ("crash within a handler", "restart", "late", "duplication")
    play_all(program, shop(ROLE, 3, 99, 99, gap_ms=80), play, runs=8, link=link, needs=needs)
