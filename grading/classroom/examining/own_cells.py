"""Extract the code and prose that a student wrote, for the staff to read, without the cells handed out.

In a project, the student's Python files are embedded in special cells of the notebook.
"""

from collections.abc import Iterable, Iterator

from grading.classroom.reading.submissions import Submission
from grading.classroom.records.record import CodeCell
from grading.content.course import CourseLab
from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import Cell, exercise_of, kind_of
from labkit.course.files.links import without_links
from labkit.course.files.settings import is_settings_note
from labkit.course.program.projects.embedding import embedded_in, embedded_modules, is_embedded


def own_code(submission: Submission, lab: CourseLab) -> Iterator[CodeCell]:
    """Yield a project's files, if any, then the code cells that the student added or changed."""
    if lab.project:
        if program := embedded_in(submission.cells):
            yield {"exercises": [], "source": program, "title": lab.project.file}
        for name, source in embedded_modules(submission.cells).items():
            yield {"exercises": [], "source": source, "title": name}

    for cell in _edited(submission.cells, lab):
        if cell.cell_type == "code" and cell.source.strip():
            exercises = sorted(answered_in(cell.source))
            is_exercise_cell = kind_of(cell.id) == "ex"
            if is_exercise_cell and not exercises:  # it has no @exercise line
                exercises = [str(exercise_of(cell.id))]
            code: CodeCell = {"exercises": exercises, "source": cell.source}
            if is_exercise_cell and lab.project:  # all milestones share this cell
                code["title"] = "Program"
            yield code


def own_prose(submission: Submission, lab: CourseLab) -> Iterator[Cell]:
    """Yield the Markdown and raw cells that the student added or changed."""
    text_cells = (cell for cell in submission.cells if cell.cell_type != "code" and not is_embedded(cell))
    for cell in _edited(text_cells, lab):
        if not is_settings_note(cell.source):  # a cell that the ``handout`` command added
            yield cell


def prompts(submission: Submission, lab: CourseLab) -> Iterator[str]:
    """Yield the lab's text that each non-empty cell of ``own_prose`` replaces or follows, or "".

    The text comes from the source, so a student cannot change it. None is yielded twice.
    """
    unused = _prompts_by_id(lab)
    answers = set(own_prose(submission, lab))
    last_released_id = ""
    for cell in submission.cells:
        if cell.id in lab.released:
            last_released_id = cell.id
        if cell in answers and without_links(cell.source):
            yield unused.pop(last_released_id, "")


def _prompts_by_id(lab: CourseLab) -> dict[str, str]:
    """Return each Markdown cell's text. That of an editable cell begins with the prose directly above it."""
    texts = {}
    for part in lab.parts:
        above = ""
        for cell in part.cells:
            text = "" if cell.is_code or cell.is_navigation else cell.released
            texts[lab.ids[cell]] = f"{above}\n\n{text}".strip() if cell.editable else text
            above = "" if cell.editable else text
    return texts


def _edited(cells: Iterable[Cell], lab: CourseLab) -> Iterator[Cell]:
    """Yield the cells whose text is in neither the current release of the lab nor an earlier one."""
    released = {source.strip() for source in lab.released.values()}
    for cell in cells:
        if cell.source.strip() not in released and cell_digest(cell.source) not in lab.ids_by_digest:
            yield cell
