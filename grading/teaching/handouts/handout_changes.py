"""Work out what an update would change in the labs that a handout already has.

The ``handout`` command prints the changes, and uses them to detect conflicts::

    changed labs/09_raft/given.py (edited in the handout)

The handout's ``UpdateRecord`` has the digests of all file versions that updates have written (``known``), and
of the latest ones (``delivered``). A file with any other digest was edited in the handout.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from grading.teaching.handouts.handout_fingerprints import have_same_content, released_cells
from labkit.course.files.cell_digests import digest_of
from labkit.course.files.cell_kinds import exercise_of, kind_of
from labkit.course.files.folder import lab_folders
from labkit.course.update.course_files import learners_files
from labkit.course.update.notes import lab_of_notes
from labkit.course.update.record import WHOLE_FILE, UpdateRecord, read_record
from labkit.course.update.unreleased import lab_of_file


@dataclass(frozen=True)
class FileChange:
    """One file that an update adds, changes or removes. `name` is relative to the handout."""

    name: str
    action: Literal["added", "changed", "removed"]
    is_edited: bool = False
    """Whether the update would replace edits that were made in the handout itself."""
    exercises: Sequence[str] = ()
    """The exercises of a notebook that are added, changed or removed."""

    def __str__(self) -> str:
        text = f"  {self.action:<7} {self.name}"
        if self.exercises:
            text += f" (exercises: {', '.join(self.exercises)})"
        if self.is_edited:
            text += " (edited in the handout)"
        return text.encode(errors="replace").decode()  # names may be invalid UTF-8


def find_changes(stage: Path, folder: Path) -> Iterator[FileChange]:
    """Compare the handout in `folder` with its next version in `stage`.

    Releasing labs, notes, solutions or hints is not a change.
    """
    if not lab_folders(folder):
        return
    record = read_record(folder)
    staged = learners_files(stage)
    common_labs = lab_ids(folder) & lab_ids(stage)
    for name in sorted(staged.keys() | record.known.keys()):
        if not _is_compared(name, common_labs):
            continue
        old = folder / name
        if not old.is_file():
            is_note = bool(lab_of_notes(name))  # reading material in labs/notes/
            is_new_note = is_note and name not in record.known
            if name in staged and not is_new_note:
                yield FileChange(name, "added")
        elif name not in staged:
            yield FileChange(name, "removed", is_edited=_is_edited(name, old.read_bytes(), record))
        elif change := _change(name, old.read_bytes(), staged[name].read_bytes(), record):
            yield change


def lab_ids(course: Path) -> set[str]:
    """Return the numbers of the labs in a copy of the course."""
    return {path.name[:2] for path in lab_folders(course)}


def _is_compared(name: str, common_labs: set[str]) -> bool:
    """Whether a file can count as changed: it is not generated, and its lab, if any, is in both versions."""
    lab = lab_of_file(name)
    if lab and lab not in common_labs:
        return False
    file_name = Path(name).name
    is_generated = file_name.startswith(".") or file_name == "answers.json"
    return not is_generated


def _change(name: str, old: bytes, new: bytes, record: UpdateRecord) -> FileChange | None:
    """Compare two versions of a file. Return None if the update would change nothing that matters."""
    if old == new:
        return None
    if _is_edited(name, old, record):
        # An update leaves an edited file alone unless the course has a new version of it.
        keeps_edits = record.delivered.get(name) == digest_of(new)
        return None if keeps_edits else FileChange(name, "changed", is_edited=True)
    if have_same_content(name, old, new):
        return None
    if name.endswith(".ipynb"):
        return FileChange(name, "changed", exercises=_changed_exercises(old, new))
    return FileChange(name, "changed")


def _changed_exercises(old_notebook: bytes, new_notebook: bytes) -> list[str]:
    """Return the exercises that were added, changed or removed, with 1.9 before 1.10."""
    changed_cells = released_cells(old_notebook).items() ^ released_cells(new_notebook).items()
    exercise_cell_ids = [cell_id for cell_id, _ in changed_cells if kind_of(cell_id) == "ex"]
    exercises = {exercise_of(cell_id) or cell_id for cell_id in exercise_cell_ids}
    return sorted(exercises, key=lambda exercise: (len(exercise), exercise))


def _is_edited(name: str, content: bytes, record: UpdateRecord) -> bool:
    """Whether the record shows that a file was edited. A notebook is merged, so its edits do not count."""
    if name.endswith(".ipynb") or not record.known:
        return False
    written_digests = record.known.get(name, {}).get(WHOLE_FILE, ())
    current_digests = {digest_of(content), digest_of(content.replace(b"\r\n", b"\n"))}
    return current_digests.isdisjoint(written_digests)
