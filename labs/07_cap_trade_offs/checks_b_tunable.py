"""Lab 07, public checks of part b, levels and sessions.  The grader runs them with other seeds."""

from __future__ import annotations

import random
from contextlib import suppress
from itertools import product

from given import (
    LEVELS,
    NO_TAG,
    PATIENCE_MS,
    Found,
    Keep,
    Kept,
    Look,
    majority,
    plain_history,
    travels,
)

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
from labkit.consistency import check_bounded_staleness, check_sessions
from labkit.testing import Stream, Unwritten, counted

ABD = "Attiya, Bar-Noy & Dolev 1995"
TERRY = "Terry et al. 1994"
LYNCH = "Gilbert & Lynch 2002"

PROGRESS = Requirement("an operation continues as soon as it has the replies that it needs, and not before")
TIMEOUT_OUTCOME = Requirement(
    "a timeout gives a write in its update phase an unknown outcome, and fails any other operation",
)
ENDS_AFTER_UPDATE = Requirement(
    "an operation completes when enough replicas have acknowledged its update",
    look_at="what on_enough does when self.request is a Keep",
)
UNCHANGED = Requirement(
    "a read writes back the newest tag and value, unchanged",
    look_at="the arguments that a read passes to self.keep",
)
NEW_TAG = Requirement(
    "a write's tag exceeds every tag that its query found or that the client has used for the key",
)
GOES_ON = Requirement(
    "an operation continues at once, unless it is a read whose query has found only stale replies",
    look_at="the conditions under which you call self.go_on()",
)


def replicas(count):
    return tuple(f"n{number}" for number in range(1, count + 1))


def in_words(outcome):
    """Describe an outcome of the harness, or just its status, in the notebook's terms."""
    status = outcome[0] if isinstance(outcome, tuple) else outcome
    return {None: "pending", "fail": "'failed'", "info": "'unknown'"}.get(status, repr(outcome))


def client_of(program, role="TunableClient", count=5, id="c1"):
    return node_harness(program, role, id, peers=replicas(count))


def found(node, **answers):
    """Replicas answer the client's last Look: ``found(node, n1=((2, "c1"), "old"))``."""
    for replica, (tag, value) in answers.items():
        node.deliver(replica, Found(node.sent_to(replica, Look).phase, tag, value))


def confirm(node, *ids):
    """Replicas confirm the client's last Keep."""
    for replica in ids:
        node.deliver(replica, Kept(node.sent_to(replica, Keep).phase))


OLD, NEW, NONE = ((2, "c9"), "old"), ((3, "c2"), "new"), (NO_TAG, None)
LAST = (3, "c9"), "newest (higher writer id)"


def needed_at(level, count):
    return {"ONE": 1, "ALL": count}.get(level, majority(count))


class Operations:
    """A model of one client through many operations at all levels, while other clients write the same keys.

    `held` is the (tag, value) of each key on each replica. `known` is the highest tag that the client has
    evidence for, `used` the tag of its last write of each key, and `seen` the state of its session.
    """

    role, count = "TunableClient", 4
    keys, values = ("tea", "tea", "milk", "rice"), ("", "a", "b")

    def __init__(self, program):
        self.node, self.ids = client_of(program, self.role, self.count), replicas(self.count)
        self.held, self.known, self.used, self.seen = {}, {}, {}, {}

    def write_elsewhere(self, draw):
        key = draw.choice(self.keys)
        number = max(8, *(self.held.get((id, key), NONE)[0][0] for id in self.ids)) + draw.randint(0, 1)
        tag = number, draw.choice(("c2", "c9", "c10"))
        for id in draw.sample(self.ids, draw.randint(1, self.count)):
            self._store(id, key, (tag, self.values[(number + len(tag[1])) % 3]))

    def read(self, draw):
        self._run(draw, "read", None, None)

    read_again = read

    def write(self, draw):
        self._run(draw, "write", draw.choice(self.values), None)

    def time_out(self, draw):
        kind, value = draw.choice((("read", None), ("write", draw.choice(self.values))))
        self._run(draw, kind, value, draw.choice((Look, Keep)))

    def _run(self, draw, kind, value, times_out_in):
        """Run one operation. Too few replicas reply to the request of type `times_out_in`."""
        level, self.key = draw.choice((*LEVELS, "LINEARIZABLE")), draw.choice(self.keys)
        self.needed, self.about = needed_at(level, self.count), f"a {kind} of {self.key} at {level}"
        self.operation = self.node.invoke(f"{kind} {level}", self.key, value)
        pair = self._query(draw, times_out_in is Look)
        if pair is None:
            return self._time_out("fail")
        holders = sum(self.known.get((id, self.key), NO_TAG) >= pair[0] for id in self.ids)
        may_skip = holders >= majority(self.count) and self.node.outcome(self.operation)
        if kind == "write" or (level == "LINEARIZABLE" and not may_skip):
            pair = self._expect_keep(pair, value)
            if not self._update(draw, pair, times_out_in is Keep):
                return self._time_out("info" if kind == "write" else "fail")
        return self._expect_success(pair, pair[1] if kind == "read" else None)

    def _query(self, draw, times_out):
        """Deliver replies until the client may continue, and return the newest; None if it may not."""
        replies, about = {}, self.about
        for id in draw.sample(self.ids, draw.randrange(self.needed) if times_out else self.count):
            replies[id] = self.held.get((id, self.key), NONE)
            self.about, self.since = f"{about} got the replies {replies}", len(self.node.sent)
            self._learn(id, replies[id][0])
            found(self.node, **{id: replies[id]})
            if len(replies) >= self.needed and self._is_new_enough(max(replies.values())[0]):
                return max(replies.values())
            self._expect(None)
        return None

    def _is_new_enough(self, _tag):
        return True

    def _expect_keep(self, newest, value):
        """The client has started its update phase; return the tag and value that it sent."""
        got, sent = self.node.outcome(self.operation), dict(self.node.sent[self.since :])
        expect(
            got is None and set(sent) == set(self.ids) and isinstance(sent["n1"], Keep),
            f"{self.about}; its outcome is {in_words(got)} and it sent {sent or 'nothing'}, expected a "
            f"Keep to all {self.count} replicas",
            rule=(linearizable_reads_write_back if value is None else writes_take_two_phases) if got else PROGRESS,
        )
        pair = sent["n1"].tag, sent["n1"].value
        if value is None:
            expect(pair == newest, f"{self.about}; it wrote back {pair}, expected {newest}", rule=UNCHANGED)
        else:
            highest = max(newest[0], self.used.get(self.key, NO_TAG))
            expect(
                pair[0] > highest and pair[1] == value,
                f"{self.about}; it sent {pair}, expected the value {value!r} with a tag above {highest}",
                rule=NEW_TAG if pair[1] == value else writes_take_two_phases,
            )
            self.used[self.key] = pair[0]
        return pair

    def _update(self, draw, pair, times_out):
        """Deliver acknowledgements, and return whether there were enough."""
        self.since, ids = len(self.node.sent), draw.sample(self.ids, self.needed)
        self.about += f", then {self.needed - times_out} acknowledgements"
        for id in ids:
            self._expect(None)
            self._store(id, self.key, pair)
            if id != ids[-1] or not times_out:  # the last acknowledgement may be lost
                self._learn(id, pair[0])
                confirm(self.node, id)
        return not times_out

    def _time_out(self, outcome):
        self.node.fire("patience")
        self.about += " and timed out"
        self.since = len(self.node.sent)
        self._expect((outcome, None))

    def _expect_success(self, pair, result):
        self._expect(("ok", result))
        ended = self.node.observe()["ended"]
        expect(
            ended[0] == pair[0],
            f"{self.about}; it completed with the tag {ended[0]}, expected {pair[0]}",
            rule=operations_end_with_their_tag,
        )
        self.seen[self.key] = max(pair[0], self.seen.get(self.key, NO_TAG))

    def _expect(self, wanted):
        got, sent = self.node.outcome(self.operation), self.node.sent[self.since :]
        if wanted and wanted[0] != "ok":
            rule = TIMEOUT_OUTCOME
        else:
            rule = reads_give_the_newest if wanted and got and got[0] == "ok" else PROGRESS
        expect(
            got == wanted,
            f"{self.about}; its outcome is {in_words(got)}, expected {in_words(wanted)}",
            rule=rule,
        )
        expect(
            not sent,
            f"{self.about}; it then sent {sent[:1]}, expected no message",
            rule=Requirement("a client sends messages only to start a phase that its operation needs"),
        )

    def _store(self, id, key, pair):
        self.held[id, key] = max(self.held.get((id, key), NONE), pair)

    def _learn(self, id, tag):
        self.known[id, self.key] = max(tag, self.known.get((id, self.key), NO_TAG))


