"""Public checks for lab 20c. Outcomes are computed here, from the decisions of the controllers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import partial
from statistics import fmean

from checks_b_system import expect_a_better_month
from given_c_routing import p99, simulate_routing
from given_c_scaling import FORECAST_STEPS, MAX_REPLICAS, replicas_for, simulate_scaling, two_weeks
from given_c_tuner import loss_table, relative_losses
from given_month import CONTROLLERS

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program, trial

OLD_INFORMATION = "Mitzenmacher 2000"
PREDICTIVE_SCALING = "AWS documentation on predictive scaling"
BANDITS = "Garivier & Moulines 2011"
ROUTING_SEED = 0
PICKS_PER_CALL = 250
"""The picks of one call share its CPU time limit, so a large sample takes several calls."""

VALID_CAPACITY = Requirement(
    "the capacity is an int that covers the current load, up to MAX_REPLICAS", source=PREDICTIVE_SCALING
)

# -- 20.7 Load balancing -------------------------------------------------------------------------


def sample_picks(program: Program, loads: tuple[int, ...], requests: int) -> list[int]:
    """Return the servers for `requests` requests, which is a multiple of PICKS_PER_CALL."""
    rng = seeded_random(loads)
    return [
        server
        for _ in range(requests // PICKS_PER_CALL)
        for server in program.call("route_requests", loads, PICKS_PER_CALL, rng.getrandbits(32))
    ]


def expect_even_spread(program: Program, loads: tuple[int, ...]) -> None:
    """Expect servers with equal loads to get similar shares of many requests."""
    picks = Counter(sample_picks(program, loads, 1_000 * len(loads)))
    for load in sorted(set(loads)):
        equals = [server for server, own in enumerate(loads) if own == load]
        least, most = min(equals, key=picks.__getitem__), max(equals, key=picks.__getitem__)
        expect(
            picks[most] - picks[least] <= 6 * (picks[most] + picks[least]) ** 0.5,  # six standard deviations
            f"with loads {loads}, server {most} got {picks[most]} requests and server {least} got "
            f"{picks[least]}, although their loads are equal",
            look_at="how you draw servers and break ties",
        )


@checks("20.7", "servers with equal loads are equally likely, in a cluster of any size", points=2)
def spreads_over_equal_servers(program: Program) -> None:
    for loads in ((3,), (0, 0), (2, 2, 2), (0,) * 10, (1, 5, 1, 1, 5, 9, 1), (4,) * 13, (0, 2, 7) * 8):
        expect_even_spread(program, loads)


def expect_p99(program: Program, report_interval: float, bound: float, requests: int = 20_000) -> None:
    """Route requests to ten servers at 85% utilization.

    The p99 of one balancer varies by 10% or more between seeds. The seed is therefore fixed, so
    that a balancer near the bound gets the same verdict in the notebook and from the grader.
    """
    router = partial(program.call, "route_requests")
    tail = p99(simulate_routing(router, report_interval, ROUTING_SEED, requests=requests))
    summary = f"with reports every {report_interval:g} service times, p99 is {tail:.1f}"
    expect(
        tail <= bound,
        f"{summary} service times, expected at most {bound:g}",
        rule=Requirement(
            "tail latency is low, whether load reports are fresh or stale", source=OLD_INFORMATION
        ),
    )
    trial().evidence.append(summary)


@checks(
    "20.7", "tail latency is low with fresh load reports", points=2, source=OLD_INFORMATION, fixed_seed=True
)
def uses_fresh_reports(program: Program) -> None:
    for loads in ((9, 0), (0, 20, 20, 0), (0,) * 5 + (9,) * 5):
        picks = sample_picks(program, loads, 4_000)
        idle = fmean(loads[server] == 0 for server in picks)
        expect(
            idle >= 0.57,
            f"with loads {loads}, idle servers got {idle:.0%} of the requests, expected 60%",
            look_at="whether you prefer shorter queues",
            rule=Requirement("less loaded servers get more requests", source=OLD_INFORMATION),
        )
    expect_p99(program, 0.5, 9)


@checks("20.7", "stale load reports do not cause herding", points=3, source=OLD_INFORMATION)
def tolerates_stale_reports(program: Program) -> None:
    expect_p99(program, 10, 16, requests=60_000)  # long queues make this p99 the noisiest
    expect_p99(program, 3, 10)


# -- 20.8 Autoscaling ----------------------------------------------------------------------------


def expect_capacity(program: Program, load: float, forecast: Sequence[float]) -> None:
    """Expect enough replicas for the current load, and no more than the limit."""
    got = program.call("desired_capacity", load, tuple(forecast))
    least = min(replicas_for(load), MAX_REPLICAS)
    about = f"a forecast that starts with {tuple(forecast[:3])}" if forecast else "an empty forecast"
    expect(
        type(got) is int and least <= got <= MAX_REPLICAS,
        f"for a load of {load:g} and {about}, desired_capacity returned {got!r}, expected an int from "
        f"{least} to {MAX_REPLICAS}",
        rule=VALID_CAPACITY,
    )


@checks("20.8", "a forecast never removes capacity", points=2, source=PREDICTIVE_SCALING)
def forecast_only_adds_capacity(program: Program) -> None:
    for load in (3_000, 851, 0):
        for expected in (0, load / 3, load * 0.95, load):
            expect_capacity(program, load, [expected] * FORECAST_STEPS)
        expect_capacity(program, load, [load] + [load / 2] * (FORECAST_STEPS - 1))


@checks("20.8", "a missing forecast and extreme loads are handled", points=1)
def handles_extreme_inputs(program: Program) -> None:
    for length in (0, 1, 2, FORECAST_STEPS):
        for load, expected in ((500, 600), (500, 1e6), (1e6, 500), (0, 0)):
            expect_capacity(program, load, [expected] * length)


@checks(
    "20.8",
    "two weeks of load are served with few misses and little waste",
    points=3,
    source=PREDICTIVE_SCALING,
    fixed_seed=True,
)
def scales_ahead_of_the_load(program: Program) -> None:
    def autoscaler(load: float, forecast: tuple[float, ...]) -> int:
        got = program.call("desired_capacity", load, forecast)
        expect(
            type(got) is int,
            f"for a load of {load:g}, desired_capacity returned {got!r}; return an int",
            rule=VALID_CAPACITY,
        )
        return got

    result = simulate_scaling(autoscaler, *two_weeks(seeded_random().getrandbits(32)))
    summary = f"{result.missed:.3%} of the requests were missed, at {result.cost:.2f} times the ideal cost"
    expect(result.missed <= 0.001 and result.cost <= 1.15, f"{summary}; expected at most 0.1% and 1.15")
    trial().evidence.append(summary)


# -- 20.9 Bandit tuning --------------------------------------------------------------------------


def tuned_month(program: Program, before: str, after: str, baseline_loss: float) -> tuple[list[float], str]:
    """Return each day's loss relative to the default, and a description of the month."""
    rng = seeded_random(before, after)
    change_day = rng.randint(7, 10)
    table = loss_table(rng.getrandbits(32), before, after, change_day, baseline_loss)
    arms = program.call("tuner_choices", table, baseline_loss, rng.getrandbits(32))
    change = "" if before == after else f", and {after} after day {change_day}"
    return relative_losses(table, arms), f"with {before} traffic{change} (baseline_loss {baseline_loss:g})"


