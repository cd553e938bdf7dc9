"""Public checks for the edge sites in lab 21a: small tables with one pitfall each, then generated months."""

from __future__ import annotations

from collections.abc import Sequence

from checks import Result, Row, analyse, model, variants

from labkit import checks, expect, seeded_random
from labkit.testing import Program


def misses_of(program: Program, case: str, *rows: Row) -> Result:
    return analyse(program, "deadline_misses", case, (model("edge_sites").COLUMNS, rows))


def site_rows(site: str, late: Sequence[int], metrics: Sequence[Row]) -> list[Row]:
    """Return the rows of a site in UTC that receives 1,000 readings an hour."""
    hours = enumerate(zip(late, metrics, strict=True))
    return [(site, hour, 0, 1000, 1000 * (hour + 1), count, *values) for hour, (count, values) in hours]


@checks("21.3", "delayed readings are not lost, and the late fraction is over readings", points=1)
def delayed_is_not_lost(program: Program) -> None:
    counts = {
        "s1": ((100, 100, 0), (0, 100, 0), (150, 300, 0), (150, 400, 2)),
        "s2": ((100, 100, 0), (10, 200, 5), (183, 300, 0), (700, 1000, 0)),
    }
    rows = [
        (site, hour, 0, *row, 20 + hour, 30 - hour, 5 + hour % 2)
        for site in counts
        for hour, row in enumerate(counts[site])
    ]
    result = misses_of(program, "s1 catches up after an hour offline, but s2 never gets 7 readings", *rows)
    result["lost"].matches({"s1": 0, "s2": 7})
    result["late_fraction"].matches({"s1": 2 / 400, "s2": 5 / 993}, 0.0001)


@checks("21.3", "the cause is the metric that rises with the site's late decisions", points=1)
def cause_is_relative_to_the_site(program: Program) -> None:
    late = (2, 1, 200, 210, 3, 0)
    usual = [(300, 30, 10), (310, 31, 11), (305, 29, 9), (295, 30, 11), (290, 29, 10), (300, 31, 9)]
    rows = []
    for site, factors in (("s1", (1, 1.6, 1)), ("s2", (3, 1, 1)), ("s3", (1, 1, 3))):
        bad = [
            tuple(round(value * factor) for value, factor in zip(row, factors, strict=True)) for row in usual
        ]
        rows += site_rows(site, late, [*usual[:2], *bad[2:4], *usual[4:]])
    result = misses_of(program, "every site has a slow link, even in its good hours", *rows)
    result["cause"].matches({"s1": "load", "s2": "link", "s3": "gateway"})
    slow = [*usual[:2], (900, 30, 10), *usual[3:]]
    rows = site_rows("s1", (0, 0, 60, 0, 0, 0), slow) + site_rows("s2", (0, 0, 66, 0, 0, 0), slow)
    result = misses_of(program, "1% of the decisions are late at s1, and 1.1% at s2", *rows)
    result["cause"].matches({"s1": None, "s2": "link"})


@checks("21.3", "noise in a large metric, or a single spike, is not the cause", points=1)
def noise_is_not_the_cause(program: Program) -> None:
    late = [200 + hour if 8 <= hour < 12 else hour % 3 for hour in range(24)]
    noise = [(hour * 7) % 11 - 5 for hour in range(24)]
    noise[8:12] = 3, -1, 4, 2
    noisy = [(300 + 6 * one, 30 + hour % 2, 9 if late[hour] > 9 else 3) for hour, one in enumerate(noise)]
    case = "the queue triples in every late hour, and latency varies between 270 and 330 ms all day"
    misses_of(program, case, *site_rows("s1", late, noisy))["cause"].matches({"s1": "gateway"})
    spiky = [
        (200 if hour == 9 else 40 + one, 48 if late[hour] > 9 else 30, 50 if hour == 20 else 10)
        for hour, one in enumerate(noise)
    ]
    case = "the processor is busier in all four late hours, and latency has a spike in one of them"
    misses_of(program, case, *site_rows("s1", late, spiky))["cause"].matches({"s1": "load"})


@checks("21.3", "the worst hour is in UTC, also when a site's clock is set back", points=1)
def hours_are_in_utc(program: Program) -> None:
    sites = {
        "s1": ((2, 2, 2, 2, 1, 1), (0, 0, 0, 0, 4, 0)),
        "s2": ((-3,) * 6, (0, 6, 0, 0, 4, 0)),
    }
    rows = [
        (
            site,
            10 + hour + offsets[hour],
            offsets[hour],
            1000,
            1000 * (hour + 1),
            late[hour],
            20 + hour,
            30 - hour,
            5 + hour % 2,
        )
        for site, (offsets, late) in sites.items()
        for hour in range(6)
    ]
    result = misses_of(program, "daylight saving time ends at s1, so its hour 15 occurs twice", *rows)
    result["worst_hour"].equals(14)
    result["lost"].matches({"s1": 0, "s2": 0})
    names = [f"s{number}" for number in range(1, 9)]
    rows = [
        (site, hour + offset, offset, 100, 101 * (hour + 1), 0, 20 + hour, 30 - hour, 5 + hour % 2)
        for site in names
        for hour, offset in enumerate((2, 2, 1))
    ]
    misses_of(program, "the table ends with a repeated hour", *rows)["lost"].matches(dict.fromkeys(names, 3))
    counts = ((10, 10, 5), (2000, 2010, 9), (1000, 3010, 0))
    rows = [("s1", hour - 5, -5, *row, 20 + hour, 30, 5) for hour, row in enumerate(counts)]
    case = "one hour has the largest late fraction, and another has the most late decisions"
    misses_of(program, case, *rows)["worst_hour"].equals(1)


def check_edge_months(program: Program, count: int, slack: float = 1) -> None:
    for number in variants(count):
        month = model("edge_sites").generate(str(seeded_random(number).random()))
        result = misses_of(program, "in a generated month", *month.rows)
        result["late_fraction"].matches({site: truth[0] for site, truth in month.sites.items()}, 0.0001)
        result["lost"].matches({site: truth[2] for site, truth in month.sites.items()})
        result["worst_hour"].equals(month.worst_hour)
        causes = [(site, result["cause"][site].value, truth[1]) for site, truth in month.sites.items()]
        wrong = [f"{site} has {got!r}, expected {wanted!r}" for site, got, wanted in causes if got != wanted]
        expect(
            len(wrong) <= 2 * slack,
            f"in a generated month, {len(wrong)} of 12 causes are wrong: {'; '.join(wrong)}",
            look_at=result["cause"].look_at,
        )


@checks("21.3", "deadline misses are correct in three generated months", points=1, fixed_seed=True)
def deadlines_in_generated_months(program: Program) -> None:
    check_edge_months(program, 3)
