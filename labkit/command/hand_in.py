"""``hand_in()`` and ``labkit hand-in``: create a lab's submission ZIP, and check the answers in it.

``hand_in_notebooks`` chooses one of the student's *copies* of each notebook, and ``hand_in_checks`` checks
them. The ZIP is written before the checks run, so that the student has it even if they never finish. It is
then written again with their results.

In this module, `current` is the notebook in which ``hand_in()`` was called, or None on the command line.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from labkit.command.hand_in_checks import HandInChecker, print_warnings
from labkit.command.hand_in_notebooks import Copy, LabNotebooks
from labkit.command.update.files import write
from labkit.command.work_folder import WorkFolder, lab_of_notebook, work_folder
from labkit.loading.statements import parsed
from labkit.nodes import breakpoints
from labkit.nodes.plain import counted
from labkit.notebook.course.cells import Cell, answered_in, lab_in
from labkit.notebook.course.lab import CourseError, Lab, current_lab_id, is_in_package, is_strict, lab_at
from labkit.notebook.display.shell import notebook_file, notebook_shell
from labkit.notebook.program.exercise import current_code, recorder
from labkit.notebook.program.hand_in_file import ARCHIVE_BYTES_MAX, Member, Results, packed
from labkit.notebook.program.newer_syntax import OLDEST, RUNNING
from labkit.notebook.program.project import project_of
from labkit.notebook.program.warnings import Ran, unsaved
from labkit.notebook.saving import without_widget_state

NEWER_PYTHON = (
    f"You use Python 3.{RUNNING}. Methods that are newer than 3.{OLDEST} may get no warning here, but fail "
    "in a grader with an older Python. Ask your instructor which version grades your work."
)
LAB_ARGUMENT = re.compile(r"(?:lab ?)?(?P<number>\d\d?)[a-z]?(?:_\w+)?", re.IGNORECASE)
"""A way to name a lab, such as "9", "lab 09", "09b" or "09_raft"."""

Argument = str | int | os.PathLike[str]


class HandInError(CourseError):
    """The submission could not be created or checked. Notebooks show the message without a traceback."""

    def _render_traceback_(self) -> list[str]:
        return [str(self)]


def hand_in(*what: Argument, to: str | os.PathLike[str] | None = None, budget: str = "public") -> None:
    """Create a lab's submission ZIP, and show which of its exercises pass the public checks.

    The archive contains the last saved versions of the lab's notebooks, so save them first. A project's
    ``.py`` file and the modules that it imports are embedded in its notebook. The archive also records the
    versions of Python and labkit and the results, so that your instructor sees if the grader disagrees.

    By default, the current notebook's lab is used. Pass a lab number to select another lab, or notebook file
    names to choose among several copies. `to` is the destination file or folder, and defaults to the lab's
    folder. ``budget="small"`` makes the checks faster but less thorough.
    """
    if is_strict():
        print("hand_in() does nothing while a notebook is being graded.")
        return
    try:
        write_and_check(what, Path(to) if to is not None else None, budget)
    except (CourseError, ValueError, OSError) as error:
        raise HandInError(str(error)) from None


@breakpoints.ignored()
def write_and_check(what: Sequence[Argument], to: Path | None, budget: str) -> int:
    """Write the submission ZIP and run the public checks. Return 0 if they all pass, and 1 otherwise."""
    if budget not in ("small", "public"):
        raise ValueError(f'budget={budget!r} is not valid; use "public" or "small"')
    shell = notebook_shell()
    current = notebook_file(shell) if shell else None
    arguments = _parse_arguments(what)
    work = _find_work(arguments, current)
    lab = work.lab
    notebooks = LabNotebooks(lab, work.folder)
    copies = _choose_copies(work, notebooks, arguments.notebooks, current)

    archive = _write_archive(lab, copies, to or work.folder, results={})
    _print_contents(lab, copies, archive)
    notebooks.warnings.extend(dict.fromkeys(notebooks.document(copies).warnings()))
    print_warnings(notebooks.warnings)

    is_blank = _is_blank(lab, copies)
    interruption = "" if is_blank else " The file is complete, so you can interrupt this."
    print(f"\nChecking the saved answers.{interruption}", flush=True)
    checker = HandInChecker(notebooks, copies, budget)
    try:
        checker.run()
    finally:  # also record the results of an interrupted run
        with suppress(CourseError):  # the file is valid without them
            _write_archive(lab, copies, archive, checker.results)

    total = sum(len(notebooks.graded(name)) for name in notebooks.questions)
    if not total:
        print("\nNothing in this lab is graded.")
        return 0
    print(f"\n{checker.passed} of {total} pass the public checks. The grader also runs hidden checks.")
    if is_blank:
        print(_no_work_message(work, archive))
    else:
        if RUNNING > OLDEST:
            print(NEWER_PYTHON)
        print(_upload_message(archive, len(notebooks.warnings)))
    return 1 if checker.passed < total else 0


@dataclass
class _HandInArguments:
    """The student's arguments, sorted by their meaning. One argument may add to several lists."""

    lab_ids: list[str] = field(default_factory=list)
    """The labs that the arguments belong to, with "" for a notebook of an unknown lab."""
    notebooks: list[Path] = field(default_factory=list)
    """The copies that the student chose by name."""
    places: list[Path] = field(default_factory=list)
    """The files and folders at which the search for the student's work starts."""


def _parse_arguments(values: Sequence[Argument]) -> _HandInArguments:
    arguments = _HandInArguments()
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


