"""The runner: load a job, let an executor run its checks, and complete the report.

An *executor* decides where the checks run: ``in_process``, ``in_workers``, ``on_ray``, or ``replaying`` for a
saved counterexample. Each check has the same verdict with every executor.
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
    problems, sections = suite.loaded.problems, job.bundle.sections
    verdicts = tuple(
        with_load_error(verdict, problems, sections) for verdict in safety_first(report.verdicts)
    )
    for verdict in verdicts:
        if verdict.status == "failed":
            failures.save(job.lab, verdict)
    if advice := unused_return_value(job.bundle.sections, job.exercise, suite.program.classes):
        verdicts = tuple(replace(one, check=replace(one.check, look_at=advice)) for one in verdicts)
    verdicts = _with_blame(job, _with_cause_first(verdicts))
    is_loaded = not any(Cause.NOT_LOADED in verdict.causes for verdict in verdicts)
    warnings = [*(_load_warnings(suite.loaded) if is_loaded else suite.loaded.omissions), *report.warnings]
    warnings += [*_cause_warnings(verdicts), *data_file_warnings(job.bundle, job.lab.folder)]
    warnings += given_warnings(job.lab)
    if not report.passed:
        warnings += _changed_requirements(suite)
    return replace(report, verdicts=verdicts, warnings=tuple(warnings))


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
    return run_job(Job(lab, bundle, exercise, budget), replaying(file) if file else in_process, ticker)


def is_part(exercise: str) -> bool:
    """Whether the id names a part, such as "9.E", and not an exercise or a milestone."""
    return not exercise[-1].isdigit()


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
        report = replace(report, verdicts=(*report.verdicts, verdict), left=report.left - 1)
        if report.never_returned:
            break
    return report


def in_workers(suite: Suite, ticker: Ticker) -> Report:
    """Run the checks in worker processes up to the first failure, and show each verdict as it arrives."""
    checks, printed = suite.checks, ""
    report = Report(suite.job.exercise, (), left=len(checks))
    ticker.running(1, len(checks), checks[0].title)
    for verdict, output in workers.verdicts(suite, [(check, suite.job.seed) for check in checks]):
        report = replace(report, verdicts=(*report.verdicts, verdict), left=report.left - 1)
        printed += output
        seeks_cause = seeks_cause_of_storm(report.verdicts)
        if report.left and (verdict.status != "failed" or seeks_cause):
            done = len(report.verdicts)
            ticker.running(done + 1, len(checks), checks[done].title)
        if not seeks_cause:  # a later failure may replace the storm
            ticker.show(report)
    sys.stdout.write(printed)
    return report


def on_ray(address: str | None = None) -> Executor:
    """Return an executor that divides each check's seeds among Ray tasks, here or at `address`."""

    def execute(suite: Suite, _ticker: Ticker) -> Report:
        arguments, classes = [suite.job.encoded()], suite.program.classes
        verdicts = parallel.in_shares(_ray_task, arguments, suite.checks, classes, address=address)
        # The tasks do not minimize counterexamples, so replay the first one here to minimize it.
        for index, verdict in enumerate(verdicts):
            if example := verdict.counterexample:
                if example.setup.get("kind") == "run":
                    minimized = suite.run(suite.checks[index], replaying=example)
                    verdicts[index] = minimized if minimized.status == "failed" else verdict
                break
        return Report(suite.job.exercise, tuple(verdicts))

    return execute


def _ray_task(job: list[Any]) -> list[Verdict]:
    suite = Suite(Job.from_encoded(job))
    return [suite.run(check, minimize=False) for check in suite.checks]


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
    steps, shown = example.steps, "the steps of your submitted code"
    if example.setup.get("kind") == "schedule":
        system = System.from_encoded(example.setup, program.classes)
        experiment = Experiment(program, system, duplicates=saved_duplicates(example.setup))
        steps = tuple(replay_steps(experiment, example.schedule)[0])
        shown = "what your current code does at each step"
    check = Check(example.check, example.rule, lambda _program: None)
    what = (
        f"The original failure: {example.what.rstrip('.')}. It comes from a hidden check, so this replay "
        f"shows {shown}, but cannot tell whether it now passes."
    )
    return Verdict(check, "unknown", what, counterexample=replace(example, steps=steps))


def _with_cause_first(verdicts: Sequence[Verdict]) -> tuple[Verdict, ...]:
    """Merge the failures that have a cause outside the protocol into one, with that cause as its title."""
    first = next(filter(main_cause, verdicts), None)
    if first is None or (cause := main_cause(first)) is None:
        return tuple(verdicts)
    others = (verdict for verdict in verdicts if main_cause(verdict) is not cause)
    check = replace(first.check, title=headline(first.causes[cause]), source="")
    return (replace(first, check=check), *others)


def _with_blame(job: Job, verdicts: tuple[Verdict, ...]) -> tuple[Verdict, ...]:
    """If another exercise causes the first failure, make that exercise the advice of every failure."""
    first = next((verdict for verdict in verdicts if verdict.status == "failed"), None)
    if first is None or project_of(job.lab) or not _can_rerun(first):
        return verdicts
    blame = advice_for_part(job, first) if is_part(job.exercise) else advice_for_exercise(job)
    return tuple(replace(one, blame=blame) if one.status == "failed" else one for one in verdicts)


def _can_rerun(failure: Verdict) -> bool:
    """Whether it is safe to run the program again in this process, and the cause is still unknown."""
    is_located = any(file.startswith("exercise ") for file, _ in read_exception(failure.what).frames)
    is_fatal = failure.what == workers.ENDED["what"] or Cause.NEVER_RETURNED in failure.causes
    return failure.check.runtime == "simulation" and not (is_fatal or is_located or main_cause(failure))


# -- warnings ------------------------------------------------------------------------------------


def _load_warnings(loaded: Loaded) -> Iterator[str]:
    yield from loaded.omissions
    for problem in loaded.problems:
        yield f"{'The file' if is_in_file(problem) else 'A cell'} failed to load: {problem}"
    if missing := loaded.missing_names():
        yield f"Not defined in your program: {', '.join(missing)}. Add the definition or import."


def _cause_warnings(verdicts: Sequence[Verdict]) -> Iterator[str]:
    """Yield one warning for each kind of nondeterminism that was observed, unless a failure names it."""
    for cause in (*EXPLAIN, *ONLY_WARN):
        if cause not in map(main_cause, verdicts):
            yield from [verdict.causes[cause] for verdict in verdicts if cause in verdict.causes][:1]


def _changed_requirements(suite: Suite) -> Iterator[str]:
    """Yield a warning for each tested exercise whose requirements a course update has changed."""
    lab, exercise = suite.job.lab, suite.job.exercise
    if project := project_of(lab):
        tested = [project.milestones[0]]  # a project's only exercise cell has this id
    else:
        tested = list(suite.loaded.exercises) if is_part(exercise) else [exercise]
    return filter(None, (changed_requirements(lab.folder, id) for id in tested))
