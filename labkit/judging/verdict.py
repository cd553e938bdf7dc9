"""Checks and verdicts: define a check, run it on a program, and classify the result.

A check is a function of a program, and never accesses the learner's classes directly. It passes by returning,
and fails when ``expect`` or a test method such as ``walks`` raises ``CheckViolation``. A ``Trial`` holds the
state of one execution. "Unwritten" and "unknown" are separate verdicts, and neither counts as a pass.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ContextDecorator, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from typing import Any, Literal
from weakref import WeakKeyDictionary

from labkit.judging.cases import Taken, last_case, last_case_state
from labkit.judging.error_attribution import odd_form, own_fault
from labkit.judging.evidence import NO_LONGER_FAILS, Cause, Evidence, Outcome
from labkit.judging.goals import goals_line
from labkit.judging.inspector import ALWAYS_FAIL, EXPLAIN, Inspector
from labkit.judging.replayed import Replayed, base_seed_of
from labkit.judging.watchdog import StillRunning, watched
from labkit.loading.deprecations import recording_deprecations
from labkit.mistakes import nondeterminism
from labkit.nodes import breakpoints, printing
from labkit.nodes.counterexample import NODE_HARNESS, Counterexample
from labkit.nodes.counterexample_summary import condensed
from labkit.nodes.facts import Violation
from labkit.nodes.handle import Handle, origin
from labkit.nodes.phrases import NOT_WRITTEN, WAITS_FOR
from labkit.nodes.program import LocalProgram, MissingFunction, Program, ProgramError, Unwritten
from labkit.nodes.streams import output_by_step
from labkit.state.mismatch import mismatch
from labkit.state.text import cut_message

Status = Literal["passed", "failed", "unwritten", "waits", "not exercised", "unknown"]
"""A check is "unwritten" if its own exercise has no answer, and "waits" if it needs another that has none.

It is "not exercised" if the situation that it tests never arose, and "unknown" if it could not decide.
"""

BUDGETS = {"soak": 0.02, "small": 0.25, "public": 1.0, "hidden": 0.5}
"""The factor by which each budget scales a check's number of runs. Budgets are never measured in time.

