"""``labkit lab [FOLDER]``: copy or update the course in a folder, and open it in JupyterLab."""

from __future__ import annotations

import argparse
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from labkit.command.server import ENVIRONMENT, FIRST_PAGE, arguments
from labkit.command.server import start as _open
from labkit.command.update.folder import (
    BACKUPS,
    installed_version,
    learners_files,
    renew,
    require_kit_for,
    update,
)
from labkit.command.update.notices import Notice
from labkit.notebook.course.folder import has_record, is_course, lab_folders, uses_labkit
from labkit.notebook.course.lab import (
    COURSE,
    PACKED,
    CourseError,
    Lab,
    course_around,
    lab_around,
    lab_at,
    renamed_course,
)
from labkit.notebook.course.lab_files import notebooks_of
from labkit.notebook.course.minimum_kit import kit_problem

__all__ = ["ENVIRONMENT", "FIRST_PAGE", "arguments", "main"]

LINES_MAX = 10
"""The maximum number of routine update messages to print. The rest are summarized as a count."""


def main(argv: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    given, rest = _parser().parse_known_args(argv)
    named, options = _split(rest)
    lab = lab_at(Path(named).resolve()) if named else lab_around(Path.cwd())
    if lab and lab.is_standalone and not given.fresh:
        return _open_standalone(lab, options)
    folder, source = _folder(named, given.fresh), course_source(given.source)
    # The course folder that was found is the instructor's handout itself. Use a separate folder, because
    # downloading the next handout would overwrite the learner's work.
    if folder == source != _source() and not named:
        folder = (source.parent if Path.cwd().is_relative_to(source) else Path.cwd()) / COURSE
    has_labs_to_open = is_course(folder) and not given.fresh
    if has_labs_to_open and (problem := kit_problem(source)):
        print(f"{folder} is opened without an update. {problem}", flush=True)
        return _open(folder / "labs", options)
    require_kit_for(source)
    if (folder / "grading" / "__main__.py").exists():  # a clone is updated with git
        if given.fresh:
            raise CourseError(f"{folder} is a clone. To reset the notebook, run: git restore {given.fresh}")
    elif _is_our_copy(source, folder):
        _update(source, folder, downgrade=given.downgrade)
    elif has_labs_to_open:
        print(f"{folder} has labs from another course, so it is opened without an update.", flush=True)
    else:
        _require_no_conflict(source, folder)
        _update(source, folder, downgrade=False)
    if given.fresh:
        print(renew(source, folder, given.fresh))
        return 0
    if problem := kit_problem(folder):
        print(problem, flush=True)
    return _open(folder / "labs", options)


def _open_standalone(lab: Lab, options: Sequence[str]) -> int:
    print(f"{lab.folder} is a copy of lab {lab.id} outside the course, so it is opened without an update.")
    page = next((path.name for path in notebooks_of(lab.id, lab.folder)), "")
    return _open(lab.folder, options, page)


def course_source(named: Path | None = None) -> Path:
    """Return the folder to copy the course from: `named`, LABKIT_SOURCE or the installed course.

    The first of these that is set is used.
    """
    chosen = named or os.environ.get("LABKIT_SOURCE")
    source = Path(chosen or _source()).resolve()
    labs = [lab for lab in lab_folders(source) if not chosen or uses_labkit(lab)]
    if not labs:  # updating from an empty source would delete the labs' code from the learner's folder
        raise CourseError(
            f"{source} has no labs that you can read, so nothing was changed. "
            "The source (--from or LABKIT_SOURCE) must be the folder that contains the course's labs/."
        )
    return source


def checked_update(source: Path, folder: Path) -> Iterator[Notice]:
    """Copy or update the course in `folder`, unless that would mix it with unrelated files."""
    require_kit_for(source)
    if not _is_our_copy(source, folder):
        _require_no_conflict(source, folder)
    return update(source, folder, installed_version())


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="labkit lab",
        usage="labkit lab [FOLDER] [--from HANDOUT] [--fresh NOTEBOOK] [--downgrade] [JupyterLab options]",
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
    return parser


def _split(words: Sequence[str]) -> tuple[str, list[str]]:
    """Separate the FOLDER argument from JupyterLab's arguments, which may come before or after it."""
    for index, word in enumerate(words):
        if word.startswith("-"):
            continue
        if index == 0 or not (_takes_value(words[index - 1]) or os.path.isfile(word)):
            return word, [*words[:index], *words[index + 1 :]]
    return "", list(words)


def _takes_value(option: str) -> bool:
    """Return whether `option` takes the next argument as its value, as in ``--port 8899``."""
    if not option.startswith("-") or "=" in option or option == "--":
        return False
    from jupyterlab.labapp import LabApp

    flags = {name for key in LabApp().flags for name in ([key] if isinstance(key, str) else key)}
    return option.lstrip("-") not in flags


def _folder(named: str, fresh: Path | None) -> Path:
    """Choose the course folder: `named`, or else an existing copy, or else a new folder.

    The search for an existing copy starts from the folder of `fresh` (the notebook passed to ``--fresh``),
    and then from the current directory.
    """
    if named:
        return Path(named).resolve()
    found = course_around(*([fresh.parent] if fresh else []), Path.cwd()) or renamed_course(Path.cwd())
    if found is None and fresh:
        raise CourseError(f"{fresh.absolute()} is not in a course folder. Give the notebook's full path.")
    return (found or Path.cwd() / COURSE).resolve()


def _is_our_copy(source: Path, folder: Path) -> bool:
    """Return whether `folder` is a copy of the course in `source`, made by ``labkit lab`` or by hand."""
    labs, ours = lab_folders(folder), {lab.name for lab in lab_folders(source)}
    return has_record(folder) or (all(map(uses_labkit, labs)) and any(lab.name in ours for lab in labs))


def _require_no_conflict(source: Path, folder: Path) -> None:
    """Raise CourseError if copying the course would mix it with unrelated files."""
    labs = folder / "labs"
    found = sorted(path for path in labs.iterdir() if not path.name.startswith(".")) if labs.is_dir() else []
    found += [folder / name for name in learners_files(source) if os.path.lexists(folder / name)]
    if found:
        raise CourseError(
            f"{folder} is not a copy of this course, and it already contains "
            f"{found[0].relative_to(folder)}. Nothing was changed. Name a new folder: labkit lab FOLDER"
        )


def _update(source: Path, folder: Path, *, downgrade: bool) -> None:
    if folder == source:  # nothing to copy
        return
    is_new, routine, backed_up = not (folder / "labs").exists(), 0, False
    if not is_new:
        print(f"The course is in {folder}", flush=True)
    try:
        for notice in update(source, folder, installed_version(), downgrade=downgrade):
            routine += notice.routine
            backed_up |= notice.backed_up
            if not notice.routine or routine <= LINES_MAX:
                print(notice.text, flush=True)
    except OSError as error:
        raise CourseError(
            f"The course cannot be written to {folder} ({error.strerror}). Name a folder: labkit lab FOLDER"
        ) from error
    if routine > LINES_MAX:
        print(f"and {routine - LINES_MAX} more notebooks added or updated", flush=True)
    if backed_up:
        print(f"The previous versions are in {folder / BACKUPS}")
        print("If an updated notebook is open, choose File > Reload Notebook from Disk.", flush=True)
    if is_new:
        print(f"The course is now in {folder}", flush=True)


def _source() -> Path:
    """Return the default source: the course inside the installed package, or else the clone's root."""
    return PACKED if PACKED.exists() else PACKED.parents[1]
