"""Open the debugger on a learner's own run, or on the failure of their own test.

That failure opens on the code that made it, if this process still has that code. The learner's code runs
under ``watched()``, a watchdog for infinite loops.
"""

import sys
from contextlib import nullcontext
from dataclasses import replace
from typing import Any

from labkit.debugger.debugger import Debugger
from labkit.debugger.recording import record
from labkit.debugger.run_setup import Setup
from labkit.debugger.steps import DebuggerError
from labkit.debugger.timeline import Timeline
from labkit.nodes.facts import Violation
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.node import Client, Node
from labkit.reports.counterexample_file import is_timed
from labkit.support.errors import CourseError
from labkit.support.shell import notebook_shell
from labkit.support.state.text import cut_message
from labkit.testing.display.debuggable_report import DebuggableReport
from labkit.testing.display.report import Report
from labkit.testing.own_tests.reported_run import CHECKSUMS_KEY, ReportedRun
from labkit.testing.reproduce import FailingRun, reproduce
from labkit.testing.saved_runs import NotReproducible
from labkit.testing.verdicts.watchdog import watched

DESCRIPTION_CHARS_MAX = 400
"""The maximum length of a failure's description in a note."""
OLD_CODE_NOTE = "Your code has changed since the test. This is the old code's run; rerun() tries the new one."
OTHER_RUN_NOTE = (
    "This is NOT the reported run: your code has changed, and behaves differently at step {}. "
    "Run the test again to see whether it passes."
)
UNKNOWN_RUN_NOTE = "This file cannot show whether your code still makes the reported run. Run the test again."
NO_CONDITIONS_WARNING = (
    "That does not mean that it passes: your test's judge, conditions and assertions are not in its file."
)
UNCHECKED_WARNING = (
    "That does not mean that it passes: the tests in the check's scenario are not applied to it."
)


@stops.muted()
def debug_run(source: Any) -> Debugger:
    """Open the debugger on a report's failing run, a simulation, a cluster or a trace."""
    if isinstance(source, DebuggableReport):
        return source.debugger
    if isinstance(source, Report):
        raise CourseError("this report has no failing run to debug")
    timeline = record(source, guard=watched)
    call = f"debug({_variable_name(source)})"
    return Debugger(timeline, opened_by=call, reload=reload_classes, guard=watched)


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
    had_scenario = is_timed(reported.example.setup)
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
