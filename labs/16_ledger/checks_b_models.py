"""Public checks for exercises 16.6 and 16.7: difficulty adjustment and the risk of a double spend."""

from __future__ import annotations

import math
from collections.abc import Container, Sequence
from dataclasses import replace
from functools import partial
from statistics import fmean

from given import GENESIS, MAX_TARGET, BlockHeader
from given_b_chain import BLOCK_INTERVAL_MS, RETARGET_PERIOD
from given_b_models import simulate_attack, simulate_retargeting

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program

PROOF_OF_WORK = "Nakamoto 2008, section 4"
ROSENFELD = "Rosenfeld 2014"
HOUR_MS = 3_600_000
ATTACKS = 40_000
EXACT_PROBABILITIES = {
    (0.05, 3): 0.002316250,
    (0.1, 6): 0.000591412,
    (0.1, 10): 0.000007860,
    (0.3, 32): 0.000875915,
    (0.4, 60): 0.027195754,
    (0.45, 100): 0.156775865,
    (0.49, 100): 0.777546616,
    (0.499, 25): 0.988772842,
}
"""By (attacker share, confirmations), computed with rational arithmetic."""

# -- 16.6 Difficulty adjustment ------------------------------------------------------------------------


def even_chain(*slowdowns: float, difficulty: int = 2**20) -> list[BlockHeader]:
    """Return a chain with one period for each slowdown: its block interval over BLOCK_INTERVAL_MS."""
    headers, now_ms = [GENESIS.header], 0.0
    for period, slowdown in enumerate(slowdowns, 1 - len(slowdowns)):
        target = MAX_TARGET // (difficulty * 2**-period)  # each period has twice the target of the one before
        for _ in range(RETARGET_PERIOD):
            now_ms += slowdown * BLOCK_INTERVAL_MS
            headers.append(BlockHeader(len(headers), "miner", "", "", round(now_ms), target))
    return headers


def checked_target(program: Program, headers: Sequence[BlockHeader], case: str = "") -> int:
    """Call `next_target`, and check the requirements that hold for every chain."""
    case = case or f"for a random chain of {len(headers)} headers"
    target = program.call("next_target", tuple(headers))
    expect(
        type(target) is int,
        f"{case}, next_target returned {target!r:.30}, which is not an int",
        rule=Requirement("next_target returns an int"),
    )
    factor = target / headers[-1].target
    expect(
        0.2499 < factor < 4.001,
        f"{case}, the target is multiplied by {factor:.3g}, but the factor must be between 1/4 and 4",
        rule=limits_the_adjustment,
    )
    return target


def delayed(headers: Sequence[BlockHeader], heights: Container[int], delay_ms: int) -> list[BlockHeader]:
    """Return the chain with `delay_ms` added to the timestamps at these heights."""
    return [replace(h, timestamp_ms=h.timestamp_ms + delay_ms) if h.height in heights else h for h in headers]


def expect_factor(
    program: Program, headers: Sequence[BlockHeader], wanted: float, case: str, tolerance: float = 0.15
) -> None:
    """Check that the target is multiplied by `wanted`, within a relative tolerance."""
    factor = checked_target(program, headers, case) / headers[-1].target
    expect(
        abs(factor / wanted - 1) <= tolerance,
        f"{case}, the target is multiplied by {factor:.3g}, but the factor must be about {wanted:.3g}",
        rule=Requirement(
            "the target follows the typical recent block interval, up to a factor of 4", source=PROOF_OF_WORK
        ),
    )


def pace(slowdown: float) -> str:
    """Describe an evenly spaced chain."""
    return f"with a block every {slowdown * BLOCK_INTERVAL_MS:g} ms"


@checks(
    "16.6", "the target changes in proportion to the recent block interval", points=2, source=PROOF_OF_WORK
)
def scales_the_target(program: Program) -> None:
    for slowdown in (1, 2, 0.5, 3.5, 0.3, 1.3, 0.75):
        expect_factor(program, even_chain(slowdown, slowdown), slowdown, pace(slowdown))
        chain = even_chain(9, 0.1, 5, slowdown, slowdown, difficulty=2**70)
        expect_factor(program, chain, slowdown, f"{pace(slowdown)} in the last two of five periods")
    checked_target(program, even_chain(1), "after the first period")
    # The median time past lags five blocks, so it gives 2.5 here, and single timestamps give 3.
    expect_factor(program, even_chain(1, 1, 3), 2.7, f"{pace(3)} in the last period only", tolerance=0.2)
    chain = even_chain(1, 1, 1)
    for height in range(len(chain) - 15, len(chain) - 10):
        chain = delayed(chain, range(height, len(chain)), 3 * BLOCK_INTERVAL_MS)
    expect_factor(program, chain, 1.75, f"{pace(1)}, except for five recent ones that took 4 times as long")