def expect_gain(program: Program, before: str, after: str, baseline_loss: float, margin: float = 0) -> None:
    """Expect a month's loss of at most 0.87 times the default's, plus `margin` for noise."""
    days, about = tuned_month(program, before, after, baseline_loss)
    summary = f"{about}, the month's loss is {fmean(days):.2f} times the default's"
    expect(fmean(days) <= 0.87 + margin, f"{summary}, expected at most 0.87")
    trial().evidence.append(summary)


def expect_guardrail(
    program: Program, before: str, after: str, baseline_loss: float, margin: float = 0
) -> None:
    """Expect no day's loss above 1.12 times the default's, plus `margin` for noise."""
    days, about = tuned_month(program, before, after, baseline_loss)
    summary = f"{about}, the loss on day {days.index(max(days)) + 1} is {max(days):.3f} times the default's"
    expect(
        max(days) <= 1.12 + margin,
        f"{summary}, expected at most 1.12",
        look_at="your guardrail: how you limit the loss of one day",
    )


@checks("20.9", "the tuner finds and exploits the best arm", points=2, source=BANDITS, fixed_seed=True)
def exploits_the_best_arm(program: Program) -> None:
    for traffic, baseline_loss in (("light", 4.0), ("heavy", 200.0), ("idle", 0.05)):
        expect_gain(program, traffic, traffic, baseline_loss)


@checks("20.9", "the tuner follows a change in the traffic", points=3, source=BANDITS, fixed_seed=True)
def follows_a_change(program: Program) -> None:
    expect_gain(program, "light", "heavy", 4.0)
    expect_gain(program, "heavy", "moderate", 50.0)
    expect_gain(program, "heavy", "idle", 0.3)  # the worst arm becomes the best


@checks("20.9", "no day is more than 12% worse than the default", points=3, fixed_seed=True)
def respects_the_guardrail(program: Program) -> None:
    expect_guardrail(program, "busy", "busy", 4.0)
    expect_guardrail(program, "light", "heavy", 0.05)
    expect_guardrail(program, "idle", "busy", 200.0)
    expect_guardrail(program, "idle", "heavy", 20.0)  # the best arm becomes the worst


# -- Part M: the month ---------------------------------------------------------------------------


@checks(
    "20.M",
    "every controller beats the static baseline over a month, and no day is much worse",
    points=5,
    fixed_seed=True,
)
def controllers_beat_the_baseline(program: Program) -> None:
    expect_a_better_month(program, CONTROLLERS)
