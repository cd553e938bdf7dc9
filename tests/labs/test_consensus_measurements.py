"""The measurements of labs 08 to 10 do not depend on a run's length, and count requests that never finish."""

import importlib
import sys

import pytest

from labkit import simulate
from tests.labs.loaded_labs import lab_of

pytestmark = pytest.mark.slow
MODULES = ("demos", "examples", "measurements")


@pytest.fixture
def load(monkeypatch):
    """Returns a lab's solved given code, and one of its modules imported over that code."""

    def load_module(id, name):
        lab = lab_of(id)
        given = lab.program(lab.submitted(), ()).load().given
        monkeypatch.setitem(sys.modules, "given", given)
        monkeypatch.syspath_prepend(lab.lab.folder)
        return given, importlib.import_module(name)

    for name in MODULES:
        monkeypatch.delitem(sys.modules, name, raising=False)
    yield load_module
    for name in MODULES:
        sys.modules.pop(name, None)


def leader_first(run):
    return sorted(run.system.node_ids, key=lambda id: run.observe(id)["role"].value != "leader")


@pytest.mark.lab("08")
def test_a_cluster_that_cannot_elect_a_leader_does_not_look_fast(load):
    given, demos = load("08", "demos")

    def after_two_crashes(replica):
        work = {"c1": [("put", "seat", f"{n}") for n in range(60)]}
        run = simulate(replica, 5, client=given.LogClient, workload=work, delay_ms=(2, 4), until_ms=600)
        for id in leader_first(run)[:2]:
            run.crash(id)
        return demos.command_latency(run, 60, after_ms=400, until_ms=10_000)

    majority, flexible = after_two_crashes(given.Replica), after_two_crashes(given.Flexible)
    assert flexible["completed"] < majority["completed"] == 60
    assert flexible["latency (ms)"] > 5 * majority["latency (ms)"]


@pytest.mark.lab("08")
def test_a_proposer_that_never_decides_counts_with_the_whole_run(load):
    given, demos = load("08", "demos")
    run = simulate(
        given.Acceptor, client=given.Proposer, workload=given.SEAT_12, script=lambda run: run.isolate("p2")
    )
    times = demos.decision_times(run)
    assert times["first decision (ms)"] < 50
    assert times["last decision (ms)"] == 2_000


@pytest.mark.lab("09")
@pytest.mark.parametrize("commands", [96, 1_536])
def test_sixteen_clients_need_one_message_per_command_at_any_length(load, commands):
    _, measurements = load("09", "measurements")
    measurements.COMMANDS = commands
    assert measurements.messages_per_command(16, 0)["messages per command"] == pytest.approx(1, abs=0.15)


@pytest.mark.lab("09")
def test_a_timeout_near_the_heartbeat_interval_is_shown_as_unstable(load):
    _, measurements = load("09", "measurements")
    assert measurements.elections_without_faults(measurements.with_timeout(50, 100), 1) > 5
    assert measurements.elections_without_faults(measurements.with_timeout(150, 300), 1) == 1


@pytest.mark.lab("09")
def test_an_outage_that_never_ends_is_the_longest_gap(load):
    given, _ = load("09", "measurements")
    run = simulate(given.DurableRaft, client=given.ShopClient, workload={"c1": given.sales(99)}, until_ms=800)
    for id in run.system.node_ids:
        run.crash(id)
    assert given.longest_gap(run.run(2_000), 600) == pytest.approx(1_200, abs=40)


@pytest.mark.lab("09")
def test_disk_usage_does_not_depend_on_how_recent_the_last_snapshot_is(load):
    given, measurements = load("09", "measurements")
    just_after, midway = (measurements.disk_bytes(given.CompactingRaft, count, 0) for count in (40, 44))
    assert just_after == pytest.approx(midway, rel=0.15)


@pytest.mark.lab("09")
def test_a_timed_transfer_changes_the_leader_whoever_was_elected_first(load):
    given, measurements = load("09", "measurements")
    first_leaders = set()
    for seed in range(12):
        run = measurements.transfer_under_load(given.TransferRaft, seed, (1, 10), clients=1)
        old = leader_first(run)[0]
        first_leaders.add(old)
        assert leader_first(run.run(1_200))[0] != old
    assert "n2" in first_leaders  # the usual target


@pytest.mark.lab("10")
def test_batched_log_reads_cost_disk_writes_but_fewer_messages_than_read_index(load):
    _, measurements = load("10", "measurements")
    log, read_index = (measurements.cost_of_reads(protocol, 8, 0) for protocol in ("log", "ReadIndex"))
    assert log["messages per read"] == pytest.approx(5, abs=0.7)
    assert read_index["messages per read"] == pytest.approx(10, abs=0.3)
    assert log["disk writes per read"] > read_index["disk writes per read"] == 0


@pytest.mark.lab("10")
def test_a_read_that_never_returns_counts_with_its_wait(load):
    given, measurements = load("10", "measurements")
    latencies, _ = measurements.measure(given.IndexStore, 2, 0, loss=1)
    assert latencies == pytest.approx([2_000, 2_000], abs=20)
