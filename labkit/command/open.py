"""``labkit lab [FOLDER]``: copy or update the course in a folder, and open it in JupyterLab.

The course is copied from `source`, the installed course or a handout, to `folder`. If its labs are too old
or too new for the installed labkit, nothing is copied.
"""

import argparse
import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from labkit.command.server import start as _open
from labkit.course.files.folder import has_record, is_course, lab_folders, uses_labkit
from labkit.course.files.lab import lab_around, lab_at
from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import notebooks_of
from labkit.course.files.location import COURSE, course_around, installed_course, renamed_course
from labkit.course.files.minimum_kit import kit_problem, lab_problem
from labkit.course.update.course_files import learners_files
from labkit.course.update.folder import installed_version, renew, require_kit_for, update
from labkit.course.update.folder_update import BACKUPS
from labkit.course.update.notices import Notice
from labkit.support.errors import CourseError

ROUTINE_NOTICES_MAX = 10
"""The maximum number of routine update messages to print. The rest are summarized as a count."""


def main(argv: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    options = parse_options(argv)
    lab = lab_at(Path(options.folder).resolve()) if options.folder else lab_around(Path.cwd())
    if lab and lab.is_standalone and not options.fresh:  # one lab's folder, copied out of the course
        if options.copy_only:
            raise CourseError(
                f"{lab.folder} is a copy of lab {lab.id} outside the course, so it cannot be updated."
            )
        return _open_standalone(lab, options.for_jupyter)

    folder = choose_folder(options.folder, options.fresh)
    source = course_source(options.source)
    if not options.folder:
        folder = _apart_from_handout(folder, source)

    if options.fresh:
        _reset_notebook(source, folder, options.fresh, downgrade=options.downgrade)
        return 0
    if options.copy_only:
        _copy_only(source, folder, downgrade=options.downgrade)
        return 0
    _prepare_course(source, folder, downgrade=options.downgrade)
    return _open(folder / "labs", options.for_jupyter)


def _prepare_course(source: Path, folder: Path, *, downgrade: bool) -> None:
    """Copy or update the course, or say why the existing labs are opened as they are."""
    has_labs = is_course(folder)
    if has_labs and (problem := kit_problem(source)):
        print(f"{folder} is opened without an update. {problem}", flush=True)
        return
    require_kit_for(source)

    if is_clone(folder):
        pass  # a clone of the course's repository is updated with Git
    elif has_labs and not is_copy_of_source(source, folder):
        print(f"{folder} has labs from another course, so it is opened without an update.", flush=True)
    else:
        _copy_or_update(source, folder, downgrade=downgrade)
        return

    if problem := kit_problem(folder):
        print(problem, flush=True)


def _copy_only(source: Path, folder: Path, *, downgrade: bool) -> None:
    """Carry out ``--copy-only``. A folder that cannot be updated is an error, since nothing else happens."""
    require_kit_for(source)
    if is_clone(folder):
        raise CourseError(f"{folder} is a clone. To update it, run: git pull")
    _copy_or_update(source, folder, downgrade=downgrade)
    if not kit_problem(folder):  # otherwise the update has said what to do
        print(f"Open {folder / 'labs'} in your editor, with the kernel {sys.executable}")


def _reset_notebook(source: Path, folder: Path, notebook: Path, *, downgrade: bool) -> None:
    """Carry out ``--fresh``: update the course, then replace `notebook` with an unedited copy."""
    require_kit_for(source)
    if is_clone(folder):
        raise CourseError(f"{folder} is a clone. To reset the notebook, run: git restore {notebook}")
    _copy_or_update(source, folder, downgrade=downgrade)
    if kit_problem(folder):  # the update has said what to do
        raise CourseError(f"{notebook.name} was not replaced.")
    print(renew(source, folder, notebook))


def _copy_or_update(source: Path, folder: Path, *, downgrade: bool) -> None:
    if is_copy_of_source(source, folder):
        _update(source, folder, downgrade=downgrade)
    else:
        require_no_conflict(source, folder)
        _update(source, folder, downgrade=False)


def _apart_from_handout(folder: Path, source: Path) -> Path:
    """Return `folder`, or a separate course folder if it is the instructor's handout itself.

    Work inside the handout would be overwritten when the learner downloads the next one.
    """
    is_handout = folder == source and source != installed_course()
    if not is_handout:
        return folder
    if Path.cwd().is_relative_to(source):
        return source.parent / COURSE
    return Path.cwd() / COURSE


def _open_standalone(lab: Lab, options: Sequence[str]) -> int:
    print(f"{lab.folder} is a copy of lab {lab.id} outside the course, so it is opened without an update.")
    if problem := lab_problem(lab.folder, course=None):
        print(problem, flush=True)
    first_notebook = next((path.name for path in notebooks_of(lab.id, lab.folder)), "")
    return _open(lab.folder, options, first_notebook)


def course_source(named: Path | None = None) -> Path:
    """Return the folder to copy the course from: `named`, LABKIT_SOURCE or the installed course.

    The first of these that is set is used.
    """
    custom_source = named or os.environ.get("LABKIT_SOURCE")
    source = Path(os.path.expanduser(custom_source or installed_course())).resolve()
    labs = [lab for lab in lab_folders(source) if not custom_source or uses_labkit(lab)]
    if not labs:  # updating from an empty source would delete the labs' code from the learner's folder
        raise CourseError(
            f"{source} has no labs that you can read, so nothing was changed. "
            "The source (--from or LABKIT_SOURCE) must be the folder that contains the course's labs/."
        )
    return source


def checked_update(source: Path, folder: Path) -> Iterator[Notice]:
    """Copy or update the course for ``singleuser``, unless that would mix it with unrelated files."""
    require_kit_for(source)
    if not is_copy_of_source(source, folder):
        require_no_conflict(source, folder)
    return update(source, folder, installed_version())


def _update(source: Path, folder: Path, *, downgrade: bool) -> None:
    """Copy or update the course, and tell the learner what has changed."""
    if folder == source:  # nothing to copy
        return
    is_new = not (folder / "labs").exists()
    if not is_new:
        print(f"The course is in {folder}", flush=True)

    routine_count = 0
    backed_up = False
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        for notice in update(source, folder, installed_version(), downgrade=downgrade):
            routine_count += notice.routine
            backed_up |= notice.backed_up
            if not notice.routine or routine_count <= ROUTINE_NOTICES_MAX:
                print(notice.text, flush=True)
    except OSError as error:
        raise CourseError(
            f"The course cannot be written to {folder} ({error.strerror}). Name a folder: labkit lab FOLDER"
        ) from error

    if routine_count > ROUTINE_NOTICES_MAX:
        print(f"and {routine_count - ROUTINE_NOTICES_MAX} more notebooks added or updated", flush=True)
    if backed_up:
        print(f"The previous versions are in {folder / BACKUPS}")
        print("If an updated notebook is open, choose File > Reload Notebook from Disk.", flush=True)
    if is_new:
        print(f"The course is now in {folder}", flush=True)


# -- Parsing the arguments -------------------------------------------------------------------------


class OpenOptions(NamedTuple):
    """The parsed command line."""

    folder: str
    """The folder that the user named, or ""."""
    source: Path | None
    fresh: Path | None
    """The notebook to reset."""
    downgrade: bool
    for_jupyter: list[str]
    copy_only: bool = False


def parse_options(argv: Sequence[str]) -> OpenOptions:
    """Parse the words after ``labkit lab``.

    They are mixed with arguments for JupyterLab.
    In ``labkit lab --port 8899 course --downgrade``, the folder is "course", and JupyterLab gets the port.
    """
    options, other_words = _parser().parse_known_args(argv)
    folder, for_jupyter = _split_folder_argument(other_words)
    if options.copy_only and for_jupyter:
        raise CourseError(f"--copy-only starts no server, so it cannot use: {' '.join(for_jupyter)}")
    return OpenOptions(
        folder, options.source, options.fresh, options.downgrade, for_jupyter, options.copy_only
    )


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="labkit lab",
        usage="labkit lab [FOLDER] [--from HANDOUT] [--fresh NOTEBOOK] [--downgrade] "
        "[--copy-only | JupyterLab options]",
        description="Copy the course to FOLDER, or update it there, and open it in JupyterLab. Without "
        f"FOLDER, use the course in, above or directly below the current directory, or create ./{COURSE}. "
        "An update keeps your work and first backs up each notebook that it changes.",
        allow_abbrev=False,
    )
    parser.add_argument(
        "--from",
        dest="source",
        type=Path,
        metavar="HANDOUT",
        help="copy from an instructor's handout (default: LABKIT_SOURCE, or the installed course)",
    )
    parser.add_argument(
        "--fresh",
        type=Path,
        metavar="NOTEBOOK",
        help="replace this notebook with a fresh copy, keep yours next to it, and exit",
    )
    parser.add_argument(
        "--downgrade", action="store_true", help="update the folder even if a newer labkit wrote it"
    )
    parser.add_argument(
        "--copy-only", action="store_true", help="copy or update the course, but do not start JupyterLab"
    )
    return parser


