"""Experiments and charts for lab 16b."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from random import Random
from statistics import fmean
from typing import Any

from diagrams import BlockTreeDiagram
from given import BlockHeader, pay
from given_b_chain import BLOCK_INTERVAL_MS
from given_b_miner import Miner
from given_b_models import simulate_attack, simulate_retargeting
from given_b_roles import EmptyBlockMiner, SelfishMiner, Wallet

from labkit import Link, Simulation, System, simulate
from labkit.figures import charts, enable, finished
from labkit.testing import LocalProgram

HEAL_MS = 44_000
WARM_UP_PERIODS = 4
"""Not shown, because the first adjustment has no earlier period to measure from."""


def double_spend(seed: int) -> tuple[Simulation, list[dict[str, Any]]]:
    """Partition five miners, and pay on both sides. Return the run and the confirmations that n1 reports."""
    boat, conflicting = pay("alice", 0, "bob", 50), pay("alice", 0, "carol", 50)
    payments = {"alice pays bob": boat, "bob pays dave": pay("bob", 0, "dave", 5)}

    def script(run: Simulation) -> None:
        run.at(4_000, run.partition, ["n1", "n2"], ["n3", "n4", "n5"]).at(HEAL_MS, run.heal)
        run.at(4_100, run.invoke, "c1", "submit", "n3", conflicting)
        for time_ms in range(4_100, 69_000, 2_000):
            for payment in payments.values():
                run.at(time_ms, run.invoke, "c1", "submit", "n1", payment)

    run = simulate(
        Miner,
        5,
        client=Wallet,
        workload={"c1": []},
        seed=seed,
        until_ms=70_000,
        script=script,
        delay_ms=(20, 200),
    )
    rows = [
        {"time (s)": (operation.returned_us or 0) / 1e6, "confirmations": operation.result, "payment": name}
        for operation in run.history
        for name, payment in payments.items()
        if operation.outcome == "ok" and operation.value == payment
    ]
    return run, rows


def retargeting(next_target: Callable[[Sequence[BlockHeader]], int]) -> list[dict[str, Any]]:
    """Change the hash rate by a factor of 8 after two periods, and average each period over 50 seeds."""
    rows = []
    for label, rate in (("8 times higher", 8), ("8 times lower", 1 / 8)):
        rates = [1.0] * (WARM_UP_PERIODS + 2) + [rate] * 8
        runs = [
            simulate_retargeting(next_target, rates, Random(seed))[WARM_UP_PERIODS:] for seed in range(50)
        ]
        for period, intervals in enumerate(zip(*runs, strict=True), 1):
            rows.append({"hash rate": label, "period": period, "interval (s)": fmean(intervals) / 1000})
    return rows


def retargeting_chart(rows: list[dict[str, Any]]) -> Any:
    """Draw the result of `retargeting` on a logarithmic axis."""
    alt = enable()
    y = alt.Y("interval (s):Q", title="mean block interval (s)", scale=alt.Scale(type="log", base=2))
    x = alt.X("period:O", title="retarget period", axis=alt.Axis(labelAngle=0))
    lines = alt.Chart(alt.Data(values=rows)).mark_line(point=True)
    chart = lines.encode(x=x, y=y, color="hash rate:N", strokeDash="hash rate:N")
    return finished(chart, rows, "The hash rate changes at the start of period 3", width=540)


def nakamoto_approximation(attacker_share: float, confirmations: int) -> float:
    """Return the estimate from section 11 of the white paper, for a share between 0 and 0.5."""
    ratio = attacker_share / (1 - attacker_share)
    mean = confirmations * ratio
    poisson = [math.exp(-mean) * mean**k / math.factorial(k) for k in range(confirmations)]
    return 1 - sum(chance * (1 - ratio ** (confirmations - k)) for k, chance in enumerate(poisson))


def double_spend_chart(probability: Callable[[float, int], float]) -> Any:
    """Compare a formula (solid) with the white paper's approximation (dashed) and simulation (points)."""
    alt, random, attacks = enable(), Random(0), 4_000
    rows: list[dict[str, Any]] = []
    for share in (0.1, 0.2, 0.3, 0.4):
        for count in range(1, 13):
            values = {"exact": probability(share, count), "white paper": nakamoto_approximation(share, count)}
            if count % 2 and values["exact"] * attacks >= 80:
                values["simulated"] = fmean(simulate_attack(share, count, random) for _ in range(attacks))
            rows += [
                {"attacker": f"{share:.0%}", "confirmations": count, "method": method, "probability": value}
                for method, value in values.items()
                if value > 0
            ]
    y = alt.Y("probability:Q", scale=alt.Scale(type="log"), axis=alt.Axis(format="~g", tickCount=7))
    colour = alt.Color("attacker:N", title="attacker's share")
    base = alt.Chart(alt.Data(values=rows)).encode(x="confirmations:Q", y=y, color=colour)
    lines = base.transform_filter("datum.method != 'simulated'").mark_line().encode(strokeDash="method:N")
    points = base.transform_filter("datum.method == 'simulated'").mark_point(filled=True, size=50)
    return finished(lines + points, rows, "Probability of a double spend (points: simulated)", height=280)


def selfish_revenue(share: float) -> float:
    """Return a selfish miner's share of the main chain by Eyal and Sirer's formula, if it loses every tie."""
    return (4 * share**2 * (1 - share) ** 2 - share**3) / (1 - share * (1 + (2 - share) * share))


def selfish_run(share: float, blocks: int, seed: int = 0) -> Simulation:
    """Let the selfish n1 compete with the honest n2 for `blocks` block intervals."""
    roles = {
        "Selfish": type("Selfish", (SelfishMiner,), {"hash_share": share}),
        "Honest": type("Honest", (EmptyBlockMiner,), {"hash_share": 1 - share}),
    }
    program = LocalProgram({**LocalProgram.of(Miner).namespace, **roles})
    system = System.of({"n1": "Selfish", "n2": "Honest"})
    return Simulation(program, system, seed=seed, link=Link(delay_ms=(1, 1))).run(blocks * BLOCK_INTERVAL_MS)


def selfish_mining(shares: Sequence[float], blocks: int = 2_000, seed: int = 0) -> list[dict[str, Any]]:
    """Measure the selfish miner's share of the main chain, and its blocks per hour."""
    rows = []
    for share in shares:
        tree = BlockTreeDiagram(selfish_run(share, blocks, seed))
        miners = [tree.headers[key].miner for key in tree.chain(tree.tips["n2"])[:-1]]
        per_hour = 3_600_000 / BLOCK_INTERVAL_MS
        rows.append(
            {
                "hash rate (%)": round(100 * share),
                "main chain (%)": round(100 * miners.count("n1") / max(1, len(miners)), 1),
                "formula (%)": round(100 * selfish_revenue(share), 1),
                "blocks/hour": round(per_hour * miners.count("n1") / blocks),
                "blocks/hour if honest": round(per_hour * share),
            }
        )
    return rows


def confirmations_chart(rows: list[dict[str, Any]]) -> Any:
    """Draw the confirmations from `double_spend` over time."""
    title = f"Confirmations reported by n1 (the partition heals at {HEAL_MS // 1000} s)"
    return charts.sweep(rows, "time (s)", "confirmations", by="payment", title=title)
