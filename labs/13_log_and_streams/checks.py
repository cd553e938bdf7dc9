"""Public checks for lab 13a. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from contextlib import suppress
from random import Random

from given import (
    CONTROLLER,
    FETCH_MS,
    SILENCE_MS,
    Alter,
    Fetch,
    Fetched,
    Lead,
    Produce,
    Produced,
    Record,
)

from labkit import (
    Bounds,
    Link,
    Requirement,
    Stage,
    System,
    calm,
    checks,
    expect,
    expect_equal,
    model_based_test,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import Unwritten, counted, monitored, trial

REPLICATION = "Kafka documentation, Replication"
EPOCHS = "KIP-101; KIP-279"
IN_SYNC = "Vanlightly, chapters 2 and 6"
BROKERS = frozenset({"b1", "b2", "b3"})
PAIR = frozenset({"b1", "b2"})
FIVE = frozenset({"b1", "b2", "b3", "b4", "b10"})
MANY = 5
"""So many fetch intervals without a fetch are a reason to leave the set."""

PREFIX = Requirement("parting returns None exactly when the follower's log is a prefix of the leader's", source=EPOCHS)
APPLIES = Requirement("a follower truncates and appends as its leader says (exercise 13.3)")
STABLE = Requirement("a member that keeps fetching stays in the ISR, and nothing is sent if no change is needed")
WITH_LEADER = Requirement("the proposed ISR includes the leader")
CURRENT_ALTER = Requirement("an Alter carries the controller's latest version and the leader's epoch")
JOINS = Requirement("a follower that is fetching and has the whole log joins the ISR within 5 intervals")
SILENT_STAYS_OUT = Requirement("a silent follower stays out of the ISR", "self.silent, for followers outside the ISR")
SURVIVES = Requirement("a committed record is never lost or replaced")
CONVERGES = Requirement("all brokers have the same log once the faults have ended")
COMPLETES = Requirement("every request gets a response once the faults have ended")
COMMITTED_RECORDS = {"there is one record": SURVIVES}


def lines(*terms):
    """A log whose records were written in these epochs; where two of them agree, they agree before, too."""
    return tuple(Record(term, ("c9", 1, offset, f"{term}.{offset}")) for offset, term in enumerate(terms))


def terms(log):
    """The epochs of a log's records, which say all about it."""
    return [record.term for record in log]


def broker(program, id="b1", *, role="Broker", among=BROKERS, **disk):
    """Return one of the brokers `among`, started from a disk with these fields."""
    others = sorted(among - {id})
    return node_harness(program, role, id, peers=(*others, CONTROLLER), clients=("c1", "c2"), storage=disk)


def fetches(node, follower, offset):
    """The follower has so many records of this leader's log, and asks for more; the answer."""
    seen = node.observe()
    last = seen["log"][offset - 1].term if offset else 0
    node.deliver(follower, Fetch(seen["epoch"], offset, last))
    return node.sent_to(follower, Fetched)


def produce(node, count=1, client="c1", acks="all"):
    """A producer sends so many new records; their offsets."""
    first = len(node.observe()["log"])
    for offset in range(first, first + count):
        node.deliver(client, Produce(client, 1, offset, f"parcel {offset}", acks))
    return list(range(first, first + count))


def answered(node, client="c1"):
    """The offsets that the client was told, in order."""
    return [produced.offset for produced in node.all_sent_to(client, Produced)]


def safe(node):
    """How many records are safe, as the node says."""
    return node.observe()["watermark"]


def some(names):
    """A set as text, always in the same order."""
    return "{" + ", ".join(sorted(names)) + "}"


# -- 13.1 The watermark ----------------------------------------------------------------------------


@checks(
    "13.1",
    "the high watermark is the smallest log end offset in the ISR",
    points=3,
    source=REPLICATION,
    look_at="which brokers you include, and how you combine their log end offsets",
)
def waits_for_all(program):
    for isr, least in ((BROKERS, 2), (frozenset({"b1", "b3"}), 1)):
        node, have = broker(program, role="TrustingBroker", isr=isr, min_isr=least), {"b2": 0, "b3": 0}
        early = None
        for _ in range(5):
            produce(node)
            if safe(node) != 0 and early is None:
                early = len(trial().taken), safe(node)
        for follower, offset in (("b3", 2), ("b2", 1), ("b3", 4), ("b2", 3), ("b3", 5), ("b2", 5)):
            fetches(node, follower, offset)
            have[follower] = offset
            wanted = min(have[name] for name in isr - {"b1"})
            if early and safe(node) != wanted:
                steps, got = early
                trial().end_steps_at(steps)
                expect(False, f"the ISR is {some(isr)} and no follower has fetched; the high watermark is {got}, expected 0")
            expect(
                safe(node) == wanted,
                f"the ISR is {some(isr)} and the log end offsets are b1: 5, b2: {have['b2']}, b3: "
                f"{have['b3']}; the high watermark is {safe(node)}, expected {wanted}",
            )
    for isr in (FIVE, FIVE - {"b1"}):
        node = broker(program, "b3", role="TrustingBroker", among=FIVE, leader="b3", isr=isr, log=lines(*[1] * 12))
        have = dict.fromkeys(sorted(FIVE - {"b3"}), 0)
        for follower, offset in (("b10", 9), ("b2", 10), ("b4", 3), ("b1", 2), ("b1", 11), ("b4", 12), ("b10", 12), ("b2", 12)):
            fetches(node, follower, offset)
            have[follower] = offset
            wanted = min(have[name] for name in isr - {"b3"})
            expect(
                safe(node) == wanted,
                f"the leader b3 has 12 records, the ISR is {some(isr)}, and the followers' log end offsets are "
                f"{have}; the high watermark is {safe(node)}, expected {wanted}",
            )


@checks("13.1", "the high watermark advances exactly while the ISR has at least min_isr members", points=2,
        source="KIP-966", look_at="which set you compare with self.min_isr, and how")  # fmt: skip
def needs_enough(program):
    for isr, least in ((frozenset({"b1"}), 2), (frozenset({"b1", "b2"}), 3), (frozenset({"b1", "b2"}), 2)):
        node = broker(program, role="TrustingBroker", log=lines(1, 1), watermark=1, isr=isr, min_isr=least)
        produce(node, 1, acks="1")
        fetches(node, "b2", 3)
        wanted = 1 if len(isr) < least else 3
        expect(
            safe(node) == wanted,
            f"the ISR is {some(isr)}, min_isr is {least}, and every member has 3 records; the high "
            f"watermark was 1 and is now {safe(node)}, expected {wanted}",
        )
    node = broker(program, role="TrustingBroker", isr=frozenset({"b1"}), proposed=PAIR)
    produce(node, 1, acks="1")
    fetches(node, "b2", 1)
    expect(
        safe(node) == 0,
        f"b1 is alone in the ISR, the proposed ISR is {some(PAIR)}, and min_isr is 2; the high "
        f"watermark is {safe(node)}, expected 0",
    )
    node = broker(program, role="TrustingBroker", isr=PAIR, proposed=frozenset({"b1"}), log=lines(1))
    fetches(node, "b2", 1)
    expect(
        safe(node) == 1,
        f"the ISR is still {some(PAIR)}, although b1 has proposed {{b1}}; min_isr is 2, and both have 1 record; "
        f"the high watermark is {safe(node)}, expected 1",
    )