``soak`` is for trying many base seeds, with about one run each. ``hidden`` is for nodes in separate
processes, where a step costs several times as much; grading also uses secret seeds and additional checks.
"""


EVIDENCE_MAX = 6
"""The maximum number of items in ``Verdict.evidence``. It is enough for one call of ``portfolio``."""
WHAT_MAX = 6_000
"""The middle of a longer failure message is left out. A message may quote a huge result of the program."""


class CheckViolation(AssertionError):
    """Raised when a check fails, with the failure message `what` and an optional counterexample.

    `look_at` is a hint on where to look for the bug; it overrides the check's own. `rule` is the rule that
    was broken, if it is not the one in the check's title.
    """

    def __init__(
        self,
        what: str,
        counterexample: Counterexample | None = None,
        look_at: str = "",
        rule: Requirement | Check | None = None,
    ) -> None:
        if len(what) > WHAT_MAX:
            what = cut_message(what, WHAT_MAX // 2)
        super().__init__(what)
        # ``expect`` explains `about` and `safety`.
        self.about: tuple[Any, ...] = ()
        self.safety = False
        self.remarks: tuple[str, ...] = ()
        self.what = what
        self.counterexample = counterexample
        self.look_at = look_at
        self.rule = rule


@dataclass(frozen=True)
class Requirement(ContextDecorator):
    """A rule that a failure reports in place of its check's title, advice and reference.

    Pass it to ``expect`` as `rule`. As a ``with`` block or a decorator, it applies to each failure inside
    that names no rule of its own.
    """

    title: str
    look_at: str = ""
    source: str = ""

    def __enter__(self) -> Requirement:
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        if isinstance(error, CheckViolation) and error.rule is None:
            error.rule = self


class NotExercised(Exception):
    """The faults that the check needs never occurred, so the result is inconclusive."""


class Undecided(Exception):
    """A checker ran out of its budget before it reached a verdict."""


class NoLongerFails(Exception):
    """The replayed schedule no longer violates the invariant."""


@dataclass(frozen=True, slots=True)
class Check:
    """A test of one property of an exercise ("9.1") or exercise group ("9.E"), created by ``checks``.

    With ``runtime="cluster"``, the function gets the program's source code and runs it in real processes
    (``cluster.cluster_check``). The grader skips such checks, because its verdicts must not depend on timing.
    """

    exercise: str
    title: str
    function: Callable[[Program], Any]
    points: float = 0
    source: str = ""
    look_at: str = ""
    not_shown: str = ""
    runtime: str = "simulation"
    fixed_seed: bool = False
    invariants: Mapping[str, Requirement] = field(default_factory=dict, compare=False)

    @property
    def name(self) -> str:
        """The check function's name, which is stable and unique within a lab."""
        return self.function.__name__


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of a check. ``what`` says why it did not pass, and ``evidence`` lists the tests that ran.

    ``drawn`` is true if a passing check used its seed. Otherwise, a pass holds for every seed.
    """

    check: Check
    status: Status
    what: str = ""
    evidence: str = ""
    counterexample: Counterexample | None = None
    drawn: bool = False
    printed: tuple[tuple[str, tuple[str, ...]], ...] = field(default=(), compare=False)
    """The first few steps in which a handler printed output, each paired with the printed lines."""
    awaits: str = field(default="", compare=False)
    """The unwritten exercise that the check depends on, if the status is "waits"."""
    causes: Mapping[Cause, str] = field(default_factory=dict, compare=False)
    """The known causes of a failure, each with the part of ``what`` that describes it."""
    outcomes: frozenset[Outcome] = field(default=frozenset(), compare=False)
    """The outcomes of the tests that ``evidence`` lists."""
    blame: str = field(default="", compare=False)
    """Advice that names the exercise at fault. It replaces all other advice."""

    @property
    def passed(self) -> bool:
        """Whether the check found no violation."""
        return self.status == "passed"

    @property
    def rejects(self) -> bool:
        """Whether the check found a violation, as opposed to a result that it could not interpret."""
        return self.status == "failed" and Cause.MALFORMED_RESULT not in self.causes


@dataclass
class Trial:
    """The state of one execution of a check: its seed, its budget and the tests run so far.

    ``taken`` logs ``node_harness`` steps. ``replaying`` is a counterexample to replay; ``replayed`` is the
    result.
    """

    check: Check
    base_seed: str = "public"
    budget: str = "public"
    replaying: Counterexample | None = None
    taken: list[Taken] = field(default_factory=list)
    evidence: list[str] = field(default_factory=list)
    goals: Counter[tuple[str, bool]] = field(default_factory=Counter)  # keyed by (goal, was reached)
    experiments: int = 0  # the number of batches of runs begun so far
    drawn: bool = False  # whether the check has read ``seed``
    minimizes: bool = True  # whether a failing timed run is minimized
    explains: bool = True  # False if only the status matters: a failure then has no counterexample
    program: Program | None = None
    replayed: Replayed | None = None
    is_own_test: bool = False  # True under ``verify``: a scenario may then use plain ``assert``
    reserved: dict[str, list[Handle]] = field(default_factory=dict)
    """By node id, the handles of the last ``node_harness`` and of its earlier incarnations.

    The grader reuses the process of a handle that nothing refers to. A check may simulate a crash by creating
    another harness with the same id, and that one must not inherit its predecessor's process.
    """

    @property
    def seed(self) -> str:
        """The base seed. Reading it sets ``drawn``, since the verdict may now depend on the seed."""
        self.drawn = True
        return self.base_seed

    def count(self, wanted: int) -> int:
        """Scale a number of runs to the budget. The result is at least 1."""
        return max(1, round(wanted * BUDGETS[self.budget]))

    def end_steps_at(self, count: int) -> None:
        """Report only the first `count` steps in ``taken``. Call it before failing for an earlier step."""
        del self.taken[count:]


_trial: ContextVar[Trial] = ContextVar("trial")


# -- writing a check ----------------------------------------------------------------------------


def checks(
    exercise: str,
    title: str,
    *,
    points: float = 0,
    source: str = "",
    look_at: str = "",
    not_shown: str = "",
    runtime: str = "simulation",
    fixed_seed: bool = False,
    invariants: Mapping[str, Requirement] | None = None,
) -> Callable[[Callable[[Program], Any]], Check]:
    """Decorator that turns a function into a check: ``@checks("9.1", "one vote per term", points=2)``.

    The function gets the program under test, and passes by returning. A failure shows `source` (where
    the property comes from) and `look_at` (a hint at the likely bug). A pass shows `not_shown` (the check's
    limits). With `fixed_seed`, the grader uses the notebook's seed, so that a noisy measurement gets the same
    verdict. `invariants` maps an invariant's name to the ``Requirement`` that its violation reports.
    """

    def decorate(function: Callable[[Program], Any]) -> Check:
        check = Check(exercise, title, function, points, source, look_at, not_shown, runtime, fixed_seed)
        return replace(check, invariants=invariants or {})

    return decorate


def expect(
    condition: object,
    what: str,
    look_at: str = "",
    *,
    rule: Requirement | Check | None = None,
    about: Iterable[Any] = (),
    safety: bool = False,
) -> None:
    """Fail the running check with the message `what`, unless `condition` is true.

    `look_at` is a hint on where to look for the bug; it overrides the check's own. If the check's title
    does not state the rule that the condition tests, pass a ``Requirement`` or another check as `rule`.

    `about` lists the nodes, operations and values (a key, an ID) involved, so that the report of a long run
    shows their steps. `safety` declares that the condition must hold regardless of which faults and
    operations are omitted.
    """
    if not condition:
        violation = CheckViolation(what, look_at=look_at, rule=rule)
        violation.about = tuple(about)
        violation.safety = safety
        raise violation


def expect_equal(
    actual: object,
    expected: object,
    what: str,
    look_at: str = "",
    *,
    rule: Requirement | Check | None = None,
    about: Iterable[Any] = (),
    safety: bool = False,
) -> None:
    """Like ``expect(actual == expected, ...)``, but show both values below `what`, and mark the difference.

    `what` describes the situation and names the value, without repeating it: "n1 restarted; its log differs".
    """
    if actual == expected:
        return
    expect(False, f"{what}\n{mismatch(actual, expected)}", look_at, rule=rule, about=about, safety=safety)


def monitored(condition: Callable[[], object], items: Iterable[Any]) -> Iterator[Any]:
    """Yield `items` to a loop that drives a ``node_harness``, and after which the check expects `condition`.

    If `condition` is false after the loop, the reported steps end with the iteration that made it false.
    """
    steps_at_failure = None
    for item in items:
        yield item
        if condition():
            steps_at_failure = None
        elif steps_at_failure is None:
            steps_at_failure = len(trial().taken)
    if steps_at_failure is not None:
        trial().end_steps_at(steps_at_failure)


def failure_of(violation: Violation, example: Counterexample | None = None) -> CheckViolation:
    """Return the exception that fails a check for a violation in a run. `example` is the minimized run."""
    return CheckViolation((example or violation).what, example, violation.look_at, violation.stated)


def trial() -> Trial:
    """Return the state of the running check, or a new ``Trial`` if called outside a check."""
    return _trial.get(None) or Trial(Check("", "by hand", expect))  # type: ignore[arg-type]


def seeded_random(*names: object) -> random.Random:
    """Return a reproducible random number generator for the running check. Grading uses a different seed."""
    current = trial()
    return random.Random("/".join([current.seed, current.check.name, *map(str, names)]))


# -- running a check ----------------------------------------------------------------------------


def run_check(
    check: Check,
    program: Program,
    *,
    seed: str = "public",
    budget: str = "public",
    replaying: Counterexample | None = None,
    minimize: bool = True,
) -> Verdict:
    """Run a check and return its verdict, even if the program raises. `minimize` shrinks timed runs."""
    if seed == "public":
        seed = base_seed_of(replaying)
    return run_trial(Trial(check, seed, budget, replaying, minimizes=minimize), program)


def run_trial(current: Trial, program: Program) -> Verdict:
    """Like ``run_check``, for a caller that inspects the trial afterwards."""
    if current.check.fixed_seed:
        current.base_seed = "public"
    current.program = program

    sample = printing.Sample()  # collects the first lines that handlers print
    token = printing.sample.set(sample)
    try:
        if isinstance(program, LocalProgram):
            verdict = _run_with_inspector(current, program)
        else:
            verdict = _run_and_classify(current, program)
    finally:
        printing.sample.reset(token)
    return replace(verdict, printed=sample.lines()) if sample.steps else verdict


_inspectors: WeakKeyDictionary[LocalProgram, Inspector] = WeakKeyDictionary()


@breakpoints.managed()  # the inspector takes the warning about a breakpoint
def _run_with_inspector(trial: Trial, program: LocalProgram) -> Verdict:
    """Run a check on nodes in this process. Collect their output, and look for misuse of Python."""
    if program not in _inspectors:
        _inspectors[program] = Inspector(program.namespace)
    nodes_before = program.nodes
    nondeterminism.observed.clear()  # a simulation outside of any check may have left entries
    with output_by_step(), recording_deprecations():
        verdict = _run_and_classify(trial, program)
    has_failed = not verdict.passed and trial.explains  # the analysis of the source only explains a failure
    causes = _inspectors[program].causes(ran_nodes=program.nodes > nodes_before, has_failed=has_failed)
    return explained(verdict, causes)


def explained(verdict: Verdict, causes: Mapping[Cause, str]) -> Verdict:
    """Return the verdict with the causes that an ``Inspector`` found."""
    if not causes or verdict.status in ("unwritten", "waits"):
        return verdict
    for fatal in ALWAYS_FAIL:
        if fatal in causes:
            return failed_because(verdict, fatal, causes[fatal])
    verdict = replace(verdict, causes={**verdict.causes, **causes})
    if cause := main_cause(verdict):
        return replace(verdict, what=f"{causes[cause]}\nThis may be why the check failed: {verdict.what}")
    return verdict


def main_cause(verdict: Verdict) -> Cause | None:
    """Return the cause that a report must name in place of the property that the check tests, if any."""
    if verdict.status not in ("failed", "not exercised"):
        return None
    for cause in (Cause.NOT_LOADED, *ALWAYS_FAIL, *EXPLAIN):
        if cause not in verdict.causes:
            continue
        if cause is Cause.WALL_CLOCK and origin(verdict.what):
            continue  # the clock does not explain an exception or a handler that does not return
        return cause
    return None


def failed_because(verdict: Verdict, cause: Cause, what: str) -> Verdict:
    """Replace a verdict with a failure that only `cause` explains."""
    return replace(
        verdict, status="failed", what=what, evidence="", counterexample=None, causes={cause: what}
    )


def _run_and_classify(trial: Trial, program: Program) -> Verdict:
    """Call the check's function, and turn the way in which it ends into a verdict."""
    check = trial.check
    with _activated(trial):
        try:
            with watched():
                check.function(program)
        except CheckViolation as violation:
            example = _counterexample(trial, violation)
            return Verdict(_as_reported(check, violation), "failed", violation.what, counterexample=example)
        except Unwritten as unwritten:
            return _unwritten(check, unwritten.exercise)
        except MissingFunction as error:
            return _failed(trial, str(error), Cause.MISSING_FUNCTION)
        except StillRunning as error:
            return _failed(trial, str(error), Cause.NEVER_RETURNED)
        except ProgramError as error:
            return _failed(trial, str(error))
        except NotExercised as missing:
            return Verdict(check, "not exercised", str(missing))
        except (Undecided, OSError) as undecided:  # OSError: real processes failed or timed out
            return Verdict(check, "unknown", str(undecided))
        except NoLongerFails:
            return Verdict(
                check, "passed", evidence=str(NO_LONGER_FAILS), outcomes=frozenset([NO_LONGER_FAILS.outcome])
            )
        except Exception as error:
            if crash := own_fault(error):
                return Verdict(check, "unknown", crash, causes={Cause.CHECK_CRASHED: crash})
            return _failed(trial, odd_form(error), Cause.MALFORMED_RESULT)
    return _passed(trial)


