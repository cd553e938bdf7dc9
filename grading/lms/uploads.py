"""``Upload``: a submitted file, with the student and submission time inferred from its path."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace

from grading.classroom.identity import Origin
from grading.lms.files import File


@dataclass(frozen=True, slots=True)
class Upload:
    """A submitted file, with its submitter and submission time if they are known."""

    file: File
    student: str = ""
    origin: Origin = Origin()  # noqa: RUF009  (immutable)
    time: str = ""
    layout: str = ""
    name: str = ""
    """The file's name without the prefix that the learning management system (LMS) added."""
    problem: str = ""
    """The reason why no student could be identified."""
    is_metadata: bool = False
    """True if the LMS generated the file, so it is not student work."""
    entry: str = ""
    """The path prefix that identified the student or, in an LMS download, the submissions' parent folder.

    Two copies of a notebook with different prefixes may come from different people with the same name.
    """

    def doubted(self, doubt: str) -> Upload:
        """Return a copy with `doubt` added to the warnings that the instructor sees next to the grade."""
        return replace(self, origin=replace(self.origin, notes=joined([self.origin.notes, doubt])))


def joined(notes: Iterable[str]) -> str:
    """Join notes with semicolons, dropping empty and duplicate ones."""
    return "; ".join(dict.fromkeys(filter(None, notes)))


def listed(names: Iterable[str], most: int = 10) -> str:
    """Format names for a message. Show the first `most` distinct names and a count of the rest.

    >>> listed("abc"), listed("abc", 2)
    ('a, b, c', 'a, b and 1 more')
    """
    names = list(dict.fromkeys(names))
    return ", ".join(names[:most]) + f" and {len(names) - most} more" * (len(names) > most)


def has_copies(groups: Iterable[Iterable[File]]) -> bool:
    """Return True if the same course notebook appears in at least two of the file groups."""
    seen: set[str] = set()
    for files in groups:
        exercises = {id for file in files if file.content for id in file.content.exercises}
        if exercises & seen:
            return True
        seen |= exercises
    return False
