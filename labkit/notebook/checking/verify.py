"""``verify(...)``: run a check on your own node classes, outside any lab."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import wraps
from types import ModuleType, TracebackType
from warnings import warn

from labkit.judging.evidence import Cause, Evidence, Outcome
from labkit.judging.own_scenarios import require_executed
from labkit.judging.timed import assertion_text
from labkit.judging.verdict import Check, CheckViolation, NotExercised, Undecided, Verdict, run_check, trial
from labkit.nodes.handle import KIT, NOT_THEIRS
from labkit.nodes.node import Node
from labkit.nodes.program import Program, Unwritten
from labkit.notebook.checking import saved_tests
from labkit.notebook.checking.project_module import is_in_notebook

NOT_A_SCENARIO = (
    "A check receives the program. If this function is a scenario for the driver, "
    "write verify(lambda program: drive(program, system, scenario), ...)."
)


class _NotWritten(AssertionError, Unwritten):
    """Raised if a check reaches an unwritten exercise.

    pytest treats it as a failed assertion. In a notebook, ``with your_code():`` turns it into a notice.
    """


def verify(check: Callable[[Program], object], *classes: type[Node] | ModuleType, seed: object = 0) -> str:
    """Run `check` on a program made of the given node and client classes, for example in a pytest test.

    A module, such as ``load_project()``, stands for all of its classes. `check` receives the program, and
    passes it to ``drive``, ``walks``, ``scenarios``, ``model_check`` or ``node_harness``. A scenario may use
    ``assert``. If the check passes, return a summary of the explored runs. Otherwise, raise AssertionError
    with the violated invariant, a short counterexample, and the line that opens the run in the debugger. The
    same `seed` always gives the same result. AssertionError is also raised if the check runs nothing or if
    model checking is skipped. Outside a notebook, a goal that no run reached causes a warning.
    """
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    if not classes or not all(map(_is_part, classes)):
        raise TypeError(
            "verify(check, *classes) needs the check first, and then one or more Node subclasses or modules"
        )
    raised: list[Exception] = []

    @wraps(check)
    def run(program: Program) -> None:
        trial().is_own_test = True
        try:
            require_executed("check", check(program))
        except Exception as error:
            raised.append(error)
            if isinstance(error, AttributeError) and error.obj is program:
                error.add_note(NOT_A_SCENARIO)
            if type(error) is AssertionError and trial().taken:  # show the steps of ``node_harness``
                raise CheckViolation(assertion_text(error)) from None
            raise
        _require_exploration()

    own = Check("", getattr(check, "__name__", "check").replace("<lambda>", "check"), run)
    verdict = run_check(own, saved_tests.program_of(classes), seed=str(seed))
    if Cause.IGNORED_BREAKPOINT in verdict.causes:
        warn(verdict.causes[Cause.IGNORED_BREAKPOINT], stacklevel=2)
    if verdict.passed:
        # pytest does not show the returned summary
        if Outcome.GOALS_MISSED in verdict.outcomes and not is_in_notebook():
            warn(f"a part of the test never ran: {verdict.evidence}", stacklevel=2)
        return verdict.evidence
    if raised and verdict.causes.keys() & {Cause.MALFORMED_RESULT, Cause.CHECK_CRASHED}:
        raise _without_kit_frames(raised[0])  # a bug in the test: its traceback is more useful than a report
    if raised and isinstance(raised[0], Unwritten):
        raise _NotWritten(f"the test needs code that is not written yet ({raised[0]})")
    lines = _report(verdict, own, classes)
    if Cause.MISSING_FUNCTION in verdict.causes:  # a program has a method ``call``, as a driver does
        lines.append(NOT_A_SCENARIO)
    raise AssertionError("\n".join(lines))


def _is_part(part: object) -> bool:
    return isinstance(part, ModuleType) or (isinstance(part, type) and issubclass(part, Node))


def _report(verdict: Verdict, check: Check, parts: Sequence[saved_tests.Part]) -> list[str]:
    """Return the lines that describe a failure, and save its run for the debugger."""
    found = verdict.counterexample
    if found is None:
        return [f"{check.title}: {verdict.status}", verdict.what]
    try:
        path = saved_tests.save(found, check, parts)
        last = f"To open this run: from labkit import debug; debug(file={str(path)!r})"
    except saved_tests.NotSaved as reason:
        last = f"This run was not saved for the debugger: {reason}."
    return [f"{found.rule}: {verdict.status}", verdict.what, found.text(), last]


def _without_kit_frames(error: Exception) -> Exception:
    """Remove kit and library frames from a traceback, unless the error may be a bug in the kit."""
    entries, trace = [], error.__traceback__
    while trace is not None:
        entries.append(trace)
        trace = trace.tb_next
    kept = [entry for entry in entries if not entry.tb_frame.f_code.co_filename.startswith(NOT_THEIRS)]
    is_from_kit = entries[-1].tb_frame.f_code.co_filename.startswith(KIT)
    if is_from_kit and not isinstance(error, TypeError | ValueError):
        return error
    for entry in reversed(kept):
        trace = TracebackType(trace, entry.tb_frame, entry.tb_lasti, entry.tb_lineno)
    return error.with_traceback(trace)


def _require_exploration() -> None:
    """Raise if the check ran nothing, or if its model checking was skipped.

    A lab tolerates skipped model checking because its other checks still run. ``verify`` runs only one check.
    """
    current = trial()
    for evidence in current.evidence:
        if isinstance(evidence, Evidence) and evidence.outcome is Outcome.SEARCH_SKIPPED:
            raise Undecided(evidence)
    # A check that only calls ``model_based_test`` records no evidence or steps, but it uses the seed
    # (`drawn`).
    if not (current.evidence or current.taken or current.drawn):
        raise NotExercised("the check ran nothing; call drive, walks, scenarios or model_check in it")
