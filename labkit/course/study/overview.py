"""Collect what the home page and ``progress()`` show: the learner's labs, progress and next step.

For example, ``read_overview(labs_in(root)).suggested[0].next_notebook`` is the notebook to open next.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from labkit.course.files.folder import lab_folders
from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import notebooks_of
from labkit.course.files.lab_progress import LabProgress
from labkit.course.files.next_step import suggested_labs
from labkit.course.files.places import Place, places_of
from labkit.course.files.prerequisites import Listing, read_listing
from labkit.course.files.settings import CourseSettings, read_course_settings
from labkit.course.study.progress_record import (
    read_progress_record,
)

ORIGINAL_NAME = re.compile(r"(?P<lab>\d\d)(?P<letter>[a-z]?)_(?P<topic>\w+)")
"""Matches the name of a notebook as the course supplies it, such as ``09b_log``."""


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
    def counted(self) -> Sequence[str]:
        """The graded questions. A lab without any counts its optional questions."""
        return self.progress.graded or self.progress.questions

    @property
    def results(self) -> list[bool]:
        """Whether each counted question passes."""
        return [self.progress.is_solved(question) for question in self.counted]

    @property
    def provisional(self) -> list[str]:
        """The counted questions that are only correct so far."""
        return [question for question in self.counted if question in self.progress.provisional]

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
    labs[0].require_matching_kit()
    settings = read_course_settings(labs[0].root)
    without_points = {question for question, points in settings.points.items() if not points}
    ungraded = settings.optional_questions | without_points

    overviews = {lab.id: _read_lab(lab, read_listing(lab.folder), ungraded) for lab in labs}
    progress = {lab_id: overview.progress for lab_id, overview in overviews.items()}
    suggested = [overviews[lab_id] for lab_id in suggested_labs(progress)]
    return Overview(settings, list(overviews.values()), suggested)


def _read_lab(lab: Lab, listing: Listing, ungraded: Collection[str]) -> LabOverview:
    record = read_progress_record(lab)
    places = places_of(lab, record.latest.notebook)
    questions = list(places)

    latest_question = record.latest_among(questions)
    notebook_questions = []
    if latest_question:
        notebook = places[latest_question].path
        notebook_questions = [question for question in questions if places[question].path == notebook]

    progress = LabProgress(
        listing=listing,
        questions=questions,
        passed=record.completed,
        saved_at=record.latest.time,
        latest_question=latest_question,
        notebook_questions=notebook_questions,
        failing=record.failing,
        ungraded=ungraded,
        provisional=record.provisional,
    )
    return LabOverview(lab, progress, places)
