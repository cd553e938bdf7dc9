"""Lab 02a, public checks. The grader runs them with other seeds, and adds hidden checks."""

from __future__ import annotations

from itertools import product

from given import Clerk, Letter, Order

from labkit import Link, Requirement, System, Violation, Walk, checks, expect, node_harness, scenarios, walks
from labkit.testing import Stream

LAMPORT = "Lamport 1978"
KULKARNI = "Kulkarni et al. 2014"
ANY_ORDER = Walk(steps_max=70, duplicates=True, timers=30)
LATE = Link(delay_ms=(1, 25), duplication=0.1, tail=0.15, tail_ms=120)
EVENT_NAMES = {"works": "local event", "sends": "send", "gets": "receive"}


def clerk(program, role, id="n1", count=3):
    """A clerk among `count` of them."""
    everyone = [f"n{number}" for number in range(1, count + 1)]
    return node_harness(program, role, id, peers=[other for other in everyone if other != id])


def works(node):
    """The clerk has an event of its own (work, or a letter to somebody): its stamp."""
    node.fire("next")
    return node.observe()["log"][-1].stamp


def gets(node, source, stamp, number=1):
    """The clerk gets a letter with this stamp: the stamp of the receipt."""
    node.deliver(source, Letter(number, stamp))
    return node.observe()["log"][-1].stamp


def unsaved(name, stored, returned):
    """Return advice if the clock `name` holds another value than the one that was returned, and "" otherwise."""
    return "" if stored == returned else f"whether you update {name}: it was {stored} after you returned {returned}"


# -- 2.1 Lamport's clock ---------------------------------------------------------------------------


@checks(
    "2.1",
    "a receive has a higher timestamp than its send",
    points=2,
    source=f"{LAMPORT}, IR2",
)
def lamport_believes_letters(program):
    node = clerk(program, "LamportClerk")
    for received in (7, 7, 30, 1_000, 12):
        now = gets(node, "n3", received)
        expect(
            now > received,
            f"n1 received a message with timestamp {received}, and timestamped the receive {now}, expected more "
            f"than {received}",
            look_at="how the new value depends on the argument `received`",
        )
        stored, later = node.observe()["time"], works(node)
        expect(
            later > received,
            f"n1 timestamped a receive {now}, and its next event {later}, expected more than {now}",
            look_at=unsaved("self.time", stored, now),
            rule=lamport_goes_on,
        )


@checks("2.1", "every event advances the clock", points=1, source=f"{LAMPORT}, IR1")
def lamport_goes_on(program):
    node, before = clerk(program, "LamportClerk"), 0
    for received in (None, None, 1, None, 2, 2, None, 40, 3, None):
        stored = node.observe()["time"]
        now = works(node) if received is None else gets(node, "n2", received)
        what = "had a local event" if received is None else f"received a message with timestamp {received}"
        expect(
            now > before,
            f"n1's previous timestamp was {before}; it then {what}, and timestamped that event {now}, expected more "
            f"than {before}",
            look_at=unsaved("self.time", stored, before),
        )
        before = now


@checks("2.1", "the new timestamp is the smallest integer greater than both self.time and received", points=1)
def lamport_counts_by_one(program):
    node, time = clerk(program, "LamportClerk"), 0
    for received in (None, 5, 5, None, 9, 4, 4, None, 30):
        now = works(node) if received is None else gets(node, "n2", received)
        before, time = time, max(time, received or 0) + 1
        said = "a local event" if received is None else f"the receipt of a message with timestamp {received}"
        expect(now == time, f"n1's previous timestamp was {before}, and {said} was timestamped {now}, expected {time}")
    for ahead in (0, -1, 1, 0, 0, 2, -2, 100_000, -100_000, 0):
        received, before = time + ahead, time
        now, time = gets(node, "n3", received), max(time, received) + 1
        expect(
            now == time,
            f"n1's previous timestamp was {before} when a message with timestamp {received} arrived; the receive was "
            f"timestamped {now}, expected {time}",
        )


# -- 2.2 Vector clocks -----------------------------------------------------------------------------


