"""``debug(...)``: open the debugger on a failed check, a simulated run or a real cluster's trace.

For example, after ``check("9.1")`` has failed, ``debug("9.1")`` does the following:

1. It reads the counterexample that the check saved.
2. It repeats that run on the learner's current bundle.
3. It records the steps as a *timeline*, and opens the debugger at the failing one.

The learner's code runs under ``watched()``, a watchdog for infinite loops.

The code may have changed since the failure was saved, so a note tells the learner if the run no longer fails.
Whether it then passes depends on its origin:

- A public check is run again, and gives a verdict.
- A hidden check exists only in the grader, so its verdict is None.

The failure of a learner's own test opens on the code that made it, if this process still has that code.
"""

from __future__ import annotations

import sys
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit.debugger.debugger import Debugger
from labkit.debugger.recording import record
from labkit.debugger.run_setup import Setup
from labkit.debugger.step_checks import record_step_check
from labkit.debugger.steps import DebuggerError
from labkit.debugger.timeline import Timeline
from labkit.judging.reproduce import FailingRun, reproduce, reproduce_quickly
from labkit.judging.saved_runs import NotReproducible
from labkit.judging.verdicts.check_types import Verdict
from labkit.judging.verdicts.watchdog import watched
from labkit.loading.bundle import Bundle
from labkit.nodes import stops
from labkit.nodes.facts import Violation
from labkit.nodes.node import Client, Node
from labkit.nodes.program import LocalProgram
from labkit.notebook.checking import failures, saved_tests
from labkit.notebook.checking.debuggable_report import DebuggableReport
from labkit.notebook.checking.project_module import latest_program
from labkit.notebook.checking.reported_run import CHECKSUMS_KEY, ReportedRun
from labkit.notebook.course.errors import CourseError
from labkit.notebook.course.given_edits import as_graded, given_warnings
from labkit.notebook.course.lab import lab_of
from labkit.notebook.course.lab_contents import Lab
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import notebook_shell
from labkit.reports.counterexample import Counterexample
from labkit.state.text import cut_message

DESCRIPTION_CHARS_MAX = 400
"""The maximum length of a failure's description in a note."""
HIDDEN_CHECK_NOTE = "This run is from a hidden check, so only your nodes' own invariants are checked here."
OLD_CODE_NOTE = "Your code has changed since the test. This is the old code's run; rerun() tries the new one."
OTHER_RUN_NOTE = (
    "This is NOT the reported run: your code has changed, and behaves differently at step {}. "
    "Run the test again to see whether it passes."
)
UNKNOWN_RUN_NOTE = "This file cannot show whether your code still makes the reported run. Run the test again."
NO_CONDITIONS_WARNING = (
    "That does not mean that it passes: your test's judge, conditions and assertions are not in its file."
)
MINIMIZED_NOTE = "This run has been minimized, so it differs from the one in the original report."
UNCHECKED_WARNING = (
    "That does not mean that it passes: the tests in the check's scenario are not applied to it."
)


@stops.muted()
def debug(source: Any = None, name: str = "", *, file: str | Path | None = None) -> Debugger:
    """Open the debugger. ``check.debug`` documents the arguments."""
    if source is None and file is not None and not name:
        return debug_reported(saved_tests.load(Path(file)), opened_by=f"debug(file={str(file)!r})")
    if isinstance(source, str):
        lab = lab_of(source)
        bundle = latest_program(lab, source).program_for(source)
        path = failures.path_of(lab, source, name, file)
        for warning in given_warnings(lab, bundle):
            print(f"! {warning}")
        return debug_failure(lab, bundle, source, path)
    if name or file:
        raise TypeError('`name` and `file` need an exercise, as in debug("9.1", file="feedback.json")')
    if isinstance(source, DebuggableReport):
        return source.debugger
    if isinstance(source, Report):
        raise CourseError("this report has no failing run to debug")
    timeline = record(source, guard=watched)
    call = f"debug({_variable_name(source)})"
    return Debugger(timeline, opened_by=call, reload=reload_classes, guard=watched)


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
    example = failures.read_counterexample(path, program)
    check = failures.originating_check(
        failures.replaying_checks(lab, loaded, exercise, example), program, example
    )
    try:
        return reproduce_quickly(check, program, example), example
    except NotReproducible as reason:
        raise CourseError(f"there is no run to debug: {reason}") from None


def _variable_name(value: Any) -> str:
    """Return the name of a notebook variable that refers to `value`, or "run" if there is none."""
    if shell := notebook_shell():
        for name, candidate in shell.user_ns.items():
            if candidate is value and not name.startswith("_"):
                return str(name)
    return "run"


# -- The failing run of a learner's own test --------------------------------------------------------


@stops.muted()
def debug_reported(reported: ReportedRun, opened_by: str) -> Debugger:
    """Return a debugger for the run that a test has reported, or say that the code no longer makes it."""
    example = reported.example
    with reported.original_code():
        try:
            failing = reproduce(check=None, program=reported.program, example=example)
        except NotReproducible as reason:
            raise CourseError(f"there is no run to debug: {reason}") from None
        timeline = record(failing.run, judge=None, violation=failing.violation, guard=watched)
        doubt = _doubt_about(reported, failing, timeline)

    if doubt:
        timeline.note += f" {doubt} The original failure: {cut_message(example.what, DESCRIPTION_CHARS_MAX)}"
    elif timeline.violation is None:  # the repeated run had neither the test's conditions nor its judge
        timeline.violation = Violation(example.rule, example.what, at=len(failing.trace) - 1)
    if timeline.setup:
        if not doubt and _has_changed(reported, timeline.setup):
            timeline.note += f" {OLD_CODE_NOTE}"
        timeline.setup = _with_conditions(timeline.setup, reported, is_doubtful=bool(doubt))

    position = timeline.index_of_event(failing.focus)
    return Debugger(timeline, position, opened_by=opened_by, reload=reload_classes, guard=watched)


