"""The project's metadata in ``pyproject.toml``."""

import tomllib
from importlib.metadata import distribution
from pathlib import Path
from typing import Any

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).resolve().parents[2]
PROJECT: dict[str, Any] = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
PACKAGE_NAME = "labkit"


def transitive_dependencies(wanted: list[Requirement]) -> set[str]:
    """Return the packages in `wanted` and their transitive dependencies on this machine."""
    found: set[str] = set()
    waiting = [(item, extra) for item in wanted for extra in item.extras | {""}]
    while waiting:
        item, extra = waiting.pop()
        name = canonicalize_name(item.name)
        if name == PACKAGE_NAME or (name in found and not extra):
            continue
        found.add(name)
        for line in distribution(name).requires or []:
            below = Requirement(line)
            if below.marker is None or below.marker.evaluate({"extra": extra}):
                waiting += [(below, other) for other in below.extras | {""}]
    return found