@checks("13.1", "in a new epoch, a follower counts as empty until it fetches", points=1)
def counts_anew(program):
    node = broker(program, role="TrustingBroker", isr=PAIR)
    produce(node, 3)
    fetches(node, "b3", 3)
    fetches(node, "b2", 1)
    node.deliver(CONTROLLER, Lead(2, 2, "b1", frozenset({"b1", "b3"})))
    fetches(node, "b2", 1)
    expect(safe(node) == 1,
           "the high watermark was 1 when b1 started a new epoch with b3 in the ISR. b3 had 3 records in "
        f"the previous epoch but has not fetched in this one; the high watermark is {safe(node)}, "
        "expected 1",
           rule=never_falls if safe(node) == 0 else None,
           look_at="" if safe(node) == 0 else "the offset that you use for a follower that has not fetched")


@checks("13.1", "with only the leader in the ISR, the high watermark is its log end offset", points=1,
        look_at="how you count the leader's own log")  # fmt: skip
def counts_itself(program):
    node = broker(program, role="TrustingBroker", isr=frozenset({"b1"}), min_isr=1)
    produce(node, 2)
    expect(
        safe(node) == 2,
        "b1 is alone in the ISR, min_isr is 1, and b1 has 2 records; the high watermark is "
        f"{safe(node)}, expected 2",
    )


@checks(
    "13.1",
    "during an ISR change, the leader waits for both the old and the proposed ISR",
    points=1,
    source=IN_SYNC,
    look_at="self.waits_for()",
)
def waits_for_both(program):
    for isr, proposed in ((PAIR, BROKERS), (BROKERS, PAIR), (PAIR, BROKERS - {"b2"}), (BROKERS - {"b2"}, PAIR)):
        node = broker(program, role="TrustingBroker", isr=isr, proposed=proposed)
        produce(node, 3)
        fetches(node, "b2", 3)
        expect(
            safe(node) == 0,
            f"the ISR is {some(isr)}, the proposed ISR is {some(proposed)}, and b3 has no records; the "
            f"high watermark is {safe(node)}, expected 0",
        )
        fetches(node, "b3", 2)
        expect(
            safe(node) == 2,
            f"the ISR is {some(isr)}, the proposed ISR is {some(proposed)}, and the slowest broker has "
            f"2 records; the high watermark is {safe(node)}, expected 2",
        )


@checks("13.1", "each record is acknowledged once, when it is committed", points=3,
        look_at="which offsets you acknowledge, and when you remove them from self.pending")  # fmt: skip
def answers_once(program):
    node = broker(program, role="TrustingBroker")
    produce(node, 2, "c1")
    produce(node, 1, "c2")
    told = {"c1": [], "c2": []}
    for follower, offset in (("b2", 3), ("b3", 1), ("b3", 1), ("b3", 3), ("b2", 3), ("b3", 3)):
        fetches(node, follower, offset)
        if follower == "b3":
            told = {"c1": list(range(min(offset, 2))), "c2": [2] if offset == 3 else []}
        for client, wanted in told.items():
            got = answered(node, client)
            expect(
                got == wanted,
                "c1 produced offsets 0 and 1, and c2 produced offset 2. The high watermark is "
                f"{safe(node)}; the offsets acknowledged to {client} are {got or 'none'}, expected "
                f"{wanted or 'none'}",
            )
    node = broker(program, role="RetriedBroker", isr=PAIR, log=lines(1, 1, 1))
    for offset in (1, 2, 3):
        fetches(node, "b2", offset)
        got = sorted(answered(node))
        expect(
            got == list(range(offset)),
            f"after retries, self.pending had the offsets 2, 0 and 1, in that order. The high watermark is "
            f"{safe(node)}; the acknowledged offsets are {got or 'none'}, expected {list(range(offset))}",
        )


@checks("13.1", "a committed record is acknowledged even if the high watermark does not move", points=1,
        look_at="when you go through self.pending")  # fmt: skip
def answers_late(program):
    node = broker(program, role="TrustingBroker", log=lines(1, 1), watermark=3)
    produce(node, 1)
    got = answered(node)
    expect(
        got == [2],
        "the high watermark stayed at 3 while c1 waited for offset 2; the offsets acknowledged to c1 "
        f"are {got or 'none'}, expected [2]",
    )


@checks("13.1", "every new high watermark is persisted, before any acknowledgement is sent", points=2,
        look_at="whether you call self.keep(), and when")  # fmt: skip
def keeps_the_watermark(program):
    node = broker(program, role="TrustingBroker", isr=PAIR)
    produce(node, 2)
    for length in (1, 2):
        disk = dict(node.storage)
        fetches(node, "b2", length)
        for effect in node.effects:
            disk.update(effect[1] if effect[0] == "save" else {})
            if effect[0] == "send" and isinstance(effect[2], Produced):
                mark = disk.get("watermark", 0)
                expect(
                    mark > effect[2].offset,
                    f"b1 acknowledged offset {effect[2].offset} while the high watermark on its disk was "
                    f"{mark}; after a crash at that point, b1 could admit b3 to the ISR although b3 lacks "
                    "the record",
                )
    produce(node, 1, acks="1")
    fetches(node, "b2", 3)
    node.restart()
    expect(
        safe(node) == 3,
        f"the high watermark advanced to 3 while no acknowledgement was pending; after a crash it is {safe(node)}",
    )


class Watermark:
    """A leader, told of new records, fetches, crashes and new epochs: how many records are safe?"""

    def __init__(self, program):
        self.isr = PAIR
        self.node = broker(program, role="TrustingBroker", isr=self.isr)
        self.have, self.safe, self.version = {}, 0, 1

    def _look(self, what):
        length = len(self.node.observe()["log"])
        ends = [length if name == "b1" else self.have.get(name, 0) for name in self.isr]
        has_fallen = safe(self.node) < self.safe
        self.safe = max(self.safe, min(ends))
        expect(safe(self.node) == self.safe,
               f"{what}; the ISR is {some(self.isr)} with log end offsets "
            f"{' and '.join(map(str, sorted(ends)))}; the high watermark is {safe(self.node)}, expected "
            f"{self.safe}",
               rule=never_falls if has_fallen else waits_for_all)  # fmt: skip
        late = [offset for offset, _ in self.node.observe()["pending"] if offset < self.safe]
        expect(not late,
               f"{what}; the high watermark is {self.safe}, but offset {late[0] if late else 0} has not "
            "been acknowledged",
               rule=answers_once)  # fmt: skip

    def write(self, draw):
        produce(self.node, draw.randint(1, 3))
        self._look("b1 appended new records")

    def fetch(self, draw):
        length = len(self.node.observe()["log"])
        follower, offset = draw.choice(("b2", "b3")), draw.randint(0, length)
        fetches(self.node, follower, offset)
        self.have[follower] = max(offset, self.have.get(follower, 0))
        self._look(f"{follower} fetched from offset {offset} (possibly a delayed request)")

    fetch_again = fetch

    def crash(self, draw):
        self.node.restart()
        self.have = {}
        self._look("b1 restarted and forgot its followers' offsets")

    def epoch(self, draw):
        self.version += 1
        self.isr = frozenset({"b1", *draw.sample(("b2", "b3"), draw.randint(1, 2))})
        self.node.deliver(CONTROLLER, Lead(self.version, self.version, "b1", self.isr))
        self.have = {}
        self._look("a new epoch started, and no follower has fetched yet")


