"""Public checks for lab 13b. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from checks import APPLIES, COMMITTED_RECORDS, COMPLETES
from given import Consumed, Fetch, Fetched, Lead, Produce, Produced, Record
from given_b_readers import TOWNS, On, Present, Transaction, Turn

from labkit import (
    Bounds,
    Link,
    Requirement,
    System,
    Walk,
    calm,
    checks,
    expect,
    expect_equal,
    model_based_test,
    model_check,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import COPY_NOTE, trial

ONCE = "KIP-98"
FAIR = "KIP-54"
BROKERS = ("b1", "b2", "b3")
LIMA, OSLO, PUNE = TOWNS

NEXT_RECORD = Requirement("a producer's next record is appended")
TRUE_ACK = Requirement("an acknowledgement names the offset at which its record is in the log")
ACKS_ALL = Requirement('with acks="all", a record is acknowledged when it is committed, and not before')
ACKS_ONE = Requirement('with acks="1", a record is acknowledged immediately')
PROCESSED = Requirement("a batch that starts at the committed offset is processed at once, unless that is unsafe")
COMMITS = Requirement("a new transaction of the current generation appends its lines to the bill and sets the position")
DURABLE = Requirement("a committed transaction survives a crash", "whether you call self.keep(), and when")


# -- 13.5 Said twice, written once -----------------------------------------------------------------


def record(producer, epoch, number):
    """What this record says: each has a value of its own."""
    return producer, epoch, number, f"{producer} {epoch}.{number}"


def broker(program, *written, safe=0):
    """b1, which leads three brokers, and has found these records in its log; so many of them are safe."""
    disk = {"log": tuple(Record(1, command) for command in written), "watermark": safe, "version": 4, "epoch": 2,
            "leader": "b1", "isr": frozenset(BROKERS), "proposed": None}  # fmt: skip
    return node_harness(program, "LastingBroker", "b1", peers=("b2", "b3", "ctrl"), clients=("c1", "c2"), storage=disk if written else None)


def produce(node, producer, epoch, number, acks="all"):
    """The producer says this record; the offsets that are answered at once."""
    before = len(node.sent)
    node.deliver(producer, Produce(*record(producer, epoch, number), acks))
    return answers(node, producer, epoch, number, before)


def answers(node, producer, epoch, number, since=0):
    """The offsets that this producer was told for this record."""
    told = [message for to, message in node.sent[since:] if to == producer and isinstance(message, Produced)]
    return [message.offset for message in told if (message.epoch, message.sequence) == (epoch, number)]


def log(node):
    """What the records in the log say."""
    return [entry.command for entry in node.observe()["log"]]


def copy_all(node):
    """Both followers have fetched all that there is: now it is safe."""
    view = node.observe()
    for follower in ("b2", "b3"):
        node.deliver(follower, Fetch(view["epoch"], len(view["log"]), view["log"][-1].term if view["log"] else 0))


def short(commands):
    """Records by their values, in words."""
    return ", ".join(command[3] for command in commands) or "nothing"


def says(node, wanted, story, rule=None):
    """Expect these records in the log."""
    got = log(node)
    if short(got) == short(wanted):  # the values alone would not show the difference
        expect_equal(got, wanted, f"{story}; the commands in b1's log are wrong", rule=rule)
    expect(got == wanted,
           f"{story}; b1's log contains {short(got)}, expected {short(wanted)} "
           "(each record is shown as 'producer epoch.sequence')",
           rule=rule)  # fmt: skip


def expect_true_acks(node, since, committed, story):
    """Expect each acknowledgement since `since` to name the offset of its record, below `committed`."""
    acks = [(to, ack) for to, ack in node.sent[since:] if isinstance(ack, Produced)]
    written = [command[:3] for command in log(node)] if acks else []
    for producer, ack in acks:
        key = producer, ack.epoch, ack.sequence
        expect(key in written, f"{story}; b1 sent {producer} {ack}, but that record is not in its log", rule=TRUE_ACK)
        expect(ack.offset == written.index(key),
               f"{story}; b1 sent {producer} {ack}, but that record is at offset {written.index(key)}",
               rule=TRUE_ACK)  # fmt: skip
        expect(ack.offset < committed,
               f"{story}; b1 sent {producer} {ack}, but that record is not committed",
               rule=ACKS_ALL)  # fmt: skip


@checks("13.5", "a producer's next record is appended, and a duplicate is not", points=2)
def writes_once(program):
    node, wanted = broker(program), []
    for producer, number in (("c1", 0), ("c1", 1), ("c2", 0), ("c1", 2), ("c2", 1)):
        wanted.append(record(producer, 1, number))
        for time in ("", " again", " a third time"):
            produce(node, producer, 1, number)
            says(node, wanted, f"{producer} sent sequence number {number} of epoch 1{time}")
    for number in (0, 1):
        produce(node, "c1", 1, number)
        says(node, wanted, f"a delayed duplicate of c1's sequence number {number} of epoch 1 arrived")
    for number in (3, 4):
        node.deliver("c1", Produce("c1", 1, number, "a letter", "all"))
        wanted.append(("c1", 1, number, "a letter"))
        says(
            node,
            wanted,
            f"c1 sent a letter with sequence number {number} of epoch 1"
            + (", with the same value as the previous record" if number == 4 else ""),
        )
    for number, value in enumerate((None, 0, "", *"abcde"), 5):
        wanted.append(("c1", 1, number, value))
        for _ in range(2):
            node.deliver("c1", Produce("c1", 1, number, value, "all"))
        got = log(node)
        expect_equal(
            got,
            wanted,
            f"c1 sent the value {value!r} twice, with sequence number {number}; b1's log is wrong",
        )


@checks("13.5", "an out-of-order record is neither appended nor acknowledged", points=2, source=ONCE,
        look_at="which sequence number you expect next, and what you do with any other")  # fmt: skip
def leaves_no_gap(program):
    node, wanted = broker(program), []
    for number, is_next in ((1, False), (0, True), (2, False), (3, False), (1, True), (3, False), (2, True), (3, True)):
        got = produce(node, "c1", 1, number, "1")
        wanted += [record("c1", 1, number)] if is_next else []
        says(node, wanted, f"c1 sent sequence number {number} of epoch 1", NEXT_RECORD if is_next else None)
        expect(
            is_next or not got,
            f"c1 sent sequence number {number} ahead of an earlier one; b1 did not append it, but "
            f"acknowledged offset {got}",
        )


def changes_epochs(node, rule=None):
    """Let c1, which has two records of epoch 1 in the log, send records of older and newer epochs."""
    wanted = [record("c1", 1, 0), record("c1", 1, 1)]
    for epoch, number, is_next, why in (
        (2, 2, False, "c1 restarted, and sequence number 0 of epoch 2 has not arrived"),
        (2, 0, True, "c1 restarted, and this is its first record"),
        (2, 0, False, "a duplicate"),
        (1, 2, False, "epoch 1 is fenced off"),
        (2, 1, True, "the next record"),
        (4, 0, True, "c1 restarted twice"),
        (2, 2, False, "epoch 2 is fenced off"),
        (3, 0, False, "epoch 3 is fenced off"),
        (4, 1, True, "the next record"),
    ):
        produce(node, "c1", epoch, number)
        wanted += [record("c1", epoch, number)] if is_next else []
        says(node, wanted, f"c1 sent sequence number {number} of epoch {epoch} ({why})", rule)


@checks(
    "13.5",
    "a new producer epoch starts at sequence number 0 and fences off older epochs",
    points=2,
    source=ONCE,
    look_at="how you compare epochs as well as sequence numbers",
)
def ends_epochs(program):
    node = broker(program)
    for number in (0, 1):
        produce(node, "c1", 1, number)
    changes_epochs(node)
    changes_epochs(broker(program, record("c1", 1, 0), record("c1", 1, 1)), remembers_by_the_log)


@checks("13.5", "a duplicate of the producer's latest record is acknowledged like the original", points=3)
def answers_in_time(program):
    for story, node in (
        ("c1 sent sequence number 0", broker(program)),
        (
            "b1 became leader with c1's sequence number 0 uncommitted in its log, and c1 resent it",
            broker(program, record("c2", 1, 0), record("c1", 1, 0), record("c2", 1, 1), safe=1),
        ),
    ):
        for time in ("", " again"):
            before, got = log(node), produce(node, "c1", 1, 0)
            if "resent" in story:
                says(node, before, story, remembers_by_the_log)
            expect(not got,
                   f"{story}{time} with acks=all; b1 acknowledged it although no follower has the record",
                   rule=ACKS_ALL, look_at="how you compare the record's offset with self.watermark")  # fmt: skip
        copy_all(node)
        expect_true_acks(node, 0, len(log(node)), story)
        offset = log(node).index(record("c1", 1, 0))
        got = answers(node, "c1", 1, 0)
        expect(got and set(got) == {offset},
               f"{story} with acks=all, and now every broker has it; b1 acknowledged {got or 'nothing'}, "
            f"expected offset {offset}",
               rule=TRUE_ACK if got else ACKS_ALL,
               look_at="" if got else "what you put into self.pending, also for a duplicate")  # fmt: skip
        got = produce(node, "c1", 1, 0)
        expect(
            set(got) == {offset},
            f"{story}; a duplicate arrived after it was committed, and b1 acknowledged "
            f"{got or 'nothing'}, expected offset {offset}",
        )
    node = broker(program)
    for time in ("", " again"):
        got = produce(node, "c2", 1, 0, "1")
        expect(set(got) == {0},
               f"c2 sent sequence number 0{time} with acks=1; b1 acknowledged {got or 'nothing'}, expected "
            "offset 0 immediately",
               rule=TRUE_ACK if got else None if time else ACKS_ONE)  # fmt: skip
    written = [record("c1", 1, 0), record("c2", 1, 0), record("c1", 1, 1), record("c1", 2, 0), record("c1", 2, 1)]
    for committed in (0, 3):
        node = broker(program, *written, safe=committed)
        for epoch, number in ((1, 0), (1, 1), (2, 0), (1, 2), (2, 3), (3, 1)):
            before = len(node.sent)
            produce(node, "c1", epoch, number)
            expect_true_acks(
                node,
                before,
                committed,
                f"the log contains {short(written)}, and the high watermark is {committed}; c1 sent sequence "
                f"number {number} of epoch {epoch} with acks=all",
            )
        copy_all(node)
        expect_true_acks(node, 0, len(written), f"c1 sent old and out-of-order records, and then {short(written)} were committed")


@Requirement("a producer's latest record counts, however far back in the log it is")
def remembers_a_quiet_producer(program):
    """Expect the same treatment for c1 after many records from many other producers."""
    written = [record("c1", 2, 0), *(record(f"c{10 + at % 150}", 3, at // 150) for at in range(1_100))]
    node = broker(program, *written, safe=len(written))
    for epoch, number, offset, is_next, what in (
        (2, 0, 0, False, "a duplicate of that record"),
        (1, 0, None, False, "a record from its earlier epoch"),
        (2, 2, None, False, "a record that has overtaken the next one"),
        (2, 1, len(written), True, "its next record"),
    ):
        got, wanted = set(produce(node, "c1", epoch, number, "1")), {offset} - {None}
        added, due = log(node)[len(written) :], [record("c1", epoch, number)] * is_next
        expect(
            (added, got) == (due, wanted),
            f"the log has one record from c1, and then {len(written) - 1} from 150 other producers; c1 sent {what} "
            f"with acks=1. b1 appended {short(added)} and acknowledged {sorted(got) or 'nothing'}, expected "
            f"{short(due)} and {sorted(wanted) or 'nothing'}",
        )


@checks("13.5", "after a restart or a leader change, the log alone determines what is a duplicate", points=3,
        look_at="any state that you keep outside self.log, and which of its records you consider")  # fmt: skip
def remembers_by_the_log(program):
    wanted = [record("c1", 1, 0), record("c2", 1, 0), record("c1", 1, 1)]
    node = broker(program, *wanted, safe=1)
    for story in ("b1 became leader with records from the previous leader", "b1 crashed and restarted"):
        for copy in wanted:
            produce(node, *copy[:3])
            says(node, wanted, f"{story}; then a duplicate of {copy[3]} arrived")
        node.restart()
    remembers_a_quiet_producer(program)
    produce(node, "c1", 1, 1)
    lose_the_end(node, 1)
    for again in wanted[1:]:
        produce(node, *again[:3])
    says(
        node,
        wanted,
        "b1 truncated its log to one record and became leader again; the producers then resent the "
        "other records",
    )
    for count in (1, 2, 3):
        for first in (record("c1", 1, 1), record("c2", 1, 0)):
            for committed in (0, 1):
                forgets_replaced_records(program, count, first, committed)


def forgets_replaced_records(program, count, first, committed):
    """Let another leader replace b1's last two records with `count` others, and expect b1 to go by its new log."""
    node, old = broker(program), [record("c1", 1, number) for number in range(3)]
    for command in (old[0], old[0], old[1], old[2], old[2]):
        produce(node, *command[:3])
        if committed and command == old[0]:
            copy_all(node)
    new = [record("c2", 1, 0), old[1], record("c2", 1, 1)][:count]
    lose_the_end(node, 1, new)
    wanted = [old[0], *new]
    story = f"b1 appended {short(old)}, another leader replaced the last two with {short(new)}, and b1 leads again"
    for command in (first, old[1], old[2], record("c2", 1, 0), record("c2", 1, 1)):
        got = set(produce(node, *command[:3], "1"))
        wanted += [command] * (command not in wanted)
        story += f"; {command[0]} sent {command[3]}"
        says(node, wanted, story)
        offset, is_latest = wanted.index(command), command == [one for one in wanted if one[0] == command[0]][-1]
        expect(
            got == {offset} or not (got or is_latest),
            f"{story} with acks=1; b1 acknowledged {sorted(got) or 'nothing'}, expected offset {offset}",
        )


