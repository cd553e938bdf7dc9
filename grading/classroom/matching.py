"""Record linkage: match students to roster rows, comparing identifiers of the same kind.

`compare` rates how strongly one student resembles one row, and `match` gives each student their best row.
A *service* is a learning management system, such as Canvas. A *doubt* is a warning for the instructor.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import product

from grading.classroom.identity import Origin
from grading.classroom.names import Strength, compare_names, folded, keys, overlap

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
PLACEHOLDER_NAME = re.compile(r"participant|[\d\W]*$")
"""Matches an anonymous name such as "participant 17", or a name without letters."""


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
        """Build the Person who made the submission in the folder named `student`."""
        id_kind = KIND_OF_SERVICE.get(origin.service, origin.service or "id")
        pairs = [(id_kind, origin.id), ("name", origin.name), ("email", origin.email)]
        for text in origin.known_as:
            kind, _, value = text.partition(":")
            pairs.append((kind, value))
        if not any(folded(student) == folded(value) for _, value in pairs):
            pairs.append(("name", student))
        return cls.of(pairs)

    def texts(self, *kinds: str) -> list[str]:
        """Return the identifiers of these kinds, as originally written."""
        return [value for kind, value in self.identifiers if kind in kinds]

    def values(self, *kinds: str) -> set[str]:
        """Return the identifiers of these kinds, normalized for comparison."""
        return set(map(comparable, self.texts(*kinds)))

    def without(self, kind: str) -> Person:
        """Return a copy without the identifiers of one kind."""
        return Person(tuple((other, value) for other, value in self.identifiers if other != kind))


@dataclass(frozen=True, slots=True)
class Evidence:
    """The result of comparing two people. `doubt` explains an uncertain match or a rejected near match."""

    strength: Strength = Strength.NONE
    doubt: str = ""


@dataclass(frozen=True, slots=True)
class Match:
    """The result of matching one person against a table."""

    rows: tuple[int, ...] = ()
    """The indexes of the best-matching rows, excluding any that match someone else better."""
    row: int | None = None
    """The index of the person's row, or None if there is no unique match."""
    strength: Strength = Strength.NONE
    doubt: str = ""
    """Why `row` may be wrong, or why a similar row was rejected."""


def conflict(one: Person, other: Person) -> str:
    """Return the first kind of identifier for which the two people have different values, or ""."""
    for kind in KINDS:
        values = one.values(kind)
        other_values = other.values(kind)
        if values and other_values and values.isdisjoint(other_values):
            return kind
    return ""


def compare(one: Person, other: Person) -> Evidence:
    """Return the evidence that `one` (a student) and `other` (a roster row) are the same person."""
    shared_kinds = [kind for kind in KINDS if one.values(kind) & other.values(kind)]
    differing_kind = conflict(one, other)
    if shared_kinds and differing_kind not in SERVICE_KINDS:
        return _evidence_from_ids(one, other, shared_kinds, differing_kind)
    if not differing_kind:
        return _evidence_from_names(one, other)

    is_near_match = shared_kinds or _by_name(one, other)
    if is_near_match:
        name = _name_of(other) or "a similar row"
        return Evidence(doubt=f"{name} {_difference(other, differing_kind)}")
    return Evidence()


def _evidence_from_ids(person: Person, row: Person, shared_kinds: list[str], differing_kind: str) -> Evidence:
    """Rate two people who share a unique identifier. `shared_kinds` is in the order of ``KINDS``."""
    label = KINDS[shared_kinds[0]]
    shares_only_numbers = set(shared_kinds) <= {*SERVICE_KINDS, "student", "id"}
    if shares_only_numbers and _names_differ(person, row):
        # Reject the match if it rests only on a Moodle participant number, because Moodle reuses those
        # numbers for groups and for other assignments.
        strength = Strength.NONE if shared_kinds == ["moodle"] else Strength.ID
        return Evidence(strength, f"the same {label} belongs to {_name_of(row)}")
    if differing_kind == "student" and shared_kinds[0] not in SERVICE_KINDS:
        return Evidence(Strength.ID, f"the row with the same {label} {_difference(row, differing_kind)}")
    return Evidence(Strength.ID)


def _evidence_from_names(person: Person, row: Person) -> Evidence:
    """Rate two people who have no kind of unique identifier in common."""
    if _matches_alias(person, row) or _matches_alias(row, person):
        return Evidence(Strength.ALIAS)

    strength = _by_name(person, row)
    name = _name_of(row)
    if not strength and person.values(*SERVICE_KINDS) & row.values("id"):
        subject = name or "its row"
        return Evidence(Strength.GUESS, f"only the number in the ID column matches {subject}")
    if strength == Strength.GUESS:
        doubt = f"the name matches {name} only with its words reordered; check that this is the same person"
        return Evidence(strength, doubt)
    return Evidence(strength)


def _name_of(person: Person) -> str:
    names = person.texts("name")
    return names[0] if names else ""


def _difference(row: Person, kind: str) -> str:
    return f"has another {KINDS[kind]} ({row.texts(kind)[0]})"


def match(people: Sequence[Person], rows: Sequence[Person]) -> list[Match]:
    """Match each person to a roster row. Two people share a row only if both match it by ID or alias."""
    candidates = _candidate_rows(people, rows)
    rows = _with_known_ids(people, rows, candidates)

    comparisons = []
    claims: dict[int, list[Strength]] = {}
    for person, indexes in zip(people, candidates, strict=True):
        evidence = {index: compare(person, rows[index]) for index in indexes}
        comparisons.append((person, evidence))
        for index in _best_rows(evidence):
            claims.setdefault(index, []).append(evidence[index].strength)
    return [_decide(person, evidence, claims, rows) for person, evidence in comparisons]


