"""List the experiments (batches of runs) of a project's checks, without running them."""

from functools import partial
from typing import Any
from unittest.mock import patch

from grading.authoring.programs import Runner, all_checks, designs, open_project, read_program
from labkit import System


def experiments_of(id: str) -> dict[str, list[list[Any]]]:
    """Map each check's name to the [scenario, number of nodes] of its experiments, in order of number."""
    found: dict[str, list[list[Any]]] = {}

    def record(_program: object, system: System, scenario: object, **_options: object) -> None:
        found.setdefault(check.name, []).append([_described(scenario), len(system.nodes)])

    lab = open_project(id)
    checks = all_checks(lab)
    with patch("labkit.drive", record), patch("labkit.scenarios", record):
        runner = Runner(lab, read_program(designs(lab)["reference"]))
        for check in checks:
            runner.run(check.name)
    return found


def _described(value: object) -> str:
    if isinstance(value, partial):
        return _described(value.func) + _described([*value.args, *value.keywords.values()])
    if isinstance(value, tuple | list):
        return f"({', '.join(map(_described, value))})"
    if isinstance(value, str | int | float):
        return str(value)
    return getattr(value, "__name__", type(value).__name__)
