"""Generate the questions of each version (A, B, ...) of an exam, for the ``exam`` command.

Students who sit next to each other get different versions. These present the same scenarios, so that they are
equally hard, but with other names and values, so that copying does not pay. For example,

    draw(["raft_election", "hash_ring"], count=2, seed=seed, used=[])

returns versions A and B, each with one question for each of these two kinds. The command then passes each
version through `as_printed` and `shuffled`.
"""

import hashlib
import json
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import islice
from string import ascii_uppercase

from grading.exams.planning import WORKING_PERCENT, Slot, choose_cases
from grading.questions.catalog import KINDS, variants
from grading.questions.drafting import Draw, RuleParagraph
from grading.questions.kind import Kind
from grading.questions.practice_files import practice_fingerprints
from labkit.course.study.question_format import Part, Question
from labkit.support.errors import CourseError

SeedFunction = Callable[..., str]
"""Derives a random seed from the course's secret and any strings. The same strings give the same seed."""

MAX_DRAWS = 300
"""How many seeds to try for one question before concluding that all of its scenarios have been used."""
CANDIDATES = 5
"""For each version after A, how many variants of a question to compare to find the hardest to copy."""


@dataclass(frozen=True, slots=True)
class Version:
    letter: str
    questions: tuple[Question, ...]

    @property
    def points(self) -> int:
        return sum(question.points for question in self.questions)

    @property
    def minutes(self) -> int:
        return sum(question.minutes for question in self.questions)

    @property
    def code(self) -> str:
        """A short hash, printed on both the exam and its answer key so that staff can pair the two."""
        fingerprints = " ".join(question.fingerprint for question in self.questions)
        return hashlib.sha256(fingerprints.encode()).hexdigest()[:6]

    @property
    def digest(self) -> str:
        """A hash of the full text and answers. It is stored, to detect whether a reprint would differ."""
        content = [asdict(replace(question, data={})) for question in self.questions]
        return hashlib.sha256(json.dumps(content).encode()).hexdigest()[:16]


def duration_for(minutes: int) -> int:
    """Return an exam duration, rounded up to five minutes, for questions that take `minutes` to answer.

    >>> duration_for(45), duration_for(46)
    (50, 55)
    """
    # Only `WORKING_PERCENT` of an exam is for answering. The rest is for instructions and review.
    duration = minutes * 100 / WORKING_PERCENT
    return 5 * math.ceil(duration / 5)


def draw(
    kinds: Sequence[str],
    count: int,
    seed: SeedFunction,
    used: Iterable[str],
    slots: Sequence[Slot] = (),
) -> list[Version]:
    """Generate `count` exam versions, each with one question per entry of `kinds`.

    `used` has the fingerprints of other exams' questions. Students may have seen those, and the practice
    questions, so both are avoided.

    Without `slots`, the seed chooses the cases.

    Requesting more versions does not change the earlier ones.
    """
    taken = set(used)
    for kind in dict.fromkeys(kinds):
        taken |= practice_fingerprints(kind)

    slots = slots or choose_cases(kinds, seed)
    variants_by_question = []
    for slot in slots:
        first, alternatives = _find_unused_scenario(slot, seed, taken)
        variants_by_question.append(_choose_variants(first, alternatives, count, taken))
        taken.add(first.fingerprint)

    # Version A gets the first variant of every question, version B the second, and so on.
    by_version = zip(*variants_by_question, strict=True)
    return [
        Version(letter, questions) for letter, questions in zip(ascii_uppercase, by_version, strict=False)
    ]


def _find_unused_scenario(
    slot: Slot, seed: SeedFunction, taken: set[str]
) -> tuple[Question, Iterator[Question]]:
    """Return a question whose fingerprint is not taken, and endless variants with other names and values."""
    for attempt in range(MAX_DRAWS):
        questions = variants(slot.kind, seed(slot.kind, slot.case, str(attempt)), slot.case)
        first = next(questions)
        if first.fingerprint not in taken:
            return first, questions
    raise CourseError(
        f'There are too few unused questions of the kind {slot.kind} in the case "{slot.case}". Nothing '
        "was written. Exclude this kind, or move old exams out of the output folder."
    )


