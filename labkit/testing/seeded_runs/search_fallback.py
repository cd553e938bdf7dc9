"""Continue a search that has reached its limit with random schedules.

Breadth-first search can spend all its states on shallow variations, such as ever higher ballots. A random
schedule goes deep at once, so it finds many of the bugs that need 20 steps or more.
"""

from itertools import cycle

from labkit.runs.model_checker.search import Bounds
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.explorer import Walk, random_walk
from labkit.testing.seeded_runs.experiments import begin_experiment, seeds_to_run
from labkit.testing.seeded_runs.schedule_failure import fail
from labkit.testing.verdicts.trials import Trial

SCHEDULES = 1_200
SCHEDULES_FOR_CLOCK = 100
"""These follow a complete search in which a node keeps the time, to see whether it ever acts on that."""
STEPS_MAX = 100
TRACE_EVENTS_MAX = 220_000
"""No further schedule begins after this many events in total, so a busy protocol gets fewer schedules."""
DEMOTIONS = (None, 10, 10)
"""One schedule in three is uniform. The others use priorities, which find rare bugs in Paxos much sooner."""


def try_random_schedules(
    current: Trial, experiment: Experiment, bounds: Bounds, *, is_complete: bool
) -> None:
    """Fail the check if a schedule within `bounds` has a violation. `is_complete` describes the search."""
    if not begin_experiment(current, experiment):
        return
    schedules = SCHEDULES_FOR_CLOCK if is_complete else SCHEDULES
    count = 0
    trace_events = 0
    for seed, limits in zip(seeds_to_run(current, schedules), cycle(_walks_within(bounds))):
        world, schedule = random_walk(experiment, seed, limits, within=bounds.within)
        violation = experiment.verdict(world)
        current.note_coverage(world)
        world.close()
        if violation:
            fail(current, experiment.seeded(seed), violation, schedule)
        count += 1
        trace_events += len(world.trace)
        if trace_events >= TRACE_EVENTS_MAX:
            break
    current.evidence.append(
        f"then {count:,} random schedules of up to {STEPS_MAX} steps found no violation either"
    )


def _walks_within(bounds: Bounds) -> list[Walk]:
    """Return the limits to use in turn. A search counts crashes inside handlers among its restarts.

    FIFO links ignore ``duplicates``.
    """
    cuts_max = bounds.restarts if bounds.cuts else 0
    return [
        Walk(STEPS_MAX, restarts=bounds.restarts - cuts, cuts=cuts, duplicates=True, demotions=demotions)
        for cuts in range(cuts_max + 1)
        for demotions in DEMOTIONS
    ]
