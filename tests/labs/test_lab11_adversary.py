"""Lab 11's Byzantine nodes: each behaviour occurs, and is counted."""

import pytest
from bugs.bank import PAXOS, RAFT, RPC

from labkit import Simulation, message
from labkit.testing import LocalProgram
from tests.labs.pbft_clusters import Byzantine


def lying(protocol, behaviours, seed=1, until_ms=1_500):
    run = Simulation(Byzantine(protocol.program(), behaviours), protocol.system, seed=seed)
    return run.run(until_ms)


@pytest.mark.parametrize("behaviour", ["silent", "lying", "equivocating", "replaying"])
def test_each_byzantine_behaviour_is_counted_under_its_own_name_only(behaviour):
    run = lying(PAXOS, {"n1": behaviour})
    assert run.faults[f"byzantine: {behaviour}"] > 0
    assert not {name for name in run.faults if "byzantine" in name} - {f"byzantine: {behaviour}"}


def test_a_silent_minority_is_tolerated_and_a_silent_majority_blocks_progress():
    assert all(op.outcome == "ok" for op in lying(PAXOS, {"n1": "silent", "n2": "silent"}).history)
    assert not any(
        op.outcome == "ok" for op in lying(PAXOS, dict.fromkeys(("n1", "n2", "n3"), "silent")).history
    )


def test_equivocation_breaks_a_protocol_that_tolerates_only_crashes():
    found = [lying(RAFT, {"n1": "equivocating"}, seed).violation for seed in range(12)]
    assert any(found)


def test_replayed_messages_are_harmless_with_at_most_once_execution():
    run = lying(RPC, {"server": "replaying"})
    assert run.violation is None
    assert max(op.result for op in run.history) == len(run.history)


def test_an_unknown_behaviour_is_rejected():
    with pytest.raises(ValueError, match="unknown behaviour 'rude'"):
        Byzantine(RPC.program(), {"server": "rude"})


@message
class Note:
    text: str


def test_a_byzantine_program_keeps_its_message_classes():
    program = Byzantine(LocalProgram({"Note": Note}), {})
    assert program.classes == {"Note": Note}
