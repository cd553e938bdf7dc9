"""Choose the Python files of a project, which is a lab whose code may be in files next to the notebook.

``choice_rules`` calls ``add_python_files`` once the notebook is chosen. An ``Upload`` is one submitted file,
and an *attempt* is the set of files submitted at the same time. Suppose that a student submits:

    Monday      a notebook without answers, and quorum.py
    Tuesday     the project's main file, which imports quorum
    Wednesday   another quorum.py

The submission then has Tuesday's time, Tuesday's main file and Monday's quorum.py. Warnings for the
instructor, such as that a file is from an earlier attempt, are added to ``choice.notes``.

Files can also be collected from a student's home directory (``is_in_home``). A later attempt never
supersedes such a file.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from grading.classroom.notebooks import NOTEBOOKS_MAX
from grading.lms.attempts import AttemptOrder, earlier_attempt_note, later_attempt_note
from grading.lms.choice import Choice
from grading.lms.strays import is_in_course_copy
from grading.lms.upload_details import (
    content,
    file_names,
    has_answers,
    is_in_home,
    notebook_path,
    original_name,
)
from grading.lms.uploads import Upload
from labkit.notebook.course.cells import Cell, is_in_program, read_notebook
from labkit.notebook.program.imports import imports_in
from labkit.notebook.program.project import Project
from labkit.notebook.program.project_file import embedded_modules, is_embedded, read_file


def add_python_files(
    choice: Choice, project: Project, uploads: Sequence[Upload], order: AttemptOrder
) -> None:
    """Fill in ``choice.programs`` from the student's `uploads`, which must list drafts and backups last.

    ``choice.used`` must hold the chosen notebooks. ``choice.latest``, the upload that sets the submission
    time, may be changed to a Python file.
    """
    _add_main_files(choice, project, uploads, order)
    _add_imported_modules(choice, uploads, order)


def _add_main_files(choice: Choice, project: Project, uploads: Sequence[Upload], order: AttemptOrder) -> None:
    """Add the project's main files from the latest attempt that includes any.

    Those files determine the submission time if the notebook is older and contains no answers.
    """
    main_files = [upload for upload in uploads if _is_main_file(upload, choice.lab.name, project)]
    if not main_files:
        return

    latest_main = max(main_files, key=order.attempt_of)
    if order.is_superseded(latest_main, by=choice.latest):
        if has_answers(choice.lab, choice.used):
            return  # the more recent notebook contains its own program
        choice.notes.append(earlier_attempt_note(file_names([latest_main])))

    current = [upload for upload in main_files if not order.is_superseded(upload, by=latest_main)]
    choice.programs = _without_identical_copies(current)[:NOTEBOOKS_MAX]  # the same limit as for notebooks

    if order.is_later(latest_main, than=choice.latest):
        if not has_answers(choice.lab, choice.used):
            choice.latest = latest_main
        elif not is_in_home(latest_main):  # the grader prefers the notebook's own program
            choice.notes.append(later_attempt_note([latest_main]))


def _add_imported_modules(choice: Choice, uploads: Sequence[Upload], order: AttemptOrder) -> None:
    """Add the latest version of each Python file that the chosen files import, directly or not."""
    cells = _cells(choice.used)
    versions_by_name = _available_modules(choice, uploads, order)
    # The notebook has code in its own cells, and in any Python files that are embedded in it.
    sources_to_scan = [cell.source for cell in cells if is_in_program(cell) or is_embedded(cell)]
    sources_to_scan += map(_source, choice.programs)

    while sources_to_scan:
        for imported in imports_in(name="", source=sources_to_scan.pop()):
            name = f"{imported.name}.py"
            if name not in versions_by_name:
                continue
            module, *other_versions = versions_by_name.pop(name)
            if order.is_superseded(module, by=choice.latest):
                if name in embedded_modules(cells):
                    continue  # the notebook contains a more recent version
                choice.notes.append(earlier_attempt_note(name))
            _warn_of_differing_versions(choice, module, other_versions, order)
            choice.programs.append(module)
            sources_to_scan.append(_source(module))


def _available_modules(
    choice: Choice, uploads: Sequence[Upload], order: AttemptOrder
) -> dict[str, list[Upload]]:
    """Map the name of each Python file that is not chosen yet to its versions, latest first.

    Files from an attempt after the chosen one are left out, so late work never counts as on time.
    Versions from one attempt keep the order of `uploads`, which lists drafts and backups last.
    """
    chosen_names = {original_name(program) for program in choice.programs}
    versions_by_name: dict[str, list[Upload]] = {}
    for upload in order.latest_first(uploads):
        if not _is_python_file(upload, choice.lab.name) or original_name(upload) in chosen_names:
            continue
        if is_in_home(upload) or not order.is_later(upload, than=choice.latest):
            versions_by_name.setdefault(original_name(upload), []).append(upload)
    return versions_by_name


def _warn_of_differing_versions(
    choice: Choice, module: Upload, others: Sequence[Upload], order: AttemptOrder
) -> None:
    """Warn if the attempt that has `module` also has a different file of the same name."""
    for other in others:
        if order.attempt_of(other) == order.attempt_of(module) and _source(other) != _source(module):
            choice.notes.append(f"{other.file.path} was not collected: it differs from {module.file.path}")


def _is_main_file(upload: Upload, lab_folder: str, project: Project) -> bool:
    """Return True if the file has the project's expected name, or defines one of the project's classes."""
    path = content(upload).program
    if path is None or not _is_python_file(upload, lab_folder):
        return False
    try:
        return original_name(upload) == project.file or project.is_named_in(read_file(path))
    except ValueError:  # the file is unusable, so a similar name is the only evidence
        return original_name(upload).lower().startswith(project.file.removesuffix(".py"))


def _is_python_file(upload: Upload, lab_folder: str) -> bool:
    """Return True for a Python file, unless it belongs to another lab, which may use the same names."""
    is_in_other_lab = is_in_course_copy(upload) and upload.file.parts[-2] != lab_folder
    return bool(content(upload).program) and not is_in_other_lab


def _without_identical_copies(main_files: Sequence[Upload]) -> list[Upload]:
    """Keep the first file with each name and text, so that a backup cannot set the submission time."""
    originals: dict[tuple[str, str], Upload] = {}
    for program in main_files:
        originals.setdefault((original_name(program), _source(program)), program)
    return [program for program in main_files if program in originals.values()]


def _source(upload: Upload) -> str:
    """Return the text of a Python file, or "" if it is unusable. Grading reports such a file."""
    try:
        return read_file(Path(str(content(upload).program)))
    except ValueError:
        return ""


def _cells(uploads: Sequence[Upload]) -> list[Cell]:
    return [cell for upload in uploads for cell in read_notebook(notebook_path(upload))]
