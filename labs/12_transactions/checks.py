"""Lab 12a, public checks.  The grader reruns them with other seeds, and adds hidden checks."""

from __future__ import annotations

from statistics import mean, median
from unittest.mock import patch

from given import SHARDS, Confirmed, Plan, Reply, Request, Shard, shard_of

from labkit import (
    Bounds,
    CheckViolation,
    Link,
    Model,
    Requirement,
    System,
    Walk,
    calm,
    checks,
    expect,
    expect_equal,
    linearizable,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Counterexample, Experiment, LocalProgram, NotComparable, replay_steps, stuck, trial

RING = "Karger et al. 1997, section 4; DeCandia et al. 2007, section 4.2"
KEYS = [f"account {number}" for number in range(400)]
SERVERS = ("s1", "s2", "s3")
AT_THE_SEAM = [f"account {number}" for number in (
    5810, 7102, 9149, 5133, 8517, 9508, 3596, 7237, 1142, 5081, 3496, 4695, 5473, 9385, 6436, 5321,
    6714, 7492, 1572, 5190, 6019, 4243, 3112, 1601, 2483, 7178, 6857, 2601, 9137, 8435, 9903, 3043,
    4156, 5703, 8356, 3858, 824, 6926, 9746, 4158, 8077, 5486, 7179, 5573, 177, 2296, 5623, 8532,
    3150, 2656, 3662, 4416, 3685, 5440, 9693, 2379, 5971, 7335, 2497, 5272, 7527, 1102, 5326, 2887,
    7072, 573, 729, 8883, 5658, 2041, 1945, 4232, 3853, 8477, 8796, 144, 2301, 4844, 594, 5631,
)]  # fmt: skip
"""Of 10,000 keys, the first and last 40 on the ring.  They are listed because every check loads this file."""
KEY = {shard_of(name): name for name in KEYS}
"""A key of each shard."""

MOVES_AT_ONCE = Requirement("a shard starts moving as soon as its server knows that it belongs elsewhere")
WHOLE_SHARD = Requirement("a shard in transit carries all its state, and the number of the configuration that moves it")
SHARD_ON_DISK = Requirement("a shard is on disk before it is acknowledged", "whether you call self.keep(), and when")
COMPLETES = Requirement("every operation completes once the faults have ended")


# -- 12.1 The ring ---------------------------------------------------------------------------------


def owners(program, keys, servers):
    """The owner of each key, as the answer says it."""
    return {key: program.call("owner", key, servers) for key in keys}


def towns(count=8):
    """Five sets of so many servers, the first ones of each also without the last."""
    return [tuple(f"{town}-{number}" for number in range(count)) for town in ("oslo", "lima", "bonn", "pune", "york")]


def hash_in_another_process(value):
    """Imitate `hash` under another PYTHONHASHSEED, which affects only values that contain strings."""
    return hash(("another seed", value)) if "'" in repr(value) else hash(value)


@checks("12.1", "a key's owner depends only on the key and the set of servers", points=2)
def one_owner(program):
    for servers in (("s1",), ("s2", "s1"), ("s1", "s11", "s111"), towns()[0]):
        keys = [*AT_THE_SEAM, *KEYS[:100], ""]
        found = owners(program, keys, servers)
        strange = next((key for key, owner in found.items() if owner not in servers), None)
        is_partly_unowned = None in found.values() and any(found.values())
        expect(strange is None,
               f"the owner of {strange!r} is {found.get(strange)!r}, which is not one of the servers "
               f"{servers}",
               rule=Requirement("the owner of every key is one of the servers"),
               look_at="keys beyond the last token" if is_partly_unowned else "")  # fmt: skip
        again = owners(program, keys, tuple(reversed(servers)))
        moved = next((key for key in found if found[key] != again[key]), None)
        expect(moved is None,
               f"{moved!r} belongs to {found.get(moved)}, but to {again.get(moved)} when the servers are "
               "listed in reverse order",
               look_at="whether two servers can get the same token, such as 's1' + '10' and 's11' + '0'"
               if "s11" in servers else "anything that depends on the order of `servers`, or varies between calls")
    if isinstance(program, LocalProgram) and "hash" not in program.namespace:
        here = owners(program, KEYS[:20], SERVERS)
        with patch.dict(program.namespace, hash=hash_in_another_process):
            there = owners(program, KEYS[:20], SERVERS)
        expect(here == there,
               "owner depends on the built-in hash(), which hashes strings differently in every process, so "
               "two machines would disagree about the owner of a key",
               look_at="place(text), which is the same on every machine")  # fmt: skip


@checks("12.1", "the load is balanced", points=1, source=RING,
        look_at="how many distinct tokens each server gets, and which token a key goes to, if you build a ring")
def spread_evenly(program):
    fullest = []
    for servers in towns():
        found = list(owners(program, KEYS, servers).values())
        fullest.append(max(map(found.count, servers)) * len(servers) / len(KEYS))
    expect(median(fullest) <= 1.45,
           f"with 8 servers and {len(KEYS)} keys, the busiest server owns {median(fullest):.2f} times the "
           "average; the limit is 1.45")  # fmt: skip


@checks("12.1", "when a server joins, it takes its share of the keys, and no other key moves", points=2, source=RING)
def few_keys_move(program):
    shares = []
    for servers in towns(9):
        before, after = owners(program, KEYS, servers[:-1]), owners(program, KEYS, servers)
        moved = [key for key in KEYS if before[key] != after[key]]
        shares.append(len(moved) / len(KEYS))
        astray = next((key for key in moved if after[key] != servers[-1]), None)
        if mean(shares) <= 0.2:
            expect(astray is None,
                   f"when {servers[-1]} joined, {astray!r} moved from {before.get(astray)} to "
                   f"{after.get(astray)}")  # fmt: skip
    expect(mean(shares) <= 0.2,
           f"when a ninth server joined, {mean(shares):.0%} of the keys moved; expected about 11%",
           look_at="whether the result depends on the number of servers, or on a server's index")  # fmt: skip
    for first, second, *newcomers in towns(6):
        before = owners(program, AT_THE_SEAM, (first, second))
        for newcomer in newcomers:
            after = owners(program, AT_THE_SEAM, (first, second, newcomer))
            astray = next((key for key in before if after[key] not in (before[key], newcomer)), None)
            expect(astray is None,
                   f"when {newcomer} joined, {astray!r}, which is close to where the ring wraps around, "
                   f"moved from {before.get(astray)} to {after.get(astray)}; keys may move only to the new "
                   "server",
                   look_at="keys beyond the last token")  # fmt: skip
    servers = ("s2", "s10", "db", "s1", "t7")
    after = owners(program, KEYS[:60], servers)
    for newcomer in servers:
        others = tuple(name for name in servers if name != newcomer)
        before = owners(program, KEYS[:60], others)
        astray = next((key for key in before if before[key] not in others or after[key] not in (before[key], newcomer)), None)
        expect(astray is None,
               f"{astray!r} belongs to {before.get(astray)} among {others}, and to {after.get(astray)} after "
               f"{newcomer} has joined; keys may move only to the new server",
               look_at="whether a server's tokens depend on the other servers, or on an earlier call")  # fmt: skip


# -- 12.2 Giving a shard away ----------------------------------------------------------------------


def owned(*owners, default="s1"):
    """Owners of shard 0, 1 and so on; the others belong to the first server."""
    return (*owners, *(default,) * (SHARDS - len(owners)))


def full(number, plan=1, text="abc"):
    """A shard that has a text, and remembers its last answer to c1."""
    return Shard(plan, number, ((KEY[number], text),), (("c1", Reply(7, text)),))


def server(program, id="s1", *, plan=None, home=(), leaving=(), arrived=(), disk=None):
    """A server of three that has booted from a disk with these shards, or from this disk."""
    arrived = arrived or tuple((shard.number, shard.plan) for shard in home if shard.plan > 1)
    disk = disk or {"plan": plan or Plan(1, owned()), "home": tuple(home), "leaving": leaving, "arrived": arrived}
    others = tuple(other for other in SERVERS if other != id)
    return node_harness(program, "ShardServer", id, peers=others, clients=("c1", "c2", "r1"), storage=disk)


def served(node, number, letters="", client="c2"):
    """What the server answers to one request for a key of this shard, or None."""
    node.asked = getattr(node, "asked", 10) + 1
    before = len(node.all_sent_to(client, Reply))
    node.deliver(client, Request(node.asked, KEY[number], letters))
    replies = node.all_sent_to(client, Reply)[before:]
    return replies[-1].text if replies else None


def copies(node, server, *, fire=True):
    """The copies of shards that have been sent to `server` since the last look; the timer may help."""
    if fire and "push" in node.timers:
        node.fire("push")
    seen = getattr(node, "looked", {})
    known = node.all_sent_to(server, Shard)
    node.looked = {**seen, server: len(known)}
    return known[seen.get(server, 0) :]


def expect_sent(sent, wanted, story, look_at=""):
    """Expect that `sent` holds copies of the shard `wanted`, and nothing else.  `look_at` applies if it is empty."""
    expect(sent, f"{story}; s1 did not send it shard {wanted.number}", look_at)
    for copy in sent:
        expect(copy.number == wanted.number, f"{story}; s1 sent it shard {copy.number}, expected {wanted.number}")
        expect_equal(copy, wanted, f"{story}; s1 sent a wrong copy of shard {copy.number}", rule=WHOLE_SHARD)


@checks("12.2", "a server stops serving exactly the shards that are assigned elsewhere", points=2,
        look_at="which shards remain in self.home")  # fmt: skip
def stops_serving(program):
    node = server(program, home=[full(0), full(1), full(2)])
    node.deliver("r1", Plan(2, owned("s2", "s1", "s3")))
    for number, wanted in ((0, None), (1, "abc"), (2, None)):
        got = served(node, number)
        expect(got == wanted,
               "configuration 2 assigns shards 0, 1 and 2 to s2, s1 and s3; s1's reply to a read of shard "
               f"{number} was {got!r}, expected {wanted!r}")  # fmt: skip
    node = server(program, "s2", plan=Plan(2, owned("s2")), home=[full(0, plan=2)])
    node.deliver("r1", Plan(3, owned("s1")))
    expect(served(node, 0) is None, "configuration 3 moves shard 0 from s2 to s1, but s2 still serves it")


def fail_for_older_plan(program, plan):
    """Fail because `plan` moved shard 1. If that also happens without the other shards, report that case."""
    steps = len(trial().taken)
    node = server(program, plan=Plan(3, owned()), home=[full(1, plan=9)])
    node.deliver("r1", plan)
    if not (copies(node, "s2", fire=False) or copies(node, "s2")):
        trial().end_steps_at(steps)
    expect(False,
           "shard 1 arrived at s1 under configuration 9, but s1 handed it off because of the older configuration 7",
           look_at="shard.plan, the configuration that last moved the shard", rule=ignores_the_past)  # fmt: skip


@checks("12.2", "each shard that moves is sent to its new owner until it is acknowledged", points=3)
def sends_copies(program):
    node = server(program, home=[full(0), full(1)])
    served(node, 0, "d", client="c1")
    node.deliver("r1", Plan(2, owned("s2")))
    wanted = Shard(2, 0, ((KEY[0], "abcd"),), (("c1", Reply(11, "abcd")),))
    for after, look_at in (
        ("", "self.leaving, and whether you call self.push()"),
        (", and it is time to retry", "self.leaving, which self.push() retries from"),
        (", and s1 has crashed", "whether you call self.keep() after changing self.leaving"),
    ):
        if "crash" in after:
            node.restart()
        story = f"configuration 2 assigns shard 0 to s2, which has not acknowledged it{after}"
        expect_sent(copies(node, "s2"), wanted, story, look_at)
    expect(not copies(node, "s3"), "configuration 2 assigns shard 0 to s2, but s1 sent a shard to s3")
    copies(node, "s2")
    node.deliver("s2", Confirmed(2, 0))
    node.deliver("r1", Plan(2, owned("s2")))
    expect(not copies(node, "s2"),
           "s2 had acknowledged shard 0, but s1 sent it again after a duplicate of the configuration")  # fmt: skip
    home = [full(0), full(1, plan=9), Shard(1, 2, (), ()), full(3), full(4, plan=3), full(5, plan=2)]
    node = server(program, plan=Plan(3, owned()), home=home)
    plan = Plan(7, ("s3", "s2", "s2", "s1", "s2", "s3"))
    node.deliver("r1", plan)
    for to, numbers in (("s2", (2, 4)), ("s3", (0, 5))):
        sent = copies(node, to)
        got = sorted({copy.number for copy in sent})
        if 1 in got:
            fail_for_older_plan(program, plan)
        expect(got == list(numbers),
               "s1 had all six shards: shard 1 arrived under configuration 9, and shard 2 is empty. "
               f"After {plan}, s1 sent {to} the shards {got}, expected {list(numbers)}")  # fmt: skip
        for number in numbers:
            wanted = Shard(7, number, home[number].entries, home[number].answered)
            story = f"s1 had shard {number} since configuration {home[number].plan}; configuration 7 assigns it to {to}"
            expect_sent([copy for copy in sent if copy.number == number], wanted, story)


@checks("12.2", "a later configuration does not change a handoff that is in progress", points=1,
        look_at="what happens to self.leaving when the next configuration arrives")  # fmt: skip
def keeps_the_way(program):
    node = server(program, home=[full(0), full(1)])
    node.deliver("r1", Plan(2, owned("s2", "s1")))
    copies(node, "s2")
    node.deliver("r1", Plan(3, owned("s3", "s3")))
    old, new = copies(node, "s2"), copies(node, "s3")
    expect(old and {copy.number for copy in old} == {0},
           "shard 0 was in transit to s2 when configuration 3 assigned it to s3; s2 may already have it, "
           f"so s1 must keep sending it to s2, but s1 sent {old or 'nothing'}")  # fmt: skip
    expect({copy.number for copy in new} == {1},
           f"configuration 3 moves only shard 1 from s1 to s3, but s1 sent s3 {new or 'nothing'}",
           rule=None if any(copy.number == 0 for copy in new) else MOVES_AT_ONCE)  # fmt: skip
    node.deliver("r1", Plan(4, owned("s1", "s3")))
    expect(served(node, 0) is None,
           "shard 0 is in transit to s2, which may already have it, but s1 served its old copy when "
           "configuration 4 assigned the shard back to s1")  # fmt: skip


@checks("12.2", "a shard can be handed off more than once", points=1,
        look_at="state left over from the previous handoff")  # fmt: skip
def leaves_again(program):
    node = server(program, home=[full(0, plan=3, text="new")], leaving=((0, ("s2", full(0, plan=2, text="old"))),), arrived=((0, 3),))
    node.deliver("r1", Plan(4, owned("s3")))
    copies(node, "s2")
    got = copies(node, "s3")
    expect(got and set(got) == {full(0, plan=4, text="new")},
           "s1 handed off shard 0 under configuration 2 and missed the acknowledgement; the shard "
           "returned with new data under configuration 3, and 4 assigns it to s3; s1 should send the new "
           f"data, but sent {got[-1] if got else 'nothing'}")  # fmt: skip
    arrived = dict(node.observe()["arrived"])
    expect(arrived == {0: 3},
           f"shard 0 arrived under configuration 3 and has left again; self.arrived is {arrived}, so a "
           "late duplicate could be installed",
           rule=Requirement("on_plan leaves self.arrived unchanged"))  # fmt: skip


@checks("12.2", "an outdated configuration never moves a shard", points=2)
def ignores_the_past(program):
    node = server(program, home=[full(0)])
    node.deliver("r1", Plan(4, owned("s1")))
    node.deliver("r1", Plan(3, owned("s2")))
    expect(served(node, 0) == "abc",
           "configuration 4 keeps shard 0 on s1, but s1 handed it off when configuration 3 arrived late",
           look_at="when self.plan is updated, and how its number is compared with plan.number")  # fmt: skip
    node = server(program, "s2", plan=Plan(3, owned("s1")), home=[full(0, plan=5)])
    node.deliver("r1", Plan(4, owned("s1")))
    expect(served(node, 0) == "abc" and not copies(node, "s1"),
           "shard 0 arrived at s2 under configuration 5, but s2 handed it off because of the older "
           "configuration 4",
           look_at="shard.plan, the configuration that last moved the shard")  # fmt: skip
    node.deliver("r1", Plan(6, owned("s3")))
    expect(served(node, 0) is None and copies(node, "s3"),
           "shard 0 arrived at s2 under configuration 5, and configuration 6 assigns it to s3, but s2 did "
           "not hand it off",
           rule=MOVES_AT_ONCE)  # fmt: skip
    node = server(program, "s2", plan=Plan(6, owned("s3")), home=[full(0, plan=5)])
    node.deliver("r1", Plan(6, owned("s3")))
    expect(served(node, 0) is None and copies(node, "s3"),
           "s2 already had configuration 6, which assigns shard 0 to s3, when the shard arrived under "
           "configuration 5; on_plan was called with configuration 6 again, but s2 did not hand it off",
           rule=MOVES_AT_ONCE, look_at="a configuration whose number equals self.plan.number")  # fmt: skip
    node = server(program, "s2", plan=Plan(4, owned("s1")), home=[full(0, plan=5)])
    node.deliver("r1", Plan(5, owned("s2")))
    expect(served(node, 0) == "abc",
           "shard 0 arrived at s2 ahead of configuration 5, which assigns it to s2, but s2 stopped serving it "
           "when that configuration arrived",
           rule=stops_serving)  # fmt: skip
    node, newest = server(program, home=[full(0)]), Plan(10, owned("s1"))
    for plan in (newest, Plan(2, owned("s2")), Plan(9, owned("s2"))):
        node.deliver("r1", plan)
        got = node.observe()["plan"]
        story = f"s1 had configuration 10, which keeps shard 0 on s1, when configuration {plan.number} arrived"
        story = "s1 received configuration 10, which keeps shard 0 on s1" if plan is newest else story
        expect_equal(
            got,
            newest,
            f"{story}; self.plan is wrong",
            rule=Requirement("self.plan is the newest configuration that the server has seen"),
        )
        expect(served(node, 0) == "abc", f"{story}; s1 no longer serves shard 0 with the value 'abc'")


@checks("12.2", "after a crash at any point, a shard is either served or in transit, never both", points=2,
        look_at="where you call self.keep(), relative to each change and to self.push()")  # fmt: skip
def gives_away_safely(program):
    node = server(program, home=[full(0), full(1)])
    disk, sent = dict(node.storage), False
    node.deliver("r1", Plan(2, owned("s2")))
    for effect in [("save", {}), *node.effects]:
        if effect[0] == "save":
            disk.update(effect[1])
        sent = sent or (effect[0] == "send" and isinstance(effect[2], Shard))
        home, leaving = 0 in {shard.number for shard in disk["home"]}, 0 in dict(disk["leaving"])
        expect(home != leaving,
               "after a crash in the middle of on_plan, shard 0 would be "
               f"{'in both self.home and' if home else 'in neither self.home nor'} self.leaving")  # fmt: skip
        expect(not (home and sent),
               "s1 sent shard 0 while its disk still had it in self.home; after a crash at that moment, "
               "two servers would serve it")  # fmt: skip
    node = server(program, home=[full(number) for number in range(4)])
    disk = dict(node.storage)
    node.deliver("r1", Plan(2, owned("s2", "s1", "s3", "s2")))
    for effect in node.effects:
        disk.update(effect[1] if effect[0] == "save" else {})
        home, leaving = sorted(shard.number for shard in disk["home"]), sorted(dict(disk["leaving"]))
        sent = effect[2].number if effect[0] == "send" and isinstance(effect[2], Shard) else None
        expect(sorted(home + leaving) == [0, 1, 2, 3] and sent not in home,
               f"s1 hands off shards 0, 2 and 3 and keeps shard 1; {'' if sent is None else f'when it sent shard {sent}, '}"
               f"its disk had {home} in self.home and {leaving} in self.leaving")  # fmt: skip
    expect(leaving == [0, 2, 3], f"s1 hands off shards 0, 2 and 3, but its disk has {leaving} in self.leaving")


# -- 12.3 Taking a shard in ------------------------------------------------------------------------


@checks("12.3", "a received shard is installed with all of its state", points=2)
def takes_in(program):
    for plan, when in ((Plan(2, owned("s2")), "after"), (None, "before")):
        node = server(program, "s2", plan=plan)
        node.deliver("s1", full(0, plan=2))
        text = served(node, 0)
        expect(text == "abc",
               f"shard 0, with the value 'abc', reached s2 {when} the configuration that moved it; "
               + ("s2 does not serve it" if text is None else f"a read returned {text!r}"),
               look_at="whether on_shard depends on self.plan" if when == "before" else "")  # fmt: skip
        node.deliver("c1", Request(7, KEY[0], "c"))
        text = served(node, 0)
        expect(text == "abc",
               f"s1 had already executed c1's request 7, and s2 received a retry of it; the value is {text!r}, "
               "expected 'abc'",
               look_at="the shard's deduplication table, `answered`")  # fmt: skip
        node.restart()
        text = served(node, 0)
        expect(text is not None, "s2 installed shard 0, but lost it in a crash", rule=SHARD_ON_DISK)
        expect(text == "abc", f"s2 installed shard 0 with the value 'abc', but has {text!r} after a crash",
               rule=SHARD_ON_DISK)  # fmt: skip
    leaving = ((4, ("s3", full(4, plan=3, text="old"))),)
    for shard in (full(4, plan=8), Shard(8, 4, (), ())):
        node = server(program, "s2", plan=Plan(3, owned(default="s3")), leaving=leaving, arrived=((4, 2),))
        node.deliver("s1", shard)
        got, sent = dict(node.observe()["home"]).get(4), node.all_sent_to("s1", Confirmed)
        story = ("s2 received shard 4 under configuration 2 and is still handing it off to s3, when s1 returns it "
                 f"under configuration 8{'' if shard.entries else ', empty'}")  # fmt: skip
        expect_equal(got, shard, f"{story}; self.home[4] is wrong", rule=taken_in_once if got is None else None)
        expect(set(sent) == {Confirmed(8, 4)},
               f"{story}; s2 responded with {sent or 'nothing'}, expected {Confirmed(8, 4)}", rule=confirms)


@checks("12.3", "every Shard message is acknowledged, with its own configuration number and shard number", points=2)
def confirms(program):
    node, disk = server(program, "s2", plan=Plan(2, owned("s2"))), {}
    for copy in ("the shard", "a duplicate", "a second duplicate"):
        before = len(node.all_sent_to("s1", Confirmed))
        disk = dict(node.storage)
        node.deliver("s1", full(0, plan=2))
        for effect in node.effects:
            disk.update(effect[1] if effect[0] == "save" else {})
            if effect[0] == "send" and isinstance(effect[2], Confirmed):
                expect(disk["home"],
                       "s2 acknowledged the shard before persisting it; if s1 deletes its copy and s2 "
                       "crashes, the shard is lost",
                       rule=SHARD_ON_DISK)  # fmt: skip
        sent = node.all_sent_to("s1", Confirmed)[before:]
        expect(set(sent) == {Confirmed(2, 0)},
               f"s1 sent {copy} under configuration 2; s2 responded with {sent or 'nothing'}, expected "
               f"{Confirmed(2, 0)}",
               look_at="what you send for a duplicate" if copy != "the shard" else "")  # fmt: skip
    node = server(program, "s2", plan=Plan(5, owned("s2")), home=[full(0, plan=5)], arrived=((0, 5),))
    node.deliver("s3", full(0, plan=3))
    sent = node.all_sent_to("s3", Confirmed)
    expect(set(sent) == {Confirmed(3, 0)},
           "s2 has had shard 0 since configuration 5, and s3 is still retrying its handoff from "
           f"configuration 3; s2 responded with {sent or 'nothing'}, expected {Confirmed(3, 0)}",
           look_at="where the configuration number in Confirmed comes from" if sent else "late duplicates")  # fmt: skip


@checks("12.3", "a shard is installed exactly once for each handoff", points=3,
        look_at="how you tell a new handoff from a duplicate, and what self.arrived holds")  # fmt: skip
def taken_in_once(program):
    node = server(program, "s2", plan=Plan(2, owned("s2")))
    node.deliver("s1", full(0, plan=2))
    served(node, 0, "d")
    node.deliver("s1", full(0, plan=2))
    text = served(node, 0)
    expect(text == "abcd",
           "s2 received shard 0, a client appended d, and then a duplicate of the shard arrived; the "
           f"value is {text!r}, expected 'abcd'")  # fmt: skip
    node.deliver("r1", Plan(3, owned("s1")))
    node.deliver("s1", Confirmed(3, 0))
    copies(node, "s1")
    for crash in ("", " after a crash"):
        node.deliver("s1", full(0, plan=2))
        expect(served(node, 0) is None and not copies(node, "s1"),
               "s2 received shard 0 under configuration 2 and returned it under 3, but it installed a "
               f"late duplicate from configuration 2{crash}")  # fmt: skip
        node.restart()
    node.deliver("r1", Plan(4, owned("s2")))
    node.deliver("s1", full(0, plan=4, text="abcdef"))
    text = served(node, 0)
    expect(text == "abcdef",
           "shard 0 returned to s2 under configuration 4 with the value 'abcdef', but s2's reply to a "
           f"read is {text!r}")  # fmt: skip
    node = server(program, "s2")
    node.deliver("s3", full(0, plan=10))
    served(node, 0, "d")
    for source, number in (("s3", 10), ("s1", 9), ("s3", 10), ("s1", 2), ("s1", 9), ("s1", 10)):
        node.deliver(source, full(0, plan=number))
        text = served(node, 0)
        expect(text == "abcd",
               "s2 has received shard 0 from configuration 10's handoff, and a client has appended 'd'; "
               f"after a late copy from configuration {number}, the value is {text!r}, expected 'abcd'")  # fmt: skip
    node.deliver("r1", Plan(11, owned("s1")))
    node.deliver("s3", full(0, plan=10))
    sent = copies(node, "s1")
    expect(sent and all(dict(copy.entries) == {KEY[0]: "abcd"} for copy in sent),
           f"a duplicate arrived while s2 was handing off the value 'abcd'; s2 sent s1 {sent}")  # fmt: skip
    expect(len(node.all_sent_to("s3", Confirmed)) >= 4,
           "s3 sent shard 0 four times, the last time after it had left s2, and one copy was not acknowledged",
           rule=confirms)  # fmt: skip


@checks("12.3", "a shard is installed even if a later configuration assigns it elsewhere", points=2)
def passes_on(program):
    node = server(program, "s2", plan=Plan(3, owned("s3")))
    node.deliver("s1", full(0, plan=2))
    sent = copies(node, "s3")
    expect(sent and set(sent) == {full(0, plan=3)},
           "shard 0 reached s2 under configuration 2, after configuration 3 had assigned it to s3; s2 "
           f"sent s3 {sent[-1] if sent else 'nothing'}, expected {full(0, plan=3)}",
           look_at="" if sent else "whether on_shard depends on self.plan")  # fmt: skip
    expect(served(node, 0) is None,
           "configuration 3 assigns shard 0 to s3, but s2 still serves it",
           rule=stops_serving)  # fmt: skip
    sent = node.all_sent_to("s1", Confirmed)
    expect(set(sent) == {Confirmed(2, 0)},
           f"s2 forwarded shard 0, which s1 had sent under configuration 2; it responded to s1 with "
           f"{sent or 'nothing'}, expected {Confirmed(2, 0)}",
           rule=confirms)  # fmt: skip


@checks("12.3", "duplicates are detected separately for each shard", points=1, look_at="how you index self.arrived")
def arrives_beside_others(program):
    node = server(program, "s2", plan=Plan(3, owned("s2", "s2")))
    node.deliver("s1", full(0, plan=3))
    node.deliver("s1", full(1, plan=2))
    for number in (0, 1):
        expect(served(node, number) == "abc",
               "shard 0 arrived under configuration 3, and then shard 1 under configuration 2; s2 does "
               f"not serve shard {number} with the value 'abc'")  # fmt: skip


@checks("12.3", "installing a shard is atomic across crashes", points=1,
        look_at="what is on disk after each self.keep()")  # fmt: skip
def taken_in_whole(program):
    node = server(program, "s2", plan=Plan(2, owned("s2")))
    disk = dict(node.storage)
    node.deliver("s1", full(0, plan=2))
    for effect in [effect for effect in node.effects if effect[0] == "save"]:
        disk = disk | effect[1]
        after = server(program, "s2", disk=disk)
        if served(after, 0, "d") is not None:
            after.deliver("s1", full(0, plan=2))
            text = served(after, 0)
            expect(text == "abcd",
                   "s2 crashed while installing shard 0, and served it after the restart; a client "
                   f"appended d, and then s1 resent the shard; the value is {text!r}, expected 'abcd'")  # fmt: skip
        else:
            after.deliver("s1", full(0, plan=2))
            expect(served(after, 0) == "abc",
                   "s2 crashed while installing shard 0, and did not have it after the restart; s1 resent the "
                   "shard, but s2 does not serve its value 'abc'")  # fmt: skip


# -- Part M: moving --------------------------------------------------------------------------------


class Texts(Model):
    """Letters are added to a text, and each answer is the whole text."""

    def apply(self, state, f, value):
        text = (state or "") + (value or "")
        return text, text


def letters(event):
    """Facts from the servers' answers: a letter is in the text once, and keeps its place."""
    if isinstance(event.data, Reply):
        for at, letter in enumerate(event.data.text):
            yield ("letter at position", at), letter
            yield ("position of letter", letter), at


letters.kinds = ("send",)


def there_and_back(letters="ab", servers=("s1", "s2")):
    """One shard that goes from the first server to the others and back, and a client that writes meanwhile."""
    plans = [("plan", None, owned(server, default=servers[0])) for server in (*servers[1:], servers[0])]
    work = {"c1": [("append", KEY[0], letter) for letter in letters], "r1": plans}
    return System.of(servers, "ShardServer", client="Registrar", workload=work)


def is_served(views):
    """The goal of a search for dead ends: somebody has shard 0 at home."""
    return any(0 in dict(view.get("home", ())) for view in views.values())


def no_dead_end(program, system, goal, bounds, what):
    """Fail the check if a run can come to where `goal` cannot be reached any more, though nothing fails from then on."""
    if not isinstance(program, LocalProgram):
        return
    experiment = Experiment(program, system)
    try:
        schedule = stuck(experiment, goal, bounds)
    except (NotComparable, LookupError) as reason:  # a counter of one's own never comes back to where it was
        trial().evidence.append(f"liveness search skipped: {reason}")
        return
    if schedule is not None:
        steps, current = tuple(replay_steps(experiment, schedule)[0]), trial()
        setup = {"kind": "by hand", "name": current.check.name}
        raise CheckViolation(what, Counterexample("", current.check.title, what, steps, len(steps), current.seed, setup))
    trial().evidence.append("progress is possible from every explored state")


@checks("12.M", "no append is lost or duplicated in any explored schedule", points=3)
def moves_in_any_order(program):
    whole = Bounds(restarts=1, cuts=True, states_max=8_000)
    model_check(program, there_and_back(), whole, "a shard moves to s2 and back", derive=[letters])
    limits = Walk(steps_max=120, timers=20, restarts=2, cuts=1, duplicates=True)
    walks(program, there_and_back("abcd", SERVERS), count=150, limits=limits, derive=[letters])


@checks("12.M", "a shard in transit is never lost", points=2)
def shards_arrive(program):
    no_dead_end(program, there_and_back("a"), is_served, Bounds(restarts=1, cuts=True, states_max=8_000),
                "shard 0 is lost: no server will ever serve it again")  # fmt: skip


def requests(run):
    """What clients asked for, without the plans."""
    return [op for op in run.history if op.f != "plan"]


def everybody_moves(run, draw, until_ms=2_400):
    """Servers join and leave: a plan each 300 ms, with shards thrown about."""
    for time_ms in range(200, until_ms, 300):
        run.at(time_ms, run.invoke, "r1", "plan", None, tuple(draw.choice(SERVERS) for _ in range(SHARDS)))


def library(clients=3):
    """Three servers with six shards, and clients that write and read under a key of each."""
    work = {f"c{n}": [("append", KEY[(n + turn) % SHARDS], chr(97 + (7 * n + turn) % 26)) if turn % 3 else ("get", KEY[(n + turn) % SHARDS])
                      for turn in range(60)] for n in range(1, clients + 1)}  # fmt: skip
    return System.of(SERVERS, "ShardServer", client="Registrar", workload={**work, "r1": []}, gap_ms=20)


@checks("12.M", "the store stays linearizable while shards move and servers crash", points=2)
def moves_through_faults(program):
    def play(run):
        draw = seeded_random(run.seed)
        everybody_moves(run, draw)
        for time_ms in (500, 1_100, 1_700):
            victim = draw.choice(SERVERS)
            run.at(time_ms, run.crash, victim).at(time_ms + 150, run.restart, victim)
        run.run(2_500)
        calm(run)
        run.run(6_000)
        left = [op for op in run.history if op.outcome == "info"]
        expect(not left, f"{left[0] if left else ''} is still incomplete 3 s after the last fault", rule=COMPLETES)

    link = Link(delay_ms=(1, 15), loss=0.05, duplication=0.1, tail=0.05, tail_ms=200)
    scenarios(program, library(), play, runs=6, link=link, needs=("crash",),
              judge=linearizable(Texts(), "the history is linearizable", of=requests))  # fmt: skip
