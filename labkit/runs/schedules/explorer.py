"""Random walks: run a system with its events in a random order.

Checks run many random schedules::

    experiment = Experiment(program, System.of(3, "Raft"))
    world, schedule = random_walk(experiment, seed=0, limits=Walk(restarts=1))
    violation = experiment.verdict(world)  # None if all invariants held
    world.close()

Random walks are cheap and good at finding unusual interleavings. A walk chooses each step either uniformly
from the enabled events, or by priority as in probabilistic concurrency testing (PCT, Burckhardt et al. 2010).
With PCT, each channel and timer has a random priority, and the enabled event with the highest priority runs.
At a few random steps, the chosen channel or timer drops to the lowest priority. PCT's probability bound needs
event chains of known length. Nodes give no such guarantee, so here PCT is only a heuristic.
A third order is in ``split_brain``.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace
from math import inf
from typing import Any, NamedTuple

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.runs.random_stream import DRAW_BITS, DRAW_RANGE, Stream
from labkit.runs.schedules.continuation import IDLE_STEPS_MAX, continuation
from labkit.runs.schedules.experiment import Experiment as Experiment
from labkit.runs.schedules.split_brain import SplitBrain
from labkit.runs.schedules.world import Option, World

# The probability of each fault at a step of a walk, while the walk's limits allow that fault.
DUPLICATE_RATE = 0.1  # a duplicate delivery
RESTART_RATE = 0.07
HANDLER_CRASH_RATE = 0.1  # a crash inside the step's handler

CRASH_EFFECTS_MAX = 4
"""Such a crash comes after fewer than this many of the handler's effects, such as sends and saves."""
PRIORITY_RANGE = 1 << 30


@dataclass(frozen=True, slots=True)
class Walk:
    """Limits on a random schedule's length, restarts, crashes inside handlers (``cuts``) and duplicates.

    At most ``timers`` timers fire in one schedule, and usually fewer, because constant timeouts would
    prevent any progress. If ``demotions`` is set, steps are chosen by random priority, as in probabilistic
    concurrency testing (PCT), and it is the number of random points at which a priority is lowered.

    In your own test, ``walks`` varies those of ``steps_max``, ``timers`` and ``demotions`` that you omit.
    Schedules grow to 240 steps, or to three times what the workload needs. Their order is uniform, or by
    priority, or delays the messages between two groups of nodes. In a lab's check, the defaults are 60 steps,
    12 timers and a uniform order.
    """

    steps_max: int | None = None
    restarts: int = 0
    cuts: int = 0
    duplicates: bool = False
    timers: int | None = None
    demotions: int | None = None


class Length(NamedTuple):
    """The numbers of steps and timers for a ``Walk`` that does not set them."""

    steps: int
    timers: int


SHORT = Length(steps=60, timers=12)
SLACK = 3
"""A walk may be this many times as long as a run without faults, retries and overtaking timers."""


def length_for_workload(experiment: Experiment) -> Length:
    """Measure one run without faults, and return a length that lets most walks get as far."""
    world = replace(experiment, invariant=None, at_rest=None).world()
    kinds = [step.kind for step in continuation(world, experiment.seed)]
    if world.options() and not world.violation:  # it is endless, so count up to its last operation
        kinds = kinds[:-IDLE_STEPS_MAX]
    world.close()
    return Length(max(SHORT.steps, SLACK * len(kinds)), max(SHORT.timers, SLACK * kinds.count("timer")))


ORDERS = ("uniform", "split brain", "priority", "split brain", "split brain", "priority", "split brain")
"""The orders that varied walks use in turn. Only a uniform one readily reorders the messages of a link."""
LONG_STEPS = 240
STEPS_PER_DEMOTION = (5, 10, 30)


