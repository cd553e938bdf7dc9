"""The measurements and diagrams of labs 02 to 05 mean what their labels say."""

import runpy
import sys
from collections.abc import Callable
from functools import partial
from statistics import mean
from types import SimpleNamespace

import pytest

from labkit import simulate
from tests.labs.loaded_labs import lab_of

pytestmark = pytest.mark.slow

Loader = Callable[[str, str], SimpleNamespace]


@pytest.fixture
def solved(monkeypatch: pytest.MonkeyPatch) -> Loader:
    """Loads the names of a solved lab, together with those of one of its modules."""

    def load(lab_id: str, module: str) -> SimpleNamespace:
        lab = lab_of(lab_id)
        program = lab.program(lab.submitted(), ()).load()
        monkeypatch.setitem(sys.modules, "given", program.given)
        return SimpleNamespace(**{**program.namespace, **runpy.run_path(str(lab.lab.folder / module))})

    return load


@pytest.mark.lab("02")
@pytest.mark.parametrize(("fault", "expected_ms"), [("slow_node", 6), ("slow_link", 41)])
def test_causal_latency_includes_held_back_posts(solved: Loader, fault: str, expected_ms: int) -> None:
    lab = solved("02", "measurements.py")
    script = partial(getattr(lab, fault), delay_ms=200)
    runs = [simulate(lab.CausalForum, 4, seed=seed, delay_ms=(2, 10), script=script) for seed in range(5)]
    assert mean(map(lab.mean_latency_ms, runs)) == pytest.approx(expected_ms, abs=1)


@pytest.mark.lab("02")
def test_a_post_that_is_never_delivered_waits_until_the_end(solved: Loader) -> None:
    lab = solved("02", "measurements.py")
    run = simulate(lab.TotalForum, 4, until_ms=2_000, script=lambda run: run.isolate("n4"))
    assert 2_000 - lab.Forum.window_ms <= lab.mean_latency_ms(run) <= 2_000


@pytest.mark.lab("03")
@pytest.mark.parametrize(("k", "expected"), [(1, 370), (5, 1_230)])
def test_sharing_messages_does_not_lower_the_cost_of_a_rumour(solved: Loader, k: int, expected: int) -> None:
    lab = solved("03", "measurements.py")
    node = type("Tuned", (lab.Monger,), {"tired": k})
    posts = [("post", f"n{n}", f"rumour {n}") for n in range(1, 21)]
    alone = simulate(node, 100, client=lab.Watcher, workload={"c1": posts[:1]})
    shared = simulate(node, 100, client=lab.Watcher, workload={"c1": posts})
    assert lab.messages_per_rumour(alone) == lab.messages_between_nodes(alone)
    assert lab.messages_per_rumour(shared) == pytest.approx(expected, rel=0.05)


@pytest.mark.lab("03")
def test_an_incomplete_flood_reports_no_latency(solved: Loader, capsys: pytest.CaptureFixture[str]) -> None:
    lab = solved("03", "measurements.py")
    lab.report("grid", simulate(lab.Tower, 9, client=lab.Watcher, workload=lab.SMOKE, partition_ms=(0, 500)))
    assert capsys.readouterr().out.endswith("per update, but some nodes missed updates\n")


@pytest.mark.lab("03")
def test_scripted_replies_and_forwards_need_no_timer(solved: Loader) -> None:
    lab = solved("03", "measurements.py")
    timers_ms = {
        lab.FloodExample: [0],
        lab.AntiEntropyExample: [0],
        lab.RumourExample: [0, 40, 70],
        lab.SwimExample: [0, 200, 260],
    }
    for example, expected in timers_ms.items():
        trace = simulate(example, 5, delay_ms=(10, 10)).trace
        assert [event.data for event in trace.of_kind("timer")] == expected
        assert len(trace.of_kind("send")) == len(example.script)


@pytest.mark.lab("04")
def test_a_request_that_hangs_is_drawn_until_the_end_of_the_run(solved: Loader) -> None:
    lab = solved("04", "diagrams.py")
    work = {"ann": [("get", "cup")]}
    run = simulate(lab.Pair, lab.members("Pair"), client=lab.StoreClient, workload=work, loss=1, until_ms=800)
    figure = lab.waiting_figure(run, None)
    assert [figure.ends(operation) for operation in figure.operations] == [(0, 800)]


@pytest.mark.lab("05")
def test_reads_and_writes_are_measured_apart(solved: Loader) -> None:
    lab = solved("05", "demos.py")
    row = lab.trade_offs(lab.OneR2W3)
    assert (row["reads completed %"], row["writes completed %"]) == (100, 0)
    assert (row["read ms"], row["write ms"]) == pytest.approx((170, 251), abs=1)


@pytest.mark.lab("05")
def test_a_fast_reader_keeps_reading_while_slow_writes_complete(solved: Loader) -> None:
    lab = solved("05", "demos.py")
    history = lab.prices(lab.OneR1W3)
    last_read_us = max(op.invoked_us for op in history if op.f == "read")
    writes = [op for op in history if op.f == "write" and op.outcome == "ok"]
    assert sum(op.returned_us < last_read_us for op in writes) == 7


@pytest.mark.lab("05")
@pytest.mark.parametrize(("homes", "fresh"), [(1, 1 / 7), (2, 11 / 73)])
def test_freshness_is_measured_during_the_partition(solved: Loader, homes: int, fresh: float) -> None:
    lab = solved("05", "demos.py")
    row = lab.compare("sloppy", lab.SloppyStore, homes)
    assert (row["completed reads"], row["completed writes"]) == (1, 1)
    assert row["fresh reads"] == pytest.approx(fresh, abs=0.005)
