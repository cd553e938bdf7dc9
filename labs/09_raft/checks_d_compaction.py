"""Lab 09d, public checks: log compaction and snapshots.

Names in parentheses are those of similar tests in MIT 6.5840 lab 3D, TinyKV 2C and etcd. Quotations are
from section 7 of the Raft paper. Each command adds 1 to a key of its own, so the state machine shows
which commands were applied, and how often.
"""

from __future__ import annotations

import re
from contextlib import suppress
from functools import wraps
from itertools import product

from checks import (
    CALM,
    TIMEOUT_MS,
    asks,
    elected_properly,
    entry_count,
    expect_state,
    leader_in,
    leaders_and_votes,
)
from checks_b_log import (
    CONVERGENCE,
    INVARIANTS,
    LOSSY,
    NEWS_ONLY,
    Completeness,
    agree,
    answers,
    committed,
    cut_off,
    expect_leader,
    expect_sold,
    follows_leaders,
    news,
    passes,
    sold,
    submit,
    tell,
    what_leaders_send,
)
from checks_c_persistence import crash_leaders, mend
from given import (
    BATCH_MAX,
    SNAPSHOT_EVERY,
    AppendEntries,
    AppendEntriesReply,
    InstallSnapshot,
    LogEntry,
    RequestVote,
    RequestVoteReply,
    Role,
    Snapshot,
    Submit,
    SubmitReply,
)

