"""Lab 17's given ordering service is safe and live, and its dataset matches its card."""

import json
import random
import runpy
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from grading.content.course import open_lab
from labkit import Link, Simulation, System
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.trace import Event
from labkit.runs.simulator.nemesis import calm

DATASET = Path(__file__).resolve().parents[2] / "datasets" / "mango_season"


def delivered_blocks(event: Event) -> Iterator[tuple[Any, Any]]:
    if event.kind == "send" and type(event.data).__name__ == "Deliver":
        for block in event.data.blocks:
            yield ("block", block.number), block


def run_with_faults(program: LocalProgram, count: int, seed: int) -> Simulation:
    draw, orderers = random.Random(seed), [f"orderer{number + 1}" for number in range(count)]
    nodes = {"farm1": "OrderExecutePeer"} | dict.fromkeys(orderers, "Orderer")
    workload = {f"farm_app{c}": [("arrive", f"L{c}.{n}") for n in range(12)] for c in range(3)}
    system = System.of(nodes, client="OrderExecuteClient", workload=workload, gap_ms=150)
    link = Link(delay_ms=(1, 30), loss=0.15, duplication=0.1, tail=0.05, tail_ms=900)
    run = Simulation(program, system, seed=seed, link=link, derive=[delivered_blocks])
    for time_ms in range(100, 6_000, 600):
        run.at(time_ms, run.heal)
        side = draw.sample(orderers, count // 2)
        run.at(time_ms + 1, run.partition, side, [orderer for orderer in orderers if orderer not in side])
        victim = draw.choice(orderers)
        run.at(time_ms + 200, run.crash_within, victim, draw.randrange(4))
        run.at(time_ms + 300, run.restart, victim)
    run.run(6_200)
    calm(run)
    return run.run(12_000)


@pytest.mark.slow
@pytest.mark.parametrize("count", [3, 4, 5])
def test_orderers_deliver_one_chain_and_lose_no_transaction(count: int) -> None:
    program = LocalProgram(vars(open_lab("17").given))
    for seed in range(8):
        run = run_with_faults(program, count, seed)
        assert run.violation is None
        assert [operation.outcome for operation in run.history] == ["ok"] * 36
        assert len(run.observe("farm1")["state"]) == 36
        assert run.observe("orderer1")["view"] > 0


@pytest.fixture(scope="module")
def generator() -> dict[str, Any]:
    return runpy.run_path(str(DATASET / "make.py"))


def test_the_labels_are_reproducible(generator: dict[str, Any]) -> None:
    assert generator["labels"]() == (DATASET / "labels.json").read_text(encoding="utf-8")


def test_the_season_conserves_mass(generator: dict[str, Any]) -> None:
    stock: Counter[str] = Counter()
    for row in generator["Season"]().rows:
        if row.kind in ("ship", "receive"):
            assert row.kg == stock[row.input_lot]
        else:
            stock[row.input_lot] -= row.kg
            stock[row.output_lot] += row.kg
    del stock[""]
    assert min(stock.values()) == 0
    assert not any(kg for lot, kg in stock.items() if lot[0] in "HMS")


def test_the_recording_errors_are_those_on_the_card(generator: dict[str, Any]) -> None:
    errors = json.loads((DATASET / "labels.json").read_text(encoding="utf-8"))["errors"]
    season = generator["Season"]()
    recorded = {row.event: row for row in generator["with_errors"](season)[0]}
    changed = {row.event for row in season.rows if recorded.get(row.event) != row}
    assert changed == {*errors["missing"], *errors["late"], *errors["in_pounds"]}
    assert {kind: len(events) for kind, events in errors.items()} == {
        "missing": 1,
        "late": 26,
        "in_pounds": 2,
    }
