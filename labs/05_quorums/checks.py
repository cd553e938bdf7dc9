"""Public checks for lab 05a. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

import random
from contextlib import suppress
from itertools import combinations, permutations

from given import NO_TAG, REPAIR, TRIES_MAX, Query, QueryReply, Update, UpdateReply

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
from labkit.testing import Stream, Unwritten, monitored

LAMPORT = "Lamport 1986: regular registers; Shao et al. 2011 for multiple writers"
DYNAMO = "DeCandia et al. 2007"

ENDS_AT_QUORUM = Requirement(
    "an operation completes as soon as its last phase has a quorum of replies, and not before",
)
RESULT = Requirement("a read returns the newest value among its replies, and a write returns None")
TIMES_OUT = Requirement("an operation's outcome is unknown if its last attempt times out, and only then")
STAYS_SILENT = Requirement("a reply that does not complete a quorum causes no messages")
STORES_REPLIES = Requirement(
    "self.replies maps each replica that has replied in the current phase to its reply",
    look_at="every line that changes self.replies",
)
NEW_TAG = Requirement("every write gets a new tag, with the client's id and a number above every known number")
SENDS_VALUE = Requirement("after its query, a write sends its value in an update")
REPAIRS_ALL = Requirement("every replica that replied with an outdated tag is sent the newest write")
REPAIRS_ONLY_STALE = Requirement(
    "replicas that are up to date, or have not replied, are sent nothing",
    look_at="how you choose the replicas to repair",
)
REPAIRS_UNCHANGED = Requirement(
    "a repair carries the newest tag and value among the replies, unchanged",
    look_at="the tag and the value in your Update",
)
REGULAR = {"the register is regular": Requirement("with R + W > N, the register is regular", source=LAMPORT)}


SIZES = (
    (3, 1, 1), (3, 1, 2), (3, 1, 3), (3, 3, 1), (5, 1, 2), (5, 4, 2), (5, 2, 3), (5, 1, 4), (5, 3, 5),
    (1, 1, 1), (2, 2, 1), (4, 3, 2), (7, 5, 3),
)  # fmt: skip
"""N and two quorum sizes, which differ from each other, from a majority and from N in every direction."""


def shelves(count):
    return tuple(f"n{number}" for number in range(1, count + 1))


def store_of(program, role, count=3, id="c1"):
    return node_harness(program, role, id, peers=shelves(count))


def outcome_rule(got, wanted):
    """The rule that an operation breaks if its outcome is `got` and not `wanted`. None means pending."""
    if any(outcome and outcome[0] != "ok" for outcome in (got, wanted)):
        return TIMES_OUT
    return RESULT if got and wanted else ENDS_AT_QUORUM


def expect_result(node, operation, result, situation, look_at="", rule=None):
    """The operation has completed with `result`. The advice and the rule apply if it is still pending."""
    got, wanted = node.outcome(operation), ("ok", result)
    what = f"{situation}; the outcome of the {operation.f} is {got or 'pending'}, expected {wanted}"
    expect(got is not None, what, look_at=look_at, rule=rule)
    expect_equal(got, wanted, f"{situation}; the outcome of the {operation.f} is wrong", rule=outcome_rule(got, wanted))


def choice_advice(pairs, value):
    """Where to look if `value` was chosen from these (tag, value) pairs, in place of the newest value."""
    (number, _), newest = max(pairs, key=lambda pair: pair[0])
    if newest == "":
        return "the empty string, which is a valid value"
    if any(tag[0] == number and other == value for tag, other in pairs):
        return "tags with equal numbers: the writer id is part of the tag, and compares as a string"
    if any(other == value for _, other in pairs):
        return "what you compare to find the newest value, and whether you consider every candidate"
    return ""


def expect_newest(node, operation, replies, situation):
    """The read has returned the newest value in `replies`, which maps replicas to (tag, value)."""
    got, pairs = node.outcome(operation), list(replies.values())
    wanted = "ok", max(pairs, key=lambda pair: pair[0])[1]
    what = f"{situation}the replies were {pairs}; the outcome of the read is {'wrong' if got else 'pending'}"
    if got not in [("ok", value) for _, value in pairs]:
        expect_equal(got, wanted, what, rule=outcome_rule(got, wanted))
    expect_equal(got, wanted, what, look_at=choice_advice(pairs, got[1]))


class Calls:
    """One call after the other, some of them given up, on three replicas that answer what they hold."""

    role, calls = "OneR2W2", ("write",)

    def __init__(self, program):
        self.node, self.held = store_of(program, self.role), dict.fromkeys(shelves(3), (NO_TAG, None))
        self.operation, self.number, self.requests, self.told = None, 0, [], {}

    def go_on(self, draw):
        """The client begins a call, or a replica answers what it was asked last: once more, perhaps."""
        if self.operation is None and (self.number == 0 or draw.random() < 0.8):
            self.number, f = self.number + 1, draw.choice(self.calls)
            self.operation = self.node.invoke(f, None, f"value {self.number}" if f == "write" else None)
            self._ask()
        else:
            replica = draw.choice(shelves(3))
            pair = self.told.setdefault(replica, self.held[replica])  # a second answer is a copy of the first
            sent = self._answer(replica, self.requests[-1], pair)
            self._expect_next(sent)

    go_further = still_go_on = go_on

    def answer_late(self, draw):
        """A replica answers what was asked before."""
        if self.requests[:-1]:
            request = draw.choice(self.requests[-3:-1])
            replica = draw.choice(shelves(3))
            sent = self._answer(replica, request, self.held[replica])
            expect(
                not sent,
                f"after a delayed reply to {request}, c1 sent {sent}, expected nothing",
                rule=STAYS_SILENT,
            )
            self._expect_end(None)

    def give_up(self, _draw):
        """Nobody answers any more."""
        for _ in range(TRIES_MAX):
            if self.node.timers:
                self.node.fire()
        self.operation = None

    def write_elsewhere(self, draw):
        """Another client writes, and some replicas hear of it."""
        number = 1 + max(tag[0] for tag, _ in self.held.values())
        self.held |= dict.fromkeys(draw.sample(shelves(3), draw.randint(1, 2)), ((number, "c2"), f"other {number}"))

    def _ask(self):
        self.requests.append(self.node.sent_to("n1"))
        self.told = {}

    def _answer(self, replica, request, pair):
        """What the client sends after this answer."""
        reply, before = QueryReply(request.phase, *pair), len(self.node.sent)
        if isinstance(request, Update):
            self.held[replica] = max(self.held[replica], (request.tag, request.value), key=lambda pair: pair[0])
            reply = UpdateReply(request.phase)
        self.node.deliver(replica, reply)
        return self.node.sent[before:]

    def _expect_next(self, sent):
        if self.operation is not None and len(self.told) == 2:
            self._enough(sent, max(self.told.values(), key=lambda pair: pair[0]))
        else:
            expect(not sent, f"{self._said()}; c1 sent {sent}, expected nothing", rule=STAYS_SILENT)
            self._expect_end(None)

    def _enough(self, _sent, newest):
        self._expect_end(("ok", newest[1] if isinstance(self.requests[-1], Query) else None))

    def _expect_end(self, wanted, rule=None):
        """The call that is open, if any, ends so now, or not yet."""
        if self.operation is not None:
            got = self.node.outcome(self.operation)
            expect(
                got == wanted,
                f"{self._said()}; the operation is {got or 'pending'}, expected {wanted or 'pending'}",
                rule=rule or outcome_rule(got, wanted),
            )
            self.operation = self.operation if wanted is None else None

    def _said(self):
        told = self.told if isinstance(self.requests[-1], Query) else ", ".join(self.told)
        return f"{self.requests[-1]} has replies from {told or 'no replica'}"


# -- 5.1 A write waits for W ---------------------------------------------------------------------


def confirm(node, *replicas):
    """These replicas answer the last update that the client sent them."""
    for replica in replicas:
        node.deliver(replica, UpdateReply(node.sent_to(replica, Update).phase))


@checks(
    "5.1",
    "a write completes after exactly W acknowledgements",
    points=2,
    look_at="what you count, and when you call self.end()",
)
def write_waits_for_w(program):
    for count, r, w in SIZES:
        node = store_of(program, f"OneR{r}W{w}", count)
        for turn in range(3):
            operation = node.invoke("write", None, f"value {turn}")
            order = [*shelves(count)[turn:], *shelves(count)[:turn]]
            confirm(node, *order[: w - 1])
            expect(
                node.outcome(operation) is None,
                f"N = {count}, R = {r}, W = {w}: the write completed after only {w - 1} of {count} replicas "
                "acknowledged it",
            )
            confirm(node, order[w - 1])
            expect_result(
                node, operation, None, f"N = {count}, R = {r}, W = {w}: {w} of {count} replicas acknowledged the write"
            )
            expect(
                not node.timers,
                "the write has completed, but its timer is still set",
                rule=Requirement("a write completes through self.end(), which cancels its timer"),
            )
            confirm(node, *order[w:])


@checks(
    "5.1",
    "duplicate acknowledgements count once",
    points=1,
    look_at="whether you count messages or replicas",
)
def confirmations_are_replicas(program):
    node = store_of(program, "OneR1W3", 5)
    operation = node.invoke("write", None, "value")
    for sender in monitored(lambda: node.outcome(operation) is None, ("n4", "n4", "n2", "n4", "n2")):
        confirm(node, sender)
    expect(
        node.outcome(operation) is None,
        "W = 3: the write completed before three different replicas had acknowledged it",
    )
    got, wanted = dict(node.observe()["replies"]), dict.fromkeys(("n2", "n4"), UpdateReply(1))
    expect_equal(got, wanted, "n4 and n2 acknowledged the write; self.replies is wrong", rule=STORES_REPLIES)
    confirm(node, "n1")
    expect_result(node, operation, None, "W = 3: n4, n2 and n1 acknowledged the write")
    node.invoke("write", None, "given up")
    confirm(node, "n1", "n2")
    node.fire()
    operation = node.invoke("write", None, "next")
    confirm(node, "n3")
    expect(
        node.outcome(operation) is None,
        "W = 3: n1 and n2 acknowledged a write that timed out; the next write completed with an "
        "acknowledgement from n3 alone",
        look_at="whether your count starts again for each write",
        rule=Requirement("a write counts only its own acknowledgements"),
    )
    model_based_test(program, Calls)


# -- 5.2 A read waits for R ----------------------------------------------------------------------

OLD, NEW, EMPTY = ((2, "c9"), "old"), ((3, "c2"), "new"), ((4, "c2"), "")


def tell(node, **found):
    """Replicas answer the client's query: ``tell(node, n1=((2, "c1"), "value"))``."""
    for replica, (tag, value) in found.items():
        node.deliver(replica, QueryReply(node.sent_to(replica, Query).phase, tag, value))


