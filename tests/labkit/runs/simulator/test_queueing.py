"""Service times and open-loop load agree with queueing theory, and survive faults and replays."""

import numpy
import pytest

from labkit import (
    Client,
    Nemesis,
    Node,
    System,
    message,
    model_check,
    scenarios,
    simulate,
    start_cluster,
    walks,
)
from labkit.debugger.recording import record
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.simulator.nemesis import KINDS
from labkit.runs.simulator.scripted import ScriptedSimulation


@message
class Request:
    client: str


@message
class Upload:
    data: str


@message
class Ack:
    client: str


class Leader(Node):
    """n1 replies once all its peers have acknowledged, so it handles one message per node and operation."""

    def on_start(self):
        self.acks = {}

    def on_message(self, source, message):
        if self.id != "n1":
            self.send(source, Ack(message.client))
            return
        if isinstance(message, Request):
            self.acks[message.client] = 0
            for peer in self.peers:
                self.send(peer, message)
        else:
            self.acks[message.client] = self.acks.get(message.client, 0) + 1
        if self.acks[message.client] == len(self.peers):
            self.send(message.client, Ack(message.client))


class Caller(Client):
    def on_invoke(self, operation):
        self.operation = operation
        self.send("n1", Request(self.id))

    def on_message(self, source, message):
        self.complete(self.operation)


class ImpatientCaller(Caller):
    def on_invoke(self, operation):
        super().on_invoke(operation)
        self.set_timer("timeout", 30)

    def on_message(self, source, message):
        if self.operation:
            self.cancel_timer("timeout")
            self.complete(self.operation)
        self.operation = None

    def on_timer(self, name):
        self.give_up(self.operation)
        self.operation = None


def run_of(clients=3, each=1, nodes=1, node=Leader, client=Caller, delay_ms=(1, 1), **options):
    workload = {f"c{number}": ["call"] * each for number in range(1, clients + 1)}
    return simulate(node, nodes, client=client, workload=workload, delay_ms=delay_ms, **options)


def latencies_ms(run):
    return [op.latency_us / 1000 if op.outcome == "ok" else None for op in run.history]


# -- theory -------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("load", "each"), [(0.2, 1_000), (0.5, 1_000), (0.8, 2_000)])
def test_one_server_has_the_mean_wait_of_an_md1_queue(load, each):
    """At these sample sizes, the mean has a standard error of under 2%."""
    run = run_of(clients=100, each=each, service_ms=1, rate_per_s=1000 * load, delay_ms=(0, 0))
    assert len(run.history) == 100 * each
    mean_wait_ms = numpy.mean(latencies_ms(run)) - 1
    assert mean_wait_ms == pytest.approx(load / (2 * (1 - load)), rel=0.05)  # Pollaczek-Khinchine


@pytest.mark.slow
def test_a_cost_by_size_gives_the_mean_wait_of_an_mg1_queue():
    """One request in ten is large. A constant time with the same mean would give a fifth of this wait."""

    class Uploader(Caller):
        def on_invoke(self, operation):
            self.operation = operation
            self.send("n1", Upload("x" * operation.value))

    class Receiver(Node):
        def on_message(self, source, message):
            self.send(source, Ack(source))

    sizes = numpy.random.default_rng(0).choice([200, 5_000], p=[0.9, 0.1], size=(100, 500))
    workload = {f"c{c}": [("put", None, int(size)) for size in row] for c, row in enumerate(sizes)}

    def cost(message, effects):
        return len(message.data) / 1000 if message else 0

    load = {"workload": workload, "rate_per_s": 300, "delay_ms": (0, 0)}
    run = simulate(Receiver, 1, client=Uploader, service_ms=cost, **load)
    times_ms = sizes / 1000
    expected_ms = 0.3 * numpy.mean(times_ms**2) / (2 * (1 - 0.3 * times_ms.mean()))  # Pollaczek-Khinchine
    assert numpy.mean(latencies_ms(run)) - times_ms.mean() == pytest.approx(expected_ms, rel=0.05)


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [1, 3, 5])
def test_a_leaders_fan_out_limits_its_throughput(nodes):
    """It receives and sends one message per node and operation."""

    def cost(message, effects):
        return 0.5 + 1.5 * len(effects.sends)

    run = run_of(clients=5, each=600, nodes=nodes, service_ms=cost, gap_ms=0, until_ms=2_100)
    completed = sum(op.outcome == "ok" and op.returned_us > 100_000 for op in run.history)
    assert completed / 2 == pytest.approx(1000 / (2 * nodes), rel=0.02)


