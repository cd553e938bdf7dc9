"""``check`` and ``replay``: check the learner's program, and report the result.

A learner calls ``check("9.1")`` in a notebook. It collects the notebook's program, passes it to
``attempts.judge``, saves the learner's progress, and shows the report.

Errors in the learner's code are reported, never raised, and nothing is written to stderr. In strict mode
(LABKIT_STRICT=1, nbval or nbgrader), a check that does not pass shows its report and raises CheckFailed.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from contextlib import nullcontext, redirect_stdout
from dataclasses import fields, replace
from functools import cache
from io import StringIO
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from labkit.course.checking import failures, workers
from labkit.course.checking.attempts import Attempt, judge, settle
from labkit.course.checking.blame import failing_prerequisites
from labkit.course.checking.explainer import with_broken_rules
from labkit.course.checking.kernel_values import differing_variables
from labkit.course.checking.project_module import latest_program
from labkit.course.checking.replay_executor import replaying
from labkit.course.checking.runner import (
    Executor,
    failed_first,
    in_process,
    in_workers,
)
from labkit.course.checking.suite import Job
from labkit.course.files.cell_kinds import is_part
from labkit.course.files.lab import lab_of
from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict
from labkit.course.program import answers, check_history, progress_file
from labkit.course.program.current import program_to_check
from labkit.course.program.not_run import with_unwritten_advice
from labkit.course.program.notebook_program import NotebookProgram
from labkit.course.study.help import advice_when_stuck
from labkit.course.study.home_page import update_after_check
from labkit.loading.bundle import Bundle
from labkit.loading.sections import main_file
from labkit.support.interpreter import breakpoints
from labkit.support.shell import notebook_shell
from labkit.testing.display.report import Report
from labkit.testing.display.ticker import Ticker
from labkit.testing.seeded_runs.options import is_on_ray
from labkit.testing.verdicts.watchdog import watched

if TYPE_CHECKING:
    from labkit.testing.display.debuggable_report import DebuggableReport

STUCK_AFTER_ATTEMPTS = 3
"""From this attempt on, a failing report suggests where to get help."""
REAL_TEST_OFFER = 'Optional: check("{}", on="ray") tests your program on real processes, in a few minutes.'


class CheckFailed(AssertionError):
    """Raised for a check that does not pass, under nbval or nbgrader, or with ``LABKIT_STRICT=1``."""


def check(
    exercise: str,
    *,
    budget: str = "",
    should: str = "pass",
    on: str = "here",
    seed: object = None,
    address: str | None = None,
) -> Report:
    """Run the checks of an exercise ("9.1") or a part ("9.E") on your notebook, as the grader will.

    In JupyterLab, it saves the notebook first. In other editors, it uses the saved notebook, with the cells
    that you have run since you saved it.

    The report is shown at once. It is also returned, and is true only if the checks passed.

    Output that your handlers ``print`` appears under the corresponding step, up to five lines per step. If a
    counterexample has no output, the report shows the first output from elsewhere in the check.

    ``should="fail"`` is for a provided example that is wrong on purpose: the check is expected to fail.

    For some questions, ``on="ray"`` instead tests your program on real processes, for a few minutes. That
    earns no points. Each call draws new faults, unless you pass the `seed` that a report names. With
    `address`, the nodes run on that Ray cluster.
    """
    if should not in ("pass", "fail"):
        raise ValueError(f'should={should!r} is not valid; use should="pass" or should="fail"')
    if is_on_ray(on, seed=seed, address=address):
        if budget or should != "pass":
            raise TypeError('a test on real processes takes no budget= or should=. Remove it, or on="ray"')
        return _check_on_processes(exercise, seed, address)
    was_provisional = bool(check_history.awaited_by_pass(lab_of(exercise), exercise))
    report, *settled = check_quietly(exercise, budget=budget, should=should)
    failed = [earlier for earlier in settled if earlier.has_failed]
    if failed and is_strict():  # nbval takes a cell's first line as its error
        _fail(failed[0])
    report = report.shown()
    for earlier in settled:
        earlier.shown()
    if not is_strict():
        for final in [report, *settled] if was_provisional else settled:
            final.replace_provisional_card()
    return report


@watched()  # on KeyboardInterrupt, the traceback shows the learner's code instead of the kit's
def check_quietly(exercise: str, *, budget: str = "", should: str = "pass") -> list[Report]:
    """Like ``check``, but show nothing. Return its report, then those of the passes that it settled."""
    # Read these before the learner's code runs, since it could change the directory or the environment.
    lab = lab_of(exercise)
    strict = is_strict()

    budget = budget or os.environ.get("LABKIT_BUDGET", "public")
    program, save_warnings = program_to_check(lab, exercise)
    executor = _local_executor(program, exercise, strict=strict)

    breakpoint_policy = breakpoints.ignored() if strict else nullcontext()  # nobody could answer one
    with breakpoint_policy, Ticker(exercise) as ticker:
        try:
            judged, bundle = judge(program, exercise, budget, executor, ticker).with_warnings(save_warnings)
        except KeyboardInterrupt:  # this counts as an attempt, unlike a check that the machine could not run
            _record_attempt(lab, exercise)
            raise
        attempt = _record_attempt(lab, exercise)
        if not program.is_execution_order:  # otherwise, the answer may only not have been run yet
            check_history.withdraw_pass(lab, judged)
        if program.code and (program.code.problem or program.code.unwritten):
            return [_reject(lab, judged, strict=strict)]

        job = Job(lab, bundle, exercise, budget)
        report = with_unwritten_advice(judged, program, bundle)
        as_expected = report.is_as_expected(should_fail=should == "fail")
        counterexample = _save_progress(job, report, as_expected=as_expected)
        settled = list(settle(program, budget, [exercise], ticker)) if report.is_correct else []
    update_after_check(lab, exercise)

    if strict and not as_expected:
        _fail(report, _failing_exercises_used(program, job, report))
    if not as_expected:
        report = _with_kernel_values(with_broken_rules(report, lab, bundle), bundle)
    _define_suggested_functions()
    is_stuck = attempt >= STUCK_AFTER_ATTEMPTS and not as_expected and report.verdicts == judged.verdicts
    report = for_learner(report, job, counterexample, is_stuck=is_stuck)
    return [report, *(_with_latest_failure(lab, earlier) for earlier in settled)]


def _check_on_processes(exercise: str, seed: object, address: str | None) -> Report:
    """Run the question's test on real processes, and show its report and chart. No progress changes."""
    # Imported late: they load the cluster.
    from labkit.course.checking import real_tests
    from labkit.testing.own_tests.real_test_display import RealTestDisplay

    lab = lab_of(exercise)
    real_tests.require_real_test(lab, exercise)
    program, save_warnings = program_to_check(lab, exercise)
    if program.code and (unusable := program.code.report(exercise)) is not None:
        return unusable.shown()

    job = Job(lab, program.program_for(exercise), exercise)
    display = RealTestDisplay(exercise)
    report = real_tests.run_real_test(job, display, seed, address)
    _define_suggested_functions()
    attempt = Attempt(with_unwritten_advice(report, program, job.bundle), job.bundle)
    report = _with_latest_failure(lab, attempt.with_warnings(save_warnings)).shown()
    display.show_chart()
    return report