def with_the_newest_anywhere(count):
    """Yield replies from `count` replicas, with the highest tag in each position. Tags rise each time."""
    for position in range(count):
        number = 100 * (position + 1)
        pairs = [((number - 9 + index % 2, "c9"), f"old {number - 9 + index % 2}") for index in range(count)]
        pairs[position] = (number, "c2"), f"new {number}"
        yield dict(zip(reversed(shelves(count)), pairs, strict=True))


@checks(
    "5.2",
    "a read completes after exactly R replies",
    points=2,
    look_at="what you count, and when you call self.go_on",
)
def read_waits_for_r(program):
    for count, w, r in SIZES:
        node = store_of(program, f"OneR{r}W{w}", count)
        for turn in range(3):
            operation = node.invoke("read")
            order = [*shelves(count)[turn:], *shelves(count)[:turn]]
            tell(node, **dict.fromkeys(order[: r - 1], OLD))
            expect(
                node.outcome(operation) is None,
                f"N = {count}, R = {r}, W = {w}: the read completed after only {r - 1} of {count} replicas replied",
            )
            tell(node, **{order[r - 1]: OLD})
            expect_result(
                node, operation, "old", f"N = {count}, R = {r}, W = {w}: {r} of {count} replicas replied {OLD}"
            )
            tell(node, **dict.fromkeys(order[r:], NEW))
    with suppress(Unwritten):  # a write that queries first needs exercise 5.3
        node = store_of(program, "ManyR2W1")
        operation = node.invoke("write", None, "mine")
        tell(node, n1=OLD, n2=NEW)
        expect(
            node.outcome(operation) is None,
            f"R = 2 replicas replied to the query of a write, which ended as {node.outcome(operation)}; "
            "expected it to continue with its update",
            look_at="self.go_on, which decides what follows a query",
            rule=Requirement("a write continues with its update after its query"),
        )