def _doubt_about(reported: ReportedRun, repeated: FailingRun, timeline: Timeline) -> str:
    """Say why the repeated run may not be the reported one, or return "" if it is."""
    if repeated.run is None or CHECKSUMS_KEY not in reported.example.setup:
        return UNKNOWN_RUN_NOTE
    row = reported.first_difference(repeated.run)
    if row is None:
        return ""
    return OTHER_RUN_NOTE.format(timeline.steps[timeline.index_of_event(row)].number)


def _has_changed(reported: ReportedRun, setup: Setup) -> bool:
    """Whether the debugger runs older code than the learner now has."""
    roles = {name: reported.program.role(name) for _, name in setup.system.members}
    has_new_class = _current_definitions(roles) != roles
    return has_new_class or bool(reported.definitions and reported.definitions.have_changed)


def _with_conditions(setup: Setup, reported: ReportedRun, *, is_doubtful: bool) -> Setup:
    """Make branches run the reported code, and judge them as the test would."""
    setup = replace(setup, code=reported.original_code, is_hidden=is_doubtful)
    test = reported.experiment
    if test is None:
        return replace(setup, unchecked_warning=NO_CONDITIONS_WARNING)
    had_scenario = failures.is_timed(reported.example.setup)
    return replace(
        setup,
        derive=test.derive,
        judge=test.judge,
        invariant=test.invariant,
        at_rest=test.at_rest,
        unchecked_warning=UNCHECKED_WARNING if had_scenario or is_doubtful else "",
    )


# -- Swapping in edited node classes, for the debugger's rerun() -----------------------------------


def reload_classes(setup: Setup, classes: tuple[type[Node], ...]) -> tuple[Setup, str]:
    """Update each class in `setup` to its current definition. Then let each of `classes` replace one.

    Return the new setup and the status note that the debugger expects, which is always empty here.

    A run's ``Setup`` refers to each node class by a name, its *role*. Suppose that a run used the class
    ``Server``. Then ``rerun()`` gives that role to the latest definition of ``Server``, and
    ``rerun(FixedServer)`` gives it to ``FixedServer``.
    """
    program = setup.program
    if not isinstance(program, LocalProgram):
        raise DebuggerError(f"cannot replace the classes in a {type(program).__name__}; simulate it again")

    roles = _current_definitions({name: program.role(name) for _, name in setup.system.members})
    for new_class in classes:
        if not _is_node_class(new_class):
            raise TypeError(f"rerun takes node classes, but got {new_class!r}")
        roles[_role_to_replace(new_class, roles, program)] = new_class

    new_definitions = LocalProgram.of(*roles.values()).namespace
    namespace = {**program.namespace, **new_definitions, **roles}
    return replace(setup, program=LocalProgram(namespace).with_own_values(), code=nullcontext), ""


def _current_definitions(roles: dict[str, type[Node]]) -> dict[str, type[Node]]:
    """Look up each role's class again, in the reloaded project or the notebook. Keep it if it is gone."""
    shell = notebook_shell()
    notebook_namespace = shell.user_ns if shell else {}
    project_namespace: dict[str, Any] = {}

    current = {}
    for name, old_class in roles.items():
        module = sys.modules.get(old_class.__module__)
        reload_project = getattr(module, "__reload__", None)  # set by load_project
        if reload_project and not project_namespace:
            project_namespace = vars(reload_project())
        namespace = project_namespace if reload_project else notebook_namespace
        definition: Any = namespace.get(old_class.__name__)
        current[name] = definition if _is_node_class(definition) else old_class
    return current


def _role_to_replace(new_class: type[Node], roles: dict[str, type[Node]], original: LocalProgram) -> str:
    """Choose the role with the class's name, or else its base class, or else its kind (client or server)."""
    if new_class.__name__ in roles:
        return new_class.__name__

    candidates = [name for name in roles if issubclass(new_class, original.role(name))]
    if not candidates:
        is_client = issubclass(new_class, Client)
        candidates = [name for name in roles if issubclass(roles[name], Client) == is_client]
    if len(candidates) != 1:
        raise DebuggerError(f"{new_class.__name__} must be named after, or extend, one of {', '.join(roles)}")
    return candidates[0]


def _is_node_class(value: Any) -> bool:
    return isinstance(value, type) and issubclass(value, Node)


# -- Notes on how a run relates to the saved failure -----------------------------------------------


def annotate_check(timeline: Timeline, verdict: Verdict | None, example: Counterexample) -> None:
    """Add a note to the timeline if the check no longer fails, or if it is hidden and cannot be run."""
    is_hidden = verdict is None
    # The debugger cannot evaluate the assertions of a hidden check, or those in a simulation's scenario.
    lacks_assertions = is_hidden or failures.is_timed(example.setup)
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
