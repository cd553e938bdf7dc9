"""Choose student folders so that each person keeps the same folder and no two people share a folder.

``collect`` stores submissions as ``STUDENT/ASSIGNMENT/``, such as ``ada/09_raft/``. For each submitter, it
calls ``StudentFolders.choose_folder`` to choose STUDENT, and then ``reserve``. If Ada changes her name
but keeps her ID, she keeps her folder. Another "ada" with the different ID 77 gets ``ada_77``.

``collect`` warns about folders that may belong to the same person. For example, ``ada`` and ``Ada_final``
both have the *plain name* "ada".
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from grading.classroom.people.identity import Directory, Origin, identifiers, read_origin
from grading.classroom.people.matching import GENERIC_ID, names_differ
from grading.classroom.people.person import KINDS, SERVICE_KINDS, Person, conflict
from grading.classroom.results import one_student
from grading.lms.attribution.folder_names import without_versions
from grading.lms.collecting.safe_names import legacy_safe_name, safe_name, short_hash
from grading.lms.downloads.files import normal

STUDENT_ID_KINDS = {"student", "id"}
"""The kinds of identifier that may be a student ID."""


class StudentFolders:
    """An index of the student folders in `target`, including those that this run is about to create."""

    def __init__(self, target: Path) -> None:
        self.origins: dict[str, dict[str, Origin]] = {}
        """The metadata of each known submission, keyed by student folder and then by assignment."""
        self._folders_by_id: dict[tuple[str, str], set[str]] = {}
        for path in sorted(path for path in target.glob("[!.]*/[!.]*") if path.is_dir()):
            self.reserve(path.parent.name, read_origin(path), path.name)

        # Unlike the indexes above, the two below cover only the students from earlier runs.
        known = []
        for folder, origins in self.origins.items():
            known += [(folder, origin) for origin in origins.values()]
        self._earlier_students = Directory((folder, identifiers(folder, origin)) for folder, origin in known)
        self._students_from_services = {folder for folder, origin in known if origin.service}

    def reserve(self, folder: str, origin: Origin, assignment: str) -> None:
        """Register the existing or planned `folder` as belonging to the person in `origin`."""
        self.origins.setdefault(folder, {}).setdefault(assignment, origin)
        for key in _ids(Person.submitting(folder, origin)):
            self._folders_by_id.setdefault(key, set()).add(folder)

    def origin(self, folder: str, assignment: str) -> Origin:
        """Return the metadata of the submission for `assignment` in a student's `folder`.

        If there is no such submission, use another of the student's submissions, preferably one from a
        service. In that case, drop the Moodle participant number, which is valid for only one assignment.
        """
        origins = self.origins[folder]
        if assignment in origins:
            return origins[assignment]
        origin = max(origins.values(), key=lambda origin: bool(origin.service))
        return replace(origin, id="") if origin.service == "moodle" else origin

    def is_known(self, text: str) -> bool:
        """Return True if `text` is the name, email address or ID of a student from an earlier run."""
        return bool(self._earlier_students.find(text)) and not self._earlier_students.is_guess(text)

    def named(self, text: str) -> str:
        """Return the folder for a name typed by the instructor. An ambiguous name raises CourseError."""
        return one_student(self._earlier_students, text) if self.is_known(text) else self._folder_name(text)

    def choose_folder(self, submitter: str, origin: Origin, assignment: str) -> str:
        """Return the name of the student folder for a submission.

        `submitter` is the name in the download. If two people there share a name, ``with_distinct_names`` has
        already appended a section or Moodle number ("ada_monday"), and `origin.name` has the plain name.

        The first rule that applies decides:

            submitter     situation                                                folder
            ada           the folder lovelace has the same ID                      lovelace
            ada           the folder ada is someone else's, and her ID is 77       ada_77
            ada           her Moodle number is 77, and a folder ada_52 exists      ada_77
            ada           she is in section monday, and ada_monday exists          ada_monday
            ada           the folder ada exists                                    ada
            ada           she has no ID, and resembles a student from a service    raises ValueError
            ada_monday    the folder ada has work from section monday              ada
            ada           otherwise                                                ada
        """
        folder = self._folder_name(submitter)
        person = Person.submitting(submitter, origin)

        # A matching ID decides, whatever the name is.
        if owned := self._folders_owned_by(person, assignment):
            return folder if folder in owned else owned[0]

        # A name that someone else uses gets a suffix.
        is_taken = folder in self.origins and self._is_someone_elses(person, origin, folder, assignment)
        if is_taken or self._has_moodle_namesakes(submitter, origin):
            return self._folder_name(f"{submitter}_{_distinguishing_suffix(person, origin)}")

        # Otherwise, prefer a folder that exists under this name, with or without the section.
        if origin.section:
            folder_with_section = self._folder_name(f"{submitter}_{origin.section}")
            if folder_with_section in self.origins:
                return folder_with_section

        if folder in self.origins:
            return folder
        self._refuse_lookalike(submitter, origin, person)
        return origin.name if self._has_folder_without_section(submitter, origin) else folder

    def _folders_owned_by(self, person: Person, assignment: str) -> list[str]:
        candidates: set[str] = set()
        for key in _ids(person):
            candidates.update(self._folders_by_id.get(key, ()))
        return sorted(folder for folder in candidates if self._is_owner(person, folder, assignment))

    def _has_moodle_namesakes(self, submitter: str, origin: Origin) -> bool:
        """Return True if a Moodle student's name is already in use with a number, as in "Ada_657742"."""
        if origin.service != "moodle" or submitter != origin.name:
            return False
        numbered_name = re.escape(self._folder_name(submitter)) + r"_\d+"
        return any(re.fullmatch(numbered_name, folder) for folder in self.origins)

    def _refuse_lookalike(self, submitter: str, origin: Origin, person: Person) -> None:
        """Raise ValueError if a submitter has only a name, which resembles that of a service's student."""
        if origin.service or _ids(person):
            return
        if similar := self._students_from_services.intersection(self._earlier_students.find(submitter)):
            raise ValueError(f"it may belong to {min(similar)}; collect it separately with --student NAME")

    def _has_folder_without_section(self, submitter: str, origin: Origin) -> bool:
        """Return True if `submitter` is NAME_SECTION, and already has a folder under the plain NAME.

        The section is appended only once a second student with the same name appears.
        """
        if not origin.section or submitter != f"{origin.name}_{origin.section}":
            return False
        earlier_origins = self.origins.get(origin.name, {}).values()
        return any(earlier.section == origin.section for earlier in earlier_origins)

    def _folder_name(self, text: str) -> str:
        """Return the folder name for `text`, spelled like its existing folder if there is one."""
        name = safe_name(text)
        if name in self.origins:
            return name
        legacy = legacy_safe_name(text)
        # Compare normalized names, because macOS may store accented letters in decomposed form (NFD).
        spellings = normal(name), normal(legacy)
        return next((other for other in self.origins if normal(other) in spellings), name)

    def _is_owner(self, person: Person, folder: str, assignment: str) -> bool:
        """Return True if shared IDs show that `person` owns `folder`.

        Students may enter their student ID themselves, so a matching student ID is accepted only if no other
        identifier conflicts. Any other match, as of an email address, is overruled only by a conflict
        between IDs that a service issued (``SERVICE_KINDS``).
        """
        other = Person.submitting(folder, self.origin(folder, assignment))
        shared_kinds = {kind for kind, _ in _ids(person) & _ids(other)}
        conflicting_kind = conflict(person, other)
        reliable_kinds = shared_kinds - STUDENT_ID_KINDS
        if reliable_kinds and conflicting_kind not in SERVICE_KINDS:
            return True
        return bool(shared_kinds) and not conflicting_kind and not _is_mistyped_id(person, other)

    def _is_someone_elses(self, person: Person, origin: Origin, folder: str, assignment: str) -> bool:
        """Return True if `folder` has another section than `origin`, or a conflicting ID or name."""
        other = self.origin(folder, assignment)
        owner = Person.submitting(folder, other)
        sections = {origin.section, other.section} - {""}
        return len(sections) > 1 or bool(conflict(person, owner)) or _is_mistyped_id(person, owner)