@checks("5.2", "a read returns the value with the highest tag", points=2)
def read_takes_the_newest(program):
    for answers in (
        {"n1": OLD, "n2": NEW},
        {"n3": NEW, "n1": OLD},
        {"n1": ((2, "c1"), "zzz"), "n2": ((10, "c1"), "aaa")},
        {"n2": ((4, "c2"), "by c2"), "n3": ((4, "c1"), "by c1")},
        {"n2": ((4, "c1"), "tea"), "n3": ((4, "c2"), "cake")},
        {"n2": ((4, "c9"), "by c9"), "n3": ((4, "c10"), "by c10")},  # ids are strings
        {"n1": (NO_TAG, None), "n3": (NO_TAG, None)},
        {"n1": (NO_TAG, None), "n2": OLD},
        {"n1": OLD, "n2": EMPTY},
    ):
        node = store_of(program, "OneR2W1")
        operation = node.invoke("read")
        tell(node, **answers)
        expect_newest(node, operation, answers, "R = 2: ")
    node = store_of(program, "OneR4W1", 5)
    outvoted = dict.fromkeys(shelves(4), ((900, "c1"), "on three")) | {"n3": ((900, "c2"), "on one")}
    for answers in (*with_the_newest_anywhere(4), outvoted):
        operation = node.invoke("read")
        tell(node, **answers)
        expect_newest(node, operation, answers, "R = 4: ")


@checks(
    "5.2",
    "duplicate replies count once",
    points=1,
    look_at="whether you count messages or replicas",
)
def answers_are_replicas(program):
    node = store_of(program, "OneR3W1", 5)
    operation = node.invoke("read")
    tell(node, n4=OLD)
    tell(node, n4=OLD)
    tell(node, n4=OLD, n2=OLD)
    expect(
        node.outcome(operation) is None,
        "R = 3: the read completed after three replies from n4 and one from n2",
    )
    tell(node, n5=NEW)
    expect_result(node, operation, "new", f"R = 3: n4 and n2 replied {OLD}, and n5 replied {NEW}")


