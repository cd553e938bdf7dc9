"""Lab 12, part shards, hidden checks: the same rules as the public ones, over more of what may happen.

Names, plans and faults are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

from checks import KEY, SERVERS, copies, full, letters, owned, owners, served, server, there_and_back
from given import SHARDS, Confirmed, Plan, Request, Shard

from labkit import Walk, checks, expect, seeded_random, walks


@checks("12.1", "random servers: keys move only to the server that joins", points=2)
def any_towns(program):
    draw = seeded_random()
    keys = [f"{draw.getrandbits(40):x}" for _ in range(60)]
    for _ in range(6):
        town = tuple(f"{draw.getrandbits(30):x}" for _ in range(draw.randint(1, 6)))
        newcomer = f"{draw.getrandbits(30):x}"
        before, after = owners(program, keys, town), owners(program, keys, (newcomer, *town))
        for key in keys:
            expect(after[key] in (before[key], newcomer),
                   f"when {newcomer} joined {town}, {key} moved from {before[key]} to {after[key]}")  # fmt: skip


@checks("12.2", "random configurations, acknowledgements and crashes: the right shards are served and sent", points=3)
def any_plans(program):
    draw = seeded_random()
    for _ in range(4):
        node = server(program, home=[full(number) for number in range(SHARDS)])
        plan, home, gone = Plan(1, owned()), set(range(SHARDS)), {}
        for _ in range(25):
            what = draw.choice(("plan", "plan", "old plan", "confirm", "crash"))
            if what == "plan":
                plan = Plan(plan.number + draw.randint(1, 3), tuple(draw.choice(SERVERS) for _ in range(SHARDS)))
                gone |= {number: (plan.owners[number], plan.number) for number in home if plan.owners[number] != "s1"}
                home -= gone.keys()
                node.deliver("r1", plan)
            elif what == "old plan" and plan.number > 1:
                node.deliver("r1", Plan(draw.randint(1, plan.number - 1), owned(*["s2"] * SHARDS)))
            elif what == "confirm" and gone:
                number = draw.choice(sorted(gone))
                to, by = gone.pop(number)
                node.deliver(to, Confirmed(by, number))
            elif what == "crash":
                node.restart()
                if node.observe()["plan"] != plan:  # it moved no shard, so it need not be on disk
                    node.deliver("r1", plan)
            expect_places(node, home, gone, what)


def expect_places(node, home, gone, last):
    """These shards are served; those, and no others, are on their way, by the right plan."""
    for number in range(SHARDS):
        got = served(node, number)
        expect((got == "abc") == (number in home),
               f"after the last step ({last.replace('plan', 'configuration')}), s1 should serve exactly "
               f"the shards {sorted(home)}; its reply to a read of shard {number} was {got!r}")  # fmt: skip
    for server_ in SERVERS[1:]:
        copies(node, server_, fire=False)
    if "push" in node.timers:
        node.fire("push")
    for server_ in SERVERS[1:]:
        sent = {(copy.number, copy.plan) for copy in copies(node, server_, fire=False)}
        wanted = {(number, by) for number, (to, by) in gone.items() if to == server_}
        expect(sent == wanted,
               f"s1 sent {server_} the (shard, configuration) pairs {sorted(sent)}, expected "
               f"{sorted(wanted)}")  # fmt: skip


@checks("12.3", "random handoffs and duplicates: a shard is installed exactly once for each handoff", points=3)
def any_visits(program):
    draw = seeded_random()
    for _ in range(5):
        node, text, number, here = server(program, "s2", plan=Plan(1, owned())), "", 1, False
        visits = []
        for turn in range(24):
            what = draw.choice(("move", "write", "late copy", "late copy", "crash"))
            if what == "move" and here:
                number += 1
                node.deliver("r1", Plan(number, owned("s1")))
                node.deliver("s1", Confirmed(number, 0))
                here = False
            elif what == "move":
                number += 1
                if draw.random() < 0.5:
                    node.deliver("r1", Plan(number, owned("s2")))
                visits.append(full(0, plan=number, text=text))
                node.deliver("s1", visits[-1])
                node.deliver("r1", Plan(number, owned("s2")))
                here = True
            elif what == "write":
                letter = chr(97 + turn)
                node.deliver("c2", Request(100 * (number + 1) + turn, KEY[0], letter))
                text += letter
                text = text if here else text[:-1]
            elif what == "late copy" and visits:
                node.deliver("s1", draw.choice(visits))
            elif what == "crash":
                node.restart()
            got = _read(node)
            wanted = text if here else None
            expect(got == wanted,
                   f"shard 0 should {'be' if here else 'not be'} at s2, after {len(visits)} handoffs to "
                   f"it; after the last step ({what.replace('copy', 'duplicate')}), the value is {got!r}, "
                   f"expected {wanted!r}")  # fmt: skip


def _read(node):
    """The text in shard 0, by the node's own view, if it is at home there."""
    shard: Shard | None = dict(node.observe()["home"]).get(0)
    return None if shard is None else dict(shard.entries).get(KEY[0], "")


@checks("12.M", "no append is lost or duplicated, with more servers and crashes", points=3)
def moves_among_many(program):
    for servers, text in ((("s1", "s2", "s3"), "abc"), (("s1", "s2", "s3", "s4"), "abcde")):
        limits = Walk(steps_max=160, timers=25, restarts=3, cuts=2, duplicates=True)
        walks(program, there_and_back(text, servers), count=200, limits=limits, derive=[letters])
