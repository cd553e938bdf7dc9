"""Hidden checks for lab 13c: longer runs and other delays.

Events and faults depend on the submission's seed, so they cannot be memorized.
"""

from __future__ import annotations

from checks_c_windows import MEMBERS, AnyDay, AnyHours, AnyNight, power_cuts, same_as_batch
from given_c_windows import VANS, heard, morning, work_of

from labkit import Link, System, Walk, checks, model_based_test, scenarios, seeded_random, walks


@checks("13.8", "the watermark is correct for random events and idle periods", points=2)
def any_day(program):
    model_based_test(program, AnyDay, nodes=20, longest=60)


@checks("13.9", "each window's results are correct for random on-time, late and too-late events", points=3)
def any_hours(program):
    model_based_test(program, AnyHours, nodes=20, longest=50)


@checks("13.10", "a restart restores a consistent checkpoint after random crashes", points=3)
def any_night(program):
    model_based_test(program, AnyNight, nodes=20, longest=50)


@checks(
    "13.W", "the streaming result equals the batch result under random schedules and more crashes", points=3
)
def any_order(program):
    draw = seeded_random()
    reports = heard(morning(draw.random(), 12), "one in ten is offline", draw.random())
    limits = Walk(steps_max=160, timers=30, restarts=4, cuts=4, duplicates=True)
    few = System.of(MEMBERS, client="Van", workload=work_of(reports))
    walks(program, few, count=300, limits=limits, judge=same_as_batch)
    vans = System.of(MEMBERS, client="Van", workload=dict.fromkeys(VANS.values(), ()))
    link = Link(delay_ms=(1, 20), loss=0.1)
    scenarios(program, vans, power_cuts(lambda draw: morning(draw.random(), 150)), runs=12, link=link, judge=same_as_batch)
