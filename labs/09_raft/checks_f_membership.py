"""Lab 09f, public checks: single-server membership changes.

Names in parentheses are those of similar tests in TinyKV 3A and 3B. Section numbers refer to Ongaro's
dissertation (2014). Check 9.M runs whole clusters while their membership changes.
"""

from __future__ import annotations

from itertools import combinations
from random import Random

from checks import CALM, TIMEOUT_MS, calm_down, entry_count, expect_state, leader_in, leaders_and_votes
from checks_b_log import (
    CONVERGENCE,
    INVARIANTS,
    LOSSY,
    RECOVERY_MS,
    Completeness,
    answers_are_true,
    books_agree,
    cut_off,
    expect_leader,
    expect_progress,
    open_till,
    passes,
    tell,
    what_leaders_send,
)
from given import (
    AppendEntries,
    AppendEntriesReply,
    LogEntry,
    RequestVote,
    RequestVoteReply,
    Role,
    Submit,
    SubmitReply,
)

from labkit import Requirement, System, Violation, Walk, checks, expect, node_harness, scenarios, walks
from labkit.testing import Stream, Unwritten

ROLE = "MemberRaft"
ALL = ("n1", "n2", "n3", "n4", "n5", "s1", "s2", "s3")

# -- one node in the hand ------------------------------------------------------------------------


def sale(term, name="tea"):
    return LogEntry(term, name)


def config(term, *members):
    return LogEntry(term, ("members", *members))


def node_with(program, *log, term=5, everyone=("n1", "n2", "n3", "s1", "s2"), id="n1"):
    """A node booted from a disk with this log, of which it does not know what is committed."""
    peers = [peer for peer in everyone if peer != id]
    disk = {"current_term": term, "voted_for": None, "log": tuple(log)}
    return node_harness(program, ROLE, id, peers=peers, clients=("c1", "c2"), storage=disk)


def fire(node, timer):
    """The timer fires; a rule of a later exercise that is not written yet ends the handler there."""
    try:
        node.fire(timer)
    except Unwritten as unwritten:
        if "9.17" in str(unwritten):
            raise


def asked(node):
    """Whom the node asks for votes when its election timer fires."""
    mark = len(node.sent)
    fire(node, "election")
    return tuple(sorted(to for to, message in node.sent[mark:] if isinstance(message, RequestVote)))


def vote(node, *voters):
    for voter in voters:
        tell(node, voter, RequestVoteReply(node.observe()["current_term"], True))


def leads(node):
    return node.observe()["role"] is Role.LEADER


def agree(node, *peers, upto=None):
    """These nodes have the leader's log, up to its end or to `upto`."""
    for peer in peers:
        seen = node.observe()
        tell(node, peer, AppendEntriesReply(seen["current_term"], True, upto or len(seen["log"])))


def committed(node):
    return node.observe()["commit_index"]


def names(ids):
    return ", ".join(ids) or "nobody"


# -- 9.17 Who is a member ---------------------------------------------------------------------------


def expect_members(node, *members, story, look_at="", rule=None):
    """The node speaks to these members, without itself."""
    wanted = tuple(sorted(id for id in members if id != node.id))
    got = asked(node)
    expect(
        got == wanted,
        f"{story}; {node.id} requested votes from {names(got)}, expected its peers in the configuration "
        f"{names(members)}",
        look_at=look_at,
        rule=rule,
    )


@checks(
    "9.17",
    "the initial configuration applies until there is a configuration entry",
    points=1,
)
def first_members(program):
    for log in ((), (sale(1), sale(2))):
        for everyone in (("n1", "n2", "n3", "s1", "s2"), ("n1", "n2"), ("n1", "n2", "n3", "n4", "s1")):
            node = node_with(program, *log, everyone=everyone)
            first = [id for id in everyone if id.startswith("n")]
            expect_members(
                node,
                *first,
                story=f"n1 has {entry_count(len(log))}, none of them a configuration",
                look_at="what you return when the log has no configuration entry",
            )
    log = (sale(1, ("tea", 2)), sale(1, "members"), sale(2, ("n2", "s1")), sale(2, ""))
    story = f"n1's commands are {[entry.command for entry in log]}, and none of them is a configuration"
    expect_members(
        node_with(program, *log),
        "n1",
        "n2",
        "n3",
        story=story,
        look_at="how you recognize a configuration entry",
    )


