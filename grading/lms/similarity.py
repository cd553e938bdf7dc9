"""Export each student's own code for a similarity detector, such as JPlag, MOSS or Dolos.

Dolos compares files, not folders, so each submission is one file. The other two accept that layout as well.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from grading.classroom.names import folded, word_characters
from grading.classroom.record import Record, authors_of
from grading.classroom.report import replacing
from grading.content.course import CourseLab
from labkit.loading.cell_text import as_python
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

REFERENCE = "_reference"


def write_code(lab: CourseLab, records: Sequence[Record], folder: Path) -> Iterator[str]:
    """Write ``starter/starter.py`` and a file in ``submissions/`` for each program. Yield status messages."""
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise CourseError(f"{folder} already exists. Delete it, or name a new folder.")
    cells = (cell for part in lab.parts for cell in part.cells if cell.kind != "markdown")
    _write(folder / "starter" / "starter.py", [lab.lab.given_source, *(cell.released for cell in cells)])
    solutions = dict.fromkeys(cell.solved for cell in lab.exercises.values())
    _write(folder / "submissions" / f"{REFERENCE}.py", solutions)
    taken, programs = {REFERENCE}, _programs(records)
    for members in programs:
        first, students = members[0], [record["student"] for record in members]
        author = first.get("origin", {}).get("group") or first["student"]
        name = re.sub(rf"[^{word_characters(author)}.-]", "_", author).lstrip(".-")[:60]
        while not name or folded(name) in taken:
            name += "_"
        taken.add(folded(name))
        if not _write(folder / "submissions" / f"{name}.py", _sources(first)):
            yield f"! {name}.py has a syntax error, so a detector may skip it or a part of it."
        if students != [name]:
            yield f"{name}.py is the code of {', '.join(students)}."
    if absent := [record["student"] for record in records if not record.get("code")]:
        yield f"No code of their own, so left out: {'; '.join(absent)}"
    yield f"Wrote {counted(len(programs), 'submission')}, the reference and the starter code to {folder}"


def _programs(records: Sequence[Record]) -> list[list[Record]]:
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
                text = as_python(source)[0]
            except (SyntaxError, ValueError, RecursionError, MemoryError):
                text, is_valid = source, False
            file.write(f"# %%\n{text.rstrip()}\n\n")
    return is_valid