@checks("13.1", "the high watermark never decreases", points=2, look_at="the previous value of self.watermark")
def never_falls(program):
    model_based_test(program, Watermark, nodes=15, longest=25)


# -- 13.2 Where two logs part ------------------------------------------------------------------------


CASES = {
    "the follower is behind": ((1, 1), (1, 1, 1)),
    "the follower is one epoch behind": ((1, 1), (1, 1, 2)),
    "the follower's log is empty": ((), (1, 2)),
    "the logs are identical": ((1, 2), (1, 2)),
    "the follower is ahead": ((1, 1, 1), (1, 1)),
    "the follower is one epoch ahead": ((1, 1, 2), (1, 1)),
    "the leader's log is empty": ((1,), ()),
    "the logs diverge, and the follower's last epoch is older": ((1, 1, 1), (1, 3)),
    "the logs diverge after the first record": ((1, 2), (1, 1, 3)),
    "the logs diverge and have the same length": ((1, 1, 2), (1, 1, 3)),
    "the logs have the same length and no common prefix": ((1, 1), (2, 2)),
    "the logs diverge over several epochs": ((1, 2, 2, 4, 4), (1, 2, 3, 3, 5, 5)),
    "the logs have no epoch in common": ((2, 2), (3,)),
}
"""What the logs of a follower and of its leader may look like (Vanlightly, chapter 3, has seven of them)."""


def shared(one, other):
    """How many records two logs have in common, from the start."""
    return next((at for at, pair in enumerate(zip(one, other, strict=False)) if pair[0] != pair[1]), min(len(one), len(other)))


def talk(node, follower, what):
    """The follower asks, and cuts, until the leader says that its log is the beginning of the leader's."""
    leader = node.observe()["log"]
    common = shared(follower, leader)
    while True:
        size, last = len(follower), follower[-1].term if follower else 0
        node.deliver("b2", Fetch(node.observe()["epoch"], size, last))
        keep = node.sent_to("b2", Fetched).parting
        said = (
            f"{what}: the leader's records have epochs {terms(leader)} and the follower's have "
            f"{terms(follower)}, so the common prefix has length {common}"
        )
        if keep is None:
            expect(size == common,
                   f"{said}; parting returned None, expected an offset to truncate to",
                   rule=PREFIX,
                   look_at="how you compare the follower's last record with the leader's record at the same offset")
            return
        expect(size != common, f"{said}; parting returned {keep}, expected None", rule=PREFIX)
        expect(keep < size,
               f"{said}; parting returned {keep}, which would truncate nothing",
               rule=Requirement("the offset to truncate to is below fetch.offset"))  # fmt: skip
        expect(keep >= common,
               f"{said}; parting returned {keep}, which would truncate part of the common prefix",
               rule=Requirement("truncation never removes part of the common prefix", source=EPOCHS))  # fmt: skip
        follower = follower[:keep]


@checks("13.2", "truncation leaves exactly the common prefix of the two logs", points=4, source=EPOCHS)
def finds_the_parting(program):
    for what, (follower, leader) in CASES.items():
        for watermark in (0, len(leader)):
            node = broker(program, role="SteadyBroker", log=lines(*leader), epoch=6, version=6, watermark=watermark)
            talk(node, lines(*follower), what)


def past(draw, epochs=6):
    """Logs of three brokers as elections leave them, the last leader's first."""
    logs = dict.fromkeys(sorted(BROKERS), ())
    for epoch in range(1, epochs + 1):
        leader = draw.choice(sorted(logs))
        for offset in range(len(logs[leader]), len(logs[leader]) + draw.randint(0, 3)):
            logs[leader] += (Record(epoch, ("c9", 1, offset, f"{epoch}.{offset}")),)
        for follower in draw.sample(sorted(logs), draw.randint(0, 2)):
            common = shared(logs[follower], logs[leader])
            if common < len(logs[follower]) or draw.random() < 0.7:
                logs[follower] = logs[leader][: draw.randint(common, len(logs[leader]))]
    return [logs.pop(leader), *logs.values()]


@checks("13.2", "the divergence point is computed from the current log", points=1)
def asks_anew(program):
    node = broker(program, role="SteadyBroker", log=lines(1, 1, 1))
    node.deliver("b3", Fetch(1, 3, 1))
    told = node.sent_to("b3", Fetched).parting
    expect(told is None,
           f"b1 and b3 both have three records of epoch 1; parting returned {told}, expected None",
           rule=PREFIX)  # fmt: skip
    with suppress(Unwritten):  # without exercise 13.3 no log is cut
        node.deliver(CONTROLLER, Lead(2, 2, "b2", BROKERS))
        node.deliver("b2", Fetched(2, 3, 1, (), 0, 2))
        node.deliver("b2", Fetched(2, 2, 1, lines(1, 1, 2)[2:], 0, None))
        node.deliver(CONTROLLER, Lead(3, 3, "b1", BROKERS))
        node.deliver("b3", Fetch(3, 3, 1))
        told = node.sent_to("b3", Fetched).parting
        got = terms(node.observe()["log"])
        expect(told == 2 or got == [1, 1, 2],
               f"b1 was told to replace its third record; its records have epochs {got}, expected [1, 1, 2]",
               rule=APPLIES)  # fmt: skip
        expect(told == 2,
               "b1 and b3 both had three records of epoch 1. Under leader b2, b1 replaced its third "
            "record with one of epoch 2. Now b1 leads again and b3 repeats its fetch; parting returned "
            f"{told}, expected 2",
               look_at="anything that you cache from earlier fetches")  # fmt: skip


@checks("13.2", "the divergence point is found after any sequence of elections", points=2, source=EPOCHS)
def finds_any_parting(program):
    draw = seeded_random()
    for _ in range(60):
        leader, *followers = past(draw)
        node = broker(program, role="SteadyBroker", log=leader, epoch=6, version=6)
        for follower in followers:
            talk(node, follower, "after several elections")


# -- 13.3 The follower -------------------------------------------------------------------------------


def reply(log, fetch, watermark=0):
    """What a leader with this log answers to the question."""
    common = fetch.offset == 0 or (fetch.offset <= len(log) and log[fetch.offset - 1].term == fetch.last)
    keep = None if common else min(fetch.offset - 1, sum(record.term <= fetch.last for record in log))
    return Fetched(fetch.epoch, fetch.offset, fetch.last, log[fetch.offset :] if common else (), watermark, keep)


def question(node):
    """What the follower would ask now."""
    seen = node.observe()
    return Fetch(seen["epoch"], len(seen["log"]), seen["log"][-1].term if seen["log"] else 0)


def brief(fetched):
    """An answer in few words."""
    news = (
        f"parting={fetched.parting}"
        if fetched.parting is not None
        else f"records of epochs {terms(fetched.records)}"
    )
    return f"Fetched(epoch={fetched.epoch}, offset={fetched.offset}, last={fetched.last}) with {news}"


def follower(program, log=(), **disk):
    """b2, which follows b1."""
    return broker(program, "b2", role="SteadyBroker", log=log, **disk)


