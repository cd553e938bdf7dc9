"""``python -m grading try``: check the answers in a file, and compare actual and expected verdicts.

A wrong answer must fail the check named in its ``rejected_by``. A right answer must pass every check of its
exercises. It must also pass the integration checks (such as 9.E), which test a notebook's exercises together.

An ``Answer`` is right if its `rejected_by` is empty. Its `rejecting` has the function names of all checks
that must reject it.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

from grading.authoring.answers import Answer
from grading.authoring.stored import answers_in
from grading.content.course import CourseLab
from grading.untrusted.judge import judging
from labkit.judging.verdict import Check, Verdict


@dataclass(frozen=True, slots=True)
class Tried:
    """One check's verdict on one answer.

    `check` and `title` are the check's function name and title, and `what` is its failure message. `expected`
    names the check that must reject a wrong answer. `ok` says whether this is the expected verdict.
    """

    answer: str
    exercise: str
    check: str
    title: str
    status: str
    what: str
    expected: str
    ok: bool


def try_answers(
    lab: CourseLab,
    path: Path,
    *,
    host: str = "process",
    seed: str = "public",
    budget: str = "public",
    only_named: bool = False,
) -> Iterator[Tried]:
    """Run the checks on each answer in the file. Raises AnswersError if the file is invalid.

    `host` says where the answers' code runs, and `budget` scales the number of runs per check.
    With `only_named`, a wrong answer is run only against the check that must reject it.
    """
    answers = answers_in(lab, path)
    with judging(lab, host) as judge:
        for answer in answers:
            checks = [check for check in lab.checks if _is_relevant(lab, answer, check)]
            if only_named and answer.rejected_by:
                checks = [check for check in checks if check.name in answer.rejecting]
            names = {check.name for check in checks}
            for verdict in judge.verdicts(answer.bundle(lab), names, seed=lambda _: seed, budget=budget):
                yield _compare_with_expected(answer, verdict)


def as_json(tried: Iterable[Tried]) -> str:
    """Format the verdicts as a JSON list of objects."""
    return json.dumps([asdict(result) for result in tried], ensure_ascii=False, indent=1)


def as_line(one: Tried) -> str:
    """Format one verdict for the terminal. An unexpected verdict is marked with "!"."""
    expectation = " (must reject it)" if one.expected == one.title else ""
    failure = f": {one.what.splitlines()[0]}" if one.what else ""
    mark = " " if one.ok else "!"
    return f"{mark} {one.answer}: {one.exercise} {one.title}{expectation}: {one.status}{failure}"


def _is_relevant(lab: CourseLab, answer: Answer, check: Check) -> bool:
    """Whether to run `check` on `answer`.

    The checks of the answer's own exercises always run. For a wrong answer, its ``rejected_by`` check also
    runs. For a right answer, the notebook's integration checks also run.
    """
    if answer.rejected_by:
        return check.exercise in answer.exercises or check.name in answer.rejecting
    tested_exercises = lab.exercises_of(check.exercise)
    return bool(tested_exercises & set(answer.exercises))


def _compare_with_expected(answer: Answer, verdict: Verdict) -> Tried:
    check = verdict.check
    must_reject = check.name in answer.rejecting
    if must_reject:
        ok = verdict.rejects
    elif answer.rejected_by:
        ok = True  # a wrong answer may pass or fail the other checks
    else:
        ok = verdict.passed
    return Tried(
        answer=answer.name,
        exercise=check.exercise,
        check=check.name,
        title=check.title,
        status=verdict.status,
        what=verdict.what,
        expected=check.title if must_reject else answer.rejected_by,
        ok=ok,
    )
