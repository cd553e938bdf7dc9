"""Run the checks that ``labkit check`` selected, print their reports, and record the student's progress.

Each ``Target`` gives a ``Report`` with a ``Verdict`` for each check. The output ends with a summary of the
targets, such as "2 of 5 passed (2 not run)".

In a project, all targets test one program, so the run ends early if that hangs or cannot be loaded. Their
failures often share a cause. Only a project's first failure is shown in full. The later ones are *collapsed*
to one line each.
"""

import argparse
import shlex
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from labkit.course.checking import failures, workers
from labkit.course.checking.attempts import settle
from labkit.course.checking.explainer import with_broken_rules
from labkit.course.checking.runner import Executor, every_check, failed_first, in_workers
from labkit.course.program.projects.project import project_of
from labkit.course.saved_work import own_raft
from labkit.course.saved_work.file_targets import Target
from labkit.course.saved_work.seed_sweep import SeedSweep
from labkit.course.study.home_page import update_after_check
from labkit.support.errors import CourseError
from labkit.testing.display.outline import NOT_STARTED, PROVISIONAL
from labkit.testing.display.report import Report, skipped_milestones
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause


def workers_for(targets: Sequence[Target], options: argparse.Namespace) -> AbstractContextManager[None]:
    """Return the block in which the targets share their worker processes."""
    if options.exitfirst or options.seeds:  # the first failure ends the command, so no target starts early
        return workers.shared({}, options.jobs, stops_at_failure=True)

    milestones = {target.exercise: target.names for target in targets if project_of(target.lab)}
    processes = options.jobs or (None if milestones else 1)  # most of a guided lab's checks are too short
    return workers.shared(milestones, processes, stops_at_failure=False)


def run_targets(targets: Sequence[Target], options: argparse.Namespace) -> int:
    """Print a report for each target, and then a summary. Return the command's exit status."""
    printer = ReportPrinter(options.budget)
    results: list[TargetResult] = []
    for index, target in enumerate(targets):
        result = _run_target(target, options)
        if result.report.has_failed and not _lab_has_failed(results, target):
            result = _explained(result)
        results.append(result)
        if options.own_raft:
            result = result._replace(report=own_raft.with_origins(result.report))
        else:
            _record(result, _current_exercise(results))

        printer.show(result)
        if result.counts_as_pass or result.report.is_deferred:
            continue
        if result.report.has_failed:
            printer.suggest_commands(result)

        if options.exitfirst or options.seeds or _is_unloadable_project(result):
            break
        remaining = [later.exercise for later in targets[index + 1 :]]
        if remaining and _is_hanging_project(result):
            print(skipped_milestones(remaining, result.report), end="\n\n")
            break

    printer.explain_collapsed_failures()
    settled = [] if options.own_raft else _settle(results, options.budget)
    _print_summary(targets, results, options.keyword)
    finished = sum(result.counts_as_pass or result.report.is_deferred for result in results)
    return 0 if finished == len(targets) and all(settled) else 1


def _settle(results: Sequence[TargetResult], budget: str) -> list[Report]:
    """Repeat the provisional passes that have waited for these results, and print their reports."""
    checked = [result.target.exercise for result in results]
    reports = []
    for notebook in dict.fromkeys(target.notebook for target, report, _ in results if report.is_correct):
        for report, _ in settle(notebook, budget, checked):
            print(report, end="\n\n", flush=True)
            failures.note_latest(notebook.lab, report.exercise, report.verdicts)  # for --replay
            update_after_check(notebook.lab, _current_exercise(results))
            reports.append(report)
    return reports


def _record(result: TargetResult, current_exercise: str) -> None:
    target, report, _ = result
    if target.has_all_checks or not report.is_correct:
        target.notebook.record_progress(report, should_fail=target.should_fail)
    update_after_check(target.lab, current_exercise)  # updates the course's home page
    if report.has_failed and not result.counts_as_pass:
        failures.note_latest(target.lab, target.exercise, report.verdicts)  # for --replay


def _run_target(target: Target, options: argparse.Namespace) -> TargetResult:
    if options.seeds:
        sweep = SeedSweep(_seeds(options.seed, options.seeds))
        report = target.report(options.budget, sweep)
        return TargetResult(target, report, sweep.seed_of(report))

    seed = options.seed or "public"
    executor: Executor = every_check
    if options.exitfirst:
        executor = in_workers if options.own_raft else failed_first  # --own-raft records no failures
    if options.own_raft:
        executor = own_raft.with_progress(executor)
    return TargetResult(target, target.report(options.budget, executor, seed), seed)


def _lab_has_failed(results: Sequence[TargetResult], target: Target) -> bool:
    """Whether the target's lab has failed before. A project's later failures are only listed."""
    return any(result.report.has_failed and result.target.lab == target.lab for result in results)


def _explained(result: TargetResult) -> TargetResult:
    target = result.target
    program = target.notebook.program_for(target.exercise)
    return result._replace(report=with_broken_rules(result.report, target.lab, program))


def _seeds(first: str | None, count: int) -> list[str]:
    if first and not first.isdecimal():
        raise CourseError(f"With --seeds, --seed is the first seed, so it must be a number, not {first!r}.")
    start = int(first or 1)
    return [str(seed) for seed in range(start, start + count)]


