"""``start_cluster`` takes the experiments of ``simulate``, and does not hide their failures."""

import asyncio
import re
import shutil
import time

import pytest

from labkit import Client, Node, message, start_cluster
from labkit.cluster import ClusterError
from labkit.cluster.fleet import Fleet
from labkit.cluster.host import log_writer
from labkit.cluster.host.clock import monotonic_ns
from labkit.cluster.processes import session
from labkit.nodes.handles import stops
from labkit.runs.simulator.nemesis import Nemesis
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401
from tests.testkit.cluster_programs import Beat
from tests.testkit.cluster_runs import heard, wait

pytestmark = pytest.mark.slow

FAULTY = """
from labkit import Client, Node, Register, check_linearizable, start_cluster
class User(Client):
    def on_invoke(self, op):
        self.complete(op, {"x": None}[op.key])
def start(key, **options):
    workload = {"c1": [("read", key)]}
    return start_cluster(Node, 1, client=User, workload=workload, launcher="subprocess", **options)
"""


def start(**options):
    return start_cluster(Beat, 2, launcher="subprocess", **options)


def test_time_starts_with_the_nodes_and_continues_across_a_restart(monkeypatch):
    connect, connected_us = Fleet._connect, []

    def record(fleet, starting):
        connect(fleet, starting)
        connected_us.append(monotonic_ns() // 1000)

    monkeypatch.setattr(Fleet, "_connect", record)
    with start() as cluster:
        starts = [event.time_us for event in cluster.trace.of_kind("start")]
        assert len(starts) == 2
        assert 0 <= min(starts) <= cluster.now_ms * 1000 <= monotonic_ns() // 1000 - connected_us[0]
        cluster.crash("n1")
        crashed_ms = cluster.now_ms
        cluster.restart("n1")
        assert crashed_ms < list(cluster.trace.of_kind("start"))[-1].time_us / 1000 < cluster.now_ms


def test_a_wait_runs_exactly_the_actions_up_to_its_end():
    done = []
    with start() as cluster:
        for time_ms in (0, 1, 100.0006, 101):
            cluster.at(time_ms, done.append, time_ms)
        asyncio.run(cluster.run(100.0006))
    assert done == [0, 1, 100.0006]


def test_a_past_deadline_and_a_late_action_get_notices(capsys):
    with start() as cluster:
        cluster._fleet.clock.epoch_us -= 1_000_000
        asyncio.run(cluster.at(5, list).run(10))
    output = capsys.readouterr().out
    assert "run(10) did not wait" in output
    assert "The action for 5 ms ran late" in output


def test_a_partition_is_made_and_healed():
    cluster = start(partition_ms=(10, 200), until_ms=200)
    assert cluster.is_closed
    assert [method for method, *_ in cluster.link_changes] == ["partition", "heal"]


def test_a_nemesis_injects_faults():
    def script(run):
        Nemesis(run, ["isolate"], until_ms=1e9, every_ms=(50, 50))

    assert start(script=script).faults["partition"]


def test_a_script_that_raises_leaves_nothing_running():
    clusters = []
    with pytest.raises(ZeroDivisionError):
        start(script=lambda run: clusters.append(run) or 1 / 0)
    assert clusters[0].is_closed


@pytest.mark.parametrize(
    "cell",
    [
        "run = start('y', until_ms=60_000)",
        "run = start('y', until_ms=60_000)\nrun",
        "run = start('y')\nimport asyncio\nasyncio.run(run.until(bool))",
    ],
)
def test_a_handlers_exception_is_shown_and_prevents_a_pass(kernel, capsys, cell):
    kernel.run(FAULTY)
    kernel.run(cell)
    output = capsys.readouterr().out
    assert "KeyError" in output
    assert output.count("line 4, in on_invoke") == 1
    for checked in ("run", "run.history", "run.recording()", "run.recording().history"):
        assert kernel.run(f"check_linearizable({checked}, Register()).verdict") == "unknown"
    kernel.run("start('x', until_ms=10)")
    output = capsys.readouterr().out
    assert "A closed cluster on plain processes" in output
    assert "KeyError" not in output


@message
class Ping:
    pass


class Busy(Client):
    def on_invoke(self, op):
        self.op = op
        self.send("n1", Ping())

    def on_message(self, source, message):
        self.complete(self.op, None)


class Echo(Node):
    def on_start(self):
        self.set_timer("tick", 5)

    def on_timer(self, name):
        self.on_start()

    def on_message(self, source, message):
        self.send(source, message)


@pytest.mark.parametrize("time_scale", [1, 2])
def test_nothing_starts_or_counts_after_until_ms_even_if_closing_is_slow(time_scale):
    run = start_cluster(
        Echo,
        1,
        client=Busy,
        workload={"c1": [("read", "x")] * 5_000},
        script=lambda run: run.at(1_000, time.sleep, 0.3),
        until_ms=1_000,
        time_scale=time_scale,
        launcher="subprocess",
    )
    end_us = 1_000_000 * time_scale
    assert (run.now_ms, run.now_us) == (1_000, end_us)
    assert 0 < max(op.returned_us or op.invoked_us for op in run.history) <= end_us
    assert max(event.time_us for event in run.trace.of_kind("invoke", "deliver", "timer")) <= end_us


@pytest.mark.parametrize(
    ("link", "delay"), [({}, "1 to 10 ms of"), ({"delay_ms": 3}, "3 ms of"), ({"delay_ms": (0, 0)}, "no")]
)
def test_the_summary_names_the_link_delay(link, delay):
    with start(**link) as cluster:
        wait(cluster, heard(cluster, "n1"))
    assert (
        str(cluster) == f"A closed cluster on plain processes, with {delay} added link delay. Faults: none."
    )


def test_the_summary_lists_the_faults_by_kind():
    with start() as cluster:
        cluster.crash("n1")
        wait(cluster, lambda: cluster.faults["drop"] > 1)
        cluster.restart("n1")
    assert re.search(r"Faults: 1 crash, \d+ undelivered messages, 1 restart\.$", str(cluster))


class Failing(Node):
    def on_start(self):
        raise KeyError("y")


class Storming(Node):
    def on_start(self):
        log_writer.LOG_BYTES_MAX = 0  # in this node's process


@pytest.mark.parametrize(("role", "is_error"), [(Failing, True), (Storming, False)])
def test_a_message_storm_is_an_outcome_and_not_an_error(monkeypatch, role, is_error):
    reported = []
    monkeypatch.setattr(stops, "report_failure", lambda _what, is_error: reported.append(is_error))
    start_cluster(role, 1, until_ms=0, launcher="subprocess")
    assert set(reported) == {is_error}


@pytest.mark.parametrize("is_first_cluster", [True, False])
def test_a_full_temporary_folder_is_named(monkeypatch, is_first_cluster):
    usage = shutil.disk_usage(session.session().folder)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage._replace(free=session.FREE_MB_MIN << 20))
    start(until_ms=0)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage._replace(free=8_192))
    named = re.escape(f"{session.session().folder.parent} is full: it has 8 KB free")
    with pytest.raises(ClusterError, match=named):
        session.ClusterSession() if is_first_cluster else start(until_ms=0)


