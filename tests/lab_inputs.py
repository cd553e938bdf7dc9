"""Find the labs that a changed file can affect, for test selection. An unknown file affects every lab."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
NO_LAB = re.compile(
    r"docs/.*|[^/]+\.md|LICENSE|(labs|datasets)/[^/]+\.md|labs/figures/.*"
    r"|grading/(exams|hub|lms|package|questions|skeleton|teaching)/.*|tests/(benchmarks|bugs)/.*|tests/.*/test_\w+\.py"
)
"""Matches files that do not affect the slow tests of any lab.

Tests that are defined in a changed file always run (see tests/conftest.py).
"""
LOADS_A_LAB = re.compile(r"""\b(?:earlier_lab|load_lab|open_lab)\(\s*["']?(\d+)""")
DATASET_READERS = {"region_round_trips": "one_way_ms"}
"""Maps a data set to the kit function that reads it. A lab that calls the function depends on the data."""


def labs_in(root: Path) -> list[str]:
    """Return the sorted two-digit numbers of the labs under `root`."""
    return sorted({path.name[:2] for path in root.glob("labs/[0-9][0-9]_*/")})


def notebooks_in(root: Path) -> list[str]:
    """Return the file names of the lab notebooks, excluding scratch notebooks such as ``Untitled.ipynb``."""
    return sorted(path.name for path in root.glob("labs/[0-9][0-9]_*/[0-9][0-9]*.ipynb"))


def own_lab(path: str) -> str:
    """Return the lab number of a path under ``labs/NN_*/`` or ``grading/NN_*/``, or "" for other paths."""
    found = re.match(r"(?:labs|grading)/(\d\d)_[^/]*/", path)
    return found[1] if found else ""


def affected_labs(paths: Iterable[str], root: Path = ROOT) -> dict[str, str]:
    """Return {lab: reason} for the labs that depend on `paths`, directly or through other labs."""
    code = {lab: _code_of(lab, root) for lab in labs_in(root)}
    affected: dict[str, str] = {}
    for path in sorted(paths, key=lambda path: (not own_lab(path), not path.startswith("labkit/"), path)):
        for lab in _readers(path, code):
            affected.setdefault(lab, f"{path} changed")
    loads = {lab: {number.zfill(2) for number in LOADS_A_LAB.findall(text)} for lab, text in code.items()}
    while dependants := [lab for lab in code if lab not in affected and loads[lab] & affected.keys()]:
        affected |= {
            lab: f"it runs the code of lab {min(loads[lab] & affected.keys())}" for lab in dependants
        }
    return {lab: reason for lab, reason in affected.items() if lab in code}  # a lab may have been removed


def _readers(path: str, code: dict[str, str]) -> list[str]:
    if lab := own_lab(path):
        return [lab]
    if dataset := re.match(r"datasets/(\w+)/", path):
        names = dataset[1], DATASET_READERS.get(dataset[1], dataset[1])
        return [lab for lab, text in code.items() if any(name in text for name in names)]
    return [] if NO_LAB.fullmatch(path) else list(code)


@cache
def _code_of(lab: str, root: Path) -> str:
    files = (path for top in ("labs", "grading") for path in root.glob(f"{top}/{lab}_*/**/*.py"))
    readable = filter(Path.is_file, files)  # an editor's lock file can be a dangling symbolic link
    return "\n".join(path.read_text(encoding="utf-8", errors="replace") for path in readable)
