"""Given code for lab 18c: the participants and the aggregator of federated learning.

The algorithm follows McMahan et al. 2017, Algorithm 1, and the rounds follow Bonawitz et al. 2019.

Not implemented: minibatches, sampling of participants, secure aggregation and differential privacy.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from given_c_model import GREENHOUSES, INITIAL_MODEL, LEARNING_RATE, Example, Model

from labkit import Client, Node, NodeId, Operation, System, message, unwritten
from labkit.testing import Trace

AGGREGATOR = "aggregator"
LOCAL_STEPS = 10
GOAL_COUNT = 8
ROUND_MS = 1_000


@message
class ModelUpdate:
    """A locally trained model, and the number of readings behind it.

    `metrics` holds optional (name, value) pairs for monitoring.
    """

    weights: tuple[float, ...]
    count: int
    metrics: tuple[tuple[str, Any], ...] = ()


@message
class Train:
    """Aggregator to participant: the global model at the start of a round."""

    round: int
    model: tuple[float, ...]

    __label__ = "Train\nround {0.round}"


@message
class Report:
    """Participant to aggregator: the result of training in `round`."""

    round: int
    update: ModelUpdate

    __label__ = "Report\nround {0.round}"


class FedAvg:
    """Holds the two functions of exercise 18.6, so that the nodes below can call them."""

    client_update = federated_average = unwritten("18.6")


class Participant(Client):
    """One grower. The operation ("load", None, readings) gives it its data."""

    def on_start(self) -> None:
        self._readings: tuple[Example, ...] = ()

    def on_invoke(self, operation: Operation) -> None:
        self._readings = operation.value
        self.complete(operation)

    def on_message(self, source: NodeId, message: Any) -> None:
        model, readings = message.model, self._readings
        update = FedAvg.client_update(model, readings, LOCAL_STEPS, LEARNING_RATE)
        self.send(source, Report(message.round, update))


class Aggregator(Node):
    """Runs one round after another. After a crash, it starts a new round."""

    on_update = on_deadline = unwritten("18.7")

    def on_start(self) -> None:
        self.goal_count: int = self.storage.get("goal_count", GOAL_COUNT)
        self.model: Model = self.storage.get("model", INITIAL_MODEL)
        self.round: int = self.storage.get("round", 0)
        self.updates: dict[Any, Any] = {}
        self.start_round()

    def start_round(self) -> None:
        """Persist the model, send it out, and set the new deadline."""
        self.round, self.model = self.round + 1, tuple(self.model)
        self.storage.save(round=self.round, model=self.model)
        for greenhouse in GREENHOUSES:
            self.send(greenhouse, Train(self.round, self.model))
        self.set_timer("deadline", ROUND_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        self.on_update(source, message)

    def on_timer(self, name: Any) -> None:
        self.on_deadline()


def federation(data: Mapping[str, Sequence[Example]]) -> System:
    """Return a system of the aggregator and twelve participants, each with its part of `data`."""
    workload = {name: [("load", None, tuple(data[name]))] for name in GREENHOUSES}
    return System.of({AGGREGATOR: "Aggregator"}, client="Participant", workload=workload)


def global_models(trace: Trace) -> list[tuple[float, Model]]:
    """Return the start time in ms and the global model of each round in a trace."""
    rounds = {
        event.data.round: ((event.time_us or 0) / 1000, event.data.model)
        for event in trace.of_kind("send")
        if isinstance(event.data, Train)
    }
    return list(rounds.values())
