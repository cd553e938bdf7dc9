"""Labelled access logs in which attacks and harmless behaviour overlap, and a detector's score on them."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping
from functools import cache
from itertools import product
from typing import Any, NamedTuple

import pandas as pd
from checks import model

SYMPTOMS = {
    "stolen_credentials": ("night_logins", 12),
    "password_guessing": ("failures", 20),
    "replay": ("duplicate_requests", 12),
}
"""Each attack's column, and its daily count in the weakest overt attack."""
MISS_COSTS = {"forum": 0.5, "bank": 10}
"""The cost of a missed attack, relative to locking out an innocent user."""
HELD_OUT = "held out"


class Score(NamedTuple):
    """A detector's result on one log. An attack that is reported with the wrong type is missed."""

    found: int
    missed: int
    false_positives: int

    @property
    def precision(self) -> float:
        return self.found / max(1, self.found + self.false_positives)

    @property
    def recall(self) -> float:
        return self.found / (self.found + self.missed)

    def cost(self, operator: str) -> float:
        return MISS_COSTS[operator] * self.missed + self.false_positives


def expected_precision(accounts: int, attacked: int, recall: float, false_positive_rate: float) -> float:
    """Return the expected real alerts, as a fraction of all expected alerts."""
    return recall * attacked / (recall * attacked + false_positive_rate * (accounts - attacked))


def _episode(rng: random.Random, situation: str, overt_count: int) -> list[tuple[int, int]]:
    """Return the symptom's count and the number of locations for each day of an episode."""
    if situation == "overt attack":
        return [(overt_count, 4)] * 5
    is_attack = situation == "stealthy attack"
    strength = rng.uniform(0.5, 0.9) if is_attack else rng.uniform(0.35, 0.7)
    return [
        (round(overt_count * strength * rng.uniform(0.85, 1.15)), rng.randint(3, 5))
        for _ in range(rng.randint(3, 9) if is_attack else rng.randint(2, 6))
    ]


def labelled_log(seed: str = "practice") -> pd.DataFrame:
    """Return an access log with two more columns: each day's `situation`, and its type of `attack` or ""."""
    accesses, rng = model("accesses"), random.Random(f"episodes/{seed}")
    log, columns = accesses.generate(f"triage/{seed}"), accesses.COLUMNS.split(",")
    rows: dict[tuple[Any, ...], dict[str, Any]] = {
        row[:2]: dict(zip(columns, row, strict=True), situation="ordinary", attack="") for row in log.rows
    }
    for start, end, kind, account in log.incidents:
        situation, attack = ("overt attack", kind) if kind in SYMPTOMS else (kind.replace("_", " "), "")
        for day in range(start, end) if account != "all" else ():
            rows[day, int(account)].update(situation=situation, attack=attack)
    unused = sorted(set(range(1, accesses.ACCOUNTS + 1)) - {*log.attacked, *log.harmless})
    episodes = list(product(["overt attack"] + ["stealthy attack"] * 12 + ["roaming"] * 40, SYMPTOMS))
    for account, (situation, kind) in zip(rng.sample(unused, len(episodes)), episodes, strict=True):
        column, overt_count = SYMPTOMS[kind]
        days = _episode(rng, situation, overt_count)
        for day, (count, locations) in enumerate(days, rng.randrange(accesses.DAYS - len(days))):
            row = rows[day, account]
            row["logins"] += (count - row[column]) * (column == "night_logins")
            row.update({column: count}, distinct_locations=locations)
            row.update(situation=situation, attack="" if situation == "roaming" else kind)
    return pd.DataFrame(list(rows.values()))


def _score(flagged: Mapping[int, str], truth: Mapping[int, str]) -> Score:
    found = sum(flagged.get(account) == kind for account, kind in truth.items())
    return Score(found, len(truth) - found, len(flagged.keys() - truth.keys()))


def _attacked(log: pd.DataFrame) -> dict[int, str]:
    return dict(log[log["attack"] != ""].groupby("account")["attack"].first())


def score(detector: Callable[[pd.DataFrame], Any], seed: str = HELD_OUT) -> Score:
    """Run a detector on a generated log, without its labels."""
    log = labelled_log(seed)
    flagged = detector(log.drop(columns=["situation", "attack"]))
    return _score({int(account): kind for account, kind in flagged.items()}, _attacked(log))


@cache
def benchmarks() -> tuple[Score, ...]:
    """Score a grid of threshold rules on the held-out log, and return those that no other rule beats."""
    log, scores = labelled_log(HELD_OUT), set()
    truth, spread = _attacked(log), log[log["distinct_locations"] >= 3]
    for percent, least_days in product(range(40, 101, 5), range(2, 6)):
        flagged: dict[int, str] = {}
        for kind, (column, overt_count) in SYMPTOMS.items():
            days = spread["account"][100 * spread[column] >= percent * overt_count].value_counts()
            flagged |= dict.fromkeys(days.index[days >= least_days], kind)
        scores.add(_score(flagged, truth))
    best: list[Score] = []
    for one in sorted(scores, key=lambda one: (one.false_positives, one.missed)):
        if not best or one.missed < best[-1].missed:
            best.append(one)
    return tuple(best)


def best_for(operator: str) -> Score:
    """Return the benchmark with the lowest cost for this operator."""
    return min(benchmarks(), key=lambda one: one.cost(operator))


def comparison(own: Score) -> pd.DataFrame:
    """Tabulate the errors and costs of your detector, and of each operator's best benchmark."""
    scores = {"yours": own} | {f"best for the {operator}": best_for(operator) for operator in MISS_COSTS}
    rows = [
        {"missed attacks": one.missed, "false positives": one.false_positives}
        | {f"cost to the {operator}": one.cost(operator) for operator in MISS_COSTS}
        for one in scores.values()
    ]
    return pd.DataFrame(rows, index=list(scores))