@checks(
    "9.17",
    "the latest configuration entry applies, committed or not (AddNode, RemoveNode)",
    points=3,
    look_at="which entries you search, and which one you use",
    source='section 4.1: "servers always use the latest configuration in their logs, regardless of whether that configuration entry has been committed"',
)
def last_entry_is_in_force(program):
    add, more, less = ("n1", "n2", "n3", "s1"), ("n1", "n2", "n3", "s1", "s2"), ("n1", "n3")
    for log, members in (
        ((config(1, *add),), add),
        ((sale(1), config(2, *add), sale(2), sale(3)), add),
        ((config(1, *add), sale(1), config(2, *more)), more),
        ((config(1, *add), config(3, *more), config(3, *add), sale(4)), add),
        ((sale(1), config(2, *less)), less),
        ((config(1, *add), config(2, "n1", "n2", "n3")), ("n1", "n2", "n3")),
        ((config(1, *add), *[sale(2)] * 99), add),
    ):
        lists = [f"entry {at}: {', '.join(entry.command[1:])}" for at, entry in enumerate(log, 1) if entry.command[0] == "members"]
        story = f"n1's log has these uncommitted configurations ({'; '.join(lists)})"
        expect_members(node_with(program, *log), *members, story=story)
    node = node_with(program, sale(1), config(1, *add), config(2, *more), sale(2))
    tell(node, "n2", AppendEntries(5, "n2", 4, 2, (), 2))
    expect_members(node, *more, story="entries 2 and 3 are configurations, and commit_index is 2")
    node = node_with(program, config(1, *add), sale(1))
    tell(node, "n2", AppendEntries(5, "n2", 2, 1, (), 2))
    expect_members(node, *add, story="entry 1 is a configuration, and commit_index is 2")


@checks(
    "9.17",
    "a configuration applies as soon as it is appended",
    points=1,
    look_at="any configuration or index that you keep between calls",
    source='section 4.1: "The new configuration takes effect on each server as soon as it is added to that server\'s log"',
)
def in_force_when_it_arrives(program):
    node = node_with(program, term=4, id="s1")
    expect(asked(node) == (), "s1 is not a member, but started an election", rule=removed_is_removed)
    members = ("n1", "n2", "s1", "s2")
    tell(node, "n2", AppendEntries(4, "n2", 0, 0, (sale(1), config(4, *members)), 0))
    expect_members(node, *members, story="s1 received a configuration entry that adds it")


@checks(
    "9.17",
    "a deleted configuration entry no longer applies",
    points=2,
    look_at="any configuration or index that you keep between calls",
    source='section 4.1: "a server must be prepared to fall back to the previous configuration in its log"',
)
def falls_back(program):
    add, other = ("n1", "n2", "n3", "s1"), ("n1", "n2", "n3", "s2")
    for log, last, members in (
        ((sale(1), config(1, *add)), sale(3), ("n1", "n2", "n3")),
        ((config(1, *other), config(2, *other, "s1")), sale(3), other),
        ((sale(1), config(1, *add)), config(3, *other), other),
    ):
        node = node_with(program, *log, term=2)
        expect_members(node, *last_members(log), story=f"n1 has the entries {log}", rule=last_entry_is_in_force)
        tell(node, "n3", AppendEntries(6, "n3", 1, log[0].term, (last,), 0))
        expect_members(node, *members, story="a later leader overwrote n1's last configuration entry")
    node, log = node_with(program, term=1), ()
    for term, keep, new, members in (
        (10, 0, (config(1, *add), sale(1), config(1, "n1", "n2", "s1"), config(2, "n1", "s1")), ("n1", "s1")),
        (20, 4, (config(3, "s1"), config(3, "s1", "n1"), config(3, "s1", "n1", "n3"), sale(3)), ("n1", "n3", "s1")),
        (30, 3, (sale(4), sale(4), sale(4), sale(4), sale(4, ("tea", 2))), ("n1", "n2", "s1")),
        (40, 1, (sale(5),), add),
        (50, 0, (config(6, *other), sale(6), sale(6)), other),
        (60, 0, (sale(7),) * 4, ("n1", "n2", "n3")),
    ):
        tell(node, "n2", AppendEntries(term, "n2", keep, log[keep - 1].term if keep else 0, new, 0))
        log = log[:keep] + new
        story = f"a leader replaced n1's entries after index {keep}, and its commands are now {[e.command for e in log]}"
        expect_members(
            node,
            *members,
            story=story,
            rule=Requirement("the configuration follows the log as entries are appended, deleted and replaced"),
        )
        got = node.observe()["log"]
        expect(
            got == log,
            f"{story}; after configuration() was called, its log is {got}, expected no change",
            rule=Requirement("configuration changes no state"),
        )


def last_members(log):
    return next(entry.command[1:] for entry in reversed(log) if isinstance(entry.command, tuple))


