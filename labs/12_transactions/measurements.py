"""The measurements behind the outcomes and charts of lab 12."""

from __future__ import annotations

from statistics import median_high
from typing import Any

from given_b_two_phase_commit import Payer
from given_c_isolation import Clerk, wrong_pairs

from labkit import Node, Simulation, simulate


def outcome_at(run: Simulation, node: str) -> str:
    """Return what a node has recorded for the run's only transaction: commit, abort or nothing."""
    timestamps = list(run.observe(node).get("decided", {}).values())
    if not timestamps:
        return "nothing"
    return "abort" if timestamps[0] is None else "commit"


def measure_commits(policy: str, base: type[Node], epsilon: int, seed: int) -> dict[str, Any]:
    """Measure inversions and latency when one coordinator is `epsilon` ms ahead and the other behind."""

    def skew_clocks(run: Simulation) -> None:
        run.set_clock("k1", skew_ms=epsilon)
        run.set_clock("k2", skew_ms=-epsilon)

    role = type(base.__name__, (base,), {"__module__": base.__module__, "epsilon_ms": epsilon})
    nodes = {"s1": "Participant", "k1": role.__name__, "k2": role.__name__}
    work = {f"c{c}": [("txn", None, (("append", f"{c}", n),)) for n in range(20)] for c in (1, 2)}
    run = simulate(
        role,
        nodes,
        client=Payer,
        workload=work,
        seed=seed,
        script=skew_clocks,
        delay_ms=(1, 2),
        until_ms=12_000,
    )
    committed = [op for op in run.history if op.outcome == "ok"]
    latencies_us = [(op.returned_us or 0) - (op.invoked_us or 0) for op in committed]
    return {
        "ε (ms)": epsilon,
        "policy": policy,
        "inversions": wrong_pairs(run),
        "latency (ms)": median_high(latencies_us or [0]) / 1000,
    }


def abort_rate(level: str, shard: type[Node], accounts: int, seed: int) -> dict[str, Any]:
    """Measure the share of aborts when six clients compete for this many accounts."""

    def transaction(client: int, number: int) -> tuple[Any, ...]:
        read = (client + number) % accounts
        written = (client * number + 1) % accounts
        return "txn", None, (("r", f"{read}", None), ("append", f"{written}", 100 * client + number))

    work = {f"c{client}": [transaction(client, number) for number in range(30)] for client in range(1, 7)}
    nodes = {"s1": shard.__name__, "s2": shard.__name__, "k1": "Coordinator"}
    run = simulate(shard, nodes, client=Clerk, workload=work, seed=seed, delay_ms=(1, 4), until_ms=4_000)
    aborted = sum(op.outcome == "fail" for op in run.history)
    return {"accounts": accounts, "level": level, "abort rate": aborted / len(run.history)}
