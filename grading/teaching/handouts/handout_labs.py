"""Choose the labs of a handout.

It has the labs that it had before, those that ``--labs`` adds, and any earlier lab whose code they use.
"""

import re
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from grading.content.course import CourseLab, all_labs, open_lab
from grading.teaching.handouts.handout_changes import lab_ids
from labkit.course.program.answers import earlier_labs
from labkit.support.errors import CourseError

FIRST_LAB = "00"
"""The lab that every handout includes. It has no exercises and comes first on the start page."""


class LabSelection(NamedTuple):
    """The labs of a handout's next version, by id."""

    labs: dict[str, CourseLab]
    released_ids: set[str]
    """Those that the handout already has."""
    prerequisite_ids: list[str]
    """Those that are included only because another lab uses their code."""


def choose_labs(root: Path, folder: Path, ranges: Sequence[str]) -> LabSelection:
    """Choose labs of the course in `root` for the handout in `folder`. By default, a new one gets all."""
    course_lab_ids = all_labs(root)
    released_ids = lab_ids(folder).intersection(course_lab_ids)
    wanted_ids = released_ids.union(selected_labs(ranges, course_lab_ids))
    if not wanted_ids:
        wanted_ids = set(course_lab_ids)
    mandatory_ids = {FIRST_LAB}.intersection(course_lab_ids)
    labs = _with_prerequisites(root, wanted_ids | mandatory_ids)
    return LabSelection(labs, released_ids, prerequisite_ids=sorted(labs.keys() - wanted_ids - {FIRST_LAB}))


def selected_labs(texts: Sequence[str], known: Collection[str]) -> list[str]:
    """Expand lab numbers and ranges into a sorted list of labs.

    >>> selected_labs(["1-3,05"], ["01", "02", "03", "04", "05"])
    ['01', '02', '03', '05']
    """
    if not texts:
        return []
    selected: set[str] = set()
    for text in ",".join(texts).split(","):
        selected.update(_labs_in_range(text.strip(), known))
    return sorted(selected)


def _labs_in_range(text: str, known: Collection[str]) -> list[str]:
    """Return the labs that a number ("5") or a range ("01-05") selects. Raises CourseError."""
    if match := re.fullmatch(r"(?P<first>\d\d?)(?:-(?P<last>\d\d?))?", text):
        first = match["first"].zfill(2)
        last = (match["last"] or first).zfill(2)
        if first in known and last in known and first <= last:
            return [lab_id for lab_id in known if first <= lab_id <= last]
    raise CourseError(f"{text!r} is not a lab or a range such as 01-05. The labs are {', '.join(known)}.")


def _with_prerequisites(root: Path, ids: Collection[str]) -> dict[str, CourseLab]:
    """Open these labs, and all earlier labs whose code they use, directly or indirectly."""
    labs = {lab_id: open_lab(lab_id, root) for lab_id in sorted(ids)}
    needed = {earlier for lab in labs.values() for earlier in earlier_labs(lab.lab.given_source)}
    if needed <= labs.keys():
        return labs
    return _with_prerequisites(root, {*labs, *needed})