def _choose_variants(
    first: Question, alternatives: Iterator[Question], count: int, taken: set[str]
) -> list[Question]:
    """Return `count` variants of a question, starting with `first`, that share few answers."""
    chosen = [first]

    def drawbacks(candidate: Question) -> tuple[bool, int, int]:
        """Return the reasons against a candidate, the most important first."""
        # Other values can give a variant a different fingerprint from `first`, so check it again.
        is_used_elsewhere = candidate.fingerprint in taken
        identical_versions = chosen.count(candidate)
        points_for_copying = sum(_points_for_copying(candidate, other) for other in chosen)
        return is_used_elsewhere, identical_versions, points_for_copying

    while len(chosen) < count:
        candidates = islice(alternatives, CANDIDATES)
        chosen.append(min(candidates, key=drawbacks))
    return chosen


def _points_for_copying(question: Question, source: Question) -> int:
    """Return the points that the right answers to `source` would earn on `question`."""
    pairs = zip(question.parts, source.parts, strict=True)
    return sum(part.points for part, copied in pairs if part.answer == copied.answer)


def as_printed(version: Version, kinds: Sequence[Kind], own: Sequence[Question], *, rules: bool) -> Version:
    """Return a version with the instructor's options applied.

    - `kinds` has the kind of each question, whose weight multiplies the question's points.
    - `own` has the questions that the instructor wrote, which go at the end.
    - `rules` says whether to keep the `RuleParagraph` paragraphs, which remind students how a protocol works.
    """
    questions = []
    for question, kind in zip(version.questions, kinds, strict=True):
        body = tuple(block for block in question.body if rules or not isinstance(block, RuleParagraph))
        parts = tuple(_weighted(part, kind.weight) for part in question.parts)
        questions.append(replace(question, body=body, parts=parts))
    return Version(version.letter, (*questions, *own))


def shuffled(version: Version, seed: SeedFunction) -> Version:
    """Return a version with its pages reordered, so that neighbours see different questions.

    An exam has these sections, in order. Pages move whole and within their section, so that all versions have
    the same number of pages.

    1. The cover, which holds the first short-answer question if their number is odd. It does not move.
    2. The other short-answer questions, two to a page.
    3. The reasoning questions, which need a written argument, one to a page.
    4. The instructor's own questions, which do not move.
    """
    generated = [KINDS[question.kind] for question in version.questions if question.kind in KINDS]
    short_count = sum(not kind.reasoning for kind in generated)
    on_cover = short_count % 2

    # A page is a list of the positions of its questions.
    short_pages = [[position, position + 1] for position in range(on_cover, short_count, 2)]
    reasoning_pages = [[position] for position in range(short_count, len(generated))]

    questions = list(version.questions)
    version_index = ascii_uppercase.index(version.letter)
    for section in (short_pages, reasoning_pages):
        # All versions start from the same random order, and each rotates it by a different amount.
        pages = Draw(seed("order", str(section))).shuffled(section)
        for page, source_page in zip(pages, _rotated(pages, version_index), strict=True):
            for new_position, old_position in zip(page, source_page, strict=True):
                questions[new_position] = version.questions[old_position]
    return Version(version.letter, tuple(questions))


def _rotated(pages: list[list[int]], steps: int) -> list[list[int]]:
    """Rotate the pages left. A full turn would repeat an order, so it also swaps each page's questions.

    >>> _rotated([[0, 1], [2, 3], [4, 5]], steps=1)
    [[2, 3], [4, 5], [0, 1]]
    >>> _rotated([[0, 1], [2, 3], [4, 5]], steps=3)
    [[1, 0], [3, 2], [5, 4]]
    """
    if not pages:
        return []
    full_turns, offset = divmod(steps, len(pages))
    rotated = pages[offset:] + pages[:offset]
    if full_turns % 2 == 1:
        return [page[::-1] for page in rotated]
    return rotated


def _weighted(part: Part, weight: int) -> Part:
    """Multiply the points of a subquestion, and those of its grading criteria, by `weight`."""
    criteria = tuple((points * weight, text) for points, text in part.criteria)
    return replace(part, points=part.points * weight, criteria=criteria)
