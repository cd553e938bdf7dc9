"""Read a project's saved program on the student's machine.

The program is in the main file or in the notebook's cells. If neither has one, it may still be embedded.

The result is a ``ProjectCode``: the program, or a message that it is unusable (`problem`) or not started
(`unwritten`).
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from labkit.course.files.cell_kinds import Cell
from labkit.course.program.projects.embedding import embedded_in, embedded_modules
from labkit.course.program.projects.missing_program import explain_missing_program
from labkit.course.program.projects.project import Project
from labkit.course.program.projects.project_code import ProjectCode
from labkit.course.program.projects.student_files import ModuleFiles, read_file


def saved_code(
    project: Project, cells: Sequence[Cell], folder: Path, lab_folder: Path | None = None, *elsewhere: Path
) -> ProjectCode:
    """Return the program of the notebook in `folder` that has these `cells`.

    `lab_folder` holds the lab's own files, if `folder` does not. If there is no program, both folders and
    those `elsewhere` are searched for a misplaced file, which the result's message then mentions.
    """
    lab_folder = lab_folder or folder
    path = folder / project.file
    try:
        text = read_file(path) if path.exists() or path.is_symlink() else ""
    except ValueError as error:
        return ProjectCode(problem=f"{error}.")

    # ``defining`` returns the cells that implement a required class, such as ``Raft``.
    has_current_work = project.is_started(text) or project.defining(cells)
    main_text = text if has_current_work else embedded_in(cells)
    is_only_embedded = bool(main_text) and not has_current_work
    files = ModuleFiles(
        folder, lab_folder, embedded_modules(cells), prefers_embedded=is_only_embedded, read_source=read_file
    )
    code = project.code(cells, main_text, files.read)

    if code.unwritten:
        folders = list(dict.fromkeys([folder, lab_folder, *elsewhere]))
        return explain_missing_program(project, code, path, folders)
    if is_only_embedded and (file := next(files.differing(code.modules), None)):
        return ProjectCode(
            problem=f"{file} differs from the copy that an earlier hand-in embedded in the notebook, and "
            f"{project.file} is only embedded. To use your files, copy the notebook's last cell to "
            f"{project.file}. To use the embedded program, rename {file}."
        )
    return replace(code, problem=code.import_errors[0]) if code.import_errors else code


def saved_files(project: Project, folder: Path) -> list[Path]:
    """Return the paths of the program's main file in a lab's `folder`, and of the modules that it imports."""
    main = folder / project.file
    modules = saved_code(project, [], folder).modules if main.exists() else ()
    return [main, *(folder / module.name for module in modules)]
