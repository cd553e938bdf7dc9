"""Find the step (handler call) in which a small change to a student's program causes a failure.

``search`` calls ``find_cause`` to explain a failure to an examiner. Suppose that a removed save is skipped in
40 steps. If the run passes when only the first 16 skip it, but fails when the first 17 do, then the 17th is
the *decisive* step. To find it, the failed run is repeated with several versions of the program:

1. An *announced* version prints whenever the change takes effect. This gives the 40 steps.
2. *Switched* versions return to the student's submitted code partway through. Bisection gives the 17th.
3. The changed version is compared with one that switches just before that step. The runs are the same until
   then, so both versions of the code get the same input in the same state.

A step's *place* is its index in the run's calls. A run's *harm* is the failure that a client sees, and the
harm's *witness* is the client operation that shows it.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from grading.oral.candidates import Candidate
from grading.oral.contrast import CallComparison
from grading.oral.effect_contrast import Contrast
from grading.oral.harm import NO_PROGRESS, WRONG_RESULT
from grading.oral.runs import HandlerCall, Observation
from grading.oral.switch import (
    ENTERS,
    EVALUATES,
    READS,
    RECEIVED_MAX,
    RECEIVES,
    TAKES_EFFECT,
    SwitchOff,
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

NO_STATES = ()
STATES_BEFORE = 150
"""States are recorded for this many calls before the decisive step, and before the end of the run."""
STATES_AFTER = 700
"""States are also recorded for this many calls from the decisive step on."""
LOOKAHEAD = 30
"""How many calls are searched for a visible difference, starting with the one in which the change is off."""


@dataclass(frozen=True, slots=True)
class DecisiveStep:
    """The decisive step, which is the call at `place` in the plain changed program's `run`."""

    run: Observation
    place: int
    contrast: Contrast
    """What the submitted and the changed code do in this step."""
    values: list[str]
    """The function's arguments and the condition's operands, for each time that the change takes effect."""
    submitted_state: Snapshot
    """The state in which the submitted code leaves the node."""
    first_place: int
    """The place of the first call in which the change takes effect."""
    is_decisive: bool
    """Whether the run passes if the change is switched off from this step on."""
    entries: Sequence[int] = ()
    """If the step applies entries of a replicated log, the indexes of those that the change affects."""


class _CallIdentity(NamedTuple):
    """All that a switched program can use to tell its calls apart."""

    node: str
    clock_us: int
    arguments: str


def find_cause(program: Bundle, candidate: Candidate, observe: Observe) -> DecisiveStep | None:
    """Return the cause of a failure. Return None if it does not recur, or if no step visibly differs."""
    run = observe(candidate.applied_to(program), NO_STATES)
    if not run.fails:
        return None
    announced = _announced_run(program, candidate, observe, like=run)
    if announced is None:
        return None
    switch_points = _switch_points(run, _places_of_change(announced))
    if not switch_points:
        return None
    calls = list(switch_points)
    places = list(switch_points.values())

    def switched_off_after(count: int, states: Container[int] = NO_STATES) -> Observation:
        switch_offs = _switch_offs(on=calls[:count], off=calls[count:])
        return observe(candidate.switched_in(program, switch_offs), states)

    def has_same_failure(count: int) -> bool:
        switched = switched_off_after(count)
        return switched.fails and _harm_identity(switched) == _harm_identity(run)

    harmless_count = _harmless_count(len(places), has_same_failure)
    decisive_place = _blamed_place(run, places[: harmless_count + 1])

    # Run both versions once more, and this time record states.
    window = range(decisive_place, decisive_place + LOOKAHEAD)
    switched = switched_off_after(places.index(decisive_place), window)
    recorded = observe(candidate.applied_to(program), _recorded_places(run, decisive_place, places[0]))
    if not recorded.fails:
        return None
    return _first_difference(recorded, switched, announced, window)


