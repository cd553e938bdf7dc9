"""Lab 09g, public checks: leadership transfer.

Names in parentheses are those of similar tests in TinyKV 3A. Quotations are from section 3.10 of
Ongaro's dissertation (2014). Check 9.T runs whole clusters, with the same invariants as check 9.R.
"""

from __future__ import annotations

from checks import (
    CALM,
    TIMEOUT_MS,
    calm_down,
    entry_count,
    expect_fields,
    expect_no_effects,
    expect_state,
    leader_in,
)
from checks_b_log import (
    CONVERGENCE,
    INVARIANTS,
    LOSSY,
    RECOVERY_MS,
    RULES,
    agree,
    close_tills,
    cut_off,
    elect_again,
    expect_leader,
    expect_progress,
    follower_with,
    follows_figure_3,
    leader_with,
    open_till,
    passes,
    sold,
    submit,
    tell,
)
from given import (
    ELECTION_MS,
    AppendEntries,
    AppendEntriesReply,
    RequestVote,
    RequestVoteReply,
    Role,
    TimeoutNow,
    TransferDone,
    TransferLeadership,
)

from labkit import CheckViolation, Requirement, System, Walk, checks, expect, expect_equal, scenarios, walks
from labkit.testing import Stream, counted

ROLE = "TransferRaft"
LIMIT_US = TIMEOUT_MS * 1000

TRANSFER_ONLY = Requirement("a transfer changes only self.transfer_to and the timer `transfer`")
SENDS_NOTHING = Requirement("start_transfer sends nothing, and hand_over sends only TimeoutNow")
BLOCKS_COMMANDS = Requirement("client commands are rejected exactly while a transfer is in progress")
NEW_TARGET = Requirement("a request for any peer but the current target starts a transfer with a full timeout")
ONE_ATTEMPT = Requirement(
    "each call of hand_over sends one TimeoutNow if the target has the whole log, and none otherwise",
)
TARGET_ONLY = Requirement("only the target gets TimeoutNow")
SENDS_ONLY = Requirement("hand_over changes no state or timer, so the transfer keeps its original deadline")
STEPS_DOWN = Requirement("the old leader votes for the target, which ends the transfer")

# -- one node in the hand ------------------------------------------------------------------------


def leader(program, *terms, term=5, nodes=3):
    """n1, just elected in `term`, with entries of these terms."""
    return leader_with(program, *terms, term=term, nodes=nodes, role=ROLE)


KEPT = ("role", "leader_id", "current_term", "voted_for", "votes", "log", "next_index", "match_index", "waiting")


def ask(node, target, office="c2"):
    """The office asks n1 for a transfer; was it told that `target` leads?  What a transfer has no part in stays."""
    before, mark = node.observe(), len(node.sent)
    tell(node, office, TransferLeadership(target))
    after, sent = node.observe(), [message for _, message in node.sent[mark:]]
    for name in KEPT:
        expect(
            after[name] == before[name],
            f"the leader n1 was asked to transfer to {target}, and its {name} changed from {before[name]} "
            f"to {after[name]}",
            look_at=f"what changes self.{name}",
            rule=TRANSFER_ONLY,
        )
    expect(
        "election" not in node.timers,
        f"the leader n1 was asked to transfer to {target} and set its election timer, so it will depose "
        "itself",
        rule=TRANSFER_ONLY,
    )
    more = [message for message in sent if not isinstance(message, (TimeoutNow, TransferDone))]
    expect(
        not more,
        f"n1 was asked to transfer to {target} and sent {more[:1]}; leave replication to the given code",
        rule=SENDS_NOTHING,
    )
    return any(isinstance(message, TransferDone) for message in sent)


def target_of(node):
    return node.observe()["transfer_to"]


def timed(node):
    """Did the last event set the timer `transfer`?"""
    return any(effect[:2] == ("set_timer", "transfer") for effect in node.effects)


def setting(timer):
    """Describe a timer, which is its (shortest, longest) timeout in microseconds, or None."""
    if timer is None:
        return "not set"
    least, most = (limit / 1000 for limit in timer)
    return f"set to {least:g} ms" if least == most else f"set to between {least:g} and {most:g} ms"


def takes_commands(node):
    """A till submits; is its command in the log?"""
    before = len(node.observe()["log"])
    submit(node, "one more sale")
    return len(node.observe()["log"]) > before


def expect_transfer(node, target, story, *, rule=None):
    """n1 leads, hands over to `target` or to nobody, and takes commands in the second case only."""
    got = target_of(node)
    expect(got == target, f"{story}; transfer_to is {got}, expected {target}", rule=rule)
    role = node.observe()["role"]
    expect(
        role is Role.LEADER,
        f"{story}; n1's role is {role}, expected it to stay leader until another node is elected",
        rule=TRANSFER_ONLY,
    )
    takes = takes_commands(node)
    wanted = target is None
    expect(
        takes == wanted,
        f"{story}; n1 then {'accepted' if takes else 'rejected'} a client command, expected the opposite",
        rule=BLOCKS_COMMANDS,
    )


