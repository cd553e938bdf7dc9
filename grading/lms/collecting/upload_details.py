"""Look up the name, location and answers of an upload.

``collect`` uses these functions to choose the files to grade. By then, ``contents.Examiner`` has identified
each file, and has saved a temporary copy of each notebook.
"""

from collections.abc import Sequence
from pathlib import Path

from grading.classroom.reading import submitted_notebook
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import Upload, listed
from grading.lms.collecting.strays import is_in_course_copy
from grading.lms.downloads.files import Content
from labkit.course.program.hand_in_file import MANIFEST


def content(upload: Upload) -> Content:
    """Return the upload's ``Content``, which is empty if the file was not examined."""
    return upload.file.content or Content()


def notebook_path(upload: Upload) -> Path:
    """Return the path of a notebook's temporary copy."""
    return Path(str(content(upload).notebook))


def is_in_home(upload: Upload) -> bool:
    """Return True if the file is in a student's home directory, or in an apparent copy of one."""
    return upload.file.is_in_home


def original_name(upload: Upload) -> str:
    """Return the file name that the student chose, without a prefix that Canvas or the like added."""
    # `outer` is the archive that holds the file, or else the file itself.
    is_in_archive = upload.file.outer is not None and upload.file.outer.parts != upload.file.parts
    if upload.name and not is_in_archive:
        return upload.name
    return upload.file.parts[-1]


def file_names(uploads: Sequence[Upload]) -> str:
    """List the files for a message, as in "a.pdf, b.pdf, c.pdf and 2 more"."""
    return listed((upload.file.parts[-1] for upload in uploads), most=3)


def has_answers(lab: CourseLab, uploads: Sequence[Upload]) -> bool:
    """Return True if at least one of these notebooks answers an exercise."""
    return any(answered_exercises(lab, [upload]) for upload in uploads)


def answered_exercises(lab: CourseLab, uploads: Sequence[Upload]) -> set[str]:
    """Return the IDs of the exercises that these notebooks answer. An unusable notebook answers none."""
    answered: set[str] = set()
    for upload in uploads:
        try:
            notebook = submitted_notebook.read(lab, notebook_path(upload))
        except ValueError:
            continue
        answered.update(exercise for exercise, _ in notebook.content.written)
    return answered


def work_in_other_formats(uploads: Sequence[Upload]) -> list[Upload]:
    """Return the files that are not notebooks but may hold the student's work."""
    return [upload for upload in uploads if not upload.file.is_notebook and not _is_boilerplate(upload)]


def _is_boilerplate(upload: Upload) -> bool:
    """Return True for a file that came from a tool or from the course, such as a receipt or a README."""
    name = upload.file.parts[-1]
    is_receipt = upload.origin.service == "blackboard" and not upload.name and name.endswith(".txt")
    is_standard_file = name in ("timestamp.txt", MANIFEST, "README.md") or bool(content(upload).manifest)
    return is_receipt or is_in_course_copy(upload) or is_standard_file


def is_from_service(upload: Upload) -> bool:
    """Return True if a service such as Canvas identified the student. That is more reliable than a name."""
    return bool(upload.origin.service)
