"""Turn a failed simulation into the counterexample that a learner reads.

A simulation can have thousands of steps. If it loses a write, for example, the report has:

- an excerpt of the steps that concern this write, which ``labkit.reports.diagnosis`` chooses;
- a summary, with the run's faults and the servers that hold the value at the end;
- a table that compares the replicas' final states;
- a *script* of the check's calls to the simulator, so that the run can be repeated without the check.

The report on a stall also has evidence from ``reports.diagnosis.stalls``. This module supplies the parts of
it that need the learner's program.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import Any

from labkit.nodes.capture.given_code import is_given_class
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain import NotPlainData
from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.counterexample import Counterexample
from labkit.reports.diagnosis.fault_list import fault_lines
from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.reports.diagnosis.ranking.excerpt_steps import format_with_notes
from labkit.reports.diagnosis.ranking.subjects import Subjects
from labkit.reports.diagnosis.stalls.conditions import ConditionTracingProgram
from labkit.reports.diagnosis.stalls.ignored import ConditionsByStep
from labkit.reports.diagnosis.stalls.stall import Stall
from labkit.reports.diagnosis.storm_state import storm_state_lines
from labkit.reports.diagnosis.summary import describe_value_holders
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.recording.linking import steps_of
from labkit.reports.recording.recorder import TimedRunRecorder
from labkit.reports.run_summary import AT_THE_END, STATE_THEN
from labkit.reports.shrinking.replica_state import FailingStep, final_comparison
from labkit.runs.simulator.injections import FAULTS, OPERATIONS
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.support.state.conflicts import Moment
from labkit.support.state.declaration import Snapshot
from labkit.support.state.tables import Comparison
from labkit.testing.seeded_runs.omission_policy import FinishedRun
from labkit.testing.seeded_runs.timed_scenario import TimedScenario

SCRIPT_CALLS_MAX = 5_000
"""A scenario's calls to the simulator are saved for replay only if there are at most this many."""


def with_report(
    scenario: TimedScenario,
    example: Counterexample,
    outcome: FinishedRun,
    violation: Violation,
    recorder: TimedRunRecorder,
    storm_cycle: Sequence[int] = (),
) -> Counterexample:
    """Return `example` with the report of ``outcome.run``, a run of `scenario` that ended in `violation`.

    `recorder` has recorded the nodes' states during that run. In a message storm, `storm_cycle` has the
    numbers of the steps that repeat, and the run was stopped after their first round.
    """
    run = outcome.run
    excerpt = Excerpt(run, steps_of(run.trace, recorder.steps), Subjects(run, violation), storm_cycle)
    stall_evidence = explain_stall(scenario, outcome, excerpt) if excerpt.has_stalled else ()

    setup = _updated_setup(example, outcome, excerpt, recorder)
    # A storm's run was stopped early, so its script would not repeat the storm.
    if not storm_cycle and _can_save_script(scenario, run):
        with suppress(NotPlainData):  # a call has an argument that cannot be serialized
            setup["script"] = run.script()

    shown_steps = tuple(format_with_notes(step, excerpt) for step in excerpt.steps)
    example = replace(
        example, rule=violation.rule, what=violation.what, steps=shown_steps, events=run.events, setup=setup
    )

    # The grader's checks are secret, and the servers' state could reveal their operations. A report with a
    # script already lists those, so the state reveals nothing more.
    is_public_check = scenario.current.budget == "public"  # a notebook's default; the grader uses "hidden"
    may_show_state = is_public_check or "script" in setup
    if not may_show_state:
        return example
    replicas = _replica_table(scenario, run, violation, excerpt, recorder, shown_steps)
    return replace(example, replicas=replicas, evidence=stall_evidence)


def _replica_table(
    scenario: TimedScenario,
    run: ScriptedSimulation,
    violation: Violation,
    excerpt: Excerpt,
    recorder: TimedRunRecorder,
    shown_steps: Sequence[FormattedStep],
) -> Comparison | None:
    """Compare the replicas' final states. If the last step violated an invariant, mark its changes."""
    all_steps = excerpt.run_steps  # including those that the report does not show
    failing_step = None
    violating_step = excerpt.invariant_violation
    if all_steps[-1] is violating_step:
        failing_step = FailingStep(shown_steps[-1].step, all_steps[-1].state_before)
    # The state of each step's node after that step. ``row`` is the step's index in the trace.
    history = (Moment(step.number, step.row, step.node, step.state_after) for step in all_steps)
    table = final_comparison(run, scenario.experiment.judge, violation, recorder.final, history, failing_step)
    if table and excerpt.cycle:
        return table._replace(title="Replicas after the first round of the cycle")
    return table


