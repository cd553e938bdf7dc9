"""Lab 07, public checks of part a, CAP and PACELC.  The grader runs them with other seeds."""

from __future__ import annotations

import json
import re
from collections import Counter
from functools import lru_cache, partial
from pathlib import Path

from given import (
    CLIENTS,
    CUT_MS,
    EAST,
    GAP_MS,
    KEYS,
    LADDER,
    SEARCH,
    STORES,
    Evidence,
    Measured,
    Seen,
    answered_in,
    cut_off,
    evidence_of,
    latency_of,
)

from labkit import (
    Link,
    Operation,
    Register,
    Requirement,
    System,
    check_linearizable,
    checks,
    expect,
    scenarios,
)
from labkit.consistency import check_causal, check_convergence, check_sequential, check_sessions
from labkit.testing import COPY_NOTE, Stream, Unwritten, counted, trial

LYNCH = "Gilbert & Lynch 2002"
ABADI = "Abadi 2012"
VIOTTI = "Viotti & Vukolić 2016, figure 1"
ORDERS = (
    (("c1", "c2"), ("tea",), 8),
    (CLIENTS, KEYS, 24),
    (("c1", "c11", "c2"), ("a", "b", "c"), 40),
    (("1", "11"), ("tea",), 120),
    (tuple(f"c{number}" for number in range(1, 25)), ("tea",), 8),
    (("c1", "c2"), tuple("abcde"), 20),
    (("a1", "b1"), ("tea", "milk"), 9),
    (("kim",), ("tea",), 11),
    (("ben", "ana", "an", "till 7"), ("k10", "k1", "k2", "price 2"), 16),
    (("c10", "c9", "c1"), tuple("gfedcba"), 30),
    (("c2", "c1"), ("tea", "milk", "rice"), 13),
)


# -- 7.1 The workload ----------------------------------------------------------------------------


def workload_of(program, clients, keys, each):
    """The learner's workload, each call as (f, key, value)."""
    made = program.call("make_workload", tuple(clients), tuple(keys), each)
    is_dict = isinstance(made, tuple) and all(isinstance(pair, tuple) and len(pair) == 2 for pair in made)
    expect(
        is_dict and {id for id, _ in made} == set(clients),
        f"make_workload({clients}, {keys}, {each}) must return a dict with one entry per client, "
        f"but returned {str(made)[:90]} ({COPY_NOTE})",
        rule=Requirement("make_workload returns a dict with one entry per client"),
    )
    for id, calls in made:
        fits = isinstance(calls, tuple) and all(isinstance(c, tuple) and 2 <= len(c) <= 3 for c in calls)
        expect(
            fits,
            f"the operations of {id} must be a list of ('read', key) or ('write', key, value), "
            f"but are {str(calls)[:90]} ({COPY_NOTE})",
            rule=calls_have_their_form,
        )
    work = {id: [(*call, None)[:3] for call in calls] for id, calls in made}
    for id, calls in work.items():
        expect(
            len(calls) == each,
            f"{id} has {counted(len(calls), 'operation')}, expected {each} (keys: {sorted(keys)})",
            look_at="how many operations you generate: `each` counts reads and writes together",
            rule=Requirement("every client has exactly `each` operations"),
        )
    return work


@checks("7.1", "every operation is a well-formed read or write", points=1)
def calls_have_their_form(program):
    for clients, keys, each in ORDERS:
        for id, calls in workload_of(program, clients, keys, each).items():
            for f, key, value in calls:
                expect(f in ("read", "write"), f"an operation of {id} has the type {f!r}, expected 'read' or 'write'")
                expect(key in keys, f"{id} uses the key {key!r}, which is not one of {keys}")
                expect(
                    isinstance(value, str) if f == "write" else value is None,
                    f"a {f} of {key!r} by {id} has the value {value!r}; a write needs a string, and a read has no value",
                )


@checks("7.1", "every written value is unique", points=2, look_at="whether two writes can produce the same string")
def values_differ(program):
    for clients, keys, each in (*ORDERS, (("1", "11", "2"), ("tea",), 1_100)):
        work = workload_of(program, clients, keys, each)
        values = Counter(value for calls in work.values() for f, _, value in calls if f == "write")
        value, count = max(values.items(), key=lambda item: item[1], default=("", 0))
        writers = [f"{id} (operation {at})" for id, calls in work.items() for at, call in enumerate(calls, 1) if call[::2] == ("write", value)]
        expect(count <= 1, f"{' and '.join(writers[:2])} both write {value!r}, so a checker cannot tell which write a read saw")


