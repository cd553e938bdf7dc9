"""``debug(...)``: open the debugger on a failed check, a simulated run or a real cluster's trace."""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from labkit.debugger.debugger import Debugger
from labkit.debugger.recording import record
from labkit.debugger.step_checks import record_step_check
from labkit.debugger.stepper import Setup
from labkit.debugger.steps import DebuggerError
from labkit.judging.reproduce import FailingRun, NotReproducible, reproduce, reproduce_quickly
from labkit.judging.verdict import Verdict
from labkit.judging.watchdog import watched
from labkit.loading.bundle import Bundle
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.node import Client, Node
from labkit.nodes.program import LocalProgram
from labkit.notebook.checking import failures, saved_tests
from labkit.notebook.checking.project_module import latest_bundle
from labkit.notebook.course.lab import CourseError, Lab, lab_of
from labkit.notebook.display.report import Report
from labkit.notebook.display.shell import notebook_shell
from labkit.state.text import cut_message

WHAT_MAX = 400
HIDDEN = "This run is from a hidden check, so only your nodes' own invariants are checked here."
OWN_TEST = "This run is from your own test; run the test again to see whether it passes."
MINIMIZED = "This run has been minimized, so it differs from the one in the original report."
UNCHECKED = "That does not mean that it passes: the tests in the check's scenario are not applied to it."


def debug(source: Any = None, name: str = "", *, file: str | Path | None = None) -> Debugger:
    """Open the debugger on a failed check or a simulated run. A cluster or a trace opens read-only.

    ``debug("9.1")`` runs the latest failure of that check on your current code, and opens the debugger at the
    failing step. `name` and `file` select another counterexample, as in ``replay``. ``debug(file=...)`` alone
    opens the run that a failing ``verify`` saved.
    """
    if source is None and file is not None and not name:
        return _debug_test(Path(file))
    if isinstance(source, str):
        lab = lab_of(source)
        return debug_failure(lab, latest_bundle(lab), source, failures.path_of(lab, source, name, file))
    if name or file:
        raise TypeError('`name` and `file` need an exercise, as in debug("9.1", file="feedback.json")')
    if isinstance(source, DebuggableReport):
        return source.debugger
    with watched():
        timeline = record(source)
    return Debugger(timeline, opened_by=f"debug({_variable(source)})", reload=_with_classes, guard=watched)


def debug_failure(lab: Lab, bundle: Bundle, exercise: str, path: Path) -> Debugger:
    """Replay the counterexample in `path` on the program in `bundle`, and return a debugger for the run."""

    def reload(setup: Setup, classes: tuple[type[Node], ...]) -> tuple[Setup, str]:
        if classes:
            raise DebuggerError("a check runs your exercise cells; edit and run them, then call rerun()")
        again = _reproduced(lab, latest_bundle(lab), exercise, path)[0]
        if again.run is None or again.experiment is None:
            raise DebuggerError("the check no longer runs this scenario on your code; run the check again")
        run, judge = again.run, again.experiment.judge
        return replace(setup, program=run.program, derive=run.derive, judge=judge), _outcome(again.verdict)

    failing, example, _ = _reproduced(lab, bundle, exercise, path)
    with watched():
        if failing.run is None or failing.experiment is None:
            timeline = record_step_check(
                failing.trace, failing.history, failing.harness_steps, failing.violation
            )
        else:
            timeline = record(failing.run, failing.experiment.judge, failing.violation)
    is_hidden = failing.verdict is None
    if timeline.setup and timeline.failed_at is None and (is_hidden or example.setup.get("kind") == "run"):
        timeline.setup = replace(timeline.setup, unchecked=UNCHECKED, is_hidden=is_hidden)
    if failing.verdict is None:
        timeline.note += f" {HIDDEN} The original failure: {cut_message(example.what, WHAT_MAX)}"
    elif failing.verdict.status != "failed":
        timeline.note += f" {_outcome(failing.verdict)}"
    is_own = path.parent == failures.folder(lab)
    arguments = f'"{exercise}", ' + (f'"{path.stem}"' if is_own else f"file={str(path)!r}")
    shown = failing.verdict.counterexample if failing.verdict else None
    if shown and shown.setup.get("omitted", []) != example.setup.get("omitted", []):
        timeline.note += f" {MINIMIZED} Its step numbers are those of replay({arguments})."
    line = f"debug({arguments})"
    position = timeline.index_of_event(failing.focus)
    return Debugger(timeline, position, opened_by=line, reload=reload, guard=watched)


