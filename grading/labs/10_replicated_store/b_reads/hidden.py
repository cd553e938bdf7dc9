"""Hidden checks for lab 10b: random rounds, clocks, cluster sizes and faults."""

from __future__ import annotations

from checks import (
    INVARIANTS,
    LOSSY,
    RULES,
    agree,
    expect_leader,
    leads,
    mend,
    play_all,
    replies,
    split,
    store,
    under_trouble,
)
from checks_b_reads import LEASE_MS, MODES, PUT, ask, beat, elected, lease_is, newsroom, reads, ready
from given import NOOP, LogEntry, Ping, Pong, Reply, Request

from labkit import Walk, checks, expect, expect_equal, seeded_random, walks
from labkit.testing import Stream


@checks("10.4", "a new leader appends and commits a no-op for any log and cluster size", points=2)
def any_log_gets_a_noop(program):
    draw = seeded_random()
    for _ in range(12):
        log, nodes = (PUT,) * draw.randint(0, 5), draw.choice((3, 5, 7))
        node = elected(program, log=log, nodes=nodes)
        got = tuple(node.observe()["log"])
        expect(
            len(got) == len(log) + 1 and got[-1] == LogEntry(2, NOOP),
            f"n1 was elected among {nodes} nodes with a log of length {len(log)}; its log is {got}, expected "
            "one more entry, a no-op of term 2",
        )
        agree(node, len(log) + 1, *node.system[1 : nodes // 2 + 1])
        said = node.observe()["commit_index"]
        expect(
            said == len(log) + 1,
            f"a majority of the {nodes} nodes has n1's whole log; commit_index is {said}, "
            f"expected {len(log) + 1}",
        )


@checks("10.6", "reads are served correctly in whatever order rounds are confirmed", points=3)
def any_rounds(program):
    draw = seeded_random()
    for _ in range(20):
        nodes = draw.choice((3, 5))
        node, best, begun, answered = ready(program, nodes=nodes), {}, {}, set()
        peers = node.system[1:nodes]
        for _ in range(14):
            if not begun or draw.random() < 0.4:
                number = len(begun) + 1
                begun[number] = ask(node, number, draw.choice(("x", "y")))
            else:
                peer, of = draw.choice(peers), draw.choice([0, *begun.values()])
                node.deliver(peer, Pong(2, of))
                best[peer] = max(of, best.get(peer, 0))
            confirmed = sorted([10**6, *(best.get(peer, 0) for peer in peers)])[nodes // 2]
            answered |= {number for number, of in begun.items() if of <= confirmed}
            got = sorted(reply.number for reply in replies(node))
            expect(
                got == sorted(answered),
                f"with {nodes} nodes, the reads started the rounds {begun} and the peers confirmed "
                f"{best}; n1 served the reads {got}, expected {sorted(answered)}",
            )
        left = sorted(read.number for read in reads(node))
        expect(
            left == sorted(set(begun) - answered),
            f"of the reads {sorted(begun)}, {sorted(answered)} were served; the pending reads are {left}, "
            "expected all the others",
        )


@checks("10.7", "the lease is correct for random rounds and delays", points=3)
def any_leases(program):
    draw = seeded_random()
    for _ in range(15):
        nodes = draw.choice((3, 5))
        node = ready(program, "LeaseStore", nodes=nodes, at_ms=500)
        now, peers, best = 500.0, node.system[1:nodes], {}
        sent = {node.sent_to("n2", Ping).round: 500.0}
        for _ in range(8):
            after = draw.randint(1, 60)
            now += after
            sent[beat(node, after)] = now
            peer, of = draw.choice(peers), draw.choice(list(sent))
            node.deliver(peer, Pong(2, of))
            best[peer] = max(of, best.get(peer, 0))
            confirmed = sorted([10**6, *(best.get(one, 0) for one in peers)])[nodes // 2]
            wanted = sent[confirmed] + LEASE_MS if confirmed else 0.01
            lease_is(
                node,
                wanted,
                f"with {nodes} nodes, the rounds were sent at {sent} and the peers confirmed {best}",
            )


@checks("10.8", "a read is served locally before the lease expires, and falls back to ReadIndex afterwards", points=2)
def any_moment(program):
    draw = seeded_random()
    for _ in range(15):
        node = ready(program, "LeaseStore", at_ms=draw.randint(100, 5_000))
        node.deliver(draw.choice(("n2", "n3")), Pong(2, node.sent_to("n2", Ping).round))
        after = draw.choice((draw.randint(0, int(LEASE_MS) - 3), draw.randint(int(LEASE_MS) + 2, 400)))
        node.pass_ms(after)
        node.deliver("c1", Request(4, "get", "x"))
        wanted = [Reply(4, True, "a", "n1")] if after < LEASE_MS else []
        expect_equal(
            replies(node),
            wanted,
            f"a get arrived {after} ms after the last confirmed pings were sent; "
            "the list of replies to the client is wrong",
        )
        expect(
            len(reads(node)) == (not wanted),
            f"a get arrived {after} ms after the last confirmed pings were sent; self.reads is "
            f"{reads(node)}, expected {'no' if wanted else 'one'} pending read",
        )


@checks("10.R", "reads are linearizable for random cluster sizes and faults", points=3, invariants=INVARIANTS)
def any_trouble_three_ways(program):
    draw = seeded_random()
    for role in MODES:
        under_trouble(
            program, role, nodes=draw.choice((3, 5)), clients=draw.randint(2, 5), each=draw.randint(6, 10),
            link=LOSSY, runs=8, rounds=5, cuts=True, crashes=True, f=("append", "get", "get"), rules=RULES,
        )  # fmt: skip


@checks(
    "10.R",
    "leases: partitioned leaders serve no stale reads for any drift within the bound",
    points=3,
    invariants=INVARIANTS,
)
def any_clocks(program):
    def play(run):
        chance = Stream(run.seed, "clocks")
        for id in run.system.node_ids:
            run.set_clock(id, skew_ms=chance.between(-200, 9_000), drift_ppm=chance.between(-45_000, 45_000))
        for _ in range(3):
            expect_leader(run, "the network is connected")
            run.run(run.now_ms + chance.between(50, 400))
            split(run, leads(run), "r0", "r1")
            run.run(run.now_ms + chance.between(300, 900))
            run.heal()
        mend(run)

    system = newsroom("LeaseStore", nodes=3, writes=70, looks=80, readers=2)
    play_all(program, system, play, runs=16, needs=("partition", "clock"), rules=RULES)


@checks("10.R", "ReadIndex: no stale reads under longer random schedules", points=2, invariants=INVARIANTS)
def longer_orders_of_reads(program):
    for role, clients, each in (("IndexStore", 3, 3), ("LateStore", 2, 4)):
        limits = Walk(steps_max=190, restarts=2, cuts=1, duplicates=True, timers=18, demotions=8)
        walks(program, store(role, 3, clients, each, f=("append", "get")), count=80, limits=limits, **RULES)