# -- 7.4 How many ----------------------------------------------------------------------------------


def expect_needed(program, level, kind, count, needed, node=None):
    """A phase at this level ends with the `needed`-th replica's answer, and not before."""
    node = node or client_of(program, "Counted", count)
    look_at = f"what needed returns for the level {level!r} if count is {count}"
    operation = node.invoke(f"{kind} {level}", "tea", "x" if kind == "write" else None)
    for answered, replica in enumerate(replicas(count), 1):
        found(node, **{replica: NEW})
        if answered >= needed:
            break
        expect(
            node.outcome(operation) is None,
            f"a {kind} at {level} completed its phase after {answered} of {count} replies, expected {needed}",
            look_at=look_at,
        )
        found(node, **{replica: NEW})
        expect(
            node.outcome(operation) is None, f"at {level}, the operation ended on a duplicate reply from {replica}"
        )
    expect(
        node.outcome(operation) is not None,
        f"a {kind} at {level} is still waiting after {needed} of {count} replies",
        look_at=look_at,
    )


@checks("7.4", "ONE needs one reply, and ALL needs every replica", points=1)
def one_and_all(program):
    for count in (1, 2, 3, 4, 5, 7):
        for kind in ("read", "write"):
            expect_needed(program, "ONE", kind, count, 1)
            expect_needed(program, "ALL", kind, count, count)


@checks("7.4", "QUORUM and LINEARIZABLE need a majority, also for an even number of replicas", points=2)
def quorums_meet(program):
    for count in (1, 2, 3, 4, 5, 6, 7):
        for level in ("QUORUM", "LINEARIZABLE"):
            for kind in ("read", "write"):
                expect_needed(program, level, kind, count, majority(count))
    node = client_of(program, "Counted", 8)
    for level in ("ONE", "QUORUM", "ALL", "LINEARIZABLE", "ONE"):
        expect_needed(program, level, "read", 8, needed_at(level, 8), node)


# -- 7.5 What comes after the answers -----------------------------------------------------------------


def expect_read(node, operation, pairs, level, look_at):
    """A read without a write-back has returned the newest value among the replies `pairs`."""
    got, wanted = node.outcome(operation), ("ok", max(pairs)[1])
    what = f"a read at {level} got the replies {pairs}; its outcome is {in_words(got)}, expected {wanted}"
    expect(got is not None, what, rule=reads_make_one_trip)
    expect(got == wanted, what, look_at=look_at, rule=reads_give_the_newest)


@checks(
    "7.5",
    "a read returns the value with the highest tag",
    points=2,
    look_at="which reply you choose, and the value that you pass to self.end",
)
def reads_give_the_newest(program):
    for answers in (
        {"n1": OLD, "n2": NEW, "n3": NONE},
        {"n4": ((9, "c1"), "aaa"), "n5": ((10, "c1"), "zzz"), "n1": ((9, "c2"), "bbb")},
        {"n1": ((4, "c2"), "a"), "n2": ((4, "c1"), "b"), "n3": OLD},
        {"n1": NEW, "n2": LAST, "n3": NEW},
        {"n1": NONE, "n3": NONE, "n5": NONE},
    ):
        node = client_of(program)
        read_one(node, "milk", ((20, "c9"), "of milk"))  # says nothing about tea
        operation = node.invoke("read QUORUM", "tea")
        found(node, **answers)
        expect_read(node, operation, list(answers.values()), "QUORUM", "")
    node = client_of(program)
    for pair in (NEW, OLD, NONE, ((4, "c2"), "")):
        operation = node.invoke("read ONE", "tea")
        found(node, n1=pair)
        if pair[1] == "":
            look_at = "the empty string, which is a valid value"
        else:
            look_at = "" if pair == NEW else "state from earlier reads: a read returns what its own query found"
        expect_read(node, operation, [pair], "ONE", look_at)
    for position, id in enumerate(replicas(5)):
        operation, pair = node.invoke("read ALL", "tea"), ((10 + position, "c2"), f"on {id}")
        answers = dict.fromkeys(replicas(5), ((9, "c9"), "old")) | {id: pair}
        found(node, **answers)
        expect_read(node, operation, list(answers.values()), "ALL", "")