def _split_folder_argument(words: Sequence[str]) -> tuple[str, list[str]]:
    """Separate the FOLDER argument from JupyterLab's arguments, which may come before or after it."""
    for index, word in enumerate(words):
        if word.startswith("-"):
            continue
        is_for_jupyter = index > 0 and (_takes_value(words[index - 1]) or os.path.isfile(word))
        if not is_for_jupyter:
            return word, [*words[:index], *words[index + 1 :]]
    return "", list(words)


def _takes_value(option: str) -> bool:
    """Return whether `option` takes the next argument as its value, as in ``--port 8899``."""
    if not option.startswith("-") or "=" in option or option == "--":
        return False
    from jupyterlab.labapp import LabApp

    flags: set[str] = set()
    for spelling in LabApp().flags:
        if isinstance(spelling, str):
            flags.add(spelling)
        else:  # a tuple of aliases
            flags.update(spelling)
    return option.lstrip("-") not in flags


# -- Choosing the course folder --------------------------------------------------------------------


def choose_folder(named: str, fresh: Path | None) -> Path:
    """Choose the course folder: `named`, or else an existing copy, or else a new folder.

    The search for an existing copy starts from the folder of `fresh` (the notebook passed to ``--fresh``),
    and then from the current directory.
    """
    if named:
        return Path(named).resolve()
    places = [Path.cwd()]
    if fresh:
        places.insert(0, fresh.parent)
    existing = course_around(*places) or renamed_course(Path.cwd())
    if existing is None and fresh:
        raise CourseError(f"{fresh.absolute()} is not in a course folder. Give the notebook's full path.")
    return (existing or Path.cwd() / COURSE).resolve()


def is_clone(folder: Path) -> bool:
    """Return whether `folder` is a clone of the course's repository, which is updated with Git."""
    return (folder / "grading" / "__main__.py").exists()


def is_copy_of_source(source: Path, folder: Path) -> bool:
    """Return whether `folder` is a copy of the course in `source`, made by ``labkit lab`` or by hand."""
    labs = lab_folders(folder)
    source_names = {lab.name for lab in lab_folders(source)}
    if has_record(folder):  # only labkit writes the update record
        return True
    return all(map(uses_labkit, labs)) and any(lab.name in source_names for lab in labs)


def require_no_conflict(source: Path, folder: Path) -> None:
    """Raise CourseError if copying the course would mix it with unrelated files."""
    labs = folder / "labs"
    conflicts = []
    if labs.is_dir():
        conflicts += sorted(path for path in labs.iterdir() if not path.name.startswith("."))
    conflicts += [folder / name for name in learners_files(source) if os.path.lexists(folder / name)]
    if conflicts:
        raise CourseError(
            f"{folder} is not a copy of this course, and it already contains "
            f"{conflicts[0].relative_to(folder)}. Nothing was changed. Name a new folder: labkit lab FOLDER"
        )
