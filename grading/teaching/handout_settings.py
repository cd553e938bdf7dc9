"""Write the course's title, optional notebooks and points into a handout, the copy that students get.

The instructor sets these in ``course.toml``. ``apply`` writes them to a JSON file that labkit reads, and
inserts a note such as "4.2 is worth 3 points." into the notebooks.

The settings arrive as an ``Adaptation``. For each lab that it changes, it has ``Weights`` (the optional
notebooks, and points by question) and a *scale*, by which all of the lab's points are multiplied.

`root` is the instructor's course, `folder` the handout, and `stage` a temporary folder with its next version.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import asdict, replace
from pathlib import Path
from typing import NamedTuple

from grading.classroom.adaptation import Adaptation, parse_adaptation, short_name
from grading.classroom.weights import DIGITS, Weights, questions_in
from grading.content.course import CourseLab, open_lab
from grading.content.notebook import notebook_text
from grading.content.source import Part, SourceCell
from labkit.command.update import files
from labkit.notebook.course.lab import CourseError
from labkit.notebook.course.settings import NOTE_PREFIX, SETTINGS_FILE, CourseSettings

NOTE_ID = "-setting_"
"""The id of each cell that states a setting contains this text."""


class _SettingNote(NamedTuple):
    """A Markdown cell that tells students about a setting."""

    id_suffix: str
    text: str
    next_cell: SourceCell
    """The cell above which the note is inserted."""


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


def apply(root: Path, stage: Path, labs: Iterable[CourseLab], adaptation: Adaptation) -> None:
    """Adapt `stage`, a copy of the course in `root` that has these labs."""
    _write_settings_file(root, stage, adaptation)
    for lab in labs:
        if lab.id in adaptation.labs:
            for name, text in _notebooks(lab, adaptation.weights(lab.id), adaptation.scales[lab.id]):
                (stage / "labs" / lab.name / name).write_text(text, encoding="utf-8")


def _write_settings_file(root: Path, stage: Path, adaptation: Adaptation) -> None:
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


def store(stage: Path, folder: Path) -> Iterator[str]:
    """Copy the settings file to an existing handout, and yield a message if it has changed.

    The general update cannot do this: it would mistake a damaged file for an edit, and preserve it.
    """
    staged = _read_settings_file(stage)
    if staged == _read_settings_file(folder):
        return
    yield "The title, optional notebooks or points have changed. Students get them with their next update."
    if staged:
        files.write(folder / SETTINGS_FILE, staged)
    else:
        (folder / SETTINGS_FILE).unlink()


def _read_settings_file(course: Path) -> bytes | None:
    path = course / SETTINGS_FILE
    return path.read_bytes() if path.exists() else None


def report(labs: Mapping[str, CourseLab], adaptation: Adaptation) -> Iterator[str]:
    """Yield the title, and the total of each adapted lab, which the instructor needs for the gradebook."""
    if adaptation.title:
        yield f"Title: {adaptation.title}"
    for lab_id in sorted(labs.keys() & adaptation.labs.keys()):
        weights = adaptation.weights(lab_id)
        total = weights.maximum(labs[lab_id], adaptation.scales[lab_id])
        line = f"Lab {lab_id} has {_points_text(total)}."
        if weights.optional:
            line += f" Optional: {', '.join(map(short_name, weights.optional))}."
        if weights.points:
            line += f" Reweighted: {', '.join(weights.points)}."
        yield line


def _notebooks(lab: CourseLab, weights: Weights, scale: float) -> Iterator[tuple[str, str]]:
    """Yield (file name, JSON) for a lab's notebooks, with the points for nbgrader and a note per setting."""
    points = weights.question_points(lab)
    for name, notebook in zip(lab.cells_by_notebook, lab.parts, strict=True):
        notes = list(_points_notes(lab, notebook, weights, scale))
        if name in weights.optional:
            text = "this notebook is optional, and is not graded."
            notes.append(_SettingNote(short_name(name), text, next_cell=notebook.cells[1]))

        cells = list(notebook.cells)
        cell_ids = dict(lab.ids)
        for note in notes:
            comment = f"# {NOTE_PREFIX}{note.text}"  # a source cell holds Markdown as Python comments
            cell = SourceCell(kind="markdown", name="", text=comment, line=note.next_cell.line)
            cells.insert(cells.index(note.next_cell), cell)
            cell_ids[cell] = f"text-{lab.id}{NOTE_ID}{note.id_suffix}"
        yield name, notebook_text(replace(notebook, cells=tuple(cells)), cell_ids, points)


def _points_notes(lab: CourseLab, notebook: Part, weights: Weights, scale: float) -> Iterator[_SettingNote]:
    """Yield a note for each question of a notebook whose points the instructor has changed."""
    for question, check_cell in notebook.of_kind("check").items():
        if question not in weights.points:
            continue
        text = f"{question} is worth {_points_text(weights.points[question] * scale)}"
        if lab.project:
            text += f", and the project {weights.maximum(lab, scale):g}. This replaces the points in the text"
        elif question in notebook.exercises and weights.points[question] == 0:
            text += ", but later checks may still need your answer"
        next_cell = check_cell if lab.project else notebook.exercises.get(question, check_cell)
        _lab_number, _, question_number = question.partition(".")
        yield _SettingNote(question_number, f"{text}.", next_cell)


def _points_text(points: float) -> str:
    return "1 point" if points == 1 else f"{points:g} points"