@checks(
    "7.5",
    "a read at ONE, QUORUM or ALL completes after the query phase",
    points=1,
    look_at="what a read does after its query at each level",
)
def reads_make_one_trip(program):
    for level, count in (("ONE", 1), ("QUORUM", 3), ("ALL", 5)):
        node = client_of(program)
        operation = node.invoke(f"read {level}", "tea")
        answers = dict.fromkeys(replicas(count), OLD) | {"n1": NEW}
        found(node, **answers)
        expect_read(node, operation, list(answers.values()), level, "")
        kept = [message for _, message in node.sent if isinstance(message, Keep)]
        expect(not kept, f"a read at {level} sent {kept[:1]}; only a LINEARIZABLE read writes back")
        expect(
            not node.timers,
            f"a read at {level} has completed, but its timer is still set",
            rule=Requirement("an operation completes through self.end, which cancels its timer"),
        )


@checks(
    "7.5",
    "a write queries the replicas, then stores its value under a higher tag",
    points=2,
    look_at="what a write does after its query phase",
)
def writes_take_two_phases(program):
    for level, count, value in (("ONE", 1, "mine"), ("QUORUM", 3, ""), ("LINEARIZABLE", 3, "mine"), ("ALL", 5, NEW[1])):
        node = client_of(program)
        operation = node.invoke(f"write {level}", "tea", value)
        found(node, **dict.fromkeys(replicas(count), NEW))
        expect(node.outcome(operation) is None, f"a write at {level} completed before any replica had its value")
        kept = node.sent_to("n4", Keep)
        expect(
            (kept.key, kept.value) == ("tea", value) and kept.tag > NEW[0],
            f"the replicas have {NEW}, and a write of {value!r} sent {kept}, expected that value with a higher tag",
            look_at="the tag that you pass to self.keep"
            if kept.value == value
            else "the value that you pass to self.keep",
        )
        confirm(node, *replicas(count - 1))
        expect(
            node.outcome(operation) is None,
            f"a write at {level} completed after {counted(count - 1, 'acknowledgement')}, expected {count}",
        )
        confirm(node, f"n{count}")
        expect(
            node.outcome(operation) == ("ok", None),
            f"a write at {level} got {counted(count, 'acknowledgement')}; its outcome is "
            f"{in_words(node.outcome(operation))}, expected ('ok', None)",
            rule=ENDS_AFTER_UPDATE,
        )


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


@checks(
    "7.5",
    "a LINEARIZABLE read writes back its value before it returns",
    points=3,
    look_at="the conditions under which a read starts or skips its write-back",
)
def linearizable_reads_write_back(program):
    same_text, own = (NEW[0], OLD[1]), ((3, "c1"), "my unfinished write")
    for newest, known, third in (
        (NEW, False, OLD), (NEW, False, NEW), ((NEW[0], ""), False, OLD), (same_text, False, OLD), (own, False, OLD),
        (NEW, True, OLD),
    ):  # fmt: skip
        node = client_of(program)
        if known:
            read_one(node, "tea", newest)
        operation = node.invoke("read LINEARIZABLE", "tea")
        found(node, n1=OLD, n2=newest)
        expect(
            node.outcome(operation) is None,
            "the read completed after only two of five replies",
            rule=quorums_meet,
        )
        found(node, n3=third)
        has_sent = node.outcome(operation) is not None and node.all_sent_to("n5", Keep)
        expect(
            not has_sent,
            "the read sent its Keep and completed without waiting for acknowledgements, so the write-back may be lost",
            look_at="when you call self.end",
        )
        expect(
            node.outcome(operation) is None,
            f"the tag {newest[0]} is known to be on only {1 + (third == newest)} of 5 replicas, but the read returned "
            "without a write-back, so a later read could miss that value",
            look_at="" if newest[1] != OLD[1] else "what you compare: two different writes can have equal values",
        )
        kept = {to: message for to, message in node.sent if isinstance(message, Keep)}
        expect(set(kept) == set(replicas(5)), f"the newest value was written back to {sorted(kept) or 'no replica'}, expected all five")
        wrong = [m for m in kept.values() if (m.key, m.tag, m.value) != ("tea", *newest)]
        expect(
            not wrong,
            f"the read wrote back {wrong[:1]}, expected the newest tag and value unchanged: {newest}",
            rule=UNCHANGED,
        )
        confirm(node, "n1", "n2")
        expect(node.outcome(operation) is None, "the read completed after only two of five replicas acknowledged the write-back")
        confirm(node, "n5")
        got = node.outcome(operation)
        expect(
            got == ("ok", newest[1]),
            f"three of five replicas acknowledged the write-back of {newest}; the outcome of the read is "
            f"{in_words(got)}, expected {('ok', newest[1])}",
            look_at="the value that you pass to self.end after the update phase" if got else "",
            rule=reads_give_the_newest if got else ENDS_AFTER_UPDATE,
        )
    for count in (3, 5):
        node = client_of(program, count=count)
        for case, replies in enumerate(disagreeing_replies(majority(count))):
            node.invoke("read LINEARIZABLE", f"key {case}")
            before = len(node.sent)
            found(node, **dict(zip(replicas(count), replies, strict=False)))
            got = {(m.tag, m.value) for _, m in node.sent[before:] if isinstance(m, Keep)}
            expect(
                got == {max(replies)},
                f"{len(replies)} of {count} replicas replied {replies}; the read wrote back {got or 'nothing'}, "
                f"expected {max(replies)}",
                look_at=""
                if got
                else "the condition under which you skip the write-back, and the whole tag of every reply",
                rule=UNCHANGED if got else None,
            )
            confirm(node, *replicas(majority(count)))
    for count in (2, 3, 4, 7):
        node, quorum = client_of(program, count=count), replicas(majority(count))
        node.invoke("write ONE", "tea", "mine")
        found(node, n1=OLD)
        keep = node.sent_to("n1", Keep)
        confirm(node, "n1")
        operation = node.invoke("read LINEARIZABLE", "tea")
        found(node, **dict.fromkeys(quorum, (keep.tag, keep.value)) | {quorum[-1]: OLD})
        got = node.outcome(operation)
        expect(got is None, f"only {len(quorum) - 1} of {count} replicas are known to have c1's write at ONE; the read ended as {in_words(got)}, expected a write-back first")
    with suppress(Unwritten):  # without exercise 7.6 no time is ever up
        node = client_of(program)
        for _ in range(2):
            operation = node.invoke("read LINEARIZABLE", "tea")
            found(node, n1=OLD, n2=NEW, n3=OLD)
            got = node.outcome(operation)
            expect(got is None, f"only n2 has the newest value, and an earlier write-back timed out; the next read ended as {in_words(got)}, expected it to write back again")
            node.fire("patience")