def varied_walk(
    experiment: Experiment, seed: object, limits: Walk, needed: Length, number: int, count: int
) -> tuple[World, list[ScheduleStep]]:
    """Run walk `number` of `count`, with its own values for the `limits` that are None.

    No single choice finds most bugs. Short walks come first, because their failures are cheap to shrink.
    `needed` is the result of ``length_for_workload``.
    """
    shortest = max(SHORT.steps, needed.steps // 2)
    longest = max(LONG_STEPS, needed.steps)
    steps = shortest + (longest - shortest) * (number + 1) // count
    steps = steps if limits.steps_max is None else limits.steps_max

    order = ORDERS[number % len(ORDERS)] if limits.demotions is None else None
    if order == "priority":
        limits = replace(limits, demotions=steps // Stream(seed, "demotions").choice(STEPS_PER_DEMOTION))
    # The other orders prefer messages to timers, so many timers do not keep them from making progress.
    length = Length(steps, timers=needed.timers if order == "uniform" else max(needed.timers, steps))
    return random_walk(experiment, seed, limits, default=length, splits=order == "split brain")


def random_walk(
    experiment: Experiment,
    seed: object,
    limits: Walk,
    within: Callable[[NodeId, Mapping[str, Any]], bool] | None = None,
    default: Length = SHORT,
    *,
    splits: bool = False,
) -> tuple[World, list[ScheduleStep]]:
    """Run one random walk, until a violation, the step limit, or a state with no enabled event.

    The walk also ends before a step that takes its node to a state outside `within`, as in ``Bounds``.
    `default` replaces the limits that are None. With `splits`, ``SplitBrain`` chooses the steps.

    Return the world and the steps taken. The caller must call ``experiment.verdict(world)`` to check the run,
    and then ``world.close()``.
    """
    rng = Stream(seed, "walk")
    steps_max = default.steps if limits.steps_max is None else limits.steps_max
    timers_max = default.timers if limits.timers is None else limits.timers
    choose: Callable[[list[Option]], Option]
    choose = rng.choice if limits.demotions is None else _Priorities(rng, limits.demotions, steps_max).choose
    world = experiment.seeded(seed).world()
    world.allow_steps(steps_max)
    nodes = experiment.system.node_ids
    timers_left = rng.between(1, timers_max) if timers_max else 0
    restarts_left = limits.restarts
    split = SplitBrain(rng, world, steps_max) if splits else None
    choose_copy = world.choose_copy_by_link if split else world.choose_copy
    first_random_restart = steps_max // 2 if split else 0  # until then, they are kept for late messages
    handler_crashes_left = limits.cuts
    # Crashes are rarer in a walk that a long workload has stretched. Otherwise, they would all come early.
    crash_scale = SHORT.steps / steps_max if limits.steps_max is None else 1

    # This loop is hot, so it inlines ``rng.chance(rate)`` as ``bits(DRAW_BITS) < threshold``.
    bits = rng.bits
    duplicate_threshold = int(DUPLICATE_RATE * DRAW_RANGE)
    restart_threshold = int(RESTART_RATE * crash_scale * DRAW_RANGE)

    taken: list[ScheduleStep] = []
    for index in range(steps_max):
        options = world.options(timers=timers_left != 0)
        is_duplicate = limits.duplicates and bits(DRAW_BITS) < duplicate_threshold and world.has_copies
        is_stuck = not options and not restarts_left
        if world.violation or is_stuck:
            break

        may_restart = restarts_left and (index >= first_random_restart or not options)
        if may_restart and (bits(DRAW_BITS) < restart_threshold or not options):
            step = ScheduleStep("start", rng.choice(nodes))
        elif is_duplicate:
            step = ScheduleStep(*choose_copy(rng.below))
        elif split:
            step = ScheduleStep(*split.choose(options, may_restart=restarts_left > 0))
        else:
            step = ScheduleStep(*choose(options))

        if step.kind == "timer":
            timers_left -= 1
        elif step.kind == "start":
            restarts_left -= 1
        if handler_crashes_left and _draw_handler_crash(step, nodes, rng, crash_scale):
            handler_crashes_left -= 1
            step = ScheduleStep(
                step.kind, step.node, step.source, step.data, cut=rng.below(CRASH_EFFECTS_MAX)
            )

        performed = world.perform(step)
        assert performed is not None, f"{step} was offered but could not be taken"
        if within and not within(step.node, world.observe(step.node)):
            world.close()
            return _world_after(experiment.seeded(seed), taken), taken
        taken.append(performed)
    return world, taken


def _world_after(experiment: Experiment, schedule: list[ScheduleStep]) -> World:
    world = experiment.world()
    for step in schedule:
        world.perform(step)
    return world


def _draw_handler_crash(step: ScheduleStep, nodes: Collection[NodeId], rng: Stream, scale: float) -> bool:
    """Decide at random whether the node crashes inside this step. Clients never crash."""
    return step.kind != "invoke" and step.node in nodes and rng.chance(HANDLER_CRASH_RATE * scale)


class _Priorities:
    """PCT priorities of channels, timers and clients. A fired timer is demoted, to prevent starvation."""

    def __init__(self, rng: Stream, demotions: int, steps_max: int) -> None:
        self._rng = rng
        self._steps_taken = 0
        self._lowest = 0
        self._priorities: dict[Any, int] = {}
        self._demotion_steps = {rng.below(steps_max) for _ in range(demotions)}

    def choose(self, options: list[Option]) -> Option:
        """Return the option with the highest priority. Each priority is drawn on first use."""
        priorities = self._priorities
        highest = -inf
        for option in options:
            kind, node, source, data = option
            # A *chain* is the events that share a priority: those of one channel, timer or client.
            chain = (kind, node, data if kind == "timer" else source)
            priority = priorities.get(chain)
            if priority is None:
                priority = self._rng.below(PRIORITY_RANGE)
                priorities[chain] = priority
            if priority > highest:
                highest = priority
                best = option
                best_chain = chain
                best_kind = kind

        if self._steps_taken in self._demotion_steps or best_kind == "timer":
            self._lowest -= 1
            priorities[best_chain] = self._lowest
        self._steps_taken += 1
        return best
