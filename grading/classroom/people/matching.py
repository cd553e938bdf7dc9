"""Find each student's row in a class roster, so that a grade goes to the right person.

``lms.rosters.roster`` calls `match`. Here, Ada is found by her name, and Bo by his email address:

>>> roster = [Person.of([("email", "bo@uni.edu")]), Person.of([("name", "Okafor, Ada")])]
>>> students = [Person.of([("name", "Ada Okafor")]), Person.of([("email", "Bo@uni.edu")])]
>>> [result.row for result in match(students, roster)]
[1, 0]

``compare`` rates one student against one row. An equal ID is the strongest evidence, then an alias, then a
similar name. `match` chooses among the rated rows.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import product

from grading.classroom.people.names import Strength, compare_names, folded, keys, overlap
from grading.classroom.people.person import KINDS, SERVICE_KINDS, Person, comparable, conflict

STUDENT_ID = "student"
GENERIC_ID = "id"
"""The kind for a column whose heading is just "ID". It may hold any of the other identifiers."""
NUMERIC_KINDS = frozenset({*SERVICE_KINDS, STUDENT_ID, GENERIC_ID})
"""Unlike an email address or a login, these identifiers can be equal by coincidence."""
REUSED_KINDS = frozenset({"moodle"})
"""Moodle reuses its participant numbers for groups and for other assignments."""
UNRELIABLE_KINDS = frozenset({*REUSED_KINDS, GENERIC_ID})
"""These do not outweigh a different name. A student may have mistyped the ID in a file name."""
PLACEHOLDER_NAME = re.compile(r"participant|[\d\W]*$")
"""Matches an anonymous name such as "participant 17", or a name without letters."""


@dataclass(frozen=True, slots=True)
class Match:
    """The result of matching one person against a table.

    - Found: ``Match(rows=(3,), row=3)``.
    - Ambiguous: ``Match(rows=(3, 7), row=None)``, or ``rows=(3,)`` if somebody else fits row 3 equally well.
    - Not found: ``Match(rows=(), row=None)``.
    """

    rows: tuple[int, ...] = ()
    """The indexes of the best-matching rows, excluding any that match someone else better."""
    row: int | None = None
    """The index of the person's row, or None if there is no unique match."""
    strength: Strength = Strength.NONE
    doubt: str = ""
    """A warning for the instructor: why `row` may be wrong, or why a similar row was rejected."""


def match(people: Sequence[Person], rows: Sequence[Person]) -> list[Match]:
    """Match each person to a roster row. Two people share a row only if both match it by ID or alias."""
    candidates = _candidate_rows(people, rows)
    rows = with_inferred_id_kind(people, rows, candidates)

    # Everybody claims their best rows first, because a decision depends on who else wants the row.
    ratings = []
    claims = _RowClaims()
    for person, indexes in zip(people, candidates, strict=True):
        evidence = {index: compare(person, rows[index]) for index in indexes}
        ratings.append((person, evidence))
        for index in _best_rows(evidence):
            claims.add(index, evidence[index].strength)
    return [_decide(person, evidence, claims, rows) for person, evidence in ratings]


class _RowClaims:
    """For each row index, the strength of the evidence of everybody whose best match is that row."""

    def __init__(self) -> None:
        self.by_index: dict[int, list[Strength]] = {}

    def add(self, index: int, strength: Strength) -> None:
        self.by_index.setdefault(index, []).append(strength)

    def is_outbid(self, index: int, strength: Strength) -> bool:
        return max(self.by_index[index]) > strength

    def is_tied(self, index: int, strength: Strength) -> bool:
        return self.by_index[index].count(strength) > 1


def _candidate_rows(people: Sequence[Person], rows: Sequence[Person]) -> list[list[int]]:
    """Return, for each person, the indexes of the rows worth comparing. This avoids comparing all pairs."""
    rows_by_key: dict[str, set[int]] = {}
    for index, row in enumerate(rows):
        for key in _lookup_keys(row):
            rows_by_key.setdefault(key, set()).add(index)

    candidates = []
    for person in people:
        indexes: set[int] = set()
        for key in _lookup_keys(person):
            indexes.update(rows_by_key.get(key, ()))
        candidates.append(sorted(indexes))
    return candidates


