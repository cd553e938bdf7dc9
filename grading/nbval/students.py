"""Find the students among pytest's arguments, before the nbval plugin grades their notebooks.

For example, ``pytest --nbval-lax class/`` with ``class/ada/lab.ipynb`` and ``class/ben.ipynb`` has the
students "ada" and "ben". The names come from ``guess_students``, which ``collect`` also uses. Three
corrections follow:

1. If the whole folder is one person's work, the student is named after that folder.
2. A subfolder that seems to hold several people's copies of a notebook does not count as one student.
3. A notebook that still has no student is graded under a name made from its path.

A guess that may be wrong is flagged. ``upload.problem`` says why the path is unclear, whereas
``content(upload).problem`` says why the file is unreadable.
"""

import os
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from grading.classroom.reading.hand_in_archives import ExtractionFolder
from grading.content.course import CourseLab
from grading.lms.attribution.folder_names import without_versions
from grading.lms.attribution.layouts import attribute as guess_students
from grading.lms.attribution.named_folders import ADVICE
from grading.lms.attribution.uploads import Upload, has_copies, listed
from grading.lms.collecting.upload_details import content
from grading.lms.downloads.contents import Examiner
from grading.lms.downloads.homes import holds_only_homes, is_home, is_shared, subfolders, unreadable_folders
from grading.nbval.files import NO_FILE, describe_files, paths_below
from grading.nbval.student_files import MERGED_DOUBT, ClassFolder, Student
from labkit.command.pytest_paths import HAND_IN_NAME, has_course_file
from labkit.course.files.location import COURSE

COURSE_FOLDERS = ("labs", COURSE)
UNNAMED_DOUBT = "the path does not identify a student"

DOWNLOAD_NUMBER = re.compile(r"(?:\(\d+\)|-\d+)\.\w+$")
"""Matches the ending that a browser gives to a repeated file name, as in "lab (1).zip" or "lab-1.zip"."""


def find_students(
    arguments: Sequence[Path], labs: Mapping[str, CourseLab], is_excluded: Callable[[Path], bool]
) -> ClassFolder:
    """Assign each file at or below the absolute paths `arguments` to a student."""
    course_folders = {*COURSE_FOLDERS, *(lab.name for lab in labs.values())}
    notebook_names = {path.stem for lab in labs.values() for path in lab.lab.folder.glob("*.ipynb")}
    root = _root(arguments, course_folders)
    other_homes = {home for argument in arguments for home in _homes_without_work(argument)}

    def is_skipped(path: Path) -> bool:
        return path in other_homes or is_excluded(path)

    paths = sorted({path for argument in arguments for path in paths_below(argument, is_skipped)})
    storage = ExtractionFolder(root)
    described = [pair for path in paths for pair in describe_files(path, root, Examiner(storage.folder))]
    files = [file for _, file in described]
    # Each upload must be traced back to the disk, but it may hold a copy of the file, with a normalized path.
    # A file's `read` function is unique to it and survives copying, so it serves as the key.
    path_by_reader = {file.read: path for path, file in described}

    _, uploads = guess_students(files, course_folders | notebook_names, source=root.name)
    if belongs_to_one_student(uploads, course_folders):
        uploads = _as_one_student(uploads, root.name)

    located = [(path_by_reader[upload.file.read], upload) for upload in _unassign_shared_folders(uploads)]
    found = _group_by_student(located, root, course_folders)
    return replace(found, storage=storage, skipped_homes=sorted(home.name for home in other_homes))


def _homes_without_work(folder: Path) -> list[Path]:
    """Return the other users' folders in a folder such as ``/home``. An unreadable one may be a student's."""
    folders = set(subfolders(folder))
    shared = set(filter(is_shared, folders))
    homes = set(filter(is_home, folders - shared))
    if not holds_only_homes(folder, homes, folders - shared - homes):
        return []
    readable = [home for home in folders - shared if not unreadable_folders(home)]
    return [*shared, *(home for home in readable if not has_course_file([home]))]


def lab_of_upload(upload: Upload, labs: Mapping[str, CourseLab]) -> CourseLab | None:
    """Return the lab that a notebook or archive is for. An unreadable file is identified by its path."""
    is_readable = not content(upload).problem
    if is_readable:
        return labs.get(content(upload).lab or "")
    if named := HAND_IN_NAME.search(upload.file.path):
        return labs.get(named[1])
    return next((lab for lab in labs.values() if lab.name in upload.file.path), None)


def _group_by_student(
    uploads: Sequence[tuple[Path, Upload]], root: Path, course_folders: Collection[str]
) -> ClassFolder:
    """Group (path on disk, upload) pairs by student. Every notebook gets a student, if only a placeholder.

    A file named ``NO_FILE`` stands for an empty folder, so it is not reported as unowned.
    """
    students: dict[str, Student] = {}
    unowned = []
    for path, upload in uploads:
        if upload.file.is_notebook and not upload.student:
            upload = _named_by_path(upload, root, course_folders)
        if upload.student:
            student = students.setdefault(upload.student, Student(upload.student))
            student.uploads[path] = upload
        elif not upload.is_metadata and upload.file.parts[-1] != NO_FILE:
            unowned.append(upload.file.path)
    by_name = sorted(students.values(), key=lambda student: student.name.casefold())
    return ClassFolder(root, by_name, unowned)


