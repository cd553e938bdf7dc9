"""Public checks for lab 05b. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from itertools import product

from checks import (
    SENDS_VALUE,
    STORES_REPLIES,
    Calls,
    Shared,
    expect_newest,
    expect_result,
    repeated_writes,
    with_the_newest_anywhere,
)
from given import NO_TAG, RETRY_MS, TRIES_MAX, Handoff, Query, QueryReply, Update, UpdateReply, majority

from labkit import (
    CheckViolation,
    Link,
    Register,
    Requirement,
    System,
    Violation,
    Walk,
    checks,
    expect,
    expect_equal,
    linearizable,
    model_based_test,
    node_harness,
    scenarios,
    walks,
)
from labkit.testing import ClusterTest, Stream, Unwritten, monitored, trial

ABD = "Attiya, Bar-Noy & Dolev 1995"
PATIENCE_MS = TRIES_MAX * RETRY_MS
HOSTILE = Link(delay_ms=(1, 30), loss=0.1, duplication=0.15, tail=0.1, tail_ms=250)

APPLIES_NEWER = Requirement("an update with a higher tag replaces both self.tag and self.value")
ACKNOWLEDGES_SENDER = Requirement(
    "an update's sender gets exactly one UpdateReply, with the update's phase",
    look_at="each call to self.send, and its arguments",
)
KEEPS_TIMER = Requirement(
    "the retry timer stays set until the operation ends",
    look_at="where you cancel the timer",
)
NO_NEW_ATTEMPT = Requirement(
    "only a timeout starts another attempt",
    look_at="what you do with a reply besides storing and counting it",
)
CALLS_ON_MAJORITY = Requirement(
    "a phase ends with a call to self.on_majority()",
    look_at="what you call when a majority has replied",
)
ATTEMPTS = Requirement(
    "the client gives up when attempt TRIES_MAX of a phase times out, neither earlier nor later",
    look_at="how you count the attempts of a phase, and the condition under which you call self.give_up",
)
SAME_REQUEST = Requirement("a retransmission repeats self.request unchanged", look_at="the message that you send")
SETS_TIMER = Requirement(
    "after a retransmission, the timer \"retry\" is set to RETRY_MS again",
    look_at="the call to self.set_timer",
)
STOPS = Requirement(
    "a client that gives up sends nothing more and sets no timer",
    look_at="what runs before and after self.give_up",
)
NOTHING_PENDING = Requirement("a client that has given up has no pending operation", look_at="self.pending")
STARTS_UPDATE = Requirement(
    "after its query, an operation that has not completed starts an update phase",
    look_at="the conditions under which you call self.update",
)
NUMBERS_RISE = Requirement(
    "a write's number exceeds that of every earlier write by the same client",
    look_at="what you remember between writes, for example in self.number",
)
ATOMIC = {
    "the register is atomic": Requirement("the register is atomic", source="linearizability: Herlihy & Wing 1990"),
    "an operation without a majority has an unknown outcome": Requirement(
        "an operation without a majority has an unknown outcome"
    ),
    "there is one value for the tag": Requirement("a tag is never used for two different values"),
}
"""The rules that a run can break, by the name of the invariant."""


# -- 5.6 The replica -----------------------------------------------------------------------------


def replica_of(program):
    return node_harness(program, "Replica", "n1", peers=("n2", "n3"), clients=("c1", "c2", "c9", "c10"))


def asked(node, client="c2"):
    """What the replica answers to a query: (tag, value)."""
    node.deliver(client, Query(77))
    reply = node.sent_to(client, QueryReply)
    return reply.tag, reply.value


@checks(
    "5.6",
    "a replica keeps the highest tag, in any order of updates",
    points=2,
    look_at="the comparison of the tags",
)
def replica_keeps_the_newest(program):
    node = replica_of(program)
    newest = (NO_TAG, None)
    for number in (1, 3, 2, 12, 13, 9, 3):
        tag = number, "c2" if number < 9 else "c1"
        value = "" if number > 9 else f"value {number}"  # an empty text is a value, written twice here
        node.deliver("c1", Update(number, tag, value))
        before, is_newer = newest, tag > newest[0]
        newest = max(newest, (tag, value))
        got = asked(node)
        expect_equal(
            got,
            newest,
            f"n1 had {before} and received an update with {(tag, value)}; its (tag, value) is now wrong",
            look_at="the condition under which you apply an update, and what you assign" if is_newer else "",
            rule=APPLIES_NEWER if is_newer else None,
        )
    for client, phase, tag in (("c2", 1, (14, "c10")), ("c2", 0, (14, "c9")), ("c1", 50, (14, "c10"))):
        node.deliver(client, Update(phase, tag, f"by {tag[1]}"))
        before, newest, got = newest, max(newest, (tag, f"by {tag[1]}")), asked(node)
        expect_equal(
            got,
            newest,
            f"n1 had {before} and received an update from {client} in phase {phase} with tag {tag}; "
            "its (tag, value) is now wrong",
            rule=replica_compares_writers if tag[0] == before[0][0] else APPLIES_NEWER,
        )


@checks(
    "5.6",
    "every update is acknowledged, even an outdated one",
    points=2,
    look_at="the conditions under which you reply",
)
def replica_answers_all(program):
    node = replica_of(program)
    for phase, number in ((1, 0), (2, 4), (3, 2), (3, 2), (4, 4), (2, 4), (5, 0)):
        before, pair = len(node.sent), ((number, "c1"), f"value {number}") if number else (NO_TAG, None)
        node.deliver("c2", Update(phase, *pair))  # read, and written back
        got = node.sent[before:]
        expect(
            got == [("c2", UpdateReply(phase))],
            f"n1 responded to c2's update {pair} with {got or 'nothing'}, expected one UpdateReply({phase}) to c2",
            rule=ACKNOWLEDGES_SENDER if got else None,
        )


@checks("5.6", "an update is persisted atomically before it is acknowledged", points=2)
def replica_saves_first(program):
    node = replica_of(program)
    for number in (1, 2, 3):  # the third writes the second one's value again
        tag, value, old = (number, "c1"), f"value {min(number, 2)}", _pair(node.storage)
        node.deliver("c1", Update(number, tag, value))
        kinds = [effect[0] for effect in node.effects]
        if "save" in kinds and "send" in kinds:
            expect(
                _pair(node.storage) == (tag, value),
                f"n1 acknowledged the update {(tag, value)}, but its disk holds {node.storage}; a restart would "
                f"recover {_pair(node.storage)}",
                rule=replica_survives,
            )
        for stored, answered in _crash_points(node.effects, old):
            expect(
                stored in (old, (tag, value)),
                f"a crash during the update with tag {tag} would leave {stored} on disk, a tag and a value "
                "from different writes",
                look_at="how many times you call self.storage.save",
            )
            expect(
                not answered or stored == (tag, value),
                f"n1 acknowledges the update with tag {tag} while its disk holds {stored}; a crash at that "
                "moment would lose an acknowledged write",
                look_at="the order of save and send"
                if "save" in kinds
                else "whether you save every update that you apply",
            )


@checks(
    "5.6",
    "a replica recovers its newest tag and value after a restart",
    points=1,
    look_at="what you save, and under which names",
)
def replica_survives(program):
    node = replica_of(program)
    for number in (1, 3, 2):
        node.deliver("c1", Update(number, (number, "c1"), f"value {number}"))
        node.restart()
    got = asked(node)
    expect(
        got == ((3, "c1"), "value 3"),
        f"after three updates and three restarts, n1 has {got}, expected ((3, 'c1'), 'value 3')",
    )
    node = node_harness(program, "StandIn", "n1", peers=("n2", "n3"), clients=("c1", "c2"))
    node.deliver("c1", Update(1, (1, "c1"), "value 1"))
    node.deliver("n2", Handoff((9, "c1"), "value 9"))  # in part c a replica gets its values on this way, too
    node.deliver("c1", Update(2, (5, "c1"), "value 5"))
    got = node.observe()["value"]
    expect(
        got == "value 9",
        "n1 received value 1, then value 9 through a Handoff (part c), then the older value 5; it has "
        f"{got!r}, expected 'value 9'",
        look_at="any copy of the tag that you keep besides self.tag",
        rule=Requirement("an update is applied only if its tag is higher than self.tag"),
    )


@checks(
    "5.6",
    "the writer id breaks ties between equal numbers",
    points=1,
    look_at="whether you compare the whole tag",
)
def replica_compares_writers(program):
    for order in (("c1", "c2"), ("c2", "c1")):
        node = replica_of(program)
        for writer in order:
            node.deliver(writer, Update(1, (5, writer), {"c1": "tea", "c2": "cake"}[writer]))
        got = asked(node)
        expect(
            got == ((5, "c2"), "cake"),
            f"n1 received the tags (5, {order[0]!r}) and then (5, {order[1]!r}); it has {got}, expected "
            "((5, 'c2'), 'cake') in either order",
        )
        node.restart()
        expect(
            asked(node) == got,
            f"n1 acknowledged {got}, but after a restart it has {asked(node)}",
            look_at="whether you save every update that you apply",
            rule=replica_survives,
        )


def _pair(storage):
    return storage.get("tag", NO_TAG), storage.get("value")


def _crash_points(effects, old):
    """What the disk holds, and whether the reply has left, after each effect of a handler."""
    stored, answered = dict(zip(("tag", "value"), old, strict=True)), False
    for effect in effects:
        if effect[0] == "save":
            stored.update(effect[1])
        answered = answered or effect[0] == "send"
        yield (stored["tag"], stored["value"]), answered


# -- 5.7, 5.8 Phases -----------------------------------------------------------------------------


def signs(count):
    return tuple(f"n{number}" for number in range(1, count + 1))


def writer_of(program, count=3):
    """A client whose operations have one phase, so that 5.9 and 5.10 are not needed."""
    return node_harness(program, "SingleWriter", "c1", peers=signs(count))


def answer(node, *replicas):
    """These replicas answer the last update that the client sent them."""
    for replica in replicas:
        deliver_reply(node, replica, UpdateReply(node.sent_to(replica, Update).phase))


def deliver_reply(node, replica, reply):
    """Deliver a reply. If the handler fails after the operation has ended, the failure says so."""
    is_over = node.attributes()["pending"] is None
    try:
        node.deliver(replica, reply)
    except CheckViolation as broken:
        if not is_over:
            raise
        what = f"a reply arrived after c1's operation had ended, when self.pending was None; {broken.what}"
        raise CheckViolation(what, rule=replies_after_the_end) from None


class Writes(Calls):
    """One write after the other, some of them given up: whose answers count?"""

    role = "SingleWriter"


class Tries(Writes):
    """The same, time-out by time-out."""

    def time_out(self, _draw):
        if self.operation is None:
            return
        self.tries, before = self.tries + 1, len(self.node.sent)
        self.node.fire()
        got = sorted(to for to, message in self.node.sent[before:] if message == self.requests[-1])
        if self.tries == TRIES_MAX:
            self._expect_end(("info", None), ATTEMPTS if self.node.outcome(self.operation) is None else None)
            expect(
                not self.node.timers and not got,
                "c1 gave up, but it still retransmits or has a timer set",
                rule=STOPS,
            )
        else:
            silent = [sign for sign in signs(3) if sign not in self.told]
            expect(
                got == silent,
                f"{self._said()}; after timeout {self.tries}, c1 retransmitted to {got}, expected {silent}",
                rule=retransmission_rule(self.node, self.requests[-1], self.node.sent[before:]),
            )

    time_out_again = time_out

    def give_up(self, draw):
        while self.operation is not None:
            self.time_out(draw)

    def _ask(self):
        super()._ask()
        self.tries = 0


@checks(
    "5.7",
    "a phase ends as soon as a majority has replied",
    points=2,
    look_at="which replies you store, and how many you wait for",
)
def majority_ends_the_phase(program):
    for count in (1, 2, 3, 4, 5, 6, 7):
        node, needed = writer_of(program, count), majority(count)
        for turn in range(1, 4):
            operation = node.invoke("write", None, f"value {turn}")
            order = [*signs(count)[turn % count :], *signs(count)[: turn % count]]
            answer(node, *order[: needed - 1])
            expect(
                node.outcome(operation) is None,
                f"c1 ended the phase after replies from only {needed - 1} of {count} replicas; another "
                "client's majority need not include any of them",
            )
            answer(node, order[needed - 1])
            expect_result(node, operation, None, f"a majority ({needed} of {count} replicas) replied")
            answer(node, *order[needed:])
    with suppress(Unwritten):  # a second attempt needs exercise 5.8
        for attempt in range(1, TRIES_MAX + 1):
            replies_during_attempt(program, attempt)


def replies_during_attempt(program, attempt):
    """Replies count in every attempt of both phases, and leave `self.tries` to the timeout handler."""
    node = node_harness(program, "TwoPhaseWriter", "c1", peers=signs(3))
    operation = node.invoke("write", None, "value")
    for reply, delayed in ((QueryReply(1, *OLD), None), (UpdateReply(2), QueryReply(1, *OLD))):
        for _ in range(attempt - 1):
            if node.timers:
                node.fire()
        seen, before = node.observe(), len(node.sent)
        if node.outcome(operation) or seen["phase"] != reply.phase:
            return  # a mistake in on_timer, which the checks of exercise 5.8 report
        when = f"in attempt {attempt} of phase {reply.phase}"
        for replica, message, what in (
            ("n3", delayed, "a delayed reply to phase 1"),
            ("n1", reply, "the first reply"),
            ("n1", reply, "a duplicate reply"),
        ):
            if message is not None:
                deliver_reply(node, replica, message)
                tries, sent = node.observe()["tries"], node.sent[before:]
                expect(
                    what != "a duplicate reply" or not sent or node.observe()["phase"] == reply.phase,
                    f"c1 ended phase {reply.phase} after two replies from n1 alone, out of three replicas",
                    rule=copies_count_once,
                )
                expect(
                    tries == seen["tries"] and not sent,
                    f"{what} arrived {when}; self.tries is {tries} and c1 sent {sent or 'nothing'}, expected "
                    f"self.tries to remain {seen['tries']} and nothing to be sent",
                    rule=NO_NEW_ATTEMPT,
                )
        deliver_reply(node, "n2", reply)
        seen = node.observe()
        expect(
            seen["phase"] > reply.phase or node.outcome(operation) == ("ok", None),
            f"a majority (n1 and n2) replied {when}, but c1 did not complete the phase successfully",
            look_at="the conditions under which you ignore a reply",
        )
        expect(
            node.outcome(operation) or seen["tries"] == 1,
            f"c1 started phase 2 with self.tries = {seen['tries']}, expected 1",
            look_at="what you change after on_majority, which has already started the next phase",
            rule=Requirement("each phase starts with self.tries = 1"),
        )


@checks(
    "5.7",
    "duplicate replies count once",
    points=2,
    look_at="whether you count messages or replicas",
)
def copies_count_once(program):
    node = writer_of(program, 5)
    operation = node.invoke("write", None, "value")
    senders = ("n4", "n4", "n4", "n2", "n4", "n2")
    for count, sender in enumerate(senders, 1):
        answer(node, sender)
        expect(
            node.outcome(operation) is None,
            f"c1 ended the write after replies from {', '.join(senders[:count])}, which is no majority of 5 replicas",
        )
    expect(node.timers, "c1 cancelled its timer after replies from only 2 of 5 replicas", rule=KEEPS_TIMER)
    answer(node, "n1")
    expect_result(node, operation, None, "a majority (n4, n2 and n1) replied")


@checks(
    "5.7",
    "replies are ignored after the operation has ended",
    points=1,
    look_at="the value of self.pending after an operation",
)
def replies_after_the_end(program):
    node = writer_of(program)
    node.invoke("write", None, "first")
    answer(node, "n1", "n2")
    sent = len(node.sent)
    answer(node, "n2", "n1", "n3", "n1")
    expect(
        len(node.sent) == sent and not node.timers,
        "after a reply that arrived when the operation had already ended, c1 sent "
        f"{node.sent[sent:] or 'nothing'} and has the timers {list(node.timers)}; expected neither",
    )
    operation = node.invoke("write", None, "second")
    answer(node, "n2", "n3")
    expect(
        node.outcome(operation) == ("ok", None),
        f"the outcome of the next write is {node.outcome(operation)}, expected ('ok', None)",
    )
    with suppress(Unwritten):  # giving up needs exercise 5.8
        node.invoke("write", None, "third")
        let_it_give_up(node)
        answer(node, *signs(3))  # on_majority raises an error if no operation is pending


@checks(
    "5.7",
    "replies to an earlier phase do not count",
    points=2,
    look_at="reply.phase and self.phase",
)
def stale_replies_do_not_count(program):
    node = writer_of(program)
    node.invoke("write", None, "first")
    answer(node, "n1", "n2")
    second = node.invoke("write", None, "second")
    for replica in monitored(lambda: node.outcome(second) is None, ("n3", "n1", "n2")):
        node.deliver(replica, UpdateReply(1))
    expect(
        node.outcome(second) is None,
        "c1 ended the operation of phase 2 on a delayed reply to phase 1",
    )
    expect(node.timers, "delayed replies to phase 1 made c1 cancel its timer in phase 2", rule=KEEPS_TIMER)
    answer(node, "n3")
    expect(
        node.outcome(second) is None,
        "c1 ended phase 2 after a reply from n3 alone; the other replies belonged to phase 1",
    )
    answer(node, "n1")
    expect_result(node, second, None, "n3 and n1 replied in phase 2", rule=majority_ends_the_phase)
    with suppress(Unwritten):  # without exercise 5.8 nobody gives up
        node = writer_of(program)
        node.invoke("write", None, "given up")
        answer(node, "n1")
        let_it_give_up(node)
        operation = node.invoke("write", None, "next")
        answer(node, "n2")
        got = node.outcome(operation)
        expect(
            got is None,
            "n1 replied to a write that timed out, and only n2 replied to the next write; its outcome is "
            f"{got}, expected it to be pending",
            look_at="any count of replies that you keep besides self.replies",
        )
    node = node_harness(program, "TwoPhaseWriter", "c1", peers=signs(3))
    operation = node.invoke("write", None, "value")
    tell(node, n3=OLD, n1=NEW)
    expect(
        "quorum" in node.observe(),
        "n3 and n1 replied to the query of a write, but c1 did not call on_majority",
        rule=CALLS_ON_MAJORITY,
    )
    got = list(node.observe().get("quorum", ()))
    expect(
        got == ["n1", "n3"],
        f"n3 and n1 replied to a query; on_majority saw replies from {got or 'no replica'}, expected n1 and n3",
        look_at="what self.replies holds when you call on_majority",
        rule=STORES_REPLIES,
    )
    tell(node, n2=OLD)
    answer(node, "n3")
    got = sorted(dict(node.observe()["replies"]))
    expect(
        got == ["n3"] and node.outcome(operation) is None,
        f"all replicas replied to the query, and only n3 to the update that followed; self.replies contains "
        f"{got} and the outcome is {node.outcome(operation)}, expected only n3 and a pending operation",
        rule=None if "n2" in got or node.outcome(operation) else STORES_REPLIES,
    )
    expect(node.timers, "c1 started its second phase, but has no timer set", rule=KEEPS_TIMER)
    answer(node, "n1")
    got = node.outcome(operation)
    expect(
        got == ("ok", None),
        f"n3 and n1 replied in both phases; the outcome is {got}, expected ('ok', None)",
        rule=majority_ends_the_phase,
    )
    model_based_test(program, Writes)


def let_it_give_up(node):
    """All tries of one phase go by without an answer."""
    for _ in range(TRIES_MAX):
        if node.timers:
            node.fire()


def retransmission_rule(node, request, sent):
    """The rule that the last timeout broke, if it should have retransmitted `request` and sent `sent` instead."""
    if _has_ended(node):
        return ATTEMPTS
    return SAME_REQUEST if any(message != request for _, message in sent) else retransmits


def _has_ended(node):
    """Whether the last handler ended an operation."""
    return any(effect[0] in ("ok", "fail", "info") for effect in node.effects)


def _sends(sent):
    """A list of (recipient, message), in words."""
    messages = " and ".join(sorted({str(message) for _, message in sent}))
    return f"{messages} to {sorted(to for to, _ in sent)}" if sent else "nothing"


def _timeout(node):
    """Fire the retry timer. Return what the client sent, and what it did, in words."""
    before = len(node.sent)
    with SETS_TIMER:
        node.fire()
    sent = node.sent[before:]
    return sent, f"{'ended the operation and ' if _has_ended(node) else ''}sent {_sends(sent)}"


def expect_retransmission(node, request, silent, turn):
    """Timeout number `turn` of a phase sends `request` once to each replica in `silent`."""
    sent, did = _timeout(node)
    expect(
        sorted(sent, key=lambda pair: pair[0]) == [(replica, request) for replica in sorted(silent)],
        f"after timeout {turn} of phase {request.phase}, c1 {did}; expected {request} to {sorted(silent)}",
        rule=retransmission_rule(node, request, sent),
    )


@checks(
    "5.8",
    "replies to different attempts count together",
    points=1,
    look_at="whether a timeout changes self.replies or self.phase",
)
def later_tries_count(program):
    node = writer_of(program)
    operation = node.invoke("write", None, "value")
    answer(node, "n1")
    node.fire()
    expect(
        node.outcome(operation) in (None, ("ok", None)),
        f"c1 ended the operation after 1 of {TRIES_MAX} attempts",
        rule=ATTEMPTS,
    )
    node.deliver("n3", UpdateReply(1))
    expect_result(node, operation, None, "n1 replied to the first attempt and n3 to the second, which makes a majority")
    expect(
        not node.timers,
        f"the operation has ended, but c1 still has the timers {list(node.timers)}",
        rule=SETS_TIMER,
    )


@checks(
    "5.8",
    "a timeout retransmits to exactly the replicas that have not replied",
    points=2,
    look_at="how you choose the recipients",
)
def retransmits(program):
    node = writer_of(program)
    node.invoke("write", None, "value")
    first = node.sent_to("n1", Update)
    answer(node, "n2")
    for turn in range(1, TRIES_MAX):
        sent, did = _timeout(node)
        expect(
            sorted(sent, key=str) == [("n1", first), ("n3", first)],
            f"only n2 has replied; after timeout {turn} (TRIES_MAX is {TRIES_MAX}), c1 {did}; expected {first} to "
            "n1 and n3",
            rule=retransmission_rule(node, first, sent),
        )
        waits = [most_us / 1000 for _, most_us in node.timers.values()]
        expect(
            waits == [RETRY_MS],
            f"c1 retransmitted, and its timers are set to {waits} ms; expected one timer of {RETRY_MS} ms",
            rule=SETS_TIMER,
        )
    node = writer_of(program, 5)
    node.invoke("write", None, "value")
    before = len(node.sent)
    node.fire()
    asked_again = sorted(to for to, _ in node.sent[before:])
    expect(
        asked_again == [*signs(5)],
        f"none of five replicas has replied; after a timeout, c1 retransmitted to {asked_again}, expected "
        "all five",
    )
    node = node_harness(program, "TwoPhaseWriter", "c1", peers=signs(10))
    node.invoke("write", None, "value")
    for kind in (Query, Update):
        request, silent = node.sent_to("n1", kind), set(signs(10))
        reply = QueryReply(request.phase, *OLD) if kind is Query else UpdateReply(request.phase)
        for turn, replica in enumerate(("n10", "n3", "n7", "n2"), 1):
            node.deliver(replica, reply)
            silent.remove(replica)
            expect_retransmission(node, request, silent, turn)
        for replica in ("n1", "n4"):
            node.deliver(replica, reply)


@checks(
    "5.8",
    "without a majority, the outcome is unknown",
    points=2,
    look_at="the choice between complete, fail and give_up",
)
def silence_is_unknown(program):
    for answering in ((), ("n2",)):
        node = writer_of(program)
        operation = node.invoke("write", None, "value")
        answer(node, *answering)
        for turn in range(1, TRIES_MAX + 1):
            expect(
                node.outcome(operation) is None,
                f"c1 gave up after {turn - 1} of {TRIES_MAX} attempts",
                rule=ATTEMPTS,
            )
            _timeout(node)
        ended = node.outcome(operation)
        expect(
            ended is not None,
            f"after {TRIES_MAX} attempts without a majority, c1 has not given up",
            rule=ATTEMPTS,
        )
        expect(
            ended[0] == "info",
            f"c1 reported that the write {'failed' if ended[0] == 'fail' else 'succeeded'}, expected an "
            "unknown outcome: one replica may have the value, and a later read may or may not return it",
        )
        asked_n1 = len(node.all_sent_to("n1", Update))
        expect(
            asked_n1 == TRIES_MAX,
            f"c1 sent the update to the silent n1 {asked_n1} times, expected {TRIES_MAX}",
            rule=STOPS if asked_n1 > TRIES_MAX else retransmits,
        )
        expect(not node.timers, "c1 gave up and left its timer running", rule=STOPS)
    for f in ("read", "write"):
        node = client_of(program)
        operation = node.invoke(f, None, "value" if f == "write" else None)
        let_it_give_up(node)
        got = node.outcome(operation)
        expect(
            got == ("info", None),
            f"no replica replied to the query of a {f}; its outcome is {got or 'pending'}, expected "
            "('info', None), which means unknown",
            rule=None if got else ATTEMPTS,
        )
    node = node_harness(program, "TwoPhaseWriter", "c1", peers=signs(3))
    for f in ("read", "write"):
        operation = node.invoke(f, None, "value" if f == "write" else None)
        node.fire()
        tell(node, n1=OLD, n2=NEW)
        request = node.sent_to("n1", Update)
        for turn in range(1, TRIES_MAX):
            expect_retransmission(node, request, signs(3), turn)
        node.fire()
        got = node.outcome(operation)
        expect(
            got == ("info", None),
            f"no replica replied to the second phase of a {f} in {TRIES_MAX} attempts; its outcome is "
            f"{got or 'pending'}, expected ('info', None), which means unknown",
            rule=None if got else ATTEMPTS,
        )


@checks("5.8", "after giving up, the client can run its next operation", points=1)
def goes_on_after_giving_up(program):
    node = writer_of(program)
    node.invoke("write", None, "first")
    answer(node, "n1")
    let_it_give_up(node)
    expect(
        node.attributes()["pending"] is None,
        f"after {TRIES_MAX} timeouts, self.pending is still set, so late replies could still complete the write",
        rule=NOTHING_PENDING,
    )
    for replica in ("n1", "n2", "n3"):
        node.deliver(replica, UpdateReply(1))  # the answers arrive in the end
    second = node.invoke("write", None, "second")
    node.deliver("n1", UpdateReply(1))
    answer(node, "n2")
    expect(
        node.outcome(second) is None,
        "c1 completed its second write with one reply to it and one delayed reply to the first write",
    )
    node.fire()
    answer(node, "n3")
    expect(
        node.outcome(second) == ("ok", None),
        f"c1 gave up on one write; the outcome of the next is {node.outcome(second)}, expected ('ok', None)",
    )
    model_based_test(program, Tries)


# -- 5.9 Reading ---------------------------------------------------------------------------------


def client_of(program, count=3, id="c1"):
    return node_harness(program, "RegisterClient", id, peers=signs(count))


def tell(node, **found):
    """Replicas answer the client's query: ``tell(node, n1=((2, "c1"), "value"))``."""
    for replica, (tag, value) in found.items():
        node.deliver(replica, QueryReply(node.sent_to(replica, Query).phase, tag, value))