def test_each_wait_follows_from_the_previous_one():
    run = run_of(clients=100, each=10, service_ms=1, rate_per_s=800, delay_ms=(0, 0))
    free_us = 0
    for op in run.history:  # Lindley's recursion
        free_us = max(free_us, op.requested_us) + 1000
        assert op.returned_us == free_us


@pytest.mark.parametrize("nodes", [1, 3, 5])
@pytest.mark.parametrize("load", [{"gap_ms": 0}, {"rate_per_s": 3_000}])
def test_a_leaders_peak_throughput_is_one_over_its_service_time_per_operation(nodes, load):
    run = run_of(clients=10, each=700, nodes=nodes, service_ms=0.5, until_ms=2_100, **load)
    completed = sum(op.outcome == "ok" and op.returned_us > 100_000 for op in run.history)
    assert completed / 2 == pytest.approx(1000 / (0.5 * nodes), rel=0.01)


def test_arrivals_are_a_seeded_poisson_process_whatever_the_servers_do():
    def arrivals_ms(**options):
        return sorted(
            run_of(clients=4, each=1_000, rate_per_s=2_000, **options).history.to_frame().arrived_ms
        )

    times_ms = arrivals_ms()
    gaps_ms = numpy.diff(times_ms)
    assert (gaps_ms.mean(), gaps_ms.std()) == pytest.approx((0.5, 0.5), rel=0.05)
    assert arrivals_ms(service_ms=1, loss=0.1) == times_ms != arrivals_ms(seed=1)


# -- the queue ----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("service_ms", "expected"),
    [
        (10, [12, 22, 32]),
        (numpy.float32(0.5), [2.5, 3, 3.5]),
        (numpy.int64(0), [2, 2, 2]),
        (0.001, [2.001, 2.002, 2.003]),
        ({"n1": 10, "c2": 5}, [12, 27, 32]),
        ({"c2": 5}, [2, 7, 2]),
        (lambda message, effects: 10 * len(effects.sends), [12, 22, 32]),
        (lambda message, effects: 0.0005 * len(effects.sends), [2, 2.001, 2.001]),
        ({"n1": lambda message, effects: 10 * (message == Request("c2")), "c1": 5}, [7, 12, 12]),
    ],
)
def test_a_node_serves_one_message_at_a_time(service_ms, expected):
    assert latencies_ms(run_of(service_ms=service_ms)) == expected


def test_a_service_time_of_zero_changes_nothing():
    options = {"each": 5, "nodes": 3, "delay_ms": (1, 10), "loss": 0.05}
    assert run_of(service_ms=0, **options).trace.rows == run_of(**options).trace.rows


def test_a_crash_loses_the_queue_and_the_next_incarnation_starts_idle():
    def script(run):
        run.at(15, run.crash, "n1").at(16, run.restart, "n1").at(17, run.invoke, "c1", "call")

    run = run_of(service_ms=10, script=script)
    assert latencies_ms(run) == [12, None, None, 12]
    assert [drop.time_us for drop in run.trace.of_kind("drop")] == [15_000, 15_000]
    assert "Faults: 1 crash, 1 restart, 2 messages to a crashed node." in str(run)
    assert "Faults: none." in str(run_of())


def test_a_pause_keeps_the_queue():
    run = run_of(service_ms=10, script=lambda run: run.at(5, run.pause, "n1").at(100, run.resume, "n1"))
    assert latencies_ms(run) == [101, 111, 121]


def test_a_cut_link_loses_only_messages_that_have_not_arrived():
    def script(run):
        run.at(0.5, run.cut, "c1", "n1").at(5, run.cut, "c3", "n1")

    assert latencies_ms(run_of(service_ms=10, script=script)) == [None, 12, 22]


