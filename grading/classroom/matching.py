"""Record linkage: match students to roster rows, comparing identifiers of the same kind."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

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
KIND_OF_SERVICE = {"gradescope": "student", "blackboard": "login"}


@dataclass(frozen=True, slots=True)
class Person:
    """A person's identifiers in one source, such as a submission or a roster row, as (kind, value) pairs."""

    identifiers: tuple[tuple[str, str], ...]

    @classmethod
    def of(cls, pairs: Iterable[tuple[str, str]]) -> Person:
        """Build a Person, dropping empty values. A value that contains "@" is treated as an email."""
        typed = (("email" if "@" in value else kind, value.strip()) for kind, value in pairs)
        return cls(tuple(dict.fromkeys(pair for pair in typed if pair[1] not in ("", "-"))))

    @classmethod
    def submitting(cls, student: str, origin: Origin) -> Person:
        """Build the Person who made the submission in the folder named `student`."""
        pairs = [(KIND_OF_SERVICE.get(origin.service, origin.service or "id"), origin.id)]
        pairs += [("name", origin.name), ("email", origin.email)]
        pairs += [(kind, value) for kind, _, value in (text.partition(":") for text in origin.known_as)]
        is_repeated = any(folded(student) == folded(value) for _, value in pairs)
        return cls.of(pairs if is_repeated else [*pairs, ("name", student)])

    def texts(self, *kinds: str) -> list[str]:
        """Return the identifiers of these kinds, as originally written."""
        return [value for kind, value in self.identifiers if kind in kinds]

    def values(self, *kinds: str) -> set[str]:
        """Return the identifiers of these kinds, normalized for comparison."""
        return set(map(comparable, self.texts(*kinds)))

    def without(self, kind: str) -> Person:
        """Return a copy without the identifiers of one kind."""
        return Person(tuple(pair for pair in self.identifiers if pair[0] != kind))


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
        mine, theirs = one.values(kind), other.values(kind)
        if mine and theirs and mine.isdisjoint(theirs):
            return kind
    return ""


def compare(one: Person, other: Person) -> Evidence:
    """Return the evidence that `one` and `other` are the same person."""
    shared = [kind for kind in KINDS if one.values(kind) & other.values(kind)]
    differing, name = conflict(one, other), next(iter(other.texts("name")), "")
    difference = differing and f"has another {KINDS[differing]} ({other.texts(differing)[0]})"
    if shared and differing not in SERVICE_KINDS:
        if shared[-1] in (*SERVICE_KINDS, "student", "id") and _names_differ(one, other):
            # The IDs match but the names differ. Reject the match if it rests only on a Moodle participant
            # number, because Moodle reuses those numbers for groups and for other assignments.
            strength = Strength.NONE if shared == ["moodle"] else Strength.ID
            return Evidence(strength, f"the same {KINDS[shared[0]]} belongs to {name}")
        is_contradicted = differing == "student" and shared[0] not in SERVICE_KINDS
        return Evidence(
            Strength.ID, f"the row with the same {KINDS[shared[0]]} {difference}" * is_contradicted
        )
    by_name = _by_name(one, other)
    if differing:
        return Evidence(doubt=f"{name or 'a similar row'} {difference}" * bool(shared or by_name))
    if _matches_alias(one, other) or _matches_alias(other, one):
        return Evidence(Strength.ALIAS)
    if not by_name and one.values(*SERVICE_KINDS) & other.values("id"):
        return Evidence(Strength.GUESS, f"only the number in the ID column matches {name or 'its row'}")
    warning = f"the name matches {name} only with its words reordered; check that this is the same person"
    return Evidence(by_name, warning * (by_name == Strength.GUESS))


def match(people: Sequence[Person], rows: Sequence[Person]) -> list[Match]:
    """Match each person to a roster row. Two people share a row only if both match it by ID or alias."""
    index: dict[str, set[int]] = {}
    for at, row in enumerate(rows):
        for key in _keys(row):
            index.setdefault(key, set()).add(at)
    near = [sorted({at for key in _keys(one) for at in index.get(key, ())}) for one in people]
    rows = _with_known_ids(people, rows, near)
    found = [{at: compare(one, rows[at]) for at in ats} for one, ats in zip(people, near, strict=True)]
    claims: dict[int, list[tuple[Strength, Person]]] = {}
    for person, evidence in zip(people, found, strict=True):
        for at in _best(evidence):
            claims.setdefault(at, []).append((evidence[at].strength, person))
    return [_decide(one, evidence, claims, rows) for one, evidence in zip(people, found, strict=True)]