OLD, NEW = ((2, "c9"), "old"), ((3, "c2"), "new")


def disagreeing_replies(size):
    """Lists of `size` replies that mix a newest write with one older write, in every arrival order.

    The older write shares the newest one's tag number, writer or value, or is the initial value.
    """
    number = 0
    for is_newest in product((True, False), repeat=size):
        if any(is_newest) and not all(is_newest):
            for behind, writer, value in ((0, "c10", "a"), (0, "c2", "b"), (1, "c9", "b"), (None, "", None)):
                number += 2
                older = (NO_TAG if behind is None else (number - behind, writer)), value
                yield [((number, "c9"), "a") if flag else older for flag in is_newest]


class RegisterCalls(Shared):
    """Reads and writes in two phases, beside those of another client."""

    role = "RegisterClient"

    def __init__(self, program):
        super().__init__(program)
        self.on_majority = set()  # the tags that the client knows a majority to have

    def _enough(self, sent, newest):
        asked, is_read, got = self.requests[-1], self.operation.f == "read", self.node.outcome(self.operation)
        if isinstance(asked, Query) and len(set(self.told.values())) == 1:
            self.on_majority.add(newest[0])
        if isinstance(asked, Update):
            self.on_majority.add(asked.tag)
            self._expect_end(("ok", asked.value if is_read else None))
        elif is_read and got and newest[0] in self.on_majority:
            self._expect_end(("ok", newest[1]))  # there is nothing to write back
        else:
            self._expect_end(None, read_waits_for_the_write_back if is_read else write_ends)
            if is_read:
                self._expect_write_back(sent, newest)
            else:
                self._expect_tag(sent, newest)

    def _expect_write_back(self, sent, newest):
        got = {to: (message.tag, message.value) for to, message in sent if isinstance(message, Update)}
        expect_equal(
            got,
            dict.fromkeys(signs(3), newest),
            f"{self._said()}; c1's write-backs, by replica, are wrong",
            rule=read_writes_back,
        )
        self._ask()