def lose_the_end(node, kept, added=()):
    """Let b2 lead for one epoch, in which b1 truncates its log to `kept` records and then fetches `added`."""
    view = node.observe()
    node.deliver("ctrl", Lead(view["version"] + 1, view["epoch"] + 1, "b2", frozenset(BROKERS)))
    while len(here := node.observe()["log"]) > kept:
        node.deliver("b2", Fetched(view["epoch"] + 1, len(here), here[-1].term, (), 0, kept))
        expect(len(node.observe()["log"]) < len(here), "b1 was told to truncate its log, but did not", rule=APPLIES)
    if added:
        records = tuple(Record(view["epoch"] + 1, command) for command in added)
        node.deliver("b2", Fetched(view["epoch"] + 1, kept, here[-1].term, records, view["watermark"], None))
    node.deliver("ctrl", Lead(view["version"] + 2, view["epoch"] + 2, "b1", frozenset(BROKERS)))


class Desk:
    """b1 beside a list of what it must have written, and whom it still has to answer."""

    def __init__(self, program):
        self.node, self.log, self.safe, self.waiting = broker(program), [], 0, set()

    def _say(self, draw, producer, epoch, number):
        said = record(producer, epoch, number)
        newest = max((command[1:3] for command in self.log if command[0] == producer), default=(0, -1))
        is_next = (epoch, number) == (newest[0], newest[1] + 1) or (epoch > newest[0] and number == 0)
        acks = draw.choice(("all", "all", "1"))
        got = produce(self.node, producer, epoch, number, acks)
        self.log += [said] if is_next else []
        says(self.node, self.log, f"{producer} sent sequence number {number} of epoch {epoch}")
        if is_next or (epoch, number) == newest:
            offset = self.log.index(said)
            wanted = {offset} if acks == "1" or offset < self.safe else set()
            expect(
                set(got) == wanted,
                f"{producer} sent sequence number {number} of epoch {epoch} with acks={acks}, and the "
                f"high watermark is {self.safe}; b1 acknowledged {got or 'nothing'}, expected "
                f"{list(wanted) or 'nothing yet'}",
            )
            self.waiting |= set() if wanted else {said}
        elif said not in self.log:
            expect(
                not got,
                f"{producer} sent sequence number {number} of epoch {epoch}; b1 acknowledged {got} "
                "although the record is not in its log",
            )

    def next_one(self, draw):
        producer = draw.choice(("c1", "c2"))
        epoch, number = max((command[1:3] for command in self.log if command[0] == producer), default=(1, -1))
        self._say(draw, producer, epoch, number + 1)

    again_next_one = next_one

    def copy(self, draw):
        if self.log:
            self._say(draw, *draw.choice(self.log[-4:])[:3])

    def old_epoch(self, draw):
        ended = sorted({command[:2] for command in self.log} - {max(c[:2] for c in self.log if c[0] == command[0]) for command in self.log})
        if ended:
            who = draw.choice(ended)
            self._say(draw, *who, sum(command[:2] == who for command in self.log))

    def new_epoch(self, draw):
        producer = draw.choice(("c1", "c2"))
        self._say(draw, producer, max((command[1] for command in self.log if command[0] == producer), default=0) + 1, draw.choice((0, 0, 1)))

    def anything(self, draw):
        self._say(draw, draw.choice(("c1", "c2")), draw.randint(1, 3), draw.randint(0, 3))

    def followers_fetch(self, draw):
        before = len(self.node.sent)
        copy_all(self.node)
        self.safe = len(self.log)
        for said in sorted(self.waiting):
            got, offset = answers(self.node, *said[:3], before), self.log.index(said)
            expect(
                offset in got,
                f"{said[3]} is now committed and {said[0]} is waiting; b1 acknowledged "
                f"{got or 'nothing'}, expected offset {offset}",
            )
        self.waiting = set()

    def crash(self, draw):
        self.node.restart()
        self.waiting = set()

    def another_leads(self, draw):
        kept = draw.randint(self.safe, len(self.log))
        lose_the_end(self.node, kept)
        self.log, self.waiting = self.log[:kept], set()


