"""Read a class roster: a Canvas gradebook, a Moodle grading worksheet or a plain CSV list."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from grading.classroom.identity import Directory, Origin
from grading.classroom.matching import Match, Person, match
from grading.classroom.tables import Table, heading_key, read_table
from labkit.notebook.course.lab import CourseError

NAMES = (
    "Student",
    "Full name",
    "Name",
    "Student name",
    "Vollständiger Name",
    "Nom complet",
    "Nombre completo",
)
EMAILS = ("Email", "Email address", "E-Mail-Adresse")
ID_COLUMNS = {
    "student": ("Student ID", "SIS User ID", "SID", "ID number", "OrgDefinedId"),
    "login": ("Username", "Login", "SIS Login ID"),
    "id": ("ID",),
    "canvas": ("Canvas ID",),
    "brightspace": ("Brightspace ID",),
    "github": ("GitHub username", "GitHub"),
    "alias": ("Identifier", "Roster identifier"),
}
"""The accepted column headings for each kind of identifier."""
IDS = tuple(heading for headings in ID_COLUMNS.values() for heading in headings)
ALIASES = ("Aliases", "Alias")
GROUPS = ("Group", "Group name", "Team")
NOT_STUDENTS = ("pointspossible", "studenttest", "teststudent")
"""The normalized names of a Canvas gradebook's non-student rows."""
PARTICIPANT = re.compile(r"[^\d@]+?(\d+)")
"""Matches a Moodle identifier such as "Participant 657742". The prefix depends on the site's language."""


class Roster:
    """The students in a CSV file. Raises CourseError if no column identifies them."""

    def __init__(self, path: Path | Table) -> None:
        self.table = table = path if isinstance(path, Table) else read_table(path, _is_header)
        name = table.column(*NAMES)
        self._name = [name] if name is not None else self._columns("First name", "Last name")
        self.is_moodle = bool(table.rows) and table.column("SIS User ID") is None and self._has_participants()
        self._kinds = {at: kind for kind, names in ID_COLUMNS.items() for at in self._columns(*names)}
        self._kinds |= dict.fromkeys(self._columns(*EMAILS), "email")
        if self.is_moodle:
            self._kinds[0] = "moodle"
        elif self._is_canvas():
            self._kinds[table.require("ID")] = "canvas"
        if not self._name and not self._kinds:
            raise CourseError(
                f"{table.name} has no column that identifies students, such as Name, Email or ID. "
                f"It has: {', '.join(table.header)}."
            )
        self._aliases = self._columns(*ALIASES)
        rows = [row for row in table.rows if self.person(row).identifiers]
        self.rows = [row for row in rows if not self._is_added_by_canvas(row)]
        self.people = list(map(self.person, self.rows))
        self._test_students = [self.person(row) for row in rows if self._is_added_by_canvas(row)]
        self._names = Directory((str(at), [self.name(row)]) for at, row in enumerate(self.rows))

    def person(self, row: Sequence[str]) -> Person:
        """Return a Person with all the identifiers in a row."""
        return Person.of(self._identifiers(row))

    def name(self, row: Sequence[str]) -> str:
        """Return the display name for a row: the full name, or else the first identifier."""
        return self._full_name(row) or next(filter(None, (row[at] for at in self._kinds)), "")

    def email(self, row: Sequence[str]) -> str:
        """Return the email address in a row, or "" if there is none."""
        columns = sorted(self._kinds, key=lambda at: self._kinds[at] != "email")
        return next((row[at] for at in columns if "@" in row[at]), "")

    def group(self, row: Sequence[str]) -> str:
        """Return the name of the student's submission group, or "" if the row does not specify a group."""
        return next((row[at] for at in self._columns(*GROUPS) if row[at] != "-"), "")

    def match(self, students: Iterable[tuple[str, Origin]]) -> list[Match]:
        """Match students to rows. Pass the whole class, so that nobody is given another student's row."""
        first: dict[tuple[str, ...], int] = {}
        for at, row in enumerate(self.rows):
            first.setdefault(tuple(row), at)
        unique = set(first.values())  # duplicate rows count only once
        rows = [person if at in unique else Person(()) for at, person in enumerate(self.people)]
        return match([Person.submitting(student, origin) for student, origin in students], rows)

    def find(self, student: str, origin: Origin) -> list[list[str]]:
        """Return the candidate rows for one student. Unlike `match`, ignore other students' matches."""
        (found,) = self.match([(student, origin)])
        return [self.rows[at] for at in found.rows]

    def is_test_student(self, student: str, origin: Origin) -> bool:
        """Return True if a submission is from Test Student, the dummy account of Canvas's Student View."""
        person = Person.submitting(student, origin)
        return any(person.values("canvas") & row.values("canvas") for row in self._test_students)

    def has_namesakes(self, name: str) -> bool:
        """Return True if `name` matches more than one roster row."""
        return len(self._names.find(name)) > 1

    def _columns(self, *names: str) -> list[int]:
        return [column for column in map(self.table.column, names) if column is not None]

    def _is_canvas(self) -> bool:
        """Return True if the ID column holds Canvas IDs. A Section column alone is not enough evidence."""
        has_heading = bool(self._columns("SIS User ID", "SIS Login ID")) or (
            bool(self._columns("Section")) and self.table.header[:2] == ["Student", "ID"]
        )
        has_points = any(heading_key(row[0]) == "pointspossible" for row in self.table.rows[:3])
        return (has_heading or has_points) and bool(self._columns("ID"))

    def _has_participants(self) -> bool:
        """Return True if the table looks like a Moodle grading worksheet.

        A worksheet has more than five columns, and its first column holds values such as "Participant 123".
        """
        words = {re.sub(r"\d+$", "", row[0]).casefold() for row in self.table.rows}
        is_numbered = len(words) == 1 and all(PARTICIPANT.fullmatch(row[0]) for row in self.table.rows)
        is_labelled = heading_key(self.table.header[0]) == "identifier" or self._name[:1] != [0]
        # Require a long prefix such as "Participant", so that student IDs such as S001 do not qualify.
        is_word = all(len(word) > 4 for word in words)
        return is_numbered and is_labelled and is_word and len(self.table.header) > 5

    def _full_name(self, row: Sequence[str]) -> str:
        return " ".join(row[at] for at in self._name).strip()

    def _identifiers(self, row: Sequence[str]) -> Iterator[tuple[str, str]]:
        yield "name", self._full_name(row)
        if len(self._name) == 2 and all(row[at] for at in self._name):
            yield "name", ", ".join(row[at] for at in reversed(self._name))
        for at, kind in self._kinds.items():
            number = PARTICIPANT.fullmatch(row[at]) if kind == "moodle" else None
            yield kind, number[1] if number else row[at].removeprefix("#")  # Brightspace writes #ID
        for at in self._aliases:
            yield from (("alias", alias) for alias in re.split(r"[;|]", row[at]))

    def _is_added_by_canvas(self, row: Sequence[str]) -> bool:
        return heading_key(row[0]) in NOT_STUDENTS or heading_key(self._full_name(row)) in NOT_STUDENTS


def _is_header(row: Sequence[str]) -> bool:
    return not {heading_key(name) for name in (*NAMES, *EMAILS, *IDS, "Last name")}.isdisjoint(
        map(heading_key, row)
    )
