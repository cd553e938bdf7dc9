"""The throughput charts show the numbers that pandas computes from a history, by their documented rule."""

import asyncio

import numpy
import pandas
import pytest

from labkit import Client, Node, message, simulate
from labkit.cluster import Cluster, load_recording
from labkit.figures import charts, history_figure, load_chart, spacetime
from labkit.nodes.history import History
from labkit.nodes.system import System
from tests.testkit import cluster_programs


@message
class Ping:
    id: int


class Echo(Node):
    def on_message(self, sender, ping):
        self.send(sender, ping)


class User(Client):
    """Sends once, and waits forever."""

    def on_invoke(self, operation):
        self.pending = operation
        self.send("n1", Ping(operation.id))

    def on_message(self, sender, ping):
        self.cancel_timer("timeout")
        self.complete(self.pending)


class Hasty(User):
    def on_invoke(self, operation):
        super().on_invoke(operation)
        self.set_timer("timeout", 200)

    def on_timer(self, name):
        self.give_up(self.pending)


def loaded(client=User, clients=1, operations=900, until_ms=3_000, down_ms=(), **options):
    workload = {f"c{n + 1}": [("write", "x", 1)] * operations for n in range(clients)}
    run = simulate(Echo, 1, client=client, workload=workload, until_ms=0, **options)
    for time_ms, action in zip(down_ms, (run.crash, run.restart), strict=False):
        run.at(time_ms, action, "n1")
    return run.run(until_ms)


def steady(**options):
    """Return a run with 200 operations per second."""
    return loaded(delay_ms=(2, 2), gap_ms=1, **options)


def rows(chart):
    spec = chart.to_dict()
    return (spec["layer"][-1].get("data") or spec["data"])["values"]


def bands(chart):
    return [(row["from"], row["to"], row["fault"]) for row in chart.layer[0].data.values]


def with_pandas(run, start_ms, end_ms):
    """Return the throughput, the median, the p99 and the number of overdue requests."""
    frame = run.history.to_frame()
    has_ended_inside = (start_ms < frame.returned_ms) & (frame.returned_ms <= end_ms)
    successes = frame[has_ended_inside & (frame.outcome == "ok")].latency_ms
    others = frame[~(frame.returned_ms <= start_ms)].drop(successes.index)
    waited = others.returned_ms.fillna(end_ms).clip(upper=end_ms) - others.arrived_ms
    overdue = waited[waited > max(successes, default=0)]
    quantiles = numpy.percentile(pandas.concat([successes, overdue]), [50, 99], method="inverted_cdf")
    return pytest.approx([len(successes) * 1000 / (end_ms - start_ms), *quantiles, len(overdue)])


def point(run, **interval):
    median, p99 = rows(charts.throughput_latency({"echo": [run]}, **interval))
    return [median["per_second"], median["latency_ms"], p99["latency_ms"], median["overdue"]]


@pytest.mark.parametrize("client", [User, Hasty])
@pytest.mark.parametrize("down_ms", [(), (1_000, 2_000), (1_000,), (0,)])
@pytest.mark.parametrize(("start_ms", "end_ms"), [(0, None), (500, 2_500), (1_200, 9_000)])
def test_a_point_matches_pandas(client, down_ms, start_ms, end_ms):
    run = loaded(client, clients=3, down_ms=down_ms)
    assert point(run, start_ms=start_ms, end_ms=end_ms) == with_pandas(run, start_ms, min(end_ms or 3e3, 3e3))


def test_throughput_over_time_matches_pandas():
    run = loaded(Hasty, clients=3, down_ms=(1_000, 2_000))
    frame = run.history.to_frame().query("outcome == 'ok'")
    counts = pandas.cut(frame.returned_ms, range(250, 2_751, 250)).value_counts(sort=False)
    chart = charts.throughput(run, start_ms=numpy.int64(250), end_ms=2_800, bin_ms=numpy.int64(250))
    assert [row["per_second"] for row in rows(chart)] == list(counts * 4)
    assert "image/svg+xml" in chart._repr_mimebundle_()[0]


def test_requests_in_flight_do_not_change_a_healthy_point():
    assert point(steady(until_ms=1_002)) == [pytest.approx(200 / 1.002), 4, 4, 0]