@checks(
    "9.17",
    "a node is a member only if the configuration lists it",
    points=1,
    look_at="whether your result always includes this node",
)
def removed_is_removed(program):
    for members in (("n2", "n3"), ("n2", "n3", "s1")):
        node = node_with(program, sale(1), config(2, *members))
        expect_members(
            node,
            *members,
            story="n1's last entry removes n1 and is not yet committed",
            rule=last_entry_is_in_force,
        )
        node = node_with(program, sale(1), config(2, *members))
        tell(node, "n2", AppendEntries(5, "n2", 2, 2, (), 2))
        got = asked(node)
        expect(
            got == (),
            f"the committed configuration is {names(members)}; n1 is not a member, but requested votes from "
            f"{names(got)}",
        )


# -- 9.18 What is a majority --------------------------------------------------------------------------


CASES = (
    (("n1", "n2", "n3"), 2),
    (("n1", "n2", "n3", "s1"), 3),
    (("n1", "n2", "n3", "s1", "s2"), 3),
    (("n1", "s1"), 2),
)


@checks(
    "9.18",
    "a candidate wins exactly when a majority of the current configuration has voted for it",
    points=2,
    look_at="which nodes you count, and what you compare the count with",
)
def majority_elects(program):
    for members, needed in CASES:
        node = node_with(program, config(1, *members))
        fire(node, "election")
        for have, voter in enumerate([id for id in members if id != "n1"], 2):
            vote(node, voter)
            expect(
                leads(node) == (have >= needed),
                f"the members are {names(members)}, and {have} of them voted for n1, which needs {needed}; "
                f"it {'is' if leads(node) else 'is not'} the leader",
            )
    node = node_with(program, config(1, "n1"))
    fire(node, "election")
    expect(leads(node), "n1 is the only member and started an election, but is not the leader")
    node = node_with(program, config(1, "n1", "n2", "n3", "s1"), config(2, "n1", "n2", "n3", "s1", "s2"))
    fire(node, "election")
    vote(node, "s1", "s2")
    expect(
        leads(node),
        "three of the five members of the latest configuration voted for n1, but it is not the leader; "
        "earlier configurations do not count",
    )
    node = node_with(program, sale(1))
    fire(node, "election")
    vote(node, "n2")
    tell(node, "n3", AppendEntries(7, "n3", 1, 1, (config(7, *ALL[:3], "s1", "s2"),), 0))
    fire(node, "election")
    vote(node, "n2")
    expect(
        not leads(node),
        "the cluster grew from three members to five, and n1 became leader with only two votes",
    )


@checks(
    "9.18",
    "non-members do not count",
    points=2,
    look_at="which of `nodes` are members",
)
def strangers_do_not_count(program):
    node = node_with(program, config(1, "n1", "n2", "n3", "s1"))
    fire(node, "election")
    vote(node, "s2", "n2")
    expect(
        not leads(node),
        "the members are n1, n2, n3, s1; n1 became leader with votes from n1, n2 and the non-member s2",
    )
    votes = set(node.observe()["votes"])
    expect(
        votes == {"n1", "n2", "s2"},
        f"is_majority modified its argument: self.votes is {names(sorted(votes))}, expected n1, n2, s2",
        rule=Requirement("is_majority does not modify its argument"),
    )
    vote(node, "s1")
    expect(
        leads(node),
        "the members are n1, n2, n3, s1; n1, n2, s1 and the non-member s2 voted for n1, but it is not the "
        "leader",
        rule=majority_elects,
    )
    node = node_with(program, sale(1))
    fire(node, "election")
    vote(node, "s1", "s2")
    expect(
        not leads(node),
        "the members are n1, n2, n3; n1 became leader with votes from itself and the non-members s1 and s2",
    )
    vote(node, "n3")
    agree(node, "s1", "s2")
    expect(
        committed(node) == 0,
        "the members are n1, n2, n3; n1 committed entries that only it and the non-members s1 and s2 store",
    )
    elections_through_changes(program, as_member=True)


def elections_through_changes(program, *, as_member):
    """n1 stands in a series of configurations. Judge those in which it is a member, or those in which it is not."""
    node, keep = node_with(program, everyone=ALL), 0
    voters = ("n5", "s3", "n3", "s1", "n2", "s2", "n4")
    for members in (
        ("n1", "n2", "n3", "n4"),
        ("n1", "n2", "n4", "s2"),
        ("n1", "n4"),
        ("s2", "n4", "n1"),
        ("s2", "n4", "n2"),
        ("n1", "n2", "n3", "n4", "s1", "s2"),
        ("n2", "n3", "n4", "s1", "s2", "s3"),
        ALL[:7],
        ALL,
    ):
        seen = node.observe()
        term, log = seen["current_term"] + 1, seen["log"]
        entry = config(term, *members)
        tell(node, "n4", AppendEntries(term, "n4", keep, log[keep - 1].term if keep else 0, (entry,), 0))
        keep, have = keep + 1, {"n1"}
        fire(node, "election")
        for voter in voters:
            tell(node, voter, RequestVoteReply(term + 1, True))
            have.add(voter)
            got, wanted = leads(node), 2 * len(have & set(members)) > len(members)
            expect(
                got == wanted or ("n1" in members) != as_member,
                f"after configuration entry {keep}, the members are {names(members)}, and "
                f"{names(sorted(have))} voted for n1; it {'is' if got else 'is not'} the leader, expected the "
                "opposite",
                rule=Requirement("is_majority is true exactly if more than half of the current members are in `nodes`"),
            )
            if wanted:
                break


