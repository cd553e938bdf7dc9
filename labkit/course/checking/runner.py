"""Run an exercise's checks on a learner's program, for ``check(...)`` and the ``labkit check`` command::

    report = run_job(Job(lab, bundle, "9.1"), in_process)

The second argument is the executor: ``in_process``, ``every_check`` or ``in_workers``. A check gets the same
verdict from each, but ``in_workers`` stops at the first failure. The executor ``replaying`` repeats a saved
counterexample instead.

A report explains only its first failure. If that is a *message storm*, in which messages multiply without
end, it may be just a symptom. The executors then go on looking for a safety violation to explain instead.
"""

import ast
import sys
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import dropwhile
from pathlib import Path

from labkit.course.checking import failures, workers
from labkit.course.checking.blame import findings_of
from labkit.course.checking.replay_executor import replaying
from labkit.course.checking.slips import EXPLAINED, with_slips
from labkit.course.checking.suite import Job, Suite
from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import is_part
from labkit.course.files.changes import changed_requirements
from labkit.course.files.given_edits import given_warnings
from labkit.course.files.lab_contents import Lab
from labkit.course.files.places import places_of
from labkit.course.program.check_history import awaited, failed_check, passed_exercises
from labkit.course.program.projects.project import project_of
from labkit.loading.analysis.statements import statements_in
from labkit.loading.analysis.syntax import find_nodes
from labkit.loading.bundle import Bundle
from labkit.loading.loaded import Loaded, is_in_file
from labkit.loading.sections import Section
from labkit.nodes.plain_data.plain_text import listed
from labkit.support.interpreter import breakpoints
from labkit.testing.display.report import Report
from labkit.testing.display.ticker import Ticker
from labkit.testing.verdicts.causes import main_cause
from labkit.testing.verdicts.check_types import CLUSTER_TEST_NAME, Verdict
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.explanation import headline
from labkit.testing.verdicts.inspector import EXPLAIN, ONLY_WARN
from labkit.testing.verdicts.load_errors import with_load_error
from labkit.testing.verdicts.storm_ordering import safety_first, seeks_cause_of_storm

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
    report = replace(report, verdicts=verdicts, warnings=tuple(all_warnings(suite, report, verdicts)))
    if report.is_correct and (needed := awaited(job.lab, job.exercise, report.skipped_for)):
        return _as_provisional(report, job.lab, needed)
    return report


def _as_provisional(report: Report, lab: Lab, needed: set[str]) -> Report:
    """Add the line that names the exercises that the skipped cases need."""
    if report.exercise in needed or "" in needed:
        note = "Some cases need code that still raises NotImplementedError, and will run once it is written."
        return replace(report, provisional_note=note)

    declared = {exercise for verdict in report.verdicts for exercise in verdict.check.also_needs}
    named = needed | (awaited(lab, report.exercise, declared) - passed_exercises(lab))
    places = places_of(lab)
    exercises = [question for question in places if question in named]
    verb = "passes" if len(exercises) == 1 else "pass"
    note = f"Go on: the remaining cases will run automatically once {listed(exercises)} {verb}"

    notebook = places[report.exercise].path
    from_here = list(dropwhile(report.exercise.__ne__, places))
    in_later_notebooks = {question for question in from_here if places[question].path != notebook}
    if needed <= in_later_notebooks:
        return replace(report, provisional_note=f"{note}, in a later notebook.", is_deferred=True)
    return replace(report, provisional_note=f"{note}.")


def check_bundle(
    lab: Lab, bundle: Bundle, exercise: str, *, budget: str = "public", file: Path | None = None
) -> Report:
    """Run an exercise's checks on `bundle` in this process, or replay the counterexample in `file`."""
    executor = replaying(file) if file else in_process
    return run_job(Job(lab, bundle, exercise, budget), executor)


def in_process(suite: Suite, ticker: Ticker) -> Report:
    """Run all checks in this process."""
    return _run_all(suite, ticker, suite.run)


def every_check(suite: Suite, ticker: Ticker) -> Report:
    """Give the report of ``in_process``, but use the workers of a ``workers.shared`` block, if any."""
    with workers.check_runner(suite) as run:
        return _run_all(suite, ticker, run)


