"""Hidden checks for lab 15a: more states, longer event sequences and more runs."""

from __future__ import annotations

from checks import ControllerTest, SchedulerTest, random_state, replica_rule
from checks_a_kubelet import RandomKubeletEvents
from checks_a_system import CLUSTER, SIEVE_PATTERNS, UNRELIABLE, play_sieve_patterns

from labkit import checks, model_based_test, scenarios, seeded_random
from labkit.testing import Program


@checks("15.1", "the controller converges from random states, whatever it saw before", points=3)
def reconciles_random_states(program: Program) -> None:
    test, random = ControllerTest(program, "PinnedController", replica_rule), seeded_random()
    for _ in range(100):
        test.converge(random_state(random))
    test.expect_stateless([random_state(random) for _ in range(20)])


@checks("15.2", "the scheduler respects capacity and zones in random clusters", points=2)
def schedules_random_clusters(program: Program) -> None:
    test, random = SchedulerTest(program), seeded_random()
    for _ in range(300):
        test.try_random_cluster(random)


@checks("15.3", "the kubelet is correct for long random sequences of events", points=3)
def kubelet_handles_random_events(program: Program) -> None:
    model_based_test(program, RandomKubeletEvents, nodes=30, longest=80)


@checks("15.C", "the cluster converges under further fault schedules", points=2)
def converges_in_more_runs(program: Program) -> None:
    scenarios(program, CLUSTER, play_sieve_patterns, runs=8, link=UNRELIABLE, needs=SIEVE_PATTERNS)
