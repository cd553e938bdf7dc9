"""``check`` and ``replay``: run an exercise's checks on the learner's program, and report the result.

A *bundle* is the source code of that program. A *part*, such as "9.E", is a group of checks on the system
that several answers form together. A *milestone* is a graded stage of a project lab.

Errors in the learner's code are reported, never raised, and nothing is written to stderr. In strict mode
(LABKIT_STRICT=1, nbval or nbgrader), a check that does not pass shows its report and raises CheckFailed.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any, NoReturn

from labkit.judging.verdict import Check, Verdict, run_check
from labkit.judging.watchdog import watched
from labkit.loading.bundle import Bundle, Loaded, is_in_file
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.program import LocalProgram
from labkit.nodes.system import System
from labkit.notebook.checking import failures
from labkit.notebook.checking.blame import at_fault
from labkit.notebook.checking.debugging import DebuggableReport, debug, debug_failure
from labkit.notebook.checking.failures import checks_of, read_counterexample
from labkit.notebook.checking.workers import RunCheck, listened, verdicts
from labkit.notebook.course.changes import changed_requirements
from labkit.notebook.course.lab import Lab, is_strict, lab_of, load_lab
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import notebook_shell
from labkit.notebook.display.ticker import Ticker
from labkit.notebook.program import answers
from labkit.notebook.program.exercise import current_bundle, current_code, recorder
from labkit.notebook.program.not_run import mark_not_run
from labkit.notebook.program.project import project_of
from labkit.notebook.program.warnings import unused_return_value
from labkit.notebook.study.help import advice_when_stuck, hint
from labkit.runs.duplicates import saved_duplicates
from labkit.runs.explorer import Experiment
from labkit.runs.shrink import replay_steps


class CheckFailed(AssertionError):
    """Raised for a check that does not pass, under nbgrader or with ``LABKIT_STRICT=1``."""


@watched()  # on KeyboardInterrupt, the traceback shows the learner's code instead of the kit's
def check(
    exercise: str, *, budget: str = "", should: str = "pass", on: str = "here", address: str | None = None
) -> Report:
    """Run the checks of an exercise ("9.1") or a part ("9.E") on the cells that you have run.

    Output that your handlers ``print`` appears under the corresponding step, up to five lines per step. If a
    counterexample has no output, the report shows the first output from elsewhere in the check.

    ``should="fail"`` is for a provided example that is wrong on purpose: the check is expected to fail.
    ``on="ray"`` spreads the runs over all cores, or over the Ray cluster at `address`, and gives the
    same verdict.
    """
    if on not in ("here", "ray"):
        raise ValueError(f'on={on!r} is not valid; use on="here" or on="ray"')
    lab, strict = lab_of(exercise), is_strict()  # read these before the learner's code runs
    project, code = project_of(lab), current_code(lab)
    if code and (report := code.report(exercise)) and exercise in lab.questions():
        answers.count(lab, "attempts", exercise)
        if strict:
            _fail(report)
        return report
    bundle = current_bundle(lab)
    attempt = answers.count(lab, "attempts", exercise)
    budget = budget or os.environ.get("LABKIT_BUDGET", "public")
    with Ticker(exercise) as ticker:
        if on == "ray":
            report = check_in_shares(lab, bundle, exercise, budget, address)
        elif (exercise[-1].isdigit() and not project) or strict:
            report = check_bundle(lab, bundle, exercise, budget=budget, ticker=ticker)
        else:
            report = check_part(lab, bundle, exercise, budget, ticker)
    unmarked, report = report, mark_not_run(report, lab, bundle)
    counterexample = failures.note_latest(lab, exercise, report.verdicts)
    as_expected = report.passed == (should == "pass")
    if as_expected:
        answers.remember(lab, "passed", report.exercise, bundle.digest)
    if report.passed:
        answers.keep_answers(lab, bundle, report.exercise)
    if strict and not as_expected:
        _fail(report)
    is_not_run = report.verdicts != unmarked.verdicts
    stuck = attempt >= 3 and not (as_expected or is_not_run or report.only_waits)
    doubts = () if code and code.file_text else recorder.doubts(project.classes if project else ())
    more = (*doubts, *filter(None, [advice_when_stuck(lab, exercise) if stuck else ""]))
    if shell := notebook_shell():  # define the functions that reports suggest, even if not imported
        shell.user_ns.update({"hint": hint, "replay": replay, "debug": debug} | shell.user_ns)
    report = replace(report, warnings=(*report.warnings, *more))
    return _with_debugger(report, lab, bundle, counterexample) if counterexample else report


def _fail(report: Report) -> NoReturn:
    show(report)
    raise CheckFailed(str(report).splitlines()[0])


def _with_debugger(report: Report, lab: Lab, bundle: Bundle, path: Path) -> DebuggableReport:
    """Give the report a debugger for the counterexample in `path`. The debugger is created on first use."""
    open_debugger = cache(lambda: debug_failure(lab, bundle, report.exercise, path))
    return DebuggableReport(**vars(report), open_debugger=open_debugger)


def check_bundle(
    lab: Lab,
    bundle: Bundle,
    exercise: str,
    *,
    budget: str = "public",
    file: Path | None = None,
    ticker: Ticker | None = None,
) -> Report:
    """Run an exercise's checks on `bundle`, or replay the counterexample in `file`, and return the report."""
    loaded = bundle.load()
    program = LocalProgram(loaded.namespace)
    replaying = None if file is None else read_counterexample(file, program)
    found = checks_of(lab, loaded, exercise)
    if replaying is not None:
        original_check = failures.check_behind(found, program, replaying)
        if original_check is None:
            return Report(exercise, (_replay_hidden(program, replaying),), tuple(_warnings(loaded)))
        found = [original_check]
    subjects: dict[str, Any] = {"simulation": program, "cluster": bundle}
    verdicts: tuple[Verdict, ...] = ()
    for number, one in enumerate(found, 1):
        if ticker:
            ticker.running(number, len(found), one.title)
        is_first = not any(verdict.counterexample for verdict in verdicts)  # minimize only the first
        subject = subjects[one.runtime]
        verdicts += (run_check(one, subject, budget=budget, replaying=replaying, minimize=is_first),)
    for verdict in verdicts:
        failures.save(lab, verdict)
    if advice := unused_return_value(bundle.sections, exercise, program.classes):
        verdicts = tuple(replace(v, check=replace(v.check, look_at=advice)) for v in verdicts)
    return _with_change_warning(Report(exercise, verdicts, tuple(_warnings(loaded))), lab)


