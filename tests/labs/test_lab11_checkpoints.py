"""Garbage collection loses no PBFT replica, whichever accepted rule makes a checkpoint stable."""

import pytest

from labkit import Link, node_harness
from labkit.nodes.handles.program import LocalProgram
from tests.labs.pbft_clusters import REPLICAS, cluster, each_rule, executed, has_transfers, namespace

pytestmark = pytest.mark.slow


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
