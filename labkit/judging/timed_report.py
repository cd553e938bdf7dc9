"""Add what a learner reads to the counterexample of a timed run: steps, a summary and the replicas' state.

A timed run is too long to show whole, so ``labkit.diagnosis`` chooses an *excerpt* of its steps. That needs
the nodes' states, which a ``Watched`` program has recorded. A run *stalls* if it stops making progress, and
ends in a *storm* if its messages multiply without end. A *script* lists the check's calls to the simulator,
so that the run can be repeated without the check.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import Any

from labkit.diagnosis.conditions import Traced
from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.excerpt_steps import formatted_step
from labkit.diagnosis.fault_list import fault_lines
from labkit.diagnosis.ignored import Evaluated
from labkit.diagnosis.stall import Stall
from labkit.diagnosis.step_recorder import Watched, steps_of
from labkit.diagnosis.subjects import Subjects
from labkit.diagnosis.summary import storm_state_lines, whereabouts
from labkit.judging.minimize import Outcome
from labkit.judging.timed_scenario import TimedScenario
from labkit.nodes.counterexample import AT_THE_END, STATE_THEN, Counterexample
from labkit.nodes.facts import Violation
from labkit.nodes.node_state import is_given_class
from labkit.nodes.plain import NotPlainData, counted
from labkit.nodes.program import LocalProgram
from labkit.runs.replica_state import final_comparison
from labkit.runs.scripted import FAULTS, OPERATIONS, ScriptedSimulation
from labkit.state.conflicts import Moment

CALLS_MAX = 5_000
"""A scenario's calls to the simulator are saved for replay only if there are at most this many."""


def with_report(
    scenario: TimedScenario,
    example: Counterexample,
    outcome: Outcome,
    violation: Violation,
    watched: Watched,
    cycle: Sequence[int] = (),
) -> Counterexample:
    """Return `example` with an excerpt of the recorded run, a summary, and a script that repeats the run.

    The recorded run of a storm ends with the steps of its `cycle`, so its script would not repeat the storm.
    """
    run = outcome.run
    excerpt = Excerpt(run, steps_of(run.trace, watched), Subjects(run, violation), cycle)
    evidence = _stall_evidence(scenario, outcome, excerpt)  # comes first, since it adds to the excerpt

    setup = dict(example.setup)
    setup.pop("script", None)
    ends_with_violation = excerpt.steps[-1:] == [excerpt.violating]
    setup["broke"] = ends_with_violation
    setup["summary"] = _summary(run, excerpt, watched, setup.get("original", {}))
    if outcome.omitted:
        setup["omitted"] = [list(omission) for omission in outcome.omitted]
    if not cycle and _can_save_script(scenario, run):
        with suppress(NotPlainData):
            setup["script"] = run.script()

    steps = tuple(formatted_step(step, excerpt) for step in excerpt.steps)
    example = replace(
        example, rule=violation.rule, what=violation.what, steps=steps, events=run.events, setup=setup
    )
    # Without a script, the servers' state could reveal operations of a hidden check that no step shows.
    if "script" not in setup and scenario.current.budget != "public":
        return example

    last_step = excerpt.all[-1]
    failing_step = (steps[-1].step, last_step.state_before) if last_step is excerpt.violating else None
    moments = (Moment(step.number, step.row, step.node, step.state) for step in excerpt.all)
    replicas = final_comparison(
        run, scenario.experiment.judge, violation, watched.final, moments, failing_step
    )
    if replicas and cycle:
        replicas = replicas._replace(title="Replicas after the first round of the cycle")
    return replace(example, replicas=replicas, evidence=evidence)


def _can_save_script(scenario: TimedScenario, run: ScriptedSimulation) -> bool:
    # A script cannot recreate a wrapper around the program, such as Byzantine.
    is_wrapped = scenario.experiment.program is not scenario.current.program
    return not is_wrapped and run.calls <= CALLS_MAX


def _summary(
    run: ScriptedSimulation, excerpt: Excerpt, watched: Watched, original: dict[str, int]
) -> dict[str, Any]:
    """Return the data for the report's summary. `original` counts the unminimized faults and operations."""
    summary = {
        "minimized": _reduction(original, run),
        "faults": fault_lines(run, excerpt),
        AT_THE_END: "" if excerpt.cycle else whereabouts(run, excerpt, watched.final),
        "key steps": [step.number for step in excerpt.key_steps],
        "focus": excerpt.focus.number,
        "ranking": [step.number for step in excerpt.ranked],
    }
    if excerpt.cycle:
        summary[STATE_THEN] = storm_state_lines(excerpt, watched.final)
    return summary


def _stall_evidence(
    scenario: TimedScenario, outcome: Outcome, excerpt: Excerpt
) -> tuple[tuple[str, str], ...]:
    """Describe a stall, and add the origin of what was left over to the excerpt's key steps."""
    if not excerpt.has_stalled:
        return ()
    program = scenario.experiment.program
    given_nodes = []  # the nodes that run the lab's code, not the learner's
    if isinstance(program, LocalProgram):
        given_nodes = [
            node_id for node_id, role in outcome.run.system.members if is_given_class(program.role(role))
        ]
    stall = Stall(outcome.run, excerpt, given_nodes)
    excerpt.add_key_steps(stall.origins)
    return tuple(stall.rows(_conditions(scenario, outcome, stall)))


def _conditions(scenario: TimedScenario, outcome: Outcome, stall: Stall) -> Evaluated:
    """If the nodes run in this process, repeat the run to see the conditions in the ignored steps."""
    program = scenario.experiment.program
    if not (stall.ignored and isinstance(program, LocalProgram)):
        return {}
    traced = Traced(program, chain.from_iterable(ignored.numbers for ignored in stall.ignored))
    repeated = scenario.attempt(outcome.omitted, traced)
    return traced.conditions if repeated.run.events == outcome.run.events else {}


def _reduction(original: dict[str, int], run: ScriptedSimulation) -> str:
    """Say how much the minimizer omitted, as in "from 12 faults to 2; ...", or return "" for nothing."""
    parts = []
    for group, noun in ((FAULTS, "fault"), (OPERATIONS, "operation")):
        remaining = len(run.injected_of(group))
        if remaining < original.get(group, 0):
            parts.append(f"from {counted(original[group], noun)} to {remaining:,}")
    if not parts:
        return ""
    return ", and ".join(parts) + "; the same check still fails"