@checks(
    "5.2",
    "a read uses only its own replies",
    points=1,
    look_at="self.replies, and any state that you keep from earlier reads",
)
def reads_are_apart(program):
    node = store_of(program, "OneR2W1")
    for told, wanted in (({"n1": NEW, "n2": NEW}, "new"), ({"n3": OLD, "n1": OLD}, "old")):
        operation = node.invoke("read")
        tell(node, **told)
        got, kept = node.outcome(operation), sorted(dict(node.observe()["replies"]))
        expect(
            got == ("ok", wanted),
            f"R = 2: both replies to this read were {told['n1']}; its outcome is {got}, expected ('ok', "
            f"{wanted!r})",
        )
        expect(
            kept == sorted(told),
            f"{', '.join(sorted(told))} replied, but self.replies contains "
            f"{', '.join(kept) or 'no replica'}; a write needs all of these replies to choose its tag",
            rule=STORES_REPLIES,
        )
    node.invoke("read")
    tell(node, n1=NEW)
    node.fire()
    operation = node.invoke("read")
    tell(node, n2=OLD)
    got = node.outcome(operation)
    expect(
        got is None,
        "R = 2: n1 replied to a read that timed out, and only n2 replied to the next read; its outcome is "
        f"{got}, expected it to be pending",
    )
    tell(node, n3=OLD)
    got = node.outcome(operation)
    expect(
        got == ("ok", "old"),
        f"R = 2: n1 replied {NEW} to a read that timed out, and both replies to the next read were {OLD}; its "
        f"outcome is {got}, expected ('ok', 'old')",
    )
    model_based_test(program, Reads)


class Reads(Calls):
    """The same with reads."""

    calls = ("read",)


# -- 5.3 A tag for a write -----------------------------------------------------------------------


def written(node, **found):
    """The update that the client sends when R replicas tell it this."""
    tell(node, **found)
    return node.sent_to("n1", Update)


@checks("5.3", "the new tag's number exceeds every known number", points=2, look_at="how you compute the number")
def tag_outbids(program):
    for answers in (
        {"n1": OLD, "n2": NEW},
        {"n2": NEW, "n3": OLD},
        {"n2": ((9, "c2"), "x"), "n3": ((10, "c1"), "y")},
        {"n2": ((9, "c0"), "x"), "n3": OLD},
        {"n1": (NO_TAG, None), "n3": (NO_TAG, None)},
    ):
        node = store_of(program, "ManyR2W2")
        node.invoke("write", None, "mine")
        tag, highest = written(node, **answers).tag, max(tag for tag, _ in answers.values())
        expect(
            tag[0] > highest[0],
            f"c1 received the tags {[tag for tag, _ in answers.values()]} and chose {tag}; expected a "
            f"number above {highest[0]}",
            look_at="whether you compare numbers as integers: as a string, '10' sorts before '9'"
            if highest[0] == tag[0] == 10
            else "",
        )
    node = store_of(program, "ManyR4W2", 5)
    for answers in with_the_newest_anywhere(4):
        node.invoke("write", None, "mine")
        tag, tags = written(node, **answers).tag, [tag for tag, _ in answers.values()]
        expect(
            tag[0] > max(tags)[0],
            f"c1 received the tags {tags} and chose {tag}; expected a number above {max(tags)[0]}",
        )
        confirm(node, "n1", "n2")


@checks("5.3", "a tag contains the id of its writer", points=2, look_at="the second element of the tag")
def tags_differ_by_writer(program):
    for answers in ({"n1": OLD, "n2": NEW}, {"n1": (NO_TAG, None), "n2": (NO_TAG, None)}):
        for id in ("c1", "c2", "c11"):
            node = store_of(program, "ManyR2W2", id=id)
            node.invoke("write", None, f"by {id}")
            tag = written(node, **answers).tag
            expect(
                tag[1] == id,
                f"{id} chose the tag {tag}, expected its own id in it; otherwise two writers can use the "
                "same tag for different values",
            )


@checks(
    "5.3",
    "the new tag exceeds the client's own earlier tags",
    points=1,
    look_at="whether you use every tag in `known`",
)
def tag_outbids_its_own(program):
    node, used = store_of(program, "ManyR1W3"), []
    for turn in range(4):
        node.invoke("write", None, f"value {turn}")
        used.append(written(node, n3=OLD).tag)
        if used != sorted(set(used)):
            break
        node.fire()  # nobody confirms: unknown, and only some replica may have it
    expect(
        used == sorted(set(used)),
        f"c1's earlier writes timed out, and it chose the tags {used}; expected each tag to be higher than "
        "the previous one",
    )
    node.invoke("write", None, "next")
    tag = written(node, n3=((40, "c2"), "by c2")).tag
    expect(
        tag[0] > 40,
        f"c1 received the tag (40, 'c2') and chose {tag}; expected a number above 40",
        rule=tag_outbids,
    )
    node.fire()
    node.invoke("write", None, "last")
    later = written(node, n2=OLD).tag
    expect(
        later[0] > tag[0],
        f"c1's write with tag {tag} timed out, and its next query found only {OLD[0]}; it chose {later}, "
        f"expected a number above {tag[0]}",
    )
    model_based_test(program, Shared)
    repeated_writes(store_of(program, "ManyR2W2"))


