"""Nemeses and recovery: every kind of fault occurs, is counted, and ends."""

import pytest
from bugs.bank import GOSSIP, RAFT, TWO_PHASE

from labkit import Node, Simulation, System
from labkit.runs.simulator.nemesis import (
    KINDS,
    LINKS,
    NODES,
    Nemesis,
    busiest,
    calm,
    on_leaders,
    recovers,
    swarm,
)


def raft_run(seed=1, nodes=5):
    return Simulation(
        RAFT.program(),
        System.of(nodes, "Raft", client="Appender", workload=dict(RAFT.system.workload)),
        seed=seed,
    )


COUNTED = {
    "partition": "partition", "isolate": "partition", "bridge": "partition", "swizzle": "partition",
    "one way": "cut link", "slow": "slow", "crash": "crash", "churn": "crash",
    "kill after accepting": "crash", "crash within": "crash within a handler", "pause": "pause",
    "clock": "clock", "lose writes": "disk lost",
}  # fmt: skip


@pytest.mark.parametrize("kind", sorted(KINDS))
def test_every_fault_kind_occurs_and_is_counted(kind):
    run = raft_run()
    Nemesis(run, [kind], until_ms=3_000)
    run.run(3_000)
    assert run.violation is None or kind == "lose writes"
    assert run.faults[COUNTED[kind]] > 1


def test_a_nemesis_is_determined_by_its_seed():
    def trace(seed):
        run = raft_run(seed)
        swarm(run, 1_000)
        return run.run(1_000).trace.digest()

    assert trace(1) == trace(1) != trace(2)


def test_a_swarm_picks_a_different_mix_of_faults_for_each_seed():
    mixtures = set()
    for seed in range(12):
        run = raft_run(seed)
        mixtures.add(tuple(swarm(run, 500).kinds))
    assert len(mixtures) > 8
    assert {kind for kinds in mixtures for kind in kinds} > {"crash", "partition"}


def test_an_unknown_fault_is_rejected_with_the_valid_names():
    with pytest.raises(ValueError, match="unknown fault 'meteor'; use one of bridge, "):
        Nemesis(raft_run(), ["meteor"], until_ms=10)
    assert set(LINKS + NODES) < set(KINDS)


def test_the_busiest_node_is_the_leader():
    run = raft_run().run(800)
    leaders = [id for id in run.system.node_ids if run.observe(id)["role"] == "leader"]
    assert [busiest(run)] == leaders


def test_faults_on_leaders_hit_leaders():
    run = raft_run()
    on_leaders(run, 3_000)
    run.run(3_000)
    terms = {row[4][0][1] for row in run.trace.rows if row[1] == "fact" and row[4][0][0] == "leader of term"}
    assert len(terms) > 3


def test_calm_ends_all_faults():
    run = raft_run()
    swarm(run, 1_000, kinds=tuple(KINDS))
    run.run(1_000)
    calm(run)
    before = run.faults.copy()
    run.run(3_000)
    assert not run.network.cuts
    assert all(run.is_up(id) for id in run.system.node_ids)
    ended = {name for name in run.faults if run.faults[name] != before[name]}
    assert ended <= {"cut", "sent to a crashed node"}


def test_recovery_with_only_a_majority_leaves_the_other_nodes_down():
    run = raft_run().run(500)
    assert recovers(run, lambda: False, 1_000, only=("n1", "n2", "n3")) is False
    assert [run.is_up(f"n{i}") for i in range(1, 6)] == [True, True, True, False, False]
    assert run.observe("n1")["role"] in ("leader", "follower")


class Blocks(Node):
    """Counts its incarnations in storage."""

    def on_start(self):
        self.lives = self.storage.get("lives", 0) + 1
        self.storage.save(lives=self.lives)


def test_a_failure_to_recover_is_detected_in_virtual_time():
    run = Simulation(Blocks, System.of(3, "Blocks")).run(10)
    run.crash("n1")
    assert recovers(run, lambda: run.observe("n1").get("lives") == 2, 100)
    run.crash("n1")
    assert not recovers(run, lambda: run.observe("n1").get("lives") == 2, 100)
    assert run.now_ms == 110.0 or run.now_ms == 10.0 + 100


def test_gossip_and_two_phase_commit_recover_from_a_swarm():
    for protocol in (GOSSIP, TWO_PHASE):
        run = Simulation(protocol.program(), protocol.system, seed=3)
        swarm(run, 500)
        run.run(500)
        liveness = protocol.more["liveness"]
        assert recovers(run, lambda run=run, goal=liveness.goal: goal(run), liveness.within_ms)


@pytest.mark.parametrize("kind", sorted(KINDS))
def test_no_fault_hits_a_spared_node(kind):
    run = raft_run()
    Nemesis(run, [kind], until_ms=1500, spare=["n1", "n2"], target=lambda run: "n1").run.run(1500)
    assert run.faults[COUNTED[kind]]
    assert not {event.node for name in ("crash", "pause") for event in run.trace.of_kind(name)} & {"n1", "n2"}
    for row, details in run.fault_details.items():
        if run.trace[row].kind == "net":
            cuts, clocks = details
            assert not cuts & {("n1", "n2"), ("n2", "n1")}
            assert not clocks.keys() & {"n1", "n2"}
            assert kind != "slow" or "n1" not in run.trace[row].data


@pytest.mark.parametrize("spare", [["m"], "m", ["n1", "n2"]])
def test_spare_lists_some_of_the_nodes(spare):
    with pytest.raises(ValueError, match="must list some of the nodes n1, n2, but not all"):
        Nemesis(raft_run(nodes=2), ["crash"], until_ms=100, spare=spare)
    Nemesis(raft_run(nodes=2), ["crash"], until_ms=100, spare="n1")
