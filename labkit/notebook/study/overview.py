"""Collect what the home page and ``progress()`` show: the learner's labs, progress and next step."""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from labkit.notebook.course.folder import lab_folders
from labkit.notebook.course.lab import Lab, load_lab
from labkit.notebook.course.lab_files import notebooks_of
from labkit.notebook.course.next_step import LabProgress, suggested_labs
from labkit.notebook.course.places import Place, places_of, running_notebook
from labkit.notebook.course.prerequisites import Listing, read_listings
from labkit.notebook.course.settings import CourseSettings, read_course_settings
from labkit.notebook.program import answers
from labkit.notebook.program.check_history import LATEST_FAILED, PASSED_CODE

POSITION = "position"
"""The section of the progress file that has the latest check. The files of older releases lack it."""
RELEASED_NAME = re.compile(r"(?P<lab>\d\d)(?P<letter>[a-z]?)_(?P<topic>\w+)")


class LatestCheck(NamedTuple):
    """A lab's latest check, with its Unix time and the file name of the notebook that ran it, if any."""

    question: str
    time: float
    notebook: str = ""


@dataclass(frozen=True)
class LabOverview:
    """A lab, the learner's progress in it, and the places of its questions."""

    lab: Lab
    progress: LabProgress
    places: Mapping[str, Place]

    @property
    def results(self) -> list[bool]:
        """Whether each graded question has passed. A lab without any counts its optional questions."""
        return [id in self.progress.passed for id in self.progress.required or self.progress.questions]

    @property
    def entry(self) -> Path:
        """The notebook to continue with, or the first one if nothing is left."""
        if self.progress.ahead or self.progress.missing:
            return self.places[self.progress.next_question].path
        return next(iter(self.notebooks), self.lab.folder)

    @property
    def notebooks(self) -> list[Path]:
        """The notebooks with questions, followed by the lab's other notebooks. Copies are left out."""
        found = list(dict.fromkeys(place.path for place in self.places.values()))
        for path in notebooks_of(self.lab.id, self.lab.folder):
            is_copy = any(other.name[:3] == path.name[:3] for other in found)
            if RELEASED_NAME.fullmatch(path.stem) and not is_copy:
                found.append(path)
        return [path for path in found if path != self.lab.folder]

    def questions_in(self, notebook: Path) -> list[str]:
        return [id for id, place in self.places.items() if place.path == notebook]

    def topic_of(self, notebook: Path) -> str:
        """Return a notebook's label in the course map, or else its name."""
        name = RELEASED_NAME.fullmatch(notebook.stem)
        if name is None:
            return notebook.stem
        labels = self.progress.listing.notebooks
        index = ord(name["letter"] or "a") - ord("a")
        return labels[index] if index < len(labels) else name["topic"].replace("_", " ")


@dataclass(frozen=True)
class Overview:
    """All labs of a learner. `suggested` has those to work on, with the next one first."""

    settings: CourseSettings
    labs: Sequence[LabOverview]
    suggested: Sequence[LabOverview]

    @property
    def grading_notes(self) -> list[str]:
        """Sentences about the instructor's changes to the grading of these labs."""
        ids = {lab.lab.id for lab in self.labs}
        optional = [Path(name).stem for name in self.settings.optional if name[:2] in ids]
        notes = [f"Optional and not graded: {', '.join(optional)}."] if optional else []
        for question, points in self.settings.points.items():
            if question.partition(".")[0].zfill(2) in ids:
                unit = "point" if points == 1 else "points"
                notes.append(f"Question {question} is worth {points:g} {unit}.")
        return notes


def labs_in(root: Path) -> list[Lab]:
    """Return the labs of the course in `root`, without the learner's copies of their folders."""
    labs: dict[str, Lab] = {}
    for folder in lab_folders(root):
        id = folder.name.partition("_")[0]
        if re.fullmatch(r"\d\d", id):
            labs[id] = load_lab(id, root) if id in labs else Lab(id, folder)
    return list(labs.values())


def read_overview(labs: Sequence[Lab]) -> Overview:
    """Read the learner's progress in one or more labs of a course."""
    settings = read_course_settings(labs[0].root)
    ungraded = settings.optional_questions | {id for id, points in settings.points.items() if not points}
    listings = read_listings({lab.id: lab.folder for lab in labs})
    found = {lab.id: _read_lab(lab, listings[lab.id], ungraded) for lab in labs}
    suggested = suggested_labs({id: lab.progress for id, lab in found.items()})
    return Overview(settings, list(found.values()), [found[id] for id in suggested])


def record_position(lab: Lab, question: str) -> None:
    """Remember that the learner is working on `question` now."""
    notebook = running_notebook()
    latest = LatestCheck(question, time.time(), notebook.name if notebook else "")
    answers.remember(lab, POSITION, "latest", latest._asdict())


def _read_lab(lab: Lab, listing: Listing, ungraded: Collection[str]) -> LabOverview:
    record = answers.kept(lab)
    latest = _latest_check(lab, record)
    places = places_of(lab, latest.notebook)
    question = latest.question if latest.question in places else _furthest(list(places), record)
    in_notebook = [id for id in places if question and places[id].path == places[question].path]
    progress = LabProgress(
        listing, list(places), _passed(record), latest.time, question, in_notebook, _failing(record), ungraded
    )
    return LabOverview(lab, progress, places)


def _latest_check(lab: Lab, record: Mapping[str, Any]) -> LatestCheck:
    match _section(record, POSITION).get("latest"):
        case {"question": str(question), "time": float(seconds), "notebook": str(notebook)}:
            return LatestCheck(question, seconds, notebook)
    return LatestCheck("", answers.saved_at(lab))


def _furthest(questions: Sequence[str], record: Mapping[str, Any]) -> str:
    """Estimate the latest check in a progress file that does not record it."""
    reached = _passed(record) | _failing(record) | _section(record, "attempts").keys()
    return next((id for id in reversed(questions) if id in reached), "")


def _passed(record: Mapping[str, Any]) -> set[str]:
    """Return the questions that have passed in a notebook or in a terminal."""
    return {*_section(record, "passed"), *_section(record, PASSED_CODE)}


def _failing(record: Mapping[str, Any]) -> set[str]:
    failed = {id for id, has_failed in _section(record, LATEST_FAILED).items() if has_failed}
    # An example that is wrong on purpose counts as passed, although no code has ever passed its check.
    on_purpose = _passed(record) - {*_section(record, PASSED_CODE), *_section(record, "answers")}
    return failed - on_purpose


def _section(record: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    section = record.get(name)
    return section if isinstance(section, dict) else {}