def _with_change_warning(report: Report, lab: Lab) -> Report:
    """Add a warning to a failing report if a course update has changed the exercise's requirements."""
    project = project_of(lab)  # a project's only exercise cell uses the id of the first milestone
    exercise = project.milestones[0] if project else report.exercise
    changed = "" if report.passed else changed_requirements(lab.folder, exercise)
    return replace(report, warnings=(*report.warnings, changed)) if changed else report


def check_part(lab: Lab, bundle: Bundle, exercise: str, budget: str, ticker: Ticker | None = None) -> Report:
    """Run the checks of a part or milestone up to the first failure, showing each verdict as it arrives."""
    arguments = (str(lab.root), lab.id, bundle.encoded(), exercise, budget)
    loaded = bundle.load()
    program, found = LocalProgram(loaded.namespace), checks_of(lab, loaded, exercise)
    subjects: dict[str, Any] = {"simulation": program, "cluster": bundle}
    report, printed, ticker = Report(exercise, (), left=len(found)), "", ticker or Ticker()
    ticker.running(1, len(found), found[0].title)
    for verdict, text in verdicts(
        found, lambda one: run_check(one, subjects[one.runtime], budget=budget), arguments, program.classes
    ):
        failures.save(lab, verdict)
        report = replace(report, verdicts=(*report.verdicts, verdict), left=report.left - 1)
        printed += text
        if report.left and verdict.status != "failed":
            ticker.running(len(report.verdicts) + 1, len(found), found[-report.left].title)
        ticker.show(report)
    warnings = [*_warnings(loaded), *_locate_fault(lab, bundle, report, budget)]
    sys.stdout.write(printed)
    return _with_change_warning(replace(report, warnings=tuple(warnings)), lab)


