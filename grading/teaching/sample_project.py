"""The project of the sample class: four programs with design documents, and filled-in mark sheets.

``sample.py`` generates a synthetic class, on which an instructor can try out the grading commands. This
module adds work to grade by hand.
"""

import re
from collections.abc import Iterator

from grading.authoring.programs import designs
from grading.authoring.stored import wrong_answers
from grading.content.course import CourseLab, all_labs, open_lab

PROJECT = "24"
COLUMNS = {"Lab 24 (78)": 100, "Lab 24 design document (79)": 20, "Lab 24 oral check (80)": 5}
"""The gradebook's columns, with their maximum points."""
SETTINGS = """
[labs.24]
due = 2027-02-22T23:59:00

[labs.24.items]
design = { max = 20, title = "Lab 24 design document" }
oral = { max = 5, title = "Lab 24 oral check" }
"""
DOCUMENT = """\
### My design document
**Structure.** {structure}

**Safety.** The primary replies only after the backup of its view has the operation. Both keep each client's \
latest result, so a retry is not executed twice.

**Limits.** The view service is not replicated. (This sample is much shorter than a real document.)"""
RENAMED = {
    "Pull": "Fetch", "Forward": "Replicate", "in_flight": "pending", "synchronized": "has_state",
    "executed": "position", "enqueue": "accept", "start_next": "advance", "request": "call",
}  # fmt: skip
"""Student 3 hands in the program of student 2, with these names changed."""
SHEETS = {
    "lab24-Ann/24-design-Ann.csv": (
        "student_id,name,mark,max,comment,grade_item\n"
        'student001_48001,Student 001,18,20,"A clear safety argument, but no measurements.",Lab 24 design\n'
        "student003_48003,Student 003,11,20,The names in the text are not those in the code.,Lab 24 design\n"
    ),
    "lab24-Ben/24-design-Ben.csv": (
        "student_id;name;mark;max;comment;grade_item\n"
        "student002_48002;Student 002;16,5;20;Explain why a get is never stale.;Lab 24 design\n"
        "student004_48004;Student 004;0;20;There is no document.;Lab 24 design\n"
    ),
    "lab24-Ann/24-oral-Ann.csv": (
        "student_id,name,mark,max,comment,grade_item\n"
        "student001_48001,Student 001,5,5,,Lab 24 oral\n"
        "student003_48003,Student 003,1,5,Could not say what the changed lines are for.,Lab 24 oral\n"
    ),
    "lab24-Ben/24-oral-Ben.csv": (
        "student_id;name;mark;max;comment;grade_item\n"
        "student002_48002;Student 002;4;5;Found two of the three schedules.;Lab 24 oral\n"
        "student004_48004;Student 004;;5;;Lab 24 oral\n"
    ),
}
"""The sheets as two markers return them. Ben's spreadsheet writes semicolons and decimal commas."""


def sample_project_for(lab: CourseLab) -> CourseLab | None:
    """Return the project that a sample class submits after `lab`, or None if there is none."""
    root = lab.lab.root
    if lab.id == PROJECT or PROJECT not in all_labs(root):
        return None
    return open_lab(PROJECT, root)


def project_answers(project: CourseLab) -> Iterator[dict[str, str]]:
    """Yield the answers of students 1 to 4, each as a map from cell id to text."""
    first_milestone = next(iter(project.exercises.values()))  # all milestones share one cell
    program_cell = project.ids[first_milestone]
    document_cell = next(cell_id for cell, cell_id in project.ids.items() if cell.editable)

    correct_programs = designs(project)
    batched = correct_programs["batched"].read_text("utf-8")
    serial = correct_programs["one_at_a_time"].read_text("utf-8")
    plagiarised = re.sub(r"\w+", lambda word: RENAMED.get(word[0], word[0]), serial)
    for program, structure in (
        (batched, "The primary forwards operations to the backup in batches."),
        (serial, "The primary forwards one operation at a time, and the backup pulls the state."),
        (plagiarised, "The primary sends Forward, and the backup sends Pull to get the state."),
    ):
        yield {program_cell: program, document_cell: DOCUMENT.format(structure=structure)}

    # Student 4 has a bug in milestone 3, and no document.
    # The prefix of a wrong answer's name is the correct program that it was derived from.
    bugs = (answer for answer in wrong_answers(project) if answer.name.startswith("[pipelined]"))
    buggy_program = next(bug for bug in bugs if bug.exercises == ("24.3",))
    yield {program_cell: buggy_program.sections[0].source}