@checks(
    "7.5",
    "a client's write tags increase, even when a stale replica replies",
    points=1,
    look_at="how you choose the tag when the replying replica has not seen the client's last write",
)
def tags_only_grow(program):
    for second in (NEW, OLD, NONE, ((2, "c1"), "c1's earlier write")):
        node, tags = client_of(program), []
        for replica, answer in (("n1", NEW), ("n2", second)):
            node.invoke("write ONE", "tea", f"after a reply from {replica}")
            found(node, **{replica: answer})
            tags.append(node.sent_to(replica, Keep).tag)
            confirm(node, replica)
        expect(
            tags[0] < tags[1],
            f"c1 wrote with the tag {tags[0]}, got the stale reply {second} from n2, and then wrote with {tags[1]}: "
            "the second tag must be higher, or the second write can be lost",
        )
    with suppress(Unwritten):  # a timeout needs exercise 7.6
        node, tags = client_of(program), []
        for value in ("first", "second", "third"):
            node.invoke("write ONE", "tea", value)
            found(node, n1=OLD)
            tags.append(node.sent_to("n1", Keep).tag)
            expect(
                tags == sorted(set(tags)),
                f"c1's earlier writes timed out in the update phase, and it chose the tags {tags}; expected increasing tags",
            )
            node.fire("patience")
        repeated_writes(client_of(program, count=3))


def repeated_writes(node):
    """Run many writes of a few values at all levels. Some time out, and c2 writes the same values."""
    draw, values = random.Random(7), ("€3", "€4", "")
    held, used, last = dict.fromkeys(replicas(3), NONE), NO_TAG, "c1 has not written yet"
    for _ in range(60):
        if draw.random() < 0.25:
            pair = (max(tag for tag, _ in held.values())[0] + 1, "c2"), draw.choice(values)
            held |= dict.fromkeys(draw.sample(replicas(3), draw.randint(1, 3)), pair)
        level, value = draw.choice(LEVELS), draw.choice(values)
        replies = {replica: held[replica] for replica in draw.sample(replicas(3), needed_at(level, 3))}
        operation = node.invoke(f"write {level}", "tea", value)
        before = len(node.sent)
        found(node, **replies)
        update = next((message for _, message in node.sent[before:] if isinstance(message, Keep)), None)
        highest = max(used, *(tag for tag, _ in replies.values()))
        expect(
            update is not None and update.value == value and update.tag > highest,
            f"{last}; for a write of {value!r} at {level}, it received {list(replies.values())} and sent "
            f"{update or 'no update'}, expected that value with a tag above {highest}",
            rule=NEW_TAG if update is not None and update.value == value else writes_take_two_phases,
        )
        for replica in draw.sample(replicas(3), draw.randint(0, 3)):
            held[replica] = max(held[replica], (update.tag, value), key=lambda pair: pair[0])
            confirm(node, replica)
        used, ending = update.tag, "completed" if node.outcome(operation) else "timed out"
        last = f"c1's write of {value!r} with tag {used} {ending}"
        if ending == "timed out":
            node.fire("patience")


@checks(
    "7.5",
    "an operation completes with the tag that it wrote or read",
    points=1,
    look_at="the tag that you pass to self.end, which sessions rely on",
)
def operations_end_with_their_tag(program):
    for level, count in (("ONE", 1), ("QUORUM", 3), ("LINEARIZABLE", 3)):
        for call in ((f"read {level}", "tea"), (f"write {level}", "tea", "mine")):
            node = client_of(program)
            node.invoke(*call)
            found(node, **dict.fromkeys(replicas(count), NEW))
            wanted, _ = NEW
            if any(isinstance(message, Keep) for _, message in node.sent):
                wanted = node.sent_to("n1", Keep).tag
                confirm(node, *replicas(count))
            tag, _ = node.observe()["ended"]
            expect(tag == wanted, f"a {call[0]} completed with the tag {tag}, expected {wanted}")
    model_based_test(program, Operations, nodes=2, longest=50)


# -- 7.6 Too few answers --------------------------------------------------------------------------------


def ended_after_patience(program, call, looked, confirmed=True, reads=0):
    """How an operation ends whose time is up, in its first phase, or in its second with a reply or without."""
    node = client_of(program)
    for _ in range(reads):
        read_one(node, "tea", OLD)
    f, *rest = call
    operation = node.invoke(f, *rest)
    if looked:
        found(node, n1=NEW, n2=OLD, n3=OLD, n4=OLD, n5=OLD)  # of which QUORUM needs three
        confirm(node, *(["n1"] if confirmed else []))
    else:
        found(node, n1=NEW)
    node.fire("patience")
    ended = node.outcome(operation)
    expect(
        ended is not None,
        f"a {f} timed out, but the client reported no outcome",
        rule=Requirement("a timeout ends the pending operation", look_at="whether every branch reports an outcome"),
    )
    return node, ended[0]


EARLIER = (
    ("write", None), ("write", Look), ("write", Keep), ("read", None), ("read", Look), ("read", Keep),
)  # fmt: skip
"""Operations, each with the request that times out, or None if it succeeds."""


