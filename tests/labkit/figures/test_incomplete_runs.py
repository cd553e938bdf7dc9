"""Charts count requests that block, and nothing presents a run that stopped early as complete."""

import math

import pytest

from labkit import Client, Node, message, simulate
from labkit.figures import charts
from labkit.figures.diagrams.history import history_figure


@message
class Ping:
    id: int


class Echo(Node):
    def on_message(self, sender, ping):
        self.send(sender, ping)


class Patient(Client):
    """Retries until it gets a reply."""

    def on_invoke(self, operation):
        self.pending = operation
        self.on_timer("retry")

    def on_timer(self, name):
        self.send("n1", Ping(self.pending.id))
        self.set_timer("retry", 50)

    def on_message(self, sender, ping):
        self.cancel_timer("retry")
        self.complete(self.pending)


def busy(**options):
    workload = {client: [("read", "x")] * 100 for client in ("c1", "c2")}
    return simulate(Echo, 1, client=Patient, workload=workload, delay_ms=(7, 9), **options)


def availability(run, **options):
    spec = charts.availability(run, **options).to_dict()
    data = spec["layer"][-1].get("data") or spec["data"]
    return [row["answered"] for row in data["values"]]


def test_availability_is_zero_while_clients_wait_and_nobody_answers():
    run = busy(until_ms=0)
    run.at(280, run.crash, "n1").at(600, run.restart, "n1").run(899)
    points = availability(run, within_ms=100)
    assert points == availability(run.history, within_ms=100)
    assert points[:6] + points[7:] == [1, 1, 1, 0, 0, 0, 1, 1]
    assert 0 < points[6] < 1


def test_an_outage_that_never_ends_is_drawn_to_the_end_of_the_run():
    run = busy(until_ms=0)
    run.at(180, run.crash, "n1").run(500)
    assert availability(run, within_ms=100) == [1, 1, 0, 0, 0]
    assert charts.latency(run).title.text == "Latency over time (2 still pending at the end)"


def test_a_blocked_client_weighs_as_much_as_a_fast_one():
    run = busy(until_ms=0)
    run.at(80, run.isolate, "c2").run(300)
    assert availability(run, within_ms=100) == [1, 0.5, 0.5]


def test_requests_in_flight_at_the_end_are_not_failures():
    run = busy(until_ms=330)
    assert any(op.outcome == "info" for op in run.history)
    assert availability(run) == [1, 1, 1, 1]


class Once(Patient):
    def on_timer(self, name):
        self.send("n1", Ping(self.pending.id))


def slow(latency_ms, until_ms):
    workload = {"c1": [("read", "x")] * 10}
    delay_ms = (latency_ms / 2, latency_ms / 2)
    return simulate(Echo, 1, client=Once, workload=workload, delay_ms=delay_ms, until_ms=until_ms)


@pytest.mark.parametrize("latency_ms", [250, 2_000])
@pytest.mark.parametrize("round_trips", [4.9, 20], ids=["one in flight", "finished"])
def test_a_slow_success_is_a_failure_only_after_the_deadline(latency_ms, round_trips):
    run = slow(latency_ms, until_ms=latency_ms * round_trips)
    assert set(availability(run)) == set(availability(run.history)) == {latency_ms <= 1_000}
    assert set(availability(run, within_ms=math.inf)) == {1}
    assert set(availability(run, within_ms=latency_ms)) == {1}
    assert set(availability(run, within_ms=latency_ms - 1)) == {0}


@pytest.mark.parametrize("options", [{}, {"within_ms": 1_000}])
def test_a_slow_client_that_is_blocked_reaches_zero(options):
    run = slow(250, until_ms=0)
    run.at(550, run.crash, "n1").run(2_000)
    points = availability(run, **options)
    assert (points[:5], points[-14:]) == ([1] * 5, [0] * 14)


def test_an_only_request_that_waits_out_a_crash_is_blocked_unless_it_meets_the_deadline():
    run = simulate(Echo, 1, client=Patient, workload={"c1": [("read", "x")]}, delay_ms=(7, 9), until_ms=0)
    run.at(1, run.crash, "n1").at(420, run.restart, "n1").run(600)
    assert availability(run, within_ms=100) == [0, 0, 0, 0, 0]
    assert set(availability(run, within_ms=1_000)) == {1}


class FailsOver(Once):
    """Sends a write to n2, and to n1 after 2 s."""

    def on_invoke(self, operation):
        self.pending = operation
        self.send("n2" if operation.f == "write" else "n1", Ping(operation.id))
        self.set_timer("retry", 2_000)


@pytest.mark.parametrize("clients", [["c1"], ["c1", "c2", "c3"]])
def test_an_only_write_that_waits_for_a_failover_reaches_zero(clients):
    reads = [("read", "x")] * 20
    workload = dict.fromkeys(clients, (*reads, ("write", "x", 1), *reads))
    run = simulate(Echo, 2, client=FailsOver, workload=workload, delay_ms=(5, 5), until_ms=0)
    run.at(50, run.crash, "n2").run(2_500)

    assert availability(run)[3:21] == [0] * 18
    assert set(availability(run, within_ms=math.inf)) == {1}


@pytest.mark.parametrize(
    ("options", "deadline"),
    [
        ({}, "a deadline of 1,000 ms"),
        ({"within_ms": 2.5}, "a deadline of 2.5 ms"),
        ({"within_ms": math.inf}, "no deadline"),
    ],
)
def test_the_availability_chart_names_its_deadline(options, deadline):
    chart = charts.availability(busy(until_ms=200), **options)
    assert chart.title.text == f"Availability over time, with {deadline}"


@pytest.mark.parametrize("within_ms", [-1, math.nan])
def test_an_invalid_deadline_is_rejected(within_ms):
    with pytest.raises(ValueError, match="within_ms must be zero or more"):
        charts.availability(busy(until_ms=50), within_ms=within_ms)


@pytest.mark.parametrize("first_ms", [0, 5_000])
def test_a_run_that_reaches_its_limit_says_so_once(first_ms, capsys):
    run = busy(events_max=100, until_ms=first_ms).run(5_000)
    (warning,) = capsys.readouterr().err.splitlines()
    for text in (warning, run.violation.what):
        assert f"stopped at {run.now_ms:.0f} ms, at its limit of 100 events" in text
        assert "events_max" in text
        assert "storm" not in text


@pytest.mark.parametrize(("events_max", "is_cut_off"), [(100, True), (1_000, False)])
def test_figures_name_a_run_that_was_cut_off(events_max, is_cut_off):
    run = busy(events_max=events_max, until_ms=5_000)
    titles = [charts.message_counts(run).title]
    for source in (run, run.history):
        titles += [charts.availability(source).title.text, charts.latency(source).title.text]
        titles.append(history_figure(source).title)
    assert {"incomplete" in title for title in titles} == {is_cut_off}


def test_a_chart_names_a_run_that_an_exception_stopped():
    run = simulate(type("Broken", (Node,), {"on_start": lambda self: 1 / 0}))
    assert "stopped at an exception" in charts.availability(run).description


@pytest.mark.parametrize("events_max", [0, -1, "many", float("nan")])
def test_an_invalid_limit_is_rejected(events_max):
    with pytest.raises(ValueError, match="events_max must be a positive number"):
        busy(events_max=events_max)
