"""Lab 26's given log: agreement, durability and progress, under directed and random faults."""

import random

import pytest

from tests.testkit.replicated_group import A, B, C, Group, given


def numbers(count):
    return tuple(map(str, range(count)))


@pytest.mark.parametrize("size", [1, 3])
def test_entries_are_applied_in_order_within_20_ms(size):
    group = Group(size)
    for count, value in enumerate(numbers(20), 1):
        group.submit(A, value)
        assert len(group.node(A).applied) == count
    assert group.applied() == numbers(20)


@pytest.mark.parametrize("size", [1, 3])
def test_apply_may_submit(size):
    group = Group(size)
    group.submit(A, "twice")
    assert group.applied() == ("twice", "again")


def test_a_backup_refuses_entries_and_names_the_leader():
    group = Group()
    group.submit(B, "refused")
    assert group.applied() == ()
    assert group.node(B).log.leader_id == A


@pytest.mark.parametrize(("size", "events"), [(1, 0), (3, 30)])
def test_an_idle_group_is_cheap_and_keeps_its_leader(size, events):
    group = Group(size)
    group.wait(50)
    before = group.run.events
    group.wait(1_000)
    assert group.run.events - before == events
    assert group.leaders() == [A]


@pytest.mark.parametrize("size", [1, 3])
def test_snapshots_bound_the_log(size):
    group = Group(size)
    group.submit(A, *numbers(18))
    assert group.node(A).storage.get("vr_entries") == ("16", "17")
    group.wait(650)
    for id in group.ids:
        assert group.node(id).storage.get("vr_entries") == ()
        assert group.node(id).storage.get("vr_snapshot") == given.LogSnapshot(18, numbers(18))


@pytest.mark.parametrize("size", [1, 3])
@pytest.mark.parametrize("count", [3, 16, 19])
def test_a_group_survives_the_crash_of_all_replicas(size, count):
    group = Group(size)
    group.submit(A, *numbers(count))
    group.reboot(*group.ids)
    group.wait(20)
    group.submit(A, "next")
    assert group.applied() == (*numbers(count), "next")


def test_a_new_primary_gets_a_committed_entry_that_it_missed():
    group = Group()
    group.run.isolate(B)
    group.submit(A, "committed")
    group.run.crash(A)
    group.run.heal()
    group.wait(600)
    assert group.leaders() == [B]
    assert group.applied(B, C) == ("committed",)


def test_a_new_primary_that_lags_restores_a_snapshot():
    group = Group()
    group.run.isolate(B)
    group.submit(A, *numbers(20))
    group.run.crash(A)
    group.run.heal()
    group.wait(1_000)
    assert group.applied(B, C) == numbers(20)
    assert group.node(B).restores == 1


def test_the_log_of_the_latest_view_wins_over_a_longer_one():
    group = Group()
    group.run.partition([A], [B, C])
    group.submit(A, "lost 1", "lost 2", "lost 3")
    group.wait(600)
    group.submit(B, "committed")
    group.run.crash(B)
    group.run.heal()
    group.wait(1_500)
    assert group.applied(A, C) == ("committed",)


def test_a_backup_keeps_its_log_while_it_waits_for_state_transfer():
    """Truncating it, as section 5.2 does, would lose an entry that only the old primary and C have."""
    group = Group()
    group.run.isolate(B)
    lost_commit = group.drop(given.VRCommit, to=C)
    group.submit(A, "committed")
    group.run.crash(A)
    group.run.heal()
    lost_commit.lift()
    lost_state = group.drop(given.VRStartView)
    group.wait(700)
    assert lost_state.messages
    assert group.node(C).storage.get("vr_entries") == ("committed",)
    lost_state.lift()
    assert group.applied(B, C) == ("committed",)


def test_a_late_duplicate_of_start_view_does_not_shorten_the_log():
    group = Group()
    copies = group.run.hold(lambda *sent: isinstance(sent[2], given.VRStartView), copy=True)
    group.run.crash(A)
    group.wait(600)
    group.submit(B, "committed")
    assert copies.messages
    copies.release()
    group.wait(1)
    assert group.node(C).storage.get("vr_entries") == ("committed",)