def _as_reported(check: Check, violation: CheckViolation) -> Check:
    """Return the check with the title, advice and reference of the rule that was broken."""
    invariant = violation.counterexample.rule if violation.counterexample else ""
    rule = check.invariants.get(invariant) or violation.rule or check
    return replace(check, title=rule.title, source=rule.source, look_at=violation.look_at or rule.look_at)


def _failed(trial: Trial, what: str, cause: Cause | None = None) -> Verdict:
    """Return the verdict for a failure that was not raised by the check itself."""
    example = _counterexample(trial, CheckViolation(what))
    return Verdict(trial.check, "failed", what, counterexample=example, causes={cause: what} if cause else {})


def _passed(trial: Trial) -> Verdict:
    """Return the verdict for a pass, with the first few distinct items of evidence."""
    counts = list(Counter(trial.evidence).items())[:EVIDENCE_MAX]
    if trial.goals:
        counts.append((goals_line(trial.goals), 1))
    return Verdict(
        trial.check,
        "passed",
        evidence="; ".join(text if count == 1 else f"{text} (in {count} setups)" for text, count in counts),
        drawn=trial.drawn and not trial.check.fixed_seed,
        outcomes=frozenset(item.outcome for item, _ in counts if isinstance(item, Evidence)),
    )


@contextmanager
def _activated(trial: Trial) -> Iterator[Trial]:
    """Make `trial` current, and seed ``random`` so that a program that wrongly uses it is repeatable."""
    token = _trial.set(trial)
    random_state = random.getstate()
    random.seed(f"{trial.base_seed}/{trial.check.name}")
    try:
        yield trial
    finally:
        _trial.reset(token)
        random.setstate(random_state)


