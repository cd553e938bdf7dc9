"""Choose which program to grade for a project.

``submitted_notebook`` calls `with_project_file`, which takes the first of these that the student worked on:

1. The notebook's code cells.
2. The *embedded* file: a copy of the program's file that the student's ``hand_in()`` saved in the notebook.
3. A Python file next to the notebook. It comes last, because ``hand_in()`` has not checked it.

If the candidates differ, the record is flagged.

A *module* is another of the student's files, which the program imports. Its embedded copy takes precedence
too.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from grading.classroom.reading.answer_cells import Repaired, syntax_errors
from grading.classroom.reading.program_files import ProgramFile, named_program, read_programs
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.cells import is_in_program
from labkit.course.program.projects.embedding import (
    embedded_cells,
    embedded_in,
    embedded_modules,
    is_embedded,
)
from labkit.course.program.projects.project import Project
from labkit.course.program.projects.project_code import ProjectCode
from labkit.course.program.projects.student_files import (
    FILE_BYTES_MAX,
    ModuleFiles,
    encoding_problem,
    read_for_comparison,
)

EMBEDDED = "the embedded copy"
NO_FILE = ProgramFile("")


def with_project_file(
    project: Project, content: Repaired, folder: Path, lab_folder: Path | None = None
) -> Repaired:
    """Return the notebook's `content` with the chosen program and any new flags.

    `folder` holds the submitted files, and `lab_folder` holds the lab's own.
    """
    embedded = embedded_modules(content.cells)
    files = ModuleFiles(
        folder, lab_folder or folder, embedded, prefers_embedded=True, read_source=read_for_comparison
    )
    main, file_flags = _choose_file(project, content.cells, folder, files)
    flags = [*content.flags, *file_flags]
    if project.is_in_both(content.cells, main.source):  # the cells take precedence over any file
        flags.append(
            f"the notebook's cells and {project.file} have different programs; the cells were graded"
        )
        main = NO_FILE

    # Replace the embedded copies with the chosen files, so that grading needs only the notebook's cells.
    cells = [replace(cell, source="") if is_embedded(cell) else cell for cell in content.cells]
    code = project.code(cells, main.source, files.read)
    flags += _code_problems(project, code, earlier_flags=flags)
    flags += _ungraded_modules(code, files)

    program = _source_by_milestone(project, code)
    cells += embedded_cells(project, main.source, code.modules)
    undecoded = "; ".join(_encoding_problems(main, code, files))
    return Repaired(tuple(cells), tuple(flags), program, undecoded=undecoded)


def _encoding_problems(main: ProgramFile, code: ProjectCode, files: ModuleFiles) -> Iterator[str]:
    """Yield a message for each file of the chosen program that is not UTF-8. Other files do not matter."""
    names = [main.name] if main.source and main.name != EMBEDDED else []
    names += [module.name for module in code.modules if module.name not in files.embedded]
    return filter(None, (encoding_problem(files.folder / name) for name in names))


def _choose_file(
    project: Project, cells: Sequence[Cell], folder: Path, files: ModuleFiles
) -> tuple[ProgramFile, list[str]]:
    """Return the embedded file, or else the first program in `folder`, and the flags."""
    flags = []
    embedded = embedded_in(cells)
    chosen = None
    if len(embedded) > FILE_BYTES_MAX:
        flags.append(f"the embedded {project.file} was not read: it has over {FILE_BYTES_MAX:,} characters")
    elif project.is_started(embedded):
        chosen = ProgramFile(EMBEDDED, embedded)

    # A module may define a required class. It must not be taken for a competing program.
    main_source = chosen.source if chosen else named_program(project, folder)
    module_names = {module.name for module in project.code(cells, main_source, files.read).modules}

    for file in read_programs(project, folder):
        if file.error:
            flags.append(f"{file.error}, so it was not graded")
        if not file.source or file.name in module_names:
            continue
        if chosen is None:
            chosen = file
            if file.name != project.file:
                flags.append(f"{file.name} was read as {project.file}")
        elif problem := encoding_problem(folder / file.name):
            flags.append(f"{file.name} was not graded: {problem}")
        elif file.source.strip() != chosen.source.strip():
            flags.append(f"{file.name} was not graded: it differs from {chosen.name}, which takes precedence")
    return chosen or NO_FILE, flags


def _code_problems(project: Project, code: ProjectCode, earlier_flags: Sequence[str]) -> list[str]:
    """Return flags if the chosen program is unwritten or ambiguous, or cannot be loaded."""
    flags = []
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

    is_already_flagged = any(flag in earlier_flags for flag in syntax_errors(code.cells))
    if code.problem and not is_already_flagged:
        flags.append(code.problem.rstrip("."))
    return flags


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
