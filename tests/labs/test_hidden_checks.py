"""An answer that meets the stated limits in the notebook also passes in grading."""

import json
from itertools import accumulate
from random import Random
from statistics import fmean, median

import pytest

from grading.content.course import open_lab
from labkit import checks, seeded_random
from labkit.testing.verdict import run_check


class Stub:
    """A program whose every call is answered by one function."""

    def __init__(self, function):
        self.function, self.calls = function, []

    def call(self, name, *arguments):
        self.calls.append(arguments)
        return self.function(*arguments)


def check_of(lab, name):
    return next(check for check in open_lab(lab).checks if check.name == name)


def verdict_of(lab, name, program, seed="a secret"):
    return run_check(check_of(lab, name), program, seed=seed)


@pytest.mark.parametrize("fixed_seed", [True, False])
def test_only_a_fixed_seed_gives_the_grader_the_notebooks_inputs(fixed_seed):
    draws = []
    check = checks("1.1", "draws", fixed_seed=fixed_seed)(
        lambda _program: draws.append(seeded_random().random())
    )
    verdicts = [run_check(check, Stub(None), seed=seed) for seed in ("public", "a secret")]
    assert (draws[0] == draws[1]) == fixed_seed
    assert [verdict.drawn for verdict in verdicts] == [not fixed_seed] * 2


@pytest.mark.lab("20")
def test_no_hidden_call_of_the_load_balancer_is_larger_than_a_public_one():
    def route(loads, requests, seed):
        return Random(seed).choices(range(len(loads)), k=requests)

    public, hidden = Stub(route), Stub(route)
    assert verdict_of("20", "spreads_over_equal_servers", public).passed
    assert verdict_of("20", "spreads_for_random_reports", hidden).passed
    assert max(len(call[0]) for call in hidden.calls) <= max(len(call[0]) for call in public.calls)
    assert max(call[1] for call in public.calls + hidden.calls) <= 250


@pytest.mark.lab("20")
def test_hidden_calls_of_the_retry_budget_are_short():
    def decide(events):
        tokens, decisions = 10, []
        for event in events:
            tokens = min(10, tokens + 0.125 * (event == "s"))
            if event == "t":
                decisions.append(tokens >= 1)
                tokens -= decisions[-1]
        return decisions

    program = Stub(decide)
    assert verdict_of("20", "budgets_many_outages", program).passed
    assert max(len(events) for (events,) in program.calls) <= 20_000  # as in the longest public run


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "too_wide"), [("forecast_coverage", 3.9), ("coverage_in_held_out_years", 4)]
)
@pytest.mark.lab("21")
def test_the_width_limit_of_a_forecast_is_the_stated_one(name, too_wide):
    def forecaster(width):
        return Stub(lambda _, tables: json.dumps([0, width * 30 * fmean(row[1] for row in tables[0][1])]))

    assert verdict_of("21", name, forecaster(3.6)).passed
    assert f"{too_wide:.2f} times as wide" in verdict_of("21", name, forecaster(too_wide)).what


@pytest.mark.slow
@pytest.mark.lab("21")
def test_a_forecast_that_barely_passes_in_the_notebook_passes_on_other_years():
    def forecast(_, tables):
        totals = list(accumulate(row[1] for row in tables[0][1]))
        return json.dumps([0, 4.78 * median(totals[day] - totals[day - 30] for day in range(30, 360))])

    assert verdict_of("21", "forecast_coverage", Stub(forecast)).passed
    for seed in "abcd":
        assert verdict_of("21", "coverage_in_held_out_years", Stub(forecast), seed).passed


@pytest.mark.slow
@pytest.mark.parametrize(("misses", "status"), [(4, "passed"), (5, "failed")])
@pytest.mark.lab("21")
def test_twelve_access_logs_allow_four_times_the_misses_of_three(misses, status, monkeypatch):
    check = check_of("21", "attacks_in_held_out_logs")
    accesses = check.function.__globals__["check_access_logs"].__globals__["model"]("accesses")
    generate, logs = accesses.generate, []

    def record(seed, growing, attacks):
        logs.append((generate(seed, growing, attacks), growing))
        return logs[-1][0]

    def analyse(name, _tables):
        log, growing = logs[-1]
        found = dict(list(log.attacked.items())[len(logs) <= misses :])
        return json.dumps(found if name == "suspicious_accounts" else growing)

    monkeypatch.setattr(accesses, "generate", record)
    assert run_check(check, Stub(analyse)).status == status


@pytest.mark.lab("15")
def test_every_hidden_speedup_of_backup_tasks_is_also_a_public_case(monkeypatch):
    def cases_of(name):
        function, cases = check_of("15", name).function, set()
        monkeypatch.setitem(function.__globals__, "try_random_jobs", lambda *_: None)
        monkeypatch.setitem(function.__globals__, "expect_cheap_speedup", lambda _, *case: cases.add(case))
        function(None)
        return cases

    assert set() < cases_of("backs_up_in_random_jobs") <= cases_of("backups_pay_off")
