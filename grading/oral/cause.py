"""Find the step in which a change causes a failure, and what the submitted code does in the same step.

A change often takes effect many times before it does any harm. Bisection finds the *decisive* step: if the
change is switched off just before it, the run no longer fails. Up to that step the two runs are the same, so
both versions of the code get the same input in the same state.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from dataclasses import dataclass

from grading.oral.candidates import Candidate
from grading.oral.contrast import Comparison, Contrast
from grading.oral.harm import NO_PROGRESS, WRONG_RESULT
from grading.oral.runs import Call, Observation
from grading.oral.switch import (
    ENTERS,
    EVALUATES,
    READS,
    RECEIVED_MAX,
    RECEIVES,
    TAKES_EFFECT,
    Limits,
    arguments_text,
)
from grading.oral.wording import SheetWording
from labkit.loading.bundle import Bundle
from labkit.nodes.background import Background
from labkit.nodes.trace import events_of
from labkit.state.declaration import Snapshot
from labkit.state.text import readable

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
    """The function's arguments and the condition's operands, for each time that the change takes effect."""
    submitted_state: Snapshot
    """The state in which the submitted code leaves the node."""
    first_place: int
    """The place of the first call in which the change takes effect."""
    is_decisive: bool
    """Whether the run passes if the change is switched off from this step on."""
    entries: Sequence[int] = ()
    """The places, among the log entries that the step applies, of those in which the change takes effect."""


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
    places = _places_of_change(announced)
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
    return _first_difference(run, other, announced, window) if run.fails else None


def _first_difference(
    run: Observation, other: Observation, announced: Observation, window: range
) -> Cause | None:
    """Compare the changed program's `run` with the `other`, in which the change is off from `window` on."""
    places = _places_of_change(announced)
    background = run.background()
    comparison = Comparison(SheetWording(run.harm.value if run.harm else ""), background)
    for place, (changed, submitted) in enumerate(zip(run.calls, other.calls, strict=False)):
        if changed.event != submitted.event:
            return None
        takes_effect = place in window and place in places
        if takes_effect and (found := comparison.contrast(changed, submitted, run.calls[:place])):
            found["later"] = comparison.later_difference(run.calls[place:], other.calls[place:])
            call = announced.calls[place]
            entries = _entries_with_change(call, background) if background else {}
            values = _values(call.reports, _named_in_row(call, list(entries.values())))
            return Cause(run, place, found, values, submitted.state, places[0], other.passes, list(entries))
    return None


def _places_of_change(announced: Observation) -> list[int]:
    return [place for place, call in enumerate(announced.calls) if TAKES_EFFECT in call.reports]


def _entries_with_change(call: Call, background: Background) -> dict[int, object]:
    """Return the entries during whose application the change takes effect, by their place in the call."""
    applied: list[object] = []
    found = {}
    for effect in background.foreground(call.event, events_of(call.output, call.event.node)).effects:
        if effect.kind == "apply":
            applied += effect.data
        elif applied and effect.kind == "print" and effect.data.strip() == TAKES_EFFECT:
            found[len(applied) - 1] = applied[-1]
    return found


def _named_in_row(call: Call, entries: Sequence[object]) -> set[str]:
    """Return the arguments that would only repeat the step's input. Several entries must be told apart."""
    if len(entries) > 1:
        return set()
    return {readable(value, RECEIVED_MAX) for value in entries or (call.event.peer, call.event.data)}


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


def _subject(run: Observation) -> tuple[object, ...] | None:
    """Identify a run's harm, so that the decisive step causes the very result that the sheet quotes."""
    harm = run.harm
    if harm and harm.kind == WRONG_RESULT and harm.witness:
        return harm.witness.client, harm.witness.key, harm.witness.result
    return (harm.kind == NO_PROGRESS, harm.value) if harm else None


def _outline(run: Observation) -> tuple[object, ...]:
    calls = [(call.event, call.effects) for call in run.calls]
    return run.fails, run.harm and run.harm.text, calls


def _values(reports: Sequence[str], known: Container[str]) -> list[str]:
    """Return what the code reads each time that the change takes effect, except the `known` arguments."""
    evaluations = []
    arguments: list[str] = []
    operands: list[str] = []
    for report in reports:
        if report == ENTERS:
            arguments = []
        elif report == EVALUATES:
            operands = []
        elif report.startswith(RECEIVES) and report.partition(" = ")[2] not in known:
            arguments.append(report.removeprefix(RECEIVES))
        elif report.startswith(READS):
            operands.append(report.removeprefix(READS))
        elif report == TAKES_EFFECT:
            evaluations.append(", ".join(dict.fromkeys(arguments + operands)))
    distinct = list(dict.fromkeys(filter(None, evaluations)))
    return [*distinct[:1], *(f"then {text}" for text in distinct[1:])]
