"""Read a class roster: a Canvas gradebook, a Moodle grading worksheet or a plain CSV list.

``collect`` and ``export`` use ``Roster.match`` to find each submitter's row. Columns are recognized by their
headings. Under "Name,Username", the row "Ada Lovelace,ada" matches a submission under either value.
"""

import hashlib
import re
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from pathlib import Path
from urllib.parse import unquote

from grading.classroom.people.identity import Directory, Origin
from grading.classroom.people.matching import Match, match
from grading.classroom.people.names import words
from grading.classroom.people.person import Person
from grading.classroom.records.tables import Table, heading_key, read_table
from labkit.support.errors import CourseError

NAMES = (
    "Student",
    "Full name",
    "Name",
    "Student name",
    "Vollständiger Name",
    "Nom complet",
    "Nombre completo",
)
FIRST_NAMES = ("First name", "Given name", "Forename", "Vorname", "Prénom")
LAST_NAMES = ("Last name", "Surname", "Family name", "Nachname", "Nom de famille")
EMAILS = ("Email", "Email address", "E-Mail-Adresse")
ID_COLUMNS = {
    "student": ("Student ID", "SIS User ID", "SID", "ID number", "OrgDefinedId", "Matrikelnummer"),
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
PARTICIPANT_PREFIX_MIN = 5
"""The shortest prefix of a Moodle identifier, in UTF-8 bytes: 参加者101 qualifies, and S101 does not."""
WORKSHEET_COLUMNS_MIN = 6


class Roster:
    """The students in a CSV file. Raises CourseError if no column identifies them."""

    def __init__(self, path: Path | Table) -> None:
        self.table = path if isinstance(path, Table) else read_table(path, _header_score)
        self._name_columns = self._find_name_columns()
        self.is_moodle = self._is_moodle_worksheet()
        self._kind_by_column = self._find_identifier_columns()
        self._alias_columns = self._columns(*ALIASES)
        if not self._name_columns and not self._kind_by_column:
            raise CourseError(
                f"{self.table.name} has no column that identifies students, such as Name, Email or ID. "
                f"It has: {', '.join(self.table.header)}."
            )

        self.rows: list[list[str]] = []
        """The table's rows that are real students."""
        self.people: list[Person] = []
        """The identifiers in each of `rows`."""
        self._test_students: list[Person] = []
        for row in self.table.rows:
            person = self.person(row)
            if not person.identifiers or self._is_summary(row):
                continue
            if self._is_added_by_canvas(row):
                self._test_students.append(person)
            else:
                self.rows.append(row)
                self.people.append(person)
        self._names = Directory((str(index), [self.name(row)]) for index, row in enumerate(self.rows))

    @property
    def has_names(self) -> bool:
        """Whether the students' full names were found."""
        return bool(self._name_columns)

    def person(self, row: Sequence[str]) -> Person:
        """Return a Person with all the identifiers in a row."""
        return Person.of(self._identifiers(row))

    def name(self, row: Sequence[str]) -> str:
        """Return the display name for a row: the full name, or else the first identifier."""
        identifiers = (row[column] for column in self._kind_by_column if row[column])
        return self._full_name(row) or next(identifiers, "")

    def email(self, row: Sequence[str]) -> str:
        """Return the email address in a row, or "" if there is none."""
        emails_first = sorted(
            self._kind_by_column, key=lambda column: self._kind_by_column[column] != "email"
        )
        return next((row[column] for column in emails_first if "@" in row[column]), "")

    def group(self, row: Sequence[str]) -> str:
        """Return the name of the student's submission group, or "" if the row does not specify a group."""
        return next((row[column] for column in self._columns(*GROUPS) if row[column] != "-"), "")

    def match(self, students: Iterable[tuple[str, Origin]]) -> list[Match]:
        """Match students to rows. Pass the whole class, so that nobody is given another student's row."""
        seen_rows: set[tuple[str, ...]] = set()
        candidates = []
        for row, person in zip(self.rows, self.people, strict=True):
            # A duplicate row gets no identifiers, so it keeps its index but matches nobody.
            candidates.append(Person(()) if tuple(row) in seen_rows else person)
            seen_rows.add(tuple(row))
        people = [Person.submitting(self._user_name(student), origin) for student, origin in students]
        return match(people, candidates)

    def _user_name(self, folder: str) -> str:
        """Return the identifier from which a hub on Kubernetes derived this name, or else the name itself.

        KubeSpawner (kubespawner/slugs.py) writes ada@x.edu as ``ada-40x-2eedu``, or as ``ada-x-edu---HASH``
        with the first 8 digits of its SHA-256 digest.
        """
        if "-" not in folder or folder in self._user_names:
            return folder
        if hashed := re.fullmatch(r"[a-z0-9-]+---([0-9a-f]{8})", folder):
            return self._user_names_by_hash.get(hashed[1], folder)
        unescaped = unquote(folder.replace("-", "%"))
        return unescaped if unescaped.lower() in self._user_names else folder

    @cached_property
    def _user_names(self) -> set[str]:
        """Every identifier, in lower case as JupyterHub writes user names."""
        return {text.lower() for person in self.people for _, text in person.identifiers}

    @cached_property
    def _user_names_by_hash(self) -> dict[str, str]:
        return {hashlib.sha256(name.encode()).hexdigest()[:8]: name for name in self._user_names}

    def find(self, student: str, origin: Origin) -> list[list[str]]:
        """Return the candidate rows for one student. Unlike `match`, ignore other students' matches."""
        (result,) = self.match([(student, origin)])
        return [self.rows[index] for index in result.rows]

    def is_test_student(self, student: str, origin: Origin) -> bool:
        """Return True if a submission is from Test Student, the dummy account of Canvas's Student View."""
        person = Person.submitting(student, origin)
        return any(person.values("canvas") & dummy.values("canvas") for dummy in self._test_students)

    def has_namesakes(self, name: str) -> bool:
        """Return True if `name` matches more than one roster row."""
        return len(self._names.find(name)) > 1

    def _columns(self, *names: str) -> list[int]:
        return [column for column in map(self.table.column, names) if column is not None]

    def _find_name_columns(self) -> list[int]:
        """Return the column of the full name, or those of the first and last name, but never half a name."""
        full, first, last = (self.table.column(*names) for names in (NAMES, FIRST_NAMES, LAST_NAMES))
        if first is not None and last is None and full is not None and self._columns("Name") == [full]:
            # Beside a column of first names, "Name" may be the last name.
            rows = self.table.rows
            repeating = [row for row in rows if set(words(row[first])) & set(words(row[full]))]
            if 2 * len(repeating) < len(rows):
                return [first, full]
        if full is not None:
            return [full]
        return [] if first is None or last is None else [first, last]

    def _find_identifier_columns(self) -> dict[int, str]:
        """Map each column that holds an identifier, other than a name, to the identifier's kind."""
        kinds = {}
        for kind, headings in (ID_COLUMNS | {"email": EMAILS}).items():
            for column in self._columns(*headings):
                kinds[column] = kind
        if self.is_moodle:
            kinds[0] = "moodle"
        elif self._is_canvas():
            kinds[self.table.require("ID")] = "canvas"
        return kinds

    def _is_canvas(self) -> bool:
        """Return True if the ID column holds Canvas IDs. A Section column alone is not enough evidence."""
        if not self._columns("ID"):
            return False
        if self._columns("SIS User ID", "SIS Login ID"):
            return True
        if self._columns("Section") and self.table.header[:2] == ["Student", "ID"]:
            return True
        # Canvas puts a row "Points Possible" near the top.
        return any(heading_key(row[0]) == "pointspossible" for row in self.table.rows[:3])

    def _is_moodle_worksheet(self) -> bool:
        """Return True if the table looks like a Moodle grading worksheet.

        A worksheet has more than five columns, and its first column holds values such as "Participant 123".
        """
        header = self.table.header
        if len(header) < WORKSHEET_COLUMNS_MIN or self._columns("SIS User ID"):
            return False
        starts_with_name = self._name_columns[:1] == [0]
        if starts_with_name and heading_key(header[0]) != "identifier":
            return False

        first_cells = [row[0] for row in self.table.rows]
        while first_cells and not PARTICIPANT.fullmatch(first_cells[-1]):  # totals below the students
            first_cells.pop()
        if not all(map(PARTICIPANT.fullmatch, first_cells)):
            return False
        prefixes = {re.sub(r"\d+$", "", cell).casefold() for cell in first_cells}
        return len(prefixes) == 1 and len(prefixes.pop().encode()) >= PARTICIPANT_PREFIX_MIN

    def _is_summary(self, row: Sequence[str]) -> bool:
        """Return True for a gradebook's row without an ID, such as a total added in a spreadsheet."""
        if self.is_moodle:
            return not PARTICIPANT.fullmatch(row[0])
        return not any(row[column] for column in self._kind_by_column) and self._is_canvas()

    def _full_name(self, row: Sequence[str]) -> str:
        return " ".join(row[column] for column in self._name_columns).strip()

    def _identifiers(self, row: Sequence[str]) -> Iterator[tuple[str, str]]:
        yield "name", self._full_name(row)
        name_parts = [row[column] for column in self._name_columns]
        if len(name_parts) == 2 and all(name_parts):
            first_name, last_name = name_parts
            yield "name", f"{last_name}, {first_name}"

        for column, kind in self._kind_by_column.items():
            participant = PARTICIPANT.fullmatch(row[column]) if kind == "moodle" else None
            if participant:
                yield kind, participant[1]
            else:
                yield kind, row[column].removeprefix("#")  # Brightspace writes #ID

        for column in self._alias_columns:
            for alias in re.split(r"[;|]", row[column]):
                yield "alias", alias

    def _is_added_by_canvas(self, row: Sequence[str]) -> bool:
        """Return True for the rows "Points Possible" and "Test Student"."""
        return heading_key(row[0]) in NOT_STUDENTS or heading_key(self._full_name(row)) in NOT_STUDENTS


def _header_score(row: Sequence[str]) -> int:
    """Rate a row by its known headings. A title such as "ID,40312" or "Name:,CS 425" loses a tie."""
    known = map(heading_key, (*NAMES, *FIRST_NAMES, *LAST_NAMES, *EMAILS, *IDS, *ALIASES, *GROUPS))
    count = len(set(known).intersection(map(heading_key, row)))
    is_title = any(cell.isdecimal() or cell.endswith(":") for cell in row)
    return 2 * count - is_title if count else 0