def test_a_growing_queue_counts_although_none_of_its_requests_ends():
    history = History()
    for ms in range(0, 1_000, 10):
        history.ok(history.invoke("c1", "read", time_us=1000 * ms).id, time_us=1000 * (ms + 1))
        history.arrive("c2", "read", time_us=1000 * ms)
    assert point(history)[2:] == [981, 99]  # the second longest of 199 waits, until 991 ms
    assert "lower bound" in charts.throughput_latency({"echo": [history]}).title
    assert "(100 still pending at the end)" in charts.latency(history).title.text
    assert rows(charts.availability(history, within_ms=50))[-1]["answered"] == 0.5


@pytest.mark.parametrize("rate_per_s", [20, 800, 2_000])
def test_open_loop_load_matches_pandas_and_overload_is_slow(rate_per_s):
    workload = {f"c{n}": [("read", "x")] * 200 for n in range(20)}
    options = {"service_ms": 1, "rate_per_s": rate_per_s, "delay_ms": (1, 1)}
    run = simulate(Echo, 1, client=User, workload=workload, until_ms=1_000, **options)
    per_second, median_ms, *_ = measured = point(run, start_ms=200)
    assert measured == with_pandas(run, 200, 1_000)
    assert (per_second == 1_000) == (median_ms > 200) == (rate_per_s > 1_000)


def test_open_loop_load_that_runs_out_ends_the_measurement():
    run = simulate(Echo, 1, client=User, workload={"c1": [("read", "x")] * 20}, rate_per_s=50)
    assert point(run) == with_pandas(run, 0, run.history.to_frame().returned_ms.max())


def test_a_wait_for_the_client_counts_as_latency():
    history = History()
    history.arrive("c1", "read", time_us=0)
    history.ok(history.invoke("c1", "read", time_us=290_000, has_arrived=True).id, time_us=300_000)
    assert point(history)[1] == rows(charts.latency(history))[0]["latency_ms"] == 300
    assert load_chart(history, [], "abcd").vconcat[2].data.values[0]["latency_ms"] == 300
    assert [row["answered"] for row in rows(charts.availability(history, within_ms=100))] == [0, 0, 0]


def test_a_run_without_a_success_has_a_point():
    assert point(loaded(down_ms=(0,))) == [0, pytest.approx(3_000, abs=10), pytest.approx(3_000, abs=10), 1]


def test_an_outage_and_its_band_last_until_the_end_of_the_run():
    chart = charts.throughput(steady(down_ms=(1_000,)))
    assert [row["per_second"] for row in rows(chart)] == [200] * 10 + [0] * 20
    assert bands(chart) == [(1_000, 3_000, "n1 is down")]


def test_bands_are_clipped_and_name_their_runs():
    runs = {"a": steady(down_ms=(1_000,)), "b": steady(down_ms=(100, 200))}
    assert bands(charts.throughput(runs, start_ms=500, end_ms=2_000)) == [(1_000, 2_000, "a: n1 is down")]
    assert bands(charts.throughput(dict.fromkeys("ab", runs["a"]))) == [(1_000, 3_000, "n1 is down")]


def test_the_measurement_ends_with_the_workload():
    run = steady(operations=100)
    assert point(run)[0] == point(run, end_ms=2_000)[0] == pytest.approx(200, rel=0.01)
    assert {row["per_second"] for row in rows(charts.throughput(run))} == {200}


@pytest.mark.parametrize(("until_ms", "bins"), [(1_022, 10), (50, 1)])
def test_a_partial_bin_does_not_lower_the_throughput(until_ms, bins):
    run = steady(until_ms=until_ms)
    for rates in rows(charts.throughput(run)), load_chart(run, [], "abcd").vconcat[1].data.values:
        assert [row["per_second"] for row in rates] == [200] * bins


def test_points_are_joined_in_the_given_order():
    chart = charts.throughput_latency({"echo": [steady(clients=n, until_ms=500) for n in (2, 1, 3)]})
    assert [(row["run"], row["per_second"]) for row in rows(chart)[::2]] == [(1, 400), (2, 200), (3, 600)]
    assert chart.to_dict()["layer"][0]["encoding"]["order"]["field"] == "run"


