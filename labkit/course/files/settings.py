"""Read the instructor's settings that a handout carries: the title, optional notebooks and points."""

import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labkit.support.errors import CourseError

SETTINGS_FILE = Path("labs", ".settings.json")
"""``handout`` writes this file from ``course.toml``. Updates deliver it like any other file of the course."""
NOTE_PREFIX = "> **Set by your instructor:** "


@dataclass(frozen=True, slots=True)
class CourseSettings:
    """How an instructor has adapted the course. The defaults describe the unchanged course."""

    title: str = ""
    """The course's title as plain text, or "" if the instructor has set none."""
    optional: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """Maps the file name of each optional, ungraded notebook to the ids of its questions."""
    points: Mapping[str, float] = field(default_factory=dict)
    """The points of the questions that the instructor has reweighted, as graded. They may be 0."""

    @property
    def optional_questions(self) -> frozenset[str]:
        """The ids of the questions in optional notebooks."""
        return frozenset().union(*self.optional.values())


def read_course_settings(course: Path) -> CourseSettings:
    """Read the settings in the folder that contains ``labs/``, or return the defaults if it has none.

    Raise CourseError if the file is damaged. Keys that a later version adds are ignored.
    """
    path = course / SETTINGS_FILE
    try:
        stored = json.loads(path.read_bytes())
        settings = CourseSettings(stored["title"], stored["optional"], stored["points"])
        _validate(settings)
    except FileNotFoundError, NotADirectoryError:
        return CourseSettings()
    except (OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError) as error:
        raise CourseError(
            f"{path} is damaged or unreadable. Delete it, then update the course from the handout."
        ) from error
    return settings


def is_settings_note(source: str) -> bool:
    """Whether a cell is one that ``handout`` added to state a setting, rather than the student's own text."""
    return source.startswith(NOTE_PREFIX) and "\n" not in source.strip()


def _validate(settings: CourseSettings) -> None:
    if not isinstance(settings.title, str):
        raise TypeError("the title is not a string")
    for questions in settings.optional.values():
        if not (isinstance(questions, list) and all(isinstance(question, str) for question in questions)):
            raise TypeError("a notebook's questions are not a list of strings")
    if not all(0 <= points < math.inf for points in settings.points.values()):
        raise ValueError("points are out of range")
