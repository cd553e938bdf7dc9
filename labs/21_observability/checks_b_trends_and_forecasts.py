"""Public checks for lab 21b: small tables with one pitfall each, then generated periods."""

from __future__ import annotations

import bisect
import functools
import math
import random
from collections.abc import Sequence
from statistics import fmean

from checks import Result, Row, analyse, is_number, model, variants

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program

COVERAGE_MIN, WIDTH_MAX = 0.88, 3.6
COVERAGE_ERROR, WIDTH_ERROR = 0.01, 0.035
"""The sampling error that a check allows for: absolute for the coverage, and relative for the width."""
SCALE_MAX = 30
"""A service's outages are up to this many times shorter or longer than those in the notebook."""

# -- 21.5 ------------------------------------------------------------------------------------------


@functools.cache
def next_months() -> list[float]:
    """Return the sorted downtime of 2,000 months that might follow a year of a service with scale 1."""
    generate = model("daily_downtime").generate
    return sorted(sum(row[1] for row in generate(f"next/{number}", 1, 30).rows) for number in range(2000))


def check_forecasts(program: Program, count: int, slack: float = 1) -> None:
    """Score each interval against all of `next_months`, which is far less noisy than a single month.

    The long-run mean comes from the years that the answer saw, so that their noise cancels in the relative
    width. The mean of `next_months` would be too low, because each of them follows a calm day.
    """
    rng, months, downtime = seeded_random(), next_months(), model("daily_downtime")
    coverages, widths, monthly_means = [], [], []
    for number in range(count):
        scale = SCALE_MAX ** (2 * (number + rng.random()) / count - 1)
        table = downtime.COLUMNS, downtime.history(str(rng.random()), scale).rows
        result = analyse(program, "forecast_downtime", "for a generated year", table, shuffle=False)
        is_pair = (
            isinstance(result.value, list) and len(result.value) == 2 and all(map(is_number, result.value))
        )
        result.require(
            is_pair and 0 <= result.value[0] <= result.value[1], "(low, high) with 0 <= low <= high"
        )
        low, high = (limit / scale for limit in result.value)
        coverages.append((bisect.bisect_right(months, high) - bisect.bisect_left(months, low)) / len(months))
        widths.append(high - low)
        monthly_means.append(30 * fmean(row[1] for row in table[1]) / scale)
    width = fmean(widths) / fmean(monthly_means)
    expect(
        fmean(coverages) >= COVERAGE_MIN - slack * COVERAGE_ERROR,
        f"your intervals contain {fmean(coverages):.1%} of the following months, "
        f"expected {COVERAGE_MIN:.0%} or more",
        look_at="forecast_downtime",
    )
    expect(
        width <= WIDTH_MAX * (1 + slack * WIDTH_ERROR),
        f"your intervals are {width:.2f} times as wide as the mean monthly downtime, "
        f"expected at most {WIDTH_MAX}",
        look_at="forecast_downtime",
    )


@checks("21.5", "the prediction interval has enough coverage and is not too wide", points=3, fixed_seed=True)
def forecast_coverage(program: Program) -> None:
    check_forecasts(program, 150)


@checks("21.5", "the number of trials follows the rule of three", points=1)
def rule_of_three(program: Program) -> None:
    for nines, wanted in ((2, 300), (3, 3000), (5, 300_000), (7, 30_000_000)):
        analyse(program, "trials_needed", f"for {nines} nines", arguments=(nines,)).is_near(
            wanted, 0.02 * wanted
        )


# -- 21.6 ------------------------------------------------------------------------------------------


def adoption_of(program: Program, case: str, rows: Sequence[Row]) -> Result:
    return analyse(program, "adoption", case, (model("ledger_members").COLUMNS, rows))


def logistic_rows(plateau: int, inflection: int, rate: float = 0.3) -> list[Row]:
    """Return 26 weeks of noise-free growth, in which every active member makes two transfers a week."""
    counts = [round(plateau / (1 + math.exp(-rate * (week - inflection)))) for week in range(26)]
    members = range(1, counts[-1] + 20)
    return [(week, one, 1, 2 * (one <= count)) for week, count in enumerate(counts) for one in members]