# -- 9.20 The beginning --------------------------------------------------------------------------


@checks(
    "9.20",
    "a transfer starts, and is aborted after an election timeout (TransferTimeout, IgnoreProposal)",
    points=2,
    source='"If leadership transfer does not complete after about an election timeout, the prior leader aborts the transfer and resumes accepting client requests"',
)
def transfer_is_noted_and_timed(program):
    for nodes, target in ((3, "n3"), (3, "n2"), (5, "n4"), (2, "n2"), (11, "n10")):
        node = leader(program, 1, 1, nodes=nodes)
        submit(node, "tea")
        agree(node, **{target: 2})
        ask(node, target)
        story = f"n1 leads {nodes} nodes and was asked to transfer to {target}"
        timer = node.timers.get("transfer")
        early = told(node, target)
        expect(
            not early,
            f"{story}; it sent TimeoutNow although {target} has only two of three entries",
            rule=Requirement("start_transfer sends nothing, and hand_over waits until the target has the whole log"),
        )
        expect_transfer(node, target, story)
        expect(
            timer is not None,
            f"{story}, but did not set the timer `transfer`; if {target} is down, n1 will reject commands "
            "forever",
        )
        expect(
            tuple(timer) == (LIMIT_US, LIMIT_US),
            f"{story}; its timer was {setting(timer)}, expected exactly {TIMEOUT_MS} ms",
            rule=Requirement("the timer `transfer` is set to ELECTION_MS[1] ms"),
        )
        node.fire("transfer")
        expect_transfer(
            node, None, f"{story}; {target} did not respond, and the timer fired after {TIMEOUT_MS} ms"
        )


@checks(
    "9.20",
    "a request for the leader itself starts no transfer, and one for an unknown node is ignored (TransferToSelf, "
    "TransferToNonExistingNode)",
    points=2,
    look_at="which targets you accept, and what you do with the others",
)
def no_such_transfer(program):
    for target in ("n1", "n7", "c1", "n10", ""):
        node = leader(program, 1, 1)
        try:
            done = ask(node, target)
        except CheckViolation:
            became = node.attributes()["transfer_to"]
            story = f"n1 leads n1, n2 and n3 and was asked to transfer to {target}"
            expect(became is None, f"{story}; transfer_to is {became}, expected None")
            raise
        expect_transfer(node, None, f"n1 leads n1, n2 and n3 and was asked to transfer to {target}")
        expect(
            done == (target == "n1"),
            f"the leader n1 was asked to transfer to {target}, and {'sent' if done else 'did not send'} "
            "TransferDone, expected the opposite",
            rule=SENDS_NOTHING,
        )
        node = leader(program, 1, 1)
        if target != "n1":
            ask(node, target)
            expect(
                not timed(node),
                f"n1 set the timer `transfer` on a request for the unknown node {target!r}, expected it to "
                "ignore the request",
            )
            ask(node, "n2")
            ask(node, target)
            expect(
                not timed(node),
                f"n1 was transferring to n2, and reset the timer `transfer` on a request for the unknown node "
                f"{target!r}, expected it to ignore the request",
            )
            expect_transfer(
                node, "n2", f"n1 was transferring to n2 and was then asked to transfer to {target}"
            )
            expect(
                "transfer" in node.timers,
                f"n1 was transferring to n2, and cancelled the timer `transfer` on a request for {target}; "
                "it may now reject commands forever",
            )


@checks(
    "9.20",
    "a repeated request changes nothing, not even the timer (SecondTransferToSameNode)",
    points=1,
    look_at="the case in which target equals self.transfer_to",
)
def same_again(program):
    node = leader(program, 1, 1)
    ask(node, "n2")
    for _ in range(3):
        ask(node, "n2", office="c1")
        expect(not timed(node), "n1 was transferring to n2, and reset the timer on a repeated request for n2")
    expect_transfer(node, "n2", "n1 was asked repeatedly to transfer to n2")
    node.fire("transfer")
    ask(node, "n2")
    expect(timed(node), "a transfer to n2 was aborted, and n1 set no timer on a new request for n2", rule=NEW_TARGET)
    expect_transfer(node, "n2", "a transfer to n2 was aborted, and then n2 was requested again", rule=NEW_TARGET)


@checks(
    "9.20",
    "a request for the leader itself aborts the transfer",
    points=1,
    look_at="the case in which target is self.id while transfer_to is set",
)
def called_off(program):
    node = leader(program, 1, 1)
    ask(node, "n2")
    ask(node, "n1")
    expect_transfer(node, None, "n1 was transferring to n2 and was then asked to transfer to itself")
    for target in ("n3", "n1"):
        ask(node, target)
    expect_transfer(
        node,
        None,
        "after one aborted transfer, n1 was transferring to n3 and was then asked to transfer to itself",
    )
    ask(node, "n2")
    sent = tell(node, "c2", TransferLeadership("n1"))
    expect(
        sent == [TransferDone("n1")],
        f"n1 aborted a transfer to n2 and sent {sent}, expected only the TransferDone of the given code",
        rule=SENDS_NOTHING,
    )


