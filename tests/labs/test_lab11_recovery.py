"""PBFT recovers when the network does, and a faulty replica cannot abuse its liveness rules."""

from random import Random
from types import SimpleNamespace

import pytest

from labkit import Link, Simulation, System, node_harness
from labkit.nodes.handles.program import LocalProgram
from tests.labs.pbft_clusters import REPLICAS, Byzantine, cluster, each_rule, has_transfers, namespace

pytestmark = pytest.mark.slow

REFERENCE = "own checkpoint"
NETWORKS = {
    "5% loss": (4, Link(loss=0.05), 40),
    "20% loss": (4, Link(loss=0.2), 20),
    "long delays": (4, Link(delay_ms=(1, 260)), 20),
    "seven replicas": (7, Link(loss=0.05), 10),
    "50% loss": (4, Link(loss=0.5), 10),
    "five replicas, late duplicates": (5, Link(loss=0.1, duplication=0.2, tail=0.1, tail_ms=900), 10),
}


def kind(message) -> str:
    return type(message).__name__


def finishes(run: Simulation, within_ms: float = 60_000) -> bool:
    """Run until every queued write has completed, and check that each has its own log position."""
    wanted = sum(run.queued(client) for client in run.system.client_ids)
    deadline_ms = run.now_ms + within_ms
    while run.now_ms < deadline_ms:
        assert run.run(run.now_ms + 100).violation is None
        positions = sorted(operation.result for operation in run.history if operation.outcome == "ok")
        if len(positions) == wanted:
            assert positions == list(range(1, wanted + 1))
            return True
    return False


def two_clients(program, nodes, writes: int, **options) -> Simulation:
    work = {client: [("write", None, f"{client}.{n}") for n in range(writes)] for client in ("c1", "c2")}
    return Simulation(program, System.of(nodes, client="Asker", workload=work), **options)


def tidy(count: int) -> dict[str, str]:
    return {f"n{number}": "TidyReplica" for number in range(1, count + 1)}


def repair(run: Simulation) -> None:
    run.heal()
    run.set_link(delay_ms=(1, 10), loss=0, duplication=0, tail=0)


