"""Lab 12, part two_phase_commit, hidden checks: many questions to one node, with a model beside it.

Names, amounts and faults are drawn from the trial's seed, so nothing can be learnt by heart.
"""

from __future__ import annotations

from checks_b_two_phase_commit import (
    AT,
    HERE,
    SHARDS,
    THERE,
    coordinator,
    decisions,
    is_whole,
    participant,
    payment,
    payments,
    spelled,
    submit,
    versions,
    vote,
    votes,
)
from given import Ask, Decision

from labkit import Walk, checks, expect, expect_equal, seeded_random, walks


@checks("12.4", "random Prepares, decisions, duplicates and crashes: votes and versions are correct",
        points=3)  # fmt: skip
def any_transactions(program):
    draw = seeded_random()
    for _ in range(5):
        node, names = participant(program), [f"{draw.getrandbits(24):x}" for _ in range(4)]
        known, prepared, decided, lists = {}, {}, {}, {}
        for turn in range(45):
            what = draw.choice(("new", "new", "again", "decide", "decide", "told again", "crash"))
            if what == "new":
                name = f"k1/c{turn}.1"
                known[name] = tuple((key, 100 * turn + at) for at, key in enumerate(draw.choices(names, k=draw.randint(1, 3))))
            elif what in ("again", "told again") and known:
                name = draw.choice(sorted(known))
            elif what == "decide" and known:
                name = draw.choice(sorted(prepared) or sorted(known))
            else:
                node.restart()
                continue
            if what in ("new", "again"):
                taken = {key for other in prepared.values() for key, _ in other}
                wanted = name in prepared or (name not in decided and taken.isdisjoint(key for key, _ in known[name]))
                got = vote(node, name, *known[name])
                if name in decided:
                    expect(got is not True or decided[name],
                           f"{name} had aborted, but s1 voted yes on a duplicate of its Prepare")  # fmt: skip
                else:
                    expect(got == wanted,
                           f"the keys {sorted(taken)} should be locked, and {name} writes "
                           f"{[key for key, _ in known[name]]}; s1 voted {spelled(got)}, expected "
                           f"{spelled(wanted)}")  # fmt: skip
                    prepared |= {name: known[name]} if wanted else {}
                    if not wanted:
                        del known[name]  # its coordinator will abort it; what is said to a copy does not matter
                continue
            if name not in decided:
                decided[name] = turn + 1 if name in prepared and draw.random() < 0.6 else None
                done = prepared.pop(name, ())
                for key, value in done if decided[name] else ():
                    lists[key] = (*lists.get(key, ()), (decided[name], value))
            node.deliver("k1", Decision(name, decided[name]))
            got = {key: value for key, value in versions(node).items() if value}
            expect_equal(
                got,
                lists,
                f"after {name} {'committed' if decided[name] else 'aborted'}, self.versions is wrong",
            )


@checks("12.5", "random votes, Asks and crashes: each transaction has one decision, and it is the right one",
        points=3)  # fmt: skip
def any_votes(program):
    draw = seeded_random()
    for _ in range(6):
        node, told, yes, running = coordinator(program), {}, {}, {}
        for turn in range(50):
            name = f"k1/c1.{draw.randint(1, 4 + turn // 8)}"
            what = draw.choice(("submit", "yes", "yes", "yes", "no", "silence", "ask", "crash"))
            shards = running.get(name, set())
            if what == "submit":
                submit(node, name, SHARDS)
                if name not in told:
                    running[name] = set(SHARDS)
                    yes.setdefault(name, set())
            elif what == "crash":
                node.restart()
                yes, running = {}, {}
            elif what == "ask":
                node.deliver(draw.choice(SHARDS), Ask(name))
                if name not in told and name not in running:
                    told[name] = "aborted"
            elif what == "silence":
                if ("votes", name) in node.timers:
                    node.fire(("votes", name))
                    told.setdefault(name, "aborted")
            else:
                shard = draw.choice(SHARDS)
                votes(node, name, **{shard: what == "yes"})
                if shards and name not in told:
                    yes[name] |= {shard} if what == "yes" else set()
                    if what == "no" or yes[name] == shards:
                        told[name] = "committed" if what == "yes" else "aborted"
            times = {time for member in ("c1", *SHARDS) for time in decisions(node, name, member)}
            expect(len(times) <= 1, f"k1 announced different decisions for {name}: {times}")
            got = {None: "aborted"}.get(next(iter(times)), "committed") if times else None
            expect(got in (None, told.get(name)),
                   f"after the last step ({what}), k1 has announced that {name} {got}, but it should be "
                   f"{told.get(name, 'undecided')}")  # fmt: skip


@checks("12.A", "transactions are atomic, with more transfers and crashes", points=3)
def atomic_among_many(program):
    limits = Walk(steps_max=200, timers=40, restarts=4, cuts=4, duplicates=True)
    crowd = payments(
        [payment(5, HERE, THERE), payment(3, HERE, AT["s1"][1])], [payment(7, THERE, HERE)], [payment(11, AT["s2"][1], HERE)]
    )
    walks(program, crowd, count=400, limits=limits, judge=is_whole)
