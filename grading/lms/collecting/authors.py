"""Identify the authors in a download by the roster, and give each a student folder.

1. ``ClassList.members`` expands a submitter such as "Group 3" into an ``Author`` for each member.
2. ``ClassList.identify`` finds each author's roster row, and updates the author from it:

    field              before, from the download    after
    student            "lovelaceada"                "S001", the proposed name of her folder
    row                None                         4, the index of her roster row
    origin.name        "lovelaceada"                "Ada Lovelace", as on the roster
    origin.known_as    ()                           ("student:S001", "name:lovelaceada", ...)
    doubts             []                           warnings, if the match is uncertain

3. ``assign_folders`` sets each author's `folder`, and warns of near duplicates such as "ada" and "ada_v2".

Two people *conflict* if both have identifiers of some kind, but share none of that kind.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from grading.classroom.people.identity import Origin
from grading.classroom.people.matching import Match
from grading.classroom.people.names import Strength, words
from grading.classroom.people.person import Person, conflict
from grading.lms.attribution.uploads import listed
from grading.lms.collecting.student_folders import StudentFolders, folders_by_plain_name, namesake_folders
from grading.lms.rosters.roster import Roster

STABLE_KINDS = ("student", "id", "login", "email", "name")
"""Identifier kinds, in order of preference for naming a student's folder. "student" is the student ID."""