def survives_a_crash(rule: str, count: int, link: Link, seed: int) -> bool:
    run = two_clients(LocalProgram(namespace(rule)), tidy(count), 10, seed=seed, link=link)
    repair(run.run(2_000))
    if not finishes(run):
        return False
    view = sorted(run.observe(replica)["view"] for replica in tidy(count))[count // 2]
    for later in range((count - 1) // 3):
        run.crash(f"n{(view + later) % count + 1}")
    run.invoke("c1", "write", None, "after the crash")
    return finishes(run)


@each_rule
@pytest.mark.parametrize("network", NETWORKS)
def test_the_primary_may_crash_after_the_network_has_recovered(rule, network):
    count, link, seeds = NETWORKS[network]
    assert [seed for seed in range(seeds) if not survives_a_crash(rule, count, link, seed)] == []


def survives_partitions(rule: str, fault: str, seed: int) -> bool:
    draw, program, nodes = Random(seed), LocalProgram(namespace(rule)), tidy(4)
    victim = draw.choice(REPLICAS)
    if fault == "twins":
        nodes[victim] = "Twins"
    elif fault != "crash":
        program = Byzantine(program, {victim: fault})
    link = Link(loss=draw.choice((0, 0.1, 0.3)))
    run = two_clients(program, nodes, draw.choice((1, 6, 25)), seed=seed, link=link)
    if fault == "crash":
        run.at(draw.randrange(3_500), run.crash, victim)
    while run.now_ms < 3_000:
        run.heal()
        for _ in range(draw.randrange(7)):
            run.cut(*draw.sample((*REPLICAS, "c1"), 2))
        assert run.run(run.now_ms + draw.randrange(20, 600)).violation is None
    repair(run)
    return finishes(run, 120_000)


@each_rule
@pytest.mark.parametrize("fault", ["crash", "twins", "equivocating", "replaying"])
def test_writes_complete_after_partitions_with_a_faulty_replica(rule, fault):
    assert [seed for seed in range(10) if not survives_partitions(rule, fault, seed)] == []


@each_rule
def test_a_replica_that_timed_out_alone_and_caught_up_can_replace_the_primary(rule):
    run = cluster(rule, 1, 1)
    run.cut("n1", "n4")
    run.cut("c1", "n1")
    run.at(20, run.heal, "c1").run(500).heal()
    for number in range(19):
        run.invoke("c1", "write", None, str(number))
    assert finishes(run)
    assert has_transfers(run.run(run.now_ms + 500))
    state = run.observe("n4")
    assert (state["view"], state["executed"], state["patience_ms"]) == (1, 20, 400)
    run.crash("n1")
    run.invoke("c1", "write", None, "after the crash")
    assert finishes(run, 500)


@pytest.mark.parametrize(("role", "stopped"), [("Replica", [2, 13, 21, 40, 41, 47]), ("TidyReplica", [])])
def test_the_runs_of_11b_stop_only_without_the_liveness_rules(role, stopped):
    work = {"c2": [("write", None, "y")], "c1": [("write", None, "x")]}
    system = System.of(dict.fromkeys(REPLICAS, role) | {"n1": "Talker"}, client="Asker", workload=work)
    program, link = LocalProgram(namespace(REFERENCE)), Link(delay_ms=(1, 260))
    runs = (Simulation(program, system, seed=seed, link=link) for seed in range(60))
    assert [seed for seed, run in enumerate(runs) if not finishes(run)] == stopped


@each_rule
def test_a_checkpoint_that_becomes_stable_after_a_view_change_does_not_block_that_view(rule):
    run = cluster(rule, 1, 10)
    checkpoints = run.hold(lambda _, __, message: kind(message) == "Checkpoint")
    assert finishes(run)
    run.crash("n1")
    votes = run.hold(lambda _, __, message: kind(message) == "Prepare")
    run.invoke("c1", "write", None, "eleventh")
    run.run(run.now_ms + 400)
    assert run.observe("n3")["done"] == 0
    checkpoints.release()
    run.run(run.now_ms + 20)
    votes.release()
    assert finishes(run, 100)
    assert {run.observe(replica)["view"] for replica in REPLICAS[1:]} == {1}


@each_rule
def test_the_window_advances_although_all_its_checkpoints_were_lost(rule):
    run = cluster(rule, 4, 11)
    run.drop(lambda _, __, message: kind(message) == "Checkpoint" and run.now_ms < 1_500)
    assert run.run(1_500).observe("n2")["executed"] == 40
    assert finishes(run)


@pytest.fixture
def given():
    return SimpleNamespace(**namespace(REFERENCE))


@pytest.fixture
def n4():
    program = LocalProgram(namespace(REFERENCE))
    return node_harness(program, "TidyReplica", "n4", peers=REPLICAS[:3], clients=["c1"])


def view_change(given, signer: str, view: int):
    fields = view, given.BEGINNING, ()
    return given.ViewChange(*fields, given.Seal(signer, given.digest(fields)))


def new_view(given, view: int):
    return given.NewView(view, tuple((by, view_change(given, by, view)) for by in REPLICAS[:3]), ())


def view_of(node) -> tuple[int, bool]:
    return node.observe()["view"], node.observe()["is_active"]


def test_a_faulty_replica_can_neither_force_a_view_change_nor_choose_the_view(given, n4):
    for view in (1, 2, 10**9):
        n4.deliver("n1", view_change(given, "n1", view))
        n4.deliver("c1", view_change(given, "c1", view))
    forged = ("n2", view_change(given, "n1", 1)), ("c1", view_change(given, "c1", 1))
    n4.deliver("n1", given.NewView(1, forged, ()))
    assert view_of(n4) == (0, True)
    n4.deliver("n2", view_change(given, "n2", 5))
    assert view_of(n4) == (5, False)


def test_a_faulty_replica_cannot_make_a_lone_replica_run_ahead(given, n4):
    n4.deliver("c1", given.asked("c1", 1, "x"))
    for view in range(1, 4):
        n4.deliver("n1", view_change(given, "n1", view))
        n4.fire("patience")
    assert [change.view for change in n4.all_sent_to("n2", given.ViewChange)] == [1, 1, 1]


def test_the_timer_restarts_at_a_quorum_and_a_faulty_replica_cannot_postpone_it(given, n4):
    n4.deliver("c1", given.asked("c1", 1, "x"))
    n4.fire("patience")
    restarts = []
    for sender, view in (("n1", 1), ("n3", 1), ("n1", 1), ("n1", 2), ("n1", 3)):
        n4.timers.clear()
        n4.deliver(sender, view_change(given, sender, view))
        restarts.append("patience" in n4.timers)
    assert restarts == [False, True, False, False, False]


def test_a_forwarded_new_view_is_counted_but_only_the_primary_starts_the_view(given, n4):
    n4.deliver("n1", new_view(given, 1))
    assert view_of(n4) == (1, False)
    n4.deliver("n2", new_view(given, 1))
    n4.fire("patience")  # no request is waiting
    assert view_of(n4) == (1, True)


def test_a_repeated_view_change_is_answered_with_the_new_view_at_a_limited_rate(given, n4):
    n4.deliver("n2", new_view(given, 1))
    for replies in (0, 1, 1, 1):
        n4.deliver("n3", view_change(given, "n3", 1))
        assert list(n4.all_sent_to("n3", given.NewView)) == [new_view(given, 1)] * replies
    n4.fire("remind")
    n4.deliver("n3", view_change(given, "n3", 1))
    assert len(n4.all_sent_to("n3", given.NewView)) == 2


def test_messages_far_above_the_high_watermark_do_not_accumulate(given, n4):
    for number in range(10**9, 10**9 + 300):
        for sender in ("n1", "c1"):
            n4.deliver(sender, given.Commit(0, number, "x"))
            n4.deliver(sender, given.Checkpoint(number, "x", given.Seal(sender, given.digest((number, "x")))))
    assert [len(n4.observe()[name]) for name in ("early", "votes", "marks")] == [0, 0, 8]


def test_one_early_vote_is_kept_for_each_replica_and_sequence_number(given, n4):
    for view in (0, 2, 1, 2):
        for sender in ("n1", "n2", "c1"):
            for number in (80, 81):
                n4.deliver(sender, given.Commit(view, number, "x"))
    assert list(n4.observe()["early"]) == [(sender, given.Commit(2, 80, "x")) for sender in ("n1", "n2")]
