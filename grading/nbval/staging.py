"""Copy one student's files for a lab into a single folder, which is the layout that the grader reads.

``submissions`` does this when a class is graded with ``pytest --nbval-lax class/``. For example,
``ada/x.ipynb`` and ``ada/backup/x.ipynb`` become ``x.ipynb`` and ``backup-x (2).ipynb``.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from grading.classroom.local_results import manifests_in
from grading.classroom.project_files import python_files
from grading.content.course import CourseLab
from grading.lms.strays import path_rank
from grading.lms.uploads import Upload
from grading.nbval.files import is_regular
from grading.nbval.student_files import ClassFolder, Student
from labkit.notebook.course.cells import NOTEBOOK_BYTES_MAX
from labkit.notebook.program.project_file import may_be_program

NAME_CHARS_MAX = 60


def stage_files(
    folder: ClassFolder, student: Student, lab: CourseLab, notebooks: Sequence[Path], target: Path
) -> dict[Path, Path]:
    """Copy the notebooks and the files that accompany them to `target`. Return {copy: original}."""
    # ``path_rank`` ranks paths, with drafts and backups lowest. The best file comes first, and keeps its
    # name. It is the one that is graded if several have equally many answers.
    ranked = sorted(notebooks, key=lambda path: path_rank(lab, student.uploads[path]), reverse=True)
    originals = {}
    for path in [*ranked, *_accompanying_files(folder, student, ranked)]:
        copy = _unused_path(target, path, student.uploads.get(path))
        if is_regular(path) and path.stat().st_size <= NOTEBOOK_BYTES_MAX:
            shutil.copyfile(path, copy)
        else:
            copy.mkdir()  # grading then reports that it is not a regular file
        originals[copy] = path
    return originals


def _accompanying_files(folder: ClassFolder, student: Student, notebooks: Sequence[Path]) -> Iterator[Path]:
    """Yield the student's Python files and hand-in manifests that are next to these notebooks."""
    unshared_paths = folder.own_paths(student)
    for parent in dict.fromkeys(path.parent for path in notebooks):
        if parent in unshared_paths:
            yield from python_files(parent)
            yield from manifests_in(parent)
        else:  # the folder also holds other students' files
            yield from (
                path for path in student.uploads if path.parent == parent and may_be_program(path.name)
            )


def _unused_path(target: Path, path: Path, upload: Upload | None) -> Path:
    """Return an unused path in `target` for a copy. If the file's name is taken, add that of its folder."""
    copy = target / (upload.name if upload and upload.name else path.name)
    number = 1
    while copy.exists():
        number += 1
        name = f"{path.parent.name}-{path.stem}"[:NAME_CHARS_MAX]
        copy = target / f"{name} ({number}){path.suffix}"
    return copy
