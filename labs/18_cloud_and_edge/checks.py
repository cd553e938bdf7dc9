"""Public checks for lab 18a. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import combinations, permutations
from random import Random

from given import EU, REGIONS, Constraint, Region, measured_latency_ms, rtt_ms, simulate_write

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program

QUORUMS = "Ongaro & Ousterhout 2014, section 5.3"

VALID_PLACEMENT = Requirement(
    "a placement has the requested number of distinct regions, including its leader"
)


def expect_prediction(program: Program, client: Region, leader: Region, replicas: Sequence[Region]) -> None:
    """Compare the predicted latency with that of a simulated write."""
    predicted = program.call("commit_latency_ms", client, leader, tuple(replicas))
    measured = measured_latency_ms(simulate_write(client, leader, replicas))
    others = [region for region in dict.fromkeys((client, *replicas)) if region != leader]
    round_trips = ", ".join(f"{region} {rtt_ms(leader, region):g} ms" for region in others)
    expect(
        isinstance(predicted, int | float) and abs(predicted - measured) < 0.01,
        f"commit_latency_ms({client!r}, {leader!r}, {tuple(replicas)}) returned {predicted!r}, "
        f"but the simulated write took {measured:g} ms. Round trips from the leader: {round_trips or 'none'}",
        rule=Requirement("the predicted latency matches a simulated write", source=QUORUMS),
    )


def expect_random_predictions(program: Program, count: int) -> None:
    rng = seeded_random()
    for number in range(count):
        replicas = rng.sample(REGIONS, 1 + number % 9)
        client = rng.choice(replicas if number % 4 == 0 else REGIONS)
        expect_prediction(program, client, rng.choice(replicas), replicas)


@checks(
    "18.1", "with three replicas, a write waits for the leader's nearest follower", points=2, source=QUORUMS
)
def three_replicas(program: Program) -> None:
    expect_prediction(program, "London", "London", ("London", "Paris", "Sydney"))
    expect_prediction(program, "Oslo", "London", ("Sydney", "Paris", "London"))
    expect_prediction(program, "Tokyo", "Richmond", ("Tokyo", "Richmond", "Dublin"))
    expect_prediction(program, "Paris", "Sydney", ("London", "Paris", "Sydney"))


@checks(
    "18.1", "the prediction matches a simulated write for any number of replicas", points=2, source=QUORUMS
)
def any_replication_factor(program: Program) -> None:
    replicas = ("Frankfurt", "Tokyo", "Dublin", "Sao Paulo", "Toronto", "Dubai")
    for size in (1, 2, 4, 5, 6):
        expect_prediction(program, "Oslo", "Frankfurt", replicas[:size])
    tied = ("Amsterdam", "Paris", "Frankfurt", "Tokyo", "Sydney", "Seoul")  # two followers are 11.5 ms away
    for size in (3, 4, 5, 6):
        expect_prediction(program, "Paris", "Amsterdam", tied[:size])
    expect_prediction(program, "Paris", "Amsterdam", (*tied[:4], "London"))
    expect_prediction(program, "Oslo", "Dubai", REGIONS)
    expect_random_predictions(program, 18)


def _mean_latency_ms(clients: Sequence[Region], leader: Region, replicas: Sequence[Region]) -> float:
    acks_ms = [rtt_ms(leader, replica) for replica in replicas]
    committed_ms = min(ms for ms in acks_ms if 2 * sum(ack <= ms for ack in acks_ms) > len(replicas))
    return committed_ms + sum(rtt_ms(client, leader) for client in clients) / len(clients)


def expect_optimal(
    program: Program, clients: Sequence[Region], regions: Sequence[Region], size: int, constraint: Constraint
) -> None:
    """Check that the returned placement is valid, and that no valid placement is faster."""
    result = program.call("place_replicas", tuple(clients), tuple(regions), size, constraint)
    among = "REGIONS" if tuple(regions) == REGIONS else tuple(regions)
    what = f"place_replicas({tuple(clients)}, {among}, {size}, {constraint}) returned {result!r}"
    allowed = [replicas for replicas in combinations(regions, size) if constraint(replicas)]
    if not allowed:
        expect(
            result is None,
            f"{what}, expected None: no placement meets the constraint",
            rule=Requirement("the result is None if no placement meets the constraint"),
        )
        return
    expect(
        isinstance(result, tuple) and len(result) == 2 and isinstance(result[1], tuple | frozenset),
        f"{what}, expected a pair (leader, replicas)",
        rule=VALID_PLACEMENT,
    )
    leader, replicas = result[0], tuple(result[1])
    expect(
        len(replicas) == len(set(replicas) & set(regions)) == size and leader in replicas,
        f"{what}, expected {size} different regions from `regions`, including the leader",
        rule=VALID_PLACEMENT,
    )
    expect(
        constraint(replicas),
        f"{what}, which violates the constraint",
        look_at="where you apply the constraint, and to which replicas",
        rule=Requirement("the placement meets the constraint"),
    )
    mean_ms = _mean_latency_ms(clients, leader, replicas)
    for others in allowed:
        for other in others:
            if (other_ms := _mean_latency_ms(clients, other, others)) < mean_ms - 1e-6:
                better = f"{(other, others)} has {other_ms:.1f} ms"
                expect(False, f"{what}, with a mean latency of {mean_ms:.1f} ms, but {better}")


def expect_random_optimum(program: Program, rng: Random) -> None:
    clients = rng.choices(rng.sample(REGIONS, 4), k=rng.randint(1, 7))
    one_in = rng.choice([(), (), EU, tuple(rng.sample(REGIONS, 3))])
    constraint = Constraint(rng.choice([0, 0, 25, 60, 120]), one_in)
    expect_optimal(program, clients, rng.sample(REGIONS, rng.randint(6, 9)), rng.randint(1, 5), constraint)


@checks("18.2", "the placement minimizes the clients' mean latency", points=3)
def minimizes_mean_latency(program: Program) -> None:
    expect_optimal(program, ("Sydney", "Singapore", "Johannesburg"), REGIONS, 3, Constraint())
    regions = ("Sydney", "Sao Paulo", "Tokyo", "Seoul", "Toronto", "Richmond", "London", "Paris")
    for clients in (
        ("Sydney", "Sao Paulo"),
        ("Tokyo", "Tokyo", "Tokyo", "Tokyo", "London", "Paris"),
        ("London", "London", "Paris", "Sydney", "Sao Paulo"),
        ("Oslo",),
    ):
        for size in (1, 2, 3, 4, 5):
            expect_optimal(program, clients, regions, size, Constraint())
    # Latencies of zero, and placements that differ by less than a millisecond, in every order
    for nearby in permutations(("London", "Paris", "Amsterdam")):
        for others in ((), ("Paris",) * 11, ("Amsterdam",) * 11):
            for size in (1, 2, 3):
                expect_optimal(program, ("London",) * 10 + others, nearby, size, Constraint())


@checks("18.2", "the placement is the best one that meets the constraint, or None", points=3)
def meets_the_constraint(program: Program) -> None:
    expect_optimal(program, ("Oslo", "Toronto"), REGIONS, 3, Constraint(min_rtt_ms=60))
    expect_optimal(program, ("Tokyo", "Seoul"), REGIONS[::2], 3, Constraint(one_in=EU))
    expect_optimal(
        program, ("Oslo", "Pune"), REGIONS[::2], 5, Constraint(40, ("Sydney", "Sao Paulo", "Seoul"))
    )
    expect_optimal(program, ("Oslo",), EU, 3, Constraint(min_rtt_ms=60))
    expect_optimal(program, ("Oslo",), EU[:2], 3, Constraint())
    expect_optimal(program, ("Oslo",), EU[:3], 3, Constraint())
    rng = seeded_random()
    for _ in range(25):
        expect_random_optimum(program, rng)
