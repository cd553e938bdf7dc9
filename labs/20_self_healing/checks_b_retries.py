"""Public checks for exercise 20.6. Outcomes are computed here, from the budget's decisions."""

from __future__ import annotations

from given_b_retries import MAX_TOKENS, AlwaysRetry, NeverRetry, RetryScenario, simulate_retries
from given_month import run_retry_budget

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program, trial

METASTABLE = "Huang et al. 2022"
DRAIN = "t" * 30


def retries_allowed(program: Program, before: str, events: str) -> int:
    """Return how many retries a budget allows during `events`, after it has seen `before`."""
    return sum(program.call("budget_decisions", before + events)[before.count("t") :])


@checks("20.6", "a burst of retries is allowed, but limited", points=2)
def limits_bursts(program: Program) -> None:
    cases = (
        ("", "a new budget"),
        ("fs" * 3, "after 3 successes, the budget"),
        ("fs" * 2_000, "after 2000 successes, the budget"),
        (DRAIN + "fs" * 300, "after an outage and 300 successes, the budget"),
    )
    for before, about in cases:
        allowed = retries_allowed(program, before, DRAIN)
        expect(
            5 <= allowed <= MAX_TOKENS,
            f"{about} allowed {allowed} of 30 retries in a row, expected 5 to {MAX_TOKENS}",
        )


@checks("20.6", "retries stop during an outage, and resume in proportion to successes", points=2)
def earns_by_success(program: Program) -> None:
    allowed = retries_allowed(program, DRAIN, "ft" * 500)
    expect(
        allowed == 0,
        f"after a refusal, you allowed {allowed} retries although no attempt succeeded",
        look_at="what lets allow_retry return True when nothing has succeeded",
    )
    allowed = retries_allowed(program, DRAIN, "fst" * 1_000)
    expect(
        49 <= allowed <= 200 + MAX_TOKENS,
        f"after an outage, you allowed {allowed} retries during 1000 successes, expected 50 to 210",
    )


@checks("20.6", "the number of refusals does not affect later decisions", points=1)
def refusals_are_free(program: Program) -> None:
    few, many = (retries_allowed(program, "t" * count, "fs" * 45 + DRAIN) for count in (30, 500))
    expect(
        few == many > 0,
        f"45 successes earned {few} retries after 30 timeouts in a row, and {many} after 500; "
        "expected the same positive number",
        look_at="how a refused retry changes your state" if few != many else "",
        rule=earns_by_success if few == many else None,
    )


@checks("20.6", "goodput recovers after a slowdown", points=3, source=METASTABLE, fixed_seed=True)
def recovers_from_a_slowdown(program: Program) -> None:
    rng = seeded_random()
    goodput = run_retry_budget(program, RetryScenario(seconds=60), rng.getrandbits(32)).goodput(50, 60)
    expect(
        goodput >= 0.95,
        f"at 70% utilization, goodput is {goodput:.0%} from 20 to 30 s after the slowdown, expected 95%",
    )
    busy, seeds = RetryScenario(0.85), [rng.getrandbits(32) for _ in range(3)]
    own = [run_retry_budget(program, busy, seed).failures() for seed in seeds]
    baseline = [simulate_retries(NeverRetry(), busy, seed).failures() for seed in seeds]
    summary = f"at 85% utilization, three runs had {own} failed requests, and {baseline} without retries"
    expect(
        sum(own) <= 1.3 * sum(baseline),
        f"{summary}; expected at most 30% more",
        rule=Requirement("retries add few failures at high utilization", source=METASTABLE),
    )
    trial().evidence.append(summary)


@checks("20.6", "occasional packet loss is still masked by retries", points=1, fixed_seed=True)
def masks_packet_loss(program: Program) -> None:
    scenario, seed = RetryScenario(slowdown=False, loss=0.01, seconds=60), seeded_random().getrandbits(32)
    own = run_retry_budget(program, scenario, seed).failures()
    baseline = simulate_retries(AlwaysRetry(), scenario, seed).failures()
    expect(
        own <= baseline + 3,
        f"with 1% packet loss, {own} requests failed; with unlimited retries, {baseline} did",
    )
