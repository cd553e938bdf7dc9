"""Public checks for exercise 22.1: handwritten histories that each test one rule of the SLO."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from given import CLIENT_REGIONS, OBJECTIVES, Incident, Op

from labkit import Requirement, checks, expect
from labkit.testing import Program

SRE_BOOK = "Beyer et al. 2016, chapter 4"
NOW_MS = 100_000
BRAZIL = "Brazil South"

RESULT_FORMAT = Requirement("evaluate_slo returns a dict with one entry for each objective")


def ops(
    count: int,
    latency_ms: float | None,
    kind: str = "order get",
    *,
    region: str = BRAZIL,
    outcome: str = "ok",
    start_ms: float = 1_000,
) -> list[Op]:
    """Return `count` similar operations. A latency of None means that they are still pending."""
    prefix, f = kind.split()
    end_ms = None if latency_ms is None else start_ms + latency_ms
    value, outcome = "v" if f == "put" else None, "info" if latency_ms is None else outcome
    return [Op("", region, f, f"{prefix}:", value, None, outcome, start_ms, end_ms)] * count


def expect_missed(
    program: Program,
    situation: str,
    history: Iterable[Op],
    missed: Sequence[str],
    incidents: Sequence[Incident] = (),
) -> None:
    """Expect exactly the objectives in `missed` to be False.

    Each operation gets a client of its own, and also a key of its own unless it has a complete one.
    """
    distinct = tuple(
        replace(op, client=f"c{n}", key=f"{op.key}{n}" if op.key.endswith(":") else op.key)
        for n, op in enumerate(sorted(history, key=lambda op: op.start_ms))
    )
    result = program.call("evaluate_slo", distinct, tuple(incidents), NOW_MS)
    is_dict = isinstance(result, tuple) and all(isinstance(pair, tuple) and len(pair) == 2 for pair in result)
    expect(is_dict, f"evaluate_slo must return a dict, but returned {result!r}", rule=RESULT_FORMAT)
    met = dict(result)
    expect(
        set(met) == set(OBJECTIVES),
        f"the keys must be {OBJECTIVES}, but they are {tuple(met)}",
        rule=RESULT_FORMAT,
    )
    for name in OBJECTIVES:
        expected = name not in missed
        expect(
            met[name] == expected,
            f"{situation}: {name} should be {expected}, but is {met[name]!r}",
            rule=Requirement(
                f"{name} is True exactly when the history meets that objective", source=SRE_BOOK
            ),
        )


def healthy(regions: Iterable[str] = CLIENT_REGIONS, count: int = 3) -> list[Op]:
    """Return fast, successful operations in these regions."""
    kinds = (("order get", 200), ("order put", 200), ("menu get", 20))
    return [op for region in regions for kind, ms in kinds for op in ops(count, ms, kind, region=region)]


def stale_read(key: str, age_ms: float, region: str = BRAZIL, at_ms: float = 20_000) -> list[Op]:
    """Return two writes, and a read of the first that starts `age_ms` after the second has ended."""
    return [
        Op("", "East US", "put", key, "old", None, "ok", at_ms - 300, at_ms - 200),
        Op("", "East US", "put", key, "new", None, "ok", at_ms - 100, at_ms),
        Op("", region, "get", key, None, "old", "ok", at_ms + age_ms, at_ms + age_ms + 10),
    ]


@checks(
    "22.1", "each threshold applies to its own operations, and equality meets it", points=2, source=SRE_BOOK
)
def thresholds(program: Program) -> None:
    cases: list[tuple[str, list[Op], list[str]]] = [
        ("everything is fast", healthy(), []),
        ("there are no operations", [], []),
        ("Brazil only reads the menu", ops(3, 100, "menu get"), []),
        ("orders take exactly 350 ms", ops(3, 350), []),
        ("order gets take 351 ms", ops(3, 351) + ops(9, 5, "menu get"), ["order_latency"]),
        ("order puts take 351 ms", ops(3, 351, "order put"), ["order_latency"]),
        ("half of the orders take 900 ms", ops(50, 100) + ops(50, 900, "order put"), []),
        ("51 orders in 100 take 900 ms", ops(49, 100) + ops(51, 900), ["order_latency"]),
        ("half of the menu reads take 900 ms", ops(50, 9, "menu get") + ops(50, 900, "menu get"), []),
        (
            "51 menu reads in 100 take 900 ms",
            ops(49, 9, "menu get") + ops(51, 900, "menu get"),
            ["menu_latency"],
        ),
        ("1 order in 100 takes 1,500 ms", ops(98, 100) + ops(1, 1_000) + ops(1, 1_500), []),
        ("2 orders in 100 take 1,001 ms", ops(98, 100) + ops(2, 1_001), ["order_latency"]),
        ("menu reads take 101 ms", ops(3, 101, "menu get") + ops(9, 50), ["menu_latency"]),
        ("2 menu reads in 5 take 1,900 ms", ops(3, 10, "menu get") + ops(2, 1_900, "menu get"), []),
        ("menu writes take exactly 2 s", ops(3, 2_000, "menu put") + ops(1, 5, "menu get") + ops(1, 5), []),
        ("1 operation in 20 takes 2,001 ms", ops(19, 9) + ops(1, 2_001, "menu put"), []),
        ("1 operation in 19 takes 2,001 ms", ops(18, 9) + ops(1, 2_001, "menu put"), ["availability"]),
        ("orders take 350.25 ms", ops(3, 350.25), ["order_latency"]),
        ("2 orders in 100 take 1,000.25 ms", ops(98, 100) + ops(2, 1_000.25), ["order_latency"]),
        ("menu reads take 100.25 ms", ops(3, 100.25, "menu get"), ["menu_latency"]),
        ("menu writes take 2,000.25 ms", ops(3, 2_000.25, "menu put"), ["availability"]),
        ("orders start at 0.5 ms and take exactly 350 ms", ops(3, 350, start_ms=0.5), []),
        ("gets of order:menu:1 take 200 ms", [replace(ops(1, 200)[0], key="order:menu:1")], []),
        ("gets of menu:order:1 take 400 ms", [replace(ops(1, 400)[0], key="menu:order:1")], ["menu_latency"]),
    ]
    for situation, history, missed in cases:
        expect_missed(program, situation, history, missed)


@checks("22.1", "every region must meet the SLO on its own", points=2, source=SRE_BOOK)
def per_region(program: Program) -> None:
    for region in CLIENT_REGIONS:
        others = healthy([other for other in CLIENT_REGIONS if other != region], count=4)
        slow = ops(1, 400, region=region) + ops(1, 150, "menu get", region=region)
        expect_missed(program, f"only {region} is slow", others + slow, ["order_latency", "menu_latency"])
        late = ops(1, 3_000, "menu put", region=region)
        expect_missed(program, f"only {region} misses its deadlines", others + late, ["availability"])


@checks("22.1", "an operation that did not succeed counts as infinitely slow", points=2)
def unsuccessful_operations(program: Program) -> None:
    for outcome, verb in (("info", "give up on"), ("fail", "get an error for")):
        orders = ops(2, 100) + ops(3, 10, "order put", outcome=outcome)
        expect_missed(
            program, f"clients {verb} 3 orders in 5 after 10 ms", orders, ["availability", "order_latency"]
        )
        reads = ops(3, 10, "menu get", outcome=outcome)
        expect_missed(
            program, f"clients {verb} all menu reads after 10 ms", reads, ["availability", "menu_latency"]
        )
    orders = ops(48, 100) + ops(2, 10, outcome="fail")
    expect_missed(program, "2 orders in 50 fail", orders, ["order_latency"])


@checks("22.1", "a pending operation counts once its deadline has passed", points=2)
def pending_operations(program: Program) -> None:
    both = ["availability", "order_latency"]
    for age_ms, missed in ((1_999, []), (1_999.75, []), (2_000, both), (50_000, both)):
        history = ops(2, 100) + ops(3, None, start_ms=NOW_MS - age_ms)
        expect_missed(program, f"3 orders in 5 have been pending for {age_ms:,} ms", history, missed)
    history = ops(1, 2_500, "menu put") + ops(30, None, start_ms=NOW_MS - 10)
    expect_missed(
        program, "1 operation was late, and 30 have been pending for 10 ms", history, ["availability"]
    )
    history = ops(3, 10, outcome="info", start_ms=NOW_MS - 500)
    expect_missed(program, "clients gave up on all orders just before the end", history, both)


@checks("22.1", "incidents excuse latency everywhere, and availability only where they partition", points=2)
def incident_windows(program: Program) -> None:
    crash = Incident("crash", 10_000, 20_000)
    asia = Incident("partition", 40_000, 50_000, ("Japan East", "Southeast Asia"))
    both = ["availability", "order_latency"]
    cases: list[tuple[str, list[Op], list[str]]] = [
        ("orders take 1,500 ms during a crash", ops(9, 1_500, start_ms=15_000), []),
        ("orders take 1,500 ms just before a crash", ops(9, 1_500, start_ms=9_000), []),
        ("Brazil's menu is slow while Asia is partitioned", ops(9, 500, "menu get", start_ms=45_000), []),
        ("orders take 1,500 ms between two incidents", ops(9, 1_500, start_ms=30_000), ["order_latency"]),
        ("orders take 3 s during a crash", ops(9, 3_000, start_ms=15_000), ["availability"]),
        ("Brazil is down while Asia is partitioned", ops(9, 3_000, start_ms=45_000), ["availability"]),
        (
            "Japan is down during a crash",
            ops(9, 3_000, region="Japan East", start_ms=15_000),
            ["availability"],
        ),
    ]
    for region in asia.partitioned:
        during, after = (ops(20, 3_000, region=region, start_ms=start_ms) for start_ms in (45_000, 55_000))
        diluted = ops(200, 5, region=region, start_ms=45_000) + after[:1]
        cases += [
            (f"{region} is down while it is partitioned", during, []),
            (f"{region} is down after its partition", after, both),
            (f"{region} is fast while it is partitioned, and late afterwards", diluted, both),
        ]
    for situation, history, missed in cases:
        expect_missed(program, situation, healthy(count=1) + history, missed, [crash, asia])


@checks("22.1", "every incident counts, when several overlap or a region is partitioned twice", points=2)
def several_incidents(program: Program) -> None:
    incidents = (
        Incident("crash", 8_000, 30_000),
        Incident("partition", 10_000, 20_000, (BRAZIL,)),
        Incident("partition", 12_000, 22_000, ("East US",)),
        Incident("partition", 40_000, 50_000, (BRAZIL,)),
    )
    for listed in (incidents, incidents[::-1]):
        for start_ms, when, missed in (
            (15_000, "during the first of its two partitions, which overlaps other incidents", []),
            (45_000, "during the second of its two partitions", []),
            (25_000, "between its two partitions, during a crash", ["availability"]),
            (35_000, "between its two partitions", ["availability", "order_latency"]),
        ):
            expect_missed(program, f"Brazil is down {when}", ops(3, 3_000, start_ms=start_ms), missed, listed)


@checks("22.1", 'consistency covers the whole history, and "unknown" is not a pass', points=2)
def consistency_verdicts(program: Program) -> None:
    expect_missed(program, "an order read is 1 ms stale", stale_read("order:a", 1), ["order_consistency"])
    expect_missed(program, "a menu read is 5,000 ms stale", stale_read("menu:a", 5_000), [])
    expect_missed(program, "a menu read is 5,001 ms stale", stale_read("menu:a", 5_001), ["menu_staleness"])
    partition = Incident("partition", 15_000, 40_000, (BRAZIL,))
    history = stale_read("order:a", 10) + stale_read("menu:a", 9_000)
    missed = ["order_consistency", "menu_staleness"]
    expect_missed(program, "a partitioned region reads stale data", history, missed, [partition])
    for key, objective in (("order:a", "order_consistency"), ("menu:a", "menu_staleness")):
        pending = Op("", BRAZIL, "put", key, "v", None, "info", NOW_MS - 500, None)
        read = Op("", "East US", "get", key, None, "v", "ok", NOW_MS - 400, NOW_MS - 300)
        expect_missed(program, f"a read of {key} sees a write that is still pending", [pending, read], [])
        for end_ms in (None, 24_000):
            history = [replace(pending, start_ms=20_000, end_ms=end_ms), read]
            situation = f"a read of {key} sees an unacknowledged write from a partitioned region"
            expect_missed(program, situation, history, [], [partition])
        history = stale_read(key, 6_000, at_ms=NOW_MS - 6_100)
        expect_missed(program, f"a read of {key} is 6 s stale just before the end", history, [objective])
    expect_missed(program, 'check_orders answers "unknown" for a hot key', hot_key(), ["order_consistency"])
    repeated = [Op("", BRAZIL, "put", "menu:a", "v", None, "ok", at_ms, at_ms + 9) for at_ms in (0, 10)]
    expect_missed(program, 'check_menu answers "unknown"', repeated, ["menu_staleness"])


def hot_key() -> list[Op]:
    """Return so many concurrent writes of repeated values that the checker runs out of budget."""
    writes = [Op("", BRAZIL, "put", "order:hot", f"v{n % 20}", None, "ok", n, 100 + n) for n in range(40)]
    return writes + [
        Op("", BRAZIL, "get", "order:hot", None, f"v{n}", "ok", 200 + 9 * n, 205 + 9 * n) for n in (0, 1)
    ]