@checks("13.5", "records are appended and acknowledged as specified, under random duplicates and failures", points=3)
def any_messages(program):
    model_based_test(program, Desk, nodes=25, longest=40)


# -- 13.6 Who reads what -----------------------------------------------------------------------------


@Requirement("assign returns a dict that maps every partition, and nothing else, to a member")
def assigned(program, partitions, members, before):
    """What `assign` says, as a dict; every partition has a member that is there."""
    got = program.call("dealt", tuple(partitions), tuple(members), tuple(before.items()))
    is_map = isinstance(got, tuple) and all(isinstance(pair, tuple) and len(pair) == 2 for pair in got)
    asked = f"assign({list(partitions)}, {list(members)}, {before})"
    expect(is_map, f"{asked} returned {got!r}, expected a dict from partition to member ({COPY_NOTE})")
    turns = dict(got)
    expect(
        set(turns) == set(partitions),
        f"{asked} assigned the partitions {sorted(turns)}, expected {sorted(partitions)}",
    )
    strange = sorted(set(map(str, turns.values())) - set(members))
    expect(not strange, f"{asked} assigned a partition to {strange and strange[0]}, which is not a member")
    return turns, asked


def sizes(turns, members):
    """How many partitions each member has."""
    return {member: list(turns.values()).count(member) for member in members}


