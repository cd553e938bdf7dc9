"""Public checks for lab 05c. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from contextlib import suppress

from checks import DYNAMO, NEW, OLD, choice_advice, shelves
from checks_b_abd import ACKNOWLEDGES_SENDER
from given import (
    HANDOFF_MS,
    HOMES,
    NO_TAG,
    TRIES_MAX,
    Handoff,
    HandoffReply,
    HintedUpdate,
    Query,
    QueryReply,
    Update,
    UpdateReply,
)

from labkit import (
    Link,
    Requirement,
    System,
    Violation,
    Walk,
    checks,
    expect,
    expect_equal,
    model_based_test,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import Stream, Unwritten

HINTS = f"{DYNAMO}, section 4.6"

HOMES_STAY = Requirement(
    "a home replica that is not suspected maps to None",
    look_at="the entries for the healthy home replicas",
)
PAIRS = Requirement(
    "each fallback maps to the home replica that it replaces, in preference-list order",
    look_at="the values of your result, and the order in which you pair the nodes",
)
HANDOFF_TIMER = Requirement(
    "the timer \"handoff\" is set to HANDOFF_MS while there are hints",
    look_at="where you set or cancel the timer",
)
HINT_PER_OWNER = Requirement(
    "self.hints holds the newest (tag, value) for each owner",
    look_at="what you store under which key, and what you compare the update's tag with",
)
HANDS_OFF = Requirement("a node keeps each owner's newest hint until that owner acknowledges it, and no longer")
READ_ONLY = Requirement("a query does not modify any state", look_at="what newest_held assigns or deletes")
DURABLE = {"the newest acknowledged write is not lost": Requirement("the newest acknowledged write is not lost")}


# -- 5.11 Whom to ask ----------------------------------------------------------------------------


@checks(
    "5.11",
    "without failures, requests go to the home replicas",
    points=1,
    look_at="which nodes you return if self.suspects is empty",
)
def homes_first(program):
    for count in (3, 5, 7):
        node = node_harness(program, "SloppyStore", "c1", peers=shelves(count))
        for turn in range(2):
            before = len(node.sent)
            operation = node.invoke("write", None, f"value {turn}")
            got = sorted(to for to, message in node.sent[before:] if isinstance(message, Query))
            expect(
                got == ["n1", "n2", "n3"],
                f"none of {count} replicas is suspected; c1 queried {got}, expected the home replicas n1, "
                "n2 and n3",
            )
            expect(answers(node, "n1", "n3"), "c1 received R = 2 replies, but sent no update")
            sent = {to: message for to, message in node.sent if isinstance(message, Update | HintedUpdate)}
            hinted = {to for to, message in sent.items() if isinstance(message, HintedUpdate)}
            expect(
                sorted(sent) == ["n1", "n2", "n3"] and not hinted,
                f"no replica is suspected; c1 wrote to {sorted(sent)} with hints to {sorted(hinted)}, "
                "expected n1, n2 and n3 without hints",
                rule=HOMES_STAY,
            )
            for home in ("n1", "n2"):
                node.deliver(home, UpdateReply(node.sent_to(home, Update).phase))
            expect(
                node.outcome(operation) == ("ok", None),
                f"W = 2: n1 and n2 acknowledged the write; its outcome is {node.outcome(operation)}, "
                "expected ('ok', None)",
            )


def answers(node, *replicas):
    """These replicas answer the client's query with OLD; did it go on to updates?"""
    before = len(node.sent)
    for replica in replicas:
        node.deliver(replica, QueryReply(node.sent_to(replica, Query).phase, *OLD))
    return any(isinstance(message, Update | HintedUpdate) for _, message in node.sent[before:])


def targets_rule(got, wanted):
    """The rule that the targets in `got` break, or None if the fallbacks are the wrong nodes."""
    if any(owner is None and got.get(node, node) is not None for node, owner in wanted.items()):
        return HOMES_STAY
    return PAIRS if got.keys() == wanted.keys() else None


