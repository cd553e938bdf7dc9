"""Read a lab's group (core, project or elective) and its prerequisites from its ``lab.toml``."""

import tomllib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import read_text

LISTING_FILE = "lab.toml"
GROUPS = ("core", "project", "elective")


@dataclass(frozen=True)
class Listing:
    """A lab's entry in the course map. docs/lab_reference.md describes the fields."""

    title: str = ""
    summary: str = ""
    group: str = "elective"
    requires: list[str] = field(default_factory=list)
    """The prerequisites, each a lab id such as "04", or alternatives such as "04 or 05"."""
    notebooks: list[str] = field(default_factory=list)
    """A label for each notebook, in order."""

    @property
    def choices(self) -> list[list[str]]:
        """The prerequisites, each as a list of alternatives: "04 or 05" becomes ["04", "05"]."""
        return [entry.split(" or ") for entry in self.requires]

    def is_ready(self, done: Collection[str]) -> bool:
        """Whether the labs in `done` satisfy every prerequisite."""
        return all(set(alternatives).intersection(done) for alternatives in self.choices)


def read_listing(folder: Path) -> Listing:
    """Read a lab's ``lab.toml``. If the file is missing, return a listing without prerequisites."""
    path = folder / LISTING_FILE
    try:
        listing = Listing(**tomllib.loads(read_text(path)))
        _validate(listing)
    except FileNotFoundError:
        topic = folder.name[len("NN_") :]
        return Listing(title=topic.replace("_", " ").capitalize())
    except (OSError, TypeError, ValueError) as error:
        raise CourseError(
            f"{path} is invalid ({error}); correct it, or delete it and run labkit lab"
        ) from None
    return listing


def _validate(listing: Listing) -> None:
    if listing.group not in GROUPS:
        raise ValueError(f"group must be one of {', '.join(GROUPS)}")
    if not _are_strings([listing.title, listing.summary]):
        raise ValueError("title and summary must be strings")
    for values in (listing.requires, listing.notebooks):
        if not (isinstance(values, list) and _are_strings(values)):
            raise ValueError('requires and notebooks must be lists of strings, such as ["04"]')


def _are_strings(values: Iterable[object]) -> bool:
    return all(isinstance(value, str) for value in values)


def ancestors(listings: Mapping[str, Listing], labs: Iterable[str]) -> set[str]:
    """Return the transitive prerequisites of `labs`, ignoring those with alternatives ("04 or 05")."""
    required: set[str] = set()
    to_visit = list(labs)
    while to_visit:
        listing = listings.get(to_visit.pop(), Listing())
        for lab_id, *alternatives in listing.choices:
            if not alternatives and lab_id not in required:
                required.add(lab_id)
                to_visit.append(lab_id)
    return required