@dataclass
class Author:
    """One person behind a submission. Several authors may turn out to be the same student."""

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
        self.problem = ""
        """Why ``identify`` could not use the roster at all, if so."""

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
        row_indexes = self._rows_by_group.get(_group_key(author.origin.name or author.student), [])
        # Drop the group's identifiers, and its file name for feedback (`return_as`). ``identify`` fills in
        # each member's own identifiers from their row.
        origin = replace(author.origin, id="", email="", return_as="", known_as=())
        members = [
            Author(student="", origin=origin, assignment=author.assignment, group=author, row=index)
            for index in row_indexes
        ]
        return members or [author]

    def identify(self, authors: Sequence[Author], folders: StudentFolders) -> None:
        """Update each author in place with their roster row, its identifiers and a proposed folder name."""
        individuals = [author for author in authors if not author.group]  # a group's members have their rows
        rows = find_rows(individuals, self._roster)
        if self._lacks_needed_names(individuals, rows):
            table = self._roster.table
            self.problem = (
                f"{table.name} matches no submission, and has no column Name, or First name and Last name. "
                f"It has: {', '.join(table.header)}. Rename or add the columns, and collect again."
            )
            rows = [RosterRow(None, []) for _ in individuals]
        for author, found in zip(individuals, rows, strict=True):
            author.row = found.index
            author.doubts += found.warnings

        for assignment in dict.fromkeys(author.assignment for author in authors):
            folders_by_row = self._folders_by_row(folders, assignment)
            for author in authors:
                if author.row is not None and author.assignment == assignment:
                    author.origin = self._completed_origin(author, author.row)
                    author.student = self._folder_name(author, author.row, folders_by_row.get(author.row, {}))

    def _lacks_needed_names(self, authors: Sequence[Author], rows: Sequence[RosterRow]) -> bool:
        """Return True if nobody matched, because the download has only names and the roster has none."""
        if self._roster.has_names or any(row.index is not None for row in rows):
            return False
        # One unknown login is more likely a student who is missing from the roster.
        return len(authors) > 1 or any(author.origin.service == "moodle" for author in authors)

    def absent(self, folders: StudentFolders, assignment: str) -> list[str]:
        """Return the names of the students on the roster who have no folder for `assignment`."""
        if self.problem:
            return []
        present = [
            (folder, origins[assignment])
            for folder, origins in folders.origins.items()
            if assignment in origins
        ]
        present_rows = {index for match in self._roster.match(present) for index in match.rows}
        return [
            self._roster.name(row) for index, row in enumerate(self._roster.rows) if index not in present_rows
        ]

    def _folders_by_row(self, folders: StudentFolders, assignment: str) -> dict[int, dict[str, Origin]]:
        """Map roster rows to the existing student folders that match them, each with its metadata."""
        origins = {folder: folders.origin(folder, assignment) for folder in folders.origins}
        by_row: dict[int, dict[str, Origin]] = {}
        for folder, match in zip(origins, self._roster.match(origins.items()), strict=True):
            row_index = reliable_row(match)
            if row_index is not None:
                by_row.setdefault(row_index, {})[folder] = origins[folder]
        return by_row

    def _person_in(self, row_index: int) -> Person:
        """Return a row's identifiers, except Moodle's number, which is valid for only one assignment."""
        return self._roster.people[row_index].without("moodle")

    def _completed_origin(self, author: Author, row_index: int) -> Origin:
        """Return the author's origin, with the identifiers of a roster row added."""
        row = self._roster.rows[row_index]
        person = self._person_in(row_index)
        origin = author.origin

        identifiers = list(person.identifiers)
        fallback_name = ""
        if not author.group:  # for a group's member, the names in the download are the group's
            identifiers += [("name", author.student), ("name", origin.name)]
            fallback_name = origin.name
        known_as = [f"{kind}:{text}" for kind, text in Person.of(identifiers).identifiers]

        return replace(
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


def _group_key(name: str) -> str:
    """Normalize a group name, so that "Group 3", "group-3" and "3" are equal.

    Canvas and GitHub change the spaces in group names, and a roster may give only the group's number.
    """
    key = "".join(words(name))
    is_number_or_letter = key.isdecimal() or len(key) == 1
    return f"group{key}" if is_number_or_letter else key


# -- Assigning student folders ---------------------------------------------------------------------


def assign_folders(authors: Sequence[Author], folders: StudentFolders) -> None:
    """Set each author's `folder`, or else their `problem`. Warnings are added to their `doubts`."""
    # Authors from a learning management system choose first, because their identifiers are reliable.
    for author in sorted(authors, key=lambda author: not author.origin.service):
        try:
            author.folder = author.folder or folders.choose_folder(
                author.student, author.origin, author.assignment
            )
            folders.reserve(author.folder, author.origin, author.assignment)
        except ValueError as error:
            author.problem = str(error)
    _warn_of_duplicates(authors, folders)


def _warn_of_duplicates(authors: Sequence[Author], folders: StudentFolders) -> None:
    folders_by_name = folders_by_plain_name(folders)
    for author in authors:
        is_identified = author.origin.service or author.row is not None
        if is_identified or not author.folder:
            continue
        if similar := _similar_folders(author, folders, folders_by_name):
            author.doubts.append(f"it may be from the same person as {listed(similar)}")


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


# -- Finding roster rows ---------------------------------------------------------------------------


@dataclass
class RosterRow:
    """The index of an author's row, or None if it is unknown, and the warnings for the instructor."""

    index: int | None
    warnings: list[str]


def find_rows(authors: Sequence[Author], roster: Roster) -> list[RosterRow]:
    """Return each author's row. If two different people match the same row, neither gets it."""
    matches = roster.match((author.student, author.origin) for author in authors)
    results = []
    claimants: dict[int, list[tuple[Author, RosterRow]]] = {}
    for author, match in zip(authors, matches, strict=True):
        warning = _match_warning(author, match, roster)
        row = RosterRow(reliable_row(match), [warning] if warning else [])
        results.append(row)
        if row.index is not None:
            claimants.setdefault(row.index, []).append((author, row))

    for index, sharing in claimants.items():
        for author, row in sharing:
            for rival, _ in sharing:
                if _are_different_people(author.person, rival.person, roster.people[index]):
                    row.index = None
                    row.warnings.append(f"{rival.student} has the same row in {roster.table.name}")
    return results


def reliable_row(match: Match) -> int | None:
    """Return the matched row, unless the match is only a guess, as between "Li Wei" and "Wei Li"."""
    return match.row if match.strength > Strength.GUESS else None


def _match_warning(author: Author, match: Match, roster: Roster) -> str:
    """Return a warning if the author's match is uncertain or missing, else ""."""
    roster_file = roster.table.name
    if match.row is not None and match.strength == Strength.GUESS:
        student = roster.name(roster.rows[match.row])
        return f"it may be {student} in {roster_file}; if so, add an alias"
    if match.doubt:
        return f"in {roster_file}, {match.doubt}"
    is_expected = match.row is not None or roster.is_test_student(author.student, author.origin)
    return "" if is_expected else f"this student is not in {roster_file}"


def _are_different_people(first: Person, second: Person, roster_entry: Person) -> bool:
    """Return True if two submitters' identifiers conflict, and the roster entry does not list both."""
    conflicting_kind = conflict(first, second)  # such as "email"
    if not conflicting_kind:
        return False
    values = first.values(conflicting_kind) | second.values(conflicting_kind)
    return not values.issubset(roster_entry.values(conflicting_kind))
