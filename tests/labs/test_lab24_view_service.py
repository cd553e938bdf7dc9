"""Lab 24's given code: the view service follows its specification, and the client and the model agree."""

import random

import pytest

from labkit import load_lab, node_harness
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram

LOADED = Bundle(load_lab("24").given_source).load()
given = LOADED.given
SERVERS = ("n1", "n2", "n3")


class Service:
    """A view service under test. Views are written as (number, "n1#1", "n2#1")."""

    def __init__(self):
        self.node = node_harness(
            LocalProgram(LOADED.namespace), "ViewService", "vs", peers=SERVERS, clients=["c1"]
        )

    def ping(self, server, acknowledged=0):
        id, incarnation = server.split("#")
        self.node.deliver(id, given.Ping(int(incarnation), acknowledged))

    def tick(self, *pinging, ticks=given.DEAD_TICKS):
        for _ in range(ticks):
            for server in pinging:
                self.ping(server)
            self.node.fire("tick")

    @property
    def view(self):
        self.node.deliver("c1", given.GetView())
        view = self.node.sent_to("c1").view
        return view.number, *(server and server.short_form() for server in (view.primary, view.backup))


@pytest.fixture
def pair():
    service = Service()
    service.ping("n1#1")
    service.ping("n2#1")
    return service


@pytest.fixture
def acknowledged(pair):
    pair.ping("n1#1", 2)
    return pair


def test_the_first_two_servers_become_primary_and_backup():
    service = Service()
    service.tick()
    assert service.view == (0, None, None)
    service.ping("n2#1")
    assert service.view == (1, "n2#1", None)
    service.ping("n1#1")
    assert service.view == (2, "n2#1", "n1#1")


def test_the_view_stays_while_its_servers_ping(acknowledged):
    acknowledged.tick("n1#1", "n2#1", "n3#1", ticks=20)
    assert acknowledged.view == (2, "n1#1", "n2#1")


def test_the_backup_takes_over_on_the_fifth_tick_and_the_old_primary_returns_as_backup(acknowledged):
    acknowledged.tick("n2#1", ticks=4)
    assert acknowledged.view == (2, "n1#1", "n2#1")
    acknowledged.tick("n2#1", ticks=1)
    assert acknowledged.view == (3, "n2#1", None)
    acknowledged.ping("n1#1", 2)
    assert acknowledged.view == (4, "n2#1", "n1#1")


def test_an_idle_server_becomes_backup_in_the_same_view_change(acknowledged):
    acknowledged.tick("n2#1", "n3#1")
    assert acknowledged.view == (3, "n2#1", "n3#1")


def test_a_suspected_backup_is_removed_without_an_acknowledgement_and_a_suspected_idle_server_is_skipped(
    pair,
):
    pair.ping("n3#1")
    pair.tick("n1#1")
    assert pair.view == (3, "n1#1", None)


@pytest.mark.parametrize(("server", "number"), [("n1#1", 1), ("n1#1", 3), ("n2#1", 2), ("n1#2", 2)])
def test_only_the_primary_can_acknowledge_and_only_the_current_view(pair, server, number):
    pair.ping(server, number)
    pair.tick("n2#1", "n3#1", ticks=20)
    assert pair.view == (2, "n1#1", "n2#1")


def test_an_idle_server_is_never_promoted(acknowledged):
    acknowledged.tick("n3#1", ticks=20)
    assert acknowledged.view == (2, "n1#1", "n2#1")


def test_a_restarted_primary_is_replaced_at_once_and_its_late_pings_do_not_revive_it(acknowledged):
    acknowledged.ping("n1#2")
    assert acknowledged.view == (3, "n2#1", "n1#2")
    acknowledged.tick("n2#1", "n1#1")
    assert acknowledged.view == (4, "n2#1", None)


def test_a_restarted_backup_starts_a_new_view(acknowledged):
    acknowledged.ping("n2#2")
    assert acknowledged.view == (3, "n1#1", "n2#2")


def test_an_acknowledgement_counts_although_the_next_incarnation_has_overtaken_it(pair):
    pair.ping("n1#2")
    pair.ping("n1#1", 2)
    assert pair.view == (3, "n2#1", "n1#2")


def test_the_service_keeps_its_view_across_a_restart(acknowledged):
    acknowledged.node.restart()
    acknowledged.tick("n2#1", ticks=4)
    assert acknowledged.view == (2, "n1#1", "n2#1")
    acknowledged.tick("n2#1", ticks=1)
    assert acknowledged.view == (3, "n2#1", None)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_under_any_pings_only_the_backup_of_an_acknowledged_view_is_promoted(seed):
    draw, service = random.Random(seed), Service()
    service.ping("n1#1")
    confirmed, promotions = set(), 0
    for step in range(600):
        number, primary, backup = service.view
        if draw.random() < 0.3:
            service.tick(ticks=1)
        else:
            id = draw.choice(SERVERS)
            incarnation = 1 + (step > 400 and id == "n3" and draw.random() < 0.7)
            ping = f"{id}#{incarnation}", number - draw.choice((0, 0, 1))
            confirmed.add(ping)
            service.ping(*ping)
        after = service.view
        assert after[0] == number + (after[1:] != (primary, backup))
        assert after[2] is None or after[1][:2] != after[2][:2]
        if after[1] != primary:
            assert (after[1], (primary, number) in confirmed) == (backup, True)
            promotions += 1
    assert promotions


def test_the_state_machine_agrees_with_its_model_across_snapshots():
    draw, store, model, states = random.Random(0), given.KeyValueStore(), given.StoreModel(), {}
    for _ in range(300):
        f, key = draw.choice(("get", "put", "append")), draw.choice("abc")
        value = None if f == "get" else draw.choice(("", "1", "23"))
        states[key], result = model.apply(states.get(key), f, value)
        assert store.apply(given.Command(f, key, value)) == result
        snapshot, store = store.snapshot(), given.KeyValueStore()
        store.apply(given.Command("put", "replaced by the snapshot", ""))
        store.restore(snapshot)
    assert store.data == states
