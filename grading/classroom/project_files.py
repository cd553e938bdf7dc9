"""Choose which program to grade for a project, a lab in which the student writes one whole program.

``notebooks.read`` calls `with_project_file`, which takes the first of these that the student has worked on:

1. The notebook's code cells.
2. The *embedded* file: a copy of the program's file that the student's ``hand_in()`` saved in the notebook.
3. A Python file next to the notebook. It comes last, because ``hand_in()`` has not checked it.

If the candidates differ, a *flag* asks the instructor to review the grade. The functions here that take a
list of `flags` append to it.

A *module* is another of the student's files, which the program imports. Its embedded copy takes precedence
too. A *milestone* is one of the project's graded questions.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from grading.classroom.answer_cells import Repaired, syntax_errors
from labkit.notebook.course.cells import Cell, is_in_program
from labkit.notebook.program.project import Project, ProjectCode
from labkit.notebook.program.project_file import (
    CANDIDATES_MAX,
    FILE_BYTES_MAX,
    ModuleFiles,
    embedded_cells,
    embedded_in,
    embedded_modules,
    is_embedded,
    may_be_program,
    programs_in,
    read_file,
)


class _SubmittedProgram(NamedTuple):
    """A file that may be the project's program."""

    name: str
    source: str


def with_project_file(
    project: Project, content: Repaired, folder: Path, lab_folder: Path | None = None
) -> Repaired:
    """Return the notebook's `content` with the chosen program and any new flags.

    `folder` holds the submitted files, and `lab_folder` holds the lab's own.
    """
    flags = list(content.flags)
    embedded = _embedded_program(project, content.cells, flags)
    files = ModuleFiles(folder, lab_folder or folder, embedded_modules(content.cells), prefers_embedded=True)

    # A module may define a required class. It must not be taken for a competing program.
    main_source = embedded or _named_program(project, folder)
    module_names = {module.name for module in project.code(content.cells, main_source, files.read).modules}
    candidates = (file for file in _program_files(project, folder, flags) if file.name not in module_names)
    file_source = _choose_file(project, embedded, candidates, flags)
    cells_compete_with_file = project.is_in_both(content.cells, file_source)
    if cells_compete_with_file:
        flags.append(
            f"the notebook's cells and {project.file} have different programs; the cells were graded"
        )
        file_source = ""

    # Replace the embedded copies with the chosen files, so that grading needs only the notebook's cells.
    cells = [replace(cell, source="") if is_embedded(cell) else cell for cell in content.cells]
    code = project.code(cells, file_source, files.read)
    _flag_code_problems(project, code, flags)
    flags += _ungraded_modules(code, files)

    program = _source_by_milestone(project, code)
    return Repaired((*cells, *embedded_cells(project, file_source, code.modules)), tuple(flags), program)


def _embedded_program(project: Project, cells: Sequence[Cell], flags: list[str]) -> str:
    """Return the embedded program, or "" if it is missing, only the starter code, or flagged as too long."""
    source = embedded_in(cells)
    if len(source) > FILE_BYTES_MAX:
        flags.append(f"the embedded {project.file} was not read: it has over {FILE_BYTES_MAX:,} characters")
        return ""
    return source if project.is_started(source) else ""


def _named_program(project: Project, folder: Path) -> str:
    """Return the program in the file named ``project.file``, or "" if there is none."""
    file = next(_program_files(project, folder, flags=[], named_only=True), None)
    return file.source if file else ""


def _choose_file(
    project: Project, embedded: str, candidates: Iterable[_SubmittedProgram], flags: list[str]
) -> str:
    """Return the `embedded` source, or else the first candidate's. Flag each file that differs from it."""
    chosen = _SubmittedProgram("the embedded copy", embedded)
    for file in candidates:
        if not chosen.source:
            chosen = file
            if file.name != project.file:
                flags.append(f"{file.name} was read as {project.file}")
        elif file.source.strip() != chosen.source.strip():
            flags.append(f"{file.name} was not graded: it differs from {chosen.name}, which takes precedence")
    return chosen.source


def _flag_code_problems(project: Project, code: ProjectCode, flags: list[str]) -> None:
    """Append to `flags` if the chosen program is unwritten or ambiguous, or cannot be loaded."""
    if code.unwritten:
        flags.append(
            f"there is no program: the notebook has only the starter code. If the student worked in "
            f"{project.file}, ask for that file"
        )
    for name in project.redefined(code.cells):
        flags.append(
            f"class {name} has different definitions in the notebook; check that the intended one was graded"
        )
    flags.extend(error.rstrip(".") for error in code.import_errors)

    is_already_flagged = any(flag in flags for flag in syntax_errors(code.cells))
    if code.problem and not is_already_flagged:
        flags.append(code.problem.rstrip("."))


def _source_by_milestone(project: Project, code: ProjectCode) -> tuple[tuple[str, str], ...]:
    """Return (milestone id, source) pairs. The whole program is the answer to every milestone."""
    if code.unwritten:
        return ()
    sources = [cell.source for cell in code.cells if is_in_program(cell)]
    sources += [module.source for module in code.modules]
    whole_program = "\n".join(sources)
    return tuple((milestone, whole_program) for milestone in project.milestones)


def _ungraded_modules(code: ProjectCode, files: ModuleFiles) -> Iterator[str]:
    """Yield a flag for each embedded module that is unused, or that differs from a file of the same name."""
    graded = {module.name for module in code.modules}
    for name in files.embedded:
        if name not in graded:
            yield f"the embedded {name[:80]} was not graded: it is not a module of the program"
    for name in files.differing(code.modules):
        yield f"{name} was not graded: it differs from the embedded copy, which takes precedence"


def python_files(folder: Path) -> list[Path]:
    """Return the files in a submission folder that may contain a project's program."""
    return sorted(path for path in folder.glob("[!.]*") if may_be_program(path.name))[:CANDIDATES_MAX]


def copy_python_files(folder: Path, target: Path) -> None:
    """Copy the Python files in `folder` to `target`, where a hand-in archive's notebook was unpacked."""
    for path in python_files(folder):
        if path.is_symlink() or not path.is_file() or not os.access(path, os.R_OK):
            # Substitute a folder for the unusable file, so that grading reports "not a regular file".
            (target / path.name).mkdir()
        else:
            # The extra byte keeps an oversized file over the limit.
            with path.open("rb") as file:
                (target / path.name).write_bytes(file.read(FILE_BYTES_MAX + 1))


def _program_files(
    project: Project, folder: Path, flags: list[str], *, named_only: bool = False
) -> Iterator[_SubmittedProgram]:
    """Yield each program in a folder, starting with the file named ``project.file``. Flag unreadable ones."""
    named = folder / project.file
    paths = [named] if os.path.lexists(named) else []
    if not named_only:
        paths += programs_in(project, folder)

    for path in dict.fromkeys(paths):
        try:
            if path.is_symlink():
                raise ValueError(f"{path.name} is not a regular file")
            source = read_file(path)
            if project.is_started(source):
                yield _SubmittedProgram(path.name, source)
        except ValueError as error:
            flags.append(f"{error}, so it was not graded")