def run_operation(node, kind, times_out_in):
    """Run a LINEARIZABLE operation on tea, in which only one replica replies to the request `times_out_in`."""
    number = len(node.sent) + 3
    operation = node.invoke(f"{kind} LINEARIZABLE", "tea", "mine" if kind == "write" else None)
    found(node, n1=((number, "c2"), "mine"))
    if times_out_in is not Look:
        found(node, n2=OLD, n3=NONE)
        confirm(node, *replicas(1 if times_out_in else 3))
    if times_out_in:
        node.fire("patience")
    return node.outcome(operation)


def expect_outcome_after_any_operation(program, kind, times_out_in, wanted):
    """The outcome of a timeout does not depend on the client's previous operation."""
    phases = {Look: "timed out in the query phase", Keep: "timed out in the update phase", None: "succeeded"}
    for earlier, earlier_timeout in EARLIER:
        node = client_of(program)
        run_operation(node, earlier, earlier_timeout)
        for _ in range(2):
            got = run_operation(node, kind, times_out_in)
            expect(
                got == (wanted, None),
                f"an earlier {earlier} {phases[earlier_timeout]}; a later {kind} {phases[times_out_in]} and ended "
                f"as {in_words(got)}, expected {in_words(wanted)}",
                look_at="any state that you keep from earlier operations"
                if got
                else "whether every branch reports an outcome",
            )
            pending = node.attributes()["pending"]
            expect(
                pending is None,
                f"a {kind} {phases[times_out_in]}; self.pending is {pending}, expected None",
                look_at="whether every branch resets self.pending",
                rule=goes_on_afterwards,
            )


@checks(
    "7.6",
    "a write that times out in the query phase has failed",
    points=2,
    look_at="how you use self.is_read and self.request to choose the outcome",
)
def refused_before_anything_was_sent(program):
    for reads, level in enumerate(("QUORUM", "LINEARIZABLE", "ALL")):
        _, ended = ended_after_patience(program, (f"write {level}", "tea", "mine"), False, reads=reads)
        expect(ended == "fail", f"a write at {level} timed out in the query phase and ended as {in_words(ended)}, expected 'failed': no replica has its value")
    node = client_of(program)
    for level in LEVELS:
        for answered in sorted({0, needed_at(level, 5) - 1}):
            operation = node.invoke(f"write {level}", "tea", "mine")
            found(node, **dict.fromkeys(replicas(answered), NEW))
            node.fire("patience")
            got = node.outcome(operation)
            expect(got == ("fail", None), f"a write at {level} timed out in the query phase with {answered} of 5 replies and ended as {in_words(got)}, expected 'failed'")
    expect_outcome_after_any_operation(program, "write", Look, "fail")


@checks(
    "7.6",
    "a write that times out in the update phase has an unknown outcome",
    points=2,
    look_at="the conditions under which you call self.give_up",
)
def unknown_once_it_was_sent(program):
    for level in ("ONE", "QUORUM", "LINEARIZABLE", "ALL"):
        for confirmed, value in ((level != "ONE", "mine"), (False, "mine"), (False, "")):
            _, ended = ended_after_patience(program, (f"write {level}", "tea", value), True, confirmed)
            about = "one acknowledgement" if confirmed else "no acknowledgement"
            expect(ended == "info", f"a write of {value!r} at {level} timed out with {about} and ended as {in_words(ended)}, expected 'unknown': a replica may have its value",
                   look_at="" if value else "the empty string, which is a valid value")  # fmt: skip
    node = client_of(program)
    for level, answered in (("QUORUM", 2), ("ALL", 3), ("ALL", 4)):
        operation = node.invoke(f"write {level}", "tea", "mine")
        found(node, **dict.fromkeys(replicas(5), NEW))
        confirm(node, *replicas(answered))
        node.fire("patience")
        got = node.outcome(operation)
        expect(got == ("info", None), f"a write at {level} timed out with {answered} of 5 acknowledgements and ended as {in_words(got)}, expected 'unknown'")
    expect_outcome_after_any_operation(program, "write", Keep, "info")


@checks("7.6", "a read that times out has failed", points=1, look_at="what a read reports in each of its phases")
def reads_fail(program):
    for level, looked in (("QUORUM", False), ("ALL", False), ("LINEARIZABLE", False), ("LINEARIZABLE", True)):
        _, ended = ended_after_patience(program, (f"read {level}", "tea"), looked)
        phase = "update" if looked else "query"
        expect(ended == "fail", f"a read at {level} timed out in the {phase} phase and ended as {in_words(ended)}, expected 'failed'")
    node = client_of(program)
    for level, answered in (("ONE", 0), ("QUORUM", 0), ("QUORUM", 2), ("ALL", 4)):
        operation = node.invoke(f"read {level}", "tea")
        found(node, **dict.fromkeys(replicas(answered), NEW))
        node.fire("patience")
        got = node.outcome(operation)
        expect(got == ("fail", None), f"a read at {level} timed out with {answered} of 5 replies and ended as {in_words(got)}, expected 'failed'")
    for times_out_in in (Look, Keep):
        expect_outcome_after_any_operation(program, "read", times_out_in, "fail")


@checks(
    "7.6",
    "a timeout clears self.pending, and leaves the client ready for its next operation",
    points=1,
    look_at="which attributes on_timer changes",
)
def goes_on_afterwards(program):
    write = "write QUORUM", "tea", "mine"
    for call, looked in ((write, False), (write, True), (("read QUORUM", "tea"), False)):
        node, ended = ended_after_patience(program, call, looked)
        for replica in ("n4", "n5"):
            late = [*node.deliver(replica, Found(1, *NEW)), *node.deliver(replica, Kept(2))]
            expect(not late, f"a {call[0]} had ended as {in_words(ended)}; a late reply from {replica} then made c1 send {late[:1]}")
        operation = node.invoke("read ONE", "tea")
        node.deliver("n5", Found(1, *NEW))
        expect(node.outcome(operation) is None, f"a {call[0]} had ended as {in_words(ended)}; the next read accepted a late reply to it")
        found(node, n4=OLD)
        expect(
            node.outcome(operation) == ("ok", "old"), f"the next operation ended as {in_words(node.outcome(operation))}"
        )
        operation = node.invoke("write QUORUM", "tea", "mine")
        node.fire("patience")
        got = node.outcome(operation)
        expect(got == ("fail", None), f"a {call[0]} had ended as {in_words(ended)}; the next write timed out in the query phase and ended as {in_words(got)}, expected 'failed'")
    model_based_test(program, Timeouts, nodes=2, longest=40)


