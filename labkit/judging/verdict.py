"""Run a check on a learner's program, and classify the result as a ``Verdict``.

The notebook and the grader both run their checks through this module:

    verdict = run_check(check, program)
    verdict.status          # "failed"
    verdict.what            # the message, such as "n1 voted twice in term 2"
    verdict.counterexample  # the steps that led to the failure

A check passes by returning. ``_run_and_classify`` maps each exception that it can raise to a status. An
``Inspector`` then looks for a *cause* outside the protocol, such as a global variable that the nodes share.

This module also exports the names from ``assertions``, ``check_types`` and ``trials`` that checks use.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from weakref import WeakKeyDictionary

from labkit.judging.assertions import checks, expect, expect_equal, failure_of, monitored
from labkit.judging.cases import last_case, last_case_state
from labkit.judging.check_types import (
    Check,
    CheckViolation,
    NoLongerFails,
    NotExercised,
    Requirement,
    Status,
    Undecided,
    Verdict,
)
from labkit.judging.error_attribution import describe_check_bug, describe_malformed_result
from labkit.judging.evidence import NO_LONGER_FAILS, Cause, EvidenceItem
from labkit.judging.goals import goals_line
from labkit.judging.inspector import ALWAYS_FAIL, EXPLAIN, Inspector
from labkit.judging.replayed import base_seed_of
from labkit.judging.trials import BUDGETS, Trial, activated, seeded_random, trial
from labkit.judging.watchdog import StillRunning, watched
from labkit.loading.deprecations import recording_deprecations
from labkit.mistakes import nondeterminism
from labkit.nodes import breakpoints, printing
from labkit.nodes.counterexample import NODE_HARNESS, Counterexample
from labkit.nodes.counterexample_summary import condensed
from labkit.nodes.handle import origin
from labkit.nodes.phrases import NOT_WRITTEN, WAITS_FOR
from labkit.nodes.program import LocalProgram, MissingFunction, Program, ProgramError, Unwritten
from labkit.nodes.streams import output_by_step

__all__ = [
    "BUDGETS",
    "Broken",
    "Check",
    "CheckViolation",
    "NoLongerFails",
    "NotExercised",
    "Requirement",
    "Status",
    "Trial",
    "Undecided",
    "Verdict",
    "checks",
    "dice",
    "expect",
    "expect_equal",
    "explained",
    "failed_because",
    "failure_of",
    "main_cause",
    "monitored",
    "run_check",
    "run_trial",
    "seeded_random",
    "trial",
]

EVIDENCE_MAX = 6
"""The maximum number of items in ``Verdict.evidence``. It is enough for one call of ``portfolio``."""


def run_check(
    check: Check,
    program: Program,
    *,
    seed: str = "public",
    budget: str = "public",
    replaying: Counterexample | None = None,
    minimize: bool = True,
) -> Verdict:
    """Run a check and return its verdict, even if the program raises. `minimize` shrinks timed runs.

    `seed` determines all random choices, and `budget` is a key of BUDGETS, which scales the number of runs.
    Notebooks use "public" for both. With `replaying`, the check repeats the run of that counterexample.
    """
    if seed == "public":  # the default, which gives way to the seed of a replayed counterexample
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
"""Each program keeps its inspector, which remembers the program's globals from one check to the next."""


@breakpoints.managed()  # also covers the inspector, which reports a ``breakpoint()`` that was ignored
def _run_with_inspector(current: Trial, program: LocalProgram) -> Verdict:
    """Run a check on nodes in this process. Collect their output, and look for misuse of Python."""
    if program not in _inspectors:
        _inspectors[program] = Inspector(program.namespace)
    nodes_before = program.nodes  # the number of nodes created so far
    nondeterminism.observed.clear()  # a simulation outside of any check may have left entries
    with output_by_step(), recording_deprecations():
        verdict = _run_and_classify(current, program)
    has_failed = not verdict.passed and current.explains  # the analysis of the source only explains a failure
    causes = _inspectors[program].causes(ran_nodes=program.nodes > nodes_before, has_failed=has_failed)
    return explained(verdict, causes)


def explained(verdict: Verdict, causes: Mapping[Cause, str]) -> Verdict:
    """Return the verdict with the causes that an ``Inspector`` found, each of which has a message.

    A cause in ALWAYS_FAIL fails even a check that passed. One in EXPLAIN goes before a failure's message.
    """
    lacks_an_answer = verdict.status in ("unwritten", "waits")
    if not causes or lacks_an_answer:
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
        if cause is Cause.WALL_CLOCK and _has_traceback(verdict):
            continue  # the clock does not explain an exception or a handler that does not return
        return cause
    return None


def _has_traceback(verdict: Verdict) -> bool:
    return bool(origin(verdict.what))


