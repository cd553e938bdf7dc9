"""Write the course's title, optional notebooks and points into a handout.

The instructor sets these in ``course.toml``. They arrive as an ``Adaptation``, and are stored as JSON::

    {
        "title": "CS 451",
        "optional": {"NOTEBOOK.ipynb": ["4.5", "4.6"]},     each optional notebook, with its questions
        "unscaled_points": {"4.2": 3},                      as the instructor set them
        "scales": {"04": 2},                                the factor for all points of a lab
        "points": {"4.2": 6}                                as students see them
    }
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import asdict
from pathlib import Path

from grading.classroom.configuration.adaptation import Adaptation, parse_adaptation, short_name
from grading.classroom.configuration.weights import DIGITS, questions_in
from grading.content.course import CourseLab, open_lab
from grading.teaching.handouts.handout_setting_notes import points_text
from labkit.course.files.settings import SETTINGS_FILE, CourseSettings
from labkit.course.update import files
from labkit.support.errors import CourseError

CHANGED_NOTICE = (
    "The title, optional notebooks or points have changed. Students get them with their next update."
)


def stored_adaptation(root: Path, folder: Path) -> Adaptation:
    """Return the settings that were last applied to the handout in `folder`."""
    path = folder / SETTINGS_FILE
    if not path.exists():
        return Adaptation()
    try:
        stored = json.loads(path.read_bytes())
        course = {"title": stored["title"], "optional": list(stored["optional"])}
        return parse_adaptation(root, course, stored["unscaled_points"], stored["scales"])
    except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
        raise CourseError(
            f"{path} is damaged, or does not fit these labs ({error}). Nothing was changed. "
            "Pass your course.toml as --settings."
        ) from error


def reuse_notice(stored: Adaptation) -> Iterator[str]:
    """Tell the instructor if the settings come from the handout, because grading will not find them there."""
    if stored:
        yield (
            "Kept the handout's title, optional notebooks and points, although no course.toml here sets "
            "them. To change or remove them, pass --settings FILE."
        )


def write_settings_file(root: Path, stage: Path, adaptation: Adaptation) -> None:
    """Write the file that the kit reads. It covers all labs, so that `stored_adaptation` loses nothing."""
    (stage / SETTINGS_FILE).unlink(missing_ok=True)
    if not adaptation:
        return

    optional: dict[str, list[str]] = {}
    unscaled: dict[str, float] = {}
    points: dict[str, float] = {}
    for lab_id, weights in adaptation.labs.items():
        lab = open_lab(lab_id, root)
        optional |= {name: questions_in(lab, name) for name in weights.optional}
        unscaled |= weights.points
        for question, value in weights.points.items():
            points[question] = round(value * adaptation.scales[lab_id], DIGITS)

    content = asdict(CourseSettings(adaptation.title, optional, points))
    content |= {"unscaled_points": unscaled, "scales": adaptation.scales}
    (stage / SETTINGS_FILE).write_text(json.dumps(content, indent=1, sort_keys=True) + "\n", encoding="utf-8")


def copy_if_changed(stage: Path, folder: Path) -> bool:
    """Copy the settings file to an existing handout, and return whether it has changed.

    The general update cannot do this: it would mistake a damaged file for an edit, and preserve it.
    """
    staged = _read_settings_file(stage)
    if staged == _read_settings_file(folder):
        return False
    if staged:
        files.write(folder / SETTINGS_FILE, staged)
    else:
        (folder / SETTINGS_FILE).unlink()
    return True


def _read_settings_file(course: Path) -> bytes | None:
    path = course / SETTINGS_FILE
    return path.read_bytes() if path.exists() else None


def summary_lines(
    labs: Mapping[str, CourseLab], adaptation: Adaptation, scales: Mapping[str, float] | None = None
) -> Iterator[str]:
    """Yield the title, and the total of each lab, which the instructor needs for the gradebook.

    `scales` supplies the scales of the labs that `adaptation` does not cover.
    """
    scales = {**(scales or {}), **adaptation.scales}
    if adaptation.title:
        yield f"Title: {adaptation.title}"
    for lab_id in sorted(labs):
        weights = adaptation.weights(lab_id)
        total = weights.maximum(labs[lab_id], scales.get(lab_id, 1))
        line = f"Lab {lab_id} has {points_text(total)}."
        if weights.optional:
            line += f" Optional: {', '.join(map(short_name, weights.optional))}."
        if weights.points:
            line += f" Reweighted: {', '.join(weights.points)}."
        yield line
