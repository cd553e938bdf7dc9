"""``verify(...)``: run a check on your own node classes, outside any lab. For example, in a pytest file::

    def test_store():
        verify(lambda program: drive(program, system, scenario), Server, StoreClient)

The first argument is the check, a function of the program. This one runs a *scenario*, a function that
controls one simulation through a driver. The check runs like one of a lab's checks, and its verdict becomes a
return value or an exception.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import wraps
from types import ModuleType, TracebackType
from warnings import warn

from labkit.judging.directed.own_scenarios import require_executed
from labkit.judging.verdict import run_check
from labkit.judging.verdicts.check_types import Check, CheckViolation, NotExercised, Undecided, Verdict
from labkit.judging.verdicts.evidence import Cause, EvidenceItem, EvidenceOutcome
from labkit.judging.verdicts.failed_assertions import assertion_text
from labkit.judging.verdicts.trials import trial
from labkit.nodes.node import Node
from labkit.nodes.program import LocalProgram, Program, Unwritten
from labkit.nodes.tracebacks import KIT, NON_LEARNER_PREFIXES
from labkit.notebook.checking import import_source, saved_tests
from labkit.notebook.checking.caller import is_in_notebook

SCENARIO_MIXUP_ADVICE = (
    "A check receives the program. If this function is a scenario for the driver, "
    "write verify(lambda program: drive(program, system, scenario), ...)."
)


class _NotWritten(AssertionError, Unwritten):
    """Raised if a check reaches an unwritten exercise.

    pytest treats it as a failed assertion. In a notebook, ``with your_code():`` turns it into a notice.
    """


def verify(check: Callable[[Program], object], *classes: type[Node] | ModuleType, seed: object = 0) -> str:
    """Run `check` on a program made of the given node and client classes, for example in a pytest test.

    - `check` receives the program, and passes it to ``drive``, ``walks``, ``scenarios``, ``model_check`` or
      ``node_harness``. A scenario may use ``assert``.
    - A module among `classes`, such as ``load_project()``, stands for all of its classes.
    - The same `seed` always gives the same result.

    If the check passes, return a summary of the explored runs, followed by a line for each caveat. Outside a
    notebook, a goal that no run reached causes a Python warning.

    If it fails, raise AssertionError with the violated invariant, a short counterexample, and the line that
    opens the run in the debugger. It also fails if it runs nothing or if model checking is skipped.
    """
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    if not classes or not all(map(_is_node_class_or_module, classes)):
        raise TypeError(
            "verify(check, *classes) needs the check first, and then one or more Node subclasses or modules"
        )

    own_check = OwnCheck(check)
    title = getattr(check, "__name__", "check").replace("<lambda>", "check")
    wrapped_check = Check(exercise="", title=title, function=own_check.as_lab_check())
    verdict = run_check(wrapped_check, saved_tests.program_of(classes), seed=str(seed))
    for warning in _warnings(verdict):
        warn(warning, stacklevel=2)
    if verdict.passed:
        return "\n".join(filter(None, [verdict.evidence, *own_check.warning_lines]))

    first_error = own_check.first_error
    is_bug_in_test = Cause.MALFORMED_RESULT in verdict.causes or Cause.CHECK_CRASHED in verdict.causes
    if first_error is not None and is_bug_in_test:
        raise without_kit_frames(first_error)  # its traceback is more useful than a report
    if isinstance(first_error, Unwritten):
        raise _NotWritten(f"the test needs code that is not written yet ({first_error})")

    lines = _save_and_describe(verdict, wrapped_check, classes)
    raise AssertionError(_with_advice([*lines, *own_check.warning_lines], verdict))


def _warnings(verdict: Verdict) -> Iterator[str]:
    if Cause.IGNORED_BREAKPOINT in verdict.causes:
        yield verdict.causes[Cause.IGNORED_BREAKPOINT]

    passed_with_missed_goals = verdict.passed and EvidenceOutcome.GOALS_MISSED in verdict.outcomes
    if passed_with_missed_goals and not is_in_notebook():  # pytest does not show the returned summary
        yield f"a part of the test never ran: {verdict.evidence}"


def _with_advice(lines: list[str], verdict: Verdict) -> str:
    """Join the lines of a failure report, and add advice on a likely mistake."""
    # If a scenario was passed as the check, its ``driver.call(...)`` went to ``program.call``, which looked
    # for a function of the program.
    if Cause.MISSING_FUNCTION in verdict.causes:
        lines = [*lines, SCENARIO_MIXUP_ADVICE]
    return "\n".join(lines)


def _is_node_class_or_module(part: object) -> bool:
    return isinstance(part, ModuleType) or (isinstance(part, type) and issubclass(part, Node))


def _save_and_describe(
    verdict: Verdict, check: Check, parts: Sequence[import_source.ClassOrModule]
) -> list[str]:
    """Return the lines that describe a failure, and save its run for the debugger."""
    example = verdict.counterexample
    if example is None:
        return [f"{check.title}: {verdict.status}", verdict.what]
    try:
        path = saved_tests.save(example, check, parts)
        debug_advice = f"To open this run: from labkit import debug; debug(file={str(path)!r})"
    except import_source.NotSaved as reason:
        debug_advice = f"This run was not saved for the debugger: {reason}."
    return [f"{example.rule}: {verdict.status}", verdict.what, example.text(), debug_advice]


def without_kit_frames(error: Exception) -> Exception:
    """Remove kit and library frames from a traceback, unless the error may be a bug in the kit."""
    entries = []
    traceback = error.__traceback__
    while traceback is not None:
        entries.append(traceback)
        traceback = traceback.tb_next

    is_from_kit = entries[-1].tb_frame.f_code.co_filename.startswith(KIT)
    is_bad_argument = isinstance(error, TypeError | ValueError)
    if is_from_kit and not is_bad_argument:
        return error

    shortened = None
    for entry in reversed(entries):  # a traceback is a linked list, which is built from its tail
        is_learner_code = not entry.tb_frame.f_code.co_filename.startswith(NON_LEARNER_PREFIXES)
        if is_learner_code:
            shortened = TracebackType(shortened, entry.tb_frame, entry.tb_lasti, entry.tb_lineno)
    return error.with_traceback(shortened)


# -- Adapting the learner's function to run as a check ---------------------------------------------


class OwnCheck:
    """A learner's check. It keeps its `first_error` for re-raising, since a verdict has only text."""

    def __init__(self, check: Callable[[Program], object]) -> None:
        self._check = check
        self.first_error: Exception | None = None
        self.warning_lines: list[str] = []

    def as_lab_check(self) -> Callable[[Program], None]:
        """Return a function with the check's name that runs it, and fails if it has tested nothing."""

        @wraps(self._check)
        def run(program: Program) -> None:
            trial().is_own_test = True
            try:
                require_executed("check", self._check(program))
                if isinstance(program, LocalProgram):
                    trial().caveats += program.unknown_attributes()
            except Exception as error:
                if self.first_error is None:
                    self.first_error = error
                if isinstance(error, AttributeError) and error.obj is program:  # it was used like a driver
                    error.add_note(SCENARIO_MIXUP_ADVICE)
                harness_steps = trial().taken  # the handler calls made through ``node_harness``
                if type(error) is AssertionError and harness_steps:  # report it with those steps
                    raise CheckViolation(assertion_text(error)) from None
                raise
            finally:
                texts = dict.fromkeys([*trial().caveats, *trial().warnings])
                self.warning_lines = [f"! {text}" for text in texts]
            _require_exploration()

        return run


def _require_exploration() -> None:
    """Raise if the check ran nothing, or if its model checking was skipped.

    A lab tolerates skipped model checking because its other checks still run. ``verify`` runs only one check.
    """
    current = trial()
    for evidence in current.evidence:
        if isinstance(evidence, EvidenceItem) and evidence.outcome is EvidenceOutcome.SEARCH_SKIPPED:
            raise Undecided(evidence)

    harness_steps = current.taken
    has_used_seed = current.drawn  # the only sign of ``model_based_test``, which records nothing else
    has_run_something = current.evidence or harness_steps or has_used_seed
    if not has_run_something:
        raise NotExercised("the check ran nothing; call drive, walks, scenarios or model_check in it")
