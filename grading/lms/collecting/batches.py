"""Identify the notebooks in one download of submissions, and work out which lab the download is for.

A download from an LMS is for a single lab.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from grading.content.course import CourseLab
from grading.lms.attribution.uploads import Upload
from grading.lms.collecting.strays import is_in_course_copy
from grading.lms.collecting.upload_details import content, is_from_service
from grading.lms.downloads.contents import Examiner
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError


class UploadBatch(NamedTuple):
    """The files of one download."""

    uploads: list[Upload]
    lab_id: str
    """The lab that the download is for, or "" if it may hold any labs."""

    def by_student(self) -> dict[str, list[Upload]]:
        students: dict[str, list[Upload]] = {}
        for upload in self.uploads:
            students.setdefault(upload.student, []).append(upload)
        return students


def read_batches(
    downloads: Iterable[Sequence[Upload]], labs: Mapping[str, CourseLab], only: str, scratch: Path
) -> list[UploadBatch]:
    """Return a batch per download. `only` is the lab from ``--lab``. Notebooks are copied to `scratch`."""
    examined = [_examined(download, Examiner(scratch)) for download in downloads]
    return [UploadBatch(uploads, only or _inferred_lab(uploads, labs)) for uploads in examined]


def _examined(uploads: Sequence[Upload], examiner: Examiner) -> list[Upload]:
    """Read the files whose content is not known yet. An archive of notebooks gives an upload per member."""
    examined = []
    for upload in uploads:
        files = [upload.file] if upload.file.content else examiner.examine([upload.file])
        examined += [replace(upload, file=file) for file in files]
    return examined


def _inferred_lab(uploads: Sequence[Upload], labs: Mapping[str, CourseLab]) -> str:
    """Return the lab that an LMS download is for, or "" if it cannot be inferred.

    Raises CourseError if the download contains notebooks from several labs. Without this check, a student who
    uploaded an earlier lab's notebook by mistake would overwrite their real submission for that lab.
    """
    by_file = {}  # a group's file counts once
    for upload in uploads:
        if is_from_service(upload) and content(upload).lab in labs:
            by_file[id(upload.file)] = upload
    notebooks = list(by_file.values())

    # A copy of the course has notebooks of every lab, so separate notebooks are better evidence.
    separate = [upload for upload in notebooks if not is_in_course_copy(upload)]
    counts = Counter(str(content(upload).lab) for upload in separate or notebooks)
    if len(counts) > 1:
        summary = ", ".join(
            f"{counted(count, 'notebook')} of lab {lab}" for lab, count in counts.most_common()
        )
        raise CourseError(f"The download has {summary}. Choose the assignment's lab with --lab.")
    return next(iter(counts), "")