@checks(
    "5.11",
    "each suspected home replica is replaced by the next healthy fallback",
    points=3,
    source=HINTS,
    look_at="which nodes you choose as fallbacks, and how many",
)
def stand_ins_in_order(program):
    for count, down, wanted in (
        (5, ("n2",), {"n1": None, "n3": None, "n4": "n2"}),
        (5, ("n1", "n3"), {"n2": None, "n4": "n1", "n5": "n3"}),
        (6, ("n1", "n2", "n3"), {"n4": "n1", "n5": "n2", "n6": "n3"}),
        (6, ("n1", "n4"), {"n2": None, "n3": None, "n5": "n1"}),
        (7, ("n2", "n3", "n4", "n5"), {"n1": None, "n6": "n2", "n7": "n3"}),
    ):
        got = chosen(program, count, down)
        expect_equal(
            got,
            wanted,
            f"with {', '.join(down)} down out of {count} replicas, c1's writes (replica: owner) are wrong",
            rule=targets_rule(got, wanted),
        )
    node = node_harness(program, "SafeStore", "c1", peers=shelves(6))
    for down, wanted in ((("n1", "n4"), {"n2": None, "n3": None, "n5": "n1"}), (("n2",), {"n1": None, "n3": None, "n4": "n2"})):
        got = chosen(program, 6, down, node)
        expect_equal(
            got,
            wanted,
            f"during this write, {', '.join(down)} did not reply; c1's writes (replica: owner) are wrong",
            rule=targets_rule(got, wanted),
        )
    peers = ("n10", "n11", "n2", "n30", "n4", "n5", "n7")
    node = node_harness(program, "SafeStore", "c1", peers=peers)
    for down, wanted in (
        (("n10", "n11", "n2"), {"n30": "n10", "n4": "n11", "n5": "n2"}),
        (("n10", "n2", "n4"), {"n11": None, "n30": "n10", "n5": "n2"}),
        ((), {"n10": None, "n11": None, "n2": None}),
        (("n11", "n2"), {"n10": None, "n30": "n11", "n4": "n2"}),
    ):
        got = chosen(program, len(peers), down, node)
        expect_equal(
            got,
            wanted,
            f"the preference list is {peers}, and {', '.join(down) or 'no replica'} timed out; "
            "c1's writes (replica: owner) are wrong",
            look_at="the order of self.peers, which need not be the numeric order of the ids",
            rule=targets_rule(got, wanted),
        )
    node = node_harness(program, "SloppyStore", "c1", peers=shelves(6))
    node.invoke("write", None, "mine")
    answers(node, "n1")
    node.fire()
    answers(node, "n4")
    node.deliver("n5", _answer(node.sent_to("n5", HintedUpdate)))
    before = len(node.sent)
    with Requirement(stand_ins_run_out.title):  # three home replicas are now suspected, and two fallbacks remain
        node.fire()
    got = {to: getattr(message, "owner", None) for to, message in node.sent[before:]}
    wanted = {"n5": "n1", "n6": "n2"}
    expect_equal(
        got,
        wanted,
        "n2 and n3 timed out, and later n1 and n4 did too; c1's writes (replica: owner) are wrong",
        look_at="the pairs: they follow the preference list, not the order in which replicas were suspected",
        rule=PAIRS,
    )


@checks(
    "5.11",
    "if the fallbacks run out, the remaining home replicas are not replaced",
    points=1,
    look_at="what happens when you run out of fallbacks",
)
def stand_ins_run_out(program):
    for count, down, wanted in (
        (3, ("n1",), {"n2": None, "n3": None}),
        (4, ("n1", "n2"), {"n3": None, "n4": "n1"}),
        (3, ("n1", "n2", "n3"), {}),
        (5, ("n2", "n3", "n4"), {"n1": None, "n5": "n2"}),
        (4, ("n3", "n4"), {"n1": None, "n2": None}),
    ):
        got = chosen(program, count, down)
        expect_equal(
            got,
            wanted,
            f"with {', '.join(down)} down out of {count} replicas, c1's writes (replica: owner) are wrong",
            rule=targets_rule(got, wanted),
        )


def sent_again(node, down):
    """Return the first (receiver, message) that was sent twice to a node in `down`, or None."""
    return next((sent for sent in node.sent if sent[0] in down and node.sent.count(sent) > 1), None)


def chosen(program, count, down, node=None):
    """Where a client that wants N confirmations writes when these stay silent: {replica: owner or None}."""
    node = node or node_harness(program, "SafeStore", "c1", peers=shelves(count))
    node.sent.clear()
    operation, heard = node.invoke("write", None, "mine"), 0
    for _ in range(TRIES_MAX):
        while heard < len(node.sent):
            to, message = node.sent[heard]
            heard += 1
            if to not in down:
                node.deliver(to, _answer(message))
        if node.outcome(operation):
            break
        node.fire()
        if sent_again(node, down):
            break
    again = sent_again(node, down)
    expect(
        again is None,
        f"{again and again[0]} timed out and is in self.suspects, but c1 sent it the request again",
        look_at="self.suspects, and the keys of your result, which are the nodes to contact",
        rule=Requirement("suspected nodes are not contacted"),
    )
    updates = [(to, message) for to, message in node.sent if isinstance(message, Update | HintedUpdate)]
    return {to: getattr(message, "owner", None) for to, message in updates if to not in down}