@checks("13.3", "the follower appends new records and truncates divergent ones", points=3)
def copies_the_leader(program):
    for what, (mine, leaders) in CASES.items():
        leader, wanted = lines(*leaders), lines(*mine)
        node = follower(program, wanted, epoch=6, version=6)
        while wanted != leader:
            answer = reply(leader, question(node))
            before, wanted = wanted, wanted + answer.records if answer.parting is None else wanted[: answer.parting]
            node.deliver("b1", answer)
            got = node.observe()["log"]
            if terms(got) == terms(wanted):  # the epochs alone would not show the difference
                expect_equal(got, wanted, f"{what}: b2 received {brief(answer)}, and its records are wrong")
            expect(got == wanted,
                   f"{what}: b2's records had epochs {terms(before)} when it received {brief(answer)}; "
                f"they now have epochs {terms(got)}, expected {terms(wanted)}",
                   look_at="how you tell a parting of 0 from None" if answer.parting == 0 and got == before else "")
    log = lines(1, 1, 2, 2)
    for parting in range(len(log)):
        for watermark in range(parting + 1):
            node, answer = follower(program, log, epoch=6, version=6, watermark=watermark), Fetched(6, 4, 2, (), 5, parting)
            node.deliver("b1", answer)
            for after in ("", " after a crash"):
                if after:
                    node.restart()
                got = node.observe()["log"]
                story = (f"b2's records had epochs {terms(log)} and its high watermark was {watermark} when it "
                         f"received {brief(answer)} and high watermark 5")  # fmt: skip
                expect(got == log[:parting],
                       f"{story}; its records have epochs {terms(got)}{after}, expected {terms(log[:parting])}",
                       rule=keeps_before_asking if after else None)  # fmt: skip
                expect(safe(node) == watermark,
                       f"{story}; its high watermark is {safe(node)}{after}, expected {watermark}",
                       rule=learns_the_watermark)  # fmt: skip
    retried = Record(1, ("c9", 1, 0, "parcel"))
    node = follower(program, (retried,))
    node.deliver("b1", Fetched(1, 1, 1, (retried, retried), 0, None))
    got = len(node.observe()["log"])
    expect(got == 3, f"b2 had one record and received two equal ones, from a producer's retries; it has {got}, expected 3")


@checks("13.3", "the follower persists its log before it fetches again", points=2,
        look_at="whether you call self.keep(), and when")  # fmt: skip
def keeps_before_asking(program):
    for mine, leaders in (((1,), (1, 1, 1)), ((1, 1, 2), (1, 1, 3))):
        node = follower(program, lines(*mine), epoch=6, version=6)
        for _ in range(3):
            disk = dict(node.storage)
            node.deliver("b1", reply(lines(*leaders), question(node)))
            for effect in node.effects:
                disk.update(effect[1] if effect[0] == "save" else {})
                if effect[0] == "send" and isinstance(effect[2], Fetch):
                    expect(
                        effect[2].offset == len(disk["log"]),
                        f"b2 reported log end offset {effect[2].offset} while the log on its disk had length "
                        f"{len(disk['log'])}; b1 relies on that report, even if b2 crashes",
                    )


@checks("13.3", "stale fetch responses are ignored", points=3,
        look_at="the three fields that the response copies from the request")  # fmt: skip
def ignores_old_answers(program):
    old, new = lines(1, 1, 1), lines(1, 2, 2)
    for what, late in {
        "from an earlier epoch": reply(old, Fetch(1, 3, 2)),
        "to a fetch from another offset": reply(old, Fetch(2, 1, 1)),
        "to a fetch with a different last epoch": reply(new, Fetch(2, 3, 1)),
        "with new records from an earlier epoch": reply((*new, *lines(1, 2, 2, 2)[3:]), Fetch(1, 3, 2)),
    }.items():
        node = follower(program, new, epoch=2, version=2)
        node.deliver("b1", late)
        got = node.observe()["log"]
        expect(
            got == new,
            f"in epoch 2, b2 received a delayed response {what}: {brief(late)}. Its records now have "
            f"epochs {terms(got)}, expected {terms(new)} as before",
        )
    for request in ((3, 3, 2), (5, 3, 2), (4, 2, 2), (4, 4, 2), (4, 3, 1), (4, 3, 3), (4, 0, 0)):
        node = follower(program, new, epoch=4, version=4, watermark=1)
        for records, parting in ((lines(4), None), ((), None), ((), 1)):
            late = Fetched(*request, records, 3, parting)
            node.deliver("b1", late)
            got = node.observe()["log"]
            expect(
                got == new and safe(node) == 1,
                f"b2 would now send Fetch(4, 3, 2), but it received {brief(late)} and high watermark 3. Its records "
                f"have epochs {terms(got)} and its high watermark is {safe(node)}, expected {terms(new)} and 1 as before",
            )


@checks("13.3", "the follower adopts the leader's high watermark if parting is None, and otherwise keeps its own",
        points=1)  # fmt: skip
def learns_the_watermark(program):
    node = follower(program, lines(1), epoch=3, version=3)
    leader = lines(1, 1, 3)
    for watermark in (1, 2, 3):
        node.deliver("b1", reply(leader, question(node), watermark))
        expect(
            safe(node) == watermark,
            f"b1 sent high watermark {watermark} and b2's log has length {len(node.observe()['log'])}; "
            f"b2's high watermark is {safe(node)}, expected {watermark}",
        )
    node = follower(program, lines(1, 2, 2), epoch=3, version=3)
    node.deliver("b1", reply(leader, question(node), 3))
    got = terms(node.observe()["log"])
    expect(
        safe(node) <= 1,
        f"b1's records have epochs {terms(leader)} and its high watermark is 3. b2 had {[1, 2, 2]}, was "
        f"told to truncate to offset 2, and now has {got}. Only its first record matches b1's; its high "
        f"watermark is {safe(node)}, expected at most 1",
    )
    node = follower(program, lines(1, 1, 2), epoch=3, version=3, watermark=1)
    for answer, wanted in (
        (Fetched(3, 3, 2, (), 4, 2), 1),
        (Fetched(3, 2, 1, lines(1, 1, 3, 3, 3)[2:], 4, None), 4),
        (Fetched(3, 5, 3, (), 5, None), 5),
    ):
        before = safe(node)
        node.deliver("b1", answer)
        for after in ("", " after a crash"):
            if after:
                node.restart()
            expect(safe(node) == wanted,
                   f"b2's high watermark was {before} when it received {brief(answer)} and high watermark "
                f"{answer.watermark}; it is {safe(node)}{after}, expected {wanted}",
                   look_at="whether you call self.keep() if only the high watermark changes" if after else "",
                   rule=Requirement("the follower persists its high watermark") if after else None)  # fmt: skip