@checks(
    "9.20",
    "a new target replaces the old one and resets the timer (SecondTransferToAnotherNode)",
    points=1,
    look_at="the case in which another transfer is in progress",
)
def another_target(program):
    node = leader(program, 1, 1, nodes=5)
    for target in ("n2", "n4", "n2", "n5"):
        ask(node, target)
        expect(
            timed(node), f"n1 was asked to transfer to a new target, {target}, but did not reset the timer"
        )
        expect_transfer(node, target, f"n1 was asked to transfer to a new target, {target}")
    node = leader(program, 1, 1)
    agree(node, n2=2)
    for story, happens, target in (
        ("n2 is up to date", lambda: None, "n2"),
        ("n1 was transferring to the up-to-date n2", lambda: None, "n3"),
        ("n1 was transferring to the lagging n3", lambda: None, "n2"),
        ("n1 aborted a transfer to n2 on request", lambda: ask(node, "n1"), "n2"),
        ("n1 was transferring to n2, stepped down, and was elected again", lambda: elect_again(node, 7), "n2"),
    ):
        happens()
        ask(node, target)
        story = f"{story}, and a transfer to {target} was requested"
        got, timer = target_of(node), node.timers.get("transfer") if timed(node) else None
        expect(got == target, f"{story}; transfer_to is {got}, expected {target}", rule=NEW_TARGET)
        said = setting(timer)
        expect(
            timer == (LIMIT_US, LIMIT_US),
            f"{story}; the timer was {said}, expected exactly {TIMEOUT_MS} ms",
            rule=NEW_TARGET,
        )
        sent = [effect[2] for effect in node.effects if effect[0] == "send"]
        expect(
            len(sent) <= 1,
            f"{story}; n1 sent {sent}, expected at most the one TimeoutNow of exercise 9.21",
            rule=SENDS_NOTHING,
        )


# -- 9.21 When to hand over -------------------------------------------------------------------------


def told(node, peer):
    return node.all_sent_to(peer, TimeoutNow)


def expect_told(node, peer, count, story, *, if_fewer=ONE_ATTEMPT):
    """So far, n1 has told `peer` so often to stand, and nobody else. `if_fewer` is the rule for a missing message."""
    other = next((id for id in node.system[1:] if id != peer and told(node, id)), None)
    expect(other is None, f"{story}; n1 sent TimeoutNow to {other}, but the target is {peer}", rule=TARGET_ONLY)
    got = len(told(node, peer))
    what = f"{story}; n1 has sent {counted(got, 'TimeoutNow message')} to {peer}, expected {count}"
    expect(got >= count, what, rule=if_fewer)
    expect(got <= count, what, rule=ONE_ATTEMPT if count else slow_is_brought_up_first)


@checks(
    "9.21",
    "an up-to-date target, and no other node, gets TimeoutNow immediately (TransferToUpToDateNode)",
    points=2,
    look_at="the condition under which you send TimeoutNow",
)
def up_to_date_is_told(program):
    for terms, target, nodes in (((1, 1), "n2", 3), ((1, 3, 3), "n3", 3), ((2,), "n5", 5), ((), "n2", 3)):
        node = leader(program, *terms, nodes=nodes)
        agree(node, **{target: len(terms)})
        ask(node, target)
        story = f"n1 leads term 5 with {entry_count(len(terms))}, and the target {target} has the same log"
        expect_told(node, target, 1, story, if_fewer=None)
        got = told(node, target)[0]
        wanted = TimeoutNow(5, "n1")
        expect_equal(
            got,
            wanted,
            f"{story}; n1 sent a wrong message",
            rule=Requirement("a TimeoutNow carries the sender's term and id"),
        )
        expect_transfer(node, target, f"{story}; n1 has sent TimeoutNow", rule=SENDS_ONLY)
    node = leader(program, 1, 1, nodes=5)
    submit(node, "tea")
    agree(node, n2=3)
    ask(node, "n2")
    expect_told(
        node,
        "n2",
        1,
        "the target n2 has all three entries, the last of which is not yet committed",
        if_fewer=None,
    )


