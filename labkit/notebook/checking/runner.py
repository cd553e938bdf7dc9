"""Run an exercise's checks on a learner's program, for ``check(...)`` and the ``labkit check`` command::

    report = run_job(Job(lab, bundle, "9.1"), in_process)

The *job* names the checks and holds the program's source code, the *bundle*. Loading it gives a *suite*. The
report has a *verdict* for each check, such as "passed", or "failed" with a counterexample.

The second argument is an *executor*, which decides where the checks run: ``in_process``, ``in_workers`` or
``on_ray``. They give the same verdicts. The executor ``replaying`` repeats a saved counterexample instead.

A report explains only its first failure. If that is a *message storm*, in which messages multiply without
end, it may be just a symptom. The executors then go on looking for a safety violation to explain instead.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit.judging import parallel
from labkit.judging.explanation import safety_first, seeks_cause_of_storm
from labkit.judging.load_errors import with_load_error
from labkit.judging.verdict import Check, Verdict
from labkit.loading.bundle import Bundle
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.program import LocalProgram
from labkit.nodes.system import System
from labkit.notebook.checking import failures, workers
from labkit.notebook.checking.advice import with_advice
from labkit.notebook.checking.report_warnings import all_warnings
from labkit.notebook.checking.suite import Job, Suite
from labkit.notebook.course.cells import is_part as is_part  # also importable from here
from labkit.notebook.course.lab import Lab
from labkit.notebook.display.report import Report
from labkit.notebook.display.ticker import Ticker
from labkit.runs.duplicates import saved_duplicates
from labkit.runs.explorer import Experiment
from labkit.runs.shrink import replay_steps

Executor = Callable[[Suite, Ticker], Report]
"""A function that runs a suite's checks, updates a progress display (the ticker), and returns a report."""


def run_job(job: Job, executor: Executor, ticker: Ticker | None = None) -> Report:
    """Run the job's checks with `executor`, save their counterexamples, and return the report."""
    suite = Suite(job)
    report = executor(suite, ticker or Ticker())

    # Put a safety violation before a storm, and replace each failure that a load error caused by that error.
    verdicts = tuple(
        with_load_error(verdict, suite.loaded.problems, job.bundle.sections)
        for verdict in safety_first(report.verdicts)
    )

    for verdict in verdicts:
        if verdict.status == "failed":
            failures.save(job.lab, verdict)

    verdicts = with_advice(suite, verdicts)
    return replace(report, verdicts=verdicts, warnings=tuple(all_warnings(suite, report, verdicts)))


def check_bundle(
    lab: Lab,
    bundle: Bundle,
    exercise: str,
    *,
    budget: str = "public",
    file: Path | None = None,
    ticker: Ticker | None = None,
) -> Report:
    """Run an exercise's checks on `bundle` in this process, or replay the counterexample in `file`."""
    executor = replaying(file) if file else in_process
    return run_job(Job(lab, bundle, exercise, budget), executor, ticker)


# -- executors -----------------------------------------------------------------------------------


def in_process(suite: Suite, ticker: Ticker) -> Report:
    """Run the checks in this process. Only the counterexample that the report explains is minimized.

    If the learner's code hangs, the remaining checks are skipped, because each could wait for a timeout too.
    """
    report = Report(suite.job.exercise, verdicts=(), left=len(suite.checks))
    for number, check in enumerate(suite.checks, 1):
        ticker.running(number, len(suite.checks), check.title)
        needs_counterexample = not any(verdict.counterexample for verdict in report.verdicts)
        may_be_explained = needs_counterexample or seeks_cause_of_storm(report.verdicts)
        verdict = suite.run(check, minimize=may_be_explained)
        report = _with_verdict(report, verdict)
        if report.never_returned:
            break
    return report


def in_workers(suite: Suite, ticker: Ticker) -> Report:
    """Run the checks in worker processes up to the first failure, and show each verdict as it arrives."""
    checks = suite.checks
    tasks = [(check, suite.job.seed) for check in checks]
    report = Report(suite.job.exercise, verdicts=(), left=len(checks))
    printed = ""

    ticker.running(number=1, total=len(checks), title=checks[0].title)
    for verdict, output in workers.verdicts(suite, tasks):
        report = _with_verdict(report, verdict)
        printed += output

        is_storm_unexplained = seeks_cause_of_storm(report.verdicts)
        continues = verdict.status != "failed" or is_storm_unexplained
        if report.left and continues:
            next_index = len(report.verdicts)
            ticker.running(next_index + 1, len(checks), checks[next_index].title)
        if not is_storm_unexplained:  # a later failure may replace the storm
            ticker.show(report)

    sys.stdout.write(printed)
    return report


def _with_verdict(report: Report, verdict: Verdict) -> Report:
    """Add a verdict to an unfinished report, which then has one check fewer left to run."""
    return replace(report, verdicts=(*report.verdicts, verdict), left=report.left - 1)


def on_ray(address: str | None = None) -> Executor:
    """Return an executor that divides each check's seeds among Ray tasks, here or at `address`."""

    def execute(suite: Suite, _ticker: Ticker) -> Report:
        verdicts = parallel.in_shares(
            _ray_task, [suite.job.encoded()], suite.checks, suite.program.classes, address=address
        )
        _minimize_first_counterexample(suite, verdicts)
        return Report(suite.job.exercise, tuple(verdicts))

    return execute


def _ray_task(encoded_job: list[Any]) -> list[Verdict]:
    suite = Suite(Job.from_encoded(encoded_job))
    return [suite.run(check, minimize=False) for check in suite.checks]


def _minimize_first_counterexample(suite: Suite, verdicts: list[Verdict]) -> None:
    """Replay the first counterexample to minimize it, which Ray tasks do not. `verdicts` is updated."""
    for index, verdict in enumerate(verdicts):
        example = verdict.counterexample
        if not example:
            continue
        if failures.is_timed(example.setup):  # a simulation in virtual time, as opposed to a list of steps
            minimized = suite.run(suite.checks[index], replaying=example)
            if minimized.status == "failed":
                verdicts[index] = minimized
        return


def replaying(path: Path) -> Executor:
    """Return an executor that runs only the counterexample in `path`, with the check that found it."""

    def execute(suite: Suite, ticker: Ticker) -> Report:
        example = failures.read_counterexample(path, suite.program)
        check = failures.originating_check(suite.checks, suite.program, example)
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
