"""Support for replaying a counterexample: the seed of its check, and the result of the replay.

The seed of a run has the form "base seed/experiment number/run number".
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import Program
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Experiment


class Replayed(NamedTuple):
    """A finished run, its violation (if any), and a function that repeats the run with another program."""

    experiment: Experiment
    run: Runtime
    violation: Violation | None
    rerun: Callable[[Program], Runtime]

    @classmethod
    def of_schedule(cls, experiment: Experiment, schedule: Sequence[ScheduleStep]) -> Replayed:
        """Run an untimed schedule."""
        run, _, violation = experiment.replay(schedule)

        def rerun(program: Program) -> Runtime:
            repeated_run, _, _ = replace(experiment, program=program, judge=None).replay(schedule)
            return repeated_run

        return cls(experiment, run, violation, rerun)


def base_seed_of(example: Counterexample | None) -> str:
    """Return the base seed of the check that found `example`. The seed determines all random inputs."""
    if example is None:
        return "public"
    if example.is_unit_test:
        return example.seed
    run_seed = re.fullmatch(r"(?P<base_seed>.+)/\d+/\d+", example.seed)  # as in "public/2/7"
    return run_seed["base_seed"] if run_seed else "public"