def _updated_setup(
    example: Counterexample, outcome: FinishedRun, excerpt: Excerpt, recorder: TimedRunRecorder
) -> dict[str, Any]:
    """Return a copy of ``example.setup``, the JSON data that is saved with the steps, for this run.

    - "broke": whether the last step that is shown violated an invariant.
    - "original": the numbers of faults and operations before the run was minimized. It is only read here.
    - "omitted": the faults and operations that minimization removed.
    """
    setup = dict(example.setup)
    setup.pop("script", None)  # a replayed counterexample has the script of its earlier run
    setup["broke"] = excerpt.steps[-1:] == [excerpt.invariant_violation]
    setup["summary"] = summary_of(outcome.run, excerpt, recorder.final, setup.get("original", {}))
    if outcome.omitted:
        setup["omitted"] = [list(omission) for omission in outcome.omitted]
    return setup


def _can_save_script(scenario: TimedScenario, run: ScriptedSimulation) -> bool:
    # A script cannot recreate a wrapper around the program, such as the one that makes nodes Byzantine.
    program_given_to_check = scenario.current.program
    simulated_program = scenario.experiment.program
    is_wrapped = simulated_program is not program_given_to_check
    return not is_wrapped and run.calls <= SCRIPT_CALLS_MAX


def explain_stall(
    scenario: TimedScenario, outcome: FinishedRun, excerpt: Excerpt
) -> tuple[tuple[str, str], ...]:
    """Return the report's rows of (label, text).

    `excerpt` has the steps that the report shows. It gains the one that added the oldest leftover.
    """
    stall = Stall(outcome.run, excerpt, _nodes_with_lab_code(scenario, outcome.run))
    excerpt.add_key_steps(stall.oldest_leftover_steps)
    return tuple(stall.rows(_trace_ignored_inputs(scenario, outcome, stall)))


def _nodes_with_lab_code(scenario: TimedScenario, run: ScriptedSimulation) -> list[str]:
    """Return the nodes that run none of the learner's code. This is known only for nodes in this process."""
    program = scenario.experiment.program
    if not isinstance(program, LocalProgram):
        return []
    return [node_id for node_id, role in run.system.members if is_given_class(program.role(role))]


def _trace_ignored_inputs(scenario: TimedScenario, outcome: FinishedRun, stall: Stall) -> ConditionsByStep:
    """Find out why the servers of a stalled run ignored some inputs, such as a client's retries.

    This repeats the run under a tracer, which works only for nodes in this process. It returns the conditions
    that the handlers of those inputs evaluated, by step number.
    """
    program = scenario.experiment.program
    if not (stall.ignored and isinstance(program, LocalProgram)):
        return {}
    step_numbers = chain.from_iterable(ignored.numbers for ignored in stall.ignored)
    traced = ConditionTracingProgram(program, step_numbers)
    # To get the same run, omit the same faults and operations that minimization removed from `outcome`.
    repeated = scenario.attempt(outcome.omitted, traced)
    if repeated.run.events != outcome.run.events:  # the program is nondeterministic
        return {}
    return traced.conditions


def summary_of(
    run: ScriptedSimulation,
    excerpt: Excerpt,
    final_states: dict[NodeId, Snapshot],
    original_counts: dict[str, int],
) -> dict[str, Any]:
    """Return the text of the report's summary, and the numbers of the steps to emphasize.

    The result is saved with the counterexample, as JSON. `original_counts` has the numbers of FAULTS and
    OPERATIONS before the run was minimized.
    """
    is_storm = bool(excerpt.cycle)
    summary = {
        "minimized": _describe_minimization(original_counts, run),
        "faults": fault_lines(run, excerpt),
        # Which servers still hold the values that the failure is about, such as a lost write.
        AT_THE_END: "" if is_storm else describe_value_holders(run, excerpt, final_states),
        "key steps": [step.number for step in excerpt.key_steps],  # shown at the top of the report
        "focus": excerpt.headline_step.number,  # the step to look at first
        "ranking": [step.number for step in excerpt.ranked],  # most relevant first, in case not all fit
    }
    if is_storm:
        summary[STATE_THEN] = storm_state_lines(excerpt, final_states)
    return summary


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
