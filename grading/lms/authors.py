"""Match submitters to the class roster, and choose a folder for each. ``collect`` calls these in order:

1. ``ClassList.members`` expands a submitter such as "Group 3" into an ``Author`` for each member.
2. ``ClassList.identify`` finds each author's roster row, and renames "Ada Lovelace" to an ID such as "S001".
3. ``assign_folders`` sets each author's folder. Without a roster, this is the only step.

The last two steps update the authors in place. A *download* is the archive or folder of submissions.

An *identifier* is a (kind, text) pair, such as ("email", "ada@example.edu"). A ``Person`` holds someone's
identifiers. Two people *conflict* if both have identifiers of some kind, but share none of that kind.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import combinations

from grading.classroom.identity import Origin
from grading.classroom.matching import Match, Person, conflict
from grading.classroom.names import Strength, words
from grading.lms.roster import Roster
from grading.lms.similar_folders import folders_by_plain_name, namesake_folders
from grading.lms.student_folders import StudentFolders
from grading.lms.uploads import listed

STABLE_KINDS = ("student", "id", "login", "email", "name")
"""Identifier kinds, in order of preference for naming a student's folder. Only a unique value is used."""


@dataclass
class Author:
    """A submitter as named in a download. Several authors may turn out to be the same student."""

    student: str
    """The name in the download, until ``ClassList.identify`` replaces it with a proposed folder name."""
    origin: Origin
    """The submission's metadata, including the submitter's identifiers."""
    assignment: str
    """The name of the lab's folder, such as "09_raft"."""
    group: Author | None = None
    """The Author that represents this student's group, or None for an individual submission."""
    row: int | None = None
    """The index of the student's row in the roster, if one matched."""
    folder: str = ""
    """The name of the student's folder, once it is assigned."""
    problem: str = ""
    """Why no folder could be assigned."""
    doubts: list[str] = field(default_factory=list)
    """Warnings about the author's identity, which flag the grade for review."""

    @property
    def person(self) -> Person:
        """The author's identifiers, in the form used for matching."""
        return Person.submitting(self.student, self.origin)