@checks(
    "9.18",
    "a node that is being removed is left out of every majority, and of its size (ConfChangeRemoveLeader)",
    points=3,
    look_at="how you treat this node when the configuration does not list it",
    source='section 4.2.2: a leader that is being removed "replicates log entries but does not count itself in '
    'majorities"',
)
def does_not_count_itself(program):
    for members in (("n2", "n3", "n4"), ("n2", "n3"), ("n2", "n3", "n4", "n5"), ("n2",)):
        needed = len(members) // 2 + 1
        node = node_with(program, sale(1), config(1, *members), everyone=("n1", *members))
        fire(node, "election")
        story = f"n1's uncommitted last entry removes n1 and leaves {names(members)}"
        alone = leads(node), committed(node)
        expect(
            alone == (False, 0),
            f"{story}; with only its own vote, n1 "
            f"{'is the leader' if alone[0] else f'committed up to index {alone[1]}'}",
        )
        for have, voter in enumerate(members[:needed], 1):
            vote(node, voter)
            expect(
                leads(node) == (have == needed),
                f"{story}; {have} of these voted for n1, and it {'is' if leads(node) else 'is not'} the "
                f"leader, but it needs {needed}",
            )
        for have, peer in enumerate(members[-needed:], 1):
            agree(node, peer)
            wanted = 3 if have == needed else 0
            expect(
                committed(node) == wanted,
                f"{story}; n1 is the leader and {have} of these store its 3 entries; commit_index is "
                f"{committed(node)}, expected {wanted}",
            )
        expect(
            not leads(node),
            f"{story}; that entry is now committed, but n1 has not stepped down",
            rule=Requirement("a leader steps down once its removal is committed"),
        )
    elections_through_changes(program, as_member=False)


@checks(
    "9.18",
    "an entry commits exactly when a majority of the current configuration stores it",
    points=2,
)
def majority_commits(program):
    for members, needed in CASES:
        node = node_with(program, config(1, *members))
        fire(node, "election")
        others = [id for id in members if id != "n1"]
        vote(node, *others)
        for have, peer in enumerate(others, 2):
            agree(node, peer)
            wanted = 2 if have >= needed else 0
            expect(
                committed(node) == wanted,
                f"the members are {names(members)}, and {have} of them store entries up to 2; commit_index "
                f"is {committed(node)}, expected {wanted}",
            )


# -- 9.19 When a change may begin ---------------------------------------------------------------------


def leader(program, *log, settled=True, term=5, everyone=("n1", "n2", "n3", "s1", "s2")):
    """n1, just elected by all first members; if `settled`, the first entry of its term is committed."""
    node = node_with(program, *log, term=term - 1, everyone=everyone)
    fire(node, "election")
    others = [id for id in everyone if id.startswith("n") and id != "n1"]
    vote(node, *others)
    if settled:
        agree(node, *others)
    return node


def change(node, *members, number=9):
    """An office asks for these members; was an entry made of it?"""
    before = len(node.observe()["log"])
    tell(node, "c2", Submit(number, ("members", *members)))
    log = node.observe()["log"]
    return len(log) > before and log[-1].command == ("members", *members)


DECIDES_ONLY = Requirement("may_change only decides; the caller appends the entry or rejects the request")


def expect_refused(node, *members, story, rule=None):
    made = change(node, *members)
    expect(
        not made,
        f"{story}; n1 appended the configuration {names(members)}, expected it to reject the request",
        rule=rule,
    )
    got = node.sent_to("c2", SubmitReply)
    expect(
        got.index is None,
        f"{story}; asked for the configuration {names(members)}, n1 replied {got}, expected a rejection",
        rule=DECIDES_ONLY,
    )


def expect_made(node, *members, story):
    made = change(node, *members)
    expect(
        made,
        f"{story}; n1 rejected the configuration {names(members)}, expected it to be appended",
        rule=Requirement("every single-server change from a settled configuration is allowed"),
    )


THREE = ("n1", "n2", "n3")


