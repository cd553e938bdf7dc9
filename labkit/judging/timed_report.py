"""Turn a failed simulation into the counterexample that a learner reads. ``timed`` calls ``with_report``.

A simulation can have thousands of *steps* (handler calls). If it loses a write, for example, the report has:

- an *excerpt*: the few steps that concern this write, which ``labkit.diagnosis`` chooses;
- a summary, with the run's faults and the servers that hold the value at the end;
- a table that compares the replicas' final states;
- a *script* of the check's calls to the simulator, so that the run can be repeated without the check.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import Any

from labkit.diagnosis.conditions import Traced
from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.excerpt_steps import format_with_notes
from labkit.diagnosis.fault_list import fault_lines
from labkit.diagnosis.ignored import Evaluated
from labkit.diagnosis.stall import Stall
from labkit.diagnosis.step_recorder import Watched, steps_of
from labkit.diagnosis.subjects import Subjects
from labkit.diagnosis.summary import storm_state_lines, whereabouts
from labkit.judging.minimize import FinishedRun
from labkit.judging.timed_scenario import TimedScenario
from labkit.nodes.counterexample import AT_THE_END, STATE_THEN, Counterexample
from labkit.nodes.facts import Violation
from labkit.nodes.node_state import is_given_class
from labkit.nodes.plain import NotPlainData, counted
from labkit.nodes.program import LocalProgram
from labkit.runs.injections import FAULTS, OPERATIONS
from labkit.runs.replica_state import FailingStep, final_comparison
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.conflicts import Moment

SCRIPT_CALLS_MAX = 5_000
"""A scenario's calls to the simulator are saved for replay only if there are at most this many."""


def with_report(
    scenario: TimedScenario,
    example: Counterexample,
    outcome: FinishedRun,
    violation: Violation,
    recorder: Watched,
    storm_cycle: Sequence[int] = (),
) -> Counterexample:
    """Return `example` with the report of ``outcome.run``, a run of `scenario` that ended in `violation`.

    `recorder` has recorded the nodes' states during that run. If messages multiplied without end (a *storm*),
    `storm_cycle` has the numbers of the steps that repeat, and the run was stopped after their first round.
    """
    run = outcome.run
    excerpt = Excerpt(run, steps_of(run.trace, recorder), Subjects(run, violation), storm_cycle)

    stall_evidence: tuple[tuple[str, str], ...] = ()  # rows of (label, text)
    if excerpt.has_stalled:  # the run stopped making progress
        stall = Stall(run, excerpt, _nodes_with_lab_code(scenario, run))
        excerpt.add_key_steps(stall.origins)
        stall_evidence = tuple(stall.rows(_trace_ignored_inputs(scenario, outcome, stall)))

    setup = _updated_setup(example, outcome, excerpt, recorder)
    # A storm's run was stopped early, so its script would not repeat the storm.
    if not storm_cycle and _can_save_script(scenario, run):
        with suppress(NotPlainData):  # a call has an argument that cannot be serialized
            setup["script"] = run.script()

    shown_steps = tuple(format_with_notes(step, excerpt) for step in excerpt.steps)
    example = replace(
        example, rule=violation.rule, what=violation.what, steps=shown_steps, events=run.events, setup=setup
    )

    # The servers' state could reveal the operations of a grader's secret check, unless the script has them.
    may_show_state = "script" in setup or scenario.current.budget == "public"
    if not may_show_state:
        return example

    all_steps = excerpt.all  # including those that the report does not show
    last_step = all_steps[-1]
    failing_step = (
        FailingStep(shown_steps[-1].step, last_step.state_before)
        if last_step is excerpt.invariant_violation
        else None
    )
    states_over_time = (Moment(step.number, step.row, step.node, step.state_after) for step in all_steps)
    replica_table = final_comparison(
        run, scenario.experiment.judge, violation, recorder.final, states_over_time, failing_step
    )
    if replica_table and storm_cycle:
        replica_table = replica_table._replace(title="Replicas after the first round of the cycle")
    return replace(example, replicas=replica_table, evidence=stall_evidence)


