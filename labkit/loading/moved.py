"""Read the former names of a lab's modules from the table ``[moved]`` in its ``lab.toml``."""

from __future__ import annotations

import tomllib
from pathlib import Path


def moved_modules(lab_folder: Path) -> dict[str, str]:
    """Map each former module name, such as ``checks_driver``, to its import path, ``checks.driver``.

    The result is empty if ``lab.toml`` is missing or damaged. ``read_listing`` reports a damaged file.
    """
    try:
        moved = tomllib.loads((lab_folder / "lab.toml").read_text(encoding="utf-8-sig"))["moved"]
        return {old: current for old, current in moved.items() if isinstance(current, str)}
    except (OSError, ValueError, KeyError, AttributeError):
        return {}
