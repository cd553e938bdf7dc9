"""Add a group to a real cluster under load, kill a leader during the migration, and record such a run."""

from __future__ import annotations

import os
import random
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import Any

from checks.histories import as_list_appends
from given import CONTROLLER, SHARDS, Config, StoreClient, VRCommit

from labkit import Link, Simulation, System, check_isolation, start_cluster
from labkit.testing import ENDS, Bundle, LocalProgram, Recording, Trace, load_recording, watched
from support.traces import (
    configurations,
    in_transit,
    installed,
    is_report,
    latest_leader,
    time_ms,
    view_starts,
)

RECORDING = Path(__file__).parents[1] / "recorded" / "leader_killed_during_migration.json"
ROLES = {
    group + letter: "Controller" if group == CONTROLLER else "ShardServer"
    for group in (CONTROLLER, "g1", "g2", "g3")
    for letter in "abc"
}
CLIENTS = {"c1": "shards that stay in g1", "c2": "shards that move", "c3": "transactions"}
ADMIN = "a1"
JOINS = (("join", None, ("g1", "g2")), ("join", None, ("g3",)))
DELAY_MS = (1, 5)
GAP_MS = 40
QUEUED = 12
"""How many operations each client has queued, so that it never waits for the notebook."""
STEADY_OPERATIONS = 15
"""How many operations each client completes before the join, and again after the migration."""
HOLD_MS = 2_000
"""The longest wait for the first shard from g1."""
NOTICE_MS = 200
"""A further wait, so that g2 has also learned of the new configuration and begun its handoff."""
POLL_MS = 50
SIMULATED_LIMIT_MS = 30_000
REAL_LIMIT_S = 120

Stage = tuple[str, Callable[[], bool]]
"""What the experiment waits for, in words and as a condition."""


def recorded_run() -> Recording:
    """Return the reference solution's run of `join_and_kill_leader`."""
    return load_recording(RECORDING)


def verdict(run: Any) -> Any:
    """Check a run's gets, appends and transactions for strict serializability."""
    history = run.history
    return check_isolation(as_list_appends(history), "strict serializable")


def describe(run: Any) -> None:
    """Print what the joins and the crash did, and how many operations completed."""
    for _, config in configurations(run):
        print(f"Owners of shards 0 to 9 in configuration {config.number}: {' '.join(config.shards)}")
    for crash in run.trace.of_kind("crash"):
        moves = [f"{one.shard} (from {one.source})" for one in in_transit(run, time_ms(crash))]
        print(f"Killed {crash.node}. Shards in transit at that moment: {', '.join(moves) or 'none'}.")
    outcomes = [one.outcome for one in run.history if one.client != ADMIN]
    print(f"{outcomes.count('ok')} of {len(outcomes)} operations completed.")


class Experiment:
    """The clients' load and the faults, for a simulation or a cluster.

    `configs` are the two configurations that the joins will create. They determine each client's keys.
    `relayed` is for a design that moves shards through the controller: g2's messages to it are dropped too.
    """

    def __init__(self, run: Any, configs: list[Config], transactions: bool, relayed: bool = False) -> None:
        self.relayed = relayed
        self.run, self.transactions = run, transactions
        owners = list(enumerate(zip(configs[0].shards, configs[1].shards, strict=True)))
        self.staying = [shard for shard, (old, new) in owners if old == new == "g1"]
        self.moving = [shard for shard, (old, new) in owners if old != new]
        self.random = random.Random(0)
        self.invoked = Counter[str]()
        self.keys: set[str] = set()
        self.appends = 0

    def stages(self) -> Iterator[Stage]:
        """Run the experiment. The caller advances the run until each yielded condition is true."""
        # Cut links hold the migration open, because it could otherwise finish between two polls.
        for one, other in product("abc", repeat=2):
            self.run.cut(f"g2{one}", f"g3{other}")
        self._invoke(ADMIN, *JOINS[0])
        yield "the first join", self._is_idle
        yield "operations before the migration", self._steady_load()
        for one, other in product("abc", repeat=2) if self.relayed else ():
            self.run.cut(f"g2{one}", CONTROLLER + other)
        self._invoke(ADMIN, *JOINS[1])
        yield "the second join", self._under_load(lambda: self._completed()[ADMIN] == 2)
        end_ms = self.run.now_ms + HOLD_MS
        yield "a shard", self._under_load(lambda: installed(self.run, "g3") or self.run.now_ms > end_ms)
        kill_ms = self.run.now_ms + NOTICE_MS
        yield "the time of the crash", self._under_load(lambda: self.run.now_ms >= kill_ms)
        self.run.crash(latest_leader(self.run, "g2"))
        self.run.heal()
        yield "the migration", self._under_load(lambda: installed(self.run, "g3") >= {*self.moving})
        yield "operations after the migration", self._steady_load()
        yield "the queued operations", self._is_idle
        for client in CLIENTS:  # a final read of every key exposes lost and repeated appends
            for key in sorted(key for key in self.keys if key.startswith(client)):
                self._invoke(client, "get", key)
        yield "the final reads", self._is_idle

    def _steady_load(self) -> Callable[[], bool]:
        before = self._completed()
        return self._under_load(
            lambda: min((self._completed() - before)[client] for client in CLIENTS) >= STEADY_OPERATIONS
        )

    def _under_load(self, condition: Callable[[], object]) -> Callable[[], bool]:
        def refill_and_test() -> bool:
            completed = self._completed()
            for client in CLIENTS:
                for _ in range(QUEUED - self.invoked[client] + completed[client]):
                    self._invoke(client, *self._next_operation(client))
            return bool(condition())

        return refill_and_test

    def _next_operation(self, client: str) -> tuple[Any, ...]:
        if client == "c3" and self.transactions:
            return "txn", None, tuple(self._step(client, one) for one in self.random.sample(range(SHARDS), 2))
        shards = {"c1": self.staying, "c2": self.moving}.get(client) or range(SHARDS)
        return self._step(client, self.random.choice(shards))

    def _step(self, client: str, shard: int) -> tuple[str, str, str | None]:
        self.keys.add(key := f"{client}/{shard}")
        if self.random.random() < 0.5:
            return "get", key, None
        self.appends += 1
        return "append", key, f"{self.appends} "

    def _invoke(self, client: str, *operation: Any) -> None:
        self.invoked[client] += 1
        self.run.invoke(client, *operation)

    def _completed(self) -> Counter[str]:
        return Counter(one.client for one in self.run.history if one.outcome == "ok")

    def _is_idle(self) -> bool:
        return self._completed() == self.invoked