class RegisterReads(RegisterCalls):
    """The same without writes of its own."""

    calls = ("read",)


@checks("5.9", "a read chooses the newest value by its tag", points=2)
def read_goes_by_tags(program):
    for answers in (
        {"n1": ((2, "c2"), "zzz"), "n2": ((10, "c1"), "aaa"), "n3": ((2, "c2"), "zzz")},
        {"n1": ((4, "c1"), "by c1"), "n2": ((4, "c2"), "by c2"), "n3": ((4, "c1"), "by c1")},
        {"n5": NEW, "n4": ((3, "c1"), "x"), "n1": (NO_TAG, None)},
        {"n1": ((4, "c10"), "by c10"), "n2": ((4, "c9"), "by c9"), "n3": OLD},  # ids are strings
        *with_the_newest_anywhere(4),
    ):
        node = client_of(program, 2 * len(answers) - 1)
        operation = node.invoke("read")
        tell(node, **answers)
        steps_to_choice = len(trial().taken)
        chosen = [message.value for _, message in node.sent if isinstance(message, Update)]
        answer_all(node, operation)
        _, newest = max(answers.values())
        if any(value != newest and node.outcome(operation) == ("ok", value) for value in chosen):
            trial().end_steps_at(steps_to_choice)  # the read returned the wrong value that it wrote back
        expect_newest(node, operation, answers, "")