@checks(
    "9.19",
    "a change is allowed if it adds or removes exactly one node, and not otherwise (AddNode, RemoveNode)",
    points=2,
    look_at="how you measure the difference between the two configurations",
    source='section 4.1: "only one server can be added or removed from the cluster at a time"',
)
def one_at_a_time(program):
    for members in ((*THREE, "s1"), (*THREE, "s2"), ("n1", "n2"), ("n1", "n3"), ("n2", "n3"), ("s2", "n3", "n2", "n1")):
        expect_made(leader(program, sale(1)), *members, story="n1 leads n1, n2, n3")
    for members in ((*THREE, "s1", "s2"), ("n1", "n2", "s1"), ("n3",), ("n1", "n2", "s1", "s2"), ("s1", "s2")):
        expect_refused(leader(program, sale(1)), *members, story="n1 leads n1, n2, n3")
    expect_made(leader(program, config(1, "n1", "n2")), "n1", story="n1 leads n1 and n2")
    expect_made(
        leader(program, config(1, "n1", "n2")), *THREE, story="n1 leads n1 and n2, and n3 is a former member"
    )
    node = leader(program, sale(1), settled=False)
    agree(node, "n2")
    expect_made(
        node, "n1", "n2", story="n1 leads n1, n2, n3, and the node to be removed, n3, has never replied"
    )
    single_changes(program, overlapping=False)


def single_changes(program, *, overlapping):
    """n1 makes a series of changes. It rejects larger ones or, if `overlapping`, those during an uncommitted one."""
    everyone = ("n1", "n10", "n2", "s1", "s2")
    node, now = leader(program, sale(1), everyone=everyone), ("n1", "n10", "n2")
    for turn, members in enumerate((
        ("s2", "n2", "n1", "n10"),
        ("s1", "s2", "n10", "n2", "n1"),
        ("n1", "n2", "s1", "s2"),
        ("s2", "s1", "n1"),
        ("n1", "s1"),
        ("n1",),
        ("n10", "n1"),
    )):
        story = f"n1 leads {names(now)}, and all its entries are committed"
        if turn % 2 == 0 and not overlapping:
            rejects_larger_changes(node, everyone, now, story)
        expect_made(node, *members, story=story)
        if len(members) > 1 and overlapping:
            expect_refused(node, *now, story=f"n1's change from {names(now)} to {names(members)} is uncommitted")
        agree(node, *[id for id in members if id != "n1"])
        now = members


def rejects_larger_changes(node, everyone, now, story):
    """Every configuration that differs from `now` by two or three nodes is rejected, and nothing changes."""
    before = node.observe()
    for differing in (*combinations(everyone, 2), *combinations(everyone, 3)):
        members = sorted(set(now) ^ set(differing))
        sent = tell(node, "c2", Submit(9, ("members", *members)))
        is_rejected = SubmitReply(9, None, "n1") in sent
        expect(
            sent == [SubmitReply(9, None, "n1")],
            f"{story}; asked for the configuration {names(members)}, which differs by {len(differing)} nodes, "
            f"n1 sent {sent or 'nothing'}, expected only a rejection",
            rule=DECIDES_ONLY if is_rejected else None,
        )
    expect_state(node, before, f"{story}; it rejected some changes", rule=DECIDES_ONLY)


@checks(
    "9.19",
    "a change waits until the previous one is committed",
    points=3,
    look_at="how you find out whether the log holds an uncommitted configuration entry",
    source="section 4.1: a change may start once the previous one is committed",
)
def one_after_the_other(program):
    node = leader(program, sale(1))
    four, five = (*THREE, "s1"), (*THREE, "s1", "s2")
    expect_made(node, *four, story="n1 leads n1, n2, n3")
    story = "the leader n1 has an uncommitted entry that adds s1"
    expect_refused(node, *five, story=story)
    expect_refused(node, *THREE, story=story)
    expect_refused(node, *THREE, "s2", story=story)
    tell(node, "c1", Submit(1, "tea"))
    expect_refused(node, *five, story=f"{story}, followed by a client command")
    agree(node, "n2", "n3", upto=3)
    expect_made(
        node, *five, story="the entry that adds s1 is committed, although the command after it is not"
    )
    node = leader(program, config(1, *four), sale(2), settled=False)
    expect_refused(
        node,
        *five,
        story="n1 has just been elected, with a configuration entry that is not known to be committed",
    )
    single_changes(program, overlapping=True)
    changes_among_commands(program)


