"""Run a learner's own test as a check. ``verify`` and the direct calls share this, and so reach one verdict.

A test *passes*, *fails* or is *inconclusive*. It is inconclusive if it found no violation, but has a
*caveat*: a reason why it may have been unable to find one.
"""

from collections.abc import Callable
from functools import wraps
from types import TracebackType

from labkit.loading.mistakes.own_nodes import refuse_misspelt_handlers
from labkit.nodes.handles.program import LocalProgram, Program, ProgramError, Unwritten
from labkit.nodes.inspection.tracebacks import KIT, NON_LEARNER_PREFIXES
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.seeded_runs.own_scenarios import require_success
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.causes import explained
from labkit.testing.verdicts.check_types import Check, CheckViolation, NotExercised, Undecided, Verdict
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.failed_assertions import assertion_text
from labkit.testing.verdicts.inspector import SHARED_STATE_MESSAGE
from labkit.testing.verdicts.trials import Trial, trial

SCENARIO_MIXUP_ADVICE = (
    "A check receives the program. If this function is a scenario for the driver, "
    "write verify(lambda program: drive(program, system, scenario), ...)."
)


class OwnTest:
    """A learner's test: `function` takes a program. Its name is part of the seeds."""

    def __init__(self, function: Callable[[Program], object], *, exercise: str, title: str) -> None:
        @wraps(function)
        def run_function(program: Program) -> None:
            self._run_function(function, program)

        self.check = Check(exercise=exercise, title=title, function=run_function)
        self.error: Exception | None = None
        """The exception that ended the function, since a verdict has only its text."""
        self.experiment: Experiment | None = None
        """The function's latest experiment, which found the counterexample if there is one."""

    def run(self, program: LocalProgram, seed: str = "public") -> Verdict:
        """Return the test's verdict. Raise the error if the test itself has a bug."""
        __tracebackhide__ = True  # hide this frame from pytest's tracebacks
        current = Trial(self.check, seed, is_own_test=True)
        watcher = current.watcher
        with watcher.watching():
            verdict = run_trial(current, program.with_own_values())
        self.experiment = current.experiment
        if self.error and {Cause.MALFORMED_RESULT, Cause.CHECK_CRASHED} & verdict.causes.keys():
            raise _without_kit_frames(self.error)  # its traceback is more useful than a report

        if watcher.modified:
            return explained(verdict, {Cause.SHARED_STATE: SHARED_STATE_MESSAGE.format(watcher.modified)})
        if verdict.passed:
            for role in watcher.code:
                refuse_misspelt_handlers(role)
        return verdict

    def _run_function(self, function: Callable[[Program], object], program: Program) -> None:
        current = trial()
        current.is_own_test = True  # a replay has a trial of its own
        try:
            require_success("check", function(program))
        except Exception as error:
            self.error = self.error or error
            if isinstance(error, Unwritten) and not error.exercise:  # the learner's own NotImplementedError
                raise ProgramError(str(error)) from error
            if isinstance(error, AttributeError) and error.obj is program:  # it was used like a driver
                error.add_note(SCENARIO_MIXUP_ADVICE)
            harness_steps = current.taken  # the handler calls made through ``node_harness``
            if type(error) is AssertionError and harness_steps:  # report it with those steps
                raise CheckViolation(assertion_text(error)) from None
            raise
        if isinstance(program, LocalProgram):
            current.caveats += program.unknown_attributes()
        _require_conclusion(current)


def _require_conclusion(current: Trial) -> None:
    """Raise if a test that found no violation has a caveat, or ran nothing."""
    if current.caveats:
        raise Undecided("\n".join(dict.fromkeys([*current.caveats, *current.evidence])))
    harness_steps = current.taken
    has_used_seed = current.drawn  # the only sign of ``model_based_test``, which records nothing else
    if not (current.evidence or harness_steps or has_used_seed):
        raise NotExercised("the check ran nothing; call drive, walks, scenarios or model_check in it")


def _without_kit_frames(error: Exception) -> Exception:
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