def repeated_writes(node):
    """Run many writes of a few values on three replicas. Some time out, and c2 writes the same values."""
    draw, values = random.Random(5), ("tea", "cake", "")
    held, used, last = dict.fromkeys(shelves(3), (NO_TAG, None)), 0, "c1 has not written yet"
    for _ in range(50):
        if draw.random() < 0.25:
            pair = (max(tag for tag, _ in held.values())[0] + 1, "c2"), draw.choice(values)
            held |= dict.fromkeys(draw.sample(shelves(3), draw.randint(1, 3)), pair)
        value = draw.choice(values)
        replies = {replica: held[replica] for replica in draw.sample(shelves(3), 2)}
        operation = node.invoke("write", None, value)
        before = len(node.sent)
        tell(node, **replies)
        update = next((message for _, message in node.sent[before:] if isinstance(message, Update)), None)
        highest = max(used, *(tag[0] for tag, _ in replies.values()))
        situation = f"{last}; for a write of {value!r}, it received {list(replies.values())} and sent"
        expect(
            update is not None and update.value == value,
            f"{situation} {update or 'no update'}, expected an update with that value",
            rule=SENDS_VALUE,
        )
        expect(
            update.tag[0] > highest and update.tag[1] == "c1",
            f"{situation} {update}, expected its own id and a number above {highest}",
            rule=NEW_TAG,
        )
        for replica in draw.sample(shelves(3), draw.randint(0, 3)):
            held[replica] = max(held[replica], (update.tag, value), key=lambda pair: pair[0])
            confirm(node, replica)
        used, ending = update.tag[0], "completed" if node.outcome(operation) else "timed out"
        last = f"c1's write of {value!r} with tag {update.tag} {ending}"
        for _ in range(TRIES_MAX):
            if node.timers:
                node.fire()


class Shared(Calls):
    """The same with writes that ask first, beside those of another client."""

    role, calls, used = "ManyR2W2", ("write", "write", "read"), 0

    def _enough(self, sent, newest):
        if isinstance(self.requests[-1], Update) or self.operation.f == "read":
            super()._enough(sent, newest)
        else:
            self._expect_end(None)
            self._expect_tag(sent, newest)

    def _expect_tag(self, sent, newest):
        updates = [message for _, message in sent if isinstance(message, Update)]
        expect(updates, f"{self._said()}; c1 sent no update, expected one", rule=SENDS_VALUE)
        tag, highest = updates[0].tag, max(newest[0][0], self.used)
        expect(
            tag[0] > highest and tag[1] == "c1",
            f"{self._said()}, and c1 had already used the number {self.used}; it chose {tag}, expected its "
            f"own id and a number above {highest}",
            rule=NEW_TAG,
        )
        self.used = tag[0]
        self._ask()


# -- 5.4 Read repair -----------------------------------------------------------------------------


def repairs(node, since):
    """Who was sent which update from message number `since` on."""
    return {to: (m.tag, m.value) for to, m in node.sent[since:] if isinstance(m, Update)}


def repair_rule(got, stale, newest):
    """The rule that the repairs in `got` break, or None if they are correct but perhaps incomplete."""
    if not set(got) <= set(stale):
        return REPAIRS_ONLY_STALE
    return REPAIRS_UNCHANGED if any(pair != newest for pair in got.values()) else None


@checks(
    "5.4",
    "stale replicas receive the newest tag and value",
    points=2,
    source=f"{DYNAMO}, section 5",
    look_at="how you find the newest reply and the outdated ones, and whether you repair each of those",
)
def repair_brings_up_to_date(program):
    for answers, lagging in (
        ({"n1": OLD, "n2": NEW, "n3": OLD}, {"n1", "n3"}),
        ({"n1": NEW, "n2": (NO_TAG, None), "n3": NEW}, {"n2"}),
        ({"n3": ((3, "c1"), "x"), "n2": NEW, "n1": NEW}, {"n3"}),
        ({"n1": ((2, "c9"), "new"), "n2": NEW, "n3": NEW}, {"n1"}),  # the same text, written earlier
        ({"n1": OLD, "n2": EMPTY, "n3": EMPTY}, {"n1"}),
        ({"n1": OLD, "n2": ((5, "c1"), "its own"), "n3": OLD}, {"n1", "n3"}),
        ({"n1": ((3, "c1"), "x"), "n2": NEW, "n3": ((3, "c1"), "x")}, {"n1", "n3"}),
        ({"n1": NEW, "n2": NEW, "n3": NEW}, set()),
    ):
        node = store_of(program, "R3W2")
        node.invoke("read")
        before = len(node.sent)
        tell(node, **answers)
        got, newest = repairs(node, before), max(answers.values())
        other = [message for _, message in node.sent[before:] if not isinstance(message, Update)]
        expect(not other, f"c1 sent {other} as a repair", rule=Requirement("a repair is an Update message"))
        rule = repair_rule(got, lagging, newest)
        expect(
            got == dict.fromkeys(lagging, newest),
            f"the replies were {answers}; c1 sent these repairs: {got or 'none'}, expected "
            f"{dict.fromkeys(sorted(lagging), newest) or 'none'}",
            look_at=""
            if rule
            else "the empty string, which is a valid value"
            if newest[1] == ""
            else "values that this client wrote itself, which also need repair"
            if newest[0][1] == "c1"
            else "",
            rule=rule,
        )
    node = store_of(program, "R3W2")
    for number in (4, 5):  # the same text, written twice
        newest = (number, "c2"), "new"
        node.invoke("read")
        before = len(node.sent)
        tell(node, n1=OLD, n2=newest, n3=newest)
        got = repairs(node, before)
        expect(
            got == {"n1": newest},
            f"n1 replied {OLD}, and the others replied {newest}; c1 sent these repairs: {got or 'none'}, "
            "expected one to n1",
            look_at="what you remember about earlier repairs: this value has a new tag"
            if number == 5 and not got
            else "",
            rule=repair_rule(got, ["n1"], newest),
        )


