"""Public checks for leader churn in lab 21a: small tables with one pitfall each, then generated months."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import groupby

from checks import Result, analyse
from checks_a_system_health import INTERVAL_S, node_table, nodes_of, store_months

from labkit import checks, seeded_random
from labkit.testing import Program


def churn_of(
    program: Program,
    case: str,
    counters: dict[str, Sequence[int | None]],
    configs: Sequence[str] = (),
    interval_s: int = INTERVAL_S,
) -> Result:
    """Analyse nodes with these election counters, None for no row. n1 leads for 90% of each interval."""
    rows = [
        {"time_s": number * interval_s, "node": node, "elections_total": total}
        | {"leader_s": 0.9 * interval_s * (node == "n1"), "config": configs[number] if configs else "v1"}
        for node, totals in counters.items()
        for number, total in enumerate(totals)
        if total is not None
    ]
    described = f"{case} (interval_s={interval_s})"
    return analyse(program, "leader_churn", described, node_table(*rows), arguments=(interval_s,))


@checks("21.4", "elections are the increases of each node's counter, across resets and gaps", points=1)
def counter_resets(program: Program) -> None:
    cases: list[tuple[str, dict[str, Sequence[int | None]], int]] = [
        ("the counters do not start at 0", {"n1": (70, 71, 71, 72), "n2": (40, 40, 41, 41)}, 3),
        ("n2's counter is reset, and then reaches 2", {"n1": (70, 70, 70, 70), "n2": (40, 41, 2, 3)}, 4),
        ("n1's counter falls by only 1", {"n1": (2, 3, 2, 2)}, 3),
        ("n2 misses two reports", {"n1": (70, 70, 70, 70), "n2": (40, None, None, 43)}, 3),
        ("n2 joins late, and n1 is reset twice", {"n1": (70, 0, 5, 1), "n2": (None, None, 40, 41)}, 7),
    ]
    for case, counters, wanted in cases:
        churn_of(program, case, counters)["elections"].equals(wanted)


@checks(
    "21.4", "a churn period has at least three consecutive intervals with two or more elections", points=1
)
def churn_periods(program: Program) -> None:
    cases: list[tuple[str, dict[str, Sequence[int | None]], list[tuple[int, int]]]] = [
        ("two nodes start one election each", {"n1": (0, 1, 2, 3, 3), "n2": (0, 1, 2, 3, 4)}, [(1, 4)]),
        ("a burst lasts only two intervals", {"n1": (0, 9, 18, 19, 20, 21)}, []),
        ("a second period lasts until the end", {"n1": (0, 2, 4, 6, 8, 9, 12, 15, 18)}, [(1, 5), (6, 9)]),
        ("an interval without rows separates two short bursts", {"n1": (0, 2, 4, None, 6, 8, 8)}, []),
    ]
    for case, counters, periods in cases:
        for interval_s in (INTERVAL_S, 1):
            result = churn_of(program, case, counters, interval_s=interval_s)
            result["periods"].has_items([[start * interval_s, end * interval_s] for start, end in periods])


@checks("21.4", "leaderless time is summed over the intervals that have rows", points=1)
def leaderless_time(program: Program) -> None:
    counters: dict[str, Sequence[int | None]] = {"n1": (0, None, None, 0), "n2": (0, 0, None, 0)}
    for interval_s in (INTERVAL_S, 10):
        result = churn_of(
            program, "first the leader's row is missing, then all rows", counters, (), interval_s
        )
        result["leaderless_minutes"].is_near(1.2 * interval_s / 60, 0.01 * interval_s / 60)
    rows = [{"node": node, "leader_s": seconds} for node, seconds in (("n1", 1000), ("n2", 680), ("n3", 0))]
    case = "the leader changes within an interval (interval_s=1800)"
    result = analyse(program, "leader_churn", case, node_table(*rows), arguments=(INTERVAL_S,))
    result["leaderless_minutes"].is_near(2, 0.02)


@checks("21.4", "the trigger is the configuration at the start of the first period", points=1)
def churn_trigger(program: Program) -> None:
    configs = ("v8", "v9", "v10", "v11", "v11", "v11", "v12", "v12", "v12")
    result = churn_of(program, "there are two periods", {"n1": (0, 0, 2, 4, 6, 6, 15, 24, 33)}, configs)
    result["trigger"].equals("v10")
    churn_of(program, "there is no churn", {"n1": (0, 0, 5, 5)}, configs)["trigger"].equals(None)


@checks("21.4", "leader churn is correct for random elections, resets, gaps and rollbacks", points=1)
def random_elections(program: Program) -> None:
    rng = seeded_random()
    for _ in range(30):
        interval_s, first = rng.choice((1, 60, INTERVAL_S)), rng.choice((0, 7))
        names = [f"n{number}" for number in range(1, rng.randint(1, 4) + 1)]
        rows, totals, configs, leaderless_s = [], dict[str, int](), {}, 0.0
        elections: Counter[int] = Counter()
        for number in range(first, first + 12):
            reporting = [node for node in names if number == first or rng.random() < 0.9]
            configs[number] = f"v{rng.randint(7, 12)}"
            leaderless_s += interval_s * bool(reporting)
            for node in reporting:
                started = rng.choice((0, 1, 2, 3)) if node in totals else 0
                before = totals.get(node, rng.randrange(50))
                is_reset = node in totals and before > started and rng.random() < 0.1
                totals[node] = started if is_reset else before + started
                leader_s = interval_s * rng.choice((0, 0.125, 0.25))
                elections[number] += started
                leaderless_s -= leader_s
                row = {"time_s": number * interval_s, "node": node, "config": configs[number]}
                row |= {"up": int(leader_s > 0 or rng.random() < 0.8), "leader_s": leader_s}
                rows.append(row | {"elections_total": totals[node]})
        busy = {number for number, count in elections.items() if count >= 2}
        runs = [list(run) for is_busy, run in groupby(configs, busy.__contains__) if is_busy]
        runs = [run for run in runs if len(run) >= 3]
        case = (
            f"from time {first * interval_s}, the intervals (interval_s={interval_s}) have "
            f"{[elections[n] for n in configs]} elections and the configs {' '.join(configs.values())}"
        )
        result = analyse(program, "leader_churn", case, node_table(*rows), arguments=(interval_s,))
        result["elections"].equals(elections.total())
        result["periods"].has_items([[run[0] * interval_s, (run[-1] + 1) * interval_s] for run in runs])
        result["leaderless_minutes"].is_near(leaderless_s / 60, 0.01 * leaderless_s / 60)
        result["trigger"].equals(configs[runs[0][0]] if runs else None)


def check_churn_months(program: Program, count: int) -> None:
    for case, store, incidents in store_months(count):
        result = analyse(program, "leader_churn", case, nodes_of(store), arguments=(INTERVAL_S,))
        periods = [[one.start, one.end] for one in incidents if one.type == "churn"]
        before = [
            one.location
            for one in incidents
            if one.type == "deployment" and periods and one.start <= periods[0][0]
        ]
        result["elections"].equals(store.elections)
        result["periods"].has_items(periods)
        result["leaderless_minutes"].is_near(store.leaderless_s / 60, 0.01 * store.leaderless_s / 60)
        result["trigger"].equals(before[-1] if before else None)


@checks("21.4", "leader churn is correct in three generated months", points=1)
def churn_in_generated_months(program: Program) -> None:
    check_churn_months(program, 3)
