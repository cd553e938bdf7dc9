"""Recognize students' home directories, as on a JupyterHub, and list the lab files in them.

For example, ``/home/ada`` is a home directory, and ``/home/ada/distributed-systems`` is a copy of the course
if it contains ``.labkit`` and ``labs/``. The search for it looks at names alone, and opens no file.

Nothing was uploaded, so the time when a file was last written (`changed`) serves as its submission time.
"""

import os
import re
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from grading.classroom.reading.program_files import python_files
from grading.lms.downloads.files import File, is_ignored
from grading.lms.downloads.safe_reading import read_regular_file
from labkit.course.files.lab_contents import PROJECT_FILE

COURSE_DEPTH_MAX = 3
"""The maximum depth of the course folder below a home directory."""
LOGIN_FILES = (".bashrc", ".bash_profile", ".profile", ".zshrc")
JUPYTER_DATA = ".local/share/jupyter"
"""A Jupyter server creates this folder in its user's home directory."""
JUPYTER_SETTINGS = (".jupyter", ".ipython")
"""These folders are weaker evidence of a home directory, because a repository may have them too."""
SHARED_FOLDER = re.compile(r"_shared.*|shared(?:[-_](?:public|readonly|readwrite))?|lost\+found")
HOMES_FOLDER = re.compile(r"(?i)homes?\d*|users")
"""Matches the usual names of a folder that contains home directories."""

LAB_NUMBER = re.compile(r"\d\d(?=_)")


def is_lab(folder: Path) -> bool:
    """Return True if the folder has a lab's settings and given code, whatever its name."""
    return os.path.exists(folder / "lab.toml") and any(folder.glob("given*"))


def _has_state(folder: Path) -> bool:
    return os.path.exists(folder / ".labkit") and is_folder(folder / "labs")


def _has_labs(folder: Path) -> bool:
    return is_folder(folder / "labs") and any(map(is_lab, subfolders(folder / "labs")))


def course_copies(
    folder: Path, depth: int = COURSE_DEPTH_MAX, is_course: Callable[[Path], bool] = _has_state
) -> list[Path]:
    """Return the copies of the course that are 1 to `depth` levels below `folder`."""
    copies = []
    for inner in subfolders(folder) if depth else ():
        copies += [inner] if is_course(inner) else course_copies(inner, depth - 1, is_course)
    return copies


def courses_in_home(home: Path) -> list[Path]:
    """Return the copies of the course in a home directory, including Git clones that lack ``.labkit``."""
    copies = course_copies(home, is_course=lambda folder: _has_state(folder) or _has_labs(folder))
    return [home, *copies] if _has_labs(home) else copies


def _has_user_files(folder: Path) -> bool:
    return any(os.path.lexists(folder / name) for name in (*LOGIN_FILES, JUPYTER_DATA))


def is_home(folder: Path) -> bool:
    """Return True if the folder itself shows that it is a user's home directory."""
    if _has_user_files(folder):
        return True
    has_jupyter_settings = any(os.path.lexists(folder / name) for name in JUPYTER_SETTINGS)
    if has_jupyter_settings or HOMES_FOLDER.fullmatch(folder.parent.name):
        return _looks_like_home(folder, [course for course in courses_in_home(folder) if course != folder])
    has_own_user = folder.lstat().st_uid != folder.parent.lstat().st_uid
    return has_own_user and _looks_like_home(folder, course_copies(folder))


def holds_only_homes(source: Path, homes: Collection[Path], others: Collection[Path]) -> bool:
    """Return True if the `others` in the folder `source` are home directories too, like its `homes`."""
    if not homes:
        return False
    return bool(HOMES_FOLDER.fullmatch(source.name)) or len(homes) > sum(map(_may_be_upload, others))


def _may_be_upload(folder: Path) -> bool:
    return any(any(folder.glob(pattern)) for pattern in ("*.ipynb", "*.zip", "*/*.ipynb"))


def is_shared(folder: Path) -> bool:
    """Return True for a folder among the home directories that is no user's, such as ``_shared``."""
    return bool(SHARED_FOLDER.fullmatch(folder.name)) and not _has_user_files(folder)


def _looks_like_home(folder: Path, courses: list[Path]) -> bool:
    """Return True if the folder looks like one user's home directory.

    A folder qualifies if it contains exactly one copy of the course, or has a copy as a direct child. Several
    copies at deeper levels suggest that the folder holds the work of a whole class.
    """
    return len(courses) == 1 or has_course_as_child(folder, courses)


def has_course_as_child(folder: Path, courses: list[Path]) -> bool:
    """Return True if one of these copies of the course is directly in `folder`."""
    return any(course.parent == folder for course in courses)


def is_folder(path: Path) -> bool:
    """Return True for a real folder, but not for a link to one."""
    return os.path.isdir(path) and not os.path.islink(path)


def subfolders(folder: Path) -> list[Path]:
    """Return the subfolders that are not hidden or tool-generated, or [] if `folder` cannot be read."""
    try:
        return sorted(path for path in folder.iterdir() if not is_ignored(path.name) and is_folder(path))
    except OSError:
        return []


def unreadable_folders(home: Path) -> dict[Path, str]:
    """Return the folders in a home that may hold lab files but cannot be read, each with the reason."""
    courses = courses_in_home(home)
    searched = level = [home]
    for _ in range(COURSE_DEPTH_MAX):
        level = [
            inner for outer in level if outer == home or outer not in courses for inner in subfolders(outer)
        ]
        searched = searched + level
    for labs in filter(is_folder, [folder / "labs" for folder in searched]):
        searched = [*searched, labs, *subfolders(labs)]

    reasons = {}
    for folder in searched:
        try:
            os.scandir(os.path.join(folder, os.curdir)).close()  # needs the rights to list and to enter it
        except OSError as error:
            reasons[folder] = error.strerror or "it cannot be read"
    return reasons


def lab_files_in_home(home: Path, only: str = "") -> Iterator[File]:
    """Yield the files ``COURSE/labs/NN_name/*.ipynb`` and a project's ``*.py``, and nothing else.

    If `only` is a lab number, the files of other labs are left out.
    """
    for course in courses_in_home(home):
        # The top folder of a volume may belong to root (0), although its user owns the contents.
        required_owner = home.lstat().st_uid or course.lstat().st_uid
        for lab in subfolders(course / "labs"):
            for path in _lab_files(lab, only):
                read = partial(read_regular_file, path, required_owner)
                yield File(path.relative_to(home.parent).parts, read, changed=_changed(path))


def _lab_files(lab: Path, only: str) -> list[Path]:
    number = LAB_NUMBER.match(lab.name)
    notebooks = sorted(lab.glob("[!.]*.ipynb"))
    if not number and not is_lab(lab):  # it may be another course's, so take only copies of lab notebooks
        known_names = {path.name for path in lab.parent.glob("[0-9][0-9]_*/*.ipynb")}
        return [path for path in notebooks if path.name[0].isdigit() and path.name in known_names]
    if number and only not in ("", number[0]):  # it may still hold a misplaced notebook
        return [path for path in notebooks if not path.name.startswith(number[0])]
    programs = python_files(lab) if os.path.lexists(lab / PROJECT_FILE) else []
    return [*notebooks, *programs]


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
