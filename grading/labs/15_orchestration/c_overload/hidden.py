"""Hidden checks for lab 15c: other settings and random traffic."""

from __future__ import annotations

from checks_c_outliers import BalancerTest
from checks_c_overload import AutoscalerTest, BudgetTest, expect_recovery

from labkit import checks, seeded_random
from labkit.testing import Program


@checks("15.7", "the autoscaler is correct for random settings and loads", points=2)
def scales_with_random_load(program: Program) -> None:
    random = seeded_random()
    for _ in range(5):
        test = AutoscalerTest(program, random.randint(20, 300), random.randint(1, 4), random.randint(8, 40))
        test.wander(random, 80)


@checks("15.8", "the budget holds for random traffic, and recovers afterwards", points=2)
def budgets_random_traffic(program: Program) -> None:
    test, random = BudgetTest(program), seeded_random()
    for phase in range(12):
        test.traffic(random.randint(30, 80), random.choice((2, 40, 300, 900)), 2 * (phase % 2))
    test.expect_rare_retries(14, random.choice((5, 50, 500)))


@checks("15.9", "outlier detection is correct for random failures of 2 to 7 replicas", points=3)
def ejects_under_random_failures(program: Program) -> None:
    random = seeded_random()
    for size in (2, 4, 7):
        BalancerTest(program, size).wander(random, 60)


@checks("15.L", "goodput recovers from a pause that follows a long healthy period", points=2)
def recovers_after_healthy_period(program: Program) -> None:
    expect_recovery(program, seeded_random().uniform(11_000, 14_000))