class Copy:
    """b2 follows b1 or b3, whose answers come late, twice, or never: what does its log become?"""

    def __init__(self, program):
        self.node = follower(program)
        self.logs, self.leader, self.epoch = {"b1": (), "b3": ()}, "b1", 1
        self.mine, self.safe, self.answers = (), 0, []

    def write(self, draw):
        log = self.logs[self.leader]
        self.logs[self.leader] = (*log, Record(self.epoch, ("c9", 1, len(log), f"{self.epoch}.{len(log)}")))

    def answer(self, draw):
        """An answer to what b2 asks now sets out; another one may arrive."""
        asked = question(self.node)
        self.answers.append((self.leader, reply(self.logs[self.leader], asked, self.safe)))
        source, said = draw.choice(self.answers[-3:])
        if (said.epoch, said.offset, said.last) == (asked.epoch, asked.offset, asked.last):
            self.mine = self.mine + said.records if said.parting is None else self.mine[: said.parting]
        before = terms(self.node.observe()["log"])
        self.node.deliver(source, said)
        self._look(f"b2's records had epochs {before} when it received {brief(said)}")

    answer_again = and_again = answer

    def crash(self, draw):
        self.node.restart()
        self._look("b2 crashed and restarted", keeps_before_asking)

    def elect(self, draw):
        """The other one has copied some of the leader's log, and leads."""
        other = "b3" if self.leader == "b1" else "b1"
        log, leaders = self.logs[other], self.logs[self.leader]
        common = min(shared(log, leaders), shared(log, self.mine))
        self.safe = max(self.safe, min(common, shared(leaders, self.mine)))
        if draw.random() < 0.5:
            self.logs[other] = leaders[: draw.randint(max(self.safe, shared(log, leaders)), len(leaders))]
        self.leader, self.epoch = other, self.epoch + 1
        self.node.deliver(CONTROLLER, Lead(self.epoch, self.epoch, other, BROKERS))

    def _look(self, what, rule=None):
        got = self.node.observe()["log"]
        if terms(got) == terms(self.mine):
            expect_equal(got, self.mine, f"{what}; its records are wrong", rule=rule)
        expect(got == self.mine,
               f"{what}; its records now have epochs {terms(got)}, expected {terms(self.mine)}",
               rule=rule)  # fmt: skip


@checks("13.3", "the follower applies exactly the responses that match its current request, across many epochs",
        points=2)  # fmt: skip
def copies_for_long(program):
    model_based_test(program, Copy, nodes=25, longest=35)


# -- 13.4 Who is in sync -----------------------------------------------------------------------------

def wait(node, intervals, *heard, offset=None, expecting=lambda _: True):
    """So many fetch intervals pass, in which these followers fetch from the end, or from `offset`.

    `expecting` is the condition that the check asserts next. The reported steps end where it became false.
    """
    for name in monitored(lambda: expecting(node), [*heard, None] * intervals):
        if name is None:
            node.fire("tick")
        else:
            fetches(node, name, len(node.observe()["log"]) if offset is None else offset)


def proposals(node, since=0):
    """The sets that the leader has proposed to the controller."""
    return [alter.isr for alter in node.all_sent_to(CONTROLLER, Alter)[since:]]


def agree(node, isr, version=2):
    """The controller's answer."""
    node.deliver(CONTROLLER, Lead(version, node.observe()["epoch"], "b1", isr))


def settle(node, heard, intervals):
    """Let time pass while the controller accepts every proposal. `heard` maps followers to their offsets."""
    for _ in range(intervals):
        for name, offset in heard.items():
            fetches(node, name, offset)
        alters = [message for message in node.fire("tick") if isinstance(message, Alter)]
        seen = node.observe()
        if seen["proposed"] is not None:
            accept(node, frozenset(seen["proposed"]))
        elif alters and alters[-1].isr != seen["isr"]:  # another check catches a leader that assigns self.isr early
            expect(False, f"{node.id} sent {alters[-1]}, but self.proposed is None", rule=proposes_one)


def accept(node, isr):
    """Let the controller accept the proposal `isr`, and expect the leader to adopt the response."""
    seen = node.observe()
    node.deliver(CONTROLLER, Lead(seen["version"] + 1, seen["epoch"], node.id, isr))
    seen, story = node.observe(), f"the controller accepted {node.id}'s proposal {some(isr)}"
    expect(seen["isr"] == isr, f"{story}, but self.isr is {some(seen['isr'])}", "on_isr", rule=waits_for_the_controller)
    expect(seen["proposed"] != isr,
           f"{story}, but it is still in self.proposed",
           "on_isr", rule=waits_for_the_controller)  # fmt: skip


def isr_rule(node, allowed):
    """Return the rule that the leader has broken if its ISR is wrong. The ISR may include the brokers `allowed`."""
    seen = node.observe()
    silent = {name for name, count in seen["silent"] if count >= MANY}
    if node.id not in seen["isr"]:
        return WITH_LEADER
    if extra := set(seen["isr"]) - allowed:
        return drops_the_silent if extra & silent else lets_in_who_has_all
    return Requirement("members that keep fetching stay in the ISR, and followers that have caught up join it")


def expect_isr(node, wanted, story):
    """Expect this ISR after `settle`."""
    got = node.observe()["isr"]
    expect(got == wanted,
           f"{story}. The controller accepted every proposal, and the ISR is {some(got)}, expected {some(wanted)}",
           rule=isr_rule(node, wanted))  # fmt: skip


def follows_five_brokers(program, phases, least=2):
    """Let b3 lead five brokers. In each phase, only the given followers fetch, and the ISR must follow."""
    node = broker(program, "b3", among=FIVE, leader="b3", log=lines(1, 1), watermark=2, min_isr=least)
    for heard in phases:
        settle(node, dict.fromkeys(heard, 2), 3 * MANY)
        expect_isr(
            node,
            {"b3", *heard},
            f"b3 leads five brokers, and min_isr is {least}; for the last {3 * MANY} intervals, the followers "
            f"{some(heard)} have fetched its whole log, and the others nothing",
        )


@checks("13.4", "a silent follower is out of the ISR within 5 intervals, and the others stay", points=2)
def drops_the_silent(program):
    node = broker(program, version=4, epoch=2)
    for offset in (0, None):
        produce(node, 2)
        wait(node, 8, "b2", "b3", offset=offset, expecting=lambda node: not proposals(node))
        late = "" if offset is None else ", although they make no progress"
        expect(not proposals(node),
               f"b2 and b3 fetch in every interval{late}; b1 proposed "
            f"{some((proposals(node) or [''])[0])}, expected no proposal",
               rule=STABLE)  # fmt: skip
    wait(node, MANY + 1, "b2")
    got = proposals(node)
    expect(got,
           f"b3 has not fetched for {MANY + 1} intervals, but b1 has not proposed to remove it",
           look_at="how you use self.silent, and whether you send the Alter")  # fmt: skip
    expect(got[-1] == PAIR,
           f"only b3 has stopped fetching; b1 proposed {some(got[-1])}, expected {some(PAIR)}",
           rule=None if "b1" in got[-1] else WITH_LEADER)  # fmt: skip
    alter = node.sent_to(CONTROLLER, Alter)
    expect((alter.version, alter.epoch) == (4, 2),
           f"b1 sent {alter}, expected version 4 and epoch 2",
           rule=CURRENT_ALTER)  # fmt: skip
    node = broker(program)
    wait(node, MANY, "b2")
    expect(PAIR in proposals(node),
           f"self.silent['b3'] has reached {MANY}, but b1 has not proposed {some(PAIR)}",
           look_at="the limit that you compare self.silent with")  # fmt: skip
    node = broker(program, min_isr=1)
    settle(node, {}, 2 * MANY)
    expect_isr(node, {"b1"}, f"min_isr is 1, and no follower has fetched for {2 * MANY} intervals")
    for least in (2, 3):
        follows_five_brokers(program, [("b1", "b10")], least)


