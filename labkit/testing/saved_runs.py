"""Rebuild a run from its saved counterexample alone, for a learner who does not have the grader's check.

The counterexample's ``setup`` dict describes the run, depending on its "kind":

- "schedule": an untimed run. The counterexample lists all of its steps.
- "run": a timed simulation. "script", if present, has the check's calls to the simulator, and "omitted" has
  the faults and operations that were left out to minimize the run.
"""

from contextlib import closing
from dataclasses import replace

from labkit.nodes.facts import STORM
from labkit.nodes.handles.program import Program
from labkit.nodes.system import System
from labkit.reports.counterexample import Counterexample
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.timing_feasibility import Pace
from labkit.runs.schedules.world import saved_duplicates
from labkit.runs.simulator.script import link_of
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.testing.model_checking import SEED
from labkit.testing.verdicts.replayed import Replayed


class NotReproducible(ValueError):
    """Raised when a counterexample's run cannot be reproduced."""


def replay_without_check(program: Program, example: Counterexample) -> Replayed:
    """Repeat a run from the schedule or script saved in `example`, without the check that found it."""
    setup = example.setup
    has_all_steps = "script" in setup or setup.get("kind", "schedule") == "schedule"
    if not has_all_steps:
        raise NotReproducible(
            "this counterexample comes from a hidden check, and its file holds only the steps that are shown"
        )
    try:
        seed = 0 if example.seed == SEED else example.seed  # a search runs with the default seed
        experiment = Experiment(program, System.from_encoded(setup, program.classes), seed=seed)
        if "script" in setup:
            return _replay_script(program, experiment, example)
        return _replay_schedule(experiment, example)
    except (AttributeError, IndexError, KeyError, TypeError, ValueError) as error:
        raise NotReproducible(f"this counterexample is damaged, or from another lab: {error!r}") from error


def _replay_schedule(experiment: Experiment, example: Counterexample) -> Replayed:
    """Run the saved steps, on a network that may lose and duplicate messages as the original one did."""
    setup = example.setup
    # "pace" has the timing of the original run. With `gaps`, a FIFO link may skip messages.
    is_lossless = Pace(*setup["pace"]).lossless if setup.get("pace") else True
    experiment = replace(experiment, duplicates=saved_duplicates(setup), gaps=not is_lossless)
    return Replayed.of_schedule(experiment, example.schedule)


def _replay_script(program: Program, experiment: Experiment, example: Counterexample) -> Replayed:
    """Repeat the check's saved calls on a new simulation."""
    script = example.setup["script"]
    omitted = example.setup.get("omitted", ())

    def rerun(other_program: Program) -> Runtime:
        run = ScriptedSimulation(
            other_program, experiment.system, seed=example.seed, link=link_of(script), omitted=omitted
        )
        # The check may have raised the limit on events. A message storm, though, fails by exceeding it.
        if example.rule != STORM:
            run.events_max += example.events
        with closing(run):
            run.follow(script, program.classes)
        return run

    run = rerun(program)
    return Replayed(experiment, run, run.violation, rerun)
