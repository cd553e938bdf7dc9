"""Identify the authors in a download: match them to roster rows, expand groups and assign folders.

A download is a class's submissions, as exported from a learning management system such as Canvas.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import combinations

from grading.classroom.identity import Origin
from grading.classroom.matching import Match, Person, conflict
from grading.classroom.names import Strength, words
from grading.lms.folder_names import without_versions
from grading.lms.roster import Roster
from grading.lms.student_folders import StudentFolders
from grading.lms.uploads import listed

STABLE_KINDS = ("student", "id", "login", "email", "name")
"""Identifier kinds, in order of preference for naming a student's folder. Only a unique value is used."""


@dataclass
class Author:
    """A submitter as named in a download. Several authors may turn out to be the same student."""

    student: str
    origin: Origin
    assignment: str
    group: Author | None = None
    """The Author that represents this student's group, or None for an individual submission."""
    row: int | None = None
    folder: str = ""
    problem: str = ""
    doubts: list[str] = field(default_factory=list)

    @property
    def person(self) -> Person:
        """The author's identifiers, in the form used for matching."""
        return Person.submitting(self.student, self.origin)


class ClassList:
    """Matches authors to the students and groups on the roster given by ``collect --roster``."""

    def __init__(self, roster: Roster) -> None:
        self._roster = roster
        self._groups: dict[str, list[int]] = {}
        for at, row in enumerate(roster.rows):
            if key := _group_key(roster.group(row)):
                self._groups.setdefault(key, []).append(at)
        self._counts = Counter(pair for person in roster.people for pair in person.identifiers)
        self._known: dict[str, bool] = {}

    def knows(self, name: str) -> bool:
        """Return True if this file or folder name matches a student or group on the roster."""
        if name not in self._known:
            (found,) = self._roster.match([(name, Origin())])
            self._known[name] = found.strength > Strength.GUESS or _group_key(name) in self._groups
        return self._known[name]

    def members(self, author: Author) -> list[Author]:
        """Expand a group into one author per member. For an individual, return ``[author]``."""
        rows = self._groups.get(_group_key(author.origin.name or author.student), [])
        origin = replace(author.origin, id="", email="", return_as="", known_as=())
        return [Author("", origin, author.assignment, author, at) for at in rows] or [author]

    def identify(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Match authors to roster rows and copy the rows' identifiers. Unmatched authors get a warning."""
        single = [author for author in authors if not author.group]
        for author, found in zip(
            single, self._roster.match((a.student, a.origin) for a in single), strict=True
        ):
            author.row = found.row if found.strength > Strength.GUESS else None
            author.doubts += filter(None, [self._doubt(author, found)])
        self._separate(single)
        for assignment in dict.fromkeys(author.assignment for author in authors):
            earlier = [(student, folders.origin(student, assignment)) for student in folders.origins]
            known: dict[int | None, list[tuple[str, Origin]]] = {}
            for student, found in zip(earlier, self._roster.match(earlier), strict=True):
                known.setdefault(found.row if found.strength > Strength.GUESS else None, []).append(student)
            for author in authors:
                if author.row is not None and author.assignment == assignment:
                    self._adopt(author, author.row, known.get(author.row, []))

    def absent(self, folders: StudentFolders, assignment: str) -> list[str]:
        """Return the names of the students on the roster who have no folder for `assignment`."""
        present = [(name, own[assignment]) for name, own in folders.origins.items() if assignment in own]
        rows = {at for found in self._roster.match(present) for at in found.rows}
        return [self._roster.name(row) for at, row in enumerate(self._roster.rows) if at not in rows]

    def _doubt(self, author: Author, found: Match) -> str:
        name = self._roster.table.name
        if found.row is not None and found.strength == Strength.GUESS:
            return (
                f"it may be {self._roster.name(self._roster.rows[found.row])} in {name}; if so, add an alias"
            )
        if found.doubt:
            return f"in {name}, {found.doubt}"
        is_expected = found.row is not None or self._roster.is_test_student(author.student, author.origin)
        return "" if is_expected else f"this student is not in {name}"

    def _separate(self, authors: Sequence[Author]) -> None:
        """Discard both matches if two authors with conflicting identifiers matched the same roster row.

        The matches are kept if the row lists both identifiers, such as a student's two email addresses.
        """
        by_row: dict[int, list[Author]] = {}
        for author in authors:
            if author.row is not None:
                by_row.setdefault(author.row, []).append(author)
        for at, sharing in by_row.items():
            for one, other in combinations(sharing, 2):
                kind, row = conflict(one.person, other.person), self._roster.people[at]
                if kind and not one.person.values(kind) | other.person.values(kind) <= row.values(kind):
                    for author, rival in ((one, other), (other, one)):
                        author.row = None
                        author.doubts.append(f"{rival.student} has the same row in {self._roster.table.name}")

    def _adopt(self, author: Author, at: int, earlier: Sequence[tuple[str, Origin]]) -> None:
        """Copy the identifiers of roster row `at` to the author, and choose the author's folder name.

        `earlier` lists the existing student folders that match this row. If possible, one folder is reused.
        """
        row, person, origin = self._roster.rows[at], self._roster.people[at].without("moodle"), author.origin
        own = [] if author.group else [("name", author.student), ("name", origin.name)]
        known_as = [f"{kind}:{text}" for kind, text in Person.of([*person.identifiers, *own]).identifiers]
        author.origin = replace(
            origin,
            name=next(iter(person.texts("name")), "" if author.group else origin.name),
            email=origin.email or self._roster.email(row),
            known_as=tuple(dict.fromkeys([*origin.known_as, *known_as])),
            group=self._roster.group(row) if author.group else "",
        )
        unique = (
            text for kind in STABLE_KINDS for text in person.texts(kind) if self._counts[kind, text] == 1
        )
        fitting = [name for name, old in earlier if not conflict(author.person, Person.submitting(name, old))]
        fitting.sort(key=lambda name: name != author.student)
        author.student = next(iter(fitting), "") or next(unique, author.student or f"row {at + 1}")


def assign_folders(authors: Sequence[Author], folders: StudentFolders) -> None:
    """Choose each author's folder, and warn if two folders may belong to the same person."""
    for author in sorted(authors, key=lambda one: not one.origin.service):
        try:
            author.folder = author.folder or folders.of(author.student, author.origin, author.assignment)
            folders.reserve(author.folder, author.origin, author.assignment)
        except ValueError as error:
            author.problem = str(error)
    by_name: dict[tuple[str, str], set[str]] = {}
    for student, own in folders.origins.items():
        for assignment, origin in own.items():
            for key in _plain_names(student, origin):
                by_name.setdefault((assignment, key), set()).add(student)
    for author in authors:
        if author.folder and not author.origin.service and author.row is None:
            alike = (
                by_name.get((author.assignment, key), ())
                for key in _plain_names(author.folder, author.origin)
            )
            others = sorted({student for students in alike for student in students} - {author.folder})
            others = [
                other
                for other in others
                if not conflict(
                    author.person, Person.submitting(other, folders.origin(other, author.assignment))
                )
            ]
            author.doubts += [f"it may be from the same person as {listed(others)}"] * bool(others)


def _plain_names(student: str, origin: Origin) -> Iterator[str]:
    name = student.removesuffix(f"_{origin.section}") if origin.section else student
    known_as = (text.partition(":")[2] for text in origin.known_as)
    yield from filter(None, map(without_versions, (name, origin.name, *known_as)))


def _group_key(name: str) -> str:
    """Normalize a group name, so that "Group 3", "group-3" and "3" are equal.

    Canvas and GitHub change the spaces in group names, and a roster may give only the group's number.
    """
    key = "".join(words(name))
    return f"group{key}" if key.isdecimal() or len(key) == 1 else key