def _run_all(suite: Suite, ticker: Ticker, run: Callable[..., Verdict]) -> Report:
    """Call `run` for each check. Only the counterexample that the report explains is minimized.

    If the learner's code hangs, the remaining checks are skipped, because each could wait for a timeout too.
    """
    report = Report(suite.job.exercise, verdicts=(), left=len(suite.checks))
    for number, check in enumerate(suite.checks, 1):
        ticker.running(number, len(suite.checks), check.title)
        needs_counterexample = not any(verdict.counterexample for verdict in report.verdicts)
        may_be_explained = needs_counterexample or seeks_cause_of_storm(report.verdicts)
        verdict = run(check, minimize=may_be_explained)
        report = _with_verdict(report, verdict)
        if report.never_returned:
            break
    return report


def failed_first(suite: Suite, ticker: Ticker) -> Report:
    """Like ``in_workers``, but in a project, start with the check that failed last time."""
    job = suite.job
    return in_workers(suite, ticker, failed_check(job.lab, job.exercise) if project_of(job.lab) else "")


def in_workers(suite: Suite, ticker: Ticker, first: str = "") -> Report:
    """Run the checks in worker processes up to the first failure, and show each verdict as it arrives.

    The check named `first` runs before the others. The final report lists the verdicts in the suite's order.
    """
    checks = sorted(suite.checks, key=lambda check: check.name != first)
    retried = first if checks != suite.checks else ""
    tasks = [(check, suite.job.seed) for check in checks]
    report = Report(suite.job.exercise, verdicts=(), left=len(checks), retried=retried)
    printed = ""

    ticker.running(number=1, total=len(checks), title=checks[0].title)
    with workers.shared({}, stops_at_failure=True):
        for verdict, output in workers.verdicts(suite, tasks):  # this ends after the failure to explain
            report = _with_verdict(report, verdict)
            printed += output

            is_storm_unexplained = seeks_cause_of_storm(report.verdicts)
            expects_more = verdict.status != "failed" or is_storm_unexplained
            if report.left and expects_more:
                next_index = len(report.verdicts)
                ticker.running(next_index + 1, len(checks), checks[next_index].title)
            if not is_storm_unexplained:  # a later failure may replace the storm
                ticker.show(report)

    sys.stdout.write(printed)
    names = [check.name for check in suite.checks]
    in_order = sorted(report.verdicts, key=lambda verdict: names.index(verdict.check.name))
    return replace(report, verdicts=tuple(in_order))


def _with_verdict(report: Report, verdict: Verdict) -> Report:
    """Add a verdict to an unfinished report, which then has one check fewer left to run."""
    return replace(report, verdicts=(*report.verdicts, verdict), left=report.left - 1)


# -- Advice that points at the learner's likely mistake --------------------------------------------


def with_advice(suite: Suite, verdicts: tuple[Verdict, ...]) -> tuple[Verdict, ...]:
    """Return the verdicts of the suite's checks, with more specific advice where any is found.

    For example, if the checks of part 9.E call a wrong answer to 9.3, their advice becomes
    "exercise 9.3, which fails its own checks: fix that first".
    """
    verdicts = _with_return_value_advice(suite, verdicts)
    verdicts = _with_cause_first(verdicts)
    is_project = project_of(suite.job.lab) is not None
    unsuccessful = [verdict for verdict in verdicts if verdict.status in EXPLAINED]
    failure = min(unsuccessful, key=lambda verdict: verdict.status != "failed", default=None)
    # A project is one whole program, and its checks are too slow to rerun.
    if is_project or failure is None or not _should_search_for_blame(failure):
        return with_slips(verdicts, suite.job.bundle, is_project=is_project)

    with breakpoints.ignored():
        findings = findings_of(replace(suite.job, names=(failure.check.name,)))
    verdicts = tuple(findings.added_to(one) if one.status in EXPLAINED else one for one in verdicts)
    return with_slips(verdicts, suite.job.bundle, is_project=False, exercises=findings.unexplained)


def _with_return_value_advice(suite: Suite, verdicts: tuple[Verdict, ...]) -> tuple[Verdict, ...]:
    """If the answer returns a message instead of sending it, make that the advice of every check."""
    advice = _unused_return_value(suite.job.bundle.sections, suite.job.exercise, suite.program.classes)
    if not advice:
        return verdicts
    return tuple(replace(verdict, check=replace(verdict.check, look_at=advice)) for verdict in verdicts)


