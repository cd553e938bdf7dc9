"""Call a check's function, and turn the way in which it ends into a ``Verdict``.

A check passes by returning, and each exception that it can raise maps to a status.

A failure is reported under a ``title``, with advice (``look_at``) and a citation (``source``). These are the
check's own, unless a more specific ``Requirement`` was violated. Two attributes are called ``rule``:

    violation.rule       the Requirement from ``expect(..., rule=...)`` or ``with requirement:``, or None
    counterexample.rule  a string: the violated invariant's name or, for a failed assertion, a title
"""

from collections import Counter
from dataclasses import replace

from labkit.nodes.handles.program import MissingFunction, Program, ProgramError, Unwritten
from labkit.nodes.text.phrases import NOT_WRITTEN, WAITS_FOR
from labkit.reports.counterexample import NODE_HARNESS, Counterexample
from labkit.reports.counterexample_summary import condensed
from labkit.testing.seeded_runs.experiments import call_check
from labkit.testing.verdicts.cases import last_case, last_case_state
from labkit.testing.verdicts.check_types import (
    Check,
    CheckViolation,
    NoLongerFails,
    NotExercised,
    Undecided,
    Verdict,
)
from labkit.testing.verdicts.error_attribution import describe_check_bug, describe_malformed_result
from labkit.testing.verdicts.evidence import NO_LONGER_FAILS, Cause, EvidenceItem, EvidenceOutcome
from labkit.testing.verdicts.goals import goals_line
from labkit.testing.verdicts.trials import Trial, activated
from labkit.testing.verdicts.watchdog import StillRunning, watched

EVIDENCE_MAX = 6
"""The maximum number of items in ``Verdict.evidence``, which says what a passing check has tested.

It is enough for one call of ``randomized_testing.portfolio``, which runs every test method.
"""


def run_and_classify(current: Trial, program: Program) -> Verdict:
    """Call the check's function, and turn the way in which it ends into a verdict."""
    check = current.check
    with activated(current):
        try:
            with watched():
                call_check(current, program)
        except CheckViolation as violation:
            example = _counterexample(current, violation)
            return Verdict(
                _with_violated_requirement(check, violation), "failed", violation.what, counterexample=example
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


def _with_violated_requirement(check: Check, violation: CheckViolation) -> Check:
    """Return the check with the ``title``, ``source`` and ``look_at`` of the violated requirement."""
    invariant_name = violation.counterexample.rule if violation.counterexample else ""
    requirement_for_invariant = check.invariants.get(invariant_name)
    violated = requirement_for_invariant or violation.rule or check
    return replace(
        check, title=violated.title, source=violated.source, look_at=violation.look_at or violated.look_at
    )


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
        drawn=current.drawn and not current.check.fixed_seed,  # whether another seed could fail
        outcomes=frozenset(item.outcome for item, _ in counts if isinstance(item, EvidenceItem)),
        skipped_for=frozenset(current.unwritten),
        skipped_searches=tuple(dict.fromkeys(str(item) for item in current.evidence if _is_skipped(item))),
    )


def _is_skipped(item: str) -> bool:
    return isinstance(item, EvidenceItem) and item.outcome is EvidenceOutcome.SEARCH_SKIPPED


def _unwritten_verdict(check: Check, awaited: str) -> Verdict:
    """Return the verdict for a check that needed exercise `awaited`, which has no answer yet."""
    if awaited and awaited != check.exercise:
        return Verdict(check, "waits", f"{WAITS_FOR} {awaited}", awaits=awaited)
    return Verdict(check, "unwritten", NOT_WRITTEN)


def _counterexample(current: Trial, violation: CheckViolation) -> Counterexample | None:
    """Return the violation's counterexample, labelled with its check, or one from a unit test's steps."""
    check = current.check
    title = (violation.rule or check).title
    example = violation.counterexample
    if example is None:
        return _unit_test_counterexample(current, title, violation.what)

    setup = {"name": check.name, **example.setup}  # lets a replay find the check
    # An invariant's name stays. Only the check's general title gives way to the requirement's.
    rule = title if example.rule == check.title else example.rule
    return replace(example, check=check.exercise, rule=rule, setup=setup)


def _unit_test_counterexample(current: Trial, title: str, message: str) -> Counterexample | None:
    """Build a counterexample from the handler calls that the check made through ``node_harness``, if any.

    A check may run several test cases, each with new nodes. Only the last one, which failed, is shown.
    """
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
