"""Run the checks that ``labkit check`` selected, print their reports, and record the student's progress.

Each ``Target`` is one exercise with its checks, and gives a ``Report`` with a ``Verdict`` for each check. The
output ends with a summary of the targets, such as "2 of 5 passed (2 not run)".

In a *project* lab, the targets are milestones that all test one program, so their failures often share a
cause. Only a project's first failure is shown in full. The later ones are *collapsed* to one line each.
"""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

from labkit.cluster.limits import cores
from labkit.command.check_targets import Target
from labkit.command.seed_sweep import SeedSweep
from labkit.judging.evidence import Cause
from labkit.judging.verdict import Verdict
from labkit.notebook.checking import failures
from labkit.notebook.checking.runner import Executor, in_process, in_workers
from labkit.notebook.course.lab import CourseError
from labkit.notebook.display.report import NOT_STARTED, Report, skipped_milestones
from labkit.notebook.program import answers, check_history
from labkit.notebook.program.project import project_of
from labkit.notebook.study.home_page import note_check


class _TargetResult(NamedTuple):
    """The outcome of one target's checks."""

    target: Target
    report: Report
    seed: str
    """The seed that repeats the report's first failure."""

    @property
    def counts_as_pass(self) -> bool:
        """Whether the checks passed or, for a system that is wrong on purpose, failed."""
        return self.report.has_failed if self.target.should_fail else self.report.passed


def run_targets(targets: Sequence[Target], options: argparse.Namespace) -> int:
    """Print a report for each target, and then a summary. Return the command's exit status."""
    printer = _ReportPrinter(options.budget)
    results: list[_TargetResult] = []
    for index, target in enumerate(targets):
        result = _run_target(target, options)
        report = result.report
        results.append(result)
        _record_progress(target, report)
        note_check(target.lab, _current_exercise(results))

        printer.show(result)
        if result.counts_as_pass:
            continue
        stops_at_first_failure = options.exitfirst or options.seeds
        if stops_at_first_failure or _is_unloadable_project(target, report):
            break
        remaining = [later.exercise for later in targets[index + 1 :]]
        if remaining and _is_hanging_project(target, report):
            print(skipped_milestones(remaining, report), end="\n\n")
            break

    printer.explain_collapsed_failures()
    passed = sum(result.counts_as_pass for result in results)
    _print_summary(targets, passed, not_run=len(targets) - len(results), keyword=options.keyword)
    return 0 if passed == len(targets) else 1


def _run_target(target: Target, options: argparse.Namespace) -> _TargetResult:
    if options.seeds:
        sweep = SeedSweep(_seeds(options.seed, options.seeds), options.jobs or cores())
        report = target.report(options.budget, sweep)
        return _TargetResult(target, report, sweep.seed_of(report))

    seed = options.seed or "public"
    # Of these two, only `in_workers` stops at the first failed check.
    executor: Executor = in_workers if options.exitfirst else in_process
    return _TargetResult(target, target.report(options.budget, executor, seed), seed)


def _seeds(first: str | None, count: int) -> list[str]:
    if first and not first.isdecimal():
        raise CourseError(f"With --seeds, --seed is the first seed, so it must be a number, not {first!r}.")
    start = int(first or 1)
    return [str(seed) for seed in range(start, start + count)]


def _record_progress(target: Target, report: Report) -> None:
    """Store the result with the student's progress, which the course's home page shows."""
    has_run_all_checks = not target.names
    if report.has_failed:
        check_history.record_failure(target.lab, target.exercise)
        if target.should_fail:  # the system is wrong on purpose, so this failure completes the exercise
            digest = target.notebook.program_for(target.exercise).digest
            answers.remember(target.lab, "passed", target.exercise, digest)
    elif report.passed and has_run_all_checks:
        check_history.record_pass(target.lab, target.notebook.program_for(target.exercise), target.exercise)