def most_that_stay(partitions, members, before):
    """How many partitions can stay where they were, at most, if the shares are fair."""
    least, more = divmod(len(partitions), len(members))
    had = sizes({partition: before.get(partition) for partition in partitions}, members)
    return sum(min(count, least) for count in had.values()) + min(more, sum(count > least for count in had.values()))


GROUPS = (
    ("abcd", "xy", {}),
    ("abc", "xy", {}),
    ("ab", "xyz", {}),
    ("abcd", "xyz", dict(zip("abcd", "xxyy", strict=True))),
    ("abcd", "x", dict(zip("abcd", "xxyy", strict=True))),
    ("abcdef", "xyz", dict(zip("abcdef", "xxxyyy", strict=True))),
    ("abcde", "xy", dict(zip("abcde", "yyyxx", strict=True))),
    ("abcde", "xyz", dict(zip("abcd", "zzzz", strict=True))),
    ("abc", "yz", dict(zip("abcde", "xxyyz", strict=True))),
    ("abc", "xy", dict(zip("abcghi", "xyyxxx", strict=True))),
    ("", "xy", {"a": "x"}),
    ("abcd", "yz", dict(zip("abcd", "xxyy", strict=True))),
    ([f"p{n}" for n in range(23)], [f"r{n}" for n in range(5, 12)], {f"p{n}": f"r{n % 4 + 8}" for n in range(2, 26)}),
)
"""Partitions, members, and who had what."""


def groups():
    """Small groups, and random ones."""
    draw = seeded_random("groups")
    yield from GROUPS
    for _ in range(trial().count(200)):
        names = [f"r{number}" for number in range(1, 7)]
        partitions, members = draw.sample("abcdefghijkl", draw.randint(1, 12)), draw.sample(names, draw.randint(1, 5))
        known = [name for name in "abcdefghijkl" if draw.random() < 0.8]
        few = draw.sample(names, draw.randint(1, 6))
        yield partitions, members, {name: draw.choice(few) for name in known}


@checks("13.6", "every partition has an owner, and the members' shares differ by at most one", points=2)
def deals_fairly(program):
    for partitions, members, before in groups():
        turns, asked = assigned(program, partitions, members, before)
        share = sizes(turns, members)
        expect(
            max(share.values()) - min(share.values()) <= 1,
            f"{asked} gave the members these numbers of partitions: {share}; they may differ by at most 1",
        )


@checks("13.6", "as few partitions as possible move", points=3, source=FAIR,
        look_at="which partitions each member keeps, and which members get the larger shares")  # fmt: skip
def moves_little(program):
    for partitions, members, before in groups():
        turns, asked = assigned(program, partitions, members, before)
        stay, most = sum(before.get(partition) == member for partition, member in turns.items()), most_that_stay(partitions, members, before)
        expect(
            stay == most,
            f"{asked} returned {turns}; the number of partitions that keep their owner is {stay}, but "
            f"the best balanced assignment keeps {most}",
        )


