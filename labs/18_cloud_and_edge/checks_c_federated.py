"""Public checks for exercises 18.6 and 18.7. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Sequence
from itertools import combinations
from random import Random
from typing import Any

from given_c_model import (
    GREENHOUSES,
    INITIAL_MODEL,
    LEARNING_RATE,
    Example,
    Model,
    best_model,
    gradient,
    loss,
    pooled,
    training_data,
)
from given_c_rounds import (
    AGGREGATOR,
    LOCAL_STEPS,
    ModelUpdate,
    Report,
    Train,
)

from labkit import Requirement, checks, expect, model_based_test, node_harness, seeded_random
from labkit.testing import Program, canonical, encode

FEDAVG = "McMahan et al. 2017, Algorithm 1"
ROUNDS = "Bonawitz et al. 2019, section 2"

UPDATE_FORMAT = Requirement(
    "client_update returns a ModelUpdate with five weights and the number of readings"
)
AVERAGE_FORMAT = Requirement("federated_average returns five weights if any update has readings")
NEXT_ROUND = Requirement(
    "one new round starts at the goal count, at the deadline or after a restart", source=ROUNDS
)


def is_model(value: Any) -> bool:
    is_tuple = isinstance(value, tuple) and len(value) == len(INITIAL_MODEL)
    return is_tuple and all(isinstance(weight, int | float) for weight in value)


def is_close(got: Any, wanted: Sequence[float]) -> bool:
    return is_model(got) and all(abs(a - b) < 1e-9 for a, b in zip(got, wanted, strict=True))


def shown(model: Any) -> str:
    return f"({', '.join(f'{weight:.6g}' for weight in model)})" if is_model(model) else repr(model)


def random_model(rng: Random) -> Model:
    return tuple(round(rng.uniform(-2, 2), 3) for _ in INITIAL_MODEL)


def random_readings(rng: Random, count: int) -> tuple[Example, ...]:
    """Return readings whose features are canaries: practically unique numbers with 12 digits."""

    def canary() -> float:
        return rng.choice([-1, 1]) * rng.randrange(10**11, 3 * 10**11) / 10**11

    return tuple((canary(), canary(), canary(), canary(), rng.randrange(2)) for _ in range(count))


# -- 18.6: federated averaging -------------------------------------------------------------------


@UPDATE_FORMAT
def local_update(
    program: Program, model: Model, readings: Sequence[Example], steps: int, rate: float
) -> ModelUpdate:
    update = program.call("client_update", model, tuple(readings), steps, rate)
    expect(isinstance(update, ModelUpdate), f"client_update returned {update!r}, expected a ModelUpdate")
    expect(
        is_model(update.weights),
        f"the update has the weights {update.weights}, expected five numbers",
        look_at="client_update",
    )
    expect(
        update.count == len(readings),
        f"the update has count {update.count} for {len(readings)} readings",
        look_at="client_update",
    )
    return update


def expect_gradient_descent(program: Program, rng: Random, count: int, steps: int, rate: float) -> None:
    expect_steps(program, random_model(rng), random_readings(rng, count), range(1, steps + 1), rate)


def expect_steps(
    program: Program, model: Model, readings: Sequence[Example], steps: range, rate: float
) -> None:
    """Check that step k of client_update follows the gradient at the result of step k - 1."""
    before = model if steps[0] == 1 else local_update(program, model, readings, steps[0] - 1, rate).weights
    for step in steps:
        after = local_update(program, model, readings, step, rate).weights
        slope = gradient(before, readings)
        implied = tuple((old - new) / rate for old, new in zip(before, after, strict=True))
        expect(
            is_close(implied, slope),
            f"with len(readings) == {len(readings)} and learning_rate={rate}, step {step} goes from "
            f"{shown(before)} to {shown(after)}. That implies the gradient {shown(implied)}, "
            f"but it is {shown(slope)}",
            look_at="client_update",
        )
        before = after


def expect_weighted(program: Program, updates: Sequence[ModelUpdate]) -> None:
    """Check that the deviations from the average, weighted by count, cancel out."""
    average = program.call("federated_average", tuple(updates))
    counts = [update.count for update in updates]
    expect(
        is_model(average),
        f"for the counts {counts}, federated_average returned {average!r}, not a model",
        rule=AVERAGE_FORMAT,
    )
    for index, mean in enumerate(average):
        deviation = sum(update.count * (update.weights[index] - mean) for update in updates)
        values = [update.weights[index] for update in updates]
        expect(
            abs(deviation) < 1e-9 * sum(counts),
            f"weight {index} has the values {values} with the counts {counts}; federated_average returned "
            f"{mean:.6g}, but a step on the pooled readings gives {mean + deviation / sum(counts):.6g}",
            rule=weights_by_sample_count,
        )


@checks("18.6", "each local step is a step of gradient descent", points=2, source=FEDAVG)
def takes_gradient_steps(program: Program) -> None:
    for count, steps, rate in ((6, 3, 0.5), (1, 2, 0.1), (120, 12, 0.25)):
        expect_gradient_descent(program, seeded_random(count), count, steps, rate)
    rng, own = seeded_random(), training_data()["g01"]
    expect_steps(program, random_model(rng), own[:5] + own[:2], range(100, 102), 0.05)  # with repeats
    nearly_best = tuple(weight + 1e-5 for weight in best_model(own))
    expect_steps(program, nearly_best, own, range(1, 4), LEARNING_RATE)  # a tiny gradient
    expect_steps(program, (20.0,) * 5, ((9.0, 8.0, 7.0, 6.0, 0),), range(1, 4), 4.0)  # a steep one


@checks(
    "18.6", "combining the updates is equivalent to a step on the pooled readings", points=2, source=FEDAVG
)
def weights_by_sample_count(program: Program) -> None:
    rng = seeded_random()
    model, parts = random_model(rng), [random_readings(rng, count) for count in (1, 9, 4)]
    updates = tuple(local_update(program, model, part, 1, LEARNING_RATE) for part in parts)
    got = program.call("federated_average", updates)
    wanted = local_update(program, model, [r for part in parts for r in part], 1, LEARNING_RATE).weights
    expect(
        is_close(got, wanted),
        f"after one step each on 1, 9 and 4 readings, federated_average returned {shown(got)}, "
        f"but one step on all 14 readings gives {shown(wanted)}",
        look_at="both client_update and federated_average",
    )
    for counts in ((10, 1_000), (7,), (1,), (5, 5, 5), (300, 1, 20, 20, 84)):
        expect_weighted(program, [ModelUpdate(random_model(rng), count) for count in counts])
    twin = ModelUpdate(random_model(rng), 4)
    expect_weighted(program, [twin, ModelUpdate(random_model(rng), 9), twin])
    expect_weighted(program, [ModelUpdate(INITIAL_MODEL, 2)])  # all weights are 0


@checks("18.6", "a greenhouse without readings has no influence", points=2)
def handles_empty_greenhouses(program: Program) -> None:
    rng = seeded_random()
    model = random_model(rng)
    empty = local_update(program, model, (), LOCAL_STEPS, LEARNING_RATE)
    expect(
        is_close(empty.weights, model),
        f"without readings, {shown(model)} changed to {shown(empty.weights)}",
        look_at="client_update",
    )
    expect_weighted(program, [empty, ModelUpdate(random_model(rng), 3), empty])
    for updates in ((), (empty,), (empty, empty)):
        average = program.call("federated_average", updates)
        expect(
            average is None,
            f"for {len(updates)} updates without readings, federated_average returned {shown(average)}, "
            "expected None",
            rule=Requirement("federated_average returns None if no update has readings"),
        )


def secrets_of(readings: Sequence[Example]) -> list[tuple[float, str]]:
    """Return the magnitude of every feature and of every difference of two, with a description."""
    values = [value for reading in readings for value in reading[:4]]
    secrets = [(abs(value), f"the value {value} from one of its readings") for value in values]
    pairs = combinations(values, 2)
    return sorted(secrets + [(abs(a - b), f"the difference of its values {a} and {b}") for a, b in pairs])


def expect_no_secrets(what: str, value: Any, secrets: Sequence[tuple[float, str]]) -> None:
    for text in re.findall(r"\d+\.\d+(?:e[-+]?\d+)?", canonical(encode(value))):
        index = bisect_left(secrets, (float(text) - 1e-12, ""))
        if index < len(secrets) and secrets[index][0] <= float(text) + 1e-12:
            expect(
                False,
                f"{what} contains {secrets[index][1]}",
                look_at="what client_update puts into the update",
            )


@checks("18.6", "the metrics contain no feature value and no difference of two", points=1)
def keeps_readings_out_of_metrics(program: Program) -> None:
    rng = seeded_random()
    for count in (1, 2, 3, 8):
        readings = random_readings(rng, count)
        update = local_update(program, random_model(rng), readings, LOCAL_STEPS, LEARNING_RATE)
        what = f"with len(readings) == {count}, a greenhouse's update"
        expect_no_secrets(what, update.metrics, secrets_of(readings))


@checks(
    "18.6",
    "15 rounds of FedAvg come within 0.01 of the loss of centralized training",
    points=2,
    source=FEDAVG,
)
def matches_centralized_training(program: Program) -> None:
    data, model = training_data(offset=seeded_random().randrange(12)), INITIAL_MODEL
    for _ in range(15):
        updates = [local_update(program, model, own, LOCAL_STEPS, LEARNING_RATE) for own in data.values()]
        model = program.call("federated_average", tuple(updates))
        expect(
            is_model(model),
            f"federated_average returned {model!r}, expected five weights",
            rule=AVERAGE_FORMAT,
        )
    readings = pooled(data)
    got, best = loss(model, readings), loss(best_model(readings), readings)
    expect(got <= best + 0.01, f"the loss is {got:.4f}, but centralized training reaches {best:.4f}")


# -- 18.7: rounds --------------------------------------------------------------------------------


class RoundDriver:
    """Drives one Aggregator, and checks when each round ends and which model it produces."""

    def __init__(self, program: Program, goal_count: int) -> None:
        self.program, self.goal_count = program, goal_count
        disk = {"goal_count": goal_count}
        self.node = node_harness(program, "Aggregator", AGGREGATOR, clients=GREENHOUSES, storage=disk)
        self.round, self.model = 1, INITIAL_MODEL
        self.updates: dict[str, ModelUpdate] = {}

    def report(self, name: str, *, age: int = 0, empty: bool = False, same_as: str = "") -> None:
        """Deliver a greenhouse's update from `age` rounds ago. A repeated call delivers a duplicate.

        `same_as` names another greenhouse whose update is equal to this one.
        """
        rng = Random(f"{same_as or name} {self.round - age}")
        update = ModelUpdate(random_model(rng), 0 if empty else rng.randint(1, 99))
        sent = self.node.deliver(name, Report(self.round - age, update))
        if not age:
            self.updates[name] = update
        if len(self.updates) == self.goal_count:
            self._expect_next_round(sent, may_discard=False)
        else:
            expect(
                not sent,
                f"{self._status()}, but the aggregator ended the round",
                look_at="when on_update ends a round, and what remains of the previous round",
                rule=Requirement("a round stays open until its goal count or its deadline", source=ROUNDS),
            )

    def deadline(self) -> None:
        self._expect_next_round(
            self.node.fire("deadline"), may_discard=2 * len(self.updates) < self.goal_count
        )

    def restart(self) -> None:
        self.updates = {}
        self._expect_next_round(self.node.restart(), may_discard=True)

    def _status(self) -> str:
        names = ", ".join(self.updates) or "no greenhouse"
        return f"{names} reported for round {self.round}, and goal_count is {self.goal_count}"

    def _expect_next_round(self, sent: Sequence[Any], *, may_discard: bool) -> None:
        rounds = [message.round for message in sent if isinstance(message, Train)]
        expect(
            rounds == [self.round + 1] * len(GREENHOUSES),
            f"{self._status()}. Expected the aggregator to start round {self.round + 1}, once; "
            f"it sent out {f'the rounds {sorted(set(rounds))}' if rounds else 'nothing'}",
            rule=NEXT_ROUND,
        )
        model = sent[0].model
        wanted = self.program.call("federated_average", tuple(self.updates.values())) or self.model
        expect(
            is_close(model, wanted) or (may_discard and model == self.model),
            f"{self._status()}. The next round starts with {shown(model)}, expected {shown(wanted)}",
            rule=Requirement(
                "the new model averages this round's updates, or stays if there are none", source=ROUNDS
            ),
        )
        expect(
            "deadline" in self.node.timers,
            f"round {self.round + 1} has no deadline",
            rule=Requirement("every round has a deadline", source=ROUNDS),
        )
        self.round, self.model, self.updates = self.round + 1, model, {}


class RoundModel:
    """Random current, stale and duplicate updates, deadlines and restarts."""

    _goal_count = 4

    def __init__(self, program: Program) -> None:
        self._driver = RoundDriver(program, self._goal_count)

    def updates(self, rng: Random) -> None:
        for _ in range(rng.randint(1, self._goal_count // 2)):
            name = rng.choice(GREENHOUSES[: self._goal_count + 2])
            self._driver.report(name, empty=name in ("g02", "g05"))

    more_updates = yet_more_updates = updates

    def stale_update(self, rng: Random) -> None:
        if self._driver.round > 1:
            self._driver.report(rng.choice(GREENHOUSES[:6]), age=rng.randrange(1, self._driver.round))

    def deadline(self, _rng: Random) -> None:
        self._driver.deadline()

    def restart(self, rng: Random) -> None:
        if rng.random() < 0.5:
            self._driver.restart()


@checks(
    "18.7", "a round ends as soon as goal_count different greenhouses have reported", points=2, source=ROUNDS
)
def ends_at_the_goal_count(program: Program) -> None:
    for goal_count in (3, 1, 8, 11):
        driver = RoundDriver(program, goal_count)
        for name in (*GREENHOUSES[: goal_count - 1] * 2, "g12", *GREENHOUSES[1 : goal_count + 1]):
            driver.report(name)
    driver = RoundDriver(program, 2)
    for name in GREENHOUSES[:5]:
        driver.report(name, empty=name in ("g02", "g03", "g04"))
    driver = RoundDriver(program, 3)  # equal updates from different greenhouses are not duplicates
    driver.report("g01")
    driver.report("g02", same_as="g01")
    driver.report("g03")


@checks("18.7", "at its deadline, a round ends with the updates that have arrived", points=2, source=ROUNDS)
def ends_at_the_deadline(program: Program) -> None:
    for goal_count, arrivals in ((4, (2, 0, 1, 3, 0)), (5, (3, 2, 1, 4)), (8, (4, 3, 7))):
        driver = RoundDriver(program, goal_count)
        for number, count in enumerate(arrivals):
            for name in GREENHOUSES[number : number + count]:
                driver.report(name)
            driver.deadline()
    driver = RoundDriver(program, 6)  # greenhouses without readings count towards half of the goal
    for without_readings in (2, 3, 1, 0):
        for number, name in enumerate(GREENHOUSES[:3]):
            driver.report(name, empty=number < without_readings)
        driver.deadline()


@checks("18.7", "stale updates are neither counted nor aggregated", points=2, source=ROUNDS)
def ignores_stale_updates(program: Program) -> None:
    driver = RoundDriver(program, 2)
    driver.deadline()
    for name, age in (("g03", 1), ("g01", 0), ("g01", 1), ("g03", 0), ("g04", 2), ("g05", 1), ("g04", 0)):
        driver.report(name, age=age)
    driver.deadline()
    model_based_test(program, RoundModel, nodes=10, longest=30)


@checks("18.7", "the new model does not depend on the order of arrival", points=1)
def is_independent_of_arrival_order(program: Program) -> None:
    values = dict(zip(GREENHOUSES, (1e40, 1e20, 1.0, -1e20, -1e40), strict=False))
    names = list(values)
    for disk in ({"goal_count": 5}, {"goal_count": 6}):  # the second round ends at its deadline
        models = {}
        for order in (names, [names[index] for index in (0, 4, 1, 3, 2)]):
            node = node_harness(program, "Aggregator", AGGREGATOR, clients=GREENHOUSES, storage=disk)
            for name in order:
                node.deliver(name, Report(1, ModelUpdate((values[name],) * len(INITIAL_MODEL), 1)))
            if disk["goal_count"] > len(order):
                node.fire("deadline")
            train = node.sent_to("g01", Train)
            expect(train.round == 2, f"the round is {train.round}, expected 2", rule=NEXT_ROUND)
            models[train.model] = ", ".join(order)
        found = " and ".join(f"{shown(model)} in the order {order}" for model, order in models.items())
        expect(
            len(models) == 1,
            f"the same five updates give {found}",
            look_at="the order in which you combine the updates",
        )