def _find_work(arguments: _HandInArguments, current: Path | None) -> WorkFolder:
    """Return the folder of the lab to hand in.

    The lab is inferred from the arguments, or else from the executed cells, or else from the working
    directory.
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
    if current:
        places.append(current)
    return work_folder(lab_id, places)


def _choose_copies(
    work: WorkFolder, notebooks: LabNotebooks, named: Sequence[Path], current: Path | None
) -> list[Copy]:
    """Return the notebooks to hand in. Raise CourseError if the work is missing, unusable or unsaved."""
    copies = notebooks.choose(named, current)
    if not copies:
        raise _refusal(work, "No hand-in file was written.", *notebooks.warnings)
    if not (named or current):
        notebooks.warnings.extend(work.other_work())
    for copy in copies:
        if copy.program and not copy.program.cells:
            raise _refusal(work, f"No hand-in file was written: {copy.program.problem}")
    _refuse_unsaved_edits(work.lab, copies, current, is_chosen_by_name=bool(named))
    return copies


def _refusal(work: WorkFolder, *reasons: str) -> CourseError:
    """Return an error that also points out an earlier ZIP, which the student might take for a new one."""
    lines = list(reasons)
    for path in work.folder.glob(_archive_name(work.lab)):
        lines.append(f"{path.name} is from an earlier hand-in, written {_age(path)}.")
    return CourseError("\n".join(lines))


def _archive_name(lab: Lab) -> str:
    return f"lab{lab.id}-hand-in.zip"


def _print_contents(lab: Lab, copies: Sequence[Copy], archive: Path) -> None:
    print(f"Wrote {archive}")
    for copy in copies:
        origin = "" if copy.path.name == copy.name else f", from {copy.path.name}"
        print(f"  {copy.name}{origin}, saved {_age(copy.path)}")
        for name in _embedded_files(lab, copy):
            file = copy.path.with_name(name)
            version = f"saved {_age(file)}" if file.exists() else "as embedded earlier"
            print(f"  {file.name}, {version}")


def _is_blank(lab: Lab, copies: Sequence[Copy]) -> bool:
    """Whether the lab asks for code, and the notebooks have only the starter code."""
    if project_of(lab):
        return all(copy.program and copy.program.unwritten for copy in copies)

    exercise_cells = []
    for copy in copies:
        exercise_cells += [cell for cell in copy.cells if answered_in(cell.source)]
    if not exercise_cells or any(map(_has_syntax_error, exercise_cells)):
        return False
    return not any(copy.answers for copy in copies)


def _has_syntax_error(exercise_cell: Cell) -> bool:
    statements = parsed(exercise_cell.source).statements
    return not statements


def _no_work_message(work: WorkFolder, archive: Path) -> str:
    return (
        f"No work was found in {work.folder}, so {archive.name} has only the starter code. "
        "Save your files, or change to the folder that has them, and hand in again."
    )


def _upload_message(archive: Path, warnings: int) -> str:
    see_above = f" Read the {counted(warnings, 'warning')} above first." if warnings else ""
    return f"Upload {archive.name}; nothing has been submitted yet.{see_above}"


def _embedded_files(lab: Lab, copy: Copy) -> list[str]:
    """Return the names of a project's Python files that are handed in with this notebook."""
    if not copy.program:
        return []
    project = project_of(lab)
    if not project:
        return []
    names = [module.name for module in copy.program.modules]
    if copy.program.file_text:
        names.insert(0, project.file)
    return names


def _refuse_unsaved_edits(
    lab: Lab, copies: Sequence[Copy], current: Path | None, is_chosen_by_name: bool
) -> None:
    """Raise CourseError if the kernel has run an edited answer that is not in the saved notebook yet."""
    executed = recorder.executed()
    if lab_in(ran.cell for ran in executed) != lab.id:
        return
    chosen_paths = [copy.path for copy in copies]
    if current is not None and is_chosen_by_name and current.resolve() not in chosen_paths:
        return

    files = [current] if current else chosen_paths
    if edit := unsaved(_cells_to_compare(lab, executed), files):
        raise CourseError(
            f"This notebook has unsaved changes to {edit}, so no hand-in file was written. "
            "Save it with Ctrl+S (Cmd+S on a Mac), then run this cell again."
        )


def _cells_to_compare(lab: Lab, executed: Sequence[Ran]) -> Sequence[Ran]:
    """Return the cells whose answers must also be in the saved notebook."""
    project_code = current_code(lab)
    if not project_code:
        return executed
    if project_code.file_text:  # the program is in a file, and not in cells
        return []
    # In a project lab, a generated last cell marks the required classes as answers. Treat that cell as
    # executed, so that `unsaved` detects edits to those classes.
    generated = [Ran(cell, None) for cell in project_code.cells[-1:]]
    return [*executed, *generated]


def _write_archive(lab: Lab, copies: Iterable[Copy], to: Path, results: Mapping[str, Results]) -> Path:
    """Write the ZIP to the file or folder `to`, and return its path."""
    target = to.expanduser().absolute()
    if target.is_dir():
        target /= _archive_name(lab)
    if target.suffix.lower() != ".zip":
        raise CourseError(f"{target} is neither a folder nor a name that ends in .zip. Nothing was written.")
    if is_in_package(target):
        raise CourseError(f"{target} is inside the installed package. Name another folder with to= or --to.")

    members = (Member(copy.name, copy.path.name, without_widget_state(copy.data)) for copy in copies)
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


def _age(path: Path) -> str:
    seconds = max(0, int(time.time() - path.stat().st_mtime))
    for unit, length in (("day", 86_400), ("hour", 3_600), ("minute", 60)):
        if seconds >= length:
            return f"{counted(seconds // length, unit)} ago"
    return f"{counted(seconds, 'second')} ago"
