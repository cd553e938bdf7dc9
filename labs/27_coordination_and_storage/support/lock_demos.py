"""The experiments behind the predictions and figures of lab 27a."""

from __future__ import annotations

from typing import Any

from given_a_api import ZOOKEEPER, SessionPing
from given_a_files import FILE_STORE, FileWorker, edit_under_lock
from given_a_naive import SimpleCounter, SimpleLock
from given_a_zookeeper import ZooKeeper

from labkit import Cluster, Link, Node, Simulation, System
from labkit.testing import LocalProgram


def _start(client: type[Node], ids: list[str], store: type[Node] | None = None) -> Simulation:
    servers: dict[str, type[Node]] = {ZOOKEEPER: ZooKeeper, **({FILE_STORE: store} if store else {})}
    roles = {id: role.__name__ for id, role in servers.items()}
    system = System.of(roles, client=client.__name__, workload=dict.fromkeys(ids, ()))
    return Simulation(LocalProgram.of(client, *servers.values()), system, link=Link(delay_ms=(5, 5)))


def paused_holder(worker: type[Node], store: type[Node], *, c2_writes_ms: int = 800) -> Simulation:
    """c1 pauses between its read and its write. c2 takes over, and reads the file again at the end."""
    run = _start(worker, ["c1", "c2"], store)
    run.at(190, run.pause, "c1")
    run.at(950, run.resume, "c1")
    for id, line, times in (("c1", "A", (0, 150, 951)), ("c2", "B", (160, 660, c2_writes_ms))):
        for time_ms, operation in zip(times, edit_under_lock(line), strict=False):
            run.at(time_ms, run.invoke, id, *operation)
    run.at(1250, run.invoke, "c2", "read", "report")
    return run.run(1300)


def final_file(run: Simulation) -> Any:
    """Return the result of the last read."""
    return next((op.result for op in reversed(list(run.history)) if op.f == "read"), None)


def write_results(run: Simulation) -> dict[str, str]:
    """Return whether each worker's write was accepted or rejected."""
    return {op.client: op.result for op in run.history if op.f == "write"}


def handover() -> Simulation:
    """c1 acquires the simple lock, and releases it while c2 waits."""
    run = _start(SimpleLock, ["c1", "c2"])
    run.invoke("c1", "acquire", "/lock")
    run.at(14, run.invoke, "c2", "acquire", "/lock")
    run.at(38, run.invoke, "c1", "release", "/lock")
    return run.run(90)


def lost_reply() -> Simulation:
    """c1 increments a new counter once. The reply to its second request is lost."""
    run = _start(SimpleCounter, ["c1"])
    run.drop(lambda source, _, packet: source == ZOOKEEPER and packet.xid == 2, "one reply")
    run.invoke("c1", "increment", "/invoices")
    return run.run(99)


def messages_per_release(lock: type[Node], waiters: int) -> int:
    """Count the messages, other than pings, from a release until the remaining clients wait again."""
    ids = [f"c{number}" for number in range(1, waiters + 2)]
    run = _start(lock, ids)
    for id in ids:
        run.at(0 if id == "c1" else 100, run.invoke, id, "acquire", "/lock")
    known = len(run.run(920).trace.of_kind("send"))  # between two pings, which would repeat an event
    run.invoke("c1", "release", "/lock")
    sent = run.run(1400).trace.of_kind("send")[known:]
    return sum(not isinstance(event.data, SessionPing) for event in sent)


def release_costs() -> list[dict[str, Any]]:
    """Measure both locks for several numbers of waiters."""
    return [
        {"lock": name, "waiters": waiters, "messages per release": messages_per_release(lock, waiters)}
        for name, lock in (("simple lock", SimpleLock), ("your lock", FileWorker))
        for waiters in (1, 2, 5, 10, 20)
    ]


async def perform(cluster: Cluster, worker: str, *operations: tuple[str, ...]) -> None:
    """Let a worker on a real cluster run these operations, and wait until they have ended."""
    target = len(cluster.trace.of_kind("ok", "fail", "info")) + len(operations)
    for operation in operations:
        cluster.invoke(worker, *operation)
    await cluster.until(lambda: len(cluster.trace.of_kind("ok", "fail", "info")) >= target)
