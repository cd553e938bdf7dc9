"""Find the step in which a change causes a failure, and what the submitted code does in the same step.

A change often takes effect many times before it does any harm. Bisection finds the *decisive* step: if the
change is switched off just before it, the run no longer fails. Up to that step the two runs are the same, so
both versions of the code get the same input in the same state.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from dataclasses import dataclass

from grading.oral.candidates import Candidate
from grading.oral.harm import NO_PROGRESS
from grading.oral.runs import Call, Observation
from grading.oral.switch import EVALUATES, READS, TAKES_EFFECT, Limits, arguments_text
from grading.oral.wording import Contrast, contrast, later_difference
from labkit.loading.bundle import Bundle
from labkit.state.declaration import Snapshot

Observe = Callable[[Bundle, Container[int]], Observation]
"""Repeats a failure with a version of the program, and records the state after the calls at some places."""

STATES_BEFORE, STATES_AFTER = 150, 700
"""States are recorded for this many calls around the decisive step, and before the end of the run."""
LOOKAHEAD = 30
"""How many calls are searched for a visible difference, starting with the one in which the change is off."""


@dataclass(frozen=True, slots=True)
class Cause:
    """The decisive step, which is the call at `place` in the plain changed program's `run`."""

    run: Observation
    place: int
    contrast: Contrast
    values: list[str]
    """The operands of the original condition, for each evaluation in which the change takes effect."""
    submitted_state: Snapshot
    """The state in which the submitted code leaves the node."""
    first_place: int
    """The place of the first call in which the change takes effect."""
    is_decisive: bool
    """Whether the run passes if the change is switched off from this step on."""


def find_cause(program: Bundle, candidate: Candidate, observe: Observe) -> Cause | None:
    """Return the cause of a failure. Return None if it does not recur, or if no step visibly differs."""
    run = observe(candidate.applied_to(program), ())
    if not run.fails:
        return None
    versions = (candidate.announced_in(program, compares=compares) for compares in (True, False))
    runs = (observe(version, ()) for version in versions)
    announced = next((one for one in runs if _outline(one) == _outline(run)), None)
    if announced is None:
        return None
    places = [place for place, call in enumerate(announced.calls) if TAKES_EFFECT in call.reports]
    # The switch cannot tell two equal calls at the same instant apart.
    instants = sorted({_identity(run.calls[at]): at for at in reversed(places)}.values())

    def switched_off(count: int, states: Container[int] = ()) -> Observation:
        calls = [run.calls[at] for at in instants]
        return observe(candidate.switched_in(program, _limits(calls[:count], calls[count:])), states)

    def has_same_failure(count: int) -> bool:
        other = switched_off(count)
        return other.fails and _subject(other) == _subject(run)

    if not instants:
        return None
    count = _harmless_count(len(instants), has_same_failure)
    count = instants.index(_start_of_repetition(run, instants[: count + 1]))
    window = range(instants[count], instants[count] + LOOKAHEAD)
    other = switched_off(count, window)
    run = observe(candidate.applied_to(program), _recorded_places(run, window.start, places[0]))
    for place, (changed, submitted) in enumerate(zip(run.calls, other.calls, strict=False)):
        if changed.event != submitted.event:
            return None
        takes_effect = place in window and place in places
        if takes_effect and (found := contrast(changed, submitted, run.calls[:place])):
            found["later"] = later_difference(run.calls[place:], other.calls[place:])
            values = _values(announced.calls[place].reports)
            return (
                Cause(run, place, found, values, submitted.state, places[0], other.passes)
                if run.fails
                else None
            )
    return None


def _identity(call: Call) -> tuple[str, int, str]:
    return call.event.node, call.clock_us or 0, arguments_text(call.event)


def _limits(on: Sequence[Call], off: Sequence[Call]) -> Limits:
    last = {call.event.node: call.clock_us or 0 for call in on}
    ties = [_identity(call) for call in off if last.get(call.event.node) == (call.clock_us or 0)]
    return {node: (at, [text for id, _, text in ties if id == node]) for node, at in last.items()}


def _recorded_places(run: Observation, place: int, first_place: int) -> set[int]:
    """Choose the calls after which to record the state, which is costly. Idle periods are long."""
    near = {*range(place - STATES_BEFORE, place + STATES_AFTER), first_place}
    ends, previous, latest = {*range(len(run.calls) - STATES_BEFORE, len(run.calls))}, {}, dict[str, int]()
    for at, call in enumerate(run.calls):
        previous[at], latest[call.event.node] = latest.get(call.event.node, at), at
        if call.event.kind == "start":
            near.add(at)
    chosen = near | ends | {*latest.values()}
    return chosen | {previous[at] for at in chosen if at in previous}


def _harmless_count(total: int, fails: Callable[[int], bool]) -> int:
    """Return how often the change can take effect without a failure. It fails after `total` times."""
    harmless, harmful = 0, total
    middle = 1  # the first time is often enough
    while harmful - harmless > 1:
        harmless, harmful = (harmless, middle) if fails(middle) else (middle, harmful)
        middle = (harmless + harmful) // 2
    return harmless


def _start_of_repetition(run: Observation, places: Sequence[int]) -> int:
    """Return the last of `places` or, in a stall that repeats that step, its first time since the last fault.

    A stall that the submitted code would end at any time is otherwise blamed on the very last step.
    """
    if not (run.harm and run.harm.kind == NO_PROGRESS and run.simulation):
        return places[-1]
    faults = run.simulation.trace.of_kind("crash", "start", "net")
    since_us = max(faults[-1].time_us or 0, (run.harm.witness and run.harm.witness.invoked_us) or 0)
    last = run.calls[places[-1]].event

    def is_alike(place: int) -> bool:
        event = run.calls[place].event
        is_late = (run.calls[place].clock_us or 0) >= since_us
        return is_late and (event.node, type(event.data)) == (last.node, type(last.data))

    return next(filter(is_alike, places), places[-1])


def _subject(run: Observation) -> tuple[bool, str] | None:
    return (run.harm.kind == NO_PROGRESS, run.harm.value) if run.harm else None


def _outline(run: Observation) -> tuple[object, ...]:
    calls = [(call.event, call.effects) for call in run.calls]
    return run.fails, run.harm and run.harm.text, calls


def _values(reports: Sequence[str]) -> list[str]:
    """Return the operands of each evaluation in which the two forms of a condition differ."""
    evaluations, operands = [], list[str]()
    for report in reports:
        if report == EVALUATES:
            operands = []
        elif report.startswith(READS):
            operands.append(report.removeprefix(READS))
        elif report == TAKES_EFFECT and operands:
            evaluations.append(", ".join(dict.fromkeys(operands)))
    distinct = list(dict.fromkeys(evaluations))
    return [*distinct[:1], *(f"then {text}" for text in distinct[1:])]