@checks(
    "7.1",
    "every client reads and writes every key",
    points=1,
    look_at="which keys each client uses, for reads and for writes",
)
def everybody_touches_everything(program):
    for clients, keys, each in ORDERS:
        for id, calls in workload_of(program, clients, keys, each).items():
            done = {(f, key) for f, key, _ in calls}
            missing = [f"{f} {key}" for f in ("read", "write") for key in keys if (f, key) not in done]
            expect(not missing, f"the {each} operations of {id} do not include: {', '.join(missing)}")


@checks(
    "7.1",
    "no client issues more than four reads or four writes in a row",
    points=1,
    look_at="how you choose between a read and a write",
)
def kinds_are_mixed(program):
    for clients, keys, each in ORDERS:
        for id, calls in workload_of(program, clients, keys, each).items():
            kinds = "".join(f[0] for f, _, _ in calls)
            expect(
                "rrrrr" not in kinds and "wwwww" not in kinds,
                f"{id} issues more than four operations of one type in a row ({kinds}), "
                "so a short partition might test only reads or only writes",
            )
            for f in ("read", "write"):
                share = kinds.count(f[0]) / each
                expect(
                    share >= 0.25,
                    f"only {share:.0%} of the {each} operations of {id} are {f}s, expected at least 25%",
                    rule=Requirement("reads and writes each make up at least a quarter of a client's operations"),
                )


# -- 7.2 The level of a history --------------------------------------------------------------------


def evidence(text, *replicas):
    """``c1 write tea a 1-2`` lines as evidence; an end of ``?`` is an operation without an answer."""
    seen = []
    for line in text.strip().splitlines():
        process, f, key, what, span = line.split()
        invoked, returned = span.split("-")
        what = None if what == "None" else what
        answered = returned != "?"
        place = int(returned) if answered else None
        value, result = (what, None) if f == "write" else (None, what)
        seen.append(Seen(process, f, key, value, result, "ok" if answered else "info", int(invoked), place))
    return Evidence(tuple(seen), tuple((f"n{n}", held) for n, held in enumerate(replicas or ("same", "same"), 1)))


@lru_cache(maxsize=16)  # two checks play the same stores
def level_of(evidence):
    """What the checkers say: the strongest level, and whether a search has ended without an answer."""
    history = evidence.history
    if check_linearizable(history, Register()):
        return "linearizable", False
    sequential = check_sequential(history, Register(), budget=SEARCH)
    if sequential:
        return "sequential", False
    judged = {
        "causal": check_causal(history),
        "session": check_sessions(history, ("RYW", "MR")),
        "eventual": check_convergence(evidence.contents),
    }
    level = next((name for name, judgement in judged.items() if judgement), "nothing")
    return level, sequential.verdict == "unknown"


CHECKERS = {
    "linearizable": ("check_linearizable", lambda run: check_linearizable(run.history, Register())),
    "sequential": ("check_sequential", lambda run: check_sequential(run.history, Register(), budget=SEARCH)),
    "causal": ("check_causal", lambda run: check_causal(run.history)),
    "session": ("check_sessions", lambda run: check_sessions(run.history, ("RYW", "MR"))),
    "eventual": ("check_convergence", lambda run: check_convergence(run.contents)),
}
"""The name of each model's checker, and a function that calls it on an Evidence."""

STRONGEST = Requirement('level() returns the strongest model whose checker has the verdict "ok"')
ONLY_IF_OK = Requirement('a model holds only if its checker has the verdict "ok"')


def expect_level(program, evidence, about):
    """The learner's level is the one that the checkers give."""
    told = program.call("call_method", evidence, "level")
    level, is_open = level_of(evidence)
    allowed = (level, "sequential") if is_open and level in ("causal", "session") else (level,)
    if told not in allowed:
        expect_simplest_level(program)
        fail_level(told, level, evidence, about)