@checks(
    "9.21",
    "no TimeoutNow is sent until the target is known to have the whole log (TransferToSlowFollower)",
    points=3,
    look_at="what proves that the target has the leader's last entry",
    source="dissertation, section 3.10: before it sends TimeoutNow, \"The prior leader fully updates the target "
    "server's log to match its own\"",
)
def slow_is_brought_up_first(program):
    node = leader(program, 1, 1, 2)
    ask(node, "n3")
    expect_told(node, "n3", 0, "n1 has just been elected with three entries, and n3 has not replied yet")
    node = leader(program, 1, 1, 2, nodes=5)
    submit(node, "tea", "jam")
    agree(node, n2=5, n4=5)  # so all five entries are committed
    ask(node, "n3")
    expect_told(node, "n3", 0, "n1 has five committed entries, and n3 has not replied yet")
    node.fire("heartbeat")
    expect_told(node, "n3", 0, "n1 has five entries and sent a heartbeat, and n3 has not replied yet")
    tell(node, "n3", AppendEntriesReply(5, False, 0, 2, 0))
    expect_told(node, "n3", 0, "n3 has one of five entries")
    agree(node, n3=4)
    expect_told(node, "n3", 0, "n3 has four of five entries")
    agree(node, n2=5)
    expect_told(node, "n3", 0, "n3 has four of five entries, and n2 has all five")
    agree(node, n3=5)
    expect_told(node, "n3", 1, "n3 has all five entries")
    node = leader(program, 1, 1)
    submit(node, "tea")
    agree(node, n2=2)
    ask(node, "n2")
    expect_told(node, "n2", 0, "n2 has two of three entries, and nothing is committed")
    node = leader(program, 1, 1)
    agree(node, n2=2)
    ask(node, "n2")
    if "transfer" not in node.timers:
        return  # told_again reports this
    node.fire("transfer")
    submit(node, "tea")
    ask(node, "n2")
    expect_told(
        node,
        "n2",
        1,
        "n1 sent TimeoutNow once, aborted the transfer, appended an entry that n2 lacks, and was asked for "
        "n2 again",
    )


@checks(
    "9.21",
    "TimeoutNow is resent until the target starts an election",
    points=2,
    look_at="any state that you change or keep when you send TimeoutNow",
)
def told_again(program):
    node = leader(program, 1, 1)
    agree(node, n2=2)
    ask(node, "n2")
    for beat in (2, 3, 4):
        node.fire("heartbeat")
        late = timed(node) or "transfer" not in node.timers
        expect(
            not late,
            "n1 reset or cancelled the timer `transfer` when it resent TimeoutNow; the timer must keep "
            "running",
            rule=SENDS_ONLY,
        )
        expect_told(
            node,
            "n2",
            beat,
            f"n2 is up to date but has not started an election after heartbeat {beat - 1}",
            if_fewer=None,
        )
        expect_transfer(
            node,
            "n2",
            f"n2 was sent TimeoutNow {beat} times and has not started an election",
            rule=SENDS_ONLY,
        )
    tell(node, "n2", RequestVote(6, "n2", 2, 1))
    vote = node.sent_to("n2", RequestVoteReply)
    expect(
        vote == RequestVoteReply(6, True),
        f"the target n2 requested n1's vote and received {vote}, expected the vote to be granted",
        rule=STEPS_DOWN,
    )
    expect(
        target_of(node) is None,
        f"n1 has stepped down, but transfer_to is {target_of(node)}, expected None",
        rule=STEPS_DOWN,
    )
    node = leader(program, 1, 1, nodes=4)
    submit(node, "tea")
    agree(node, n2=3, n3=2)
    for story, happens, target, term in (
        ("n2 has all 3 entries and became the target", lambda: ask(node, "n2"), "n2", 5),
        ("the target n2 acknowledged all 3 entries again", lambda: agree(node, n2=3), "n2", 5),
        ("n3 has 2 of 3 entries and replaced n2 as the target", lambda: ask(node, "n3"), None, 5),
        ("the target n3 acknowledged 2 of 3 entries again", lambda: agree(node, n3=2), None, 5),
        ("the target n3 acknowledged all 3 entries", lambda: agree(node, n3=3), "n3", 5),
        ("n1 was re-elected in term 7", lambda: (elect_again(node, 7), tell(node, "n4", RequestVoteReply(7, True))), None, 7),
        ("n3 has not replied in term 7 and became the target", lambda: ask(node, "n3"), None, 7),
        ("the target n3 acknowledged all 3 entries in term 7", lambda: agree(node, n3=3), "n3", 7),
    ):
        wanted = [(target, TimeoutNow(term, "n1"))] if target else []
        happens()
        expect_timeouts(node, wanted, story)
        before, story = node.observe(), f"{story}, and then n1's heartbeat timer fired"
        count = len(node.fire("heartbeat")) - len(wanted)
        expect_timeouts(node, wanted, story)
        expect(
            count == 3,
            f"{story}; n1 sent {count} other messages, expected one heartbeat to each of 3 peers",
            rule=SENDS_NOTHING,
        )
        expect_state(node, before, story, rule=SENDS_ONLY)
        touched = [effect for effect in node.effects if effect[0].endswith("_timer") and effect[1] != "heartbeat"]
        expect(not touched, f"{story}; n1 changed its timers with {touched}, expected no change", rule=SENDS_ONLY)


