"""Tell a student's submission from stray copies of it, such as drafts and backups.

Given ``ada/lab.ipynb`` and ``ada/old/lab.ipynb``, the ``collect`` command drops the second if the first has
all of its work.

Among the copies of one notebook, the *main* copy is the one whose path ranks highest (see ``path_rank``).
"""

import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from grading.classroom.reading import submitted_notebook
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import Upload, has_copies
from grading.lms.downloads.files import Content

STRAY_WORD = re.compile(r"(?i)(?<![a-z])(?:draft|old|backup|bak|copy|scratch|note|te?mp|untitled)s?(?![a-z])")
"""Matches the "old" in "lab_old2.ipynb", but not the one in "goldberg"."""


class PathRank(NamedTuple):
    """Evidence that a file is meant to be graded, strongest first. In each field, greater is better."""

    is_in_course_copy: bool
    minus_stray_words: int
    has_handout_name: bool
    """True if the file's name ends with that of a notebook in the handout."""
    minus_depth: int


class _NotebookCopy(NamedTuple):
    """A submitted notebook. `work` is what the student wrote in it."""

    upload: Upload
    notebook: submitted_notebook.Notebook
    work: set[str]


def is_in_course_copy(upload: Upload) -> bool:
    """Return True if the file is inside ``labs/NN_name/``, as in an uploaded copy of the whole course."""
    folders = upload.file.parts[:-1]
    return any(parent == "labs" and re.match(r"\d\d_", child) for parent, child in pairwise(folders))


def path_rank(lab: CourseLab, upload: Upload) -> PathRank:
    """Rank a file by its path. The higher the rank, the more likely the student meant it to be graded."""
    file = upload.file
    return PathRank(
        is_in_course_copy=is_in_course_copy(upload),
        minus_stray_words=-len(STRAY_WORD.findall(file.path)),
        has_handout_name=file.parts[-1].endswith(tuple(lab.cells_by_notebook)),
        minus_depth=-len(file.parts),
    )


def without_strays(lab: CourseLab, uploads: Sequence[Upload]) -> tuple[list[Upload], list[str]]:
    """Return the notebooks to collect, and a warning for each stray copy that could change the grade.

    A copy that adds nothing is left out, so that it cannot set the submission time. So is a copy outside the
    course's folder, if the one inside has answers. ``grade`` chooses among the rest, and flags differences.
    """
    if not has_copies([upload.file] for upload in uploads):
        return list(uploads), []

    main_copies: dict[int, _NotebookCopy] = {}
    strays = []
    notes = []
    for copy in _ranked_copies(lab, uploads):
        main = main_copies.setdefault(copy.notebook.number, copy)
        # Copies from separate entries of the download, such as ada/ and ada.zip, may be two people's.
        may_be_namesakes = copy.upload.entry != main.upload.entry
        if copy.upload is main.upload or may_be_namesakes:
            continue
        is_stray, note = _compare_with_main(copy, main)
        if is_stray:
            strays.append(copy.upload)
        if note:
            notes.append(note)

    collected = [upload for upload in uploads if upload not in strays]
    collected.sort(key=lambda upload: path_rank(lab, upload), reverse=True)
    return collected, notes


def _ranked_copies(lab: CourseLab, uploads: Sequence[Upload]) -> list[_NotebookCopy]:
    """Read the notebooks, and sort them by path and then by the amount of work, best first."""
    copies = []
    for upload in uploads:
        content = upload.file.content or Content()
        with suppress(ValueError):  # ``grade`` reports an unusable notebook
            notebook = submitted_notebook.read(lab, Path(str(content.notebook)))
            copies.append(_NotebookCopy(upload, notebook, submitted_notebook.own_work(lab, notebook)))

    # Of two equal copies, the one that was saved first shows when the work was done.
    copies.sort(key=lambda copy: str(copy.upload.file.changed))
    copies.sort(key=lambda copy: (path_rank(lab, copy.upload), len(copy.work)), reverse=True)
    return copies


def _compare_with_main(copy: _NotebookCopy, main: _NotebookCopy) -> tuple[bool, str]:
    """Return whether to leave out `copy`, and a warning or ""."""
    if copy.work.issubset(main.work):
        return True, ""

    path = copy.upload.file.path
    main_path = main.upload.file.path
    main_has_answers = bool(main.notebook.content.written)
    if is_in_course_copy(main.upload) and not is_in_course_copy(copy.upload):
        if main_has_answers:
            return True, f"{path} was not collected: it differs from {main_path}, in the course's folder"
        return False, f"{main_path} has no answers, so {path} was collected too"
    if main_has_answers and copy.work > main.work:  # a proper superset
        return False, f"{path} looks like a copy of {main_path}, but has more in it; check which counts"
    return False, ""
