"""Choose student folders so that each person keeps the same folder and no two people share a folder."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from grading.classroom import fingerprints
from grading.classroom.identity import Directory, Origin, identifiers, read_origin
from grading.classroom.matching import KINDS, SERVICE_KINDS, Person, conflict
from grading.classroom.names import is_printable
from grading.classroom.results import one_student
from grading.lms.files import normal

NAME_BYTES_MAX = 150


class StudentFolders:
    """An index of the student folders in `target`, including those that this run is about to create."""

    def __init__(self, target: Path) -> None:
        self.origins: dict[str, dict[str, Origin]] = {}
        """The metadata of each known submission, keyed by student folder and then by assignment."""
        self._by_id: dict[tuple[str, str], set[str]] = {}
        for path in sorted(path for path in target.glob("[!.]*/[!.]*") if path.is_dir()):
            self.reserve(path.parent.name, read_origin(path), path.name)
        known = [(student, origin) for student, own in self.origins.items() for origin in own.values()]
        self._everyone = Directory((student, identifiers(student, origin)) for student, origin in known)
        self._from_services = {student for student, origin in known if origin.service}

    def reserve(self, student: str, origin: Origin, assignment: str) -> None:
        """Register the existing or planned folder `student` as belonging to the person in `origin`."""
        self.origins.setdefault(student, {}).setdefault(assignment, origin)
        for key in _ids(Person.submitting(student, origin)):
            self._by_id.setdefault(key, set()).add(student)

    def origin(self, student: str, assignment: str) -> Origin:
        """Return the metadata of the student's submission for `assignment`.

        If there is no such submission, use another of the student's submissions. In that case, drop the
        Moodle participant number, which is valid for only one assignment.
        """
        own = self.origins[student]
        origin = own.get(assignment) or max(own.values(), key=lambda one: bool(one.service))
        return replace(origin, id="") if origin.service == "moodle" and assignment not in own else origin

    def is_known(self, text: str) -> bool:
        """Return True if `text` is the name, email address or ID of a student from an earlier run."""
        return bool(self._everyone.find(text)) and not self._everyone.is_guess(text)

    def named(self, text: str) -> str:
        """Return the folder for a name typed by the instructor. An ambiguous name raises CourseError."""
        return one_student(self._everyone, text) if self.is_known(text) else self._name(text)

    def of(self, student: str, origin: Origin, assignment: str) -> str:
        """Return the name of the student folder for a submission.

        Raises ValueError if the submission has no ID and the submitter's name resembles a known student's.
        """
        name, person = self._name(student), Person.submitting(student, origin)
        sharing = {other for key in _ids(person) for other in self._by_id.get(key, ())}
        if same := sorted(other for other in sharing if self._is_same(person, other, assignment)):
            return name if name in same else same[0]
        suffix = origin.id or origin.email or origin.section or fingerprints.digest([repr(person)])[:8]
        if name in self.origins and self._differs(person, origin, name, assignment):
            return self._name(f"{student}_{suffix}")
        namesakes = (other for other in self.origins if re.fullmatch(rf"{re.escape(name)}_\d+", other))
        if origin.service == "moodle" and student == origin.name and any(namesakes):
            return self._name(f"{student}_{suffix}")
        if origin.section and (in_section := self._name(f"{student}_{origin.section}")) in self.origins:
            return in_section
        is_new_name = not origin.service and name not in self.origins and not _ids(person)
        if is_new_name and (similar := self._from_services.intersection(self._everyone.find(student))):
            raise ValueError(f"it may belong to {min(similar)}; collect it separately with --student NAME")
        if origin.section and student == f"{origin.name}_{origin.section}" and name not in self.origins:
            # The section was appended to distinguish two students with the same name. If this student already
            # has a folder under the plain name, keep using it.
            earlier = self.origins.get(origin.name, {}).values()
            return origin.name if any(one.section == origin.section for one in earlier) else name
        return name

    def _name(self, text: str) -> str:
        """Return the folder name for `text`, spelled like its existing folder if there is one."""
        name = safe_name(text)
        if name in self.origins:
            return name
        legacy = _sanitized(text, str.isprintable)  # earlier releases replaced zero-width joiners
        # Compare normalized names, because macOS may store accented letters in decomposed form (NFD).
        spellings = normal(name), normal(legacy)
        return next((other for other in self.origins if normal(other) in spellings), name)

    def _is_same(self, person: Person, student: str, assignment: str) -> bool:
        """Return True if shared IDs show that `person` owns the folder `student`.

        Students may enter their student ID themselves, so a matching student ID is accepted only if no other
        identifier conflicts.
        """
        other = Person.submitting(student, self.origin(student, assignment))
        shared, differing = {kind for kind, _ in _ids(person) & _ids(other)}, conflict(person, other)
        is_proven = shared - {"student", "id"} and differing not in SERVICE_KINDS
        return bool(is_proven or (shared and not differing))

    def _differs(self, person: Person, origin: Origin, student: str, assignment: str) -> bool:
        other = self.origin(student, assignment)
        sections = {origin.section, other.section} - {""}
        return len(sections) > 1 or bool(conflict(person, Person.submitting(student, other)))


def safe_name(text: str) -> str:
    """Sanitize `text` for use as a file name. A name that was changed gets a hash suffix for uniqueness.

    >>> safe_name("Zoë O'Neill"), safe_name("../x")
    ("Zoë O'Neill", '_._x-f646b57e')
    """
    return _sanitized(text, is_printable)


def _sanitized(text: str, is_allowed: Callable[[str], bool]) -> str:
    name = re.sub(r'[/\\:*?"<>|]|^[.\s-]|[.\s]$', "_", "".join(c if is_allowed(c) else "_" for c in text))
    name = name.encode()[:NAME_BYTES_MAX].decode(errors="ignore")
    is_usable = name == text and name not in ("", "submitted")
    return name if is_usable else f"{name}-{fingerprints.digest([text])[:8]}"


def _ids(person: Person) -> set[tuple[str, str]]:
    return {(kind, value) for kind in KINDS for value in person.values(kind)}
