"""The catalog of question kinds, and the function that generates a question from a kind and a seed."""

from __future__ import annotations

from itertools import count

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
from grading.questions.drafting import Draw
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
    found = KINDS[kind]
    if not case:
        return _instance(found, Draw(f"{kind} {seed}"))
    cases = {one.name: one for one in found.cases}
    if case not in cases:
        raise ValueError(f"{kind} has no case named {case!r}. Its cases are: {'; '.join(cases)}.")
    candidates = (_instance(found, Draw(f"{kind} {seed} {attempt}", case)) for attempt in count())
    return next(q for q in candidates if cases[case].fits(q) and found.losses(q) == cases[case].losses)


def _instance(kind: Kind, draw: Draw) -> Question:
    while (draft := kind.sample(draw)) is None:
        pass
    body, parts = tuple(draft.body), tuple(draft.parts)
    instance = instances.digest(kind.name, draft.data)
    return Question(kind.name, kind.lab, kind.title, kind.minutes, body, parts, draft.data, instance)
