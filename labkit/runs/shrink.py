"""Counterexample minimization: delete steps from a schedule as long as it violates the same invariant.

This is delta debugging (Zeller & Hildebrandt 2002) on untimed schedules. It deletes chunks from the end
backwards, from halves down to single steps. If a step's message no longer exists, a replay delivers another
message of the same type (see ``world``). Requiring equal messages would prevent most deletions: removing one
election changes the term in every later message. The result is short, but not necessarily the shortest.

Shrinking adds no fault. Crashes can only be deleted, and a message may be duplicated only if the original run
duplicated a message of the same type on the same link. If the original run was timed and lost no message, the
result must not leave a message undelivered for longer than its link's maximum delay.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any

from labkit.nodes.counterexample import Counterexample, FormattedStep, Step
from labkit.nodes.effect_lines import Describer, effect_lines, skipped_effects, skipped_note
from labkit.nodes.facts import Violation
from labkit.nodes.formatting import state_changes
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.handle import origin
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.printing import bounded
from labkit.nodes.steps import steps_in
from labkit.nodes.trace import DATA, KIND, NODE, PEER
from labkit.runs.duplicates import duplicates_of
from labkit.runs.explorer import Experiment
from labkit.runs.replica_state import final_comparison
from labkit.runs.timing_feasibility import fits
from labkit.runs.world import World
from labkit.state.conflicts import Moment
from labkit.state.declaration import Snapshot
from labkit.state.diff import Change
from labkit.state.tables import Comparison
from labkit.state.values import MISSING

REPLAYS_MAX = 3_000
STEPS_MAX = 5_000
"""The maximum number of steps to shrink. Longer schedules, usually from endless runs, would take hours."""
TIMED_MAX, TIMED_RESULT_MAX = 400, 60
"""The maximum numbers of steps in the input and in the result of a second shrinking attempt.