def expect_simplest_level(program):
    """Code that misjudges even a history that satisfies every model gets the same failure from every check."""
    simplest = evidence(FRESH)
    told = program.call("call_method", simplest, "level")
    about = 'a history for which every checker has the verdict "ok"'
    expect(
        told != "nothing",
        f"level() returned 'nothing', expected 'linearizable', for {about}:\n{shown(simplest)}",
        look_at="how you test a checker's result: it is an object, not a string, and its verdict is in `.verdict`",
        rule=STRONGEST,
    )
    if told != "linearizable":
        fail_level(told, "linearizable", simplest, about)


def fail_level(told, level, evidence, about):
    """Fail because `told` is not `level`, and name the checker whose verdict contradicts it."""
    what = f"level() returned {told!r}, expected {level!r}, for {about}"
    expect(told in LADDER, f"{what}. The names are {LADDER}", rule=Requirement("level() returns the name of a model"))
    is_too_strong = LADDER.index(told) < LADDER.index(level)
    name, checker = CHECKERS[told if is_too_strong else level]
    verdict = checker(evidence).verdict
    what = f"{what}. Called as in the docstring, {name} has the verdict {verdict!r}:\n{shown(evidence)}"
    expect(verdict != "unknown", what, rule=level_with_unknown_verdicts)
    usage = f"the arguments that you pass to {name}, and how you test its result"
    expect(not is_too_strong, what, look_at=usage, rule=ONLY_IF_OK)
    expect(False, what, look_at=f"the order of your tests, {usage}", rule=STRONGEST)


def shown(evidence):
    """The first operations of a history, one a line."""
    lines = [str(op) for op in sorted(evidence.history, key=lambda op: op.invoked)[:8]]
    if len(evidence.seen) > len(lines):
        lines.append(f"... and {counted(len(evidence.seen) - len(lines), 'more operation')}")
    held = ", ".join(f"{id} holds {what!r}" for id, what in evidence.replicas[:3])
    return "\n".join([*lines, f"final state: {held}"])


FRESH = "c1 write tea a 1-2\nc2 read tea a 3-4"
LATE = "c1 write tea a 1-2\nc2 read tea None 3-4\nc2 read tea a 5-6"
SPLIT = """c1 write tea a 1-3
c2 write tea b 2-4
c3 read tea a 5-6
c4 read tea b 7-8
c3 read tea b 9-10
c4 read tea a 11-12"""
HEARSAY = """c1 write tea a 1-2
c2 read tea a 3-4
c2 write milk b 5-6
c3 read milk b 7-8
c3 read tea None 9-10"""
FORGETFUL = "c1 write tea a 1-2\nc1 read tea None 3-4"
BACKWARDS = "c1 write tea a 1-2\nc2 read tea a 3-4\nc2 read tea None 5-6"
REORDERED = "c1 write tea a 1-2\nc1 write tea b 3-4\nc2 read tea b 5-6\nc2 read tea a 7-8"
TWICE = "c1 write tea a 1-2\nc1 write tea b 3-4\nc1 write tea a 5-6\nc1 read tea b 7-8"


@checks("7.2", "a linearizable history is classified as linearizable", points=1)
def level_of_a_fresh_history(program):
    expect_level(program, evidence(FRESH), "a history in which the read is fresh")
    expect_level(program, evidence(FRESH, "a", "b"), "a linearizable history whose replicas have not converged")
    expect_level(program, evidence("c1 write tea a 1-?\nc2 read tea a 2-3"), "a history in which a write with unknown outcome took effect")
    expect_level(program, evidence("c1 write tea a 1-?\nc2 read tea None 2-3"), "a history in which a write with unknown outcome had no effect")
    expect_level(program, Evidence((), ()), "a history without operations")
    expect_level(program, evidence("c1 write tea a 1-4\nc2 read tea None 2-3", "a"), "a history in which the read overlaps the write")


@checks("7.2", "sequential, causal and session histories are told apart", points=3)
def level_of_weaker_histories(program):
    for text, about in (
        (LATE, "a history with a stale read that a single total order explains"),
        (SPLIT, "a history in which two readers see two writes in different orders"),
        (HEARSAY, "a history in which the effect is seen before its cause"),
    ):
        expect_level(program, evidence(text), about)
        expect_level(program, evidence(text, "a", "b"), f"{about}, and the replicas differ")
        unknown = f"{text}\nc5 write rice x 13-?\nc6 read rice x 14-15"
        expect_level(program, evidence(unknown), f"{about}, and later a write with unknown outcome is read")


