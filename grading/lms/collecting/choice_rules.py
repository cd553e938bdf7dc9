"""The rules that decide which of a student's files are graded for one lab. ``staging.Chooser`` applies them.

If Ada submits the lab's notebooks A and B on Monday, and only A on Tuesday, then Tuesday's A and Monday's B
count.

Each rule updates a ``Choice``, in which `used` lists the notebooks to grade. A rule that may have chosen
wrongly adds a warning to the choice's `notes`, and the instructor sees it next to the grade.
"""

from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from grading.classroom.reading.notebooks import NOTEBOOKS_MAX
from grading.content.course import CourseLab
from grading.lms.attribution.named_folders import LAYOUT as NAMED_AFTER_STUDENTS
from grading.lms.attribution.uploads import Upload, has_copies, listed
from grading.lms.collecting.attempts import AttemptOrder, earlier_attempt_note, is_dated, later_attempt_note
from grading.lms.collecting.choice import Choice
from grading.lms.collecting.ledger import Ledger
from grading.lms.collecting.strays import is_in_course_copy, path_rank, without_strays
from grading.lms.collecting.upload_details import (
    answered_exercises,
    content,
    file_names,
    has_answers,
    is_in_home,
    notebook_path,
    original_name,
    work_in_other_formats,
)
from grading.lms.downloads.files import File
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.cells import is_in_program
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program.projects.embedding import embedded_modules, is_embedded
from labkit.course.program.projects.import_statements import imports_in
from labkit.course.program.projects.project import Project
from labkit.course.program.projects.student_files import read_for_comparison


def choose_submission(
    lab: CourseLab,
    candidates: Sequence[Upload],
    uploads: Sequence[Upload],
    order: AttemptOrder,
    ledger: Ledger,
) -> Choice:
    """Choose a lab's submission. `candidates` are the lab's notebooks among the student's `uploads`.

    `ledger` records the files that are rejected, for the output of ``collect``.
    """
    latest_notebook = max(candidates, key=order.attempt_of)
    attempts = order.group_by_attempt(candidates, latest_notebook)
    choice = Choice(lab, latest_notebook, used=[])

    _take_latest_of_each_notebook(choice, attempts)
    _reject_excess_notebooks(choice, ledger)
    _warn_of_namesakes(choice)
    _drop_stray_copies(choice)
    if lab.project:  # a project may be submitted as Python files beside the notebook
        # ``path_rank`` ranks a file by its path, so this puts drafts and backups last.
        uploads = sorted(uploads, key=lambda upload: path_rank(lab, upload), reverse=True)
        add_python_files(choice, lab.project, uploads, order)

    unused = [upload for upload in work_in_other_formats(uploads) if upload not in choice.programs]
    superseded = list(chain.from_iterable(attempts[1:]))
    _warn_of_later_files(choice, unused, latest_notebook, order)
    _warn_of_missing_answers(choice, unused, superseded)
    return choice


def earlier_choices(
    choice: Choice, candidates: Sequence[Upload], uploads: Sequence[Upload], order: AttemptOrder
) -> list[Choice]:
    """Return what `choose_submission` would have chosen after each attempt before that of `choice`."""
    # In a folder that is named after a student, that student may have written the timestamp files.
    dated = [upload for upload in uploads if upload.layout != NAMED_AFTER_STUDENTS and is_dated(upload)]
    attempts = {order.attempt_of(upload) for upload in dated if order.is_later(choice.latest, than=upload)}

    choices = []
    for attempt in sorted(attempts):
        so_far = [upload for upload in dated if order.attempt_of(upload) <= attempt]
        if notebooks := [upload for upload in candidates if upload in so_far]:
            earlier = choose_submission(choice.lab, notebooks, so_far, order, Ledger([]))
            if order.attempt_of(earlier.latest) == attempt:
                choices.append(earlier)
    return choices


def _take_latest_of_each_notebook(choice: Choice, attempts: Sequence[list[Upload]]) -> None:
    """Use the latest attempt, and fill in any missing notebooks from earlier attempts.

    Students may rename files, so a notebook is recognized by the exercises in it.
    """
    covered_exercises: set[str] = set()
    for attempt in attempts:
        missing = [upload for upload in attempt if covered_exercises.isdisjoint(content(upload).exercises)]
        if missing and choice.used:
            choice.notes.append(earlier_attempt_note(file_names(missing)))
        for upload in missing:
            choice.used.append(upload)
            covered_exercises |= content(upload).exercises