@checks("5.4", "a repair uses the phase REPAIR", points=1, look_at="the phase of the update")
def repair_is_nobodys_phase(program):
    node = store_of(program, "R2W2")
    first = node.invoke("read")
    tell(node, n1=OLD, n2=NEW)
    expect_result(node, first, "new", f"R = 2: n1 replied {OLD}, and n2 replied {NEW}", rule=ENDS_AT_QUORUM)
    sent = node.all_sent_to("n1", Update)
    expect(
        sent and all(m.phase == REPAIR for m in sent),
        f"c1 sent {sent} to n1; expected an Update with the phase REPAIR, so that its acknowledgement does "
        "not count towards another operation",
        rule=None if sent else REPAIRS_ALL,
    )


@checks(
    "5.4",
    "late replies also trigger repairs",
    points=2,
    source=f"{DYNAMO}, section 5",
    look_at="which replies you consider, and the conditions under which you skip a repair",
)
def repair_of_latecomers(program):
    for early, late, lagging in ((NEW, OLD, "n3"), (OLD, NEW, "n1")):
        node = store_of(program, "R1W2")
        operation = node.invoke("read")
        tell(node, n1=early)
        expect_result(node, operation, early[1], f"R = 1: n1 replied {early}", rule=ENDS_AT_QUORUM)
        before = len(node.sent)
        tell(node, n3=late)
        got = repairs(node, before)
        expect_equal(
            got,
            {lagging: NEW},
            f"n1 replied {early}, and later n3 replied {late}; c1's repairs, by replica, are wrong",
            rule=repair_rule(got, [lagging], NEW),
        )
    node = store_of(program, "R1W2")
    node.invoke("read")
    tell(node, n1=(NO_TAG, None))
    tell(node, n2=OLD)
    before = len(node.sent)
    tell(node, n3=NEW)
    got = repairs(node, before)
    expect_equal(
        got,
        {"n1": NEW, "n2": NEW},
        f"n1 had no value, n2 replied {OLD}, and then n3 replied {NEW}; c1's repairs, by replica, are wrong",
        rule=repair_rule(got, ["n1", "n2"], NEW),
    )
    node = store_of(program, "R2W2")
    for told, lagging in (({"n1": NEW, "n2": OLD}, ["n2"]), ({"n2": OLD, "n3": OLD}, [])):
        node.invoke("read")
        before = len(node.sent)
        tell(node, **told)
        got = repairs(node, before)
        expect(
            sorted(got) == lagging,
            f"the replies to this read were {told}; c1 sent these repairs: {got or 'none'}, expected "
            f"repairs to {lagging or 'no replica'}",
            rule=repair_rule(got, lagging, max(told.values())) or REPAIRS_ALL,
        )
    node = store_of(program, "R2W2", 5)
    for turn, order in enumerate(sorted(set(permutations((0, 1, 2, 2, 2))))):
        tags = (turn + 9, "c9"), (turn + 10, "c10"), (turn + 10, "c9")
        expect_repairs(node, [(tags[rank], f"written with {tags[rank]}") for rank in order])
    model_based_test(program, Repairs)


def expect_repairs(node, pairs):
    """Replicas reply to one read with these pairs. From the R-th reply on, the stale ones are repaired."""
    operation, replies = node.invoke("read"), {}
    for replica, pair in zip(shelves(len(pairs)), pairs, strict=True):
        before, replies[replica] = len(node.sent), pair
        tell(node, **{replica: pair})
        newest, sent = max(replies.values()), node.sent[before:]
        stale = [id for id in replies if replies[id] != newest and node.outcome(operation)]
        repaired = {(to, (m.tag, m.value)) for to, m in node.sent if isinstance(m, Update)}
        what = (
            f"the replies so far are {replies}; after the last one, c1 sent {sent or 'nothing'}, expected "
            f"{Update(REPAIR, *newest)} to {stale or 'no replica'}"
        )
        expect(all(to in stale for to, _ in sent), what, rule=REPAIRS_ONLY_STALE)
        expect(all(m.phase == REPAIR for _, m in sent), what, rule=repair_is_nobodys_phase)
        expect(
            all((id, newest) in repaired for id in stale),
            what,
            rule=repair_rule(repairs(node, before), stale, newest) or REPAIRS_ALL,
        )


class Repairs(Shared):
    """The same with reads that bring up to date whoever answers something older, early or late."""

    role, calls = "R2W2", ("read", "read", "write")

    def __init__(self, program):
        super().__init__(program)
        self.repaired = set()

    def _expect_next(self, sent):
        if isinstance(self.requests[-1], Query) and (self.operation is None or self.operation.f == "read"):
            if self.operation is not None:
                super()._expect_next([])
            if self.operation is None:
                self._expect_repaired(sent)
        else:
            super()._expect_next(sent)

    def _expect_repaired(self, sent):
        newest = max(self.told.values(), key=lambda pair: pair[0])
        lagging = {replica for replica, (tag, _) in self.told.items() if tag < newest[0]}
        got = {to: (message.tag, message.value) for to, message in sent}
        self.repaired |= set(got.items())  # who was sent it once need not be sent it again
        expect(
            got.keys() <= lagging and {(one, newest) for one in lagging} <= self.repaired,
            f"{self._said()}; c1 sent these repairs: {got or 'none'}, expected {newest} to "
            f"{sorted(lagging) or 'no replica'}",
            rule=repair_rule(got, lagging, newest) or REPAIRS_ALL,
        )