def _answer(message):
    return QueryReply(message.phase, *OLD) if isinstance(message, Query) else UpdateReply(message.phase)


# -- 5.12 A hint is kept -------------------------------------------------------------------------


def stand_in(program, storage=None):
    return node_harness(program, "StandIn", "n4", peers=shelves(6), clients=("c1", "c2"), storage=storage)


def handed_off(node):
    """What the stand-in sends home when its timer fires: {owner: (tag, value)}."""
    before = len(node.sent)
    if node.timers:
        with HANDOFF_TIMER:
            node.fire("handoff")
    else:
        hints = dict(node.observe()["hints"])
        expect(not hints, f"{node.id} holds the hints {hints}, but has no timer set", rule=HANDOFF_TIMER)
    return {to: (m.tag, m.value) for to, m in node.sent[before:] if isinstance(m, Handoff)}


def pair_of(node):
    seen = node.observe()
    return seen["tag"], seen["value"]


class Hints:
    """Hints for two owners, kept, sent home and let go, over crashes."""

    def __init__(self, program):
        self.node, self.number, self.own, self.hints, self.sent = stand_in(program), 0, (NO_TAG, None), {}, []

    def keep(self, draw):
        """A client that cannot reach an owner; its message may come late."""
        self.number += 1
        owner, number = draw.choice(("n1", "n2")), max(1, self.number - draw.choice((0, 0, 0, 3)))
        self.node.deliver("c1", HintedUpdate(self.number, (number, "c1"), f"value {number}", owner))
        self.hints[owner] = max(self.hints.get(owner, (NO_TAG, None)), ((number, "c1"), f"value {number}"))
        got = self.node.sent_to("c1")
        expect(
            got == UpdateReply(self.number),
            f"n4 replied {got}, expected UpdateReply({self.number})",
            rule=hints_are_answered,
        )

    keep_more = keep

    def send_home(self, _draw):
        """The timer fires, if it is set: it must be while there are hints."""
        got = handed_off(self.node)
        expect_equal(got, self.hints, "n4 did not hand off the expected hints", rule=HANDS_OFF)
        self.sent += [(owner, tag) for owner, (tag, _) in got.items()]

    send_home_again = send_home

    def confirm(self, draw):
        """An owner has what was sent home, of late or before."""
        if self.sent:
            owner, tag = draw.choice(self.sent[-4:])
            kept, _ = self.hints.get(owner, (tag, None))
            if kept >= tag:  # an older hint may go or stay
                self.node.deliver(owner, HandoffReply(tag))
                self.hints = {one: hint for one, hint in self.hints.items() if (one, hint[0]) != (owner, tag)}

    def crash(self, _draw):
        self.node.restart()


class Holding(Hints):
    """The same, asked what it holds, beside values of its own."""

    def write(self, _draw):
        self.number += 1
        self.own = (self.number, "c1"), f"value {self.number}"
        self.node.deliver("c1", Update(self.number, *self.own))

    def ask(self, _draw):
        self.node.deliver("c2", Query(self.number))
        got, wanted = self.node.sent_to("c2", QueryReply), max(self.own, *self.hints.values(), self.own)
        expect(
            (got.tag, got.value) == wanted,
            f"n4 should hold {self.own} and the hints {self.hints}; it replied {got}, expected {wanted}",
            rule=answers_with_the_newest,
        )

    ask_again = ask