class Timeouts(Operations):
    """The same model with three replicas and more timeouts."""

    count = 3
    time_out_again = time_out_once_more = Operations.time_out


# -- 7.7 Remember ---------------------------------------------------------------------------------------


def seen_by(node, key):
    return dict(node.observe()["seen"]).get(key, NO_TAG)


def read_one(node, key, pair, replica="n1"):
    node.invoke("read ONE", key)
    found(node, **{replica: pair})


@checks(
    "7.7",
    "the session records the highest tag that it has read or written",
    points=2,
    look_at="how you compare the new tag with the stored one",
)
def the_newest_is_remembered(program):
    node = client_of(program, "Remembering")
    own = (2, "c1"), "c1's earlier write"
    for pair, newest in ((OLD, OLD), (NEW, NEW), (OLD, NEW), (NONE, NEW), (LAST, LAST), (NEW, LAST), (own, LAST)):
        before = seen_by(node, "tea")
        read_one(node, "tea", pair)
        expect(
            seen_by(node, "tea") == newest[0],
            f"self.seen had {before} for tea; after a read of {pair}, it has {seen_by(node, 'tea')}, "
            f"expected {newest[0]}",
            look_at="what a read stores in self.seen, and under which key" if pair == newest == OLD else "",
        )
    node.invoke("write ONE", "tea", "mine")
    found(node, n2=NEW)
    tag = node.sent_to("n2", Keep).tag
    confirm(node, "n2")
    expect(
        seen_by(node, "tea") == tag,
        f"after a write, self.seen has {seen_by(node, 'tea')} for tea, expected {tag}",
        look_at="what a write stores in self.seen",
    )
    for tag, wanted in (((9, "c9"), (9, "c9")), ((10, "c10"), (10, "c10")), ((10, "c9"), (10, "c9")), ((10, "c10"), (10, "c9")), ((9, "c9"), (10, "c9"))):
        before = seen_by(node, "rice")
        read_one(node, "rice", (tag, ""))
        expect(seen_by(node, "rice") == wanted, f"self.seen had {before} for rice; after a read with the tag {tag}, it has {seen_by(node, 'rice')}, expected {wanted}")


@checks(
    "7.7",
    "the session tracks each key separately",
    points=1,
    look_at="whether a tag of one key affects another key",
)
def keys_are_remembered_apart(program):
    node = client_of(program, "Remembering")
    read_one(node, "tea", NEW)
    expect(seen_by(node, "milk") == NO_TAG, f"only tea was read, but self.seen has {seen_by(node, 'milk')} for milk")
    read_one(node, "milk", OLD)
    told = seen_by(node, "tea"), seen_by(node, "milk")
    expect(told == (NEW[0], OLD[0]), f"tea was read as {NEW} and milk as {OLD}, but self.seen has {told}")
    model_based_test(program, SeenTags, nodes=2, longest=40)


class SeenTags(Operations):
    """The same model, which also compares `seen` after every successful operation."""

    role, count = "Remembering", 5

    def _expect_success(self, pair, result):
        super()._expect_success(pair, result)
        seen = dict(self.node.observe()["seen"])
        got, wanted = ({key: tag for key, tag in tags.items() if tag != NO_TAG} for tags in (seen, self.seen))
        expect_equal(
            got,
            wanted,
            f"{self.about} and completed with the tag {pair[0]}; self.seen is wrong",
            rule=Requirement("self.seen holds the highest tag that the session has read or written for each key"),
        )


# -- 7.8 Do not accept an older answer ----------------------------------------------------------------------


@checks(
    "7.8",
    "a read waits past stale replies for one that is new enough",
    points=3,
    look_at="the conditions under which a read waits, and which two tags you compare",
)
def older_answers_do_not_count(program):
    node = client_of(program, "SessionClient")
    read_one(node, "tea", NEW)
    read_one(node, "milk", NONE)
    operation = node.invoke("read ONE", "tea")
    found(node, n2=OLD)
    expect(node.outcome(operation) is None, f"the session has read {NEW}, and then accepted {OLD} from n2")
    done = ", ".join(str(effect[0]) for effect in node.effects if effect[0] != "print")
    expect(
        not done,
        f"after a stale reply from n2, c1's effects were: {done}; expected none",
        rule=Requirement("a read with only stale replies waits, without new requests or timers"),
    )
    lower = (3, "c1"), "older (lower writer id)"
    found(node, n3=NONE, n5=lower)
    expect(
        node.outcome(operation) is None,
        f"the session has read {NEW}; the read ended although the replies {OLD}, {NONE} and {lower} all have "
        "lower tags",
        look_at="whether you compare whole tags, and whether the number of replies affects your decision",
    )
    found(node, n4=((4, "c1"), "newer"))
    expect(
        node.outcome(operation) == ("ok", "newer"),
        f"n4 replied with a tag above the session's, but the read's outcome is {in_words(node.outcome(operation))}",
        rule=nothing_is_refused_in_vain,
    )


@checks(
    "7.8",
    "a read returns the session's own write, or fails",
    points=2,
    look_at="what happens when no reply is new enough",
)
def own_writes_or_nothing(program):
    node = client_of(program, "SessionClient")
    write = node.invoke("write ONE", "tea", "mine")
    found(node, n1=OLD)
    with GOES_ON:
        confirm(node, "n1")
        expect(node.outcome(write), "a write at ONE was acknowledged, but did not complete")
    operation = node.invoke("read ONE", "tea")
    found(node, n2=OLD, n3=OLD, n4=NONE)
    expect(node.outcome(operation) is None, "the session wrote tea, and then read an older value")
    found(node, n5=OLD, n1=OLD)  # n1 has lost its disk
    expect(node.outcome(operation) is None, "no replica replied with the session's write, but the read ended before its timeout")
    node.fire("patience")
    expect(node.outcome(operation) == ("fail", None), f"no replica had the session's write; the read ended as {in_words(node.outcome(operation))}, expected a failure")