def _reject_excess_notebooks(choice: Choice, ledger: Ledger) -> None:
    if excess := choice.used[NOTEBOOKS_MAX:]:
        choice.notes.append(
            reject_with_note(ledger, excess, f"a submission is limited to {NOTEBOOKS_MAX} notebooks")
        )
        del choice.used[NOTEBOOKS_MAX:]


def _warn_of_namesakes(choice: Choice) -> None:
    """Warn if separate entries of the download, such as ada/ and ada.zip, have the same notebook."""
    files_by_entry: dict[str, list[File]] = {}
    for upload in choice.used:
        files_by_entry.setdefault(upload.entry, []).append(upload.file)
    if has_copies(files_by_entry.values()):
        paths = listed(upload.file.path for upload in choice.used)
        choice.notes.append(f"{paths} were taken to be one student's, but may be from different people")


def _drop_stray_copies(choice: Choice) -> None:
    """Leave out drafts and backups."""
    choice.used, notes = without_strays(choice.lab, choice.used)
    choice.notes += notes


def _warn_of_later_files(
    choice: Choice, unused: Sequence[Upload], latest_notebook: Upload, order: AttemptOrder
) -> None:
    """Warn if a file that is not graded, such as a PDF, was submitted after the last notebook."""
    later = [upload for upload in unused if order.is_later(upload, than=latest_notebook)]
    if later:
        choice.notes.append(later_attempt_note(later))


def _warn_of_missing_answers(choice: Choice, unused: Sequence[Upload], superseded: Sequence[Upload]) -> None:
    """Warn if answers are only in a `superseded` notebook, or may be in an `unused` file, like a PDF."""
    if not unused and not superseded:
        return

    answered = answered_exercises(choice.lab, choice.used)
    if choice.programs:  # a project's Python files are assumed to answer every exercise
        answered.update(choice.lab.exercises)
    lost = sorted(answered_exercises(choice.lab, superseded) - answered)
    if lost:
        choice.notes.append(f"an earlier attempt answers {listed(lost)}, and the latest does not")
    elif unused and not answered:
        choice.notes.append(
            f"the notebook has no answers, but the student also submitted {file_names(unused)}"
        )


def reject_with_note(ledger: Ledger, uploads: Sequence[Upload], reason: str) -> str:
    """Report these files in the output of ``collect``, and return a note to show next to the grade."""
    ledger.reject(uploads, reason)
    verb = "was" if len(uploads) == 1 else "were"
    return f"{file_names(uploads)} {verb} not collected: {reason}"


# -- Choosing a project's Python files -------------------------------------------------------------


def add_python_files(
    choice: Choice, project: Project, uploads: Sequence[Upload], order: AttemptOrder
) -> None:
    """Fill in ``choice.programs`` from the student's `uploads`, which must list drafts and backups last.

    ``choice.used`` must hold the chosen notebooks. ``choice.latest``, the upload that sets the submission
    time, may be changed to a Python file.

    Suppose that a student submits:

        Monday      a notebook without answers, and quorum.py
        Tuesday     the project's main file, which imports quorum
        Wednesday   another quorum.py

    The submission then has Tuesday's time, Tuesday's main file and Monday's quorum.py. A later attempt never
    supersedes a file from a home directory.
    """
    main = _choose_main_files(choice, project, uploads, order)
    choice.programs += main.files
    choice.latest = main.sets_time
    choice.notes += main.warnings

    modules, warnings = imported_modules(choice, uploads, order)
    choice.programs += modules
    choice.notes += warnings


class _MainFiles(NamedTuple):
    files: list[Upload]
    sets_time: Upload
    warnings: list[str]