from labkit import (
    CheckViolation,
    Link,
    Requirement,
    System,
    Violation,
    Walk,
    checks,
    expect,
    expect_equal,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import Stream, Unwritten, trial

ROLE = "CompactingRaft"
FULL = SNAPSHOT_EVERY

# -- one node in the hand ------------------------------------------------------------------------


def entries_of(*terms, first=1):
    """Entries with these terms; one at the same index and of the same term is always the same."""
    return tuple(LogEntry(term, (f"{n} of term {term}", 1)) for n, term in enumerate(terms, first))


def snapshot_of(*terms):
    """The snapshot after entries of these terms."""
    return Snapshot(len(terms), (0, *terms)[-1], tuple(entry.command for entry in entries_of(*terms)))


def node_in(program, term, *, gone=(), terms=(), id="n1", role=ROLE):
    """A node of n1, n2, n3, booted with a snapshot after entries of terms `gone`, and then a log of `terms`."""
    peers = [peer for peer in ("n1", "n2", "n3") if peer != id]
    disk = {
        "current_term": term,
        "voted_for": None,
        "log": entries_of(*terms, first=len(gone) + 1),
        "snapshot": snapshot_of(*gone),
    }
    return node_harness(program, role, id, peers=peers, clients=("c1", "c2"), storage=disk)


def commit(node, index, leader="n3"):
    """The leader of the node's term says that all up to `index` is committed, which is in its log."""
    seen = node.observe()
    start = seen["snapshot"].last_included_index
    prev = start + len(seen["log"])
    prev_term = seen["log"][-1].term if seen["log"] else seen["snapshot"].last_included_term
    tell(node, leader, AppendEntries(seen["current_term"], leader, prev, prev_term, (), index))


def leader_with(program, term, **disk):
    """n1 on such a disk, just elected in `term`."""
    node = node_in(program, term - 1, **disk)
    node.fire("election")
    tell(node, "n2", RequestVoteReply(term, True))
    return node


def summary(log, snapshot, book, committed, applied):
    """What a node has, in comparable form, under the words for it."""
    return {
        "the snapshot's last_included_index": snapshot.last_included_index,
        "the snapshot's last_included_term": snapshot.last_included_term,
        "the snapshot's book": dict(snapshot.book),
        "log": tuple(log),
        "book": dict(book),
        "commit_index": committed,
        "last_applied": applied,
    }


def has(node):
    seen = node.observe()
    return summary(seen["log"], seen["snapshot"], seen["book"], seen["commit_index"], seen["last_applied"])


ENDS_AT_APPLIED = Requirement(
    "a snapshot ends at the last applied entry",
    look_at="the index that you use as last_included_index",
)
LAST_TERM = Requirement(
    "last_included_term is the term of the entry at last_included_index",
    look_at="which entry's term you read, and when",
)
WHOLE_STATE = Requirement(
    "a snapshot holds every key and value of the state machine",
    look_at="how you build the snapshot's book",
)
KEEPS_THE_REST = Requirement(
    "the log keeps exactly the entries after the snapshot",
    look_at="which entries you keep, and whether self.snapshot has already changed when you look them up",
)
KEEPS_STATE = Requirement("taking a snapshot leaves the state machine, commit_index and last_applied unchanged")
ADOPTS_SNAPSHOT = Requirement("a snapshot that goes beyond commit_index becomes self.snapshot")
RESETS_STATE = Requirement(
    "installing a snapshot sets the state machine, commit_index and last_applied to the snapshot's",
    look_at="whether, and when, you call self.open_book()",
)
CRASH_SAFE = Requirement(
    "a crash at any moment leaves a snapshot and a log on disk that fit together and lose no entry",
    look_at="what is on disk after each of your saves",
)
ON_DISK = Requirement("the disk holds the node's snapshot, log, term and vote on return", look_at="what you save")

TAKING = {
    "the snapshot's last_included_index": ENDS_AT_APPLIED,
    "the snapshot's last_included_term": LAST_TERM,
    "the snapshot's book": WHOLE_STATE,
    "log": KEEPS_THE_REST,
    **dict.fromkeys(("book", "commit_index", "last_applied"), KEEPS_STATE),
}
"""The rule for each field of ``summary`` after take_snapshot."""

INSTALLING = {
    "the snapshot's last_included_index": ADOPTS_SNAPSHOT,
    "the snapshot's last_included_term": ADOPTS_SNAPSHOT,
    "the snapshot's book": ADOPTS_SNAPSHOT,
    **dict.fromkeys(("book", "commit_index", "last_applied"), RESETS_STATE),
}
"""The same after a newer snapshot is installed. The rule for the log is that of the check."""

OWN_FIELDS = {"log": "self.log", "book": "self.book"}


def snapshot_to(index):
    """Describe a node's snapshot by its last index, which is 0 if it has none."""
    return f"a snapshot up to {index}" if index else "no snapshot"


def expect_has(node, story, *, gone, terms, applied, rules=None):
    """The node's snapshot is after `gone`, its log has `terms`, and `applied` entries are in its book."""
    log = entries_of(*terms, first=len(gone) + 1)
    book = [entry.command for entry in entries_of(*gone, *terms)][:applied]
    wanted, got = summary(log, snapshot_of(*gone), book, applied, applied), has(node)
    for name, value in wanted.items():
        expect(
            got[name] == value,
            f"{story}; {OWN_FIELDS.get(name, name)} is {shown(got[name])}, expected {shown(value)}",
            rule=(rules or {}).get(name),
        )


def shown(value):
    """Entries and books by the names of their sales, short enough for a message."""
    if isinstance(value, dict):
        value = [repr(name) if pieces == 1 else f"{name!r} × {pieces}" for name, pieces in sorted(value.items())]
    elif isinstance(value, tuple):
        value = [f"entry {entry.command[0]}" for entry in value]
    if not isinstance(value, list):
        return value
    return f"[{', '.join(value)}]" if value else "empty"


def disks(node, before):
    """The disk after each save of the last handler: where a crash may leave it."""
    disk, found = dict(before), []
    for effect in node.effects:
        if effect[0] == "save":
            disk = disk | effect[1]
            found.append(disk)
    return found


def expect_whole_disks(node, before, what):
    """At each moment of the last handler, log and snapshot on the disk fit, and what was there before still is."""
    index = before["snapshot"].last_included_index
    for disk in disks(node, before):
        first = disk["snapshot"].last_included_index + 1
        wrong = [
            f"index {n} holds the entry {entry.command[0]!r}"
            for n, entry in enumerate(disk["log"], first)
            if not str(entry.command[0]).startswith(f"{n} ")
        ]
        expect(
            not wrong,
            f"{what}; a crash in this handler can leave {snapshot_to(first - 1)} on disk, with a "
            f"log in which {wrong and wrong[0]}",
            rule=CRASH_SAFE,
        )
        expect(
            first > index,
            f"{what}; the snapshot on disk went back from index {index} to {first - 1}",
            rule=CRASH_SAFE,
        )


def expect_on_disk(node, what):
    """After a crash, snapshot and log are those that the node had."""
    seen, disk = node.observe(), node.storage
    for name in ("current_term", "voted_for"):
        expect(
            disk.get(name) == seen[name],
            f"{what}; its {name} is {seen[name]} in memory but {disk.get(name)} on disk",
            rule=ON_DISK,
        )
    kept, got = (seen["snapshot"], seen["log"]), (disk.get("snapshot"), disk.get("log"))
    there = got[0].last_included_index if got[0] else 0
    expect(
        got == kept,
        f"{what}; it has {snapshot_to(kept[0].last_included_index)} and {entry_count(len(kept[1]))} in "
        f"memory, but {snapshot_to(there)} and {entry_count(len(got[1] or ()))} on disk",
        rule=ON_DISK,
    )


# -- 9.12 Cutting the log --------------------------------------------------------------------------

OLD = (1,) * FULL
"""Enough applied entries for a snapshot."""


def full_node(program, *terms, gone=(), term=9, commits=None):
    """A node with entries of `terms` after `gone`, that has just heard of so many committed ones; its disk before."""
    node = node_in(program, term, gone=gone, terms=terms)
    before = dict(node.storage)
    commit(node, len(gone) + len(terms) if commits is None else commits)
    return node, before


def blames_earlier_answers(function):
    """Decorate a check so that its failure names an answer of part a or b that fails on a compacted log.

    Such an answer passes its own checks, but makes a correct answer of this part look wrong.
    """

    @wraps(function)
    def check(program):
        try:
            function(program)
        except CheckViolation:
            if trial().explains:
                steps = len(trial().taken)
                with suppress(Unwritten):
                    earlier_answers_survive_compaction(program)
                del trial().taken[steps:]  # the counterexample shows the case that failed
            raise

    return check


def snapshot_of_repeated_commands(program):
    """n1 applies all but three entries of a log with equal commands. Return its state, that log and the story."""
    node = node_in(program, 9)
    commands = (("tea", 2), ("tea", -2), ("tar", -1), *[("jam", 1)] * FULL)
    log = tuple(LogEntry(9, command) for command in commands)
    tell(node, "n3", AppendEntries(9, "n3", 0, 0, log, FULL))
    return node.observe(), log, f"n1 has the commands {commands}, and applied the first {FULL}"


@checks(
    "9.12",
    "applied entries move from the log into the snapshot (SnapshotBasic)",
    points=2,
    source='section 7: "Once a server completes writing a snapshot, it may delete all log entries up through the '
    'last included index"',
)
@blames_earlier_answers
def cuts_the_log(program):
    for gone, terms in (((), OLD), ((), (*OLD[:-1], 2)), (OLD, (1, *[3] * (FULL - 1))), (OLD, (2,) * (FULL + 3))):
        node, _ = full_node(program, *terms, gone=gone)
        total = len(gone) + len(terms)
        story = f"n1 had {snapshot_to(len(gone))}, and has just applied all its entries up to {total}"
        expect_has(node, story, gone=(*gone, *terms), terms=(), applied=total, rules=TAKING)
    node, pair = node_in(program, 9), (LogEntry(9, ("tea", 2)), LogEntry(9, ("jam", 1)))
    for turn in (1, 2):  # real sales now: the same two articles again and again
        prev = (turn - 1) * FULL
        tell(node, "n3", AppendEntries(9, "n3", prev, 9 if prev else 0, pair * (FULL // 2), turn * FULL))
        got, wanted = sorted(node.observe()["snapshot"].book), [("jam", turn * FULL // 2), ("tea", turn * FULL)]
        expect_equal(
            got,
            wanted,
            f"n1 has applied {turn * FULL} commands, alternately ('tea', 2) and ('jam', 1); the snapshot's book "
            "is wrong",
            rule=WHOLE_STATE,
        )
    seen, _, story = snapshot_of_repeated_commands(program)
    got, wanted = sorted(seen["snapshot"].book), [("jam", FULL - 3), ("tar", -1), ("tea", 0)]
    expect_equal(got, wanted, f"{story}; the snapshot's book is wrong", rule=WHOLE_STATE)


@checks(
    "9.12",
    "unapplied entries stay in the log",
    points=2,
)
@blames_earlier_answers
def keeps_what_is_not_applied(program):
    for gone, extra in (((), (5,)), ((), (1, 5, 5)), (OLD, (5,)), (OLD, (5, 6, 7, 7))):
        done = len(gone) + FULL
        total = done + len(extra)
        node, _ = full_node(program, *OLD, *extra, gone=gone, commits=done)
        story = f"n1 had {snapshot_to(len(gone))} and entries up to {total}, and has applied {done}"
        expect_has(node, story, gone=(*gone, *OLD), terms=extra, applied=done, rules=TAKING)
        commit(node, total)
        book = node.observe()["last_applied"], len(dict(node.observe()["book"]))
        expect(
            book == (total, total),
            f"{story}; after the rest were committed, last_applied and the number of keys are {book}, "
            f"expected {total} for both",
            rule=Requirement("the entries after a snapshot are applied once they are committed"),
        )
    node = node_in(program, 9, terms=(*OLD, 5), role="Lagging")
    commit(node, FULL + 1)
    last, known = node.observe()["snapshot"].last_included_index, node.observe()["commit_index"]
    expect(
        last == FULL,
        f"n1 has committed {FULL + 1} entries and applied {FULL}; its snapshot ends at {last}, expected "
        f"{FULL}",
        rule=ENDS_AT_APPLIED,
    )
    expect(
        known == FULL + 1,
        f"n1 took a snapshot up to {last}, and its commit_index changed from {FULL + 1} to {known}",
        rule=KEEPS_STATE,
    )
    seen, story = node.observe(), f"n1 has committed {FULL + 1} entries with terms {(*OLD, 5)}, and applied {FULL}"
    term, kept = seen["snapshot"].last_included_term, len(seen["log"])
    expect(term == 1, f"{story}; last_included_term is {term}, expected 1", rule=LAST_TERM)
    expect(kept == 1, f"{story}; it kept {kept} entries, expected 1", rule=KEEPS_THE_REST)
    seen, log, story = snapshot_of_repeated_commands(program)
    expect(
        seen["log"] == log[FULL:],
        f"{story}; it kept {entry_count(len(seen['log']))}, expected the last 3",
        rule=KEEPS_THE_REST,
    )


@checks(
    "9.12",
    "the snapshot and the log are written atomically",
    points=3,
)
@blames_earlier_answers
def saves_both_at_once(program):
    for gone in ((), OLD):
        terms = (*[2] * FULL, 5, 5)
        node, before = full_node(program, *terms, gone=gone, commits=len(gone) + FULL)
        what = f"n1 had {snapshot_to(len(gone))}, and took one up to {len(gone) + FULL}"
        expect_whole_disks(node, before, what)
        expect_on_disk(node, what)
        node.restart()
        expect_has(
            node, f"{what}, then restarted", gone=(*gone, *[2] * FULL), terms=(5, 5), applied=len(gone) + FULL
        )
    for gone, rest in (((), ()), ((1, 1, 1), ()), ((1,), (2,))):
        done = (*gone, *[2] * (FULL + 1))
        node, before = full_node(program, *done[len(gone) :], *rest, gone=gone, commits=len(done))
        what = (
            f"n1 had {snapshot_to(len(gone))}, and took one up to {len(done)} that leaves {entry_count(len(rest))}"
        )
        expect_has(node, what, gone=done, terms=rest, applied=len(done), rules=TAKING)
        expect_whole_disks(node, before, what)
        expect_on_disk(node, what)


@checks(
    "9.12",
    "replication and elections continue after a snapshot (SnapshotInit)",
    points=1,
)
@blames_earlier_answers
def goes_on_after_a_cut(program):
    node, _ = full_node(program, *OLD[:-1], 4, term=4)
    for crashed in ("", ", restarted"):
        tell(node, "n3", AppendEntries(4, "n3", FULL, 4, entries_of(4, first=FULL + 1), FULL))
        reply = node.sent_to("n3", AppendEntriesReply)
        expect(
            reply == AppendEntriesReply(4, True, FULL + 1),
            f"n1 took a snapshot up to {FULL} with term 4{crashed}, and received entry {FULL + 1}; it "
            f"replied {reply}, expected success",
        )
        node.restart()
    node.fire("election")
    asked = node.sent_to("n2", RequestVote)
    expect(
        asked == RequestVote(5, "n1", FULL + 1, 4),
        f"n1's last entry has index {FULL + 1} and term 4, after a snapshot up to {FULL}, but it requested "
        f"votes with {asked}",
    )


    node, _ = full_node(program, *OLD)
    tell(node, "n3", InstallSnapshot(9, "n3", snapshot_of(*OLD, 9, 9)))
    tell(node, "n3", AppendEntries(9, "n3", FULL + 2, 9, entries_of(*[9] * (FULL + 1), first=FULL + 3), 2 * FULL + 2))
    if node.observe()["last_applied"] > FULL:  # with exercise 9.14
        story = (
            f"n1 took a snapshot up to {FULL}, received one up to {FULL + 2}, and then applied {FULL} more "
            "entries"
        )
        expect_has(node, story, gone=(*OLD, *[9] * (FULL + 2)), terms=(9,), applied=2 * FULL + 2, rules=TAKING)


@checks(
    "9.12",
    "taking a snapshot does not affect waiting clients or lagging followers",
    points=1,
    look_at="what else take_snapshot changes",
)
@blames_earlier_answers
def forgets_nobody(program):
    node = leader_with(program, 9, terms=OLD[:-1])
    for client, index in (("c1", FULL), ("c2", FULL + 1)):
        tell(node, client, Submit(1, (f"{index} of term 9", 1)))
    for client, index in (("c1", FULL), ("c2", FULL + 1)):
        tell(node, "n3", AppendEntries(10, "n3", FULL + 1, 9, (), index))
        got = node.all_sent_to(client, SubmitReply)
        expect(
            got == [SubmitReply(1, index, "n3")],
            f"n1 took a snapshot up to {FULL}, and {client}'s entry {index} is committed; {client} received "
            f"{got or 'nothing'}, expected one acknowledgement",
        )
    node = leader_with(program, 9, terms=OLD[:-1])
    next_is(node, "n3", 2)
    tell(node, "c1", Submit(1, (f"{FULL} of term 9", 1)))
    tell(node, "n2", AppendEntriesReply(9, True, FULL))
    seen = node.observe()
    got = seen["snapshot"].last_included_index, dict(seen["next_index"])["n3"]
    expect(
        got == (FULL, 2),
        f"after n1 took a snapshot up to {got[0]}, next_index for n3 is {got[1]}, expected it to stay 2",
    )
    expect(
        not node.all_sent_to("n3", InstallSnapshot),
        "n1 sent n3 its snapshot from take_snapshot; leave that to exercise 9.13",
        rule=Requirement("take_snapshot sends nothing"),
    )
    match = dict(seen["match_index"])["n3"]
    expect(
        match == 0,
        f"after n1 took a snapshot up to {FULL}, match_index for n3 is {match}, expected it to stay 0",
    )


# -- 9.13 Entries, or the snapshot -----------------------------------------------------------------

GONE = (1, 1, 1, 2, 2, 2, 2, 3)


def next_is(node, peer, index):
    """The peer refuses, and says that nothing is there from `index` on."""
    tell(node, peer, AppendEntriesReply(node.observe()["current_term"], False, 0, index, 0))


USUAL_REQUEST = Requirement(
    "a follower that needs no snapshot gets the usual AppendEntries",
    look_at="what you return in that case, and whether your answer to exercise 9.6 reads self.log directly",
)
RETURNS_ONLY = Requirement("news_for returns its request, and the caller sends it")


def expect_news(got, wanted, story):
    """n1 sent the request `wanted`. A failure reports a wrong kind of request, or the fields that differ."""
    needs_snapshot = isinstance(wanted, InstallSnapshot)
    expect(
        type(got) is type(wanted),
        f"{story}; n1 sent {outline(got)}, expected an {type(wanted).__name__}",
        look_at="which index you compare with the end of the snapshot, and what happens at the boundary",
        rule=sends_the_snapshot if needs_snapshot else sends_entries_if_it_can,
    )
    if needs_snapshot:
        expect_equal(got, wanted, f"{story}; n1 sent a wrong message", rule=sends_the_newest)
    else:
        expect_equal(got, wanted, f"{story}; n1's AppendEntries is wrong", rule=USUAL_REQUEST)


@checks(
    "9.13",
    "a follower that needs compacted entries gets the snapshot (SnapshotInstall)",
    points=2,
    source='section 7: the leader sends a snapshot "when the leader has already discarded the next log entry that '
    'it needs to send to a follower"',
)
@blames_earlier_answers
def sends_the_snapshot(program):
    for index in (1, 4, len(GONE)):
        node = leader_with(program, 6, gone=GONE, terms=(5, 5))
        next_is(node, "n3", index)
        got = node.all_sent_to("n3")[-1]
        story = f"n1 leads term 6 with a snapshot up to {len(GONE)}, and n3 needs entry {index}"
        expect_news(got, InstallSnapshot(6, "n1", node.observe()["snapshot"]), story)


@checks(
    "9.13",
    "the snapshot is resent until it is acknowledged (SnapshotInstallUnreliable)",
    points=1,
    look_at="any state that you change when you return the snapshot",
)
@blames_earlier_answers
def sends_it_again(program):
    node = leader_with(program, 6, gone=GONE, terms=(5, 5))
    next_is(node, "n3", 2)
    for beat in (1, 2, 3):
        before = len(node.all_sent_to("n3"))
        node.fire("heartbeat")
        got = node.all_sent_to("n3")[before:]
        wanted = [InstallSnapshot(6, "n1", node.observe()["snapshot"])]
        expect(len(got) == 1, f"at heartbeat {beat}, n1 sent n3 {len(got)} requests, expected 1", rule=RETURNS_ONLY)
        expect(
            got == wanted,
            f"n3 has not acknowledged the snapshot; at heartbeat {beat}, n1 sent {got}, expected the "
            "snapshot again",
        )
        match = dict(node.observe()["match_index"])["n3"]
        expect(
            match == 0,
            f"n3 has not acknowledged the snapshot, but its match_index is {match}, expected 0",
            look_at="where you change self.match_index",
            rule=NEWS_ONLY,
        )


@checks(
    "9.13",
    "a follower gets entries whenever the log still has them",
    points=2,
    source='section 7: the leader sends a snapshot "when the leader has already discarded the next log entry that '
    'it needs to send to a follower"',
)
@blames_earlier_answers
def sends_entries_if_it_can(program):
    node = leader_with(program, 6, gone=GONE, terms=(5, 5))
    for peer in ("n2", "n3"):
        got = node.sent_to(peer)
        story = f"n1 has just been elected with a snapshot up to 8 and entries up to 10, so next_index for {peer} is 11"
        expect_news(got, AppendEntries(6, "n1", 10, 5, (), 8), story)
    got = leader_with(program, 6, gone=GONE).sent_to("n3")
    story = "n1 has just been elected with a snapshot up to 8 and an empty log, so next_index for n3 is 9"
    expect_news(got, AppendEntries(6, "n1", 8, 3, (), 8), story)
    next_is(node, "n2", 2)  # so n2 needs the snapshot; what n3 is sent does not depend on it
    for index in (10, 9):
        next_is(node, "n3", index)
        got, prev = node.all_sent_to("n3")[-1], index - 1
        wanted = AppendEntries(6, "n1", prev, 3 if prev == 8 else 5, entries_of(5, 5, first=9)[prev - 8 :], 8)
        story = (
            "n1 has a snapshot up to 8 with term 3, then entries 9 and 10; n2 needs the snapshot and n3 needs "
            f"entry {index}"
        )
        expect_news(got, wanted, story)
    more = (5,) * (2 * FULL)
    node = leader_with(program, 6, gone=GONE, terms=more)
    next_is(node, "n3", 9)
    got, wanted = node.all_sent_to("n3")[-1], AppendEntries(6, "n1", 8, 3, entries_of(*more, first=9), 8)
    expect_news(got, wanted, f"n3 needs the {len(more)} entries after n1's snapshot")
    for gone, terms in (((), (1, 2)), ((1,), (2,)), ((1, 1, 2), (2,) * (BATCH_MAX + 2)), ((*GONE, 4, 4, 4), ())):
        node, start, every = leader_with(program, 6, gone=gone, terms=terms), len(gone), (*gone, *terms)
        for index in range(min(start + 2, len(every) + 1), max(start - 2, 0), -1):
            next_is(node, "n3", index)
            seen, mark, prev = node.observe(), len(node.sent), index - 1
            node.fire("heartbeat")
            got = [message for peer, message in node.sent[mark:] if peer == "n3"]
            entries = entries_of(*every)[prev : prev + BATCH_MAX]
            wanted = AppendEntries(6, "n1", prev, (0, *every)[prev], entries, start)
            if index <= start:
                wanted = InstallSnapshot(6, "n1", seen["snapshot"])
            story = f"n1 has {snapshot_to(start)} and entries up to {len(every)}, and n3 needs entry {index}"
            expect(len(got) == 1, f"{story}; n1 sent it {len(got)} requests, expected 1", rule=RETURNS_ONLY)
            expect_news(got[0], wanted, story)
            expect_state(node, seen, f"{story}; n1 sent a heartbeat", rule=NEWS_ONLY)
    node = leader_with(program, 6, gone=GONE, terms=(5, 5))
    next_is(node, "n3", 2)
    for _ in range(3):
        node.fire("heartbeat")
    tell(node, "n3", AppendEntriesReply(6, True, 8))
    wanted = AppendEntries(6, "n1", 8, 3, entries_of(5, 5, first=9), 8)
    expect_news(node.sent_to("n3"), wanted, "n1 has entries 9 and 10, and n3 acknowledged the snapshot up to 8")


def outline(request):
    """Describe a request without listing a snapshot's state or a long batch of entries."""
    if isinstance(request, InstallSnapshot):
        return f"an InstallSnapshot up to index {request.snapshot.last_included_index}"
    if not isinstance(request, AppendEntries) or len(request.entries) < 4:
        return str(request)
    return (
        f"an AppendEntries of term {request.term} with {len(request.entries)} entries after index "
        f"{request.prev_log_index}, term {request.prev_log_term}, and leader_commit={request.leader_commit}"
    )


@checks(
    "9.13",
    "an InstallSnapshot carries the leader's current term, its id and self.snapshot",
    points=1,
)
@blames_earlier_answers
def sends_the_newest(program):
    node = leader_with(program, 6, gone=GONE)
    next_is(node, "n3", 2)
    for n in range(FULL):
        tell(node, "c1", Submit(n, (f"{len(GONE) + n + 1} of term 6", 1)))
    tell(node, "n2", AppendEntriesReply(6, True, len(GONE) + FULL))
    node.fire("heartbeat")
    got, wanted = node.sent_to("n3", InstallSnapshot), node.observe()["snapshot"]
    expect(
        got == InstallSnapshot(6, "n1", wanted) and wanted.last_included_index == len(GONE) + FULL,
        f"n1 took a new snapshot up to {wanted.last_included_index}, but sent n3 {got}",
    )
    tell(node, "c1", Submit(FULL, (f"{len(GONE) + FULL + 1} of term 6", 1)))
    tell(node, "n2", AppendEntriesReply(6, True, len(GONE) + FULL + 1))
    node.fire("heartbeat")
    got, now = node.sent_to("n3", InstallSnapshot).snapshot, node.observe()["snapshot"]
    expect(
        got == now == wanted,
        f"n1 had a snapshot up to {wanted.last_included_index} and applied one more entry; it sent n3 a "
        f"snapshot up to {got.last_included_index} with {len(got.book)} keys, and its own now ends at "
        f"{now.last_included_index}, expected both to be unchanged",
        rule=None if now == wanted else NEWS_ONLY,
    )
    again = leader_with(program, 6, gone=GONE)
    for term in (6, 8):
        next_is(again, "n3", 2)
        got = again.sent_to("n3", InstallSnapshot).term
        expect(got == term, f"n1 sent an InstallSnapshot with term {got}, expected its current term, {term}")
        tell(again, "n2", AppendEntriesReply(term + 1, False))
        again.fire("election")
        tell(again, "n2", RequestVoteReply(term + 2, True))
    last = wanted.last_included_index + 1
    tell(node, "n3", AppendEntriesReply(6, True, last - 1))
    got, wanted = node.sent_to("n3"), AppendEntries(6, "n1", last - 1, 6, entries_of(6, first=last), last)
    expect(
        not isinstance(got, InstallSnapshot),
        f"n3 needs entry {last} and the snapshot ends at {last - 1}, but n1 sent the snapshot instead of "
        "the entry",
        look_at="where the snapshot ends, which may be before last_applied",
        rule=sends_entries_if_it_can,
    )
    expect_news(got, wanted, f"n3 needs entry {last}, which n1 has applied but not compacted")


# -- 9.14 Installing it ----------------------------------------------------------------------------


def expect_no_loss(node, before, what, old, new):
    """No save of the last handler drops an entry of the common prefix of the log terms `old` and `new`."""
    common = max(length for length in range(len(old) + 1) if old[:length] == new[:length])
    for disk in disks(node, before):
        last = disk["snapshot"].last_included_index + len(disk["log"])
        expect(
            last >= common,
            f"{what}; a crash in this handler can leave the disk without entry {last + 1}, but the "
            f"leader may rely on the entries up to {common}",
            rule=CRASH_SAFE,
        )


def installs(program, story, *, mine, snapshot, wanted, term=9):
    """A snapshot of n3 arrives at n1, which had (gone, terms, applied) and then must have `wanted`, at every crash."""
    gone, terms, applied = mine
    node = node_in(program, term, gone=gone, terms=terms)
    commit(node, applied)
    before, mark = dict(node.storage), len(node.all_sent_to("n3"))
    tell(node, "n3", InstallSnapshot(term, "n3", snapshot_of(*snapshot)))
    heard = f"{story}, and received a snapshot up to {len(snapshot)} with term {(0, *snapshot)[-1]}"
    rules = INSTALLING if len(snapshot) > applied else dict.fromkeys(TAKING, ignores_old_ones)
    expect_has(node, heard, gone=wanted[0], terms=wanted[1], applied=wanted[2], rules=rules)
    expect_whole_disks(node, before, heard)
    expect_no_loss(node, before, heard, (*gone, *terms), (*wanted[0], *wanted[1]))
    expect_on_disk(node, heard)
    replies, should = node.all_sent_to("n3")[mark:], AppendEntriesReply(term, True, len(snapshot))
    expect(
        replies == [should],
        f"{heard}; n1 replied {replies}, expected only {should}",
        rule=Requirement("a snapshot gets exactly one reply, which the caller of install sends"),
    )
    return node


@checks(
    "9.14",
    "a snapshot beyond the end of the log replaces the log and the state (RestoreSnapshot)",
    points=2,
    source='Figure 13, steps 7 and 8: "Discard the entire log", and "Reset state machine using snapshot contents"',
)
@blames_earlier_answers
def takes_it_over(program):
    new = (1, 1, 2, 2, 3)
    for story, mine in (
        ("n1 had an empty log", ((), (), 0)),
        ("n1 had two entries, one of them applied", ((), (1, 1), 1)),
        ("n1 had a snapshot up to 2 and an empty log", ((1, 1), (), 2)),
        ("n1 had a snapshot up to 2 and had applied entry 3", ((1, 1), (2,), 3)),
    ):
        node = installs(program, story, mine=mine, snapshot=new, wanted=(new, (), 5))
        node.restart()
        expect_has(
            node, f"{story}, installed a snapshot up to 5, and restarted", gone=new, terms=(), applied=5
        )
    node, (tea, pieces) = node_in(program, 9, gone=(1,)), entries_of(1)[0].command
    tell(node, "n3", InstallSnapshot(9, "n3", Snapshot(5, 3, ((tea, 4),))))
    sold = dict(node.observe()["book"]).get(tea)
    expect(
        sold == 4,
        f"a key had the value {pieces} on n1 and has 4 in the newer snapshot; after installing it, the "
        f"value is {sold}, expected 4",
        rule=RESETS_STATE,
    )
    installs_in_a_row(program, (1, 2, 10, 3 * FULL))


def installs_in_a_row(program, indexes):
    """n1 has voted for n3, which then sends it snapshots up to each of `indexes`."""
    node, every = node_in(program, 9), (2,) * (3 * FULL)
    tell(node, "n3", RequestVote(9, "n3", len(every), 2))
    have = 0
    for index in indexes:
        before = dict(node.storage)
        tell(node, "n3", InstallSnapshot(9, "n3", snapshot_of(*every[:index])))
        story = f"n1 had {snapshot_to(have)}, and received one up to {index}; all entries have term 2"
        rules = INSTALLING if index > have else None
        have = max(have, index)
        expect_has(node, story, gone=every[:have], terms=(), applied=have, rules=rules)
        expect_whole_disks(node, before, story)
        expect_on_disk(node, story)
    vote = node.observe()["voted_for"]
    expect(
        vote == "n3",
        f"n1 voted for n3 and installed its snapshots; voted_for is {vote}, expected n3",
        rule=Requirement("installing a snapshot keeps the vote"),
    )


@checks(
    "9.14",
    "a snapshot that covers only committed entries changes nothing (RestoreIgnoreSnapshot)",
    points=2,
    look_at="the condition under which you ignore a snapshot",
)
@blames_earlier_answers
def ignores_old_ones(program):
    for story, mine, old in (
        ("n1 had a snapshot up to 5", ((1, 1, 2, 2, 3), (), 5), (1, 1, 2)),
        ("n1 already had the same snapshot", ((1, 1, 2, 2, 3), (3,), 5), (1, 1, 2, 2, 3)),
        ("n1 had a snapshot up to 2, and had applied up to 5", ((1, 1), (2, 2, 3, 3), 5), (1, 1, 2, 2)),
        ("n1 had applied up to 5", ((), (1, 1, 2, 2, 3), 5), (1, 1, 2, 2, 3)),
    ):
        node = installs(program, story, mine=mine, snapshot=old, wanted=mine)
        before = has(node)
        tell(node, "n2", InstallSnapshot(8, "n2", snapshot_of(1, 1, 2, 2, 3, 3, 7)))
        expect(
            has(node) == before,
            "n1 is in term 9, but installed a snapshot from the leader of term 8",
            rule=Requirement("a snapshot from an older term changes nothing"),
        )
    node = node_in(program, 9)
    tell(node, "n3", InstallSnapshot(9, "n3", snapshot_of(1, 1)))
    tell(node, "n3", AppendEntries(9, "n3", 2, 1, entries_of(1, 1, 1, first=3), 5))
    tell(node, "n3", InstallSnapshot(9, "n3", snapshot_of(1, 1, 1)))
    got = node.observe()["last_applied"]
    expect(
        got == 5,
        f"n1 had applied entries up to 5 when a delayed snapshot up to 3 arrived; last_applied is {got}, "
        "expected 5",
    )
    installs_in_a_row(program, (1, 2, 10, 9, 10, 3 * FULL))


@checks(
    "9.14",
    "exactly the entries after a matching snapshot are kept",
    points=3,
    look_at=KEEPS_THE_REST.look_at,
    source="Figure 13, 6: \"If existing log entry has same index and term as snapshot's last included "
    'entry, retain log entries following it"',
)
@blames_earlier_answers
def keeps_what_fits(program):
    for mine, new in (
        (((), (1, 1, 2, 2, 3, 3), 1), (1, 1, 2)),
        (((), (1, 1, 2, 2, 3, 3), 0), (1, 1, 2, 2, 3, 3)),
        (((1, 1), (2, 2, 3, 3, 4), 3), (1, 1, 2, 2)),
        (((1, 1), (2, 2), 2), (1, 1, 2)),
        (((1, 1, 1), (1, 1, 1, 1), 4), (1, 1, 1, 1, 1)),
        (((1,), (1, 2, 4, 4), 1), (1, 1, 2)),
    ):
        gone, terms, applied = mine
        rest = (*gone, *terms)[len(new) :]
        story = f"n1 had {snapshot_to(len(gone))} and a log with terms {terms}, had applied up to {applied}"
        node = installs(program, story, mine=mine, snapshot=new, wanted=(new, rest, len(new)))
        commit(node, len(new) + len(rest))
        seen = node.observe()["last_applied"]
        expect(
            seen == len(new) + len(rest),
            f"{story}, and received a snapshot up to {len(new)}; once all entries were committed, "
            f"last_applied is {seen}, expected {len(new) + len(rest)}",
            rule=Requirement("the entries after a snapshot are applied once they are committed"),
        )
    node = node_in(program, 9)
    tell(node, "n3", AppendEntries(9, "n3", 0, 0, (LogEntry(2, ("tea", 1)),) * 6, 0))
    for index in (2, 5):
        tell(node, "n3", InstallSnapshot(9, "n3", Snapshot(index, 2, (("tea", index),))))
        got = len(node.observe()["log"])
        expect(
            got == 6 - index,
            f"n1 had six equal entries, and received a snapshot up to {index}; it kept {entry_count(got)}, "
            f"expected {6 - index}",
        )


@checks(
    "9.14",
    "a log that conflicts with the snapshot is discarded",
    points=2,
    look_at="how you decide whether the log matches the snapshot",
    source="Figure 13, steps 6 and 7: the follower discards its entire log, unless one of its entries has the index "
    "and term of the snapshot's last included entry",
)
@blames_earlier_answers
def drops_what_does_not_fit(program):
    for mine, new in (
        (((), (1, 1, 2, 2, 2, 2), 1), (1, 1, 3)),
        (((), (1, 1, 2, 2), 2), (1, 1, 3, 3, 3)),
        (((1, 1), (2, 2, 2, 2), 2), (1, 1, 3, 4)),
        (((1, 1), (2, 2), 2), (1, 1, 3)),
        (((), (1, 3, 3), 1), (1, 1)),
        (((1,), (1, 2, 4, 4), 1), (1, 1, 3)),
        (((1,), (2, 2, 2), 1), (1, 1, 1)),
    ):
        gone, terms, applied = mine
        story = f"n1 had {snapshot_to(len(gone))} and a log with terms {terms}, had applied up to {applied}"
        installs(program, story, mine=mine, snapshot=new, wanted=(new, (), len(new)))
    node = leader_with(program, 8)
    tell(node, "c1", Submit(1, ("1 of term 8", 1)))
    tell(node, "n3", InstallSnapshot(9, "n3", snapshot_of(1, 1, 3)))
    told = [reply for reply in node.all_sent_to("c1", SubmitReply) if reply.index is not None]
    expect(
        not told,
        "n1 installed a snapshot that overwrites c1's command from term 8, but acknowledged that command: "
        f"{told}",
        rule=Requirement("a command that may be lost is never acknowledged", look_at="what you do with self.waiting"),
    )


def converse(leader, follower, rounds=12):
    """Leader and follower talk until the leader has no more to say."""
    leader.fire("heartbeat")
    said = leader.all_sent_to(follower.id)[-1]
    for _ in range(rounds):
        before = len(leader.all_sent_to(follower.id))
        for reply in tell(follower, leader.id, said):
            if isinstance(reply, AppendEntriesReply):
                tell(leader, follower.id, reply)
        more = leader.all_sent_to(follower.id)[before:]
        if not more:
            return
        said = more[-1]


@checks(
    "9.14",
    "a follower catches up however far behind it is (SlowNodeRestore)",
    points=2,
)
@blames_earlier_answers
def slow_node_restore(program):
    for gone, terms, follower in (
        (GONE, (5, 5), ((), ())),
        (GONE, (5, 5), ((), (1, 1, 1))),
        (GONE, (), ((), (1, 1, 1, 2, 2, 2, 2))),
        (GONE, (5, 5), ((1, 1, 1), (2, 2))),
        (GONE, (5, 5), ((), (1, 1, 1, 2, 2, 4, 4, 4, 4, 4, 4))),
        (GONE[:4], (*GONE[4:], 5, 5), (GONE, (5,))),
        (GONE[:4], (*GONE[4:], 5, 5), (GONE, (4, 4, 4))),
    ):
        leader = leader_with(program, 6, gone=gone, terms=terms)
        slow = node_in(program, 5, gone=follower[0], terms=follower[1], id="n3")
        converse(leader, slow)
        seen = slow.observe()
        mine = (*slow.observe()["log"],)
        wanted = entries_of(*gone, *terms)[seen["snapshot"].last_included_index :]
        expect(
            mine == wanted,
            f"the leader had {snapshot_to(len(gone))} and log terms {terms}, and n3 had "
            f"{snapshot_to(len(follower[0]))} and log terms {follower[1]}; after replication, n3's log is "
            f"{shown(mine)}, expected {shown(wanted)}",
        )


# -- Part C: the answers of parts a and b on a compacted log ---------------------------------------


def compacted(program, term, base, terms, *, nodes=3):
    """n1 in `term`, with a snapshot up to index `base`, of term 2, and then entries with these terms."""
    log = tuple(LogEntry(of, "tea") for of in terms)
    disk = {"current_term": term, "snapshot": Snapshot(base, 2, ()), "log": log}
    peers = [f"n{n}" for n in range(2, nodes + 1)]
    return node_harness(program, "Compacted", "n1", peers=peers, clients=("c1",), storage=disk)


def after_compaction(base, terms):
    """Describe the log of a node from ``compacted``."""
    return (
        f"n1 has compacted its log up to index {base}, of term 2, so self.log holds only the "
        f"entries after that, with terms {terms}"
    )


def compacted_leader(program, base, terms, nodes=3):
    """n1 from ``compacted``, just elected in term 6."""
    node = compacted(program, 5, base, terms, nodes=nodes)
    node.fire("election")
    for peer in node.system[1 : nodes // 2 + 1]:
        tell(node, peer, RequestVoteReply(6, True))
    return node


def votes_after_compaction(program):
    for base, terms in ((8, ()), (8, (2, 2)), (3, (2, 4))):
        last = (2, *terms)[-1], base + len(terms)
        for log in product((last[0] - 1, last[0], last[0] + 1), (last[1] - 1, last[1], last[1] + 1)):
            got = asks(compacted(program, 6, base, terms), "n2", 6, log=log).vote_granted
            expect(
                bool(got) == (log >= last),
                f"{after_compaction(base, terms)}; n2's last entry has index {log[1]} and term {log[0]}, and "
                f"grants_vote returned {got}, expected {log >= last}",
            )


def stands_after_compaction(program):
    for base, terms in ((8, ()), (3, (2, 4))):
        node = compacted(program, 6, base, terms)
        node.fire("election")
        got, wanted = node.sent_to("n2"), RequestVote(7, "n1", base + len(terms), (2, *terms)[-1])
        expect_equal(got, wanted, f"{after_compaction(base, terms)}; the list of messages that it sent is wrong")


def follows_after_compaction(program, *, commits=False):
    for base in (2, BATCH_MAX + 6):
        node = compacted(program, 3, base, ())
        follows_leaders(node, base, base=base, base_term=2, commits=commits, applies=commits)


def applies_after_compaction(program):
    follows_after_compaction(program, commits=True)


def sends_after_compaction(program):
    for base, terms in ((8, ()), (1, (2, 3, 4)), (BATCH_MAX + 6, (3, 4))):
        node = compacted_leader(program, base, terms)
        got, wanted = news(node, "n3"), AppendEntries(6, "n1", base + len(terms), (2, *terms)[-1], (), base)
        story = f"{after_compaction(base, terms)}; it has just been elected"
        expect_equal(got, wanted, f"{story}, and sent a wrong message")
        submit(node, "tea", "tea")
        terms = (*terms, 6, 6)
        for index in range(base + len(terms) - 1, base, -1):
            tell(node, "n3", AppendEntriesReply(6, False, 0, index, 0))  # lowers next_index
            seen = node.observe()
            prev = dict(seen["next_index"])["n3"] - 1
            got = news(node, "n3")
            wanted = AppendEntries(6, "n1", prev, (2, *terms)[prev - base], seen["log"][prev - base :], base)
            story = f"{after_compaction(base, terms)}; next_index for n3 is {prev + 1}"
            expect_equal(got, wanted, f"{story}, and n1 sent a wrong message")


def tracks_after_compaction(program):
    node = compacted_leader(program, 8, (2, 3, 3, 5))
    for reply, wanted in (
        (AppendEntriesReply(6, False, 0, 12, 4), (0, 12)),
        (AppendEntriesReply(6, False, 0, 9, 0), (0, 9)),
        (AppendEntriesReply(6, True, 10), (10, 11)),
        (AppendEntriesReply(6, True, 12), (12, 13)),
    ):
        answers(node, "n3", reply, wanted, f"{after_compaction(8, (2, 3, 3, 5))}; n3 replied {reply}")


def commits_after_compaction(program):
    for base, old, nodes in ((1, (2, 3, 3), 3), (8, (), 4), (BATCH_MAX + 6, (2, 5), 5)):
        node, terms = compacted_leader(program, base, old, nodes), (*old, 6, 6, 6)
        submit(node, "tea", "tea", "tea")
        voters, wanted = node.system[1 : nodes // 2 + 1], base
        for index, term in enumerate(terms, base + 1):
            for count, peer in enumerate(voters, 2):
                agree(node, **{peer: index})
                wanted = index if term == 6 and 2 * count > nodes else wanted
                got = committed(node)
                expect(
                    got == wanted,
                    f"{after_compaction(base, terms)}; it leads term 6, and {count} of {nodes} nodes store entry "
                    f"{index}; commit_index is {got}, expected {wanted}",
                )


EARLIER_EXERCISES = {
    "9.1": ("grants_vote", "09a", votes_after_compaction),
    "9.2": ("stand_for_election", "09a", stands_after_compaction),
    "9.5": ("take_entries", "09b", follows_after_compaction),
    "9.6": ("news_for", "09b", sends_after_compaction),
    "9.7": ("note_reply", "09b", tracks_after_compaction),
    "9.9": ("learn_commit", "09b", applies_after_compaction),
    "9.8": ("committable", "09b", commits_after_compaction),
}
"""The method, notebook and cases of each exercise. 9.9 precedes 9.8, whose cases also apply entries."""


def earlier_answers_survive_compaction(program):
    """Run the answers of parts a and b on a compacted log, and name the exercise that fails."""
    untested = set(EARLIER_EXERCISES)
    for exercise, (_, _, cases) in EARLIER_EXERCISES.items():
        try:
            cases(program)
        except CheckViolation as broken:
            # One handler calls several answers, so an exception may come from one that is still untested.
            raised_in = [id for id in re.findall(r"exercise (9\.\d+)", broken.what) if id in untested]
            faulty = raised_in[0] if raised_in else exercise
            method, notebook, _ = EARLIER_EXERCISES[faulty]
            raise CheckViolation(
                f"your answer to exercise {faulty} ({method}) fails on a compacted log: {broken.what}",
                look_at=f"exercise {faulty} in notebook {notebook}: replace any direct use of self.log with the "
                "log helpers, run that cell, and then run this notebook again from the top",
                rule=Requirement("the answers of parts a and b also work on a compacted log"),
            ) from broken
        untested.remove(exercise)


# -- Part C: facts and judges ----------------------------------------------------------------------


def what_snapshots_say(event):
    """Facts from messages: who leads, and what the book is after an entry."""
    if event.kind == "send" and isinstance(event.data, InstallSnapshot):
        said = event.data.snapshot
        yield ("leader of term", event.data.term), event.node
        yield ("book after entry", said.last_included_index), tuple(sorted(said.book))
        yield ("term of entry", said.last_included_index), said.last_included_term


what_snapshots_say.kinds = ("send",)


def follows_section_7(run):
    """The judge of a run: figure 3 for leaders; books that add up; answers that are true."""
    return elected_properly(run) or leaders_are_complete(run) or books_add_up(run) or answers_are_true(run)


def leaders_are_complete(run):
    known = Completeness()
    for at, event in enumerate(run.trace):
        what = event.kind == "send" and known.hear(event.node, event.data, at)
        if what:
            return Violation("Leader Completeness", what, at, about=known.marks)
    return None


def up_nodes(run):
    return {id: run.observe(id) for id in run.system.node_ids if run.is_up(id)}


def books_add_up(run):
    """Each sale is one piece, so a book has as many pieces as entries were applied."""
    for id, seen in up_nodes(run).items():
        pieces = sum(dict(seen["book"]).values())
        if pieces != seen["last_applied"]:
            what = (
                f"{id} has applied {seen['last_applied']} commands that each add 1, but its totals add up "
                f"to {pieces}"
            )
            return Violation("the state reflects every applied entry exactly once", what)
    return None


def answers_are_true(run):
    """What was answered is in the longest book, at one place each, in the order of the answers."""
    seen = up_nodes(run)
    longest = max(seen.values(), key=lambda view: view["last_applied"], default=None)
    book = dict(longest["book"]) if longest else {}
    done = [op for op in run.history if op.outcome == "ok"]
    for op in done:
        if longest and op.result <= longest["last_applied"] and op.value[0] not in book:
            return Violation(
                "an acknowledged command is never lost",
                f"{op} was acknowledged, but is missing from the most advanced state machine",
            )
        late = next((o for o in done if o.returned < op.invoked and o.result >= op.result), None)
        if late:
            return Violation(
                "the log respects real-time order",
                f"{late} completed before {op} started, but does not precede it in the log",
            )
    return None


RULES = {
    "derive": [leaders_and_votes, what_leaders_send, what_snapshots_say],
    "judge": follows_section_7,
}
SNAPSHOT_INVARIANTS = INVARIANTS | {
    "there is one book after entry": Requirement("all nodes have the same state after applying the same entries"),
    "there is one term of entry": Requirement("snapshots that end at the same index have the same last term"),
    "the state reflects every applied entry exactly once": Requirement(
        "the state reflects every applied entry exactly once"
    ),
}

# -- Part C: scenarios -----------------------------------------------------------------------------


def shop(nodes, *turns, gap_ms=5, role=ROLE):
    """So many nodes, and a till for each of `turns`, which makes so many sales."""
    tills = {
        f"c{t}": [("submit", None, (f"c{t}.{n}", 1)) for n in range(1, turn + 1)]
        for t, turn in enumerate(turns, 1)
    }
    return System.of(nodes, role, client="ShopClient", workload=tills, gap_ms=gap_ms)


def play_all(program, system, play, *, runs, link=CALM, needs=()):
    scenarios(program, system, play, runs=runs, link=link, needs=needs, **RULES)


def expect_same_books(run, story):
    """All nodes have equal books in time, with all that was answered, and none has a long log."""
    nodes = run.system.node_ids

    def same():
        seen = [run.observe(id) for id in nodes]
        books = [dict(view.get("book", ())) for view in seen]
        answered = {article for article, _ in sold(run)}
        return all(book == books[0] for book in books) and answered <= set(books[0])

    met = passes(run, same, 20 * TIMEOUT_MS)
    applied = ", ".join(f"{id}: {run.observe(id).get('last_applied')}" for id in nodes)
    expect(
        met,
        f"{story}; {20 * TIMEOUT_MS:g} ms later, the state machines still differ or lack an acknowledged "
        f"command (entries applied: {applied})",
        rule=CONVERGENCE,
    )
    expect_short_logs(run, story)


def expect_short_logs(run, story):
    """A log has fewer applied entries than are worth a snapshot."""
    for id in run.system.node_ids:
        seen = run.observe(id) if run.violation is None else {}
        kept = seen.get("last_applied", 0) - seen["snapshot"].last_included_index if seen else 0
        expect(
            kept < FULL,
            f"{story}; {id} still has {kept} applied entries in its log, expected fewer than {FULL}",
            rule=Requirement("applied entries are compacted into a snapshot"),
        )


def received(run, id):
    """How many snapshots this node has got by now."""
    return sum(row[1] == "deliver" and row[2] == id and isinstance(row[4], InstallSnapshot) for row in run.trace.rows)


def expect_more_sold(run, count, story):
    expect_sold(run, len(sold(run)) + count, story)


@checks(
    "9.C",
    "logs stay short and state machines agree (SnapshotBasic)",
    points=1,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_basic(program):
    earlier_answers_survive_compaction(program)

    def play(run):
        for _ in range(4):
            expect_more_sold(run, FULL + 1, "three nodes served two clients, with no faults")
            run.run(run.now_ms + 200)
            expect_short_logs(run, "there were no faults")
        expect_same_books(run, "there were no faults")

    play_all(program, shop(3, 200, 200, gap_ms=10), play, runs=5)


def snapshots_in_common(program, *, crash, link, needs=()):
    """One node is away, in turn a follower or the leader, for more sales than a log keeps; then it is back."""

    def play(run):
        chance = Stream(run.seed, "who is away")
        for turn in range(5):
            leader = expect_leader(run, f"round {turn}: three nodes were running")
            others = [id for id in run.system.node_ids if id != leader]
            away = leader if turn % 3 == 1 else chance.choice(others)
            before = received(run, away)
            run.crash(away) if crash else cut_off(run, away)
            story = f"round {turn}: {away} was {'down' if crash else 'partitioned'}"
            expect_more_sold(run, 2 * FULL + chance.below(FULL), story)
            run.restart(away) if crash else run.heal()
            expect_same_books(run, f"{story}, and rejoined")
            expect(
                received(run, away) > before,
                f"{story} for more than {2 * FULL} commands, but received no snapshot",
                rule=Requirement("a node that needs compacted entries gets a snapshot"),
            )

    system = shop(3, 200, 200, gap_ms=5)
    play_all(program, system, play, runs=3, link=link, needs=(("crash", "restart") if crash else ("partition",)) + needs)


@checks(
    "9.C",
    "a partitioned node catches up from a snapshot (SnapshotInstall)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_install(program):
    snapshots_in_common(program, crash=False, link=CALM)


@checks(
    "9.C",
    "a partitioned node catches up despite message loss (SnapshotInstallUnreliable)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_install_unreliable(program):
    snapshots_in_common(program, crash=False, link=LOSSY, needs=("loss", "late", "duplication"))


@checks(
    "9.C",
    "a restarted node catches up from a snapshot (SnapshotInstallCrash)",
    points=1,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_install_crash(program):
    snapshots_in_common(program, crash=True, link=CALM)


@checks(
    "9.C",
    "a restarted node catches up despite message loss (SnapshotInstallUnCrash)",
    points=1,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_install_un_crash(program):
    snapshots_in_common(program, crash=True, link=LOSSY, needs=("loss", "late"))


@checks(
    "9.C",
    "indexes keep increasing after all nodes crash (SnapshotAllCrash)",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_all_crash(program):
    def play(run):
        run.is_directed = True
        nodes, chance = run.system.node_ids, Stream(run.seed, "how many")
        for turn in range(5):
            expect_more_sold(run, FULL // 2 + chance.below(FULL), f"round {turn}: three nodes were running")
            for id in nodes:
                if chance.chance(0.5):
                    run.crash_within(id, chance.below(4))
            run.run(run.now_ms + 30)
            for id in nodes:
                run.crash(id)
            for id in nodes:
                run.restart(id)
        mend(run)
        expect_more_sold(run, 1, "all nodes crashed and restarted")
        expect_same_books(run, "all nodes crashed and restarted")

    play_all(program, shop(3, 100, 100), play, runs=4, needs=("crash", "restart"))


@checks(
    "9.C",
    "a snapshot survives repeated crashes (SnapshotInit)",
    points=1,
    invariants=SNAPSHOT_INVARIANTS,
)
def snapshot_init(program):
    def play(run):
        run.is_directed = True
        expect_more_sold(run, FULL + 2, "three nodes started")
        run.run(run.now_ms + 200)
        for turn in range(3):
            for id in run.system.node_ids:
                run.crash(id)
            for id in run.system.node_ids:
                run.restart(id)
            expect_more_sold(run, 1, f"all nodes crashed and restarted, in round {turn + 1}")
        expect_same_books(run, "all nodes had crashed three times")

    play_all(program, shop(3, 200, gap_ms=20), play, runs=5, needs=("crash", "restart"))


def crash_cutters(run, chance):
    """A leader that is about to cut its log crashes within one of its next handlers, and boots soon after."""
    leader = leader_in(run)
    seen = run.observe(leader)
    leads = seen.get("role") is Role.LEADER
    due = leads and seen["last_applied"] - seen["snapshot"].last_included_index >= FULL - 1
    for id in run.system.node_ids:
        run.crash_within(id, 1 + chance.below(8) if due and id == leader else None)
    run.run(run.now_ms + 6)
    for id in run.system.node_ids:
        run.restart(id)


@checks(
    "9.C",
    "nodes crash while they take a snapshot",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def crashes_in_the_act(program):
    def play(run):
        chance = Stream(run.seed, "cutters")
        run.run(600)
        for _ in range(250):
            crash_cutters(run, chance)
        mend(run)
        expect_more_sold(run, 1, "all faults ended")
        expect_same_books(run, "all faults ended")

    needs = ("crash within a handler", "restart")
    play_all(program, shop(3, *[200] * 5), play, runs=8, needs=needs)


@checks(
    "9.C",
    "leaders crash repeatedly while logs are compacted",
    points=3,
    invariants=SNAPSHOT_INVARIANTS,
)
def crashes_while_logs_are_cut(program):
    def play(run):
        crash_leaders(run, 20, Stream(run.seed, "figure 8"))
        mend(run)
        expect_more_sold(run, 1, "the faults ended and all five nodes were running")
        expect_same_books(run, "the faults ended and all five nodes were running")

    needs = ("crash", "restart", "crash within a handler")
    play_all(program, shop(5, 200, 200, 200), play, runs=6, needs=needs)


@checks(
    "9.C",
    "no acknowledged command is lost under random crashes, partitions and delays",
    points=3,
    invariants=SNAPSHOT_INVARIANTS,
)
def churn(program):
    link = Link(delay_ms=(1, 30), loss=0.05, duplication=0.1, tail=0.1, tail_ms=900)

    def play(run):
        chance, nodes = Stream(run.seed, "churn"), run.system.node_ids
        for _ in range(16):
            run.run(run.now_ms + chance.between(50, 300))
            match chance.below(5):
                case 0:
                    run.crash(chance.choice(nodes))
                case 1:
                    run.crash_within(chance.choice(nodes), chance.below(4))
                case 2:
                    cut_off(run, chance.choice((leader_in(run), *nodes)))
                case _:
                    run.heal(chance.choice(nodes))
                    run.restart(chance.choice(nodes))
        mend(run)
        expect_more_sold(run, 1, "all faults ended")
        expect_same_books(run, "all faults ended")

    needs = ("crash", "restart", "partition", "late", "loss")
    play_all(program, shop(3, 300, 300, 300), play, runs=8, link=link, needs=needs)


@checks(
    "9.C",
    "state machines agree under random schedules with crashes",
    points=3,
    not_shown="that any command is ever committed",
    invariants=SNAPSHOT_INVARIANTS,
)
def same_books_with_snapshots(program):
    for limits, count in (
        (Walk(steps_max=320, restarts=2, cuts=2, duplicates=True, timers=50), 60),
        (Walk(steps_max=320, restarts=2, cuts=2, timers=50, demotions=8), 20),
    ):
        walks(program, shop(3, 5, 5, 5, 5, 5), count=count, limits=limits, **RULES)