@checks("7.2", "session means exactly read-your-writes and monotonic reads", points=1)
def session_is_two_guarantees(program):
    expect_level(program, evidence(REORDERED), "a history that violates only monotonic writes")
    for text in (FORGETFUL, BACKWARDS):
        expect_level(program, evidence(text), "a history that violates a session guarantee")


@checks("7.2", "convergence separates eventual from nothing", points=2)
def level_of_the_weakest(program):
    for text in (FORGETFUL, BACKWARDS):
        expect_level(program, evidence(text, "a", "a", "a"), "a history without session guarantees whose replicas converged")
        for held in ("aab", "aba"):
            expect_level(program, evidence(text, *held), "a history without session guarantees whose replicas differ")
    for held in (("a",), ("", ""), ("", "a"), ("b", "a", "a", "a")):
        expect_level(program, evidence("c1 read tea ghost 1-2", *held), "a history with a value that nobody wrote")


@checks(
    "7.2",
    "an unknown verdict does not count as ok",
    points=2,
    look_at="how you test the result of a checker that cannot decide",
)
def level_with_unknown_verdicts(program):
    expect_level(program, evidence(TWICE), "a history with a value written twice, which some checkers cannot decide")
    expect_level(program, evidence(TWICE, "a", "b"), "a history with a value written twice whose replicas differ")
    for last, about in (("c1 read tea a 7-8", "fresh"), ("c2 read tea b 7-8", "stale")):
        text = TWICE.replace("c1 read tea b 7-8", last)
        expect_level(program, evidence(text), f"a history with a value written twice and a {about} read")
    told = program.call("call_method", undecided_evidence(), "level")
    expect(
        told == "causal",
        f"level() returned {told!r}, expected 'causal', for a long causal history that is not sequentially "
        "consistent, and for which check_sequential runs out of budget and answers 'unknown'",
        rule=None if told == "sequential" else STRONGEST,
    )


def undecided_evidence():
    """A causal history that is not sequentially consistent, with more than SEARCH interleavings to try."""
    calls = [f"c{client} write key{client} v{number}" for number in range(28) for client in (1, 2, 3)]
    calls += ["c1 write tea a", "c2 write milk b", "c1 read milk None", "c2 read tea None"]
    return evidence("\n".join(f"{call} {2 * at + 1}-{2 * at + 2}" for at, call in enumerate(calls)))


def random_evidence(chance):
    """A few operations by three processes on two keys, with answers drawn by chance."""
    seen, place, written = [], 0, {"tea": [None], "milk": [None]}
    for number in range(chance.between(4, 8)):
        process, key = f"c{chance.between(1, 3)}", chance.choice(("tea", "tea", "milk"))
        if chance.chance(0.45):
            seen.append(Seen(process, "write", key, f"v{number}", None, "ok", place + 1, place + 2))
            written[key].append(f"v{number}")
        else:
            newest = chance.chance(0.6)
            result = written[key][-1] if newest else chance.choice(written[key])
            seen.append(Seen(process, "read", key, None, result, "ok", place + 1, place + 2))
        place += 2
    return Evidence(tuple(seen), (("n1", "x"), ("n2", chance.choice(("x", "y")))))


@checks("7.2", "level() agrees with the checkers on random histories", points=2)
def level_of_many(program):
    chance, met = Stream(trial().seed, "histories"), Counter()
    for _ in range(120):
        drawn = random_evidence(chance)
        expect_level(program, drawn, "a random history")
        met[level_of(drawn)[0]] += 1
    trial().evidence.append(", ".join(f"{count} × {name}" for name, count in sorted(met.items())))


# -- 7.3 PACELC ------------------------------------------------------------------------------------


def place_of(measured):
    """Where the docstring puts this store."""
    shares = [share for _, share in measured.answered]
    refused = "C" if measured.cut_level == "linearizable" else "-"
    partition = "A" if min(shares) >= 90 else refused
    if measured.peace_level == "linearizable":
        return f"P{partition}/EC"
    return f"P{partition}/E{'L' if measured.latency_ms < measured.trip_ms else '-'}"


