"""Lab 12b, public checks.  The grader reruns them with other seeds, and adds hidden checks."""

from __future__ import annotations

from random import Random

from checks import no_dead_end
from given import ASK_MS, Ask, Began, Begin, Decision, Prepare, Submit, Vote, server_of

from labkit import (
    Bounds,
    Link,
    Requirement,
    System,
    Violation,
    Walk,
    calm,
    checks,
    expect,
    expect_equal,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import monitored, trial

COMMIT = "Gray & Lamport 2006, section 3"
SHARDS = ("s1", "s2")
NAMES = [f"account {number}" for number in range(60)]
AT = {shard: [name for name in NAMES if server_of(name, SHARDS) == shard] for shard in SHARDS}
"""Accounts by the shard that has them."""

ONE_VOTE = Requirement("the sender of each Prepare for an undecided transaction gets one Vote")
JUSTIFIED_NO = Requirement("a participant votes no only if a written key is locked or validation fails")
ISOLATION = Requirement("no two prepared transactions write the same key")
VALIDATION = Requirement("a transaction must pass validation to become prepared", "where you call self.may_prepare")
ACCURATE = Requirement("self.versions, self.prepared, self.decided and self.locks stay accurate")
WRITES_ONCE = Requirement("each write of a committed transaction takes effect once, in order")
DURABLE = Requirement("every decision that a participant has handled survives a crash")
ANNOUNCED = Requirement("decide announces the decision, whether it is new or not", "when you call self.tell")
UNKNOWN_VOTES = Requirement("a vote for a transaction that is not in self.running is ignored")
OWN_COORDINATOR = Requirement("a participant in doubt asks only the transaction's own coordinator")
ASK_INTERVAL = Requirement("a participant in doubt asks again every ASK_MS milliseconds", "the duration of the timer")
PROGRESS = Requirement("transactions keep committing")


# -- 12.4 A shard ----------------------------------------------------------------------------------


def participant(program, role="Participant", *, disk=None):
    """s1 of two shards, with a coordinator and two clients."""
    return node_harness(program, role, "s1", peers=("s2", "k1", "k2"), clients=("c1", "c2"), storage=disk)


def spelled(is_yes):
    """A vote as a word, for messages."""
    return {True: "yes", False: "no", None: "neither yes nor no"}.get(is_yes, is_yes)


def vote(node, transaction, *writes, start=0, reads=()):
    """What the shard answers to one Prepare: True, False, or None for nothing."""
    before = len(node.sent)
    node.deliver("k1", Prepare(transaction, start, tuple(reads), tuple(writes)))
    sent = node.sent[before:]
    strange = [message for to, message in sent if to != "k1" or not isinstance(message, Vote) or message.transaction != transaction]
    expect(len(sent) <= 1 and not strange,
           f"s1 responded to Prepare({transaction!r}) with {sent}; expected one Vote, sent to k1",
           rule=ONE_VOTE)  # fmt: skip
    return sent[0][1].is_yes if sent else None


def versions(node):
    """What the shard's lists have, as (time, value)."""
    return dict(node.observe()["versions"])


def expect_vote(got, wanted, story, rule=None, look_at=""):
    """Expect the vote `wanted`.  `rule` and `look_at` apply to the opposite vote, and not to a missing one."""
    expect(got is not None, f"{story}; s1 sent no Vote, expected {spelled(wanted)}", rule=ONE_VOTE)
    expect(got is wanted, f"{story}; s1 voted {spelled(got)}, expected {spelled(wanted)}", look_at, rule=rule)


def locked(node):
    """Return the participant's locks, as a dict."""
    return dict(node.observe()["locks"])


def expect_state(node, story, *, rules=(None, None), **wanted):
    """Expect these contents of the participant's dicts, now and after a crash.  `rules` has a rule for each."""
    for after, rule in zip(("", ", and then crashed"), rules, strict=True):
        if after:
            node.restart()
        seen = node.observe()
        for name, contents in wanted.items():
            got = {key: value for key, value in seen[name] if value != ()}
            expect_equal(
                got,
                contents,
                f"{story}{after}; self.{name} is wrong",
                look_at="whether you call self.keep(), and when" if after else "",
                rule=rule,
            )


@checks("12.4", "a yes vote needs every written key to be free, and a no vote leaves no locks", points=2)
def locks_all_or_none(program):
    node = participant(program)
    for transaction, names, wanted, why in (
        ("k1/c1.1", ("ana",), True, "nothing is locked"),
        ("k1/c2.1", ("ben", "ana"), False, "k1/c1.1 has locked ana"),
        ("k1/c2.2", ("ana", "ben"), False, "k1/c1.1 has locked ana"),
        ("k1/c3.1", ("ben", "cem"), True, "k1/c2.1 and k1/c2.2 were rejected, so ben is not locked"),
        ("k1/c2.3", ("cem",), False, "k1/c3.1 has locked cem"),
    ):
        story, leaked = f"{why}; {transaction} writes {' and '.join(names)}", locked(node).get("ben", "")
        got = vote(node, transaction, *((name, 5) for name in names))
        if not wanted:
            expect_vote(got, False, story, ISOLATION, "which keys you add to self.locks, and which you look up there")
        elif leaked:
            expect_vote(got, True, story, look_at=f"self.locks, in which {leaked} still holds ben")
        else:
            expect_vote(got, True, story, JUSTIFIED_NO)
    prepared = sorted(dict(node.observe()["prepared"]))
    expect("k1/c1.1" in prepared, f"s1 voted yes on k1/c1.1, but self.prepared has only {prepared}", rule=ACCURATE)
    expect(locked(node).get("ana") == "k1/c1.1",
           f"s1 voted yes on k1/c1.1, which writes ana; self.locks is {locked(node)}, expected 'ana': 'k1/c1.1' in it",
           rule=ACCURATE)  # fmt: skip
    vote(node, "k1/c5.1", ("dan", 5), reads=("eva",))
    got = vote(node, "k1/c5.2", ("eva", 5))
    expect_vote(got, True, "k1/c5.1 writes dan and only reads eva, so eva is not locked; k1/c5.2 writes eva",
                JUSTIFIED_NO, "any use of prepare.reads")  # fmt: skip
    node.deliver("k1", Decision("k1/c1.1", None))
    story = "k1/c1.1 has aborted, which releases ana, while k1/c3.1 still holds ben and cem; a new transaction writes"
    got = vote(node, "k1/c4.cem", ("cem", 5))
    expect_vote(got, False, f"{story} cem", ISOLATION, "on_decision: whose locks it releases")
    got = vote(node, "k1/c4.ana", ("ana", 5))
    expect_vote(got, True, f"{story} ana", decides_once, "on_decision: what an abort leaves behind")
    got = vote(participant(program, "ClosedShard"), "k1/c1.1", ("ana", 5))
    expect_vote(got, False, "self.may_prepare returns False for k1/c1.1", VALIDATION)
    node = participant(program)
    for prepare, wanted in (
        (Prepare("k2/c1.1", 3, ("eva",), (("ben", 0),)), True),
        (Prepare("k2/c1.2", 4, ("eva", "ben"), ()), True),
        (Prepare("k2/c1.3", 5, (), (("ana", 1), ("ben", 1), ("cem", 1))), False),
        (Prepare("k2/c1.4", 6, ("ben",), (("ana", 1), ("cem", 1), ("dan", 1))), True),
    ):
        before, known = len(node.sent), node.observe()
        node.deliver("k2", prepare)
        name, sent = prepare.transaction, node.sent[before:]
        is_opposite = sent == [("k2", Vote(name, not wanted))]
        expect_equal(
            sent,
            [("k2", Vote(name, wanted))],
            f"the locks were {dict(known['locks'])} when k2 sent {prepare}; "
            "the (recipient, message) pairs that s1 sent are wrong",
            rule=(JUSTIFIED_NO if wanted else ISOLATION) if is_opposite else ONE_VOTE,
        )
        locks = dict(known["locks"]) | {key: name for key, _ in prepare.writes if wanted}
        expect_state(node, f"s1 voted {spelled(wanted)} on {prepare}", rules=(ACCURATE, keeps_its_word), locks=locks,
                     prepared=dict(known["prepared"]) | ({name: prepare} if wanted else {}))  # fmt: skip


@checks("12.4", "a yes vote is never taken back, even after a crash", points=2)
def keeps_its_word(program):
    node = participant(program)
    vote(node, "k1/c1.1", ("ana", 5), ("ben", 7))
    disk = {}
    for effect in node.effects:
        disk.update(effect[1] if effect[0] == "save" else {})
        if effect[0] == "send" and effect[2] == Vote("k1/c1.1", True):
            expect("k1/c1.1" in dict(disk.get("prepared", ())),
                   "s1 voted yes on k1/c1.1 before persisting the transaction; a crash at that moment "
                   "would break its promise",
                   rule=Requirement("a transaction is on disk before it gets a yes vote", source=COMMIT),
                   look_at="the order of self.keep() and self.send()")  # fmt: skip
    for after in ("a duplicate Prepare", "a crash", "two crashes"):
        if "crash" in after:
            node.restart()
        got = vote(node, "k1/c1.1", ("ana", 5), ("ben", 7))
        crashes = f" after {after}" if "crash" in after else ""
        expect_vote(got, True, f"s1 had voted yes on k1/c1.1, and its Prepare arrived again{crashes}",
                    look_at="a Prepare for a transaction that is already prepared")  # fmt: skip
        other = f"k1/c2.{len(after)}"
        got = vote(node, other, ("ben", 1))
        expect_vote(got, False, f"k1/c1.1 has locked ben; after {after}, {other} writes ben", ISOLATION)
    small = participant(program, "SmallShard")
    for name, wanted, rule, look_at in (
        ("k1/c1.1", True, JUSTIFIED_NO, "whether self.prepared changes before self.may_prepare is called"),
        ("k1/c2.1", False, VALIDATION, ""),
        ("k1/c1.1", True, None, "whether a transaction that is already prepared is validated again"),
    ):
        story = f"self.may_prepare admits one transaction at a time; k1/c1.1 is first; a Prepare for {name} arrived"
        expect_vote(vote(small, name, (name, 5)), wanted, story, rule, look_at)
    small.deliver("k1", Decision("k1/c1.1", None))
    got = vote(small, "k1/c3.1", ("k1/c2.1", 5))
    left = sorted(dict(small.attributes()["prepared"]))
    expect(got is True or "k1/c1.1" not in left,
           "self.may_prepare admits one transaction at a time; k1/c1.1 has aborted but is still in "
           f"self.prepared, so s1 voted {spelled(got)} on k1/c3.1, expected yes",
           look_at="on_decision: what it leaves in self.prepared", rule=decides_once)  # fmt: skip
    expect_vote(got, True, "self.may_prepare rejected k1/c2.1 and now accepts k1/c3.1, which writes the same key",
                locks_all_or_none, "locks that are taken before self.may_prepare is called")  # fmt: skip


@checks("12.4", "a decided transaction is never prepared again", points=2)
def no_ghosts(program):
    node = participant(program)
    node.deliver("k1", Decision("k1/c1.1", None))
    for after in ("", " and a crash"):
        is_recorded = "k1/c1.1" in dict(node.observe()["decided"])
        got = vote(node, "k1/c1.1", ("ana", 5))
        expect(got is not True,
               f"k1/c1.1 aborted; after that{after}, its Prepare arrived late, and s1 voted yes",
               look_at="on_prepare: a transaction that is in self.decided" if is_recorded
               else "on_decision: a decision for a transaction that is not prepared here")  # fmt: skip
        other = f"k1/c2.{len(after)}"
        got = vote(node, other, ("ana", 1))
        story = f"k1/c1.1 aborted before its Prepare arrived, so ana should not be locked; {other} writes ana"
        expect_vote(got, True, story, JUSTIFIED_NO)
        node.deliver("k1", Decision(other, 4))
        is_released = "ana" not in locked(node) and other not in dict(node.observe()["prepared"])
        vote(node, other, ("ana", 1))
        got = vote(node, f"{other}0", ("ana", 2))
        story = f"{other} committed, and then a duplicate of its Prepare arrived; {other}0 writes ana"
        if is_released:
            expect_vote(got, True, story, look_at="whether self.decided has the commit, and on_prepare consults it")
        else:
            expect_vote(got, True, story, decides_once, "on_decision: what a commit leaves behind")
        node.deliver("k1", Decision(f"{other}0", None))
        node.restart()
        expect(f"{other}0" not in dict(node.observe()["prepared"]),
               f"s1 handled the abort of {other}0 and crashed; that transaction is prepared again",
               look_at="whether on_decision calls self.keep()", rule=DURABLE)  # fmt: skip
    node = participant(program)
    node.deliver("k1", Decision("k1/c1.1", None))
    node.restart()
    got = vote(node, "k1/c1.1", ("ana", 5))
    expect(got is not True,
           "k1/c1.1 aborted before its Prepare arrived, but after a crash s1 voted yes on that Prepare",
           look_at="whether a decision is persisted if the transaction is not prepared here")  # fmt: skip


@checks("12.4", "a decision is applied completely and exactly once, and releases the locks", points=3)
def decides_once(program):
    for time, crash in ((9, False), (None, False), (9, True), (None, True)):
        node = participant(program)
        vote(node, "k1/c1.1", ("ana", 6), ("ben", 7), ("ana", 5))
        wanted = {"ana": ((9, 6), (9, 5)), "ben": ((9, 7),)} if time else {}
        decision = f"committed at {time}" if time else "aborted"
        for after in ("", ", and the decision arrived twice", ", and s1 then crashed")[: 3 if crash else 2]:
            if "crashed" in after:
                node.restart()
            node.deliver("k1", Decision("k1/c1.1", time))
            got = {key: value for key, value in versions(node).items() if value}
            expect_equal(
                got,
                wanted,
                f"k1/c1.1 appends 6 and 5 to ana and 7 to ben; it {decision}{after}; self.versions is wrong",
                rule=WRITES_ONCE if time else Requirement("an aborted transaction writes nothing"),
            )
        got = vote(node, "k1/c2.1", ("ana", 1), ("ben", 1))
        expect_vote(got, True, f"k1/c1.1 has {decision}, so its locks are free; k1/c2.1 writes ana and ben",
                    look_at="on_decision: what it leaves in self.locks and self.prepared")  # fmt: skip
        node.deliver("k1", Decision("k1/c1.1", time))
        got = vote(node, "k1/c3.1", ("ben", 1))
        story = "k1/c2.1 has locked ben; the decision for k1/c1.1 arrived again, and then k1/c3.1 writes ben"
        expect_vote(got, False, story, ISOLATION, "on_decision: whose locks a duplicate releases")
    node, other = participant(program), Prepare("k1/c9.1", 0, ("ana",), (("eva", 1),))
    node.deliver("k1", other)
    lists, decided = {}, {}
    for name, writes, time in (
        ("k1/c1.1", (("ana", 5), ("ben", 0), ("ana", 5)), 0),
        ("k1/c1.2", (("ana", 7),), None),
        ("k1/c1.3", (), 3),
        ("k1/c1.4", (("ben", 2), ("ana", 5)), 10),
        ("k1/c1.5", None, None),
        ("k1/c1.6", None, 12),
    ):
        if writes is not None:
            vote(node, name, *writes, reads=("eva",))
        node.deliver("k1", Decision(name, time))
        decided[name] = time
        for key, value in writes if writes and time is not None else ():
            lists[key] = (*lists.get(key, ()), (time, value))
        what = "is not prepared here" if writes is None else f"reads eva and writes {writes}"
        expect_state(node, f"k1/c9.1 has locked eva; {name} {what}; s1 received {Decision(name, time)}",
                     versions=lists, decided=decided, prepared={"k1/c9.1": other}, locks={"eva": "k1/c9.1"},
                     rules=(ACCURATE, DURABLE))  # fmt: skip


@checks("12.4", "applying a decision is atomic across crashes", points=1,
        look_at="how often you call self.keep(), and when")  # fmt: skip
def decides_wholly(program):
    node = participant(program)
    vote(node, "k1/c1.1", ("ana", 5), ("ben", 7))
    disk = dict(node.storage)
    node.deliver("k1", Decision("k1/c1.1", 9))
    for effect in [effect for effect in node.effects if effect[0] == "save"]:
        disk = disk | effect[1]
        after = participant(program, disk=disk)
        after.deliver("k1", Decision("k1/c1.1", 9))
        got = versions(after)
        expect(got == {"ana": ((9, 5),), "ben": ((9, 7),)},
               "s1 crashed while applying the commit of k1/c1.1, and then received the decision again; "
               f"each write should appear once, but self.versions is {got}")  # fmt: skip
    for time in (9, None):
        node = participant(program)
        vote(node, "k1/c1.1", ("ana", 5), ("ben", 7))
        before = disk = dict(node.storage)
        node.deliver("k1", Decision("k1/c1.1", time))
        for effect in [effect for effect in node.effects if effect[0] == "save"]:
            disk = disk | effect[1]
            state, *allowed = ([one.get(name) for name in ("versions", "prepared", "decided")] for one in (disk, before, node.storage))
            expect(state in allowed,
                   f"a crash while s1 applies {Decision('k1/c1.1', time)} could leave only part of it on disk: "
                   f"versions, prepared and decided would be {state}")  # fmt: skip


# -- 12.5 The coordinator --------------------------------------------------------------------------


def coordinator(program, role="Coordinator"):
    """k1, with two shards and a client."""
    return node_harness(program, role, "k1", peers=SHARDS, clients=("c1",))


def submit(node, transaction, shards=SHARDS):
    """The client submits a payment between accounts at these shards."""
    node.deliver("c1", Submit(transaction, 0, (), tuple((AT[shard][0], 5) for shard in shards)))


def votes(node, transaction, **said):
    """Shards vote: ``votes(node, "k1/c1.1", s1=True, s2=False)``."""
    for shard, is_yes in said.items():
        node.deliver(shard, Vote(transaction, is_yes))


def decisions(node, transaction, member="c1"):
    """The times that were told, None for aborted."""
    return [message.time for message in node.all_sent_to(member, Decision) if message.transaction == transaction]


def unless_silent(node, transaction, rule=None):
    """Return `rule`, or ANNOUNCED if the coordinator has decided the transaction and not told its client."""
    is_silent = transaction in dict(node.observe()["decided"]) and not decisions(node, transaction)
    return ANNOUNCED if is_silent else rule


def commits_on_last_vote(node, name, shards, copies, rule=None):
    """Submit a transaction, deliver each participant's yes vote `copies` times, and expect a commit at the end."""
    submit(node, name, shards)
    for shard in shards:
        expect(not decisions(node, name),
               f"the participants of {name} are {' and '.join(shards)}, but k1 decided before {shard} had voted",
               rule=rule)  # fmt: skip
        for _ in range(copies):
            votes(node, name, **{shard: True})
    got = decisions(node, name)
    expect(got and None not in got,
           f"every participant of {name} ({' and '.join(shards)}) voted yes; k1 sent c1 the decisions {got}, "
           "expected a commit timestamp", rule=unless_silent(node, name, rule))  # fmt: skip
    for shard in shards:
        expect(decisions(node, name, shard)[-1:] == got[-1:],
               f"k1 committed {name} with the timestamp {got[-1]}, but sent {shard} "
               f"{decisions(node, name, shard) or 'no decision'}", rule=ANNOUNCED)  # fmt: skip


def needs_every_vote(program, size):
    """Run transactions on `size` of five shards, in which each participant in turn votes last."""
    shards = ("s1", "s2", "s3", "s10", "s11")
    node = node_harness(program, "Coordinator", "k1", peers=shards, clients=("c1",))
    key, involved = {server_of(name, shards): name for name in NAMES}, shards[-size:]
    for last in involved:
        for is_yes in (True, False):
            name, others = f"k1/c1.{last}.{spelled(is_yes)}", [shard for shard in involved if shard != last]
            node.deliver("c1", Submit(name, 0, (), tuple((key[shard], 5) for shard in involved)))
            for shard in monitored(lambda name=name: not decisions(node, name), (*others, *others[:1])):
                votes(node, name, **{shard: True})
            story = f"the participants of {name} are {', '.join(involved)}, and only {last} had yet to vote"
            expect(not decisions(node, name), f"k1 sent a decision for {name} before the participant {last} had voted")
            votes(node, name, **{last: is_yes})
            for member in ("c1", *involved):
                got = decisions(node, name, member)
                expect(got and all((time is not None) == is_yes for time in got),
                       f"{story}; then {last} voted {spelled(is_yes)}; k1 sent {member} the decisions {got}, "
                       f"expected {'a commit timestamp' if is_yes else 'None for an abort'}",
                       rule=unless_silent(node, name, None if is_yes else one_decision))  # fmt: skip
    name = "k1/c1.first"
    node.deliver("c1", Submit(name, 0, (), tuple((key[shard], 5) for shard in involved)))
    votes(node, name, **{involved[0]: False})
    expect(set(decisions(node, name)) == {None},
           f"the first of {size} participants voted no; k1 sent c1 the decisions {decisions(node, name)}, expected "
           "None for an abort",
           rule=unless_silent(node, name, one_decision))  # fmt: skip


@checks("12.5", "a transaction commits exactly when every one of its participants has voted yes", points=2,
        source=COMMIT)  # fmt: skip
def needs_all(program):
    for shards in (SHARDS, ("s2",)):
        commits_on_last_vote(coordinator(program), "k1/c1.1", shards, 1)
    duplicates = Requirement("a duplicate of a yes vote changes nothing")
    commits_on_last_vote(coordinator(program), "k1/c1.1", SHARDS, 2, duplicates)
    node = coordinator(program)
    for number, shards in enumerate((SHARDS, ("s2",), SHARDS, ("s1",)), 1):
        commits_on_last_vote(node, f"k1/c1.{number}", shards, 2, one_by_one)
    for size in (1, 3, 4, 5):
        needs_every_vote(program, size)


@checks("12.5", "a decision is persisted before it is announced", points=2, source=COMMIT,
        look_at="whether you call self.keep() before self.tell(), for commits and for aborts")  # fmt: skip
def keeps_before_telling(program):
    for is_yes in (True, False):
        node = coordinator(program)
        submit(node, "k1/c1.1")
        votes(node, "k1/c1.1", s1=True)
        disk = dict(node.storage)
        votes(node, "k1/c1.1", s2=is_yes)
        for effect in node.effects:
            disk.update(effect[1] if effect[0] == "save" else {})
            if effect[0] == "send" and isinstance(effect[2], Decision):
                kept = dict(disk.get("decided", ())).get("k1/c1.1", "nothing")
                expect(kept == effect[2].time,
                       f"k1 sent {effect[1]} the decision {effect[2].time} for k1/c1.1 while its disk held "
                       f"{kept}; after a crash at that moment, it could decide differently")  # fmt: skip
    for how in ("the votes timed out", "s1 asked about an unknown transaction"):
        node = coordinator(program)
        if "timed out" in how:
            submit(node, "k1/c1.1")
            node.fire(("votes", "k1/c1.1"))
        else:
            node.deliver("s1", Ask("k1/c1.1"))
        disk = {}
        for effect in node.effects:
            disk.update(effect[1] if effect[0] == "save" else {})
            expect(effect[0] != "send" or "k1/c1.1" in dict(disk.get("decided", ())),
                   f"{how}, and k1 announced the abort of k1/c1.1 before persisting it")  # fmt: skip


@checks("12.5", "a presumed abort is announced, and stays an abort across crashes", points=2)
def remembers_aborts(program):
    node = coordinator(program)
    submit(node, "k1/c1.1")
    node.restart()
    votes(node, "k1/c1.1", s1=True)
    node.deliver("s1", Ask("k1/c1.1"))
    got = decisions(node, "k1/c1.1", "s1")
    expect(got and set(got) == {None},
           "k1 crashed before deciding k1/c1.1; then s1's yes vote arrived, and s1 asked; k1 sent s1 the "
           f"decisions {got}, expected None for an abort",
           rule=UNKNOWN_VOTES if got else ANNOUNCED)  # fmt: skip
    node.restart()
    submit(node, "k1/c1.1")
    votes(node, "k1/c1.1", s1=True, s2=True)
    got = decisions(node, "k1/c1.1")
    expect(got and set(got) == {None},
           "k1 told s1 that k1/c1.1 had aborted, and crashed; the client resubmitted it and two yes votes "
           f"arrived; k1 sent the client the decisions {got}, expected None",
           rule=None if got else ANNOUNCED)  # fmt: skip
    for is_yes in (True, False):
        node = coordinator(program)
        submit(node, "k1/c1.1")
        node.restart()
        votes(node, "k1/c1.1", s1=is_yes)
        submit(node, "k1/c1.1")
        votes(node, "k1/c1.1", s2=True)
        story = f"k1 crashed, and s1's {spelled(is_yes)} vote arrived before the client resubmitted k1/c1.1, so k1 must ignore it"
        expect(not decisions(node, "k1/c1.1"),
               f"{story}; since then only s2 has voted, but k1 sent the decisions {decisions(node, 'k1/c1.1')}",
               rule=UNKNOWN_VOTES)  # fmt: skip
        votes(node, "k1/c1.1", s1=True)
        got = decisions(node, "k1/c1.1")
        expect(got and None not in got,
               f"{story}; then both participants voted yes; k1 sent the decisions {got}, expected a commit timestamp",
               rule=UNKNOWN_VOTES)  # fmt: skip


@checks("12.5", "the first no vote aborts, and a decision is final", points=2, source=COMMIT)
def one_decision(program):
    for how in ("s2 voted no", "s2's vote timed out"):
        node = coordinator(program)
        submit(node, "k1/c1.1")
        votes(node, "k1/c1.1", s1=True)
        if "no" in how:
            votes(node, "k1/c1.1", s2=False)
        else:
            node.fire(("votes", "k1/c1.1"))
        got = decisions(node, "k1/c1.1")
        expect(got and set(got) == {None},
               f"s1 voted yes and {how}; k1 sent c1 the decisions {got}, expected None for an abort",
               rule=None if "no" in how else Requirement("decide(transaction, False) aborts an undecided transaction"))
        votes(node, "k1/c1.1", s2=True, s1=True)
        got = decisions(node, "k1/c1.1")
        expect(set(got) == {None},
               f"k1/c1.1 aborted because {how}; after two late yes votes, k1 had sent c1 the decisions "
               f"{got}, expected only None",
               look_at="votes that arrive after the decision")  # fmt: skip
    node = coordinator(program)
    submit(node, "k1/c1.2")
    votes(node, "k1/c1.2", s1=False)
    got = decisions(node, "k1/c1.2")
    expect(got and set(got) == {None},
           f"s1 voted no, so k1 need not wait for s2; it sent c1 the decisions {got}, expected None for an "
           "abort")  # fmt: skip
    node = coordinator(program)
    submit(node, "k1/c1.1")
    votes(node, "k1/c1.1", s1=True, s2=True)
    first = decisions(node, "k1/c1.1")
    votes(node, "k1/c1.1", s2=False)
    if ("votes", "k1/c1.1") in node.timers:
        node.fire(("votes", "k1/c1.1"))
    node.deliver("s1", Ask("k1/c1.1"))
    got = decisions(node, "k1/c1.1") + decisions(node, "k1/c1.1", "s1")
    expect(set(got) == set(first),
           f"k1 had announced {first} for k1/c1.1; after a late no vote, the timeout and an Ask, it had "
           f"sent the decisions {got}",
           look_at="what decide does with a transaction that is already decided")  # fmt: skip
    for is_yes in (True, False):
        node = coordinator(program)
        submit(node, "k1/c1.1")
        votes(node, "k1/c1.1", s1=True, s2=is_yes)
        first = decisions(node, "k1/c1.1")[:1]
        for after in ("", " after a crash"):
            if after:
                node.restart()
            before = len(decisions(node, "k1/c1.1", "s1"))
            node.deliver("s1", Ask("k1/c1.1"))
            got = decisions(node, "k1/c1.1", "s1")[before:]
            expect(got and set(got) == set(first),
                   f"k1 had announced {first} for k1/c1.1; s1 asked again{after}, and k1 sent it {got or 'nothing'}",
                   look_at="what decide does with a transaction that is already decided",
                   rule=None if got else ANNOUNCED)  # fmt: skip


@checks("12.5", "each commit gets a new timestamp, higher than all earlier ones", points=1,
        look_at="where the commit timestamp comes from")  # fmt: skip
def times_rise(program):
    node, last = coordinator(program), 0
    for number in range(1, 7):
        name = f"k1/c1.{number}"
        submit(node, name)
        votes(node, name, s1=True, s2=True)
        time = decisions(node, name)[-1]
        expect(number > 1 or (isinstance(time, int) and time > 0),
               f"the first commit has the timestamp {time!r}, expected a positive integer")  # fmt: skip
        expect(isinstance(time, int) and time > last,
               "k1 committed one transaction with timestamp "
               f"{last}{', crashed,' if number % 2 == 0 else ''} and committed the next with timestamp "
               f"{time}")  # fmt: skip
        last = time
        if number % 2:
            node.restart()
    for name in ("k1/c1.7", "k1/c1.8"):
        submit(node, name)
        for _ in range(3):
            node.deliver("c1", Begin("k1/c1.9"))
        before = node.sent_to("c1", Began).time
        votes(node, name, s1=True, s2=True)
        node.restart()
        node.deliver("c1", Begin("k1/c1.9"))
        time, after = decisions(node, name)[-1], node.sent_to("c1", Began).time
        expect(before < time < after,
               f"k1 issued the snapshot timestamp {before}, the commit timestamp {time} and, after a crash, the "
               f"snapshot timestamp {after}; they must increase")  # fmt: skip


def interleaved(draw, involved):
    """Return the events of these transactions and one crash, as (transaction, event or vote, shard)."""
    events = []
    for number, (name, members) in enumerate(involved.items()):
        mine = [("submit", None), *((True, shard) for shard in members + members[:1])]
        mine += draw.choice(([], [], [(False, members[-1])], [(False, members[-1])], [("timeout", None)], [("ask", members[0])]))
        events += [(number, name, "submit", None), *((number + draw.uniform(0, 3), name, *event) for event in mine)]
    events.append((draw.uniform(3, 15), None, "crash", None))
    return [event[1:] for event in sorted(events, key=lambda event: event[0])]


def expect_outcomes(node, names, outcomes, story):
    """Expect these outcomes, True for a commit, on the coordinator's disk. Return the decisions there."""
    stored, words = dict(node.storage.get("decided", ())), {True: "commit", False: "abort", None: "undecided"}
    for name in names:
        got, wanted = words[stored[name] is not None if name in stored else None], words[outcomes.get(name)]
        expect(got == wanted, f"{story}; the outcome of {name} on k1's disk is {got}, expected {wanted}")
    return stored


@Requirement("each transaction's votes, timeout and Asks determine its one decision")
def decides_in_any_order(program, seed):
    """Interleave transactions of 1 to 5 participants with timeouts and crashes, and compare with a model."""
    shards, draw = ("s1", "s2", "s3", "s10", "s11"), Random(seed)
    node = node_harness(program, "Coordinator", "k1", peers=shards, clients=("c1",))
    key = {server_of(name, shards): name for name in NAMES}
    involved = {f"k1/c1.{number}": draw.sample(shards, 1 + number % 5) for number in range(15)}
    yes, outcomes, times = {}, {}, {}
    for name, what, shard in interleaved(draw, involved):
        before, is_open = len(node.sent), name in yes and name not in outcomes
        if what == "crash":
            node.restart()
            yes = {}
        elif what == "submit":
            node.deliver("c1", Submit(name, 0, (), tuple((key[member], 5) for member in involved[name])))
            yes.setdefault(name, set())
        elif what == "ask":
            node.deliver(shard, Ask(name))
            if name not in yes:
                outcomes.setdefault(name, False)
        elif what == "timeout":
            if ("votes", name) in node.timers:
                node.fire(("votes", name))
                outcomes.setdefault(name, False)
        elif what or shard not in yes.get(name, ()):  # a no that the same shard's yes has overtaken may be ignored
            node.deliver(shard, Vote(name, what))
            if is_open and what:
                yes[name].add(shard)
            if is_open and (not what or yes[name] == set(involved[name])):
                outcomes[name] = what
        event = f"{shard} voted {spelled(what)}" if isinstance(what, bool) else f"the last event was a{'n' * (what == 'ask')} {what}"
        story = f"{name} has the participants {involved[name]} and yes votes from {sorted(yes.get(name, ()))}; {event}" if name else "k1 crashed"
        stored = expect_outcomes(node, involved, outcomes, story)
        told = [message for _, message in node.sent[before:] if isinstance(message, Decision)]
        expect(told or name not in outcomes or name in times,
               f"{story}; k1 decided but sent no Decision",
               rule=ANNOUNCED)  # fmt: skip
        times = stored | times
        for message in told:
            expect(message.transaction in times and message.time == times[message.transaction],
                   f"{story}; k1 sent {message}, but the decisions that it first persisted are {times}")  # fmt: skip


@checks("12.5", "votes are counted separately for each transaction", points=1,
        look_at="state that is shared between transactions")  # fmt: skip
def one_by_one(program):
    node = coordinator(program)
    for name in ("k1/c1.1", "k1/c1.2", "k1/c1.3"):
        submit(node, name)
    votes(node, "k1/c1.1", s1=True)
    votes(node, "k1/c1.2", s2=True)
    votes(node, "k1/c1.3", s1=False)
    expect(not decisions(node, "k1/c1.1") and not decisions(node, "k1/c1.2"),
           "only s1 has voted on k1/c1.1 and only s2 on k1/c1.2, but k1 decided one of them")  # fmt: skip
    for name, shard in (("k1/c1.1", "s2"), ("k1/c1.2", "s1")):
        votes(node, name, **{shard: True})
        got = decisions(node, name)
        expect(got and None not in got,
               f"both participants voted yes on {name}, while k1/c1.3 aborted; k1 sent the decisions {got} "
               f"for {name}, expected a commit timestamp")  # fmt: skip
    for seed in range(4):
        decides_in_any_order(program, seed)


# -- 12.6 In doubt ---------------------------------------------------------------------------------


def asked(node, member, transaction):
    """How often the shard has asked this coordinator about the transaction."""
    return len([message for message in node.all_sent_to(member, Ask) if message.transaction == transaction])


def time_out(node, transaction):
    """Fire the transaction's timer, and expect that the participant is still prepared afterwards."""
    timer = ("ask", transaction)
    expect(timer in node.timers,
           f"s1 is in doubt about {transaction}, but will never ask again: the timer {timer} is not set",
           look_at="whether in_doubt always sets this timer again", rule=asks_until_told)  # fmt: skip
    node.fire(timer)
    expect(transaction in dict(node.observe()["prepared"]),
           f"s1 has received no decision for {transaction}, but removed it from self.prepared on a timeout")


@checks("12.6", "a participant in doubt stays prepared and keeps its locks", points=3, source=COMMIT,
        look_at="any state that in_doubt changes")  # fmt: skip
def never_guesses(program):
    for crash in (False, True):
        node = participant(program)
        vote(node, "k1/c1.1", ("ana", 5))
        for _ in range(12):
            time_out(node, "k1/c1.1")
        if crash:
            node.restart()
        got = vote(node, "k1/c2.1", ("ana", 1))
        expect(got is False,
               "s1 is still in doubt about k1/c1.1, and k1/c2.1 writes the same key; s1 voted "
               f"{spelled(got)}, expected no")  # fmt: skip
        node.deliver("k1", Decision("k1/c1.1", 9))
        got = versions(node).get("ana")
        expect(got == ((9, 5),),
               "after asking 12 times, s1 learned that k1/c1.1 committed with timestamp 9; the versions "
               f"of ana are {got}, expected ((9, 5),)")  # fmt: skip
    for prepare in (Prepare("k1/c1.1", 0, (), (("ana", 5),)), Prepare("k1/c1.1", 0, ("ana",), ())):
        node = participant(program)
        node.deliver("k1", prepare)
        for _ in range(120):
            node.pass_ms(60_000)
            time_out(node, "k1/c1.1")
        expect_state(node, f"s1 has been in doubt about {prepare} for two hours", prepared={"k1/c1.1": prepare},
                     locks={key: "k1/c1.1" for key, _ in prepare.writes}, decided={}, versions={})  # fmt: skip


@checks("12.6", "a participant in doubt keeps asking its coordinator", points=2)
def asks_until_told(program):
    node = participant(program)
    vote(node, "k1/c1.1", ("ana", 5))
    vote(node, "k2/c2.1", ("ben", 5))
    for turn in range(1, 40):
        if turn in (3, 6):
            node.restart()
        for transaction in ("k1/c1.1", "k2/c2.1"):
            member, timer = transaction[:2], ("ask", transaction)
            expect(timer in node.timers,
                   f"s1 is in doubt about {transaction}, but will never ask again: the timer {timer} is "
                   "not set",
                   look_at="whether in_doubt always sets this timer again")  # fmt: skip
            wait_ms = node.timers[timer][1] / 1000
            expect(wait_ms <= 5 * ASK_MS,
                   f"s1 is in doubt about {transaction}, and waits {wait_ms:g} ms before it asks again; "
                   f"ASK_MS is {ASK_MS}",
                   rule=ASK_INTERVAL)  # fmt: skip
            before = asked(node, member, transaction)
            is_misdirected = Ask(transaction) in node.fire(timer)
            expect(asked(node, member, transaction) > before,
                   f"s1 is in doubt about {transaction}, but it sent no Ask to {member} on timeout number "
                   f"{turn}",
                   rule=OWN_COORDINATOR if is_misdirected else None)  # fmt: skip
    node = node_harness(program, "Participant", "s1", peers=("s2", "k1", "k2", "k10"), clients=("c1",))
    timer = ("ask", "k10/c1.1")
    node.deliver("k10", Prepare("k10/c1.1", 0, (), (("ana", 5),)))
    for minute in range(1, 121):
        node.pass_ms(60_000)
        before = len(node.sent)
        node.fire(timer)
        to = sorted({member for member, message in node.sent[before:] if isinstance(message, Ask)})
        story = f"s1 has been in doubt about k10/c1.1 for {minute} min"
        expect(to == ["k10"],
               f"{story}; it sent an Ask to {to or 'nobody'}, expected only k10: another coordinator would presume an abort",
               look_at="how you find the coordinator" if to else "", rule=OWN_COORDINATOR if to else None)  # fmt: skip
        expect(timer in node.timers,
               f"{story}, and will never ask again: the timer {timer} is not set",
               look_at="whether in_doubt always sets this timer again")  # fmt: skip
        wait_ms = node.timers[timer][1] / 1000
        expect(ASK_MS / 4 <= wait_ms <= 5 * ASK_MS,
               f"{story}, and waits {wait_ms:g} ms before it asks again; ASK_MS is {ASK_MS}",
               rule=ASK_INTERVAL)  # fmt: skip


# -- Part A: all or nothing ------------------------------------------------------------------------


def payments(*transactions, shards=SHARDS, gap_ms=5):
    """A coordinator, and a client for each of `transactions`: the payments that it makes, one after the other."""
    work = {f"c{n}": [("txn", None, payment) for payment in made] for n, made in enumerate(transactions, 1)}
    nodes = dict.fromkeys(shards, "Participant") | {"k1": "Coordinator"}
    return System.of(nodes, client="Payer", workload=work, gap_ms=gap_ms)


def payment(amount, source, to):
    """Take an amount here, and give it there."""
    return ("append", source, -amount), ("append", to, amount)


HERE, THERE = AT["s1"][0], AT["s2"][0]


def is_settled(views):
    """The goal: no shard is in doubt."""
    return not any(view.get("prepared") for view in views.values())


@checks("12.A", "transactions are atomic in every explored schedule", points=3)
def atomic_in_any_order(program):
    one = payments([payment(5, HERE, THERE)])
    model_check(program, one, Bounds(restarts=2, cuts=True, states_max=8_000), "one transfer")
    two = payments([payment(5, HERE, THERE)], [payment(7, THERE, HERE)])
    model_check(program, two, Bounds(states_max=trial().count(40_000)), "two transfers between the same accounts")
    limits = Walk(steps_max=120, timers=25, restarts=3, cuts=3, duplicates=True)
    three = payments([payment(5, HERE, THERE), payment(3, HERE, AT["s1"][1])], [payment(7, THERE, HERE)])
    walks(program, three, count=300, limits=limits, judge=is_whole)


@checks("12.A", "no participant stays in doubt once all nodes have recovered", points=2)
def doubts_end(program):
    no_dead_end(program, payments([payment(5, HERE, THERE)]), is_settled, Bounds(restarts=1, cuts=True, states_max=8_000),
                "a participant stays in doubt forever, although every node is up")  # fmt: skip


def is_whole(run):
    """When no shard is in doubt, each payment is in both of its lists, or in neither."""
    views = [run.observe(id) for id in run.system.node_ids if id.startswith("s")]
    if not all(views) or not is_settled(dict(enumerate(views))):
        return None
    amounts = [value for view in views for entries in dict(view["versions"]).values() for _, value in entries]
    odd = next((amount for amount in amounts if amounts.count(amount) != 1 or amounts.count(-amount) != 1), None)
    what = f"no shard is in doubt and the accounts hold {amounts}, but {odd} is unmatched or duplicated"
    return None if odd is None else Violation("a transfer updates both accounts or neither", what)


@checks("12.A", "transfers stay atomic while nodes crash", points=3)
def keeps_the_money(program):
    shards = ("s1", "s2", "s3")
    names = {shard: [name for name in NAMES if server_of(name, shards) == shard][:2] for shard in shards}
    accounts = [name for pair in names.values() for name in pair]

    def play(run):
        draw = seeded_random(run.seed)
        for time_ms in range(300, 2_400, 300):
            victim = draw.choice((*shards, "k1", "k1"))
            if draw.random() < 0.5:
                run.at(time_ms, run.crash_within, victim, draw.randrange(4))
            else:
                run.at(time_ms, run.crash, victim)
            run.at(time_ms + 200, run.restart, victim)
        run.run(2_700)
        calm(run)
        run.run(6_000)
        views = {id: run.observe(id) for id in shards}
        doubts = [name for view in views.values() for name, _ in view["prepared"]]
        expect(not doubts,
               "every node has been up for 3 s, but a shard is still in doubt about "
               f"{doubts[0] if doubts else ''}",
               rule=doubts_end)  # fmt: skip
        posted = [value for view in views.values() for entries in dict(view["versions"]).values() for _, value in entries]
        expect(sum(posted) == 0, f"the accounts sum to {sum(posted)}, expected 0")
        done = [op for op in run.history if op.outcome == "ok"]
        lost = next((op for op in done if op.value[0][2] not in posted), None)
        expect(lost is None, f"{lost} committed, but its writes are missing")
        expect(len(done) >= 10, f"only {len(done)} of {len(run.history)} transfers committed", rule=PROGRESS)

    work = [[payment(100 * client + turn, accounts[(client + turn) % 6], accounts[(client + 2 * turn + 1) % 6]) for turn in range(1, 25)]
            for client in range(1, 5)]  # fmt: skip
    system = payments(*work, shards=shards, gap_ms=40)
    link = Link(delay_ms=(1, 15), loss=0.05, duplication=0.1, tail=0.05, tail_ms=300)
    scenarios(program, system, play, runs=6, link=link, needs=("restart",))
