"""Rate how strongly one student resembles one row of a class roster, for ``matching.match``.

A unique identifier outweighs a name, so two students with the same name are told apart:

>>> student = Person.of([("name", "Ada Okafor"), ("canvas", "17")])
>>> compare(student, Person.of([("name", "Okafor, Ada")])).strength.name
'SPELLING'
>>> compare(student, Person.of([("name", "Ada Okafor"), ("canvas", "99")]))
Evidence(strength=<Strength.NONE: 0>, doubt='Ada Okafor has another Canvas ID (99)')

``KINDS`` has the kinds of unique identifier. They include "student" (a student ID), "id" (an ID of unknown
origin) and ``SERVICE_KINDS``, the IDs that a learning management system such as Canvas issues itself.
``Person.texts(kind)`` gives identifiers as they were written, and ``Person.values(kind)`` normalizes them.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from itertools import product
from typing import NamedTuple

from grading.classroom.names import Strength, compare_names, folded, overlap
from grading.classroom.person import KINDS, SERVICE_KINDS, Person, conflict

NUMERIC_KINDS = frozenset({*SERVICE_KINDS, "student", "id"})
"""Unlike an email address or a login, these identifiers can be equal by coincidence."""
REUSED_KINDS = frozenset({"moodle"})
"""Moodle reuses its participant numbers for groups and for other assignments."""
PLACEHOLDER_NAME = re.compile(r"participant|[\d\W]*$")
"""Matches an anonymous name such as "participant 17", or a name without letters."""


@dataclass(frozen=True, slots=True)
class Evidence:
    """The result of comparing two people."""

    strength: Strength = Strength.NONE
    """From weakest to strongest: NONE, GUESS, three better matches by name, ALIAS, ID."""
    doubt: str = ""
    """A warning for the instructor, which explains an uncertain match or a rejected near match."""


class _IdComparison(NamedTuple):
    shared: list[str]
    """The kinds of unique identifier in which two people agree, in the order of ``KINDS``."""
    differing: str
    """The first kind in which they disagree, or ""."""


def compare(one: Person, other: Person) -> Evidence:
    """Return the evidence that `one` (a student) and `other` (a roster row) are the same person."""
    ids = _IdComparison(
        shared=[kind for kind in KINDS if one.values(kind) & other.values(kind)],
        differing=conflict(one, other),
    )
    # One person may have two email addresses, but two Canvas IDs mean two people.
    if ids.shared and ids.differing not in SERVICE_KINDS:
        return _evidence_from_ids(student=one, row=other, ids=ids)
    if ids.differing:
        return _rejection(student=one, row=other, ids=ids)
    return _evidence_from_names(student=one, row=other)


def _rejection(student: Person, row: Person, ids: _IdComparison) -> Evidence:
    """Rate two different people. If they look alike, say why the row was rejected."""
    if ids.shared or name_strength(student, row) != Strength.NONE:
        name = row.name or "a similar row"
        return Evidence(doubt=f"{name} {_difference(row, ids.differing)}")
    return Evidence()


def _evidence_from_ids(student: Person, row: Person, ids: _IdComparison) -> Evidence:
    """Rate two people who share a unique identifier, and warn if their names or student IDs disagree."""
    label = KINDS[ids.shared[0]]

    if NUMERIC_KINDS.issuperset(ids.shared) and names_differ(student, row):
        strength = Strength.NONE if REUSED_KINDS.issuperset(ids.shared) else Strength.ID
        return Evidence(strength, f"the same {label} belongs to {row.name}")

    if ids.differing == "student" and ids.shared[0] not in SERVICE_KINDS:
        return Evidence(Strength.ID, f"the row with the same {label} {_difference(row, ids.differing)}")
    return Evidence(Strength.ID)


def _evidence_from_names(student: Person, row: Person) -> Evidence:
    """Rate two people who have no kind of unique identifier in common."""
    if _matches_alias(student, row) or _matches_alias(row, student):
        return Evidence(Strength.ALIAS)

    strength = name_strength(student, row)
    name = row.name
    if strength == Strength.NONE and student.values(*SERVICE_KINDS) & row.values("id"):
        subject = name or "its row"
        return Evidence(Strength.GUESS, f"only the number in the ID column matches {subject}")
    if strength == Strength.GUESS:
        doubt = f"the name matches {name} only with its words reordered; check that this is the same person"
        return Evidence(strength, doubt)
    return Evidence(strength)


def _difference(row: Person, kind: str) -> str:
    return f"has another {KINDS[kind]} ({row.texts(kind)[0]})"


def _matches_alias(person: Person, other: Person) -> bool:
    """Return True if either of these matches holds after normalization.

    - A name or alias of `person` equals an alias or unique identifier of `other`, excluding Moodle numbers.
    - A generic ID of `person` equals the student ID or login of `other`.
    """
    ids = other.values(*KINDS.keys() - REUSED_KINDS)
    return bool(
        person.values("name", "alias") & (ids | other.values("alias"))
        or person.values("id") & other.values("student", "login")
    )


def name_strength(person: Person, other: Person) -> Strength:
    """Return the strength of the best match between the two people's names and aliases."""
    pairs = product(person.texts("name", "alias"), other.texts("name", "alias"))
    return max((compare_names(a, b) for a, b in pairs), default=Strength.NONE)


def names_differ(person: Person, other: Person) -> bool:
    """Whether both people have real names, and those share no word."""
    pairs = list(product(_real_names(person), _real_names(other)))
    return bool(pairs) and not any(overlap(a, b) for a, b in pairs)


def _real_names(person: Person) -> list[str]:
    return [name for name in person.texts("name", "alias") if not PLACEHOLDER_NAME.match(folded(name))]
