"""Garbage collection loses no PBFT replica, whichever accepted rule makes a checkpoint stable."""

from __future__ import annotations

from functools import cache

import pytest

from grading.authoring.answers import read_answers
from labkit import Link, Simulation, System, node_harness
from labkit.nodes.program import LocalProgram
from tests.labs.loaded_labs import lab_of

pytestmark = pytest.mark.slow

REPLICAS = ("n1", "n2", "n3", "n4")
each_rule = pytest.mark.parametrize("rule", ["own checkpoint", "any quorum"])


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


@each_rule
def test_checkpoints_that_overtake_a_commit_lose_no_replica(rule: str) -> None:
    runs = [cluster(rule, 16, 1, seed=seed).run(2_000) for seed in range(20)]
    assert [executed(run) for run in runs] == [{16}] * 20
    assert any(map(has_transfers, runs)) == (rule == "any quorum")


@each_rule
def test_a_replica_more_than_a_window_behind_keeps_the_later_messages(rule: str) -> None:
    run = cluster(rule, 16, 4)
    for sender in ("n2", "n3"):
        run.network.set_link(sender, "n4", delay_ms=(300, 400))
    assert executed(run.run(2_000)) == {64}


def test_a_pre_prepare_that_overtakes_its_new_view_is_kept() -> None:
    for seed in range(8):
        run = cluster("own checkpoint", 4, 1, seed=seed)
        run.drop(lambda _, __, message: type(message).__name__ == "PrePrepare" and message.view == 0)
        assert executed(run.run(2_000)) == {4}


@each_rule
def test_a_replica_that_missed_messages_catches_up_and_can_replace_another(rule: str) -> None:
    run = cluster(rule, 4, 16, link=Link(delay_ms=(4, 6)))
    run.isolate("n4")
    run.at(100, run.heal).at(300, run.crash, "n3")
    assert executed(run.run(5_000), ("n1", "n2", "n4")) == {64}


def test_a_state_transfer_needs_the_digest_that_a_quorum_signed() -> None:
    names = namespace("own checkpoint")
    log = (names["asked"]("c1", 1, "x"),)
    state = names["digest"](log)
    seals = tuple(names["Seal"](signer, names["digest"]((10, state))) for signer in REPLICAS[:3])
    node = node_harness(LocalProgram(names), "TidyReplica", "n4", peers=REPLICAS[:3], clients=["c1"])
    for proof, sent, expected in ((seals[:2], log, ()), (seals, log * 2, ()), (seals, log, log)):
        node.deliver("n1", names["StateTransfer"](names["Stable"](10, state, proof), sent))
        assert node.observe()["book"] == expected
