"""List all kinds of question, and generate questions from them for exams and practice files.

>>> question = generate("raft_election", seed=1)
>>> question.title, len(question.parts)
('Raft elections', 3)
"""

from collections.abc import Iterator
from itertools import count
from typing import Any, NamedTuple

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
from grading.questions.kind import Kind, QuestionCase
from labkit.course.study.question_format import Question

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

    variants_of = _reasoning_variants if template.reasoning else _renamed_variants
    yield from variants_of(template, f"{kind} {seed}", cases[case])


def _reasoning_variants(kind: Kind, seed: str, case: QuestionCase) -> Iterator[Question]:
    """Yield questions that ask students to argue about a changed protocol. The case names the change."""
    for number in count():
        question, _ = _sample_until_accepted(kind, Draw(f"{seed} {number}", case.name))
        yield question


def _renamed_variants(kind: Kind, seed: str, case: QuestionCase) -> Iterator[Question]:
    """Find one scenario of the case, and replay its random choices with other names and values."""
    scenario = _find_scenario(kind, seed, case)
    for number in count():
        draft = kind.sample(scenario.rewind(variant=f"{seed} {number}"))
        if draft is None:
            continue
        question = _question(kind, draft)
        # Other values can coincide by chance, and make a wrong method give the right answer.
        if case.includes(question):
            yield question


class _SavedDraw(NamedTuple):
    """A source of random choices, and its state just before it produced some scenario."""

    draw: Draw
    random_state: tuple[Any, ...]

    def rewind(self, variant: str) -> Draw:
        """Prepare to produce that scenario again. `variant` seeds its names and values."""
        self.draw.variant = variant
        self.draw.source.setstate(self.random_state)
        return self.draw


def _find_scenario(kind: Kind, seed: str, case: QuestionCase) -> _SavedDraw:
    samples = (_sample_until_accepted(kind, Draw(f"{seed} {attempt}", case.name)) for attempt in count())
    return next(saved for question, saved in samples if case.includes(question))


def _sample_until_accepted(kind: Kind, draw: Draw) -> tuple[Question, _SavedDraw]:
    """Sample until the generator accepts an instance. Also return the random state that replays it."""
    while True:
        state = draw.source.getstate()
        if draft := kind.sample(draw):
            return _question(kind, draft), _SavedDraw(draw, state)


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