def test_a_dropped_message_takes_no_service_time():
    run = run_of(service_ms=10, script=lambda run: run.drop(lambda source, *_: source == "c1"))
    assert latencies_ms(run) == [None, 12, 22]


def test_a_timer_fires_on_time_at_a_busy_node():
    class Ticking(Leader):
        def on_start(self):
            super().on_start()
            self.set_timer("tick", 5)

        def on_timer(self, name):
            pass

    run = run_of(node=Ticking, service_ms=10)
    assert [timer.time_us for timer in run.trace.of_kind("timer")] == [5_000]
    assert latencies_ms(run) == [12, 22, 32]


class GroupCommit(Node):
    def on_start(self):
        self.waiting = []

    def on_message(self, source, message):
        self.waiting.append(source)
        self.storage.save(last=source)
        self.set_timer("flush", 2)

    def on_timer(self, name):
        self.storage.sync()
        for client in self.waiting:
            self.send(client, Ack(client))
        self.waiting = []


def test_a_cost_function_charges_every_handler_for_its_effects():
    calls = []

    def cost(message, effects):
        calls.append((message, *effects))
        return len(effects.saves) + 10 * effects.syncs

    def script(run):
        run.at(5, run.invoke, "c3", "call")

    workload = {"c1": ["call"], "c2": ["call"], "c3": []}
    options = {"workload": workload, "delay_ms": (1, 1), "service_ms": cost, "script": script}
    run = simulate(GroupCommit, 1, client=Caller, **options)
    assert calls[:4] == [
        (None, [], [], 0),
        (Request("c1"), [], [{"last": "c1"}], 0),
        (Request("c2"), [], [{"last": "c2"}], 0),
        (None, [Ack("c1"), Ack("c2")], [], 1),
    ]
    assert latencies_ms(run) == [15, 15, 22]  # the last request waits for the first flush, until 14 ms


@pytest.mark.parametrize("fifo", [False, True])
def test_a_constant_cost_function_gives_the_latencies_of_its_number(fifo):
    options = {"each": 10, "nodes": 3, "delay_ms": (1, 10), "fifo": fifo}
    by_function = run_of(service_ms=lambda message, effects: 3 if message else 0, **options)
    assert latencies_ms(by_function) == latencies_ms(run_of(service_ms=3, **options))


def test_a_crash_ends_the_work_that_a_cost_function_has_charged():
    def script(run):
        run.at(5, run.crash, "n1").at(6, run.restart, "n1").at(7, run.invoke, "c2", "call")

    options = {"workload": {"c1": ["call"], "c2": []}, "delay_ms": (1, 1), "fifo": True, "script": script}
    run = simulate(
        Leader, 1, client=Caller, service_ms=lambda _, effects: 100 * len(effects.sends), **options
    )
    assert latencies_ms(run) == [None, 102]


# -- the load -----------------------------------------------------------------------------------


def test_an_operation_counts_its_wait_for_a_busy_client():
    run = run_of(clients=1, service_ms=10, script=lambda run: run.at(2, run.invoke, "c1", "call"))
    assert [(op.arrived_us, op.invoked_us) for op in run.history] == [(None, 0), (2_000, 17_000)]
    assert latencies_ms(run) == [12, 27]


def test_a_dead_server_leaves_every_request_in_the_measurement():
    run = run_of(each=50, rate_per_s=50, script=lambda run: run.at(0, run.crash, "n1"))
    assert run.history.to_frame().outcome.value_counts().to_dict() == {"waiting": 147, "info": 3}
    assert "Operations completed: 0 of 150." in str(run)


def test_clients_take_turns_in_proportion_to_their_workloads():
    workload = {"c1": [("write", "x", n) for n in range(10)], "c2": ["read"] * 30}
    run = simulate(Leader, 1, client=Caller, workload=workload, rate_per_s=numpy.int64(5))
    arrivals = sorted(run.history, key=lambda op: op.requested_us)
    assert [op.client for op in arrivals] == ["c2", "c1", "c2", "c2"] * 10
    assert [op.value for op in arrivals if op.f == "write"] == list(range(10))