def _with_cause_first(verdicts: Sequence[Verdict]) -> tuple[Verdict, ...]:
    """Merge the failures that share a *main cause* into one. It comes first, with the cause as its title.

    A main cause is a mistake outside the protocol, such as shared state or code that does not load.
    """
    for verdict in verdicts:
        if cause := main_cause(verdict):
            retitled = replace(verdict.check, title=headline(verdict.causes[cause]), source="")
            unrelated = [other for other in verdicts if main_cause(other) is not cause]
            return (replace(verdict, check=retitled), *unrelated)
    return tuple(verdicts)


def _should_search_for_blame(failure: Verdict) -> bool:
    """Whether the search, which runs the program again in this process, is both safe and needed."""
    exits_or_hangs = Cause.NEVER_RETURNED in failure.causes
    is_repeatable = failure.check.name != CLUSTER_TEST_NAME
    return is_repeatable and not exits_or_hangs and not main_cause(failure)


def _unused_return_value(sections: Iterable[Section], exercise: str, messages: Container[str]) -> str:
    """Return advice if the exercise's handler returns a message instead of sending it, or else ""."""
    sources = (section.source for section in sections if exercise in answered_in(section.source))
    code = [top_level.statement for top_level in statements_in(sources)]
    handlers = [
        function for function in find_nodes(ast.FunctionDef, *code) if function.name.startswith("on_")
    ]
    for statement in find_nodes(ast.Return, *handlers):
        if isinstance(statement.value, ast.Call):
            name = ast.unparse(statement.value.func)
            if name in messages:
                return f"return {name}(...): a handler's return value is ignored; use self.send"
    return ""


# -- Collecting a report's warnings ----------------------------------------------------------------


def all_warnings(suite: Suite, report: Report, verdicts: Sequence[Verdict]) -> Iterator[str]:
    """Yield all warnings for `report`. `verdicts` are its verdicts after ``run_job`` has revised them.

    A warning does not change a verdict. It says, for example, that a cell failed to load, that the learner
    has edited the lab's ``given.py``, or that a course update has changed the exercise.
    """
    job = suite.job
    yield from suite.loaded.omissions  # statements that the loader skipped, although an answer needs them
    is_load_error_reported = any(Cause.NOT_LOADED in verdict.causes for verdict in verdicts)
    if not is_load_error_reported:
        yield from _load_warnings(suite.loaded, is_correct=report.is_correct)
    yield from report.warnings
    yield from _cause_warnings(verdicts)
    for reason in dict.fromkeys(reason for verdict in verdicts for reason in verdict.skipped_searches):
        yield f"{job.exercise} tested less than usual, which costs no points; {reason}"
    yield from given_warnings(job.lab, job.bundle)
    if not report.passed:
        yield from _changed_requirements(suite)


def _load_warnings(loaded: Loaded, *, is_correct: bool) -> Iterator[str]:
    if not is_correct:  # otherwise the cell is probably an experiment, or a command such as ``pip list``
        for problem in loaded.problems:
            subject = "The file" if is_in_file(problem) else "A cell"
            yield f"{subject} failed to load: {problem}"
    if missing := loaded.missing_names():
        yield f"Not defined in your program: {', '.join(missing)}."


def _cause_warnings(verdicts: Sequence[Verdict]) -> Iterator[str]:
    """Yield one warning for each kind of problem that the checks observed, such as unseeded randomness.

    A problem that is already reported as the main cause of a failure is left out.
    """
    main_causes = [main_cause(verdict) for verdict in verdicts]
    non_fatal_causes = (*EXPLAIN, *ONLY_WARN)  # a check can pass in spite of these
    for cause in non_fatal_causes:
        descriptions = [verdict.causes[cause] for verdict in verdicts if cause in verdict.causes]
        if descriptions and cause not in main_causes:
            yield descriptions[0]


def _changed_requirements(suite: Suite) -> Iterator[str]:
    """Yield a warning for each tested exercise whose requirements a course update has changed."""
    job = suite.job
    if project := project_of(job.lab):
        tested = [project.milestones[0]]  # a project's only exercise cell has this id
    elif is_part(job.exercise):  # an id such as "9.E" checks all answers together
        tested = list(suite.loaded.exercises)
    else:
        tested = [job.exercise]

    for exercise in tested:
        if warning := changed_requirements(job.lab.folder, exercise):
            yield warning
