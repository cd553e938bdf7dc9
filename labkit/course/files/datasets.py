"""Load the course's data sets by name, and verify their checksums.

A data set is a folder under ``datasets/`` whose ``README.md`` contains the checksum. Nothing is downloaded.
"""

import csv
import hashlib
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from labkit.course.files.location import course_root, installed_course
from labkit.support.errors import CourseError


def dataset(name: str) -> Any:
    """Load a dataset as a pandas DataFrame. Raises CourseError if it is missing or fails its checksum."""
    import pandas

    return pandas.read_csv(dataset_path(name))


def dataset_path(name: str) -> Path:
    """Verify a data set's checksum, and return the path of its CSV file."""
    folder = _folder_of(name)
    remedy = f"run labkit lab (in a clone: git checkout datasets/{name})"
    for file in ("README.md", f"{name}.csv"):
        if not (folder / file).is_file():
            raise CourseError(f"datasets/{name}/{file} is missing; {remedy}")

    readme = (folder / "README.md").read_text(encoding="utf-8")
    checksum_row = re.search(r"SHA-256 \| `(?P<checksum>[0-9a-f]{64})`", readme)
    if checksum_row is None:
        raise CourseError(
            f"the README of dataset {name!r} has no SHA-256 line; restore datasets/{name}/README.md"
        )

    path = folder / f"{name}.csv"
    if not _has_checksum(path, checksum_row["checksum"]):
        raise CourseError(f"{path.name} does not match the checksum in its README; delete it and {remedy}")
    return path


def _folder_of(name: str) -> Path:
    """Find a data set in the learner's copy of the course, or else in the installed one."""
    folder = installed_course() / "datasets" / name
    with suppress(CourseError):  # the grader's sandbox may have only the data sets
        local_folder = course_root() / "datasets" / name
        if local_folder.is_dir():  # a team's repository may have only labs/
            folder = local_folder
    if not re.fullmatch(r"\w+", name) or not folder.is_dir():
        names = sorted(readme.parent.name for readme in folder.parent.glob("*/README.md"))
        available = ", ".join(names) or "none"
        raise CourseError(f"there is no dataset {name!r}; available datasets: {available}")
    return folder


def _has_checksum(path: Path, checksum: str) -> bool:
    content = path.read_bytes()
    with_unix_newlines = content.replace(b"\r\n", b"\n")  # Git for Windows may have converted them
    return any(hashlib.sha256(data).hexdigest() == checksum for data in (content, with_unix_newlines))


def one_way_ms(places: Mapping[str, str]) -> dict[tuple[str, str], float]:
    """Return the one-way delay between nodes in different regions. `places` maps ids to cloud regions.

    The delay is half the measured round-trip time, since the data has no one-way measurements.
    """
    with dataset_path("region_round_trips").open(encoding="utf-8", newline="") as file:
        rows = list(csv.DictReader(file))
    round_trips_ms = {(row["source"], row["destination"]): int(row["round_trip_ms"]) for row in rows}
    unknown = sorted(set(places.values()) - {region for region, _ in round_trips_ms})
    if unknown:
        raise CourseError(f"unknown region {unknown[0]!r}; see datasets/region_round_trips/README.md")

    delays_ms = {}
    for source, source_region in places.items():
        for destination, destination_region in places.items():
            if source_region != destination_region:
                delays_ms[source, destination] = round_trips_ms[source_region, destination_region] / 2
    return delays_ms
