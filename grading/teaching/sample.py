"""Generate a synthetic class, on which an instructor can try out the grading commands.

``labkit-grader sample DIR`` calls ``write_sample``. It writes the settings, a gradebook and an archive of
submissions, the last two as Canvas exports them. The students' answers are the reference solutions, mixed
with the wrong answers that a lab keeps for testing its checks.
"""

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
from grading.classroom.records.safe_output import replacing
from grading.classroom.records.tables import write_table
from grading.content.course import CourseLab
from grading.teaching import sample_project
from grading.teaching.class_folder import initialise
from labkit.support.errors import CourseError

DUE = datetime(2027, 2, 1, 23, 59)
STUDENTS = range(6, 1001)
"""The allowed sizes of a class."""
LATE_HOURS = {2: 5, 3: 30, 4: 60}
"""Maps a student number to the hours by which that student is late. Student 4 has an extension."""

# The numbers of the students whose submissions are special. The last three trigger warnings.
PERFECT = 1  # makes no mistake
BLANK = 5  # answers nothing
ABSENT = 6  # submits nothing
NO_TIME = 7  # is late, but has no timestamp
PDF = 8  # submits a PDF
MARKDOWN = 9  # answers in a Markdown cell

# Canvas puts the ids of the student and of the uploaded file into the file's name.
FIRST_ID = 48000
_FIRST_LAB_FILE_ID = 9_000_000
_FIRST_PROJECT_FILE_ID = 9_100_000
_FILE_IDS_PER_STUDENT = 10

_COMMON_MISTAKES = 6
"""Mistakes come from a pool of this size, so that several students make the same one, as in a real class."""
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
    numbers = range(1, students + 1)
    project = sample_project.sample_project_for(lab)
    settings = SETTINGS.format(lab=lab.id, due=DUE, extension=DUE + timedelta(days=3))
    columns = {f"Lab {lab.id} (77)": sum(lab.points.values())}  # Canvas appends the assignment's id
    if project:
        settings += sample_project.SETTINGS
        columns |= sample_project.COLUMNS
        _write_project(project, folder)

    (folder / "course.toml").write_text(settings, encoding="utf-8")
    course_root = lab.lab.root
    list(initialise(course_root, folder / "course.toml"))  # create the secret, and discard the messages
    _write_gradebook(folder / "gradebook.csv", numbers, columns)
    _write_late_times(folder / "times.csv")
    with zipfile.ZipFile(folder / "submissions.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in _uploads(lab, numbers):
            archive.writestr(name, text)


def _write_gradebook(path: Path, numbers: range, columns: Mapping[str, float]) -> None:
    """Write a Canvas gradebook without grades. `columns` maps each assignment to its maximum points."""
    maximums = [f"{points:.2f}" for points in columns.values()]
    no_grades = [""] * len(columns)
    rows: list[list[object]] = [
        ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", *columns],
        ["    Points Possible", "", "", "", "", *maximums],
    ]
    for number in numbers:
        digits = f"{number:03d}"
        rows.append(
            [f"Student {digits}", FIRST_ID + number, f"S{digits}", f"s{digits}", "Sample", *no_grades]
        )
    write_table(path, rows)


def _write_late_times(path: Path) -> None:
    rows = [["Student", "Time"]]
    for number, hours in LATE_HOURS.items():
        submitted = DUE + timedelta(hours=hours)
        rows.append([f"Student {number:03d}", f"{submitted:%Y-%m-%d %H:%M}"])
    write_table(path, rows)


def _write_project(project: CourseLab, folder: Path) -> None:
    [(name, text)] = project.notebooks().items()  # a project has one notebook
    with zipfile.ZipFile(folder / "project.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for number, answers in enumerate(sample_project.project_answers(project), start=1):
            prefix = f"student{number:03d}_{FIRST_ID + number}_{_FIRST_PROJECT_FILE_ID + number}"
            archive.writestr(f"{prefix}_{name}", _filled_notebook(text, answers))
    for sheet, rows in sample_project.SHEETS.items():
        with replacing(folder / "filled-in" / sheet) as file:
            file.write(rows)


def _uploads(lab: CourseLab, numbers: range) -> Iterator[tuple[str, str]]:
    """Yield the name and the text of each file that the students with these numbers have uploaded."""
    generator = random.Random(lab.id)
    notebooks = lab.notebooks()
    wrong = [answer for answer in wrong_answers(lab) if len(answer.exercises) == 1]
    common_mistakes = generator.sample(wrong, min(_COMMON_MISTAKES, len(wrong)))

    for number in numbers:
        answers = {}
        if number != BLANK:
            answers = _answers(lab, generator, common_mistakes, is_perfect=number == PERFECT)

        late_tag = "_LATE" if number in (*LATE_HOURS, NO_TIME) else ""
        prefix = f"student{number:03d}{late_tag}_{FIRST_ID + number}"
        first_file_id = _FIRST_LAB_FILE_ID + _FILE_IDS_PER_STUDENT * number
        if number == PDF:
            yield f"{prefix}_{first_file_id}_lab{lab.id}.pdf", "%PDF-1.4\n%%EOF\n"
        elif number != ABSENT:
            markdown_cell_id = next(iter(answers), None) if number == MARKDOWN else None
            for file_id, (name, text) in enumerate(notebooks.items(), start=first_file_id):
                yield f"{prefix}_{file_id}_{name}", _filled_notebook(text, answers, markdown_cell_id)


def _answers(
    lab: CourseLab, generator: random.Random, wrong: list[Answer], *, is_perfect: bool
) -> dict[str, str]:
    """Generate one student's answers, as a map from cell id to source code."""
    answered = list(lab.exercises)
    mistake_count = 0
    if not is_perfect:
        # The range extends beyond the last exercise, so that most students finish.
        reached = generator.randint(len(answered) // 2, 2 * len(answered))
        answered = answered[:reached]
        mistake_count = min(len(wrong), generator.choice((0, 1, 1, 2, 3)))

    # Several exercises can have the same cell, as a project's milestones do.
    cell_ids = {exercise: lab.ids[lab.exercises[exercise]] for exercise in answered}
    texts = {cell_id: lab.exercises[exercise].solved for exercise, cell_id in cell_ids.items()}
    for mistake in generator.sample(wrong, mistake_count):
        exercise = mistake.exercises[0]
        if exercise in cell_ids:
            text = "\n\n\n".join(section.source for section in mistake.sections)
            # Strip the wrong answer's module docstring.
            texts[cell_ids[exercise]] = re.sub(r'(?s)\A""".*?"""\s*', "", text)
    return texts


def _filled_notebook(
    notebook_text: str, answers: Mapping[str, str], markdown_cell_id: str | None = None
) -> str:
    """Return the notebook's JSON with the answers filled in, and optionally one cell turned to Markdown."""
    notebook = json.loads(notebook_text)
    for cell in notebook["cells"]:
        cell["source"] = answers.get(cell["id"], cell["source"])
        if cell["id"] == markdown_cell_id:
            cell["cell_type"] = "markdown"
            del cell["outputs"], cell["execution_count"]
    return json.dumps(notebook, indent=1)
