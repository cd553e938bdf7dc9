"""Hidden checks for lab 20b: long random sequences of events."""

from __future__ import annotations

from checks_b_chunks import RandomManagerEvents
from checks_b_elections import Follower
from given_b_retries import MAX_TOKENS

from labkit import checks, expect, model_based_test, seeded_random
from labkit.testing import Program


class OtherClusters(RandomManagerEvents):
    """Other combinations of servers, replication factor and limit on clones."""

    settings = ((3, 2, 1), (5, 4, 2), (8, 3, 4), (9, 5, 3), (6, 1, 2))


@checks("20.4", "every plan is correct in long sequences on other clusters", points=3)
def plans_for_other_clusters(program: Program) -> None:
    model_based_test(program, OtherClusters, nodes=40, longest=60)


@checks("20.5", "the timeout is correct for random RTTs", points=2)
def follows_random_rtts(program: Program) -> None:
    rng = seeded_random()
    for _ in range(10):
        follower = Follower(program)
        for _ in range(3):
            level = rng.choice((3, 18, 60, 250, 520))
            for _ in range(rng.randint(3, 12)):
                factor = rng.choice((0.02, 30)) if rng.random() < 0.1 else rng.uniform(0.9, 1.1)
                follower.expect_timeout_after([round(level * factor, 1)])


@checks("20.6", "the budget stays within its limits over many outages", points=2)
def budgets_many_outages(program: Program) -> None:
    rng = seeded_random()
    # All the events share one CPU time limit, so there are no more than in a public run of 100 s.
    phases = [(rng.choice((1, 10, 45, 100)), rng.choice((1, 3, 8, 40))) for _ in range(150)]
    events = "".join("fs" * successes + "ft" * timeouts for successes, timeouts in phases)
    decisions = iter(program.call("budget_decisions", events))
    least, most = 5.0, float(MAX_TOKENS)  # the tokens of the strictest and the most generous valid budget
    for number, (successes, timeouts) in enumerate(phases, 1):
        least, most = min(5, least + successes / 20), min(MAX_TOKENS, most + successes / 5)
        allowed = sum(next(decisions) for _ in range(timeouts))
        low, high = min(timeouts, max(0, int(least - 1))), min(MAX_TOKENS, int(most + 1.001))
        expect(
            low <= allowed <= high,
            f"in outage {number}, after {successes} more successes, the budget allowed {allowed} of "
            f"{timeouts} retries, expected {low} to {high}",
        )
        least, most = max(0, least - allowed), most - allowed
