"""Decide what an exam asks, before any question is generated. The ``exam`` command takes three steps:

1. `eligible` lists the kinds of question for the exam's labs.
2. `choose_kinds` fills the exam's duration with them.
3. `choose_cases` picks each question's case.

The result has a `Slot` for each question, such as ("raft_election", "a longer log loses to a later term").

A *short* kind asks for numbers or selections. A *reasoning* kind shows a protocol with one change, and asks
for a written argument about whether it is still safe.

A kind's *weight* multiplies its points, and raises its priority when there is no time for every kind.
"""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

from grading.questions.catalog import KINDS
from grading.questions.drafting import Draw
from grading.questions.kind import Kind, QuestionCase
from labkit.support.errors import CourseError

WORKING_PERCENT = 90
"""The percentage of exam time available for questions. The rest is for review and reading instructions."""
MAX_PER_KIND = 2
"""How often a kind with short answers may occur. A reasoning kind may occur once for each of its cases."""
REASONING_SHARE = 0.4
"""The share of an exam's questions that should be reasoning questions."""
REASONING_GROUP = "schedules"
"""The name that selects all reasoning kinds on the command line."""


class Slot(NamedTuple):
    """One question of an exam, before a version fills in its names and values."""

    kind: str
    case: str


def eligible(
    labs: Sequence[str],
    only: Collection[str] = (),
    excluded: Collection[str] = (),
    weights: Mapping[str, int] | None = None,
) -> list[Kind]:
    """Return the kinds that an exam on `labs` may use, after the instructor's choices."""
    _require_questions_for(labs)
    kinds = {name: kind for name, kind in KINDS.items() if kind.labs.intersection(labs)}

    # The group's weight is applied first, so that a weight for one kind takes precedence.
    weights = weights or {}
    for selector in sorted(weights, key=lambda selector: selector != REASONING_GROUP):
        for name in _selected_names([selector], kinds):
            kinds[name] = replace(kinds[name], weight=weights[selector])

    wanted = _selected_names(only or kinds, kinds) - _selected_names(excluded, kinds)
    if not wanted:
        raise CourseError("No kind of question is left for these labs. Change --kinds or --exclude.")
    return [kind for name, kind in kinds.items() if name in wanted]


def _require_questions_for(labs: Sequence[str]) -> None:
    covered = sorted({lab for kind in KINDS.values() for lab in kind.labs})
    if missing := [lab for lab in labs if lab not in covered]:
        raise CourseError(
            f"There are no exam questions for lab {', '.join(missing)}. "
            f"Choose from labs {', '.join(covered)}."
        )


def _selected_names(selectors: Collection[str], kinds: Mapping[str, Kind]) -> set[str]:
    """Return the names of the selected kinds. Each selector is a kind's name or `REASONING_GROUP`."""
    names: set[str] = set()
    for selector in selectors:
        if selector == REASONING_GROUP:
            names.update(kind.name for kind in kinds.values() if kind.reasoning)
        elif selector in kinds:
            names.add(selector)
        else:
            raise CourseError(
                f"These labs have no kind of question named {selector!r}. They have {', '.join(kinds)}."
            )
    return names


def choose_kinds(
    kinds: Sequence[Kind],
    labs: Sequence[str],
    duration: int | None,
    reserved: int = 0,
    used: Collection[str] = (),
) -> list[Kind]:
    """Return the kind of each question: first those with short answers, then the reasoning ones.

    Without a `duration` in minutes, every kind occurs once. Otherwise, each lab gets one question, and more
    are added while they fit. `reserved` is the time that the instructor's own questions take. A kind
    that other exams have `used` gives way to an unused one of the same weight.
    """
    if duration is None:
        chosen = list(kinds)
    else:
        try:
            chosen = _ExamPlanner(kinds, labs, duration, reserved, used).plan()
        except CourseError:
            # The unused kinds may take too long. Try again without preferring them.
            chosen = _ExamPlanner(kinds, labs, duration, reserved, used=()).plan()
    return sorted(chosen, key=lambda kind: (kind.reasoning, kinds.index(kind)))


