"""The runner: load a job, let an executor run its checks, and complete the report.

An *executor* decides where the checks run: ``in_process``, ``in_workers``, ``on_ray``, or ``replaying`` for a
saved counterexample. Each check has the same verdict with every executor.

A *job* says which checks to run on which program, and a *suite* is a loaded job. A *ticker* shows progress. A
*message storm* is a failure in which messages multiply without end. It may be only the symptom of a safety
violation that a later check finds.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit.judging import parallel
from labkit.judging.evidence import Cause
from labkit.judging.explanation import headline, safety_first, seeks_cause_of_storm
from labkit.judging.inspector import EXPLAIN, ONLY_WARN
from labkit.judging.load_errors import with_load_error
from labkit.judging.verdict import Check, Verdict, main_cause
from labkit.loading.bundle import Bundle, Loaded, is_in_file
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.legacy_text import read_exception
from labkit.nodes.program import LocalProgram
from labkit.nodes.system import System
from labkit.notebook.checking import failures, workers
from labkit.notebook.checking.blame import advice_for_exercise, advice_for_part
from labkit.notebook.checking.suite import Job, Suite
from labkit.notebook.course.cells import is_part as is_part  # also importable from here
from labkit.notebook.course.changes import changed_requirements
from labkit.notebook.course.given_edits import given_warnings
from labkit.notebook.course.lab import Lab
from labkit.notebook.display.report import Report
from labkit.notebook.display.ticker import Ticker
from labkit.notebook.program.project import project_of
from labkit.notebook.program.warnings import data_file_warnings, unused_return_value
from labkit.runs.duplicates import saved_duplicates
from labkit.runs.explorer import Experiment
from labkit.runs.shrink import replay_steps

Executor = Callable[[Suite, Ticker], Report]
"""A function that runs a suite's checks, shows its progress on a ticker, and returns the verdicts."""