@checks(
    "5.9",
    "a read returns the common value when all replies agree, even None",
    points=1,
    look_at="the case in which all replies have the same tag",
)
def read_of_nothing(program):
    for found, wanted in (((NO_TAG, None), None), (NEW, "new"), (((4, "c2"), ""), "")):
        node = client_of(program)
        operation = node.invoke("read")
        tell(node, n2=found, n3=found)
        answer_all(node, operation)
        got = node.outcome(operation)
        expect(
            got == ("ok", wanted),
            f"all replies were {found}; the outcome of the read is {got}, expected ('ok', {wanted!r})",
            look_at="the empty string, which is a valid value" if wanted == "" else "",
        )


@checks(
    "5.9",
    "a read writes back the newest value with its original tag",
    points=2,
    look_at="the tag and the value that you pass to self.update",
)
def read_writes_back(program):
    for answers in ({"n1": OLD, "n2": NEW}, {"n3": NEW, "n1": OLD}, {"n1": (OLD[0], NEW[1]), "n2": NEW}):
        node, read = client_of(program), " and ".join(map(str, answers.values()))
        operation = node.invoke("read")
        before = len(node.sent)
        tell(node, **answers)
        sent = [(to, message) for to, message in node.sent[before:] if isinstance(message, Update)]
        expect(
            sent,
            f"c1 received {read} and wrote nothing back; the outcome of the read is "
            f"{node.outcome(operation) or 'pending'}",
            look_at="the conditions under which you call self.update",
            rule=read_waits_for_the_write_back if node.outcome(operation) else STARTS_UPDATE,
        )
        wrong = next((m for _, m in sent if (m.tag, m.value) != NEW), None)
        expect(wrong is None, f"c1 received {read} and sent {wrong}, expected a write-back of {NEW}")
        silent = sorted({"n1", "n2", "n3"} - {to for to, _ in sent})
        expect(
            not silent,
            f"c1 did not write {NEW} back to {', '.join(silent)}",
            look_at="self.update, which starts the write-back phase",
            rule=Requirement("a write-back goes to every replica"),
        )
    for count in (3, 5):
        node = client_of(program, count)
        for replies in disagreeing_replies(majority(count)):
            if (NO_TAG, None) in replies:  # impossible after an earlier write-back
                node = client_of(program, count)
            operation = node.invoke("read")
            before = len(node.sent)
            tell(node, **dict(zip(signs(count), replies, strict=False)))
            got = {(m.tag, m.value) for _, m in node.sent[before:] if isinstance(m, Update)}
            expect(
                got == {max(replies)},
                f"{len(replies)} of {count} replicas replied {replies}; c1 wrote back {got or 'nothing'}, "
                f"expected {max(replies)}",
                look_at=""
                if got
                else "the condition under which you skip the write-back, and the whole tag of every reply",
                rule=read_waits_for_the_write_back if node.outcome(operation) and not got else None,
            )
            answer(node, *signs(majority(count)))
    node = client_of(program)
    with suppress(Unwritten):  # without exercise 5.10 nothing is written
        node.invoke("write", None, "mine")
        tell(node, n1=((40, "c2"), "x"), n2=OLD)
        confirmed = node.sent_to("n1", Update).tag
        answer(node, "n1", "n2")
        number = node.observe()["number"]
        node.invoke("read")
        tell(node, n2=OLD, n3=NEW)
        got = node.observe()["number"]
        expect(
            got >= number,
            f"c1 wrote with tag {confirmed} and later read {NEW}; self.number dropped from {number} to "
            f"{got}, so its next write could reuse a tag",
            look_at="where read_newest assigns self.number",
            rule=Requirement("a read never lowers self.number"),
        )