def expect_place(program, measured):
    told, wanted = str(program.call("call_method", measured, "place")), place_of(measured)
    what = f"place() returned {told!r}, expected {wanted!r}, for {measured}"
    expect(
        re.fullmatch(r"P./E.", told),
        what,
        rule=Requirement('place() returns a string of the form "PC/EC", with one character after P and one after E'),
    )
    expect(
        told[1] == wanted[1],
        f"{what}; the letter after P differs",
        look_at="how you test self.answered, and whether that test comes first"
        if "A" in (told[1], wanted[1])
        else "how you choose between C and - for the run with the partition",
        rule=places_under_a_partition,
    )
    expect(
        told[4] == wanted[4],
        f"{what}; the letter after E differs",
        look_at="which level you test, and whether that test comes first"
        if "C" in (told[4], wanted[4])
        else "how you compare self.latency_ms with self.trip_ms",
        rule=places_in_peace,
    )


def store(west, east, cut_level, peace_level, latency_ms=2, trip_ms=185):
    return Measured("a store", (("east", east), ("west", west)), cut_level, peace_level, latency_ms, trip_ms)


@checks(
    "7.3",
    'P is followed by "A" if every side is at least 90% available, else "C" if cut_level is linearizable, else "-"',
    points=2,
)
def places_under_a_partition(program):
    for west, east in ((100, 100), (90, 97), (100, 0), (0, 100), (89, 100), (95, 60), (40, 40), (100, 89), (90, 90), (0, 0)):
        for level in ("linearizable", "sequential", "causal", "session", "eventual", "nothing"):
            expect_place(program, store(west, east, level, "linearizable", 200))
    for shares in ((100, 40, 100), (100, 100, 89), (89, 100, 100), (90, 90, 90), (100, 100, 100, 0), (100,), (89,)):
        sides = tuple(zip(("north", "east", "west", "south"), shares, strict=False))
        for level in ("linearizable", "causal"):
            expect_place(program, Measured("a store", sides, level, "linearizable", 200, 185))


@checks(
    "7.3",
    'E is followed by "C" if peace_level is linearizable, else "L" if latency_ms is below trip_ms, else "-"',
    points=2,
)
def places_in_peace(program):
    for latency_ms in (2, 184, 185, 186, 400):
        for peace in ("linearizable", "sequential", "causal", "session", "eventual", "nothing"):
            for cut in ("linearizable", "causal"):
                expect_place(program, store(100, 100, cut, peace, latency_ms))
                expect_place(program, store(100, 3, cut, peace, latency_ms, trip_ms=90))
    for latency_ms, trip_ms in ((0, 1), (0, 0), (89, 90), (90, 90), (600, 601)):
        expect_place(program, store(0, 100, "eventual", "causal", latency_ms, trip_ms))


# -- Part C: all stores ------------------------------------------------------------------------------

FAR_MS = 60


def system_of(name, workload):
    """One of the given stores, and its clients with this workload."""
    made = STORES[name]
    roles = {id: role.__name__ for id, role in made.nodes.items()}
    return System.of(roles, client=made.client.__name__, workload=workload, gap_ms=GAP_MS)


def set_apart(run):
    """Two members are near if their numbers are the same, and FAR_MS apart if not."""
    members = [id for id, _ in run.system.members]
    for one in members:
        for other in members:
            near = one == other or (one[1:] if one != "vs" else "1") == (other[1:] if other != "vs" else "1")
            ms = 1 if near else FAR_MS
            run.network.set_link(one, other, delay_ms=(ms, ms + 1))


def play_store(program, name, workload, then, *, cut=True):
    """Run a store through a partition (or none), and hand the run to `then`."""

    def play(run):
        set_apart(run)
        if cut:
            cut_off(run, *CUT_MS, [id for id, _ in run.system.members if id in EAST])
        run.run(12_000)
        if run.violation is None:
            then(run)

    scenarios(program, system_of(name, workload), play, runs=1, link=Link(delay_ms=(1, 2)))


