"""Load the course's data sets by name, and verify their checksums.

A data set is a folder under ``datasets/`` whose ``README.md`` contains the checksum. Nothing is downloaded.
"""

from __future__ import annotations

import csv
import hashlib
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.notebook.course.lab import CourseError, course_root, installed_course


def dataset(name: str) -> Any:
    """Load a dataset as a pandas DataFrame. Raises CourseError if it is missing or fails its checksum."""
    import pandas

    return pandas.read_csv(dataset_path(name))


def dataset_path(name: str) -> Path:
    """Verify a data set's checksum, and return the path of its CSV file."""
    folders = [root / "datasets" / name for root in (course_root(), installed_course())]
    folder = next(filter(Path.is_dir, folders), folders[-1])  # a team's repository may have only labs/
    if not re.fullmatch(r"\w+", name) or not folder.is_dir():
        have = ", ".join(sorted(p.parent.name for p in folder.parent.glob("*/README.md"))) or "none"
        raise CourseError(f"there is no dataset {name!r}; available datasets: {have}")
    path = folder / f"{name}.csv"
    found = re.search(r"SHA-256 \| `([0-9a-f]{64})`", (folder / "README.md").read_text(encoding="utf-8"))
    if found is None:
        raise CourseError(
            f"the README of dataset {name!r} has no SHA-256 line; restore datasets/{name}/README.md"
        )
    content = path.read_bytes()  # Git for Windows may have converted its line endings
    if found[1] not in (
        hashlib.sha256(text).hexdigest() for text in (content, content.replace(b"\r\n", b"\n"))
    ):
        raise CourseError(
            f"{path.name} does not match the checksum in its README; delete it and run labkit lab "
            f"(in a clone: git checkout datasets/{name})"
        )
    return path


def one_way_ms(places: Mapping[str, str]) -> dict[tuple[str, str], float]:
    """Return the one-way delay between each pair of nodes. `places` maps node ids to cloud regions.

    The delay is half the measured round-trip time, since the data has no one-way measurements. Pairs in the
    same region are omitted.
    """
    with dataset_path("region_round_trips").open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    trips = {(row["source"], row["destination"]): int(row["round_trip_ms"]) for row in rows}
    unknown = sorted(set(places.values()) - {region for region, _ in trips})
    if unknown:
        raise CourseError(f"unknown region {unknown[0]!r}; see datasets/region_round_trips/README.md")
    return {
        (one, other): trips[here, there] / 2
        for one, here in places.items()
        for other, there in places.items()
        if here != there
    }
