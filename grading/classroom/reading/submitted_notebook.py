"""Read one submitted file, and identify which of the lab's notebooks it is and what the student wrote in it.

A notebook is recognized by its cell ids, so ``final (2).ipynb`` may turn out to be ``05a.ipynb``.

The grader always runs its own checks, so editing or deleting a check cell cannot earn points, but the
instructor is told about it.
"""

import stat
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from grading.classroom.reading.answer_cells import Repaired, repaired
from grading.classroom.reading.hand_in_archives import ExtractionFolder
from grading.classroom.reading.playing import without_play
from grading.classroom.reading.project_files import with_project_file
from grading.content.course import CourseLab
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import Cell, exercise_of, kind_of, lab_in
from labkit.course.files.links import without_links
from labkit.course.files.notebook_file import read_notebook
from labkit.course.files.settings import is_settings_note
from labkit.course.update.cells import cells_of, was_released_as


@dataclass(frozen=True, slots=True)
class Notebook:
    """A submitted notebook. `number` is its zero-based index among the lab's notebooks."""

    path: Path
    number: int
    content: Repaired
    """Its cells, with editing mistakes repaired. ``content.written`` has the student's answers."""
    storage: ExtractionFolder | None = field(default=None, compare=False)
    """Keeps the temporary file `path` alive if the notebook was extracted from a hand-in archive."""

    @property
    def archive(self) -> Path | None:
        """The hand-in archive that the notebook was extracted from, if any."""
        return self.storage.archive if self.storage else None


def read(lab: CourseLab, path: Path) -> Notebook:
    """Read and identify one notebook. Raises ValueError if it is unusable or belongs to another lab."""
    if not stat.S_ISREG(path.lstat().st_mode):
        raise ValueError(f"{path.name} is not a regular file; hand in the notebook itself")
    cells = read_notebook(path)
    lab_id = lab_in(cells)
    if lab_id not in (lab.id, None):
        raise ValueError(f"{path.name} is a notebook of lab {lab_id}, not of lab {lab.id}")

    try:
        content = repaired(lab, cells)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"{path.name} was not graded: {error}") from error
    number = _notebook_number(lab, content)
    if number is None:
        raise ValueError(f"{path.name} has none of the cells or exercises of lab {lab.id}")

    if changed := changed_checks(lab, path, handout_name(lab, number), content.cells):
        flag = f"check cells were edited or deleted ({', '.join(changed)}); the originals were used"
        content = Repaired(content.cells, (*content.flags, flag))
    if lab.project:
        content = with_project_file(lab.project, content, path.parent, lab.lab.folder)
    return Notebook(path, number, content)


def _notebook_number(lab: CourseLab, content: Repaired) -> int | None:
    """Return the index of the lab notebook that shares the most cells and answers with `content`."""
    cell_ids = [cell.id for cell in content.cells]
    for exercise, _ in content.written:
        exercise_number = exercise.partition(".")[2]
        cell_ids.append(f"ex-{lab.id}-{exercise_number}")  # the cell in which this answer belongs

    votes = Counter(lab.notebook_numbers[cell_id] for cell_id in cell_ids if cell_id in lab.notebook_numbers)
    if not votes:
        return None
    number, _count = votes.most_common(1)[0]
    return number


def handout_name(lab: CourseLab, number: int) -> str:
    """Return the file name under which a notebook was handed out."""
    return list(lab.cells_by_notebook)[number]


def is_edited(lab: CourseLab, cell: Cell) -> bool:
    """Whether the cell's text is in no version of the lab that was ever handed out."""
    return cell_digest(cell.source) not in lab.ids_by_digest


def own_work(lab: CourseLab, notebook: Notebook) -> set[str]:
    """Return what the student contributed, as a set, to test whether one copy has all the work of another.

    It has the edited code cells except for playing, a project's design document, and the names of the
    written answers.
    """
    cells = without_play(lab, {notebook.number: notebook.content.cells}, notebook.number)
    code_cells = (cell for cell in cells if cell.cell_type == "code")
    work = {cell.source.strip() for cell in code_cells if is_edited(lab, cell)}
    work.update(own_documents(lab, notebook))
    work.update(repr(answer_key) for answer_key in notebook.content.written)
    return work - {""}


def own_documents(lab: CourseLab, notebook: Notebook) -> set[str]:
    """Return the text and pasted pictures of the student's Markdown cells: a project's design document."""
    if not lab.project:
        return set()
    markdown_cells = (cell for cell in notebook.content.cells if cell.cell_type == "markdown")
    edited = [cell for cell in markdown_cells if is_edited(lab, cell)]
    pictures = {data for cell in edited for _, data in cell.attachments}
    texts = {without_links(cell.source) for cell in edited if not is_settings_note(cell.source)}
    return (texts - {""}) | pictures


def changed_checks(lab: CourseLab, path: Path, released_name: str, cells: Sequence[Cell]) -> list[str]:
    """Return the ids of the questions whose check cell was edited or deleted.

    `path` and `cells` are the submitted notebook, which was handed out as the file `released_name`.

    A missing cell counts as deleted only if it was in the notebook's first release. A cell that was added
    later may never have been in the student's copy.
    """
    history = lab.history.get(released_name)
    expected_ids = list(history.first_ids) if history else []
    expected_ids += [cell.id for cell in cells]

    intact_ids = {cell.id for cell in cells if _is_original_code(lab, cell)}
    intact_ids -= set(_with_changed_metadata(path))

    changed = []
    for cell_id in dict.fromkeys(expected_ids):
        is_current_check = kind_of(cell_id) == "check" and cell_id in lab.released
        if is_current_check and cell_id not in intact_ids:
            changed.append(str(exercise_of(cell_id)))
    return changed


def _is_original_code(lab: CourseLab, cell: Cell) -> bool:
    """Whether this is a code cell that was released with the same text and id."""
    return cell.cell_type == "code" and lab.ids_by_digest.get(cell_digest(cell.source)) == cell.id


def _with_changed_metadata(path: Path) -> Iterator[str]:
    """Yield the ids of check cells with an invalid nbgrader checksum. The checksum also covers the points."""
    for cell in cells_of(path):
        if (
            kind_of(cell.id) == "check"
            and "checksum" in cell.nbgrader
            and not was_released_as(cell, cell.source)
        ):
            yield cell.id
