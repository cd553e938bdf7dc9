"""Every runtime gives the same guarantees on the same small systems, and a real run can be replayed.

A run on real processes is recorded, converted to an untimed schedule (the events that each node handled, in
order), and replayed in the model checker's `World`. All nodes must end in the same state as in the real run.
"""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from labkit.cluster import Cluster, load_recording
from labkit.nodes.capture.print_capture import output_by_step
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import History
from labkit.nodes.inspection.containers import flatten_state, rebuild_state
from labkit.runs.schedules.experiment import Experiment, schedule_of
from labkit.runs.schedules.world import World
from labkit.runs.simulator.simulation import Simulation
from tests.conformance import programs
from tests.conformance.scenarios import ENDS, SCENARIOS, Look, Scenario

PROGRAM = LocalProgram(vars(programs)).with_own_values()
SETTLED_MS = 2_000

every_scenario = pytest.mark.parametrize("scenario", SCENARIOS, ids=[s.name for s in SCENARIOS])


def assert_outcome(scenario: Scenario, look: Look, violation: Violation | None, history: History) -> None:
    """Assert the outcome that every runtime must produce at the end of a scenario."""
    if scenario.broken:
        assert violation is not None
        assert scenario.broken in violation.what
        return
    assert violation is None
    assert (scenario.again if scenario.restart else scenario.done)(look)
    ends = [(op.f, op.outcome, op.result) for op in history]
    assert ends == (ENDS if scenario.calls else [])


@every_scenario
def test_the_simulator_conforms(scenario: Scenario) -> None:
    run = Simulation(PROGRAM, scenario.system, link=scenario.link)
    if scenario.cut is not None:
        run.at(400, run.crash_within, "n1", scenario.cut)
        run.at(600, run.restart, "n1")
    run.run(SETTLED_MS)
    if scenario.restart:
        assert scenario.done(run.observe)
        run.crash(scenario.restart)
        run.restart(scenario.restart)
        run.run(2 * SETTLED_MS)
    assert_outcome(scenario, run.observe, run.violation, run.history)


@every_scenario
def test_the_untimed_world_conforms(scenario: Scenario) -> None:
    world = World(PROGRAM, scenario.system)
    if scenario.cut is not None:
        assert world.perform(scenario.crash_step)
    exhaust(world)
    if scenario.restart:
        assert scenario.done(world.observe)
        world.perform(ScheduleStep("start", scenario.restart))
        exhaust(world)
    assert_outcome(scenario, world.observe, world.violation, world.history)


def exhaust(world: World) -> None:
    """Take steps, messages before timers, until only timeouts remain."""
    while not world.violation:
        steps = [s for s in world.steps() if s.data not in ("late", "old") or should_fire(s, world)]
        if not steps:
            return
        world.perform(steps[0])


def should_fire(step: ScheduleStep, world: World) -> bool:
    """Return whether to fire a timer: a client's timeout once nothing else is enabled, a long timer never."""
    return step.data == "late" and not any(other.data != "late" for other in world.steps())


@contextmanager
def running(scenario: Scenario, launcher: str) -> Iterator[Cluster]:
    with Cluster(scenario.role, scenario.system, launcher=launcher, link=scenario.link) as cluster:
        yield cluster


async def run_scenario(scenario: Scenario, cluster: Cluster) -> None:
    """Run the scenario on real processes."""
    if scenario.cut is not None:
        cluster.crash_within("n1", scenario.cut)
        await cluster.until(lambda: not cluster.is_up("n1"), 20)
        cluster.restart("n1")
    done = (lambda: cluster.violation) if scenario.broken else (lambda: scenario.done(cluster.observe))
    await cluster.until(done, 20)
    if scenario.restart:
        cluster.crash(scenario.restart)
        assert not cluster.is_up(scenario.restart)
        assert cluster.observe(scenario.restart) == {}
        cluster.restart(scenario.restart)
        await cluster.until(lambda: scenario.again(cluster.observe), 20)
    await cluster.until(lambda: cluster.finished or cluster.violation, 20)


def assert_conforms(scenario: Scenario, launcher: str, path: Path) -> None:
    with running(scenario, launcher) as cluster:
        asyncio.run(run_scenario(scenario, cluster))
        assert_outcome(scenario, cluster.observe, cluster.violation, cluster.history)
        cluster.save_recording(path)
        cluster.close()
        assert_replay_matches(scenario, path)


def assert_replay_matches(scenario: Scenario, path: Path) -> None:
    """Assert that the recording has the same outcome, and an untimed replay ends in the same states."""
    recording = load_recording(path, PROGRAM.classes)
    assert_outcome(scenario, recording.observe, recording.violation, recording.history)
    schedule = schedule_of(recording.trace)
    world, taken, _ = Experiment(PROGRAM, scenario.system).replay(schedule)
    if not scenario.broken:
        assert taken == schedule
        views = {id: world.observe(id) for id, _ in scenario.system.members}
        for id, view in views.items():  # a cluster gives other objects than containers as text
            assert rebuild_state(*flatten_state(view)) == recording.observe(id)


@pytest.mark.slow
@every_scenario
def test_the_subprocess_cluster_conforms(scenario: Scenario, tmp_path: Path) -> None:
    assert_conforms(scenario, "subprocess", tmp_path / "run.json")


@pytest.mark.ray
@pytest.mark.slow
@every_scenario
def test_the_ray_cluster_conforms(scenario: Scenario, tmp_path: Path) -> None:
    assert_conforms(scenario, "ray", tmp_path / "run.json")


@pytest.mark.slow
def test_random_numbers_are_the_same_in_the_simulator_and_on_real_processes() -> None:
    (scenario,) = (s for s in SCENARIOS if s.role is programs.Dicing)
    run = Simulation(PROGRAM, scenario.system).run(100)
    with running(scenario, "subprocess") as cluster:
        asyncio.run(run_scenario(scenario, cluster))
        assert cluster.observe("n2") == run.observe("n2")
        assert cluster.observe("n1") != run.observe("n1"), "a new life has new dice"


@pytest.mark.slow
def test_prints_are_traced_in_order_with_other_effects() -> None:
    (scenario,) = (s for s in SCENARIOS if s.role is programs.Speaking)
    with running(scenario, "subprocess") as cluster:
        asyncio.run(cluster.until(lambda: cluster.trace.of_kind("save"), 20))
        told = [(e.kind, e.data) for e in cluster.trace if e.node == "n1"]
    with output_by_step():
        run = Simulation(cluster.program, scenario.system).run(100)
    assert told == [(e.kind, e.data) for e in run.trace if e.node == "n1"]
    assert [data for kind, data in told if kind == "print"] == ["one", "two 2"]
