"""Generate a synthetic class in Canvas's download format, for trying out the grading commands."""

from __future__ import annotations

import json
import random
import re
import shutil
import zipfile
from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from pathlib import Path

from grading.authoring.answers import Answer
from grading.authoring.stored import wrong_answers
from grading.classroom.report import replacing
from grading.classroom.tables import write_table
from grading.content.course import CourseLab
from grading.teaching import sample_project
from grading.teaching.class_folder import initialise
from labkit.notebook.course.lab import CourseError

DUE = datetime(2027, 2, 1, 23, 59)
STUDENTS = range(6, 1001)
LATE_HOURS = {2: 5, 3: 30, 4: 60}
"""Maps a student number to the hours by which that student is late. Student 4 has an extension."""
BLANK, ABSENT = 5, 6
NO_TIME, PDF, MARKDOWN = 7, 8, 9
"""The numbers of three students whose submissions trigger warnings.

The first is late but has no timestamp, the second submits a PDF, and the third answers in a Markdown cell.
"""
FIRST_ID = 48000
SETTINGS = """\
[grading]
secret = "course-secret"
timezone = "America/Chicago"

[late]
percent_per_day = 10
grace_minutes = 15
max_percent = 50

[labs.{lab}]
due = {due:%Y-%m-%dT%H:%M:%S}

[labs.{lab}.extensions]
"Student 004" = {extension:%Y-%m-%dT%H:%M:%S}
"""


def write_sample(lab: CourseLab, folder: Path, students: int) -> None:
    """Write a sample class's settings, secret and Canvas files. The submissions are deterministic."""
    if students not in STUDENTS:
        raise CourseError(f"A sample class has between {STUDENTS[0]} and {STUDENTS[-1]} students.")
    if not lab.exercises:
        raise CourseError(f"Lab {lab.id} has no exercises. Choose another with --lab.")
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise CourseError(f"{folder} already exists. Name a new folder.")
    folder.mkdir(parents=True, exist_ok=True)
    try:
        _write_class(lab, folder, students)
    except KeyboardInterrupt:  # a partial class would keep the same command from running again
        shutil.rmtree(folder)
        raise


def _write_class(lab: CourseLab, folder: Path, students: int) -> None:
    numbers, project = range(1, students + 1), sample_project.project_beside(lab)
    settings = SETTINGS.format(lab=lab.id, due=DUE, extension=DUE + timedelta(days=3))
    columns = {f"Lab {lab.id} (77)": sum(lab.points.values())}
    if project:
        settings += sample_project.SETTINGS
        columns |= sample_project.COLUMNS
        _write_project(project, folder)
    (folder / "course.toml").write_text(settings, encoding="utf-8")
    list(initialise(lab.lab.root, folder / "course.toml"))
    blank = [""] * len(columns)
    write_table(
        folder / "gradebook.csv",
        [
            ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", *columns],
            ["    Points Possible", "", "", "", "", *(f"{points:.2f}" for points in columns.values())],
            *(
                [f"Student {n:03d}", FIRST_ID + n, f"S{n:03d}", f"s{n:03d}", "Sample", *blank]
                for n in numbers
            ),
        ],
    )
    late = (
        [f"Student {n:03d}", f"{DUE + timedelta(hours=hours):%Y-%m-%d %H:%M}"]
        for n, hours in LATE_HOURS.items()
    )
    write_table(folder / "times.csv", [["Student", "Time"], *late])
    with zipfile.ZipFile(folder / "submissions.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in _uploads(lab, numbers):
            archive.writestr(name, text)


def _write_project(project: CourseLab, folder: Path) -> None:
    ((name, text),) = project.notebooks().items()
    with zipfile.ZipFile(folder / "project.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for number, answers in enumerate(sample_project.project_answers(project), 1):
            prefix = f"student{number:03d}_{FIRST_ID + number}_{9_100_000 + number}"
            archive.writestr(f"{prefix}_{name}", _filled(text, answers))
    for sheet, rows in sample_project.SHEETS.items():
        with replacing(folder / "filled-in" / sheet) as file:
            file.write(rows)


def _uploads(lab: CourseLab, numbers: range) -> Iterator[tuple[str, str]]:
    generator, notebooks = random.Random(lab.id), lab.notebooks()
    wrong = [answer for answer in wrong_answers(lab) if len(answer.exercises) == 1]
    # Draw mistakes from a small pool, so that several students make the same one, as in a real class.
    common = generator.sample(wrong, min(6, len(wrong)))
    for number in numbers:
        answers = {} if number == BLANK else _answers(lab, generator, common, is_perfect=number == 1)
        is_late = number in (*LATE_HOURS, NO_TIME)
        prefix = f"student{number:03d}{'_LATE' * is_late}_{FIRST_ID + number}"
        if number == PDF:
            yield f"{prefix}_{9_000_000 + 10 * number}_lab{lab.id}.pdf", "%PDF-1.4\n%%EOF\n"
            continue
        markdown = next(iter(answers), "") if number == MARKDOWN else ""
        for place, (name, text) in enumerate(notebooks.items() if number != ABSENT else ()):
            yield f"{prefix}_{9_000_000 + 10 * number + place}_{name}", _filled(text, answers, markdown)


def _answers(
    lab: CourseLab, generator: random.Random, wrong: list[Answer], *, is_perfect: bool
) -> dict[str, str]:
    """Generate one student's answers, as a map from cell id to source code."""
    ids = list(lab.exercises)
    reached = len(ids) if is_perfect else min(len(ids), generator.randint(len(ids) // 2, 2 * len(ids)))
    cells = {id: lab.ids[lab.exercises[id]] for id in ids[:reached]}  # a project's milestones share one cell
    texts = {cell: lab.exercises[id].solved for id, cell in cells.items()}
    mistakes = 0 if is_perfect else min(len(wrong), generator.choice((0, 1, 1, 2, 3)))
    for answer in generator.sample(wrong, mistakes):
        if answer.exercises[0] in cells:
            text = "\n\n\n".join(section.source for section in answer.sections)
            # Strip the wrong answer's module docstring.
            texts[cells[answer.exercises[0]]] = re.sub(r'(?s)\A""".*?"""\s*', "", text)
    return texts


def _filled(notebook_text: str, answers: Mapping[str, str], markdown: str = "") -> str:
    """Return the notebook's JSON with the answers filled in. The cell with id `markdown` becomes Markdown."""
    notebook = json.loads(notebook_text)
    for cell in notebook["cells"]:
        cell["source"] = answers.get(cell["id"], cell["source"])
        if cell["id"] == markdown:
            cell["cell_type"] = "markdown"
            del cell["outputs"], cell["execution_count"]
    return json.dumps(notebook, indent=1)
