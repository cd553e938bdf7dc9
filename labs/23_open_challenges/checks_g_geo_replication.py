"""Public checks for challenge 23.7, low-latency geo-replicated storage."""

from __future__ import annotations

from collections import Counter
from functools import partial
from itertools import permutations
from statistics import fmean

from checks import (
    FIVE_NODES,
    UNUSUAL_STRINGS,
    Call,
    Costs,
    Samples,
    call,
    connect_clients,
    crash_for,
    drive,
    end_ms,
    expect_reply,
    finish_operations,
    partition_for,
    peer_messages,
    random_for,
    run_scenario,
    start_ms,
    system_of,
    wait,
)
from given import home_of
from given_g_geo_replication import round_trip_ms

from labkit import (
    History,
    NodeId,
    Register,
    Requirement,
    Simulation,
    System,
    check_linearizable,
    checks,
    expect,
    seeded_random,
)
from labkit.testing import Program, Undecided, subjects_of

GEO_SYSTEM = system_of(FIVE_NODES, "GeoNode", "SingleAttemptClient", FIVE_NODES)
OUTAGE_MS, RECOVERY_MS = 1_500, 1_000


def shared_system(node: NodeId) -> System:
    """Return a system with one client in each region, followed by two more at `node`."""
    return system_of(FIVE_NODES, "GeoNode", "SingleAttemptClient", (*FIVE_NODES, node, node))


class Regions:
    """The workload and the faults of one run."""

    def __init__(self, run: Simulation, keys: int, write_fraction: float) -> None:
        self.run, self.rng = run, random_for(run)
        self.keys, self.write_fraction = [f"k{number}" for number in range(1, keys + 1)], write_fraction
        self.faults: list[tuple[float, float]] = []
        self._writes = 0
        connect_clients(run)
        for source, destination in permutations(FIVE_NODES, 2):
            self.set_delay(source, destination, 0)
        for node in FIVE_NODES:
            run.set_clock(node, skew_ms=self.rng.uniform(0, 5_000), drift_ppm=self.rng.randint(-100, 100))

    def set_delay(self, source: NodeId, destination: NodeId, extra_ms: float) -> None:
        one_way_ms = round_trip_ms(source, destination) / 2
        delay_ms = (one_way_ms + extra_ms, 1.1 * one_way_ms + extra_ms)
        self.run.network.set_link(source, destination, delay_ms=delay_ms)

    def new_write(self, key: str) -> Call:
        self._writes += 1
        return "write", key, f"v{self.rng.randrange(10, 100)}x{self._writes}"

    def next_call(self, _client: NodeId) -> Call:
        key = self.rng.choice(self.keys)
        return self.new_write(key) if self.rng.random() < self.write_fraction else ("read", key, None)

    def work(self, duration_ms: float) -> None:
        drive(self.run, self.rng, duration_ms, 100, self.next_call)

    def outage(self, kind: str, node: NodeId, at_ms: float, duration_ms: float = OUTAGE_MS) -> None:
        """Schedule a crash or a partition of one region."""
        self.faults.append((at_ms, at_ms + duration_ms))
        if kind == "crash":
            crash_for(self.run, node, at_ms, duration_ms)
        else:
            partition_for(self.run, [node], at_ms, duration_ms)

    def delay_messages(self, source: NodeId, spared: NodeId, extra_ms: float) -> None:
        """From now on and for 1.5 s, delay a region's messages to all others but one."""
        now_ms = self.run.now_ms
        self.faults.append((now_ms, now_ms + OUTAGE_MS + extra_ms))
        for destination in (node for node in FIVE_NODES if node not in (source, spared)):
            self.set_delay(source, destination, extra_ms)
            self.run.at(now_ms + OUTAGE_MS, self.set_delay, source, destination, 0)

    def expect_correct(self) -> None:
        """Read in every region once the faults are over. Then check liveness and linearizability."""
        run = self.run
        finish_operations(run)
        wait(run, max([0, *(end + RECOVERY_MS + 1 - run.now_ms for _, end in self.faults)]))
        for client in run.system.client_ids:
            call(run, client, "read", self.rng.choice(self.keys))
        for op in (op for op in run.history if op.outcome != "ok"):
            if not any(
                start <= end_ms(op) and start_ms(op) <= end + RECOVERY_MS for start, end in self.faults
            ):
                expect_reply(op, ", although there was no fault")
        expect_linearizable(run.history)


def expect_linearizable(history: History) -> None:
    judgement = check_linearizable(history, Register())
    if judgement.verdict == "unknown":
        raise Undecided(judgement.reason)
    reason, *timeline = str(judgement).split("\n\n")
    what = "\n".join([reason.partition(";")[0], *timeline[:1]])
    expect(
        judgement,
        what,
        about=subjects_of(judgement),
        safety=True,
        rule=Requirement("the history is linearizable"),
    )


