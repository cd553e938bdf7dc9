"""``hand_in()`` and ``labkit hand-in``: create a lab's submission ZIP, and check the answers in it.

For example, ``hand_in(9)`` does the following:

1. It chooses one saved file for each of lab 9's notebooks, since the student may have duplicated them.
2. It writes these to ``lab09-hand-in.zip``, so that the student has the ZIP even if the checks never finish.
3. It runs the public checks, and writes the ZIP again with their results.

The output tells the student which versions of their files the ZIP holds::

    Wrote /home/ada/lab09-hand-in.zip
      09a_election.ipynb, from Copy1.ipynb, saved 2 minutes ago

In a project, the student's Python files are embedded in the notebook, and are listed too.
"""

import os
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import Cell, lab_in
from labkit.course.files.lab import current_lab_id, lab_at
from labkit.course.files.lab_contents import Lab
from labkit.course.files.location import is_in_package
from labkit.course.files.strict import is_strict
from labkit.course.files.widget_state import without_widget_state
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.current import current_program
from labkit.course.program.executed_cells import ExecutedCell, unsaved
from labkit.course.program.hand_in_file import ARCHIVE_BYTES_MAX, ArchivedFile, Results, packed
from labkit.course.program.projects.project import project_of
from labkit.course.saved_work.hand_in_checks import HandInChecker, print_warnings
from labkit.course.saved_work.hand_in_notebooks import LabNotebooks
from labkit.course.saved_work.notebook_file import NotebookFile
from labkit.course.saved_work.work_folder import WorkFolder, lab_of_notebook, work_folder
from labkit.course.update.files import write
from labkit.loading.analysis.statements import parsed
from labkit.nodes.plain_data.plain_text import counted
from labkit.notebook.front_end import NotSaved, save_notebook
from labkit.support.errors import CourseError
from labkit.support.interpreter import breakpoints
from labkit.support.shell import notebook_file, notebook_shell
from labkit.testing.display.outline import PROVISIONAL

LAB_ARGUMENT = re.compile(r"(?:lab ?)?(?P<number>\d\d?)[a-z]?(?:_\w+)?", re.IGNORECASE)
"""A way to name a lab, such as "9", "lab 09", "09b" or "09_raft"."""
Argument = str | int | os.PathLike[str]


class HandInError(CourseError):
    """The submission could not be created or checked. Notebooks show the message without a traceback."""


def hand_in(*what: Argument, to: str | os.PathLike[str] | None = None, budget: str = "public") -> None:
    """Create a lab's submission ZIP, and show which of its exercises pass the public checks.

    The archive contains the saved versions of the lab's notebooks. In JupyterLab, the current one is saved
    first. A project's ``.py`` file and the modules that it imports are embedded in its notebook. The archive
    also records the versions of Python and labkit and the results, so that your instructor sees if the grader
    disagrees.

    By default, the current notebook's lab is used. Pass a lab number to select another lab, or notebook file
    names to choose among several copies. `to` is the destination file or folder, and defaults to the lab's
    folder. ``budget="small"`` makes the checks faster but less thorough.
    """
    is_being_graded = is_strict()
    if is_being_graded:
        print("hand_in() does nothing while a notebook is being graded.")
        return
    try:
        write_and_check(what, Path(to) if to is not None else None, budget)
    except (CourseError, ValueError, OSError) as error:
        raise HandInError(str(error)) from None


