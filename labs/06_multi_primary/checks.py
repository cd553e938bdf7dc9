"""Public checks for lab 06a: write conflicts.

The grader runs them with other seeds, and adds hidden checks.
"""

from __future__ import annotations

from itertools import permutations, product

from given import (
    Dotted,
    DottedSiblings,
    Got,
    Siblings,
    Stamped,
    Version,
    VersionVector,
    as_pairs,
    held,
    joined,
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
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Stream, trial

PARKER = "Parker et al. 1983"
DOTS = "Preguiça, Baquero, Almeida et al. 2010"
SHAPIRO = "Shapiro, Preguiça, Baquero & Zawirski 2011"
REPLICAS = ("n1", "n2", "n3", "n10")
VALUES = ("milk", "", (), None)
EPOCH_MS = 1_700_000_000_000
HOSTILE = Link(delay_ms=(1, 20), loss=0.15, duplication=0.2, tail=0.1, tail_ms=120)

ONE_OF_THE_TWO = Requirement("merge returns one of the two writes, unchanged", look_at="the value that you return")
NO_NEW_VERSIONS = Requirement(
    "merge returns only versions of the two states, unchanged",
    look_at="what you put into the result",
)


def call(program, value, method, *given, kind=None):
    """The learner's method of a given value; what comes back must be of the same kind."""
    got = program.call("call_method", value, method, *given)
    kind = kind or type(value)
    expect(
        isinstance(got, kind),
        f"{method} returned {got!r}, expected a value of type {kind.__name__}",
        rule=Requirement(f"{method} returns a value of type {kind.__name__}"),
    )
    return got


class Scenario:
    """A sequence of calls to one method, whose failure names the first call that returned a wrong result.

    `expect_correct(state, *arguments, result)` judges one call. It runs only after an assertion has failed,
    so a check does not fail for a mistake that its own assertions do not depend on.
    """

    def __init__(self, program, method, expect_correct):
        self.program, self.method, self.expect_correct, self.calls = program, method, expect_correct, []

    def call(self, state, *arguments):
        result = call(self.program, state, self.method, *arguments)
        self.calls.append((state, *arguments, result))
        return result

    def expect(self, condition, what):
        if not condition:
            for one in self.calls:
                self.expect_correct(*one)
        expect(condition, what)


def expect_laws(program, values, count):
    """Merging any of these values is commutative, associative and idempotent."""
    draw = seeded_random("laws")
    for _ in range(trial().count(count)):
        a, b, c = (draw.choice(values) for _ in range(3))
        ab = call(program, a, "merge", b)
        ba = call(program, b, "merge", a)
        expect(
            ab == ba,
            f"merge is not commutative: merging {a} with {b} gives {ab}, but the opposite order gives {ba}",
            rule=Requirement("merge is commutative"),
        )
        for one in (a, b):
            again = call(program, ab, "merge", one)
            expect(
                again == ab,
                f"merge is not idempotent: {ab} already includes {one}, but merging it again gives {again}",
                rule=Requirement("merge is idempotent"),
            )
        left, right = call(program, ab, "merge", c), call(program, a, "merge", call(program, b, "merge", c))
        expect(
            left == right,
            f"merge is not associative: for {a}, {b} and {c}, one grouping gives {left} and the other "
            f"gives {right}",
            rule=Requirement("merge is associative"),
        )


# -- 6.1 Last writer wins ------------------------------------------------------------------------


def stamped(time_ms, writer="n1"):
    """A write; what is written follows from the stamp, as in life."""
    value = None if time_ms % 7 == 0 else (("a", time_ms),) if time_ms % 5 == 0 else f"{writer} at {time_ms}"
    return Stamped(time_ms, writer, value)


@checks(
    "6.1", "the later timestamp wins, in either merge order", points=1, look_at="which fields you compare"
)
def later_time_wins(program):
    for early, late in ((1, 2), (99, 100), (7, 8), (4, 700), (-3, 7), (-5, 0), (-9, -2)):  # a clock may be slow
        for writers in (("n1", "n2"), ("n2", "n1"), ("n3", "n3")):
            one, two = stamped(early, writers[0]), stamped(late, writers[1])
            for a, b in ((one, two), (two, one)):
                got = call(program, a, "merge", b)
                expect(
                    got == two,
                    f"merging {a} with {b} gave {got}, expected the write with the later timestamp, {late}",
                    rule=None if got in (a, b) else ONE_OF_THE_TWO,
                )
    for old, new in product(VALUES, repeat=2):
        one, two = Stamped(EPOCH_MS, "n2", old), Stamped(EPOCH_MS + 1, "n1", new)
        for a, b in ((one, two), (two, one), (two, two), (Stamped(), two)):
            got = call(program, a, "merge", b)
            expect(
                got == two,
                f"merging {a} with {b} gave {got}, expected the later write, {two}",
                look_at="where your code uses the values: only time_ms and writer decide" if got in (a, b) else "",
                rule=None if got in (a, b) else ONE_OF_THE_TWO,
            )


@checks(
    "6.1",
    "the higher writer id breaks a tie between timestamps",
    points=2,
    look_at="the case of equal timestamps",
)
def ties_go_to_the_writer(program):
    for lower, higher in (("n1", "n2"), ("n10", "n9"), ("n12", "n21"), ("a", "b")):
        for low, high in (("z", "a"), (None, "a"), ("a", None), ((("a", 1),), "a"), ("a", "a"), ("a", "")):
            time_ms = 0 if lower == "a" else 5
            one, two = Stamped(time_ms, lower, low), Stamped(time_ms, higher, high)
            for a, b in ((one, two), (two, one)):
                got = call(program, a, "merge", b)
                expect(
                    got == two,
                    f"merging {a} with {b} gave {got}; every replica must pick the same winner in "
                    f"either order, and {higher!r} > {lower!r} as strings",
                    rule=None if got in (a, b) else ONE_OF_THE_TWO,
                )


@checks("6.1", "merging timestamped values is commutative, associative and idempotent", points=1)
def stamps_merge_lawfully(program):
    values = [stamped(time_ms, writer) for time_ms in range(8) for writer in REPLICAS]
    expect_laws(program, values, 60)


# -- 6.2 Version vectors -------------------------------------------------------------------------


def vector(**counts):
    return VersionVector(as_pairs(counts))


def version(**counts):
    """A version; its value follows from its vector, as in life."""
    return Version(vector(**counts), " ".join(f"{id}:{number}" for id, number in sorted(counts.items())))


def siblings(*versions):
    return Siblings(frozenset(versions))


def versions_text(versions):
    """Format versions for a failure message."""
    return f"[{'; '.join(sorted(f'{v.value!r} with vector {dict(v.vector.counts)}' for v in versions))}]"


def expect_merge(program, one, two, wanted, why):
    """Both orders of the merge give `wanted`. A failure names the rule that the result breaks."""
    results = [(a, b, call(program, a, "merge", b)) for a, b in ((one, two), (two, one))]
    is_one_way = any(got == wanted for _, _, got in results)
    for a, b, got in results:
        if got == wanted:
            continue
        what = (
            f"merging {versions_text(a.versions)} with {versions_text(b.versions)} gave "
            f"{versions_text(got.versions)}, expected {versions_text(wanted.versions)}: {why}"
        )
        lost = wanted.versions - set(got.versions)
        expect(set(got.versions) <= a.versions | b.versions, what, rule=NO_NEW_VERSIONS)
        expect(not lost or a != b, what, rule=copies_change_nothing)
        both_ways = "whether you treat the versions of self and other alike" if is_one_way else ""
        mutual = "" if got.versions else "whether a version can dominate itself, or two versions each other"
        expect(not lost, what, look_at=both_ways or mutual, rule=concurrent_versions_stay)
        expect(False, what, look_at=both_ways, rule=covered_versions_go)


OLD_AND_NEW = (
    (version(n1=1), version(n1=2)),
    (version(n1=1), version(n1=1, n2=1)),
    (version(n1=2, n3=1), version(n1=2, n2=4, n3=1)),
    (version(n2=9), version(n1=1, n2=10)),
    (version(n3=1), version(n1=1, n2=1, n3=1)),
)


@checks(
    "6.2",
    "a version that no other version dominates is kept, even if both states have it",
    points=1,
    look_at="versions with equal vectors",
)
def copies_change_nothing(program):
    for some in (siblings(), siblings(version(n1=2)), siblings(version(n1=2), version(n1=1, n2=1))):
        expect_merge(program, some, siblings(), some, "no version dominates another")
        expect_merge(program, some, some, some, "the two states are equal")


@checks(
    "6.2",
    "a dominated version is discarded",
    points=2,
    look_at="your test for dominance, and which pairs of versions you apply it to",
)
def covered_versions_go(program):
    for old, new in OLD_AND_NEW:
        why = f"the writer of {new.value} had read {old.value}"
        expect_merge(program, siblings(old), siblings(new), siblings(new), why)
        other = version(n7=1)
        expect_merge(
            program,
            siblings(old, other),
            siblings(new),
            siblings(new, other),
            f"{new.value} dominates {old.value}, but not n7:1, because its counter for n7 is 0",
        )
    ana, ben, both = version(n1=1), version(n2=1), version(n1=1, n2=1, n3=1)
    expect_merge(
        program, siblings(ana, ben), siblings(both), siblings(both), "the last writer had read both siblings"
    )
    old, new = Version(vector(n1=1), "milk"), Version(vector(n1=2), "milk")
    expect_merge(
        program,
        siblings(old),
        siblings(new),
        siblings(new),
        "a client read milk and then wrote the same value again",
    )
    for before, after in product(VALUES, repeat=2):
        old, new = Version(vector(n10=9), before), Version(vector(n10=10), after)
        why = "n10:10 dominates n10:9, whatever their values are; a deletion (None) is a version too"
        expect_merge(program, siblings(old), siblings(new), siblings(new), why)
    one = siblings(version(n1=2), version(n2=1), version(n3=1), version(n4=1), version(n5=1))
    two = siblings(version(n1=1), version(n2=2, n3=1, n4=1), version(n5=1))
    wanted = siblings(version(n1=2), version(n2=2, n3=1, n4=1), version(n5=1))
    expect_merge(program, one, two, wanted, "each state has a version that dominates versions of the other")


@checks(
    "6.2",
    "a version that no other version dominates is kept",
    points=2,
    look_at="the conditions under which you drop a version, and replicas that only one vector has",
)
def concurrent_versions_stay(program):
    for one, two in (
        (version(n1=1), version(n2=1)),
        (version(n1=2), version(n1=1, n2=1)),
        (version(n1=5, n2=5), version(n3=1)),
        (version(n1=1, n2=9), version(n1=2, n2=8)),
        (version(n1=1, n2=1), version(n1=9)),
        (version(n1=3, n3=1), version(n2=2, n3=1)),
        (Version(vector(n1=1), "milk"), Version(vector(n2=1), "milk")),
        (Version(vector(n1=1), None), Version(vector(n2=1), "milk")),
    ):
        why = "neither writer had read the other's write"
        if one.value == two.value:
            why += "; the values are equal, but the vectors differ, so these are two versions"
        expect_merge(program, siblings(one), siblings(two), siblings(one, two), why)
        third = version(n9=1)
        expect_merge(program, siblings(one, third), siblings(two, third), siblings(one, two, third), why)
    apart, one = siblings(version(n1=2), version(n2=2)), version(n1=1, n2=1)
    why = "neither n1:2 nor n2:2 dominates n1:1 n2:1, even though their join does"
    expect_merge(program, apart, siblings(one), siblings(one, *apart.versions), why)
    many = [version(**{f"n{number}": 1}) for number in range(1, 13)]
    why = "twelve replicas each accepted a write, and no writer had read any of the others"
    expect_merge(program, siblings(*many[:7]), siblings(*many[5:]), siblings(*many), why)


def random_siblings(draw, count):
    """Versions as they come about: each rests on some earlier ones, and counts up at one replica."""
    known, states, numbers = [], [siblings()], {}
    for _ in range(count):
        read = draw.sample(known, min(len(known), draw.randint(0, 2)))
        replica = draw.choice(REPLICAS[:3])
        numbers[replica] = numbers.get(replica, 0) + 1
        counts = dict(joined(one.vector for one in read).counts) | {replica: numbers[replica]}
        known.append(version(**counts))
        states.append(antichain(draw.sample(known, draw.randint(1, len(known)))))
    return states


def antichain(versions):
    """The versions that no other one covers."""
    return siblings(*(v for v in versions if not any(v != w and is_covered(v, w) for w in versions)))


def is_covered(old, new):
    return old.vector.join(new.vector) == new.vector


@checks("6.2", "merging siblings is commutative, associative, idempotent", points=2)
def siblings_merge_lawfully(program):
    draw = seeded_random()
    for _ in range(trial().count(8)):
        states = random_siblings(draw, 7)
        for a, b in (draw.sample(states, 2) for _ in range(6)):
            why = "the result must contain exactly the versions that no other version dominates"
            expect_merge(program, a, b, antichain(a.versions | b.versions), why)
        expect_laws(program, states, 6)


# -- 6.3 Dotted version vectors ------------------------------------------------------------------


def put(program, state, replica, context, value):
    return call(program, state, "put", replica, context, value, 1_000)


def expect_correct_put(before, replica, context, value, _time_ms, after):
    """Compare one put with the docstring, one requirement at a time."""
    number = before.context().of(replica) + 1
    kept = {version for version in before.versions if not version.is_known_to(context)}
    new = [version for version in after.versions if version not in before.versions]
    did = (
        f"{replica} had {described(before.versions)}, and a client with context {dict(context.counts)} "
        f"wrote {value!r}"
    )
    expect(
        [version.value for version in new] == [value],
        f"{did}; the new versions are {described(new)}, expected one with that value",
        look_at="whether every write, whatever its value, gets a version of its own with that value",
        rule=dots_are_unique,
    )
    expect(
        (new[0].replica, new[0].number) == (replica, number),
        f"{did}; the new version has the dot {new[0].replica}:{new[0].number}, expected {replica}:{number}",
        rule=dots_are_unique,
    )
    expect(
        new[0].past == context,
        f"{did}; the new version's past is {dict(new[0].past.counts)}, expected {dict(context.counts)}",
        rule=past_is_what_was_read,
    )
    lost, stale = kept - set(after.versions), set(after.versions) - kept - set(new)
    expect(
        not lost,
        f"{did}; put discarded {described(lost)}, which the context does not include",
        rule=same_replica_siblings,
    )
    expect(not stale, f"{did}; put kept {described(stale)}, which the context includes", rule=read_versions_go)


@checks(
    "6.3",
    "a version that the writer had not read stays as a sibling, even at the same replica",
    points=2,
    look_at="which versions you keep",
)
def same_replica_siblings(program):
    puts = Scenario(program, "put", expect_correct_put)
    for read in (DottedSiblings(), puts.call(DottedSiblings(), "n1", vector(), "old", 1_000)):
        context = read.context()
        for written in (["ana's", "ben's"], ["milk", "milk"], [None, "milk"]):
            state = puts.call(read, "n1", context, written[0], 1_000)
            state = puts.call(state, "n1", context, written[1], 1_000)
            puts.expect(
                sorted(state.values(), key=str) == written,
                f"Ana and Ben both read {list(read.values())} and then wrote {written} at n1, which "
                f"now has {list(state.values())}",
            )


@checks("6.3", "a write replaces the versions in its context", points=2, look_at="which versions you discard")
def read_versions_go(program):
    puts = Scenario(program, "put", expect_correct_put)
    ana = puts.call(DottedSiblings(), "n1", vector(), "ana's", 1_000)
    both = puts.call(ana, "n1", vector(), "ben's", 1_000)
    for context, wanted in (
        (both.context(), ["new"]),
        (ana.context(), ["ben's", "new"]),
        (vector(), ["ana's", "ben's", "new"]),
        (vector(n2=5), ["ana's", "ben's", "new"]),
    ):
        got = puts.call(both, "n1", context, "new", 1_000)
        puts.expect(
            sorted(got.values()) == wanted,
            f"n1 had {list(both.values())}, and a client with context {context} wrote 'new'; n1 now "
            f"has {sorted(got.values())}, expected {wanted}",
        )
    for old, value in product(VALUES, repeat=2):
        first = Dotted("n1", 9, vector(n1=8, n4=2), old)
        second, third = Dotted("n10", 1, vector(n1=3), old), Dotted("n2", 4, vector(), "tea")
        for versions, replica, context, number, kept in (
            ({first}, "n1", vector(n1=9, n4=2), 10, set()),
            ({first}, "n1", vector(n1=8, n4=2), 10, {first}),
            ({first, second, third}, "n4", vector(n1=9, n2=4, n4=2), 3, {second}),  # n4 is only in a past
            ({first, second, third}, "n10", vector(n1=3, n10=1, n2=3), 2, {first, third}),
            ({first, second, third}, "n5", vector(n1=11, n10=1, n2=4, n4=2), 1, set()),
        ):
            got = puts.call(DottedSiblings(frozenset(versions)), replica, context, value, 1_000).versions
            wanted = kept | {Dotted(replica, number, context, value)}
            puts.expect(
                got == wanted,
                f"{replica} had {described(versions)}, and a client with context {dict(context.counts)} wrote "
                f"{value!r}; {replica} now has {described(got)}, expected {described(wanted)}",
            )


def described(versions):
    """Format dotted versions for a failure message."""
    each = sorted(f"{v.replica}:{v.number} = {v.value!r} with past {dict(v.past.counts)}" for v in versions)
    return f"[{'; '.join(each)}]"


@checks(
    "6.3",
    "every write adds one version, with the next dot of its replica",
    points=2,
    look_at="the new version's replica and number, and which counters you consider",
)
def dots_are_unique(program):
    state, used = DottedSiblings(), set()
    draw = seeded_random()
    for turn in range(12):
        context = draw.choice((vector(), state.context()))
        before, replica = state.versions, draw.choice(("n1", "n2"))
        known, value = state.context().of(replica), f"value {turn}" if turn % 4 else None
        state = put(program, state, replica, context, value)
        new = [v for v in state.versions - before if v.value == value]
        expect(
            len(new) == 1,
            f"after put({value!r}), {replica} has {len(new)} new versions with that value, expected "
            "1; a deletion (None) is a version too",
            look_at="whether every write, whatever its value, gets a version of its own with that value",
        )
        dot = new[0].replica, new[0].number
        expect(dot[0] == replica, f"a write at {replica} got the dot {dot}, which belongs to another replica")
        expect(
            dot not in used,
            f"the dot {dot} was used twice; {replica} had {sorted(map(str, before))}, and counters "
            "that appear only in a version's past are taken too",
        )
        expect(
            dot[1] == known + 1,
            f"the highest known counter of {replica} was {known}, and its next write got the dot "
            f"{dot}, expected counter {known + 1}",
        )
        used.add(dot)


@checks("6.3", "a version's past is exactly the writer's context", points=2, look_at="the past of the new version")
def past_is_what_was_read(program):
    there = put(program, DottedSiblings(), "n2", vector(n3=1), "n2's")
    for context in (vector(), vector(n3=1), there.context()):
        here = put(program, there, "n1", context, "n1's")
        (new,) = [v for v in here.versions if v.value == "n1's"]
        expect(
            new.past == context,
            f"the writer's context was {context}, but the new version's past is {new.past}; other "
            "replicas discard every version that this past includes",
        )


def history_of_puts(program, draw, steps):
    """Random puts and merges at three replicas: (replica, state, values that it should have), each step."""
    states = {id: DottedSiblings() for id in REPLICAS[:3]}
    knows = {id: set() for id in states}
    replaced, contexts = {}, [(vector(), frozenset())]
    for step in range(steps):
        id, value = draw.choice(list(states)), f"v{step}"
        if draw.random() < 0.5:
            context, read = draw.choice(contexts[-4:] + contexts[:1])
            states[id] = put(program, states[id], id, context, value)
            knows[id].add(value)
            replaced[value] = read
        else:
            other = draw.choice(list(states))
            states[id] = states[id].merge(states[other])
            knows[id] |= knows[other]
        gone = set().union(*(replaced[v] for v in knows[id]))
        wanted = knows[id] - gone
        contexts.append((states[id].context(), frozenset(wanted | gone)))
        yield id, states[id], sorted(wanted)


@checks("6.3", "random writes and merges keep exactly the versions that were not overwritten", points=2)
def dotted_histories(program):
    for number in range(trial().count(20)):
        for id, state, wanted in history_of_puts(program, seeded_random(number), 14):
            expect_equal(
                sorted(state.values()),
                wanted,
                f"after a sequence of writes and merges, {id}'s state is wrong",
            )


# -- 6.4 What only the application knows -----------------------------------------------------------


def resolved(program, key, *values):
    return call(program, Got(1, key, values, vector()), "resolved", kind=tuple)


def pairs(**numbers):
    return as_pairs(numbers)


def expect_resolved(program, key, values, wanted):
    """The siblings resolve to `wanted`. A failure names the rule that the result breaks."""
    got = resolved(program, key, *values)
    if got == wanted:
        return
    what = f"the siblings {list(values)} of {key!r} were resolved to {got}, expected {wanted}"
    is_pairs = all(isinstance(pair, tuple) and len(pair) == 2 for pair in got)
    expect(
        is_pairs and sorted(got, key=str) != sorted(wanted, key=str),
        what,
        rule=Requirement("the result is a tuple of (name, number) pairs, sorted by name", look_at="as_pairs"),
    )
    by_prefix = "how you tell a cart from an account: only the start of the key counts" if key.count("/") > 1 else ""
    if key.startswith("cart/"):
        expect(dict(wanted).keys() <= dict(got).keys(), what, look_at=by_prefix, rule=carts_unite)
        expect(False, what, look_at=by_prefix, rule=carts_take_the_highest)
    expect(False, what, look_at=by_prefix or _account_advice(got, wanted), rule=accounts_unite)


def _account_advice(got, wanted):
    wrong = [amount for id, amount in wanted if (id, amount) not in got]
    if wrong and max(wrong) <= 0:
        return "amounts that are zero or negative, which must be kept too"
    if dict(got).keys() == dict(wanted).keys():
        return "transactions that appear in several siblings"
    return "which transactions you leave out: a transaction is identified by its id alone"


def without_deletions(values):
    return [value for value in values if value is not None]


CART_WITH_DELETION = pairs(milk=9, tea=2), pairs(egg=2, milk=100), pairs(milk=10), None
ACCOUNT_WITH_DELETION = pairs(t5=-1), None, pairs(t4=0), pairs(), pairs(t3=7, t5=-1), pairs(t2=7), pairs(t1=-9)
CART_KEYS, ACCOUNT_KEYS = ("cart/ben", "cart/account/ben"), ("account/ana", "account/cart/ana")


@checks(
    "6.4",
    "a resolved cart contains the items of every sibling",
    points=2,
    source="DeCandia et al. 2007, section 4.4",
)
def carts_unite(program):
    for values, wanted in (
        ((pairs(milk=1), pairs(bread=1)), pairs(bread=1, milk=1)),
        ((pairs(milk=1, tea=1), pairs(milk=1, bread=2)), pairs(bread=2, milk=1, tea=1)),
        ((pairs(), pairs(tea=1), pairs(milk=4)), pairs(milk=4, tea=1)),
        ((pairs(milk=3),), pairs(milk=3)),
    ):
        expect_resolved(program, "cart/ana", values, wanted)


@checks(
    "6.4",
    "a cart keeps the highest quantity that each item has in any sibling",
    points=1,
    look_at="items that appear in several siblings",
)
def carts_take_the_highest(program):
    for values, wanted in (
        ((pairs(milk=2), pairs(milk=3)), pairs(milk=3)),
        ((pairs(milk=3, tea=1), pairs(milk=2, tea=2)), pairs(milk=3, tea=2)),
        ((pairs(milk=1), pairs(milk=1), pairs(milk=1)), pairs(milk=1)),
        *(
            (order, pairs(egg=2, milk=100, tea=2))
            for order in permutations(without_deletions(CART_WITH_DELETION))
        ),
    ):
        for key in CART_KEYS:
            expect_resolved(program, key, values, wanted)


@checks("6.4", "a resolved account contains every transaction once, with its amount", points=2)
def accounts_unite(program):
    for values, wanted in (
        ((pairs(t1=100, t2=-30), pairs(t1=100, t3=-80)), pairs(t1=100, t2=-30, t3=-80)),
        ((pairs(t1=50), pairs(t2=50)), pairs(t1=50, t2=50)),
        ((pairs(t1=0), pairs(t2=5)), pairs(t1=0, t2=5)),
        ((pairs(t1=-5), pairs(t1=-5, t2=-5), pairs()), pairs(t1=-5, t2=-5)),
        ((pairs(t9=1, t8=2),), pairs(t8=2, t9=1)),
        ((pairs(t2=50), pairs(t10=-50)), pairs(t10=-50, t2=50)),
        (without_deletions(ACCOUNT_WITH_DELETION), pairs(t1=-9, t2=7, t3=7, t4=0, t5=-1)),
    ):
        for key in ACCOUNT_KEYS:
            expect_resolved(program, key, values, wanted)


@checks(
    "6.4",
    "a deleted sibling counts as empty, and no siblings resolve to ()",
    points=1,
    look_at="siblings that are None, and the case in which nothing is left",
)
def deletions_are_empty(program):
    for key, some in (("cart/x", pairs(milk=1)), ("account/x", pairs(t1=-1))):
        for values, wanted in (((None, some), some), ((some, None), some), ((None,), ()), ((), ())):
            got = resolved(program, key, *values)
            expect(
                got == wanted,
                f"the siblings {list(values)} of {key} were resolved to {got}, expected {wanted}",
            )
    carts = product(CART_KEYS, permutations(CART_WITH_DELETION))
    accounts = product(ACCOUNT_KEYS, [ACCOUNT_WITH_DELETION])
    for key, values in (*carts, *accounts):
        got, wanted = resolved(program, key, *values), resolved(program, key, *without_deletions(values))
        expect(
            got == wanted,
            f"the siblings {list(values)} of {key!r} were resolved to {got}, but without the None to {wanted}",
        )


@checks("6.4", "resolution does not depend on order, grouping or duplicates", points=2)
def resolving_is_lawful(program):
    draw = seeded_random()
    for _ in range(trial().count(30)):
        key, pool = draw.choice((("cart/x", CARTS), ("account/x", ACCOUNTS)))
        a, b, c = (draw.choice(pool) for _ in range(3))
        whole = resolved(program, key, a, b, c)
        orders = {
            "in a different order": resolved(program, key, c, a, b),
            "with duplicates": resolved(program, key, b, b, a, c, a),
            "in two steps": resolved(program, key, resolved(program, key, a, c), b),
            "merged with the first sibling again": resolved(program, key, whole, a),
        }
        for name, got in orders.items():
            expect(
                got == whole,
                f"the siblings {[a, b, c]} of {key} resolve to {whole}, but {name} they resolve to {got}",
            )


CARTS = (None, pairs(), pairs(milk=1), pairs(milk=2, tea=1), pairs(tea=3), pairs(egg=6, milk=1))
ACCOUNTS = (None, pairs(), pairs(t1=10), pairs(t1=10, t2=-4), pairs(t3=-90), pairs(t2=-4, t4=10))


# -- Part C: conflicts ---------------------------------------------------------------------------


def puts_of(history, key):
    """What was written under a key, surely or perhaps, and what each writer had read before."""
    read = {}
    for op in history:
        if op.key != key:
            continue
        if op.f == "get" and op.outcome == "ok":
            read[op.client] = frozenset(op.result)
        elif op.f == "put":
            yield op, read.get(op.client, frozenset())


def fate_of(history, key):
    """(values that must be there, values that must not, all that were written)."""
    puts = list(puts_of(history, key))
    sure = [(op.value, read) for op, read in puts if op.outcome == "ok"]
    perhaps = frozenset().union(*(read for _, read in puts))
    must = {value for value, _ in sure} - perhaps
    never = frozenset().union(*(read for _, read in sure))
    return must, never, {op.value for op, _ in puts}


def nothing_is_lost(run):
    """A judge for any moment: what is confirmed and unread is on some replica; no one has old beside new."""
    for key in dict.fromkeys(op.key for op in run.history):
        have = held(run, key)
        must, _, _ = fate_of(run.history, key)
        lost = must - {value for values in have.values() for value in values}
        if lost:
            what = (
                f"the writes {sorted(lost)} to {key!r} were acknowledged and never overwritten, but "
                "no replica has them"
            )
            return Violation("no acknowledged write is lost", what)
        for op, read in puts_of(run.history, key):
            for id, values in have.items():
                if op.value in values and read & set(values):
                    old = sorted(read & set(values))
                    what = f"{id} keeps {old} as a sibling of {op.value!r}, whose writer had read it"
                    return Violation("overwritten versions are discarded", what)
    return None


def all_agree(run):
    """A judge for the end: all replicas have the same, and just what nobody who had read it overwrote."""
    for key in dict.fromkeys(op.key for op in run.history):
        have = held(run, key)
        first = next(iter(have.values()))
        if any(sorted(values) != sorted(first) for values in have.values()):
            return Violation("replicas converge", f"the replicas' values for {key!r} are {have}")
        _, never, written = fate_of(run.history, key)
        wrong = sorted(never & set(first)) or sorted(set(first) - written)
        if wrong:
            return Violation("overwritten versions are discarded", f"{key!r} still has the values {wrong}")
    return nothing_is_lost(run)


def writers(role, *turns, client="Writer"):
    """Three replicas and a client for each text: g gets, p puts, of a key that the text before ":" names."""
    work = {f"c{number}": _calls(number, text) for number, text in enumerate(turns, 1)}
    return System.of(3, role, client=client, workload=work, gap_ms=15)


def _calls(client, text):
    return [
        ("put", "k", f"c{client}.{n}") if turn == "p" else ("get", "k") for n, turn in enumerate(text, 1)
    ]


def stormy(until_ms=900, crashes=0.3):
    """A play: partitions, crashes and loss for a while, then quiet.  Without crashes, clients lose nothing."""

    def play(run):
        chance, links = Stream(run.seed, "storm"), run.network.set_link
        for client in run.system.client_ids if not crashes else ():
            for id in run.system.node_ids:
                links(client, id, loss=0, duplication=0, tail=0)
                links(id, client, loss=0, duplication=0, tail=0)
        for number, at_ms in enumerate(range(40, until_ms, 120)):
            likely = (min(1, 9 * crashes), 0)[number] if number < 2 else crashes  # each fault at least once
            run.at(at_ms, harm, run, chance, likely).at(at_ms + 90, mend, run)
        run.at(until_ms, calm, run).run(until_ms + 1_500)

    return play


def ending(play, judge):
    """A play after which `judge` has to be content: of the end, so a shorter run would prove nothing."""

    def whole(run):
        play(run)
        found = None if run.violation else judge(run)
        if found:
            check = trial().check
            expect(False, found.what, rule=Requirement(found.rule, check.look_at, check.source))

    return whole


def harm(run, chance, crashes):
    """Crash a replica, or part the replicas; their clients reach them."""
    ids = run.system.node_ids
    if chance.chance(crashes):
        run.crash(chance.choice(ids))
        return
    side = chance.some(ids[:-1]) if chance.chance(0.5) else [chance.choice(ids)]
    run.partition(side, [id for id in ids if id not in side])


def mend(run):
    """End what ``harm`` did."""
    run.heal()
    for id in run.system.node_ids:
        run.restart(id)


def calm(run):
    """No more faults of any kind."""
    run.network.set_link(loss=0, duplication=0, tail=0)
    mend(run)


STORM = ("loss", "duplication", "crash", "restart", "partition", "cut")
DISCARDS = {"overwritten versions are discarded": Requirement("overwritten versions are discarded")}


@checks(
    "6.C",
    "no acknowledged write is lost, in random schedules",
    points=3,
    source=DOTS,
    look_at="exercise 6.3",
    not_shown="that the replicas ever converge",
    invariants=DISCARDS,
)
def no_write_is_lost(program):
    limits = Walk(steps_max=70, restarts=1, duplicates=True, timers=4)
    for system in (writers("Store", "gpgp", "ppgp", "gpp", "pgpg"), writers("Store", "pp", "gp", "gp", "pp", "gpgp")):
        walks(program, system, count=20, limits=limits, judge=nothing_is_lost)


@checks(
    "6.C",
    "all replicas have the same siblings once the faults end",
    points=3,
    source=DOTS,
    look_at="exercise 6.3",
)
def siblings_agree(program):
    system = writers("Store", "gpgppgp", "pgpgpp", "gpgpgp", "ppgpgp", "gppgpp")
    scenarios(program, system, ending(stormy(), all_agree), runs=6, link=HOSTILE, needs=STORM)


@checks(
    "6.C",
    "plain version vectors converge if each replica has only one writer",
    points=2,
    source=PARKER,
    look_at="exercise 6.2",
)
def vectors_agree(program):
    system = writers("VectorStore", "gpgpgpgp", "gpgpgpgp", "gpgpgp")
    play, needs = ending(stormy(crashes=0), all_agree), ("loss", "duplication", "partition", "cut")
    scenarios(program, system, play, runs=24, link=HOSTILE, needs=needs)


def last_writer_won(run):
    """A judge for the end, where clocks agree: one value, and no earlier one than the last confirmed."""
    have = set(held(run, "k").values())
    if len(have) != 1:
        return Violation("replicas converge", f"the replicas have {held(run, 'k')}")
    (values,) = have
    by_value = {op.value: op for op in run.history if op.f == "put"}
    if len(values) != 1 or values[0] not in by_value:
        return Violation("exactly one write wins", f"all replicas have {list(values)}")
    won = by_value[values[0]]
    for op in by_value.values():
        if op.outcome == "ok" and won.outcome == "ok" and op.invoked_us > won.returned_us + 1_000:
            return Violation(
                "the last writer wins", f"all replicas have {won.value!r}, although {op} came later"
            )
    return None


@checks(
    "6.C",
    "with last writer wins, all replicas converge on the last write",
    points=2,
    look_at="exercise 6.1",
    not_shown="that no write is lost",
)
def last_writer_wins(program):
    system = writers("LastWriterStore", "ppgppp", "ppppp", "ppppp", "ppp")
    scenarios(program, system, ending(stormy(), last_writer_won), runs=8, link=HOSTILE, needs=STORM)


def nothing_bought_is_lost(run):
    """A judge for the end: each confirmed ``add`` is in the map, with its number, and nothing made up."""
    for key in dict.fromkeys(op.key for op in run.history):
        have, asked = held(run, key), [op for op in run.history if op.key == key]
        if len(set(have.values())) != 1:
            return Violation("replicas converge", f"the replicas' values for {key!r} are {have}")
        found = {}
        for value in next(iter(have.values())):
            for name, number in value or ():
                found.setdefault(name, set()).add(number)
        for op in asked:
            name, number = op.value
            if found.get(name, {number} if op.outcome != "ok" else set()) != {number}:
                what = (
                    f"{op} was acknowledged, and the values of {name!r} in {key!r} are "
                    f"{sorted(found.get(name, ()))}"
                )
                return Violation("every acknowledged add takes effect exactly once", what)
    return None


@checks(
    "6.C",
    "every add to a cart or an account takes effect exactly once",
    points=3,
    source="DeCandia et al. 2007, section 4.4",
    look_at="exercises 6.3 and 6.4",
)
def nothing_bought_vanishes(program):
    work = {
        f"c{c}": [("add", key, (f"{key[0]}{c}.{n}", 1 if key[0] == "c" else (-1) ** n * 10 * n)) for n in range(1, 4)
                  for key in ("cart/ana", "account/ana")]
        for c in (1, 2, 3, 4)
    }  # fmt: skip
    system = System.of(3, "Store", client="Shopper", workload=work, gap_ms=15)
    whole = ending(stormy(700), nothing_bought_is_lost)
    scenarios(program, system, whole, runs=24, link=HOSTILE, needs=STORM)
