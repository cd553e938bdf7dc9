"""Hidden checks for lab 21a: held-out months, generated from seeds that derive from the course secret."""

from __future__ import annotations

from checks import HELD_OUT_SLACK
from checks_a_edge_sites import check_edge_months
from checks_a_system_health import check_replication_months, check_tolerance_months
from checks_a_system_stability import check_churn_months

from labkit import checks
from labkit.testing import Program

MONTHS = 12


@checks("21.1", "fault tolerance is correct in twelve held-out months", points=2)
def tolerance_in_held_out_months(program: Program) -> None:
    check_tolerance_months(program, MONTHS)


@checks("21.2", "replication health is correct in twelve held-out months", points=2)
def replication_in_held_out_months(program: Program) -> None:
    check_replication_months(program, MONTHS)


@checks("21.3", "deadline misses are correct in twelve held-out months", points=2)
def deadlines_in_held_out_months(program: Program) -> None:
    check_edge_months(program, MONTHS, HELD_OUT_SLACK)


@checks("21.4", "leader churn is correct in twelve held-out months", points=2)
def churn_in_held_out_months(program: Program) -> None:
    check_churn_months(program, MONTHS)