def _decide(
    person: Person,
    evidence: dict[int, Evidence],
    claims: dict[int, list[tuple[Strength, Person]]],
    rows: Sequence[Person],
) -> Match:
    """Choose a person's row. `claims` maps each row index to the people for whom it is a best match."""
    best = _best(evidence)
    if not best:
        return Match(doubt=next((one.doubt for one in evidence.values() if one.doubt), ""))
    strength, doubt = evidence[best[0]].strength, evidence[best[0]].doubt
    is_by_name = strength < Strength.ALIAS
    free = tuple(at for at in best if not is_by_name or all(other <= strength for other, _ in claims[at]))
    if not free:
        return Match()
    if len(best) > 1:
        return Match(free, None, strength, f"{len(best)} rows match this student")
    if is_by_name and len(claims[best[0]]) > sum(other < strength for other, _ in claims[best[0]]) + 1:
        name = next(iter(rows[best[0]].texts("name")), "")
        return Match(free, None, strength, f"the row of {name} fits several students")
    if is_by_name and len(claims) == 1 and _has_lookalike_id(person, rows[best[0]]):
        doubt = doubt or f"the row with this name has another ID ({rows[best[0]].texts('id')[0]})"
    return Match(free, best[0], strength, doubt)


def _best(evidence: dict[int, Evidence]) -> list[int]:
    top = max((one.strength for one in evidence.values()), default=Strength.NONE)
    return [at for at, one in evidence.items() if top and one.strength == top]


def _with_known_ids(people: Sequence[Person], rows: Sequence[Person], near: list[list[int]]) -> list[Person]:
    """Infer which kind of identifier a generic ID column holds, and return the rows with that kind set.

    ``near[i]`` lists the indexes of the candidate rows for ``people[i]``.
    """
    pairs = [(one, rows[at]) for one, ats in zip(people, near, strict=True) for at in ats]
    for kind in ("id", "student", *SERVICE_KINDS, "login"):
        known = [(one, row) for one, row in pairs if one.values(kind) and row.values("id")]
        equal = {
            row for one, row in known if one.values(kind) & row.values("id") and not _names_differ(one, row)
        }
        if equal and len(equal) >= len({row for one, row in known if _by_name(one, row)} - equal):
            retyped = (((kind if k == "id" else k, value) for k, value in row.identifiers) for row in rows)
            return list(map(Person.of, retyped))
    return list(rows)


def _has_lookalike_id(person: Person, row: Person) -> bool:
    """Return True if the row's ID has the same format as the person's ID but a different value.

    This suggests that the row describes someone else.
    """
    own = person.values("canvas", "brightspace", "student")
    return any(len(a) == len(b) and a.isdigit() == b.isdigit() for a in own for b in row.values("id") - own)


def _matches_alias(one: Person, other: Person) -> bool:
    """Return True if either of these matches holds after normalization.

    - A name or alias of `one` equals an alias or unique identifier of `other`, excluding Moodle numbers.
    - A generic ID of `one` equals the student ID or login of `other`.
    """
    ids = other.values(*KINDS.keys() - {"moodle"})
    return bool(
        one.values("name", "alias") & (ids | other.values("alias"))
        or one.values("id") & other.values("student", "login")
    )


def _by_name(one: Person, other: Person) -> Strength:
    pairs = ((a, b) for a in one.texts("name", "alias") for b in other.texts("name", "alias"))
    return max((compare_names(a, b) for a, b in pairs), default=Strength.NONE)


def _names_differ(one: Person, other: Person) -> bool:
    mine, theirs = (
        [
            name
            for name in person.texts("name", "alias")
            if not re.match(r"participant|[\d\W]*$", folded(name))
        ]
        for person in (one, other)
    )
    return bool(mine and theirs) and not any(overlap(a, b) for a in mine for b in theirs)


def _keys(person: Person) -> set[str]:
    return {comparable(value) for _, value in person.identifiers} | keys(person.texts("name", "alias"))


def comparable(value: str) -> str:
    """Normalize an identifier. Spreadsheets drop a number's leading zeros and may append ".0"."""
    number = re.fullmatch(r"0*(\d+)(?:\.0)?", value)
    return number[1] if number else folded(value)