@checks("23.7", "concurrent reads and writes of one key are linearizable", points=2)
def contended_key(program: Program) -> None:
    def play(run: Simulation) -> None:
        regions = Regions(run, keys=1, write_fraction=0.3)
        regions.work(4_000)
        regions.expect_correct()

    def simultaneous_writes(run: Simulation) -> None:
        regions, clients = Regions(run, keys=1, write_fraction=0), run.system.client_ids
        for key, first_value in zip(UNUSUAL_STRINGS, reversed(UNUSUAL_STRINGS), strict=True):
            run.invoke(clients[-1], "write", key, first_value)
            run.invoke(clients[-2], *regions.new_write(key))
            finish_operations(run)
            for client in clients[:5] * 2:
                run.invoke(client, "read", key)
            finish_operations(run)
        regions.expect_correct()

    run_scenario(program, GEO_SYSTEM, play, runs=3)
    run_scenario(program, shared_system(seeded_random().choice(FIVE_NODES)), simultaneous_writes, runs=2)


@checks("23.7", "reads are linearizable while a write has reached only some regions", points=2)
def delayed_write(program: Program) -> None:
    def play(run: Simulation, write_fraction: float) -> None:
        regions = Regions(run, keys=1, write_fraction=write_fraction)
        regions.work(500)
        for writer in run.system.client_ids:
            finish_operations(run)
            home = home_of(writer)
            spared = regions.rng.choice([node for node in FIVE_NODES if node != home])
            regions.delay_messages(home, spared, regions.rng.uniform(600, 1_000))
            run.invoke(writer, *regions.new_write("k1"))
            wait(run, 0)
            regions.work(2_800)
        regions.expect_correct()

    run_scenario(program, GEO_SYSTEM, partial(play, write_fraction=0), runs=2)
    run_scenario(program, GEO_SYSTEM, partial(play, write_fraction=0.15), runs=1)


@checks("23.7", "operations are linearizable while each region in turn is partitioned or down", points=2)
def regional_outages(program: Program) -> None:
    def write_during_outage(run: Simulation, kind: str) -> None:
        regions, clients = Regions(run, keys=1, write_fraction=0), run.system.client_ids
        for client in clients:
            regions.work(1_000)
            finish_operations(run)
            writer = regions.rng.choice([other for other in clients if other != client])
            regions.outage(kind, home_of(client), run.now_ms)
            run.invoke(writer, *regions.new_write("k1"))
            wait(run, 0)
            regions.work(OUTAGE_MS)
        regions.expect_correct()

    def rolling_restart(run: Simulation, read_meanwhile: bool) -> None:
        regions = Regions(run, keys=3, write_fraction=0.7)
        regions.work(1_500)
        finish_operations(run)
        regions.write_fraction = 0
        for node in regions.rng.sample(FIVE_NODES, 5):
            regions.outage("crash", node, run.now_ms, regions.rng.choice((20, 200)))
            if read_meanwhile:
                regions.work(700)
            else:
                wait(run, 700)
        regions.expect_correct()

    def restart_before_responses(run: Simulation) -> None:
        """Start an operation in each of two incarnations, so that the second gets the first's responses."""
        regions, (before, after) = Regions(run, keys=2, write_fraction=0), run.system.client_ids[-2:]
        for key in "k2", "k1", "k1":
            call(run, before, *regions.new_write(key))
        for first_call in ("read", "k1", None), regions.new_write("k1"):
            regions.outage("crash", home_of(before), run.now_ms, 5)
            wait(run, 310)
            run.invoke(before, *first_call)
            regions.outage("crash", home_of(before), run.now_ms + 2, 5)
            wait(run, 8)
            run.invoke(after, "read", "k2")
            finish_operations(run)
            wait(run, 310)
        regions.expect_correct()

    for node in seeded_random().sample(FIVE_NODES, 2):
        run_scenario(program, shared_system(node), restart_before_responses, runs=1)
    for kind in "partition", "crash":
        run_scenario(program, GEO_SYSTEM, partial(write_during_outage, kind=kind), runs=1)
    for reads in False, True:
        run_scenario(program, GEO_SYSTEM, partial(rolling_restart, read_meanwhile=reads), runs=1)


@checks("23.7", "a read-heavy workload is linearizable during an outage (the scored runs)", points=2)
def scored_latency(program: Program) -> Samples:
    def play(run: Simulation) -> Costs:
        regions = Regions(run, keys=12, write_fraction=0.05)
        rng, started = regions.rng, Counter[NodeId]()
        regions.outage(rng.choice(("crash", "partition")), rng.choice(FIVE_NODES), rng.uniform(1_000, 2_000))

        def next_call(client: NodeId) -> Call | None:
            started[client] += 1
            return regions.next_call(client) if started[client] <= 30 else None

        while min(started.values(), default=0) < 30:
            drive(run, rng, 100, 100, next_call)
        finish_operations(run)
        latencies = [end_ms(op) - start_ms(op) for op in run.history]
        messages = len(peer_messages(run))
        regions.expect_correct()
        return fmean(latencies), messages / len(latencies)

    return [run_scenario(program, GEO_SYSTEM, play, 4)]