def _candidate_rows(people: Sequence[Person], rows: Sequence[Person]) -> list[list[int]]:
    """Return, for each person, the indexes of the rows that share a lookup key with them."""
    rows_by_key: dict[str, set[int]] = {}
    for index, row in enumerate(rows):
        for key in _keys(row):
            rows_by_key.setdefault(key, set()).add(index)

    candidates = []
    for person in people:
        indexes: set[int] = set()
        for key in _keys(person):
            indexes.update(rows_by_key.get(key, ()))
        candidates.append(sorted(indexes))
    return candidates


def _decide(
    person: Person, evidence: dict[int, Evidence], claims: dict[int, list[Strength]], rows: Sequence[Person]
) -> Match:
    """Choose a person's row, given the `evidence` for each candidate row.

    Everybody *claims* their best-matching rows. `claims` has the strengths of the claims on each row.
    """
    best = _best_rows(evidence)
    if not best:
        return Match(doubt=_first_doubt(evidence.values()))

    index = best[0]
    strength = evidence[index].strength
    is_by_name = strength < Strength.ALIAS
    available = tuple(best)
    if is_by_name:  # a name gives way to any stronger claim
        available = tuple(candidate for candidate in best if max(claims[candidate]) <= strength)

    if not available:
        return Match()
    if len(best) > 1:
        return Match(available, None, strength, f"{len(best)} rows match this student")
    row = rows[index]
    if is_by_name and claims[index].count(strength) > 1:
        return Match(available, None, strength, f"the row of {_name_of(row)} fits several students")

    doubt = evidence[index].doubt
    if is_by_name and len(claims) == 1 and _has_lookalike_id(person, row):
        doubt = doubt or f"the row with this name has another ID ({row.texts('id')[0]})"
    return Match(available, index, strength, doubt)


def _first_doubt(comparisons: Iterable[Evidence]) -> str:
    return next((evidence.doubt for evidence in comparisons if evidence.doubt), "")


def _best_rows(evidence_by_row: dict[int, Evidence]) -> list[int]:
    strongest = max((evidence.strength for evidence in evidence_by_row.values()), default=Strength.NONE)
    if strongest == Strength.NONE:
        return []
    return [index for index, evidence in evidence_by_row.items() if evidence.strength == strongest]


def _with_known_ids(
    people: Sequence[Person], rows: Sequence[Person], candidates: list[list[int]]
) -> list[Person]:
    """Infer which kind of identifier a generic ID column holds, and return the rows with that kind set.

    ``candidates[i]`` lists the indexes of the candidate rows for ``people[i]``.
    """
    pairs = []
    for person, indexes in zip(people, candidates, strict=True):
        pairs += [(person, rows[index]) for index in indexes]

    for kind in ("id", "student", *SERVICE_KINDS, "login"):
        if _id_column_holds(kind, pairs):
            return [_with_id_as(kind, row) for row in rows]
    return list(rows)


def _id_column_holds(kind: str, pairs: Iterable[tuple[Person, Person]]) -> bool:
    """Whether reading the ID column as `kind` confirms some rows, and no fewer than it contradicts."""
    confirmed = set()
    matched_by_name = set()
    for person, row in pairs:
        if not person.values(kind) or not row.values("id"):
            continue
        if person.values(kind) & row.values("id") and not _names_differ(person, row):
            confirmed.add(row)
        elif _by_name(person, row):
            matched_by_name.add(row)
    contradicted = matched_by_name - confirmed
    return bool(confirmed) and len(confirmed) >= len(contradicted)


def _with_id_as(new_kind: str, row: Person) -> Person:
    return Person.of((new_kind if kind == "id" else kind, value) for kind, value in row.identifiers)


def _has_lookalike_id(person: Person, row: Person) -> bool:
    """Return True if the row's ID has the same format as the person's ID but a different value.

    This suggests that the row describes someone else.
    """
    person_ids = person.values("canvas", "brightspace", "student")
    other_ids = row.values("id") - person_ids
    return any(len(a) == len(b) and a.isdigit() == b.isdigit() for a, b in product(person_ids, other_ids))


def _matches_alias(person: Person, other: Person) -> bool:
    """Return True if either of these matches holds after normalization.

    - A name or alias of `person` equals an alias or unique identifier of `other`, excluding Moodle numbers.
    - A generic ID of `person` equals the student ID or login of `other`.
    """
    ids = other.values(*KINDS.keys() - {"moodle"})
    return bool(
        person.values("name", "alias") & (ids | other.values("alias"))
        or person.values("id") & other.values("student", "login")
    )


def _by_name(person: Person, other: Person) -> Strength:
    """Return the strength of the best match between the two people's names and aliases."""
    pairs = product(person.texts("name", "alias"), other.texts("name", "alias"))
    return max((compare_names(a, b) for a, b in pairs), default=Strength.NONE)


def _names_differ(person: Person, other: Person) -> bool:
    """Whether both people have real names, and those share no word."""
    pairs = list(product(_real_names(person), _real_names(other)))
    return bool(pairs) and not any(overlap(a, b) for a, b in pairs)


def _real_names(person: Person) -> list[str]:
    return [name for name in person.texts("name", "alias") if not PLACEHOLDER_NAME.match(folded(name))]


def _keys(person: Person) -> set[str]:
    return {comparable(value) for _, value in person.identifiers} | keys(person.texts("name", "alias"))


def comparable(value: str) -> str:
    """Normalize an identifier. Spreadsheets drop a number's leading zeros and may append ".0"."""
    number = re.fullmatch(r"0*(\d+)(?:\.0)?", value)
    return number[1] if number else folded(value)
