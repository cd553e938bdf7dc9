"""Lab 05, hidden checks of part a: the same rules as the public ones, over more of what may happen.

Ids, values, orders and faults are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

from checks import far_apart, irregular, is_regular, planned, rough_play, shelves, shop, store_of
from given import REPAIR, Query, QueryReply, Update, UpdateReply

from labkit import Link, Walk, checks, expect, scenarios, seeded_random, walks


@checks("5.1", "writes wait for W replicas, with random N, W and duplicates", points=2)
def any_confirmations(program):
    draw = seeded_random()
    for _ in range(30):
        n = draw.randint(1, 5)
        w = draw.randint(1, n)
        node, heard = store_of(program, f"OneR1W{w}", n, id=f"c{draw.randint(1, 40)}"), set()
        operation = node.invoke("write", None, draw.choice(("", f"value {n}")))
        phase = node.sent_to("n1", Update).phase
        while len(heard) < w:
            expect(
                node.outcome(operation) is None,
                f"N = {n}, W = {w}: the write completed after acknowledgements from only {sorted(heard)}",
            )
            heard.add(draw.choice(shelves(n)))
            node.deliver(
                sorted(heard)[draw.randrange(len(heard))], UpdateReply(phase)
            ) if draw.random() < 0.3 and len(heard) < w else None
            for replica in sorted(heard):
                node.deliver(replica, UpdateReply(phase))
        expect(
            node.outcome(operation) == ("ok", None),
            f"N = {n}, W = {w}: {sorted(heard)} acknowledged the write; its outcome is "
            f"{node.outcome(operation)}, expected ('ok', None)",
        )


@checks("5.2", "reads return the newest of R replies, with random N, R and tags", points=2)
def any_answers(program):
    draw = seeded_random()
    for _ in range(40):
        n = draw.randint(1, 5)
        r = draw.randint(1, n)
        node, found = store_of(program, f"OneR{r}W1", n), {}
        operation = node.invoke("read")
        phase = node.sent_to("n1", Query).phase
        for replica in draw.sample(shelves(n), r):
            expect(
                node.outcome(operation) is None,
                f"N = {n}, R = {r}: the read completed after replies from only {sorted(found)}",
            )
            tag = draw.randint(8, 11), draw.choice(("c1", "c2", "c10"))
            found[replica] = tag, f"{tag}"
            for _ in range(draw.randint(1, 2) if len(found) < r else 1):
                node.deliver(replica, QueryReply(phase, *found[replica]))
        wanted = max(found.values())[1]
        expect(
            node.outcome(operation) == ("ok", wanted),
            f"N = {n}, R = {r}: the replies were {found}; the outcome of the read is "
            f"{node.outcome(operation)}, expected ('ok', {wanted!r})",
        )


@checks("5.3", "new tags are unique and exceed random known tags", points=2)
def any_known_tags(program):
    draw, taken = seeded_random(), {}
    for id in ("c1", "c2", "c12"):
        node = store_of(program, "ManyR2W2", 5, id=id)
        for turn in range(15):
            node.invoke("write", None, f"{id}.{turn}")
            phase = node.sent_to("n1", Query).phase
            told = [(draw.randint(0, 4 + turn), draw.choice(("c1", "c2", "c12"))) for _ in range(2)]
            for replica, tag in zip(draw.sample(shelves(5), 2), told, strict=True):
                node.deliver(replica, QueryReply(phase, tag, f"{tag}"))
            update = node.sent_to("n1", Update)
            expect(
                update.value == f"{id}.{turn}",
                f"{id} received the tags {told}, but sent no update for this write; its last update was "
                f"{update}",
            )
            expect(
                update.tag not in taken,
                f"{update.value} and {taken.get(update.tag)} were both written with the tag {update.tag}",
            )
            expect(
                update.tag[1] == id and update.tag[0] > max(told)[0],
                f"{id} received the tags {told} and chose {update.tag}; expected its own id and a higher "
                "number",
            )
            taken[update.tag] = update.value
            for replica in shelves(5)[: draw.choice((1, 2))]:
                node.deliver(replica, UpdateReply(update.phase))
            if node.timers:
                node.fire()


@checks("5.4", "stale replicas are repaired, with random early and late replies", points=2)
def any_repairs(program):
    draw = seeded_random()
    for _ in range(40):
        node, found, told = store_of(program, f"R{draw.randint(1, 4)}W2", 5), {}, set()
        operation = node.invoke("read")
        phase = node.sent_to("n1", Query).phase
        for replica in draw.sample(shelves(5), draw.randint(4, 5)):
            tag = draw.randint(9, 11), draw.choice(("c1", "c2"))
            before = len(node.sent)
            found[replica] = tag, f"{tag}"
            node.deliver(replica, QueryReply(phase, *found[replica]))
            if node.outcome(operation):
                told |= _expect_repairs(found, node.sent[before:], told)


def _expect_repairs(found, sent, told):
    """Who lags behind gets the newest, once at least; returns who was `told` what in this turn."""
    newest = max(found.values())
    lagging = {replica for replica, pair in found.items() if pair != newest}
    wrong = [item for item in sent if item[0] not in lagging or item[1] != Update(REPAIR, *newest)]
    expect(
        not wrong,
        f"the replies were {found}; c1 sent {wrong[:1]}, expected only repairs with {newest} to "
        f"{sorted(lagging)}",
    )
    sent_to = {to for to, _ in sent}
    missing = {replica for replica in lagging - sent_to if (replica, newest) not in told}
    expect(
        not missing,
        f"the replies were {found}; c1 repaired {sorted(sent_to)}, but not {sorted(missing)}",
    )
    return {(to, newest) for to in sent_to}


@checks("5.5", "quorum sizes are correct for up to twelve replicas", points=2)
def any_demands(program):
    draw = seeded_random()
    for _ in range(120):
        n = draw.randint(1, 12)
        a, b = draw.randrange(n), draw.randrange(n)
        chosen = planned(program, n, a, b)
        expect(
            (chosen is None) == (a + b >= n),
            f"choose_quorums({n}, {a}, {b}) returned {chosen}, expected "
            f"{'None' if a + b >= n else 'a pair (r, w)'}",
        )
        if chosen:
            r, w = chosen
            expect(
                1 <= r <= n - a and 1 <= w <= n - b and r + w > n,
                f"choose_quorums({n}, {a}, {b}) returned {chosen}, expected 1 <= r <= {n - a}, 1 <= w <= "
                f"{n - b} and r + w > {n}",
            )


@checks("5.Q", "the register is regular for random sizes with R + W > N", points=3)
def regular_for_any_numbers(program):
    draw = seeded_random()
    for _ in range(8):
        n = draw.randint(2, 5)
        r = draw.randint(1, n)
        w = draw.randint(n - r + 1, n)
        turns = ["".join(draw.choice("wr") for _ in range(5)) for _ in range(3)]
        limits = Walk(steps_max=180, demotions=12, timers=3, duplicates=True)
        walks(program, shop(f"R{r}W{w}", n, *turns), count=50, limits=limits, judge=is_regular)
        link = Link(delay_ms=(1, 40), loss=0.03, duplication=0.2, tail=0.15, tail_ms=400)
        scenarios(
            program,
            shop(f"R{r}W{w}", n, *turns, "rrrrrrrr"),
            rough_play,
            runs=10,
            link=link,
            judge=is_regular,
        )


@checks("5.Q", "reads can be stale for random sizes with R + W <= N", points=2)
def stale_for_any_numbers(program):
    draw = seeded_random()
    for _ in range(8):
        n = draw.randint(2, 5)
        r = draw.randint(1, n - 1)
        w = draw.randint(1, n - r)

        def play(run, n=n, r=r, w=w):
            far_apart(run, n, r, w)
            run.run(120)
            expect(
                irregular(run.history),
                f"N = {n}, R = {r}, W = {w}: a reader far from the writer saw no stale value; the client "
                "waits for more replies than it needs",
            )

        scenarios(program, shop(f"OneR{r}W{w}", n, "w", "rrrr"), play, runs=1)