def expect_timeouts(node, wanted, story):
    """The last handler sent exactly these (peer, TimeoutNow) pairs."""
    got = [effect[1:] for effect in node.effects if effect[0] == "send" and isinstance(effect[2], TimeoutNow)]
    expect_equal(got, wanted, f"{story}; the list of messages that n1 sent is wrong", rule=ONE_ATTEMPT)


# -- 9.22 Standing at once --------------------------------------------------------------------------


@checks(
    "9.22",
    "a TimeoutNow of the current term has the same effect as an election timeout",
    points=2,
    source='"This request has the same effect as the target server\'s election timer firing: the target server starts a new election (incrementing its term and becoming a candidate)"',
)
def stands_at_once(program):
    for terms in ((), (1, 2, 2)):
        node = follower_with(program, *terms, term=4, nodes=5, role=ROLE)
        tell(node, "n3", RequestVote(4, "n3", len(terms), terms[-1] if terms else 0))  # n1 voted for its leader
        tell(node, "n3", AppendEntries(4, "n3", len(terms), terms[-1] if terms else 0, (), 0))
        sent = tell(node, "n3", TimeoutNow(4, "n3"))
        seen = node.observe()
        story = f"n1 follows n3 in term 4 with {len(terms)} entries, and received TimeoutNow"
        got = seen["role"], seen["current_term"]
        expect(
            got == (Role.CANDIDATE, 5),
            f"{story}; it is a {got[0].value} in term {got[1]}, expected a candidate in term 5",
            look_at="the condition under which you ignore the request" if not node.effects else "",
        )
        wanted = [RequestVote(5, "n1", len(terms), terms[-1] if terms else 0)] * 4
        expect_equal(sent, wanted, f"{story}; the list of messages that it sent is wrong")
        least, most = (limit / 1000 for limit in node.timers.get("election", (0, 0)))
        within = ELECTION_MS[0] <= least <= most <= ELECTION_MS[1]
        expect(
            within,
            f"{story}; its election timer is {setting(node.timers.get('election'))}, expected a value "
            f"within {ELECTION_MS} ms",
        )
        tell(node, "n2", RequestVoteReply(5, True))
        expect(
            node.observe()["role"] is Role.CANDIDATE, f"{story}; it became leader with only two votes of five"
        )
        tell(node, "n3", RequestVoteReply(5, True))
        expect(
            node.observe()["role"] is Role.LEADER,
            f"{story}; it has three votes of five, but is not the leader",
        )
    node = follower_with(program, term=4, role=ROLE)  # no entries at all, so n2 need not have heard from n1
    node.fire("election")
    tell(node, "n2", TimeoutNow(5, "n2"))
    seen = node.observe()
    got = seen["role"], seen["current_term"]
    expect(
        got == (Role.CANDIDATE, 6),
        "n1 was a candidate in term 5 and received TimeoutNow from that term's leader; it is a "
        f"{got[0].value} in term {got[1]}, expected a candidate in term 6",
    )
    tell(node, "n2", TimeoutNow(7, "n2"))
    got = node.observe()["role"], node.observe()["current_term"]
    expect(
        got == (Role.CANDIDATE, 8),
        f"n1 received another TimeoutNow, for term 7; it is a {got[0].value} in term {got[1]}, expected a "
        "candidate in term 8",
    )
    for nodes in (2, 4, 7):
        node = follower_with(program, 1, 2, term=4, nodes=nodes, role=ROLE)
        node.restart()
        for term in (4, 5, 8):
            sent = tell(node, "n2", TimeoutNow(term, "n2"))
            story = f"n1 is one of {nodes} nodes, restarted in term 4, and has now received TimeoutNow for term {term}"
            seen = node.observe()
            wanted = {"role": Role.CANDIDATE, "current_term": term + 1, "voted_for": "n1", "leader_id": None}
            expect_fields({**seen, "votes": set(seen["votes"])}, wanted | {"votes": {"n1"}}, story)
            request = RequestVote(term + 1, "n1", 2, 2)
            expect_equal(sent, [request] * (nodes - 1), f"{story}; the list of messages that it sent is wrong")
            restarted = any(effect[:2] == ("set_timer", "election") for effect in node.effects)
            expect(restarted, f"{story}; it did not reset its election timer, expected a new timeout")
            if nodes > 2:
                tell(node, "n3", RequestVoteReply(term + 1, True))


