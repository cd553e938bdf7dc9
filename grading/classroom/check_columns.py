"""Give each check one column in ``grades.csv``.

A check is identified by its lab and its function's name. Its heading has its current title, so records that
were graded before and after a rewording share a column. A check that the course no longer has keeps a column
of its own, with the title in its record.
"""

from collections import Counter
from pathlib import Path

from grading.classroom.records.record import Record, checks_of, lab_of
from grading.content.course import open_lab
from labkit.support.errors import CourseError


class CheckColumns:
    """The headings of one table. No two checks get the same heading. `root` is the course's folder."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._labs: set[str] = set()
        self._headings: dict[tuple[str, str, int], str] = {}
        """The headings by lab, check name, and the number of earlier results of that name in the record."""
        self._taken: set[str] = set()

    def headings_of(self, record: Record) -> list[str]:
        """Return the heading for each result in ``checks_of(record)``."""
        lab = lab_of(record)
        headings = []
        seen: Counter[str] = Counter()
        for question, check in checks_of(record):
            self._add_current_checks(lab)
            stored_heading = f"{question} {check['title']}"
            # A title does not identify a check, so a result without a name never joins a current check.
            name = check.get("name") or stored_heading
            key = (lab, name, seen[name])
            seen[name] += 1
            if key not in self._headings:
                self._headings[key] = self._reserve(stored_heading, check.get("name") or "unnamed")
            headings.append(self._headings[key])
        return headings

    def _add_current_checks(self, lab: str) -> None:
        """Reserve the headings of the checks that the lab has now, unless that is already done."""
        if lab in self._labs:
            return
        self._labs.add(lab)
        try:
            checks = open_lab(lab, self._root).checks
        except CourseError:  # a lab that was graded earlier and is now missing must not stop this run
            return
        headings = {check.name: f"{check.exercise} {check.title}" for check in checks}
        counts = Counter(headings.values())
        self._taken.update(heading for heading, count in counts.items() if count > 1)
        for name, heading in headings.items():
            self._headings[lab, name, 0] = self._reserve(heading, name)

    def _reserve(self, heading: str, name: str) -> str:
        """Reserve and return `heading`. If it is taken, append the check's `name`, and a number if needed."""
        unique, number = heading, 0
        while unique in self._taken:
            number += 1
            unique = f"{heading} ({name})" if number == 1 else f"{heading} ({name} {number})"
        self._taken.add(unique)
        return unique