def _with_latest_failure(lab: Lab, attempt: Attempt) -> Report:
    """Record the attempt's counterexample, if it has one, as the one that ``debug`` opens."""
    report, bundle = attempt
    path = failures.note_latest(lab, report.exercise, report.verdicts)
    return with_debugger(report, lab, bundle, path) if path else report


def _with_kernel_values(report: Report, bundle: Bundle) -> Report:
    """Add to a failure the variables that have another value in the kernel than in the graded program."""
    shell = notebook_shell()
    is_in_cells = main_file(bundle.sections) is None
    if shell is None or not is_in_cells or not report.has_failed or report.never_returned:
        return report
    with redirect_stdout(StringIO()), breakpoints.ignored():  # the program is loaded once more
        return replace(report, warnings=(*report.warnings, *differing_variables(bundle, shell.user_ns)))


def _reject(lab: Lab, report: Report, *, strict: bool) -> Report:
    """Finish a check whose program cannot run."""
    update_after_check(lab, report.exercise)
    if strict:
        _fail(report)
    return report


def _record_attempt(lab: Lab, exercise: str) -> int:
    """Increment the saved number of attempts at an exercise, and return it."""
    return progress_file.count(lab, "attempts", exercise)


def _local_executor(program: NotebookProgram, exercise: str, *, strict: bool) -> Executor:
    """Choose workers for the slow checks of a part or milestone, unless a grader needs every verdict."""
    is_slow = is_part(exercise) or program.code is not None
    if strict or not is_slow:
        return in_process
    is_full_run = workers.are_shared()  # by the milestones of ``check_project``
    return in_workers if is_full_run else failed_first


