"""The catalog of question kinds, and the function that generates a question from a kind and a seed.

A *kind* is a question template, and a *case* is a named situation that it can present (see ``kind.py``). A
*scenario* is one random instance of a kind, and its *variants* differ from it only in names and values.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from typing import Any

from grading.questions import (
    clocks,
    crdts,
    failing_schedules,
    histories,
    instances,
    isolation,
    membership,
    paxos,
    quorums,
    raft,
    retries,
    sharding,
    storage,
    streams,
)
from grading.questions.drafting import Draft, Draw
from grading.questions.kind import Kind
from labkit.notebook.study.question_format import Question

_TOPICS = (
    retries,
    clocks,
    membership,
    quorums,
    crdts,
    histories,
    paxos,
    raft,
    sharding,
    isolation,
    streams,
    storage,
    failing_schedules,
)
_LISTED = [kind for topic in _TOPICS for kind in topic.KINDS]
KINDS: dict[str, Kind] = {kind.name: kind for kind in sorted(_LISTED, key=lambda kind: kind.lab)}


def kinds_of(lab: str) -> list[Kind]:
    """Return the kinds of question for a lab such as "09", or [] if it has none."""
    return [kind for kind in KINDS.values() if kind.lab == lab]


def generate(kind: str, seed: int | str, case: str = "") -> Question:
    """Generate a question from `kind` and `seed`, identically on every platform and Python version.

    `case` is the name of one of the kind's cases. Without it, the generator is free to produce any instance.
    """
    if kind not in KINDS:
        raise ValueError(f"There is no kind of question named {kind!r}. The kinds are: {', '.join(KINDS)}.")
    if case:
        return next(variants(kind, seed, case))
    question, _ = _scenario(KINDS[kind], Draw(f"{kind} {seed}"))
    return question


def variants(kind: str, seed: int | str, case: str) -> Iterator[Question]:
    """Draw one scenario of a case, and yield it endlessly with other names and values."""
    template = KINDS[kind]
    cases = {candidate.name: candidate for candidate in template.cases}
    if case not in cases:
        raise ValueError(f"{kind} has no case named {case!r}. Its cases are: {'; '.join(cases)}.")

    def belongs(question: Question) -> bool:
        return cases[case].fits(question) and template.losses(question) == cases[case].losses

    # Find a scenario that belongs to the case.
    for attempt in count():
        draw = Draw(f"{kind} {seed} {attempt}", case)
        question, state = _scenario(template, draw)
        if template.reasoning:  # the case is the whole scenario, and the draws only rename it
            yield question
        elif belongs(question):
            break

    # Replay its random draws with one variant after another.
    for number in count():
        draw.variant = f"{kind} {seed} {number}"
        draw.source.setstate(state)
        draft = template.sample(draw)
        if draft is None:
            continue
        question = _question(template, draft)
        # Other values can coincide by chance, and make a wrong method give the right answer.
        if belongs(question):
            yield question


def _scenario(kind: Kind, draw: Draw) -> tuple[Question, tuple[Any, ...]]:
    """Sample until the generator accepts an instance. Also return the random state that replays it."""
    while True:
        state = draw.source.getstate()
        if draft := kind.sample(draw):
            return _question(kind, draft), state


def _question(kind: Kind, draft: Draft) -> Question:
    return Question(
        kind=kind.name,
        lab=kind.lab,
        title=kind.title,
        minutes=kind.minutes,
        body=tuple(draft.body),
        parts=tuple(draft.parts),
        data=draft.data,
        instance=instances.digest(kind.name, draft.data),
    )
