"""The leaderboard of lab 22a: every design runs under the same twelve fault schedules."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from checks_a_scorecard import indicators, safety_violations
from given_a_store import DeploymentConfig
from given_a_world import random_schedule, simulate_deployment

from labkit import Node, load_lab
from labkit.testing import current_bundle

SEED = "leaderboard"
SCHEDULES = 12
BASELINES = Path(__file__).with_name("recorded") / "leaderboard.jsonl"
PERFORMANCE = ("availability", "order_latency", "menu_latency", "cost")


def measure(design: str, store: type[Node], config: DeploymentConfig) -> dict[str, Any] | None:
    """Return a leaderboard entry, or None if an exercise is not written.

    A margin is the unused percentage of a limit in the second-worst run, and is at least -100.
    """
    margins: dict[str, list[float]] = {objective: [] for objective in PERFORMANCE}
    unsafe: set[str] = set()
    for number in range(SCHEDULES):
        report = simulate_deployment(store, config, random_schedule(SEED, number), seed=f"{SEED}/{number}")
        if report.violation is not None and report.violation.is_unwritten:
            return None
        unsafe.update(safety_violations(report))
        measured = indicators(report)
        for objective, values in margins.items():
            values.append(min(one.margin for one in measured if one.objective == objective))
    second_worst = {objective: max(-1, sorted(values)[1]) for objective, values in margins.items()}
    met = 2 - len(unsafe) + sum(margin >= 0 for margin in second_worst.values())
    percentages = {objective: round(100 * margin) for objective, margin in second_worst.items()}
    return {"design": design, "safe": not unsafe, "met": met, **percentages, "seed": SEED}


def submit(design: str, store: type[Node], config: DeploymentConfig) -> None:
    """Measure a design, and append it to .labkit/leaderboard.jsonl."""
    if entry := measure(design, store, config):
        lab = load_lab("22")
        entry["program"] = current_bundle(lab).digest[:8]
        lab.own_folder.mkdir(parents=True, exist_ok=True)
        with (lab.own_folder / "leaderboard.jsonl").open("a", encoding="utf-8") as file:
            file.write(json.dumps(entry) + "\n")


def _entries(path: Path) -> list[dict[str, Any]]:
    entries = []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        try:
            if line.strip():
                raw = json.loads(line)
                numbers = {name: int(raw[name]) for name in ("met", *PERFORMANCE)}
                entries.append({"design": str(raw["design"]), "safe": bool(raw["safe"]), **numbers})
        except (ValueError, KeyError, TypeError) as error:
            raise ValueError(
                f"{path}, line {number}, is not a leaderboard entry; delete that line"
            ) from error
    return entries


def table(*files: str | Path) -> Any:
    """Rank the baselines, your entries and those in `files` by safety, objectives met and margin."""
    import pandas

    own = load_lab("22").own_folder / "leaderboard.jsonl"
    paths = [BASELINES, *([own] if own.exists() else []), *map(Path, files)]
    entries = [entry for path in paths for entry in _entries(path)]
    entries.sort(key=lambda e: (e["safe"], e["met"], min(e[name] for name in PERFORMANCE)), reverse=True)
    return pandas.DataFrame(entries).drop_duplicates().set_index("design")
