"""Replay a livelock that a search has found, and confirm that it is one.

A *lasso* is a schedule whose last steps form a cycle. It stands for the endless run that repeats this cycle.
"""

from contextlib import suppress
from dataclasses import dataclass, fields
from typing import Any, cast

from labkit.nodes.facts import Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.inspection.constants import Constants
from labkit.nodes.node import own_attributes
from labkit.runs.member import Member
from labkit.runs.model_checker.frozen import NotComparable, freeze
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.world import CheckedWorld, World

LIVELOCK = "at_rest must hold eventually"
"""The ``rule`` of a livelock's violation."""
LISTED_MAX = 6
"""The number of steps of a cycle that its violation names."""


@dataclass(frozen=True, slots=True)
class LassoExperiment(Experiment):
    """An experiment whose runs look for a livelock that begins after `cycle_start` steps."""

    cycle_start: int = 0

    def world(self) -> World:
        return LassoWorld(
            self.program,
            self.system,
            seed=self.seed,
            derive=self.derive,
            invariant=self.invariant,
            at_rest=self.at_rest,
            cycle_start=self.cycle_start,
        )


def with_cycle(experiment: Experiment, cycle_start: int | None) -> Experiment:
    """Return the experiment that replays a schedule, which is a lasso unless `cycle_start` is None."""
    if cycle_start is None:
        return experiment
    values = {field.name: getattr(experiment, field.name) for field in fields(Experiment)}
    return LassoExperiment(**values, cycle_start=cycle_start)


class LassoWorld(CheckedWorld):
    """A world on FIFO links that looks for a cycle which begins after `cycle_start` steps.

    It reports a livelock only if all of the following hold, so no schedule can produce a false one:

    - The run is back in the state in which the cycle began, with the same messages in flight.
    - The cycle has no fault, and is fair: it takes every step that is possible in any of its states.
    - ``at_rest`` fails in all its states.
    """

    def __init__(self, *arguments: Any, cycle_start: int, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._cycle_start = cycle_start
        self._constants = Constants()
        self._taken: list[ScheduleStep] = []
        self._first_state: object = None  # None if no cycle has begun, or if it cannot be a livelock
        self._possible: set[ScheduleStep] = set()  # in any state of the cycle
        self._in_cycle: set[ScheduleStep] = set()  # the steps taken since it began
        self._watch_cycle()

    def perform(self, step: ScheduleStep) -> ScheduleStep | None:
        taken = super().perform(step)
        if taken:
            self._taken.append(taken)
            if len(self._taken) > self._cycle_start:
                self._in_cycle.add(taken)
            self._watch_cycle()
        return taken

    def _watch_cycle(self) -> None:
        if len(self._taken) == self._cycle_start:
            self._first_state = self._state_now()
        if self._first_state is None or self._at_rest is None or self.violation:
            return
        failure = self._at_rest(self)
        if failure is None:
            self._first_state = None
            return
        self._possible.update(self.steps())
        if self._in_cycle and self._in_cycle == self._possible and self._state_now() == self._first_state:
            cycle = self._taken[self._cycle_start :]
            self._report_violation(LIVELOCK, _description(cycle, len(self._taken), failure))

    def _state_now(self) -> object:
        """Return everything that determines the run's future, or None if that cannot be compared."""
        with suppress(NotComparable):
            members = [_state_of(member, self._constants) for member in self._members.values()]
            return members, list(self._network.deliveries)
        return None


def _state_of(member: Member, constants: Constants) -> object:
    node = cast(Any, member.handle).node  # only a search finds a lasso, and it runs in this process
    attributes = freeze(own_attributes(node), node, constants[type(node)])
    workload = member.waiting, member.busy
    return attributes, dict(member.disk.fields), set(member.timers), node.random.count, workload


def _description(cycle: list[ScheduleStep], last: int, failure: Violation) -> str:
    numbers = f"steps {last - len(cycle) + 1} to {last} repeat" if len(cycle) > 1 else f"step {last} repeats"
    listed = "; ".join(map(str, cycle[:LISTED_MAX])) + ("; …" if len(cycle) > LISTED_MAX else "")
    return (
        f"livelock: {numbers} forever: {listed}\nat_rest fails in every state of this cycle: {failure.what}"
    )