# -- 5.5 Which R and W? --------------------------------------------------------------------------


def plans(most):
    """(n, reads survive, writes survive), all of them up to n = most, and a few larger ones."""
    larger = [(7, 3, 3), (7, 3, 4), (8, 4, 4), (8, 1, 6), (12, 11, 0), (12, 2, 10)]
    return [(n, a, b) for n in range(1, most + 1) for a in range(n) for b in range(n)] + larger


def planned(program, n, a, b):
    """The learner's answer, as (r, w) or None."""
    answer = program.call("choose_quorums", n, a, b)
    if answer is None:
        return None
    expect(
        hasattr(answer, "__len__") and len(answer) == 2 and all(type(part) is int for part in answer),
        f"choose_quorums({n}, {a}, {b}) returned {answer!r}, expected (r, w) or None",
        rule=Requirement("choose_quorums returns a pair of integers, or None"),
    )
    return tuple(answer)


@checks(
    "5.5",
    "every read quorum intersects every write quorum",
    points=2,
    look_at="how r + w compares with n for the sizes that you return",
)
def quorums_meet(program):
    for n, a, b in plans(6):
        chosen = planned(program, n, a, b)
        if chosen is None:
            continue
        r, w = chosen
        expect(
            1 <= r <= n and 1 <= w <= n,
            f"choose_quorums({n}, {a}, {b}) returned {chosen}, expected both sizes to be between 1 and {n}",
            rule=Requirement("both quorum sizes are between 1 and n"),
        )
        apart = next(
            (
                (x, y)
                for x in combinations(shelves(n), r)
                for y in combinations(shelves(n), w)
                if not {*x} & {*y}
            ),
            None,
        )
        expect(
            apart is None,
            f"choose_quorums({n}, {a}, {b}) returned {chosen}; the write quorum {apart and list(apart[1])} does "
            f"not intersect the read quorum {apart and list(apart[0])}",
        )


@checks(
    "5.5",
    "the quorums tolerate the required number of failures",
    points=2,
    look_at="how many replicas remain after the failures",
)
def quorums_survive(program):
    for n, a, b in plans(6):
        chosen = planned(program, n, a, b)
        possible = any(r + w > n for r in range(1, n - a + 1) for w in range(1, n - b + 1))
        expect(
            possible or chosen is None,
            f"choose_quorums({n}, {a}, {b}) returned {chosen}, expected None: no quorums that intersect also let "
            f"a read complete with {a} and a write with {b} of {n} replicas down",
        )
        if possible:
            expect(
                chosen is not None,
                f"choose_quorums({n}, {a}, {b}) returned None, but ({n - a}, {n - b}) meets the requirements",
                look_at="the condition under which you return None",
                rule=Requirement("choose_quorums returns None only if no sizes work"),
            )
            expect(
                chosen[0] <= n - a,
                f"choose_quorums({n}, {a}, {b}) returned {chosen}; a read cannot complete with {a} of {n} "
                "replicas down",
            )
            expect(
                chosen[1] <= n - b,
                f"choose_quorums({n}, {a}, {b}) returned {chosen}; a write cannot complete with {b} of {n} "
                "replicas down",
            )


# -- Part Q: what quorums give -------------------------------------------------------------------


def irregular(history, initial=None):
    """The first read that does not fit among the writes, and a sentence why; None if each read fits.

    A register is regular if every read, taken alone, fits into some order of all writes that
    respects real time: it gives the last write before it.  Exact, for written values that differ.
    """
    writes = {op.value: op for op in history if op.f == "write" and op.outcome != "fail"}
    for read in history:
        if read.f == "read" and read.outcome == "ok":
            what = _misfit(read, writes, initial)
            if what:
                return read, what
    return None


def _misfit(read, writes, initial):
    seen = writes.get(read.result)
    if seen is None and read.result != initial:
        return "no client wrote that value"
    if seen is not None and not seen.invoked < read.returned:
        return f"{seen} started only after that read had completed"
    over = [op for op in writes.values() if op.returned is not None and op.returned < read.invoked]
    newer = next((op for op in over if seen is None or _precedes(seen, op)), None)
    return f"the newer write {newer} had already completed" if newer else ""


def _precedes(one, other):
    return one.returned is not None and one.returned < other.invoked


def is_regular(run):
    """The judge: is no read older than the last confirmed write?"""
    found = irregular(run.history)
    return None if found is None else Violation("the register is regular", f"{found[0]}, but {found[1]}")


def shop(store, replicas, *turns, gap_ms=5):
    """A client for each text, "wr" writes and then reads, on `replicas` shelves."""
    work = {
        f"c{c}": [("write", None, f"c{c}.{n}") if t == "w" else ("read",) for n, t in enumerate(text, 1)]
        for c, text in enumerate(turns, 1)
    }
    return System.of(replicas, "Shelf", client=store, workload=work, gap_ms=gap_ms)