@checks("13.6", "the assignment does not depend on the order of the arguments", points=1,
        look_at="what you sort, and how you break ties")  # fmt: skip
def ignores_order(program):
    draw = seeded_random()
    for partitions, members, before in groups():
        turns, asked = assigned(program, partitions, members, before)
        shuffled = [draw.sample(list(given), len(given)) for given in (partitions, members, before.items())]
        again, reordered = assigned(program, *shuffled[:2], dict(shuffled[2]))
        expect(again == turns, f"{asked} returned {turns}, but {reordered} returned {again}")


# -- 13.7 Read, work, sign -----------------------------------------------------------------------------


def entries(*values):
    """Records with these values, as a reader gets them."""
    return tuple(Record(1, ("c1", 1, number, value)) for number, value in enumerate(values))


def told(transactions):
    """What was handed in, in words."""
    said = [
        f"a transaction with {', '.join(t.lines) or 'no lines'} and position {t.position} in "
        f"{t.partition} (generation {t.generation})"
        for t in transactions
    ]
    return " and ".join(said) or "nothing"


def member(program, generation=3, **positions):
    """accounts1, whose turn these partitions are, with the offsets where they go on."""
    node = node_harness(program, "Member", "accounts1", peers=("accounts", "accounts2", "b1"))
    node.deliver("accounts", Turn(1, generation, tuple(positions.items())))
    return node


def read(node, partition, offset, *values):
    """A broker answers with these records; the transactions that were sent then, each once."""
    before = len(node.sent)
    node.deliver("b1", On(partition, Consumed(offset, entries(*values))))
    return list(dict.fromkeys(message for to, message in node.sent[before:] if isinstance(message, Transaction)))


def expect_transaction(got, wanted, story):
    """Expect that `got` holds exactly the transaction `wanted`, and name the first field that differs."""
    expect(got, f"{story}; it sent no transaction, expected {told([wanted])}", rule=PROCESSED)
    expect(len(got) == 1, f"{story}; it sent {told(got)}, expected only {told([wanted])}", rule=hands_in_all)
    for name in ("generation", "partition", "position", "lines"):
        actual, expected = getattr(got[0], name), getattr(wanted, name)
        expect(actual == expected, f"{story}; its transaction has {name}={actual!r}, expected {expected!r}",
               look_at="how you collect the results of self.work" if name == "lines" else "",
               rule=hands_in_all)  # fmt: skip


@checks("13.7", "a transaction holds the generation, the partition, the offset after the batch and its output",
        points=2)  # fmt: skip
def hands_in_all(program):
    for values, lines in (
        (("parcel 1",), ("parcel 1",)),
        (("parcel 2", "letter 3", "parcel 4"), ("parcel 2", "parcel 4")),
        (("letter 5", "letter 6"), ()),
        (("letter 1", "parcel 9", "parcel 2", "parcel 9", "letter 4"), ("parcel 9", "parcel 2", "parcel 9")),
    ):
        got, wanted = read(member(program, lima=5, oslo=2), LIMA, 5, *values), Transaction(3, LIMA, 5 + len(values), lines)
        story = f"in generation 3, accounts1 read {', '.join(values)} from its position 5 in lima"
        expect_transaction(got, wanted, story)
    node = node_harness(program, "Tracker", "accounts1", peers=("accounts", "b1"))
    node.deliver("accounts", Turn(1, 3, ((LIMA, 0),)))
    got = read(node, LIMA, 0, "letter 1", "parcel 2")
    wanted = Transaction(3, LIMA, 2, ("letter 1 is on its way", "parcel 2 is on its way"))
    story = "a Tracker, whose self.work outputs a line for every record, read letter 1 and parcel 2 from its position 0"
    expect_transaction(got, wanted, story)
    node = node_harness(program, "Itemizer", "accounts1", peers=("accounts", "b1"))
    node.deliver("accounts", Turn(1, 3, ((LIMA, 0),)))
    got = read(node, LIMA, 0, "tea cups tea", "", "rice", "oil salt")
    wanted = Transaction(3, LIMA, 4, ("tea", "cups", "tea", "rice", "oil", "salt"))
    story = ("an Itemizer, whose self.work outputs a line for each word, read 'tea cups tea', '', 'rice' and "
             "'oil salt' from its position 0")  # fmt: skip
    expect_transaction(got, wanted, story)


@checks("13.7", "a consumer neither repeats nor skips a record, and keeps to its own partitions", points=2,
        look_at="how you compare the batch's partition and offset with self.positions")  # fmt: skip
def hands_in_the_next(program):
    node = member(program, lima=5, oslo=7)
    for partition, offset, why in (
        (LIMA, 4, "accounts1's position there is 5, so the response is stale"),
        (LIMA, 6, "accounts1's position there is 5, so it would skip a record"),
        (LIMA, 0, "accounts1's position there is 5, so the response is stale"),
        (PUNE, 0, "pune is not assigned to accounts1"),
        (OSLO, 5, "accounts1's position is 7 there (and 5 in lima)"),
    ):
        got = read(node, partition, offset, "parcel 1")
        expect(
            not got,
            f"a batch arrived for {partition} at offset {offset}, but {why}; it sent {told(got)}, "
            "expected nothing",
        )
    got = read(node, OSLO, 7, "parcel 1")
    expect(len(got) == 1,
           f"accounts1 received a batch at its position 7 in oslo; it sent {told(got)}, expected one "
        "transaction",
           rule=PROCESSED)  # fmt: skip
    got = read(node, LIMA, 4, "parcel 1", "parcel 2", "parcel 3")
    rest = Transaction(3, LIMA, 7, ("parcel 2", "parcel 3"))
    expect(
        set(got) <= {rest},
        "parcels 1 to 3 arrived for lima at offset 4, but accounts1's position is 5, so parcel 1 is already "
        f"billed; it sent {told(got)}, expected nothing or {told([rest])}",
    )