class ClassList:
    """Matches authors to the students and groups on the roster given by ``collect --roster``."""

    def __init__(self, roster: Roster) -> None:
        self._roster = roster
        self._rows_by_group: dict[str, list[int]] = {}
        for index, row in enumerate(roster.rows):
            if key := _group_key(roster.group(row)):
                self._rows_by_group.setdefault(key, []).append(index)
        self._identifier_counts = Counter(
            identifier for person in roster.people for identifier in person.identifiers
        )
        self._knows_cache: dict[str, bool] = {}

    def knows(self, name: str) -> bool:
        """Return True if this file or folder name matches a student or group on the roster."""
        if name not in self._knows_cache:
            (match,) = self._roster.match([(name, Origin())])
            self._knows_cache[name] = (
                match.strength > Strength.GUESS or _group_key(name) in self._rows_by_group
            )
        return self._knows_cache[name]

    def members(self, author: Author) -> list[Author]:
        """Expand a group into one author per member. For an individual, return ``[author]``."""
        rows = self._rows_by_group.get(_group_key(author.origin.name or author.student), [])
        # Drop the group's identifiers. ``identify`` fills in each member's own from their row.
        origin = replace(author.origin, id="", email="", return_as="", known_as=())
        members = [
            Author(student="", origin=origin, assignment=author.assignment, group=author, row=row)
            for row in rows
        ]
        return members or [author]

    def identify(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Match authors to roster rows and copy the rows' identifiers. Unmatched authors get a warning."""
        self._match_individuals([author for author in authors if not author.group])

        for assignment in dict.fromkeys(author.assignment for author in authors):
            folders_by_row = self._folders_by_row(folders, assignment)
            for author in authors:
                if author.row is not None and author.assignment == assignment:
                    self._copy_identifiers(author, author.row)
                    author.student = self._folder_name(author, author.row, folders_by_row.get(author.row, {}))

    def absent(self, folders: StudentFolders, assignment: str) -> list[str]:
        """Return the names of the students on the roster who have no folder for `assignment`."""
        present = [
            (student, origins[assignment])
            for student, origins in folders.origins.items()
            if assignment in origins
        ]
        present_rows = {index for match in self._roster.match(present) for index in match.rows}
        return [
            self._roster.name(row) for index, row in enumerate(self._roster.rows) if index not in present_rows
        ]

    def _match_individuals(self, authors: Sequence[Author]) -> None:
        matches = self._roster.match((author.student, author.origin) for author in authors)
        for author, match in zip(authors, matches, strict=True):
            author.row = _reliable_row(match)
            if doubt := self._match_warning(author, match):
                author.doubts.append(doubt)
        self._discard_conflicting_matches(authors)

    def _folders_by_row(self, folders: StudentFolders, assignment: str) -> dict[int, dict[str, Origin]]:
        """Map roster rows to the existing student folders that match them, each with its metadata."""
        origins = {folder: folders.origin(folder, assignment) for folder in folders.origins}
        by_row: dict[int, dict[str, Origin]] = {}
        for folder, match in zip(origins, self._roster.match(origins.items()), strict=True):
            row = _reliable_row(match)
            if row is not None:
                by_row.setdefault(row, {})[folder] = origins[folder]
        return by_row

    def _match_warning(self, author: Author, match: Match) -> str:
        """Return a warning if the author's match is uncertain or missing, else ""."""
        roster_file = self._roster.table.name
        if match.row is not None and match.strength == Strength.GUESS:
            student = self._roster.name(self._roster.rows[match.row])
            return f"it may be {student} in {roster_file}; if so, add an alias"
        if match.doubt:
            return f"in {roster_file}, {match.doubt}"
        is_expected = match.row is not None or self._roster.is_test_student(author.student, author.origin)
        return "" if is_expected else f"this student is not in {roster_file}"

    def _discard_conflicting_matches(self, authors: Sequence[Author]) -> None:
        """Discard both matches if two authors with conflicting identifiers matched the same roster row.

        The matches are kept if the row lists both identifiers, such as a student's two email addresses.
        """
        by_row: dict[int, list[Author]] = {}
        for author in authors:
            if author.row is not None:
                by_row.setdefault(author.row, []).append(author)

        for row, sharing in by_row.items():
            for first, second in combinations(sharing, 2):
                if _are_different_people(first.person, second.person, self._roster.people[row]):
                    self._unmatch(first, rival=second)
                    self._unmatch(second, rival=first)

    def _unmatch(self, author: Author, rival: Author) -> None:
        author.row = None
        author.doubts.append(f"{rival.student} has the same row in {self._roster.table.name}")

    def _person_in(self, row_index: int) -> Person:
        """Return a row's identifiers, except Moodle's number, which is valid for only one assignment."""
        return self._roster.people[row_index].without("moodle")

    def _copy_identifiers(self, author: Author, row_index: int) -> None:
        """Add the identifiers of a roster row to the author's origin."""
        row = self._roster.rows[row_index]
        person = self._person_in(row_index)
        origin = author.origin

        identifiers = list(person.identifiers)
        fallback_name = ""
        if not author.group:  # for a group's member, the names in the download are the group's
            identifiers += [("name", author.student), ("name", origin.name)]
            fallback_name = origin.name
        known_as = [f"{kind}:{text}" for kind, text in Person.of(identifiers).identifiers]

        author.origin = replace(
            origin,
            name=next(iter(person.texts("name")), fallback_name),
            email=origin.email or self._roster.email(row),
            known_as=tuple(dict.fromkeys([*origin.known_as, *known_as])),
            group=self._roster.group(row) if author.group else "",
        )

    def _folder_name(self, author: Author, row_index: int, existing: Mapping[str, Origin]) -> str:
        """Reuse one of the row's `existing` folders if possible, or else name one after a unique ID."""
        reusable = [
            folder
            for folder, origin in existing.items()
            if not conflict(author.person, Person.submitting(folder, origin))
        ]
        if reusable:
            return author.student if author.student in reusable else reusable[0]

        person = self._person_in(row_index)
        for kind in STABLE_KINDS:
            for text in person.texts(kind):
                if self._identifier_counts[kind, text] == 1:
                    return text
        return author.student or f"row {row_index + 1}"


def assign_folders(authors: Sequence[Author], folders: StudentFolders) -> None:
    """Choose each author's folder, and warn if two folders may belong to the same person."""
    # Authors from a learning management system choose first, because their identifiers are reliable.
    for author in sorted(authors, key=lambda author: not author.origin.service):
        try:
            author.folder = author.folder or folders.of(author.student, author.origin, author.assignment)
            folders.reserve(author.folder, author.origin, author.assignment)
        except ValueError as error:
            author.problem = str(error)

    folders_by_name = folders_by_plain_name(folders)
    for author in authors:
        is_identified = author.origin.service or author.row is not None
        if is_identified or not author.folder:
            continue
        if similar := _similar_folders(author, folders, folders_by_name):
            author.doubts.append(f"it may be from the same person as {listed(similar)}")


def _reliable_row(match: Match) -> int | None:
    """Return the matched row, unless the match is only a guess, as between "Li Wei" and "Wei Li"."""
    return match.row if match.strength > Strength.GUESS else None


def _are_different_people(first: Person, second: Person, roster_entry: Person) -> bool:
    """Return True if two submitters' identifiers conflict, and the roster entry does not list both."""
    conflicting_kind = conflict(first, second)  # such as "email"
    if not conflicting_kind:
        return False
    values = first.values(conflicting_kind) | second.values(conflicting_kind)
    return not values.issubset(roster_entry.values(conflicting_kind))


def _similar_folders(
    author: Author, folders: StudentFolders, folders_by_name: Mapping[tuple[str, str], set[str]]
) -> list[str]:
    """Return the other folders with a name like the author's, such as "ada_v2", and no conflicting ID."""
    similar = []
    for folder in namesake_folders(author.folder, author.origin, author.assignment, folders_by_name):
        owner = Person.submitting(folder, folders.origin(folder, author.assignment))
        if not conflict(author.person, owner):
            similar.append(folder)
    return similar


def _group_key(name: str) -> str:
    """Normalize a group name, so that "Group 3", "group-3" and "3" are equal.

    Canvas and GitHub change the spaces in group names, and a roster may give only the group's number.
    """
    key = "".join(words(name))
    is_number_or_letter = key.isdecimal() or len(key) == 1
    return f"group{key}" if is_number_or_letter else key
