"""The measurements for the scorecard of lab 24. They are the same as in the checks, on two servers."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from types import ModuleType

from checks.driver import Driver, system_of
from checks.limits import LIMITS, busy_figures, failover_figures, idle_figures, memory_figures

from labkit import Simulation
from labkit.testing import Figures, LocalProgram, Scorecard, measuring

RECORDING = Path(__file__).parents[1] / "recorded" / "scorecard.json"


def measure(project: ModuleType) -> Scorecard:
    """Measure the result of `load_project()`. This does not check that it is correct."""
    parts = busy_figures, idle_figures, memory_figures, failover_figures
    limits = {row: limit.most for row, limit in LIMITS.items()}
    return Scorecard.measure([partial(_figures, project, part) for part in parts], RECORDING, limits)


def scorecard(program: ModuleType) -> dict[str, float | None]:
    """Print the result of `measure`, and return the figures by row name. A missing figure is None."""
    card = measure(program)
    print(card)
    return {row: card.yours.get(row) for row in card.reference}


def _figures(project: ModuleType, part: Callable[[Driver], Mapping[str, float]]) -> Figures:
    """Run `part` on a new system, once its backup is ready."""
    run = Simulation(LocalProgram(vars(project)), system_of(2))
    with measuring(run):
        driver = Driver(run, milestone=4)
        driver.recover()
        return part(driver).items()