@checks(
    "9.22",
    "a TimeoutNow from an older term is ignored (OldMessages)",
    points=2,
    look_at="request.term and self.current_term",
)
def late_requests_change_nothing(program):
    for terms in ((1, 1), ()):
        node = follower_with(program, *terms, term=6, role=ROLE)
        tell(node, "n3", AppendEntries(6, "n3", len(terms), terms[-1] if terms else 0, (), 0))
        expect_unmoved(node, "n1 follows n3 in term 6", "n2", TimeoutNow(5, "n2"))
    node = leader(program, 1, 1, term=6)
    expect_unmoved(node, "n1 leads term 6", "n2", TimeoutNow(5, "n2"))
    expect_unmoved(node, "n1 leads term 6", "n3", TimeoutNow(2, "n3"))
    node = follower_with(program, 1, 1, term=6, role=ROLE)
    tell(node, "n3", TimeoutNow(6, "n3"))
    expect_unmoved(node, "n1 became a candidate in term 7 on n3's request", "n3", TimeoutNow(6, "n3"))


def expect_unmoved(node, story, source, request):
    before = node.observe()
    sent = tell(node, source, request)
    after = node.observe()
    asked = [message for message in sent if isinstance(message, RequestVote)]
    got, was = (after["current_term"], after["role"]), (before["current_term"], before["role"])
    expect(
        got == was and not asked,
        f"{story} and received the delayed {request}; it is a {got[1].value} in term {got[0]}, expected it "
        f"to stay a {was[1].value} in term {was[0]} and request no votes",
    )
    story = f"{story} and received the delayed {request}"
    expect_state(node, before, story)
    expect_no_effects(node, story, ("set_timer", "cancel_timer"))


@checks(
    "9.22",
    "a node adopts a newer term from TimeoutNow, and then starts an election",
    points=1,
)
def newer_terms_are_followed(program):
    node = follower_with(program, 1, 1, term=4, role=ROLE)
    tell(node, "n2", TimeoutNow(7, "n2"))
    seen = node.observe()
    got = seen["role"], seen["current_term"], seen["voted_for"]
    expect(
        got == (Role.CANDIDATE, 8, "n1"),
        f"n1 was in term 4 and received TimeoutNow for term 7; it is a {got[0].value} in term {got[1]} with "
        f"voted_for={got[2]}, expected a candidate in term 8 that voted for itself",
    )


# -- Part T: scenarios -----------------------------------------------------------------------------


def shop(nodes, *turns, offices=None, gap_ms=5):
    """Tills c1, c2, ... that sell so often; and an office o1, o2, ... that wants n1, n2, ... to lead."""
    work = {f"c{t}": [("submit", None, f"c{t}.{n}") for n in range(1, turn + 1)] for t, turn in enumerate(turns, 1)}
    wanted = offices or {f"o{n}": [f"n{n}"] for n in range(1, nodes + 1)}
    work |= {office: [("transfer", None, target) for target in targets] for office, targets in wanted.items()}
    return System.of(nodes, ROLE, client="TransferClient", workload=work, gap_ms=gap_ms)


def offices(run):
    return [id for id in run.system.client_ids if id.startswith("o")]


def close_offices(run):
    """No office reaches any node, until ``open_till``."""
    for office in offices(run):
        for id in run.system.node_ids:
            run.network.cut(office, id)
            run.network.cut(id, office)


def speaks(run, mark, nodes=()):
    """The nodes that spoke as leaders since `mark`, newest term last."""
    rows = [row for row in run.trace.rows[mark:] if row[1] == "send" and isinstance(row[4], AppendEntries)]
    return [row[2] for row in sorted(rows, key=lambda row: row[4].term) if not nodes or row[2] in nodes]


def hands_over(run, target, story, within_ms=RECOVERY_MS):
    """The office of `target` is opened, and `target` leads within so much time from the moment it is asked for."""
    mark = len(run.trace)
    open_till(run, f"o{target[1:]}")
    heard = passes(run, _asked(run, mark, target), RECOVERY_MS)
    expect(
        heard,
        f"{story}; the transfer request never reached the leader",
        rule=Requirement("a connected majority has a leader that receives requests"),
    )
    met = passes(run, lambda: target in speaks(run, mark), within_ms)
    expect(
        met,
        f"{story}; {within_ms:g} ms after a transfer to {target} was requested, it is not the leader",
        rule=Requirement("a reachable target becomes leader in time"),
    )
    passes(run, lambda: _done(run, target), RECOVERY_MS)
    close_offices(run)


def _asked(run, mark, target):
    """Has somebody who leads heard the office's wish since `mark`?  To be asked again and again."""
    wish, heard = TransferLeadership(target), set()

    def asked():
        nonlocal mark
        heard.update(row[2] for row in run.trace.rows[mark:] if row[1] == "deliver" and row[4] == wish)
        mark = len(run.trace)
        return leader_in(run) in heard

    return asked


def _done(run, target):
    return any(op.f == "transfer" and op.value == target and op.outcome == "ok" for op in run.history)


def another(run, *not_these):
    """A node that does not lead."""
    return next(id for id in run.system.node_ids if id not in (leader_in(run), *not_these))


def sales_of(run):
    return len(sold(run, *[id for id in run.system.client_ids if id.startswith("c")]))