@checks(
    "16.6",
    "one adjustment changes the target by at most a factor of 4",
    points=2,
    source="Bitcoin Core, pow.cpp",
)
def limits_the_adjustment(program: Program) -> None:
    for slowdown, wanted in ((10, 4), (0.1, 0.25), (5, 4), (0.2, 0.25), (0, 0.25)):
        expect_factor(program, even_chain(slowdown, slowdown), wanted, pace(slowdown))
        checked_target(program, even_chain(slowdown), f"{pace(slowdown)} in the first period")
    checked_target(program, even_chain(10, -1), "with timestamps that run backwards")
    for slowdown in (-0.5, -1, -5):
        chain = even_chain(20, slowdown, slowdown)
        expect_factor(program, chain, 0.25, "with timestamps that have run backwards for two periods")


@checks("16.6", "a miner with a wrong clock has little effect", points=2, source="Bitcoin's median time past")
def tolerates_a_wrong_clock(program: Program) -> None:
    for skew_ms in (HOUR_MS, -HOUR_MS):
        for offset in range(12):
            chain = even_chain(1, 1, 1)
            chain = delayed(chain, range(len(chain) - 1 - offset, 0, -12), skew_ms)
            case = f"{pace(1)}, of which every twelfth has a timestamp that is an hour off"
            expect_factor(program, chain, 1, case)
        for slowdown, step in ((1, 1), (2, 2)):
            chain = even_chain(slowdown, slowdown, slowdown)
            for last in range(len(chain) - 30, len(chain)):
                heights = last - 2 * step, last - step, last
                case = f"{pace(slowdown)}, and timestamps that are an hour off at heights {heights}"
                expect_factor(program, delayed(chain, heights, skew_ms), slowdown, case, tolerance=0.3)


def expect_convergence(program: Program, hash_rate: float) -> None:
    """Check the mean block interval in the fourth to eleventh periods after the hash rate has changed."""
    rates = [1, 1] + [hash_rate] * 11
    runs = [
        simulate_retargeting(partial(checked_target, program), rates, seeded_random(hash_rate, n))
        for n in range(10)
    ]
    mean_ms = fmean(interval for run in runs for interval in run[5:])
    expect(
        abs(mean_ms / BLOCK_INTERVAL_MS - 1) <= 0.25,
        f"after the hash rate is multiplied by {hash_rate:g}, the mean block interval settles at "
        f"{mean_ms:,.0f} ms, but it must be within 25% of {BLOCK_INTERVAL_MS:,} ms",
    )


@checks("16.6", "the block interval recovers after the hash rate changes", points=2, source=PROOF_OF_WORK)
def restores_the_block_interval(program: Program) -> None:
    expect_convergence(program, 8)
    expect_convergence(program, 1 / 8)


# -- 16.7 Double spending ------------------------------------------------------------------------------


def expect_probability(
    program: Program, share: float, confirmations: int, wanted: float, tolerance: float, why: str
) -> None:
    """Check one result of `double_spend_probability`."""
    got = program.call("double_spend_probability", share, confirmations)
    expect(
        isinstance(got, int | float) and abs(got - wanted) <= tolerance,
        f"double_spend_probability({share}, {confirmations}) is {got!r:.12}, but {why}",
    )


@checks("16.7", "special cases have their exact values", points=2, source=ROSENFELD)
def handles_special_cases(program: Program) -> None:
    for share, confirmations in ((0.5, 6), (0.51, 1), (0.7, 6), (1.0, 3)):
        expect_probability(program, share, confirmations, 1, 1e-6, "such an attacker always catches up")
    for share in (0.0, 0.2):
        expect_probability(program, share, 0, 1, 1e-6, "both chains are equally long from the start")
    expect_probability(program, 0.0, 3, 0, 1e-6, "this attacker never finds a block")
    for share in (0.01, 0.25, 0.49):
        # The attacker finds the first block (q), or catches up from one behind (p × q/p).
        expect_probability(program, share, 1, 2 * share, 1e-6, f"the exact value is {2 * share}")
    expect_probability(program, 0.1, 100, 0, 1e-6, "the exact value is below 0.000001")


@checks(
    "16.7", "the probability is exact for small risks and for many confirmations", points=2, source=ROSENFELD
)
def matches_known_values(program: Program) -> None:
    for (share, confirmations), exact in EXACT_PROBABILITIES.items():
        expect_probability(program, share, confirmations, exact, 1e-6, f"the exact value is {exact:.7f}")


@checks("16.7", "the probability agrees with simulated attacks", points=3, source=ROSENFELD)
def agrees_with_simulation(program: Program) -> None:
    draw = seeded_random()
    for share, confirmations in ((0.3, 6), (0.1, 1), (0.1, 2), (0.2, 3), (0.25, 4), (0.35, 2)):
        program.call("double_spend_probability", share, confirmations)  # fail early if it is not written
        rate = sum(simulate_attack(share, confirmations, draw) for _ in range(ATTACKS)) / ATTACKS
        tolerance = 5 * math.sqrt(rate * (1 - rate) / ATTACKS)
        why = f"{ATTACKS:,} simulated attacks give {rate:.4f} ± {tolerance:.4f} (five standard errors)"
        expect_probability(program, share, confirmations, rate, tolerance, why)