@checks("13.4",
        "the ISR changes only with the controller's response, which the leader adopts in place of its proposal",
        points=3, source=IN_SYNC)  # fmt: skip
def waits_for_the_controller(program):
    for answer in (PAIR, BROKERS):
        node = broker(program)
        produce(node, 1)
        wait(node, MANY + 1, "b2", expecting=lambda node: safe(node) == 0)
        expect(safe(node) == 0,
               f"b1 proposed {some(PAIR)} and committed offset 0 before the controller responded; b3 lacks "
            "that record and can still be elected",
               look_at="where you assign to self.isr" if node.observe()["isr"] != BROKERS else "",
               rule=None if node.observe()["isr"] != BROKERS else waits_for_both)  # fmt: skip
        agree(node, answer)
        seen = node.observe()
        is_over = seen["proposed"] is None or node.sent_to(CONTROLLER, Alter).version == 2
        expect(seen["isr"] == answer and is_over,
               f"b1 proposed {some(PAIR)} and the controller responded with {some(answer)}; b1 now has "
            f"isr={some(seen['isr'])} and proposed={seen['proposed'] and some(seen['proposed'])}, "
            "expected the controller's ISR and no pending proposal",
               look_at="on_isr")  # fmt: skip
        wanted = int(answer == PAIR)
        expect(safe(node) == wanted,
               f"the ISR is {some(answer)}, and only b1 and b2 have offset 0; the high watermark is "
            f"{safe(node)}, expected {wanted}",
               rule=waits_for_all)  # fmt: skip
        before = len(proposals(node))
        wait(node, MANY + 1, "b2")
        later = proposals(node, before)
        expect(bool(later) == (answer == BROKERS),
               f"the ISR is {some(answer)} and b3 is still not fetching, but b1 "
            f"{'proposed ' + some(later[0]) if later else 'proposed no change'}",
               rule=STABLE if later else drops_the_silent)  # fmt: skip
        alter = node.sent_to(CONTROLLER, Alter)
        expect(alter.version == 1 + len(later[:1]),
               f"the controller's latest version is 2, but b1 sent {alter}",
               look_at="what on_isr does with lead.version", rule=CURRENT_ALTER)  # fmt: skip
    for answer in (BROKERS, BROKERS - {"b2"}):
        node = broker(program, isr=PAIR, proposed=frozenset({"b1"}))
        agree(node, answer, 7)
        seen = node.observe()
        expect((seen["isr"], seen["version"]) == (answer, 7),
               f"b1 had the ISR {some(PAIR)} of version 1 and had proposed {{b1}}; the controller responded with "
            f"{some(answer)} and version 7, but b1 has {some(seen['isr'])} and version {seen['version']}",
               look_at="on_isr")  # fmt: skip


@checks("13.4", "a proposal is persisted before it is sent", points=2,
        look_at="whether you call self.keep(), and when")  # fmt: skip
def keeps_proposals(program):
    node = broker(program, isr=PAIR, log=lines(1, 1))
    for _ in range(MANY + 1):
        for name in ("b2", "b3"):
            fetches(node, name, 2)
        disk = dict(node.storage)
        node.fire("tick")
        for effect in node.effects:
            disk.update(effect[1] if effect[0] == "save" else {})
            if effect[0] == "send" and isinstance(effect[2], Alter):
                expect(
                    disk.get("proposed") == effect[2].isr,
                    f"b1 proposed {some(effect[2].isr)} without persisting it; after a crash, b1 would not "
                    "wait for b3, which the controller may elect",
                )
    expect(proposals(node),
           f"the ISR is {some(PAIR)} and b3 has caught up, but b1 has not proposed to add it",
           rule=JOINS)  # fmt: skip
    node = broker(program)
    for _ in range(MANY):
        disk = dict(node.storage)
        wait(node, 1, "b2")
        for effect in node.effects:
            disk.update(effect[1] if effect[0] == "save" else {})
            if effect[0] == "send" and isinstance(effect[2], Alter):
                expect(disk.get("proposed") == effect[2].isr, f"b1 proposed {some(effect[2].isr)} without persisting it first")


def resends_whatever_happens(program, isr, heard, least):
    """Leave a proposal unanswered while followers stop, lag and resume, and the leader appends and restarts."""
    node, draw = broker(program, among=FIVE, isr=isr, min_isr=least, log=lines(1), watermark=1), Random(least)
    wait(node, MANY + 1, *heard)
    first, followers, quiet = (proposals(node) or [None])[0], sorted(FIVE - {"b1"}), 0
    story = f"the ISR is {some(isr)}, and only {some(heard)} fetched the whole log for {MANY + 1} intervals"
    expect(first, f"{story}, but b1 proposed no change", rule=JOINS if set(heard) - isr else drops_the_silent)
    have = dict.fromkeys(followers, 0) | dict.fromkeys(heard, 1)
    for event, fetching, current in (
        ("", (), ()),
        ("b1 appended a record; ", followers, sorted(isr - {"b1"})),
        ("", followers, followers),
        ("b1 restarted; ", draw.sample(followers, 2), ()),
    ):
        if "appended" in event:
            produce(node, 1, acks="1")
        elif "restarted" in event:
            node.restart()
            quiet = 0
        have |= dict.fromkeys(current, len(node.observe()["log"]))
        offsets = {name: have[name] for name in fetching}
        for interval in range(1, 2 * MANY + 1):
            before = len(proposals(node))
            for name, offset in offsets.items():
                fetches(node, name, offset)
            node.fire("tick")
            got, stored = proposals(node, before), node.observe()["proposed"]
            who = f"the followers fetched from the offsets {offsets}" if offsets else "no follower fetched"
            story = (
                f"the ISR is {some(isr)}, and b1's proposal {some(first)} has no response. Later, {event}{who} "
                f"for {interval} interval{'s' * (interval > 1)}"
            )
            expect(
                stored == first and set(got) <= {first},
                f"{story}; b1 requested {' and '.join(map(some, got)) or 'nothing'} and self.proposed is "
                f"{stored and some(stored)}, expected {some(first)} for both",
            )
            quiet = 0 if got else quiet + 1
            expect(quiet < MANY, f"{story}; b1 has not resent its proposal for {MANY} intervals")


@checks("13.4", "the leader keeps one proposal in self.proposed, and resends it until the controller responds",
        points=2, look_at="when you set self.proposed, and what you do while it is not None")  # fmt: skip
def proposes_one(program):
    node = broker(program)
    wait(node, MANY + 1, "b2")
    first = (proposals(node) or [None])[0]
    for what, heard in (
        ("b3 resumed fetching", ("b2", "b3")),
        ("b2 stopped fetching", ("b3",)),
        ("b1 crashed and restarted", ("b2", "b3")),
    ):
        if "crashed" in what:
            node.restart()
        before = len(proposals(node))
        wait(node, MANY + 1, *heard)
        got = proposals(node, before)
        expect(
            got,
            f"b1 proposed {some(first or ())} and got no response. Then {what}, and b1 never resent the "
            "proposal",
        )
        other = next((isr for isr in got if isr != first), None)
        expect(
            other is None,
            f"b1 proposed {some(first or ())}, which the controller may have accepted. Then {what}, and "
            f"b1 also proposed {some(other or ())}",
        )
    quiet = 0
    for _ in range(8 * MANY):
        before = len(proposals(node))
        wait(node, 1, "b2")
        quiet = 0 if proposals(node, before) else quiet + 1
        expect(quiet < MANY, f"the controller has not responded, but b1 has not resent its proposal for {MANY} intervals")
    for isr, heard, least in ((PAIR, ("b2", "b3"), 2), (BROKERS, ("b2", "b4", "b10"), 1), (FIVE, ("b2", "b10"), 3)):
        resends_whatever_happens(program, isr, heard, least)