def _updated_setup(
    example: Counterexample, outcome: FinishedRun, excerpt: Excerpt, recorder: Watched
) -> dict[str, Any]:
    """Return a copy of ``example.setup``, the JSON data that is saved with the steps, for this run.

    - "broke": whether the last step that is shown violated an invariant.
    - "original": the numbers of faults and operations before the run was minimized. It is only read here.
    - "omitted": the faults and operations that minimization removed.
    """
    setup = dict(example.setup)
    setup.pop("script", None)  # a replayed counterexample has the script of its earlier run
    setup["broke"] = excerpt.steps[-1:] == [excerpt.invariant_violation]
    setup["summary"] = _summary(outcome.run, excerpt, recorder, setup.get("original", {}))
    if outcome.omitted:
        setup["omitted"] = [list(omission) for omission in outcome.omitted]
    return setup


def _can_save_script(scenario: TimedScenario, run: ScriptedSimulation) -> bool:
    # A script cannot recreate a wrapper around the program, such as the one that makes nodes Byzantine.
    is_wrapped = scenario.experiment.program is not scenario.current.program
    return not is_wrapped and run.calls <= SCRIPT_CALLS_MAX


def _summary(
    run: ScriptedSimulation, excerpt: Excerpt, recorder: Watched, original_counts: dict[str, int]
) -> dict[str, Any]:
    """Return the text of the report's summary, and the numbers of the steps to emphasize."""
    is_storm = bool(excerpt.cycle)
    final_states = recorder.final
    summary = {
        "minimized": _describe_minimization(original_counts, run),
        "faults": fault_lines(run, excerpt),
        AT_THE_END: "" if is_storm else whereabouts(run, excerpt, final_states),  # who holds the values
        "key steps": [step.number for step in excerpt.key_steps],  # shown at the top of the report
        "focus": excerpt.headline_step.number,  # the step to look at first
        "ranking": [step.number for step in excerpt.ranked],  # most relevant first, in case not all fit
    }
    if is_storm:
        summary[STATE_THEN] = storm_state_lines(excerpt, final_states)
    return summary


def _nodes_with_lab_code(scenario: TimedScenario, run: ScriptedSimulation) -> list[str]:
    """Return the nodes that run none of the learner's code. This is known only for nodes in this process."""
    program = scenario.experiment.program
    if not isinstance(program, LocalProgram):
        return []
    return [node_id for node_id, role in run.system.members if is_given_class(program.role(role))]


def _trace_ignored_inputs(scenario: TimedScenario, outcome: FinishedRun, stall: Stall) -> Evaluated:
    """Find out why the servers of a stalled run ignored some inputs, such as a client's retries.

    This repeats the run under a tracer, which works only for nodes in this process. It returns the conditions
    that the handlers of those inputs evaluated, by step number.
    """
    program = scenario.experiment.program
    if not (stall.ignored and isinstance(program, LocalProgram)):
        return {}
    step_numbers = chain.from_iterable(ignored.numbers for ignored in stall.ignored)
    traced = Traced(program, step_numbers)
    repeated = scenario.attempt(outcome.omitted, traced)
    if repeated.run.events != outcome.run.events:  # the program is nondeterministic
        return {}
    return traced.conditions


def _describe_minimization(original_counts: dict[str, int], run: ScriptedSimulation) -> str:
    """Say how much the minimizer omitted, as in "from 12 faults to 2; ...", or return "" for nothing."""
    parts = []
    for group, noun in ((FAULTS, "fault"), (OPERATIONS, "operation")):
        remaining = len(run.injected_of(group))
        if remaining < original_counts.get(group, 0):
            parts.append(f"from {counted(original_counts[group], noun)} to {remaining:,}")
    if not parts:
        return ""
    return ", and ".join(parts) + "; the same check still fails"