def _simulation(project: Any) -> Simulation:
    program = LocalProgram.of(project.Controller, project.ShardServer, StoreClient)
    workload = dict.fromkeys((ADMIN, *CLIENTS), ())
    system = System.of(ROLES, client="StoreClient", workload=workload, gap_ms=GAP_MS)
    return Simulation(program, system, link=Link(delay_ms=DELAY_MS), events_max=300_000)


def _play(run: Simulation, stages: Iterator[Stage]) -> str:
    """Simulate the stages. Return what went wrong, or an empty string."""
    with watched():
        for what, is_done in stages:
            end_ms = run.now_ms + SIMULATED_LIMIT_MS
            while not is_done():
                if violation := run.run(run.now_ms + POLL_MS).violation:
                    return violation.what
                if run.now_ms > end_ms:
                    return f"The run waited more than {SIMULATED_LIMIT_MS // 1000} s for {what}."
    return ""


def rehearse(project: Any, transactions: bool = True, relayed: bool = False) -> tuple[Simulation, str]:
    """Run the experiment in the simulator. Return the run, and what went wrong or an empty string."""
    joins = _simulation(project)
    for join in JOINS:
        joins.invoke(ADMIN, *join)
    if problem := _play(joins, iter([("two configurations", lambda: len(configurations(joins)) == 2)])):
        return joins, problem
    run = _simulation(project)  # the controller is deterministic, so it creates the same configurations
    return run, _play(run, Experiment(run, _configs(joins), transactions, relayed).stages())


def is_relayed(run: Any) -> bool:
    """Whether g2's shards reached g3 before the crash, although the links between them were cut."""
    crashes = run.trace.of_kind("crash")
    return any(all(move.source != "g2" for move in in_transit(run, time_ms(one))) for one in crashes)


def _configs(run: Any) -> list[Config]:
    return [config for _, config in configurations(run)]


async def join_and_kill_leader(project: Any, transactions: bool = True) -> Any:
    """Add g3 to a loaded cluster, kill g2's leader while shards move, and return the finished run.

    `project` is the result of `load_project()`. Without `transactions`, c3 sends single-key commands too.
    If the experiment fails in the simulator, no processes are started, and the result is that simulated run.
    """
    rehearsal, problem = rehearse(project, transactions)
    if relayed := is_relayed(rehearsal):
        rehearsal, problem = rehearse(project, transactions, relayed)
    if problem:
        print(problem)
        print("That happened in the simulator, so no processes were started. The cells below show that run.")
        print("Pass milestone 5 first, or milestone 4 and use transactions=False.")
        return rehearsal
    cluster = start_cluster(
        project.ShardServer,
        ROLES,
        client=StoreClient,
        workload=dict.fromkeys((ADMIN, *CLIENTS), ()),
        gap_ms=GAP_MS,
        recorded=RECORDING.stem,
        delay_ms=DELAY_MS,
    )
    if cluster.is_closed:  # this platform cannot start processes, so start_cluster returned the recording
        return cluster
    with cluster:
        for what, is_done in Experiment(cluster, _configs(rehearsal), transactions, relayed).stages():
            try:
                await cluster.until(is_done, timeout_s=REAL_LIMIT_S)
            except TimeoutError:
                print(f"The run waited more than {REAL_LIMIT_S} s for {what}. Look at it with debug(...).")
                break
            if cluster.violation:
                print(f"The run stopped: {cluster.violation.what}")
                break
    if os.environ.get("LABKIT_RECORD") == "1":
        _redacted(cluster.recording()).save(RECORDING)
    return cluster


def _redacted(recording: Recording) -> Recording:
    """Keep the clients' events, each view's leader, and the arrivals of shards.

    Log entries, messages between groups, storage and timers would reveal a solution.
    """
    clients = {*recording.system.client_ids}
    first_of_view = {(send.node, send.id) for send in view_starts(recording)}
    events = []
    for event in recording.trace:
        is_client_message = event.kind in ("send", "deliver", "drop") and {event.node, event.peer} & clients
        if is_client_message or event.kind in ("start", "crash", "invoke", *ENDS):
            events.append(event)
        elif event.kind == "send" and (event.node, event.id) in first_of_view:
            events.append(event._replace(data=VRCommit(event.data.view, event.data.commit)))  # no entries
        elif is_report(event):
            key, report = event.data
            if installs := tuple(change for change in report.changes if change.kind == "install"):
                events.append(event._replace(data=(key, replace(report, entry=None, changes=installs))))
    return replace(
        recording,
        bundle=Bundle(given=recording.bundle.given),
        trace=Trace(recording.trace.nodes, [event[:] for event in events]),
        observations={id: {} for id in recording.observations},
    )