@breakpoints.ignored()
def write_and_check(what: Sequence[Argument], to: Path | None, budget: str) -> int:
    """Write the submission ZIP and run the public checks. Return the exit status."""
    if budget not in ("small", "public"):
        raise ValueError(f'budget={budget!r} is not valid; use "public" or "small"')
    shell = notebook_shell()
    calling_notebook = notebook_file(shell) if shell else None  # there is no shell on the command line
    arguments = parse_arguments(what)
    work = find_work(arguments, calling_notebook)
    notebooks = LabNotebooks(work.lab, work.folder)

    try:
        is_saved, warnings = save_notebook(), []
    except NotSaved as problem:
        is_saved, warnings = False, [f"{problem} Save it with Ctrl+S (Cmd+S on a Mac), and hand in again."]
    submitted = _choose_files(work, notebooks, arguments.notebooks, calling_notebook)
    if not is_saved:
        refuse_unsaved_edits(work.lab, submitted, calling_notebook, bool(arguments.notebooks))
    warnings += notebooks.warnings
    if not arguments.notebooks and not calling_notebook:  # the student may have meant another folder
        warnings += work.other_work()

    archive = write_archive(work.lab, submitted, to or work.folder, results={})
    print_contents(work.lab, submitted, archive)
    warnings += dict.fromkeys(notebooks.document(submitted).warnings())  # about the text and figures
    print_warnings(warnings)

    is_blank = _is_blank(work.lab, submitted)
    interrupt_hint = "" if is_blank else " The file is complete, so you can interrupt this."
    print(f"\nChecking the saved answers.{interrupt_hint}", flush=True)
    checker = _check_and_record(notebooks, submitted, archive, budget)
    warnings += checker.warnings

    advice = _no_work_message(work, archive) if is_blank else _upload_message(archive, len(warnings))
    return _conclude(notebooks, checker, advice)


def _choose_files(
    work: WorkFolder, notebooks: LabNotebooks, named: Sequence[Path], calling_notebook: Path | None
) -> list[NotebookFile]:
    """Return the notebooks to hand in. Raise CourseError if the work is missing or unusable."""
    submitted = notebooks.choose(named, calling_notebook)
    if not submitted:
        raise not_written_error(work, "No hand-in file was written.", *notebooks.warnings)
    for notebook in submitted:
        if notebook.program and not notebook.program.cells:  # the project's files are unusable
            raise not_written_error(work, f"No hand-in file was written: {notebook.program.problem}")
    return submitted


def _check_and_record(
    notebooks: LabNotebooks, submitted: Sequence[NotebookFile], archive: Path, budget: str
) -> HandInChecker:
    """Run the checks, and write `archive` again with their results, even if they are interrupted."""
    checker = HandInChecker(notebooks, submitted, budget)
    try:
        checker.run()
    finally:
        with suppress(CourseError):  # the file is valid without the results
            write_archive(notebooks.lab, submitted, archive, checker.results)
        checker.update_home_page()
    return checker


def _conclude(notebooks: LabNotebooks, checker: HandInChecker, advice: str) -> int:
    """Print how many questions passed and what to do next. Return the exit status."""
    total = sum(len(notebooks.graded(name)) for name in notebooks.questions)
    if not total:
        print("\nNothing in this lab is graded.")
        return 0
    so_far = f" ({checker.provisional} more {PROVISIONAL})" if checker.provisional else ""
    print(f"\n{checker.passed} of {total} pass the public checks{so_far}. The grader may run further checks.")
    print(advice)
    return 0 if checker.has_finished_notebooks else 1


def _is_blank(lab: Lab, submitted: Sequence[NotebookFile]) -> bool:
    """Whether the lab asks for code, and the notebooks have only the starter code."""
    if project_of(lab):
        return all(notebook.program and notebook.program.unwritten for notebook in submitted)

    exercise_cells = []
    for notebook in submitted:
        exercise_cells += [cell for cell in notebook.cells if answered_in(cell.source)]
    if not exercise_cells or any(map(_has_syntax_error, exercise_cells)):
        return False
    return not any(notebook.answers for notebook in submitted)


def _has_syntax_error(exercise_cell: Cell) -> bool:
    statements = parsed(exercise_cell.source).statements
    return not statements  # a cell that cannot be parsed has none


def _no_work_message(work: WorkFolder, archive: Path) -> str:
    return (
        f"No work was found in {work.folder}, so {archive.name} has only the starter code. "
        "Save your files, or change to the folder that has them, and hand in again."
    )