@checks(
    "5.12",
    "hints are stored separately from the replica's own value",
    points=2,
    source=HINTS,
    look_at="which attributes a hinted update changes",
)
def hints_are_apart(program):
    node = stand_in(program)
    node.deliver("c1", Update(1, (5, "c1"), "its own"))
    for owner, number in (("n1", 9), ("n2", 3)):
        node.deliver("c1", HintedUpdate(2, (number, "c1"), f"for {owner}", owner))
        got = pair_of(node)
        expect(
            got == ((5, "c1"), "its own"),
            f"n4 held ((5, 'c1'), 'its own'); after a hint for {owner}, its own pair changed to {got}",
        )
    got = handed_off(node)
    wanted = {"n1": ((9, "c1"), "for n1"), "n2": ((3, "c1"), "for n2")}
    expect_equal(
        got,
        wanted,
        "n4, whose own tag is (5, 'c1'), received hints for n1 and n2; when its timer fired, it did not hand "
        "off the expected hints",
        rule=HINT_PER_OWNER,
    )
    node, write = stand_in(program), ((5, "c1"), "one write")
    node.deliver("c1", Update(1, *write))
    for owner in ("n1", "n2"):
        node.deliver("c1", HintedUpdate(2, *write, owner))
    got = handed_off(node)
    expect(
        got == {"n1": write, "n2": write},
        f"n4 received the same write for itself, for n1 and for n2; it handed off {got or 'nothing'}, "
        "expected a handoff to both n1 and n2",
        rule=HINT_PER_OWNER,
    )


@checks("5.12", "only the newest hint for each owner is kept", points=2, look_at="which tags you compare")
def newer_hints_stay(program):
    for numbers in ((1, 3, 2), (9, 10), (3, 3)):
        node = stand_in(program)
        values = {number: f"value {min(number, 9)}" for number in numbers}  # 9 and 10 write the same
        for number in numbers:
            node.deliver("c1", HintedUpdate(number, (number, "c1"), values[number], "n2"))
        got, wanted = handed_off(node), {"n2": ((max(numbers), "c1"), values[max(numbers)])}
        expect_equal(
            got,
            wanted,
            f"n4 received hints for n2 with the numbers {numbers}; it did not hand off the expected hints",
        )
    for writers in (("c2", "c1"), ("c1", "c2")):
        node = stand_in(program)
        for writer in writers:
            node.deliver("c1", HintedUpdate(1, (4, writer), {"c1": "tea", "c2": "cake"}[writer], "n2"))
        got = handed_off(node)
        expect(
            got == {"n2": ((4, "c2"), "cake")},
            f"n4 received hints with the tags (4, {writers[0]!r}) and then (4, {writers[1]!r}); it handed "
            f"off {got}, expected the one with the higher writer id",
        )
    node = stand_in(program)
    for owner, number, value in (("n1", 5, "tea"), ("n2", 9, "cake"), ("n1", 7, "")):
        node.deliver("c1", HintedUpdate(1, (number, "c1"), value, owner))
    got, wanted = handed_off(node), {"n1": ((7, "c1"), ""), "n2": ((9, "c1"), "cake")}
    expect_equal(
        got,
        wanted,
        "n4 received hint 5 for n1, hint 9 for n2, and hint 7 for n1 with an empty string; it did not hand off "
        "the expected hints",
        look_at="which tag you compare the update with, and the empty string, which is a valid value",
    )


@checks(
    "5.12",
    "every hinted update is acknowledged, even an outdated one",
    points=1,
    look_at="the conditions under which you reply",
)
def hints_are_answered(program):
    node = stand_in(program)
    for phase, number in ((1, 4), (2, 2), (2, 2), (3, 4)):
        before = len(node.sent)
        node.deliver("c2", HintedUpdate(phase, (number, "c1"), f"value {number}", "n1"))
        got = [(to, message) for to, message in node.sent[before:] if isinstance(message, UpdateReply)]
        expect(
            got == [("c2", UpdateReply(phase))],
            f"c2 sent a hinted update with a tag from c1; n4 replied {got or 'nothing'}, expected one "
            f"UpdateReply({phase}) to c2",
            rule=ACKNOWLEDGES_SENDER if got else None,
        )
        other = [(to, m) for to, m in node.sent[before:] if to != "c2" and not isinstance(m, Handoff)]
        expect(
            not other,
            f"n4 received a hint and sent {other} in addition to its acknowledgement",
            look_at="what else you send: the timer takes care of the handoff",
            rule=Requirement("a hint goes to its owner only as a Handoff"),
        )


