"""Hidden checks for lab 18c: other sizes and longer event sequences, drawn from the submission's seed."""

from __future__ import annotations

from checks_c_federated import (
    RoundModel,
    expect_gradient_descent,
    expect_weighted,
    random_model,
    random_readings,
)
from checks_c_training import expect_no_canaries
from given_c_model import GREENHOUSES
from given_c_rounds import ModelUpdate

from labkit import checks, model_based_test, seeded_random
from labkit.testing import Program


class LargerRoundModel(RoundModel):
    """The same events with an odd, larger goal count."""

    _goal_count = 7


@checks("18.6", "local steps and averages are correct for random inputs", points=3)
def random_updates(program: Program) -> None:
    rng = seeded_random()
    for size in range(1, 15):
        expect_gradient_descent(program, rng, rng.randint(1, 40), size, rng.choice([0.05, 0.3, 1.0, 4.0]))
        counts = [rng.randint(1, 9), *(rng.choice([0, 1, 30, 5_000]) for _ in range(size - 1))]
        expect_weighted(program, [ModelUpdate(random_model(rng), n) for n in rng.sample(counts, size)])


@checks("18.7", "rounds are correct for random updates, deadlines and restarts", points=3)
def random_round_events(program: Program) -> None:
    for model in (RoundModel, LargerRoundModel):
        model_based_test(program, model, nodes=10, longest=70)


@checks("18.T", "no message contains a reading, for greenhouses with no, few or many readings", points=2)
def sends_no_readings_of_any_size(program: Program) -> None:
    rng = seeded_random()
    sizes = (0, 1, 2, 3, 4, 6, 6, 8, 10, 12, 18, 24)
    expect_no_canaries(
        program, {name: random_readings(rng, n) for name, n in zip(GREENHOUSES, sizes, strict=True)}
    )
