"""Find and describe the step (handler call) in which a change to a student's program causes a failure.

A removed save may be skipped in 40 steps, of which only one loses a write. That is the *decisive* step. An
examiner's sheet shows what the submitted and the changed code do there, with the same input and state.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from grading.oral.announcements import RECEIVED_MAX, affected_calls, affected_entries, values_read
from grading.oral.bisection import NO_STATES, Bisection, Observe
from grading.oral.candidates import Candidate
from grading.oral.contrast import CallComparison, Contrast
from grading.oral.observation import HandlerCall, Observation
from grading.oral.wording import SheetWording
from labkit.loading.bundle import Bundle
from labkit.state.declaration import Snapshot
from labkit.state.text import readable

STATES_BEFORE = 150
"""States are recorded for this many calls before the decisive step, and before the end of the run."""
STATES_AFTER = 700
"""States are also recorded for this many calls from the decisive step on."""
LOOKAHEAD = 30
"""How many calls are searched for a visible difference, from the decisive step on."""


@dataclass(frozen=True, slots=True)
class DecisiveStep:
    """The decisive step, which is ``run.calls[place]`` in the changed program's run."""

    run: Observation
    place: int
    contrast: Contrast
    """The effects of the submitted and of the changed code in this step."""
    values: list[str]
    """The function's arguments and the condition's operands, for each time that the change takes effect."""
    submitted_state: Snapshot
    """The state in which the submitted code leaves the node."""
    first_affected_index: int
    """The index of the first call in which the change takes effect."""
    is_decisive: bool
    """Whether the run passes if the change is switched off from this step on."""
    entries: Sequence[int] = ()
    """If the step applies entries of a replicated log, the indexes of those that the change affects."""


def find_cause(program: Bundle, candidate: Candidate, observe: Observe) -> DecisiveStep | None:
    """Return the cause of a failure. Return None if it does not recur, or if no step visibly differs.

    `candidate` is the change. ``observe(program, indexes)`` repeats the failed run with that program, and
    records the state after the calls at those indexes.
    """
    changed_program = candidate.applied_to(program)
    run = observe(changed_program, NO_STATES)
    if not run.fails:
        return None

    # 1. List the steps in which the change takes effect.
    announced = _announced_run(program, candidate, observe, like=run)
    if announced is None:
        return None
    affected = affected_calls(announced)
    if not affected:
        return None

    # 2. Find the decisive one among them.
    bisection = Bisection(program, candidate, observe, run, affected)
    decisive = bisection.decisive_index()

    # 3. Record that step with the submitted and with the changed code, and compare the two.
    window = range(decisive, decisive + LOOKAHEAD)
    submitted_run = bisection.run_switched_off(decisive, states=window)
    changed_run = observe(changed_program, _calls_to_record(run, decisive, affected[0]))
    if not changed_run.fails:
        return None
    return _first_difference(changed_run, submitted_run, announced, window)


def _announced_run(
    program: Bundle, candidate: Candidate, observe: Observe, like: Observation
) -> Observation | None:
    """Run a version that prints when the change takes effect. Return None if it differs from `like`."""
    # Comparing evaluates a condition twice, which alters the run if the condition has side effects.
    for compares in (True, False):
        announced = observe(candidate.applied_with_reporting(program, compares=compares), NO_STATES)
        if _behaviour(announced) == _behaviour(like):
            return announced
    return None


def _behaviour(run: Observation) -> tuple[object, ...]:
    """Summarize a run without its prints, for a comparison."""
    harm_text = run.harm.text if run.harm else None
    calls = [(call.event, call.effects) for call in run.calls]
    return run.fails, harm_text, calls


def _first_difference(
    changed_run: Observation, submitted_run: Observation, announced: Observation, window: range
) -> DecisiveStep | None:
    """Describe the first step in `window` that visibly differs. The runs are the same up to the window."""
    affected = affected_calls(announced)
    background = changed_run.background()
    written_value = changed_run.harm.value if changed_run.harm else ""
    comparison = CallComparison(SheetWording(written_value), background)

    for index, (changed, submitted) in enumerate(zip(changed_run.calls, submitted_run.calls, strict=False)):
        if changed.event != submitted.event:  # the runs have diverged
            return None
        if index not in window or index not in affected:
            continue
        contrast = comparison.contrast(changed, submitted, changed_run.calls[:index])
        if contrast is None:
            continue

        contrast["later"] = comparison.later_difference(
            changed_run.calls[index:], submitted_run.calls[index:]
        )
        call = announced.calls[index]
        entries = affected_entries(call, background) if background else {}
        already_shown = _input_texts(call, list(entries.values()))
        return DecisiveStep(
            run=changed_run,
            place=index,
            contrast=contrast,
            values=values_read(call.printed_lines, already_shown),
            submitted_state=submitted.state,
            first_affected_index=affected[0],
            is_decisive=submitted_run.passes,
            entries=list(entries),
        )
    return None


def _input_texts(call: HandlerCall, entries: Sequence[object]) -> set[str]:
    """Return the texts of the step's input, which the sheet need not repeat as a function's arguments.

    With several log entries, return nothing: only the arguments show which entry is meant.
    """
    if len(entries) > 1:
        return set()
    return {readable(value, RECEIVED_MAX) for value in entries or (call.event.peer, call.event.data)}


def _calls_to_record(run: Observation, decisive: int, first_affected: int) -> set[int]:
    """Choose the calls after which to record the state. Recording all of a long run is too costly."""
    chosen = {first_affected}
    chosen.update(range(decisive - STATES_BEFORE, decisive + STATES_AFTER))
    chosen.update(range(len(run.calls) - STATES_BEFORE, len(run.calls)))

    # Add each node's boots, and its last call.
    latest_of_node: dict[str, int] = {}
    previous_on_same_node: dict[int, int] = {}
    for index, call in enumerate(run.calls):
        previous_on_same_node[index] = latest_of_node.get(call.event.node, index)
        latest_of_node[call.event.node] = index
        if call.event.kind == "start":
            chosen.add(index)
    chosen.update(latest_of_node.values())

    # The state before a call is the state after its node's previous call.
    return chosen | {previous_on_same_node[index] for index in chosen if index in previous_on_same_node}
