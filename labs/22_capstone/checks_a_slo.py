"""A public check for exercise 22.1 that compares it with the scorecard on random histories."""

from __future__ import annotations

from checks import NOW_MS, expect_missed, ops
from checks_a_scorecard import indicators
from given import CLIENT_REGIONS, Incident
from given_a_world import Report

from labkit import checks, seeded_random
from labkit.testing import Program, trial


@checks("22.1", "availability and latency are correct for short random histories", points=2)
def random_histories(program: Program) -> None:
    chance = seeded_random()
    for _ in range(trial().count(300)):
        regions, incidents, history = chance.sample(CLIENT_REGIONS, 2), [], []
        for _ in range(chance.randrange(4)):
            start_ms = NOW_MS - 1_000 * chance.randint(1, 15)
            partitioned = tuple(chance.sample(regions, chance.randrange(3)))
            incidents.append(
                Incident("fault", start_ms, start_ms + chance.choice((1_000, 4_000)), partitioned)
            )
        for _ in range(chance.randint(1, 3)):
            age_ms = 1_000 * chance.randint(1, 15)
            latency_ms = chance.choice([None, *(ms for ms in (9, 101, 351, 1_001, 2_001) if ms < age_ms)])
            history += ops(
                1,
                latency_ms,
                chance.choice(("order get", "order put", "menu get", "menu put")),
                region=chance.choice(regions),
                outcome=chance.choice(("ok", "ok", "ok", "fail", "info")),
                start_ms=NOW_MS - age_ms,
            )
        report = Report(tuple(history), tuple(incidents), NOW_MS, 0, (), None)
        missed = [one.objective for one in indicators(report) if one.margin < 0]
        expect_missed(program, describe(report), history, missed, incidents)


def describe(report: Report) -> str:
    """Describe a short history and its incidents in one sentence."""
    events = [
        f"an incident from {one.start_ms:,} to {one.end_ms:,} ms that partitions "
        + (" and ".join(one.partitioned) or "no region")
        for one in report.incidents
    ]
    for op in report.history:
        result = (
            "still pending" if op.end_ms is None else f"{op.outcome} after {op.end_ms - op.start_ms:,} ms"
        )
        events.append(f"a {op.f} of {op.key}* in {op.region} at {op.start_ms:,} ms, {result}")
    return f"at {report.now_ms:,} ms, after {'; '.join(events)}"