If the first result violates the original run's timing bounds, a second attempt shrinks within those bounds.
"""
TAIL = 15
"""The number of steps to show if a run cannot be shrunk."""


@dataclass(frozen=True)
class _Goal:
    """The test that a candidate schedule must pass: it violates `rule`, with the same exception `cause`.

    A failure caused by reading the clock in an untimed replay does not count.
    """

    experiment: Experiment
    rule: str
    cause: str | None

    @without_collection()  # garbage collection is wasted here: the replay's objects are freed on return
    def attempt(self, schedule: Sequence[Step]) -> list[Step] | None:
        """Replay `schedule`. Return the steps taken if the failure is reproduced, otherwise None."""
        world, taken, violation = self.experiment.replay(schedule)
        if violation is None or violation.rule != self.rule or violation.reads_clock:
            return None
        if self.cause not in (None, origin(violation.what)):
            return None
        pace = self.experiment.pace
        return taken if pace is None or fits(world.trace, pace) else None


def shrink(
    experiment: Experiment, schedule: Sequence[Step], rule: str, cause: str | None = None
) -> list[Step] | None:
    """Return the shortest schedule found that still violates `rule`.

    Return None if `schedule` has more than STEPS_MAX steps, if the failure depends on timing and does not
    reproduce untimed, or if no short schedule satisfies the timing bounds in ``experiment.pace``. If `cause`
    is given, the failure must also be the same exception at the same line, as formatted by ``origin``.
    """
    experiment = _with_own_duplicates(experiment, schedule)
    goal = _Goal(replace(experiment, pace=None), rule, cause)
    best = goal.attempt(schedule) if len(schedule) <= STEPS_MAX else None
    if best is None:
        return None
    best = _without_cuts(goal, _shortest(goal, best))
    timed = _Goal(experiment, rule, cause)
    if experiment.pace and timed.attempt(best) is None:
        best = _shortest(timed, list(schedule)) if len(schedule) <= TIMED_MAX else []
        if not 0 < len(best) <= TIMED_RESULT_MAX:
            return None
    return _in_causal_order(timed, best)


def _with_own_duplicates(experiment: Experiment, schedule: Sequence[Step]) -> Experiment:
    """Return `experiment`, allowing only the duplicate deliveries in `schedule`. Keep any existing limit."""
    if experiment.duplicates is not None or len(schedule) > STEPS_MAX:
        return experiment
    return replace(experiment, duplicates=duplicates_of(experiment.replay(schedule)[0].trace))


def _shortest(goal: _Goal, best: list[Step]) -> list[Step]:
    """Delete client operations, then ever smaller chunks of steps, within about REPLAYS_MAX replays."""
    best = _without_calls(goal, best)
    replays, size = 0, max(1, len(best) // 2)
    needed: set[tuple[int, int]] = set()
    while replays < REPLAYS_MAX:
        shorter, used = _one_pass(goal, best, size, needed)
        replays += used
        if len(shorter) == len(best) and size == 1:
            break
        best, size = shorter, max(1, min(size // 2, len(shorter) // 2))
    return best


def _one_pass(
    goal: _Goal, best: list[Step], size: int, needed: set[tuple[int, int]]
) -> tuple[list[Step], int]:
    """Try deleting each chunk of `size` steps, last first. Return the result and the number of attempts.

    `needed` records the (start, end) of each chunk that cannot be deleted, so that it is not tried again.
    """
    end, replays = len(best), 0
    while end > 0:
        start = max(0, end - size)
        shorter = None if (start, end) in needed else goal.attempt(best[:start] + best[end:])
        needed.add((start, end))
        replays += 1
        if shorter is not None and len(shorter) < len(best):
            best, start = shorter, min(start, len(shorter))
            needed.clear()
        end = start
    return best, replays


def _without_calls(goal: _Goal, best: list[Step]) -> list[Step]:
    """Delete unneeded client operations, and with them the steps that they cause.

    Work backwards in batches that double after a success and halve after a failure. This leaves the same
    operations as deleting them one by one.
    """
    end, size = len(_calls(best)), 4
    while end > 0:
        gone = set(_calls(best)[max(0, end - size) : end])
        kept = [step for place, step in enumerate(best) if place not in gone]
        shorter = goal.attempt(kept)
        if shorter is not None:
            best, end, size = shorter, end - size, size * 2
        elif size > 1:
            size //= 2
        else:
            end -= 1
    return best


def _calls(schedule: list[Step]) -> list[int]:
    return [place for place, step in enumerate(schedule) if step.kind == "invoke"]


def _without_cuts(goal: _Goal, best: list[Step]) -> list[Step]:
    """Remove each mid-handler crash (a *cut*) if the failure still occurs without that crash."""
    for place, step in enumerate(best):
        if step.cut is not None:
            whole = [*best[:place], replace(step, cut=None), *best[place + 1 :]]
            taken = goal.attempt(whole)
            best = taken if taken is not None and len(taken) == len(best) else best
    return best


def _in_causal_order(goal: _Goal, best: list[Step]) -> list[Step]:
    """Reorder the steps for readability, so that the last step's causal past comes as late as possible.

    Keep the original order if the new one does not reproduce the failure.
    """
    before = _causes(goal.experiment, best)
    order: list[int] = []

    def visit(place: int) -> None:
        if place not in order:
            for cause in before[place]:
                visit(cause)
            order.append(place)

    last = _past(before, len(best) - 1)
    for place in range(len(best)):
        if place not in last:
            visit(place)
    for place in sorted(last):
        visit(place)
    ordered = [best[place] for place in order]
    return ordered if goal.attempt(ordered) == ordered else best


def _causes(experiment: Experiment, schedule: list[Step]) -> list[list[int]]:
    """List each step's happens-before predecessors: the node's previous step and the sending step."""
    world = experiment.world()
    last: dict[str, int] = {}
    sender: dict[tuple[str, str, object], int] = {}
    found: list[list[int]] = []
    for place, step in enumerate(schedule):
        mark = len(world.trace)
        causes = {last.get(step.node), sender.get((step.source or "", step.node, step.data))}
        found.append(sorted(cause for cause in causes if cause is not None))
        world.perform(step)
        last[step.node] = place
        for row in world.trace.rows[mark:]:
            if row[KIND] == "send":
                sender.setdefault((row[NODE], row[PEER], row[DATA]), place)
    world.close()
    return found


def _past(before: list[list[int]], place: int) -> set[int]:
    past: set[int] = set()
    ahead = [place] if place >= 0 else []
    while ahead:
        here = ahead.pop()
        if here not in past:
            past.add(here)
            ahead += before[here]
    return past


def replay_steps(
    experiment: Experiment, schedule: Sequence[Step]
) -> tuple[list[FormattedStep], Violation | None]:
    """Replay `schedule`, and annotate each step with its state changes, messages and output."""
    return _replayed(experiment, schedule)[:2]


def _replayed(
    experiment: Experiment, schedule: Sequence[Step]
) -> tuple[list[FormattedStep], Violation | None, Comparison | None]:
    """Like ``replay_steps``, and also compare the replicas after the last step."""
    world = experiment.world()
    states = {id: _state(world, id, Snapshot()) for id in world.trace.nodes}
    moments = [Moment(0, 0, id, state) for id, state in states.items()]
    formatted, last = list[FormattedStep](), None
    for step in schedule:
        if world.violation:
            break
        before, leaders, mark = states[step.node], _leaders(states), len(world.trace)
        storage = world.storage(step.node)
        if taken := world.perform(step):
            states[step.node] = after = _state(world, step.node, before)
            described = _formatted_step(world, taken, mark, storage, before, after)
            formatted.append(replace(described, leaders_before=leaders, leaders_after=_leaders(states)))
            moments.append(Moment(len(formatted), mark, step.node, after))
            last = taken, before
    violation = experiment.verdict(world)
    replicas = final_comparison(world, experiment.judge, violation, states, moments, last)
    world.close()
    return formatted, violation, replicas


def _state(world: World, id: str, previous: Snapshot) -> Snapshot:
    return snapshot_of(world.handle(id), previous) if world.is_up(id) else previous


def _leaders(states: Mapping[str, Snapshot]) -> tuple[str, ...]:
    return tuple(id for id, state in states.items() if state.display.leads)


def counterexample(
    experiment: Experiment, schedule: Sequence[Step], violation: Violation, *, check: str, seed: object
) -> Counterexample:
    """Shrink and annotate `schedule`, and return it as a ``Counterexample``.

    If it cannot be shrunk, keep only an excerpt of TAIL steps. ``setup["kind"]`` is then "run", which means
    that only the whole run can be replayed.
    """
    experiment = _with_own_duplicates(experiment, schedule)
    short = shrink(experiment, schedule, violation.rule, origin(violation.what))
    if short is None:
        formatted = [FormattedStep(step) for step in schedule[-TAIL:]]
        again = replicas = None
    else:
        formatted, again, replicas = _replayed(experiment, short)
    return Counterexample(
        check=check,
        rule=violation.rule,
        what=(again or violation).what,
        steps=tuple(formatted),
        events=len(schedule),
        seed=str(seed),
        setup=experiment.system.encoded()
        | {"kind": "run" if short is None else "schedule"}
        | ({"pace": list(experiment.pace)} if experiment.pace else {})
        | ({} if short is None else {"duplicates": [list(row) for row in experiment.duplicates or ()]}),
        replicas=replicas,
    )


def _formatted_step(
    world: World, step: Step, mark: int, storage: Mapping[str, Any], before: Snapshot, after: Snapshot
) -> FormattedStep:
    """Describe the step that begins at row `mark`. After a crash in the handler, it includes the restart."""
    calls = [call for call in steps_in(world.trace.last(len(world.trace) - mark)) if call.runs_handler]
    events = chain.from_iterable(call.effects for call in calls)
    effects = [event for event in events if event.kind != "drop"]
    if step.node in world.system.client_ids:
        state = state_changes(before, after, is_hidden=_is_bookkeeping, received=step.message)
    else:
        state = state_changes(before, after, received=step.message)
    lines = effect_lines(effects, Describer(storage, after.attributes))
    message_id = calls[0].event.id if step.kind == "deliver" else 0
    printed = bounded(effect.data for effect in effects if effect.kind == "print")
    note = skipped_note(skipped_effects(world.interrupted, calls[0].cut, step.node))
    return replace(FormattedStep.of(step, lines, state, message_id), note=note, printed=printed)


def _is_bookkeeping(change: Change) -> bool:
    """Whether a change to a client's state only updates a counter or clears a field."""
    return type(change.new) is int or change.new is None or change.new is MISSING


# Released names.
retell = replay_steps