@checks(
    "7.8",
    "a reply that is new enough is accepted at once",
    points=2,
    look_at="the conditions under which you call self.go_on()",
)
def nothing_is_refused_in_vain(program):
    node = client_of(program, "SessionClient")
    read_one(node, "tea", NEW)
    again = node.invoke("read ONE", "tea")
    found(node, n5=NEW)
    expect(
        node.outcome(again) == ("ok", "new"),
        "a reply had the same tag that the session had seen, but the read did not return it",
        look_at="the case of equal tags",
    )
    mixed = node.invoke("read QUORUM", "tea")
    found(node, n5=NEW, n1=OLD, n2=OLD)
    expect(
        node.outcome(mixed) == ("ok", "new"),
        "the first of three replies was new enough, but the read did not return it",
        look_at="which of the replies you compare with the session's tag",
    )
    other = node.invoke("read ONE", "milk")
    found(node, n5=OLD)
    expect(
        node.outcome(other) == ("ok", "old"),
        "the session had never seen milk, but the read did not accept the first reply",
        look_at="which key's tag you compare with, and keys that the session has not seen",
    )
    other = node.invoke("read ONE", "milk")
    found(node, n5=((3, "c1"), "newer milk"))
    expect(
        node.outcome(other) == ("ok", "newer milk"),
        "a reply was new enough for milk, but the read did not accept it; the tag of tea must not matter",
        look_at="which key's tag you compare with, and keys that the session has not seen",
    )
    other = node.invoke("read ONE", "rice")
    found(node, n5=NONE)
    expect(
        node.outcome(other) == ("ok", None),
        "neither the session nor n5 had a value for rice, but the read did not return None",
        look_at="which key's tag you compare with, and keys that the session has not seen",
    )
    write = node.invoke("write ONE", "tea", "mine")
    found(node, n5=OLD)
    expect(
        node.all_sent_to("n5", Keep),
        "a write got a stale reply and did not start its update phase; only reads wait for a newer reply",
        rule=GOES_ON,
    )
    confirm(node, "n5")
    expect(
        node.outcome(write) == ("ok", None),
        f"a write at ONE was acknowledged; its outcome is {in_words(node.outcome(write))}, expected ('ok', None)",
        rule=GOES_ON,
    )
    for key in ("milk", "rice"):
        node.invoke("read ONE", "tea")
        found(node, n1=OLD)
        node.fire("patience")
        operation = node.invoke("read ONE", key)
        found(node, n1=((3, "c1"), f"newer {key}"))
        got = node.outcome(operation)
        expect(got == ("ok", f"newer {key}"), f"a read of tea timed out after a stale reply; the next read got a reply that is new enough for {key} and ended as {in_words(got)}, expected 'newer {key}'",
               look_at="state from earlier reads")  # fmt: skip


@checks("7.8", "a read waits past stale replies at every level", points=1)
def sessions_at_every_level(program):
    for level in ("QUORUM", "LINEARIZABLE"):
        node = client_of(program, "SessionClient")
        read_one(node, "tea", NEW)
        operation = node.invoke(f"read {level}", "tea")
        found(node, n1=OLD, n2=OLD, n3=NONE)
        early = [message for _, message in node.sent if isinstance(message, Keep)]
        expect(
            node.outcome(operation) is None and not early,
            f"the session has read {NEW}, but a read at {level} continued after three stale replies",
            look_at="the level: a quorum of replies can be stale at any level",
        )
        found(node, n4=NEW)
        if level == "LINEARIZABLE":
            with GOES_ON:
                node.sent_to("n1", Keep)
            try:
                confirm(node, "n1", "n2", "n3")
            except CheckViolation as broken:
                what = f"the read was in its update phase, whose replies have no tags; {broken.what}"
                raise CheckViolation(what, rule=GOES_ON) from None
        expect(
            node.outcome(operation) == ("ok", "new"),
            f"a read at {level} got a reply that is new enough, and every acknowledgement that it needs; its outcome "
            f"is {in_words(node.outcome(operation))}, expected ('ok', 'new')",
            rule=GOES_ON,
        )
    for level, kind in product(LEVELS, ("read", "write")):
        node = client_of(program, "SessionClient", 3)
        read_one(node, "tea", ((10, "c2"), ""))
        operation = node.invoke(f"{kind} {level}", "tea", "mine" if kind == "write" else None)
        found(node, **dict.fromkeys(replicas(3), ((9, "c9"), "old")))
        continued = bool(node.outcome(operation) or node.all_sent_to("n1", Keep))
        expect(
            continued == (kind == "write"),
            f"the session has seen the tag (10, 'c2'), and all replicas replied to a {kind} at {level} with (9, 'c9'); "
            + ("it continued, expected it to wait" if continued else "it waited, expected it to continue"),
            look_at="whether your decision depends on the level" if continued else "",
            rule=None if continued else GOES_ON,
        )
    model_based_test(program, Sessions, nodes=2, longest=50)


class Sessions(SeenTags):
    """The same model, in which a read waits for a reply that is at least as new as the session's tag."""

    role, count = "SessionClient", 3

    def _is_new_enough(self, tag):
        return self.operation.f.startswith("write") or tag >= self.seen.get(self.key, NO_TAG)


# -- Part T: through partitions ------------------------------------------------------------------------------


def till(count, role, *turns, read="ONE", write="ONE"):
    """A store of `count` replicas, and a client a text: "wr" writes and then reads, of two keys in turn."""
    levels = {"w": f"write {write}", "r": f"read {read}"}
    work = {f"c{number}": _calls(f"c{number}", text, levels) for number, text in enumerate(turns, 1)}
    return System.of(count, "TunableReplica", client=role, workload=work)