def _current_exercise(results: Sequence[TargetResult]) -> str:
    """Return where the student should continue: the first failure, or the last pass, or the first target."""
    exercise = results[0].target.exercise
    for result in results:
        if result.report.has_failed and not result.target.should_fail:
            return result.target.exercise
        if result.report.is_correct:
            exercise = result.target.exercise
    return exercise


def _is_unloadable_project(result: TargetResult) -> bool:
    if not project_of(result.target.lab):
        return False
    return any(Cause.NOT_LOADED in verdict.causes for verdict in result.report.verdicts)


def _is_hanging_project(result: TargetResult) -> bool:
    return bool(result.report.never_returned and project_of(result.target.lab))


def _print_summary(targets: Sequence[Target], results: Sequence[TargetResult], keyword: str) -> None:
    warnings = chain.from_iterable(target.warnings for target in targets)
    for warning in dict.fromkeys(warnings):
        print(f"! {warning}")

    notes = []
    if provisional := sum(result.report.is_provisional for result in results):
        notes.append(f"{provisional} {PROVISIONAL}")
    if not_run := len(targets) - len(results):
        notes.append(f"{not_run} not run")
    if keyword:
        notes.append(f"only the checks that match {keyword!r}")
    summary = f"{sum(result.counts_as_pass for result in results)} of {len(targets)} passed"
    if notes:
        summary += f" ({'; '.join(notes)})"
    print(summary)


class TargetResult(NamedTuple):
    """The outcome of one target's checks."""

    target: Target
    report: Report
    seed: str
    """The seed that repeats the report's first failure."""

    @property
    def counts_as_pass(self) -> bool:
        """Whether the checks passed or, for a system that is wrong on purpose, failed."""
        return self.report.has_failed if self.target.should_fail else self.report.passed


class ReportPrinter:
    """Prints reports, with the commands that repeat their failures."""

    def __init__(self, budget: str) -> None:
        self._budget = budget
        self._first_failure_by_project: dict[str, TargetResult] = {}
        self._command_for_collapsed = ""
        """The command that shows the first collapsed failure in full."""

    def show(self, result: TargetResult) -> None:
        """Print a target's report."""
        lab = result.target.lab
        report = result.report
        if report.has_failed and project_of(lab):
            first = self._first_failure_by_project.setdefault(lab.id, result)
            report = self._collapse_failures(result, except_first=result is first)
        print(report, end="\n\n", flush=True)

        if result.target.should_fail and result.counts_as_pass:
            print("This system is wrong on purpose, so the failure above counts as a pass.\n")

    def suggest_commands(self, failure: TargetResult) -> None:
        """Print the commands that repeat a failure, unless it was collapsed."""
        first = self._first_failure_by_project.get(failure.target.lab.id)
        if first is None or first is failure:
            print(*self._suggested_commands(failure), sep="\n", end="\n\n", flush=True)

    def explain_collapsed_failures(self) -> None:
        """Say how to see a collapsed failure in full, if there was one."""
        if command := self._command_for_collapsed:
            print(f"To see a later failure in full, name its milestone and check:  {command}")

    def _collapse_failures(self, result: TargetResult, *, except_first: bool) -> Report:
        """Return the report with its failures collapsed, and remember the command that shows the first."""
        collapsed = _failures(result.report)
        if except_first:
            collapsed = [verdict for verdict in collapsed if verdict is not _first_failure(result.report)]
        if collapsed and not self._command_for_collapsed:
            self._command_for_collapsed = self._repeat_command(result, collapsed[0])
        return replace(result.report, collapsed=frozenset(verdict.check.name for verdict in collapsed))

    def _suggested_commands(self, result: TargetResult) -> Iterator[str]:
        """Yield the commands that repeat a report's first failure and show all of its steps."""
        verdict = _first_failure(result.report)
        yield f"Repeat this failure:  {self._repeat_command(result, verdict)}"
        if verdict.counterexample:
            options = ["--replay", verdict.counterexample.name]
            if verdict.counterexample.is_excerpt:
                options.append("--all-steps")
            yield f"Show all its steps:   {self._command(result.target, options)}"

    def _repeat_command(self, result: TargetResult, verdict: Verdict) -> str:
        """Return the command that runs only this verdict's check."""
        options = []
        # A program that cannot be loaded gets a verdict that belongs to none of the lab's checks.
        is_load_error = all(check.name != verdict.check.name for check in result.target.checks)
        if not is_load_error:
            options += ["-k", verdict.check.name]
        if result.seed != "public":
            options.append(f"--seed={result.seed}")
        return self._command(result.target, options)

    def _command(self, target: Target, options: Sequence[str]) -> str:
        words = ["labkit", "check", *target.arguments]
        if self._budget != "public":
            words += ["--budget", self._budget]
        return shlex.join([*words, *options])


def _failures(report: Report) -> list[Verdict]:
    """Return the verdicts that did not pass, except those that only lack the answer to an exercise."""
    return [verdict for verdict in report.verdicts if verdict.status not in ("passed", *NOT_STARTED)]


def _first_failure(report: Report) -> Verdict:
    """Return the first failed check or, if none has failed, the first inconclusive one."""
    return min(_failures(report), key=lambda verdict: verdict.status != "failed")