def _announced_run(
    program: Bundle, candidate: Candidate, observe: Observe, like: Observation
) -> Observation | None:
    """Return a run of the announced program that behaves `like` the plain changed program, if one does."""
    # Comparing evaluates a condition twice, which alters the run if the condition has side effects.
    for compares in (True, False):
        announced = observe(candidate.announced_in(program, compares=compares), NO_STATES)
        if _behaviour(announced) == _behaviour(like):
            return announced
    return None


def _switch_points(run: Observation, places: Sequence[int]) -> dict[_CallIdentity, int]:
    """Map the calls at `places` to their place. Of equal calls at one instant, only the first counts."""
    points: dict[_CallIdentity, int] = {}
    for place in places:
        call = run.calls[place]
        identity = _CallIdentity(call.event.node, call.clock_us or 0, arguments_text(call.event))
        points.setdefault(identity, place)
    return points


def _first_difference(
    run: Observation, switched: Observation, announced: Observation, window: range
) -> DecisiveStep | None:
    """Compare the changed program's `run` with one in which the change is `switched` off from `window` on."""
    places = _places_of_change(announced)
    background = run.background()
    written_value = run.harm.value if run.harm else ""
    comparison = CallComparison(SheetWording(written_value), background)

    for place, (changed, submitted) in enumerate(zip(run.calls, switched.calls, strict=False)):
        if changed.event != submitted.event:  # the runs have diverged
            return None
        if place not in window or place not in places:
            continue
        contrast = comparison.contrast(changed, submitted, run.calls[:place])
        if contrast is None:
            continue

        contrast["later"] = comparison.later_difference(run.calls[place:], switched.calls[place:])
        call = announced.calls[place]
        entries = _entries_with_change(call, background) if background else {}
        already_shown = _input_texts(call, list(entries.values()))
        return DecisiveStep(
            run=run,
            place=place,
            contrast=contrast,
            values=_values_read(call.reports, already_shown),
            submitted_state=submitted.state,
            first_place=places[0],
            is_decisive=switched.passes,
            entries=list(entries),
        )
    return None


def _places_of_change(announced: Observation) -> list[int]:
    return [place for place, call in enumerate(announced.calls) if TAKES_EFFECT in call.reports]


def _entries_with_change(call: HandlerCall, background: Background) -> dict[int, object]:
    """Return the log entries in whose application the change takes effect, by their index in the call.

    This is for programs that run on a replicated log from the lab, which `background` describes.
    """
    applied: list[object] = []
    affected = {}
    for effect in background.foreground(call.event, events_of(call.output, call.event.node)).effects:
        if effect.kind == "apply":
            applied += effect.data
        elif applied and effect.kind == "print" and effect.data.strip() == TAKES_EFFECT:
            affected[len(applied) - 1] = applied[-1]
    return affected


def _input_texts(call: HandlerCall, entries: Sequence[object]) -> set[str]:
    """Return the texts of the step's input, which the sheet need not repeat as a function's arguments.

    With several log entries, return nothing: only the arguments show which entry is meant.
    """
    if len(entries) > 1:
        return set()
    return {readable(value, RECEIVED_MAX) for value in entries or (call.event.peer, call.event.data)}


def _switch_offs(on: Sequence[_CallIdentity], off: Sequence[_CallIdentity]) -> dict[str, SwitchOff]:
    """Return where each node must switch, for the change to apply in the calls `on` but not in `off`."""
    last_times = {call.node: call.clock_us for call in on}
    switch_offs = {}
    for node, last_us in last_times.items():
        simultaneous = [call.arguments for call in off if call.node == node and call.clock_us == last_us]
        switch_offs[node] = SwitchOff(last_us, excluded_calls=simultaneous)
    return switch_offs