def test_a_script_really_waits():
    def script(run):
        run.at(50, run.crash, "n1").run(200)
        assert run.now_ms >= 200
        assert run.is_up("n1"), "n1 is down"

    with pytest.raises(AssertionError, match="n1 is down"):
        start(script=script)


async def awaiting(run):
    await run.until(bool)


@pytest.mark.parametrize(
    ("script", "text"),
    [
        (lambda run: run.at(5, run.run, 50), "cannot wait after the script has returned"),
        (lambda run: run.until(bool), "Use run_until"),
        (awaiting, "the script did not run"),
    ],
)
def test_a_wait_that_a_script_cannot_make_is_refused(script, text):
    with pytest.raises((TypeError, ValueError), match=text):
        start(script=script, until_ms=100)


def test_a_script_may_wait_beyond_until_ms_as_in_a_simulation():
    cluster = start(script=lambda run: run.run(500), until_ms=1)
    assert cluster.now_ms == pytest.approx(500)
    assert max(event.time_us for event in cluster.trace.of_kind("deliver")) <= 500_000


def test_a_slow_action_shortens_no_later_wait():
    times = []

    def script(run):
        run.at(10, time.sleep, 0.5)
        for time_ms in (20, 220):
            run.at(time_ms, lambda: times.append((run.now_ms, monotonic_ns() // 1000)))
        run.run(220)

    start(script=script, until_ms=0)
    (first_ms, first_us), (second_ms, second_us) = times
    assert (first_ms, second_ms) == (20, 220)
    assert second_us - first_us >= 199_000


def test_a_scripts_history_and_trace_use_its_clock():
    def script(run):
        run.run(100)
        time.sleep(0.3)
        run.crash("n1")
        run.run(300)
        assert not [op for op in run.history if op.outcome == "ok" and op.invoked_us >= 100_000]
        assert [event.time_us for event in run.trace.of_kind("crash")] == [99_999]
        assert "crash" not in {event.kind for event in run.events_since(100)}
        run.invoke("c1", "read")

    options = {"client": Busy, "workload": {"c1": [("read", "x")] * 5_000}, "launcher": "subprocess"}
    run = start_cluster(Echo, 1, script=script, until_ms=400, **options)
    times = [event.time_us for event in run.trace]
    assert times == sorted(times)
    assert (run.now_ms, run.now_us) == (400, 400_000)
    assert [request.arrived_us for request in run.history.waiting] == [299_999]


class Greeter(Node):
    def on_start(self):
        self.send("n1", Ping())

    def on_message(self, source, message):
        pass


@pytest.mark.parametrize(
    "script",
    [
        lambda run: run.isolate("n1"),
        lambda run: run.at(0, run.isolate, "n1"),
        lambda run: run.set_link(loss=1),
        lambda run: run.at(0, run.crash, "n1"),
        lambda run: run.at(0, run.pause, "n1"),
        lambda run: (run.invoke("c1", "read"), run.slow("n1", (5_000, 5_000))),
    ],
)
def test_a_fault_at_time_0_precedes_every_message(script):
    options = {"client": Busy, "workload": {"c1": [("read", "x")]}, "delay_ms": (0, 0), "until_ms": 500}
    run = start_cluster({"n1": Echo, "n2": Greeter}, script=script, launcher="subprocess", **options)
    assert not run.trace.of_kind("deliver")
    assert len(run.trace.of_kind("invoke")) <= 1
    assert {event.node for event in run.trace.of_kind("start")} == {"n1", "n2", "c1"}


@pytest.mark.parametrize("command", [("crash_within", None), ("set_clock",)])
def test_a_command_to_a_node_that_has_just_crashed_within_a_handler_does_nothing(command):
    name, *arguments = command
    with start() as cluster:
        cluster.crash_within("n1", 0)
        assert cluster._fleet.members["n1"].process.dead.wait(10)  # the cluster has not read its log yet
        getattr(cluster, name)("n1", *arguments)
        assert not cluster.is_up("n1")
        assert cluster.faults["crash"] == 1