@checks("13.7", "a consumer's transactions in one generation never overlap", points=2,
        look_at="what you do while the partition has an open transaction")  # fmt: skip
def waits_for_the_answer(program):
    node = member(program, lima=5, oslo=2)
    first = read(node, LIMA, 5, "parcel 1")
    early = dict(node.observe()["positions"]).get(LIMA)
    for values in (("parcel 1", "parcel 2"), ("parcel 1", "parcel 2", "parcel 3")):
        got = read(node, LIMA, 5, *values)
        expect(
            set(got) <= set(first),
            f"accounts1 sent {told(first)} and got no response. After a longer batch from the same "
            f"offset, it sent {told(got)}; if both commit, parcel 1 is billed twice",
        )
    got = read(node, OSLO, 2, "parcel 7")
    story = "with a transaction open in lima, accounts1 read parcel 7 from its position 2 in oslo"
    expect_transaction(got, Transaction(3, OSLO, 3, ("parcel 7",)), story)
    for generation, position in ((3, 6), (4, 6), (4, 7)):
        node.deliver("accounts", Turn(1, generation, ((LIMA, position), (OSLO, 2))))
        got, wanted = read(node, LIMA, position, "parcel 8"), Transaction(generation, LIMA, position + 1, ("parcel 8",))
        expect(got == [wanted] or early == 5,
               f"accounts1 changed its position in lima from 5 to {early} before its transaction was committed; "
               f"after the commit, it read parcel 8 and sent {told(got)}, expected {told([wanted])}",
               rule=Requirement("on_batch leaves self.positions to the given code"))  # fmt: skip
        story = f"in generation {generation}, accounts1 read parcel 8 from its position {position} in lima"
        expect_transaction(got, wanted, story)
    node = member(program, lima=0)
    first, got = read(node, LIMA, 0, "letter 1"), read(node, LIMA, 0, "letter 1", "parcel 2")
    expect(set(got) <= set(first), f"accounts1 sent {told(first)} and got no response. After a longer batch, it sent {told(got)}")


def coordinator(program):
    """The coordinator of two members and one partition, and the number of its generation."""
    return node_harness(program, "SmallCoordinator", "accounts", peers=("accounts1", "accounts2", "b1"))


def turn(node):
    """Whose turn it is, as the coordinator says: (member, generation)."""
    return node.observe()["turns"][0][1], node.observe()["generation"]


def bill(node):
    """The position and the lines of the one partition."""
    view = node.observe()
    return dict(view["positions"])[LIMA], dict(view["bill"])[LIMA]


def counts(node, who, generation, position, lines, wanted, story, rule=None):
    """Hand in work, and expect this position and these lines afterwards."""
    node.deliver(who, Transaction(generation, LIMA, position, tuple(lines)))
    got = bill(node)
    expect(got == wanted,
           f"{story}; lima's position is {got[0]} and its bill contains {', '.join(got[1]) or 'nothing'}, "
        f"expected position {wanted[0]} and {', '.join(wanted[1]) or 'nothing'}",
           rule=rule)  # fmt: skip


@checks("13.7", "a transaction is committed once, however often it arrives", points=2,
        look_at="how you tell a duplicate from a new transaction")  # fmt: skip
def counts_once(program):
    node = coordinator(program)
    who, now = turn(node)
    for crash in (False, True):
        for position, lines, is_copy, wanted in (
            (2, ("p1",), False, (2, ("p1",))),
            (2, ("p1",), True, (2, ("p1",))),
            (3, (), False, (3, ("p1",))),
            (2, ("p1",), True, (3, ("p1",))),
            (5, ("p3", "p4"), False, (5, ("p1", "p3", "p4"))),
            (5, ("p3", "p4"), True, (5, ("p1", "p3", "p4"))),
            (6, ("p4",), False, (6, ("p1", "p3", "p4", "p4"))),
        ):
            wanted = (6, ("p1", "p3", "p4", "p4")) if crash else wanted
            story = f"{who} sent {' and '.join(lines) or 'no lines'} with position {position}"
            story += " again after the coordinator restarted" if crash else " again" if is_copy else ""
            counts(node, who, now, position, lines, wanted, story, None if crash or is_copy else COMMITS)
        node.restart()
        expect(bill(node) == wanted,
               f"lima's position and bill were {wanted} before the coordinator crashed, and are {bill(node)} now",
               rule=DURABLE)  # fmt: skip
    node = node_harness(program, "Coordinator", "accounts", peers=("accounts1", "b1"))
    wanted = {}
    for town, position in ((OSLO, 4), (LIMA, 4), (PUNE, 1)):
        node.deliver("accounts1", Transaction(1, town, position, ("p9", "p2", "p9")))
        wanted[town] = position, ("p9", "p2", "p9")
        view = node.observe()
        got = {name: (at, dict(view["bill"])[name]) for name, at in view["positions"] if at}
        expect_equal(
            got,
            wanted,
            f"accounts1 sent one transaction for each of {list(wanted)}; the positions and bills are wrong",
            rule=COMMITS,
        )


