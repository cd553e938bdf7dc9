"""Export each student's own code for a similarity detector, such as JPlag, MOSS or Dolos.

Dolos compares files, not folders, so each submission is one file. The other two accept that layout as well.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from grading.classroom.people.names import folded, word_characters
from grading.classroom.records.record import Record, authors_of
from grading.classroom.records.safe_output import replacing
from grading.content.course import CourseLab
from labkit.loading.analysis.cell_text import as_python
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError

REFERENCE = "_reference"
"""The name of the reference solution's file, which the detector compares like a submission."""
NAME_CHARS_MAX = 60


def write_code(lab: CourseLab, records: Sequence[Record], folder: Path) -> Iterator[str]:
    """Write ``starter/starter.py`` and a file in ``submissions/`` for each program. Yield status messages."""
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise CourseError(f"{folder} already exists. Delete it, or name a new folder.")
    _write_course_code(lab, folder)

    programs = _group_by_program(records)
    taken_names = {REFERENCE}
    for members in programs:
        name = _unused_name(members[0], taken_names)
        taken_names.add(folded(name))
        yield from _write_submission(folder, name, members)

    if without_code := [record["student"] for record in records if not record.get("code")]:
        yield f"No code of their own, so left out: {'; '.join(without_code)}"
    yield f"Wrote {counted(len(programs), 'submission')}, the reference and the starter code to {folder}"


def _write_course_code(lab: CourseLab, folder: Path) -> None:
    """Write the starter code and the reference solution."""
    starter = [lab.lab.given_source]
    for part in lab.parts:
        starter += [cell.released for cell in part.cells if cell.kind != "markdown"]
    _write(folder / "starter" / "starter.py", starter)

    solutions = dict.fromkeys(cell.solved for cell in lab.exercises.values())
    _write(folder / "submissions" / f"{REFERENCE}.py", solutions)


def _unused_name(record: Record, taken_names: set[str]) -> str:
    """Return a safe file name for the record's group or student. `taken_names` are case-folded."""
    author = record.get("origin", {}).get("group") or record["student"]
    name = re.sub(rf"[^{word_characters(author)}.-]", "_", author)
    name = name.lstrip(".-")[:NAME_CHARS_MAX]
    while not name or folded(name) in taken_names:
        name += "_"
    return name


def _write_submission(folder: Path, name: str, members: Sequence[Record]) -> Iterator[str]:
    """Write the program that these students share, and yield status messages."""
    is_valid = _write(folder / "submissions" / f"{name}.py", _sources(members[0]))
    if not is_valid:
        yield f"! {name}.py has a syntax error, so a detector may skip it or a part of it."
    students = [record["student"] for record in members]
    if students != [name]:
        yield f"{name}.py is the code of {', '.join(students)}."


def _group_by_program(records: Sequence[Record]) -> list[list[Record]]:
    """Return the records of each submitted program. A group's program is listed once, with all members."""
    programs: dict[tuple[str, ...], list[Record]] = {}
    for record in filter(_sources, records):
        programs.setdefault((*authors_of(record), *_sources(record)), []).append(record)
    return list(programs.values())


def _sources(record: Record) -> list[str]:
    return [cell["source"] for cell in record.get("code", ())]


def _write(path: Path, sources: Iterable[str]) -> bool:
    """Join cells and files into one file without IPython's syntax. Return True if all are valid Python."""
    is_valid = True
    with replacing(path) as file:
        for source in sources:
            try:
                text, _ = as_python(source)
            except SyntaxError, ValueError, RecursionError, MemoryError:
                text = source
                is_valid = False
            file.write(f"# %%\n{text.rstrip()}\n\n")
    return is_valid
