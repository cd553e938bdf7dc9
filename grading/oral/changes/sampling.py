"""Run a student's unchanged program on a random sample of a check's scenarios.

The search for oral questions then tries small changes to the program on the scenarios that it has passed.
"""

import random
from collections.abc import Iterator

from grading.oral.changes.metering import MeteredProgram
from grading.oral.changes.runs import WHOLE_CHECK, Scenario, ScenarioResult
from labkit.testing.verdicts.check_types import Check

SAMPLE_EVENTS = 1_500
"""A check's scenarios are sampled until they have had this many events."""
RUN_EVENTS_MAX = 10_000
"""A sampled run is abandoned after this many events. The next three limits derive from it."""
EXTRA_EVENTS_MAX = RUN_EVENTS_MAX // 2
"""How many more events a changed program may use than the original did in the same scenario."""
RERUN_EVENTS_MAX = 2 * RUN_EVENTS_MAX
"""The limit for repeating a failed run, which may have used those extra events."""
DOUBLE_RUN_EVENTS_MAX = 2 * RERUN_EVENTS_MAX
"""The limit for a scenario that may run twice: with its faults, and then without."""


def passed_sample(program: MeteredProgram, check: Check, seed: str) -> Iterator[ScenarioResult]:
    """Run some of a check's scenarios on the original, and yield those that it passes."""
    count = _count_scenarios(program, check, seed)
    numbers = list(range(1, count + 1)) if count else [WHOLE_CHECK]
    random.Random(seed).shuffle(numbers)

    events = 0
    for number in numbers:
        outcome = program.run(Scenario(check, number, seed), RUN_EVENTS_MAX)
        if outcome.passed:
            yield outcome
        events += outcome.events
        if events >= SAMPLE_EVENTS:
            return


def _count_scenarios(program: MeteredProgram, check: Check, seed: str) -> int:
    """Ask for a scenario that does not exist, so that the check skips and counts all that it has."""
    return program.run(Scenario(check, number=-1, seed=seed), RUN_EVENTS_MAX).scenario_count