def test_an_interval_without_load_is_refused():
    run = steady(until_ms=500)
    with pytest.raises(ValueError, match="run 1 of 'echo' or its workload ended at 500 ms"):
        point(run, start_ms=500)
    with pytest.raises(ValueError, match="less than end_ms"):
        charts.throughput(run, start_ms=200, end_ms=100)
    with pytest.raises(TypeError, match="a list of runs"):
        charts.throughput_latency({"echo": run})
    assert point(run, start_ms=490)[0] == 200


def test_a_run_that_was_cut_off_is_named():
    runs = [steady(), steady(events_max=500)]
    assert "incomplete" in charts.throughput_latency({"echo": runs}).title
    assert "incomplete" in charts.throughput(dict(enumerate(runs))).title.text


def test_diagrams_last_until_the_end_of_an_outage():
    run = steady(down_ms=(1_000,))
    diagram, history = spacetime(run).data(), history_figure(run).data()
    assert (diagram["spans"], diagram["ends"]) == ([["down", 0, 1_000, 3_000, "n1 is down"]], [0, 3_000])
    assert history["bands"] == [[1_000, 3_000, "n1 is down"]]
    assert spacetime(steady(operations=100)).data()["ends"][1] < 600


def test_latency_has_a_gap_in_an_outage_and_counts_only_real_failures():
    run = loaded(Hasty, down_ms=(1_000, 2_000), delay_ms=(3, 3))
    chart = charts.latency(run)
    medians = {row["time_ms"]: row["latency_ms"] for row in rows(chart) if row["side"] == "p50"}
    assert {medians.get(time_ms) for time_ms in range(1_100, 2_000, 100)} == {None}
    assert medians[900] == medians[2_100] == 6
    timeouts = len(run.history.to_frame().query("outcome == 'info'").dropna(subset="returned_ms"))
    assert f"without {timeouts} unsuccessful requests" in chart.title.text


def test_availability_has_a_gap_without_requests():
    history = History()
    for ms in (10, 510):
        history.ok(history.invoke("c1", "read", time_us=1000 * ms).id, time_us=1000 * (ms + 1))
    assert [row["answered"] for row in rows(charts.availability(history))] == [1, None, 1]


def test_a_blocked_client_counts_in_a_partial_bin():
    run = steady(clients=2, until_ms=0)
    run.at(50, run.isolate, "c2").run(1_250)
    assert rows(charts.availability(run))[-1] == {"time_ms": 1_200, "answered": 0.5, "side": "all"}


@pytest.mark.slow
def test_a_dead_cluster_and_its_recording_are_charted_until_close(tmp_path):
    workload = {"c1": [("add", None, 1)] * 10_000}
    system = System.of(2, "Counter", client="Asker", workload=workload)
    with Cluster(cluster_programs.Counter, system, launcher="subprocess") as cluster:
        asyncio.run(cluster.until(lambda: len(cluster.history) > 3))
        cluster.crash("n1")
        cluster.crash("n2")
        asyncio.run(cluster.run(cluster.now_ms + 1_500))
    cluster.save_recording(tmp_path / "run.json")
    end_ms = cluster.now_us / 1000
    for source in cluster, load_recording(tmp_path / "run.json"):
        chart = charts.throughput(source)
        assert [row["per_second"] for row in rows(chart)[-13:]] == [0] * 13
        assert end_ms - 100 < rows(chart)[-1]["end_ms"] <= end_ms == bands(chart)[0][1]
        assert [row["answered"] for row in rows(charts.availability(source))[-13:]] == [0] * 13
        assert point(source) == with_pandas(source, 0, end_ms)


@pytest.mark.parametrize("chart", [charts.throughput, charts.availability])
def test_a_line_continues_to_the_end_of_its_last_bin(chart):
    ending = chart(steady(until_ms=1_000), bin_ms=250).to_dict()["layer"][-2]
    assert [(row["time_ms"], row["end_ms"]) for row in ending["data"]["values"]] == [(750, 1_000)]
    assert ending["encoding"]["x2"]["field"] == "end_ms"