def _is_mistyped_id(one: Person, other: Person) -> bool:
    """Whether two people with wholly different names share only an ID that one of them may have typed."""
    shared_kinds = {kind for kind, _ in _ids(one) & _ids(other)}
    return shared_kinds == {GENERIC_ID} and names_differ(one, other)


def _distinguishing_suffix(person: Person, origin: Origin) -> str:
    return origin.id or origin.email or origin.section or short_hash(repr(person))


def _ids(person: Person) -> set[tuple[str, str]]:
    """Return the identifiers other than names and aliases, such as ("canvas", "48215")."""
    return {(kind, value) for kind in KINDS for value in person.values(kind)}


def folders_by_plain_name(folders: StudentFolders) -> dict[tuple[str, str], set[str]]:
    """Index the student folders by (assignment, plain name)."""
    index: dict[tuple[str, str], set[str]] = {}
    for folder, origins in folders.origins.items():
        for assignment, origin in origins.items():
            for name in _plain_names(folder, origin):
                index.setdefault((assignment, name), set()).add(folder)
    return index


def namesake_folders(
    folder: str, origin: Origin, assignment: str, folders_by_name: Mapping[tuple[str, str], set[str]]
) -> list[str]:
    """Return the other folders that have this assignment, and share a plain name with `folder`."""
    namesakes: set[str] = set()
    for name in _plain_names(folder, origin):
        namesakes.update(folders_by_name.get((assignment, name), ()))
    namesakes.discard(folder)
    return sorted(namesakes)


def _plain_names(student: str, origin: Origin) -> Iterator[str]:
    """Yield a student's names and IDs, without their section and without words such as "final" or "v2"."""
    name = student.removesuffix(f"_{origin.section}") if origin.section else student
    known_as = (text.partition(":")[2] for text in origin.known_as)  # each is "kind:value"
    yield from filter(None, map(without_versions, (name, origin.name, *known_as)))
