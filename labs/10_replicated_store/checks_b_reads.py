"""Public checks for lab 10b: unit tests of one leader, then the correctness and cost of each read
protocol.

Section numbers refer to Ongaro's dissertation (2014). Clock drift beyond CLOCK_RATIO is not tested,
because a lease guarantees nothing in that case.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from checks import (
    INVARIANTS,
    LOSSY,
    PROGRESS,
    RULES,
    agree,
    done,
    expect_all_done,
    expect_done,
    expect_leader,
    expect_none_done,
    expect_received,
    expect_same_data,
    holds,
    leads,
    mend,
    play_all,
    replies,
    split,
    store,
    under_trouble,
)
from given import (
    CLOCK_RATIO,
    ELECTION_MS,
    NOOP,
    AppendEntries,
    LogEntry,
    Ping,
    Pong,
    Read,
    Reply,
    Request,
    RequestVoteReply,
    Role,
)

from labkit import Link, Requirement, System, Walk, checks, expect, expect_equal, node_harness, walks
from labkit.testing import Stream, Unwritten, counted

LEASE_MS = ELECTION_MS[0] / CLOCK_RATIO

WAITING_UNCHANGED = Requirement(
    "becoming leader does not change self.waiting",
    look_at="what become_leader does to self.waiting",
)
TAKES_OVER = Requirement(
    "a new leader does everything that Store.become_leader does",
    look_at="whether you call Store.become_leader(self), and what you change after it",
)
ACCEPTS_GETS = Requirement(
    "once its no-op is committed, a leader accepts every get",
    look_at="the conditions under which you refuse a get or return early",
)
NO_EARLY_REPLY = Requirement(
    "an accepted get has no reply until its round is confirmed",
    look_at="what begin_read sends to the client",
)
ONE_ROUND = Requirement("an accepted get starts at most one round", look_at="how often you call self.start_round")
ONE_READ = Requirement(
    "an accepted get appends one Read, and leaves earlier Reads alone",
    look_at="every change to self.reads",
)
FRESH_INDEX = Requirement(
    "a read index covers every entry that was committed before the get arrived",
    look_at="the index that you store in the Read",
)
NO_NEEDLESS_WAIT = Requirement(
    "a read does not wait for an uncommitted write",
    look_at="the index that you store in the Read",
)
READ_FIELDS = Requirement("a Read has the get's client, number and key, its read index and its round")
REFUSES_OR_ACCEPTS = Requirement(
    "a get is either refused, or accepted with one Read and one round",
    look_at="where each path through begin_read ends, and what it has sent by then",
)
READ_REPLY = Requirement("the Reply to a read has its number, done=True and the key's current value")
READS_REMAIN = Requirement("self.reads keeps exactly the reads that are not ready", look_at="how you update self.reads")
READ_ONLY = Requirement(
    "a read does not change the replicated state",
    look_at="every statement that can change self.data or self.sessions",
)
NO_LEASE = Requirement(
    "lease_end returns 0 until a majority has confirmed a round of this term",
    look_at="which round you look up in self.sent_ms, and what you return if it is missing",
)

# -- 10.4 The first entry ------------------------------------------------------------------------


def elected(program, role="IndexStore", nodes=3, log=(), at_ms=0, known=0):
    """n1, elected in term 2, with these entries of term 1 in its log; it knew `known` of them as committed."""
    peers = [f"n{n}" for n in range(2, nodes + 1)]
    disk = {"current_term": 1, "log": tuple(LogEntry(1, command) for command in log)}
    node = node_harness(program, role, "n1", peers=peers, clients=("c1", "c2"), storage=disk)
    node.pass_ms(at_ms)
    if known:
        node.deliver("n2", AppendEntries(1, "n2", len(log), 1, (), known))
    node.fire("election")
    for peer in peers[: nodes // 2]:
        node.deliver(peer, RequestVoteReply(2, True))
    return node


def elected_again(node):
    """n3 led term 3 for a moment; now n1 leads term 4, and nothing of it is committed yet."""
    log = node.observe()["log"]
    node.deliver("n3", AppendEntries(3, "n3", len(log), log[-1].term, (), 0))
    node.fire("election")
    for peer in node.system[1 : len(node.system) // 2 + 1]:
        node.deliver(peer, RequestVoteReply(4, True))
    return node


PUT = ("c2", 1, "put", "x", "a")


@checks(
    "10.4",
    "a new leader appends exactly one no-op in its own term",
    points=2,
    look_at="which command you append, how often, and under which condition",
)
def appends_a_noop(program):
    for log, known in (((), 0), ((PUT,), 0), ((PUT, NOOP, PUT), 0), ((PUT, NOOP), 0), ((PUT, PUT), 2)):
        node = elected(program, log=log, known=known)
        got = tuple(node.observe()["log"])
        wanted = (*(LogEntry(1, command) for command in log), LogEntry(2, NOOP))
        expect_equal(
            got,
            wanted,
            f"n1 was elected in term 2 with a log of length {len(log)} and commit index {known}; its log is "
            "wrong",
        )
        node.fire("heartbeat")
        expect(tuple(node.observe()["log"]) == wanted, "n1's log changed when it sent heartbeats")
        got = tuple(elected_again(node).observe()["log"])
        expect(
            got == (*wanted, LogEntry(4, NOOP)),
            f"n3 then led term 3, and n1 was re-elected in term 4; its log is {got}, expected one more "
            f"entry, {LogEntry(4, NOOP)}",
        )
        waiting = dict(node.observe()["waiting"])
        expect(not waiting, f"no client has sent a request, but self.waiting is {waiting}", rule=WAITING_UNCHANGED)
    node = elected(program)
    node.deliver("c1", Request(1, "put", "x", "a"))
    left = dict(elected_again(node).observe()["waiting"])
    expect(
        set(left) == {2},
        "c1 was waiting for entry 2 when n1 lost leadership and was re-elected; self.waiting is "
        f"{left}, expected only index 2",
        rule=WAITING_UNCHANGED,
    )


@checks("10.4", "the no-op is replicated immediately and commits the entries before it", points=2)
def sends_the_noop(program):
    for log in ((), (PUT, PUT)):
        node = elected(program, log=log)
        for peer in ("n2", "n3"):
            sent = [entry for m in node.all_sent_to(peer, AppendEntries) for entry in m.entries]
            expect(
                LogEntry(2, NOOP) in sent,
                f"n1 was elected with a log of length {len(log)}; it sent the entries {sent} to {peer}, "
                "expected its no-op among them",
                look_at="which call sends the entry, and what state that call needs",
            )
        agree(node, len(log) + 1)
        got = node.observe()["commit_index"]
        expect(
            got == len(log) + 1,
            f"n2 has replicated n1's whole log, including the no-op; n1's commit index is {got}, "
            f"expected {len(log) + 1}",
        )
    for nodes in (2, 4, 7):
        node = elected(program, nodes=nodes, log=(PUT, PUT), known=2)
        peers = node.system[1:nodes]
        expect_took_over(node, peers, 2, 3)
        agree(node, 3, *peers[: nodes // 2])
        node.deliver("n2", AppendEntries(3, "n2", 3, 2, (LogEntry(3, NOOP),), 3))
        node.fire("election")
        for peer in peers[: nodes // 2]:
            node.deliver(peer, RequestVoteReply(4, True))
        expect_took_over(node, peers, 4, 5)


def expect_took_over(node, peers, term, index):
    """Check that n1 has become the leader of `term`, and has sent each peer its no-op at `index`."""
    seen, story = node.observe(), f"n1 was elected in term {term} among {len(peers) + 1} nodes"
    got = seen["role"], seen["leader_id"], "heartbeat" in node.timers, "election" in node.timers
    expect(
        got == (Role.LEADER, "n1", True, False),
        f"{story}; it is {got[0]} with leader_id {got[1]} and the timers {sorted(node.timers)}, expected a "
        "leader with leader_id n1, a 'heartbeat' timer and no 'election' timer",
        rule=TAKES_OVER,
    )
    matched = dict(seen["match_index"])
    expect(
        not any(matched.get(peer) for peer in peers),
        f"{story}; self.match_index is {matched}, expected 0 for every peer",
        rule=TAKES_OVER,
    )
    for peer in peers:
        messages = [m for m in node.all_sent_to(peer, AppendEntries) if m.term == term]
        sent = [pair for m in messages for pair in enumerate(m.entries, m.prev_log_index + 1)]
        expect(
            (index, LogEntry(term, NOOP)) in sent,
            f"{story}; it sent {peer} the (index, entry) pairs {sent}, expected its no-op at index {index}",
        )


# -- 10.5 Beginning a read -----------------------------------------------------------------------


def ready(program, role="IndexStore", nodes=3, at_ms=0):
    """n1, which leads term 2 and has committed its no-op, as entry 2, after a put of a under x."""
    node = elected(program, role, nodes, (PUT,), at_ms)
    agree(node, 2, *node.system[1 : nodes // 2 + 1])
    return node


def pings(node, peer="n2"):
    return node.all_sent_to(peer, Ping)


def reads(node):
    return list(node.observe()["reads"])


@checks("10.5", "a read waits for all committed entries and a confirmation, but not for pending writes", points=2)
def remembers_index_and_round(program):
    for role in ("IndexStore", "LateStore"):
        node = ready(program, role)
        node.deliver("c2", Request(2, "put", "x", "b"))  # not committed while the reads come
        expect_remembered(node)
    for role, applied in (("IndexStore", "and applied"), ("LateStore", "but not yet applied")):
        node = ready(program, role)
        node.deliver("c2", Request(3, "put", "x", "b"))
        agree(node, 3)
        expect_recorded(node, "c1", 1, 3, f"n1 has committed {applied} c2's put #3 at index 3")
    with suppress(Unwritten):  # a commit with reads pending calls exercise 10.6
        records_reads_between_commits(program)


def records_reads_between_commits(program):
    for nodes in (2, 5):
        node, majority = ready(program, nodes=nodes), [f"n{n}" for n in range(2, nodes // 2 + 2)]
        expect_recorded(node, "c1", 1, 2, "n1 has committed its no-op at index 2")
        for index in (3, 4):
            node.deliver("c2", Request(index, "put", "x", "b"))
            agree(node, index, *majority)
            story = f"n1 has committed c2's put #{index} at index {index}"
            expect_recorded(node, "c1", index, index, story)
            expect_recorded(node, "c2", index - 1, index, f"{story}, and an older request was delayed")
    agree(elected_again(node), 5, *majority, term=4)
    expect_recorded(node, "c1", 4, 5, "n1 was re-elected in term 4 and has committed its no-op at index 5")


def expect_recorded(node, client, number, index, story, key="x", rule=None):
    """Deliver a get, which must start one round and add one Read with this read index.

    `rule` explains a get that is served, refused or dropped instead.
    """
    before, count, answered = reads(node), len(pings(node)), len(replies(node, client))
    node.deliver(client, Request(number, "get", key))
    story, new = f"{story}. Then {client}'s get #{number} arrived", pings(node)[count:]
    sent, got = replies(node, client)[answered:], reads(node)
    is_served = any(reply.done for reply in sent)
    expect(
        not sent,
        f"{story}; n1 sent {sent}, expected no reply yet",
        rule=rule or (NO_EARLY_REPLY if is_served else ACCEPTS_GETS),
    )
    expect(new or got != before, f"{story}; n1 sent no Ping and added no Read", rule=rule or ACCEPTS_GETS)
    expect(new, f"{story}; n1 sent no Ping to n2, expected one", rule=rounds_begin_after_reads)
    expect(len(new) == 1, f"{story}; n1 sent {new} to n2, expected one Ping", rule=ONE_ROUND)
    expect_appended(got, before, Read(client, number, key, index, new[0].round), story)


def expect_appended(got, before, wanted, story):
    """Expect the list of reads `got` to consist of `before` and the Read `wanted`."""
    is_appended = len(got) == len(before) + 1 and got[:-1] == before and isinstance(got[-1], Read)
    expect(is_appended, f"{story}; self.reads is {got}, expected {[*before, wanted]}", rule=ONE_READ)
    expect_read(got[-1], wanted, story)


def expect_read(read, wanted, story):
    """Compare a Read with `wanted`, and name the rule for the field that differs."""
    what = f"{story}; n1 recorded a wrong Read"
    if replace(read, round=wanted.round) == wanted:
        expect_equal(read, wanted, what, rule=Requirement("a read waits for the round that was started for it"))
    if replace(read, index=wanted.index) == wanted and isinstance(read.index, int):
        expect_equal(read, wanted, what, rule=FRESH_INDEX if read.index < wanted.index else NO_NEEDLESS_WAIT)
    expect_equal(read, wanted, what, rule=READ_FIELDS)


def expect_remembered(node):
    """Deliver three gets. Each must be recorded with the commit index and a round of its own."""
    story = "n1 leads term 2 with commit index 2, and has an uncommitted put at index 3"
    for client, number, key in (("c1", 7, "x"), ("c2", 3, "y"), ("c1", 8, "x")):
        count = len(pings(node, "n3"))
        expect_recorded(node, client, number, 2, story, key)
        new = pings(node, "n3")[count:]
        expect(len(new) == 1, f"{story}; for a get, it sent {new or 'no Ping'} to n3, expected one Ping")
        expect(
            not replies(node) and not replies(node, "c2"),
            f"{story}; it replied before any peer had confirmed its leadership",
            rule=NO_EARLY_REPLY,
        )


@checks(
    "10.5",
    "each read waits for a round that started after it arrived",
    points=1,
    look_at="whether every accepted get, including a retry, calls self.start_round",
)
def rounds_begin_after_reads(program):
    node, last = ready(program), 0
    for number in (1, 2, 3, 3):  # the last is asked again: the pings of its round may have been lost
        node.deliver("c1", Request(number, "get", "x"))
        got = reads(node)[-1:]
        expect(
            got and got[0].round > last,
            f"read #{number} arrived after round {last} had started; it waits for round "
            f"{got[0].round if got else None}, expected a later round",
        )
        last = got[0].round


@checks(
    "10.5",
    "a new leader's reads miss nothing that an earlier leader may have committed",
    points=3,
    look_at="what self.commit_index proves before the no-op is committed",
    source="dissertation, section 6.4, step 1",
)
def waits_for_its_own_term(program):
    for log, known in (((), 0), ((PUT,), 0), ((PUT, PUT), 0), ((PUT, PUT), 1), ((PUT, PUT), 2), ((NOOP, PUT), 1)):
        node = elected(program, log=log, known=known)
        story = f"n1 was elected in term 2 with a log of length {len(log)} and commit index {known}"
        expect_early_read(node, "c1", len(log), story)
        node.deliver("c1", Request(2, "put", "x", "b"))
        expect_early_read(node, "c2", len(log), f"{story}, and appended a put after its no-op")
        with suppress(Unwritten):  # a commit with reads pending calls exercise 10.6
            agree(node, len(log) + 1)
            expect_recorded(node, "c2", 1, len(log) + 1, f"{story}, and has now committed its no-op")
    node = ready(program)
    ask(node, 1)
    node.deliver("c1", Request(2, "put", "x", "b"))
    story = "n1 accepted a read and appended a put at index 3 in term 2, n3 led term 3, and n1 now leads term 4"
    expect_early_read(elected_again(node), "c2", 3, story)


def expect_early_read(node, client, inherited, story):
    """Deliver a get before the no-op commits. It is refused, or waits for the `inherited` older entries."""
    before, count, answered = reads(node), len(pings(node)), len(replies(node, client))
    node.deliver(client, Request(1, "get", "x"))
    got, new, sent = reads(node), pings(node)[count:], replies(node, client)[answered:]
    story = f"{story}. A get from {client} arrived before the no-op was committed"
    if sent:
        refusal = Reply(1, False, None, "n1")
        expect(sent == [refusal], f"{story}; {client} received {sent}, expected {refusal} or no reply yet")
        expect(
            got == before and not new,
            f"{story}. n1 refused it, but self.reads is {got} and the new pings are {new}; expected no new "
            "read and no ping",
            rule=REFUSES_OR_ACCEPTS,
        )
        return
    expect(
        len(new) == 1,
        f"{story}; n1 sent {new or 'no ping'} to n2, expected a refusal or one new round",
        rule=REFUSES_OR_ACCEPTS,
    )
    allowed = [Read(client, 1, "x", index, new[0].round) for index in (inherited, inherited + 1)]
    index = getattr(got[-1], "index", None) if len(got) == len(before) + 1 else None
    if not isinstance(index, int) or inherited <= index <= inherited + 1:
        rule = REFUSES_OR_ACCEPTS if index is None else READ_FIELDS
    else:
        rule = None if index < inherited else NO_NEEDLESS_WAIT
    expect(
        any(got == [*before, read] for read in allowed),
        f"{story}. An earlier leader may have committed up to index {inherited}, and the no-op is at "
        f"{inherited + 1}; self.reads is {got}, expected a refusal, or one new Read with one of these "
        f"indexes and round {new[0].round}",
        rule=rule,
    )


# -- 10.6 Answering ------------------------------------------------------------------------------


@Requirement("once its no-op is committed, a leader without a lease starts a round for every get")
def ask(node, number, key="x", client="c1"):
    """A get comes; the round that was begun for it."""
    node.deliver(client, Request(number, "get", key))
    return node.sent_to("n2", Ping).round


def expect_served(got, wanted, story, client="c1", look_at=""):
    """Compare the replies to reads with `wanted`. `look_at` explains a wrong number of replies."""
    if len(got) == len(wanted):
        expect_received(got, wanted, story, client, rule=READ_REPLY)
    else:
        expect_received(got, wanted, story, client, look_at)


@checks("10.6", "a read is served as soon as its round is confirmed and its index is applied, and no earlier", points=2)
def answers_confirmed_reads(program):
    for nodes in (2, 3, 4, 5, 7):
        node = ready(program, nodes=nodes)
        number = ask(node, 1)
        for n, peer in enumerate(node.system[1:nodes], 2):
            node.deliver(peer, Pong(2, number))
            got, wanted = replies(node), [Reply(1, True, "a", "n1")] if 2 * n > nodes else []
            story = f"the read's index is applied, and {n} of {nodes} nodes, including n1, have confirmed its round"
            expect(not wanted or len(got) <= 1, f"{story}; c1 received {got}, expected one", rule=answers_many_at_once)
            expect(wanted or got or reads(node), f"{story}; the read has left self.reads", rule=READS_REMAIN)
            look_at = "both comparisons, when their sides are equal" if wanted else "how you use self.confirmed_round()"
            expect_served(got, wanted, story, look_at=look_at)
        expect(
            not reads(node),
            f"the read was served, but self.reads is still {reads(node)}",
            rule=answers_many_at_once,
        )
    node = ready(program)
    node.deliver("c2", Request(2, "put", "x", ""))
    agree(node, 3)
    node.deliver("n2", Pong(2, ask(node, 1)))
    expect_served(replies(node), [Reply(1, True, "", "n1")], "x holds the empty string, and a get of x is ready")


@checks(
    "10.6",
    "a confirmed round releases exactly the reads of that round and of earlier ones",
    points=2,
    look_at="how you compare read.round with the confirmed round",
)
def earlier_rounds_confirm_nothing(program):
    node = ready(program)
    first, second, _ = ask(node, 1), ask(node, 1, client="c2"), ask(node, 2)
    node.deliver("n3", Pong(2, 0))
    expect(
        not replies(node) and not replies(node, "c2"),
        "n1 served a read after a Pong with round 0, which confirms nothing",
    )
    node.deliver("n3", Pong(2, first))
    expect_served(
        replies(node),
        [Reply(1, True, "a", "n1")],
        f"round {first}, which c1's first read waits for, was confirmed",
    )
    expect(
        not replies(node, "c2"),
        f"n1 served c2's read when round {first} was confirmed, but that read arrived later and needs "
        f"round {second}",
    )
    left = sorted((read.client, read.number) for read in reads(node))
    expect(
        left == [("c1", 2), ("c2", 1)],
        f"c2's read (round {second}) and c1's second read should still be pending; self.reads is "
        f"{reads(node)}",
        rule=READS_REMAIN,
    )
    node.deliver("n2", Pong(2, second))
    expect_served(replies(node, "c2"), [Reply(1, True, "a", "n1")], f"round {second} was then confirmed", "c2")


@checks("10.6", "every ready read is served exactly once, and leaves self.reads", points=1)
def answers_many_at_once(program):
    node = ready(program)
    for number in range(1, 6):
        last = ask(node, number, "x" if number % 2 else "nothing")
    node.deliver("n3", Pong(2, last))
    now = len(replies(node))
    expect(
        now == 5,
        f"five reads were waiting for rounds up to {last}, and that round was confirmed; n1 served "
        f"{now} of them, expected all five",
        look_at="how you compare read.round with the confirmed round, and whether your loop visits every read",
    )
    for peer in ("n2", "n3"):
        node.deliver(peer, Pong(2, last))
    wanted = [Reply(number, True, "a" if number % 2 else None, "n1") for number in range(1, 6)]
    got = sorted(replies(node), key=lambda reply: reply.number)
    expect_served(got, wanted, "five reads of x and of a missing key arrived, and the last round was confirmed")
    expect(not reads(node), f"all reads were served, but self.reads is still {reads(node)}")
    node.deliver("n2", Pong(2, ask(node, 5)))
    expect(
        len(replies(node)) == 6,
        "c1 retried read #5 after losing the reply, and the new round was confirmed; it received "
        f"{replies(node)[5:] or 'nothing'}, expected exactly one more reply",
    )
    table = dict(node.observe()["sessions"])
    expect(
        "c1" not in table,
        f"c1 has only read, but n1's session table is {table}; a read that bypasses the log must not "
        "change the table, or the replicas would diverge",
        rule=READ_ONLY,
    )
    holds(node, {"x": "a"}, "a put of x was followed only by reads, some of them of a missing key", rule=READ_ONLY)
    node = ready(program)
    node.deliver("c2", Request(3, "put", "y", "b"))
    agree(node, 3)
    before, rounds = len(replies(node, "c2")), [ask(node, 2, client="c2") for _ in range(4)]
    for count in (1, 3, 4):
        node.deliver("n2", Pong(2, rounds[count - 1]))
        got, left = replies(node, "c2")[before:], [read.round for read in reads(node)]
        expect(
            (got, left) == ([Reply(2, True, "a", "n1")] * count, rounds[count:]),
            f"four delayed duplicates of c2's get #2 wait for the rounds {rounds}, and round "
            f"{rounds[count - 1]} is confirmed; c2 received {got} and the rounds {left} are pending, expected "
            f"{count} of {Reply(2, True, 'a', 'n1')} and the rounds {rounds[count:]}",
        )


@checks(
    "10.6",
    "a confirmed read is served as soon as its read index has been applied, and no earlier",
    points=2,
    look_at="what you compare read.index with, and how",
)
def waits_until_applied(program):
    node = elected(program, "LateStore", log=(PUT,))
    agree(node, 2)
    number = ask(node, 1)
    node.deliver("n2", Pong(2, number))
    expect(
        not replies(node),
        "the read's round is confirmed, but neither of the 2 committed entries has been applied; n1 "
        f"sent {replies(node)}, expected no reply yet",
    )
    node.fire("apply")
    expect_served(replies(node), [Reply(1, True, "a", "n1")], "the entries were then applied")
    node.deliver("c2", Request(2, "put", "x", "b"))
    agree(node, 3)
    number = ask(node, 2)
    node.deliver("n3", Pong(2, number))
    node.fire("apply")
    expect_served(
        replies(node)[1:],
        [Reply(2, True, "b", "n1")],
        "a put of b was committed, a read arrived, and then the put was applied",
    )
    number = ask(node, 3)
    node.deliver("c2", Request(3, "put", "x", "c"))
    agree(node, 4)
    node.fire("apply")
    node.deliver("n2", Pong(2, number))
    expect_served(
        replies(node)[2:],
        [Reply(3, True, "c", "n1")],
        "a read arrived, a put of c was applied, and then the read's round was confirmed",
    )
    ask(node, 4)
    node.deliver("c2", Request(4, "put", "x", "d"))
    agree(node, 5)
    node.deliver("n2", Pong(2, ask(node, 5)))
    story = "read #4 has read index 4, read #5 has read index 5, and both rounds are confirmed"
    wanted = [Reply(4, True, "c", "n1"), Reply(5, True, "d", "n1")]
    expect_equal(
        replies(node)[3:],
        wanted[:1],
        f"{story}. Entry 5 is committed but not applied; the list of replies to the client is wrong",
    )
    node.fire("apply")
    expect_equal(
        replies(node)[3:],
        wanted,
        f"{story}. Entry 5 was then applied; the list of replies to the client is wrong",
    )


# -- 10.7 The lease ------------------------------------------------------------------------------


def lease_is(node, end_ms, story, rule=None):
    """`lease_until` is `end_ms`, up to a rounding; never later."""
    got, has_lease = node.observe()["lease_until"], end_ms > 1
    expect(
        isinstance(got, (int, float)),
        f"{story}; lease_end returned {got!r}, expected {round(end_ms, 1) if has_lease else 0}",
        rule=Requirement("lease_end always returns a number"),
    )
    expect(
        end_ms - 1 <= got <= end_ms + 0.01,
        f"{story}; the lease ends at {got:.1f} ms on n1's clock, expected {end_ms:.1f} ms",
        rule=rule if has_lease else NO_LEASE,
    )


def beat(node, after_ms):
    """Some time passes, and the leader sends its heartbeats; the number of their round."""
    node.pass_ms(after_ms)
    node.fire("heartbeat")
    return node.sent_to("n2", Ping).round


@checks(
    "10.7",
    "a lease ends when the peers' promises may first expire",
    points=2,
    look_at="when a peer's promise starts at the earliest, and how long it lasts at least on this node's clock",
    source="dissertation, section 6.4.1",
)
def is_shortened(program):
    node = ready(program, "LeaseStore", at_ms=1_000)
    number = beat(node, 50)
    node.deliver("n2", Pong(2, number))
    story = (
        "n1 sent pings at 1050 ms on its own clock, and n2 confirmed them at once. A promise lasts "
        f"{ELECTION_MS[0]} ms on the peer's clock, and CLOCK_RATIO is {CLOCK_RATIO}"
    )
    lease_is(node, 1_050 + LEASE_MS, story)


@checks("10.7", "a lease starts when the pings are sent", points=3, look_at="the time from which you count the lease")
def counts_from_sending(program):
    for late_ms in (0, 30, 90, 400):
        node = ready(program, "LeaseStore", at_ms=1_000)
        number = beat(node, 50)
        node.pass_ms(late_ms)
        node.deliver("n3", Pong(2, number))
        lease_is(
            node,
            1_050 + LEASE_MS,
            f"n1 sent pings at 1050 ms on its own clock, and n3's Pong arrived {late_ms} ms later",
        )
    node = ready(program, "LeaseStore")
    node.deliver("n3", Pong(2, node.sent_to("n2", Ping).round))
    lease_is(
        node,
        LEASE_MS,
        "n1 sent pings at 0 ms on its own clock, and n3 confirmed them",
        rule=Requirement("a confirmed round gives a lease even if its pings were sent at time 0"),
    )


@checks(
    "10.7",
    "a lease is based on the latest round that a majority has confirmed",
    points=2,
    look_at="which round you look up in self.sent_ms",
)
def counts_the_confirmed_round(program):
    node = ready(program, "LeaseStore", nodes=5, at_ms=1_000)
    first = node.sent_to("n2", Ping).round
    second, third = beat(node, 50), beat(node, 50)
    node.deliver("n2", Pong(2, third))
    lease_is(node, 0.01, "only n1 and n2 have confirmed a round, which is not a majority of five")
    node.deliver("n3", Pong(2, second))
    lease_is(
        node,
        1_050 + LEASE_MS,
        "n2 confirmed the round sent at 1100 ms, n3 the one sent at 1050 ms, and n4 and n5 none",
    )
    node.deliver("n4", Pong(2, first))
    node.deliver("n3", Pong(2, first))
    lease_is(node, 1_050 + LEASE_MS, "delayed Pongs then arrived for the round sent at 1000 ms")
    node.deliver("n5", Pong(2, third))
    lease_is(node, 1_100 + LEASE_MS, "n5 then joined n2 in confirming the round sent at 1100 ms")
    elected_again(node).deliver("n2", Pong(4, 0))
    lease_is(
        node,
        0.01,
        "n1 held a lease in term 2, n3 led term 3, and n1 now leads term 4, in which no round has been "
        "confirmed",
    )
    for peer in ("n2", "n3"):
        node.deliver(peer, Pong(4, third))
    lease_is(node, 0.01, f"the confirmed round, {third}, is from term 2 and is missing from self.sent_ms")
    number = beat(node, 50)
    for peer in ("n4", "n5"):
        node.deliver(peer, Pong(4, number))
    lease_is(node, 1_150 + LEASE_MS, "n4 and n5 then confirmed a round of term 4, sent at 1150 ms")
    for nodes in (2, 4, 7):
        node = ready(program, "LeaseStore", nodes=nodes, at_ms=1_000)
        for sent_ms, before in ((1_050, 0.01), (1_100, 1_050 + LEASE_MS)):
            number = beat(node, 50)
            node.deliver("n2", Pong(2, 0))
            lease_is(node, before, f"no peer has confirmed the round sent at {sent_ms} ms yet")
            for count, peer in enumerate(node.system[1:nodes], 2):
                node.deliver(peer, Pong(2, number))
                story = f"{count} of {nodes} nodes, including n1, have confirmed the round sent at {sent_ms} ms"
                lease_is(node, sent_ms + LEASE_MS if 2 * count > nodes else before, story)


# -- 10.8 Reading on the lease -------------------------------------------------------------------


@checks("10.8", "a leader that holds a lease serves reads without contacting its peers", points=2)
def reads_on_the_lease(program):
    node = ready(program, "LeaseStore", at_ms=1_000)
    node.deliver("c2", Request(2, "append", "x", "b"))
    node.deliver("c2", Request(3, "put", "z", ""))
    agree(node, 4)
    node.deliver("c2", Request(4, "append", "x", "c"))  # not committed while the reads come
    node.deliver("n2", Pong(2, node.sent_to("n2", Ping).round))
    for number, key, value in ((1, "x", "ab"), (2, "y", None), (3, "z", "")):
        node.pass_ms(40)
        count = len(pings(node))
        node.deliver("c1", Request(number, "get", key))
        got = replies(node)[number - 1 :]
        expect(
            all(reply.done for reply in got),
            f"n1 holds a lease and has committed its no-op, but replied to a get of {key} with {got}",
            look_at="each condition that a local read must meet",
        )
        expect_served(
            got,
            [Reply(number, True, value, "n1")],
            f"n1 received a get of {key}, {40 * number} ms after sending pings that a majority confirmed",
            look_at="each condition that a local read must meet",
        )
        expect(
            len(pings(node)) == count and not reads(node),
            "n1 served the read under its lease, but also pinged its peers or added the read to self.reads",
            look_at="what runs after you have sent the Reply",
        )
        table = dict(node.observe()["sessions"])
        expect(
            "c1" not in table,
            f"c1 has only read, but n1's session table is {table}; a read that bypasses the log must "
            "not change the table, or the replicas would diverge",
            rule=READ_ONLY,
        )
    node = ready(program, "LeaseStore", at_ms=1_000)
    earlier = node.sent_to("n2", Ping).round
    ask(node, 1)
    length = len(node.observe()["log"])
    expect(
        length == 2,
        f"n1 had no lease and received a get, which needs no log entry; its log has length {length}, expected 2",
        rule=asks_without_a_lease,
    )
    node.deliver("n2", Pong(2, earlier))
    node.deliver("c2", Request(1, "get", "x"))
    expect(
        replies(node, "c2") == [Reply(1, True, "a", "n1")],
        "c1's get arrived before n1 had a lease and is still pending. c2's get arrived during the "
        f"lease; c2 received {replies(node, 'c2') or 'nothing'}, expected an immediate reply",
        look_at="whether your condition depends on other pending reads",
    )
    for number, value in ((2, "b"), (3, "")):
        node.deliver("c2", Request(number, "put", "x", value))
        agree(node, number + 1)
        expect_local(node, number, value, f"n1 holds a lease and has just applied a put of {value!r} to x")
    expect_local(node, 3, "", "n1 holds a lease and has already served this request once")
    sent = node.deliver("c1", Request(4, "get", "y"))
    holds(node, {"x": ""}, f"n1 replied to a get of the missing key y with {sent}", rule=READ_ONLY)


def expect_local(node, number, value, story):
    """Deliver a get of x, which n1 must serve under its lease, without sending anything else."""
    before, wanted = len(node.sent), [("c1", Reply(number, True, value, "n1"))]
    node.deliver("c1", Request(number, "get", "x"))
    sent = node.sent[before:]
    is_served = len(sent) == 1 and isinstance(sent[0][1], Reply) and sent[0][1].done
    expect_equal(
        sent,
        wanted,
        f"{story}; for a get of x, the list of messages that it sent is wrong",
        rule=READ_REPLY if is_served else reads_on_the_lease,
    )


@checks(
    "10.8",
    "without a valid lease, a read falls back to ReadIndex",
    points=2,
    look_at="how you test the lease, and what you call if it is not valid",
)
def asks_without_a_lease(program):
    node = ready(program, "LeaseStore", at_ms=1_000)
    node.deliver("n2", Pong(2, node.sent_to("n2", Ping).round))
    node.pass_ms(LEASE_MS + 1)
    number = ask(node, 1)
    expect(
        not replies(node),
        f"a get arrived {LEASE_MS + 1:.0f} ms after the last confirmed pings were sent, when the lease "
        f"had expired; n1 sent {replies(node)}, expected no reply yet",
    )
    node.deliver("n3", Pong(2, number))
    expect_equal(
        replies(node),
        [Reply(1, True, "a", "n1")],
        "n3 then confirmed the read's round; the list of replies to the client is wrong",
    )
    node = ready(program, "LeaseStore")
    expect_recorded(
        node,
        "c1",
        1,
        2,
        "n1 has no lease yet, so self.now_ms and self.lease_end() are both 0",
        rule=asks_without_a_lease,
    )
    for number in (2, 4):
        node.deliver("n2", Pong(2, beat(node, 50)))
        end_ms = node.observe()["lease_until"]
        node.pass_ms(end_ms - node.now_us / 1000 - 0.01)
        expect_local(node, number, "a", f"n1's latest lease ends in 0.01 ms, at {end_ms:.2f} ms")
        node.pass_ms(0.02)
        expect_recorded(
            node,
            "c1",
            number + 1,
            2,
            "n1 served a read under its lease, which ended 0.01 ms ago",
            rule=asks_without_a_lease,
        )


@checks(
    "10.8",
    "a lease read also requires a committed entry in the current term",
    points=2,
    look_at="whether, and how, you test that an entry of the current term is committed",
    source="dissertation, section 6.4, step 1",
)
def lease_needs_its_own_term(program):
    node = elected(program, "LeaseStore", log=(PUT,), at_ms=1_000)
    node.deliver("n2", Pong(2, node.sent_to("n2", Ping).round))
    expect_early_read(node, "c1", 1, "n1 holds a lease in term 2, but has not applied a put from term 1")
    agree(node, 2)
    count = len(replies(node))
    node.deliver("c1", Request(1, "get", "x"))
    expect_equal(
        replies(node)[count:],
        [Reply(1, True, "a", "n1")],
        "the no-op was then committed; the list of replies to the client is wrong",
        rule=reads_on_the_lease,
    )
    elected_again(node).deliver("n2", Pong(4, node.sent_to("n2", Ping).round))
    expect_early_read(node, "c2", 2, "n3 led term 3, and n1 now holds a lease in term 4")
    node = ready(program, "LeaseStore", at_ms=1_000)
    node.deliver("n2", Pong(2, node.sent_to("n2", Ping).round))
    expect_local(node, 1, "a", "n1 holds a lease in term 2")
    agree(elected_again(node), 3, term=4)
    story = "n1 held a lease in term 2. It now leads term 4, in which its no-op is committed but no round is confirmed"
    expect_recorded(node, "c1", 2, 3, story, rule=asks_without_a_lease)


# -- Part R --------------------------------------------------------------------------------------

MODES = ("IndexStore", "LateStore", "LeaseStore")


def newsroom(role, *, nodes=5, writes=25, looks=60, readers=1, gap_ms=5):
    """One writer, and some readers of the same key."""
    work = {"writer": [("put", "x", f"v{n}") for n in range(writes)]}
    work |= {f"r{n}": [("get", "x")] * looks for n in range(readers)}
    return System.of(nodes, role, client="Clerk", workload=work, gap_ms=gap_ms)


def old_leader_with_reader(run):
    """The leader is cut off with a reader, alone and then with a follower, for a second each."""
    for friends in (0, 1):
        expect_leader(run, "the network is connected")
        run.run(run.now_ms + Stream(run.seed, f"when {run.now_ms}").between(100, 400))
        old = leads(run)
        split(run, old, *[id for id in run.system.node_ids if id != old][:friends], "r0")
        run.run(run.now_ms + 900)
        run.heal()
        run.run(run.now_ms + 200)
    mend(run)


@checks("10.R", "ReadIndex: a deposed leader serves no stale reads", points=2, invariants=INVARIANTS)
def old_leader_by_round(program):
    play_all(program, newsroom("IndexStore", writes=60, looks=90), old_leader_with_reader, runs=5, needs=("partition",), rules=RULES)


@checks(
    "10.R",
    "leases: a deposed leader serves no stale reads when clocks are accurate",
    points=2,
    invariants=INVARIANTS,
)
def old_leader_by_lease(program):
    play_all(program, newsroom("LeaseStore", writes=60, looks=90), old_leader_with_reader, runs=6, needs=("partition",), rules=RULES)


@checks("10.R", "leases: no stale reads when clocks drift within CLOCK_RATIO", points=2, invariants=INVARIANTS)
def lease_on_drifting_clocks(program):
    def play(run):
        chance = Stream(run.seed, "clocks")
        for id in run.system.node_ids:
            run.set_clock(id, skew_ms=chance.between(0, 5_000), drift_ppm=chance.choice((-45_000, 45_000)))
        old_leader_with_reader(run)

    play_all(program, newsroom("LeaseStore", writes=60, looks=90), play, runs=6, needs=("partition", "clock"), rules=RULES)


@checks("10.R", "a new leader serves reads even if no client writes", points=2, invariants=INVARIANTS)
def answers_without_writes(program):
    def play(run):
        run.is_directed = True
        expect_done(run, 1, "five nodes started", "writer")
        old = leads(run)
        split(run, old)
        count = len(done(run, "r0")) + 5
        expect_done(run, count, f"the writer had finished when the leader {old} was partitioned away", "r0")
        run.heal()

    for role in ("IndexStore", "LeaseStore"):
        play_all(program, newsroom(role, writes=1, looks=90, gap_ms=20), play, runs=4, needs=("partition",), rules=RULES)


@checks(
    "10.R",
    "reads are linearizable under partitions and crashes (PersistPartition)",
    points=2,
    invariants=INVARIANTS,
)
def split_and_crash(program):
    for role in MODES:
        under_trouble(program, role, clients=3, each=10, cuts=True, crashes=True, keys=("x", "y"), runs=6, rules=RULES)


@checks(
    "10.R",
    "reads are linearizable under partitions, crashes and lossy links (PersistPartitionUnreliable)",
    points=2,
    invariants=INVARIANTS,
)
def split_crash_and_loss(program):
    for role in MODES:
        under_trouble(program, role, clients=4, each=8, cuts=True, crashes=True, link=LOSSY, runs=6, rules=RULES)


@checks(
    "10.R",
    "a leader in a minority serves no reads once its lease has expired (OnePartition)",
    points=1,
    invariants=INVARIANTS,
)
def no_reads_in_minority(program):
    def play(run):
        run.is_directed = True
        expect_done(run, 3, "five nodes started", "r0")
        old = leads(run)
        split(run, old, "r0")
        run.run(run.now_ms + 200)
        expect_none_done(
            run, f"{old} and a reader had been partitioned from all other nodes for 200 ms", "r0"
        )
        run.heal()
        expect_all_done(run, f"{old} was reconnected")
        expect_same_data(run, f"{old} was reconnected")

    for role in MODES:
        play_all(program, newsroom(role, looks=40), play, runs=4, needs=("partition",), rules=RULES)


def cost(run, story):
    """Messages that nodes send for a read, above what they send when nothing happens; ms a read; entries in the log."""
    close(run)
    leader_id = expect_leader(run, story)
    run.run(run.now_ms + 400)
    idle, until, mark = len(run.trace), run.now_ms + 1_000, run.now_ms
    run.run(until)
    quiet = sends(run, idle)
    entries = len(run.observe(leader_id).get("log", ()))
    busy, begin = len(run.trace), run.now_ms
    run.heal()
    run.run(begin + until - mark)
    answered = [op for op in done(run) if op.returned_us / 1000 > begin]
    expect(len(answered) > 5, f"{story}; only {counted(len(answered), 'read')} completed in one second", rule=PROGRESS)
    ms = sorted((op.returned_us - max(op.invoked_us, begin * 1000)) / 1000 for op in answered)
    return (sends(run, busy) - quiet) / max(1, len(answered)), ms[len(ms) // 2] if ms else 0, len(run.observe(leader_id).get("log", ())) - entries


def close(run):
    for client in run.system.client_ids:
        for id in run.system.node_ids:
            run.network.cut(client, id)
            run.network.cut(id, client)


def sends(run, since):
    """How many messages nodes have sent since this place in the trace."""
    return sum(row[1] == "send" and row[2] in run.system.node_ids for row in run.trace.rows[since:])


NEAR = Link(delay_ms=(1, 2))  # else a heartbeat often meets an entry that is under way, and sends it again


def read_costs(program, role, messages, ms, *, in_log):
    def play(run):
        said, took, entries = cost(run, f"five {role} nodes served one reader")
        expect(
            said <= messages,
            f"{role}: the nodes sent {said:.1f} messages per read, expected at most {messages}",
        )
        expect(
            took <= ms,
            f"{role}: with link delays of 1 to 2 ms, a read took {took:.0f} ms, expected at most {ms} ms",
        )
        expect(in_log or not entries, f"{role}: reads must bypass the log, but its length grew by {entries}")

    system = newsroom(role, writes=0, looks=90)
    play_all(program, system, play, runs=3, link=NEAR, rules=RULES)


@checks("10.S", "a read through the log costs one round trip to a majority (Speed)", points=1, invariants=INVARIANTS)
def cost_of_log(program):
    read_costs(program, "Store", 12, 15, in_log=True)


@checks("10.R", "a ReadIndex read costs one round of pings and no log entry", points=1, invariants=INVARIANTS)
def cost_of_round(program):
    read_costs(program, "IndexStore", 10, 15, in_log=False)


@checks("10.R", "a lease read costs one reply and no round trip to the peers", points=1, invariants=INVARIANTS)
def cost_of_lease(program):
    read_costs(program, "LeaseStore", 2, 8, in_log=False)


@checks(
    "10.R",
    "ReadIndex: no stale reads under random schedules with crashes",
    points=3,
    not_shown="that any read ever completes",
    invariants=INVARIANTS,
)
def fresh_in_any_order(program):
    def mixed(role, clients, each):
        return store(role, 3, clients, each, f=("append", "get", "get"))

    for system, limits, count in (
        (mixed("IndexStore", 2, 4), Walk(steps_max=140, duplicates=True, timers=14), 40),
        (mixed("IndexStore", 2, 3), Walk(steps_max=150, restarts=2, timers=14, demotions=8), 40),
        (mixed("LateStore", 2, 3), Walk(steps_max=150, restarts=1, timers=16, demotions=6), 60),
    ):
        walks(program, system, count=count, limits=limits, **RULES)