def changes_among_commands(program):
    """One leader gets changes between client commands, partial acknowledgements and re-elections."""
    draw, node = Random(19), leader(program, sale(1))
    term, members, done = 5, set(THREE), 2
    log = ["tea", "no-op"]
    own, latest = 2, 0  # the indexes of the first entry of this term, and of the latest configuration
    for _ in range(120):
        (event,) = draw.choices(("command", "acknowledge", "change", "election"), (5, 7, 8, 1))
        peers = sorted(members - {"n1"})
        if event == "command":
            tell(node, "c1", Submit(len(log), "tea"))
            log.append("tea")
        elif event == "acknowledge":
            index = draw.choice((min(done + 1, len(log)), len(log)))
            for peer in peers:
                tell(node, peer, AppendEntriesReply(term, True, index))
            done = index if index >= own else done
        elif event == "election":
            tell(node, peers[0], AppendEntriesReply(term + 1, False))
            fire(node, "election")
            vote(node, *peers)
            log.append("no-op")
            term, own = term + 2, len(log)
        else:
            new = members ^ {draw.choice([id for id in ("n2", "n3", "s1", "s2") if [id] != peers])}
            story = (
                f"n1 leads {names(sorted(members))}, has committed up to index {done} and has the uncommitted "
                f"entries {log[done:]}; its own term starts at index {own}"
            )
            if done < max(own, latest):
                rule = one_after_the_other if done >= own else first_an_entry_of_its_own
                expect_refused(node, *draw.sample(sorted(new), len(new)), story=story, rule=rule)
                continue
            expect_made(node, *draw.sample(sorted(new), len(new)), story=story)
            log.append("configuration")
            members, latest = new, len(log)
            done = committed(node)  # a smaller majority may already store more


@checks(
    "9.19",
    "a change waits until an entry of the current term is committed",
    points=3,
    look_at="what proves that this leader has committed an entry in its own term",
    source='Ongaro, "bug in single-server membership changes" (raft-dev, 2015): "a leader may not append a new configuration entry until it has committed an entry from its current term"',
)
def first_an_entry_of_its_own(program):
    for log in ((), (sale(1),), (sale(4), sale(4))):
        node = leader(program, *log, settled=False)
        story = (
            f"n1 has just been elected in term 5 with log terms {tuple(entry.term for entry in log)}, and has not yet "
            "committed an entry of term 5"
        )
        expect_refused(node, *THREE, "s1", story=story)
        agree(node, "n2")
        expect_made(node, *THREE, "s1", story="n1 leads term 5, and an entry of term 5 is committed")
    node = node_with(program, sale(4), sale(4), term=4)
    tell(node, "n2", AppendEntries(4, "n2", 2, 4, (), 2))
    fire(node, "election")
    vote(node, "n2")
    expect_refused(
        node,
        *THREE,
        "s1",
        story="n1 has just been elected in term 5 with two committed entries of term 4, and has committed "
        "nothing in term 5",
    )
    agree(node, "n2")
    expect_made(node, *THREE, "s1", story="n1 has now committed an entry of term 5")
    agree(node, "n2", "n3")
    tell(node, "n2", AppendEntriesReply(6, False))
    fire(node, "election")
    vote(node, "n2", "n3")
    expect_refused(
        node,
        *THREE,
        story="n1 added s1 in term 5, has just been elected in term 7, and has committed nothing in term 7",
    )


@checks(
    "9.19",
    "a change is acknowledged once it is committed, and a retry succeeds",
    points=1,
    look_at="may_change, which must not send or append anything",
)
def answers_the_office(program):
    node = leader(program, sale(1))
    members = (*THREE, "s1")
    expect_made(node, *members, story="n1 leads n1, n2, n3")
    early = node.all_sent_to("c2", SubmitReply)
    expect(not early, f"only n1 stores the entry that adds s1, but the administrator received {early}")
    agree(node, "n3", "s1")
    got = node.all_sent_to("c2", SubmitReply)
    expect(
        got == [SubmitReply(9, 3, "n1")],
        f"three of four members store the entry that adds s1; the administrator received {got}, expected "
        "one acknowledgement",
    )
    change(node, *members)
    got = node.sent_to("c2", SubmitReply)
    expect(
        got.index is not None,
        f"the administrator retried a completed change and received {got}, expected an acknowledgement",
    )


# -- Part M: facts and judges ------------------------------------------------------------------------


class SalesOnly:
    """A run, as seen by those who ask for sales only."""

    def __init__(self, run):
        self._run = run
        self.history = [op for op in run.history if isinstance(op.value, str)]

    def __getattr__(self, name):
        return getattr(self._run, name)


def follows_chapter_4(run):
    """The judge of a run: leader completeness; books that agree; answers that are true."""
    known = Completeness()
    for at, (_, kind, node, _, message, _) in enumerate(run.trace.rows):
        what = known.hear(node, message, at) if kind == "send" else None
        if what:
            return Violation("Leader Completeness", what, at, about=known.marks)
    return books_agree(run) or answers_are_true(SalesOnly(run))


SAFE = {"derive": [leaders_and_votes, what_leaders_send], "judge": follows_chapter_4}

# -- Part M: scenarios -------------------------------------------------------------------------------


