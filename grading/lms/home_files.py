"""List the lab files in a student's home directory, as on a JupyterHub.

Nothing was uploaded, so the time when a file was last written (`changed`) serves as its submission time.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from grading.classroom.program_files import python_files
from grading.lms.files import File
from grading.lms.homes import subfolders
from grading.lms.safe_reading import read_regular_file
from labkit.notebook.program.project import PROJECT_FILE


def lab_files_in_home(home: Path, courses: Iterable[Path]) -> Iterator[File]:
    """Yield the files ``COURSE/labs/NN_name/*.ipynb`` and a project's ``*.py``, and nothing else."""
    for course in courses:
        for lab in subfolders(course / "labs"):
            programs = python_files(lab) if os.path.lexists(lab / PROJECT_FILE) else []
            notebooks = sorted(lab.glob("[!.]*.ipynb"))
            for path in [*notebooks, *programs]:
                required_owner = home.lstat().st_uid
                read = partial(read_regular_file, path, required_owner)
                yield File(path.relative_to(home.parent).parts, read, changed=_changed(path))


def as_if_in_home(file: File, source: Path) -> File:
    """For a file in what seems a copied home directory, use its ctime as the submission time, and warn."""
    doubt = "its time is when the file was last written here, which is wrong for a copy; list it in --times"
    try:
        return replace(file, changed=_changed(source.joinpath(*file.parts)), doubt=doubt)
    except OSError:
        return file


def _changed(path: Path) -> datetime:
    """Return the file's ctime. A student can set the modification time, but not the ctime."""
    return datetime.fromtimestamp(path.lstat().st_ctime, UTC)
