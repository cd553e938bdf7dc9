"""The measurements of labs 14 to 23 and 27 mean what their axes say. Notebooks' claims test the prose."""

import importlib
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from random import Random
from typing import Any

import pytest

from labkit import Link, Simulation, System
from labkit.nodes.handles.program import LocalProgram
from tests.labs.loaded_labs import lab_of

pytestmark = pytest.mark.slow


@pytest.fixture
def module_of(monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str, str], Any]]:
    """Import a lab's module as its notebook does, with no exercise solved."""
    before = set(sys.modules)
    folders = []

    def load(lab_id: str, name: str) -> Any:
        folder = lab_of(lab_id).lab.folder
        folders.append(str(folder))
        monkeypatch.chdir(folder)
        monkeypatch.syspath_prepend(folder)
        return importlib.import_module(name)

    yield load
    for name in sys.modules.keys() - before:
        if str(getattr(sys.modules[name], "__file__", "")).startswith(tuple(folders)):
            del sys.modules[name]


@pytest.mark.lab("14")
def test_churn_continues_to_the_end_of_a_long_run(module_of):
    lab = lab_of("14")
    program = LocalProgram(lab.program(lab.submitted(), ()).load().namespace)
    churn = module_of("14", "checks_c_churn").Churn
    run = churn(program, "KademliaNode", Random(0), size=5, keys=1, k=1, lifetime_s=1)
    run.success_rate(300)
    assert run.joins == pytest.approx(5 * 300, rel=0.1)


@pytest.mark.lab("15")
def test_the_naive_job_finishes_without_faults_although_reports_are_repeated(module_of):
    given = module_of("15", "given_d_mapreduce")
    program = LocalProgram({**vars(module_of("15", "given_d_job")), **vars(given)})
    system = System.of(given.job_nodes("NaiveCoordinator", workers=1))
    repeated = 0
    for seed in range(10):
        run = Simulation(program, system, seed=seed, link=Link(delay_ms=(1, 10))).run(5_000)
        assert run.observe(given.COORDINATOR)["finished_ms"] is not None, seed
        reports = [
            event.data for event in run.trace.of_kind("send") if isinstance(event.data, given.TaskDone)
        ]
        repeated += len(reports) - len(set(reports))
    assert repeated > 0


@pytest.mark.lab("18")
def test_wan_traffic_includes_the_messages_that_an_outage_loses(module_of):
    site = module_of("18", "given_b_scenarios")
    readings = site.weather(120, hail_at=(20, 70, 110))
    trace = site.simulate_site("cloud-only", readings, (40, 100), [55]).trace
    assert round(site.site_metrics(trace, readings).wan_kb) == 136
    assert round(site.site_metrics(trace, readings, delivered_only=True).wan_kb) == 68


@pytest.mark.lab("18")
def test_the_stale_report_crosses_the_request_for_the_next_round(module_of):
    plots = module_of("18", "plots")
    trace = plots.normal_round()
    straggler = [(event.kind, event.data.round) for event in trace if event.node == "g03"]
    assert straggler == [("deliver", 1), ("send", 1), ("deliver", 2)]
    notes = [(event.node, event.peer, note) for event in trace if (note := plots.round_notes(event))]
    assert notes == [
        ("aggregator", "g02", "two updates:\nstarts round 2"),
        ("g03", "aggregator", "finishes\ntraining late"),
        ("aggregator", "g03", "stale: for round 1"),
    ]


@pytest.mark.lab("20")
def test_the_cost_of_an_endless_storm_is_printed_with_its_cutoff(module_of, capsys):
    month = module_of("20", "given_month")
    storm = next(incident for incident in month.INCIDENTS if incident.day == 4)
    (scenario,) = storm.args
    longer = scenario._replace(seconds=scenario.seconds + 100)
    assert [round(storm.cost(None, 4, one)) for one in (scenario, longer)] == pytest.approx([77, 177], abs=2)
    module_of("20", "plots").print_costs([], by="incident")
    assert f"cut off after {scenario.seconds} s" in capsys.readouterr().out


@pytest.mark.lab("22")
def test_a_pending_operation_misses_the_deadline_once_it_is_overdue(module_of):
    figures = module_of("22", "figures_a")
    done = figures.Op("c1", "East US", "get", "menu:today", None, None, "ok", 0, 10)
    overdue = replace(done, key="order:1", outcome="info", end_ms=None)
    recent = replace(overdue, start_ms=2_900)
    report = figures.Report((done, overdue, recent), (), 3_000, 0, (), None)
    assert "1 of 2 operations missed the deadline" in figures.latency_timeline(report, "").description


@pytest.mark.lab("27")
def test_a_blocked_write_counts_with_the_time_that_it_has_waited(module_of):
    demos = module_of("27", "support.caching_demos")
    run = demos.start(demos.DESIGNS["no cache"], ["writer"])
    run.isolate("writer")
    run.invoke("writer", "put", "x", 1)
    assert demos.waiting_times(run.run(700), "put") == [700]
    assert demos.waiting_times(run.run(9_000), "put") == [5_000]  # the client's timeout