def test_a_disconnected_backup_deposes_nobody_and_catches_up():
    group = Group()
    group.run.cut(A, C)
    group.submit(A, *numbers(20))
    group.wait(2_000)
    group.run.heal()
    assert group.applied() == numbers(20)
    assert [group.node(id).log.view for id in group.ids] == [0, 0, 0]


def test_a_primary_without_a_majority_stops_accepting_entries_until_it_has_one():
    group = Group()
    group.run.crash(B)
    group.run.crash(C)
    group.submit(A, "waits")
    group.wait(500)
    assert (group.leaders(), group.node(A).applied) == ([], ())
    group.run.restart(C)
    group.wait(150)
    assert (group.leaders(), group.applied(A, C)) == ([A], ("waits",))


def test_a_view_whose_primary_is_down_is_skipped():
    group = Group()
    group.run.crash(A)
    group.wait(600)
    group.run.restart(A)
    group.wait(150)
    group.run.crash(C)
    group.run.pause(B)
    group.run.restart(C)
    offers = group.drop(given.VRDoViewChange, to=C)
    group.wait(1_400)
    assert offers.messages
    assert group.leaders() == [A, B]
    assert group.node(A).log.view == 3


@pytest.mark.parametrize(
    ("role", "error"),
    [("Forgetful", "restore() must replace"), ("Leaky", "holds a list"), ("Eager", "outside apply()")],
)
def test_misuse_is_an_error(role, error):
    group = Group(1, role=role)
    group.run.invoke("c1", "propose", A, "entry")
    group.run.at(600, group.reboot, A).run(700)
    assert error in group.run.violation.what


def inject_fault(group, chance):
    run, id, other = group.run, chance.choice(group.leaders() or group.ids), chance.choice(group.ids)
    kind = chance.choice([given.VRStartView, given.VRDoViewChange, given.VRPrepare, given.VRPrepareOk])
    match chance.randrange(10):
        case 0:
            run.crash(chance.choice([id, other]))
        case 1:
            group.reboot(*chance.choice([group.ids, [id], [other]]))
        case 2:
            run.crash_within(other, chance.randrange(6))
        case 3 | 4:
            run.partition([id], [peer for peer in group.ids if peer != id] or ["c1"])
        case 5:
            run.cut(other, chance.choice([peer for peer in [*group.ids, "c1"] if peer != other]))
        case 6:
            run.set_link(loss=0.2, duplication=0.2, tail=0.2, tail_ms=1_500)
        case 7:
            run.pause(id)
        case _:
            rule = run.hold(lambda *sent: isinstance(sent[2], kind), copy=chance.random() < 0.5)
            run.at(run.now_ms + 600, rule.lift).at(run.now_ms + chance.randrange(600, 2_000), rule.release)


def repair(group):
    group.run.heal()
    group.run.set_link(loss=0, duplication=0, tail=0)
    for id in group.ids:
        group.run.crash_within(id, None)
        group.run.resume(id)
        group.run.restart(id)


def run_with_random_faults(size, seed):
    group, chance = Group(size, seed), random.Random(seed)
    for round in range(14):
        inject_fault(group, chance)
        for number in range(chance.randrange(5)):
            group.run.invoke(
                "c1", "propose", chance.choice(group.leaders() or group.ids), f"{round}.{number}"
            )
            group.wait(chance.choice([0, 3, 20]))
        group.wait(chance.choice([5, 100, 420, 600]))
        if chance.random() < 0.5:
            repair(group)
            group.wait(chance.choice([0, 5, 120]))
    repair(group)
    group.wait(2_000)  # late messages
    survivors = chance.sample(group.ids, size // 2 + 1)
    for id in set(group.ids) - set(survivors):
        group.run.crash(id)
    group.wait(1_500)
    (leader,) = group.leaders()
    group.submit(leader, "last")
    assert group.applied(*survivors)[-1] == "last"


@pytest.mark.parametrize(("size", "seeds"), [(1, 5), (3, 8)])
def test_replicas_agree_and_recover_under_random_faults(size, seeds):
    for seed in range(seeds):
        run_with_random_faults(size, seed)


@pytest.mark.slow
def test_replicas_agree_and_recover_under_many_random_faults():
    for seed in range(8, 100):
        run_with_random_faults(3, seed)