@dataclass
class _ExamPlanner:
    """Fills an exam's duration with questions. `choose_kinds` describes the arguments."""

    kinds: Sequence[Kind]
    labs: Sequence[str]
    duration: int
    reserved: int
    used: Collection[str]
    chosen: list[Kind] = field(default_factory=list, init=False)

    def plan(self) -> list[Kind]:
        self._cover_every_lab()
        self._require_enough_time()
        self._exchange_for_reasoning()
        self._fill_remaining_time()
        return self.chosen

    def _cover_every_lab(self) -> None:
        """Choose a question for each lab, and a short one where possible."""
        for lab in self.labs:
            candidates = [kind for kind in self.kinds if lab in kind.labs]
            is_covered = any(lab in kind.labs for kind in self.chosen)
            if candidates and not is_covered:
                best = max(candidates, key=lambda kind: (not kind.reasoning, self._priority(kind)))
                self.chosen.append(self._prefer_unused(best, candidates))

    def _require_enough_time(self) -> None:
        minutes = self._minutes_planned()
        if minutes > self.duration:
            with_own = ", with your own questions," if self.reserved else ""
            raise CourseError(
                f"One question for each of these labs{with_own} takes about {minutes} minutes, "
                f"but the exam has {self.duration}. Allow more time, or choose fewer labs."
            )

    def _exchange_for_reasoning(self) -> None:
        """Exchange some of the short questions for reasoning questions on the same labs."""
        for kind in sorted(self.chosen, key=self._priority, reverse=True):
            if kind.reasoning or not self._needs_reasoning():
                continue
            replacement = self._reasoning_replacement(kind)
            if replacement is not None and replacement not in self.chosen:
                self.chosen[self.chosen.index(kind)] = replacement

    def _reasoning_replacement(self, short: Kind) -> Kind | None:
        """Return the first reasoning kind that covers the same labs as `short`, and fits in its place."""
        covered_labs = short.labs.intersection(self.labs)
        available_minutes = short.minutes + self._minutes_left()
        for kind in self.kinds:
            if kind.reasoning and covered_labs <= kind.labs and kind.minutes <= available_minutes:
                return kind
        return None

    def _fill_remaining_time(self) -> None:
        while fitting := self._fitting_kinds():
            preferred = [kind for kind in fitting if kind.reasoning == self._needs_reasoning()]
            candidates = preferred or fitting
            # Take the kind that has been chosen least often, and among those the highest priority.
            best = max(candidates, key=lambda kind: (-self.chosen.count(kind), self._priority(kind)))
            self.chosen.append(self._prefer_unused(best, candidates))

    def _fitting_kinds(self) -> list[Kind]:
        """Return the kinds that can be added. No kind is repeated until every kind has been chosen."""
        candidates = [kind for kind in self.kinds if kind not in self.chosen]
        if not candidates:
            candidates = [kind for kind in self.kinds if self._is_repeatable(kind)]
        return [kind for kind in candidates if kind.minutes <= self._minutes_left()]

    def _is_repeatable(self, kind: Kind) -> bool:
        limit = len(kind.cases) if kind.reasoning else MAX_PER_KIND
        return self.chosen.count(kind) < limit

    def _prefer_unused(self, best: Kind, candidates: Sequence[Kind]) -> Kind:
        """Return a candidate as suitable as `best` that no other exam has used, or else `best`."""

        def is_equivalent(kind: Kind) -> bool:
            return (
                kind.weight == best.weight
                and kind.reasoning == best.reasoning
                and self.chosen.count(kind) == self.chosen.count(best)
            )

        unused = [kind for kind in candidates if is_equivalent(kind) and kind.name not in self.used]
        return max(unused, key=self._priority, default=best)

    def _priority(self, kind: Kind) -> tuple[float, int, int, str]:
        """Return a sort key that is highest for the kind that most deserves the next question.

        A kind's weight counts for less with each question that its lab already has: 3, then 3/2, then 3/3.
        Labs thus get questions in proportion to their weights (the D'Hondt method). The rest breaks ties.
        """
        questions_on_lab = sum(other.lab == kind.lab for other in self.chosen)
        quotient = kind.weight / (1 + questions_on_lab)
        labs_covered = len(kind.labs.intersection(self.labs))
        return quotient, kind.weight, labs_covered, kind.lab

    def _needs_reasoning(self) -> bool:
        """Whether one more reasoning question would bring their share closer to the target."""
        count = sum(kind.reasoning for kind in self.chosen)
        target = REASONING_SHARE * (len(self.chosen) + 1)
        return count + 0.5 <= target  # the target is at least as near to count + 1 as to count

    def _minutes_planned(self) -> int:
        return self.reserved + sum(kind.minutes for kind in self.chosen)

    def _minutes_left(self) -> int:
        return self.duration * WORKING_PERCENT // 100 - self._minutes_planned()


def choose_cases(
    kinds: Sequence[str], seed: Callable[..., str], earlier: Sequence[Slot] = (), used: Collection[Slot] = ()
) -> list[Slot]:
    """Give each question its own case. A kind's first question gets a hard one, if one is unused.

    The cases of an `earlier` printing of this exam come first, so that a reprint is the same. The cases that
    other exams have `used` come last, even if they are hard, and the most often used last of all.
    ``seed(label)`` derives a random seed for this exam.
    """
    draw = Draw(seed("cases"))
    uses_elsewhere = Counter(used)
    harmless_positions = _harmless_positions(kinds, draw)
    slots: list[Slot] = []

    def penalties(kind: str, case: QuestionCase) -> tuple[int, ...]:
        """Return the reasons against using a case for the next question, the most important first."""
        slot = Slot(kind, case.name)
        earlier_position = earlier.index(slot) if slot in earlier else len(earlier)
        is_first_of_kind = all(other.kind != kind for other in slots)
        position = len(slots)
        should_be_harmless = position in harmless_positions

        uses_in_this_exam = slots.count(slot)
        is_too_easy = is_first_of_kind and not case.hard
        has_unwanted_answer = case.harmless != should_be_harmless
        return uses_in_this_exam, earlier_position, uses_elsewhere[slot], is_too_easy, has_unwanted_answer

    for kind in kinds:
        best = min(draw.shuffled(KINDS[kind].cases), key=partial(penalties, kind))
        slots.append(Slot(kind, best.name))
    return slots


def _harmless_positions(kinds: Sequence[str], draw: Draw) -> list[int]:
    """Choose the reasoning questions whose change should leave the protocol safe.

    They are about a third. The count varies, so that students cannot infer one answer from the others.
    """
    positions = draw.shuffled(position for position, kind in enumerate(kinds) if KINDS[kind].reasoning)
    jitter = draw.between(-1, 3)  # its mean of 1 makes up for rounding down
    count = (len(positions) + jitter) // 3
    return positions[:count]
