"""Judge a notebook's program as the grader does, and settle the passes that were provisional.

The student may have run the cells in any order, so up to three versions of the program are tried:

1. The program without the changes that cells below the question's check cell make.
2. The program with those changes. Its report is used, with a warning, if it earns more points.
3. The program without top-level scratch code. Its report is used, with a warning, if it passes.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import NamedTuple

from labkit.course.checking.runner import Executor, in_process, run_job
from labkit.course.checking.suite import Job
from labkit.course.program import check_history
from labkit.course.program.notebook_program import NotebookProgram, should_fail_by_question
from labkit.course.program.scratch_code import without_scratch_code
from labkit.loading.bundle import Bundle
from labkit.testing.display.report import Report
from labkit.testing.display.ticker import Ticker


class Attempt(NamedTuple):
    """A report, and the version of the program that it is about."""

    report: Report
    bundle: Bundle

    @property
    def points(self) -> float:
        return sum(verdict.check.points for verdict in self.report.passes)

    def with_warnings(self, warnings: Iterable[str]) -> Attempt:
        return self._replace(report=replace(self.report, warnings=(*self.report.warnings, *warnings)))


def judge(
    program: NotebookProgram,
    question: str,
    budget: str,
    executor: Executor = in_process,
    ticker: Ticker | None = None,
    *,
    seed: str = "public",
    names: tuple[str, ...] = (),
) -> Attempt:
    """Run the checks of `question`, and return the attempt that counts. ``Job`` describes the options."""
    as_checked = program.program_for(question)
    unusable = program.code.report(question) if program.code else None
    if unusable is not None and question in program.lab.questions():  # the runner rejects an unknown id
        return Attempt(unusable, as_checked)

    def run(bundle: Bundle) -> Attempt:
        job = Job(program.lab, bundle, question, budget, seed, names)
        return Attempt(run_job(job, executor, ticker), bundle)

    attempt = run(as_checked)
    if not attempt.report.is_correct:
        return _retried(attempt, program, question, run)
    report = attempt.report
    if report.is_provisional and (extended := program.with_later_notebooks(question, report.skipped_for)):
        complete = run(extended)
        # A pass is recorded for this notebook's code, but a failure can be debugged only with the rest.
        return complete._replace(bundle=as_checked) if complete.report.is_correct else complete
    return attempt


def _retried(
    attempt: Attempt, program: NotebookProgram, question: str, run: Callable[[Bundle], Attempt]
) -> Attempt:
    """Try the other versions of a program whose first `attempt` has not passed."""
    warnings = program.possible_causes(question)
    if later_change := program.later_change_warning(question):
        with_later_changes = run(program.whole_program())
        if with_later_changes.points > attempt.points:
            attempt = with_later_changes
            warnings = [later_change]

    project_hangs = program.code is not None and attempt.report.never_returned  # do not wait a second time
    if attempt.report.is_correct or project_hangs:
        return attempt.with_warnings(warnings)

    if cleaned := without_scratch_code(program.whole_program()):
        bundle, warning = cleaned
        without_scratch = run(bundle)
        if without_scratch.report.is_correct:
            return without_scratch.with_warnings([warning])
    return attempt.with_warnings(warnings)


def settle(
    program: NotebookProgram, budget: str, checked: Iterable[str], ticker: Ticker | None = None
) -> Iterator[Attempt]:
    """Repeat the provisional passes that no longer wait for an exercise, except those just `checked`.

    Record each new result, and yield it unless it is still provisional.
    """
    if program.code:  # a milestone never waits for another
        return
    lab = program.lab
    ready = check_history.ready_to_settle(lab).difference(checked)
    in_notebook = should_fail_by_question(program.cells) if ready else {}
    for question in filter(ready.__contains__, lab.questions() if ready else ()):
        # An earlier notebook's answer is here only if ``use_answers`` loads the code that passed.
        standing = check_history.standing(lab, program.program_for(question), question)
        if question not in in_notebook and standing is not check_history.Standing.PASSED:
            continue
        attempt = judge(program, question, budget, in_process, ticker)
        report = attempt.report
        check_history.record_result(lab, attempt.bundle, report)
        if report.passed or report.has_failed:
            yield attempt
