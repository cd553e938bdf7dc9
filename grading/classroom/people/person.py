"""A person's identifiers, as a submission or a class roster gives them. ``matching`` compares these.

Each identifier has a kind, so that a Canvas ID is not mistaken for a student ID with the same digits:

>>> ada = Person.of([("name", "Ada Okafor"), ("student", "00417"), ("login", "")])
>>> ada.texts("student"), ada.values("student"), ada.values("login")
(['00417'], {'417'}, set())
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from grading.classroom.people.identity import Origin
from grading.classroom.people.names import folded

KINDS = {
    "canvas": "Canvas ID",
    "moodle": "Moodle participant number",
    "brightspace": "Brightspace ID",
    "student": "student ID",
    "id": "ID",
    "email": "email address",
    "login": "login",
    "github": "GitHub user name",
}
"""The kinds of identifier that are unique to one person, each with its label for messages.

The kind "id" is for a column whose heading is just "ID", so the issuing system is unknown. A Person can also
have identifiers of the kinds "name" and "alias", which need not be unique.
"""
SERVICE_KINDS = ("canvas", "moodle", "brightspace")
"""The kinds of identifier that a service issues itself."""
KIND_OF_SERVICE = {"gradescope": "student", "blackboard": "login"}
"""The kind of identifier that a service uses, if that kind is not named after the service."""


@dataclass(frozen=True, slots=True)
class Person:
    """A person's identifiers in one source, such as a submission or a roster row, as (kind, value) pairs."""

    identifiers: tuple[tuple[str, str], ...]

    @classmethod
    def of(cls, pairs: Iterable[tuple[str, str]]) -> Person:
        """Build a Person, dropping empty values. A value that contains "@" is treated as an email."""
        identifiers = []
        for kind, text in pairs:
            value = text.strip()
            if value not in ("", "-"):
                identifiers.append(("email" if "@" in value else kind, value))
        return cls(tuple(dict.fromkeys(identifiers)))

    @classmethod
    def submitting(cls, student: str, origin: Origin) -> Person:
        """Build the Person who made a submission, from its folder's name and the service's metadata."""
        id_kind = KIND_OF_SERVICE.get(origin.service, origin.service or "id")
        pairs = [(id_kind, origin.id), ("name", origin.name), ("email", origin.email)]
        for text in origin.known_as:
            kind, _, value = text.partition(":")
            pairs.append((kind, value))
        if not any(folded(student) == folded(value) for _, value in pairs):
            pairs.append(("name", student))
        return cls.of(pairs)

    @property
    def name(self) -> str:
        """The first identifier of the kind "name", or "" if there is none."""
        names = self.texts("name")
        return names[0] if names else ""

    def texts(self, *kinds: str) -> list[str]:
        """Return the identifiers of these kinds, as originally written."""
        return [value for kind, value in self.identifiers if kind in kinds]

    def values(self, *kinds: str) -> set[str]:
        """Return the identifiers of these kinds, normalized for comparison."""
        return set(map(comparable, self.texts(*kinds)))

    def without(self, kind: str) -> Person:
        """Return a copy without the identifiers of one kind."""
        return Person(tuple((other, value) for other, value in self.identifiers if other != kind))


def conflict(one: Person, other: Person) -> str:
    """Return the first kind of identifier for which the two people have different values, or ""."""
    for kind in KINDS:
        values = one.values(kind)
        other_values = other.values(kind)
        if values and other_values and values.isdisjoint(other_values):
            return kind
    return ""


def comparable(value: str) -> str:
    """Normalize an identifier. Spreadsheets drop a number's leading zeros and may append ".0"."""
    number = re.fullmatch(r"0*(\d+)(?:\.0)?", value)
    return number[1] if number else folded(value)
