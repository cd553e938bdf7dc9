"""Running a scenario in the simulator, with a recorded run in place of a store that is not built."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from given import PLACES, STORES, contents, plain_history, play

from experiments import recordings
from experiments.scenarios import Call, Scenario
from experiments.stores import Store, store_named
from labkit import History, Operation, Simulation
from labkit.testing import ignored, one_way_ms

LOCAL_MS = (0.5, 1.0)
"""The one-way delay within a region."""


@dataclass(frozen=True)
class Run:
    """The result of one scenario on one store."""

    store: str
    scenario: Scenario
    history: History
    contents: Mapping[str, str]
    """The final state of each replica, as text."""
    recorded_because: str = ""
    """Empty for a live run; otherwise the reason why a recording is shown."""

    def encoded(self) -> dict[str, Any]:
        """The run as plain JSON values."""
        names = [name for name in Operation.__match_args__ if name != "arrived_us"]  # the lab never reads it
        rows = [[getattr(op, name) for name in names] for op in self.history]
        return {"operations": rows, "contents": dict(self.contents)}


def run_scenario(store: str, scenario: Scenario) -> Run:
    """Simulate a scenario on the store with this name, or load its recording if the store cannot run."""
    with ignored():  # a run that stops at an unwritten exercise is replaced below
        simulation = simulate(store_named(store), scenario)
    if simulation.violation is None:
        return Run(store, scenario, plain_history(simulation.history), contents(simulation))
    reason = recordings.reason_for(simulation.violation)
    recorded = recordings.load(store, recordings.key_of(scenario), reason)
    history = History([Operation(*row) for row in recorded["operations"]])
    return Run(store, scenario, history, recorded["contents"], reason)


def run_stores(scenario: Scenario, stores: Iterable[str] = STORES) -> dict[str, Run]:
    """Run one scenario on several stores; by default on everything in ``STORES``."""
    return {store: run_scenario(store, scenario) for store in stores}


def captions(runs: Iterable[Run]) -> list[str]:
    """Lines that say which of these runs are live and which are recorded."""
    return recordings.provenance((run.store, run.recorded_because) for run in runs)


def simulate(store: Store, scenario: Scenario) -> Simulation:
    """The finished simulation; its ``violation`` is set if a node could not continue."""
    workload = {
        client: [_call(store, call) for call in scenario.workload.get(client, ())]
        for client in scenario.clients
    }
    return play(
        store.classes,
        workload,
        cut_ms=None,
        until_ms=scenario.until_ms,
        gap_ms=scenario.gap_ms,
        script=partial(_plan, store, scenario),
    )


def _call(store: Store, call: Call) -> Call:
    return (store.operation(str(call[0])), *call[1:])


def _plan(store: Store, scenario: Scenario, simulation: Simulation) -> None:
    for time_ms, client, call in scenario.schedule:
        simulation.at(time_ms, simulation.invoke, client, *_call(store, call))
    for time_ms, client, replica in scenario.moves:
        simulation.at(time_ms, _move, simulation, client, replica)
    if scenario.partition_ms is not None:
        start_ms, end_ms = scenario.partition_ms
        members = [id for id, _ in simulation.system.members if id not in scenario.unaffected]
        simulation.at(start_ms, simulation.partition, *sides(scenario, members)).at(end_ms, simulation.heal)


def sides(scenario: Scenario, members: list[str]) -> tuple[list[str], list[str]]:
    """The members that the partition cuts off, and the others."""
    cut_off = set(scenario.isolated_members)
    if "n1" in cut_off:  # a node without a region, such as the view service, runs in Amsterdam
        cut_off |= {id for id in members if "n" + id[1:] not in PLACES}
    return [id for id in members if id in cut_off], [id for id in members if id not in cut_off]


def _move(simulation: Simulation, client: str, home: str) -> None:
    delays = one_way_ms(PLACES)
    for replica in PLACES:
        delay_ms = LOCAL_MS if replica == home else (delays[home, replica], delays[home, replica] + 1)
        simulation.network.set_link(client, replica, delay_ms=delay_ms)
        simulation.network.set_link(replica, client, delay_ms=delay_ms)
