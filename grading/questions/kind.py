"""Define a kind of question, with its cases and misconceptions.

A module such as ``raft_election.py`` defines one kind. The points that its misconceptions would cost a
student measure how hard a generated question is, so that all versions of an exam can be equally hard.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from grading.questions.drafting import Draft, Draw
from labkit.course.study.question_format import Part, Question

MIN_OPTIONS_FOR_PARTIAL_CREDIT = 4
"""With fewer options, at least half of all guesses would be within one mistake of the answer."""

AnswersByPart = Mapping[str, Any]
"""A student's answers by the letter of the part. The parts that it omits are answered correctly."""
WrongSolver = Callable[[Question], AnswersByPart]
"""Answers a question as a student with one misconception would."""


@dataclass(frozen=True)
class QuestionCase:
    """A named situation that a question can present. All versions of an exam use the same one."""

    name: str
    points_lost_by: Mapping[WrongSolver, float] = field(default_factory=dict, hash=False)
    """The points that each misconception must cost, for a question to belong to this case."""
    fits: Callable[[Question], bool] = lambda _: True
    """A further test, for a situation that the losses alone do not identify."""
    hard: bool = False
    """A kind's first question in an exam uses a hard case, if one is unused."""
    harmless: bool = False
    """Whether the case is a change that leaves a protocol safe."""

    @property
    def losses(self) -> tuple[float, ...]:
        return tuple(self.points_lost_by.values())

    def includes(self, question: Question) -> bool:
        """Whether a question passes `fits`, and each misconception costs the specified points."""
        actual_losses = (points_lost(question, solve(question)) for solve in self.points_lost_by)
        return self.fits(question) and tuple(actual_losses) == self.losses


@dataclass(frozen=True)
class Kind:
    """A question template, whose instances all have the same subquestions and points.

    `sample` generates a random instance. It may reject the instance by returning None, and is then called
    again. `minutes` is the estimated time needed to answer one instance.
    """

    lab: str
    sample: Callable[[Draw], Draft | None]
    title: str
    minutes: int
    points: int
    cases: tuple[QuestionCase, ...] = ()
    misconceptions: Mapping[str, WrongSolver] = field(default_factory=dict, compare=False)
    also_for: tuple[str, ...] = ()
    """The other labs and projects that teach this topic."""
    weight: int = 2
    """The factor by which an exam multiplies `points`: from 1 for a side topic to 3 for a central one."""
    reasoning: bool = False
    """Whether students must argue about a changed protocol, and not just apply its rules."""
    label: str = ""
    """The kind's name, if that is not the name of `sample`."""

    @property
    def name(self) -> str:
        return self.label or self.sample.__name__

    @property
    def labs(self) -> set[str]:
        return {self.lab, *self.also_for}

    def losses(self, question: Question) -> tuple[float, ...]:
        """Return the points that each misconception loses on an instance."""
        return tuple(points_lost(question, solve(question)) for solve in self.misconceptions.values())


def points_lost(question: Question, answers: AnswersByPart) -> float:
    """Return the points lost by answers such as {"b": 7}, if the other parts are answered correctly."""
    losses = []
    for letter, answer in answers.items():
        part = question.parts[ord(letter) - ord("a")]
        losses.append(part.points * (1 - _credit(part, answer)))
    return sum(losses)


def has_half_credit(part: Part) -> bool:
    """Whether a selection or a vector with exactly one mistake earns half of the part's points.

    Only these two types of part have a tuple as their answer: the correct options, or several numbers.
    """
    if part.type == "subset":
        return len(part.options) >= MIN_OPTIONS_FOR_PARTIAL_CREDIT
    return isinstance(part.answer, tuple) and len(part.answer) > 2


def _credit(part: Part, answer: Any) -> float:
    """Return the share of a part's points that an answer earns."""
    if not isinstance(part.answer, tuple):
        return float(answer == part.answer)

    if part.type == "subset":
        selected = set(part.options).intersection(map(str, answer))
        mistakes = len(selected.symmetric_difference(part.answer))
    else:
        mistakes = sum(actual != expected for actual, expected in zip(answer, part.answer, strict=True))

    if mistakes == 0:
        return 1
    if mistakes == 1:
        return 0.5 if has_half_credit(part) else 0.0
    return 0
