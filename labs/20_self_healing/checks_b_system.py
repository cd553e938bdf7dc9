"""Public checks of part 20.H: the replication manager in a cluster, and the month with remediation."""

from __future__ import annotations

from collections.abc import Sequence

from given_b_chunks import (
    CLONE_MS,
    MANAGER,
    MAX_CONCURRENT_CLONES,
    READ_DEADLINE_MS,
    REPLICATION_FACTOR,
    ChunkData,
    CloneChunk,
    Read,
    chunkservers,
    replica_counts,
    storage_cluster,
)
from given_month import DAILY_BUDGET_S, REMEDIATION, run_month

from labkit import (
    Link,
    NodeId,
    Requirement,
    Simulation,
    System,
    Violation,
    Walk,
    checks,
    expect,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Program, Runtime, trial

GFS = "Ghemawat et al. 2003, section 4.3"


def no_replica_is_lost(run: Runtime) -> Violation | None:
    """No disk fails in these schedules, so only the manager can reduce the number of replicas."""
    for chunk, count in enumerate(replica_counts(run, servers=4, chunks=2)):
        if count < REPLICATION_FACTOR:
            what = f"chunk {chunk} has only {count} replicas left, although no disk has failed"
            return Violation("the manager deletes only excess replicas", what)
    return None


@checks("20.H", "no needed replica is deleted, in any schedule with false suspicions", points=2, source=GFS)
def never_deletes_needed_replicas(program: Program) -> None:
    nodes = dict.fromkeys(storage_cluster("", 4), "SmallChunkServer") | {MANAGER: "ReplicationManager"}
    limits = Walk(steps_max=120, timers=60, restarts=1, cuts=1, duplicates=True)
    walks(program, System.of(nodes), count=160, limits=limits, judge=no_replica_is_lost)


def no_read_is_late(run: Runtime) -> Violation | None:
    """Report the first late read, with the clones that it waited for."""
    served: list[tuple[NodeId, float]] = []  # (source, time) of each clone
    for event in run.trace:
        now_ms = (event.time_us or 0) / 1_000
        if event.kind == "send" and isinstance(event.data, ChunkData):
            served.append((event.node, now_ms))
        elif event.kind == "deliver" and event.node == "c1" and isinstance(event.data, Read):
            sent_ms = event.data.sent_ms
            if now_ms - sent_ms > READ_DEADLINE_MS:
                ahead = sum(source == event.peer and time_ms > sent_ms for source, time_ms in served)
                what = (
                    f"the read sent at {sent_ms:.0f} ms took {now_ms - sent_ms:.0f} ms, and its deadline is "
                    f"{READ_DEADLINE_MS} ms. It waited in {event.peer}'s queue behind {ahead} clones of "
                    f"{CLONE_MS} ms each, although max_clones is {MAX_CONCURRENT_CLONES}"
                )
                return Violation("repairs do not make client reads late", what)
    return None


def expect_three_replicas(run: Simulation) -> None:
    """Expect exactly three replicas of each chunk within 8 s."""
    for _ in range(32):
        counts = replica_counts(run.run(run.now_ms + 250))
        if set(counts) == {REPLICATION_FACTOR}:
            return
    chunk = next(chunk for chunk, count in enumerate(counts) if count != REPLICATION_FACTOR)
    expect(
        False,
        f"8 s after the last fault, chunk {chunk} has {counts[chunk]} replicas, expected 3",
        rule=Requirement("every chunk returns to three replicas once the faults end"),
    )


@checks(
    "20.H",
    "after crashes, every chunk returns to three replicas without delaying reads",
    points=3,
    source=GFS,
)
def repairs_without_harm(program: Program) -> None:
    def play(run: Simulation) -> None:
        rng = seeded_random(run.seed)
        lost, rebooted = rng.sample(chunkservers(run.system.node_ids), 2)
        run.at(500, run.crash, lost).at(rng.randint(500, 1_000), run.crash, rebooted)
        run.at(1_600, run.crash, MANAGER).at(1_700, run.restart, MANAGER).at(2_800, run.restart, rebooted)
        for time_ms in range(500, 2_801, 25):
            if run.run(time_ms).observe("c1").get("late_reads"):
                return  # so that the counterexample ends with the read that `no_read_is_late` reports
        expect_three_replicas(run)

    system = System.of(storage_cluster("ReplicationManager", reader=True))
    link = Link(delay_ms=(1, 5), loss=0.01)
    scenarios(program, system, play, runs=3, link=link, judge=no_read_is_late, needs=("restart",))


@checks("20.H", "a partition does not trigger mass re-replication", points=2)
def waits_out_a_partition(program: Program) -> None:
    def play(run: Simulation) -> None:
        unreachable = seeded_random(run.seed).sample(chunkservers(run.system.node_ids), 3)
        run.at(550, run.partition, [MANAGER], unreachable).run(2_000)
        clones = sum(isinstance(event.data, CloneChunk) for event in run.trace.of_kind("send"))
        expect(
            clones <= MAX_CONCURRENT_CLONES,  # the three suspicions do not begin at the same instant
            f"the manager started {clones} clones while it could not reach three of the six servers",
            look_at="plan_repairs",
        )
        run.heal()
        expect_three_replicas(run)

    system = System.of(storage_cluster("ReplicationManager"))
    scenarios(program, system, play, runs=2, link=Link(delay_ms=(1, 5)))


def expect_a_better_month(program: Program, controllers: Sequence[str]) -> None:
    """Each controller must help overall, and together they may not do much harm on any day."""
    costs = run_month(program, seeded_random().getrandbits(32), controllers)
    for day in sorted({cost.day for cost in costs}):
        today = [cost for cost in costs if cost.day == day]
        own, static = sum(cost.controlled_s for cost in today), sum(cost.static_s for cost in today)
        expect(
            own <= static + DAILY_BUDGET_S / 10,
            f"day {day} ({', '.join(cost.incident for cost in today)}) cost {own:.0f} s of outage, and "
            f"{static:.0f} s with the static baseline; expected at most {DAILY_BUDGET_S / 10:.1f} s more",
            look_at="the exercise of the controller or incident that the message names",
        )
    for controller in controllers:
        own = sum(cost.controlled_s for cost in costs if cost.controller == controller)
        static = sum(cost.static_s for cost in costs if cost.controller == controller)
        summary = f"{controller}: {own:.0f} s of outage, static baseline {static:.0f} s"
        expect(
            own < static,
            f"{summary}. The controller must do better over the month",
            look_at="the exercise of the controller or incident that the message names",
        )
        trial().evidence.append(summary)


@checks(
    "20.H",
    "remediation beats the static baseline over a month, and no day is much worse",
    points=3,
    fixed_seed=True,
)
def remediation_beats_the_baseline(program: Program) -> None:
    expect_a_better_month(program, REMEDIATION)