def _debug_test(path: Path) -> Debugger:
    """Repeat the saved run of a learner's own test on the current code, and return a debugger for it."""
    example, program = saved_tests.load(path)
    try:
        failing = reproduce(None, program, example)
    except NotReproducible as reason:
        raise CourseError(f"there is no run to debug: {reason}") from None
    with watched():
        timeline = record(failing.run, None, failing.violation)
    if timeline.failed_at is None:
        timeline.setup = timeline.setup and replace(timeline.setup, unchecked=UNCHECKED, is_hidden=True)
        timeline.note += f" {OWN_TEST} The original failure: {cut_message(example.what, WHAT_MAX)}"
    position, line = timeline.index_of_event(failing.focus), f"debug(file={str(path)!r})"
    return Debugger(timeline, position, opened_by=line, reload=_with_classes, guard=watched)


def _outcome(verdict: Verdict | None) -> str:
    """Describe the check's verdict on this scenario with the current code."""
    if verdict is None:
        return HIDDEN
    if verdict.passed:
        return "With your current code, the check passes this scenario. Run the check to try all the others."
    result = "fails" if verdict.status == "failed" else "gives no verdict on"
    return f"With your current code, the check {result} this scenario: {cut_message(verdict.what, WHAT_MAX)}"


def _reproduced(
    lab: Lab, bundle: Bundle, exercise: str, path: Path
) -> tuple[FailingRun, Counterexample, LocalProgram]:
    loaded = bundle.load()
    program = LocalProgram(loaded.namespace)
    example = failures.read_counterexample(path, program)
    check = failures.check_behind(failures.checks_of(lab, loaded, exercise), program, example)
    if check is not None and check.runtime != "simulation":
        raise CourseError("this check runs real processes, so its run cannot be repeated in the debugger")
    try:
        return reproduce_quickly(check, program, example), example, program
    except NotReproducible as reason:
        raise CourseError(f"there is no run to debug: {reason}") from None


def _variable(value: Any) -> str:
    """Return the name of a notebook variable that refers to `value`, or "run" if there is none."""
    shell = notebook_shell()
    names = [name for name, one in shell.user_ns.items() if one is value] if shell else []
    return next((name for name in names if not name.startswith("_")), "run")


def _with_classes(setup: Setup, classes: tuple[type[Node], ...]) -> tuple[Setup, str]:
    """Replace the node classes in `setup` for ``rerun``. Return the new setup and an empty status note.

    Each class is updated to its current definition. Then each of `classes` replaces the class with the same
    name. If no name matches, the new class replaces its base class. Failing that, it replaces the only class
    of the same kind (client or server).
    """
    program, shell = setup.program, notebook_shell()
    if not isinstance(program, LocalProgram):
        raise DebuggerError(f"cannot replace the classes in a {type(program).__name__}; simulate it again")
    roles = {name: program.role(name) for _, name in setup.system.members}
    reloaded: dict[str, Any] = {}
    for name, old in roles.items():
        reload = getattr(sys.modules.get(old.__module__), "__reload__", None)  # set by load_project
        reloaded = reloaded or (vars(reload()) if reload else {})
        current: Any = (reloaded if reload else shell.user_ns if shell else {}).get(old.__name__)
        roles[name] = current if _is_node_class(current) else old
    for new in classes:
        if not _is_node_class(new):
            raise TypeError(f"rerun takes node classes, but got {new!r}")
        fitting = [name for name in roles if name == new.__name__]
        fitting = fitting or [name for name in roles if issubclass(new, program.role(name))]
        fitting = fitting or [
            name for name in roles if issubclass(roles[name], Client) == issubclass(new, Client)
        ]
        if len(fitting) != 1:
            raise DebuggerError(f"{new.__name__} must be named after, or extend, one of {', '.join(roles)}")
        roles[fitting[0]] = new
    namespace = {**program.namespace, **LocalProgram.of(*roles.values()).namespace, **roles}
    return replace(setup, program=LocalProgram(namespace)), ""


def _is_node_class(value: Any) -> bool:
    return isinstance(value, type) and issubclass(value, Node)


@dataclass(frozen=True, repr=False)
class DebuggableReport(Report):
    """A report whose counterexample can be debugged. It forwards ``Debugger`` attributes to `debugger`."""

    open_debugger: Callable[[], Debugger] = field(kw_only=True, compare=False, repr=False)

    @property
    def debugger(self) -> Debugger:
        """The debugger for the run. It is created on first use."""
        return self.open_debugger()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or not hasattr(Debugger, name):
            raise AttributeError(f"a report has no attribute {name!r}")
        return getattr(self.debugger, name)

    def _button(self) -> str:
        if notebook_shell() is None or self.example is None:
            return ""
        from labkit.debugger.view import button_html  # imported late: it loads the figures package

        return button_html(self.open_debugger)