@checks(
    "5.9",
    "a read returns only after a majority has its value",
    points=3,
    look_at="when you complete the read",
)
def read_waits_for_the_write_back(program):
    node = client_of(program)
    operation = node.invoke("read")
    tell(node, n1=OLD, n2=NEW)
    expect(
        node.outcome(operation) is None,
        "c1 immediately returned a value that n1 does not have; a later read from n1 and n3 could return "
        "the old value",
    )
    answer(node, "n2")
    expect(
        node.outcome(operation) is None,
        "c1 completed the read after only n2 had acknowledged the write-back",
    )
    answer(node, "n3")
    expect_result(node, operation, "new", "n2 and n3 acknowledged the write-back", rule=majority_ends_the_phase)
    far = client_of(program, 5)
    operation = far.invoke("read")
    tell(far, n1=NEW, n2=NEW, n3=OLD)
    expect(
        far.outcome(operation) is None,
        "c1 immediately returned a value that only two of five replicas are known to have; a later read "
        "from the other three could miss it",
    )
    own = (9, "c1"), "given up"
    for _ in range(2):  # the first of these reads is given up
        operation = node.invoke("read")
        tell(node, n1=NEW, n2=own)
        expect(
            node.outcome(operation) is None,
            f"c1 found its own unfinished write {own} on n2 alone, and returned it without a write-back",
        )
        let_it_give_up(node)
        expect(
            node.outcome(operation) == ("info", None),
            f"no replica acknowledged the write-back; the outcome of the read is {node.outcome(operation)}, "
            "expected ('info', None), which means unknown",
            rule=silence_is_unknown,
        )
    for count in (2, 4, 6, 7):
        node, quorum = client_of(program, count), signs(majority(count))
        operation = node.invoke("read")
        tell(node, **dict.fromkeys(quorum, NEW) | {quorum[count % 4 // 2]: OLD})
        expect(
            node.outcome(operation) is None,
            f"only {len(quorum) - 1} of {count} replicas are known to have {NEW}; the read ended as "
            f"{node.outcome(operation)}, expected a write-back first",
        )
    with suppress(Unwritten):  # a write needs exercise 5.10
        node = client_of(program)
        node.invoke("write", None, "mine")
        update = written(node, n1=OLD, n2=NEW)
        let_it_give_up(node)
        operation = node.invoke("read")
        tell(node, n1=(update.tag, update.value), n2=NEW)
        expect(
            node.outcome(operation) is None,
            f"c1's last write timed out, and its next read found that write on n1 alone; the read ended as "
            f"{node.outcome(operation)}, expected a write-back first",
        )
    model_based_test(program, RegisterReads)


@STARTS_UPDATE
def answer_all(node, operation):
    """All replicas answer the update, if the client waits: a read of equal replies need not."""
    if node.outcome(operation) is None:
        answer(node, *node.system[1:])


# -- 5.10 Writing --------------------------------------------------------------------------------


def written(node, **found):
    """The update that the client sends when replicas tell it this; sending none fails."""
    before = len(node.sent)
    tell(node, **found)
    updates = [message for _, message in node.sent[before:] if isinstance(message, Update)]
    expect(
        updates,
        f"{node.id} received {list(found.values())} from a majority, but sent no update",
        rule=SENDS_VALUE,
    )
    return updates[-1]


@checks(
    "5.10",
    "the number in a write's tag exceeds every number that its query returned",
    points=2,
    look_at="how you compute the number from self.replies",
)
def write_outbids(program):
    for answers in (
        {"n1": OLD, "n2": NEW},
        {"n2": ((41, "c2"), "x"), "n3": OLD},
        {"n1": (NO_TAG, None), "n3": (NO_TAG, None)},
        {"n1": ((5_000, "c2"), "x"), "n2": OLD},
    ):
        node = client_of(program, id="c5")
        node.invoke("write", None, "mine")
        update, highest = written(node, **answers), max(tag for tag, _ in answers.values())
        expect(
            update.tag[0] > highest[0],
            f"c5 received the tags {[tag for tag, _ in answers.values()]} and chose {update.tag}; expected "
            f"a number above {highest[0]}, or replicas may ignore the write",
        )
        expect(
            update.value == "mine",
            f"c5 was asked to write 'mine' and sent {update}",
            look_at="the value that you pass to self.update",
            rule=SENDS_VALUE,
        )
    let_it_give_up(node)
    node.invoke("write", None, "")
    update = written(node, n1=OLD, n2=((7_000, "c2"), "x"))
    expect(
        update.value == "",
        f"c5 was asked to write the empty string and sent {update}",
        look_at="the empty string, which is a valid value",
        rule=SENDS_VALUE,
    )
    expect(
        update.tag[0] > 7_000,
        f"for its second write, c5 received the tag (7000, 'c2') and chose {update.tag}; expected a number above 7000",
    )
    node = client_of(program, 7)
    for answers in with_the_newest_anywhere(4):
        operation = node.invoke("write", None, "mine")
        tag, tags = written(node, **answers).tag, [tag for tag, _ in answers.values()]
        expect(
            tag[0] > max(tags)[0],
            f"c1 received the tags {tags} and chose {tag}; expected a number above {max(tags)[0]}",
        )
        answer_all(node, operation)


@checks("5.10", "a tag contains the id of its writer", points=2, look_at="the second element of the tag")
def writers_differ(program):
    tags = {}
    for id in ("c1", "c2", "c11"):
        node = client_of(program, id=id)
        node.invoke("write", None, f"by {id}")
        tags[id] = written(node, n1=OLD, n2=(NEW[0], f"by {id}")).tag  # c2 has written the same text
        expect(
            tags[id][1] == id,
            f"{id} chose the tag {tags[id]}, expected its own id as the second element",
        )
    expect(
        len(set(tags.values())) == 3,
        f"three writers received the same tags and chose {tags}, expected three different tags",
    )


@checks(
    "5.10",
    "a write completes when a majority has acknowledged it",
    points=1,
    look_at="what write_newer calls besides self.update",
)
def write_ends(program):
    node = client_of(program)
    operation = node.invoke("write", None, "mine")
    written(node, n1=OLD, n2=NEW)
    expect(node.outcome(operation) is None, "c1 completed the write before any replica had the value")
    answer(node, "n3")
    expect(node.outcome(operation) is None, "c1 completed the write after only n3 had acknowledged it")
    answer(node, "n1")
    expect(
        node.outcome(operation) == ("ok", None),
        f"n3 and n1 acknowledged the write; its outcome is {node.outcome(operation)}, expected ('ok', None)",
    )


@checks(
    "5.10",
    "the tag of a write that timed out is never reused",
    points=2,
    look_at="what you remember between writes, for example in self.number",
)
def unfinished_tags_are_not_reused(program):
    node, used = client_of(program), {}
    for turn in range(1, 11):  # a number drawn by chance would have to rise ten times running
        value = f"value {turn}"
        operation = node.invoke("write", None, value)
        newest = (3, "c2" if turn % 2 else "c1"), "new"  # c1's own, from long ago
        tag = written(node, n2=OLD, n3=newest).tag
        expect(
            tag not in used,
            f"c1's write of {used.get(tag)!r} with tag {tag} timed out, so a replica may have it; now c1 "
            f"uses the same tag for {value!r}",
        )
        used[tag] = value
        let_it_give_up(node)
        expect(
            node.outcome(operation) == ("info", None),
            f"no replica acknowledged the write; its outcome is {node.outcome(operation)}, expected "
            "('info', None), which means unknown",
            rule=silence_is_unknown,
        )
        node.invoke("read")  # which finds nothing of that write
        tell(node, n2=OLD, n3=NEW)
        let_it_give_up(node)
    tags = list(used)
    expect(
        tags == sorted(tags),
        f"c1's successive writes used the tags {tags}, expected them to increase",
        rule=NUMBERS_RISE,
    )
    node = client_of(program)
    node.invoke("write", None, "first")
    first = written(node, n1=((40, "c2"), "only on n1"), n2=OLD).tag
    let_it_give_up(node)
    node.invoke("write", None, "second")
    second = written(node, n2=OLD, n3=NEW).tag
    expect(
        second[0] > first[0],
        f"c1's write with tag {first} timed out, and its next query found only {OLD[0]} and {NEW[0]}; it "
        f"chose {second}, expected a number above {first[0]}",
        rule=NUMBERS_RISE,
    )
    model_based_test(program, RegisterCalls)
    repeated_writes(client_of(program))


# -- Part A: the atomic register -----------------------------------------------------------------


def board(replicas, *turns):
    """A register on `replicas` nodes, and a client for each text: "wr" writes and then reads."""
    work = {f"c{number}": _calls(number, text) for number, text in enumerate(turns, 1)}
    return System.of(replicas, "Replica", client="RegisterClient", workload=work)


def _calls(client, turns):
    return [
        ("write", None, f"c{client}.{n}") if turn == "w" else ("read",)
        for n, turn in enumerate(turns, 1)
    ]


def tags_name_values(event):
    """Facts from messages: a tag that was sent stands for one value for ever."""
    if event.kind == "send" and isinstance(event.data, Update | QueryReply):
        yield ("value for the tag", *event.data.tag), event.data.value


tags_name_values.kinds = ("send",)


def is_atomic(run):
    """The judge: does each operation seem to happen at one moment while it was open?"""
    failed = next((op for op in run.history if op.outcome == "fail"), None)
    if failed:
        return Violation(
            "an operation without a majority has an unknown outcome",
            f"{failed}, but a replica may have its value",
        )
    return linearizable(Register(), "the register is atomic")(run)


@checks(
    "5.A",
    "the register is atomic under random message orders and duplicates",
    points=3,
    source=f"{ABD}; linearizability: Herlihy & Wing 1990",
    not_shown="liveness: that any operation completes",
    invariants=ATOMIC,
)
def atomic_in_any_order(program):
    for model in (Tries, RegisterCalls):
        model_based_test(program, model, nodes=20, longest=60)
    any_order = Walk(steps_max=100, duplicates=True)
    walks(
        program,
        board(3, "wr", "rw", "ww"),
        count=60,
        limits=any_order,
        derive=[tags_name_values],
        judge=is_atomic,
    )
    overtaken = Walk(steps_max=120, timers=6, demotions=10)
    walks(
        program,
        board(3, "ww", "rrr", "rrr"),
        count=80,
        limits=overtaken,
        derive=[tags_name_values],
        judge=is_atomic,
    )


@checks("5.A", "the register is atomic under crashes at any point", points=2, invariants=ATOMIC)
def atomic_over_crashes(program):
    for system, count in ((board(1, "ww", "rrr"), 80), (board(3, "wr", "rw", "wr"), 150)):
        limits = Walk(steps_max=90, restarts=3, cuts=3)
        walks(
            program, system, count=count, limits=limits, derive=[tags_name_values], judge=is_atomic
        )


@checks(
    "5.A",
    "readers that use different quorums see no new-old inversion",
    points=3,
    source=f"{ABD}: the reader's second phase",
    invariants=ATOMIC,
)
def atomic_near_and_far(program):
    for system, writers in (
        (board(3, "wwww", *["r" * 20] * 3), 1),
        (board(5, "wwrw", "rwww", *["r" * 15] * 2), 2),
    ):

        def play(run, system=system, writers=writers):
            chance = Stream(run.seed, "near and far")
            for writer in system.client_ids[:writers]:
                near(run, chance, writer, 1, (150, PATIENCE_MS))
            for at_ms in range(0, 1_500, 25):
                for reader in system.client_ids[writers:]:
                    run.at(at_ms, near, run, chance, reader, majority(len(system.nodes)), (60, 120))
            run.run(6_000)

        scenarios(program, system, play, runs=10, derive=[tags_name_values], judge=is_atomic)


def near(run, chance, client, count, far_ms):
    """From now on, requests of `client` reach `count` random replicas much sooner than others."""
    ids = run.system.node_ids
    rest, chosen = list(ids), []
    while len(chosen) < count:
        chosen.append(rest.pop(chance.below(len(rest))))
    for replica in ids:
        run.network.set_link(client, replica, delay_ms=(1, 4) if replica in chosen else far_ms)


@checks(
    "5.A",
    "the register is atomic under crashes, partitions and message loss",
    points=3,
    not_shown="reconfiguration: the set of replicas is fixed",
    invariants=ATOMIC,
)
def atomic_through_faults(program):
    system = board(5, "wrwrw", "rwrwr", "wrrwr")

    def play(run):
        chance = Stream(run.seed, "faults")
        for at_ms in range(100, 1_500, 200):
            run.at(at_ms, harm, run, chance).at(at_ms + 150, mend, run)
        run.run(12_000)
        expect(
            any(op.outcome == "ok" for op in run.history),
            "no operation completed within 12 s",
            rule=Requirement("some operations complete despite temporary faults"),
        )

    needs = ("loss", "duplication", "late", "crash", "restart", "partition", "cut link", "cut")
    scenarios(
        program,
        system,
        play,
        runs=40,
        link=HOSTILE,
        derive=[tags_name_values],
        judge=is_atomic,
        needs=needs,
    )


def harm(run, chance):
    """Hurt one or two of five replicas, cut the system in two, or cut one link in one direction."""
    some = chance.some(run.system.node_ids)[:2]
    match chance.below(4):
        case 0:
            for replica in some:
                run.crash(replica)
        case 1:
            run.crash_within(some[0], chance.below(3))
        case 2:
            run.partition(some, [id for id, _ in run.system.members if id not in some])
        case 3:
            client = chance.choice(run.system.client_ids)
            run.cut(*((client, some[0]) if chance.chance(0.5) else (some[0], client)))


def mend(run):
    """End what ``harm`` did."""
    run.heal()
    for replica in run.system.node_ids:
        run.restart(replica)


@checks("5.A", "every operation completes while a majority is reachable", points=3, invariants=ATOMIC)
def majority_is_enough(program):
    system = board(5, "wrwrwr", "rwrwrw", "wrrwwr")
    calls = sum(len(calls) for _, calls in system.workload)

    def play(run):
        run.is_directed = True
        chance = Stream(run.seed, "the minority")
        first, second = chance.choice(system.node_ids[:3]), chance.choice(system.node_ids[3:])
        run.at(20, run.crash, first).at(90, run.isolate, second)
        run.run(30 * PATIENCE_MS)
        ok = [op for op in run.history if op.outcome == "ok"]
        expect(
            len(ok) == calls,
            f"{first} crashed and {second} was isolated; the other three replicas were reachable, but "
            f"{calls - len(ok)} of {calls} operations did not complete",
        )

    link = Link(delay_ms=(1, 20), duplication=0.1, tail=0.1, tail_ms=2 * RETRY_MS)
    scenarios(
        program,
        system,
        play,
        runs=30,
        link=link,
        judge=is_atomic,
        needs=("crash", "partition", "late"),
    )


@checks("5.A", "retransmission recovers from lost messages", points=1, invariants=ATOMIC)
def losses_are_repaired(program):
    system = board(3, "wrwrwrwr", "rwrwrwrw")

    def play(run):
        chance = Stream(run.seed, "losses")
        for at_ms in range(5, 900, 4 * RETRY_MS):
            run.at(at_ms, run.isolate, chance.choice(system.client_ids)).at(at_ms + 40, run.heal)
        run.run(20 * PATIENCE_MS)
        open_ones = [op for op in run.history if op.outcome != "ok"]
        expect(
            not open_ones,
            f"clients were isolated for only 40 ms at a time, but {_said(open_ones)} did not complete",
        )

    scenarios(program, system, play, runs=20, judge=is_atomic, needs=("cut",))


@checks(
    "5.A",
    "operations do not complete without a majority, and resume after the partition",
    points=2,
    invariants=ATOMIC,
)
def goes_on_after_a_partition(program):
    apart(
        program,
        board(3, "wwwwwwww", "wwwrwwww", "rrrrrrrr"),
        ("n1", "c1", "c2"),
        ("n2", "n3", "c3"),
        without=("c1", "c2"),
    )
    apart(
        program,
        board(4, "wwwwwwww", "rrrrrrrr"),
        ("n1", "n2", "c1"),
        ("n3", "n4", "c2"),
        without=("c1", "c2"),
    )


def apart(program, system, *sides, without):
    """Cut the system in two for a while; the clients `without` reach no majority then."""

    def play(run):
        run.is_directed = True
        begin_ms = Stream(run.seed, "when").between(10, 60)
        end_ms = begin_ms + 3 * PATIENCE_MS
        run.at(begin_ms, run.partition, *sides).at(end_ms, run.heal).run(end_ms)
        answered = [
            op
            for op in run.history
            if op.client in without and op.outcome == "ok" and op.invoked_us > begin_ms * 1000
        ]
        expect(
            not answered,
            f"an operation completed although its client could not reach a majority: {_said(answered)}",
            rule=Requirement("an operation does not complete without a majority"),
        )
        run.run(end_ms + 20 * PATIENCE_MS)
        last = {op.client: op for op in run.history}
        stuck = [op for op in last.values() if op.outcome != "ok"]
        expect(
            not stuck,
            f"an operation did not complete long after the partition had healed: {_said(stuck)}",
            rule=Requirement("operations complete again after the partition heals"),
        )

    link, needs = Link(delay_ms=(1, 9)), ("partition", "cut")
    scenarios(
        program,
        system,
        play,
        runs=25,
        link=link,
        derive=[tags_name_values],
        judge=is_atomic,
        needs=needs,
    )


def _said(operations):
    """The first of them, in words."""
    return str(operations[0]) if operations else "nothing"


ON_REAL_PROCESSES = ClusterTest(
    "5.A",
    lambda: replace(board(3, "wr" * 150, "rrw" * 100), gap_ms=60),
    is_atomic,
    derive=[tags_name_values],
    faults=("crash", "crash within", "churn", "pause", "isolate"),  # replicas do not talk to each other
    invariants=ATOMIC,
)
