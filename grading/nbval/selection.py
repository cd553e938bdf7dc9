"""Parse ``--only-lab``, which names a lab, as in ``09``, or some of its notebooks, as in ``09a,09b``."""

import re
from dataclasses import dataclass, replace
from pathlib import Path
from string import ascii_lowercase

from grading.classroom.configuration.adaptation import Adaptation
from grading.content.course import CourseLab, open_lab
from labkit.support.errors import CourseError

NOTEBOOK = re.compile(r"(?P<lab>\d+)(?P<letter>[a-z])(_.*)?")
"""Matches a notebook's short name, such as "09a", or its file name."""


@dataclass(frozen=True)
class Selection:
    """The only lab to grade, if any, and the file names of its notebooks that are left out."""

    lab: CourseLab | None = None
    left_out: frozenset[str] = frozenset()

    @property
    def lab_id(self) -> str:
        """The lab's number, or "" if all labs are graded."""
        return self.lab.id if self.lab else ""

    def narrowed(self, adaptation: Adaptation) -> Adaptation:
        """Make the notebooks that are left out optional. Raises CourseError if nothing remains to grade."""
        if self.lab is None or not self.left_out:
            return adaptation
        weights = adaptation.weights(self.lab_id)
        weights = replace(weights, optional=sorted(self.left_out.union(weights.optional)))
        if not weights.question_points(self.lab):
            raise CourseError("--only-lab names only optional notebooks, or ones without checks.")
        return replace(adaptation, labs={**adaptation.labs, self.lab_id: weights})


def parse_selection(text: str, course: Path) -> Selection:
    """Return what `text` selects. Raises CourseError for an unknown name, or for several labs."""
    lab = None
    chosen: set[str] = set()
    for name in text.replace(",", " ").split():
        notebook = NOTEBOOK.fullmatch(name.lower())
        named_lab = open_lab(notebook["lab"] if notebook else name, course)
        if lab and lab.id != named_lab.id:
            raise CourseError(f"--only-lab names labs {lab.id} and {named_lab.id}. Grade one lab at a time.")
        lab = named_lab

        files = dict(zip(ascii_lowercase, lab.cells_by_notebook, strict=False))
        if not notebook:
            chosen.update(files.values())
        elif notebook["letter"] in files:
            chosen.add(files[notebook["letter"]])
        else:
            known = ", ".join(lab.id + letter for letter in files)
            raise CourseError(f"--only-lab names {name}, but lab {lab.id} has only the notebooks {known}.")
    if text and lab is None:
        raise CourseError(f"--only-lab {text!r} names no lab. Name one, such as 09, or leave the option out.")
    return Selection(lab, frozenset(lab.cells_by_notebook.keys() - chosen)) if lab else Selection()