def _locate_fault(lab: Lab, bundle: Bundle, report: Report, budget: str) -> Iterator[str]:
    """Yield a message naming the exercise responsible for a part's failure, if it can be identified."""
    failed = report.verdicts[-1]
    if failed.counterexample is None or failed.passed or failed.check.runtime != "simulation":
        # This also skips code that killed its worker process. Running that code here would kill the kernel.
        return

    def passes(changed: Bundle) -> bool:
        found, judge = _judge(lab, changed, report.exercise, budget)
        return listened(judge, next(one for one in found if one.name == failed.check.name))[0].passed

    if not project_of(lab) and (exercise := at_fault(lab, bundle, passes)):
        yield f"Look at exercise {exercise}: this check passes when the reference solution replaces yours."


def check_in_shares(
    lab: Lab, bundle: Bundle, exercise: str, budget: str, address: str | None = None
) -> Report:
    """Run the checks in parallel on Ray. Each task runs one *share*: a subset of the random seeds."""
    from labkit.judging.parallel import in_shares

    loaded = bundle.load()
    program = LocalProgram(loaded.namespace)
    found = checks_of(lab, loaded, exercise)
    arguments = (str(lab.root), lab.id, bundle.encoded(), exercise, budget)
    verdicts = in_shares(share_of, arguments, found, program.classes, address=address)
    for place, verdict in [pair for pair in enumerate(verdicts) if pair[1].counterexample][:1]:
        # The Ray tasks do not minimize counterexamples, so replay the first one here to minimize it.
        if verdict.counterexample and verdict.counterexample.setup.get("kind") == "run":
            again = run_check(found[place], program, budget=budget, replaying=verdict.counterexample)
            verdicts[place] = again if again.status == "failed" else verdict
    for verdict in verdicts:
        failures.save(lab, verdict)
    return _with_change_warning(Report(exercise, tuple(verdicts), tuple(_warnings(loaded))), lab)


def share_of(root: str, id: str, bundle: Any, exercise: str, budget: str) -> list[Verdict]:
    """Load the encoded `bundle`, run the checks and return their verdicts. This runs as a Ray task."""
    found, judge = _judge(load_lab(id, Path(root)), Bundle.from_encoded(bundle), exercise, budget)
    return [judge(one) for one in found]


def judge_of(root: str, id: str, bundle: Any, exercise: str, budget: str) -> tuple[list[Check], RunCheck]:
    """Set up a worker process: return the checks, and a function that runs one on the encoded `bundle`."""
    return _judge(load_lab(id, Path(root)), Bundle.from_encoded(bundle), exercise, budget, minimize=True)


def _judge(
    lab: Lab, bundle: Bundle, exercise: str, budget: str, *, minimize: bool = False
) -> tuple[list[Check], RunCheck]:
    """Load `bundle`, and return the exercise's checks and a function that runs one of them."""
    loaded = bundle.load()
    program = LocalProgram(loaded.namespace)
    judge = partial(run_check, program=program, budget=budget, minimize=minimize)
    return checks_of(lab, loaded, exercise), judge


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


def replay(exercise: str, name: str = "", *, file: str | Path | None = None) -> DebuggableReport:
    """Replay a counterexample on your current code, and show every step with its printed output.

    By default, the check's latest failure is replayed. To select another, pass its id from the report as
    `name`, or a counterexample from the grader's feedback as `file`. If your code no longer sends a recorded
    message, the newest message of the same type is delivered instead. Impossible steps are skipped.

    The result is a report that also gives access to the whole run: ``trace``, ``history``, ``prints``,
    ``state(node, step)``, ``storage(node, step)``, and everything else that ``debug`` offers.
    """
    lab = lab_of(exercise)
    path = failures.path_of(lab, exercise, name, file)
    bundle = current_bundle(lab)
    with Ticker(exercise) as ticker:
        report = check_bundle(lab, bundle, exercise, file=path, ticker=ticker)
    return _with_debugger(replace(mark_not_run(report, lab, bundle), whole=True), lab, bundle, path)


def show(report: Report) -> None:
    """Display a report: as HTML in a notebook, otherwise as text."""
    if notebook_shell() is None:
        print(report)
    else:
        from IPython.display import display

        display(report)


def _warnings(loaded: Loaded) -> Iterable[str]:
    yield from loaded.omissions
    for problem in loaded.problems:
        yield f"{'The file' if is_in_file(problem) else 'A cell'} failed to load: {problem}"
    missing = loaded.missing_names()
    if missing:
        yield f"Not defined in your program: {', '.join(missing)}. Add the definition or import."