def _choose_main_files(
    choice: Choice, project: Project, uploads: Sequence[Upload], order: AttemptOrder
) -> _MainFiles:
    """Choose the project's main files from the latest attempt that includes any.

    The result depends on how that attempt compares with the notebook's:

        attempt    notebook has answers      notebook has none
        earlier    left out                  collected, with a warning
        same       collected                 collected
        later      collected, with warning   collected, and sets the submission time
    """
    notebook = choice.latest
    candidates = [upload for upload in uploads if _is_main_file(upload, choice.lab.name, project)]
    if not candidates:
        return _MainFiles([], sets_time=notebook, warnings=[])

    latest = max(candidates, key=order.attempt_of)
    current = [upload for upload in candidates if not order.is_superseded(upload, by=latest)]
    files = _without_identical_copies(current)[:NOTEBOOKS_MAX]  # the same limit as for notebooks

    warnings = []
    if order.is_superseded(latest, by=notebook):
        if has_answers(choice.lab, choice.used):
            return _MainFiles([], sets_time=notebook, warnings=[])
        warnings.append(earlier_attempt_note(file_names([latest])))
    elif order.is_later(latest, than=notebook):
        if not has_answers(choice.lab, choice.used):
            return _MainFiles(files, sets_time=latest, warnings=[])
        if not is_in_home(latest):  # the grader prefers the notebook's own program
            warnings.append(later_attempt_note([latest]))
    return _MainFiles(files, sets_time=notebook, warnings=warnings)


def _is_main_file(upload: Upload, lab_folder: str, project: Project) -> bool:
    """Return True if the file has the project's expected name, or defines one of the project's classes."""
    path = content(upload).program
    if path is None or not is_python_file(upload, lab_folder):
        return False
    try:
        return original_name(upload) == project.file or project.has_class_header(read_for_comparison(path))
    except ValueError:  # the file is unusable, so a similar name is the only evidence
        return original_name(upload).lower().startswith(project.file.removesuffix(".py"))


def _without_identical_copies(main_files: Sequence[Upload]) -> list[Upload]:
    """Keep the first file with each name and text, so that a backup cannot set the submission time."""
    originals: dict[tuple[str, str], Upload] = {}
    for program in main_files:
        originals.setdefault((original_name(program), python_source(program)), program)
    return [program for program in main_files if program in originals.values()]


# -- Finding the modules that a program imports ----------------------------------------------------


def imported_modules(
    choice: Choice, uploads: Sequence[Upload], order: AttemptOrder
) -> tuple[list[Upload], list[str]]:
    """Return the latest version of each file that is imported, directly or not, and any warnings."""
    cells = _cells(choice.used)
    versions_by_name = _available_modules(choice, uploads, order)
    # The notebook has code in its own cells, and in any Python files that are embedded in it.
    sources_to_scan = [cell.source for cell in cells if is_in_program(cell) or is_embedded(cell)]
    sources_to_scan += map(python_source, choice.programs)

    modules = []
    warnings = []
    while sources_to_scan:
        for imported in imports_in(name="", source=sources_to_scan.pop()):
            name = f"{imported.name}.py"
            if name not in versions_by_name:
                continue
            module, *other_versions = versions_by_name.pop(name)
            if order.is_superseded(module, by=choice.latest):
                if name in embedded_modules(cells):
                    continue  # the notebook contains a more recent version
                warnings.append(earlier_attempt_note(name))
            warnings += _differing_versions(module, other_versions, order)
            modules.append(module)
            sources_to_scan.append(python_source(module))
    return modules, warnings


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
        if not is_python_file(upload, choice.lab.name) or original_name(upload) in chosen_names:
            continue
        if is_in_home(upload) or not order.is_later(upload, than=choice.latest):
            versions_by_name.setdefault(original_name(upload), []).append(upload)
    return versions_by_name


def _differing_versions(module: Upload, others: Sequence[Upload], order: AttemptOrder) -> Iterator[str]:
    """Yield a warning if the attempt that has `module` also has a different file of the same name."""
    for other in others:
        if order.attempt_of(other) == order.attempt_of(module) and python_source(other) != python_source(
            module
        ):
            yield f"{other.file.path} was not collected: it differs from {module.file.path}"


def is_python_file(upload: Upload, lab_folder: str) -> bool:
    """Return True for a Python file, unless it belongs to another lab, which may use the same names."""
    is_in_other_lab = is_in_course_copy(upload) and upload.file.parts[-2] != lab_folder
    return bool(content(upload).program) and not is_in_other_lab


def python_source(upload: Upload) -> str:
    """Return the text of a Python file, or "" if it is unusable. Grading reports such a file."""
    try:
        return read_for_comparison(Path(str(content(upload).program)))
    except ValueError:
        return ""


def _cells(uploads: Sequence[Upload]) -> list[Cell]:
    return [cell for upload in uploads for cell in read_notebook(notebook_path(upload))]