@checks("13.7", "a transaction from an old generation is rejected", points=3, look_at="transaction.generation")
def refuses_the_undead(program):
    node = coordinator(program)
    who, old = turn(node)
    counts(node, who, old, 1, ("p1",), (1, ("p1",)), f"{who} sent p1", COMMITS)
    node.fire(("absent", who))
    other, now = turn(node)
    counts(
        node,
        who,
        old,
        3,
        ("p2", "p3"),
        (1, ("p1",)),
        f"{who} timed out and lima was reassigned to {other}; then {who} came back and sent p2 and p3",
    )
    counts(node, other, now, 2, ("p2",), (2, ("p1", "p2")), f"{other}, the new owner of lima, sent p2", COMMITS)
    node.deliver(who, Present(1))
    node.fire(("absent", other))
    again, _ = turn(node)
    counts(
        node,
        who,
        old,
        3,
        ("p2", "p3"),
        (2, ("p1", "p2")),
        f"lima was reassigned to {again}; then a delayed transaction from {who} arrived, with p2 and p3 "
        f"and generation {old}",
    )


@checks("13.7", "the output and the position are persisted atomically", points=2,
        look_at="how often you call self.keep(), and when")  # fmt: skip
def counts_wholly(program):
    node = coordinator(program)
    who, now = turn(node)
    disk = dict(node.storage)
    node.deliver(who, Transaction(now, LIMA, 2, ("p1", "p2")))
    for effect in [effect for effect in node.effects if effect[0] == "save"]:
        disk = disk | effect[1]
        after = node_harness(program, "SmallCoordinator", "accounts", peers=("accounts1", "accounts2", "b1"), storage=disk)
        got = bill(after)
        expect(
            got in ((0, ()), (2, ("p1", "p2"))),
            f"the coordinator crashed while committing p1 and p2 from {who}; lima's position is "
            f"{got[0]} and its bill contains {', '.join(got[1]) or 'nothing'}, expected all of the "
            "transaction or none of it",
        )
    node.deliver(who, Transaction(now, LIMA, 3, ()))
    node.restart()
    got = bill(node)
    expect(got == (3, ("p1", "p2")),
           f"the coordinator committed p1 and p2, then a transaction with no lines and position 3, and crashed; lima's "
        f"position and bill are {got}, expected (3, ('p1', 'p2'))",
           rule=DURABLE)  # fmt: skip


class Reader:
    """accounts1 beside what it must have handed in."""

    def __init__(self, program):
        self.node = node_harness(program, "Member", "accounts1", peers=("accounts", "accounts2", "b1"))
        self.life, self.generation, self.positions, self.open = 1, 0, {}, {}

    def _turn(self):
        self.node.deliver("accounts", Turn(self.life, self.generation, tuple(self.positions.items())))

    def new_generation(self, draw):
        self.generation += 1
        self.positions = {town: self.positions.get(town, 0) + draw.randint(0, 2) for town in TOWNS if draw.random() < 0.6}
        self.open = {}
        self._turn()

    def answer(self, draw):
        for town in draw.sample(sorted(self.open), min(1, len(self.open))):
            self.positions[town] = self.open.pop(town).position
            self._turn()

    def read(self, draw):
        town, values = draw.choice(TOWNS), [draw.choice(("parcel", "letter")) + f" {draw.randint(1, 99)}" for _ in range(draw.randint(1, 3))]
        offset = max(0, self.positions.get(town, 0) - draw.choice((0, 0, 0, 0, 1)))
        got, was_open = read(self.node, town, offset, *values), self.open.get(town)
        billed = self.positions.get(town, offset) - offset
        if got and not was_open and 0 < billed < len(values):  # the rest of an overlapping batch may be used
            offset, values = offset + billed, values[billed:]
        if offset == self.positions.get(town) and not was_open:
            lines = tuple(value for value in values if value.startswith("parcel"))
            self.open[town] = Transaction(self.generation, town, offset + len(values), lines)
            story = f"with no transaction awaiting a response, accounts1 read {', '.join(values)} from the committed position {offset} in {town}"
            expect_transaction(got, self.open[town], story)
        else:
            place = (
                f"should be at position {self.positions[town]} there"
                if town in self.positions
                else "does not own that partition"
            )
            expect(
                set(got) <= {was_open},
                f"accounts1 received a batch for {town} at offset {offset}. It {place}, and should have "
                f"{told([was_open] if was_open else [])} open; it sent {told(got)}, expected no new "
                "transaction",
            )

    read_again = read_more = read

    def crash(self, draw):
        self.node.restart()
        self.life, self.positions, self.open = self.life + 1, {}, {}


