"""Lab 12c, public checks.  The grader reruns them with other seeds, and adds hidden checks."""

from __future__ import annotations

import itertools
from random import Random

from checks import COMPLETES
from checks_b_two_phase_commit import (
    AT,
    PROGRESS,
    SHARDS,
    decisions,
    participant,
    spelled,
    submit,
    vote,
    votes,
)
from checks_cycles import shortest_cycle
from given import EPSILON_MS, Ask, Decision, Prepare, Read, Value, timed

from labkit import (
    Link,
    Requirement,
    System,
    Violation,
    Walk,
    calm,
    check_isolation,
    checks,
    expect,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.consistency import Dependency, anomaly_of
from labkit.testing import Experiment, LocalProgram, random_walk, trial

PERCOLATOR = "Peng & Dabek 2010, section 2.2"
CRITIQUE = "Berenson et al. 1995, section 4.2"
ELLE = "Kingsbury & Alvaro 2020, section 3; Adya 1999, chapter 3"
SPANNER = "Corbett et al. 2012, section 4.1.2"

ANSWERED = Requirement("a read returns None only if a prepared transaction writes the key")
NO_CONFLICT = Requirement("a transaction passes unless a key that it writes has a version committed after its start")
ONLY_IF_UNSAFE = Requirement("a transaction is refused only if a yes vote could violate serializability")
ALL_EDGES = Requirement("the graph has every required edge", source=ELLE)
REAL_EDGES = Requirement("every edge is a real dependency of its kind", source=ELLE)


# -- 12.7 A snapshot -------------------------------------------------------------------------------


def with_lists(program, role, prepared=(), **lists):
    """s1, whose lists were appended to at these times: ``with_lists(program, "SnapshotShard", x=(3, 5))``."""
    versions = tuple(sorted((key, tuple((time, 10 * time) for time in times)) for key, times in lists.items()))
    waiting = tuple((prepare.transaction, prepare) for prepare in prepared)
    return participant(program, role, disk={"versions": versions, "prepared": waiting, "decided": ()})


def read(node, key, time):
    """What the shard answers to a Read."""
    node.deliver("c1", Read("k1/c1.1", key, time))
    answer = node.sent_to("c1", Value)
    expect(answer.key == key and answer.transaction == "k1/c1.1", f"c1 read {key} and received {answer}")
    return answer.value


def read_rule(got, allowed):
    """Return the rule that a read has broken if it returned `got`, which is not among the `allowed` results."""
    if allowed == [None]:
        return waits_for_the_prepared
    return ANSWERED if got is None else reads_a_moment


def reads_while_committing(program, seed):
    """Decide prepared transactions that append several values to a key, and read at many timestamps in between."""
    draw = Random(seed)
    lists = {key: [(time, draw.randint(-2, 3)) for time in sorted(draw.choices(range(1, 7), k=8))] for key in "wxyz"}
    waiting = {key: Prepare(f"k1/c2.{key}", 6, (), tuple((key, draw.randint(-2, 3)) for _ in range(3))) for key in "xyz"}
    disk = {"versions": tuple((key, tuple(entries)) for key, entries in lists.items()),
            "prepared": tuple((prepare.transaction, prepare) for prepare in waiting.values())}  # fmt: skip
    node = participant(program, "SnapshotShard", disk=disk)
    for decided, commit_time in (("y", 10), ("x", None), ("z", 8)):
        prepare = waiting.pop(decided)
        node.deliver("k1", Decision(prepare.transaction, commit_time))
        lists[decided] += [(commit_time, value) for _, value in prepare.writes if commit_time]
        for key, time in draw.sample(list(itertools.product(lists, (0, 3, 6, 7, 9, 10))), 24):
            value = tuple(value for at, value in lists[key] if at <= time)
            allowed = [value] if key not in waiting else [None] if time > 6 else [value, None]
            got, writer = read(node, key, time), ", and its prepared writer started at 6" * (key in waiting)
            expect(got in allowed,
                   f"the (timestamp, value) pairs of {key} are {lists[key]}{writer}; a read at timestamp {time} "
                   f"returned {got}, expected {' or '.join(map(str, allowed))}",
                   rule=read_rule(got, allowed))  # fmt: skip


@checks("12.7", "a read returns the values committed at or before its timestamp, in order", points=2)
def reads_a_moment(program):
    node = with_lists(program, "SnapshotShard", x=(3, 5, 9))
    for time in (2, 3, 4, 5, 8, 9, 12, 3):
        wanted = tuple(10 * at for at in (3, 5, 9) if at <= time)
        got = read(node, "x", time)
        is_off_by_one = time in (3, 5, 9) and got == wanted[:-1]
        expect(got == wanted,
               f"30, 50 and 90 were appended to x at timestamps 3, 5 and 9; a read at timestamp {time} "
               f"returned {got}, expected {wanted}",
               look_at="a version whose timestamp equals that of the read" if is_off_by_one else "")  # fmt: skip
    got = read(node, "y", 4)
    expect(got == (),
           f"y has never been written; a read returned {got}, expected ()",
           look_at="a key that is not in self.versions")  # fmt: skip
    entries = ((0, 7), (2, 7), (2, 0), (2, 7), (10, -3), (11, 7))
    node = participant(program, "SnapshotShard", disk={"versions": (("x", entries),)})
    for time in (11, 0, 1, 2, 9, 10):
        got, wanted = read(node, "x", time), tuple(value for at, value in entries if at <= time)
        expect(got == wanted,
               f"the (timestamp, value) pairs of x are {entries}; a read at timestamp {time} returned {got}, "
               f"expected {wanted}")  # fmt: skip


@checks("12.7", "a read returns None if a prepared writer of the key started before the read's timestamp", points=3,
        source=PERCOLATOR, look_at="self.locks, and the start timestamp of the lock holder")  # fmt: skip
def waits_for_the_prepared(program):
    for time in (7, None):
        said_yes = Prepare("k1/c2.1", 4, (), (("x", 1),))
        node = with_lists(program, "SnapshotShard", [said_yes], x=(3,), y=(3,))
        for _ in range(2):
            got = read(node, "x", 8)
            expect(got is None,
                   "k1/c2.1 started at timestamp 4, writes x and is prepared, so it may have committed at "
                   f"7; a read of x at 8 returned {got}, expected None")  # fmt: skip
        got = read(node, "y", 8)
        expect(got == (30,),
               f"k1/c2.1 has locked only x; a read of y returned {got}, expected (30,)",
               rule=read_rule(got, [(30,)]))  # fmt: skip
        node.deliver("k1", Decision("k1/c2.1", time))
        wanted, what = ((30, 1), "committed at 7") if time else ((30,), "aborted")
        got = read(node, "x", 8)
        expect(got == wanted,
               f"k1/c2.1, which appends 1 to x, has {what}; a read of x at timestamp 8 returned {got}, "
               f"expected {wanted}",
               look_at="state left over from an earlier read" if got is None else "",
               rule=read_rule(got, [wanted]))  # fmt: skip
    prepared = [Prepare("k1/c2.1", 9, ("z",), (("v", 1),)), Prepare("k1/c3.1", 4, ("z",), (("w", 1), ("x", 1))),
                Prepare("k1/c4.1", 0, (), (("y", 1),))]  # fmt: skip
    node = with_lists(program, "SnapshotShard", prepared, v=(3, 8), x=(3,), z=(3,))
    for key, time, allowed, why in (
        ("x", 5, [None], "its prepared writer started at 4"),
        ("w", 5, [None], "it has no versions, and its prepared writer started at 4"),
        ("y", 1, [None], "its prepared writer started at 0"),
        ("v", 10, [None], "its prepared writer started at 9"),
        ("x", 4, [(30,), None], "30 was appended at 3, and its prepared writer started at 4"),
        ("v", 5, [(30,), None], "30 and 80 were appended at 3 and 8, and its prepared writer started at 9"),
        ("z", 10, [(30,)], "30 was appended at 3, and prepared transactions have only read it"),
    ):
        got = read(node, key, time)
        expect(got in allowed,
               f"a read of {key} at timestamp {time} returned {got}, expected {' or '.join(map(str, allowed))}: {why}",
               rule=read_rule(got, allowed))  # fmt: skip
    for seed in range(2):
        reads_while_committing(program, seed)


# -- 12.8 The first committer ----------------------------------------------------------------------


def asked_to(node, name, writes=(), reads=(), start=5):
    """The shard's vote on a transaction that began at `start`."""
    return vote(node, name, *((key, int(name[-1])) for key in writes), start=start, reads=reads)


def expect_votes(node, cases, state, needless_no=ONLY_IF_UNSAFE):
    """Expect the vote of each (start, writes, reads, vote). Each transaction is aborted before the next.

    `needless_no` is the rule that a no vote breaks if a yes vote was expected.
    """
    for start, writes, reads, wanted in cases:
        name = f"k1/c9.{len(node.sent)}"
        got = asked_to(node, name, writes, tuple(reads), start)
        expect(got == wanted,
               f"{state}; a transaction started at {start}, read {list(reads)} and writes {list(writes)}; s1 voted "
               f"{spelled(got)}, expected {spelled(wanted)}",
               rule=needless_no if wanted else None)  # fmt: skip
        node.deliver("k1", Decision(name, None))


@checks("12.8", "the first committer wins: a write to a key that has changed since the start is rejected", points=3,
        source=CRITIQUE,
        look_at="the commit timestamps of every written key, compared with prepare.start")  # fmt: skip
def first_committer_wins(program):
    for role, reads in (("SnapshotShard", ("y",)),):
        node = with_lists(program, role, x=(3, 7), y=(2, 7), z=(5,))
        for name, start, writes, wanted, why in (
            ("k1/c1.1", 5, ("x",), False, "x was written at 7"),
            ("k1/c1.2", 5, ("z", "x"), False, "x was written at 7"),
            ("k1/c1.3", 8, ("x",), True, "x was last written at 7"),
            ("k1/c1.4", 5, ("w",), True, "w has never been written"),
            ("k1/c1.5", 6, ("z",), True, "z was last written at 5"),
        ):
            got = asked_to(node, name, writes, reads, start)
            expect(got == wanted,
                   f"{name} started at timestamp {start}, read y (last written at 7) and writes "
                   f"{' and '.join(writes)}; "
                   f"{why}; s1 voted {spelled(got)}, expected {spelled(wanted)}",
                   rule=NO_CONFLICT if wanted else None)  # fmt: skip
        node.deliver("k1", Decision("k1/c1.3", 9))
        got = asked_to(node, "k1/c1.6", ("x",), start=8)
        expect(got is False,
               "k1/c1.3 committed a write to x at timestamp 9; k1/c1.6 started at 8 and also writes x; s1 "
               f"voted {spelled(got)}, expected no")  # fmt: skip
    times = {"x": (3, 6), "y": (2, 5), "z": (1,), "v": (10,)}
    node = with_lists(program, "SnapshotShard", [Prepare("k1/c2.1", 8, ("z",), (("u", 1),))], **times)
    cases = [(start, writes, reads, all(at <= start for key in writes for at in times.get(key, ())))
             for writes in ("", "y", "z", "xy", "wx", "yxz", "wzv") for start in (0, 5, 6, 10)
             for reads in ("", "xyuv")]  # fmt: skip
    state = f"the commit timestamps are {times}, and a prepared transaction read z and writes u"
    expect_votes(node, cases, state, NO_CONFLICT)


# -- 12.9 The detective ----------------------------------------------------------------------------


def worst_circle(edges):
    """The name of the worst circle of these dependencies, or "none".

    Which of two circles is shorter depends on edges that an answer may leave out, so some kinds share a name.
    """
    made = [Dependency(*edge) for edge in edges]
    for kinds in (("ww",), ("ww", "wr")):
        if circle := shortest_cycle(edge for edge in made if edge.kind in kinds):
            return anomaly_of(circle)
    circle = shortest_cycle(made, apart=True) or shortest_cycle(made)
    name = anomaly_of(circle) if circle else "none"
    return "G-single or G-nonadjacent" if name in ("G-single", "G-nonadjacent") else name


def some_transactions(draw, count):
    """Transactions on two lists, each of which sees some beginning of what the lists became; one of them sees all."""
    plans = [[(draw.choice("ra"), draw.choice("xy")) for _ in range(draw.randint(1, 3))] for _ in range(count)]
    appends = [(key, 10 * who + at) for who, plan in enumerate(plans) for at, (f, key) in enumerate(plan) if f == "a"]
    if draw.random() < 0.5:
        draw.shuffle(appends)
    lists = {key: [value for name, value in appends if name == key] for key in "xy"}
    made = []
    for who, plan in enumerate(plans):
        steps = []
        for at, (f, key) in enumerate(plan):
            seen = len([value for value in lists[key] if value < 10 * who])
            cut = seen if draw.random() < 0.5 else draw.randint(0, len(lists[key]))
            own = {10 * who + place for place in range(3)}
            others = [value for value in lists[key][:cut] if value not in own]
            steps.append(("append", key, 10 * who + at) if f == "a" else ("r", key, tuple(lists[key][: len(others)])))
        made.append(tuple(steps))
    made.append(tuple(("r", key, tuple(values)) for key, values in lists.items()))
    draw.shuffle(made)
    places = {key: {value: place for place, value in enumerate(sorted(values), 1)} for key, values in lists.items()}
    return tuple(tuple(_renamed(step, places) for step in steps) for steps in made)


def _renamed(step, places):
    """The same step with values that other lists have as well."""
    f, key, value = step
    return f, key, places[key][value] if f == "append" else tuple(places[key][one] for one in value)


def true_edges(transactions):
    """Who must come before whom, neighbours only."""
    return (edge for edge, _ in reasons(transactions))


def reasons(transactions):
    """These edges, each with the reason for it."""
    writer = {(key, value): who for who, steps in enumerate(transactions) for f, key, value in steps if f == "append"}
    final = {key: max((v for t in transactions for f, k, v in t if f == "r" and k == key), key=len, default=()) for key, _ in writer}
    for key, values in final.items():
        for one, two in itertools.pairwise(values):
            first, second = writer[key, one], writer[key, two]
            yield (first, second, "ww"), (f"transaction {first} appended {one} to {key}, "
                                          f"and then transaction {second} appended {two}")  # fmt: skip
        for who, steps in enumerate(transactions):
            for f, name, seen in steps:
                if f == "r" and name == key:
                    upto = f"read {key} up to {seen[-1]}" if seen else f"read {key} when it was empty"
                    if seen:
                        yield (writer[key, seen[-1]], who, "wr"), f"transaction {who} {upto}, which transaction {writer[key, seen[-1]]} appended"
                    if len(seen) < len(values):
                        then = writer[key, values[len(seen)]]
                        yield (who, then, "rw"), f"transaction {who} {upto}, and then transaction {then} appended {values[len(seen)]}"


def named_by(program, transactions):
    """What the answer's edges show: the name of their worst circle."""
    edges = program.call("edges", transactions)
    for edge in edges:
        is_edge = len(edge) == 3 and all(isinstance(end, int) and 0 <= end < len(transactions) for end in edge[:2]) and edge[2] in ("ww", "wr", "rw")
        expect(is_edge,
               f"edges returned {edge!r}; an edge must be (index, index, kind), where kind is 'ww', 'wr' "
               "or 'rw'",
               rule=Requirement("edges returns a list of (a, b, kind)"))  # fmt: skip
        expect(edge[0] != edge[1],
               f"edges returned {edge!r} for {transactions}, but a transaction cannot depend on itself",
               look_at="transactions that read or follow their own appends",
               rule=Requirement("an edge connects two different transactions"))  # fmt: skip
    return worst_circle(edges)


def missing_edge(program, transactions):
    """The first edge that the answer lacks, in words."""
    edges = program.call("edges", transactions)
    for edge, why in reasons(transactions):
        if edge[0] != edge[1] and edge not in edges:
            return f"the edge {edge} is missing ({why})"
    return "one of your edges is not a real dependency"


CASES = {
    "one writer and one reader": (((("append", "x", 1),), (("r", "x", (1,)),)), "none"),
    "two transactions write two keys in opposite orders": (
        ((("append", "x", 1), ("append", "y", 1)), (("append", "x", 2), ("append", "y", 2)), (("r", "x", (1, 2)), ("r", "y", (2, 1)))), "G0"),
    "two transactions read each other's writes": (
        ((("append", "x", 1), ("r", "y", (2,))), (("append", "y", 2), ("r", "x", (1,)))), "G1c"),
    "read skew": (((("append", "x", 1), ("append", "y", 1)), (("r", "x", (1,)), ("r", "y", ())), (("r", "y", (1,)),)), "G-single or G-nonadjacent"),
    "write skew": (
        ((("r", "x", ()), ("r", "y", ()), ("append", "x", 1)), (("r", "x", ()), ("r", "y", ()), ("append", "y", 2)), (("r", "x", (1,)), ("r", "y", (2,)))), "G2"),
}  # fmt: skip
"""Small histories, and the name of what is wrong with them."""


def valid_edges(transactions):
    """Return every edge that the definitions of ww, wr and rw allow."""
    steps = [(who, *step) for who, made in enumerate(transactions) for step in made]
    writer = {(key, value): who for who, f, key, value in steps if f == "append"}
    found = set()
    for reader, f, key, seen in steps:
        if f == "r":
            found |= {(writer[key, one], writer[key, two], "ww") for one, two in itertools.combinations(seen, 2)}
            found |= {(who, reader, "wr") if value in seen else (reader, who, "rw")
                      for (name, value), who in writer.items() if name == key}  # fmt: skip
    return {edge for edge in found if edge[0] != edge[1]}


def expect_edges(program, transactions):
    """Expect every required edge, and no edge that is not a dependency."""
    got, about = set(program.call("edges", transactions)), f"The transactions, numbered from 0, are {transactions}"
    false = sorted(got - valid_edges(transactions), key=repr)
    for edge, why in reasons(transactions):
        is_reversed = (edge[1], edge[0], edge[2]) in false
        expect(edge[0] == edge[1] or edge in got, f"the edge {edge} is missing ({why}). {about}",
               look_at=f"the direction of your {edge[2]} edges" if is_reversed else "", rule=ALL_EDGES)  # fmt: skip
    expect(not false,
           f"edges returned {false[0] if false else None}, which is not a dependency of that kind. {about}",
           rule=REAL_EDGES)  # fmt: skip


UNUSUAL = (
    (),
    ((), (("r", "x", ()),), (("r", "x", ()),)),
    ((("r", "x", (7, 0, 3)),), (("append", "x", 3),), (("append", "x", 0),), (("append", "x", 7),), (("r", "x", (7, 0)),), (("r", "x", (7,)),)),
    ((("r", "x", ()), ("r", "x", (1,)), ("r", "x", (1, 2))), (("append", "x", 1),), (("append", "x", 2),)),
    ((("append", "x", 1), ("append", "x", 3), ("r", "x", (1, 2, 3))), (("append", "x", 2), ("r", "z", ()), ("append", "y", 1)),
     (("append", "z", 1), ("r", "y", (1,)), ("r", "z", (1,)))),
)  # fmt: skip
"""No steps, no appends, values out of order, repeated reads, and three keys."""


@checks("12.9", "the edges reveal the classic anomalies", points=3, source=ELLE)
def finds_known_circles(program):
    for what, (transactions, wanted) in CASES.items():
        got = named_by(program, transactions)
        expect_edges(program, transactions)
        expect(got == wanted,
               f"{what}: {transactions}; {missing_edge(program, transactions)}; the anomaly in your graph "
               f"is {got}, expected {wanted}")  # fmt: skip
    for transactions in UNUSUAL:
        named_by(program, transactions)
        expect_edges(program, transactions)


@checks("12.9", "the edges reveal the right anomaly in random histories", points=3, source=ELLE)
def finds_any_circle(program):
    draw, seen = seeded_random(), set()
    for _ in range(trial().count(200)):
        transactions = some_transactions(draw, draw.randint(2, 4))
        wanted, got = worst_circle(e for e in true_edges(transactions) if e[0] != e[1]), named_by(program, transactions)
        expect_edges(program, transactions)
        expect(got == wanted,
               f"{missing_edge(program, transactions)}; the anomaly in your graph is {got}, expected "
               f"{wanted}. The transactions, numbered from 0, are {transactions}")  # fmt: skip
        seen.add(wanted)
    trial().evidence.append(f"anomalies covered: {', '.join(sorted(seen))}")


# -- 12.10 The two doctors -------------------------------------------------------------------------


@checks("12.10", "a transaction is rejected if a key that it reads or writes has changed since its snapshot",
        points=2, look_at="the commit timestamps of every key that it reads or writes")  # fmt: skip
def refuses_old_reads(program):
    node = with_lists(program, "SerializableShard", x=(3, 7), y=(4,), z=(9,), v=(5,))
    for name, writes, reads, wanted, why in (
        ("k1/c1.1", (), ("x",), False, "x was written at 7"),
        ("k1/c1.2", ("y",), ("x", "y"), False, "x was written at 7"),
        ("k1/c1.3", ("z",), (), False, "z was written at 9"),
        ("k1/c1.4", ("w",), ("y",), True, "y was written at 4, and w has never been written"),
        ("k1/c1.5", (), ("y",), True, "the prepared k1/c1.4 has also read y, but nobody writes it"),
        ("k1/c1.6", ("v",), ("v",), True, "v was written at 5, and no prepared transaction uses it"),
    ):
        got = asked_to(node, name, writes, reads)
        said = f"read {' and '.join(reads) or 'nothing'} and writes {' and '.join(writes) or 'nothing here'}"
        expect(got == wanted,
               f"{name} started at timestamp 5, {said}; {why}; s1 voted {spelled(got)}, expected "
               f"{spelled(wanted)}",
               rule=ONLY_IF_UNSAFE if wanted else None)  # fmt: skip
    times = {"x": (3, 6), "y": (2, 5), "z": (1,)}
    cases = [(start, writes, reads, all(at <= start for key in writes + reads for at in times.get(key, ())))
             for keys in ("y", "wx", "yxz") for writes, reads in ((keys, ""), ("", keys), (keys, "z"), ("z", keys))
             for start in (0, 5, 6)]  # fmt: skip
    expect_votes(with_lists(program, "SerializableShard", **times), cases, f"the commit timestamps are {times}")


@checks("12.10", "no prepared transaction writes a key that another prepared transaction has read", points=3,
        look_at="the reads and writes of every transaction in self.prepared")  # fmt: skip
def guards_reads(program):
    ana, ben = ("k1/c1.1", ("x",), ("x", "y")), ("k1/c2.2", (), ("x", "y"))
    for first, second in ((ana, ben), (ben, ana)):
        node = with_lists(program, "SerializableShard", x=(2,), y=(2,))
        got = asked_to(node, *first)
        expect(got is True,
               f"{first[0]} read x and y, and neither has changed since; s1 voted {spelled(got)}, expected "
               "yes",
               rule=ONLY_IF_UNSAFE)  # fmt: skip
        got = asked_to(node, *second)
        expect(got is False,
               "k1/c1.1 and k1/c2.2 both read x and y; k1/c1.1 writes x, and k1/c2.2 writes on another "
               f"shard; with {first[0]} prepared, s1 voted {spelled(got)} on {second[0]}, expected no")  # fmt: skip
        node.deliver("k1", Decision(first[0], None))
        got = asked_to(node, second[0][:-1] + "3", *second[1:])
        expect(got is True,
               f"{first[0]} aborted, so no conflict remains; s1 voted {spelled(got)} on a retry of "
               f"{second[0]}, expected yes",
               rule=ONLY_IF_UNSAFE)  # fmt: skip
    prepared = [Prepare("k1/c2.1", 2, ("a", "b"), (("c", 1), ("d", 1))), Prepare("k1/c3.1", 5, ("e",), ()),
                Prepare("k1/c4.1", 9, (), (("f", 1),)), Prepare("k1/c5.1", 9, ("g",), (("h", 1),))]  # fmt: skip
    node = with_lists(program, "SerializableShard", prepared, a=(1,), c=(1,))
    cases = [(5, "", f"x{key}y", key not in "cdfh") for key in "abcdefgh"]
    cases += [(5, f"x{key}y", reads, False) for key in "abeg" for reads in ("", key)]
    cases += [(5, "x", "d", False), (5, "xy", "abegx", True), (5, "", "", True)]
    expect_votes(node, cases, "four prepared transactions have read a, b, e and g, and write c, d, f and h")
    node.deliver("k1", Decision("k1/c3.1", 6))
    expect_votes(node, [(5, "e", "e", True)], "the only transaction that read e has committed without writing it")


# -- Part I: as if one after the other -------------------------------------------------------------

X, Y = AT["s1"][0], AT["s2"][0]


def hospital(role, clerks=4):
    """Clerks that read one list and append to another, and read everything at the end."""
    work, value = {}, 0
    for clerk in range(1, clerks + 1):
        mine, other = (X, Y) if clerk % 2 else (Y, X)
        value += 2
        work[f"c{clerk}"] = [
            ("txn", None, (("r", mine, None), ("append", other, value))),
            ("txn", None, (("r", other, None), ("append", other, value + 1)) if clerk < 3 else (("r", mine, None), ("r", other, None))),
            ("txn", None, (("r", mine, None), ("r", other, None))),
        ]
    return System.of({"s1": role, "s2": role, "k1": "Coordinator"}, client="Clerk", workload=work)


def keeps(level):
    """The judge: what clients saw keeps this level of isolation."""

    def judge(run):
        judgement = check_isolation(run.history, level)
        return None if judgement else Violation(f"the isolation level is {level}", str(judgement))

    return judge


INVARIANTS = {
    "there is one outcome": Requirement("all nodes agree on the outcome of a transaction"),
    "the isolation level is snapshot isolation": Requirement("SnapshotShard provides snapshot isolation"),
    "the isolation level is serializable": Requirement("SerializableShard provides serializability"),
}
LONG = Walk(steps_max=280, timers=60, duplicates=True)
CRASHES = Walk(steps_max=280, timers=60, restarts=2, cuts=2, duplicates=True)


@checks("12.I", "SnapshotShard provides snapshot isolation", points=3, source=PERCOLATOR,
        not_shown="that the transactions are serializable, since snapshot isolation allows write skew",
        invariants=INVARIANTS)  # fmt: skip
def is_snapshot(program):
    for limits in (LONG, CRASHES):
        walks(program, hospital("SnapshotShard"), count=200, limits=limits, judge=keeps("snapshot isolation"))


@checks("12.I", "SerializableShard provides serializability", points=4, source=CRITIQUE, invariants=INVARIANTS)
def is_serializable(program):
    for limits in (LONG, CRASHES):
        walks(program, hospital("SerializableShard"), count=200, limits=limits, judge=keeps("serializable"))
    if isinstance(program, LocalProgram) and not trial().replaying:
        skewed, runs = 0, trial().count(60)
        for seed in range(runs):
            world, _ = random_walk(Experiment(program, hospital("SnapshotShard")), seed, LONG)
            skewed += not world.violation and not check_isolation(world.history)
            world.close()
        trial().evidence.append(f"for comparison, SnapshotShard is not serializable in {skewed} of {runs} schedules")


@checks("12.I", "transactions keep committing while nodes crash", points=2, invariants=INVARIANTS)
def goes_on(program):
    def play(run):
        draw = seeded_random(run.seed)
        for time_ms in (300, 700, 1_100):
            victim = draw.choice(("s1", "s2", "k1"))
            run.at(time_ms, run.crash, victim).at(time_ms + 150, run.restart, victim)
        run.run(1_500)
        calm(run)
        run.run(6_000)
        left = next((op for op in run.history if op.outcome == "info"), None)
        expect(left is None, f"{left} is still incomplete 4 s after the last fault", rule=COMPLETES)
        done = sum(op.outcome == "ok" for op in run.history)
        expect(done * 3 >= len(run.history), f"only {done} of {len(run.history)} transactions committed")

    names = [*AT["s1"][:4], *AT["s2"][:4]]
    work = {f"c{c}": [("txn", None, (("r", names[(c + n) % 8], None), ("append", names[(c + 3 * n) % 8], 100 * c + n))) for n in range(20)]
            for c in range(1, 4)}  # fmt: skip
    for role in ("SnapshotShard", "SerializableShard"):
        system = System.of({"s1": role, "s2": role, "k1": "Coordinator"}, client="Clerk", workload=work, gap_ms=20)
        level = "snapshot isolation" if role == "SnapshotShard" else "serializable"
        scenarios(program, system, play, runs=4, link=Link(delay_ms=(1, 15), loss=0.03, duplication=0.05), judge=keeps(level), needs=("crash",))


# -- 12.11 By whose clock --------------------------------------------------------------------------


def timekeeper(program):
    """k1 with a clock of its own, which shows 1000 ms."""
    node = node_harness(program, "ClockCoordinator", "k1", peers=("s1", "s2", "k2"), clients=("c1",))
    node.pass_ms(1_000)
    return node


@Requirement("every commit is announced once its timestamp has passed", "each way in which wait can return")
def told_at(node, name):
    """Let time pass until the client is told: the commit's time, and how long it took."""
    began_us = node.now_us
    for _ in range(60):
        told = [message.time for message in node.all_sent_to("c1", Decision) if message.transaction == name]
        if told:
            return told[0], (node.now_us - began_us) / 1000
        waiting = [timer for timer in node.timers if timer == ("wait", name)]
        expect(waiting,
               f"{name} has committed, but c1 has not been told and the timer ('wait', {name!r}) is not set")  # fmt: skip
        node.now_us += max(1, node.timers[waiting[0]][1])
        node.fire(waiting[0])
    expect(False,
           f"{name} has committed, but it was still not announced after the timer had fired 60 times in "
           f"{(node.now_us - began_us) / 1000:.0f} ms",
           look_at="wait: its condition, and the duration of the timer")  # fmt: skip
    return None


@checks("12.11", "a commit is announced only when its timestamp is certainly in the past", points=3, source=SPANNER)
def waits_it_out(program):
    node = timekeeper(program)
    for number in range(1, 7):
        name, now_ms = f"k1/c1.{number}", node.now_us / 1000
        submit(node, name)
        votes(node, name, s1=True, s2=True)
        time, _ = told_at(node, name)
        expect(time >= now_ms + EPSILON_MS,
               f"k1's clock showed {now_ms:g} ms and may be {EPSILON_MS} ms slow, but it gave {name} the "
               f"timestamp {time}, which may be earlier than the true time",
               rule=Requirement("a commit timestamp is not earlier than the true time", source=SPANNER),
               look_at="commit_time: which end of self.now() it uses")  # fmt: skip
        end_ms = node.now_us / 1000
        expect(end_ms - EPSILON_MS >= time - 0.001,
               f"k1 announced {name}, with timestamp {time}, when its clock showed {end_ms:g} ms; that "
               f"clock may be {EPSILON_MS} ms fast, so the timestamp may still be in the future",
               look_at="wait: what it compares with the commit timestamp")  # fmt: skip
        node.pass_ms(number / 3)
    submit(node, "k1/c1.7")
    votes(node, "k1/c1.7", s1=True, s2=True)
    time = dict(node.observe()["decided"])["k1/c1.7"]
    node.now_us = (time + EPSILON_MS) * 1000
    node.deliver("s1", Ask("k1/c1.7"))
    expect(not decisions(node, "k1/c1.7", "s1"),
           f"k1/c1.7 has timestamp {time}, and k1 announced it when self.now() was ({time}, "
           f"{time + 2 * EPSILON_MS}), so the timestamp may not have passed yet",
           look_at="wait: whether every call tests the clock, and the case where earliest equals the timestamp")
    node.fire(("wait", "k1/c1.7"))
    expect(not decisions(node, "k1/c1.7"),
           f"k1's clock fell behind, so the timer fired when earliest was only {time}, the timestamp of k1/c1.7; k1 "
           "announced the commit although the timestamp may not have passed yet",
           look_at="wait: whether it tests the clock again when the timer fires")  # fmt: skip
    told_at(node, "k1/c1.7")


@checks("12.11", "a commit is announced once more for each later request", points=1)
def tells_again(program):
    node = timekeeper(program)
    submit(node, "k1/c1.1")
    votes(node, "k1/c1.1", s1=True, s2=True)
    time, _ = told_at(node, "k1/c1.1")
    before = len(decisions(node, "k1/c1.1", "s1"))
    node.deliver("s1", Ask("k1/c1.1"))
    got = decisions(node, "k1/c1.1", "s1")[before:]
    expect(got == [time],
           f"s1 missed the announcement of k1/c1.1 and asked again; k1 sent it the decisions {got}, "
           f"expected [{time}]",
           look_at="what wait does for a commit that it has announced before")  # fmt: skip
    submit(node, "k1/c1.2")
    votes(node, "k1/c1.2", s1=True, s2=True)
    node.restart()
    submit(node, "k1/c1.2")
    time, _ = told_at(node, "k1/c1.2")
    expect(node.now_us / 1000 - EPSILON_MS >= time,
           f"k1 crashed during the commit wait of k1/c1.2, with timestamp {time}, and the client asked again; k1 "
           f"announced it when its clock showed only {node.now_us / 1000:g} ms",
           rule=waits_it_out)  # fmt: skip


@checks("12.11", "commit wait also holds for a burst of commits", points=1, source=SPANNER,
        look_at="wait: a timestamp that is further ahead of the clock than usual")  # fmt: skip
def waits_in_a_crowd(program):
    node = timekeeper(program)
    names = [f"k1/c1.{number}" for number in range(1, 31)]
    for name in names:
        submit(node, name)
        votes(node, name, s1=True, s2=True)
    time, _ = told_at(node, names[-1])
    end_ms = node.now_us / 1000
    expect(end_ms - EPSILON_MS >= time - 0.001,
           f"30 transactions committed at once, the last with timestamp {time}; k1 announced it when its "
           f"clock showed {end_ms:g} ms, but that clock may be {EPSILON_MS} ms fast, so the timestamp may "
           "still be in the future")  # fmt: skip
    decided = dict(node.observe()["decided"])
    times = [decided[name] for name in names]
    expect(times == sorted(set(times)),
           f"30 transactions committed at once, with the timestamps {times}; they must increase",
           rule=never_goes_back)  # fmt: skip
    for name in names[:-1]:
        told_at(node, name)


@checks("12.11", "commit wait is no longer than necessary", points=1, source=SPANNER)
def waits_no_longer(program):
    node = timekeeper(program)
    for number in range(1, 5):
        name, latest = f"k1/c1.{number}", node.now_us / 1000 + EPSILON_MS
        submit(node, name)
        votes(node, name, s1=True, s2=True)
        time, waited_ms = told_at(node, name)
        most = 2 * EPSILON_MS + 4
        expect(waited_ms <= most,
               f"clocks are off by at most {EPSILON_MS} ms, but {name} was announced after {waited_ms:g} "
               f"ms; the limit is {most} ms",
               look_at=f"commit_time: it returned {time} when `latest` was {latest:g}" if time > latest + 2
               else "wait: its condition, and the duration of the timer")  # fmt: skip
    for story in ("s1 asked for it after 10 ms", "20 more transactions committed before s1 asked for it"):
        node = timekeeper(program)
        for number in range(1, 22 if "more" in story else 2):
            submit(node, f"k1/c1.{number}")
            votes(node, f"k1/c1.{number}", s1=True, s2=True)
        node.pass_ms(10)
        node.deliver("s1", Ask("k1/c1.1"))
        _, waited_ms = told_at(node, "k1/c1.1")
        expect(10 + waited_ms <= most,
               f"k1/c1.1 committed, and {story}; it was announced after {10 + waited_ms:g} ms; the limit is {most} ms",
               look_at="the time that remains until this transaction's own timestamp has passed")  # fmt: skip


@checks("12.11", "each commit timestamp is higher than the last one, whatever the clock shows", points=1,
        look_at="commit_time: how it uses self.clock")  # fmt: skip
def never_goes_back(program):
    node, last = timekeeper(program), 0
    for number in range(1, 6):
        name = f"k1/c1.{number}"
        submit(node, name)
        votes(node, name, s1=True, s2=True)
        time, _ = told_at(node, name)
        crashed = " and it restarted" if number % 2 == 0 else ""
        expect(time > last,
               f"k1 issued the timestamp {last}; after its clock was set back by 50 ms{crashed}, it issued "
               f"{time}")  # fmt: skip
        last = time
        node.pass_ms(-50)
        if number % 2:
            node.restart()


def in_real_time(run):
    """The judge: who was answered before another began has no later time."""
    done = timed(run)
    for one, early in done:
        for two, late in done:
            if one.returned < two.invoked and late < early:
                told_ms, begun_ms = one.returned_us / 1000, two.invoked_us / 1000
                what = (f"{one.client}'s transaction completed at {told_ms:g} ms with timestamp {early}; "
                        f"{two.client}'s started later, at {begun_ms:g} ms")  # fmt: skip
                return Violation("timestamps respect real time", f"{what}, but got timestamp {late}")
    return None


@checks("12.11", "timestamps respect real time despite clock skew", points=3, source=SPANNER)
def orders_by_time(program):
    def play(run):
        draw = seeded_random(run.seed)
        for id in ("k1", "k2"):
            run.set_clock(id, skew_ms=draw.choice((-EPSILON_MS, EPSILON_MS, draw.uniform(-EPSILON_MS, EPSILON_MS))))
        run.run(1_500)
        waits = [(op.returned_us - op.invoked_us) / 1000 for op in run.history if op.outcome == "ok"]
        expect(len(waits) >= 60,
               f"only {len(waits)} of {len(run.history)} transactions committed within 1.5 s",
               rule=PROGRESS)  # fmt: skip

    nodes = {"s1": "Participant", "s2": "Participant", "k1": "ClockCoordinator", "k2": "ClockCoordinator"}
    work = {f"c{c}": [("txn", None, (("append", AT[SHARDS[c % 2]][c + 4 * (n % 2)], n),)) for n in range(60)] for c in range(1, 5)}
    system = System.of(nodes, client="Payer", workload=work, gap_ms=1)
    scenarios(program, system, play, runs=12, link=Link(delay_ms=(0.2, 1.5)), judge=in_real_time)