def _recorded_places(run: Observation, decisive_place: int, first_place: int) -> set[int]:
    """Choose the calls after which to record the state. Recording all of a long run is too costly."""
    chosen = {first_place}
    chosen.update(range(decisive_place - STATES_BEFORE, decisive_place + STATES_AFTER))
    chosen.update(range(len(run.calls) - STATES_BEFORE, len(run.calls)))

    # Add each node's boots, and its last call.
    latest_of_node: dict[str, int] = {}
    previous_on_same_node: dict[int, int] = {}
    for place, call in enumerate(run.calls):
        previous_on_same_node[place] = latest_of_node.get(call.event.node, place)
        latest_of_node[call.event.node] = place
        if call.event.kind == "start":
            chosen.add(place)
    chosen.update(latest_of_node.values())

    # The state before a call is the state after its node's previous call.
    return chosen | {previous_on_same_node[place] for place in chosen if place in previous_on_same_node}


def _harmless_count(total: int, fails: Callable[[int], bool]) -> int:
    """Return how often the change can take effect without a failure. It fails after `total` times."""
    harmless = 0
    harmful = total
    middle = 1  # the first time is often enough
    while harmful - harmless > 1:
        if fails(middle):
            harmful = middle
        else:
            harmless = middle
        middle = (harmless + harmful) // 2
    return harmless


def _blamed_place(run: Observation, places: Sequence[int]) -> int:
    """Return the place to blame for the failure, which is normally the last of `places`.

    The exception is a stall in which, say, the changed code ignores every retry. Answering even the last
    retry would end that stall, so bisection blames the last one. Blame the first similar step instead, from
    the last fault and the start of the stuck operation on.
    """
    if not (run.harm and run.harm.kind == NO_PROGRESS and run.simulation):
        return places[-1]
    faults = run.simulation.trace.of_kind("crash", "start", "net")
    since_us = faults[-1].time_us or 0
    if run.harm.witness:  # the stuck operation
        since_us = max(since_us, run.harm.witness.invoked_us or 0)
    last = run.calls[places[-1]].event

    def is_alike(place: int) -> bool:
        event = run.calls[place].event
        is_during_stall = (run.calls[place].clock_us or 0) >= since_us
        return is_during_stall and (event.node, type(event.data)) == (last.node, type(last.data))

    return next(filter(is_alike, places), places[-1])


def _harm_identity(run: Observation) -> tuple[object, ...] | None:
    """Identify the harm, so that bisection cannot drift to another failure."""
    harm = run.harm
    if harm and harm.kind == WRONG_RESULT and harm.witness:
        return harm.witness.client, harm.witness.key, harm.witness.result
    return (harm.kind == NO_PROGRESS, harm.value) if harm else None


def _behaviour(run: Observation) -> tuple[object, ...]:
    """Summarize a run without its prints, for a comparison."""
    harm_text = run.harm.text if run.harm else None
    calls = [(call.event, call.effects) for call in run.calls]
    return run.fails, harm_text, calls


def _values_read(reports: Sequence[str], known: Container[str]) -> list[str]:
    """Turn an announced call's printed lines into texts such as "request.id = 1, self.last = 1".

    The program prints ENTERS and a RECEIVES line for each argument, then EVALUATES and a READS line for each
    operand. Each TAKES_EFFECT gives one text with the latest of both, except the `known` arguments.
    """
    evaluations = []
    arguments: list[str] = []
    operands: list[str] = []
    for report in reports:
        if report == ENTERS:
            arguments = []
        elif report == EVALUATES:
            operands = []
        elif report.startswith(RECEIVES):
            _, _, value = report.partition(" = ")
            if value not in known:
                arguments.append(report.removeprefix(RECEIVES))
        elif report.startswith(READS):
            operands.append(report.removeprefix(READS))
        elif report == TAKES_EFFECT:
            evaluations.append(", ".join(dict.fromkeys(arguments + operands)))

    distinct = list(dict.fromkeys(filter(None, evaluations)))
    return distinct[:1] + [f"then {text}" for text in distinct[1:]]