def check_busiest_members(program: Program) -> None:
    """Vary the weeks in which the busiest member is active. The other active members change every week."""
    rng = seeded_random()
    counts = [round(40 / (1 + math.exp(-0.3 * (week - 10)))) for week in range(26)]
    for weeks in (range(1), range(2, 8), range(12, 13), range(9, 25), range(25, 26), range(26)):
        busiest, rival, *others = rng.sample(range(1, 61), 60)
        rows: list[Row] = []
        for week, count in enumerate(counts):
            transfers = {busiest: 520 // len(weeks)} if week in weeks else {}
            if week in (10, 25):
                transfers[rival] = 200
            transfers |= {one: rng.randint(1, 9) for one in rng.sample(others, count - len(transfers))}
            rows += [(week, one, 1, transfers.get(one, 0)) for one in range(1, 61)]
        period = f"weeks {weeks[0]} to {weeks[-1]}" if len(weeks) > 1 else f"week {weeks[0]}"
        result = adoption_of(program, f"the busiest member makes all its transfers in {period}", rows)
        result["active"].matches(dict(enumerate(counts)))
        share = sum(row[3] for row in rows if row[1] == busiest) / sum(row[3] for row in rows)
        result["largest_share"].is_near(share, 0.001)


@checks("21.6", "active members are those with a transfer, and the share is over all weeks", points=1)
def registered_is_not_active(program: Program) -> None:
    rows = logistic_rows(150, 20)
    rows = [(*row[:3], {(12, 1): 900, (24, 2): 700, (25, 2): 700}.get(row[:2], row[3])) for row in rows]
    case = "all members register in week 0, which has no transfers, and two members have very busy weeks"
    result = adoption_of(program, case, rows)
    result["active"].matches({week: sum(row[0] == week and row[3] > 0 for row in rows) for week in range(26)})
    result["largest_share"].is_near(
        sum(row[3] for row in rows if row[1] == 2) / sum(row[3] for row in rows), 0.001
    )
    check_busiest_members(program)


@checks("21.6", "the plateau is estimated after the inflection point, and is None before it", points=1)
def plateau_needs_inflection(program: Program) -> None:
    curves = [(60, 10, 0.3), (200, 21, 0.3), (400, 14, 0.3), (600, 31, 0.3), (900, 40, 0.15)]
    curves += [(240, inflection, rate) for inflection in (5, 21, 29) for rate in (0.15, 0.5)]
    for plateau, inflection, rate in curves:
        case = (
            f"noise-free growth at the rate {rate} has its inflection point in week {inflection}, "
            "and the last week is 25"
        )
        result = adoption_of(program, case, logistic_rows(plateau, inflection, rate))
        result["plateau"].is_near(plateau if inflection < 25 else None, 0.15 * plateau)


def check_ledgers(program: Program, count: int, slack: float = 1) -> None:
    for number in variants(count):
        rng = seeded_random(number)
        inflection = rng.randint(*((19, 21), (31, 36), (11, 18))[number % 3])
        ledger = model("ledger_members").generate(str(rng.random()), inflection)
        result = adoption_of(
            program, f"in a generated ledger with its inflection point in week {inflection}", ledger.rows
        )
        result["active"].matches(dict(enumerate(ledger.active)))
        result["largest_share"].is_near(ledger.largest_share, 0.001)
        result["plateau"].is_near(ledger.plateau if inflection < 25 else None, slack * 0.15 * ledger.plateau)


@checks("21.6", "adoption is correct in three generated ledgers", points=1, fixed_seed=True)
def adoption_in_generated_ledgers(program: Program) -> None:
    check_ledgers(program, 3)


# -- 21.7 ------------------------------------------------------------------------------------------


def flagged_in(program: Program, case: str, rows: Sequence[Row]) -> dict[str, object]:
    result = analyse(program, "suspicious_accounts", case, (model("accesses").COLUMNS, rows))
    result.require(isinstance(result.value, dict), "a dict from account to attack type")
    return dict(result.value)


@checks("21.7", "harmless anomalies are not reported as attacks", points=1)
def harmless_anomalies(program: Program) -> None:
    log = model("accesses").generate("no attacks", "password_guessing", ())
    flagged = flagged_in(program, "in a log without attacks", log.rows)
    wrong = [f"{account} ({kind})" for account, kind in log.harmless.items() if str(account) in flagged]
    expect(
        not wrong,
        f"in a log without attacks, you report these harmless accounts: {', '.join(wrong)}",
        look_at="suspicious_accounts",
    )
    expect(
        len(flagged) <= 1,
        f"in a log without attacks, you report {len(flagged)} ordinary accounts",
        look_at="suspicious_accounts",
        rule=Requirement("ordinary accounts are not reported as attacked"),
    )


@checks("21.7", "harmless situations at different times do not add up to an attack", points=1)
def separate_anomalies(program: Program) -> None:
    accesses, rng = model("accesses"), random.Random(0)
    log = accesses.generate("separate anomalies", "replay", ())
    situations = (
        {"travel": range(7, 14), "night_shift": range(21, 28)},
        {"faulty_terminal": range(3, 10), "travel": range(10, 17)},
        {"night_shift": range(14, 24), "stolen_credentials": range(24, 25)},
        {"travel": range(28, 38), "password_guessing": range(38, 39)},
    )
    accounts = dict(zip(sorted(set(range(1, 100)) - set(log.harmless)), situations, strict=False))
    kinds = {(day, one): kind for one in accounts for kind, days in accounts[one].items() for day in days}
    rows = [
        (*row[:2], *accesses.unusual_day(rng, row[2:], kinds[row[:2]])) if row[:2] in kinds else row
        for row in log.rows
    ]
    flagged = flagged_in(program, "in a log without attacks", rows)
    for account, situation in accounts.items():
        story = " and ".join(
            f"{kind} on days {days[0]} to {days[-1]}" if len(days) > 1 else f"one odd day, day {days[0]}"
            for kind, days in situation.items()
        )
        expect(
            str(account) not in flagged,
            f"you report account {account}, which has only {story}",
            look_at="suspicious_accounts",
        )


@checks("21.7", "the weakest overt attacks are found", points=1)
def weakest_attacks(program: Program) -> None:
    accesses = model("accesses")
    log = accesses.generate("weak attacks", "replay", ())
    symptoms = [(24, 12, 1, 0), (12, 1, 20, 0), (12, 1, 1, 12)] * 8
    victims = sorted(set(range(1, accesses.ACCOUNTS + 1)) - set(log.harmless))[: len(symptoms)]
    periods = [range(start, start + 5) for start in (0, 4, 11, 18, 26, 37)] + [range(42), range(14, 42)]
    attacks = {
        (day, account): (day, account, *counts, 4)
        for number, (account, counts) in enumerate(zip(victims, symptoms, strict=True))
        for day in periods[number // 3]
    }
    case = "in a log with 24 of the weakest overt attacks, which last 5 to 42 days"
    flagged = flagged_in(program, case, [attacks.get(row[:2], row) for row in log.rows])
    missed = [
        f"account {account} has {flagged.get(str(account))!r}, expected {kind!r}"
        for account, kind in zip(victims, accesses.ATTACKS * 8, strict=True)
        if flagged.get(str(account)) != kind
    ]
    expect(
        len(missed) <= 1,
        f"{case}, you miss {len(missed)}: {'; '.join(missed[:3])}",
        look_at="suspicious_accounts",
    )


@checks("21.7", "a burst at a few accounts is not a growing attack type", points=1)
def burst_is_not_growth(program: Program) -> None:
    accesses = model("accesses")
    for growing, column in zip(accesses.ATTACKS, (4, 5, 4), strict=True):
        rows = [list(row) for row in accesses.generate("one burst", growing, ()).rows]
        for row in rows:
            row[column] += 3000 * (row[0] >= 35 and row[1] <= 5)
        case = f"accounts 1 to 5 have 3,000 {accesses.COLUMNS.split(',')[column]} a day in the last week"
        analyse(program, "growing_attack_type", case, (accesses.COLUMNS, list(map(tuple, rows)))).equals(
            growing
        )


@checks("21.7", "growth is relative to the attack type's own level", points=1)
def growth_is_relative(program: Program) -> None:
    accesses, rng = model("accesses"), random.Random(0)
    offsets = [*range(-8, 9)] * 12
    for place, growing in enumerate(accesses.ATTACKS):
        counts = {(day, account): [0, 0, 0] for day in range(42) for account in range(len(offsets))}
        for week in range(6):
            for column in range(3):
                for account, offset in enumerate(rng.sample(offsets, len(offsets))):
                    total = 2 + (week >= 3) if column == place else 42 + week // 2 + offset
                    for day in rng.choices(range(7 * week, 7 * week + 7), k=total):
                        counts[day, account][column] += 1
        rows = [(day, account + 1, 10 + row[0], *row, 1) for (day, account), row in counts.items()]
        case = "one type's typical weekly count goes from 2 to 3, and the others go from 42 to 44"
        analyse(program, "growing_attack_type", case, (accesses.COLUMNS, rows)).equals(growing)


def check_access_logs(program: Program, count: int) -> None:
    accesses = model("accesses")
    found, missed, false_positives = 0, [], 0
    for number in variants(count):
        rng, growing = seeded_random(number), accesses.ATTACKS[number % 3]
        attacks = accesses.ATTACKS + tuple(rng.choices(accesses.ATTACKS, k=2 * (number % 2)))
        log = accesses.generate(str(rng.random()), growing, attacks)
        flagged = flagged_in(program, "in a generated log", log.rows)
        for account, kind in log.attacked.items():
            if (got := flagged.pop(str(account), None)) == kind:
                found += 1
            else:
                missed.append(f"account {account} has {got!r}, expected {kind!r}")
        false_positives += len(flagged)
        analyse(program, "growing_attack_type", "in a generated log", (accesses.COLUMNS, log.rows)).equals(
            growing
        )
    expect(
        len(missed) <= count // 3,
        f"in {count} generated logs, you miss {len(missed)} attacks: {'; '.join(missed[:3])}",
        look_at="suspicious_accounts",
    )
    expect(
        false_positives <= found,
        f"in {count} generated logs, you report {false_positives} false positives and {found} attacks",
        look_at="suspicious_accounts",
    )


@checks(
    "21.7",
    "attacks are found, with a precision of at least 50%, in three generated logs",
    points=2,
    fixed_seed=True,
)
def attacks_in_generated_logs(program: Program) -> None:
    check_access_logs(program, 3)


# -- 21.8 ------------------------------------------------------------------------------------------


def scalability_of(program: Program, case: str, rows: Sequence[Row]) -> Result:
    return analyse(program, "scalability", case, (model("capacity").COLUMNS, rows))


def usl_rows(
    best: int, saturated: Sequence[int], half_idle: Sequence[int], contention: float = 0.05
) -> list[Row]:
    """Return one noise-free hour for each of these cluster sizes, overloaded by 500 requests or half idle."""
    rows = []
    for hour, servers in enumerate([*saturated, *half_idle]):
        overhead = (contention + (1 - contention) / best**2 * servers) * (servers - 1)
        capacity = round(10_000 * servers / (1 + overhead))
        load = capacity + 500 if hour < len(saturated) else capacity // 2
        rows.append((hour, load, servers, min(load, capacity), max(0, load - capacity)))
    return rows


@checks("21.8", "idle server-hours are measured against the capacity of each size", points=1)
def idle_and_dropped(program: Program) -> None:
    rows = usl_rows(12, (1, 2, 4, 6, 9, 12, 18, 24), (3, 5, 12, 20))
    result = scalability_of(program, "the last four hours use half of their capacity", rows)
    result["dropped"].equals(4000)
    result["idle_server_hours"].is_near(20, 1)


@checks("21.8", "the best size is the peak of the curve through the saturated hours", points=1)
def peak_of_the_curve(program: Program) -> None:
    for case, best, saturated, half_idle in (
        ("the largest clusters are slower", 10, (1, 2, 4, 7, 10, 14, 20, 30), (10,)),
        ("the best size was never tried", 20, (1, 2, 4, 8, 12, 30, 36, 40), (4,)),
        ("most hours with 9 to 20 servers are not saturated", 14, (1, 2, 3, 5, 8, 14, 24, 28), range(9, 21)),
    ):
        scalability_of(program, case, usl_rows(best, saturated, half_idle))["best_servers"].is_near(best, 2)
    for best, contention in ((4, 0.15), (4, 0), (40, 0), (40, 0.15)):
        sizes = (2, 3, 5, 6, 8, 10, 12, 16) if best == 4 else (3, 6, 12, 20, 30, 50, 64, 80)
        case = f"the contention is {contention}, and the peak is at {best} servers"
        result = scalability_of(program, case, usl_rows(best, sizes, (1, best, 2 * best), contention))
        result["best_servers"].is_near(best, 2)
        result["idle_server_hours"].is_near((1 + 3 * best) / 2, 0.05 * (1 + 3 * best) / 2)


def check_capacity_periods(program: Program, count: int, slack: float = 1) -> None:
    for number in variants(count):
        period = model("capacity").generate(str(seeded_random(number).random()))
        result = scalability_of(program, "in 45 generated days", period.rows)
        result["dropped"].equals(period.dropped)
        result["best_servers"].is_near(period.best_servers, slack * 2)
        result["idle_server_hours"].is_near(period.idle_server_hours, slack * 0.05 * period.idle_server_hours)


@checks("21.8", "scalability is correct in three generated periods", points=1, fixed_seed=True)
def scalability_in_generated_periods(program: Program) -> None:
    check_capacity_periods(program, 3)
