"""Given code for lab 18c: a logistic regression model that predicts hail, and its training data."""

from __future__ import annotations

import csv
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from math import exp, log1p

from labkit.testing import dataset_path

Model = tuple[float, ...]
"""Five weights: a bias, and one weight for each feature."""
Example = tuple[float, float, float, float, int]
"""One training reading: the four features, and 1 if hail followed or 0 if it did not."""

GREENHOUSES = tuple(f"g{number:02d}" for number in range(1, 13))
INITIAL_MODEL: Model = (0.0, 0.0, 0.0, 0.0, 0.0)
LEARNING_RATE = 0.5
L2_PENALTY = 0.001


def training_data(every: int = 12, offset: int = 0) -> dict[str, tuple[Example, ...]]:
    """Return one in `every` readings of each greenhouse, from `offset` on, with scaled features."""
    if not 0 <= offset < every:
        raise ValueError(f"offset is {offset} and every is {every}; use 0 <= offset < every")
    with dataset_path("greenhouses").open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    data = {}
    for name in GREENHOUSES:
        pairs = list(pairwise(row for row in rows if row["greenhouse"] == name))
        data[name] = tuple(_example(*pair) for pair in pairs[offset::every])
    return data


def _example(previous: Mapping[str, str], row: Mapping[str, str]) -> Example:
    return (
        (float(row["temperature_c"]) - 20) / 5,
        (float(row["humidity_percent"]) - 70) / 10,
        (float(row["wind_m_s"]) - 6) / 3,
        (float(previous["light_lux"]) - float(row["light_lux"])) / 5_000,
        int(row["hail_within_10_min"]),
    )


def pooled(data: Mapping[str, Iterable[Example]]) -> tuple[Example, ...]:
    """Return the readings of all greenhouses together."""
    return tuple(example for examples in data.values() for example in examples)


def loss(model: Sequence[float], readings: Sequence[Example]) -> float:
    """Return the model's mean log loss on the readings, plus a small L2 penalty. Lower is better."""
    if not readings:
        raise ValueError("the loss is not defined without readings; handle that case first")
    w0, w1, w2, w3, w4 = model
    total = 0.0
    for x1, x2, x3, x4, hail in readings:
        z = w0 + w1 * x1 + w2 * x2 + w3 * x3 + w4 * x4
        total += max(z, 0) + log1p(exp(-abs(z))) - hail * z
    return total / len(readings) + L2_PENALTY / 2 * sum(w * w for w in model)


def gradient(model: Sequence[float], readings: Sequence[Example]) -> Model:
    """Return the gradient of `loss(model, readings)`, with one component for each weight."""
    if not readings:
        raise ValueError("the gradient is not defined without readings; handle that case first")
    w0, w1, w2, w3, w4 = model
    g0 = g1 = g2 = g3 = g4 = 0.0
    for x1, x2, x3, x4, hail in readings:  # written out, because training spends its time here
        z = w0 + w1 * x1 + w2 * x2 + w3 * x3 + w4 * x4
        error = (1 / (1 + exp(-z)) if z > -500 else 0.0) - hail
        g0 += error
        g1 += error * x1
        g2 += error * x2
        g3 += error * x3
        g4 += error * x4
    sums = g0, g1, g2, g3, g4
    return tuple(g / len(readings) + L2_PENALTY * w for g, w in zip(sums, model, strict=True))


def best_model(readings: Sequence[Example]) -> Model:
    """Return the model with the lowest loss on the readings, computed centrally with Newton's method."""
    model, h = INITIAL_MODEL, 1e-6
    for _ in range(12):
        slope = gradient(model, readings)
        hessian = []
        for i in range(len(model)):
            nearby = gradient([w + h * (i == j) for j, w in enumerate(model)], readings)
            hessian.append([(a - b) / h for a, b in zip(nearby, slope, strict=True)])
        model = tuple(w - step for w, step in zip(model, _solve(hessian, slope), strict=True))
    return model


def _solve(matrix: Sequence[Sequence[float]], vector: Sequence[float]) -> list[float]:
    """Solve a linear system with a positive definite matrix, by Gauss-Jordan elimination."""
    rows = [[*row, value] for row, value in zip(matrix, vector, strict=True)]
    for i in range(len(rows)):
        pivot = [value / rows[i][i] for value in rows[i]]
        rows = [[a - row[i] * b for a, b in zip(row, pivot, strict=True)] for row in rows]
        rows[i] = pivot
    return [row[-1] for row in rows]
