"""Hidden checks for lab 13b: longer runs and other faults.

The runs depend on the submission's seed, so they cannot be memorized.
"""

from __future__ import annotations

from checks_b_readers import LOG_INVARIANTS, OFFICE, Desk, Office, Reader, charged_once, service

from labkit import Link, Walk, calm, checks, model_based_test, scenarios, seeded_random, walks


@checks("13.5", "records are appended and acknowledged as specified, in long runs with duplicates and failures",
        points=2)  # fmt: skip
def long_stories(program):
    model_based_test(program, Desk, nodes=12, longest=90)


@checks("13.7", "consumer and coordinator are correct in long runs with rebalances", points=2)
def long_days(program):
    model_based_test(program, Reader, nodes=10, longest=80)
    model_based_test(program, Office, nodes=10, longest=100)


@checks("13.7", "each parcel is billed exactly once under long random schedules", points=2)
def once_in_long_schedules(program):
    for demotions in (None, 4):
        walks(program, OFFICE, count=150, limits=Walk(steps_max=200, timers=70, restarts=3, cuts=3, duplicates=True, demotions=demotions))


@checks("13.G", "each parcel is billed exactly once despite network partitions", points=3, invariants=LOG_INVARIANTS)
def charges_once_through_cuts(program):
    def play(run):
        draw = seeded_random(run.seed)
        for time_ms in (200, 900, 1_500):
            run.at(time_ms, run.isolate, draw.choice(("b1", "b2", "b3", "accounts1", "accounts2", "accounts3")))
            run.at(time_ms + 450, run.heal)
        run.at(700, run.crash, draw.choice(("accounts1", "accounts2"))).at(1_300, run.restart, "accounts1").at(1_300, run.restart, "accounts2")
        run.run(2_000)
        calm(run)
        run.run(4_500)
        charged_once(run)

    scenarios(program, service(16, gap_ms=140), play, runs=4, link=Link(delay_ms=(1, 12), duplication=0.1, tail=0.05, tail_ms=300), needs=("cut",))