MEETING = ((3, 2, 2), (3, 1, 3), (3, 3, 1), (5, 2, 4), (5, 3, 3))
"""(N, R, W) with R + W > N."""


@checks(
    "5.Q",
    "with R + W > N, the register is regular under random message orders",
    points=3,
    source=LAMPORT,
    not_shown="atomicity: a later read may still return an older value (see part b)",
)
def regular_in_any_order(program):
    for model in (Calls, Reads, Shared, Repairs):
        model_based_test(program, model, nodes=12, longest=60)
    for n, r, w in MEETING:
        limits = Walk(steps_max=90, duplicates=True, timers=2)
        walks(program, shop(f"OneR{r}W{w}", n, "wwww", "rrrr"), count=40, limits=limits, judge=is_regular)
        walks(
            program,
            shop(f"R{r}W{w}", n, "wwr", "wrw", "rrr"),
            count=40,
            limits=Walk(steps_max=150, demotions=10, timers=3),
            judge=is_regular,
        )


@checks(
    "5.Q",
    "with R + W > N, the register is regular under loss, partitions and delays",
    points=3,
    source=LAMPORT,
)
def regular_through_faults(program):
    link = Link(delay_ms=(1, 30), loss=0.05, duplication=0.1, tail=0.1, tail_ms=300)
    for n, r, w in MEETING:
        system = shop(f"R{r}W{w}", n, "wrwrwr", "rwrwrw", "rrrrrrrr")
        scenarios(
            program,
            system,
            rough_play,
            runs=30,
            link=link,
            judge=is_regular,
            needs=("loss", "duplication", "late", "partition"),
        )


def rough_play(run):
    """Each replica is cut off now and then, one after the other."""
    chance = Stream(run.seed, "rough")
    for at_ms in range(40, 1_500, 250):
        run.at(at_ms, run.isolate, chance.choice(run.system.node_ids)).at(at_ms + 150, run.heal)
    run.run(6_000)


APART = ((3, 1, 1), (3, 1, 2), (3, 2, 1), (5, 2, 3), (5, 1, 1))
"""(N, R, W) with R + W <= N."""


@checks("5.Q", "with R + W <= N, a read can return quickly with a stale value", points=2)
def stale_where_quorums_are_apart(program):
    for n, r, w in APART:

        def play(run, n=n, r=r, w=w):
            far_apart(run, n, r, w)
            run.run(120)
            expect(
                irregular(run.history),
                f"N = {n}, R = {r}, W = {w}: the replicas near the reader did not have the new value, but "
                "no read returned a stale value within 120 ms",
            )

        scenarios(program, shop(f"OneR{r}W{w}", n, "w", "rrr"), play, runs=2)


def far_apart(run, n, r, w):
    """c1 is near to the first W replicas, c2 to the last R; everything else takes 500 ms."""
    run.network.set_link(delay_ms=(500, 500))
    for client, near in (("c1", shelves(n)[:w]), ("c2", shelves(n)[n - r :])):
        for replica in near:
            run.network.set_link(client, replica, delay_ms=(1, 2))
            run.network.set_link(replica, client, delay_ms=(1, 2))


@checks(
    "5.Q",
    "a read completes with R live replicas and a write with W, but not with fewer",
    points=3,
    invariants=REGULAR,
)
def available_while_enough_live(program):
    for n, r, w in ((3, 1, 3), (3, 2, 2), (5, 2, 4), (5, 4, 2), (3, 1, 1)):
        for gone in range(n):

            def play(run, n=n, r=r, w=w, gone=gone):
                for replica in some_of(run, gone):
                    run.at(0, run.crash, replica)
                run.run(4_000)
                for op in run.history:
                    needed = r if op.f == "read" else w
                    wanted = "ok" if n - gone >= needed else "info"
                    expect(
                        op.outcome == wanted,
                        f"{n - gone} of {n} replicas were up, and a {op.f} needs {needed}; got {op}, "
                        f"expected it to {'complete' if wanted == 'ok' else 'time out'}",
                    )

            judge = is_regular if r + w > n else None
            scenarios(program, shop(f"OneR{r}W{w}", n, "ww", "rr"), play, runs=1, judge=judge)


def some_of(run, count):
    """So many of the replicas, drawn from the run's seed."""
    chance, rest = Stream(run.seed, "some of them"), list(run.system.node_ids)
    return [rest.pop(chance.below(len(rest))) for _ in range(count)]


@checks("5.Q", "read repair makes the replicas converge", points=2, source=f"{DYNAMO}, section 5")
def reads_repair_replicas(program):
    def play(run):
        chance = Stream(run.seed, "missed")
        missed = chance.choice(run.system.node_ids)
        run.at(0, run.cut, "c1", missed).at(200, run.heal)
        run.run(2_000)
        tags = {id: run.observe(id)["tag"] for id in run.system.node_ids}
        expect(
            len(set(tags.values())) == 1,
            f"{missed} missed a write, and c2 then read repeatedly from all replicas; their tags still "
            f"differ: {tags}",
        )

    scenarios(program, shop("R1W2", 3, "w", "r" * 30, gap_ms=50), play, runs=8, needs=("cut",))
