"""Find and describe the step in which a change to a student's program causes a failure.

A removed save may be skipped in 40 steps, of which only one loses a write. That is the decisive step. An
examiner's sheet shows what the submitted and the changed code do there, with the same input and state.

Three versions of the failed run are compared::

    changed_run      has the change throughout
    printing_run     is the same, but prints whenever the change takes effect
    submitted_run    returns to the submitted code at the decisive step
"""

from collections.abc import Sequence
from dataclasses import dataclass

from grading.oral.changes.announcements import (
    RECEIVED_MAX,
    affected_calls,
    affected_entries,
    printed_lines,
    values_read,
)
from grading.oral.changes.candidates import Candidate
from grading.oral.changes.observation import Observation
from grading.oral.explaining.bisection import NO_STATES, Bisection, Observe
from grading.oral.explaining.contrast import CallComparison, Contrast
from grading.oral.explaining.wording import SheetWording
from labkit.loading.bundle import Bundle
from labkit.reports.recording.run_step import RunStep
from labkit.support.state.declaration import Snapshot
from labkit.support.state.text import readable

STATES_BEFORE = 150
"""States are recorded for this many calls before the decisive step, and before the end of the run."""
STATES_AFTER = 700
"""States are also recorded for this many calls from the decisive step on."""
LOOKAHEAD = 30
"""How many calls are searched for a visible difference, from the decisive step on."""


@dataclass(frozen=True, slots=True)
class DecisiveStep:
    """The step that is blamed for the failure of the changed program's `run`."""

    run: Observation
    place: int
    """The step's index in ``run.calls``.

    If the call that bisection found shows no difference, this is the next affected call that does.
    """
    contrast: Contrast
    """The effects of the submitted and of the changed code in this step."""
    values: list[str]
    """The function's arguments and the condition's operands, for each time that the change takes effect."""
    submitted_state: Snapshot
    """The state in which the submitted code leaves the node."""
    first_affected_index: int
    """The index of the first call in which the change takes effect."""
    is_decisive: bool
    """Whether the blame is confirmed: with the change off from here on, the run has no failure at all."""
    entries: Sequence[int] = ()
    """If the step applies entries of a replicated log, the indexes of those that the change affects."""


def find_cause(program: Bundle, candidate: Candidate, observe: Observe) -> DecisiveStep | None:
    """Return the cause of a failure. Return None if it does not recur, or if no step visibly differs.

    `candidate` is the change. ``observe(program, indexes)`` repeats the failed run with that program, and
    records the state after the calls at those indexes.
    """
    changed_program = candidate.applied_to(program)
    changed_run = observe(changed_program, NO_STATES)
    if not changed_run.fails:
        return None

    # 1. List the steps in which the change takes effect.
    printing_run = _run_with_prints(program, candidate, observe, like=changed_run)
    if printing_run is None:
        return None
    affected = affected_calls(printing_run)
    if not affected:
        return None

    # 2. Find the decisive one among them.
    bisection = Bisection(program, candidate, observe, changed_run, affected)
    decisive = bisection.decisive_index()

    # 3. Run both versions again, this time recording the states around that step, and compare them.
    window = range(decisive, decisive + LOOKAHEAD)
    submitted_run = bisection.run_switched_off(decisive, states=window)
    changed_run = observe(changed_program, _calls_to_record(changed_run, decisive, affected[0]))
    if not changed_run.fails:
        return None
    return _first_difference(changed_run, submitted_run, printing_run, window)


def _run_with_prints(
    program: Bundle, candidate: Candidate, observe: Observe, like: Observation
) -> Observation | None:
    """Run a version that prints when the change takes effect. Return None if it differs from `like`."""
    # With `compares`, a condition is evaluated in both forms, which alters the run if it has side effects.
    for compares in (True, False):
        printing_run = observe(candidate.applied_with_reporting(program, compares=compares), NO_STATES)
        if _behaviour(printing_run) == _behaviour(like):
            return printing_run
    return None


def _behaviour(run: Observation) -> tuple[object, ...]:
    """Summarize a run without its prints, for a comparison."""
    harm_text = run.harm.text if run.harm else None  # the failure that a client saw, such as a lost write
    calls = [(call.event, call.counted_effects) for call in run.calls]
    return run.fails, harm_text, calls


def _first_difference(
    changed_run: Observation, submitted_run: Observation, printing_run: Observation, window: range
) -> DecisiveStep | None:
    """Describe the first step in `window` that visibly differs. The runs are the same up to the window."""
    affected = affected_calls(printing_run)
    # If the lab provides a replicated log, this recognizes the log's internal events. Otherwise it is None.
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
        call = printing_run.calls[index]
        entries = affected_entries(call, background) if background else {}
        already_shown = _input_texts(call, list(entries.values()))
        return DecisiveStep(
            run=changed_run,
            place=index,
            contrast=contrast,
            values=values_read(printed_lines(call), already_shown),
            submitted_state=submitted.state_after,
            first_affected_index=affected[0],
            is_decisive=submitted_run.passes,
            entries=list(entries),
        )
    return None


def _input_texts(call: RunStep, entries: Sequence[object]) -> set[str]:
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