def _upload_message(archive: Path, warnings: int) -> str:
    see_above = f" Read the {counted(warnings, 'warning')} above first." if warnings else ""
    return f"Upload {archive.name}; nothing has been submitted yet.{see_above}"


# -- Writing the ZIP -------------------------------------------------------------------------------


def write_archive(
    lab: Lab, submitted: Iterable[NotebookFile], to: Path, results: Mapping[str, Results]
) -> Path:
    """Write the ZIP to the file or folder `to`, and return its path."""
    target = to.expanduser().absolute()
    if target.is_dir():
        target /= _archive_name(lab)
    if target.suffix.lower() != ".zip":
        raise CourseError(f"{target} is neither a folder nor a name that ends in .zip. Nothing was written.")
    if is_in_package(target):
        raise CourseError(f"{target} is inside the installed package. Name another folder with to= or --to.")

    members = (
        ArchivedFile(notebook.name, notebook.path.name, without_widget_state(notebook.data))
        for notebook in submitted
    )
    data = packed(lab.id, members, results)
    if len(data) > ARCHIVE_BYTES_MAX:
        raise CourseError(
            f"The file would have {len(data):,} bytes; the limit is {ARCHIVE_BYTES_MAX:,}. "
            "Clear the outputs of the notebooks, remove large pasted pictures, save, and try again."
        )
    try:
        write(target, data)
    except OSError as error:
        raise CourseError(
            f"{target} cannot be written: {error.strerror}. Name another folder with to= or --to."
        ) from error
    return target


def print_contents(lab: Lab, submitted: Sequence[NotebookFile], archive: Path) -> None:
    print(f"Wrote {archive}")
    for notebook in submitted:
        origin = "" if notebook.path.name == notebook.name else f", from {notebook.path.name}"
        print(f"  {notebook.name}{origin}, saved {_age(notebook.path)}")
        for name in _embedded_files(lab, notebook):
            file = notebook.path.with_name(name)
            version = f"saved {_age(file)}" if file.exists() else "as embedded earlier"
            print(f"  {file.name}, {version}")


def _embedded_files(lab: Lab, notebook: NotebookFile) -> list[str]:
    """Return the names of a project's Python files that are handed in with this notebook."""
    if not notebook.program:
        return []
    project = project_of(lab)
    if not project:
        return []
    names = [module.name for module in notebook.program.modules]
    has_main_file = bool(notebook.program.file_text)
    if has_main_file:
        names.insert(0, project.file)
    return names


def not_written_error(work: WorkFolder, *reasons: str) -> CourseError:
    """Return an error that also points out an earlier ZIP, which the student might take for a new one."""
    lines = list(reasons)
    for path in work.folder.glob(_archive_name(work.lab)):
        lines.append(f"{path.name} is from an earlier hand-in, written {_age(path)}.")
    return CourseError("\n".join(lines))


def _archive_name(lab: Lab) -> str:
    return f"lab{lab.id}-hand-in.zip"


def _age(path: Path) -> str:
    seconds = max(0, int(time.time() - path.stat().st_mtime))
    for unit, length in (("day", 86_400), ("hour", 3_600), ("minute", 60)):
        if seconds >= length:
            return f"{counted(seconds // length, unit)} ago"
    return f"{counted(seconds, 'second')} ago"


# -- Finding the lab and the files that the arguments name -----------------------------------------


@dataclass
class HandInArguments:
    """The student's arguments, sorted by their meaning. One argument may add to several lists."""

    lab_ids: list[str] = field(default_factory=list)
    """The labs that the arguments belong to, with "" for a notebook of an unknown lab."""
    notebooks: list[Path] = field(default_factory=list)
    """The notebook files that the student chose by name."""
    places: list[Path] = field(default_factory=list)
    """The files and folders at which the search for the student's work starts."""


