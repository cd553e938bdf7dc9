"""Plan an exam, and draw each version's questions. The random seeds derive from the course's secret."""

from __future__ import annotations

import hashlib
import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from string import ascii_uppercase

from grading.questions.catalog import KINDS, generate, kinds_of
from grading.questions.practice_files import practice_fingerprints
from labkit.notebook.course.lab import CourseError
from labkit.notebook.study.question_format import Question

WORKING_PERCENT = 90
"""The percentage of exam time available for questions. The rest is for review and reading instructions."""
MAX_PER_KIND = 2
MAX_DRAWS = 500
"""How many seeds to try for one question before concluding that its kind has no unused instance."""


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


def duration_for(minutes: int) -> int:
    """Return an exam duration, rounded up to five minutes, for questions that take `minutes` to answer.

    >>> duration_for(45), duration_for(46)
    (50, 55)
    """
    return 5 * math.ceil(minutes * 100 / (WORKING_PERCENT * 5))


def plan(labs: Sequence[str], duration: int | None) -> list[str]:
    """Return the kind (the generator's name) of each exam question, in lab order.

    Without a `duration` in minutes, every kind occurs once. Otherwise, each lab first gets one question. The
    remaining time is filled with the labs' other kinds, and then with a second question of each kind.
    """
    if missing := [lab for lab in labs if not kinds_of(lab)]:
        covered = ", ".join(dict.fromkeys(kind.lab for kind in KINDS.values()))
        raise CourseError(
            f"There are no exam questions for lab {', '.join(missing)}. Choose from labs {covered}."
        )
    kinds = [kind.name for row in zip_longest(*map(kinds_of, labs)) for kind in row if kind]
    chosen = kinds
    if duration is not None:
        chosen = kinds[: len(labs)]
        if _minutes(chosen) > duration:
            raise CourseError(
                f"One question for each of these labs takes about {_minutes(chosen)} minutes, but the "
                f"exam has {duration}. Allow more time, or choose fewer labs."
            )
        for kind in (kinds * MAX_PER_KIND)[len(labs) :]:
            if _minutes([*chosen, kind]) * 100 <= duration * WORKING_PERCENT:
                chosen.append(kind)
    return sorted(chosen, key=list(KINDS).index)


def draw(kinds: Sequence[str], count: int, seed: Callable[..., str], used: Iterable[str]) -> list[Version]:
    """Draw `count` exam versions, each with one question per entry of `kinds`.

    No question is repeated. Practice questions and questions whose fingerprints are in `used` are excluded.
    Versions are drawn in order, so requesting more versions does not change the earlier ones.
    """
    taken = set(used).union(*map(practice_fingerprints, dict.fromkeys(kinds)))

    def unused(kind: str, letter: str) -> Question:
        for attempt in range(MAX_DRAWS):
            question = generate(kind, seed(kind, letter, str(attempt)))
            if question.fingerprint not in taken:
                taken.add(question.fingerprint)
                return question
        raise CourseError(
            f'There are too few unused questions of the kind "{KINDS[kind].title}" (lab {KINDS[kind].lab}). '
            "Nothing was written. Ask for fewer versions, or move old exams out of the output folder."
        )

    letters = ascii_uppercase[:count]
    return [Version(letter, tuple(unused(kind, letter) for kind in kinds)) for letter in letters]


def _minutes(kinds: Iterable[str]) -> int:
    return sum(KINDS[kind].minutes for kind in kinds)
