"""Hidden checks for lab 21b: held-out data, generated from seeds that derive from the course secret."""

from __future__ import annotations

from checks import HELD_OUT_SLACK
from checks_b_trends_and_forecasts import (
    check_access_logs,
    check_capacity_periods,
    check_forecasts,
    check_ledgers,
)

from labkit import checks
from labkit.testing import Program

PERIODS = 12


@checks("21.5", "the prediction interval has enough coverage for 300 held-out years", points=2)
def coverage_in_held_out_years(program: Program) -> None:
    # The widest multiple of the median month that passes in the notebook measures 3.85 ± 0.04 here.
    check_forecasts(program, 300, slack=3)


@checks("21.6", "adoption is correct in twelve held-out ledgers", points=2)
def adoption_in_held_out_ledgers(program: Program) -> None:
    check_ledgers(program, PERIODS, HELD_OUT_SLACK)


@checks("21.7", "attacks are found, with a precision of at least 50%, in twelve held-out logs", points=2)
def attacks_in_held_out_logs(program: Program) -> None:
    check_access_logs(program, PERIODS)


@checks("21.8", "scalability is correct in twelve held-out periods", points=2)
def scalability_in_held_out_periods(program: Program) -> None:
    check_capacity_periods(program, PERIODS, HELD_OUT_SLACK)