def expect_more(run, count, story):
    expect_progress(run, lambda: sales_of(run), sales_of(run) + count, story, "commands")


def expect_end(run, story):
    """Sales go on; then the tills are closed, and all books become the same."""
    expect_more(run, 2, story)
    close_tills(run)
    while not passes(run, lambda: _same_books(run), RECOVERY_MS):
        expect(
            not _has_sold(run),
            f"{story}; {RECOVERY_MS:g} ms later, the state machines still differ or lack an acknowledged "
            "command",
            rule=CONVERGENCE,
        )
        for till in run.system.client_ids:  # elected after the last sale, a leader waits for the next one
            if till not in offices(run):
                open_till(run, till)
        expect_more(run, 2, story)
        close_tills(run)


def _has_sold(run):
    """Has the newest leader an entry of its own term?  Without one it may commit nothing (section 5.4.2)."""
    said = [row[4] for row in run.trace.rows if row[1] == "send" and isinstance(row[4], AppendEntries)]
    newest = max((each.term for each in said), default=0)
    return any(entry.term == newest for each in said if each.term == newest for entry in each.entries)


def _same_books(run):
    seen = [list(run.observe(id).get("book", ())) for id in run.system.node_ids]
    answered = {op.value for op in SalesOnly(run).history if op.outcome == "ok"}
    return all(book == seen[0] for book in seen) and answered <= set(seen[0])


class SalesOnly:
    """A run, as seen by those who ask for sales only."""

    def __init__(self, run):
        self._run = run
        self.history = [op for op in run.history if op.f == "submit"]

    def __getattr__(self, name):
        return getattr(self._run, name)


SAFE = {"derive": RULES["derive"], "judge": lambda run: follows_figure_3(SalesOnly(run))}


def play_all(program, system, play, *, runs, link=CALM, needs=()):
    scenarios(program, system, play, runs=runs, link=link, needs=needs, **SAFE)


QUICK_MS = ELECTION_MS[0]


@checks(
    "9.T",
    "the target becomes leader in less than an election timeout (LeaderTransferToUpToDateNode)",
    points=2,
    invariants=INVARIANTS,
)
def to_up_to_date_node(program):
    def play(run):
        close_offices(run)
        expect_leader(run, "three nodes started")
        expect_more(run, 3, "three nodes started")
        hands_over(run, another(run), "three nodes served two clients, with no faults", QUICK_MS)
        expect_end(run, "leadership was transferred")

    play_all(program, shop(3, 400, 400, gap_ms=10), play, runs=8)


@checks(
    "9.T",
    "leadership can be transferred back (TransferLeaderBack)",
    points=1,
    invariants=INVARIANTS,
)
def there_and_back(program):
    def play(run):
        close_offices(run)
        first = expect_leader(run, "five nodes started")
        second = another(run)
        expect_more(run, 2, "five nodes started")
        hands_over(run, second, f"{first} was the leader", QUICK_MS)
        expect_more(run, 3, f"{first} transferred leadership to {second}")
        hands_over(run, first, f"{first} transferred leadership to {second}", QUICK_MS)
        expect_end(run, f"{second} transferred leadership back to {first}")

    play_all(program, shop(5, 500, 500, gap_ms=10), play, runs=4)


@checks(
    "9.T",
    "a lagging follower catches up and becomes leader (LeaderTransferToSlowFollower)",
    points=2,
    invariants=INVARIANTS,
)
def to_slow_follower(program):
    def play(run):
        run.is_directed = True
        close_offices(run)
        expect_leader(run, "three nodes started")
        away = another(run)
        cut_off(run, away)
        expect_more(run, 15, f"{away}, one of three nodes, was partitioned")
        run.heal()
        close_offices(run)
        hands_over(run, away, f"{away} missed 15 commands and rejoined")
        expect_end(run, f"leadership was transferred to the lagging follower {away}")

    play_all(program, shop(3, 400, 400, gap_ms=10), play, runs=4, needs=("partition",))


@checks(
    "9.T",
    "a transfer to a crashed node blocks commands for only one timeout (LeaderTransferTimeout)",
    points=2,
    source='"resumes accepting client requests"; TinyKV 3A',
    invariants=INVARIANTS,
)
def to_a_dead_node(program):
    def play(run):
        run.is_directed = True
        close_offices(run)
        expect_leader(run, "three nodes started")
        expect_more(run, 3, "three nodes started")
        old, away = leader_in(run), another(run)
        run.crash(away)
        mark = len(run.trace)
        open_till(run, f"o{away[1:]}")
        passes(run, _asked(run, mark, away), RECOVERY_MS)
        close_offices(run)
        run.run(run.now_ms + TIMEOUT_MS + 20)
        expect_more(run, 5, f"the leader {old} was asked to transfer to {away}, which is down")
        expect(
            leader_in(run) == old,
            f"{old} was asked to transfer to {away}, which is down; the leader is now {leader_in(run)}, "
            f"expected {old} to resume after {TIMEOUT_MS} ms",
        )
        run.restart(away)
        expect_end(run, f"{away} restarted")

    play_all(program, shop(3, 400, 400, gap_ms=10), play, runs=4, needs=("crash",))


