"""Directed schedules: drive a timed run to a goal, so that the next fault strikes at the right moment.

A correct program's design may avoid a goal. A missed goal therefore ends the run without a failure, and the
check reports the goal as not exercised.
"""

from collections.abc import Callable, Mapping

from labkit.runs.simulator.simulation import Simulation
from labkit.testing.verdicts.evidence import EvidenceItem, EvidenceOutcome

MISSED = "some goals not exercised"


class GoalMissed(Exception):
    """Raised when a run misses a goal. The rest of the run's scenario is skipped."""


def reach(run: Simulation, goal: str, condition: Callable[[], object], *, within_ms: float) -> None:
    """Advance a ``scenarios`` run until `condition()` is true after an event. `goal` describes that state.

    If that takes more than `within_ms`, the run ends without a failure, and the check lists the goal as not
    exercised. Invariants and safety conditions still apply to the run. Use ``expect`` if progress is
    required.
    """
    run.run_until(lambda: bool(condition()), run.now_ms + within_ms)
    is_reached = run.violation is None and bool(condition())
    run.goals.append((goal, is_reached))
    if not is_reached:
        raise GoalMissed(f"the run did not reach this goal within {within_ms:g} ms: {goal}")


def goals_line(goals: Mapping[tuple[str, bool], int]) -> str:
    """Summarize how often goals were reached, and name those that no run reached.

    `goals` maps (goal, whether it was reached) to the number of times that this happened.

    >>> goals_line({("a leader", True): 3, ("two logs differ", False): 3})
    '3 of 6 goals reached; some goals not exercised: two logs differ'
    """
    reached = sum(count for (_, is_reached), count in goals.items() if is_reached)
    never_reached = [goal for goal, _ in goals if (goal, True) not in goals]
    line = f"{reached} of {sum(goals.values())} goals reached"
    if not never_reached:
        return line
    return EvidenceItem(f"{line}; {MISSED}: {', '.join(never_reached)}", EvidenceOutcome.GOALS_MISSED)