@checks("5.12", "a hint is persisted before it is acknowledged", points=2)
def hints_survive(program):
    node = stand_in(program)
    for number in (1, 2):
        node.deliver("c1", HintedUpdate(number, (number, "c1"), f"value {number}", "n3"))
        kinds = [effect[0] for effect in node.effects]
        expect(
            "save" in kinds,
            "n4 received a hint for n3, and did not save it",
            look_at="the conditions under which you call self.save_hints()",
        )
        waits = [most_us / 1000 for _, most_us in node.timers.values()]
        expect(
            waits == [HANDOFF_MS],
            f"n4 holds a hint, and its timers are set to {waits or 'nothing'}; expected one timer of "
            f"{HANDOFF_MS} ms",
            rule=HANDOFF_TIMER,
        )
        expect(
            kinds.index("save") < kinds.index("send"),
            "n4 acknowledged a hint before persisting it; a crash at that moment would lose the write",
            look_at="the order of self.save_hints() and self.send",
        )
    node.restart()
    got = handed_off(node)
    expect(
        got == {"n3": ((2, "c1"), "value 2")},
        f"n4 acknowledged two hints for n3 and restarted; it handed off {got}, expected the newer hint",
        look_at="what self.hints holds when you call self.save_hints()",
    )
    node.deliver("c1", HintedUpdate(3, (1, "c1"), "value 1", "n3"))  # a copy, late
    got = handed_off(node)
    expect(
        got == {"n3": ((2, "c1"), "value 2")},
        f"after a restart, n4 received a duplicate of an old hint; it handed off {got}, expected the newer "
        "hint",
        look_at="any state besides self.hints that you compare with: a restart loses it",
        rule=newer_hints_stay,
    )
    with suppress(Unwritten):  # without exercise 5.13 no hint is let go
        node = stand_in(program)
        for number in (1, 2):
            node.deliver("c1", HintedUpdate(number, (number, "c1"), "value", "n3"))
            got = handed_off(node)
            expect(
                got,
                f"n4 held no hints and then received hint {number}; it handed off nothing, expected that "
                "hint",
                rule=HINT_PER_OWNER,
            )
            node.deliver("n3", HandoffReply((number, "c1")))
            handed_off(node)
        for owner, number in (("n1", 2), ("n2", 1)):
            node.deliver("c1", HintedUpdate(3, (number, "c1"), "value", owner))
            got = handed_off(node)
            expect(
                got.get(owner) == ((number, "c1"), "value"),
                f"n4 delivered hint 2 to n3, and then received hint {number} for {owner}; it handed off "
                f"{got or 'nothing'}, expected that hint",
                look_at="what you remember about delivered hints: other owners may still need the write",
                rule=HINT_PER_OWNER,
            )
            node.deliver(owner, HandoffReply((number, "c1")))
    node, wanted = stand_in(program), {}
    node.deliver("c1", Update(1, (20, "c1"), "its own"))
    for owner, tag in (
        ("n3", (9, "c9")), ("n1", (4, "c10")), ("n2", (4, "c10")), ("n1", (4, "c9")), ("n1", (4, "c10")),
        ("n3", (10, "c1")), ("n2", (3, "c9")),
    ):  # fmt: skip
        node.deliver("c1", HintedUpdate(1, tag, f"by {tag[1]}", owner))
        wanted[owner] = max(wanted.get(owner, (NO_TAG, None)), (tag, f"by {tag[1]}"))
        was_held = dict(node.observe()["hints"]) == wanted
        node.restart()
        got = handed_off(node)
        expect_equal(
            got,
            wanted,
            f"n4 acknowledged a hint for {owner} with tag {tag} and restarted; it did not hand off the expected "
            "hints",
            look_at="whether you save after every change" if was_held else "",
            rule=None if was_held else HINT_PER_OWNER,
        )
    model_based_test(program, Hints)


# -- 5.13 A hint is let go ------------------------------------------------------------------------


def with_hints(program):
    """A stand-in with hints for n1 and n2, sent home once."""
    node = stand_in(program)
    for owner in ("n1", "n2"):
        node.deliver("c1", HintedUpdate(1, (5, "c1"), f"for {owner}", owner))
    handed_off(node)
    return node


@checks("5.13", "an acknowledgement deletes that owner's hint, and no other", points=2)
def confirmed_hints_go(program):
    node = with_hints(program)
    got = handed_off(node)
    expect(
        sorted(got) == ["n1", "n2"],
        f"no owner has acknowledged a handoff; n4 handed off {got}, expected both hints",
        rule=HANDS_OFF,
    )
    node.deliver("n2", HandoffReply((5, "c1")))
    got = handed_off(node)
    expect(
        got == {"n1": ((5, "c1"), "for n1")},
        f"n4 held hints with the tag (5, 'c1') for n1 and n2, and only n2 has acknowledged that tag; n4 handed off "
        f"{got or 'nothing'}, expected only the hint for n1",
        look_at="the condition under which you delete a hint" if "n2" in got else "which hints you delete",
    )
    node.deliver("n1", HandoffReply((5, "c1")))
    got = handed_off(node)
    expect(not got, f"both owners have acknowledged their handoffs, but n4 still handed off {got}")
    got = pair_of(node)
    expect(
        got == (NO_TAG, None),
        f"n4 only received hints for other replicas, but its own pair changed to {got}",
        rule=Requirement("an acknowledgement leaves the node's own tag and value unchanged"),
    )
    for number in (6, 7):
        node.deliver("c1", HintedUpdate(number, (number, "c1"), "", "n1"))
        handed_off(node)
        if number == 7:
            node.restart()
        node.deliver("n1", HandoffReply((number, "c1")))
        got = handed_off(node)
        expect(
            not got,
            f"n1 acknowledged a later hint with tag {(number, 'c1')}; n4 handed off {got}, expected nothing",
            look_at="any state other than self.hints on which the deletion depends",
        )


