"""Tell a student's submission from stray copies of it, such as drafts and backups."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path

from grading.classroom import notebooks
from grading.content.course import CourseLab
from grading.lms.uploads import Upload, has_copies

STRAY_WORD = re.compile(r"(?i)(?<![a-z])(?:draft|old|backup|bak|copy|scratch|note|te?mp|untitled)s?(?![a-z])")


def is_in_course_copy(upload: Upload) -> bool:
    """Return True if the file is inside ``labs/NN_name/``, as in an uploaded copy of the whole course."""
    parts = upload.file.parts
    return any(a == "labs" and re.match(r"\d\d_", b) for a, b in pairwise(parts[:-1]))


def place(lab: CourseLab, upload: Upload) -> tuple[bool, int, bool, int]:
    """Rank a file by its path. The higher the rank, the more likely the student meant it to be graded."""
    file = upload.file
    has_released_name = file.parts[-1].endswith(tuple(lab.cells_by_notebook))
    return is_in_course_copy(upload), -len(STRAY_WORD.findall(file.path)), has_released_name, -len(file.parts)


def without_strays(lab: CourseLab, uploads: Sequence[Upload]) -> tuple[list[Upload], list[str]]:
    """Return the notebooks to collect, and a warning for each stray copy that could change the grade.

    A copy that adds nothing is left out, so that it cannot set the submission time. So is a copy outside the
    course's folder, if the one inside has answers. ``grade`` chooses among the rest, and flags differences.
    """
    if not has_copies([one.file] for one in uploads):
        return list(uploads), []
    copies = []
    for upload in uploads:
        with suppress(ValueError):  # ``grade`` reports an unusable notebook
            notebook = notebooks.read(lab, Path(str(upload.file.content and upload.file.content.notebook)))
            copies.append((upload, notebook, notebooks.own_work(lab, notebook)))
    # Of two equal copies, the one that was saved first shows when the work was done.
    copies.sort(key=lambda copy: str(copy[0].file.changed))
    copies.sort(key=lambda copy: (place(lab, copy[0]), len(copy[2])), reverse=True)
    strays, notes = [], []
    for upload, notebook, work in copies:
        main, main_notebook, main_work = next(copy for copy in copies if copy[1].number == notebook.number)
        path, main_path = upload.file.path, main.file.path
        is_outside = is_in_course_copy(main) and not is_in_course_copy(upload)
        if upload is main or upload.entry != main.entry:  # another entry may be a namesake's
            continue
        if work <= main_work:
            strays.append(upload)
        elif not main_notebook.content.written:
            notes += [f"{main_path} has no answers, so {path} was collected too"] * is_outside
        elif is_outside:
            strays.append(upload)
            notes.append(f"{path} was not collected: it differs from {main_path}, in the course's folder")
        elif work > main_work:
            notes.append(f"{path} looks like a copy of {main_path}, but has more in it; check which counts")
    kept = [one for one in uploads if one not in strays]
    return sorted(kept, key=lambda one: place(lab, one), reverse=True), notes
