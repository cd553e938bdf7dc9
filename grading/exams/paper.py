"""Draw the questions of each version of an exam.

A *slot* fixes a question's template (its *kind*) and the situation that it presents (its *case*). One random
scenario is drawn for each slot, and each version gets a *variant* of it, with other names and values. A
question's *fingerprint* is a hash of its scenario.

The `seed` arguments are functions that derive a random seed from the course's secret and some labels.
"""

from __future__ import annotations

import hashlib
import json
import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import islice
from string import ascii_uppercase

from grading.exams.planning import MAX_PER_KIND as MAX_PER_KIND
from grading.exams.planning import WORKING_PERCENT, Slot, choose_cases, choose_kinds, eligible
from grading.questions.catalog import KINDS, variants
from grading.questions.drafting import Draw, Rule
from grading.questions.kind import Kind
from grading.questions.practice_files import practice_fingerprints
from labkit.notebook.course.lab import CourseError
from labkit.notebook.study.question_format import Part, Question

MAX_DRAWS = 300
"""How many seeds to try for one question before concluding that its case has no unused instance."""
CANDIDATES = 5
"""How many variants to compare for each further version."""


@dataclass(frozen=True, slots=True)
class Version:
    """One version of an exam."""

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
        """A hash of the questions, printed on both the exam and its answer key so the two can be paired."""
        fingerprints = " ".join(question.fingerprint for question in self.questions)
        return hashlib.sha256(fingerprints.encode()).hexdigest()[:6]

    @property
    def digest(self) -> str:
        """A hash of everything that the questions and their keys say."""
        content = [asdict(replace(question, data={})) for question in self.questions]
        return hashlib.sha256(json.dumps(content).encode()).hexdigest()[:16]


def duration_for(minutes: int) -> int:
    """Return an exam duration, rounded up to five minutes, for questions that take `minutes` to answer.

    >>> duration_for(45), duration_for(46)
    (50, 55)
    """
    return 5 * math.ceil(minutes * 100 / (WORKING_PERCENT * 5))


def plan(labs: Sequence[str], duration: int | None) -> list[str]:
    """Return the name of each question's kind, for an exam with the default options."""
    return [kind.name for kind in choose_kinds(eligible(labs), labs, duration)]


def draw(
    kinds: Sequence[str],
    count: int,
    seed: Callable[..., str],
    used: Iterable[str],
    slots: Sequence[Slot] = (),
) -> list[Version]:
    """Draw `count` exam versions, each with one question per entry of `kinds`.

    `slots` fixes the case of each question. Without it, the seed chooses the cases.

    Practice questions and questions whose fingerprints are in `used` are excluded. All versions get the same
    scenario, with other names and values. Requesting more versions does not change the earlier ones.
    """
    taken = set(used)
    for kind in dict.fromkeys(kinds):
        taken |= practice_fingerprints(kind)

    slots = slots or choose_cases(kinds, seed)
    by_slot = [_versions_of(slot, count, seed, taken) for slot in slots]
    by_version = zip(*by_slot, strict=True)
    return [
        Version(letter, questions) for letter, questions in zip(ascii_uppercase, by_version, strict=False)
    ]


def _versions_of(slot: Slot, count: int, seed: Callable[..., str], taken: set[str]) -> list[Question]:
    """Draw an unused scenario, add it to `taken`, and return `count` variants of it."""
    for attempt in range(MAX_DRAWS):
        stream = variants(slot.kind, seed(slot.kind, slot.case, str(attempt)), slot.case)
        first = next(stream)
        if first.fingerprint not in taken:
            break
    else:
        raise CourseError(
            f'There are too few unused questions of the kind {slot.kind} in the case "{slot.case}". Nothing '
            "was written. Exclude this kind, or move old exams out of the output folder."
        )
    chosen = [first]

    def cost(question: Question) -> tuple[bool, int, int]:
        """Prefer a variant for which copying from another version earns few points."""
        copied = sum(_points_for_copying(question, other) for other in chosen)
        return question.fingerprint in taken, chosen.count(question), copied

    while len(chosen) < count:
        chosen.append(min(islice(stream, CANDIDATES), key=cost))
    taken.add(first.fingerprint)
    return chosen


def _points_for_copying(question: Question, source: Question) -> int:
    """Return the points that the right answers to `source` would earn on `question`."""
    pairs = zip(question.parts, source.parts, strict=True)
    return sum(part.points for part, copied in pairs if part.answer == copied.answer)


def as_printed(version: Version, kinds: Sequence[Kind], own: Sequence[Question], *, rules: bool) -> Version:
    """Apply the weights of `kinds`, omit the rules unless `rules`, and append the instructor's questions."""
    questions = []
    for question, kind in zip(version.questions, kinds, strict=True):
        body = tuple(block for block in question.body if rules or not isinstance(block, Rule))
        parts = tuple(_weighted(part, kind.weight) for part in question.parts)
        questions.append(replace(question, body=body, parts=parts))
    return Version(version.letter, (*questions, *own))


def shuffled(version: Version, seed: Callable[..., str]) -> Version:
    """Reorder the pages of short questions among themselves, and likewise those of reasoning questions.

    Each version moves every page one step further along a random cycle. After each round, the two questions
    of a page also swap. Pages move whole, so that all versions have as many. An odd short question stays on
    the cover, and the instructor's questions stay at the end.
    """
    generated = [KINDS[question.kind] for question in version.questions if question.kind in KINDS]
    short_count = sum(not kind.reasoning for kind in generated)
    on_cover = short_count % 2

    # A page is a list of the positions of its questions.
    short_pages = [[position, position + 1] for position in range(on_cover, short_count, 2)]
    reasoning_pages = [[position] for position in range(short_count, len(generated))]

    questions = list(version.questions)
    steps = ascii_uppercase.index(version.letter)
    for pages in (short_pages, reasoning_pages):
        cycle = Draw(seed("order", str(pages))).shuffled(pages)
        for index, page in enumerate(cycle):
            source_page = cycle[(index + steps) % len(cycle)]
            rounds = steps // len(cycle)
            if rounds % 2 == 1:
                source_page = source_page[::-1]
            for new_position, old_position in zip(page, source_page, strict=True):
                questions[new_position] = version.questions[old_position]
    return Version(version.letter, tuple(questions))


def _weighted(part: Part, weight: int) -> Part:
    criteria = tuple((points * weight, text) for points, text in part.criteria)
    return replace(part, points=part.points * weight, criteria=criteria)