def replaces_a_follower(program):
    """Let b2 fall silent while b3 catches up. An unanswered proposal makes both changes due at once."""
    node = broker(program, isr=PAIR, proposed=BROKERS, log=lines(1, 1), watermark=2)
    wait(node, MANY + 1, "b3")
    agree(node, PAIR)
    settle(node, {"b3": 2}, 3 * MANY)
    expect_isr(
        node,
        BROKERS - {"b2"},
        f"the ISR was {some(PAIR)} when b2 had stopped fetching and b3 had caught up; {3 * MANY} more intervals passed",
    )


def follows_the_followers(program, least):
    """Let followers stop, lag and catch up over restarts and epochs; bound the ISR that each phase ends with."""
    draw, have = Random(least), dict.fromkeys(sorted(FIVE - {"b1"}), 0)
    node, start = broker(program, among=FIVE, isr=frozenset({"b1", *list(have)[:least]}), min_isr=least), 0
    for phase, size in enumerate((0, 1, 3, 2, 4, 2, 4, 0, 2, 1)):
        produce(node, 1, acks="1")
        seen = node.observe()
        if phase % 4 == 3:
            node.restart()
            node.deliver(CONTROLLER, Lead(seen["version"] + 1, seen["epoch"], "b1", seen["isr"]))
        elif phase % 4 == 2:
            node.deliver(CONTROLLER, Lead(seen["version"] + 1, seen["epoch"] + 1, "b1", seen["isr"]))
            start = len(seen["log"])
        old, needed = seen["isr"], max(start, seen["watermark"])
        outsiders_first = sorted(draw.sample(list(have), len(have)), key=lambda name: name in old)
        fetching = outsiders_first[:size]
        current = {name for name in fetching if size in (1, 4) or draw.random() < 0.5}
        have |= dict.fromkeys(current, len(seen["log"]))
        heard = {name: have[name] for name in fetching}
        settle(node, heard, 3 * MANY)
        must = {"b1"} | current | (old & set(heard))
        may = must | {name for name in heard if have[name] >= needed}
        if len(must) < least:  # nothing could be committed after the change, so it may be skipped
            must, may = must & old, may | old
        got = node.observe()["isr"]
        expect(must <= got <= may,
               f"min_isr is {least}, the ISR was {some(old)}, and {needed} of b1's {len(seen['log'])} records may have "
            f"been committed. For {3 * MANY} intervals, the only fetches were from the offsets {heard}, and the "
            f"controller accepted every proposal. The ISR is {some(got)}, expected {some(must)}"
            + (f" and optionally {some(may - must)}" if may - must else ""),
               rule=isr_rule(node, may))  # fmt: skip


@checks("13.4", "a follower rejoins the ISR only if it has every record that may be committed", points=3,
        source=IN_SYNC)  # fmt: skip
def lets_in_who_has_all(program):
    for watermark, log, short, epoch in ((3, (1, 1, 1), 2, 1), (1, (1, 1, 2, 2), 2, 3), (2, (1, 1, 2, 2), 3, 3)):
        node = broker(program, log=lines(*log), watermark=watermark, epoch=epoch, version=epoch, isr=PAIR)
        fetches(node, "b3", short)
        node.fire("tick")
        for isr in proposals(node):
            expect("b3" in isr,
                   "b2 is in the ISR and self.silent['b2'] is only 1, as for a follower that has just fetched; yet b1 "
                   f"proposed {some(isr)}",
                   look_at="whether a member's offset affects its membership", rule=STABLE)  # fmt: skip
        why = f"its high watermark is {watermark}" + (
            f", but more may have been committed before epoch {epoch}" if epoch > 1 else ""
        )
        expect(not proposals(node),
               f"b1 leads epoch {epoch} and started with {len(log)} records; {why}. b3's log end offset is "
            f"only {short}, yet b1 proposed {some((proposals(node) or [''])[0])}",
               look_at="which records may have been committed in earlier epochs" if epoch > 1 else "self.watermark")
        wait(node, MANY + 1, "b2", "b3")
        got = (proposals(node) or [PAIR])[-1]
        expect(got == BROKERS,
               f"the ISR is {some(PAIR)} and b3 has fetched all {len(log)} records, but after {MANY + 1} "
            f"intervals b1 has not proposed {some(BROKERS)}",
               rule=JOINS)  # fmt: skip
    node = broker(program, isr=PAIR)
    node.fire("tick")
    node.deliver(CONTROLLER, Lead(2, 2, "b2", PAIR))
    node.deliver("b2", Fetched(2, 0, 0, lines(2, 2), 0, None))
    node.deliver(CONTROLLER, Lead(3, 3, "b1", PAIR))
    fetches(node, "b3", 1)
    node.fire("tick")
    got = proposals(node)
    expect(BROKERS not in got,
           "b1 led with an empty log, b2 then led and appended two records, and now b1 leads again. b3 "
        f"has only one of the two records, yet b1 proposed {some((got or [''])[-1])}",
           look_at="anything that you remember from an earlier epoch")  # fmt: skip
    node = broker(program, isr=PAIR, log=lines(1, 1), watermark=2)
    fetches(node, "b3", 2)
    agree(node, PAIR)
    wait(node, MANY, "b2")
    before = len(proposals(node))
    agree(node, PAIR, 3)
    wait(node, MANY, "b2", expecting=lambda node: BROKERS not in proposals(node, before))
    expect(BROKERS not in proposals(node, before),
           f"b3 had caught up but has not fetched for at least {MANY} intervals, yet b1 proposed to add it",
           rule=SILENT_STAYS_OUT)  # fmt: skip
    node = broker(program, isr=PAIR, log=lines(1, 1), watermark=2)
    wait(node, MANY, "b2", "b3")
    expect(BROKERS in proposals(node),
           f"b3 has fetched the whole log for {MANY} intervals, but b1 has not proposed to add it",
           rule=JOINS)  # fmt: skip
    node = broker(program, isr=PAIR, proposed=BROKERS, log=lines(1, 1), watermark=2)
    fetches(node, "b3", 2)
    wait(node, MANY - 1, "b2")
    agree(node, PAIR)
    if node.observe()["proposed"] is None:
        before = len(proposals(node))
        wait(node, 1, "b2")
        expect(BROKERS not in proposals(node, before),
               f"b3 had caught up, but self.silent['b3'] has reached {MANY}; yet b1 proposed to add it",
               rule=SILENT_STAYS_OUT)  # fmt: skip
    follows_five_brokers(program, [("b1", "b10"), ("b1", "b2", "b4", "b10"), ("b4",), ("b2", "b4")])
    replaces_a_follower(program)
    for short in ("b3", "b10"):
        node = broker(program, among=FIVE, isr=PAIR, log=lines(1, 1, 3), watermark=1, epoch=5, version=5)
        heard = {"b2": 1, "b3": 3, "b4": 3, "b10": 3} | {short: 2}
        settle(node, heard, 2 * MANY)
        expect_isr(
            node,
            FIVE - {short},
            f"b1 started epoch 5 with 3 records and the ISR {some(PAIR)}; for {2 * MANY} intervals, the followers "
            f"have fetched from the offsets {heard}",
        )
    node = broker(program, isr=PAIR, log=lines(1), watermark=1, epoch=2, version=2)
    produce(node, 2)
    settle(node, {"b2": 3, "b3": 2}, 2 * MANY)
    expect_isr(node, PAIR, "b1 started its epoch with 1 record and has committed 3; b3 keeps fetching from offset 2")
    for least in (1, 2, 3):
        follows_the_followers(program, least)