def _save_progress(job: Job, report: Report, *, as_expected: bool) -> Path | None:
    """Save the result and any passing answers. Return any counterexample's file."""
    if as_expected:
        progress_file.remember(job.lab, "passed", job.exercise, job.bundle.digest)
    if report.is_correct:
        answers.keep_answers(job.lab, job.bundle, job.exercise)
    check_history.record_result(job.lab, job.bundle, report)
    return failures.note_latest(job.lab, job.exercise, report.verdicts)


def _failing_exercises_used(program: NotebookProgram, job: Job, report: Report) -> list[str]:
    """Return the earlier exercises that the failed checks use, and that fail too. A project has none."""
    if program.code:
        return []
    with breakpoints.ignored():
        return failing_prerequisites(job, report.verdicts)


def _define_suggested_functions() -> None:
    """Define the functions that reports suggest, in case the notebook has not imported them."""
    if shell := notebook_shell():
        for name in ("hint", "replay", "debug"):
            shell.user_ns.setdefault(name, getattr(sys.modules["labkit"], name))


def _fail(report: Report, uses_failing: Sequence[str] = ()) -> NoReturn:
    """Show the report and raise CheckFailed. `uses_failing` lists the exercises that may be the cause."""
    if uses_failing:
        note = f"This check uses {', '.join(uses_failing)}, which also failed. The mistake may be there."
        report = replace(report, warnings=(note, *report.warnings))
    report.shown()
    raise CheckFailed(report.summary)


@breakpoints.managed()  # the progress display holds back output, but a debugger must be seen at once
def replay(exercise: str, name: str = "", *, file: str | Path | None = None) -> DebuggableReport:
    """Replay a counterexample on your current code, and show its steps with their printed output.

    By default, the check's latest failure is replayed. To select another, pass its id from the report as
    `name`, or a counterexample from the grader's feedback as `file`. If your code no longer sends a recorded
    message, the newest message of the same type is delivered instead. Impossible steps are skipped.

    The result is a report that also gives access to the whole run: ``trace``, ``history``, ``prints``,
    ``print_steps(node)``, ``state(node, step)``, and everything else that ``debug`` offers.
    """
    lab = lab_of(exercise)
    path = failures.path_of(lab, exercise, name, file)
    program = latest_program(lab, exercise)
    with Ticker(exercise) as ticker:
        report, bundle = judge(program, exercise, "public", replaying(path), ticker)
    report = with_unwritten_advice(report, program, bundle)
    return with_debugger(replace(report, whole=True), lab, bundle, path).shown()


# -- Adding hints and a debugger to a report -------------------------------------------------------


def for_learner(report: Report, job: Job, counterexample: Path | None, *, is_stuck: bool) -> Report:
    """Return the report with all help that applies. `counterexample` is the file of its failing run.

    A learner `is_stuck` after several attempts at a check that still does not end as expected.
    """
    if report.passed and job.exercise in job.lab.real_questions():
        report = replace(report, closing_note=REAL_TEST_OFFER.format(job.exercise))
    if is_stuck:
        report = _with_hint_advice(report, job)
    return with_debugger(report, job.lab, job.bundle, counterexample) if counterexample else report


def _with_hint_advice(report: Report, job: Job) -> Report:
    """Refer the learner to the exercise's hints, unless another exercise is unwritten or at fault."""
    if report.only_waits or any(verdict.blame for verdict in report.verdicts):
        return report
    if advice := advice_when_stuck(job.lab, job.exercise):
        return replace(report, warnings=(*report.warnings, advice))
    return report


def with_debugger(report: Report, lab: Lab, bundle: Bundle, path: Path) -> DebuggableReport:
    """Give the report a debugger for the counterexample in `path`. The debugger is created on first use."""
    # Imported late: only a failure needs the debugger.
    from labkit.course.checking.debugging import debug_failure
    from labkit.testing.display.debuggable_report import DebuggableReport

    open_debugger = cache(lambda: debug_failure(lab, bundle, report.exercise, path))
    values = {field.name: getattr(report, field.name) for field in fields(report)}
    return DebuggableReport(**values, open_debugger=open_debugger)