@checks(
    "5.13",
    "an acknowledgement of an older tag does not delete a newer hint",
    points=2,
    look_at="the comparison of reply.tag with the hint's tag",
)
def older_confirmations_free_nothing(program):
    for older, newer in (((5, "c1"), (6, "c1")), ((5, "c1"), (5, "c2")), ((9, "c9"), (10, "c1")), ((5, "c10"), (5, "c9"))):
        node = stand_in(program)
        node.deliver("c1", HintedUpdate(1, older, "older", "n1"))
        handed_off(node)
        node.deliver("c2", HintedUpdate(1, newer, "newer", "n1"))
        node.deliver("n1", HandoffReply(older))
        got = handed_off(node)
        expect(
            got == {"n1": (newer, "newer")},
            f"n4 handed off {older}, received {newer} for the same owner, and then got the acknowledgement "
            f"of {older}; it handed off {got or 'nothing'}, expected the newer hint",
        )
        node.deliver("n1", HandoffReply(newer))
        got = handed_off(node)
        expect(
            not got,
            f"n1 acknowledged {older} and then {newer}; n4 handed off {got}, expected nothing",
            look_at="what you remember about earlier acknowledgements",
            rule=confirmed_hints_go,
        )


@checks(
    "5.13",
    "a deleted hint stays deleted after a restart",
    points=1,
    look_at="whether you call self.save_hints() after every deletion",
)
def removals_are_saved(program):
    node = with_hints(program)
    node.deliver("n1", HandoffReply((5, "c1")))
    node.restart()
    got = handed_off(node)
    expect(
        got == {"n2": ((5, "c1"), "for n2")},
        f"n1 acknowledged its handoff, and n4 restarted; n4 handed off {got}, expected only the hint for n2",
    )
    node.deliver("n2", HandoffReply((5, "c1")))
    node.restart()
    got = handed_off(node)
    expect(not got, f"n2 acknowledged the last hint, and n4 restarted; n4 handed off {got}, expected nothing")
    node = with_hints(program)
    for owner in ("n1", "n2"):
        node.deliver(owner, HandoffReply((5, "c1")))
    node.restart()
    got = handed_off(node)
    expect(
        not got,
        f"n1 and n2 acknowledged their handoffs, and n4 restarted; n4 handed off {got}, expected nothing",
    )


@checks(
    "5.13", "duplicate acknowledgements are harmless", points=1, look_at="owners for which there is no hint"
)
def confirmations_come_twice(program):
    node = with_hints(program)
    for owner in ("n1", "n1", "n3"):
        node.deliver(owner, HandoffReply((5, "c1")))
    got = handed_off(node)
    expect(
        got == {"n2": ((5, "c1"), "for n2")},
        f"n1 acknowledged twice, and n3 acknowledged a hint that n4 never held; n4 handed off {got}, "
        "expected only the hint for n2",
    )
    model_based_test(program, Hints)


# -- 5.14 Answering for others -------------------------------------------------------------------