def expect_vector(node, source, received, before, wanted):
    """Run one event on a node whose last timestamp was `before`, and compare the new vector with `wanted`."""
    seen = node.observe()
    place = seen["place"]
    got = works(node) if received is None else gets(node, source, received)
    event = "had a local event" if received is None else f"received the vector {received}"
    what = f"{node.id}'s previous timestamp was {before}, with self.place {place}, and it {event}; the new vector is {got}"
    is_vector = isinstance(got, tuple) and len(got) == len(wanted)
    expect(is_vector, f"{what}, expected {wanted}", rule=Requirement("the result is a tuple with one entry per node"))
    wrong = [at for at in range(len(wanted)) if got[at] != wanted[at]]
    if advice := unsaved("self.vector", seen["vector"], before):
        rule = Requirement("self.vector holds the timestamp of the latest event", advice)
    elif wrong == [place]:
        rule = Requirement("every event adds exactly 1 to the node's own entry")
    elif received is None:
        rule = Requirement("a local event increments only the node's own entry, at index self.place")
    else:
        rule = Requirement("a receive takes the element-wise maximum, and then increments only the node's own entry")
    expect(not wrong, f"{what}, expected {wanted}; they differ at index {', '.join(map(str, wrong))}", rule=rule)


@checks("2.2", "a local event increments the node's own entry", points=1)
def vector_counts_own(program):
    for id, *peers in (("n1", "n2", "n3"), ("n2", "n1", "n3"), ("bob", "eve", "ada", "n1", "zoe")):
        node, everyone = node_harness(program, "VectorClerk", id, peers=peers), sorted([id, *peers])
        for number in (1, 2, 3):
            before, wanted = (tuple(n if member == id else 0 for member in everyone) for n in (number - 1, number))
            expect_vector(node, None, None, before, wanted)


@checks("2.2", "a receive merges the vectors and increments its own entry", points=2)
def vector_merges(program):
    node, known = clerk(program, "VectorClerk", "n2"), (0, 0, 0)
    for received in ((1, 0, 0), (1, 0, 4), None, (3, 1, 2), (0, 0, 9), (9, 2, 9), None, (2, 0, 1)):
        before = known
        merged = known if received is None else tuple(map(max, known, received))
        known = (merged[0], merged[1] + 1, merged[2])
        expect_vector(node, "n1", received, before, known)
    for id, *peers in (("n2", "n1"), ("n10", "n1", "n2", "n3"), ("n3", "n1", "n10", "n2", "n4", "n5", "n6")):
        node, everyone = node_harness(program, "VectorClerk", id, peers=peers), sorted([id, *peers])
        place, known = everyone.index(id), (0,) * len(everyone)
        for turn, peer in enumerate(peers * 2):
            # Some entries are ahead and some behind. No sender is ahead in the receiver's own entry.
            changes = [0 if at == place else (9, -1, 0, 1)[(at + turn) % 4] for at in range(len(known))]
            received = tuple(max(0, count + change) for count, change in zip(known, changes, strict=True))
            for _ in range(2):  # a duplicate is an event too
                before = known
                known = tuple(max(known[at], received[at]) + (at == place) for at in range(len(known)))
                expect_vector(node, peer, received, before, known)


# -- 2.3 Before, after, or neither -------------------------------------------------------------------


def expect_order(program, left, right, wanted):
    got = program.call("compare", left, right)
    expect(
        isinstance(got, Order),
        f"compare({left}, {right}) returned {got!r}, expected Order.BEFORE, Order.AFTER, Order.SAME or "
        "Order.CONCURRENT",
        rule=Requirement("compare returns a member of Order"),
    )
    expect(got == wanted, f"compare({left}, {right}) returned {got.name}, expected {wanted.name}")