def _current_exercise(results: Sequence[_TargetResult]) -> str:
    """Return where the student should continue: the first failure, or the last pass, or the first target."""
    exercise = results[0].target.exercise
    for result in results:
        if result.report.has_failed and not result.target.should_fail:
            return result.target.exercise
        if result.report.passed:
            exercise = result.target.exercise
    return exercise


def _is_unloadable_project(target: Target, report: Report) -> bool:
    if not project_of(target.lab):
        return False
    return any(Cause.NOT_LOADED in verdict.causes for verdict in report.verdicts)


def _is_hanging_project(target: Target, report: Report) -> bool:
    return bool(report.never_returned and project_of(target.lab))


def _print_summary(targets: Sequence[Target], passed: int, *, not_run: int, keyword: str) -> None:
    warnings = chain.from_iterable(target.warnings for target in targets)
    for warning in dict.fromkeys(warnings):
        print(f"! {warning}")

    notes = []
    if not_run:
        notes.append(f"{not_run} not run")
    if keyword:
        notes.append(f"only the checks that match {keyword!r}")
    summary = f"{passed} of {len(targets)} passed"
    if notes:
        summary += f" ({'; '.join(notes)})"
    print(summary)


class _ReportPrinter:
    """Prints reports, with the commands that repeat their failures."""

    def __init__(self, budget: str) -> None:
        self._budget = budget
        self._failed_projects: set[str] = set()
        self._command_for_collapsed = ""
        """The command that shows the first collapsed failure in full."""

    def show(self, result: _TargetResult) -> None:
        """Print a report. An unexpected failure becomes the latest one, which ``--replay`` uses."""
        target = result.target
        report = result.report
        project_failed_before = target.lab.id in self._failed_projects
        if report.has_failed and project_of(target.lab):
            self._failed_projects.add(target.lab.id)
            report = self._collapse_failures(result, except_first=not project_failed_before)
        print(report, end="\n\n", flush=True)

        if result.counts_as_pass:
            if target.should_fail:
                print("This system is wrong on purpose, so the failure above counts as a pass.\n")
        elif report.has_failed:
            failures.note_latest(target.lab, target.exercise, report.verdicts)
            if not project_failed_before:
                print(*self._suggested_commands(result), sep="\n", end="\n\n", flush=True)

    def explain_collapsed_failures(self) -> None:
        """Say how to see a collapsed failure in full, if there was one."""
        if command := self._command_for_collapsed:
            print(f"To see a later failure in full, name its milestone and check:  {command}")

    def _collapse_failures(self, result: _TargetResult, *, except_first: bool) -> Report:
        """Return the report with its failures collapsed, and remember the command that shows the first."""
        collapsed = _failures(result.report)
        if except_first:
            collapsed = [verdict for verdict in collapsed if verdict is not _first_failure(result.report)]
        if collapsed and not self._command_for_collapsed:
            self._command_for_collapsed = self._repeat_command(result, collapsed[0])
        return replace(result.report, collapsed=frozenset(verdict.check.name for verdict in collapsed))

    def _suggested_commands(self, result: _TargetResult) -> Iterator[str]:
        """Yield the commands that repeat a report's first failure and show all of its steps."""
        verdict = _first_failure(result.report)
        yield f"Repeat this failure:  {self._repeat_command(result, verdict)}"
        if verdict.counterexample:
            options = ["--replay", verdict.counterexample.name]
            if verdict.counterexample.is_excerpt:
                options.append("--all-steps")
            yield f"Show all its steps:   {self._command(result.target, options)}"

    def _repeat_command(self, result: _TargetResult, verdict: Verdict) -> str:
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
    return [verdict for verdict in report.verdicts if verdict.status not in ("passed", *NOT_STARTED)]


def _first_failure(report: Report) -> Verdict:
    """Return the first failed check or, if none has failed, the first inconclusive one."""
    return min(_failures(report), key=lambda verdict: verdict.status != "failed")
