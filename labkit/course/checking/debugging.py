"""Open the debugger on the failure of a lab's check.

For example, after ``check("9.1")`` has failed, ``debug("9.1")`` does the following:

1. It reads the counterexample that the check saved.
2. It repeats that run on the learner's current bundle.
3. It records the steps as a *timeline*, and opens the debugger at the failing one.

The learner's code runs under ``watched()``, a watchdog for infinite loops.

The code may have changed since the failure was saved, so a note tells the learner if the run no longer fails.
Whether it then passes depends on its origin:

- A public check is run again, and gives a verdict.
- A hidden check exists only in the grader, so its verdict is None.
"""

from dataclasses import replace
from pathlib import Path

from labkit.course.checking import failures
from labkit.course.checking.project_module import latest_program
from labkit.course.files.given_edits import as_graded, given_warnings
from labkit.course.files.lab import lab_of
from labkit.course.files.lab_contents import Lab
from labkit.debugger.debugger import Debugger
from labkit.debugger.recording import record
from labkit.debugger.run_setup import Setup
from labkit.debugger.step_checks import record_step_check
from labkit.debugger.steps import DebuggerError
from labkit.debugger.timeline import Timeline
from labkit.loading.bundle import Bundle
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.node import Node
from labkit.reports.counterexample import Counterexample
from labkit.reports.counterexample_file import is_timed, read_counterexample
from labkit.support.errors import CourseError
from labkit.support.state.text import cut_message
from labkit.testing.own_tests.debugging import DESCRIPTION_CHARS_MAX, UNCHECKED_WARNING
from labkit.testing.reproduce import FailingRun, reproduce_quickly
from labkit.testing.saved_runs import NotReproducible
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.watchdog import watched

HIDDEN_CHECK_NOTE = "This run is from a hidden check, so only your nodes' own invariants are checked here."
MINIMIZED_NOTE = "This run has been minimized, so it differs from the one in the original report."


@stops.muted()
def debug_question(question: str, name: str, file: str | Path | None) -> Debugger:
    """Open the debugger on a question's failure. ``labkit.debug`` documents the arguments."""
    lab = lab_of(question)
    bundle = latest_program(lab, question).program_for(question)
    path = failures.path_of(lab, question, name, file)
    for warning in given_warnings(lab, bundle):
        print(f"! {warning}")
    return debug_failure(lab, bundle, question, path)


def debug_failure(lab: Lab, bundle: Bundle, exercise: str, path: Path) -> Debugger:
    """Replay the counterexample in `path` on the program in `bundle`, and return a debugger for the run."""

    def reload(setup: Setup, classes: tuple[type[Node], ...]) -> tuple[Setup, str]:
        """Load the edited code for the debugger's ``rerun()``. Return the new setup and a status note."""
        if classes:
            raise DebuggerError("a check runs your exercise cells; edit and run them, then call rerun()")
        edited = latest_program(lab, exercise).program_for(exercise)
        rerun, _ = _reproduce_saved(lab, edited, exercise, path)
        if rerun.run is None or rerun.experiment is None:
            raise DebuggerError("the check no longer runs this scenario on your code; run the check again")
        setup = replace(
            setup, program=rerun.run.program, derive=rerun.run.derive, judge=rerun.experiment.judge
        )
        return setup, describe_verdict(rerun.verdict)

    failing, example = _reproduce_saved(lab, bundle, exercise, path)
    timeline = _record_timeline(failing)
    annotate_check(timeline, failing.verdict, example)

    arguments = _call_arguments(lab, exercise, path)
    annotate_minimization(timeline, failing.verdict, example, arguments)

    position = timeline.index_of_event(failing.focus)
    return Debugger(timeline, position, opened_by=f"debug({arguments})", reload=reload, guard=watched)


def _record_timeline(failing: FailingRun) -> Timeline:
    if failing.run is None or failing.experiment is None:  # a test of a single node
        with watched():
            return record_step_check(failing.trace, failing.history, failing.harness_steps, failing.violation)
    return record(failing.run, failing.experiment.judge, failing.violation, guard=watched)


def _call_arguments(lab: Lab, exercise: str, path: Path) -> str:
    """Return the arguments, as source code, that select this counterexample in ``debug`` and ``replay``."""
    if path.parent == failures.folder(lab):
        return f'"{exercise}", "{path.stem}"'
    return f'"{exercise}", file={str(path)!r}'


def _reproduce_saved(
    lab: Lab, bundle: Bundle, exercise: str, path: Path
) -> tuple[FailingRun, Counterexample]:
    """Repeat the counterexample in `path` on `bundle`. Return the new run and the saved counterexample."""
    loaded = as_graded(lab, bundle).load()
    program = LocalProgram(loaded.namespace)
    example = read_counterexample(path, program)
    check = failures.originating_check(
        failures.replaying_checks(lab, loaded, exercise, example), program, example
    )
    try:
        return reproduce_quickly(check, program, example), example
    except NotReproducible as reason:
        raise CourseError(f"there is no run to debug: {reason}") from None


# -- Notes on how a run relates to the saved failure -----------------------------------------------


def annotate_check(timeline: Timeline, verdict: Verdict | None, example: Counterexample) -> None:
    """Add a note to the timeline if the check no longer fails, or if it is hidden and cannot be run."""
    is_hidden = verdict is None
    # The debugger cannot evaluate the assertions of a hidden check, or those in a simulation's scenario.
    lacks_assertions = is_hidden or is_timed(example.setup)
    seems_to_pass = timeline.failed_at is None
    if timeline.setup and seems_to_pass and lacks_assertions:
        timeline.setup = replace(timeline.setup, unchecked_warning=UNCHECKED_WARNING, is_hidden=is_hidden)

    if verdict is None:
        timeline.note += (
            f" {HIDDEN_CHECK_NOTE} The original failure: {cut_message(example.what, DESCRIPTION_CHARS_MAX)}"
        )
    elif verdict.status != "failed":
        timeline.note += f" {describe_verdict(verdict)}"


def annotate_minimization(
    timeline: Timeline, verdict: Verdict | None, saved: Counterexample, replay_arguments: str
) -> None:
    """Add a note if the replay was minimized differently from the `saved` run, which renumbers its steps."""
    replayed = verdict.counterexample if verdict else None
    if replayed is not None and replayed.setup.get("omitted", []) != saved.setup.get("omitted", []):
        timeline.note += f" {MINIMIZED_NOTE} Its step numbers are those of replay({replay_arguments})."


def describe_verdict(verdict: Verdict | None) -> str:
    """Describe the check's verdict on this scenario with the current code."""
    if verdict is None:
        return HIDDEN_CHECK_NOTE
    if verdict.passed:
        return "With your current code, the check passes this scenario. Run the check to try all the others."
    result = "fails" if verdict.status == "failed" else "gives no verdict on"
    description = cut_message(verdict.what, DESCRIPTION_CHARS_MAX)
    return f"With your current code, the check {result} this scenario: {description}"
