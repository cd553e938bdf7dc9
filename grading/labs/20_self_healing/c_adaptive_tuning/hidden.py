"""Hidden checks for lab 20c: other cluster sizes, workloads and changes of traffic."""

from __future__ import annotations

from checks_c_tuning import expect_capacity, expect_even_spread, expect_gain, expect_guardrail
from given_c_scaling import FORECAST_STEPS

from labkit import checks, seeded_random
from labkit.testing import Program

MARGIN = 0.02
"""Allows for noise in other months, so that a tuner just within the limits in the notebook still passes."""


@checks("20.7", "servers with equal loads are equally likely for random reports", points=2)
def spreads_for_random_reports(program: Program) -> None:
    rng = seeded_random()
    for servers in (4, 5, 8, 24):
        expect_even_spread(program, tuple(rng.choice((0, 2, 7)) for _ in range(servers)))


@checks("20.8", "the capacity stays within its limits for random inputs", points=2)
def bounds_random_capacities(program: Program) -> None:
    rng = seeded_random()
    for _ in range(400):
        load, length = 10 ** rng.uniform(0, 4.3), rng.choice((0, 1, 2, 3, 7, FORECAST_STEPS))
        expect_capacity(program, load, [round(load * 4 ** rng.uniform(-1, 1)) for _ in range(length)])


@checks("20.9", "the tuner gains and respects the guardrail for other changes of traffic", points=3)
def tunes_other_traffic(program: Program) -> None:
    for before, after, baseline_loss in (("heavy", "idle", 0.3), ("moderate", "light", 900.0)):
        expect_gain(program, before, after, baseline_loss, MARGIN)
    for before, after in (("heavy", "idle"), ("idle", "heavy"), ("busy", "moderate")):
        expect_guardrail(program, before, after, 20.0, MARGIN)
