"""Simulated PBFT clusters, with either accepted rule for a stable checkpoint."""

from functools import cache

import pytest

from grading.authoring.answers import read_answers
from labkit import Simulation, System
from labkit.testing import LocalProgram, module_from
from tests.labs.loaded_labs import lab_of
from tests.testkit.course_files import ROOT

REPLICAS = ("n1", "n2", "n3", "n4")
each_rule = pytest.mark.parametrize("rule", ["own checkpoint", "any quorum"])
Byzantine = module_from(ROOT / "labs/11_byzantine/checks_adversary.py", {}).Byzantine


@cache
def namespace(rule: str) -> dict:
    lab = lab_of("11")
    if rule == "own checkpoint":
        return lab.program(lab.submitted(), ()).load().namespace
    answers = read_answers(lab, lab.own / "c_traitor" / "right.py")
    return next(one for one in answers if "one at a time" in one.name).bundle(lab).load().namespace


def cluster(rule: str, clients: int, writes: int, **options) -> Simulation:
    work = {f"c{c}": [("write", None, f"{c}.{n}") for n in range(writes)] for c in range(1, clients + 1)}
    system = System.of(4, "TidyReplica", client="Asker", workload=work)
    return Simulation(LocalProgram(namespace(rule)), system, **options)


def executed(run: Simulation, replicas: tuple[str, ...] = REPLICAS) -> set[int]:
    assert run.violation is None
    return {len(run.observe(replica)["book"]) for replica in replicas}


def has_transfers(run: Simulation) -> bool:
    return any(type(event.data).__name__ == "StateTransfer" for event in run.trace.of_kind("send"))