def pairs():
    """All pairs of vectors of three clerks with up to 2 events each, and of five with up to 1.

    Then other lengths with larger entries, in which one or two entries differ.
    """
    for size, most in ((3, 2), (5, 1)):
        yield from product(product(range(most + 1), repeat=size), repeat=2)
    for size, count in ((1, 9), (2, 999), (4, 99), (7, 9), (12, 9)):
        for up, down, step in product((0, size // 2, size - 1), (None, 0, size - 1), (1, 50)):
            left = tuple(count + (place == down) for place in range(size))
            yield left, tuple(count + step * (place == up) for place in range(size))


def less(left, right):
    """The definition: at most as large in each place, and not the same."""
    return left != right and all(a <= b for a, b in zip(left, right, strict=True))


@checks("2.3", "of two different vectors, one that is not larger in any entry is BEFORE, and the other AFTER", points=1)
def compare_before(program):
    for left, right in pairs():
        if less(left, right):
            expect_order(program, left, right, Order.BEFORE)
            expect_order(program, right, left, Order.AFTER)


@checks("2.3", "two vectors are CONCURRENT if each is larger in some entry", points=2)
def compare_concurrent(program):
    for left, right in pairs():
        if left != right and not less(left, right) and not less(right, left):
            expect_order(program, left, right, Order.CONCURRENT)


@checks("2.3", "equal vectors are the SAME", points=1)
def compare_same(program):
    for vector in product(range(3), repeat=3):
        expect_order(program, vector, tuple(vector), Order.SAME)
    for vector in ((0,), (7, 1_000), (300, 0, 12, 300), tuple(range(995, 1_002))):
        expect_order(program, vector, tuple(count + 0 for count in vector), Order.SAME)


# -- 2.4 Hybrid clocks -----------------------------------------------------------------------------


def hybrid(program, wall_ms):
    node = clerk(program, "HybridClerk")
    node.pass_ms(wall_ms)
    return node


FIGURE_5 = f"{KULKARNI}, figure 5"
NEW_L = Requirement("the new l is the maximum of the old l, the received l and the physical time", source=FIGURE_5)
C_RESETS = Requirement("c is 0 if the physical time is greater than the old l and the received l", source=FIGURE_5)
C_COUNTS = Requirement(
    "if the new l equals the old l or the received l, the new c is the highest c seen with that l, plus one",
    source=FIGURE_5,
)


def expect_hybrid(node, received, wanted):
    """Run a local event, or a receive of the pair `received`, and compare the timestamp with `wanted`."""
    seen = node.observe()
    stored, before = (seen["l"], seen["c"]), seen["log"][-1].stamp if seen["log"] else (0, 0)
    got = works(node) if received is None else gets(node, "n3", received)
    event = "a local event occurs" if received is None else f"a message with {received} arrives"
    what = (
        f"the hybrid clock is {before}, the physical clock reads {node.now_us // 1000} ms, and {event}; "
        f"the timestamp is {got}, expected {wanted}"
    )
    expect(isinstance(got, tuple) and len(got) == 2, what, rule=Requirement("the result is the pair (l, c)"))
    if advice := unsaved("(self.l, self.c)", stored, before):
        expect(got == wanted, what, advice, rule=Requirement("self.l and self.c hold the latest timestamp"))
    expect(got[0] == wanted[0], f"{what}: l differs", rule=NEW_L)
    expect(got[1] == wanted[1], f"{what}: c differs", rule=C_COUNTS if wanted[1] else C_RESETS)


@checks("2.4", "the clock follows physical time when it advances", points=1)
def hybrid_follows_the_wall(program):
    node = hybrid(program, 100)
    for wall, wait in ((100, 7), (107, 1), (108, 900)):
        expect_hybrid(node, None, (wall, 0))
        node.pass_ms(wait)
    expect_hybrid(node, (700, 3), (1008, 0))


@checks("2.4", "the counter advances when physical time does not", points=2)
def hybrid_counts(program):
    node = hybrid(program, 100)
    for number, step_ms in enumerate((0, 0.4, 0.4, -30, 29)):
        node.pass_ms(step_ms)
        expect_hybrid(node, None, (100, number))


@checks("2.4", "a receive is later than its send and all earlier local events", points=2)
def hybrid_receives(program):
    cases = (
        ((180, 4), (180, 5)),  # the message is ahead
        ((180, 2), (180, 6)),  # both have the same l, and the local counter is higher
        ((180, 9), (180, 10)),  # both have the same l, and the message's counter is higher
        ((120, 7), (180, 11)),  # the message is behind
        ((181, 0), (181, 1)),  # the message is ahead, with a counter of 0
    )
    node = hybrid(program, 100)
    for received, wanted in cases:
        expect_hybrid(node, received, wanted)
    node.pass_ms(81)
    expect_hybrid(node, (150, 3), (181, 2))
    node.pass_ms(19)
    expect_hybrid(node, (200, 4), (200, 5))
    # Every ordering of the local l, the received l and physical time, with a lower, equal and higher c.
    for own, theirs in product((199, 200, 201, 202), (198, 199, 200, 201, 90_000)):
        for count, step_ms in ((0, -50), (5, 3), (70_000, 1)):
            node = hybrid(program, 100)
            gets(node, "n2", (own, 4))
            node.pass_ms(100)
            wanted = max((200, 0), (own, 6), (theirs, count + 1))
            expect_hybrid(node, (theirs, count), wanted)
            node.pass_ms(step_ms)
            expect_hybrid(node, None, max((200 + step_ms, 0), (wanted[0], wanted[1] + 1)))


# -- Part C: the clocks together -------------------------------------------------------------------


def clerks(count, role):
    return System.of(count, role)


def logs_of(run):
    return {id: run.observe(id)["log"] for id in run.system.node_ids}


def past_of(logs):
    """Every event as (id, entry, its past), causes first; a past is a set of events, as bits.

    What happened before what is read from the logs' order and from who got whose letter, and not
    from any stamp.
    """
    found, sent = [], {}
    seen, last = dict.fromkeys(logs, 0), dict.fromkeys(logs, 0)
    waiting = list(logs)
    while waiting:
        id = waiting.pop(0)
        while seen[id] < len(logs[id]):
            entry = logs[id][seen[id]]
            letter = entry.writer, entry.number
            if entry.kind == "gets" and letter not in sent:
                waiting.append(id)  # go on with it when the letter has been sent
                break
            past = last[id] | (sent[letter] if entry.kind == "gets" else 0)
            last[id] = past | 1 << len(found)
            if entry.kind == "sends":
                sent[letter] = last[id]
            found.append((id, entry, past))
            seen[id] += 1
    return found


def told(id, entry):
    letter = "" if entry.kind == "works" else f" of message {entry.number} from {entry.writer}"
    return f"{id}'s {EVENT_NAMES[entry.kind]}{letter} with timestamp {entry.stamp}"


def keeps_the_clock_condition(run):
    """The judge: is each event later than all in its past?"""
    events = past_of(logs_of(run))
    for id, entry, past in events:
        for number, (other, earlier, _) in enumerate(events):
            if past >> number & 1 and not earlier.stamp < entry.stamp:
                what = (
                    f"{told(other, earlier)} happened before {told(id, entry)}, so its timestamp must be "
                    "smaller"
                )
                if told(other, earlier) == told(id, entry):
                    what = f"{told(id, entry)} happened twice, but a later event needs a larger timestamp"
                return Violation("the clock condition", what)
    return None


def tells_before_from_concurrent(run):
    """The judge: are vectors ordered exactly as the events are?"""
    events = past_of(logs_of(run))
    for id, entry, past in events:
        for number, (other, earlier, _) in enumerate(events):
            happened_before = bool(past >> number & 1)
            if happened_before != less(earlier.stamp, entry.stamp):
                said = "happened before" if happened_before else "did not happen before"
                what = f"{told(other, earlier)} {said} {told(id, entry)}, but the vectors say otherwise"
                return Violation("a vector is smaller if and only if its event happened before", what)
    return None


def compared_rightly(run):
    """The judge: does the learner's compare say of these events what the logs say?"""
    events = past_of(logs_of(run))[:16]
    for at, (id, entry, past) in enumerate(events):
        for number, (other, earlier, _) in enumerate(events[:at]):
            wanted = Order.BEFORE if past >> number & 1 else Order.CONCURRENT
            got = run.program.call("compare", earlier.stamp, entry.stamp)
            if got != wanted:
                what = (
                    f"for {told(other, earlier)} and {told(id, entry)}, compare returned {got}, expected "
                    f"{wanted}"
                )
                return Violation("compare agrees with happens-before", what)
    return None


@checks(
    "2.C",
    "Lamport clocks satisfy the clock condition",
    points=2,
    source=f"{LAMPORT}: clock condition",
    not_shown="that a smaller timestamp implies happens-before",
)
def lamport_clock_condition(program):
    walks(program, clerks(3, "LamportClerk"), count=40, limits=ANY_ORDER, judge=keeps_the_clock_condition)


@checks(
    "2.C",
    "vector clocks capture happens-before exactly",
    points=3,
)
def vector_clock_condition(program):
    for count in (2, 3, 5):
        walks(
            program,
            clerks(count, "VectorClerk"),
            count=20,
            limits=ANY_ORDER,
            judge=tells_before_from_concurrent,
        )


@checks("2.C", "compare agrees with happens-before in simulated runs", points=1)
def compare_on_events(program):
    walks(program, clerks(3, "VectorClerk"), count=40, limits=ANY_ORDER, judge=compared_rightly)


def stays_near(run):
    """The judge: is l the latest wall time in the event's past, and c no more than it must be?"""
    events = past_of(logs_of(run))
    for id, entry, past in events:
        known = [earlier for number, (_, earlier, _) in enumerate(events) if past >> number & 1]
        latest = max(one.wall for one in [entry, *known])
        if entry.stamp[0] != latest:
            what = f"{told(id, entry)}: the highest physical time in its causal past is {latest}"
            return Violation("l is the highest physical time in the event's causal past", what)
        count = sum(earlier.stamp[0] == latest for earlier in known)
        if not 0 <= entry.stamp[1] <= count:
            what = f"{told(id, entry)}: only {count} events in its causal past have the same l"
            return Violation("c is at most the number of earlier events with the same l", what)
    return None


def wrong_clocks(run, until_ms=400):
    """Skew and drift for each clerk, and now and then a clock that is set, forward or back."""
    chance = Stream(run.seed, "wrong clocks")
    ids = run.system.node_ids
    for at_ms in (0, 50, 100, 150, 200):
        for id in ids if at_ms == 0 else [chance.choice(ids)]:
            skew, drift = chance.between(0, 120), chance.between(-50_000, 50_000)
            run.at(
                at_ms, lambda id=id, skew=skew, drift=drift: run.set_clock(id, skew_ms=skew, drift_ppm=drift)
            )
    run.run(until_ms)
    expect(
        all(len(log) >= Clerk.events for log in logs_of(run).values()),
        "a node logged fewer events than expected",
    )


@checks(
    "2.C",
    "hybrid clocks satisfy the clock condition despite skew and drift",
    points=2,
    source=f"{KULKARNI}, section 3",
)
def hybrid_clock_condition(program):
    scenarios(
        program,
        clerks(3, "HybridClerk"),
        wrong_clocks,
        runs=30,
        link=LATE,
        judge=keeps_the_clock_condition,
        needs=("clock", "late"),
    )


HYBRID_BOUNDS = {
    name: Requirement(name, source=f"{KULKARNI}, section 3")
    for name in (
        "l is the highest physical time in the event's causal past",
        "c is at most the number of earlier events with the same l",
    )
}


@checks(
    "2.C",
    "a hybrid clock stays close to physical time, and its counter stays bounded",
    points=2,
    invariants=HYBRID_BOUNDS,
    source=f"{KULKARNI}, section 3",
    not_shown="that the physical clocks themselves are accurate",
)
def hybrid_stays_near(program):
    scenarios(
        program,
        clerks(4, "HybridClerk"),
        wrong_clocks,
        runs=60,
        link=LATE,
        judge=stays_near,
        needs=("clock", "duplication"),
    )
