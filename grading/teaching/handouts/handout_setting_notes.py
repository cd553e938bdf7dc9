"""Insert notes such as "4.2 is worth 3 points." into the notebooks that students get.

The settings arrive as an ``Adaptation``. For each lab that it changes, it has weights and a scale.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from grading.classroom.configuration.adaptation import Adaptation, short_name
from grading.classroom.configuration.weights import Weights
from grading.content.course import CourseLab
from grading.content.notebook import notebook_text
from grading.content.source_cells import Part, SourceCell
from labkit.course.files.settings import NOTE_PREFIX

NOTE_ID = "-setting_"
"""The id of each cell that states a setting contains this text."""


class _SettingNote(NamedTuple):
    """A Markdown cell that tells students about a setting."""

    id_suffix: str
    text: str
    next_cell: SourceCell
    """The cell above which the note is inserted."""


def add_setting_notes(stage: Path, labs: Iterable[CourseLab], adaptation: Adaptation) -> None:
    """Rewrite the notebooks of the adapted labs in `stage`, a copy of the course."""
    for lab in labs:
        if lab.id in adaptation.labs:
            for name, text in _notebooks(lab, adaptation.weights(lab.id), adaptation.scales[lab.id]):
                (stage / "labs" / lab.name / name).write_text(text, encoding="utf-8")


def _notebooks(lab: CourseLab, weights: Weights, scale: float) -> Iterator[tuple[str, str]]:
    """Yield (file name, JSON) for a lab's notebooks, with the points for nbgrader and a note per setting."""
    points = weights.question_points(lab)
    for name, notebook in lab.parts_by_file_name.items():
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
        text = f"{question} is worth {points_text(weights.points[question] * scale)}"
        if lab.project:
            text += f", and the project {weights.maximum(lab, scale):g}. This replaces the points in the text"
        elif question in notebook.exercises and weights.points[question] == 0:
            text += ", but later checks may still need your answer"
        next_cell = check_cell if lab.project else notebook.exercises.get(question, check_cell)
        _lab_number, _, question_number = question.partition(".")
        yield _SettingNote(question_number, f"{text}.", next_cell)


def points_text(points: float) -> str:
    """Format a number of points with its unit."""
    return "1 point" if points == 1 else f"{points:g} points"
