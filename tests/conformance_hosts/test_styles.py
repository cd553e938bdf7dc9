"""A program in any ordinary style gets the same verdict in process, in the sandbox and on a cluster."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from grading.untrusted import sandbox
from grading.untrusted.channel import Template
from grading.untrusted.programs import TrustedProgram, remote_program
from labkit.cluster.cluster import Cluster
from labkit.cluster.recording import load_recording
from labkit.nodes.containers import flatten_state
from labkit.nodes.message import canonical, encode
from labkit.nodes.plain_data.plain_text import words
from labkit.nodes.program import Program
from labkit.nodes.system import System
from labkit.runs.network import Link
from labkit.runs.simulator.simulation import Simulation
from tests.conformance_hosts.styles import ACKS, ATTRIBUTES, REFUSED, VALUES, Variant, variants

VARIANTS = variants(int(os.environ.get("LABKIT_STYLES_SEED", "1")))
SYSTEM = System.of(2, "Server", client="Caller", workload={"c1": (("put", "k", 1), ("put", "k", 2))})
RESULTS = [("ok", 1), ("ok", 2)]


def sample(cases: dict, quick: int) -> list:
    """Return `cases` as parameters, of which only the first `quick` run in the default suite."""
    return [
        pytest.param(case, id=str(name), marks=[pytest.mark.slow] if place >= quick else [])
        for place, (name, case) in enumerate(cases.items())
    ]


@pytest.fixture(scope="module")
def host() -> Iterator[Template]:
    with Template(in_sandbox=not sandbox.lacking()) as running:
        yield running


def simulated(program: Program) -> dict[str, object]:
    """Run the program with message loss and a restart. Return everything that a check could look at."""
    run = Simulation(program, SYSTEM, seed=1, link=Link(delay_ms=(1, 10), loss=0.2))
    run.at(30, run.crash, "n1").at(40, run.restart, "n1")
    run.run(1_000)
    state = tuple(run.handle("n1").attributes().items()) if not run.violation else ()
    run.close()
    return {
        "violation": run.violation and run.violation.what,
        "results": [(operation.outcome, operation.result) for operation in run.history.operations],
        "trace": run.trace.encoded(),
        "encoded attributes": canonical(encode(state)),
        "printed attributes": words(state),
    }


def on_both_hosts(variant: Variant, host: Template) -> tuple[dict[str, object], dict[str, object]]:
    bundle = variant.bundle()
    here = TrustedProgram(bundle)
    assert here.problems == []
    with closing(remote_program(host, bundle, here.given)) as there:
        return simulated(here), simulated(there)


def on_cluster(variant: Variant, launcher: str, folder: Path) -> None:
    """Run the program on real processes, and compare its results and final state with a simulation."""
    expected = Simulation(TrustedProgram(variant.bundle()), SYSTEM, seed=1)
    expected.run(1_000)

    async def scenario(cluster: Cluster) -> None:
        await cluster.until(lambda: cluster.finished or cluster.violation)
        cluster.crash("n1")
        cluster.restart("n1")
        await cluster.until(lambda: cluster.observe("n1") or cluster.violation)

    with Cluster(variant.bundle(), SYSTEM, launcher=launcher) as cluster:
        asyncio.run(scenario(cluster))
        assert cluster.violation is None
        assert [(one.outcome, one.result) for one in cluster.history.operations] == RESULTS
        seen = encode(flatten_state(cluster.observe("n1")))  # the values, and the types of their containers
        assert seen == encode(flatten_state(expected.handle("n1").node.observe()))
        cluster.recording().save(folder / "run.json")
    assert encode(flatten_state(load_recording(folder / "run.json").observe("n1"))) == seen


@pytest.mark.parametrize("variant", sample(dict(enumerate(VARIANTS)), quick=6))
def test_a_correct_program_passes_in_process_and_in_the_sandbox(variant: Variant, host: Template) -> None:
    here, there = on_both_hosts(variant, host)
    assert (here["violation"], here["results"]) == (None, RESULTS)
    assert there == here
    assert "labkit_program" not in str(here["printed attributes"])


@pytest.mark.parametrize("use", ["payload", "timer"])
@pytest.mark.parametrize("case", sample(REFUSED, quick=1))
def test_a_value_that_cannot_cross_is_refused_alike_with_a_remedy(
    case: tuple, use: str, host: Template
) -> None:
    style, remedy = case
    here, there = on_both_hosts(Variant(**{use: style}), host)
    assert remedy in str(here["violation"])
    assert there["violation"] == here["violation"]


@pytest.mark.slow
@pytest.mark.parametrize("variant", VARIANTS, ids=map(str, range(len(VARIANTS))))
def test_a_correct_program_passes_on_a_cluster(variant: Variant, tmp_path: Path) -> None:
    on_cluster(variant, "subprocess", tmp_path)


@pytest.mark.slow
@pytest.mark.ray
def test_a_correct_program_passes_on_ray(tmp_path: Path) -> None:
    variant = Variant(ACKS["namesakes"], payload=VALUES["IntFlag"], attribute=ATTRIBUTES["floats"])
    on_cluster(variant, "ray", tmp_path)
