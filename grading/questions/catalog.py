"""List all kinds of question, and generate questions from them for exams and practice files.

A *kind* is a question template. A seed fills it with a random *scenario*, such as five servers' Raft logs:

>>> question = generate("raft_election", seed=1)
>>> question.title, len(question.parts)
('Raft elections', 3)

An exam also names a *case*, a situation that the scenario must show, such as "a longer log loses to a later
term". Each version of the exam gets a *variant*: the same scenario with other names and values.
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
    pbft,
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
    pbft,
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
_UNSORTED_KINDS = [kind for topic in _TOPICS for kind in topic.KINDS]
KINDS: dict[str, Kind] = {kind.name: kind for kind in sorted(_UNSORTED_KINDS, key=lambda kind: kind.lab)}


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
    question, _ = _sample_until_accepted(KINDS[kind], Draw(f"{kind} {seed}"))
    return question


def variants(kind: str, seed: int | str, case: str) -> Iterator[Question]:
    """Draw one scenario of a case, and yield it endlessly with other names and values."""
    template = KINDS[kind]
    cases = {candidate.name: candidate for candidate in template.cases}
    if case not in cases:
        raise ValueError(f"{kind} has no case named {case!r}. Its cases are: {'; '.join(cases)}.")

    def is_in_case(question: Question) -> bool:
        """Whether it passes the case's test, and each typical mistake costs the specified points."""
        return cases[case].fits(question) and template.losses(question) == cases[case].losses

    # A reasoning question is about a fixed protocol change, which the case names. Any seed gives a variant.
    if template.reasoning:
        for attempt in count():
            question, _ = _sample_until_accepted(template, Draw(f"{kind} {seed} {attempt}", case))
            yield question

    # For any other kind, first find a scenario that belongs to the case.
    for attempt in count():
        draw = Draw(f"{kind} {seed} {attempt}", case)
        question, random_state = _sample_until_accepted(template, draw)
        if is_in_case(question):
            break

    # Then rewind the random generator to repeat that scenario. `draw.variant` seeds its names and values.
    for number in count():
        draw.variant = f"{kind} {seed} {number}"
        draw.source.setstate(random_state)
        draft = template.sample(draw)
        if draft is None:
            continue
        question = _question(template, draft)
        # Other values can coincide by chance, and make a wrong method give the right answer.
        if is_in_case(question):
            yield question


def _sample_until_accepted(kind: Kind, draw: Draw) -> tuple[Question, tuple[Any, ...]]:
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