def _counterexample(trial: Trial, violation: CheckViolation) -> Counterexample | None:
    """Return the violation's counterexample, labelled with its check, or one from a unit test's steps."""
    title = (violation.rule or trial.check).title
    example = violation.counterexample
    if example is not None:
        setup = {"name": trial.check.name, **example.setup}  # lets replay find the check
        rule = title if example.rule == trial.check.title else example.rule
        return replace(example, check=trial.check.exercise, rule=rule, setup=setup)

    steps = last_case(trial.taken) if trial.explains else []
    if not steps:
        return None
    shown = condensed(steps, violation.what)
    # If steps are left out, the nodes' state could reveal them, so a hidden check does not show it.
    has_state = trial.budget == "public" or len(shown) == len(steps)
    return Counterexample(
        check=trial.check.exercise,
        rule=title,
        what=violation.what,
        steps=shown,
        events=len(steps),
        seed=trial.base_seed,
        setup={"kind": NODE_HARNESS, "name": trial.check.name},
        replicas=last_case_state(trial.taken, violation.what) if has_state else None,
    )


def _unwritten(check: Check, awaited: str) -> Verdict:
    if awaited and awaited != check.exercise:
        return Verdict(check, "waits", f"{WAITS_FOR} {awaited}", awaits=awaited)
    return Verdict(check, "unwritten", NOT_WRITTEN)


# Released names.
Broken = CheckViolation
dice = seeded_random