@checks("5.14", "a query returns the newest of the replica's own value and its hints", points=3)
def answers_with_the_newest(program):
    for own, hints, wanted in (
        (None, {}, (NO_TAG, None)),
        (OLD, {}, OLD),
        (None, {"n1": NEW}, NEW),
        (OLD, {"n1": NEW}, NEW),
        (NEW, {"n1": OLD}, NEW),
        (((9, "c1"), "nine"), {"n1": OLD, "n2": ((10, "c1"), "ten"), "n3": NEW}, ((10, "c1"), "ten")),
        (OLD, {"n1": ((9, "c1"), "nine"), "n2": NEW}, ((9, "c1"), "nine")),
        (((4, "c1"), "zzz"), {"n2": ((4, "c2"), "aaa")}, ((4, "c2"), "aaa")),
        (((4, "c2"), "aaa"), {"n2": ((4, "c1"), "zzz")}, ((4, "c2"), "aaa")),
        (OLD, {"n1": ((4, "c2"), ""), "n2": NEW}, ((4, "c2"), "")),
        (None, {"n3": ((4, "c10"), "z"), "n1": ((4, "c9"), "a"), "n2": ((4, "c2"), "y")}, ((4, "c9"), "a")),
        (((4, "c2"), ""), {"n1": NEW}, ((4, "c2"), "")),
    ):
        node = stand_in(program)
        if own:
            node.deliver("c1", Update(1, *own))
        for owner, (tag, value) in hints.items():
            node.deliver("c1", HintedUpdate(1, tag, value, owner))
        node.deliver("c2", Query(7))
        reply = node.sent_to("c2", QueryReply)
        got = reply.tag, reply.value
        expect_equal(
            got,
            wanted,
            f"n4 was sent {own or 'no value'} and {hints or 'no hints'}; its reply to a query is wrong",
            look_at=choice_advice([own or (NO_TAG, None), *hints.values()], reply.value)
            if reply.value != wanted[1]
            else "",
        )
        expect(
            pair_of(node) == (own or (NO_TAG, None)),
            f"a query changed n4's own pair from {own or (NO_TAG, None)} to {pair_of(node)}",
            rule=READ_ONLY,
        )
        kept = handed_off(node)
        expect(
            kept == hints,
            f"n4 was sent {hints or 'no hints'}, but after a query it handed off {kept or 'nothing'}",
            rule=READ_ONLY,
        )
    node = stand_in(program)
    node.deliver("c1", HintedUpdate(1, (9, "c1"), "for n1", "n1"))
    node.deliver("c2", Query(7))
    node.deliver("n1", HandoffReply((9, "c1")))
    node.deliver("c2", Query(8))
    got = node.sent_to("c2", QueryReply)
    expect(
        got.tag == NO_TAG,
        f"the owner acknowledged n4's only hint; n4 then replied to a query with {got}, expected the tag "
        f"{NO_TAG}",
        look_at="any state that you keep between queries",
    )
    for message in (
        HintedUpdate(2, (10, "c1"), "ten", "n2"),
        HintedUpdate(3, (11, "c1"), "eleven", "n2"),
        Update(4, (12, "c1"), "twelve"),
        HintedUpdate(5, (13, "c1"), "thirteen", "n1"),
    ):
        node.deliver("c1", message)
        node.deliver("c2", Query(9))
        got, wanted = node.sent_to("c2", QueryReply), QueryReply(9, message.tag, message.value)
        expect_equal(got, wanted, f"after {message}, n4's reply to a query is wrong")
    model_based_test(program, Holding)


# -- Part H: stand-ins and hints -------------------------------------------------------------------


def ring(replicas, *turns):
    """A client for each text, "wr" writes and then reads, on a preference list of `replicas`."""
    work = {
        f"c{c}": [("write", None, f"c{c}.{n}") if t == "w" else ("read",) for n, t in enumerate(text, 1)]
        for c, text in enumerate(turns, 1)
    }
    return System.of(replicas, "StandIn", client="SloppyStore", workload=work)


def tags_written(run):
    """Every written value's tag, from the updates that were sent."""
    sent = [e.data for e in run.trace if e.kind == "send" and isinstance(e.data, Update | HintedUpdate)]
    return {update.value: update.tag for update in sent}


def held(run):
    """All pairs that some replica that is up holds, itself or for another."""
    views = [view for id in run.system.node_ids if (view := run.observe(id))]
    return [view["tag"] for view in views] + [
        tag for view in views for tag, _ in dict(view["hints"]).values()
    ]


def keeps_confirmed(run):
    """The judge: is the newest of all confirmed writes still somewhere?"""
    tags = tags_written(run)
    confirmed = [
        tags[op.value] for op in run.history if op.f == "write" and op.outcome == "ok" and op.value in tags
    ]
    if not confirmed or max(confirmed) <= max(held(run)):
        return None
    return Violation(
        "the newest acknowledged write is not lost",
        f"a write with tag {max(confirmed)} was acknowledged, but the highest tag on any replica is "
        f"{max(held(run))}",
    )