def live_or_recorded(program, name, workload, then, *, cut):
    """Call ``then(evidence, history, partition_ms)`` for a run of a store, or for its recording if it is not built."""
    try:
        play_store(program, name, workload, lambda run: then(evidence_of(run), run.history, CUT_MS), cut=cut)
    except Unwritten as unwritten:
        earlier = re.match(r"Exercise ([456]\.\d+)", str(unwritten))
        if earlier is None:
            raise
        trial().unwritten.discard(earlier[1])  # the recording replaces it, so no case is skipped
        note = f"{name}: recorded run of the reference solution (exercise {earlier[1]} is not written)"
        if note not in trial().evidence:
            trial().evidence.insert(0, note)
        then(*recorded_run(name, cut))


def recorded_run(name, cut):
    """The evidence, history and partition times of a recorded run of the reference solution."""
    path = Path(__file__).parent / "recorded" / "simulated" / ("_".join(re.findall(r"\w+", name.lower())) + ".json")
    entries = json.loads(path.read_text(encoding="utf-8"))
    run = entries[entries["check"]["partition" if cut else "no partition"]]
    history = [Operation(*row) for row in run["operations"]]
    seen = [Seen(op.process, op.f, op.key, op.value, op.result, op.outcome, op.invoked, op.returned) for op in history]
    return Evidence(tuple(seen), tuple(sorted(run["contents"].items()))), history, entries["check"]["partition_ms"]


@checks(
    "7.C",
    "level() agrees with the checkers on every store, with and without a partition",
    points=3,
    source=VIOTTI,
)
def levels_of_all_stores(program):
    work = workload_of(program, CLIENTS, KEYS, 40)
    for name in STORES:
        for cut in (True, False):

            def then(evidence, *_, name=name, cut=cut):
                expect_level(program, evidence, f"the store {name!r} {'with' if cut else 'without'} a partition")

            live_or_recorded(program, name, work, then, cut=cut)


@checks(
    "7.C",
    "the workload distinguishes an AP store from a CP store",
    points=2,
    source=LYNCH,
    not_shown="which trade-off is better",
)
def the_workload_tells_stores_apart(program):
    work = workload_of(program, CLIENTS, KEYS, 40)

    def is_available(run):
        answered = answered_in(run.history, CUT_MS)
        expect(
            min(answered.values()) >= 90,
            f"the percentage of requests that R = W = 1 answered within 500 ms was {answered}, expected at least 90 on each side",
            rule=Requirement("R = W = 1 is available on both sides of a partition"),
        )
        verdict = check_linearizable(run.history, Register())
        expect(
            not verdict,
            "R = W = 1 served both sides of a partition, but your workload exposed no violation of linearizability",
            look_at="exercise 7.1: during the partition, does a client read a key that the other side writes?",
        )

    def is_right(run):
        answered = answered_in(run.history, CUT_MS)
        expect(
            min(answered.values()) < 50 < max(answered.values()),
            f"the percentage of requests that the majority store answered within 500 ms was {answered}",
            rule=Requirement("the majority store is available on only one side of a partition"),
        )
        verdict = check_linearizable(run.history, Register())
        expect(
            verdict.verdict != "violation",
            f"the majority store of lab 05 is {verdict}",
            rule=Requirement("the majority store is linearizable", look_at="your answers to lab 05b"),
        )

    play_store(program, "R = W = 1", work, is_available)
    play_store(program, "majority", work, is_right)


@checks("7.C", "place() classifies every store from its measurements", points=2, source=ABADI)
def places_of_all_stores(program):
    work = workload_of(program, CLIENTS, KEYS, 40)
    for name in STORES:
        found = []
        for cut in (True, False):
            live_or_recorded(program, name, work, partial(note_facts, found), cut=cut)
        if len(found) == 2:  # a replay plays one of the two
            (answered, cut_level, _), (_, peace_level, latency_ms) = found
            expect_place(program, Measured(name, answered, cut_level, peace_level, latency_ms, 2 * FAR_MS))


def note_facts(found, evidence, history, partition_ms):
    """Add to `found`: answered by side, level, median latency."""
    answered = tuple(sorted(answered_in(history, partition_ms).items()))
    found.append((answered, level_of(evidence)[0], latency_of(history)))