def shop(first, spares, *turns, lists=(), gap_ms=10):
    """So many first members and spares, a till for each of `turns`, and offices o1, o2, ... with lists of members."""
    ids = [f"n{n}" for n in range(1, first + 1)] + [f"s{n}" for n in range(1, spares + 1)]
    work = {f"c{t}": [("submit", None, f"c{t}.{n}") for n in range(1, turn + 1)] for t, turn in enumerate(turns, 1)}
    for number, wanted in enumerate(lists, 1):
        work[f"o{number}"] = [("submit", None, ("members", *members)) for members in wanted]
    return System.of(ids, ROLE, client="ShopClient", workload=work, gap_ms=gap_ms)


def play_all(program, system, play, *, runs, link=CALM, needs=()):
    scenarios(program, system, play, runs=runs, link=link, needs=needs, **SAFE)


def close_offices(run):
    for office in run.system.client_ids:
        for id in run.system.node_ids if office.startswith("o") else ():
            run.network.cut(office, id)
            run.network.cut(id, office)


def sales(run):
    return [op.value for op in run.history if op.outcome == "ok" and isinstance(op.value, str)]


def changed(run):
    """How often an office was told that its list is in force."""
    return sum(op.outcome == "ok" and isinstance(op.value, tuple) for op in run.history)


def expect_more(run, count, story, within_ms=RECOVERY_MS):
    expect_progress(run, lambda: len(sales(run)), len(sales(run)) + count, story, "commands", within_ms)


def expect_changed(run, count, story):
    expect_progress(run, lambda: changed(run), count, story, "changes")


def expect_books(run, members, story):
    """The books of these nodes have all that was answered, in time; sales may go on."""

    def have():
        sold = set(sales(run))
        return all(sold <= set(map(_plain, run.observe(id).get("book", ()))) for id in members)

    met = passes(run, have, RECOVERY_MS)
    expect(
        met,
        f"{story}; {RECOVERY_MS:g} ms later, one of {names(members)} still lacks an acknowledged command",
        rule=CONVERGENCE,
    )


def _plain(command):
    return command if isinstance(command, str) else " ".join(command)


@checks(
    "9.M",
    "a cluster that grows to five members tolerates two failures (AddNode, BasicConfChange)",
    points=2,
    invariants=INVARIANTS,
)
def adds_nodes(program):
    four, five = (*THREE, "s1"), (*THREE, "s1", "s2")

    def play(run):
        run.is_directed = True
        expect_changed(run, 2, "an administrator asked a cluster of three to add s1 and then s2")
        expect_books(run, five, "s1 and s2 were added")
        leader = leader_in(run)
        for id in [id for id in five if id != leader][:1]:
            run.crash(id)
        run.crash(leader)
        expect_more(run, 4, f"two of the five members crashed, including the leader {leader}")

    play_all(program, shop(3, 2, 70, 70, lists=[(four, five)]), play, runs=6, needs=("crash",))


@checks(
    "9.M",
    "a cluster that shrinks needs a smaller majority (RemoveNode)",
    points=2,
    invariants=INVARIANTS,
)
def removes_nodes(program):
    lists = (("n1", "n2", "n3", "n4"), ("n1", "n2", "n3"))

    def play(run):
        run.is_directed = True
        expect_changed(run, 2, "an administrator asked a cluster of five to remove n5 and then n4")
        for id in ("n4", "n5"):
            run.crash(id)
        leader = expect_leader(run, "n1, n2 and n3 are members", ("n1", "n2", "n3"))
        run.crash(next(id for id in ("n1", "n2", "n3") if id != leader))
        expect_more(run, 5, "two of the three members were running, and the removed nodes were down")

    play_all(program, shop(5, 0, 80, 80, lists=[lists]), play, runs=6, needs=("crash",))


@checks(
    "9.M",
    "pending entries commit once an unresponsive node is removed (CommitAfterRemoveNode)",
    points=1,
)
def commits_after_removal(program):
    node = leader(program, everyone=("n1", "n2"))
    tell(node, "c1", Submit(1, "tea"))
    expect(
        committed(node) <= 1,
        "the members are n1 and n2, and n1 committed a command without a reply from n2",
        rule=majority_commits,
    )
    expect(
        committed(node) == 1,
        "the members are n1 and n2, and n2 acknowledged n1's log after the election, but n1 has committed no "
        f"entry of its term; commit_index is {committed(node)}, expected 1",
        rule=Requirement("a new leader commits an entry of its term without waiting for a client"),
    )
    expect_made(node, "n1", story="n1 leads n1 and n2, and n2 does not reply")
    expect(
        committed(node) == 3,
        f"n1 removed n2 and is the only member; commit_index is {committed(node)}, expected 3",
    )
    got = node.sent_to("c1", SubmitReply)
    expect(
        got == SubmitReply(1, 2, "n1"),
        f"n1 removed n2, which commits the pending command; the client received {got}, expected index 2",
    )
    tell(node, "c1", Submit(2, "jam"))
    expect(
        committed(node) == 4,
        f"n1 is the only member and accepted a command; commit_index is {committed(node)}, expected 4",
        rule=majority_commits,
    )