def test_the_default_event_limit_does_not_cut_a_measurement_short(capsys):
    options = {"clients": 20, "each": 1_000, "service_ms": 0.01, "gap_ms": 0, "until_ms": 1_200}
    run = run_of(**options)
    assert (run.violation, run.now_ms) == (None, 1_200)
    assert run.events > 30_000
    assert run_of(events_max=1_000, **options).history.is_cut_off
    assert "This run is incomplete" in capsys.readouterr().err


def test_a_storm_still_ends_a_measurement():
    class Doubling(Node):
        def on_message(self, source, message):
            self.send(self.id, message)
            self.send(self.id, message)

    assert run_of(node=Doubling, rate_per_s=100).history.is_cut_off


# -- other tools --------------------------------------------------------------------------------


@pytest.mark.parametrize("fifo", [False, True])
@pytest.mark.parametrize("each", [2, 60])
@pytest.mark.parametrize(("seed", "service_ms"), [(0, 3), (1, 3), (2, 3), (0, lambda _, e: 1 + len(e.sends))])
def test_the_debugger_opens_the_same_run(fifo, each, seed, service_ms):
    def script(run):
        Nemesis(run, list(KINDS), until_ms=300, every_ms=(5, 30), lasting_ms=(5, 20))

    options = {"service_ms": service_ms, "rate_per_s": 300, "fifo": fifo, "seed": seed, "script": script}
    run = run_of(each=each, nodes=3, client=ImpatientCaller, **options)
    timeline = record(run)
    assert run.violation is None
    deliveries = [step.event for step in timeline.steps if step.event.kind == "deliver"]
    assert deliveries == list(run.trace.of_kind("deliver"))
    assert timeline.setup is not None
    assert timeline.note == ""


def test_an_omitted_operation_takes_its_arrival_with_it():
    system = System.of(1, "Leader", client="Caller", workload={"c1": []}, gap_ms=50)
    omitted = [("operations of c1", 40_000, 90_000)]
    run = ScriptedSimulation(LocalProgram.of(Leader, Caller), system, omitted=omitted)
    for time_ms in (0, 1, 2):
        run.at(time_ms, run.invoke, "c1", "call", time_ms)
    history = run.run(500).history
    assert [(op.key, op.requested_us) for op in history] == [(0, 0), (2, 2_000)]
    assert history.waiting == []


@pytest.mark.parametrize("function", [model_check, walks, scenarios, start_cluster])
@pytest.mark.parametrize("name", ["service_ms", "rate_per_s"])
def test_other_runtimes_refuse_the_arguments(function, name):
    with pytest.raises(TypeError, match=f"only simulate takes {name}"):
        function(Leader, 1, **{name: 1})


@pytest.mark.parametrize("name", ["service_ms", "rate_per_s"])
@pytest.mark.parametrize("value", [-1, float("nan"), float("inf"), "1", (1, 2), numpy.array([1, 2])])
def test_a_bad_number_is_refused(name, value):
    with pytest.raises(ValueError, match=f"{name} must be"):
        run_of(**{name: value})


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"service_ms": {"N1": 1}}, "there is no node 'N1'; the nodes are n1, c1"),
        ({"service_ms": {"n1": -1}}, "service_ms must be"),
        ({"service_ms": 0.0001}, "service_ms must be"),
        ({"service_ms": lambda message, effects: None}, "must return a number from 0, but returned None"),
        ({"service_ms": lambda message, effects: -1}, "must return a number from 0, but returned -1"),
        ({"service_ms": lambda message: 1}, r"called as function\(message, effects\)"),
        ({"service_ms": lambda message, effects: len(message)}, "message is None for on_start"),
        ({"rate_per_s": 0}, "rate_per_s must be"),
        ({"rate_per_s": 10, "each": 0}, "needs a workload"),
        ({"rate_per_s": 10, "gap_ms": 5}, "Remove one of them"),
        ({"rate_per_s": 1_000, "until_ms": 500}, "the workload runs out after"),
    ],
)
def test_a_bad_measurement_is_refused(options, error):
    with pytest.raises((TypeError, ValueError), match=error):
        run_of(**options)
