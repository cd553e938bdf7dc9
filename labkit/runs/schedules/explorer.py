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
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from math import inf
from typing import Any

from labkit.nodes.message import NodeId
from labkit.nodes.schedule_step import ScheduleStep
from labkit.runs.random_stream import DRAW_BITS, DRAW_RANGE, Stream
from labkit.runs.schedules.experiment import Experiment as Experiment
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
    prevent any progress. Steps are chosen uniformly at random. If ``demotions`` is set, steps are chosen by
    random priority instead, as in probabilistic concurrency testing (PCT). ``demotions`` is the number of
    random points at which a priority is lowered.
    """

    steps_max: int = 60
    restarts: int = 0
    cuts: int = 0
    duplicates: bool = False
    timers: int = 12
    demotions: int | None = None


Choose = Callable[[list[Option]], Option]
"""Picks one of the enabled events. Each ``Option`` is a (kind, node, source, data) tuple."""


def random_walk(
    experiment: Experiment,
    seed: object,
    limits: Walk,
    within: Callable[[NodeId, Mapping[str, Any]], bool] | None = None,
) -> tuple[World, list[ScheduleStep]]:
    """Run one random walk, until a violation, the step limit, or a state with no enabled event.

    The walk also ends before a step that takes its node to a state outside `within`, as in ``Bounds``.

    Return the world and the steps taken. The caller must call ``experiment.verdict(world)`` to check the run,
    and then ``world.close()``.
    """
    rng = Stream(seed, "walk")
    choose = _strategy(rng, limits)
    world = experiment.seeded(seed).world()
    nodes = experiment.system.node_ids
    timers_left = _draw_timer_count(rng, limits)
    restarts_left = limits.restarts
    handler_crashes_left = limits.cuts

    # This loop is hot, so it inlines ``rng.chance(rate)`` as ``bits(DRAW_BITS) < threshold``.
    bits = rng.bits
    duplicate_threshold = int(DUPLICATE_RATE * DRAW_RANGE)
    restart_threshold = int(RESTART_RATE * DRAW_RANGE)

    taken: list[ScheduleStep] = []
    for _ in range(limits.steps_max):
        options = world.options(timers=timers_left != 0)
        is_duplicate = limits.duplicates and bits(DRAW_BITS) < duplicate_threshold and world.has_copies
        is_stuck = not options and not restarts_left
        if world.violation or is_stuck:
            break

        if restarts_left and (bits(DRAW_BITS) < restart_threshold or not options):
            restarts_left -= 1
            step = ScheduleStep("start", rng.choice(nodes))
        elif is_duplicate:
            step = ScheduleStep(*world.choose_copy(rng.below))
        else:
            step = ScheduleStep(*choose(options))

        if step.kind == "timer":
            timers_left -= 1
        if handler_crashes_left and _draw_handler_crash(step, nodes, rng):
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


def _strategy(rng: Stream, limits: Walk) -> Choose:
    """Return the function that chooses among the enabled events: uniformly, or by PCT."""
    if limits.demotions is None:
        return rng.choice
    return _Priorities(rng, limits).choose


def _draw_timer_count(rng: Stream, limits: Walk) -> int:
    return rng.between(1, limits.timers) if limits.timers else 0


def _draw_handler_crash(step: ScheduleStep, nodes: Collection[NodeId], rng: Stream) -> bool:
    """Decide at random whether the node crashes inside this step. Clients never crash."""
    return step.kind != "invoke" and step.node in nodes and rng.chance(HANDLER_CRASH_RATE)


class _Priorities:
    """PCT priorities of channels, timers and clients. A fired timer is demoted, to prevent starvation."""

    def __init__(self, rng: Stream, limits: Walk) -> None:
        self._rng = rng
        self._steps_taken = 0
        self._lowest = 0
        self._priorities: dict[Any, int] = {}
        self._demotion_steps = {rng.below(limits.steps_max) for _ in range(limits.demotions or 0)}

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
