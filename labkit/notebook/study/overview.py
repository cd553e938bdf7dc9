"""Collect what the home page and ``progress()`` show: the learner's labs, progress and next step.

For example, ``read_overview(labs_in(root)).suggested[0].next_notebook`` is the notebook to open next.

A *question* is anything that ``check`` takes, such as the exercise "9.1". A lab's *record* is the JSON object
in its progress file. These sections of it, all keyed by question, are read here:

- "attempts": how often the question was checked.
- "passed": its check has ended as expected in a notebook. A few examples are expected to fail.
- "passed_code" and "answers": the learner's code has really passed its check.
- "latest_failed": whether its latest check failed.
"""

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
from labkit.notebook.course.lab_progress import LabProgress
from labkit.notebook.course.next_step import suggested_labs
from labkit.notebook.course.places import Place, places_of, running_notebook
from labkit.notebook.course.prerequisites import Listing, read_listings
from labkit.notebook.course.settings import CourseSettings, read_course_settings
from labkit.notebook.program import progress_file
from labkit.notebook.program.check_history import LATEST_FAILED, PASSED_CODE

LATEST_CHECK_SECTION = "position"
"""The section of the progress file that has the latest check. The files of older releases lack it."""
ORIGINAL_NAME = re.compile(r"(?P<lab>\d\d)(?P<letter>[a-z]?)_(?P<topic>\w+)")
"""Matches the name of a notebook as the course supplies it, such as ``09b_log``."""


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
    """The notebook of each question's check cell. The path is the lab's folder if no notebook has it."""

    @property
    def has_run_check(self) -> bool:
        return bool(self.progress.latest_question)

    @property
    def is_finished(self) -> bool:
        return self.progress.is_started and all(self.results) and not self.progress.unsolved_graded

    @property
    def results(self) -> list[bool]:
        """Whether each graded question has passed. A lab without any counts its optional questions."""
        questions = self.progress.graded or self.progress.questions
        return [question in self.progress.passed for question in questions]

    @property
    def next_notebook(self) -> Path:
        """The notebook to continue with, or the first one if nothing is left."""
        has_next_question = bool(self.progress.suggestions or self.progress.unsolved_graded)
        if has_next_question:
            return self.places[self.progress.next_question].path
        return next(iter(self.notebooks), self.lab.folder)

    @property
    def notebooks(self) -> list[Path]:
        """The notebooks with questions, followed by the lab's other notebooks. Copies are left out."""
        paths = list(dict.fromkeys(place.path for place in self.places.values()))
        for path in notebooks_of(self.lab.id, self.lab.folder):
            prefix = path.name[:3]  # the lab's number and the notebook's letter, such as "09b"
            is_copy = any(other.name.startswith(prefix) for other in paths)
            if ORIGINAL_NAME.fullmatch(path.stem) and not is_copy:
                paths.append(path)
        return [path for path in paths if path != self.lab.folder]

    def questions_in(self, notebook: Path) -> list[str]:
        return [question for question, place in self.places.items() if place.path == notebook]

    def topic_of(self, notebook: Path) -> str:
        """Return a notebook's label in the course map, or else its name."""
        name = ORIGINAL_NAME.fullmatch(notebook.stem)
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
        lab_ids = {overview.lab.id for overview in self.labs}
        notes = []
        optional = [Path(name).stem for name in self.settings.optional if name[:2] in lab_ids]
        if optional:
            notes.append(f"Optional and not graded: {', '.join(optional)}.")

        for question, points in self.settings.points.items():
            lab_id = question.partition(".")[0].zfill(2)
            if lab_id in lab_ids:
                unit = "point" if points == 1 else "points"
                notes.append(f"Question {question} is worth {points:g} {unit}.")
        return notes


def labs_in(root: Path) -> list[Lab]:
    """Return the labs of the course in `root`, without the learner's copies of their folders."""
    labs: dict[str, Lab] = {}
    for folder in lab_folders(root):
        lab_id = folder.name.partition("_")[0]
        if lab_id in labs:  # several folders have this number, and ``load_lab`` picks the original
            labs[lab_id] = load_lab(lab_id, root)
        elif re.fullmatch(r"\d\d", lab_id):
            labs[lab_id] = Lab(lab_id, folder)
    return list(labs.values())


def read_overview(labs: Sequence[Lab]) -> Overview:
    """Read the learner's progress in one or more labs of a course."""
    settings = read_course_settings(labs[0].root)
    without_points = {question for question, points in settings.points.items() if not points}
    ungraded = settings.optional_questions | without_points

    listings = read_listings({lab.id: lab.folder for lab in labs})
    overviews = {lab.id: _read_lab(lab, listings[lab.id], ungraded) for lab in labs}
    progress = {lab_id: overview.progress for lab_id, overview in overviews.items()}
    suggested = [overviews[lab_id] for lab_id in suggested_labs(progress)]
    return Overview(settings, list(overviews.values()), suggested)


def record_latest_check(lab: Lab, question: str) -> None:
    """Remember that the learner is working on `question` now."""
    notebook = running_notebook()
    latest = LatestCheck(question, time.time(), notebook.name if notebook else "")
    progress_file.remember(lab, LATEST_CHECK_SECTION, "latest", latest._asdict())


def _read_lab(lab: Lab, listing: Listing, ungraded: Collection[str]) -> LabOverview:
    record = progress_file.kept(lab)
    latest = _latest_check(lab, record)
    places = places_of(lab, latest.notebook)
    questions = list(places)

    latest_question = latest.question if latest.question in places else _furthest_attempted(questions, record)
    notebook_questions = []
    if latest_question:
        notebook = places[latest_question].path
        notebook_questions = [question for question in questions if places[question].path == notebook]

    progress = LabProgress(
        listing=listing,
        questions=questions,
        passed=_completed(record),
        saved_at=latest.time,
        latest_question=latest_question,
        notebook_questions=notebook_questions,
        failing=_failing(record),
        ungraded=ungraded,
    )
    return LabOverview(lab, progress, places)


def _latest_check(lab: Lab, record: Mapping[str, Any]) -> LatestCheck:
    match _section(record, LATEST_CHECK_SECTION).get("latest"):
        case {"question": str(question), "time": float(seconds), "notebook": str(notebook)}:
            return LatestCheck(question, seconds, notebook)
    return LatestCheck(question="", time=progress_file.saved_at(lab))


def _furthest_attempted(questions: Sequence[str], record: Mapping[str, Any]) -> str:
    """Estimate the latest check in a progress file that does not record it."""
    reached = _completed(record) | _failing(record) | _section(record, "attempts").keys()
    return next((question for question in reversed(questions) if question in reached), "")


def _completed(record: Mapping[str, Any]) -> set[str]:
    """Return the questions that were checked with the expected result, in a notebook or in a terminal."""
    return {*_section(record, "passed"), *_section(record, PASSED_CODE)}


def _failing(record: Mapping[str, Any]) -> set[str]:
    """Return the questions whose latest check failed, unless it was meant to."""
    failed = {question for question, has_failed in _section(record, LATEST_FAILED).items() if has_failed}
    # An example that is wrong on purpose counts as completed, although no code has ever passed its check.
    passed_by_code = {*_section(record, PASSED_CODE), *_section(record, "answers")}
    expected_to_fail = _completed(record) - passed_by_code
    return failed - expected_to_fail


def _section(record: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    section = record.get(name)
    return section if isinstance(section, dict) else {}