def _calls(client, text, levels):
    keys = [("tea", "milk")[n // 3 % 2] for n in range(len(text))]
    return [
        (levels[turn], key, f"{client}.{n}" if turn == "w" else None)
        for n, (turn, key) in enumerate(zip(text, keys, strict=True))
    ]


is_linearizable = linearizable(Register(), "LINEARIZABLE is linearizable", of=lambda run: plain_history(run.history))


def is_fresh(run):
    verdict = check_bounded_staleness(plain_history(run.history), versions=0)
    return None if verdict else Violation("no read is stale", str(verdict))


def keeps_sessions(run):
    verdict = check_sessions(plain_history(run.history), ("RYW", "MR"))
    return None if verdict else Violation("read-your-writes and monotonic reads", str(verdict))


def near_and_far(run, until_ms=1_800):
    """Now and then each client is near to a few other replicas; and partitions and crashes on the way."""
    chance = Stream(run.seed, "near and far")
    for at_ms in range(0, until_ms, 30):
        for client in run.system.client_ids:
            run.at(at_ms, come_near, run, chance, client)
    for at_ms in range(150, until_ms, 400):
        run.at(at_ms, harm, run, chance).at(at_ms + 250, mend, run)
    run.run(6_000)


def come_near(run, chance, client):
    """Requests of `client` reach some replicas soon, and others late; the answers come soon."""
    for replica in run.system.node_ids:
        run.network.set_link(client, replica, delay_ms=chance.choice(((1, 4), (60, 120))))


def harm(run, chance):
    """Cut the system in two, or crash a replica."""
    members = [id for id, _ in run.system.members]
    some = chance.some(members)
    if chance.chance(0.3):
        run.crash(chance.choice(run.system.node_ids))
    elif len(some) < len(members):
        run.partition(some, [id for id in members if id not in some])


def mend(run):
    run.heal()
    for replica in run.system.node_ids:
        run.restart(replica)


@checks("7.T", "LINEARIZABLE stays linearizable through partitions and crashes", points=3, source=ABD)
def linearizable_is_linearizable(program):
    levels = {"read": "LINEARIZABLE", "write": "LINEARIZABLE"}
    small = till(3, "TunableClient", "wwr", "rrr", "rwr", **levels)
    limits = Walk(steps_max=150, timers=4, duplicates=True, demotions=8)
    walks(program, small, count=60, limits=limits, judge=is_linearizable)
    for count in (3, 5):
        system = till(count, "TunableClient", "wwwwwwwwww", "rwrrwrrwrrwr", "r" * 15, "r" * 15, **levels)
        scenarios(
            program, system, near_and_far, runs=5, judge=is_linearizable, needs=("partition", "crash")
        )


@checks(
    "7.T",
    "with overlapping quorums, a read returns neither a stale value nor the value of a failed write",
    points=2,
    source="Gifford 1979",
)
def quorums_are_fresh(program):
    for read, write in (("QUORUM", "QUORUM"), ("ONE", "ALL"), ("ALL", "ONE"), ("LINEARIZABLE", "QUORUM")):
        for count in (3, 4):
            # Of two writers that ask ONE for the highest tag, the later may take the lower one.
            second = "r" * 9 if write == "ONE" else "rwrrwrrwr"
            system = till(count, "TunableClient", "wwwwwwww", second, "r" * 20, read=read, write=write)
            scenarios(program, system, near_and_far, runs=4, judge=is_fresh, needs=("partition",))


REACHABLE = Requirement(
    "during a partition, an operation succeeds if it can reach enough replicas, and fails otherwise",
)


@checks(
    "7.T",
    "ONE is available on both sides of a partition; QUORUM fails on the minority side",
    points=2,
    source=LYNCH,
)
def sides_of_a_partition(program):
    sides = ("n1", "n2", "n3", "c1"), ("n4", "n5", "c2")
    for level in LEVELS:
        system = till(5, "TunableClient", "wr" * 20, "wr" * 20, read=level, write=level)

        def play(run, level=level):
            run.is_directed = True
            run.at(1, run.partition, *sides).run(4 * PATIENCE_MS)
            if run.violation:
                return
            for client, enough in (("c1", {"ONE", "QUORUM", "LINEARIZABLE"}), ("c2", {"ONE"})):
                ops = [op for op in run.history if op.client == client and op.invoked_us > 1_000 and op.returned_us]
                wanted = "ok" if level in enough else "fail"
                odd = [op for op in ops if op.outcome != wanted]
                expect(ops, f"{client} at {level}: no operation ended within {4 * PATIENCE_MS} ms")
                expect(
                    not odd,
                    f"{client} at {level}, during the partition: {odd and odd[0]}, expected the outcome {in_words(wanted)}",
                    rule=REACHABLE,
                )

        scenarios(program, system, play, runs=4, link=Link(delay_ms=(2, 4)), needs=("partition",))


@checks(
    "7.T",
    "session guarantees hold at ONE when the client switches replicas",
    points=3,
    source=TERRY,
    not_shown="that a session survives a crash of its client",
)
def sessions_hold(program):
    for count in (3, 5):
        system = till(count, "SessionClient", "wrrwrrwrrwrr", "rwrrrrwrrrrr", "r" * 20)
        scenarios(program, system, near_and_far, runs=5, judge=keeps_sessions, needs=("partition",))


@checks(
    "7.T",
    "a session that moves to the minority side gets no stale read, and recovers after the partition",
    points=2,
    source=TERRY,
)
def travellers_are_refused(program):
    system = till(5, "SessionClient", "w" + "r" * 60)
    west, east = ["n1", "n2", "n3"], ["n4", "n5"]

    def play(run):
        run.is_directed = True
        travels(run, "c1", [(0, "n1"), (20, "n4")])
        run.at(0, run.partition, [*west, "c1"], east).at(20, run.heal).at(20, run.partition, west, [*east, "c1"])
        run.at(1_500, run.heal).run(4_000)
        write, *reads = run.history
        tea = [op for op in reads if op.key == write.key]
        old = [op for op in tea if op.outcome == "ok" and op.result != write.value]
        expect(
            not old,
            f"c1 wrote {write.value!r} on the majority side, then read an older value on the minority side: "
            f"{old and old[0]}",
            rule=Requirement("a session reads its own writes", source=TERRY),
        )
        late = [op for op in reads if op.invoked_us > 2_200_000 and op.returned_us and op.outcome != "ok"]
        expect(reads, "c1 never started a read after its write", rule=Requirement("a write at ONE ends"))
        expect(
            not late,
            f"a read still failed 0.7 s after the partition healed: {late and late[0]}",
            rule=Requirement("reads succeed again after the partition heals"),
        )

    scenarios(program, system, play, runs=3, link=Link(delay_ms=(30, 30)), needs=("partition",))
