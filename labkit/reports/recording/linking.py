"""Complete recorded steps with what a run's trace knows: causes, faults, and the effects that took place."""

from collections.abc import Iterable, Sequence
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.trace import EFFECTS, Event, Trace
from labkit.reports.background import background_of
from labkit.reports.effect_lines import skipped_effects
from labkit.reports.recording.given_log import hide_given_log
from labkit.reports.recording.run_step import RunStep
from labkit.reports.steps import steps_in


def steps_of(trace: Trace, recorded: Sequence[RunStep]) -> list[RunStep]:
    """Return the steps of a timed run for a report: linked, marked, and without a given log's background."""
    steps = linked_steps(trace, recorded)
    mark_late(steps)
    if background := background_of(trace):  # the program runs on a given log
        hide_given_log(steps, background)
    mark_ticks(steps)
    mark_leaders(steps, trace)
    return steps


# -- Linking steps by cause ------------------------------------------------------------------------


def linked_steps(trace: Trace, recorded: Sequence[RunStep] | None = None) -> list[RunStep]:
    """Return a run's steps with their causes and lost messages, and the states of the `recorded` steps.

    A step is among the ``deliveries`` of the step that sent its message, or among the ``timeouts`` of the
    step that set its timer.
    """
    calls = [call for call in steps_in(trace) if call.runs_handler]
    if recorded is not None:
        del calls[len(recorded) :]  # the last handler may not have returned
    links = _Links()
    steps = []
    for index, call in enumerate(calls):
        effects = [event for event in call.effects if event.kind in EFFECTS and event.kind != "print"]
        step = RunStep(index + 1, call.event, [], row=call.row, effects=effects, crash_after_effects=call.cut)
        if recorded:
            _copy_results(recorded[index], step)
        links.add(step)
        steps.append(step)
    for drop in trace.of_kind("drop"):
        links.add_loss(drop)
    return steps


def _copy_results(recorded: RunStep, step: RunStep) -> None:
    step.requested_effects = recorded.requested_effects
    step.effects_lost_in_crash = skipped_effects(step.requested_effects, step.crash_after_effects, step.node)
    step.state_after = recorded.state_after
    step.has_state = recorded.has_state
    step.entry_states = recorded.entry_states


class _Links:
    """Links each step to its node's previous step, and to the step that caused it."""

    def __init__(self) -> None:
        self._latest: dict[NodeId, RunStep] = {}
        self._senders: dict[int, RunStep] = {}  # by message id
        self._timer_setters: dict[tuple[NodeId, Any], RunStep] = {}  # by node and timer name
        self._delivered: set[int] = set()

    def add(self, step: RunStep) -> None:
        event = step.event
        step.previous = self._latest.get(event.node)
        self._latest[event.node] = step
        if event.kind == "deliver":
            step.cause = self._senders[event.id]
            step.cause.deliveries.append(step)
            step.is_duplicate = event.id in self._delivered
            self._delivered.add(event.id)
        elif event.kind == "timer":
            step.cause = self._timer_setters[event.node, event.data]
            step.cause.timeouts.append(step)
        for effect in step.effects:
            if effect.kind == "send":
                self._senders[effect.id] = step
            elif effect.kind == "set_timer":
                timer_name = effect.data[0]
                self._timer_setters[event.node, timer_name] = step

    def add_loss(self, drop: Event) -> None:
        """Note a lost message, unless a copy of it arrived."""
        if drop.id in self._senders and drop.id not in self._delivered:
            self._senders[drop.id].lost.append(drop)


# -- Marking late messages, ticks and leaders ------------------------------------------------------

LATE_FACTOR = 5
"""A message is late if it took this many times as long as the median message."""


def mark_late(steps: list[RunStep]) -> None:
    """Set ``is_late`` on the steps that deliver a message.

    Call this before ``hide_given_log``, which replaces some causes.
    """
    deliveries = (step for step in steps if step.message_id)
    delays = {step: step.time_us - step.cause.time_us for step in deliveries if step.cause}
    # A message that a node sends to itself arrives at once, so it says nothing about the network.
    over_network = [delay_us for step, delay_us in delays.items() if step.event.peer != step.event.node]
    limit_us = LATE_FACTOR * median(over_network or delays.values() or [0])
    for step, delay_us in delays.items():
        step.is_late = delay_us > limit_us


def median(values: Iterable[float]) -> float:
    """Like ``statistics.median``. This package loads during a check, when a learner's file may shadow it."""
    ordered = sorted(values)
    return (ordered[(len(ordered) - 1) // 2] + ordered[len(ordered) // 2]) / 2


def mark_ticks(steps: list[RunStep]) -> None:
    """Set ``is_tick`` on each step.

    Call this after ``hide_given_log``, so that the log's own effects do not count.
    """
    for step in steps:
        step.is_tick = _is_tick(step)


def _is_tick(step: RunStep) -> bool:
    """Whether the step is a tick: a timer that sets itself again, and otherwise only changes numbers."""
    if step.event.kind != "timer" or step.crashes or len(step.effects) != 1:
        return False
    return step.sets_timer(step.event.data) and step.changes_only_numbers


def mark_leaders(steps: list[RunStep], trace: Trace) -> None:
    """Note on each step which running nodes declare themselves leaders, before and after it."""
    steps_by_row = {step.row: step for step in steps}
    leaders: tuple[NodeId, ...] = ()
    for row, (_, kind, node, *_) in enumerate(trace.rows):
        if step := steps_by_row.get(row):
            step.leaders_before = leaders
            leaders = _without(leaders, node)
            if step.state_after.display.leads:
                leaders = (*leaders, node)
            step.leaders_after = leaders
        elif kind == "crash":
            leaders = _without(leaders, node)


def _without(nodes: tuple[NodeId, ...], removed: NodeId) -> tuple[NodeId, ...]:
    return tuple(node for node in nodes if node != removed)