def run_job(job: Job, executor: Executor, ticker: Ticker | None = None) -> Report:
    """Run the job's checks with `executor`, save their counterexamples, and return the report."""
    suite = Suite(job)
    report = executor(suite, ticker or Ticker())
    verdicts = tuple(
        with_load_error(verdict, suite.loaded.problems, job.bundle.sections)
        for verdict in safety_first(report.verdicts)
    )

    for verdict in verdicts:
        if verdict.status == "failed":
            failures.save(job.lab, verdict)

    verdicts = _with_return_value_advice(suite, verdicts)
    verdicts = _with_cause_first(verdicts)
    verdicts = _with_blame(job, verdicts)
    return replace(report, verdicts=verdicts, warnings=tuple(_warnings(suite, report, verdicts)))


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

    If a call never returns, the remaining checks are skipped, because each could wait for the watchdog again.
    """
    report = Report(suite.job.exercise, (), left=len(suite.checks))
    for number, check in enumerate(suite.checks, 1):
        ticker.running(number, len(suite.checks), check.title)
        is_first = not any(verdict.counterexample for verdict in report.verdicts)
        verdict = suite.run(check, minimize=is_first or seeks_cause_of_storm(report.verdicts))
        report = _with_verdict(report, verdict)
        if report.never_returned:
            break
    return report


def in_workers(suite: Suite, ticker: Ticker) -> Report:
    """Run the checks in worker processes up to the first failure, and show each verdict as it arrives."""
    checks = suite.checks
    tasks = [(check, suite.job.seed) for check in checks]
    report = Report(suite.job.exercise, (), left=len(checks))
    printed = ""

    ticker.running(1, len(checks), checks[0].title)
    for verdict, output in workers.verdicts(suite, tasks):
        report = _with_verdict(report, verdict)
        printed += output

        seeks_cause = seeks_cause_of_storm(report.verdicts)
        continues = verdict.status != "failed" or seeks_cause
        if report.left and continues:
            next_index = len(report.verdicts)
            ticker.running(next_index + 1, len(checks), checks[next_index].title)
        if not seeks_cause:  # a later failure may replace the storm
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
        if failures.is_timed(example.setup):
            minimized = suite.run(suite.checks[index], replaying=example)
            if minimized.status == "failed":
                verdicts[index] = minimized
        return


def replaying(path: Path) -> Executor:
    """Return an executor that runs only the counterexample in `path`, with the check that found it."""

    def execute(suite: Suite, ticker: Ticker) -> Report:
        example = failures.read_counterexample(path, suite.program)
        check = failures.check_behind(suite.checks, suite.program, example)
        if check is None:
            return Report(suite.job.exercise, (_replay_hidden(suite.program, example),))
        ticker.running(1, 1, check.title)
        return Report(suite.job.exercise, (suite.run(check, replaying=example),))

    return execute


def _replay_hidden(program: LocalProgram, example: Counterexample) -> Verdict:
    """Replay a counterexample from one of the grader's hidden checks, on the current code if possible.

    The hidden check itself is not available here, so the verdict's status is always "unknown".
    """
    steps = example.steps
    shown = "the steps of your submitted code"
    if example.setup.get("kind") == "schedule":
        system = System.from_encoded(example.setup, program.classes)
        experiment = Experiment(program, system, duplicates=saved_duplicates(example.setup))
        current_steps, _violation = replay_steps(experiment, example.schedule)
        steps = tuple(current_steps)
        shown = "what your current code does at each step"

    placeholder = Check(example.check, example.rule, lambda _program: None)
    message = (
        f"The original failure: {example.what.rstrip('.')}. It comes from a hidden check, so this replay "
        f"shows {shown}, but cannot tell whether it now passes."
    )
    return Verdict(placeholder, "unknown", message, counterexample=replace(example, steps=steps))


# -- advice on the cause of a failure ------------------------------------------------------------


def _with_return_value_advice(suite: Suite, verdicts: tuple[Verdict, ...]) -> tuple[Verdict, ...]:
    """If the answer returns a message instead of sending it, make that the advice of every check."""
    advice = unused_return_value(suite.job.bundle.sections, suite.job.exercise, suite.program.classes)
    if not advice:
        return verdicts
    return tuple(replace(verdict, check=replace(verdict.check, look_at=advice)) for verdict in verdicts)


def _with_cause_first(verdicts: Sequence[Verdict]) -> tuple[Verdict, ...]:
    """Merge the failures that have a cause outside the protocol into one, with that cause as its title."""
    for verdict in verdicts:
        if cause := main_cause(verdict):
            retitled = replace(verdict.check, title=headline(verdict.causes[cause]), source="")
            unrelated = [other for other in verdicts if main_cause(other) is not cause]
            return (replace(verdict, check=retitled), *unrelated)
    return tuple(verdicts)


def _with_blame(job: Job, verdicts: tuple[Verdict, ...]) -> tuple[Verdict, ...]:
    """If another exercise causes the first failure, make that exercise the advice of every failure."""
    first_failure = next((verdict for verdict in verdicts if verdict.status == "failed"), None)
    if first_failure is None or project_of(job.lab) or not _can_rerun(first_failure):
        return verdicts
    blame = advice_for_part(job, first_failure) if is_part(job.exercise) else advice_for_exercise(job)
    return tuple(
        replace(verdict, blame=blame) if verdict.status == "failed" else verdict for verdict in verdicts
    )


def _can_rerun(failure: Verdict) -> bool:
    """Whether it is safe to run the program again in this process, and the cause is still unknown."""
    raised_in_exercise = any(file.startswith("exercise ") for file, _ in read_exception(failure.what).frames)
    is_fatal = failure.what == workers.ENDED["what"] or Cause.NEVER_RETURNED in failure.causes
    return failure.check.runtime == "simulation" and not (
        is_fatal or raised_in_exercise or main_cause(failure)
    )


# -- warnings ------------------------------------------------------------------------------------


def _warnings(suite: Suite, report: Report, verdicts: Sequence[Verdict]) -> Iterator[str]:
    """Yield all warnings for the executor's `report`, whose final verdicts are `verdicts`."""
    job = suite.job
    yield from suite.loaded.omissions
    is_load_error_reported = any(Cause.NOT_LOADED in verdict.causes for verdict in verdicts)
    if not is_load_error_reported:
        yield from _load_warnings(suite.loaded)
    yield from report.warnings
    yield from _cause_warnings(verdicts)
    yield from data_file_warnings(job.bundle, job.lab.folder)
    yield from given_warnings(job.lab)
    if not report.passed:
        yield from _changed_requirements(suite)


def _load_warnings(loaded: Loaded) -> Iterator[str]:
    for problem in loaded.problems:
        subject = "The file" if is_in_file(problem) else "A cell"
        yield f"{subject} failed to load: {problem}"
    if missing := loaded.missing_names():
        yield f"Not defined in your program: {', '.join(missing)}. Add the definition or import."


def _cause_warnings(verdicts: Sequence[Verdict]) -> Iterator[str]:
    """Yield one warning for each kind of nondeterminism that was observed, unless a failure names it."""
    main_causes = [main_cause(verdict) for verdict in verdicts]
    for cause in (*EXPLAIN, *ONLY_WARN):
        descriptions = [verdict.causes[cause] for verdict in verdicts if cause in verdict.causes]
        if descriptions and cause not in main_causes:
            yield descriptions[0]


def _changed_requirements(suite: Suite) -> Iterator[str]:
    """Yield a warning for each tested exercise whose requirements a course update has changed."""
    job = suite.job
    if project := project_of(job.lab):
        tested = [project.milestones[0]]  # a project's only exercise cell has this id
    elif is_part(job.exercise):
        tested = list(suite.loaded.exercises)
    else:
        tested = [job.exercise]

    for exercise in tested:
        if warning := changed_requirements(job.lab.folder, exercise):
            yield warning
