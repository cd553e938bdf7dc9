"""The measurements behind the charts and tables of lab 10. They run your own code."""

from __future__ import annotations

from typing import Any

from demos import percentile
from given import PATIENCE_MS, WRITER, Clerk, IndexStore, LeaseStore, Store, leader_of, size_of

from labkit import simulate

PROTOCOLS = {"log": Store, "ReadIndex": IndexStore, "lease": LeaseStore}
WARM_UP_US = 1_000_000


def entries_per_operation(loss: float, seed: int) -> dict[str, float]:
    """Measure the log entries per completed operation."""
    work = {client: [("append", client, f"{n};") for n in range(20)] for client in ("c1", "c2", "c3")}
    run = simulate(Store, nodes=3, client=Clerk, workload=work, seed=seed, loss=loss, until_ms=6_000)
    done = sum(op.outcome == "ok" for op in run.history)
    log = run.observe(leader_of(run)).get("log", ())
    return {"loss rate": loss, "entries per operation": len(log) / max(1, done)}


def _run_readers(store: type[Store], readers: int, seed: int, seconds: int = 1, loss: float = 0) -> Any:
    """Keep the readers busy during a warm-up, and for `seconds` after it."""
    end_ms = WARM_UP_US // 1000 + 1_000 * seconds
    reads_max = int(end_ms / 10)  # a round trip takes at least 10 ms
    gets = {f"r{n}": [("get", "door")] * reads_max for n in range(readers)}
    return simulate(
        store,
        nodes=5,
        client=Clerk,
        workload={WRITER: [("put", "door", "code 0")], **gets},
        seed=seed,
        delay_ms=(5, 15),
        loss=loss,
        until_ms=end_ms,
        events_max=30 * reads_max * (readers + 1),
    )


def _count(run: Any, kind: str) -> int:
    """Count the events of this kind after the warm-up."""
    return sum(event.time_us >= WARM_UP_US for event in run.trace.of_kind(kind))


def _latencies_ms(run: Any) -> list[float]:
    """Time the reads that end after the warm-up. An overdue read counts with its wait so far."""
    latencies = []
    for op in run.history:
        end_us = op.returned_us or run.now_us
        waited_ms = (end_us - op.invoked_us) / 1000
        if op.f == "get" and end_us >= WARM_UP_US and (op.outcome == "ok" or waited_ms > PATIENCE_MS):
            latencies.append(waited_ms)
    return latencies


def measure(
    store: type[Store], readers: int, seed: int, seconds: int = 1, loss: float = 0
) -> tuple[list[float], int]:
    """Return the read latencies in ms and the number of messages, after a warm-up."""
    run = _run_readers(store, readers, seed, seconds, loss)
    return _latencies_ms(run), _count(run, "send")


def cost_of_reads(protocol: str, readers: int, seed: int) -> dict[str, object]:
    """Measure throughput, latency, disk writes, and the messages beyond those of an idle store."""
    _, idle = measure(PROTOCOLS[protocol], 0, seed)
    run = _run_readers(PROTOCOLS[protocol], readers, seed)
    reads = _count(run, "ok")
    return {
        "protocol": protocol,
        "readers": readers,
        "reads per second": reads,
        "median latency (ms)": percentile(_latencies_ms(run), 50),
        "messages per read": (_count(run, "send") - idle) / max(1, reads),
        "disk writes per read": _count(run, "save") / max(1, reads),
    }


def disk_usage(store: type[Store], cars: int, seed: int) -> dict[str, object]:
    """Measure n1's peak disk usage for this many cars: its longest log, and its snapshot."""
    work = {gate: [("put", gate, f"{n} cars") for n in range(cars // 2)] for gate in ("north", "south")}
    run = simulate(store, nodes=3, client=Clerk, workload=work, seed=seed, until_ms=500 + 14 * cars)
    logs = [event.data.get("log", ()) for event in run.trace.of_kind("save") if event.node == "n1"]
    size = size_of((max(logs, key=len, default=()), run.observe("n1").get("snapshot")))
    return {"cars": cars, "store": store.__name__, "bytes on disk": size}


def snapshot_cost(store: type[Store], keys: int, seed: int) -> dict[str, object]:
    """Measure the snapshot bytes that n1 writes per operation."""
    work = {
        "filler": [("put", f"key {n}", "first") for n in range(keys)],
        "user": [("put", f"key {n % keys}", f"{n}") for n in range(300)],
    }
    run = simulate(store, nodes=3, client=Clerk, workload=work, seed=seed, until_ms=5_000)
    saves = [event.data for event in run.trace.of_kind("save") if event.node == "n1"]
    written = sum(size_of(save["snapshot"]) for save in saves if "snapshot" in save)
    return {"keys": keys, "store": store.__name__, "bytes per operation": written / max(1, len(run.history))}
