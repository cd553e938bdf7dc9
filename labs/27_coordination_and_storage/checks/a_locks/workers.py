"""Public checks for part 27.L: the lock and the storage server together."""

from __future__ import annotations

from given_a_api import SESSION_TIMEOUT_MS, ZOOKEEPER
from given_a_files import FILE_STORE, edit_under_lock

from checks.a_locks.fencing import SEQUENCERS, WORKERS
from checks.progress import COMPLETES, within_limit
from labkit import Link, Simulation, System, checks, expect, scenarios
from labkit.testing import Program

SERVERS = {ZOOKEEPER: "ZooKeeper", FILE_STORE: "FencedStore"}
STALL_MS = 10_000


def perform(run: Simulation, work: dict[str, list[tuple[str, ...]]], paused: str = "") -> None:
    """Let these workers run their operations concurrently, and wait until all have ended."""
    total = len(run.history) + sum(map(len, work.values()))
    for worker, operations in work.items():
        for operation in operations:
            run.invoke(worker, *operation)

    def have_ended() -> bool:
        return sum(operation.returned_us is not None for operation in run.history) == total

    expect(
        within_limit(run, have_ended, STALL_MS, absent=[paused]),
        f"the operations of {', '.join(work)} did not all end within {STALL_MS:,} ms without lost messages",
        rule=COMPLETES,
    )


def expect_no_lost_update(run: Simulation) -> None:
    """Every read must contain the lines that the store had accepted before the read began."""
    writes = [op for op in run.history if op.result == "accepted"]
    for read in (op for op in run.history if op.f == "read" and isinstance(op.result, tuple)):
        for write in writes:
            expect(
                write.value in read.result or (write.returned or 0) > read.invoked,
                f"lost update: {write.client}'s line {write.value!r} was accepted, "
                f"but {read.client} later read {read.result}",
                about=(write, read),
                safety=True,
            )


def pause_holders(run: Simulation) -> None:
    for steps, (old, new) in ((2, WORKERS[:2]), (3, WORKERS[1:])):
        stale, fresh = edit_under_lock(f"{old} paused"), edit_under_lock(f"{new} took over")
        perform(run, {old: stale[:2]})
        run.pause(old)
        perform(run, {new: fresh[:steps]}, paused=old)
        run.crash(FILE_STORE)
        run.restart(FILE_STORE)
        run.resume(old)
        perform(run, {old: stale[2:]})
        perform(run, {new: fresh[steps:]})
    perform(run, {id: edit_under_lock(f"{id} competed") for id in WORKERS})
    run.set_link(loss=0)
    run.run(run.now_ms + 2 * SESSION_TIMEOUT_MS)
    perform(run, {"c1": edit_under_lock("last")[:3]})
    expect_no_lost_update(run)
    expect(
        list(run.history)[-1].result == "accepted",
        "c1 could not write after all faults had ended",
        rule=COMPLETES,
    )


@checks(
    "27.L",
    "no accepted update is lost when holders pause and the store restarts",
    points=3,
    source=SEQUENCERS,
)
def locked_file_loses_no_update(program: Program) -> None:
    system = System.of(SERVERS, client="FileWorker", workload=dict.fromkeys(WORKERS, ()))
    scenarios(program, system, pause_holders, runs=8, link=Link(loss=0.1, duplication=0.1))