# -- Part R: replication -----------------------------------------------------------------------------


def within(epoch, length):
    """The bounds of a search: epochs, and records in a log."""
    return lambda _, seen: seen.get("epoch", 0) <= epoch and len(seen.get("log", ())) <= length


def two(role):
    """Two brokers, a controller that may suspect anyone at any time, and two producers."""
    work = {"c1": [("produce", None, "x")], "c2": [("produce", None, "y")]}
    return System.of({"b1": role, "b2": role, CONTROLLER: "Controller"}, client="Producer", workload=work)


TOLD = Stage(lambda views: views["c1"].get("safe") is not None)
"""c1 was told that its record is safe."""


@checks("13.R", "committed records survive under model checking", points=4)
def safe_in_any_order(program):
    model_check(program, two("SteadyBroker"), Bounds(restarts=1, states_max=40_000, within=within(2, 2)),
               "a committed record, then one restart and one election", stages=[TOLD])  # fmt: skip
    model_check(program, two("SteadyBroker"), Bounds(states_max=60_000, within=within(3, 2)),
               "a committed record, then two elections", stages=[TOLD])  # fmt: skip


@checks("13.R", "committed records survive ISR changes", points=3)
def safe_in_any_set(program):
    alone = Stage(lambda views: views["b1"].get("isr") == {"b1"}, only=("b1", CONTROLLER))
    model_check(program, two("LenientBroker"), Bounds(states_max=20_000, within=within(3, 2)),
               "a leader alone in the ISR, then elections", stages=[alone, TOLD])  # fmt: skip


def told(run):
    """The records that producers know to be safe."""
    return [operation for operation in run.history if operation.outcome == "ok" and operation.f == "produce"]


def kept(run, brokers):
    """All brokers have one log; what clients were told, and have read, is in it."""
    first, *others = sorted(brokers)
    logs = {id: run.observe(id)["log"] for id in (first, *others)}
    for other in others:
        same = shared(logs[first], logs[other])
        expect(logs[first] == logs[other],
               f"long after the last fault, the logs still differ: {first} has {counted(len(logs[first]), 'record')}, "
            f"{other} has {len(logs[other])}, and their common prefix has length {same}",
               rule=CONVERGES)  # fmt: skip
    values = [record.command[3] for record in logs[first]]
    for operation in run.history:
        if operation.outcome == "ok" and operation.f == "produce":
            at = operation.result
            expect(values[at : at + 1] == [operation.value],
                   f"{operation.value} was acknowledged to {operation.client} at offset {at}, but at the "
                f"end that offset holds {values[at : at + 1] or 'nothing'}",
                   rule=SURVIVES)  # fmt: skip
        elif operation.outcome == "ok":
            seen = list(operation.result)
            expect(seen == values[: len(seen)],
                   f"{operation.client} read a log that ended with {seen[-3:]}, but those offsets now hold "
                f"{values[: len(seen)][-3:]}",
                   rule=SURVIVES)  # fmt: skip
    return values


@checks("13.R", "no record is lost when a follower restarts and is then elected", points=3,
        source="KIP-101, scenario 1")  # fmt: skip
def survives_the_old_bug(program):
    def play(run):
        count = seeded_random(run.seed).randint(1, 5)
        run.run(1)
        run.run_until(lambda: len(run.observe("b2")["log"]) == count, 3_000)
        run.run_until(lambda: len(told(run)) == count, 3_000)
        run.crash("b2")
        run.run(run.now_ms + 3)
        run.crash("b1")
        run.restart("b2")
        run.run(run.now_ms + 3 * SILENCE_MS)
        run.restart("b1")
        run.run(run.now_ms + 1_000)
        kept(run, ("b1", "b2"))

    work = {"c1": [("produce", None, f"parcel {number}") for number in range(8)]}
    system = System.of({"b1": "SteadyBroker", "b2": "SteadyBroker", CONTROLLER: "Controller"}, client="Producer", workload=work)
    scenarios(program, system, play, runs=8, link=Link(delay_ms=(4, 9)), needs=("restart",))


def office(clients=3, each=12):
    """Three brokers, a controller, and producers who also read."""
    work = {f"c{c}": [call for n in range(each) for call in (("produce", None, f"{c}.{n}"), ("read", None, 0))[: 1 + (n % 4 == 0)]]
            for c in range(1, clients + 1)}  # fmt: skip
    nodes = dict.fromkeys(sorted(BROKERS), "Broker") | {CONTROLLER: "Controller"}
    return System.of(nodes, client="Producer", workload=work, gap_ms=40)


@checks("13.R", "acknowledged records survive leader failures and message loss", points=3)
def keeps_all_records(program):
    def play(run):
        draw = seeded_random(run.seed)
        for time_ms in range(300, 2_400, 700):
            leader = draw.choice(("b1", "b1", "b2", "b3"))
            stop, start = draw.choice(((run.crash, run.restart), (run.pause, run.resume), (run.isolate, run.heal)))
            run.at(time_ms, stop, leader).at(time_ms + draw.randint(50, 450), start, leader)
        run.run(3_000)
        calm(run)
        run.run(6_000)
        kept(run, BROKERS)
        late = next((op for op in run.history if op.outcome != "ok"), None)
        expect(late is None, f"3 s after the last fault, {late} still has no response", rule=COMPLETES)

    scenarios(program, office(), play, runs=6, link=Link(delay_ms=(1, 12), loss=0.05, duplication=0.1, tail=0.05, tail_ms=150), needs=("restart",))


@checks("13.R", "nothing is acknowledged while the ISR is smaller than min_isr", points=2, source="KIP-966",
        invariants=COMMITTED_RECORDS)  # fmt: skip
def refuses_alone(program):
    def play(run):
        run.run(400)
        for broker in ("b2", "b3"):
            run.crash(broker)
        run.run(400 + 20 * FETCH_MS)
        before = len(told(run))
        run.run(1_800)
        after = len(told(run))
        expect(after == before,
               f"b1 is the only live broker and min_isr is 2, but it acknowledged "
               f"{counted(after - before, 'more record')}")  # fmt: skip
        for broker in ("b2", "b3"):
            run.restart(broker)
        run.run(5_000)
        kept(run, BROKERS)
        expect(all(op.outcome == "ok" for op in run.history),
               "all brokers are running, but a producer is still waiting for a response",
               rule=COMPLETES)  # fmt: skip

    scenarios(program, office(each=20), play, runs=2, link=Link(delay_ms=(1, 8)), needs=("restart",))
