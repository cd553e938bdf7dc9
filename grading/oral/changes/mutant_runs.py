"""Run a changed version of a student's program, and name the property that it violates.

A change that only makes the program raise an exception violates no property, and is not used.

Several invariants may test the same property. `synonyms` maps their names to the property's name.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from grading.oral.changes.baseline import BaselineRuns
from grading.oral.changes.candidates import Candidate
from grading.oral.changes.failures import MutantFailure, Weakness
from grading.oral.changes.metering import MeteredProgram
from grading.oral.changes.runs import ScenarioResult
from grading.oral.changes.sampling import DOUBLE_RUN_EVENTS_MAX, EXTRA_EVENTS_MAX
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN
from labkit.nodes.inspection.tracebacks import origin

FAULT_FREE_RUNS = 2
"""The number of fault-free scenarios that a change must pass to count as needing a fault."""

NOT_PROPERTIES = (RAISED, STORM, UNWRITTEN)
"""Violations that are unsuitable for a question: an exception, a message storm, and an unwritten exercise."""
SAFETY_ASSERTION = "a safety assertion"
NON_SAFETY_ASSERTION = "another assertion"
"""A scenario's own assertions name no property, so they count as one of these two.

An assertion that is not marked as safety typically demands progress, such as a reply within a deadline.
"""


def first_failure(program: MeteredProgram, runs: Sequence[ScenarioResult]) -> ScenarioResult | None:
    """Repeat the original's `runs` with a changed program, and return the first that it does not pass."""
    for original in runs:
        outcome = program.run(original.scenario, original.events + EXTRA_EVENTS_MAX)
        if not outcome.passed:
            return outcome
    return None


def simplest_failure(
    changed: MeteredProgram,
    candidate: Candidate,
    outcome: ScenarioResult,
    baseline: BaselineRuns,
    synonyms: Mapping[str, str],
) -> MutantFailure | None:
    """Return a failure that needs no fault if there is one, or else the failure in `outcome`.

    `candidate` is the change that produced the program `changed`. `baseline` has the runs that the original
    passed. Return None if the failure is unsuitable for a question.
    """
    violated = violated_property(outcome, synonyms)
    if not violated:
        return None
    simpler = _failure_without_fault(changed, outcome, baseline.fault_free_runs_for(candidate))
    if simpler is None:
        return MutantFailure(candidate, outcome, violated)

    violated = violated_property(simpler, synonyms)
    if not violated or violated == NON_SAFETY_ASSERTION:  # a stall without any fault is too obvious
        return None
    return MutantFailure(candidate, simpler, violated, Weakness.NEEDS_NO_FAULT)


def _failure_without_fault(
    changed: MeteredProgram, failed: ScenarioResult, fault_free_runs: Sequence[ScenarioResult]
) -> ScenarioResult | None:
    """Return a failure of the changed program that needs no fault, if a few runs find one."""
    scenario = failed.scenario
    if scenario.is_whole_check:  # the check has no separate scenarios to repeat
        return None
    if not failed.faults:
        return failed

    if outcome := first_failure(changed, fault_free_runs[:FAULT_FREE_RUNS]):
        return outcome

    # This runs the scenario twice: with its faults, and then without them.
    repeated = changed.run(replace(scenario, tries_without_faults=True), DOUBLE_RUN_EVENTS_MAX)
    return repeated if repeated.violation and not repeated.faults else None


def violated_property(outcome: ScenarioResult, synonyms: Mapping[str, str]) -> str | None:
    """Return the property that a run violates, or None if the program raised or exceeded a limit."""
    verdict = outcome.verdict
    violation = outcome.violation
    check = outcome.scenario.check
    if verdict is None or not verdict.rejects:
        return None
    if verdict.causes:  # the grader recognized a known kind of mistake
        return None
    exception_location = origin(verdict.what)  # "" unless the failure message has a traceback
    if exception_location:
        return None
    if outcome.scenario.is_whole_check:
        return check.title
    if violation is None or violation.rule in NOT_PROPERTIES:
        return None
    is_scenario_assertion = violation.rule == check.title
    if is_scenario_assertion:
        return SAFETY_ASSERTION if violation.safety else NON_SAFETY_ASSERTION
    return synonyms.get(violation.rule, violation.rule)
