"""Continue an untimed run without faults, to see how it ends.

A continuation models a network that has become fast: messages and operations go before timers. It ignores
the limits of the walk or search that it continues. It is one sample, so it cannot show that a run never ends.
"""

from collections.abc import Iterator
from typing import Any

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.runs.random_stream import Stream
from labkit.runs.runtime import Condition
from labkit.runs.schedules.world import Option, World

IDLE_STEPS_MAX = 4_000
"""A continuation gives up after this many steps in which no operation has begun."""
PHASE_STEPS = 200
"""After this many steps, timers change from a random order to the order of their deadlines, or back.

A random order soon reaches a long timeout. In the other order, heartbeats can keep a timeout from firing.
"""
STABLE_STEPS = 100
"""An endless run has *settled* once its condition has held for this many steps in a row."""
EARLY_TIMER_RATE = 0.02
"""The probability that a timer goes before the messages, so that an endless exchange cannot starve it."""


def continuation(world: World, seed: object) -> Iterator[ScheduleStep]:
    """Take steps and yield each, until the run is at rest, has a violation, or reaches IDLE_STEPS_MAX."""
    rng = Stream(seed, "continuation")
    clock = _TimerClock(world, rng)
    idle_steps = 0
    while idle_steps < IDLE_STEPS_MAX and not world.violation and (options := world.options()):
        prompt = world.options(timers=False)
        has_timers = len(options) > len(prompt)
        if has_timers and (not prompt or rng.chance(EARLY_TIMER_RATE)):
            timers = [option for option in options if option[0] == "timer"]
            follows_deadlines = idle_steps // PHASE_STEPS % 2 == 1
            step = ScheduleStep(*(clock.advance(timers) if follows_deadlines else rng.choice(timers)))
        else:
            step = ScheduleStep(*rng.choice(prompt))
        world.allow_steps(1)
        world.perform(step)
        idle_steps = 0 if step.kind == "invoke" else idle_steps + 1
        yield step


def settle(world: World, schedule: list[ScheduleStep], at_rest: Condition, seed: object) -> bool:
    """Continue a run, and add the steps to `schedule`. Return whether it has ended or settled."""
    idle_steps = 0
    stable_steps = 0
    for step in continuation(world, seed):
        schedule.append(step)
        idle_steps = 0 if step.kind == "invoke" else idle_steps + 1
        has_had_time_to_end = idle_steps > PHASE_STEPS
        stable_steps = stable_steps + 1 if has_had_time_to_end and _holds(at_rest, world) else 0
        if stable_steps == STABLE_STEPS:
            return True
    if world.violation or not world.options():
        return True
    at_rest(world)  # an exception that has lasted until now is a mistake in the condition
    return False


def _holds(at_rest: Condition, world: World) -> bool:
    try:
        return at_rest(world) is None
    except Exception:  # it is written for a finished run, and may read a result that does not exist yet
        return False


class _TimerClock:
    """Gives deadlines to the timers of an untimed run, as if messages took no time."""

    def __init__(self, world: World, rng: Stream) -> None:
        self._rows = world.trace.rows
        self._rng = rng
        self._rows_read = 0
        self._now_us = 0
        self._deadlines: dict[tuple[NodeId, Any], int] = {}  # by node and name

    def advance(self, timers: list[Option]) -> Option:
        """Move the clock to the earliest deadline of `timers`, and return that timer."""
        for _, kind, node, _, data, _ in self._rows[self._rows_read :]:
            if kind == "set_timer":
                name, least_us, most_us = data
                self._deadlines[node, name] = self._now_us + self._rng.between(least_us, most_us)
        self._rows_read = len(self._rows)

        earliest = min(timers, key=self._deadline_of)
        self._now_us = self._deadline_of(earliest)
        return earliest

    def _deadline_of(self, timer: Option) -> int:
        _, node, _, name = timer
        return self._deadlines[node, name]