def failed_because(verdict: Verdict, cause: Cause, what: str) -> Verdict:
    """Replace a verdict with a failure that only `cause` explains."""
    return replace(
        verdict, status="failed", what=what, evidence="", counterexample=None, causes={cause: what}
    )


def _run_and_classify(current: Trial, program: Program) -> Verdict:
    """Call the check's function, and turn the way in which it ends into a verdict."""
    check = current.check
    with activated(current):
        try:
            with watched():
                check.function(program)
        except CheckViolation as violation:
            example = _counterexample(current, violation)
            return Verdict(
                _with_broken_rule(check, violation), "failed", violation.what, counterexample=example
            )
        except Unwritten as unwritten:
            return _unwritten_verdict(check, unwritten.exercise)
        except MissingFunction as error:
            return _failed_verdict(current, str(error), Cause.MISSING_FUNCTION)
        except StillRunning as error:
            return _failed_verdict(current, str(error), Cause.NEVER_RETURNED)
        except ProgramError as error:
            return _failed_verdict(current, str(error))
        except NotExercised as missing:
            return Verdict(check, "not exercised", str(missing))
        except (Undecided, OSError) as undecided:  # OSError: real processes failed or timed out
            return Verdict(check, "unknown", str(undecided))
        except NoLongerFails:
            return Verdict(
                check, "passed", evidence=str(NO_LONGER_FAILS), outcomes=frozenset([NO_LONGER_FAILS.outcome])
            )
        except Exception as error:
            if crash := describe_check_bug(error):
                return Verdict(check, "unknown", crash, causes={Cause.CHECK_CRASHED: crash})
            return _failed_verdict(current, describe_malformed_result(error), Cause.MALFORMED_RESULT)
    return _passed_verdict(current)


def _with_broken_rule(check: Check, violation: CheckViolation) -> Check:
    """Return the check with the title, advice and reference of the rule that was broken."""
    invariant = violation.counterexample.rule if violation.counterexample else ""
    rule = check.invariants.get(invariant) or violation.rule or check
    return replace(check, title=rule.title, source=rule.source, look_at=violation.look_at or rule.look_at)


def _failed_verdict(current: Trial, what: str, cause: Cause | None = None) -> Verdict:
    """Return the verdict for a failure that was not raised by the check itself."""
    example = _counterexample(current, CheckViolation(what))
    return Verdict(
        current.check, "failed", what, counterexample=example, causes={cause: what} if cause else {}
    )


def _passed_verdict(current: Trial) -> Verdict:
    """Return the verdict for a pass, with the first few distinct items of evidence."""
    counts = list(Counter(current.evidence).items())[:EVIDENCE_MAX]
    if current.goals:
        counts.append((goals_line(current.goals), 1))
    return Verdict(
        current.check,
        "passed",
        evidence="; ".join(text if count == 1 else f"{text} (in {count} setups)" for text, count in counts),
        drawn=current.drawn and not current.check.fixed_seed,
        outcomes=frozenset(item.outcome for item, _ in counts if isinstance(item, EvidenceItem)),
    )


def _counterexample(current: Trial, violation: CheckViolation) -> Counterexample | None:
    """Return the violation's counterexample, labelled with its check, or one from a unit test's steps."""
    check = current.check
    title = (violation.rule or check).title
    example = violation.counterexample
    if example is None:
        return _unit_test_counterexample(current, title, violation.what)

    setup = {"name": check.name, **example.setup}  # lets a replay find the check
    rule = title if example.rule == check.title else example.rule
    return replace(example, check=check.exercise, rule=rule, setup=setup)


def _unit_test_counterexample(current: Trial, title: str, message: str) -> Counterexample | None:
    """Build a counterexample from the handler calls that the check made through ``node_harness``, if any."""
    handler_calls = current.taken
    steps = last_case(handler_calls) if current.explains else []
    if not steps:
        return None

    shown_steps = condensed(steps, message)
    # The grader's checks are secret, and the nodes' state could reveal the steps that are left out.
    may_show_state = current.budget == "public" or len(shown_steps) == len(steps)
    return Counterexample(
        check=current.check.exercise,
        rule=title,
        what=message,
        steps=shown_steps,
        events=len(steps),
        seed=current.base_seed,
        setup={"kind": NODE_HARNESS, "name": current.check.name},
        replicas=last_case_state(handler_calls, message) if may_show_state else None,
    )


def _unwritten_verdict(check: Check, awaited: str) -> Verdict:
    """Return the verdict for a check that needed exercise `awaited`, which has no answer yet."""
    if awaited and awaited != check.exercise:
        return Verdict(check, "waits", f"{WAITS_FOR} {awaited}", awaits=awaited)
    return Verdict(check, "unwritten", NOT_WRITTEN)


# Aliases that earlier releases of the labs import.
Broken = CheckViolation
dice = seeded_random
