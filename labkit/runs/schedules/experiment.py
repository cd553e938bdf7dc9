"""``Experiment``, which starts, replays and judges untimed runs.

    experiment = Experiment(program, System.of(3, "Raft"))
    world, steps_taken, violation = experiment.replay(schedule)

``schedule_of`` extracts a schedule from any run.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from math import inf

from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import Program
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.nodes.trace import HANDLERS, Trace
from labkit.runs.derived_facts import Derive
from labkit.runs.runtime import Condition, Runtime
from labkit.runs.schedules.timing_feasibility import Pace
from labkit.runs.schedules.world import CheckedWorld, Duplicates, World

Judge = Callable[[Runtime], Violation | None]
"""A check on a finished run, usually on its history. It returns a violation or None."""


@dataclass(frozen=True, slots=True)
class Experiment:
    """The setup of a test that controls the order of events and has no clock.

    The ``derive`` functions extract facts from events for invariant checking (see ``nodes.facts``), and
    ``judge`` checks the finished run.
    """

    program: Program | type[Node]
    system: System
    derive: tuple[Derive, ...] = ()
    judge: Judge | None = None
    seed: object = 0

    # These restrict the replay of a failure from the timed simulator.
    pace: Pace | None = None  # the original run's timing bounds, which a shrunk schedule must satisfy
    copies_max: float = inf  # the limit on duplicate deliveries
    duplicates: Duplicates | None = None  # if set, only these messages may be duplicated
    gaps: bool = False  # whether a FIFO link may skip messages

    invariant: Condition | None = None  # tested in every state
    at_rest: Condition | None = None  # tested in the states in which nothing more can happen

    def __post_init__(self) -> None:
        if not isinstance(self.system, System):
            raise TypeError(f'expected a system such as System.of(3, "Server"), but got {self.system!r}')

    def verdict(self, run: Runtime) -> Violation | None:
        """Return the violation that occurred during the run, or else the result of ``judge``."""
        if run.violation:
            return run.violation
        return self.judge(run) if self.judge else None

    def world(self) -> World:
        """Start a run of this experiment, and return a ``World`` in which the caller chooses each step."""
        create: Callable[..., World] = World
        if self.invariant or self.at_rest:
            create = partial(CheckedWorld, invariant=self.invariant, at_rest=self.at_rest)
        return create(
            self.program,
            self.system,
            seed=self.seed,
            derive=self.derive,
            copies_max=self.copies_max,
            duplicates=self.duplicates,
            gaps=self.gaps,
        )

    def seeded(self, seed: object) -> Experiment:
        """Return a copy with another seed."""
        return replace(self, seed=seed)

    def replay(self, schedule: Iterable[ScheduleStep]) -> tuple[World, list[ScheduleStep], Violation | None]:
        """Replay `schedule`. Return the finished run, the steps taken and any violation.

        If a step's message is not in flight, a similar one is delivered (see ``World.perform``). Steps that
        match nothing are skipped.
        """
        world = self.world()
        taken = list(_perform_steps(world, schedule))
        verdict = self.verdict(world)
        world.close()
        return world, taken, verdict


def _perform_steps(world: World, schedule: Iterable[ScheduleStep]) -> Iterator[ScheduleStep]:
    for step in schedule:
        if world.violation:
            return
        taken = world.perform(step)
        if taken:
            yield taken


def schedule_of(trace: Trace) -> list[ScheduleStep]:
    """Extract the untimed schedule of a trace: its handler calls in order, without times or drops."""
    steps: list[ScheduleStep] = []
    latest_step: dict[NodeId, int] = {}
    crashed_in_handler: set[NodeId] = set()
    for event in trace:
        is_first_boot = event.kind == "start" and event.id <= 1  # the id of a start is the incarnation
        if event.kind == "crash" and event.data == "within":  # inside a handler
            if event.node in latest_step:
                index = latest_step[event.node]
                steps[index] = replace(steps[index], cut=event.id)  # the number of effects before the crash
            crashed_in_handler.add(event.node)
        elif event.kind == "start" and event.node in crashed_in_handler:
            crashed_in_handler.discard(event.node)  # the step that crashed includes the restart
        elif event.kind in HANDLERS and not is_first_boot:
            latest_step[event.node] = len(steps)
            steps.append(ScheduleStep(event.kind, event.node, event.peer, event.data))
    return steps
