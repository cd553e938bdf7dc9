"""Public checks for lab 20a. The grader adds hidden checks."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from given import (
    LONG_WINDOW,
    SHORT_WINDOW,
    THRESHOLD,
    Minute,
    Sample,
    detection_result,
    error_series,
    precision_and_recall,
)
from given_a_data import before_repair, generate_disks, generate_traffic

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program, trial

NAB = "Lavin & Ahmad 2015"
WORKBOOK = "The Site Reliability Workbook, chapter 5"

# -- 20.1 Anomaly detection ----------------------------------------------------------------------

WEEK = 7 * 24 * 60
TUESDAY_9, TUESDAY_3, SUNDAY_9 = (24 + 9) * 60, (24 + 3) * 60, (6 * 24 + 9) * 60


def hourly_history(levels: dict[int, float], noise: float = 0.02) -> list[Sample]:
    """Four weeks in which the hour starting at each given minute is within `noise` of its level."""
    return [
        (minute, levels.get(minute % WEEK // 60 * 60, 1_000) * (1 + noise * (minute // 5 % 5 - 2) / 2))
        for minute in range(0, 4 * WEEK, 5)
    ]


def with_incident(history: Sequence[Sample], week: int, factor: float) -> list[Sample]:
    """Multiply the values of one Tuesday, from 9:00 to 9:59, by `factor`."""
    start = week * WEEK + TUESDAY_9
    return [(minute, value * factor if start <= minute < start + 60 else value) for minute, value in history]


def expect_flags(
    program: Program, history: Sequence[Sample], about: str, *cases: tuple[int, float, bool]
) -> None:
    """Score each (minute of the week, value, is anomalous) in the weeks after the history."""
    samples = [((4 + number) * WEEK + minute, value) for number, (minute, value, _) in enumerate(cases)]
    scores = program.call("anomaly_scores", tuple(history), tuple(samples))
    for (timestamp, value), (_, _, is_anomalous), score in zip(samples, cases, scores, strict=True):
        day = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")[
            timestamp % WEEK // 1440
        ]
        expect(
            (score > THRESHOLD) == is_anomalous,
            f"{about}. A value of {value:.8g} on {day} at {timestamp // 60 % 24}:{timestamp % 60:02} scored "
            f"{score:.3g}, expected {'more than' if is_anomalous else 'at most'} {THRESHOLD}",
            rule=Requirement(
                "a value is flagged exactly when it is an outlier for its hour of the week", source=NAB
            ),
        )


@checks("20.1", "a value is compared with its own hour of the week, in both directions", points=2)
def respects_seasonality(program: Program) -> None:
    expect_flags(
        program,
        hourly_history({TUESDAY_9: 2_000, TUESDAY_3: 100, SUNDAY_9: 500}),
        "the usual values are 2000 on Tuesday at 9, 100 on Tuesday at 3 and 500 on Sunday at 9, all ±2%",
        (TUESDAY_9, 2_040, False),
        (TUESDAY_3 + 55, 98, False),
        (SUNDAY_9 + 30, 500, False),
        (TUESDAY_9 + 55, 1_000, True),
        (TUESDAY_3, 125, True),
        (SUNDAY_9, 2_000, True),
    )


@checks("20.1", "an incident in the history does not mask the next one", points=2)
def resists_past_incidents(program: Program) -> None:
    for week, factor in ((0, 0), (3, 0), (2, 5), (1, 0.6)):
        history = with_incident(hourly_history({}), week, factor)
        about = f"the usual value is 1000, but in week {week + 1} it was {1_000 * factor} on Tuesday at 9"
        cases = (TUESDAY_9, 0, True), (TUESDAY_9, 1_000, False), (TUESDAY_9, 750, True)
        expect_flags(program, history, about, *cases, (TUESDAY_9, 1_250, True))


@checks("20.1", "the score is measured in standard deviations", points=1)
def scales_with_the_spread(program: Program) -> None:
    for level, noise in ((1_000, 0.02), (1_000, 0.1), (0.05, 0.02), (0.05, 0.002), (5_000_000, 0.002)):
        sigma = level * noise * 0.72  # of five equally spaced values
        expect_flags(
            program,
            hourly_history({TUESDAY_9: level}, noise),
            f"the usual value is {level}, with a standard deviation of about {sigma:.2g}",
            *((TUESDAY_9, level + distance * sigma, abs(distance) > 5) for distance in (4, -4, 7, -7)),
        )


@checks("20.1", "a constant history is handled", points=1)
def handles_zero_spread(program: Program) -> None:
    for level in (0, 40, 5_000_000):
        cases = (TUESDAY_9, level, False), (TUESDAY_9, level + 1, True), (TUESDAY_9, level - 1, True)
        expect_flags(program, hourly_history({TUESDAY_9: level}, 0), f"all past values are {level}", *cases)
    for week, factor in ((0, 0), (3, 3)):
        history = with_incident(hourly_history({TUESDAY_9: 40}, 0), week, factor)
        about = f"all past values are 40, except for an incident in week {week + 1} with {40 * factor}"
        expect_flags(program, history, about, (TUESDAY_9, 40, False), (TUESDAY_9, 40 * factor, True))
    for week in (0, 3):  # 0 can be the usual value, as for a count of errors
        history = [(minute, 40.0 * (minute // WEEK == week)) for minute in range(0, 4 * WEEK, 5)]
        about = f"all past values are 0, except for an incident in week {week + 1} with 40"
        expect_flags(program, history, about, (TUESDAY_9, 0, False), (TUESDAY_9, 40, True))


def expect_detection(program: Program, rows: Sequence[tuple[int, int, str]], margin: int = 0) -> None:
    """Train on the first four weeks, and score the detector on the other four.

    `margin` allows for noise: that many more missed incidents, and three false positives for each.
    """
    half, samples = len(rows) // 2, tuple(row[:2] for row in rows)
    scores: list[float] = []
    for start in range(half, len(rows), half // 4):
        scores += program.call("anomaly_scores", samples[:half], samples[start : start + half // 4])
    result = detection_result([row[2] for row in rows[half:]], [score > THRESHOLD for score in scores])
    summary = f"{result.detected} of 12 incidents detected; false positives: {result.false_positives}"
    expect(
        result.detected >= 9 - margin and result.false_positives <= 9 + 3 * margin,
        f"{summary}. Expected at least 9, at most 9",
    )
    trial().evidence.append(summary)


@checks(
    "20.1",
    "the detector finds incidents in a held-out month, with few false positives",
    points=2,
    source=NAB,
    fixed_seed=True,
)
def detects_held_out_incidents(program: Program) -> None:
    expect_detection(program, generate_traffic(seeded_random().getrandbits(32)))


# -- 20.2 Burn-rate alerts -----------------------------------------------------------------------


def describe_minutes(minutes: Sequence[Minute], slo: float) -> str:
    """Return the input of `should_page` as an expression, and the correct burn rate of each window."""
    parts = [f"[{minute}] * {len(list(repeats))}" for minute, repeats in groupby(minutes)]
    if len(parts) > SHORT_WINDOW:
        parts = ["...", *parts[-SHORT_WINDOW:]]
    lines = [f"minutes, as (requests, errors): {' + '.join(parts) or '[]'}"]
    for window in (LONG_WINDOW, SHORT_WINDOW):
        requests = sum(count for count, _ in minutes[-window:])
        errors = sum(count for _, count in minutes[-window:])
        burn_rate = errors / requests / (1 - slo) if requests else 0
        lines.append(
            f"last {window} min: {errors:,} of {requests:,} requests failed, a burn rate of {burn_rate:.5g}"
        )
    return "\n".join(lines)


def expect_page(
    program: Program, minutes: Sequence[Minute], wanted: bool, about: str, slo: float = 0.999
) -> None:
    """Expect `should_page` to return `wanted` at the end of `minutes`."""
    got = program.call("should_page", tuple(minutes), slo)
    expect(
        got == wanted,
        f"with an SLO of {slo}, {about}: should_page returned {got!r}, expected {wanted}\n"
        + describe_minutes(minutes, slo),
        rule=Requirement(
            "the alert pages exactly when both windows have a burn rate above 14.4", source=WORKBOOK
        ),
    )


@checks("20.2", "an outage pages only once it has used 2% of the budget", points=2, source=WORKBOOK)
def ignores_short_outages(program: Program) -> None:
    for ago in range(7):
        for seconds in (40, 60):
            minutes = error_series((90, 0), (1, seconds / 60), (ago, 0))
            if seconds == 40 or ago < 5:
                expect_page(program, minutes, seconds == 60, f"{ago} min after an outage of {seconds} s")


@checks("20.2", "the windows are the last 60 and the last 5 minutes", points=2, source=WORKBOOK)
def uses_both_windows(program: Program) -> None:
    for ago in (4, 5, 30):
        minutes = error_series((60, 0), (10, 1), (ago, 0))
        expect_page(program, minutes, ago < 5, f"{ago} min after the end of a 10-minute outage")
    for gap in (54, 55):
        about = f"after an outage of 1 min, {gap} min without errors and 5 min of 2% errors"
        expect_page(program, error_series((30, 0), (1, 1), (gap, 0), (5, 0.02)), gap == 54, about)
    for rate in (0.0140, 0.0148):
        about = f"after a 10-minute outage and 5 min of {rate:.2%} errors"
        expect_page(program, error_series((60, 0), (10, 1), (5, rate)), rate > 0.0144, about)


@checks("20.2", "the threshold is a burn rate of 14.4, for any SLO", points=2, source=WORKBOOK)
def pages_on_burn_rate(program: Program) -> None:
    for slo in (0.999, 0.99, 0.9999, 0.9975, 0.99995, 0.999999):
        near_threshold = (14.399, 14.401) if slo <= 0.9999 else ()  # allow for a tiny term added to 1 - slo
        for burn_rate in (0, 12, 16, *near_threshold):
            rate, outage = burn_rate * (1 - slo), 50 * (1 - slo)
            cases = {
                "both windows": ((120, 0), (65, rate)),
                "the last 5 min, and more in the last hour": ((60, outage), (5, rate)),
                "the last hour, and more in the last 5 min": ((115, 0), (5, 12 * rate)),
            }
            for windows, phases in cases.items():
                if phases[-1][1] <= 1:
                    minutes = error_series(*phases, requests=100_000_000)
                    about = f"at a burn rate of {burn_rate} in {windows}"
                    expect_page(program, minutes, burn_rate > 14.4, about, slo)


@checks("20.2", "uneven traffic, idle minutes and a short history are handled", points=2)
def weighs_minutes_by_requests(program: Program) -> None:
    healthy, idle = error_series((60, 0)), error_series((60, 0), requests=0)
    cases = (
        ((*healthy, *[(2, 2)] * 4), False, "after an hour of 6000 requests a minute and 4 min of 2 failures"),
        ((*[(10, 0)] * 59, (6_000, 300)), True, "after 59 min of 10 successes and 1 min with 300 errors"),
        ((*error_series((60, 1)), *idle[:5]), False, "5 min without requests after an outage"),
        ((*idle, (100, 50), (0, 0)), True, "when 50 of the hour's 100 requests failed a minute ago"),
        (idle, False, "after an hour without requests"),
        (((69, 1),), True, "when 1 of 69 requests failed"),
        (((70, 1),), False, "when 1 of 70 requests failed"),
        ((), False, "without any history"),
        (error_series((3, 0.02)), True, "with a history of 3 min, all with 2% errors"),
        (error_series((39, 0), (1, 0.5)), False, "with a history of 40 min, the last with 50% errors"),
    )
    for minutes, wanted, about in cases:
        expect_page(program, minutes, wanted, about)


# -- 20.3 Failure prediction ---------------------------------------------------------------------


def expect_predictions(program: Program, scale: float, margin: float = 0) -> None:
    """Train on 600 disks, and predict the failures of 600 others. `margin` allows for noise."""
    rng = seeded_random(scale)
    history, held_out = (generate_disks(rng.getrandbits(32), 600, scale) for _ in range(2))
    weeks = tuple(before_repair(week) for week, _ in held_out)
    predictions = program.call("failure_predictions", tuple(history), weeks)
    precision, recall = precision_and_recall(predictions, [failed for _, failed in held_out])
    summary = f"precision {precision:.0%}, recall {recall:.0%}"
    fleet = "" if scale == 1 else f" of a type with {scale:g} times the usual slow reads and sectors"
    expect(
        precision >= 0.75 - margin and recall >= 0.65 - margin,
        f"on 600 held-out disks{fleet}: {summary}. Expected at least 75% and 65%",
    )
    trial().evidence.append(summary)


@checks("20.3", "the same week always gets the same prediction", points=1)
def predicts_consistently(program: Program) -> None:
    rng = seeded_random()
    history, disks = (generate_disks(rng.getrandbits(32), 300) for _ in range(2))
    mixed = [before_repair(week) for week, _ in disks]
    failing = [before_repair(week) for week, failed in disks if failed]
    healthy = [before_repair(week) for week, failed in disks if not failed]
    seen: set[tuple[object, bool]] = set()
    for weeks in ((*failing * 5, *mixed, *healthy), (*reversed(healthy), *reversed(mixed))):
        seen.update(zip(weeks, program.call("failure_predictions", tuple(history), weeks), strict=True))
    changed = len(seen) - len(set(mixed))
    expect(
        changed == 0,
        f"two predictors were trained on the same history and asked about {len(mixed)} disks several times, "
        f"in different orders. For {changed} disk(s), the predictions included both True and False",
        look_at="state that predict_failure changes, and random choices without a fixed seed",
    )


@checks("20.3", "a prediction uses only what is known at the time", points=2)
def has_no_target_leakage(program: Program) -> None:
    rng = seeded_random()
    history = generate_disks(rng.getrandbits(32), 300)
    later = [week for week, failed in generate_disks(rng.getrandbits(32), 300) if failed]
    predictions = program.call("failure_predictions", tuple(history), (*later, *map(before_repair, later)))
    changed = sum(one != other for one, other in zip(predictions, predictions[len(later) :], strict=False))
    expect(
        changed == 0,
        f"for {changed} of {len(later)} disks, the prediction depends on repaired_on, "
        "which is only filled in after the failure",
        look_at="when each field of a DiskDay gets its value",
    )


@checks("20.3", "precision and recall are high on held-out disks", points=3, fixed_seed=True)
def predicts_held_out_failures(program: Program) -> None:
    expect_predictions(program, 1)


@checks("20.3", "the predictor learns another type of disk from its history", points=2, fixed_seed=True)
def learns_from_the_history(program: Program) -> None:
    expect_predictions(program, 10)