def _decide(
    person: Person, evidence: dict[int, Evidence], claims: _RowClaims, roster: Sequence[Person]
) -> Match:
    """Choose a person's row, or none if the choice is ambiguous. `evidence` is keyed by row index."""
    best = _best_rows(evidence)
    if not best:
        return Match(doubt=_first_doubt(evidence.values()))

    index = best[0]
    strength = evidence[index].strength
    is_weak = strength < Strength.ALIAS  # a match by name, or a guess

    # A weak match loses its row to anybody who has a stronger claim.
    available = tuple(best)
    if is_weak:
        available = tuple(candidate for candidate in best if not claims.is_outbid(candidate, strength))
    if not available:
        return Match()

    # Leave ties to the instructor: several rows for one student, or several students for one row.
    if len(best) > 1:
        return Match(rows=available, strength=strength, doubt=f"{len(best)} rows match this student")
    row = roster[index]
    if is_weak and claims.is_tied(index, strength):
        return Match(rows=available, strength=strength, doubt=f"the row of {row.name} fits several students")

    # If this is the only claimed row, no other student can show what the ID column holds. So a different
    # ID there may mean that the row belongs to somebody else with the same name.
    doubt = evidence[index].doubt
    is_only_claimed_row = len(claims.by_index) == 1
    if is_weak and is_only_claimed_row and has_lookalike_id(person, row):
        doubt = doubt or f"the row with this name has another ID ({row.texts('id')[0]})"
    return Match(rows=available, row=index, strength=strength, doubt=doubt)


def _first_doubt(comparisons: Iterable[Evidence]) -> str:
    return next((evidence.doubt for evidence in comparisons if evidence.doubt), "")


def _best_rows(evidence_by_row: dict[int, Evidence]) -> list[int]:
    strongest = max((evidence.strength for evidence in evidence_by_row.values()), default=Strength.NONE)
    if strongest == Strength.NONE:
        return []
    return [index for index, evidence in evidence_by_row.items() if evidence.strength == strongest]


def _lookup_keys(person: Person) -> set[str]:
    """Return the person's normalized identifiers, and variants of their names that ignore spelling."""
    return {comparable(value) for _, value in person.identifiers} | keys(person.texts("name", "alias"))


# -- Inferring what a column headed "ID" holds -----------------------------------------------------