@checks(
    "9.T",
    "requests for the leader itself or an unknown node are harmless (TransferToSelf, "
    "TransferToNonExistingNode)",
    points=1,
    invariants=INVARIANTS,
)
def to_self_or_nobody(program):
    def play(run):
        close_offices(run)
        old = expect_leader(run, "three nodes started")
        expect_more(run, 2, "three nodes started")
        hands_over(run, old, f"the leader {old} was asked to transfer to itself", QUICK_MS)
        open_till(run, "o9")
        expect_more(run, 10, f"the leader {old} was asked to transfer to the unknown node n9")
        expect(
            leader_in(run) == old,
            f"{old} was asked to transfer to itself and to n9; the leader is now {leader_in(run)}, expected "
            f"{old}",
        )
        expect_end(run, "transfers to the leader itself and to n9 were requested")

    wanted = {f"o{n}": [f"n{n}"] for n in (1, 2, 3, 9)}
    play_all(program, shop(3, 400, 400, offices=wanted, gap_ms=10), play, runs=6)


@checks(
    "9.T",
    "a second target replaces one that is down (SecondTransferToAnotherNode)",
    points=1,
    invariants=INVARIANTS,
)
def names_another(program):
    def play(run):
        run.is_directed = True
        close_offices(run)
        expect_leader(run, "five nodes started")
        expect_more(run, 2, "five nodes started")
        down = another(run)
        second = another(run, down)
        run.crash(down)
        mark = len(run.trace)
        open_till(run, f"o{down[1:]}")
        passes(run, _asked(run, mark, down), RECOVERY_MS)
        close_offices(run)
        hands_over(run, second, f"the first target, {down}, was down")
        run.restart(down)
        expect_end(run, f"{second} replaced {down} as the target")

    play_all(program, shop(5, 400, 400, gap_ms=10), play, runs=4, needs=("crash",))


@checks(
    "9.T",
    "a higher term aborts the transfer (LeaderTransferReceiveHigherTermVote)",
    points=1,
    invariants=INVARIANTS,
)
def higher_term_vote(program):
    def play(run):
        run.is_directed = True
        close_offices(run)
        expect_leader(run, "three nodes started")
        expect_more(run, 2, "three nodes started")
        old, down = leader_in(run), another(run)
        third = another(run, down)
        cut_off(run, third)
        run.run(run.now_ms + 3 * TIMEOUT_MS)  # it stands, in vain, in ever higher terms
        run.crash(down)
        mark = len(run.trace)
        open_till(run, f"o{down[1:]}")
        passes(run, _asked(run, mark, down), RECOVERY_MS)
        run.heal()
        close_offices(run)
        expect_more(
            run,
            3,
            f"{old} was transferring to the crashed node {down} when {third} rejoined with a higher term",
        )
        run.restart(down)
        expect_end(run, "all three nodes were running again")

    play_all(program, shop(3, 600, 600, gap_ms=10), play, runs=6, needs=("partition", "crash"))


@checks(
    "9.T",
    "the five safety properties hold under random schedules with transfers",
    points=3,
    not_shown="that any transfer ever completes",
    invariants=INVARIANTS,
)
def safe_while_leadership_moves(program):
    wanted = {"o1": ["n2", "n3"], "o2": ["n1", "n2"]}
    for limits, count in (
        (Walk(steps_max=120, restarts=1, duplicates=True, timers=12), 60),
        (Walk(steps_max=140, restarts=1, timers=14, demotions=8), 50),
    ):
        walks(program, shop(3, 2, 2, offices=wanted), count=count, limits=limits, **SAFE)


@checks(
    "9.T",
    "competing transfers with message loss, delays and crashes",
    points=3,
    invariants=INVARIANTS,
)
def storm_of_transfers(program):
    def play(run):
        chance, nodes = Stream(run.seed, "storm"), run.system.node_ids
        for _ in range(14):
            run.run(run.now_ms + chance.between(60, 250))
            match chance.below(4):
                case 0:
                    run.crash(chance.choice(nodes))
                case 1:
                    cut_off(run, chance.choice((leader_in(run), *nodes)))
                case _:
                    run.heal()
                    for id in nodes:
                        run.restart(id)
        for id in nodes:
            run.restart(id)
        calm_down(run)
        close_offices(run)
        expect_end(run, "all faults ended")

    many = {f"o{n}": [f"n{1 + (n + m) % 5}" for m in range(40)] for n in (1, 2)}
    needs = ("crash", "restart", "partition", "loss", "late")
    play_all(program, shop(5, 400, 400, offices=many, gap_ms=40), play, runs=5, link=LOSSY, needs=needs)