def _root(arguments: Sequence[Path], course_folders: Collection[str]) -> Path:
    """Return the innermost folder that holds all arguments, and is not part of the course."""
    root = Path(os.path.commonpath([path if path.is_dir() else path.parent for path in arguments]))
    while root.name in course_folders:
        root = root.parent
    return root


def _as_one_student(uploads: Sequence[Upload], student: str) -> list[Upload]:
    named = {upload.student: upload.file.path for upload in uploads if upload.student and content(upload).lab}
    doubt = MERGED_DOUBT.format(listed(named.values())) if len(named) > 1 else ""
    return [Upload(upload.file, student).with_warning(doubt) for upload in uploads]


def _unassign_shared_folders(uploads: Sequence[Upload]) -> list[Upload]:
    """Clear the student of a folder that may be shared, if it directly holds the same notebook twice.

    Otherwise ``x/ada.ipynb`` and ``x/ben.ipynb`` would both belong to "x", and only one would be graded.
    """
    doubted: dict[str, list[Upload]] = {}
    for upload in uploads:
        student_folder = upload.entry  # the start of the path that named the student, such as "x"
        is_directly_inside = "/".join(upload.file.parts[:-1]) == student_folder
        if is_directly_inside and _has_shared_folder_warning(upload):
            doubted.setdefault(upload.student, []).append(upload)

    shared = {student for student, group in doubted.items() if repeats_a_notebook(group)}
    return [Upload(upload.file) if upload.student in shared else upload for upload in uploads]


def _has_shared_folder_warning(upload: Upload) -> bool:
    """Whether the folder may be shared. That is recorded only as a warning, which ends with ``ADVICE``."""
    return ADVICE in upload.origin.notes


def _named_by_path(upload: Upload, root: Path, course_folders: Collection[str]) -> Upload:
    """Name a file's unknown author after its path, so that it is never added to another student's points.

    If `root` is ``class/``:

        x/ada/lab.ipynb          "x/ada"                    x seems to hold several students
        09_raft/lab.ipynb        "class/09_raft"            the notebooks of a course folder stay together
        09_raft/lab (1).ipynb    "09_raft/lab (1).ipynb"    a numbered download may be someone else's
    """
    layout_problem = upload.problem
    folders = [name for name in upload.file.parts[:-1] if name not in course_folders]
    if layout_problem and folders:
        name = "/".join(folders)
    elif is_in_course(upload, course_folders) and not DOWNLOAD_NUMBER.search(upload.file.path):
        name = f"{root.name}/{upload.file.parts[0]}"
    else:
        name = upload.file.path
    return replace(upload, student=name).with_warning(layout_problem or UNNAMED_DOUBT)


# -- Telling one student's folder from a class's ---------------------------------------------------


def belongs_to_one_student(uploads: Sequence[Upload], course_folders: Collection[str]) -> bool:
    """Whether the folder holds one person's work, rather than that of a class.

    For example::

        lab01-hand-in.zip, lab02-hand-in.zip            one student: no path names a person
        lab01-hand-in.zip, lab01-hand-in (1).zip        a class: a browser has numbered the downloads
        09_raft/election.ipynb, 09_raft/mine.ipynb      one student, if these are different notebooks
        09_raft/ada.ipynb, 09_raft/ben.ipynb            a class, if these are the same notebook
        ada/lab.ipynb, ben/lab.ipynb                    a class
    """
    work = [upload for upload in uploads if content(upload).lab or content(upload).problem]
    has_unclear_layout = any(upload.problem for upload in work)
    if not work or has_unclear_layout:
        return False
    if _names_nobody(work):
        return not _has_repeated_downloads(work)
    return _are_renamed_notebooks(work, course_folders)


def _names_nobody(work: Sequence[Upload]) -> bool:
    """Whether the paths give no student's name, or only one generic name such as "backup"."""
    names = {upload.student for upload in work if upload.student}
    personal_names = map(without_versions, names)  # a generic name becomes ""
    return len(names) <= 1 and not any(personal_names)


def _are_renamed_notebooks(work: Sequence[Upload], course_folders: Collection[str]) -> bool:
    """Whether the apparent students are just names that one person gave to the notebooks in a lab's folder.

    If a notebook is there twice, the layout is LAB/STUDENT.ipynb instead.
    """
    are_in_course = all(is_in_course(upload, course_folders) for upload in work)
    renamed_labs = {content(upload).lab for upload in work if upload.student}
    return are_in_course and len(renamed_labs) == 1 and not repeats_a_notebook(work)


def _has_repeated_downloads(work: Sequence[Upload]) -> bool:
    """Whether a browser has numbered several students' files of the same name, as in ``lab (1).zip``."""
    numbered = any(DOWNLOAD_NUMBER.search(upload.file.path) for upload in work)
    return numbered and repeats_a_notebook(work)


def repeats_a_notebook(uploads: Sequence[Upload]) -> bool:
    """Whether two of the files are versions of the same course notebook."""
    return has_copies([upload.file] for upload in uploads)


def is_in_course(upload: Upload, course_folders: Collection[str]) -> bool:
    """Whether a file is in a subfolder, and its path has only the course's own folders."""
    folders = set(upload.file.parts[:-1])
    return bool(folders) and folders.issubset(course_folders)