@checks(
    "9.M",
    "a leader removes itself without disrupting the others (ConfChangeRemoveLeader)",
    points=2,
    invariants=INVARIANTS,
)
def removes_the_leader(program):
    def play(run):
        run.is_directed = True
        close_offices(run)
        old = expect_leader(run, "four nodes started")
        expect_more(run, 3, "four nodes started")
        open_till(run, f"o{old[1:]}")
        expect_changed(run, 1, f"an administrator asked to remove the leader {old}")
        rest = [id for id in run.system.node_ids if id != old]
        expect_leader(run, f"{old} was removed", rest)
        expect_more(run, 4, f"the leader {old} was removed")
        run.run(run.now_ms + 3 * TIMEOUT_MS)
        term = max(run.observe(id).get("current_term", 0) for id in rest)
        run.run(run.now_ms + 5 * TIMEOUT_MS)
        later = max(run.observe(id).get("current_term", 0) for id in rest)
        expect(
            later == term,
            f"long after {old} was removed, the members' term still rose from {term} to {later}",
        )
        run.crash(old)
        expect_more(run, 3, f"{old} was removed and shut down")

    everyone = ("n1", "n2", "n3", "n4")
    lists = [[tuple(id for id in everyone if id != gone)] for gone in everyone]
    play_all(program, shop(4, 0, 150, 150, lists=lists, gap_ms=30), play, runs=6, needs=("crash",))


COMINGS_AND_GOINGS = (
    (*THREE, "s1"),
    ("n2", "n3", "s1"),
    ("n2", "n3", "s1", "s2"),
    ("n3", "s1", "s2"),
    ("n1", "n3", "s1", "s2"),
    ("n1", "n2", "n3", "s1", "s2"),
)


def churn(program, *, link, crashes, runs, needs):
    """The members change six times; nodes crash or are cut off meanwhile; in the end all are members."""

    def play(run):
        chance, nodes = Stream(run.seed, "churn"), run.system.node_ids
        for id in nodes:
            run.network.set_link("o1", id, duplication=0, tail=0)  # a late copy of an old list would count as a new one
        for _ in range(12):
            run.run(run.now_ms + chance.between(50, 250))
            victim = chance.choice((leader_in(run), *nodes))
            if chance.chance(0.4):
                run.crash(victim) if crashes else cut_off(run, victim)
            else:
                run.heal()
                for id in nodes:
                    run.restart(id)
        calm_down(run)
        expect_changed(run, len(COMINGS_AND_GOINGS), "all faults ended")
        expect_more(run, 2, "all faults ended and all five nodes were members")
        expect_books(run, nodes, "all faults ended and all five nodes were members")

    play_all(program, shop(3, 2, 120, 120, lists=[COMINGS_AND_GOINGS], gap_ms=60), play, runs=runs, link=link, needs=needs)


@checks(
    "9.M",
    "membership changes while nodes crash (ConfChangeRecover, RecoverManyClients)",
    points=2,
    invariants=INVARIANTS,
)
def conf_change_recover(program):
    churn(program, link=CALM, crashes=True, runs=12, needs=("crash", "restart"))


@checks(
    "9.M",
    "membership changes with message loss and partitioned leaders (ConfChangeUnreliable)",
    points=2,
    invariants=INVARIANTS,
)
def conf_change_unreliable(program):
    churn(program, link=LOSSY, crashes=False, runs=12, needs=("partition", "loss", "late"))


@checks(
    "9.M",
    "membership changes with message loss and crashes (ConfChangeUnreliableRecover)",
    points=2,
    invariants=INVARIANTS,
)
def conf_change_unreliable_recover(program):
    churn(program, link=LOSSY, crashes=True, runs=5, needs=("crash", "restart", "loss"))


@checks(
    "9.M",
    "the safety properties hold under random schedules with two administrators",
    points=3,
    not_shown="that any change ever completes",
    invariants=INVARIANTS,
)
def safe_while_members_change(program):
    lists = [((*THREE, "s1"), ("n2", "n3", "s1"), THREE), (("n1", "n2"), THREE, (*THREE, "s1"))]
    for limits, count in (
        (Walk(steps_max=150, restarts=1, duplicates=True, timers=14), 50),
        (Walk(steps_max=150, restarts=1, timers=14, demotions=8), 50),
    ):
        walks(program, shop(3, 1, 2, 2, lists=lists), count=count, limits=limits, **SAFE)