def parse_arguments(values: Sequence[Argument]) -> HandInArguments:
    """Classify each argument as a notebook, a lab's folder, a lab's number or another folder.

    A student may name a lab (``hand_in(9)``), a notebook (``hand_in("my_raft.ipynb")``), a folder, or
    nothing.
    """
    arguments = HandInArguments()
    for text in map(str, values):
        path = Path(text).expanduser()
        if path.suffix.lower() == ".py":
            raise CourseError(
                f"{path.name} is not a notebook. Name the lab or its notebook instead; "
                "a project's Python file is included automatically, with the modules that it imports."
            )
        if path.is_file():
            arguments.notebooks.append(path)
            arguments.places.append(path)
            arguments.lab_ids.append(lab_of_notebook(path))
        elif lab := lab_at(path.resolve()):
            arguments.places.append(path)
            arguments.lab_ids.append(lab.id)
        elif match := LAB_ARGUMENT.fullmatch(path.name):
            if path.is_dir():
                arguments.places.append(path)
            arguments.lab_ids.append(match["number"].zfill(2))
        elif path.is_dir():
            arguments.places.append(path)
        else:
            raise CourseError(f"{text!r} is neither a lab's number, such as 01, nor an existing notebook.")
    return arguments


def find_work(arguments: HandInArguments, calling_notebook: Path | None) -> WorkFolder:
    """Return the folder of the lab to hand in.

    The lab is inferred from the arguments, or else from the executed cells, or else from the working
    directory. `calling_notebook` is the one in which ``hand_in()`` runs, or None on the command line.
    """
    named_labs = sorted(set(arguments.lab_ids) - {""})
    if len(named_labs) > 1:
        raise CourseError(f"A hand-in file holds one lab, but you named labs {' and '.join(named_labs)}.")
    named_lab = named_labs[0] if named_labs else None
    lab_in_kernel = lab_in(ran.cell for ran in recorder.executed())
    lab_id = named_lab or lab_in_kernel or current_lab_id()
    if not lab_id:
        raise CourseError('Name the lab to hand in, as in hand_in("01") or labkit hand-in 01.')

    places = list(arguments.places)
    if calling_notebook:
        places.append(calling_notebook)
    return work_folder(lab_id, places)


# -- Detecting unsaved edits -----------------------------------------------------------------------


def refuse_unsaved_edits(
    lab: Lab, submitted: Sequence[NotebookFile], calling_notebook: Path | None, is_chosen_by_name: bool
) -> None:
    """Raise CourseError if the kernel has run an edited answer that is not in the saved notebook yet.

    `is_chosen_by_name` says that the student named the `submitted` files explicitly.

    The submission is built from the files on disk, so it would have the older answer. To detect this, the
    cells that the kernel has executed are compared with the saved ones.
    """
    executed = recorder.executed()
    lab_in_kernel = lab_in(ran.cell for ran in executed)
    if lab_in_kernel != lab.id:
        return
    chosen_paths = [notebook.path for notebook in submitted]
    if calling_notebook is not None and is_chosen_by_name and calling_notebook.resolve() not in chosen_paths:
        return  # the student is handing in other files than this notebook

    files = [calling_notebook] if calling_notebook else chosen_paths
    if edit := unsaved(_cells_to_compare(lab, executed), files):
        raise CourseError(
            f"This notebook has unsaved changes to {edit}, so no hand-in file was written. "
            "Save it with Ctrl+S (Cmd+S on a Mac), then run this cell again."
        )


def _cells_to_compare(lab: Lab, executed: Sequence[ExecutedCell]) -> Sequence[ExecutedCell]:
    """Return the cells whose answers must also be in the saved notebook."""
    project_code = current_program(lab).code if project_of(lab) else None
    if not project_code:
        return executed
    if project_code.file_text:  # the program is in a file, and not in cells
        return []
    # In a project lab, a generated last cell marks the required classes as answers. Treat that cell as
    # executed, so that `unsaved` detects edits to those classes.
    generated = [ExecutedCell(cell, when=None) for cell in project_code.cells[-1:]]
    return [*executed, *generated]