def away(run, begin_ms, end_ms, homes):
    """These homes are cut off from everybody else for a while."""
    rest = [id for id, _ in run.system.members if id not in homes]
    run.at(begin_ms, run.partition, homes, rest).at(end_ms, run.heal)


@checks(
    "5.H",
    "reads and writes complete while most home replicas are unreachable",
    points=3,
    source=HINTS,
    invariants=DURABLE,
)
def available_without_homes(program):
    def play(run):
        run.is_directed = True
        chance = Stream(run.seed, "away")
        homes = shelves(HOMES)[chance.below(2) :]
        away(run, 0, 9_000, homes)
        run.run(8_000)
        open_ones = [op for op in run.history if op.outcome != "ok"]
        expect(
            not open_ones,
            f"only {', '.join(homes)} of six replicas were unreachable, but "
            f"{open_ones[0] if open_ones else 'an operation'} did not complete",
        )

    scenarios(
        program, ring(6, "wrwrwr", "rwrwrw"), play, runs=12, judge=keeps_confirmed, needs=("partition", "cut")
    )


@checks(
    "5.H",
    "during a stable partition, a client reads its own writes",
    points=2,
    source=HINTS,
    invariants=DURABLE,
)
def reads_its_writes(program):
    def play(run):
        run.is_directed = True
        away(run, 0, 9_000, shelves(2 + Stream(run.seed, "away").below(2)))
        run.run(8_000)
        last = None
        for op in run.history:
            last = op.value if op.f == "write" else last
            expect(
                op.f == "write" or op.outcome != "ok" or op.result == last,
                f"c1, the only client, wrote {last!r} while its home replicas were unreachable, and then "
                f"read {op.result!r}",
            )

    scenarios(program, ring(6, "wrrwrrwr"), play, runs=8, judge=keeps_confirmed, needs=("cut",))


@checks(
    "5.H",
    "hinted writes reach their owners after the partition heals",
    points=3,
    source=HINTS,
    not_shown="that a replica recovers a missed write for which no hint exists",
    invariants=DURABLE,
)
def hints_reach_home(program):
    model_based_test(program, Holding, nodes=20, longest=60)

    def play(run):
        chance = Stream(run.seed, "homes")
        away(run, chance.between(0, 60), 1_200, shelves(1 + chance.below(HOMES)))
        for at_ms in range(150, 1_900, 300):
            stand = chance.choice(run.system.node_ids[HOMES:])
            run.at(at_ms, run.crash, stand).at(at_ms + 40, run.restart, stand)
        run.at(2_000, still, run).run(2_000 + 20 * HANDOFF_MS)
        expect_home(run)

    system = ring(6, "wwrwwrww", "rwrwrwrw")
    link = Link(delay_ms=(1, 12), loss=0.1, duplication=0.15, tail=0.1, tail_ms=250)
    scenarios(
        program,
        system,
        play,
        runs=15,
        link=link,
        judge=keeps_confirmed,
        needs=("partition", "cut", "crash", "restart", "duplication", "late", "loss"),
    )


def still(run):
    """No message is lost, doubled or late any more."""
    run.network.set_link(loss=0, duplication=0, tail=0)


def expect_home(run):
    """Each owner has what a stand-in took for it, and nobody keeps a hint any more."""
    for event in run.trace:
        if event.kind == "deliver" and isinstance(event.data, HintedUpdate):
            hint, owner = event.data, run.observe(event.data.owner)
            expect(
                owner["tag"] >= hint.tag,
                f"{event.node} accepted {hint.value!r} with tag {hint.tag} for {hint.owner}; long after the "
                f"partition healed, {hint.owner} still has the tag {owner.get('tag')}",
            )
    kept = {id: hints for id in run.system.node_ids if (hints := run.observe(id)["hints"])}
    expect(
        not kept,
        f"long after the partition healed, these hints remain: {kept}",
        rule=Requirement("a hint is deleted once its owner has acknowledged it"),
    )


@checks("5.H", "the newest acknowledged write survives crashes at any point", points=3, source=HINTS)
def confirmed_writes_survive(program):
    for system, restarts in ((ring(4, "www", "wr"), 2), (ring(6, "wwww", "wrw"), 4)):
        limits = Walk(steps_max=160, restarts=restarts, cuts=restarts, timers=12, demotions=14)
        walks(program, system, count=40, limits=limits, judge=keeps_confirmed)
        walks(
            program,
            system,
            count=20,
            limits=Walk(steps_max=120, restarts=restarts, cuts=restarts, duplicates=True),
            judge=keeps_confirmed,
        )