def with_inferred_id_kind(
    people: Sequence[Person], rows: Sequence[Person], candidates: list[list[int]]
) -> list[Person]:
    """Infer what the roster's ID column holds, and return the rows with that kind in place of "id".

    For example, if its values equal the students' Canvas IDs, ("id", "17") becomes ("canvas", "17").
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
    """Whether reading the ID column as `kind` confirms a row, and at least as many as it contradicts.

    A row is confirmed if a student has its ID, and their names do not clash. Otherwise, it is contradicted
    if a student has its name but another ID. `pairs` are (student, candidate row).
    """
    confirmed = set()
    matched_by_name = set()
    for person, row in pairs:
        if not person.values(kind) or not row.values("id"):
            continue
        if person.values(kind) & row.values("id") and not names_differ(person, row):
            confirmed.add(row)
        elif name_strength(person, row) != Strength.NONE:
            matched_by_name.add(row)
    contradicted = matched_by_name - confirmed
    return bool(confirmed) and len(confirmed) >= len(contradicted)


def _with_id_as(new_kind: str, row: Person) -> Person:
    return Person.of((new_kind if kind == "id" else kind, value) for kind, value in row.identifiers)


def has_lookalike_id(person: Person, row: Person) -> bool:
    """Whether the row's ID differs from the person's but has the same format, as with 4711 and 4712."""
    person_ids = person.values("canvas", "brightspace", "student")
    other_ids = row.values("id") - person_ids
    return any(len(a) == len(b) and a.isdigit() == b.isdigit() for a, b in product(person_ids, other_ids))


# -- Rating one student against one row ------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Evidence:
    """The result of comparing two people."""

    strength: Strength = Strength.NONE
    """From weakest to strongest: NONE, GUESS, FAMILY_NAME_UNCLEAR, SPELLING, NAME, ALIAS, ID."""
    doubt: str = ""
    """A warning for the instructor, which explains an uncertain match or a rejected near match."""


def compare(one: Person, other: Person) -> Evidence:
    """Return the evidence that the student `one` and the roster row `other` are the same person.

    A unique identifier outweighs a name, so two students with the same name are told apart:

    >>> student = Person.of([("name", "Ada Okafor"), ("canvas", "17")])
    >>> compare(student, Person.of([("name", "Okafor, Ada")])).strength.name
    'SPELLING'
    >>> compare(student, Person.of([("name", "Ada Okafor"), ("canvas", "99")]))
    Evidence(strength=<Strength.NONE: 0>, doubt='Ada Okafor has another Canvas ID (99)')
    """
    shared_kinds = [kind for kind in KINDS if one.values(kind) & other.values(kind)]
    differing_kind = conflict(one, other)  # the first of KINDS in which they disagree, or "" if none

    # One person may have two email addresses, but two Canvas IDs mean two people.
    service_ids_differ = differing_kind in SERVICE_KINDS
    if shared_kinds and not service_ids_differ:
        return _evidence_from_ids(one, other, shared_kinds, differing_kind)
    if differing_kind:
        return _rejection(one, other, shared_kinds, differing_kind)
    return _evidence_from_names(one, other)


def _evidence_from_ids(
    student: Person, row: Person, shared_kinds: list[str], differing_kind: str
) -> Evidence:
    """Rate two people who share a unique identifier, and warn if their names or student IDs disagree."""
    label = KINDS[shared_kinds[0]]

    may_be_coincidence = NUMERIC_KINDS.issuperset(shared_kinds)
    if may_be_coincidence and names_differ(student, row):
        is_unreliable = UNRELIABLE_KINDS.issuperset(shared_kinds)
        strength = Strength.NONE if is_unreliable else Strength.ID
        return Evidence(strength, f"the same {label} belongs to {row.name}")

    shares_service_id = shared_kinds[0] in SERVICE_KINDS  # KINDS lists those first
    if differing_kind == STUDENT_ID and not shares_service_id:
        return Evidence(Strength.ID, f"the row with the same {label} {_difference(row, differing_kind)}")
    return Evidence(Strength.ID)


def _rejection(student: Person, row: Person, shared_kinds: list[str], differing_kind: str) -> Evidence:
    """Rate two different people. If they look alike, say why the row was rejected."""
    if shared_kinds or name_strength(student, row) != Strength.NONE:
        name = row.name or "a similar row"
        return Evidence(doubt=f"{name} {_difference(row, differing_kind)}")
    return Evidence()


def _evidence_from_names(student: Person, row: Person) -> Evidence:
    """Rate two people who have no kind of unique identifier in common."""
    if student.values(GENERIC_ID) & row.values(STUDENT_ID) and names_differ(student, row):
        return Evidence(doubt=f"the same ID belongs to {row.name}")
    if _matches_alias(student, row) or _matches_alias(row, student):
        return Evidence(Strength.ALIAS)

    strength = name_strength(student, row)
    name = row.name
    if strength == Strength.NONE and student.values(*SERVICE_KINDS) & row.values(GENERIC_ID):
        subject = name or "its row"
        return Evidence(Strength.GUESS, f"only the number in the ID column matches {subject}")
    if strength == Strength.GUESS:
        doubt = f"the name matches {name} only with its words reordered; check that this is the same person"
        return Evidence(strength, doubt)
    return Evidence(strength)


def _difference(row: Person, kind: str) -> str:
    return f"has another {KINDS[kind]} ({row.texts(kind)[0]})"


def _matches_alias(person: Person, other: Person) -> bool:
    """Whether `person` has a text that `other` lists as an alias, or as another kind of identifier.

    For example, the name "aokafor" matches the login "aokafor", and the generic ID 417 the student ID 417.
    """
    other_ids = other.values(*(KINDS.keys() - REUSED_KINDS))
    matching_names = person.values("name", "alias") & (other_ids | other.values("alias"))
    return bool(matching_names or person.values(GENERIC_ID) & other.values(STUDENT_ID, "login"))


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
