"""Public checks for part 18.G, which simulate the whole gateway."""

from __future__ import annotations

from collections.abc import Sequence

from checks_b_buffer import traces_of
from given_b_gateway import (
    MAX_SKEW_MS,
    MINUTE_MS,
    SAMPLE_MS,
    VALIDITY_MS,
)
from given_b_scenarios import (
    WAN_DELAY_MS,
    roof_positions,
    schedule_faults,
    simulate_site,
    site,
    site_metrics,
    weather,
)

from labkit import Link, Requirement, Simulation, checks, expect, seeded_random
from labkit.testing import Program


def expect_disconnected_operation(program: Program, skew_ms: int) -> None:
    """Simulate an outage that outlasts the configuration, with hail, a power failure and a skewed clock."""
    rng, minutes = seeded_random(skew_ms), VALIDITY_MS // MINUTE_MS + 3
    readings = weather(minutes, (rng.randrange(6, 20), rng.randrange(40, 80)), seed=rng.random())
    hailing = {reading.time_ms for reading in readings if reading.alarm}

    def play(run: Simulation) -> None:
        run.set_clock("gateway", skew_ms=skew_ms)
        schedule_faults(run, (5, minutes), power_failures=(30,))
        run.run(minutes * MINUTE_MS)

    for trace in traces_of(program, site("hybrid", readings), play, Link(delay_ms=WAN_DELAY_MS)):
        for reading, is_open in zip(readings, roof_positions(trace, readings), strict=True):
            what = f"at {reading.time_ms:,} ms, the roof is {'open' if is_open else 'closed'}, although"
            if reading.time_ms in hailing:
                expect(not is_open, f"{what} it is hailing")
            elif reading.time_ms >= VALIDITY_MS:
                expect(not is_open, f"{what} the configuration has expired (clock skew: {skew_ms:+,} ms)")
            elif SAMPLE_MS <= reading.time_ms < VALIDITY_MS - 2 * MAX_SKEW_MS:
                expect(is_open, f"{what} the weather is fine and the configuration is valid")


@checks("18.G", "the gateway controls the roof through an outage, a power failure and clock skew", points=3)
def operates_disconnected(program: Program) -> None:
    expect_disconnected_operation(program, -MAX_SKEW_MS)


def expect_better_than_baselines(
    program: Program, hail_at: Sequence[int], outage: tuple[int, int], power_failure: int
) -> None:
    readings = weather(120, hail_at, seed=seeded_random().random())
    cloud, edge = (
        site_metrics(
            simulate_site(design, readings, outage, (power_failure,)).trace, readings, delivered_only=True
        )
        for design in ("cloud-only", "edge-only")
    )

    def play(run: Simulation) -> None:
        schedule_faults(run, outage, (power_failure,))
        run.run(122 * MINUTE_MS)

    for trace in traces_of(program, site("hybrid", readings), play, Link(delay_ms=WAN_DELAY_MS)):
        hybrid = site_metrics(trace, readings, delivered_only=True)
        expect(
            hybrid.missed_deadlines <= min(cloud.missed_deadlines, edge.missed_deadlines),
            f"your gateway missed {hybrid.missed_deadlines} deadlines, and edge-only {edge.missed_deadlines}",
        )
        expect(
            hybrid.roof_open_percent >= 0.9 * edge.roof_open_percent,
            f"your roof was open {hybrid.roof_open_percent}% of the time, and edge-only's "
            f"{edge.roof_open_percent}%",
        )
        expect(
            hybrid.wan_kb <= cloud.wan_kb,
            f"the link delivered {hybrid.wan_kb} kB with your gateway, and {cloud.wan_kb} kB with cloud-only",
        )
        expect(
            hybrid.coverage_percent >= 95,
            f"the coverage is {hybrid.coverage_percent}%, expected 95% or more",
            rule=Requirement("the cloud's data covers at least 95% of the readings"),
        )


@checks(
    "18.G",
    "the hybrid design is as responsive as edge-only, and delivers more than cloud-only in fewer bytes",
    points=3,
    not_shown="what happens if it hails while the gateway is down",
)
def beats_the_baselines(program: Program) -> None:
    expect_better_than_baselines(program, (20, 70, 110), outage=(40, 100), power_failure=55)
