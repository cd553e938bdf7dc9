"""Public checks for part 18.T, which train a model over a network and search its messages for leaks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from statistics import median

from checks_c_federated import ROUNDS, expect_no_secrets, random_readings, secrets_of
from given_c_model import (
    GREENHOUSES,
    Example,
    best_model,
    loss,
    pooled,
    training_data,
)
from given_c_rounds import (
    ROUND_MS,
    federation,
    global_models,
)

from labkit import Link, Requirement, Simulation, checks, expect, scenarios, seeded_random
from labkit.testing import Program

ROUNDS_END = Requirement("every round ends at its goal count or its deadline", source=ROUNDS)


@checks(
    "18.T",
    "with a third of the greenhouses offline, the loss comes within 0.02 of centralized training",
    points=3,
    source=ROUNDS,
)
def trains_despite_dropouts(program: Program) -> None:
    data = training_data(offset=seeded_random().randrange(12))
    readings = pooled(data)
    best = loss(best_model(readings), readings)

    def play(run: Simulation) -> None:
        for name in seeded_random(run.seed).sample(GREENHOUSES, 4):
            run.at(1, run.crash, name)
        models = [model for _, model in global_models(run.run(20 * ROUND_MS).trace)]
        expect(
            len(models) >= 20,
            f"after 20 times ROUND_MS, the round is {len(models)}, expected at least 20",
            rule=ROUNDS_END,
        )
        got = median(loss(model, readings) for model in models[-5:])
        expect(got <= best + 0.02, f"the loss is {got:.4f}, but centralized training reaches {best:.4f}")

    link = Link(delay_ms=(20, 300), loss=0.03, duplication=0.05, tail=0.05, tail_ms=3 * ROUND_MS)
    scenarios(program, federation(data), play, runs=1, link=link)


def expect_no_canaries(program: Program, data: Mapping[str, Sequence[Example]]) -> None:
    """Train for a few rounds, and search every message from a greenhouse for its readings."""
    secrets = {name: secrets_of(readings) for name, readings in data.items()}

    def play(run: Simulation) -> None:
        sends = [event for event in run.run(ROUND_MS).trace.of_kind("send") if event.node in secrets]
        expect(
            len(global_models(run.trace)) >= 3,
            "fewer than two rounds have finished without any faults",
            rule=ROUNDS_END,
        )
        for event in sends:
            expect_no_secrets(f"a message from {event.node}", event.data, secrets[event.node])

    scenarios(program, federation(data), play, runs=1, link=Link(delay_ms=(100, 150)))


@checks(
    "18.T",
    "no message contains a reading or the difference of two readings",
    points=3,
    not_shown="privacy, because it cannot detect rounded, encoded or inferred readings",
)
def sends_no_readings(program: Program) -> None:
    rng = seeded_random()
    data = {name: random_readings(rng, 1 + index % 8) for index, name in enumerate(GREENHOUSES)}
    expect_no_canaries(program, data)
