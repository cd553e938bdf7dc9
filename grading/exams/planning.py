"""Decide what an exam asks: the kind and the case of each question, which all versions share."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from grading.questions.catalog import KINDS
from grading.questions.drafting import Draw
from grading.questions.kind import Case, Kind
from labkit.notebook.course.lab import CourseError

WORKING_PERCENT = 90
"""The percentage of exam time available for questions. The rest is for review and reading instructions."""
MAX_PER_KIND = 2
"""How often a kind with short answers may occur. A reasoning kind may occur once for each of its cases."""
REASONING_SHARE = 0.4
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
    covered = sorted({lab for kind in KINDS.values() for lab in kind.labs})
    if missing := [lab for lab in labs if lab not in covered]:
        raise CourseError(
            f"There are no exam questions for lab {', '.join(missing)}. "
            f"Choose from labs {', '.join(covered)}."
        )
    kinds = {name: kind for name, kind in KINDS.items() if kind.labs.intersection(labs)}

    def named(name: str) -> list[str]:
        if name == REASONING_GROUP:
            return [kind.name for kind in kinds.values() if kind.reasoning]
        if name not in kinds:
            raise CourseError(
                f"These labs have no kind of question named {name!r}. They have {', '.join(kinds)}."
            )
        return [name]

    # A weight for one kind takes precedence over the weight for its family.
    for name, weight in sorted((weights or {}).items(), key=lambda item: item[0] != REASONING_GROUP):
        kinds |= {one: replace(kinds[one], weight=weight) for one in named(name)}
    wanted = {one for name in only or kinds for one in named(name)}
    wanted -= {one for name in excluded for one in named(name)}
    if not wanted:
        raise CourseError("No kind of question is left for these labs. Change --kinds or --exclude.")
    return [kind for name, kind in kinds.items() if name in wanted]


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
            chosen = _fill(kinds, labs, duration, reserved, used)
        except CourseError:  # the unused kinds may take longer
            chosen = _fill(kinds, labs, duration, reserved, ())
    return sorted(chosen, key=lambda kind: (kind.reasoning, kinds.index(kind)))


def _fill(
    kinds: Sequence[Kind], labs: Sequence[str], duration: int, reserved: int, used: Collection[str]
) -> list[Kind]:
    chosen: list[Kind] = []

    def minutes() -> int:
        return reserved + sum(kind.minutes for kind in chosen)

    def minutes_left() -> int:
        return duration * WORKING_PERCENT // 100 - minutes()

    def needs_reasoning() -> bool:
        """Whether one more reasoning question would bring their share closer to the target."""
        return sum(kind.reasoning for kind in chosen) + 0.5 <= REASONING_SHARE * (len(chosen) + 1)

    def priority(kind: Kind) -> tuple[float, int, int, str]:
        """Rank by the D'Hondt quotient, which gives each topic questions in proportion to its weight."""
        asked = sum(other.lab == kind.lab for other in chosen)
        return kind.weight / (1 + asked), kind.weight, len(kind.labs.intersection(labs)), kind.lab

    # Cover every lab, with short questions where possible.
    for lab in labs:
        if (own := [kind for kind in kinds if lab in kind.labs]) and not any(lab in k.labs for k in chosen):
            best = max(own, key=lambda kind: (not kind.reasoning, priority(kind)))
            chosen.append(max(_unused_equals(best, own, chosen, used), key=priority, default=best))
    if minutes() > duration:
        raise CourseError(
            f"One question for each of these labs{', with your own questions,' if reserved else ''} takes "
            f"about {minutes()} minutes, but the exam has {duration}. Allow more time, or choose fewer labs."
        )

    # Exchange some of them for reasoning questions on the same labs.
    for short in sorted(chosen, key=priority, reverse=True):
        covered, time = short.labs.intersection(labs), short.minutes + minutes_left()
        longer = [k for k in kinds if k.reasoning and covered <= k.labs and k.minutes <= time]
        if longer and longer[0] not in chosen and not short.reasoning and needs_reasoning():
            chosen[chosen.index(short)] = longer[0]

    # Fill the remaining time. No kind is repeated while another is unused.
    while True:
        unused = [kind for kind in kinds if kind not in chosen]
        repeatable = [k for k in kinds if chosen.count(k) < (len(k.cases) if k.reasoning else MAX_PER_KIND)]
        if not (fitting := [kind for kind in unused or repeatable if kind.minutes <= minutes_left()]):
            return chosen
        preferred = [kind for kind in fitting if kind.reasoning == needs_reasoning()] or fitting
        best = max(preferred, key=lambda kind: (-chosen.count(kind), priority(kind)))
        chosen.append(max(_unused_equals(best, preferred, chosen, used), key=priority, default=best))


def _unused_equals(
    best: Kind, candidates: Sequence[Kind], chosen: list[Kind], used: Collection[str]
) -> list[Kind]:
    """Return the candidates that could replace `best`, and that no other exam has `used`."""

    def standing(kind: Kind) -> tuple[int, bool, int]:
        return kind.weight, kind.reasoning, chosen.count(kind)

    return [kind for kind in candidates if standing(kind) == standing(best) and kind.name not in used]


def choose_cases(
    kinds: Sequence[str], seed: Callable[..., str], earlier: Sequence[Slot] = (), used: Collection[Slot] = ()
) -> list[Slot]:
    """Give each question its own case. A kind's first question gets a hard one, if one is unused.

    The cases of an `earlier` printing of this exam come first, so that a reprint is the same. The cases that
    other exams have `used` come last, even if they are hard, and the most often used last of all.
    """
    draw, slots, uses = Draw(seed("cases")), list[Slot](), Counter(used)
    # About a third of the changes are harmless. The count varies, so that it gives no verdict away.
    changes = [position for position, kind in enumerate(kinds) if KINDS[kind].reasoning]
    harmless = draw.shuffled(changes)[: (len(changes) + draw.between(-1, 3)) // 3]

    def rank(kind: str, case: Case) -> tuple[int, ...]:
        slot, is_first = Slot(kind, case.name), all(other.kind != kind for other in slots)
        return (
            slots.count(slot),
            [*earlier, slot].index(slot),
            uses[slot],
            is_first and not case.hard,
            case.harmless != (len(slots) in harmless),
        )

    for kind in kinds:
        slots.append(Slot(kind, min(draw.shuffled(KINDS[kind].cases), key=partial(rank, kind)).name))
    return slots