class Office:
    """The coordinator beside the bill that it must have; messages arrive when they like."""

    def __init__(self, program):
        self.node = node_harness(program, "Coordinator", "accounts", peers=("accounts1", "accounts2", "accounts3", "b1"))
        self.positions, self.bill = dict.fromkeys(TOWNS, 0), dict.fromkeys(TOWNS, ())
        self.written, self.lives, self.count = {}, dict.fromkeys(("accounts1", "accounts2", "accounts3"), 1), 0

    def _generation(self):
        return self.node.observe()["generation"]

    def work(self, draw):
        town, now = draw.choice(TOWNS), self._generation()
        who, key = dict(self.node.observe()["turns"]).get(town), (now, town, self.positions[town])
        if who and key not in self.written:
            lines = tuple(f"parcel {self.count + place}" for place in range(1, draw.randint(1, 3)))
            self.count += len(lines)
            self.written[key] = who, Transaction(now, town, self.positions[town] + len(lines) + draw.randint(not lines, 1), lines)

    def arrives(self, draw):
        if not self.written:
            return
        who, work = self.written[draw.choice(sorted(self.written)[-4:])]
        town, now, before = work.partition, self._generation(), self.positions[work.partition]
        self.node.deliver(who, work)
        if work.generation == now and work.position > before:
            self.positions[town], self.bill[town] = work.position, self.bill[town] + work.lines
        view = self.node.observe()
        got, wanted = (dict(view["positions"])[town], dict(view["bill"])[town]), (self.positions[town], self.bill[town])
        expect(
            got == wanted,
            f"in generation {now}, with {town} at position {before}, {who} sent {told([work])}; the "
            f"position is now {got[0]} and the bill ends with {got[1][-3:]}, expected {wanted[0]} and "
            f"{wanted[1][-3:]}",
        )

    work_again, arrives_again = work, arrives

    def silence(self, draw):
        timers = sorted(timer for timer in self.node.timers if timer[0] == "absent")
        if timers:
            self.node.fire(draw.choice(timers))

    def presence(self, draw):
        who = draw.choice(sorted(self.lives))
        self.lives[who] += draw.random() < 0.3
        self.node.deliver(who, Present(self.lives[who]))

    def crash(self, draw):
        self.node.restart()


@checks("13.7", "the consumer is correct under random assignments, batches and crashes", points=2)
def any_turns(program):
    model_based_test(program, Reader, nodes=20, longest=40)


@checks("13.7", "the bill is correct under delayed and duplicate transactions and crashes", points=2)
def any_work(program):
    model_based_test(program, Office, nodes=20, longest=60)


OFFICE = System.of({"b1": "Shelf", "accounts": "SmallCoordinator", "accounts1": "Member", "accounts2": "Member"})


def generations_to(last):
    """Bounds a search: no later generation, and nobody boots a third time."""
    return lambda _, view: view.get("generation", 0) <= last and view.get("life", 0) <= 2


@checks("13.7", "each parcel is billed exactly once under model checking", points=4)
def once_in_any_order(program):
    model_check(program, OFFICE, Bounds(restarts=1, cuts=True, within=generations_to(2)), "two generations, with a crash")
    model_check(program, OFFICE, Bounds(within=generations_to(3)), "three generations")
    walks(program, OFFICE, count=300, limits=Walk(steps_max=120, timers=40, restarts=2, cuts=2, duplicates=True))


# -- Part G: the whole group ---------------------------------------------------------------------------


LOG_INVARIANTS = COMMITTED_RECORDS | {"there is one offset": Requirement("each record is in the log once")}


def service(each, gap_ms):
    """Three machines with the lists of three towns, a group of three readers, and so many parcels and letters a town."""
    nodes = dict.fromkeys(BROKERS, "Machine") | {"ctrl": "Board", "accounts": "Coordinator"}
    nodes |= {f"accounts{number}": "Member" for number in (1, 2, 3)}
    work = {town: [("produce", None, f"{'letter' if number % 4 == 0 else 'parcel'} {town} {number}") for number in range(1, each + 1)] for town in TOWNS}
    return System.of(nodes, client="Counter", workload=work, gap_ms=gap_ms)


def charged_once(run):
    """When all has been calm: each parcel that was handed in is on the bill of its town once, and in order."""
    bills = dict(run.observe("accounts")["bill"])
    for town in TOWNS:
        made = [operation for operation in run.history if operation.client == town]
        late = next((operation for operation in made if operation.outcome != "ok"), None)
        expect(late is None, f"2.5 s after the last fault, {late} is still not acknowledged", rule=COMPLETES)
        wanted, got = [operation.value for operation in made if operation.value.startswith("parcel")], list(bills[town])
        odd = next((value for value in wanted if got.count(value) != 1), None)
        expect(
            odd is None,
            f"2.5 s after the last fault, {odd} is on the bill {got.count(odd)} times, expected once",
        )
        expect_equal(
            got,
            wanted,
            f"the bill for {town} is wrong",
            rule=Requirement("a bill lists exactly the parcels that were produced, in order"),
        )


@checks("13.G", "each parcel is billed exactly once despite leader crashes and paused consumers", points=4,
        invariants=LOG_INVARIANTS)  # fmt: skip
def charges_once(program):
    def play(run):
        draw = seeded_random(run.seed)
        for time_ms in (200, 1_000):
            leader, reader = draw.choice(BROKERS), draw.choice(("accounts1", "accounts2", "accounts3"))
            run.at(time_ms + draw.randint(0, 100), run.crash, leader).at(time_ms + 500, run.restart, leader)
            run.at(time_ms + draw.randint(0, 200), run.pause, reader).at(time_ms + 700, run.resume, reader)
        run.at(draw.randint(300, 1_500), run.crash_within, "accounts", draw.randint(1, 3)).at(1_900, run.restart, "accounts")
        run.run(2_000)
        calm(run)
        run.run(4_500)
        charged_once(run)

    link = Link(delay_ms=(1, 8), loss=0.03, duplication=0.05, tail=0.02, tail_ms=200)
    scenarios(program, service(16, gap_ms=140), play, runs=5, link=link, needs=("restart",))


@checks("13.G", "each record is in the log once under random schedules", points=2, invariants=COMMITTED_RECORDS)
def logged_once(program):
    nodes = {"b1": "LastingBroker", "b2": "LastingBroker", "ctrl": "Controller"}
    system = System.of(nodes, client="Producer", workload={"c1": [("produce", None, "x"), ("produce", None, "y")], "c2": [("produce", None, "z")]})
    for demotions in (None, 3):
        walks(program, system, count=150, limits=Walk(steps_max=120, timers=40, restarts=1, duplicates=True, demotions=demotions))
