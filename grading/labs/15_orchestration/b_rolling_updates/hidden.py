"""Hidden checks for lab 15b: more sizes, longer event sequences and more runs."""

from __future__ import annotations

from checks import ControllerTest
from checks_a_system import UNRELIABLE
from checks_b_rolling_updates import (
    REPLICATED,
    ROLLOUT_INVARIANTS,
    ApiServerTest,
    LeaseTest,
    play_failover,
    random_rollout,
    rollout,
    rollout_rule,
    run_rollout,
)
from given_b_rolling_updates import AcquireLease

from labkit import checks, model_based_test, scenarios, seeded_random
from labkit.testing import Program


@checks("15.4", "rollouts of 1 to 10 replicas, and from random states, respect their limits", points=3)
def rolls_any_size(program: Program) -> None:
    test, random = ControllerTest(program, "RolloutController", rollout_rule), seeded_random()
    for replicas in range(1, 11):
        run_rollout(
            test, rollout(replicas, random.randint(0, 4), random.randint(0, 4), *["v1 ready"] * replicas)
        )
    for _ in range(80):
        run_rollout(test, random_rollout(random))


@checks("15.5", "writes are fenced correctly across many terms and restarts", points=1)
def fences_random_writes(program: Program) -> None:
    test = ApiServerTest(program)
    test.node.deliver("ctl2", AcquireLease(0.0))
    test.node.restart()
    test._write("ctl2")
    model_based_test(program, ApiServerTest, nodes=24, longest=80)


@checks("15.6", "the lease is safe for random sequences of requests, grants and restarts", points=2)
def lease_handles_random_events(program: Program) -> None:
    model_based_test(program, LeaseTest, nodes=30, longest=60)


@checks("15.U", "a rollout survives further failovers", points=3, invariants=ROLLOUT_INVARIANTS)
def survives_more_failovers(program: Program) -> None:
    scenarios(program, REPLICATED, play_failover, runs=10, link=UNRELIABLE, needs=("crash", "pause"))
