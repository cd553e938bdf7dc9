"""Repeat one saved counterexample on a suite, for ``replay``."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from labkit.course.checking import failures
from labkit.course.checking.suite import Suite
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.system import System
from labkit.reports.counterexample import Counterexample
from labkit.reports.counterexample_file import read_counterexample
from labkit.reports.shrinking.shrink import replay_steps
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.world import saved_duplicates
from labkit.testing.display.report import Report
from labkit.testing.display.ticker import Ticker
from labkit.testing.verdicts.check_types import Check, Verdict


def replaying(path: Path) -> Callable[[Suite, Ticker], Report]:
    """Return a function that reruns only the counterexample in `path`, with the check that found it."""

    def execute(suite: Suite, ticker: Ticker) -> Report:
        example = read_counterexample(path, suite.program)
        checks = failures.replaying_checks(suite.job.lab, suite.loaded, suite.job.exercise, example)
        check = failures.originating_check(checks, suite.program, example)
        if check is None:
            return Report(suite.job.exercise, (_replay_hidden(suite.program, example),))
        ticker.running(number=1, total=1, title=check.title)
        return Report(suite.job.exercise, (suite.run(check, replaying=example),))

    return execute


def _replay_hidden(program: LocalProgram, example: Counterexample) -> Verdict:
    """Replay a counterexample from one of the grader's hidden checks, on the current code if possible.

    The hidden check itself is not available here, so the verdict's status is always "unknown".
    """
    steps = example.steps
    shown = "the steps of your submitted code"
    if example.setup.get("kind") == "schedule":  # a list of steps, which can be repeated without the check
        system = System.from_encoded(example.setup, program.classes)
        experiment = Experiment(program, system, duplicates=saved_duplicates(example.setup))
        current_steps, _violation = replay_steps(experiment, example.schedule)
        steps = tuple(current_steps)
        shown = "what your current code does at each step"

    placeholder = Check(exercise=example.check, title=example.rule, function=lambda _program: None)
    message = (
        f"The original failure: {example.what.rstrip('.')}. It comes from a hidden check, so this replay "
        f"shows {shown}, but cannot tell whether it now passes."
    )
    return Verdict(placeholder, "unknown", message, counterexample=replace(example, steps=steps))
